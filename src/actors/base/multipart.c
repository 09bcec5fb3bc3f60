//  multipart: see multipart.h.
//  SPDX-License-Identifier: MPL-2.0
#include "multipart.h"

#include <errno.h>

#include "inner_msg.h"

bool
multipart_receive (multipart_t *self, void *socket)
{
    multipart_close (self);
    for (;;) {
        zmq_msg_t spare;
        bool fits = self->count < MULTIPART_MAX;
        zmq_msg_t *message = fits ? &self->messages[self->count] : &spare;
        if (!inner_msg_take (socket, message)) {
            zmq_msg_close (message);
            return self->count > 0;
        }
        bool more = zmq_msg_more (message);
        if (fits) {
            self->frames[self->count] = bytes_of (zmq_msg_data (message), zmq_msg_size (message));
            self->messages_count = ++self->count;
        } else {
            self->overflow = true;
            zmq_msg_close (message);
        }
        if (!more)
            return true;
    }
}

void
multipart_close (multipart_t *self)
{
    for (size_t at = 0; at < self->messages_count; at++)
        zmq_msg_close (&self->messages[at]);
    self->count = self->messages_count = 0;
    self->overflow = false;
    self->address = NULL;
}

const char *
multipart_address (const multipart_t *self)
{
    return self->messages_count ? zmq_msg_gets (&self->messages[self->messages_count - 1], "Peer-Address")
                                : self->address;
}

//  A message must be completed: without memory its receiver gets an empty frame.
static void
s_make (zmq_msg_t *message, bytes_t bytes)
{
    if (zmq_msg_init_size (message, bytes.size) != 0)
        zmq_msg_init (message);
    else if (bytes.size)
        memcpy (zmq_msg_data (message), bytes.data, bytes.size);
}

//  Total size of the counted frames.
static uint64_t
s_large_bytes (const bytes_t *frames, size_t count)
{
    uint64_t sum = 0;
    for (size_t at = 0; at < count; at++)
        if (frames[at].size >= INFLIGHT_REPLIES_MIN)
            sum += frames[at].size;
    return sum;
}

int
multipart_send (void *socket, bytes_t head, const bytes_t *frames, size_t count, inflight_replies_t *large)
{
    uint64_t large_bytes = large ? s_large_bytes (frames, count) : 0;
    if (large_bytes && !inflight_replies_fits (large, head, large_bytes))
        return EAGAIN;
    zmq_msg_t message;
    int code = 0;
    if (head.size > 0) {
        s_make (&message, head);
        code = inner_msg_put (socket, &message, count > 0);
    }
    //  Only the first frame can be refused: the socket accepts the rest of a message
    for (size_t at = 0; at < count && code == 0; at++) {
        bool counted = large && frames[at].size >= INFLIGHT_REPLIES_MIN
                       && inflight_replies_message (large, head, frames[at], &message);
        if (!counted)
            s_make (&message, frames[at]);
        code = inner_msg_put (socket, &message, at + 1 < count);
    }
    return code;
}
