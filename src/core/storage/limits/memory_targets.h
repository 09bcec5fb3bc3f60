//  memory_targets: once a tick, asks memory_plan what this actor has to give up, and evicts toward that. Only
//  primaries evict, through the log, so the targets of backups are sent to their primaries (replication 19).
//  SPDX-License-Identifier: MPL-2.0
#ifndef MEMORY_TARGETS_H_INCLUDED
#define MEMORY_TARGETS_H_INCLUDED

#include "storage/maps/storage_state.h"

struct eviction;

//  Plans and evicts for all limits. Returns true if it should be called again at once.
bool
memory_targets_tick (storage_t *self, uint64_t now);

//  Sends a message to the partition's primary.
typedef bool (room_request_fn) (storage_t *self, const partition_t *part, peer_message_t *message);

//  Sends the targets of backups. Call it after memory_targets_tick. Returns true if memory is short, so that
//  the next tick should come soon.
bool
memory_targets_send (storage_t *self, room_request_fn *send, uint64_t now);

//  Makes a primary shrink until it has at most `keep` of evictable data. UINT64_MAX keeps everything.
//  Unless that is nothing, one call costs it at most a quarter of its entries.
void
memory_targets_set (storage_t *self, const partition_t *part, room_t keep);

//  Frees some garbage or evicts one entry for the limits of a map or of the node. It spares `keep`, which may
//  be NULL. Returns false if nothing can be freed now.
bool
memory_evict_one (storage_t *self, struct eviction *scope, const entry_t *keep, uint64_t now);

#endif
