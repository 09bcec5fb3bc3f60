//  split: the cursors of a scan that is split into the pages of several partitions.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SPLIT_H_INCLUDED
#define SPLIT_H_INCLUDED

#include "protocol/wire.h"

//  A scan through all partitions. Its cursor is storage's, (partition + 1) << 33 | position, with the stride
//  above it: 0 if partitions come in their order; S if they come storage actor by storage actor, on a single
//  node with S of them. So a scan can continue on another node.
#define SPLIT_STRIDE_SHIFT 48
typedef struct {
    uint32_t partition;
    uint64_t stride;
    uint64_t cursor; // Without the stride
} split_scan_t;

//  False: invalid cursor.
bool
    split_scan (uint64_t cursor, uint32_t partitions, split_scan_t *scan);

//  The cursor at which a partition starts, if partitions come in their order.
uint64_t
    split_start (uint32_t partition);

//  The cursor for the reply, from storage's `cursor` for a page of that partition.
uint64_t
    split_cursor (uint64_t cursor, uint32_t partition, uint64_t stride, uint32_t partitions);

#endif
