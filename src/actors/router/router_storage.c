//  router_storage: the router's access to the storage actors of this node. It executes requests on the
//  calling thread, and sends a message (storage_msg.h) when that is not possible.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include "actors/base/inflight_bytes.h"
#include "actors/base/inner_msg.h"
#include "host/context.h"

//  The requester of a body that forward.h or STATS has numbered.
typedef struct {
    uint8_t router, kind, actor;
    uint8_t number[sizeof (uint64_t)];
} s_requester_t;

static s_requester_t
s_requester (const router_t *self, uint8_t kind, uint32_t actor, uint64_t number)
{
    s_requester_t requester = { (uint8_t) self->index, kind, (uint8_t) actor, { 0 } };
    memcpy (requester.number, &number, sizeof number);
    return requester;
}

//  The socket needs no high-water mark, because router_send_to_storage counts the messages.
bool
router_connect_storages (router_t *self, const router_actor_args_t *given)
{
    bytes_t own = STORAGE_MSG_ID (given->index);
    void *socket = self->storages = sock_new (ZMQ_ROUTER);
    if (!socket)
        return false;
    sock_set (socket, ZMQ_SNDHWM, 0);
    sock_set (socket, ZMQ_RCVHWM, 0);
    bool connected = zmq_setsockopt (socket, ZMQ_ROUTING_ID, own.data, own.size) == 0;
    for (uint32_t actor = 0; connected && actor < given->actors; actor++) {
        bytes_t id = STORAGE_MSG_ID (actor);
        connected = zmq_setsockopt (socket, ZMQ_CONNECT_ROUTING_ID, id.data, id.size) == 0
                    && sock_connect (socket, given->storage_inprocs[actor]) == 0;
    }
    return connected;
}

execute_outcome_t
router_execute_at (router_t *self, uint32_t actor, bytes_t client, const client_msg_t *message,
                   const reply_route_t *back)
{
    //  It must not overtake the messages that the storage actor has not executed yet
    if (self->borrowed || self->directory->routers[self->index].queued[actor])
        return EXECUTE_BUSY;
    execute_outcome_t outcome = storage_actor_execute_for_router (self->directory->storages[actor], client,
                                                                  message, back, &self->output);
    if (outcome != EXECUTE_BUSY)
        self->unflushed |= UINT64_C (1) << actor;
    return outcome;
}

//  forward_t must not be called from here, so the reply waits in self->executed.
bool
router_execute_forwarded (void *arg, uint32_t actor, uint64_t mark, bytes_t body)
{
    router_t *self = arg;
    s_requester_t requester = s_requester (self, REQUESTER_FORWARD, actor, mark);
    bytes_t before = bytes_of (&requester, sizeof requester);
    reply_route_t back = { .way = REPLY_TO_ROUTER, .late = true, .before = &before, .before_count = 1 };
    client_msg_t message = { .body = body };
    wire_open (body, &message.records);
    execute_outcome_t outcome = router_execute_at (self, actor, bytes_of (NULL, 0), &message, &back);
    if (outcome == EXECUTE_ANSWERED)
        storage_reply_encode (
            &(storage_reply_t) { .before = &before, .before_count = 1, .body = self->output.frames[0] },
            &self->executed);
    return outcome != EXECUTE_BUSY;
}

bool
router_send_to_storage (router_t *self, uint32_t actor, uint8_t kind, uint64_t number, bytes_t body)
{
    _Atomic uint32_t *queued = &self->directory->routers[self->index].queued[actor];
    s_requester_t requester = s_requester (self, kind, actor, number);
    bytes_t frames[] = { bytes_of (&requester, sizeof requester), body };
    if (++*queued > self->queue_max
        || multipart_send (self->storages, STORAGE_MSG_ID (actor), frames, 2, NULL) != 0) {
        --*queued;
        return false;
    }
    self->counters.forwarded++;
    return true;
}

bool
router_hand_to_storage (router_t *self, uint32_t actor, uint64_t mark, buf_t *body)
{
    _Atomic uint32_t *queued = &self->directory->routers[self->index].queued[actor];
    s_requester_t requester = s_requester (self, REQUESTER_FORWARD, actor, mark);
    bytes_t id = STORAGE_MSG_ID (actor);
    zmq_msg_t frame;
    const bytes_t empty = bytes_of (NULL, 0);
    bool is_begun = ++*queued <= self->queue_max && inflight_bytes_message (body, &frame);
    if (is_begun && zmq_send (self->storages, id.data, id.size, ZMQ_SNDMORE | ZMQ_DONTWAIT) < 0) {
        zmq_msg_close (&frame);
        is_begun = false;
    }
    if (!is_begun
        || !inner_msg_send (self->storages, &empty, bytes_of (&requester, sizeof requester), &frame)) {
        --*queued;
        return false;
    }
    self->counters.forwarded++;
    return true;
}

static void
s_handle_numbered (router_t *self, const storage_reply_t *reply)
{
    s_requester_t requester;
    uint64_t number;
    memcpy (&requester, reply->before[0].data, sizeof requester);
    memcpy (&number, requester.number, sizeof number);
    if (requester.kind == REQUESTER_FORWARD)
        forward_receive (self->forward, number, reply->body, self->now);
    else {
        fan_in_receive (self->fan_in, number, requester.actor, reply->body);
        self->maintenance_due = true;
    }
}

static void
s_handle_held (router_t *self, const storage_reply_t *reply)
{
    bytes_t route = bytes_of (reply->before[0].data + 2, reply->before[0].size - 2);
    if (!reply->partial) {
        self->held--;
        client_socket_flight (self->clients, route, -1);
    }
    if (reply->before[0].data[1] == REQUESTER_SERIES)
        router_reply_singly (self, route, reply->body);
    else
        router_reply (self, route, reply->before + 1, reply->before_count - 1, &reply->body, 1,
                      reply->records);
}

void
router_handle_replies (router_t *self, bytes_t replies)
{
    mp_reader_t reader = mp_of (replies);
    bytes_t frames[1 + WIRE_ENVELOPE_MAX];
    storage_reply_t reply;
    while (storage_reply_decode (&reader, &reply, frames))
        if (reply.before[0].data[1] >= REQUESTER_FORWARD)
            s_handle_numbered (self, &reply);
        else
            s_handle_held (self, &reply);
}

bool
router_receive_storage (router_t *self)
{
    if (!multipart_receive (&self->frames, self->storages))
        return false;
    router_handle_replies (self, self->frames.frames[self->frames.count - 1]);
    return true;
}
