//  stall_timer: see stall_timer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "stall_timer.h"

//  A longer gap between samples means that the whole process was suspended, which is not the work's fault.
#define S_GAP_MAX_MS 1000

uint64_t
stall_timer_sample (stall_timer_t *self, uint64_t counter, uint64_t now)
{
    uint64_t gap = now > self->sampled_at ? now - self->sampled_at : 0;
    if (counter % 2 == 1 && counter == self->counter)
        self->stalled += gap < S_GAP_MAX_MS ? gap : S_GAP_MAX_MS;
    else
        self->stalled = 0;
    self->counter = counter;
    self->sampled_at = now;
    return self->stalled;
}
