//  table_rows: the entries of a followed table, the rows of one of its hashes, or those of an owned table.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_ROWS_H_INCLUDED
#define TABLE_ROWS_H_INCLUDED

#include <zgrid_client.h>

#include "base/hash_table.h"

typedef enum {
    ROW_VALUE,
    ROW_HASH,       // An entry that contains rows
    ROW_COLLECTION, // Hidden from the program. The value names its type
    ROW_REMOVED     // Hidden too. It stands for a removal that has not been applied or acknowledged yet
} row_kind_t;

//  All zero: empty.
typedef struct {
    hash_table_t index;
    uint64_t bytes; // Of all keys and values, including those within hashes
    size_t hidden;
} table_rows_t;

typedef struct {
    table_rows_t rows;
    bool is_owned, is_loading;
    bool is_partial; // Within a commit: `rows` has only the changes to the table's present hash
} table_hash_t;

//  The head of a circular list, or a row's place in one. A row can leave its list without knowing which it
//  is, so whole lists can be joined in constant time.
typedef struct row_list {
    struct row_list *previous, *next;
} row_list_t;

typedef struct {
    hash_link_t link;   // Must be first
    row_list_t place;   // Only the row_list functions use this
    table_hash_t *hash; // NULL unless the kind is ROW_HASH
    uint32_t key_size, value_size;
    uint8_t kind;
    char data[]; // The key and the value, each followed by a zero byte
} table_row_t;

//  Returns NULL if out of memory. The key and the value must each be smaller than 4 GiB.
table_row_t *
table_row_new (row_kind_t kind, zgrid_bytes_t key, zgrid_bytes_t value);

//  Frees a row that is in no table, with its hash. Accepts NULL.
void
table_row_free (table_row_t *row);

static inline zgrid_bytes_t
table_row_key (const table_row_t *row)
{
    return (zgrid_bytes_t) { row->data, row->key_size };
}

static inline zgrid_bytes_t
table_row_value (const table_row_t *row)
{
    return (zgrid_bytes_t) { row->data + row->key_size + 1, row->value_size };
}

//  Returns what the row adds to the `bytes` of a table. This and the next function accept NULL.
static inline uint64_t
table_row_bytes (const table_row_t *row)
{
    return row ? (uint64_t) row->key_size + row->value_size + (row->hash ? row->hash->rows.bytes : 0) : 0;
}

static inline bool
table_row_is_visible (const table_row_t *row)
{
    return row && (row->kind == ROW_VALUE || row->kind == ROW_HASH);
}

//  Returns NULL if the key is missing.
table_row_t *
table_rows_find (const table_rows_t *self, zgrid_bytes_t key);

//  The same for the key of another row, which need not be hashed again.
table_row_t *
table_rows_find_same (const table_rows_t *self, const table_row_t *row);

//  Returns false if out of memory. Otherwise any number of rows can be put, until the table is cleared.
bool
table_rows_reserve (table_rows_t *self);

//  Takes over a row. Returns the one that had the same key, which the caller then owns, or NULL.
table_row_t *
table_rows_put (table_rows_t *self, table_row_t *row);

//  Gives a row back to the caller.
void
table_rows_detach (table_rows_t *self, table_row_t *row);

//  Iterates like hash_table_each.
table_row_t *
table_rows_next (const table_rows_t *self, size_t *place, const table_row_t *before);

//  Frees all rows, without taking them out of their lists.
void
table_rows_clear (table_rows_t *self);

static inline void
row_list_init (row_list_t *self)
{
    self->previous = self->next = self;
}

//  Returns the row after `before`, or the first one if that is NULL. Returns NULL at the end.
static inline table_row_t *
row_list_next (const row_list_t *self, const table_row_t *before)
{
    row_list_t *next = before ? before->place.next : self->next;
    return next == self ? NULL : (table_row_t *) (void *) ((char *) next - offsetof (table_row_t, place));
}

static inline bool
row_list_is_empty (const row_list_t *self)
{
    return self->next == self;
}

//  Takes a row out of its list, if it is in one.
void
row_list_remove (table_row_t *row);

//  Moves a row to the end of this list.
void
row_list_append (row_list_t *self, table_row_t *row);

//  Moves all rows of another list to the front of this one.
void
row_list_prepend_all (row_list_t *self, row_list_t *other);

#endif
