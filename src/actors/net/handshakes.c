//  handshakes: see handshakes.h.
//  SPDX-License-Identifier: MPL-2.0
#include "handshakes.h"

#include <assert.h>
#include <stddef.h>

void
handshakes_init (handshakes_t *self)
{
    *self = (handshakes_t) { .passed_turns = 0 };
    for (int kind = 0; kind < HANDSHAKE_KINDS; kind++)
        TAILQ_INIT (&self->queues[kind]);
}

void
handshakes_add (handshakes_t *self, handshake_t *handshake, handshake_kind_t kind)
{
    assert (!handshake->waits);
    handshake->waits = true;
    handshake->kind = kind;
    TAILQ_INSERT_TAIL (&self->queues[kind], handshake, link);
}

void
handshakes_remove (handshakes_t *self, handshake_t *handshake)
{
    if (handshake->waits)
        TAILQ_REMOVE (&self->queues[handshake->kind], handshake, link);
    handshake->waits = false;
}

bool
handshakes_wait (const handshakes_t *self, handshake_kind_t kind)
{
    return !TAILQ_EMPTY (&self->queues[kind]);
}

//  Clients that send their handshakes byte by byte can keep the first queue from ever being empty, so new
//  handshakes do not yield to it forever.
static uint32_t
s_steps_allowed (const handshakes_t *self, handshake_kind_t kind)
{
    if (kind == HANDSHAKE_BEGUN)
        return HANDSHAKES_BEGUN_STEPS;
    if (!handshakes_wait (self, HANDSHAKE_BEGUN))
        return HANDSHAKES_STARTS;
    return self->passed_turns >= HANDSHAKES_PASSED_TURNS;
}

bool
handshakes_window_is_open (const handshakes_t *self, uint64_t now)
{
    return self->started - self->window_begin < HANDSHAKES_WINDOW
           || now >= self->started_at + HANDSHAKES_WINDOW_MS;
}

static void
s_start_tls (handshakes_t *self, handshake_t *handshake, uint64_t now)
{
    if (self->started - self->window_begin >= HANDSHAKES_WINDOW)
        self->window_begin = self->started;
    handshake->number = ++self->started;
    self->started_at = now;
}

void
handshakes_finish (handshakes_t *self, const handshake_t *handshake)
{
    if (handshake->number > self->window_begin)
        self->window_begin = handshake->number;
}

handshake_t *
handshakes_take (handshakes_t *self, bool may_start_tls, uint64_t now)
{
    may_start_tls = may_start_tls && handshakes_window_is_open (self, now);
    for (handshake_kind_t kind = 0; kind < HANDSHAKE_KINDS; kind++) {
        handshake_t *first = TAILQ_FIRST (&self->queues[kind]);
        if (first && self->steps[kind] < s_steps_allowed (self, kind)
            && (kind != HANDSHAKE_NEW_TLS || may_start_tls)) {
            self->steps[kind]++;
            handshakes_remove (self, first);
            if (kind == HANDSHAKE_NEW_TLS)
                s_start_tls (self, first, now);
            return first;
        }
    }
    return NULL;
}

void
handshakes_end_turn (handshakes_t *self)
{
    bool passed = handshakes_wait (self, HANDSHAKE_BEGUN) && self->passed_turns < HANDSHAKES_PASSED_TURNS;
    self->passed_turns = passed ? self->passed_turns + 1 : 0;
    for (int kind = 0; kind < HANDSHAKE_KINDS; kind++)
        self->steps[kind] = 0;
}
