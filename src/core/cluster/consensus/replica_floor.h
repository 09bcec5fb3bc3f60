//  replica_floor: decides the cluster's min_sync, the floor below which no CP map acknowledges a write
//  (replication 5, rule 13). It rises automatically, but only an operator's action lowers it, never a failure.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_FLOOR_H_INCLUDED
#define REPLICA_FLOOR_H_INCLUDED

#include "cluster/cluster_impl.h"

//  Gives the first view of a cluster its floor. A standalone node that becomes a member also gets the
//  replication factor of a new cluster, because its own never had any effect.
void
replica_floor_bootstrap (const cluster_config_t *config, view_t *view);

//  Raises the floor once the replicas are in sync, and lowers it for a drain or a changed setting.
void
replica_floor_decide (draft_t *draft);

//  `set copies`. This also ends the exemption of a cluster that was created without a floor.
void
replica_floor_set_copies (view_t *view, uint8_t copies);

//  `set min_sync`. Returns false if the format level has no floor yet.
[[nodiscard]] bool
replica_floor_set_wanted (view_t *view, uint8_t wanted);

#endif
