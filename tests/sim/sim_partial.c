//  sim_partial: one member is sick in some way, and then dies, recovers or stays sick. Nothing else goes
//  wrong, so the whole promise must hold: nothing is lost, no healthy member is blamed, and every partition
//  takes writes again in time, while the member is still sick.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "sim_intents.h"
#include "protocol/slot.h"

#define S_STEP (SIM_SECOND / 4)
#define S_WRITABLE (10 * SIM_SECOND)
#define S_WRITABLE_HUNG (15 * SIM_SECOND)
#define S_FAILOVER_SYNCS 32               // The elections and views of a failover and of a change of voters
#define S_ROUTER_NOTICES (3 * SIM_SECOND) // As in actors/router/router_reach.c
#define S_LASTING (40 * SIM_SECOND)       // Longer than any timer that could end a pause in writes
#define S_AFTERMATH (4 * SIM_SECOND)      // How long writes go on after the end of the sickness

typedef enum {
    SICK_NETWORK,
    SICK_ONE_LINK,
    SICK_SLOW,
    SICK_DEAD,
    SICK_FROZEN,
    SICK_STUTTER,
    SICK_DISK,
    //  The following need plan_t.slow_wait
    SICK_SLOW_DISK,
    SICK_STARVED,       // It gets the CPU for a moment every second or two
    SICK_ALL_DISKS,     // All disks become slow within two seconds, so nobody is to blame
    SICK_STUCK_JOURNAL, // It stores nothing, and neither the disk's watch nor the watchdog notices
    SICK_STUCK_ACTOR,   // One storage actor stands still
    SICK_SLOW_VOTES     // The coordinator dies, and the election needs a voter with a slow disk
} sickness_t;

//  Schedules run one after the other, so one state is enough.
static struct {
    process_t *victim;
    sickness_t sickness;
    uint64_t began, ends;
    bool dies, over;
    uint64_t sync_time; // Of slow disks
    uint64_t written;   // A bit for each partition that gets writes all the time
    process_t *slow_voter;
    bool is_out;        // The victim has been quarantined as stuck
    bool has_slow_peer; // Another disk was seen to be slow before the victim could be judged
    bool had_election;  // The cluster has been without a coordinator
    bool was_slow;      // The victim has been quarantined as slow
    struct {
        uint64_t version, since;
    } locks[SIM_PARTITIONS_MAX]; // The oldest intent of each partition, and since when it has been that
} s_state;

void
partial_plan (plan_t *plan, bool slow, uint64_t seed)
{
    chance_t stream = chance_named (seed, "partial plan"), *chance = &stream;
    plan->partial = plan->expect = true;
    plan->slots = plan->slots_max = chance_of (chance, 0.6) ? 3 : 4 + chance_below (chance, 2);
    plan->witnesses = plan->slots > 3 && chance_of (chance, 0.2);
    for (uint32_t slot = 0; slot < plan->slots; slot++)
        plan->actors[slot] = 1 + chance_of (chance, 0.3);
    plan->partitions = 3 + chance_below (chance, 4);
    plan->sessions_short = false;
    plan->think = 800000;
    plan->timing = (cluster_timing_t) {
        .lease = 1000, .detection = 1000, .forget = 8000, .era = 600000, .meet = 30000
    };
    plan->quiet = UINT64_MAX; // Until the sickness is over
    plan->without_disk = plan->slow_sync = plan->never = 0;
    plan->full_disk = 0;
    plan->disks = chance_of (chance, 0.5) || plan->disks;
    plan->later = plan->disks && chance_of (chance, 0.3) ? UINT64_MAX : 0;
    plan->return_wait = plan->disks && chance_of (chance, 0.5) ? 8000 : 0;
    plan->slow_wait = slow ? 1000 : 0;
    plan->disks = plan->disks || slow;
}

//  ------------------------------------------------------------------------------------------------
//  Falling sick

static bool
s_is_permanent (const sim_t *sim)
{
    return sim->plan.ingredients & WITH (permanent);
}

static impairment_t
s_any_impairment (chance_t *chance)
{
    switch (chance_below (chance, 5)) {
        case 0:
            return (impairment_t) { .loss = 0.2 + 0.007 * chance_below (chance, 100) };
        case 1:
            return (impairment_t) { .delay = chance_between (chance, 100000, 4000000) };
        default:
            return (impairment_t) { .loss = 1 };
    }
}

//  Any set of channels fails, in one direction or in both. peers: a bit for each machine at the other end.
static void
s_impair (sim_t *sim, uint64_t peers)
{
    network_t *network = sim->network;
    chance_t *chance = &sim->chance.faults;
    uint32_t channels = chance_of (chance, 0.4) ? 1u << chance_below (chance, CHANNELS)
                                                : 1 + chance_below (chance, (1u << CHANNELS) - 1);
    bool uniform = chance_of (chance, 0.7);
    uint32_t directions = 1 + chance_below (chance, 3);
    impairment_t impairment = s_any_impairment (chance);
    for (uint32_t channel = 0; channel < CHANNELS; channel++)
        for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
            if (!uniform) {
                directions = chance_below (chance, 4);
                impairment = s_any_impairment (chance);
            }
            for (uint32_t way = 0; way < 2; way++) {
                if (!(channels >> channel & peers >> slot & directions >> way & 1))
                    continue;
                network->impairments[channel][way][slot] = impairment;
                TRACE (sim, "channel %" PRIu32 " %s n%" PRIu32 ": loss %.2f, delay %" PRIu64 " ms", channel,
                       way ? "from" : "to", slot, impairment.loss, impairment.delay / 1000);
            }
        }
    network->sick = s_state.victim->slot;
    network->impaired = true;
    sim->totals.bad_links++;
}

//  A member without replicas never waits for its disk, so it cannot tell the others that this is slow too.
//  The same may be true of one that syncs late.
static bool
s_uses_all_disks (const view_t *view)
{
    for (uint32_t index = 0; index < view->members_count; index++) {
        bool has_replica = view->members[index].witness;
        for (uint32_t partition = 0; partition < view->partitions; partition++)
            has_replica = has_replica || part_has (&view->parts[partition], view->members[index].id);
        if (!has_replica)
            return false;
    }
    return true;
}

//  A quarter of the schedules keep another sickness, to show that the rules do not disturb each other.
static void
s_choose_slowness (sim_t *sim)
{
    chance_t *chance = &sim->chance.faults;
    uint32_t kind = chance_below (chance, 8);
    if (kind < 2 || !s_state.victim->actors_count)
        return;
    bool affects_all = kind == 7 && !s_is_permanent (sim) && !sim->plan.later
                       && s_uses_all_disks (check_newest (sim));
    s_state.sickness = kind < 4 || !s_state.victim->disk ? SICK_STARVED
                       : affects_all                     ? SICK_ALL_DISKS
                                                         : SICK_SLOW_DISK;
    s_state.ends = sim->now + chance_between (chance, 4 * SIM_SECOND, 40 * SIM_SECOND);
    s_state.written = UINT64_MAX;
    s_state.sync_time = chance_between (chance, 1200000, 4500000);
    s_state.dies = s_state.sickness != SICK_ALL_DISKS && chance_of (chance, 0.5);
    if (s_state.sickness != SICK_STARVED) {
        disk_slow_down (s_state.victim, s_state.sync_time);
        sim->totals.slow_disks++;
    }
}

static void
s_slow_down_disks (sim_t *sim, uint64_t sync_time)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        process_t *process = process_at (sim, slot);
        if (process && process->disk)
            disk_slow_down (process, sync_time);
    }
}

//  For how long a partition may commit no write.
static uint64_t
s_outage_max (void)
{
    //  A member whose disk is the first to slow down rightly resigns or is quarantined, as long as the other
    //  disks are idle. The election or failover then has slow voters.
    if (s_state.sickness == SICK_SLOW_VOTES
        || (s_state.sickness == SICK_ALL_DISKS && (s_state.had_election || s_state.was_slow)))
        return S_WRITABLE / 2 + S_FAILOVER_SYNCS * s_state.sync_time;
    return s_state.sickness >= SICK_DISK ? S_WRITABLE_HUNG : S_WRITABLE;
}

static void
s_slow_down_votes (sim_t *sim, process_t *coordinator)
{
    s_state.sickness = SICK_SLOW_VOTES;
    s_state.victim = coordinator;
    const view_t *view = check_newest (sim);
    while (!s_state.slow_voter || s_state.slow_voter == coordinator)
        s_state.slow_voter = process_of (
            sim, view->voters[chance_below (&sim->chance.faults, view->voters_count)]);
    s_state.sync_time = chance_between (&sim->chance.faults, 400000, 4000000);
    s_state.ends = sim->now + s_outage_max () + SIM_SECOND;
    disk_slow_down (s_state.slow_voter, s_state.sync_time);
    sim->totals.kills++;
    process_kill (coordinator, s_state.ends - sim->now);
}

//  Returns false if the schedule keeps another sickness.
static bool
s_choose_stall (sim_t *sim, process_t *coordinator)
{
    process_t *victim = s_state.victim;
    uint32_t kind = chance_below (&sim->chance.faults, 8);
    if (kind > 2 || !victim->actors_count || !victim->disk)
        return false;
    s_state.written = UINT64_MAX;
    s_state.ends = sim->now + chance_between (&sim->chance.faults, 4 * SIM_SECOND, 45 * SIM_SECOND);
    if (kind == 0 && coordinator)
        s_slow_down_votes (sim, coordinator);
    else if (kind == 1) {
        s_state.sickness = SICK_STUCK_ACTOR;
        victim->actors[chance_below (&sim->chance.faults, victim->actors_count)].stalled_until = s_state.ends;
    } else {
        s_state.sickness = SICK_STUCK_JOURNAL;
        disk_stop_journal (victim);
    }
    return true;
}

static uint64_t
s_end_of_fault (const sim_t *sim)
{
    return s_state.ends + (s_is_permanent (sim) ? 1000 * SIM_SECOND : 0);
}

static void
s_fall_sick (sim_t *sim)
{
    chance_t *chance = &sim->chance.faults;
    process_t *coordinator = nemesis_coordinator (sim);
    uint32_t slots = sim->plan.slots, kind = chance_below (chance, 10);
    process_t *victim = coordinator && chance_of (chance, 0.3) ? coordinator
                                                               : sim->at[chance_below (chance, slots)];
    s_state.victim = victim;
    s_state.sickness = kind < 3                   ? SICK_ONE_LINK
                       : kind == 3                ? SICK_SLOW
                       : kind < 6 && victim->disk ? SICK_DISK
                                                  : SICK_NETWORK;
    if (choose_if (sim->seed, "simple sickness", 0.25))
        s_state.sickness = (sickness_t) (SICK_DEAD + choose_below (sim->seed, "which simple sickness", 3));
    s_state.began = sim->now;
    s_state.ends = sim->now
                   + chance_between (chance, S_STEP, (chance_of (chance, 0.5) ? 6 : 18) * SIM_SECOND);
    s_state.dies = chance_of (chance, 0.8);
    s_state.written = chance_of (chance, 0.6) ? UINT64_MAX : chance_next (chance);
    if (sim->plan.slow_wait && !s_choose_stall (sim, coordinator))
        s_choose_slowness (sim);
    if (s_is_permanent (sim) || (choose_if (sim->seed, "long sickness", 0.2) && !s_state.slow_voter)) {
        s_state.written = UINT64_MAX;
        s_state.ends = s_state.slow_voter ? s_state.ends : sim->now + S_LASTING;
    }
    TRACE (sim, "n%" PRIu32 " falls sick (%d) until %.3f", s_state.victim->slot, s_state.sickness,
           (double) s_state.ends / 1e6);
    if (s_state.sickness == SICK_NETWORK)
        s_impair (sim, UINT64_MAX);
    else if (s_state.sickness == SICK_ONE_LINK)
        s_impair (sim, UINT64_C (1) << (victim->slot + 1 + chance_below (chance, slots - 1)) % slots);
    else if (s_state.sickness == SICK_DISK)
        disk_hang (victim, true);
    else if (s_state.sickness == SICK_DEAD)
        process_kill (victim, s_end_of_fault (sim) - sim->now);
    else if (s_state.sickness == SICK_FROZEN)
        victim->paused_until = s_end_of_fault (sim);
    sim->totals.slow_members += s_state.sickness == SICK_SLOW;
    sim->totals.hung_disks += s_state.sickness == SICK_DISK;
}

//  A slow member runs only now and then, as a whole or in one of its threads.
static void
s_slow_down (sim_t *sim)
{
    process_t *victim = s_state.victim;
    uint64_t until = sim->now + chance_between (&sim->chance.faults, 50000, 2500000);
    if (victim->paused_until > sim->now)
        return;
    if (victim->actors_count && chance_of (&sim->chance.faults, 0.3))
        victim->actors[chance_below (&sim->chance.faults, victim->actors_count)].stalled_until = until;
    else
        victim->paused_until = until;
}

static void
s_stay_sick (sim_t *sim)
{
    process_t *victim = s_state.victim;
    for (uint32_t at = 0; s_state.sickness == SICK_STUCK_ACTOR && at < victim->actors_count; at++)
        if (victim->actors[at].stalled_until) // The sickness may have been prolonged since it began
            victim->actors[at].stalled_until = s_end_of_fault (sim);
    if (s_state.sickness == SICK_SLOW)
        s_slow_down (sim);
    else if (s_state.sickness == SICK_STUTTER)
        nemesis_stutter (victim);
    else if (s_state.sickness == SICK_STARVED && victim->paused_until + S_STEP / 5 < sim->now)
        victim->paused_until = sim->now + chance_between (&sim->chance.faults, 600000, 2200000);
    else if (s_state.sickness == SICK_ALL_DISKS && sim->now - s_state.began == 2 * SIM_SECOND)
        s_slow_down_disks (sim, s_state.sync_time);
}

//  Routers probe the members to which they forward requests. That code is in an actor, so it is imitated
//  here.
static void
s_report_requests (sim_t *sim)
{
    const process_t *victim = s_state.victim;
    if (!sim->network->impaired || !victim->actors_count || sim->now - s_state.began < S_ROUTER_NOTICES)
        return;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        process_t *process = process_at (sim, slot);
        if (process && process != victim && sim->network->impairments[CHANNEL_REQUESTS][1][slot].loss == 1)
            process_ask (process, PEER_LINK_DOWN,
                         &(request_msg_t) { .epoch = LINK_REQUESTS, .node = victim->id });
    }
}

//  A member that dies takes its disk with it. Another one starts on its machine later.
static void
s_end_sickness (sim_t *sim)
{
    process_t *victim = s_state.victim;
    TRACE (sim, "n%" PRIu32 " %s", victim->slot, s_state.dies ? "dies" : "recovers");
    s_state.over = true;
    sim->network->impaired = false;
    s_slow_down_disks (sim, 0);
    if (victim->alive && (s_state.sickness == SICK_DISK || s_state.sickness == SICK_STUCK_JOURNAL))
        disk_hang (victim, false);
    if (!s_state.dies || !victim->alive)
        return;
    sim->totals.kills++;
    process_kill (victim, S_AFTERMATH);
    disk_destroy (&sim->disks[victim->slot]);
    victim->disk = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  The promise

static void
s_write (sim_t *sim, const view_t *view, uint32_t partition)
{
    const value_t one = value_int (1);
    char name[24];
    unsigned number = 0;
    do
        (void) snprintf (name, sizeof name, "tick%u", number++);
    while (slot_partition (slot_of_key (bytes_str (name)), view->partitions) != partition);
    const bytes_t key = bytes_str (name);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_INCR, bytes_str ("ticks"), &key, &one, NULL);
    network_send_quietly (sim, view, partition, buf_bytes (&body));
    buf_clear (&body);
}

static void
s_check_writable (sim_t *sim, uint32_t partition)
{
    const check_t *check = &sim->check;
    uint64_t last = check->last[partition] ? check->log[partition][check->last[partition]].at : 0;
    uint64_t since = last > s_state.began ? last : s_state.began;
    if (sim->now - since > s_outage_max ())
        sim_fail (sim, "I10: p%" PRIu32 " has committed no write since %.3f", partition,
                  (double) since / 1e6);
}

//  Simulated routers notice only the links that fail completely. A member that reaches no other has no detour
//  either, and is not quarantined for that (quarantine.c).
static bool
s_has_poor_request_link (const sim_t *sim)
{
    const network_t *network = sim->network;
    bool reaches_another = false;
    for (uint32_t at = 0; at < 2 * sim->plan.slots; at++) {
        const uint32_t slot = at / 2;
        const impairment_t *link = &network->impairments[CHANNEL_REQUESTS][at % 2][slot];
        if (link->delay || (link->loss > 0 && link->loss < 1))
            return true;
        reaches_another |= slot != network->sick && !network_drops_requests (sim, network->sick, slot);
    }
    return !reaches_another;
}

//  A partition that commits is of no use to a client whose key is locked by an unfinished transaction.
static void
s_check_locked_keys (sim_t *sim, const view_t *view, uint32_t partition)
{
    const process_t *primary = process_of (sim, view->parts[partition].primary);
    oldest_lock_t lock = primary->alive ? intents_side_oldest_lock (primary, partition)
                                        : (oldest_lock_t) { 0 };
    //  A resolver has to look twice to see that a sliced transaction makes no progress.
    uint64_t limit = s_outage_max () + (lock.is_slice ? INTENT_PATIENCE_MS * 1000 : 0);
    //  If slow disks stay in sync, each of the resolver's requests may take longer than its deadline.
    bool is_too_slow = s_state.sickness == SICK_ALL_DISKS || s_state.sickness == SICK_SLOW_VOTES;
    //  The other workloads can keep a tiny log too full for them.
    is_too_slow |= sim->plan.log_records || sim->plan.log_bytes;
    if (!lock.version || lock.version != s_state.locks[partition].version) {
        s_state.locks[partition].version = lock.version;
        s_state.locks[partition].since = sim->now;
    } else if (sim->now - s_state.locks[partition].since > limit && !s_has_poor_request_link (sim)
               && !is_too_slow)
        sim_fail (sim, "I10: the intent %.*s has locked keys of p%" PRIu32 " since %.3f", (int) lock.key.size,
                  lock.key.data, partition, (double) s_state.locks[partition].since / 1e6);
}

//  A disk that has had no work does not look slow. Clients that wait for the victim may have sent none.
static bool
s_is_other_disk_busy (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        const process_t *process = process_at (sim, slot);
        if (process && process != s_state.victim && process->disk
            && disk_slow_time (process) >= 5 * SIM_SECOND / 2)
            return true;
    }
    return false;
}

//  A member that holds up commits must be out after 15 seconds, and stay out for as long as it is slow.
static void
s_check_slow_member (sim_t *sim, const view_t *view)
{
    const process_t *victim = s_state.victim;
    const member_t *member = view_member (view, victim->id);
    bool holds_up = s_state.sickness == SICK_STARVED || s_state.sickness == SICK_STUCK_ACTOR
                    || (s_state.sickness == SICK_SLOW_DISK && !disk_is_later (sim, victim->slot));
    if (sim->now - s_state.began == 5 * SIM_SECOND)
        s_state.has_slow_peer = s_is_other_disk_busy (sim);
    if (s_state.sickness == SICK_ALL_DISKS && s_state.has_slow_peer && member_is_slow (member))
        sim_fail (sim, "I10: n%" PRIu32 " is quarantined, although all disks are slow", victim->slot);
    s_state.was_slow |= member_is_slow (member);
    bool is_stuck = s_state.sickness == SICK_STUCK_ACTOR || s_state.sickness == SICK_STUCK_JOURNAL;
    bool is_out = is_stuck && member && member->quarantined == LINK_STUCK;
    if (s_state.is_out && !is_out && !s_state.over)
        sim_fail (sim, "I10: n%" PRIu32 " has returned, although it is still stuck", victim->slot);
    s_state.is_out = is_out;
    if (!holds_up || s_state.over || sim->now - s_state.began < S_WRITABLE_HUNG)
        return;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (part_has (&view->parts[partition], victim->id))
            sim_fail (sim, "I10: the slow member is in the in-sync set of p%" PRIu32, partition);
}

static void
s_check_view (sim_t *sim, const view_t *view)
{
    const process_t *victim = s_state.victim;
    for (uint32_t index = 0; index < view->members_count; index++) {
        const process_t *process = process_of (sim, view->members[index].id);
        if (view->members[index].status == MEMBER_SUSPECT && process->slot != victim->slot
            && process != s_state.slow_voter)
            sim_fail (sim, "I10: n%" PRIu32 " is healthy, but SUSPECT", process->slot);
    }
    if (s_state.slow_voter && sim->now >= s_state.ends) // The victim is back, and may replace the slow voter
        return;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].reps_count == 1 && view->parts[partition].primary == victim->id)
            sim_fail (sim, "I10: the sick member has the only replica of p%" PRIu32, partition);
}

//  Writes may be in flight, because the workloads never pause.
static bool
s_is_healthy (sim_t *sim, const view_t *view)
{
    if (view->members_count != sim->plan.slots || view->moves_total || view->voters_count < 3
        || view->voters_new_count || view_health (view).suspects)
        return false;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].learner || view->parts[partition].reps_count != view_copies (view))
            return false;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        if (sim->at[slot]->view != view)
            return false;
    return true;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    const view_t *view = check_newest (sim);
    if (!s_state.victim && view && s_is_healthy (sim, view))
        s_fall_sick (sim);
    if (s_state.victim && view) {
        bool is_dead_on_purpose = s_state.slow_voter || s_state.sickness == SICK_DEAD;
        if (s_is_permanent (sim) && sim->now >= s_state.ends && sim->plan.quiet) {
            sim->plan.quiet = 0;
            sim->totals.permanent_faults++;
        }
        if (!s_state.over
            && (sim->now >= s_end_of_fault (sim) || (!s_state.victim->alive && !is_dead_on_purpose)))
            s_end_sickness (sim);
        if (!s_state.over)
            s_stay_sick (sim);
        s_state.had_election |= !nemesis_coordinator (sim);
        s_report_requests (sim);
        s_check_view (sim, view);
        s_check_slow_member (sim, view);
        for (uint32_t partition = 0; partition < view->partitions; partition++)
            if (s_state.written >> partition & 1) {
                s_write (sim, view, partition);
                s_check_writable (sim, partition);
                s_check_locked_keys (sim, view, partition);
            }
    }
    if (s_state.over && sim->now > s_state.ends + S_AFTERMATH) {
        sim->plan.quiet = 0;
        event_free (event);
    } else
        sim_at (sim, sim->now + (s_state.victim ? S_STEP : S_STEP / 10), event);
}

void
partial_start (sim_t *sim)
{
    memset (&s_state, 0, sizeof s_state);
    sim->network->calm = true;
    sim_at (sim, 2 * SIM_SECOND, event_new (s_on_step, bytes_of (NULL, 0)));
}
