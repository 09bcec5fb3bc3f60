//  log_history: see log_history.h.
//  SPDX-License-Identifier: MPL-2.0
#include "log_history.h"

#include "base/fault_rules.h"

bool
log_history_contents_differ (const log_history_t *one, const log_history_t *other)
{
    return one->last == other->last && one->checksum && other->checksum && one->checksum != other->checksum;
}

bool
log_history_has_only_jumped (const log_history_t *self, uint64_t other, const view_t *view)
{
    return numbering_is_jump (&view->numbering, self->commit, other)
           || (self->commit == self->jump.to && self->commit > other && other >= self->jump.from);
}

//  ------------------------------------------------------------------------------------------------
//  Two replicas

//  The longest log of the latest tenure wins (replication 14, rule 14). A later primary had every committed
//  entry, unless a disk has lost some.
static log_order_t
s_against_replica (const log_history_t *one, const log_history_t *other)
{
    bool has_tenures = one->tenure && other->tenure && !LEFT_OUT (compare_tenure);
    if (has_tenures && one->tenure > other->tenure)
        return LOG_AHEAD;
    if (log_history_contents_differ (one, other))
        return LOG_DIVERGED;
    if (has_tenures && one->tenure < other->tenure)
        return one->commit > other->last ? LOG_DIVERGED : LOG_BEHIND;
    if (one->last == other->last)
        return has_tenures || one->last == 0 || (one->checksum && other->checksum) ? LOG_SAME : LOG_UNKNOWN;
    return (LEFT_OUT (compare_length) ? one->commit : one->last) > other->last ? LOG_AHEAD : LOG_BEHIND;
}

//  True if the other log is a proper prefix of one that was loaded from disk. The rest may have been
//  acknowledged. If it was not, committing it now does no harm, because nothing was written in its place.
static bool
s_continues (const log_history_t *former, const log_history_t *other)
{
    return former->is_loaded && former->last > other->last && !LEFT_OUT (former_tail)
           && (former->commit == other->last || (former->tenure && former->tenure == other->tenure));
}

//  A former replica must prove that it has more than an in-sync one (replication 14, rule 20). Several
//  replicas can continue at a fork without a jump in their numbers, so only the tenure tells those apart.
static bool
s_is_proven_ahead (const log_history_t *former, const log_history_t *other, const view_t *view)
{
    bool shares_history = former->tenure || view->copies <= 2 || !former->row->forks[0].epoch;
    return shares_history && !log_history_has_only_jumped (former, other->last, view)
           && (former->commit > other->last || s_continues (former, other));
}

//  ------------------------------------------------------------------------------------------------
//  Forks (forks.h)

//  True if the log has grown since the fork, so that it is on the partition's side of it. An unused place in
//  the list has epoch 0, which every log follows.
static bool
s_follows_fork (const log_history_t *log, const part_fork_t *fork)
{
    return log->tenure >= fork->epoch || log->earliest >= fork->epoch;
}

//  True if a log that does not seem to follow the fork certainly precedes it. Without a jump in the numbers,
//  only the tenure shows that. A merged fork has lost the details (replication 14, rule 25).
static bool
s_is_dated (const log_history_t *log, const part_fork_t *fork)
{
    return (log->tenure || fork->jumps) && !fork->merged;
}

//  True if the log may have acknowledged entries that the fork's log lacked (replication 14, rule 23).
static bool
s_tail_matters (const log_history_t *log, const part_fork_t *fork)
{
    //  A later primary had every committed entry, so whatever it lacked was never acknowledged. The same
    //  holds if the replica has followed a primary since the fork.
    bool is_superseded = log->tenure && log->tenure < fork->tenure;
    if (is_superseded || log->followed >= fork->epoch)
        return false;
    //  A disk from an earlier tenure can be longer, and still have other entries under the same numbers.
    bool may_differ = fork->has_tail && fork->tenure && log->tenure > fork->tenure;
    return log->last > fork->last || may_differ;
}

static log_order_t
s_against_fork (const log_history_t *log, const part_fork_t *fork)
{
    if (s_follows_fork (log, fork))
        return LOG_BEHIND;
    //  Committed entries beyond the fork were acknowledged, and the partition lacks them (rule 17).
    if (s_is_dated (log, fork) && log->commit > fork->last)
        return LOG_DIVERGED;
    if (!s_tail_matters (log, fork) || LEFT_OUT (fork_tail))
        return LOG_BEHIND;
    //  A power failure can leave the same tail, so it takes proof that writes were lost (rule 24).
    return s_is_dated (log, fork) && fork->lost ? LOG_DIVERGED : LOG_UNKNOWN;
}

static log_order_t
s_against_forks (const log_history_t *former, const part_t *row, const view_t *view)
{
    log_history_t log = *former; // A log that has only jumped has no more entries than it had before
    log.last = log.last == log.jump.to ? log.jump.from : log.last;
    log.commit = log.commit == log.jump.to ? log.jump.from : log.commit;
    if (log.last == 0 || log.earliest < view->restored) // A restore discards all earlier data on purpose
        return LOG_BEHIND;
    if (log.tenure > row->epoch || log.earliest > row->epoch) // The view itself was rolled back
        return LOG_DIVERGED;
    log_order_t worst = LOG_BEHIND;
    for (const part_fork_t *fork = row->forks; fork < row->forks + FORKS_MAX; fork++) {
        log_order_t order = s_against_fork (&log, fork);
        worst = order > worst ? order : worst;
    }
    return worst;
}

//  ------------------------------------------------------------------------------------------------
//  Jumps (jumps.h)

//  Two runs from the same snapshots jump into the same epoch's range. A later jump has a later epoch.
static bool
s_has_landed_elsewhere (const log_history_t *log, const part_jump_t *jump, const numbering_t *numbering)
{
    uint64_t target = log->jump.merged ? 0 : log->jump.to;
    return target > jump->from && target != jump->to
           && numbering_epoch_of (numbering, target) <= numbering_epoch_of (numbering, jump->to);
}

//  Tells whether the log has committed entries in a skipped range, or has jumped to another position. A tail
//  there proves nothing, because a failover may have replaced it.
static log_order_t
s_against_jumps (const log_history_t *log, const part_jump_t *jumps, size_t count, const view_t *view)
{
    count = LEFT_OUT (jump_previous) ? 1 : count;
    for (const part_jump_t *jump = jumps; jump < jumps + count && jump->to; jump++) {
        if (log->commit >= jump->to)
            return s_has_landed_elsewhere (log, jump, &view->numbering) ? LOG_DIVERGED : LOG_BEHIND;
        if (log->commit > jump->from)
            return jump->merged ? LOG_UNKNOWN : LOG_DIVERGED;
        //  A seal ends the log with an empty entry, which no earlier tenure can have.
        if (log->tenure && log->tenure < jump->tenure && log->commit == jump->from)
            return LOG_DIVERGED;
        if (log->tenure && log->tenure < jump->tenure && log->last >= jump->from && !LEFT_OUT (jump_tail))
            return LOG_UNKNOWN;
    }
    return LOG_BEHIND;
}

//  An in-sync replica has taken part in every fork. It takes the row's jump before it is compared, unless its
//  log ends there in another tenure.
static log_order_t
s_against_last_jump (const log_history_t *log, const part_t *row, const view_t *view)
{
    bool has_stayed = row->jump.to && log->commit == row->jump.from && log->tenure;
    return has_stayed ? LOG_DIVERGED : s_against_jumps (log, &row->jump, 1, view);
}

//  ------------------------------------------------------------------------------------------------
//  The primary

//  Tells whether the committed entries are a prefix of the primary's log.
static log_order_t
s_commits_against_primary (const log_history_t *log, const log_history_t *primary, const view_t *view)
{
    if (log->commit > primary->last && !numbering_is_jump (&view->numbering, log->commit, primary->last)
        && !LEFT_OUT (contents_ahead))
        return LOG_DIVERGED;
    return primary->jumps && !LEFT_OUT (jump_skipped) ? s_against_jumps (log, primary->jumps, JUMPS_MAX, view)
                                                      : LOG_BEHIND;
}

//  A jump alone loses nothing. Entries after it may have been acknowledged, though no commit index shows it.
static log_order_t
s_against_primary (const log_history_t *log, const log_history_t *primary, const view_t *view)
{
    log_order_t order = s_commits_against_primary (log, primary, view);
    if (order == LOG_BEHIND || log->commit != log->jump.to)
        return order;
    order = s_commits_against_primary (&(log_history_t) { .commit = log->jump.from }, primary, view);
    return order == LOG_BEHIND && log->last > log->commit ? LOG_UNKNOWN : order;
}

//  ------------------------------------------------------------------------------------------------

log_order_t
log_history_compare (const log_history_t *one, const log_history_t *other, const view_t *view)
{
    bool is_former = one->source == LOG_OF_FORMER_REPLICA;
    if (other->source == LOG_OF_PRIMARY)
        return s_against_primary (one, other, view);
    if (other->source == LOG_OF_VIEW)
        return is_former ? s_against_forks (one, other->row, view)
                         : s_against_last_jump (one, other->row, view);
    log_order_t order = s_against_replica (one, other);
    return order == LOG_AHEAD && is_former && !s_is_proven_ahead (one, other, view) ? LOG_UNKNOWN : order;
}
