//  message: see message.h.
//  SPDX-License-Identifier: MPL-2.0
#include "message.h"

#include <zgrid_error.h>

#include "topic.h"

#define S_FIELDS 4

void
message_add (buf_t *out, const message_t *message)
{
    if (out->size == 0)
        wire_begin (out);
    wire_add_array (out, S_FIELDS);
    wire_add_uint (out, message->publisher);
    wire_add_bytes (out, message->channel);
    wire_add_uint (out, message->number);
    wire_add_bytes (out, message->message);
}

bool
message_open (bytes_t body, mp_reader_t *reader)
{
    return wire_open (body, reader);
}

bool
message_next (mp_reader_t *reader, message_t *message, bool *broken)
{
    uint32_t count = 0;
    *broken = false;
    if (mp_at_end (reader))
        return false;
    *broken = !mp_array (reader, &count) || count != S_FIELDS || !mp_uint (reader, &message->publisher)
              || !mp_bytes (reader, &message->channel) || !mp_uint (reader, &message->number)
              || !mp_bytes (reader, &message->message);
    return !*broken;
}

unsigned
message_check (const request_t *request, uint64_t message_max, bool own, const char **why)
{
    *why = request->fault;
    if (request->faulty)
        return request->faulty;
    *why = "the channel name must be 1 to 4,096 bytes long, with no NUL bytes";
    if (!request->has_key || !topic_name_valid (request->key))
        return ZGRID_MALFORMED;
    *why = "the message is longer than pubsub.message_max";
    if (request->value.kind == VALUE_ATTACHED)
        return ZGRID_TOOBIG;
    if (request->value.kind == VALUE_BYTES && request->value.bytes.size > message_max)
        return ZGRID_TOOBIG;
    *why = "the message must be a byte string";
    if (request->value.kind != VALUE_BYTES)
        return ZGRID_MALFORMED;
    *why = "channels that start with " PUBSUB_OWN " are reserved for the server";
    size_t size = strlen (PUBSUB_OWN);
    if (!own && request->key.size >= size && memcmp (request->key.data, PUBSUB_OWN, size) == 0)
        return ZGRID_DENIED;
    return ZGRID_OK;
}
