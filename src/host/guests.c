//  guests: see guests.h.
//  SPDX-License-Identifier: MPL-2.0
#include "guests.h"

#include <stdatomic.h>

#define S_RESERVE 8 // One part in this many is kept for clients that hold memory already

static _Atomic uint64_t s_most = UINT64_MAX, s_bytes, s_refused;
static _Atomic uint32_t s_silent;

void
guests_set_limit (uint64_t bytes)
{
    s_most = bytes;
}

bool
guests_hold (uint64_t *held, uint64_t bytes)
{
    uint64_t more = bytes - *held; // It wraps around if it is less
    if (bytes > *held && atomic_fetch_add (&s_bytes, more) + more > s_most) {
        s_bytes -= more;
        s_refused++;
        return false;
    }
    if (bytes < *held)
        s_bytes += more;
    *held = bytes;
    return true;
}

bool
guests_are_crowded (void)
{
    uint64_t most = s_most;
    return s_bytes > most - most / S_RESERVE;
}

bool
guests_admit_silent (uint32_t most)
{
    if (s_silent++ < most && s_bytes <= s_most / 2)
        return true;
    s_silent--;
    return false;
}

void
guests_release_silent (void)
{
    s_silent--;
}

uint64_t
guests_refused (void)
{
    return s_refused;
}

uint64_t
guests_bytes (void)
{
    return s_bytes;
}
