//  cmd_expire: sets and reads the TTL of keys.
//  SPDX-License-Identifier: MPL-2.0
#include <stdckdint.h>
#include <stdio.h>
#include <zgrid_error.h>

#include "commands.h"
#include "base/text/args.h"

//  ------------------------------------------------------------------------------------------------
//  EXPIRE, PEXPIRE, EXPIREAT, PEXPIREAT

static void
s_set (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_OK)
        request_int (request, 1);
    else if (reply->status == ZGRID_NOTFOUND || reply->status == ZGRID_MISMATCH)
        request_int (request, 0);
    else
        request_fail_status (request, reply);
}

//  NX, XX, GT, LT. False: an error was sent.
static bool
s_options (redis_request_t *request, options_t *options)
{
    static const struct {
        const char *word;
        option_set_t bit;
    } known[] = { { "NX", OPT_nx }, { "XX", OPT_xx }, { "GT", OPT_gt }, { "LT", OPT_lt } };
    for (uint32_t at = 3; at < request_count (request); at++) {
        option_set_t bit = 0;
        bytes_t word = request_arg (request, at);
        for (size_t each = 0; each < sizeof known / sizeof known[0]; each++)
            bit |= word_is (word, known[each].word) ? known[each].bit : 0;
        if (!bit)
            return request_fail_word (request, "ERR Unsupported option ", word, "");
        options->given |= bit;
    }
    if (options->given & OPT_nx && options->given & (OPT_xx | OPT_gt | OPT_lt))
        request_fail (request, "ERR NX and XX, GT or LT options at the same time are not compatible");
    else if (options->given & OPT_gt && options->given & OPT_lt)
        request_fail (request, "ERR GT and LT options at the same time are not compatible");
    else
        return true;
    return false;
}

//  The same limits as in Redis: the time in milliseconds must fit into 63 bits.
static bool
s_fits (int64_t time, bool seconds, bool relative, int64_t wall)
{
    if (seconds && (time > INT64_MAX / 1000 || time < INT64_MIN / 1000))
        return false;
    time = seconds ? time * 1000 : time;
    return !relative || time <= INT64_MAX - wall;
}

static void
s_expire (redis_request_t *request, op_t op, bool seconds, bool relative)
{
    int64_t time;
    options_t options;
    options.given = 0;
    if (!s_options (request, &options))
        return;
    if (!word_int (request_arg (request, 2), &time))
        request_fail_integer (request);
    else if (!s_fits (time, seconds, relative, (int64_t) request_moment (request).wall)) {
        char name[COMMAND_NAME_SIZE];
        request_fail_word (request, "ERR invalid expire time in '",
                           bytes_str (command_lower_name (request_command (request), name)), "' command");
    } else
        request_send_key (request, op, value_int (time), &options, s_set);
}

void
cmd_expire (redis_request_t *request)
{
    s_expire (request, OP_EXPIRE, true, true);
}

void
cmd_pexpire (redis_request_t *request)
{
    s_expire (request, OP_PEXPIRE, false, true);
}

void
cmd_expireat (redis_request_t *request)
{
    s_expire (request, OP_EXPIREAT, true, false);
}

void
cmd_pexpireat (redis_request_t *request)
{
    s_expire (request, OP_PEXPIREAT, false, false);
}

static void
s_persisted (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_OK)
        request_int (request, reply->value.integer);
    else if (reply->status == ZGRID_NOTFOUND)
        request_int (request, 0);
    else
        request_fail_status (request, reply);
}

void
cmd_persist (redis_request_t *request)
{
    request_send_key (request, OP_PERSIST, value_nil (), NULL, s_persisted);
}

//  ------------------------------------------------------------------------------------------------
//  TTL, PTTL, EXPIRETIME, PEXPIRETIME

enum { S_SECONDS = 1, S_WHEN = 2 }; // Flags: in seconds, not milliseconds; as a point in time, not a duration

static void
s_left (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    int64_t left = reply->value.integer;
    request_count_lookup (request, reply);
    if (reply->status == ZGRID_NOTFOUND)
        request_int (request, -2);
    else if (reply->status != ZGRID_OK)
        request_fail_status (request, reply);
    else if (left < 0)
        request_int (request, -1);
    else {
        //  The primary reports the exact time, but an AP map only the time that is left
        meta_t meta;
        if (mark & S_WHEN && meta_decode (reply->meta, &meta) && meta.given & META_at)
            left = meta.at > INT64_MAX ? INT64_MAX : (int64_t) meta.at;
        else if (mark & S_WHEN)
            left = ckd_add (&left, left, request_moment (request).wall) ? INT64_MAX : left;
        request_int (request, mark & S_SECONDS ? left / 1000 + (left % 1000 >= 500) : left);
    }
}

static void
s_ttl (redis_request_t *request, uint64_t form)
{
    static const options_t when = { .given = OPT_withttl };
    grid_request_t record = { OP_TTL, request_map (request), request_arg (request, 1),
                              true,   value_nil (),          form & S_WHEN ? &when : NULL };
    request_send (request, &record, s_left, form);
}

void
cmd_ttl (redis_request_t *request)
{
    s_ttl (request, S_SECONDS);
}

void
cmd_pttl (redis_request_t *request)
{
    s_ttl (request, 0);
}

void
cmd_expiretime (redis_request_t *request)
{
    s_ttl (request, S_SECONDS | S_WHEN);
}

void
cmd_pexpiretime (redis_request_t *request)
{
    s_ttl (request, S_WHEN);
}

//  ------------------------------------------------------------------------------------------------

static void
s_type (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    request_count_lookup (request, reply);
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        request_fail_status (request, reply);
        return;
    }
    char type[16] = "string";
    if (reply->value.kind == VALUE_BYTES)
        snprintf (type, sizeof type, "%.*s", (int) reply->value.bytes.size,
                  (const char *) reply->value.bytes.data);
    resp_write_status (request_writer (request), reply->status == ZGRID_OK ? type : "none");
    request_done (request);
}

void
cmd_type (redis_request_t *request)
{
    request_send_key (request, OP_EXISTS, value_nil (), NULL, s_type);
}
