//  sim_process: one process on a machine: its clock, its beacon, and how it starts and ends.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/fault_rules.h"
#include "sim_gateway.h"
#include "sim_health.h"
#include "sim_clocks.h"
#include "sim_operator.h"
#include "sim_ports.h"
#include "sim_pubsub.h"
#include "sim_settings.h"
#include "sim_upgrade.h"
#include "storage/budgets/budgets.h"

//  ------------------------------------------------------------------------------------------------
//  Its clock

uint64_t
process_lost_time (const process_t *self)
{
    return self->lost_earlier + MIN (self->sim->now, self->clock_resumes_at) - self->clock_stops_at;
}

void
process_stop_clocks (process_t *self)
{
    self->lost_earlier = process_lost_time (self);
    self->clock_stops_at = self->sim->now;
    self->clock_resumes_at = self->paused_until;
}

uint64_t
process_local_us (const process_t *self)
{
    return self->offset + (uint64_t) ((double) (self->sim->now - process_lost_time (self)) * self->rate);
}

uint64_t
process_local (const process_t *self)
{
    return process_local_us (self) / 1000;
}

uint64_t
process_time (const process_t *self, uint64_t local)
{
    uint64_t wanted = local * 1000;
    if (wanted <= self->offset)
        return self->sim->now;
    uint64_t time = (uint64_t) ((double) (wanted - self->offset) / self->rate) + 2;
    time += self->lost_earlier + self->clock_resumes_at - self->clock_stops_at;
    return time > self->sim->now ? time : self->sim->now;
}

process_t *
process_at (sim_t *sim, uint32_t slot)
{
    process_t *self = slot < SIM_SLOTS_MAX ? sim->at[slot] : NULL;
    return self && self->alive ? self : NULL;
}

process_t *
process_of (sim_t *sim, node_id_t id)
{
    for (uint32_t at = sim->processes_count; at-- > 0;)
        if (sim->processes[at]->id == id && !sim->processes[at]->is_duplicate)
            return sim->processes[at];
    return NULL;
}

bool
process_is_up (const process_t *self)
{
    return self->alive && self->paused_until <= self->sim->now;
}

bool
process_defer (process_t *self, event_t *event)
{
    sim_t *sim = self->sim;
    if (self->paused_until <= sim->now)
        return false;
    uint64_t late = sim->network->in_order ? 0 : chance_between (&sim->chance.threads, 0, 2000);
    sim_defer (sim, self->paused_until + late, event);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Its beacon

//  All storage actors of the process learn the view, each when its turn comes.
static void
s_distribute (process_t *self, const view_t *view)
{
    sim_t *sim = self->sim;
    for (uint32_t at = 0; at < self->actors_count; at++) {
        event_t *item = event_new (actor_on_item, bytes_of (NULL, 0));
        item->kind = ITEM_VIEW;
        item->process = self->index;
        item->actor = at;
        item->view = view;
        uint64_t delay = chance_between (&sim->chance.threads, 20, sim->plan.inner_delay);
        if (chance_of (&sim->chance.threads, 0.03) && !sim->plan.on_time)
            delay += chance_between (&sim->chance.threads, 0, 200000);
        sim_at (sim, sim->now + delay, item);
    }
}

static event_fn s_on_beacon_wake;

//  After anything that its beacon did.
static void
s_after (process_t *self)
{
    sim_t *sim = self->sim;
    uint64_t local = process_local (self);
    if (!clocks_turn (self))
        return;
    uint64_t next = cluster_tick (self->cluster, local);
    const view_t *view = cluster_view (self->cluster);
    bool has_time = cluster_time_state (self->cluster) == CLUSTER_TIME_KNOWN;
    if (view && has_time && (!self->view || view->version != self->view->version)) {
        self->view = check_view (sim, self, view);
        s_distribute (self, self->view);
        router_learn (self, self->view);
        gateways_set_view (self, self->view);
    }
    check_takeover_times (self);
    cluster_state_t state = cluster_state (self->cluster);
    if (state == CLUSTER_REFUSED || state == CLUSTER_STUCK || state == CLUSTER_LEFT) {
        TRACE (sim, "n%" PRIu32 " ends: %s %s", self->slot,
               state == CLUSTER_LEFT    ? "left"
               : state == CLUSTER_STUCK ? "stuck"
                                        : "refused",
               cluster_why (self->cluster));
        self->was_refused = state == CLUSTER_REFUSED;
        process_kill (self, chance_between (&sim->chance.threads, 50000, 1000000));
        return;
    }
    if (self->stopping && cluster_stop_work (self->cluster).is_done
        && !cluster_stop_breaks_quorum (self->cluster)) {
        TRACE (sim, "n%" PRIu32 " has stopped", self->slot);
        sim->totals.planned_stops += cluster_stop_work (self->cluster).is_handed_over;
        process_kill (self, chance_between (&sim->chance.threads, 50000, 1000000));
        return;
    }
    health_judge_after_beacon (self);
    uint64_t wake = next == UINT64_MAX ? UINT64_MAX : process_time (self, next > local ? next : local + 1);
    if (wake == self->beacon_wake || wake == UINT64_MAX)
        return;
    self->beacon_wake = wake;
    event_t *event = event_new (s_on_beacon_wake, bytes_of (NULL, 0));
    event->process = self->index;
    event->a = wake;
    sim_at (sim, wake, event);
}

static void
s_on_beacon_wake (sim_t *sim, event_t *event)
{
    process_t *self = sim->processes[event->process];
    if (self->alive && event->a == self->beacon_wake) {
        if (process_defer (self, event))
            return;
        self->beacon_wake = 0;
        s_after (self);
    }
    event_free (event);
}

//  What was sent to a process that is not there any more.
static void
s_on_refused (sim_t *sim, event_t *event)
{
    process_t *self = process_at (sim, event->slot);
    if (self && self->id == event->to_id) {
        if (process_defer (self, event))
            return;
        cluster_unreachable (self->cluster, event->from_id, process_local (self));
        s_after (self);
    }
    network_arrived (sim, event);
    event_free (event);
}

static void
s_on_beacon (sim_t *sim, event_t *event)
{
    process_t *self = process_at (sim, event->slot);
    if (self && process_defer (self, event))
        return;
    network_arrived (sim, event);
    if (sim->network->refuses && event->to_id && (!self || self->id != event->to_id)
        && event->from < SIM_SLOTS_MAX) {
        event_t *refused = event_new (s_on_refused, bytes_of (NULL, 0));
        refused->to_id = event->from_id;
        refused->from_id = event->to_id;
        network_send (sim, event->slot, event->from, refused);
    }
    if (self) {
        ports_on_message (self, event);
        cluster_receive (self->cluster, event_body (event), process_local (self));
        s_after (self);
    }
    event_free (event);
}

static void
s_send (void *arg, node_id_t to, const char *endpoint, bytes_t body)
{
    process_t *self = arg;
    uint32_t slot, port;
    if (!network_address (bytes_str (endpoint), &slot, &port))
        return;
    event_t *event = event_new (s_on_beacon, body);
    event->from_id = self->id;
    event->to_id = to;
    network_send (self->sim, self->slot, slot, event);
}

static void
s_pass_to_actor (process_t *self, item_t kind, uint32_t partition, uint64_t epoch, node_id_t node)
{
    if (!self->actors_count)
        return;
    event_t *item = event_new (actor_on_item, bytes_of (NULL, 0));
    item->kind = kind;
    item->process = self->index;
    item->actor = partition % self->actors_count;
    item->number = partition;
    item->a = epoch;
    item->b = node;
    sim_at (self->sim,
            self->sim->now + chance_between (&self->sim->chance.threads, 20, self->sim->plan.inner_delay),
            item);
}

static void
s_hand_over (void *arg, uint32_t partition, uint64_t epoch, node_id_t node)
{
    s_pass_to_actor (arg, ITEM_HAND_OVER, partition, epoch, node);
}

static void
s_offer (void *arg, uint32_t partition, uint64_t epoch)
{
    s_pass_to_actor (arg, ITEM_OFFER, partition, epoch, 0);
}

static void
s_event (void *arg, cluster_event_t event, uint32_t partition, node_id_t node, const char *text)
{
    process_t *self = arg;
    self->sim->totals.upgrades += event == EVENT_LEVEL;
    self->sim->totals.quarantines += event == EVENT_MEMBER_QUARANTINED;
    if (event == EVENT_PARTITION_WIPED)
        check_wipe (self->sim, partition);
    if (!self->sim->trace)
        return;
    const process_t *whom = node ? process_of (self->sim, node) : NULL;
    sim_say (self->sim, "n%" PRIu32 " says: %s p%d n%d (%" PRIx64 ") %s", self->slot, event_name (event),
             (int) partition, whom ? (int) whom->slot : -1, node, text ? text : "");
}

//  ------------------------------------------------------------------------------------------------
//  Life

static void
s_on_restart (sim_t *sim, event_t *event)
{
    if (!process_at (sim, event->slot))
        process_start (sim, event->slot);
    event_free (event);
}

static void
s_fill_member (process_t *self)
{
    const plan_t *plan = &self->sim->plan;
    member_t *member = &self->self;
    member->id = self->id;
    snprintf (member->name, sizeof member->name, "n%" PRIu32, self->slot);
    snprintf (member->host, sizeof member->host, "n%" PRIu32, self->slot);
    if (plan->zones)
        member->zone[0] = "aaaaaaaabbbbcccd"[plan->zones >> 4 * (self->slot % 15) & 15];
    member->weight = (uint16_t) config_value_at (self->sim, CONFIG_node_weight, self->slot);
    member->witness = self->slot + plan->witnesses >= plan->slots && self->slot < plan->slots;
    member->router_port = SIM_ROUTER_PORT;
    member->beacon_port = SIM_BEACON_PORT;
    member->mesh_port = sim_pubsub_is_planned (plan) ? SIM_BEACON_PORT + 1 : 0;
    member->actors = member->witness ? 0 : (uint16_t) plan->actors[self->slot];
    for (uint16_t at = 0; at < member->actors; at++) {
        member->client_ports[at] = (uint16_t) (self->port + 100 + at);
        member->peer_ports[at] = (uint16_t) (self->port + 200 + at);
    }
    self->actors_count = member->actors;
}

static void
s_start_beacon (process_t *self, bool first, const cluster_vote_t *vote, const uint64_t *sound_to)
{
    sim_t *sim = self->sim;
    const plan_t *plan = &sim->plan;
    const char *seeds[SIM_SLOTS_MAX];
    char texts[SIM_SLOTS_MAX][24];
    for (uint32_t slot = 0; slot < plan->slots; slot++) {
        snprintf (texts[slot], sizeof texts[slot], "tcp://n%" PRIu32 ":%u", slot, SIM_BEACON_PORT);
        seeds[slot] = texts[slot];
    }
    cluster_config_t config = {
        .self = self->self,
        .level = self->level,
        .partitions = plan->partitions,
        .copies = (uint8_t) plan->copies,
        .floor = plan->has_floor ? VIEW_FLOOR : 1,
        .voters_max = (uint8_t) plan->voters_max,
        .bootstrap = first && !plan->expect && self->slot == 0,
        .expect = first && plan->expect ? plan->slots : 0,
        .seeds = seeds,
        .seeds_count = plan->slots,
        .on_lost = config_value (sim, CONFIG_cluster_on_lost) ? ON_LOST_WIPE : ON_LOST_REFUSE,
        .moves_max = (uint32_t) config_value_at (sim, CONFIG_cluster_moves, self->slot),
        .move_rate = config_value (sim, CONFIG_cluster_move_rate),
        .restart_wait = plan->restart_wait,
        .return_wait = plan->return_wait,
        .slow_wait = plan->slow_wait,
        .numbering = plan->numbering,
        .vote = vote,
        .sound_to = sound_to,
        .load_time = clocks_start (self, vote != NULL),
        .timing = settings_side_timing (sim)
    };
    for (size_t at = 0; at < sizeof config.random; at += 8) {
        uint64_t word = chance_next (&sim->chance.starts);
        memcpy (config.random + at, &word, 8);
    }
    cluster_port_t port = { .arg = self,
                            .send = s_send,
                            .event = s_event,
                            .hand_over = s_hand_over,
                            .offer = s_offer,
                            .keep = self->disk ? disk_keep : NULL };
    self->cluster = cluster_new (&config, &port, &self->lease, process_local (self));
    assert (self->cluster);
}

//  The process of a machine with a disk continues with what is there, under the same id. Returns its vote.
static const cluster_vote_t *
s_use_disk (process_t *self, const uint64_t **sound_to)
{
    sim_t *sim = self->sim;
    uint64_t starts;
    if (!sim->plan.disks || sim->plan.without_disk >> self->slot & 1)
        return NULL;
    if (!sim->disks[self->slot])
        sim->disks[self->slot] = disk_new (self->id);
    self->disk = sim->disks[self->slot];
    const cluster_vote_t *vote = disk_start (sim, self->slot, &self->id, &starts, sound_to);
    self->self.generation = starts << MEMBER_STARTS_SHIFT;
    sim->totals.restarts += vote != NULL;
    if (vote) // Their number may be another one
        sim->plan.actors[self->slot] = 1 + chance_below (&sim->chance.starts, SIM_ACTORS_MAX);
    return vote;
}

process_t *
process_start (sim_t *sim, uint32_t slot)
{
    const process_t *before = sim->at[slot];
    process_t *self = calloc (1, sizeof *self);
    assert (self);
    if (sim->processes_count == sim->processes_room) {
        sim->processes_room = sim->processes_room ? sim->processes_room * 2 : 64;
        sim->processes = realloc (sim->processes, sim->processes_room * sizeof *sim->processes);
        assert (sim->processes);
    }
    self->sim = sim;
    self->index = sim->processes_count;
    sim->processes[sim->processes_count++] = self;
    sim->at[slot] = self;
    self->slot = slot;
    self->id = chance_next (&sim->chance.starts) | 1;
    if (before && LEFT_OUT (fresh_id)) // A process that starts again: replication 1
        self->id = before->id;
    const uint64_t *sound_to = NULL;
    const cluster_vote_t *vote = s_use_disk (self, &sound_to);
    self->level = upgrade_choose_level (self, before);
    self->alive = true;
    self->started = sim->now;
    self->rate = sim->plan.on_time ? 1
                                   : 0.99 + 0.02 * (double) chance_below (&sim->chance.starts, 1000) / 1000;
    self->offset = chance_between (&sim->chance.starts, 1000 * SIM_SECOND, 2000 * SIM_SECOND);
    self->port = before && !sim->plan.same_port && before->port == 1000 ? 2000 : 1000;
    s_fill_member (self);
    TRACE (sim, "n%" PRIu32 " starts as %" PRIx64 "%s%s", slot, self->id,
           self->self.witness ? ", a witness" : "",
           !vote      ? ""
           : sound_to ? ", with its data, perhaps without the end"
                      : ", with its data");
    s_start_beacon (self, !before && slot < sim->plan.slots, vote, sound_to);
    operator_configure (self);
    self->positions = log_positions_new (sim->plan.partitions);
    assert (self->positions);
    gateways_start (self);
    for (uint32_t at = 0; at < self->actors_count; at++)
        actor_start (&self->actors[at], self, at, vote != NULL, sound_to);
    disk_read (self);
    for (uint32_t at = 0; at < self->actors_count; at++)
        actor_join (&self->actors[at]);
    router_start (self);
    s_after (self);
    return self;
}

//  What its beacon has counted goes to the totals.
static void
s_count (process_t *self)
{
    totals_t *totals = &self->sim->totals;
    const cluster_stats_t *stats = cluster_stats (self->cluster);
    totals->elections += stats->elections;
    totals->failovers += stats->failovers;
    totals->joins += stats->joins;
    totals->handovers += stats->handovers;
    totals->removals += stats->removals;
    totals->voter_swaps += stats->voter_swaps;
    totals->suspects += stats->suspects;
    totals->deltas_sent += stats->deltas_sent;
    totals->deltas_applied += stats->deltas_applied;
    totals->asked_for_whole += stats->deltas_refused;
    totals->delta_bytes_saved += stats->delta_bytes_saved;
}

void
process_destroy (process_t *self)
{
    if (!self->cluster)
        return;
    s_count (self);
    self->ended = self->sim->now;
    if (self->disk)
        disk_stop (self);
    for (uint32_t at = 0; at < self->actors_count; at++)
        actor_destroy (&self->actors[at]);
    budgets_destroy (&self->budgets);
    gateways_destroy (self);
    transact_destroy (&self->transact);
    forward_destroy (&self->forward);
    cluster_destroy (&self->cluster);
    self->alive = false;
}

void
process_kill (process_t *self, uint64_t again_after)
{
    sim_t *sim = self->sim;
    process_destroy (self);
    mishap_on_end (self);
    if (self->stays_down)
        return;
    event_t *event = event_new (s_on_restart, bytes_of (NULL, 0));
    event->slot = self->slot;
    sim_at (sim, sim->now + again_after, event);
}

void
process_lose_machine (process_t *self)
{
    TRACE (self->sim, "n%" PRIu32 " is lost with its disk", self->slot);
    self->stays_down = true;
    process_kill (self, 0);
    if (!self->disk)
        return;
    disk_lose (self->sim, self->disk);
    self->owns_disk = true;
    self->sim->disks[self->slot] = NULL;
}

//  The original is never used again, so the member's earlier processes refer to the copy too.
void
process_move_disk (process_t *self)
{
    sim_t *sim = self->sim;
    disk_t *original = self->disk;
    sim->disks[self->slot] = disk_copy (original);
    for (uint32_t at = 0; at < sim->processes_count; at++)
        if (sim->processes[at]->disk == original)
            sim->processes[at]->disk = sim->disks[self->slot];
    disk_destroy (&original);
    sim->totals.moved_disks++;
}

//  ------------------------------------------------------------------------------------------------
//  What others ask of its beacon

void
process_ask (process_t *self, peer_type_t what, const request_msg_t *request)
{
    if (what != self->sim->lost_request)
        cluster_submit (self->cluster, what, request, process_local (self));
    s_after (self);
}

void
process_leave (process_t *self)
{
    self->leaving = true;
    cluster_leave (self->cluster, process_local (self));
    s_after (self);
}

void
process_stop (process_t *self)
{
    self->stopping = true;
    cluster_stop (self->cluster, process_local (self));
    s_after (self);
}

uint64_t
process_admin (process_t *self, const bytes_t *words, size_t count)
{
    uint64_t number = cluster_admin (self->cluster, words, count, process_local (self));
    s_after (self);
    return number;
}
