//  sim_run: one schedule, from its seed to its verdict.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim_checks.h"
#include "sim_clocks.h"
#include "sim_follow.h"
#include "sim_health.h"
#include "sim_joined.h"
#include "sim_kept.h"
#include "sim_operator.h"
#include "sim_owned.h"
#include "sim_pipeline.h"
#include "sim_intents.h"
#include "sim_ports.h"
#include "sim_redis.h"
#include "sim_repair.h"
#include "sim_rollback.h"
#include "sim_limits.h"
#include "sim_settings.h"
#include "sim_subscribers.h"
#include "sim_old_hashes.h"
#include "sim_tool.h"
#include "sim_upgrade.h"

#define S_PATIENCE (60 * SIM_SECOND) // After the faults, until everything must be well
#define S_BACKUP_AGE 3600000         // Milliseconds between the foundings of the two clusters
#define S_EVENTS_MAX 3000000

//  All of it is counters.
void
totals_add (totals_t *sum, const totals_t *more)
{
    uint64_t *to = (uint64_t *) (void *) sum;
    const uint64_t *from = (const uint64_t *) (const void *) more;
    for (size_t at = 0; at < sizeof *sum / sizeof *to; at++)
        to[at] += from[at];
}

void
sim_fail (sim_t *self, const char *format, ...)
{
    if (self->failed)
        return;
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (self->why, sizeof self->why, format, arguments);
    va_end (arguments);
    self->failed = true;
    TRACE (self, "FAILED: %s", self->why);
}

void
sim_say (const sim_t *self, const char *format, ...)
{
    va_list arguments;
    va_start (arguments, format);
    fprintf (stderr, "%9.4f ", (double) self->now / 1e6);
    vfprintf (stderr, format, arguments);
    fputc ('\n', stderr);
    va_end (arguments);
}

//  ------------------------------------------------------------------------------------------------
//  Phases

typedef enum { PHASE_WORK, PHASE_HEAL, PHASE_JUDGE, PHASE_OVER } phase_t;

typedef struct {
    sim_t sim;
    phase_t phase;
    uint64_t healing_since, heal_until;
    uint64_t moves_done; // At the last look
    uint32_t extensions;
    char missing[300];
} s_run_t;

static event_fn s_on_look;

static void
s_look_in (sim_t *sim, uint64_t delay)
{
    sim_at (sim, sim->now + delay, event_new (s_on_look, bytes_of (NULL, 0)));
}

static uint64_t
s_faults (const totals_t *totals)
{
    return totals->kills + totals->pauses + totals->pauses_in_turn + totals->cuts + totals->role_cuts
           + totals->stalls + totals->isolations + totals->weather + totals->leaves + totals->arrivals;
}

//  The cluster keeps a member whose disk may have unique writes. If that disk is gone, the operator says so.
static void
s_give_up_lost_members (sim_t *sim)
{
    process_t *via = nemesis_coordinator (sim);
    for (uint32_t at = 0; via && via->view && at < via->view->members_count; at++) {
        const member_t *member = &via->view->members[at];
        const process_t *process = process_of (sim, member->id);
        if (member->diverged != DIVERGED_RETAINED || (process && sim->at[process->slot] == process))
            continue;
        char id[17];
        snprintf (id, sizeof id, "%016" PRIx64, member->id);
        const bytes_t words[] = { bytes_str ("drain"), bytes_str (id), bytes_str ("accept-data-loss") };
        TRACE (sim, "an operator gives up the writes of %s", id);
        process_admin (via, words, 3);
        return;
    }
}

//  The cluster cannot settle while a fault lasts, but the clients must finish, and all keys are judged.
static void
s_look_during_fault (s_run_t *run)
{
    sim_t *sim = &run->sim;
    if (sim->now > run->heal_until)
        sim_fail (sim, "I10: clients still wait for answers, although only one member is sick");
    if (clients_done (sim) && run->phase++ == PHASE_HEAL)
        clients_judge (sim);
}

//  At a low cluster.move_rate, rebalancing takes longer than S_PATIENCE. The number of extensions is limited,
//  because a cluster that moves partitions back and forth has not recovered.
static void
s_allow_for_moves (s_run_t *run)
{
    const sim_t *sim = &run->sim;
    uint64_t done = sim->totals.entered[MOVE_DONE], until = sim->now + S_PATIENCE / 2;
    if (done != run->moves_done && until > run->heal_until && run->extensions < 2 * sim->plan.partitions) {
        run->heal_until = until;
        run->extensions++;
    }
    run->moves_done = done;
}

//  Owners work until the cluster has settled, but on slow links it may never be at rest while they do.
static void
s_stop_busy_owners (s_run_t *run)
{
    if (run->sim.now < run->healing_since + S_PATIENCE / 2)
        return;
    kept_side_stop (&run->sim);
    owned_side_stop (&run->sim);
}

static bool
s_is_settled (sim_t *sim, char *why, size_t size)
{
    return check_settled (sim, why, size) && checks_settled (sim, why, size)
           && full_side_settled (sim, why, size) && ap_side_settled (sim, why, size)
           && transact_side_settled (sim, why, size) && joined_side_settled (sim, why, size)
           && lock_side_settled (sim, why, size) && commit_side_settled (sim, why, size)
           && intents_side_settled (sim, why, size) && redis_side_settled (sim, why, size)
           && subscribers_side_settled (sim, why, size) && watch_side_settled (sim, why, size)
           && follow_side_settled (sim, why, size) && collection_side_settled (sim, why, size)
           && kept_side_settled (sim, why, size) && owned_side_settled (sim, why, size)
           && backup_side_settled (sim, why, size) && upgrade_settled (sim, why, size)
           && old_hashes_settled (sim, why, size);
}

//  From time to time: has this phase come to its end?
static void
s_on_look (sim_t *sim, event_t *event)
{
    s_run_t *run = (s_run_t *) sim; // It is its first member
    const bool is_permanent = sim->plan.ingredients & WITH (permanent);
    event_free (event);
    switch (run->phase) {
        case PHASE_WORK:
            if (sim->now < sim->plan.quiet
                || (sim->faults_on && s_faults (&sim->totals) < 5 && sim->now < 2 * sim->plan.quiet)) {
                s_look_in (sim, 500000);
                return;
            }
            if (sim->plan.lasting && sim->faults_on) {
                sim->plan.quiet = health_judge_prolong_faults (sim);
                break;
            }
            sim->is_working = false;
            if (is_permanent) // Those without a session wait for a timeout whenever they ask the sick member
                clients_stop (sim);
            else {
                sim->network->impaired = false;
                nemesis_stop (sim);
            }
            run->phase = PHASE_HEAL;
            run->healing_since = sim->now;
            run->heal_until = sim->now + S_PATIENCE;
            break;
        case PHASE_HEAL:
        case PHASE_JUDGE:
            if (is_permanent) {
                s_look_during_fault (run);
                break;
            }
            s_give_up_lost_members (sim);
            operator_undo_late_commands (sim);
            s_allow_for_moves (run);
            s_stop_busy_owners (run);
            if (!operator_is_done (sim)) // The operator has a time limit for each step
                run->heal_until = sim->now + S_PATIENCE;
            else if (!clients_done (sim))
                snprintf (run->missing, sizeof run->missing, "clients wait for answers");
            else if (s_is_settled (sim, run->missing, sizeof run->missing)) {
                if (run->phase == PHASE_HEAL)
                    clients_judge (sim);
                run->phase++;
                run->heal_until = sim->now + S_PATIENCE; // The final reads have their own time
                if (run->phase == PHASE_OVER)
                    return;
            }
            if (sim->now > run->heal_until)
                sim_fail (sim, "I8: not well in time: %s", run->missing);
            break;
        default:
            return;
    }
    s_look_in (sim, 100000);
}

//  A partition of which no copy in sync lives, or only some that may lack their end, while others are gone
//  for good: outside of what is promised, if it refuses service.
static bool
s_lost (sim_t *sim)
{
    const view_t *view = check_newest (sim);
    for (uint32_t partition = 0; view && partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        bool whole = false, gone = false;
        for (unsigned rep = 0; rep < part->reps_count; rep++) {
            const process_t *process = process_of (sim, part->reps[rep]);
            bool lives = process && process->alive;
            whole = whole || (lives && !cluster_doubts (process->cluster));
            gone = gone || !lives || (process->disk && disk_state (process->disk).harmed);
        }
        if (gone && !whole)
            return true;
    }
    return false;
}

static void
s_set_up (sim_t *sim)
{
    chance_t *chance = &sim->chance.network;
    network_t *network = sim->network = calloc (1, sizeof *network);
    network->latency_max = 10000;
    network->queue_max = UINT32_MAX;
    network->in_order = chance_of (chance, 0.3);
    sim->plan.reorders = !network->in_order;
    network->refuses = chance_of (chance, 0.5);
    for (uint32_t key = 0; key < sim->plan.keys; key++) {
        snprintf (sim->keys[key], sizeof sim->keys[key], "key%" PRIu32, key);
        sim->recent[key] = LINEAR_ABSENT;
    }
    tools_reset ();
    upgrade_start (sim);
    old_hashes_start (sim);
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        process_start (sim, slot);
    bool restores = sim->backup != NULL; // Then clients and lockers begin when that is done
    if (!restores)
        clients_start (sim);
    backup_side_start (sim);
    mishap_start (sim);
    rollback_start (sim);
    ap_side_start (sim);
    full_side_start (sim);
    settings_side_start (sim);
    limits_side_start (sim);
    lock_side_start (sim);
    if (!restores) {
        lock_side_begin (sim);
        collection_side_start (sim, NULL);
        collection_side_begin (sim);
    }
    transact_side_start (sim);
    joined_side_start (sim);
    pipeline_side_start (sim);
    kept_side_start (sim);
    owned_side_start (sim);
    redis_side_start (sim);
    subscribers_side_start (sim);
    commit_side_start (sim);
    watch_side_start (sim);
    follow_side_start (sim, !restores);
    sim->is_working = true;
    sim->faults_on = !(sim->plan.ingredients & (WITH (partial) | WITH (repair)));
    if (sim->plan.partial)
        partial_start (sim);
    else if (sim->plan.ingredients & WITH (repair))
        repair_start (sim);
    else
        nemesis_start (sim);
    if (sim->plan.faultless)
        nemesis_stop (sim);
    health_judge_start (sim);
    ports_start (sim);
    checks_start (sim);
    operator_start (sim);
    s_look_in (sim, 1000000);
}

static void
s_tear_down (sim_t *sim)
{
    //  A process that ends closes its links to the others, so none is freed before all have ended.
    for (uint32_t at = 0; at < sim->processes_count; at++)
        process_destroy (sim->processes[at]);
    for (uint32_t at = 0; at < sim->processes_count; at++) {
        if (sim->processes[at]->owns_disk)
            disk_destroy (&sim->processes[at]->disk);
        log_positions_destroy (&sim->processes[at]->positions);
        free (sim->processes[at]);
    }
    free (sim->processes);
    for (uint32_t slot = 0; slot < SIM_SLOTS_MAX; slot++)
        disk_destroy (&sim->disks[slot]);
    kernel_clear (sim);
    clocks_reset ();
    mishap_destroy (sim);
    operator_destroy ();
    ap_side_destroy (sim);
    lock_side_destroy (sim);
    transact_side_destroy (sim);
    joined_side_destroy (sim);
    free (sim->pipelines);
    free (sim->full);
    free (sim->kept);
    free (sim->owned);
    redis_side_destroy (sim);
    free (sim->subscribers);
    commit_side_destroy (sim);
    watch_side_destroy (sim);
    follow_side_destroy (sim);
    collection_side_destroy (sim);
    check_destroy (sim);
    free (sim->network);
}

static void
s_trace_plan (const sim_t *sim)
{
    const plan_t *plan = &sim->plan;
    buf_t names = BUF_INIT;
    ingredients_print (plan->ingredients, " ", &names);
    sim_say (sim, "%u machines, %u copies, %u partitions, late syncs %" PRIx64 ":%.*s", plan->slots,
             plan->copies, plan->partitions, plan->later, (int) names.size,
             names.size ? (const char *) names.data : "");
    buf_clear (&names);
}

//  One cluster, from its founding to its end. backup: what it restores, if anything; else what it has saved.
static verdict_t
s_live (uint64_t seed, ingredients_t with, uint32_t copies, unsigned trace, totals_t *totals, char *why,
        backup_side_t **backup)
{
    static s_run_t run;
    memset (&run, 0, sizeof run);
    sim_t *sim = &run.sim;
    sim->seed = seed;
    sim->trace = trace;
    sim->backup = *backup;
    sim->wall = *backup ? S_BACKUP_AGE : 0;
    sim->chance = streams_of (seed);
    plan_make (sim, with, copies);
    if (trace)
        s_trace_plan (sim);
    if (with & WITH (clocks))
        clocks_side_start (sim);
    s_set_up (sim);
    event_t *event;
    while (!sim->failed && !sim->has_wiped && run.phase != PHASE_OVER
           && (event = kernel_take (sim)) != NULL) {
        sim->now = event->time;
        event->run (sim, event);
        if (sim->contested)
            check_leases (sim);
        if (++sim->totals.events > S_EVENTS_MAX)
            sim_fail (sim, "I8: no end after %d events: %s", S_EVENTS_MAX, run.missing);
    }
    void (*const judges[]) (sim_t *) = { check_history,   check_storages,    ap_side_check,
                                         lock_side_check, commit_side_check, backup_side_check };
    //  All but the first need a cluster that has settled.
    const size_t judges_count = with & WITH (permanent) ? 1 : sizeof judges / sizeof *judges;
    for (size_t at = 0; at < judges_count && !sim->failed && !sim->has_wiped; at++)
        judges[at](sim);
    if (sim->has_wiped)
        backup_side_destroy (&sim->backup);
    *backup = sim->backup;
    verdict_t verdict = sim->failed ? VERDICT_WRONG : VERDICT_RIGHT;
    if (sim->failed && !sim->plan.partial && memcmp (sim->why, "I8", 2) == 0 && s_lost (sim))
        verdict = VERDICT_OUTSIDE;
    if (sim->failed && bytes_has_prefix (bytes_str (sim->why), "I7: undecided"))
        verdict = VERDICT_OUTSIDE;
    snprintf (why, sizeof sim->why, "%s", sim->why);
    sim->totals.seconds = sim->now / SIM_SECOND;
    s_tear_down (sim);
    totals_add (totals, &sim->totals);
    return verdict;
}

verdict_t
sim_run (uint64_t seed, const recipe_t *recipe, unsigned trace, totals_t *totals, char why[SIM_WHY_MAX])
{
    backup_side_t *backup = NULL;
    ingredients_t with = recipe_choose (recipe, seed);
    verdict_t verdict = s_live (seed, with, recipe->copies, trace, totals, why, &backup);
    //  The cluster that restores the backup has another shape and other faults.
    with &= WITH (backup) | WITH (disks) | WITH (mishaps) | WITH (locks) | WITH (ap) | WITH (followers)
            | WITH (collections) | WITH (checks) | WITH (operator) | WITH (levels);
    if (backup && verdict == VERDICT_RIGHT)
        verdict = s_live (~seed, with, recipe->copies, trace, totals, why, &backup);
    backup_side_destroy (&backup);
    return verdict;
}
