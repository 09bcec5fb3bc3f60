//  zmtp: the protocol of ZeroMQ sockets over a stream, ZMTP 3 (RFC 23) with the mechanisms NULL and CURVE,
//  PLAIN (RFC 24) if the stream is encrypted, and ZMTP 2 (RFC 15) of libzmq 3.2. Both ends: a server that
//  behaves as a ROUTER, and to a SUB as an XPUB if it may, and a client that behaves as a DEALER. Bytes in,
//  bytes out; no sockets.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZMTP_H_INCLUDED
#define ZMTP_H_INCLUDED

#include "base/buf.h"
#include "curve.h"

#define ZMTP_FIRST_BYTE 0xff    // Of every client; no command of Redis and no HTTP request begins with it
#define ZMTP_HANDSHAKE_MAX 2048 // Bytes of a peer before the connection is open
#define ZMTP_MEMBER_MARK_SIZE 2 // Bytes that zmtp_has_member_mark needs

//  Errors that a client reports to its user
#define ZMTP_WANTS_KEY "the server requires authentication with a key"
#define ZMTP_REFUSED_KEY "the server does not recognize this key"

typedef enum {
    ZMTP_FAILURE_OTHER,
    ZMTP_FAILURE_KEY,        // The server wants a key, or does not know this one
    ZMTP_FAILURE_SOCKET_TYPE // The other end is a kind of socket that cannot talk to this one
} zmtp_failure_t;

typedef struct {
    bool server;
    enum { ZMTP_SIGNATURE, ZMTP_MECHANISM, ZMTP_READY, ZMTP_OLD_TYPE, ZMTP_OLD_IDENTITY, ZMTP_OPEN } state;
    bool greeted;
    bool sealed;    // Frames are encrypted
    bool covered;   // The whole stream is, by TLS: a client may name its user by PLAIN
    bool plain;     // It does
    bool takes_sub; // Server: the client may be a SUB
    bool is_sub;    // It is one
    bool is_xsub;   // It is an XSUB, and so probably a proxy
    bool only_sub;  // Server: the client must be a SUB or XSUB, and is_sub is set from the start
    bool claims_member; // Server: the client says that it is a member of the cluster
    bool wants_progress; // Server: the client has asked for progress reports
    bool has_progress;   // Client: a progress report has arrived. The owner clears it
    bool has_upload;     // The same for a report that an upload on this connection is arriving
    uint8_t failure;     // The zmtp_failure_t of a handshake that has failed
    curve_t *curve; // Keys, or NULL; belongs to the owner
} zmtp_t;

//  The client speaks first: adds its greeting to `out`. curve: a new one, or NULL for no encryption.
void
zmtp_connect (zmtp_t *self, curve_t *curve, buf_t *out);

//  The same for a connection to another member. If it has no key to show that, it says so in its READY.
void
zmtp_connect_as_member (zmtp_t *self, curve_t *curve, buf_t *out);

//  True if these first bytes come from zmtp_connect_as_member, which marks the padding of the signature.
//  ZMTP gives that padding no meaning. Anybody can send the mark, so it must not grant any
//  permission.
bool
zmtp_has_member_mark (bytes_t first);

//  Server: the public key that the client of an open connection has proven to own. NULL: none.
const uint8_t *
zmtp_user (const zmtp_t *self);

//  Handles part of the handshake: the first bytes not consumed yet. Returns how many it consumed; 0: more are
//  needed. Adds the bytes to send to `out`. fault: why the connection must end; else NULL.
size_t
zmtp_handshake (zmtp_t *self, bytes_t input, buf_t *out, const char **fault);

//  Client, inside TLS: adds a whole PLAIN handshake that asks for the server's CURVE public key. The user
//  name and the secret have at most 255 bytes each.
void
zmtp_ask_server_key (bytes_t user, bytes_t secret, buf_t *out);

//  Finds that key in everything that the server has sent so far. False: more is needed, or see fault.
bool
zmtp_read_server_key (bytes_t input, uint8_t key[CURVE_KEY], const char **fault);

enum { ZMTP_MORE = 1, ZMTP_LONG = 2, ZMTP_COMMAND = 4 }; // Flags of a frame

typedef struct {
    size_t header; // Bytes in front of its body
    uint64_t size;
    bool more;    // Another frame of the same message follows
    bool command; // Of ZMTP itself
} zmtp_frame_t;

//  Reads the header of a frame. False: more bytes are needed.
static inline bool
zmtp_frame (bytes_t input, zmtp_frame_t *frame)
{
    unsigned flags = input.size ? input.data[0] : 0;
    *frame = (zmtp_frame_t) { flags & ZMTP_LONG ? 9 : 2, 0, flags & ZMTP_MORE, flags & ZMTP_COMMAND };
    if (input.size < frame->header)
        return false;
    for (size_t at = 1; at < frame->header; at++)
        frame->size = frame->size << 8 | input.data[at];
    return true;
}

//  If the connection is sealed: opens a complete frame in its place. `frame` is then the one inside; what
//  stands there now are plain frames, and a command that means nothing. False: the connection must end.
bool
zmtp_unseal (zmtp_t *self, uint8_t *data, zmtp_frame_t *frame);

//  Answers a command on an open connection. out NULL: without an answer, because too many were not read.
//  False: the peer ends the connection.
bool
zmtp_command (zmtp_t *self, bytes_t command, buf_t *out);

//  Progress reports tell a client that a late reply is delayed by a transfer, and is not lost. The client
//  asks for them once on an open connection, with a PING that has a certain context. The server then repeats
//  its PONG at this interval during a transfer. A ZeroMQ proxy answers only once.
//  A report has another context if the transfer is between members, and is not an upload from this client.
#define ZMTP_PROGRESS_MS 100
void
zmtp_ask_for_progress (zmtp_t *self, buf_t *out);
void
zmtp_report_progress (zmtp_t *self, bool is_upload, buf_t *out);

//  The server no longer waits for the client's READY to learn whether it is a SUB: it is none. True if there
//  is something to send.
bool
zmtp_go_first (zmtp_t *self, buf_t *out);

//  On an open connection: tells the peer why it ends.
void
zmtp_write_error (zmtp_t *self, const char *reason, buf_t *out);

//  Adds a frame's header; the body follows it.
void
zmtp_write_header (buf_t *out, uint64_t size, bool more);

//  Adds a message.
void
zmtp_write (buf_t *out, const bytes_t *frames, size_t count);

#define ZMTP_SEALED_MORE (CURVE_SEAL + 9) // Bytes by which a sealed frame is longer than its content, at most

//  The same for a connection that is sealed.
void
zmtp_write_sealed (zmtp_t *self, buf_t *out, const bytes_t *frames, size_t count);

#endif
