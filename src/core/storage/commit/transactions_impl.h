//  transactions_impl: the private state of this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRANSACTIONS_IMPL_H_INCLUDED
#define TRANSACTIONS_IMPL_H_INCLUDED

#include "data/partition/partition.h"

struct transactions {
    room_t promised;            // The sum over the partitions' lock indexes
    uint64_t locks_at; // No lock timer ends earlier
    buf_t lock_result; // The result for the session of a lock's waiter
};

//  Where a barrier (barrier.h) cuts the log.
typedef struct {
    uint64_t id; // Of the barrier; 0 if the position is not valid
    uint64_t tenure, position;
    bool holds; // In this tenure, nothing beyond the position may be committed for now
} barrier_position_t;

struct partition_transactions {
    barrier_position_t barrier;
    uint64_t drain_until; // A DESTROY waits for intents, so no new one is prepared before this time
};

#endif
