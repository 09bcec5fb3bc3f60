//  pubsub_release: RELEASE, by which a gateway hands over the messages of a commit (sequencer.h).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <zgrid_error.h>

#include "pubsub_impl.h"

//  Batches are per topic, so keeping the order across channels takes a ZeroMQ message for each change of
//  channel. Thousands of those at once would overflow the subscribers' queues.
#define S_CHANNEL_CHANGES_MAX 64

static void
s_reply (pubsub_t *self, bytes_t address, uint64_t request_id, unsigned status, const char *why)
{
    buf_reset (&self->body);
    wire_reply_error (&self->body, request_id, status, why);
    if (!self->body.failed)
        self->port.reply (self->port.arg, address, buf_bytes (&self->body));
}

static void
s_publish (void *arg, bytes_t messages, bytes_t address, uint64_t request_id)
{
    pubsub_t *self = arg;
    mp_reader_t reader = mp_of (messages);
    buf_t ignored_reply = BUF_INIT;
    uint32_t changes = 0;
    for (request_t message; wire_next_request (&reader, &message) == WIRE_RECORD;) {
        if (message.op != OP_PUBLISH)
            continue;
        uint64_t channel = hash_bytes (message.key);
        if (channel != self->released_channel && changes++ < S_CHANNEL_CHANGES_MAX)
            pubsub_flush (self);
        self->released_channel = channel;
        buf_reset (&ignored_reply);
        pubsub_answer (self, &message, &ignored_reply);
    }
    if (changes > S_CHANNEL_CHANGES_MAX)
        pubsub_flush (self);
    buf_clear (&ignored_reply);
    s_reply (self, address, request_id, ZGRID_OK, NULL);
}

void
pubsub_release (pubsub_t *self, const request_t *request, bytes_t address)
{
    publication_id_t id;
    bytes_t key = request->key;
    if (request->faulty || request->value.kind != VALUE_BYTES || !bytes_take (&key, &id, sizeof id))
        s_reply (self, address, request->id, ZGRID_MALFORMED, "RELEASE is internal; use PUBLISH");
    else if (!self->sequencer || id.serial == 0)
        s_publish (self, request->value.bytes, address, request->id);
    else if (!sequencer_release (self->sequencer, id.serial, request->value.bytes, address, request->id))
        s_reply (self, address, request->id, ZGRID_BUSY, "too many messages are waiting for earlier ones");
}

bytes_t
pubsub_member_topic (node_id_t member, char text[PUBSUB_MEMBER_TOPIC_SIZE])
{
    snprintf (text, PUBSUB_MEMBER_TOPIC_SIZE, "%c%016llx", PUBSUB_MEMBER_TOPIC, (unsigned long long) member);
    return bytes_of (text, PUBSUB_MEMBER_TOPIC_SIZE);
}

static void
s_send_notes (void *arg, uint64_t member, bytes_t notes)
{
    pubsub_t *self = arg;
    char text[PUBSUB_MEMBER_TOPIC_SIZE];
    pubsub_flush (self);
    self->port.send (self->port.arg, pubsub_member_topic (member, text), notes, false, true);
}

bool
pubsub_receive_notes (pubsub_t *self, bytes_t topic, bytes_t body)
{
    char text[PUBSUB_MEMBER_TOPIC_SIZE];
    return self->sequencer && bytes_equal (topic, pubsub_member_topic (self->config.node, text))
           && sequencer_receive (self->sequencer, body);
}

bool
pubsub_start_sequencer (pubsub_t *self)
{
    const sequencer_port_t port = { self, s_publish, s_send_notes };
    if (self->config.audience)
        self->sequencer = sequencer_new (self->config.node, self->config.audience, &port);
    return self->sequencer || !self->config.audience;
}
