//  cmd_string: string values: GET, SET and their variants, substrings.
//  SPDX-License-Identifier: MPL-2.0
#include <ctype.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <zgrid_error.h>

#include "data/collections/string_commands.h"
#include "redis/connection/collection_reply.h"
#include "commands.h"
#include "redis/connection/exec_value.h"
#include "redis/connection/far_expiry.h"
#include "base/text/args.h"

//  ------------------------------------------------------------------------------------------------
//  Replies

//  The value, or nil.
static void
s_value (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char room[24];
    (void) mark;
    if (reply->status == ZGRID_OK && reply->value.kind == VALUE_BYTES
        && request_is_unswept_hash (request, reply->value.bytes)) {
        request_fail (request, REDIS_WRONG_TYPE);
        return;
    }
    if (reply->status == ZGRID_OK && reply->value.kind != VALUE_NIL)
        resp_write_bulk (request_writer (request), request_value (&reply->value, room));
    else if (reply->status == ZGRID_OK || reply->status == ZGRID_NOTFOUND)
        resp_write_nil (request_writer (request));
    else {
        request_fail_status (request, reply);
        return;
    }
    request_done (request);
}

static void
s_read (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    request_count_lookup (request, reply);
    s_value (request, reply, mark);
}

//  ------------------------------------------------------------------------------------------------
//  GET and its variants

void
cmd_get (redis_request_t *request)
{
    request_read (request, request_arg (request, 1), s_read, 0);
}

void
cmd_getdel (redis_request_t *request)
{
    request_send_key (request, OP_GETDEL, value_nil (), NULL, s_read);
}

void
cmd_getset (redis_request_t *request)
{
    //  GETPUT keeps the TTL; Redis removes it
    options_t options = { .given = OPT_get };
    request_send_key (request, OP_PUT, value_bytes (request_arg (request, 2)), &options, s_value);
}

static void
s_length (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char room[24];
    (void) mark;
    request_count_lookup (request, reply);
    if (reply->status == ZGRID_OK)
        request_int (request, (int64_t) request_value (&reply->value, room).size);
    else if (reply->status == ZGRID_NOTFOUND)
        request_int (request, 0);
    else
        request_fail_status (request, reply);
}

void
cmd_strlen (redis_request_t *request)
{
    if (collection_can_query_strings (request))
        collection_send (request, COLLECTION_STRLEN);
    else
        request_read (request, request_arg (request, 1), s_length, 0);
}

//  ------------------------------------------------------------------------------------------------
//  Substrings

typedef struct {
    int64_t start, end;
} s_range_t;

static void
s_part (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char room[24];
    const s_range_t *range = request_state (request, sizeof (s_range_t));
    (void) mark;
    request_count_lookup (request, reply);
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        request_fail_status (request, reply);
        return;
    }
    bytes_t value = reply->status == ZGRID_OK ? request_value (&reply->value, room) : bytes_of (NULL, 0);
    resp_write_bulk (request_writer (request), string_range (value, range->start, range->end));
    request_done (request);
}

void
cmd_getrange (redis_request_t *request)
{
    if (collection_can_query_strings (request)) {
        collection_send (request, COLLECTION_GETRANGE);
        return;
    }
    s_range_t *range = request_state (request, sizeof (s_range_t));
    if (!range)
        return;
    if (!word_int (request_arg (request, 2), &range->start)
        || !word_int (request_arg (request, 3), &range->end))
        request_fail_integer (request);
    else
        request_read (request, request_arg (request, 1), s_part, 0);
}

void
cmd_substr (redis_request_t *request)
{
    cmd_getrange (request);
}

//  ------------------------------------------------------------------------------------------------
//  SET and its variants

static bool
s_has_failed_condition (const reply_t *reply)
{
    return reply->status == ZGRID_EXISTS || reply->status == ZGRID_NOTFOUND
           || reply->status == ZGRID_MISMATCH;
}

static void
s_stored (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_OK)
        request_ok (request);
    else if (s_has_failed_condition (reply)) {
        resp_write_nil (request_writer (request));
        request_done (request);
    } else
        request_fail_status (request, reply);
}

//  SET with GET: replies with the old value, whether or not the condition held.
static void
s_stored_get (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    reply_t answer = *reply;
    if (s_has_failed_condition (reply))
        answer.status = ZGRID_OK;
    s_value (request, &answer, mark);
}

static bool
s_fail_expire (redis_request_t *request)
{
    char text[96], name[COMMAND_NAME_SIZE];
    snprintf (text, sizeof text, "ERR invalid expire time in '%s' command",
              command_lower_name (request_command (request), name));
    return request_fail (request, text);
}

//  Parses a duration or a point in time. False: an error was sent.
static bool
s_time (redis_request_t *request, bytes_t word, option_set_t unit, options_t *options)
{
    int64_t time, milliseconds, wall = (int64_t) request_moment (request).wall;
    bool seconds = unit & (OPT_ex | OPT_exat), relative = unit & (OPT_ex | OPT_px);
    if (!word_int (word, &time))
        return request_fail_integer (request);
    milliseconds = time;
    if (time <= 0 || (seconds && ckd_mul (&milliseconds, time, INT64_C (1000)))
        || (relative && milliseconds > INT64_MAX - wall))
        return s_fail_expire (request);
    options->given |= unit;
    options->time = (uint64_t) time;
    return true;
}

//  The option for a keyword; 0: not one of these.
static option_set_t
s_unit (bytes_t word)
{
    return word_is (word, "EX")     ? OPT_ex
           : word_is (word, "PX")   ? OPT_px
           : word_is (word, "EXAT") ? OPT_exat
           : word_is (word, "PXAT") ? OPT_pxat
                                    : 0;
}

#define S_TIMES (OPT_ex | OPT_px | OPT_exat | OPT_pxat)

//  Parses the options of SET. False: an error was sent.
static bool
s_set_options (redis_request_t *request, options_t *options)
{
    option_set_t unit = 0;
    uint32_t time = 0;
    for (uint32_t at = 3; at < request_count (request); at++) {
        bytes_t word = request_arg (request, at);
        option_set_t more = s_unit (word);
        if (more && (!unit || unit == more) && !(options->given & OPT_keepttl)
            && at + 1 < request_count (request)) {
            unit = more;
            time = ++at;
        } else if (word_is (word, "NX") && !(options->given & (OPT_xx | OPT_ifeq)))
            options->given |= OPT_nx;
        else if (word_is (word, "XX") && !(options->given & (OPT_nx | OPT_ifeq)))
            options->given |= OPT_xx;
        else if (word_is (word, "IFEQ") && !(options->given & (OPT_nx | OPT_xx | OPT_ifeq))
                 && at + 1 < request_count (request)) {
            options->given |= OPT_ifeq;
            options->ifeq = value_bytes (request_arg (request, ++at));
        } else if (word_is (word, "GET"))
            options->given |= OPT_get;
        else if (word_is (word, "KEEPTTL") && !unit)
            options->given |= OPT_keepttl;
        else
            return request_fail_syntax (request);
    }
    return !unit || s_time (request, request_arg (request, time), unit, options);
}

void
cmd_set (redis_request_t *request)
{
    options_t options;
    options.given = 0;
    if (request_count (request) > 3 && !s_set_options (request, &options))
        return;
    request_send_key (request, OP_PUT, value_bytes (request_arg (request, 2)),
                      options.given ? &options : NULL, options.given & OPT_get ? s_stored_get : s_stored);
}

static void
s_set_for (redis_request_t *request, option_set_t unit)
{
    options_t options;
    options.given = 0;
    if (s_time (request, request_arg (request, 2), unit, &options))
        request_send_key (request, OP_PUT, value_bytes (request_arg (request, 3)), &options, s_stored);
}

void
cmd_setex (redis_request_t *request)
{
    s_set_for (request, OPT_ex);
}

void
cmd_psetex (redis_request_t *request)
{
    s_set_for (request, OPT_px);
}

static void
s_stored_new (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_OK || reply->status == ZGRID_EXISTS)
        request_int (request, reply->status == ZGRID_OK);
    else
        request_fail_status (request, reply);
}

void
cmd_setnx (redis_request_t *request)
{
    options_t options = { .given = OPT_nx };
    request_send_key (request, OP_PUT, value_bytes (request_arg (request, 2)), &options, s_stored_new);
}

void
cmd_append (redis_request_t *request)
{
    request_send_key (request, OP_APPEND, value_bytes (request_arg (request, 2)), NULL, request_reply_int);
}

//  ------------------------------------------------------------------------------------------------
//  GETEX: atomically returns the value and changes the TTL

static void
s_time_set (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND)
        request_fail_status (request, reply);
    else if (request_scratch (request)->failed)
        request_fail (request, REDIS_OOM);
    else {
        resp_write_bulk (request_writer (request), buf_bytes (request_scratch (request)));
        request_done (request);
    }
}

//  The reply of the operation that sets the TTL follows.
static void
s_got_for_time (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char room[24];
    if (reply->status != ZGRID_OK) {
        s_read (request, reply, mark);
        return;
    }
    bytes_t value = request_value (&reply->value, room);
    request_count_lookup (request, reply);
    buf_reset (request_scratch (request));
    buf_add (request_scratch (request), value.data, value.size);
}

typedef struct {
    op_t op;
    value_t time;
} s_time_t;

//  Then sends the operation that sets the TTL separately.
static void
s_got_alone (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    const s_time_t *time = request_state (request, sizeof (s_time_t));
    bool found = reply->status == ZGRID_OK;
    s_got_for_time (request, reply, mark);
    if (found) // Otherwise the request is done and freed
        request_send_key (request, time->op, time->time, NULL, s_time_set);
}

static void
s_both (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t reader;
    reply_t one = { .status = ZGRID_MAYBE };
    if (reply->status == ZGRID_NOT_IN_AP_MODE) { // Maps in ap mode have no atomic operations
        request_send_key (request, OP_GET, value_nil (), NULL, s_got_alone);
        return;
    }
    if (!exec_value_open (reply, 2, &reader)) {
        request_fail_status (request, reply->status == ZGRID_OK ? &one : reply);
        return;
    }
    exec_value_next (&reader, &one);
    bool found = one.status == ZGRID_OK;
    s_got_for_time (request, &one, mark);
    exec_value_next (&reader, &one);
    if (found) // Otherwise the request is done and freed
        s_time_set (request, &one, mark);
}

static void
s_get_and_set (redis_request_t *request, op_t op, value_t time)
{
    grid_request_t get = {
        OP_GET, request_map (request), request_arg (request, 1), true, value_nil (), NULL
    };
    const options_t of_string = { .given = OPT_type, .type = bytes_str ("string") };
    grid_request_t set = { op, request_map (request), request_arg (request, 1), true, time, &of_string };
    if (request_in_multi (request)) { // The two become part of the surrounding EXEC
        if (request_send (request, &get, s_got_for_time, 0))
            request_send (request, &set, s_time_set, 0);
        return;
    }
    s_time_t *way = request_state (request, sizeof (s_time_t));
    if (!way || !request_keep (request))
        return;
    *way = (s_time_t) { op, time };
    exec_value_t value = { .records_count = 0 };
    options_t options;
    (void) far_expiry_adapt (request_gateway (request), &set, &set, &options);
    exec_value_record (&value, &get);
    exec_value_record (&value, &set);
    bool whole = exec_value_write (&value, request_scratch (request));
    exec_value_clear (&value);
    if (whole)
        request_send_key (request, OP_EXEC,
                          (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (request_scratch (request)) },
                          NULL, s_both);
    else
        request_fail (request, REDIS_OOM);
}

void
cmd_getex (redis_request_t *request)
{
    static const struct {
        option_set_t unit;
        op_t op;
    } ops[] = {
        { OPT_ex, OP_EXPIRE }, { OPT_px, OP_PEXPIRE }, { OPT_exat, OP_EXPIREAT }, { OPT_pxat, OP_PEXPIREAT }
    };
    options_t options = { .given = 0 };
    uint32_t count = request_count (request);
    option_set_t unit = count == 4 ? s_unit (request_arg (request, 2)) : 0;
    if (count == 2) {
        request_read (request, request_arg (request, 1), s_read, 0);
        return;
    }
    if (count == 3 && word_is (request_arg (request, 2), "PERSIST")) {
        s_get_and_set (request, OP_PERSIST, value_nil ());
        return;
    }
    if (!unit) {
        request_fail_syntax (request);
        return;
    }
    if (!s_time (request, request_arg (request, 3), unit, &options))
        return;
    for (size_t at = 0; at < sizeof ops / sizeof ops[0]; at++)
        if (options.given == ops[at].unit)
            s_get_and_set (request, ops[at].op, value_int ((int64_t) options.time));
}

//  ------------------------------------------------------------------------------------------------

void
cmd_setrange (redis_request_t *request)
{
    int64_t offset;
    bytes_t part = request_arg (request, 3);
    if (!word_int (request_arg (request, 2), &offset))
        request_fail_integer (request);
    else if (offset < 0)
        request_fail (request, "ERR offset is out of range");
    else if (part.size && (uint64_t) offset + part.size > UINT64_C (512) << 20) // Redis's limit
        request_fail (request, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
    else if (part.size && (uint64_t) offset + part.size > request_config (request)->value_max)
        request_fail_long (request);
    else {
        options_t options = { .given = OPT_offset, .offset = (uint64_t) offset };
        request_send_key (request, OP_SETRANGE, value_bytes (part), &options, request_reply_int);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Counters: INCR, DECR and similar commands

static void
s_count (redis_request_t *request, op_t op, int64_t delta)
{
    request_send_key (request, op, value_int (delta), NULL, request_reply_int);
}

void
cmd_incr (redis_request_t *request)
{
    s_count (request, OP_INCR, 1);
}

void
cmd_decr (redis_request_t *request)
{
    s_count (request, OP_DECR, 1);
}

void
cmd_incrby (redis_request_t *request)
{
    int64_t delta;
    if (word_int (request_arg (request, 2), &delta))
        s_count (request, OP_INCR, delta);
    else
        request_fail_integer (request);
}

void
cmd_decrby (redis_request_t *request)
{
    int64_t delta;
    if (!word_int (request_arg (request, 2), &delta))
        request_fail_integer (request);
    else if (delta == INT64_MIN)
        request_fail (request, "ERR decrement would overflow");
    else
        s_count (request, OP_DECR, delta);
}

static void
s_fail_float (redis_request_t *request, bool infinite)
{
    request_fail (request, infinite ? "ERR increment would produce NaN or Infinity"
                                    : "ERR value is not a valid float");
}

//  Redis takes infinity for a number, by any of its names.
static bool
s_is_infinite (bytes_t word)
{
    bool sign = word.size && (word.data[0] == '-' || word.data[0] == '+');
    bytes_t name = bytes_of (word.data + sign, word.size - sign);
    return word_is (name, "INF") || word_is (name, "INFINITY");
}

//  A finite number; `copy` is overwritten.
static bool
s_is_number (bytes_t word, buf_t *copy)
{
    char *end;
    buf_reset (copy);
    buf_add (copy, word.data, word.size);
    buf_add (copy, "", 1);
    if (copy->failed || !word.size || isspace (word.data[0]) || memchr (word.data, 'n', word.size)
        || memchr (word.data, 'N', word.size))
        return false;
    strtold ((const char *) copy->data, &end);
    return end == (const char *) copy->data + word.size;
}

//  The value decides about the error: with an infinite one, and (mark) with an infinite increment.
static void
s_found_infinite (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char text[24];
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        request_fail_status (request, reply);
        return;
    }
    bytes_t value = reply->status == ZGRID_OK ? request_value (&reply->value, text) : bytes_str ("0");
    s_fail_float (request, s_is_infinite (value) || (mark && s_is_number (value, request_scratch (request))));
}

static void
s_counted_float (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply_found_collection (reply))
        request_fail_status (request, reply);
    else if (reply->status == ZGRID_WRONGTYPE && !request_in_multi (request))
        request_read (request, request_arg (request, 1), s_found_infinite, false);
    else if (reply->status == ZGRID_OVERFLOW)
        s_fail_float (request, true);
    else if (reply->status == ZGRID_MALFORMED || reply->status == ZGRID_WRONGTYPE)
        s_fail_float (request, false);
    else if (reply->status != ZGRID_OK)
        request_fail_status (request, reply);
    else {
        resp_write_bulk (request_writer (request), reply->value.bytes);
        request_done (request);
    }
}

void
cmd_incrbyfloat (redis_request_t *request)
{
    if (!request_keep (request))
        return;
    bytes_t delta = request_arg (request, 2);
    if (s_is_infinite (delta) && request_in_multi (request))
        s_fail_float (request, true);
    else if (s_is_infinite (delta))
        request_read (request, request_arg (request, 1), s_found_infinite, true);
    else
        request_send_key (request, OP_INCRBYFLOAT, value_bytes (delta), NULL, s_counted_float);
}
