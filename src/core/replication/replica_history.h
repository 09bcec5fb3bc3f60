//  replica_history: records the changes of watched maps on every replica, and wakes the polls that wait for
//  them (replication 17).
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_HISTORY_H_INCLUDED
#define REPLICA_HISTORY_H_INCLUDED

#include "base/prefetch.h"
#include "storage/storage_impl.h"
#include "log_entry.h"
#include "partition.h"

//  NULL: the map is not watched in this partition.
static inline map_history_t *
replica_history (storage_t *self, const partition_t *part, bytes_t map)
{
    return self->histories.maps.count
               ? histories_find (&self->histories, map, (uint32_t) (part - self->partitions))
               : NULL;
}

//  Call this some time before a write to the map, so that recording it does not wait for memory.
PREFETCH_INLINE void
replica_prefetch_history (storage_t *self, const partition_t *part, bytes_t map)
{
    const map_history_t *history = replica_history (self, part, map);
    if (history && history->room)
        __builtin_prefetch (&history->ring[(history->first + history->count) & (history->room - 1)], 1);
}

//  The last log entry that a primary may show to watchers.
static inline uint64_t
replica_visible (const storage_t *self, const partition_t *part)
{
    return self->cluster.waits ? part->commit : part->sequence;
}

//  Records a change that the primary has just made. Needed only if it is `watched`, or the partition has a
//  log tail. A CHANGE_DEADLINE must have the entry's value.
void
replica_record_change (storage_t *self, partition_t *part, const change_t *change, uint64_t seq,
                       uint64_t now);

//  Records the watched changes of an entry that a replica has applied. False: out of memory.
bool
replica_record_entry (storage_t *self, partition_t *part, bytes_t entry, uint64_t seq, uint64_t now);

//  Forgets the partition's histories and its log tail.
void
replica_drop_history (storage_t *self, partition_t *part);

//  Writes the value of the CHANGE_DESTROY of a watched map: its keys, or nothing if there are too many.
void
replica_list_keys (storage_t *self, store_t *store, buf_t *out);

//  Wakes the polls for the changes up to `commit`. Call it before the commit index advances.
void
replica_announce_history (storage_t *self, const partition_t *part, uint64_t commit);

//  Wakes the polls whose wait ends by that time.
void
replica_wake_polls (storage_t *self, uint64_t until);

#endif
