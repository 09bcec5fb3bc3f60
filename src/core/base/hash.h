//  hash: hash of a key for tables: XXH3 with a secret, so that clients cannot choose colliding keys. Slots
//  (slot.h) use another, public hash.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HASH_H_INCLUDED
#define HASH_H_INCLUDED

#include "bytes.h"

#define HASH_SEED_SIZE 16    // Size of the secret that the cluster shares
#define HASH_SECRET_SIZE 192 // Size after expansion by XXH3

typedef struct {
    uint8_t bytes[HASH_SECRET_SIZE];
} hash_secret_t;

//  Expands the cluster's 128-bit secret. The same seed gives the same hashes on every member.
void
hash_secret (hash_secret_t *secret, const uint8_t seed[HASH_SEED_SIZE]);

uint64_t
hash_key (const hash_secret_t *secret, bytes_t key);

//  XXH3 without a secret: for data that is not chosen by an adversary.
uint64_t
hash_bytes (bytes_t bytes);

//  XXH3 with a seed.
uint64_t
hash_seeded (uint64_t seed, bytes_t bytes);

//  XXH3 with a seed, of several parts as if they were one: to find damage in files.
uint64_t
hash_sum (uint64_t seed, const bytes_t *parts, size_t count);

//  Spreads a number over all bits (the last step of SplitMix64).
static inline uint64_t
hash_mix (uint64_t number)
{
    number = (number ^ (number >> 30)) * 0xbf58476d1ce4e5b9;
    number = (number ^ (number >> 27)) * 0x94d049bb133111eb;
    return number ^ (number >> 31);
}

//  SplitMix64 (Steele, Lea, Flood, "Fast splittable pseudorandom number generators", 2014).
static inline uint64_t
hash_random (uint64_t *state)
{
    return hash_mix (*state += 0x9e3779b97f4a7c15);
}

#endif
