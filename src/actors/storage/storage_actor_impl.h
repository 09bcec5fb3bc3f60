//  storage_actor_impl: shared by the files of the storage actor; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_ACTOR_IMPL_H_INCLUDED
#define STORAGE_ACTOR_IMPL_H_INCLUDED

#include "cluster_link.h"
#include "diverged_saver.h"
#include "journal_link.h"
#include "cluster/migration/pace.h"
#include "actors/runtime/pressure.h"
#include "storage_actor.h"
#include "migration_channel.h"
#include "router/clients/invalidation.h"
#include "router/clients/push.h"

#define STORAGE_OUTPUT_KEEP (1u << 20) // Buffer size that is kept between messages

//  The sources of messages by priority: first the sockets, and then the descriptors.
typedef enum {
    SOURCE_BEACON,
    SOURCE_STREAM,
    SOURCE_ROUTER,
    SOURCE_CLIENTS,
    SOURCE_JOURNAL,
    SOURCE_DATA,
    SOURCE_PLAIN_CLIENTS,
    SOURCE_LIMIT
} storage_source_t;

typedef struct {
    storage_source_t sources[SOURCE_LIMIT]; // Those that exist, by the number that actor_spec_t gives them
    storage_t *storage;
    stats_t *counters;
    op_stats_t *op_stats; // The storage's; NULL: none
    char name[24];        // For statistics
    timestamps_t moment;  // Time of the message being executed
    client_socket_t *clients;
    void *routers;
    multipart_t router_frames;
    struct { // A router's large request that waits while memory is prepared for it
        bool is_waiting;
        zmq_msg_t requester, body;
    } large;
    actor_directory_t *directory;
    const storage_lender_t *lender;
    struct in_place *spanning; // For storage_actor_call; NULL until it is needed
    void *borrowed[VIEW_ACTORS_MAX]; // The states of the actors that the current RUN has borrowed
    bool (*deliver) (actor_t *router, bytes_t replies);
    buf_t replies[NODE_ROUTERS_MAX]; // Collected during this round (storage_msg.h)
    uint32_t replies_due;            // One bit for each router that has some
    bool flush_due;                  // A borrower has left work for storage_actor_finish_round
    bool holds_router;               // The present borrower is a router
    bool serving; // The client sockets are open
    node_info_t info;
    buf_t info_copies; // Memory of the info
    uint64_t reply_max;
    uint64_t now; // The latest time used so far: it never goes back
    uint64_t tick_at, tick_latest;
    bool idle;      // No housekeeping is due
    storage_output_t output;
    cluster_link_t *cluster_link;
    migration_channel_t *stream;
    journal_link_t *journal; // NULL: nothing is kept on disk
    diverged_saver_t *saver; // NULL without a data directory
    pace_t pace;
    uint64_t round_at; // Nanoseconds: time of the first message in this round; 0: none yet
    uint64_t asked;    // Clients' messages in this round
    uint32_t more;     // Sockets (bits) that had clients' messages, and may have more
    uint64_t room_at;  // Nanoseconds: since when a migration batch may be created
    bool paced;        // One is ready, but delayed by the pace
    const rebalancer_status_t *moves;
    const pubsub_status_t *pubsub;
    const gateway_status_t *gateway;
    const http_status_t *http;
    const journal_status_t *journal_status;
    const lease_t *lease;
    cluster_time_t *time;
    node_id_t node;
    bool view_waits; // The storage had no memory to apply the newest view
    push_t *push;
    const client_msg_t *arrival; // The client's message being executed
    //  Committed changes: storage_notify.c
    change_feed_t *feed;
    invalidation_t *track;
    uint64_t track_users_version; // Of the users that the tracked keys were last checked against
    bool tracking; // A client tracks keys
    void *events;  // NULL: events of keys are not published
    const _Atomic uint64_t *events_wanted;
    _Atomic uint64_t *events_skipped_at;
    bool events_dropped;  // The pubsub actor has not been notified of dropped events yet
    uint32_t index;       // Index of this storage actor
    uint64_t wall;        // Unix time in milliseconds, at the beginning of the turn
    buf_t event, publish; // The present event; PUBLISH records not sent yet
    uint64_t publish_count;
    pressure_watch_t pressure;
    const memory_limits_t *limits; // The node's
    memory_limits_t applied_limits; // A copy that can be read at any time
} storage_actor_t;

//  Advances self->now. It may already be later, because the clock is read again during a turn.
static inline void
storage_actor_set_time (storage_actor_t *self, uint64_t now)
{
    if (now > self->now)
        self->now = now;
}

//  Relative times in a message count from its arrival at the earliest: the turn may have begun long before,
//  and a TTL must not end early.
static inline uint64_t
storage_actor_now (storage_actor_t *self)
{
    storage_actor_set_time (self, actor_boot ());
    return self->now;
}

//  storage_actor.c: sends what the executed messages have produced: log entries, notifications and replies.
//  Returns the milliseconds until the actor's next turn; UINT64_MAX: none is needed.
uint64_t
storage_actor_finish_round (storage_actor_t *self);

//  storage_node_ops.c: reports nearly full tables that are kept outside the storage.
void
storage_actor_check_limits (storage_actor_t *self);

//  storage_node_ops.c: the request_batch_t.node of a storage actor.
void
storage_actor_node_operation (void *arg, const request_t *request, buf_t *out);

//  storage_requests.c

//  Returns the cluster's wall clock, which one wrong clock cannot affect, or this node's until that is known.
uint64_t
storage_actor_wall (const storage_actor_t *self, const timestamps_t *moment);
//  Executes a message.
execute_outcome_t
storage_actor_execute (storage_actor_t *self, const client_msg_t *arrival, const timestamps_t *moment,
                       const reply_route_t *back, storage_output_t *output);
//  Sends the replies that were collected for the routers.
void
storage_actor_send_replies (storage_actor_t *self);
//  Each receives and executes one message. They return false if there is none.
bool
storage_actor_receive_client (storage_actor_t *self, bool plain, const timestamps_t *moment);
bool
storage_actor_receive_router (storage_actor_t *self, const timestamps_t *moment);
//  The storage_port_t.release of a storage actor: sends a delayed reply.
void
storage_actor_release (void *arg, unsigned tag, const bytes_t *before, size_t before_count,
                       const bytes_t *frames, size_t count, uint64_t records);

//  storage_cluster.c

//  Each receives one message: of the beacon, of another member, of the rebalancer. False: there is none.
bool
storage_actor_receive_beacon (storage_actor_t *self);
bool
storage_actor_receive_data (storage_actor_t *self);
bool
storage_actor_receive_stream (storage_actor_t *self);

//  Called once a turn. Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
storage_actor_turn_cluster (storage_actor_t *self, uint64_t now);

//  Measures the latency of clients, and creates a migration batch if one is due. Called at the end of a turn;
//  returns as storage_actor_turn_cluster.
uint64_t
storage_actor_end_round (storage_actor_t *self);

//  storage_command.c

//  The actor_spec_t.command of a storage actor.
const char *
    storage_actor_command (void *arg, const char *name);

//  storage_notify.c

//  False without memory.
bool
storage_actor_open_feed (storage_actor_t *self, const storage_actor_args_t *given);
void
storage_actor_close_feed (storage_actor_t *self);
//  A storage_track_fn: the sender of the present message will be notified when the key changes.
void
storage_actor_track (void *self, bytes_t map, bytes_t key, uint64_t hash, uint32_t partition);
//  Reads newly committed changes; called after each message, so that the feed stays short.
void
storage_actor_read_feed (storage_actor_t *self);
//  Gives the client socket its turn, and detaches the lock waiters that have disconnected. Returns as
//  storage_actor_turn_cluster.
uint64_t
storage_actor_turn_clients (storage_actor_t *self, uint64_t now);
//  Sends the notifications. Called once a turn; returns as storage_actor_turn_cluster.
uint64_t
storage_actor_notify (storage_actor_t *self);

//  storage_requests.c: prepares memory for a large message that is arriving
//  (client_socket_config_t.arriving).
void
storage_actor_expect (void *arg, size_t size, size_t arrived);
//  Takes the next step for the large request that waits, or executes it.
void
storage_actor_continue_large (storage_actor_t *self);
//  Frees that request, if there is one.
void
storage_actor_drop_large (storage_actor_t *self);

#endif
