//  entry_ttl: see entry_ttl.h.
//  SPDX-License-Identifier: MPL-2.0
#include "entry_ttl.h"

//  A sandbox stores a pending TTL as this deadline plus the number of its transaction, so that it follows the
//  entry through writes and renames like any other. Real deadlines are lower by the decades since 1970.
#define S_PENDING ((uint64_t) INT64_MAX - UINT32_MAX)

uint64_t
call_usual_deadline (const op_context_t *call)
{
    const pending_ttl_t *pending = call->storage->sandbox.pending_ttl;
    const view_t *view = call->storage->cluster.view;
    if (pending)
        return pending->ttl ? S_PENDING + pending->transaction : 0;
    if (call->options.given & OPT_mirror) // It gives each entry the source's TTL, or none
        return 0;
    uint64_t ttl = call->map ? call->map->ttl : view ? view_map (view, call->request->map)->ttl : 0;
    return ttl ? call_deadline_after (call, ttl) : 0;
}

uint64_t
call_kept_deadline (const op_context_t *call)
{
    return call->place.entry ? entry_deadline (call->place.entry) : call_usual_deadline (call);
}

bool
call_write_deadline (op_context_t *call, uint64_t *deadline, bool *past)
{
    ttl_source_t source = entry_ttl_source (call->request->op, call->options.given,
                                            call->place.entry != NULL);
    //  A TTL in the options must be valid even if it does not apply.
    if (call->options.given & OPT_TTLS && !call_deadline (call, 0, deadline, past))
        return false;
    if (source == TTL_FROM_OPTIONS)
        return true;
    call->options.given &= ~(option_set_t) OPT_TTLS; // Otherwise the key event would report a new TTL
    *deadline = source == TTL_FROM_ENTRY ? entry_deadline (call->place.entry) : call_usual_deadline (call);
    *past = false;
    return true;
}

bool
call_ttl_is_pending (const op_context_t *call)
{
    const pending_ttl_t *pending = call->storage->sandbox.pending_ttl;
    return pending && entry_deadline (call->place.entry) == S_PENDING + pending->transaction;
}

uint64_t
call_final_deadline (const op_context_t *call)
{
    const pending_ttl_t *pending = call->storage->sandbox.pending_ttl;
    uint64_t deadline = entry_deadline (call->place.entry);
    if (!pending || deadline < S_PENDING)
        return deadline;
    return pending->ttl ? call->moment.now + pending->ttl : 0;
}
