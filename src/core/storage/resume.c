//  resume: resumes the requests that wait at a storage actor for a lock, an element or a change.
//  SPDX-License-Identifier: MPL-2.0
#include "stats/stats.h"
#include "transactions/intents.h"
#include "storage.h"

//  The request is admitted again, because this member may no longer be the primary. Checking the lease with a
//  time from before the lookup is safe here, since the request had already arrived by then.
static void
s_resume (storage_t *storage, intent_waiter_t *waiter, uint64_t now)
{
    const storage_port_t *port = &storage->cluster.port;
    bytes_t before[LOCK_WAITERS_FRAMES_MAX];
    size_t count = lock_waiters_before (waiter->envelope, before);
    unsigned tag = lock_waiters_tag (waiter->envelope);
    request_batch_t batch = { .reader = mp_of (bytes_of (waiter->record, waiter->size)),
                              .moment = { now, now + storage->wall_offset },
                              .tag = tag,
                              .before = before,
                              .before_count = count,
                              .is_resumed = true };
    buf_t out = BUF_INIT;
    wire_begin (&out);
    (void) storage_batch (storage, &batch, &out, SIZE_MAX);
    if (!LEFT_OUT (parked_commit) && storage_settle (storage, &batch, &out, now) == STORAGE_WAIT)
        storage->stats->dropped += !storage_hold (storage, &batch, tag, before, count, &out, now);
    else if (out.failed)
        storage->stats->dropped++;
    else if (!batch.parked) { // A WAIT may now be waiting for an element
        bytes_t body = buf_bytes (&out);
        port->release (port->arg, tag, before, count, &body, 1, 1);
    }
    buf_clear (&out);
    intent_waiters_remove (&storage->intent_waiters, waiter);
}

static void
s_run_queue (storage_t *storage, intent_queue_t *queue, uint64_t now)
{
    partition_t *part = &storage->partitions[queue - storage->intent_waiters.queues];
    queue->is_due = false;
    for (intent_waiter_t *waiter = TAILQ_FIRST (&queue->waiters), *next; waiter; waiter = next) {
        next = TAILQ_NEXT (waiter, in_queue);
        if (!intents_conflict (storage, part, &waiter->conflict))
            s_resume (storage, waiter, now);
    }
}

//  Executes the requests whose keys are free or whose time is up. Returns the milliseconds until the next
//  call, which is 0 if there may be new log entries to flush.
static uint64_t
s_run_intent_waiters (storage_t *storage, uint64_t now)
{
    intent_waiters_t *self = &storage->intent_waiters;
    uint32_t count = self->envelopes.count;
    while (!SLIST_EMPTY (&self->due)) {
        intent_queue_t *queue = SLIST_FIRST (&self->due);
        SLIST_REMOVE_HEAD (&self->due, in_due);
        s_run_queue (storage, queue, now);
    }
    intent_waiter_t *oldest = TAILQ_FIRST (&self->all);
    for (intent_waiter_t *next; oldest && oldest->until <= now; oldest = next) {
        next = TAILQ_NEXT (oldest, in_all);
        s_resume (storage, oldest, now);
    }
    return self->envelopes.count != count ? 0 : oldest ? oldest->until - now : UINT64_MAX;
}

uint64_t
storage_answer_polls (storage_t *self, uint64_t now)
{
    uint64_t next = key_waiters_answer (self, now);
    next = sooner (next, s_run_intent_waiters (self, now));
    return sooner (next, polls_answer (self, now));
}

bool
storage_has_due_polls (const storage_t *self)
{
    return !TAILQ_EMPTY (&self->polls.due) || key_waiters_are_due (&self->waiters)
           || !SLIST_EMPTY (&self->intent_waiters.due) || !LIST_EMPTY (&self->tickets.due);
}
