//  resync_base: see resync_base.h.
//  SPDX-License-Identifier: MPL-2.0
#include "resync_base.h"

#include "storage/commit/log_journal.h"
#include "verifier.h"

typedef bool (s_change_fn) (storage_t *self, const partition_t *part, const change_t *change, void *arg);

//  Visits the changes beyond the commit index. Returns false if the log lacks some, or if `visit` does.
static bool
s_visit_tail (storage_t *self, const partition_t *part, s_change_fn *visit, void *arg)
{
    for (uint64_t seq = part->commit + 1; seq <= part->sequence; seq++) {
        log_entry_t entry;
        if (seq <= part->log.base || seq > oplog_last (&part->log)
            || !log_entry_open (oplog_entry (&part->log, seq), &entry))
            return false;
        for (change_t change; log_entry_next (&entry, &change);)
            if (!visit (self, part, &change, arg))
                return false;
    }
    return true;
}

static bool
s_can_undo (storage_t *self, const partition_t *part, const change_t *change, void *arg)
{
    (void) self, (void) part, (void) arg;
    return change->kind != CHANGE_DESTROY && change->kind != CHANGE_RESTORE;
}

//  The disk still has the key's committed value. Its range must be replaced even if the checksums in memory
//  agree, or a key that the primary has removed would return after a restart.
static bool
s_undo (storage_t *self, const partition_t *part, const change_t *change, void *ranges)
{
    if (change->kind == CHANGE_NOTE || (!change_sets_ttl (change->kind) && change->kind != CHANGE_REMOVE))
        return true;
    uint64_t hash = hash_key (&self->secret, change->key);
    store_t *store = map_find_store (self, part, change->map);
    lookup_t found = store ? store_find (store, hash, change->key) : (lookup_t) { .entry = NULL };
    if (found.entry && entry_version (found.entry) > part->commit)
        store_remove (store, &found);
    return range_sums_distrust (ranges, hash);
}

bool
resync_base_undo_tail (storage_t *self, const partition_t *part, range_sums_t *ranges)
{
    return !replica_is (part, REPLICA_DEMOTED) || s_visit_tail (self, part, s_undo, ranges);
}

//  ------------------------------------------------------------------------------------------------

//  A replica that has left for another reason may have the wrong contents, which the log would not repair.
static bool
s_was_silent (const storage_t *self, uint64_t now)
{
    return self->replication->was_suspected || !replica_lease (self, now);
}

//  A snapshot may contain uncommitted entries, until a later entry has been committed.
static resync_base_t
s_base_of_learner (const partition_t *part)
{
    if (part->recovery->base == RESYNC_FROM_LOG)
        return RESYNC_FROM_LOG;
    bool is_committed = part->commit > part->follower.tenure_start && !part->recovery->has_newer_entries;
    return is_committed ? RESYNC_FROM_ENTRIES : RESYNC_FROM_NOTHING;
}

static resync_base_t
s_base_in_memory (storage_t *self, partition_t *part, uint64_t now)
{
    //  A change that ran out of memory may have been applied in part.
    bool is_torn = part->recovery->replayed > part->commit || part->recovery->tentative > part->commit;
    if (is_torn || replica_is (part, REPLICA_BROKEN) || verifier_has_doubts (self, part, now))
        return RESYNC_FROM_NOTHING;
    if (part->role == ROLE_LEARNER)
        return s_base_of_learner (part);
    if (part->role == ROLE_PRIMARY && part->commit < part->sequence)
        return s_visit_tail (self, part, s_can_undo, NULL) ? RESYNC_FROM_ENTRIES : RESYNC_FROM_NOTHING;
    return s_was_silent (self, now) ? RESYNC_FROM_LOG : RESYNC_FROM_ENTRIES;
}

//  With a data directory, the disk must have the same commit index as the tables, because it replays the
//  resync after a restart.
void
resync_base_on_leave (storage_t *self, partition_t *part, bool is_from_disk, uint64_t now)
{
    resync_base_t base = RESYNC_FROM_NOTHING;
    if (!is_from_disk && !LEFT_OUT (resync_memory))
        base = s_base_in_memory (self, part, now);
    if (base != RESYNC_FROM_NOTHING && self->config.member && !replica_write_all (self, part))
        base = RESYNC_FROM_NOTHING;
    part->recovery->base = base;
}

//  A replica from disk is as old as its last committed entry (durability 21). One that never joined may show
//  uncommitted entries in its sessions and locks. Loaded deadlines may be wrong, and only checksums compare
//  them (loaded_deadlines.h).
static resync_base_t
s_base (const partition_t *part)
{
    if (!replica_is (part, REPLICA_HEAD_START))
        return replica_state_is_leftover (part->state) ? part->recovery->base : RESYNC_FROM_NOTHING;
    return !part->journal->unjoined && HOLDS (deadlines_learner, !part->recovery->has_deadlines)
               ? RESYNC_FROM_LOG
               : RESYNC_FROM_ENTRIES;
}

bool
resync_base_needs_only_log (const partition_t *part, const snap_begin_msg_t *begin)
{
    return s_base (part) == RESYNC_FROM_LOG && part->commit + 1 >= begin->first
           && part->commit <= begin->base;
}

//  After a backup was restored, the same versions have other deadlines.
bool
resync_base_may_compare (const storage_t *self, const partition_t *part, const snap_begin_msg_t *begin)
{
    return s_base (part) != RESYNC_FROM_NOTHING && part->commit && part->commit <= begin->base
           && !replica_precedes_restore (self, part->commit);
}
