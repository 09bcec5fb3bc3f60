//  replica_view: applies a new view to this storage's partitions (replication 7). The new state depends on
//  the data that a copy has, not on its previous role.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/feeds/poll_wait.h"
#include "storage/feeds/replica_feed.h"
#include "storage/ap/ap.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/held_replies.h"
#include "storage/commit/read_quorum.h"
#include "storage/commit/log_journal.h"
#include "storage/commit/replica_lock.h"
#include "data/partition/session_id.h"
#include "storage/queues/queue_tracker.h"
#include "contents_check.h"
#include "diverged.h"
#include "former_replicas.h"
#include "log_check.h"
#include "log_jump.h"
#include "resync_base.h"

//  ------------------------------------------------------------------------------------------------
//  Roles

//  Sets up the primary's struct. All prepared entries may have been committed, so it applies them, still
//  uncommitted, and keeps them in the log for the other replicas. False: out of memory.
static bool
s_take_over (storage_t *self, partition_t *part, uint64_t now)
{
    uint64_t commit = part->commit;
    replica_age (part, now);
    bool applied = replica_is (part, REPLICA_DEMOTED) || replica_apply (self, part, part->sequence, now);
    //  Applying has advanced the commit index past entries that no other replica need have. It goes back even
    //  after a failure, or the next attempt would take those entries for committed.
    part->commit = commit;
    part->recovery->tentative = applied ? 0 : part->recovery->replayed;
    if (!applied)
        return false;
    replica_feed_skip (part, commit > part->follower.commit ? commit : part->follower.commit);
    part->primary.since = now;
    locks_take_over (&part->locks, now + LOCK_REATTACH);
    replica_lock_check_timers (self);
    buf_clear (&part->following->partial);
    part->following->partial_seq = 0;
    queue_report_reset_rates (self, (uint32_t) (part - self->partitions));
    return true;
}

//  The only function that changes a role. A member can miss views, so any role can follow any other; what is
//  asserted is that the data fits the new role. False: a promotion ran out of memory, and it is a backup.
static bool
s_set_role (storage_t *self, partition_t *part, role_t role, uint64_t now)
{
    assert (role == ROLE_BACKUP || !replica_is (part, REPLICA_MISSING));
    assert (role != ROLE_PRIMARY || !replica_is (part, REPLICA_DAMAGED));
    assert (role != ROLE_LEARNER || replica_is (part, REPLICA_VERIFIED));
    assert (part->role == ROLE_PRIMARY || part->primary.state == PRIMARY_INACTIVE);
    bool promoted = role == ROLE_PRIMARY && part->role != ROLE_PRIMARY;
    part->role = (uint8_t) role;
    if (promoted && !s_take_over (self, part, now)) {
        part->role = ROLE_BACKUP;
        return false;
    }
    replica_learn_end (self, part);
    if (role != ROLE_PRIMARY && part->primary.state != PRIMARY_INACTIVE) {
        part->primary.others_count = 0;
        part->copies->learner.id = 0;
        part->primary.awaits_jump = false;
        primary_set_state (&part->primary, PRIMARY_INACTIVE);
        replica_abandon (self, part);
        log_tail_end (self, part);
        if (self->feeding)
            replica_feed_gone (self, part);
    }
    return true;
}

void
storage_join (storage_t *self, node_id_t self_id, const lease_t *lease, const storage_port_t *port)
{
    self->cluster.self = self_id;
    self->lease = lease;
    self->cluster.port = *port;
    self->replication->joined = true;
    self->cluster.alone = false; // No requests before the first view
    self->cluster.waits = self->cluster.flushes = true;
    replica_ap_join (self);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        s_set_role (self, &self->partitions[local], ROLE_NONE, self->cluster.now);
        replica_share (self, &self->partitions[local]);
    }
}

//  Starts the state machine of each follower again, and that of the backups in the given state.
static void
s_set_copies (storage_t *self, partition_t *part, const part_t *row, follower_state_t state, uint64_t now)
{
    const view_t *view = self->cluster.view;
    copy_t old[VIEW_REPS_MAX];
    unsigned old_count = LEFT_OUT (ack_epoch) ? part->primary.others_count : 0;
    memcpy (old, part->copies->others, sizeof old);
    part->primary.others_count = 0;
    for (unsigned at = 0; at < row->reps_count; at++) {
        if (row->reps[at] == self->cluster.self)
            continue;
        copy_t *copy = &part->copies->others[part->primary.others_count++];
        *copy = (copy_t) { .id = row->reps[at], .state = state, .progress_at = now, .last_heard_at = now };
        for (unsigned i = 0; i < old_count; i++)
            if (old[i].id == copy->id)
                copy->ack = old[i].ack;
    }
    part->copies->learner = (copy_t) {
        .id = row->learner, .state = FOLLOWER_LEARNING, .progress_at = now, .last_heard_at = now
    };
    for (unsigned at = 0; at <= part->primary.others_count; at++) {
        copy_t *copy = at < part->primary.others_count ? &part->copies->others[at] : &part->copies->learner;
        const member_t *member = copy->id ? view_member (view, copy->id) : NULL;
        copy->up = member && member->status != MEMBER_SUSPECT;
        copy->actor = member && member->actors ? part->id % member->actors : 0;
        copy->keeps = member && member_starts (member);
    }
}

//  Becomes a complete, empty copy of a new or reset partition. If the disk of a returned member has nothing
//  of a partition that others have as well, nothing was ever committed: their numbers go on.
static void
s_begin_empty (storage_t *self, partition_t *part, const part_t *row)
{
    bool fresh = row->epoch > 1 && !(self->config.returns && row->reps_count > 1);
    uint64_t start = row->reps_count == 1 && self->config.durable ? log_jump_target (self, part, row->epoch)
                                                                  : replica_range_start (self, row->epoch);
    replica_begin (self, part, fresh ? start : 0, JOURNAL_BEGINS_EMPTY);
    jumps_add (part->jumps, (part_jump_t) { .to = part->sequence });
}

static bool
s_has_data (const partition_t *part)
{
    return replica_is_in_sync (part) || (part->role == ROLE_LEARNER && replica_learn_complete (part))
           || replica_is (part, REPLICA_LOADED);
}

//  True if the replica is still as it was loaded, even if it has become a backup since.
static bool
s_is_from_disk (const partition_t *part)
{
    return replica_is (part, REPLICA_LOADED) || (replica_is_unchecked (part) && replica_is_in_sync (part));
}

//  Durability 19: the log's end may be lost, and its numbers may be known to clients, so they are not used
//  again.
static void
s_go_on (storage_t *self, partition_t *part, const part_t *row)
{
    //  The jump commits the rest of the log. After a claim, that log ends with the entry from s_end_log.
    bool claimed = replica_is (part, REPLICA_HEAD_START) && row->forks[0].alone
                   && row->forks[0].last + 1 == part->sequence;
    bool watched = self->logs.watch && (s_is_from_disk (part) || claimed)
                   && replica_is (part, REPLICA_VERIFIED);
    for (uint64_t seq = part->commit + 1; watched && seq <= part->sequence - claimed; seq++)
        if (seq > part->log.base)
            self->logs.watch (self->logs.watch_arg, part->id, part->epoch, seq,
                              oplog_entry (&part->log, seq));
    log_jump_to (part, log_jump_target (self, part, row->epoch), 0);
}

//  The disk may have entries behind the end of this log, which were given up. It would take them for
//  committed when the numbers jump, unless another entry has replaced them.
static void
s_end_log (storage_t *self, partition_t *part)
{
    uint32_t local = (uint32_t) (part - self->partitions);
    replica_append (self, part, NULL);
    replica_write (self, &local, 1);
}

//  How a copy becomes the primary.
typedef enum {
    S_CONTINUES, // With the next number
    S_RESUMES,   // Likewise: it was not in the set, but nothing was committed without it
    S_JUMPS,     // Numbers behind its end may have been given
    S_RECOVERS,  // Likewise, and it was not in the set (durability 20)
    S_CLAIMS     // Likewise, but it has more than the primary that it replaces (former_replicas.h)
} s_start_t;

//  The only copy that is read back may be one that was recovered just before its process ended: its disk does
//  not tell.
static s_start_t
s_start_of (const storage_t *self, const partition_t *part, const part_t *row)
{
    bool only = row->reps_count == 1 && row->primary == self->cluster.self;
    if (only && former_replicas_has_claimed (self, part, row))
        return S_CLAIMS;
    if (only && part->recovery->offered && part->recovery->offered == part->epoch
        && (replica_state_is_leftover (part->state) || s_has_data (part)))
        return part->standby ? S_RESUMES : S_RECOVERS;
    bool jumps = s_is_from_disk (part) && (!self->config.returns || (only && !LEFT_OUT (only_jumps)));
    return jumps || !replica_is (part, REPLICA_VERIFIED) ? S_JUMPS : S_CONTINUES;
}

//  False: out of memory.
static bool
s_become_primary (storage_t *self, partition_t *part, const part_t *row, s_start_t start, uint64_t now)
{
    if (part->role != ROLE_PRIMARY) {
        bool has_data = s_has_data (part) || start >= S_RECOVERS || start == S_RESUMES;
        if (!has_data)
            s_begin_empty (self, part, row);
        if (!s_set_role (self, part, ROLE_PRIMARY, now))
            return false;
        if (has_data) {
            if (start >= S_RECOVERS && !LEFT_OUT (log_ended))
                s_end_log (self, part);
            if (start >= S_JUMPS && (replica_is (part, REPLICA_VERIFIED) || !LEFT_OUT (numbers_jump)))
                s_go_on (self, part, row);
            replica_state_set (&part->state, REPLICA_NORMAL);
            part->removed = part->sequence;
        }
        replica_feed_mark_repeats (part, part->sequence);
        log_check_end (part);
    } else if (!log_jump_needs_tenure (part, row) && !LEFT_OUT (tenure_start))
        return true;
    assert (part->tenure == 0 || part->tenure < row->epoch); // I2: no epoch starts two tenures
    assert (part->commit <= part->sequence);                 // I5
    part->tenure = row->epoch;
    part->tenure_start = part->sequence;
    return true;
}

static void
s_become_backup (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    if (part->role == ROLE_PRIMARY) { // Handed over: everything is committed
        oplog_reset (&part->log, part->sequence);
        part->follower.matched = part->sequence;
    } else if (!s_has_data (part)) {
        s_begin_empty (self, part, row);
        if (row->epoch != 1) // Only a new partition has backups without data
            replica_state_set (&part->state, REPLICA_MISSING);
    }
    s_set_role (self, part, ROLE_BACKUP, now);
    if (replica_is (part, REPLICA_LOADED))
        replica_state_set (&part->state, REPLICA_NORMAL);
}

//  A backup is going to be restored: the copy begins anew, and empty, above all versions and tokens of the
//  backup.
static void
s_renew (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    uint64_t start = replica_range_start (self, self->cluster.view->restored);
    if (part->sequence >= start || !part_has (row, self->cluster.self))
        return;
    if (row->reps_count == 1 && !s_has_data (part)) // It is lost, and its numbers have gone on since
        return;
    if (part->role == ROLE_PRIMARY)
        parking_redirect (self, part, now);
    s_set_role (self, part, ROLE_BACKUP, now); // With all data that there is
    replica_begin (self, part, start, JOURNAL_BEGINS_EMPTY);
    jumps_add (part->jumps, (part_jump_t) { .to = start }); // Otherwise the gap would pass for lost entries
}

//  A member that is listed beside other replicas in the first row that it sees is a founder that has missed
//  the first view. Nothing can have been committed without it, so its empty log begins where theirs do.
static void
s_begin_late_founder (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    if (part->epoch || row->epoch == 1 || row->reps_count < 2 || !part_has (row, self->cluster.self)
        || self->config.returns || s_has_data (part))
        return;
    s_set_role (self, part, ROLE_BACKUP, now);
    replica_begin (self, part, 0, JOURNAL_BEGINS_EMPTY);
}

//  ------------------------------------------------------------------------------------------------
//  Leftovers: copies that have left the set. They keep their log until they learn, or are recovered

//  Members that are not suspected have all copies.
static bool
s_is_covered (const view_t *view, const part_t *row)
{
    return view_live (view, row) >= view_copies (view);
}

//  The partition continues without this replica. If its member has restarted or was silent, it will probably
//  get the partition back, so the data is kept for a while (durability 21). Any other replica is kept only
//  while it may be the last (durability 16), or until it has been compared with its primary.
static void
s_set_aside (storage_t *self, partition_t *part, const part_t *row, bool brought, uint64_t now)
{
    bool committed = (part->commit > part->recovery->learned || part->recovery->learned == 0)
                     && !part->recovery->has_newer_entries;
    bool is_head_start = brought && self->config.returns && committed;
    if (LEFT_OUT (ahead_committed) && brought) {
        part->follower.matched = part->sequence;
        replica_apply (self, part, part->sequence, now);
    }
    if (!brought && part->role != ROLE_PRIMARY) {
        replica_apply (self, part, part->follower.commit, now); // The disk may know of these commits already
        part->recovery->has_newer_entries = replica_learn_newer (part, part->commit);
    }
    resync_base_on_leave (self, part, brought, now);
    diverged_on_leave (self, part);
    part->recovery->contents.is_unjudged = brought;
    bool may_return = brought
                          ? is_head_start
                          : self->replication->was_suspected && part->recovery->base != RESYNC_FROM_NOTHING;
    bool is_needed = may_return
                     || (!brought && self->logs.halt < HALT_FULL && !s_is_covered (self->cluster.view, row));
    bool kept = brought ? self->config.returns : !LEFT_OUT (standby_kept);
    kept = kept && (is_needed || contents_check_keeps_surplus (self, part));
    kept = diverged_detect (self, part, row) || kept;
    replica_state_t leftover = part->role == ROLE_PRIMARY ? REPLICA_DEMOTED : REPLICA_LEFTOVER;
    replica_state_set (&part->state, !kept ? REPLICA_NORMAL : brought ? REPLICA_HEAD_START : leftover);
    if (kept && brought && !is_head_start) { // It stays only to be checked or saved, never for a recovery
        replica_state_set (&part->state, REPLICA_LEFTOVER);
        part->recovery->has_holes = true;
    }
    part->recovery->commit = part->commit;
    part->keep_until = may_return ? now + REPLICA_AHEAD : now;
    part->follower.matched = part->follower.commit = part->commit;
}

void
replica_tick_leftover (storage_t *self, partition_t *part, uint64_t now)
{
    const view_t *view = self->cluster.view;
    bool needed = now < part->keep_until || !s_is_covered (view, &view->parts[part->id]);
    bool promised = replica_is (part, REPLICA_HEAD_START) || part->recovery->offered == part->epoch;
    contents_check_tick (self, part, now);
    if (part->role == ROLE_NONE && !(needed && (promised || self->logs.halt < HALT_FULL))
        && contents_check_allows_discard (self, part, now))
        replica_begin (self, part, 0, JOURNAL_BEGINS_GONE);
}

void
storage_offer (storage_t *self, uint32_t partition, uint64_t epoch)
{
    const view_t *view = self->cluster.view;
    partition_t *part = replica_find (self, partition);
    if (!view || !part || part->epoch != epoch) // The coordinator asks again
        return;
    uint64_t offer = replica_state_is_leftover (part->state) ? part->recovery->commit + 1 : 0;
    if (part->role == ROLE_LEARNER && replica_learn_complete (part))
        offer = part->commit + 1;
    if (replica_precedes_restore (self, part->sequence) || self->logs.halt == HALT_FAILED
        || part->recovery->has_holes)
        offer = 0;
    part->recovery->offered = offer ? epoch : 0;
    replica_send_request (self, part, PEER_OFFER, offer);
}

//  ------------------------------------------------------------------------------------------------

//  It is known which copy counts.
static void
s_settle (storage_t *self, partition_t *part)
{
    if (!replica_is (part, REPLICA_VERIFIED) && !part->recovery->stays_marked)
        replica_note_settled (self, part);
    replica_state_set (&part->state, REPLICA_VERIFIED);
}

//  Writes that were admitted before the in-sync set shrank must not be acknowledged below their map's
//  min_sync. Their outcome is reported as unknown, and the retry is checked against the smaller set.
static void
s_check_min_sync (storage_t *self, partition_t *part)
{
    if (part->waits.count && view_largest_min_sync (self->cluster.view) > part->primary.others_count + 1u)
        replica_abandon (self, part);
}

//  A parked poll assumes that it sees every commit of its partitions.
static void
s_wake_polls (storage_t *self, const partition_t *part, const part_t *row)
{
    bool renews = replica_precedes_restore (self, part->sequence);
    if (part->role == ROLE_PRIMARY && (row->primary != self->cluster.self || renews))
        poll_wait_wake (self, UINT64_MAX);
}

//  Watchers must not see a history that has gaps or may differ from the committed log. A log entry ends
//  such a history, so that it stays ended after a restart.
static void
s_end_unreliable_history (storage_t *self, partition_t *part, s_start_t start, uint64_t now)
{
    //  A claim after an ordinary crash only adds entries that no watcher has seen.
    const part_fork_t *fork = &self->cluster.view->parts[part->id].forks[0];
    bool extends = start == S_CLAIMS && self->config.durable == DURABLE_ALWAYS && !fork->lost;
    bool unreliable = (start >= S_RECOVERS && !extends) || part->recovery->has_holes;
    if (unreliable && self->histories.partitions[part - self->partitions].count
        && !replica_log_watch (self, part, bytes_str (""), false, now))
        replica_drop_history (self, part);
    part->recovery->has_holes = false;
}

//  The row lists this member as the learner, or not at all.
static void
s_leave_set (storage_t *self, partition_t *part, const part_t *row, role_t role, uint64_t now)
{
    bool brought = !replica_is (part, REPLICA_VERIFIED) || s_is_from_disk (part);
    //  Damaged data may be kept for a while. Without its mark, it would pass for intact after a restart.
    if (part->recovery->has_holes && !replica_is (part, REPLICA_VERIFIED) && !LEFT_OUT (damage_marked))
        part->recovery->stays_marked = true;
    s_settle (self, part);
    if (replica_is (part, REPLICA_BROKEN))
        diverged_keep_broken (self, part);
    else if (s_has_data (part))
        s_set_aside (self, part, row, brought, now);
    log_check_end (part);
    if (!replica_state_is_leftover (part->state))
        replica_begin (self, part, 0, JOURNAL_BEGINS_GONE);
    else if (diverged_detect (self, part, row) && replica_is (part, REPLICA_HEAD_START))
        replica_state_set (&part->state, REPLICA_LEFTOVER); // A resync cannot build on another history
    s_set_role (self, part, role, now);
}

//  A candidate keeps its role and its data as they are, so it serves nothing and can still become a backup.
static void
s_become_candidate (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    part->epoch = row->epoch;
    part->primary_id = row->primary;
    part->leading->requested_at = 0;
    s_set_copies (self, part, row, FOLLOWER_COMPARING, now);
    part->copies->learner.id = 0;
}

//  Even a lone primary needs its log if it is about to jump, or if a missing replica may return and need it.
static void
s_set_logging (storage_t *self, partition_t *part, const part_t *row)
{
    part->copies->misses_replica = row->reps_count < view_copies (self->cluster.view);
    bool logs = part->primary.others_count || part->standby || self->logs.watch || self->config.durable
                || row->sealed || part->copies->misses_replica;
    if (!logs || part->primary.state == PRIMARY_UNLOGGED) // Unlogged writes leave the log behind
        oplog_reset (&part->log, part->sequence);
    primary_set_state (&part->primary, logs ? PRIMARY_STREAMING : PRIMARY_UNLOGGED);
}

void
replica_apply_row (storage_t *self, partition_t *part, const part_t *row, uint64_t now)
{
    s_wake_polls (self, part, row);
    log_jump_note_fork (part, row);
    if (!log_jump_follow (self, part, row, now))
        return; // storage_replicate applies the row again
    s_start_t start = s_start_of (self, part, row);
    bool joined = part->primary.move.state == MOVE_JOINT && part->copies->learner.keeps
                  && part_has (row, part->copies->learner.id) && replica_snapshot_chunks (part) > 0;
    if (!LEFT_OUT (restore_anew))
        s_renew (self, part, row, now);
    s_begin_late_founder (self, part, row, now);
    if (LEFT_OUT (copy_kept) && replica_is (part, REPLICA_LOADED))
        replica_drop_data (self, part, 0);
    if (log_check_defers (self, part, row)) {
        s_become_candidate (self, part, row, now);
        return;
    }
    if (replica_learn_complete (part) && part->follower.matched >= part->follower.tenure_start)
        part->journal->tenure = part->follower.tenure;
    part->recovery->diverged = part->recovery->diverged && !part_has (row, self->cluster.self);
    role_t role = part_role (row, self->cluster.self);
    role_t old = part->role;
    bool starts_empty = start == S_CONTINUES && !s_has_data (part);
    bool verified = replica_is (part, REPLICA_VERIFIED);
    if (role == ROLE_PRIMARY && !verified && (row->reps_count > 1 || replica_is (part, REPLICA_DAMAGED)))
        role = ROLE_BACKUP; // Until it is known what the others have (durability 17)
    read_guard_stop (part->shared);
    //  A new epoch ends what was in progress in the old one
    bool goes_on = LEFT_OUT (move_epoch) && role == ROLE_PRIMARY && primary_feeds_learner (&part->primary)
                   && row->learner == part->primary.move.target;
    if (!goes_on)
        replica_move_over (self, part, row, now);
    if (part->disk_state == DISK_CHECKPOINTING && role != old)
        storage_cut_end (self);
    part->leading->requested_at = 0;
    part->epoch = row->epoch;
    if (role != ROLE_PRIMARY && old == ROLE_PRIMARY)
        parking_redirect (self, part, now);
    if (role == ROLE_PRIMARY) {
        if (!s_become_primary (self, part, row, start, now)) {
            part->epoch--; // So that storage_replicate applies the row again
            return;
        }
    } else if (role == ROLE_BACKUP)
        s_become_backup (self, part, row, now);
    else
        s_leave_set (self, part, row, role, now);
    part->standby = row->electable && (role == ROLE_PRIMARY || row->standby == self->cluster.self);
    part->primary_id = row->primary;
    if (role != ROLE_PRIMARY)
        return;
    s_set_copies (self, part, row, FOLLOWER_PROBING, now);
    s_check_min_sync (self, part);
    part->primary.awaits_jump = row->sealed;
    s_set_logging (self, part, row);
    //  A learner joins only after this entry is committed, so the jump reaches this disk first. The jump in
    //  s_renew needs no entry, because a replica that loses it repeats it from the view. The entry also tells
    //  the disk of a new backup that all it has received is committed. Without memory, the next write does
    //  both.
    bool jumped = start >= S_JUMPS || (starts_empty && part->sequence > 0);
    if ((jumped && self->config.member) || joined)
        replica_append (self, part, NULL);
    s_end_unreliable_history (self, part, start, now);
    s_settle (self, part);
    if (row->learner && part->primary.move.state == MIGRATION_NONE)
        replica_move_begin (self, part, MOVE_LEARNER, row->learner, now);
    replica_touch (self, part);
}

//  A backup of an idle partition is rarely heard, so it gets a chance to answer before it is removed.
static void
s_suspect (const storage_t *self, copy_t *copy)
{
    uint64_t now = self->cluster.now, limit = replica_suspect_silence (self);
    uint64_t chance = sooner (limit, self->config.resend + limit / 16);
    if (now - copy->last_heard_at > limit - chance)
        copy->last_heard_at = now - (limit - chance);
}

//  Members may have changed to or from UP without a new epoch.
static void
s_refresh_copies (storage_t *self, partition_t *part)
{
    for (unsigned at = 0; at <= part->primary.others_count; at++) {
        copy_t *copy = at < part->primary.others_count ? &part->copies->others[at] : &part->copies->learner;
        const member_t *member = copy->id ? view_member (self->cluster.view, copy->id) : NULL;
        bool up = member && member->status != MEMBER_SUSPECT;
        if (copy->up && !up)
            s_suspect (self, copy);
        copy->up = up;
    }
}

//  ------------------------------------------------------------------------------------------------

//  A member that is alone takes shortcuts that ignore seals, so it must not take them before a jump.
static bool
s_is_alone (const storage_t *self, const view_t *view)
{
    bool alone = view->members_count == 1 && view_member (view, self->cluster.self) && !self->logs.watch;
    for (uint32_t partition = 0; alone && partition < view->partitions; partition++)
        alone = !view->parts[partition].sealed;
    return alone;
}

bool
storage_set_view (storage_t *self, const view_t *view, uint64_t now)
{
    if (self->cluster.view && view->version <= self->cluster.view->version)
        return true;
    view_t *copy = view_copy (view);
    if (!copy)
        return false;
    if (!replica_ap_prepare (self, copy)) {
        view_destroy (&copy);
        return false;
    }
    if (!self->cluster.view)
        hash_secret (&self->secret, view->seed);
    view_t *old = self->cluster.view;
    self->cluster.view = copy;
    self->cluster.now = now;
    access_clock_time (&self->ages, now);
    self->replication->replicate_at = 0;
    if (self->ap)
        ap_set_view (self->ap, copy, now);
    link_monitor_follow_view (self, old);
    view_destroy (&old);
    const member_t *me = view_member (copy, self->cluster.self);
    bool alone = s_is_alone (self, copy);
    bool waits = !alone || self->config.durable == DURABLE_ALWAYS || self->config.member;
    if (self->cluster.waits != waits) // This changes which log entries are visible
        poll_wait_wake (self, UINT64_MAX);
    if (!self->cluster.waits && waits) // Changes made alone are committed
        for (uint32_t local = 0; local < self->local_partitions; local++)
            self->partitions[local].commit = self->partitions[local].sequence;
    self->cluster.alone = alone;
    self->cluster.waits = waits;
    self->cluster.flushes = waits || self->config.durable;
    self->replication->was_suspected = me
                                       && (me->status == MEMBER_SUSPECT
                                           || me->generation != self->cluster.generation);
    self->cluster.generation = me ? me->generation : 0;
    self->cluster.restoring = copy->restoring;
    read_quorum_follow_view (self, self->replication->was_suspected);
    replica_lock_check_timers (self); // The end of a restore changes fence_clock_due
    if (copy->agreed.detection) {
        self->config.silence = copy->agreed.detection;
        self->config.slow_wait = copy->agreed.slow_wait;
    }
    replica_feed_view (self);
    parking_require_renewal (self, now);
    storage_apply_settings (self);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        const part_t *row = &copy->parts[part->id];
        part->hard_limit = numbering_hard_limit (&copy->numbering, row->epoch);
        if (row->epoch > part->epoch || (alone && replica_is_candidate (part)))
            replica_apply_row (self, part, row, now);
        else if (part->role == ROLE_PRIMARY || replica_is_candidate (part))
            s_refresh_copies (self, part);
        //  The last member gets no new epoch when the others are forgotten, and would never trim its log.
        if (alone && part->role == ROLE_PRIMARY && part->copies->misses_replica)
            s_set_logging (self, part, row);
        replica_share (self, part);
    }
    limits_refresh (self);
    replica_report_damage (self, now);
    for (uint32_t local = 0; local < self->local_partitions; local++)
        replica_advance (self, &self->partitions[local], now);
    return true;
}

//  ------------------------------------------------------------------------------------------------

bool
storage_session (const storage_t *self, const uint8_t random[SESSION_RANDOM], uint8_t session[SESSION_SIZE])
{
    const view_t *view = self->cluster.view;
    if (view)
        session_make (view->cluster, view->era, random, session);
    return view != NULL;
}
