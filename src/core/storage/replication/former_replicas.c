//  former_replicas: lets a replica that has left the in-sync set take over from a restarted primary whose
//  disk has lost committed entries (replication 14, rules 20 and 21).
//
//  Such a primary is still a *candidate* (log_check.c). Before it has the view record a *fork*, which gives
//  up everything beyond its log, it searches for a better log:
//
//    candidate                     member outside the set            coordinator
//    ASKING     -- COMPARE ------>
//               <- COMPARE_ACK --  its log's end, if it is ahead
//    YIELDING   -- TAKE_OVER ---->  the best one   -- CLAIM ------>  makes it the only replica
//    FINISHED   -- FORK ------------------------------------------>  records the fork
//
//  A *jump* skips log numbers without adding entries (log_jump.h), so a higher commit index does not always
//  mean more data.
//
//  A claim and a fork both end the epoch, so only one of them takes effect. s_phase derives the phase from
//  the answers and the time, because a late answer or a change of members can take the search back.
//  SPDX-License-Identifier: MPL-2.0
#include "former_replicas.h"

#define S_PATIENCE 2 // How many detection times a candidate waits for answers, and then again for the claim

typedef enum {
    S_ASKING,   // Some members have not answered, and still have time
    S_YIELDING, // A replica is ahead, and still has time to claim the partition
    S_FINISHED  // The candidate may continue from its own log
} s_phase_t;

static bool
s_may_have_replica (const member_t *member, const part_t *row)
{
    return member->status != MEMBER_SUSPECT && !member->witness && member->actors
           && !part_has (row, member->id);
}

static void
s_send (storage_t *self, partition_t *part, const member_t *member, peer_message_t *message)
{
    if (member && member->actors)
        replica_post (self, part, member->id, part->id % member->actors, message);
}

//  ------------------------------------------------------------------------------------------------
//  The candidate

static uint64_t
s_patience (const storage_t *self)
{
    return S_PATIENCE * self->config.silence;
}

//  The result changes when a member joins, leaves, fails or returns.
static uint64_t
s_hash_members (const view_t *view)
{
    uint64_t hash = 0;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        hash = (hash ^ member->id ^ (member->generation << 2 | member->status)) * 0x100000001b3;
    }
    return hash;
}

//  Answers are valid for one epoch and one list of members. If either has changed, the search starts again.
static former_search_t *
s_current_search (const storage_t *self, partition_t *part)
{
    former_search_t *search = &part->recovery->check.search;
    uint64_t members = s_hash_members (self->cluster.view);
    if (search->epoch != part->epoch || search->members != members)
        *search = (former_search_t) { .epoch = part->epoch, .members = members, .since = self->cluster.now };
    return search;
}

//  True if the member with that index in the view may have a replica, and has not answered yet.
static bool
s_owes_answer (const view_t *view, const partition_t *part, uint32_t index)
{
    bool has_answered = part->recovery->check.search.answered[index / 8] >> index % 8 & 1;
    return !has_answered && s_may_have_replica (&view->members[index], &view->parts[part->id]);
}

static s_phase_t
s_phase (const storage_t *self, const partition_t *part, uint64_t now)
{
    const view_t *view = self->cluster.view;
    const former_search_t *search = &part->recovery->check.search;
    for (uint32_t at = 0; now < search->since + s_patience (self) && at < view->members_count; at++)
        if (s_owes_answer (view, part, at))
            return S_ASKING;
    return search->best && now < search->since + 2 * s_patience (self) ? S_YIELDING : S_FINISHED;
}

//  The questions continue in every phase, because the coordinator may still be waiting for a member.
static void
s_repeat_questions (storage_t *self, partition_t *part, const log_end_msg_t *own, uint64_t now)
{
    const view_t *view = self->cluster.view;
    part->recovery->check.search.resend_at = now + self->config.resend;
    for (uint32_t at = 0; at < view->members_count; at++)
        if (s_owes_answer (view, part, at))
            s_send (self, part, &view->members[at], PEER_MESSAGE (COMPARE, .end = *own));
}

bool
former_replicas_ask (storage_t *self, partition_t *part, const log_end_msg_t *own, uint64_t now)
{
    assert (replica_is_candidate (part));
    const former_search_t *search = s_current_search (self, part);
    if (LEFT_OUT (former_asked))
        return true;
    bool is_due = now >= search->resend_at;
    if (is_due)
        s_repeat_questions (self, part, own, now);
    s_phase_t phase = s_phase (self, part, now);
    if (phase == S_YIELDING && (is_due || part->recovery->check.yield_epoch != part->epoch)) {
        s_send (self, part, view_member (self->cluster.view, search->best),
                PEER_MESSAGE (TAKE_OVER, .end = *own));
        part->recovery->check.yield_epoch = part->epoch;
    }
    return phase == S_FINISHED;
}

//  Among former replicas, proven commits count for more than a later tenure.
static bool
s_is_better (const storage_t *self, const log_end_msg_t *one, const log_end_msg_t *other)
{
    log_order_t order = replica_compare_ends (self, one, other);
    return order == LOG_DIVERGED
           || (order == LOG_AHEAD && replica_compare_ends (self, other, one) != LOG_DIVERGED);
}

void
former_replicas_on_answer (storage_t *self, partition_t *part, node_id_t from, const log_end_msg_t *end)
{
    const view_t *view = self->cluster.view;
    const member_t *member = view_member (view, from);
    if (!member || !s_may_have_replica (member, &view->parts[part->id]))
        return;
    former_search_t *search = s_current_search (self, part);
    size_t at = (size_t) (member - view->members);
    search->answered[at / 8] |= (uint8_t) (1u << at % 8);
    if (!s_is_better (self, end, &search->best_end))
        return;
    search->best = from;
    search->best_end = *end;
    //  A late answer still gets the full time for its claim.
    if (self->cluster.now > search->since + s_patience (self))
        search->since = self->cluster.now - s_patience (self);
}

//  ------------------------------------------------------------------------------------------------
//  A member outside the in-sync set. `recovery.left` describes its log as it was when it left.

//  True if the replica could continue the partition. That excludes a learner's data and a replica that has
//  diverged at an earlier fork, for which `left` is empty. It also excludes a standby, damaged data, and data
//  from before a backup was restored.
static bool
s_is_usable (const storage_t *self, const partition_t *part)
{
    uint64_t commit = part->recovery->left.commit;
    bool has_log = commit || (part->recovery->left.last && replica_is (part, REPLICA_HEAD_START));
    return replica_state_is_leftover (part->state) && has_log && !replica_precedes_restore (self, commit)
           && !part->standby && !part->recovery->has_holes;
}

static bool
s_is_ahead (const storage_t *self, const partition_t *part, const log_end_msg_t *end)
{
    log_history_t own = part->recovery->left, candidate = replica_reported_history (end);
    own.is_loaded = replica_is (part, REPLICA_HEAD_START);
    own.row = &self->cluster.view->parts[part->id];
    return s_is_usable (self, part) && self->logs.halt < HALT_FULL
           && HOLDS (former_ahead, log_history_compare (&own, &candidate, self->cluster.view) == LOG_AHEAD);
}

void
former_replicas_on_request (storage_t *self, partition_t *part, node_id_t from, const peer_message_t *message)
{
    if (message->row.epoch != part->epoch || from != part->primary_id)
        return;
    bool ahead = s_is_ahead (self, part, &message->compare.end);
    if (message->type == PEER_COMPARE) {
        log_end_msg_t end = { .last = 0 };
        if (ahead)
            end = (log_end_msg_t) { .tenure = part->recovery->left.tenure,
                                    .last = part->sequence,
                                    .commit = part->recovery->left.commit };
        s_send (self, part, view_member (self->cluster.view, from), PEER_MESSAGE (COMPARE_ACK, .end = end));
    } else if (ahead) {
        part->recovery->offered = part->epoch;
        replica_send_request (self, part, PEER_CLAIM, part->sequence);
    }
}

bool
former_replicas_has_claimed (const storage_t *self, const partition_t *part, const part_t *row)
{
    //  A fork at position 0 records that the partition has started again empty.
    return row->forks[0].alone && row->forks[0].last && row->forks[0].epoch > part->epoch
           && s_is_usable (self, part)
           && !log_history_has_only_jumped (&part->recovery->left, row->forks[0].last, self->cluster.view);
}
