//  command_rig: see command_rig.h.
//  SPDX-License-Identifier: MPL-2.0
#include "command_rig.h"

#include <stdarg.h>
#include <stdio.h>

#include "data/collections/collection.h"
#include "storage/maps/map.h"
#include "test.h"
#include "storage/companions/draft.h"

#define S_LINE_MAX 4096
#define S_WORD_MAX 200000
#define S_VALUE_MAX (1u << 20)

//  The buffers are static, so that the tests can make every allocation fail.
static uint8_t s_value[S_VALUE_MAX];
static char s_text[S_VALUE_MAX];

static bytes_t
s_expand (const char *word)
{
    static uint8_t s_word[S_WORD_MAX];
    if (word[0] == 0 || word[1] != '*' || word[2] == 0)
        return bytes_str (word);
    size_t size = strtoul (word + 2, NULL, 10);
    ck_assert_uint_le (size, sizeof s_word);
    return bytes_of (memset (s_word, word[0], size), size);
}

rig_request_t
rig_command_request (char *line)
{
    char *rest;
    uint32_t count = 0;
    for (const char *at = line; *at; at++)
        count += *at == ' ';
    const char *name = strtok_r (line, " ", &rest), *key = strtok_r (NULL, " ", &rest);
    const collection_command_t *command = collection_find (bytes_str (name));
    buf_t value = { .data = s_value, .room = sizeof s_value };
    wire_add_array (&value, count);
    wire_add_text (&value, name);
    for (const char *word; (word = strtok_r (NULL, " ", &rest));)
        wire_add_bytes (&value, s_expand (word));
    rig_request_t request = rig_words (command && command->access ? OP_UPDATE : OP_QUERY, key, NULL, "");
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&value) };
    return request;
}

answer_t
rig_command (rig_t *rig, const char *format, ...)
{
    char line[S_LINE_MAX];
    va_list args;
    va_start (args, format);
    ck_assert_int_lt (vsnprintf (line, sizeof line, format, args), sizeof line);
    va_end (args);
    rig_request_t request = rig_command_request (line);
    return rig_ask (rig, &request);
}

static void
s_print (mp_reader_t *reader, FILE *out)
{
    mp_reader_t peek = *reader;
    mp_token_t token;
    uint32_t count;
    if (mp_array (&peek, &count)) {
        *reader = peek;
        fputc ('[', out);
        for (uint32_t at = 0; at < count; at++) {
            fputs (at ? " " : "", out);
            s_print (reader, out);
        }
        fputc (']', out);
        return;
    }
    ck_assert (mp_next (reader, &token));
    if (token.kind == MP_NIL)
        fputs ("nil", out);
    else if (token.kind == MP_REAL)
        fprintf (out, "%g", token.real);
    else if (token.kind == MP_UINT || token.kind == MP_INT)
        fprintf (out, "%lld", (long long) token.integer);
    else
        (void) fwrite (token.bytes.data, 1, token.bytes.size, out);
}

const char *
answer_text (answer_t answer)
{
    if (answer.status != ZGRID_OK)
        return status_name ((int) answer.status);
    s_text[0] = 0;
    FILE *out = fmemopen (s_text, sizeof s_text, "w");
    mp_reader_t reader = mp_of (answer.value.bytes);
    if (answer.value.kind == VALUE_INT)
        fprintf (out, "%lld", (long long) answer.value.integer);
    else if (answer.value.kind == VALUE_BYTES)
        (void) fwrite (answer.value.bytes.data, 1, answer.value.bytes.size, out);
    else if (answer.value.kind == VALUE_REAL)
        fprintf (out, "%g", answer.value.real);
    else if (answer.value.kind == VALUE_TREE)
        s_print (&reader, out);
    else
        fputs ("nil", out);
    fclose (out);
    return s_text;
}

uint64_t
rig_companion_entries (rig_t *rig)
{
    uint64_t entries = 0;
    for (uint32_t actor = 0; actor < rig->actors; actor++) {
        storage_t *storage = rig->storage[actor];
        for (uint32_t local = 0; local < storage->local_partitions; local++) {
            const store_t *store = companion_store (storage, &storage->partitions[local], bytes_str ("m"));
            entries += store ? store_entries (store) : 0;
        }
    }
    return entries;
}
