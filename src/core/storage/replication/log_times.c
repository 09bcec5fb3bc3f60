//  log_times: times to live in entries of the log count from the moment at which they were made. Entries that
//  go to another copy later are brought up to date first.
//  SPDX-License-Identifier: MPL-2.0
#include "replica.h"

void
replica_age (partition_t *part, uint64_t now)
{
    for (uint64_t seq = part->log.base + 1; seq <= part->recovery->loaded && seq <= oplog_last (&part->log);
         seq++)
        log_entry_age (oplog_edit (&part->log, seq), now - part->recovery->loaded_at);
    part->recovery->loaded = 0;
}

//  The end of a lease, if that entry was the last to set it; else 0.
static uint64_t
s_lease_end (const partition_t *part, const lock_change_t *change, uint64_t seq)
{
    if (change->kind != LOCK_GRANTED && change->kind != LOCK_LEASED)
        return 0;
    const lock_t *lock = locks_find (&part->locks, change->map, change->key);
    return lock && lock->token == change->token && lock->seq == seq ? lock->lease.at : 0;
}

//  The same for the deadline of a key.
static uint64_t
s_deadline (storage_t *self, const partition_t *part, const change_t *change, uint64_t seq)
{
    lock_change_t lock;
    if (log_entry_lock_change (change, &lock))
        return s_lease_end (part, &lock, seq);
    if (!change_sets_ttl (change->kind))
        return 0;
    const store_t *store = map_find_store (self, part, change->map);
    if (!store)
        return 0;
    lookup_t place = store_find (store, hash_key (&self->secret, change->key), change->key);
    return place.entry && entry_version (place.entry) == seq ? entry_deadline (place.entry) : 0;
}

//  The tables know the deadlines. What they do not have any more is replaced by a later entry.
void
replica_renew_times (storage_t *self, partition_t *part, uint64_t from, uint64_t now)
{
    uint64_t first = from > part->log.base ? from : part->log.base + 1;
    for (uint64_t seq = first; seq <= part->commit && seq <= oplog_last (&part->log); seq++) {
        log_entry_t decoded;
        change_t change;
        uint8_t *entry = oplog_edit (&part->log, seq);
        if (!log_entry_open (oplog_entry (&part->log, seq), &decoded))
            return;
        while (log_entry_next (&decoded, &change)) {
            uint64_t deadline = change.left ? s_deadline (self, part, &change, seq) : 0;
            if (deadline)
                log_entry_set_left (entry, &change, deadline > now ? deadline - now : 1);
        }
    }
}
