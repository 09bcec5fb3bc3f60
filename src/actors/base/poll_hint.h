//  poll_hint: libzmq signals a socket's descriptor when a message arrives. Calls that process the socket's
//  commands (send, connect, disconnect, or a receive that leaves messages) may clear this signal while a
//  message is unread. Their callers report the socket here, and the actor checks it before it waits again
//  (actor.c). Each check costs two system calls, so other sockets are not checked.
//  SPDX-License-Identifier: MPL-2.0
#ifndef POLL_HINT_H_INCLUDED
#define POLL_HINT_H_INCLUDED

#include <stddef.h>
#include <stdint.h>

#define POLL_HINT_SOCKETS_MAX 16

//  The sockets that an actor reads.
typedef struct {
    void *sockets[POLL_HINT_SOCKETS_MAX];
    size_t count;
    uint32_t used; // One bit for each socket that has been reported
} poll_hint_t;

//  Directs this thread's reports to `hint`, which may be NULL. Returns the previous destination.
poll_hint_t *
poll_hint_enter (poll_hint_t *hint);

//  Reports such a call.
void
poll_hint_set (const void *socket);

#endif
