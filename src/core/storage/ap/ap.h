//  ap: maps in ap mode, which are eventually consistent (doc/dev/replication.md 11). Every replica of a
//  partition accepts reads and writes without coordination; writes are replicated asynchronously, and lost
//  messages are repaired by comparing digests. The last writer wins: replicas converge, one of several
//  concurrent writes survives, and deleted entries do not reappear within the grace period.
//
//  Entries are stored separately from those of cp maps, in stores and a memory pool of their own.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_H_INCLUDED
#define AP_H_INCLUDED

#include "cluster/membership/peer.h"
#include "storage/budgets/room_verdict.h"
#include "storage/maps/scan_filter.h"
#include "storage/maps/storage_types.h"

typedef struct ap ap_t;

//  0 in one of the last three selects the default.
typedef struct {
    uint32_t index, actors, partitions; // As in the storage
    uint32_t maps_max;
    uint64_t value_max;
    uint64_t grace; // Milliseconds until a tombstone is removed: 3,600,000
    uint64_t round; // Milliseconds between comparisons of digests: 10,000
    uint64_t ahead; // Versions further in the future than so many milliseconds do not advance this clock: 500
    const regex_port_t *regex; // NULL: SCAN without regular expressions
    struct budgets *budgets;   // For storage/maps/map_use.h; may be NULL
} ap_config_t;

//  Callbacks. They must not call functions of this file.
//  What needs room. A pipelined write cannot be sent back (storage/limits/storage_limits.h).
typedef enum { AP_WRITE, AP_PIPELINED_WRITE, AP_MERGE } ap_change_t;

typedef struct {
    void *arg;
    //  Sends a message to a member's storage actor. It may be lost. One that `confirms` entries must not
    //  leave before they are as durable as an acknowledged write.
    void (*send) (void *arg, node_id_t to, uint32_t actor, const peer_message_t *message,
                  bool confirms);
    //  Makes room for so much more in a local partition. May be NULL.
    room_verdict_t (*room) (void *arg, uint32_t local, uint64_t entries, uint64_t bytes, ap_change_t change,
                            uint64_t now);
    //  The buffer for a record about a partition for the disk (data/journal_files/journal_block.h). NULL: it
    //  takes no changes now; with `must` it takes this one anyway, unless it has failed. The function is NULL
    //  if nothing is kept.
    buf_t *(*journal) (void *arg, uint32_t partition, bool must);
} ap_port_t;

//  seed: the cluster's hash seed. NULL if out of memory. The caller owns it.
ap_t *
    ap_new (const ap_config_t *config, const uint8_t seed[HASH_SEED_SIZE], node_id_t self_id,
            const ap_port_t *port);
void
    ap_destroy (ap_t **self_p);

//  Sets both clocks. Functions that get only `now` compute the wall clock from it. Before the first call
//  nothing is accepted from others or compared.
void
    ap_clock (ap_t *self, timestamps_t moment);

//  Sets the view, which must stay valid until the next call.
void
    ap_set_view (ap_t *self, const view_t *view, uint64_t now);

//  ------------------------------------------------------------------------------------------------
//  The disk (ap_disk.c). Partition p has place `partitions` + p in the journal for its entries of ap maps.

//  What the disk has is read back: before the first view, and with a port that has neither `room` nor
//  `journal`. left: when the disk was last written, in milliseconds of the wall clock.
void
    ap_return (ap_t *self, timestamps_t moment, uint64_t left);
struct journal_record;
//  False: malformed, or out of memory.
bool
    ap_restore (ap_t *self, const struct journal_record *record, uint64_t now);
//  All of it was read, and this member has its id.
void
    ap_join (ap_t *self, node_id_t self_id, const ap_port_t *port);

//  Begins a snapshot of a partition. What changes later is in the journal behind it.
void
    ap_cut (ap_t *self, uint32_t partition);
//  Adds its next records, about `most` bytes, maybe none for now. False: that was all.
bool
    ap_cut_next (ap_t *self, buf_t *out, size_t most);

//  ------------------------------------------------------------------------------------------------

//  One record for an ap map; map and key are already validated.
typedef struct {
    const request_t *request;
    const options_t *options;
    bytes_t value;      // For PUT
    uint32_t partition; // Of the key, or of the option `partition`; belongs to this actor
    timestamps_t moment;
    buf_t *out;
    bool whole; // All partitions of this actor, not only that one: for a member that is alone
    uint64_t delayed_since; // When a write that has been delayed was sent, by the wall clock; otherwise 0
    bytes_t session;        // Empty if the record has none
} ap_call_t;

//  True for the messages whose names begin with AP_.
bool
    ap_handles (peer_type_t type);

//  Processes such a message: the reader is positioned after the type; `count` fields follow. False:
//  malformed. Errors are counted. from: sender given in the header.
bool
    ap_peer (ap_t *self, node_id_t from, peer_type_t type, mp_reader_t *reader, uint32_t count, uint64_t now);

//  Expiry, comparison, repair and dropping of shares, a bounded amount per call. Returns the milliseconds
//  until the next call; UINT64_MAX: after the next event.
uint64_t
    ap_tick (ap_t *self, uint64_t now);

//  True if a write of this size may have waited here while the actor was not running. Its sender may then
//  have repeated it at another replica and continued, so executing it now could overwrite a later write.
bool
ap_may_be_stale (ap_t *self, size_t size, uint64_t now);

//  True if this member may have the only copy of writes that it accepted, because their replication was
//  interrupted (ap_stranded.h).
bool
ap_has_stranded_writes (const ap_t *self);

//  The memory of the entries of a local partition.
uint64_t
    ap_partition_bytes (const ap_t *self, uint32_t local);

//  The memory pool of its entries.
const pool_t *
    ap_pool (const ap_t *self);

typedef struct {
    uint64_t entries;     // Readable entries
    uint64_t tombstones;  // Deleted and expired entries that are still stored
    uint64_t bytes;       // Memory of entries and tables
    uint64_t lost;        // Local writes overwritten by a concurrent one
    uint64_t merged;      // Entries accepted from other replicas
    uint64_t refused;     // Entries refused from others: too far in the future, malformed, out of memory
    uint64_t repaired;    // Entries sent because digests differed
    uint64_t repairs;     // Repairs in progress
    uint64_t handed_over; // Stores dropped after this member stopped being a replica
} ap_stats_t;
ap_stats_t
    ap_stats (ap_t *self);

//  Statistics of a map.
typedef struct {
    bytes_t name;
    uint64_t entries, copies;      // In partitions of which this member is primary, and in others
    size_t data_bytes, used_bytes; // Of the former; of both
    map_counts_t counts;
} ap_map_info_t;

//  A digest of a partition's content in all maps; equal on replicas with equal content.
uint64_t
    ap_digest (ap_t *self, uint32_t partition);

//  Called by storage: executes a record if it names a map in ap mode of the view, and updates the storage's
//  statistics. True: a reply was written.
struct op_context;

#endif
