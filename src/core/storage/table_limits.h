//  table_limits: warns before one of a storage actor's bounded tables of waiting requests or locks is full.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_LIMITS_H_INCLUDED
#define TABLE_LIMITS_H_INCLUDED

#include "storage/storage.h"

typedef struct {
    uint64_t due_at;
    bool is_near; // A table is more than half full, so the reviews must continue even if the actor is idle
} table_limits_t;

struct storage;

//  Raises FINDING_NEAR_LIMIT for each table that is nearly full. Call it once a tick.
void
table_limits_review (struct storage *storage, uint64_t now);

//  Sets the gauges of the bounded tables.
void
table_limits_report (const struct storage *storage, stats_t *stats);

#endif
