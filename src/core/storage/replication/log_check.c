//  log_check: compares a replica that was loaded from disk with the other in-sync replicas (replication 14).
//
//  A disk that has lost the end of its log, or was restored from a snapshot, looks intact. So after a
//  restart, no replica leads or follows until its log has been compared. One that has kept running needs no
//  check, so an ordinary failover takes no extra round trip.
//
//    From       Event                                                       To
//    CHECKED    the member restarts                                         UNCHECKED
//    UNCHECKED  a view makes it the primary, and it cannot just take over   CANDIDATE
//    CANDIDATE  it has won, or a view names another primary                 UNCHECKED
//    UNCHECKED  it leads, follows, or leaves the in-sync set                CHECKED
//
//  A candidate serves nothing. It asks its backups where their logs end, and once all have answered, it takes
//  the next step from s_next_step. A backup compares its log with its primary's first message.
//
//  cluster/view/log_history.h decides which of two logs is better. A *fork* records in the view where a log
//  ended that could not be compared with all replicas (cluster/view/forks.h).
//
//  If every disk was rolled back, clients may hold versions and cursors beyond the end of the log. A *jump*
//  skips those numbers so that they are never reused (log_jump.h), and a *seal* stops service until then.
//  SPDX-License-Identifier: MPL-2.0
#include "log_check.h"

#include "storage/feeds/range_sums.h"
#include "former_replicas.h"
#include "loaded_deadlines.h"

//  ------------------------------------------------------------------------------------------------
//  Transitions

//  Only an unchecked replica can be a candidate, and the end of the check discards all that it has found.
static void
s_set_state (partition_t *part, log_check_state_t next)
{
    assert (next != LOG_CANDIDATE || replica_is_unchecked (part));
    if (next == LOG_CHECKED)
        part->recovery->check = (replica_check_t) { .state = LOG_CHECKED };
    part->recovery->check.state = next;
}

//  The *rival* is the replica that may become this one's primary. The lineage is CONFLICTING if following it
//  would lose committed entries, which can change with the rival. It stays FOREIGN once the cluster has
//  abandoned this log's history.
static void
s_set_lineage (partition_t *part, lineage_t next)
{
    if (part->recovery->check.lineage != LINEAGE_FOREIGN)
        part->recovery->check.lineage = next;
}

//  A snapshot can contain entries beyond the commit index, so only a fully committed replica gets a checksum.
void
log_check_begin (storage_t *self, partition_t *part)
{
    s_set_state (part, LOG_UNCHECKED);
    //  The view may count this replica as in sync although its disk was rolled back. Until that is ruled out,
    //  `zgrid safe` must not let an operator remove the member that has the only complete replica.
    if (!LEFT_OUT (unchecked_unsafe)) {
        alarms_raise (&self->alarms, FINDING_UNCHECKED, 0, 0, bytes_str (""), self->cluster.now);
        alarms_stand (&self->alarms, FINDING_UNCHECKED, true);
    }
    loaded_deadlines_scan (self, part);
    if (part->commit == part->sequence && replica_is (part, REPLICA_LOADED)
        && replica_is (part, REPLICA_VERIFIED) && !LEFT_OUT (compare_contents))
        part->recovery->check.checksum = range_sums_total (self, part) | 1;
}

void
log_check_end (partition_t *part)
{
    s_set_state (part, LOG_CHECKED);
}

bool
log_check_review_alarm (storage_t *self)
{
    if (!self->alarms.list[FINDING_UNCHECKED - ALARM_FIRST].stands)
        return false;
    const view_t *view = self->cluster.view;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        if (replica_is_unchecked (part) && (!view || part_has (&view->parts[part->id], self->cluster.self)))
            return true;
    }
    alarms_stand (&self->alarms, FINDING_UNCHECKED, false);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Comparing two logs

//  True if the row's jump shows that the replica's committed entries belong to an abandoned history.
static bool
s_is_foreign (const storage_t *self, const partition_t *part, const part_t *row)
{
    const log_history_t own = replica_log_history (self, part), recorded = log_history_of_row (row);
    return log_history_compare (&own, &recorded, self->cluster.view) == LOG_DIVERGED
           && !LEFT_OUT (jump_foreign);
}

//  Describes this log for a comparison. A replica without usable data has an empty log, so it always loses.
static log_end_msg_t
s_own_end (const storage_t *self, const partition_t *part)
{
    if (replica_is (part, REPLICA_MISSING) || replica_is (part, REPLICA_BROKEN)
        || part->recovery->check.lineage == LINEAGE_FOREIGN)
        return (log_end_msg_t) { .last = 0 };
    log_end_msg_t own = { .tenure = replica_log_tenure (part, self->config.member),
                          .last = part->sequence,
                          .commit = part->commit,
                          .checksum = part->recovery->check.checksum,
                          .checked = !replica_is_unchecked (part) };
    loaded_deadlines_describe (self, part, &own);
    return own;
}

static bool
s_is_newer (const storage_t *self, log_end_msg_t one, log_end_msg_t other, bool by_tenure)
{
    if (!by_tenure)
        one.tenure = other.tenure = 0;
    return replica_compare_ends (self, &one, &other) == LOG_AHEAD;
}

static bool
s_contents_differ (const log_end_msg_t *one, const log_end_msg_t *other)
{
    const log_history_t first = replica_reported_history (one), second = replica_reported_history (other);
    return log_history_contents_differ (&first, &second);
}

//  Remembers how this log relates to that of a replica which may become its primary.
static void
s_note_rival (const storage_t *self, partition_t *part, node_id_t id, const log_end_msg_t *own,
              const log_end_msg_t *other)
{
    bool conflicts = replica_compare_ends (self, own, other) == LOG_DIVERGED
                     || s_contents_differ (own, other);
    part->recovery->check.rival.id = id;
    part->recovery->check.rival.same_tenure = own->tenure && own->tenure == other->tenure;
    part->recovery->check.rival.same_deadlines = loaded_deadlines_agree (own, other);
    s_set_lineage (part, conflicts ? LINEAGE_CONFLICTING : LINEAGE_SHARED);
}

static void
s_report_behind (storage_t *self, partition_t *part)
{
    if (!part->recovery->check.reported)
        alarms_raise (&self->alarms, FINDING_BEHIND, part->id, 0, bytes_str (""), self->cluster.now);
    part->recovery->check.reported = true;
}

//  ------------------------------------------------------------------------------------------------
//  Becoming a candidate

//  True if a backup has followed a primary since its start, so that its log cannot have been rolled back.
static bool
s_has_checked_backup (const partition_t *part)
{
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (part->copies->others[at].end.checked)
            return true;
    return false;
}

//  If all replicas come from disk, clients may know numbers beyond their logs, so the row must be sealed for
//  a jump (replication 22, rule 8). A lone primary needs no seal, because it jumps as it takes its role.
static bool
s_must_seal (const partition_t *part, const part_t *row)
{
    return row->reps_count > 1 && !row->sealed && !s_has_checked_backup (part) && !LEFT_OUT (jump_together);
}

//  If replicas are missing, one of them may have more of this log. The view must then record where it ends,
//  unless a backup has kept running (replication 14, rule 16).
static bool
s_must_record_fork (const storage_t *self, const partition_t *part, const part_t *row)
{
    const part_fork_t *fork = &row->forks[0];
    if (forks_are_open (row->forks))
        return true;
    if (row->reps_count >= self->cluster.view->copies || s_has_checked_backup (part)
        || LEFT_OUT (fork_recorded))
        return false;
    //  The view has already recorded the fork that this candidate asked for.
    if (part->recovery->check.fork_epoch && fork->epoch > part->recovery->check.fork_epoch
        && fork->last == part->sequence)
        return false;
    //  No other replica has been in sync since the recorded fork, so that one still matters most.
    return !fork->alone || part->sequence < replica_range_start (self, fork->epoch);
}

//  True if an unchecked replica cannot simply take the role. For one that may lack its last writes, the
//  coordinator has already chosen among the in-sync replicas. But it does not see their logs, so a former
//  replica may have more than the one that is left.
static bool
s_needs_check (const storage_t *self, const partition_t *part, const part_t *row)
{
    if (replica_is (part, REPLICA_VERIFIED))
        return row->reps_count > 1 || row->electable || s_must_record_fork (self, part, row);
    return replica_is (part, REPLICA_UNVERIFIED) && row->reps_count == 1
           && s_must_record_fork (self, part, row);
}

bool
log_check_defers (storage_t *self, partition_t *part, const part_t *row)
{
    if (!replica_is_unchecked (part))
        return false;
    //  A candidate applies the row of its own epoch again only after it has won.
    bool has_won = replica_is_candidate (part) && part->epoch == row->epoch;
    if (replica_is_candidate (part))
        part->primary.others_count = 0;
    if (part_has (row, self->cluster.self) && replica_is (part, REPLICA_VERIFIED)
        && s_is_foreign (self, part, row))
        s_set_lineage (part, LINEAGE_FOREIGN);
    bool defers = row->primary == self->cluster.self && !has_won && !self->cluster.alone
                  && !LEFT_OUT (compare_first) && s_needs_check (self, part, row);
    s_set_state (part, defers ? LOG_CANDIDATE : LOG_UNCHECKED);
    return defers;
}

//  ------------------------------------------------------------------------------------------------
//  The candidate's questions

static void
s_ask (storage_t *self, partition_t *part, copy_t *copy, uint64_t now)
{
    if (replica_post (self, part, copy->id, copy->actor,
                      PEER_MESSAGE (COMPARE, .end = s_own_end (self, part))))
        copy->sent_at = now;
}

void
log_check_on_answer (storage_t *self, partition_t *part, node_id_t from, const peer_message_t *message)
{
    assert (replica_is_candidate (part));
    if (message->row.epoch != part->epoch)
        return;
    copy_t *copy = primary_find_copy (part, from);
    if (copy) {
        copy->last_heard_at = self->cluster.now;
        if (message->type == PEER_COMPARE_ACK) {
            copy->end = message->compare.end;
            copy_handle (copy, FOLLOWER_TOLD_LOG_END);
        }
    } else if (message->type == PEER_COMPARE_ACK)
        former_replicas_on_answer (self, part, from, &message->compare.end);
}

//  Returns true if the backup's answer is final, and otherwise asks again. A SUSPECT member cannot take over,
//  so if its log may win, the candidate waits until it returns or has been removed. If it has committed
//  entries that the candidate lacks, it is removed only once it has stopped answering (replication 14, rule
//  15).
static bool
s_await_answer (storage_t *self, partition_t *part, copy_t *copy, const log_end_msg_t *own, uint64_t now)
{
    bool may_win = copy->end.last > own->last || copy->end.tenure > own->tenure
                   || s_contents_differ (own, &copy->end);
    if (copy->state == FOLLOWER_COMPARED && (copy->up || !may_win)) {
        copy->progress_at = copy->last_heard_at = now;
        return true;
    }
    if (copy->sent_at == 0 || now - copy->sent_at >= self->config.resend)
        s_ask (self, part, copy, now);
    if (copy->end.commit <= own->last || now - copy->last_heard_at > self->config.silence)
        replica_check_backup (self, part, copy, now);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  The candidate's decision. Each s_find function returns a backup that beats the candidate, or NULL.

//  Tenures count only if all are known. Otherwise, the role could be passed around in a circle.
static bool
s_knows_all_tenures (const partition_t *part, const log_end_msg_t *own)
{
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (!part->copies->others[at].end.tenure)
            return false;
    return own->tenure != 0;
}

static const copy_t *
s_find_newest_log (const storage_t *self, const partition_t *part, const log_end_msg_t *own, bool by_tenure)
{
    const copy_t *winner = NULL;
    for (const copy_t *copy = part->copies->others; copy < part->copies->others + part->primary.others_count;
         copy++)
        if (s_is_newer (self, copy->end, winner ? winner->end : *own, by_tenure))
            winner = copy;
    return winner;
}

//  Among logs that end at the same position, a majority with other contents overrules the candidate.
static const copy_t *
s_find_majority (const storage_t *self, const partition_t *part, const log_end_msg_t *own, bool by_tenure)
{
    const copy_t *end = part->copies->others + part->primary.others_count;
    for (const copy_t *copy = part->copies->others; copy < end; copy++) {
        unsigned votes = 0;
        for (const copy_t *other = part->copies->others; other < end; other++)
            votes += other->end.checksum == copy->end.checksum && s_contents_differ (own, &other->end)
                     && !s_is_newer (self, *own, other->end, by_tenure);
        if (2 * votes > part->primary.others_count + 1u)
            return copy;
    }
    return NULL;
}

//  Expiry deadlines from a disk are wrong if the clock changed during the downtime (loaded_deadlines.h). So a
//  backup with more reliable ones leads if its log allows that. One that has kept running has every committed
//  entry, so the rest of the candidate's log does not matter.
static const copy_t *
s_find_better_deadlines (const storage_t *self, const partition_t *part, const log_end_msg_t *own,
                         bool by_tenure)
{
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        const copy_t *copy = &part->copies->others[at];
        bool has_log = copy->end.checked ? copy->end.last >= own->commit
                                         : !s_is_newer (self, *own, copy->end, by_tenure);
        if (copy->up && has_log && !s_contents_differ (own, &copy->end)
            && loaded_deadlines_defer (part, own, &copy->end))
            return copy;
    }
    return NULL;
}

static const copy_t *
s_find_winner (const storage_t *self, const partition_t *part, const log_end_msg_t *own)
{
    bool by_tenure = s_knows_all_tenures (part, own);
    const copy_t *winner = s_find_newest_log (self, part, own, by_tenure);
    if (!winner)
        winner = s_find_majority (self, part, own, by_tenure);
    return winner ? winner : s_find_better_deadlines (self, part, own, by_tenure);
}

//  A primary sends entries before it syncs them, so it is often slightly behind after a power failure. It
//  then stays in sync as a backup. If it has provably lost data, it leaves the set and cannot be promoted.
static void
s_yield (storage_t *self, partition_t *part, const log_end_msg_t *own, const copy_t *winner, uint64_t now)
{
    bool behind = own->last < winner->end.commit;
    s_note_rival (self, part, winner->id, own, &winner->end);
    part->recovery->check.successor.id = winner->id;
    part->recovery->check.successor.epoch = part->epoch;
    if (behind)
        s_report_behind (self, part);
    //  The coordinator hands no role over to a stopping member, but it does let one fill a vacancy.
    const member_t *member = view_member (self->cluster.view, winner->id);
    if (behind || part->recovery->check.lineage != LINEAGE_SHARED || member->status != MEMBER_UP
        || member->stopping)
        replica_request (self, part, PEER_RECONF, self->cluster.self, now);
    else
        replica_request (self, part, PEER_HANDOVER, winner->id, now);
}

//  Replicas that have left the in-sync set get a chance to take over before the fork is recorded.
static void
s_request_fork (storage_t *self, partition_t *part, const log_end_msg_t *own, uint64_t now)
{
    if (former_replicas_ask (self, part, own, now)) {
        part->recovery->check.fork_epoch = part->epoch;
        replica_request (self, part, PEER_FORK, part->sequence, now);
    } else if (part->recovery->check.search.best_end.commit > own->last
               && replica_is (part, REPLICA_VERIFIED))
        s_report_behind (self, part);
}

//  Every step but the last is a request that ends the epoch. If the replica is still the primary in the next
//  one, it is a candidate again, and asks all its questions again.
typedef enum {
    S_YIELD,        // A backup has won
    S_REPEAT_OFFER, // A backup had won, and may still get the role without waiting for a lease
    S_RECORD_FORK,  // Replicas are missing
    S_SEAL,         // The logs have to jump together
    S_DROP_STANDBY, // Taking the role commits entries that an electable standby may lack
    S_LEAD
} s_step_t;

static s_step_t
s_next_step (const storage_t *self, const partition_t *part, const part_t *row, const copy_t *winner)
{
    if (winner)
        return S_YIELD;
    if (part->recovery->check.successor.epoch == part->epoch)
        return S_REPEAT_OFFER;
    //  Once it has asked a former replica to take over, only a new epoch shows whether that has happened.
    if (s_must_record_fork (self, part, row) || part->recovery->check.yield_epoch == part->epoch)
        return S_RECORD_FORK;
    if (s_must_seal (part, row))
        return S_SEAL;
    return row->electable ? S_DROP_STANDBY : S_LEAD;
}

//  Returns true if the candidate may become the primary.
static bool
s_decide (storage_t *self, partition_t *part, const log_end_msg_t *own, uint64_t now)
{
    const part_t *row = &self->cluster.view->parts[part->id];
    const copy_t *winner = s_find_winner (self, part, own);
    switch (s_next_step (self, part, row, winner)) {
        case S_YIELD:
            s_yield (self, part, own, winner, now);
            break;
        case S_REPEAT_OFFER: // This ends the epoch even if that backup cannot take over
            replica_request (self, part, PEER_HANDOVER, part->recovery->check.successor.id, now);
            break;
        case S_RECORD_FORK:
            s_request_fork (self, part, own, now);
            break;
        case S_SEAL:
            replica_request (self, part, PEER_SEAL, 0, now);
            break;
        case S_DROP_STANDBY:
            replica_request (self, part, PEER_COMMIT_ALONE, row->standby, now);
            break;
        case S_LEAD:
            return true;
    }
    return false;
}

bool
log_check_tick (storage_t *self, partition_t *part, uint64_t now)
{
    assert (replica_is_candidate (part) && part->role != ROLE_PRIMARY); // I4: it leads only after the check
    log_end_msg_t own = s_own_end (self, part);
    bool has_all_answers = true;
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (!s_await_answer (self, part, &part->copies->others[at], &own, now))
            has_all_answers = false;
    return has_all_answers && s_decide (self, part, &own, now);
}

//  ------------------------------------------------------------------------------------------------
//  A backup

void
log_check_on_compare (storage_t *self, partition_t *part, const log_end_msg_t *candidate)
{
    if (!replica_is (part, REPLICA_VERIFIED))
        return;
    log_end_msg_t own = s_own_end (self, part);
    replica_reply (self, part, PEER_MESSAGE (COMPARE_ACK, .end = own));
    if (replica_follows_epoch (part)) // The question is late
        return;
    s_note_rival (self, part, part->primary_id, &own, candidate);
    //  If the voters' disks were rolled back, the new tenure can have a number that this disk already knows.
    if (part->follower.tenure >= part->epoch)
        part->follower.tenure = 0;
}

//  A backup normally trusts its entries up to the primary's commit index. But a disk that was rolled back can
//  have entries there which a later primary has replaced.
static bool
s_has_unproven_entries (const partition_t *part, const new_epoch_msg_t *message)
{
    bool same_source = part->follower.tenure == message->tenure
                       || (part->recovery->check.rival.id == part->primary_id
                           && part->recovery->check.rival.same_tenure);
    return replica_is_unchecked (part) && !same_source
           && part->commit < sooner (part->sequence, message->commit) && !LEFT_OUT (compare_tail);
}

//  A backup must leave the in-sync set if it has committed entries that its primary lacks, if it has lost
//  committed entries, or if it cannot prove that its log or its deadlines are the primary's (replication 14,
//  rule 15).
bool
log_check_may_follow (storage_t *self, partition_t *part, const new_epoch_msg_t *message)
{
    assert (!replica_follows_epoch (part));
    uint64_t primary_end = message->tenure_start > message->commit ? message->tenure_start : message->commit;
    const log_history_t own = replica_log_history (self, part),
                        primary = { .source = LOG_OF_PRIMARY, .last = primary_end };
    bool ahead = part->commit > primary_end;
    bool behind = replica_is_unchecked (part) && part->sequence < message->commit;
    if (log_history_compare (&own, &primary, self->cluster.view) == LOG_DIVERGED)
        s_set_lineage (part, LINEAGE_CONFLICTING);
    else if (part->recovery->check.rival.id
             != part->primary_id) // Any conflict was with a replica that has not won
        s_set_lineage (part, LINEAGE_SHARED);
    if (behind)
        s_report_behind (self, part);
    if (ahead || behind || part->recovery->check.lineage != LINEAGE_SHARED
        || s_has_unproven_entries (part, message) || loaded_deadlines_need_resync (part)) {
        replica_decline (self, part, ZGRID_MISMATCH);
        return false;
    }
    //  A tenure from disk can be beyond the primary's if the voters' disks were rolled back.
    if (replica_is_unchecked (part) && part->follower.tenure > message->tenure)
        part->follower.tenure = 0;
    s_set_state (part, LOG_CHECKED);
    return true;
}
