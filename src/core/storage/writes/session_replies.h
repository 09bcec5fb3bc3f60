//  session_replies: answers a request that must not be executed, because it is a retry or its session is full
//  (replication 8).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SESSION_REPLIES_H_INCLUDED
#define SESSION_REPLIES_H_INCLUDED

#include "storage/requests/call.h"

//  These refusals depend on the stored data, so a later duplicate of the request might succeed. Clients do
//  not retry them, unlike BUSY or UNAVAILABLE.
static inline bool
session_records_refusal (unsigned status)
{
    return status == ZGRID_NOMEM || status == ZGRID_TOOBIG;
}

//  Repeats the recorded result. Like the first reply, it is sent after the commit.
void
session_replay (op_context_t *call, const request_done_t *done);

//  Replies with BUSY, and returns false.
bool
session_refuse_full (op_context_t *call, refusal_t reason, const char *why);

#endif
