//  stream: a connection to a server over a plain socket that speaks ZMTP as a DEALER. It has no thread:
//  the caller's does all the work. It connects and reconnects by itself; messages in flight are lost with a
//  connection.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STREAM_H_INCLUDED
#define STREAM_H_INCLUDED

#include <zmq.h>

#include "base/bytes.h"
#include "cluster_identity.h"
#include "credentials.h"
#include "protocol/zmtp/curve.h"

typedef struct stream stream_t;

//  endpoint: tcp://HOST:PORT or ipc://PATH. frame_max: maximum size of a received frame; 0: unlimited. keys:
//  of the client and its server, not owned; NULL: no encryption. Returns NULL: errno is EINVAL for an invalid
//  endpoint, ENOMEM or EMFILE.
stream_t *
    stream_new (const char *endpoint, size_t frame_max, const curve_config_t *keys);

//  Accepts NULL.
void
    stream_destroy (stream_t **self_p);

//  Makes a failed handshake reload these credentials, which are not owned. If they learn the server's key
//  over TLS and that is missing or outdated, one connection only asks for it, and the next one uses it.
void
stream_use_credentials (stream_t *self, credentials_t *credentials);

//  Closes an open connection, so that a new handshake shows whether the credentials are still valid.
void
stream_reconnect (stream_t *self);

//  Once this cluster has a name, each new connection begins with a HELLO, and sends nothing else until the
//  reply shows an acceptable cluster. The cluster is not owned. Behind a ZeroMQ proxy, every later message
//  carries the ID from that reply, and a server's refusal of that ID counts as a lost connection.
void
    stream_expect (stream_t *self, const cluster_id_t *cluster);

//  Closes the connection because it leads to this unacceptable cluster, and connects again later.
void
    stream_reject (stream_t *self, const cluster_id_t *found);

//  Returns the cluster that was last rejected, or NULL if an acceptable one has answered since.
const cluster_id_t *
    stream_rejected (const stream_t *self);

//  Returns true once after each rejection.
bool
    stream_take_rejection (stream_t *self);

//  Discards the messages that wait for a connection.
void
stream_recall (stream_t *self);

//  Returns the stream_number of the last connection that was open, so no message that was sent under a higher
//  number has reached a server.
uint64_t
stream_last_open (const stream_t *self);

//  Drops the connection, and all that is queued or received. The next call connects anew.
void
    stream_restart (stream_t *self);

//  Sends a message of one frame, or queues it until it is connected. False: the queue is full, try again
//  later.
bool
    stream_send (stream_t *self, bytes_t message);

//  Waits until all queued messages are written, for at most wait_ms.
void
    stream_settle (stream_t *self, int wait_ms);

//  Returns a frame of a complete message; *more: others follow. Waits for it for at most wait_ms. False:
//  there is none.
bool
    stream_receive (stream_t *self, zmq_msg_t *frame, bool *more, int wait_ms);

//  The events to poll for. The descriptor changes with each connection; -1: none until stream_due.
int
    stream_fd (const stream_t *self);
short
    stream_events (const stream_t *self);

//  The number of the present descriptor, from 1.
uint64_t
    stream_number (const stream_t *self);

//  True while it is connected, with the handshake behind it.
bool
    stream_is_open (const stream_t *self);

//  When a transfer on the present connection last advanced: a part of a message or a progress report arrived.
//  It is on wait_clock, or 0 if there was none.
uint64_t
stream_progress_at (const stream_t *self);

//  The same, but only for data on this connection. Reports of a transfer between members do not count.
uint64_t
stream_carried_at (const stream_t *self);

//  Why the last attempt to connect was refused; NULL: it was not.
const char *
    stream_fault (const stream_t *self);

//  Why the host name has no address; NULL: it has one.
const char *
    stream_lookup_error (const stream_t *self);

//  Says which local resource the last attempt to connect lacked, or returns NULL.
const char *
    stream_shortage (const stream_t *self);

//  Why the server does not admit this client, until a handshake succeeds: one of these, ZMTP_WANTS_KEY,
//  ZMTP_REFUSED_KEY, or why the query for its key has failed. NULL: it does, or that is not known.
#define STREAM_OTHER_SERVER_KEY "the server's public key does not match the one in the key file"
#define STREAM_NO_SERVER_KEY "authentication is off on the server, but a client with a key file requires it"
const char *
    stream_denial (const stream_t *self);

//  When to call it for the next attempt to connect, on wait_clock; UINT64_MAX: connected or connecting.
uint64_t
    stream_due (const stream_t *self);

#endif
