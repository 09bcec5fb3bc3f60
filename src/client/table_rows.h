//  table_rows: the keys and values of a followed table.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_ROWS_H_INCLUDED
#define TABLE_ROWS_H_INCLUDED

#include <zgrid_client.h>

#include "base/hash_table.h"

typedef struct {
    hash_link_t link;
    zgrid_bytes_t key, value; // Both point into `data`, and each is followed by a zero byte
    bool is_collection;       // Hidden from the program. The value names its type
    char data[];
} table_row_t;

//  All zero: empty.
typedef struct {
    hash_table_t index;
    uint64_t bytes;   // Of all keys and values
    size_t collections;
    uint8_t seed[16]; // Random, so that writers cannot choose keys that collide
} table_rows_t;

//  Returns NULL if the key is missing.
table_row_t *
table_rows_find (const table_rows_t *self, zgrid_bytes_t key);

//  Adds or replaces a row, and returns it. Returns NULL, and changes nothing, if out of memory.
const table_row_t *
table_rows_put (table_rows_t *self, zgrid_bytes_t key, zgrid_bytes_t value, bool is_collection);

void
table_rows_remove (table_rows_t *self, table_row_t *row);

//  Iterates like hash_table_each.
const table_row_t *
table_rows_next (const table_rows_t *self, size_t *place, const table_row_t *before);

void
table_rows_clear (table_rows_t *self);

#endif
