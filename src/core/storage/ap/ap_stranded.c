//  ap_stranded: see ap_stranded.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_stranded.h"

void
ap_note_own_write (ap_t *self, share_t *share)
{
    share->has_own_writes = true;
    self->pings[share->store->partition].has_pushed = true;
}

static void
s_release (ap_t *self, share_t *share)
{
    self->stranded -= share->stranding != 0;
    share->stranding = 0;
}

void
ap_forget_own_writes (ap_t *self, share_t *share)
{
    s_release (self, share);
    share->has_own_writes = false;
}

void
ap_confirm_stranded (ap_t *self, share_t *share, node_id_t id, uint64_t stranding)
{
    if (stranding == share->stranding && part_has (ap_row (self, share->store->partition), id))
        s_release (self, share);
}

bool
ap_has_stranded_writes (const ap_t *self)
{
    return self->stranded || self->late_pings;
}

bool
ap_is_sole_replica (const ap_t *self, uint32_t local)
{
    const part_t *row = ap_row (self, local);
    return row->reps_count == part_has (row, self->id);
}

//  The number starts from the wall clock, so that an answer to an earlier process does not match it.
static void
s_strand (ap_t *self, share_t *share, uint64_t now)
{
    if (!share->has_own_writes)
        return;
    const uint64_t wall = ap_wall (self, now);
    self->last_stranding = wall > self->last_stranding ? wall : self->last_stranding + 1;
    self->stranded += share->stranding == 0;
    share->stranding = self->last_stranding;
    share->has_own_writes = false;
    self->retry_wait = AP_FIRST_RETRY;
}

void
ap_review_stranded (ap_t *self, bool have_members_changed, uint64_t now)
{
    for (uint32_t number = 0; number < self->maps_count; number++) {
        const ap_map_t *map = self->maps[number];
        const bool is_declared = view_map (self->view, map->name)->mode == MAP_AP;
        for (uint32_t local = 0; local < self->local_partitions; local++) {
            share_t *share = map->shares[local];
            if (!share)
                continue;
            if (!is_declared || ap_is_sole_replica (self, local)) // Nobody could confirm the writes
                s_release (self, share);
            else if (have_members_changed || ap_listed (self, local) != 2)
                s_strand (self, share, now);
        }
    }
}

void
ap_strand_partition (ap_t *self, uint32_t local, uint64_t now)
{
    for (uint32_t number = 0; number < self->maps_count && !ap_is_sole_replica (self, local); number++) {
        const ap_map_t *map = self->maps[number];
        if (map->shares[local] && view_map (self->view, map->name)->mode == MAP_AP)
            s_strand (self, map->shares[local], now);
    }
}
