//  admission: keeps out releases that are too old. A cluster upgrades without downtime from the previous
//  release only, so a node works with no peer and no view below VIEW_LEVEL_OLDEST.
//
//  A node that is still starting gives up when it meets such a cluster. A running member stays, and ignores
//  the peer. bootstrap.c applies these rules to MEET.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ADMISSION_H_INCLUDED
#define ADMISSION_H_INCLUDED

#include "cluster/cluster_impl.h"

#define ADMISSION_REMEDY                                                                                     \
    "stop all members and start the new release on each, or use backup and restore if the cluster has no "   \
    "persistence"

//  The reason that a node with too old a release is given.
#define ADMISSION_OLD_RELEASE                                                                                \
    "CLUSTER_MISMATCH: this release is too old for the other nodes; " ADMISSION_REMEDY

//  Call this after loading the stored view. That view may have been converted from an older format, so its
//  members get no votes and no leases until they have said which level they support.
void
admission_distrust_peers (cluster_t *self);

//  Records what a member has said about itself, and reports once that its release is too old.
void
admission_note (cluster_t *self, peer_t *peer, const about_t *about);

cluster_handler_fn admission_on_about;

//  False if the message must be ignored. The sender is then asked for its level, since it may have changed.
bool
admission_allows (cluster_t *self, node_id_t from, peer_type_t type);

//  Call this when the sender of the current message belongs to a cluster that is too old. Returns true if
//  this node has ended, because it was about to join that cluster or to return to it.
bool
admission_leave_old_cluster (cluster_t *self);

//  False if the encoded view is in too old a format, and has been dealt with. Bytes that are not a view at
//  all are left to view_decode.
bool
admission_accepts_view (cluster_t *self, node_id_t from, bytes_t view);

#endif
