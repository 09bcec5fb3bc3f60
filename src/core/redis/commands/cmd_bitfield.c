//  cmd_bitfield: BITFIELD and BITFIELD_RO, which treat a string as an array of integers of any width. Sidekiq
//  keeps its metrics this way. A change replaces the whole value optimistically (optimistic.h).
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <zgrid_error.h>

#include "base/args.h"
#include "commands.h"
#include "redis/transactions/optimistic.h"

#define S_OFFSET_LIMIT (INT64_C (1) << 32) // The bits in Redis's longest string

typedef enum { S_GET, S_SET, S_INCRBY, S_OVERFLOW } s_action_t;
typedef enum { S_WRAP, S_SATURATE, S_FAIL } s_overflow_t;

//  One subcommand
typedef struct {
    s_action_t action;
    s_overflow_t overflow; // Carries over to the following subcommands
    bool is_signed;
    unsigned width;
    uint64_t offset;
    int64_t operand;
} s_step_t;

typedef struct {
    uint32_t replies;
    uint64_t size; // The bytes that the writes need, or 0 if there are no writes
} s_plan_t;

typedef struct {
    optimistic_t attempt;
    s_plan_t plan;
} s_update_t;

//  ------------------------------------------------------------------------------------------------
//  Arguments. The parsers return false after they have answered the request with an error.

static bool
s_parse_field (redis_request_t *request, bytes_t type, bytes_t offset, s_step_t *step)
{
    int64_t width, position;
    step->is_signed = type.size && type.data[0] == 'i';
    if (!type.size || (!step->is_signed && type.data[0] != 'u')
        || !word_int (bytes_of (type.data + 1, type.size - 1), &width) || width < 1
        || width > (step->is_signed ? 64 : 63))
        return request_fail (request,
                             "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is "
                             "not supported but i64 is.");
    bool is_index = offset.size && offset.data[0] == '#';
    if (!word_int (is_index ? bytes_of (offset.data + 1, offset.size - 1) : offset, &position) || position < 0
        || position >= S_OFFSET_LIMIT || (is_index && position * width >= S_OFFSET_LIMIT))
        return request_fail (request, "ERR bit offset is not an integer or out of range");
    step->width = (unsigned) width;
    step->offset = (uint64_t) (is_index ? position * width : position);
    return true;
}

//  Parses the subcommand at argument *next, and moves past it.
static bool
s_parse_step (redis_request_t *request, uint32_t *next, s_step_t *step)
{
    static const char *const actions[] = { "GET", "SET", "INCRBY", "OVERFLOW" };
    static const uint32_t lengths[] = { 3, 4, 4, 2 };
    static const char *const overflows[] = { "WRAP", "SAT", "FAIL" };
    uint32_t first = *next;
    step->action = S_GET;
    while (step->action < S_OVERFLOW && !word_is (request_arg (request, first), actions[step->action]))
        step->action++;
    *next += lengths[step->action];
    if (!word_is (request_arg (request, first), actions[step->action]) || *next > request_count (request))
        return request_fail_syntax (request);
    if (step->action == S_OVERFLOW) {
        for (step->overflow = S_WRAP; step->overflow <= S_FAIL; step->overflow++)
            if (word_is (request_arg (request, first + 1), overflows[step->overflow]))
                return true;
        return request_fail (request, "ERR Invalid OVERFLOW type specified");
    }
    if (!s_parse_field (request, request_arg (request, first + 1), request_arg (request, first + 2), step))
        return false;
    return step->action == S_GET || word_int (request_arg (request, first + 3), &step->operand)
           || request_fail_integer (request);
}

static bool
s_parse (redis_request_t *request, s_plan_t *plan)
{
    s_step_t step = { .overflow = S_WRAP };
    *plan = (s_plan_t) { 0 };
    for (uint32_t next = 2; next < request_count (request);) {
        if (!s_parse_step (request, &next, &step))
            return false;
        plan->replies += step.action != S_OVERFLOW;
        uint64_t end = (step.offset + step.width + 7) / 8;
        if ((step.action == S_SET || step.action == S_INCRBY) && end > plan->size)
            plan->size = end;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Fields

static int64_t
s_maximum (const s_step_t *step)
{
    return (int64_t) ((UINT64_C (1) << (step->width - step->is_signed)) - 1);
}

//  The number that the lowest bits represent in this field.
static int64_t
s_wrap (const s_step_t *step, uint64_t bits)
{
    uint64_t magnitude = (uint64_t) s_maximum (step);
    return (int64_t) (step->is_signed && bits & (magnitude + 1) ? bits | ~magnitude : bits & magnitude);
}

//  Bits beyond the end of the value are zero.
static int64_t
s_load (const s_step_t *step, bytes_t value)
{
    uint64_t bits = 0;
    for (uint64_t bit = step->offset; bit < step->offset + step->width; bit++)
        bits = bits << 1 | (bit / 8 < value.size && value.data[bit / 8] & (0x80 >> bit % 8));
    return s_wrap (step, bits);
}

static void
s_store (const s_step_t *step, uint8_t *data, int64_t number)
{
    uint64_t bits = (uint64_t) number;
    for (uint64_t bit = step->offset + step->width; bit-- > step->offset; bits >>= 1) {
        unsigned mask = 0x80u >> bit % 8;
        data[bit / 8] = (uint8_t) (bits & 1 ? data[bit / 8] | mask : data[bit / 8] & ~mask);
    }
}

//  Computes what SET or INCRBY stores. Returns false if that does not fit and the step is to fail.
static bool
s_calculate (const s_step_t *step, int64_t old, int64_t *result)
{
    int64_t maximum = s_maximum (step), minimum = step->is_signed ? -maximum - 1 : 0;
    bool overflowed = __builtin_add_overflow (step->action == S_SET ? 0 : old, step->operand, result);
    if (!overflowed && *result >= minimum && *result <= maximum)
        return true;
    //  For Redis, a negative number in an unsigned SET is a very large one
    bool too_large = step->operand > 0 || (step->action == S_SET && !step->is_signed);
    *result = step->overflow == S_WRAP ? s_wrap (step, (uint64_t) *result) : too_large ? maximum : minimum;
    return step->overflow != S_FAIL;
}

//  Runs the subcommands, which s_parse has accepted. Writes go to `writable`, which is the data of `value`.
//  Their results go to the client if `answer` is set.
static void
s_execute (redis_request_t *request, bytes_t value, uint8_t *writable, bool answer)
{
    s_step_t step = { .overflow = S_WRAP };
    for (uint32_t next = 2; next < request_count (request) && s_parse_step (request, &next, &step);) {
        if (step.action == S_OVERFLOW)
            continue;
        int64_t old = s_load (&step, value), result = old;
        bool fits = step.action == S_GET || s_calculate (&step, old, &result);
        if (fits && step.action != S_GET && writable)
            s_store (&step, writable, result);
        if (answer && fits)
            resp_write_int (request_writer (request), step.action == S_SET ? old : result);
        else if (answer)
            resp_write_nil (request_writer (request));
    }
}

//  ------------------------------------------------------------------------------------------------
//  Commands

static void
s_answer (redis_request_t *request, uint32_t replies, bytes_t value, uint8_t *writable)
{
    resp_write_array (request_writer (request), replies);
    s_execute (request, value, writable, true);
    request_done (request);
}

static void
s_read (redis_request_t *request, const reply_t *reply, uint64_t replies)
{
    char room[24];
    if (reply->status == ZGRID_OK)
        s_answer (request, (uint32_t) replies, request_value (&reply->value, room), NULL);
    else if (reply->status == ZGRID_NOTFOUND)
        s_answer (request, (uint32_t) replies, bytes_of (NULL, 0), NULL);
    else
        request_fail_status (request, reply);
}

//  Copies the value that was read, and pads it with zeros for the writes. Returns NULL if out of memory.
static buf_t *
s_copy_value (optimistic_t *attempt)
{
    bytes_t value = buf_bytes (&attempt->keys.keys[0].value);
    size_t needed = (size_t) ((s_update_t *) attempt)->plan.size;
    size_t padding = needed > value.size ? needed - value.size : 0;
    buf_t *copy = request_scratch (attempt->request);
    buf_reset (copy);
    buf_add (copy, value.data, value.size);
    if (copy->failed || !buf_reserve (copy, padding))
        return NULL;
    memset (copy->data + copy->size, 0, padding);
    copy->size += padding;
    return copy;
}

static void
s_compute (optimistic_t *attempt)
{
    redis_request_t *request = attempt->request;
    buf_t *value = s_copy_value (attempt);
    if (!value || attempt->keys.keys[0].is_collection) {
        optimistic_end (attempt);
        request_fail (request, value ? REDIS_WRONG_TYPE : REDIS_OOM);
        return;
    }
    s_execute (request, buf_bytes (value), value->data, false);
    options_t options = { .given = OPT_keepttl };
    grid_request_t record = { OP_PUT, request_map (request),           request_arg (request, 1),
                              true,   value_bytes (buf_bytes (value)), NULL };
    optimistic_commit_record (attempt, &record, &options);
}

//  The results are computed again for the reply, which saves keeping them during the commit.
static void
s_finish (optimistic_t *attempt, const reply_t *outcome)
{
    if (outcome->status != ZGRID_OK) {
        request_fail_status (attempt->request, outcome);
        return;
    }
    buf_t *value = s_copy_value (attempt);
    assert (value); // s_compute has already grown the buffer to this size
    s_answer (attempt->request, ((s_update_t *) attempt)->plan.replies, buf_bytes (value), value->data);
}

static void
s_bitfield (redis_request_t *request, bool may_write)
{
    static const optimistic_ops_t ops = { .compute = s_compute, .finish = s_finish };
    s_plan_t plan;
    if (!s_parse (request, &plan))
        return;
    if (plan.size == 0) {
        if (request_keep (request))
            request_read (request, request_arg (request, 1), false, s_read, plan.replies);
    } else if (!may_write)
        request_fail (request, "ERR BITFIELD_RO only supports the GET subcommand");
    else if (plan.size > request_config (request)->value_max)
        request_fail_long (request);
    else {
        s_update_t *self = optimistic_new (request, &ops, sizeof (s_update_t));
        if (!self)
            return;
        self->plan = plan;
        optimistic_declare (&self->attempt, request_database (request), request_arg (request, 1));
        optimistic_start (&self->attempt, optimistic_queue_of (&self->attempt, request_arg (request, 1)));
    }
}

void
cmd_bitfield (redis_request_t *request)
{
    s_bitfield (request, true);
}

void
cmd_bitfield_ro (redis_request_t *request)
{
    s_bitfield (request, false);
}
