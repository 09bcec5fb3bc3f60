//  exec_guards: see operations.h.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/gate/claims.h"
#include "operations.h"

static bool
s_check (op_context_t *call, const request_t *guard, uint64_t *retry)
{
    const request_t *asked = call->request;
    request_t record = *guard;
    record.id = asked->id; // A refusal answers the whole transaction
    call->request = &record;
    bool passes = record.op == OP_HELD      ? call_check_holder (call)
                  : record.op == OP_OUTCOME ? call_check_outcome (call)
                                            : claims_request (call, retry);
    call->request = asked;
    call->saw = call->partition->sequence;
    return passes;
}

bool
exec_check_guards (op_context_t *call, const exec_item_t *records, uint32_t count)
{
    uint64_t retry = 0;
    if (call->decided)
        return call_reserve_outcomes (call, records, count);
    for (uint32_t at = 0; at < count; at++)
        if (op_has_trait (records[at].request.op, TRAIT_GUARD)
            && !s_check (call, &records[at].request, &retry))
            return false;
    //  The keys of a partition are claimed together, so that two claimants cannot wait for each other.
    if (retry)
        return call_again (call, retry);
    for (uint32_t at = 0; at < count; at++)
        if (records[at].request.op == OP_CLAIM)
            claims_grant (call, &records[at].request);
    return true;
}
