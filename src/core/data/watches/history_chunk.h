//  history_chunk: the histories of a partition in a snapshot, for a learner or for the disk.
//
//  A snapshot holds the changes up to its base, and the log holds the later ones. The receiver may apply
//  either first, so records are sent from the newest to the oldest and are added before what it has.
//  The history in a member's checkpoint may reach beyond the base, and replay then skips those changes.
//
//      chunk    = section…
//      section  = position, count u32, name size u8, name, record × count
//      record   = position, kind u8, key size u32, value size u32, left u64, age u64, key, value
//      position = seq u64, index u32
//
//  A section starts with the position of its first record, and each record with that of the next older
//  change. Numbers are little endian. left is the TTL in milliseconds, or 0, and age the time since the
//  change. 128 is added to the kind if the change's transaction (u64) follows its value.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HISTORY_CHUNK_H_INCLUDED
#define HISTORY_CHUNK_H_INCLUDED

#include "base/buf.h"
#include "map_history.h"

//  How far the histories have been written. All zero: at the start.
typedef struct {
    uint64_t serial;         // Of the history that is being written, or after which the next one follows
    history_position_t next; // Its next record; 0: it is complete
    uint64_t upto;           // Changes up to this log entry are written even if they are after the base
} history_chunk_place_t;

//  Appends about `most` bytes of the changes up to log entry `base`. Appends nothing at the end.
void
    history_chunk_write (const histories_t *self, uint32_t local, uint64_t base, history_chunk_place_t *place,
                         size_t most, uint64_t now, buf_t *out);

typedef enum {
    HISTORY_CHUNK_READ,
    HISTORY_CHUNK_MALFORMED,
    HISTORY_CHUNK_NO_MEMORY
} history_chunk_result_t;

//  Adds a chunk to the histories. Reading one twice is harmless.
history_chunk_result_t
    history_chunk_read (histories_t *self, uint32_t local, bytes_t chunk, uint64_t now);

#endif
