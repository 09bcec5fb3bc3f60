//  sim_network: messages between machines: late, lost, twice, out of order, cut off, or too many.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "sim.h"

#define S_BACKLOG_MAX (5 * SIM_SECOND) // A sender whose queue takes longer than this drops messages

//  Clients stand together on a machine of their own.
static uint32_t
s_place (uint32_t slot)
{
    return slot == SIM_NOBODY ? SIM_SLOTS_MAX : slot;
}

static uint64_t
s_delay (sim_t *self)
{
    network_t *network = self->network;
    chance_t *chance = &self->chance.network;
    if (!chance_of (chance, 0.02) || self->plan.on_time || (self->plan.is_punctual && !network->stragglers))
        return chance_between (chance, 200, network->latency_max);
    if (chance_of (chance, network->stragglers))
        return chance_between (chance, 200000, 3500000);
    //  A late message holds up all that follow it. Once the faults are over, that must not end a lease.
    uint64_t harmless = MIN (200000, self->plan.timing.lease * 1000 / 4);
    return chance_between (chance, 0, network->calm ? harmless : 600000);
}

static const impairment_t *
s_impairment (const network_t *network, uint32_t from, uint32_t to, const event_t *event)
{
    if (!network->impaired || from == to || from == SIM_SLOTS_MAX || to == SIM_SLOTS_MAX)
        return NULL;
    //  A reply uses the connection of its request, which fails or works as a whole.
    if (event->run == router_on_reply) {
        uint32_t asked = from;
        from = to;
        to = asked;
    }
    return from == network->sick ? &network->impairments[event->channel][0][to]
           : to == network->sick ? &network->impairments[event->channel][1][from]
                                 : NULL;
}

//  Returns when the last byte will have left. Each channel is a separate connection, so a migration does
//  not hold up heartbeats.
static uint64_t
s_transmit (sim_t *self, uint32_t from, uint32_t to, const event_t *event)
{
    uint64_t *busy_until = &self->network->busy_until[event->channel][from][to];
    if (*busy_until < self->now)
        *busy_until = self->now;
    if (event->channel == CHANNEL_DATA)
        self->network->queued[from][to] += event->size;
    return *busy_until += event->size * SIM_SECOND / self->plan.bandwidth;
}

static uint64_t
s_delivered (const sim_t *self, uint32_t from, uint32_t to)
{
    uint64_t busy_until = self->network->busy_until[CHANNEL_DATA][from][to];
    uint64_t waiting = busy_until > self->now ? (busy_until - self->now) * self->plan.bandwidth / SIM_SECOND
                                              : 0;
    return self->network->queued[from][to] - MIN (waiting, self->network->queued[from][to]);
}

link_traffic_t
network_traffic (const sim_t *self, uint32_t from, uint32_t to)
{
    const network_t *network = self->network;
    const impairment_t *impairment = s_impairment (network, from, to, &(event_t) { .channel = CHANNEL_DATA });
    //  Lost messages never enter the queue here, whereas TCP would keep them and report no delivery.
    if (network->cut[from][to] || (impairment && impairment->loss > 0))
        return (link_traffic_t) { 0 };
    return (link_traffic_t) { network->queued[from][to], s_delivered (self, from, to),
                              s_delivered (self, to, from) };
}

bool
network_drops_requests (const sim_t *self, uint32_t from, uint32_t to)
{
    const event_t request = { .channel = CHANNEL_REQUESTS };
    const impairment_t *impairment = s_impairment (self->network, from, to, &request);
    return impairment && impairment->loss >= 1;
}

bool
network_is_sending_requests (const sim_t *self, uint32_t from, uint32_t to)
{
    const network_t *network = self->network;
    uint64_t busy_until = MAX (network->busy_until[CHANNEL_REQUESTS][from][to],
                               network->busy_until[CHANNEL_REQUESTS][to][from]);
    return busy_until > self->now && !network->cut[from][to] && !network->cut[to][from];
}

static void
s_send_one (sim_t *self, uint32_t from, uint32_t to, event_t *event, uint64_t delay)
{
    network_t *network = self->network;
    bool is_between_members = from != to && from != SIM_SLOTS_MAX && to != SIM_SLOTS_MAX;
    uint64_t arrival = self->now + delay + (is_between_members ? self->plan.distance : 0);
    if (network->in_order) {
        uint64_t *last = &network->last[from][to];
        arrival = arrival > *last ? arrival : *last + 1;
        *last = arrival;
    }
    uint64_t sent_at = self->plan.bandwidth && from != to ? s_transmit (self, from, to, event) : 0;
    arrival = arrival > sent_at ? arrival : sent_at;
    const impairment_t *impairment = s_impairment (network, from, to, event);
    if (impairment && impairment->delay)
        arrival += chance_between (&self->chance.network, impairment->delay / 2, impairment->delay);
    network->under_way[from][to]++;
    sim_at (self, arrival, event);
}

//  What is said between members, by name.
static void
s_trace (const sim_t *self, const event_t *event)
{
    peer_head_t head;
    mp_reader_t reader;
    uint32_t count;
    if (!peer_open (event_body (event), &head, &reader))
        return;
    for (peer_type_t type; (type = peer_next (&reader, &count)) != PEER_NONE;) {
        char text[160];
        int at = snprintf (text, sizeof text, "n%d -> n%d %s", (int) event->from, (int) event->slot,
                           peer_name (type));
        while (count--) {
            mp_reader_t field = reader;
            uint64_t number;
            if (mp_uint (&field, &number))
                at += snprintf (text + at, sizeof text - (size_t) at, " %" PRIu64, number);
            if (!mp_skip (&reader) || at > 120)
                break;
        }
        sim_say (self, "%s", text);
        if (count != UINT32_MAX)
            return;
    }
}

//  The link monitor pads its probes, and sends them at a fixed rate while a member is slow.
static bool
s_is_link_probe (const event_t *event)
{
    peer_head_t head;
    mp_reader_t reader;
    uint32_t count;
    peer_type_t type = peer_open (event_body (event), &head, &reader) ? peer_next (&reader, &count)
                                                                      : PEER_NONE;
    return type == PEER_PROBE || type == PEER_PROBE_ACK;
}

void
network_send (sim_t *self, uint32_t from, uint32_t to, event_t *event)
{
    network_t *network = self->network;
    uint32_t a = s_place (from), b = s_place (to);
    self->totals.messages++;
    event->from = a;
    event->slot = b;
    if (self->trace > 2)
        s_trace (self, event);
    if (a != b && from != SIM_NOBODY && to != SIM_NOBODY && !s_is_link_probe (event))
        network->carried[event->channel] += event->size;
    bool full = network->under_way[a][b] >= network->queue_max
                || (self->plan.bandwidth
                    && network->busy_until[event->channel][a][b] > self->now + S_BACKLOG_MAX);
    if (full)
        self->totals.full_queues++;
    const impairment_t *impairment = s_impairment (network, a, b, event);
    if (full || network->cut[a][b] || (a != b && chance_of (&self->chance.network, network->loss))
        || (impairment && chance_of (&self->chance.network, impairment->loss))) {
        self->totals.lost_messages++;
        event_free (event);
        return;
    }
    if (a != b && !event->once && chance_of (&self->chance.network, network->duplication)) {
        event_t *copy = event_new (event->run, event_body (event));
        uint32_t room = copy->room;
        memcpy (copy, event, sizeof *copy);
        copy->room = room;
        s_send_one (self, a, b, copy, chance_between (&self->chance.network, 500, 500000));
    }
    s_send_one (self, a, b, event, a == b ? chance_between (&self->chance.network, 20, 200) : s_delay (self));
}

void
network_arrived (sim_t *self, const event_t *event)
{
    self->network->under_way[event->from][event->slot]--;
}

void
network_isolate (sim_t *self, uint32_t slot)
{
    for (uint32_t other = 0; other < self->plan.slots; other++) {
        network_cut (self, slot, other);
        network_cut (self, other, slot);
    }
}

void
network_mark (sim_t *self)
{
    network_t *network = self->network;
    if (!network->any_cut)
        return;
    for (uint32_t a = 0; a < self->plan.slots_max; a++)
        for (uint32_t b = 0; b <= SIM_SLOTS_MAX; b++)
            if (network->cut[a][b] || network->cut[b][a]) {
                network->touched[a] = self->now;
                if (b < SIM_SLOTS_MAX)
                    network->touched[b] = self->now;
            }
}

void
network_heal (sim_t *self)
{
    network_mark (self);
    memset (self->network->cut, 0, sizeof self->network->cut);
    self->network->any_cut = false;
}

void
network_cut (sim_t *self, uint32_t from, uint32_t to)
{
    uint32_t a = s_place (from), b = s_place (to);
    if (a == b)
        return;
    self->network->cut[a][b] = true;
    self->network->any_cut = true;
}

bool
network_troubled (const sim_t *self, uint32_t slot)
{
    const network_t *network = self->network;
    if (network->touched[slot] && network->touched[slot] + SIM_SECOND > self->now)
        return true;
    for (uint32_t other = 0; other <= SIM_SLOTS_MAX; other++)
        if (network->cut[slot][other] || network->cut[other][slot])
            return true;
    return false;
}

bool
network_address (bytes_t endpoint, uint32_t *slot, uint32_t *port)
{
    char text[64];
    if (endpoint.size < 8 || endpoint.size >= sizeof text || memcmp (endpoint.data, "tcp://n", 7) != 0)
        return false;
    memcpy (text, endpoint.data, endpoint.size);
    text[endpoint.size] = 0;
    char *end;
    *slot = (uint32_t) strtoul (text + 7, &end, 10);
    if (*end != ':')
        return false;
    *port = (uint32_t) strtoul (end + 1, &end, 10);
    return *end == 0 && *slot < SIM_SLOTS_MAX;
}

void
network_send_quietly (sim_t *sim, const view_t *view, uint32_t partition, bytes_t body)
{
    const member_t *primary = view_member (view, view->parts[partition].primary);
    event_t *event = event_new (actor_on_item, body);
    event->kind = ITEM_CLIENT;
    event->process = SIM_NOBODY;
    event->actor = partition % primary->actors;
    event->port = primary->client_ports[event->actor];
    event->route = (route_t) { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, process_of (sim, primary->id)->slot, event);
}
