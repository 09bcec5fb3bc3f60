//  sim_ap_learner: judges that a learner has the AP entries that its primary had when the epoch began, by the
//  time that it may join. The judge of sim_ap.c would notice only if the primary were then lost at once.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_AP_LEARNER_H_INCLUDED
#define SIM_AP_LEARNER_H_INCLUDED

#include "sim.h"

//  Call this before the actor gets a new view.
void
ap_learner_note_view (const actor_t *actor, const view_t *view);

void
ap_learner_judge_move (const process_t *primary, const migration_info_t *move);

#endif
