//  sim_stalls: backups that answer but make no progress (replication 15, rule 28).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_STALLS_H_INCLUDED
#define SIM_STALLS_H_INCLUDED

#include "sim.h"

//  Fails the schedule if the process has such a backup. Its removal would otherwise hide a protocol bug.
void
stalls_check (const process_t *process);

//  One backup falls out of step with its primary, and must be replaced.
void
scenario_backup_stall (sim_t *sim, char *why, size_t size);

#endif
