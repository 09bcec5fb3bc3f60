//  log_positions: for each partition, the furthest point up to which this member knows its log to be
//  committed. A read of several partitions uses it to tell which changes preceded the read (ADR 128).
//
//  All threads of a node share one table, and none of them ever waits for another. An update or a lookup that
//  meets another update is skipped, because knowing less only costs a reader a second round.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_POSITIONS_H_INCLUDED
#define LOG_POSITIONS_H_INCLUDED

#include <stdint.h>

//  All entries up to `sequence` were committed in that epoch or before. A later epoch may have lost them, in
//  a recovery or a restore. All zeros means that nothing is known.
typedef struct {
    uint64_t epoch, sequence;
} log_position_t;

typedef struct log_positions log_positions_t;

//  Returns nullptr if out of memory.
[[nodiscard]] log_positions_t *
log_positions_new (uint32_t partitions);

//  Accepts a null table.
void
log_positions_destroy (log_positions_t **self_p);

//  Remembers the position, unless a later one is known.
void
log_positions_note (log_positions_t *self, uint32_t partition, log_position_t position);

log_position_t
log_positions_get (const log_positions_t *self, uint32_t partition);

#endif
