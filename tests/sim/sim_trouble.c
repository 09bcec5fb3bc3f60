//  sim_trouble: see sim_trouble.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_trouble.h"

#include <sys/param.h>

#include "cluster/health/alarm.h"

#define S_RECOVERY (5 * SIM_SECOND)    // For a member to rejoin, once all faults are over
#define S_QUARANTINE (60 * SIM_SECOND) // Waits are remembered for 15 s, and a relapse is held for 40
#define S_STRAGGLER (4 * SIM_SECOND)   // The longest delay of a message
#define S_ALARM (ALARM_LASTS_MS * UINT64_C (1000))

typedef enum { S_DOWN, S_FROZEN, S_NETWORK, S_DISK, S_STOPPING, S_CAUSES } s_cause_t;
#define S_BIT(cause) (1u << (cause))
#define S_ANY_FAULT (S_BIT (S_DOWN) | S_BIT (S_FROZEN) | S_BIT (S_NETWORK) | S_BIT (S_DISK))

//  What justifies each finding that names a member, and for how long afterward.
static const struct {
    finding_kind_t kind;
    unsigned causes;
    uint64_t grace;
} s_blames[] = {
    { FINDING_SILENT, S_ANY_FAULT, S_RECOVERY },
    { FINDING_SILENT_VOTER, S_ANY_FAULT, S_RECOVERY },
    { FINDING_SILENT_DIVERGED, S_ANY_FAULT, S_RECOVERY },
    { FINDING_QUARANTINED, S_BIT (S_NETWORK) | S_BIT (S_FROZEN), S_QUARANTINE },
    { FINDING_SLOW_QUARANTINED, S_ANY_FAULT, S_QUARANTINE },
    { FINDING_STUCK_QUARANTINED, S_ANY_FAULT, S_QUARANTINE },
    { FINDING_STALLED, S_ANY_FAULT, 2 * S_RECOVERY },
    { FINDING_SLOW, S_ANY_FAULT, S_QUARANTINE },
    { FINDING_SLOW_QUORUM, S_BIT (S_DISK), S_QUARANTINE },
    { FINDING_STOPPING, S_BIT (S_STOPPING) | S_BIT (S_DOWN), S_RECOVERY },
    { FINDING_DISK, S_BIT (S_DISK), S_ALARM },
    { FINDING_STUCK_THREAD, S_BIT (S_FROZEN), S_ALARM },
};

//  Schedules run one after the other, so one state is enough.
static struct {
    uint64_t seen_at[SIM_SLOTS_MAX][S_CAUSES];
    uint64_t last;
    uint64_t leaderless_at; // When there was last no coordinator with a quorum
    uint64_t weather_changes, stragglers_until;
} s_state;

void
trouble_reset (void)
{
    memset (&s_state, 0, sizeof s_state);
}

uint64_t
trouble_last (void)
{
    return s_state.last;
}

uint64_t
trouble_leaderless_at (void)
{
    return s_state.leaderless_at;
}

static void
s_note (const process_t *process, s_cause_t cause, uint64_t until)
{
    uint64_t time = MIN (until, process->sim->now), *seen_at = &s_state.seen_at[process->slot][cause];
    *seen_at = MAX (*seen_at, time);
    if (cause != S_DOWN && cause != S_STOPPING)
        s_state.last = MAX (s_state.last, time);
}

static bool
s_has_bad_weather (const sim_t *sim)
{
    const network_t *network = sim->network;
    return network->loss > 0 || network->duplication > 0 || network->latency_max > 10000
           || network->queue_max != UINT32_MAX || sim->totals.weather != s_state.weather_changes
           || (!network->impaired && sim->now < s_state.stragglers_until);
}

static void
s_observe_process (const process_t *process)
{
    const sim_t *sim = process->sim;
    const network_t *network = sim->network;
    //  A member answers no health check until it has its first view, which comes after the others list it.
    s_note (process, S_DOWN, process->alive && process->view ? process->started + 1 : sim->now);
    s_state.last = MAX (s_state.last, process->alive ? process->started : process->ended);
    if (s_has_bad_weather (sim) || network_troubled (sim, process->slot)
        || (network->impaired && network->sick == process->slot))
        s_note (process, S_NETWORK, sim->now);
    if (!sim->plan.is_punctual) // A late message can make any member look silent, but only for a moment
        s_state.seen_at[process->slot][S_NETWORK] = sim->now;
    //  The others send a member's messages to a copy of it, until that has been refused.
    const process_t *copy = sim->at[sim->plan.slots_max];
    if (copy && copy->id == process->id)
        s_note (process, S_NETWORK, copy->alive ? sim->now : copy->ended);
    if (process->stopping)
        s_note (process, S_STOPPING, sim->now);
    if (!process->alive)
        return;
    s_note (process, S_FROZEN, process->paused_until);
    for (uint32_t at = 0; at < process->actors_count; at++)
        s_note (process, S_FROZEN, process->actors[at].stalled_until);
    //  A member that cannot settle the cluster's time sends heartbeats, but replicates nothing.
    if (sim->plan.ingredients & WITH (clocks) && sim->now > process->started + SIM_SECOND / 2
        && cluster_time_state (process->cluster) != CLUSTER_TIME_KNOWN)
        s_note (process, S_FROZEN, sim->now);
    if (process->disk && (disk_state (process->disk).full || disk_state (process->disk).is_slow))
        s_note (process, S_DISK, sim->now);
}

static bool
s_runs (const void *arg, node_id_t id)
{
    const sim_t *sim = arg;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (sim->at[slot] && sim->at[slot]->alive && sim->at[slot]->id == id)
            return true;
    return false;
}

void
trouble_observe (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (sim->at[slot])
            s_observe_process (sim->at[slot]);
    if (!nemesis_coordinator (sim) || !check_newest (sim) || !view_quorum (check_newest (sim), s_runs, sim))
        s_state.leaderless_at = sim->now;
    if (sim->faults_on && sim->plan.allocations)
        s_state.last = sim->now;
    if (sim->network->stragglers > 0 || sim->network->impaired)
        s_state.stragglers_until = sim->now + S_STRAGGLER;
    s_state.weather_changes = sim->totals.weather;
}

static bool
s_had (const process_t *process, unsigned causes, uint64_t grace)
{
    for (s_cause_t cause = 0; cause < S_CAUSES; cause++) {
        uint64_t seen_at = s_state.seen_at[process->slot][cause];
        if (causes & S_BIT (cause) && seen_at && seen_at + grace >= process->sim->now)
            return true;
    }
    return false;
}

//  A member can only rejoin through a coordinator that has a quorum.
static bool
s_had_troubled_voters (sim_t *sim, const view_t *view)
{
    if (s_state.leaderless_at + S_RECOVERY >= sim->now)
        return true;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const process_t *process = process_of (sim, view->members[at].id);
        if (view_is_voter (view, process->id)
            && (!process->alive || s_had (process, S_ANY_FAULT, S_RECOVERY)))
            return true;
    }
    return false;
}

//  Quarantine assumes a single sick member. If two are sick, the member between them looks like the culprit.
static bool
s_had_two_troubled_peers (const process_t *named)
{
    const sim_t *sim = named->sim;
    unsigned count = 0;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        count += sim->at[slot] && slot != named->slot
                 && s_had (sim->at[slot], S_BIT (S_NETWORK) | S_BIT (S_FROZEN), S_RECOVERY);
    return count >= 2;
}

bool
trouble_is_false_blame (process_t *asked, const finding_t *finding)
{
    sim_t *sim = asked->sim;
    const process_t *named = finding->node ? process_of (sim, finding->node) : NULL;
    if (!named || !named->alive || s_had (asked, S_ANY_FAULT, S_RECOVERY))
        return false;
    if (finding->kind == FINDING_QUARANTINED && s_had_two_troubled_peers (named))
        return false;
    const view_t *view = cluster_view (asked->cluster);
    const member_t *member = view_member (view, named->id);
    bool is_rejoining = member && (member->status == MEMBER_SUSPECT || !named->view)
                        && s_had_troubled_voters (sim, view);
    for (size_t at = 0; at < sizeof s_blames / sizeof *s_blames; at++)
        if (s_blames[at].kind == finding->kind)
            return !s_had (named, s_blames[at].causes, is_rejoining ? sim->now : s_blames[at].grace);
    return false;
}
