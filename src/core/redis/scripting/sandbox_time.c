//  sandbox_time: see sandbox_time.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sandbox_time.h"

static bool
s_has_new_versions (const read_set_t *keys)
{
    for (uint32_t at = 0; at < keys->count; at++)
        if (keys->keys[at].has_new_version)
            return true;
    return false;
}

//  The first repetition always gets a new time, because the run before may not have known its primaries.
void
sandbox_time_prepare (sandbox_time_t *self, const read_set_t *keys, script_clock_t *clock,
                      timestamps_t moment, uint32_t scripts)
{
    if (self->first && (!self->is_renewed || scripts != self->scripts || s_has_new_versions (keys))) {
        self->first = 0;
        self->is_renewed = true;
    }
    self->clock = clock;
    self->moment = moment;
    self->scripts = scripts;
}

//  A key that has expired since it was read still exists for the script, so the time must agree with that.
static uint64_t
s_own_time (const sandbox_time_t *self, const read_set_t *keys)
{
    uint64_t time = script_clock_take (self->clock, self->moment, self->scripts);
    return sooner (time, read_set_last_valid (keys, time / 1000) * 1000 + 999);
}

static uint64_t
s_choose (const sandbox_time_t *self, read_set_t *keys)
{
    uint64_t latest = 0;
    bool needs_own_time = keys->count == 0;
    for (read_key_t *key = keys->keys; key < keys->keys + keys->count; key++) {
        key->has_new_version = false;
        needs_own_time = needs_own_time || !key->read_at_us;
        latest = key->read_at_us > latest ? key->read_at_us : latest;
    }
    uint64_t own = needs_own_time ? s_own_time (self, keys) : 0;
    return own > latest ? own : latest;
}

uint64_t
sandbox_time_get (sandbox_time_t *self, read_set_t *keys, uint32_t position)
{
    if (!self->first)
        self->first = s_choose (self, keys);
    return self->first + position;
}
