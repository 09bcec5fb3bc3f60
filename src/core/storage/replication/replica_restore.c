//  replica_restore: reads back what the disk has of a storage's partitions, before the storage joins a
//  cluster.
//  SPDX-License-Identifier: MPL-2.0
#include "base/fault_rules.h"
#include "cluster/view/sound_to.h"
#include "data/journal_files/journal_block.h"
#include "storage/queues/queue_tracker.h"
#include "log_check.h"

#define S_TRIM_PAGES 4096

//  Applies what is known to be committed.
static bool
s_settle (storage_t *self, partition_t *part, uint64_t upto, const restore_clock_t *clock)
{
    part->last_before_start = part->sequence;
    part->recovery->loaded = part->journal->written = part->follower.matched = part->sequence;
    part->recovery->loaded_at = clock->now;
    bool applied = replica_apply (self, part, upto, clock->now);
    oplog_drop (&part->log, part->commit);
    return applied;
}

//  The log has jumped, so everything before was committed.
static bool
s_restore_jump (storage_t *self, partition_t *part, uint64_t target, uint32_t tenure,
                const restore_clock_t *clock)
{
    if (!s_settle (self, part, part->sequence, clock))
        return false;
    //  A log whose snapshot is missing also begins with a gap, and its history did have entries there.
    jumps_add (part->jumps, (part_jump_t) { part->sequence, target, tenure, .merged = part->sequence == 0 });
    part->sequence = part->commit = target;
    oplog_reset (&part->log, part->sequence);
    return true;
}

//  An entry of a cluster's log. Later ones with the same number replace it, unless it was committed: then
//  they are equal.
static bool
s_restore_entry (storage_t *self, partition_t *part, bytes_t entry, uint64_t seq,
                 const restore_clock_t *clock)
{
    if (seq <= part->commit)
        return true;
    if (seq > part->sequence + 1 && !s_restore_jump (self, part, seq - 1, 0, clock)) // As a lone primary does
        return false;
    oplog_truncate (&part->log, seq - 1);
    part->sequence = seq - 1;
    if (!oplog_append (&part->log, entry))
        return false;
    //  What says that it is committed may have been written long after it
    int64_t passed = (int64_t) (clock->now - clock->then);
    log_entry_age (oplog_edit (&part->log, seq), passed > 0 ? (uint64_t) passed : 0);
    part->sequence = seq;
    return true;
}

static bool
s_restore_copy (storage_t *self, partition_t *part, const journal_record_t *record,
                const restore_clock_t *clock)
{
    bytes_t rest = record->body;
    for (uint32_t at = 0; at < record->count; at++) {
        log_entry_t decoded;
        if (!log_entry_open (rest, &decoded)
            || !s_restore_entry (self, part, decoded.entry, record->number + at, clock))
            return false;
        rest = bytes_of (rest.data + decoded.entry.size, rest.size - decoded.entry.size);
    }
    part->follower.tenure = record->tenure; // What was before its start is as the primary has it
    return s_settle (self, part, record->commit, clock);
}

static bool
s_restore_begin (storage_t *self, partition_t *part, const journal_record_t *record)
{
    replica_learn_end (self, part);
    replica_drop_data (self, part, record->number);
    if (record->count != JOURNAL_BEGINS_GONE)
        replica_state_set (&part->state, REPLICA_LOADED);
    part->recovery->learned = record->count == JOURNAL_BEGINS_LEARNER ? record->number : 0;
    if (record->count == JOURNAL_BEGINS_EMPTY)
        jumps_add (part->jumps, (part_jump_t) { .to = record->number });
    return record->count != JOURNAL_BEGINS_LEARNER || replica_learn_expect (part, record->number);
}

//  number: of a snapshot; 0: a learner's piece in the log.
static bool
s_restore_piece (storage_t *self, partition_t *part, const journal_record_t *record,
                 const restore_clock_t *clock)
{
    if (record->number && record->number != part->sequence) {
        part->sequence = part->commit = record->number;
        oplog_reset (&part->log, part->sequence);
        self->histories.partitions[part - self->partitions].applied = record->number;
        self->histories.partitions[part - self->partitions].applied_changes = 0;
    }
    return replica_learn_stored (self, part, record->count, record->body,
                                 record->what == JOURNAL_STATE ? clock->now : clock->then);
}

static bool
s_restore_entries (storage_t *self, partition_t *part, const journal_record_t *record,
                   const restore_clock_t *clock)
{
    bytes_t rest = record->body;
    for (uint32_t at = 0; at < record->count; at++) {
        log_entry_t decoded;
        change_t change;
        if (!log_entry_open (rest, &decoded))
            return false;
        bytes_t entry = decoded.entry;
        //  Leases begin anew: their holders could not extend them
        bool lock = log_entry_next (&decoded, &change) && change.kind >= CHANGE_LOCK
                    && change.kind < CHANGE_LIMIT;
        if (!replica_apply_entry (self, part, entry, record->number + at, lock ? clock->now : clock->then))
            return false;
        if (record->number + at > part->sequence) // A snapshot may already have had it
            part->sequence = part->commit = record->number + at;
        rest = bytes_of (rest.data + entry.size, rest.size - entry.size);
    }
    return true;
}

static bool
s_restore (storage_t *self, partition_t *part, const journal_record_t *record, const restore_clock_t *clock)
{
    replica_state_set (&part->state, REPLICA_LOADED);
    if (record->what != JOURNAL_ENTRIES) // A snapshot ends with JOURNAL_WHOLE, too
        part->journal->unjoined = record->what == JOURNAL_ITEMS || record->what == JOURNAL_STATE;
    switch (record->what) {
        case JOURNAL_ENTRIES:
            return self->config.member ? s_restore_copy (self, part, record, clock)
                                       : s_restore_entries (self, part, record, clock);
        case JOURNAL_ITEMS:
        case JOURNAL_STATE:
            return s_restore_piece (self, part, record, clock);
        case JOURNAL_BEGINS:
            return s_restore_begin (self, part, record);
        case JOURNAL_JUMP: // A snapshot may already be beyond it
            return part->sequence != record->commit || record->number <= record->commit
                   || s_restore_jump (self, part, record->number, record->count, clock);
        case JOURNAL_WHOLE:
            if (record->count)
                part->follower.tenure = record->count;
            return true;
        default:
            return true;
    }
}

//  Growing in the usual small steps moves each entry three times, a quarter of the work of reading back. So a
//  table grows for as many entries as it will have if the rest of the folder is like what has been read.
#define S_GROWTH_MAX 6.0
#define S_GROWTH_SHARE 0.125 // Of the memory limit: larger tables grow only as far as they have to

void
storage_restore_progress (storage_t *self, uint64_t done, uint64_t total)
{
    double growth = done && done < total ? (double) total / (double) done : 1;
    growth = growth < S_GROWTH_MAX ? growth : S_GROWTH_MAX;
    double limit = (double) self->config.memory_limit;
    bool tight = limit > 0 && (double) self->pool.index_bytes * growth > limit * S_GROWTH_SHARE;
    self->replication->growth = tight ? 1 : growth;
}

static void
s_grow (storage_t *self, const partition_t *part)
{
    map_t *map = self->last_map;
    store_t *store = map ? map_store (map, (uint32_t) (part - self->partitions)) : NULL;
    if (store)
        index_grow_ahead (&store->index, self->replication->growth > 1 ? self->replication->growth : 1);
}

//  Where the rest of the folder had fewer new keys than its beginning.
static void
s_fit (storage_t *self, uint32_t local)
{
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)); number++)
        if (map_store (map, local))
            index_fit (&map_store (map, local)->index);
}

//  Ticks free destroyed maps and dropped copies, but there are none during the replay.
static void
s_free_removed (storage_t *self)
{
    reclaim_tick (self->pool.reclaim);
    if (!self->pool.lazy.first)
        return;
    lazy_finish (&self->pool.lazy);
    while (self->config.memory_limit && slab_trim (self->pool.heap, S_TRIM_PAGES) > 0)
        continue;
}

bool
storage_restore (storage_t *self, const journal_record_t *record, const restore_clock_t *clock)
{
    if (record->partition >= self->config.partitions)
        return replica_ap_restore (self, record, clock->now);
    partition_t *part = &self->partitions[record->partition / self->config.actors];
    self->logs.replay_lag = self->config.member ? clock->now - clock->then : 0;
    bool read = s_restore (self, part, record, clock);
    self->logs.replay_lag = 0;
    s_free_removed (self);
    s_grow (self, part);
    //  It may be void, as may what is missing before it: then the copy begins anew behind it
    part->recovery->unreadable = record->what != JOURNAL_BEGINS && (part->recovery->unreadable || !read);
    return read || self->config.member;
}

#define S_AHEAD_MAX 16 // Entries of a record

void
storage_restore_ahead (storage_t *self, const journal_record_t *record)
{
    if (record->what != JOURNAL_ENTRIES || record->partition >= self->config.partitions)
        return;
    const partition_t *part = &self->partitions[record->partition / self->config.actors];
    bytes_t rest = record->body;
    log_entry_t entry;
    replica_prefetch_t ahead;
    //  A member applies what the record says is committed: mostly entries of the records before it
    uint64_t upto = self->config.member ? record->commit : UINT64_MAX;
    for (uint64_t seq = part->commit + 1;
         seq <= upto && seq <= part->sequence && seq <= part->commit + S_AHEAD_MAX; seq++)
        replica_prefetch (self, part, seq, &ahead);
    for (uint32_t at = 0; at < record->count && at < S_AHEAD_MAX && record->number + at <= upto
                          && log_entry_open (rest, &entry);
         at++) {
        replica_prefetch_entry (self, part, &entry, &ahead);
        rest = bytes_of (rest.data + entry.entry.size, rest.size - entry.entry.size);
    }
}

bool
storage_restored (storage_t *self)
{
    bool read = true;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        bool whole = !part->following->receiver || replica_learn_complete (part) || !self->config.member;
        part->journal->stored = replica_is (part, REPLICA_LOADED);
        part->recovery->has_newer_entries = replica_learn_newer (part, part->commit);
        replica_learn_end (self, part);
        if (!whole) // The process ended while it learned
            replica_drop_data (self, part, 0);
        s_fit (self, local);
        queue_report_reset_rates (self, local);
        uint64_t sound_to = self->config.sound_to ? self->config.sound_to[part->id] : SOUND_WHOLE;
        bool holes = sound_to == SOUND_DAMAGED || sound_to == SOUND_ACCEPTED;
        bool damaged = sound_to == SOUND_DAMAGED && !LEFT_OUT (damage_barred);
        if (sound_to && !LEFT_OUT (doubts)) // Also if nothing was loaded, because everything may be lost
            replica_state_set (&part->state, damaged ? REPLICA_DAMAGED : REPLICA_UNVERIFIED);
        if (holes) // It is no head start: not every hole shows in versions
            part->recovery->learned = UINT64_MAX;
        part->recovery->has_holes = part->recovery->has_holes || holes;
        part->removed = part->journal->written = part->journal->synced = part->sequence;
        part->follower.commit = part->follower.matched = part->journal->commit = part->commit;
        part->journal->tenure = part->follower.tenure;
        part->recovery->replayed = part->sequence;
        if (self->config.returns)
            log_check_begin (self, part);
        read = read && (!whole || !part->recovery->unreadable || holes);
    }
    return read;
}

void
storage_accept_loss (storage_t *self)
{
    for (uint32_t local = 0; local < self->local_partitions; local++)
        self->partitions[local].recovery->has_holes = true;
}

void
replica_report_damage (storage_t *self, uint64_t now)
{
    const partition_t *found = NULL;
    for (uint32_t local = 0; self->config.returns && local < self->local_partitions && !found; local++)
        if (replica_is (&self->partitions[local], REPLICA_DAMAGED))
            found = &self->partitions[local];
    if (found)
        alarms_raise (&self->alarms, FINDING_DAMAGED, found->id, 0, bytes_str (""), now);
    alarms_stand (&self->alarms, FINDING_DAMAGED, found != NULL);
}
