//  czmq_actor: common code for the actors of zgrid_czmq.h, whose pipes belong to the host program.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CZMQ_ACTOR_H_INCLUDED
#define CZMQ_ACTOR_H_INCLUDED

#include <czmq.h>

#include "base/buf.h"

//  Setting zsys_interrupted wakes no thread, so blocking calls check it at this interval.
#define CZMQ_INTERRUPT_MS 50

static inline bool
czmq_interrupted (void)
{
    return __atomic_load_n (&zsys_interrupted, __ATOMIC_RELAXED);
}

//  A missing frame counts as empty.
static inline bytes_t
czmq_bytes (zframe_t *frame)
{
    return frame ? bytes_of (zframe_data (frame), zframe_size (frame)) : bytes_str ("");
}

//  Like zactor_new, but the thread blocks all signals, and a lack of resources returns NULL and sets errno.
zactor_t *
czmq_actor_new (zactor_fn *run, void *args);

//  An actor calls these in this order: before its first signal, after $TERM, and just before it returns. They
//  block signals in its thread, enlarge its pipe, and delay the program's exit while it is stopping.
void
czmq_actor_begin (zsock_t *pipe);
void
czmq_actor_stopping (void);
void
czmq_actor_end (void);

//  Returns true once the program has called exit.
bool
czmq_actor_is_exiting (void);

//  Waits until the pipe has room. Returns false after the timeout, or if the program is exiting.
bool
czmq_actor_await_room (zsock_t *pipe, int timeout_ms);

//  Like zsock_send, but a wait for room ends when the program exits. All later messages are then dropped.
void
czmq_actor_send (zsock_t *pipe, const char *picture, ...);

//  The same for frames that are only bytes. It builds no zmsg_t, which matters for a message per row.
void
czmq_actor_send_frames (zsock_t *pipe, const bytes_t *frames, size_t count);

//  Returns the next message, or NULL if none has arrived.
zmsg_t *
czmq_actor_receive (void *pipe);

//  Waits for a message or for a readable descriptor. Ignores a NULL pipe, and a descriptor of -1.
//  Returns false if the program is exiting and the pipe is empty. The actor must then end without $TERM.
bool
czmq_actor_wait (void *pipe, int descriptor, int timeout_ms);

#endif
