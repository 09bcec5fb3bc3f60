//  storage_actor: owns partitions; serves clients that know the owner, and the router; replicates with
//  storage actors of other members.
//
//  On its pipe, it takes these commands in addition to those of all actors (actor.h):
//    ENDPOINT    Returns the endpoint for clients, with the actual port
//    FORWARD     Returns the endpoint for requests that other members forward
//    DATA        Returns the endpoint for other members' storage actors
//    READERS     Prepares for other threads that read entries directly (storage/storage_reader.h)
//    LIMITS      Applies the current contents of storage_actor_args_t.limits
//
//  On its inproc sockets, it exchanges these messages:
//    ROUTER for clients         Takes requests (protocol/op.def) from embedded clients, and sends replies and
//                               invalidations
//    ROUTER for routers         Takes requests, and sends replies (storage_msg.h)
//    DEALER to the beacon       Sends HERE, APPLIED, ASK, MOVED, ALARMS, SIZES and INTENTS. Takes VIEW,
//                               HAND_OVER and OFFER (node_msg.h)
//    DEALER to the journal      Sends HERE, BATCH, BEGUN, PIECE, SETTLED and PROBE. Takes DONE, CUT, MORE,
//                               HALT and PROBE (journal_msg.h)
//    DEALER to the rebalancer   Sends HERE, WANT, HEAL and BATCH. Takes GRANT and BATCH (migration_msg.h)
//    PUSH to pubsub             Sends key events as PUBLISH records
//
//  On the network, it takes requests from clients and from other members' routers, and sends replies and
//  invalidations. It exchanges the DATA messages of cluster/membership/peer.def with other members' storage
//  actors (cluster_link.h).
//
//  While it is idle, another thread may borrow it and call the functions below instead of sending a message.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_ACTOR_H_INCLUDED
#define STORAGE_ACTOR_H_INCLUDED

#include "actors/runtime/actor_directory.h"
#include "actors/runtime/cluster_time.h"
#include "actors/runtime/client_socket.h"
#include "actors/runtime/node_info.h"
#include "actors/base/log_fn.h"
#include "actors/runtime/storage_msg.h"
#include "actors/http/http_actor.h"
#include "actors/journal/journal_actor.h"
#include "actors/journal/journal_msg.h"
#include "actors/redis/gateway_host.h"
#include "actors/pubsub/pubsub_actor.h"
#include "actors/rebalancer/rebalancer_actor.h"
#include "cluster/health/link_traffic.h"
#include "monitoring/statistics/op_stats.h"
#include "protocol/size_ceilings.h"

//  Maximum size of messages between storage actors. Most are small (see storage_flush), but a value of an AP
//  map travels in one piece.
#define STORAGE_DATA_FRAME_MAX FRAME_CEILING

typedef struct {
    storage_t *storage; // Owned by the node, used only by this actor while it runs
    client_socket_config_t client_socket;
    const char *client_endpoint; // For clients; NULL: only inproc
    const char *client_inproc;
    const char *forward_endpoint; // For requests forwarded by other members (tcp); NULL: as for clients
    const char *routers_inproc; // For the routers (storage_msg.h)
    actor_directory_t *directory; // Must outlive the actor
    const storage_lender_t *lender; // storage_actor_lender, or NULL if actors may not be borrowed
    //  Hands replies to a router without a message. Returns false if the router is busy. May be NULL
    bool (*deliver) (actor_t *router, bytes_t replies);
    const char *beacon_inproc; // The beacon's ROUTER "inner"; may be bound later
    const char *data_endpoint; // For storage actors of other members (tcp); NULL: none
    const char *moves_inproc; // The rebalancer's ROUTER (migration_msg.h); may never be bound
    const rebalancer_status_t *moves; // Its counters for STATS; NULL: another actor reports them
    const pubsub_status_t *pubsub; // The same
    const gateway_status_t *gateway; // The same, for each of NODE_ROUTERS_MAX routers
    const http_status_t *http; // The same
    uint32_t index; // Index of this storage actor
    node_id_t node; // This member
    const lease_t *lease; // Must outlive the actor
    link_congestion_t *congestion; // Shared by all storage actors, and must outlive them; may be NULL
    cluster_time_t *time; // May be NULL
    const node_info_t *info; // Name, version, started; copied
    const char *journal_inproc; // The journal's ROUTER (journal_msg.h); NULL: nothing is kept on disk
    uint64_t journal_most; // storage.queue_bytes
    bool journal_waits; // Replies wait for the disk
    journal_status_t *journal; // For STATS and the disk watch; the first actor reports its counters
    const char *events_inproc; // For events of keys (pubsub_actor.h); NULL: none
    const _Atomic uint64_t *events_wanted; // 0: nobody would notice them. NULL: somebody always does
    _Atomic uint64_t *events_skipped_at;   // See pubsub_config_t; required with events_wanted
    log_fn_t logger; // Writes to the log
    struct budgets *budgets; // This actor enforces memory.process; NULL: another one does
    const struct memory_limits *limits; // The command "LIMITS" applies them
    uint64_t waiting_max; // limits.waiting_bytes
} storage_actor_args_t;

//  The client sockets open with the first view that contains this node.
extern const actor_spec_t storage_actor_spec;

//  The destination of a delayed reply. With REPLY_TIMED, the last frame is only for statistics.
enum { REPLY_TO_CLIENT, REPLY_TO_ROUTER, REPLY_TIMED = 4 };

//  A reply's destination, and its envelope.
typedef struct {
    unsigned way;
    bool attach; // Large values may be attachments
    bool late;   // Delayed replies may follow in separate messages
    bool split;  // As in request_batch_t
    bool stops;  // When the reply is full, the remaining records are left unexecuted instead of refused
    const bytes_t *before;
    size_t before_count;
    //  The sender of each record, if they come from different clients. A delayed reply could not be divided
    //  among them, so an actor whose replies may have to wait returns EXECUTE_BUSY.
    const op_stats_client_t *clients;
} reply_route_t;

//  HELD: the reply follows after a commit. BUSY: nothing was executed, and the message has to be sent.
typedef enum { EXECUTE_ANSWERED, EXECUTE_HELD, EXECUTE_LOST, EXECUTE_BUSY } execute_outcome_t;

//  Executes a router's message on the calling thread. back->before begins with a requester (storage_msg.h).
//  client: the sender, for the slow log. Unless the result is EXECUTE_BUSY, storage_actor_flush must follow.
execute_outcome_t
storage_actor_execute_for_router (actor_t *actor, bytes_t client, const client_msg_t *message,
                                  const reply_route_t *back, storage_output_t *output);

//  Sends the new log entries to the replicas and to the journal. A router calls it once after a round of
//  messages, so that they share the system calls.
void
storage_actor_flush (actor_t *actor);

//  Handles JOURNAL_MSG_DONE on the journal's thread. Returns false if the actor is busy.
bool
storage_actor_confirm (actor_t *actor, const journal_msg_t *done);

//  Executes a body of an embedded client on the calling thread, unless a reply would have to wait, and
//  appends a body with the replies. Only for few, small records on single keys (node/local.c).
bool
storage_actor_run (actor_t *actor, bytes_t body, const mp_reader_t *records, buf_t *reply);

//  The same for one record that was not encoded, if the node has neither members nor a disk. True: executed.
//  An EXEC may have keys in any partitions (in_place_exec).
bool
    storage_actor_call (actor_t *actor, const request_t *request, const options_t *options, buf_t *reply);

//  Its argument is the state of the storage actor that executes the RUN.
extern const storage_lender_t storage_actor_lender;

#endif
