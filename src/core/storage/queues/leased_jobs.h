//  leased_jobs: reads and changes all leases of one queue. Nothing indexes them by queue, so this
//  scans the map's companion, but only if the queue has leases.
//
//  Functions that change leases need a write set, leave the call at the queue, and return false after
//  replying with an error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LEASED_JOBS_H_INCLUDED
#define LEASED_JOBS_H_INCLUDED

#include "storage/writes/op_context.h"

//  False if the key at the call's place has no leased jobs.
bool
leased_jobs_may_exist (const op_context_t *call);

//  The jobs in the order in which they were taken. They point into their leases.
typedef struct {
    buf_t jobs; // Of bytes_t. It has failed if memory was short
    uint32_t count;
    uint64_t bytes;      // What they take in MessagePack, at most
    uint64_t expires_at; // When the last of them expires (job_lease_t)
} leased_jobs_t;

leased_jobs_t
leased_jobs_find (op_context_t *call, const request_t *queue);
bytes_t
leased_jobs_get (const leased_jobs_t *self, uint32_t index);
void
leased_jobs_clear (leased_jobs_t *self);

//  A condition of EXEC with these bits in its version requires the leased jobs whose checksum is in its other
//  bits. The queue's own version is not enough: the end of a lease may leave it unchanged, and a queue
//  without ready jobs has none.
static constexpr uint64_t LEASED_JOBS_CONDITION = UINT64_MAX << 32;

static inline bool
leased_jobs_is_condition (uint64_t version)
{
    return (version & LEASED_JOBS_CONDITION) == LEASED_JOBS_CONDITION;
}

//  Returns the version of such a condition for a string from leased_jobs_export, or an empty one for no jobs.
uint64_t
leased_jobs_condition_of (bytes_t push);

//  Returns the version that such a condition needs for the key at the call's place, or 0 if out of memory.
uint64_t
leased_jobs_condition (op_context_t *call);

//  If there are jobs, appends the number 0 and a string, as if they were a node of their queue. The string is
//  the value of an UPDATE that puts them at the front of a list, or empty if that exceeds `limit` bytes.
void
leased_jobs_export (const leased_jobs_t *self, uint64_t limit, buf_t *out);

//  Appends the elements that are leased from the key at the call's place, be it a native queue, a plain list
//  or a sorted set, as that many fields of a reply to JOBS.
static constexpr uint32_t LEASED_JOBS_FIELDS = 6;
void
leased_jobs_describe (op_context_t *call, buf_t *tree);

//  Adds the jobs to the front of another list, as ready ones.
[[nodiscard]] bool
leased_jobs_copy (op_context_t *call, const request_t *queue, const request_t *list);
//  Ends the leases without returning their jobs.
[[nodiscard]] bool
leased_jobs_discard (op_context_t *call, const request_t *queue);
[[nodiscard]] bool
leased_jobs_set_expiry (op_context_t *call, const request_t *queue, uint64_t expires_at);

#endif
