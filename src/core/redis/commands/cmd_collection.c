//  cmd_collection: the commands on one hash, list, set, sorted set or stream. Each is a single record, which
//  the primary parses and executes (collection/collection.h).
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "collection_reply.h"
#include "commands.h"
#include "redis/connection/gateway_impl.h"

//  mark: the collection_shape_t.
static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    if (!collection_has_result (request, reply))
        return;
    if (request->command->flags & COMMAND_READONLY)
        ++*(reply->version ? &request->gateway->stats.hits : &request->gateway->stats.misses);
    collection_write (request_writer (request), reply->value, (collection_shape_t) mark);
    request_done (request);
}

static void
s_send (redis_request_t *request, const collection_command_t *command, bytes_t key, const bytes_t *args,
        uint32_t count)
{
    if (!collection_is_available (request))
        return;
    grid_request_t record = collection_record (request,
                                               (collection_command_id_t) (command - collection_commands), key,
                                               args, count, &request->gateway->words);
    if (record.value.kind == VALUE_NIL)
        request_fail (request, REDIS_OOM);
    else
        request_send (request, &record, s_replied,
                      command->shape == SHAPE_COUNTED && !count ? SHAPE_PLAIN : command->shape);
}

void
cmd_collection (redis_request_t *request)
{
    gateway_t *gateway = request->gateway;
    s_send (request, collection_find (bytes_of (request->command->name, request->command->size)),
            request->args[1], request->args + 2, request->count - 2);
    buf_trim (&gateway->words, GATEWAY_OUTPUT_PAUSE);
}

void
cmd_xinfo_stream (redis_request_t *request)
{
    if (request->count > 3)
        request_fail (request, "ERR zgrid does not support XINFO STREAM with FULL");
    else
        s_send (request, &collection_commands[COLLECTION_XINFO], request->args[2], request->args + 1, 1);
}

void
cmd_xinfo_help (redis_request_t *request)
{
    static const char *const lines[] = { "STREAM <key>", "    Describe a stream." };
    request_help (request, "XINFO", lines, sizeof lines / sizeof lines[0]);
}
