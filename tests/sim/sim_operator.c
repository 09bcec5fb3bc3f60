//  sim_operator: see sim_operator.h. This file chooses procedures, runs their steps and sends their commands.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_operator.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "protocol/status.h"
#include "sim_checks.h"
#include "sim_procedure.h"
#include "sim_tool.h"
#include "sim_trouble.h"
#include "sim_upgrade.h"

#define S_PATIENCE (60 * SIM_SECOND) // For one step, once the faults are over
#define S_COMMAND_MAX 100
#define S_WORDS_MAX 4

static const procedure_t *const s_procedures[] = {
    &procedure_restart, &procedure_drain,        &procedure_set_copies,       &procedure_add_member,
    &procedure_reload,  &procedure_flush,        &procedure_mistaken_restore, &procedure_stop_after_crash,
    &procedure_adopt,   &procedure_force_quorum,
};
#define S_PROCEDURES (sizeof s_procedures / sizeof (const procedure_t *))

//  Schedules run one after the other, so one state is enough.
static struct {
    chance_t chance;
    operator_t operator;
    const procedure_t *procedure; // NULL between two of them
    uint32_t step;
    uint32_t begun;                  // Procedures so far
    uint32_t after_faults;           // How many are still to begin once the faults are over
    process_t *via;                  // The member that has the open command, or NULL
    uint64_t ticket;                 // From cluster_admin
    bool is_repeating;               // The command has already succeeded once
    char text[CLUSTER_TEXT_MAX + 1]; // Of the last answer
    bool is_done;
} s_state;

//  ------------------------------------------------------------------------------------------------
//  Commands

process_t *
operator_pick_member (operator_t *self)
{
    process_t *process = process_at (self->sim, chance_below (self->chance, self->sim->plan.slots_max));
    return process && process->view && view_member (check_newest (self->sim), process->id) ? process : NULL;
}

static void
s_send (process_t *via, const char *command)
{
    bytes_t words[S_WORDS_MAX];
    size_t count = 0;
    for (const char *at = command; *at && count < S_WORDS_MAX; at += strspn (at, " ")) {
        words[count] = bytes_of (at, strcspn (at, " "));
        at += words[count++].size;
    }
    TRACE (via->sim, "operator at n%" PRIu32 ": %s", via->slot, command);
    s_state.ticket = process_admin (via, words, count);
    s_state.via = s_state.ticket ? via : NULL;
}

static bool
s_try (operator_t *self, process_t *via, unsigned *status, const char *command)
{
    if (!s_state.via) {
        via = via ? via : operator_pick_member (self);
        if (via && process_is_up (via))
            s_send (via, command);
        return false;
    }
    via = s_state.via;
    const char *text = "the member has died";
    *status = ZGRID_TIMEOUT;
    if (via->alive
        && (!process_is_up (via)
            || !cluster_answer (via->cluster, s_state.ticket, status, &text, process_local (via))))
        return false;
    (void) snprintf (s_state.text, sizeof s_state.text, "%s", text);
    TRACE (self->sim, "operator gets %s: %s", status_name ((int) *status), text);
    s_state.via = NULL;
    return true;
}

bool
operator_try (operator_t *self, process_t *via, unsigned *status, const char *format, ...)
{
    char command[S_COMMAND_MAX];
    va_list arguments;
    va_start (arguments, format);
    (void) vsnprintf (command, sizeof command, format, arguments);
    va_end (arguments);
    return s_try (self, via, status, command);
}

bool
operator_run (operator_t *self, unsigned expected, const char *format, ...)
{
    char command[S_COMMAND_MAX];
    va_list arguments;
    va_start (arguments, format);
    (void) vsnprintf (command, sizeof command, format, arguments);
    va_end (arguments);
    unsigned status;
    if (!s_try (self, NULL, &status, command) || status == ZGRID_TIMEOUT || status == ZGRID_UNAVAILABLE
        || status == ZGRID_TRYAGAIN)
        return false;
    if (status != expected)
        sim_fail (self->sim, "operator: `%s` gets %s instead of %s: %s", command, status_name ((int) status),
                  status_name ((int) expected), s_state.text);
    s_state.is_repeating = !s_state.is_repeating && chance_of (self->chance, 0.3);
    self->sim->totals.repeated_commands += s_state.is_repeating;
    return !s_state.is_repeating;
}

void
operator_begin_batch (operator_t *self, op_t op, const char *map)
{
    tool_begin (TOOL_OF_OPERATOR);
    for (uint32_t partition = 0; partition < self->sim->plan.partitions; partition++) {
        tool_request_t *request = tool_add (TOOL_OF_OPERATOR, op, map);
        tool_key (self->sim, "item", partition, request->key);
        if (op == OP_PUT)
            request->value = value_bytes (bytes_str ("value"));
    }
}

bool
operator_finish_batch (operator_t *self, unsigned expected)
{
    if (tool_run (self->sim, TOOL_OF_OPERATOR))
        return false;
    const tool_request_t *request;
    for (uint32_t at = 0; (request = tool_request (TOOL_OF_OPERATOR, at)) != NULL; at++)
        if (request->status != expected)
            sim_fail (self->sim, "operator: %s %s in map %s gets %s instead of %s",
                      op_info (request->op)->name, request->key, request->map,
                      status_name ((int) request->status), status_name ((int) expected));
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Common steps

bool
operator_await_safe (operator_t *self)
{
    return checks_say_safe (self->sim, self->step_began);
}

bool
operator_await_settled (operator_t *self)
{
    char why[300];
    return operator_await_safe (self) && trouble_last () + SIM_SECOND < self->sim->now
           && check_settled (self->sim, why, sizeof why) && !check_newest (self->sim)->moves_total;
}

bool
operator_hesitate (operator_t *self)
{
    if (self->is_new_step)
        self->until = self->sim->now + chance_between (self->chance, 0, 3 * SIM_SECOND);
    return self->sim->now >= self->until;
}

//  ------------------------------------------------------------------------------------------------
//  Procedures

static bool
s_has_faults (const sim_t *sim)
{
    return sim->faults_on || sim->now < sim->plan.quiet;
}

//  Returns NULL if chance has picked a procedure that is not possible now.
static const procedure_t *
s_choose (sim_t *sim)
{
    ingredients_t with = sim->plan.ingredients;
    if (upgrade_is_left_to_operator (sim) && !s_state.begun)
        return &procedure_upgrade;
    const procedure_t *last = with & WITH (readopt)     ? &procedure_adopt_twice
                              : with & WITH (returners) ? &procedure_force_quorum_and_return
                                                        : NULL;
    if (last && !s_has_faults (sim) && last->is_possible (sim))
        return last;
    const procedure_t *procedure = s_procedures[chance_below (&s_state.chance, S_PROCEDURES)];
    if (procedure->needs_calm ? s_has_faults (sim) : !s_has_faults (sim) && chance_of (&s_state.chance, 0.7))
        return NULL;
    return !procedure->is_possible || procedure->is_possible (sim) ? procedure : NULL;
}

static void
s_begin_procedure (sim_t *sim)
{
    s_state.is_done = !s_has_faults (sim) && !s_state.after_faults;
    s_state.procedure = s_state.is_done ? NULL : s_choose (sim);
    if (!s_state.procedure)
        return;
    s_state.after_faults -= !s_has_faults (sim);
    s_state.begun++;
    s_state.step = 0;
    s_state.via = NULL;
    s_state.operator= (operator_t) { .sim = sim,
                                     .chance = &s_state.chance,
                                     .slips = chance_of (&s_state.chance, 0.4),
                                     .step_began = sim->now,
                                     .is_new_step = true };
    TRACE (sim, "operator begins to %s%s", s_state.procedure->name,
           s_state.operator.slips ? ", with a slip" : "");
}

static void
s_take_step (sim_t *sim)
{
    operator_t *self = &s_state.operator;
    const procedure_t *procedure = s_state.procedure;
    self->is_new_step = procedure->steps[s_state.step](self);
    if (self->is_new_step) {
        self->step_began = sim->now;
        s_state.via = NULL;
        s_state.step++;
    }
    if (self->is_abandoned || !procedure->steps[s_state.step]) {
        sim->totals.procedures += !self->is_abandoned;
        sim->totals.slips += !self->is_abandoned && self->slips;
        s_state.procedure = NULL;
        s_state.via = NULL;
    } else if (!s_has_faults (sim) && sim->now > MAX (self->step_began, sim->plan.quiet) + S_PATIENCE)
        //  As for any other I8, earlier faults may have destroyed more than the cluster promises to survive.
        sim_fail (sim, "%s: the operator cannot %s, and is stuck at step %" PRIu32 " (last answer: %s)",
                  procedure->needs_calm && s_state.step ? "operator" : "I8", procedure->name, s_state.step,
                  s_state.text);
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    if (s_state.procedure)
        s_take_step (sim);
    else if (check_newest (sim) && !check_newest (sim)->restoring)
        s_begin_procedure (sim);
    if (s_state.is_done)
        event_free (event);
    else
        sim_at (sim, sim->now + chance_between (&s_state.chance, 10000, 100000), event);
}

//  Procedures take seconds, so the faults and the clients' work last longer.
void
operator_plan (plan_t *plan)
{
    plan->quiet = plan->quiet * 3 / 2;
    plan->think *= 4;
}

void
operator_start (sim_t *sim)
{
    if (!(sim->plan.ingredients & WITH (operator)))
        return;
    memset (&s_state, 0, sizeof s_state);
    s_state.chance = chance_named (sim->seed, "operator");
    s_state.after_faults = 1;
    sim_at (sim, SIM_SECOND, event_new (s_on_step, bytes_of (NULL, 0)));
}

void
operator_undo_late_commands (sim_t *sim)
{
    process_t *via = nemesis_coordinator (sim);
    if (!(sim->plan.ingredients & WITH (operator)) || !via || !via->view)
        return;
    if (via->view->restoring && !sim->plan.backup && s_state.procedure != &procedure_mistaken_restore)
        process_admin (via, (bytes_t[]) { bytes_str ("restore"), bytes_str ("abort") }, 2);
    else if (via->view->moves_paused && s_state.procedure != &procedure_add_member)
        process_admin (via, (bytes_t[]) { bytes_str ("rebalance"), bytes_str ("resume") }, 2);
}

void
operator_destroy (void)
{
    routine_reset ();
    emergency_destroy ();
}

bool
operator_is_done (const sim_t *sim)
{
    return !(sim->plan.ingredients & WITH (operator)) || s_state.is_done;
}

bool
operator_keeps_clients_out (const sim_t *sim)
{
    return !operator_is_done (sim) && s_state.procedure == &procedure_mistaken_restore;
}
