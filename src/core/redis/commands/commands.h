//  commands: the handler of each command in command.def.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMANDS_H_INCLUDED
#define COMMANDS_H_INCLUDED

#include "redis/connection/redis_request.h"

#define COMMAND(function, ...) void cmd_##function (redis_request_t *request);
#define CONTAINER(...)
#define ABSENT(...)
#include "redis/protocol/command.def"
#undef COMMAND
#undef CONTAINER
#undef ABSENT

//  Calls the handler of the request's command. A gateway gets this function with its configuration: scripts
//  and transactions execute commands in turn, and would otherwise depend on all handlers, their own included.
void
    commands_execute (redis_request_t *request);

//  cmd_many.c: sends one operation for each key from args[first] on, and replies with the number of keys that
//  succeeded. There must be at least one key.
void
    many_count (redis_request_t *request, op_t op, bytes_t map, uint32_t first);

//  cmd_tracking.c: replies OK to SELECT, after starting the events of the database if the connection tracks
//  keys.
void
    tracking_reply_to_select (redis_request_t *request);

//  cmd_scan.c: counts a map's keys as DBSIZE does, with these option flags. The caller adds up the replies,
//  of which there may be none. Returns false if an error was sent.
bool
    scan_send_size (redis_request_t *request, bytes_t map, option_set_t flags, redis_reply_fn *then,
                    uint64_t mark);

//  cmd_scan.c: returns false after sending an error if the map is protected or mirrored. The storage actors
//  check this too, but only after FLUSHALL may have emptied other maps.
bool
scan_may_destroy (redis_request_t *request, bytes_t map);

#endif
