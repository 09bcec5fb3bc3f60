//  key_waiters: the WAIT requests that are parked at a storage actor. A reply is only a hint that a TAKE or a
//  read is worth trying, so waiters are not replicated and nothing waits for a commit. A WAIT with a ticket
//  is woken by tickets.h instead of by a change of its key.
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEY_WAITERS_H_INCLUDED
#define KEY_WAITERS_H_INCLUDED

#include "base/hash_table.h"
#include "base/timer_heap.h"
#include "lock/lock_waiters.h"

struct storage;
struct op_context;
struct partition;

typedef struct {
    hash_table_t queues; // Of the waiters for one key
    timer_heap_t timers; // Of all waiters
    lock_waiters_t envelopes;
    size_t bytes;
    uint64_t view; // The version with which they were last checked
} key_waiters_t;

void
key_waiters_clear (key_waiters_t *self);
//  Wakes those who wait for a new version of the call's key, and `added` of those who wait for an element.
void
key_waiters_wake (struct op_context *call, uint32_t added);
//  Wakes those who wait for a new version of a key that is being removed.
void
key_waiters_note_removal (struct storage *storage, bytes_t map, bytes_t key);
//  The same for all keys of the call's map in a partition.
void
key_waiters_note_destruction (struct op_context *call, const struct partition *part);
//  Tells those who wait for the call's key that a delayed job is being added.
void
key_waiters_reschedule (struct op_context *call);
//  Answers the waiters that were woken or have timed out. Returns the milliseconds until the next call.
uint64_t
key_waiters_answer (struct storage *storage, uint64_t now);
//  Forgets the waiters that `answers` has answered, which it reports by returning true.
typedef bool (key_waiters_fn) (void *arg, const lock_waiter_t *envelope, bytes_t map);
void
key_waiters_drop (struct storage *storage, key_waiters_fn *answers, void *arg);

typedef struct {
    const struct partition *part;
    bytes_t map, key;
    uint32_t clients;
    bool pops_list; // It waits for an element of a list
    bool takes;     // It will send a native TAKE
} key_waiter_info_t;
//  Visits up to `most` waiters.
void
key_waiters_each (const key_waiters_t *self, uint32_t most,
                  void (*visit) (void *arg, const key_waiter_info_t *), void *arg);

static inline bool
key_waiters_are_due (const key_waiters_t *self)
{
    return self->timers.count && self->timers.timers[0]->at == 0;
}

#endif
