//  entry_ttl: decides which TTL a write gives its entry, and which TTL a command sees (ADR 107).
//
//  Within a Redis script or transaction, a key's default TTL is *pending*. The commands see no TTL, so they
//  can set their own with EXPIRE NX, and the default applies if they do not. Only a sandbox represents that
//  state. The other routes hand over to one whenever a command could notice the difference.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ENTRY_TTL_H_INCLUDED
#define ENTRY_TTL_H_INCLUDED

#include "storage/requests/call.h"

typedef enum { TTL_FROM_OPTIONS, TTL_FROM_ENTRY, TTL_FROM_MAP } ttl_source_t;

//  The rule for every write that stores a value, in CP and AP maps. `exists`: the key has a live entry.
static inline ttl_source_t
entry_ttl_source (unsigned op, option_set_t given, bool exists)
{
    if (given & OPT_TTLS && !(given & OPT_newttl && exists))
        return TTL_FROM_OPTIONS;
    return exists && (op != OP_PUT || given & OPT_keepttl) ? TTL_FROM_ENTRY : TTL_FROM_MAP;
}

//  Applies that rule to the call. Returns false, after replying, if its options hold an invalid TTL. *past
//  is set if the deadline is already over.
bool
call_write_deadline (op_context_t *call, uint64_t *deadline, bool *past);
//  The deadline that the map's default TTL gives an entry now, or 0 if there is none.
uint64_t
call_usual_deadline (const op_context_t *call);
//  The deadline of the entry at the call's place, or the default if there is no entry.
uint64_t
call_kept_deadline (const op_context_t *call);

//  The state that a sandbox shares with its storage.
typedef struct pending_ttl {
    uint64_t ttl;         // The default of the current command's map; 0: none
    uint32_t transaction; // Changes between transactions that share a run, which ends the pending state
} pending_ttl_t;

//  In a sandbox, GET with the option `nodes` reports this TTL for a pending one.
#define TTL_PENDING (-2)

//  These three need an entry at the call's place.
bool
call_ttl_is_pending (const op_context_t *call);
//  The deadline that the entry would have if its transaction ended now, or 0.
uint64_t
call_final_deadline (const op_context_t *call);
//  The deadline that commands see, or 0.
static inline uint64_t
call_visible_deadline (const op_context_t *call)
{
    return call_ttl_is_pending (call) ? 0 : call_final_deadline (call);
}

#endif
