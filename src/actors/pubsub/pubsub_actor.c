//  pubsub_actor: see pubsub_actor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "pubsub_actor.h"

#include "actors/base/multipart.h"
#include "actors/base/poll_hint.h"
#include "actors/runtime/node_msg.h"
#include "actors/runtime/reject_log.h"
#include "base/mem.h"
#include "host/context.h"
#include "peer_subscriptions.h"
#include "router/pubsub/pubsub.h"
#include "sub_server.h"
#include "xpub_socket.h"

#define S_EVENT_FIELDS 3
#define S_QUEUE 1000           // Receive queue for other actors
#define S_LINGER_MS 500        // For the last messages to subscribers
#define S_RELAY_HWM 1000       // Receive queue for one member
#define S_HELD_MAX (16U << 20) // Bytes of replies that wait for pubsub_may_acknowledge; the rest time out
#define S_ADDRESS_MAX (1 + PUBSUB_MARK_MAX + UINT8_MAX) // ZeroMQ limits a route to 255 bytes
#define S_MEMBER_WISHES 1000000                         // Most topics of one member
#define S_MEMBERS_NAMES 16 // Names of all members, as a multiple of the limit for this node's subscribers

//  The sockets in the order in which they are served.
typedef enum {
    PUBSUB_BEACON,
    PUBSUB_REQUESTS,
    PUBSUB_FEED,
    PUBSUB_MESH_SUB,
    PUBSUB_LOCAL_XPUB,
    PUBSUB_GATEWAY_XPUB, // The following ones are optional
    PUBSUB_MESH_XPUB,
    PUBSUB_MESH_MONITOR,
    PUBSUB_SOCKETS
} pubsub_socket_t;

typedef struct {
    pubsub_t *pubsub;
    //  Subscribers in this process; of the gateway; other members
    xpub_socket_t *local, *gateway, *members;
    sub_server_t *clients; // Subscribers in other processes
    char *endpoint;        // Where they connect; NULL: only at the port for clients
    peer_subscriptions_t *peer_subscriptions;
    beacon_link_t beacon;
    void *requests, *feed;
    multipart_t frames;
    pubsub_socket_t which[PUBSUB_SOCKETS]; // By index in the actor's list of sockets
    size_t sockets_count;
    uint64_t view_version;
    buf_t replies;
    buf_t held_replies;     // For each batch: the sizes of its address and body, and then these two
    uint64_t refused, junk; // In addition to pubsub's counters
    pubsub_status_t *status;
    reject_log_t reject_log;
    log_fn_t logger;
    uint64_t now;
} pubsub_actor_t;

//  ------------------------------------------------------------------------------------------------
//  Functions for pubsub_t

static void
s_send (xpub_socket_t *xpub, bytes_t topic, zmq_msg_t *body)
{
    zmq_msg_t copy;
    if (!xpub
        || (subscribers_stats (xpub_socket_audience (xpub))->subscriptions == 0
            && topic.data[0] != PUBSUB_MEMBER_TOPIC))
        return;
    zmq_msg_init (&copy);
    if (zmq_msg_copy (&copy, body) == 0)
        xpub_socket_send (xpub, topic, &copy);
}

//  A subscriber in this process has no connection that could be closed, so it only gets the notice.
static void
s_lose (void *arg, bytes_t topic)
{
    pubsub_actor_t *self = arg;
    zmq_msg_t notice;
    sub_server_lose (self->clients, topic);
    if (zmq_msg_init_size (&notice, WIRE_SIGNATURE_SIZE) != 0)
        return;
    memcpy (zmq_msg_data (&notice), WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE);
    s_send (self->local, topic, &notice);
    zmq_msg_close (&notice);
}

//  For pubsub_port_t; arg is the actor.
static void
pubsub_actor_send (void *arg, bytes_t topic, bytes_t body, bool here, bool members)
{
    pubsub_actor_t *self = arg;
    zmq_msg_t message;
    if (zmq_msg_init_size (&message, body.size) != 0) {
        if (here && !bytes_equal (topic, TALLY_TOPIC)) // Gateways and members find out from the reports
            s_lose (self, topic);
        return;
    }
    memcpy (zmq_msg_data (&message), body.data, body.size);
    if (here && topic.data[0] == TOPIC_SYNC)
        sub_server_report_starts (self->clients, pubsub_ended_rounds (self->pubsub));
    if (here)
        s_send (self->gateway, topic, &message);
    if (here && !bytes_equal (topic, TALLY_TOPIC)) { // Reports name the channels of all users
        s_send (self->local, topic, &message);
        sub_server_send (self->clients, topic, body);
    }
    if (members)
        s_send (self->members, topic, &message);
    zmq_msg_close (&message);
}

static void
pubsub_actor_follow (void *arg, bytes_t topic, bool on)
{
    pubsub_actor_t *self = arg;
    peer_subscriptions_follow (self->peer_subscriptions, topic, on);
}

static void
s_reconnect (void *arg, node_id_t member)
{
    pubsub_actor_t *self = arg;
    self->status->reconnects++;
    peer_subscriptions_reconnect (self->peer_subscriptions, member);
}

//  ------------------------------------------------------------------------------------------------
//  Messages of this node

static void
s_adopt_view (pubsub_actor_t *self, bytes_t encoded)
{
    view_t *view = beacon_link_decode_view (&self->beacon, encoded);
    if (!view)
        return;
    if (view->version > self->view_version) {
        bool applied = peer_subscriptions_set_view (self->peer_subscriptions, view);
        self->view_version = applied ? view->version : 0; // Otherwise the same view must be accepted again
        self->beacon.view_lost |= !applied;
        pubsub_set_view (self->pubsub, view);
        if (self->members)
            xpub_socket_keep (self->members, view, self->now);
    }
    view_destroy (&view);
}

//  Each member sends events to its own subscribers, about what it has seen itself.
static void
s_receive_events (pubsub_actor_t *self, bytes_t record)
{
    mp_reader_t reader = mp_of (record);
    uint32_t fields;
    uint64_t number, version;
    bytes_t json;
    while (mp_array (&reader, &fields) && fields == S_EVENT_FIELDS && mp_uint (&reader, &number)
           && mp_uint (&reader, &version) && mp_bytes (&reader, &json))
        pubsub_publish (self->pubsub, bytes_str (PUBSUB_EVENTS), json, true);
}

static bool
s_receive_beacon (pubsub_actor_t *self)
{
    node_msg_t message;
    if (!node_msg_receive (self->beacon.socket, &self->frames, false, &message))
        return false;
    if (message.kind == NODE_MSG_VIEW)
        s_adopt_view (self, message.view);
    else if (message.kind == NODE_MSG_EVENTS)
        s_receive_events (self, message.record);
    return true;
}

//  The address of a request consists of the size of its mark, the mark and the route.
static bytes_t
s_address (bytes_t route, bytes_t mark, uint8_t address[S_ADDRESS_MAX])
{
    address[0] = (uint8_t) mark.size;
    memcpy (address + 1, mark.data, mark.size);
    memcpy (address + 1 + mark.size, route.data, route.size);
    return bytes_of (address, 1 + mark.size + route.size);
}

static void
s_send_replies (pubsub_actor_t *self, bytes_t address, bytes_t body)
{
    bytes_t frames[2] = { bytes_of (address.data + 1, address.data[0]), body };
    multipart_send (self->requests, bytes_after (address, 1 + frames[0].size), frames, 2, NULL);
}

//  Sends replies that acknowledge messages, now or as soon as that is allowed.
static void
s_acknowledge (pubsub_actor_t *self, bytes_t address, bytes_t body)
{
    buf_t *held = &self->held_replies;
    if (pubsub_may_acknowledge (self->pubsub, actor_boot ()))
        s_send_replies (self, address, body);
    else if (held->size < S_HELD_MAX) {
        buf_add (held, (size_t[2]) { address.size, body.size }, 2 * sizeof (size_t));
        buf_add (held, address.data, address.size);
        buf_add (held, body.data, body.size);
    }
}

static void
s_send_held_replies (pubsub_actor_t *self)
{
    if (!self->held_replies.size || !pubsub_may_acknowledge (self->pubsub, actor_boot ()))
        return;
    bytes_t rest = buf_bytes (&self->held_replies);
    size_t sizes[2];
    //  The last batch is incomplete if memory ran out.
    while (bytes_take (&rest, sizes, sizeof sizes) && sizes[0] + sizes[1] <= rest.size) {
        s_send_replies (self, bytes_of (rest.data, sizes[0]), bytes_of (rest.data + sizes[0], sizes[1]));
        rest = bytes_after (rest, sizes[0] + sizes[1]);
    }
    buf_clear (&self->held_replies);
}

static void
s_reply_to_release (void *arg, bytes_t address, bytes_t record)
{
    buf_t body = BUF_INIT;
    wire_begin (&body);
    buf_add (&body, record.data, record.size);
    if (!body.failed)
        s_acknowledge (arg, address, buf_bytes (&body));
    buf_clear (&body);
}

static void
s_answer (pubsub_actor_t *self, bytes_t route, bytes_t mark, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    uint8_t room[S_ADDRESS_MAX];
    if (!wire_open (body, &reader))
        return; // Not sent by actors of this node
    bytes_t address = s_address (route, mark, room);
    bool publishes = false;
    buf_reset (&self->replies);
    wire_begin (&self->replies);
    while (wire_next_request (&reader, &request) == WIRE_RECORD) {
        if (request.op == OP_RELEASE)
            pubsub_release (self->pubsub, &request, address);
        else
            publishes |= pubsub_answer (self->pubsub, &request, &self->replies);
    }
    bytes_t replies = self->replies.failed ? bytes_of (WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE)
                                           : buf_bytes (&self->replies);
    if (publishes)
        s_acknowledge (self, address, replies);
    else
        s_send_replies (self, address, replies);
}

static bool
s_receive_request (pubsub_actor_t *self)
{
    multipart_t *in = &self->frames;
    if (!multipart_receive (in, self->requests))
        return false;
    if (in->count == 3 && !in->overflow && in->frames[1].size <= PUBSUB_MARK_MAX)
        s_answer (self, in->frames[0], in->frames[1], in->frames[2]);
    return true;
}

static bool
s_receive_feed (pubsub_actor_t *self)
{
    if (!multipart_receive (&self->frames, self->feed))
        return false;
    if (self->frames.count == 1 && self->frames.frames[0].size == 0) // See storage_notify.c
        pubsub_events_lost (self->pubsub);
    else if (self->frames.count == 1)
        pubsub_feed (self->pubsub, self->frames.frames[0]);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Messages of other members

static bool
s_receive_mesh (pubsub_actor_t *self)
{
    multipart_t *in = &self->frames;
    if (!multipart_receive (in, peer_subscriptions_socket (self->peer_subscriptions)))
        return false;
    if (in->count == 2 && in->frames[1].size == 0) // See queue_padding.h
        return true;
    uint64_t junk = pubsub_stats (self->pubsub)->junk;
    if (in->count == 2 && !in->overflow)
        pubsub_relay (self->pubsub, in->frames[0], in->frames[1]);
    else
        self->junk++;
    if (in->count != 2 || pubsub_stats (self->pubsub)->junk != junk)
        reject_log_add (&self->reject_log, 1, "no message of a member", multipart_address (in), 0);
    return true;
}

//  xpub NULL: from self->clients.
static bool
s_receive_xpub (pubsub_actor_t *self, xpub_socket_t *xpub)
{
    subscriber_event_t heard;
    bytes_t token;
    if (!(xpub
              ? xpub_socket_receive (xpub, self->now, &heard, &token)
              : sub_server_receive (self->clients, pubsub_backlog (self->pubsub), self->now, &heard, &token)))
        return false;
    self->status->key_events = topics_stats (pubsub_topics (self->pubsub))->key_events;
    if (heard == SUB_EVENT_SYNC && xpub && xpub == self->members)
        pubsub_sync_member (self->pubsub, token);
    else if (heard == SUB_EVENT_SYNC)
        pubsub_sync (self->pubsub, token);
    else if (heard == SUB_EVENT_JUNK)
        self->refused++;
    else if (heard == SUB_EVENT_EXCESS) {
        self->refused++;
        self->status->cut++;
        reject_log_add (&self->reject_log, 1,
                        "a connection subscribed to too much, or to what its user may not hear", NULL, 0);
    }
    return true;
}

//  The socket hides duplicate subscriptions, so the count is too high until the socket is found empty.
static bool
s_receive_gateway (pubsub_actor_t *self)
{
    uint64_t queued = self->status->queued_changes;
    bool received = s_receive_xpub (self, self->gateway);
    if (queued)
        self->status->queued_changes -= received ? 1 : queued;
    return received;
}

//  ------------------------------------------------------------------------------------------------
//  The actor

static void
pubsub_actor_end (pubsub_actor_t *self)
{
    if (self->members)
        pubsub_finish (self->pubsub);
    multipart_close (&self->frames);
    xpub_socket_destroy (&self->local);
    xpub_socket_destroy (&self->gateway);
    xpub_socket_destroy (&self->members);
    sub_server_destroy (&self->clients);
    sock_close (&self->beacon.socket);
    sock_close_bound (&self->requests);
    sock_close_bound (&self->feed);
    pubsub_destroy (&self->pubsub);
    peer_subscriptions_destroy (&self->peer_subscriptions);
    buf_clear (&self->replies);
    buf_clear (&self->held_replies);
    free (self->endpoint);
}

static void
s_destroy (void **self_p)
{
    pubsub_actor_t *self = *self_p;
    if (!self)
        return;
    pubsub_actor_end (self);
    mem_free (self);
    *self_p = NULL;
}

static bool
s_make_clients (pubsub_actor_t *self, const pubsub_actor_args_t *given, buf_t *why)
{
    subscribers_config_t config = { .listed = true,
                                    .subscriptions_max = given->subscriptions_max,
                                    .names_max = given->names_max };
    subscribers_port_t port = pubsub_native_port (self->pubsub);
    sub_server_config_t options = { .queue = given->clients,
                                    .table = given->connections,
                                    .keyring = given->keyring,
                                    .curve = given->curve,
                                    .queue_max = given->queue_max,
                                    .linger = S_LINGER_MS,
                                    .subscribers = subscribers_new (&config, pubsub_topics (self->pubsub),
                                                                    &port) };
    self->clients = sub_server_new (&options);
    return self->clients
           && (!given->endpoint
               || (self->endpoint = sub_server_listen (self->clients, given->endpoint, why)));
}

static bool
s_make_inner (pubsub_actor_t *self, const pubsub_actor_args_t *given)
{
    //  Replies need no limit, because the senders limit the number of their requests
    self->requests = sock_new_bound (ZMQ_ROUTER, given->inproc, 0, S_QUEUE);
    self->feed = sock_new_bound (ZMQ_PULL, given->feed_inproc, 0, S_QUEUE);
    return self->requests && self->feed
           && beacon_link_open (&self->beacon, given->beacon_inproc, NODE_MSG_PUBSUB, SOCK_HWM_DEFAULT);
}

static bool
s_make_xpub (pubsub_actor_t *self, const pubsub_actor_args_t *given, xpub_socket_t **xpub,
             const char *endpoint, buf_t *why)
{
    bool members = xpub == &self->members;
    subscribers_config_t config = { .members = members,
                                    .keyless = !members,
                                    .counts = xpub == &self->gateway,
                                    .subscriptions_max = members ? S_MEMBER_WISHES : UINT32_MAX,
                                    .names_max = members ? given->names_max * S_MEMBERS_NAMES : 0 };
    subscribers_port_t port = xpub == &self->local ? pubsub_native_port (self->pubsub)
                                                   : pubsub_subscribers_port (self->pubsub);
    xpub_socket_config_t options = {
        .endpoint = endpoint,
        .keyring = members ? given->keyring : NULL,
        .queue_max = given->queue_max,
        .io_affinity = members && given->mesh_affinity ? given->mesh_affinity : 1,
        .subscribers = subscribers_new (&config, pubsub_topics (self->pubsub), &port)
    };
    *xpub = xpub_socket_new (&options, why);
    return *xpub != NULL;
}

//  Creates the sockets. False: failed; see why, or out of memory.
static bool
pubsub_actor_make (pubsub_actor_t *self, const pubsub_actor_args_t *given, buf_t *why)
{
    //  Accepts whatever any member may send, so that their settings need not match
    self->peer_subscriptions = peer_subscriptions_new (
        given->node, PUBSUB_MESSAGE_MAX + MESSAGE_OVERHEAD + TOPIC_NAME_MAX + 1024, S_RELAY_HWM,
        given->mesh_affinity);
    if (!self->peer_subscriptions)
        return false;
    pubsub_config_t config = { .node = given->node,
                               .message_max = given->message_max,
                               .idle_max = given->names_max,
                               .lease = given->lease,
                               .sentinel_mode = given->sentinel_mode,
                               .events_skipped_at = &given->status->events_skipped_at,
                               .audience = given->audience };
    memcpy (config.seed, given->seed, sizeof config.seed);
    pubsub_port_t port = { self,        pubsub_actor_send,  pubsub_actor_follow,
                           s_reconnect, s_reply_to_release, s_lose };
    self->pubsub = pubsub_new (&config, &port);
    return self->pubsub && s_make_clients (self, given, why) && s_make_inner (self, given)
           && s_make_xpub (self, given, &self->local, given->local_inproc, why)
           && (!given->gateway_inproc
               || s_make_xpub (self, given, &self->gateway, given->gateway_inproc, why))
           && (!given->mesh_endpoint || s_make_xpub (self, given, &self->members, given->mesh_endpoint, why));
}

static void *
s_create (const void *args, buf_t *why)
{
    const pubsub_actor_args_t *given = args;
    pubsub_actor_t *self = mem_alloc_zero (1, sizeof (pubsub_actor_t));
    if (self) {
        self->status = given->status;
        self->logger = given->logger;
        self->now = actor_boot ();
        if (!pubsub_actor_make (self, given, why))
            s_destroy ((void **) &self);
    }
    return self;
}

static void
s_add_socket (pubsub_actor_t *self, void **sockets, pubsub_socket_t which, void *socket)
{
    self->which[self->sockets_count] = which;
    sockets[self->sockets_count++] = socket;
}

static size_t
s_sockets (void *arg, void **sockets)
{
    pubsub_actor_t *self = arg;
    s_add_socket (self, sockets, PUBSUB_BEACON, self->beacon.socket);
    s_add_socket (self, sockets, PUBSUB_REQUESTS, self->requests);
    s_add_socket (self, sockets, PUBSUB_FEED, self->feed);
    s_add_socket (self, sockets, PUBSUB_MESH_SUB, peer_subscriptions_socket (self->peer_subscriptions));
    s_add_socket (self, sockets, PUBSUB_LOCAL_XPUB, xpub_socket_socket (self->local));
    if (self->gateway)
        s_add_socket (self, sockets, PUBSUB_GATEWAY_XPUB, xpub_socket_socket (self->gateway));
    if (self->members) {
        s_add_socket (self, sockets, PUBSUB_MESH_MONITOR, xpub_socket_monitor (self->members));
        s_add_socket (self, sockets, PUBSUB_MESH_XPUB, xpub_socket_socket (self->members));
    }
    return self->sockets_count;
}

static size_t
s_sources (void *arg, poll_source_t **sources)
{
    pubsub_actor_t *self = arg;
    sources[0] = sub_server_source (self->clients);
    return 1;
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    pubsub_actor_t *self = arg;
    self->now = moment->now;
    pubsub_set_time (self->pubsub, moment->now);
    if (which == self->sockets_count) // The source
        return s_receive_xpub (self, NULL);
    switch (self->which[which]) {
        case PUBSUB_BEACON:
            return s_receive_beacon (self);
        case PUBSUB_REQUESTS:
            return s_receive_request (self);
        case PUBSUB_FEED:
            return s_receive_feed (self);
        case PUBSUB_MESH_SUB:
            return s_receive_mesh (self);
        case PUBSUB_LOCAL_XPUB:
            return s_receive_xpub (self, self->local);
        case PUBSUB_GATEWAY_XPUB:
            return s_receive_gateway (self);
        case PUBSUB_MESH_XPUB:
            return s_receive_xpub (self, self->members);
        case PUBSUB_MESH_MONITOR:
            return xpub_socket_watch (self->members, self->now);
        case PUBSUB_SOCKETS:
        default:
            return false;
    }
}

static uint64_t
s_subscriptions (const xpub_socket_t *xpub)
{
    return xpub ? subscribers_stats (xpub_socket_audience (xpub))->subscriptions : 0;
}

static void
s_export_status (pubsub_actor_t *self)
{
    pubsub_status_t *status = self->status;
    const pubsub_stats_t *stats = pubsub_stats (self->pubsub);
    const topics_stats_t *topics = topics_stats (pubsub_topics (self->pubsub));
    const subscribers_stats_t *clients = sub_server_stats (self->clients);
    status->subscribers = clients->connections;
    status->subscriptions = s_subscriptions (self->local) + s_subscriptions (self->gateway)
                            + clients->subscriptions;
    status->topics = topics->channels;
    status->patterns = topics->patterns;
    status->idle_topics = topics->idle;
    status->unconfirmed_changes = pubsub_backlog (self->pubsub);
    status->key_events = topics->key_events;
    status->published = stats->published;
    status->sent = stats->sent;
    status->received = stats->received;
    status->dropped = stats->dropped;
    status->refused = stats->refused + self->refused;
    status->junk = stats->junk + self->junk;
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    pubsub_actor_t *self = arg;
    self->now = moment->now;
    pubsub_set_time (self->pubsub, moment->now);
    //  The socket does not become readable if all queued changes are duplicates.
    if (self->status->queued_changes && s_receive_gateway (self))
        poll_hint_set (xpub_socket_socket (self->gateway));
    uint64_t next = pubsub_turn (self->pubsub, self->now);
    s_send_held_replies (self);
    if (self->held_replies.size) // No message announces that the lease has been renewed
        next = sooner (next, PUBSUB_HELD_POLL_MS);
    next = sooner (next, reject_log_turn (&self->reject_log, &self->logger, "pubsub", self->now));
    next = sooner (next, beacon_link_turn (&self->beacon, self->now));
    if (self->members)
        xpub_socket_turn (self->members);
    sub_server_report_starts (self->clients, pubsub_ended_rounds (self->pubsub));
    next = sooner (next, sub_server_turn (self->clients, pubsub_backlog (self->pubsub), self->now));
    next = sooner (next, peer_subscriptions_turn (self->peer_subscriptions, self->now));
    s_export_status (self);
    return next;
}

static const char *
s_command (void *arg, const char *name)
{
    const pubsub_actor_t *self = arg;
    if (strcmp (name, "ENDPOINT") == 0)
        return self->endpoint ? self->endpoint : "";
    if (strcmp (name, "MESH") == 0)
        return self->members ? xpub_socket_endpoint (self->members) : "";
    return NULL;
}

const actor_spec_t pubsub_actor_spec = {
    .name = "pubsub",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = s_sockets,
    .sources = s_sources,
    .receive = s_receive,
    .turn = s_turn,
    .command = s_command,
};
