//  jumps: see jumps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "jumps.h"

#include <string.h>

#include "base/fault_rules.h"

#define S_FIELDS 3

void
jumps_add (part_jump_t jumps[JUMPS_MAX], part_jump_t jump)
{
    part_jump_t dropped = jumps[JUMPS_MAX - 1], *oldest = &jumps[JUMPS_MAX - 1];
    memmove (jumps + 1, jumps, (JUMPS_MAX - 1) * sizeof *jumps);
    if (dropped.to && !LEFT_OUT (jump_merged))
        *oldest = (part_jump_t) { dropped.from, oldest->to, dropped.tenure, .merged = true };
    jumps[0] = jump;
}

//  Two runs from the same snapshots jump into the same epoch's range. A later jump has a later epoch.
static bool
s_has_landed_elsewhere (const part_jump_t *jump, const numbering_t *numbering, uint64_t target)
{
    return target > jump->from && target != jump->to
           && numbering_epoch_of (numbering, target) <= numbering_epoch_of (numbering, jump->to);
}

fork_verdict_t
jumps_judge (const part_jump_t jumps[JUMPS_MAX], const numbering_t *numbering, const fork_log_t *log)
{
    unsigned count = LEFT_OUT (jump_previous) ? 1 : JUMPS_MAX;
    for (const part_jump_t *jump = jumps; jump < jumps + count && jump->to; jump++) {
        if (log->commit >= jump->to)
            return s_has_landed_elsewhere (jump, numbering, log->jumped_to) ? FORK_DIVERGED : FORK_CONTAINED;
        if (log->commit > jump->from)
            return jump->merged ? FORK_UNCONFIRMED : FORK_DIVERGED;
        //  The last entry before a jump is the empty one of its seal, which no earlier tenure can have.
        if (log->commit == jump->from && log->tenure && log->tenure < jump->tenure)
            return FORK_DIVERGED;
    }
    return FORK_CONTAINED;
}

void
jumps_encode (const part_jump_t jumps[JUMPS_MAX], buf_t *out)
{
    uint32_t count = 0;
    while (count < JUMPS_MAX && jumps[count].to)
        count++;
    wire_add_array (out, count * S_FIELDS);
    for (const part_jump_t *jump = jumps; jump < jumps + count; jump++) {
        wire_add_uint (out, (uint64_t) jump->tenure << 1 | jump->merged);
        wire_add_uint (out, jump->from);
        wire_add_uint (out, jump->to);
    }
}

bool
jumps_decode (part_jump_t jumps[JUMPS_MAX], uint64_t epoch, mp_reader_t *reader)
{
    uint32_t fields;
    memset (jumps, 0, JUMPS_MAX * sizeof *jumps);
    if (!mp_array (reader, &fields) || fields % S_FIELDS || fields > JUMPS_MAX * S_FIELDS)
        return false;
    for (part_jump_t *jump = jumps; jump < jumps + fields / S_FIELDS; jump++) {
        uint64_t head;
        if (!mp_uint (reader, &head) || !mp_uint (reader, &jump->from) || !mp_uint (reader, &jump->to)
            || head >> 1 > epoch || jump->from >= jump->to)
            return false;
        jump->tenure = (uint32_t) (head >> 1);
        jump->merged = head & 1;
    }
    return true;
}
