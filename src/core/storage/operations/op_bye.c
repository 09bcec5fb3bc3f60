//  op_bye: the operation BYE, which ends a session in one partition (replication 8).
//  SPDX-License-Identifier: MPL-2.0
#include "storage/writes/op_context.h"
#include "monitoring/statistics/stats.h"

//  The end of a session is recorded like any result, but with an ack that covers every request. An unknown
//  session is not recorded, so BYE cannot fill the memory. With `release`, the request's own ack is recorded
//  instead, and the session stays open.
void
op_bye (op_context_t *call)
{
    storage_t *self = call->storage;
    const options_t *options = &call->options;
    if (!(options->given & OPT_partition) || options->partition >= self->config.partitions) {
        call_malformed (call, "BYE needs a valid partition option");
        return;
    }
    if (options->partition % self->config.actors != self->config.index) {
        call_moved (call, (uint32_t) options->partition);
        return;
    }
    call->partition = &self->partitions[options->partition / self->config.actors];
    if (!call_admit (call))
        return;
    if (!call->has_session) {
        call_malformed (call, "BYE needs a session");
        return;
    }
    call->has_session = dedup_is_open (&call->partition->sessions, call->request_key.session);
    call->request_key.id = 0;
    bool ends = !(options->given & OPT_release);
    if (ends)
        call->request_key.ack = SESSION_ENDED;
    call->has_session = call->has_session && call->request_key.ack != 0;
    call->forgets_result = true;
    call->saw = call->partition->sequence;
    call_answer (call, ZGRID_OK, value_nil (), 0);
    call_finish (call);
    self->stats->sessions_ended += ends && call->partition->sequence != call->before;
}
