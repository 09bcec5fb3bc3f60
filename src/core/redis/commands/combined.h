//  combined: commands on several collections, such as LMOVE and ZRANGESTORE. Each runs like a script, in a
//  sandbox (evaluation.h), where it is a short sequence of commands on single keys.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMBINED_H_INCLUDED
#define COMBINED_H_INCLUDED

#include "redis/connection/collection_reply.h"

//  True in a sandbox. Otherwise it starts an evaluation that calls the handler again in one.
bool
combined_enter (redis_request_t *request);
//  Executes a command at once. The result is valid until the next call. False: the error was sent.
bool
combined_call (redis_request_t *request, collection_command_id_t command, bytes_t key, const bytes_t *args,
               uint32_t count, value_t *result);

//  Reads LEFT or RIGHT from two arguments. False: an error was sent.
bool
combined_read_ends (redis_request_t *request, bool *from_left_p, bool *to_left_p);
//  Executes LMOVE on the first two keys, in a sandbox.
void
combined_move (redis_request_t *request, bool from_left, bool to_left);

#endif
