//  held_replies: see held_replies.h.
//  SPDX-License-Identifier: MPL-2.0
#include "held_replies.h"

#include <sys/param.h>

#include "base/fault_rules.h"
#include "storage/maps/storage_state.h"
#include "monitoring/statistics/stats.h"

bool
replica_votes_alone (const storage_t *self)
{
    const read_quorum_t *quorum = &self->replies.quorum;
    if (self->cluster.alone || lease_is_endless (self->lease) || LEFT_OUT (read_quorum))
        return true;
    return quorum->voters_count == 1 && quorum->voters[0].id == self->cluster.self && quorum->standing
           && lease_standing (self->lease) == quorum->standing;
}

uint64_t
replica_next_question (storage_t *self, uint64_t now)
{
    read_quorum_t *quorum = &self->replies.quorum;
    uint64_t unused = LEFT_OUT (read_question) ? quorum->asked : quorum->asked + 1;
    uint64_t timed = LEFT_OUT (read_question) ? 1 : now << QUESTION_TIME_SHIFT;
    quorum->wanted = MAX (MAX (quorum->wanted, unused), timed);
    return quorum->wanted;
}

//  Writes the error for a record whose outcome will not become known here.
static void
s_replace (void *arg, const reply_dep_t *mark, buf_t *out)
{
    (void) arg;
    //  The next owner may still commit it, so it must not look refused. Within a session a retry with the
    //  same id returns the outcome
    if (mark->kind != REPLY_DEP_READ) {
        wire_reply_error (out, mark->id, ZGRID_MAYBE,
                          "the primary changed, or its disk stalled, before the write was committed");
        return;
    }
    meta_t meta = { .given = META_retry, .retry = 10 };
    wire_reply (out, mark->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
}

//  Sends the records of a waiting reply that are ready.
static void
s_send (storage_t *self, pending_reply_t *reply)
{
    bytes_t before[PENDING_REPLIES_FRAMES_MAX];
    size_t count = pending_replies_before (reply, before);
    buf_reset (&self->replies.body);
    bytes_t frame = pending_replies_build (reply, s_replace, self, &self->replies.body);
    if (frame.size) {
        unsigned tag = pending_replies_tag (reply)
                       | (pending_replies_is_partial (reply) ? STORAGE_PARTIAL : 0);
        self->cluster.port.release (self->cluster.port.arg, tag, before, count, &frame, 1,
                                    pending_replies_records (reply));
    } else if (self->replies.body.failed)
        self->stats->dropped++;
    if (self->replies.body.room > 1u << 20)
        buf_clear (&self->replies.body);
}

void
replica_release (storage_t *self, pending_reply_t *reply)
{
    s_send (self, reply);
    pending_replies_destroy (&self->replies.pending, reply);
}

//  Removes the oldest waiting record from the queue, and sets its state. A record that is committed may still
//  have to wait for the voters. needs_voters: it must, even if it has not asked them yet.
static void
s_settle (storage_t *self, waits_t *waits, pending_replies_state_t state, bool needs_voters)
{
    wait_t wait = waits->waits[waits->first];
    waits->first = (waits->first + 1) & (waits->room - 1);
    waits->count--;
    uint64_t question = pending_replies_question (wait.reply, wait.item);
    if (needs_voters && !question)
        question = replica_next_question (self, pending_replies_since (wait.reply));
    if (state == PENDING_REPLIES_DONE && question > self->replies.confirmed) {
        if (waits_reserve (&self->replies.unconfirmed, 1)) {
            waits_add (&self->replies.unconfirmed, question, wait.reply, wait.item);
            return;
        }
        state = PENDING_REPLIES_REPLACE;
    }
    if (pending_replies_settle (wait.reply, wait.item, state))
        replica_release (self, wait.reply);
    else if (pending_replies_is_due (wait.reply))
        self->replies.has_ready = true;
}

void
replica_send_ready_replies (storage_t *self)
{
    self->replies.has_ready = false;
    for (pending_reply_t *reply = self->replies.pending.first; reply; reply = pending_replies_next (reply))
        if (pending_replies_is_due (reply))
            s_send (self, reply);
}

void
replica_abandon (storage_t *self, partition_t *part)
{
    while (part->waits.count)
        s_settle (self, &part->waits, PENDING_REPLIES_REPLACE, false);
}

void
replica_late (storage_t *self, uint64_t now)
{
    for (pending_reply_t *reply = self->replies.pending.first, *next; reply; reply = next) {
        next = pending_replies_next (reply);
        uint64_t age = now > pending_replies_since (reply) ? now - pending_replies_since (reply) : 0;
        if (age < REPLICA_LATE)
            break; // The rest is newer
        if (age >= REPLICA_GIVE_UP)
            pending_replies_give_up (reply);
        bytes_t before[PENDING_REPLIES_FRAMES_MAX];
        //  A REQ client expects one message: with an envelope all records are sent together
        if (age >= REPLICA_GIVE_UP || pending_replies_before (reply, before) == 1)
            s_send (self, reply);
    }
}

void
replica_answer (storage_t *self, partition_t *part)
{
    //  A record may have counted on a backup that has been removed since, or be a lock's grant to a waiter.
    bool needs_voters = part->waits.count && part->role == ROLE_PRIMARY && part->primary.others_count == 0
                        && self->confirms_reads && !replica_votes_alone (self) && !LEFT_OUT (lone_commit);
    while (part->waits.count && part->waits.waits[part->waits.first].seq <= part->commit)
        s_settle (self, &part->waits, PENDING_REPLIES_DONE, needs_voters);
}

void
replica_confirm_reads (storage_t *self, uint64_t question)
{
    waits_t *waits = &self->replies.unconfirmed;
    if (question > self->replies.confirmed)
        self->replies.confirmed = question;
    while (waits->count && waits->waits[waits->first].seq <= question)
        s_settle (self, waits, PENDING_REPLIES_DONE, false);
}

void
replica_abandon_reads (storage_t *self)
{
    self->stats->withdrawn += self->replies.unconfirmed.count;
    while (self->replies.unconfirmed.count)
        s_settle (self, &self->replies.unconfirmed, PENDING_REPLIES_REPLACE, false);
}
