//  parked_polls: the POLL requests that wait at a storage actor for a change. They are indexed by map and
//  filter, so a change costs one lookup for each prefix length in use, however many polls there are.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PARKED_POLLS_H_INCLUDED
#define PARKED_POLLS_H_INCLUDED

#include "base/hash.h"
#include "lock/lock_waiters.h"
#include "watch_poll.h"

#define PARKED_POLLS_BYTES_MAX (128u << 20) // Per storage actor; lock_waiters.h limits their number

typedef struct parked_poll {
    heap_timer_t timeout; // Must be first
    TAILQ_ENTRY (parked_poll) link;
    struct poll_group *group; // NULL once it is due
    lock_waiter_t *envelope;  // Where the reply goes
    size_t size;
    uint32_t most; // Changes in the reply
    bytes_t map;
    watch_poll_t request;
    bool *advanced;       // For each span: it differs from the request's
    watch_span_t spans[]; // Followed by `advanced`, the map's name and the filter's key
} parked_poll_t;

typedef struct {
    const hash_secret_t *secret;
    hash_table_t groups;             // Of polls with the same map and filter
    uint32_t key_groups;             // How many of them watch a single key
    buf_t prefixes;                  // The prefix lengths in use
    timer_heap_t timeouts;           // Of all polls that are not due
    TAILQ_HEAD (, parked_poll) due; // To be answered at the end of the turn
    lock_waiters_t envelopes;
    size_t bytes;
} parked_polls_t;

void
    parked_polls_init (parked_polls_t *self, const hash_secret_t *secret);
void
    parked_polls_clear (parked_polls_t *self);

//  Copies the request. `envelope` belongs to self->envelopes, and is taken over on success. NULL: the limit
//  is reached, or out of memory.
parked_poll_t *
    parked_polls_add (parked_polls_t *self, bytes_t map, const watch_poll_t *request, lock_waiter_t *envelope,
                      uint64_t until);

//  A poll that waits for a change of this key; NULL: there is none.
parked_poll_t *
    parked_polls_match (const parked_polls_t *self, bytes_t map, bytes_t key);

//  The waiting poll that times out first; NULL: there is none.
static inline parked_poll_t *
parked_polls_first (const parked_polls_t *self)
{
    return self->timeouts.count ? (parked_poll_t *) self->timeouts.timers[0] : NULL;
}

//  Moves a waiting poll to the list of due ones.
void
    parked_polls_wake (parked_polls_t *self, parked_poll_t *poll);
//  Frees a due poll.
void
    parked_polls_remove (parked_polls_t *self, parked_poll_t *poll);

#endif
