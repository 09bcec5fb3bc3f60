//  sub_server: subscribers in other processes. To them it is an XPUB, but on plain sockets, so that
//  permissions are checked before a subscription takes effect and queues are limited in bytes. They connect
//  to its own endpoint, or to the port for clients, where the router makes the handshake
//  (net/conn_queue.h).
//
//  A subscriber with a gap that the message numbers do not reveal gets a notice, and is disconnected once its
//  queue is empty. An XSUB only gets the notice: the subscribers behind a proxy would not see it reconnect.
//  For the same reason, each of its subscriptions begins with a notice.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SUB_SERVER_H_INCLUDED
#define SUB_SERVER_H_INCLUDED

#include "actors/net/conn_queue.h"
#include "actors/base/poller.h"
#include "actors/net/conn_table.h"
#include "host/security/keyring.h"
#include "router/pubsub/subscribers.h"
#include "protocol/zmtp/curve.h"

typedef struct {
    const conn_queue_t *queue;  // NULL: nobody comes. Not owned
    conn_table_t *table;        // Lists the connections. NULL: none does. Not owned
    keyring_t *keyring;         // Keys and rights of users; NULL: there are no keys. Not owned
    const curve_config_t *curve; // Keys of the server; NULL: no encryption. Not owned
    uint64_t queue_max;         // Unsent bytes for one subscriber; above it messages are lost
    int linger;                 // Milliseconds for sending them at the end
    subscribers_t *subscribers; // With subscribers_config_t.listed. Taken over
} sub_server_config_t;

typedef struct sub_server sub_server_t;

//  NULL without memory or descriptors. The caller owns it.
sub_server_t *
    sub_server_new (const sub_server_config_t *config);
//  Accepts NULL.
void
    sub_server_destroy (sub_server_t **self_p);

//  Returns the endpoint with its real port, which the caller frees. Returns NULL on failure, see why.
char *
    sub_server_listen (sub_server_t *self, const char *endpoint, buf_t *why);

//  Ready when sub_server_receive has something to do.
poll_source_t *
    sub_server_source (sub_server_t *self);

//  Receives an event, as xpub_socket_receive.
//  Pauses the sender if the backlog is too large for it (router/pubsub/backlog.h), until a turn finds it
//  smaller.
bool
    sub_server_receive (sub_server_t *self, uint64_t backlog, uint64_t now, subscriber_event_t *heard,
                        bytes_t *token);

//  Sends a message to the topic's subscribers. It leaves with the next turn.
void
    sub_server_send (sub_server_t *self, bytes_t topic, bytes_t body);

//  Notes that the topic's subscribers may have missed messages, which a later turn tells them.
void
sub_server_lose (sub_server_t *self, bytes_t topic);

//  Sends proxies the notices with which their subscriptions begin (subscribers_report_starts). Call it before
//  each turn, and before each confirmation, so that a new subscriber can tell that the notice is not for it.
void
sub_server_report_starts (sub_server_t *self, uint64_t rounds);

//  Writes messages; after a change of keys and users, disconnects those whose rights have changed. Returns
//  the milliseconds until the next call; UINT64_MAX: none.
uint64_t
    sub_server_turn (sub_server_t *self, uint64_t backlog, uint64_t now);

const subscribers_stats_t *
    sub_server_stats (const sub_server_t *self);

#endif
