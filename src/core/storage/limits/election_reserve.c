//  election_reserve: see election_reserve.h.
//  SPDX-License-Identifier: MPL-2.0
#include "election_reserve.h"

#include "storage/maps/cache_exemption.h"

//  Returns the election's lock, or NULL if the request is not an announcement.
static lock_t *
s_find_election (const op_context_t *call)
{
    const request_t *request = call->request;
    const options_t *options = &call->options;
    if (request->op != OP_PUT || !(options->given & OPT_fence) || !(options->given & (OPT_ex | OPT_px))
        || request->value.kind != VALUE_BYTES || request->value.bytes.size > ELECTION_VALUE_MAX)
        return NULL;
    lock_t *lock = locks_find (&call->partition->locks, request->map, request->key);
    return election_names_holder (lock, request->value.bytes) && lock->token == options->fence ? lock : NULL;
}

bool
election_is_announcement (const op_context_t *call)
{
    return s_find_election (call) != NULL;
}

bool
election_reserve_admit (const op_context_t *call)
{
    lock_t *lock = s_find_election (call);
    if (!lock)
        return false;
    const request_t *request = call->request;
    size_t needed = lock_bytes (request->map, request->key)
                    + slab_block_size (entry_size_for (request->key.size, request->value.bytes.size));
    if (needed <= lock->reserved)
        return true;
    size_t more = needed - lock->reserved, used = 0;
    for (uint32_t local = 0; local < call->storage->local_partitions; local++)
        used += call->storage->partitions[local].locks.reserved;
    if (used + more > ELECTION_RESERVE)
        return false;
    call->partition->locks.reserved += more;
    lock->reserved = (uint32_t) needed;
    return true;
}
