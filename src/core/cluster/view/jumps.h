//  jumps: the last jumps of a partition's log (storage/replication/log_jump.h). Their targets are random, so
//  they identify a history: a replica with entries in a skipped range comes from another one (replication
//  22).
//
//  Each replica keeps the list with its data, because its view may belong to the other history.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JUMPS_H_INCLUDED
#define JUMPS_H_INCLUDED

#include "protocol/wire.h"

#define JUMPS_MAX 8

typedef struct {
    uint64_t from, to; // The log ended at `from`, and continues after `to`. Both are 0 if there is no jump
    uint32_t tenure;   // That of the empty entry at `from`, if the replicas jumped together; otherwise 0
    bool merged;       // The log may have entries between `from` and `to`, as if this were several jumps
} part_jump_t;

//  Puts a jump at the front, unless the list has it already. If the list is full, the two oldest are merged.
void
jumps_add (part_jump_t jumps[JUMPS_MAX], part_jump_t jump);

//  An empty list takes no bytes.
void
jumps_encode (const part_jump_t jumps[JUMPS_MAX], buf_t *out);

//  Returns false if the list is malformed.
bool
jumps_decode (part_jump_t jumps[JUMPS_MAX], bytes_t encoded);

#endif
