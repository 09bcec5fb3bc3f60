//  tcp_server: TCP connections on plain sockets (server.h), because only then does not reading a connection
//  stop its sender (doc/adr/0034). It transfers bytes between sockets and the connections of a protocol:
//  those of Redis clients, and HTTP.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TCP_SERVER_H_INCLUDED
#define TCP_SERVER_H_INCLUDED

#include "base/buf.h"
#include "conn_queue.h"
#include "conn_table.h"
#include "actors/base/denial_log.h"
#include "actors/base/poller.h"
#include "tcp_listen.h"

//  TCP_LAST: close the connection when all output is written. TCP_DEAD: close it now.
typedef enum { TCP_OPEN, TCP_LAST, TCP_DEAD } tcp_end_t;

//  The functions of a protocol. A service has the connections; they are pure logic.
typedef struct {
    const char *door; // Its name in the table `clients`
    bool has_pools;   // Its clients may connect long before their first request
    //  Clients that lack a required certificate pass the TLS handshake, so `open` must ask
    //  tcp_server_lacks_certificate.
    bool checks_certificates;
    //  address, local: "host:port", to be copied. sealed: it is encrypted. owner: returned by `ready`. NULL:
    //  out of memory.
    void *(*open) (void *service, const char *address, const char *local, bool sealed, void *owner);
    void (*close) (void *connection);
    //  Buffer for the next read from the socket; room 0: out of memory.
    uint8_t *(*room) (void *connection, size_t *room);
    //  Processes `size` bytes read into that buffer. It is also called with 0 if there was nothing to read,
    //  so that the protocol can free the buffer.
    void (*read) (void *connection, size_t size);
    //  Requests so far.
    uint64_t (*requests) (const void *connection);
    //  The client has closed its side.
    void (*finish) (void *connection);
    //  False: stop reading for now.
    bool (*wants) (const void *connection);
    //  Bytes to write, valid until the next call of any function; empty: none.
    bytes_t (*output) (const void *connection);
    void (*wrote) (void *connection, size_t size);
    tcp_end_t (*end) (const void *connection);
    //  True if it ends after an error, while more input may be arriving.
    bool (*refused) (const void *connection);
    //  False: stop reading from all connections for now.
    bool (*has_room) (const void *service);
    //  The owner of the next connection that has output or has ended; NULL: none.
    void *(*ready) (void *service);
    //  Counts a connection above the limit; returns the error that is sent to it.
    bytes_t (*refuse) (void *service);
    //  Counts a connection that is closed because limits.waiting_bytes is reached.
    void (*count_slow) (void *service);
} tcp_protocol_t;

typedef struct tcp_server tcp_server_t;

typedef struct {
    //  "tcp://HOST:PORT", HOST * for all addresses, PORT 0 or * for one chosen by the system; NULL: does not
    //  listen
    const char *endpoint;
    int backlog;                // Connections waiting to be accepted
    const conn_queue_t *passed; // Connections that the router has accepted; NULL: none. Not owned
    uint32_t lane; // This server's lane in `passed`
    conn_queue_t *shared;      // Deals the accepted connections out to several servers; NULL: they stay here
    _Atomic uint32_t *clients; // Counts the clients of those servers for clients_max; NULL: there is only one
    uint32_t clients_max;       // The process's descriptors may allow fewer
    conn_table_t *table;        // Lists the connections. NULL: none does. Not owned
    denial_log_t *denials;      // For failed handshakes. NULL: they are not logged. Not owned
} tcp_server_config_t;

//  Binds and listens. NULL: failed, see why. The caller owns it.
tcp_server_t *
    tcp_server_new (const tcp_protocol_t *protocol, const tcp_server_config_t *config, buf_t *why);
//  Closes all connections. Accepts NULL.
void
    tcp_server_destroy (tcp_server_t **self_p);

//  With keys: clients may speak TLS, which their first byte shows. Those that do not send it soon are
//  disconnected, unless the protocol has pools. To be called again after a change. The certificate must stay
//  until then.
void
    tcp_server_guard (tcp_server_t *self, const certificate_t *certificate);

//  "tcp://HOST:PORT" with the real port.
const char *
    tcp_server_endpoint (const tcp_server_t *self);
uint16_t
    tcp_server_port (const tcp_server_t *self);
//  The actual maximum number of clients.
uint32_t
    tcp_server_most (const tcp_server_t *self);

//  Ready when tcp_server_read has something to do.
poll_source_t *
    tcp_server_source (tcp_server_t *self);

//  Starts accepting connections for that service, which must outlive the server.
void
    tcp_server_open (tcp_server_t *self, void *service);
//  Makes the endpoint of an open server refuse new connections, or accept them again. Existing connections
//  and those that the router passes on are not affected. Returns NULL, or why it cannot listen yet.
const char *
    tcp_server_listen (tcp_server_t *self, bool listens);
//  Stops accepting and reading.
void
    tcp_server_close (tcp_server_t *self);

//  Handles the events that the actor's poller has found. now: milliseconds of the boot clock.
void
    tcp_server_read (tcp_server_t *self, uint64_t now);

//  Writes output, and closes connections that have ended. False: there was none.
bool
    tcp_server_write (tcp_server_t *self);

//  Resumes reading connections that were paused, if possible. Returns the milliseconds until the next call;
//  UINT64_MAX: after the next event.
uint64_t
    tcp_server_resume (tcp_server_t *self, uint64_t now);

//  As server_in_transit and server_reset, for the `owner` that tcp_protocol_t.open was given. They may
//  still be called during tcp_protocol_t.close.
uint64_t
    tcp_server_in_transit (void *owner);
void
    tcp_server_reset (void *owner);
//  True if the client had to present a TLS certificate, and did not.
bool
tcp_server_lacks_certificate (const void *owner);
//  The connection's ID in the table `clients`.
bytes_t
tcp_server_id (const void *owner);

//  True if no output is pending.
bool
    tcp_server_idle (const tcp_server_t *self);

#endif
