//  mirror_commit: writes a mirror's steps to several maps of the target, either all of them or none (ADR
//  124).
//
//  That is one transaction if the steps fit. Otherwise they are stored in a *journal* for each map, a
//  transaction stores the heads of all those journals, and then the steps are written. After an interruption,
//  the next mirror or `zgrid promote` writes the rest. Journals are entries of MIRROR_STATE_MAP:
//
//      key   = 0xff, "jrnl", 0, the map, 0, and a chunk's number in decimal, or nothing for the head
//      chunk = a piece of the steps (copy/mirror_step.h)
//      head  = [chunks, when it was stored on the clock of the steps, offset of the next step, version]
//
//  Repeating a step is harmless unless it is chained. The head therefore moves to each chained step before
//  that is written, and records the version that the step applies to.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_COMMIT_H_INCLUDED
#define ZGRID_MIRROR_COMMIT_H_INCLUDED

#include "cmd/transfer/target.h"

//  The steps for one map.
typedef struct {
    const char *map;
    bytes_t steps;
    uint64_t cursor_version; // Nothing is committed if the map's saved cursor has another one
    //  Called around every write, so that the caller can keep its lock. It returns false after an error.
    bool (*keep_lock) (void *arg);
    //  Called by mirror_commit_recover before it passes over a step that the target can never store. It
    //  returns false after an error.
    bool (*skip_step) (void *arg);
    void *arg; // For those, and for the target's `outcome`
} mirror_part_t;

[[nodiscard]] bool
mirror_commit (copy_target_t *target, const mirror_part_t *parts, size_t count);

//  Writes the steps one after the other, to a copy that is incomplete anyway.
[[nodiscard]] bool
mirror_commit_piecemeal (copy_target_t *target, const mirror_part_t *part);

//  Completes the map's journal if that was committed, and removes it. It ignores the part's steps and cursor.
[[nodiscard]] bool
mirror_commit_recover (copy_target_t *target, const mirror_part_t *part);

//  Removes the map's journal without writing its steps.
[[nodiscard]] bool
mirror_commit_discard (copy_target_t *target, const char *map);

#endif
