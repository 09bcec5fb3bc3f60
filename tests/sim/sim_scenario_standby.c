//  sim_scenario_standby: two members fail one after the other. The first has left the in-sync set and is back
//  when the second dies. It takes over if, and only if, it has every committed write.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "sim_rollback_steps.h"
#include "protocol/slot.h"

#define S_NEVER (1000 * SIM_SECOND)
#define S_KEY "key"

static void
s_run_for (sim_t *sim, uint64_t seconds)
{
    quiet_run (sim, sim->now + seconds * SIM_SECOND);
}

static uint32_t
s_partition (const sim_t *sim)
{
    return slot_partition (slot_of_key (bytes_str (S_KEY)), sim->plan.partitions);
}

static const part_t *
s_row (const sim_t *sim)
{
    return &check_newest (sim)->parts[s_partition (sim)];
}

static void
s_write (sim_t *sim)
{
    const route_t route = { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    const bytes_t key = bytes_str (S_KEY);
    const value_t one = value_int (1);
    uint64_t before = sim->check.last[s_partition (sim)];
    buf_t body = BUF_INIT, out = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_INCR, bytes_str ("map"), &key, &one, NULL);
    actor_t *actor = &process_of (sim, s_row (sim)->primary)->actors[0];
    for (int tries = 0; tries < 1000 && !actor_call (actor, buf_bytes (&body), 0, &route, &out); tries++)
        quiet_run (sim, sim->now + 1000);
    s_run_for (sim, 1);
    if (sim->check.last[s_partition (sim)] == before)
        sim_fail (sim, "a write was not committed");
    buf_clear (&body);
    buf_clear (&out);
}

//  Pauses a replica until it is removed. No snapshot gets through meanwhile, so no replacement comes in sync.
static process_t *
s_remove (sim_t *sim, bool primary)
{
    s_write (sim);
    const part_t *row = s_row (sim);
    process_t *backup = process_of (sim, row->reps[row->reps[0] == row->primary]);
    process_t *first = primary ? process_of (sim, row->primary) : backup;
    sim->network->sick = primary ? backup->slot : process_of (sim, row->primary)->slot;
    sim->network->impaired = true;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        sim->network->impairments[CHANNEL_MIGRATION][0][slot].loss = 1;
    first->paused_until = sim->now + 4 * SIM_SECOND;
    s_run_for (sim, 3);
    if (s_row (sim)->standby != first->id || !s_row (sim)->electable)
        sim_fail (sim, "the removed replica is not an electable standby");
    //  Otherwise it would be back in sync right after its pause. Each call doubles the length of the bar.
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        for (unsigned count = 0; count < 4 * sim->plan.partitions; count++)
            coordinator_block (sim->at[slot]->cluster, count / 4, first->id);
    return first;
}

//  Returns true if the standby has taken over. The invariants of the simulator check what it has.
static bool
s_takes_over (sim_t *sim, const process_t *standby)
{
    quiet_run (sim, standby->paused_until + SIM_SECOND / 2);
    process_kill (process_of (sim, s_row (sim)->primary), S_NEVER);
    s_run_for (sim, 6);
    if (s_row (sim)->primary != standby->id)
        return false;
    s_write (sim);
    return true;
}

static void
s_kept (sim_t *sim, bool primary)
{
    if (!s_takes_over (sim, s_remove (sim, primary)))
        sim_fail (sim, "the standby has not taken over");
}

//  The coordinator freezes while it waits for the primary's lease to end, so it cannot ask the standby.
static void
s_unheard (sim_t *sim, bool primary)
{
    const bytes_t wipe[] = { bytes_str ("set"), bytes_str ("on_lost"), bytes_str ("wipe") };
    process_admin (nemesis_coordinator (sim), wipe, 3);
    const process_t *standby = s_remove (sim, primary);
    quiet_run (sim, standby->paused_until + SIM_SECOND / 2);
    process_t *failed = process_of (sim, s_row (sim)->primary);
    process_kill (failed, S_NEVER);
    for (uint64_t end = sim->now + 10 * SIM_SECOND;
         sim->now < end && !member_is (check_newest (sim), failed->id, MEMBER_SUSPECT);)
        quiet_run (sim, sim->now + 1);
    nemesis_coordinator (sim)->paused_until = sim->now + 4 * SIM_SECOND;
    s_run_for (sim, 10);
    if (sim->has_wiped || s_row (sim)->primary != standby->id)
        sim_fail (sim, "the partition was given up, although its standby had all data");
}

static uint64_t
s_starts (const sim_t *sim, const process_t *process)
{
    return member_starts (view_member (check_newest (sim), process->id));
}

//  The standby, or the primary that it has left alone, restarts.
static void
s_restart (sim_t *sim, bool primary)
{
    process_t *standby = s_remove (sim, primary);
    process_t *victim = primary ? process_of (sim, s_row (sim)->primary) : standby;
    uint64_t starts = s_starts (sim, victim), end = sim->now + 10 * SIM_SECOND;
    process_kill (victim, 1000);
    while (sim->now < end && !sim->failed && s_starts (sim, victim) == starts)
        quiet_run (sim, sim->now + 1000);
    if (s_row (sim)->electable)
        sim_fail (sim, "a standby is electable after a restart");
}

//  Replication 9, rule 4. A primary commits a write and fails before its backup knows that. The backup takes
//  over, but cannot commit while its predecessor is an electable standby. A former replica returns as its
//  learner with everything up to that write, and receives no more.
static void
s_inherited (sim_t *sim, bool primary)
{
    s_write (sim);
    process_t *learner = sim->at[step_holder (sim, primary)];
    learner->paused_until = sim->now + 4 * SIM_SECOND;
    quiet_run (sim, learner->paused_until - SIM_SECOND / 4);
    process_t *first = sim->at[step_holder (sim, true)], *second = sim->at[step_holder (sim, false)];
    step_put_until_committed (sim, "b");
    network_isolate (sim, first->slot);
    sim->lost_request = PEER_COMMIT_ALONE;
    const partition_state_t *state = &second->actors[0].state[s_partition (sim)];
    for (uint64_t end = sim->now + 10 * SIM_SECOND;
         sim->now < end && !sim->failed && (state->role != ROLE_PRIMARY || state->move != MOVE_LEARNER);)
        quiet_run (sim, sim->now + 10);
    if (state->move != MOVE_LEARNER || state->commit == state->last)
        sim_fail (sim, "the new primary has no learner, or has already committed the write");
    sim->network->sick = second->slot;
    sim->network->impaired = true;
    sim->network->impairments[CHANNEL_DATA][0][learner->slot].loss = 1;
    s_run_for (sim, 1);
    if (part_has (s_row (sim), learner->id))
        sim_fail (sim, "a learner has joined without a committed write");
    sim->network->impaired = false;
    s_run_for (sim, 10);
    if (!part_has (s_row (sim), learner->id))
        sim_fail (sim, "the learner has not joined with all writes");
}

static const struct {
    const char *rule;
    void (*run) (sim_t *sim, bool primary);
    bool needs_disks;
    uint8_t copies;
} s_scenarios[] = { { "standby_kept", s_kept, false, 2 },
                    { "standby_unheard", s_unheard, false, 2 },
                    { "standby_restart", s_restart, true, 2 },
                    { "join_inherited", s_inherited, true, 3 } };
#define S_SCENARIOS (sizeof s_scenarios / sizeof s_scenarios[0])

static void
s_run (size_t index, bool primary, bool disks, char *why, size_t size)
{
    static sim_t sim;
    memset (&sim, 0, sizeof sim);
    quiet_plan (&sim, 3);
    sim.plan.partial = true;
    sim.plan.copies = s_scenarios[index].copies;
    sim.plan.disks = disks;
    sim.plan.return_wait = disks ? 60000 : 0;
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        why[0] = 0;
        s_scenarios[index].run (&sim, primary);
    }
    if (sim.failed)
        (void) snprintf (why, size, "former %s, %s disks: %.200s", primary ? "primary" : "backup",
                         disks ? "with" : "without", sim.why);
    quiet_tear_down (&sim);
}

bool
standby_scenario_run (const char *rule, char *why, size_t size)
{
    for (size_t index = 0; index < S_SCENARIOS; index++) {
        if (strcmp (s_scenarios[index].rule, rule) != 0)
            continue;
        why[0] = 0;
        for (unsigned variant = s_scenarios[index].needs_disks ? 2 : 0; variant < 4 && !why[0]; variant++)
            s_run (index, variant & 1, variant & 2, why, size);
        return true;
    }
    return false;
}

bool
standby_scenarios_run (void)
{
    bool right = true;
    for (size_t index = 0; index < S_SCENARIOS; index++) {
        char why[300];
        standby_scenario_run (s_scenarios[index].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[index].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    return right;
}
