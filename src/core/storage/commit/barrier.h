//  barrier: picks a log position in every partition, such that the positions together are one moment of the
//  cluster (ADR 54). `zgrid backup` saves each partition up to its position.
//
//  A primary that holds the barrier keeps executing writes, but commits nothing beyond the position. Those
//  writes are therefore neither acknowledged nor visible, and their clients simply wait. If all primaries
//  hold the barrier at the same time, nothing before the positions can depend on anything after them.
//
//  A standalone node acknowledges writes without waiting for a commit, so it cannot hold them. It does not
//  have to: its storage actors share the barrier's ID, and each records its positions before it executes the
//  first request after that ID has changed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BARRIER_H_INCLUDED
#define BARRIER_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

#define BARRIER_HOLD_MS 80 // Leaves 20 of the promised 100 ms for a late timer and for sending the replies

//  Records the positions and starts to hold commits. Repeating the latest ID has no effect.
void
barrier_hold (storage_t *self, uint64_t id, uint64_t now);

//  Ends the hold, and discards the position of each partition that has committed beyond it.
void
barrier_release (storage_t *self, uint64_t id, uint64_t now);

//  True if the partition has a position for this ID, and this replica has been its primary ever since.
bool
barrier_covers (const partition_t *part, uint64_t id);

//  The partition's position in the barrier that covers it.
uint64_t
barrier_position (const partition_t *part);

//  True while a barrier keeps the partition from committing new entries.
bool
barrier_is_holding (const partition_t *part);

//  Call before a reply reveals an uncommitted entry. After a hold has timed out, that counts as a commit.
void
barrier_note_early_reply (const storage_t *self, partition_t *part);

//  Ends a hold that has lasted too long. Returns the milliseconds until that is due, or UINT64_MAX.
uint64_t
barrier_tick (storage_t *self, uint64_t now);

//  The ID of a standalone node's latest barrier (storage/commit/barrier.h), or 0. storage_batch follows it by
//  itself.
uint64_t
storage_node_barrier (const storage_t *self);

void
storage_follow_barrier (storage_t *self, uint64_t id);

#endif
