//  zgrid-mirror-jobs: keeps a copy of each leased job in the target, and returns those jobs to their queues
//  when the target takes over. They are entries of MIRROR_STATE_MAP:
//
//      key   = 0xff, the map, 0, a hash of the queue's key u64, the receipt
//      value = the version of the TAKE u64, the size of the queue's key u32, that key, the job
//
//  For a member of a sorted set, the size has its top bit set, and the job is the score as text, 0, and the
//  member. The next bit marks a job from a list's tail. The value is empty if it would be too large for the
//  target. An empty entry without a hash and a receipt says that the source does not report its leases.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_JOBS_H_INCLUDED
#define ZGRID_MIRROR_JOBS_H_INCLUDED

#include "zgrid-target.h"

//  Returns true for the key of such an entry.
bool
mirror_jobs_is_key (bytes_t key);

typedef struct {
    bytes_t queue, receipt;
    bytes_t value;    // Its data is NULL if the lease has ended
    uint64_t version; // Of the TAKE
    bytes_t score;    // As text; empty for a job from a list
    bool is_tail;     // It was taken with RPOP
} mirror_job_t;

//  Adds a job's entry, which is absent if the lease has ended. Returns false if out of memory.
bool
mirror_jobs_add (copy_batch_t *leases, const char *map, const mirror_job_t *job, uint64_t value_max);
//  The same for a change of kind "lease".
bool
mirror_jobs_add_change (copy_batch_t *leases, const char *map, const zgrid_change_t *change,
                        uint64_t value_max);

//  Writes either the present or the absent entries of a deduplicated batch.
bool
mirror_jobs_write (copy_target_t *target, const copy_batch_t *leases, bool present);

//  Records that a map was copied from a source that does not report leases. An upgrade of the source does not
//  change that, because the leases from before it are never reported.
bool
mirror_jobs_note_unreported (copy_target_t *target, const char *map, bool is_unreported);
//  Returns false only if it is certain that there is no such record.
bool
mirror_jobs_may_be_unreported (copy_target_t *target, const char *map);

//  Deletes a map's jobs, but not that record.
bool
mirror_jobs_forget (copy_target_t *target, const char *map);

typedef struct {
    uint64_t returned;
    uint64_t lost;       // They were too large to be kept
    bool are_unreported; // See mirror_jobs_note_unreported
} mirror_jobs_result_t;

//  Moves a map's jobs back to where they were taken from, and adds the outcome to `result`.
bool
mirror_jobs_return (copy_target_t *target, const char *map, mirror_jobs_result_t *result);

#endif
