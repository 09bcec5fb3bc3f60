//  start_number: how a data directory numbers its starts, so that a view reveals an older copy of it.
//
//  Each start moves on to the next block of numbers, and takes a random one in it. So even a disk that was
//  rolled back is unlikely to repeat a number. An adopted copy stays in its block until it has been listed.
//
//  Two starts from the same copy do have the same number. So a member also draws a *nonce*, which the
//  coordinator puts into the lower half of its generation. Each suspicion then adds 1 to that half.
//  SPDX-License-Identifier: MPL-2.0
#ifndef START_NUMBER_H_INCLUDED
#define START_NUMBER_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

#define START_NUMBER_BLOCK 1024
#define START_NUMBER_RANDOM 896 // The rest of a block is left for adopted copies

#define START_NUMBER_NONCE_STEP 256 // Leaves room for the suspicions before a member learns that it is listed

static inline uint64_t
start_number_next (uint64_t last, bool adopted, uint64_t random)
{
    uint64_t block = (last / START_NUMBER_BLOCK + 1) * START_NUMBER_BLOCK;
    if (!adopted)
        return block + random % START_NUMBER_RANDOM;
    return last + 1 < block ? last + 1 : last;
}

//  True if two numbers are in the same block.
static inline bool
start_number_repeats (uint64_t one, uint64_t other)
{
    return one >= START_NUMBER_BLOCK && one / START_NUMBER_BLOCK == other / START_NUMBER_BLOCK;
}

//  True if a directory that has counted `starts` must store the start that the cluster has listed. It may
//  have taken a higher number of the same block. Storing it completes the adoption of a copy.
static inline bool
start_number_is_confirmed (uint64_t starts, bool adopted, uint64_t listed)
{
    if (adopted)
        return listed == starts || (listed == starts + 1 && start_number_repeats (starts, listed));
    return listed > starts && start_number_repeats (starts, listed);
}

static inline uint32_t
start_number_nonce (uint64_t random)
{
    return (uint32_t) (random % (INT32_MAX / START_NUMBER_NONCE_STEP) + 1) * START_NUMBER_NONCE_STEP;
}

static inline bool
start_number_has_nonce (uint64_t listed_generation, uint64_t own_generation)
{
    return listed_generation - own_generation < START_NUMBER_NONCE_STEP;
}

#endif
