//  gate: see gate.h.
//  SPDX-License-Identifier: MPL-2.0
#include "gate.h"

#include "base/fault_rules.h"
#include "data/locks/keep_record.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/intents.h"
#include "storage/limits/removal.h"
#include "claims.h"
#include "tickets.h"

//  ------------------------------------------------------------------------------------------------
//  The decision

//  A write to a kept entry dismisses its owner. Once that write may have been acknowledged, the owner must
//  not renew the entry or pass its fence.
static bool
s_passes_locks (op_context_t *call)
{
    const request_t *request = call->request;
    if (!op_has_trait (request->op, TRAIT_PASSES_LOCKS))
        return false;
    return request->op == OP_CLAIM || call->decided
           || !keep_record_find (&call->partition->locks, request->map, request->key)
           || !lock_index_may_have_changed (intents_index (call->storage, call->partition),
                                            lock_index_hash (&call->storage->secret, request->key));
}

//  Leaves the lock in call->conflict, so that a parked request is resumed only when that lock is gone.
static bool
s_is_locked (op_context_t *call, const gate_access_t *access)
{
    const request_t *request = call->request;
    if (access->exempt & KEY_LOCKED || !intents_any (call) || call->stale || s_passes_locks (call))
        return false;
    if (LEFT_OUT (intent_writes) && !access->is_transaction && op_info (request->op)->writes)
        return false;
    if (LEFT_OUT (intent_reads) && !access->is_transaction && !op_info (request->op)->writes)
        return false;
    call->conflict = (intent_conflict_t) { .key_hash = lock_index_hash (&call->storage->secret, request->key),
                                           .own = { access->own_intents[0], access->own_intents[1] } };
    return intents_conflict (call->storage, call->partition, &call->conflict);
}

static bool
s_is_claimed (op_context_t *call, const gate_access_t *access)
{
    unsigned op = call->request->op;
    return call->storage->has_claims && !(access->exempt & KEY_CLAIMED)
           && (op_info (op)->writes || access->reserves) && !op_has_trait (op, TRAIT_PASSES_CLAIMS)
           && claims_delay (call, access->claim_ticket);
}

//  A record with a ticket is the pop of a blocked client, which is entitled to its element.
static bool
s_takes_elements (const request_t *request, const gate_access_t *access)
{
    options_t options;
    const char *why;
    if (access->command)
        return access->command->access & ACCESS_REMOVES;
    return collection_may_lose_elements (request->op, request->value)
           && !(options_decode (request->options, &options, &why) && options.given & OPT_ticket);
}

static bool
s_is_awaited (op_context_t *call, const gate_access_t *access)
{
    return call->storage->waiting[WAIT_TICKET] && !(access->exempt & KEY_AWAITED)
           && op_info (call->request->op)->writes && tickets_are_supplied (call)
           && s_takes_elements (call->request, access) && tickets_delay (call, access->holds_locks);
}

static bool
s_is_out_of_turn (op_context_t *call, const gate_access_t *access)
{
    return access->is_blocking_pop && call->storage->waiting[WAIT_TICKET] && !tickets_take_turn (call);
}

//  Returns false if an expired entry cannot be removed now.
static bool
s_expire (op_context_t *call, const gate_access_t *access)
{
    removal_t reason;
    if (access->exempt & KEY_EXPIRED || !call->place.entry || !call_is_over (call, &reason))
        return true;
    if (call->stale) { // Only the primary may remove it, so a backup hides it
        call->place = (lookup_t) { call->place.key, call->place.hash, NULL, NULL };
        return true;
    }
    if (access->is_transaction && intents_lock (call->storage, call->partition, call->place.key))
        return true;
    if (access->expire)
        return access->expire (access->arg, call, reason);
    if (!replica_remove (call->storage, call->store, &call->place, reason, call->moment.now))
        return false;
    //  The removal is not a change of this request, but a reply that shows it has to wait for its commit.
    call->saw = call->before = call->partition->sequence;
    return true;
}

static gate_verdict_t
s_wait_for_turn (op_context_t *call, gate_obstacle_t obstacle)
{
    call->conflict = (intent_conflict_t) { 0 };
    return (gate_verdict_t) { GATE_WAIT, obstacle };
}

gate_verdict_t
gate_admit (op_context_t *call, const gate_access_t *access)
{
    if (s_is_locked (call, access))
        return (gate_verdict_t) { GATE_WAIT, KEY_LOCKED };
    if (s_is_claimed (call, access))
        return s_wait_for_turn (call, KEY_CLAIMED);
    if (s_is_awaited (call, access))
        return s_wait_for_turn (call, KEY_AWAITED);
    if (s_is_out_of_turn (call, access))
        return (gate_verdict_t) { GATE_REFUSE, KEY_AWAITED };
    if (!s_expire (call, access))
        return (gate_verdict_t) { GATE_REFUSE, KEY_EXPIRED };
    return (gate_verdict_t) { GATE_PASS, KEY_FREE };
}

//  ------------------------------------------------------------------------------------------------
//  Waiting and refusing

static void
s_resume_unlocked (storage_t *storage, wait_line_t *line, uint64_t now)
{
    for (parked_t *parked = TAILQ_FIRST (&line->requests), *next; parked; parked = next) {
        next = TAILQ_NEXT (parked, in_line);
        if (!intents_conflict (storage, parked->part, (void *) parked->state))
            (void) parking_resume (storage, parked, now);
    }
}

//  A sender accepts the offer to park at once, so the offer is not repeated when parking has failed.
bool
gate_wait (op_context_t *call)
{
    static const wait_rules_t rules = { WAIT_TRANSACTION, .serve = s_resume_unlocked };
    const wait_for_t wait = { &rules, call->partition->id, WIRE_PARK_MS, sizeof call->conflict };
    bool asks = call->options.given & (OPT_park | OPT_yield) && !call->batch->resumed;
    parked_t *parked = asks && call_can_wait (call, WAIT_TRANSACTION) ? call_wait (call, &wait) : NULL;
    call->status = ZGRID_TRYAGAIN;
    if (parked) {
        memcpy (parked->state, &call->conflict, sizeof call->conflict);
        return false;
    }
    meta_t meta = { .given = META_retry | (asks ? 0 : META_park), .retry = INTENTS_RETRY_MS };
    call->storage->stats->tryagain++;
    wire_reply (call->out, call->request->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
    return false;
}

bool
gate_obey (op_context_t *call, gate_verdict_t verdict)
{
    if (verdict.action != GATE_REFUSE)
        return verdict.action == GATE_PASS || gate_wait (call);
    if (verdict.obstacle == KEY_AWAITED) { // For a newcomer, the key has no elements
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return false;
    }
    call->storage->stats->busy++;
    return call_refuse (call, ZGRID_BUSY, "the partition's other copies are behind");
}

//  ------------------------------------------------------------------------------------------------
//  Single requests

//  On a standalone node no router keeps a pipeline in order, so the sender has to allow a delay for waiters.
static gate_access_t
s_access_of_request (const op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    option_set_t given = call->options.given;
    bool yields = !(given & OPT_ticket) && ((view && view->members_count > 1) || given & OPT_yield);
    return (gate_access_t) { .exempt = yields ? KEY_FREE : KEY_AWAITED };
}

bool
gate_admit_request (op_context_t *call)
{
    gate_access_t access = s_access_of_request (call);
    bool has_ticket = call->options.given & OPT_ticket;
    if (call->request->op != OP_WAIT)
        access.is_blocking_pop = has_ticket;
    else if (has_ticket
             || call_resumed (call, WAIT_KEY)) // It gets only a hint, and must keep its place in line
        access.exempt |= KEY_LOCKED;
    return gate_obey (call, gate_admit (call, &access));
}

bool
gate_turn_to (op_context_t *call, const request_t *related)
{
    const request_t *asked = call->request;
    call_turn_to (call, related);
    if (call->grouped)
        return true;
    const gate_access_t access = s_access_of_request (call);
    gate_verdict_t verdict = gate_admit (call, &access);
    if (verdict.action != GATE_PASS)
        call_turn_to (call, asked);
    return gate_obey (call, verdict);
}
