//  sim_router: the router of a process: records of clients go through the production core that forwards
//  them (forward.h) to the storage actors that own their partitions, here or on another member.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "sim_gateway.h"
#include "sim_health.h"
#include "sim_reads.h"
#include "sim_scenario_floor.h"
#include "sim_scenario_parts.h"
#include "sim_joined.h"
#include "protocol/status.h"
#include "sim_kept.h"
#include "sim_owned.h"
#include "sim_pipeline.h"
#include "sim_follow.h"
#include "sim_intents.h"
#include "sim_tool.h"

#define S_DETOUR_AFTER SIM_SECOND  // As in actors/router/router_reach.c
#define S_RELAYED (SIM_NOBODY - 1) // In place of a route's client: another router takes a detour through this

//  ------------------------------------------------------------------------------------------------
//  What it asks for

static void
s_trace_body (const process_t *self, const char *what, uint32_t slot, uint64_t mark, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    reply_t reply;
    bool asks = what[0] == 'a';
    if (self->sim->trace < 2 || !wire_open (body, &reader))
        return;
    while (asks ? wire_next_request (&reader, &request) == WIRE_RECORD
                : wire_next_reply (&reader, &reply) == WIRE_RECORD)
        sim_say (self->sim, "router of n%" PRIu32 " %s n%d: mark %" PRIu64 " id %" PRIu64 " %s", self->slot,
                 what, (int) slot, mark, asks ? request.id : reply.id,
                 asks ? op_info (request.op)->name : status_name ((int) reply.status));
}

//  No record may be in a body twice.
static void
s_check_body (process_t *self, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    uint64_t seen[64], last = 0;
    uint32_t count = 0;
    if (body.size < 200 || !wire_open (body, &reader))
        return;
    for (; wire_next_request (&reader, &request) == WIRE_RECORD && count < 64; last = request.id) {
        for (uint32_t at = 0; at < count; at++)
            if (seen[at] == request.id && request.id == last)
                sim_fail (self->sim, "the router of n%" PRIu32 " sends one record twice in a body",
                          self->slot);
        seen[count++] = request.id;
    }
}

static uint32_t
s_slot (const member_t *member)
{
    return (uint32_t) strtoul (member->host + 1, NULL, 10);
}

bool
router_send (process_t *self, uint32_t gateway, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body)
{
    sim_t *sim = self->sim;
    const member_t *member = view_member (forward_view (self->forward), node);
    if (!member || actor >= member->actors)
        return false;
    event_t *event = event_new (actor_on_item, body);
    event->kind = ITEM_CLIENT;
    event->channel = CHANNEL_REQUESTS;
    event->once = true; // It counts answers; a connection doubles nothing
    event->process = SIM_NOBODY;
    event->actor = actor;
    event->port = member->client_ports[actor];
    event->route = (route_t) { .client = gateway, .via = self->index, .mark = mark };
    uint32_t slot = s_slot (member);
    if (slot != self->slot)
        sim->totals.forwarded++;
    else
        self->actors[actor].asked++;
    s_trace_body (self, "asks", slot, mark, body);
    s_check_body (self, body);
    network_send (sim, self->slot, slot, event);
    return true;
}

static event_fn s_on_called;

//  Executes a body on the router's thread, which may stand still while it waits for the actor's state.
static bool
s_call (process_t *self, uint32_t actor, uint64_t mark, bytes_t body)
{
    sim_t *sim = self->sim;
    buf_t out = BUF_INIT;
    bool stops = sim->faults_on && chance_of (&sim->chance.routers, 0.02);
    //  Some cannot wait for other members, as embedding programs
    bool waits = chance_of (&sim->chance.routers, 0.7);
    const route_t late = { .client = SIM_NOBODY, .via = self->index, .mark = mark };
    if (!chance_of (&sim->chance.routers, 0.9)
        || (!stops && !actor_call (&self->actors[actor], body, 0, waits ? &late : NULL, &out)))
        return false;
    if (!stops && out.size == 0) { // The replies follow
        buf_clear (&out);
        return true;
    }
    event_t *event = event_new (s_on_called, stops ? body : buf_bytes (&out));
    event->process = self->index;
    event->kind = stops ? ITEM_CLIENT : ITEM_PEER;
    event->actor = actor;
    event->a = mark;
    event->b = process_local (self);
    if (stops && self->paused_until <= sim->now)
        self->paused_until = sim->now + chance_between (&sim->chance.routers, 1000, 2000000);
    sim_defer (sim, stops ? self->paused_until : sim->now, event);
    buf_clear (&out);
    return true;
}

static bool
s_send_to_router (process_t *self, node_id_t node, uint32_t client, uint64_t mark, bytes_t body)
{
    uint32_t slot = s_slot (view_member (forward_view (self->forward), node));
    event_t *event = event_new (router_on_request, body);
    event->kind = ITEM_CLIENT;
    event->channel = CHANNEL_REQUESTS;
    event->once = true;
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = client, .via = self->index, .mark = mark };
    s_trace_body (self, "asks", slot, mark, body);
    network_send (self->sim, self->slot, slot, event);
    return true;
}

//  The router actor gives up on a connection that has not answered for a while, which is imitated here.
static bool
s_is_ready (void *arg, node_id_t node, uint32_t actor)
{
    process_t *self = arg;
    const member_t *member = view_member (forward_view (self->forward), node);
    (void) actor;
    if (!member)
        return true;
    uint64_t *since = &self->unanswered_since[s_slot (member)];
    if (!network_drops_requests (self->sim, self->slot, s_slot (member)))
        *since = 0;
    else if (*since == 0)
        *since = self->sim->now;
    return *since == 0 || self->sim->now < *since + S_DETOUR_AFTER;
}

static node_id_t
s_detour (void *arg, node_id_t node)
{
    process_t *self = arg;
    const view_t *view = forward_view (self->forward);
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        if (member->id != self->id && member->id != node && member->status == MEMBER_UP
            && !network_drops_requests (self->sim, self->slot, s_slot (member))) {
            self->sim->totals.detours++;
            return member->id;
        }
    }
    return 0;
}

static uint64_t
s_progress_at (void *arg, node_id_t node, uint32_t actor)
{
    process_t *self = arg;
    const member_t *member = view_member (forward_view (self->forward), node);
    (void) actor;
    bool advances = member && network_is_sending_requests (self->sim, self->slot, s_slot (member));
    return advances ? process_local (self) : 0;
}

static bool
s_send (void *arg, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body)
{
    process_t *self = arg;
    if (actor == FORWARD_ROUTER)
        return s_send_to_router (self, node, S_RELAYED, mark, body);
    return (self->sim->plan.calls && node == self->id && s_call (self, actor, mark, body))
           || router_send (self, SIM_NOBODY, node, actor, mark, body);
}

static void
s_reply (void *arg, bytes_t route, const bytes_t *envelope, size_t envelope_count, bytes_t body,
         uint64_t records)
{
    process_t *self = arg;
    (void) envelope;
    (void) envelope_count;
    (void) records;
    if (route.size == sizeof (route_t)) { // A handoff or a detour of another router
        route_t back;
        memcpy (&back, route.data, sizeof back);
        route_reply (self, &back, body);
        return;
    }
    uint32_t client;
    assert (route.size == sizeof client);
    memcpy (&client, route.data, sizeof client);
    if (client >= SIM_TOOL_CLIENT && client < SIM_TOOL_CLIENT + TOOL_USERS) {
        tool_on_reply (self->sim, (tool_user_t) (client - SIM_TOOL_CLIENT), body);
        return;
    }
    if (client == SIM_PARTS_CLIENT) {
        parts_scenario_on_reply (body);
        return;
    }
    if (client == SIM_PIPELINE_CLIENT) {
        pipeline_side_deliver (self->sim, body);
        return;
    }
    if (client >= SIM_JOINED_CLIENT && client < SIM_TRANSACT_CLIENT) {
        joined_side_deliver (self, client, body);
        return;
    }
    event_t *event = event_new (client >= SIM_WATCH_CLIENT        ? watch_side_on_reply
                                : client >= SIM_FOLLOW_CLIENT     ? follow_side_on_reply
                                : client >= SIM_COMMIT_CLIENT     ? commit_side_on_reply
                                : client >= SIM_LOCK_CLIENT       ? lock_side_on_reply
                                : client >= SIM_COLLECTION_CLIENT ? collection_side_on_reply
                                : client >= SIM_TRANSACT_CLIENT   ? transact_side_on_reply
                                : client == SIM_AP_CLIENT         ? ap_side_on_reply
                                : client == SIM_KEPT_CLIENT       ? kept_side_on_reply
                                : client == SIM_OWNED_CLIENT      ? owned_side_on_reply
                                                                  : client_on_reply,
                                body);
    event->number = client;
    event->process = SIM_NOBODY;
    network_send (self->sim, self->slot, SIM_NOBODY, event);
}

//  A router that merely seems unreachable keeps running the transactions that are taken back from it.
static bool
s_is_reachable (void *arg, node_id_t node)
{
    process_t *self = arg;
    return node != self->id && !(self->sim->faults_on && chance_of (&self->sim->chance.routers, 0.2));
}

static bool
s_hand_off (void *arg, node_id_t node, uint64_t mark, bytes_t body)
{
    return s_send_to_router (arg, node, SIM_NOBODY, mark, body);
}

static bool
s_session (void *arg, uint8_t session[SESSION_SIZE])
{
    process_t *self = arg;
    const view_t *view = forward_view (self->forward);
    uint8_t random[SESSION_RANDOM];
    sim_session_random (self->sim, random);
    session_make (view->cluster, view->era, random, session);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Turns

static event_fn s_on_wake;

static void
s_turn (process_t *self)
{
    uint64_t local = process_local (self);
    forward_set_wall_clock (self->forward, process_moment (self).wall);
    uint64_t next = transact_turn (self->transact, local);
    uint64_t wake = next == UINT64_MAX ? 0 : process_time (self, local + (next ? next : 1));
    if (wake == self->router_wake || !wake)
        return;
    self->router_wake = wake;
    event_t *event = event_new (s_on_wake, bytes_of (NULL, 0));
    event->process = self->index;
    event->a = wake;
    sim_at (self->sim, wake, event);
}

//  The results of a body that this process executed itself, at once or after it stood still.
static void
s_on_called (sim_t *sim, event_t *event)
{
    process_t *self = sim->processes[event->process];
    buf_t out = BUF_INIT;
    if (!self->alive) {
        event_free (event);
        return;
    }
    if (process_defer (self, event))
        return;
    if (event->kind == ITEM_CLIENT
        && !actor_call (&self->actors[event->actor], event_body (event), event->b, NULL, &out)) {
        router_send (self, SIM_NOBODY, self->id, event->actor, event->a, event_body (event));
        event_free (event);
        return;
    }
    forward_receive (self->forward, event->a,
                     event->kind == ITEM_CLIENT ? buf_bytes (&out) : event_body (event),
                     process_local (self));
    buf_clear (&out);
    s_turn (self);
    event_free (event);
}

static void
s_on_wake (sim_t *sim, event_t *event)
{
    process_t *self = sim->processes[event->process];
    if (self->alive && event->a == self->router_wake) {
        if (process_defer (self, event))
            return;
        self->router_wake = 0;
        s_turn (self);
    }
    event_free (event);
}

void
router_learn (process_t *self, const view_t *view)
{
    view_t *copy = view_copy (view);
    assert (copy);
    forward_set_view (self->forward, &copy);
    transact_follow_view (self->transact);
    s_turn (self);
}

static void
s_submit (process_t *self, bytes_t route, bytes_t body)
{
    mp_reader_t reader;
    if (!forward_view (self->forward) || !wire_open (body, &reader))
        return;
    uint64_t local = process_local (self);
    request_t request;
    options_t options;
    const char *why;
    forward_set_wall_clock (self->forward, process_moment (self).wall);
    group_t *group = forward_open (self->forward, route, NULL, 0);
    assert (group);
    while (wire_next_request (&reader, &request) == WIRE_RECORD) {
        bool good = options_decode (request.options, &options, &why);
        assert (good);
        if (request.op == OP_TRANSACT)
            transact_record (self->transact, group, &request, &options, local, 0);
        else if (request.op != OP_WITH)
            forward_record (self->forward, group, &request, &options, NULL, 0, local);
        else if (!forward_check_session (&options, &why))
            sim_fail (self->sim, "the router refuses WITH: %s", why);
        else
            forward_with (group, &options);
    }
    forward_close (self->forward, group, local);
    s_turn (self);
}

void
router_submit (process_t *self, uint32_t client, bytes_t body)
{
    s_submit (self, bytes_of (&client, sizeof client), body);
}

void
router_on_request (sim_t *sim, event_t *event)
{
    process_t *self = process_at (sim, event->slot);
    if (self && process_defer (self, event))
        return;
    network_arrived (sim, event);
    if (self && (handoff_is_mark (event->route.mark) || event->route.client == S_RELAYED)) {
        event->route.client = SIM_NOBODY;
        s_submit (self, bytes_of (&event->route, sizeof event->route), event_body (event));
    } else if (self)
        router_submit (self, event->route.client, event_body (event));
    event_free (event);
}

void
router_on_intents (sim_t *sim, event_t *event)
{
    process_t *self = sim->processes[event->process];
    if (self->alive) {
        if (process_defer (self, event))
            return;
        transact_resolve (self->transact, event_body (event));
        s_turn (self);
    }
    event_free (event);
}

void
router_on_reply (sim_t *sim, event_t *event)
{
    process_t *self = sim->processes[event->process];
    if (self->alive && process_defer (self, event))
        return;
    network_arrived (sim, event);
    if (self->alive) {
        s_trace_body (self, "hears from", event->from, event->a, event_body (event));
        if (event->number != SIM_NOBODY)
            gateways_receive (self, event->number, event->a, event_body (event));
        else if (handoff_is_mark (event->a)) {
            transact_receive (self->transact, event->a, event_body (event), process_local (self));
            s_turn (self);
        } else {
            forward_receive (self->forward, event->a, event_body (event), process_local (self));
            s_turn (self);
        }
    }
    event_free (event);
}

//  From a storage actor to whoever asked: a client, or a router.
void
route_reply (process_t *from, const route_t *route, bytes_t body)
{
    sim_t *sim = from->sim;
    bool routed = route->via != SIM_NOBODY;
    if (route->client == SIM_HEALTH_CLIENT)
        health_judge_on_reply (sim, route, body);
    if (route->client == SIM_QUIET_CLIENT) {
        floor_scenario_on_reply (body);
        reads_on_reply (body);
    }
    if (route->client == SIM_QUIET_CLIENT || route->client == SIM_HEALTH_CLIENT)
        return;
    event_t *event = event_new (routed                               ? router_on_reply
                                : route->client >= SIM_LOCK_CLIENT   ? lock_side_on_reply
                                : route->client == SIM_BACKUP_CLIENT ? backup_side_on_reply
                                : route->client == SIM_AP_CLIENT     ? ap_side_on_reply
                                                                     : client_on_reply,
                                body);
    event->number = route->client;
    event->a = route->mark;
    event->channel = CHANNEL_REQUESTS;
    event->once = routed;
    event->process = routed ? route->via : SIM_NOBODY;
    network_send (sim, from->slot, routed ? sim->processes[route->via]->slot : SIM_NOBODY, event);
}

//  ------------------------------------------------------------------------------------------------
//  Life

void
router_start (process_t *self)
{
    forward_config_t config = {
        .self = self->id,
        .lease = &self->lease,
        .window_records = config_value_at (self->sim, CONFIG_limits_window_records, self->slot),
        .window_bytes = config_value_at (self->sim, CONFIG_limits_window_bytes, self->slot),
        .silence = 200,
        .patience = 1500
    };
    for (size_t at = 0; at < HASH_SEED_SIZE; at++)
        config.seed[at] = (uint8_t) chance_below (&self->sim->chance.routers, 256);
    forward_port_t port = { .arg = self,
                            .send = s_send,
                            .reply = s_reply,
                            .session = s_session,
                            .ready = s_is_ready,
                            .detour = s_detour,
                            .progress_at = s_progress_at };
    self->forward = forward_new (&config, &port);
    transact_config_t transact = { .committer = { .node = self->id,
                                                  .partitions = self->sim->plan.partitions,
                                                  .index = COMMITTER_GATEWAYS_MAX,
                                                  .start = &self->commit_start,
                                                  .positions = self->positions,
                                                  .random = (uint64_t) (self->index + 1) << 32 },
                                   .value_max = 1U << 20,
                                   .routers = { self, s_is_reachable, s_hand_off } };
    self->transact = transact_new (&transact, self->forward);
    assert (self->forward && self->transact);
}
