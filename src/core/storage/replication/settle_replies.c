//  settle_replies: decides, after a message has been executed, whether its replies may be sent.
//
//  Each reply has a *mark*, which names the log entry that it depends on. A reply to a write waits until its
//  entry is committed, and a reply to a read until everything that it saw is (replication 5, rule 4, and 6).
//
//  A read must also prove that no other member has become the primary. By default it waits for the voters
//  (read_quorum.h), and with cluster.read=lease it trusts a read lease that is valid *after* the lookup.
//  Without that lease the voters are not answering, and the read is *late*: it waits for a new, empty log
//  entry, which a backup that has taken over would not acknowledge.
//
//  A write has that proof from its backups. At a lone replica, it waits for the voters too.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/commit/barrier.h"
#include "storage/commit/held_replies.h"
#include "storage/commit/read_quorum.h"
#include "monitoring/statistics/stats.h"
#include "protocol/slot.h"
#include "replica.h"

//  Makes a read wait for a new log entry if a backup may have taken over. Such a backup would not acknowledge
//  it. The reads of one message share that entry. Returns false if the read cannot be answered.
static bool
s_confirm_read (storage_t *self, reply_dep_t *mark, uint64_t now)
{
    partition_t *part = &self->partitions[mark->partition];
    if (!replica_lease (self, now))
        return false;
    if (HOLDS (read_confirm, replica_reads_locally (self, part, now)))
        return true;
    if (part->leading->confirmed_message != self->replication->late_messages) {
        bool commits = replica_serves (self, part) && primary_logs_writes (&part->primary) && !self->logs.halt
                       && !barrier_is_holding (part) && !replica_full (self, part);
        if (!commits || !replica_append (self, part, NULL))
            return false;
        part->leading->confirmed_message = self->replication->late_messages;
    }
    mark->seq = part->sequence;
    mark->confirms = false;
    assert (mark->seq > part->commit); // I2: only an acknowledgement from after the lookup confirms the read
    return true;
}

//  Handles a message whose reads cannot rely on the read lease. Each is confirmed, or replaced with TRYAGAIN.
static void
s_settle_late_reads (storage_t *self, buf_t *out, uint64_t now)
{
    buf_t *body = &self->replies.body;
    meta_t meta = { .given = META_retry, .retry = 50 };
    self->replication->late_messages++;
    buf_reset (body);
    size_t at = 0;
    for (uint32_t index = 0; index < self->replies.mark_count; index++) {
        reply_dep_t *mark = &self->replies.marks[index];
        buf_add (body, out->data + at, mark->offset - at);
        at = mark->end;
        size_t begin = body->size;
        if (mark->kind == REPLY_DEP_READ && !s_confirm_read (self, mark, now)) {
            wire_reply (body, mark->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
            mark->seq = 0;
            mark->confirms = false;
            self->stats->withdrawn++;
        } else
            buf_add (body, out->data + mark->offset, mark->end - mark->offset);
        mark->offset = (uint32_t) begin;
        mark->end = (uint32_t) body->size;
    }
    buf_add (body, out->data + at, out->size - at);
    out->failed = out->failed || body->failed;
    if (!out->failed) {
        buf_t other = *out;
        *out = *body;
        *body = other;
    }
}

bool
storage_answers (storage_t *self, mp_reader_t records, uint64_t now)
{
    request_t request;
    self->cluster.now = now;
    if (self->ap || (self->confirms_reads && !replica_votes_alone (self)))
        return false;
    while (wire_next_request (&records, &request) == WIRE_RECORD) {
        if (request.op == OP_WITH)
            continue;
        uint32_t id = slot_partition (slot_of_key (request.key), self->config.partitions);
        const partition_t *part = &self->partitions[id / self->config.actors];
        if (!replica_serves (self, part) || !replica_reads_locally (self, part, now)
            || !HOLDS (call_committed, part->commit == part->sequence) || op_info (request.op)->writes)
            return false;
    }
    return true;
}

bool
storage_reads_locally (storage_t *self, uint32_t partition, uint64_t now)
{
    return replica_reads_locally (self, replica_find (self, partition), now);
}

uint64_t
storage_held_bytes (const storage_t *self)
{
    return self->replies.pending.bytes;
}

bool
storage_has_unsent (const storage_t *self)
{
    return self->cluster.flushes && (self->logs.dirty_count > 0 || read_quorum_must_ask (self));
}

bool
storage_settle_call (storage_t *self, request_batch_t *batch, buf_t *out, uint64_t now)
{
    return storage_settle (self, batch, out, now) == STORAGE_SEND || LEFT_OUT (call_committed);
}

storage_verdict_t
storage_settle (storage_t *self, request_batch_t *batch, buf_t *out, uint64_t now)
{
    if ((!self->cluster.waits && !self->logs.orders_steps) || out->failed)
        return STORAGE_SEND;
    if (self->replies.marks_lost) { // The dependencies of its records are unknown
        buf_clear (out);
        out->failed = true;
        return STORAGE_SEND;
    }
    if (LEFT_OUT (lease_after))
        now = batch->moment.now;
    if (!replica_read_lease (self, now))
        s_settle_late_reads (self, out, now);
    if (self->cluster.port.enqueue)
        replica_enqueue_lazy_steps (self);
    bool any = false, asks = false;
    bool has_votes = batch->vote && read_quorum_is_reached_by (self, batch->vote);
    for (uint32_t index = 0; index < self->replies.mark_count; index++) {
        reply_dep_t *mark = &self->replies.marks[index];
        partition_t *part = &self->partitions[mark->partition];
        if (mark->seq > part->commit && part->primary.others_count == 0)
            replica_advance (self, part, now); // A single copy commits under its lease
        //  A lone replica may have been replaced since the vote, and have executed writes that will be lost.
        if (has_votes && mark->kind == REPLY_DEP_READ && HOLDS (lone_vote, part->primary.others_count))
            mark->confirms = false;
        mark->confirms = mark->confirms && (asks || !replica_votes_alone (self));
        asks = asks || mark->confirms;
        self->replies.mark_waits[index] = mark->seq > part->commit || mark->confirms;
        any = any || self->replies.mark_waits[index];
    }
    self->replies.question = asks ? replica_next_question (self, now) : 0;
    return any ? STORAGE_WAIT : STORAGE_SEND;
}

bool
storage_hold (storage_t *self, request_batch_t *batch, unsigned tag, const bytes_t *before,
              size_t before_count, const buf_t *out, uint64_t now)
{
    pending_reply_t *reply = before_count > PENDING_REPLIES_FRAMES_MAX || out->failed
                                 ? NULL
                                 : pending_replies_new (&self->replies.pending, tag, before, before_count,
                                                        out, self->replies.marks, self->replies.mark_count,
                                                        self->replies.mark_waits, batch->records, now);
    if (!reply)
        return false;
    self->stats->held++;
    pending_replies_set_question (reply, self->replies.question);
    if (batch->split) {
        pending_replies_split (reply);
        self->replies.has_ready = true;
    }
    uint32_t item = 0;
    for (uint32_t index = 0; index < self->replies.mark_count; index++) {
        if (!self->replies.mark_waits[index])
            continue;
        const reply_dep_t *mark = &self->replies.marks[index];
        partition_t *part = &self->partitions[mark->partition];
        bool is_committed = mark->confirms && mark->seq <= part->commit;
        waits_t *waits = is_committed ? &self->replies.unconfirmed : &part->waits;
        if (waits_reserve (waits, 1))
            waits_add (waits, is_committed ? self->replies.question : mark->seq, reply, item);
        else if (pending_replies_settle (reply, item, PENDING_REPLIES_REPLACE)) // It was the last item
            replica_release (self, reply);
        item++;
    }
    return true;
}
