//  node: creates a node's actors from its settings, starts them in order and stops them in reverse: the front
//  client socket opens last and closes first.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <sys/random.h>
#include <unistd.h>
#include <zgrid_czmq.h>

#include "actors/storage/regex.h"
#include "router/pubsub/audience.h"
#include "redis/scripting/primary_script.h"
#include "actors/router/router_actor.h"
#include "actors/runtime/actor_pipe.h"
#include "actors/storage/storage_actor.h"
#include "client/transport/client_inner.h"
#include "host/files.h"
#include "host/guests.h"
#include "host/threads.h"
#include "base/mem.h"
#include "link_order.h"
#include "node_impl.h"
#include "monitoring/statistics/stats.h"

#define S_QUEUE_MAX 4096        // Most messages in flight from a router to one other actor
#define S_ROUTES_MAX 4096       // Slow clients for which a client socket queues replies
#define S_CLIENT_STATS_MAX 1024 // Clients with their own statistics, per client socket
#define S_CLIENT_HWM_MAX 1000
#define S_REBIND_MS 2000
#define S_IO_THREADS 2
#define S_JOURNAL_QUEUE_MIN (8 << 20)
#define S_WAITING_MIN (64 << 20)
#define S_GATEWAY "gateway." // How the errors of a router's gateway begin

//  ------------------------------------------------------------------------------------------------
//  Starting

static uint64_t
s_waiting_bytes (const zgrid_node_t *self)
{
    return node_buffer_bytes (self, SETTING_limits_waiting_bytes, 4, S_WAITING_MIN);
}

static client_socket_config_t
s_client_socket_config (const zgrid_node_t *self)
{
    const settings_t *settings = self->settings;
    uint64_t frame_max = settings_uint (settings, SETTING_limits_frame_max);
    //  Queue lengths of a connection. High-water marks count messages: a received one may be as large as a
    //  frame can be; large replies are counted in bytes (inflight_replies.h), so that a quarter is enough for
    //  all others
    uint64_t bytes = settings_uint (settings, SETTING_limits_client_bytes);
    uint64_t in = bytes / frame_max, out = bytes / 4 / INFLIGHT_REPLIES_MIN;
    in = in < 2 ? 2 : in > S_CLIENT_HWM_MAX ? S_CLIENT_HWM_MAX : in;
    out = out < 2 ? 2 : out > S_CLIENT_HWM_MAX ? S_CLIENT_HWM_MAX : out;
    return (client_socket_config_t) {
        .flow = { .waiting = inflight_replies_waiting (),
                  .window_records = settings_uint (settings, SETTING_limits_window_records),
                  .window_bytes = settings_uint (settings, SETTING_limits_window_bytes),
                  .mute_after = settings_uint (settings, SETTING_limits_mute_after),
                  .mute_for = settings_uint (settings, SETTING_limits_mute_for),
                  .routes_max = S_ROUTES_MAX },
        .sndhwm = (int) out,
        .rcvhwm = (int) in,
        .large_max = bytes / 2,
        .frame_max = (int64_t) frame_max,
        .table = self->connections,
        .curve = node_listens_with (self),
        .keyring = node_keyring (self),
        .audit = self->audit,
        .denials = node_denials (self),
        .linger = (int) settings_uint (settings, SETTING_limits_drain),
        .client_stats_max = settings_uint (settings, SETTING_stats_sampling) ? S_CLIENT_STATS_MAX : 0
    };
}

//  A member replays its data directory before it hears from the cluster, so it uses the last agreed value.
static uint64_t
s_ap_grace (const zgrid_node_t *self)
{
    uint64_t agreed = self->disk.member && self->disk.view ? self->disk.view->agreed.ap_grace : 0;
    return agreed ? agreed : settings_uint (self->settings, SETTING_storage_ap_grace);
}

static bool
s_make_storage (zgrid_node_t *self, uint32_t index, const uint8_t *seed)
{
    const settings_t *settings = self->settings;
    storage_config_t config = { .index = index,
                                .actors = self->actors,
                                .partitions = self->partitions,
                                .regex = regex_port (),
                                .maps_max = (uint32_t) settings_uint (settings, SETTING_limits_maps),
                                .key_max = settings_uint (settings, SETTING_limits_key_max),
                                .value_max = settings_uint (settings, SETTING_limits_value_max),
                                .batch_max = settings_uint (settings, SETTING_limits_batch_records),
                                .silence = self->timing.detection,
                                .slow_wait = settings_uint (settings, SETTING_cluster_slow_wait),
                                .ap_grace = s_ap_grace (self),
                                .ap_round = settings_uint (settings, SETTING_storage_ap_round) };
    op_stats_config_t op_stats = { .clock = actor_nanoseconds,
                                   .sampling = (uint32_t) settings_uint (settings, SETTING_stats_sampling),
                                   .slow = settings_uint (settings, SETTING_stats_slow) * 1000 };
    config.op_stats = op_stats.sampling ? &op_stats : NULL;
    config.tracks_queues = true;
    memcpy (config.seed, seed, sizeof config.seed);
    config.history_bytes = settings_uint (settings, SETTING_memory_history) / self->actors;
    config.budgets = self->budgets;
    if (index == 0) {
        self->script_clock.boot_ns = actor_boot_ns;
        self->script_config = node_gateway_config (self);
    }
    if (node_has_gateway (self)) // A node that runs no scripts for Redis clients runs none for anyone
        config.scripts = primary_script_functions (&self->script_config);
    config.node_barrier = &self->barrier;
    config.positions = self->positions;
    config.reads = strcmp (node_text (self, SETTING_cluster_read), "lease") == 0   ? READS_LEASED
                   : settings_is_configured (self->settings, SETTING_cluster_read) ? READS_CONFIRMED
                                                                                   : READS_DEFAULT;
    config.durable = (uint8_t) node_durable (self);
    config.member = node_has_disk (self) && node_has_peers (self);
    config.returns = self->disk.member;
    config.sound_to = node_sound_to (self);
    if (getrandom (&config.jump_seed, sizeof config.jump_seed, 0) != (ssize_t) sizeof config.jump_seed)
        return false;
    self->storages[index] = storage_new (&config, self->epochs);
    if (self->storages[index])
        storage_set_limits (self->storages[index], &self->limits);
    return self->storages[index] != NULL;
}

static bool
s_start_storage (zgrid_node_t *self, uint32_t index, const char *endpoint, const char *forward,
                 const char *data)
{
    bool borrow = settings_bool (self->settings, SETTING_storage_borrow);
    storage_actor_args_t args = { .storage = self->storages[index],
                                  .client_socket = s_client_socket_config (self),
                                  .client_endpoint = endpoint,
                                  .client_inproc = self->client_inprocs[index],
                                  .forward_endpoint = forward,
                                  .routers_inproc = self->routers_inprocs[index],
                                  .directory = &self->directory,
                                  .deliver = borrow ? router_actor_deliver : NULL,
                                  .lender = borrow ? &storage_actor_lender : NULL,
                                  .beacon_inproc = self->beacon_inproc,
                                  .data_endpoint = data,
                                  .moves_inproc = self->moves_inproc,
                                  .moves = index == 0 ? &self->moves : NULL,
                                  .pubsub = index == 0 ? &self->pubsub_status : NULL,
                                  .gateway = index == 0 ? self->gateway_status : NULL,
                                  .http = index == 0 ? &self->http_status : NULL,
                                  .events_inproc = self->publish_inproc,
                                  .events_wanted = &self->pubsub_status.key_events,
                                  .events_skipped_at = &self->pubsub_status.events_skipped_at,
                                  .journal_inproc = self->journal_inproc,
                                  .journal_most = node_buffer_bytes (self, SETTING_storage_queue_bytes,
                                                                     8 * (uint64_t) self->actors,
                                                                     S_JOURNAL_QUEUE_MIN),
                                  .journal_waits = node_durable (self) == DURABLE_ALWAYS,
                                  .journal = &self->journal_status,
                                  .index = index,
                                  .node = self->id,
                                  .lease = &self->lease,
                                  .congestion = &self->congestion,
                                  .time = &self->status.time,
                                  .info = &self->info,
                                  .logger = node_log_fn (self),
                                  .budgets = index == 0 ? self->budgets : NULL,
                                  .limits = &self->limits,
                                  .waiting_max = s_waiting_bytes (self) };
    args.client_socket.redis = index == 0 && node_sends_redis_to_storage (self) ? &self->redis_clients : NULL;
    char subject[32];
    snprintf (subject, sizeof subject, "storage actor %u", index);
    self->storage_actors[index] = node_start_actor (self, subject, &storage_actor_spec, &args);
    if (!self->storage_actors[index])
        return false;
    self->directory.storages[index] = borrow ? self->storage_actors[index] : NULL;
    self->endpoints[index] = node_bound (self, self->storage_actors[index], "ENDPOINT");
    self->forward_endpoints[index] = node_bound (self, self->storage_actors[index], "FORWARD");
    self->data_endpoints[index] = node_bound (self, self->storage_actors[index], "DATA");
    return self->endpoints[index] && self->forward_endpoints[index] && self->data_endpoints[index];
}

//  For connections that are accepted by one actor and served by another.
static bool
s_open_queues (zgrid_node_t *self)
{
    self->accepted.stuck = self->redis_clients.stuck = &self->directory.stuck_routers;
    bool open = conn_queue_open (&self->subs, 1)
                && (self->router_count == 1 || !node_listens (self)
                    || conn_queue_open (&self->accepted, self->router_count))
                && (!node_has_gateway (self) || conn_queue_open (&self->redis_clients, self->router_count))
                && (!node_shares_http (self) || conn_queue_open (&self->http_clients, 1));
    if (!open)
        node_fail (self, "out of file descriptors");
    return open;
}

static bool
s_start_router (zgrid_node_t *self, uint32_t index)
{
    gateway_host_args_t gateway;
    bool first = index == 0, has_gateway = node_has_gateway (self);
    if (has_gateway && !node_prepare_gateway (self, index, &gateway))
        return false;
    router_actor_args_t args = {
        .index = index,
        .directory = &self->directory,
        .client_socket = s_client_socket_config (self),
        .client_endpoint = first && node_listens (self) ? node_text (self, SETTING_node_client) : NULL,
        .client_inproc = first ? self->router_inproc : NULL,
        .first_inproc = first ? NULL : self->router_inproc,
        .gateway = has_gateway ? &gateway : NULL,
        .storage_inprocs = (const char *const *) self->routers_inprocs,
        .actors = self->actors,
        .partitions = self->partitions,
        .batch_max = settings_uint (self->settings, SETTING_limits_batch_records),
        .value_max = settings_uint (self->settings, SETTING_limits_value_max),
        .slow_ms = (settings_uint (self->settings, SETTING_stats_slow) + 999) / 1000,
        .queue_max = S_QUEUE_MAX,
        .node = self->id,
        .lease = &self->lease,
        .time = &self->status.time,
        .pubsub_inproc = self->pubsub_inproc,
        .redis_map = node_text (self, SETTING_gateway_map),
        .beacon_inproc = self->beacon_inproc,
        .reach = &self->reach,
        .queued_ms = &self->queued_ms,
        .positions = self->positions,
        .waiting = &self->waiting,
        .describe_replay = node_describe_replay,
        .describe_arg = self,
        .info = &self->info,
        .logger = node_log_fn (self),
    };
    args.client_socket.subs = &self->subs;
    args.client_socket.redis = node_shares_redis (self) ? &self->redis_clients : NULL;
    args.client_socket.http = node_shares_http (self) ? &self->http_clients : NULL;
    args.client_socket.serves_probes = !node_has_http_port (self);
    args.client_socket.shared = self->accepted.lanes ? &self->accepted : NULL;
    args.client_socket.lane = index;
    buf_t why = BUF_INIT;
    self->directory.routers[index].actor = self->routers[index] = actor_new (&router_actor_spec, &args, &why);
    bool has_subject = bytes_has_prefix (buf_bytes (&why), S_GATEWAY);
    if (!self->routers[index])
        node_fail (self, "%s%.*s", has_subject ? "" : "router: ", (int) why.size, (const char *) why.data);
    buf_clear (&why);
    return self->routers[index] != NULL;
}

static bool
s_start_routers (zgrid_node_t *self)
{
    self->directory = (actor_directory_t) ACTOR_DIRECTORY_INIT;
    if (!s_start_router (self, 0))
        return false;
    self->endpoint = node_bound (self, self->routers[0], "ENDPOINT");
    if (self->endpoint && node_has_gateway (self))
        self->gateway_endpoint = *node_text (self, SETTING_gateway_endpoint)
                                     ? node_bound (self, self->routers[0], GATEWAY_ENDPOINT)
                                     : strdup (self->endpoint);
    bool started = self->endpoint && (self->gateway_endpoint || !node_has_gateway (self));
    for (uint32_t index = 1; started && index < self->router_count; index++)
        started = s_start_router (self, index);
    return started;
}

static void
s_set_locked (void *mutex, bool is_locked)
{
    if (is_locked)
        pthread_mutex_lock (mutex);
    else
        pthread_mutex_unlock (mutex);
}

static bool
s_make_storages (zgrid_node_t *self)
{
    uint8_t seed[HASH_SEED_SIZE];
    if (getrandom (seed, sizeof seed, 0) != (ssize_t) sizeof seed)
        return node_fail (self, "no random bytes from the system");
    if (self->disk.view) // Entries are read back before the first view
        memcpy (seed, self->disk.view->seed, sizeof seed);
    self->epochs = epochs_new ((uint32_t) settings_uint (self->settings, SETTING_limits_local_clients)
                               + (node_has_gateway (self) ? self->router_count : 0));
    if (self->epochs && threads_have_barrier ())
        epochs_set_barrier (self->epochs, threads_barrier);
    self->budgets = budgets_new ();
    self->positions = log_positions_new (self->partitions);
    self->connections = conn_table_new ();
    uint8_t audience_seed[HASH_SEED_SIZE];
    self->audience_lock = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
    if (getrandom (audience_seed, sizeof audience_seed, 0) == (ssize_t) sizeof audience_seed)
        self->audience = audience_new (audience_seed,
                                       &(audience_lock_t) { s_set_locked, &self->audience_lock });
    bool made = self->audience && self->epochs && self->budgets && self->positions && self->connections;
    if (made) {
        budgets_set_limits (self->budgets, &self->limits);
        atomic_store (&inflight_replies_waiting ()->most, s_waiting_bytes (self));
        guests_set_limit (settings_uint (self->settings, SETTING_limits_guest_bytes));
    }
    for (uint32_t index = 0; made && index < self->actors; index++)
        made = s_make_storage (self, index, seed);
    if (!made)
        node_fail (self, "out of memory");
    return made;
}

//  Clients and other members have different I/O threads, so that clients' traffic cannot delay members.
//  Inproc endpoints are for sockets of the host, which are in CZMQ's context.
static bool
s_open_context (zgrid_node_t *self)
{
    static const setting_t ids[] = { SETTING_node_client, SETTING_storage_endpoint, SETTING_pubsub_endpoint,
                                     SETTING_node_peer, SETTING_cluster_seeds };
    const char *inproc = NULL;
    for (size_t at = 0; at < sizeof ids / sizeof ids[0]; at++)
        if (strstr (node_text (self, ids[at]), "inproc://"))
            inproc = node_text (self, ids[at]);
    self->context = inproc ? context_shared () : context_new (S_IO_THREADS);
    if (!self->context)
        node_fail (self, "cannot start ZeroMQ's I/O threads: %s", strerror (errno));
    return self->context != NULL;
}

static bool
s_name_inprocs (zgrid_node_t *self)
{
    self->beacon_inproc = zsys_sprintf ("inproc://zgrid-%p-beacon", (void *) self);
    self->moves_inproc = zsys_sprintf ("inproc://zgrid-%p-moves", (void *) self);
    self->router_inproc = zsys_sprintf ("inproc://zgrid-%p-router", (void *) self);
    bool named = self->beacon_inproc && self->moves_inproc && self->router_inproc;
    for (uint32_t index = 0; index < self->actors; index++) {
        self->client_inprocs[index] = zsys_sprintf ("inproc://zgrid-%p-storage-%u", (void *) self, index);
        self->routers_inprocs[index] = zsys_sprintf ("inproc://zgrid-%p-peer-%u", (void *) self, index);
        named = named && self->client_inprocs[index] && self->routers_inprocs[index];
    }
    node_name_pubsub (self);
    if (!named)
        node_fail (self, "out of memory");
    return named;
}

//  The listeners for clients open before the data directory is replayed, so that the node can say why it does
//  not serve yet. They touch no storage before their first view.
static bool
s_start_listeners (zgrid_node_t *self)
{
    if (node_has_disk (self))
        wait_reason_set (&self->waiting, FINDING_REPLAYING, "");
    else
        node_begin_waiting (self);
    return s_name_inprocs (self) && s_open_queues (self) && s_start_routers (self) && node_start_pubsub (self)
           && node_start_http (self) && node_start_limiter (self);
}

static bool
s_start_storages (zgrid_node_t *self)
{
    bool started = node_read_disk (self) && node_start_journal (self);
    for (uint32_t index = 0; started && index < self->actors; index++) {
        char *endpoint = node_storage_endpoint (self, index), *forward = node_forward_endpoint (self, index);
        char *data = node_data_endpoint (self, index);
        started = s_start_storage (self, index, endpoint, forward, data);
        free (endpoint);
        free (forward);
        free (data);
    }
    if (!started)
        return false;
    if (!node_attach_gateway (self))
        return node_fail (self, "out of memory");
    node_begin_waiting (self);
    node_allow_reloads (self, true);
    return true;
}

//  The beacon starts after the other actors, so that it can advertise their ports. They serve after the first
//  view that contains this node.
static bool
s_start_all (zgrid_node_t *self)
{
    if (!node_has_means (self) || !node_begin_life (self) || !s_open_context (self))
        return false;
    context_t *before = context_enter (self->context);
    //  Even opening the data directory can take seconds, so the announcer comes first.
    bool started = node_open_audit (self) && node_open_keys (self) && node_start_announcer (self)
                   && node_open_disk (self) && s_make_storages (self) && s_start_listeners (self)
                   && s_start_storages (self) && node_start_rebalancer (self) && node_start_beacon (self)
                   && node_start_bridge (self) && node_test_ports (self, false);
    context_enter (before);
    return started;
}

static void
s_warn_about_container (const zgrid_node_t *self)
{
    char bytes[24];
    if (!self->limits.container || memory_limits_bytes (&self->limits) < self->limits.container)
        return;
    snprintf (bytes, sizeof bytes, "%" PRIu64, self->limits.container);
    log_line (self->log, LEVEL_WARNING,
              "the kernel will kill this process before it reaches its memory limit", "cgroup_limit", bytes,
              "hint", "set memory.process to about 80% of the cgroup's limit", NULL);
}

static void
s_free_text (char **text)
{
    free (*text);
    *text = NULL;
}

//  libzmq keeps a socket that has connected to an inproc name until the name is bound. So names that no actor
//  has bound are bound and unbound here, which closes these sockets.
static void
s_drop_name (const zgrid_node_t *self, char **name, const actor_t *owner)
{
    void *nobody = *name && !owner && self->context ? context_socket (self->context, ZMQ_ROUTER) : NULL;
    if (nobody && sock_bind (nobody, *name) == 0)
        zmq_unbind (nobody, *name); // Otherwise the next node of that name would find a closing socket
    sock_close (&nobody);
    s_free_text (name);
}

static void
s_log_gone (const zgrid_node_t *self, uint64_t entries)
{
    char text[24];
    if (!self->running || !entries || !node_has_peers (self) || node_has_disk (self)
        || atomic_load (&self->status.others))
        return;
    snprintf (text, sizeof text, "%" PRIu64, entries);
    log_line (self->log, LEVEL_WARNING, "the last member is stopping; its entries are lost", "entries", text,
              "reason", "storage.path is not set", NULL);
}

//  The beacon outlives the actors that it watches.
static void
s_stop_watchdog (zgrid_node_t *self)
{
    if (self->beacon)
        free (actor_command (self->beacon, "UNWATCH"));
}

static void
s_stop_all (zgrid_node_t *self)
{
    uint64_t entries = 0;
    bool kept = true;
    const actor_t *beacon = self->beacon, *rebalancer = self->rebalancer, *pubsub = self->pubsub;
    uint64_t drain = settings_uint (self->settings, SETTING_limits_drain);
    node_allow_reloads (self, false);
    s_stop_watchdog (self);
    actor_destroy (&self->limiter, 0);
    node_stop_http (self, drain);
    node_stop_scripts (self);
    //  Routers, storage actors and the journal borrow each other, so they are freed after all have stopped
    actor_stop (self->routers, NODE_ROUTERS_MAX, drain);
    node_close_gateway (self);
    conn_queue_close (&self->accepted);
    conn_queue_close (&self->http_clients);
    actor_stop (self->storage_actors, NODE_ACTORS_MAX, drain);
    for (uint32_t index = NODE_ACTORS_MAX; index-- > 0;) {
        entries += self->storages[index] ? storage_stats (self->storages[index])->entries : 0;
        kept = kept && (!self->storages[index] || storage_is_kept (self->storages[index]));
        storage_destroy (&self->storages[index]);
        s_free_text (&self->client_inprocs[index]);
        s_drop_name (self, &self->routers_inprocs[index], self->storage_actors[index]);
        s_free_text (&self->forward_endpoints[index]);
        s_free_text (&self->data_endpoints[index]);
    }
    conn_queue_close (&self->redis_clients);
    s_log_gone (self, entries);
    node_stop_journal (self, drain, kept);
    for (uint32_t index = 0; index < NODE_ACTORS_MAX; index++)
        actor_destroy (&self->storage_actors[index], 0);
    for (uint32_t index = 0; index < NODE_ROUTERS_MAX; index++)
        actor_destroy (&self->routers[index], 0);
    actor_destroy (&self->rebalancer, 0);
    actor_destroy (&self->pubsub, drain); // After the actors that publish
    conn_queue_close (&self->subs);
    conn_table_destroy (&self->connections);
    bridge_destroy (&self->bridge); // After the last replies
    //  It renews the lease that the last replies needed; it holds the endpoints' names
    actor_destroy (&self->beacon, 0);
    node_join_reload (self);
    node_close_disk (self);
    for (uint32_t index = NODE_ACTORS_MAX; index-- > 0;)
        s_free_text (&self->endpoints[index]);
    epochs_destroy (&self->epochs);
    audience_destroy (&self->audience);
    budgets_destroy (&self->budgets);
    log_positions_destroy (&self->positions);
    s_free_text (&self->router_inproc);
    s_drop_name (self, &self->beacon_inproc, beacon);
    s_drop_name (self, &self->moves_inproc, rebalancer);
    s_drop_name (self, &self->pubsub_inproc, pubsub);
    s_drop_name (self, &self->publish_inproc, pubsub);
    s_free_text (&self->subscribe_inproc);
    s_free_text (&self->gateway_inproc);
    s_free_text (&self->move_endpoint);
    s_free_text (&self->subscribe_endpoint);
    s_free_text (&self->mesh_endpoint);
    s_free_text (&self->endpoint);
    s_free_text (&self->peer_endpoint);
    node_stop_keys (self);
    context_release (&self->context); // Waits until the last replies are sent
    node_close_keys (self);
    audit_log_destroy (&self->audit);
    self->readers = false;
    self->running = false;
}

//  The configured name, or the default one, which is then stored in the setting.
static void
s_name (zgrid_node_t *self)
{
    if (!*node_text (self, SETTING_node_name)) {
        char text[65];
        settings_default_name (self->settings, self->own_host, text, sizeof text);
        buf_reset (&self->why);
        if (settings_set (self->settings, "node.name", text, &self->why) != ZGRID_OK)
            settings_set (self->settings, "node.name", "node", &self->why);
    }
    free (self->name);
    self->name = strdup (node_text (self, SETTING_node_name));
}

static bool
s_must_adopt_partitions (const zgrid_node_t *self)
{
    return self->found_partitions && self->found_partitions != self->partitions
           && !settings_is_configured (self->settings, SETTING_cluster_partitions);
}

//  Starts all actors and waits until they serve. It starts again if the cluster's foundation was blocked, if
//  the data was loaded by a wrong clock, or to adopt another number of partitions. The old sockets' ports
//  become free a moment later.
static int
s_start_serving (zgrid_node_t *self)
{
    uint64_t until = 0;
    self->load_time.reloads = 0;
    for (;;) {
        bool started = s_start_all (self);
        int status = started ? node_await_cluster (self) : ZGRID_UNAVAILABLE;
        actor_destroy (&self->announcer, 0);
        if (status == ZGRID_OK && !node_test_ports (self, true))
            status = ZGRID_UNAVAILABLE;
        if (status == ZGRID_OK) {
            node_note_joined (self);
            journal_load_end_conversion (&self->disk);
            return status;
        }
        s_stop_all (self);
        if (s_must_adopt_partitions (self)) {
            if ((status = zgrid_node_check (self)) != ZGRID_OK)
                return status;
            log_line (self->log, LEVEL_INFO, "adopting the existing number of partitions", "partitions",
                      settings_value (self->settings, SETTING_cluster_partitions), NULL);
            until = actor_moment ().now + S_REBIND_MS;
        } else if (status == ZGRID_TRYAGAIN) {
            if (!node_correct_load_time (self))
                log_line (self->log, LEVEL_WARNING,
                          "could not join or bootstrap a cluster; trying again with a new ID", NULL);
            until = actor_moment ().now + S_REBIND_MS;
        } else if (started || actor_moment ().now >= until)
            return status;
        else
            zclock_sleep (10);
    }
}

int
zgrid_node_start (zgrid_node_t *self)
{
    if (node_inherited (self))
        return ZGRID_UNAVAILABLE;
    if (self->running)
        return ZGRID_OK;
    if (link_order_is_wrong ()) {
        node_fail (self, "cannot embed a node, because libzgrid-client was loaded before libzgrid; "
                         "link the program with -lzgrid instead of -lzgrid-client");
        return ZGRID_UNAVAILABLE;
    }
    self->found_partitions = 0;
    int status = zgrid_node_check (self);
    if (status != ZGRID_OK)
        return status;
    if (!node_prepare_reloads (self)) // Before s_name, because a generated name does not override the file
        return ZGRID_NOMEM;
    files_guard_streams ();
    s_name (self);
    log_destroy (&self->log);
    self->log = log_new (node_text (self, SETTING_log_level), node_text (self, SETTING_log_format),
                         node_text (self, SETTING_log_file), self->name);
    if (!self->log) {
        node_fail (self, "cannot open %s: %s", node_text (self, SETTING_log_file), strerror (errno));
        return ZGRID_UNAVAILABLE;
    }
    status = s_start_serving (self);
    s_warn_about_container (self);
    atomic_store (&self->interrupted, false); // It may be started again
    if (status != ZGRID_OK) {
        log_line (self->log, LEVEL_ERROR, "start failed", "reason", zgrid_node_error (self), NULL);
        return status;
    }
    self->running = true;
    self->life = context_life ();
    log_line (self->log, LEVEL_INFO, "serving", "client", self->endpoint, "peer", self->peer_endpoint, "id",
              self->id_text, "redis", zgrid_node_redis (self), NULL);
    return ZGRID_OK;
}

int
zgrid_node_start_actors (zgrid_node_t *self)
{
    threads_raise_default_stack (); // zactor_new has no way to set it
    actor_pipe_use_czmq (true);
    int status = zgrid_node_start (self);
    actor_pipe_use_czmq (false);
    return status;
}

void
zgrid_node_destroy (zgrid_node_t **self_p)
{
    zgrid_node_t *self = self_p ? *self_p : NULL;
    if (!self)
        return;
    *self_p = NULL;
    if (node_inherited (self))
        return; // After a fork: the memory belongs to threads that do not exist here
    local_orphan_clients (self);
    if (self->running) {
        node_hand_over (self, false); // Nobody could interrupt a wait for a failed voter here
        node_leave_cluster (self);
        log_line (self->log, LEVEL_INFO, "stopping", NULL);
    }
    if (self->reload && self->settings)
        s_stop_all (self);
    node_reload_destroy (&self->reload);
    log_destroy (&self->log);
    settings_destroy (&self->settings);
    buf_clear (&self->why);
    free (self->name);
    wait_reason_end (&self->waiting);
    if (!self->has_orphans)
        mem_free (self);
}

//  ------------------------------------------------------------------------------------------------
//  Clients

int
zgrid_node_client (zgrid_node_t *self, zgrid_client_t **client_p)
{
    *client_p = NULL;
    if (node_inherited (self))
        return ZGRID_UNAVAILABLE;
    if (!self->running) {
        node_fail (self, "the node has not been started");
        return ZGRID_UNAVAILABLE;
    }
    node_expect_readers (self);
    local_t *reader = local_open (self);
    if (!reader) {
        node_fail (self, "too many local clients (limits.local_clients), or out of memory");
        return ZGRID_BUSY;
    }
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    client_local_t local = { .reader = reader,
                             .functions = LOCAL_FUNCTIONS,
                             .partitions = self->partitions,
                             .actors = self->actors,
                             .endpoints = (const char *const *) self->client_inprocs,
                             .router = self->router_inproc,
                             .context = self->context,
                             .keys = node_connects_with (self) };
    //  Without public endpoints ROUTES does not contain this node, and the client uses the node's own table
    if (*self->endpoints[0])
        local.publics = (const char *const *) self->endpoints;
    int status = client_new_inner (client_p, &options, &local);
    if (status != ZGRID_OK) {
        local_close (&reader);
        node_fail (self, "cannot create a client: out of memory or file descriptors");
    }
    return status;
}

zgrid_node_t *
zgrid_node_new (void)
{
    zgrid_node_t *self = mem_alloc_zero (1, sizeof (zgrid_node_t));
    if (!self)
        return NULL;
    wait_reason_init (&self->waiting);
    self->settings = settings_new ();
    self->reload = node_reload_new ();
    //  An embedded node logs nothing and has no endpoints unless configured
    if (!self->settings || !self->reload
        || settings_set (self->settings, "node.client", "none", &self->why) != ZGRID_OK
        || settings_set (self->settings, "log.level", "warning", &self->why) != ZGRID_OK)
        zgrid_node_destroy (&self);
    return self;
}
