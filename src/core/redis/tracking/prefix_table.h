//  prefix_table: finds the owners of all prefixes that a key starts with, for CLIENT TRACKING BCAST. A search
//  costs one lookup for each distinct prefix length, however many owners there are.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PREFIX_TABLE_H_INCLUDED
#define PREFIX_TABLE_H_INCLUDED

#include "base/hash.h"
#include "base/hash_table.h"

//  One owner's registration of one prefix.
typedef struct prefix_entry prefix_entry_t;

typedef struct {
    size_t size;
    uint32_t prefixes; // Distinct prefixes of this size
} prefix_length_t;

//  A zeroed table with a secret is empty.
typedef struct {
    const hash_secret_t *secret; // Not owned
    hash_table_t prefixes;
    prefix_length_t *lengths; // In ascending order
    uint32_t lengths_count, lengths_room;
} prefix_table_t;

//  Frees the table's memory. All entries must have been removed.
void
    prefix_table_clear (prefix_table_t *self);

//  Copies the prefix. Returns NULL if out of memory.
prefix_entry_t *
    prefix_table_add (prefix_table_t *self, bytes_t prefix, void *owner);
void
    prefix_table_remove (prefix_table_t *self, prefix_entry_t *entry);

bytes_t
    prefix_entry_bytes (const prefix_entry_t *entry);

//  Calls `found` once for each entry whose prefix the key starts with. It must not change the table.
void
    prefix_table_match (const prefix_table_t *self, bytes_t key, void (*found) (void *arg, void *owner),
                        void *arg);

#endif
