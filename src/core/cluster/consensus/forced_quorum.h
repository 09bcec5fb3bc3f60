//  forced_quorum: prepares the partitions when an operator lets one member continue without the lost voters
//  (replication 14, rule 28). For the files of the control plane only.
//
//  The lost members may have kept accepting writes, and may return. Their epochs and log numbers must then
//  not be confused with the survivors', and they must not count as in sync.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FORCED_QUORUM_H_INCLUDED
#define FORCED_QUORUM_H_INCLUDED

#include "cluster/cluster_impl.h"

//  Returns ZGRID_OK if this member may force a quorum now. Otherwise, it returns the refusal and sets `why`.
unsigned
forced_quorum_check (const cluster_t *self, const char **why);

//  Call it for the view from which this member continues, while that still lists the former voters.
void
forced_quorum_fork_partitions (cluster_t *self, view_t *view);

#endif
