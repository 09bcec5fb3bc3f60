//  sim_trouble: records what was really wrong with each machine, and when. The findings of a health check are
//  compared with it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_TROUBLE_H_INCLUDED
#define SIM_TROUBLE_H_INCLUDED

#include "sim.h"

void
    trouble_reset (void);
//  Looks at all machines. Call it at least as often as the shortest fault lasts.
void
    trouble_observe (sim_t *sim);

//  The last time at which a process ended or any other fault was active. A machine that merely stays down
//  does not count, because no health check can overlook it.
uint64_t
    trouble_last (void);
//  When the cluster last lacked a coordinator or a quorum.
uint64_t
trouble_leaderless_at (void);

//  True if the finding blames a member, although nothing was wrong with that member or with the one that was
//  asked.
bool
    trouble_is_false_blame (process_t *asked, const finding_t *finding);

#endif
