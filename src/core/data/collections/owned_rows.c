//  owned_rows: see owned_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "owned_rows.h"

#include "collection_impl.h"
#include "effects.h"

typedef struct {
    bytes_t field, value;
    bool is_removed;
} s_row_t;

static bool
s_next_row (mp_reader_t *rows, s_row_t *row)
{
    mp_token_t value;
    if (!mp_bytes (rows, &row->field) || !mp_next (rows, &value))
        return false;
    row->is_removed = value.kind == MP_NIL;
    row->value = value.kind == MP_BYTES ? value.bytes : bytes_of (NULL, 0);
    return row->is_removed || value.kind == MP_BYTES;
}

bool
owned_rows_decode (owned_rows_t *self, value_t value)
{
    uint32_t words;
    *self = (owned_rows_t) { .op.command = &owned_rows_command, .only_removes = true };
    if (value.kind != VALUE_TREE)
        return false;
    self->rows = mp_of (value.bytes);
    if (!mp_array (&self->rows, &words) || words % 2)
        return false;
    self->count = words / 2;
    mp_reader_t rows = self->rows;
    for (uint32_t at = 0; at < self->count; at++) {
        s_row_t row;
        if (!s_next_row (&rows, &row))
            return false;
        self->bytes += row.field.size + row.value.size;
        if (row.is_removed)
            continue;
        size_t larger = row.field.size > row.value.size ? row.field.size : row.value.size;
        self->largest = larger > self->largest ? larger : self->largest;
        self->only_removes = false;
    }
    return true;
}

//  Reports the rows to watchers as HSET and HDEL, with one command for each run of rows of the same kind.
static void
s_describe (const owned_rows_t *self, effects_t *effects)
{
    mp_reader_t rows = self->rows;
    s_row_t first, row;
    for (uint32_t left = self->count, run; left; left -= run) {
        mp_reader_t ahead = rows;
        if (!s_next_row (&ahead, &first))
            return;
        for (run = 1; run < left && s_next_row (&ahead, &row) && row.is_removed == first.is_removed;)
            run++;
        effects_begin (effects, first.is_removed ? "HDEL" : "HSET", first.is_removed ? run : 2 * run);
        for (uint32_t at = 0; at < run && s_next_row (&rows, &row); at++) {
            effects_add (effects, row.field);
            if (!row.is_removed)
                effects_add (effects, row.value);
        }
    }
}

static bool
s_write_head (const owned_rows_t *self, pages_t *pages)
{
    const uint64_t numbers[] = { self->step, self->created };
    _Static_assert(HEAD_STEP + sizeof numbers == HEAD_OWNED_SIZE, "the numbers fill the head's extension");
    const uint8_t flags = (uint8_t) ((pages_head (pages)[HEAD_FLAGS] & ~HEAD_LOADING) | HEAD_OWNED
                                     | (self->is_loading ? HEAD_LOADING : 0));
    size_t present = pages->root - HEAD_STEP; // A new hash has no room for the numbers yet
    pages->root = HEAD_OWNED_SIZE;
    return pages_splice (pages, pages->head, HEAD_STEP, present, bytes_of (numbers, sizeof numbers))
           && pages_set (pages, HEAD_FLAGS, &flags, sizeof flags);
}

static void
s_apply (collection_op_t *op)
{
    const owned_rows_t *self = (const owned_rows_t *) op;
    mp_reader_t rows = self->rows;
    s_row_t row;
    if (!op_open (op) || !s_write_head (self, op->pages))
        return;
    for (uint32_t at = 0; at < self->count && op_is_sound (op) && s_next_row (&rows, &row); at++)
        if (row.is_removed)
            hash_delete (op->pages, row.field);
        else
            hash_put (op->pages, row.field, row.value);
    if (op->effects)
        s_describe (self, op->effects);
}

const collection_command_t owned_rows_command = { .function = s_apply,
                                                  .type = COLLECTION_HASH,
                                                  .access = ACCESS_ADDS };
