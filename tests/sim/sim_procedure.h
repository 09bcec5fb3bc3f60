//  sim_procedure: what the operator's procedures are made of. sim_operator.c runs them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_PROCEDURE_H_INCLUDED
#define SIM_PROCEDURE_H_INCLUDED

#include "sim.h"

//  What the steps of one procedure share. It is zeroed when the procedure begins.
typedef struct {
    sim_t *sim;
    chance_t *chance;
    bool slips;          // The operator makes this procedure's mistake
    uint64_t step_began; // When the previous step was finished
    bool is_new_step;    // This is the first attempt at the step
    bool is_abandoned;   // A step sets this to skip the remaining ones
    process_t *member, *other;
    uint32_t number;
    uint64_t slots; // A bit for each machine that the procedure has dealt with
    uint64_t until;
} operator_t;

//  A step is attempted again and again until it returns true.
typedef bool (step_fn) (operator_t *self);
#define PROCEDURE_STEPS_MAX 12

typedef struct {
    const char *name;
    bool (*is_possible) (sim_t *sim); // NULL if it always is
    //  The procedure contains a fault, so it starts only in a settled cluster after the other faults.
    bool needs_calm;
    step_fn *steps[PROCEDURE_STEPS_MAX + 1];
} procedure_t;

//  sim_routine.c
extern const procedure_t procedure_restart, procedure_drain, procedure_upgrade, procedure_set_copies,
    procedure_add_member, procedure_reload, procedure_flush, procedure_mistaken_restore;
//  sim_emergency.c
extern const procedure_t procedure_stop_after_crash, procedure_adopt, procedure_adopt_twice,
    procedure_force_quorum, procedure_force_quorum_and_return;

void
    routine_reset (void);
void
    emergency_destroy (void);

//  Sends the words of a command (see cluster_admin) to `via`, or to any member if that is NULL. Returns false
//  until the answer has come. *status is then TIMEOUT if the member has died meanwhile.
bool
    operator_try (operator_t *self, process_t *via, unsigned *status, const char *format, ...)
        __attribute__ ((format (printf, 4, 5)));
//  The same, but it retries until the answer is definite, which must then be `expected`. It sometimes repeats
//  the command, and expects the same answer again.
bool
    operator_run (operator_t *self, unsigned expected, const char *format, ...)
        __attribute__ ((format (printf, 3, 4)));

//  Steps that many procedures have.
step_fn operator_await_safe, operator_await_settled, operator_hesitate;

//  Returns a running member, or NULL if the machine that chance picks has none.
process_t *
    operator_pick_member (operator_t *self);

//  Adds a request for one key of each partition to a new batch of the operator's tool.
void
    operator_begin_batch (operator_t *self, op_t op, const char *map);
//  Returns true when that batch is answered. Each answer must be `expected`.
bool
    operator_finish_batch (operator_t *self, unsigned expected);

#endif
