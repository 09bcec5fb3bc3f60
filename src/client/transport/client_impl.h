//  client_impl: shared by the files of the client library; for src/client and its tests only.
//
//  An operation is an item: its encoded record, its destination and its state. Items belong to a batch
//  (blocking calls, pipelines), to a future, or to the client itself (ROUTES). An item waits in the queue of
//  its connection, is sent under an id of the pending table, and is done; after a refusal it waits for a
//  retry.
//
//      NEW --> QUEUED --> SENT --> DONE
//                ^          |
//                +- LATER <-+  refused, or no reply
//
//  Until the caller's deadline a record is sent as often as necessary, always with the same id: under a
//  session (session.c) the servers execute it only once. Without a session it is sent again only after a
//  refusal, which guarantees that it was not executed.
//
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_IMPL_H_INCLUDED
#define CLIENT_IMPL_H_INCLUDED

#include <sys/queue.h>

#include <czmq.h>
#include <zgrid_client.h>
#include <zgrid_collection.h>
#include <zgrid_lock.h>
#include <zgrid_queue.h>
#include <zgrid_table.h>
#include <zgrid_watch.h>

#include "descriptor.h"
#include "host/clocks.h"
#include "host/czmq_actor.h"
#include "local.h"
#include "order.h"
#include "cluster_identity.h"
#include "stream.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "protocol/wire.h"

#define CLIENT_TIMEOUT_MS 5000u // Also the server's default without the option deadline
#define CLIENT_BATCH_RECORDS 256u
#define CLIENT_BATCH_BYTES 65536u
#define CLIENT_WINDOW_RECORDS 8192u // Until HELLO says otherwise
#define CLIENT_WINDOW_BYTES 4194304u
#define CLIENT_FRAME_MAX 68157440u
//  Limit of sent and queued futures, in windows. Beyond it, one that cannot be sent before its deadline ends
//  with BUSY, and a LOCK ends at once
#define CLIENT_QUEUE_WINDOWS 4u
#define CLIENT_QUEUE_RECORDS 1048576u   // Most records queued for one endpoint,
#define CLIENT_QUEUE_BYTES (256u << 20) // and their bytes; beyond that BUSY at once
#define CLIENT_CONNECTIONS_MAX 1024u    // Further endpoints are reached through the router
#define CLIENT_MOVES_DIRECT 3u          // After so many MOVED replies a record goes through the router
#define CLIENT_BACKOFF_MS 50u           // Longest pause between retries, unless the server sets one
#define CLIENT_ABSENCE_MS 200u          // The same after UNAVAILABLE
#define CLIENT_REPEAT_MS 100u           // Pause before a watch or a renewing lock repeats a failed request
#define CLIENT_RETRY_MS 1000u           // Longest pause that a server can set
#define CLIENT_TURN_MESSAGES 64u        // Most messages received from one connection in a row
//  A record without a reply is sent again after so long, then after twice the time…
#define CLIENT_SILENCE_MS 500u
#define CLIENT_SILENCE_LEARN_MS 250u // The same for HELLO and ROUTES: another router may know more
#define CLIENT_CUT_OFF_MS 200u       // The same for a first attempt whose connection has closed
#define CLIENT_DOUBT_MS 2000u        // A storage endpoint that did not answer is avoided for so long
#define CLIENT_LEARN_MS 100u         // Shortest interval between two ROUTES
#define CLIENT_CONFIRM_MS 10000u     // While the router is used, its cluster is checked at this interval
#define CLIENT_WATCH_MS 1500u        // The same while a request waits, which gets no other messages
#define CLIENT_IDLE_MS 600000u       // A session may expire after this long without use
#define CLIENT_KEY_WAIT_MS 2000u     // The longest time that a server holds a WAIT
#define CLIENT_FORSAKEN_MAX 1024u    // Abandoned locks that are still asked about,
#define CLIENT_FORSAKEN_MS 60000u    // and for how long
#define CLIENT_ROUTERS_MAX 64u       // Most public endpoints that are remembered
#define CLIENT_LANES 256u            // Groups of slots whose records are retried together
#define CLIENT_SCOUTS 3u             // Candidates asked at once when another router is needed
#define CLIENT_COPY_MAX (16u << 20)  // A larger buffer for local reads is freed at the next call
#define CLIENT_BLOCKED_MS 5u         // How long a request that waits for another may hold up other keys
#define CLIENT_RUN_BUCKETS 1024u     // Size of the hash table in runs_t
#define CLIENT_GUARDS 8u             // Sessions remembered for requests in flight

//  Overhead of a record in the window, as if it were alone in its body
#define CLIENT_CHARGE 3u
#define CLIENT_WITH_SIZE 50u
#define CLIENT_SENT_SIZE 14u // The option `sent`, which WITH has if the cluster has AP maps
#define CLIENT_CHARGE_GUARD (CLIENT_WITH_SIZE + CLIENT_SENT_SIZE)

#define PARTITION_NONE UINT32_MAX
#define SLOT_NONE UINT16_MAX
#define TIME_NEVER UINT64_MAX

typedef struct connection connection_t;
typedef struct client_request client_request_t;
typedef struct batch batch_t;

typedef enum { ITEM_NEW, ITEM_QUEUED, ITEM_SENT, ITEM_LATER, ITEM_DONE } item_state_t;
typedef enum { ITEM_OF_BATCH, ITEM_OF_FUTURE, ITEM_OF_ROUTES, ITEM_OF_HELLO, ITEM_OF_SCOUT } item_kind_t;

STAILQ_HEAD (items, client_request);

struct client_request {
    STAILQ_ENTRY (client_request) place; // In the queue of its connection, or in a lane
    connection_t *connection;            // Its destination, while QUEUED and SENT
    uint8_t *data;                       // The encoded record
    order_ticket_t *ticket;              // NULL unless order.c tracks it
    uint64_t id;       // Identifies the request at servers, from the first sending until DONE; else 0
    uint64_t rank;     // Its first id, which gives its place among retries; 0 until it is sent
    uint64_t key_hash; // 0 until runs.c needs it
    LIST_ENTRY (client_request) run; // In a run_bucket_t, unless le_prev is NULL
    uint32_t size;
    uint32_t charge;     // What it costs in the window
    uint32_t queued_as;  // While QUEUED: its position in the queue, modulo 2^32
    uint32_t index;      // In its batch
    uint64_t sent_at;    // While SENT: when it was sent
    uint64_t wait_until; // LOCK: time until which it is retried if the queue is full
    uint64_t renewal_at; // When it was made, if it renews a kept entry, a lock or a job; else 0
    uint16_t slot;       // SLOT_NONE: chosen by the router
    uint16_t guard;      // Number of the session under which it was sent; 0: none
    uint8_t op, kind;
    uint8_t state;        // An item_state_t, changed by item_set_state
    uint8_t moves, tries; // Number of MOVED replies; of BUSY, TRYAGAIN and similar ones
    uint8_t sends;        // Since the last refusal
    uint8_t refused;      // The status of the last refusal
    uint64_t stamp;       // Stamp of the near cache, if the reply is to be stored there; else 0
    uint64_t asked_at;    // Then: time of the request in milliseconds of the boot clock
    uint64_t sent_on;     // While SENT: the stream_number of its connection when it was sent
    bool writes;
    bool guarded;     // Under a session: repeating it is safe
    bool routed;      // It goes to the router; the slot only keeps its order among others
    bool doubt;       // It may have been executed, but the reply is missing
    bool waits;       // LOCK, CHANGES, WAIT and claims: the server may hold back the reply for a long time
    bool apart;       // Sent under the session for locks: not counted in the ack of the other
    uint8_t order;    // An order_mode_t
    bool settles;     // It acknowledges or releases a delivery, which needs to know the result
    bool in_run;      // runs.c keeps it in order with other requests for its key
    bool parks;       // Its next or current attempt may wait at the primary for a locked key
    bool is_encoded;  // Once DONE: the value of the result is MessagePack

    bool ignores_value; // The caller only wants the status, so a dropped value does no harm
};

//  The content of a record.
typedef struct {
    op_t op;
    bytes_t map;
    const bytes_t *key;       // NULL: nil
    const value_t *value;     // NULL: nil
    const options_t *options; // NULL: none
} record_t;

//  Replies and texts that results point into.
typedef struct kept_chunk kept_chunk_t;
typedef struct kept_text kept_text_t;
typedef struct {
    kept_chunk_t *chunks; // Newest first
    kept_text_t *texts;
} kept_t;

//  Memory for encoded records; blocks never move.
typedef struct arena_block arena_block_t;
typedef struct {
    arena_block_t *first, *last, *current;
} arena_t;

typedef enum {
    CONNECTION_USED,
    CONNECTION_REPLACED, // By another router, which gets the requests in flight
    CONNECTION_FOREIGN,  // It belongs to another cluster: nothing is sent to it
    CONNECTION_LOST      // The socket is unusable, forever
} connection_state_t;

struct connection {
    stream_t *stream; // Over TCP
    void *sock;       // Else: a DEALER socket
    bool more;        // Other frames follow the last one that was received
    char *endpoint;
    struct items queue; // To be sent
    size_t queued, queued_bytes;
    size_t flying, flying_bytes; // In flight: limited by the window
    size_t waiting;              // Those that wait for a lock or a change, which the window does not count
    zmq_msg_t unsent;            // A batch that the socket has not accepted yet
    bool has_unsent;
    zmq_msg_t instant; // The reply to a batch that this thread executed itself (local_run)
    bool has_instant;
    connection_state_t state; // Changed by connection_set_state
    uint64_t watched;         // Its descriptor's number (stream_number) in the client's epoll set; 0: none
    short watched_events;
    cluster_id_t cluster; // From its last HELLO
    uint32_t position;    // The queued_as of the request that was queued last
    uint32_t number;      // Unique in this client
    uint64_t invalidated; // Number of the last push INVALIDATE
    uint64_t received_on; // The stream_number of the last attempt to receive
    uint64_t tracked_on;  // The stream_number on which the near cache got its copies
    uint64_t heard_at;    // Time of the last message, or 0 if there was none
    uint64_t doubt_until; // Avoided until then; 0: not avoided
    int receive_ms;       // Present value of ZMQ_RCVTIMEO

    uint64_t congested_until; // Until then, a slow transfer on another connection may starve this one
};

//  The only places where these states change.
static inline void
item_set_state (client_request_t *self, item_state_t state)
{
    self->state = (uint8_t) state;
}

static inline void
connection_set_state (connection_t *self, connection_state_t state)
{
    if (self->state != CONNECTION_LOST)
        self->state = state;
}

//  Returns true for a read that the server holds until there is something to report.
static inline bool
item_is_long_poll (const client_request_t *self)
{
    return self->op == OP_CHANGES || op_has_trait (self->op, TRAIT_WAITS)
           || (self->op == OP_TRANSACT && self->waits);
}

//  Overrides how a new request is ordered. ORDER_SHARED keeps the default for its operation.
static inline void
item_set_order (client_request_t *self, order_mode_t order)
{
    if (order != ORDER_SHARED)
        self->order = (uint8_t) order;
    if (order == ORDER_NONE)
        self->in_run = false;
}

//  True if requests can be sent to it.
static inline bool
connection_usable (const connection_t *self)
{
    return self->state < CONNECTION_FOREIGN;
}

//  It may belong to this client's cluster again.
static inline void
connection_trust (connection_t *self)
{
    if (self->state == CONNECTION_FOREIGN)
        connection_set_state (self, CONNECTION_USED);
}

//  The owners of partitions, from ROUTES.
typedef struct {
    char *endpoint;
    connection_t *connection; // Created when first needed
    bool unusable;            // Everything goes through the router
} route_end_t;

typedef struct {
    uint64_t epoch;
    uint32_t partitions; // 0: unknown
    uint16_t *owners; // Index into `ends` by partition; 0xffff: no owner. NULL: everything through the router
    route_end_t *ends;
    size_t end_count;
    char *routers; // Comma-separated public endpoints of the members; NULL: none
} routes_t;

//  Items of some slots that wait to be retried. They are sent in the order of their ranks, followed by those
//  started meanwhile.
typedef struct lane {
    struct lane *next; // List of the lanes with items
    struct items items;
    client_request_t *last_sent; // The last item with a rank; these come first. NULL: none
    uint64_t due;
} retry_queue_t;

//  A session, and its encoded WITH record except for the last eight bytes, the ack.
typedef struct {
    uint8_t session[16];
    uint64_t era;
    uint8_t with[CLIENT_WITH_SIZE];
    bool expired;
    bool apart; // For LOCK
} client_session_t;

//  Where a session has written, so that a closing client can end it there.
typedef struct {
    uint32_t partitions; // Their number in the cluster, or 0 if the session must be left to expire
    uint8_t slots[SLOT_COUNT / 8];
} session_use_t;

typedef struct {
    client_request_t **slots; // By id modulo size
    size_t size;              // Power of two
    size_t used;
    uint64_t last;      // Id given last
    uint64_t low;       // All smaller ids are answered, or apart
    uint64_t low_apart; // All smaller ids that are apart are answered
    size_t waiting;     // Those that wait for a lock or a change
} pending_t;

typedef struct {
    LIST_HEAD (run_list, client_request) reads, leases, writes; // Writes are sorted by rank, highest first
} run_bucket_t;

//  Where the most recent request for a slot was queued.
typedef struct {
    uint32_t connection; // Its number, or 0 if there is none
    uint32_t position;
} run_tail_t;

//  The requests in flight, by key.
typedef struct {
    //  RUNS_ALONE with the low bits of the only request's id, or the number of the slot's requests in buckets
    uint32_t slots[SLOT_COUNT];
    run_bucket_t buckets[CLIENT_RUN_BUCKETS];
    run_tail_t tails[SLOT_COUNT];
    uint8_t plan;                // Numbers the messages that are being planned, modulo 256
    uint8_t read_in[SLOT_COUNT]; // The last of them that had a read for each slot
} runs_t;

#include "client_failover.h"

typedef struct near_cache near_cache_t;
typedef struct renewer renewer_t;

typedef struct {
    uint64_t foreign;   // Messages of another protocol
    uint64_t broken;    // Malformed bodies
    uint64_t ignored;   // Unexpected replies: late, repeated, or with an unused id
    uint64_t wrong;     // Replies of the wrong type
    uint64_t retried;   // Records sent again after a refusal other than MOVED
    uint64_t moved;     // Records sent to another owner after MOVED
    uint64_t resent;    // Records sent again without a reply
    uint64_t failovers; // Switches to another router
    uint64_t adopted;   // Switches to another cluster
    uint64_t scouts;    // Candidates asked in searches for a router
    uint64_t sessions;  // Sessions obtained
    uint64_t pushes;    // Pushes of a new view
    uint64_t events;    // Pushes of an event
    uint64_t expired;   // Records that reached their deadline
    uint64_t learned;   // ROUTES tables applied
} client_counters_t;

//  The records of a call.
struct batch {
    client_request_t *items;
    zgrid_entry_t *entries; // Results, by index
    size_t count;
    size_t room;
    size_t left;       // Not done yet
    size_t failed;     // Finished, with another status than OK or NOTFOUND
    arena_t arena;     // The encoded records
    kept_t *kept;      // Memory of the replies
    bool with_entries; // entries belongs to the batch
};

struct zgrid_client {
    context_t *context;         // Where its sockets are
    const curve_config_t *keys; // Its own, and the server's; NULL: connections are not encrypted
    curve_config_t keys_room;
    credentials_t credentials; // Where those keys come from
    unsigned forks; // Identifies the process that it belongs to (descriptor_forks)
    uint32_t timeout_ms, batch_records, batch_bytes, window_records;
    size_t window_bytes, frame_max;
    bool indirect;
    bool inner;                 // Belongs to a node in this process
    bool awaits_hello;          // It is lazy, and no server has answered yet
    bool interruptible;         // Blocking calls end when zsys_interrupted is set
    bool closing;               // zgrid_client_destroy has begun
    bool inside;                // A future's function is running
    bool poked;                 // A socket was used outside of zgrid_client_process
    bool roomless;              // The present reply cannot be kept: out of memory
    bool is_quiet;              // See zgrid_client_set_quiet
    bool is_router_lost;        // The router's connection has ended, and no HELLO has succeeded since
    bool has_reconnected;       // One has now; see learn_reconnect
    bool trim;                  // Routes have changed: close unused connections
    connection_t **connections; // [0] is the router's
    size_t connection_count;
    routes_t routes;
    pending_t pending;
    key_order_t order;
    retry_queue_t lanes[CLIENT_LANES + 1]; // Items to be retried; the last lane: items without slot
    retry_queue_t *waiting;                // Lanes with items
    uint64_t later_at;                     // Earliest time at which one of them is due
    uint64_t look_at;                      // Time of the next check for missing replies
    uint64_t glance_at;                    // Time of the next check for pushes
    size_t later_count, later_bytes;       // Total of all lanes
    bool divert;                           // After a refusal: later items of the same slots must wait too
    LIST_HEAD (futures, zgrid_future) open, ready; // Unfinished; finished, but not called back yet
    uint64_t expire_at;                            // Earliest deadline of futures and ROUTES
    client_request_t learning[2];                  // HELLO and ROUTES
    uint8_t learning_data[2][48];
    uint64_t learning_until;
    uint64_t batch_until; // The deadline of the blocking call that is waiting, or 0
    bool reroute;          // Routes have changed: items may be queued for another endpoint now
    uint64_t learn_at;     // Time of the next request; TIME_NEVER: none
    uint64_t learned_at;   // Time of the last request
    char *endpoints;       // From the caller
    uint8_t older;         // Consecutive tables that were older than the present one
    uint64_t router_epoch; // From the router's last HELLO
    cluster_id_t cluster;  // From the first HELLO that had it
    scouting_t scouting;
    client_session_t guards[CLIENT_GUARDS]; // Sessions, by number modulo size
    uint16_t guard;                         // Number of the present session; 0: none
    uint16_t guard_apart;                   // The same of the session for LOCK
    uint16_t guard_last;                    // The last number used
    uint64_t clock_offset; // The cluster's time minus wait_clock, modulo 2^64; 0 without AP maps
    bool awaits_session;  // The session may be invalid, so writes wait in their lanes for a HELLO reply
    bool asked_apart;     // A LOCK has waited for that session
    size_t abandoned;     // Abandoned locks that may still be granted
    char **inner_ends;    // Client of an embedded node: pairs of public and inproc endpoint, then NULL
    size_t finished;      // Futures finished since the last look
    batch_t *batch;       // The batch of the present blocking call
    batch_t one;          // For single records
    batch_t many;         // For calls with several keys
    kept_t kept;          // Memory of the results of blocking calls
    kept_t stale;         // The same of the previous call: its results may be arguments of the present one
    buf_t spare_entries;  // For results that the caller does not want
    buf_t scratch;        // For encoding futures
    local_functions_t local;
    local_t *near;        // NULL: no local reads
    near_cache_t *cached; // NULL: no near cache
    uint32_t numbers;     // Last number of a connection
    buf_t copy;           // Values from local reads
    buf_t replied;        // Replies of local_run
    buf_t called[2];      // Replies of local_call: the last one, and the one before
    buf_t listed;         // Result of a query for names, or of a command
    buf_t job;            // The value that zgrid_take returned last
    descriptor_t epoll;   // Closed: no descriptor was requested
    zgrid_event_fn *on_event; // NULL: no handler
    void *event_arg;
    zgrid_state_t state;
    zgrid_state_fn *on_state; // NULL: no handler
    void *state_arg;
    zgrid_client_t *side; // See side_client.h; usually NULL
    renewer_t *renewer; // NULL until the first renewing lock or delivery
    void (*stop_renewer) (renewer_t *renewer);
    //  Set by the first delivery. It is called when an ACK or a TRANSACT starts, and with its result if it
    //  has set item->settles.
    void (*track_acks) (zgrid_client_t *client, client_request_t *item, int status);
    uint64_t futures_started;
    client_counters_t counters;
    int64_t age;          // Of the last result of a blocking call, if it came from a copy; else -1
    bool is_encoded;      // The value of that result is MessagePack
    bool skips_kept;      // See zgrid_client_skip_kept
    bool is_mirror;       // See zgrid_client_act_as_mirror
    uint8_t cause_status; // Status of the last refusal,
    char cause[160];      // and its text
    char error[320];
    runs_t runs;
    session_use_t session_uses[2]; // For `guard` and `guard_apart`
};

//  Reports a change of the connection state.
static inline void
client_set_state (zgrid_client_t *self, zgrid_state_t state)
{
    if (self->state == state || (self->inner && state != ZGRID_STATE_CLOSED))
        return;
    self->state = state;
    if (self->on_state)
        self->on_state (self->state_arg, (int) state);
}

//  ------------------------------------------------------------------------------------------------
//  client.c

//  Creates a client as zgrid_czmq_client_new does, or, unless it is interruptible, as zgrid_client_new does.
int
client_connect (zgrid_client_t **self_p, const zgrid_client_options_t *options, zcert_t *cert,
                bool interruptible);

//  Creates a client with the same cluster and credentials for another thread, without waiting for a server.
//  Returns NULL if out of resources.
zgrid_client_t *
client_clone (const zgrid_client_t *source);

//  Begins a blocking call. Returns ZGRID_OK; ZGRID_MALFORMED within a future's function; ZGRID_UNAVAILABLE
//  for a handle that is refused after a fork.
int
client_enter (zgrid_client_t *self);

//  Frees the results of the previous call, once the arguments are encoded.
void
client_forget (zgrid_client_t *self);

//  ------------------------------------------------------------------------------------------------
//  discovery.c

//  Fills in defaults for what HELLO did not contain, and fits the batches to the limits.
void
client_settle (zgrid_client_t *self);

//  Sends HELLO to all endpoints, and applies limits and session of the first reply; *endpoint is a copy of
//  its endpoint (the caller frees it). Returns as zgrid_client_new; with ZGRID_DENIED *why is the reason.
int
hello_find (zgrid_client_t *self, const char *endpoints, char **endpoint, const char **why);
//  Implements zgrid_client_starting_server for the `why` of this thread's last hello_find.
const char *
hello_starting_server (const char *why, bool *awaits_quorum);

//  ------------------------------------------------------------------------------------------------
//  connection.c

//  Opens a socket and connects it. frame_max: limit for received frames, 0: none; replies_max: for the
//  receive queue. NULL: unusable endpoint (errno EINVAL), out of memory or descriptors.
connection_t *
connection_new (zgrid_client_t *client, const char *endpoint, size_t frame_max, uint32_t replies_max);
void
connection_destroy (connection_t **self_p);

//  After a fork: drops what the parent was sending and receiving. It must have no items.
void
connection_restart (connection_t *self);

//  Why its server does not admit this client; NULL: it does, or that is not known.
static inline const char *
connection_denial (const connection_t *self)
{
    return self->stream ? stream_denial (self->stream) : NULL;
}

//  Returns why the router does not admit a lazy client that has never been connected, or else NULL.
static inline const char *
client_first_denial (const zgrid_client_t *self)
{
    return self->awaits_hello ? connection_denial (self->connections[0]) : NULL;
}

void
connection_queue (connection_t *self, client_request_t *item);

//  Receives a frame; the first one only if the whole message is there. wait_ms: how long to wait for it.
//  False: there is none.
bool
connection_receive (connection_t *self, zmq_msg_t *message, int wait_ms);
//  Sends a message that is no batch of records. False: it cannot now.
bool
connection_post (connection_t *self, bytes_t message);
//  What to wait for until connection_receive has something to do. Its fd may be -1.
zmq_pollitem_t
connection_poll (const connection_t *self);

//  Shortens a poll timeout, so that it ends when the next attempt to connect is due.
int
connection_wait_limit (const connection_t *self, int wait_ms);

//  Sends what fits into the window; `all`: also incomplete batches.
//  Returns NULL, or a request that was removed from the queue because it held up those for other keys.
client_request_t *
connection_flush (connection_t *self, zgrid_client_t *client, bool all);

//  True if connection_flush would send something.
bool
connection_ready (const connection_t *self, const zgrid_client_t *client);

//  Removes a SENT item from the window.
void
connection_land (zgrid_client_t *client, client_request_t *item);

//  Ends an item: removes it from window and pending table. The caller sweeps queues and lanes.
void
connection_end (zgrid_client_t *client, client_request_t *item);

//  Removes finished items from the queue.
void
connection_sweep (connection_t *self);

//  Finds or opens the connection to an endpoint. NULL: not possible.
connection_t *
connection_to (zgrid_client_t *client, const char *endpoint);

//  A reply from this connection is overdue.
void
connection_silent (zgrid_client_t *client, connection_t *connection);

//  Adds a socket's descriptor to the client's epoll set, if there is one.
void
connection_watch (zgrid_client_t *self, connection_t *connection);

//  ------------------------------------------------------------------------------------------------
//  key_file.c

//  Sets the client's endpoints and keys from the options' endpoints or URL, and from the key file or `cert`,
//  which may be NULL. Returns ZGRID_OK, or a status and possibly a reason.
int
client_use_address (zgrid_client_t *self, const zgrid_client_options_t *options, zcert_t *cert,
                    const char **why);

//  ------------------------------------------------------------------------------------------------
//  routes.c

//  The connection for a slot: its owner's, or the router's. Never NULL.
connection_t *
routes_connection (zgrid_client_t *client, uint16_t slot);

//  Corrects the owner of a slot after MOVED.
void
routes_correct (zgrid_client_t *client, uint16_t slot, uint64_t epoch, const connection_t *owner);

//  Applies the value of a ROUTES reply. False: malformed, and nothing has changed.
bool
routes_read (zgrid_client_t *client, bytes_t tree);

//  Stores the members' public endpoints from a pushed view, if it is newer than the table.
void
routes_read_routers (zgrid_client_t *client, mp_reader_t *reader, uint64_t epoch);

//  True if the client may connect to an endpoint named by a server.
bool
routes_usable (bytes_t endpoint);

//  Applies a table, and sends requests in flight to the new owners.
void
routes_set (zgrid_client_t *client, routes_t *routes);
void
routes_clear (routes_t *self);

//  Closes connections that neither routes nor items use.
void
routes_trim (zgrid_client_t *client);

//  ------------------------------------------------------------------------------------------------
//  request.c

//  Converts the caller's options. Returns ZGRID_OK or ZGRID_MALFORMED. *timeout_ms: the call's timeout.
int
request_options (const zgrid_client_t *client, const zgrid_options_t *given, options_t *options,
                 uint32_t *timeout_ms);

//  Sets how long a LOCK or a WAIT may wait, by default until the deadline, and extends the timeout, because
//  the reply comes after that.
void
request_wait (const zgrid_client_t *client, op_t op, options_t *options, uint32_t *timeout_ms);

//  Converts the value of a call by name, which may be NULL. For an operation that takes an array, the value
//  is encoded in MessagePack. Returns ZGRID_OK, or ZGRID_MALFORMED if that encoding is invalid.
int
request_parse_value (op_t op, const zgrid_bytes_t *given, value_t *value);

//  Checks the record's sizes: ZGRID_OK, ZGRID_MALFORMED, or ZGRID_TOOBIG.
int
request_check (const zgrid_client_t *client, const record_t *record);

//  Encodes the record, with space for an id.
void
request_encode (buf_t *out, const record_t *record);

//  The option that keeps a read from counting as an access, or 0 if the operation needs none.
static inline option_set_t
request_peek_option (op_t op)
{
    return op == OP_GET || op == OP_QUERY ? OPT_peek : 0;
}

#define REQUEST_SPARE 4u // Bytes saved if the id fits into 32 bits

//  Copies an encoded record and inserts its id. Returns the end of the copy.
static inline uint8_t *
request_copy (uint8_t *to, const client_request_t *item, bool small)
{
    uint64_t id = item->id;
    size_t head = small ? 6 : 10;
    to[0] = item->data[0];
    to[1] = small ? 0xce : 0xcf;
    for (size_t at = head; at-- > 2; id >>= 8)
        to[at] = (uint8_t) id;
    memcpy (to + head, item->data + 10, item->size - 10);
    return to + head + item->size - 10;
}

//  Initialises an item, except for its owner.
void
request_item (const zgrid_client_t *client, const record_t *record, bytes_t encoded, client_request_t *item);

static inline bytes_t
request_bytes (zgrid_bytes_t bytes)
{
    return bytes_of (bytes.data, bytes.size);
}

//  Positions the reader at the records in the value of a TRANSACT, and returns their number. Returns 0 if the
//  value is malformed.
uint32_t
request_open_transaction (bytes_t value, mp_reader_t *reader);

//  Reads the result of a TAKE, which the job's value then points into. Returns false if it has no job.
bool
reply_parse_job (const zgrid_entry_t *entry, zgrid_job_t *job);

//  Returns true if the operation keeps its place among those for its key. Locks have their own table on the
//  servers, so they do not share keys with entries.
static inline bool
op_keeps_order (unsigned op)
{
    const op_info_t *info = op_info (op);
    return info->routing == ROUTING_KEY && info->rights != RIGHT_LOCK && !op_has_trait (op, TRAIT_WAITS);
}

//  Returns how often the job in such a result has been delivered.
static inline uint32_t
reply_attempts (const zgrid_entry_t *entry)
{
    return entry->integer ? (uint32_t) entry->integer : 1;
}

//  The status of an item that ends without a reply.
int
reply_overdue (const client_request_t *item);

//  Returns true if a request that ended with this status may succeed later without any change.
static inline bool
reply_is_transient (int status)
{
    return status == ZGRID_TIMEOUT || status == ZGRID_UNAVAILABLE || status == ZGRID_MAYBE
           || status == ZGRID_BUSY || status == ZGRID_TRYAGAIN;
}

//  The text of the last refusal of such a request. Empty: unknown.
bytes_t
reply_cause (const zgrid_client_t *client, const client_request_t *item, int status);

#define CLIENT_INHERITED "the handle was created before fork; create a new one in this process"

//  Sets the text of zgrid_client_error and returns status.
int
client_fail (zgrid_client_t *self, int status, const char *what, bytes_t map, const char *why);

//  The same for the result in an entry, if it is an error.
int
client_result (zgrid_client_t *self, const char *what, bytes_t map, const zgrid_entry_t *entry);

//  ------------------------------------------------------------------------------------------------
//  reply.c

//  Reads the reply to one record that was executed on this thread; the entry may point into it. False: a
//  refusal, after which the record can be sent.
bool
reply_read (zgrid_client_t *client, op_t op, bytes_t body, zgrid_entry_t *entry);

//  Receives one message and delivers its replies. False: there was none.
bool
reply_receive (zgrid_client_t *client, connection_t *connection, int wait_ms);

//  Ends the writes that have lost their connection and must not be sent again, because no reply can come.
void
reply_end_lost_writes (zgrid_client_t *client);

//  Ends an item that is not SENT. The caller sweeps queues and lanes.
void
reply_fail (zgrid_client_t *client, client_request_t *item, int status, const char *why);

static inline zgrid_entry_t
entry_of (int status)
{
    //  Such records are not sent
    const char *why = status == ZGRID_TOOBIG
                          ? "the request is too large (see limits.value_max and limits.frame_max)"
                          : NULL;
    return (zgrid_entry_t) { .status = status, .ttl_ms = -2, .error = why };
}

//  ------------------------------------------------------------------------------------------------
//  event_loop.c

//  The clock of all deadlines, in milliseconds.
static inline uint64_t
wait_clock (void)
{
    return clocks_ms (CLOCK_MONOTONIC);
}

//  True if a blocking call with this deadline must end now.
static inline bool
wait_is_over (const zgrid_client_t *self, uint64_t until)
{
    return wait_clock () >= until || (self->interruptible && czmq_interrupted ());
}

//  Converts a timeout, where -1 means none, to a deadline.
static inline uint64_t
wait_deadline (int timeout_ms)
{
    return timeout_ms < 0 ? TIME_NEVER : wait_clock () + (uint64_t) timeout_ms;
}

//  Sends, waits for a message until `until` at most, and delivers what has arrived.
void
wait_turn (zgrid_client_t *self, uint64_t until);

//  Gives open requests up to the client's timeout to finish, even after an interrupt. Runs no callbacks.
void
wait_for_requests (zgrid_client_t *self);

//  Receives pushes that may invalidate the near cache.
void
wait_pushes (zgrid_client_t *self);

//  Sends full batches and receives what has arrived.
void
wait_some (zgrid_client_t *self);

//  ------------------------------------------------------------------------------------------------
//  fork.c

//  True in the child of a fork, until it has taken the handle over.
static inline bool
fork_is_inherited (const zgrid_client_t *self)
{
    return self->forks != descriptor_forks ();
}

//  True if a child cannot: the handle needs threads of the parent, those of a node or of ZeroMQ.
static inline bool
fork_is_refused (const zgrid_client_t *self)
{
    return self->context && fork_is_inherited (self);
}

//  Ends what the parent has begun, without sending anything.
void
fork_end_requests (zgrid_client_t *self);

//  Does that, and prepares connections and a session for this process. False: the handle is refused.
bool
fork_take_over (zgrid_client_t *self);

//  Every call begins with this. False: the handle is refused in this process; all requests have ended.
static inline bool
client_claim (zgrid_client_t *self)
{
    return !fork_is_inherited (self) || fork_take_over (self);
}

//  ------------------------------------------------------------------------------------------------
//  api.c, future.c, local_read.c, local_call.c

//  Sends one record and waits for the reply. given: the caller's options. entry may be NULL. Returns its
//  status.
int
call_run (zgrid_client_t *self, record_t record, const zgrid_options_t *given, zgrid_entry_t *entry);
//  Like call_run, for a caller that may need the entry only for its version or error, and not for the value.
int
call_run_as (zgrid_client_t *self, record_t record, const zgrid_options_t *given, zgrid_entry_t *entry,
             bool ignores_value);

//  The same with options of the protocol.
int
call_wire (zgrid_client_t *self, const record_t *record, uint32_t timeout_ms, zgrid_entry_t *entry);

//  Like call_wire, with item_set_order.
int
call_wire_as (zgrid_client_t *self, const record_t *record, order_mode_t order, uint32_t timeout_ms,
              zgrid_entry_t *entry);

//  Prints the shortest decimal text that converts back to the same number, with a point in any locale.
#define CLIENT_REAL_SIZE 64
void
client_print_real (double number, char text[CLIENT_REAL_SIZE]);

//  Returns true if the value of a finished future is MessagePack.
bool
future_is_encoded (const zgrid_future_t *self);

//  Returns true if a client that is closing should wait for one of its futures. `with_abandoned` includes
//  the requests that only look for a lock or a job whose caller has given up.
bool
future_any_worth_waiting (const zgrid_client_t *client, bool with_abandoned);

//  Finishes an item of kind ITEM_OF_FUTURE. The entry points into the reply and is copied.
void
future_finish (zgrid_client_t *client, client_request_t *item, const zgrid_entry_t *entry, bytes_t error);

//  Starts a future with options of the protocol. status: an error in them, or ZGRID_OK. NULL without memory.
zgrid_future_t *
future_start (zgrid_client_t *client, record_t record, const options_t *options, uint32_t timeout_ms,
              int status);

//  Like future_start, with the record's own options and with item_set_order.
zgrid_future_t *
future_start_as (zgrid_client_t *client, record_t record, order_mode_t order, uint32_t timeout_ms,
                 int status);

//  Returns true if one of the client's first `count` futures is unfinished and keeps its order with others.
bool
future_any_earlier (const zgrid_client_t *client, uint64_t count);

//  Like future_start, with the caller's options.
zgrid_future_t *
future_make (zgrid_client_t *client, record_t record, const zgrid_options_t *given);

//  A finished future with a copy of the entry. NULL without memory.
zgrid_future_t *
future_known (zgrid_client_t *client, zgrid_entry_t entry);

//  Returns a future that sends nothing and ends after a delay. Returns NULL if out of memory, or if the
//  client is closing.
zgrid_future_t *
future_timer (zgrid_client_t *client, uint32_t delay_ms);

//  Its client, and its deadline.
zgrid_client_t *
future_client (const zgrid_future_t *self, uint64_t *until);

//  Ends an item without a reply. A lock or a job that may still be granted is tracked for some time, and
//  released if it was. The caller sweeps queues.
void
future_give_up (zgrid_client_t *client, client_request_t *item);

//  Ends futures at their deadline, and finds the next one.
void
future_expire (zgrid_client_t *client, uint64_t now);

//  Calls the functions of finished futures.
void
future_call_ready (zgrid_client_t *client);
static inline void
future_call (zgrid_client_t *client)
{
    if (!LIST_EMPTY (&client->ready))
        future_call_ready (client);
}

//  Ends all futures with this text, because another process gets their replies. Their functions are not
//  called yet.
void
future_disown (zgrid_client_t *client, const char *why);

//  Ends the futures that wait for a lock or take a job. The client gives back what they are still granted.
void
future_cancel_acquisitions (zgrid_client_t *client);

//  Ends all futures, because the client is destroyed.
void
future_abandon (zgrid_client_t *client);

//  True if the buffer for local reads cannot simply be emptied: it is too large to keep, or the key is a
//  result of the previous call.
static inline bool
near_needs_other_copy (const zgrid_client_t *self, zgrid_bytes_t key)
{
    const buf_t *copy = &self->copy;
    return copy->room > CLIENT_COPY_MAX || (uintptr_t) key.data - (uintptr_t) copy->data < copy->room;
}

//  Makes an entry of the result of a local read.
static inline void
near_fill (zgrid_entry_t *entry, const local_entry_t *found, const buf_t *copy, int64_t ttl_ms)
{
    bool has_value = found->status == ZGRID_OK;
    const char *data = !has_value ? NULL : found->size ? (const char *) copy->data + found->offset : "";
    *entry = (zgrid_entry_t) { found->status, has_value, { data, found->size }, 0, found->version,
                               ttl_ms,        NULL };
}

//  Returns true if no request is under way that a local read or call could overtake.
bool
near_is_quiet (const zgrid_client_t *self);

//  Local reads. True if the entry is filled.
bool
near_get (zgrid_client_t *self, bytes_t map, zgrid_bytes_t key, bool want_ttl, zgrid_entry_t *entry);

//  Executes a record locally. False: nothing was done, send it.
bool
near_call (zgrid_client_t *self, const record_t *record, zgrid_entry_t *entry);

//  Fills the entries that can be read locally and sets the others to ZGRID_TRYAGAIN; returns the number
//  filled. Keys may point into *stale; the caller clears it after encoding them.
size_t
near_mget (zgrid_client_t *self, bytes_t map, const zgrid_bytes_t *keys, size_t count, zgrid_entry_t *entries,
           buf_t *stale);

//  ------------------------------------------------------------------------------------------------
//  lock.c

#define ELECTION_MAP "elections"

//  Like zgrid_lock_acquire, but returns ZGRID_TIMEOUT at the deadline even during an outage.
int
lock_acquire_until (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    const zgrid_lock_options_t *options, uint64_t until);

//  Like zgrid_lock_release with a deadline, after which the release continues in the background.
int
lock_release_until (zgrid_lock_t *self, uint64_t until, bool interruptible);

//  Replaces a lock that has ended with a new one for the same name, which waits without a limit. It needs no
//  access to the client. Returns ZGRID_OK, or ZGRID_NOMEM, ZGRID_BUSY or ZGRID_UNAVAILABLE without a change.
int
lock_restart (zgrid_lock_t **self_p);

//  Returns true if the lock has ended and has nothing more to send.
bool
lock_has_finished (zgrid_lock_t *self);

#include "client_batch.h"
#include "client_near_cache.h"
#include "client_queue.h"
#include "client_retry.h"

#endif
