//  replica_history: records the changes of watched maps on every replica, and wakes the polls that wait for
//  them (replication 17).
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_HISTORY_H_INCLUDED
#define REPLICA_HISTORY_H_INCLUDED

#include "base/prefetch.h"
#include "data/partition/log_entry.h"
#include "storage/maps/accepted_sizes.h"
#include "storage/maps/storage_state.h"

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

//  Records a change that the primary has just made. Needed only if it is `watched`, or the partition has a
//  log tail. A CHANGE_DEADLINE must have the entry's value.
void
replica_record_change (storage_t *self, partition_t *part, const change_t *change, uint64_t seq,
                       uint64_t now);

//  Records the watched changes of a log entry while a replica applies it. The log has only the edit of a
//  string, so the value for watchers comes from the replica's own table.
typedef struct {
    storage_t *storage;
    partition_t *part;
    uint64_t seq, now;
    //  The remaining fields start as zeros
    bytes_t intent; // Its key, if the entry executes a part of a transaction
    uint32_t changes;
    uint64_t patched_bytes;
    bool is_new;     // The current change is not in the history yet
    bool fits;       // It is an edit of the version that the table has
    bool has_misfit; // An earlier edit was not
} history_recorder_t;

//  Call these before and after applying each watched change. The first returns false if out of memory.
bool
history_recorder_prepare (history_recorder_t *self, const change_t *change);
void
history_recorder_add (history_recorder_t *self, const change_t *change);

//  The most bytes that one transaction copies for its patches. Beyond that the history gets a gap, because a
//  watch must not make a write fail.
static inline uint64_t
replica_patched_bytes_max (const storage_t *self)
{
    return 2 * accepted_value_max (self) + (16U << 20);
}

//  An edit is small in the log, but every replica copies the whole value into its history. A primary counts
//  those bytes like the log's own, so that it cannot give its replicas seconds of work at once.
void
replica_count_edit (storage_t *self, const partition_t *part, uint64_t seq, size_t value_size);

static inline bool
replica_edits_are_behind (const storage_t *self, const partition_t *part)
{
    const partition_histories_t *all = &self->histories.partitions[part - self->partitions];
    return self->histories.count && all->edit_bytes >= self->config.log_bytes
           && part->commit < all->edits_from && all->edits_from <= part->sequence;
}

//  Forgets the partition's histories and its log tail.
void
replica_drop_history (storage_t *self, partition_t *part);

//  Writes the value of the CHANGE_DESTROY of a watched map: its keys, or nothing if there are too many.
void
replica_list_keys (storage_t *self, store_t *store, buf_t *out);

//  Wakes the polls for the changes up to `commit`. Call it before the commit index advances.
void
replica_announce_history (storage_t *self, const partition_t *part, uint64_t commit);

//  Bytes that edits of watched strings have copied since the start. Replaying their log copies them again.
uint64_t
storage_expanded_bytes (const storage_t *self);

#endif
