//  sim_verify: see sim_verify.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_verify.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "storage/replication/replica.h"
#include "storage/maps/map.h"
#include "protocol/slot.h"
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"

#define S_MAP "map"
#define S_KEY "key"
#define S_HOUR 3600000

typedef enum { S_VALUE, S_DEADLINE, S_LOCK } s_damage_t;

typedef struct {
    const char *rule;
    uint32_t copies;
    s_damage_t damage;
    bool on_primary;
    bool keeps_damage; // With two replicas: the operator chooses the damaged one
    bool is_copied;    // A backup restarts and copies the damage before a pass has found it
    const char *order; // "move" or "drain": an operator replaces the backup before a pass has found it
} s_scenario_t;

static const s_scenario_t s_scenarios[] = {
    { "verify_values", .copies = 3, .damage = S_VALUE },
    { "verify_deadlines", .copies = 3, .damage = S_DEADLINE },
    { "verify_locks", .copies = 3, .damage = S_LOCK },
    { "verify_primary", .copies = 3, .damage = S_VALUE, .on_primary = true },
    { "verify_majority", .copies = 2, .damage = S_VALUE, .on_primary = true },
    { "verify_choice", .copies = 2, .damage = S_VALUE, .on_primary = true, .keeps_damage = true },
    { "verify_copies", .copies = 3, .damage = S_VALUE, .on_primary = true, .is_copied = true },
    { "contents_saved", .copies = 2, .damage = S_VALUE, .on_primary = true, .is_copied = true },
    { "contents_locks", .copies = 2, .damage = S_LOCK, .on_primary = true, .is_copied = true },
    { "contents_moved", .copies = 2, .damage = S_VALUE, .on_primary = true, .order = "move" },
    { "contents_drained", .copies = 2, .damage = S_VALUE, .on_primary = true, .order = "drain" },
};
#define S_SCENARIOS (sizeof s_scenarios / sizeof *s_scenarios)

static sim_t s_sim; // The only simulation in which replicas may differ
static const s_scenario_t *s_scenario;

//  Quiet clusters count their messages, so they keep the default pace.
void
verify_configure (const sim_t *sim, storage_config_t *config)
{
    if (sim == &s_sim ? s_scenario->is_copied || s_scenario->order : sim->plan.on_time)
        return;
    config->verify_interval = 700;
    config->verify_step = sim->plan.full ? 64 : 4u << choose_below (sim->seed, "verify step", 4);
}

bool
verify_damages (const sim_t *sim)
{
    return sim == &s_sim;
}

void
verify_check (const actor_t *actor)
{
    sim_t *sim = actor->process->sim;
    if (actor->storage->stats->verify_differences && sim != &s_sim)
        sim_fail (sim, "I6: the comparison at n%" PRIu32 " reports that replicas differ",
                  actor->process->slot);
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios

static uint32_t
s_partition (void)
{
    return slot_partition (slot_of_key (bytes_str (S_KEY)), s_sim.plan.partitions);
}

static const part_t *
s_row (void)
{
    return &check_newest (&s_sim)->parts[s_partition ()];
}

static storage_t *
s_storage (node_id_t id)
{
    const process_t *process = process_of (&s_sim, id);
    return process->actors[s_partition () % process->actors_count].storage;
}

static void
s_send (op_t op, const char *name, value_t value, const options_t *options)
{
    const bytes_t key = bytes_str (name);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, op, bytes_str (S_MAP), &key, &value, options);
    network_send_quietly (&s_sim, check_newest (&s_sim), s_partition (), buf_bytes (&body));
    buf_clear (&body);
}

//  Writes continue throughout, so the simulator's invariants show if a repair loses one.
static void
s_run_for (unsigned seconds)
{
    for (unsigned step = 0; step < 50 * seconds; step++) {
        s_send (OP_INCR, "{" S_KEY "}counter", value_int (1), NULL);
        quiet_run (&s_sim, s_sim.now + SIM_SECOND / 50);
    }
}

//  Returns true if the replica has this damage, after inflicting it if `inflicts` is set.
static bool
s_has_damage (node_id_t id, s_damage_t damage, bool inflicts)
{
    storage_t *storage = s_storage (id);
    const bytes_t map = bytes_str (S_MAP), key = bytes_str (S_KEY);
    store_t *store = map_find_store (storage, replica_find (storage, s_partition ()), map);
    lookup_t place = store_find (store, hash_key (&storage->secret, key), key);
    lock_t *lock = locks_find (&replica_find (storage, s_partition ())->locks, map, key);
    assert (place.entry && lock);
    uint8_t *value = (uint8_t *) (uintptr_t) entry_value (place.entry).data;
    if (inflicts && damage == S_VALUE)
        value[0] = 'V';
    else if (inflicts && damage == S_DEADLINE)
        store_set_deadline (store, &place, entry_version (place.entry),
                            entry_deadline (place.entry) - S_HOUR / 2);
    else if (inflicts)
        lock->token = 1;
    return value[0] == 'V' || lock->token == 1
           || entry_deadline (place.entry) < storage->cluster.now + S_HOUR * 3 / 4;
}

static void
s_expect (const s_scenario_t *scenario, unsigned damaged, bool alarm)
{
    const part_t *row = s_row ();
    unsigned found = 0;
    for (unsigned at = 0; at < row->reps_count; at++)
        found += s_has_damage (row->reps[at], scenario->damage, false);
    if (row->reps_count != scenario->copies || found != damaged)
        sim_fail (&s_sim, "%u of %u replicas are damaged; expected %u", found, row->reps_count, damaged);
    if (s_storage (row->primary)->alarms.list[FINDING_REPLICAS_DIFFER - ALARM_FIRST].stands != alarm)
        sim_fail (&s_sim, "the alarm is %s", alarm ? "missing" : "still on");
}

static void
s_replace_backup (const char *order, node_id_t backup)
{
    const view_t *view = check_newest (&s_sim);
    const member_t *spare = view->members;
    while (part_has (s_row (), spare->id))
        spare++;
    char partition[12];
    snprintf (partition, sizeof partition, "%" PRIu32, s_partition ());
    const bytes_t name = bytes_str (process_of (&s_sim, backup)->self.name);
    const bytes_t move[] = { bytes_str (order), bytes_str (partition), name, bytes_str (spare->name) };
    const bytes_t drain[] = { bytes_str (order), name };
    bool moves = strcmp (order, "move") == 0;
    process_admin (nemesis_coordinator (&s_sim), moves ? move : drain, moves ? 4 : 2);
    s_run_for (10);
    const member_t *member = view_member (check_newest (&s_sim), backup); // A drained one may have rejoined
    if (member && member->status == MEMBER_LEAVING)
        sim_fail (&s_sim, "the drained member has not left");
}

static void
s_play (const s_scenario_t *scenario)
{
    const options_t hour = { .given = OPT_px, .time = S_HOUR };
    s_send (OP_PUT, S_KEY, value_bytes (bytes_str ("value")), &hour);
    s_send (OP_TRYLOCK, S_KEY, value_nil (), &hour);
    s_run_for (1);
    node_id_t primary = s_row ()->primary, backup = s_row ()->reps[s_row ()->reps[0] == primary];
    s_has_damage (scenario->on_primary ? primary : backup, scenario->damage, true);
    if (scenario->order) {
        s_replace_backup (scenario->order, backup);
        s_expect (scenario, 2, false);
        return;
    }
    if (scenario->is_copied) {
        process_kill (process_of (&s_sim, backup), 3 * SIM_SECOND);
        s_run_for (10);
        s_send (OP_VERIFY, S_KEY, value_int (0), NULL);
        s_run_for (2);
        s_expect (scenario, 2, scenario->copies == 3);
        return;
    }
    s_run_for (6);
    if (scenario->copies == 2) {
        s_expect (scenario, 1, true);
        char words[VIEW_NAME_MAX + 8];
        node_id_t kept = scenario->keeps_damage == scenario->on_primary ? primary : backup;
        snprintf (words, sizeof words, "keep %s", process_of (&s_sim, kept)->self.name);
        s_send (OP_VERIFY, S_KEY, value_bytes (bytes_str (words)), NULL);
        s_run_for (4);
    }
    s_expect (scenario, scenario->keeps_damage ? scenario->copies : 0, false);
}

static void
s_run (const s_scenario_t *scenario, bool disks, char *why, size_t size)
{
    memset (&s_sim, 0, sizeof s_sim);
    s_scenario = scenario;
    quiet_plan (&s_sim, 3);
    s_sim.plan.copies = scenario->copies;
    s_sim.plan.disks = disks;
    s_sim.plan.partial = true; // Members wait as long for each other as in a real cluster
    s_sim.plan.return_wait = disks ? 60000 : 0;
    quiet_start (&s_sim);
    if (quiet_settle (&s_sim, why, size)) {
        why[0] = 0;
        s_play (scenario);
        if (s_sim.totals.diverged != (disks && scenario->damage != S_DEADLINE))
            sim_fail (&s_sim, "%" PRIu64 " replicas were saved", s_sim.totals.diverged);
    }
    if (s_sim.failed)
        (void) snprintf (why, size, "%s disks: %.200s", disks ? "with" : "without", s_sim.why);
    quiet_tear_down (&s_sim);
}

bool
verify_scenario_run (const char *rule, char *why, size_t size)
{
    for (size_t at = 0; at < S_SCENARIOS; at++) {
        if (strcmp (s_scenarios[at].rule, rule) != 0)
            continue;
        s_run (&s_scenarios[at], false, why, size);
        if (!why[0])
            s_run (&s_scenarios[at], true, why, size);
        return true;
    }
    return false;
}

bool
verify_scenarios_run (void)
{
    bool right = true;
    for (size_t at = 0; at < S_SCENARIOS; at++) {
        char why[300] = "";
        verify_scenario_run (s_scenarios[at].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[at].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    return right;
}
