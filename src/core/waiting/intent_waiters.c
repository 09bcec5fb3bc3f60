//  intent_waiters: see intent_waiters.h.
//  SPDX-License-Identifier: MPL-2.0
#include "intent_waiters.h"

#include "base/mem.h"
#include "cluster/feature.h"
#include "state/call.h"
#include "stats/stats.h"

void
intent_waiters_remove (intent_waiters_t *self, intent_waiter_t *waiter)
{
    TAILQ_REMOVE (&waiter->queue->waiters, waiter, in_queue);
    TAILQ_REMOVE (&self->all, waiter, in_all);
    lock_waiters_destroy (&self->envelopes, &waiter->envelope);
    self->bytes -= waiter->size;
    mem_free (waiter);
}

void
intent_waiters_clear (intent_waiters_t *self)
{
    for (intent_waiter_t *waiter = TAILQ_FIRST (&self->all), *next; waiter; waiter = next) {
        next = TAILQ_NEXT (waiter, in_all);
        intent_waiters_remove (self, waiter);
    }
    mem_free (self->queues);
}

//  ------------------------------------------------------------------------------------------------
//  Parking

static bool
s_make_queues (storage_t *storage)
{
    intent_waiters_t *self = &storage->intent_waiters;
    if (self->queues)
        return true;
    TAILQ_INIT (&self->all);
    self->queues = mem_alloc_zero (storage->local_partitions, sizeof *self->queues);
    for (uint32_t local = 0; self->queues && local < storage->local_partitions; local++)
        TAILQ_INIT (&self->queues[local].waiters);
    return self->queues != NULL;
}

//  Only the record is kept, so it must not depend on anything else in its message.
static bool
s_stands_alone (const op_context_t *call)
{
    const request_batch_t *batch = call->batch;
    return !batch->session.size && !batch->options && !batch->attachment_count
           && !(call->options.given & OPT_track);
}

static bool
s_park (op_context_t *call)
{
    intent_waiters_t *self = &call->storage->intent_waiters;
    const request_batch_t *batch = call->batch;
    bytes_t record = call->request->raw;
    if (!s_stands_alone (call) || lock_waiters_full (&self->envelopes)
        || self->bytes + record.size > WAITER_BYTES_MAX || !s_make_queues (call->storage))
        return false;
    intent_waiter_t *waiter = mem_alloc (sizeof *waiter + record.size);
    if (!waiter)
        return false;
    *waiter = (intent_waiter_t) { .queue = &self->queues[call->partition - call->storage->partitions],
                                  .conflict = call->conflict,
                                  .until = call->moment.now + WIRE_PARK_MS,
                                  .size = record.size };
    waiter->envelope = lock_waiters_new (&self->envelopes, batch->tag, batch->before, batch->before_count,
                                         call->request->id);
    if (!waiter->envelope) {
        mem_free (waiter);
        return false;
    }
    memcpy (waiter->record, record.data, record.size);
    TAILQ_INSERT_TAIL (&waiter->queue->waiters, waiter, in_queue);
    TAILQ_INSERT_TAIL (&self->all, waiter, in_all);
    self->bytes += record.size;
    return true;
}

//  A router accepts the offer to park at once, so the offer is not repeated when parking has failed.
bool
intent_waiters_add (op_context_t *call)
{
    bool asks = call->options.given & (OPT_park | OPT_yield) && !call->batch->is_resumed;
    call->status = ZGRID_TRYAGAIN;
    if (asks && call->batch->before && call->batch->before_count && s_park (call)) {
        call->batch->parked++;
        call->parked = true;
        return false;
    }
    bool offers = !asks && storage_level (call->storage) >= FEATURE_PARKING;
    meta_t meta = { .given = META_retry | (offers ? META_park : 0), .retry = INTENTS_RETRY_MS };
    call->storage->stats->tryagain++;
    wire_reply (call->out, call->request->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
    return false;
}

void
intent_waiters_wake (storage_t *storage, const partition_t *part)
{
    intent_waiters_t *self = &storage->intent_waiters;
    intent_queue_t *queue = self->queues ? &self->queues[part - storage->partitions] : NULL;
    if (queue && !queue->is_due && !TAILQ_EMPTY (&queue->waiters)) {
        queue->is_due = true;
        SLIST_INSERT_HEAD (&self->due, queue, in_due);
    }
}
