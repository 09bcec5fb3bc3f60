//  eviction_debt: the bytes that writes have stored beyond a limit, because evicting enough small entries for
//  them would have taken too long for one turn. The ticks of all storage actors evict them afterward.
//  SPDX-License-Identifier: MPL-2.0
#ifndef EVICTION_DEBT_H_INCLUDED
#define EVICTION_DEBT_H_INCLUDED

#include "storage/maps/budget.h"
#include "storage/requests/call.h"

#define EVICTION_DEBT_REFUSAL "still evicting entries to make up for earlier writes"
#define EVICTION_DEBT_PATIENCE_MS 2000 // A debt that does not shrink for this long is an ordinary excess

//  The debt of all actors that share the limit.
static inline uint64_t
eviction_debt (const portion_t *portion)
{
    const eviction_debt_t *debt = portion->budget ? &portion->budget->debt : &portion->debt;
    return atomic_load_explicit (&debt->bytes, memory_order_relaxed);
}

//  False if writes that would add to the debt have to wait, which they do above a sixteenth of the limit. So
//  that they do not time out on a slow machine, it may grow by another limits.value_max after two seconds.
bool
eviction_debt_may_grow (storage_t *storage, const portion_t *portion, uint64_t now);

//  True if the node has enough evictable data for its debt and this many more bytes.
bool
eviction_debt_can_be_repaid (storage_t *storage, uint64_t more, uint64_t now);

//  Lets a write store `more` bytes. Its own evictions have reduced the actor's use from `before` to `used`.
void
eviction_debt_add (storage_t *storage, portion_t *portion, uint64_t before, uint64_t used, uint64_t more,
                   uint64_t now);

//  Reports that a tick has reduced the actor's use from `before` to `used`, which may be the same.
void
eviction_debt_repay (storage_t *storage, portion_t *portion, uint64_t before, uint64_t used, uint64_t now);

//  True if a reason from storage_limits.h only means that the write has to wait for the debt to shrink.
bool
eviction_debt_is_refusal (const char *why);

//  A pipelined Redis command on a standalone node cannot wait, because the next one would overtake it. For
//  such a command this returns true. The caller then makes room again, which may add any amount to the debt,
//  and calls eviction_debt_stop_insisting. The gateway limits how much it pipelines (command_order.c).
bool
eviction_debt_insist (storage_t *storage, bool is_in_order, const char *why);
void
eviction_debt_stop_insisting (storage_t *storage);

//  Replies TRYAGAIN for such a reason, and NOMEM for the others. Returns false.
bool
call_refuse_room (op_context_t *call, const char *why);

#endif
