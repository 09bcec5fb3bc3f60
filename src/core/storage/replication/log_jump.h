//  log_jump: keeps a partition from reusing log numbers after all of its replicas have started from disk
//  (replication 22, ADR 90).
//
//  Their disks may all have been restored from snapshots. Clients then still know numbers beyond the end of
//  the log, as versions and cursors. So the log skips ahead to a random position in the range of a new epoch.
//
//  A lone primary decides that locally. Several replicas jump through the view, in three steps:
//
//  1. The candidate (log_check.h) sends SEAL, and the row is marked. No primary of a marked row serves.
//  2. The primary commits its log with an empty entry at the end, and sends JUMP.
//  3. The row records where the log ended and where it continues. Each replica applies that locally, even
//     after another restart, so none of them has to be resynced.
//
//  A forced quorum seals every row too (cluster/consensus/forced_quorum.h). The primary first sends FORK.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_JUMP_H_INCLUDED
#define LOG_JUMP_H_INCLUDED

#include "replica.h"

//  The position after which a lone primary of that epoch continues if numbers may have been lost.
uint64_t
log_jump_target (const storage_t *self, const partition_t *part, uint64_t epoch);

//  Commits the log and continues it after `target`. The tables and the journal must have all its entries.
//  For `tenure`, see part_jump_t.
void
log_jump_to (partition_t *part, uint64_t target, uint32_t tenure);

//  Remembers where the log ends if the row has an open fork. Call it before a row is applied.
void
log_jump_note_fork (partition_t *part, const part_t *row);

//  True if a primary that keeps its role has to begin a new tenure for the empty entry of step 2.
bool
log_jump_needs_tenure (const partition_t *part, const part_t *row);

//  Takes step 2 on a sealed primary. Returns true while the jump is pending.
bool
log_jump_tick (storage_t *self, partition_t *part, uint64_t now);

//  Takes step 3; call it before a row is applied. Returns false if out of memory, and the row must then wait.
bool
log_jump_follow (storage_t *self, partition_t *part, const part_t *row, uint64_t now);

#endif
