//  snapshot_sender: the primary's side of adding a copy: sends the table to the learner in chunks while
//  writes go on, and the log in parallel (replication 9). Chunks in flight are not stored but read again if
//  lost (snapshot_reader.h), so the memory needed does not depend on the partition's size. A chunk
//  counts as lost only when the learner reports a gap (replication 26).
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "data/backup_files/snapshot_chunk.h"
#include "storage/ap/ap_learner.h"
#include "storage/ap/ap_verify.h"
#include "storage/feeds/snapshot_reader.h"
#include "replica.h"

#define S_HEAD 128         // Upper bound for a message header
#define S_TRIES 4          // Timeouts in a row before a learner is given up
#define S_FULL_WINDOWS 4   // Migrations over one link that get a full window; more share that much
#define S_BACKOFF_MAX 4    // Limit of the exponential backoff
#define S_PUBLICATIONS 256 // In one log entry

struct sender {
    uint64_t id;
    snapshot_reader_t reader;
    uint64_t chunks_read, acked;                    // Number of chunks read, and acknowledged
    snapshot_reader_piece_t pieces[REPLICA_CHUNKS]; // Chunk n is at n % REPLICA_CHUNKS
    size_t on_way;                                  // Bytes in flight
    uint64_t credit; // Limit of on_way, set by the learner; one chunk is always allowed
    uint64_t again;  // The next chunk to resend; 0: none
    uint64_t sent_at, progress_at;
    uint64_t goal, goal_set_at; // See s_keeps_pace
    unsigned tries;             // Timeouts since the last acknowledgement
    uint64_t probes;            // The number of the last probe that followed the chunks
    uint64_t outdated_probes;   // Probes up to this number were sent before the last resend
    uint64_t pinged_at;         // See s_ping
    uint64_t migrations;        // How many may share its link, including itself
    uint64_t counted_version;   // The view in which they were counted
    uint64_t ap_bytes;          // The part of the migration's bytes that is in AP maps
    uint64_t ap_ask_at;         // When the learner is next asked what it lacks of them
    bool failed;                // The learner cannot continue
};

uint64_t
replica_snapshot_id (const partition_t *part)
{
    return part->leading->sender ? part->leading->sender->id : 0;
}

uint64_t
replica_snapshot_chunks (const partition_t *part)
{
    return part->leading->sender ? part->leading->sender->chunks_read : 0;
}

void
replica_snapshot_end (partition_t *part)
{
    if (part->leading->sender)
        snapshot_reader_end (&part->leading->sender->reader);
    mem_free (part->leading->sender);
    part->leading->sender = NULL;
    part->primary.snapshot = NULL;
}

void
replica_snapshot_woke (partition_t *part, uint64_t now)
{
    if (!part->leading->sender)
        return;
    part->leading->sender->progress_at = part->leading->sender->sent_at = now;
    part->copies->learner.progress_at = part->copies->learner.last_heard_at = now;
}

//  ------------------------------------------------------------------------------------------------
//  Chunks

//  Migrations for balance stop while migrations are paused.
static bool
s_paused (const storage_t *self, const partition_t *part)
{
    const view_t *view = self->cluster.view;
    if (!view->moves_paused || part->primary.others_count + 1u < view_copies (view))
        return false;
    for (unsigned at = 0; at <= part->primary.others_count; at++) {
        node_id_t id = at < part->primary.others_count ? part->copies->others[at].id : self->cluster.self;
        const member_t *member = view_member (view, id);
        if (!member || member->status != MEMBER_UP)
            return false;
    }
    return true;
}

//  A new epoch starts the snapshot again, so chunks would be wasted while the primary is dismissing its
//  standby, or is about to have a backup removed that has never answered in this epoch.
static bool
s_expects_new_epoch (const storage_t *self, const partition_t *part)
{
    bool has_just_begun = self->cluster.now - part->leading->move_at < 2 * self->config.silence;
    for (unsigned at = 0; has_just_begun && at < part->primary.others_count; at++)
        if (!copy_is_streaming (&part->copies->others[at]))
            return true;
    return part->standby && part->commit < part->sequence;
}

static bool
s_may_send (const storage_t *self, const partition_t *part)
{
    const storage_port_t *port = &self->cluster.port;
    return !s_expects_new_epoch (self, part) && !s_paused (self, part) && port->stream_room (port->arg) > 0;
}

//  Counts the migrations from this member and to the learner's, whichever storage actors run them.
static uint64_t
s_migrations (const storage_t *self, const partition_t *part)
{
    const view_t *view = self->cluster.view;
    sender_t *sender = part->leading->sender;
    if (sender->migrations && sender->counted_version == view->version)
        return sender->migrations;
    sender->counted_version = view->version;
    sender->migrations = 1;
    for (uint32_t id = 0; id < view->partitions; id++) {
        const part_t *row = &view->parts[id];
        sender->migrations += id != part->id && row->learner
                              && (row->learner == part->copies->learner.id
                                  || row->primary == self->cluster.self);
    }
    return sender->migrations;
}

//  The most bytes that one migration has in flight. Together they must fit into the rebalancer's queue, which
//  would otherwise drop chunks on a slow link.
static uint64_t
s_window (const storage_t *self, const partition_t *part)
{
    uint64_t chunks = (uint64_t) REPLICA_CHUNKS * S_FULL_WINDOWS / s_migrations (self, part);
    return self->config.move_bytes * (chunks ? sooner (chunks, REPLICA_CHUNKS) : 1);
}

//  Encodes a chunk without entries, so that they can be read straight into the message. Returns their offset.
static size_t
s_begin_chunk (const storage_t *self, const partition_t *part, uint64_t number, size_t size, buf_t *out)
{
    peer_head_t head = { self->cluster.view->cluster, self->cluster.self, part->copies->learner.id };
    //  s_stream patches the flags in place. CHUNK_HISTORY needs two bytes in MessagePack, so reserve them now
    unsigned flags = histories_were_used (&self->histories) ? CHUNK_HISTORY : 0;
    buf_reserve (out, S_HEAD + size);
    peer_begin (out, &head);
    peer_encode (out, PEER_MESSAGE (SNAP_CHUNK, .partition = part->id, .epoch = part->epoch,
                                    .snapshot = part->leading->sender->id, .index = number, .flags = flags));
    return out->size;
}

//  Fills in what precedes the entries (one byte of flags, the bin marker, a 32-bit size) and sends the chunk.
static void
s_stream (storage_t *self, partition_t *part, size_t entries_at, unsigned flags, buf_t *out, uint64_t now)
{
    const storage_port_t *port = &self->cluster.port;
    uint32_t size = htobe32 ((uint32_t) (out->size - entries_at));
    out->data[entries_at - sizeof size - 2] = (uint8_t) flags;
    memcpy (out->data + entries_at - sizeof size, &size, sizeof size);
    part->leading->sender->sent_at = now;
    port->stream (port->arg, part->copies->learner.id, part->copies->learner.actor, out);
}

//  False: nothing to send now.
static bool
s_send_next (storage_t *self, partition_t *part, uint64_t now)
{
    sender_t *sender = part->leading->sender;
    snapshot_reader_t *reader = &sender->reader;
    bool all_there = sender->acked == sender->chunks_read;
    if (reader->stage == SNAPSHOT_READER_AT_END || (reader->stage == SNAPSHOT_READER_AT_LAST && !all_there)
        || reader->stage == SNAPSHOT_READER_AT_DIFFERENCES || (reader->large_waits && reader->large.size))
        return false;
    const migration_info_t *move = &part->primary.move;
    uint64_t number = sender->chunks_read + 1,
             left = move->total > move->bytes ? move->total - move->bytes : 0;
    buf_t out = BUF_INIT;
    snapshot_reader_piece_t piece = { .flags = 0 };
    size_t size = left + S_HEAD < self->config.move_bytes ? left + S_HEAD : self->config.move_bytes;
    size_t entries_at = s_begin_chunk (self, part, number, reader->ranges.bits ? 0 : size, &out);
    if (!snapshot_reader_next (reader, self, part, &out, &piece, all_there, now)) {
        if (reader->tired)
            part->copies->learner.progress_at = now;
        buf_clear (&out);
        return false;
    }
    sender->pieces[number % REPLICA_CHUNKS] = piece;
    sender->chunks_read = number;
    sender->on_way += piece.bytes;
    part->primary.move.bytes += piece.bytes;
    part->primary.move.entries = reader->entries;
    s_stream (self, part, entries_at, piece.flags, &out, now);
    return true;
}

static void
s_send_again (storage_t *self, partition_t *part, uint64_t number, uint64_t now)
{
    sender_t *sender = part->leading->sender;
    const snapshot_reader_piece_t *piece = &sender->pieces[number % REPLICA_CHUNKS];
    buf_t out = BUF_INIT;
    size_t entries_at = s_begin_chunk (self, part, number, piece->bytes, &out);
    snapshot_reader_again (&sender->reader, self, part, &out, piece, now);
    if (out.failed) // Treat it as lost
        buf_clear (&out);
    else
        s_stream (self, part, entries_at, piece->flags, &out, now);
}

void
replica_snapshot_send (storage_t *self, partition_t *part, uint64_t now)
{
    sender_t *sender = part->leading->sender;
    if (sender->failed)
        return;
    //  Lost chunks first: the learner accepts nothing after a gap
    while (sender->again && sender->again <= sender->chunks_read && s_may_send (self, part))
        s_send_again (self, part, sender->again++, now);
    if (sender->again && sender->again <= sender->chunks_read)
        return;
    sender->again = 0;
    uint64_t limit = sooner (sender->credit, s_window (self, part));
    while (sender->chunks_read - sender->acked < REPLICA_CHUNKS
           && (sender->on_way == 0 || sender->on_way + self->config.move_bytes <= limit)
           && s_may_send (self, part))
        if (!s_send_next (self, part, now))
            break;
}

//  The probe takes the same way as the chunks, because on any other it could overtake them.
static void
s_probe (storage_t *self, partition_t *part, uint64_t now)
{
    const storage_port_t *port = &self->cluster.port;
    const copy_t *learner = &part->copies->learner;
    sender_t *sender = part->leading->sender;
    buf_t out = BUF_INIT;
    peer_begin (&out, &(peer_head_t) { self->cluster.view->cluster, self->cluster.self, learner->id });
    peer_encode (&out, PEER_MESSAGE (SNAP_PROBE, .partition = part->id, .epoch = part->epoch,
                                     .snapshot = sender->id, .number = ++sender->probes,
                                     .index = sender->chunks_read));
    sender->sent_at = now;
    if (out.failed)
        buf_clear (&out);
    else
        port->stream (port->arg, learner->id, learner->actor, &out);
}

//  A probe can wait behind chunks for seconds. One that names no chunk can take the log's connection instead,
//  so its answer tells a slow link from a silent learner.
static void
s_ping (storage_t *self, partition_t *part, uint64_t now)
{
    const copy_t *learner = &part->copies->learner;
    sender_t *sender = part->leading->sender;
    uint64_t interval = self->config.silence / 2;
    if (sender->acked < sender->chunks_read && now - learner->last_heard_at >= interval
        && now - sender->pinged_at >= interval
        && replica_post (self, part, learner->id, learner->actor,
                         PEER_MESSAGE (SNAP_PROBE, .snapshot = sender->id)))
        sender->pinged_at = now;
}

//  Sends a probe if chunks were not acknowledged in time, plus a millisecond per 64 KiB in flight.
static void
s_check_timeout (storage_t *self, partition_t *part, uint64_t now)
{
    sender_t *sender = part->leading->sender;
    unsigned doubled = sender->tries < S_BACKOFF_MAX ? sender->tries : S_BACKOFF_MAX;
    uint64_t patience = (self->config.resend << doubled) + (sender->on_way >> 16);
    if (sender->chunks_read == sender->acked || sender->again || now - sender->sent_at < patience
        || !s_may_send (self, part))
        return;
    sender->tries++;
    s_probe (self, part, now);
}

//  Several probes can report the same gap, and only the first may cause a resend.
void
replica_snapshot_gap (storage_t *self, partition_t *part, node_id_t from, const snap_probe_msg_t *gap,
                      uint64_t now)
{
    sender_t *sender = part->leading->sender;
    if (!sender || from != part->copies->learner.id || gap->snapshot != sender->id
        || part->primary.move.state != MOVE_SNAPSHOT || gap->number <= sender->outdated_probes
        || gap->index <= sender->acked || gap->index > sender->chunks_read)
        return;
    sender->outdated_probes = sender->probes;
    sender->again = gap->index;
    replica_snapshot_send (self, part, now);
}

//  ------------------------------------------------------------------------------------------------
//  Progress

static void
s_send_begin (storage_t *self, partition_t *part, sender_t *sender, uint64_t now)
{
    copy_t *copy = &part->copies->learner;
    if (replica_post (self, part, copy->id, copy->actor,
                      PEER_MESSAGE (SNAP_BEGIN, .snapshot = sender->id, .base = sender->reader.base,
                                    .tenure = part->tenure, .first = part->log.base + 1, .compares = 1)))
        sender->sent_at = now;
}

void
replica_log_publications (storage_t *self, partition_t *part, uint64_t now)
{
    if (part->role != ROLE_PRIMARY || !primary_logs_writes (&part->primary)
        || primary_is_sealed (&part->primary) || self->logs.halt >= HALT_FULL
        || part->sequence >= numbering_hard_limit (&self->cluster.view->numbering, part->epoch))
        return;
    const bytes_t none = bytes_of (NULL, 0);
    const last_publication_t *next = last_publications_next (&self->publications, part->id, now, NULL);
    size_t room = S_PUBLICATIONS * log_entry_size (none, sizeof next->key_hash, sizeof next->id);
    while (next && oplog_open (&part->log, room)) {
        buf_t *out = oplog_bytes (&part->log);
        size_t begin = log_entry_begin (out);
        for (unsigned count = 0; next && count < S_PUBLICATIONS; count++) {
            log_entry_change (out, CHANGE_PUBLICATION, bytes_str (""),
                              bytes_of (&next->key_hash, sizeof next->key_hash),
                              publication_id_bytes (&next->id), none, 0);
            next = last_publications_next (&self->publications, part->id, now, next);
        }
        log_entry_end (out, begin);
        oplog_close (&part->log);
        part->sequence++;
        replica_touch (self, part);
    }
}

static bool
s_begin (storage_t *self, partition_t *part, uint64_t now)
{
    sender_t *sender = mem_alloc_zero (1, sizeof (sender_t));
    if (!sender)
        return false;
    if (!primary_logs_writes (&part->primary))
        oplog_reset (&part->log, part->sequence);
    primary_set_state (&part->primary, PRIMARY_STREAMING);
    sender->id = ++self->replication->snapshots;
    sender->progress_at = now;
    snapshot_reader_begin (&sender->reader, part->sequence, self->config.move_bytes);
    part->leading->sender = sender;
    part->primary.snapshot = &sender->reader;
    part->primary.move.total = snapshot_reader_estimate (self, part);
    if (self->ap)
        ap_add_size (self->ap, part->id / self->config.actors, &(uint64_t) { 0 }, &part->primary.move.total);
    copy_t *copy = &part->copies->learner;
    copy->ack = copy->sent = part->sequence;
    copy->part = copy->part_sent = 0;
    copy->progress_at = copy->last_heard_at = now;
    replica_log_publications (self, part, now);
    return true;
}

void
replica_snapshot_begun (storage_t *self, partition_t *part, node_id_t from, const snap_begin_ack_msg_t *ack,
                        uint64_t now)
{
    sender_t *sender = part->leading->sender;
    if (!sender || from != part->copies->learner.id || ack->snapshot != sender->id
        || part->primary.move.state != MOVE_LEARNER)
        return;
    replica_move (self, part, MOVE_SNAPSHOT, now);
    sender->failed = ack->next && ack->next <= part->log.base; // It cannot go on from there
    if (ack->next) {                                           // It has an earlier copy: the log is enough
        part->copies->learner.ack = part->copies->learner.sent = ack->next - 1;
        sender->reader.stage = SNAPSHOT_READER_AT_END;
        replica_renew_times (self, part, ack->next, now);
        replica_move (self, part, MOVE_CATCHING_UP, now);
    } else if (ack->ranges)
        sender->failed = !snapshot_reader_compare (&sender->reader, self, part, ack->since, ack->ranges);
    sender->credit = ack->credit;
    part->copies->learner.progress_at = sender->progress_at = now;
    replica_touch (self, part);
    replica_snapshot_send (self, part, now);
}

//  A snapshot that has begun would keep the log from being trimmed, so it starts again afterward.
void
replica_snapshot_postpone (storage_t *self, partition_t *part, bool is_ending, uint64_t now)
{
    if (part->primary.move.state != MOVE_LEARNER)
        return;
    part->leading->snapshot_after = is_ending ? 0 : now + self->config.silence;
    if (!is_ending)
        replica_snapshot_end (part);
    else if (part->leading->sender)
        s_send_begin (self, part, part->leading->sender, now);
}

//  Updates the bytes in flight; a large entry is freed when all its parts have arrived.
static void
s_acknowledge (sender_t *sender, uint64_t index)
{
    bool large = false;
    while (sender->acked < index)
        sender->on_way -= sender->pieces[++sender->acked % REPLICA_CHUNKS].bytes;
    if (sender->again && sender->again <= index)
        sender->again = index + 1;
    for (uint64_t number = sender->acked + 1; number <= sender->chunks_read; number++)
        large = large || sender->pieces[number % REPLICA_CHUNKS].kind == SNAPSHOT_READER_LARGE;
    if (!large)
        snapshot_reader_forget_large (&sender->reader);
}

void
replica_snapshot_ack (storage_t *self, partition_t *part, node_id_t from, const snap_ack_msg_t *ack,
                      uint64_t now)
{
    sender_t *sender = part->leading->sender;
    if (!sender || from != part->copies->learner.id || ack->snapshot != sender->id
        || part->primary.move.state != MOVE_SNAPSHOT)
        return;
    part->copies->learner.last_heard_at = now;
    if (ack->status != ZGRID_OK) {
        sender->failed = true;
        return;
    }
    if (sender->failed || ack->index < sender->acked || ack->index > sender->chunks_read)
        return;
    sender->credit = ack->credit;
    if (ack->index > sender->acked) {
        s_acknowledge (sender, ack->index);
        sender->progress_at = sender->sent_at = now;
        sender->tries = 0;
    }
    //  Durability 22: each acknowledgement of the last sums says which ranges differ
    if (sender->reader.stage == SNAPSHOT_READER_AT_DIFFERENCES && ack->index == sender->chunks_read)
        sender->failed = !snapshot_reader_narrow (&sender->reader, ack->differ);
    replica_snapshot_send (self, part, now);
    //  The learner may catch up once it has every chunk (replication 9, rule 4).
    if (HOLDS (join_complete,
               sender->reader.stage == SNAPSHOT_READER_AT_END && sender->acked == sender->chunks_read)) {
        replica_move (self, part, MOVE_CATCHING_UP, now);
        replica_snapshot_tick (self, part, now);
    }
}

//  The time that the slowest supported link needs for this migration's chunks and those that may be ahead.
static uint64_t
s_transit_time (const storage_t *self, const partition_t *part)
{
    uint64_t others = (s_migrations (self, part) - 1) * s_window (self, part);
    return (part->leading->sender->on_way + others) / PEER_SLOWEST_LINK;
}

//  Waiting for pace, or for the end of a pause, is not a failure.
static bool
s_is_stuck (const storage_t *self, const partition_t *part, uint64_t now)
{
    const sender_t *sender = part->leading->sender;
    uint64_t silence = 2 * self->config.silence;
    if (part->primary.move.state == MOVE_JOINT) // Writes are waiting for it
        return now - part->copies->learner.progress_at > self->config.silence;
    if (part->primary.move.state == MOVE_LEARNER)
        return now - sender->progress_at > silence;
    bool answers = now - part->copies->learner.last_heard_at <= silence;
    if (answers && part->copies->learner.keeps) // With the last chunk its disk has to have all of them
        silence += REPLICA_SLOW_DISK;
    if (sender->tries >= S_TRIES)
        return now - sender->progress_at > silence + (answers ? s_transit_time (self, part) : 0);
    return now - part->copies->learner.progress_at > silence;
}

//  Under steady writes, a distant learner is always a round trip behind. It is close enough once it has
//  quickly reached what was committed a moment ago, because writes will then wait for it only briefly.
static bool
s_keeps_pace (const storage_t *self, partition_t *part, uint64_t now)
{
    sender_t *sender = part->leading->sender;
    uint64_t ack = part->copies->learner.ack;
    if (ack >= part->commit)
        return true;
    if (ack < sender->goal)
        return false;
    bool was_quick = sender->goal && now - sender->goal_set_at <= self->config.silence / 2;
    sender->goal = part->commit;
    sender->goal_set_at = now;
    return was_quick;
}

//  AP entries are not in the snapshot. Returns true once the learner has confirmed them (replication 11).
static bool
s_await_ap_entries (storage_t *self, partition_t *part, uint64_t now)
{
    if (!self->ap)
        return true;
    sender_t *sender = part->leading->sender;
    const uint32_t local = part->id / self->config.actors;
    const ap_learner_progress_t progress = ap_learner_progress (self->ap, local, now);
    sender->failed |= progress.has_failed;
    if (progress.active_at > part->copies->learner.progress_at)
        part->copies->learner.progress_at = progress.active_at;
    part->primary.move.bytes += progress.bytes - sender->ap_bytes;
    sender->ap_bytes = progress.bytes;
    if (!progress.is_complete && now >= sender->ap_ask_at) {
        sender->ap_ask_at = now + self->config.silence / 4;
        ap_learner_ask (self->ap, local);
    }
    return progress.is_complete;
}

void
replica_snapshot_tick (storage_t *self, partition_t *part, uint64_t now)
{
    //  Entries with small versions are being added, so no piece could be read again
    if (self->cluster.restoring > VIEW_EMPTIED && self->cluster.restoring != VIEW_AWAITS_RESTORE
        && !part->leading->sender)
        return;
    if (!part->leading->sender
        && (now < part->leading->snapshot_after || !replica_serves (self, part)
            || !s_begin (self, part, now)))
        return;
    sender_t *sender = part->leading->sender;
    copy_t *copy = &part->copies->learner;
    if (part->primary.move.state == MOVE_LEARNER && now - sender->sent_at >= self->config.resend)
        s_send_begin (self, part, sender, now);
    else if (part->primary.move.state == MOVE_SNAPSHOT) {
        s_ping (self, part, now);
        s_check_timeout (self, part, now);
        replica_snapshot_send (self, part, now);
    } else if (part->primary.move.state == MOVE_CATCHING_UP) {
        //  I6: a learner can equal its primary only if it has the whole snapshot.
        assert (sender->reader.stage == SNAPSHOT_READER_AT_END && sender->acked == sender->chunks_read);
        //  From now until the epoch ends, the learner counts for commits (replication 9, rule 4).
        bool ready = HOLDS (join_ap, s_await_ap_entries (self, part, now))
                     && HOLDS (join_committed, part->commit >= sender->reader.upto)
                     && s_keeps_pace (self, part, now);
        if (ready || LEFT_OUT (join_counts))
            replica_move (self, part, MOVE_JOINT, now);
    }
    //  A former primary may have committed the entries that this one has inherited, without telling it.
    bool has_all = copy->ack >= part->commit && HOLDS (join_inherited, copy->ack >= part->tenure_start);
    if (part->primary.move.state == MOVE_JOINT && (has_all || LEFT_OUT (join_counts)))
        replica_request (self, part, PEER_JOIN, copy->id, now);
    //  Its own disk takes nothing: then others that have a copy go on
    else if (sender->failed || !copy->up || s_is_stuck (self, part, now)
             || (self->logs.halt >= HALT_FULL && part->primary.others_count))
        replica_request (self, part, PEER_DROP_LEARNER, copy->id, now);
}
