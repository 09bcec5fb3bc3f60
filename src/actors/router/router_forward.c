//  router_forward: connects the router's forward_t to the views of the beacon and to the other members.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include <sys/random.h>

#include "host/context.h"
#include "protocol/size_ceilings.h"

#define S_OWNERS_MAX 2048
#define S_LINE_IDLE_MS 60000
#define S_EVENTS_MS 50 // Interval of event pushes to the same client
#define S_ROUNDS 8     // Bodies of one client that depend on each other, in one turn

//  ------------------------------------------------------------------------------------------------
//  Functions for forward_t (forward_port_t)

static bool
s_is_ready (void *arg, node_id_t node, uint32_t actor)
{
    router_t *self = arg;
    return node == self->node
           || (router_open_line (self, node, actor)
               && owner_connections_is_ready (self->owners, node, actor, self->now));
}

static void
s_ready (void *arg, node_id_t node, uint32_t actor)
{
    router_t *self = arg;
    forward_ready (self->forward, node, actor);
    if (actor == FORWARD_ROUTER)
        transact_note_reconnect (self->transact, node);
}

static bool
s_send (void *arg, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body)
{
    router_t *self = arg;
    if (node == self->node)
        return router_send_to_storage (self, actor, REQUESTER_FORWARD, mark, body);
    if (!router_open_line (self, node, actor))
        return false;
    bool sent = owner_connections_send (self->owners, node, actor, mark, body, self->now);
    self->counters.forwarded += sent;
    return sent;
}

static bool
s_send_large (void *arg, node_id_t node, uint32_t actor, uint64_t mark, buf_t *body, bool may_be_passed)
{
    router_t *self = arg;
    if (!may_be_passed)
        return s_send (self, node, actor, mark, buf_bytes (body));
    if (node == self->node)
        return router_hand_to_storage (self, actor, mark, body);
    bool sent = router_open_line (self, node, actor)
                && owner_connections_send_large (self->owners, node, actor, mark, body, self->now);
    self->counters.forwarded += sent;
    return sent;
}

static bool
s_is_slicing (void *arg, node_id_t node, uint32_t actor)
{
    const router_t *self = arg;
    return owner_connections_is_slicing (self->owners, node, actor);
}

static uint64_t
s_progress_at (void *arg, node_id_t node, uint32_t actor)
{
    const router_t *self = arg;
    return owner_connections_progress_at (self->owners, node, actor);
}

static void
s_relay_progress (void *arg)
{
    router_t *self = arg;
    client_socket_relay_progress (self->clients);
}

static void
s_discard_stuck (void *arg, node_id_t node, uint32_t actor)
{
    router_t *self = arg;
    owner_connections_discard_stuck (self->owners, node, actor);
}

static void
s_reply (void *arg, bytes_t route, const bytes_t *envelope, size_t envelope_count, bytes_t body,
         uint64_t records)
{
    router_t *self = arg;
    client_socket_flight (self->clients, route, -(int64_t) records);
    router_reply (self, route, envelope, envelope_count, &body, 1, records);
}

static void
s_reply_singly (void *arg, bytes_t route, bytes_t body, uint64_t records)
{
    router_t *self = arg;
    client_socket_flight (self->clients, route, -(int64_t) records);
    router_reply_singly (self, route, body);
}

bool
router_make_session (void *arg, uint8_t session[SESSION_SIZE])
{
    router_t *self = arg;
    const view_t *view = forward_view (self->forward);
    uint8_t random[SESSION_RANDOM];
    if (!view || !node_info_random (random))
        return false;
    session_make (view->cluster, view->era, random, session);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  From the beacon and from storage actors

static void
s_receive_view (router_t *self, const node_msg_t *message)
{
    view_t *view = beacon_link_decode_view (&self->beacon, message->view);
    if (!view || !node_info_set_view (&self->info, &self->info_copies, message, view)) {
        self->beacon.view_lost = true;
        view_destroy (&view);
        return;
    }
    if (!self->serving && view_member (view, self->node)) {
        if (self->waiting)
            wait_reason_synchronize (self->waiting);
        self->serving = true;
    }
    view_t *copy = self->gateway ? beacon_link_decode_view (&self->beacon, message->view) : NULL;
    if (copy)
        gateway_host_set_view (self->gateway, &copy);
    push_publish_view (self->push, view);
    owner_connections_set_view (self->owners, forward_view (self->forward), view);
    const view_t *before = forward_view (self->forward);
    const member_t *was = before ? view_member (before, self->node) : NULL;
    const member_t *own = view_member (view, self->node);
    if (was && own && was->generation != own->generation) { // This member was SUSPECT
        owner_connections_end_backoff (self->owners);
        self->reach_at = 0;
    }
    if (!before || before->parts[0].epoch != view->parts[0].epoch)
        self->reach_at = 0; // See s_watch_master in router_reach.c
    beacon_link_confirm_view (&self->beacon, view->version);
    forward_set_view (self->forward, &view);
    transact_follow_view (self->transact);
}

static void
s_receive_events (router_t *self, const node_msg_t *message)
{
    mp_reader_t reader = mp_of (message->record);
    uint32_t count;
    uint64_t number, version;
    bytes_t json;
    while (!mp_at_end (&reader) && mp_array (&reader, &count) && count == 3 && mp_uint (&reader, &number)
           && mp_uint (&reader, &version) && mp_bytes (&reader, &json))
        event_log_add (self->events, number, version, json);
    push_publish (self->listeners, event_log_last (self->events));
}

void
router_send_to_beacon (void *arg, uint64_t number, bytes_t record)
{
    router_t *self = arg;
    node_msg_t message = {
        .kind = NODE_MSG_RECORD, .index = NODE_MSG_ROUTER + self->index, .number = number, .record = record
    };
    if (!node_msg_send (self->beacon.socket, NULL, &message))
        router_give_busy (self, number, "too many pending cluster requests");
}

bool
router_receive_beacon (router_t *self)
{
    node_msg_t message;
    if (!node_msg_receive (self->beacon.socket, &self->frames, false, &message))
        return false;
    self->maintenance_due = true;
    if (message.kind == NODE_MSG_VIEW)
        s_receive_view (self, &message);
    else if (message.kind == NODE_MSG_ANSWER)
        forward_give (self->forward, message.number, message.record, self->now);
    else if (message.kind == NODE_MSG_EVENTS)
        s_receive_events (self, &message);
    else if (message.kind == NODE_MSG_INTENTS)
        transact_resolve (self->transact, message.record);
    return true;
}

bool
router_receive_line (router_t *self)
{
    uint64_t mark;
    bytes_t body;
    if (!owner_connections_receive (self->owners, &mark, &body, self->now))
        return false;
    if (body.size && mark == ROUTER_RELAY_MARK)
        router_receive_relayed (self, body);
    else if (body.size && handoff_is_mark (mark))
        transact_receive (self->transact, mark, body, self->now);
    else if (body.size)
        forward_receive (self->forward, mark, body, self->now);
    else {
        self->counters.foreign++;
        self->maintenance_due = true;
        reject_log_add (&self->reject_log, 1, "invalid reply", owner_connections_address (self->owners), 0);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Time

//  Records that waited for others with the same key can be sent once those have been executed.
void
router_send_forwarded (router_t *self)
{
    uint64_t next = transact_turn (self->transact, self->now);
    for (unsigned round = 0; self->executed.size && round < S_ROUNDS; round++) {
        router_handle_replies (self, buf_bytes (&self->executed));
        buf_trim (&self->executed, ROUTER_KEEP);
        buf_reset (&self->executed);
        next = transact_turn (self->transact, self->now);
    }
    self->flush_at = self->executed.size ? self->now : next == UINT64_MAX ? next : self->now + next;
}

void
router_flush (router_t *self)
{
    router_pubsub_send (self);
    router_send_forwarded (self);
    uint64_t delay = owner_connections_turn (self->owners, self->now);
    if (delay != UINT64_MAX)
        self->flush_at = sooner (self->flush_at, self->now + delay);
    for (uint32_t actor = 0; self->unflushed; actor++, self->unflushed >>= 1)
        if (self->unflushed & 1)
            storage_actor_flush (self->directory->storages[actor]);
}

//  A listener whose user has lost the monitor permission is removed.
static backpressure_sent_t
s_push_event (void *arg, bytes_t route, const bytes_t *frames, size_t count)
{
    client_socket_t *clients = arg;
    return client_socket_may (clients, route, RIGHT_MONITOR, bytes_of (NULL, 0))
               ? client_socket_push (clients, route, frames, count)
               : BACKPRESSURE_GONE;
}

static uint64_t
s_send_pushes (router_t *self)
{
    push_probe (self->push, CONN_ID_SIZE, client_socket_push, self->clients);
    push_probe (self->listeners, CONN_ID_SIZE, client_socket_push, self->clients);
    uint64_t next = push_turn (self->push, client_socket_push, self->clients, self->now);
    next = sooner (next, push_turn (self->listeners, s_push_event, self->clients, self->now));
    uint32_t most = MAX (push_count (self->push), push_count (self->listeners));
    self->counters.push_clients = most;
    self->directory->routers[self->index].push_clients = most;
    return next;
}

static uint64_t
s_follow_isolation (router_t *self)
{
    if (!self->lease)
        return UINT64_MAX;
    self->info.is_isolated = lease_is_isolated (self->lease, self->now);
    forward_set_isolated (self->forward, self->info.is_isolated, self->now);
    //  A Sentinel that knows no master disconnects its clients, and so does an isolated member in single
    //  mode. phpredis 5 may then reconnect and wait for the reply without asking again, so its new
    //  connection must be closed too.
    if (self->is_sentinel || self->is_single)
        client_socket_close_silent (self->clients,
                                    self->info.is_isolated || (self->is_sentinel && !self->serving));
    return lease_isolation_wait (self->lease, self->now);
}

uint64_t
router_maintain (router_t *self)
{
    uint64_t next = beacon_link_turn (&self->beacon, self->now);
    next = sooner (next, s_follow_isolation (self));
    next = sooner (next, router_reach (self));
    next = sooner (next, router_send_relays (self));
    next = sooner (next,
                   watch_monitor_turn (self->forward, client_socket_is_connected, self->clients, self->now));
    next = sooner (next, reject_log_turn (&self->reject_log, &self->logger, "router", self->now));
    return sooner (next, s_send_pushes (self));
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

static transact_t *
s_make_transact (router_t *self, const router_actor_args_t *given)
{
    gateway_group_t *gateways = given->gateway ? given->gateway->port.group : NULL;
    transact_config_t config = {
        .committer = { .node = given->node,
                       .partitions = given->partitions,
                       .index = COMMITTER_GATEWAYS_MAX + given->index,
                       .start = gateways ? &gateways->start : &given->directory->commit_start,
                       .queued_ms = given->queued_ms,
                       .positions = given->positions,
                       .locks = gateways ? &gateways->locks : NULL,
                       .locks_linger = gateways ? given->gateway->config.deadline : 0 },
        .value_max = given->value_max,
        .routers = router_handoff_port (self)
    };
    uint64_t *random = &config.committer.random;
    if (!self->forward || getrandom (random, sizeof *random, 0) != (ssize_t) sizeof *random)
        return NULL;
    return transact_new (&config, self->forward);
}

bool
router_join (router_t *self, const router_actor_args_t *given, buf_t *why)
{
    forward_config_t config = { .self = given->node,
                                .lease = given->lease,
                                .slow = given->slow_ms,
                                .gateway_deadline = given->gateway ? given->gateway->config.deadline : 0,
                                .window_records = given->client_socket.flow.window_records,
                                .window_bytes = given->client_socket.flow.window_bytes };
    forward_port_t port = { self,
                            s_send,
                            s_reply,
                            router_make_session,
                            s_is_ready,
                            router_detour,
                            router_execute_forwarded,
                            s_reply_singly,
                            router_log_slow,
                            s_send_large,
                            s_is_slicing,
                            s_discard_stuck,
                            s_progress_at };
    owner_connections_config_t owners = { .most = S_OWNERS_MAX,
                                          .frame_max = FRAME_CEILING + given->client_socket.flow.window_bytes,
                                          .idle = S_LINE_IDLE_MS,
                                          .ready = s_ready,
                                          .downloading = s_relay_progress,
                                          .ready_arg = self };
    self->node = given->node;
    self->lease = given->lease;
    self->is_sentinel = given->gateway && given->gateway->config.sentinel_mode;
    self->is_single = given->gateway && given->gateway->config.single_mode;
    self->reach = given->reach;
    self->waiting = given->waiting;
    self->describe_replay = given->describe_replay;
    self->describe_arg = given->describe_arg;
    self->logger = given->logger;
    self->info = (node_info_t) { .name = given->info->name,
                                 .version = given->info->version,
                                 .started = given->info->started };
    if (getrandom (config.seed, sizeof config.seed, 0) != (ssize_t) sizeof config.seed) {
        buf_add_text (why, "cannot get random bytes from the operating system");
        return false;
    }
    self->forward = forward_new (&config, &port);
    self->transact = s_make_transact (self, given);
    self->mode_guard = (mode_guard_t) { .forward = self->forward,
                                        .pass = router_send_to_beacon,
                                        .arg = self };
    self->owners = owner_connections_new (&owners);
    self->push = push_new (PUSH_MAX);
    self->listeners = push_new (PUSH_MAX);
    self->events = event_log_new ();
    if (self->listeners)
        push_set_records (self->listeners, event_log_write, self->events, S_EVENTS_MS);
    if (self->transact && self->owners && self->push && self->listeners && self->events
        && beacon_link_open (&self->beacon, given->beacon_inproc, NODE_MSG_ROUTER + given->index,
                             SOCK_HWM_DEFAULT))
        return true;
    buf_add_text (why, "out of memory or sockets");
    return false;
}

void
router_leave (router_t *self)
{
    transact_destroy (&self->transact);
    forward_destroy (&self->forward);
    mode_guard_clear (&self->mode_guard);
    owner_connections_destroy (&self->owners);
    push_destroy (&self->push);
    push_destroy (&self->listeners);
    event_log_destroy (&self->events);
    sock_close (&self->beacon.socket);
    buf_clear (&self->info_copies);
    buf_clear (&self->relays);
}
