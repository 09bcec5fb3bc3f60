//  sim_emergency: the operator's procedures that begin with a failure, or that replace a disk. They start in
//  a settled cluster, so that whatever goes wrong is their own consequence.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "cluster/membership/recovery.h"
#include "protocol/feature.h"
#include "protocol/status.h"
#include "sim_procedure.h"
#include "sim_tool.h"

static disk_t *s_copy; // A copy of a data directory that no machine uses

void
emergency_destroy (void)
{
    disk_destroy (&s_copy);
}

static bool
s_all_have_disks (sim_t *sim)
{
    return sim->plan.disks && !sim->plan.without_disk;
}

static void
s_switch_off (operator_t *self, process_t *process)
{
    TRACE (self->sim, "n%" PRIu32 " loses power", process->slot);
    process->stays_down = true;
    process_kill (process, 0);
}

static bool
s_switch_all_on (operator_t *self)
{
    for (uint32_t slot = 0; slot < self->sim->plan.slots_max; slot++) {
        process_t *process = self->sim->at[slot];
        if (process && process->stays_down && !process->alive)
            process_start (self->sim, slot);
        else if (process)
            process->stays_down = false;
    }
    return true;
}

static bool
s_choose_member (operator_t *self)
{
    self->member = operator_pick_member (self);
    return self->member != NULL;
}

//  ------------------------------------------------------------------------------------------------
//  A rolling update that does not ask `zgrid safe`, while a member is down

static bool
s_crash (operator_t *self)
{
    s_switch_off (self, self->member);
    return true;
}

static bool
s_is_alive (const void *arg, node_id_t id)
{
    const process_t *process = process_of (((const operator_t *) arg)->sim, id);
    return process && process->alive;
}

//  The member must keep running if the quorum needs it because of the crash.
static bool
s_stop_another (operator_t *self)
{
    sim_t *sim = self->sim;
    const view_t *view = check_newest (sim);
    if (self->is_new_step) {
        self->other = self->other && self->other->alive ? NULL : operator_pick_member (self);
        if (!self->other)
            return true;
        TRACE (sim, "operator stops n%" PRIu32, self->other->slot);
        self->other->stays_down = true;
        process_stop (self->other);
    }
    if (self->other->alive)
        return sim->now > self->step_began + 3 * SIM_SECOND;
    //  Late messages can make the quorum look lost already, and the member then rightly stops waiting.
    const member_t *crashed = view_member (view, self->member->id);
    bool is_missed = crashed && (crashed->status == MEMBER_SUSPECT || view_is_voter (view, crashed->id));
    if (sim->plan.is_punctual && is_missed && view->voters_count > 1 && !view_quorum (view, s_is_alive, self))
        sim_fail (sim,
                  "operator: n%" PRIu32 " has stopped, although the quorum needs it while n%" PRIu32
                  " is down",
                  self->other->slot, self->member->slot);
    return true;
}

const procedure_t procedure_stop_after_crash = { "stop members while one is down", s_all_have_disks, true,
                                                 .steps = { operator_await_settled, s_choose_member, s_crash,
                                                            operator_hesitate, s_stop_another, s_stop_another,
                                                            s_switch_all_on, operator_await_settled } };

//  ------------------------------------------------------------------------------------------------
//  Moving a data directory to another volume, with --adopt

static bool
s_may_adopt (sim_t *sim)
{
    return s_all_have_disks (sim) && !(sim->plan.ingredients & (WITH (rollbacks) | WITH (clocks)));
}

//  The slip is to start the copy, on a spare machine, while the original is still running.
static bool
s_start_copy_too_early (operator_t *self)
{
    sim_t *sim = self->sim;
    //  Late heartbeats would make the original look dead, and the copy would then rightly be accepted.
    if (!self->slips || self->member->self.witness || !sim->plan.is_punctual)
        return true;
    uint32_t spare = sim->plan.slots_max;
    if (self->is_new_step) {
        sim->disks[spare] = disk_copy_running (self->member->disk);
        self->other = process_start (sim, spare);
        self->other->is_duplicate = self->other->stays_down = true;
    }
    if (self->other->view)
        sim_fail (sim, "operator: a copy of n%" PRIu32 " has joined beside the original", self->member->slot);
    return !self->other->alive;
}

static bool
s_stop_original (operator_t *self)
{
    if (self->is_new_step && !self->member->alive)
        sim_fail (self->sim, "operator: n%" PRIu32 " has ended because of its copy", self->member->slot);
    else if (self->is_new_step) {
        self->member->stays_down = true;
        process_stop (self->member);
    }
    return !self->member->alive;
}

//  Until the original has missed two heartbeats, the others rightly assume that it is still running.
static bool
s_copy_directory (operator_t *self)
{
    return self->sim->now > self->step_began + check_newest (self->sim)->agreed.lease * 1000 / 3;
}

static bool
s_adopt (operator_t *self)
{
    if (self->is_new_step) {
        process_move_disk (self->member);
        self->member = process_start (self->sim, self->member->slot);
    }
    if (self->member->was_refused)
        sim_fail (self->sim,
                  "operator: the copy of n%" PRIu32 " is refused, although the original has stopped",
                  self->member->slot);
    return self->member->view || !self->member->alive;
}

const procedure_t procedure_adopt = { "adopt a copy", s_may_adopt, true,
                                      .steps = { operator_await_settled, s_choose_member,
                                                 s_start_copy_too_early, s_stop_original, s_copy_directory,
                                                 s_adopt, operator_await_settled } };

static bool
s_keep_copy (operator_t *self)
{
    s_copy = disk_copy (self->member->disk);
    return true;
}

//  All members go down, and the operator repeats the adoption from the same copy.
static bool
s_adopt_again (operator_t *self)
{
    sim_t *sim = self->sim;
    uint32_t slot = self->member->slot;
    for (uint32_t at = 0; at < sim->plan.slots_max; at++)
        if (process_at (sim, at))
            s_switch_off (self, process_at (sim, at));
    disk_t *current = sim->disks[slot];
    sim->disks[slot] = s_copy;
    s_copy = current;
    (void) s_switch_all_on (self);
    self->member = sim->at[slot];
    self->member->outdated = self->member->stays_down = true;
    return true;
}

//  If the copy is refused, the operator returns to the right directory.
static bool
s_await_verdict (operator_t *self)
{
    sim_t *sim = self->sim;
    if (!self->member->alive) {
        disk_t *refused = sim->disks[self->member->slot];
        sim->disks[self->member->slot] = s_copy;
        s_copy = refused;
    } else if (!operator_await_safe (self)) {
        if (sim->now > self->step_began + 25 * SIM_SECOND)
            sim_fail (sim, "operator: a copy that was adopted twice is neither refused nor repaired");
        return false;
    } else
        self->member->outdated = false;
    return s_switch_all_on (self);
}

const procedure_t procedure_adopt_twice = {
    "adopt the same copy twice", s_may_adopt, true,
    .steps = { operator_await_settled, s_choose_member, s_stop_original, s_keep_copy, s_adopt,
               operator_await_settled, s_adopt_again, s_await_verdict }
};

//  ------------------------------------------------------------------------------------------------
//  Forcing a quorum, as doc/troubleshooting.md describes it

#define S_MAP "recovered"

//  Only the judges of these ingredients know what a recovery may lose.
#define S_ALLOW_LOSS                                                                                         \
    (WITH (operator) | WITH (checks) | WITH (disks) | WITH (mishaps) | WITH (calls) | WITH (zones))

static bool
s_may_lose_writes (const sim_t *sim)
{
    return !(sim->plan.ingredients & ~S_ALLOW_LOSS) || sim->plan.ingredients & WITH (returners);
}

static bool
s_is_doomed (const operator_t *self, node_id_t id)
{
    return self->slots >> process_of (self->sim, id)->slot & 1;
}

static bool
s_loses_partition (const operator_t *self, uint32_t partition)
{
    const part_t *part = &check_newest (self->sim)->parts[partition];
    for (unsigned rep = 0; rep < part->reps_count; rep++)
        if (!s_is_doomed (self, part->reps[rep]))
            return false;
    return true;
}

//  The slip is to force a quorum, and to give up partitions, although nothing is lost.
static bool
s_force_needlessly (operator_t *self)
{
    return !self->slips || operator_run (self, ZGRID_MISMATCH, "refound accept-data-loss");
}

static bool
s_recover_needlessly (operator_t *self)
{
    return !self->slips || operator_run (self, ZGRID_MISMATCH, "recover 0 accept-data-loss");
}

static bool
s_choose_majority (operator_t *self)
{
    sim_t *sim = self->sim;
    if (!operator_await_settled (self))
        return false;
    const view_t *view = check_newest (sim);
    uint32_t first = chance_below (self->chance, view->voters_count);
    self->slots = 0;
    for (uint32_t at = 0; at <= view->voters_count / 2u; at++)
        self->slots |=
            UINT64_C (1) << process_of (sim, view->voters[(first + at) % view->voters_count])->slot;
    bool may_lose = s_all_have_disks (sim) && s_may_lose_writes (sim);
    bool loses = false, has_data_member = false;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        loses |= s_loses_partition (self, partition);
    for (uint32_t at = 0; at < view->members_count; at++)
        has_data_member |= view->members[at].actors && !s_is_doomed (self, view->members[at].id);
    self->is_abandoned = (loses && !may_lose) || !has_data_member;
    return true;
}

static bool
s_destroy_majority (operator_t *self)
{
    if (!s_choose_majority (self) || self->is_abandoned)
        return false;
    for (uint32_t slot = 0; slot < self->sim->plan.slots_max; slot++)
        if (self->slots >> slot & 1)
            process_lose_machine (self->sim->at[slot]);
    return true;
}

//  Sometimes the survivors lose power too.
static bool
s_restart_survivors (operator_t *self)
{
    sim_t *sim = self->sim;
    if (!s_all_have_disks (sim) || !s_may_lose_writes (sim) || !chance_of (self->chance, 0.4))
        return true;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot)) {
            s_switch_off (self, process_at (sim, slot));
            process_start (sim, slot);
        }
    return true;
}

static uint64_t
s_view_version (const process_t *process)
{
    const view_t *view = recovery_newest_view (process->cluster);
    return view ? view->version : 0;
}

static process_t *
s_find_newest_survivor (const operator_t *self)
{
    process_t *best = NULL;
    for (uint32_t slot = 0; slot < self->sim->plan.slots_max; slot++) {
        process_t *process = process_at (self->sim, slot);
        if (process && s_view_version (process) > (best ? s_view_version (best) : 0))
            best = process;
    }
    return best;
}

//  It is refused until the survivor's lease has ended.
static bool
s_force_quorum (operator_t *self)
{
    unsigned status;
    if (!operator_try (self, s_find_newest_survivor (self), &status, "refound accept-data-loss")
        || status != ZGRID_OK)
        return false;
    self->sim->totals.forced_quorums++;
    return true;
}

static bool
s_recover_partitions (operator_t *self)
{
    check_t *check = &self->sim->check;
    for (uint32_t partition = 0; partition < self->sim->plan.partitions; partition++)
        if (self->is_new_step && s_loses_partition (self, partition))
            check->accepted[partition] = check->newest;
    unsigned status;
    if (!operator_try (self, NULL, &status, "recover all accept-data-loss"))
        return false;
    for (uint32_t partition = 0; partition < self->sim->plan.partitions; partition++)
        if (s_loses_partition (self, partition))
            return false;
    return true;
}

static bool
s_write (operator_t *self)
{
    if (self->is_new_step)
        operator_begin_batch (self, OP_PUT, S_MAP);
    return operator_finish_batch (self, ZGRID_OK);
}

static bool
s_read (operator_t *self)
{
    if (self->is_new_step)
        operator_begin_batch (self, OP_GET, S_MAP);
    return operator_finish_batch (self, ZGRID_OK);
}

static bool
s_may_force_quorum (sim_t *sim)
{
    return !sim->plan.memory_limit && !sim->plan.full;
}

const procedure_t procedure_force_quorum = {
    "force a quorum", s_may_force_quorum, true,
    .steps = { operator_await_settled, s_force_needlessly, s_recover_needlessly, s_destroy_majority,
               s_restart_survivors, s_force_quorum, s_recover_partitions, s_write, s_switch_all_on,
               operator_await_settled, s_read }
};

//  The majority is cut off first, so it continues with a history that the survivors never see.
static bool
s_cut_off_majority (operator_t *self)
{
    sim_t *sim = self->sim;
    if (!s_choose_majority (self) || self->is_abandoned)
        return false;
    for (uint32_t from = 0; from < sim->plan.slots_max; from++)
        for (uint32_t to = 0; to < sim->plan.slots_max; to++)
            if ((self->slots >> from & 1) != (self->slots >> to & 1))
                network_cut (sim, from, to);
    check_allow_fork (sim);
    return true;
}

static bool
s_write_at_majority (operator_t *self)
{
    if (self->is_new_step)
        operator_begin_batch (self, OP_PUT, "abandoned");
    (void) tool_run (self->sim, TOOL_OF_OPERATOR);
    if (self->sim->now < self->step_began + 5 * SIM_SECOND)
        return false;
    for (uint32_t slot = 0; slot < self->sim->plan.slots_max; slot++)
        if (self->slots >> slot & 1 && process_at (self->sim, slot))
            s_switch_off (self, process_at (self->sim, slot));
    network_heal (self->sim);
    return true;
}

const procedure_t procedure_force_quorum_and_return = {
    "force a quorum, after which the lost members return", s_all_have_disks, true,
    .steps = { s_cut_off_majority, s_write_at_majority, s_restart_survivors, s_force_quorum,
               s_recover_partitions, s_write, s_switch_all_on, operator_await_settled, s_read }
};
