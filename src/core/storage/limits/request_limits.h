//  request_limits: decides where limits.key_max and limits.value_max apply. They keep new data out, but never
//  stand between a client and data that the cluster has already accepted (ADR 106).
//  SPDX-License-Identifier: MPL-2.0
#ifndef REQUEST_LIMITS_H_INCLUDED
#define REQUEST_LIMITS_H_INCLUDED

#include "storage/maps/accepted_sizes.h"
#include "storage/requests/call.h"

//  For a key that exceeds limits.key_max: true if the request cannot create it, or must not be refused.
bool
request_limits_excuse_key (const op_context_t *call, const request_t *request);

//  True if the size of the request's key is allowed.
static inline bool
request_limits_allow_key (const op_context_t *call, const request_t *request)
{
    return request->key.size <= call->storage->config.key_max || request_limits_excuse_key (call, request);
}

//  For a value that exceeds limits.value_max: true if the call only moves or removes it, or finishes a
//  transaction.
bool
request_limits_excuse_value (const op_context_t *call, uint64_t size);

//  True if the call may store a value or element of this size.
static inline bool
request_limits_allow_value (const op_context_t *call, uint64_t size)
{
    return size <= call->storage->config.value_max || request_limits_excuse_value (call, size);
}

//  The most that all of the call's changes may add up to, apart from the log entry's slack.
uint64_t
request_limits_changes_max (const op_context_t *call);

#endif
