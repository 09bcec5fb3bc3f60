//  loaded_deadlines: see loaded_deadlines.h.
//  SPDX-License-Identifier: MPL-2.0
#include "loaded_deadlines.h"

#include "storage/feeds/range_sums.h"
#include "storage/maps/map.h"

static void
s_note_entry (void *arg, slot_t *slot, entry_t *entry)
{
    uint64_t *latest = arg;
    (void) slot;
    if (entry_deadline (entry) > *latest)
        *latest = entry_deadline (entry);
}

//  The entries beyond the commit index are not in the tables yet, but their TTLs have been aged too.
static void
s_note_log_tail (const partition_t *part, uint64_t *latest)
{
    for (uint64_t seq = part->log.base + 1; seq <= oplog_last (&part->log); seq++) {
        log_entry_t decoded;
        change_t change;
        if (!log_entry_open (oplog_entry (&part->log, seq), &decoded))
            return;
        while (log_entry_next (&decoded, &change)) {
            uint64_t deadline = replica_deadline (part->recovery->loaded_at, change.left);
            if (change_sets_ttl (change.kind) && deadline > *latest)
                *latest = deadline;
        }
    }
}

void
loaded_deadlines_scan (storage_t *self, partition_t *part)
{
    uint64_t latest = 0;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (self, number)) != NULL; number++) {
        store_t *store = map_store (map, (uint32_t) (part - self->partitions));
        if (store && store->expiring)
            store_each_expiring (store, s_note_entry, &latest);
    }
    s_note_log_tail (part, &latest);
    part->recovery->latest_deadline = latest;
    part->recovery->has_deadlines = latest || part->locks.held;
}

void
loaded_deadlines_describe (const storage_t *self, const partition_t *part, log_end_msg_t *own)
{
    uint64_t latest = part->recovery->latest_deadline, now = self->cluster.now;
    own->has_longest_ttl = replica_is_unchecked (part) && !LEFT_OUT (deadlines_longest);
    own->longest_ttl = latest > now ? latest - now : 0;
}

static bool
s_is_later (const log_end_msg_t *one, const log_end_msg_t *other)
{
    return one->has_longest_ttl && other->has_longest_ttl && one->longest_ttl > other->longest_ttl
           && one->longest_ttl - other->longest_ttl > RANGE_SUMS_TOLERANCE_MS;
}

bool
loaded_deadlines_agree (const log_end_msg_t *own, const log_end_msg_t *other)
{
    return !other->checked && !s_is_later (own, other) && !s_is_later (other, own);
}

bool
loaded_deadlines_defer (const partition_t *part, const log_end_msg_t *own, const log_end_msg_t *other)
{
    return part->recovery->has_deadlines && (other->checked || s_is_later (other, own))
           && !LEFT_OUT (deadlines_primary);
}

bool
loaded_deadlines_need_resync (const partition_t *part)
{
    bool confirmed = part->recovery->check.rival.id == part->primary_id
                     && part->recovery->check.rival.same_deadlines;
    return replica_is_unchecked (part) && part->recovery->has_deadlines && !confirmed
           && !LEFT_OUT (deadlines_backup);
}
