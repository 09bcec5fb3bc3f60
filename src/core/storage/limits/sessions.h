//  sessions: decides when a partition admits and drops client sessions (replication 8).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SESSIONS_H_INCLUDED
#define SESSIONS_H_INCLUDED

#include "storage/requests/call.h"

//  True if the era of this session allows new requests.
bool
sessions_is_current (const op_context_t *call, const uint8_t session[SESSION_SIZE]);

//  True if memory allows the call to add its session to the partition. Entries may be evicted for it later.
//  A refusal raises FINDING_MEMORY.
bool
sessions_admit (const op_context_t *call);

//  A session can always hold this many bytes of results in a partition.
#define SESSIONS_BACKLOG_MIN (128u << 20)

//  False if the call might add a result that has to be kept whole, and its session holds too many already.
//  The call must then wait for an ack, because a popped element would be lost together with its reply.
bool
sessions_admit_result (const op_context_t *call);

//  Drops the expired sessions of the partitions whose primary is here. Returns true if some have to wait.
bool
sessions_expire (storage_t *self, uint64_t now);

#endif
