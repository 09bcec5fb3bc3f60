//  packed: the form in which PACK and UNPACK copy a collection.
//
//      packed = the head without its root, (sort key u64, size u32, payload)…
//
//  A large collection travels in *pieces* of the same form. `PACK rank bytes` returns the piece that starts
//  at an item, and `UNPACK piece APPEND` adds a piece to the end.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PACKED_H_INCLUDED
#define PACKED_H_INCLUDED

#include "pages.h"

//  The number of items in a piece.
uint32_t
packed_count (bytes_t piece);

//  Packs a new set or sorted set. Appending items in their order is several times faster than adding members.
typedef struct {
    //  Set by the caller
    const bytes_t *members; // Distinct, and in ascending order if they have scores
    const double *scores;   // NULL for a set
    uint32_t count;
    uint64_t seed;
    //  Private
    struct packed_hash *hashes;
    uint64_t next;
} packer_t;

//  Replaces `piece` by the next one, of about that size. Returns false at the end, or if `piece` has failed.
bool
packer_next (packer_t *self, size_t bytes, buf_t *piece);

void
packer_clear (packer_t *self);

#endif
