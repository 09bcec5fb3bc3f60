//  gateway_host: see gateway_host.h.
//  SPDX-License-Identifier: MPL-2.0
#include "gateway_host.h"

#include <sys/random.h>

#include "actors/base/multipart.h"
#include "actors/runtime/proofs.h"
#include "redis_subscriber.h"
#include "host/context.h"
#include "host/guests.h"
#include "base/mem.h"
#include "redis/connection/redis_connection.h"
#include "redis_tcp.h"

#define S_USERS_MS 500            // Interval for noticing revoked users, and for retrying password checks
#define S_GRACE_MS 1000           // Clients wait this long for a starting node before they get LOADING
#define S_ROUNDS 8                // Most rounds per turn in which replies let clients continue
#define S_TURN_BYTES (256U << 10) // After this much traffic with the router, other clients get a turn
#define S_STEPS 32                // Most commands of a client in a round that wait for each other

//  The sockets to the script actors come first.
typedef enum { S_XPUB = SCRIPT_ACTORS, S_USERS, S_SOCKETS } s_socket_t;

struct gateway_host {
    gateway_t *gateway;
    tcp_server_t *server;
    gateway_status_t *status;
    gateway_port_t port; // Functions of the node
    log_fn_t logger;
    gateway_host_port_t router;
    redis_subscriber_t *xpub; // NULL: there is no pubsub actor
    pubsub_status_t *pubsub;
    proofs_t *users; // NULL: there are none
    audit_log_t *audit;
    denial_log_t *denials;           // The same
    void *scripts[SCRIPT_ACTORS];    // NULL: there are none
    s_socket_t order[S_SOCKETS + 1]; // The sockets that exist, and S_SOCKETS for the descriptor
    multipart_t frames;
    size_t turn_bytes;
    bool replied;           // The router has delivered replies during this step
    wait_reason_t *waiting; // NULL after the first view
    char reason[WAIT_TEXT_MAX];
    uint64_t grace_until;
    char host[VIEW_HOST_MAX + 1];
    const lease_t *lease;
    bool cannot_listen; // That has been logged
    bool open;
    bool stopping;
};

//  ------------------------------------------------------------------------------------------------
//  Functions for gateway_t

static void
s_read (void *arg, bytes_t map, const bytes_t *keys, size_t count, size_t size_max, buf_t *copy,
        gateway_found_t *found)
{
    const gateway_host_t *self = arg;
    self->port.read (self->port.arg, map, keys, count, size_max, copy, found);
}

static bool
s_exec (void *arg, bytes_t value, buf_t *reply)
{
    const gateway_host_t *self = arg;
    return self->port.exec (self->port.arg, value, reply);
}

static void
s_visit (void *arg, gateway_visit_fn *fn, void *fn_arg)
{
    const gateway_host_t *self = arg;
    self->router.visit (self->router.arg, fn, fn_arg);
}

static void
s_wake (void *arg, uint32_t index)
{
    const gateway_host_t *self = arg;
    self->router.wake (self->router.arg, index);
}

static bool
s_is_disconnected (void *arg, node_id_t node)
{
    const gateway_host_t *self = arg;
    return self->router.is_disconnected (self->router.arg, node);
}

static uint64_t
s_busy_actors (void *arg)
{
    const gateway_host_t *self = arg;
    return self->router.busy_actors (self->router.arg);
}

static void
s_follow (void *arg, bytes_t topic, bool on)
{
    gateway_host_t *self = arg;
    redis_subscriber_follow (self->xpub, topic, on);
    self->pubsub->queued_changes++;
}

static uint64_t
s_backlog (void *arg)
{
    const gateway_host_t *self = arg;
    return self->pubsub->queued_changes + self->pubsub->unconfirmed_changes;
}

static uint64_t
s_in_transit (void *arg, const redis_connection_t *connection)
{
    (void) arg;
    return tcp_server_in_transit (redis_connection_owner (connection));
}

static void
s_reset (void *arg, const redis_connection_t *connection)
{
    (void) arg;
    tcp_server_reset (redis_connection_owner (connection));
}

static bytes_t
s_identify (void *arg, const redis_connection_t *connection)
{
    (void) arg;
    return tcp_server_id (redis_connection_owner (connection));
}

static void
s_random (void *arg, uint8_t *bytes, size_t size)
{
    (void) arg;
    for (size_t at = 0; at < size;) {
        ssize_t got = getrandom (bytes + at, size - at, 0);
        at += got > 0 ? (size_t) got : 0;
    }
}

static const char *
s_setting (void *arg, const char *name)
{
    const gateway_host_t *self = arg;
    return self->port.setting (self->port.arg, name);
}

//  A line of a script.
static void
s_log (void *arg, unsigned level, const char *text)
{
    const gateway_host_t *self = arg;
    const char *const pairs[] = { "text", text, NULL };
    self->logger.line (self->logger.arg, level > 2 ? LOG_FN_WARNING : LOG_FN_INFO, "script log", pairs);
}

static void
s_events_left_out (void *arg)
{
    const gateway_host_t *self = arg;
    const char *const pairs[] = { "hint", "lower gateway.databases or reset other maps, and set it again",
                                  NULL };
    self->logger.line (
        self->logger.arg, LOG_FN_WARNING,
        "notify-keyspace-events leaves out some databases, because too many maps have settings", pairs);
}

static void
s_probed (void *arg)
{
    const gateway_host_t *self = arg;
    const char *const pairs[] = { "hint", "set gateway.mode=single unless your clients need Redis Cluster",
                                  NULL };
    self->logger.line (self->logger.arg, LOG_FN_INFO,
                       "a Redis client has sent CLUSTER, and may take this standalone node for a cluster",
                       pairs);
}

static user_proof_t
s_prove (void *arg, void *question, bytes_t password, const char *hash, const char *address)
{
    const gateway_host_t *self = arg;
    return proofs_prove (self->users, question, password, hash, address);
}

//  proofs_port_t
static void
s_use (void *arg, const keyring_state_t *state)
{
    gateway_host_t *self = arg;
    gateway_set_users (self->gateway, state->users);
    tcp_server_guard (self->server, &state->certificate);
}

static void
s_proven (void *arg, void *question, bool good)
{
    gateway_host_t *self = arg;
    gateway_proven (self->gateway, question, good);
}

static bool
s_hold (void *arg, uint64_t *held, uint64_t bytes)
{
    (void) arg;
    return guests_hold (held, bytes);
}

static void
s_denied (void *arg, const char *user, const char *what, const char *address)
{
    const gateway_host_t *self = arg;
    char text[256];
    snprintf (text, sizeof text, "%s: %s", user, what);
    denial_log_add (self->denials, user, text, address, 1, actor_moment ().now);
}

static void
s_audit (void *arg, const char *user, const bytes_t *words, size_t count, const char *address)
{
    const gateway_host_t *self = arg;
    audit_action_t action;
    audit_describe_words (words, count, &action);
    audit_log_add (self->audit, &action, "redis", user ? user : AUDIT_ANONYMOUS, address,
                   actor_moment ().now);
}

static bool
s_evaluate (void *arg, struct script_job *job, void *question)
{
    const gateway_host_t *self = arg;
    script_actor_msg_t message = { job, question };
    bytes_t none = bytes_of (NULL, 0), frame = bytes_of (&message, sizeof message);
    return multipart_send (self->scripts[job->scripts ? SCRIPT_ACTOR_SCRIPTS : SCRIPT_ACTOR_COMMANDS], none,
                           &frame, 1, NULL)
           == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Messages

void
gateway_host_reply (gateway_host_t *self, bytes_t body)
{
    gateway_receive (self->gateway, body);
    self->replied = true;
    self->turn_bytes += body.size;
}

void
gateway_host_set_view (gateway_host_t *self, view_t **view_p)
{
    if (self->waiting)
        wait_reason_synchronize (self->waiting);
    self->waiting = NULL;
    gateway_set_waiting (self->gateway, NULL);
    gateway_set_view (self->gateway, view_p);
    if (!self->open)
        tcp_server_open (self->server, self->gateway);
    self->open = true;
}

//  Sends clients elsewhere while the member has no quorum. Returns the milliseconds until the next call.
static uint64_t
s_follow_lease (gateway_host_t *self, uint64_t now)
{
    if (!self->lease || self->waiting || !self->open)
        return UINT64_MAX;
    gateway_set_leased (self->gateway, lease_is_current (self->lease, now));
    gateway_set_isolated (self->gateway, lease_is_isolated (self->lease, now));
    const char *why = tcp_server_listen (self->server, gateway_wants_clients (self->gateway));
    if (why && !self->cannot_listen && self->logger.line) {
        const char *const pairs[] = { "endpoint", tcp_server_endpoint (self->server), "why", why, NULL };
        self->logger.line (self->logger.arg, LOG_FN_ERROR, "cannot reopen the Redis port; retrying", pairs);
    }
    self->cannot_listen = why != NULL;
    return why ? LEASE_ISOLATION_POLL_MS : lease_isolation_wait (self->lease, now);
}

static bool
s_receive_script (gateway_host_t *self, void *socket)
{
    script_actor_msg_t message;
    if (!multipart_receive (&self->frames, socket))
        return false;
    if (self->frames.count == 1 && self->frames.frames[0].size == sizeof message) {
        memcpy (&message, self->frames.frames[0].data, sizeof message);
        gateway_evaluated (self->gateway, message.question);
    }
    return true;
}

bool
gateway_host_receive (gateway_host_t *self, size_t which, uint64_t now)
{
    if (self->order[which] == S_USERS)
        return proofs_receive (self->users);
    if (self->order[which] < S_XPUB)
        return s_receive_script (self, self->scripts[self->order[which]]);
    if (self->order[which] == S_XPUB) {
        bytes_t topic, body;
        if (!redis_subscriber_receive (self->xpub, &topic, &body))
            return false;
        if (body.size) // Empty bodies are the pubsub actor's padding
            gateway_message (self->gateway, topic, body);
        return true;
    }
    if (self->users) // The users may have been reloaded through another router
        proofs_turn (self->users);
    (void) s_follow_lease (self, now); // The quorum may have returned since the last turn
    tcp_server_read (self->server, now);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Life cycle

void
gateway_host_destroy (gateway_host_t **self_p)
{
    gateway_host_t *self = *self_p;
    if (!self)
        return;
    multipart_close (&self->frames);
    tcp_server_destroy (&self->server);
    proofs_destroy (&self->users);
    gateway_destroy (&self->gateway);
    redis_subscriber_destroy (&self->xpub);
    for (int at = 0; at < SCRIPT_ACTORS; at++)
        sock_close (&self->scripts[at]);
    mem_free (self);
    *self_p = NULL;
}

static bool
s_make (gateway_host_t *self, const gateway_host_args_t *given, buf_t *why)
{
    buf_add_text (why, "gateway.endpoint: ");
    self->server = tcp_server_new (&redis_tcp, &given->server, why);
    if (self->server)
        buf_reset (why);
    else
        return false;
    for (int at = 0; at < SCRIPT_ACTORS && given->script_inprocs[at]; at++)
        if (!(self->scripts[at] = sock_new_connected (ZMQ_DEALER, given->script_inprocs[at], 0, 0)))
            return false;
    if (given->xpub_inproc && !(self->xpub = redis_subscriber_new (given->xpub_inproc)))
        return false;
    gateway_config_t config = given->config;
    if (given->server.endpoint)
        config.port = config.server_port = tcp_server_port (self->server);
    config.connections_max = tcp_server_most (self->server);
    s_random (NULL, config.seed, sizeof config.seed);
    gateway_port_t port = { .arg = self,
                            .group = given->port.group,
                            .index = given->port.index,
                            .visit = s_visit,
                            .wake = s_wake,
                            .busy_actors = s_busy_actors,
                            .is_disconnected = s_is_disconnected,
                            .read = given->port.read ? s_read : NULL,
                            .exec = given->port.exec ? s_exec : NULL,
                            .follow = self->xpub ? s_follow : NULL,
                            .backlog = self->xpub ? s_backlog : NULL,
                            .in_transit = s_in_transit,
                            .reset = s_reset,
                            .identify = s_identify,
                            .random = s_random,
                            .setting = s_setting,
                            .log = given->logger.line ? s_log : NULL,
                            .probed = given->logger.line ? s_probed : NULL,
                            .events_left_out = given->logger.line ? s_events_left_out : NULL,
                            .prove = given->ring ? s_prove : NULL,
                            .evaluate = self->scripts[0] ? s_evaluate : NULL,
                            .hold = s_hold,
                            .audit = s_audit,
                            .denied = s_denied };
    self->gateway = gateway_new (&config, &port);
    proofs_port_t proofs = { .arg = self, .use = s_use, .proven = s_proven };
    if (self->gateway && given->ring
        && !(self->users = proofs_new (given->ring, given->password_inproc, &proofs)))
        return false;
    return self->gateway != NULL;
}

gateway_host_t *
gateway_host_new (const gateway_host_args_t *given, const gateway_host_port_t *router, buf_t *why)
{
    gateway_host_t *self = mem_alloc_zero (1, sizeof (gateway_host_t));
    if (self) {
        self->status = given->status;
        self->pubsub = given->pubsub;
        self->port = given->port;
        self->logger = given->logger;
        self->router = *router;
        self->audit = given->audit;
        self->denials = given->denials;
        self->waiting = given->waiting;
        self->lease = given->lease;
        self->grace_until = actor_boot () + S_GRACE_MS;
        if (!s_make (self, given, why))
            gateway_host_destroy (&self);
    }
    return self;
}

gateway_t *
gateway_host_gateway (const gateway_host_t *self)
{
    return self->gateway;
}

size_t
gateway_host_sockets (gateway_host_t *self, void **sockets)
{
    void *all[S_SOCKETS] = { self->scripts[SCRIPT_ACTOR_SCRIPTS], self->scripts[SCRIPT_ACTOR_COMMANDS],
                             [S_XPUB] = self->xpub ? redis_subscriber_socket (self->xpub) : NULL,
                             [S_USERS] = self->users ? proofs_socket (self->users) : NULL };
    size_t count = 0;
    for (s_socket_t socket = 0; socket < S_SOCKETS; socket++)
        if (all[socket]) {
            self->order[count] = socket;
            sockets[count++] = all[socket];
        }
    self->order[count] = S_SOCKETS;
    return count;
}

poll_source_t *
gateway_host_source (gateway_host_t *self)
{
    return tcp_server_source (self->server);
}

static void
s_export_status (gateway_host_t *self)
{
    const gateway_stats_t *stats = gateway_stats (self->gateway);
#define STAT(name, kind, unit, purpose)                                                                      \
    atomic_store_explicit (&self->status->name, stats->name, memory_order_relaxed);
#include "redis/node/gateway_stat.def"
#undef STAT
}

//  Most starts are quick, and clients that connect early should not see an error then. Returns the
//  milliseconds until the next call; UINT64_MAX: none is needed.
static uint64_t
s_report_waiting (gateway_host_t *self, uint64_t now)
{
    if (!self->waiting || self->stopping)
        return UINT64_MAX;
    if (now < self->grace_until)
        return self->grace_until - now;
    wait_reason_text (self->waiting, self->reason);
    gateway_set_waiting (self->gateway, self->reason);
    if (!self->open)
        tcp_server_open (self->server, self->gateway);
    self->open = true;
    return UINT64_MAX;
}

//  Returns true if there may be more to do.
static bool
s_submit_bodies (gateway_host_t *self)
{
    gateway_body_t body;
    self->replied = false;
    while (gateway_body (self->gateway, &body)) {
        self->turn_bytes += body.body.size;
        self->router.submit (self->router.arg, &body);
        if (self->turn_bytes > S_TURN_BYTES) { // Replies may have queued further bodies
            self->replied = true;
            break;
        }
    }
    self->router.flush (self->router.arg);
    return self->replied;
}

uint64_t
gateway_host_turn (gateway_host_t *self, uint64_t now)
{
    if (self->users)
        proofs_turn (self->users);
    uint64_t grace = sooner (s_report_waiting (self, now), s_follow_lease (self, now)), next = UINT64_MAX;
    bool told = true;
    self->turn_bytes = 0;
    for (int round = 0; round < S_ROUNDS && told && self->turn_bytes <= S_TURN_BYTES; round++) {
        for (int step = 0; step < S_STEPS && told && self->turn_bytes <= S_TURN_BYTES; step++) {
            gateway_settle (self->gateway);
            next = gateway_turn (self->gateway);
            told = s_submit_bodies (self) || next == 0;
        }
        told = tcp_server_write (self->server) || told;
    }
    next = sooner (sooner (next, grace), tcp_server_resume (self->server, now));
    s_export_status (self);
    next = sooner (next, self->users && self->status->connections ? S_USERS_MS : UINT64_MAX);
    return told ? 0 : next;
}

static void
s_set_address (gateway_host_t *self, const char *text)
{
    char *rest;
    uint32_t cluster_port = (uint32_t) strtoul (text, &rest, 10), port = (uint32_t) strtoul (rest, &rest, 10);
    snprintf (self->host, sizeof self->host, "%s", rest + (*rest == ' '));
    gateway_set_address (self->gateway, self->host, port, cluster_port);
}

const char *
gateway_host_command (gateway_host_t *self, const char *name)
{
    if (strcmp (name, GATEWAY_ENDPOINT) == 0)
        return tcp_server_endpoint (self->server);
    if (strncmp (name, GATEWAY_ADDRESS, strlen (GATEWAY_ADDRESS)) == 0)
        s_set_address (self, name + strlen (GATEWAY_ADDRESS));
    return NULL;
}

bool
gateway_host_drain (gateway_host_t *self)
{
    if (!self->stopping)
        tcp_server_close (self->server);
    self->stopping = true;
    gateway_stop (self->gateway);
    return tcp_server_idle (self->server) && gateway_is_idle (self->gateway);
}
