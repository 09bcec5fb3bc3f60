//  client_socket: see client_socket.h.
//  SPDX-License-Identifier: MPL-2.0
#include "client_socket.h"

#include "actor.h"
#include "bind.h"
#include "host/context.h"
#include "base/mem.h"
#include "protocol/security/permission.h"
#include "monitoring/statistics/stats_request.h"
#include "actors/net/zmtp_server.h"
#include "monitoring/statistics/stats.h"

#define S_HEADERS 65536 // Of a message's frames, and its envelope
#define S_DRAIN_MS 2000 // After an oversized frame, how long a connection stays open for outstanding replies
#define S_DRAINING_MAX 16     // Such connections at a time; further ones are closed immediately
#define S_REVOKED_MS 250      // How long the connections of a removed user stay open to receive DENIED
#define S_WARN_MS 10000       // The shortest interval between two warnings about discarded messages
#define S_ANNOUNCED_MIN 65536 // Bytes of a reply from which it is announced

_Static_assert(ZMTP_SERVER_ROUTE < PROXY_ROUTE_MIN, "a connection's ID must not look like a proxy route");

typedef struct {
    uint8_t route[ZMTP_SERVER_ROUTE];
    uint64_t deadline; // 0 until the next turn
} s_draining_t;

struct client_socket {
    void (*closed) (void *arg, bytes_t route);
    void *closed_arg;
    void *socket;
    zmtp_server_t *server;
    const char *door;
    const bytes_t *cluster;
    const lease_t *lease;
    uint64_t lease_until, renewal_due_at; // See s_is_in_contact
    int linger;
    backpressure_t *flow;
    inflight_replies_t *large;
    client_stats_t *client_stats; // NULL: no statistics per client
    client_stat_t *sender;        // Of the last message; NULL: unknown
    stats_t *counters;
    multipart_t frames;
    uint8_t proxy_route[PROXY_ROUTE_MAX]; // Of the last message, if it has one
    log_fn_t logger;
    uint64_t warn_at;
    keyring_t *keyring;           // NULL: no keys
    const keyring_state_t *users; // Of it, and its version
    uint64_t users_version;
    uint64_t reported_version; // See client_socket_has_new_users
    bool has_reloaded;         // Connections with revoked keys have yet to be closed,
    uint64_t close_revoked_at; // at this time; 0 until the next turn
    denial_log_t *denials;
    denial_log_t *mistakes; // Logs wrong socket types on a node without authentication; may be NULL
    audit_log_t *audit;
    //  The sender of the last message; "": unauthenticated. It is a copy, because a reload frees the users
    char user[KEYS_USER_MAX + 1];
    bool is_user; // It is one from the users file
    s_draining_t draining[S_DRAINING_MAX];
    size_t draining_count;
    bool lost_client;                         // See client_socket_has_lost_client
    buf_t admitted;                           // A body with refusals
    char *bound[CLIENT_SOCKET_ENDPOINTS_MAX]; // By configured endpoint; NULL: not bound
};

static bool
s_bind (client_socket_t *self, size_t which, const char *endpoint, buf_t *why)
{
    if (strncmp (endpoint, "inproc:", 7) != 0) {
        const char *fault;
        self->bound[which] = zmtp_server_listen (self->server, endpoint, &fault);
        if (!self->bound[which])
            cannot_bind_for (endpoint, fault, why);
        return self->bound[which] != NULL;
    }
    self->bound[which] = bind_endpoint (self->socket, endpoint, ZAP_CLIENT);
    if (!self->bound[which])
        cannot_bind (endpoint, why);
    return self->bound[which] != NULL;
}

typedef struct {
    const keyring_state_t *before, *after;
} s_reload_t;

//  A member whose old key was removed must reconnect with its new one immediately, or the requests that it
//  forwards would be denied.
static bool
s_may_stay (void *arg, const uint8_t *key)
{
    const s_reload_t *reload = arg;
    return !key || keyring_find (reload->after, key) || keyring_find (reload->before, key) != &user_member;
}

//  Applies a change of keys or users. From here on, every request with a revoked key is denied.
static void
s_look_up_users (client_socket_t *self)
{
    if (!self->keyring || keyring_version (self->keyring) == self->users_version)
        return;
    const keyring_state_t *before = self->users;
    self->users = keyring_acquire (self->keyring, &self->users_version);
    zmtp_server_set_certificate (self->server, &self->users->certificate);
    if (!before)
        return;
    zmtp_server_review (self->server, s_may_stay, &(s_reload_t) { before, self->users });
    keyring_release (self->keyring, before);
    self->has_reloaded = true;
    self->close_revoked_at = 0;
}

//  A client that waits for a job or a change takes a closed connection for an outage, and keeps waiting. It
//  is therefore disconnected only after its requests have been denied. Returns the time until that is due.
static uint64_t
s_close_revoked (client_socket_t *self, uint64_t now)
{
    if (!self->has_reloaded)
        return UINT64_MAX;
    if (!self->close_revoked_at)
        self->close_revoked_at = now + S_REVOKED_MS;
    if (now < self->close_revoked_at)
        return self->close_revoked_at - now;
    zmtp_server_check_users (self->server);
    self->has_reloaded = false;
    return UINT64_MAX;
}

//  Without statistics per client there is no count of requests in flight, so there may be some.
static bool
s_awaits_replies (const client_socket_t *self, bytes_t route)
{
    const client_stat_t *client = self->client_stats ? client_stats_find (self->client_stats, route) : NULL;
    return !self->client_stats || (client && client->in_flight > 0);
}

//  A member whose lease is not being renewed may be cut off from the others, so it must not keep its clients
//  waiting. Renewals are late on a slow link, so each may take half of the time that the last one has left.
static bool
s_is_in_contact (client_socket_t *self)
{
    uint64_t until = lease_end (self->lease), now = actor_boot ();
    if (until != self->lease_until) {
        self->lease_until = until;
        self->renewal_due_at = until > now ? now + (until - now) / 2 : 0;
    }
    return now < self->renewal_due_at;
}

static bool
s_is_working (void *arg, bytes_t route)
{
    client_socket_t *self = arg;
    return s_awaits_replies (self, route) && (!self->lease || s_is_in_contact (self));
}

//  Another thread may still be executing the requests that came before an oversized frame.
static bool
s_defers_close (void *arg, bytes_t route)
{
    client_socket_t *self = arg;
    if (self->draining_count == S_DRAINING_MAX || !s_awaits_replies (self, route))
        return false;
    s_draining_t *draining = &self->draining[self->draining_count++];
    memcpy (draining->route, route.data, sizeof draining->route);
    draining->deadline = 0;
    return true;
}

//  Returns the milliseconds until the next deadline; UINT64_MAX: no connection is draining.
static uint64_t
s_close_drained (client_socket_t *self, uint64_t now)
{
    uint64_t next = UINT64_MAX;
    for (size_t index = self->draining_count; index-- > 0;) {
        s_draining_t *draining = &self->draining[index];
        bytes_t route = bytes_of (draining->route, sizeof draining->route);
        if (!draining->deadline)
            draining->deadline = now + S_DRAIN_MS;
        if (now < draining->deadline && s_awaits_replies (self, route))
            next = sooner (next, draining->deadline - now);
        else {
            zmtp_server_refuse (self->server, route, NULL);
            *draining = self->draining[--self->draining_count];
        }
    }
    return next;
}

static void
s_note_closed (void *arg, bytes_t route)
{
    client_socket_t *self = arg;
    const client_stat_t *client = self->client_stats ? client_stats_find (self->client_stats, route) : NULL;
    self->lost_client = self->lost_client || !client || client->in_flight > 0;
    if (self->closed)
        self->closed (self->closed_arg, route);
}

//  A mere claim counts only where a client without a key has all permissions anyway.
static bool
s_is_member (void *arg, const zmtp_t *peer)
{
    const client_socket_t *self = arg;
    const uint8_t *key = zmtp_user (peer);
    if (key)
        return self->users && keyring_find (self->users, key) == &user_member;
    return peer->claims_member && (!self->users || users_guest (self->users->users) == &user_member);
}

static zmtp_server_t *
s_make_server (client_socket_t *self, const client_socket_config_t *config, stats_t *counters)
{
    zmtp_server_config_t server = { .frame_max = (uint64_t) config->frame_max,
                                    .message_max = (uint64_t) config->frame_max + config->flow.window_bytes
                                                   + S_HEADERS,
                                    .output_max = config->large_max,
                                    .waiting = inflight_replies_waiting (),
                                    .linger = config->linger,
                                    .table = config->table,
                                    .door = config->door,
                                    .counts = !config->client_stats_max,
                                    .redis = config->redis,
                                    .http = config->http,
                                    .serves_probes = config->serves_probes,
                                    .subs = config->subs,
                                    .shared = config->shared,
                                    .lane = config->lane,
                                    .curve = config->curve,
                                    .gone = s_note_closed,
                                    .gone_arg = self,
                                    .denials = config->denials,
                                    .mistakes = self->mistakes,
                                    .defers_close = s_defers_close,
                                    .defers_close_arg = self,
                                    .is_member = config->serves_members ? s_is_member : NULL,
                                    .is_member_arg = self,
                                    .arriving = config->arriving,
                                    .arriving_arg = config->arriving_arg,
                                    .is_working = s_is_working,
                                    .is_working_arg = self };
    return zmtp_server_new (&server, counters);
}

client_socket_t *
client_socket_new (const client_socket_config_t *config, const char *const *endpoints, size_t count,
                   stats_t *counters, buf_t *why)
{
    client_socket_t *self = mem_alloc_zero (1, sizeof (client_socket_t));
    if (!self) {
        buf_add_text (why, "out of memory");
        return NULL;
    }
    self->counters = counters;
    self->door = config->door;
    self->lease = config->lease;
    self->cluster = config->cluster;
    self->logger = config->logger;
    self->closed = config->closed;
    self->closed_arg = config->closed_arg;
    self->linger = config->linger;
    self->keyring = config->keyring;
    self->denials = config->denials;
    self->mistakes = !config->denials && config->logger.line ? denial_log_new (&config->logger) : NULL;
    self->audit = config->audit;
    self->flow = backpressure_new (&config->flow, counters);
    self->large = inflight_replies_new (config->large_max);
    self->socket = sock_new (ZMQ_ROUTER);
    self->server = s_make_server (self, config, counters);
    self->client_stats = config->client_stats_max ? client_stats_new (config->client_stats_max) : NULL;
    if (!self->flow || !self->large || !self->socket || !self->server
        || (config->client_stats_max && !self->client_stats)) {
        buf_add_text (why, "out of memory or sockets");
        client_socket_destroy (&self);
        return NULL;
    }
    zsock_set_router_mandatory (self->socket, 1);
    zsock_set_sndhwm (self->socket, config->sndhwm);
    zsock_set_rcvhwm (self->socket, config->rcvhwm);
    assert (count <= CLIENT_SOCKET_ENDPOINTS_MAX);
    for (size_t at = 0; at < count; at++)
        if (endpoints[at] && !s_bind (self, at, endpoints[at], why)) {
            client_socket_destroy (&self);
            return NULL;
        }
    s_look_up_users (self);
    return self;
}

void
client_socket_destroy (client_socket_t **self_p)
{
    client_socket_t *self = *self_p;
    if (!self)
        return;
    //  Unbinding closes the connections but lets queued replies leave; ending the context waits for them
    if (self->socket)
        zmq_setsockopt (self->socket, ZMQ_LINGER, &self->linger, sizeof self->linger);
    //  Inproc names must be unbound explicitly
    for (size_t at = 0; at < CLIENT_SOCKET_ENDPOINTS_MAX; at++)
        if (self->bound[at]) {
            if (strncmp (self->bound[at], "inproc:", 7) == 0)
                zmq_unbind (self->socket, self->bound[at]);
            free (self->bound[at]);
        }
    sock_close (&self->socket);
    self->closed = NULL; // The owner may have freed its tables already
    zmtp_server_destroy (&self->server);
    denial_log_destroy (&self->mistakes);
    backpressure_destroy (&self->flow);
    inflight_replies_destroy (&self->large);
    client_stats_destroy (&self->client_stats);
    buf_clear (&self->admitted);
    if (self->keyring)
        keyring_release (self->keyring, self->users);
    mem_free (self);
    *self_p = NULL;
}

void *
client_socket_socket (client_socket_t *self)
{
    return self->socket;
}

const certificate_t *
client_socket_certificate (const client_socket_t *self)
{
    return self->users ? &self->users->certificate : NULL;
}

poll_source_t *
client_socket_source (client_socket_t *self)
{
    return zmtp_server_source (self->server);
}

const char *
client_socket_endpoint (const client_socket_t *self, size_t which)
{
    return self->bound[which] ? self->bound[which] : "";
}

//  Refuses a whole message with one reply, whose ID is 0.
static void
s_refuse (client_socket_t *self, const client_msg_t *arrival, unsigned status, const char *why, uint64_t now)
{
    buf_t out = BUF_INIT;
    wire_begin (&out);
    wire_reply_error (&out, 0, status, why);
    bytes_t body = buf_bytes (&out);
    if (!out.failed)
        client_socket_reply (self, arrival->route, arrival->envelope, arrival->envelope_count, &body, 1, 1,
                             now);
    buf_clear (&out);
}

//  Records the sender. True: the first message of a connection.
static bool
s_meet (client_socket_t *self, bytes_t route, uint64_t bytes, uint64_t now)
{
    client_stat_t *client = self->sender = self->client_stats
                                               ? client_stats_touch (self->client_stats, route, now)
                                               : NULL;
    if (!client)
        return false;
    client->bytes_in += bytes;
    if (client->messages++)
        return false;
    const char *address = multipart_address (&self->frames);
    bool remote = address && *address;
    snprintf (client->address, sizeof client->address, "%s", remote ? address : "local");
    return remote;
}

//  The sender gets no reply, so the log is the only place that can explain why. Returns false.
static bool
s_discard (client_socket_t *self, uint64_t *counter, const char *reason, uint64_t now)
{
    ++*counter;
    if (!self->logger.line || now < self->warn_at)
        return false;
    const char *address = multipart_address (&self->frames);
    const char *const pairs[] = { "reason", reason, "address", address && *address ? address : "local",
                                  NULL };
    self->logger.line (self->logger.arg, LOG_FN_WARNING, "discarded a client's message", pairs);
    self->warn_at = now + S_WARN_MS;
    return false;
}

//  Removes the cluster frame, if the envelope has one. Returns false if the message was refused.
static bool
s_check_cluster (client_socket_t *self, client_msg_t *arrival, uint64_t now)
{
    if (arrival->envelope_count == 0)
        return true;
    bytes_t frame = arrival->envelope[arrival->envelope_count - 1];
    if (frame.size <= PROXY_CLUSTER_PREFIX_SIZE
        || memcmp (frame.data, PROXY_CLUSTER_PREFIX, PROXY_CLUSTER_PREFIX_SIZE) != 0)
        return true;
    arrival->envelope_count--;
    if (bytes_equal (bytes_after (frame, PROXY_CLUSTER_PREFIX_SIZE), *self->cluster))
        return true;
    s_refuse (self, arrival, ZGRID_CLUSTER_MISMATCH, "this server is not in the expected cluster", now);
    return false;
}

//  Moves the routing IDs of a DEALER behind proxies from the envelope into the route. Returns false if the
//  message was discarded.
static bool
s_join_route (client_socket_t *self, client_msg_t *arrival, uint64_t now)
{
    size_t count = arrival->envelope_count;
    if (count == 0 || arrival->envelope[count - 1].size == 0)
        return true;
    size_t size = proxy_route_join (arrival->route, arrival->envelope, count, self->proxy_route);
    arrival->route = bytes_of (self->proxy_route, size);
    arrival->envelope_count = 0;
    return size
           || s_discard (self, &self->counters->envelopes,
                         "its routing IDs are too long; keep them within 230 bytes in total", now);
}

//  Splits the frames. False: malformed, and counted.
static bool
s_parse (client_socket_t *self, client_msg_t *arrival, uint64_t now)
{
    multipart_t *frames = &self->frames;
    int body = frames->count > 1 ? wire_find_body (frames->frames + 1, frames->count - 1) : -1;
    if (body == -2)
        return s_discard (self, &self->counters->envelopes, "its envelope has more than 8 frames", now);
    if (body < 0)
        return s_discard (self, &self->counters->foreign,
                          "it has no zgrid request; the frame after the envelope must begin with ZG", now);
    if (frames->overflow)
        return s_discard (self, &self->counters->foreign, "it has too many attachments", now);
    size_t at = (size_t) body + 1;
    *arrival = (client_msg_t) { .route = frames->frames[0],
                                .socket = self,
                                .envelope = frames->frames + 1,
                                .envelope_count = (size_t) body,
                                .body = frames->frames[at],
                                .attachments = frames->frames + at + 1,
                                .attachment_count = frames->count - at - 1 };
    uint64_t bytes = 0;
    for (size_t frame = at; frame < frames->count; frame++)
        bytes += frames->frames[frame].size;
    self->counters->bytes_in += bytes;
    arrival->first = s_meet (self, arrival->route, bytes, now);
    arrival->sender = self->sender;
    backpressure_verdict_t verdict = backpressure_arrival (self->flow, arrival->route, now);
    if (verdict == BACKPRESSURE_DISCARD)
        return false;
    arrival->busy = verdict == BACKPRESSURE_BUSY || inflight_replies_refuses (self->large, arrival->route)
                    || zmtp_server_refuses (self->server, arrival->route);
    if (!wire_open (arrival->body, &arrival->records)) {
        self->counters->malformed++;
        s_refuse (self, arrival, ZGRID_MALFORMED, "unsupported protocol version; expected 1", now);
        return false;
    }
    return true;
}

//  The user who sent the present message. NULL: unknown.
static const user_t *
s_sender (const client_socket_t *self, bytes_t route)
{
    if (route.size != ZMTP_SERVER_ROUTE) // Within the process
        return &user_member;
    const uint8_t *key = zmtp_server_user (self->server, route);
    return key ? keyring_find (self->users, key) : users_guest (self->users->users);
}

const user_t *
client_socket_find_user (const client_socket_t *self, bytes_t name)
{
    return self->users ? users_find (self->users->users, name) : NULL;
}

uint64_t
client_socket_users_version (client_socket_t *self)
{
    s_look_up_users (self);
    return self->users_version;
}

bool
client_socket_may (client_socket_t *self, bytes_t route, uint32_t rights, bytes_t name)
{
    route = proxy_route_connection (route);
    if (!self->keyring || route.size != ZMTP_SERVER_ROUTE) // Clients within the process may do everything
        return true;
    s_look_up_users (self);
    return users_may (s_sender (self, route), rights, name);
}

bool
client_socket_has_new_users (client_socket_t *self)
{
    uint64_t reported = self->reported_version;
    self->reported_version = client_socket_users_version (self);
    return self->reported_version != reported;
}

bool
client_socket_permits (void *arg, bytes_t route, uint32_t rights, bytes_t name, denial_t *denial)
{
    client_socket_t *self = arg;
    route = proxy_route_connection (route);
    if (!self->keyring || route.size != ZMTP_SERVER_ROUTE || !zmtp_server_is_connected (self->server, route)
        || permission_has (s_sender (self, route), rights, name, denial))
        return true;
    self->counters->denied++;
    return false;
}

//  Replaces the records that their user may not send by refusals, which are answered in their places.
static void
s_admit (client_socket_t *self, client_msg_t *arrival, uint64_t now)
{
    denial_t denial;
    s_look_up_users (self);
    const user_t *user = arrival->user = s_sender (self, arrival->route);
    bool guest = user == &user_member && !zmtp_server_user (self->server, arrival->route);
    self->is_user = user && user != &user_member;
    self->user[0] = 0;
    if (user && !guest)
        memcpy (self->user, user->name, sizeof self->user);
    if (self->sender && !*self->sender->user) {
        memcpy (self->sender->user, self->user, sizeof self->user);
        self->sender->is_member = user == &user_member && !guest;
    }
    if (user == &user_member)
        return;
    buf_reset (&self->admitted);
    uint32_t denied = permission_filter (user, arrival->records, &self->admitted, &denial);
    if (denied == 0)
        return;
    const char *address = multipart_address (&self->frames);
    self->counters->denied += denied;
    if (denial.status != ZGRID_MALFORMED || denied > 1)
        denial_log_add (self->denials, user ? user->name : "", denial.text, address ? address : "", denied,
                        now);
    arrival->body = buf_bytes (&self->admitted);
    if (self->admitted.failed || !wire_open (arrival->body, &arrival->records)) { // Out of memory
        arrival->body = bytes_of (NULL, 0);
        arrival->records = mp_of (arrival->body);
    }
}

client_socket_step_t
client_socket_receive (client_socket_t *self, bool plain, client_msg_t *arrival, uint64_t now)
{
    multipart_close (&self->frames);
    if (!(plain ? zmtp_server_receive (self->server, &self->frames, now)
                : multipart_receive (&self->frames, self->socket)))
        return CLIENT_SOCKET_EMPTY;
    self->counters->messages++;
    if (!s_parse (self, arrival, now) || !s_check_cluster (self, arrival, now))
        return CLIENT_SOCKET_JUNK;
    if (self->keyring)
        s_admit (self, arrival, now);
    return s_join_route (self, arrival, now) ? CLIENT_SOCKET_TAKEN : CLIENT_SOCKET_JUNK;
}

bytes_t
client_msg_origin (const void *arg, bytes_t claimed, origin_room_t *room)
{
    const client_msg_t *message = arg;
    client_socket_t *self = message->socket;
    const char *user = "", *address = "local";
    bool is_trusted = !self;
    if (self && proxy_route_connection (message->route).size == ZMTP_SERVER_ROUTE) {
        const zmtp_t *peer = zmtp_server_peer (self->server, proxy_route_connection (message->route),
                                               &address);
        address = peer && !*address ? "local" : address;
        is_trusted = peer && s_is_member (self, peer);
        user = is_trusted ? CLIENT_STATS_MEMBER : self->user;
    }
    if (is_trusted && origin_is_valid (claimed))
        return claimed;
    return origin_make (bytes_str (user), bytes_str (address), room);
}

void
client_socket_audit (void *client_socket, const request_t *request)
{
    const client_socket_t *self = client_socket;
    const char *address = multipart_address (&self->frames);
    if (!address || request->faulty)
        return;
    audit_action_t action;
    audit_describe_request (request, &action);
    //  A user cannot hide a request by marking it as forwarded
    if (action.forwarded && !self->is_user)
        return;
    audit_log_add (self->audit, &action, "native", *self->user ? self->user : AUDIT_ANONYMOUS, address,
                   actor_moment ().now);
}

bool
client_socket_has_more (client_socket_t *self)
{
    return zmtp_server_rest (self->server) == ZMTP_REST_MESSAGE;
}

bool
client_socket_is_consumed (client_socket_t *self)
{
    return zmtp_server_rest (self->server) == ZMTP_REST_NONE;
}

static backpressure_sent_t
s_send_frames (client_socket_t *self, bytes_t route, const bytes_t *frames, size_t count)
{
    if (route.size == ZMTP_SERVER_ROUTE)
        return zmtp_server_send (self->server, route, frames, count);
    int code = multipart_send (self->socket, route, frames, count, self->large);
    return code == 0 ? BACKPRESSURE_SENT : code == EAGAIN ? BACKPRESSURE_FULL : BACKPRESSURE_GONE;
}

//  Most replies go to the sender of the present message, which saves a lookup.
static inline client_stat_t *
s_find_recipient (const client_socket_t *self, bytes_t route)
{
    if (self->sender && bytes_equal (bytes_of (self->sender->route, self->sender->route_size), route))
        return self->sender;
    return self->client_stats ? client_stats_find (self->client_stats, route) : NULL;
}

static backpressure_sent_t
s_send (void *arg, bytes_t route, const bytes_t *frames, size_t count)
{
    client_socket_t *self = arg;
    backpressure_sent_t sent = s_send_frames (self, route, frames, count);
    uint64_t bytes = 0;
    for (size_t at = 0; at < count && sent == BACKPRESSURE_SENT; at++)
        bytes += frames[at].size;
    self->counters->bytes_out += bytes;
    client_stat_t *client = s_find_recipient (self, route);
    if (client)
        client->bytes_out += bytes;
    return sent;
}

static backpressure_sent_t
s_try_send (client_socket_t *self, bytes_t route, const bytes_t *frames, size_t count)
{
    return backpressure_is_slow (self->flow, route) ? BACKPRESSURE_FULL : s_send (self, route, frames, count);
}

backpressure_sent_t
client_socket_push (void *arg, bytes_t route, const bytes_t *frames, size_t count)
{
    bytes_t all[MULTIPART_MAX];
    size_t hops = proxy_route_hops (route, all);
    memcpy (all + hops, frames, count * sizeof *frames);
    return s_try_send (arg, proxy_route_connection (route), all, hops + count);
}

void
client_socket_relay_progress (client_socket_t *self)
{
    zmtp_server_relay_progress (self->server);
}

void
client_socket_announce (client_socket_t *self, bytes_t route)
{
    zmtp_server_announce (self->server, route);
}

//  A ZeroMQ library shows nothing of a message until it is complete, so its user needs to know the size.
static void
s_announce_reply (client_socket_t *self, bytes_t route, const bytes_t *frames, size_t count)
{
    uint64_t size = 0;
    for (size_t at = 0; at < count; at++)
        size += frames[at].size;
    if (size < S_ANNOUNCED_MIN || !zmtp_server_announces (self->server, route))
        return;
    uint8_t room[32];
    buf_t push = { room, 0, sizeof room, false };
    wire_begin (&push);
    wire_add_array (&push, 5);
    wire_add_uint (&push, 0);
    wire_add_text (&push, "LARGE");
    wire_add_uint (&push, size);
    wire_add_uint (&push, 0);
    wire_add_nil (&push);
    const bytes_t frame = buf_bytes (&push);
    s_try_send (self, route, &frame, 1);
}

void
client_socket_reply (client_socket_t *self, bytes_t route, const bytes_t *envelope, size_t envelope_count,
                     const bytes_t *frames, size_t count, uint64_t records, uint64_t now)
{
    bytes_t all[MULTIPART_MAX];
    if (envelope_count == 0) // A REQ socket accepts only one message
        s_announce_reply (self, route, frames, count);
    size_t all_count = proxy_route_has_hops (route) ? proxy_route_hops (route, all) : 0;
    route = proxy_route_connection (route);
    for (size_t at = 0; at < envelope_count; at++)
        all[all_count++] = envelope[at];
    for (size_t at = 0; at < count; at++)
        all[all_count++] = frames[at];
    backpressure_sent_t sent = s_try_send (self, route, all, all_count);
    if (sent == BACKPRESSURE_FULL)
        backpressure_keep (self->flow, route, all, all_count, records, now);
    else if (sent == BACKPRESSURE_GONE)
        self->counters->dropped++;
}

bool
client_socket_uses_slices (const client_socket_t *self, bytes_t route)
{
    return self->server && zmtp_server_uses_slices (self->server, route);
}

void
client_socket_reply_large (client_socket_t *self, bytes_t route, const bytes_t *envelope,
                           size_t envelope_count, bytes_t body, buf_t *memory, uint64_t records, uint64_t now)
{
    bytes_t all[WIRE_ENVELOPE_MAX + 1];
    for (size_t at = 0; at < envelope_count; at++)
        all[at] = envelope[at];
    all[envelope_count] = body;
    if (!zmtp_server_send_large (self->server, route, all, envelope_count + 1, memory)) {
        client_socket_reply (self, route, envelope, envelope_count, &body, 1, records, now);
        return;
    }
    self->counters->bytes_out += body.size;
    client_stat_t *client = self->client_stats ? client_stats_find (self->client_stats, route) : NULL;
    if (client)
        client->bytes_out += body.size;
}

const client_stat_t *
client_socket_find (client_socket_t *self, bytes_t route)
{
    route = proxy_route_connection (route);
    return self->client_stats ? client_stats_find (self->client_stats, route) : NULL;
}

void
client_socket_records (client_socket_t *self, uint64_t records)
{
    if (self->sender)
        self->sender->records += records;
}

void
client_socket_select (client_socket_t *self, const client_stat_t *sender)
{
    self->sender = (client_stat_t *) (uintptr_t) sender;
}

void
client_socket_flight (client_socket_t *self, bytes_t route, int64_t change)
{
    route = proxy_route_connection (route);
    client_stat_t *client = self->client_stats ? client_stats_find (self->client_stats, route) : NULL;
    if (!client)
        return;
    //  A client that was removed meanwhile starts at 0
    if (change < 0 && client->in_flight < (uint64_t) -change)
        client->in_flight = 0;
    else
        client->in_flight += (uint64_t) change;
}

bool
client_socket_report (client_socket_t *self, stats_table_t *rows, uint64_t now)
{
    const client_stat_t *client;
    char id[2 * sizeof client->route + 1];
    self->sender = NULL; // It may be removed
    for (uint32_t number = 0;
         self->client_stats && (client = client_stats_at (self->client_stats, number, now)); number++) {
        bool muted;
        bytes_t route = bytes_of (client->route, client->route_size);
        uint64_t waiting = backpressure_state (self->flow, route, now, &muted)
                           + zmtp_server_unread (self->server, route);
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_clients_client] = { .bytes = bytes_str (stats_request_hex (route, id, sizeof id)) },
            [CELL_clients_door] = { .bytes = bytes_str (self->door) },
            [CELL_clients_address] = { .bytes = bytes_str (client->address) },
            [CELL_clients_messages] = { .number = client->messages },
            [CELL_clients_records] = { .number = client->records },
            [CELL_clients_bytes_in] = { .number = client->bytes_in },
            [CELL_clients_bytes_out] = { .number = client->bytes_out },
            [CELL_clients_in_flight] = { .number = client->in_flight },
            [CELL_clients_waiting_bytes] = { .number = waiting },
            [CELL_clients_muted] = { .number = muted },
            [CELL_clients_age_ms] = { .number = now > client->first ? now - client->first : 0 },
            [CELL_clients_idle_ms] = { .number = now > client->last ? now - client->last : 0 },
            [CELL_clients_user] = { .bytes = bytes_str (client->is_member ? CLIENT_STATS_MEMBER
                                                                          : client->user) },
            [CELL_clients_closed] = { .number = !zmtp_server_is_connected (self->server, route) }
        };
        if (!stats_table_add (rows, cells))
            return false;
    }
    return true;
}

void
client_socket_close_silent (client_socket_t *self, bool closes)
{
    zmtp_server_close_silent (self->server, closes);
}

uint64_t
client_socket_turn (client_socket_t *self, uint64_t now)
{
    if (backpressure_next (self->flow) != UINT64_MAX)
        backpressure_retry (self->flow, s_send, self, now);
    s_look_up_users (self);
    uint64_t next = sooner (s_close_drained (self, now), s_close_revoked (self, now));
    next = sooner (next, zmtp_server_turn (self->server, now));
    return sooner (next, backpressure_next (self->flow));
}

bool
client_socket_has_lost_client (client_socket_t *self)
{
    bool lost = self->lost_client;
    self->lost_client = false;
    return lost;
}

bool
client_socket_is_connected (void *arg, bytes_t route)
{
    const client_socket_t *self = arg;
    route = proxy_route_connection (route);
    return route.size != ZMTP_SERVER_ROUTE || zmtp_server_is_connected (self->server, route);
}

bool
client_socket_wants_turn (const client_socket_t *self)
{
    return zmtp_server_wants_turn (self->server);
}

bool
client_socket_is_idle (const client_socket_t *self)
{
    return backpressure_waiting (self->flow) == 0 && zmtp_server_is_idle (self->server);
}
