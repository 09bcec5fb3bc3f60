//  log_range: see replica.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/view/start_number.h"
#include "monitoring/statistics/stats.h"
#include "replica.h"

#define S_STARTS_MAX ((UINT64_C (1) << (64 - MEMBER_STARTS_SHIFT)) / START_NUMBER_BLOCK)
#define S_REBUILD "move the data to a new cluster with `zgrid dump` and `zgrid load`"

//  Once the ranges have overtaken the clock, tokens count through them too, and can be ahead of the log.
static bool
s_tokens_run_out (const storage_t *self, const partition_t *part, uint64_t now)
{
    const numbering_t *numbering = &self->cluster.view->numbering;
    uint64_t last = part->locks.last, clock = LOCK_CLOCK_BASE + (now + self->wall_offset) * 1000;
    return last >= numbering_soft_limit (numbering, part->epoch)
           && last < numbering_start (numbering, part->epoch + 1)
           && numbering_start (numbering, part->epoch) > clock;
}

static void
s_check_primary (storage_t *self, partition_t *part, uint64_t now)
{
    const numbering_t *numbering = &self->cluster.view->numbering;
    bool runs_out = part->sequence >= numbering_soft_limit (numbering, part->epoch)
                    || s_tokens_run_out (self, part, now);
    if (runs_out && !LEFT_OUT (range_extended))
        replica_send_request (self, part, PEER_EXTEND, part->sequence);
}

static void
s_check_limits (storage_t *self, uint64_t now)
{
    const numbering_t *numbering = &self->cluster.view->numbering;
    uint64_t next_jump = numbering_start (numbering, self->stats->partition_epoch);
    //  Versions keep working beyond this limit, and a warning can no longer prevent anything.
    if (next_jump < NUMBERING_EXACT_MAX)
        alarms_check_limit (&self->alarms, next_jump, NUMBERING_EXACT_MAX,
                            "versions that fit in a double; " S_REBUILD, now);
    alarms_check_limit (&self->alarms, self->stats->partition_epoch, LOCK_EPOCH_MAX, "epochs; " S_REBUILD,
                        now);
    alarms_check_limit (&self->alarms, self->stats->member_starts, S_STARTS_MAX,
                        "starts; replace it with a member that has an empty data directory", now);
}

void
log_range_tick (storage_t *self, uint64_t now)
{
    if (!self->cluster.view)
        return;
    uint64_t epoch = 0, position = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        epoch = part->epoch > epoch ? part->epoch : epoch;
        position = part->sequence > position ? part->sequence : position;
        if (part->role == ROLE_PRIMARY)
            s_check_primary (self, part, now);
    }
    self->stats->partition_epoch = epoch;
    self->stats->log_position = position;
    self->stats->member_starts = (self->cluster.generation >> MEMBER_STARTS_SHIFT) / START_NUMBER_BLOCK;
    s_check_limits (self, now);
}
