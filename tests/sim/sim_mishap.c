//  sim_mishap: disks are lost, damaged, moved to other machines, or replaced for a while by an older copy.
//  A lost one may be replaced by the copy of any, as a new member.
//  Where that takes the last copy of a partition, an operator accepts the loss in the end.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/view/sound_to.h"
#include "sim.h"

#define S_UNUSED_MAX 64
#define S_COPY_RUNS (2 * SIM_SECOND) // How long an older copy of a disk stays in its machine
#define S_OPERATOR (3 * SIM_SECOND)  // Between two looks of the operator

struct mishaps {
    disk_t *unused[S_UNUSED_MAX]; // Processes that have ended still refer to them
    uint32_t unused_count;
    disk_t *older; // A copy of the disk of that machine:
    uint32_t slot;
    disk_t *original; // Of that machine, while the copy is in it
    uint64_t back_at; // Then: when it is taken out
    uint64_t version; // Of the view when it was put in
    uint64_t operator_at;
};

static void
s_kill (process_t *victim, const char *what)
{
    sim_t *sim = victim->sim;
    TRACE (sim, "kill n%" PRIu32 ": %s", victim->slot, what);
    sim->totals.kills++;
    process_kill (victim, chance_between (&sim->chance.mishaps, 1000, 2000000));
}

static void
s_put_away (sim_t *sim, disk_t *disk)
{
    assert (sim->mishaps->unused_count < S_UNUSED_MAX);
    sim->mishaps->unused[sim->mishaps->unused_count++] = disk;
}

//  ------------------------------------------------------------------------------------------------
//  What happens

static void
s_lose (sim_t *sim, process_t *victim)
{
    if (!nemesis_may_lose (sim, victim, !sim->plan.reckless))
        return;
    s_kill (victim, "its disk is lost");
    disk_lose (sim, victim->disk);
    s_put_away (sim, victim->disk);
    sim->disks[victim->slot] = NULL;
    sim->totals.lost_disks++;
    if (!sim->mishaps->older || victim->self.witness) // A witness has no storages here
        return;
    TRACE (sim, "n%" PRIu32 " gets a copy of the disk of n%" PRIu32, victim->slot, sim->mishaps->slot);
    sim->disks[victim->slot] = sim->mishaps->older;
    sim->mishaps->older = NULL;
    disk_renew (sim->disks[victim->slot], chance_next (&sim->chance.mishaps) | 1);
    sim->totals.renewed_disks++;
}

static void
s_damage (sim_t *sim, process_t *victim)
{
    if (!sim->plan.reckless && !nemesis_may_lose (sim, victim, true))
        return;
    s_kill (victim, "its disk is damaged");
    sim->totals.damages += disk_damage (sim, victim->disk);
}

static void
s_move (process_t *victim)
{
    s_kill (victim, "its disk is copied, and the copy is used");
    process_move_disk (victim);
}

//  The others can tell that the copy is old: all of them have a later start on their disks.
static bool
s_is_outdated (const sim_t *sim)
{
    disk_state_t older = disk_state (sim->mishaps->older);
    //  An only voter waits for cluster.restart_wait at most, and a fault of the network could outlast that.
    if (older.view->voters_count == 1 && older.view->voters[0] == older.member
        && (older.view->members_count == 1 || sim->plan.restart_wait * 1000 <= S_COPY_RUNS))
        return false;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        const view_t *view = sim->disks[slot] ? disk_state (sim->disks[slot]).view : NULL;
        const member_t *member = view ? view_member (view, older.member) : NULL;
        if (sim->at[slot] && (!member || member_starts (member) <= older.starts + 1))
            return false;
    }
    return true;
}

static void
s_keep_copy (sim_t *sim, process_t *victim)
{
    s_kill (victim, "its disk is copied for later");
    sim->mishaps->older = disk_copy (victim->disk);
    sim->mishaps->slot = victim->slot;
}

//  An operator starts the wrong folder, once.
static void
s_use_copy (sim_t *sim)
{
    struct mishaps *self = sim->mishaps;
    process_t *victim = process_at (sim, self->slot);
    if (!victim || victim->id != disk_state (self->older).member || !s_is_outdated (sim))
        return;
    s_kill (victim, "an older copy of its disk is started");
    self->original = victim->disk;
    self->version = sim->check.newest;
    self->back_at = sim->now + S_COPY_RUNS;
    sim->disks[self->slot] = self->older;
    process_start (sim, self->slot)->outdated = true;
    sim->totals.outdated_disks++;
}

//  Then it comes as a new member, of which nobody expects a vote or a copy.
static bool
s_was_forgotten (const sim_t *sim, node_id_t id)
{
    for (uint64_t version = sim->mishaps->version; version <= sim->check.newest; version++)
        if (sim->check.views[version] && !view_member (sim->check.views[version], id))
            return true;
    return false;
}

void
mishap_on_end (process_t *process)
{
    sim_t *sim = process->sim;
    struct mishaps *self = sim->mishaps;
    if (!self || !self->original || process->disk != self->older)
        return;
    if (!disk_state (self->older).copied && !s_was_forgotten (sim, process->id))
        sim_fail (sim, "n%" PRIu32 " was taken in with an older copy of its disk", process->slot);
    s_put_away (sim, self->older);
    sim->disks[self->slot] = self->original;
    self->older = self->original = NULL;
}

//  Until then a voter has another id after a restart, and the cluster has lost it already.
static bool
s_voters_return (sim_t *sim)
{
    const view_t *view = check_newest (sim);
    for (unsigned at = 0; at < view->voters_count; at++) {
        disk_state_t state = disk_state (process_of (sim, view->voters[at])->disk);
        if (!state.view || state.member != view->voters[at])
            return false;
    }
    return true;
}

static void
s_strike (sim_t *sim)
{
    struct mishaps *self = sim->mishaps;
    process_t *victim = process_at (sim, chance_below (&sim->chance.mishaps, sim->plan.slots));
    network_mark (sim);
    if (!victim || !disk_state (victim->disk).view || self->original || sim->network->loss > 0.05
        || self->unused_count + 2 > S_UNUSED_MAX)
        return;
    uint32_t what = chance_below (&sim->chance.mishaps, 10);
    if (what < 3)
        s_lose (sim, victim);
    else if (what < 7)
        s_damage (sim, victim);
    else if (what < 8)
        s_move (victim);
    else if (!self->older)
        s_keep_copy (sim, victim);
    if (!victim->alive && chance_of (&sim->chance.mishaps, 0.25))
        nemesis_black_out (sim);
}

//  ------------------------------------------------------------------------------------------------
//  The operator

//  A member whose copy is damaged; NULL: none. *gone: some copy in sync is that, or its disk is lost.
static process_t *
s_look (sim_t *sim, uint32_t partition, bool *gone)
{
    const part_t *part = &check_newest (sim)->parts[partition];
    process_t *damaged = NULL;
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        process_t *process = process_of (sim, part->reps[rep]);
        disk_state_t state = disk_state (process->disk);
        if (process->alive && state.harmed && state.sound_to[partition] == SOUND_DAMAGED)
            damaged = process;
        *gone = *gone || state.lost || damaged;
    }
    return damaged;
}

static void
s_accept (sim_t *sim, uint32_t partition)
{
    if (!sim->check.accepted[partition])
        sim->check.accepted[partition] = sim->check.newest;
}

//  `zgrid recover` is refused for a partition that is not lost.
static void
s_accept_losses (sim_t *sim)
{
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++) {
        bool gone = false;
        process_t *damaged = s_look (sim, partition, &gone), *via = nemesis_coordinator (sim);
        char number[12];
        if (!gone || !via)
            continue;
        sim->totals.accepted_losses++;
        s_accept (sim, partition);
        TRACE (sim, "an operator accepts the loss of p%" PRIu32, partition);
        if (damaged && chance_of (&sim->chance.mishaps, 0.4)) {
            for (uint32_t other = 0; other < sim->plan.partitions; other++)
                if (disk_state (damaged->disk).sound_to[other] == SOUND_DAMAGED)
                    s_accept (sim, other);
            s_kill (damaged, "it starts with --accept-data-loss");
            disk_accept_loss (damaged->disk);
            return;
        }
        snprintf (number, sizeof number, "%" PRIu32, partition);
        const bytes_t words[] = { bytes_str ("recover"), bytes_str (number), bytes_str ("accept-data-loss") };
        process_admin (via, words, 3);
    }
}

//  ------------------------------------------------------------------------------------------------

static void
s_on_step (sim_t *sim, event_t *event)
{
    struct mishaps *self = sim->mishaps;
    if (self->original && sim->now >= self->back_at)
        s_kill (process_at (sim, self->slot), "its own disk is put back");
    if (sim->faults_on) {
        self->operator_at = sim->now + 2 * S_OPERATOR;
        if (check_newest (sim) && chance_of (&sim->chance.mishaps, 0.4) && s_voters_return (sim))
            s_strike (sim);
        if (self->older && !self->original)
            s_use_copy (sim);
    } else if (sim->now >= self->operator_at && check_newest (sim)
               && (sim->plan.reckless || sim->plan.later)) {
        self->operator_at = sim->now + S_OPERATOR;
        s_accept_losses (sim);
    }
    sim_at (sim, sim->now + chance_between (&sim->chance.mishaps, 50000, 600000), event);
}

void
mishap_start (sim_t *sim)
{
    if (!sim->plan.mishaps)
        return;
    sim->mishaps = calloc (1, sizeof *sim->mishaps);
    assert (sim->mishaps);
    sim_at (sim, 1500000, event_new (s_on_step, bytes_of (NULL, 0)));
}

void
mishap_destroy (sim_t *sim)
{
    struct mishaps *self = sim->mishaps;
    if (!self)
        return;
    for (uint32_t at = 0; at < self->unused_count; at++)
        disk_destroy (&self->unused[at]);
    disk_destroy (self->original ? &self->original : &self->older); // The other one is the machine's
    free (self);
    sim->mishaps = NULL;
}
