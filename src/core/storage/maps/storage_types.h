//  storage_types: the types that a storage actor and its layers exchange.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_TYPES_H_INCLUDED
#define STORAGE_TYPES_H_INCLUDED

#include "cluster/view/lease.h"
#include "cluster/membership/peer.h"
#include "monitoring/statistics/op_stats.h"
#include "monitoring/statistics/stats_request.h"
#include "data/entries/reclaim.h"
#include "data/entries/store.h"
#include "protocol/origin.h"
#include "protocol/wire.h"

typedef struct storage storage_t;
typedef struct map map_t;

#define REPLICA_MESSAGE_MAX (256u << 10) // Bytes of entries in one message; larger entries are sent in parts
#define REPLICA_CHUNK_MAX (4u << 20)     // Bytes of one chunk; only sessions exceed REPLICA_MESSAGE_MAX

//  Statistics of one map, with the same names.
typedef struct {
    uint64_t get_hits, get_misses, puts, del_hits, del_misses, expired, evicted;
} map_counts_t;

//  Whether changes go to the journal, and whether replies wait until they are on disk.
typedef enum { DURABLE_NOT, DURABLE_LATER, DURABLE_ALWAYS } durable_t;

//  Whether reads wait for the voters (commit/read_quorum.h). By default they do once the format level
//  has a quick way to ask them.
typedef enum { READS_LEASED, READS_DEFAULT, READS_CONFIRMED } read_rule_t;

//  Executes RUN. Scripts belong to the Redis gateway, so it provides these functions
//  (redis/primary_script.h).
struct op_context;
typedef struct {
    void (*run) (struct op_context *call, const void *arg, void **state_p); // NULL: RUN is declined
    void (*end) (void **state_p);
    const void *arg; // Must live as long as the storage
    struct script_clock *clock; // The same; may be NULL
} storage_scripts_t;

typedef struct {
    uint32_t index;      // Number of this storage actor: it has the partitions p with p % actors == index
    uint32_t actors;     // Number of storage actors
    uint32_t partitions; // Of the cluster
    uint32_t maps_max;
    uint64_t key_max;
    uint64_t value_max;
    uint64_t memory_limit;   // Bytes for this actor, 0: none
    uint64_t entries_limit;  // Entries for this actor, 0: none
    struct budgets *budgets; // The limits that the actors share, of which the two above are the shares;
                             // NULL: not shared
    map_policy_t policy;     // Eviction at a limit: MAP_POLICY_NODE means the same as MAP_POLICY_NONE
    uint64_t batch_max;      // Most records in one body
    uint64_t log_records;    // Most uncommitted entries in one partition's log; 0: 8,192
    uint64_t log_bytes;      // Their bytes; 0: 4 MiB
    uint64_t resend;         // Milliseconds until unacknowledged entries are sent again; 0: 40
    uint64_t silence;        // Milliseconds without progress after which a backup is removed; 0: 1,000
    uint64_t slow_wait;      // As in cluster_config_t; 0: waits for commits are not measured
    read_rule_t reads;
    uint64_t move_bytes;     // Bytes of one migration batch; 0: 256 KiB, which is also the maximum
    uint64_t history_bytes;  // For the changes of watched maps; 0: 64 MiB
    uint64_t ap_grace;       // Milliseconds that ap maps keep tombstones; 0: an hour
    uint64_t ap_round;       // Milliseconds between two comparisons of ap copies; 0: 10,000
    uint64_t verify_interval; // Milliseconds between two comparisons of a partition's replicas; 0: 12 hours
    uint64_t verify_step;     // Entries that one step of a comparison reads; 0: 2,048
    uint64_t jump_seed;      // Random in each process; picks where logs jump to (log_jump.h). 0: no offset
    uint8_t durable;         // durable_t
    bool member;             // Of a cluster: other members' partitions are kept on disk as well
    bool returns;            // The loaded data was written by this member, not by a standalone node
    //  And may lack the last of what it had acknowledged: as in cluster_config_t. Must live until
    //  storage_restored
    const uint64_t *sound_to;
    _Atomic uint64_t *node_barrier; // The latest barrier's ID, shared by the node's actors; may be NULL
    struct log_positions *positions; // Shared by the node, and updated from its replicas; may be NULL
    const struct regex_port *regex; // scan_filter.h; NULL: SCAN knows no regular expressions. Lives as long
    uint8_t seed[HASH_SEED_SIZE];   // Until a view has the cluster's
    //  Statistics beside stat.def (op_stats.h); NULL: none. Copied
    const op_stats_config_t *op_stats;
    bool tracks_queues; // op_stats needs it, and so do exports of queues that have only delayed jobs
    storage_scripts_t scripts;
} storage_config_t;

//  The time of a turn.
typedef struct {
    uint64_t now;  // Milliseconds of the boot clock
    uint64_t wall; // Milliseconds since 1970
} timestamps_t;

//  Lets a RUN use the other storage actors of its node (in_place.h).
typedef struct {
    //  Returns the actor's storage and the time by its clock, or NULL if the actor is busy.
    struct storage *(*borrow) (void *arg, uint32_t index, bool may_wait, timestamps_t *moment_p);
    void (*give_back) (void *arg, uint32_t index);
} storage_lender_t;

//  Answers operations of the node: HELLO, ROUTES, STATS. Adds one reply.
typedef void (storage_node_fn) (void *arg, const request_t *request, buf_t *out);

//  Called when a GET with the option `track` has read a key, at the owner. hash: storage_hash of the key.
typedef void (storage_track_fn) (void *arg, bytes_t map, bytes_t key, uint64_t hash, uint32_t partition);

//  One body being executed. Attachments live as long as the body.
typedef struct {
    mp_reader_t reader;
    //  Instead of a body: records that are already decoded. `options` belong to the only one, or are NULL
    const request_t *requests;
    size_t request_count;
    const options_t *options;
    const bytes_t *attachments;
    size_t attachment_count;
    buf_t *attached;        // Values that replies carry as attachments, one after the other
    size_t *attached_sizes; // Their sizes; room for attached_room
    size_t attached_room, attached_count;
    timestamps_t moment;
    size_t body_size; // For byte offsets in error messages
    uint64_t records; // Executed so far
    storage_node_fn *node;
    storage_track_fn *track; // NULL: clients cannot be notified of changes
    const storage_lender_t *lender; // May be NULL
    void *node_arg;          // For these three
    bytes_t session;         // Set by WITH for the following records; empty: none
    uint64_t ack;
    uint64_t deadline; // Milliseconds after arrival; 0: as in each record
    uint64_t sent;     // The option of that name, or 0
    uint64_t vote;     // Likewise
    bool split; // The records come from several clients, so no reply waits for another one (option `split`)
    //  The destination of delayed replies (LOCK), as with storage_hold; such a record adds nothing to `out`,
    //  its reply is a separate message. before NULL: delayed replies are impossible, and records that would
    //  have to wait are refused.
    unsigned tag;
    const bytes_t *before;
    size_t before_count;
    uint32_t delayed_connection; // The upper half of the last in-order ID that has to be sent again, or 0
    uint64_t parked; // Number of records with delayed replies
    struct parked *resumed; // If not NULL, the batch holds only this request (storage/requests/parking.h)
    struct in_place *spanning; // If not NULL, an EXEC is given to in_place_exec
    //  Called before each request with TRAIT_AUDITED. NULL: nobody is told
    void (*audit) (void *audit_arg, const request_t *request);
    void *audit_arg;
    origin_fn *origin; // NULL if the sender is unknown
    const void *origin_arg;
} request_batch_t;

//  The storage of a script's sandbox holds copies of heads, which a PUT with the option `nodes` stores. It
//  reads their nodes through this function. The value must stay valid until the script ends.
typedef enum { NODE_FOUND, NODE_ABSENT, NODE_UNKNOWN } node_answer_t;
typedef struct {
    node_answer_t (*read_node) (void *arg, bytes_t map, bytes_t key, bytes_t *value); // NULL: no sandbox
    void *arg;
    //  Reports what a change would add to the log entry of an EXEC, and the limit for the sum. Returns
    //  false to refuse it for lack of memory. May be NULL.
    bool (*count_change) (void *arg, bytes_t key, uint64_t bytes, uint64_t limit);
    int64_t *budget;       // See pages_source_t
    uint64_t reply_slack;  // By how much the reply to a QUERY may exceed limits.value_max
    const view_format_t *format; // The cluster's. May be NULL
    const struct pending_ttl *pending_ttl; // See entry_ttl.h. NULL outside a sandbox
} storage_sandbox_t;

//  Functions that a storage calls; they must not call it.
struct migration_info;
typedef struct {
    void *arg;
    //  Sends a body (peer.h, plane DATA) to storage actor `actor` of a member. It may get lost.
    void (*send) (void *arg, node_id_t to, uint32_t actor, bytes_t body);
    //  The same for a migration batch (PEER_SNAP_CHUNK), through the rate-limited channel. Takes over the
    //  buffer's content. It may get lost too.
    void (*stream) (void *arg, node_id_t to, uint32_t actor, buf_t *body);
    //  Bytes that the channel accepts now; any number above 0 allows one batch. After 0, storage_stream is
    //  called when that changes.
    size_t (*stream_room) (void *arg);
    //  A migration from this member has changed its state (migration.h). The pointer is valid during the
    //  call.
    void (*moved) (void *arg, const struct migration_info *move);
    //  Asks the beacon for PEER_RECONF, PEER_JOIN, PEER_HANDOVER or PEER_DROP_LEARNER (cluster_request).
    //  Repeated until the epoch changes.
    void (*ask) (void *arg, peer_type_t what, const request_msg_t *request);
    //  The buffer for records to the journal (data/journal_files/journal_block.h), to which those of this
    //  batch are added. When they are on disk, storage_synced is called. Only with config.durable.
    buf_t *(*journal) (void *arg, uint64_t batch);
    //  Passes that buffer on now, without asking for a sync. Whatever any storage actor passes on later comes
    //  after it in the log. Returns false if out of memory. NULL unless the node is standalone and syncs
    //  every write.
    bool (*enqueue) (void *arg);
    //  A reply given to storage_hold may be sent. The frames are valid during the call. The tag includes
    //  STORAGE_PARTIAL if some of its records follow later.
    void (*release) (void *arg, unsigned tag, const bytes_t *before, size_t before_count,
                     const bytes_t *frames, size_t count, uint64_t records);
} storage_port_t;
#define STORAGE_PARTIAL 0x100u

//  Why changes are refused. From HALT_FULL on it is a disk fault, and from HALT_FAILED on it is permanent.
typedef enum {
    HALT_NONE,
    HALT_BEHIND,    // The journal has too much to write
    HALT_FULL,      // Removals are still accepted: they use the reserve
    HALT_EXHAUSTED, // The disk is full, and the reserve is used up
    HALT_HUNG,      // See cluster/health/disk_watch.h
    HALT_STUCK,     // One of the journal's threads is stuck outside the file system
    HALT_FAILED,
    HALT_MISSING // The data directory, or a file in it, was deleted
} halt_t;

//  Called with each log entry that a primary commits, in order: for the simulator. NULL: none.
typedef void (storage_commit_fn) (void *arg, uint32_t partition, uint64_t epoch, uint64_t seq, bytes_t entry);

#endif
