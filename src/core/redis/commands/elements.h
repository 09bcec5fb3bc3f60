//  elements: the contents of lists, sets and sorted sets as one array, for commands that reorder them in a
//  sandbox (combined.h).
//
//  The functions return false after they have sent an error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ELEMENTS_H_INCLUDED
#define ELEMENTS_H_INCLUDED

#include "combined.h"

typedef struct {
    bytes_t key;
    collection_type_t type; // A missing key counts as an empty set
    uint32_t count;         // The number of elements to read
    uint32_t first;         // The rank of the first one, which must be 0 for a set
    double weight;          // Multiplies the scores, which are 1 in lists and sets
    uint32_t position;      // Among the keys of the command; only the caller uses it
    size_t end;             // Private
} element_source_t;

typedef struct {
    bytes_t value; // Elements that were read later have higher addresses
    union {
        double score;
        const uint8_t *label; // What SORT compares if it has both BY and ALPHA
    };
} element_t;

//  Initialize with the request, and otherwise zeros.
typedef struct {
    redis_request_t *request;
    element_t *items;
    uint32_t count, capacity;
    buf_t values;
} elements_t;

//  Like combined_enter, but also checks that every member knows these commands.
bool
elements_enter (redis_request_t *request);

//  Describes the whole of a key, with a weight of 1. Fails unless it is a list, a set or a sorted set.
bool
elements_open (redis_request_t *request, bytes_t key, element_source_t *source);

//  Fills an empty array from the sources, in their order.
bool
elements_read (elements_t *self, element_source_t *sources, uint32_t count);

//  Checks that a buffer for intermediate results has neither failed nor outgrown the limit.
bool
elements_check_buffer (redis_request_t *request, const buf_t *buffer);

void
elements_sort (elements_t *self, int (*compare) (const void *, const void *));

//  Orders two elements by score, and then by value.
int
element_compare_scores (const void *left, const void *right);

//  Orders two elements by value, and then in the order in which they were read.
int
element_compare_values (const void *left, const void *right);

void
elements_clear (elements_t *self);

#endif
