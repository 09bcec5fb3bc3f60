//  far_expiry: see far_expiry.h.
//  SPDX-License-Identifier: MPL-2.0
#include "far_expiry.h"

#include <stdckdint.h>

#include "redis/node/gateway_context.h"

#define S_TIMES (OPT_ex | OPT_px | OPT_exat | OPT_pxat)
#define S_CLOCK_MARGIN_MS (UINT64_C (366) * 24 * 3600 * 1000) // The primary's clock may be behind this one

//  The unit of the time in a record, as its option. 0: the record sets no expiry time.
static option_set_t
s_unit (const grid_request_t *record)
{
    switch (record->op) {
        case OP_EXPIRE:
            return OPT_ex;
        case OP_PEXPIRE:
            return OPT_px;
        case OP_EXPIREAT:
            return OPT_exat;
        case OP_PEXPIREAT:
            return OPT_pxat;
        default:
            return record->op == OP_PUT && record->options ? record->options->given & S_TIMES : 0;
    }
}

const grid_request_t *
far_expiry_adapt (const gateway_t *gateway, const grid_request_t *record, grid_request_t *adapted,
                  options_t *room)
{
    option_set_t unit = s_unit (record);
    uint64_t time = 0;
    bool reports = record->op == OP_TTL
                   || (record->op == OP_GET && record->options && record->options->given & OPT_withttl);
    if (unit)
        time = record->op == OP_PUT        ? record->options->time
               : record->value.integer > 0 ? (uint64_t) record->value.integer
                                           : 0;
    if (unit & (OPT_ex | OPT_exat) && ckd_mul (&time, time, 1000))
        time = UINT64_MAX;
    bool absolute = unit & (OPT_exat | OPT_pxat);
    uint64_t near = absolute ? gateway_moment (gateway)->wall + WIRE_TTL_MAX - S_CLOCK_MARGIN_MS
                             : WIRE_TTL_MAX;
    if (time <= near && !reports)
        return record;
    *adapted = *record;
    if (record->options != room)
        *room = record->options ? *record->options : (options_t) { .given = 0 };
    room->given |= OPT_far;
    room->far = reports ? 0 : time - near;
    adapted->options = room;
    if (record->op == OP_PUT) {
        room->given = (room->given & ~S_TIMES) | (absolute ? OPT_pxat : OPT_px);
        room->time = near;
    } else if (unit) {
        adapted->op = absolute ? OP_PEXPIREAT : OP_PEXPIRE;
        adapted->value = value_int ((int64_t) near);
    }
    return adapted;
}

options_t
far_expiry_keep_ttl (int64_t ttl)
{
    if (ttl > (int64_t) WIRE_TTL_MAX)
        return (options_t) { .given = OPT_px | OPT_far,
                             .time = WIRE_TTL_MAX,
                             .far = (uint64_t) ttl - WIRE_TTL_MAX };
    return (options_t) { .given = ttl < 0 ? 0 : OPT_px, .time = ttl > 0 ? (uint64_t) ttl : 1 };
}
