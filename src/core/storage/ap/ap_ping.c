//  ap_ping: see ap_ping.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_ping.h"

#include "ap_stranded.h"

#define S_INTERVAL 250 // Milliseconds
#define S_TIMEOUT 1000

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
    if (now < self->ping_at)
        return;
    self->ping_at = now + S_INTERVAL;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        ping_t *ping = &self->pings[local];
        if (ap_is_sole_replica (self, local)) {
            s_set_late (self, ping, false);
            ping->number = 0;
        } else if (ping->number && now >= ping->sent_at + S_TIMEOUT) {
            s_set_late (self, ping, true);
            s_ping (self, local, now);
        } else if (!ping->number && ping->has_pushed)
            s_ping (self, local, now);
    }
}

void
ap_note_refusal (ap_t *self, uint32_t local, uint64_t now)
{
    self->pings[local].silent_until = now + S_TIMEOUT;
}

void
ap_pinged (ap_t *self, node_id_t from, uint32_t local, uint64_t number, uint64_t now)
{
    if (now >= self->pings[local].silent_until)
        ap_send (self, local, from,
                 PEER_MESSAGE (AP_PONG, .partition = ap_partition (self, local), .number = number));
}

bool
ap_ponged (ap_t *self, uint32_t local, uint64_t number, uint64_t now)
{
    ping_t *ping = &self->pings[local];
    if (number != ping->number)
        return false;
    ping->number = 0;
    if (!ping->is_late)
        return false;
    s_set_late (self, ping, false);
    ap_strand_partition (self, local, now);
    return true;
}
