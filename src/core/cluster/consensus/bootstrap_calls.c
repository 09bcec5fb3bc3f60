//  bootstrap_calls: a member contacts addresses that it has lost touch with, so that a node that has
//  restarted there finds this cluster instead of bootstrapping another one (replication 11).
//  SPDX-License-Identifier: MPL-2.0
#include "bootstrap_guard.h"

#define CALL_MS UINT64_C (600000) // How long former members are called

//  SUSPECT by agreement, or in this node's own view: without a majority, and so without a lease, nothing can
//  be agreed on, and another process may be at any address.
static bool
s_is_silent (const cluster_t *self, const peer_t *peer)
{
    return member_is (self->known->view, peer->id, MEMBER_SUSPECT) || peer->liveness.gone_at
           || self->leased_until <= self->now;
}

static bool
s_is_member_at (const cluster_t *self, const char *endpoint)
{
    for (uint32_t index = 0; index < self->peers_count; index++)
        if (strcmp (self->peers[index].endpoint, endpoint) == 0 && !s_is_silent (self, &self->peers[index]))
            return true;
    return false;
}

//  The address at that index among those to call: seeds, former members, silent members. NULL: none.
static const char *
s_callee (const cluster_t *self, uint32_t place)
{
    const char *endpoint = NULL;
    if (place < self->contacts_count) {
        const contact_t *contact = &self->contacts[place];
        //  It may be a member under another name
        if (contact->seed && !(contact->id && view_member (self->known->view, contact->id)))
            endpoint = contact->endpoint;
    } else if ((place -= self->contacts_count) < self->gone_count) {
        if (self->now - self->gone[place].at < CALL_MS)
            endpoint = self->gone[place].endpoint;
    } else if ((place -= self->gone_count) < self->peers_count && self->peers[place].id != self->id
               && s_is_silent (self, &self->peers[place]))
        return self->peers[place].endpoint;
    return endpoint && !s_is_member_at (self, endpoint) ? endpoint : NULL;
}

void
bootstrap_call (cluster_t *self)
{
    if (self->now < self->meet_at)
        return;
    self->meet_at = self->now + bootstrap_period (self);
    uint32_t count = self->contacts_count + self->gone_count + self->peers_count;
    for (uint32_t tried = 0, called = 0; tried < count && called < CLUSTER_CALLS_MAX; tried++) {
        const char *endpoint = s_callee (self, self->call_next++ % count);
        if (endpoint) {
            bootstrap_meet (self, 0, endpoint);
            called++;
        }
    }
}

//  No lease for a long time: the known voters may be outdated. Another member may have a newer view, and the
//  coordinator may have removed this node.
void
bootstrap_query_members (cluster_t *self)
{
    if (!heartbeat_self (self) || self->now - self->known_at < self->config.timing.lease
        || self->leased_until + self->config.timing.lease > self->now || self->peers_count < 2)
        return;
    //  Both questions go round all peers: who has started again does not know a former member's address, and
    //  only MEET names it
    uint32_t turn = self->rotation++, met = turn / 4;
    bool meets = turn % 4 == 3;
    peer_t *peer = &self->peers[(meets ? met : turn - met) % self->peers_count];
    if (peer->id == self->id)
        return;
    if (meets)
        bootstrap_meet (self, 0, peer->endpoint); // Another process may be there now: all members may have
                                                  // been replaced
    else
        heartbeat_fetch (self, peer);
}

//  The coordinator is one of the voters.
void
bootstrap_return (cluster_t *self)
{
    const edition_t *newest = self->reg.accepted ? self->reg.accepted : self->known;
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = newest && self->returns ? view_voters (newest->view, voters) : 0;
    for (size_t index = 0; index < count; index++) {
        const peer_t *peer = peer_find (self, voters[index]);
        if (peer && peer->id != self->id)
            bootstrap_meet (self, peer->id, peer->endpoint);
    }
    //  The only voter asks one member at a time. It names no ID, so that a successor answers too.
    const peer_t *asked = self->alone_until ? &self->peers[self->rotation++ % self->peers_count] : NULL;
    if (asked && asked->id != self->id)
        bootstrap_meet (self, 0, asked->endpoint);
}
