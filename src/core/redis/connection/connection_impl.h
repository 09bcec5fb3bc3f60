//  connection_impl: the state of a client's connection, for the code that runs its commands and for the
//  commands that manage it. The network layer uses redis_connection.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONNECTION_IMPL_H_INCLUDED
#define CONNECTION_IMPL_H_INCLUDED

#include "base/hash_table.h"
#include "client_info.h"
#include "command_order.h"
#include "multi.h"

#define GATEWAY_OUTPUT_PAUSE (1u << 20) // Unsent bytes of replies above which no further command is executed
#define GATEWAY_REPLY_LEAST 4096        // Assumed size of a small reply

//  Functions of CLIENT TRACKING (tracking.c) that requests call.
typedef struct {
    void (*replied) (redis_request_t *request); // Its reply is in the output
    void (*wrote) (const redis_request_t *request, uint64_t version);
} listener_t;

//  Functions of a running EXEC (transactions/transaction.c) that requests call.
typedef struct transaction_hooks {
    //  Returns true if the record can join the atomic request. Otherwise it must be sent separately.
    bool (*accepts) (const transaction_t *self, const grid_request_t *record);
    //  Returns false if out of memory or there are too many records. Then none of them is executed.
    bool (*add) (transaction_t *self, redis_request_t *request, const grid_request_t *record,
                 redis_reply_fn *then, uint64_t mark);
    //  Called when a request of the connection is done, whether it is EXEC or one of its commands.
    void (*on_done) (transaction_t *self, const redis_request_t *request);
    //  The connection is being closed, so all pending commands are dropped.
    void (*destroy) (transaction_t **self_p);
} transaction_hooks_t;

//  How a connection tells its blocked command what happens to it (blocking.c).
typedef struct {
    void (*on_leave) (redis_request_t *request);        // A request leaves the connection
    void (*on_finish) (redis_connection_t *connection); // The client has disconnected
} blocking_hooks_t;

//  The elements that a connection has popped, in the order of the replies (delivery.c).
typedef TAILQ_HEAD (delivery_list, delivery) delivery_list_t;

//  A connection's state for batches (batching/redis_batch.h).
typedef struct {
    struct redis_batch *current; // The batch in flight, which is a single allocation, or NULL
    command_fn *on_done;   // Called when its request is complete
    uint64_t resume_at;    // Commands before this offset in the input stream run one by one
    uint16_t commands_max; // Lowered after a batch was cut short. 0 stands for the default
    uint8_t declines;      // Consecutive batches that were not executed
} batching_t;

//  Changed by redis_connection_set_state only. From CLOSING on no further command is executed.
typedef enum {
    CONNECTION_IDLE,    // Waits for input, for the grid, or until its output is written
    CONNECTION_RUNNING, // Executes commands
    CONNECTION_BEHIND,  // The next command waits until all earlier ones are answered
    CONNECTION_PAUSED,  // The next command waits for the end of CLIENT PAUSE, or of a subscription backlog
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
    bool has_backlog; // Its last blocking command did not have to wait
    const blocking_hooks_t *blocked_hooks; // Valid while `blocked` is set
    delivery_list_t deliveries;            // Elements that are not known to have arrived
    shared_buffer_t *shared_input;         // Keeps the input buffer alive; NULL: no part of it is shared
    redis_request_t *first, *last;         // Commands that are not fully answered
    uint32_t requests;
    int32_t requests_max; // gateway.pipeline, less the weight of large commands in flight
    command_order_t order;
    struct wave_queue *waves; // NULL until it is needed
    batching_t batching;
    uint64_t progress_at; // When its oldest command last got a reply from the grid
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
    uint64_t churn, churn_until; // Its subscriptions in the current period, and the end of that period
    struct tracker *tracker;       // CLIENT TRACKING; NULL: off
    const listener_t *listener; // Set with it
    struct redirect *redirect;  // NULL: no connection has named it in CLIENT TRACKING REDIRECT
    client_info_t info;
    bool clustered; // Cluster-aware client, see cluster_redirect.h
    bool readonly;
    bool is_sentinel; // In sentinel mode: it did not come through gateway.endpoint, and reaches no data
    bool uses_sentinel; // It has sent SENTINEL, so it stays open when the master changes
    bool skips_kept; // CLIENT SKIP-KEPT
    bool peeks;      // CLIENT NO-TOUCH
    bool adds_up; // READONLY or READWRITE was sent, or the client is at gateway.endpoint: see cluster_adds_up
    bool mute, skip; // CLIENT REPLY OFF; SKIP: no reply to the next command
    multi_t multi;
    const transaction_hooks_t *transaction_hooks; // Valid while multi.transaction is set
};

//  Loops over a gateway's connections, oldest first. The body may close them, but not destroy them.
#define GATEWAY_EACH_CONNECTION(connection, gateway) \
    for ((connection) = gateway_first_connection (gateway); (connection); \
         (connection) = TAILQ_NEXT (connection, list))

//  Shares the input buffer that contains these bytes, so that they need no copy. NULL: copy them.
shared_buffer_t *
redis_connection_share_input (redis_connection_t *self, bytes_t bytes);
//  Resets whether it is a cluster client: the port decides until it sends a command that shows it.
void
redis_connection_forget_cluster (redis_connection_t *self);
//  True if the client routes its commands by slot, and expects MOVED and CROSSSLOT. A standalone node sends
//  neither, because some libraries use CLUSTER only to find out what they have reached.
bool
redis_connection_is_cluster_client (const redis_connection_t *self);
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
//  True if gateway.sentinel_anonymous applies to this connection.
bool
redis_connection_admits_anonymous (const redis_connection_t *connection);
//  Continues with buffered input before the turn ends.
void
redis_connection_resume (redis_connection_t *self);

//  True while an unauthenticated client waits for a reply, which may be that to AUTH. Its next command is not
//  parsed until then, because the limits on arguments depend on the result.
static inline bool
redis_connection_is_logging_in (const redis_connection_t *self)
{
    return !self->authenticated && self->first;
}

//  True: wait for output to drain or for the grid.
bool
redis_connection_is_full (const redis_connection_t *self);

//  Updates the connection's share of the gateway's buffered bytes.
void
redis_connection_count (redis_connection_t *self);

#endif
