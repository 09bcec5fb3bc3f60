//  storage_actor: see storage_actor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_actor_impl.h"

#include "host/context.h"
#include "host/threads.h"
#include "storage/operations/in_place.h"
#include "base/mem.h"
#include "storage/requests/parking.h"
#include "monitoring/statistics/stats.h"

#define S_TICK_MAX_MS 450   // An empty actor may get a kept entry, which has to lapse within half a second
#define S_TICK_SLACK_MS 125 // How long a tick may be postponed if it has no work in progress

//  ------------------------------------------------------------------------------------------------
//  Functions for the storage (storage_port_t)

static void
s_port_send (void *arg, node_id_t to, uint32_t actor, bytes_t body)
{
    storage_actor_t *self = arg;
    cluster_link_send (self->cluster_link, to, actor, body, self->now);
}

static link_traffic_t
s_link_traffic (void *arg, node_id_t node, uint32_t actor)
{
    storage_actor_t *self = arg;
    return cluster_link_traffic (self->cluster_link, node, actor);
}

static void
s_port_stream (void *arg, node_id_t to, uint32_t actor, buf_t *body)
{
    storage_actor_t *self = arg;
    uint64_t now = actor_nanoseconds ();
    migration_channel_send (self->stream, to, actor, body);
    pace_worked (&self->pace, PACE_OUT, now - self->room_at, now);
}

static size_t
s_port_stream_room (void *arg)
{
    storage_actor_t *self = arg;
    self->room_at = actor_nanoseconds ();
    bool allowed = pace_allows (&self->pace, PACE_OUT, self->room_at);
    self->paced |= !allowed;
    return allowed ? migration_channel_room (self->stream) : 0;
}

static void
s_port_moved (void *arg, const migration_info_t *move)
{
    storage_actor_t *self = arg;
    cluster_link_moved (self->cluster_link, move);
}

static void
s_port_request (void *arg, peer_type_t what, const request_msg_t *request)
{
    storage_actor_t *self = arg;
    cluster_link_request (self->cluster_link, what, request);
}

static buf_t *
s_port_journal (void *arg, uint64_t batch)
{
    storage_actor_t *self = arg;
    return journal_link_buffer (self->journal, batch, self->now);
}

static bool
s_port_enqueue (void *arg)
{
    storage_actor_t *self = arg;
    return journal_link_send_lazily (self->journal);
}

//  ------------------------------------------------------------------------------------------------
//  The actor

static void
s_destroy (void **self_p)
{
    storage_actor_t *self = *self_p;
    if (!self)
        return;
    if (self->journal) { // What it flushes goes to others and to clients as well
        storage_flush (self->storage, self->now);
        storage_write_commits (self->storage);
    }
    multipart_close (&self->router_frames);
    storage_actor_drop_large (self);
    sock_close_bound (&self->routers);
    for (size_t router = 0; router < NODE_ROUTERS_MAX; router++)
        buf_clear (&self->replies[router]);
    client_socket_destroy (&self->clients);
    storage_actor_close_feed (self);
    cluster_link_destroy (&self->cluster_link);
    migration_channel_destroy (&self->stream);
    journal_link_destroy (&self->journal);
    diverged_saver_destroy (&self->saver);
    push_destroy (&self->push);
    in_place_destroy (&self->spanning);
    buf_clear (&self->info_copies);
    storage_output_trim (&self->output, 0);
    mem_free (self);
    *self_p = NULL;
}

static void
s_forget_client (void *arg, bytes_t route)
{
    const storage_actor_t *self = arg;
    push_remove (self->push, route);
    invalidation_forget (self->track, route);
}

static bool
s_join (storage_actor_t *self, const storage_actor_args_t *given, buf_t *why)
{
    cluster_link_config_t config = { .index = given->index,
                                     .data_endpoint = given->data_endpoint,
                                     .beacon_inproc = given->beacon_inproc,
                                     .frame_max = STORAGE_DATA_FRAME_MAX,
                                     .logger = given->logger };
    self->info = (node_info_t) { .name = given->info->name,
                                 .version = given->info->version,
                                 .started = given->info->started };
    self->node = given->node;
    self->lease = given->lease;
    self->time = given->time;
    self->push = push_new (PUSH_MAX);
    self->cluster_link = self->push ? cluster_link_new (&config, self->counters, why) : NULL;
    self->stream = self->cluster_link ? migration_channel_new (given->index, given->moves_inproc) : NULL;
    self->moves = given->moves;
    self->pubsub = given->pubsub;
    self->gateway = given->gateway;
    self->http = given->http;
    self->journal_status = given->journal;
    if (self->stream && given->journal_inproc)
        self->journal = journal_link_new (given->index, given->journal_inproc, given->journal_most,
                                          given->journal_waits, given->journal);
    if (!self->stream || (given->journal_inproc && !self->journal))
        return false;
    if (self->journal && given->journal) {
        self->saver = diverged_saver_new (self->storage, given->journal->path, given->info->version);
        if (!self->saver)
            return false;
    }
    storage_port_t port = { .arg = self,
                            .send = s_port_send,
                            .stream = s_port_stream,
                            .stream_room = s_port_stream_room,
                            .moved = s_port_moved,
                            .ask = s_port_request,
                            .journal = s_port_journal,
                            .enqueue = given->journal && given->journal->queue ? s_port_enqueue : nullptr,
                            .release = storage_actor_release };
    storage_join (self->storage, given->node, given->lease, &port);
    storage_measure_links (self->storage, s_link_traffic, given->congestion);
    return true;
}

static void *
s_create (const void *args, buf_t *why)
{
    const storage_actor_args_t *given = args;
    threads_set_name ("storage-%u", given->index);
    storage_actor_t *self = mem_alloc_zero (1, sizeof (storage_actor_t));
    if (!self) {
        buf_add_text (why, "out of memory");
        return NULL;
    }
    self->storage = given->storage;
    self->counters = storage_counters (given->storage);
    self->op_stats = storage_census (given->storage);
    snprintf (self->name, sizeof self->name, "storage %u", given->index);
    self->reply_max = given->client_socket.flow.window_bytes;
    pace_init (&self->pace, actor_nanoseconds ());
    const char *endpoints[] = { given->client_endpoint, given->client_inproc, given->forward_endpoint };
    client_socket_config_t clients = given->client_socket;
    clients.door = self->name;
    clients.lease = given->lease;
    clients.cluster = &self->info.cluster;
    clients.closed = s_forget_client;
    clients.closed_arg = self;
    clients.arriving = storage_actor_expect;
    clients.arriving_arg = self;
    clients.logger = given->logger;
    clients.serves_members = given->data_endpoint != NULL;
    self->clients = client_socket_new (&clients, endpoints, 3, self->counters, why);
    self->limits = given->limits;
    if (given->limits)
        self->applied_limits = *given->limits;
    self->pressure = (pressure_watch_t) { .budgets = given->budgets,
                                          .waiting = given->waiting_max,
                                          .logger = given->logger,
                                          .full = &self->counters->process_full };
    self->directory = given->directory;
    self->lender = given->lender;
    self->deliver = given->deliver;
    self->routers = sock_new_bound (ZMQ_ROUTER, given->routers_inproc, 0,
                                    0); // The routers limit their requests
    if (!self->clients || !self->routers || !s_join (self, given, why)
        || !storage_actor_open_feed (self, given)) {
        if (why->size == 0)
            buf_add_text (why, "cannot bind inside the process");
        s_destroy ((void **) &self);
    }
    return self;
}

static size_t
s_sockets (void *arg, void **sockets)
{
    storage_actor_t *self = arg;
    void *all[SOURCE_LIMIT] = { [SOURCE_BEACON] = cluster_link_beacon (self->cluster_link)->socket,
                                [SOURCE_STREAM] = migration_channel_socket (self->stream),
                                [SOURCE_ROUTER] = self->routers,
                                [SOURCE_CLIENTS] = client_socket_socket (self->clients),
                                [SOURCE_JOURNAL] = self->journal ? journal_link_socket (self->journal)
                                                                 : NULL };
    size_t count = 0, socket_count = 0;
    for (storage_source_t source = SOURCE_BEACON; source < SOURCE_LIMIT; source++) {
        if (all[source])
            sockets[socket_count++] = all[source];
        if (all[source] || source >= SOURCE_DATA)
            self->sources[count++] = source;
    }
    return socket_count;
}

static size_t
s_sources (void *arg, poll_source_t **sources)
{
    storage_actor_t *self = arg;
    sources[0] = cluster_link_source (self->cluster_link);
    sources[1] = client_socket_source (self->clients);
    return 2;
}

static bool
s_carries_requests (storage_source_t source)
{
    return source == SOURCE_ROUTER || source == SOURCE_CLIENTS || source == SOURCE_PLAIN_CLIENTS;
}

//  Clients are not served before the other members are known.
static bool
s_wants (void *arg, size_t which)
{
    storage_actor_t *self = arg;
    storage_source_t source = self->sources[which];
    if (source == SOURCE_STREAM)
        return pace_allows (&self->pace, PACE_IN, actor_nanoseconds ());
    return self->serving || !s_carries_requests (source);
}

//  Receives a message that counts as work of this round, which the journal's confirmations do not.
static bool
s_receive_work (storage_actor_t *self, storage_source_t source, const timestamps_t *moment)
{
    if (!self->round_at)
        self->round_at = actor_nanoseconds ();
    self->wall = storage_actor_wall (self, moment);
    timestamps_t at = { self->now, self->wall };
    storage_clocks (self->storage, at);
    bool any;
    if (s_carries_requests (source)) {
        any = source == SOURCE_ROUTER
                  ? storage_actor_receive_router (self, &at)
                  : storage_actor_receive_client (self, source == SOURCE_PLAIN_CLIENTS, &at);
        self->asked += any;
        self->more = any ? self->more | 1u << source : self->more & ~(1u << source);
    } else if (source == SOURCE_BEACON)
        any = storage_actor_receive_beacon (self);
    else if (source == SOURCE_STREAM)
        any = storage_actor_receive_stream (self);
    else
        any = storage_actor_receive_data (self);
    if (any)
        self->idle = false;
    return any;
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    storage_actor_t *self = arg;
    storage_source_t source = self->sources[which];
    storage_actor_set_time (self, moment->now);
    bool any = source == SOURCE_JOURNAL ? journal_link_receive (self->journal, self->storage, self->now)
                                        : s_receive_work (self, source, moment);
    storage_actor_read_feed (self);
    return any;
}

uint64_t
storage_actor_finish_round (storage_actor_t *self)
{
    uint64_t now = self->now;
    self->flush_due = false;
    if (client_socket_has_new_users (self->clients))
        parking_check_permissions (self->storage, client_socket_permits, self->clients, now);
    uint64_t next = storage_actor_turn_cluster (self, now), shared = storage_replicates_at (self->storage);
    //  Waking up costs more than an idle tick, so the tick waits a little for the replication timer.
    if (self->tick_at > now && self->tick_at < shared && shared <= self->tick_latest)
        self->tick_at = shared;
    if (!self->idle)
        next = sooner (next, self->tick_at > now ? self->tick_at - now : 0);
    if (self->journal)
        next = sooner (next, journal_link_flush (self->journal, self->storage, now));
    next = sooner (next, storage_actor_notify (self));
    next = sooner (next, storage_actor_turn_clients (self, now));
    storage_actor_send_replies (self);
    return client_socket_wants_turn (self->clients) ? 0 : next;
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    storage_actor_t *self = arg;
    storage_actor_set_time (self, moment->now);
    self->wall = storage_actor_wall (self, moment);
    uint64_t now = self->now;
    if (self->large.is_waiting)
        storage_actor_continue_large (self);
    storage_turn (self->storage, now);
    if (now >= self->tick_at) {
        uint64_t next = storage_tick (self->storage, now);
        self->tick_at = now + sooner (next, S_TICK_MAX_MS);
        self->tick_latest = self->tick_at + (next > S_TICK_SLACK_MS ? S_TICK_SLACK_MS : 0);
        self->idle = next == UINT64_MAX;
        storage_actor_check_limits (self);
    }
    uint64_t next = sooner (storage_actor_finish_round (self), pressure_turn (&self->pressure, now));
    next = sooner (next, storage_actor_end_round (self));
    if (self->journal)
        next = sooner (next, journal_link_turn (self->journal, self->storage, self->now));
    if (self->saver)
        next = sooner (next, diverged_saver_turn (self->saver, (timestamps_t) { self->now, self->wall }));
    return self->replies_due || self->large.is_waiting || client_socket_wants_turn (self->clients) ? 0 : next;
}

static bool
s_drained (void *arg, const timestamps_t *moment)
{
    storage_actor_t *self = arg;
    (void) moment;
    return !self->large.is_waiting && client_socket_is_idle (self->clients)
           && (!self->journal || journal_link_is_idle (self->journal));
}

const actor_spec_t storage_actor_spec = {
    .name = "storage",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = s_sockets,
    .sources = s_sources,
    .wants = s_wants,
    .receive = s_receive,
    .turn = s_turn,
    .command = storage_actor_command,
    .drained = s_drained,
    .lends = true,
};
