//  node_msg: messages between the beacon and the other actors of a node, over inproc. Each storage actor,
//  each router, the rebalancer and the pubsub actor have one DEALER, connected to the beacon's ROUTER
//  "inner".
//  SPDX-License-Identifier: MPL-2.0
#ifndef NODE_MSG_H_INCLUDED
#define NODE_MSG_H_INCLUDED

#include "actors/base/multipart.h"
#include "cluster/cluster.h"

typedef enum {
    NODE_MSG_HERE = 1,  // To the beacon, once: identifies the sender. The reply is VIEW, as soon as there is
                        // one
    NODE_MSG_VIEW,      // From the beacon: a new view, with the new replies to HELLO and ROUTES
    NODE_MSG_ASK,       // From a storage actor: cluster_request
    NODE_MSG_HAND_OVER, // To a storage actor: storage_hand_over
    NODE_MSG_RECORD,    // From the router: a CLUSTER or ADMIN record
    NODE_MSG_ANSWER,    // To the router: its reply record
    NODE_MSG_MOVED,     // From a storage actor: the state of a migration (migration.h)
    NODE_MSG_EVENTS,    // To the router and the pubsub actor: events
    NODE_MSG_ALARMS,    // From a storage actor: its alarms (alarms_encode), in `record`
    NODE_MSG_INTENTS,   // From a storage actor, and on to a router: abandoned intents, in `record`
    NODE_MSG_OFFER,     // To a storage actor: storage_offer
    NODE_MSG_APPLIED,   // From a storage actor or router: it has applied the view with version `number`
    NODE_MSG_SIZES,     // From a storage actor: storage_encode_sizes, in `record`
} node_msg_kind_t;

#define NODE_ROUTERS_MAX 16
#define NODE_MSG_ROUTER 1000u // The index of the first router; the others follow
#define NODE_MSG_REBALANCER (UINT32_MAX - 1)
#define NODE_MSG_PUBSUB (UINT32_MAX - 2)

//  Unused fields are 0. Bytes point into the received frames.
typedef struct {
    node_msg_kind_t kind;
    uint32_t index;       // HERE, RECORD, APPLIED: of the storage actor, or NODE_MSG_ROUTER…
    peer_type_t what;     // ASK
    request_msg_t request; // ASK
    uint32_t partition;   // HAND_OVER, OFFER, MOVED
    uint64_t epoch;       // HAND_OVER, OFFER, MOVED
    node_id_t node;       // HAND_OVER, MOVED: its target
    uint64_t number;      // RECORD, ANSWER: chosen by the router, returned with the reply
    bytes_t view;         // VIEW: view_encode
    bytes_t hello;        // VIEW: pairs of the HELLO map, encoded, without the map's head…
    uint32_t hello_pairs; // VIEW: …and their number
    bytes_t routes;       // VIEW: value of a ROUTES reply
    uint32_t state;       // MOVED, as the next three
    uint64_t entries, bytes, total;
    bytes_t record; // RECORD: one request record; ANSWER: one reply record; EVENTS: for each
                    // an array of its number, the view's version, and its JSON
} node_msg_t;

//  Sends without blocking. route: of a ROUTER's peer, NULL on a DEALER. False: the queue is full or the peer
//  is gone.
bool
    node_msg_send (void *handle, const bytes_t *route, const node_msg_t *message);

//  Receives a message without blocking. routed: the socket is a ROUTER, and the first frame of `frames` is
//  the route. False: there is none; kind is 0 for an invalid message.
bool
    node_msg_receive (void *handle, multipart_t *frames, bool routed, node_msg_t *message);

//  An actor's connection to the beacon. If the actor has no memory to apply a view, it sets view_lost, and
//  beacon_link_turn requests the view again.
#define BEACON_LINK_RETRY_MS 50
typedef struct {
    void *socket;
    uint32_t index; // As in NODE_MSG_HERE
    bool view_lost;
    uint64_t retry_at;
} beacon_link_t;

//  Connects and requests the first view, which comes once the beacon has started. Returns false on failure.
//  The owner closes the socket.
bool
    beacon_link_open (beacon_link_t *self, const char *inproc, uint32_t index, int hwm);

//  Decodes the view of a NODE_MSG_VIEW; the caller owns it. On failure, returns NULL and sets view_lost.
view_t *
    beacon_link_decode_view (beacon_link_t *self, bytes_t encoded);

//  Tells the beacon that a view is in effect. If the queue is full, it requests the view again.
void
    beacon_link_confirm_view (beacon_link_t *self, uint64_t version);

//  Returns the milliseconds until the next call is due, or UINT64_MAX if no view is missing.
uint64_t
    beacon_link_turn (beacon_link_t *self, uint64_t now);

#endif
