//  sim_upgrade: the ingredient `levels`. The cluster starts at VIEW_LEVEL_OLDEST, with members of this
//  release and the previous one. `upgrade finish` is attempted repeatedly, and must succeed in the end.
//
//  An old member gets the new release when it restarts. Some schedules allow no restarts, so the members that
//  are still old at a random moment get it while they run. No other ingredient has to know about the upgrade.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_UPGRADE_H_INCLUDED
#define SIM_UPGRADE_H_INCLUDED

#include "sim.h"

//  Call it before the first process starts.
void
upgrade_start (sim_t *sim);

//  The newest format level that a starting process supports. `before` is the previous process on its machine,
//  or NULL.
uint8_t
upgrade_choose_level (const process_t *process, const process_t *before);

//  True if the operator restarts the old members one by one, as the manual describes.
bool
upgrade_is_left_to_operator (const sim_t *sim);

bool
upgrade_settled (sim_t *sim, char *why, size_t size);

#endif
