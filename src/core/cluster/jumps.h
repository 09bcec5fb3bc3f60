//  jumps: the last jumps that a partition's replicas have made together (replication/log_jump.h). The log has
//  no entries in the ranges that they skipped, so a replica that has one comes from an abandoned history
//  (replication 22).
//  SPDX-License-Identifier: MPL-2.0
#ifndef JUMPS_H_INCLUDED
#define JUMPS_H_INCLUDED

#include "forks.h"
#include "numbering.h"

#define JUMPS_MAX 4

typedef struct {
    uint64_t from, to; // The log ended at `from`, and continues after `to`. Both are 0 if there is no jump
    uint32_t tenure;   // In which entry `from` was written
    bool merged;       // It stands for several jumps, so the log has some entries between `from` and `to`
} part_jump_t;

//  Puts a jump at the front. If the list is full, the two oldest are merged.
void
jumps_add (part_jump_t jumps[JUMPS_MAX], part_jump_t jump);

//  Tells whether that log has committed entries in a skipped range, or has jumped to another position.
fork_verdict_t
jumps_judge (const part_jump_t jumps[JUMPS_MAX], const numbering_t *numbering, const fork_log_t *log);

void
jumps_encode (const part_jump_t jumps[JUMPS_MAX], buf_t *out);

//  Returns false if the list is malformed, or has a tenure after the row's epoch.
bool
jumps_decode (part_jump_t jumps[JUMPS_MAX], uint64_t epoch, mp_reader_t *reader);

#endif
