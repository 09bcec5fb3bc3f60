//  sim_rollback_steps: see sim_rollback_steps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_rollback_steps.h"

#include <inttypes.h>

#include "protocol/slot.h"
#include "protocol/status.h"

uint32_t
step_partition (const sim_t *sim)
{
    return slot_partition (slot_of_key (bytes_str (STEP_KEY)), sim->plan.partitions);
}

uint32_t
step_holder (sim_t *sim, bool primary)
{
    const part_t *row = &check_newest (sim)->parts[step_partition (sim)];
    return process_of (sim, primary ? row->primary : row->reps[row->reps[0] == row->primary])->slot;
}

void
step_run_for (sim_t *sim, uint64_t milliseconds)
{
    quiet_run (sim, sim->now + milliseconds * 1000);
}

//  Executes a request at the primary, and returns the first byte of the value if the reply is immediate.
static int
s_call (sim_t *sim, op_t op, bytes_t key, const value_t *value)
{
    const route_t route = { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    const uint32_t partition = slot_partition (slot_of_key (key), sim->plan.partitions);
    buf_t body = BUF_INIT, out = BUF_INIT;
    mp_reader_t reader;
    reply_t reply;
    wire_begin (&body);
    wire_request (&body, 1, op, bytes_str ("map"), &key, value, NULL);
    for (unsigned tries = 0; !sim->failed; tries++) {
        process_t *primary = process_of (sim, check_newest (sim)->parts[partition].primary);
        actor_t *actor = &primary->actors[partition % primary->actors_count];
        if (primary->alive && actor_call (actor, buf_bytes (&body), 0, value ? &route : NULL, &out))
            break;
        step_run_for (sim, 1);
        if (tries == 1000)
            sim_fail (sim, "the partition does not serve");
    }
    bool found = !value && wire_open (buf_bytes (&out), &reader)
                 && wire_next_reply (&reader, &reply) == WIRE_RECORD && reply.status == ZGRID_OK;
    int first = found ? reply.value.bytes.data[0] : '-';
    buf_clear (&body);
    buf_clear (&out);
    return first;
}

void
step_put (sim_t *sim, const char *text, uint64_t milliseconds)
{
    const value_t value = value_bytes (bytes_str (text));
    s_call (sim, OP_PUT, bytes_str (STEP_KEY), &value);
    step_run_for (sim, milliseconds);
}

void
step_put_until_committed (sim_t *sim, const char *text)
{
    const process_t *primary = sim->at[step_holder (sim, true)];
    const uint32_t partition = step_partition (sim);
    const partition_state_t *state = &primary->actors[partition % primary->actors_count].state[partition];
    const uint64_t before = state->commit, deadline = sim->now + SIM_SECOND;
    step_put (sim, text, 0);
    while (state->commit == before && sim->now < deadline && !sim->failed)
        quiet_run (sim, sim->now + 1);
}

void
step_put_everywhere (sim_t *sim, const char *text)
{
    const value_t value = value_bytes (bytes_str (text));
    for (uint32_t number = 0, partition = 0; partition < sim->plan.partitions; number++) {
        const bytes_t key = bytes_of (&number, sizeof number);
        if (slot_partition (slot_of_key (key), sim->plan.partitions) != partition)
            continue;
        s_call (sim, OP_PUT, key, &value);
        partition++;
    }
}

void
step_stop_all (sim_t *sim)
{
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        if (sim->at[slot]->alive)
            process_kill (sim->at[slot], STEP_NEVER);
    kernel_clear (sim); // No message outlasts the downtime
}

void
step_start_all_but (sim_t *sim, uint32_t absent)
{
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        if (!sim->at[slot]->alive && slot != absent)
            process_start (sim, slot);
    step_run_for (sim, 5000);
}

void
step_elect_without (sim_t *sim, uint32_t absent)
{
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        if (slot != absent)
            process_start (sim, slot);
    for (unsigned tries = 0; tries < 1000 && !nemesis_coordinator (sim); tries++)
        step_run_for (sim, 10);
}

void
step_allow_loss (sim_t *sim)
{
    sim->check.ignores_logs = true;
    for (uint32_t at = 0; at < sim->plan.partitions; at++)
        sim->check.cut[at] = true;
}

void
step_roll_back_all_but (sim_t *sim, uint32_t intact)
{
    step_stop_all (sim);
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        if (slot != intact)
            disk_roll_back (sim->disks[slot]);
    check_destroy (sim);
    memset (&sim->check, 0, sizeof sim->check);
    step_allow_loss (sim);
}

void
step_snapshot_all (sim_t *sim)
{
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        disk_take_snapshot (sim->disks[slot]);
}

void
step_expect (sim_t *sim, int value, bool diverged)
{
    char why[300];
    step_start_all_but (sim, STEP_MEMBERS);
    step_run_for (sim, 10000);
    if (!sim->failed && !check_settled (sim, why, sizeof why))
        sim_fail (sim, "%s", why);
    int found = s_call (sim, OP_GET, bytes_str (STEP_KEY), NULL);
    if (found != value)
        sim_fail (sim, "the key is %c instead of %c", found, value);
    if ((sim->totals.diverged > 0) != diverged)
        sim_fail (sim, "%" PRIu64 " replicas were saved as diverged", sim->totals.diverged);
}
