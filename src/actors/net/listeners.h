//  listeners: where a server's connections come from: listening sockets over TCP and ipc, and a queue that
//  other threads fill. Without descriptors for a client it is refused, instead of being left to wait.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LISTENERS_H_INCLUDED
#define LISTENERS_H_INCLUDED

#include "actors/base/poller.h"
#include "conn_queue.h"

#define LISTENERS_MAX 4

typedef struct {
    //  Set by the owner before listeners_open
    const conn_queue_t *queue; // NULL: none. Not owned
    uint32_t lane;             // Its lane in that queue
    bool members;              // Connections may use the descriptors that clients leave (files.h)
    //  Takes over a connection. queued: it comes from the queue. False: it is to be refused.
    bool (*add) (void *arg, moved_conn_t *conn, bool queued);
    void (*refuse) (void *arg,
                    const moved_conn_t *conn); // Called before a refused one is closed; may be NULL
    void *arg;

    poll_source_t *source;
    poll_watch_t watches[1 + LISTENERS_MAX]; // The first one is the queue's
    size_t count;                            // Listening sockets
    int spare;             // A reserved descriptor, used to refuse a client when there are no others
    uint64_t accept_again; // The end of a pause after a failure; 0: there is none
} listeners_t;

//  False: out of memory. To be closed either way; closing twice is harmless.
bool
listeners_open (listeners_t *self, poll_source_t *source);
void
listeners_close (listeners_t *self);

//  Closes the listening sockets. Connections still arrive through the queue.
void
listeners_drop_sockets (listeners_t *self);

//  Takes over a listening socket. False: it has been closed, see why.
bool
listeners_adopt (listeners_t *self, int fd, const char **why);

//  Listens at one more endpoint. Returns it with the real address and port, which the caller frees; NULL:
//  failed, see why.
char *
listeners_add (listeners_t *self, const char *endpoint, const char **why);

//  While they are paused, new connections wait in the kernel or in the queue.
void
listeners_pause (listeners_t *self, bool paused);

//  Handles an event. False: the watch is not one of theirs.
bool
listeners_handle (listeners_t *self, const poll_watch_t *watch, uint64_t now);

//  Returns the milliseconds until the next call; UINT64_MAX: none is needed.
uint64_t
listeners_turn (listeners_t *self, uint64_t now);

#endif
