//  cmd_olric: the commands of Olric (version 0.7), which name a map explicitly. Arguments and replies have
//  Olric's format; where Olric's result was wrong, the reply is the grid's.
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include <zgrid_error.h>

#include "redis/topology/cluster_redirect.h"
#include "commands.h"
#include "redis/connection/acl.h"
#include "redis/connection/slow_command.h"
#include "protocol/origin.h"
#include "base/text/args.h"

#define S_HOUR_MS 3600000u // The longest lease
#define S_WAIT_MAX 60000u  // The longest wait for a lock
#define S_SCAN_COUNT 10
#define S_SCAN_MAX 10000

static void
s_send (redis_request_t *request, op_t op, value_t value, const options_t *options, redis_reply_fn *then)
{
    grid_request_t record = { op, request_arg (request, 1), request_arg (request, 2), true, value, options };
    request_send (request, &record, then, 0);
}

//  Sends a request that makes the connection's client the holder of a lock.
static void
s_send_as_holder (redis_request_t *request, op_t op, value_t value, options_t options, redis_reply_fn *then)
{
    origin_room_t room;
    if (request_connection (request)) {
        slow_log_record_t sender = slow_command_sender (request_connection (request));
        options.given |= OPT_origin;
        options.origin = origin_make (sender.user, sender.address, &room);
    }
    s_send (request, op, value, &options, then);
}

//  Olric's errors have their own codes.
static void
s_fail (redis_request_t *request, const reply_t *reply)
{
    static const struct {
        int status;
        const char *text;
    } table[] = { { ZGRID_NOTFOUND, "KEYNOTFOUND key not found" },
                  { ZGRID_EXISTS, "KEYFOUND key found" },
                  { ZGRID_LOCKED, "LOCKNOTACQUIRED lock not acquired" },
                  { ZGRID_NOSUCHLOCK, "NOSUCHLOCK no such lock" } };
    for (size_t at = 0; at < sizeof table / sizeof table[0]; at++)
        if (table[at].status == (int) reply->status) {
            request_fail (request, table[at].text);
            return;
        }
    request_fail_status (request, reply);
}

static void
s_ok (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status != ZGRID_OK) {
        s_fail (request, reply);
        return;
    }
    request_ok (request);
}

static void
s_number (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status != ZGRID_OK) {
        s_fail (request, reply);
        return;
    }
    request_int (request, reply->value.integer);
}

static void
s_value (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char text[24];
    (void) mark;
    if (reply->status != ZGRID_OK) {
        s_fail (request, reply);
        return;
    }
    if (reply->value.kind == VALUE_NIL)
        resp_write_nil (request_writer (request));
    else
        resp_write_bulk (request_writer (request), request_value (&reply->value, text));
    request_done (request);
}

//  Parses a decimal number that is not negative.
static bool
s_decimal (bytes_t word, double *number)
{
    char text[64], *end;
    if (word.size == 0 || word.size >= sizeof text)
        return false;
    memcpy (text, word.data, word.size);
    text[word.size] = 0;
    *number = strtod (text, &end);
    return !*end && isfinite (*number) && *number >= 0;
}

//  Parses decimal seconds into milliseconds, rounded up so that a short time does not become 0. False:
//  invalid.
static bool
s_seconds (bytes_t word, uint64_t *milliseconds)
{
    double seconds;
    if (!s_decimal (word, &seconds) || seconds > 9e12)
        return false;
    *milliseconds = (uint64_t) ceil (seconds * 1000);
    return true;
}

static bool
s_milliseconds (bytes_t word, uint64_t *milliseconds)
{
    int64_t number;
    if (!word_int (word, &number) || number < 0)
        return false;
    *milliseconds = (uint64_t) number;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Entries

//  EX, PX, EXAT, PXAT, NX, XX from args[first] on. False: an error was sent.
static bool
s_options (redis_request_t *request, uint32_t first, options_t *options)
{
    options->given = 0;
    for (uint32_t at = first; at < request_count (request); at++) {
        bytes_t word = request_arg (request, at);
        bool ex = word_is (word, "EX"), exat = word_is (word, "EXAT");
        option_set_t unit = ex || word_is (word, "PX")       ? OPT_px
                            : exat || word_is (word, "PXAT") ? OPT_pxat
                                                             : 0;
        if (word_is (word, "NX"))
            options->given |= OPT_nx;
        else if (word_is (word, "XX"))
            options->given |= OPT_xx;
        else if (unit && !(options->given & (OPT_px | OPT_pxat)) && at + 1 < request_count (request)) {
            bytes_t time = request_arg (request, ++at);
            if (!(ex || exat ? s_seconds (time, &options->time) : s_milliseconds (time, &options->time)))
                return request_fail_integer (request);
            options->given |= unit;
        } else
            return request_fail_syntax (request);
    }
    return true;
}

void
cmd_dm_put (redis_request_t *request)
{
    options_t options;
    if (s_options (request, 4, &options))
        s_send (request, OP_PUT, value_bytes (request_arg (request, 3)), &options, s_ok);
}

//  Big-endian.
static void
s_add_number (buf_t *out, uint64_t number, unsigned bytes)
{
    while (bytes--) {
        uint8_t byte = (uint8_t) (number >> 8 * bytes);
        buf_add (out, &byte, 1);
    }
}

//  With RW Olric's clients get an entry in its encoding: key, time of expiry in milliseconds or 0, times of
//  the last write and of the last access in nanoseconds, value. The time of the last write is not known here.
static void
s_entry (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    meta_t meta = { .given = 0 };
    if (reply->status != ZGRID_OK || reply->value.kind == VALUE_NIL) {
        s_value (request, reply, mark);
        return;
    }
    char text[24];
    uint64_t now = (uint64_t) request_moment (request).wall;
    bytes_t key = request_arg (request, 2), value = request_value (&reply->value, text);
    bool expires = meta_decode (reply->meta, &meta) && (meta.given & META_ttl) && meta.ttl >= 0;
    buf_t *out = request_scratch (request);
    buf_reset (out);
    s_add_number (out, key.size, 1);
    buf_add (out, key.data, key.size);
    s_add_number (out, expires ? now + (uint64_t) meta.ttl : 0, 8);
    s_add_number (out, 0, 8);
    s_add_number (out, now * 1000000, 8);
    s_add_number (out, value.size, 4);
    buf_add (out, value.data, value.size);
    if (out->failed) {
        request_fail (request, "ERR out of memory");
        return;
    }
    resp_write_bulk (request_writer (request), buf_bytes (out));
    request_done (request);
}

//  Sends a request whose reply is a value, or an entry with RW as the last argument.
static void
s_send_read (redis_request_t *request, op_t op, value_t value, uint32_t count)
{
    static const options_t with_ttl = { .given = OPT_withttl };
    bool whole = request_count (request) == count + 1 && word_is (request_arg (request, count), "RW");
    if (request_count (request) != count && !whole)
        request_fail_syntax (request);
    else if (!whole)
        s_send (request, op, value, NULL, s_value);
    else if (request_arg (request, 2).size > UINT8_MAX)
        request_fail (request, "ERR RW supports keys of at most 255 bytes; read this key without RW");
    else if (request_keep (request))
        s_send (request, op, value, op == OP_GET ? &with_ttl : NULL, s_entry);
}

void
cmd_dm_get (redis_request_t *request)
{
    s_send_read (request, OP_GET, value_nil (), 3);
}

void
cmd_dm_getput (redis_request_t *request)
{
    value_t value = request_count (request) > 3 ? value_bytes (request_arg (request, 3)) : value_nil ();
    s_send_read (request, OP_GETPUT, value, 4);
}

void
cmd_dm_del (redis_request_t *request)
{
    many_count (request, OP_DEL, request_arg (request, 1), 2);
}

void
cmd_dm_expire (redis_request_t *request)
{
    uint64_t time;
    if (s_seconds (request_arg (request, 3), &time) && time <= INT64_MAX)
        s_send (request, OP_PEXPIRE, value_int ((int64_t) time), NULL, s_ok);
    else
        request_fail_integer (request);
}

void
cmd_dm_pexpire (redis_request_t *request)
{
    int64_t time;
    if (word_int (request_arg (request, 3), &time))
        s_send (request, OP_PEXPIRE, value_int (time), NULL, s_ok);
    else
        request_fail_integer (request);
}

void
cmd_dm_destroy (redis_request_t *request)
{
    static const options_t options = { .given = OPT_locks };
    grid_request_t record = {
        .op = OP_DESTROY, .map = request_arg (request, 1), .value = value_nil (), .options = &options
    };
    if (request_count (request) > 2)
        request_fail (request, "ERR LC is not supported: a map can only be destroyed on all members at once");
    else if (scan_may_destroy (request, record.map))
        request_send (request, &record, s_ok, 0);
}

static void
s_count (redis_request_t *request, op_t op)
{
    int64_t delta;
    if (word_int (request_arg (request, 3), &delta))
        s_send (request, op, value_int (delta), NULL, s_number);
    else
        request_fail_integer (request);
}

void
cmd_dm_incr (redis_request_t *request)
{
    s_count (request, OP_INCR);
}

void
cmd_dm_decr (redis_request_t *request)
{
    s_count (request, OP_DECR);
}

void
cmd_dm_incrbyfloat (redis_request_t *request)
{
    s_send (request, OP_INCRBYFLOAT, value_bytes (request_arg (request, 3)), NULL, s_value);
}

//  DM.CAS map key old new: an empty old value means that the key must not exist (Olric's nil). Replies 1, or
//  0 if nothing changed.
static void
s_swapped (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status != ZGRID_OK && reply->status != ZGRID_MISMATCH) {
        s_fail (request, reply);
        return;
    }
    request_int (request, reply->status == ZGRID_OK);
}

void
cmd_dm_cas (redis_request_t *request)
{
    bytes_t old = request_arg (request, 3);
    options_t options = { .given = OPT_ifeq, .ifeq = old.size ? value_bytes (old) : value_nil () };
    s_send (request, OP_CAS, value_bytes (request_arg (request, 4)), &options, s_swapped);
}

//  ------------------------------------------------------------------------------------------------
//  Locks: tokens are strings

//  Parses the time of a lease. Numbers beyond any time are passed on as the longest one, for the error of a
//  lease that is too long. False: an error was sent.
static bool
s_lease (redis_request_t *request, uint32_t index, bool seconds, uint64_t *milliseconds)
{
    double number;
    bytes_t word = request_arg (request, index);
    if (seconds ? s_seconds (word, milliseconds) : s_milliseconds (word, milliseconds))
        return true;
    if (!s_decimal (word, &number) || number < S_HOUR_MS)
        return request_fail_integer (request);
    *milliseconds = INT64_MAX;
    return true;
}

static void
s_locked (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char text[24];
    (void) mark;
    if (reply->status == ZGRID_DENIED) {
        request_refuse (request, ACL_KEY);
        return;
    }
    if (reply->status != ZGRID_OK) {
        s_fail (request, reply);
        return;
    }
    snprintf (text, sizeof text, "%llu", (unsigned long long) reply->value.integer);
    resp_write_text (request_writer (request), text);
    request_done (request);
}

//  DM.LOCK map key deadline [EX seconds | PX milliseconds]
void
cmd_dm_lock (redis_request_t *request)
{
    options_t options = { .given = OPT_px | OPT_wait | OPT_deadline, .time = S_HOUR_MS };
    uint32_t count = request_count (request);
    bool ex = count == 6 && word_is (request_arg (request, 4), "EX"),
         px = count == 6 && word_is (request_arg (request, 4), "PX");
    if (count != 4 && !ex && !px) {
        request_fail_syntax (request);
        return;
    }
    if (!s_seconds (request_arg (request, 3), &options.wait)) {
        request_fail_integer (request);
        return;
    }
    if (count == 6 && !s_lease (request, 5, ex, &options.time))
        return;
    options.wait = options.wait < S_WAIT_MAX ? options.wait : S_WAIT_MAX;
    options.deadline = options.wait + request_config (request)->deadline;
    s_send_as_holder (request, OP_LOCK, value_nil (), options, s_locked);
}

//  Parses a token; an invalid one becomes a token that no lock has.
static value_t
s_token (bytes_t word)
{
    int64_t token;
    return value_int (word_int (word, &token) && token > 0 ? token : INT64_MAX);
}

void
cmd_dm_unlock (redis_request_t *request)
{
    s_send (request, OP_UNLOCK, s_token (request_arg (request, 3)), NULL, s_ok);
}

void
cmd_dm_locklease (redis_request_t *request)
{
    options_t options = { .given = OPT_px };
    if (s_lease (request, 4, true, &options.time))
        s_send_as_holder (request, OP_LEASE, s_token (request_arg (request, 3)), options, s_ok);
}

void
cmd_dm_plocklease (redis_request_t *request)
{
    options_t options = { .given = OPT_px };
    if (s_lease (request, 4, false, &options.time))
        s_send_as_holder (request, OP_LEASE, s_token (request_arg (request, 3)), options, s_ok);
}

//  ------------------------------------------------------------------------------------------------
//  DM.SCAN partition map cursor [MATCH pattern] [COUNT n] [RC]

static void
s_scanned (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    meta_t meta;
    uint32_t count;
    bytes_t key;
    char text[24];
    (void) mark;
    mp_reader_t reader = mp_of (reply->value.bytes);
    if (reply->status != ZGRID_OK) {
        s_fail (request, reply);
        return;
    }
    if (!meta_decode (reply->meta, &meta) || !mp_array (&reader, &count)) {
        request_fail (request, "ERR invalid reply from the cluster");
        return;
    }
    resp_writer_t writer = request_writer (request);
    snprintf (text, sizeof text, "%llu", (unsigned long long) (meta.given & META_cursor ? meta.cursor : 0));
    resp_write_array (writer, 2);
    resp_write_text (writer, text);
    resp_write_array (writer, count);
    while (count-- && mp_bytes (&reader, &key))
        resp_write_bulk (writer, key);
    request_done (request);
}

//  Olric's patterns are regular expressions. None can begin with *, so such a pattern is taken as a glob.
static void
s_pattern (bytes_t pattern, options_t *options)
{
    options->given &= ~(OPT_match | OPT_regex);
    if (pattern.size && pattern.data[0] == '*') {
        options->given |= OPT_match;
        options->match = pattern;
    } else {
        options->given |= OPT_regex;
        options->regex = pattern;
    }
}

static bool
s_scan_options (redis_request_t *request, options_t *options)
{
    uint64_t number;
    for (uint32_t at = 4; at < request_count (request); at++) {
        bytes_t word = request_arg (request, at);
        bool last = at + 1 == request_count (request);
        if (word_is (word, "RC")) // Reads backups; these have the same keys
            continue;
        if (!last && word_is (word, "MATCH")) {
            s_pattern (request_arg (request, ++at), options);
        } else if (!last && word_is (word, "COUNT") && s_milliseconds (request_arg (request, at + 1), &number)
                   && number) {
            options->count = number < S_SCAN_MAX ? number : S_SCAN_MAX;
            at++;
        } else
            return false;
    }
    return true;
}

void
cmd_dm_scan (redis_request_t *request)
{
    options_t options = { .given = OPT_partition | OPT_cursor | OPT_count, .count = S_SCAN_COUNT };
    grid_request_t record = {
        .op = OP_SCAN, .map = request_arg (request, 2), .value = value_nil (), .options = &options
    };
    if (!s_milliseconds (request_arg (request, 1), &options.partition)
        || !s_milliseconds (request_arg (request, 3), &options.cursor))
        request_fail_integer (request);
    else if (options.partition >= request_config (request)->partitions)
        request_fail (request, "ERR no such partition");
    else if (!s_scan_options (request, &options))
        request_fail_syntax (request);
    else
        request_send (request, &record, s_scanned, 0);
}

//  ------------------------------------------------------------------------------------------------
//  The cluster

//  Olric identifies a member by host and port.
static void
s_write_member (redis_request_t *request, node_id_t id)
{
    char text[CLUSTER_ADDRESS_MAX];
    cluster_plain_address (request, id, text);
    resp_write_text (request_writer (request), text);
}

//  One array per partition: its number, owner and backups.
void
cmd_cluster_routingtable (redis_request_t *request)
{
    const view_t *view = request_view (request);
    uint32_t partitions = request_config (request)->partitions;
    resp_write_array (request_writer (request), partitions);
    for (uint32_t partition = 0; partition < partitions; partition++) {
        const part_t *part = view ? &view->parts[partition] : NULL;
        resp_write_array (request_writer (request), 3);
        resp_write_int (request_writer (request), partition);
        resp_write_array (request_writer (request), !part || part->primary);
        if (!part || part->primary)
            s_write_member (request, part ? part->primary : request_config (request)->node);
        uint32_t backups = 0;
        for (unsigned at = 0; part && at < part->reps_count; at++)
            backups += part->reps[at] != part->primary;
        resp_write_array (request_writer (request), backups);
        for (unsigned at = 0; part && at < part->reps_count; at++)
            if (part->reps[at] != part->primary)
                s_write_member (request, part->reps[at]);
    }
    request_done (request);
}

//  One array per member: name, start time (0: unknown), whether it is the coordinator.
void
cmd_cluster_members (redis_request_t *request)
{
    const view_t *view = request_view (request);
    uint32_t count = view ? view->members_count : 1;
    node_id_t coordinator = view && view->voters_count ? view->voters[0] : request_config (request)->node;
    resp_write_array (request_writer (request), count);
    for (uint32_t at = 0; at < count; at++) {
        node_id_t id = view ? view->members[at].id : request_config (request)->node;
        resp_write_array (request_writer (request), 3);
        s_write_member (request, id);
        resp_write_int (request_writer (request),
                        view ? 0 : (int64_t) request_config (request)->started * 1000000);
        resp_write_text (request_writer (request), id == coordinator ? "true" : "false");
    }
    request_done (request);
}
