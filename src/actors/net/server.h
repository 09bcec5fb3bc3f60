//  server: the sockets under zmtp_server and tcp_server. It accepts connections, detects TLS, reads, writes,
//  schedules handshakes, keeps deadlines and closes. It knows only the first bytes of the protocols, and has
//  no buffers.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SERVER_H_INCLUDED
#define SERVER_H_INCLUDED

#include "actors/base/denial_log.h"
#include "base/timer_heap.h"
#include "conn_table.h"
#include "handshakes.h"
#include "listeners.h"

//  A turn writes about this many bytes to one connection at most, and the next one continues. Otherwise a
//  client that reads a large value quickly would keep the thread until it has all of it.
#define SERVER_WRITE_MAX (2 << 20)

#define SERVER_HANDSHAKE_MS 3000 // The client's time for a handshake

typedef enum {
    SERVER_OPEN,     // Its handshake is complete, or it needs none
    SERVER_UNKNOWN,  // Its first byte has not arrived
    SERVER_GREETING, // Its handshake is cheap, so it is queued only after it has missed its deadline
    SERVER_SECURING  // Each step of its handshake is queued
} server_stage_t;

//  The first member of a protocol's connection.
typedef struct server_conn {
    poll_watch_t watch;
    tls_t *tls; // NULL: not encrypted by TLS
    bool was_reset; // The client has reset the connection
    bool is_silent; // It is kept open by server_keep_silent
    int family;     // Of the socket; 0: not needed so far
    heap_timer_t deadline;
    server_stage_t stage;
    handshake_t handshake;
    bool is_abandoned;    // The client gave up before its TLS handshake was answered
    bool is_opening;      // Its TLS handshake has started, and is not complete
    bool is_stalled;      // That handshake still lacks a part of the client's first message
    bool had_grace; // Its deadline was extended because of a burst
    uint64_t received;    // Bytes read so far
    uint64_t clock_since; // When the client's clock was last started or stopped
    uint64_t stopped_at;  // The deadline that it had when it was queued; 0: none
    TAILQ_ENTRY (server_conn) stalls;
    conn_entry_t entry;
} server_conn_t;

typedef struct {
    //  Set by the owner before server_open. None of the pointers is owned
    listeners_t listeners;
    conn_table_t *table;   // Lists the connections; may be NULL
    const char *door;      // Their name there
    bool counts;           // Their bytes are counted there
    denial_log_t *denials; // For failed handshakes; may be NULL
    bool has_curve;        // ZeroMQ clients may use CURVE
    bool checks_certificates; // The owner deals with clients that lack a required certificate
    //  Kept up to date by the owner
    const certificate_t *certificate; // NULL: no TLS
    uint64_t now;

    poll_source_t source;
    timer_heap_t deadlines;
    uint32_t count; // Connections
    handshakes_t handshakes;
    poll_watch_t handshakes_due; // Has no descriptor. It gives the handshakes a place among the ready watches
    bool works_on_handshakes;    // That place has been reached
    uint64_t tls_until_ns;       // No TLS handshake starts later in this turn; 0: none has started yet
    uint32_t opening;            // Connections with is_opening
    TAILQ_HEAD (, server_conn) stalled;
} server_base_t;

//  Results of reading and writing, besides a number of bytes. 0 means that the socket is not ready.
enum { SERVER_EOF = -1, SERVER_FAILED = -2 };

//  False: out of memory. To be closed either way, after all connections have been removed.
bool
server_open (server_base_t *self);
void
server_close (server_base_t *self);

//  Takes over the descriptor and TLS state of `from`. index: see conn_entry_init. False: out of memory.
bool
server_add (server_base_t *self, server_conn_t *conn, const moved_conn_t *from, uint32_t index);

//  Closes the connection, or gives its descriptor and TLS state to `to` unless that is NULL.
void
server_remove (server_base_t *self, server_conn_t *conn, moved_conn_t *to);

//  Accepts new connections, and returns the next one that has events. NULL: none has. The input of a
//  connection that is in a TLS or CURVE handshake is reported only when that has its turn (handshakes.h).
server_conn_t *
server_next (server_base_t *self, uint32_t *events);

//  Gives the client `ms` for its handshake. Until server_end_handshake, the deadline is postponed by the time
//  that the client's input waits for the server.
void
server_begin_handshake (server_base_t *self, server_conn_t *conn, uint64_t ms);
void
server_end_handshake (server_base_t *self, server_conn_t *conn);

//  Looks at the client's first byte. If that starts TLS, later calls look at the first byte inside TLS.
ssize_t
server_peek (server_base_t *self, server_conn_t *conn, uint8_t *first);

//  Call when a connection's deadline passes before its first byte. Pools connect long before they send
//  anything, so a limited number of such connections stay open. Returns false if it has to be closed.
bool
server_keep_silent (server_base_t *self, server_conn_t *conn);
//  Call when a connection has events. Returns true if it was kept silent, and so needs a new deadline.
bool
server_end_silence (server_conn_t *conn);

ssize_t
server_read (const server_base_t *self, server_conn_t *conn, void *data, size_t capacity);

//  After a result of 0, the next call must begin with the same bytes.
ssize_t
server_write (const server_base_t *self, server_conn_t *conn, bytes_t data);

//  Returns an upper bound for the written bytes that the client cannot read yet, or never will. Over TCP
//  these are the bytes that its machine has not acknowledged.
uint64_t
server_in_transit (server_conn_t *conn);

//  Makes closing the connection reset it, which discards the bytes in transit.
void
server_reset (const server_conn_t *conn);

//  Closing a socket with unread input resets the connection, and the client loses the last replies. So a
//  lingering close first shuts down the output, and then discards input until the client has closed too.
void
server_shut_down (server_conn_t *conn);
ssize_t
server_discard (const server_conn_t *conn);

//  at: a time of the boot clock; 0: no deadline.
void
server_set_deadline (server_base_t *self, server_conn_t *conn, uint64_t at);

//  Returns a connection whose deadline has passed; the caller must change the deadline or remove it.
server_conn_t *
server_expired (server_base_t *self);

//  Ends a turn. Returns the milliseconds until the next one; UINT64_MAX: after the next event.
uint64_t
server_turn (server_base_t *self);

#endif
