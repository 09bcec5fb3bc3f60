//  backup: the receiving side of replication. A follower appends its primary's entries to its own log and
//  acknowledges them; apply_committed.c applies them once they are committed. Learners receive entries here
//  too, but start with a snapshot (learner.c) instead of NEW_EPOCH.
//
//  The *view* is the cluster's agreed state. A partition's row in it names the primary and the in-sync
//  backups, and every change to that row ends an *epoch*. A *tenure* is the run of epochs under one primary,
//  and is named after the first of them. A follower's log has three positions:
//
//    commit <= follower.matched <= sequence
//
//  Entries up to `commit` are applied. Those up to `matched` are known to equal the primary's. The rest, up
//  to `sequence`, come from an earlier tenure, and stay until the primary confirms or replaces them.
//
//  A follower acknowledges up to `matched` (replica_kept). If it has a data directory, and is a learner or
//  runs with storage.sync = always, it acknowledges only what it has synced. The steps of a transaction
//  that must survive a power cut are synced first, whatever that setting is.
//
//  In each epoch, a backup is WAITING until it accepts the primary's NEW_EPOCH, and then FOLLOWING. It cannot
//  accept while it is UNUSABLE or UNVERIFIED. s_state derives these states, so a new epoch resets them.
//  SPDX-License-Identifier: MPL-2.0
#include "base/invariant.h"
#include "data/partition/intent.h"
#include "data/partition/intent_reference.h"
#include "storage/commit/prepared_log.h"
#include "storage/limits/storage_maps.h"
#include "storage/maps/accepted_sizes.h"
#include "monitoring/statistics/stats.h"
#include "log_check.h"

typedef enum {
    S_UNUSABLE,   // It has no data, or broken data, so it declines until it is removed from the in-sync set
    S_UNVERIFIED, // It may have lost unsynced writes, so it is silent until the coordinator decides
    S_WAITING,    // It accepts no entries, because it does not know where the primary's tenure began
    S_FOLLOWING   // It accepts and acknowledges entries
} s_state_t;

static s_state_t
s_state (const partition_t *part)
{
    if (replica_is (part, REPLICA_MISSING) || replica_is (part, REPLICA_BROKEN))
        return S_UNUSABLE;
    if (!replica_is (part, REPLICA_VERIFIED))
        return S_UNVERIFIED;
    return replica_follows_epoch (part) ? S_FOLLOWING : S_WAITING;
}

//  ------------------------------------------------------------------------------------------------
//  The log

//  Removes the entries after `last`.
static void
s_truncate (storage_t *self, partition_t *part, uint64_t last)
{
    if (last >= part->sequence)
        return;
    //  A promotion that ran out of memory has applied some of them. Only a resync can undo that.
    if (last < part->recovery->tentative)
        replica_state_set (&part->state, REPLICA_BROKEN);
    oplog_truncate (&part->log, last);
    part->sequence = last;
    part->follower.matched = sooner (part->follower.matched, last);
    replica_void (self, part, last); // The write-ahead log must not bring them back after a restart
}

//  Returns true if the log already has that entry. It then takes the primary's TTLs, because members that
//  have restarted have each computed their own.
static bool
s_confirm_entry (partition_t *part, uint64_t seq, bytes_t entry)
{
    if (seq > part->sequence || !log_entry_agrees (oplog_entry (&part->log, seq), entry))
        return false;
    memcpy (oplog_edit (&part->log, seq), entry.data, entry.size);
    return true;
}

//  Accepts the entry after `matched`. If the log has a different one there, that entry and all later ones are
//  replaced (replication 7). Returns false if memory runs out.
static bool
s_append (storage_t *self, partition_t *part, bytes_t entry)
{
    uint64_t seq = part->follower.matched + 1;
    if (!s_confirm_entry (part, seq, entry)) {
        s_truncate (self, part, part->follower.matched);
        if (!oplog_append (&part->log, entry))
            return false;
        part->sequence = seq;
        assert_costly (oplog_last (&part->log) == seq); // I3: the log has no gaps
        if (self->config.durable == DURABLE_LATER)
            replica_note_sync_point (part);
    }
    part->follower.matched = seq;
    return true;
}

//  Notes the primary's commit index. The entries are applied once the actor has read its pending messages.
static void
s_learn_commit (partition_t *part, uint64_t commit)
{
    if (commit > part->follower.commit)
        part->follower.commit = commit;
    if (LEFT_OUT (apply_committed) && part->sequence > part->follower.commit)
        part->follower.commit = part->sequence;
}

//  ------------------------------------------------------------------------------------------------
//  NEW_EPOCH

//  Finds how much of the log equals the primary's. All replicas agree up to the primary's commit index. In a
//  new tenure, the entries beyond it may come from an earlier one, so the primary has to send them again.
//  They are kept meanwhile, because they may have been committed: a disk learns of commits late.
static void
s_find_match (partition_t *part, uint64_t primary_commit, bool is_new_tenure)
{
    uint64_t committed = sooner (primary_commit, part->sequence);
    uint64_t known = is_new_tenure ? part->commit : part->follower.matched;
    part->follower.matched = committed > known ? committed : known;
}

//  Entries beyond the start of a new tenure were never committed, because the new primary would have them. A
//  backup removes them only once per tenure, or a repeated NEW_EPOCH would remove entries of this tenure that
//  it has acknowledged (replication 7).
static bool
s_must_truncate (const partition_t *part, const new_epoch_msg_t *message)
{
    return (part->follower.tenure < message->tenure || LEFT_OUT (tenure_once))
           && message->tenure_start >= part->log.base;
}

//  Enters S_FOLLOWING, or repeats the answer if it is there already.
static void
s_follow (storage_t *self, partition_t *part, const new_epoch_msg_t *message, uint64_t now)
{
    replica_follower_t *follower = &part->follower;
    bool is_new_tenure = follower->tenure < message->tenure;
    //  A new primary has every committed entry, so this message cannot be right.
    if (is_new_tenure && s_must_truncate (part, message) && message->tenure_start < part->commit) {
        self->stats->peer_refused++;
        return;
    }
    replica_age (part, now); // The TTLs of entries that were loaded from disk count from now
    s_find_match (part, message->commit, is_new_tenure);
    if (s_must_truncate (part, message)) {
        assert (part->commit <= message->tenure_start); // I3: committed entries never change
        s_truncate (self, part, message->tenure_start);
        part->following->partial_seq = 0;
        buf_reset (&part->following->partial);
    }
    if (is_new_tenure)
        follower->tenure = message->tenure;
    follower->tenure_start = message->tenure_start;
    part->following->epoch = part->epoch;
    if (message->commit > follower->commit)
        follower->commit = message->commit;
    replica_apply (self, part, follower->commit, now);
    replica_share_position (self, part);
    replica_reply (self, part, PEER_MESSAGE (NEW_EPOCH_ACK, .last = replica_kept (self, part)));
}

void
replica_new_epoch (storage_t *self, partition_t *part, const new_epoch_msg_t *message, uint64_t now)
{
    assert (part->role == ROLE_BACKUP && message->tenure <= part->epoch); // The caller has checked both
    switch (s_state (part)) {
        case S_UNUSABLE:
            replica_decline (self, part, replica_is_unchecked (part) ? ZGRID_MISMATCH : ZGRID_UNAVAILABLE);
            break;
        case S_UNVERIFIED:
            break;
        case S_WAITING:
            if (log_check_may_follow (self, part, message))
                s_follow (self, part, message, now);
            break;
        case S_FOLLOWING:
            s_follow (self, part, message, now);
            break;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Entries

//  A follower that cannot apply its entries accepts at most twice as many bytes as the primary's log holds.
static bool
s_log_is_full (const storage_t *self, const partition_t *part)
{
    return oplog_size (&part->log) > 2 * self->config.log_bytes && part->log.count > 1
           && part->follower.matched == part->sequence;
}

//  A follower accepts entries only in order (replication 5, rule 2). It skips those that it has, and stops at
//  a gap. Every message is acknowledged at the end of the turn, so the primary learns what to resend.
void
replica_entries (storage_t *self, partition_t *part, const repl_msg_t *message)
{
    assert (part->role != ROLE_PRIMARY); // I2: only the primary writes to its own log
    bytes_t entries = message->entries;
    replica_touch (self, part);
    part->following->has_gap = message->first > part->follower.matched + 1;
    for (uint64_t at = 0; at < message->count; at++) {
        uint64_t seq = message->first + at;
        log_entry_t decoded;
        if (!log_entry_open (entries, &decoded)) {
            self->stats->peer_refused++;
            break;
        }
        if (seq > part->follower.matched + 1)
            break;
        if (seq == part->follower.matched + 1
            && (s_log_is_full (self, part) || !s_append (self, part, decoded.entry))) {
            replica_decline (self, part, ZGRID_NOMEM);
            break;
        }
        entries = bytes_of (entries.data + decoded.entry.size, entries.size - decoded.entry.size);
    }
    s_learn_commit (part, message->commit);
}

//  ------------------------------------------------------------------------------------------------
//  An entry that is too large for one message arrives in parts, which are collected in `partial`.

static void
s_discard_parts (replica_following_t *following)
{
    buf_clear (&following->partial);
    following->partial_seq = 0;
}

//  Adds a part if it is the next one. A part of another entry starts the collection again. Returns false if
//  memory runs out.
static bool
s_collect_part (replica_following_t *following, const repl_part_msg_t *message, uint64_t now)
{
    if (following->partial_seq != message->seq || following->partial_size != message->total) {
        buf_reset (&following->partial);
        following->partial_seq = message->seq;
        following->partial_size = message->total;
    }
    following->has_gap = message->offset > following->partial.size;
    if (following->partial.size == 0)
        following->partial_at = now;
    if (message->offset == following->partial.size)
        buf_add (&following->partial, message->bytes.data, message->bytes.size);
    return !following->partial.failed;
}

//  The parts can take many seconds over a long link, and the entry's TTLs have been running meanwhile.
static void
s_append_assembled (storage_t *self, partition_t *part)
{
    buf_t *entry = &part->following->partial;
    log_entry_t decoded;
    if (!log_entry_open (buf_bytes (entry), &decoded) || decoded.entry.size != entry->size) {
        self->stats->peer_refused++;
        return;
    }
    log_entry_age (entry->data, self->cluster.now - part->following->partial_at);
    prepared_log_use (self->pool.heap, &part->log, entry->size);
    if (!s_append (self, part, decoded.entry)) // The primary sends it again
        replica_decline (self, part, ZGRID_NOMEM);
}

//  Returns the bytes that a reference stands for, or none if this replica lacks them. The intent was
//  committed before the primary executed it, but this message may be the first to say so.
static bytes_t
s_resolve (storage_t *self, partition_t *part, const repl_part_msg_t *message)
{
    s_learn_commit (part, message->commit);
    (void) replica_apply (self, part, part->follower.commit, self->cluster.now);
    map_t *map = map_find (self, intent_map ());
    store_t *store = map ? map_store (map, (uint32_t) (part - self->partitions)) : nullptr;
    uint64_t hash = hash_key (&self->secret, message->intent);
    const entry_t *intent = store ? store_find (store, hash, message->intent).entry : nullptr;
    if (!intent)
        return bytes_of (nullptr, 0);
    const intent_reference_t reference = { message->intent, message->key, message->offset, message->size };
    return intent_reference_resolve (&reference, message->checksum, entry_value (intent));
}

//  A follower that runs out of memory discards all parts, and its next acknowledgement makes the primary
//  start again (replication 5, rule 12).
void
replica_part (storage_t *self, partition_t *part, const repl_part_msg_t *message)
{
    assert (part->role != ROLE_PRIMARY); // I2
    replica_following_t *following = part->following;
    replica_touch (self, part);
    following->has_gap = message->seq > part->follower.matched + 1;
    if (message->seq != part->follower.matched + 1)
        return;
    repl_part_msg_t resolved;
    if (message->is_reference) {
        resolved = *message;
        resolved.bytes = s_resolve (self, part, message);
        message = &resolved;
        following->has_gap = resolved.bytes.size == 0;
    }
    if (following->has_gap || message->bytes.size > message->total
        || message->offset > message->total - message->bytes.size)
        return;
    if (message->total > accepted_entry_max (self, LEFT_OUT (accepted_entry))) {
        replica_decline (self, part, ZGRID_NOMEM);
        return;
    }
    if (!s_collect_part (following, message, self->cluster.now)) {
        replica_decline (self, part, ZGRID_NOMEM);
        s_discard_parts (following);
        return;
    }
    slab_prepare (self->pool.heap, message->total, following->partial.size, true);
    if (following->partial.size < message->total)
        return;
    s_append_assembled (self, part);
    s_discard_parts (following);
    s_learn_commit (part, message->commit);
}

//  ------------------------------------------------------------------------------------------------
//  Acknowledgements

void
replica_send_ack (storage_t *self, partition_t *part)
{
    uint64_t kept = replica_kept (self, part);
    assert_costly (kept <= part->sequence); // I4: a follower has every entry that it acknowledges
    uint64_t bytes = part->following->partial_seq == kept + 1 ? part->following->partial.size : 0;
    //  Until NEW_EPOCH arrives, only committed entries are known to match this epoch's log. The primary would
    //  count the others if this message were overtaken by NEW_EPOCH_ACK.
    if (part->role == ROLE_BACKUP && !replica_follows_epoch (part) && !LEFT_OUT (repl_epoch)) {
        kept = sooner (kept, part->commit);
        bytes = 0;
    }
    if (!replica_reply (self, part,
                        PEER_MESSAGE (REPL_ACK, .snapshot = replica_learn_id (part), .last = kept,
                                      .bytes = bytes, .commit = part->commit,
                                      .has_gap = part->following->has_gap, .gap = 1)))
        return;
    part->following->ack_due = false;
    part->following->acked_at = self->cluster.now;
}
