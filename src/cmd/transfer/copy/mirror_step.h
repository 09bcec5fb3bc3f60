//  mirror_step: the writes that a mirror has prepared for one map, in the form in which its journal stores
//  them.
//
//      step = [flags, type, key, value, commands, expires_at, if_version, version]
//
//  A key has several steps only if they are the pages of a collection, or if the later ones are chained.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MIRROR_STEP_H_INCLUDED
#define MIRROR_STEP_H_INCLUDED

#include "copy_batch.h"

//  As `if_version`: the commands apply to whatever the key's previous step has left.
constexpr uint64_t MIRROR_CHAINED = INT64_MAX;
constexpr uint32_t MIRROR_STEP_COMMANDS = 500; // An EXEC has at most 1,024 records

typedef struct {
    copy_entry_t entry;
    bool is_lease; // The entry belongs in the mirror's own map (mirror/mirror_jobs.h)
} mirror_step_t;

void
mirror_step_add (buf_t *steps, const mirror_step_t *step);

//  Adds an entry. A change with too many commands, or with more than `bytes_max`, becomes a chain of steps.
void
mirror_step_add_split (buf_t *steps, const copy_entry_t *entry, uint64_t bytes_max);

//  Reads the first step and advances. Returns false, without advancing, if there is none or it is malformed.
[[nodiscard]] bool
mirror_step_next (bytes_t *steps, mirror_step_t *step);

#endif
