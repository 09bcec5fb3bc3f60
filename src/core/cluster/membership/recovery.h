//  recovery: how a member returns with its data directory, and which replica a partition continues from
//  (replication 14). For the files of the control plane only.
//
//  A returning member keeps its ID and its vote, as if it had only paused. It takes its roles only from a
//  view that *lists* this start, because an older view might name roles that others have taken over.
//
//  Unless it syncs every write, its replicas may lack the last writes that it acknowledged. Its heartbeats
//  report this, so the coordinator knows a trust state for each replica. The rule is:
//
//      An unverified replica is used only once every in-sync replica is known to be no better.
//
//  For example, a partition has replicas on A and B, with storage.sync=second.
//
//  1. A loses power and returns. Its replica is UNREPORTED until its first heartbeat, and then UNVERIFIED.
//     B's is VERIFIED, so A leaves the in-sync set and catches up from B.
//  2. Later both lose power, and only A returns. The partition waits, because B may have newer writes.
//  3. B returns too. Both are UNVERIFIED, so the one whose disk was complete more recently becomes the only
//     in-sync replica, which makes it VERIFIED.
//  4. If B never returns, an operator can accept the loss, and the partition continues from A. If A is gone
//     too or DAMAGED, it continues from the newest replica that had left the in-sync set, or starts empty.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RECOVERY_H_INCLUDED
#define RECOVERY_H_INCLUDED

#include "cluster/cluster_impl.h"

typedef enum {
    TRUST_UNREPORTED, // Its member has sent no heartbeat since it started, so nothing is decided
    TRUST_VERIFIED,   // It has every write that it acknowledged
    TRUST_UNVERIFIED, // It may have lost its last writes
    TRUST_DAMAGED     // It depends on corrupt data, and is never chosen
} replica_trust_t;

//  ------------------------------------------------------------------------------------------------
//  The vote and the start of this member

//  Restores the vote from disk. A member that was no voter gets its last view in `committed_p`, which the
//  caller must learn and drop. Returns false if memory runs out.
bool
    recovery_load_vote (cluster_t *self, const cluster_vote_t *vote, edition_t **committed_p);
//  Ends the only voter's wait, because a node has answered it. `endpoint` is that node's address, or NULL.
void
    recovery_on_answer (cluster_t *self, node_id_t from, const char *endpoint);
//  Syncs the vote if it has changed. Others must not learn of a change until this has returned true.
bool
    recovery_save_vote (cluster_t *self);
//  Checks whether the known view lists this start, and stops the member if it lists a later one.
void
    recovery_check_listed (cluster_t *self);

//  ------------------------------------------------------------------------------------------------
//  The trust states of replicas

replica_trust_t
    recovery_trust (const draft_t *draft, uint32_t partition, node_id_t id);
//  True if the replica is damaged, or is unverified and not the only in-sync one.
bool
    recovery_is_unusable (const draft_t *draft, uint32_t partition, node_id_t id);
//  True if an in-sync replica is usable and its member is not SUSPECT.
bool
    recovery_has_usable_replica (const draft_t *draft, uint32_t partition);
//  Updates the states after a new view has been learned.
void
    recovery_follow_view (cluster_t *self);
//  Encodes the field `doubts` of a heartbeat. Call it only if cluster_doubts is true.
void
    recovery_write_report (const cluster_t *self, buf_t *groups);
//  Returns false if that field is malformed.
bool
    recovery_read_report (cluster_t *self, peer_t *peer, const hb_msg_t *hb);

//  ------------------------------------------------------------------------------------------------
//  The coordinator's decisions

//  Applies the rule above to one partition.
void
    recovery_choose_replica (draft_t *draft, uint32_t partition);
//  Records that the partition's primary is about to continue from a log that ends at ask->node. It does
//  nothing while a member that may have more is about to return, and the primary then asks again.
void
    recovery_record_fork (draft_t *draft, const coordinator_request_t *ask);
//  The same for a former replica that has more than the primary, and replaces it.
void
    recovery_grant_claim (draft_t *draft, const coordinator_request_t *ask);
//  True while a restarted coordinator gives a member that it has not heard yet time to appear.
bool
    recovery_may_be_starting (const cluster_t *self, const member_t *member, const peer_t *peer);
//  True if the member has said within the last detection time that it is loading.
bool
recovery_was_loading (const cluster_t *self, node_id_t id);
cluster_handler_fn recovery_on_loading; // PEER_LOADING
cluster_handler_fn recovery_on_reloading; // PEER_RELOADING
//  Continues a lost partition from an unverified replica, or else empty. Returns false if no member can.
bool
    recovery_wipe (draft_t *draft, uint32_t partition);
//  Carries out an operator's request to recover a partition, refuses it, or lets it wait for offers.
void
    recovery_decide (draft_t *draft, order_t *request, uint32_t partition);
//  The same for all lost partitions.
void
    recovery_decide_all (draft_t *draft, order_t *request);
//  Asks a member whether it still has the data of a replica that has left the in-sync set.
void
    recovery_request_offer (cluster_t *self, node_id_t to, uint32_t partition, uint64_t epoch);
cluster_handler_fn recovery_on_request; // PEER_OFFER_PLEASE
void
    recovery_on_offer (cluster_t *self, const coordinator_request_t *offer);

//  Returns the newest view that this member knows or has accepted, or NULL.
const view_t *
recovery_newest_view (const cluster_t *self);

#endif
