//  row_change: see row_change.h.
//  SPDX-License-Identifier: MPL-2.0
#include "row_change.h"

#include "base/msgpack_reader.h"
#include "base/text/decimal.h"
#include "protocol/wire.h"

enum { S_FALSE = 0xc2, S_TRUE = 0xc3, S_ARRAY_32 = 0xdd }; // MessagePack

static bool
s_is_increment (bytes_t command)
{
    return bytes_strip_prefix (&command, "HINCRBY");
}

//  A history that was loaded from disk can have notes of increments without their results.
static bool
s_lacks_result (const hash_note_t *note)
{
    mp_reader_t reader = mp_of (note->commands);
    uint32_t count;
    bytes_t command;
    return note->result.size == 0 && mp_array (&reader, &count) && mp_array (&reader, &count)
           && mp_bytes (&reader, &command) && s_is_increment (command);
}

bool
hash_note_read (const history_change_t *change, hash_note_t *note)
{
    bytes_t type, name, value, fields = history_split_note (change->value, &type);
    if (change->kind != HISTORY_COLLECTION || !bytes_is (type, "hash"))
        return false;
    *note = (hash_note_t) { .is_partial = false };
    mp_reader_t reader = mp_of (fields);
    uint32_t count = 0;
    for ((void) mp_map (&reader, &count); count && mp_bytes (&reader, &name) && mp_raw (&reader, &value);
         count--) {
        if (bytes_is (name, "commands"))
            note->commands = value;
        else if (bytes_is (name, "result"))
            note->result = value;
        else if (bytes_is (name, "previous"))
            note->flags.reset = value.data[0] == 0;
        else if (bytes_is (name, "owned"))
            note->flags.owned = value.data[0] == S_TRUE;
        else if (bytes_is (name, "loading"))
            note->flags.loading = value.data[0] == S_TRUE;
    }
    note->has_commands = note->commands.size != 0;
    if (note->has_commands && s_lacks_result (note))
        note->commands.size = 0;
    note->is_partial = note->commands.size == 0;
    return true;
}

bytes_t
hash_note_of_owned_table (void)
{
    static const uint8_t note[] = { 'h', 'a', 's', 'h', 0, 0x81, 0xa5, 'o', 'w', 'n', 'e', 'd', S_TRUE };
    return bytes_of (note, sizeof note);
}

static void
s_add_flag (buf_t *out, const char *name, bool is_set)
{
    wire_add_text (out, name);
    buf_add (out, &(uint8_t) { is_set ? S_TRUE : S_FALSE }, 1);
}

size_t
row_change_begin (buf_t *out, row_flags_t flags)
{
    static const uint8_t array[1 + sizeof (uint32_t)] = { S_ARRAY_32 };
    buf_reset (out);
    wire_add_map (out, 4);
    s_add_flag (out, "reset", flags.reset);
    s_add_flag (out, "owned", flags.owned);
    s_add_flag (out, "loading", flags.loading);
    wire_add_text (out, "rows");
    buf_add (out, array, sizeof array);
    return out->size;
}

void
row_change_end (buf_t *out, size_t begin, uint32_t rows)
{
    uint32_t count = htobe32 (2 * rows);
    if (!out->failed)
        memcpy (out->data + begin - sizeof count, &count, sizeof count);
}

static void
s_add_result (buf_t *out, bytes_t result)
{
    char digits[sizeof "-9223372036854775808"];
    mp_reader_t reader = mp_of (result);
    mp_token_t token = { .kind = MP_NIL };
    (void) mp_next (&reader, &token);
    wire_add_bytes (out, token.kind == MP_BYTES
                             ? token.bytes
                             : bytes_of (digits, decimal_print_int (token.integer, digits)));
}

//  Returns the number of rows. Apart from HDEL and the increments, all commands set pairs of fields and
//  values, because an HSETNX that changes nothing has no note.
static uint32_t
s_add_command (buf_t *out, mp_reader_t *reader, bytes_t result)
{
    uint32_t words, rows = 0;
    bytes_t command, field, value;
    if (!mp_array (reader, &words) || words == 0 || !mp_bytes (reader, &command))
        return 0;
    uint32_t step = bytes_is (command, "HDEL") ? 1 : 2;
    for (words--; words >= step && mp_bytes (reader, &field) && (step == 1 || mp_bytes (reader, &value));
         words -= step, rows++) {
        wire_add_bytes (out, field);
        if (step == 1)
            wire_add_nil (out);
        else if (s_is_increment (command))
            s_add_result (out, result);
        else
            wire_add_bytes (out, value);
    }
    return rows;
}

void
row_change_of_note (buf_t *out, const hash_note_t *note)
{
    size_t begin = row_change_begin (out, note->flags);
    mp_reader_t reader = mp_of (note->commands);
    uint32_t commands = 0, rows = 0;
    for ((void) mp_array (&reader, &commands); commands; commands--)
        rows += s_add_command (out, &reader, note->result);
    row_change_end (out, begin, rows);
}
