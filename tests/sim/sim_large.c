//  sim_large: see sim_large.h. It uses the event queue of sim_kernel.c.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_large.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "sim.h"

#define S_PREFIX "tcp://n"
#define S_CHECK_US 10000
#define S_STORAGE_US 100000

typedef struct {
    large_t *large;
    cluster_t *cluster; // NULL: not running
    node_id_t id;
    lease_t lease;
    uint64_t wake_at; // Milliseconds
    large_load_t load;
} node_t;

typedef struct {
    uint64_t epoch;
    node_id_t to;
} handover_t;

struct large {
    sim_t sim; // First, so that events can find the rest
    node_t nodes[VIEW_MEMBERS_MAX];
    uint32_t count, running, partitions;
    handover_t *handovers; // By partition: the last one requested
    uint64_t lost_views;
    uint64_t storage_at; // The next turn of the storage actors
    uint64_t timer_ns;   // The CPU time that measuring itself takes
};

uint64_t
large_now (const large_t *self)
{
    return self->sim.now / 1000;
}

static uint64_t
s_cpu_ns (void)
{
    struct timespec now;
    clock_gettime (CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t) now.tv_sec * 1000000000 + (uint64_t) now.tv_nsec;
}

//  ------------------------------------------------------------------------------------------------
//  Members and messages

static event_fn s_on_wake;

//  Passes a message to a member, if there is one, and runs its timers.
static void
s_turn (large_t *self, node_t *node, bytes_t body)
{
    bool timed = cluster_accepted (node->cluster) || cluster_state (node->cluster) != CLUSTER_MEMBER;
    uint64_t began = timed ? s_cpu_ns () : 0;
    if (body.size)
        cluster_receive (node->cluster, body, large_now (self));
    uint64_t next = cluster_tick (node->cluster, large_now (self));
    uint64_t took = timed ? s_cpu_ns () - began : 0;
    took = took > self->timer_ns ? took - self->timer_ns : 0;
    node->load.cpu_ns += took;
    if (took > node->load.longest_ns)
        node->load.longest_ns = took;
    if (next == node->wake_at || next == UINT64_MAX)
        return;
    event_t *event = event_new (s_on_wake, bytes_of (NULL, 0));
    event->slot = (uint32_t) (node - self->nodes);
    event->a = node->wake_at = next;
    sim_at (&self->sim, next * 1000, event);
}

static void
s_on_wake (sim_t *sim, event_t *event)
{
    large_t *self = (large_t *) sim;
    node_t *node = &self->nodes[event->slot];
    if (node->cluster && node->wake_at == event->a)
        s_turn (self, node, bytes_of (NULL, 0));
    event_free (event);
}

static bool
s_is_view (bytes_t body)
{
    peer_head_t head;
    mp_reader_t reader;
    uint32_t fields;
    peer_type_t type = peer_open (body, &head, &reader) ? peer_next (&reader, &fields) : PEER_NONE;
    return type == PEER_PUBLISH || type == PEER_PUBLISH_DELTA;
}

static void
s_on_message (sim_t *sim, event_t *event)
{
    large_t *self = (large_t *) sim;
    node_t *node = &self->nodes[event->slot];
    if (node->cluster) {
        node->load.messages++;
        node->load.bytes += event->size;
        s_turn (self, node, event_body (event));
    } else
        self->lost_views += s_is_view (event_body (event));
    event_free (event);
}

static void
s_send (void *arg, node_id_t to, const char *endpoint, bytes_t body)
{
    node_t *node = arg;
    sim_t *sim = &node->large->sim;
    node->load.messages++;
    node->load.bytes += body.size;
    event_t *event = event_new (s_on_message, body);
    event->slot = (uint32_t) strtoul (endpoint + strlen (S_PREFIX), NULL, 10);
    sim_at (sim, sim->now + chance_between (&sim->chance.network, 200, 2000), event);
}

static void
s_ignore_event (void *arg, cluster_event_t event, uint32_t partition, node_id_t node, const char *text)
{
}

static void
s_hand_over (void *arg, uint32_t partition, uint64_t epoch, node_id_t to)
{
    node_t *node = arg;
    node->large->handovers[partition] = (handover_t) { epoch, to };
}

//  An ID is random, except for its low bits, which are the number of the member.
static node_t *
s_node (large_t *self, node_id_t id)
{
    return &self->nodes[id % VIEW_MEMBERS_MAX];
}

void
large_start (large_t *self, uint32_t expect)
{
    static const char *const s_seeds[] = { S_PREFIX "0:7000", S_PREFIX "1:7000", S_PREFIX "2:7000" };
    assert (self->count < VIEW_MEMBERS_MAX);
    uint32_t number = self->count++;
    node_t *node = &self->nodes[number];
    node->large = self;
    node->id = chance_next (&self->sim.chance.network) / VIEW_MEMBERS_MAX * VIEW_MEMBERS_MAX + number;
    cluster_config_t config = {
        .self = { .id = node->id, .weight = 100, .router_port = 6000, .beacon_port = 7000, .actors = 4 },
        .partitions = self->partitions,
        .copies = 2,
        .voters_max = LARGE_VOTERS,
        .expect = expect,
        .seeds = s_seeds,
        .seeds_count = sizeof s_seeds / sizeof *s_seeds,
        .moves_max = 2,
        .timing = { .lease = 1000, .detection = 1000, .forget = 10000, .era = 600000, .meet = 30000 }
    };
    snprintf (config.self.name, sizeof config.self.name, "n%" PRIu32, number);
    snprintf (config.self.host, sizeof config.self.host, "n%" PRIu32, number);
    config.self.zone[0] = (char) ('a' + number % LARGE_ZONES);
    for (uint16_t actor = 0; actor < config.self.actors; actor++) {
        config.self.client_ports[actor] = 6100 + actor;
        config.self.peer_ports[actor] = 7100 + actor;
    }
    for (size_t at = 0; at < sizeof config.random; at++)
        config.random[at] = (uint8_t) chance_next (&self->sim.chance.network);
    cluster_port_t port = { .arg = node, .send = s_send, .event = s_ignore_event, .hand_over = s_hand_over };
    node->cluster = cluster_new (&config, &port, &node->lease, large_now (self));
    assert (node->cluster);
    self->running++;
    s_turn (self, node, bytes_of (NULL, 0));
}

void
large_kill (large_t *self, uint32_t member)
{
    self->running -= self->nodes[member].cluster != NULL;
    cluster_destroy (&self->nodes[member].cluster);
}

const cluster_t *
large_member (const large_t *self, uint32_t member)
{
    return self->nodes[member].cluster;
}

uint32_t
large_coordinator (const large_t *self)
{
    uint32_t number = 0;
    while (!self->nodes[number].cluster || !cluster_is_coordinator (self->nodes[number].cluster)) {
        number++;
        assert (number < self->count);
    }
    return number;
}

static const view_t *
s_view (const node_t *node)
{
    return node->cluster ? cluster_view (node->cluster) : NULL;
}

const view_t *
large_view (const large_t *self)
{
    const view_t *newest = NULL;
    for (uint32_t number = 0; number < self->count; number++) {
        const view_t *view = s_view (&self->nodes[number]);
        if (view && (!newest || view->version > newest->version))
            newest = view;
    }
    return newest;
}

uint64_t
large_lost_views (const large_t *self)
{
    return self->lost_views;
}

//  ------------------------------------------------------------------------------------------------
//  The model of the storage actors

//  What the primary of a partition asks of the coordinator; PEER_NONE: nothing.
static peer_type_t
s_request (large_t *self, const view_t *view, uint32_t partition, node_id_t *about)
{
    const part_t *part = &view->parts[partition];
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        *about = part->reps[rep];
        if (!s_node (self, *about)->cluster && view_member (view, *about)->status == MEMBER_SUSPECT)
            return PEER_RECONF;
    }
    *about = part->learner;
    if (part->learner && s_node (self, part->learner)->cluster)
        return PEER_JOIN;
    *about = self->handovers[partition].to;
    return self->handovers[partition].epoch == part->epoch ? PEER_HANDOVER : PEER_NONE;
}

static void
s_run_storage (large_t *self)
{
    //  Requests only wake the coordinator, so the views stay valid until the members' turns below.
    const view_t *newest = large_view (self);
    bool asked[VIEW_MEMBERS_MAX] = { false };
    for (uint32_t partition = 0; newest && partition < self->partitions; partition++) {
        node_t *node = s_node (self, newest->parts[partition].primary);
        const view_t *view = s_view (node);
        if (!view || view->parts[partition].primary != node->id)
            continue;
        node_id_t about;
        peer_type_t what = s_request (self, view, partition, &about);
        if (what == PEER_NONE)
            continue;
        uint64_t epoch = view->parts[partition].epoch;
        cluster_request (node->cluster, what, partition, epoch, about, large_now (self));
        asked[node - self->nodes] = true;
    }
    for (uint32_t number = 0; number < self->count; number++)
        if (asked[number])
            s_turn (self, &self->nodes[number], bytes_of (NULL, 0));
}

//  ------------------------------------------------------------------------------------------------
//  Running

static bool
s_view_reaches (large_t *self, const view_t *view, large_goal_t goal)
{
    if (goal == LARGE_SETTLED
        && (view->members_count != self->running || view->moves_total || view->voters_new_count
            || view->voters_count != LARGE_VOTERS))
        return false;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        unsigned running = 0;
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            running += s_node (self, part->reps[rep])->cluster != NULL;
        if (!s_node (self, part->primary)->cluster || (goal >= LARGE_REPLICATED && running < view->copies))
            return false;
    }
    return true;
}

//  The oldest view among the running members decides, because all of them must know the result.
static bool
s_reaches (large_t *self, large_goal_t goal)
{
    const view_t *oldest = NULL;
    for (uint32_t number = 0; number < self->count; number++) {
        node_t *node = &self->nodes[number];
        if (!node->cluster)
            continue;
        const view_t *view = s_view (node);
        const member_t *member = view ? view_member (view, node->id) : NULL;
        if (!member || !lease_valid (&node->lease, member->generation, large_now (self)))
            return false;
        if (!oldest || view->version < oldest->version)
            oldest = view;
    }
    return oldest && s_view_reaches (self, oldest, goal);
}

bool
large_run (large_t *self, large_goal_t goal, uint64_t milliseconds)
{
    sim_t *sim = &self->sim;
    for (uint64_t end = sim->now + milliseconds * 1000; sim->now < end;) {
        if (goal != LARGE_NEVER && s_reaches (self, goal))
            return true;
        uint64_t until = sim->now + S_CHECK_US < end ? sim->now + S_CHECK_US : end;
        while (sim->heap_count && sim->heap[0].time <= until) {
            event_t *event = kernel_take (sim);
            sim->now = event->time;
            event->run (sim, event);
        }
        sim->now = until;
        if (sim->now >= self->storage_at) {
            self->storage_at = sim->now + S_STORAGE_US;
            s_run_storage (self);
        }
    }
    return false;
}

static uint64_t
s_larger (uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

large_load_t
large_load (const large_t *self, bool voters)
{
    const view_t *view = large_view (self);
    large_load_t most = { 0 };
    for (uint32_t number = 0; view && number < self->count; number++) {
        const node_t *node = &self->nodes[number];
        if (view_is_voter (view, node->id) == voters)
            most = (large_load_t) { s_larger (most.messages, node->load.messages),
                                    s_larger (most.bytes, node->load.bytes),
                                    s_larger (most.cpu_ns, node->load.cpu_ns),
                                    s_larger (most.longest_ns, node->load.longest_ns) };
    }
    return most;
}

void
large_reset_load (large_t *self)
{
    for (uint32_t number = 0; number < self->count; number++)
        self->nodes[number].load = (large_load_t) { 0 };
}

large_t *
large_new (uint32_t partitions, uint64_t seed)
{
    large_t *self = calloc (1, sizeof *self);
    assert (self);
    self->handovers = calloc (partitions, sizeof *self->handovers);
    assert (self->handovers);
    self->partitions = partitions;
    self->sim.chance = streams_of (seed);
    self->sim.now = SIM_SECOND;
    self->timer_ns = UINT64_MAX;
    for (unsigned attempt = 0; attempt < 1000; attempt++) {
        uint64_t began = s_cpu_ns (), took = s_cpu_ns () - began;
        self->timer_ns = took < self->timer_ns ? took : self->timer_ns;
    }
    return self;
}

void
large_destroy (large_t **self_p)
{
    large_t *self = *self_p;
    for (uint32_t number = 0; number < self->count; number++)
        large_kill (self, number);
    kernel_clear (&self->sim);
    free (self->handovers);
    free (self);
    *self_p = NULL;
}
