//  bootstrap_guard: see bootstrap_guard.h.
//  SPDX-License-Identifier: MPL-2.0
#include "bootstrap_guard.h"

#include <stdio.h>

#include "base/text/endpoint.h"
#include "base/text/text.h"
#include "protocol/status.h"

//  A node answers under its advertised address, which may be spelled differently from the seed that leads to
//  it. So a MEET names the seed that it was sent to, and the answer repeats that.

uint64_t
bootstrap_seed_bit (const cluster_t *self, bytes_t address)
{
    for (uint32_t at = 0; at < self->contacts_count; at++)
        if (self->contacts[at].seed && bytes_is (address, self->contacts[at].endpoint))
            return self->contacts[at].seed_bit;
    return 0;
}

bytes_t
bootstrap_addressed_seed (const meet_msg_t *meet)
{
    mp_reader_t reader = mp_of (meet->others);
    uint32_t count;
    uint64_t id;
    bytes_t address;
    bool is_named = mp_array (&reader, &count) && count == 2 && mp_uint (&reader, &id)
                    && mp_bytes (&reader, &address) && address.size < CLUSTER_ENDPOINT_MAX;
    return is_named ? address : bytes_of (nullptr, 0);
}

void
bootstrap_on_own_message (cluster_t *self, mp_reader_t *reader)
{
    uint32_t count;
    peer_message_t message;
    if (peer_next (reader, &count) == PEER_MEET && peer_decode (reader, PEER_MEET, count, &message))
        self->own_seeds |= bootstrap_seed_bit (self, bootstrap_addressed_seed (&message.meet));
}

//  A node that had a cluster would have made this one join it, so any answer means that the node has none.
static bool
s_has_answered (const cluster_t *self, const contact_t *seed)
{
    endpoint_t address;
    //  With discovery, a node's own listen address stands in for the seeds.
    if (!endpoint_read (bytes_str (seed->endpoint), &address) && endpoint_is_wildcard (&address))
        return true;
    if (bootstrap_is_fresh (self, seed))
        return true;
    uint32_t answers = (self->own_seeds & seed->seed_bit) != 0;
    for (const contact_t *contact = self->contacts; contact < self->contacts + self->contacts_count;
         contact++)
        answers += (contact->reached_by & seed->seed_bit) && bootstrap_is_fresh (self, contact);
    return answers > 0
           && (!self->port.count_hosts || answers >= self->port.count_hosts (self->port.arg, seed->endpoint));
}

static bool
s_is_former_member (const cluster_t *self, const contact_t *contact)
{
    return contact->promise == BOOTSTRAP_NOT_NEW && bootstrap_is_fresh (self, contact);
}

bool
bootstrap_meets_former_member (const cluster_t *self)
{
    for (uint32_t at = 0; at < self->contacts_count; at++)
        if (s_is_former_member (self, &self->contacts[at]))
            return true;
    return false;
}

bool
bootstrap_is_persistent (const cluster_t *self)
{
    bool is_persistent = self->port.keep != nullptr;
    for (uint32_t at = 0; !is_persistent && at < self->contacts_count; at++)
        is_persistent = bootstrap_is_fresh (self, &self->contacts[at])
                        && member_starts (&self->contacts[at].member);
    return is_persistent;
}

bool
bootstrap_all_are_new (const cluster_t *self)
{
    //  Without persistence, a seed that is down has no data to come back with.
    if (!bootstrap_is_persistent (self))
        return true;
    for (uint32_t at = 0; at < self->contacts_count; at++)
        if (self->contacts[at].seed && !s_has_answered (self, &self->contacts[at]))
            return false;
    return !bootstrap_meets_former_member (self);
}

void
cluster_describe_seeds (const cluster_t *self, char *text, size_t room)
{
    buf_t list = BUF_INIT;
    uint32_t count = bootstrap_is_persistent (self) ? self->contacts_count : 0;
    for (uint32_t at = 0; at < count; at++) {
        const contact_t *contact = &self->contacts[at];
        const char *problem = s_is_former_member (self, contact)                 ? "has lost its data"
                              : contact->seed && !s_has_answered (self, contact) ? "has not answered"
                                                                                 : nullptr;
        if (problem)
            text_printf (&list, "%s%s %s", list.size ? ", " : "", contact->endpoint, problem);
    }
    snprintf (text, room, "%.*s", (int) list.size, list.size ? (const char *) list.data : "");
    buf_clear (&list);
}

static bool
s_knows_cluster (const cluster_t *self)
{
    return self->state != CLUSTER_MEETING || self->returns || self->config.before
           || (self->called_at && self->now - self->called_at <= 4 * bootstrap_period (self));
}

unsigned
bootstrap_init (cluster_t *self, const char **why)
{
    if (s_knows_cluster (self)) {
        *why = "a cluster already exists, so nothing was changed; see zgrid status";
        return ZGRID_EXISTS;
    }
    //  The node that has the promise may already count this one among its voters.
    if (self->promise && self->promise != self->id) {
        *why = "another node is already bootstrapping the cluster; wait for it with zgrid ready";
        return ZGRID_EXISTS;
    }
    if (self->config.join_only) {
        *why = "cluster.create is false on this node; set it to true and restart the node first";
        return ZGRID_MISMATCH;
    }
    if (self->config.self.witness) {
        *why = "a witness cannot bootstrap a cluster; pass --server with a node that holds data";
        return ZGRID_MISMATCH;
    }
    if (!self->is_init_requested)
        self->began_at = self->meet_at = self->now; // The seeds get one more chance to name a cluster
    self->is_init_requested = true;
    *why = "";
    return ZGRID_OK;
}
