//  tamper: see tamper.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tamper.h"

#include "base/hash.h"
#include "protocol/wire.h"

#define DEPTH_MAX 12

const char *const edit_names[EDIT_KINDS] = { "set", "add",  "set8", "set32", "set64",  "add8",
                                             "cut", "grow", "drop", "twice", "replace" };

typedef struct {
    const edit_t *edit;
    uint64_t seen, chosen; // Positions among the items that the edit applies to
} walk_t;

static bool
s_applies (edit_kind_t kind, const mp_token_t *token)
{
    if (kind <= EDIT_ADD)
        return token->kind == MP_INT || token->kind == MP_UINT;
    return kind >= EDIT_DROP || token->kind == MP_BYTES;
}

static void
s_edit_bytes (const edit_t *edit, bytes_t bytes, buf_t *out)
{
    size_t offset = bytes.size ? edit->offset % bytes.size : 0, left = bytes.size - offset;
    size_t width = edit->kind == EDIT_SET64 ? 8 : edit->kind == EDIT_SET32 ? 4 : 1;
    uint64_t value = edit->value + (edit->kind == EDIT_ADD8 && left ? bytes.data[offset] : 0);
    buf_t changed = BUF_INIT;
    buf_add (&changed, bytes.data, offset);
    if (edit->kind == EDIT_GROW) {
        for (uint64_t count = value % EDIT_GROW_MAX; count; count--)
            buf_add (&changed, left ? &bytes.data[offset] : (const uint8_t *) "", 1);
        width = 0;
    } else if (edit->kind != EDIT_CUT)
        buf_add (&changed, &value, width);
    if (edit->kind != EDIT_CUT && left > width)
        buf_add (&changed, bytes.data + offset + width, left - width);
    wire_add_bytes (out, buf_bytes (&changed));
    buf_clear (&changed);
}

//  Returns the number of items that take the place of the original.
static uint32_t
s_edit (const edit_t *edit, const mp_token_t *token, bytes_t original, buf_t *out)
{
    static const uint8_t replacements[] = { 0xc0, 0x01, 0xa0, 0x90 };
    if (edit->kind <= EDIT_ADD)
        wire_add_uint (out, edit->value + (edit->kind == EDIT_ADD ? (uint64_t) token->integer : 0));
    else if (edit->kind < EDIT_DROP)
        s_edit_bytes (edit, token->bytes, out);
    else if (edit->kind == EDIT_REPLACE)
        buf_add (out, &replacements[edit->value % sizeof replacements], 1);
    else if (edit->kind == EDIT_TWICE) {
        buf_add (out, original.data, original.size);
        buf_add (out, original.data, original.size);
    }
    return edit->kind == EDIT_DROP ? 0 : edit->kind == EDIT_TWICE ? 2 : 1;
}

//  Almost any bytes are a series of small integers, so the first item must be an array or a string.
static bool
s_is_nested (bytes_t bytes)
{
    mp_reader_t reader = mp_of (bytes), first = reader;
    mp_token_t token;
    if (!mp_next (&first, &token) || (token.kind != MP_ARRAY && token.kind != MP_BYTES))
        return false;
    while (!mp_at_end (&reader) && mp_skip (&reader))
        continue;
    return mp_at_end (&reader);
}

//  Copies a series of items, and returns how many it has written. The recursion ends at DEPTH_MAX.
static uint32_t
s_copy (walk_t *walk, bytes_t items, unsigned depth, buf_t *out) // NOLINT(misc-no-recursion)
{
    uint32_t count = 0;
    bytes_t item;
    for (mp_reader_t reader = mp_of (items); !mp_at_end (&reader) && mp_raw (&reader, &item);) {
        mp_reader_t inside = mp_of (item);
        mp_token_t token;
        mp_next (&inside, &token);
        if (s_applies (walk->edit->kind, &token) && walk->seen++ == walk->chosen) {
            count += s_edit (walk->edit, &token, item, out);
            continue;
        }
        buf_t inner = BUF_INIT;
        if (depth < DEPTH_MAX && token.kind == MP_ARRAY) {
            bytes_t elements = bytes_of (inside.at, (size_t) (inside.end - inside.at));
            wire_add_array (out, s_copy (walk, elements, depth + 1, &inner));
            buf_add (out, inner.data, inner.size);
        } else if (depth < DEPTH_MAX && token.kind == MP_BYTES && s_is_nested (token.bytes)) {
            s_copy (walk, token.bytes, depth + 1, &inner);
            wire_add_bytes (out, buf_bytes (&inner));
        } else
            buf_add (out, item.data, item.size);
        buf_clear (&inner);
        count++;
    }
    return count;
}

void
tamper (bytes_t encoded, const edit_t *edit, buf_t *out)
{
    walk_t walk = { edit, 0, UINT64_MAX };
    size_t start = out->size;
    s_copy (&walk, encoded, 0, out); // This pass only counts
    if (walk.seen == 0)
        return;
    walk = (walk_t) { edit, 0, edit->item % walk.seen };
    out->size = start;
    s_copy (&walk, encoded, 0, out);
}

uint64_t
tamper_random (uint64_t *state, uint64_t bound)
{
    *state += UINT64_C (0x9e3779b97f4a7c15);
    return bound ? hash_mix (*state) % bound : hash_mix (*state);
}

static uint64_t
s_random_value (uint64_t *state)
{
    static const unsigned widths[] = { 7, 8, 15, 16, 31, 32, 40, 48, 63 };
    uint64_t nearby = tamper_random (state, 5) - 2;
    switch (tamper_random (state, 6)) {
        case 0:
        case 1:
            return nearby;
        case 2:
            return tamper_random (state, 10);
        case 3:
            return tamper_random (state, 130);
        case 4:
            return (UINT64_C (1) << widths[tamper_random (state, sizeof widths / sizeof *widths)]) + nearby;
        default:
            return tamper_random (state, 0) >> tamper_random (state, 64);
    }
}

edit_t
tamper_random_edit (uint64_t *state)
{
    //  Most fields are integers, so half of the edits are for them.
    edit_t edit = { .kind = (edit_kind_t) tamper_random (state,
                                                         tamper_random (state, 5) < 2 ? 2 : EDIT_KINDS) };
    edit.item = tamper_random (state, 1000);
    edit.value = s_random_value (state);
    edit.offset = tamper_random (state, tamper_random (state, 2) ? 64 : 4096);
    return edit;
}
