//  router_pubsub: forwards PUBLISH, CHANNELS, NUMSUB and NUMPAT to the pubsub actor, and its replies. A
//  turn's records are sent together; forward.h identifies the records by number.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"
#include "host/context.h"
#include "monitoring/statistics/visibility.h"
#include "protocol/publication.h"

#define S_DEADLINE_MS 5000
#define S_FULL "the publish queue is full"
#define S_MARK "r" // All replies go to the router

//  PUBLISH and NUMSUB return the numbers of subscribers of the channels that they name.
static bool
s_may_count (const router_t *self, const user_t *user, const request_t *request)
{
    if (request->op == OP_PUBLISH)
        return visibility_of_channel (user, self->redis_map, request->key);
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t count;
    if (request->op != OP_NUMSUB || request->value.kind != VALUE_TREE || !mp_array (&reader, &count))
        return true;
    for (bytes_t channel; count && mp_bytes (&reader, &channel); count--)
        if (!visibility_of_channel (user, self->redis_map, channel))
            return false;
    return true;
}

void
router_pubsub_add (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request,
                   const options_t *options)
{
    value_t value = request->value;
    if (!self->pubsub) {
        router_refuse_in_group (self, group, request->id, ZGRID_UNAVAILABLE,
                                "this member does not accept subscribers");
        return;
    }
    if (arrival->user && !s_may_count (self, arrival->user, request)) {
        router_refuse_in_group (
            self, group, request->id, ZGRID_DENIED,
            "a keyspace channel names a key, so the user must be allowed to read its map");
        return;
    }
    if (value.kind == VALUE_ATTACHED) {
        if ((uint64_t) value.integer >= arrival->attachment_count) {
            self->counters.malformed++;
            router_refuse_in_group (self, group, request->id, ZGRID_MALFORMED, "no such attachment");
            return;
        }
        value = value_bytes (arrival->attachments[value.integer]);
    }
    uint64_t within = (options->given & OPT_deadline) && options->deadline < S_DEADLINE_MS ? options->deadline
                                                                                           : S_DEADLINE_MS;
    if (request->op == OP_RELEASE) // Later messages of its connection must not overtake it
        within += PUBLICATION_WAIT_MS;
    bool writes = op_info (request->op)->writes;
    uint64_t number = forward_outside (self->forward, group, request, within, writes, self->now);
    if (number == 0)
        return;
    buf_t *body = &self->pubsub_body;
    size_t before = body->size;
    if (before == 0)
        wire_begin (body);
    wire_request (body, number, (op_t) request->op, request->map, request->has_key ? &request->key : NULL,
                  &value, NULL);
    if (body->failed) {
        body->size = before;
        body->failed = false;
        router_give_busy (self, number, S_FULL);
    }
}

void
router_pubsub_send (router_t *self)
{
    buf_t *body = &self->pubsub_body;
    mp_reader_t reader;
    request_t request;
    bytes_t frame = buf_bytes (body);
    if (body->size <= WIRE_SIGNATURE_SIZE)
        ;
    else if (multipart_send (self->pubsub, bytes_str (S_MARK), &frame, 1, NULL) == 0)
        self->counters.forwarded++;
    else if (wire_open (frame, &reader))
        while (wire_next_request (&reader, &request) == WIRE_RECORD)
            router_give_busy (self, request.id, S_FULL);
    buf_reset (body);
}

bool
router_receive_pubsub (router_t *self)
{
    multipart_t *in = &self->frames;
    mp_reader_t reader;
    reply_t reply;
    multipart_close (in);
    if (!self->pubsub || !multipart_receive (in, self->pubsub))
        return false;
    if (in->count != 2 || !wire_open (in->frames[1], &reader))
        return true;
    const uint8_t *start = reader.at;
    while (wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        forward_give (self->forward, reply.id, bytes_of (start, (size_t) (reader.at - start)), self->now);
        start = reader.at;
    }
    return true;
}

bool
router_pubsub_join (router_t *self, const char *inproc)
{
    if (!inproc)
        return true;
    //  A full send queue makes the reply BUSY. The number of records in flight limits the replies
    self->pubsub = sock_new_connected (ZMQ_DEALER, inproc, (int) self->queue_max, 0);
    return self->pubsub != NULL;
}

void
router_pubsub_leave (router_t *self)
{
    sock_close (&self->pubsub);
    buf_clear (&self->pubsub_body);
}
