//  sim_scenario_rollback: rollbacks of disks that random schedules rarely produce, or that lose writes.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "sim_rollback_steps.h"

//  The backup's disk has the last write, but does not know yet that it is committed.
static void
s_longest_log (sim_t *sim)
{
    disk_t *disk = sim->disks[step_holder (sim, true)];
    disk_take_snapshot (disk);
    step_put_until_committed (sim, "b");
    step_stop_all (sim);
    disk_roll_back (disk);
    step_expect (sim, 'b', false);
}

//  The primary's snapshot has entries that never reached its backup, and that the next tenure replaces.
static void
s_restore_stale_entries (sim_t *sim, unsigned count)
{
    uint32_t former = step_holder (sim, true);
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        network_cut (sim, former, slot);
    while (count--)
        step_put (sim, "x", 10);
    disk_take_snapshot (sim->disks[former]);
    process_kill (sim->at[former], STEP_NEVER);
    network_heal (sim);
    step_run_for (sim, 4000);
    step_put (sim, "b", 1000);
    step_expect (sim, 'b', false);
    if (!part_has (&check_newest (sim)->parts[step_partition (sim)], sim->at[former]->id))
        sim_fail (sim, "the former primary has not got its replica back");
    step_stop_all (sim);
    disk_roll_back (sim->disks[former]);
    step_expect (sim, 'b', false);
}

static void
s_longer_stale_log (sim_t *sim)
{
    s_restore_stale_entries (sim, 5);
}

static void
s_equally_long_stale_log (sim_t *sim)
{
    s_restore_stale_entries (sim, 1);
}

//  One replica is rolled back, and continues while the intact one is away.
static void
s_continue_without (sim_t *sim, bool primary)
{
    uint32_t absent = step_holder (sim, primary), restored = step_holder (sim, !primary);
    disk_take_snapshot (sim->disks[restored]);
    step_put (sim, "b", 2000);
    step_stop_all (sim);
    disk_roll_back (sim->disks[restored]);
    step_allow_loss (sim);
    step_start_all_but (sim, absent);
    step_put (sim, "c", 1000);
    step_stop_all (sim); // The fork must outlast another restart
    step_start_all_but (sim, absent);
    if (!check_newest (sim)->parts[step_partition (sim)].forks[0].epoch)
        sim_fail (sim, "no fork was recorded");
    step_expect (sim, 'c', true);
}

static void
s_absent_backup (sim_t *sim)
{
    s_continue_without (sim, false);
}

static void
s_absent_primary (sim_t *sim)
{
    s_continue_without (sim, true);
}

//  Stops the key's backup, so that its primary is alone in the in-sync set. Returns the backup's slot.
static uint32_t
s_leave_primary_alone (sim_t *sim)
{
    uint32_t backup = step_holder (sim, false);
    disk_take_snapshot (sim->disks[step_holder (sim, true)]);
    step_put (sim, "b", 2000);
    process_kill (sim->at[backup], STEP_NEVER);
    step_run_for (sim, 6000);
    return backup;
}

//  The members stop in turn, and the last replica is rolled back. The intact one starts a little late.
static void
s_former_replica_starts_late (sim_t *sim)
{
    uint32_t former = s_leave_primary_alone (sim), last = step_holder (sim, true);
    uint64_t version = check_newest (sim)->version;
    step_stop_all (sim);
    disk_roll_back (sim->disks[last]);
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        if (slot != former)
            process_start (sim, slot);
    for (unsigned tries = 0; tries < 1000 && check_newest (sim)->version == version; tries++)
        step_run_for (sim, 10);
    step_run_for (sim, sim->plan.timing.detection / 2);
    step_expect (sim, 'b', false);
}

//  The former replica is up when the last one returns, either rolled back or with a newer write.
static void
s_return_to_former_replica (sim_t *sim, bool rolled_back)
{
    s_leave_primary_alone (sim);
    uint32_t last = step_holder (sim, true);
    if (!rolled_back)
        step_put (sim, "c", 1000);
    step_stop_all (sim);
    if (rolled_back)
        disk_roll_back (sim->disks[last]);
    step_start_all_but (sim, last);
    step_expect (sim, rolled_back ? 'b' : 'c', false);
}

static void
s_former_replica_has_more (sim_t *sim)
{
    s_return_to_former_replica (sim, true);
}

static void
s_former_replica_has_less (sim_t *sim)
{
    s_return_to_former_replica (sim, false);
}

//  Stops the backup before its disk knows that "b" is committed, and rolls back the primary, which has kept
//  running for that many milliseconds. Returns the backup's slot.
static uint32_t
s_lose_last_write (sim_t *sim, uint64_t outlives)
{
    uint32_t backup = step_holder (sim, false), primary = step_holder (sim, true);
    disk_take_snapshot (sim->disks[primary]);
    step_put_until_committed (sim, "b");
    process_kill (sim->at[backup], STEP_NEVER);
    step_run_for (sim, outlives);
    step_stop_all (sim);
    disk_roll_back (sim->disks[primary]);
    return backup;
}

static void
s_former_replica_has_a_tail (sim_t *sim)
{
    uint32_t former = s_lose_last_write (sim, 6000);
    //  The two stale disks must not elect each other, because they would forget the newest view.
    step_elect_without (sim, former);
    step_expect (sim, 'b', false);
}

//  The primary reported its commit index when it had the backup removed.
static void
s_view_proves_the_loss (sim_t *sim)
{
    step_allow_loss (sim);
    step_start_all_but (sim, s_lose_last_write (sim, 6000));
    step_expect (sim, 'a', true);
}

static void
s_repeated_start_proves_the_loss (sim_t *sim)
{
    uint32_t absent = step_holder (sim, true), restored = step_holder (sim, false);
    step_stop_all (sim);
    disk_take_snapshot (sim->disks[restored]);
    step_start_all_but (sim, STEP_MEMBERS);
    step_put_until_committed (sim, "b");
    step_stop_all (sim);
    disk_roll_back (sim->disks[restored]);
    step_allow_loss (sim);
    step_start_all_but (sim, absent);
    step_expect (sim, 'a', true);
}

//  The disks look as if the power had failed before the primary synced "b".
static void
s_nothing_proves_the_loss (sim_t *sim)
{
    step_allow_loss (sim);
    step_start_all_but (sim, s_lose_last_write (sim, 0));
    step_expect (sim, 'a', false);
    if (sim->totals.unconfirmed != 1)
        sim_fail (sim, "%" PRIu64 " replicas were saved as unconfirmed", sim->totals.unconfirmed);
}

//  A failover replaces the primary's uncommitted entries, so a later fork is no reason to save them.
static void
s_superseded_tail (sim_t *sim)
{
    uint32_t former = step_holder (sim, true);
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        network_cut (sim, former, slot);
    for (unsigned count = 0; count < 5; count++)
        step_put (sim, "x", 10);
    process_kill (sim->at[former], STEP_NEVER);
    network_heal (sim);
    step_run_for (sim, 4000);
    step_put (sim, "b", 1000);
    step_stop_all (sim);
    step_start_all_but (sim, former);
    step_expect (sim, 'b', false);
    if (sim->totals.unconfirmed)
        sim_fail (sim, "entries that were never committed have been saved");
}

//  The intact replica stays away through a fork, a rebuild on the third member, and a second fork.
static void
s_two_forks (sim_t *sim)
{
    uint32_t absent = s_leave_primary_alone (sim);
    step_stop_all (sim);
    disk_roll_back (sim->disks[step_holder (sim, true)]);
    step_allow_loss (sim);
    step_start_all_but (sim, absent);
    step_put (sim, "c", sim->plan.return_wait + 10000);
    const part_t *row = &check_newest (sim)->parts[step_partition (sim)];
    if (row->reps_count < 2) {
        sim_fail (sim, "the replica was not rebuilt");
        return;
    }
    //  A shortened backup leaves the set, and the primary restarts before it has caught up.
    uint32_t first = row->forks[0].epoch, backup = step_holder (sim, false);
    disk_take_snapshot (sim->disks[backup]);
    step_put (sim, "d", 2000);
    step_stop_all (sim);
    disk_roll_back (sim->disks[backup]);
    process_start (sim, backup);
    process_start (sim, step_holder (sim, true));
    for (unsigned tries = 0; tries < 10000 && check_newest (sim)->parts[step_partition (sim)].reps_count > 1;
         tries++)
        step_run_for (sim, 1);
    step_stop_all (sim);
    step_start_all_but (sim, absent);
    const part_fork_t *forks = check_newest (sim)->parts[step_partition (sim)].forks;
    if (forks[0].epoch == first)
        sim_fail (sim, "no second fork was recorded");
    else if (!forks[1].epoch)
        sim_fail (sim, "the second fork has replaced the first");
    step_expect (sim, 'd', true);
}

//  Starts the others, and stands in for the load announcer of one member for that many milliseconds.
static void
s_load_slowly (sim_t *sim, uint32_t slow, uint64_t milliseconds)
{
    const uint64_t interval = sim->plan.timing.detection / 8;
    buf_t body = BUF_INIT;
    for (uint64_t passed = 0; passed < milliseconds; passed += interval) {
        for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++) {
            if (slot == slow)
                continue;
            if (!sim->at[slot]->alive)
                process_start (sim, slot);
            process_t *voter = sim->at[slot];
            buf_reset (&body);
            peer_begin (&body, &(peer_head_t) { check_newest (sim)->cluster, sim->at[slow]->id, voter->id });
            peer_encode (&body, PEER_MESSAGE (LOADING, .has_more = false));
            cluster_receive (voter->cluster, buf_bytes (&body), process_local (voter));
        }
        step_run_for (sim, interval);
    }
    buf_clear (&body);
}

static void
s_intact_member_loads_slowly (sim_t *sim)
{
    s_load_slowly (sim, s_lose_last_write (sim, 0), 20000);
    step_expect (sim, 'b', false);
}

//  The member sends heartbeats, but its disk is so slow that it answers no primary for a long time.
//  A long detection time puts several heartbeats between two announcements. Otherwise the coordinator would
//  nearly always have an announcement that is newer than the last heartbeat, and wait for that reason.
static void
s_intact_member_starts_slowly (sim_t *sim)
{
    sim->plan.timing.detection = 4 * sim->plan.timing.lease;
    step_stop_all (sim);
    step_expect (sim, 'a', false);
    uint32_t slow = s_lose_last_write (sim, 0);
    s_load_slowly (sim, slow, 5 * sim->plan.timing.detection);
    process_start (sim, slow);
    for (uint32_t actor = 0; actor < SIM_ACTORS_MAX; actor++)
        sim->at[slow]->actors[actor].stalled_until = sim->now + 20000 * 1000;
    s_load_slowly (sim, slow, 20000);
    step_expect (sim, 'b', false);
}

//  The routers keep reporting the member as unreachable after it has returned, so it is quarantined.
static void
s_quarantined_after_loading (sim_t *sim)
{
    uint32_t slow = s_lose_last_write (sim, 0);
    const request_msg_t report = { .epoch = LINK_REQUESTS, .node = sim->at[slow]->id };
    s_load_slowly (sim, slow, 8000);
    for (unsigned step = 0; step < 60; step++) {
        for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
            if (slot != slow)
                process_ask (sim->at[slot], PEER_LINK_DOWN, &report);
        if (step == 15)
            process_start (sim, slow);
        step_run_for (sim, sim->plan.timing.detection / 10);
    }
    if (!view_member (check_newest (sim), report.node)->quarantined)
        sim_fail (sim, "the member was not quarantined");
    step_expect (sim, 'b', false);
}

//  In the next three scenarios, s_put fails unless the partition serves without the member that loads.
static void
s_load_never_ends (sim_t *sim)
{
    step_stop_all (sim);
    s_load_slowly (sim, step_holder (sim, false), sim->plan.return_wait + 1000);
    step_put (sim, "b", 1000);
    step_expect (sim, 'b', false);
}

static void
s_member_dies_while_loading (sim_t *sim)
{
    step_stop_all (sim);
    s_load_slowly (sim, step_holder (sim, false), 5000);
    step_run_for (sim, 4 * sim->plan.timing.detection);
    step_put (sim, "b", 1000);
    step_expect (sim, 'b', false);
}

static void
s_only_the_primary_restarts (sim_t *sim)
{
    uint32_t primary = step_holder (sim, true);
    process_kill (sim->at[primary], STEP_NEVER);
    s_load_slowly (sim, primary, 2 * sim->plan.timing.detection);
    step_put (sim, "b", 1000);
    step_expect (sim, 'b', false);
}

//  The disks are restored from snapshots taken one after another, and the backup's is the last.
static void
s_staggered_snapshots (sim_t *sim)
{
    step_snapshot_all (sim);
    step_put (sim, "b", 2000);
    disk_take_snapshot (sim->disks[step_holder (sim, false)]);
    step_put (sim, "c", 2000);
    step_roll_back_all_but (sim, STEP_MEMBERS);
    step_expect (sim, 'b', false);
}

//  Two voters continue from old snapshots. The third returns later, with more views and a higher ballot.
static void
s_rolled_back_quorum (sim_t *sim)
{
    step_snapshot_all (sim);
    for (unsigned round = 0; round < 6 && !sim->failed; round++) {
        nemesis_coordinator (sim)->paused_until = sim->now + 3 * SIM_SECOND;
        step_run_for (sim, 8000);
    }
    step_put (sim, "b", 2000);
    uint32_t intact = step_holder (sim, false); // The pauses may have moved the replicas
    step_roll_back_all_but (sim, intact);
    step_start_all_but (sim, intact);
    step_put (sim, "c", 1000);
    if (!sim->failed) // The next election needs the third voter
        nemesis_coordinator (sim)->paused_until = sim->now + 3 * SIM_SECOND;
    step_expect (sim, 'c', true);
}

//  ------------------------------------------------------------------------------------------------
//  Machines that boot late

#define S_RESTART_WAIT 30000

//  Returns the number of partitions that wait. The coordinator must name exactly that member for them.
static uint32_t
s_count_waiting (sim_t *sim, uint32_t late)
{
    char names[100];
    uint64_t left;
    const process_t *coordinator = sim->failed ? NULL : nemesis_coordinator (sim);
    uint32_t count = coordinator ? cluster_late_members (coordinator->cluster, names, sizeof names, &left)
                                 : 0;
    if (count && strcmp (names, sim->at[late]->self.name) != 0)
        sim_fail (sim, "partitions are waiting for \"%s\"", names);
    return count;
}

static uint32_t
s_count_replicas (sim_t *sim, uint32_t slot)
{
    uint32_t count = 0;
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++)
        count += part_has (&check_newest (sim)->parts[partition], sim->at[slot]->id);
    return count;
}

//  The intact replica is 25 s late, and has been in sync or has left the set. The coordinator may change.
static void
s_intact_member_boots_late (sim_t *sim)
{
    sim->plan.restart_wait = S_RESTART_WAIT;
    for (unsigned round = 0; round < 4 && !sim->failed; round++) {
        uint32_t late = s_lose_last_write (sim, round % 2 ? 6000 : 0);
        step_start_all_but (sim, late);
        if (round >= 2 && nemesis_coordinator (sim))
            nemesis_coordinator (sim)->paused_until = sim->now + 3 * SIM_SECOND;
        step_run_for (sim, 20000);
        if (s_count_waiting (sim, late) == 0)
            sim_fail (sim, "no partition is waiting in round %u", round);
        step_expect (sim, 'b', false);
        step_put (sim, "a", 2000);
    }
}

//  Only the partitions of a member that never returns wait, and only once, even if another has a short disk.
static void
s_wait_for_dead_member_ends (sim_t *sim)
{
    uint32_t dead = STEP_MEMBERS * (STEP_MEMBERS - 1) / 2 - step_holder (sim, true)
                    - step_holder (sim, false);
    uint32_t replicas = s_count_replicas (sim, dead);
    sim->plan.restart_wait = S_RESTART_WAIT;
    s_lose_last_write (sim, 0);
    step_start_all_but (sim, dead);
    step_put (sim, "c", 1000);
    if (s_count_waiting (sim, dead) != replicas)
        sim_fail (sim, "%u partitions are waiting instead of %u", s_count_waiting (sim, dead), replicas);
    step_run_for (sim, S_RESTART_WAIT);
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++) {
        const process_t *primary = process_of (sim, check_newest (sim)->parts[partition].primary);
        if (!primary->alive
            || storage_partition_state (primary->actors[partition % primary->actors_count].storage, partition)
                       .role
                   != ROLE_PRIMARY)
            sim_fail (sim, "p%" PRIu32 " is still waiting", partition);
    }
    step_expect (sim, 'c', false);
}

//  One member is dead and another restarts, but the third keeps running. Each takes its turn as coordinator.
static void
s_partial_restart_does_not_wait (sim_t *sim)
{
    sim->plan.restart_wait = S_RESTART_WAIT;
    for (unsigned round = 0; round < 6 && !sim->failed; round++) {
        uint32_t dead = s_leave_primary_alone (sim);
        process_kill (sim->at[step_holder (sim, true)], STEP_NEVER);
        step_run_for (sim, 100 + 700 * round);
        step_start_all_but (sim, dead);
        step_put (sim, "c", 1000);
        step_expect (sim, 'c', false);
    }
}

//  The routers report a member while it is down, and for a second after its return.
static void
s_links_fail_before_start (sim_t *sim)
{
    for (unsigned delay = 5; delay <= 45 && !sim->failed; delay += 10) {
        const uint32_t late = step_holder (sim, false);
        const request_msg_t report = { .epoch = LINK_REQUESTS, .node = sim->at[late]->id };
        step_stop_all (sim);
        for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
            if (slot != late)
                process_start (sim, slot);
        for (unsigned step = 0; step < delay + 50; step++) {
            for (uint32_t slot = 0; slot < STEP_MEMBERS && step < delay + 10; slot++)
                if (slot != late)
                    process_ask (sim->at[slot], PEER_LINK_DOWN, &report);
            if (step == delay)
                process_start (sim, late);
            step_run_for (sim, 100);
            if (view_member (check_newest (sim), report.node)->quarantined)
                sim_fail (sim, "a member that booted %u ms late is quarantined", 100 * delay);
        }
        step_expect (sim, 'a', false);
    }
}

static const rollback_scenario_t s_scenarios[] = {
    { "compare_length", s_longest_log, 2 },
    { "compare_tenure", s_longer_stale_log, 2 },
    { "compare_tail", s_equally_long_stale_log, 2 },
    { "fork_recorded", s_absent_backup, 2 },
    { "former_asked", s_former_replica_has_more, 2 },
    { "former_ahead", s_former_replica_has_less, 2 },
    { "former_awaited", s_former_replica_starts_late, 2 },
    { "absent_primary", s_absent_primary, 2 },
    { "staggered_snapshots", s_staggered_snapshots, 2 },
    { "abandoned_view", s_rolled_back_quorum, 2 },
    { "former_tail", s_former_replica_has_a_tail, 2 },
    { "fork_evidence", s_view_proves_the_loss, 2 },
    { "repeated_start", s_repeated_start_proves_the_loss, 2 },
    { "fork_tail", s_nothing_proves_the_loss, 2 },
    { "superseded_tail", s_superseded_tail, 2 },
    { "fork_history", s_two_forks, 2 },
    { "load_awaited", s_intact_member_loads_slowly, 2 },
    { "start_awaited", s_intact_member_starts_slowly, 2 },
    { "quarantined_load", s_quarantined_after_loading, 2 },
    { "endless_load", s_load_never_ends, 2 },
    { "aborted_load", s_member_dies_while_loading, 2 },
    { "single_load", s_only_the_primary_restarts, 2 },
    { "restart_awaited", s_intact_member_boots_late, 2 },
    { "dead_member", s_wait_for_dead_member_ends, 2 },
    { "partial_restart", s_partial_restart_does_not_wait, 2 },
    { "links_since_start", s_links_fail_before_start, 2 },
};
#define S_SEEDS 8
#define S_SCENARIOS (sizeof s_scenarios / sizeof s_scenarios[0])

static const rollback_scenario_t *
s_scenario (size_t index)
{
    return index < S_SCENARIOS ? &s_scenarios[index] : &jump_scenarios[index - S_SCENARIOS];
}

static void
s_run (const rollback_scenario_t *scenario, uint64_t seed, char *why, size_t size)
{
    static sim_t sim;
    memset (&sim, 0, sizeof sim);
    quiet_plan (&sim, STEP_MEMBERS);
    sim.chance = streams_of (seed);
    sim.plan.disks = sim.plan.rollbacks = true;
    sim.plan.trusts_leases = true; // step_expect cannot wait for the voters
    sim.plan.return_wait = 60000;
    sim.plan.copies = scenario->copies;
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        step_put (&sim, "a", 2000);
        scenario->run (&sim);
        snprintf (why, size, "%.250s", sim.why);
    }
    quiet_tear_down (&sim);
}

//  Which member wins an election decides whether some scenarios need their rule, so each has several seeds.
bool
rollback_scenario_run (const char *rule, char *why, size_t size)
{
    size_t at = 0;
    while (s_scenario (at)->name && strcmp (s_scenario (at)->name, rule) != 0)
        at++;
    if (!s_scenario (at)->name)
        return false;
    why[0] = 0;
    for (uint64_t seed = 1; seed <= S_SEEDS && !why[0]; seed++)
        s_run (s_scenario (at), seed, why, size);
    return true;
}

bool
rollback_scenarios_run (void)
{
    bool right = true;
    for (size_t at = 0; s_scenario (at)->name; at++) {
        char why[300] = "";
        rollback_scenario_run (s_scenario (at)->name, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenario (at)->name, why[0] ? why : "right");
        right = right && !why[0];
    }
    return right;
}
