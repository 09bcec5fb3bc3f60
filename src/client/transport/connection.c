//  connection: a connection to one server endpoint (stream.h, or a DEALER socket), the records that wait for
//  it, and its window. Records are copied once, from where they were encoded into the message that is sent.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"

#include <sys/epoll.h>

#include "host/connect.h"
#include "base/tsan_annotate.h"
#include "host/files.h"
#include "base/mem.h"

#define S_FILES 2          // The socket's own, and its connection
#define S_QUEUED_PER_MS 64 // This many queued requests add a millisecond to CLIENT_BLOCKED_MS

connection_t *
connection_new (zgrid_client_t *client, const char *endpoint, size_t frame_max, uint32_t replies_max)
{
    if (!files_allow (S_FILES))
        return NULL;
    connection_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    STAILQ_INIT (&self->queue);
    self->receive_ms = -1;
    bool plain = strncmp (endpoint, "inproc:", 7) != 0;
    self->endpoint = mem_text (endpoint);
    if (self->endpoint && plain)
        self->stream = stream_new (endpoint, frame_max, client->keys);
    else if (self->endpoint) {
        //  It has threads, which plain sockets do not need
        client->context = client->context ? client->context : context_shared ();
        self->sock = client->context ? context_socket (client->context, ZMQ_DEALER) : NULL;
    }
    if (!self->stream && !self->sock) {
        int error = self->endpoint ? errno : ENOMEM;
        connection_destroy (&self);
        errno = error;
        return NULL;
    }
    if (self->stream) {
        if (client->credentials.keys)
            stream_use_credentials (self->stream, &client->credentials);
        return self;
    }
    //  The window limits what is sent, so the queue needs no limit of its own; a server never has more
    //  replies in flight than there are records
    zsock_set_sndhwm (self->sock, 0);
    zsock_set_rcvhwm (self->sock, (int) replies_max);
    int64_t largest = frame_max ? (int64_t) frame_max : -1;
    zmq_setsockopt (self->sock, ZMQ_MAXMSGSIZE, &largest, sizeof largest);
    if ((client->keys && sock_seal_client (self->sock, client->keys) != 0)
        || connect_endpoint (self->sock, endpoint) != 0) {
        connection_destroy (&self);
        errno = EINVAL;
    }
    return self;
}

void
connection_destroy (connection_t **self_p)
{
    connection_t *self = *self_p;
    if (self) {
        if (self->has_unsent)
            zmq_msg_close (&self->unsent);
        if (self->has_instant)
            zmq_msg_close (&self->instant);
        stream_destroy (&self->stream);
        sock_close (&self->sock);
        mem_free (self->endpoint);
        mem_free (self);
        *self_p = NULL;
    }
}

void
connection_restart (connection_t *self)
{
    assert (self->queued + self->flying == 0);
    if (self->has_unsent)
        zmq_msg_close (&self->unsent);
    self->has_unsent = self->more = false;
    self->watched = 0;
    self->invalidated = 0;
    stream_restart (self->stream);
}

//  Replaces an endpoint that the embedding node advertises by the one within this process.
static const char *
s_nearer (const zgrid_client_t *client, const char *endpoint)
{
    for (char **pair = client->inner_ends; pair && *pair; pair += 2)
        if (strcmp (pair[0], endpoint) == 0)
            return pair[1];
    return endpoint;
}

//  The counter can wrap, so this skips 0 and the numbers of open connections.
static uint32_t
s_next_number (zgrid_client_t *client)
{
    bool taken = true;
    while (taken) {
        taken = ++client->numbers == 0;
        for (size_t at = 0; at < client->connection_count; at++)
            taken = taken || client->connections[at]->number == client->numbers;
    }
    return client->numbers;
}

connection_t *
connection_to (zgrid_client_t *client, const char *endpoint)
{
    endpoint = s_nearer (client, endpoint);
    for (size_t at = 0; at < client->connection_count; at++)
        if (strcmp (client->connections[at]->endpoint, endpoint) == 0)
            return client->connections[at]->state == CONNECTION_LOST ? NULL : client->connections[at];
    if (client->connection_count == CLIENT_CONNECTIONS_MAX)
        return NULL;
    bool here = strncmp (endpoint, "inproc://", 9) == 0;
    //  The server's limits.frame_max is for requests. A reply may hold a value from before it was lowered.
    connection_t *connection = connection_new (client, endpoint, here ? 0 : INT32_MAX,
                                               client->window_records);
    if (!connection)
        return NULL;
    size_t size = (client->connection_count + 1) * sizeof *client->connections;
    connection_t **connections = mem_resize (client->connections, size);
    if (!connections) {
        connection_destroy (&connection);
        return NULL;
    }
    client->connections = connections;
    if (connection->stream)
        stream_expect (connection->stream, &client->cluster);
    connection->number = s_next_number (client);
    connections[client->connection_count++] = connection;
    connection_watch (client, connection);
    return connection;
}

void
connection_queue (connection_t *self, client_request_t *item)
{
    item_set_state (item, ITEM_QUEUED);
    item->connection = self;
    item->queued_as = ++self->position;
    STAILQ_INSERT_TAIL (&self->queue, item, place);
    self->queued++;
    self->queued_bytes += item->size;
}

void
connection_sweep (connection_t *self)
{
    struct items kept = STAILQ_HEAD_INITIALIZER (kept);
    for (client_request_t *item; (item = STAILQ_FIRST (&self->queue));) {
        STAILQ_REMOVE_HEAD (&self->queue, place);
        if (item->state == ITEM_DONE) {
            self->queued--;
            self->queued_bytes -= item->size;
        } else
            STAILQ_INSERT_TAIL (&kept, item, place);
    }
    STAILQ_CONCAT (&self->queue, &kept);
}

//  What the next message takes.
typedef struct {
    size_t count, bytes; // Records; 0: the window is full, or so nearly that waiting gives fewer messages
    uint16_t guard;      // Under which session; 0: under none
    bool parks;          // It consists of one record that may be parked
    const client_request_t *blocker; // The next record waits for the reply to this one
} s_plan_t;

static s_plan_t
s_plan (const connection_t *self, zgrid_client_t *client)
{
    s_plan_t plan = { .count = 0 };
    size_t charged = self->flying_bytes, flying = self->flying - self->waiting;
    bool narrow = false;
    client_request_t *item;
    client->runs.plan++;
    STAILQ_FOREACH (item, &self->queue, place)
    {
        if (plan.count == client->batch_records || plan.parks || (item->parks && plan.count))
            break;
        uint16_t guard = session_of (client, item);
        if (plan.count
            && (plan.bytes + item->size > client->batch_bytes
                || (guard && plan.guard && guard != plan.guard)))
            break;
        bool alone = flying + plan.count == 0; // One larger than the window goes alone
        if (!alone
            && (flying + plan.count >= client->window_records
                || charged + item->charge > client->window_bytes)) {
            narrow = true;
            break;
        }
        if (runs_may_follow (client, item) && (plan.blocker = runs_blocker (client, item)))
            break;
        if (!runs_fits_message (client, STAILQ_FIRST (&self->queue), item))
            break;
        plan.guard = guard ? guard : plan.guard;
        plan.parks = item->parks;
        plan.bytes += item->size;
        charged += item->charge;
        plan.count++;
    }
    if (narrow && flying > client->window_records / 2)
        plan.count = 0;
    return plan;
}

//  Stepping aside takes a pass over the queue, so a long queue does it less often.
static bool
s_blocks_too_long (const connection_t *self, const client_request_t *blocker)
{
    return wait_clock () - blocker->sent_at >= CLIENT_BLOCKED_MS + self->queued / S_QUEUED_PER_MS;
}

static client_request_t *
s_dequeue (connection_t *self)
{
    client_request_t *item = STAILQ_FIRST (&self->queue);
    STAILQ_REMOVE_HEAD (&self->queue, place);
    self->queued--;
    self->queued_bytes -= item->size;
    return item;
}

bool
connection_ready (const connection_t *self, const zgrid_client_t *client)
{
    if (!self->queued || self->has_unsent || !connection_usable (self))
        return false;
    //  Planning changes only how the requests in flight are indexed.
    s_plan_t plan = s_plan (self, (zgrid_client_t *) (uintptr_t) client);
    return plan.count || (plan.blocker && s_blocks_too_long (self, plan.blocker));
}

bool
connection_post (connection_t *self, bytes_t message)
{
    if (self->stream)
        return stream_send (self->stream, message);
    while (zmq_send (self->sock, message.data, message.size, ZMQ_DONTWAIT) == -1)
        if (errno != EINTR)
            return false;
    return true;
}

static bool
s_send (connection_t *self)
{
    if (self->stream) {
        bytes_t message = bytes_of (zmq_msg_data (&self->unsent), zmq_msg_size (&self->unsent));
        self->has_unsent = !stream_send (self->stream, message);
        if (!self->has_unsent)
            zmq_msg_close (&self->unsent);
        return !self->has_unsent;
    }
    tsan_publish (zmq_msg_data (&self->unsent));
    if (zmq_msg_send (&self->unsent, self->sock, ZMQ_DONTWAIT) != -1) {
        self->has_unsent = false;
        return true;
    }
    //  EAGAIN and EINTR: later
    if (errno != EAGAIN && errno != EINTR)
        connection_set_state (self, CONNECTION_LOST);
    self->has_unsent = true;
    return false;
}

//  Moves the first queued records into a message, and returns its end.
static uint8_t *
s_pack (connection_t *self, zgrid_client_t *client, const s_plan_t *plan, const client_session_t *guard,
        bool small, uint8_t *at)
{
    uint64_t now = wait_clock ();
    uint64_t stream = self->stream ? stream_number (self->stream) : 0;
    memcpy (at, WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE);
    at += WIRE_SIGNATURE_SIZE;
    if (guard)
        at = session_write (guard, &client->pending, client->clock_offset ? now + client->clock_offset : 0,
                            at);
    self->queued -= plan->count;
    self->flying += plan->count;
    for (size_t left = plan->count; left; left--) {
        client_request_t *item = STAILQ_FIRST (&self->queue);
        if (!item->id)
            pending_add (&client->pending, item);
        if (!item->rank)
            item->rank = item->id;
        if (item->guarded) {
            item->guard = plan->guard;
            item->apart = guard && guard->apart;
            client->session_uses[item->apart].slots[item->slot / 8] |= (uint8_t) (1u << item->slot % 8);
        }
        at = runs_send (client, item, at, request_copy (at, item, small));
        STAILQ_REMOVE_HEAD (&self->queue, place);
        item_set_state (item, ITEM_SENT);
        item->sent_at = now;
        item->sent_on = stream;
        item->sends += item->sends < UINT8_MAX;
        self->queued_bytes -= item->size;
        self->flying_bytes += item->charge;
        self->waiting += item->waits;
        retry_expect (client, item, now);
    }
    return at;
}

static void
s_free_message (void *data, void *hint)
{
    (void) hint;
    mem_free (data);
}

//  Creates the message `unsent`. Returns false if out of memory.
static bool
s_compose (connection_t *self, zgrid_client_t *client, const s_plan_t *plan)
{
    const client_session_t *guard = session_find (client, plan->guard);
    bool small = client->pending.last + client->pending.size * 2 + plan->count < UINT32_MAX;
    size_t size = WIRE_SIGNATURE_SIZE + plan->bytes - (small ? plan->count * REQUEST_SPARE : 0)
                  + (guard ? CLIENT_WITH_SIZE + (client->clock_offset ? CLIENT_SENT_SIZE : 0) : 0);
    bool is_exact = plan->count == 1 && !plan->parks
                    && !runs_may_follow (client, STAILQ_FIRST (&self->queue));
    if (is_exact && zmq_msg_init_size (&self->unsent, size) != 0)
        return false;
    uint8_t *data = is_exact ? zmq_msg_data (&self->unsent)
                             : mem_alloc (size + plan->count * RUNS_OPTIONS_MAX);
    if (!data)
        return false;
    size = (size_t) (s_pack (self, client, plan, guard, small, data) - data);
    if (is_exact || zmq_msg_init_data (&self->unsent, data, size, s_free_message, NULL) == 0)
        return true;
    mem_free (data); // The records are then treated like those of a lost message
    return false;
}

//  Executes the batch in `unsent` on this thread, if the node that embeds this client has its records and its
//  actor has nothing else to do. Only while no other request is on its way that may be for the same key: what
//  was sent first is executed first. What goes to the router may be for any key.
static bool
s_run (connection_t *self, zgrid_client_t *client, size_t count)
{
    const connection_t *router = client->connections[0];
    if (!client->near || self == router || self->flying != count || router->flying > router->waiting
        || self->has_instant)
        return false;
    buf_reset (&client->replied);
    bytes_t body = bytes_of (zmq_msg_data (&self->unsent), zmq_msg_size (&self->unsent));
    if (!client->local.run (client->near, body, &client->replied))
        return false;
    zmq_msg_close (&self->unsent);
    //  Without memory it was sent and has no answer
    if (!client->replied.failed && zmq_msg_init_size (&self->instant, client->replied.size) == 0) {
        memcpy (zmq_msg_data (&self->instant), client->replied.data, client->replied.size);
        self->has_instant = true;
    }
    return true;
}

//  False if nothing more can be sent now.
static bool
s_send_batch (connection_t *self, zgrid_client_t *client, client_request_t **blocked_p)
{
    if (self->has_unsent && !s_send (self))
        return false;
    s_plan_t plan = { .count = 0 };
    if (self->queued)
        plan = s_plan (self, client);
    if (plan.count == 0 && plan.blocker) {
        if (s_blocks_too_long (self, plan.blocker)) {
            *blocked_p = s_dequeue (self);
            return false;
        }
        uint64_t due = wait_clock () + CLIENT_BLOCKED_MS;
        client->later_at = due < client->later_at ? due : client->later_at;
    }
    if (plan.count == 0 || !pending_reserve (&client->pending, plan.count)
        || !s_compose (self, client, &plan))
        return false;
    client->poked = true;
    return (!plan.parks && s_run (self, client, plan.count)) || s_send (self);
}

//  A plain receive with a time limit.
static bool
s_receive (connection_t *self, zmq_msg_t *message, int wait_ms)
{
    if (wait_ms == 0)
        return sock_receive (self->sock, message);
    if (self->receive_ms != wait_ms) {
        zmq_setsockopt (self->sock, ZMQ_RCVTIMEO, &wait_ms, sizeof wait_ms);
        self->receive_ms = wait_ms;
    }
    return zmq_msg_recv (message, self->sock, 0) != -1;
}

bool
connection_receive (connection_t *self, zmq_msg_t *message, int wait_ms)
{
    if (self->has_instant) {
        self->has_instant = self->more = false;
        return zmq_msg_move (message, &self->instant) == 0;
    }
    if (self->stream) {
        bool arrived = stream_receive (self->stream, message, &self->more, wait_ms);
        self->received_on = stream_number (self->stream);
        return arrived;
    }
    bool received = s_receive (self, message, wait_ms);
    if (!received && errno != EAGAIN && errno != EINTR)
        connection_set_state (self, CONNECTION_LOST);
    self->more = received && zmq_msg_more (message);
    return received;
}

zmq_pollitem_t
connection_poll (const connection_t *self)
{
    if (self->stream)
        return (zmq_pollitem_t) { .fd = stream_fd (self->stream), .events = stream_events (self->stream) };
    return (zmq_pollitem_t) { .socket = self->sock,
                              .events = (short) (ZMQ_POLLIN | (self->has_unsent ? ZMQ_POLLOUT : 0)) };
}

int
connection_wait_limit (const connection_t *self, int wait_ms)
{
    uint64_t due = self->stream ? stream_due (self->stream) : TIME_NEVER;
    if (due == TIME_NEVER)
        return wait_ms;
    uint64_t now = wait_clock (), left = due > now ? due - now : 0;
    return left < (uint64_t) wait_ms ? (int) left : wait_ms;
}

client_request_t *
connection_flush (connection_t *self, zgrid_client_t *client, bool all)
{
    client_request_t *blocked = NULL;
    while (connection_usable (self) && (self->queued || self->has_unsent)) {
        bool full = self->queued >= client->batch_records || self->queued_bytes >= client->batch_bytes;
        if (!all && !full)
            break;
        if (!s_send_batch (self, client, &blocked))
            break;
    }
    return blocked;
}

void
connection_land (zgrid_client_t *client, client_request_t *item)
{
    connection_t *self = item->connection;
    assert (item->state == ITEM_SENT && self->flying);
    runs_land (client, item);
    self->flying--;
    self->waiting -= item->waits;
    self->flying_bytes -= item->charge;
}

void
connection_end (zgrid_client_t *client, client_request_t *item)
{
    if (client->cached)
        near_cache_ended (client, item);
    if (item->settles)
        client->track_acks (client, item, reply_overdue (item));
    if (item->ticket)
        order_end (client, item);
    //  BYE could overtake and cancel an unanswered write, such as the release of a lock.
    if (item->guard && (item->state == ITEM_SENT || item->doubt))
        client->session_uses[item->apart].partitions = 0;
    if (item->state == ITEM_SENT)
        connection_land (client, item);
    if (item->id)
        pending_remove (&client->pending, item);
    item_set_state (item, ITEM_DONE);
}

void
connection_silent (zgrid_client_t *client, connection_t *connection)
{
    if (connection == client->connections[0] || strncmp (connection->endpoint, "inproc://", 9) == 0)
        return;
    connection->doubt_until = wait_clock () + CLIENT_DOUBT_MS;
    learn_soon (client);
}

void
connection_watch (zgrid_client_t *self, connection_t *connection)
{
    if (self->epoll.number == -1 || (connection->watched && !connection->stream))
        return;
    zmq_pollitem_t item = connection_poll (connection);
    size_t size = sizeof item.fd;
    if (item.socket)
        zmq_getsockopt (item.socket, ZMQ_FD, &item.fd, &size);
    uint64_t number = connection->stream ? stream_number (connection->stream) : 1;
    if (item.fd < 0 || (number == connection->watched && item.events == connection->watched_events))
        return;
    struct epoll_event event = { .events = item.events & ZMQ_POLLOUT && !item.socket ? EPOLLIN | EPOLLOUT
                                                                                     : EPOLLIN };
    //  Closed descriptors leave the epoll set automatically
    if (epoll_ctl (self->epoll.number, EPOLL_CTL_MOD, item.fd, &event) == 0
        || epoll_ctl (self->epoll.number, EPOLL_CTL_ADD, item.fd, &event) == 0) {
        connection->watched = number;
        connection->watched_events = item.events;
    }
}
