//  gate: decides whether a request may use a key now (ADR 121). Single requests, the records of EXEC, and the
//  operations of scripts and pipelines all pass through gate_admit. They differ only in how they wait.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATE_H_INCLUDED
#define GATE_H_INCLUDED

#include "storage/requests/call.h"

//  What can stand in the way, in the order in which the gate looks for it.
typedef enum {
    KEY_FREE = 0,
    KEY_LOCKED = 1,  // A prepared transaction has locked the key (storage/commit/intents.h)
    KEY_CLAIMED = 2, // A transaction that keeps losing has claimed it (claims.h)
    KEY_AWAITED = 4, // Blocked clients come first for its elements (tickets.h)
    KEY_EXPIRED = 8  // Its entry has expired or is idle, and has to be removed first
} gate_obstacle_t;

typedef enum { GATE_PASS, GATE_WAIT, GATE_REFUSE } gate_action_t;

typedef struct {
    gate_action_t action;
    gate_obstacle_t obstacle;
} gate_verdict_t;

//  Who wants the key. All zeros describe a request that has no privileges.
typedef struct {
    unsigned exempt;         // The obstacles that do not apply to it
    uint64_t own_intents[2]; // Its own locks, by lock_index_holder
    uint64_t claim_ticket;   // Its own claims
    bool is_transaction;     // It sees a locked entry as it was when it was locked, even after its expiry
    bool reserves;           // It locks the key in order to write it later, so claims delay it
    bool holds_locks;        // It has locked keys in other partitions
    bool is_blocking_pop;    // It belongs to a blocking command, and names its place in line with `ticket`
    //  For an operation that was never encoded, this replaces the command in the request's value.
    const collection_command_t *command;
    //  Removes an expired entry within the caller's write set. If NULL, the removal is logged on its own.
    bool (*expire) (void *arg, op_context_t *call, removal_t reason);
    void *arg;
} gate_access_t;

//  Judges the access of call->request to its key, and sends no reply. The call must be at the key's place,
//  unless the access is exempt from expiry. After GATE_PASS, an expired entry is gone from that place.
gate_verdict_t
gate_admit (op_context_t *call, const gate_access_t *access);

//  True if gate_admit would let anyone pass, so that the caller need not describe its access.
static inline bool
gate_is_open (const op_context_t *call)
{
    const storage_t *storage = call->storage;
    removal_t reason;
    return !storage->intents && !storage->has_claims && !storage->waiting[WAIT_TICKET]
           && !(call->place.entry && call_is_over (call, &reason));
}

//  The usual way to wait: parks the call if its sender has asked for that (ADR 103), and otherwise replies
//  TRYAGAIN. Returns false.
bool
gate_wait (op_context_t *call);

//  Replies to a refusal, or waits in the usual way. Returns true only for GATE_PASS.
bool
gate_obey (op_context_t *call, gate_verdict_t verdict);

//  Admits a single request to its own key. Returns false after replying or parking it.
bool
gate_admit_request (op_context_t *call);

//  Continues the call with another key that its handler needs, such as a destination. The handler must not
//  have changed anything yet. Returns false after replying or parking, and the call is then at its own key.
//  Within a write set it only moves the call, because such keys have been admitted with their record.
bool
gate_turn_to (op_context_t *call, const request_t *related);

#endif
