//  poller: the one epoll of an actor. It sorts ready descriptors into sources, such as the connections of one
//  server, and each source takes its own events later without a system call. Descriptors are level-triggered.
//  Except for poller_wait, all functions need exclusive use of the actor's state.
//  SPDX-License-Identifier: MPL-2.0
#ifndef POLLER_H_INCLUDED
#define POLLER_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/queue.h>

typedef struct poller poller_t;

typedef struct {
    poller_t *poller;
    TAILQ_HEAD (, poll_watch) ready;
} poll_source_t;

//  One descriptor. It is a member of the struct that owns the descriptor.
typedef struct poll_watch {
    poll_source_t *source; // NULL: not registered
    int fd;
    uint32_t wanted; // Events that it waits for
    uint32_t events; // Events that have occurred; not 0 while it is in the source's list
    bool parked;     // It ends no wait until its source has taken it
    TAILQ_ENTRY (poll_watch) link;
} poll_watch_t;

//  NULL: see errno.
poller_t *
poller_new (void);

//  Accepts NULL.
void
poller_destroy (poller_t **self_p);

//  Sets the poller for the sources that this thread initializes from now on.
void
poller_enter (poller_t *self);

//  Waits for events and returns their number, or -1. Meanwhile borrowers may add, change and remove watches.
int
poller_wait (poller_t *self, int timeout_ms);

//  Hands the events of the last wait to their sources. Events that a source leaves untaken end at most one
//  more wait, so an actor can ignore a source without spinning.
void
poller_dispatch (poller_t *self);

void
poll_source_init (poll_source_t *self);

static inline bool
poll_source_is_ready (const poll_source_t *self)
{
    return !TAILQ_EMPTY (&self->ready);
}

//  Takes the watch that has been ready longest, and its events. NULL: there is none.
poll_watch_t *
poll_source_take (poll_source_t *self, uint32_t *events);

//  False: out of memory.
bool
poll_watch_add (poll_watch_t *self, poll_source_t *source, int fd, uint32_t wanted);

void
poll_watch_change (poll_watch_t *self, uint32_t wanted);

//  Reports events that epoll does not know about, such as input that is already in a buffer.
void
poll_watch_raise (poll_watch_t *self, uint32_t events);

//  Must be called before the descriptor is closed or passed on. Accepts a watch that is not registered.
void
poll_watch_remove (poll_watch_t *self);

#endif
