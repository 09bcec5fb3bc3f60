//  commit: the state machine that takes one transaction through a two-phase commit, so that all of its
//  records are executed or none, whichever member fails (replication 13).
//
//  Terms:
//      record    One operation of the transaction. A HELD record only checks that a named lock is held.
//      part      The conditions and records for one partition. A large one is cut into *slices*.
//      intent    A prepared part. It is stored in its partition, and locks the part's keys.
//      home      The first part. Its intent records the decision.
//      by parts  The usual rule: the transaction is acknowledged once all parts are prepared, and a resolver
//                that finds them so must commit it (ADR 126). Otherwise only the home's decision counts.
//      attempt   One try to commit. A client with a *session* may start several at different members.
//                The home records the first outcome under that session, and every attempt reports it.
//      claim     A mark by which a transaction that keeps losing conflicts asks others to leave a key alone.
//      resolver  Ends the intents that a commit leaves behind, according to the home (resolver.h).
//
//  Each state sends one round of requests (commit_send.c) and collects the replies (commit_receive.c). When
//  none is pending, s_next_state chooses the next state. A transaction that succeeds passes through these:
//      PREPARING    Each part checks its conditions and stores its intent. By parts, that settles it.
//      DECIDING     The home marks its intent as committed, and executes its records.
//      FINISHING    The other parts execute their records and remove their intents.
//      FORGETTING   The outcome is known, and the home removes its intent.
//      OVER         Nothing is left to do.
//
//  These states deal with conflicts, failures and other attempts:
//      RELEASING    The parts remove their intents unexecuted, before a retry or a failure.
//      DEFERRING    It waits, without locks, for another transaction's claim to end.
//      WITHDRAWING  It may have committed, so the home removes its intent only if that is still undecided.
//      RECORDING    The home records the failure under the session, so that no other attempt can commit.
//      AWAITING     Another attempt has committed, and this one waits until all parts are executed.
//
//  These states need no intents:
//      EXECUTING    The only part checks its conditions and executes its records in one step.
//      PROBING      A read-only transaction reads its keys together with their versions.
//      VALIDATING   It checks that none of those versions has changed, unless all keys were quiet.
//      SCREENING    The parts report whether they would fail, and change nothing.
//      CLAIMING     The records are claims, which go to one partition after another.
//  SPDX-License-Identifier: MPL-2.0
#include "commit.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "protocol/status.h"
#include "data/partition/outcome.h"
#include "commit_receive.h"
#include "commit_send.h"

#define S_REREADS 2       // A reader tries again this often before it takes locks, which hold up writers
#define S_REREAD_SHARE 50 // It does so only within the first fiftieth of its time

//  What each state sends when it is entered, and how it handles a reply.
static const struct {
    commit_send_fn *send;
    commit_receive_fn *receive;
} s_states[COMMIT_OVER] = {
    [COMMIT_PREPARING] = { commit_send_prepare, commit_receive_prepare },
    [COMMIT_DECIDING] = { commit_send_decide, commit_receive_decide },
    [COMMIT_FINISHING] = { commit_send_finish, commit_receive_finish },
    [COMMIT_FORGETTING] = { commit_send_forget, commit_receive_removal },
    [COMMIT_RELEASING] = { commit_send_release, commit_receive_removal },
    [COMMIT_DEFERRING] = { commit_send_defer, commit_receive_defer },
    [COMMIT_WITHDRAWING] = { commit_send_withdraw, commit_receive_withdraw },
    [COMMIT_RECORDING] = { commit_send_record, commit_receive_decide },
    [COMMIT_AWAITING] = { commit_send_await, commit_receive_await },
    [COMMIT_EXECUTING] = { commit_send_execute, commit_receive_execute },
    [COMMIT_PROBING] = { commit_send_probe, commit_receive_read },
    [COMMIT_VALIDATING] = { commit_send_validate, commit_receive_read },
    [COMMIT_SCREENING] = { commit_send_screen, commit_receive_status },
    [COMMIT_CLAIMING] = { commit_send_claim, commit_receive_status },
};

//  ------------------------------------------------------------------------------------------------
//  The conditions of the transitions

//  A transaction that only reads can do without locks if its probes, which read the versions, fit into an
//  EXEC beside its conditions and records. It cannot if it has reserved keys already, or checks a named lock.
static bool
s_needs_no_locks (const commit_t *self, const commit_request_t *request)
{
    return !self->parts.writes && !self->parts.takes_over && !self->parts.pins_lock
           && (request->slice_bytes || request->parts
               || request->conditions.count + request->records.count <= EXEC_RECORDS_LARGE / 2);
}

//  On hot keys each round waits for locks, and more rounds would use up the time that taking locks needs.
static bool
s_may_reread (const commit_t *self, uint64_t now)
{
    return !commit_is_sliced (self) && self->reads <= S_REREADS
           && now + self->allowance - self->allowance / S_REREAD_SHARE <= self->until;
}

//  True if the transaction has released its parts only because of a conflict, and may still try again.
static bool
s_may_retry (const commit_t *self, uint64_t now)
{
    return !self->status && !self->yields && now < self->until && self->retries + 1 < COMMIT_ATTEMPTS;
}

//  True if the home has discarded what it may have recorded for the request. The decision may have been sent
//  more than once, so it may have been executed all the same.
static bool
s_is_forgotten (const commit_t *self)
{
    return self->status == ZGRID_STALE_REQUEST || self->status == ZGRID_SESSION_EXPIRED;
}

//  True if every part may be prepared, although a reply is missing. A resolver could then commit at any
//  moment.
static bool
s_may_be_resolved (const commit_t *self)
{
    for (uint32_t at = 0; at < self->parts.count; at++)
        if (self->parts.items[at].state == PART_FREE)
            return false;
    return self->by_parts && !LEFT_OUT (parts_release);
}

//  A record may have failed only because the transaction read outdated data. After a conflict, some parts
//  have not checked their conditions, and a MISMATCH there would let the client try again. This applies only
//  to native transactions, which come from TRANSACT, because a failure in a Redis MULTI aborts nothing.
static bool
s_may_hide_mismatch (const commit_t *self)
{
    return self->is_native && (self->status == ZGRID_WRONGTYPE || self->status == ZGRID_OVERFLOW)
           && (self->retries || self->has_conflict) && !self->was_screened && !self->needs_resolver
           && self->decision == DECISION_NONE;
}

//  A client takes most failures as final, so no other attempt may commit after one is reported. The home
//  ensures that by recording the failure under the session (ADR 33).
static bool
s_must_record (const commit_t *self)
{
    unsigned status = self->status;
    bool is_final = status != ZGRID_OK && status != ZGRID_TIMEOUT && status != ZGRID_LOCKED
                    && status != ZGRID_UNAVAILABLE && status != ZGRID_BUSY && !s_is_forgotten (self);
    return is_final && self->has_session && self->decision == DECISION_NONE && !LEFT_OUT (outcome_failure);
}

//  ------------------------------------------------------------------------------------------------
//  The transitions

static commit_state_t
s_first_state (const commit_t *self, const commit_request_t *request)
{
    if (request->is_stale) // It has already failed, so it continues like any other failure
        return COMMIT_RELEASING;
    if (request->mode == COMMIT_CLAIM)
        return COMMIT_CLAIMING;
    if (request->mode == COMMIT_SCREEN)
        return COMMIT_SCREENING;
    if (self->parts.count == 1 && !self->parts.takes_over)
        return COMMIT_EXECUTING;
    return s_needs_no_locks (self, request) ? COMMIT_PROBING : COMMIT_PREPARING;
}

//  Returns the state that follows once all replies of the current one have arrived. Every transition is here.
static commit_state_t
s_next_state (const commit_t *self, uint64_t now)
{
    switch (self->state) {
        case COMMIT_PREPARING:
            if (HOLDS (intent_whole, commit_is_unopposed (self)))
                return COMMIT_DECIDING;
            if (s_may_be_resolved (self))
                return commit_home (self)->state == PART_PREPARED ? COMMIT_WITHDRAWING : COMMIT_OVER;
            return COMMIT_RELEASING;
        case COMMIT_DECIDING: // No part may be executed unless the home has the decision
            if (self->decision == DECISION_COMMITTED)
                return HOLDS (parts_decided, commit_home (self)->state == PART_PREPARED) ? COMMIT_FINISHING
                                                                                         : COMMIT_OVER;
            if (self->status == ZGRID_MAYBE) // It may have committed, so its intents must stay
                return COMMIT_OVER;
            return s_is_forgotten (self) ? COMMIT_WITHDRAWING : COMMIT_RELEASING;
        case COMMIT_FINISHING: // A resolver needs the home's intent for as long as another one may be left
            return self->needs_resolver ? COMMIT_OVER : COMMIT_FORGETTING;
        case COMMIT_RELEASING:
            if (self->decision == DECISION_DUPLICATE)
                return COMMIT_AWAITING;
            if (s_may_hide_mismatch (self))
                return COMMIT_SCREENING;
            if (s_may_retry (self, now))
                return self->claimed ? COMMIT_DEFERRING : COMMIT_PREPARING;
            return s_must_record (self) ? COMMIT_RECORDING : COMMIT_OVER;
        case COMMIT_DEFERRING:
            return COMMIT_PREPARING;
        case COMMIT_WITHDRAWING:
            return commit_home (self)->state == PART_FREE ? COMMIT_RELEASING : COMMIT_OVER;
        case COMMIT_RECORDING:
            return self->decision == DECISION_DUPLICATE ? COMMIT_AWAITING : COMMIT_OVER;
        case COMMIT_PROBING:
        case COMMIT_VALIDATING:
            if (self->status)
                return COMMIT_OVER;
            if (self->has_conflict)
                return s_may_reread (self, now) ? COMMIT_PROBING : COMMIT_PREPARING;
            return self->state == COMMIT_PROBING && !self->is_quiet ? COMMIT_VALIDATING : COMMIT_OVER;
        case COMMIT_SCREENING:
            if (self->status == ZGRID_EXISTS) // The session has an outcome, which RECORDING will return
                return COMMIT_RECORDING;
            return self->status ? COMMIT_RELEASING : COMMIT_OVER;
        case COMMIT_CLAIMING:
            return self->status || self->next_part == self->parts.count ? COMMIT_OVER : COMMIT_CLAIMING;
        case COMMIT_FORGETTING:
        case COMMIT_AWAITING:
        case COMMIT_EXECUTING:
        case COMMIT_OVER:
            break;
    }
    return COMMIT_OVER;
}

//  The commit cannot find out whether the home has decided, so it leaves its intents to the resolver.
static void
s_abandon (commit_t *self)
{
    self->status = ZGRID_MAYBE;
    self->needs_resolver = true;
}

//  Notes what follows from leaving the current state for `next`.
static void
s_leave (commit_t *self, commit_state_t next, uint64_t now)
{
    switch (self->state) {
        case COMMIT_PREPARING:
            if (next == COMMIT_DECIDING && self->by_parts)
                commit_set_decision (self, DECISION_COMMITTED);
            else if (next == COMMIT_OVER)
                s_abandon (self);
            break;
        case COMMIT_DECIDING:
            if (next == COMMIT_OVER && !self->by_parts)
                s_abandon (self);
            break;
        case COMMIT_FINISHING: // A part that is left to the resolver has not confirmed its replicas
            if (self->needs_resolver && commit_needs_min_sync (self) && !self->by_parts)
                commit_add_doubt (self, DOUBT_MIN_SYNC);
            if (self->is_lazy && !self->has_finished_part)
                commit_add_doubt (self, DOUBT_MIN_SYNC);
            break;
        case COMMIT_RELEASING:
            if (next == COMMIT_PREPARING || next == COMMIT_DEFERRING)
                self->retries++;
            else if (next == COMMIT_OVER && !self->status)
                self->status = self->yields ? ZGRID_LOCKED : ZGRID_TIMEOUT;
            break;
        case COMMIT_DEFERRING: // Without a ticket, the primaries report no more claims
            if (now >= self->defers_until)
                self->options &= ~OPT_ticket;
            break;
        case COMMIT_WITHDRAWING:
            if (next == COMMIT_OVER) {
                buf_reset (&self->meta); // It describes the status that is being replaced
                s_abandon (self);
            }
            break;
        case COMMIT_PROBING:
        case COMMIT_VALIDATING: // Everything that was read held when the last round began
            if (next == COMMIT_OVER && commit_is_unopposed (self))
                commit_set_decision (self, DECISION_COMMITTED);
            break;
        default:
            break;
    }
    //  The session has an outcome. If that has vanished meanwhile, this status is recorded instead.
    if (next == COMMIT_RECORDING && self->status == ZGRID_EXISTS)
        self->status = ZGRID_TIMEOUT;
}

//  Only this function changes the state. The function that sends a state's requests asserts its
//  preconditions.
static void
s_enter (commit_t *self, commit_state_t state, uint64_t now)
{
    assert (self->pending == 0); // A late reply would be taken for one of the new state
    self->state = state;
    if (state != COMMIT_OVER)
        s_states[state].send (self, now);
}

//  A state may have nothing to send, so several transitions can follow each other.
static void
s_advance (commit_t *self, uint64_t now)
{
    while (self->pending == 0 && self->state != COMMIT_OVER) {
        commit_state_t next = s_next_state (self, now);
        s_leave (self, next, now);
        s_enter (self, next, now);
    }
}

void
commit_reply (commit_t *self, const reply_t *reply, uint32_t mark, uint64_t now)
{
    assert (self->pending > 0 && mark < self->parts.count);
    commit_part_t *part = &self->parts.items[mark];
    self->pending--;
    //  A large transaction that makes progress is slow but not stuck, so its time starts again.
    if (part->slice && reply->status == ZGRID_OK && self->retries <= 1)
        self->until = now + self->allowance;
    s_states[self->state].receive (self, part, reply, now);
    s_advance (self, now);
}

//  ------------------------------------------------------------------------------------------------
//  Construction

static void
s_copy_request (commit_t *self, const commit_request_t *request, uint64_t now)
{
    self->until = request->until;
    self->allowance = request->until > now ? request->until - now : 0;
    self->report = request->brief ? REPORT_STATUS : request->parts ? REPORT_SEQUENCES : REPORT_REPLIES;
    self->has_session = request->has_session;
    self->request_key = request->request_key;
    self->options = request->options;
    self->fence = request->fence;
    self->ticket = request->ticket;
    self->is_native = request->is_native;
    self->contended_until = request->contended_until;
    self->positions = request->options ? nullptr : request->positions; // A PROBE takes no options
    self->status = request->is_stale ? ZGRID_MISMATCH : ZGRID_OK;
}

//  Returns false if the request is malformed or memory is short.
static bool
s_take_parts (commit_t *self, const commit_request_t *request)
{
    if (!request->parts)
        return commit_parts_divide (&self->parts, request, self->port.partitions);
    self->parts = *request->parts;
    *request->parts = (commit_parts_t) { 0 };
    return true;
}

//  The home's intent claims the session's outcome, so that ending the intent also records that outcome, and
//  no other attempt can be prepared meanwhile. Returns false if out of memory.
static bool
s_claim_outcome (commit_t *self, const commit_request_t *request)
{
    commit_part_t *home = commit_home (self);
    if (!self->has_session || self->parts.count == 1 || request->mode != COMMIT_EXECUTE
        || LEFT_OUT (outcome_claim))
        return true;
    outcome_add_record (&home->records, self->port.tags[home->partition], &self->request_key);
    home->records_count++;
    return !home->records.failed;
}

//  Usually no map needs more than the cluster's floor, so the home's first record ends the search. Returns
//  false if out of memory.
static bool
s_find_strictest_map (commit_t *self, const commit_request_t *request)
{
    uint32_t enough = request->largest_min_sync;
    strictest_map_t strictest = { .min_sync = 1 };
    for (uint32_t at = 0; self->parts.writes && at < self->parts.count && strictest.min_sync < enough; at++) {
        uint32_t before = strictest.min_sync;
        intent_find_strictest_map (request->view, bytes_of (nullptr, 0),
                                   buf_bytes (&self->parts.items[at].records), enough, &strictest);
        if (strictest.min_sync > before)
            self->is_home_strictest = at == 0;
    }
    if (strictest.min_sync > 1)
        buf_add (&self->strictest_map, strictest.name.data, strictest.name.size);
    //  By parts, the outcome is only as durable as the weakest intent. Messages must not precede the events
    //  of the same commit, and the slices of a large one could not all be tried.
    self->by_parts = request->may_answer_early && self->parts.writes && !self->parts.publishes
                     && !commit_is_sliced (self)
                     && (strictest.min_sync == 1 || strictest.min_sync <= request->view->floor);
    return !self->strictest_map.failed;
}

//  Marks the parts whose partitions have had conflicts lately, and decides how long to respect claims.
static void
s_expect_conflicts (commit_t *self, const commit_request_t *request, uint64_t now)
{
    for (uint32_t at = 0; self->contended_until && at < self->parts.count; at++)
        self->parts.items[at].is_contended = now < self->contended_until[self->parts.items[at].partition];
    if (request->defers && self->allowance && self->parts.writes && !self->parts.takes_over
        && !commit_is_sliced (self)) {
        self->options |= OPT_ticket; // Ticket 0 asks the primaries to report claims
        self->defers_until = now + self->allowance / 2;
    }
}

commit_t *
commit_new (const commit_port_t *port, uint64_t serial, const commit_request_t *request, uint64_t now)
{
    commit_t *self = mem_alloc_zero (1, sizeof (commit_t));
    if (!self)
        return NULL;
    self->port = *port;
    self->serial = serial;
    s_copy_request (self, request, now);
    if (!s_take_parts (self, request) || !s_find_strictest_map (self, request)
        || !s_claim_outcome (self, request)) {
        commit_destroy (&self);
        return NULL;
    }
    self->is_lazy = request->view && request->view->members_count == 1 && request->view->members[0].syncs
                    && self->parts.writes && self->parts.count > 1 && !commit_is_sliced (self);
    s_expect_conflicts (self, request, now);
    if (request->is_stale) // RECORDING needs a key that leads to the home
        commit_name_intents (self);
    s_enter (self, s_first_state (self, request), now);
    s_advance (self, now);
    return self;
}

void
commit_destroy (commit_t **self_p)
{
    commit_t *self = *self_p;
    if (!self)
        return;
    commit_parts_clear (&self->parts);
    buf_clear (&self->strictest_map);
    buf_clear (&self->intent_keys);
    buf_clear (&self->meta);
    buf_clear (&self->sequences);
    buf_clear (&self->scratch.exec);
    buf_clear (&self->scratch.intent);
    buf_clear (&self->scratch.list);
    buf_clear (&self->scratch.conditions);
    mem_free (self);
    *self_p = NULL;
}

void
commit_yield (commit_t *self)
{
    self->yields = true;
}

//  ------------------------------------------------------------------------------------------------
//  The outcome

bool
commit_is_answered (const commit_t *self)
{
    return self->state == COMMIT_FORGETTING || self->state == COMMIT_OVER
           || (self->by_parts && self->decision == DECISION_COMMITTED);
}

bool
commit_keeps_keys (const commit_t *self)
{
    return self->by_parts && self->state == COMMIT_DECIDING;
}

bool
commit_has_passed (const commit_t *self)
{
    return !self->status && self->decision == DECISION_NONE;
}

bool
commit_is_over (const commit_t *self)
{
    return self->state == COMMIT_OVER;
}

bool
commit_next_leftover (const commit_t *self, uint32_t *position, bytes_t *key)
{
    while (self->needs_resolver && *position < self->parts.count) {
        const commit_part_t *part = &self->parts.items[(*position)++];
        *key = bytes_str (part->key);
        if (part->state != PART_FREE)
            return true;
    }
    return false;
}

reply_t
commit_outcome (commit_t *self, buf_t *room)
{
    bool has_committed = self->decision == DECISION_COMMITTED;
    reply_t outcome = { .status = has_committed ? ZGRID_OK : self->status, .meta = buf_bytes (&self->meta) };
    buf_reset (room);
    //  A transaction that only reads has no effect to be in doubt about, so it is safe to repeat as a whole.
    if (!self->parts.writes
        && (has_committed ? commit_parts_lack_replies (&self->parts) : self->status == ZGRID_MAYBE))
        return (reply_t) { .status = ZGRID_TIMEOUT };
    if (self->doubt == DOUBT_RECORD_FAILED || (self->doubt == DOUBT_MIN_SYNC && !LEFT_OUT (min_sync_outcome)))
        return (reply_t) { .status = ZGRID_MAYBE };
    if (self->sequences.size) {
        buf_add (room, self->sequences.data, self->sequences.size);
        outcome.value = value_bytes (buf_bytes (room));
    }
    if (!has_committed || self->report != REPORT_REPLIES)
        return outcome;
    commit_parts_merge_replies (&self->parts, room);
    outcome.meta = bytes_of (NULL, 0);
    outcome.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (room) };
    return outcome;
}
