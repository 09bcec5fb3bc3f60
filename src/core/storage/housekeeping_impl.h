//  housekeeping_impl: the progress of the background work.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HOUSEKEEPING_IMPL_H_INCLUDED
#define HOUSEKEEPING_IMPL_H_INCLUDED

#include "data/entries/memory_release.h"
#include "storage.h"

//  A cursor over all stores, map by map, partition by partition.
typedef struct {
    uint32_t map, partition; // The next one
    bool wrapped;            // The last step ended a round
} store_cursor_t;

//  table_limits.c: warns before one of a storage actor's bounded tables of waiting requests or locks is full.
typedef struct {
    uint64_t due_at;
    bool is_near; // A table is more than half full, so the reviews must continue even if the actor is idle
} table_limits_t;

//  Raises FINDING_NEAR_LIMIT for each table that is nearly full. Call it once a tick.
void
table_limits_review (struct storage *storage, uint64_t now);

//  Sets the gauges of the bounded tables.
void
table_limits_report (const struct storage *storage, stats_t *stats);

//  kept_lapses.c: removes the kept entries that have lapsed. Returns the milliseconds until the next call.
uint64_t
kept_lapses_tick (struct storage *storage, uint64_t now);

//  hash_sweep.c: converts old hashes if the view asks for it. Returns the milliseconds until the next call.
uint64_t
hash_sweep_tick (struct storage *storage, uint64_t now);
void
hash_sweep_close (struct storage *storage);

struct housekeeping {
    memory_release_t release;
    store_cursor_t look;    // Searches for large entries
    uint64_t look_position; // In the present store
    store_cursor_t sweep, compact;
    uint32_t expired_ticks;          // Consecutive ticks that left expired entries behind
    bool moving, moving_seen;        // Tables are being resized: in the last round; in this one so far
    uint64_t compact_position;       // In the present store
    size_t compact_moved;            // Entries moved in this round
    size_t rest_used, rest_reserved; // At the last round of compaction that moved nothing; else 0
    uint64_t working_bytes; // What it has reported with budgets_add_working
    table_limits_t table_limits;
    struct partition_sweep *sweeps; // By local partition during a sweep for old hashes; otherwise NULL
    uint32_t next_sweep;            // Partitions take turns
    uint64_t lapses_at; // When kept_lapses_tick last ran, or 0 if it found no records
    uint64_t kept_count_at; // When holder_report.c may count the kept entries again
    uint64_t intent_monitor_at; // When intent_monitor.c looks at the intents again
    uint64_t backup_intents_at; // The same for those of the partitions that this member backs up
};

#endif
