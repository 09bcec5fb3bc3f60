//  gateway: see gateway.h.
//  SPDX-License-Identifier: MPL-2.0
#include "gateway.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "redis/connection/acl.h"
#include "redis/topology/sentinel_events.h"
#include "redis/blocking/blocking.h"
#include "redis/connection/connection_impl.h"
#include "redis/blocking/delivery.h"
#include "redis/connection/gateway_impl.h"
#include "router/pubsub/backlog.h"
#include "redis/blocking/celery_results.h"
#include "redis/tracking/tracking.h"
#include "redis/protocol/script_text.h"
#include "redis/connection/commits.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/upstream.h"
#include "redis/connection/isolation.h"
#include "redis/topology/sentinel.h"

#define S_POSTPONED_MS 10
#define S_FREED_PER_TURN 4096
#define S_SAMPLE_MS 1000 // For the instantaneous rates in INFO
#define S_TRANSACTION_BYTES (UINT64_C (1) << 30)
#define S_MEMORY_STEPS 1024 // A gateway reports its memory when that changes by this fraction of the limit
#define S_ROOM_MS 10        // Interval for checking whether other gateways have freed memory
#define S_KEPT (256u << 10) // Larger buffers are freed after use

//  ------------------------------------------------------------------------------------------------
//  Subscriptions (subscriptions_port_t)

static void
s_follow (void *arg, bytes_t topic, bool on)
{
    const gateway_t *self = arg;
    self->context.port.follow (self->context.port.arg, topic, on);
}

static void
s_write_message (resp_writer_t writer, const received_message_t *message)
{
    static const char *const words[SUBSCRIPTION_KINDS] = { "message", "pmessage", "smessage" };
    bool pattern = message->kind == SUBSCRIPTION_PATTERN;
    resp_write_push (writer, pattern ? 4 : 3);
    resp_write_text (writer, words[message->kind]);
    if (pattern)
        resp_write_bulk (writer, message->pattern);
    resp_write_bulk (writer, message->channel);
    resp_write_bulk (writer, message->message);
}

//  Redis never drops a message on an open connection, so its clients take a disconnect as the sign of a gap.
static void
s_lost (void *arg, void *owner)
{
    gateway_t *self = arg;
    redis_connection_t *connection = owner;
    if (connection->state == CONNECTION_DEAD)
        return;
    self->context.stats.subscribers_dropped++;
    redis_connection_close (connection, CONNECTION_DEAD);
}

//  This gateway produces the Sentinel events itself, so a gap between members cannot affect them.
static void
s_gap (void *arg, void *owner)
{
    if (!sentinel_only_awaits_events (owner))
        s_lost (arg, owner);
}

//  Encodes the message once for all its receivers.
static void
s_message (void *arg, void *owner, const received_message_t *message)
{
    gateway_t *self = arg;
    redis_connection_t *connection = owner;
    unsigned protocol = redis_connection_protocol (connection) == 3 ? 3 : 2;
    if (!message->again)
        for (unsigned at = 0; at < GATEWAY_PROTOCOLS; at++) {
            buf_trim (&self->encoded[at], S_KEPT);
            buf_reset (&self->encoded[at]);
        }
    if (!acl_may_receive (connection, message))
        return;
    buf_t *encoded = &self->encoded[protocol - 2];
    if (encoded->size == 0)
        s_write_message ((resp_writer_t) { encoded, protocol }, message);
    if (encoded->failed) {
        buf_reset (encoded);
        s_lost (self, connection);
    } else if (message->waiter) // s_settled sends it after the confirmation
        buf_add (request_scratch (message->waiter), encoded->data, encoded->size);
    else
        redis_connection_push (connection, buf_bytes (encoded));
}

//  Sends the delayed reply to SUBSCRIBE and similar commands.
static void
s_settled (void *arg, void *owner, void *waiter)
{
    (void) arg;
    (void) owner;
    redis_request_t *request = waiter;
    const buf_t *encoded = request_scratch (request);
    buf_add (request_writer (request).out, encoded->data, encoded->size);
    if (request->on_confirmed)
        request->on_confirmed (request);
    else
        request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  The gateway

//  A gateway is allocated together with the state of the modules that every gateway has.
typedef struct {
    gateway_t gateway;
    blocking_t blocking;
    deliveries_t deliveries;
    celery_results_t celery_results;
    sentinel_events_t sentinel_events;
} s_allocation_t;

gateway_t *
gateway_new (const gateway_config_t *config, const gateway_port_t *port)
{
    s_allocation_t *all = mem_alloc_zero (1, sizeof (s_allocation_t));
    if (!all)
        return NULL;
    gateway_t *self = &all->gateway;
    self->parts = (gateway_parts_t) { .blocking = &all->blocking,
                                      .deliveries = &all->deliveries,
                                      .celery_results = &all->celery_results,
                                      .sentinel_events = &all->sentinel_events };
    TAILQ_INIT (&self->connections);
    TAILQ_INIT (&self->deferred);
    TAILQ_INIT (&self->postponed);
    TAILQ_INIT (&self->parts.celery_results->waiting);
    hash_secret (&self->context.secret, config->seed);
    self->context.config = *config;
    if (!config->transaction_bytes)
        self->context.config.transaction_bytes = S_TRANSACTION_BYTES;
    //  This applies until a view says that the cluster has been upgraded.
    self->context.format = (view_format_t) { .level = VIEW_LEVEL_OLDEST, .has_old_hashes = true };
    self->context.port = *port;
    self->command_stats.threshold = config->slow ? config->slow : UINT64_MAX;
    self->context.group = self->context.port.group = port->group ? port->group : &self->own_group;
    self->parts.upstream = upstream_new (&self->context.config, &self->context.stats);
    self->parts.commits = self->parts.upstream ? commits_new (&self->context.config, &self->context.port,
                                                              self->parts.upstream, request_reply)
                                               : NULL;
    subscriptions_config_t wanted = { .subscriptions_max = config->subscriptions_max,
                                      .names_max = config->names_max,
                                      .map = config->map,
                                      .databases = config->databases,
                                      .totals = &self->context.group->subscriptions,
                                      .index = port->index };
    subscriptions_port_t functions = { self, port->follow ? s_follow : NULL, s_message, s_settled, s_gap };
    memcpy (wanted.seed, config->seed, sizeof wanted.seed);
    self->subscriptions = subscriptions_new (&wanted, &functions);
    wanted.subscriptions_max = SENTINEL_SUBSCRIPTIONS_MAX;
    wanted.totals = &self->context.group->sentinel_subscriptions;
    functions.follow = NULL;
    self->sentinel_subscriptions = subscriptions_new (&wanted, &functions);
    if (!self->parts.commits || !self->subscriptions || !self->sentinel_subscriptions)
        gateway_destroy (&self);
    return self;
}

//  Returns true if any request was deferred.
static bool
s_continue_deferred (gateway_t *self)
{
    bool any = !TAILQ_EMPTY (&self->deferred);
    while (!TAILQ_EMPTY (&self->deferred)) {
        deferred_t *first = TAILQ_FIRST (&self->deferred);
        TAILQ_REMOVE (&self->deferred, first, list);
        request_reply (first->request, first->then, &(reply_t) { .status = ZGRID_OK }, 0);
    }
    return any;
}

void
gateway_destroy (gateway_t **self_p)
{
    gateway_t *self = *self_p;
    if (!self)
        return;
    request_flush_reads (self);
    commits_end (self->parts.commits);
    if (self->parts.upstream)
        upstream_end (self->parts.upstream, request_reply);
    celery_results_clear (self->parts.celery_results);
    blocking_clear (self->parts.blocking);
    delivery_clear (self->parts.deliveries);
    buf_clear (&self->words);
    if (self->parts.player)
        self->parts.player->end (self);
    TAILQ_CONCAT (&self->deferred, &self->postponed, list);
    (void) s_continue_deferred (self);
    hash_table_clear (&self->queues, NULL);
    commits_destroy (&self->parts.commits);
    upstream_destroy (&self->parts.upstream);
    subscriptions_destroy (&self->subscriptions);
    subscriptions_destroy (&self->sentinel_subscriptions);
    tracking_destroy (&self->parts.tracking);
    for (unsigned at = 0; at < GATEWAY_PROTOCOLS; at++)
        buf_clear (&self->encoded[at]);
    hash_table_clear (&self->by_id, NULL);
    view_destroy (&self->context.view);
    request_free_spares (self);
    lazy_finish (&self->garbage);
    for (uint32_t at = 0; at < self->tuned_count; at++)
        mem_free (self->tuned[at]);
    mem_free (self->tuned);
    script_texts_clear (&self->texts);
    command_stats_clear (&self->command_stats);
    buf_clear (&self->copy);
    mem_free (self);
    *self_p = NULL;
}

void
gateway_sample (gateway_t *self, uint64_t now)
{
    if (now < self->samples[0].at + S_SAMPLE_MS)
        return;
    self->samples[1] = self->samples[0];
    self->samples[0] = (info_sample_t) { now, self->context.stats.commands, self->context.stats.bytes_in,
                                         self->context.stats.bytes_out };
    if (!self->samples[1].at)
        self->samples[1] = self->samples[0];
}

void
gateway_clock (gateway_t *self, timestamps_t moment)
{
    self->context.moment = moment;
    command_stats_tick (&self->command_stats);
    gateway_sample (self, moment.now);
}

static bool
s_has_same_owners (const view_t *a, const view_t *b)
{
    bool same = a && b && a->partitions == b->partitions;
    for (uint32_t at = 0; same && at < a->partitions; at++)
        same = a->parts[at].primary == b->parts[at].primary;
    return same;
}

static void
s_apply_classes (gateway_t *self)
{
    for (uint32_t database = 0; database < self->context.config.databases; database++) {
        const map_settings_t *map = gateway_map_settings (self, database);
        subscriptions_set_classes (self->subscriptions, database, map ? map->classes : 0);
    }
}

void
gateway_set_view (gateway_t *self, view_t **view_p)
{
    if (self->context.view && *view_p && (*view_p)->version < self->context.view->version) {
        view_destroy (view_p);
        return;
    }
    if (self->parts.tracking && !s_has_same_owners (self->context.view, *view_p))
        tracking_lost (self->parts.tracking); // Changes that a member had not reported yet are lost
    view_t *before = self->context.view;
    self->context.view = *view_p;
    *view_p = NULL;
    self->context.sole_master = cluster_choose_sole_master (self);
    order_note_view (self);
    sentinel_view_changed (self, before);
    view_destroy (&before);
    commits_set_view (self->parts.commits, self->context.view, self->context.moment.now);
    s_apply_classes (self);
    if (self->parts.tracking)
        tracking_set_view (self->parts.tracking);
}

void
gateway_set_waiting (gateway_t *self, const char *reason)
{
    self->context.waiting = reason;
    if (reason) // Otherwise the view follows, which decides the role
        sentinel_check_role (self);
}

void
gateway_set_isolated (gateway_t *self, bool isolated)
{
    if (isolated && !self->context.isolated) {
        isolation_begin (self);
        sentinel_isolated (self);
    }
    self->context.isolated = isolated;
}

void
gateway_set_leased (gateway_t *self, bool is_leased)
{
    self->context.lacks_lease = !is_leased;
}

bool
gateway_wants_clients (const gateway_t *self)
{
    return !self->context.isolated || isolation_has_ap_maps (self);
}

void
gateway_set_address (gateway_t *self, const char *host, uint32_t port, uint32_t cluster_port)
{
    self->context.config.endpoint_host = host;
    self->context.config.port = port;
    self->context.config.cluster_port = cluster_port;
}

//  True if the same secret proves both.
static bool
s_is_same (const user_t *a, const user_t *b)
{
    bool passwords = a->password && b->password ? strcmp (a->password, b->password) == 0
                                                : !a->password && !b->password;
    return passwords && a->nopass == b->nopass && a->has_key == b->has_key
           && memcmp (&a->key, &b->key, sizeof a->key) == 0;
}

//  If an unauthenticated connection has sent commands, a MULTI or SELECT among them was refused. The commands
//  after them must not start to succeed because the default user has lost its password.
static void
s_apply_default_user (redis_connection_t *connection)
{
    bool was_refused = !connection->authenticated && connection->commands;
    redis_connection_forget_user (connection);
    if (was_refused && connection->authenticated)
        redis_connection_close (connection, CONNECTION_DEAD);
}

void
gateway_set_users (gateway_t *self, const users_t *users)
{
    self->context.users = users;
    self->context.users_changes++;
    redis_connection_t *connection;
    TAILQ_FOREACH (connection, &self->connections, list) {
        const user_t *before = connection->user;
        const user_t *user = !before || !users        ? NULL
                             : before == &user_member ? users_guest (users)
                                                      : users_find (users, bytes_str (before->name));
        if (!before)
            s_apply_default_user (connection);
        else if (user && s_is_same (user, before))
            connection->user = user;
        else {
            connection->user = NULL;
            redis_connection_close (connection, CONNECTION_DEAD);
        }
        if (!acl_may_keep_subscriptions (connection)) // As in Redis, so that the client notices
            redis_connection_close (connection, CONNECTION_DEAD);
        blocking_check_permission (connection);
    }
    upstream_note_new_users (self->parts.upstream);
    tracking_users_changed (self);
}

//  A connection that still has a reason to wait pauses again.
static void
s_resume_paused (gateway_t *self)
{
    redis_connection_t *connection;
    self->resume_backlog = 0;
    TAILQ_FOREACH (connection, &self->connections, list)
        if (connection->state == CONNECTION_PAUSED) {
            redis_connection_set_state (connection, CONNECTION_IDLE);
            redis_connection_resume (connection);
        }
}

void
gateway_pause (gateway_t *self, pause_t wanted)
{
    pause_t *pause = &self->context.pause;
    *pause = (pause_t) { wanted.until > pause->until ? wanted.until : pause->until,
                         wanted.all || pause->all };
}

void
gateway_unpause (gateway_t *self)
{
    self->context.pause = (pause_t) { .until = 0 };
    s_resume_paused (self);
}

void
gateway_settle (gateway_t *self)
{
    if (self->context.pause.until && self->context.moment.now >= self->context.pause.until)
        gateway_unpause (self);
    if (self->resume_backlog && self->context.port.backlog (self->context.port.arg) <= self->resume_backlog)
        s_resume_paused (self);
    tracking_receive (self);
    if (!TAILQ_EMPTY (&self->postponed) && self->context.moment.now >= self->postponed_until) {
        TAILQ_CONCAT (&self->deferred, &self->postponed, list);
        self->postponed_until = self->context.moment.now + S_POSTPONED_MS;
    }
    if (self->stalled
        && upstream_count (self->parts.upstream)
               <= GATEWAY_WINDOWS * self->context.config.window_records / 2) {
        redis_connection_t *connection;
        self->stalled = false;
        TAILQ_FOREACH (connection, &self->connections, list)
            redis_connection_resume (connection);
    }
    do {
        //  Running one connection may let others continue
        redis_connection_t *connection;
        while ((connection = LIST_FIRST (&self->resuming))) {
            LIST_REMOVE (connection, resuming);
            connection->is_resuming = false;
            redis_connection_run (connection);
        }
        request_flush_reads (self);
        subscriptions_turn (self->subscriptions, self->context.moment.now);
    } while (s_continue_deferred (self) || !LIST_EMPTY (&self->resuming));
}

void
gateway_message (gateway_t *self, bytes_t topic, bytes_t body)
{
    if (!subscriptions_receive (self->subscriptions, topic, body))
        self->context.stats.broken++;
    else if (self->parts.tracking)
        tracking_message (self->parts.tracking, topic, body);
}

static bool
s_may_be_locked (void *arg, uint16_t key_hash)
{
    const gateway_t *self = arg;
    return commits_may_lock (self->parts.commits, key_hash);
}

static bool
s_would_follow (void *arg, uint32_t slot)
{
    const gateway_t *self = arg;
    return upstream_would_follow (self->parts.upstream, slot);
}

static bool
s_send_deferred (void *arg, uint32_t slot)
{
    const gateway_t *self = arg;
    return upstream_send_deferred (self->parts.upstream, slot, self->context.moment.now);
}

bool
gateway_body (gateway_t *self, gateway_body_t *body)
{
    do
        upstream_withdraw_cancelled (self->parts.upstream);
    while (upstream_fail_cancelled (self->parts.upstream, request_reply));
    if (upstream_body (self->parts.upstream, body))
        return true;
    waves_t *waves = upstream_waves (self->parts.upstream);
    if (LIST_EMPTY (waves))
        return false;
    waves_port_t port = { self, UINT64_MAX, NULL, s_would_follow, s_send_deferred };
    if (self->context.port.busy_actors && gateway_is_standalone (self)
        && !upstream_has_unsent (self->parts.upstream))
        port.busy_actors = self->context.port.busy_actors (self->context.port.arg);
    if (commits_may_lock_any (self->parts.commits))
        port.may_be_locked = s_may_be_locked;
    do {
        waves_advance (waves, &port);
        port.busy_actors = UINT64_MAX; // The new waves have not even been sent
    } while (upstream_fail_cancelled (self->parts.upstream, request_reply));
    return upstream_body (self->parts.upstream, body);
}

void
gateway_receive (gateway_t *self, bytes_t body)
{
    command_stats_tick (&self->command_stats);
    upstream_receive (self->parts.upstream, body, request_reply, self->context.moment.now);
}

void
gateway_stop (gateway_t *self)
{
    redis_connection_t *connection;
    blocking_stop (self);
    TAILQ_FOREACH (connection, &self->connections, list)
        delivery_settle (connection);
}

bool
gateway_is_idle (const gateway_t *self)
{
    return upstream_count (self->parts.upstream) == self->parts.blocking->waits && LIST_EMPTY (&self->ready)
           && LIST_EMPTY (&self->resuming) && TAILQ_EMPTY (&self->deferred)
           && self->parts.deliveries->count == 0
           && (!self->parts.player || self->parts.player->is_idle (self));
}

redis_connection_t *
gateway_ready (gateway_t *self)
{
    redis_connection_t *connection = LIST_FIRST (&self->ready);
    if (!connection)
        return NULL;
    LIST_REMOVE (connection, ready);
    connection->is_ready = false;
    return connection;
}

static uint64_t
s_memory (const gateway_t *self)
{
    return self->context.stats.buffered + upstream_bytes (self->parts.upstream);
}

//  Small changes are not reported, so that ordinary requests write nothing that other threads read. Returns
//  the milliseconds until the next call.
static uint64_t
s_report_memory (gateway_t *self)
{
    uint64_t memory = s_memory (self), step = self->context.config.memory_max / S_MEMORY_STEPS;
    if (memory > self->memory + step || memory + step < self->memory) {
        self->context.group->memory += memory - self->memory;
        self->memory = memory;
    }
    return self->context.port.visit && !gateway_has_room (self) ? S_ROOM_MS : UINT64_MAX;
}

uint64_t
gateway_turn (gateway_t *self)
{
    self->is_evicting = budgets_have_waiting_writes (self->context.group->working_memory.budgets,
                                                     self->context.moment.now);
    uint64_t upstream = upstream_turn (self->parts.upstream, request_reply, self->context.moment.now);
    uint64_t rounds = subscriptions_turn (self->subscriptions, self->context.moment.now);
    rounds = sooner (rounds, subscriptions_turn (self->sentinel_subscriptions, self->context.moment.now));
    uint64_t commits = commits_turn (self->parts.commits, self->context.moment.now),
             until = self->context.pause.until;
    uint64_t next = upstream < rounds ? upstream : rounds;
    next = commits < next ? commits : next;
    uint64_t tracking = tracking_turn (self->parts.tracking, self->context.moment.now);
    next = tracking < next ? tracking : next;
    next = sooner (next, sooner (blocking_turn (self), delivery_turn (self)));
    next = sooner (next, celery_results_turn (self));
    if (!TAILQ_EMPTY (&self->postponed))
        next = sooner (next, S_POSTPONED_MS);
    if (self->resume_backlog)
        next = sooner (next, BACKLOG_POLL_MS);
    if (self->garbage.first && lazy_work (&self->garbage, S_FREED_PER_TURN))
        next = sooner (next, 1);
    uint64_t room = s_report_memory (self);
    next = room < next ? room : next;
    uint64_t pause = !until                             ? UINT64_MAX
                     : until > self->context.moment.now ? until - self->context.moment.now
                                                        : 0;
    return pause < next ? pause : next;
}

bool
gateway_has_room (const gateway_t *self)
{
    return self->context.group->memory - self->memory + s_memory (self) < self->context.config.memory_max;
}

gateway_stats_t *
gateway_stats (gateway_t *self)
{
    const subscriptions_stats_t *subscriptions = subscriptions_stats (self->subscriptions);
    self->context.stats.subscriptions = subscriptions->subscriptions;
    self->context.stats.heard = subscriptions->delivered;
    self->context.stats.rounds_late = subscriptions->late;
    tracking_stats_t tracking = tracking_stats (self);
    self->context.stats.tracked_keys = tracking.items;
    self->context.stats.event_sources = tracking.sources;
    self->context.stats.script_texts = self->texts.count;
    self->context.stats.script_text_bytes = self->texts.bytes;
    return &self->context.stats;
}

void
gateway_reset_stats (gateway_t *self)
{
    gateway_stats_t *stats = gateway_counters (self);
    self->error_codes = (info_errors_t) { 0 };
    command_stats_reset (&self->command_stats);
    self->samples[0].commands = self->samples[1].commands = 0;
    stats->commands = stats->errors = stats->accepted = stats->rejected = stats->hits = stats->misses = 0;
}

void
gateway_add_stats (gateway_t *self, gateway_stats_t *sum)
{
    const gateway_stats_t *stats = gateway_stats (self);
#define STAT(name, kind, unit, purpose) sum->name += stats->name;
#include "redis/node/gateway_stat.def"
#undef STAT
}
