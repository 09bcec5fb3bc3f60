//  cmd_replication: ROLE, WAIT, WAITAOF, and the sections of INFO that describe replication.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CMD_REPLICATION_H_INCLUDED
#define CMD_REPLICATION_H_INCLUDED

#include "redis/connection/redis_request.h"

//  Appends the lines of INFO that name this member's role, and its master or its replicas.
void
replication_describe_role (const redis_request_t *request, buf_t *out);

//  Appends the lines of a Sentinel's own section.
void
replication_describe_sentinel (const redis_request_t *request, buf_t *out);

#endif
