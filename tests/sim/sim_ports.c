//  sim_ports: see sim_ports.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_ports.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/health/port_check.h"

#define S_STEP (SIM_SECOND / 2)
#define S_TIMEOUT (PORT_CHECK_TIMEOUT_MS * UINT64_C (1000))

typedef struct {
    const process_t *process;
    port_check_t check;
    alarms_t alarms;
    uint64_t blocked_at[SIM_SLOTS_MAX]; // When the network last stopped an attempt to reach that machine
    uint64_t down_at[SIM_SLOTS_MAX];    // When an attempt last found no process there
    struct {
        node_id_t node;
        uint64_t at;
    } heard[SIM_SLOTS_MAX]; // The last message from each machine
} s_member_t;

//  Schedules run one after the other, so one state is enough.
static struct {
    s_member_t members[SIM_SLOTS_MAX];
    struct {
        bool is_planned, is_inbound;
        uint32_t slot;
        uint64_t from;
    } firewall;
} s_state;

bool
ports_block_pubsub (const process_t *subscriber, const process_t *publisher)
{
    return s_state.firewall.is_planned && subscriber->sim->now >= s_state.firewall.from
           && (s_state.firewall.is_inbound ? publisher : subscriber)->slot == s_state.firewall.slot;
}

//  Returns the channel of a port, or CHANNELS if the process does not listen on it.
static channel_t
s_channel (const process_t *process, uint16_t port)
{
    for (uint32_t actor = 0; actor < process->self.actors; actor++) {
        if (port == process->self.peer_ports[actor])
            return CHANNEL_DATA;
        if (port == process->self.client_ports[actor])
            return CHANNEL_REQUESTS;
    }
    return port == SIM_BEACON_PORT ? CHANNEL_CONTROL : CHANNELS;
}

static bool
s_is_blocked (const process_t *from, const process_t *to, uint16_t port)
{
    const network_t *network = from->sim->network;
    channel_t channel = s_channel (to, port);
    if (network->cut[from->slot][to->slot] || network->cut[to->slot][from->slot])
        return true;
    if (port == to->self.mesh_port)
        return ports_block_pubsub (from, to);
    return network->impaired && channel != CHANNELS
           && ((from->slot == network->sick && network->impairments[channel][0][to->slot].loss == 1)
               || (to->slot == network->sick && network->impairments[channel][1][from->slot].loss == 1));
}

static void
s_on_result (sim_t *sim, event_t *event)
{
    const process_t *process = sim->processes[event->process];
    s_member_t *member = &s_state.members[process->slot];
    if (member->process == process)
        port_check_on_result (&member->check, event->to_id, (uint16_t) event->port,
                              (port_result_t) event->kind);
    event_free (event);
}

//  The kernel accepts connections for a paused process too.
static bool
s_dial (void *arg, const member_t *target, uint16_t port)
{
    s_member_t *member = arg;
    sim_t *sim = member->process->sim;
    uint32_t slot = process_of (sim, target->id)->slot;
    const process_t *to = process_at (sim, slot);
    bool is_blocked = to && s_is_blocked (member->process, to, port);
    bool listens = to
                   && (s_channel (to, port) != CHANNELS || port == to->self.mesh_port
                       || port == to->self.router_port);
    if (is_blocked)
        member->blocked_at[slot] = sim->now;
    if (!to)
        member->down_at[slot] = sim->now;
    event_t *event = event_new (s_on_result, bytes_of (NULL, 0));
    event->process = member->process->index;
    event->to_id = target->id;
    event->port = port;
    event->kind = listens && !is_blocked ? PORT_ACCEPTED : PORT_FAILED;
    bool times_out = is_blocked || (!to && !sim->network->refuses);
    sim_at (sim, sim->now + (times_out ? S_TIMEOUT - 1 : 1), event);
    return true;
}

void
ports_on_message (const process_t *process, const event_t *event)
{
    s_member_t *member = &s_state.members[process->slot];
    if (member->process == process && event->from < SIM_SLOTS_MAX && event->to_id == process->id) {
        member->heard[event->from].node = event->from_id;
        member->heard[event->from].at = process_local (process);
    }
}

static uint64_t
s_heard_at (void *arg, node_id_t node)
{
    const s_member_t *member = arg;
    uint32_t slot = process_of (member->process->sim, node)->slot;
    return member->heard[slot].node == node ? member->heard[slot].at : 0;
}

static void
s_announce (void *arg, const member_t *target, const char *setting, const char *ports, bool blocked)
{
    const s_member_t *member = arg;
    sim_t *sim = member->process->sim;
    const process_t *process = process_of (sim, target->id);
    uint64_t blocked_at = member->blocked_at[process->slot];
    //  A member that keeps crashing before a view lists its start is heard, yet its port is often closed.
    bool is_crashing = member_starts (&process->self) > member_starts (target) + 1
                       && member->down_at[process->slot] + PORT_CHECK_ATTEMPTS * S_TIMEOUT >= sim->now;
    //  The view lists the ports of an earlier start while a cut hides the new one from the coordinator.
    bool has_closed_ports = member_starts (&process->self) > member_starts (target)
                            && process->self.actors < target->actors
                            && s_channel (process, (uint16_t) strtoul (ports, NULL, 10)) == CHANNELS;
    TRACE (sim, "n%" PRIu32 " finds port %s (%s) of %s %s", member->process->slot, ports, setting,
           target->name, blocked ? "blocked" : "reachable again");
    if (blocked && !is_crashing && !has_closed_ports
        && (!blocked_at || blocked_at + PORT_CHECK_ATTEMPTS * S_TIMEOUT < sim->now))
        sim_fail (sim, "I13: n%" PRIu32 " reports port %s (%s) of %s, which is not blocked",
                  member->process->slot, ports, setting, target->name);
}

static void
s_tick (process_t *process)
{
    s_member_t *member = &s_state.members[process->slot];
    if (member->process != process)
        *member = (s_member_t) { .process = process,
                                 .check = { .io = { member, s_dial, s_heard_at, s_announce },
                                            .own_id = process->id } };
    const member_t *own = process->view ? view_member (process->view, process->id) : NULL;
    uint64_t now = process_local (process);
    bool has_lease = own && lease_valid (&process->lease, own->generation, now);
    port_check_tick (&member->check, process->view, has_lease, cluster_active_coordinator (process->cluster),
                     &member->alarms, now);
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot) && process_is_up (process_at (sim, slot)))
            s_tick (process_at (sim, slot));
    if (!sim->faults_on && !process_at (sim, s_state.firewall.slot))
        s_state.firewall.is_planned = false;
    sim_at (sim, sim->now + S_STEP, event);
}

const alarm_t *
ports_alarm (const process_t *process)
{
    static const alarm_t s_none;
    const s_member_t *member = &s_state.members[process->slot];
    return member->process == process ? &member->alarms.list[FINDING_BLOCKED_PORT - ALARM_FIRST] : &s_none;
}

void
ports_on_finding (sim_t *sim)
{
    if (sim->faults_on || !s_state.firewall.is_planned)
        return;
    TRACE (sim, "the firewall of n%" PRIu32 " is repaired", s_state.firewall.slot);
    s_state.firewall.is_planned = false;
}

bool
ports_have_firewall (void)
{
    return s_state.firewall.is_planned;
}

void
ports_start (sim_t *sim)
{
    for (uint32_t slot = 0; slot < SIM_SLOTS_MAX; slot++)
        s_state.members[slot].process = NULL;
    s_state.firewall.is_planned = sim->plan.ingredients & WITH (firewall);
    s_state.firewall.is_inbound = choose_if (sim->seed, "inbound firewall", 0.5);
    s_state.firewall.slot = choose_below (sim->seed, "machine with a firewall", sim->plan.slots);
    s_state.firewall.from = choose_below (sim->seed, "start of the firewall", 8) * SIM_SECOND;
    sim_at (sim, S_STEP, event_new (s_on_step, bytes_of (NULL, 0)));
}
