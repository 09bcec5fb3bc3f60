//  split: see split.h.
//  SPDX-License-Identifier: MPL-2.0
#include "split.h"

#include "cluster/view/view.h"

#define S_PARTITION_SHIFT 33

bool
split_scan (uint64_t cursor, uint32_t partitions, split_scan_t *scan)
{
    scan->stride = cursor >> SPLIT_STRIDE_SHIFT;
    scan->cursor = cursor & ((UINT64_C (1) << SPLIT_STRIDE_SHIFT) - 1);
    uint64_t named = scan->cursor >> S_PARTITION_SHIFT;
    scan->partition = named ? (uint32_t) named - 1 : 0;
    return cursor == 0 || (named && named <= partitions && scan->stride <= VIEW_ACTORS_MAX);
}

uint64_t
split_start (uint32_t partition)
{
    return ((uint64_t) partition + 1) << S_PARTITION_SHIFT;
}

uint64_t
split_cursor (uint64_t cursor, uint32_t partition, uint64_t stride, uint32_t partitions)
{
    if (cursor)
        return cursor | stride << SPLIT_STRIDE_SHIFT;
    uint64_t next = partition + (stride ? stride : 1);
    if (stride && next >= partitions) {
        next = partition % stride + 1;
        if (next >= stride)
            return 0;
    }
    return next < partitions ? (next + 1) << S_PARTITION_SHIFT | stride << SPLIT_STRIDE_SHIFT : 0;
}
