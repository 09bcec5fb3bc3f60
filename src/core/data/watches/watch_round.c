//  watch_round: see watch_round.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_round.h"

#include <stdlib.h>

#include "base/fault_rules.h"
#include "base/mem.h"

#define S_AWAITED UINT64_MAX // The target of a partition that has not answered
#define S_PAUSE_MAX_MS 64

static void
s_stop (watch_round_t *self)
{
    mem_free (self->targets);
    self->targets = NULL;
    self->began = 0;
    buf_clear (&self->unfinished);
}

void
watch_round_clear (watch_round_t *self)
{
    s_stop (self);
    buf_clear (&self->last.unfinished);
    *self = (watch_round_t) { 0 };
}

void
watch_round_want (watch_round_t *self, uint64_t after)
{
    if (after >= self->began && after >= self->last.began && after > self->wanted_after)
        self->wanted_after = after;
}

bool
watch_round_begin (watch_round_t *self, const watch_cursor_t *cursor, uint64_t clock)
{
    self->targets = mem_alloc (cursor->count * sizeof *self->targets);
    if (!self->targets)
        return false;
    for (uint32_t at = 0; at < cursor->count; at++)
        self->targets[at] = S_AWAITED;
    self->began = clock;
    self->wanted_after = 0;
    return true;
}

bool
watch_round_awaits (const watch_round_t *self, uint32_t at)
{
    return self->began && self->targets[at] == S_AWAITED;
}

static void
s_raise (uint64_t *target, uint64_t seq)
{
    *target = seq > *target ? seq : *target;
}

void
watch_round_note_reply (watch_round_t *self, const watch_cursor_t *cursor, uint64_t round,
                        const uint16_t *spans, uint32_t count, bytes_t items)
{
    bool is_answer = round && round == self->began;
    for (uint32_t at = 0; is_answer && at < count; at++)
        self->targets[spans[at]] = 0;
    for (watch_item_t item; watch_item_next (&items, &item);) {
        if (item.transaction) // It may be the part that the last round has missed
            self->retry_at = self->pause = 0;
        if (!self->began)
            continue;
        uint64_t *target = &self->targets[item.span.partition - cursor->first];
        if (is_answer && item.kind == WATCH_ITEM_UNFINISHED)
            buf_add (&self->unfinished, &item.version, sizeof item.version);
        else if (is_answer && item.kind >= WATCH_ITEM_RETRY && item.kind <= WATCH_ITEM_TOO_MANY)
            *target = S_AWAITED;
        else if (is_answer && !LEFT_OUT (follow_frontier))
            s_raise (target, item.kind == WATCH_ITEM_FRONTIER ? item.version : item.span.seq);
        if (item.flags & WATCH_IS_POSTPONED && item.version <= *target)
            s_raise (target, item.span.batch_end);
    }
}

bool
watch_round_try_end (watch_round_t *self, const watch_cursor_t *cursor, uint64_t now)
{
    if (!self->began)
        return false;
    for (uint32_t at = 0; at < cursor->count; at++)
        if (cursor->spans[at].seq < self->targets[at])
            return false;
    if (self->unfinished.failed) { // The list is incomplete, so the round must be repeated
        s_raise (&self->wanted_after, self->began);
        s_stop (self);
        return false;
    }
    size_t count = self->unfinished.size / sizeof (uint64_t);
    if (count > 1)
        qsort (self->unfinished.data, count, sizeof (uint64_t), bytes_compare8);
    buf_clear (&self->last.unfinished);
    self->last = (watch_round_result_t) { self->began, self->unfinished };
    self->unfinished = (buf_t) BUF_INIT;
    s_stop (self);
    //  A transaction may end without any change that would wake the reader, so rounds are simply repeated.
    self->pause = count ? sooner (2 * self->pause + 2, S_PAUSE_MAX_MS) : 0;
    self->retry_at = now + self->pause;
    return true;
}

bool
watch_round_lists (const watch_round_result_t *self, uint64_t transaction)
{
    size_t count = self->unfinished.size / sizeof transaction;
    return count && bsearch (&transaction, self->unfinished.data, count, sizeof transaction, bytes_compare8);
}
