//  apply_committed: advances a replica's commit index by applying log entries to its tables, in order.
//
//  A follower applies only entries that are committed and known to equal its primary's, so its tables never
//  have to be rolled back (replication 5, rule 2). apply.c applies the changes of a single entry.
//  SPDX-License-Identifier: MPL-2.0
#include "base/invariant.h"
#include "replica.h"
#include "verifier.h"

#define S_GROUP 16 // Entries whose index slots are prefetched together

//  Drops applied entries from the log. A new primary still needs them for its backups, and the journal needs
//  those that it has not received.
static void
s_drop_applied (const storage_t *self, partition_t *part)
{
    uint64_t upto = part->commit;
    if (self->config.member && part->journal->written < upto)
        upto = part->journal->written;
    if (part->role != ROLE_PRIMARY)
        oplog_drop (&part->log, upto);
}

bool
replica_apply (storage_t *self, partition_t *part, uint64_t upto, uint64_t now)
{
    uint64_t last = part->role == ROLE_PRIMARY ? part->sequence : part->follower.matched;
    if (upto > last)
        upto = last;
    assert_costly (upto <= part->sequence); // I5: the commit index never passes the last entry
    while (part->commit < upto) {
        uint64_t seq = part->commit + 1;
        bytes_t entry = seq > part->log.base ? oplog_entry (&part->log, seq) : bytes_of (NULL, 0);
        if (entry.size && !replica_apply_entry (self, part, entry, seq, now)) {
            //  The next attempt repeats the changes that have succeeded.
            part->recovery->replayed = seq > part->recovery->replayed ? seq : part->recovery->replayed;
            break;
        }
        part->commit = seq;
        if (seq == part->following->digest_at)
            verifier_send_digest (self, part, now);
        s_drop_applied (self, part);
    }
    return part->commit >= upto;
}

//  ------------------------------------------------------------------------------------------------
//  At the end of a turn, the entries of all partitions are applied together, so that cache misses overlap.

//  Iterates over the entries of several partitions.
typedef struct {
    storage_t *storage;
    const uint32_t *locals;
    uint32_t count;
    uint32_t at;  // Current partition
    uint64_t seq; // Its next entry; 0: not started
} s_walk_t;

typedef struct {
    partition_t *part;
    uint64_t seq;
    replica_prefetch_t ahead;
} s_due_t;

//  Finds the next entry that can be applied. Returns false if there is none.
static bool
s_next_due (s_walk_t *walk, s_due_t *due)
{
    for (; walk->at < walk->count; walk->at++, walk->seq = 0) {
        partition_t *part = &walk->storage->partitions[walk->locals[walk->at]];
        if (part->role != ROLE_BACKUP && part->role != ROLE_LEARNER)
            continue;
        if (walk->seq == 0)
            walk->seq = part->commit + 1;
        if (walk->seq > part->follower.commit || walk->seq > part->follower.matched)
            continue;
        due->part = part;
        due->seq = walk->seq++;
        return true;
    }
    return false;
}

void
replica_apply_committed (storage_t *self, const uint32_t *locals, uint32_t count, uint64_t now)
{
    s_walk_t walk = { .storage = self, .locals = locals, .count = count };
    s_due_t dues[S_GROUP];
    uint32_t found = S_GROUP;
    while (found == S_GROUP) {
        for (found = 0; found < S_GROUP && s_next_due (&walk, &dues[found]); found++)
            replica_prefetch (self, dues[found].part, dues[found].seq, &dues[found].ahead);
        for (uint32_t at = 0; at < found; at++) {
            replica_prefetch_t *ahead = &dues[at].ahead;
            if (ahead->store)
                index_prefetch_entry (&ahead->store->index, ahead->hash, &ahead->hint);
        }
        for (uint32_t at = 0; at < found; at++) // Without memory, they stay in the log
            replica_apply (self, dues[at].part, dues[at].seq, now);
    }
}
