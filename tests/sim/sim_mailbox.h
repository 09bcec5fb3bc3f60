//  sim_mailbox: the queue and the timer of a simulated thread. Like an inproc socket, the queue keeps the
//  order of its events, even across a pause of the process.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_MAILBOX_H_INCLUDED
#define SIM_MAILBOX_H_INCLUDED

#include "sim.h"

#define MAILBOX_DELAY_MAX 20000 // A busy thread starts its turn up to this many microseconds late

//  The owner sets the first four fields. A mailbox must exist for as long as its process is alive.
typedef struct {
    process_t *process;
    void *arg;
    void (*receive) (void *arg, const event_t *event);
    uint64_t (*turn) (void *arg); // Returns the milliseconds until the next turn, or UINT64_MAX
    event_t *first, *last;
    uint64_t turn_at; // 0 if no turn is scheduled
} mailbox_t;

//  Queues an event, and returns it so that the caller can set further fields.
event_t *
mailbox_post (mailbox_t *self, unsigned kind, bytes_t body);

//  Schedules a turn.
void
mailbox_wake (mailbox_t *self);

void
mailbox_clear (mailbox_t *self);

#endif
