//  client_socket: where clients connect: over TCP and ipc (zmtp_server.h), and with a ROUTER socket over
//  inproc. With backpressure, statistics and checks of messages. Used by the router and by storage actors.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_SOCKET_H_INCLUDED
#define CLIENT_SOCKET_H_INCLUDED

#include <czmq.h>

#include "audit_log.h"
#include "router/clients/backpressure.h"
#include "actors/net/conn_queue.h"
#include "actors/net/conn_table.h"
#include "actors/base/denial_log.h"
#include "actors/base/multipart.h"
#include "actors/base/poller.h"
#include "cluster/view/lease.h"
#include "monitoring/statistics/client_stats.h"
#include "protocol/security/permission.h"
#include "monitoring/statistics/stats_table.h"
#include "host/security/keyring.h"
#include "host/security/tls.h"
#include "protocol/origin.h"
#include "protocol/zmtp/curve.h"
#include "protocol/zmtp/proxy_route.h"

typedef struct {
    backpressure_config_t flow;
    int sndhwm, rcvhwm;        // Queue lengths in messages, per connection
    uint64_t large_max;        // Bytes of large replies in flight, per connection
    int64_t frame_max;         // Bytes
    bool serves_members;       // Other members forward requests to it, which frame_max does not limit
    int linger;                // Milliseconds for sending queued replies when it is closed
    uint32_t client_stats_max; // Clients with their own statistics; 0: none
    const char *door;          // Its name in the table `clients`. Not owned
    const bytes_t *cluster;    // The cluster's current ID, which is empty while unknown. Not owned
    const lease_t *lease;      // The member's lease; NULL: it needs none. Not owned
    conn_table_t *table;       // Lists its connections over TCP and ipc. NULL: none does. Not owned
    conn_queue_t *redis, *http, *subs; // Take the connections of other clients (zmtp_server.h)
    bool serves_probes; // There is no separate HTTP port, so health probes arrive here
    conn_queue_t *shared; // This and `lane` as in zmtp_server_config_t
    uint32_t lane;
    const curve_config_t *curve;             // Keys of the server; NULL: no encryption. Not owned
    keyring_t *keyring;                      // Keys and rights of users; NULL: there are no keys. Not owned
    denial_log_t *denials;                   // Then. Not owned
    audit_log_t *audit;                      // NULL: actions are not logged. Not owned
    log_fn_t logger;                         // For discarded messages; its function may be NULL
    //  Called when a TCP or IPC connection has ended, but not during client_socket_destroy. May be NULL.
    void (*closed) (void *arg, bytes_t route);
    void *closed_arg;
    //  As in zmtp_server_config_t. May be NULL.
    void (*arriving) (void *arg, size_t size, size_t arrived);
    void *arriving_arg;
} client_socket_config_t;

typedef struct client_socket client_socket_t;

#define CLIENT_SOCKET_ENDPOINTS_MAX 4

//  Binds to the endpoints (NULL ones are ignored). NULL: failed, see why. The caller owns it.
//  counters: the owner's statistics; not owned.
client_socket_t *
client_socket_new (const client_socket_config_t *config, const char *const *endpoints, size_t count,
                   stats_t *counters, buf_t *why);

//  Unbinds and closes. Accepts NULL.
void
client_socket_destroy (client_socket_t **self_p);

void *
client_socket_socket (client_socket_t *self);

//  The TLS certificates in use, valid until the next call of another function. NULL: there are no keys.
const certificate_t *
    client_socket_certificate (const client_socket_t *self);

//  Ready when there may be a message over TCP or ipc.
poll_source_t *
client_socket_source (client_socket_t *self);

//  The bound form of a configured endpoint, with the real port; "" if that was NULL. Valid until the client
//  socket is destroyed.
const char *
client_socket_endpoint (const client_socket_t *self, size_t which);

//  The statistics of a client, valid until the next message is received. NULL: there are none.
const client_stat_t *
client_socket_find (client_socket_t *self, bytes_t route);

//  A received message.
typedef struct {
    bytes_t route;           // Routing ID, including those of proxies (protocol/zmtp/proxy_route.h)
    const client_stat_t *sender; // NULL: unknown
    const bytes_t *envelope; // Frames to be returned before a reply
    size_t envelope_count;
    bytes_t body;
    const bytes_t *attachments;
    size_t attachment_count;
    mp_reader_t records;      // After the signature
    const request_t *requests; // These three instead of a body, as in request_batch_t
    size_t request_count;
    const options_t *options;
    bool busy;          // The client does not read replies: reply BUSY to each record
    bool first;         // The first message of a connection
    const user_t *user; // The sender; NULL: the node has no keys
    struct in_place *spanning; // See request_batch_t
    client_socket_t *socket;   // Where it was received, or NULL if it comes from this process
} client_msg_t;

//  An origin_fn whose arg is the client_msg_t that is being handled.
bytes_t
client_msg_origin (const void *arg, bytes_t claimed, origin_room_t *room);

typedef enum {
    CLIENT_SOCKET_EMPTY, // There was no message
    CLIENT_SOCKET_JUNK,  // An invalid message, handled and counted
    CLIENT_SOCKET_TAKEN  // arrival is set; valid until the next call
} client_socket_step_t;

//  Receives a message without blocking. plain: over TCP or ipc, else from the
//  socket.
client_socket_step_t
client_socket_receive (client_socket_t *self, bool plain, client_msg_t *arrival, uint64_t now);

//  True if the next message is complete, and of the same connection as the last one, which stays valid.
bool
client_socket_has_more (client_socket_t *self);

//  True if nothing has arrived behind the last message on its connection. Otherwise the next
//  client_socket_receive may close that connection for an oversized frame before the message is answered.
bool
client_socket_is_consumed (client_socket_t *self);

//  Sends a reply with some records; queues it, or drops and counts it, if the client is slow. frames: body
//  and attachments; envelope is sent before them.
void
client_socket_reply (client_socket_t *self, bytes_t route, const bytes_t *envelope, size_t envelope_count,
                     const bytes_t *frames, size_t count, uint64_t records, uint64_t now);

//  True if the client is a router that reads slices (protocol/zmtp/zmtp_slices.h).
bool
client_socket_uses_slices (const client_socket_t *self, bytes_t route);

//  Like client_socket_reply, for such a client and a large body that later replies may pass. `memory` holds
//  the body, and may be taken over.
void
client_socket_reply_large (client_socket_t *self, bytes_t route, const bytes_t *envelope,
                           size_t envelope_count, bytes_t body, buf_t *memory, uint64_t records,
                           uint64_t now);

//  Sends a push (a backpressure_send_fn; arg is the client socket): never queued, BACKPRESSURE_FULL if the
//  client accepts nothing.
backpressure_sent_t
client_socket_push (void *arg, bytes_t route, const bytes_t *frames, size_t count);

//  Returns true if a client's user currently has these rights over a map or channel.
bool
    client_socket_may (client_socket_t *self, bytes_t route, uint32_t rights, bytes_t name);

//  Looks up a user while a message is being handled, on a node with keys. Returns NULL if there is none.
const user_t *
client_socket_find_user (const client_socket_t *self, bytes_t name);

//  Changes whenever the users have been reloaded.
uint64_t
    client_socket_users_version (client_socket_t *self);

//  True if the users have been reloaded since the last call. It must not be called while a message is being
//  handled, because that refers to its user.
bool
client_socket_has_new_users (client_socket_t *self);

//  A permission_fn whose arg is the client socket. Requests of closed connections are allowed, because they
//  end in another way.
bool
client_socket_permits (void *arg, bytes_t route, uint32_t rights, bytes_t name, denial_t *denial);

//  For statistics: the number of records in the last message.
void
client_socket_records (client_socket_t *self, uint64_t records);

//  For statistics: treats an earlier message of this turn, which had this sender, as the last one.
void
client_socket_select (client_socket_t *self, const client_stat_t *sender);

//  Changes a client's number of requests in flight.
void
client_socket_flight (client_socket_t *self, bytes_t route, int64_t change);

//  Adds the rows of the table `clients`, with what it counts of each client. False without memory.
bool
client_socket_report (client_socket_t *self, stats_table_t *rows, uint64_t now);

//  As zmtp_server_close_silent.
void
client_socket_close_silent (client_socket_t *self, bool closes);

//  Retries sending queued replies. Returns as backpressure_next.
uint64_t
client_socket_turn (client_socket_t *self, uint64_t now);

//  True if, since the last call, a connection has closed that may have had requests in flight.
bool
client_socket_has_lost_client (client_socket_t *self);

//  False if that connection has closed; arg is the client socket. libzmq does not tell over inproc.
bool
client_socket_is_connected (void *arg, bytes_t route);

//  True if replies leave only with the next turn.
bool
client_socket_wants_turn (const client_socket_t *self);

//  True if no reply is queued.
bool
client_socket_is_idle (const client_socket_t *self);

//  Logs a request of the last received message that is audited. Requests from inside the process are not
//  logged, because the gateway logs its own commands. Neither are those that another member has forwarded.
void
    client_socket_audit (void *client_socket, const request_t *request);

//  As zmtp_server_relay_progress.
void
client_socket_relay_progress (client_socket_t *self);

//  From now on, the client gets the push LARGE before each large reply. Has no effect behind a proxy.
void
client_socket_announce (client_socket_t *self, bytes_t route);

#endif
