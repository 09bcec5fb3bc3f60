//  router_actor: see router_actor.h. Creates the parts, and runs them in each turn.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include "host/context.h"
#include "host/threads.h"
#include "base/mem.h"

#define S_TICKETS_MAX 4096

//  The sources of messages by priority. These are followed by the socket to the first router, the gateway's
//  sockets, and the plain connections.
enum { S_BEACON, S_STORAGES, S_CLIENTS, S_PUBSUB };

//  ------------------------------------------------------------------------------------------------
//  Functions for the gateway (gateway_host_port_t)

static void
s_submit (void *arg, const gateway_body_t *body)
{
    client_msg_t message = { .body = body->body,
                             .attachments = &body->value,
                             .attachment_count = body->owner != NULL };
    if (wire_open (body->body, &message.records))
        router_handle (arg, &message);
}

static void
s_flush (void *arg)
{
    router_flush (arg);
}

typedef struct {
    gateway_visit_fn *fn;
    void *arg;
} s_visitor_t;

static void
s_visit_gateway (void *arg, router_t *router)
{
    const s_visitor_t *visitor = arg;
    if (router->gateway)
        visitor->fn (visitor->arg, gateway_host_gateway (router->gateway));
}

static void
s_visit (void *arg, gateway_visit_fn *fn, void *fn_arg)
{
    router_visit (arg, s_visit_gateway, &(s_visitor_t) { fn, fn_arg }, true);
}

static bool
s_is_disconnected (void *arg, node_id_t node)
{
    const router_t *self = arg;
    return owner_connections_have_broken (self->owners, node);
}

static uint64_t
s_actors_with_messages (const router_t *self)
{
    uint64_t busy = 0;
    for (uint32_t actor = 0; actor < self->actors; actor++)
        if (self->directory->routers[self->index].queued[actor])
            busy |= UINT64_C (1) << actor;
    return busy;
}

//  The next wave may start as soon as a message has been executed, but its reply waits for the disk. The
//  queues are read again after the flag is set, because an actor may have finished just before.
static uint64_t
s_busy_actors (void *arg)
{
    router_t *self = arg;
    if (forward_has_due (self->forward)) {
        self->has_delayed_waves = true;
        return UINT64_MAX;
    }
    if (!s_actors_with_messages (self))
        return 0;
    self->directory->routers[self->index].awaits_execution = true;
    return s_actors_with_messages (self);
}

static void
s_wake (void *arg, uint32_t index)
{
    const router_t *self = arg;
    actor_wake (self->directory->routers[index].actor);
}

//  ------------------------------------------------------------------------------------------------
//  The actor

static void
s_destroy (void **self_p)
{
    router_t *self = *self_p;
    if (!self)
        return;
    self->directory->routers[self->index].running = false;
    multipart_close (&self->frames);
    sock_close (&self->storages);
    sock_close (&self->first_router);
    router_pubsub_leave (self);
    router_leave (self);
    gateway_host_destroy (&self->gateway);
    client_socket_destroy (&self->clients);
    fan_in_destroy (&self->fan_in);
    slow_log_destroy (&self->slow);
    for (uint32_t actor = 0; actor < self->actors; actor++)
        buf_clear (&self->batches[actor].requests);
    buf_t *buffers[] = { &self->with,       &self->series, &self->joined,
                         &self->unexecuted, &self->single, &self->executed };
    for (size_t index = 0; index < sizeof buffers / sizeof buffers[0]; index++)
        buf_clear (buffers[index]);
    storage_output_trim (&self->output, 0);
    mem_free (self);
    *self_p = NULL;
}

static void
s_forget_client (void *arg, bytes_t route)
{
    router_t *self = arg;
    self->maintenance_due = true; // Updates the gauge
    push_remove (self->push, route);
    push_remove (self->listeners, route);
}

static bool
s_listen (router_t *self, const router_actor_args_t *given, buf_t *why)
{
    const char *endpoints[] = { given->client_endpoint, given->client_inproc };
    const gateway_host_port_t port = { self,   s_submit,      s_flush,          s_visit,
                                       s_wake, s_busy_actors, s_is_disconnected };
    client_socket_config_t clients = given->client_socket;
    clients.door = "router";
    clients.lease = given->lease;
    clients.cluster = &self->info.cluster;
    clients.closed = s_forget_client;
    clients.closed_arg = self;
    clients.logger = given->logger;
    self->connections = clients.table;
    self->clients = client_socket_new (&clients, endpoints, 2, &self->counters, why);
    if (self->clients && given->gateway)
        self->gateway = gateway_host_new (given->gateway, &port, why);
    return self->clients && (!given->gateway || self->gateway);
}

static void *
s_create (const void *args, buf_t *why)
{
    const router_actor_args_t *given = args;
    threads_set_name ("router-%u", given->index);
    router_t *self = mem_alloc_zero (1, sizeof (router_t));
    if (!self)
        return NULL;
    self->index = given->index;
    self->directory = given->directory;
    self->time = given->time;
    self->actors = given->actors;
    self->partitions = given->partitions;
    self->queue_max = given->queue_max;
    self->batch_max = given->batch_max;
    self->redis_map = given->redis_map;
    self->fan_in = fan_in_new (S_TICKETS_MAX, given->actors, given->partitions);
    if (given->first_inproc)
        self->first_router = sock_new_connected (ZMQ_DEALER, given->first_inproc, (int) self->queue_max, 0);
    if (self->fan_in && (self->first_router || !given->first_inproc) && router_connect_storages (self, given)
        && router_pubsub_join (self, given->pubsub_inproc) && router_join (self, given, why)
        && s_listen (self, given, why))
        self->directory->routers[self->index].running = true;
    else
        s_destroy ((void **) &self);
    return self;
}

static size_t
s_own_sockets (const router_t *self)
{
    return S_PUBSUB + (self->pubsub != NULL) + (self->first_router != NULL);
}

static size_t
s_sockets (void *arg, void **sockets)
{
    router_t *self = arg;
    sockets[S_BEACON] = self->beacon.socket;
    sockets[S_STORAGES] = self->storages;
    sockets[S_CLIENTS] = client_socket_socket (self->clients);
    sockets[S_PUBSUB] = self->pubsub;
    if (self->first_router)
        sockets[s_own_sockets (self) - 1] = self->first_router;
    if (self->gateway)
        self->gateway_sockets = gateway_host_sockets (self->gateway, sockets + s_own_sockets (self));
    return s_own_sockets (self) + self->gateway_sockets;
}

static size_t
s_sources (void *arg, poll_source_t **sources)
{
    router_t *self = arg;
    size_t count = 0;
    if (self->gateway)
        sources[count++] = gateway_host_source (self->gateway);
    sources[count++] = owner_connections_source (self->owners);
    sources[count++] = client_socket_source (self->clients);
    return count;
}

//  The last source: ZeroMQ clients over TCP and ipc.
static size_t
s_plain_clients (const router_t *self)
{
    return s_own_sockets (self) + self->gateway_sockets + (self->gateway != NULL) + 1;
}

static bool
s_wants (void *arg, size_t which)
{
    const router_t *self = arg;
    return (which != S_CLIENTS && which != s_plain_clients (self)) || !forward_is_full (self->forward);
}

static bool
s_receive_client (router_t *self, bool plain)
{
    client_msg_t message;
    client_socket_step_t step = client_socket_receive (self->clients, plain, &message, self->now);
    if (step == CLIENT_SOCKET_TAKEN && plain)
        router_handle_plain (self, &message);
    else if (step == CLIENT_SOCKET_TAKEN)
        router_handle (self, &message);
    return step != CLIENT_SOCKET_EMPTY;
}

static void
s_set_time (router_t *self, const timestamps_t *moment)
{
    timestamps_t agreed = cluster_time_apply (self->time, *moment);
    if (self->gateway && moment->now != self->now)
        gateway_clock (gateway_host_gateway (self->gateway), agreed);
    self->now = moment->now;
    self->wall = agreed.wall;
    forward_set_wall_clock (self->forward, agreed.wall);
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    router_t *self = arg;
    s_set_time (self, moment);
    if (which == S_CLIENTS || which == s_plain_clients (self))
        return s_receive_client (self, which != S_CLIENTS);
    if (which == s_plain_clients (self) - 1)
        return router_receive_line (self);
    if (which >= s_own_sockets (self))
        return gateway_host_receive (self->gateway, which - s_own_sockets (self), self->now);
    if (self->first_router && which == s_own_sockets (self) - 1)
        return router_receive_handoff (self);
    return which == S_BEACON     ? router_receive_beacon (self)
           : which == S_STORAGES ? router_receive_storage (self)
                                 : router_receive_pubsub (self);
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    router_t *self = arg;
    s_set_time (self, moment);
    uint64_t now = self->now, next = UINT64_MAX;
    if (client_socket_has_new_users (self->clients))
        forward_check_permissions (self->forward, client_socket_permits, self->clients, now);
    if (self->maintenance_due || now >= self->maintain_at) {
        self->maintenance_due = false;
        uint64_t delay = sooner (router_finish_stats (self), router_maintain (self));
        self->maintain_at = delay == UINT64_MAX ? delay : now + delay;
    }
    if (self->gateway) // It calls router_flush after each step
        next = gateway_host_turn (self->gateway, now);
    else
        router_flush (self);
    next = sooner (next, client_socket_turn (self->clients, now));
    storage_output_trim (&self->output, ROUTER_KEEP);
    if (client_socket_has_lost_client (self->clients) && forward_waiting (self->forward)) {
        forward_abandon_waits (self->forward, client_socket_is_connected, self->clients, now);
        return 0;
    }
    bool has_work = self->maintenance_due || self->has_delayed_waves;
    self->has_delayed_waves = false;
    uint64_t due = has_work ? now : sooner (self->maintain_at, self->flush_at);
    return due == UINT64_MAX ? next : sooner (next, due - now);
}

bool
router_actor_deliver (actor_t *actor, bytes_t replies)
{
    router_t *self = actor_borrow (actor, 0);
    if (!self)
        return false;
    timestamps_t moment = actor_moment ();
    self->borrowed = true;
    s_set_time (self, &moment);
    router_handle_replies (self, replies);
    uint64_t next = s_turn (self, &moment);
    self->borrowed = false;
    actor_return (actor, next == UINT64_MAX ? next : moment.now + next);
    return true;
}

static const char *
s_command (void *arg, const char *name)
{
    router_t *self = arg;
    if (strcmp (name, "ENDPOINT") == 0)
        return client_socket_endpoint (self->clients, 0);
    return self->gateway ? gateway_host_command (self->gateway, name) : NULL;
}

static bool
s_drained (void *arg, const timestamps_t *moment)
{
    router_t *self = arg;
    self->is_stopping = true;
    forward_dismiss (self->forward, moment->now);
    return (!self->gateway || gateway_host_drain (self->gateway)) && self->held == 0
           && transact_is_drained (self->transact) && client_socket_is_idle (self->clients);
}

const actor_spec_t router_actor_spec = {
    .name = "router",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = s_sockets,
    .sources = s_sources,
    .wants = s_wants,
    .receive = s_receive,
    .turn = s_turn,
    .command = s_command,
    .drained = s_drained,
    .lends = true,
};
