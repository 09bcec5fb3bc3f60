//  commit_gate: see commit_gate.h.
//  SPDX-License-Identifier: MPL-2.0
#include "commit_gate.h"

#include <stdlib.h>

#include "base/fault_rules.h"
#include "base/mem.h"

typedef enum {
    S_OFF,
    S_AWAITS_ROUND,
    S_AWAITS_TRANSACTIONS, // Those that its first round has listed
    S_AWAITS_PARTS         // Those that had arrived by then
} s_barrier_state_t;

typedef struct {
    s_barrier_state_t state;
    uint64_t after;     // Its first round must begin later than this
    buf_t transactions; // As u64
    uint64_t parts;     // The parts with lower numbers must be ready
} s_barrier_t;

struct commit_gate {
    held_commits_t held;
    watch_parts_t ready;
    uint32_t ready_changes;
    size_t ready_bytes;
    uint64_t added, readied, taken; // Numbers of parts
    uint64_t last_arrival, last_round;
    s_barrier_t closing; // It ends the open commit
    s_barrier_t syncing;
    uint64_t synced_at; // The client is synced once it has taken this many parts; UINT64_MAX: not known yet
    bool lacks_pieces;  // An owned table is being read
    unsigned flags;     // Those of the client's cursor (watch_resume_t)
    uint32_t first, count; // The partitions
    buf_t overtaken;       // As in the cursor that it began with
    uint64_t *delivered;   // For each span, the last entry that the client has. NULL while nothing is held
};

static void
s_start_barrier (s_barrier_t *barrier, uint64_t after)
{
    buf_clear (&barrier->transactions);
    *barrier = (s_barrier_t) { .state = after ? S_AWAITS_ROUND : S_OFF, .after = after };
}

static const watch_overtaken_t *
s_overtaken (const commit_gate_t *self, size_t *count)
{
    *count = self->overtaken.size / sizeof (watch_overtaken_t);
    return (const watch_overtaken_t *) (const void *) self->overtaken.data;
}

commit_gate_t *
commit_gate_new (const hash_secret_t *secret, watch_cursor_t *cursor, watch_resume_t *resume, uint64_t clock)
{
    commit_gate_t *self = mem_alloc (sizeof *self);
    if (!self)
        return NULL;
    *self = (commit_gate_t) { .last_arrival = clock,
                              .synced_at = UINT64_MAX,
                              .flags = resume->flags,
                              .first = cursor->first,
                              .count = cursor->count,
                              .overtaken = resume->overtaken };
    resume->overtaken = (buf_t) BUF_INIT;
    held_commits_init (&self->held, secret);
    TAILQ_INIT (&self->ready);
    s_start_barrier (&self->closing, self->flags & WATCH_RESUME_OPEN ? clock : 0);
    size_t count;
    const watch_overtaken_t *entries = s_overtaken (self, &count);
    for (size_t at = 0; at < count; at++) {
        watch_span_t *span = watch_cursor_span (cursor, entries[at].partition);
        span->seen = entries[at].seq > span->seen ? entries[at].seq : span->seen;
    }
    return self;
}

void
commit_gate_destroy (commit_gate_t **self_p)
{
    commit_gate_t *self = *self_p;
    if (!self)
        return;
    held_commits_give_up (&self->held, &self->ready);
    for (watch_part_t *part = TAILQ_FIRST (&self->ready), *next; part; part = next) {
        next = TAILQ_NEXT (part, link);
        mem_free (part);
    }
    buf_clear (&self->closing.transactions);
    buf_clear (&self->syncing.transactions);
    buf_clear (&self->overtaken);
    mem_free (self->delivered);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Making parts ready

static bool
s_is_open (const commit_gate_t *self)
{
    return self->closing.state != S_OFF || self->lacks_pieces;
}

static void
s_make_ready (commit_gate_t *self, watch_part_t *part, bool is_last)
{
    part->ends = is_last && !s_is_open (self);
    TAILQ_INSERT_TAIL (&self->ready, part, link);
    self->ready_changes += part->count;
    self->ready_bytes += part->items.size;
    self->readied++;
}

static void
s_make_all_ready (commit_gate_t *self, watch_parts_t *parts)
{
    for (watch_part_t *part; (part = TAILQ_FIRST (parts));) {
        TAILQ_REMOVE (parts, part, link);
        s_make_ready (self, part, TAILQ_EMPTY (parts));
    }
}

//  Passes on everything that is held, in a commit that ends only after all transactions in it are complete.
static void
s_open_commit (commit_gate_t *self)
{
    watch_parts_t parts = TAILQ_HEAD_INITIALIZER (parts);
    s_start_barrier (&self->closing, self->last_arrival);
    held_commits_give_up (&self->held, &parts);
    s_make_all_ready (self, &parts);
}

void
commit_gate_shrink (commit_gate_t *self, size_t bytes)
{
    if (self->held.bytes > bytes)
        s_open_commit (self);
}

static void
s_release (commit_gate_t *self)
{
    watch_parts_t parts = TAILQ_HEAD_INITIALIZER (parts);
    while (held_commits_release (&self->held, &parts))
        s_make_all_ready (self, &parts);
}

static int
s_compare_overtaken (const void *one_p, const void *other_p)
{
    const watch_overtaken_t *one = one_p, *other = other_p;
    if (one->partition != other->partition)
        return one->partition < other->partition ? -1 : 1;
    return (one->seq > other->seq) - (one->seq < other->seq);
}

//  True if the client got this part before the watch was resumed.
static bool
s_was_delivered (const commit_gate_t *self, const watch_part_t *part)
{
    const watch_overtaken_t wanted = { .seq = part->seq, .partition = part->before.partition };
    size_t count, low = 0;
    const watch_overtaken_t *entries = s_overtaken (self, &count);
    for (size_t high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (s_compare_overtaken (&entries[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == count || entries[low].partition != wanted.partition || LEFT_OUT (follow_once))
        return false;
    return entries[low].seq != wanted.seq || low + 1 == count
           || entries[low + 1].partition != wanted.partition;
}

static watch_part_t *
s_copy_part (commit_gate_t *self, const watch_part_t *model)
{
    watch_part_t *part = mem_alloc (sizeof *part + model->items.size);
    if (!part)
        return NULL;
    *part = *model;
    part->number = self->added++;
    if (model->items.size)
        part->items.data = memcpy (part + 1, model->items.data, model->items.size);
    return part;
}

static bool
s_hold (commit_gate_t *self, watch_part_t *part)
{
    if (!self->delivered)
        self->delivered = mem_alloc_zero (self->count, sizeof *self->delivered);
    if (!held_commits_add (&self->held, part) || !self->delivered)
        return false;
    s_release (self);
    if (self->held.count > COMMIT_GATE_PARTS_MAX || self->held.bytes > COMMIT_GATE_BYTES_MAX)
        s_open_commit (self);
    return true;
}

bool
commit_gate_add (commit_gate_t *self, const watch_part_t *model)
{
    if (s_was_delivered (self, model))
        return true;
    watch_part_t *part = s_copy_part (self, model);
    if (!part)
        return false;
    self->last_arrival = part->arrival > self->last_arrival ? part->arrival : self->last_arrival;
    bool has_conflict = held_commits_conflict (&self->held, part);
    if (part->flags & WATCH_IS_LIVE || (part->flags & WATCH_IS_PIECE && has_conflict))
        s_open_commit (self);
    else if (part->transaction || has_conflict)
        return s_hold (self, part);
    if (part->flags & WATCH_IS_PIECE)
        self->lacks_pieces = !part->is_last_piece;
    s_make_ready (self, part, true);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Rounds and barriers

static bool
s_advance_barrier (const commit_gate_t *self, s_barrier_t *barrier, const watch_round_result_t *round)
{
    buf_t *waiting = &barrier->transactions;
    if (barrier->state == S_AWAITS_ROUND && round->began > barrier->after) {
        buf_add (waiting, round->unfinished.data, round->unfinished.size);
        barrier->state = S_AWAITS_TRANSACTIONS;
    }
    if (barrier->state != S_AWAITS_TRANSACTIONS || waiting->failed)
        return !waiting->failed;
    uint64_t *names = (uint64_t *) (void *) waiting->data;
    size_t left = 0;
    for (size_t at = 0; at < waiting->size / sizeof *names; at++)
        if (watch_round_lists (round, names[at]))
            names[left++] = names[at];
    waiting->size = left * sizeof *names;
    if (left == 0) {
        barrier->state = S_AWAITS_PARTS;
        barrier->parts = self->added;
    }
    return true;
}

static bool
s_has_passed (const commit_gate_t *self, const s_barrier_t *barrier, bool waits_for_held)
{
    const watch_part_t *oldest = waits_for_held ? TAILQ_FIRST (&self->held.parts) : NULL;
    return barrier->state == S_AWAITS_PARTS && (!oldest || oldest->number >= barrier->parts);
}

bool
commit_gate_settle (commit_gate_t *self, const watch_round_result_t *round)
{
    if (round && (round->began > self->last_round || LEFT_OUT (follow_later_round))) {
        self->last_round = round->began;
        held_commits_complete (&self->held, round);
        s_release (self);
        if (!s_advance_barrier (self, &self->closing, round)
            || !s_advance_barrier (self, &self->syncing, round))
            return false;
        //  Only a collision of hashes can make complete commits wait for each other.
        if (self->held.count && TAILQ_EMPTY (&self->held.incomplete))
            s_open_commit (self);
    }
    if (s_has_passed (self, &self->closing, !LEFT_OUT (follow_open))) {
        watch_part_t *end = s_copy_part (self, &(watch_part_t) { .count = 0 });
        if (!end)
            return false;
        s_start_barrier (&self->closing, 0);
        s_make_ready (self, end, true);
    }
    if (!s_is_open (self) && s_has_passed (self, &self->syncing, !LEFT_OUT (follow_sync))) {
        s_start_barrier (&self->syncing, 0);
        self->synced_at = self->readied;
    }
    return true;
}

static uint64_t
s_round_for_barrier (const s_barrier_t *barrier)
{
    return barrier->state == S_AWAITS_ROUND || barrier->state == S_AWAITS_TRANSACTIONS ? barrier->after : 0;
}

uint64_t
commit_gate_wanted_round (const commit_gate_t *self)
{
    const uint64_t needs[] = { held_commits_newest_incomplete (&self->held),
                               s_round_for_barrier (&self->closing), s_round_for_barrier (&self->syncing) };
    uint64_t after = 0;
    for (size_t at = 0; at < sizeof needs / sizeof needs[0]; at++)
        after = needs[at] > after ? needs[at] : after;
    return after && self->last_round > after ? self->last_round : after;
}

void
commit_gate_sync (commit_gate_t *self, uint64_t clock)
{
    s_start_barrier (&self->syncing, clock);
    self->synced_at = UINT64_MAX;
}

//  ------------------------------------------------------------------------------------------------
//  The client's side

const watch_part_t *
commit_gate_peek (const commit_gate_t *self)
{
    return TAILQ_FIRST (&self->ready);
}

//  False for the parts that are not all of their log entry. No held part precedes those.
static bool
s_is_whole_entry (const watch_part_t *part)
{
    return part->count && !(part->flags & WATCH_IS_LIVE)
           && (!(part->flags & WATCH_IS_PIECE) || part->is_last_piece);
}

void
commit_gate_pop (commit_gate_t *self)
{
    watch_part_t *part = TAILQ_FIRST (&self->ready);
    TAILQ_REMOVE (&self->ready, part, link);
    self->ready_changes -= part->count;
    self->ready_bytes -= part->items.size;
    self->taken++;
    if (part->ends)
        self->flags &= ~(WATCH_RESUME_OPEN | WATCH_RESUME_SNAPSHOT);
    else
        self->flags |= WATCH_RESUME_OPEN;
    if (self->delivered && s_is_whole_entry (part)) {
        uint64_t *last = &self->delivered[part->before.partition - self->first];
        *last = part->seq > *last ? part->seq : *last;
    }
    mem_free (part);
    if (TAILQ_EMPTY (&self->ready) && self->held.count == 0) {
        mem_free (self->delivered);
        self->delivered = NULL;
    }
}

commit_gate_state_t
commit_gate_state (const commit_gate_t *self)
{
    size_t ready_parts = (size_t) (self->readied - self->taken);
    return (commit_gate_state_t) { .ready_changes = self->ready_changes,
                                   .ready_bytes = self->ready_bytes,
                                   .bytes = sizeof *self + self->held.bytes + self->ready_bytes
                                            + ready_parts * sizeof (watch_part_t) + self->overtaken.size
                                            + (self->delivered ? self->count * sizeof *self->delivered : 0),
                                   .is_waiting = s_is_open (self) || self->syncing.state != S_OFF,
                                   .in_snapshot = self->flags & WATCH_RESUME_SNAPSHOT,
                                   .is_open = self->flags & WATCH_RESUME_OPEN,
                                   .is_synced = self->taken >= self->synced_at };
}

bool
commit_gate_is_idle (const commit_gate_t *self)
{
    return self->taken == self->added && !s_is_open (self) && self->syncing.state == S_OFF
           && self->synced_at == UINT64_MAX && !(self->flags & (WATCH_RESUME_OPEN | WATCH_RESUME_SNAPSHOT))
           && !self->overtaken.size;
}

bool
commit_gate_is_overdue (const commit_gate_t *self, uint64_t now)
{
    const watch_part_t *oldest = TAILQ_FIRST (&self->held.parts);
    return oldest && now - oldest->received_at + oldest->age > COMMIT_GATE_OVERDUE_MS;
}

//  ------------------------------------------------------------------------------------------------
//  Cursors

static void
s_list_entry (buf_t *list, uint32_t partition, uint64_t seq)
{
    buf_add (list, &(watch_overtaken_t) { .seq = seq, .partition = partition }, sizeof (watch_overtaken_t));
}

//  The pieces of a hash have the same position, and the earliest of them has to win.
static void
s_rewind_parts (const watch_parts_t *parts, const uint64_t *delivered, watch_cursor_t *cursor, buf_t *list)
{
    for (const watch_part_t *part = TAILQ_LAST (parts, watch_parts); part;
         part = TAILQ_PREV (part, watch_parts, link)) {
        if (part->count == 0)
            continue;
        watch_span_t *span = watch_cursor_span (cursor, part->before.partition);
        if (!history_position_less (watch_span_position (span), watch_span_position (&part->before)))
            *span = part->before;
        if (delivered && part->seq < delivered[span->partition - cursor->first])
            s_list_entry (list, span->partition, part->seq);
    }
}

//  Carries over what the cursor that the gate began with says about entries that have not been read again.
static void
s_list_unread (const commit_gate_t *self, const watch_cursor_t *read, uint64_t *delivered, buf_t *list)
{
    size_t count;
    const watch_overtaken_t *entries = s_overtaken (self, &count);
    for (size_t at = 0; at < count; at++) {
        uint32_t place = entries[at].partition - self->first;
        if (at + 1 == count || entries[at + 1].partition != entries[at].partition)
            delivered[place] = entries[at].seq > delivered[place] ? entries[at].seq : delivered[place];
        else if (entries[at].seq > read->spans[place].seq)
            s_list_entry (list, entries[at].partition, entries[at].seq);
    }
}

//  The same for an entry that the client may have only in part, because it rereads a hash.
static void
s_list_begun (const commit_gate_t *self, const watch_cursor_t *cursor, buf_t *list)
{
    size_t count;
    const watch_overtaken_t *entries = s_overtaken (self, &count);
    for (size_t at = 0; at + 1 < count; at++)
        if (entries[at + 1].partition == entries[at].partition
            && entries[at].seq == cursor->spans[entries[at].partition - self->first].seq)
            s_list_entry (list, entries[at].partition, entries[at].seq);
}

void
commit_gate_rewind (const commit_gate_t *self, watch_cursor_t *cursor, watch_resume_t *resume)
{
    *resume = (watch_resume_t) { .flags = self->flags };
    buf_t *list = &resume->overtaken;
    uint64_t *delivered = NULL;
    if (self->delivered || self->overtaken.size) {
        delivered = mem_alloc_zero (self->count, sizeof *delivered);
        list->failed = !delivered;
    }
    if (delivered && self->delivered)
        memcpy (delivered, self->delivered, self->count * sizeof *delivered);
    if (delivered)
        s_list_unread (self, cursor, delivered, list);
    if (!LEFT_OUT (follow_resume))
        s_rewind_parts (&self->held.parts, delivered, cursor, list);
    s_rewind_parts (&self->ready, delivered, cursor, list);
    if (delivered)
        s_list_begun (self, cursor, list);
    for (uint32_t at = 0; delivered && at < self->count; at++)
        if (delivered[at] > cursor->spans[at].seq)
            s_list_entry (list, self->first + at, delivered[at]);
    if (list->size)
        qsort (list->data, list->size / sizeof (watch_overtaken_t), sizeof (watch_overtaken_t),
               s_compare_overtaken);
    mem_free (delivered);
}
