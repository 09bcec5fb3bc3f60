//  table_rows: see table_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "table_rows.h"

#include <pthread.h>
#include <sodium.h>
#include <sys/random.h>

#include "base/bytes.h"
#include "base/mem.h"

//  The seed is random, so that writers cannot choose keys that collide. All tables share it, so that a row
//  keeps its hash when it moves to another one.
static uint8_t s_seed[crypto_shorthash_KEYBYTES];

static void
s_choose_seed (void)
{
    if (getrandom (s_seed, sizeof s_seed, GRND_NONBLOCK) < 0)
        memset (s_seed, 0, sizeof s_seed); // Any seed gives correct results
}

static uint64_t
s_hash (zgrid_bytes_t key)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    uint64_t hash;
    (void) pthread_once (&once, s_choose_seed);
    (void) crypto_shorthash ((unsigned char *) &hash, key.size ? key.data : "", key.size, s_seed);
    return hash;
}

static void
s_copy (char *to, zgrid_bytes_t from)
{
    if (from.size)
        memcpy (to, from.data, from.size);
    to[from.size] = 0;
}

table_row_t *
table_row_new (row_kind_t kind, zgrid_bytes_t key, zgrid_bytes_t value)
{
    table_row_t *row = mem_alloc (sizeof *row + key.size + value.size + 2);
    if (!row)
        return NULL;
    row->hash = kind == ROW_HASH ? mem_alloc_zero (1, sizeof *row->hash) : NULL;
    if (kind == ROW_HASH && !row->hash) {
        mem_free (row);
        return NULL;
    }
    row->link.hash = s_hash (key);
    row_list_init (&row->place);
    row->key_size = (uint32_t) key.size;
    row->value_size = (uint32_t) value.size;
    row->kind = (uint8_t) kind;
    s_copy (row->data, key);
    s_copy (row->data + key.size + 1, value);
    return row;
}

static void
s_release (void *held)
{
    table_row_t *row = held;
    if (row->hash) {
        hash_table_clear (&row->hash->rows.index, mem_free); // Hashes are not nested
        mem_free (row->hash);
    }
    mem_free (row);
}

void
table_row_free (table_row_t *row)
{
    if (row)
        s_release (row);
}

static table_row_t *
s_find (const table_rows_t *self, uint64_t hash, zgrid_bytes_t key)
{
    for (hash_link_t *link = hash_table_find (&self->index, hash); link; link = hash_table_next (link)) {
        table_row_t *row = (table_row_t *) link;
        if (bytes_equal (bytes_of (row->data, row->key_size), bytes_of (key.data, key.size)))
            return row;
    }
    return NULL;
}

table_row_t *
table_rows_find (const table_rows_t *self, zgrid_bytes_t key)
{
    return s_find (self, s_hash (key), key);
}

table_row_t *
table_rows_find_same (const table_rows_t *self, const table_row_t *row)
{
    return s_find (self, row->link.hash, table_row_key (row));
}

bool
table_rows_reserve (table_rows_t *self)
{
    return hash_table_reserve (&self->index);
}

table_row_t *
table_rows_put (table_rows_t *self, table_row_t *row)
{
    table_row_t *old = table_rows_find_same (self, row);
    if (old)
        table_rows_detach (self, old);
    (void) hash_table_reserve (&self->index); // If the index cannot grow, its chains do
    hash_table_add (&self->index, &row->link);
    self->bytes += table_row_bytes (row);
    self->hidden += !table_row_is_visible (row);
    return old;
}

void
table_rows_detach (table_rows_t *self, table_row_t *row)
{
    self->bytes -= table_row_bytes (row);
    self->hidden -= !table_row_is_visible (row);
    hash_table_remove (&self->index, &row->link);
}

table_row_t *
table_rows_next (const table_rows_t *self, size_t *place, const table_row_t *before)
{
    return (table_row_t *) hash_table_each (&self->index, place, before ? &before->link : NULL);
}

void
table_rows_clear (table_rows_t *self)
{
    hash_table_clear (&self->index, s_release);
    *self = (table_rows_t) { .bytes = 0 };
}

void
row_list_remove (table_row_t *row)
{
    row->place.previous->next = row->place.next;
    row->place.next->previous = row->place.previous;
    row_list_init (&row->place);
}

void
row_list_append (row_list_t *self, table_row_t *row)
{
    row_list_remove (row);
    row->place = (row_list_t) { self->previous, self };
    self->previous->next = &row->place;
    self->previous = &row->place;
}

void
row_list_prepend_all (row_list_t *self, row_list_t *other)
{
    if (row_list_is_empty (other))
        return;
    other->previous->next = self->next;
    self->next->previous = other->previous;
    other->next->previous = self;
    self->next = other->next;
    row_list_init (other);
}
