//  commit_size: adds up what a sandbox's changes will need in each partition when they are committed. A
//  primary refuses single records once a transaction has grown too large, and executes the others, so such
//  a transaction has to be committed in slices.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMIT_SIZE_H_INCLUDED
#define COMMIT_SIZE_H_INCLUDED

#include "base/bytes.h"

typedef struct commit_size commit_size_t;

//  Returns NULL if out of memory. The caller owns it.
commit_size_t *
commit_size_new (uint32_t partitions, uint64_t value_max);
//  Accepts NULL.
void
commit_size_destroy (commit_size_t **self_p);

//  Starts over with no changes.
void
commit_size_reset (commit_size_t *self);

//  Adds a change to the log entry of the key's partition, which may then hold at most `limit` bytes.
void
commit_size_add_change (commit_size_t *self, bytes_t key, uint64_t bytes, uint64_t limit);
//  Adds the reply to a change. No further change fits once the replies exceed limits.value_max.
void
commit_size_add_reply (commit_size_t *self, bytes_t key, uint64_t bytes);

bool
commit_size_is_exceeded (const commit_size_t *self);

#endif
