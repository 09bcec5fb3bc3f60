//  pubsub_announcement: tells the other members that a replica in sentinel mode has its first publisher.
//
//  They disconnect their subscribers after a replica's crash only if they know that (pubsub_senders.c), so no
//  PUBLISH is acknowledged until they do. The announcement is a barrier whose token also names the process.
//  It reaches members without subscribers too, which receive no reports.
//  SPDX-License-Identifier: MPL-2.0
#include "pubsub_impl.h"

//  By this time, a member that has not answered has either received a report or noticed that it gets none.
#define S_WAIT_MS (TALLY_SILENCE_MS + 2 * TALLY_REPEAT_MS)

void
pubsub_announcement_begin (pubsub_t *self)
{
    self->announcement.is_pending = !self->is_master;
    self->announcement.waiting_since = self->now;
}

void
pubsub_announcement_turn (pubsub_t *self)
{
    pubsub_announcement_t *announcement = &self->announcement;
    if (!announcement->is_pending)
        return;
    //  Without a lease, this member may count as crashed, and then the others do not expect its reports.
    if (self->config.lease && !lease_is_current (self->config.lease, self->now))
        announcement->waiting_since = self->now;
    announcement->is_pending = self->now < announcement->waiting_since + S_WAIT_MS;
}

bool
pubsub_may_acknowledge (const pubsub_t *self, uint64_t now)
{
    //  Without a read lease, this member may count as crashed, and new subscribers expect nothing from it.
    const lease_t *lease = self->config.lease;
    return !self->announcement.is_pending && (!lease || now < lease_read_end (lease));
}
