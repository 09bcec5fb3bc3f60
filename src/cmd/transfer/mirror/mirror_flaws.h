//  mirror_flaws: records in the target what is wrong with a copy, because `zgrid promote` cannot ask the
//  source or the mirror. Each flaw is an empty entry of MIRROR_STATE_MAP:
//
//      key = 0xff, four letters for the kind, 0, the map, 0
//
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_FLAWS_H_INCLUDED
#define ZGRID_MIRROR_FLAWS_H_INCLUDED

#include "cmd/transfer/target.h"

typedef enum {
    MIRROR_LOST_KEYS, // The target has evicted or deleted some
    MIRROR_DESTROYED, // Only a new copy removes this one, because an audit may have counted earlier
    MIRROR_DIVIDED,   // The source's watches do not deliver whole transactions
    MIRROR_LEFT_OUT,  // The source has this map, but it is an AP map
    MIRROR_FLAWS
} mirror_flaw_t;

//  Records a flaw, or removes its record.
[[nodiscard]] bool
mirror_flaws_set (copy_target_t *target, const char *map, mirror_flaw_t flaw, bool is_present);

//  The same for `zgrid destroy`. Returns the status, which is ZGRID_EXISTS if the flaw was already recorded.
[[nodiscard]] int
mirror_flaws_set_destroyed (zgrid_client_t *client, const char *map, bool is_present);

//  Sets *why to the reason why the map may have parts of transactions, or to NULL.
[[nodiscard]] bool
mirror_flaws_find (copy_target_t *target, const char *map, const char **why);

//  Returns the map if the key records that it is left out, or else NULL. The result points into the key.
const char *
mirror_flaws_left_out (bytes_t key);

#endif
