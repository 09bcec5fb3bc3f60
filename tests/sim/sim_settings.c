//  sim_settings: see sim_settings.h. Invariants I2, I7 and I12 judge the leases.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_settings.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "cluster/health/memory_limits.h"
#include "protocol/slot.h"
#include "monitoring/statistics/stats.h"

#define S_NEVER (1000 * SIM_SECOND)
#define S_STEP 100000 // Microseconds
#define S_ROLLOUT (2 * SIM_SECOND)
#define S_KEYS 400
#define S_SMALL_LIMIT 20000 // About a fifteenth of what a member needs for those keys

static const uint64_t s_leases[] = { 400, 800, 2400 };

//  A real member needs a restart for this. Skipping it lets many more changes coincide with faults.
static void
s_request_lease (process_t *process, uint64_t lease)
{
    process->cluster->settings.requested.lease = lease;
    process->cluster->settings.requested.detection = lease / 2;
    process->cluster->settings.serial++;
}

cluster_timing_t
settings_side_timing (sim_t *sim)
{
    cluster_timing_t timing = sim->plan.timing;
    if (sim->plan.settings) {
        timing.lease = s_leases[chance_below (&sim->chance.leases, 3)];
        timing.detection = timing.lease / 2;
    }
    return timing;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    uint64_t lease = sim->faults_on ? s_leases[hash_mix (sim->seed * 1000 + sim->now / S_ROLLOUT) % 3]
                                    : sim->plan.timing.lease;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot) && chance_of (&sim->chance.leases, 0.25))
            s_request_lease (process_at (sim, slot), lease);
    sim_at (sim, sim->now + S_STEP, event);
}

void
settings_side_start (sim_t *sim)
{
    if (sim->plan.settings)
        sim_at (sim, SIM_SECOND, event_new (s_on_step, bytes_of (NULL, 0)));
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios

static void
s_run_for (sim_t *sim, unsigned seconds)
{
    for (uint64_t end = sim->now + seconds * SIM_SECOND; sim->now < end && !sim->failed;) {
        quiet_run (sim, sim->now + S_STEP);
        for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
            if (process_at (sim, slot))
                full_side_report_sizes (process_at (sim, slot));
    }
}

static process_t *
s_follower (sim_t *sim)
{
    return sim->at[(nemesis_coordinator (sim)->slot + 1) % sim->plan.slots];
}

static process_t *
s_restart (sim_t *sim, process_t *process)
{
    process_kill (process, S_NEVER);
    return process_start (sim, process->slot);
}

static void
s_roll_out_lease (sim_t *sim, uint64_t lease, unsigned seconds)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        s_request_lease (sim->at[slot], lease);
    s_run_for (sim, seconds);
    if (check_newest (sim)->agreed.lease != lease)
        sim_fail (sim, "all members ask for a lease of %" PRIu64 " in vain", lease);
}

static void
s_finish (const sim_t *sim, char *why, size_t size)
{
    if (sim->failed)
        snprintf (why, size, "%s", sim->why);
}

//  A member learns of its failover and of a longer lease together, before its storage actors learn either.
void
scenario_agreed_renewal (sim_t *sim, char *why, size_t size)
{
    process_t *away = s_follower (sim);
    network_isolate (sim, away->slot);
    s_roll_out_lease (sim, 20000, 3);
    const view_t *view = check_newest (sim);
    buf_t encoded = BUF_INIT;
    view_encode (view, &encoded);
    cluster_set_now (away->cluster, process_local (away));
    heartbeat_on_publish (away->cluster, nemesis_coordinator (sim)->id,
                          PEER_MESSAGE (PUBLISH, .version = view->version, .view = buf_bytes (&encoded)));
    buf_clear (&encoded);
    if (lease_is_current (&away->lease, process_local (away)))
        sim_fail (sim, "a longer lease has revived one that had ended");
    s_finish (sim, why, size);
}

//  A member asks for a shorter lease, but is cut off before it learns that the cluster has agreed.
void
scenario_agreed_former_lease (sim_t *sim, char *why, size_t size)
{
    s_roll_out_lease (sim, 16000, 5);
    process_t *away = s_follower (sim);
    s_request_lease (away, 1000);
    s_run_for (sim, 3);
    network_isolate (sim, away->slot);
    s_roll_out_lease (sim, 1000, 25);
    if (check_newest (sim)->former_lease)
        sim_fail (sim, "failovers still wait for a lease that has ended");
    s_finish (sim, why, size);
}

static void
s_fill (sim_t *sim)
{
    static const char s_value[1000];
    const value_t value = value_bytes (bytes_of (s_value, sizeof s_value));
    const view_t *view = check_newest (sim);
    for (unsigned number = 0; number < S_KEYS; number++) {
        char name[24];
        snprintf (name, sizeof name, "order%u", number);
        const bytes_t key = bytes_str (name);
        buf_t body = BUF_INIT;
        wire_begin (&body);
        wire_request (&body, 1, OP_PUT, bytes_str ("orders"), &key, &value, NULL);
        network_send_quietly (sim, view, slot_partition (slot_of_key (key), view->partitions),
                              buf_bytes (&body));
        buf_clear (&body);
    }
    s_run_for (sim, 2);
}

static void
s_configure (process_t *process, map_policy_t policy, uint64_t limit)
{
    cluster_set_settings (process->cluster, policy, bytes_of (NULL, 0));
    for (uint32_t at = 0; at < process->actors_count; at++)
        storage_set_limits (process->actors[at].storage,
                            &(memory_limits_t) { .bytes = limit, .policy = policy });
}

static void
s_add_stats (const process_t *process, uint64_t *entries, uint64_t *evicted)
{
    for (uint32_t at = 0; at < process->actors_count; at++) {
        const stats_t *stats = storage_stats (process->actors[at].storage);
        *entries += stats->entries;
        *evicted += stats->evicted;
    }
}

static void
s_expect_all_keys (sim_t *sim)
{
    uint64_t entries = 0, evicted = 0;
    s_run_for (sim, 15);
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        s_add_stats (sim->at[slot], &entries, &evicted);
    if (evicted || entries < (uint64_t) sim->plan.copies * S_KEYS)
        sim_fail (sim, "%" PRIu64 " entries were evicted, and the replicas hold %" PRIu64, evicted, entries);
}

//  The member is not judged too small, because all have the same limit. Only the policy protects the data.
void
scenario_agreed_policy (sim_t *sim, char *why, size_t size)
{
    s_fill (sim);
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        s_configure (sim->at[slot], slot ? MAP_POLICY_NONE : MAP_POLICY_LRU, S_SMALL_LIMIT);
    s_expect_all_keys (sim);
    s_finish (sim, why, size);
}

void
scenario_too_small (sim_t *sim, char *why, size_t size)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        s_configure (sim->at[slot], MAP_POLICY_LRU, 0);
    s_fill (sim);
    process_t *small = s_restart (sim, s_follower (sim));
    s_configure (small, MAP_POLICY_LRU, S_SMALL_LIMIT);
    s_expect_all_keys (sim);
    uint64_t entries = 0, evicted = 0;
    s_add_stats (small, &entries, &evicted);
    if (entries)
        sim_fail (sim, "a member that is far too small still holds data");
    s_finish (sim, why, size);
}

//  The member starts while the cluster is empty, so its replicas would fit into any limit.
void
scenario_implausible_limit (sim_t *sim, char *why, size_t size)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        s_configure (sim->at[slot], MAP_POLICY_LRU, 0);
    s_run_for (sim, 2);
    s_configure (s_restart (sim, s_follower (sim)), MAP_POLICY_LRU, S_SMALL_LIMIT);
    s_run_for (sim, 15);
    s_fill (sim);
    s_expect_all_keys (sim);
    s_finish (sim, why, size);
}
