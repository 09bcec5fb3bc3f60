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
#include "base/msgpack_reader.h"

//  The number of items in a piece.
uint32_t
packed_count (bytes_t piece);

//  Reads the next member from results such as those of SMEMBERS, ignoring their array headers. Also reads the
//  score after it, unless `score` is NULL. Returns false at the end.
bool
packer_read_member (mp_reader_t *reader, bytes_t *member, double *score);

//  Packs a new list, set or sorted set. Appending items in their order is several times faster than adding
//  members.
typedef struct {
    //  Set by the caller
    bytes_t members; // As for packer_read_member. A sorted set must not have duplicates
    uint32_t count;  // The first call of packer_next subtracts a set's duplicates
    bool has_scores, is_descending, is_list;
    uint64_t seed;
    //  Private
    uint64_t *order; // The offset of each member, and in the upper half the top of its hash
    uint64_t next;
    size_t offset; // Where a list's next element begins
} packer_t;

//  Replaces `piece` by the next one, of about that size. Returns false at the end, or if `piece` has failed.
bool
packer_next (packer_t *self, size_t bytes, buf_t *piece);

void
packer_clear (packer_t *self);

#endif
