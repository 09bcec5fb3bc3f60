//  ap_stranded: see ap_stranded.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_stranded.h"

#include "protocol/feature.h"

#define S_PING_INTERVAL 250 // Milliseconds
#define S_PING_TIMEOUT 1000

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

static bool
s_is_sole_replica (const ap_t *self, uint32_t local)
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
            if (!is_declared || s_is_sole_replica (self, local)) // Nobody could confirm the writes
                s_release (self, share);
            else if (have_members_changed || ap_listed (self, local) != 2)
                s_strand (self, share, now);
        }
    }
}

static void
s_set_late (ap_t *self, ping_t *ping, bool is_late)
{
    self->late_pings -= ping->is_late;
    self->late_pings += is_late;
    ping->is_late = is_late;
}

static void
s_ping (ap_t *self, uint32_t local, uint64_t now)
{
    ping_t *ping = &self->pings[local];
    const part_t *row = ap_row (self, local);
    ping->number = ++self->number;
    ping->sent_at = now;
    ping->has_pushed = false;
    for (const node_id_t *id = row->reps; id < row->reps + row->reps_count; id++)
        if (*id != self->id)
            ap_send (self, local, *id,
                     PEER_MESSAGE (AP_PING, .partition = ap_partition (self, local), .number = ping->number));
}

void
ap_tick_pings (ap_t *self, uint64_t now)
{
    if (now < self->ping_at || self->view->level < FEATURE_AP_PINGS)
        return;
    self->ping_at = now + S_PING_INTERVAL;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        ping_t *ping = &self->pings[local];
        if (s_is_sole_replica (self, local)) {
            s_set_late (self, ping, false);
            ping->number = 0;
        } else if (ping->number && now >= ping->sent_at + S_PING_TIMEOUT) {
            s_set_late (self, ping, true);
            s_ping (self, local, now);
        } else if (!ping->number && ping->has_pushed)
            s_ping (self, local, now);
    }
}

void
ap_note_refusal (ap_t *self, uint32_t local, uint64_t now)
{
    self->pings[local].silent_until = now + S_PING_TIMEOUT;
}

void
ap_pinged (ap_t *self, node_id_t from, uint32_t local, uint64_t number, uint64_t now)
{
    if (now >= self->pings[local].silent_until)
        ap_send (self, local, from,
                 PEER_MESSAGE (AP_PONG, .partition = ap_partition (self, local), .number = number));
}

void
ap_ponged (ap_t *self, uint32_t local, uint64_t number, uint64_t now)
{
    ping_t *ping = &self->pings[local];
    if (number != ping->number)
        return;
    ping->number = 0;
    if (!ping->is_late)
        return;
    s_set_late (self, ping, false);
    for (uint32_t at = 0; at < self->maps_count && !s_is_sole_replica (self, local); at++) {
        const ap_map_t *map = self->maps[at];
        if (map->shares[local] && view_map (self->view, map->name)->mode == MAP_AP)
            s_strand (self, map->shares[local], now);
    }
    ap_request_round (self, false, now);
}
