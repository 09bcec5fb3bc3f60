//  replication: processes messages from other members, flushes at the end of each turn, and handles timeouts;
//  see replica.h and peer.def.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "storage/feeds/replica_feed.h"
#include "storage/ap/ap.h"
#include "storage/limits/memory_targets.h"
#include "storage/limits/storage_limits.h"
#include "storage/commit/barrier.h"
#include "storage/commit/held_replies.h"
#include "storage/commit/read_quorum.h"
#include "storage/commit/log_journal.h"
#include "storage/commit/replica_lock.h"
#include "monitoring/statistics/stats.h"
#include "contents_check.h"
#include "former_replicas.h"
#include "log_check.h"
#include "log_jump.h"
#include "replica.h"
#include "resync_base.h"
#include "verifier.h"

const size_t replication_state_size = sizeof (struct replication);
const size_t replica_copies_size = sizeof (struct replica_copies);
const size_t replica_journal_size = sizeof (struct replica_journal);
const size_t replica_leading_size = sizeof (struct replica_leading);
const size_t replica_following_size = sizeof (struct replica_following);
const size_t replica_recovery_size = sizeof (struct replica_recovery);

//  ------------------------------------------------------------------------------------------------
//  Incoming messages

#define S_BASE_MAX (UINT64_MAX - UINT32_MAX) // A log that starts later could run out of numbers

//  A follower accepts entries only from its own epoch (replication 5, rule 2). A backup must have answered
//  NEW_EPOCH, and a learner must have begun this snapshot.
static bool
s_accepts_entries (const partition_t *part, uint64_t epoch, uint64_t snapshot)
{
    if (part->role == ROLE_LEARNER)
        return epoch == part->epoch && snapshot != 0 && snapshot == replica_learn_id (part);
    return HOLDS (repl_epoch, epoch == part->epoch && part->following->epoch == epoch);
}

//  Processes a message from the primary, as backup or learner.
static void
s_from_primary (storage_t *self, partition_t *part, const peer_message_t *message, uint64_t now)
{
    uint64_t epoch = message->row.epoch;
    bool current = epoch == part->epoch;
    if (current)
        part->follower.heard_at = now;
    switch (message->type) {
        case PEER_NEW_EPOCH:
            //  A tenure is named after its first epoch. A later one would make this backup forget entries
            //  that it has acknowledged, and the primary would never send them again.
            if (message->new_epoch.tenure > epoch)
                self->stats->peer_refused++;
            else if (current && part->role == ROLE_BACKUP)
                replica_new_epoch (self, part, &message->new_epoch, now);
            return;
        case PEER_COMPARE:
            if (current && part->role == ROLE_BACKUP)
                log_check_on_compare (self, part, &message->compare.end);
            return;
        case PEER_REPL:
            if (s_accepts_entries (part, epoch, message->repl.snapshot))
                replica_entries (self, part, &message->repl);
            else if (current && replica_is_unchecked (part)) // A repeated start number has hidden the restart
                replica_decline (self, part, ZGRID_MISMATCH);
            return;
        case PEER_REPL_PART:
            if (s_accepts_entries (part, epoch, message->repl_part.snapshot))
                replica_part (self, part, &message->repl_part);
            return;
        case PEER_SNAP_BEGIN:
            if (message->snap_begin.base > S_BASE_MAX)
                self->stats->peer_refused++;
            else if (current && part->role == ROLE_LEARNER
                     && (resync_base_needs_only_log (part, &message->snap_begin)
                         || contents_check_allows_discard (self, part, now)))
                replica_learn_begin (self, part, &message->snap_begin, now);
            return;
        case PEER_SNAP_PROBE:
            if (current && part->role == ROLE_LEARNER)
                replica_learn_probe (self, part, &message->snap_probe, now);
            return;
        default:
            if (current && part->role == ROLE_LEARNER)
                replica_learn_chunk (self, part, &message->snap_chunk, now);
            else
                self->stats->peer_stale++;
            return;
    }
}

//  A SUSPECT member may not know that it has lost partitions, and can neither evict from those nor drop them.
//  It would keep asking until its other partitions were empty.
static void
s_on_evict (storage_t *self, partition_t *part, const copy_t *copy, const evict_msg_t *evict)
{
    if (copy->up)
        memory_targets_set (
            self, part,
            (room_t) { .entries = evict->has_entries ? evict->entries : UINT64_MAX, .bytes = evict->keep });
}

//  Processes a message from another copy, as primary.
static void
s_from_copy (storage_t *self, partition_t *part, node_id_t from, const peer_message_t *message, uint64_t now)
{
    copy_t *copy = primary_find_copy (part, from);
    if (!copy)
        return;
    if (message->type == PEER_REPL_ACK)
        replica_ack (self, part, copy, &message->repl_ack, now);
    else if (message->row.epoch != part->epoch || message->type == PEER_COMPARE_ACK)
        return;
    else if (message->type == PEER_NEW_EPOCH_ACK)
        replica_new_epoch_ack (self, part, copy, message->new_epoch_ack.last, now);
    else if (message->type == PEER_DECLINE)
        replica_on_decline (copy, &message->decline, now);
    else if (message->type == PEER_EVICT)
        s_on_evict (self, part, copy, &message->evict);
    else if (message->type == PEER_SNAP_BEGIN_ACK)
        replica_snapshot_begun (self, part, from, &message->snap_begin_ack, now);
    else if (message->type == PEER_SNAP_GAP)
        replica_snapshot_gap (self, part, from, &message->snap_probe, now);
    else
        replica_snapshot_ack (self, part, from, &message->snap_ack, now);
}

static bool
s_is_answer (peer_type_t type)
{
    return type == PEER_NEW_EPOCH_ACK || type == PEER_REPL_ACK || type == PEER_SNAP_BEGIN_ACK
           || type == PEER_SNAP_ACK || type == PEER_SNAP_GAP || type == PEER_DECLINE || type == PEER_EVICT
           || type == PEER_COMPARE_ACK;
}

static const char *
s_refuse (storage_t *self, const char *why)
{
    self->stats->peer_refused++;
    return why;
}

//  *relayed is set to a body that this one carries for this storage actor.
static const char *
s_receive (storage_t *self, bytes_t body, bytes_t *relayed, uint64_t now)
{
    peer_head_t head;
    mp_reader_t reader;
    uint64_t refused = self->stats->peer_refused;
    self->cluster.now = now;
    access_clock_time (&self->ages, now);
    if (!peer_open (body, &head, &reader))
        return s_refuse (self, "not a valid peer message");
    if (!self->cluster.view) { // Other members may get the first view sooner, and they repeat what is lost
        self->stats->peer_stale++;
        return NULL;
    }
    if (head.cluster != self->cluster.view->cluster)
        return s_refuse (self, "from another cluster");
    if (head.to != self->cluster.self)
        return s_refuse (self, "for another node");
    if (!view_member (self->cluster.view, head.from))
        return s_refuse (self, "from a non-member");
    uint32_t count;
    peer_type_t type;
    while ((type = peer_next (&reader, &count)) != PEER_NONE) {
        bool replicates = (type >= PEER_NEW_EPOCH && type <= PEER_DECLINE) || type == PEER_EVICT
                          || type == PEER_COMPARE || type == PEER_COMPARE_ACK || type == PEER_TAKE_OVER
                          || type == PEER_SNAP_PROBE || type == PEER_SNAP_GAP;
        if (!replicates && ap_handles (type) && self->ap) {
            if (ap_peer (self->ap, head.from, type, &reader, count, now))
                continue;
            return s_refuse (self, "invalid AP map message");
        }
        peer_message_t message;
        bool valid = peer_decode (&reader, type, count, &message);
        if (type == PEER_PROBE || type == PEER_PROBE_ACK || type == PEER_RELAY) {
            if (valid && link_monitor_receive (self, head.from, &message, relayed))
                continue;
            return s_refuse (self, "malformed probe or relayed message");
        }
        if (valid && (type == PEER_CONFIRM || type == PEER_CONFIRMED)
            && read_quorum_receive (self, head.from, &message))
            continue;
        if (valid && verifier_handles (type) && verifier_receive (self, head.from, &message, now))
            continue;
        if (valid && contents_check_handles (type) && contents_check_receive (self, head.from, &message, now))
            continue;
        partition_t *part = valid && replicates ? replica_find (self, message.row.partition) : NULL;
        if (!part)
            return s_refuse (self, "invalid message, or meant for another storage actor");
        bool answer = s_is_answer (type);
        if (answer && part->role == ROLE_PRIMARY)
            s_from_copy (self, part, head.from, &message, now);
        else if (answer && replica_is_candidate (part))
            log_check_on_answer (self, part, head.from, &message);
        else if (type == PEER_TAKE_OVER
                 || (type == PEER_COMPARE && (part->role == ROLE_NONE || part->role == ROLE_LEARNER)))
            former_replicas_on_request (self, part, head.from, &message);
        else if (!answer && (part->role == ROLE_BACKUP || part->role == ROLE_LEARNER)
                 && (head.from == part->primary_id || LEFT_OUT (repl_epoch)))
            s_from_primary (self, part, &message, now);
        else
            self->stats->peer_stale++;
    }
    if (count)
        return s_refuse (self, "truncated or invalid message");
    return self->stats->peer_refused == refused ? NULL : "invalid log entry or tenure";
}

const char *
storage_peer (storage_t *self, bytes_t body, uint64_t now)
{
    bytes_t relayed = bytes_of (NULL, 0), nested = relayed;
    const char *why = s_receive (self, body, &relayed, now);
    if (!why && relayed.size)
        why = s_receive (self, relayed, &nested, now);
    return nested.size ? s_refuse (self, "a relayed message was relayed again") : why;
}

//  ------------------------------------------------------------------------------------------------
//  End of the turn, and timeouts

#define S_TICK_MS 10 // While something is in progress

void
replica_clear (storage_t *self, partition_t *part)
{
    replica_snapshot_end (part);
    replica_learn_end (self, part);
    log_tail_end (self, part);
    oplog_clear (&part->log);
    dedup_clear (&part->sessions);
    lock_index_clear (&part->locked_keys);
    locks_clear (&part->locks);
    waits_clear (&part->waits);
    buf_clear (&part->following->partial);
}

//  A copy acknowledges what is on disk, once it is; meanwhile it answers now and then, so that others wait.
//  If its disk takes nothing, it declines, and they go on without it.
static bool
s_answers (const storage_t *self, const partition_t *part, uint64_t now)
{
    return self->logs.halt < HALT_FULL && replica_is (part, REPLICA_VERIFIED)
           && !replica_is (part, REPLICA_BROKEN)
           && (part->following->ack_due || replica_kept (self, part) == part->follower.matched
               || now - part->following->acked_at >= self->config.resend);
}

void
storage_flush (storage_t *self, uint64_t now)
{
    if (!self->cluster.flushes)
        return;
    uint32_t count = self->logs.dirty_count;
    self->logs.dirty_count = 0;
    self->logs.gather_until = 0;
    self->logs.gathered_much = false;
    if (count && self->replication->replicate_at > now + self->config.resend)
        self->replication->replicate_at = now + self->config.resend; // What is sent now may have to be resent
    for (uint32_t at = 0; at < count; at++) {
        partition_t *part = &self->partitions[self->logs.dirty[at]];
        part->dirty = false;
        replica_share_position (self, part);
    }
    if (self->config.durable && count)
        replica_write (self, self->logs.dirty, count);
    read_quorum_ask (self, now);
    if (self->cluster.alone)
        return;
    replica_apply_committed (self, self->logs.dirty, count, now);
    for (uint32_t at = 0; at < count; at++) {
        partition_t *part = &self->partitions[self->logs.dirty[at]];
        if (part->journal->blocks_trim)
            replica_learn_stop (self, part, now);
        part->journal->blocks_trim = false;
        if (part->role == ROLE_PRIMARY)
            replica_send (self, part, now);
        else if (part->role != ROLE_NONE && s_answers (self, part, now)) {
            replica_learn_synced (self, part, self->logs.synced);
            replica_send_ack (self, part);
        } else if (self->logs.halt >= HALT_FULL || replica_is (part, REPLICA_BROKEN))
            replica_decline (self, part, ZGRID_UNAVAILABLE);
    }
    for (uint32_t at = 0; at < self->replication->outbox_count; at++)
        if (self->replication->outboxes[at].body.size)
            link_monitor_send (self, at);
}

uint64_t
storage_flush_soon (storage_t *self, uint64_t now)
{
    if (self->replies.has_ready)
        replica_send_ready_replies (self);
    if (self->logs.dirty_count && self->cluster.flushes && !self->cluster.waits
        && !replica_feed_is_wanted (self) && !self->logs.gathered_much) {
        if (self->logs.gather_until == 0)
            self->logs.gather_until = now + REPLICA_GATHER_MS;
        if (now < self->logs.gather_until)
            return self->logs.gather_until;
    }
    storage_flush (self, now);
    return UINT64_MAX;
}

uint64_t
storage_replicates_at (const storage_t *self)
{
    return self->cluster.waits ? self->replication->replicate_at : UINT64_MAX;
}

//  Returns true if the candidate has become the primary.
static bool
s_tick_candidate (storage_t *self, partition_t *part, uint64_t now)
{
    if (!log_check_tick (self, part, now))
        return false;
    replica_apply_row (self, part, &self->cluster.view->parts[part->id], now);
    replica_share (self, part);
    return true;
}

uint64_t
storage_replicate (storage_t *self, uint64_t now)
{
    uint64_t locks = replica_lock_tick (self, now), barrier = barrier_tick (self, now);
    uint64_t ap = UINT64_MAX;
    if (self->ap) {
        ap = ap_tick (self->ap, now);
        replica_ap_review_alarm (self);
    }
    ap = ap < locks ? ap : locks;
    ap = ap < barrier ? ap : barrier;
    if (now >= self->replication->commit_waits.stalls_at) {
        commit_stalls_tick (self, now);
        log_range_tick (self, now);
    }
    ap = sooner (sooner (ap, verifier_tick (self, now)), read_quorum_tick (self, now));
    if (!self->cluster.waits && self->replies.pending.count) { // See replica_order_step
        replica_late (self, now);
        return ap < S_TICK_MS ? ap : S_TICK_MS;
    }
    if (!self->cluster.waits)
        return ap;
    if (now < self->replication->replicate_at) { // It visits every partition, so not in every turn
        uint64_t left = self->replication->replicate_at - now;
        return ap < left ? ap : left;
    }
    self->cluster.now = now;
    //  If this process was suspended, the silence of others means nothing
    bool paused = now - self->replication->replicated_at > self->config.silence / 2;
    bool stalled = paused
                   || (self->cluster.view
                       && now - self->replication->replicated_at > replica_suspect_silence (self) * 3 / 4);
    self->replication->replicated_at = now;
    //  Each round of commit indexes costs a sync, so all partitions write theirs together.
    bool notes_commits = self->config.member && now - self->replication->commits_noted_at >= REPLICA_IDLE / 2;
    bool busy = self->replies.pending.count != 0, has_new_primaries = false;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        //  Retry a role change that ran out of memory
        const part_t *row = self->cluster.view ? &self->cluster.view->parts[part->id] : NULL;
        if (row && row->epoch > part->epoch)
            replica_apply_row (self, part, row, now);
        for (unsigned at = 0; stalled && at < part->primary.others_count; at++)
            if (paused || !part->copies->others[at].up)
                part->copies->others[at].progress_at = part->copies->others[at].last_heard_at = now;
        if (paused)
            replica_snapshot_woke (part, now);
        if (replica_state_is_leftover (part->state))
            replica_tick_leftover (self, part, now);
        if (notes_commits && replica_write_commit (self, part))
            self->replication->commits_noted_at = now;
        if (replica_is_candidate (part)) {
            has_new_primaries = s_tick_candidate (self, part, now) || has_new_primaries;
            busy = true;
        } else if (part->role == ROLE_PRIMARY) {
            busy = log_jump_tick (self, part, now) || busy;
            busy = replica_tick (self, part, now) || busy;
        } else if (part->role != ROLE_NONE && part->follower.commit > part->commit)
            busy = !replica_apply (self, part, part->follower.commit, now) || busy;
    }
    if (has_new_primaries) // It visits every partition, so once must do for all of them
        limits_refresh (self);
    replica_late (self, now);
    link_monitor_tick (self, paused);
    busy = commit_waits_tick (self, paused) || busy;
    busy = log_check_review_alarm (self) || busy;
    //  A copy's silence is measured in these intervals
    uint64_t idle = self->config.silence / 8;
    uint64_t next = busy ? S_TICK_MS : idle > self->config.resend ? idle : self->config.resend;
    self->replication->replicate_at = now + next;
    return ap < next ? ap : next;
}

void
replication_close (storage_t *self)
{
    verifier_close (self);
    for (uint32_t local = 0; self->partitions && local < self->local_partitions; local++)
        replica_clear (self, &self->partitions[local]);
    if (self->partitions)
        waits_clear (&self->partitions[self->local_partitions].waits);
    waits_clear (&self->replies.unconfirmed);
    buf_clear (&self->replies.quorum.message);
    while (self->replies.pending.first)
        pending_replies_destroy (&self->replies.pending, self->replies.pending.first);
    for (uint32_t at = 0; at < self->replication->outbox_count; at++)
        buf_clear (&self->replication->outboxes[at].body);
    mem_free (self->replication->outboxes);
    buf_clear (&self->replication->link_message);
    mem_free (self->logs.dirty);
    mem_free (self->replies.marks);
    mem_free (self->replies.mark_waits);
    buf_clear (&self->replies.body);
    buf_clear (&self->logs.unsynced);
    buf_clear (&self->replication->settled);
    storage_cut_end (self);
    replica_lock_close (self);
    ap_destroy (&self->ap);
    buf_clear (&self->replication->ap_held);
    view_destroy (&self->cluster.view);
}

bool
replication_ask_for_room (storage_t *self, uint64_t now)
{
    return memory_targets_send (self, replica_reply, now);
}

uint64_t
replication_lock_backlog (const storage_t *storage)
{
    uint64_t largest = 0;
    for (uint32_t local = 0; storage->cluster.learning && local < storage->local_partitions; local++) {
        uint64_t bytes = replica_lock_backlog (&storage->partitions[local]);
        largest = bytes > largest ? bytes : largest;
    }
    return largest;
}
