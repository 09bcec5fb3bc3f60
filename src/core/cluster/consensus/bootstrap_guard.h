//  bootstrap_guard: keeps nodes whose disks are missing from bootstrapping an empty cluster in place of their
//  own. Such nodes look new, so every seed must confirm that it has no data either, unless an operator
//  overrides that with `zgrid init` (replication 11). For the files of the control plane only.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BOOTSTRAP_GUARD_H_INCLUDED
#define BOOTSTRAP_GUARD_H_INCLUDED

#include "cluster/cluster_impl.h"

//  Sent in place of a promise by a node that has no data, but remembers having been in a cluster.
constexpr node_id_t BOOTSTRAP_NOT_NEW = UINT64_MAX;
//  Sent in place of its own ID by a node that an operator has told to bootstrap a cluster.
constexpr node_id_t BOOTSTRAP_INVITES = UINT64_MAX - 1;

//  The interval between MEET messages.
static inline uint64_t
bootstrap_period (const cluster_t *self)
{
    uint64_t period = self->config.timing.lease / 2;
    return period < 10 ? 10 : period > 1000 ? 1000 : period;
}

//  True if the contact has been heard from recently.
static inline bool
bootstrap_is_fresh (const cluster_t *self, const contact_t *contact)
{
    return contact->id && contact->heard_at && self->now - contact->heard_at <= 4 * bootstrap_period (self);
}

//  Returns the bit that stands for the seed with this address, or 0.
uint64_t
bootstrap_seed_bit (const cluster_t *self, bytes_t address);

//  Returns the seed address that a MEET was sent to, which is empty if the message names none.
bytes_t
bootstrap_addressed_seed (const meet_msg_t *meet);

//  True if this node, or one that it has met, has a data directory.
bool
bootstrap_is_persistent (const cluster_t *self);

//  True if a node that this one has met has lost its data.
bool
bootstrap_meets_former_member (const cluster_t *self);

//  True unless a seed that has not answered, or a former member, suggests that a cluster already exists.
bool
bootstrap_all_are_new (const cluster_t *self);

#endif
