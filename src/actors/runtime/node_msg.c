//  node_msg: see node_msg.h. A message has a head, a MessagePack array of numbers, and four frames of bytes.
//  SPDX-License-Identifier: MPL-2.0
#include "node_msg.h"

#include "host/context.h"

#define S_NUMBERS 12
#define S_FRAMES 5

bool
node_msg_send (void *handle, const bytes_t *route, const node_msg_t *message)
{
    buf_t head = BUF_INIT;
    wire_add_array (&head, S_NUMBERS);
    wire_add_uint (&head, message->kind);
    wire_add_uint (&head, message->index);
    wire_add_uint (&head, message->what);
    wire_add_uint (&head, message->partition);
    wire_add_uint (&head, message->epoch);
    wire_add_uint (&head, message->node);
    wire_add_uint (&head, message->number);
    wire_add_uint (&head, message->hello_pairs);
    wire_add_uint (&head, message->state);
    wire_add_uint (&head, message->entries);
    wire_add_uint (&head, message->bytes);
    wire_add_uint (&head, message->total);
    bytes_t frames[S_FRAMES] = { buf_bytes (&head), message->view, message->hello, message->routes,
                                 message->record };
    bytes_t none = bytes_of (NULL, 0);
    bool sent = !head.failed && multipart_send (handle, route ? *route : none, frames, S_FRAMES, NULL) == 0;
    buf_clear (&head);
    return sent;
}

bool
node_msg_receive (void *handle, multipart_t *frames, bool routed, node_msg_t *message)
{
    *message = (node_msg_t) { .kind = 0 };
    if (!multipart_receive (frames, handle))
        return false;
    size_t first = routed ? 1 : 0;
    if (frames->count != first + S_FRAMES || frames->overflow)
        return true;
    const bytes_t *parts = frames->frames + first;
    mp_reader_t reader = mp_of (parts[0]);
    uint32_t count = 0;
    uint64_t numbers[S_NUMBERS] = { 0 };
    bool good = mp_array (&reader, &count) && count == S_NUMBERS;
    for (size_t at = 0; good && at < S_NUMBERS; at++)
        good = mp_uint (&reader, &numbers[at]);
    if (!good || numbers[0] < NODE_MSG_HERE || numbers[0] >= NODE_MSG_LIMIT)
        return true;
    *message = (node_msg_t) { .kind = (node_msg_kind_t) numbers[0],
                              .index = (uint32_t) numbers[1],
                              .what = (peer_type_t) numbers[2],
                              .partition = (uint32_t) numbers[3],
                              .epoch = numbers[4],
                              .node = numbers[5],
                              .number = numbers[6],
                              .hello_pairs = (uint32_t) numbers[7],
                              .state = (uint32_t) numbers[8],
                              .entries = numbers[9],
                              .bytes = numbers[10],
                              .total = numbers[11],
                              .view = parts[1],
                              .hello = parts[2],
                              .routes = parts[3],
                              .record = parts[4] };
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
