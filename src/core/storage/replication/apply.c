//  apply: applies log entries to the tables, with the same result on every copy.
//  SPDX-License-Identifier: MPL-2.0
#include "base/string_patch.h"
#include "data/backup_files/snapshot_chunk.h"
#include "data/partition/intent.h"
#include "data/partition/result_template.h"
#include "protocol/companion_name.h"
#include "data/tree/pages.h"
#include "storage/limits/sessions.h"
#include "storage/limits/storage_maps.h"
#include "storage/maps/accepted_sizes.h"
#include "monitoring/statistics/stats.h"
#include "replica.h"

static uint32_t
s_local (const storage_t *self, const partition_t *part)
{
    return (uint32_t) (part - self->partitions);
}

//  The only nodes with a deadline are the lists of subtrees that remain to be freed.
static bool
s_is_garbage (const change_t *change)
{
    return change->left && change->key.size == PAGES_KEY_SIZE && is_companion (change->map);
}

static map_t *
s_map (storage_t *self, bytes_t name)
{
    map_t *map = self->last_map;
    if (map && bytes_equal (map_name (map), name))
        return map;
    map = map_find_or_copy (self, name);
    if (map)
        self->last_map = map;
    return map;
}

bool
replica_prefetch_entry (storage_t *self, const partition_t *part, const log_entry_t *entry,
                        replica_prefetch_t *ahead)
{
    log_entry_t decoded = *entry;
    change_t change;
    ahead->store = NULL;
    if (!log_entry_next (&decoded, &change) || change.kind != CHANGE_PUT)
        return false;
    map_t *last = self->last_map;
    map_t *map = last && bytes_equal (map_name (last), change.map) ? last : map_find (self, change.map);
    ahead->store = map ? map_store (map, s_local (self, part)) : NULL;
    if (!ahead->store)
        return false;
    ahead->hash = hash_key (&self->secret, change.key);
    index_prefetch_bucket (&ahead->store->index, ahead->hash, &ahead->hint);
    replica_prefetch_history (self, part, change.map);
    dedup_prefetch (&part->sessions);
    return true;
}

void
replica_prefetch (storage_t *self, const partition_t *part, uint64_t seq, replica_prefetch_t *ahead)
{
    log_entry_t decoded;
    ahead->store = NULL;
    if (seq <= part->sequence && seq > part->log.base
        && log_entry_reopen (oplog_entry (&part->log, seq), &decoded))
        replica_prefetch_entry (self, part, &decoded, ahead);
}

//  An entry with the same version was stored by the same log entry (EXEC).
static bool
s_is_before (const entry_t *entry, uint64_t seq)
{
    return entry_version (entry) < seq || (entry_version (entry) == seq && !LEFT_OUT (exec_order));
}

//  A learner needs a tombstone while an older version of the key may still arrive in a chunk. A busy queue
//  removes companion entries all the time, so those get their tombstone at their first change, and none if
//  they were created after the snapshot began (replication 18).
static bool
s_needs_tombstone (const partition_t *part, const change_t *change, const entry_t *entry)
{
    if (!part->following->receiver)
        return false;
    if (!is_companion (change->map))
        return change->kind == CHANGE_REMOVE;
    return change->cause != LOG_CAUSE_CREATED && !replica_learn_is_recent (part, entry);
}

static bool
s_put (storage_t *self, partition_t *part, map_t *map, const change_t *change, uint64_t seq, uint64_t now)
{
    store_t *store = map_make_store (self, map, s_local (self, part));
    if (!store)
        return false;
    lookup_t place = store_find (store, hash_key (&self->secret, change->key), change->key);
    if (place.entry && entry_version (place.entry) > seq) // A learner may have a newer one from a chunk
        return true;
    if (s_needs_tombstone (part, change, place.entry)
        && !replica_learn_removed (self, part, map, place.hash, change->key, seq))
        return false;
    accepted_note_value (self, change->value.size);
    uint64_t deadline = replica_deadline (now, change->left);
    return store_set_typed (store, &place, change->value, change->type, seq, deadline,
                            storage_access_clock (self));
}

//  A log may be replayed over a snapshot that already has later changes, so a patch applies only to what it
//  was made from (replication 18). `patch` is left at the splices.
static bool
s_patch_fits (const entry_t *entry, uint64_t seq, bytes_t *patch)
{
    uint64_t base, checksum;
    if (!bytes_take (patch, &base, sizeof base))
        return false;
    if (base)
        return entry_version (entry) == base || LEFT_OUT (patch_base);
    return bytes_take (patch, &checksum, sizeof checksum) && entry_version (entry) == seq
           && (hash_bytes (entry_value (entry)) == checksum || LEFT_OUT (patch_checksum));
}

//  Outside replay, an in-sync replica has exactly what the primary had, so a patch that does not fit proves
//  that they differ. The backup keeps its data until it has left the in-sync set, in case it is the last
//  replica.
static void
s_note_misfit (storage_t *self, partition_t *part, uint64_t seq)
{
    if (!self->replication->joined || !replica_is_in_sync (part) || seq <= part->recovery->replayed)
        return;
    self->stats->damaged++;
    if (part->role == ROLE_BACKUP)
        replica_state_set (&part->state, REPLICA_BROKEN);
}

static bool
s_patch (storage_t *self, partition_t *part, map_t *map, const change_t *change, uint64_t seq, uint64_t now)
{
    store_t *store = map_store (map, s_local (self, part));
    lookup_t place = { .entry = NULL };
    bytes_t patch = change->value;
    uint8_t value[PAGE_ROOM];
    size_t size;
    if (store)
        place = store_find (store, hash_key (&self->secret, change->key), change->key);
    if (!place.entry || !s_patch_fits (place.entry, seq, &patch)
        || !page_apply_patch (entry_value (place.entry), patch, value, &size)) {
        s_note_misfit (self, part, seq);
        return true;
    }
    if (!store->hidden || change->left || entry_deadline (place.entry))
        return store_set_typed (store, &place, bytes_of (value, size), change->type, seq,
                                replica_deadline (now, change->left), storage_access_clock (self));
    //  No local reader sees a node, so it is overwritten while it is in the CPU's cache, as at the primary.
    entry_t *spare;
    if (!store_reserve (store, place.entry, size, seq, &spare))
        return false;
    store_overwrite (store, &place, spare, bytes_of (value, size), seq);
    return true;
}

//  Replay may repeat the later patches of a log entry on that entry's own result. Unlike splices, they then
//  produce the same string again, so they need no checksum.
static bool
s_patch_string (storage_t *self, partition_t *part, map_t *map, const change_t *change, uint64_t seq,
                uint64_t now)
{
    store_t *store = map_store (map, s_local (self, part));
    lookup_t place = { .entry = NULL };
    if (store)
        place = store_find (store, hash_key (&self->secret, change->key), change->key);
    accepted_note_value (self, string_patch_size (change->value));
    if (place.entry && !entry_is_collection (place.entry)
        && entry_version (place.entry) == string_patch_base (change->value))
        return store_patch (store, &place, change->value, seq, replica_deadline (now, change->left),
                            storage_access_clock (self));
    s_note_misfit (self, part, seq);
    return true;
}

static bool
s_remove (storage_t *self, partition_t *part, map_t *map, const change_t *change, uint64_t seq)
{
    uint64_t hash = hash_key (&self->secret, change->key);
    store_t *store = map_store (map, s_local (self, part));
    lookup_t place = { .entry = NULL };
    if (store)
        place = store_find (store, hash, change->key);
    if (s_needs_tombstone (part, change, place.entry)
        && !replica_learn_removed (self, part, map, hash, change->key, seq))
        return false;
    if (place.entry && s_is_before (place.entry, seq)) {
        read_guard_remove (part->shared, seq);
        store_remove (store, &place);
    }
    return true;
}

static void
s_set_deadline (storage_t *self, partition_t *part, map_t *map, const change_t *change, uint64_t seq,
                uint64_t now)
{
    store_t *store = map_store (map, s_local (self, part));
    if (!store)
        return;
    lookup_t place = store_find (store, hash_key (&self->secret, change->key), change->key);
    if (place.entry && s_is_before (place.entry, seq))
        store_set_deadline (store, &place, seq, replica_deadline (now, change->left));
}

//  Keeps entries newer than the DESTROY: a chunk may have brought them. (Primaries send none: changes after
//  the snapshot's start come through the log.)
typedef struct {
    store_t *store;
    uint64_t seq;
} s_old_t;

static void
s_remove_old (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_old_t *old = arg;
    (void) hash;
    if (entry_version (entry) > old->seq)
        return;
    lookup_t place = { .slot = slot, .entry = entry };
    store_remove (old->store, &place);
}

static bool
s_destroy (storage_t *self, partition_t *part, map_t *map, uint64_t seq)
{
    uint32_t local = s_local (self, part);
    store_t *store = map_store (map, local);
    if (part->following->receiver && !replica_learn_destroyed (self, part, map, seq))
        return false;
    if (replica_learn_newer (part, seq)) {
        s_old_t old = { store, seq };
        for (uint64_t at = 0; store && at < INDEX_END;)
            at = index_visit (&store->index, at, s_remove_old, &old);
    } else if (store)
        map_drop_store (map, local);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Storing entries of a backup

static bool
s_store_entry (storage_t *self, store_t *store, const snapshot_chunk_entry_t *item, uint64_t passed,
               uint64_t now)
{
    lookup_t place = store_find (store, hash_key (&self->secret, item->key), item->key);
    if (place.entry && entry_version (place.entry) >= item->version)
        return true;
    //  Also what has expired meanwhile: only the primary removes it, and a later entry may have prolonged it
    uint64_t left = item->left == 0 ? 0 : item->left > passed ? item->left - passed : 1;
    uint64_t deadline = replica_deadline (now, left);
    accepted_note_value (self, item->value.size);
    return store_set_typed (store, &place, item->value, item->is_collection, item->version, deadline,
                            storage_access_before (self, (uint64_t) item->age << ACCESS_CLOCK_TICK_SHIFT));
}

bool
replica_restore (storage_t *self, partition_t *part, bytes_t chunk, uint64_t passed, uint64_t now)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t name;
    snapshot_chunk_entry_t entry;
    snapshot_chunk_item_t item;
    store_t *store = NULL;
    while ((item = snapshot_chunk_next (&at, end, &name, &entry)) != SNAPSHOT_CHUNK_END) {
        if (item == SNAPSHOT_CHUNK_BROKEN)
            return true; // Was validated on arrival
        if (item == SNAPSHOT_CHUNK_IS_MAP) {
            map_t *map = map_find_or_copy (self, name.name);
            store = map ? map_make_store (self, map, s_local (self, part)) : NULL;
        }
        if (!store || (item == SNAPSHOT_CHUNK_IS_ENTRY && !s_store_entry (self, store, &entry, passed, now)))
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------

//  The log entry that executes a part of a transaction first changes the part's intent.
static bytes_t
s_first_intent (log_entry_t decoded)
{
    change_t change;
    return log_entry_next (&decoded, &change) ? change.key : bytes_of (NULL, 0);
}

//  `now` is as for sessions_note_result.
static bool
s_record_request (storage_t *self, partition_t *part, const log_entry_t *entry, uint64_t seq, uint64_t now)
{
    sessions_note_ack (self, &entry->request);
    if (!entry->whole_result)
        return dedup_record (&part->sessions, &entry->request, seq, entry->result);
    if (entry->result.size > SESSION_RESULT_SMALL
        && large_results_is_acknowledged (&self->large_results, &entry->request))
        return dedup_record (&part->sessions, &entry->request, seq, bytes_of (NULL, 0));
    if (!dedup_record_whole (&part->sessions, &entry->request, seq, entry->result))
        return false;
    sessions_note_result (self, part, &entry->request, entry->result.size, now);
    return true;
}

typedef struct {
    storage_t *storage;
    uint32_t local;
} s_replica_t;

static bytes_t
s_stored_value (void *arg, bytes_t name, bytes_t key)
{
    const s_replica_t *replica = arg;
    map_t *map = map_find (replica->storage, name);
    store_t *store = map ? map_store (map, replica->local) : NULL;
    const entry_t *entry = store ? store_find (store, hash_key (&replica->storage->secret, key), key).entry
                                 : NULL;
    return entry ? entry_value (entry) : bytes_of (NULL, 0);
}

//  Records a result that refers to old values, while this replica still has them. If the log is replayed over
//  a snapshot that lacks one, the request is left without a result. Returns false if out of memory.
static bool
s_resolve_result (storage_t *self, partition_t *part, log_entry_t *entry, uint64_t seq, uint64_t now)
{
    if (!result_is_template (entry->result))
        return true;
    buf_t result = BUF_INIT;
    bool is_whole = result_template_expand (entry->result, s_stored_value,
                                            &(s_replica_t) { self, s_local (self, part) }, &result);
    entry->result = buf_bytes (&result);
    bool is_done = !is_whole || (!result.failed && s_record_request (self, part, entry, seq, now));
    entry->result = bytes_of (NULL, 0);
    buf_clear (&result);
    return is_done;
}

bool
replica_apply_entry (storage_t *self, partition_t *part, bytes_t entry, uint64_t seq, uint64_t now)
{
    log_entry_t decoded;
    change_t change;
    if (!log_entry_reopen (entry, &decoded))
        return true; // Was validated on arrival
    if (decoded.whole_result && !s_resolve_result (self, part, &decoded, seq, now))
        return false;
    history_recorder_t recorder = { .storage = self, .part = part, .seq = seq, .now = now };
    if (log_entry_begins_with_map (entry, intent_map ()))
        recorder.intent = s_first_intent (decoded);
    while (log_entry_next (&decoded, &change)) {
        bool done = true;
        lock_change_t lock;
        if (change.kind == CHANGE_PUBLICATION) {
            if (!LEFT_OUT (message_log))
                last_publications_add (&self->publications, part->id, change.key, change.value, now);
            continue;
        }
        if (change.kind == CHANGE_OUTCOME) {
            if (!dedup_record_commit (&part->sessions, change.value, seq))
                return false;
            continue;
        }
        if (change.watched && !history_recorder_prepare (&recorder, &change))
            return false;
        if (change.kind == CHANGE_WATCH || change.kind == CHANGE_NOTE) {
            history_recorder_add (&recorder, &change);
            continue;
        }
        if (log_entry_lock_change (&change, &lock)) {
            if (!replica_learn_lock (self, part, &lock, seq, now))
                return false;
            continue;
        }
        if (change.kind == CHANGE_RESTORE) {
            if (!replica_restore (self, part, change.value, change.left, now))
                return false;
            continue;
        }
        map_t *map = change.kind == CHANGE_FLOOR ? NULL : s_map (self, change.map);
        if (change.kind != CHANGE_FLOOR && !map)
            return false;
        if (s_is_garbage (&change))
            budgets_report_garbage (self->config.budgets, now);
        if (change.kind == CHANGE_PUT)
            done = s_put (self, part, map, &change, seq, now);
        else if (change.kind == CHANGE_PATCH)
            done = s_patch (self, part, map, &change, seq, now);
        else if (change.kind == CHANGE_STRING_PATCH)
            done = s_patch_string (self, part, map, &change, seq, now);
        else if (change.kind == CHANGE_REMOVE)
            done = s_remove (self, part, map, &change, seq);
        else if (change.kind == CHANGE_DEADLINE)
            s_set_deadline (self, part, map, &change, seq, now);
        else if (change.kind == CHANGE_DESTROY)
            done = s_destroy (self, part, map, seq);
        else
            dedup_raise_floor (&part->sessions, (uint32_t) change.left);
        if (!done)
            return false;
        if (change.watched)
            history_recorder_add (&recorder, &change);
    }
    return !decoded.has_session || s_record_request (self, part, &decoded, seq, 0);
}
