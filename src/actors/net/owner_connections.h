//  owner_connections: a router's connections to the storage actors and routers of other members, on plain
//  sockets (zmtp_client.h). They are opened when first needed, made again when lost, and closed when idle.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OWNER_CONNECTIONS_H_INCLUDED
#define OWNER_CONNECTIONS_H_INCLUDED

#include "cluster/view/view.h"
#include "actors/base/poller.h"

//  Called by owner_connections_receive when a storage actor has answered a PING.
typedef void (owner_connections_ready_fn) (void *arg, node_id_t node, uint32_t actor);

typedef struct {
    uint32_t most;      // Maximum number; above it, the one that was idle longest is closed
    uint64_t frame_max; // Maximum size of a received frame
    uint64_t idle;      // Milliseconds without a message until it is closed
    owner_connections_ready_fn *ready;
    //  Called with ready_arg while a single reply takes long to arrive. May be NULL
    void (*downloading) (void *arg);
    void *ready_arg;
} owner_connections_config_t;

typedef struct owner_connections owner_connections_t;

//  NULL without memory. The caller owns it. Single-threaded.
owner_connections_t *
    owner_connections_new (const owner_connections_config_t *config);

//  Queued messages are lost. Accepts NULL.
void
    owner_connections_destroy (owner_connections_t **self_p);

//  Ready when owner_connections_receive has something to do.
poll_source_t *
    owner_connections_source (owner_connections_t *self);

//  True if there is a connection to that storage actor.
bool
    owner_connections_has (const owner_connections_t *self, node_id_t node, uint32_t actor);

//  Adds a connection, which begins to connect with the next turn. plaintext: its member has no keys. False:
//  out of memory, or the endpoint is not a TCP address.
bool
    owner_connections_open (owner_connections_t *self, node_id_t node, uint32_t actor, const char *endpoint,
                            bool plaintext, uint64_t now);

//  True if the connection works, as far as is known. If it has not answered yet, or not for half a second, a
//  PING is sent first, and `ready` is called after the reply: a request sent through a connection that was
//  never established would stay in doubt.
bool
    owner_connections_is_ready (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t now);

//  Sends a PING through an open connection.
void
    owner_connections_probe (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t now);

//  The members that have not answered a PING for so many milliseconds, each once, `room` of them at most.
//  Returns their number.
size_t
    owner_connections_silent (const owner_connections_t *self, uint64_t now, uint64_t milliseconds,
                              node_id_t *nodes, size_t room);

//  True if a connection to that member has closed, and none is open.
bool
    owner_connections_have_broken (const owner_connections_t *self, node_id_t node);

//  Queues a body until the end of the turn. Replies have the same mark. With mark 0 the body has no envelope,
//  so its replies may come in several messages. False: the queue is full, or the connection is not open.
bool
    owner_connections_send (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t mark,
                            bytes_t body, uint64_t now);

//  Like owner_connections_send, for a large body that later ones may pass. It travels in slices if the
//  connection uses them, and then the buffer is taken over and left empty.
bool
owner_connections_send_large (owner_connections_t *self, node_id_t node, uint32_t actor, uint64_t mark,
                              buf_t *body, uint64_t now);

//  True while a large request or reply is on its way through that connection.
bool
owner_connections_is_slicing (const owner_connections_t *self, node_id_t node, uint32_t actor);

//  When a transfer on that connection last advanced, or 0 if none has since it was opened.
uint64_t
owner_connections_progress_at (const owner_connections_t *self, node_id_t node, uint32_t actor);

//  Resets the connection if TCP cannot deliver its data at the moment. It is then made again.
void
owner_connections_discard_stuck (owner_connections_t *self, node_id_t node, uint32_t actor);

//  Receives a message without blocking. False: there is none. body: valid until the next call; empty if it
//  was not a reply.
bool
    owner_connections_receive (owner_connections_t *self, uint64_t *mark, bytes_t *body, uint64_t now);

//  The host that sent the last message.
const char *
    owner_connections_address (const owner_connections_t *self);

//  Called when this member returns after an outage: resets the connections that are stuck or closed, and
//  forgets how long each has been silent.
void
owner_connections_end_backoff (owner_connections_t *self);

//  Closes connections to members that are SUSPECT or not in the view, or have started again since the view
//  before (NULL: none); the caller sends their queued messages again.
void
    owner_connections_set_view (owner_connections_t *self, const view_t *before, const view_t *view);

//  Writes each connection that has new messages, reconnects, and closes idle connections. Must be called at
//  the end of every turn. Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
    owner_connections_turn (owner_connections_t *self, uint64_t now);

#endif
