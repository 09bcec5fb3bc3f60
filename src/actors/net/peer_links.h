//  peer_links: one-way connections to the peer ports of other members, one for each node and endpoint, opened
//  when first needed, closed when idle. Messages may get lost. peer_links_send uses plain sockets
//  (zmtp_client.h). Host names are resolved in the background (host/resolver.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef PEER_LINKS_H_INCLUDED
#define PEER_LINKS_H_INCLUDED

#include <czmq.h>

#include "cluster/view/view.h"

typedef struct {
    bool pushes;        // For peer_links_push: PUSH sockets
    uint32_t links_max; // Maximum number; above it, the one that was idle longest is closed
    int sndhwm;         // Queue length of a PUSH socket
    uint64_t queue_max; // Bytes in the queue of one link; 0: no limit. A single message is always accepted
    uint64_t idle;      // Milliseconds without a message until it is closed
    uint64_t stuck;     // Timeout for unacknowledged data in milliseconds; see keepalive_member
    int io_affinity;    // For PUSH sockets; 0: any I/O thread
} peer_links_config_t;

#define PEER_LINKS_CONFIG_INIT \
    { .links_max = 1024, .sndhwm = 1000, .queue_max = 64u << 20, .idle = 60000 }

typedef struct {
    uint64_t sent, bytes;
    uint64_t dropped; // Messages dropped: no connection, a full queue, no memory or sockets
    uint64_t opened;
    uint64_t refused; // Connections that the other end did not let in
} peer_links_stats_t;

typedef struct peer_links peer_links_t;

//  NULL without memory. The caller owns it. Single-threaded.
peer_links_t *
    peer_links_new (const peer_links_config_t *config);

//  Queued messages are lost. Accepts NULL.
void
    peer_links_destroy (peer_links_t **self_p);

//  Sends a body of one frame to a node at an endpoint, without blocking. Messages for a link that is not
//  connected yet wait for up to a second. node 0: any node there. False: dropped and counted. Nodes with
//  different ids have different links, even at the same endpoint, so a node never gets messages for its
//  predecessor.
bool
    peer_links_send (peer_links_t *self, node_id_t node, const char *endpoint, bytes_t body, uint64_t now);

//  Sends a message of several frames without blocking, and takes them over. The last one is not copied, and
//  counts as queued until it was sent; until the link is connected it waits in the queue. False: dropped and
//  counted.
bool
    peer_links_push (peer_links_t *self, node_id_t node, const char *endpoint, zmq_msg_t *frames,
                     size_t count, uint64_t now);

//  Bytes queued by peer_links_push for a node.
uint64_t
    peer_links_queued (peer_links_t *self, node_id_t node, const char *endpoint);

//  Closes the links to nodes that are not in the view; their queued messages are lost.
void
    peer_links_keep (peer_links_t *self, const view_t *view);

//  A node that was thought dead has sent something. Plain links to it that wait for their next attempt make
//  it with the next message, and keep messages meanwhile, as new ones do.
void
    peer_links_revive (peer_links_t *self, node_id_t node, uint64_t now);

//  Resets the plain links that an outage has left stuck or closed: those to members that have returned since
//  the view `before`, or all of them if the member `own` has. Their queued messages are lost.
void
    peer_links_end_backoff (peer_links_t *self, const view_t *before, const view_t *view, node_id_t own,
                            uint64_t now);

//  As zmtp_client_count_output, for a plain link.
void
    peer_links_count_output (peer_links_t *self, node_id_t node, const char *endpoint, uint64_t *queued_p,
                             uint64_t *delivered_p);

//  Tells which members have keys (node.keys_optional). The view must stay until the next call.
void
    peer_links_set_view (peer_links_t *self, const view_t *view);

//  Handles the events of the sockets, sends waiting messages, and closes idle links. Called once a turn.
//  Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
    peer_links_turn (peer_links_t *self, uint64_t now);

//  True while messages wait for a new link: peer_links_turn sends them.
bool
    peer_links_are_opening (const peer_links_t *self);

const peer_links_stats_t *
    peer_links_stats (const peer_links_t *self);

#endif
