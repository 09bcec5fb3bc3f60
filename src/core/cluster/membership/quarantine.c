//  quarantine: finds the member at fault when replication or forwarded requests fail while heartbeats pass.
//
//  One failed link does not tell which of its ends is at fault. But if a single member is sick, it is an end
//  of every failed link, and a healthy member is an end of at most one. So a member whose links to two others
//  fail is the sick one. It becomes SUSPECT, and stays so until its links work again (ADR 44).
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "recovery.h"

#define S_REQUESTS_SILENT_MS 3000 // A router reports a member only after this long without a reply

//  Reports are repeated four times in `detection`, so a few of them may be lost.
static uint64_t
s_lifetime (const cluster_t *self)
{
    return 2 * self->config.timing.detection;
}

//  True if a failure that was reported at that time must have begun before the member last restarted
//  or stopped being SUSPECT.
static bool
s_precedes_return (const cluster_t *self, node_id_t id, link_kind_t kind, uint64_t reported_at)
{
    const peer_t *peer = peer_find (self, id);
    uint64_t shortest = kind == LINK_REQUESTS ? S_REQUESTS_SILENT_MS : self->config.timing.detection;
    if (!peer || LEFT_OUT (links_since_start))
        return false;
    return (peer->liveness.restarted_at && reported_at < peer->liveness.restarted_at + shortest)
           || (peer->coord.returned_at && reported_at < peer->coord.returned_at + shortest);
}

static bool
s_is_outdated (const cluster_t *self, const failed_link_t *link)
{
    return self->now - link->at > s_lifetime (self)
           || s_precedes_return (self, link->to, (link_kind_t) link->kind, link->since)
           || s_precedes_return (self, link->from, (link_kind_t) link->kind, link->since);
}

//  True if the member is loading, or has not been heard since this node restarted. It cannot answer yet.
static bool
s_has_not_started (const cluster_t *self, const member_t *member)
{
    const peer_t *peer = peer_find (self, member->id);
    bool is_unheard = self->returns && member->id != self->id && member_starts (member) && peer
                      && !peer->liveness.lives_at && !LEFT_OUT (links_since_start);
    return is_unheard || recovery_was_loading (self, member->id);
}

static void
s_expire (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    for (uint32_t index = coord->links_count; index-- > 0;)
        if (s_is_outdated (self, &coord->links[index]))
            coord->links[index] = coord->links[--coord->links_count];
}

void
quarantine_on_report (cluster_t *self, const coordinator_request_t *report)
{
    coordinator_t *coord = &self->coord;
    const view_t *view = self->known->view;
    if (report->from == report->node || (report->epoch != LINK_REPLICATION && report->epoch != LINK_REQUESTS)
        || !view_member (view, report->from) || !view_member (view, report->node)
        || s_has_not_started (self, view_member (view, report->node)))
        return;
    s_expire (self);
    for (uint32_t index = 0; index < coord->links_count; index++) {
        failed_link_t *link = &coord->links[index];
        if (link->from == report->from && link->to == report->node && link->kind == report->epoch) {
            link->at = self->now;
            return;
        }
    }
    if (coord->links_count == CLUSTER_LINKS_MAX)
        return;
    coord->links[coord->links_count++] = (failed_link_t) { .from = report->from,
                                                           .to = report->node,
                                                           .since = self->now,
                                                           .at = self->now,
                                                           .kind = (uint8_t) report->epoch };
    coordinator_wake (self);
}

//  The other end of a link that counts against that member; 0: it does not. A member whose own requests
//  reach nobody hurts only its own clients, and taking its partitions away would not help them. A link to a
//  member that is silent altogether is explained by that silence.
static node_id_t
s_other_end (const cluster_t *self, const view_t *view, const failed_link_t *link, node_id_t id)
{
    node_id_t other = link->to == id                                       ? link->from
                      : link->from == id && link->kind == LINK_REPLICATION ? link->to
                                                                           : 0;
    const member_t *member = other ? view_member (view, other) : NULL;
    return member && member->status != MEMBER_SUSPECT && coordinator_is_responsive (self, other) ? other : 0;
}

//  True if the links of that member to at least two others fail.
static bool
s_fails_with_two (const cluster_t *self, const view_t *view, node_id_t id)
{
    node_id_t first = 0;
    for (uint32_t index = 0; index < self->coord.links_count; index++) {
        node_id_t other = s_other_end (self, view, &self->coord.links[index], id);
        if (other && first && other != first)
            return true;
        first = other ? other : first;
    }
    return false;
}

//  Returns the kind of link by which two members convict that one; LINK_NONE: there are no two. A member
//  that fails with two others itself is no witness, because then more than one member is at fault. A report
//  counts after two heartbeats, so that the other reports of the same failure have arrived.
static link_kind_t
s_evidence (const cluster_t *self, const view_t *view, node_id_t id)
{
    node_id_t first = 0;
    for (uint32_t index = 0; index < self->coord.links_count; index++) {
        const failed_link_t *link = &self->coord.links[index];
        node_id_t other = s_other_end (self, view, link, id);
        if (!other || other == first || self->now - link->since < cluster_recent (self)
            || s_fails_with_two (self, view, other))
            continue;
        if (first || LEFT_OUT (quarantine_two))
            return (link_kind_t) link->kind;
        first = other;
    }
    return LINK_NONE;
}

bool
quarantine_exempts (const view_t *view, node_id_t id)
{
    bool counts_as_live = !member_is (view, id, MEMBER_SUSPECT);
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        bool in_sync = part_has (part, id);
        if ((in_sync || (part->electable && part->standby == id))
            && view_live (view, part) == (in_sync && counts_as_live ? 1u : 0u))
            return true;
    }
    return false;
}

bool
quarantine_lasts (const cluster_t *self, node_id_t id)
{
    //  A new coordinator has not received the reports yet.
    if (self->now - self->coord.since <= s_lifetime (self))
        return true;
    if (member_is_slow (view_member (self->known->view, id)) && slow_members_holds (self, id))
        return true;
    for (uint32_t index = 0; index < self->coord.links_count; index++) {
        const failed_link_t *link = &self->coord.links[index];
        if (!s_is_outdated (self, link) && s_other_end (self, self->known->view, link, id))
            return true;
    }
    return false;
}

static void
s_judge (draft_t *draft, node_id_t id)
{
    cluster_t *self = draft->cluster;
    member_t *member = view_member (draft->view, id);
    peer_t *peer = peer_find (self, id);
    if (!member || !peer || member->status == MEMBER_SUSPECT || LEFT_OUT (quarantine))
        return;
    link_kind_t kind = s_evidence (self, draft->view, id);
    if (kind == LINK_NONE || quarantine_exempts (draft->view, id))
        return;
    if (id == self->id) {
        self->coord.resigns = true;
        return;
    }
    member_hold (self, peer);
    member->status = MEMBER_SUSPECT;
    member->quarantined = (uint8_t) kind;
    draft->changed = true;
}

void
quarantine_decide (draft_t *draft)
{
    coordinator_t *coord = &draft->cluster->coord;
    s_expire (draft->cluster);
    coord->restless |= coord->links_count > 0;
    for (uint32_t index = 0; index < coord->links_count; index++) {
        s_judge (draft, coord->links[index].to);
        s_judge (draft, coord->links[index].from);
    }
    slow_members_decide (draft);
}
