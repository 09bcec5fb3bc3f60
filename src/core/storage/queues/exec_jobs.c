//  exec_jobs: see exec_jobs.h.
//  SPDX-License-Identifier: MPL-2.0
#include "exec_jobs.h"

#include "storage/companions/job_lease.h"
#include "job_schedule.h"

static bool
s_check_ack (op_context_t *call)
{
    lease_address_t address;
    job_lease_t lease;
    uint64_t receipt;
    if (!lease_parse_receipt (call->request->value, &receipt))
        return call_malformed (call, "the value must be a receipt from TAKE");
    return lease_find (call, &address, receipt, &lease)
           || call_refuse (call, ZGRID_NOTFOUND,
                           "the job's lease has ended, so the transaction was not executed");
}

static bool
s_check_list (op_context_t *call, const request_t *list)
{
    call_turn_to (call, list);
    return call_may_hold_jobs (call)
           || call_refuse (call, ZGRID_WRONGTYPE, "the key of a queue holds another type than a list");
}

static bool
s_check_push (op_context_t *call, const request_t *push)
{
    request_t schedule;
    return s_check_list (call, push)
           && (!options_delay (&call->options)
               || (job_schedule_request (call, push, &schedule) && s_check_list (call, &schedule)));
}

bool
exec_check_jobs (op_context_t *call, const exec_item_t *records, uint32_t count)
{
    const request_t *asked = call->request;
    bool is_valid = true;
    for (uint32_t at = 0; is_valid && at < count; at++) {
        request_t record = records[at].request;
        const char *why;
        //  A push with a cause is a step of RENAME or COPY, whose earlier records replace the present value.
        bool is_push = record.op == OP_UPDATE && options_decode (record.options, &call->options, &why)
                       && (call->options.given & (OPT_queue | OPT_cause)) == OPT_queue;
        if (!is_push && record.op != OP_ACK)
            continue;
        record.id = asked->id; // A refusal answers the whole transaction
        call->request = &record;
        call->saw = call->partition->sequence;
        is_valid = call_has_collections (call)
                   && (is_push ? s_check_push (call, &record) : s_check_ack (call));
        call->request = asked;
    }
    return is_valid;
}
