//  inner_msg: see inner_msg.h.
//  SPDX-License-Identifier: MPL-2.0
#include "inner_msg.h"

#include <errno.h>

#include "base/tsan_annotate.h"
#include "host/context.h"
#include "poll_hint.h"

int
inner_msg_put (void *handle, zmq_msg_t *message, bool more)
{
    int sent;
    tsan_publish (zmq_msg_data (message));
    poll_hint_set (handle);
    do
        sent = zmq_msg_send (message, handle, ZMQ_DONTWAIT | (more ? ZMQ_SNDMORE : 0));
    while (sent < 0 && errno == EINTR);
    int code = sent < 0 ? errno : 0;
    if (code)
        zmq_msg_close (message);
    return code;
}

static bool
s_send_bytes (void *handle, bytes_t bytes)
{
    zmq_msg_t message;
    if (zmq_msg_init_size (&message, bytes.size) != 0)
        return false;
    if (bytes.size)
        memcpy (zmq_msg_data (&message), bytes.data, bytes.size);
    return inner_msg_put (handle, &message, true) == 0;
}

bool
inner_msg_send (void *handle, const bytes_t *route, bytes_t head, zmq_msg_t *body)
{
    zmq_msg_t none;
    if (!body) {
        zmq_msg_init (&none);
        body = &none;
    }
    //  Only the first frame can be refused: then nothing was sent
    bool begun = !route || s_send_bytes (handle, *route);
    if (begun && s_send_bytes (handle, head))
        return inner_msg_put (handle, body, false) == 0;
    zmq_msg_close (body);
    if (route && begun) { // No memory for the head: the message must be completed
        zmq_msg_init (&none);
        inner_msg_put (handle, &none, false);
    }
    return false;
}

bool
inner_msg_take (void *handle, zmq_msg_t *message)
{
    zmq_msg_init (message);
    if (!sock_receive (handle, message))
        return false;
    tsan_acquire (zmq_msg_data (message));
    return true;
}

bool
inner_msg_receive (void *handle, zmq_msg_t *route, void *head, size_t size, zmq_msg_t *body)
{
    zmq_msg_t first;
    memset (head, 0, size);
    zmq_msg_init (body);
    if (route && !inner_msg_take (handle, route))
        return false;
    if (route && !zmq_msg_more (route))
        return true;
    bool any = inner_msg_take (handle, &first);
    bool good = any && zmq_msg_size (&first) == size && zmq_msg_more (&first);
    if (good)
        memcpy (head, zmq_msg_data (&first), size);
    bool more = any && zmq_msg_more (&first);
    zmq_msg_close (&first);
    if (!any)
        return route != NULL;
    while (more) { // One more frame, unless the message is malformed
        zmq_msg_close (body);
        more = inner_msg_take (handle, body) && zmq_msg_more (body);
    }
    return true;
}
