//  owned_rows: applies the rows of an OWN to an owned table, which is a hash with HEAD_OWNED (ADR 120). No
//  other command may change such a hash, and it continues to exist when its last row is removed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OWNED_ROWS_H_INCLUDED
#define OWNED_ROWS_H_INCLUDED

#include "collection.h"

typedef struct {
    collection_op_t op; // Must be first. If its key does not exist, a new table is created
    //  Set by owned_rows_decode
    mp_reader_t rows;
    uint32_t count;
    uint64_t bytes;   // Of all fields and values
    uint64_t largest; // The largest field or value of the rows that are set
    bool only_removes;
    //  Set by the caller, and stored in the head
    uint64_t step, created;
    bool is_loading;
} owned_rows_t;

extern const collection_command_t owned_rows_command;

//  Prepares `op` for collection_execute. Returns false unless the value is an array in which each field is
//  followed by its value or by nil.
bool
owned_rows_decode (owned_rows_t *self, value_t value);

//  Reads HEAD_STEP or HEAD_CREATED. Returns 0 if the head is not that of an owned table.
static inline uint64_t
owned_head_number (bytes_t head, size_t offset)
{
    return head_is_owned (head) && head.size >= HEAD_OWNED_SIZE ? bytes_load8 (head.data + offset) : 0;
}

#endif
