//  sim_operator: an operator who follows the procedures of doc/operations.md, step by step, while the other
//  workloads and the faults run. The operator sometimes repeats a command, or makes a slip and corrects it.
//  Each command must have the documented result, and each procedure must finish once the faults are over.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_OPERATOR_H_INCLUDED
#define SIM_OPERATOR_H_INCLUDED

#include "sim.h"

void
    operator_plan (plan_t *plan);
void
    operator_start (sim_t *sim);
void
    operator_destroy (void);

//  Gives a starting process the configuration that the operator has left on its machine.
void
    operator_configure (process_t *process);

//  An attempt that timed out may take effect after the command that was meant to undo it.
void
    operator_undo_late_commands (sim_t *sim);

//  True if the schedule has no operator, or if the last procedure has finished.
bool
    operator_is_done (const sim_t *sim);
//  True during a procedure that makes the cluster reject clients on purpose.
bool
    operator_keeps_clients_out (const sim_t *sim);

#endif
