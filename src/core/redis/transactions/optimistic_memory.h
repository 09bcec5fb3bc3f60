//  optimistic_memory: claims working memory for an optimistic command before it reads its keys.
//
//  Their sizes are unknown at first. So each read has a limit, the command claims the sum of those limits,
//  and a primary answers with the size of a value that exceeds its limit. The next round claims that size.
//
//  A claim returns false if the command has to wait. It then holds no values and no locks, which others might
//  need, and later starts over through memory_wait.then.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OPTIMISTIC_MEMORY_H_INCLUDED
#define OPTIMISTIC_MEMORY_H_INCLUDED

#include "optimistic.h"

//  Claims memory for the unknown keys in this range that are `reserved`, or for those that are not.
bool
optimistic_claim_reads (optimistic_t *self, uint32_t first, uint32_t end, bool reserved);

//  Claims memory for what has been read, for the changes, and for replies of that size.
bool
optimistic_claim_results (optimistic_t *self, uint64_t reply_bytes);

//  Counts a value that a running script has found in this node's memory. Returns false if the value must be
//  read in a further round instead.
bool
optimistic_try_claim (optimistic_t *self, uint64_t bytes);

//  Claims memory while a run makes changes of that size, possibly on another thread. If it returns false, the
//  run must end, and the next attempt claims the memory before it begins.
bool
optimistic_try_claim_changes (optimistic_t *self, uint64_t bytes);

void
optimistic_release_memory (optimistic_t *self);

#endif
