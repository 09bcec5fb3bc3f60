//  sim_stopped: see sim_stopped.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_stopped.h"

#include <inttypes.h>

#include "sim_clocks.h"
#include "storage/maps/storage_state.h"

//  False with cluster.read=lease, and before an upgrade has finished. Such a member depends on its clock.
static bool
s_confirms_reads (const process_t *process)
{
    for (uint32_t at = 0; at < process->actors_count; at++)
        if (!process->actors[at].storage->confirms_reads)
            return false;
    return true;
}

void
stopped_on_pause (process_t *process)
{
    sim_t *sim = process->sim;
    if (!(sim->plan.ingredients & WITH (stopped)) || !process->alive || !s_confirms_reads (process)
        || !clocks_may_be_wrong (process) || !chance_of (&sim->chance.stopped, 0.8))
        return;
    process_stop_clocks (process);
    sim->totals.stopped_clocks++;
    TRACE (sim, "the clocks of n%" PRIu32 " stand still until %.3f", process->slot,
           (double) process->paused_until / 1e6);
}

uint64_t
stopped_wall_lag (const process_t *process)
{
    bool is_corrected = process->sim->now > process->clock_resumes_at + SIM_SECOND;
    return is_corrected ? 0 : (process_lost_time (process) - process->lost_earlier) / 1000;
}
