//  cmd_collection: the commands on one hash, list, set, sorted set or stream. Each is a single record, which
//  the primary parses and executes (collection/collection.h).
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "redis/connection/collection_reply.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_impl.h"
#include "commands.h"

#define S_MANY_ARGS 16 // From here on, a command also counts toward gateway.pipeline by its size

//  mark: the collection_shape_t.
static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    if (!collection_has_result (request, reply))
        return;
    if (request_command (request)->flags & COMMAND_READONLY)
        request_count_lookup (request, &(reply_t) { .status = reply->version ? ZGRID_OK : ZGRID_NOTFOUND });
    collection_write (request_writer (request), reply->value, (collection_shape_t) mark);
    request_done (request);
}

//  mark: the command's weight in the upper half, and the shape in the lower.
static void
s_replied_to_many (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    request_connection (request)->requests_max += (int32_t) (mark >> 32);
    s_replied (request, reply, (uint32_t) mark);
}

//  In a large collection, each element costs about as much as a whole command. Without a limit on the
//  elements in flight, other clients would queue behind a pipeline of hundreds of thousands.
static void
s_send_many (redis_request_t *request, const grid_request_t *record, collection_shape_t shape, uint32_t count)
{
    redis_connection_t *connection = request_connection (request);
    uint32_t most = request_gateway (request)->config.requests_max;
    uint64_t weight = count < most ? count : most;
    if (request_in_multi (request) || request_gateway (request)->port.call_collection
        || connection->requests_max <= 0)
        request_send (request, record, s_replied, shape);
    else if (request_send (request, record, s_replied_to_many, weight << 32 | shape))
        connection->requests_max -= (int32_t) weight;
}

static void
s_send (redis_request_t *request, const collection_command_t *command, bytes_t key, const bytes_t *args,
        uint32_t count)
{
    collection_command_id_t id = (collection_command_id_t) (command - collection_commands);
    if (!collection_is_available (request)
        || !collection_allows_form (request, collection_newer_form (id, args, count)))
        return;
    bool has_options = (int64_t) count + 2 > -command->arity;
    collection_shape_t shape = command->shape == SHAPE_COUNTED && !has_options ? SHAPE_PLAIN : command->shape;
    if (request_is_in_place (request) && command->type != COLLECTION_STRING) {
        reply_t reply;
        if (request_call_collection (request, id, key, args, count, &reply)
            || request_fail (request, REDIS_OOM))
            s_replied (request, &reply, shape);
        return;
    }
    grid_request_t record = collection_record (request, id, key, args, count, request_words (request));
    if (record.value.kind == VALUE_NIL)
        request_fail (request, REDIS_OOM);
    else if (count >= S_MANY_ARGS)
        s_send_many (request, &record, shape, count);
    else
        request_send (request, &record, s_replied, shape);
}

void
collection_send (redis_request_t *request, collection_command_id_t command)
{
    buf_t *words = request_words (request);
    s_send (request, &collection_commands[command], request_arg (request, 1), request_args (request) + 2,
            request_count (request) - 2);
    buf_trim (words, REQUEST_WORDS_KEEP);
}

void
cmd_collection (redis_request_t *request)
{
    const command_t *command = request_command (request);
    const collection_command_t *found = collection_find (bytes_of (command->name, command->size));
    collection_send (request, (collection_command_id_t) (found - collection_commands));
}
