//  renewals: see renewals.h.
//  SPDX-License-Identifier: MPL-2.0
#include "renewals.h"

//  The holder of a lease may not know the new voters, and its majority need not overlap with theirs. But it
//  got that lease before this change of voters was proposed.
void
renewals_on_accept (cluster_t *self, const view_t *view)
{
    const edition_t *accepted = self->reg.accepted;
    if (HOLDS (renewal_voters, accepted && accepted->view->cfg == view->cfg))
        return;
    for (uint32_t index = 0; index < self->peers_count; index++)
        self->peers[index].liveness.renewed_at = self->now;
}

bytes_t
renewals_report (cluster_t *self)
{
    const view_t *view = self->reg.accepted ? self->reg.accepted->view : NULL;
    if (!view)
        return bytes_of (NULL, 0);
    buf_reset (&self->list);
    for (uint32_t index = 0; index < view->members_count; index++) {
        if (view->members[index].status != MEMBER_SUSPECT)
            continue;
        uint64_t age = self->now - peer_find (self, view->members[index].id)->liveness.renewed_at;
        age -= age > 0; // Both times are rounded down, so their difference may be too large
        buf_add (&self->list, &age, sizeof age);
    }
    return self->list.failed ? bytes_of (NULL, 0) : buf_bytes (&self->list);
}

void
renewals_begin (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++)
        self->peers[index].coord.reported_renewal = self->peers[index].liveness.renewed_at;
}

void
renewals_add (cluster_t *self, bytes_t report)
{
    const view_t *view = self->reg.accepted->view;
    for (uint32_t index = 0; index < view->members_count && !LEFT_OUT (renewal_ages); index++) {
        if (view->members[index].status != MEMBER_SUSPECT)
            continue;
        peer_coordinator_t *peer = &peer_find (self, view->members[index].id)->coord;
        uint64_t age;
        if (!bytes_take (&report, &age, sizeof age))
            age = 0;
        if (age < self->now - peer->reported_renewal)
            peer->reported_renewal = self->now - age;
    }
}

//  A member that has missed a change of the lease still holds the former one (replication 21).
static uint64_t
s_longest_lease (const cluster_t *self)
{
    uint64_t former = self->known->view->former_lease;
    return former > self->config.timing.lease ? former : self->config.timing.lease;
}

static uint64_t
s_end (uint64_t start, uint64_t length)
{
    return start + length + lease_margin (length) + 1;
}

//  This counts from the suspicion, so that the leases of the partition's earlier primaries have ended too.
uint64_t
renewals_lease_end (const cluster_t *self, node_id_t id)
{
    const peer_t *peer = peer_find (self, id);
    return peer && peer->coord.suspect_at ? s_end (peer->coord.suspect_at, s_longest_lease (self))
                                          : CLUSTER_NEVER;
}

uint64_t
cluster_takeover_time (const cluster_t *self, node_id_t id)
{
    const peer_t *peer = peer_find (self, id);
    if (!consensus_coordinates (self) || !peer || !peer->coord.suspect_at)
        return CLUSTER_NEVER;
    return s_end (peer->coord.last_renewal, lease_read_length (s_longest_lease (self)));
}
