//  recovery: an operator accepts the loss of a partition, and it goes on from the best folder there is
//  (durability 20): a copy in sync that is in doubt; else the newest copy that had left the set, for which
//  the coordinator asks all members with a folder; else none.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster_impl.h"
#include "wire/status.h"

#define S_PATIENCE_MS (CLUSTER_ADMIN_MS - 1000) // So that the operator learns who has not answered

_Static_assert(CLUSTER_ADMIN_MAX <= 32, "peer_t.offered has a bit for each request");

static uint32_t
s_bit (const cluster_t *self, const order_t *request)
{
    return UINT32_C (1) << (request - self->coord.requests);
}

bool
recovery_on_request (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    if (message->row.partition >= self->config.partitions)
        return false;
    if (!peer_find (self, from))
        cluster_refuse (self, from, "a request from a non-member");
    else
        standby_request_offer (self, self->id, (uint32_t) message->row.partition, message->row.epoch);
    return true;
}

void
recovery_accept (cluster_t *self, const coordinator_request_t *offer)
{
    peer_t *peer = peer_find (self, offer->from);
    for (unsigned index = 0; peer && index < CLUSTER_ADMIN_MAX; index++) {
        order_t *request = &self->coord.requests[index];
        if (request->state != REQUEST_WAITING || request->recovery.partition != offer->partition
            || request->recovery.epoch != offer->epoch)
            continue;
        peer->offered |= s_bit (self, request);
        if (offer->node && HOLDS (offer_best, offer->node > request->recovery.offer)) {
            request->recovery.best = offer->from;
            request->recovery.offer = offer->node;
        }
        coordinator_wake (self);
    }
}

//  Offers count for one epoch, and as long as the best one's member is heard.
static void
s_begin (draft_t *draft, order_t *request, uint32_t partition)
{
    cluster_t *self = draft->cluster;
    uint64_t epoch = draft->view->parts[partition].epoch;
    node_id_t best = request->recovery.best;
    if (request->recovery.partition == partition && request->recovery.epoch == epoch
        && (!best
            || (view_member (draft->view, best) && !member_is (draft->view, best, MEMBER_SUSPECT)
                && coordinator_is_responsive (self, best))))
        return;
    if (request->recovery.partition != partition)
        request->asked_at = 0;
    request->recovery.partition = partition;
    request->recovery.epoch = epoch;
    request->recovery.best = request->recovery.offer = 0;
    for (uint32_t index = 0; index < self->peers_count; index++)
        self->peers[index].offered &= ~s_bit (self, request);
}

//  Asks those who have not answered, now and then. Returns one of them; NULL: all have.
static const member_t *
s_collect (draft_t *draft, order_t *request, uint32_t partition)
{
    cluster_t *self = draft->cluster;
    const part_t *part = &draft->view->parts[partition];
    const member_t *missing = NULL;
    bool due = !request->asked_at || self->now - request->asked_at >= cluster_heartbeat (self);
    for (uint32_t index = 0; index < draft->view->members_count; index++) {
        const member_t *member = &draft->view->members[index];
        const peer_t *peer = peer_find (self, member->id);
        bool keeps_leftovers = member_starts (member) || member->id == part->standby;
        if (!keeps_leftovers || member->witness || member->status == MEMBER_SUSPECT
            || part_has (part, member->id) || (peer && peer->offered & s_bit (self, request)))
            continue;
        missing = member;
        if (due && peer)
            standby_request_offer (self, member->id, partition, part->epoch);
    }
    request->asked_at = due ? self->now : request->asked_at;
    return missing;
}

void
recovery_decide (draft_t *draft, order_t *request, uint32_t partition)
{
    request->text[0] = 0; // Of a proposal that has failed
    if (doubts_accept (draft, partition))
        return;
    s_begin (draft, request, partition);
    const member_t *missing = s_collect (draft, request, partition);
    const member_t *best = view_member (draft->view, request->recovery.best);
    if (missing && draft->cluster->now - request->at <= S_PATIENCE_MS)
        request->waits = true;
    else if (missing) {
        request->status = ZGRID_TRYAGAIN;
        snprintf (request->text, sizeof request->text, "%s has not answered whether it has a replica",
                  missing->name);
    } else if (best && doubts_choose (draft, partition, best->id))
        snprintf (request->text, sizeof request->text, "partition %u resumes from an older replica on %s",
                  partition, best->name);
    else if (best || !coordinator_wipe (draft, partition)) {
        request->status = ZGRID_UNAVAILABLE;
        snprintf (request->text, sizeof request->text, "no member can take over the partition");
    }
}

//  A request collects offers for one partition at a time. Partitions that need none share one view.
void
recovery_decide_all (draft_t *draft, order_t *request)
{
    cluster_t *self = draft->cluster;
    bool collecting = false, pending = false;
    for (uint32_t partition = 0; partition < draft->view->partitions; partition++) {
        if (doubts_leave_replica (draft, partition))
            continue;
        //  It counts as lost only when the lease of its primary has certainly expired.
        if (!self->coord.lost[partition]
            || draft->view->parts[partition].epoch != draft->base->parts[partition].epoch)
            pending = true;
        else if (!doubts_accept (draft, partition) && !collecting) {
            recovery_decide (draft, request, partition);
            collecting = request->waits;
        }
        if (request->status != ZGRID_OK)
            return;
    }
    request->text[0] = 0;
    request->waits = (collecting || pending) && self->now - request->at <= S_PATIENCE_MS;
    if (pending && !request->waits) {
        request->status = ZGRID_TRYAGAIN;
        snprintf (request->text, sizeof request->text,
                  "the leases of the unreachable primaries have not expired yet; try again in a few seconds");
    }
}
