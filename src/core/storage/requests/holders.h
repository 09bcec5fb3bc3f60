//  holders: finds out who takes a lock or keeps an entry, and describes that client for operators (ADR 118).
//  SPDX-License-Identifier: MPL-2.0
#ifndef HOLDERS_H_INCLUDED
#define HOLDERS_H_INCLUDED

#include "call.h"

#define HOLDERS_KEY_MAX 256 // Longer keys are truncated in lists

//  Returns the request's sender as a new holder.
holder_t
holders_identify (const op_context_t *call, origin_room_t *room);

//  Returns a lock's holder after this request has renewed it. An unknown holder becomes the sender.
holder_t
holders_renew (const op_context_t *call, const lock_t *lock, origin_room_t *room);

//  Notes that a kept entry's owner has renewed it. This is not replicated. Accepts NULL.
void
holders_note_renewal (const op_context_t *call, lock_t *record);

//  What the tables `locks`, `kept` and `lapses` have in common. It outlives the lock, and has no token.
typedef struct {
    uint64_t acquired, renewed, tag;
    uint32_t key_size;
    uint8_t map_size, origin_size;
    bool is_kept;
    uint8_t map[WIRE_MAP_NAME_MAX], key[HOLDERS_KEY_MAX], origin[ORIGIN_MAX];
} holding_t;

void
holding_describe (holding_t *self, const storage_t *storage, const partition_t *part, const lock_t *lock);

//  Sets the common cells, with ages as of `wall`. They point into `self`.
void
holding_fill_cells (const holding_t *self, uint64_t wall, cell_t *cells);

#endif
