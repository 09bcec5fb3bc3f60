//  poller: see poller.h.
//  SPDX-License-Identifier: MPL-2.0
#include "poller.h"

#include <stdatomic.h>
#include <unistd.h>

#include "base/mem.h"

#define S_EVENTS 512 // Per wait

struct poller {
    int epoll;
    _Atomic uint32_t removals;
    //  Of the last wait
    uint32_t removals_before;
    bool slept;
    int count;
    struct epoll_event events[S_EVENTS];
};

static _Thread_local poller_t *s_current;

poller_t *
poller_new (void)
{
    poller_t *self = mem_alloc_zero (1, sizeof (poller_t));
    if (self && (self->epoll = epoll_create1 (EPOLL_CLOEXEC)) < 0)
        poller_destroy (&self);
    return self;
}

void
poller_destroy (poller_t **self_p)
{
    if (*self_p && (*self_p)->epoll >= 0)
        close ((*self_p)->epoll);
    mem_free (*self_p);
    *self_p = NULL;
}

void
poller_enter (poller_t *self)
{
    s_current = self;
}

static bool
s_control (poll_watch_t *watch, int operation)
{
    struct epoll_event event = { .events = watch->wanted, .data.ptr = watch };
    return epoll_ctl (watch->source->poller->epoll, operation, watch->fd, &event) == 0;
}

//  A parked watch reports an error or a hangup once at most, and nothing else.
static void
s_park (poll_watch_t *watch, bool parked)
{
    struct epoll_event event = { .events = parked ? EPOLLONESHOT : watch->wanted, .data.ptr = watch };
    epoll_ctl (watch->source->poller->epoll, EPOLL_CTL_MOD, watch->fd, &event);
    watch->parked = parked;
}

int
poller_wait (poller_t *self, int timeout_ms)
{
    self->removals_before = self->removals;
    self->slept = timeout_ms != 0;
    return self->count = epoll_wait (self->epoll, self->events, S_EVENTS, timeout_ms);
}

void
poller_dispatch (poller_t *self)
{
    //  An event may point to a watch that was freed during the wait. The next wait reports the others again.
    if (self->removals != self->removals_before)
        return;
    for (int at = 0; at < self->count; at++) {
        poll_watch_t *watch = self->events[at].data.ptr;
        if (watch->events && self->slept && !watch->parked)
            s_park (watch, true);
        poll_watch_raise (watch, self->events[at].events);
    }
}

void
poll_source_init (poll_source_t *self)
{
    self->poller = s_current;
    TAILQ_INIT (&self->ready);
}

poll_watch_t *
poll_source_take (poll_source_t *self, uint32_t *events)
{
    poll_watch_t *watch = TAILQ_FIRST (&self->ready);
    if (!watch)
        return NULL;
    TAILQ_REMOVE (&self->ready, watch, link);
    *events = watch->events;
    watch->events = 0;
    if (watch->parked)
        s_park (watch, false);
    return watch;
}

bool
poll_watch_add (poll_watch_t *self, poll_source_t *source, int fd, uint32_t wanted)
{
    *self = (poll_watch_t) { .source = source, .fd = fd, .wanted = wanted };
    if (!s_control (self, EPOLL_CTL_ADD))
        self->source = NULL;
    return self->source != NULL;
}

void
poll_watch_change (poll_watch_t *self, uint32_t wanted)
{
    bool changed = self->wanted != wanted;
    self->wanted = wanted;
    if (changed && !self->parked)
        s_control (self, EPOLL_CTL_MOD);
}

void
poll_watch_raise (poll_watch_t *self, uint32_t events)
{
    if (!self->events)
        TAILQ_INSERT_TAIL (&self->source->ready, self, link);
    self->events |= events;
}

void
poll_watch_remove (poll_watch_t *self)
{
    if (!self->source)
        return;
    s_control (self, EPOLL_CTL_DEL);
    self->source->poller->removals++;
    if (self->events)
        TAILQ_REMOVE (&self->source->ready, self, link);
    self->source = NULL;
}
