//  node_msg: see node_msg.h. A message is the structure itself, followed by a frame for each byte field.
//  SPDX-License-Identifier: MPL-2.0
#include "node_msg.h"

#include "host/context.h"

#define S_FRAMES 5

bool
node_msg_send (void *handle, const bytes_t *route, const node_msg_t *message)
{
    bytes_t frames[S_FRAMES] = { bytes_of (message, sizeof *message), message->view, message->hello,
                                 message->routes, message->record };
    return multipart_send (handle, route ? *route : bytes_of (NULL, 0), frames, S_FRAMES, NULL) == 0;
}

bool
node_msg_receive (void *handle, multipart_t *frames, bool routed, node_msg_t *message)
{
    *message = (node_msg_t) { .kind = 0 };
    if (!multipart_receive (frames, handle))
        return false;
    size_t first = routed ? 1 : 0;
    const bytes_t *parts = frames->frames + first;
    if (frames->count != first + S_FRAMES || frames->overflow || parts[0].size != sizeof *message)
        return true;
    memcpy (message, parts[0].data, sizeof *message);
    message->view = parts[1];
    message->hello = parts[2];
    message->routes = parts[3];
    message->record = parts[4];
    return true;
}

static void
s_request_view (beacon_link_t *self)
{
    node_msg_t here = { .kind = NODE_MSG_HERE, .index = self->index };
    self->view_lost = !node_msg_send (self->socket, NULL, &here);
}

bool
beacon_link_open (beacon_link_t *self, const char *inproc, uint32_t index, int hwm)
{
    *self = (beacon_link_t) { .socket = sock_new_connected (ZMQ_DEALER, inproc, hwm, hwm), .index = index };
    if (self->socket)
        s_request_view (self);
    return self->socket && !self->view_lost;
}

view_t *
beacon_link_decode_view (beacon_link_t *self, bytes_t encoded)
{
    const char *why;
    view_t *view = view_decode (encoded, &why);
    self->view_lost |= !view;
    return view;
}

void
beacon_link_confirm_view (beacon_link_t *self, uint64_t version)
{
    node_msg_t applied = { .kind = NODE_MSG_APPLIED, .index = self->index, .number = version };
    self->view_lost |= !node_msg_send (self->socket, NULL, &applied);
}

uint64_t
beacon_link_turn (beacon_link_t *self, uint64_t now)
{
    if (self->view_lost && now >= self->retry_at) {
        s_request_view (self);
        self->retry_at = now + BEACON_LINK_RETRY_MS;
    }
    return self->view_lost ? BEACON_LINK_RETRY_MS : UINT64_MAX;
}
