//  map_limits: gives a map the limits and the eviction policy of its settings.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_LIMITS_H_INCLUDED
#define MAP_LIMITS_H_INCLUDED

#include "storage/maps/storage_state.h"

//  For a map that has become empty.
void
limits_end_map (storage_t *self, map_t *map);
//  Applies the settings of one map. False without memory: the old ones stay.
bool
limits_apply (storage_t *self, map_t *map, const map_settings_t *settings);

#endif
