//  sim_rollback: disks that lose the end of their logs or are restored from snapshots, and look intact.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_ROLLBACK_H_INCLUDED
#define SIM_ROLLBACK_H_INCLUDED

#include "sim.h"

//  sim_disk.c: a disk keeps one snapshot of what it had synced, including its vote.
void
disk_take_snapshot (disk_t *self);
//  Returns NULL if there is none.
const disk_t *
disk_snapshot (const disk_t *self);
//  Exchanges the disk's contents with its snapshot. No process may be using it.
void
disk_roll_back (disk_t *self);
//  Cuts up to that many bytes off the log. No process may be using it.
void
disk_shorten (disk_t *self, uint64_t bytes);

//  sim_rollback.c: schedules in which all members stop, and one returns with such a disk.
void
rollback_plan (plan_t *plan);
void
rollback_start (sim_t *sim);
//  Stands in for saving the actor's diverged replicas. Fails the schedule if no write can have been lost.
void
rollback_save_diverged (actor_t *actor);

//  sim_scenario_rollback.c: as disk_scenario_run and disk_scenarios_run.
bool
rollback_scenario_run (const char *rule, char *why, size_t size);
bool
rollback_scenarios_run (void);

#endif
