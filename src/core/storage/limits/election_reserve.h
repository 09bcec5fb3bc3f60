//  election_reserve: lets a full node store the entry that names the leader of an election, and its fence.
//  The protocol has no request for this, so the leader's PUT is recognized by its form (replication 19).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ELECTION_RESERVE_H_INCLUDED
#define ELECTION_RESERVE_H_INCLUDED

#include "storage/requests/call.h"

#define ELECTION_RESERVE (4U << 20) // Bytes per storage actor
#define ELECTION_VALUE_MAX 4096     // Larger values count as ordinary data

//  True if the holder of a lock is storing such a value under the lock's name, with a TTL and a fence.
bool
election_is_announcement (const op_context_t *call);

//  Returns true if the request is an announcement that fits into the reserve. An election keeps its share
//  until its fence expires, which is after its entry is gone, and later leaders use the same share.
bool
election_reserve_admit (const op_context_t *call);

#endif
