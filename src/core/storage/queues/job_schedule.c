//  job_schedule: see job_schedule.h.
//  SPDX-License-Identifier: MPL-2.0
#include "job_schedule.h"

#include "storage/writes/collection_call.h"
#include "data/collections/job_list.h"
#include "storage/companions/companions.h"
#include "storage/commit/replicated_log.h"
#include "protocol/size_ceilings.h"
#include "queue_mark.h"
#include "queues_impl.h"

bool
job_related_request (op_context_t *call, const request_t *queue, const char *suffix, request_t *related)
{
    buf_t *key = &call->storage->queues->related_key;
    bool is_valid = queue_key_with (queue->key, suffix, key);
    *related = *queue;
    related->key = buf_bytes (key);
    if (!is_valid)
        return call_malformed (call, QUEUE_BAD_NAME);
    if (key->failed)
        return call_refuse_no_memory (call);
    //  limits.key_max applies to the queue's own name, and its jobs must outlive a reduction of that limit.
    return key->size <= KEY_CEILING
           || call_too_big (call, "queue name with its suffix", key->size, "limits.key_max", KEY_CEILING);
}

bool
job_schedule_request (op_context_t *call, const request_t *queue, request_t *schedule)
{
    if (queue_key_of_schedule (queue->key).size != queue->key.size) // The two would not share a lock
        return call_malformed (call, "a queue whose name ends with " QUEUE_SCHEDULE " cannot have delays");
    return job_related_request (call, queue, QUEUE_SCHEDULE, schedule)
           && (options_delay (&call->options) <= WIRE_TTL_MAX
               || call_refuse (call, ZGRID_TOOBIG, "the delay is longer than 100 years"));
}

uint64_t
job_schedule_wait (storage_t *storage, partition_t *part, bytes_t map, bytes_t queue, uint64_t wall)
{
    const store_t *store = map_find_store (storage, part, map);
    if (!store || !queue_key_with (queue, QUEUE_SCHEDULE, &storage->queues->related_key)
        || storage->queues->related_key.failed)
        return UINT64_MAX;
    bytes_t key = buf_bytes (&storage->queues->related_key);
    entry_t *entry = store_find (store, hash_key (&storage->secret, key), key).entry;
    if (!entry_is_list (entry))
        return UINT64_MAX;
    page_view_t head = draft_view (entry);
    pages_t *pages = &storage->companions->cleanup.pages;
    draft_begin (&storage->companions->cleanup, storage, part, map, 0);
    uint64_t due = pages_open (pages, key, &head, COLLECTION_NONE) ? job_list_first_due (pages) : UINT64_MAX;
    pages_close (pages);
    return due == UINT64_MAX ? due : due > wall ? due - wall : 0;
}

void
job_schedule_close (storage_t *storage)
{
    buf_clear (&storage->queues->related_key);
}

static bool
s_change (op_context_t *call, const request_t *list, collection_op_t *op, collection_command_id_t event,
          uint64_t deadline)
{
    uint64_t version;
    call_turn_to (call, list);
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + event);
    if (!call_run_command (call, op))
        return false;
    uint64_t kept = queue_mark_apply (call, op, true);
    return call_commit_command (call, op, call->place.entry ? kept : deadline, &version);
}

bool
job_move (op_context_t *call, const request_t *source, const request_t *queue, collection_op_t *pop,
          job_command_id_t push, uint64_t deadline)
{
    if (!s_change (call, source, pop, COLLECTION_LPOP, 0))
        return false;
    buf_t popped = *pop->reply; // The next command would overwrite it
    bytes_t jobs = buf_bytes (&popped);
    *pop->reply = (buf_t) BUF_INIT;
    collection_op_t op = { .command = &job_commands[push], .args = &jobs, .count = 1 };
    bool is_moved = s_change (call, queue, &op, COLLECTION_RPUSH, deadline);
    buf_clear (&popped);
    return is_moved;
}
