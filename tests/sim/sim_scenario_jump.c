//  sim_scenario_jump: logs that jump after a full restart, and the disks and clients of abandoned histories.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "storage/replication/replica.h"
#include "sim_rollback_steps.h"
#include "data/watches/watch_poll.h"
#include "protocol/status.h"

//  The cluster runs twice from the same snapshots, and then one disk of the first run comes back.
static void
s_two_histories (sim_t *sim)
{
    step_snapshot_all (sim);
    step_stop_all (sim);
    step_start_all_but (sim, STEP_MEMBERS);
    step_put (sim, "b", 2000);
    step_roll_back_all_but (sim, STEP_MEMBERS);
    step_start_all_but (sim, STEP_MEMBERS);
    step_put (sim, "c", 2000);
    step_stop_all (sim);
    uint32_t abandoned = step_holder (sim, false);
    disk_roll_back (sim->disks[abandoned]);
    step_elect_without (sim, abandoned);
    step_expect (sim, 'c', true);
}

static void
s_restart_and_put (sim_t *sim, const char *text, uint32_t absent)
{
    step_stop_all (sim);
    step_start_all_but (sim, absent);
    step_put_everywhere (sim, text);
    step_put (sim, text, 2000);
}

static void
s_expect_saved (sim_t *sim, int value)
{
    step_expect (sim, value, true);
    if (!sim->check.saved[step_partition (sim)])
        sim_fail (sim, "the losing history of the key was not saved");
}

typedef struct {
    bool has[SIM_PARTITIONS_MAX];
} replicas_t;

static replicas_t
s_replicas_of (sim_t *sim, uint32_t slot)
{
    replicas_t replicas = { .has = { false } };
    for (uint32_t at = 0; at < sim->plan.partitions; at++)
        replicas.has[at] = part_has (&check_newest (sim)->parts[at], sim->at[slot]->id);
    return replicas;
}

//  Each partition jumps to random positions, so checking all of them covers each order of those positions.
static void
s_expect_all_saved (sim_t *sim, int value, const replicas_t *replicas)
{
    step_expect (sim, value, true);
    step_run_for (sim, REPLICA_AHEAD); // A replica that is not resynced is checked only before it is dropped
    for (uint32_t at = 0; at < sim->plan.partitions; at++)
        if (replicas->has[at] && !sim->check.saved[at])
            sim_fail (sim, "the losing history of partition %" PRIu32 " was not saved", at);
}

//  As s_two_histories, but the first run has restarted twice, so its logs win.
static void
s_run_twice_then_once (sim_t *sim)
{
    step_snapshot_all (sim);
    s_restart_and_put (sim, "b", STEP_MEMBERS);
    s_restart_and_put (sim, "b", STEP_MEMBERS);
    step_roll_back_all_but (sim, STEP_MEMBERS);
    s_restart_and_put (sim, "c", STEP_MEMBERS);
}

static void
s_abandoned_log_wins (sim_t *sim)
{
    s_run_twice_then_once (sim);
    step_stop_all (sim);
    disk_roll_back (sim->disks[step_holder (sim, true)]);
    s_expect_saved (sim, 'b');
}

static void
s_abandoned_view_wins (sim_t *sim)
{
    s_run_twice_then_once (sim);
    uint32_t loser = step_holder (sim, true);
    const replicas_t held = s_replicas_of (sim, loser);
    step_roll_back_all_but (sim, loser);
    s_expect_all_saved (sim, 'b', &held);
}

//  The intact disk has been through a restart that the others have forgotten, and returns too late.
static void
s_late_disk_has_jumped (sim_t *sim)
{
    step_snapshot_all (sim);
    s_restart_and_put (sim, "b", STEP_MEMBERS);
    uint32_t intact = step_holder (sim, true);
    const replicas_t held = s_replicas_of (sim, intact);
    step_roll_back_all_but (sim, intact);
    s_restart_and_put (sim, "c", intact);
    s_expect_all_saved (sim, 'c', &held);
}

//  All disks are restored. After that many restarts, one of the discarded disks returns too late.
static void
s_return_discarded_disk (sim_t *sim, unsigned restarts)
{
    uint32_t late = step_holder (sim, true);
    step_snapshot_all (sim);
    step_put (sim, "b", 2000);
    step_put (sim, "b", 2000);
    step_roll_back_all_but (sim, STEP_MEMBERS);
    while (restarts--)
        s_restart_and_put (sim, "c", STEP_MEMBERS);
    step_stop_all (sim);
    disk_roll_back (sim->disks[late]);
    s_restart_and_put (sim, "c", late);
}

static void
s_late_disk_has_not_jumped (sim_t *sim)
{
    s_return_discarded_disk (sim, 1);
    s_expect_saved (sim, 'c');
}

static void
s_late_disk_has_missed_jumps (sim_t *sim)
{
    s_return_discarded_disk (sim, JUMPS_MAX - 1);
    s_expect_saved (sim, 'c');
}

static void
s_late_disk_has_missed_too_many_jumps (sim_t *sim)
{
    s_return_discarded_disk (sim, JUMPS_MAX + 2);
    step_expect (sim, 'c', false);
    if (!sim->totals.unconfirmed)
        sim_fail (sim, "the discarded disk was not saved");
}

//  A member fails in the second run, and returns with its disk from the first. No fork is recorded.
static void
s_return_after_failure (sim_t *sim, bool forgets_jump)
{
    uint32_t loser = step_holder (sim, true);
    step_snapshot_all (sim);
    s_restart_and_put (sim, "b", STEP_MEMBERS);
    const replicas_t held = s_replicas_of (sim, loser);
    step_roll_back_all_but (sim, STEP_MEMBERS);
    s_restart_and_put (sim, "c", STEP_MEMBERS);
    process_kill (sim->at[loser], STEP_NEVER);
    step_run_for (sim, 6000);
    disk_roll_back (sim->disks[loser]);
    process_start (sim, loser);
    for (uint32_t at = 0; at < sim->plan.partitions && forgets_jump; at++) {
        const process_t *process = sim->at[loser];
        replica_find (process->actors[at % process->actors_count].storage, at)->jumps[0] = (part_jump_t) {
            .to = 0
        };
    }
    s_expect_all_saved (sim, 'c', &held);
}

static void
s_failed_member_has_jumped_elsewhere (sim_t *sim)
{
    s_return_after_failure (sim, false);
}

//  An old checkpoint may not record where the log has jumped to.
static void
s_failed_member_has_forgotten_its_jump (sim_t *sim)
{
    s_return_after_failure (sim, true);
}

//  One disk is restored, and each of two runs lacks another member. Both record a fork in the same epoch, and
//  their lone primaries jump without the view.
static void
s_both_runs_fork (sim_t *sim)
{
    uint32_t first = step_holder (sim, true), second = step_holder (sim, false);
    uint32_t restored = STEP_MEMBERS * (STEP_MEMBERS - 1) / 2 - first - second;
    replicas_t shared = s_replicas_of (sim, first);
    for (uint32_t at = 0; at < sim->plan.partitions; at++)
        shared.has[at] = shared.has[at] && s_replicas_of (sim, second).has[at];
    step_put_everywhere (sim, "a"); // A replica that returns to an empty log is only saved as unconfirmed
    step_run_for (sim, 2000);
    disk_take_snapshot (sim->disks[restored]);
    s_restart_and_put (sim, "b", second);
    step_stop_all (sim);
    disk_roll_back (sim->disks[restored]);
    check_destroy (sim);
    memset (&sim->check, 0, sizeof sim->check);
    step_allow_loss (sim);
    s_restart_and_put (sim, "c", first);
    s_restart_and_put (sim, "c", first);
    s_expect_all_saved (sim, 'c', &shared);
}

//  The backup stops before its disk knows that the only write since the snapshots is committed.
static void
s_late_disk_has_only_a_tail (sim_t *sim)
{
    uint32_t late = step_holder (sim, false);
    step_snapshot_all (sim);
    step_put_until_committed (sim, "b");
    step_roll_back_all_but (sim, STEP_MEMBERS);
    step_start_all_but (sim, STEP_MEMBERS);
    process_kill (sim->at[late], STEP_NEVER);
    step_run_for (sim, 6000);
    disk_roll_back (sim->disks[late]);
    step_expect (sim, 'a', false);
    if (sim->totals.unconfirmed != 1)
        sim_fail (sim, "%" PRIu64 " replicas were saved as unconfirmed", sim->totals.unconfirmed);
}

//  By the time the discarded disk returns, the key's primary is a replica that was rebuilt after the jump.
static void
s_late_disk_meets_rebuilt_replica (sim_t *sim)
{
    uint32_t late = step_holder (sim, true), other = step_holder (sim, false);
    step_snapshot_all (sim);
    step_put (sim, "b", 2000);
    step_put (sim, "b", 2000);
    step_roll_back_all_but (sim, STEP_MEMBERS);
    s_restart_and_put (sim, "c", STEP_MEMBERS);
    process_kill (sim->at[other], STEP_NEVER);
    step_run_for (sim, sim->plan.return_wait + 10000);
    //  The primary fails first, or the member that returns would get the partition back.
    process_kill (sim->at[late], STEP_NEVER);
    process_start (sim, other);
    step_run_for (sim, 6000);
    disk_roll_back (sim->disks[late]);
    s_expect_saved (sim, 'c');
}

//  ------------------------------------------------------------------------------------------------
//  Clients that remember versions and cursors while all disks are restored

//  Tries a request once. Returns false unless the primary has answered it with OK; `out` holds the reply.
static bool
s_try (sim_t *sim, bytes_t body, buf_t *out, reply_t *reply)
{
    const route_t route = { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    mp_reader_t reader;
    buf_reset (out);
    if (!check_newest (sim))
        return false;
    process_t *primary = sim->at[step_holder (sim, true)];
    actor_t *actor = &primary->actors[step_partition (sim) % primary->actors_count];
    return primary->alive && actor_call (actor, body, 0, &route, out) && wire_open (buf_bytes (out), &reader)
           && wire_next_reply (&reader, reply) == WIRE_RECORD && reply->status == ZGRID_OK;
}

//  Writes at the first moment that the partition serves, and returns the version.
static uint64_t
s_put_eagerly (sim_t *sim, const char *text)
{
    const bytes_t key = bytes_str (STEP_KEY);
    const value_t value = value_bytes (bytes_str (text));
    buf_t get = BUF_INIT, put = BUF_INIT, out = BUF_INIT;
    reply_t reply;
    uint64_t version = 0;
    wire_begin (&get);
    wire_request (&get, 1, OP_GET, bytes_str ("map"), &key, NULL, NULL);
    wire_begin (&put);
    wire_request (&put, 1, OP_PUT, bytes_str ("map"), &key, &value, NULL);
    for (unsigned tries = 0; !version && !sim->failed; tries++) {
        bool serves = s_try (sim, buf_bytes (&get), &out, &reply);
        if (serves && reply.value.bytes.data[0] == (uint8_t) text[0])
            version = reply.version;
        else if (serves)
            s_try (sim, buf_bytes (&put), &out, &reply);
        step_run_for (sim, 1);
        if (tries == 20000)
            sim_fail (sim, "the partition does not accept a write");
    }
    buf_clear (&get);
    buf_clear (&put);
    buf_clear (&out);
    return version;
}

//  Reads the watch at the cursor, and advances that. Returns the first byte of each value, "!" if the cursor
//  has expired, or "?" if the partition does not answer.
static const char *
s_poll (sim_t *sim, watch_span_t *cursor)
{
    static char values[16];
    const options_t options = { .given = OPT_partition | OPT_count,
                                .partition = cursor->partition,
                                .count = 8 };
    buf_t request = BUF_INIT, body = BUF_INIT, out = BUF_INIT;
    reply_t reply;
    watch_item_t item;
    size_t count = 0;
    watch_poll_begin (&request, &(watch_filter_t) { WATCH_KEY, bytes_str (STEP_KEY) }, WATCH_REPLY_BYTES, 0,
                      false);
    watch_poll_add_span (&request, cursor, 0);
    const value_t value = value_bytes (buf_bytes (&request));
    wire_begin (&body);
    wire_request (&body, 1, OP_POLL, bytes_str ("map"), NULL, &value, &options);
    bool answered = false;
    for (unsigned tries = 0; tries < 1000 && !(answered = s_try (sim, buf_bytes (&body), &out, &reply));
         tries++)
        step_run_for (sim, 1);
    if (!answered)
        values[count++] = '?';
    while (answered && watch_item_next (&reply.value.bytes, &item)) {
        *cursor = item.span;
        if (item.kind == HISTORY_PUT || item.kind == WATCH_ITEM_EXPIRED)
            values[count++] = (char) (item.kind == HISTORY_PUT ? item.value.data[0] : '!');
    }
    values[count] = 0;
    buf_clear (&request);
    buf_clear (&body);
    buf_clear (&out);
    return values;
}

static void
s_expect_poll (sim_t *sim, watch_span_t *cursor, const char *expected)
{
    uint64_t position = cursor->seq;
    const char *found = s_poll (sim, cursor);
    if (strcmp (found, expected) != 0)
        sim_fail (sim, "a watch at %" PRIu64 " gets \"%s\" instead of \"%s\"", position, found, expected);
}

static void
s_start_everyone (sim_t *sim)
{
    for (uint32_t slot = 0; slot < STEP_MEMBERS; slot++)
        if (!sim->at[slot]->alive)
            process_start (sim, slot);
}

//  The same snapshots are restored again and again. The first lost history has no restart, and each later one
//  begins with the restart that the next one repeats.
static void
s_restore_repeatedly (sim_t *sim)
{
    enum { ROUNDS = 4, WRITES = 3 };
    watch_span_t saved = { .partition = (uint16_t) step_partition (sim) }, lost[ROUNDS * WRITES];
    for (unsigned tries = 0; tries < 100 && !saved.seq; tries++, step_run_for (sim, 100))
        s_poll (sim, &saved);
    uint64_t saved_version = s_put_eagerly (sim, "b");
    step_run_for (sim, 2000);
    step_snapshot_all (sim);
    for (unsigned round = 0; round < ROUNDS && !sim->failed; round++) {
        watch_span_t cursor = saved;
        for (unsigned write = 0; write < WRITES; write++) {
            const char text[] = { (char) ('c' + write), 0 };
            uint64_t version = s_put_eagerly (sim, text);
            if (version <= saved_version || version >= NUMBERING_EXACT_MAX)
                sim_fail (sim, "version %" PRIu64 " follows %" PRIu64, version, saved_version);
            for (unsigned at = 0; at < round * WRITES; at++)
                if (lost[at].seq == version)
                    sim_fail (sim, "version %" PRIu64 " is given out again", version);
            step_run_for (sim, 500);
            s_expect_poll (sim, &cursor, write ? text : "bc");
            lost[round * WRITES + write] = cursor;
        }
        for (unsigned at = 0; at < round * WRITES; at++)
            s_expect_poll (sim, &lost[at], "!");
        step_roll_back_all_but (sim, STEP_MEMBERS);
        step_snapshot_all (sim); // The rollback has used up the snapshots
        s_start_everyone (sim);
    }
    step_expect (sim, 'b', false);
}

//  Members fail at each moment of a jump. No disk is rolled back, so all invariants about logs apply.
static void
s_interrupt_jumps (sim_t *sim)
{
    for (unsigned step = 0; step < 60 && !sim->failed; step++) {
        const char text[] = { (char) ('b' + step % 2), 0 };
        uint64_t before = check_newest (sim)->parts[step_partition (sim)].jump.to;
        step_put (sim, "x", step % 5); // The logs may end in entries that are not committed
        step_stop_all (sim);
        s_start_everyone (sim);
        for (unsigned tries = 0; tries < 20000 && !check_newest (sim)->parts[step_partition (sim)].sealed;
             tries++)
            step_run_for (sim, 1);
        step_run_for (sim, step / 3 * 4);
        if (step % 3 == 0)
            step_stop_all (sim);
        else
            process_kill (sim->at[step_holder (sim, step % 3 == 1)], STEP_NEVER);
        step_run_for (sim, step % 2 ? 10 : 4000);
        s_start_everyone (sim);
        if (s_put_eagerly (sim, text) < before + 1 + (UINT64_C (1) << NUMBERING_BITS) / 2)
            sim_fail (sim, "the log has not jumped in step %u", step);
        step_expect (sim, text[0], false);
    }
}

const rollback_scenario_t jump_scenarios[] = {
    { "jump_foreign", s_two_histories, 2 },
    { "abandoned_log", s_abandoned_log_wins, 2 },
    { "abandoned_view_wins", s_abandoned_view_wins, 2 },
    { "late_disk_has_jumped", s_late_disk_has_jumped, 2 },
    { "jump_skipped", s_late_disk_has_not_jumped, 2 },
    { "jump_previous", s_late_disk_has_missed_jumps, 2 },
    { "jump_merged", s_late_disk_has_missed_too_many_jumps, 2 },
    { "jump_elsewhere", s_failed_member_has_jumped_elsewhere, 2 },
    { "contents_ahead", s_failed_member_has_forgotten_its_jump, 2 },
    { "both_runs_fork", s_both_runs_fork, 2 },
    { "jump_tail", s_late_disk_has_only_a_tail, 2 },
    { "jumps_move", s_late_disk_meets_rebuilt_replica, 2 },
    { "jump_together", s_restore_repeatedly, 2 },
    { "jump_sealed", s_restore_repeatedly, 3 },
    { "jump_random", s_restore_repeatedly, 1 },
    { "interrupted_jumps", s_interrupt_jumps, 2 },
    { "interrupted_jumps_of_three", s_interrupt_jumps, 3 },
    { .name = NULL },
};
