//  sizes: the memory that each partition takes, as its replicas have last reported it. The figures are
//  estimates and are not part of the view. Only the decisions that they lead to are agreed on (ADR 68).
//
//  A report is a sequence of MessagePack integers: the member's memory limit, and then the number, `bytes`
//  and `kept` of each partition of which it has an in-sync replica. The limit and `bytes` can each be an
//  array of two numbers, where the second one counts entries.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIZES_H_INCLUDED
#define SIZES_H_INCLUDED

#include "base/buf.h"
#include "base/msgpack_reader.h"

#define SIZES_TOLERANCE 16 // A missing replica may take a member beyond its limit by this fraction of it
#define SIZES_MAX (UINT64_C (1) << 48) // Larger figures are capped, so that sums cannot overflow

typedef struct {
    uint64_t bytes;
    uint64_t kept; // The part of `bytes` that cannot be evicted
    uint64_t entries;
} partition_size_t;

typedef struct {
    uint64_t bytes, entries; // 0: no limit
} size_limit_t;

void
sizes_encode_limit (size_limit_t limit, buf_t *out);
void
sizes_encode_partition (uint32_t partition, partition_size_t size, buf_t *out);

//  These return false if the report is malformed.
bool
sizes_decode_limit (mp_reader_t *reader, size_limit_t *limit);
bool
sizes_decode_partition (mp_reader_t *reader, uint32_t partitions, uint32_t *partition,
                        partition_size_t *size);

#endif
