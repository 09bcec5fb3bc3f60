//  mirror_jobs: keeps a copy of each leased job in the target, and returns those jobs to their queues
//  when the target takes over. They are entries of MIRROR_STATE_MAP:
//
//      key   = 0xff, the hash tag of the queue's slot, the map, 0, a hash of the queue's key u64, the receipt
//      value = the lease as a server stores it (storage/companions/job_lease.h), the version of the TAKE u64
//
//  The hash tag lets one EXEC move a job from here to its queue. The value is empty if the job is too large
//  to copy. An empty entry without a hash and a receipt says that the source reports all of its leases.
//  The copy of a job expires with its queue.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_JOBS_H_INCLUDED
#define ZGRID_MIRROR_JOBS_H_INCLUDED

#include "storage/companions/job_lease.h"
#include "cmd/transfer/target.h"

//  Adds the entry for a change of kind "lease", which is absent if the lease has ended. Returns false if out
//  of memory.
bool
mirror_jobs_add_change (copy_batch_t *leases, const char *map, const zgrid_change_t *change,
                        uint64_t value_max);

//  Records that a map's copy includes all leases, because it begins with a snapshot that reports them.
bool
mirror_jobs_note_reported (copy_target_t *target, const char *map);
//  Returns false if the target lacks that record. Its copy may then lack leases, because a watch that resumes
//  never gets those from before its cursor.
bool
mirror_jobs_are_reported (copy_target_t *target, const char *map);

//  Deletes a map's jobs, but not that record.
bool
mirror_jobs_forget (copy_target_t *target, const char *map);

typedef struct {
    uint64_t returned;
    uint64_t lost; // They were too large to be kept
} mirror_jobs_result_t;

//  Moves a map's jobs back to where they were taken from, and adds the outcome to `result`. After a failure,
//  another call moves the rest.
bool
mirror_jobs_return (copy_target_t *target, const char *map, mirror_jobs_result_t *result);

#endif
