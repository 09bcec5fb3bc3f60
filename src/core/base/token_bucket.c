//  token_bucket: see token_bucket.h.
//  SPDX-License-Identifier: MPL-2.0
#include "token_bucket.h"

#include <sys/param.h>

#define S_PARTS 1000 // Per byte: then bytes per second equal parts per millisecond

void
token_bucket_init (token_bucket_t *self, uint64_t rate, uint64_t burst, uint64_t now)
{
    self->rate = MIN (rate, TOKEN_BUCKET_MAX);
    self->burst = MIN (burst, TOKEN_BUCKET_BURST_MAX);
    self->level = self->burst * S_PARTS;
    self->at = now;
}

//  Adds what has accumulated since the last update.
static void
s_refill (token_bucket_t *self, uint64_t now)
{
    uint64_t full = self->burst * S_PARTS;
    uint64_t passed = now > self->at ? now - self->at : 0;
    self->at += passed;
    if (self->rate == 0)
        self->level = full;
    else if (passed > (full - self->level) / self->rate) // It is full, or will be within this millisecond
        self->level = full;
    else
        self->level += self->rate * passed;
}

void
token_bucket_set (token_bucket_t *self, uint64_t rate, uint64_t burst, uint64_t now)
{
    s_refill (self, now);
    self->rate = MIN (rate, TOKEN_BUCKET_MAX);
    self->burst = MIN (burst, TOKEN_BUCKET_BURST_MAX);
    self->level = MIN (self->level, self->burst * S_PARTS);
}

uint64_t
token_bucket_take (token_bucket_t *self, uint64_t least, uint64_t most, uint64_t now)
{
    s_refill (self, now);
    if (self->rate == 0)
        return most;
    uint64_t there = self->level / S_PARTS;
    if (there < MIN (least, self->burst))
        return 0;
    uint64_t taken = MIN (there, most);
    self->level -= taken * S_PARTS;
    return taken;
}

uint64_t
token_bucket_wait (token_bucket_t *self, uint64_t least, uint64_t now)
{
    s_refill (self, now);
    uint64_t wanted = MIN (least, self->burst) * S_PARTS;
    if (self->rate == 0 || self->level >= wanted)
        return 0;
    return (wanted - self->level + self->rate - 1) / self->rate;
}
