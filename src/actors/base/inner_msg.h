//  inner_msg: messages between actors of a node, over inproc: a head, in native representation, and a frame
//  that is not copied. A ROUTER and the DEALERs that are connected to it use them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INNER_MSG_H_INCLUDED
#define INNER_MSG_H_INCLUDED

#include <zmq.h>

#include "base/bytes.h"

//  Sends without blocking. route: of a ROUTER's peer, NULL on a DEALER. body: taken over; NULL: none. False:
//  the queue is full or the peer is gone.
bool
    inner_msg_send (void *handle, const bytes_t *route, bytes_t head, zmq_msg_t *body);

//  Receives a message without blocking. route: for a ROUTER, the first frame; else NULL. If it returns true,
//  body and route are initialised and must be closed. head gets `size` bytes: zeros for an invalid message.
bool
    inner_msg_receive (void *handle, zmq_msg_t *route, void *head, size_t size, zmq_msg_t *body);

//  Sends one frame without blocking, and takes it over. Returns 0 or an errno.
int
    inner_msg_put (void *handle, zmq_msg_t *message, bool more);

//  Receives one frame without blocking; it must be closed in any case. False: there is none.
bool
    inner_msg_take (void *handle, zmq_msg_t *message);

#endif
