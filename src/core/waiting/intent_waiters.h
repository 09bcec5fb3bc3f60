//  intent_waiters: requests that have met a key which a transaction has locked. With the option `park` they
//  wait at the primary, and are executed in order of arrival as soon as the key is free (ADR 70). To everyone
//  else this looks like a delay in the network, so nothing about it is replicated. Requests that yield to
//  blocked clients (tickets.h) wait here too.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INTENT_WAITERS_H_INCLUDED
#define INTENT_WAITERS_H_INCLUDED

#include "lock/lock_waiters.h"
#include "partition/lock_index.h"

#define INTENTS_RETRY_MS 2 // A transaction takes about a millisecond

#define WAITER_BYTES_MAX (64U << 20) // For each of key_waiters.h, tickets.h and intent_waiters.h

struct op_context;
struct partition;
struct storage;

typedef struct intent_waiter {
    TAILQ_ENTRY (intent_waiter) in_queue, in_all;
    struct intent_queue *queue;
    lock_waiter_t *envelope;
    intent_conflict_t conflict;
    uint64_t until;
    size_t size;
    uint8_t record[];
} intent_waiter_t;

typedef struct intent_queue {
    TAILQ_HEAD (, intent_waiter) waiters;
    SLIST_ENTRY (intent_queue) in_due;
    bool is_due;
} intent_queue_t;

//  Initialize with zeros.
typedef struct {
    struct intent_queue *queues;      // By local partition; NULL: nobody has waited yet
    SLIST_HEAD (, intent_queue) due;  // Those whose partitions' intents have changed
    TAILQ_HEAD (, intent_waiter) all; // The oldest first
    lock_waiters_t envelopes;
    size_t bytes;
} intent_waiters_t;

void
intent_waiters_clear (intent_waiters_t *self);

//  Parks the call's request if possible, and otherwise replies TRYAGAIN. Returns false.
bool
intent_waiters_add (struct op_context *call);

//  To be called when a partition's intents have changed.
void
intent_waiters_wake (struct storage *storage, const struct partition *part);

//  Frees a waiter that resume.c has executed.
void
intent_waiters_remove (intent_waiters_t *self, intent_waiter_t *waiter);

#endif
