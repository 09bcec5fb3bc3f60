//  forks: the points at which a partition has continued without one of its replicas, from a log that could
//  not be compared with it (replication 14, rules 16, 17 and 23 to 25). That log ended at `last`:
//
//    1 ... last --+-- the partition's entries from the fork's epoch on
//                 +-- the absent replica's entries
//
//  When such a replica returns, it is compared with each fork in the view (log_history.h). If it may have
//  acknowledged writes that the partition lacks, it is saved as a backup (storage/replication/diverged.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef FORKS_H_INCLUDED
#define FORKS_H_INCLUDED

#include "protocol/wire.h"

#define FORKS_MAX 4

//  A record in the view. Its flags are independent facts, and part of the format.
typedef struct {
    uint64_t last;   // The end of the log on that disk
    uint32_t epoch;  // The epoch that recorded the fork; 0 if there is none
    uint32_t tenure; // The tenure in which that log last grew; 0 if unknown
    bool alone;      // The partition has had only one in-sync replica ever since
    bool jumps;      // Later entries have numbers from the range of `epoch` on
    bool has_tail;   // The log ended in entries that were not known to be committed
    bool lost;       // The disk had provably lost writes
    bool merged;     // It stands for several forks up to `epoch`, and `last` is the lowest of theirs
} part_fork_t;

//  Records that the partition has forked in that epoch, at a position that only its primary knows. Until the
//  primary has reported it, the fork is *open*, and questions every replica that has not followed it.
void
forks_open (part_fork_t forks[FORKS_MAX], uint32_t epoch);

//  An open fork is encoded as a merged one with `lost`, since both call for the same caution.
static inline bool
forks_are_open (const part_fork_t forks[FORKS_MAX])
{
    return forks[0].merged && forks[0].lost;
}

//  Puts a fork at the front, or in the place of an open one. If the list is full, the two oldest are merged.
void
forks_add (part_fork_t forks[FORKS_MAX], part_fork_t fork);

void
forks_encode (const part_fork_t forks[FORKS_MAX], buf_t *out);

//  Returns false if the list is malformed, or has a fork after the row's epoch.
bool
forks_decode (part_fork_t forks[FORKS_MAX], uint64_t epoch, mp_reader_t *reader);

#endif
