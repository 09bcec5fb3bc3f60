//  batch_format: see batch_format.h.
//  SPDX-License-Identifier: MPL-2.0
#include "batch_format.h"

#include <zgrid_error.h>

#include "base/text/args.h"
#include "base/timer_heap.h"

#define S_REQUEST_FIELDS 7
#define S_RESULT_FIELDS 8
#define S_LENGTH_MAX 100000000

value_t
batch_encode_request (const batch_request_t *request, buf_t *out)
{
    buf_reset (out);
    wire_add_array (out, S_REQUEST_FIELDS);
    wire_add_bytes (out, request->commands);
    wire_add_uint (out, request->protocol);
    wire_add_uint (out, request->seed);
    wire_add_uint (out, request->flags);
    wire_add_bytes (out, request->texts);
    wire_add_bytes (out, request->channels);
    wire_add_bytes (out, request->watched);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (out) };
}

bool
batch_decode_request (value_t value, batch_request_t *request)
{
    mp_reader_t reader = mp_of (value.bytes);
    uint32_t count;
    return value.kind == VALUE_TREE && mp_array (&reader, &count) && count == S_REQUEST_FIELDS
           && mp_bytes (&reader, &request->commands) && mp_uint (&reader, &request->protocol)
           && mp_uint (&reader, &request->seed) && mp_uint (&reader, &request->flags)
           && mp_bytes (&reader, &request->texts) && mp_bytes (&reader, &request->channels)
           && mp_bytes (&reader, &request->watched);
}

value_t
batch_encode_result (const batch_result_t *result, buf_t *out)
{
    buf_reset (out);
    wire_add_array (out, S_RESULT_FIELDS);
    wire_add_uint (out, result->count);
    wire_add_uint (out, result->hits);
    wire_add_uint (out, result->misses);
    wire_add_uint (out, result->log_count);
    wire_add_bytes (out, result->log);
    wire_add_bytes (out, result->replies);
    wire_add_bytes (out, result->errors);
    wire_add_bytes (out, result->messages);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (out) };
}

bool
batch_decode_result (value_t value, batch_result_t *result)
{
    mp_reader_t reader = mp_of (value.bytes);
    uint32_t count;
    return value.kind == VALUE_TREE && mp_array (&reader, &count) && count == S_RESULT_FIELDS
           && mp_uint (&reader, &result->count) && mp_uint (&reader, &result->hits)
           && mp_uint (&reader, &result->misses) && mp_uint (&reader, &result->log_count)
           && mp_bytes (&reader, &result->log) && mp_bytes (&reader, &result->replies)
           && mp_bytes (&reader, &result->errors) && mp_bytes (&reader, &result->messages);
}

//  Reads a line such as "$5". Returns the position after it, or NULL.
static inline const uint8_t *
s_read_length (const uint8_t *at, const uint8_t *end, uint8_t type, uint32_t *length_p)
{
    if (end - at < 4 || at[0] != type || at[1] < '0' || at[1] > '9')
        return NULL;
    uint32_t length = (uint32_t) (at[1] - '0');
    for (at += 2; *at != '\r'; at++) {
        if (*at < '0' || *at > '9' || length == 0 || length > S_LENGTH_MAX || end - at < 3)
            return NULL;
        length = length * 10 + (uint32_t) (*at - '0');
    }
    *length_p = length;
    return at[1] == '\n' ? at + 2 : NULL;
}

static batch_kind_t
s_kind (bytes_t name)
{
    if (name.size < 4)
        return BATCH_PLAIN;
    switch (name.data[1] | 0x20) {
        case 'u':
            return word_is (name, "MULTI") ? BATCH_MULTI : BATCH_PLAIN;
        case 'x':
            return word_is (name, "EXEC") ? BATCH_EXEC : BATCH_PLAIN;
        case 'v':
            return word_is (name, "EVALSHA") || word_is (name, "EVAL") || word_is (name, "EVALSHA_RO")
                           || word_is (name, "EVAL_RO")
                       ? BATCH_SCRIPT
                       : BATCH_PLAIN;
        default:
            return BATCH_PLAIN;
    }
}

bool
batch_next_command (bytes_t *input, batch_command_t *command)
{
    if (input->size == 0)
        return false;
    uint32_t count, size;
    const uint8_t *end = input->data + input->size, *at = s_read_length (input->data, end, '*', &count);
    if (!at || count == 0 || count > command->capacity)
        return false;
    for (uint32_t arg = 0; arg < count; arg++) {
        at = s_read_length (at, end, '$', &size);
        if (!at || (size_t) (end - at) < size + 2)
            return false;
        command->args[arg] = bytes_of (at, size);
        at += size + 2;
    }
    command->count = count;
    command->kind = s_kind (command->args[0]);
    *input = bytes_of (at, (size_t) (end - at));
    return true;
}

bytes_t
batch_next_reply (bytes_t *input)
{
    const bytes_t start = *input;
    for (int64_t left = 1; left > 0 && input->size; left--) {
        const uint8_t type = input->data[0], *line_end = memchr (input->data, '\r', input->size);
        size_t size = line_end ? (size_t) (line_end - input->data) : input->size;
        int64_t length;
        if (size && word_int (bytes_of (input->data + 1, size - 1), &length) && length >= 0) {
            if (type == '$' || type == '=')
                size += (size_t) length + 2;
            else if (type == '*' || type == '~' || type == '%')
                left += type == '%' ? 2 * length : length;
        }
        *input = bytes_after (*input, sooner (size + 2, input->size));
    }
    return bytes_of (start.data, start.size - input->size);
}

unsigned
batch_find_script (const batch_command_t *command, const script_texts_t *texts, script_step_t *step)
{
    const bytes_t *args = command->args, name = args[0];
    int64_t keys;
    if (command->count < 3 || !word_int (args[2], &keys) || keys < 0 || keys > command->count - 3)
        return ZGRID_MALFORMED;
    *step = (script_step_t) { .args = args,
                              .count = command->count,
                              .is_script = true,
                              .reads = name.data[name.size - strlen ("_RO")] == '_',
                              .keys_count = (uint32_t) keys };
    if (name.size > strlen ("EVAL") && name.data[strlen ("EVAL")] != '_')
        return script_texts_find (texts, args[1], &step->source, step->id) ? ZGRID_OK : ZGRID_NOTFOUND;
    step->source = args[1];
    if (script_texts_recognize (texts, step->source, step->id))
        return ZGRID_OK;
    char id[SCRIPT_ID_SIZE + 1];
    bytes_t stored;
    script_id (step->source, step->id);
    return script_texts_find (texts, bytes_str (step->id), &stored, id) ? ZGRID_OK : ZGRID_NOTFOUND;
}
