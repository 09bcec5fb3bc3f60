//  sim_rollback_steps: the steps that scenarios with rolled-back disks are made of. Each scenario has three
//  members, and begins with the value "a" under one key.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_ROLLBACK_STEPS_H_INCLUDED
#define SIM_ROLLBACK_STEPS_H_INCLUDED

#include "sim_rollback.h"

#define STEP_NEVER (1000 * SIM_SECOND)
#define STEP_MEMBERS 3
#define STEP_KEY "key"

typedef struct {
    const char *name; // A rule's name if the scenario fails without that rule; NULL ends a list
    void (*run) (sim_t *sim);
    uint8_t copies;
} rollback_scenario_t;

extern const rollback_scenario_t jump_scenarios[];

uint32_t
step_partition (const sim_t *sim);

//  Returns the slot of the key's primary, or of one of its backups.
uint32_t
step_holder (sim_t *sim, bool primary);

void
step_run_for (sim_t *sim, uint64_t milliseconds);

void
step_put (sim_t *sim, const char *text, uint64_t milliseconds);

//  Returns as soon as the primary has committed the write, so that its backups do not know that yet.
void
step_put_until_committed (sim_t *sim, const char *text);

//  Writes another key in each partition.
void
step_put_everywhere (sim_t *sim, const char *text);

void
step_stop_all (sim_t *sim);

void
step_start_all_but (sim_t *sim, uint32_t absent);

//  Starts the other members, and returns as soon as they have a coordinator.
void
step_elect_without (sim_t *sim, uint32_t absent);

//  The invariants about logs no longer hold once a scenario has destroyed committed entries on purpose.
void
step_allow_loss (sim_t *sim);

//  Rolls back every disk but one, and makes the judges forget the views that are lost.
void
step_roll_back_all_but (sim_t *sim, uint32_t intact);

void
step_snapshot_all (sim_t *sim);

//  Starts everyone. The replicas must become equal and have this value.
void
step_expect (sim_t *sim, int value, bool diverged);

#endif
