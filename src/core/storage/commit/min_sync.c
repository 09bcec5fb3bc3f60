//  min_sync: see min_sync.h.
//  SPDX-License-Identifier: MPL-2.0
#include "min_sync.h"

#include "data/partition/intent.h"

//  Finds the strictest map of an EXEC and of the intent that it prepares. Returns true if it ends an intent.
static bool
s_inspect_exec (const view_t *view, bytes_t value, strictest_map_t *strictest)
{
    mp_reader_t reader = mp_of (value);
    intent_list_t conditions, records;
    uint32_t count;
    if (!mp_array (&reader, &count) || !intent_read_list (&reader, &conditions)
        || !intent_read_list (&reader, &records))
        return false;
    intent_find_strictest_map (view, conditions.bytes, records.bytes, VIEW_COPIES_MAX, strictest);

    request_t first;
    intent_t intent;
    reader = mp_of (records.bytes);
    if (wire_next_request (&reader, &first) != WIRE_RECORD || !bytes_equal (first.map, intent_map ()))
        return false;
    if (!intent_of_preparation (&first, &intent))
        return true;
    intent_find_strictest_map (view, intent.conditions.bytes, intent.records.bytes, VIEW_COPIES_MAX,
                               strictest);
    return false;
}

void
min_sync_check_reply (op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    const request_t *request = call->request;
    strictest_map_t strictest = { .min_sync = 1 };
    bool ends_intent = false;
    if (min_sync_is_trivial (call->storage, call->partition) || call->out->failed
        || LEFT_OUT (min_sync_reply))
        return;
    if (request->op == OP_EXEC && request->value.kind == VALUE_TREE)
        ends_intent = s_inspect_exec (view, request->value.bytes, &strictest);
    else if (call->options.given & OPT_into)
        strictest.min_sync = view_min_sync (view, call->options.into);
    if (call->partition->primary.others_count + 1U >= strictest.min_sync && !min_sync_lacks_floor (call))
        return;
    call->out->size = call->out_at;
    if (ends_intent)
        call_refuse_for (call, REFUSAL_ENDED_BELOW_MIN_SYNC);
    else
        call_refuse (call, ZGRID_MAYBE, "the write has fewer replicas than min_sync requires");
}
