//  coordinator: the decisions of the coordinator, one proposal at a time; several changes go into one
//  (replication 3). Each coordinator_*.c makes one kind of change.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "base/mem.h"
#include "base/timer_heap.h"
#include "cluster/membership/agreed_settings.h"
#include "cluster/cluster_impl.h"
#include "cluster/membership/late_members.h"
#include "member_fit.h"
#include "planned_stop.h"
#include "replica_floor.h"
#include "cluster/membership/recovery.h"

void
coordinator_free (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++)
        buf_clear (&coord->requests[index].words);
    mem_free (coord->asked);
    mem_free (coord->lost);
    mem_free (coord->deferred_at);
    edition_drop (&coord->restart_view);
    mem_free (coord->former);
    mem_free (coord->asks);
    mem_free (coord->swept);
    mem_free (coord->joiners);
}

//  Drops all requests to a coordinator: their senders repeat them.
static void
s_on_deposed (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    for (uint32_t index = 0; index < coord->asks_count; index++)
        coord->asked[coord->asks[index].partition] = 0;
    coord->asks_count = coord->joiners_count = coord->links_count = 0;
    coordinator_requests_drop (self);
    coord->decide_at = coord->check_at = CLUSTER_NEVER;
    coord->restless = coord->resigns = false;
}

static void
s_on_elected (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    s_on_deposed (self);
    coord->even_version = coord->moves_left_version = coord->strain_changed_at = 0;
    coord->move_waits = self->known && self->known->view->by_bytes && self->known->view->moves_total;
    memset (coord->pleas, 0, sizeof coord->pleas);
    memset (coord->lost, 0, self->config.partitions);
    memset (coord->former, 0, self->config.partitions * sizeof *coord->former);
    for (uint32_t index = 0; index < self->peers_count; index++) {
        self->peers[index].coord.suspect_at = self->peers[index].coord.linger_until = 0;
        self->peers[index].coord.mark_request = MARK_UNCHANGED;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Committed

//  A failed member soon needs the whole view instead of deltas, which in a large cluster would multiply the
//  traffic of every commit. If such a member is alive after all, it gets the view in reply to a heartbeat.
static bool
s_skips (const cluster_t *self, const view_t *before, node_id_t id)
{
    return before && before->members_count > CLUSTER_SMALL && member_is (before, id, MEMBER_SUSPECT)
           && !coordinator_is_responsive (self, id);
}

static void
s_publish (cluster_t *self, const view_t *before)
{
    const view_t *view = self->known->view;
    if (!before && heartbeat_relay_first_view (self))
        return;
    for (uint32_t index = 0; index < self->peers_count; index++)
        if (self->peers[index].id != self->id && !s_skips (self, before, self->peers[index].id))
            heartbeat_publish_now (self, &self->peers[index]);
    for (uint32_t index = 0; before && index < before->members_count; index++) {
        node_id_t id = before->members[index].id;
        const gone_t *gone = view_member (view, id) ? NULL : gone_find (self, id);
        if (gone && !s_skips (self, before, id))
            heartbeat_publish_at (self, gone->id, gone->endpoint);
    }
}

//  A voter renews no lease of a member whose suspicion it has accepted. So the wait for a failover, which
//  starts at `last_renewal`, covers every lease that this node has granted (invariant I12 in replication 12).
static bool
s_covers_own_renewals (const cluster_t *self, const peer_t *peer)
{
    return self->known != self->reg.accepted || peer->coord.last_renewal >= peer->liveness.renewed_at
           || LEFT_OUT (suspect_no_lease) || LEFT_OUT (barrier);
}

//  before: the previous known state, NULL if none. first: the first commit under its ballot.
static void
s_on_committed (cluster_t *self, const view_t *before, bool first)
{
    coordinator_t *coord = &self->coord;
    const view_t *view = self->known->view;
    for (uint32_t index = 0; index < self->peers_count; index++) {
        peer_t *peer = &self->peers[index];
        if (!member_is (view, peer->id, MEMBER_SUSPECT))
            peer->coord.suspect_at = 0;
        //  From this commit on, no majority can renew its lease (replication 4)
        else if (first || peer->coord.suspect_at == 0) {
            peer->coord.suspect_at = self->now;
            peer->coord.last_renewal = peer->coord.reported_renewal;
            peer->coord.suspect_version = view->version;
            assert (s_covers_own_renewals (self, peer));
        }
    }
    era_follow_view (self);
    if (first) {
        coord->since = self->now;
        coord->has_resumed_era = false;
        cluster_event (self, EVENT_COORDINATOR, UINT32_MAX, self->id, NULL);
    }
    s_publish (self, before);
    if (before && before != view)
        coordinator_events (self, before, view);
    coordinator_requests_committed (self);
    coordinator_wake (self);
}

bool
coordinator_new (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    coord->decide_at = coord->check_at = coord->era_at = CLUSTER_NEVER;
    coord->asked = mem_alloc_zero (self->config.partitions, sizeof *coord->asked);
    coord->lost = mem_alloc_zero (self->config.partitions, sizeof *coord->lost);
    coord->former = mem_alloc_zero (self->config.partitions, sizeof *coord->former);
    coord->deferred_at = mem_alloc_zero (self->config.partitions, sizeof *coord->deferred_at);
    self->reg.on_elected = s_on_elected;
    self->reg.on_deposed = s_on_deposed;
    self->reg.on_committed = s_on_committed;
    return coord->asked && coord->lost && coord->former && coord->deferred_at;
}

//  ------------------------------------------------------------------------------------------------
//  Requests of primaries

//  A request counts in its epoch only. It comes from the primary, unless a former replica offers its data.
static bool
s_is_current (const part_t *part, const coordinator_request_t *ask)
{
    if (ask->what == PEER_CLAIM)
        return part->epoch == ask->epoch && !part_has (part, ask->from);
    if (ask->what == PEER_OFFER)
        return part->epoch == ask->epoch && part->electable && part->standby == ask->from && ask->node;
    return part->epoch == ask->epoch && part->primary == ask->from;
}

void
coordinator_accept (cluster_t *self, const coordinator_request_t *ask)
{
    coordinator_t *coord = &self->coord;
    if (!consensus_coordinates (self))
        return;
    if (ask->what == PEER_LINK_DOWN) {
        quarantine_on_report (self, ask);
        return;
    }
    if (ask->what == PEER_LINGER) {
        peer_t *peer = peer_find (self, ask->from);
        if (peer)
            peer->coord.linger_until = 0; // The wait starts again
        return;
    }
    if (ask->what == PEER_OFFER)
        recovery_on_offer (self, ask);
    if (!s_is_current (&self->known->view->parts[ask->partition], ask))
        return; // The primary will learn its next epoch
    if (!coord->asks) {
        coord->asks = mem_alloc (CLUSTER_ASKS_MAX * sizeof *coord->asks);
        if (!coord->asks)
            return;
    }
    //  Primaries repeat their requests: the newest one for a partition counts
    uint16_t place = coord->asked[ask->partition];
    if (place == 0) {
        if (coord->asks_count == CLUSTER_ASKS_MAX)
            return;
        place = (uint16_t) ++coord->asks_count;
        coord->asked[ask->partition] = place;
    }
    coord->asks[place - 1] = *ask;
    coordinator_wake (self);
}

bool
coordinator_on_request (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const request_msg_t *request = &message->request;
    if (request->partition >= self->config.partitions)
        return false;
    coordinator_request_t ask = { .what = message->type,
                                  .partition = (uint32_t) request->partition,
                                  .epoch = request->epoch,
                                  .from = from,
                                  .node = request->node };
    if (request->has_log && request->tenure <= VIEW_EPOCH_MAX) {
        ask.tenure = request->tenure;
        ask.commit = request->commit;
        ask.adopted = request->adopted;
    }
    coordinator_accept (self, &ask);
    return true;
}

//  A primary that does not hear a backup may itself be at fault, so its word alone is not enough: the backup
//  must be SUSPECT, which takes two members' evidence. Two members have no third to ask.
static bool
s_is_proven (const view_t *view, const coordinator_request_t *ask)
{
    return ask->what == PEER_DROP_REPLICA || view->members_count < 3
           || HOLDS (removal_proven, member_is (view, ask->node, MEMBER_SUSPECT));
}

static void
s_remove_backup (draft_t *draft, const coordinator_request_t *ask)
{
    part_t *part = &draft->view->parts[ask->partition];
    //  Only if the primary is certainly alive (replication 5, rule 7)
    if (!part_has (part, ask->node) || member_is (draft->view, ask->from, MEMBER_SUSPECT)
        || !coordinator_is_responsive (draft->cluster, ask->from) || !s_is_proven (draft->view, ask)
        || !part_raise (draft, ask->partition))
        return;
    part_remove (part, ask->node);
    if (ask->what == PEER_RECONF)
        standby_appoint (draft, ask->partition, ask->node);
}

static void
s_seal (draft_t *draft, uint32_t partition)
{
    if (part_raise (draft, partition))
        draft->view->parts[partition].sealed = true;
}

//  The new epoch's range is unused. A standby would not follow the jump, so it must not be elected afterward.
static void
s_record_jump (draft_t *draft, const coordinator_request_t *ask)
{
    const numbering_t *numbering = &draft->view->numbering;
    part_t *part = &draft->view->parts[ask->partition];
    if (!part->sealed || ask->tenure > ask->epoch || !part_raise (draft, ask->partition))
        return;
    if (numbering_start (numbering, part->epoch) <= ask->node) // The log has overrun a wide range
        part->epoch = numbering_extend (numbering, part->epoch, ask->node);
    uint64_t target = numbering_jump_target (numbering, part->epoch, cluster_random (draft->cluster));
    part->sealed = part->electable = false;
    if (target > ask->node)
        part->jump = (part_jump_t) { .from = ask->node, .to = target, .tenure = (uint32_t) ask->tenure };
}

static void
s_admit_learner (draft_t *draft, const coordinator_request_t *ask)
{
    part_t *part = &draft->view->parts[ask->partition];
    if (part->learner != ask->node || part->reps_count == VIEW_REPS_MAX
        || !part_raise (draft, ask->partition))
        return;
    part->reps[part->reps_count++] = ask->node;
    part->learner = 0;
    part->forks[0].alone = false;
    coordinator_unblock (draft->cluster, ask->node);
}

//  Each is a compare-and-set on the epoch (replication 5, 9).
static void
s_carry_out (draft_t *draft, const coordinator_request_t *ask)
{
    cluster_t *self = draft->cluster;
    part_t *part = &draft->view->parts[ask->partition];
    if (!s_is_current (part, ask))
        return;
    switch (ask->what) {
        case PEER_JOIN:
            s_admit_learner (draft, ask);
            break;
        case PEER_RECONF:
        case PEER_DROP_REPLICA:
            if (ask->node == part->primary)
                coordinator_relieve (draft, ask->partition);
            else
                s_remove_backup (draft, ask);
            break;
        case PEER_COMMIT_ALONE:
            //  A primary that is SUSPECT is about to lose its lease, and then the standby is needed.
            if (part->electable && !member_is (draft->view, ask->from, MEMBER_SUSPECT)
                && part_raise (draft, ask->partition))
                part->electable = false;
            break;
        case PEER_FORK:
            if (!late_members_delay (self, ask->partition))
                recovery_record_fork (draft, ask);
            break;
        case PEER_SEAL:
            s_seal (draft, ask->partition);
            break;
        case PEER_JUMP:
            s_record_jump (draft, ask);
            break;
        case PEER_EXTEND:
            if (draft->view->numbering.epoch && part_raise (draft, ask->partition))
                part->epoch = numbering_extend (&draft->view->numbering, ask->epoch, ask->node);
            break;
        case PEER_CLAIM:
            if (!late_members_delay (self, ask->partition))
                recovery_grant_claim (draft, ask);
            break;
        case PEER_OFFER:
            coordinator_promote_standby (draft, ask->partition);
            break;
        case PEER_HANDOVER:
            //  To a member that is UP; otherwise the new epoch cancels the handover, or the primary would
            //  stay sealed (replication 9, rule 6)
            if (part_has (part, ask->node) && ask->node != part->primary && part_raise (draft, ask->partition)
                && member_is (draft->view, ask->node, MEMBER_UP)
                && !view_member (draft->view, ask->node)->stopping)
                part->primary = ask->node;
            break;
        case PEER_DROP_LEARNER:
            if (part->learner == ask->node && part_raise (draft, ask->partition)) {
                part->learner = 0;
                coordinator_block (self, ask->partition, ask->node);
            }
            break;
        default:
            break;
    }
    //  The row changes anyway, so this evidence against a rolled-back disk costs no extra view.
    if (part->epoch != ask->epoch && ask->commit > part->committed)
        part->committed = ask->commit;
}

static void
s_carry_out_requests (draft_t *draft)
{
    coordinator_t *coord = &draft->cluster->coord;
    for (uint32_t index = 0; index < coord->asks_count; index++) {
        s_carry_out (draft, &coord->asks[index]);
        coord->asked[coord->asks[index].partition] = 0;
    }
    coord->asks_count = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Deciding

static void
s_decide (cluster_t *self)
{
    coordinator_t *coord = &self->coord;
    coord->decide_at = CLUSTER_NEVER;
    coord->restless = false;
    coord->restless_at = self->now + cluster_heartbeat (self);
    draft_t draft = { .cluster = self, .base = self->known->view };
    draft.view = view_copy (draft.base);
    if (!draft.view) {
        coord->restless = true; // Without memory: later
        coord->check_at = CLUSTER_NEVER;
        return;
    }
    coordinator_members (&draft);
    agreed_settings_decide (&draft);
    member_fit_decide (&draft);
    coordinator_requests (&draft);
    s_carry_out_requests (&draft);
    coordinator_parts (&draft);
    planned_stop_decide (&draft);
    replica_floor_decide (&draft);
    coordinator_copies (&draft);
    coordinator_voters (&draft);
    standby_review (&draft);
    swept_partitions_decide (&draft);
    draft.changed |= numbering_upgrade (draft.view);
    if (draft.changed)
        coordinator_total (&draft);
    if (!draft.changed) {
        view_destroy (&draft.view);
        coordinator_requests_committed (self);
    }
    //  consensus_propose took the view, even if it failed
    else if (!consensus_propose (self, draft.view)) {
        coord->restless = true;
        coordinator_requests_again (self);
    }
}

void
coordinator_tick (cluster_t *self)
{
    if (!consensus_coordinates (self) || self->reg.pending || self->known != self->reg.accepted)
        return;
    if (coordinator_next (self) <= self->now)
        s_decide (self);
    if (self->coord.resigns && !self->reg.pending) {
        self->coord.resigns = false;
        consensus_resign (self);
        planned_stop_announce (self);
    }
}

uint64_t
coordinator_next (const cluster_t *self)
{
    const coordinator_t *coord = &self->coord;
    if (!consensus_coordinates (self) || self->reg.pending)
        return CLUSTER_NEVER;
    uint64_t next = sooner (sooner (coord->decide_at, coord->check_at), coord->era_at);
    return coord->restless ? sooner (next, coord->restless_at) : next;
}
