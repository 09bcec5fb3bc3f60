//  hash_sweep: turns the strings that hold old hashes (data/old_formats/old_hash.h) into real hashes, while
//  the view asks for that. Each primary visits its partition once, logs the conversions like any other write,
//  and then reports to the coordinator (cluster/consensus/swept_partitions.c). A new epoch starts over.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "data/old_formats/old_hash.h"
#include "storage/commit/intents.h"
#include "storage/commit/replicated_log.h"
#include "storage/limits/storage_limits.h"
#include "storage/writes/collection_call.h"
#include "housekeeping_impl.h"

static constexpr unsigned S_STEPS_PER_TICK = 512; // Visiting a bucket is one step
static constexpr unsigned S_STEPS_PER_HASH = 64;
static constexpr unsigned S_STEPS_PER_REPORT = 8;
static constexpr uint64_t S_IDLE_MS = 20;
static constexpr uint64_t S_REPEAT_MS = 1000; // A report may be lost, or the coordinator may change
//  The view that ends the sweep is always synced, so a power cut must not undo a conversion after that. Even
//  with storage.sync=no, Linux writes the log to disk within this time.
static constexpr uint64_t S_WRITEBACK_MS = 35000;

struct partition_sweep {
    uint64_t id, epoch; // The view's hash_sweep and the partition's epoch when the visit began
    uint64_t began;     // The end of the log at that time
    uint64_t converted; // The version of the last conversion
    uint32_t map;       // The number of the map that is being visited
    uint64_t position;  // In that map's index
    uint64_t report_at;
    bool has_begun; // The transactions from before the visit have ended
};

typedef struct {
    storage_t *storage;
    partition_t *part;
    struct partition_sweep *progress;
    unsigned steps; // That this tick may still take
    uint64_t now;
} hash_sweep_t;

static void
s_spend (hash_sweep_t *self, unsigned steps)
{
    self->steps -= steps < self->steps ? steps : self->steps;
}

//  A real hash takes more memory than the string. A cache evicts for that. Otherwise the sweep waits, and
//  leaves a sixteenth of the node's limit to clients, whose old hashes keep working meanwhile.
static bool
s_has_room (storage_t *storage, const map_t *map)
{
    return storage_can_evict_later (storage, map)
           || (storage_bytes_fit_reserve (storage, map, 0, RESERVE_NONE)
               && limits_bytes_left (storage) >= (int64_t) (limits_most_bytes (storage) / 16));
}

//  Any command on such a string builds the whole hash, so HLEN serves. Storing it is not subject to the
//  limits on sizes, because the data is already there.
static bool
s_store_as_hash (op_context_t *call, uint64_t *version_p)
{
    collection_op_t op = { .command = &collection_commands[COLLECTION_HLEN] };
    call->command = LOG_CAUSE_COLLECTION + COLLECTION_HSET;
    if (!call_run_command (call, &op))
        return false;
    op.changed = true;
    bool is_stored = call_commit_command (call, &op, entry_deadline (call->place.entry), version_p);
    pages_close (op.pages);
    return is_stored;
}

//  Returns false if the key has to be tried again later.
static bool
s_convert (hash_sweep_t *self, bytes_t map, bytes_t key)
{
    storage_t *storage = self->storage;
    const request_t request = { .id = 1, .op = OP_UPDATE, .map = map, .key = key, .has_key = true };
    request_batch_t batch = { .moment = { self->now, self->now + storage->wall_offset } };
    buf_t reply = BUF_INIT;
    op_context_t call = { .storage = storage,
                          .batch = &batch,
                          .moment = batch.moment,
                          .partition = self->part,
                          .out = &reply,
                          .decided = true };
    removal_t reason;
    if (intents_lock (storage, self->part, key))
        return false;
    call_turn_to (&call, &request);
    bool is_done = !call.place.entry || call_is_over (&call, &reason);
    if (!is_done && call_admit (&call)) {
        is_done = s_store_as_hash (&call, &self->progress->converted);
        call_finish (&call);
        if (storage->config.durable == DURABLE_LATER)
            self->progress->report_at = self->now + S_WRITEBACK_MS;
    }
    storage->replies.mark_count = 0; // Nobody waits for the reply
    buf_clear (&reply);
    s_spend (self, S_STEPS_PER_HASH);
    return is_done;
}

//  The keys are copied, because a conversion changes the bucket.
static void
s_collect_key (void *keys, slot_t *, entry_t *entry, uint64_t)
{
    if (!entry_is_collection (entry) && old_hash_matches (entry_value (entry)))
        wire_add_bytes (keys, entry_key (entry));
}

//  Returns false if the bucket has to be visited again later.
static bool
s_visit_bucket (hash_sweep_t *self, const map_t *map, store_t *store)
{
    buf_t keys = BUF_INIT;
    uint64_t next = index_visit (&store->index, self->progress->position, s_collect_key, &keys);
    bool is_done = !keys.failed;
    mp_reader_t reader = mp_of (buf_bytes (&keys));
    for (bytes_t key; is_done && !mp_at_end (&reader) && mp_bytes (&reader, &key);)
        is_done = s_has_room (self->storage, map) && s_convert (self, map_name (map), key);
    buf_clear (&keys);
    if (is_done)
        self->progress->position = next;
    return is_done;
}

//  Returns true once every map has been visited.
static bool
s_visit_maps (hash_sweep_t *self)
{
    storage_t *storage = self->storage;
    struct partition_sweep *progress = self->progress;
    for (const map_t *map; (map = map_numbered (storage, progress->map));) {
        store_t *store = map_store (map, (uint32_t) (self->part - storage->partitions));
        bool may_have_hashes = store && !store->hidden && map != storage->intents
                               && map->name_size < WIRE_MAP_NAME_MAX;
        if (self->steps == 0)
            return false;
        s_spend (self, 1);
        if (!may_have_hashes || progress->position >= INDEX_END) {
            progress->map++;
            progress->position = 0;
        } else if (!s_visit_bucket (self, map, store))
            return false;
    }
    return true;
}

static void
s_note_intent (void *arg, open_intent_t *intent)
{
    struct partition_sweep *progress = arg;
    if (intent->locks_keys && intent->version <= progress->began)
        progress->has_begun = false;
}

//  A transaction that was prepared earlier may still store an old hash, perhaps behind the visit.
static bool
s_may_begin (const hash_sweep_t *self)
{
    if (self->progress->has_begun)
        return true;
    self->progress->has_begun = true;
    if (self->storage->intents)
        lock_index_visit (intents_index (self->storage, self->part), s_note_intent, self->progress);
    return self->progress->has_begun;
}

static void
s_sweep_partition (hash_sweep_t *self)
{
    storage_t *storage = self->storage;
    struct partition_sweep *progress = self->progress;
    const partition_t *part = self->part;
    uint64_t id = storage->cluster.view->hash_sweep;
    if (progress->id != id || progress->epoch != part->epoch)
        *progress = (struct partition_sweep) { .id = id, .epoch = part->epoch, .began = part->sequence };
    if (!s_may_begin (self) || !s_visit_maps (self) || self->now < progress->report_at)
        return;
    //  An earlier primary's log entries count too, since they may have converted or replaced a hash.
    uint64_t needed = progress->converted > progress->began ? progress->converted : progress->began;
    if (replica_visible (storage, part) < needed)
        return;
    progress->report_at = self->now + S_REPEAT_MS;
    const request_msg_t report = { .partition = part->id, .epoch = part->epoch, .node = id };
    storage->cluster.port.ask (storage->cluster.port.arg, PEER_SWEPT, &report);
    s_spend (self, S_STEPS_PER_REPORT);
}

uint64_t
hash_sweep_tick (storage_t *storage, uint64_t now)
{
    struct housekeeping *state = storage->housekeeping;
    const view_t *view = storage->cluster.view;
    if (!view || !view->hash_sweep || view->restoring || storage->local_partitions == 0) {
        hash_sweep_close (storage);
        return UINT64_MAX;
    }
    if (!state->sweeps
        && !(state->sweeps = mem_alloc_zero (storage->local_partitions, sizeof *state->sweeps)))
        return S_IDLE_MS;
    hash_sweep_t sweep = { .storage = storage, .steps = S_STEPS_PER_TICK, .now = now };
    storage->cluster.now = now;
    for (uint32_t count = 0; count < storage->local_partitions && sweep.steps; count++) {
        uint32_t local = state->next_sweep++ % storage->local_partitions;
        sweep.part = &storage->partitions[local];
        sweep.progress = &state->sweeps[local];
        if (replica_serves (storage, sweep.part))
            s_sweep_partition (&sweep);
    }
    return sweep.steps ? S_IDLE_MS : 1;
}

void
hash_sweep_close (storage_t *storage)
{
    mem_free (storage->housekeeping->sweeps);
    storage->housekeeping->sweeps = nullptr;
}
