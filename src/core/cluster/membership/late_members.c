//  late_members: see late_members.h.
//  SPDX-License-Identifier: MPL-2.0
#include "late_members.h"

#include <stdio.h>

static bool
s_has_replicas_on_disk (const member_t *member)
{
    return member_starts (member) && !member->witness;
}

//  True if the machine has come back as a new member, for example with an empty data directory.
static bool
s_has_successor (const view_t *view, const member_t *member)
{
    for (const member_t *other = view->members; other < view->members + view->members_count; other++)
        if (other->id != member->id && other->status == MEMBER_UP && strcmp (other->name, member->name) == 0)
            return true;
    return false;
}

//  A changed start number would prove nothing, because this node's own disk may have had an outdated view.
static bool
s_is_unheard (const cluster_t *self, const peer_t *peer)
{
    return peer->id != self->id && peer->liveness.lives_at < self->coord.restart_at;
}

//  A member that has failed again right after its start may not have compared any log yet.
static bool
s_is_absent (const cluster_t *self, const member_t *member)
{
    const peer_t *peer = peer_find (self, member->id);
    return peer && member->id != self->id && s_has_replicas_on_disk (member)
           && (s_is_unheard (self, peer) || !coordinator_is_responsive (self, member->id));
}

static bool
s_is_waiting (const cluster_t *self)
{
    return self->coord.restart_view && self->now - self->coord.restart_at < self->config.restart_wait;
}

//  The first view with a new start still has the in-sync sets from before the restart, so it is kept.
void
late_members_follow_view (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    const view_t *view = self->known->view;
    if (!s_is_waiting (self))
        edition_drop (&coord->restart_view);
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        peer_t *peer = peer_find (self, member->id);
        if (!peer || peer->liveness.starts == member_starts (member))
            continue;
        peer->liveness.starts = member_starts (member);
        peer->liveness.restarted_at = self->now;
        //  Only voters receive the heartbeats that would otherwise show that the member is running again.
        peer->liveness.gone_at = 0;
        if (!coord->restart_view) {
            coord->restart_view = edition_hold (self->known);
            //  An only voter that has heard nobody has already waited for them.
            coord->restart_at = self->alone_until ? self->alone_until - self->config.restart_wait : self->now;
        }
    }
}

bool
late_members_has_restarted (const cluster_t *self)
{
    const peer_t *own = peer_find (self, self->id);
    return own && own->liveness.restarted_at
           && self->now - own->liveness.restarted_at < self->config.restart_wait;
}

//  The report may have come in the last heartbeats before the wait began.
static bool
s_has_kept_running (const cluster_t *self, const peer_t *peer)
{
    uint64_t began = self->coord.restart_at, reported = peer->liveness.reported_restart_at;
    return peer->liveness.restarted_at < began
           && !(reported && reported + self->config.timing.detection >= began);
}

static bool
s_have_all_restarted (const cluster_t *self)
{
    if (!s_is_waiting (self) || LEFT_OUT (restart_awaited))
        return false;
    const view_t *view = self->known->view;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        const peer_t *peer = peer_find (self, member->id);
        if (peer && s_has_replicas_on_disk (member) && !s_is_unheard (self, peer)
            && s_has_kept_running (self, peer))
            return false;
    }
    return true;
}

bool
late_members_include (const cluster_t *self, const member_t *member)
{
    return s_is_absent (self, member) && s_have_all_restarted (self);
}

//  If the set was incomplete even before the restart, the view does not show who had the missing replica.
static bool
s_is_needed (const cluster_t *self, const member_t *member, uint32_t partition)
{
    const view_t *before = self->coord.restart_view->view;
    const part_t *part = &before->parts[partition];
    return s_is_absent (self, member) && (part_has (part, member->id) || part->reps_count < before->copies)
           && !s_has_successor (self->known->view, member);
}

static bool
s_needs_any (const cluster_t *self, uint32_t partition)
{
    const view_t *view = self->known->view;
    uint32_t count = s_have_all_restarted (self) ? view->members_count : 0;
    for (uint32_t at = 0; at < count; at++)
        if (s_is_needed (self, &view->members[at], partition))
            return true;
    return false;
}

bool
late_members_delay (cluster_t *self, uint32_t partition)
{
    bool waits = s_needs_any (self, partition);
    self->coord.deferred_at[partition] = waits ? self->now : 0;
    return waits;
}

//  True if this member is the coordinator, and has made the partition wait since this restart.
static bool
s_is_deferred (const cluster_t *self, uint32_t partition)
{
    return s_is_waiting (self) && self->coord.deferred_at[partition] >= self->coord.restart_at
           && consensus_coordinates (self);
}

bool
late_members_is_delayed (const cluster_t *self, uint32_t partition)
{
    return s_is_deferred (self, partition) && s_needs_any (self, partition);
}

static bool
s_is_awaited (const cluster_t *self, const member_t *member)
{
    uint32_t partitions = s_is_absent (self, member) ? self->known->view->partitions : 0;
    for (uint32_t partition = 0; partition < partitions; partition++)
        if (s_is_deferred (self, partition) && s_is_needed (self, member, partition))
            return true;
    return false;
}

uint32_t
cluster_late_members (const cluster_t *self, char *names, size_t room, uint64_t *left)
{
    uint32_t count = 0;
    names[0] = 0;
    if (!s_have_all_restarted (self))
        return 0;
    const view_t *view = self->known->view;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        count += late_members_is_delayed (self, partition);
    for (uint32_t at = 0; count && at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        size_t used = strlen (names);
        if (s_is_awaited (self, member) && used + strlen (member->name) + 3 < room)
            snprintf (names + used, room - used, "%s%s", used ? ", " : "", member->name);
    }
    *left = self->coord.restart_at + self->config.restart_wait - self->now;
    return count;
}
