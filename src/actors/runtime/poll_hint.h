//  poll_hint: libzmq signals a socket's descriptor when a message arrives. Calls that process the socket's
//  commands (send, connect, disconnect, or a receive that leaves messages) may clear this signal while a
//  message is unread. Their callers report it here; the actor then checks the sockets themselves before it
//  waits for descriptors (actor.c). Per thread.
//  SPDX-License-Identifier: MPL-2.0
#ifndef POLL_HINT_H_INCLUDED
#define POLL_HINT_H_INCLUDED

#include <stdbool.h>

//  Reports such a call.
void
    poll_hint_set (void);

//  True if there was one since the last call.
bool
    poll_hint_take (void);

#endif
