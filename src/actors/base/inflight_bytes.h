//  inflight_bytes: counts the bytes of messages that are queued elsewhere, in libzmq or at another actor.
//  Messages are not copied; libzmq calls back when one is closed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INFLIGHT_BYTES_H_INCLUDED
#define INFLIGHT_BYTES_H_INCLUDED

#include <zmq.h>

#include "base/buf.h"

typedef struct inflight_bytes inflight_bytes_t;

//  NULL without memory.
inflight_bytes_t *
    inflight_bytes_new (void);

//  Messages in flight stay valid. Accepts NULL.
void
    inflight_bytes_release (inflight_bytes_t **self_p);

//  Bytes in flight, plus INFLIGHT_BYTES_EACH for each message.
#define INFLIGHT_BYTES_EACH 256
uint64_t
    inflight_bytes_bytes (const inflight_bytes_t *self);

//  Counts the message until it is closed. False without memory: unchanged.
bool
    inflight_bytes_load (inflight_bytes_t *self, zmq_msg_t *message);

//  Converts a buffer into a message without copying; the buffer is then empty. False: out of memory, or the
//  buffer has failed.
bool
    inflight_bytes_message (buf_t *bytes, zmq_msg_t *message);

#endif
