//  hidden_jobs: see hidden_jobs.h.
//  SPDX-License-Identifier: MPL-2.0
#include "hidden_jobs.h"

#include "protocol/feature.h"
#include "storage/commit/write_set.h"
#include "storage/limits/storage_maps.h"
#include "storage/writes/load_ticket.h"
#include "job_schedule.h"
#include "queue_mark.h"
#include "queue_tracker.h"
#include "queues_impl.h"

bool
hidden_jobs_can_move (const op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    return !view || view->level >= FEATURE_QUEUE_MOVES;
}

uint64_t
hidden_jobs_deadline (const op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    return !view || view->level >= FEATURE_QUEUE_EXPIRY ? queue_mark_deadline (call) : 0;
}

uint64_t
hidden_jobs_wall_time (const op_context_t *call, uint64_t deadline)
{
    return deadline ? call->moment.wall + (deadline - call->moment.now) : 0;
}

//  ------------------------------------------------------------------------------------------------
//  The schedule

//  Leaves the schedule's key in `related_key`. Tools copy it as a separate key, so their writes to the queue
//  must not touch it.
static const entry_t *
s_find_schedule (op_context_t *call, const request_t *queue)
{
    storage_t *storage = call->storage;
    const queue_tracker_t *tracker = storage->queues->tracker;
    buf_t *key = &storage->queues->related_key;
    if ((tracker && !tracker->has_seen_schedules) || storage->sandbox.read_node
        || call->options.given & (OPT_plain | OPT_skipkept | OPT_mirror))
        return nullptr;
    const store_t *store = map_find_store (storage, call->partition, queue->map);
    if (!store || !queue_key_with (queue->key, QUEUE_SCHEDULE, key) || key->failed)
        return nullptr;
    const entry_t *entry =
        store_find (store, hash_key (&storage->secret, buf_bytes (key)), buf_bytes (key)).entry;
    return entry_is_list (entry) && !entry_expired (entry, call->moment.now) ? entry : nullptr;
}

bool
hidden_jobs_has_schedule (op_context_t *call, const request_t *queue)
{
    return s_find_schedule (call, queue) != nullptr;
}

//  Sets the schedule's deadline, or removes the schedule if `deadline` is NULL.
static bool
s_change_schedule (op_context_t *call, const request_t *queue, const uint64_t *deadline)
{
    const entry_t *entry = s_find_schedule (call, queue);
    if (!entry || (deadline && *deadline == entry_deadline (entry)))
        return true;
    request_t schedule = *queue;
    schedule.key = buf_bytes (&call->storage->queues->related_key);
    call_turn_to (call, &schedule);
    call->command = !deadline ? OP_DEL : *deadline ? OP_PEXPIRE : OP_PERSIST;
    bool is_changed = deadline ? call_set_deadline (call, *deadline) : call_remove (call, nullptr);
    call->command = 0;
    call_turn_to (call, queue);
    return is_changed;
}

bool
hidden_jobs_discard (op_context_t *call, const request_t *queue)
{
    return s_change_schedule (call, queue, nullptr) && leased_jobs_discard (call, queue);
}

//  ------------------------------------------------------------------------------------------------
//  Writes to the queue's key

//  True for a gateway's records that must not affect the jobs: those of commands that never overwrite, and
//  the DEL that ends a RENAME across slots. A gateway without FEATURE_QUEUE_MOVES does not mark the former.
static bool
s_keeps_jobs (const op_context_t *call)
{
    bool has_cause = call->options.given & OPT_cause, is_del = call->request->op == OP_DEL;
    if (call->options.given & OPT_whole || (is_del && has_cause && call->options.cause == OP_RENAME))
        return true;
    return !call->place.entry && call->grouped && (has_cause || !is_del) && !hidden_jobs_can_move (call);
}

//  A queue has no entry while all its jobs are leased or delayed, so a value of another type may have taken
//  its key. That type must not matter, because a sandbox predicts the effect from the record alone
//  (rehearsal_changes.c).
static bool
s_may_affect_jobs (const op_context_t *call)
{
    const entry_t *entry = call->place.entry;
    option_set_t given = call->options.given;
    switch (call->request->op) {
        case OP_DEL:
            return entry || !(given & (OPT_ifversion | OPT_ifeq));
        case OP_PUT:
            return !(given & OPT_nx) && (entry || !(given & (OPT_ifversion | OPT_ifeq)));
        case OP_UPDATE:
            return given & OPT_TTLS && call_may_hold_jobs (call);
        case OP_PERSIST:
            return entry_is_list (entry);
        default:
            return op_has_trait (call->request->op, TRAIT_EXPIRES) && entry;
    }
}

bool
hidden_jobs_are_affected (op_context_t *call)
{
    const queue_tracker_t *tracker = call->storage->queues->tracker;
    if ((tracker && !tracker->has_seen_leases && !tracker->has_seen_schedules) || !s_may_affect_jobs (call)
        || s_keeps_jobs (call))
        return false;
    if (hidden_jobs_has_schedule (call, call->request))
        return true;
    if (!leased_jobs_may_exist (call))
        return false;
    leased_jobs_t leased = leased_jobs_find (call, call->request);
    bool has_jobs = leased.count || leased.jobs.failed;
    leased_jobs_clear (&leased);
    return has_jobs;
}

static bool
s_has_past_expiry (const op_context_t *call)
{
    const options_t *options = &call->options;
    return options->given & (OPT_exat | OPT_pxat)
           && options->time <= call_as_of (call).wall / (options->given & OPT_exat ? 1000 : 1);
}

static bool
s_apply_outcome (op_context_t *call, const request_t *queue)
{
    call_turn_to (call, queue);
    if (entry_is_list (call->place.entry)) {
        const uint64_t deadline = hidden_jobs_deadline (call);
        return s_change_schedule (call, queue, &deadline)
               && leased_jobs_set_expiry (call, queue, hidden_jobs_wall_time (call, deadline));
    }
    if (call->place.entry && op_has_trait (queue->op, TRAIT_EXPIRES)) // That TTL is not the queue's
        return true;
    //  An UPDATE may merely have popped the last ready job.
    return (queue->op == OP_UPDATE && !s_has_past_expiry (call)) || hidden_jobs_discard (call, queue);
}

void
hidden_jobs_follow (op_context_t *call, op_fn *handler)
{
    const request_t *queue = call->request;
    bool is_alone = !call->grouped, is_del = queue->op == OP_DEL, has_entry = call->place.entry;
    size_t start = call->out->size;
    if (is_alone) {
        call->frees = is_del;
        write_set_begin (call);
    }
    if (is_del && !has_entry) {
        load_ticket_revoke (call);
        if (hidden_jobs_discard (call, queue))
            call_answer (call, ZGRID_OK, value_nil (), call->partition->sequence);
    } else {
        handler (call);
        size_t end = call->out->size;
        if (call->status == ZGRID_OK && !s_apply_outcome (call, queue)
            && end > start) { // Only the error stays
            memmove (call->out->data + start, call->out->data + end, call->out->size - end);
            call->out->size -= end - start;
        }
    }
    if (is_alone)
        write_set_end (call);
}
