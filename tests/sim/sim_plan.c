//  sim_plan: turns a seed and its ingredients into a plan: the cluster's shape, its settings and its clients.
//  SPDX-License-Identifier: MPL-2.0
#include "sim.h"
#include "sim_kept.h"
#include "sim_limits.h"
#include "sim_operator.h"
#include "sim_owned.h"
#include "sim_redis.h"
#include "sim_repair.h"
#include "sim_rollback.h"
#include "sim_subscribers.h"
#include "sim_wraps.h"

//  The judges of these ingredients know which writes a member may lose if it acknowledges them before they
//  are on disk. The others expect that nothing is lost.
#define S_ALLOW_LOSS (WITH (disks) | WITH (mishaps) | WITH (watches))

static void
s_choose_shape (plan_t *plan, uint64_t seed, uint32_t copies)
{
    static const uint32_t partitions[] = { 2, 2, 2, 3, 4, 4, 8, 16 };
    plan->copies = copies ? copies : 2U + choose_if (seed, "three copies", 0.4);
    plan->has_floor = choose_if (seed, "floor", 0.5);
    plan->slots = 3 + choose_below (seed, "machines", 3);
    if (choose_if (seed, "large cluster", 0.1))
        plan->slots += choose_below (seed, "more machines", 4);
    if (plan->slots < plan->copies + 1)
        plan->slots = plan->copies + 1;
    plan->witnesses = plan->slots > plan->copies + 1 && choose_if (seed, "witness", 0.15);
    plan->slots_max = plan->slots + (plan->slots < 9 && choose_if (seed, "late machine", 0.3));
    plan->partitions = partitions[choose_below (seed, "partitions", sizeof partitions / sizeof *partitions)];
    plan->voters_max = choose_if (seed, "three voters", 0.7) ? 3 : 5;
    chance_t chance = chance_named (seed, "actors");
    for (uint32_t slot = 0; slot < SIM_SLOTS_MAX; slot++)
        plan->actors[slot] = 1 + (chance_of (&chance, 0.4) ? chance_below (&chance, SIM_ACTORS_MAX) : 0);
    plan->expect = choose_if (seed, "bootstrap together", 0.6);
    plan->same_port = choose_if (seed, "same ports", 0.5);
    plan->inner_delay = choose_if (seed, "quick threads", 0.8) ? 2000 : 30000;
}

static void
s_choose_clients (plan_t *plan, uint64_t seed)
{
    plan->clients = 5;
    plan->operations = 30;
    plan->window = choose_if (seed, "windows", 0.6) ? 2 + choose_below (seed, "window", SIM_WINDOW_MAX - 1)
                                                    : 1;
    plan->plain = choose_if (seed, "any plain", 0.3) ? 1 + choose_below (seed, "plain clients", 2) : 0;
    plan->patient = choose_if (seed, "any patient", 0.4) ? 1 + choose_below (seed, "patient clients", 2) : 0;
    plan->keys = 4 + choose_below (seed, "keys", 7);
    plan->think = choose_if (seed, "busy clients", 0.5) ? 120000 : 240000;
    plan->sessions_short = choose_if (seed, "short sessions", 0.2);
    plan->sessions_end = choose_if (seed, "ended sessions", 0.3);
}

//  A real node has fixed values for these. Tiny ones let a little data reach the code for full logs and for
//  migrations of many batches.
static void
s_choose_buffers (plan_t *plan, uint64_t seed)
{
    if (choose_if (seed, "short logs", 0.2))
        plan->log_records = choose_between (seed, "log records", 2, 10);
    if (choose_if (seed, "small logs", 0.1))
        plan->log_bytes = choose_between (seed, "log bytes", 300, 2300);
    if (choose_if (seed, "small batches", 0.5))
        plan->move_bytes = choose_between (seed, "batch", 60,
                                           choose_if (seed, "tiny batches", 0.7) ? 400 : 20000);
    plan->mangled = choose_if (seed, "mangled batches", 0.3) ? 0.1 : 0;
}

static void
s_read_settings (sim_t *sim)
{
    plan_t *plan = &sim->plan;
    plan->timing = (cluster_timing_t) { .lease = config_value (sim, CONFIG_cluster_lease),
                                        .detection = config_value (sim, CONFIG_cluster_detection),
                                        .forget = 2000,
                                        .era = plan->sessions_short ? 1000 : 600000,
                                        .meet = 30000 };
    plan->return_wait = config_value (sim, CONFIG_cluster_return_wait);
    plan->restart_wait = config_value (sim, CONFIG_cluster_restart_wait);
    plan->slow_wait = config_value (sim, CONFIG_cluster_slow_wait);
    if (plan->watches || plan->followers)
        plan->history_bytes = config_value (sim, CONFIG_memory_history);
    if (plan->followers && plan->history_bytes && plan->history_bytes < 3000) // One commit must fit
        plan->history_bytes = 3000;
}

static void
s_note_ingredients (plan_t *plan, ingredients_t with)
{
    plan->ingredients = with;
    plan->ap = with & WITH (ap);
    plan->locks = with & WITH (locks);
    plan->exec = with & WITH (exec);
    plan->commits = with & WITH (commits);
    plan->transacts = with & WITH (transact);
    plan->shared = with & WITH (shared);
    plan->joined = with & WITH (joined);
    plan->pipelines = with & WITH (pipelines);
    plan->collections = with & WITH (collections);
    plan->watches = with & WITH (watches);
    plan->followers = with & WITH (followers);
    plan->backup = with & WITH (backup);
    plan->full = with & WITH (full);
    plan->calls = with & WITH (calls);
    plan->levels = with & WITH (levels);
    plan->settings = with & WITH (settings);
    plan->limits = with & WITH (limits);
    plan->allocations = with & WITH (allocations);
    plan->lasting = with & WITH (lasting);
    plan->memory_limit = with & WITH (tight) ? 1U << 20 : 0;
}

static void
s_plan_disks (plan_t *plan, uint64_t seed)
{
    chance_t machines = chance_named (seed, "machines with disks");
    uint64_t without_disk = chance_next (&machines), later = chance_next (&machines);
    plan->disks = true;
    plan->mishaps = plan->ingredients & WITH (mishaps);
    plan->without_disk = !plan->mishaps && choose_if (seed, "some in memory", 0.25) ? without_disk : 0;
    plan->slow_sync = choose_if (seed, "quick syncs", 0.5) ? 20000 : 400000;
    plan->full_disk = choose_if (seed, "full disks", 0.5) ? 0.004 : 0;
    if (plan->mishaps && plan->commits) // Disks then fill up between the steps of a transaction
        plan->full_disk = 0.03;
    bool may_lose = !(plan->ingredients & ~S_ALLOW_LOSS);
    plan->reckless = may_lose && plan->mishaps && choose_if (seed, "reckless", 0.4);
    if (!choose_if (seed, "late syncs", 0.5))
        return;
    if (may_lose) {
        plan->later = choose_if (seed, "all sync late", 0.3) ? UINT64_MAX : later;
        plan->never = choose_if (seed, "some never sync", 0.3) ? plan->later & chance_next (&machines) : 0;
    } else if (plan->ingredients == (WITH (commits) | WITH (disks))) { // Transactions must still be atomic
        plan->later = plan->never = UINT64_MAX;
        plan->without_disk = 0;
    }
}

static void
s_plan_faultless (plan_t *plan)
{
    plan->faultless = plan->on_time = true;
    plan->quiet = 25 * SIM_SECOND;
    plan->think *= 4;
    plan->full_disk = 0;
    plan->slow_sync = 20000;
    plan->slow_wait = 1000;
}

//  Batches stay small enough for writes to overtake them, but a migration must not take minutes. The
//  workload with the most data decides, and a restored cluster may have the data of any workload.
static void
s_fit_migrations (plan_t *plan, uint64_t seed, bool restores)
{
    bool has_much_data = plan->full || plan->gateways || restores;
    bool is_paced = choose_if (seed, "paced migrations", 0.4);
    uint64_t least = plan->limits || plan->allocations ? 200000
                     : plan->large_collections         ? choose_between (seed, "large batch", 16000, 64000)
                     : has_much_data                   ? choose_between (seed, "large batch", 4000, 16000)
                     : plan->collections               ? choose_between (seed, "large batch", 1000, 4000)
                                                       : 0;
    if (least)
        plan->move_bytes = least;
    if (is_paced && !plan->limits && !plan->allocations && !has_much_data)
        plan->pace = (plan->move_bytes ? plan->move_bytes : 20000) * choose_between (seed, "pace", 1, 8);
}

static uint64_t
s_choose_megabits (uint64_t seed, ingredients_t with)
{
    return with & WITH (thin) ? choose_between (seed, "megabits", 10, 30)
                              : choose_between (seed, "megabits", 100, 1000);
}

void
plan_make (sim_t *sim, ingredients_t with, uint32_t copies)
{
    plan_t *plan = &sim->plan;
    uint64_t seed = sim->seed;
    *plan = (plan_t) { .quiet = 7 * SIM_SECOND, .is_random = true };
    s_note_ingredients (plan, with);
    s_choose_shape (plan, seed, copies);
    s_choose_clients (plan, seed);
    s_choose_buffers (plan, seed);
    s_read_settings (sim);
    if (with & WITH (zones)) {
        plan->zones = choose_between (seed, "zones of machines", UINT64_C (1) << 63, UINT64_MAX);
        plan->voters_max = choose_if (seed, "three voters", 0.5) ? 3 : 5;
    }
    //  A low limits.value_max rightly rejects the reads of a whole large collection.
    plan->large_collections = plan->collections && !plan->limits
                              && choose_if (seed, "large collections", 0.2);
    if (with & WITH (full))
        full_side_plan (sim);
    if (with & WITH (kept))
        kept_side_plan (plan);
    if (with & WITH (owned))
        owned_side_plan (plan);
    if (with & WITH (disks))
        s_plan_disks (plan, seed);
    if (with & WITH (rollbacks))
        rollback_plan (plan);
    if (with & WITH (partial))
        partial_plan (plan, with & WITH (slow), seed);
    if (with & WITH (wraps))
        wraps_plan (plan, seed);
    if (with & WITH (gateway))
        redis_side_plan (sim);
    if (with & WITH (subscribers))
        subscribers_side_plan (sim);
    if (with & WITH (faultless))
        s_plan_faultless (plan);
    if (with & WITH (bandwidth))
        plan->bandwidth = s_choose_megabits (seed, with) * 1000000 / 8;
    plan->is_punctual = with & WITH (checks) && choose_if (seed, "punctual network", 0.7);
    if (with & WITH (operator))
        operator_plan (plan);
    s_fit_migrations (plan, seed, sim->backup != NULL);
    if (with & WITH (repair))
        repair_plan (plan, seed);
    //  Only these ingredients have the default lease, which is long enough for members in different regions.
    if (with & (WITH (repair) | WITH (partial)) && choose_if (seed, "distant members", 0.3))
        plan->distance = choose_between (seed, "distance", 10000, 50000);
}
