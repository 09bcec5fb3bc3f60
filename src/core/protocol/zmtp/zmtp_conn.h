//  zmtp_conn: the buffers of one ZMTP connection, at either end. It turns received bytes into messages, and
//  messages into bytes to send. Its owner reads and writes the socket.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZMTP_CONN_H_INCLUDED
#define ZMTP_CONN_H_INCLUDED

#include "zmtp.h"

typedef struct {
    uint64_t frame_max;   // Bytes of a received frame
    uint64_t message_max; // Bytes of a received message, including the headers of its frames
    uint64_t output_max;  // With more unsent bytes than this, a PING is not answered
} zmtp_limits_t;

//  The owner sets `peer`, and appends what it receives to `in` (zmtp_conn_received).
typedef struct {
    zmtp_t peer;
    buf_t in, out;
    size_t begin;   // Offset in `in` of the next message
    size_t scanned; // Offset in `in` of the first byte that has not been parsed
    size_t missing; // Bytes that the frame at `scanned` lacks; 0: its header is incomplete
    size_t frames;  // Frames of the next message that have been parsed
    bytes_t last;   // The last of those frames
    bool complete;  // All frames of the next message have been parsed
    size_t written; // Bytes of `out` that have been sent
} zmtp_conn_t;

typedef enum {
    ZMTP_CONN_COMPLETE,
    ZMTP_CONN_INCOMPLETE,
    ZMTP_CONN_TOO_LARGE, // The frame is not consumed, so the next call gives the same result
    ZMTP_CONN_FORGED,    // The frame cannot be decrypted
    ZMTP_CONN_ENDED      // The peer has sent ERROR
} zmtp_conn_step_t;

//  Frees the buffers and the keys. The connection is then all zero.
void
zmtp_conn_clear (zmtp_conn_t *self);

//  Records that the owner has stored `size` bytes after the end of `in`.
static inline void
zmtp_conn_received (zmtp_conn_t *self, size_t size)
{
    self->in.size += size;
    self->missing -= size < self->missing ? size : self->missing;
}

//  Continues the handshake until the input runs out or the connection is open. Returns why the connection
//  must end, or NULL.
const char *
zmtp_conn_handshake (zmtp_conn_t *self);

//  Parses up to the end of the next message, and answers commands on the way.
zmtp_conn_step_t
zmtp_conn_scan (zmtp_conn_t *self, const zmtp_limits_t *limits);

//  Consumes the message that zmtp_conn_scan has found. Stores at most `capacity` frames, which point into
//  `in`, and returns how many the message has.
size_t
zmtp_conn_take (zmtp_conn_t *self, bytes_t *frames, size_t capacity);

//  Consumes a single frame, for an owner that does not use the two functions above. If the frame is
//  incomplete and `missing` is not 0, `frame` is its header and `last` is the part that has arrived.
zmtp_conn_step_t
zmtp_conn_take_frame (zmtp_conn_t *self, const zmtp_limits_t *limits, zmtp_frame_t *frame);

//  Consumes all input without parsing it.
void
zmtp_conn_skip (zmtp_conn_t *self);

//  Removes consumed bytes from `in`, which invalidates the frames that were taken.
void
zmtp_conn_compact (zmtp_conn_t *self);

//  Appends a whole message to the output of an open connection. False: out of memory, and nothing was added.
bool
zmtp_conn_send (zmtp_conn_t *self, const bytes_t *frames, size_t count);

static inline size_t
zmtp_conn_unsent (const zmtp_conn_t *self)
{
    return self->out.size - self->written;
}

//  After a scan that found no complete message: true if a part of one has arrived.
static inline bool
zmtp_conn_has_partial (const zmtp_conn_t *self)
{
    return self->in.size > self->begin;
}

//  Records that `size` bytes from `written` on have been sent. An empty buffer larger than `keep` is freed.
void
zmtp_conn_wrote (zmtp_conn_t *self, size_t size, size_t keep);

#endif
