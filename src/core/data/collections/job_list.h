//  job_list: the lists that hold the jobs of a native queue (ADR 74).
//
//  A job that was delivered before has a tag (tree.h), which Redis commands do not see. Delayed jobs wait
//  in a second list, the schedule, in the order of their due times. Its elements carry everything as text,
//  so that dumps and mirrors preserve it:
//
//      tag       = attempts (16 bits), the order of the first TAKE or 0 (48 bits)
//      scheduled = Unix time in milliseconds (14 digits), " ", attempts (5 digits), " ", job
//
//  A dead letter has the reason for its failure as its note (tree.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOB_LIST_H_INCLUDED
#define JOB_LIST_H_INCLUDED

#include "collection.h"
#include "data/tree/tree.h"

#define JOB_ATTEMPTS_MAX 65535
#define JOB_REASON_MAX TREE_NOTE_MAX
#define JOB_ORDER_BITS 48
#define JOB_ORDER_MAX ((UINT64_C (1) << JOB_ORDER_BITS) - 1)
#define JOB_SCHEDULED_SIZE 21 // The text before a scheduled job

static inline uint64_t
job_order (uint64_t tag)
{
    return tag & JOB_ORDER_MAX;
}

//  The order of the TAKE with that version. It wraps from JOB_ORDER_MAX to 1, because 0 means no order.
static inline uint64_t
job_order_of_version (uint64_t version)
{
    return (version - 1) % JOB_ORDER_MAX + 1;
}

static inline unsigned
job_attempts (uint64_t tag)
{
    return (unsigned) (tag >> JOB_ORDER_BITS);
}

static inline uint64_t
job_tag (uint64_t attempts, uint64_t order)
{
    return (attempts < JOB_ATTEMPTS_MAX ? attempts : JOB_ATTEMPTS_MAX) << JOB_ORDER_BITS | job_order (order);
}

//  A lease (storage/companions/job_lease.h) with both bits holds a single job and its reason. No batch has
//  attempts.
#define LEASE_HAS_REASON (LEASE_HAS_ATTEMPTS | LEASE_IS_BATCH)

//  Clients cannot name these commands. The first four have a job and its reason, which may be empty, as their
//  arguments. Commands that add jobs reply with the new length.
typedef enum {
    JOB_RETURN_FRONT, // Inserts the job with op->tag, behind the returned jobs that were taken earlier
    JOB_RETURN_BACK,
    JOB_RETURN_LATER, // Adds the job to a schedule, with op->due and the attempts in op->tag
    JOB_BURY,         // Appends the job without a tag
    JOB_SCHEDULE,     // Adds the arguments to a schedule, with op->due
    JOB_COUNT_DUE,    // Replies how many jobs of a schedule are due
    JOB_POP_DUE,      // Removes some of those, and replies with each job and its reason, one after another
    JOB_PUSH_DUE,     // Appends the jobs of such a reply, which is its argument
    JOB_LIST_DEAD,    // Replies with an array of pairs of a job and its reason; the argument is a job_range_t
    JOB_POP_DEAD,     // The same, but also removes the jobs
    JOB_PUSH_DEAD,    // Appends the jobs of such a reply without their reasons
    JOB_READ_REASON,  // Replies with the unencoded reason of the first job in a job_range_t
    JOB_COMMANDS
} job_command_id_t;

//  A command may stop before the end of the range, to bound its work and its log entry.
typedef struct {
    uint64_t first, count;
} job_range_t;

extern const collection_command_t job_commands[JOB_COMMANDS];

//  The due time of the first job in an open schedule, or UINT64_MAX if it cannot be read.
uint64_t
job_list_first_due (pages_t *pages);

#endif
