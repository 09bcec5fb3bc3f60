//  pubsub_barrier: tells subscribers when all members know their subscriptions. A member processes
//  subscriptions in order. So this node subscribes to a token with its id and a counter at every other
//  member; the answer means that all earlier subscriptions are processed.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "base/text/text.h"
#include "pubsub_impl.h"

#define S_DIGITS 16
#define S_TOKEN_ROOM (3 * S_DIGITS + 2) // The kind, the member, the round, an announcing process and a zero

static bytes_t
s_token (const pubsub_t *self, char *text)
{
    int size = snprintf (text, S_TOKEN_ROOM, "s%016llx%016llx", (unsigned long long) self->config.node,
                         (unsigned long long) self->syncs.round);
    if (self->syncs.announces)
        size += snprintf (text + size, S_DIGITS + 1, "%016llx", (unsigned long long) self->tallies.process);
    return bytes_of (text, (size_t) size + 1);
}

static bool
s_read_number (bytes_t token, size_t field, uint64_t *number_p)
{
    const uint8_t *digits = token.data + 1 + field * S_DIGITS;
    *number_p = 0;
    for (size_t at = 0; at < S_DIGITS; at++) {
        int digit = text_hex_digit (digits[at]);
        if (digit < 0)
            return false;
        *number_p = *number_p << 4 | (uint64_t) digit;
    }
    return true;
}

void
pubsub_sync_read_token (pubsub_t *self, bytes_t token)
{
    uint64_t member, process;
    if (token.size == S_TOKEN_ROOM && s_read_number (token, 0, &member) && s_read_number (token, 2, &process))
        pubsub_senders_announced (self, member, process);
}

void
pubsub_sync (pubsub_t *self, bytes_t token)
{
    buf_t *next = &self->syncs.next;
    size_t before = next->size;
    uint16_t size = (uint16_t) token.size;
    if (self->syncs.waiting >= PUBSUB_SYNCS_MAX || next->failed)
        return; // The subscriber will retry
    buf_add (next, &size, sizeof size);
    buf_add (next, token.data, token.size);
    if (next->failed) {
        next->size = before;
        next->failed = false;
    } else
        self->syncs.waiting++;
}

uint64_t
pubsub_ended_rounds (const pubsub_t *self)
{
    return self->syncs.ended;
}

//  All members have answered.
static void
s_end (pubsub_t *self)
{
    pubsub_syncs_t *syncs = &self->syncs;
    const buf_t *now = &syncs->now;
    bytes_t body = bytes_of (WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE);
    pubsub_tally_report (self, TOPIC_HOP_LOCAL);
    syncs->ended = syncs->begun;
    for (size_t at = 0; at < now->size;) {
        uint16_t size;
        memcpy (&size, now->data + at, sizeof size);
        at += sizeof size;
        self->port.send (self->port.arg, bytes_of (now->data + at, size), body, true, false);
        at += size;
        syncs->waiting--;
    }
    if (syncs->round) {
        char text[S_TOKEN_ROOM];
        backlog_send (&self->backlog, s_token (self, text), false);
    }
    if (syncs->announces)
        self->announcement.is_pending = false;
    syncs->round = 0;
    buf_reset (&syncs->now);
    mem_free (syncs->missing);
    syncs->missing = NULL;
    syncs->missing_count = 0;
}

static void
s_drop (pubsub_syncs_t *syncs, uint32_t at)
{
    syncs->missing[at] = syncs->missing[--syncs->missing_count];
}

void
pubsub_synced (pubsub_t *self, bytes_t token, node_id_t node)
{
    pubsub_syncs_t *syncs = &self->syncs;
    char text[S_TOKEN_ROOM];
    if (!syncs->round || !bytes_equal (token, s_token (self, text)))
        return; // Of an earlier barrier
    for (uint32_t at = syncs->missing_count; at-- > 0;)
        if (syncs->missing[at] == node)
            s_drop (syncs, at);
    if (syncs->missing_count == 0)
        s_end (self);
}

void
pubsub_sync_view (pubsub_t *self)
{
    pubsub_syncs_t *syncs = &self->syncs;
    for (uint32_t at = syncs->missing_count; at-- > 0;) {
        bool stays = false;
        for (uint32_t other = 0; other < self->members_count && !stays; other++)
            stays = self->members[other] == syncs->missing[at];
        if (!stays)
            s_drop (syncs, at);
    }
    if (syncs->round && syncs->missing_count == 0)
        s_end (self);
}

void
pubsub_sync_turn (pubsub_t *self)
{
    pubsub_syncs_t *syncs = &self->syncs;
    char text[S_TOKEN_ROOM];
    //  A member drops its answer, like any other message, if its queue to this node is full.
    if (syncs->round && self->now >= syncs->asked_at + PUBSUB_SYNC_AGAIN_MS) {
        syncs->asked_at = self->now;
        backlog_send (&self->backlog, s_token (self, text), false);
        backlog_send (&self->backlog, s_token (self, text), true);
    }
    if (syncs->round || (syncs->next.size == 0 && !syncs->is_wanted && !self->announcement.is_pending))
        return;
    size_t size = self->members_count * sizeof (node_id_t);
    if (size && !(syncs->missing = mem_alloc (size)))
        return; // Retried in the next turn
    buf_t swap = syncs->now;
    syncs->now = syncs->next;
    syncs->next = swap;
    syncs->begun++;
    syncs->is_wanted = false;
    syncs->announces = self->announcement.is_pending;
    syncs->missing_count = self->members_count;
    if (self->members_count == 0) {
        s_end (self);
        return;
    }
    memcpy (syncs->missing, self->members, size);
    syncs->round = ++syncs->rounds;
    syncs->asked_at = self->now;
    backlog_send (&self->backlog, s_token (self, text), true);
}

void
pubsub_sync_clear (pubsub_t *self)
{
    mem_free (self->syncs.missing);
    buf_clear (&self->syncs.now);
    buf_clear (&self->syncs.next);
}
