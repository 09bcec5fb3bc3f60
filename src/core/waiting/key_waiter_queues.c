//  key_waiter_queues: see key_waiter_queues.h.
//  SPDX-License-Identifier: MPL-2.0
#include "key_waiter_queues.h"

#include "base/mem.h"
#include "state/storage_state.h"

uint64_t
waiter_queue_hash (const storage_t *storage, bytes_t map, uint64_t key_hash, bool has_version)
{
    return key_hash ^ hash_mix (hash_key (&storage->secret, map) + has_version);
}

key_waiter_t *
waiter_queue_leave (key_waiters_t *self, key_waiter_t *waiter)
{
    waiter_queue_t *queue = waiter->queue;
    if (!queue)
        return NULL;
    waiter->queue = NULL;
    TAILQ_REMOVE (&queue->waiters, waiter, link);
    key_waiter_t *next = TAILQ_FIRST (&queue->waiters);
    if (!next) {
        hash_table_remove (&self->queues, &queue->link);
        mem_free (queue);
    }
    return next;
}

key_waiter_t *
waiter_queue_wake (key_waiters_t *self, uint64_t hash, uint32_t most)
{
    const waiter_queue_t *queue = (waiter_queue_t *) hash_table_find (&self->queues, hash);
    key_waiter_t *waiter = queue ? TAILQ_FIRST (&queue->waiters) : NULL;
    for (; waiter && most; most--) {
        timer_heap_set (&self->timers, &waiter->holder.timer, 0);
        waiter = waiter_queue_leave (self, waiter);
    }
    return waiter;
}

void
key_waiters_note_removal (storage_t *storage, bytes_t map, bytes_t key)
{
    key_waiters_t *self = &storage->waiters;
    if (self->queues.count)
        waiter_queue_wake (self, waiter_queue_hash (storage, map, hash_key (&storage->secret, key), true),
                           UINT32_MAX);
}
