//  table_rows: see table_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "table_rows.h"

#include <sodium.h>
#include <sys/random.h>

#include "base/bytes.h"
#include "base/mem.h"

static uint64_t
s_hash (const table_rows_t *self, zgrid_bytes_t key)
{
    uint64_t hash;
    (void) crypto_shorthash ((unsigned char *) &hash, key.size ? key.data : "", key.size, self->seed);
    return hash;
}

table_row_t *
table_rows_find (const table_rows_t *self, zgrid_bytes_t key)
{
    for (hash_link_t *link = hash_table_find (&self->index, s_hash (self, key)); link;
         link = hash_table_next (link)) {
        table_row_t *row = (table_row_t *) link;
        if (bytes_equal (bytes_of (row->key.data, row->key.size), bytes_of (key.data, key.size)))
            return row;
    }
    return NULL;
}

static zgrid_bytes_t
s_copy (char *to, zgrid_bytes_t from)
{
    if (from.size)
        memcpy (to, from.data, from.size);
    to[from.size] = 0;
    return (zgrid_bytes_t) { to, from.size };
}

const table_row_t *
table_rows_put (table_rows_t *self, zgrid_bytes_t key, zgrid_bytes_t value, bool is_collection)
{
    if (!self->index.room && getrandom (self->seed, sizeof self->seed, GRND_NONBLOCK) < 0)
        memset (self->seed, 0, sizeof self->seed); // Any seed gives correct results
    table_row_t *old = table_rows_find (self, key);
    table_row_t *row = hash_table_reserve (&self->index) ? mem_alloc (sizeof *row + key.size + value.size + 2)
                                                         : NULL;
    if (!row)
        return NULL;
    row->link.hash = s_hash (self, key);
    row->key = s_copy (row->data, key);
    row->value = s_copy (row->data + key.size + 1, value);
    row->is_collection = is_collection;
    if (old)
        table_rows_remove (self, old);
    hash_table_add (&self->index, &row->link);
    self->bytes += key.size + value.size;
    self->collections += is_collection;
    return row;
}

void
table_rows_remove (table_rows_t *self, table_row_t *row)
{
    self->bytes -= row->key.size + row->value.size;
    self->collections -= row->is_collection;
    hash_table_remove (&self->index, &row->link);
    mem_free (row);
}

const table_row_t *
table_rows_next (const table_rows_t *self, size_t *place, const table_row_t *before)
{
    return (const table_row_t *) hash_table_each (&self->index, place, before ? &before->link : NULL);
}

void
table_rows_clear (table_rows_t *self)
{
    hash_table_clear (&self->index, mem_free);
    *self = (table_rows_t) { .bytes = 0 };
}
