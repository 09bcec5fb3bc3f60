//  subscriber: subscribes to channels and patterns, and receives their messages.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"

#include <inttypes.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <zgrid_czmq.h>

#include "subscriber_impl.h"
#include "subscriber_inner.h"
#include "host/connect.h"
#include "host/context.h"
#include "host/files.h"
#include "host/keepalive.h"
#include "host/resolver.h"
#include "base/hash.h"

#define S_FILES 4 // The socket, its connection, and both ends of its monitor

static int
s_fail (zgrid_topic_t *self, int status, const char *why)
{
    snprintf (self->error, sizeof self->error, "%s", why ? why : status_text (status));
    return status;
}

//  True if this process was forked from the one that created the handle.
static bool
s_inherited (const zgrid_topic_t *self)
{
    return self->life != context_life ();
}

//  True if a blocking call with this deadline must end now.
static bool
s_wait_is_over (const zgrid_topic_t *self, uint64_t until)
{
    return wait_clock () >= until || (self->interruptible && czmq_interrupted ())
           || (self->is_actor && czmq_actor_is_exiting ());
}

//  ------------------------------------------------------------------------------------------------
//  Subscriptions and the last message numbers.

client_subscription_t *
topic_find (const zgrid_topic_t *self, bytes_t frame)
{
    hash_link_t *item = hash_table_find (&self->subscriptions, hash_bytes (frame));
    for (; item; item = hash_table_next (item)) {
        client_subscription_t *found = (client_subscription_t *) item;
        if (bytes_equal (bytes_of (found->frame, found->size), frame))
            return found;
    }
    return NULL;
}

client_subscription_t *
topic_add (zgrid_topic_t *self, bytes_t frame)
{
    client_subscription_t *added = mem_alloc_zero (1, sizeof *added + frame.size);
    if (!added || !hash_table_reserve (&self->subscriptions)) {
        mem_free (added);
        return NULL;
    }
    added->item.hash = hash_bytes (frame);
    added->size = (uint16_t) frame.size;
    added->link = self->sub ? self->link : self->link + 1;
    added->first_token = self->tokens;
    memcpy (added->frame, frame.data, frame.size);
    hash_table_add (&self->subscriptions, &added->item);
    return added;
}

static void
s_free_subscription (void *held)
{
    client_subscription_t *subscription = held;
    mem_free (subscription->marks);
    mem_free (subscription);
}

void
topic_remove (zgrid_topic_t *self, client_subscription_t **subscription_p)
{
    client_subscription_t *removed = *subscription_p;
    hash_table_remove (&self->subscriptions, &removed->item);
    if (self->of == removed)
        self->of = NULL;
    s_free_subscription (removed);
    *subscription_p = NULL;
}

void
topic_clear (zgrid_topic_t *self)
{
    self->of = NULL;
    hash_table_clear (&self->subscriptions, s_free_subscription);
}

//  Calls fn for each subscription.
static void
topic_each (zgrid_topic_t *self, void (*fn) (zgrid_topic_t *self, client_subscription_t *subscription))
{
    size_t place = 0;
    for (hash_link_t *item = NULL; (item = hash_table_each (&self->subscriptions, &place, item));)
        fn (self, (client_subscription_t *) item);
}

//  The state of a publisher. NULL: it is new, and there is no space.
static topic_mark_t *
s_mark (client_subscription_t *self, uint64_t publisher)
{
    for (uint32_t at = 0; at < self->marks_count; at++)
        if (self->marks[at].publisher == publisher)
            return &self->marks[at];
    if (self->marks_count == TOPIC_PUBLISHERS_MAX
        || !mem_reserve (&self->marks, &self->marks_room, self->marks_count, sizeof (topic_mark_t)))
        return NULL;
    self->marks[self->marks_count] = (topic_mark_t) { .publisher = publisher };
    return &self->marks[self->marks_count++];
}

uint64_t
topic_lost (client_subscription_t *self, uint64_t link, uint64_t publisher, uint64_t number, bool *gap)
{
    *gap = link != self->link;
    if (*gap)
        self->marks_count = 0;
    *gap = *gap || self->has_gap;
    self->has_gap = false;
    self->link = link;
    topic_mark_t *mark = s_mark (self, publisher);
    uint64_t lost = 0;
    if (!mark) {
        //  Drops the numbers of another publisher
        self->marks_count = 0;
        *gap = true;
        return 0;
    }
    if (mark->number && number > mark->number)
        lost = number - mark->number - 1;
    //  It has restarted its count
    *gap = *gap || (mark->number && number <= mark->number);
    mark->number = number;
    return lost;
}

//  ------------------------------------------------------------------------------------------------
//  Gaps. The next message of a subscription reports one. If that does not come soon, a notice does.

static void
s_schedule_notice (zgrid_topic_t *self)
{
    if (!self->gap_at)
        self->gap_at = wait_clock () + TOPIC_GAP_MS;
}

//  Accepts NULL.
static void
s_note_gap (zgrid_topic_t *self, client_subscription_t *subscription)
{
    if (!subscription)
        return;
    subscription->has_gap = true;
    s_schedule_notice (self);
}

//  A gap has not ended before the subscriptions are active again, and the program would reload its state too
//  early.
static bool
s_take_notice (zgrid_topic_t *self, zgrid_message_t *message)
{
    if (!self->gap_at || wait_clock () < self->gap_at)
        return false;
    self->gap_at = 0;
    size_t place = 0;
    hash_link_t *item = nullptr;
    while (self->sub && !self->is_rejoining
           && (item = hash_table_each (&self->subscriptions, &place, item))) {
        const client_subscription_t *subscription = (client_subscription_t *) item;
        if (subscription->has_gap || subscription->link != self->link) {
            *message = (zgrid_message_t) { .channel = zgrid_str (""),
                                           .message = zgrid_str (""),
                                           .gap = true };
            return true;
        }
    }
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  The connection to a member. One that breaks is replaced by a new socket, so that every gap within one
//  socket can be detected.

#define S_EVENTS (ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED)

//  ------------------------------------------------------------------------------------------------
//  The socket

static void
s_watch (const zgrid_topic_t *self, void *socket)
{
    struct epoll_event event = { .events = EPOLLIN };
    int fd = -1;
    size_t size = sizeof fd;
    if (self->epoll != -1 && zmq_getsockopt (socket, ZMQ_FD, &fd, &size) == 0)
        epoll_ctl (self->epoll, EPOLL_CTL_ADD, fd, &event);
}

//  Adds its descriptors to the epoll set.
static void
topic_observe (zgrid_topic_t *self)
{
    struct epoll_event event = { .events = EPOLLIN };
    if (self->control)
        epoll_ctl (self->epoll, EPOLL_CTL_ADD, zgrid_client_fd (self->control), &event);
    if (self->sub)
        s_watch (self, self->sub);
    if (self->monitor)
        s_watch (self, self->monitor);
}

static void
s_link_subscribe (zgrid_topic_t *self, client_subscription_t *subscription)
{
    zmq_setsockopt (self->sub, ZMQ_SUBSCRIBE, subscription->frame, subscription->size);
}

//  Events of the connection arrive through another socket.
static bool
s_observe (zgrid_topic_t *self)
{
    static _Atomic uint64_t s_number;
    char name[64];
    snprintf (name, sizeof name, "inproc://zgrid-topic-%" PRIu64, ++s_number);
    if (zmq_socket_monitor (self->sub, name, S_EVENTS) != 0)
        return false;
    self->monitor = context_socket (self->context, ZMQ_PAIR);
    return self->monitor && sock_connect (self->monitor, name) == 0;
}

//  Receives a message of two frames, topic and body. False: there is none.
static bool
s_receive_message (zgrid_topic_t *self)
{
    if (!self->sub || !sock_receive (self->sub, &self->topic)) {
        if (self->backlog_max && self->backlog >= self->backlog_max)
            topic_each (self, s_note_gap);
        self->backlog = 0;
        return false;
    }
    self->backlog++;
    self->joined = true; // The monitor may report it later
    bool two = zmq_msg_more (&self->topic);
    bool more = two && sock_receive (self->sub, &self->body) && zmq_msg_more (&self->body);
    if (!two)
        zmq_msg_init_size (&self->body, 0);
    zmq_msg_t rest;
    zmq_msg_init (&rest);
    while (more && sock_receive (self->sub, &rest))
        more = zmq_msg_more (&rest);
    zmq_msg_close (&rest);
    return true;
}

//  The reply that topic_request waits for.
static bool
s_is_answer (zgrid_topic_t *self)
{
    bytes_t name;
    bytes_t frame = bytes_of (zmq_msg_data (&self->topic), zmq_msg_size (&self->topic));
    if (topic_read (frame, &name) != TOPIC_SYNC)
        return false;
    if (*self->token && bytes_equal (name, bytes_str (self->token))) {
        self->answered = true;
        self->confirmed_tokens = self->tokens;
        zmq_setsockopt (self->sub, ZMQ_UNSUBSCRIBE, frame.data, frame.size);
        *self->token = 0;
        if (self->is_rejoining)
            s_schedule_notice (self);
        self->is_rejoining = false;
    }
    return true;
}

//  Behind a proxy, a subscription can begin with a gap notice. Nothing is lost before the confirmation.
static bool
s_is_early_notice (zgrid_topic_t *self)
{
    if (zmq_msg_size (&self->body) != WIRE_SIGNATURE_SIZE)
        return false;
    const client_subscription_t *subscription = topic_find (
        self, bytes_of (zmq_msg_data (&self->topic), zmq_msg_size (&self->topic)));
    return subscription && subscription->first_token >= self->confirmed_tokens;
}

//  Stores messages that arrive while waiting for a reply. Without space they are lost.
static void
s_keep (zgrid_topic_t *self)
{
    topic_kept_t *kept = self->kept_count < (size_t) self->queue ? mem_alloc_zero (1, sizeof *kept) : NULL;
    if (!kept) {
        s_note_gap (self,
                    topic_find (self, bytes_of (zmq_msg_data (&self->topic), zmq_msg_size (&self->topic))));
        return;
    }
    kept->link = self->link;
    zmq_msg_init (&kept->topic);
    zmq_msg_init (&kept->body);
    zmq_msg_move (&kept->topic, &self->topic);
    zmq_msg_move (&kept->body, &self->body);
    *self->kept_tail = kept;
    self->kept_tail = &kept->next;
    self->kept_count++;
}

//  Stores messages that have arrived; `answer`: until the reply is there.
static void
topic_gather (zgrid_topic_t *self, bool answer)
{
    //  The rest of the present body stays valid
    zmq_msg_t topic, body;
    zmq_msg_init (&topic);
    zmq_msg_init (&body);
    zmq_msg_move (&topic, &self->topic);
    zmq_msg_move (&body, &self->body);
    while (!(answer && self->answered) && s_receive_message (self))
        if (!s_is_answer (self) && !s_is_early_notice (self))
            s_keep (self);
    zmq_msg_move (&self->topic, &topic);
    zmq_msg_move (&self->body, &body);
    zmq_msg_close (&topic);
    zmq_msg_close (&body);
}

static void
topic_disconnect (zgrid_topic_t *self)
{
    if (!self->sub)
        return;
    if (self->monitor) {
        zmq_socket_monitor (self->sub, NULL, 0);
        zmq_close (self->monitor);
        self->monitor = NULL;
    }
    topic_gather (self, false);
    zmq_close (self->sub);
    self->sub = NULL;
    self->joined = false;
    *self->endpoint = *self->node = 0;
}

//  Requests a reply for when all members know the subscriptions.
static void
topic_request (zgrid_topic_t *self)
{
    char frame[sizeof self->token + 2];
    if (*self->token && self->sub) {
        int size = snprintf (frame, sizeof frame, "%c%s", TOPIC_SYNC, self->token);
        zmq_setsockopt (self->sub, ZMQ_UNSUBSCRIBE, frame, (size_t) size + 1);
    }
    snprintf (self->token, sizeof self->token, "%016" PRIx64, self->secret + self->tokens++);
    self->answered = false;
    int size = snprintf (frame, sizeof frame, "%c%s", TOPIC_SYNC, self->token);
    if (self->sub)
        zmq_setsockopt (self->sub, ZMQ_SUBSCRIBE, frame, (size_t) size + 1);
}

//  Connects to this endpoint, with all subscriptions. False: not possible.
static bool
topic_connect (zgrid_topic_t *self, const char *endpoint)
{
    int none = 0, never = -1;
    int64_t largest = CLIENT_FRAME_MAX;
    char resolved[CONNECT_ENDPOINT_MAX];
    if (!connect_resolve (endpoint, self->failures / 2, RESOLVER_RETRY_MS, resolved))
        return false;
    self->sub = files_allow (S_FILES) ? context_socket (self->context, ZMQ_SUB) : NULL;
    if (!self->sub)
        return false;
    zmq_setsockopt (self->sub, ZMQ_SNDHWM, &none, sizeof none); // The number of subscriptions is limited here
    zmq_setsockopt (self->sub, ZMQ_RCVHWM, &self->queue, sizeof self->queue);
    zmq_setsockopt (self->sub, ZMQ_MAXMSGSIZE, &largest, sizeof largest);
    zmq_setsockopt (self->sub, ZMQ_RECONNECT_IVL, &never, sizeof never);
    keepalive_set_zmq (self->sub, KEEPALIVE_CLIENT);
    self->joined = !self->control; // Inproc connections do not break
    const curve_config_t *keys = self->control ? self->control->keys : NULL;
    bool made = (self->joined || s_observe (self)) && (!keys || sock_seal_client (self->sub, keys) == 0)
                && connect_endpoint (self->sub, resolved) == 0;
    if (!made) {
        topic_disconnect (self);
        return false;
    }
    self->link++;
    self->poked = true;
    snprintf (self->endpoint, sizeof self->endpoint, "%s", endpoint);
    self->join_until = wait_clock () + TOPIC_JOIN_MS;
    topic_each (self, s_link_subscribe);
    s_watch (self, self->sub);
    if (self->monitor)
        s_watch (self, self->monitor);
    self->is_rejoining = self->subscriptions.count > 0;
    self->repeat_at = wait_clock () + TOPIC_ASK_MS;
    if (*self->token || self->is_rejoining)
        topic_request (self);
    return true;
}

//  The first frame of a monitor's message is the event, 16 bits in native byte order.
static bool
s_broken (zgrid_topic_t *self)
{
    zmq_msg_t message;
    bool broken = false;
    zmq_msg_init (&message);
    while (self->monitor && sock_receive (self->monitor, &message)) {
        uint16_t event = 0;
        if (zmq_msg_more (&message) && zmq_msg_size (&message) >= sizeof event) {
            memcpy (&event, zmq_msg_data (&message), sizeof event);
            self->joined = self->joined || event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED;
            broken = broken || event != ZMQ_EVENT_HANDSHAKE_SUCCEEDED;
        }
    }
    zmq_msg_close (&message);
    return broken || (!self->joined && wait_clock () >= self->join_until);
}

//  ------------------------------------------------------------------------------------------------
//  Choosing the member

//  The router has replied with its identity.
static void
s_follow (zgrid_topic_t *self, bytes_t tree)
{
    char endpoint[TOPIC_ENDPOINT_MAX], node[TOPIC_ENDPOINT_MAX];
    hello_t hello;
    if (!hello_read (tree, &hello) || !routes_usable (hello.pubsub) || hello.pubsub.size >= sizeof endpoint
        || hello.node.size >= sizeof node) {
        snprintf (self->error, sizeof self->error, "%s has no pub/sub port",
                  self->control->connections[0]->endpoint);
        return;
    }
    snprintf (endpoint, sizeof endpoint, "%.*s", (int) hello.pubsub.size, (const char *) hello.pubsub.data);
    //  A firewall or a port mapping may expose only the client port, which also accepts subscribers (ADR 38)
    if (self->failures % 2)
        snprintf (endpoint, sizeof endpoint, "%s", self->control->connections[0]->endpoint);
    if (*self->proxy)
        snprintf (endpoint, sizeof endpoint, "%s", self->proxy);
    snprintf (node, sizeof node, "%.*s", (int) hello.node.size, (const char *) hello.node.data);
    if (self->sub && strcmp (endpoint, self->endpoint) == 0 && strcmp (node, self->node) == 0)
        return;
    topic_disconnect (self);
    if (topic_connect (self, endpoint)) {
        snprintf (self->node, sizeof self->node, "%s", node);
        snprintf (self->server, sizeof self->server, "%s", self->control->connections[0]->endpoint);
    }
}

static void
s_request_router (zgrid_topic_t *self, uint64_t now)
{
    if (self->hello && zgrid_future_done (self->hello)) {
        const zgrid_entry_t *entry = zgrid_future_entry (self->hello);
        //  If the server has gone since it replied, another cluster may have taken over its address.
        const stream_t *router = self->control->connections[0]->stream;
        if (entry->status == ZGRID_CLUSTER_MISMATCH)
            topic_disconnect (self);
        else if (entry->status == ZGRID_OK && (!router || stream_is_open (router)))
            s_follow (self, request_bytes (entry->value));
        zgrid_future_destroy (&self->hello);
        self->ask_at = now + (self->sub ? TOPIC_ASK_MS : TOPIC_AGAIN_MS);
    }
    if (!self->hello && now >= self->ask_at) {
        self->hello = zgrid_client_call_future (self->control, "HELLO", NULL, NULL, NULL, NULL);
        zgrid_client_flush (self->control);
    }
}

//  libzmq does not say why a handshake failed. Once both ports have failed, the control connection repeats
//  its own handshake, which replaces outdated credentials.
static void
s_count_failure (zgrid_topic_t *self, uint64_t now)
{
    stream_t *router = self->control->connections[0]->stream;
    if (++self->failures % 2 || !self->control->keys || !router || now < self->recheck_at)
        return;
    self->recheck_at = now + CREDENTIALS_RELOAD_MS;
    stream_reconnect (router);
}

//  Maintains the connection.
static void
topic_chores (zgrid_topic_t *self)
{
    if (!self->control)
        return;
    uint64_t now = wait_clock ();
    if (self->sub && s_broken (self)) {
        if (!self->joined)
            s_count_failure (self, now);
        topic_disconnect (self);
        self->ask_at = now;
    }
    if (self->sub && self->is_rejoining && now >= self->repeat_at) {
        self->repeat_at = now + TOPIC_ASK_MS;
        self->poked = true;
        topic_request (self);
    }
    zgrid_client_process (self->control);
    s_request_router (self, now);
}

//  ------------------------------------------------------------------------------------------------
//  Waiting

//  Milliseconds until topic_chores must be called.
static uint64_t
topic_next (const zgrid_topic_t *self)
{
    uint64_t now = wait_clock (), next = TOPIC_ASK_MS;
    if (self->gap_at && self->gap_at < now + next)
        next = self->gap_at > now ? self->gap_at - now : 0;
    if (!self->control)
        return next;
    int control = zgrid_client_timeout (self->control);
    if (control >= 0 && (uint64_t) control < next)
        next = (uint64_t) control;
    if (!self->hello && self->ask_at < now + next)
        next = self->ask_at > now ? self->ask_at - now : 0;
    if (self->sub && !self->joined && self->join_until < now + next)
        next = self->join_until > now ? self->join_until - now : 0;
    return next;
}

//  Waits for an event, until `until` at most.
static void
topic_wait (zgrid_topic_t *self, uint64_t until)
{
    zmq_pollitem_t items[3];
    int count = 0;
    uint64_t now = wait_clock (), next = topic_next (self);
    if (until < now + next)
        next = until > now ? until - now : 0;
    if (self->interruptible && next > CZMQ_INTERRUPT_MS)
        next = CZMQ_INTERRUPT_MS;
    if (self->control)
        items[count++] = (zmq_pollitem_t) { NULL, zgrid_client_fd (self->control), ZMQ_POLLIN, 0 };
    if (self->monitor)
        items[count++] = (zmq_pollitem_t) { self->monitor, 0, ZMQ_POLLIN, 0 };
    if (self->sub)
        items[count++] = (zmq_pollitem_t) { self->sub, 0, ZMQ_POLLIN, 0 };
    if (next)
        zmq_poll (items, count, (long) next);
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

//  Takes over the context.
static zgrid_topic_t *
s_new (uint32_t timeout_ms, uint32_t queue, context_t *context)
{
    zgrid_topic_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self) {
        context_release (&context);
        return NULL;
    }
    self->context = context;
    self->life = context_life ();
    self->timeout_ms = timeout_ms ? timeout_ms : CLIENT_TIMEOUT_MS;
    self->queue = (int) (!queue ? TOPIC_QUEUE : queue < TOPIC_QUEUE_MAX ? queue : TOPIC_QUEUE_MAX);
    self->epoll = -1;
    self->kept_tail = &self->kept;
    zmq_msg_init (&self->topic);
    zmq_msg_init (&self->body);
    if (getrandom (&self->secret, sizeof self->secret, 0) != (ssize_t) sizeof self->secret)
        zgrid_topic_destroy (&self);
    return self;
}

static int
s_connect (zgrid_topic_t **self_p, const zgrid_topic_options_t *options, zcert_t *cert, bool interruptible)
{
    zgrid_topic_options_t given = ZGRID_TOPIC_OPTIONS_INIT;
    *self_p = NULL;
    if (options && options->size < sizeof options->size)
        return ZGRID_MALFORMED;
    if (options)
        memcpy (&given, options, options->size < sizeof given ? options->size : sizeof given);
    if (given.pubsub && !routes_usable (bytes_str (given.pubsub)))
        return ZGRID_MALFORMED;
    bool named = given.endpoints || given.key || cert;
    context_t *context = named ? context_shared () : NULL;
    zgrid_topic_t *self = context ? s_new (given.timeout_ms, given.queue, context) : NULL;
    if (!self)
        return named ? ZGRID_NOMEM : ZGRID_MALFORMED;
    uint64_t until = wait_clock () + self->timeout_ms;
    zgrid_client_options_t control = ZGRID_CLIENT_OPTIONS_INIT;
    control.endpoints = given.endpoints;
    control.key = given.key;
    control.cluster = given.cluster;
    control.timeout_ms = given.timeout_ms;
    self->interruptible = interruptible;
    snprintf (self->proxy, sizeof self->proxy, "%s", given.pubsub ? given.pubsub : "");
    int status = client_connect (&self->control, &control, cert, interruptible);
    if (status == ZGRID_OK)
        self->timeout_ms = self->control->timeout_ms; // A URL may have set it
    while (status == ZGRID_OK && !self->joined) {
        topic_chores (self);
        if (!self->joined && s_wait_is_over (self, until))
            status = *self->error ? ZGRID_UNAVAILABLE : ZGRID_TIMEOUT;
        else if (!self->joined)
            topic_wait (self, until);
    }
    *self->error = 0;
    if (status == ZGRID_OK)
        *self_p = self;
    else
        zgrid_topic_destroy (&self);
    return status;
}

int
zgrid_topic_new (zgrid_topic_t **self_p, const zgrid_topic_options_t *options)
{
    return s_connect (self_p, options, NULL, false);
}

int
zgrid_czmq_topic_new (zgrid_topic_t **self_p, const zgrid_topic_options_t *options, zcert_t *cert)
{
    return s_connect (self_p, options, cert, true);
}

void
topic_obey_interrupts (zgrid_topic_t *self)
{
    self->interruptible = true;
}

int
topic_new_inner (zgrid_topic_t **self_p, const char *endpoint, int hwm, context_t *context)
{
    *self_p = NULL;
    zgrid_topic_t *self = s_new (0, 0, context_hold (context));
    if (self && topic_connect (self, endpoint)) {
        //  An inproc queue holds both high-water marks, but its sender counts what is read only by halves.
        self->backlog_max = ((uint64_t) hwm + (uint64_t) self->queue) / 2;
        *self_p = self;
    } else
        zgrid_topic_destroy (&self);
    return self ? ZGRID_OK : ZGRID_NOMEM;
}

//  Takes the first stored message, or discards it.
static void
s_unkeep (zgrid_topic_t *self, bool take)
{
    topic_kept_t *first = self->kept;
    self->kept = first->next;
    if (!self->kept)
        self->kept_tail = &self->kept;
    self->kept_count--;
    if (take) {
        self->of_link = first->link;
        zmq_msg_move (&self->topic, &first->topic);
        zmq_msg_move (&self->body, &first->body);
    }
    zmq_msg_close (&first->topic);
    zmq_msg_close (&first->body);
    mem_free (first);
}

void
zgrid_topic_destroy (zgrid_topic_t **self_p)
{
    zgrid_topic_t *self = *self_p;
    if (!self)
        return;
    zgrid_future_destroy (&self->hello);
    if (s_inherited (self))
        self->sub = self->monitor = NULL; // Their threads do not exist in this process
    topic_disconnect (self);
    zgrid_client_destroy (&self->control);
    while (self->kept)
        s_unkeep (self, false);
    topic_clear (self);
    zmq_msg_close (&self->topic);
    zmq_msg_close (&self->body);
    if (self->epoll != -1)
        close (self->epoll);
    context_release (&self->context);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Receiving

//  Parses topic and body. False: the handle has no such subscription.
static bool
s_open (zgrid_topic_t *self)
{
    bytes_t frame = bytes_of (zmq_msg_data (&self->topic), zmq_msg_size (&self->topic));
    bytes_t body = bytes_of (zmq_msg_data (&self->body), zmq_msg_size (&self->body));
    self->of = message_open (body, &self->reader) ? topic_find (self, frame) : NULL;
    if (self->of && mp_at_end (&self->reader)) // The server's notice
        s_note_gap (self, self->of);
    return self->of;
}

//  The next message of the same body.
static bool
s_next (zgrid_topic_t *self, zgrid_message_t *message)
{
    message_t found;
    bool broken;
    if (!self->of || !message_next (&self->reader, &found, &broken)) {
        self->of = NULL;
        return false;
    }
    bytes_t name;
    bytes_t frame = bytes_of (self->of->frame, self->of->size);
    *message = (zgrid_message_t) { .channel = { found.channel.data, found.channel.size },
                                   .message = { found.message.data, found.message.size } };
    if (topic_read (frame, &name) == TOPIC_PATTERN)
        message->pattern = (zgrid_bytes_t) { name.data, name.size };
    message->lost = topic_lost (self->of, self->of_link, found.publisher, found.number, &message->gap);
    return true;
}

//  The next message that has arrived. False: there is none.
static bool
s_receive (zgrid_topic_t *self, zgrid_message_t *message)
{
    for (;;) {
        if (s_next (self, message))
            return true;
        if (++self->since_chores >= TOPIC_CHORES) {
            self->since_chores = 0;
            topic_chores (self);
        }
        if (self->kept) {
            s_unkeep (self, true);
            s_open (self);
            continue;
        }
        //  Other subscriptions may keep the queue from ever being empty.
        if (self->since_chores == 0 && s_take_notice (self, message))
            return true;
        self->of_link = self->link;
        if (!s_receive_message (self))
            return s_take_notice (self, message);
        if (!s_is_answer (self) && !s_is_early_notice (self))
            s_open (self);
    }
}

int
zgrid_topic_receive (zgrid_topic_t *self, zgrid_message_t *message, int timeout_ms)
{
    if (s_inherited (self)) {
        *message = (zgrid_message_t) { .lost = 0 };
        return s_fail (self, ZGRID_UNAVAILABLE, CLIENT_INHERITED);
    }
    uint64_t until = timeout_ms < 0 ? TIME_NEVER : timeout_ms ? wait_clock () + (uint64_t) timeout_ms : 0;
    for (;;) {
        if (s_receive (self, message))
            return ZGRID_OK;
        topic_chores (self);
        //  The socket may have been used, and its descriptor signals only changes
        if (s_receive (self, message))
            return ZGRID_OK;
        self->poked = false;
        if (s_wait_is_over (self, until)) {
            *message = (zgrid_message_t) { .lost = 0 };
            return ZGRID_TIMEOUT;
        }
        topic_wait (self, until);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Subscribing

static int
s_fail_unconfirmed (zgrid_topic_t *self)
{
    const connection_t *router = self->control ? self->control->connections[0] : NULL;
    if (!router || !connection_rejected (router))
        return s_fail (self, ZGRID_TIMEOUT, "no server has confirmed the subscription");
    cluster_identity_explain (&self->control->cluster, connection_rejected (router), router->endpoint,
                              self->error);
    return ZGRID_CLUSTER_MISMATCH;
}

//  Waits until all members know the subscriptions; stores messages that arrive meanwhile.
static int
s_confirm (zgrid_topic_t *self)
{
    uint64_t until = wait_clock () + self->timeout_ms, again = wait_clock () + TOPIC_REPEAT_MS;
    self->poked = true;
    topic_request (self);
    for (;;) {
        topic_gather (self, true);
        if (self->answered)
            return ZGRID_OK;
        if (s_wait_is_over (self, until))
            return s_fail_unconfirmed (self);
        topic_chores (self);
        if (wait_clock () >= again) {
            topic_request (self);
            again = wait_clock () + TOPIC_REPEAT_MS;
        }
        topic_wait (self, again < until ? again : until);
    }
}

static int
s_frame (zgrid_topic_t *self, topic_kind_t kind, zgrid_bytes_t name, uint8_t room[TOPIC_SIZE_MAX],
         bytes_t *frame)
{
    if (s_inherited (self))
        return s_fail (self, ZGRID_UNAVAILABLE, CLIENT_INHERITED);
    if ((name.size && !name.data) || name.size > TOPIC_SHORT_NAME_MAX
        || !topic_name_valid (request_bytes (name)))
        return s_fail (self, ZGRID_MALFORMED, "a name must be 1 to 255 bytes long and contain no zero byte");
    *frame = bytes_of (room, topic_write (kind, request_bytes (name), room));
    return ZGRID_OK;
}

static int
s_subscribe (zgrid_topic_t *self, topic_kind_t kind, zgrid_bytes_t name)
{
    uint8_t room[TOPIC_SIZE_MAX];
    bytes_t frame;
    int status = s_frame (self, kind, name, room, &frame);
    if (status != ZGRID_OK)
        return status;
    if (!topic_find (self, frame)) {
        if (self->subscriptions.count == TOPIC_SUBSCRIPTIONS_MAX)
            return s_fail (self, ZGRID_BUSY, "too many subscriptions");
        if (!topic_add (self, frame))
            return s_fail (self, ZGRID_NOMEM, NULL);
        if (self->sub)
            zmq_setsockopt (self->sub, ZMQ_SUBSCRIBE, frame.data, frame.size);
    }
    return s_confirm (self);
}

static int
s_unsubscribe (zgrid_topic_t *self, topic_kind_t kind, zgrid_bytes_t name)
{
    uint8_t room[TOPIC_SIZE_MAX];
    bytes_t frame;
    int status = s_frame (self, kind, name, room, &frame);
    if (status != ZGRID_OK)
        return status;
    client_subscription_t *found = topic_find (self, frame);
    if (!found)
        return s_fail (self, ZGRID_NOTFOUND, "there is no such subscription");
    self->poked = true;
    if (self->sub)
        zmq_setsockopt (self->sub, ZMQ_UNSUBSCRIBE, frame.data, frame.size);
    topic_remove (self, &found);
    return ZGRID_OK;
}

int
zgrid_topic_subscribe (zgrid_topic_t *self, zgrid_bytes_t channel)
{
    return s_subscribe (self, TOPIC_CHANNEL, channel);
}

int
zgrid_topic_subscribe_pattern (zgrid_topic_t *self, zgrid_bytes_t pattern)
{
    return s_subscribe (self, TOPIC_PATTERN, pattern);
}

int
zgrid_topic_unsubscribe (zgrid_topic_t *self, zgrid_bytes_t channel)
{
    return s_unsubscribe (self, TOPIC_CHANNEL, channel);
}

int
zgrid_topic_unsubscribe_pattern (zgrid_topic_t *self, zgrid_bytes_t pattern)
{
    return s_unsubscribe (self, TOPIC_PATTERN, pattern);
}

//  ------------------------------------------------------------------------------------------------

const char *
zgrid_topic_error (const zgrid_topic_t *self)
{
    return self->error;
}

const char *
zgrid_topic_server (const zgrid_topic_t *self)
{
    return self->joined ? self->server : "";
}

int
zgrid_topic_fd (zgrid_topic_t *self)
{
    if (self->epoll != -1 || s_inherited (self))
        return self->epoll;
    self->epoll = epoll_create1 (EPOLL_CLOEXEC);
    topic_observe (self);
    return self->epoll;
}

int
zgrid_topic_timeout (const zgrid_topic_t *self)
{
    return self->kept || self->of || self->poked ? 0 : (int) topic_next (self);
}
