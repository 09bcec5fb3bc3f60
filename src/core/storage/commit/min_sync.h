//  min_sync: keeps a primary from acknowledging a write that has fewer replicas than its map requires
//  (replication 5, rule 9).
//  SPDX-License-Identifier: MPL-2.0
#ifndef MIN_SYNC_H_INCLUDED
#define MIN_SYNC_H_INCLUDED

#include "storage/requests/call.h"

//  True if the partition has enough in-sync replicas for any map, without looking one up.
static inline bool
min_sync_is_trivial (const storage_t *self, const partition_t *part)
{
    const view_t *view = self->cluster.view;
    return !view || (!view->maps_count && part->primary.others_count + 1U >= view->floor);
}

//  True if the partition has enough in-sync replicas for the map. A standalone node has one.
static inline bool
min_sync_is_met (const storage_t *self, const partition_t *part, bytes_t map)
{
    return min_sync_is_trivial (self, part)
           || part->primary.others_count + 1U >= view_min_sync (self->cluster.view, map);
}

//  The map of intents has no min_sync, but a request can ask for the cluster's floor. Returns true if the
//  call does, and its partition is below that.
static inline bool
min_sync_lacks_floor (const op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    return call->options.given & OPT_minsync && view
           && call->partition->primary.others_count + 1U < view_floor (view);
}

//  Replaces the call's reply with MAYBE if any map that its request names has too few replicas. This is for
//  requests that cannot be refused beforehand: retries, and the steps that end a transaction.
void
min_sync_check_reply (op_context_t *call);

#endif
