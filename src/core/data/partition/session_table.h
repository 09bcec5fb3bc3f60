//  session_table: the memory of one era's sessions in one partition. Only dedup.c uses it.
//
//  Sessions are never removed individually, because a delayed duplicate may arrive until the era has ended.
//  Small ones are therefore packed into blocks.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SESSION_TABLE_H_INCLUDED
#define SESSION_TABLE_H_INCLUDED

#include "base/linear_table.h"
#include "dedup.h"

#define SESSION_ERA_SIZE 4 // A session ID begins with its era

//  An executed request.
typedef struct {
    uint64_t id;
    uint64_t seq;
    uint32_t size; // Of the result, or 0 if it is not stored
    bool is_old_value; // See dedup_mark_old_value
    union {
        uint8_t bytes[SESSION_RESULT_INLINE];
        uint8_t *block;
    } result;
} session_request_t;

typedef struct session {
    linear_link_t link;
    uint64_t ack;
    uint8_t id[SESSION_SIZE - SESSION_ERA_SIZE];
    uint32_t results; // Bytes of all results
    uint32_t count;
    unsigned first : 27;
    unsigned order : 5;       // See session_capacity
    session_request_t done[]; // `count` requests from index `first`, sorted by ID
} session_t;

typedef struct session_table {
    lazy_t lazy; // Must be first
    uint32_t era;
    linear_table_t by_id;
    size_t bytes;
    size_t result_bytes; // The part of `bytes` that holds results outside their requests
    struct session_block *blocks;
    size_t block_left; // Unused bytes in the first block
    session_t *spare;  // Unused packed sessions with room for one request
} session_table_t;

//  The number of requests that a session of this order can hold.
static inline uint32_t
session_capacity (unsigned order)
{
    return (UINT32_C (1) << order) >> 1;
}

//  Returns NULL if out of memory.
session_table_t *
session_table_new (uint32_t era);

//  Frees the table with all sessions and results, in the background unless `lazy` is NULL.
void
session_table_discard (session_table_t *self, lazy_queue_t *lazy);

session_t *
session_table_find (const session_table_t *self, const uint8_t id[SESSION_SIZE]);

//  Adds an empty session with room for one request. Returns NULL if out of memory.
session_t *
session_table_add (session_table_t *self, const uint8_t id[SESSION_SIZE]);

//  Moves a session to memory of another order, which must suffice for its requests. If out of memory, it
//  returns NULL and changes nothing.
session_t *
session_table_resize (session_table_t *self, session_t *session, unsigned order);

#endif
