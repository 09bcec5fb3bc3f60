//  sim_chance: see sim_chance.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_chance.h"

#include "base/hash.h"

chance_t
chance_named (uint64_t seed, const char *name)
{
    uint64_t state = hash_random (&seed);
    for (; *name; name++)
        state = hash_mix (state + (uint8_t) *name);
    return (chance_t) { state };
}

uint64_t
chance_next (chance_t *self)
{
    return hash_random (&self->state);
}

uint32_t
chance_below (chance_t *self, uint32_t limit)
{
    return limit ? (uint32_t) ((chance_next (self) >> 32) * limit >> 32) : 0;
}

bool
chance_of (chance_t *self, double probability)
{
    return probability > 0 && (double) (chance_next (self) >> 11) < probability * 0x1p53;
}

uint64_t
chance_between (chance_t *self, uint64_t low, uint64_t high)
{
    return high > low ? low + chance_next (self) % (high - low) : low;
}

uint32_t
choose_below (uint64_t seed, const char *name, uint32_t limit)
{
    return (uint32_t) choose_between (seed, name, 0, limit);
}

bool
choose_if (uint64_t seed, const char *name, double probability)
{
    chance_t chance = chance_named (seed, name);
    return chance_of (&chance, probability);
}

uint64_t
choose_between (uint64_t seed, const char *name, uint64_t low, uint64_t high)
{
    chance_t chance = chance_named (seed, name);
    return chance_between (&chance, low, high);
}

streams_t
streams_of (uint64_t seed)
{
    streams_t streams;
#define STREAM(name) streams.name = chance_named (seed, "stream " #name);
    SIM_STREAMS
#undef STREAM
    return streams;
}
