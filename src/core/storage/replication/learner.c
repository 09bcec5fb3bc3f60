//  learner: receives the snapshot that makes a new replica. Its chunks arrive in order, while the log
//  continues beside them (backup.c). The newest version of each key wins, and removals are remembered as
//  *tombstones* until the last chunk, so that removed keys do not reappear (replication 9, rule 3).
//
//  A learner with an older replica resyncs *incrementally* (resync_base.h). It needs only the log, or only
//  the ranges of keys whose checksums differ. The same code loads a snapshot from the member's own disk.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "storage/feeds/range_sums.h"
#include "data/backup_files/snapshot_chunk.h"
#include "storage/limits/sessions.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/log_journal.h"
#include "storage/commit/replica_lock.h"
#include "storage/maps/accepted_sizes.h"
#include "monitoring/statistics/stats.h"
#include "data/watches/history_chunk.h"
#include "resync_base.h"

#define S_TOMBS_MAX (64u << 20) // Bytes of tombstones
#define S_LEARNING 4            // Learners of a storage actor that get their full credit; more share it
#define S_GROWTH 8              // A resync may grow a replica by this fraction before it needs room
#define S_LARGE (CHUNK_MORE | CHUNK_LOCKS | CHUNK_HISTORY) // Chunks that are collected before use
#define S_FREED 16                                         // Steps of lazy_free.h per removal

//  Tombstones of one map since the snapshot began: keys without values, in their own store.
typedef struct {
    store_t *removed;   // May be NULL
    uint64_t destroyed; // Version of the last DESTROY; 0: none
} s_tombs_t;

//  The tombstones of all maps; freed together at the end.
typedef struct {
    lazy_t lazy;
    pool_t pool;
    s_tombs_t *maps; // By map number
    uint32_t room;
} s_removals_t;

//  A receiver starts as LOADING, and only moves down this list (s_set_state). A learner that needs only the
//  log goes straight to COMPLETE. Any other gets checksums if it has an older replica, and then the data.
//  It joins only once its disk has the last chunk.
typedef enum {
    S_LOADING,   // The chunks come from this member's disk, if from anywhere
    S_RECEIVING, // They come from the primary, and the learner shares the storage actor's credit
    S_COMPLETE   // No more chunks are expected
} s_state_t;

//  A chunk that waits until eviction has made room for it.
typedef struct {
    uint64_t flags, arrived_at;
    buf_t entries;
} s_held_t;

struct receiver {
    s_state_t state;
    uint64_t id;
    uint64_t base;     // Chunks have no newer versions
    uint64_t accepted; // Last accepted chunk
    uint64_t accepted_at;
    uint64_t wanted;  // How many ranges an incremental resync asks for; 0: it began empty
    uint64_t brought; // The memory of the entries that it has kept for an incremental resync
    range_sums_t ranges;
    bool reports;      // Which ranges differ: the last accepted chunk had the last sums
    uint64_t from;     // It needs the log from that entry on, and no chunks; 0: it needs them
    uint64_t batch;    // The unsynced journal batch with the last chunk; UINT64_MAX after a failed write
    buf_t large;       // Data split over several chunks
    uint64_t large_at; // When the first of them arrived
    locks_decoder_t locks;
    bool has_locks;         // The primary's locks have arrived; later changes are applied directly
    buf_t late;             // Before that they are queued: (seq u64, entry with one change)…
    uint64_t newest;        // Newest version in the chunks
    s_removals_t *removals; // NULL until the first removal

    s_held_t held[REPLICA_CHUNKS]; // The chunks that follow the last accepted one
    unsigned held_count;
};

static void
s_set_state (storage_t *self, receiver_t *receiver, s_state_t next)
{
    assert (next >= receiver->state);
    self->cluster.learning -= receiver->state == S_RECEIVING;
    self->cluster.learning += next == S_RECEIVING;
    receiver->state = next;
}

uint64_t
replica_learn_id (const partition_t *part)
{
    return part->following->receiver ? part->following->receiver->id : 0;
}

bool
replica_learn_newer (const partition_t *part, uint64_t seq)
{
    return part->following->receiver && part->following->receiver->newest > seq;
}

bool
replica_learn_is_recent (const partition_t *part, const entry_t *entry)
{
    return entry && entry_version (entry) > part->following->receiver->base;
}

bool
replica_learn_complete (const partition_t *part)
{
    return part->following->receiver && part->following->receiver->state == S_COMPLETE;
}

//  lazy_free.h
static bool
s_free_removals (lazy_t *item, uint32_t *steps)
{
    s_removals_t *self = (s_removals_t *) item;
    while (self->room && *steps) {
        store_destroy (&self->maps[--self->room].removed);
        lazy_spend (steps, 1);
    }
    if (self->room || lazy_work (&self->pool.lazy, *steps)) {
        *steps = 0;
        return false;
    }
    mem_free (self->maps);
    reclaim_destroy (&self->pool.reclaim);
    slab_destroy (&self->pool.heap);
    slab_destroy (&self->pool.tables);
    mem_free (self);
    return true;
}

static void
s_forget_removals (storage_t *self, partition_t *part)
{
    receiver_t *receiver = part->following->receiver;
    if (receiver->removals)
        lazy_add (&self->pool.lazy, &receiver->removals->lazy, s_free_removals);
    receiver->removals = NULL;
    part->follower.by_number = false;
}

//  Frees what only further chunks would need.
static void
s_end_chunks (storage_t *self, partition_t *part)
{
    s_forget_removals (self, part);
    range_sums_end (&part->following->receiver->ranges);
    s_set_state (self, part->following->receiver, S_COMPLETE);
}

static void
s_drop_held (receiver_t *receiver)
{
    while (receiver->held_count)
        buf_clear (&receiver->held[--receiver->held_count].entries);
}

void
replica_learn_end (storage_t *self, partition_t *part)
{
    if (!part->following->receiver)
        return;
    s_end_chunks (self, part);
    s_drop_held (part->following->receiver);
    buf_clear (&part->following->receiver->large);
    buf_clear (&part->following->receiver->locks.rest);
    buf_clear (&part->following->receiver->late);
    mem_free (part->following->receiver);
    part->following->receiver = NULL;
}

static s_removals_t *
s_new_removals (const storage_t *storage)
{
    s_removals_t *self = mem_alloc_zero (1, sizeof (s_removals_t));
    if (!self)
        return NULL;
    self->pool.secret = &storage->secret;
    self->pool.heap = slab_new ();
    self->pool.tables = slab_new ();
    self->pool.reclaim = reclaim_new (NULL);
    if (self->pool.heap && self->pool.tables && self->pool.reclaim)
        return self;
    reclaim_destroy (&self->pool.reclaim);
    slab_destroy (&self->pool.heap);
    slab_destroy (&self->pool.tables);
    mem_free (self);
    return NULL;
}

static s_tombs_t *
s_tombs (storage_t *self, partition_t *part, const map_t *map)
{
    receiver_t *receiver = part->following->receiver;
    if (!receiver->removals)
        receiver->removals = s_new_removals (self);
    part->follower.by_number = true;
    s_removals_t *removals = receiver->removals;
    if (!removals)
        return NULL;
    lazy_work (&removals->pool.lazy, S_FREED);
    if (map->number >= removals->room) {
        uint32_t room = (map->number + 1) * 2;
        s_tombs_t *maps = mem_resize (removals->maps, room * sizeof (s_tombs_t));
        if (!maps)
            return NULL;
        memset (maps + removals->room, 0, (room - removals->room) * sizeof (s_tombs_t));
        removals->maps = maps;
        removals->room = room;
    }
    return &removals->maps[map->number];
}

bool
replica_learn_removed (storage_t *self, partition_t *part, map_t *map, uint64_t hash, bytes_t key,
                       uint64_t seq)
{
    receiver_t *receiver = part->following->receiver;
    if (receiver->state == S_COMPLETE || LEFT_OUT (tombstones))
        return true;
    s_tombs_t *tombs = s_tombs (self, part, map);
    if (!tombs)
        return false;
    pool_t *pool = &receiver->removals->pool;
    if (pool->used_bytes + pool->index_bytes + pool->lazy_bytes > S_TOMBS_MAX)
        return false;
    if (!tombs->removed)
        tombs->removed = store_new (pool);
    if (!tombs->removed)
        return false;
    lookup_t place = store_find (tombs->removed, hash, key);
    bytes_t none = bytes_of (NULL, 0);
    return store_set (tombs->removed, &place, none, none, seq, 0, 0);
}

bool
replica_learn_destroyed (storage_t *self, partition_t *part, map_t *map, uint64_t seq)
{
    receiver_t *receiver = part->following->receiver;
    if (receiver->state == S_COMPLETE || LEFT_OUT (tombstones))
        return true;
    s_tombs_t *tombs = s_tombs (self, part, map);
    if (!tombs)
        return false;
    tombs->destroyed = seq;
    store_destroy (&tombs->removed); // All are older
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Acknowledgements

//  Number of bytes that may be in flight to it.
static uint64_t
s_credit (const storage_t *self)
{
    uint64_t most = REPLICA_CHUNKS * self->config.move_bytes, room = limits_intake (self);
    if (self->logs.halt) // The disk is behind
        return 0;
    if (self->cluster.learning > S_LEARNING)
        most = most * S_LEARNING / self->cluster.learning;
    return room < most ? room : most;
}

//  Its disk is full: the copy is to be made elsewhere, at once.
static void
s_decline (storage_t *self, const partition_t *part, uint64_t snapshot)
{
    if (replica_reply (self, part, PEER_MESSAGE (SNAP_BEGIN_ACK, .snapshot = snapshot)))
        replica_reply (self, part,
                       PEER_MESSAGE (SNAP_ACK, .snapshot = snapshot, .status = ZGRID_UNAVAILABLE));
}

//  The log continues after `base`, on top of the present entries. Sessions, locks and history come whole.
static void
s_keep_entries (storage_t *self, partition_t *part, uint64_t base)
{
    replica_drop_history (self, part);
    part->recovery->has_holes = false;
    dedup_clear (&part->sessions);
    locks_clear (&part->locks);
    part->sequence = part->commit = part->follower.matched = base;
    oplog_reset (&part->log, base);
    part->recovery->loaded = 0;
}

//  Returns false if the resync cannot be incremental, because memory ran out or the disk could not record it.
static bool
s_begin_ahead (storage_t *self, partition_t *part, uint64_t base)
{
    uint64_t numbers[2] = { part->commit, base };
    if (!resync_base_undo_tail (self, part, &part->following->receiver->ranges)
        || (self->config.member
            && !replica_write_piece (self, part, CHUNK_AHEAD, bytes_of (numbers, sizeof numbers))))
        return false;
    part->following->receiver->ranges.since = part->commit;
    part->following->receiver->wanted = range_sums_wanted (self, part);
    part->following->receiver->brought = self->tallies[part - self->partitions].used_bytes;
    s_keep_entries (self, part, base);
    replica_void (self, part, 0);
    part->journal->written = part->journal->synced = part->journal->commit = base;
    return true;
}

//  Begins with the log alone, with the older replica, or empty. Without memory there is no receiver.
static void
s_begin (storage_t *self, partition_t *part, const snap_begin_msg_t *begin, uint64_t now)
{
    uint64_t base = begin->base;
    replica_learn_end (self, part);
    receiver_t *receiver = part->following->receiver = mem_alloc_zero (1, sizeof (receiver_t));
    if (!receiver)
        return;
    receiver->id = begin->snapshot;
    receiver->base = base;
    receiver->accepted_at = now;
    bool needs_only_log = resync_base_needs_only_log (part, begin);
    if (needs_only_log) {
        base = part->sequence = part->follower.matched = part->commit;
        receiver->from = base + 1;
        oplog_reset (&part->log, base);
        replica_void (self, part, base);
    } else if (!resync_base_may_compare (self, part, begin) || !s_begin_ahead (self, part, base))
        replica_begin (self, part, base, JOURNAL_BEGINS_LEARNER);
    replica_state_set (&part->state, REPLICA_NORMAL);
    part->recovery->base = needs_only_log ? RESYNC_FROM_LOG : RESYNC_FROM_NOTHING;
    part->following->partial_seq = 0;
    part->follower.commit = base;
    part->follower.tenure = begin->tenure;
    part->follower.tenure_start = begin->base;
    part->recovery->left = (log_history_t) { .source = LOG_OF_FORMER_REPLICA };
    s_set_state (self, receiver, needs_only_log ? S_COMPLETE : S_RECEIVING);
}

void
replica_learn_begin (storage_t *self, partition_t *part, const snap_begin_msg_t *begin, uint64_t now)
{
    if (replica_learn_id (part) > begin->snapshot || part->recovery->diverged)
        return;
    if (self->logs.halt >= HALT_FULL) {
        s_decline (self, part, begin->snapshot);
        return;
    }
    if (replica_learn_id (part) != begin->snapshot)
        s_begin (self, part, begin, now);
    const receiver_t *receiver = part->following->receiver;
    if (receiver)
        replica_reply (self, part,
                       PEER_MESSAGE (SNAP_BEGIN_ACK, .snapshot = begin->snapshot, .credit = s_credit (self),
                                     .has_next = true, .next = receiver->from,
                                     .since = receiver->ranges.since, .ranges = receiver->wanted));
}

//  Acknowledging the last chunk lets the learner join, so that waits until its disk has the whole replica
//  (durability 7).
static void
s_send_ack (storage_t *self, const partition_t *part, unsigned status)
{
    const receiver_t *receiver = part->following->receiver;
    bool unsynced = receiver->state == S_COMPLETE && receiver->batch && !LEFT_OUT (learner_synced);
    replica_reply (self, part,
                   PEER_MESSAGE (SNAP_ACK, .snapshot = receiver->id, .index = receiver->accepted - unsynced,
                                 .status = status, .credit = s_credit (self), .has_differ = receiver->reports,
                                 .differ = buf_bytes (&receiver->ranges.differ)));
}

void
replica_learn_stop (storage_t *self, partition_t *part, uint64_t now)
{
    const receiver_t *receiver = part->following->receiver;
    if (part->role == ROLE_LEARNER && receiver && receiver->id && receiver->state != S_COMPLETE
        && now - receiver->accepted_at > REPLICA_PAUSED)
        s_send_ack (self, part, ZGRID_UNAVAILABLE);
}

//  ------------------------------------------------------------------------------------------------
//  Applying entries of a chunk

#define S_GROUP 16 // Entries whose places are prefetched together, so that cache misses overlap

//  Applies entries of one map; what they share is looked up once.
typedef struct {
    storage_t *storage;
    partition_t *part;
    uint64_t now;
    store_run_t run;        // To their store; NULL: no map yet
    const s_tombs_t *tombs; // NULL: no removals
    unsigned count;
    snapshot_chunk_entry_t entries[S_GROUP];
    uint64_t hashes[S_GROUP];
    index_hint_t hints[S_GROUP];
} s_apply_t;

//  True if the key was removed after that version.
static bool
s_was_removed (const s_tombs_t *tombs, uint64_t hash, bytes_t key, uint64_t version)
{
    if (tombs->destroyed > version)
        return true;
    if (!tombs->removed)
        return false;
    lookup_t place = store_find (tombs->removed, hash, key);
    return place.entry && entry_version (place.entry) > version;
}

//  Stores the entry unless a newer version or removal is known. Nearly all are new here.
static bool
s_apply_entry (s_apply_t *apply, unsigned at)
{
    const snapshot_chunk_entry_t *entry = &apply->entries[at];
    uint64_t hash = apply->hashes[at];
    if (apply->tombs && s_was_removed (apply->tombs, hash, entry->key, entry->version))
        return true;
    accepted_note_value (apply->storage, entry->value.size);
    uint64_t deadline = replica_deadline (apply->now, entry->left);
    uint32_t access = storage_access_before (apply->storage,
                                             (uint64_t) entry->age << ACCESS_CLOCK_TICK_SHIFT);
    receiver_t *receiver = apply->part->following->receiver;
    bytes_t data = bytes_of (entry->key.data, entry->key.size + entry->value.size);
    bool added = !entry->is_collection
                 && store_add (&apply->run, hash, &apply->hints[at], data, entry->key.size, entry->version,
                               deadline, access);
    lookup_t place = { .entry = NULL };
    if (!added) {
        store_end_run (&apply->run);
        place = store_find (apply->run.store, hash, entry->key);
    }
    if (place.entry && !LEFT_OUT (chunk_newer) && entry_version (place.entry) >= entry->version)
        return true;
    receiver->newest = entry->version > receiver->newest ? entry->version : receiver->newest;
    return added
           || store_set_typed (apply->run.store, &place, entry->value, entry->is_collection, entry->version,
                               deadline, access);
}

static bool
s_apply_group (s_apply_t *apply)
{
    bool room = true;
    for (unsigned at = 0; at < apply->count && room; at++)
        room = s_apply_entry (apply, at);
    if (apply->count)
        store_end_run (&apply->run);
    apply->count = 0;
    return room;
}

static bool
s_apply_map (s_apply_t *apply, const snapshot_chunk_map_t *item)
{
    storage_t *self = apply->storage;
    map_t *map = map_find_or_copy (self, item->name);
    store_t *store = map ? map_make_store (self, map, (uint32_t) (apply->part - self->partitions)) : NULL;
    if (!store)
        return false;
    apply->run.store = store;
    const receiver_t *receiver = apply->part->following->receiver;
    const s_removals_t *removals = receiver->removals;
    apply->tombs = removals && map->number < removals->room ? &removals->maps[map->number] : NULL;
    //  Entries arrive sorted by hash, so the table needs its final size at once
    uint64_t room = limits_most_bytes (self);
    if (item->entries > store->index.expected && item->entries < room / SNAPSHOT_CHUNK_ENTRY_HEAD)
        index_expect (&store->index, item->entries);
    return true;
}

static bool
s_apply_entries (storage_t *self, partition_t *part, bytes_t entries, uint64_t now)
{
    s_apply_t apply = { .storage = self, .part = part, .now = now };
    const uint8_t *at = entries.data, *end = entries.data + entries.size;
    snapshot_chunk_map_t map;
    snapshot_chunk_item_t item;
    while ((item = snapshot_chunk_next (&at, end, &map, &apply.entries[apply.count])) != SNAPSHOT_CHUNK_END) {
        if (item == SNAPSHOT_CHUNK_IS_MAP) {
            if (!s_apply_group (&apply) || !s_apply_map (&apply, &map))
                return false;
            continue;
        }
        bytes_t key = apply.entries[apply.count].key;
        uint64_t hash = apply.hashes[apply.count] = hash_key (&self->secret, key);
        index_prefetch_bucket (&apply.run.store->index, hash, &apply.hints[apply.count]);
        if (++apply.count == S_GROUP && !s_apply_group (&apply))
            return false;
    }
    return s_apply_group (&apply);
}

//  ------------------------------------------------------------------------------------------------
//  Chunks

//  False: malformed. Data split over several chunks is checked when it is complete.
static bool
s_is_sound (const receiver_t *receiver, uint64_t flags, bytes_t entries)
{
    if (snapshot_chunk_has_results (flags))
        return !receiver->locks.left;
    if (flags & (CHUNK_SUMS | CHUNK_AHEAD | CHUNK_REMOVAL))
        return false;
    if (flags & CHUNK_LOCKS)
        return !receiver->large.size && !(flags & (CHUNK_SESSIONS | CHUNK_LAST));
    if (receiver->locks.left) // The pieces of the lock table are consecutive
        return false;
    if (flags & CHUNK_SESSIONS)
        return !receiver->large.size && !(flags & CHUNK_MORE);
    return flags & S_LARGE || receiver->large.size || snapshot_chunk_is_sound (entries);
}

//  False: larger than any member would send.
static bool
s_is_small (const storage_t *self, const receiver_t *receiver, uint64_t flags, bytes_t entries)
{
    uint64_t value_max = accepted_entry_max (self, LEFT_OUT (accepted_chunk));
    if (flags & CHUNK_SESSIONS)
        return entries.size <= REPLICA_CHUNK_MAX && receiver->large.size <= accepted_entry_max (self, false);
    bool large = flags & S_LARGE || receiver->large.size;
    return entries.size <= REPLICA_MESSAGE_MAX
           && (!large || receiver->large.size + receiver->locks.rest.size + entries.size <= value_max);
}

typedef enum { S_TAKEN, S_NOT_YET, S_NO_ROOM, S_BROKEN } s_applied_t;

//  Loads a piece of the lock table. After the last one, it applies the queued changes.
static s_applied_t
s_apply_locks (storage_t *self, partition_t *part, bytes_t piece, bool is_last, uint64_t now)
{
    receiver_t *receiver = part->following->receiver;
    locks_decode_result_t applied = locks_decode_piece (&part->locks, &receiver->locks, piece, is_last, now);
    if (applied != LOCKS_DECODED)
        return applied == LOCKS_MALFORMED ? S_BROKEN : S_NO_ROOM;
    if (!is_last)
        return S_TAKEN;
    bytes_t late = buf_bytes (&receiver->late);
    while (late.size) {
        log_entry_t decoded;
        change_t change;
        lock_change_t lock;
        uint64_t seq = bytes_load8 (late.data);
        bytes_t rest = bytes_of (late.data + 8, late.size - 8);
        if (!log_entry_open (rest, &decoded) || !log_entry_next (&decoded, &change)
            || !log_entry_lock_change (&change, &lock))
            return S_BROKEN;
        if (!replica_lock_change (self, part, &lock, seq, now))
            return S_NO_ROOM;
        late = bytes_of (rest.data + decoded.entry.size, rest.size - decoded.entry.size);
    }
    buf_clear (&receiver->late);
    receiver->has_locks = true;
    return S_TAKEN;
}

size_t
replica_lock_backlog (const partition_t *part)
{
    return part->role == ROLE_LEARNER && part->following->receiver ? part->following->receiver->late.size : 0;
}

bool
replica_learn_lock (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq,
                    uint64_t now)
{
    receiver_t *receiver = part->following->receiver;
    //  A new fence does not depend on earlier changes, so any number of them can bypass the queue.
    bool sets_fence = change->kind == LOCK_FENCE && change->token;
    if (!receiver || receiver->state == S_COMPLETE || receiver->has_locks || sets_fence
        || LEFT_OUT (lock_replay))
        return replica_lock_change (self, part, change, seq, now);
    buf_t *late = &receiver->late;
    if (late->size > REPLICA_LOCK_BACKLOG_MAX)
        return false;
    if (!buf_reserve (late, 8 + log_entry_size (change->map, change->key.size, LOCK_VALUE_MAX))) {
        late->failed = false;
        return false;
    }
    buf_add (late, &seq, sizeof seq);
    size_t begin = log_entry_begin (late);
    log_entry_lock (late, change);
    log_entry_end (late, begin);
    return true;
}

static s_applied_t
s_apply_history (storage_t *self, const partition_t *part, bytes_t chunk, uint64_t now)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    history_chunk_result_t result = history_chunk_read (&self->histories, local, chunk, now);
    return result == HISTORY_CHUNK_READ ? S_TAKEN : result == HISTORY_CHUNK_MALFORMED ? S_BROKEN : S_NO_ROOM;
}

typedef struct {
    storage_t *storage;
    partition_t *part;
    uint64_t now;
} s_results_t;

static void
s_note_result (void *arg, const request_key_t *request, size_t size, bool is_old_value)
{
    const s_results_t *results = arg;
    sessions_note_result (results->storage, results->part, request, size, is_old_value ? results->now : 0);
}

static s_applied_t
s_apply_results (storage_t *self, partition_t *part, bytes_t results, uint64_t now)
{
    if (!dedup_results_are_sound (results))
        return S_BROKEN;
    return dedup_merge_results (&part->sessions, results, s_note_result, &(s_results_t) { self, part, now })
               ? S_TAKEN
               : S_NO_ROOM;
}

//  Collects data split over several chunks, and applies it when complete.
static s_applied_t
s_apply_large (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries, uint64_t now)
{
    receiver_t *receiver = part->following->receiver;
    buf_t *large = &receiver->large;
    size_t before = large->size;
    if (before == 0)
        receiver->large_at = now;
    buf_add (large, entries.data, entries.size);
    if (large->failed) {
        large->failed = false;
        large->size = before;
        return S_NO_ROOM;
    }
    if (flags & CHUNK_MORE)
        return S_TAKEN;
    //  The TTLs count from the first chunk, because the rest can take many seconds over a long link.
    bytes_t whole = buf_bytes (large);
    s_applied_t applied = flags & CHUNK_HISTORY              ? s_apply_history (self, part, whole, now)
                          : flags & CHUNK_SESSIONS           ? s_apply_results (self, part, whole, now)
                          : !snapshot_chunk_is_sound (whole) ? S_BROKEN
                          : s_apply_entries (self, part, whole, receiver->large_at) ? S_TAKEN
                                                                                    : S_NO_ROOM;
    //  The last chunk of results may be sent again, and must then find the earlier ones.
    if (applied == S_BROKEN || (applied == S_NO_ROOM && flags & CHUNK_SESSIONS))
        large->size = before;
    else
        buf_clear (large);
    return applied;
}

static s_applied_t
s_apply_last (partition_t *part, bytes_t chunk)
{
    size_t floor_size = sizeof part->sessions.floor;
    if (chunk.size < floor_size || !jumps_decode (part->jumps, bytes_after (chunk, floor_size)))
        return S_BROKEN;
    return dedup_merge (&part->sessions, bytes_of (chunk.data, floor_size)) ? S_TAKEN : S_NO_ROOM;
}

static s_applied_t
s_apply_sound (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries, uint64_t now)
{
    if (flags == (CHUNK_SESSIONS | CHUNK_LAST))
        return s_apply_last (part, entries);
    if (snapshot_chunk_has_results (flags))
        return s_apply_large (self, part, flags, entries, now);
    if (flags & CHUNK_SESSIONS)
        return dedup_merge (&part->sessions, entries) ? S_TAKEN : S_NO_ROOM;
    if (flags & CHUNK_LOCKS)
        return s_apply_locks (self, part, entries, !(flags & CHUNK_MORE), now);
    if (flags & S_LARGE || part->following->receiver->large.size)
        return s_apply_large (self, part, flags, entries, now);
    return s_apply_entries (self, part, entries, now) ? S_TAKEN : S_NO_ROOM;
}

//  Only entries need room (ADR 87). In an incremental resync they mostly replace ones that are here
//  already, so a member that was over its limit before a restart still gets its replicas back.
static bool
s_needs_room (const storage_t *self, const partition_t *part, uint64_t flags, bytes_t entries)
{
    uint64_t brought = part->following->receiver->brought;
    if (flags & (CHUNK_HISTORY | CHUNK_SESSIONS | CHUNK_LOCKS) || entries.size == 0)
        return false;
    return !brought || self->tallies[part - self->partitions].used_bytes > brought + brought / S_GROWTH;
}

static s_applied_t
s_apply (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries, uint64_t arrived_at,
         uint64_t now)
{
    const receiver_t *receiver = part->following->receiver;
    if (!s_is_small (self, receiver, flags, entries) || !s_is_sound (receiver, flags, entries))
        return S_BROKEN;
    room_verdict_t room = s_needs_room (self, part, flags, entries)
                              ? limits_admit_chunk (self, part, entries.size + receiver->large.size, now)
                              : ROOM_READY;
    if (room != ROOM_READY)
        return room == ROOM_LATER ? S_NOT_YET : S_NO_ROOM;
    return s_apply_sound (self, part, flags, entries, arrived_at);
}

static void
s_complete (storage_t *self, partition_t *part)
{
    s_end_chunks (self, part);
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++) {
        store_t *store = map_store (map, (uint32_t) (part - self->partitions));
        if (store)
            index_expect (&store->index, 0);
    }
}

bool
replica_learn_expect (partition_t *part, uint64_t base)
{
    if (!part->following->receiver && (part->following->receiver = mem_alloc_zero (1, sizeof (receiver_t))))
        part->following->receiver->base = base;
    return part->following->receiver != NULL;
}

//  The data loaded so far is the old replica from which a resync began. It is incomplete until the last chunk
//  of that resync has been loaded.
static bool
s_restore_ahead (storage_t *self, partition_t *part, bytes_t numbers)
{
    if (numbers.size != 2 * sizeof (uint64_t))
        return false;
    bool same = part->commit == bytes_load8 (numbers.data);
    replica_learn_end (self, part);
    s_keep_entries (self, part, bytes_load8 (numbers.data + 8));
    part->recovery->learned = part->commit;
    part->follower.tenure = 0;
    return replica_learn_expect (part, part->commit) && same;
}

bool
replica_learn_stored (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries, uint64_t now)
{
    if (flags == CHUNK_AHEAD)
        return s_restore_ahead (self, part, entries);
    if (flags == CHUNK_REMOVAL)
        return range_sums_remove (self, part, entries);
    if (!replica_learn_expect (part, UINT64_MAX) || !s_is_sound (part->following->receiver, flags, entries))
        return false;
    if (s_apply_sound (self, part, flags, entries, now) != S_TAKEN)
        return false;
    if (flags & CHUNK_LAST)
        s_complete (self, part);
    return true;
}

//  Without memory the copy on disk has a gap: then it never says that it is complete, and is given up.
static void
s_write (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries)
{
    receiver_t *receiver = part->following->receiver;
    if (!self->config.member || receiver->batch == UINT64_MAX)
        return;
    uint64_t batch = replica_write_piece (self, part, flags, entries);
    if (batch == 0 || flags & CHUNK_LAST)
        receiver->batch = batch ? batch : UINT64_MAX;
}

//  Removes the ranges whose checksums differ, and records only those on disk (durability 22).
static s_applied_t
s_compare (storage_t *self, partition_t *part, uint64_t flags, bytes_t sums)
{
    range_sums_t *ranges = &part->following->receiver->ranges;
    buf_t removal = BUF_INIT;
    if (flags != CHUNK_SUMS || !range_sums_are_sound (ranges, sums))
        return S_BROKEN;
    bool compared = range_sums_compare (ranges, self, part, sums, &removal);
    if (removal.size && !LEFT_OUT (range_replaced))
        range_sums_remove (self, part, buf_bytes (&removal));
    if (removal.size && !LEFT_OUT (range_logged))
        s_write (self, part, CHUNK_REMOVAL, buf_bytes (&removal));
    buf_clear (&removal);
    return compared ? S_TAKEN : S_NO_ROOM;
}

void
replica_learn_synced (storage_t *self, partition_t *part, uint64_t batch)
{
    receiver_t *receiver = part->following->receiver;
    if (!receiver || !receiver->batch || receiver->batch > batch)
        return;
    receiver->batch = 0;
    s_send_ack (self, part, ZGRID_OK);
}

//  Applies the next chunk. Its TTLs count from `arrived_at`.
static s_applied_t
s_accept (storage_t *self, partition_t *part, const snap_chunk_msg_t *chunk, uint64_t arrived_at,
          uint64_t now)
{
    receiver_t *receiver = part->following->receiver;
    bool compares = receiver->wanted && !range_sums_done (&receiver->ranges);
    s_applied_t applied = compares ? s_compare (self, part, chunk->flags, chunk->entries)
                                   : s_apply (self, part, chunk->flags, chunk->entries, arrived_at, now);
    if (applied != S_TAKEN)
        return applied;
    assert (chunk->index == receiver->accepted + 1); // I6: no chunk is skipped
    receiver->accepted = chunk->index;
    receiver->accepted_at = now;
    receiver->reports = compares && range_sums_done (&receiver->ranges);
    if (!compares)
        s_write (self, part, chunk->flags, chunk->entries);
    if (chunk->flags & CHUNK_LAST)
        s_complete (self, part);
    return S_TAKEN;
}

//  Keeps a chunk until there is room for it. One that cannot be kept leaves a gap, and is resent.
static void
s_hold (receiver_t *receiver, const snap_chunk_msg_t *chunk, uint64_t now)
{
    if (receiver->held_count == REPLICA_CHUNKS || chunk->entries.size > REPLICA_CHUNK_MAX)
        return;
    s_held_t held = { .flags = chunk->flags, .arrived_at = now, .entries = BUF_INIT };
    buf_add (&held.entries, chunk->entries.data, chunk->entries.size);
    if (held.entries.failed)
        buf_clear (&held.entries);
    else
        receiver->held[receiver->held_count++] = held;
}

//  Applies the held chunks for which there is room by now. Returns what became of the last one that it tried.
static s_applied_t
s_accept_held (storage_t *self, partition_t *part, uint64_t now)
{
    receiver_t *receiver = part->following->receiver;
    s_applied_t applied = S_TAKEN;
    while (applied == S_TAKEN && receiver->held_count && receiver->state != S_COMPLETE) {
        s_held_t *held = receiver->held;
        snap_chunk_msg_t chunk = { .index = receiver->accepted + 1,
                                   .flags = held->flags,
                                   .entries = buf_bytes (&held->entries) };
        applied = s_accept (self, part, &chunk, held->arrived_at, now);
        if (applied == S_TAKEN) {
            buf_clear (&held->entries);
            memmove (held, held + 1, --receiver->held_count * sizeof *held);
        }
    }
    if (applied != S_NOT_YET)
        s_drop_held (receiver);
    return applied;
}

static void
s_answer (storage_t *self, const partition_t *part, s_applied_t applied, uint64_t now)
{
    if (applied == S_BROKEN)
        self->stats->peer_refused++;
    else if (applied == S_NO_ROOM) {
        self->stats->nomem++;
        storage_alarm_copy (self, now);
        s_send_ack (self, part, ZGRID_NOMEM);
    } else
        s_send_ack (self, part, ZGRID_OK);
}

//  Chunks are accepted in order and without gaps (replication 9, rule 3). Known ones are acknowledged again.
void
replica_learn_chunk (storage_t *self, partition_t *part, const snap_chunk_msg_t *chunk, uint64_t now)
{
    receiver_t *receiver = part->following->receiver;
    if (!receiver || receiver->id != chunk->snapshot) {
        self->stats->peer_stale++;
        return;
    }
    s_applied_t applied = s_accept_held (self, part, now);
    uint64_t received = receiver->accepted + receiver->held_count;
    if (receiver->state != S_COMPLETE && chunk->index > received
        && HOLDS (chunk_order, chunk->index == received + 1)) {
        if (applied == S_TAKEN)
            applied = s_accept (self, part, chunk, now, now);
        if (applied == S_NOT_YET)
            s_hold (receiver, chunk, now);
    } else
        self->stats->peer_stale++;
    s_answer (self, part, applied, now);
}

//  The primary probes for as long as a chunk is not acknowledged, so this also retries the held ones.
void
replica_learn_probe (storage_t *self, partition_t *part, const snap_probe_msg_t *probe, uint64_t now)
{
    const receiver_t *receiver = part->following->receiver;
    if (!receiver || receiver->id != probe->snapshot)
        return;
    s_answer (self, part, s_accept_held (self, part, now), now);
    uint64_t received = receiver->accepted + receiver->held_count;
    if (received < probe->index)
        replica_reply (self, part,
                       PEER_MESSAGE (SNAP_GAP, .snapshot = receiver->id, .number = probe->number,
                                     .index = received + 1));
}
