//  watch_poll: the values of POLL, with which a router reads several partitions of one storage actor for a
//  watch. Both are bin, and numbers are little endian.
//
//      request = scope u8, key size u32, bytes u32, key, span…
//      reply   = item…
//      item    = span, kind u8, key size u32, value size u32, version u64, ttl u64, key, value
//      span    = seq u64, index u32, scan u64, seen u64, partition u16, in snapshot u8
//
//  128 is added to the scope to ask for notes (storage/writes/watch_notes.h).
//  8 is added for the option `skipkept`, and 4 to get WATCH_ITEM_MORE in place of a change that is larger
//  than `bytes`.
//  Adding 64 instead asks only for the lag, and the reply is then a watch_lag_t.
//  `bytes` limits the size of the reply. Each item has its partition's span as it is after that item.
//  Partitions without an item have no changes.
//
//  Adding 2 asks for whole commits. A byte of further flags then precedes the key: 1 for the option `rows`,
//  and 2 for a round (watch_round.h). With `rows`, each span of the request ends with row u64.
//  If 128 is added to an item's kind, row u64, transaction u64, age u32 and flags u8 precede its key.
//  If such a poll opens all its partitions for a snapshot, the start of the snapshot follows their items.
//
//  Adding 16 times a watch_sweep_t makes it a step of a sweep. Its key and its reply are then lists of map
//  names, each preceded by its size (u8), and only the partitions of its spans matter.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_POLL_H_INCLUDED
#define WATCH_POLL_H_INCLUDED

#include "base/buf.h"
#include "protocol/wire.h"
#include "map_history.h"

#define WATCH_WAIT_MAX 60000
#define WATCH_COUNT_DEFAULT 4096
#define WATCH_COUNT_MAX 10000
#define WATCH_REPLY_BYTES (1u << 20)

typedef enum { WATCH_PREFIX, WATCH_KEY } watch_scope_t;

//  The keys that a watch covers. An empty prefix is the whole map.
typedef struct {
    watch_scope_t scope;
    bytes_t key;
} watch_filter_t;

static inline bool
watch_filter_matches (const watch_filter_t *self, bytes_t key)
{
    if (self->scope == WATCH_PREFIX && key.size > self->key.size)
        key.size = self->key.size;
    return bytes_equal (self->key, key);
}

static inline bool
watch_filter_equal (const watch_filter_t *one, const watch_filter_t *other)
{
    return one->scope == other->scope && bytes_equal (one->key, other->key);
}

//  A watch's progress in one partition.
typedef struct __attribute__ ((packed)) {
    uint64_t seq; // With `index`, the position of the last change that it has passed; 0: it is being opened
    uint32_t index;
    union __attribute__ ((packed)) {
        uint64_t scan; // In a snapshot: keys with smaller hashes have been read
        //  After it, with `rows`: of a table's loads up to this log entry, only the last is read. Cursors
        //  omit it.
        uint64_t batch_end;
    };
    //  If not 0, the snapshot has omitted keys because of changes up to this log entry. The watch is only
    //  valid as long as that entry has not been lost.
    uint64_t seen;
    uint16_t partition;
    uint8_t in_snapshot;
    //  If not 0, the sort key at which a hash continues: the one at `scan`, or else that of the next change.
    uint64_t row;
} watch_span_t;

#define WATCH_ROW_FIRST UINT64_MAX // As a span's `row`: it is this partition's turn to reread a hash

static inline history_position_t
watch_span_position (const watch_span_t *self)
{
    return (history_position_t) { self->seq, self->index };
}

static inline bool
watch_span_is_past_snapshot (const watch_span_t *self)
{
    return !self->in_snapshot && !self->seen;
}

static inline void
watch_span_advance (watch_span_t *self, history_position_t position)
{
    self->seq = position.seq;
    self->index = position.index;
    if (self->seen <= position.seq)
        self->seen = 0;
}

//  The steps of router/history_sweep.h. They are sent to WIRE_INTENT_MAP, because they concern all maps.
typedef enum {
    WATCH_SWEEP_NONE,
    WATCH_SWEEP_LIST,  // Returns some watched maps that are empty and idle in these partitions
    WATCH_SWEEP_CHECK, // Returns those of the given maps that are
    WATCH_SWEEP_END    // Also ends their histories there
} watch_sweep_t;

typedef struct {
    watch_filter_t filter;
    uint32_t bytes;
    const uint8_t *spans; // See watch_poll_span
    uint32_t count;
    bool wants_notes, skips_kept, stops_at_large, measures;
    bool wants_commits, wants_rows, is_round;
    watch_sweep_t sweep;
} watch_poll_t;

//  Appends a request without its spans. `options` may have OPT_elements, OPT_skipkept, OPT_commits and
//  OPT_rows, and OPT_sync for a round.
void
watch_poll_begin (buf_t *out, const watch_filter_t *filter, uint32_t bytes, option_set_t options,
                  bool stops_at_large);
void
watch_poll_begin_measuring (buf_t *out, const watch_filter_t *filter);
void
watch_poll_begin_sweep (buf_t *out, watch_sweep_t step, bytes_t names);
void
watch_poll_add_span (buf_t *out, const watch_span_t *span, option_set_t options);
//  The result points into `encoded`. False: malformed.
bool
watch_poll_decode (bytes_t encoded, watch_poll_t *poll);
watch_span_t
watch_poll_span (const watch_poll_t *self, uint32_t at);

//  Kinds of items besides the changes (history_kind_t).
typedef enum {
    WATCH_ITEM_END = HISTORY_COLLECTION + 1, // The span has advanced, and the partition has nothing further
    WATCH_ITEM_MORE,                         // The reply is full, so the partition must be polled again
    WATCH_ITEM_RETRY,                        // This storage actor cannot serve the partition now
    WATCH_ITEM_EXPIRED,                      // The history does not reach back to the span
    WATCH_ITEM_TOO_MANY,                     // No further map can be watched
    WATCH_ITEM_PAUSED,                       // A hash has to be reread, which needs WATCH_ROW_FIRST
    //  These follow a partition's other items in a round, and have their number in `version`.
    WATCH_ITEM_UNFINISHED, // A transaction that may still add changes
    WATCH_ITEM_FRONTIER    // The last committed log entry in the history
} watch_item_kind_t;

//  Flags of a change.
enum {
    WATCH_IS_ROWS = 1,     // Its value is a row_change.h
    WATCH_IS_LIVE = 2,     // It may show a part of a transaction, because it comes with data from the table
    WATCH_IS_PIECE = 4,    // It is a piece of a loaded table. More follow unless the span's `row` is 0
    WATCH_IS_POSTPONED = 8 // It ends a load whose rows come with a later one, up to the span's `batch_end`
};

typedef struct {
    watch_span_t span;
    unsigned kind;
    bytes_t key, value;
    uint64_t version;
    uint64_t ttl; // Milliseconds left; 0: no TTL
    //  Only for polls that want commits
    uint64_t transaction;
    uint32_t age; // Milliseconds since the change, if it has a transaction
    uint8_t flags;
} watch_item_t;

void
watch_item_write (buf_t *out, const watch_item_t *item);
//  Reads the first item of *rest and advances. False: there is none, or it is malformed.
bool
watch_item_next (bytes_t *rest, watch_item_t *item);

#endif
