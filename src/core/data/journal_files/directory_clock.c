//  directory_clock: see directory_clock.h.
//  SPDX-License-Identifier: MPL-2.0
#include "directory_clock.h"

static uint64_t
s_downtime (const directory_clock_t *self, uint64_t own_wall, uint64_t cluster_wall)
{
    //  Unless several voters have confirmed the stored time, either clock may be the one to compare it with.
    //  The shorter downtime expires nothing early.
    bool uses_own = !self->trusts_cluster && own_wall >= self->last_write
                    && (own_wall < cluster_wall || cluster_wall < self->last_write);
    uint64_t wall = uses_own ? own_wall : cluster_wall;
    return wall > self->last_write ? wall - self->last_write : 0;
}

void
directory_clock_resume (directory_clock_t *self, uint64_t now, uint64_t own_wall, uint64_t cluster_wall)
{
    self->offset = self->stopped_at + s_downtime (self, own_wall, cluster_wall) - now;
    self->runs = true;
}

uint64_t
directory_clock_read (const directory_clock_t *self, uint64_t now)
{
    return self->runs ? now + self->offset : self->stopped_at;
}

uint64_t
directory_clock_wall (const directory_clock_t *self, uint64_t cluster_wall)
{
    return self->runs ? cluster_wall : self->last_write;
}
