//  mirror_cut: holds the changes from the watches of several maps, and chooses a set of them that divides no
//  transaction (ADR 124).
//
//  In a *round*, every watch catches up with the source. That brings the rest of each transaction of which a
//  part had arrived before. A chosen change makes the cut choose the others of its commit, and the earlier
//  changes of its key. The choice is *whole* once a round has brought nothing that had to be added to it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MIRROR_CUT_H_INCLUDED
#define MIRROR_CUT_H_INCLUDED

#include <zgrid_watch.h>

#include "base/buf.h"
#include "base/key_index.h"

typedef struct {
    zgrid_change_t change;
    uint32_t map;
    uint64_t commit; // The same for all changes that were made together
    uint64_t received_at;
    uint64_t round; // The last one that had begun when it arrived
    bool is_chosen;
} mirror_change_t;

//  Set the secret, and initialize the rest with zeros.
typedef struct {
    const hash_secret_t *secret;
    mirror_change_t **changes; // In the order of their arrival
    uint32_t count, room;
    uint64_t bytes, round;
    buf_t requirements;
} mirror_cut_t;

//  Copies a change with its key and value. Returns false if out of memory.
[[nodiscard]] bool
mirror_cut_add (mirror_cut_t *self, const mirror_change_t *change);

void
mirror_cut_choose_all (mirror_cut_t *self);

//  Makes the end of the next round choose the key's changes up to this version. The key must stay valid
//  until then.
void
mirror_cut_require (mirror_cut_t *self, uint32_t map, bytes_t key, uint64_t version);

void
mirror_cut_begin_round (mirror_cut_t *self);

//  Extends the choice. Returns false if out of memory.
[[nodiscard]] bool
mirror_cut_end_round (mirror_cut_t *self, bool *is_whole);

void
mirror_cut_remove_chosen (mirror_cut_t *self);

//  Removes all changes, and frees the memory.
void
mirror_cut_clear (mirror_cut_t *self);

#endif
