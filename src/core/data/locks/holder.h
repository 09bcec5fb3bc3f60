//  holder: describes who holds a lock, waits for one, or owns a kept entry (ADR 118).
//
//      encoding = acquired u64, renewed u64, revoked u8, origin size u8, origin
//  SPDX-License-Identifier: MPL-2.0
#ifndef HOLDER_H_INCLUDED
#define HOLDER_H_INCLUDED

#include "protocol/origin.h"

#define HOLDER_HEAD_SIZE 18
#define HOLDER_ENCODED_MAX (HOLDER_HEAD_SIZE + ORIGIN_MAX)

//  A zeroed holder is unknown.
typedef struct {
    uint64_t acquired, renewed; // The cluster's time in milliseconds since 1970, or 0 if it is unknown
    bytes_t origin;
    bool is_revoked;
} holder_t;

//  The form that a lock table stores. NULL stands for an unknown holder.
typedef struct {
    uint64_t acquired, renewed;
    bool is_revoked;
    bool has_lapsed; // This member has listed its lapse already
    uint8_t origin_size;
    uint8_t origin[];
} stored_holder_t;

static inline bool
holder_is_known (const holder_t *self)
{
    return self->acquired || self->renewed || self->origin.size || self->is_revoked;
}

//  Makes a copy, which is freed with mem_free. Returns false if out of memory.
bool
holder_store (const holder_t *self, stored_holder_t **stored_p);

//  The result points into `stored`.
holder_t
holder_load (const stored_holder_t *stored);

//  Its memory, including the allocator's overhead.
static inline size_t
holder_bytes (const stored_holder_t *stored)
{
    return stored ? sizeof *stored + 16 + stored->origin_size : 0;
}

//  Returns the size of the encoding.
size_t
holder_encode (const holder_t *self, uint8_t out[HOLDER_ENCODED_MAX]);

//  Takes one holder from the front of `from`. Returns false if it is malformed.
bool
holder_decode (bytes_t *from, holder_t *self);

#endif
