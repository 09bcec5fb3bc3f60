//  cmd_bitfield: BITFIELD and BITFIELD_RO, which run at the key's primary (data/collections/bitfield.h).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <zgrid_error.h>

#include "data/collections/bitfield.h"
#include "redis/connection/collection_reply.h"
#include "commands.h"

static const char *
s_parse (const redis_request_t *request, bitfield_t *command)
{
    return bitfield_parse (command, request_args (request) + 2, request_count (request) - 2,
                           request_command (request)->flags & COMMAND_WRITE);
}

//  Executes the GET subcommands here, for a map whose primary cannot (collection_can_query_strings).
static void
s_read (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char room[24];
    bitfield_t command;
    buf_t *results = request_scratch (request);
    (void) mark;
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        request_fail_status (request, reply);
        return;
    }
    (void) s_parse (request, &command); // The arguments are valid, but request_keep has moved them
    buf_reset (results);
    bitfield_execute (&command, request_value (&reply->value, room), 0, results, NULL);
    if (results->failed) {
        request_fail (request, REDIS_OOM);
        return;
    }
    mp_reader_t reader = mp_of (buf_bytes (results));
    collection_write_next (request_writer (request), &reader);
    request_done (request);
}

void
cmd_bitfield (redis_request_t *request)
{
    bitfield_t command;
    const char *error = s_parse (request, &command);
    if (error) {
        char text[WIRE_ERROR_MAX];
        snprintf (text, sizeof text, "ERR %s", error);
        request_fail (request, text);
    } else if (command.size > request_config (request)->value_max)
        request_fail_long (request);
    else if (command.size)
        collection_send (request, COLLECTION_BITFIELD);
    else if (collection_can_query_strings (request))
        collection_send (request, COLLECTION_BITFIELD_RO);
    else if (request_keep (request))
        request_read (request, request_arg (request, 1), s_read, 0);
}

void
cmd_bitfield_ro (redis_request_t *request)
{
    cmd_bitfield (request);
}
