//  read_quorum: see read_quorum.h.
//  SPDX-License-Identifier: MPL-2.0
#include "read_quorum.h"

#include <sys/param.h>

#include "monitoring/statistics/stats.h"
#include "protocol/feature.h"
#include "held_replies.h"
#include "replicated_log.h"

static constexpr uint64_t S_PATIENCE_MS = 10;  // After this time without an answer, all voters are asked
static constexpr uint64_t S_COMPARE_MS = 100;  // All voters are asked this often, to find the quickest ones
static constexpr uint64_t S_LEASE_POLL_MS = 1; // No message announces a renewal of the lease

//  Returns the voter's index, or the number of voters if it is none.
static uint32_t
s_find_voter (const read_quorum_t *quorum, node_id_t id)
{
    uint32_t at = 0;
    while (at < quorum->voters_count && quorum->voters[at].id != id)
        at++;
    return at;
}

//  True if this member votes, and has accepted a view with that standing.
static bool
s_vouches_for (const storage_t *self, uint64_t standing)
{
    return standing && HOLDS (read_standing, lease_standing (self->lease) == standing);
}

typedef struct {
    const storage_t *storage;
    uint64_t question;
} s_count_t;

//  A view_has_fn. This member's own vote is read now, which is after the reads of any question.
static bool
s_has_answered (const void *arg, node_id_t id)
{
    const s_count_t *count = arg;
    const storage_t *self = count->storage;
    const read_quorum_t *quorum = &self->replies.quorum;
    return id == self->cluster.self ? s_vouches_for (self, quorum->standing)
                                    : quorum->voters[s_find_voter (quorum, id)].answered >= count->question;
}

static bool
s_is_confirmed (const storage_t *self, uint64_t question)
{
    return LEFT_OUT (read_quorum)
           || view_quorum (self->cluster.view, s_has_answered, &(s_count_t) { self, question });
}

//  A view_has_fn.
static bool
s_can_answer (const void *arg, node_id_t id)
{
    const storage_t *self = arg;
    const read_quorum_t *quorum = &self->replies.quorum;
    return id == self->cluster.self || quorum->voters[s_find_voter (quorum, id)].can_answer;
}

static bool
s_is_waiting (const storage_t *self)
{
    return self->replies.confirmed < self->replies.quorum.asked;
}

//  ------------------------------------------------------------------------------------------------
//  Views

static void
s_list_voters (storage_t *self)
{
    const view_t *view = self->cluster.view;
    read_quorum_t *quorum = &self->replies.quorum;
    node_id_t ids[2 * VIEW_VOTERS_MAX];
    quorum->voters_count = (uint32_t) view_voters (view, ids);
    for (uint32_t at = 0; at < quorum->voters_count; at++) {
        const member_t *member = view_member (view, ids[at]);
        bool can_answer = view->level >= FEATURE_READ_QUORUM && member && member->id != self->cluster.self
                          && member->actors && member->status != MEMBER_SUSPECT;
        quorum->voters[at] = (read_voter_t) { .id = ids[at],
                                              .actor = can_answer ? self->config.index % member->actors : 0,
                                              .can_answer = can_answer,
                                              .is_quick = true };
    }
    quorum->needs_heartbeat = !view_quorum (view, s_can_answer, self);
}

void
read_quorum_follow_view (storage_t *self, bool was_suspected)
{
    const view_t *view = self->cluster.view;
    read_quorum_t *quorum = &self->replies.quorum;
    const member_t *own = view_member (view, self->cluster.self);
    bool confirms = self->config.reads == READS_CONFIRMED
                    || (self->config.reads == READS_DEFAULT && view->level >= FEATURE_READ_QUORUM);
    atomic_store_explicit (&self->confirms_reads, confirms && view->members_count > 1, memory_order_release);
    if (was_suspected || !own)
        replica_abandon_reads (self);
    quorum->standing = own && own->status != MEMBER_SUSPECT ? view_standing (view) : 0;
    s_list_voters (self);
    if (s_is_waiting (self)) // The answers so far are forgotten, so the question is asked again
        quorum->repeat_at = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Questions

typedef struct {
    const storage_t *storage;
    uint64_t vote;
} s_ballot_t;

//  A view_has_fn.
static bool
s_has_voted (const void *arg, node_id_t id)
{
    const s_ballot_t *ballot = arg;
    const storage_t *self = ballot->storage;
    uint64_t standing = self->replies.quorum.standing;
    return id == self->cluster.self ? s_vouches_for (self, standing)
                                    : standing && HOLDS (read_vote, ballot->vote == view_vote (standing, id));
}

bool
read_quorum_is_reached_by (const storage_t *self, uint64_t vote)
{
    return self->cluster.view && view_quorum (self->cluster.view, s_has_voted, &(s_ballot_t) { self, vote });
}

static void
s_send (storage_t *self, node_id_t node, uint32_t actor, const peer_message_t *message)
{
    buf_t *out = &self->replies.quorum.message;
    buf_reset (out);
    peer_begin (out, &(peer_head_t) { self->cluster.view->cluster, self->cluster.self, node });
    peer_encode (out, message);
    if (!out->failed)
        self->cluster.port.send (self->cluster.port.arg, node, actor, buf_bytes (out));
}

static void
s_send_question (storage_t *self, uint64_t now)
{
    read_quorum_t *quorum = &self->replies.quorum;
    bool asks_all = quorum->is_late || now - quorum->asked_all_at >= S_COMPARE_MS;
    if (asks_all)
        quorum->asked_all_at = now;
    quorum->asked = quorum->wanted;
    for (const read_voter_t *voter = quorum->voters; voter < quorum->voters + quorum->voters_count; voter++)
        if (voter->can_answer && !quorum->needs_heartbeat && (asks_all || voter->is_quick))
            s_send (self, voter->id, voter->actor,
                    PEER_MESSAGE (CONFIRM, .actor = self->config.index, .question = quorum->asked,
                                  .standing = quorum->standing));
}

bool
read_quorum_must_ask (const storage_t *self)
{
    return self->replies.quorum.wanted > self->replies.quorum.asked;
}

void
read_quorum_ask (storage_t *self, uint64_t now)
{
    read_quorum_t *quorum = &self->replies.quorum;
    if (!read_quorum_must_ask (self))
        return;
    if (!s_is_waiting (self))
        quorum->repeat_at = now + S_PATIENCE_MS;
    self->stats->read_questions++;
    s_send_question (self, now);
}

//  ------------------------------------------------------------------------------------------------
//  Answers

static void
s_on_answer (storage_t *self, read_voter_t *voter, uint64_t question)
{
    read_quorum_t *quorum = &self->replies.quorum;
    voter->answered = MAX (voter->answered, question);
    //  With five voters, a majority may have been reached for another voter's older answer.
    uint64_t confirmed = self->replies.confirmed;
    const read_voter_t *end = quorum->voters + quorum->voters_count;
    for (voter = quorum->voters; voter < end; voter++)
        if (voter->answered > confirmed && s_is_confirmed (self, voter->answered))
            confirmed = voter->answered;
    if (confirmed == self->replies.confirmed)
        return;
    for (voter = quorum->voters; voter < end; voter++)
        voter->is_quick = voter->answered >= confirmed;
    quorum->is_late = false;
    quorum->repeat_at = self->cluster.now + S_PATIENCE_MS;
    replica_confirm_reads (self, confirmed);
}

bool
read_quorum_receive (storage_t *self, node_id_t from, const peer_message_t *message)
{
    const confirm_msg_t *confirm = &message->confirm;
    if (confirm->actor >= VIEW_ACTORS_MAX)
        return false;
    if (message->type == PEER_CONFIRM) {
        if (s_vouches_for (self, confirm->standing))
            s_send (self, from, (uint32_t) confirm->actor,
                    &(peer_message_t) { PEER_CONFIRMED, .confirm = *confirm });
        return true;
    }
    read_quorum_t *quorum = &self->replies.quorum;
    uint32_t at = s_find_voter (quorum, from);
    if (at < quorum->voters_count && quorum->standing && confirm->standing == quorum->standing
        && confirm->question <= quorum->asked)
        s_on_answer (self, &quorum->voters[at], confirm->question);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Timers

//  Only a heartbeat from a later millisecond is certain to have been sent after a read.
static void
s_count_heartbeat (storage_t *self)
{
    uint64_t sent_at = lease_renewed_from (self->lease, self->cluster.generation) + LEFT_OUT (read_heartbeat);
    if (sent_at && self->replies.quorum.standing)
        replica_confirm_reads (self,
                               sooner ((sent_at << QUESTION_TIME_SHIFT) - 1, self->replies.quorum.asked));
}

static bool
s_has_witness (const storage_t *self)
{
    const read_quorum_t *quorum = &self->replies.quorum;
    for (uint32_t at = 0; at < quorum->voters_count; at++) {
        const member_t *member = view_member (self->cluster.view, quorum->voters[at].id);
        if (member && member->witness)
            return true;
    }
    return false;
}

uint64_t
read_quorum_tick (storage_t *self, uint64_t now)
{
    read_quorum_t *quorum = &self->replies.quorum;
    if (self->replies.confirmed >= quorum->wanted)
        return UINT64_MAX;
    if (replica_votes_alone (self))
        replica_confirm_reads (self, quorum->asked = quorum->wanted);
    s_count_heartbeat (self);
    if (!replica_lease (self, now) || !quorum->standing) {
        replica_abandon_reads (self);
        return UINT64_MAX;
    }
    if (s_is_waiting (self) && now >= quorum->repeat_at) {
        quorum->is_late = true;
        quorum->repeat_at = now + MAX (self->config.resend, S_PATIENCE_MS);
        s_send_question (self, now);
    }
    if (!quorum->needs_heartbeat && !(quorum->is_late && s_has_witness (self)))
        return S_PATIENCE_MS;
    //  The beacon ignores a second request within one millisecond, so the last one may need repeating.
    if (now > quorum->heartbeat_at
        && (quorum->heartbeat_at <= quorum->wanted >> QUESTION_TIME_SHIFT
            || now >= quorum->heartbeat_at + S_PATIENCE_MS)) {
        quorum->heartbeat_at = now;
        self->cluster.port.ask (self->cluster.port.arg, PEER_HB, &(request_msg_t) {});
    }
    return S_LEASE_POLL_MS;
}
