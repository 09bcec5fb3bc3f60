//  coordinator_failover: failover, and lost partitions.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "base/mem.h"
#include "cluster/cluster_impl.h"
#include "cluster/membership/recovery.h"
#include "cluster/membership/renewals.h"
#include "base/timer_heap.h"

//  ------------------------------------------------------------------------------------------------
//  Failover

//  A primary may serve without any backup until its full lease has ended (replication 4).
static bool
s_lease_over (const cluster_t *self, node_id_t id)
{
    return HOLDS (standby_lease, self->now >= renewals_lease_end (self, id));
}

static bool
s_may_follow (const draft_t *draft, uint32_t partition, const member_t *member)
{
    const cluster_t *self = draft->cluster;
    const part_t *part = &draft->view->parts[partition];
    return HOLDS (promote_in_sync, part_has (part, member->id)) && member->id != part->primary
           && member->status != MEMBER_SUSPECT && !member->witness
           && HOLDS (promote_heard, coordinator_is_responsive (self, member->id))
           && recovery_trust (draft, partition, member->id) == TRUST_VERIFIED;
}

static bool
s_is_going (const member_t *member)
{
    return member->status == MEMBER_LEAVING || member->stopping;
}

//  The copy that takes over: not on a leaving member if possible, then on the one with the fewest primaries
//  for its weight. Only members of the in-sync set, ever (replication 7).
node_id_t
coordinator_successor (const draft_t *draft, uint32_t partition, const uint32_t *primaries)
{
    const view_t *view = draft->view;
    const member_t *best = NULL;
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        if (!s_may_follow (draft, partition, member))
            continue;
        if (!best || (s_is_going (best) && !s_is_going (member))
            || (s_is_going (best) == s_is_going (member)
                && (uint64_t) primaries[index] * best->weight
                       < (uint64_t) primaries[best - view->members] * member->weight))
            best = member;
    }
    return best ? best->id : 0;
}

static void
s_set_reps (part_t *part, node_id_t without, node_id_t primary)
{
    part_remove (part, without);
    if (!part_has (part, primary))
        part->reps[part->reps_count++] = primary;
    part->primary = primary;
    part->learner = 0;
}

//  Replaces a SUSPECT primary, which becomes the standby. The suspicion must be committed and the read lease
//  over, or the former primary could still serve reads (invariant I12 in replication 12).
static void
s_replace_suspect (draft_t *draft, uint32_t partition, node_id_t successor)
{
    const cluster_t *self = draft->cluster;
    part_t *part = &draft->view->parts[partition];
    node_id_t former = part->primary;
    if (!LEFT_OUT (lease_wait) && !LEFT_OUT (standby_lease)) {
        assert (member_is (draft->base, former, MEMBER_SUSPECT));
        assert (self->now >= cluster_takeover_time (self, former));
    }
    s_set_reps (part, former, successor);
    standby_appoint (draft, partition, former);
}

//  A copy may still come back from a member's disk (durability 20). The wait begins once the suspicion is
//  committed, so it has not even begun if this draft is the first to suspect the member.
static bool
s_may_return (const draft_t *draft, const part_t *part)
{
    const cluster_t *self = draft->cluster;
    for (unsigned index = 0; index < part->reps_count; index++) {
        const member_t *member = view_member (draft->view, part->reps[index]);
        const peer_t *peer = peer_find (self, part->reps[index]);
        if (member && peer && member_starts (member) && member->status == MEMBER_SUSPECT
            && (!peer->coord.suspect_at || self->now - peer->coord.suspect_at <= self->config.timing.forget))
            return true;
    }
    return false;
}

//  No copy is live: the partition waits for one, unless the cluster is a cache (replication 7).
static void
s_lost (draft_t *draft, uint32_t partition)
{
    cluster_t *self = draft->cluster;
    part_t *part = &draft->view->parts[partition];
    if (!self->coord.lost[partition]) {
        self->coord.lost[partition] = 1;
        cluster_event (self, EVENT_PARTITION_LOST, partition, part->primary, NULL);
    }
    if (draft->view->on_lost == ON_LOST_WIPE && !s_may_return (draft, part))
        recovery_wipe (draft, partition);
    else if (part->learner && !member_is (draft->view, part->primary, MEMBER_SUSPECT)
             && part_raise (draft, partition))
        part->learner = 0; // Nobody can feed it, and it would keep other moves waiting
}

//  No lease has to run out. Without a successor the primary serves again in the new epoch.
void
coordinator_relieve (draft_t *draft, uint32_t partition)
{
    part_t *part = &draft->view->parts[partition];
    uint32_t *none = mem_alloc_zero (draft->view->members_count, sizeof *none);
    node_id_t node = none ? coordinator_successor (draft, partition, none) : 0;
    if (part_raise (draft, partition) && node)
        s_set_reps (part, part->primary, node);
    mem_free (none);
}

void
coordinator_promote_standby (draft_t *draft, uint32_t partition)
{
    part_t *part = &draft->view->parts[partition];
    node_id_t former = part->primary;
    if (!member_is (draft->view, former, MEMBER_SUSPECT) || !s_lease_over (draft->cluster, former)
        || !standby_may_lead (draft, partition) || !part_raise (draft, partition))
        return;
    s_replace_suspect (draft, partition, part->standby);
}

//  A standby gets some time to confirm that it has its data, before the partition counts as lost. That time
//  starts again whenever the standby cannot be asked, for example because the coordinator itself was paused.
static bool
s_awaits_standby (const draft_t *draft, uint32_t partition)
{
    cluster_t *self = draft->cluster;
    const part_t *part = &draft->view->parts[partition];
    const member_t *member = part->electable ? view_member (draft->view, part->standby) : NULL;
    const peer_t *primary = peer_find (self, part->primary);
    peer_t *standby = member ? peer_find (self, member->id) : NULL;
    if (!standby || member->status == MEMBER_SUSPECT || !primary)
        return false;
    const uint64_t lease = self->config.timing.lease;
    if (!coordinator_is_responsive (self, member->id) || self->now - standby->coord.needed_at > lease)
        standby->coord.asked_since = self->now;
    standby->coord.needed_at = self->now;
    return self->now - primary->coord.suspect_at < 3 * lease
           || (self->now - standby->coord.asked_since < 2 * lease && !LEFT_OUT (standby_unheard));
}

//  The primary is SUSPECT.
static void
s_fail_over (draft_t *draft, uint32_t partition, uint32_t *primaries)
{
    cluster_t *self = draft->cluster;
    part_t *part = &draft->view->parts[partition];
    self->coord.restless = true;
    uint64_t takeover_at = cluster_takeover_time (self, part->primary);
    if (!HOLDS (lease_wait, self->now >= takeover_at)) {
        self->coord.restless_at = sooner (self->coord.restless_at, takeover_at);
        return;
    }
    node_id_t node = coordinator_successor (draft, partition, primaries);
    if (!node) {
        if (!s_lease_over (self, part->primary))
            return;
        if (standby_may_lead (draft, partition))
            recovery_request_offer (self, part->standby, partition, part->epoch);
        if (!recovery_has_usable_replica (draft, partition) && !s_awaits_standby (draft, partition))
            s_lost (draft, partition);
        return;
    }
    if (!part_raise (draft, partition))
        return;
    s_replace_suspect (draft, partition, node);
    primaries[view_member (draft->view, node) - draft->view->members]++;
}

//  Rule 17 left out: copies are removed on mere suspicion.
static void
s_remove_suspects (draft_t *draft, uint32_t partition)
{
    part_t *part = &draft->view->parts[partition];
    for (unsigned index = 0; index < part->reps_count; index++)
        if (part->reps[index] != part->primary && member_is (draft->view, part->reps[index], MEMBER_SUSPECT)
            && part_raise (draft, partition)) {
            part->reps[index] = part->reps[--part->reps_count];
            return;
        }
}

void
coordinator_parts (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    const view_t *view = draft->view;
    uint32_t *tally = mem_alloc_zero (view->members_count, sizeof *tally);
    if (!tally) {
        self->coord.restless = true; // Without memory: later
        return;
    }
    for (uint32_t index = 0; index < view->partitions; index++) {
        const member_t *primary = view_member (view, view->parts[index].primary);
        if (primary)
            tally[primary - view->members]++;
    }
    for (uint32_t index = 0; index < view->partitions; index++) {
        const part_t *part = &view->parts[index];
        if (part->epoch == draft->base->parts[index].epoch)
            recovery_choose_replica (draft, index);
        if (part->epoch != draft->base->parts[index].epoch)
            continue;
        if (member_is (view, part->primary, MEMBER_SUSPECT))
            s_fail_over (draft, index, tally);
        else if (!recovery_has_usable_replica (draft, index)) // Its primary may lack what others have
            s_lost (draft, index);
        else if (LEFT_OUT (primary_removes))
            s_remove_suspects (draft, index);
        if (self->coord.lost[index] && recovery_has_usable_replica (draft, index)) {
            self->coord.lost[index] = 0;
            if (part->epoch == draft->base->parts[index].epoch)
                cluster_event (self, EVENT_PARTITION_BACK, index, part->primary, NULL);
        }
    }
    mem_free (tally);
}
