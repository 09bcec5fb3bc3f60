//  gateway_impl: the state of a gateway, its connections and its requests. Handlers of commands on data use
//  redis_request.h instead.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_IMPL_H_INCLUDED
#define GATEWAY_IMPL_H_INCLUDED

#include <sys/queue.h>

#include "base/hash_table.h"
#include "upstream.h"
#include "blocking.h"
#include "delivery.h"
#include "redis/transactions/commits.h"
#include "redis_request.h"
#include "client_info.h"
#include "redis/commands/info.h"
#include "redis/transactions/multi.h"
#include "redis/scripting/script.h"
#include "redis/scripting/script_text.h"
#include "acl.h"
#include "redis/notifications/tracking.h"
#include "cluster/feature.h"
#include "redis/notifications/celery_results.h"

#define GATEWAY_OUTPUT_PAUSE (1u << 20) // Unsent bytes of replies above which no further command is executed
#define GATEWAY_REPLY_LEAST 4096        // Assumed size of a small reply
#define GATEWAY_SPARE_REQUESTS 4096
#define GATEWAY_MARK_WRITES (UINT64_C (1) << 63) // In a mark: the record writes
#define GATEWAY_PROTOCOLS 2                      // RESP 2 and 3
#define GATEWAY_READ_REMOTE (-1)                 // gateway_found_t.status

//  A handler may complete the reply before it returns, or later, when the grid has answered:
//
//      NEW --> RUNNING --> WAITING ---> DONE
//                 |                      ^
//                 +-----> ANSWERED ------+
typedef enum {
    REQUEST_UNSTARTED, // Its handler was not called
    REQUEST_RUNNING,   // Its handler is running
    REQUEST_WAITING,   // The handler has returned, the reply is not complete
    REQUEST_ANSWERED,  // The reply is complete, the handler is still running
    REQUEST_DONE       // Both have ended
} redis_request_state_t;

//  One command. The reply of the oldest command of a connection goes directly into the output buffer.
struct request {
    redis_request_t *next; // The next command of the connection; or the next spare
    gateway_t *gateway;
    redis_connection_t *connection; // NULL: the connection is closed
    const command_t *command;
    const bytes_t *args;
    uint32_t count;
    uint32_t pending; // Requests to the grid without a reply
    uint32_t writes;  // Those of them that write
    redis_request_state_t state;
    bool in_multi;    // A command within EXEC
    bool mute;        // CLIENT REPLY OFF or SKIP: the reply is discarded
    bool system;      // Of the gateway itself: it has no connection, and its replies are passed on always
    uint32_t lane;    // Then: the router keeps the order only within a lane, as it does within a connection
    uint64_t tracked; // See tracker_begin; 0: nothing has to be done afterwards
    buf_t reply;      // What was written before it became the oldest command
    buf_t scratch;
    buf_t kept; // Copy of the arguments, after request_keep
    bytes_t *kept_args;
    void *memory;                              // See request_state
    void (*forget) (redis_request_t *request); // Called when the request ends; NULL: nothing to do
    command_fn *on_confirmed;                  // Completes it after subscriber_wait; NULL: request_done
    redis_reply_fn *on_orphan_reply;           // Gets replies once its connection has closed; may be NULL
};

//  A read that is queued to be executed together with others.
#define GATEWAY_WINDOWS 16 // Queued records, in windows, including the one in flight

typedef struct {
    redis_request_t *request;
    bytes_t key;
    redis_reply_fn *then;
    uint64_t mark;
    bool withttl;
} read_t;

//  CLIENT PAUSE delays the commands of all connections, or only those that write.
typedef struct {
    uint64_t until; // Milliseconds of timestamps_t.now; 0: no pause
    bool all;
} pause_t;

//  notify-keyspace-events as it was set at this gateway. It ends when the map's events are changed elsewhere.
typedef struct {
    bool set, seen; // seen: the map publishes those events
    uint32_t classes;
} notify_t;

//  Functions of CLIENT TRACKING (tracking.c) that requests call.
typedef struct {
    void (*replied) (redis_request_t *request); // Its reply is in the output
    void (*wrote) (const redis_request_t *request, uint64_t version);
} listener_t;

//  Functions of scripts (evaluation.c) that the gateway calls.
typedef struct {
    bool (*is_idle) (const gateway_t *gateway);
    void (*end) (gateway_t *gateway); // All connections are gone, and no other thread runs scripts any more
} script_player_t;

struct gateway {
    gateway_config_t config;
    gateway_port_t port;
    gateway_group_t *group; // That of the port, or else own_group
    gateway_group_t own_group;
    uint64_t memory; // Its share of the group's
    gateway_stats_t stats;
    timestamps_t moment;
    view_t *view;
    const char *waiting; // See gateway_set_waiting
    bool isolated;       // See gateway_set_isolated
    upstream_t *upstream;
    commits_t *commits;
    subscriptions_t *subscriptions;
    buf_t encoded[GATEWAY_PROTOCOLS];      // A published message for each protocol; empty: not encoded yet
    TAILQ_HEAD (, connection) connections; // Oldest first
    hash_table_t by_id;                    // The same connections; the id is the hash
    LIST_HEAD (, connection) ready;        // With output, or to be closed
    LIST_HEAD (, connection) resuming;     // May continue with input already read
    bool stalled;                          // Some connection stopped because the gateway was full
    redis_request_t *spare;
    uint32_t spares;
    read_t reads[GATEWAY_READS_MAX];
    uint32_t reads_count;
    bool reading;                  // Results of reads are being delivered
    buf_t copy;                    // Values found by reads
    script_texts_t texts;          // Scripts that were sent here, or copied from another gateway
    tracking_t *tracking;          // NULL: no client uses it
    struct scripting *scripting;   // For scripts and sandboxes; NULL: not needed so far
    const script_player_t *player; // Set with it
    hash_table_t queues;           // Of optimistic commands that take turns (optimistic.c)
    TAILQ_HEAD (, deferred) deferred;
    blocking_t blocking;
    celery_results_t celery_results;
    deliveries_t deliveries;
    buf_t words;             // The value of a QUERY or UPDATE that is being sent
    uint64_t upgrading_until; // Until then, other members may still be below the level of collections
    bool lacks_collections;  // Set in a sandbox, which has no view
    unsigned sandbox_level;  // The format level, in a sandbox
    hash_secret_t secret;    // For tables of keys that clients choose
    pause_t pause;
    char **tuned; // Values that CONFIG SET has stored, by setting; NULL: none
    uint32_t tuned_count;
    notify_t notify;
    const users_t *users; // NULL: there are none, and the password of the configuration holds
    uint64_t users_changes;
    info_errors_t error_codes;
    info_sample_t samples[2]; // The last one and the one before it, at least a second apart
    uint64_t probe_at;        // When a plain INFO looks at all databases again
};

//  Changed by redis_connection_set_state only. From CLOSING on no further command is executed.
typedef enum {
    CONNECTION_IDLE,    // Waits for input, for the grid, or until its output is written
    CONNECTION_RUNNING, // Executes commands
    CONNECTION_BEHIND,  // The next command waits until all earlier ones are answered
    CONNECTION_PAUSED,  // The next command waits for the end of CLIENT PAUSE
    CONNECTION_CLOSING, // To be closed when all replies are written
    CONNECTION_REFUSED, // The same after an error, while more input may be arriving
    CONNECTION_DEAD     // To be closed at once
} redis_connection_state_t;

struct connection {
    hash_link_t link;
    TAILQ_ENTRY (connection) list;
    LIST_ENTRY (connection) ready, resuming;
    bool is_ready, is_resuming;
    gateway_t *gateway;
    void *owner;
    char *address, *local;
    uint64_t id, began, commands;
    const command_t *last_command; // NULL: none so far
    uint64_t last_command_at;      // Unix time in milliseconds
    resp_t *resp;
    resp_limits_t limits; // Smaller before AUTH
    buf_t input, output;
    size_t read, written;                  // Bytes of input and output already processed
    uint64_t sent;                         // All bytes ever written
    uint64_t arrived;                      // Those known to have reached the client (delivery.c)
    struct blocked *blocked;               // Its first command is a blocking one; may be NULL
    const blocking_hooks_t *blocked_hooks; // Valid while `blocked` is set
    delivery_list_t deliveries;            // Elements that are not known to have arrived
    shared_buffer_t *shared_input;         // Keeps the input buffer alive; NULL: no part of it is shared
    redis_request_t *first, *last;         // Commands that are not fully answered
    uint32_t requests;
    uint64_t expected;   // Estimated bytes of a reply from the grid, from recent ones
    uint32_t writes;     // Write records without a reply
    uint32_t again;      // Records that will be sent again: no later command may overtake them
    uint64_t counted;    // This connection's share of the gateway's buffered bytes
    uint64_t guest;      // The same until it has authenticated (gateway_port_t.hold)
    uint64_t soft_since; // When output exceeded the soft limit; 0: it is below
    redis_connection_state_t state;
    bool finished; // The client sends nothing more
    bool replying; // A part of the oldest command's reply may be written
    buf_t pushes;  // Push messages to send after that reply
    //  Set by commands
    unsigned protocol;
    uint32_t database;
    buf_t map;                  // Map of the selected database
    bool authenticated;         // AUTH succeeded or is not needed
    const user_t *user;         // If there are users
    subscriber_t *subscriber;   // Subscriptions; NULL: none so far
    tracker_t *tracker;         // CLIENT TRACKING; NULL: off
    const listener_t *listener; // Set with it
    redirect_t *redirect;       // NULL: no connection has named it in CLIENT TRACKING REDIRECT
    client_info_t info;
    bool clustered; // Cluster-aware client, see cluster_redirect.h
    bool readonly;
    bool adds_up; // READONLY or READWRITE was sent, or the client is at gateway.endpoint: see cluster_adds_up
    bool mute, skip; // CLIENT REPLY OFF; SKIP: no reply to the next command
    multi_t multi;
};

//  dispatch.c: executes buffered commands as far as possible.
void
redis_connection_run (redis_connection_t *self);
//  redis_connection.c: shares the input buffer that contains these bytes, so that they need no copy. NULL:
//  copy them.
shared_buffer_t *
redis_connection_share_input (redis_connection_t *self, bytes_t bytes);
//  Resets whether it is a cluster client: the port decides until it sends a command that shows it.
void
redis_connection_forget_cluster (redis_connection_t *self);
//  The only place that changes the state. One that is closing can only go on to a later state.
void
redis_connection_set_state (redis_connection_t *self, redis_connection_state_t state);
//  To be called after writing output or changing the state.
void
redis_connection_touch (redis_connection_t *self);
//  Stops reading; pending output is still written.
void
redis_connection_close (redis_connection_t *self, redis_connection_state_t state);
//  Selects a database. False: invalid number, or out of memory.
bool
redis_connection_select (redis_connection_t *self, uint32_t database);
//  Sets whether the client is authenticated, and as whom if there are users.
void
redis_connection_authenticate (redis_connection_t *self, bool authenticated);
void
redis_connection_set_user (redis_connection_t *self, const user_t *user);
//  The state of a new connection.
void
redis_connection_forget_user (redis_connection_t *self);
bool
redis_connection_is_subscribed (const redis_connection_t *self);
//  Continues with buffered input before the turn ends.
void
redis_connection_resume (redis_connection_t *self);

//  redis_request.c
redis_request_t *
request_new (redis_connection_t *connection, const bytes_t *args, uint32_t count);
//  A command within EXEC: it is not in the connection's list, and its output stays in `reply`. args must live
//  as long as the request.
redis_request_t *
request_new_inner (redis_connection_t *connection, const command_t *command, const bytes_t *args,
                   uint32_t count);
//  Releases the request on behalf of its connection, or of EXEC.
void
request_leave (redis_request_t *request);
//  To be called before and after its handler runs. The latter may free the request.
void
request_begin (redis_request_t *request);
void
request_release (redis_request_t *request);
//  Detaches all requests from a connection that is being closed.
void
request_orphan_all (redis_connection_t *connection);
void
request_free_spares (gateway_t *gateway);
//  Executes the queued reads.
void
request_flush_reads (gateway_t *gateway);
//  Sends an error and then closes the connection, without executing any later command.
void
request_fail_and_close (redis_request_t *request, const char *text);
//  Sends the error for a command that the user may not execute.
void
request_refuse (redis_request_t *request, acl_verdict_t verdict);
//  Is an upstream_reply_fn.
void
request_reply (redis_request_t *request, redis_reply_fn *then, const reply_t *reply, uint64_t mark);

//  cmd_config.c: compares notify-keyspace-events with a new view.
void
gateway_check_notify (gateway_t *self);
void
gateway_free_tuned (gateway_t *self);
//  The value of a setting of CONFIG; `room` has CONFIG_ROOM bytes.
#define CONFIG_ROOM 200
const char *
gateway_setting (const gateway_t *self, const char *name, char *room);
//  Finds a connection by its id. Returns NULL if there is none.
static inline redis_connection_t *
gateway_connection (const gateway_t *self, uint64_t id)
{
    return (redis_connection_t *) hash_table_find (&self->by_id, id);
}

//  See gateway_port_t.visit. While it runs, other gateways may visit this one.
static inline void
gateway_visit (gateway_t *self, gateway_visit_fn *fn, void *arg)
{
    if (self->port.visit)
        self->port.visit (self->port.arg, fn, arg);
    else
        fn (arg, self);
}

//  True on a standalone node, or if the cluster has reached that format level.
static inline bool
gateway_is_at_level (const gateway_t *self, unsigned level)
{
    return !self->view || self->view->members_count < 2 || self->view->level >= level;
}

static inline bool
gateway_has_collections (const gateway_t *self)
{
    return self->view ? self->view->level >= COLLECTION_LEVEL : !self->lacks_collections;
}

static inline unsigned
gateway_level (const gateway_t *self)
{
    return self->view ? self->view->level : self->sandbox_level;
}

//  Called when the cluster is known to have collections, which a reply can reveal before the view arrives.
static inline void
gateway_note_upgrade (gateway_t *self)
{
    if (!self->view || gateway_has_collections (self))
        return;
    self->view->level = COLLECTION_LEVEL;
    self->upgrading_until = self->moment.now + self->config.deadline;
}

//  The most keys that a transaction or script may use, and the most changes that it may make.
static inline uint32_t
gateway_keys_max (const gateway_t *self)
{
    return gateway_is_at_level (self, EXEC_LARGE_LEVEL) ? EXEC_RECORDS_LARGE : EXEC_RECORDS_SMALL;
}

//  gateway.c: takes a sample for the rates in INFO, if the last one is a second old.
void
gateway_sample (gateway_t *self, uint64_t now);
//  Adds the counters of this gateway to `sum`.
void
gateway_add_stats (gateway_t *self, gateway_stats_t *sum);
//  Ends CLIENT PAUSE: waiting commands continue before the turn ends.
void
gateway_unpause (gateway_t *self);
//  redis_connection.c: writes the name of a database's map into `name`. False: out of memory.
bool
gateway_map (const gateway_t *self, uint32_t database, buf_t *name);

//  True: wait for output to drain or for the grid.
bool
redis_connection_is_full (const redis_connection_t *self);

//  Updates the connection's share of the gateway's buffered bytes.
void
redis_connection_count (redis_connection_t *self);

#endif
