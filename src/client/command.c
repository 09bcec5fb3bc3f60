//  command: runs a command on a collection, and decodes its result.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_collection.h>

#include "client/transport/client_impl.h"
#include "protocol/command_name.h"

op_t
command_encode (buf_t *out, const zgrid_bytes_t *words, size_t count)
{
    bool valid = words && count && count <= UINT32_MAX;
    for (size_t at = 0; valid && at < count; at++)
        valid = words[at].data || words[at].size == 0;
    op_t op = valid ? command_name_operation (request_bytes (words[0])) : OP_NONE;
    if (op == OP_NONE)
        return op;
    wire_add_array (out, (uint32_t) count);
    for (size_t at = 0; at < count; at++)
        wire_add_bytes (out, request_bytes (words[at]));
    return op;
}

//  Takes the elements of arrays from *unused. The protocol's decoder has already limited the depth.
static bool
s_decode (mp_reader_t *reader, zgrid_reply_t *reply, zgrid_reply_t **unused) // NOLINT(misc-no-recursion)
{
    mp_token_t token;
    *reply = (zgrid_reply_t) { .type = ZGRID_REPLY_NIL };
    if (!mp_next (reader, &token))
        return false;
    if (token.kind == MP_INT)
        *reply = (zgrid_reply_t) { .type = ZGRID_REPLY_INTEGER, .integer = token.integer };
    else if (token.kind == MP_REAL)
        *reply = (zgrid_reply_t) { .type = ZGRID_REPLY_REAL, .real = token.real };
    else if (token.kind == MP_BYTES)
        *reply = (zgrid_reply_t) { .type = ZGRID_REPLY_BYTES,
                                   .bytes = { token.bytes.data, token.bytes.size } };
    else if (token.kind == MP_ARRAY) {
        zgrid_reply_t *elements = *unused;
        size_t count = (size_t) token.integer;
        *reply = (zgrid_reply_t) { .type = ZGRID_REPLY_ARRAY, .elements = elements, .count = count };
        *unused += count;
        for (size_t at = 0; at < count; at++)
            if (!s_decode (reader, &elements[at], unused))
                return false;
    }
    return reply->type != ZGRID_REPLY_NIL || token.kind == MP_NIL;
}

int
command_decode (const zgrid_entry_t *entry, bool is_encoded, buf_t *memory, zgrid_reply_t *reply)
{
    if (!is_encoded) {
        int type = entry->value.data  ? ZGRID_REPLY_BYTES
                   : entry->has_value ? ZGRID_REPLY_INTEGER
                                      : ZGRID_REPLY_NIL;
        *reply = (zgrid_reply_t) { .type = type, .integer = entry->integer, .bytes = entry->value };
        return ZGRID_OK;
    }
    mp_reader_t reader = mp_of (request_bytes (entry->value)), counter = reader;
    size_t count = 0;
    for (mp_token_t token; mp_next (&counter, &token);)
        count++;
    buf_trim (memory, CLIENT_COPY_MAX);
    buf_reset (memory);
    if (!buf_reserve (memory, count * sizeof *reply))
        return ZGRID_NOMEM;
    zgrid_reply_t *unused = (zgrid_reply_t *) (void *) memory->data;
    return s_decode (&reader, reply, &unused) ? ZGRID_OK : ZGRID_WRONGTYPE;
}

int
zgrid_client_command (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *words,
                      size_t count, const zgrid_options_t *options, zgrid_reply_t *reply)
{
    buf_t encoded = BUF_INIT;
    op_t op = command_encode (&encoded, words, count);
    if (reply)
        *reply = (zgrid_reply_t) { .type = ZGRID_REPLY_NIL };
    if (op == OP_NONE)
        return client_fail (self, ZGRID_MALFORMED, "command", bytes_str (map), COMMAND_INVALID);
    bytes_t name = request_bytes (key);
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&encoded) };
    record_t record = { op, bytes_str (map), &name, &value, NULL };
    zgrid_entry_t entry = entry_of (ZGRID_NOMEM);
    int status = encoded.failed ? ZGRID_NOMEM : call_run_as (self, record, options, &entry, !reply);
    buf_clear (&encoded);
    if (status == ZGRID_OK && reply) {
        status = command_decode (&entry, self->is_encoded, &self->listed, reply);
        reply->version = entry.version;
    }
    //  The other errors already have their message.
    if (status == ZGRID_MISMATCH || status == ZGRID_NOMEM || status != entry.status)
        return client_fail (self, status, op_info (op)->name, record.map, entry.error);
    return status;
}
