//  sim_rollback: see sim_rollback.h. Snapshots are taken during the usual faults, so they have old votes,
//  entries that were never committed, and unfinished transactions. Nothing may be lost.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_rollback.h"

#include <inttypes.h>

#include "cluster/view/start_number.h"
#include "storage/replication/diverged.h"
#include "sim_verify.h"
#include "sim_wraps.h"

#define S_FAULTS_END (6 * SIM_SECOND)

void
rollback_plan (plan_t *plan)
{
    plan->rollbacks = true;
    plan->without_disk = 0;
    plan->full_disk = 0;
    plan->quiet = 20 * SIM_SECOND;
    plan->think *= 3;
}

void
rollback_save_diverged (actor_t *actor)
{
    sim_t *sim = actor->process->sim;
    for (uint32_t partition; (partition = diverged_next (actor->storage)) != DIVERGED_NONE;) {
        if (diverged_is_unconfirmed (actor->storage, partition)) {
            sim->totals.unconfirmed++;
            diverged_release (actor->storage, partition);
            continue;
        }
        //  A fork is recorded before the primary commits again, which is when the other judges see the loss.
        const check_t *check = &sim->check;
        const part_fork_t *fork = &actor->view->parts[partition].forks[0];
        bool is_losing = wraps_range_start (sim, fork->epoch) > check->base[partition] && fork->alone
                         && fork->last < check->base[partition] + check->last[partition];
        if (!check->accepted[partition] && !check->cut[partition] && !is_losing && !verify_damages (sim))
            sim_fail (sim, "n%" PRIu32 " reports that p%" PRIu32 " has diverged, but nothing was lost",
                      actor->process->slot, partition);
        sim->totals.diverged++;
        sim->check.saved[partition] = true;
        diverged_release (actor->storage, partition);
    }
}

//  True if every partition and the newest view would survive on other disks.
static bool
s_can_spare_a_disk (sim_t *sim, const view_t *view)
{
    if (view->voters_count < 3 || view->voters_new_count)
        return false;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const process_t *process = process_of (sim, view->members[at].id);
        const view_t *stored = disk_state (process->disk).view;
        bool votes = view_is_voter (view, process->id);
        if (!process->alive || !stored || view->members[at].status != MEMBER_UP || stored->cfg != view->cfg
            || (votes && stored->version != view->version) || sim->now < process->started + 3 * SIM_SECOND)
            return false;
    }
    for (uint32_t at = 0; at < view->partitions; at++)
        if (view->parts[at].reps_count < 2)
            return false;
    return ap_side_is_replicated (sim, (char[SIM_WHY_MAX]) { 0 }, SIM_WHY_MAX);
}

//  A snapshot from before the last two starts would be rejected, and one with other voters may be a quorum.
static bool
s_has_usable_snapshot (const disk_t *disk)
{
    if (!disk_snapshot (disk))
        return false;
    disk_state_t now = disk_state (disk), then = disk_state (disk_snapshot (disk));
    return then.view && now.view && then.view->cfg == now.view->cfg && then.member == now.member
           && then.starts / START_NUMBER_BLOCK + 1 >= now.starts / START_NUMBER_BLOCK;
}

static void
s_strike (sim_t *sim, process_t *victim)
{
    bool everyone = chance_of (&sim->chance.rollbacks, 0.75);
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        process_t *process = process_at (sim, slot);
        if (process && (everyone || process == victim))
            process_kill (process, chance_between (&sim->chance.rollbacks, 30000, 100000));
    }
    bool restores = s_has_usable_snapshot (victim->disk) && chance_of (&sim->chance.rollbacks, 0.7);
    TRACE (sim, "the disk of n%" PRIu32 " is %s", victim->slot, restores ? "rolled back" : "shortened");
    if (restores)
        disk_roll_back (victim->disk);
    else
        disk_shorten (victim->disk, chance_between (&sim->chance.rollbacks, 1,
                                                    64u << chance_below (&sim->chance.rollbacks, 10)));
    disk_take_snapshot (victim->disk);
    sim->totals.rollbacks++;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    if (sim->now >= sim->plan.quiet) {
        event_free (event);
        return;
    }
    process_t *victim = process_at (sim, chance_below (&sim->chance.rollbacks, sim->plan.slots));
    const view_t *view = check_newest (sim);
    if (sim->faults_on && sim->now >= S_FAULTS_END)
        nemesis_stop (sim);
    if (victim && view && sim->now > S_FAULTS_END + 2 * SIM_SECOND && s_can_spare_a_disk (sim, view))
        s_strike (sim, victim);
    else if (victim && chance_of (&sim->chance.rollbacks, s_has_usable_snapshot (victim->disk) ? 0.05 : 0.5))
        disk_take_snapshot (victim->disk);
    sim_at (sim, sim->now + chance_between (&sim->chance.rollbacks, 20000, 200000), event);
}

void
rollback_start (sim_t *sim)
{
    if (sim->plan.rollbacks)
        sim_at (sim, 1500000, event_new (s_on_step, bytes_of (NULL, 0)));
}
