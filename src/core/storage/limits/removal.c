//  removal: see removal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "removal.h"

#include "base/invariant.h"
#include "monitoring/statistics/stats.h"
#include "storage/companions/companions.h"
#include "storage/commit/intents.h"
#include "storage/feeds/archive.h"
#include "storage/feeds/replica_feed.h"
#include "storage/feeds/replica_history.h"
#include "storage/requests/parking.h"

//  Writes a log entry with a removal, with the nodes of a draft, or with both. The caller advances the
//  sequence.
static bool
s_log_removal (storage_t *self, partition_t *part, const change_t *removal, tree_draft_t *draft, uint64_t now)
{
    bool logs = primary_logs_writes (&part->primary);
    uint64_t version = part->sequence + 1;
    size_t room = removal ? log_entry_size (removal->map, removal->key.size, 0) : LOG_ENTRY_HEAD;
    if (logs && !oplog_open (&part->log, room + (draft ? draft_log_size (draft, version) : 0)))
        return false;
    if (draft && !draft_reserve (draft, version, now)) {
        if (logs)
            oplog_cancel (&part->log);
        return false;
    }
    buf_t *out = oplog_bytes (&part->log);
    size_t begin = logs ? log_entry_begin (out) : 0;
    if (logs && removal)
        log_entry_remove (out, removal->map, removal->key, removal->reason);
    if (logs && removal && removal->watched)
        log_entry_set_watched (out, begin + LOG_ENTRY_HEAD);
    if (draft)
        draft_publish (draft, version, now);
    if (logs) {
        log_entry_end (out, begin);
        oplog_close (&part->log);
        replica_touch (self, part);
    }
    return true;
}

bool
replica_write_draft (storage_t *self, tree_draft_t *draft, uint64_t now)
{
    if (!s_log_removal (self, draft->part, NULL, draft, now))
        return false;
    draft->part->sequence++;
    return true;
}

bool
replica_remove (storage_t *self, store_t *store, lookup_t *place, removal_t reason, uint64_t now)
{
    partition_t *part = &self->partitions[store->partition];
    map_counts_t *counts = ((map_t *) store->map)->counts;
    uint64_t *counter = reason == REMOVAL_EVICTED ? &self->stats->evicted
                        : reason == REMOVAL_IDLE  ? &self->stats->idled
                                                  : &self->stats->expired;
    uint64_t *of_map = reason == REMOVAL_EVICTED ? &counts->evicted : &counts->expired;
    //  Log entries contain results only: backups do not read clocks
    if (LEFT_OUT (backup_clock) && part->role == ROLE_BACKUP) {
        ++*counter;
        ++*of_map;
        store_remove (store, place);
        return true;
    }
    if (!replica_serves (self, part))
        return false;
    bytes_t key = entry_key (place->entry);
    if (self->intents && !LEFT_OUT (intent_expiry) && intents_lock (self, part, key))
        return false;
    //  Nodes that are restored after their head has gone would never be freed.
    if (self->cluster.restoring && draft_has_nodes (place->entry))
        return false;
    bytes_t map = map_name (store->map);
    bool watched = replica_history (self, part, map) != NULL;
    tree_draft_t *draft = draft_has_nodes (place->entry) && !self->sandbox.read_node
                              ? &self->companions->cleanup
                              : NULL;
    if (draft)
        draft_begin (draft, self, part, map, part->sequence + 1);
    if ((primary_logs_writes (&part->primary) && replica_full (self, part))
        || (draft && !draft_free_nodes (draft, place->entry))
        || !s_log_removal (self, part,
                           &(change_t) { .reason = reason, .watched = watched, .map = map, .key = key },
                           draft, now))
        return false;
    //  I14: expiry and eviction, which no client can be told to retry, also stop at the end of the range.
    assert_costly (part->sequence < part->hard_limit || !part->hard_limit || part->role != ROLE_PRIMARY
                   || !primary_logs_writes (&part->primary));
    part->removed = ++part->sequence;
    read_guard_remove (part->shared, part->removed);
    if (watched || part->tail) {
        change_t change = {
            .kind = CHANGE_REMOVE, .reason = reason, .watched = watched, .map = map, .key = key
        };
        replica_record_change (self, part, &change, part->sequence, now);
    }
    if (self->feeding && !primary_logs_writes (&part->primary))
        replica_feed (self, part,
                      (change_feed_change_t) { .kind = CHANGE_FEED_REMOVE,
                                               .reason = (uint8_t) reason,
                                               .version = part->sequence,
                                               .map = map,
                                               .key = key });
    ++*counter;
    ++*of_map;
    //  A backup that has the nodes of an expired collection needs its head too, or nothing would free them.
    if (self->archive && (reason != REMOVAL_EXPIRED || draft))
        archive_keep (self, store, place->entry);
    if (self->waiting[WAIT_KEY])
        parking_signal (self, parking_key_topic (self, map, key), 0);
    store_remove (store, place);
    return true;
}
