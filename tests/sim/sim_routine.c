//  sim_routine: the operator's everyday procedures, which may run during any fault.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "protocol/feature.h"
#include "protocol/status.h"
#include "sim_operator.h"
#include "sim_procedure.h"
#include "sim_tool.h"

//  What outlives a procedure. Schedules run one after the other, so one state is enough.
static struct {
    uint64_t evicting; // A bit for each machine whose configuration file has memory.policy = lru
    bool has_reloaded, has_flushed, has_restored;
} s_state;

void
routine_reset (void)
{
    memset (&s_state, 0, sizeof s_state);
}

static uint32_t
s_count_data_members (const view_t *view)
{
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        count += view->members[at].status == MEMBER_UP && view->members[at].actors;
    return count;
}

//  As in sim_nemesis.c, one member leaves at a time.
static bool
s_is_any_leaving (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot) && process_at (sim, slot)->leaving)
            return true;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Restarting and upgrading

//  Does what SIGTERM does, if `zgrid safe` allows it.
static bool
s_terminate_if_safe (operator_t *self, process_t *process)
{
    if (!process || !process_is_up (process) || !operator_await_safe (self) || s_is_any_leaving (self->sim))
        return false;
    TRACE (self->sim, "operator restarts n%" PRIu32, process->slot);
    if (process->disk)
        process_stop (process);
    else
        process_leave (process);
    self->member = process;
    return true;
}

static bool
s_restart_one (operator_t *self)
{
    return s_terminate_if_safe (self, operator_pick_member (self));
}

//  The slip is to restart a second member without asking. With persistence, that must lose nothing.
static bool
s_restart_too_early (operator_t *self)
{
    process_t *process = self->slips ? operator_pick_member (self) : NULL;
    if (process && process->disk && !process->leaving)
        process_stop (process);
    return true;
}

static bool
s_await_restart (operator_t *self)
{
    return !self->member->alive && process_at (self->sim, self->member->slot);
}

const procedure_t procedure_restart = { "restart members",
                                        .steps = { s_restart_one, s_restart_too_early, s_await_restart,
                                                   s_restart_one, s_await_restart } };

static process_t *
s_find_old_process (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        process_t *process = process_at (sim, slot);
        if (process && process->level < VIEW_LEVEL)
            return process;
    }
    return NULL;
}

//  This operator is impatient, and tries to finish all the time. Faults may then meet the change of level.
static bool
s_upgrade (operator_t *self)
{
    unsigned status;
    if (operator_try (self, NULL, &status, "upgrade finish"))
        (void) s_terminate_if_safe (self, s_find_old_process (self->sim));
    return check_newest (self->sim)->level == VIEW_LEVEL;
}

const procedure_t procedure_upgrade = { "upgrade", .steps = { s_upgrade } };

//  ------------------------------------------------------------------------------------------------
//  Removing and adding members

static bool
s_has_spare_member (sim_t *sim)
{
    return s_count_data_members (check_newest (sim)) > check_newest (sim)->copies && !s_is_any_leaving (sim);
}

static bool
s_choose_member (operator_t *self)
{
    self->is_abandoned = !s_has_spare_member (self->sim);
    self->member = operator_pick_member (self);
    return self->member != NULL;
}

//  Returns the member that is being drained, or NULL once it has left.
static const member_t *
s_drained (operator_t *self)
{
    const member_t *member = view_member (check_newest (self->sim), self->member->id);
    if (member) // This also marks its next start, so that the nemesis spares the others
        process_of (self->sim, member->id)->leaving = true;
    return member;
}

//  An unreachable member is refused, and so is one that has left, so the view tells whether it has worked.
static bool
s_drain (operator_t *self)
{
    unsigned status;
    bool is_answered = operator_try (self, NULL, &status, "drain %016" PRIx64, self->member->id);
    const member_t *member = s_drained (self);
    return is_answered && (!member || member->status == MEMBER_LEAVING) && chance_of (self->chance, 0.7);
}

//  The slip is to drain the wrong member. The cancellation may come too late.
static bool
s_finish_drain (operator_t *self)
{
    const member_t *member = s_drained (self);
    unsigned status;
    if (member && self->slips && operator_try (self, NULL, &status, "drain %016" PRIx64 " cancel", member->id)
        && status == ZGRID_OK) {
        process_of (self->sim, self->member->id)->leaving = false;
        return true;
    }
    if (member && !self->slips && member->status == MEMBER_UP) // A failure has interrupted the drain
        (void) s_drain (self);
    process_t *latest = process_of (self->sim, self->member->id);
    if (!member && latest != self->member) // A later start may join again, as a new member
        latest->leaving = false;
    return !member;
}

const procedure_t procedure_drain = { "drain a member", s_has_spare_member,
                                      .steps = { s_choose_member, s_drain, s_finish_drain } };

//  The slip is to leave rebalancing paused until the new member has been empty for a while.
static bool
s_pause_rebalancing (operator_t *self)
{
    return !self->slips || operator_run (self, ZGRID_OK, "rebalance pause");
}

static bool
s_start_new_machine (operator_t *self)
{
    for (uint32_t slot = self->sim->plan.slots; slot < self->sim->plan.slots_max; slot++)
        if (!self->sim->at[slot])
            process_start (self->sim, slot);
    return true;
}

static bool
s_resume_rebalancing (operator_t *self)
{
    return operator_run (self, ZGRID_OK, self->slips ? "rebalance resume" : "rebalance");
}

const procedure_t procedure_add_member = { "add a member and rebalance",
                                           .steps = { s_pause_rebalancing, s_start_new_machine,
                                                      operator_hesitate, s_resume_rebalancing } };

//  ------------------------------------------------------------------------------------------------
//  Changing the replication factor

//  In a full cache, further replicas would take the memory that the other workloads need.
static bool
s_has_room (sim_t *sim)
{
    return !sim->plan.full;
}

//  The slip is to ask for more replicas than there can be.
static bool
s_set_too_many_copies (operator_t *self)
{
    return !self->slips || operator_run (self, ZGRID_OK, "set copies %d", VIEW_COPIES_MAX);
}

static bool
s_set_copies (operator_t *self)
{
    sim_t *sim = self->sim;
    if (self->is_new_step)
        self->number = sim->plan.slots - sim->plan.witnesses > 3 ? 2 + chance_below (self->chance, 2) : 2;
    sim->plan.copies = MAX (sim->plan.copies, self->number);
    return operator_run (self, ZGRID_OK, "set copies %" PRIu32, self->number);
}

const procedure_t procedure_set_copies = { "change the replication factor", s_has_room,
                                           .steps = { s_set_too_many_copies, operator_hesitate,
                                                      s_set_copies } };

//  ------------------------------------------------------------------------------------------------
//  Changing settings

void
operator_configure (process_t *process)
{
    if (s_state.evicting >> process->slot & 1)
        (void) cluster_set_settings (process->cluster, MAP_POLICY_LRU, bytes_of (NULL, 0));
}

//  With a memory limit, the new policy would evict the keys of the other workloads.
static bool
s_may_reload (sim_t *sim)
{
    return !s_state.has_reloaded && !sim->plan.memory_limit && !sim->plan.full;
}

static void
s_reload_machine (sim_t *sim, uint32_t slot)
{
    s_state.evicting |= UINT64_C (1) << slot;
    if (process_at (sim, slot))
        operator_configure (process_at (sim, slot));
}

//  The slip is to forget the configuration file of one member.
static bool
s_reload (operator_t *self)
{
    self->member = operator_pick_member (self);
    if (!self->member || self->member->self.witness
        || member_is (check_newest (self->sim), self->member->id, MEMBER_SUSPECT))
        return false;
    s_state.has_reloaded = true;
    self->number = (uint32_t) view_member (check_newest (self->sim), self->member->id)->generation;
    for (uint32_t slot = 0; slot < self->sim->plan.slots_max; slot++)
        if (!self->slips || slot != self->member->slot)
            s_reload_machine (self->sim, slot);
    self->until = self->sim->now + 4 * SIM_SECOND;
    return true;
}

//  Eviction must stay off, unless the forgotten member is away for longer than the cluster waits for it.
static bool
s_notice_forgotten_member (operator_t *self)
{
    sim_t *sim = self->sim;
    const view_t *view = check_newest (sim);
    const member_t *member = view_member (view, self->member->id);
    if (!self->slips || !member || sim->now > self->until)
        return true;
    if (member->status != MEMBER_SUSPECT && process_of (sim, member->id)->alive)
        self->step_began = sim->now;
    uint64_t waits = member_starts (member) ? sim->plan.return_wait * 1000 : 0;
    bool was_away = member->status == MEMBER_SUSPECT || !self->member->alive
                    || (uint32_t) member->generation != self->number;
    if (was_away && sim->now + SIM_SECOND / 2 > self->step_began + waits)
        return true;
    if (view->agreed.policy == MAP_POLICY_LRU)
        sim_fail (sim, "operator: eviction is on, although n%" PRIu32 " has not agreed", self->member->slot);
    return false;
}

static bool
s_await_policy (operator_t *self)
{
    if (self->is_new_step)
        s_reload_machine (self->sim, self->member->slot);
    return check_newest (self->sim)->agreed.policy == MAP_POLICY_LRU;
}

const procedure_t procedure_reload = { "turn on eviction", s_may_reload,
                                       .steps = { s_reload, s_notice_forgotten_member, s_await_policy } };

//  ------------------------------------------------------------------------------------------------
//  Flushing a map

#define S_FLUSHED "scratch"
#define S_PROTECTED "orders"

//  The other schedules may lose, repeat or reject a write for reasons that have nothing to do with the flush.
static bool
s_may_flush (sim_t *sim)
{
    const plan_t *plan = &sim->plan;
    return !s_state.has_flushed && !plan->later && !plan->reckless && !plan->rollbacks && !plan->memory_limit
           && !plan->full && !plan->allocations && !plan->backup && !plan->sessions_short;
}

static bool
s_batch (operator_t *self, op_t op, const char *map, unsigned expected)
{
    if (self->is_new_step && op != OP_DESTROY)
        operator_begin_batch (self, op, map);
    else if (self->is_new_step) {
        tool_begin (TOOL_OF_OPERATOR);
        (void) tool_add (TOOL_OF_OPERATOR, op, map);
    }
    return operator_finish_batch (self, expected);
}

static bool
s_protect (operator_t *self)
{
    s_state.has_flushed = true;
    return operator_run (self, ZGRID_OK, "map " S_PROTECTED " protected yes");
}

static bool
s_fill_protected (operator_t *self)
{
    return s_batch (self, OP_PUT, S_PROTECTED, ZGRID_OK);
}

static bool
s_fill_flushed (operator_t *self)
{
    return s_batch (self, OP_PUT, S_FLUSHED, ZGRID_OK);
}

//  A map's settings reach the members with the view, so the protection takes a moment.
static bool
s_await_protection (operator_t *self)
{
    for (uint32_t slot = 0; self->slips && slot < self->sim->plan.slots_max; slot++) {
        const process_t *process = process_at (self->sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++)
            if (!process->actors[at].view
                || !view_map (process->actors[at].view, bytes_str (S_PROTECTED))->protected)
                return false;
    }
    return true;
}

//  The slip is to name the wrong map.
static bool
s_flush_protected (operator_t *self)
{
    return !self->slips || s_batch (self, OP_DESTROY, S_PROTECTED, ZGRID_DENIED);
}

static bool
s_flush (operator_t *self)
{
    return s_batch (self, OP_DESTROY, S_FLUSHED, ZGRID_OK);
}

static bool
s_read_flushed (operator_t *self)
{
    return s_batch (self, OP_GET, S_FLUSHED, ZGRID_NOTFOUND);
}

static bool
s_read_protected (operator_t *self)
{
    return s_batch (self, OP_GET, S_PROTECTED, ZGRID_OK);
}

const procedure_t procedure_flush = { "flush a map", s_may_flush,
                                      .steps = { s_protect, s_fill_protected, s_fill_flushed,
                                                 s_await_protection, s_flush_protected, s_flush,
                                                 operator_hesitate, s_read_flushed, s_read_protected } };

//  ------------------------------------------------------------------------------------------------
//  Restoring into the wrong cluster. sim_backup.c restores into the right one.

//  The judge of AP maps expects that they are always available.
static bool
s_may_restore (sim_t *sim)
{
    return !s_state.has_restored && !sim->plan.backup && !sim->plan.ap;
}

//  A cluster with a protected map must refuse. Any other keeps its clients out while the tool finds that it
//  is not empty.
static bool
s_begin_restore (operator_t *self)
{
    s_state.has_restored = true;
    bool is_done = operator_run (self, s_state.has_flushed ? ZGRID_DENIED : ZGRID_OK, "restore begin 1234");
    self->is_abandoned = is_done && s_state.has_flushed;
    return is_done;
}

static bool
s_abort_restore (operator_t *self)
{
    unsigned status;
    return operator_try (self, NULL, &status, "restore abort") && !check_newest (self->sim)->restoring;
}

const procedure_t procedure_mistaken_restore = { "restore into a cluster that is not empty", s_may_restore,
                                                 .steps = { s_begin_restore, operator_hesitate,
                                                            s_abort_restore } };
