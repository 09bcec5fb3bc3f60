//  sim_chance: the simulator's randomness. Each kind of choice has its own stream, which depends only on the
//  seed and on the stream's name. A change that adds a choice therefore leaves all the others as they were.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_CHANCE_H_INCLUDED
#define SIM_CHANCE_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

typedef struct {
    uint64_t state;
} chance_t;

//  Returns the start of the stream with that name.
chance_t
    chance_named (uint64_t seed, const char *name);

uint64_t
    chance_next (chance_t *self);
uint32_t
    chance_below (chance_t *self, uint32_t limit); // From 0 to limit - 1
bool
    chance_of (chance_t *self, double probability);
uint64_t
    chance_between (chance_t *self, uint64_t low, uint64_t high); // From low to high - 1

//  Choices that are made once for a schedule. The same seed and name always give the same result.
uint32_t
    choose_below (uint64_t seed, const char *name, uint32_t limit);
bool
    choose_if (uint64_t seed, const char *name, double probability);
uint64_t
    choose_between (uint64_t seed, const char *name, uint64_t low, uint64_t high);

//  The streams that a running schedule draws from.
// clang-format off
#define SIM_STREAMS \
    STREAM (backup) \
    STREAM (cache) \
    STREAM (clients) \
    STREAM (clocks) \
    STREAM (disks) \
    STREAM (faults) \
    STREAM (kept) \
    STREAM (leases) \
    STREAM (limits) \
    STREAM (mishaps) \
    STREAM (network) \
    STREAM (owned) \
    STREAM (pipelines) \
    STREAM (redis) \
    STREAM (retries) \
    STREAM (rollbacks) \
    STREAM (routers) \
    STREAM (starts) \
    STREAM (stopped) \
    STREAM (stutter) \
    STREAM (subscribers) \
    STREAM (threads) \
    STREAM (watches)
// clang-format on

typedef struct {
#define STREAM(name) chance_t name;
    SIM_STREAMS
#undef STREAM
} streams_t;

streams_t
    streams_of (uint64_t seed);

#endif
