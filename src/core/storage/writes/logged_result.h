//  logged_result: chooses what the log holds of a large result (replication 8).
//
//  The primary keeps the whole result. But sending it to every replica and disk would make a GETDEL as slow
//  as a PUT of the same value, and would hold up the partition's other writes on a thin link.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOGGED_RESULT_H_INCLUDED
#define LOGGED_RESULT_H_INCLUDED

#include "storage/requests/call.h"

#define LOGGED_RESULT_OVERHEAD 8 // The log takes at most this many bytes more than the result has

//  Adds the session's part to the call's open log entry, for a result that is large but holds no popped
//  element. The entry must have room for the result itself.
void
logged_result_add (op_context_t *call, bytes_t result);

//  True if the operation writes anything other than a TTL.
bool
logged_result_may_overwrite (unsigned op);

#endif
