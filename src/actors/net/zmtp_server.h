//  zmtp_server: TCP connections of ZeroMQ clients on plain sockets, read and written by their actor's thread:
//  a libzmq socket would pass each message to another thread and back. Behaves as a ROUTER to REQ and DEALER
//  sockets. Connections that speak another protocol are passed on, and so are those of SUB sockets, to a
//  server that behaves as an XPUB: it takes its connections from a queue, and may listen too.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZMTP_SERVER_H_INCLUDED
#define ZMTP_SERVER_H_INCLUDED

#include "router/clients/backpressure.h"
#include "conn_queue.h"
#include "conn_table.h"
#include "actors/base/denial_log.h"
#include "host/security/tls.h"
#include "actors/base/multipart.h"
#include "actors/base/poller.h"
#include "protocol/zmtp/zmtp.h"

typedef struct {
    uint64_t frame_max;   // Maximum size of a frame; clients that exceed it are disconnected
    uint64_t message_max; // The same for a message with all its frames
    uint64_t output_max;  // Limit of unsent bytes for one client; a single message is always allowed
    waiting_t *waiting;   // Unsent bytes for all clients of the process
    bool members;         // Connections of members may use the descriptors that clients leave (files.h)
    int linger;           // Milliseconds for sending queued replies when the server is destroyed
    bool only_subs;       // Its own endpoints accept only SUB and XSUB sockets
    bool yields;          // Only half of `waiting` may be used: the rest is kept for replies
    conn_table_t *table;  // Lists its connections. NULL: none does. Not owned
    const char *door;     // Their name there. Not owned
    bool counts;          // Their messages and bytes are counted there
    //  Where connections go that do not speak ZMTP. NULL: those of HTTP go with those of Redis, and those are
    //  closed. Not owned
    conn_queue_t *redis, *http;
    bool serves_probes; // HTTP clients are passed on even if they lack a required TLS certificate
    const curve_config_t *curve; // Keys of the server; NULL: no encryption. Not owned
    denial_log_t *denials;       // For failed handshakes. NULL: they are not logged. Not owned
    denial_log_t *mistakes;      // The same only for wrong socket types, if `denials` is NULL
    conn_queue_t *subs;    // Where the connections of SUB sockets go; NULL: they are refused. Not owned
    const conn_queue_t *from;    // Where connections come from; NULL: none do. Not owned
    //  Accepted connections are dealt out through this queue, and the server takes those in `lane`.
    //  NULL: it serves all that it accepts. Not together with `from`. Not owned
    conn_queue_t *shared;
    uint32_t lane;
    void (*gone) (void *arg, bytes_t route); // A connection has ended. NULL: nobody is told
    void *gone_arg;
    //  Called after an oversized frame. True keeps the connection open for outstanding replies: its input is
    //  discarded until the owner calls zmtp_server_refuse. NULL: it is closed immediately
    bool (*defers_close) (void *arg, bytes_t route);
    void *defers_close_arg;
    //  Tells whether a new connection is from a member, whose own limits may be higher. Only the ceilings
    //  apply to its frames. NULL: none is
    bool (*is_member) (void *arg, const zmtp_t *peer);
    void *is_member_arg;
    //  Called whenever more of a large message has arrived. May be NULL
    void (*arriving) (void *arg, size_t size, size_t arrived);
    void *arriving_arg;
    //  True if the owner is still working on requests of this connection, and can expect to answer them. The
    //  data of large ones may be on its way to other members, so their client gets progress reports. May be
    //  NULL
    bool (*is_working) (void *arg, bytes_t route);
    void *is_working_arg;
} zmtp_server_config_t;

typedef struct zmtp_server zmtp_server_t;

#define ZMTP_SERVER_ROUTE CONN_ID_SIZE // Bytes of a routing id

//  NULL without memory or descriptors. Counters are the owner's statistics; not owned.
zmtp_server_t *
zmtp_server_new (const zmtp_server_config_t *config, stats_t *counters);

//  Sends queued replies, for at most config.linger, and closes everything. Accepts NULL.
void
zmtp_server_destroy (zmtp_server_t **self_p);

//  Listens at one more endpoint. Returns it with the real address and port, which the caller frees; NULL:
//  failed, see why.
char *
zmtp_server_listen (zmtp_server_t *self, const char *endpoint, const char **why);

//  Lets clients speak TLS; the first byte inside it shows the protocol again. The certificate must stay until
//  the next call. NULL, as initially: no TLS.
void
zmtp_server_set_certificate (zmtp_server_t *self, const certificate_t *certificate);

//  A connection that sends nothing is closed, although it may belong to a pool, if this is set when it
//  arrives or when its time for a handshake ends.
void
zmtp_server_close_silent (zmtp_server_t *self, bool closes);

//  Says that a large reply is arriving from another member. Any request may be waiting for it or behind it,
//  so every client for which the owner is working gets the next progress report.
void
zmtp_server_relay_progress (zmtp_server_t *self);

//  Lets a connection get a notice before each large reply, for the option `announce`.
void
zmtp_server_announce (zmtp_server_t *self, bytes_t route);
bool
zmtp_server_announces (const zmtp_server_t *self, bytes_t route);

//  Ready when zmtp_server_receive has something to do.
poll_source_t *
zmtp_server_source (zmtp_server_t *self);

//  Receives a message: routing id, then its frames, valid until the next call. False: no more in this turn.
bool
zmtp_server_receive (zmtp_server_t *self, multipart_t *message, uint64_t now);

typedef enum { ZMTP_REST_NONE, ZMTP_REST_PART, ZMTP_REST_MESSAGE } zmtp_server_rest_t;

//  Tells what has arrived behind the last message on its connection. That message stays valid.
zmtp_server_rest_t
zmtp_server_rest (zmtp_server_t *self);

//  Stops reading a client's socket. Messages that were already read are still received.
void
zmtp_server_pause (zmtp_server_t *self, bytes_t route);
void
zmtp_server_resume_all (zmtp_server_t *self);

//  Sends a message without its routing id; it leaves with the next turn.
backpressure_sent_t
zmtp_server_send (zmtp_server_t *self, bytes_t route, const bytes_t *frames, size_t count);

//  The number of a connection among those that are open, from its routing id; and a message to the one with
//  that number.
static inline uint32_t
zmtp_server_place (bytes_t route)
{
    return conn_id_place (route.data);
}

backpressure_sent_t
zmtp_server_send_to (zmtp_server_t *self, uint32_t place, const bytes_t *frames, size_t count);

//  True if the client has said that it reads slices (protocol/zmtp/zmtp_slices.h). Only a server for members
//  takes part.
bool
zmtp_server_uses_slices (const zmtp_server_t *self, bytes_t route);

//  Queues a message for such a client, which later messages may pass. If it succeeds, it takes over `memory`,
//  which holds the last frame.
bool
zmtp_server_send_large (zmtp_server_t *self, bytes_t route, const bytes_t *frames, size_t count,
                        buf_t *memory);

bool
zmtp_server_is_connected (const zmtp_server_t *self, bytes_t route);

//  The bytes that have arrived on a connection; 0 if it has closed.
uint64_t
zmtp_server_received (const zmtp_server_t *self, bytes_t route);

//  Returns the other end of a connection and its address, or NULL and "" if it has closed.
const zmtp_t *
zmtp_server_peer (const zmtp_server_t *self, bytes_t route, const char **address_p);

//  The public key that the client has proven to own; NULL: none, or it has disconnected.
static inline const uint8_t *
zmtp_server_user (const zmtp_server_t *self, bytes_t route)
{
    const char *address;
    const zmtp_t *peer = zmtp_server_peer (self, route, &address);
    return peer ? zmtp_user (peer) : NULL;
}

//  Closes a connection at the end of this turn, and sends the client the reason unless that is NULL.
void
zmtp_server_refuse (zmtp_server_t *self, bytes_t route, const char *reason);

//  After a change of keys: closes the connections whose key is no longer valid.
void
zmtp_server_check_users (zmtp_server_t *self);

//  Closes the connections that may not stay. user: as zmtp_server_user.
void
zmtp_server_review (zmtp_server_t *self, bool (*stays) (void *arg, const uint8_t *user), void *arg);

//  Bytes that a client has not read yet, and that the system's buffers do not hold.
uint64_t
zmtp_server_unread (const zmtp_server_t *self, bytes_t route);

//  True if the limit for all clients is nearly reached, and this one has unsent replies.
bool
zmtp_server_refuses (zmtp_server_t *self, bytes_t route);

//  Writes queued replies, and closes connections that have timed out. Returns the milliseconds until the next
//  call; UINT64_MAX: after the next event.
uint64_t
zmtp_server_turn (zmtp_server_t *self, uint64_t now);

//  True if something was sent since the last turn.
bool
zmtp_server_wants_turn (const zmtp_server_t *self);

//  True if no reply is queued.
bool
zmtp_server_is_idle (const zmtp_server_t *self);

#endif
