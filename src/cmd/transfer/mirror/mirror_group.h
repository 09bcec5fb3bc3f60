//  mirror_group: records which maps one mirror copies together, because they share transactions and have to
//  take over at the same point. Each map has an entry of MIRROR_STATE_MAP:
//
//      key   = 0xff, "grup", 0, the map, 0
//      value = a random number for the group u64, the number of its maps u64
//
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_GROUP_H_INCLUDED
#define ZGRID_MIRROR_GROUP_H_INCLUDED

#include "mirror_state.h"

//  Adds the writes that make the maps a group, and remove them from their previous ones. The caller must hold
//  their locks.
void
mirror_group_write (mirror_transaction_t *transaction, const copy_target_t *target, const char *const *maps,
                    size_t count);

//  Adds the conditions that the maps' groups stay as they are now.
[[nodiscard]] bool
mirror_group_require (mirror_transaction_t *transaction, copy_target_t *target, const char *const *maps,
                      size_t count);

//  Fails if one of the maps is mirrored together with a map that is not among them. Sets *left_behind to a
//  map whose group has lost members to a later mirror, or to NULL. Maps that have taken over are ignored.
[[nodiscard]] bool
mirror_group_check (copy_target_t *target, const char *const *maps, size_t count, const char **left_behind);

#endif
