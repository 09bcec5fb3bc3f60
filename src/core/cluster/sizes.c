//  sizes: see sizes.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sizes.h"

#include "wire/wire.h"

static uint64_t
s_capped (uint64_t bytes)
{
    return bytes < SIZES_MAX ? bytes : SIZES_MAX;
}

void
sizes_encode_limit (uint64_t limit, buf_t *out)
{
    wire_add_uint (out, s_capped (limit));
}

void
sizes_encode_partition (uint32_t partition, partition_size_t size, buf_t *out)
{
    wire_add_uint (out, partition);
    wire_add_uint (out, s_capped (size.bytes));
    wire_add_uint (out, s_capped (size.kept));
}

bool
sizes_decode_limit (mp_reader_t *reader, uint64_t *limit)
{
    return mp_uint (reader, limit) && *limit <= SIZES_MAX;
}

bool
sizes_decode_partition (mp_reader_t *reader, uint32_t partitions, uint32_t *partition, partition_size_t *size)
{
    uint64_t number;
    if (!mp_uint (reader, &number) || number >= partitions || !mp_uint (reader, &size->bytes)
        || !mp_uint (reader, &size->kept))
        return false;
    *partition = (uint32_t) number;
    return size->bytes <= SIZES_MAX && size->kept <= size->bytes;
}
