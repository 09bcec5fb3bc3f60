//  cmd_collection: the commands on one hash, list, set, sorted set or stream. Each is a single record, which
//  the primary parses and executes (data/collections/collection.h).
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "redis/connection/collection_reply.h"
#include "commands.h"

//  In a large collection, each element costs about as much as a whole command. Without a limit on the
//  elements in flight, other clients would queue behind a pipeline of hundreds of thousands.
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

static void
s_send (redis_request_t *request, const collection_command_t *command, bytes_t key, const bytes_t *args,
        uint32_t count)
{
    collection_command_id_t id = (collection_command_id_t) (command - collection_commands);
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
    if (count >= S_MANY_ARGS)
        request_set_weight (request, count);
    if (record.value.kind == VALUE_NIL)
        request_fail (request, REDIS_OOM);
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
