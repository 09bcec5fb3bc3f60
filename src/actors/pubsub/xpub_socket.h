//  xpub_socket: an XPUB that knows the subscriptions of each connection. libzmq's XPUB reports an
//  unsubscription only once, when the last connection with that topic has gone. So each connection is
//  identified by the descriptor that its messages came through, and the socket's monitor reports when that is
//  closed.
//
//  Not ZMQ_XPUB_MANUAL: after a message of a peer that is not a subscription, libzmq 4.3.4 confuses the
//  subscriptions of different connections.
//  SPDX-License-Identifier: MPL-2.0
#ifndef XPUB_SOCKET_H_INCLUDED
#define XPUB_SOCKET_H_INCLUDED

#include <czmq.h>

#include "host/security/keyring.h"
#include "router/pubsub/subscribers.h"

typedef struct {
    const char *endpoint; // inproc://…: connections are not distinguished (subscribers_config_t.keyless)
    keyring_t *keyring; // Keys of members; NULL: there are no keys. Not owned
    uint64_t queue_max; // Bytes in the send queue of one connection
    int io_affinity; // 0: any I/O thread; correct only if there is just one
    subscribers_t *subscribers; // Taken over
} xpub_socket_config_t;

typedef struct xpub xpub_socket_t;

//  NULL: failed; see why, or out of memory. The caller owns it.
xpub_socket_t *
    xpub_socket_new (const xpub_socket_config_t *config, buf_t *why);
//  Messages already sent are still delivered. Accepts NULL.
void
    xpub_socket_destroy (xpub_socket_t **self_p);

//  The bound endpoint, with the real port.
const char *
    xpub_socket_endpoint (const xpub_socket_t *self);

//  After a change of keys and users: disconnects those whose key is no longer valid.
void
    xpub_socket_turn (xpub_socket_t *self);

const subscribers_t *
    xpub_socket_audience (const xpub_socket_t *self);

//  Handles members that have left.
void
    xpub_socket_keep (xpub_socket_t *self, const view_t *view, uint64_t now);

//  The XPUB; its monitor, or NULL.
void *
    xpub_socket_socket (xpub_socket_t *self);
void *
    xpub_socket_monitor (xpub_socket_t *self);

//  Receives an event: SUB_EVENT_SYNC with a token, valid until the next call; SUB_EVENT_EXCESS: it has closed
//  the connection. False: nothing was received.
bool
    xpub_socket_receive (xpub_socket_t *self, uint64_t now, subscriber_event_t *heard, bytes_t *token);

//  Receives a message of the monitor. False: there was none.
bool
    xpub_socket_watch (xpub_socket_t *self, uint64_t now);

//  Sends a message to the topic's subscribers; takes over the body.
void
    xpub_socket_send (xpub_socket_t *self, bytes_t topic, zmq_msg_t *body);

#endif
