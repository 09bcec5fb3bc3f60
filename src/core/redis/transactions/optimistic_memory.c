//  optimistic_memory: see optimistic_memory.h.
//  SPDX-License-Identifier: MPL-2.0
#include "optimistic_memory.h"

#include "redis/connection/gateway_access.h"
#include "redis/connection/request_impl.h"

#define S_WAIT_MS 60000
//  While memory is plentiful, reads get limits that rarely make a second round necessary.
#define S_AMPLE_READ (256U << 10)
#define S_AMPLE_ROUND (8U << 20)
#define S_SMALLEST_READ 1024
#define S_CHANGE_COPIES 4 // A change is in the sandbox's request and store, in `changes`, and in the commit

static working_memory_t *
s_memory (const optimistic_t *self)
{
    return &gateway_group (self->request->gateway)->working_memory;
}

static uint64_t
s_pool_bytes (const optimistic_t *self)
{
    uint64_t bytes = gateway_config (self->request->gateway)->transaction_bytes / 4,
             most = s_memory (self)->pool_max;
    return most ? sooner (bytes, most) : bytes;
}

//  Only half of the pool may be claimed on a guess.
static uint64_t
s_spare_bytes (const optimistic_t *self)
{
    uint64_t half = s_pool_bytes (self) / 2;
    return half - sooner (half, s_memory (self)->pooled_bytes);
}

static uint64_t
s_held_bytes (const optimistic_t *self)
{
    return self->bytes + (uint64_t) self->keys.count * OPTIMISTIC_KEY_BYTES;
}

//  It wakes one waiting command. Those behind it, and those of other gateways, find free memory by polling.
void
optimistic_release_memory (optimistic_t *self)
{
    if (self->memory.bytes)
        gateway_wake_postponed (self->request->gateway);
    working_memory_release (s_memory (self), &self->memory);
}

static void
s_postpone (optimistic_t *self);

static void
s_try_again (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = request->memory;
    uint64_t waited_ms = gateway_now (request->gateway) - self->memory_wait.since;
    (void) reply;
    (void) mark;
    //  A command that keeps growing would only outgrow the pool again.
    uint64_t pool_bytes = self->memory_wait.count > 1 ? 0 : s_pool_bytes (self);
    if (working_memory_resize (s_memory (self), &self->memory, self->memory_wait.bytes, pool_bytes)) {
        self->memory_wait.total_ms += waited_ms;
        gateway_wake_postponed (request->gateway);
        self->memory_wait.then (self, true);
    } else if (waited_ms >= S_WAIT_MS)
        self->memory_wait.then (self, false);
    else
        s_postpone (self);
}

static void
s_postpone (optimistic_t *self)
{
    self->waiting = (deferred_t) { .request = self->request, .then = s_try_again };
    gateway_postpone (self->request->gateway, &self->waiting);
    self->request->pending++;
}

static bool
s_claim (optimistic_t *self, uint64_t more_bytes)
{
    uint64_t bytes = s_held_bytes (self) + more_bytes, now = gateway_now (self->request->gateway);
    if (bytes < self->memory_wait.bytes) // It keeps what it has waited for
        bytes = self->memory_wait.bytes;
    if (!self->memory.since)
        self->memory.since = now;
    if (self->request->in_multi
        || working_memory_resize (s_memory (self), &self->memory, bytes, s_pool_bytes (self)))
        return true;
    self->memory_wait.bytes = bytes;
    self->memory_wait.since = now;
    self->memory_wait.count++;
    reservation_release (&self->reservation);
    read_set_free_values (&self->keys);
    exec_value_clear (&self->changes);
    s_postpone (self);
    return false;
}

bool
optimistic_claim_results (optimistic_t *self, uint64_t reply_bytes)
{
    const exec_value_t *changes = &self->changes;
    //  Slices take the place of the nodes that they were made from.
    uint64_t sliced_bytes = changes->costed_size - sooner (changes->costed_size, self->bytes);
    return s_claim (self, reply_bytes + (changes->slices ? sliced_bytes : changes->records.size));
}

bool
optimistic_try_claim (optimistic_t *self, uint64_t bytes)
{
    uint64_t total = s_held_bytes (self) + bytes;
    //  The script cannot wait, so it may take slightly more than is spare if another router does the same.
    if (total > self->memory.bytes && total > WORKING_MEMORY_SMALL
        && (total - self->memory.bytes > s_spare_bytes (self)
            || !working_memory_resize (s_memory (self), &self->memory, total, UINT64_MAX)))
        return false;
    self->bytes += bytes;
    return true;
}

bool
optimistic_try_claim_changes (optimistic_t *self, uint64_t bytes)
{
    uint64_t total = s_held_bytes (self) + S_CHANGE_COPIES * bytes;
    if (total <= self->memory.bytes
        || working_memory_resize (s_memory (self), &self->memory, total, s_pool_bytes (self)))
        return true;
    self->memory_wait.bytes = total;
    return false;
}

static uint32_t
s_default_limit (const optimistic_t *self, uint32_t reads)
{
    uint64_t round = self->memory.is_oversized
                         ? S_AMPLE_ROUND
                         : sooner (s_spare_bytes (self) / 4 + WORKING_MEMORY_SMALL / 2, S_AMPLE_ROUND);
    return round / reads < S_SMALLEST_READ ? S_SMALLEST_READ
                                           : (uint32_t) sooner (round / reads, S_AMPLE_READ);
}

bool
optimistic_claim_reads (optimistic_t *self, uint32_t first, uint32_t end, bool reserved)
{
    read_set_t *set = &self->keys;
    uint32_t reads = 0;
    uint64_t bytes = 0;
    for (uint32_t at = first; at < end; at++)
        reads += !set->keys[at].known && set->keys[at].reserved == reserved;
    //  A command within a script works on what the script has claimed.
    if (reads == 0 || self->request->in_multi)
        return true;
    set->default_limit = s_default_limit (self, reads);
    for (uint32_t at = first; at < end; at++)
        if (!set->keys[at].known && set->keys[at].reserved == reserved)
            bytes += read_set_limit (set, &set->keys[at]);
    return s_claim (self, bytes);
}
