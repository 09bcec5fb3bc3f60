//  primary: the sending side of replication. It sends log entries to the followers, processes their answers,
//  and has those removed that hold up commits. replica_advance commits what all backups have acknowledged.
//
//  The primary keeps a `copy_t` for each follower, with a state from data/partition/follower_state.h. A
//  backup starts each epoch as PROBING, and gets only NEW_EPOCH. Its answer says how much of the log it has,
//  and makes it STREAMING. Entries are then sent without waiting for acknowledgements, so that
//
//    copy.ack <= copy.sent <= the end of the log
//
//  A PROBING backup that declines is REFUSING until it accepts, or MISMATCHED for the rest of the epoch if
//  its log differs. A STREAMING one that declines for any reason is STRUGGLING until it makes progress.
//
//  A learner gets entries from the start of its snapshot on (snapshot_sender.c).
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent_reference.h"
#include "protocol/feature.h"
#include "replica.h"

//  This leaves time for a quarantine, which is the better remedy if the backup's whole member is stuck.
#define S_STALL_MAX_MS (UINT64_C (2) * REPLICA_SLOW_DISK)

static bool
s_is_learner (const partition_t *part, const copy_t *copy)
{
    return copy == &part->copies->learner;
}

//  ------------------------------------------------------------------------------------------------
//  Sending

static void
s_send_entries (storage_t *self, partition_t *part, copy_t *copy, uint32_t count, bytes_t slice)
{
    uint64_t snapshot = s_is_learner (part, copy) ? replica_snapshot_id (part) : 0;
    replica_post (self, part, copy->id, copy->actor,
                  PEER_MESSAGE (REPL, .snapshot = snapshot, .first = copy->sent + 1, .count = count,
                                .commit = part->commit, .entries = slice));
}

static bool
s_send_part (storage_t *self, partition_t *part, copy_t *copy, bytes_t entry, size_t size)
{
    uint64_t snapshot = s_is_learner (part, copy) ? replica_snapshot_id (part) : 0;
    return replica_post (self, part, copy->id, copy->actor,
                         PEER_MESSAGE (REPL_PART, .snapshot = snapshot, .seq = copy->sent + 1,
                                       .offset = copy->part_sent, .total = entry.size, .commit = part->commit,
                                       .bytes = bytes_of (entry.data + copy->part_sent, size)));
}

static bool
s_send_reference (storage_t *self, partition_t *part, copy_t *copy, bytes_t entry,
                  const intent_reference_t *reference)
{
    uint64_t checksum = hash_bytes (bytes_of (entry.data + reference->offset, reference->size));
    return replica_post (self, part, copy->id, copy->actor,
                         PEER_MESSAGE (REPL_PART, .seq = copy->sent + 1, .offset = reference->offset,
                                       .total = entry.size, .commit = part->commit, .is_reference = true,
                                       .intent = reference->intent, .key = reference->key,
                                       .size = reference->size, .checksum = checksum));
}

//  A learner may lack the intent. A backup that could not resolve a reference reports a gap, and the entry is
//  then resent without any.
static bool
s_may_refer (const storage_t *self, const partition_t *part, const copy_t *copy)
{
    return !s_is_learner (part, copy) && (copy->sent >= copy->in_full_upto || LEFT_OUT (parts_in_full))
           && self->cluster.view->level >= FEATURE_INTENT_REFERENCES && !LEFT_OUT (parts_reference);
}

//  Sends the next bytes of a large entry, or a reference that stands for them. Returns their number, or 0 if
//  memory is short.
static size_t
s_send_next_part (storage_t *self, partition_t *part, copy_t *copy, bytes_t entry)
{
    size_t size = sooner (entry.size - copy->part_sent, REPLICA_MESSAGE_MAX);
    intent_reference_t reference;
    if (s_may_refer (self, part, copy) && intent_reference_find (entry, copy->part_sent, size, &reference)) {
        if (reference.offset == copy->part_sent)
            return s_send_reference (self, part, copy, entry, &reference) ? reference.size : 0;
        size = reference.offset - copy->part_sent;
    }
    return s_send_part (self, part, copy, entry, size) ? size : 0;
}

//  Sends a large entry in parts, a few ahead of acknowledgements. False: continue after the next one.
static bool
s_send_parts (storage_t *self, partition_t *part, copy_t *copy, bytes_t entry)
{
    //  A replica that ran out of memory has discarded parts that it had acknowledged. `part` still counts
    //  them, so that one that fails again and again makes no progress and is dropped.
    uint64_t held = LEFT_OUT (part_withdrawn) ? copy->part : sooner (copy->part_held, copy->part);
    uint64_t acknowledged = copy->sent == copy->ack ? sooner (held, entry.size) : 0;
    if (copy->part_sent < acknowledged)
        copy->part_sent = acknowledged;
    while (copy->part_sent < entry.size
           && copy->part_sent - acknowledged < REPLICA_PARTS * REPLICA_MESSAGE_MAX) {
        size_t size = s_send_next_part (self, part, copy, entry);
        if (size == 0)
            return false;
        copy->part_sent += size;
    }
    return copy->part_sent == entry.size;
}

//  Sends all new entries. If none can be sent and `even_empty` is set, it sends a message without data, which
//  carries the commit position and lets the replica notice a gap.
static void
s_send_to (storage_t *self, partition_t *part, copy_t *copy, bool even_empty, uint64_t now)
{
    if (copy->sent < part->log.base) // Already trimmed: the copy has it, or can never catch up
        copy->sent = copy->ack;
    if (copy->sent < part->log.base)
        return;
    uint64_t last = oplog_last (&part->log), sent = copy->sent, part_sent = copy->part_sent;
    while (copy->sent < last) {
        bytes_t slice;
        uint32_t count = oplog_slice (&part->log, copy->sent + 1, REPLICA_MESSAGE_MAX, &slice);
        if (slice.size > REPLICA_MESSAGE_MAX) {
            if (!s_send_parts (self, part, copy, slice))
                break;
        } else
            s_send_entries (self, part, copy, count, slice);
        copy->sent += count;
        copy->part_sent = 0;
    }
    bool any = copy->sent != sent || copy->part_sent != part_sent;
    if (!any && even_empty) {
        s_send_entries (self, part, copy, 0, bytes_of (NULL, 0));
        if (copy->sent < last)
            s_send_part (self, part, copy, oplog_entry (&part->log, copy->sent + 1), 0);
    }
    if (any || even_empty) {
        copy->sent_at = now;
        copy->commit_sent = part->commit;
    }
}

static void
s_send_new_epoch (storage_t *self, partition_t *part, copy_t *copy, uint64_t now)
{
    if (replica_post (self, part, copy->id, copy->actor,
                      PEER_MESSAGE (NEW_EPOCH, .tenure = part->tenure, .tenure_start = part->tenure_start,
                                    .commit = part->commit)))
        copy->sent_at = now;
}

void
replica_send (storage_t *self, partition_t *part, uint64_t now)
{
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        copy_t *copy = &part->copies->others[at];
        if (copy_is_streaming (copy)) {
            if (copy->sent == copy->ack && copy->part_sent == 0 && copy->ack >= part->log.base)
                copy->progress_at = now; // It had everything until now
            s_send_to (self, part, copy, false, now);
        } else if (copy->sent_at == 0)
            s_send_new_epoch (self, part, copy, now);
    }
    if (primary_feeds_learner (&part->primary))
        s_send_to (self, part, &part->copies->learner, false, now);
}

//  ------------------------------------------------------------------------------------------------
//  Acknowledgements

//  A backup cannot follow if it needs entries that the log has dropped, or if its own log starts at a jump
//  that this one lacks (replication 14, rule 12). The answer of a backup with committed entries beyond this
//  log is ignored instead, because it may have their only copy.
void
replica_new_epoch_ack (storage_t *self, partition_t *part, copy_t *copy, uint64_t last, uint64_t now)
{
    bool cannot_follow = last < part->log.base || replica_is_jump (self, last, part->sequence);
    if (s_is_learner (part, copy) || copy->state == FOLLOWER_MISMATCHED
        || (last > part->sequence && !cannot_follow))
        return;
    copy->last_heard_at = now;
    if (copy_is_streaming (copy)) // The answer is a duplicate
        return;
    copy_handle (copy, cannot_follow ? FOLLOWER_DECLINED : FOLLOWER_ACCEPTED_EPOCH);
    if (cannot_follow)
        return;
    assert (copy->state == FOLLOWER_STREAMING);
    copy->ack = copy->sent = last;
    copy->part = copy->part_sent = 0;
    copy->progress_at = now;
    replica_touch (self, part);
    replica_advance (self, part, now);
}

void
replica_on_decline (copy_t *copy, const decline_msg_t *decline, uint64_t now)
{
    copy->declined_at = now;
    copy_handle (copy, decline->status == ZGRID_MISMATCH ? FOLLOWER_FOUND_MISMATCH : FOLLOWER_DECLINED);
}

//  An acknowledgement counts only if it is from this epoch, and from a backup that knows where the tenure
//  began (replication 5, rule 5). A learner's must be for the present snapshot.
static bool
s_ack_counts (const partition_t *part, const copy_t *copy, const repl_ack_msg_t *ack)
{
    if (!HOLDS (ack_epoch, ack->epoch == part->epoch) || ack->last > part->sequence)
        return false;
    if (s_is_learner (part, copy))
        return primary_feeds_learner (&part->primary) && ack->snapshot == replica_snapshot_id (part);
    return HOLDS (ack_epoch, copy_is_streaming (copy));
}

//  Acknowledgements can be reordered, so positions only grow. Returns true if one has. Within a large entry,
//  `part` is the highest offset acknowledged, and `part_held` the latest, which can be lower.
static bool
s_record_positions (copy_t *copy, const repl_ack_msg_t *ack)
{
    bool has_grown = ack->last > copy->ack || (ack->last == copy->ack && ack->bytes > copy->part);
    if (has_grown)
        copy->part = ack->bytes;
    if (ack->last >= copy->ack)
        copy->part_held = ack->bytes;
    if (ack->last > copy->ack) {
        copy->ack = ack->last;
        if (copy->sent < ack->last) {
            copy->sent = ack->last;
            copy->part_sent = 0;
        }
    }
    if (ack->commit > copy->commit_has)
        copy->commit_has = ack->commit;
    return has_grown;
}

void
replica_ack (storage_t *self, partition_t *part, copy_t *copy, const repl_ack_msg_t *ack, uint64_t now)
{
    if (!s_ack_counts (part, copy, ack))
        return;
    copy->last_heard_at = now;
    copy->has_gap = ack->gap != 0;
    bool has_grown = s_record_positions (copy, ack);
    if (has_grown)
        copy->progress_at = now;
    if (copy->state == FOLLOWER_STRUGGLING && (has_grown || ack->last == part->sequence))
        copy_handle (copy, FOLLOWER_PROGRESSED);
    if (copy->sent < part->sequence)
        replica_touch (self, part);
    replica_advance (self, part, now);
}

//  ------------------------------------------------------------------------------------------------
//  Timeouts

//  Extra time for a follower to handle the data in flight: a millisecond per 64 KiB. The link monitor allows
//  for the time that the data spends on a slow link.
static uint64_t
s_patience (const partition_t *part)
{
    return oplog_size (&part->log) >> 16;
}

//  True if it is time for a message to a copy that has every entry. Messages that are due soon are sent with
//  the first one, so that one member gets them together.
static bool
s_idle_due (storage_t *self, const partition_t *part, const copy_t *copy, uint64_t now)
{
    uint64_t passed = now - copy->sent_at;
    if (copy->commit_has < part->commit || !copy->up)
        return passed >= self->config.resend;
    if (passed >= REPLICA_IDLE)
        self->replication->idle_at = now;
    return passed >= REPLICA_IDLE * 3 / 4 && now - self->replication->idle_at <= REPLICA_IDLE / 4;
}

//  Every message that is still queued behind a lost one reports the same gap. A resend for each report would
//  keep a slow link full of duplicates, so the queue has to drain first. It may also hold an earlier resend.
static bool
s_is_gap_confirmed (storage_t *self, copy_t *copy)
{
    if (!copy->has_gap)
        copy->gap_mark = 0;
    return copy->has_gap && link_monitor_has_drained (self, copy->id, copy->actor, &copy->gap_mark);
}

//  Resends lost entries, and returns true if something is in progress. A late acknowledgement does not prove
//  a loss, and duplicates would slow a congested link down further (replication 5, rule 11).
static bool
s_tick_copy (storage_t *self, partition_t *part, copy_t *copy, uint64_t now)
{
    uint64_t resend = self->config.resend;
    if (!copy_is_streaming (copy) && !s_is_learner (part, copy)) {
        if (now - copy->sent_at >= resend)
            s_send_new_epoch (self, part, copy, now);
        return true;
    }
    bool behind = copy->ack < part->sequence;
    if (!behind)
        copy->progress_at = now;
    uint64_t timeout = resend + s_patience (part);
    bool is_late = behind && now - copy->sent_at >= timeout;
    bool is_lost = behind && now - copy->resent_at >= timeout && s_is_gap_confirmed (self, copy);
    if (is_lost) {
        copy->sent = copy->ack;
        copy->part_sent = 0;
        copy->in_full_upto = part->sequence;
        copy->has_gap = false;
        copy->gap_mark = 0;
        copy->resent_at = now;
    }
    if (is_lost || is_late
        || (copy->commit_sent < part->commit ? now - copy->sent_at >= resend / 2
                                             : s_idle_due (self, part, copy, now)))
        s_send_to (self, part, copy, true, now);
    return behind || copy->commit_has < part->commit;
}

//  A backup with a data directory may have to sync before it acknowledges, which can be slow (durability 6).
static bool
s_is_stuck (const copy_t *copy, uint64_t silence, uint64_t now)
{
    return now - copy->progress_at > (copy->keeps ? silence + REPLICA_SLOW_DISK : silence);
}

//  An idle backup is heard only once a second. A SUSPECT one gets less time.
static bool
s_is_silent (const storage_t *self, const partition_t *part, const copy_t *copy, uint64_t now)
{
    uint64_t limit = copy->up ? self->config.silence + 2 * REPLICA_IDLE : replica_suspect_silence (self);
    return now - copy->last_heard_at > limit + s_patience (part);
}

//  A member that is suspected of being slow still makes progress. Its backup stays in sync until it is
//  replaced or holds up a commit.
static bool
s_is_too_slow (const storage_t *self, const partition_t *part, const copy_t *copy)
{
    return !copy->up && part->commit < part->sequence
           && member_is_slow (view_member (self->cluster.view, copy->id));
}

//  Only a primary with a lease may ask for the removal of a backup (replication 5, rule 7).
void
replica_check_backup (storage_t *self, partition_t *part, const copy_t *copy, uint64_t now)
{
    uint64_t silence = self->config.silence + s_patience (part);
    bool is_silent = s_is_silent (self, part, copy, now);
    bool is_link_busy = false;
    if (copy->up && (is_silent || now - copy->progress_at > silence / 2))
        is_link_busy = link_monitor_doubt (self, copy->id, copy->actor);
    bool is_late = !is_link_busy && (is_silent || s_is_stuck (copy, silence, now));
    bool is_stalled = copy->stall.stalled >= S_STALL_MAX_MS && !LEFT_OUT (backup_stall);
    bool must_go = is_late || is_stalled || s_is_too_slow (self, part, copy)
                   || copy->state == FOLLOWER_MISMATCHED;
    if (!must_go || !replica_lease (self, now))
        return;
    //  If its own answers show that it cannot follow, the coordinator needs no second member's report.
    //  One that has stopped saying so may have recovered, while this member's own links have failed.
    bool is_outdated = copy->state == FOLLOWER_STRUGGLING && now - copy->declined_at > silence / 2;
    bool is_proven = (follower_state_has_declined (copy->state) && !is_outdated) || is_stalled;
    replica_request (self, part, is_proven ? PEER_DROP_REPLICA : PEER_RECONF, copy->id, now);
}

bool
replica_tick (storage_t *self, partition_t *part, uint64_t now)
{
    bool busy = false;
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        copy_t *copy = &part->copies->others[at];
        busy = s_tick_copy (self, part, copy, now) || busy;
        replica_check_backup (self, part, copy, now);
    }
    if (primary_feeds_learner (&part->primary))
        s_tick_copy (self, part, &part->copies->learner, now);
    if (part->copies->learner.id)
        replica_snapshot_tick (self, part, now);
    busy = replica_handover_tick (self, part, now) || part->copies->learner.id || busy;
    //  The standby is the backup whose removal left the primary alone. It can still be promoted, so nothing
    //  may commit until the coordinator has ruled that out.
    if (part->standby && part->commit < part->sequence) {
        replica_request (self, part, PEER_COMMIT_ALONE, self->cluster.view->parts[part->id].standby, now);
        busy = true;
    }
    replica_advance (self, part, now);
    return busy || part->waits.count;
}
