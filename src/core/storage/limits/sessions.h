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

//  True if the reply to this write can contain the value that its key has had.
bool
sessions_returns_value (const op_context_t *call);

//  Applies a request's ack to the large results in the storage actor's other partitions.
static inline void
sessions_note_ack (storage_t *self, const request_key_t *request)
{
    if (!large_results_is_empty (&self->large_results))
        large_results_acknowledge (&self->large_results, request);
}

//  A client that exits without closing never acknowledges its last results. When they take much memory, old
//  values are dropped after this time, which is far beyond a failover. Popped elements always stay.
#define SESSIONS_OLD_VALUE_MS 30000

//  To be called after a result has been recorded whole. `now` is 0 if the result may hold a popped element.
static inline void
sessions_note_result (storage_t *self, partition_t *part, const request_key_t *request, size_t size,
                      uint64_t now)
{
    if (size > SESSION_RESULT_SMALL)
        large_results_add (&self->large_results, &part->sessions, request, size,
                           now ? now + SESSIONS_OLD_VALUE_MS : 0);
}

//  A session can always hold this many bytes of popped elements in a partition.
#define SESSIONS_BACKLOG_MIN (128u << 20)

//  False if the call might add a result that has to be kept whole, and its session holds too many already.
//  The call must then wait for an ack, because a removed value would be lost together with its reply.
bool
sessions_admit_result (const op_context_t *call);

//  Drops old values if there are too many. Returns true if it has to be called again soon.
bool
sessions_shed_results (storage_t *self, uint64_t now);

//  Drops the expired sessions of the partitions whose primary is here. Returns true if some have to wait.
bool
sessions_expire (storage_t *self, uint64_t now);

#endif
