//  removal: removes what no request has asked to remove: expired, idle and evicted entries, and garbage.
//  Each removal is a separate log entry, so none may happen while a write set is open.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REMOVAL_H_INCLUDED
#define REMOVAL_H_INCLUDED

#include "storage/companions/draft.h"
#include "storage/commit/replicated_log.h"

//  Removes an entry without a request, and counts the reason. False: it must stay for now.
bool
replica_remove (storage_t *self, store_t *store, lookup_t *place, removal_t reason, uint64_t now);
//  Writes the nodes of a draft in a separate log entry. False: out of memory.
bool
replica_write_draft (storage_t *self, tree_draft_t *draft, uint64_t now);

#endif
