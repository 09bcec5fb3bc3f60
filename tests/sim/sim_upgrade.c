//  sim_upgrade: see sim_upgrade.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_upgrade.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "protocol/status.h"

#define S_OPEN_ENDED_FAULTS (20 * SIM_SECOND) // The usual duration of faults whose end is not planned

//  Schedules run one after the other, so one state is enough.
static struct {
    chance_t chance;
    uint64_t replace_at; // When the remaining old members get the new release
    process_t *via;      // The member that has the open command, or NULL
    uint64_t ticket;     // From cluster_admin
    bool has_late_joiner;
} s_state;

static bool
s_is_finished (const sim_t *sim)
{
    return check_newest (sim) && check_newest (sim)->level == VIEW_LEVEL;
}

static bool
s_is_old (const process_t *process, const process_t *before)
{
    const sim_t *sim = process->sim;
    //  One old node tries to join too late, and must be rejected. With a disk, it would wait instead.
    if (s_is_finished (sim)) {
        bool is_late = sim->faults_on && !process->disk && !s_state.has_late_joiner;
        s_state.has_late_joiner |= is_late;
        return is_late;
    }
    //  The first machine always takes part in the bootstrap, so the cluster starts at the old level.
    if (!before && process->slot == 0)
        return true;
    //  A planned restart installs the new release, and no member is ever downgraded.
    if (before && (before->level == VIEW_LEVEL || before->stopping || before->leaving))
        return false;
    return sim->now < s_state.replace_at && chance_of (&s_state.chance, 0.5);
}

uint8_t
upgrade_choose_level (const process_t *process, const process_t *before)
{
    return process->sim->plan.levels && s_is_old (process, before) ? VIEW_LEVEL_OLDEST : VIEW_LEVEL;
}

bool
upgrade_is_left_to_operator (const sim_t *sim)
{
    return sim->plan.levels && sim->plan.ingredients & WITH (operator)
           && choose_if (sim->seed, "rolling upgrade", 0.5);
}

static void
s_replace_old_members (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        process_t *process = process_at (sim, slot);
        if (process && process->level < VIEW_LEVEL) {
            TRACE (sim, "n%" PRIu32 " gets the new release", slot);
            process->level = process->cluster->config.level = VIEW_LEVEL;
        }
    }
}

//  A member has few places for commands, so the next one is sent only after the answer.
static void
s_try_to_finish (sim_t *sim)
{
    process_t *via = s_state.via;
    if (via) {
        unsigned status;
        const char *text;
        if (!via->alive)
            s_state.via = NULL;
        else if (process_is_up (via)
                 && cluster_answer (via->cluster, s_state.ticket, &status, &text, process_local (via))) {
            TRACE (sim, "`upgrade finish` gets %s: %s", status_name ((int) status), text);
            s_state.via = NULL;
        }
        return;
    }
    via = process_at (sim, chance_below (&s_state.chance, sim->plan.slots_max));
    if (!via || !process_is_up (via) || !via->view || s_is_finished (sim))
        return;
    s_state.ticket = process_admin (via, (bytes_t[]) { bytes_str ("upgrade"), bytes_str ("finish") }, 2);
    s_state.via = s_state.ticket ? via : NULL;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    s_try_to_finish (sim);
    //  A member that was away during the upgrade waits with its disk until it gets the new release.
    if (sim->now >= s_state.replace_at || s_is_finished (sim))
        s_replace_old_members (sim);
    if (s_is_finished (sim) && !s_state.via)
        event_free (event);
    else
        sim_at (sim, sim->now + chance_between (&s_state.chance, 10000, 300000), event);
}

void
upgrade_start (sim_t *sim)
{
    if (!sim->plan.levels)
        return;
    memset (&s_state, 0, sizeof s_state);
    s_state.chance = chance_named (sim->seed, "upgrade");
    //  The range extends beyond the faults, so that some schedules meet all of them at the old level.
    uint64_t faults_end = sim->plan.quiet == UINT64_MAX ? S_OPEN_ENDED_FAULTS : sim->plan.quiet;
    s_state.replace_at = upgrade_is_left_to_operator (sim)
                             ? UINT64_MAX
                             : chance_between (&s_state.chance, SIM_SECOND, faults_end * 5 / 4);
    sim_at (sim, SIM_SECOND, event_new (s_on_step, bytes_of (NULL, 0)));
}

bool
upgrade_settled (sim_t *sim, char *why, size_t size)
{
    if (!sim->plan.levels || (s_is_finished (sim) && !check_newest (sim)->hash_sweep))
        return true;
    (void) snprintf (why, size,
                     s_is_finished (sim) ? "the sweep for old hashes has not ended"
                                         : "the upgrade is not finished");
    return false;
}
