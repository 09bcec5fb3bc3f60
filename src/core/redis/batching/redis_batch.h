//  redis_batch: executes a connection's consecutive commands as one request (ADR 93). Those for one
//  partition go to its primary in a RUN. Those for several are *merged* into one transaction (ADR 127).
//
//  The commands stay in the input buffer until their outcome is known. If the batch is declined, the
//  connection simply continues with them one by one.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BATCH_H_INCLUDED
#define BATCH_H_INCLUDED

#include "redis/gateway/gateway.h"

//  For gateway_config_t. The connection must have no unanswered command. Returns false if its next command
//  has to run alone.
bool
redis_batch_start (redis_connection_t *connection);

#endif
