//  session_replies: see session_replies.h.
//  SPDX-License-Identifier: MPL-2.0
#include "session_replies.h"

#include "monitoring/statistics/stats.h"
#include "storage/commit/replica_lock.h"
#include "storage/companions/job_lease.h"

#define S_ACK_RETRY_MS 20
#define S_SESSION_RETRY_MS 1000

//  A final refusal is recorded without its message. Returns false if the result is something else.
static bool
s_replay_refusal (op_context_t *call, bytes_t result)
{
    mp_reader_t reader = mp_of (result);
    reply_t reply;
    if (result.size > SESSION_RESULT_INLINE || wire_next_reply (&reader, &reply) != WIRE_RECORD
        || !session_records_refusal (reply.status))
        return false;
    wire_reply_error (call->out, call->request->id, reply.status,
                      reply.status == ZGRID_NOMEM ? "memory was full when the request was first sent"
                                                  : "the request exceeded a limit when it was first sent");
    return true;
}

void
session_replay (op_context_t *call, const request_done_t *done)
{
    call->storage->stats->deduplicated++;
    call->saw = done->seq;
    call->settled = true;
    if (done->result.size) {
        if (!s_replay_refusal (call, done->result))
            buf_add (call->out, done->result.data, done->result.size);
        return;
    }
    if (call->request->op == OP_LOCK || call->request->op == OP_TRYLOCK) {
        lock_replay (call, done->seq);
        return;
    }
    if (call->request->op == OP_TAKE) {
        lease_replay (call, done->seq);
        return;
    }
    meta_t meta = { .given = META_dropped };
    wire_reply (call->out, call->request->id, ZGRID_OK, value_nil (), done->seq, &meta);
}

//  The pause must be short, because clients also hold back their other requests for the key's slot meanwhile.
bool
session_refuse_full (op_context_t *call, refusal_t reason, const char *why)
{
    meta_t meta = refusal_meta (ZGRID_BUSY, reason, why);
    meta.given |= META_retry;
    meta.retry = reason == REFUSAL_NEEDS_ACK ? S_ACK_RETRY_MS : S_SESSION_RETRY_MS;
    call->storage->stats->busy++;
    call->status = ZGRID_BUSY;
    wire_reply (call->out, call->request->id, ZGRID_BUSY, value_nil (), 0, &meta);
    return false;
}
