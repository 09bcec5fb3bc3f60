//  jumps: see jumps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "jumps.h"

#include <string.h>

#include "base/fault_rules.h"

void
jumps_add (part_jump_t jumps[JUMPS_MAX], part_jump_t jump)
{
    part_jump_t dropped = jumps[JUMPS_MAX - 1], *oldest = &jumps[JUMPS_MAX - 1];
    if (jump.to <= jumps[0].to)
        return;
    memmove (jumps + 1, jumps, (JUMPS_MAX - 1) * sizeof *jumps);
    if (dropped.to && !LEFT_OUT (jump_merged))
        *oldest = (part_jump_t) { dropped.from, oldest->to, dropped.tenure, .merged = true };
    jumps[0] = jump;
}

void
jumps_encode (const part_jump_t jumps[JUMPS_MAX], buf_t *out)
{
    for (const part_jump_t *jump = jumps; jump < jumps + JUMPS_MAX && jump->to; jump++) {
        wire_add_uint (out, (uint64_t) jump->tenure << 1 | jump->merged);
        wire_add_uint (out, jump->from);
        wire_add_uint (out, jump->to);
    }
}

bool
jumps_decode (part_jump_t jumps[JUMPS_MAX], bytes_t encoded)
{
    mp_reader_t reader = mp_of (encoded);
    memset (jumps, 0, JUMPS_MAX * sizeof *jumps);
    for (part_jump_t *jump = jumps; jump < jumps + JUMPS_MAX && !mp_at_end (&reader); jump++) {
        uint64_t head, from, to;
        if (!mp_uint (&reader, &head) || !mp_uint (&reader, &from) || !mp_uint (&reader, &to)
            || head >> 1 > UINT32_MAX || from >= to)
            return false;
        *jump = (part_jump_t) { from, to, (uint32_t) (head >> 1), .merged = head & 1 };
    }
    return mp_at_end (&reader);
}
