//  replica_history: see replica_history.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replica_history.h"

#include "base/fault_rules.h"
#include "base/string_patch.h"
#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "data/watches/row_change.h"
#include "history_budget.h"
#include "log_tail.h"
#include "poll_wait.h"

#define S_KEYS_LISTED 1               // The first byte of a DESTROY's value if the removed keys follow
#define S_KEYS_BYTES_MAX (768u << 10) // Keeps that log entry within the size that every replica accepts

static uint32_t
s_local (const storage_t *self, const partition_t *part)
{
    return (uint32_t) (part - self->partitions);
}

//  ------------------------------------------------------------------------------------------------
//  Waking polls

void
replica_announce_history (storage_t *self, const partition_t *part, uint64_t commit)
{
    const map_history_t *history;
    TAILQ_FOREACH (history, &self->histories.partitions[s_local (self, part)].by_change, by_change) {
        if (history_position (history, history->count).seq <= part->commit)
            return;
        if (history->floor.seq > part->commit && history->floor.index) // Changes were dropped unseen
            poll_wait_wake (self, UINT64_MAX);
        for (uint32_t at = history_count_upto (history, part->commit);
             at < history->count && history_record (history, at)->seq <= commit; at++)
            poll_wait_wake_key (self, history_map_name (history),
                                history_record_change (history_record (history, at)).key);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Recording

static void
s_append (storage_t *self, map_history_t *history, uint64_t seq, const history_change_t *change)
{
    if (!self->cluster.waits)
        poll_wait_wake_key (self, history_map_name (history), change->key);
    uint64_t appended = self->histories.appended;
    histories_append (&self->histories, history, seq, change);
    history_budget_note_growth (self, appended);
}

static void
s_skip (storage_t *self, map_history_t *history, uint64_t seq)
{
    if (!self->cluster.waits)
        poll_wait_wake (self, UINT64_MAX);
    histories_skip (&self->histories, history, seq);
}

static void
s_append_destroyed (storage_t *self, map_history_t *history, bytes_t keys, uint64_t seq, uint64_t time)
{
    history_change_t change = { .kind = HISTORY_DELETE, .time = time };
    size_t at = 1;
    while (at + 4 <= keys.size && bytes_load4 (keys.data + at) <= keys.size - at - 4) {
        change.key = bytes_of (keys.data + at + 4, bytes_load4 (keys.data + at));
        at += 4 + change.key.size;
        s_append (self, history, seq, &change);
    }
    if (at != keys.size)
        s_skip (self, history, seq);
}

static void
s_record (storage_t *self, map_history_t *history, const change_t *change, uint64_t seq, uint64_t now)
{
    history_change_t record = { .key = change->key,
                                .time = now - self->logs.replay_lag,
                                .transaction = self->histories.transaction };
    if (change->kind == CHANGE_PUT || change->kind == CHANGE_PATCH) {
        record.kind = change->type                      ? HISTORY_COLLECTION
                      : change->cause == LOG_CAUSE_KEEP ? HISTORY_KEEP
                                                        : HISTORY_PUT;
        record.value = change->type ? bytes_str (collection_type_name (change->type)) : change->value;
        if (change->type && change->cause == LOG_CAUSE_KEEP) // Watches with `skipkept` have to recognize it
            record.value = hash_note_of_owned_table ();
        record.deadline = replica_deadline (now, change->left);
        s_append (self, history, seq, &record);
    } else if (change->kind == CHANGE_NOTE) {
        record.kind = HISTORY_COLLECTION;
        record.value = change->value;
        record.deadline = replica_deadline (now, change->left);
        s_append (self, history, seq, &record);
    } else if (change->kind == CHANGE_REMOVE) {
        record.kind = change->reason == REMOVAL_DELETED   ? HISTORY_DELETE
                      : change->reason == REMOVAL_EVICTED ? HISTORY_EVICT
                                                          : HISTORY_EXPIRE;
        s_append (self, history, seq, &record);
    } else if (change->kind == CHANGE_DESTROY)
        s_append_destroyed (self, history, change->value, seq, record.time);
    else // A new TTL or a string patch whose result is not known
        s_skip (self, history, seq);
}

static void
s_change_watch (storage_t *self, uint32_t local, const change_t *change, uint64_t seq)
{
    map_history_t *history = histories_find (&self->histories, change->map, local);
    if (change->left && history) {
        histories_restart (&self->histories, history, (history_position_t) { seq, 0 });
        return;
    }
    poll_wait_wake (self, UINT64_MAX);
    if (history)
        histories_remove (&self->histories, history);
    else if (change->map.size == 0)
        histories_remove_partition (&self->histories, local);
}

static void
s_record_watched (storage_t *self, partition_t *part, const change_t *change, uint64_t seq, uint64_t now)
{
    map_history_t *history = change->watched ? replica_history (self, part, change->map) : NULL;
    if (change->kind == CHANGE_WATCH)
        s_change_watch (self, s_local (self, part), change, seq);
    else if (history)
        s_record (self, history, change, seq, now);
}

void
replica_record_change (storage_t *self, partition_t *part, const change_t *change, uint64_t seq, uint64_t now)
{
    if (change->kind == CHANGE_PUBLICATION) {
        last_publications_add (&self->publications, part->id, change->key, change->value, now);
        return;
    }
    if (change->kind == CHANGE_OUTCOME) {
        (void) dedup_record_commit (&part->sessions, change->value, seq); // Its memory has been reserved
        return;
    }
    if (part->tail && change->kind != CHANGE_WATCH && change->kind != CHANGE_NOTE)
        log_tail_add (self, part, change, seq, now);
    s_record_watched (self, part, change, seq, now);
}

static bool
s_is_edit (const change_t *change)
{
    return change->kind == CHANGE_DEADLINE || change->kind == CHANGE_STRING_PATCH;
}

//  Returns the changed key's entry if it is a string of that version, and otherwise NULL.
static const entry_t *
s_find_string (const history_recorder_t *self, const change_t *change, uint64_t version)
{
    const entry_t *entry = map_find_entry (self->storage, self->part, change->map, change->key);
    return entry && !entry_is_collection (entry) && entry_version (entry) == version ? entry : NULL;
}

//  The value of an edit starts with the version that it applies to. All changes of a log entry make the same
//  version, so that one proves nothing once an edit has been missed.
static bool
s_edit_fits (const history_recorder_t *self, const change_t *change)
{
    uint64_t base;
    bytes_t value = change->value;
    return bytes_take (&value, &base, sizeof base) && (base != self->seq || !self->has_misfit)
           && s_find_string (self, change, base);
}

bool
history_recorder_prepare (history_recorder_t *self, const change_t *change)
{
    histories_t *histories = &self->storage->histories;
    uint32_t local = s_local (self->storage, self->part);
    const partition_histories_t *all = &histories->partitions[local];
    self->changes++;
    self->is_new = self->seq > all->applied
                   || (self->seq == all->applied && all->applied_changes
                       && self->changes > all->applied_changes);
    if (!self->is_new)
        return true;
    self->fits = s_is_edit (change) && s_edit_fits (self, change);
    self->has_misfit |= s_is_edit (change) && !self->fits;
    //  A learner may get a change before the snapshot tells it that the map is watched
    return change->map.size == 0 || histories_open (histories, change->map, local, self->now);
}

void
history_recorder_add (history_recorder_t *self, const change_t *change)
{
    storage_t *storage = self->storage;
    if (!self->is_new)
        return;
    if (change->kind == CHANGE_STRING_PATCH) {
        self->patched_bytes += string_patch_size (change->value);
        self->fits &= self->patched_bytes <= replica_patched_bytes_max (storage);
    }
    change_t result = *change;
    const entry_t *entry = self->fits ? s_find_string (self, change, self->seq) : NULL;
    if (entry) {
        result.kind = CHANGE_PUT;
        result.value = LEFT_OUT (history_edit) ? change->value : entry_value (entry);
        storage->histories.expanded += result.value.size;
    }
    storage->histories.transaction = LEFT_OUT (follow_named) || !self->intent.size
                                         ? 0
                                         : intent_transaction (self->intent);
    s_record_watched (storage, self->part, &result, self->seq, self->now);
    storage->histories.transaction = 0;
    partition_histories_t *all = &storage->histories.partitions[s_local (storage, self->part)];
    assert (self->seq >= all->applied); // I11: changes are recorded once, and in the order of the log
    all->applied = self->seq;
    all->applied_changes = self->changes;
}

void
replica_count_edit (storage_t *self, const partition_t *part, uint64_t seq, size_t value_size)
{
    partition_histories_t *all = &self->histories.partitions[s_local (self, part)];
    if (part->commit >= all->edits_from || all->edits_from > seq) {
        all->edits_from = seq;
        all->edit_bytes = 0;
    }
    all->edit_bytes += value_size;
    self->histories.expanded += value_size;
}

uint64_t
storage_expanded_bytes (const storage_t *self)
{
    return self->histories.expanded;
}

void
replica_drop_history (storage_t *self, partition_t *part)
{
    uint32_t local = s_local (self, part);
    histories_remove_partition (&self->histories, local);
    self->histories.partitions[local].applied = 0;
    self->histories.partitions[local].applied_changes = 0;
    log_tail_end (self, part);
}

//  ------------------------------------------------------------------------------------------------
//  DESTROY

static void
s_list_key (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    bytes_t key = entry_key (entry);
    uint32_t size = (uint32_t) key.size;
    (void) slot;
    (void) hash;
    buf_add (arg, &size, sizeof size);
    buf_add (arg, key.data, key.size);
}

void
replica_list_keys (storage_t *self, store_t *store, buf_t *out)
{
    //  A map that is too large for the history is not listed at all, which keeps its DESTROY quick
    const map_t *map = store->map;
    if (map->tally.entries > self->histories.limit / HISTORY_RECORD_OVERHEAD)
        return;
    buf_add (out, &(uint8_t) { S_KEYS_LISTED }, 1);
    for (uint64_t at = 0; at < INDEX_END && out->size <= S_KEYS_BYTES_MAX;)
        at = index_visit (&store->index, at, s_list_key, out);
    if (out->size > S_KEYS_BYTES_MAX || out->failed)
        buf_clear (out);
}
