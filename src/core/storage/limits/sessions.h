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

//  Drops the expired sessions of the partitions whose primary is here. Returns true if some have to wait.
bool
sessions_expire (storage_t *self, uint64_t now);

#endif
