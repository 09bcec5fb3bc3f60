//  mirror_plan: decides how a watch's changes get into the target (ADR 77). The commands that have changed a
//  collection are repeated there if the target is known to have the version that they started from.
//  Otherwise the collection has to be read from the source.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MIRROR_PLAN_H_INCLUDED
#define MIRROR_PLAN_H_INCLUDED

#include <zgrid_watch.h>

#include "copy_batch.h"

typedef struct mirror_key mirror_key_t;

//  Set the first two fields, and initialize the rest with zeros.
typedef struct {
    const hash_secret_t *secret;
    uint64_t bytes_max; // Of the commands of one change, which one request has to hold
    mirror_key_t *keys;
    uint32_t count, room;
    key_index_t index;
    struct mirror_copy *copies; // What the target is known to have
} mirror_plan_t;

//  Begins a key with the state in which it was read, before any of its changes is added. If a later entry for
//  it has MIRROR_CHAINED as its `if_version`, that state has to be written first. Returns false if out of
//  memory.
[[nodiscard]] bool
mirror_plan_add_read (mirror_plan_t *self, const copy_entry_t *state);

//  Adds any change but that of a lease. Its key and value must stay valid until the plan is reset. Returns
//  false if out of memory.
bool
mirror_plan_add (mirror_plan_t *self, const zgrid_change_t *change, uint64_t now);

//  Describes what to write for a key, or returns false if that key has to be read from the source.
bool
mirror_plan_get (const mirror_plan_t *self, uint32_t position, copy_entry_t *entry);

//  Records that an entry or the last page of a collection has been written. `target_version` is 0 if the
//  target has no collection with that key now, or if its state is unknown.
void
mirror_plan_note_write (mirror_plan_t *self, const copy_entry_t *entry, uint64_t target_version);

//  Removes the changes.
void
mirror_plan_reset (mirror_plan_t *self);

//  Also forgets what the target has, and frees the memory.
void
mirror_plan_clear (mirror_plan_t *self);

#endif
