//  sim_clocks: see sim_clocks.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_clocks.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "storage/replication/replica.h"
#include "sim_rollback.h"
#include "sim_stopped.h"
#include "storage/maps/map.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "storage/limits/storage_maps.h"

#define S_MEMBERS 3
#define S_KEYS 40
#define S_EPOCH UINT64_C (1700000000000)
#define S_HOUR INT64_C (3600000)
#define S_SLACK_MS 2000
#define S_DELAY_MS 3500 // The longest delay of a message in a random schedule with faults of usual length
#define S_TIE (9 * SIM_SECOND) // A little less than a starting member waits for a missing voter
#define S_SCHEDULES 12
#define S_STEPS 8

typedef struct {
    int64_t error;      // How far its wall clock is ahead
    int64_t load_error; // The same for the time by which its disk was loaded
    int64_t used_error; // And for the time that its beacon has last published, which runs on the boot clock
    int64_t bad_error;  // An error beyond the tolerance that has not been judged yet, or 0
    uint64_t may_lag_until; // Until then, its time may be behind by as long as its clocks have stood still
    unsigned reloads;
    uint64_t last_write;
    int64_t step_at_stop; // The steps that its disk has recorded; later ones count as downtime
    bool loads_slowly;
    int64_t disk_error; // Shifts the deadlines that it loads, without anyone noticing
} machine_t;

static struct {
    bool active;
    machine_t machines[SIM_SLOTS_MAX];
    uint64_t deadline; // The true time at which the keys expire
    bool has_stepped;
    int64_t step;      // How far all wall clocks have been stepped
    unsigned schedule; // Of a scenario
    //  Random schedules
    uint32_t wrong_slot;
    int64_t delay; // A delayed clock reading can set a starting member's time back by this much
    bool was_wrong;
    uint64_t changed_at; // When the wrong clock was last set, or its member last had no time
    bool excused;        // The cluster could not know which clock was wrong, so times are no longer judged
    unsigned written;
    uint64_t written_at[S_KEYS];
} s_clocks;

void
clocks_reset (void)
{
    memset (&s_clocks, 0, sizeof s_clocks);
}

static uint64_t
s_true_time (const sim_t *sim)
{
    return S_EPOCH + sim->now / 1000;
}

//  What a right wall clock shows.
static uint64_t
s_wall_time (const sim_t *sim)
{
    return s_true_time (sim) + (uint64_t) s_clocks.step;
}

int64_t
clocks_error (const process_t *process)
{
    if (!s_clocks.active)
        return -(int64_t) stopped_wall_lag (process);
    return s_clocks.excused ? 0 : s_clocks.machines[process->slot].used_error;
}

bool
clocks_may_be_wrong (const process_t *process)
{
    return !s_clocks.active || process->slot == s_clocks.wrong_slot;
}

cluster_load_time_t
clocks_start (const process_t *process, bool returns)
{
    machine_t *machine = &s_clocks.machines[process->slot];
    machine->used_error = machine->error;
    if (!machine->reloads)
        machine->load_error = machine->error;
    int64_t offset = (int64_t) (s_wall_time (process->sim) - process_local (process)) + machine->load_error;
    return (cluster_load_time_t) { returns ? machine->last_write : 0, offset, machine->reloads };
}

uint64_t
clocks_disk_time (const process_t *process, uint64_t present, uint64_t last_write)
{
    const machine_t *machine = &s_clocks.machines[process->slot];
    int64_t missed_steps = s_clocks.step - machine->step_at_stop;
    uint64_t assumed = present + (uint64_t) (machine->load_error + machine->disk_error + missed_steps);
    if (s_clocks.excused)
        return present;
    return assumed > last_write ? assumed : last_write;
}

//  True if the machine with the wrong clock is the only voter in this view, or is about to be.
static bool
s_votes_alone (sim_t *sim, const view_t *view)
{
    if (!view || (view->voters_count != 1 && view->voters_new_count != 1))
        return false;
    node_id_t voter = view->voters_count == 1 ? view->voters[0] : view->voters_new[0];
    return process_of (sim, voter)->slot == s_clocks.wrong_slot;
}

//  Returns the milliseconds by which a member's time may be behind because its clocks have stood still. It
//  cannot notice that until the other voters renew its lease (replication 10, rule 2).
static int64_t
s_allowed_lag (const process_t *process, machine_t *machine)
{
    const sim_t *sim = process->sim;
    if (sim->faults_on || sim->now <= process->clock_resumes_at
        || !lease_is_current (&process->lease, process_local (process)))
        machine->may_lag_until = s_true_time (sim) + S_DELAY_MS;
    return s_true_time (sim) < machine->may_lag_until ? (int64_t) (process_lost_time (process) / 1000) : 0;
}

bool
clocks_turn (process_t *process)
{
    if (!s_clocks.active)
        return true;
    sim_t *sim = process->sim;
    machine_t *machine = &s_clocks.machines[process->slot];
    int64_t wall_error = machine->error - (int64_t) stopped_wall_lag (process);
    cluster_clock (process->cluster, process_local (process), s_wall_time (sim) + (uint64_t) wall_error);
    cluster_time_state_t state = cluster_time_state (process->cluster);
    int64_t error = machine->used_error = wall_error - cluster_skew (process->cluster);
    if (process->slot == s_clocks.wrong_slot && state != CLUSTER_TIME_KNOWN)
        s_clocks.changed_at = s_true_time (sim);
    //  An only voter has nothing to go by if it starts, or if its clock is set. A view that a process has
    //  only read from its disk is no excuse.
    if (s_clocks.was_wrong && s_true_time (sim) < s_clocks.changed_at + S_DELAY_MS
        && (s_votes_alone (sim, check_newest (sim)) || s_votes_alone (sim, cluster_view (process->cluster))))
        s_clocks.excused = true;
    //  With one voter missing and one wrong, a starting member can only guess (replication 10, rule 3).
    if (s_clocks.was_wrong && state == CLUSTER_TIME_UNKNOWN && sim->now > process->started + S_TIE)
        s_clocks.excused = true;
    if (state == CLUSTER_TIME_RELOAD) {
        machine->load_error = error;
        machine->reloads++;
        process_kill (process, machine->loads_slowly ? 8 * SIM_SECOND : 10000);
    } else if (state == CLUSTER_TIME_KNOWN) {
        machine->reloads = 0;
        machine->last_write = s_wall_time (sim);
        machine->step_at_stop = s_clocks.step;
        int64_t lag_max = S_SLACK_MS + s_clocks.delay + s_allowed_lag (process, machine);
        //  A step reaches the members with the next heartbeats, so their times are not checked then.
        if (!s_clocks.has_stepped && (error > S_SLACK_MS || error < -lag_max))
            machine->bad_error = error;
        //  A restarted process shows its view only after it has the time, and the view may excuse it.
        if (machine->bad_error && !s_clocks.excused && cluster_view (process->cluster))
            sim_fail (sim, "n%" PRIu32 " uses a time that is off by %" PRId64 " ms", process->slot,
                      machine->bad_error);
    }
    return state != CLUSTER_TIME_RELOAD;
}

//  ------------------------------------------------------------------------------------------------
//  Keys with a TTL

static uint32_t
s_key (const sim_t *sim, unsigned number, char text[24])
{
    snprintf (text, 24, "session%u", number);
    return slot_partition (slot_of_key (bytes_str (text)), sim->plan.partitions);
}

//  Executes a request at one replica. Returns the number in its reply, or -1.
static int64_t
s_execute (process_t *process, op_t op, unsigned number, const options_t *options)
{
    char text[24];
    actor_t *actor = &process->actors[s_key (process->sim, number, text) % process->actors_count];
    bytes_t key = bytes_str (text);
    value_t value = value_bytes (key);
    buf_t request = BUF_INIT, out = BUF_INIT;
    wire_begin (&request);
    wire_request (&request, 1, op, bytes_str ("map"), &key, op == OP_PUT ? &value : NULL, options);
    wire_begin (&out);
    request_batch_t batch = { .moment = actor_moment (actor), .body_size = request.size };
    mp_reader_t replies;
    reply_t reply;
    bool answered = wire_open (buf_bytes (&request), &batch.reader)
                    && !storage_batch (actor->storage, &batch, &out, 1 << 20)
                    && wire_open (buf_bytes (&out), &replies)
                    && wire_next_reply (&replies, &reply) == WIRE_RECORD;
    assert (answered);
    int64_t result = reply.status == ZGRID_OK && reply.value.kind == VALUE_INT ? reply.value.integer : -1;
    storage_settle (actor->storage, &batch, &out, process_local (process));
    storage_flush (actor->storage, process_local (process));
    disk_take (actor);
    buf_clear (&request);
    buf_clear (&out);
    return result;
}

static void
s_fill (sim_t *sim)
{
    const options_t options = { .given = OPT_px, .time = S_HOUR };
    char text[24];
    s_clocks.deadline = s_true_time (sim) + S_HOUR;
    for (unsigned number = 0; number < S_KEYS; number++) {
        node_id_t primary = check_newest (sim)->parts[s_key (sim, number, text)].primary;
        s_execute (process_of (sim, primary), OP_PUT, number, &options);
    }
    quiet_run (sim, sim->now + 2 * SIM_SECOND);
}

//  Runs for that long, lets the cluster settle, and checks the deadline of every key on every replica.
static void
s_check_after (sim_t *sim, uint64_t seconds)
{
    const options_t options = { .given = OPT_read, .read = bytes_str ("stale") };
    char why[300], text[24];
    quiet_run (sim, sim->now + seconds * SIM_SECOND);
    for (unsigned waited = 0; !sim->failed && !check_settled (sim, why, sizeof why); waited++) {
        if (waited == 60)
            sim_fail (sim, "the cluster does not settle: %.200s", why);
        quiet_run (sim, sim->now + SIM_SECOND);
    }
    for (unsigned number = 0; number < S_KEYS && !sim->failed; number++) {
        const part_t *row = &check_newest (sim)->parts[s_key (sim, number, text)];
        for (unsigned at = 0; at < row->reps_count; at++) {
            int64_t left = s_execute (process_of (sim, row->reps[at]), OP_TTL, number, &options);
            int64_t expected = (int64_t) (s_clocks.deadline - s_true_time (sim));
            if (llabs (left - expected) > S_SLACK_MS)
                sim_fail (sim, "%s has a TTL of %" PRId64 " ms instead of %" PRId64, text, left, expected);
        }
    }
}

//  ------------------------------------------------------------------------------------------------
//  Random schedules

static int64_t
s_random_error (sim_t *sim)
{
    static const int64_t errors[] = { 2 * S_HOUR, -2 * S_HOUR, 5000, -5000, 0 };
    return errors[chance_below (&sim->chance.clocks, sizeof errors / sizeof errors[0])];
}

static void
s_send_key (sim_t *sim, const view_t *view, unsigned number)
{
    char text[24];
    uint32_t partition = s_key (sim, number, text);
    const options_t options = { .given = OPT_px, .time = S_HOUR };
    const bytes_t key = bytes_str (text);
    const value_t value = value_bytes (key);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_PUT, bytes_str ("expiring"), &key, &value, &options);
    if (view->parts[partition].primary)
        network_send_quietly (sim, view, partition, buf_bytes (&body));
    buf_clear (&body);
}

//  A replica may have applied a write at any time since it was sent, and boot clocks drift by up to 1%.
static void
s_check_deadline (const process_t *process, unsigned number)
{
    sim_t *sim = process->sim;
    char text[24];
    uint32_t partition = s_key (sim, number, text);
    storage_t *storage = process->actors[partition % process->actors_count].storage;
    const map_t *map = map_find (storage, bytes_str ("expiring"));
    const store_t *store = map ? map_store (map, partition / process->actors_count) : NULL;
    const bytes_t key = bytes_str (text);
    const entry_t *entry = store ? store_find (store, hash_key (&storage->secret, key), key).entry : NULL;
    if (!entry || s_clocks.excused || !replica_is_in_sync (replica_find (storage, partition)))
        return;
    int64_t left = (int64_t) (entry_deadline (entry) - process_local (process));
    int64_t age = (int64_t) (s_true_time (sim) - s_clocks.written_at[number]);
    if (left < S_HOUR - age - age / 100 - S_SLACK_MS || left > S_HOUR + S_SLACK_MS + s_clocks.delay)
        sim_fail (sim, "n%" PRIu32 ": %s has a TTL of %" PRId64 " ms after %" PRId64 " ms", process->slot,
                  text, left, age);
}

//  The clock goes wrong once the cluster has three voters, and stays wrong after the other faults end.
static void
s_on_step (sim_t *sim, event_t *event)
{
    const view_t *view = check_newest (sim);
    machine_t *machine = &s_clocks.machines[s_clocks.wrong_slot];
    if (sim->faults_on && view && view->voters_count >= S_MEMBERS
        && chance_of (&sim->chance.clocks, machine->error ? 0.05 : 0.5)) {
        machine->error = s_random_error (sim);
        s_clocks.was_wrong = true;
        s_clocks.changed_at = s_true_time (sim);
        TRACE (sim, "the clock of n%" PRIu32 " is %" PRId64 " ms ahead", s_clocks.wrong_slot, machine->error);
    }
    if (sim->faults_on && view && s_clocks.written < S_KEYS) {
        s_clocks.written_at[s_clocks.written] = s_true_time (sim);
        s_send_key (sim, view, s_clocks.written++);
    }
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        const process_t *process = process_at (sim, slot);
        for (unsigned number = 0; process && process->actors_count && number < s_clocks.written; number++)
            s_check_deadline (process, number);
    }
    sim_at (sim, sim->now + SIM_SECOND / 4, event);
}

void
clocks_side_start (sim_t *sim)
{
    s_clocks.active = true;
    s_clocks.delay = (int64_t) MAX (S_DELAY_MS, nemesis_scale (sim, S_DELAY_MS));
    s_clocks.wrong_slot = chance_below (&sim->chance.clocks, sim->plan.slots);
    sim->plan.voters_max = S_MEMBERS;
    sim_at (sim, SIM_SECOND / 4, event_new (s_on_step, bytes_of (NULL, 0)));
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios

//  One machine's clock keeps changing, and any members restart, up to five seconds apart.
static void
s_random_restarts (sim_t *sim)
{
    machine_t *machine = &s_clocks.machines[chance_below (&sim->chance.clocks, S_MEMBERS)];
    for (unsigned step = 0; step < S_STEPS && !sim->failed; step++) {
        uint32_t victims = chance_below (&sim->chance.clocks, 1 << S_MEMBERS);
        uint64_t downtime = chance_below (&sim->chance.clocks, 20);
        for (uint32_t slot = 0; slot < S_MEMBERS; slot++)
            if (victims >> slot & 1)
                process_kill (sim->at[slot],
                              downtime * SIM_SECOND
                                  + chance_between (&sim->chance.clocks, 1000, 5 * SIM_SECOND));
        machine->error = s_random_error (sim);
        s_check_after (sim, downtime + 7);
    }
}

//  One disk is rolled back, and an intact member takes so long to reload that it leaves the in-sync sets.
static void
s_slow_reload (sim_t *sim)
{
    for (uint32_t slow = 0; slow < S_MEMBERS && !sim->failed; slow++) {
        disk_t *restored = sim->disks[(slow + 1) % S_MEMBERS];
        disk_take_snapshot (restored);
        quiet_run (sim, sim->now + 5 * SIM_SECOND);
        s_fill (sim);
        for (uint32_t slot = 0; slot < S_MEMBERS; slot++) {
            process_kill (sim->at[slot], SIM_SECOND);
            s_clocks.machines[slot].error = slot == slow ? 5000 : 0;
            s_clocks.machines[slot].loads_slowly = slot == slow;
        }
        disk_roll_back (restored);
        s_check_after (sim, 20);
    }
}

//  Without the third voter, the other two must still serve, and by the right one of their clocks.
static void
s_missing_voter (sim_t *sim)
{
    for (int64_t sign = -1; sign <= 1 && !sim->failed; sign += 2) {
        for (uint32_t slot = 0; slot < S_MEMBERS; slot++)
            process_kill (sim->at[slot], (slot == 2 ? 40 : 10) * SIM_SECOND);
        s_clocks.machines[0].error = sign * 2 * S_HOUR;
        quiet_run (sim, sim->now + 35 * SIM_SECOND);
        for (uint32_t slot = 0; slot < 2; slot++)
            if (!lease_is_current (&sim->at[slot]->lease, process_local (sim->at[slot])))
                sim_fail (sim, "n%" PRIu32 " does not serve without the third voter", slot);
        s_check_after (sim, 10);
    }
}

//  A member with a right clock is drained. In turn, each of the other two has the wrong clock, so in some of
//  the schedules that one remains as the only voter.
static void
s_last_voter (sim_t *sim)
{
    s_clocks.machines[1 + s_clocks.schedule % 2].error = s_clocks.schedule / 2 ? -2 * S_HOUR : 2 * S_HOUR;
    quiet_run (sim, sim->now + 2 * SIM_SECOND);
    process_leave (sim->at[0]);
    quiet_run (sim, sim->now + 30 * SIM_SECOND);
}

//  A member loads wrong deadlines, and has missed this many writes that it needs a resync.
static void
s_wrong_deadlines (sim_t *sim)
{
    process_kill (sim->at[1], 10 * SIM_SECOND);
    s_clocks.machines[1].disk_error = S_HOUR / 2;
    quiet_run (sim, sim->now + 5 * SIM_SECOND);
    for (unsigned number = S_KEYS; number < 10 * S_KEYS; number++) {
        s_send_key (sim, check_newest (sim), number);
        quiet_run (sim, sim->now + 5000);
    }
    s_check_after (sim, 10);
}

//  ------------------------------------------------------------------------------------------------
//  Steps of all clocks while a member is down

static int64_t
s_step_of_schedule (void)
{
    static const int64_t steps[] = { 2 * S_HOUR, -2 * S_HOUR, 6000, -6000, S_HOUR / 2 };
    return steps[s_clocks.schedule % (sizeof steps / sizeof *steps)];
}

static void
s_step_clocks (sim_t *sim, int64_t step)
{
    s_clocks.has_stepped = true;
    s_clocks.step += step;
    TRACE (sim, "all clocks are stepped to %" PRId64 " ms ahead", s_clocks.step);
}

//  The member leaves the in-sync sets, but misses no write.
static void
s_step_during_outage (sim_t *sim)
{
    process_kill (sim->at[s_clocks.schedule % S_MEMBERS], 10 * SIM_SECOND);
    s_step_clocks (sim, s_step_of_schedule ());
    s_check_after (sim, 15);
}

//  The member is back before anybody has missed it, and is still the primary of some partitions.
static void
s_step_during_short_restart (sim_t *sim)
{
    process_kill (sim->at[s_clocks.schedule % S_MEMBERS], 1000);
    s_step_clocks (sim, s_step_of_schedule ());
    s_check_after (sim, 10);
}

//  Only one member misses the step, but the others stop too before they can continue without it.
static void
s_step_between_stops (sim_t *sim)
{
    uint32_t first = s_clocks.schedule % S_MEMBERS;
    process_kill (sim->at[first], 3 * SIM_SECOND);
    s_step_clocks (sim, s_clocks.schedule % 2 ? 6000 : 2 * S_HOUR);
    quiet_run (sim, sim->now + SIM_SECOND / 3);
    for (uint32_t slot = 0; slot < S_MEMBERS; slot++)
        if (slot != first)
            process_kill (sim->at[slot], 3 * SIM_SECOND);
    s_check_after (sim, 15);
}

//  Any member restarts for any time, with any step, and may miss more writes than the logs keep.
static void
s_random_steps (sim_t *sim)
{
    static const uint64_t downtimes[] = { 1000, SIM_SECOND, 8 * SIM_SECOND };
    for (unsigned round = 0; round < S_STEPS / 2 && !sim->failed; round++) {
        uint64_t downtime =
            downtimes[chance_below (&sim->chance.clocks, sizeof downtimes / sizeof *downtimes)];
        process_kill (sim->at[chance_below (&sim->chance.clocks, S_MEMBERS)], downtime);
        s_step_clocks (sim, s_random_error (sim));
        for (unsigned left = chance_below (&sim->chance.clocks, 2) * 10 * S_KEYS; left; left--) {
            s_send_key (sim, check_newest (sim), S_KEYS + left);
            quiet_run (sim, sim->now + 5000);
        }
        s_check_after (sim, 15);
    }
}

static const struct {
    const char *rule;
    void (*run) (sim_t *sim);
    unsigned schedules;
} s_scenarios[] = { { "clock_reload", s_random_restarts, S_SCHEDULES },
                    { "clock_tie_ends", s_missing_voter, 1 },
                    { "reload_awaited", s_slow_reload, 1 },
                    { "range_deadlines", s_wrong_deadlines, 1 },
                    { "clock_distrust", s_last_voter, 4 },
                    { "deadlines_learner", s_step_during_outage, 5 },
                    { "deadlines_backup", s_step_during_short_restart, 5 },
                    { "deadlines_primary", s_step_during_short_restart, 3 },
                    { "deadlines_longest", s_step_between_stops, 4 },
                    { "clock_steps", s_random_steps, S_SCHEDULES } };
#define S_SCENARIOS (sizeof s_scenarios / sizeof s_scenarios[0])

static void
s_play (void (*run) (sim_t *sim), unsigned seed, char *why, size_t size)
{
    static sim_t sim;
    memset (&sim, 0, sizeof sim);
    s_clocks.active = true;
    s_clocks.schedule = seed;
    quiet_plan (&sim, S_MEMBERS);
    sim.chance = streams_of (seed);
    sim.plan.disks = true;
    sim.plan.return_wait = 60000;
    sim.plan.log_records = run == s_wrong_deadlines || run == s_random_steps ? 16 : 0;
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        why[0] = 0;
        s_fill (&sim);
        run (&sim);
    }
    if (sim.failed)
        snprintf (why, size, "schedule %u: %.250s", seed, sim.why);
    quiet_tear_down (&sim);
    clocks_reset ();
}

bool
clock_scenario_run (const char *rule, char *why, size_t size)
{
    for (size_t at = 0; at < S_SCENARIOS; at++) {
        if (strcmp (s_scenarios[at].rule, rule) != 0)
            continue;
        why[0] = 0;
        for (unsigned seed = 0; seed < s_scenarios[at].schedules && !why[0]; seed++)
            s_play (s_scenarios[at].run, seed, why, size);
        return true;
    }
    return false;
}

bool
clock_scenarios_run (void)
{
    bool right = true;
    for (size_t at = 0; at < S_SCENARIOS; at++) {
        char why[300] = "";
        clock_scenario_run (s_scenarios[at].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[at].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    return right;
}
