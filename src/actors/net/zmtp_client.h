//  zmtp_client: a DEALER's connection to a port of another member, on a plain socket that its actor's thread
//  reads and writes. A libzmq socket would pass each message to another thread. The client resolves the host
//  name without blocking, and reconnects with exponential backoff. Queued messages are lost with a
//  connection.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZMTP_CLIENT_H_INCLUDED
#define ZMTP_CLIENT_H_INCLUDED

#include "base/text/endpoint.h"
#include "actors/base/poller.h"
#include "protocol/zmtp/zmtp_slices.h"

#define ZMTP_CLIENT_BACKOFF_MS 50
#define ZMTP_CLIENT_BACKOFF_MAX_MS 500
#define ZMTP_CLIENT_HANDSHAKE_MS 3000

typedef struct zmtp_client zmtp_client_t;

typedef struct {
    poll_source_t *source; // Has only the connections of clients. Not owned
    void *owner;
    zmtp_limits_t limits; // output_max also bounds the queue, but a single message is always accepted
    uint64_t stuck;       // Timeout for unacknowledged data in milliseconds; see keepalive_member
    uint64_t *refused;    // Counts handshakes that failed because of keys; may be NULL
} zmtp_client_config_t;

typedef enum { ZMTP_CLIENT_CLOSED, ZMTP_CLIENT_OPENING, ZMTP_CLIENT_OPEN } zmtp_client_state_t;

//  The client starts out closed. NULL: out of memory.
zmtp_client_t *
zmtp_client_new (const endpoint_t *endpoint, const zmtp_client_config_t *config);

//  Accepts NULL.
void
zmtp_client_destroy (zmtp_client_t **self_p);

//  Closes a connection whose handshake has timed out, and starts the next attempt if the backoff has passed.
//  keys: not owned; NULL: no encryption. alternates: every other attempt is made without the keys. Returns
//  the time at which to call again; UINT64_MAX: the connection is open.
uint64_t
zmtp_client_connect (zmtp_client_t *self, const curve_config_t *keys, bool alternates, uint64_t now);

//  Closes the connection, if there is one, and shortens the backoff before the next attempt.
void
zmtp_client_restart (zmtp_client_t *self);

//  Closes the connection, and discards what the kernel has not delivered yet.
void
zmtp_client_reset (zmtp_client_t *self);

//  True if the connection is open, but the other end does not acknowledge or accept data.
bool
zmtp_client_is_stuck (const zmtp_client_t *self);

//  For use after a network outage, when TCP or this client may wait for seconds before trying again. Unless
//  the connection works, this resets it and shortens the backoff, and returns true.
bool
zmtp_client_end_backoff (zmtp_client_t *self);

//  The bytes that were queued on this connection, and those that the other machine has acknowledged. Both are
//  0 unless it is open.
void
zmtp_client_count_output (const zmtp_client_t *self, uint64_t *queued_p, uint64_t *delivered_p);

zmtp_client_state_t
zmtp_client_state (const zmtp_client_t *self);

void *
zmtp_client_owner (const zmtp_client_t *self);

//  Handles the events of the source's next client, and returns it; NULL: none has any. The caller must then
//  call zmtp_client_receive until it returns 0.
zmtp_client_t *
zmtp_client_next (poll_source_t *source);

//  As zmtp_conn_take; the frames stay valid until the next call. 0: there is no complete message.
size_t
zmtp_client_receive (zmtp_client_t *self, bytes_t *frames, size_t capacity);

//  Queues a message until zmtp_client_flush. False: the connection is not open, or the queue is full.
bool
zmtp_client_send (zmtp_client_t *self, const bytes_t *frames, size_t count);

//  Lets large messages travel in slices until the connection ends, in both directions. The server must be a
//  storage actor. Has no effect unless the connection is open.
void
zmtp_client_use_slices (zmtp_client_t *self);

bool
zmtp_client_uses_slices (const zmtp_client_t *self);

//  Like zmtp_client_send, on a connection that uses slices, for a message that later ones may pass. If it
//  succeeds, it takes over `memory`, which holds the last frame.
bool
zmtp_client_send_large (zmtp_client_t *self, const bytes_t *frames, size_t count, buf_t *memory);

//  True while a large message is being sent or received in slices.
bool
zmtp_client_is_slicing (const zmtp_client_t *self);

//  Asks the server of an open connection for progress reports (zmtp.h).
void
zmtp_client_ask_for_progress (zmtp_client_t *self);

//  The signs of a transfer that have been seen since the last call.
enum {
    ZMTP_CLIENT_REPORTED = 1,  // The server has sent a progress report
    ZMTP_CLIENT_RECEIVING = 2, // A part of a message has arrived,
    ZMTP_CLIENT_CONTINUED = 4, // and no message has been completed
    ZMTP_CLIENT_SENDING = 8    // The socket has accepted a part of a backlog
};
unsigned
zmtp_client_take_progress (zmtp_client_t *self);

//  Writes what the socket accepts. The rest is written by zmtp_client_next.
void
zmtp_client_flush (zmtp_client_t *self);

//  True if nothing is queued.
bool
zmtp_client_is_idle (const zmtp_client_t *self);

#endif
