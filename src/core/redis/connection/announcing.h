//  announcing: tells which commands may announce data that earlier commands of a pipeline have written, such
//  as the push of a job. They must not run if one of those was refused (command_order.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ANNOUNCING_H_INCLUDED
#define ANNOUNCING_H_INCLUDED

#include "redis_request.h"

//  False for reads, deletions, plain writes, and commands on an AP map. EXEC is judged by the connection's
//  queue. `count` may be 0 if the arguments are gone.
bool
command_may_announce (const redis_connection_t *connection, const command_t *command, const bytes_t *args,
                      uint32_t count);

#endif
