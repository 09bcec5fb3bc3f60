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

#endif
