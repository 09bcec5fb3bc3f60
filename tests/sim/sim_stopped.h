//  sim_stopped: machines that are paused together with their clocks (replication 6). Without the ingredient
//  `stopped`, these functions do nothing.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_STOPPED_H_INCLUDED
#define SIM_STOPPED_H_INCLUDED

#include "sim.h"

//  Call this after pausing a process. Its clocks may then stand still, if the voters confirm its reads.
void
stopped_on_pause (process_t *process);

//  The milliseconds by which the machine's wall clock is behind. It is corrected a second after the pause.
[[nodiscard]] uint64_t
stopped_wall_lag (const process_t *process);

#endif
