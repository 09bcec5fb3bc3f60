//  xpub_socket: see xpub_socket.h.
//  SPDX-License-Identifier: MPL-2.0
#include "xpub_socket.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "actors/runtime/bind.h"
#include "base/tsan_annotate.h"
#include "host/context.h"
#include "base/mem.h"
#include "base/text/endpoint.h"
#include "actors/base/poll_hint.h"
#include "actors/base/inflight_bytes.h"
#include "router/pubsub/queue_padding.h"
#include "sub_rights.h"

#define S_HANDSHAKE_MS 3000
#define S_LINGER_MS 500
#define S_RCVHWM 1000
#define S_COMMAND 16 // Bytes before a subscription in ZMTP 3.1

//  Identifies a connection: libzmq gives all its messages the same block of properties. Keeping one message
//  prevents the reuse of that block.
typedef struct {
    const char *mark; // NULL: no message yet
    zmq_msg_t kept;
} s_pin_t;

struct xpub {
    void *socket, *monitor;
    char *endpoint;
    char *monitor_name;
    subscribers_t *subscribers;
    s_pin_t **pins; // By descriptor
    size_t pins_count;
    zmq_msg_t last;
    keyring_t *keyring;           // NULL: there are no keys
    const keyring_state_t *users; // Of it, and its version
    uint64_t users_version;
    inflight_bytes_t *queued; // Messages that are still in the queue of at least one connection
    queue_padding_t padding;
};

static void
s_unpin (xpub_socket_t *self, uint32_t key)
{
    s_pin_t *pin = key < self->pins_count ? self->pins[key] : NULL;
    if (!pin)
        return;
    if (pin->mark)
        zmq_msg_close (&pin->kept);
    mem_free (pin);
    self->pins[key] = NULL;
}

void
xpub_socket_destroy (xpub_socket_t **self_p)
{
    xpub_socket_t *self = *self_p;
    if (!self)
        return;
    zmq_msg_close (&self->last);
    for (size_t key = 0; key < self->pins_count; key++)
        s_unpin (self, (uint32_t) key);
    mem_free (self->pins);
    if (self->monitor)
        zmq_socket_monitor (self->socket, NULL, 0);
    sock_close (&self->monitor);
    if (self->endpoint)
        zmq_unbind (self->socket, self->endpoint);
    sock_close (&self->socket);
    zstr_free (&self->monitor_name);
    free (self->endpoint);
    subscribers_destroy (&self->subscribers);
    inflight_bytes_release (&self->queued);
    if (self->keyring)
        keyring_release (self->keyring, self->users);
    mem_free (self);
    *self_p = NULL;
}

static bool
s_is_inproc (const char *endpoint)
{
    return strncmp (endpoint, "inproc:", 7) == 0;
}

static bool
s_make_monitor (xpub_socket_t *self)
{
    static _Atomic uint64_t s_monitors; // libzmq frees the monitor's name some time after closing it, so
                                        // names are numbered
    self->monitor_name = zsys_sprintf ("inproc://zgrid-ear-%" PRIu64, ++s_monitors);
    self->monitor = sock_new (ZMQ_PAIR);
    if (!self->monitor || !self->monitor_name)
        return false;
    zsock_set_rcvhwm (self->monitor, 0); // The I/O thread must never block
    int events = ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED;
    return zmq_socket_monitor (self->socket, self->monitor_name, events) == 0
           && sock_connect (self->monitor, self->monitor_name) == 0;
}

static bool
s_bind (xpub_socket_t *self, const xpub_socket_config_t *config)
{
    bool inproc = s_is_inproc (config->endpoint);
    sock_set (self->socket, ZMQ_XPUB_VERBOSER, !inproc);
    sock_set (self->socket, ZMQ_SNDHWM, queue_padding_hwm (&self->padding));
    sock_set (self->socket, ZMQ_RCVHWM, S_RCVHWM);
    sock_set (self->socket, ZMQ_LINGER, inproc ? 0 : S_LINGER_MS);
    sock_set (self->socket, ZMQ_HANDSHAKE_IVL, S_HANDSHAKE_MS);
    int64_t most = SUBSCRIBERS_FRAME_MAX + 1 + S_COMMAND + CURVE_SEAL;
    zmq_setsockopt (self->socket, ZMQ_MAXMSGSIZE, &most, sizeof most);
    //  With one I/O thread, a connection's event arrives before its messages
    if (config->io_affinity)
        zsock_set_affinity (self->socket, config->io_affinity);
    if (!inproc && !s_make_monitor (self))
        return false;
    self->endpoint = bind_endpoint (self->socket, config->endpoint, ZAP_MEMBER);
    return self->endpoint != NULL;
}

xpub_socket_t *
xpub_socket_new (const xpub_socket_config_t *config, buf_t *why)
{
    subscribers_t *subscribers = config->subscribers;
    xpub_socket_t *self = subscribers ? mem_alloc_zero (1, sizeof (xpub_socket_t)) : NULL;
    if (!self) {
        subscribers_destroy (&subscribers);
        return NULL;
    }
    zmq_msg_init (&self->last);
    self->subscribers = subscribers;
    self->keyring = config->keyring;
    if (self->keyring)
        self->users = keyring_acquire (self->keyring, &self->users_version);
    self->padding = (queue_padding_t) { .limit = config->queue_max };
    self->queued = inflight_bytes_new ();
    self->socket = self->queued ? sock_new (ZMQ_XPUB) : NULL;
    if (!self->socket || !s_bind (self, config)) {
        cannot_bind (config->endpoint, why);
        xpub_socket_destroy (&self);
    }
    return self;
}

const char *
xpub_socket_endpoint (const xpub_socket_t *self)
{
    return self->endpoint;
}

const subscribers_t *
xpub_socket_audience (const xpub_socket_t *self)
{
    return self->subscribers;
}

void
xpub_socket_keep (xpub_socket_t *self, const view_t *view, uint64_t now)
{
    subscribers_keep (self->subscribers, view, now);
}

void *
xpub_socket_socket (xpub_socket_t *self)
{
    return self->socket;
}

void *
xpub_socket_monitor (xpub_socket_t *self)
{
    return self->monitor;
}

//  ------------------------------------------------------------------------------------------------
//  Connections

bool
xpub_socket_watch (xpub_socket_t *self, uint64_t now)
{
    zmq_msg_t message;
    zmq_msg_init (&message);
    if (zmq_msg_recv (&message, self->monitor, ZMQ_DONTWAIT) < 0) {
        zmq_msg_close (&message);
        return false;
    }
    uint16_t event = 0;
    uint32_t value = 0;
    const uint8_t *data = zmq_msg_data (&message);
    tsan_acquire (zmq_msg_data (&message));
    if (zmq_msg_size (&message) >= sizeof event + sizeof value) {
        memcpy (&event, data, sizeof event);
        memcpy (&value, data + sizeof event, sizeof value);
    }
    while (zmq_msg_more (&message) && zmq_msg_recv (&message, self->monitor, ZMQ_DONTWAIT) >= 0)
        ; // The frame with the address
    zmq_msg_close (&message);
    if (event == ZMQ_EVENT_ACCEPTED || event == ZMQ_EVENT_DISCONNECTED) {
        subscribers_close (self->subscribers, value, now);
        s_unpin (self, value);
    }
    if (event == ZMQ_EVENT_ACCEPTED)
        subscribers_open (self->subscribers, value);
    return true;
}

//  Checks that the descriptor is a connection accepted here: it may have been closed a moment ago.
static bool
s_is_ours (const xpub_socket_t *self, int descriptor)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        struct sockaddr_un local;
    } name;
    socklen_t size = sizeof name;
    memset (&name, 0, sizeof name);
    if (getsockname (descriptor, &name.any, &size) != 0)
        return false;
    uint16_t port = endpoint_port (self->endpoint);
    const curve_config_t *keys = context_listens_with ();
    bool relayed = keys && (keys->optional || keys->has_second); // Then its own ports are others
    if (relayed && name.any.sa_family == AF_INET)
        return context_serves (ntohs (name.v4.sin_port));
    return name.any.sa_family == AF_INET    ? ntohs (name.v4.sin_port) == port
           : name.any.sa_family == AF_INET6 ? ntohs (name.v6.sin6_port) == port
           : name.any.sa_family == AF_UNIX
               ? strncmp (name.local.sun_path, self->endpoint + 6, sizeof name.local.sun_path) == 0
               : false;
}

//  An XPUB cannot close a single connection, and accepts all subscriptions, so the connection is shut down by
//  its descriptor.
static void
s_cut (const xpub_socket_t *self, uint32_t key)
{
    if (self->monitor && s_is_ours (self, (int) key))
        shutdown ((int) key, SHUT_RDWR);
}

//  Who has sent a message; NULL: nobody who is known.
static const user_t *
s_user (const keyring_state_t *users, zmq_msg_t *message)
{
    uint8_t key[KEYS_SIZE];
    const char *text = zmq_msg_gets (message, "User-Id");
    if (!text)
        return users_guest (users->users);
    return keys_from_hex (bytes_str (text), key) ? keyring_find (users, key) : NULL;
}

void
xpub_socket_turn (xpub_socket_t *self)
{
    if (self->keyring && keyring_version (self->keyring) != self->users_version) {
        const keyring_state_t *before = self->users;
        self->users = keyring_acquire (self->keyring, &self->users_version);
        for (size_t key = 0; key < self->pins_count; key++) {
            s_pin_t *pin = self->pins[key];
            if (pin && pin->mark
                && sub_rights_differ (s_user (before, &pin->kept), s_user (self->users, &pin->kept)))
                s_cut (self, (uint32_t) key);
        }
        keyring_release (self->keyring, before);
    }
}

//  A key may have been revoked between the handshake and the first subscription.
static bool
s_may_subscribe (xpub_socket_t *self, bytes_t frame)
{
    return !self->keyring || sub_rights_allow (s_user (self->users, &self->last), frame);
}

//  The descriptor may belong to another connection by the time its messages are read: then the marks are
//  different.
static void
s_look (xpub_socket_t *self, uint32_t key, uint64_t now)
{
    const char *mark = zmq_msg_gets (&self->last, "Peer-Address");
    s_pin_t *pin = key < self->pins_count ? self->pins[key] : NULL;
    if (!mark || (pin && pin->mark == mark) || key >= SUBSCRIBERS_KEYS_MAX)
        return;
    if (pin) {
        subscribers_close (self->subscribers, key, now);
        subscribers_open (self->subscribers, key);
        s_unpin (self, key);
    }
    if (key >= self->pins_count) {
        size_t count = (key | 63) + 1;
        s_pin_t **pins = mem_resize (self->pins, count * sizeof (s_pin_t *));
        if (!pins)
            return;
        memset (pins + self->pins_count, 0, (count - self->pins_count) * sizeof (s_pin_t *));
        self->pins = pins;
        self->pins_count = count;
    }
    pin = self->pins[key] = mem_alloc_zero (1, sizeof (s_pin_t));
    if (!pin)
        return;
    zmq_msg_init (&pin->kept);
    zmq_msg_copy (&pin->kept, &self->last);
    pin->mark = mark;
}

bool
xpub_socket_receive (xpub_socket_t *self, uint64_t now, subscriber_event_t *heard, bytes_t *token)
{
    zmq_msg_close (&self->last);
    zmq_msg_init (&self->last);
    if (zmq_msg_recv (&self->last, self->socket, ZMQ_DONTWAIT) < 0)
        return false;
    *heard = SUB_EVENT_OK;
    tsan_acquire (zmq_msg_data (&self->last));
    bytes_t frame = bytes_of (zmq_msg_data (&self->last), zmq_msg_size (&self->last));
    if (!self->monitor) {
        *heard = subscribers_receive (self->subscribers, 0, frame, now, token);
        return true;
    }
    int key = zmq_msg_get (&self->last, ZMQ_SRCFD);
    if (key < 0)
        return true; // Of a closed connection, as the monitor reports too
    while (xpub_socket_watch (self, now))
        ;
    if (!subscribers_is_open (self->subscribers, (uint32_t) key))
        return true;
    s_look (self, (uint32_t) key, now);
    *heard = s_may_subscribe (self, frame)
                 ? subscribers_receive (self->subscribers, (uint32_t) key, frame, now, token)
                 : SUB_EVENT_EXCESS;
    if (*heard == SUB_EVENT_EXCESS)
        s_cut (self, (uint32_t) key);
    return true;
}

//  Takes over the body, but not the topic.
static void
s_send_frames (xpub_socket_t *self, zmq_msg_t *topic, zmq_msg_t *body)
{
    zmq_msg_t first;
    zmq_msg_init (&first);
    zmq_msg_copy (&first, topic);
    bool sent = zmq_msg_send (&first, self->socket, ZMQ_DONTWAIT | ZMQ_SNDMORE) >= 0;
    if (!sent)
        zmq_msg_close (&first);
    if (!sent || zmq_msg_send (body, self->socket, ZMQ_DONTWAIT) < 0)
        zmq_msg_close (body);
}

//  A short topic is covered by the allowance for each message.
static bool
s_count_frames (xpub_socket_t *self, zmq_msg_t *topic, zmq_msg_t *body)
{
    return inflight_bytes_load (self->queued, body)
           && (zmq_msg_size (topic) <= INFLIGHT_BYTES_EACH || inflight_bytes_load (self->queued, topic));
}

//  Sending never blocks: a subscriber with a full queue loses the message.
void
xpub_socket_send (xpub_socket_t *self, bytes_t topic, zmq_msg_t *body)
{
    zmq_msg_t first;
    uint64_t queued = inflight_bytes_bytes (self->queued);
    if (zmq_msg_init_size (&first, topic.size) != 0) {
        zmq_msg_close (body);
        return;
    }
    memcpy (zmq_msg_data (&first), topic.data, topic.size);
    tsan_publish (zmq_msg_data (&first));
    tsan_publish (zmq_msg_data (body));
    poll_hint_set (self->socket);
    size_t size = topic.size + zmq_msg_size (body);
    if (s_count_frames (self, &first, body)) {
        s_send_frames (self, &first, body);
        for (uint64_t left = queue_padding_count (&self->padding, queued, size); left; left--) {
            zmq_msg_t empty;
            zmq_msg_init (&empty);
            s_send_frames (self, &first, &empty);
        }
    } else
        zmq_msg_close (body);
    zmq_msg_close (&first);
}
