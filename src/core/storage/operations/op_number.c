//  op_number: counters. They are stored as decimal text, as PUT would store them.
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>

#include "base/text/decimal.h"
#include "storage/writes/op_context.h"
#include "storage/limits/storage_maps.h"
#include "storage/writes/entry_ttl.h"

//  The initial value: the entry's, or `initial`, or 0.
static value_t
s_start (const op_context_t *call)
{
    if (call->place.entry)
        return value_bytes (entry_value (call->place.entry));
    if (call->options.given & OPT_initial)
        return call->options.initial;
    return value_int (0);
}

static void
s_wrong_type (op_context_t *call, const char *what)
{
    call_refuse (call, ZGRID_WRONGTYPE, what);
}

static void
s_put_text (op_context_t *call, const char *text, size_t size, value_t reply)
{
    uint64_t deadline, version;
    bool past;
    if (!call_write_deadline (call, &deadline, &past))
        return;
    if (call_store (call, bytes_of (text, size), bytes_of (NULL, 0), deadline, past, &version))
        call_answer (call, ZGRID_OK, reply, version);
}

void
op_incr (op_context_t *call)
{
    int64_t delta = 1, number;
    if (call->request->value.kind != VALUE_NIL && !call_number (call->request->value, &delta)) {
        call_malformed (call, "the delta is not a 64-bit integer");
        return;
    }
    if (!call_number (s_start (call), &number)) {
        s_wrong_type (call, "the value is not a 64-bit integer");
        return;
    }
    bool over = call->request->op == OP_DECR ? ckd_sub (&number, number, delta)
                                             : ckd_add (&number, number, delta);
    if (over) {
        call_refuse (call, ZGRID_OVERFLOW, "the result does not fit in 64 bits");
        return;
    }
    char text[24];
    s_put_text (call, text, decimal_print_int (number, text), value_int (number));
}

//  Parses a decimal number without spaces, hexadecimal digits or names. False: invalid.
static bool
s_real (value_t value, long double *real)
{
    if (value.kind == VALUE_INT || value.kind == VALUE_REAL) {
        *real = value.kind == VALUE_INT ? (long double) value.integer : (long double) value.real;
        return true;
    }
    return value.kind == VALUE_BYTES && decimal_parse (value.bytes, real);
}

void
op_incr_float (op_context_t *call)
{
    long double delta, number;
    if (!s_real (call->request->value, &delta)) {
        call_malformed (call, "the delta is not a number");
        return;
    }
    if (!s_real (s_start (call), &number)) {
        s_wrong_type (call, "the value is not a number");
        return;
    }
    number += delta;
    if (isnan (number) || isinf (number)) {
        call_refuse (call, ZGRID_OVERFLOW, "the result would be NaN or infinite");
        return;
    }
    char text[DECIMAL_TEXT_MAX];
    size_t size = decimal_print (number, text);
    s_put_text (call, text, size, value_bytes (bytes_of (text, size)));
}
