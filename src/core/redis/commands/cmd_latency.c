//  cmd_latency: SLOWLOG and LATENCY, from the node's tables `slow` and `latency` (STATS).
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>

#include <zgrid_error.h>

#include "base/args.h"
#include "commands.h"
#include "cmd_config.h"

#define S_EVENT "command" // As Redis calls slow commands in LATENCY
#define S_ROWS 128

//  Asks for a table. Missing ones count as empty: these commands must also work on an unhealthy node.
static void
s_request (redis_request_t *request, const char *table, redis_reply_fn *then)
{
    static const options_t options = { .given = OPT_count, .count = S_ROWS };
    grid_request_t record = { .op = OP_STATS, .value = value_bytes (bytes_str (table)), .options = &options };
    request_send (request, &record, then, 0);
}

//  Finds the rows in a reply; their number.
static uint32_t
s_rows (const reply_t *reply, mp_reader_t *rows)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t pairs, count = 0;
    bytes_t name, value;
    *rows = mp_of (bytes_of (NULL, 0));
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_TREE || !mp_map (&reader, &pairs))
        return 0;
    for (; pairs && mp_bytes (&reader, &name) && mp_raw (&reader, &value); pairs--)
        if (bytes_equal (name, bytes_str ("rows"))) {
            *rows = mp_of (value);
            return mp_array (rows, &count) ? count : 0;
        }
    return 0;
}

//  ------------------------------------------------------------------------------------------------
//  Slow records

typedef struct {
    uint64_t at, actor, number, took_ns;
    bytes_t op, map, key, client;
} s_slow_t;

static bool
s_read_slow (mp_reader_t *rows, s_slow_t *slow)
{
    uint32_t pairs;
    bytes_t name, raw;
    *slow = (s_slow_t) { .at = 0 };
    if (!mp_map (rows, &pairs))
        return false;
    for (; pairs && mp_bytes (rows, &name) && mp_raw (rows, &raw); pairs--) {
        mp_reader_t value = mp_of (raw);
#define FIELD(field, read)                                                                                   \
    if (bytes_equal (name, bytes_str (#field)))                                                              \
        read (&value, &slow->field);
        FIELD (at, mp_uint)
        FIELD (actor, mp_uint)
        FIELD (number, mp_uint)
        FIELD (took_ns, mp_uint)
        FIELD (op, mp_bytes)
        FIELD (map, mp_bytes)
        FIELD (key, mp_bytes)
        FIELD (client, mp_bytes)
#undef FIELD
    }
    return pairs == 0;
}

static int64_t
s_setting (const redis_request_t *request, const char *name)
{
    char room[CONFIG_ROOM];
    return strtoll (gateway_setting (request_gateway (request), name, room), NULL, 10);
}

//  The next slow record that the settings let through, the newest first.
static bool
s_next_slow (const redis_request_t *request, mp_reader_t *rows, uint32_t *left, s_slow_t *slow)
{
    int64_t least = s_setting (request, "slowlog-log-slower-than");
    while (*left && s_read_slow (rows, slow)) {
        --*left;
        if (least >= 0 && slow->took_ns / 1000 >= (uint64_t) least
            && slow->at > request_group (request)->slow_since)
            return true;
    }
    return false;
}

static uint64_t
s_count_slow (const redis_request_t *request, mp_reader_t rows, uint32_t left, uint64_t most)
{
    s_slow_t slow;
    int64_t kept = s_setting (request, "slowlog-max-len");
    uint64_t count = 0;
    most = kept >= 0 && (uint64_t) kept < most ? (uint64_t) kept : most;
    while (count < most && s_next_slow (request, &rows, &left, &slow))
        count++;
    return count;
}

//  Number, Unix time, microseconds, words, client, its name.
static void
s_write_slow (resp_writer_t writer, const s_slow_t *slow)
{
    resp_write_array (writer, 6);
    resp_write_int (writer, (int64_t) (slow->number << 8 | (slow->actor & 0xff)));
    resp_write_int (writer, (int64_t) (slow->at / 1000));
    resp_write_int (writer, (int64_t) (slow->took_ns / 1000));
    resp_write_array (writer, 3);
    resp_write_bulk (writer, slow->op);
    resp_write_bulk (writer, slow->map);
    resp_write_bulk (writer, slow->key);
    resp_write_bulk (writer, slow->client);
    resp_write_text (writer, "");
}

static void
s_got_slow (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t rows;
    s_slow_t slow;
    int64_t most = 10;
    uint32_t left = s_rows (reply, &rows);
    (void) mark;
    if (request_count (request) > 2)
        word_int (request_arg (request, 2), &most);
    uint64_t count = left ? s_count_slow (request, rows, left, most < 0 ? UINT64_MAX : (uint64_t) most) : 0;
    resp_write_array (request_writer (request), count);
    while (count-- && s_next_slow (request, &rows, &left, &slow))
        s_write_slow (request_writer (request), &slow);
    request_done (request);
}

void
cmd_slowlog_get (redis_request_t *request)
{
    int64_t count = 10;
    if (request_count (request) > 3)
        request_fail_sub (request, "SLOWLOG");
    else if (request_count (request) == 3 && (!word_int (request_arg (request, 2), &count) || count < -1))
        request_fail (request, "ERR count should be greater than or equal to -1");
    else if (request_keep (request))
        s_request (request, "slow", s_got_slow);
}

static void
s_got_length (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t rows;
    uint32_t left = s_rows (reply, &rows);
    (void) mark;
    request_int (request, left ? (int64_t) s_count_slow (request, rows, left, UINT64_MAX) : 0);
}

void
cmd_slowlog_len (redis_request_t *request)
{
    s_request (request, "slow", s_got_length);
}

//  The node keeps its table: the gateways skip older entries.
void
cmd_slowlog_reset (redis_request_t *request)
{
    request_group (request)->slow_since = (uint64_t) request_moment (request).wall;
    request_ok (request);
}

void
cmd_slowlog_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "GET [<count>]", "    Return this member's slow operations, newest first (default count: 10).",
        "LEN",           "    Return the number of entries in the slow log.",
        "RESET",         "    Clear the slow log."
    };
    request_help (request, "SLOWLOG", lines, sizeof lines / sizeof lines[0]);
}

//  ------------------------------------------------------------------------------------------------
//  LATENCY: slow records are the samples of one event

//  The next sample of at least latency-monitor-threshold milliseconds; 0: there are none.
static bool
s_next_sample (const redis_request_t *request, mp_reader_t *rows, uint32_t *left, s_slow_t *slow)
{
    int64_t least = s_setting (request, "latency-monitor-threshold");
    while (least > 0 && *left && s_read_slow (rows, slow)) {
        --*left;
        if (slow->took_ns / 1000000 >= (uint64_t) least && slow->at > request_group (request)->samples_since)
            return true;
    }
    return false;
}

static void
s_got_latest (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t rows;
    s_slow_t newest, slow;
    uint32_t left = s_rows (reply, &rows);
    resp_writer_t writer = request_writer (request);
    bool found = s_next_sample (request, &rows, &left, &newest);
    uint64_t most = found ? newest.took_ns : 0;
    (void) mark;
    while (found && s_next_sample (request, &rows, &left, &slow))
        most = slow.took_ns > most ? slow.took_ns : most;
    resp_write_array (writer, found);
    if (found) {
        resp_write_array (writer, 4);
        resp_write_text (writer, S_EVENT);
        resp_write_int (writer, (int64_t) (newest.at / 1000));
        resp_write_int (writer, (int64_t) (newest.took_ns / 1000000));
        resp_write_int (writer, (int64_t) (most / 1000000));
    }
    request_done (request);
}

void
cmd_latency_latest (redis_request_t *request)
{
    s_request (request, "slow", s_got_latest);
}

//  Redis begins with the oldest sample.
static void
s_got_history (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t rows;
    s_slow_t samples[S_ROWS];
    uint32_t left = s_rows (reply, &rows), count = 0;
    (void) mark;
    while (count < S_ROWS && s_next_sample (request, &rows, &left, &samples[count]))
        count++;
    resp_write_array (request_writer (request), count);
    while (count--) {
        resp_write_array (request_writer (request), 2);
        resp_write_int (request_writer (request), (int64_t) (samples[count].at / 1000));
        resp_write_int (request_writer (request), (int64_t) (samples[count].took_ns / 1000000));
    }
    request_done (request);
}

void
cmd_latency_history (redis_request_t *request)
{
    if (word_is (request_arg (request, 2), "COMMAND")) {
        s_request (request, "slow", s_got_history);
        return;
    }
    resp_write_array (request_writer (request), 0);
    request_done (request);
}

static void
s_got_reset (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t rows;
    s_slow_t slow;
    uint32_t left = s_rows (reply, &rows);
    bool found = s_next_sample (request, &rows, &left, &slow);
    (void) mark;
    request_group (request)->samples_since = (uint64_t) request_moment (request).wall;
    request_int (request, found);
}

void
cmd_latency_reset (redis_request_t *request)
{
    bool named = request_count (request) == 2;
    for (uint32_t at = 2; at < request_count (request); at++)
        named = named || word_is (request_arg (request, at), "COMMAND");
    if (named)
        s_request (request, "slow", s_got_reset);
    else
        request_int (request, 0);
}

//  ------------------------------------------------------------------------------------------------
//  LATENCY HISTOGRAM

typedef struct {
    bytes_t op;
    uint64_t count;
    mp_reader_t buckets;
    uint32_t buckets_count;
} s_times_t;

//  Reads the column `answer` of a row.
static bool
s_read_times (mp_reader_t *rows, s_times_t *times)
{
    uint32_t pairs, inner;
    bytes_t name, raw;
    *times = (s_times_t) { .count = 0 };
    if (!mp_map (rows, &pairs))
        return false;
    for (; pairs && mp_bytes (rows, &name) && mp_raw (rows, &raw); pairs--) {
        mp_reader_t value = mp_of (raw);
        if (bytes_equal (name, bytes_str ("op")))
            mp_bytes (&value, &times->op);
        else if (!bytes_equal (name, bytes_str ("answer")) || !mp_map (&value, &inner))
            continue;
        for (; value.at != value.end && mp_bytes (&value, &name) && mp_raw (&value, &raw);) {
            mp_reader_t part = mp_of (raw);
            if (bytes_equal (name, bytes_str ("count")))
                mp_uint (&part, &times->count);
            else if (bytes_equal (name, bytes_str ("buckets")) && mp_array (&part, &times->buckets_count))
                times->buckets = part;
        }
    }
    return pairs == 0;
}

#define S_LIMIT_MAX (UINT64_C (1) << 50)

//  Writes how many took up to 1, 2, 4… microseconds, where that number grows. Returns the number of pairs;
//  out NULL: only that.
static uint32_t
s_write_buckets (const s_times_t *times, const resp_writer_t *out)
{
    mp_reader_t reader = times->buckets;
    uint64_t limit = 1, sum = 0, told = 0, low, number;
    uint32_t pairs = 0;
    for (uint32_t left = times->buckets_count;; left -= 2) {
        bool more = left > 1 && mp_uint (&reader, &low) && mp_uint (&reader, &number);
        while (!more || (low >= limit * 1000 && limit < S_LIMIT_MAX)) {
            if (sum != told) {
                pairs++;
                if (out) {
                    resp_write_int (*out, (int64_t) limit);
                    resp_write_int (*out, (int64_t) sum);
                }
            }
            told = sum;
            if (!more)
                return pairs;
            limit *= 2;
        }
        sum += number;
    }
}

//  Operations are called like the command that most of them come from.
static bytes_t
s_command (bytes_t op, char room[32])
{
    if (bytes_equal (op, bytes_str ("PUT")))
        return bytes_str ("set");
    size_t size = op.size < 32 ? op.size : 32;
    for (size_t at = 0; at < size; at++)
        room[at] = (char) (op.data[at] >= 'A' && op.data[at] <= 'Z' ? op.data[at] + 32 : op.data[at]);
    return bytes_of (room, size);
}

static bool
s_is_requested (const redis_request_t *request, bytes_t command)
{
    bool asked = request_count (request) == 2;
    for (uint32_t at = 2; at < request_count (request) && !asked; at++) {
        bytes_t word = request_arg (request, at);
        asked = word.size == command.size;
        for (size_t letter = 0; letter < word.size && asked; letter++)
            asked = (word.data[letter] | 32) == command.data[letter];
    }
    return asked;
}

static void
s_got_times (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t rows, again;
    s_times_t times;
    char room[32];
    uint32_t left = s_rows (reply, &rows), found = 0;
    resp_writer_t writer = request_writer (request);
    (void) mark;
    again = rows;
    for (uint32_t at = 0; at < left && s_read_times (&again, &times); at++)
        found += s_is_requested (request, s_command (times.op, room));
    resp_write_map (writer, found);
    for (uint32_t at = 0; at < left && s_read_times (&rows, &times); at++) {
        bytes_t command = s_command (times.op, room);
        if (!s_is_requested (request, command))
            continue;
        resp_write_bulk (writer, command);
        resp_write_map (writer, 2);
        resp_write_text (writer, "calls");
        resp_write_int (writer, (int64_t) times.count);
        resp_write_text (writer, "histogram_usec");
        resp_write_map (writer, s_write_buckets (&times, NULL));
        s_write_buckets (&times, &writer);
    }
    request_done (request);
}

void
cmd_latency_histogram (redis_request_t *request)
{
    if (request_count (request) > 2 + S_ROWS)
        request_fail (request, "ERR too many commands");
    else if (request_keep (request))
        s_request (request, "latency", s_got_times);
}

void
cmd_latency_graph (redis_request_t *request)
{
    request_fail_word (request, "ERR No samples available for event '", request_arg (request, 2), "'");
}

void
cmd_latency_doctor (redis_request_t *request)
{
    resp_write_verbatim (
        request_writer (request), "txt",
        bytes_str (
            "Run zgrid stats latency for operation latencies, and zgrid check for cluster problems.\n"));
    request_done (request);
}

void
cmd_latency_help (redis_request_t *request)
{
    static const char *const lines[] = { "DOCTOR",
                                         "    Point to the zgrid commands that report latency.",
                                         "GRAPH <event>",
                                         "    Not supported.",
                                         "HISTORY <event>",
                                         "    Return the samples of the \"command\" event.",
                                         "LATEST",
                                         "    Return the latest sample and the maximum latency.",
                                         "RESET [<event> ...]",
                                         "    Discard the current samples.",
                                         "HISTOGRAM [<command> ...]",
                                         "    Return latency histograms for operations." };
    request_help (request, "LATENCY", lines, sizeof lines / sizeof lines[0]);
}
