//  hyperloglog: estimates the number of distinct elements, in the string format that Redis documents.
//
//      string = "HYLL", encoding u8 (0: dense, 1: sparse), 3 unused bytes, cached count u64, registers
//
//  The count's highest bit marks it as outdated. The dense encoding packs 16,384 registers of 6 bits, lowest
//  bit first. The sparse one lists runs of equal registers, and stores lengths and values minus one:
//
//      00llllll    01llllll llllllll    1vvvvvll
//      zeros       more zeros           a value of up to 32
//
//  Elements are hashed with Austin Appleby's MurmurHash64A. The count is the improved raw estimator from
//  Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (arXiv:1702.01284).
//  SPDX-License-Identifier: MPL-2.0
#ifndef HYPERLOGLOG_H_INCLUDED
#define HYPERLOGLOG_H_INCLUDED

#include "base/bytes.h"
#include "protocol/refusal.h"

#define HYPERLOGLOG_DENSE_SIZE 12304
#define HYPERLOGLOG_SPARSE_MAX 3000 // Redis's default for hll-sparse-max-bytes

typedef struct {
    bool is_empty, stays_dense;
    uint8_t dense[HYPERLOGLOG_DENSE_SIZE + 1]; // The extra byte lets every register be read from two bytes
    uint8_t sparse[HYPERLOGLOG_SPARSE_MAX];
} hyperloglog_t;

bool
hyperloglog_has_header (bytes_t value);
//  The value must have a header. Returns false if its cached count is outdated.
bool
hyperloglog_cached_count (bytes_t value, int64_t *count);

void
hyperloglog_init (hyperloglog_t *self);
//  Adds the elements of a stored HyperLogLog. Returns REFUSAL_NONE, or why the value is not one.
refusal_t
hyperloglog_merge (hyperloglog_t *self, bytes_t value);
//  Returns true if a register has changed.
bool
hyperloglog_add (hyperloglog_t *self, bytes_t element);
int64_t
hyperloglog_count (const hyperloglog_t *self);
//  The result points into `self`, and has no cached count.
bytes_t
hyperloglog_encode (hyperloglog_t *self);

#endif
