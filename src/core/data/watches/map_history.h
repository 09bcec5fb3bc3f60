//  map_history: the recent changes of watched maps in one storage actor. A map has one history in each
//  partition in which it is watched. Replicas add a change when they apply it, so the end of a primary's
//  history may not be committed yet.
//
//  All histories share a memory limit. Above it, the map that uses the most memory loses its oldest changes,
//  in whichever partition they are. So one hot key can use the whole limit, but cannot displace a quiet map.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_HISTORY_H_INCLUDED
#define MAP_HISTORY_H_INCLUDED

#include <sys/queue.h>

#include "base/bytes.h"
#include "base/hash_table.h"
#include "base/timer_heap.h"

#define HISTORY_BYTES_DEFAULT (64u << 20)
#define HISTORY_ABANDONED_MS (UINT64_C (7) * 24 * 3600 * 1000)

//  Identifies a change, in the same way on every replica.
typedef struct {
    uint64_t seq;   // Its log entry; 0: no position
    uint32_t index; // Counts the map's changes in that entry from 1. 0 is the entry that started the history
} history_position_t;

static inline bool
history_position_equal (history_position_t one, history_position_t other)
{
    return one.seq == other.seq && one.index == other.index;
}

static inline bool
history_position_less (history_position_t one, history_position_t other)
{
    return one.seq < other.seq || (one.seq == other.seq && one.index < other.index);
}

typedef enum {
    HISTORY_PUT = 1,
    HISTORY_DELETE,
    HISTORY_EXPIRE,
    HISTORY_EVICT,
    HISTORY_COLLECTION, // A collection was written; the value is the name of its type, or a note
    HISTORY_KEEP = 16 // A kept entry was stored. Polls report it as another kind
} history_kind_t;

//  A note is the name of the type, a zero byte, and the MessagePack map that a watch with the option
//  `elements` reports. The note about a lease has no type. Returns that map, or no bytes if it is not a note.
static inline bytes_t
history_split_note (bytes_t value, bytes_t *type)
{
    *type = bytes_cut (&value, 0);
    return value;
}

typedef struct {
    history_kind_t kind;
    bytes_t key, value;
    uint64_t deadline; // 0: no TTL
    uint64_t time;     // When it happened; may be negative if it was before the machine started
    uint64_t transaction; // The same for all parts of a transaction across partitions; 0 for other changes
} history_change_t;

typedef struct {
    uint64_t seq, deadline, time;
    uint32_t index, key_size, value_size;
    uint16_t offset; // From the start of its block
    uint8_t kind;    // A history_kind_t, perhaps with HISTORY_IN_TRANSACTION
    uint8_t data[];  // The key and the value
} history_record_t;

#define HISTORY_IN_TRANSACTION 0x80u // The value is followed by the transaction, as a u64

#define HISTORY_RECORD_OVERHEAD 64 // Bytes counted for a record besides its key and value

typedef struct map_history {
    heap_timer_t oldest; // Orders a map's histories by their first record. Must be first
    //  Every write uses the next fields, so they are adjacent.
    struct watched_map *map;
    history_position_t last; // Of the last record, if there is one. Reading that would be a cache miss
    history_record_t **ring;
    uint32_t room, first, count; // room is a power of two
    uint32_t local;              // The partition's index in the storage actor

    TAILQ_ENTRY (map_history) by_age, by_change;
    uint64_t serial;    // Increases along by_age
    uint64_t polled_at; // When a watcher last read it
    uint64_t newest_cursor; // No cursor that this primary has handed out is beyond this log entry
    uint64_t held_until;    // It must not end before this time, because a poll may be waiting
    uint64_t followed_until; // The same, but without the polls of mirrors and of watches on one key
    //  The position before the first record. It is 0 while a learner waits for the older records.
    history_position_t floor;
    struct history_block *prepend_block; // The one that prepended records go into; NULL: none
} map_history_t;

typedef struct {
    TAILQ_HEAD (, map_history) by_age;    // The oldest history first
    TAILQ_HEAD (, map_history) by_change; // The one that changed last first
    uint32_t count;
    uint64_t applied; // Log entries up to this one must not be recorded again
    uint32_t applied_changes; // If not 0, only this many changes of that entry have been recorded
    bool has_new_floor;       // A floor has risen, so some history may be of no use any more
    //  The bytes that edits have copied into the histories, from that log entry on (replica_edits_are_behind)
    uint64_t edit_bytes, edits_from;
} partition_histories_t;

typedef struct {
    uint64_t limit, bytes, records;
    uint64_t appended; // Bytes of all changes that were ever appended
    uint64_t expanded; // Bytes of the values that edits have produced for them
    uint64_t dropped;  // Records removed because of the limit
    uint64_t count;    // Of histories
    uint64_t ended;    // Histories that this storage actor has ended as their primary
    uint64_t review_at;    // When history_end_tick is due
    uint64_t abandoned_ms; // How long the history of an empty map outlives its last use
    uint64_t sweep_above;  // With no more histories than this, even those of abandoned maps stay
    uint64_t serial;
    uint64_t time; // Of the last change that was appended
    uint64_t transaction; // The one whose changes are being recorded, or 0
    hash_table_t maps;
    timer_heap_t by_size; // Of maps; the largest is first
    struct watched_map *last_map;
    uint32_t partition_count;
    partition_histories_t *partitions;
} histories_t;

//  False: out of memory.
bool
histories_init (histories_t *self, uint32_t partitions, uint64_t limit);
void
histories_clear (histories_t *self);

static inline bool
histories_were_used (const histories_t *self)
{
    return self->serial != 0;
}

//  NULL: the map is not watched in that partition.
map_history_t *
histories_find (histories_t *self, bytes_t map, uint32_t local);
//  Finds a history, or creates an empty one whose floor is 0. NULL: out of memory.
map_history_t *
histories_open (histories_t *self, bytes_t map, uint32_t local, uint64_t now);
void
histories_remove (histories_t *self, map_history_t *history);
void
histories_remove_partition (histories_t *self, uint32_t local);

//  Adds a change of log entry `seq`, and enforces the limit. Without memory it acts as histories_skip.
void
histories_append (histories_t *self, map_history_t *history, uint64_t seq, const history_change_t *change);
//  Discards all records, and restarts the history at that position. All earlier cursors expire.
void
histories_restart (histories_t *self, map_history_t *history, history_position_t floor);
//  The same for a change of log entry `seq` that cannot be recorded.
void
histories_skip (histories_t *self, map_history_t *history, uint64_t seq);
//  Adds the change whose position is the floor, and lowers the floor to `previous`. Does nothing without
//  memory. Call histories_trim afterward.
void
histories_prepend (histories_t *self, map_history_t *history, const history_change_t *change,
                   history_position_t previous);
//  Enforces the limit. It may be exceeded by one record, so that a change of any size can be delivered.
void
histories_trim (histories_t *self);

//  Estimates the percentage of a map's room that its changes since that time take up. At 100, the oldest of
//  them are dropped. `history` is any of the map's, and is not empty.
unsigned
histories_percent_since (const histories_t *self, const map_history_t *history, uint64_t time);

//  Lists the watched maps in no particular order. `number` is below self->maps.count.
bytes_t
histories_map_at (const histories_t *self, uint32_t number);

bytes_t
history_map_name (const map_history_t *self);

//  Records are numbered from 0, the oldest one.
static inline const history_record_t *
history_record (const map_history_t *self, uint32_t number)
{
    return self->ring[(self->first + number) & (self->room - 1)];
}

//  The position after the first `count` records.
static inline history_position_t
history_position (const map_history_t *self, uint32_t count)
{
    if (count == 0 || count == self->count)
        return count ? self->last : self->floor;
    const history_record_t *record = history_record (self, count - 1);
    return (history_position_t) { record->seq, record->index };
}

//  The number of records up to and including log entry `seq`.
uint32_t
history_count_upto (const map_history_t *self, uint64_t seq);

//  Finds the number of the first record after a position. False: the position is neither the floor nor that
//  of a record, so it is too old or its change was lost.
bool
history_seek (const map_history_t *self, history_position_t position, uint32_t *next);

static inline history_change_t
history_record_change (const history_record_t *self)
{
    const uint8_t *value = self->data + self->key_size;
    return (history_change_t) {
        .kind = (history_kind_t) (self->kind & ~HISTORY_IN_TRANSACTION),
        .key = bytes_of (self->data, self->key_size),
        .value = bytes_of (value, self->value_size),
        .deadline = self->deadline,
        .time = self->time,
        .transaction = self->kind & HISTORY_IN_TRANSACTION ? bytes_load8 (value + self->value_size) : 0
    };
}

#endif
