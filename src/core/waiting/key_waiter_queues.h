//  key_waiter_queues: the queue of waiters for each key. For key_waiters.c only.
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEY_WAITER_QUEUES_H_INCLUDED
#define KEY_WAITER_QUEUES_H_INCLUDED

#include "partition/partition.h"
#include "queues/key_waiters.h"
#include "queues/tickets.h"
#include "state/storage_types.h"

typedef struct key_waiter {
    ticket_holder_t holder; // Must be first
    TAILQ_ENTRY (key_waiter) link;
    struct waiter_queue *queue; // NULL once it has been woken, and with a ticket
    lock_waiter_t *envelope;
    partition_t *part;
    uint64_t until, version;
    uint32_t clients; // A gateway shares one WAIT among the readers of a stream
    bool has_version, has_ticket, pops_list;
    bool takes; // It will send a native TAKE, which also finds delayed jobs
    bytes_t map, key;
} key_waiter_t;

//  Waiters with and without a version have separate queues. Keys whose hashes collide merely share hints.
typedef struct waiter_queue {
    hash_link_t link;
    TAILQ_HEAD (, key_waiter) waiters;
} waiter_queue_t;

uint64_t
waiter_queue_hash (const storage_t *storage, bytes_t map, uint64_t key_hash, bool has_version);

//  Returns the next waiter in the queue, or NULL.
key_waiter_t *
waiter_queue_leave (key_waiters_t *self, key_waiter_t *waiter);

//  Returns the first waiter that it has not woken, or NULL.
key_waiter_t *
waiter_queue_wake (key_waiters_t *self, uint64_t hash, uint32_t most);

#endif
