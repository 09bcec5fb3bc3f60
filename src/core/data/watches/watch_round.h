//  watch_round: finds out which transactions have reached a reader with all their parts (replication 17).
//
//  A *round* asks every partition once for the end of its history, and for the transactions that may still
//  add to it. It ends when the reader has passed all those ends. Every part of a transaction is prepared
//  before any is executed. So a transaction is complete if a round has begun after one of its parts arrived,
//  and has ended without listing it.
//
//  Rounds and arrivals are numbered by one counter of the router, which is called its clock here.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_ROUND_H_INCLUDED
#define WATCH_ROUND_H_INCLUDED

#include "watch_cursor.h"

typedef struct {
    uint64_t began;   // By the clock; 0: no round has ended yet
    buf_t unfinished; // The transactions that it has listed, as sorted u64
} watch_round_result_t;

//  Initialize with zeros.
typedef struct {
    uint64_t wanted_after; // A watcher needs a round that begins later than this; 0: none does
    uint64_t retry_at;     // No round begins before this time
    uint64_t pause;
    uint64_t began;    // Of the round that is under way, or 0
    uint64_t *targets; // For each span, the log entry that the reader must reach
    buf_t unfinished;
    watch_round_result_t last;
} watch_round_t;

void
watch_round_clear (watch_round_t *self);

//  Asks for a round that begins after that reading of the clock, unless one has.
void
watch_round_want (watch_round_t *self, uint64_t after);

//  When the next round should begin, or UINT64_MAX.
static inline uint64_t
watch_round_due_at (const watch_round_t *self)
{
    return self->wanted_after && !self->began ? self->retry_at : UINT64_MAX;
}

//  Returns false if out of memory.
bool
watch_round_begin (watch_round_t *self, const watch_cursor_t *cursor, uint64_t clock);

//  True if the present round has yet to hear from the partition of this span.
bool
watch_round_awaits (const watch_round_t *self, uint32_t at);

//  Takes in the reply to a poll of these spans. `round` is the round that the poll was sent for, or 0.
void
watch_round_note_reply (watch_round_t *self, const watch_cursor_t *cursor, uint64_t round,
                        const uint16_t *spans, uint32_t count, bytes_t items);

//  Ends the round and returns true if the cursor has got far enough.
bool
watch_round_try_end (watch_round_t *self, const watch_cursor_t *cursor, uint64_t now);

bool
watch_round_lists (const watch_round_result_t *self, uint64_t transaction);

#endif
