//  hyperloglog: see hyperloglog.h.
//  SPDX-License-Identifier: MPL-2.0
#include "hyperloglog.h"

#include <limits.h>

#define S_MAGIC "HYLL"
#define S_ENCODING_AT 4
#define S_COUNT_AT 8
#define S_HEADER 16
#define S_OUTDATED 0x80 // In the last byte of the header

#define S_INDEX_BITS 14
#define S_RANK_BITS (64 - S_INDEX_BITS)
#define S_REGISTERS (1U << S_INDEX_BITS)
#define S_WIDTH 6
#define S_MASK ((1U << S_WIDTH) - 1)

#define S_VALUE_RUN 0x80U
#define S_LONG_RUN 0x40U
#define S_RUN_VALUE_MAX 32
#define S_VALUE_RUN_MAX 4

#define S_HASH_SEED UINT64_C (0xadc83b19)
#define S_HASH_FACTOR UINT64_C (0xc6a4a7935bd1e995)
#define S_HASH_SHIFT 47

#define S_ALPHA 0.7213475204444817 // 1 / (2 ln 2)
#define S_TERMS 32                 // Every iteration below has converged after this many steps

enum { S_DENSE, S_SPARSE };

//  ------------------------------------------------------------------------------------------------
//  Registers

static unsigned
s_get (const hyperloglog_t *self, unsigned index)
{
    uint16_t pair;
    memcpy (&pair, self->dense + S_HEADER + index * S_WIDTH / CHAR_BIT, sizeof pair);
    return (unsigned) pair >> index * S_WIDTH % CHAR_BIT & S_MASK;
}

static bool
s_raise (hyperloglog_t *self, unsigned index, unsigned value)
{
    unsigned old = s_get (self, index), flipped = (old ^ value) << index * S_WIDTH % CHAR_BIT;
    uint8_t *pair = self->dense + S_HEADER + index * S_WIDTH / CHAR_BIT;
    if (value <= old)
        return false;
    pair[0] ^= (uint8_t) flipped;
    pair[1] ^= (uint8_t) (flipped >> CHAR_BIT);
    self->is_empty = false;
    return true;
}

void
hyperloglog_init (hyperloglog_t *self)
{
    self->is_empty = true;
    self->stays_dense = false;
    memset (self->dense, 0, sizeof self->dense);
    memcpy (self->dense, S_MAGIC, sizeof S_MAGIC);
    self->dense[S_HEADER - 1] = S_OUTDATED;
}

static uint64_t
s_fold (uint64_t bits)
{
    return bits ^ bits >> S_HASH_SHIFT;
}

static uint64_t
s_murmur_hash (bytes_t bytes)
{
    uint64_t hash = S_HASH_SEED ^ bytes.size * S_HASH_FACTOR, tail = 0;
    for (uint64_t word; bytes_take (&bytes, &word, sizeof word);)
        hash = (hash ^ s_fold (word * S_HASH_FACTOR) * S_HASH_FACTOR) * S_HASH_FACTOR;
    if (bytes.size) {
        memcpy (&tail, bytes.data, bytes.size);
        hash = (hash ^ tail) * S_HASH_FACTOR;
    }
    return s_fold (s_fold (hash) * S_HASH_FACTOR);
}

bool
hyperloglog_add (hyperloglog_t *self, bytes_t element)
{
    uint64_t hash = s_murmur_hash (element), rest = hash >> S_INDEX_BITS;
    return s_raise (self, hash % S_REGISTERS, 1 + (rest ? (unsigned) __builtin_ctzll (rest) : S_RANK_BITS));
}

//  ------------------------------------------------------------------------------------------------
//  Strings

bool
hyperloglog_has_header (bytes_t value)
{
    return value.size >= S_HEADER && bytes_has_prefix (value, S_MAGIC)
           && (value.data[S_ENCODING_AT] == S_SPARSE
               || (value.data[S_ENCODING_AT] == S_DENSE && value.size == HYPERLOGLOG_DENSE_SIZE));
}

bool
hyperloglog_cached_count (bytes_t value, int64_t *count)
{
    *count = (int64_t) bytes_load8 (value.data + S_COUNT_AT);
    return *count >= 0;
}

static bool
s_merge_sparse (hyperloglog_t *self, bytes_t runs)
{
    unsigned index = 0;
    for (uint8_t code, low; bytes_take (&runs, &code, 1);) {
        unsigned value = code & S_VALUE_RUN ? (code - S_VALUE_RUN) / S_VALUE_RUN_MAX + 1 : 0;
        unsigned more = code % (value ? S_VALUE_RUN_MAX : S_LONG_RUN);
        if (!value && code & S_LONG_RUN) {
            if (!bytes_take (&runs, &low, 1))
                return false;
            more = more << CHAR_BIT | low;
        }
        if (index + more >= S_REGISTERS)
            return false;
        for (unsigned at = 0; value && at <= more; at++)
            s_raise (self, index + at, value);
        index += 1 + more;
    }
    return index == S_REGISTERS;
}

static void
s_merge_dense (hyperloglog_t *self, bytes_t registers)
{
    if (self->is_empty)
        memcpy (self->dense + S_HEADER, registers.data, registers.size);
    else // Three bytes hold four registers
        for (uint32_t index = 0, group = 0; bytes_take (&registers, &group, 3);)
            for (unsigned at = 0; at < 4; at++)
                s_raise (self, index++, group >> at * S_WIDTH & S_MASK);
    self->is_empty = false;
    self->stays_dense = true;
}

refusal_t
hyperloglog_merge (hyperloglog_t *self, bytes_t value)
{
    if (!hyperloglog_has_header (value))
        return REFUSAL_NOT_A_HYPERLOGLOG;
    if (value.data[S_ENCODING_AT] == S_SPARSE)
        return s_merge_sparse (self, bytes_after (value, S_HEADER)) ? REFUSAL_NONE
                                                                    : REFUSAL_CORRUPT_HYPERLOGLOG;
    s_merge_dense (self, bytes_after (value, S_HEADER));
    return REFUSAL_NONE;
}

//  Returns the size of the string, or 0 if it needs the dense encoding.
static size_t
s_encode_sparse (hyperloglog_t *self)
{
    size_t size = S_HEADER;
    memcpy (self->sparse, self->dense, S_HEADER);
    self->sparse[S_ENCODING_AT] = S_SPARSE;
    for (unsigned index = 0; index < S_REGISTERS;) {
        unsigned value = s_get (self, index), most = value ? S_VALUE_RUN_MAX - 1 : S_REGISTERS, more = 0;
        while (++index < S_REGISTERS && more < most && s_get (self, index) == value)
            more++;
        bool is_long = more >= S_LONG_RUN;
        if (value > S_RUN_VALUE_MAX || size + is_long >= sizeof self->sparse)
            return 0;
        if (is_long)
            self->sparse[size++] = (uint8_t) (S_LONG_RUN | more >> CHAR_BIT);
        self->sparse[size++] = (uint8_t) (value ? S_VALUE_RUN + (value - 1) * S_VALUE_RUN_MAX + more : more);
    }
    return size;
}

bytes_t
hyperloglog_encode (hyperloglog_t *self)
{
    size_t size = self->stays_dense ? 0 : s_encode_sparse (self);
    return size ? bytes_of (self->sparse, size) : bytes_of (self->dense, HYPERLOGLOG_DENSE_SIZE);
}

//  ------------------------------------------------------------------------------------------------
//  The estimator

//  Uses Newton's method, because libzgrid is not linked with the math library.
static double
s_square_root (double share)
{
    double root = 1;
    for (unsigned step = 0; step < S_TERMS; step++)
        root = (root + share / root) / 2;
    return root;
}

//  Ertl's σ(x) = x + Σ x^(2^k) · 2^(k-1) corrects for the share of registers that are still zero.
static double
s_sigma (double share)
{
    double sum = share;
    for (unsigned term = 0; term < S_TERMS; term++) {
        share *= share;
        sum += share * (double) (1U << term);
    }
    return sum;
}

//  Ertl's τ(x) = (1 - x - Σ (1 - x^(2^-k))² · 2^-k) / 3 takes the share of registers that are not saturated.
static double
s_tau (double share)
{
    double sum = 1 - share;
    for (unsigned term = 1; term < S_TERMS && share < 1; term++) {
        share = s_square_root (share);
        sum -= (1 - share) * (1 - share) / (double) (1U << term);
    }
    return sum / 3;
}

int64_t
hyperloglog_count (const hyperloglog_t *self)
{
    const double registers = S_REGISTERS;
    unsigned histogram[S_MASK + 1] = { 0 };
    for (unsigned index = 0; index < S_REGISTERS; index++)
        histogram[s_get (self, index)]++;
    double sum = registers * s_tau (1 - histogram[S_RANK_BITS + 1] / registers);
    for (unsigned rank = S_RANK_BITS; rank > 0; rank--)
        sum = (sum + histogram[rank]) / 2;
    sum += registers * s_sigma (histogram[0] / registers);
    double estimate = sum > 0 ? S_ALPHA * registers * registers / sum : (double) INT64_MAX;
    if (estimate >= (double) INT64_MAX)
        return INT64_MAX;
    int64_t whole = (int64_t) estimate;
    return whole + (2 * (estimate - (double) whole) >= 1);
}
