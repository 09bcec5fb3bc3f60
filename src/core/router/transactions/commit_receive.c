//  commit_receive: interprets the replies to a transaction's requests. It notes what they show, such as a
//  failure, a conflict or the decision, and commit.c chooses the next state from that.
//
//  Each reply answers an EXEC for one *part* of the transaction, which is its share of one partition. A
//  prepared part is stored as an *intent*, and the intent of the first part, the *home*, holds the decision.
//  If an EXEC succeeds, its value is an array with the reply of each record. MISMATCH means that a condition
//  has failed and nothing was executed, and MAYBE that nobody knows whether it was. A *resolver* ends the
//  intents that a commit leaves behind, and may also end one that the commit is still working on.
//
//  Replies come from other members, so nothing about them is asserted.
//  SPDX-License-Identifier: MPL-2.0
#include "commit_receive.h"

#include "base/fault_rules.h"
#include "protocol/refusal.h"
#include "protocol/status.h"
#include "commit_probes.h"
#include "commit_send.h"
#include "quiet_reads.h"

#define S_CONTENDED_MS 1000 // For this long after a conflict, transactions expect more in that partition

//  A result under a session is a status. But the previous release records a success as a number from here on.
static constexpr uint64_t S_NUMBERED_SUCCESS = UINT64_C (1) << 62;

//  Notes why the transaction fails. The first reason counts, except that MISMATCH overrides any other,
//  because a failed condition tells the client to read again. `reply` has the message, and may be NULL.
static void
s_fail (commit_t *self, unsigned status, const reply_t *reply)
{
    if (self->status && status != ZGRID_MISMATCH)
        return;
    self->status = status;
    buf_reset (&self->meta);
    if (reply)
        buf_add (&self->meta, reply->meta.data, reply->meta.size);
}

//  Opens the reply to an EXEC that has changed an intent and then executed `records` records. It sets `first`
//  to the reply for the intent, and `rest` to the others. Returns false if the reply does not contain them.
static bool
s_open (const reply_t *reply, uint32_t records, reply_t *first, mp_reader_t *rest)
{
    uint32_t count;
    *rest = mp_of (reply->value.bytes);
    return reply->status == ZGRID_OK && reply->value.kind == VALUE_TREE && mp_array (rest, &count)
           && count == records + 1 && wire_next_reply (rest, first) == WIRE_RECORD;
}

//  Keeps as much of the replies to a part's records as the outcome has to report.
static void
s_keep_replies (commit_t *self, commit_part_t *part, mp_reader_t replies)
{
    if (self->report == REPORT_REPLIES) {
        buf_add (&part->replies, replies.at, (size_t) (replies.end - replies.at));
        return;
    }
    for (reply_t one; wire_next_reply (&replies, &one) == WIRE_RECORD;) {
        if (one.status != ZGRID_OK && one.status != ZGRID_NOTFOUND)
            commit_add_doubt (self, DOUBT_RECORD_FAILED);
        if (self->report == REPORT_SEQUENCES && one.id == COMMIT_SEQUENCE_ID && one.value.kind == VALUE_BYTES)
            buf_add (&self->sequences, one.value.bytes.data, one.value.bytes.size);
    }
}

//  The same for an EXEC that has executed a prepared part.
static void
s_keep_replies_after_intent (commit_t *self, commit_part_t *part, const reply_t *reply)
{
    reply_t first;
    mp_reader_t rest;
    if (s_open (reply, part->records_count, &first, &rest))
        s_keep_replies (self, part, rest);
}

//  True if the request has certainly run its course. MISMATCH counts too: for a step on an intent, it only
//  means that a resolver was faster.
static bool
s_is_settled (const reply_t *reply)
{
    return reply->status == ZGRID_OK || reply->status == ZGRID_MISMATCH;
}

//  ------------------------------------------------------------------------------------------------
//  Preparing

//  True if another transaction uses the part's keys, and this one may try again later. It may not if it takes
//  over a reservation, because it holds locks already. Nor may it after a claim, unless it defers to claims.
static bool
s_is_conflict (const commit_t *self, const reply_t *reply)
{
    return reply->status == ZGRID_LOCKED && !self->parts.takes_over
           && (self->defers_until || !refusal_is (reply, REFUSAL_CLAIMED));
}

static void
s_note_conflict (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    if (refusal_is (reply, REFUSAL_CLAIMED))
        self->claimed = part;
    self->has_conflict = part->is_contended = true;
    if (self->contended_until)
        self->contended_until[part->partition] = now + S_CONTENDED_MS;
}

//  True if the primary may have stored the intent, although the reply does not show it.
static bool
s_is_inconclusive (const reply_t *reply)
{
    return reply->status == ZGRID_MAYBE || reply->status == ZGRID_OK || reply->status == ZGRID_STALE_REQUEST
           || reply->status == ZGRID_SESSION_EXPIRED;
}

//  The reply for the intent is followed by that for a reservation, and then by those of a trial.
void
commit_receive_prepare (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    reply_t stored;
    mp_reader_t rest;
    uint32_t takeovers = part->takeover.size != 0;
    uint32_t tried = self->by_parts && self->report == REPORT_REPLIES ? part->records_count : 0;
    bool is_open = s_open (reply, takeovers + tried, &stored, &rest) && (!takeovers || mp_skip (&rest));
    if (is_open && stored.status == ZGRID_OK) {
        part->state = PART_PREPARED;
        part->version = stored.version;
        if (tried)
            s_keep_replies (self, part, rest);
    } else if (is_open && stored.status == ZGRID_TOOBIG) // The intent exceeds limits.value_max
        s_fail (self, stored.status, &stored);
    else if (is_open && stored.status == ZGRID_EXISTS) // A resolver has been there first
        s_fail (self, ZGRID_TIMEOUT, NULL);
    else if (s_is_conflict (self, reply))
        s_note_conflict (self, part, reply, now);
    else if (s_is_inconclusive (reply)) {
        commit_leave_to_resolver (self, part);
        s_fail (self, ZGRID_TIMEOUT, NULL);
    } else
        s_fail (self, reply->status, reply);
    commit_send_more_prepares (self, now < self->until);
}

//  ------------------------------------------------------------------------------------------------
//  Deciding

//  Returns the transaction's status according to the reply to an EXEC with the option `result`.
static unsigned
s_status_of_result (const commit_t *self, const reply_t *reply)
{
    uint64_t result = (uint64_t) reply->value.integer;
    if (reply->status == ZGRID_MAYBE && self->state == COMMIT_RECORDING) // This attempt has changed nothing
        return ZGRID_TIMEOUT;
    if (reply->status != ZGRID_OK)
        return reply->status;
    if (reply->value.kind != VALUE_INT) // The home ran out of memory halfway
        return ZGRID_MAYBE;
    return result < S_NUMBERED_SUCCESS ? (unsigned) result : ZGRID_OK;
}

//  The home answers with the first result that it has recorded under the session, which may be that of
//  another attempt. That result replaces whatever this attempt has found.
static void
s_adopt_result (commit_t *self, const reply_t *reply)
{
    unsigned status = s_status_of_result (self, reply);
    bool is_recorded = reply->status == ZGRID_OK;
    if (status == ZGRID_OK)
        commit_set_decision (self, self->state == COMMIT_RECORDING ? DECISION_DUPLICATE : DECISION_COMMITTED);
    else if (is_recorded && status != ZGRID_MAYBE)
        commit_set_decision (self, DECISION_FAILED);
    if (status == self->status)
        return; // Its own error message is still the right one
    self->status = ZGRID_OK;
    s_fail (self, status, is_recorded ? NULL : reply);
}

void
commit_receive_decide (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    if (self->decision == DECISION_COMMITTED) { // By parts
        if (reply->status != ZGRID_OK)
            commit_leave_to_resolver (self, part);
    } else if (self->report == REPORT_STATUS)
        s_adopt_result (self, reply);
    else if (reply->status == ZGRID_OK) {
        commit_set_decision (self, DECISION_COMMITTED);
        s_keep_replies_after_intent (self, part, reply);
    } else // Here MISMATCH means that a resolver has aborted the transaction
        s_fail (self, reply->status == ZGRID_MISMATCH ? ZGRID_TIMEOUT : reply->status, reply);
}

void
commit_receive_execute (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    mp_reader_t replies = mp_of (reply->value.bytes);
    uint32_t count;
    if (self->report == REPORT_STATUS)
        s_adopt_result (self, reply);
    else if (reply->status == ZGRID_OK) {
        commit_set_decision (self, DECISION_COMMITTED);
        if (reply->value.kind == VALUE_TREE && mp_array (&replies, &count))
            s_keep_replies (self, part, replies);
    } else
        s_fail (self, reply->status, reply);
}

//  ------------------------------------------------------------------------------------------------
//  Ending the intents

void
commit_receive_finish (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    bool is_below_min_sync = refusal_is (reply, REFUSAL_ENDED_BELOW_MIN_SYNC);
    bool is_executed = is_below_min_sync || s_is_settled (reply);
    self->has_finished_part |= reply->status == ZGRID_OK;
    if (is_below_min_sync && !self->by_parts)
        commit_add_doubt (self, DOUBT_MIN_SYNC);
    //  An acknowledged transaction keeps its decision until the execution is as durable as the intent was.
    if (!is_executed || (is_below_min_sync && self->by_parts && !LEFT_OUT (parts_floor)))
        self->needs_resolver = true;
    s_keep_replies_after_intent (self, part, reply);
    commit_send_more_finishes (self, is_executed ? part : NULL);
}

void
commit_receive_removal (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    if (!s_is_settled (reply))
        self->needs_resolver = true;
}

//  Only OK proves that the home's intent was still undecided.
void
commit_receive_withdraw (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    if (reply->status == ZGRID_OK)
        part->state = PART_FREE;
}

//  A transaction is acknowledged only if every part has confirmed that it meets min_sync (replication 13).
void
commit_receive_await (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    if (!s_is_settled (reply) && commit_needs_min_sync (self))
        commit_add_doubt (self, DOUBT_MIN_SYNC);
}

//  ------------------------------------------------------------------------------------------------
//  Requests without locks

//  PROBING reads the versions of the keys, and VALIDATING checks them. A version that is unknown or has
//  changed is a conflict, after which the transaction starts over.
void
commit_receive_read (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    bool is_probing = self->state == COMMIT_PROBING;
    if (reply->status == ZGRID_OK && is_probing && self->positions)
        self->has_conflict = self->has_conflict || !quiet_reads_accept (self, part, reply);
    else if (reply->status == ZGRID_OK)
        self->has_conflict = self->has_conflict || (is_probing && !commit_probes_accept (part, reply));
    else if (reply->status == ZGRID_MISMATCH && !is_probing && part->probes_count)
        self->has_conflict = true;
    else
        s_fail (self, reply->status, reply);
    commit_send_more_reads (self);
}

//  Screening and claiming change no data, so the client can safely try again after a lost reply.
void
commit_receive_status (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
    if (reply->status != ZGRID_OK)
        s_fail (self, reply->status == ZGRID_MAYBE ? ZGRID_TIMEOUT : reply->status, reply);
}

//  The request only served to wait for a claim, so its reply does not matter.
void
commit_receive_defer (commit_t *self, commit_part_t *part, const reply_t *reply, uint64_t now)
{
}
