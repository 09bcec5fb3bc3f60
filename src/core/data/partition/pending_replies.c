//  pending_replies: see pending_replies.h.
//  SPDX-License-Identifier: MPL-2.0
#include "pending_replies.h"

#include <assert.h>

#include "base/mem.h"
#include "protocol/wire.h"

typedef struct {
    reply_dep_t mark;
    pending_replies_state_t state;
} s_item_t;

struct pending_reply {
    pending_reply_t *next, *previous;
    size_t bytes; // Size of this allocation
    uint64_t since;
    uint64_t records;
    uint64_t question;
    unsigned tag;
    uint32_t item_count, waiting;
    uint32_t body_size;
    uint32_t before_count;
    bool split; // See pending_replies_split
    bool ready; // A record may have become ready since the last build
    bool given_up;
    bool begun; // Partly sent, including the records that did not wait
    uint32_t before_sizes[PENDING_REPLIES_FRAMES_MAX];
    s_item_t items[]; // Followed by the envelope frames and the body
};

static uint8_t *
s_frames (const pending_reply_t *self)
{
    return (uint8_t *) (uintptr_t) (self->items + self->item_count);
}

static uint8_t *
s_body (const pending_reply_t *self)
{
    uint8_t *at = s_frames (self);
    for (uint32_t frame = 0; frame < self->before_count; frame++)
        at += self->before_sizes[frame];
    return at;
}

pending_reply_t *
pending_replies_new (pending_replies_t *list, unsigned tag, const bytes_t *before, size_t before_count,
                     const buf_t *body, const reply_dep_t *marks, uint32_t mark_count, const bool *waits,
                     uint64_t records, uint64_t now)
{
    assert (before_count <= PENDING_REPLIES_FRAMES_MAX);
    uint32_t items = 0;
    size_t frames = 0;
    for (uint32_t at = 0; at < mark_count; at++)
        items += waits[at];
    for (size_t at = 0; at < before_count; at++)
        frames += before[at].size;
    size_t size = sizeof (pending_reply_t) + items * sizeof (s_item_t) + frames + body->size;
    pending_reply_t *self = mem_alloc (size);
    if (!self)
        return NULL;
    *self = (pending_reply_t) { .bytes = size,
                                .since = now,
                                .records = records,
                                .tag = tag,
                                .item_count = items,
                                .waiting = items,
                                .body_size = (uint32_t) body->size,
                                .before_count = (uint32_t) before_count,
                                .previous = list->last };
    uint32_t item = 0;
    for (uint32_t at = 0; at < mark_count; at++)
        if (waits[at])
            self->items[item++] = (s_item_t) { marks[at], PENDING_REPLIES_WAITS };
    uint8_t *to = s_frames (self);
    for (size_t at = 0; at < before_count; at++) {
        self->before_sizes[at] = (uint32_t) before[at].size;
        if (before[at].size)
            memcpy (to, before[at].data, before[at].size);
        to += before[at].size;
    }
    memcpy (to, body->data, body->size);
    *(list->last ? &list->last->next : &list->first) = self;
    list->last = self;
    list->count++;
    list->bytes += size;
    return self;
}

void
pending_replies_destroy (pending_replies_t *list, pending_reply_t *self)
{
    *(self->previous ? &self->previous->next : &list->first) = self->next;
    *(self->next ? &self->next->previous : &list->last) = self->previous;
    list->count--;
    list->bytes -= self->bytes;
    mem_free (self);
}

void
waits_clear (waits_t *self)
{
    mem_free (self->waits);
    *self = (waits_t) { .waits = NULL };
}

bool
waits_reserve (waits_t *self, uint32_t more)
{
    uint32_t room = self->room ? self->room : 16;
    while (room < self->count + more)
        room *= 2;
    if (room == self->room)
        return true;
    wait_t *waits = mem_alloc (room * sizeof (wait_t));
    if (!waits)
        return false;
    for (uint32_t at = 0; at < self->count; at++)
        waits[at] = self->waits[(self->first + at) & (self->room - 1)];
    mem_free (self->waits);
    self->waits = waits;
    self->room = room;
    self->first = 0;
    return true;
}

void
waits_add (waits_t *self, uint64_t seq, pending_reply_t *reply, uint32_t item)
{
    assert (self->count < self->room);
    if (self->count) {
        uint64_t newest = self->waits[(self->first + self->count - 1) & (self->room - 1)].seq;
        seq = seq < newest ? newest : seq;
    }
    self->waits[(self->first + self->count++) & (self->room - 1)] = (wait_t) { seq, reply, item };
}

bool
pending_replies_settle (pending_reply_t *self, uint32_t item, pending_replies_state_t state)
{
    assert (self->waiting && state != PENDING_REPLIES_WAITS);
    if (self->items[item].state == PENDING_REPLIES_WAITS)
        self->items[item].state = state;
    self->ready = true;
    return --self->waiting == 0;
}

void
pending_replies_set_question (pending_reply_t *self, uint64_t question)
{
    self->question = question;
}

uint64_t
pending_replies_question (const pending_reply_t *self, uint32_t item)
{
    return self->items[item].mark.confirms ? self->question : 0;
}

void
pending_replies_split (pending_reply_t *self)
{
    self->split = self->ready = true;
}

bool
pending_replies_is_due (const pending_reply_t *self)
{
    return self->split && self->ready;
}

bool
pending_replies_is_partial (const pending_reply_t *self)
{
    return self->waiting && !self->given_up;
}

void
pending_replies_give_up (pending_reply_t *self)
{
    self->given_up = true;
    for (uint32_t item = 0; item < self->item_count; item++)
        if (self->items[item].state == PENDING_REPLIES_WAITS)
            self->items[item].state = PENDING_REPLIES_REPLACE;
}

uint64_t
pending_replies_since (const pending_reply_t *self)
{
    return self->since;
}

pending_reply_t *
pending_replies_next (const pending_reply_t *self)
{
    return self->next;
}

static bool
s_is_all_done (const pending_reply_t *self)
{
    uint32_t item = 0;
    while (item < self->item_count && self->items[item].state == PENDING_REPLIES_DONE)
        item++;
    return item == self->item_count;
}

bytes_t
pending_replies_build (pending_reply_t *self, pending_replies_replace_fn *replace, void *arg, buf_t *out)
{
    const uint8_t *body = s_body (self);
    self->ready = false;
    if (!self->begun && s_is_all_done (self)) { // The usual case needs no copy of a body that may be huge
        for (uint32_t item = 0; item < self->item_count; item++)
            self->items[item].state = PENDING_REPLIES_SENT;
        self->begun = true;
        return bytes_of (body, self->body_size);
    }
    wire_begin (out);
    uint32_t at = WIRE_SIGNATURE_SIZE;
    for (uint32_t item = 0; item < self->item_count; item++) {
        s_item_t *it = &self->items[item];
        if (!self->begun)
            buf_add (out, body + at, it->mark.offset - at);
        at = it->mark.end;
        if (it->state == PENDING_REPLIES_DONE)
            buf_add (out, body + it->mark.offset, it->mark.end - it->mark.offset);
        else if (it->state == PENDING_REPLIES_REPLACE)
            replace (arg, &it->mark, out);
        if (it->state != PENDING_REPLIES_WAITS)
            it->state = PENDING_REPLIES_SENT;
    }
    if (!self->begun)
        buf_add (out, body + at, self->body_size - at);
    self->begun = true;
    return out->size > WIRE_SIGNATURE_SIZE && !out->failed ? buf_bytes (out) : bytes_of (NULL, 0);
}

size_t
pending_replies_before (const pending_reply_t *self, bytes_t *frames)
{
    const uint8_t *at = s_frames (self);
    for (uint32_t frame = 0; frame < self->before_count; frame++) {
        frames[frame] = bytes_of (at, self->before_sizes[frame]);
        at += self->before_sizes[frame];
    }
    return self->before_count;
}

unsigned
pending_replies_tag (const pending_reply_t *self)
{
    return self->tag;
}

uint64_t
pending_replies_records (const pending_reply_t *self)
{
    return self->records;
}
