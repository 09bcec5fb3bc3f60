//  ap_learner: see ap_learner.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_learner.h"

#include "ap_impl.h"

//  Returns NULL if the learner needs nothing of this map. It would ignore one that the view does not declare.
static share_t *
s_needed_share (const ap_t *self, const ap_map_t *map, uint32_t local)
{
    return map->shares[local] && view_map (self->view, map->name)->mode == MAP_AP ? map->shares[local] : NULL;
}

//  The repairs of other partitions count too, because this one's messages may be waiting behind them.
static bool
s_is_repairing (const ap_t *self, node_id_t learner)
{
    for (const job_t *job = self->jobs; job < self->jobs + AP_JOBS_MAX; job++)
        if (job->to == learner)
            return true;
    return false;
}

//  A large value can take minutes, and is acknowledged only as a whole. This assumes the slowest speed for
//  it.
static uint64_t
s_bytes_in_transit (ap_t *self, node_id_t learner, const share_t *share, uint64_t now)
{
    const job_t *job = ap_find_job (self, learner, share->store->map, share->store->partition);
    const uint64_t bytes = job ? (now - job->sent_at) * AP_SLOWEST_JOB : 0;
    return job && bytes > job->size ? job->size : bytes;
}

ap_learner_progress_t
ap_learner_progress (ap_t *self, uint32_t local, uint64_t now)
{
    const part_t *row = ap_row (self, local);
    ap_learner_progress_t progress = { .is_complete = true };
    for (uint32_t number = 0; number < self->maps_count; number++) {
        share_t *share = s_needed_share (self, self->maps[number], local);
        if (!share)
            continue;
        const learner_state_t *state = ap_learner_state (self, share, row->learner);
        const bool is_complete = state->complete_in == row->epoch;
        //  Repeated transfers must not look like endless progress to a member that is waiting to leave.
        const uint64_t size = share->store->data_bytes;
        const uint64_t sent = is_complete
                                  ? size
                                  : state->bytes + s_bytes_in_transit (self, row->learner, share, now);
        progress.bytes += sent < size ? sent : size;
        progress.is_complete &= is_complete;
        progress.has_failed |= !is_complete && state->failed_in == row->epoch;
        if (state->heard_at > progress.active_at)
            progress.active_at = state->heard_at;
    }
    if (!progress.is_complete && s_is_repairing (self, row->learner))
        progress.active_at = now;
    return progress;
}

void
ap_learner_ask (ap_t *self, uint32_t local)
{
    const part_t *row = ap_row (self, local);
    for (uint32_t number = 0; number < self->maps_count; number++) {
        const ap_map_t *map = self->maps[number];
        share_t *share = s_needed_share (self, map, local);
        if (!share || ap_learner_state (self, share, row->learner)->complete_in == row->epoch
            || ap_find_job (self, row->learner, map, local))
            continue;
        ap_send_digests (self, map, local, row->learner);
    }
}
