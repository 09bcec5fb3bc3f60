//  cmd_xgroup: XINFO, and the commands of consumer groups other than XREADGROUP. Each is a single record.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/connection/collection_reply.h"
#include "commands.h"

#define S_XINFO_ARGS 5 // One more than any subcommand has, so that the primary rejects a longer command

//  MessagePack has one kind of nil, but XPENDING's summary of nothing uses both kinds of RESP2.
static bool
s_write_empty_summary (resp_writer_t writer, value_t result)
{
    mp_reader_t reader = mp_of (result.bytes);
    uint32_t fields;
    uint64_t pending;
    if (result.kind != VALUE_TREE || !mp_array (&reader, &fields) || !mp_uint (&reader, &pending) || pending)
        return false;
    resp_write_array (writer, 4);
    resp_write_int (writer, 0);
    resp_write_nil (writer);
    resp_write_nil (writer);
    resp_write_nil_array (writer);
    return true;
}

//  The mark is the collection_shape_t.
static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    if (!collection_has_result (request, reply))
        return;
    if (request_command (request)->flags & COMMAND_READONLY)
        request_count_lookup (request, reply);
    resp_writer_t writer = request_writer (request);
    if (!s_write_empty_summary (writer, reply->value))
        collection_write (writer, reply->value, (collection_shape_t) mark);
    request_done (request);
}

static void
s_send (redis_request_t *request, collection_command_id_t command, const bytes_t *args, uint32_t count,
        collection_shape_t shape)
{
    buf_t *words = request_words (request);
    bytes_t key = request_arg (request, (uint32_t) request_command (request)->first);
    grid_request_t record = collection_record (request, command, key, args, count, words);
    //  Monitoring programs poll XINFO, which must not keep an idle stream alive.
    static const options_t peek = { .given = OPT_peek };
    record.options = command == COLLECTION_XINFO ? &peek : nullptr;
    if (record.value.kind == VALUE_NIL)
        request_fail (request, REDIS_OOM);
    else
        request_send (request, &record, s_replied, shape);
    buf_trim (words, REQUEST_WORDS_KEEP);
}

//  The primary knows a subcommand such as XGROUP|CREATE as XGROUP_CREATE.
static const collection_command_t *
s_find (const command_t *command)
{
    char name[sizeof "XGROUP_CREATECONSUMER"];
    size_t size = 0;
    for (; size < sizeof name && size < command->size; size++)
        name[size] = (char) (command->name[size] == '|' ? '_' : command->name[size]);
    return collection_find (bytes_of (name, size));
}

void
cmd_consumer_group (redis_request_t *request)
{
    const collection_command_t *command = s_find (request_command (request));
    uint32_t first = (uint32_t) request_command (request)->first + 1;
    s_send (request, (collection_command_id_t) (command - collection_commands),
            request_args (request) + first, request_count (request) - first, command->shape);
}

static void
s_send_xinfo (redis_request_t *request, collection_shape_t shape)
{
    bytes_t args[S_XINFO_ARGS] = { request_arg (request, 1) };
    uint32_t count = 1;
    for (; count < S_XINFO_ARGS && count + 2 < request_count (request); count++)
        args[count] = request_arg (request, count + 2);
    s_send (request, COLLECTION_XINFO, args, count, shape);
}

void
cmd_xinfo_stream (redis_request_t *request)
{
    s_send_xinfo (request, SHAPE_MAP);
}

void
cmd_xinfo_groups (redis_request_t *request)
{
    s_send_xinfo (request, SHAPE_PLAIN);
}

void
cmd_xinfo_help (redis_request_t *request)
{
    static const char *const lines[] = { "CONSUMERS <key> <group>",
                                         "    Describe the consumers of a group.",
                                         "GROUPS <key>",
                                         "    Describe the consumer groups of a stream.",
                                         "STREAM <key> [FULL [COUNT <count>]]",
                                         "    Describe a stream." };
    request_help (request, "XINFO", lines, sizeof lines / sizeof lines[0]);
}

void
cmd_xgroup_help (redis_request_t *request)
{
    static const char *const lines[] = { "CREATE <key> <group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]",
                                         "    Create a group that reads the entries after an ID.",
                                         "CREATECONSUMER <key> <group> <consumer>",
                                         "    Add a consumer to a group.",
                                         "DELCONSUMER <key> <group> <consumer>",
                                         "    Delete a consumer and forget its pending entries.",
                                         "DESTROY <key> <group>",
                                         "    Delete a group.",
                                         "SETID <key> <group> <id|$> [ENTRIESREAD <count>]",
                                         "    Make a group continue after an ID." };
    request_help (request, "XGROUP", lines, sizeof lines / sizeof lines[0]);
}
