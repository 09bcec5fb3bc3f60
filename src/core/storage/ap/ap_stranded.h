//  ap_stranded: finds the writes that this member has accepted and that may have reached no other replica, so
//  that `zgrid safe` can wait for them (replication 11). For the files of this directory only.
//
//  Pushes count as lost if a ping is late (ap_ping.h), if a member fails or restarts, or if this one leaves
//  the in-sync set. The shares with such writes are then stranded until an in-sync replica confirms them.
//  Each stranding has a number, which travels with the digests and comes back in the answer, because an
//  earlier comparison does not cover the latest writes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_STRANDED_H_INCLUDED
#define AP_STRANDED_H_INCLUDED

#include "ap_impl.h"

//  Call it for each write that is pushed to the other replicas.
void
ap_note_own_write (ap_t *self, share_t *share);

//  Call it when another replica has exactly the share's contents, or when the share is dropped.
void
ap_forget_own_writes (ap_t *self, share_t *share);

//  That member has everything that the share had when it sent its digests with this number.
void
ap_confirm_stranded (ap_t *self, share_t *share, node_id_t id, uint64_t stranding);

//  Call it for each new view.
void
ap_review_stranded (ap_t *self, bool have_members_changed, uint64_t now);

//  Call it when pushes of that partition may have been lost.
void
ap_strand_partition (ap_t *self, uint32_t local, uint64_t now);

//  True if the partition has no other in-sync replica that could confirm writes.
bool
ap_is_sole_replica (const ap_t *self, uint32_t local);

#endif
