//  ap_impl: shared by ap*.c and operations/ap_execute.c; not for others.
//
//  A value in a store of ap is a header of AP_HEAD bytes and the value itself:
//      flags u8, tie u64, base u64, ends u64, value
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_IMPL_H_INCLUDED
#define AP_IMPL_H_INCLUDED

#include "base/mem.h"
#include "data/journal_files/journal_block.h"
#include "storage/maps/map_use.h"
#include "data/entries/access_clock.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "ap.h"
#include "ap_writers.h"
#include "hlc.h"

#define AP_HEAD 25
#define AP_BUCKETS 64 // Digests per store; a bucket is selected by the first bits of the hash
#define AP_BUCKET_BITS 6
#define AP_DIGESTS_SIZE (AP_BUCKETS * 8)
#define AP_PUSH_MAX (128u << 10) // Bytes of entries in one repair message
#define AP_LEARNER_PUSH_MAX (2u << 20) // The same for a learner, if the link carries that as quickly
#define AP_JOBS_MAX 128          // Concurrent repairs
#define AP_JOB_WAIT 500          // Milliseconds until an acknowledgement is late
#define AP_JOB_PATIENCE 60000    // Milliseconds for which a push may wait behind others on a slow link
#define AP_JOB_TRIES 4
#define AP_FIRST_RETRY 1000 // Milliseconds until stranded shares are compared again; it doubles each time
#define AP_SLOWEST_JOB (PEER_SLOWEST_LINK / 4) // Bytes per millisecond, because storage actors share a link
#define AP_FUTURE_MAX (UINT64_C (10) * 366 * 24 * 3600 * 1000) // Milliseconds: later times are invalid
#define AP_RETURN 60000   // Milliseconds after a start in which members have compared what they have
#define AP_LEAVE_ASK 1000 // Milliseconds between requests about a store to be dropped
#define AP_TICK 20 // Milliseconds between ticks while there is work
#define AP_SHARES_PER_TICK 64 // Shares that one tick sweeps or compares

enum {
    AP_DEAD = 1, // Deleted
    AP_OVER = 2  // Expired: the value is removed, the rest is unchanged
};

//  The record of a key.
typedef struct {
    uint64_t version; // hlc
    uint8_t flags;
    uint64_t tie;  // Digest of the following fields and AP_DEAD: decides between equal versions
    uint64_t base; // Version that this write replaced; 0: none
    uint64_t ends; // Expiry time in milliseconds of the wall clock; 0: none
    bytes_t value;
} ap_record_t;

//  What a primary knows about a learner's copy of a share.
typedef struct {
    node_id_t id;
    uint64_t complete_in, failed_in; // The epochs of its confirmation, and of a failed repair
    uint64_t heard_at;
    uint64_t bytes; // Of the pushes that it has acknowledged
} learner_state_t;

typedef struct share {
    store_t *store;
    uint64_t live; // Entries that are neither DEAD nor OVER
    //  Between a DESTROY and its last tombstone (ap_execute.c)
    uint64_t destroyed;    // Its version; 0: none
    uint64_t hidden;       // Number of live entries that it deletes
    uint64_t tombstone_at; // Position in the index
    struct share *next_destroyed;
    uint64_t digests[AP_BUCKETS];
    bool old; // From a disk that was not written for about the grace period: see ap.c
    learner_state_t learner;
    uint64_t compared_in; // The epoch in which a round last sent its digests
    bool has_own_writes;  // It has accepted writes since it was last stranded, or equal to another replica
    uint64_t stranding;   // See ap_stranded.h; 0: it is not stranded
    //  When this member is no longer a replica
    uint64_t leave_epoch; // Epoch of the row that `done` refers to
    uint64_t leave_request_at;
    uint64_t keep_until; // While the partition lacks a replica, the share stays until this time; 0: not set
    unsigned done_count;
    node_id_t done[VIEW_REPS_MAX]; // Replicas that have all data
} share_t;

typedef struct {
    uint64_t hash;
    bytes_t name;
    uint32_t number; // Never changes, but a later map may reuse it
    map_use_t use;
    map_counts_t counts;
    share_t *shares[]; // By local partition; NULL: empty
} ap_map_t;

//  A repair: sends entries of some buckets to a replica. to 0: unused.
typedef struct {
    node_id_t to;
    uint32_t map, local;
    uint64_t epoch;          // Of the partition's row when it was requested
    uint64_t stranding;      // The share's, when its digests were sent
    uint64_t mask;           // Set of buckets
    uint64_t position, next; // Positions in the index after what was acknowledged, and sent
    uint64_t number;         // Of the push in flight; 0: none
    uint64_t probe;          // The number of the probes that follow that push; 0: none was sent
    uint64_t sent_at, probed_at;
    unsigned tries;
    size_t size, size_max; // Of the push in flight, and of the next one
    uint64_t least_delay;  // The quickest acknowledgement so far
    bool is_confirmed; // A learner has answered the probe that follows the last push
    bool has_ignored_digests; // It requests new ones when it ends
} job_t;

//  Tests whether the pushes of one partition arrive in time.
typedef struct {
    uint64_t number; // Of the unanswered ping; 0: there is none
    uint64_t sent_at;
    bool has_pushed; // Since that ping
    bool is_late;    // A ping has timed out, and none has been answered since
    uint64_t silent_until; // This member has refused a push, and answers no pings until then
} ping_t;

struct ap {
    ap_config_t config;
    ap_port_t port;
    node_id_t id;
    hash_secret_t secret;
    pool_t pool;
    hlc_t clock;
    bool clock_known;
    uint64_t wall_offset; // Wall clock minus boot clock, modulo 2^64
    const view_t *view;
    uint32_t local_partitions;
    ap_map_t **maps;
    ap_map_t *vacant; // Stands in for removed maps, so that the others keep their numbers
    uint32_t maps_count, last_map;
    uint64_t review_at; // When to look for empty maps again
    uint64_t ran_at, resumed_at; // When the actor last ran, and when it continued after a stall; 0: never
    uint64_t live;          // Readable entries of all shares
    share_t *destroyed;     // Shares with tombstones still to write
    uint64_t tombstones_at; // When tombstones were last written
    job_t jobs[AP_JOBS_MAX];
    uint64_t number; // Of the last push or ping
    //  Iterators over all shares: number = map * local_partitions + local
    uint64_t sweep_at, round_share, leave_share;
    bool in_round, round_again;
    bool is_full_round; // Otherwise it skips the shares that have been compared in their partition's epoch
    bool leaving, leave_found; // Searching for shares of partitions that this member no longer has; one was
                               // found
    uint64_t round_at;         // When the next round begins
    uint64_t full_round_at;    // When the next full one is due
    uint64_t view_checksum;    // Of the view's members and maps
    //  See ap_stranded.h
    ping_t *pings;                 // By local partition
    uint32_t stranded, late_pings; // How many shares and pings are in that state
    uint64_t last_stranding;
    uint64_t ping_at, retry_wait;
    //  After a return from the disk
    bool has_old;               // Some shares are `old`
    uint64_t left_at, again_at; // Tombstones that ended after left_at are kept until again_at; 0: none
    //  The snapshot being written
    uint32_t cut_local, cut_map;
    uint64_t cut_at; // Position in the map's index
    ap_writers_t writers;
    ap_stats_t stats;
    buf_t scratch, entries;
    scan_regex_t regex;
    access_clock_t ages;
};

static inline uint32_t
ap_access_stamp (ap_t *self, uint64_t now)
{
    access_clock_time (&self->ages, now);
    return access_clock_stamp (&self->ages);
}

static inline uint64_t
ap_wall (const ap_t *self, uint64_t now)
{
    return now + self->wall_offset;
}

//  AP_RETURN, unless the grace period is short.
static inline uint64_t
ap_patience (const ap_t *self)
{
    return self->config.grace / 2 < AP_RETURN ? self->config.grace / 2 : AP_RETURN;
}

static inline uint32_t
ap_bucket (uint64_t hash)
{
    return index_position (hash) >> (32 - AP_BUCKET_BITS);
}

static inline uint32_t
ap_partition (const ap_t *self, uint32_t local)
{
    return local * self->config.actors + self->config.index;
}

static inline const part_t *
ap_row (const ap_t *self, uint32_t local)
{
    return self->view ? &self->view->parts[ap_partition (self, local)] : NULL;
}

//  2 if this member is a replica, 1 for a learner, which only receives, 0 otherwise.
static inline int
ap_listed (const ap_t *self, uint32_t local)
{
    const part_t *row = ap_row (self, local);
    role_t role = row ? part_role (row, self->id) : ROLE_NONE;
    return role == ROLE_NONE ? 0 : role == ROLE_LEARNER ? 1 : 2;
}

//  Returns NULL unless that member is the learner of the share's partition.
static inline learner_state_t *
ap_learner_state (const ap_t *self, share_t *share, node_id_t id)
{
    const part_t *row = ap_row (self, share->store->partition);
    if (!id || id != row->learner)
        return NULL;
    if (share->learner.id != id)
        share->learner = (learner_state_t) { .id = id };
    return &share->learner;
}

//  ap_maps.c: finds a map, or creates it if `make`. NULL: not found, too many maps, or out of memory.
ap_map_t *
    ap_map (ap_t *self, bytes_t name, bool make);

//  True if limits.maps lets a client create another map. Data from other members and from the disk is exempt.
bool
    ap_has_room_for_map (ap_t *self);
share_t *
    ap_share (ap_t *self, ap_map_t *map, uint32_t local, bool make);
//  Frees the map with its shares, and leaves its number vacant.
void
ap_remove_map (ap_t *self, uint32_t number);
//  Removes the maps that have stayed empty, if a review is due.
void
ap_review_maps (ap_t *self, uint64_t now);
//  Lists the stores of an ap_t for its access clock.
access_store_fn ap_store_at;
void
    ap_drop_share (ap_t *self, ap_map_t *map, uint32_t local);
//  Drops a share that other replicas have, from memory and from the disk.
void
    ap_hand_over_share (ap_t *self, ap_map_t *map, uint32_t local);
//  To be called before a share is dropped.
void
    ap_forget_destroyed (ap_t *self, share_t *share);

//  ap_record.c --------------------------------------------------
//  Reads the record in an entry. False if it is malformed (only after memory corruption).
bool
    record_of (const entry_t *entry, ap_record_t *record);
uint64_t
    record_tie (const ap_t *self, const ap_record_t *record);
static inline bool
record_alive (const ap_record_t *record, uint64_t wall)
{
    return !(record->flags & (AP_DEAD | AP_OVER)) && (record->ends == 0 || record->ends > wall);
}
//  True if a later DESTROY has not yet written its tombstone.
static inline bool
record_hidden (const share_t *share, const ap_record_t *record)
{
    return !(record->flags & (AP_DEAD | AP_OVER)) && record->version < share->destroyed;
}
static inline bool
record_visible (const share_t *share, const ap_record_t *record, uint64_t wall)
{
    return record_alive (record, wall) && record->version >= share->destroyed;
}
//  The record's contribution to its bucket's digest.
uint64_t
    record_digest (uint64_t hash, const ap_record_t *record);
//  Replaces the entry at that place, here and on the disk. False, and nothing changed: out of memory, or the
//  disk takes no changes.
bool
    record_put (ap_t *self, share_t *share, lookup_t *place, const ap_record_t *record, uint64_t now);
//  Removes the entry at that place from memory, without leaving a tombstone.
void
    record_remove (ap_t *self, share_t *share, lookup_t *place);
//  Begins a record about the share for the disk, with the map's name; see journal_record_end.
size_t
    record_disk_begin (const ap_t *self, const share_t *share, journal_ap_t kind, uint64_t version,
                       buf_t *out);
//  Tells the disk, if there is one, something about the share. must: see ap_port_t. False: it does not know.
bool
    record_disk_note (ap_t *self, const share_t *share, journal_ap_t kind, uint64_t version, bool must);
//  The tombstone of an entry that a DESTROY has hidden.
ap_record_t
    record_bury (const ap_t *self, const ap_record_t *present, uint64_t destroyed);
//  Asks whether the node's limits allow storing it there.
room_verdict_t
record_make_room (const ap_t *self, const share_t *share, const ap_record_t *record, const lookup_t *place,
                  ap_change_t change, uint64_t now);
typedef enum {
    MERGE_REFUSED, // To be sent again later
    MERGE_KNOWN,   // Accepted, or already superseded here
    MERGE_LOSES    // The record here is greater and was written without knowing it
} merge_t;

//  Stores a record of another replica if it is greater than the present one, and counts the present one if
//  that loses a write. *record is the remaining record.
merge_t
    record_merge (ap_t *self, share_t *share, bytes_t key, uint64_t hash, ap_record_t *record, uint64_t now);
//  For a share to be dropped: replaces the present record if a replica has a greater one, and counts it if a
//  write is lost. With `is_forced`, neither the memory limit nor a full disk prevents that.
void
    record_yield (ap_t *self, share_t *share, bytes_t key, uint64_t hash, ap_record_t *record,
                  bool is_forced, uint64_t now);
//  pool_t.expire
bool
    record_expire (void *arg, store_t *store, lookup_t *place, uint64_t now);

//  Encoding of entries in messages.
void
    record_encode (buf_t *out, bytes_t key, const ap_record_t *record);
bool
    record_decode (mp_reader_t *reader, bytes_t *key, ap_record_t *record);

//  ap_sync.c --------------------------------------------------
//  Sends self->entries to all other replicas of the partition, and empties it. `writer` may be zero.
void
    ap_push (ap_t *self, const ap_map_t *map, uint32_t local, ap_writer_t writer);
uint64_t
    ap_sync_tick (ap_t *self, uint64_t now);
void
ap_send_digests (ap_t *self, const ap_map_t *map, uint32_t local, node_id_t to);
//  Begins a round as soon as possible. Only a full one includes the partitions whose epoch has not changed.
void
ap_request_round (ap_t *self, bool is_full, uint64_t now);

//  ap_repair.c --------------------------------------------------
//  Sends nothing to a SUSPECT member. ap_port_t explains `confirms`.
void
ap_transmit (ap_t *self, uint32_t local, node_id_t to, const peer_message_t *message, bool confirms);
//  The same, with `confirms` set for AP_ACK and AP_PULL.
void
ap_send (ap_t *self, uint32_t local, node_id_t to, const peer_message_t *message);
//  Sends self->entries.
void
ap_send_push (ap_t *self, const ap_map_t *map, uint32_t local, node_id_t to, uint64_t number);
//  Returns NULL if this share is not being repaired at that member.
job_t *
ap_find_job (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local);
//  Records that a replica has all the data of a share. That lets a learner join, or this member drop the
//  share.
void
ap_mark_complete (ap_t *self, share_t *share, uint64_t epoch, node_id_t id);
//  Comparisons continue after a learner has confirmed a share. They must not hide that its log is stuck.
void
ap_note_progress (const ap_t *self, share_t *share, node_id_t id, size_t confirmed, uint64_t now);
share_t *
ap_job_share (const ap_t *self, const job_t *job);
void
ap_start_repair (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local, const ap_pull_msg_t *pull,
                 uint64_t now);
bool
ap_tick_jobs (ap_t *self, uint64_t now);
bool
ap_acked (ap_t *self, node_id_t from, const ap_ack_msg_t *ack, uint64_t now);

//  ap_tombstones.c: writes some of the missing tombstones. Returns true if there are more.
bool
    ap_write_tombstones (ap_t *self, uint64_t now);

//  ap_execute.c
unsigned
    ap_part_operation (ap_t *self, const ap_call_t *call);
//  Appends one reply and returns its status.
unsigned
    ap_reply (const ap_call_t *call, unsigned status, value_t value, uint64_t version);

#endif
