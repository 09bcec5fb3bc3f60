//  sim_scenario_disk: what chance meets too rarely where members have disks, put together by hand.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "sim.h"
#include "sim_clocks.h"
#include "sim_rollback.h"
#include "sim_scenario_floor.h"
#include "sim_scenario_parts.h"

#define S_NEVER (1000 * SIM_SECOND) // Until a process starts again by itself
#define S_RETURN_WAIT 8000

static void
s_run_for (sim_t *sim, uint64_t time_us)
{
    quiet_run (sim, sim->now + time_us);
}

static bool
s_has_learner (const view_t *view)
{
    for (uint32_t at = 0; at < view->partitions; at++)
        if (view->parts[at].learner)
            return true;
    return false;
}

//  Durability 23: nobody gets the copies of a member with a folder for a while, and then somebody does.
static void
s_return_wait (sim_t *sim, char *why, size_t size)
{
    uint64_t version = sim->check.newest, end = sim->now + S_RETURN_WAIT * 1000;
    process_kill (sim->at[sim->at[0] == nemesis_coordinator (sim)], S_NEVER);
    quiet_run (sim, end);
    for (; version <= sim->check.newest; version++)
        if (sim->check.views[version] && s_has_learner (sim->check.views[version]))
            snprintf (why, size, "copies are made anew while their member may return");
    s_run_for (sim, 10 * SIM_SECOND);
    if (view_health (check_newest (sim)).under_replicated)
        snprintf (why, size, "copies wait for ever for a member that does not return");
}

//  Cuts off the primary of a partition of which the coordinator has no copy, just after a heartbeat, so that
//  its failover is due in one second. Returns the partition, and its backup.
static uint32_t
s_cut_off_primary (sim_t *sim, process_t **backup)
{
    const part_t *parts = check_newest (sim)->parts;
    uint32_t partition = 0;
    while (part_has (&parts[partition], nemesis_coordinator (sim)->id))
        partition++;
    assert (partition < sim->plan.partitions);
    const part_t *part = &parts[partition];
    *backup = process_of (sim, part->reps[part->reps[0] == part->primary]);
    process_t *primary = process_of (sim, part->primary);
    for (uint64_t lease = atomic_load (&primary->lease.word);
         !sim->failed && atomic_load (&primary->lease.word) == lease;)
        s_run_for (sim, 1000);
    network_isolate (sim, primary->slot);
    return partition;
}

//  Durability 4: the primary lives, and its backup has ended but is still UP when the lease has run out.
static void
s_promote_heard (sim_t *sim, char *why, size_t size)
{
    process_t *backup;
    uint32_t partition = s_cut_off_primary (sim, &backup);
    s_run_for (sim, 600000);
    process_kill (backup, S_NEVER);
    s_run_for (sim, 3 * SIM_SECOND);
    if (check_newest (sim)->parts[partition].primary == backup->id)
        snprintf (why, size, "a member that has ended has the only copy in sync");
}

//  Durability 18: the same backup returns at once, perhaps without its end. The coordinator has heard its
//  earlier start a moment ago, and hears nothing of this one but that it wants to be listed.
static void
s_doubts_start (sim_t *sim, char *why, size_t size)
{
    process_t *backup, *coordinator = nemesis_coordinator (sim);
    uint32_t partition = s_cut_off_primary (sim, &backup);
    uint64_t starts = member_starts (&backup->self), end = sim->now + 3 * SIM_SECOND;
    s_run_for (sim, 780000);
    process_kill (backup, 1000);
    while (sim->now < end
           && member_starts (view_member (cluster_accepted (coordinator->cluster), backup->id)) == starts)
        s_run_for (sim, 50);
    network_cut (sim, backup->slot, coordinator->slot);
    s_run_for (sim, 500000);
    if (check_newest (sim)->parts[partition].primary == backup->id)
        snprintf (why, size, "a copy in doubt takes over, for what its earlier start has reported");
}

//  Durability 18: all lose power, and each partition goes on from the disk that was written last.
static void
s_doubts_best (sim_t *sim, char *why, size_t size)
{
    const view_t *before = check_newest (sim);
    uint32_t compared = 0;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        process_kill (sim->at[slot], 1000);
    s_run_for (sim, 10 * SIM_SECOND);
    for (uint32_t at = 0; at < before->partitions; at++) {
        const node_id_t *reps = before->parts[at].reps;
        uint64_t one = disk_state (process_of (sim, reps[0])->disk).sound_to[at];
        uint64_t other = disk_state (process_of (sim, reps[1])->disk).sound_to[at];
        uint64_t version = before->version;
        while (version < sim->check.newest
               && (!sim->check.views[version] || sim->check.views[version]->parts[at].reps_count > 1))
            version++;
        if (!one || !other || one == other) // Stopped in order, or as good
            continue;
        compared++;
        if (sim->check.views[version]->parts[at].primary != reps[other > one])
            snprintf (why, size, "p%" PRIu32 " goes on from the disk that lacks more", at);
    }
    if (compared == 0)
        snprintf (why, size, "no two copies were in doubt");
}

//  All lose power, and one stays away. A replica that may lack writes must not continue without it.
static void
s_doubts_all (sim_t *sim, char *why, size_t size)
{
    const view_t *before = check_newest (sim);
    node_id_t absent = sim->at[0]->id;
    uint32_t waiting = 0;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        process_kill (sim->at[slot], slot ? 1000 : S_NEVER);
    s_run_for (sim, 6 * SIM_SECOND);
    for (uint32_t at = 0; at < before->partitions; at++) {
        const part_t *row = &before->parts[at];
        const process_t *other = process_of (sim, row->reps[row->reps[0] == absent]);
        if (!part_has (row, absent) || !disk_state (other->disk).sound_to[at])
            continue;
        waiting++;
        if (!part_has (&check_newest (sim)->parts[at], absent))
            snprintf (why, size, "p%" PRIu32 " continues without a replica that may have more", at);
    }
    if (waiting == 0)
        snprintf (why, size, "no partition had to wait");
}

//  All lose power. One replica returns and then falls silent, just before the other returns. An operator's
//  recovery must not give up the first until it is SUSPECT, because it may have more.
static void
s_recovery_silent (sim_t *sim, char *why, size_t size)
{
    const part_t *row = check_newest (sim)->parts;
    const process_t *coordinator = nemesis_coordinator (sim);
    uint32_t partition = 0;
    while (part_has (&row[partition], coordinator->id))
        partition++;
    const node_id_t silent = row[partition].reps[0], late = row[partition].reps[1];
    const uint32_t silent_slot = process_of (sim, silent)->slot, late_slot = process_of (sim, late)->slot;
    char number[12];
    snprintf (number, sizeof number, "%" PRIu32, partition);
    const bytes_t words[] = { bytes_str ("recover"), bytes_str (number), bytes_str ("accept-data-loss") };
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        process_kill (sim->at[slot], slot == late_slot || slot == silent_slot ? S_NEVER : 1000);
    s_run_for (sim, 6 * SIM_SECOND);
    process_start (sim, silent_slot);
    s_run_for (sim, 3 * SIM_SECOND);
    network_isolate (sim, silent_slot);
    s_run_for (sim, 550000);
    process_start (sim, late_slot);
    sim->check.accepted[partition] = sim->check.newest;
    bool has_asked = false;
    for (unsigned step = 0; step < 3000 && part_has (&check_newest (sim)->parts[partition], silent); step++) {
        if (!has_asked && !member_is (check_newest (sim), late, MEMBER_SUSPECT)) {
            s_run_for (sim, 100000);
            process_admin (nemesis_coordinator (sim), words, 3);
            has_asked = true;
        }
        s_run_for (sim, 1000);
    }
    if (part_has (&check_newest (sim)->parts[partition], silent))
        snprintf (why, size, "the partition was not recovered");
    else if (!member_is (check_newest (sim), silent, MEMBER_SUSPECT))
        snprintf (why, size, "a replica was given up for a late heartbeat");
}

static const struct {
    const char *rule;
    scenario_fn *run;
    bool later; // Members acknowledge what is not on disk
} s_scenarios[] = { { "return_wait", s_return_wait, false },
                    { "promote_heard", s_promote_heard, false },
                    { "doubts_start", s_doubts_start, true },
                    { "doubts_all", s_doubts_all, true },
                    { "doubts_best", s_doubts_best, true },
                    { "recovery_silent", s_recovery_silent, true },
                    { "large_results_move", scenario_large_result, false },
                    { "offer_best", scenario_offer_best, false },
                    { "recovery_fork", scenario_recovery_fork, false },
                    { "recovery_wipe", scenario_recovery_wipe, false },
                    { "recovery_complete", scenario_recovery_complete, false },
                    { "recovery_corrupt", scenario_recovery_corrupt, false },
                    { "offer_living", scenario_offer_living, false },
                    { "only_jumps", scenario_only_jumps, false },
                    { "recover_restored", scenario_recover_restored, false },
                    { "seal_tenure", scenario_seal_tenure, false },
                    { "new_folder", scenario_new_folder, false } };
#define S_SCENARIOS (sizeof s_scenarios / sizeof s_scenarios[0])

bool
disk_scenario_run (const char *rule, char *why, size_t size)
{
    static sim_t sim;
    size_t at = 0;
    while (at < S_SCENARIOS && strcmp (s_scenarios[at].rule, rule) != 0)
        at++;
    if (at == S_SCENARIOS)
        return clock_scenario_run (rule, why, size) || floor_scenario_run (rule, why, size)
               || parts_scenario_run (rule, why, size) || rollback_scenario_run (rule, why, size);
    memset (&sim, 0, sizeof sim);
    quiet_plan (&sim, 5);
    sim.plan.disks = sim.plan.mishaps = true;
    sim.plan.trusts_leases = true; // These scenarios look at entries with reads that cannot wait
    sim.plan.later = s_scenarios[at].later ? UINT64_MAX : 0;
    sim.plan.return_wait = S_RETURN_WAIT;
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        why[0] = 0;
        s_scenarios[at].run (&sim, why, size);
    }
    if (sim.failed)
        snprintf (why, size, "%.250s", sim.why);
    quiet_tear_down (&sim);
    return true;
}

bool
disk_scenarios_run (void)
{
    bool right = true;
    for (size_t at = 0; at < S_SCENARIOS; at++) {
        char why[300];
        disk_scenario_run (s_scenarios[at].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[at].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    right = clock_scenarios_run () && right;
    right = floor_scenarios_run () && right;
    right = parts_scenarios_run () && right;
    return rollback_scenarios_run () && right;
}
