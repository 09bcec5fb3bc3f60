//  job_lease: an element that TAKE has moved out of its queue. It is an entry of the map's companion whose
//  TTL is the lease time, so replication, migration and backups need to know nothing of leases.
//
//      key   = the hash tag of the queue's slot, receipt u64
//      value = the command that popped it u8, score f64, key size u32, the queue's key, element
//
//  An element of a list has no score, so there the field is 1 if the list is a queue, and otherwise 0. If
//  the queue has a TTL, it is the queue's expiry time instead, as Unix time in milliseconds.
//  If bit 7 of the command is set, the job's tag u64 (data/collections/job_list.h) and its most attempts u16
//  follow the score. They are left out for a first attempt without a limit.
//  If bit 6 is set, the lease is a batch: in place of the element it has several in MessagePack, in the order
//  in which they were popped. A member of a sorted set is an array with its score.
//  If both bits are set, it is no batch but a dead letter, whose reason follows the attempts with a size u16.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOB_LEASE_H_INCLUDED
#define JOB_LEASE_H_INCLUDED

#include "protocol/companion_name.h"
#include "storage/requests/call.h"

#define LEASE_RECEIPT_DIGITS 16
#define LEASE_SCORE_SIZE 32

typedef struct {
    uint8_t command; // collection_command_id_t
    bool is_queue;   // The list is a native queue (queue_mark.h)
    bool is_batch;
    uint16_t max_attempts; // 0: no limit
    double score;
    uint64_t expires_at; // When the job expires with its queue, as Unix time in milliseconds; 0: never
    uint64_t tag; // What the job had in its list, so 0 on the first attempt
    bytes_t queue, element;
    bytes_t reason; // Why the job became a dead letter; otherwise empty
} job_lease_t;

//  The request for a lease's entry.
typedef struct {
    request_t request;
    companion_name_t map;
    uint8_t key[LEASE_KEY_SIZE];
} lease_address_t;

static inline bool
lease_job_has_expired (const job_lease_t *lease, uint64_t wall)
{
    return lease->expires_at && lease->expires_at <= wall;
}

//  True for the commands that TAKE accepts.
bool
lease_is_pop (unsigned command);
bool
lease_has_score (unsigned command);

//  Returns the score as an argument of ZADD, without loss.
bytes_t
lease_print_score (double score, char text[LEASE_SCORE_SIZE]);
//  Replaces `out` by the lease's value up to its element.
void
lease_encode_head (const job_lease_t *lease, buf_t *out);
//  Appends its elements in the form that a batch has them.
void
lease_encode_elements (const job_lease_t *lease, buf_t *out);
//  Returns false if the value is malformed. The lease points into it.
bool
lease_decode (bytes_t value, job_lease_t *lease);
//  Moves the first element of a batch into `single`. Returns false if none is left.
bool
lease_split (job_lease_t *batch, job_lease_t *single);
//  The number of its elements.
uint32_t
lease_count (job_lease_t lease);

//  The receipt for the TAKE with that version.
uint64_t
lease_receipt (const storage_t *storage, uint64_t version);
//  The version of the TAKE that created this lease.
uint64_t
lease_version (const storage_t *storage, const entry_t *entry);
void
lease_print_receipt (uint64_t receipt, char text[LEASE_RECEIPT_DIGITS]);
bool
lease_parse_receipt (value_t value, uint64_t *receipt_p);
void
lease_address (lease_address_t *self, const request_t *queue, uint64_t receipt);
//  Finds the lease of a receipt for the call's queue, and leaves the call at it.
bool
lease_find (op_context_t *call, lease_address_t *address, uint64_t receipt, job_lease_t *lease);
//  Reads what an ACK of a stored lease needs. Returns false if the entry is not a lease.
bool
lease_identify (const entry_t *entry, bytes_t *queue_p, char receipt[LEASE_RECEIPT_DIGITS]);

//  Writes the key of the entry that stands in for a queue while its jobs are leased (queue_mark.h).
void
lease_placeholder_key (bytes_t queue, uint8_t key[PAGES_KEY_SIZE]);
bool
lease_is_placeholder_key (bytes_t key);

//  Replies OK with the time that is left until `deadline`.
void
lease_answer (op_context_t *call, const job_lease_t *lease, value_t value, uint64_t version,
              uint64_t deadline);
void
lease_answer_taken (op_context_t *call, const job_lease_t *lease, uint64_t version, uint64_t deadline);
//  Repeats the reply of the TAKE in log entry `seq`, which was not recorded because the lease has it.
void
lease_replay (op_context_t *call, uint64_t seq);

#endif
