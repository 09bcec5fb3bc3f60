//  range_removal: removes a range from a sorted set that is too large to be changed by one log entry. The
//  command runs again in a sandbox, which only finds the ranks and commits their removal in slices.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RANGE_REMOVAL_H_INCLUDED
#define RANGE_REMOVAL_H_INCLUDED

#include "collection_reply.h"

//  True for ZREMRANGEBYRANK and its relatives.
bool
range_removal_covers (collection_command_id_t command);

//  Executes the request, which must be the only one in its sandbox.
void
range_removal_run (redis_request_t *request, collection_command_id_t command);

#endif
