//  router_impl: shared by router_*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ROUTER_IMPL_H_INCLUDED
#define ROUTER_IMPL_H_INCLUDED

#include "router/forward.h"
#include "router/fan_in.h"
#include "router/mode_guard.h"
#include "router/transact.h"
#include "router/watch_monitor.h"
#include "actors/net/owner_connections.h"
#include "monitoring/statistics/event_log.h"
#include "actors/runtime/reject_log.h"
#include "data/partition/session_id.h"
#include "router_actor.h"
#include "actors/runtime/storage_msg.h"
#include "actors/storage/storage_actor.h"
#include "protocol/status.h"
#include "router/clients/push.h"
#include "monitoring/statistics/stats.h"

#define ROUTER_PUBSUB_MAX 65536 // Bytes for the pubsub actor that wait for the end of the turn
#define ROUTER_KEEP (1u << 20)  // Buffer size that is kept between messages
#define ROUTER_BEACON_MS 6000   // Longer than the beacon's timeout of 5,000 for operators' requests

//  The second byte of a requester (storage_msg.h) says where the reply goes, and what follows that byte.
enum {
    REQUESTER_CLIENT,  // To the client with this route
    REQUESTER_SERIES,  // The same, as one message for each record
    REQUESTER_FORWARD, // To forward_receive, with this mark
    REQUESTER_STATS    // To fan_in_receive, for this ticket
};

//  The decoded records of the present message that belong to one storage actor.
typedef struct {
    buf_t requests;   // An array of request_t
    size_t with_size; // Bytes of router_t.with that it already has
    uint32_t scripts;
} router_batch_t;

typedef struct router {
    uint32_t index;
    actor_directory_t *directory;
    node_id_t node;
    uint32_t actors, partitions, queue_max;
    uint64_t batch_max;
    uint64_t now, wall;
    cluster_time_t *time;
    bool serving;  // This node has been a member in some view
    bool is_sentinel; // Its Redis clients take it for a Sentinel
    bool is_single;   // They take it for a server without cluster support
    bool borrowed; // Another actor's thread is running this router, and may hold a storage actor
    bool has_delayed_waves; // They were waiting for unsent records, so the gateway needs another turn
    bool maintenance_due;
    uint64_t maintain_at, flush_at; // When router_maintain and router_flush must run again; UINT64_MAX: never
    stats_t counters;
    uint64_t here_ops[OP_LIMIT]; // Records answered by the router or the beacon
    slow_log_t *slow;            // NULL: it is empty
    uint64_t slow_quiet_until[OP_LIMIT];
    multipart_t frames;          // The last message from another actor
    //  Clients
    client_socket_t *clients;
    conn_table_t *connections; // Of all clients of the node; not owned
    gateway_host_t *gateway;   // NULL: there is none
    size_t gateway_sockets;
    push_t *push;      // Clients that get views
    push_t *listeners; // Clients that get events
    event_log_t *events;
    //  This node's storage actors
    void *storages;
    router_batch_t batches[VIEW_ACTORS_MAX];
    uint64_t batched, unflushed; // One bit for each that has a batch, and that needs storage_actor_flush
    buf_t with;                  // The WITH records of the present message, as request_t
    buf_t series;                // The bodies of the present series or crowd
    uint64_t gather_at;          // No crowd is gathered before this time
    buf_t joined, unexecuted, single; // Bodies that router_execute.c builds
    storage_output_t output;
    uint64_t held;  // Executed messages of clients whose replies wait for a commit
    buf_t executed; // Replies to forwarded bodies that this thread has executed (storage_msg.h)
    fan_in_t *fan_in;
    //  Other actors and members
    void *pubsub;      // NULL: there is no such actor
    buf_t pubsub_body; // Its part of this turn's messages
    const char *redis_map;
    beacon_link_t beacon;
    wait_reason_t *waiting; // These three as in router_actor_args_t
    void (*describe_replay) (void *arg, buf_t *out);
    void *describe_arg;
    node_info_t info;
    buf_t info_copies;
    forward_t *forward;
    transact_t *transact;
    void *first_router; // A socket for handoffs; NULL in the first router itself
    bool is_stopping;
    mode_guard_t mode_guard;
    owner_connections_t *owners;
    buf_t relays; // Requests of router_relay.c that have not been sent
    const lease_t *lease;
    reach_t *reach;
    uint64_t reach_at; // Time of the next check of a member
    uint64_t reach_next;
    log_fn_t logger;
    reject_log_t reject_log;
} router_t;

//  router_execute.c

//  Executes a client's message if possible, and dispatches it otherwise. The gateway's have an empty route.
void
router_handle (router_t *self, const client_msg_t *message);
//  The same for a message over TCP or ipc, together with others that have arrived.
void
router_handle_plain (router_t *self, client_msg_t *message);

//  router_dispatch.c

//  Answers the records of a message, passes them to other actors, or forwards them. `series`: the records
//  came in separate messages.
void
router_dispatch (router_t *self, const client_msg_t *arrival, bool series);

//  router_reply.c

//  Sends a reply to a client or to the gateway.
void
router_reply (router_t *self, bytes_t route, const bytes_t *envelope, size_t envelope_count,
              const bytes_t *frames, size_t count, uint64_t records);
//  Sends each record of a body as a separate message.
void
router_reply_singly (router_t *self, bytes_t route, bytes_t body);
//  Counts a refusal, and appends the error reply to out.
void
router_refuse (router_t *self, buf_t *out, uint64_t id, unsigned status, const char *text);
//  Sends a record of forward_outside to the beacon. It is a mode_guard_pass_fn.
void
router_send_to_beacon (void *arg, uint64_t number, bytes_t record);

//  Replies BUSY for a record of forward_outside that another actor cannot accept.
void
router_give_busy (router_t *self, uint64_t number, const char *text);
//  Replies TRYAGAIN, with the reason why this node does not serve yet.
void
router_too_early (const router_t *self, group_t *group, uint64_t id);

//  router_slow.c

//  Is forward_port_t.slow.
void
router_log_slow (void *arg, unsigned op, slow_log_record_t *record);

//  router_storage.c

bool
router_connect_storages (router_t *self, const router_actor_args_t *given);
//  Executes a message on this thread, with the result in self->output.
execute_outcome_t
router_execute_at (router_t *self, uint32_t actor, bytes_t client, const client_msg_t *message,
                   const reply_route_t *back);
//  A forward_port_t.execute.
bool
router_execute_forwarded (void *arg, uint32_t actor, uint64_t mark, bytes_t body);
//  Sends a body. kind: REQUESTER_FORWARD or REQUESTER_STATS. False: the queue is full.
bool
router_send_to_storage (router_t *self, uint32_t actor, uint8_t kind, uint64_t number, bytes_t body);
//  The same for a large forwarded body that later ones may pass. It takes the buffer over.
bool
router_hand_to_storage (router_t *self, uint32_t actor, uint64_t mark, buf_t *body);
bool
router_receive_storage (router_t *self);
void
router_handle_replies (router_t *self, bytes_t replies);

//  router_stats.c

void
router_request_stats (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request);
//  Answers the STATS requests that are complete or late. Returns the milliseconds until the next call.
uint64_t
router_finish_stats (router_t *self);

//  router_visit.c: calls `fn` on this thread for every running router of the node, this one included, with
//  exclusive access. It stops each router briefly, so it is only for rare requests, and must not be nested.
//  `wake`: the other routers take a turn afterward.
void
router_visit (router_t *self, void (*fn) (void *arg, router_t *router), void *arg, bool wake);

//  router_relay.c

#define ROUTER_RELAY_MARK (FORWARD_PARKED - 1)

//  Passes a request that member_request_split has accepted on to the member with that name.
void
router_relay (router_t *self, group_t *group, const client_msg_t *arrival, bytes_t name,
              const request_t *request);
//  Returns the user on whose behalf another member has relayed this request, or NULL if this member does not
//  know that user. *is_named is false for all other requests, and the result is then their sender.
const user_t *
router_acting_user (router_t *self, const client_msg_t *arrival, const request_t *request, bool *is_named);
//  Sends the requests that it has queued. Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
router_send_relays (router_t *self);
//  Handles a body with that mark.
void
router_receive_relayed (router_t *self, bytes_t body);

//  router_handoff.c

handoff_port_t
router_handoff_port (router_t *self);
//  Handles a reply from the first router. Returns false if there is none.
bool
router_receive_handoff (router_t *self);

//  router_pubsub.c
//  Adds a record to the next message. Its options have been decoded.
void
router_pubsub_add (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request,
                   const options_t *options);
void
router_pubsub_send (router_t *self);
bool
router_receive_pubsub (router_t *self);
//  NULL: there is no actor. False: failed.
bool
router_pubsub_join (router_t *self, const char *inproc);
void
router_pubsub_leave (router_t *self);

//  router_forward.c. False: failed, see why.
bool
router_join (router_t *self, const router_actor_args_t *given, buf_t *why);
void
router_leave (router_t *self);
//  A forward_port_t.session.
bool
router_make_session (void *arg, uint8_t session[SESSION_SIZE]);
bool
router_receive_beacon (router_t *self);
bool
router_receive_line (router_t *self);
//  Sends or executes the forwarded records that are due.
void
router_send_forwarded (router_t *self);
//  Ends a round of messages: sends everything that it has produced for other actors and members.
void
router_flush (router_t *self);
//  Timers and pushes. Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
router_maintain (router_t *self);

//  router_reach.c. Called once a turn. Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
router_reach (router_t *self);
//  Connects to a storage actor of another member if necessary. False: failed.
bool
router_open_line (router_t *self, node_id_t node, uint32_t actor);
//  A forward_port_t.detour.
node_id_t
router_detour (void *arg, node_id_t node);

//  Refuses one record of a group that is being forwarded.
static inline void
router_refuse_in_group (router_t *self, group_t *group, uint64_t id, unsigned status, const char *text)
{
    router_refuse (self, forward_replies (group), id, status, text);
    forward_answered (group, 1);
}

#endif
