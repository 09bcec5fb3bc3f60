//  cmd_sentinel_failover: SENTINEL FAILOVER, which hands the master's role to an in-sync replica.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CMD_SENTINEL_FAILOVER_H_INCLUDED
#define CMD_SENTINEL_FAILOVER_H_INCLUDED

#include "redis/connection/redis_request.h"

//  The caller has checked the master's name. The reply is sent when the handover is complete.
void
cmd_sentinel_failover (redis_request_t *request);

#endif
