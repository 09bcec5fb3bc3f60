//  sim_mailbox: see sim_mailbox.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_mailbox.h"

static event_fn s_on_turn;

static void
s_schedule (mailbox_t *self, uint64_t time)
{
    if (self->turn_at && self->turn_at <= time)
        return;
    const void *address = self;
    event_t *event = event_new (s_on_turn, bytes_of (&address, sizeof address));
    event->process = self->process->index;
    event->a = self->turn_at = time;
    sim_at (self->process->sim, time, event);
}

static void
s_turn (mailbox_t *self)
{
    while (self->first) {
        event_t *event = self->first;
        self->first = event->next;
        self->receive (self->arg, event);
        event_free (event);
    }
    uint64_t delay = self->turn (self->arg);
    if (delay == 0)
        mailbox_wake (self);
    else if (delay != UINT64_MAX)
        s_schedule (self, process_time (self->process, process_local (self->process) + delay));
}

static void
s_on_turn (sim_t *sim, event_t *event)
{
    process_t *process = sim->processes[event->process];
    void *address;
    memcpy (&address, event->data, sizeof address);
    mailbox_t *self = address;
    if (process->alive && self->turn_at == event->a) {
        self->turn_at = 0;
        if (process_is_up (process))
            s_turn (self);
        else // A pause can be cut short, so its end is not known yet
            s_schedule (self, sim->now + chance_between (&sim->chance.threads, 1000, MAILBOX_DELAY_MAX));
    }
    event_free (event);
}

void
mailbox_wake (mailbox_t *self)
{
    sim_t *sim = self->process->sim;
    uint64_t limit = chance_of (&sim->chance.threads, 0.05) ? MAILBOX_DELAY_MAX : 300;
    s_schedule (self, sim->now + chance_between (&sim->chance.threads, 10, limit));
}

event_t *
mailbox_post (mailbox_t *self, unsigned kind, bytes_t body)
{
    event_t *event = event_new (NULL, body);
    event->kind = kind;
    if (self->first)
        self->last->next = event;
    else {
        self->first = event;
        mailbox_wake (self);
    }
    return self->last = event;
}

void
mailbox_clear (mailbox_t *self)
{
    while (self->first) {
        event_t *event = self->first;
        self->first = event->next;
        event_free (event);
    }
}
