//  coordinator_members: which members are UP or SUSPECT, join, or are removed.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "cluster/cluster_impl.h"
#include "diverged_members.h"
#include "cluster/membership/late_members.h"
#include "cluster/membership/recovery.h"
#include "cluster/view/start_number.h"

void
coordinator_join (cluster_t *self, const member_t *member, uint8_t level)
{
    coordinator_t *coord = &self->coord;
    //  Another process answers at a member's address: the member has ended (replication 3). If it is alive,
    //  its next heartbeat corrects that.
    char endpoint[CLUSTER_ENDPOINT_MAX];
    member_endpoint (member, endpoint);
    for (uint32_t index = 0; index < self->peers_count; index++)
        if (self->peers[index].id != self->id && self->peers[index].id != member->id
            && strcmp (self->peers[index].endpoint, endpoint) == 0)
            cluster_gone (self, self->peers[index].id);
    for (uint32_t index = 0; index < coord->joiners_count; index++)
        if (coord->joiners[index].member.id == member->id) {
            if (member_starts (member) > member_starts (&coord->joiners[index].member))
                coord->joiners[index].member = *member;
            return;
        }
    if (coord->joiners_count == CLUSTER_JOINERS_MAX)
        return; // It will ask again
    if (!coord->joiners) {
        coord->joiners = mem_alloc (CLUSTER_JOINERS_MAX * sizeof *coord->joiners);
        if (!coord->joiners)
            return;
    }
    coord->joiners[coord->joiners_count++] = (joiner_t) { *member, level };
    coordinator_wake (self);
}

//  Only a member that returns with a stored view sends a nonce (start_number.h).
static uint64_t
s_first_generation (const member_t *joiner, uint32_t otherwise)
{
    return (uint32_t) joiner->generation >= START_NUMBER_NONCE_STEP
               ? joiner->generation
               : member_starts (joiner) << MEMBER_STARTS_SHIFT | otherwise;
}

//  A stored view without the releases of its members had no room for the cluster's name either. It takes
//  the first cluster.name that a returning member has configured.
static void
s_fill_in_name (draft_t *draft, const member_t *stored, const member_t *returning)
{
    about_t about;
    if (!*draft->view->name && !*stored->release && *returning->release
        && cluster_about (draft->cluster, stored->id, &about))
        memcpy (draft->view->name, about.name, sizeof about.name);
}

//  A member has started again with what it has on disk. The view lists that start; and wherever it has a copy
//  the epoch grows, so that nothing from its earlier life counts (durability 15).
static void
s_list (draft_t *draft, member_t *member, const member_t *now)
{
    view_t *view = draft->view;
    uint64_t generation = s_first_generation (now, (uint32_t) member->generation + 1);
    for (uint32_t index = 0; index < view->partitions; index++)
        if (view->parts[index].epoch >= VIEW_EPOCH_MAX)
            return;
    for (uint32_t index = 0; index < view->partitions; index++) {
        part_t *part = &view->parts[index];
        bool learns = part->learner == member->id;
        if (learns || (part_has (part, member->id) && !LEFT_OUT (start_epoch)))
            part_raise (draft, index); // Maybe it has grown for another one already
        if (learns)
            part->learner = 0;
    }
    peer_t *peer = peer_find (draft->cluster, member->id);
    if (peer) {
        peer->coord.listed_at = peer->coord.returned_at = draft->cluster->now;
        if (start_number_repeats (member_starts (member), member_starts (now)))
            peer->coord.repeated_start = member_starts (now);
        //  These reports and penalties describe its last run, and the restart may have been the repair.
        peer->slowness = (slowness_t) { .hold = 0 };
        peer->coord.deaf_hold = peer->coord.held_until = 0;
    }
    //  Its heartbeats begin when it has this view: the silence so far was that of its earlier start
    if (peer && !coordinator_is_responsive (draft->cluster, member->id)) {
        peer->liveness.heard_at = draft->cluster->now;
        peer->liveness.heard = false;
        peer->liveness.gone_at = 0;
    }
    s_fill_in_name (draft, member, now);
    bool is_diverged = member->diverged != DIVERGED_NO;
    *member = *now;
    member->diverged = is_diverged ? DIVERGED_YES : DIVERGED_NO;
    member->status = MEMBER_UP;
    member->generation = generation;
    draft->changed = true;
}

static void
s_admit_joiners (draft_t *draft)
{
    coordinator_t *coord = &draft->cluster->coord;
    for (uint32_t index = 0; index < coord->joiners_count; index++) {
        member_t *member = &coord->joiners[index].member;
        member_t *known = view_member (draft->view, member->id);
        uint64_t starts = member_starts (member);
        if (coord->joiners[index].level < draft->view->level)
            continue; // It will ask again, and learn why
        if (known) {
            if (starts > member_starts (known))
                s_list (draft, known, member);
            continue;
        }
        member->status = MEMBER_UP;
        member->generation = s_first_generation (member, 1);
        if ((starts || !gone_has (draft->cluster, member->id)) && view_add_member (draft->view, member))
            draft->changed = true;
    }
    coord->joiners_count = 0;
}

static void
s_come_back (draft_t *draft, member_t *member)
{
    peer_find (draft->cluster, member->id)->coord.returned_at = draft->cluster->now;
    //  With a new generation: leases renewed in this one do not cover what it knew before it was suspected
    //  (replication 4)
    member->status = MEMBER_UP;
    member->quarantined = LINK_NONE;
    member->diverged = member->diverged ? DIVERGED_YES : DIVERGED_NO;
    member->generation++;
    draft->changed = true;
}

//  It can send but receives nothing, or too few of the voters: it has had no lease for long, though this node
//  had one all the time. Treated like silence, or nobody would serve its partitions. Each time it stays
//  SUSPECT for longer, so that they do not return to it at once.
static bool
s_deaf (const cluster_t *self, peer_t *peer)
{
    uint64_t detection = self->config.timing.detection;
    if (peer->liveness.deaf <= detection || self->now - self->coord.since <= 2 * detection
        || self->now - self->unleased_at <= 2 * detection)
        return false;
    peer->liveness.deaf = 0;
    member_hold (self, peer);
    return true;
}

//  It was heard since, and knows that it was suspected: so it receives, too.
static bool
s_is_back (const draft_t *draft, const member_t *member, const peer_t *peer)
{
    const cluster_t *self = draft->cluster;
    if (!peer->coord.suspect_at || peer->liveness.heard_at <= peer->coord.suspect_at
        || peer->known_version < peer->coord.suspect_version || !coordinator_is_responsive (self, peer->id))
        return false;
    if (!member->quarantined)
        return self->now >= peer->coord.held_until;
    return (self->now >= peer->coord.held_until && !quarantine_lasts (self, peer->id))
           || quarantine_exempts (draft->view, peer->id);
}

//  Of one other member.
static void
s_look_at (draft_t *draft, member_t *member)
{
    cluster_t *self = draft->cluster;
    coordinator_t *coord = &self->coord;
    peer_t *peer = peer_find (self, member->id);
    if (!peer)
        return; // Joins with this proposal
    uint64_t silent = self->now - peer->liveness.heard_at;
    if (member->status == MEMBER_SUSPECT) {
        coord->restless = true;
        if (s_is_back (draft, member, peer))
            s_come_back (draft, member);
        else if (member->quarantined && silent > 3 * self->config.timing.detection) {
            //  Now it is simply unreachable, and the time until it is forgotten starts.
            member->quarantined = LINK_NONE;
            peer->coord.suspect_at = self->now;
            draft->changed = true;
        }
        return;
    }
    if (recovery_may_be_starting (self, member, peer)) {
        coord->restless = true;
        return;
    }
    bool gone = peer->liveness.gone_at != 0 && silent > cluster_recent (self);
    bool missed = silent > self->config.timing.detection || gone;
    if ((missed && HOLDS (second_opinion, second_opinion_confirms (self, peer))) || s_deaf (self, peer)) {
        member->status = MEMBER_SUSPECT;
        draft->changed = true;
        return;
    }
    coord->restless |= missed || peer->liveness.gone_at != 0;
    uint64_t check_at = peer->liveness.heard_at + self->config.timing.detection + 1;
    if (!missed && check_at < coord->check_at)
        coord->check_at = check_at;
}

static bool
s_used (const view_t *view, node_id_t id)
{
    if (view_is_voter (view, id))
        return true;
    for (uint32_t index = 0; index < view->partitions; index++)
        if (view->parts[index].learner == id || part_has (&view->parts[index], id))
            return true;
    return false;
}

//  Another process answers at its address: this one has ended, and ids are never reused.
static bool
s_replaced (const view_t *view, const member_t *member)
{
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *other = &view->members[index];
        if (other->id != member->id && other->status == MEMBER_UP && other->beacon_port == member->beacon_port
            && strcmp (other->host, member->host) == 0)
            return true;
    }
    return false;
}

//  A member compares its former replicas with their primaries (replication 20), which needs it in the view.
//  It repeats LINGER meanwhile, so it has finished once none has arrived for half the detection time.
static bool
s_lingers (const draft_t *draft, const member_t *member, peer_t *peer)
{
    const cluster_t *self = draft->cluster;
    if (peer->coord.linger_until == 0)
        peer->coord.linger_until = self->now + self->config.timing.detection / 2;
    return !member->witness && self->now < peer->coord.linger_until
           && coordinator_is_responsive (self, member->id);
}

//  A member without a disk has only its report to offer, which must not delay its shutdown.
static bool
s_stays_for_its_writes (const member_t *member, const peer_t *peer)
{
    return member_has_diverged_disk (member) || (member->diverged && !peer->coord.stops);
}

//  Removes leaving members that have handed everything over. This must come before failure detection, because
//  such a member may be stopped at any moment. A drained coordinator is usually silent by the time that its
//  successor gets here, and would otherwise stay in the view as SUSPECT.
static void
s_remove_drained (draft_t *draft)
{
    for (uint32_t index = draft->view->members_count; index-- > 0;) {
        const member_t *member = &draft->view->members[index];
        peer_t *peer = peer_find (draft->cluster, member->id);
        bool is_leaving = member->status == MEMBER_LEAVING;
        draft->cluster->coord.restless |= is_leaving;
        if (!peer)
            continue;
        if (!is_leaving || member->id == draft->cluster->id || s_used (draft->view, member->id))
            peer->coord.linger_until = 0;
        else if (!s_lingers (draft, member, peer) && !s_stays_for_its_writes (member, peer)) {
            view_remove_member (draft->view, member->id);
            draft->changed = true;
        }
    }
}

//  Dismissing a standby raises its partition's epoch, which would make a learner begin its copy again.
static bool
s_is_standby_during_copy (const view_t *view, node_id_t id)
{
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].standby == id && view->parts[partition].learner)
            return true;
    return false;
}

//  SUSPECT for long or known to have ended, and nothing depends on it (replication 2). Until then nothing is
//  moved for balance, as it may come back.
static bool
s_forgettable (const draft_t *draft, const member_t *member)
{
    const cluster_t *self = draft->cluster;
    const peer_t *peer = peer_find (self, member->id);
    if (member->id == self->id || !peer || member->status != MEMBER_SUSPECT)
        return false;
    //  A quarantined member stays for as long as it lives, so that it can return when its links are repaired.
    if (member->quarantined && !s_replaced (draft->view, member))
        return false;
    if (!s_replaced (draft->view, member)
        && (peer->coord.suspect_at == 0 || self->now - peer->coord.suspect_at <= self->config.timing.forget))
        return false;
    return !s_used (draft->view, member->id) && !s_used (draft->base, member->id)
           && !s_is_standby_during_copy (draft->view, member->id) && !late_members_include (self, member);
}

void
coordinator_members (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    coordinator_t *coord = &self->coord;
    coord->check_at = CLUSTER_NEVER;
    //  Itself first: a coordinator that is SUSPECT never gets a lease (replication 3)
    member_t *own = view_member (draft->view, self->id);
    if (own && member_starts (own) < member_starts (&self->config.self))
        s_list (draft, own, &self->config.self);
    else if (own && own->status == MEMBER_SUSPECT)
        s_come_back (draft, own);
    diverged_members_decide (draft);
    s_remove_drained (draft);
    for (uint32_t index = 0; index < draft->view->members_count; index++)
        if (draft->view->members[index].id != self->id)
            s_look_at (draft, &draft->view->members[index]);
    quarantine_decide (draft);
    for (uint32_t index = draft->view->members_count; index-- > 0;) {
        member_t *member = &draft->view->members[index];
        if (member->diverged == DIVERGED_RETAINED || !s_forgettable (draft, member))
            continue;
        if (member_has_diverged_disk (member))
            member->diverged = DIVERGED_RETAINED;
        else
            view_remove_member (draft->view, member->id);
        draft->changed = true;
    }
    s_admit_joiners (draft);
    era_decide (draft);
}
