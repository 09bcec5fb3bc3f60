//  cmd_scan: lists, counts and removes all keys: SCAN, KEYS, RANDOMKEY, DBSIZE, FLUSHDB, FLUSHALL.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include <zgrid_error.h>

#include "protocol/queue_keys.h"
#include "base/text/glob.h"
#include "data/entries/index.h"
#include "redis/topology/cluster_redirect.h"
#include "data/collections/collection.h"
#include "commands.h"
#include "map_scan.h"
#include "base/text/args.h"

#define S_COUNT_MAX 10000u // Entries examined by one SCAN record

//  Patterns that are too long for the grid are applied here. Like Redis, this gives up after so many stars:
//  nothing matches then.
#define S_STARS_MAX 1000
#define S_STEPS_MAX (UINT64_C (1) << 25) // Of a page, each about a nanosecond

static bool
s_is_hopeless (bytes_t pattern)
{
    uint32_t stars = 0;
    for (size_t at = 0; at < pattern.size; at++)
        stars += pattern.data[at] == '*' && (at == 0 || pattern.data[at - 1] != '*');
    return stars > S_STARS_MAX;
}

static bool
s_matches (bytes_t pattern, bytes_t key, uint64_t *steps)
{
    return pattern.size <= GLOB_PATTERN_MAX
           || (*steps < S_STEPS_MAX && glob_match_within (pattern, key, S_STEPS_MAX - *steps, steps));
}

//  Gives the pattern to the grid, if it is short enough. False: no key matches.
static bool
s_set_match (options_t *options, bytes_t pattern)
{
    options->given &= ~OPT_match;
    if (pattern.size > GLOB_PATTERN_MAX)
        return !s_is_hopeless (pattern);
    options->given |= OPT_match;
    options->match = pattern;
    return true;
}

static void
s_fail_pattern (redis_request_t *request)
{
    request_fail (request, "ERR matching keys against this pattern takes too long");
}

//  ------------------------------------------------------------------------------------------------
//  SCAN

//  The last pattern of the command; none: an empty one.
static bytes_t
s_pattern (const redis_request_t *request)
{
    for (uint32_t at = request_count (request) - 1; at > 2; at -= 2)
        if (word_is (request_arg (request, at - 1), "MATCH"))
            return request_arg (request, at);
    return bytes_of (NULL, 0);
}

enum { S_NONE = 1, S_LONG = 2 }; // Marks: no key is wanted; the pattern is applied here

static void
s_scanned (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t reader, again;
    uint32_t count, found = 0;
    uint64_t steps = 0;
    bytes_t pattern = mark & S_LONG ? s_pattern (request) : bytes_of (NULL, 0);
    uint64_t cursor;
    bytes_t key;
    char text[24];
    if (reply->status != ZGRID_OK) {
        request_fail_status (request, reply);
        return;
    }
    if (!map_scan_open_page (reply, &reader, &count, &cursor)) {
        request_fail (request, "ERR invalid reply from the cluster");
        return;
    }
    again = reader;
    for (uint32_t at = 0; mark == S_LONG && at < count && mp_bytes (&again, &key); at++)
        found += s_matches (pattern, key, &steps);
    if (steps >= S_STEPS_MAX) {
        s_fail_pattern (request);
        return;
    }
    resp_writer_t writer = request_writer (request);
    snprintf (text, sizeof text, "%llu", (unsigned long long) cursor);
    resp_write_array (writer, 2);
    resp_write_text (writer, text);
    resp_write_array (writer, mark & S_NONE ? 0 : mark ? found : count);
    steps = 0;
    while (!(mark & S_NONE) && count-- && mp_bytes (&reader, &key))
        if (s_matches (pattern, key, &steps))
            resp_write_bulk (writer, key);
    request_done (request);
}

static bool
s_cursor (bytes_t word, uint64_t *cursor)
{
    uint64_t value = 0;
    for (size_t at = 0; at < word.size; at++) {
        uint64_t digit = (uint64_t) word.data[at] - '0';
        if (digit > 9 || value > (UINT64_MAX - digit) / 10)
            return false;
        value = value * 10 + digit;
    }
    *cursor = value;
    return word.size > 0;
}

//  Returns false if no key can have that type.
static bool
s_set_type (options_t *options, bytes_t name)
{
    static const char *const types[] = { "STRING", "HASH", "LIST", "SET", "ZSET", "STREAM" };
    for (collection_type_t type = COLLECTION_NONE; type <= COLLECTION_STREAM; type++)
        if (word_is (name, types[type])) {
            options->given |= OPT_type;
            options->type = bytes_str (collection_type_name (type));
            return true;
        }
    if (!word_is (name, "LEASED") && !word_is (name, "WITHLEASED"))
        return false;
    options->given |= OPT_type;
    options->type = bytes_str (word_is (name, "LEASED") ? QUEUE_SCAN_TYPE : QUEUE_SCAN_ALL);
    return true;
}

//  MATCH, COUNT, TYPE. False: an error was sent.
static bool
s_scan_options (redis_request_t *request, options_t *options, uint64_t *mark)
{
    int64_t count;
    for (uint32_t at = 2; at < request_count (request); at += 2) {
        bytes_t word = request_arg (request, at);
        bool last = at + 1 >= request_count (request);
        bytes_t value = last ? word : request_arg (request, at + 1);
        if (!last && word_is (word, "COUNT")) {
            if (!word_int (value, &count))
                return request_fail_integer (request);
            if (count < 1)
                return request_fail_syntax (request);
            options->given |= OPT_count;
            options->count = (uint64_t) count < S_COUNT_MAX ? (uint64_t) count : S_COUNT_MAX;
        } else if (!last && word_is (word, "MATCH")) {
            bool possible = s_set_match (options, value);
            *mark = (*mark & S_NONE) | (value.size > GLOB_PATTERN_MAX ? S_LONG : 0) | (possible ? 0 : S_NONE);
        } else if (!last && word_is (word, "TYPE"))
            *mark |= s_set_type (options, value) ? 0 : S_NONE;
        else if (word_is (word, "NOVALUES"))
            return request_fail (request, "ERR " COLLECTION_ONLY_HSCAN);
        else if (word_is (word, "NOSCORES"))
            return request_fail (request, "ERR " COLLECTION_ONLY_ZSCAN);
        else
            return request_fail_syntax (request);
    }
    return true;
}

void
cmd_scan (redis_request_t *request)
{
    options_t options;
    uint64_t mark = 0;
    options.given = OPT_cursor | OPT_count;
    options.count = 10;
    if (!s_cursor (request_arg (request, 1), &options.cursor))
        request_fail (request, "ERR invalid cursor");
    else if (request_keep (request) && s_scan_options (request, &options, &mark))
        map_scan_page (request, &options, s_scanned, mark);
}

//  ------------------------------------------------------------------------------------------------
//  KEYS: page after page

static void
s_keys_page (redis_request_t *request, uint64_t cursor, uint64_t found);

static void
s_keys_found (redis_request_t *request, const reply_t *reply, uint64_t found)
{
    buf_t *out = request_scratch (request);
    mp_reader_t reader;
    uint32_t count;
    uint64_t cursor, steps = 0;
    bytes_t key;
    if (reply->status != ZGRID_OK) {
        request_fail_status (request, reply);
        return;
    }
    bool good = map_scan_open_page (reply, &reader, &count, &cursor);
    while (good && count-- && mp_bytes (&reader, &key)) {
        if (!s_matches (request_arg (request, 1), key, &steps))
            continue;
        resp_write_bulk ((resp_writer_t) { out, 2 }, key);
        found++;
    }
    if (steps >= S_STEPS_MAX) {
        s_fail_pattern (request);
        return;
    }
    if (!good || out->failed || out->size > request_config (request)->memory_max / 4) {
        request_fail (request, "ERR too many keys for one reply; use SCAN instead");
        return;
    }
    if (cursor) {
        s_keys_page (request, cursor, found);
        return;
    }
    resp_write_array (request_writer (request), found);
    buf_add (request_writer (request).out, out->data, out->size);
    request_done (request);
}

static void
s_keys_page (redis_request_t *request, uint64_t cursor, uint64_t found)
{
    options_t options;
    options.given = OPT_cursor | OPT_count;
    options.cursor = cursor;
    options.count = S_COUNT_MAX;
    if (s_set_match (&options, request_arg (request, 1))) {
        map_scan_page (request, &options, s_keys_found, found);
        return;
    }
    resp_write_array (request_writer (request), 0);
    request_done (request);
}

void
cmd_keys (redis_request_t *request)
{
    if (request_keep (request))
        s_keys_page (request, 0, 0);
}

//  ------------------------------------------------------------------------------------------------
//  RANDOMKEY chooses a partition in proportion to its size, and then a key in it

#define S_SAMPLE                                                                                             \
    256 // A partition up to this size is read completely, and a larger one from a random position

//  The request's scratch buffer holds the key chosen so far.
typedef struct {
    uint32_t partitions, partition;
    uint64_t seen; // Keys read from the chosen partition
    bool wraps;    // The scan began in the middle, so it continues at the start
    uint64_t sizes[];
} s_draw_t;

static void
s_draw_partition (redis_request_t *request, s_draw_t *draw);

static void
s_draw_page (redis_request_t *request, const s_draw_t *draw, uint64_t cursor, redis_reply_fn *then)
{
    options_t options = { .given = OPT_cursor | OPT_count | OPT_partition,
                          .cursor = cursor,
                          .count = S_SAMPLE - draw->seen,
                          .partition = draw->partition };
    grid_request_t record = { .op = OP_SCAN, .map = request_map (request), .options = &options };
    request_send (request, &record, then, 0);
}

static void
s_draw_key (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_draw_t *draw = request_state (request, sizeof (s_draw_t));
    buf_t *chosen = request_scratch (request);
    mp_reader_t reader;
    uint32_t count;
    uint64_t cursor;
    bytes_t key;
    (void) mark;
    if (reply->status != ZGRID_OK || !map_scan_open_page (reply, &reader, &count, &cursor)) {
        request_fail_status (request, reply);
        return;
    }
    //  Every key seen so far is equally likely to be the chosen one
    draw->seen += count;
    uint64_t index = count ? request_random (request) % draw->seen : 0;
    for (uint64_t at = 0; index < count && at <= index && mp_bytes (&reader, &key); at++)
        if (at == index) {
            buf_reset (chosen);
            buf_add (chosen, key.data, key.size);
        }
    if (chosen->failed)
        request_fail (request, "ERR out of memory");
    else if (draw->seen < S_SAMPLE && (cursor || draw->wraps)) {
        draw->wraps = draw->wraps && cursor;
        s_draw_page (request, draw, cursor, s_draw_key);
    } else if (draw->seen) {
        resp_write_bulk (request_writer (request), buf_bytes (chosen));
        request_done (request);
    } else { // Its keys have expired or were deleted meanwhile
        draw->sizes[draw->partition] = 0;
        s_draw_partition (request, draw);
    }
}

static void
s_draw_partition (redis_request_t *request, s_draw_t *draw)
{
    uint64_t total = 0;
    for (uint32_t partition = 0; partition < draw->partitions; partition++)
        total += draw->sizes[partition];
    if (total == 0) {
        resp_write_nil (request_writer (request));
        request_done (request);
        return;
    }
    uint64_t index = request_random (request) % total;
    for (draw->partition = 0; index >= draw->sizes[draw->partition]; draw->partition++)
        index -= draw->sizes[draw->partition];
    draw->wraps = draw->sizes[draw->partition] > S_SAMPLE;
    uint64_t position = draw->wraps ? request_random (request) % INDEX_END : 0;
    s_draw_page (request, draw, ((uint64_t) draw->partition + 1) << MAP_SCAN_SHIFT | position, s_draw_key);
}

static void
s_draw_sized (redis_request_t *request, const reply_t *reply, uint64_t partition)
{
    s_draw_t *draw = request_state (request, sizeof (s_draw_t));
    if (reply->status != ZGRID_OK) {
        request_fail_status (request, reply);
        return;
    }
    draw->sizes[partition] = (uint64_t) reply->value.integer;
    if (request_pending (request) == 0)
        s_draw_partition (request, draw);
}

void
cmd_randomkey (redis_request_t *request)
{
    uint32_t partitions = request_view (request) ? request_view (request)->partitions
                                                 : request_config (request)->partitions;
    s_draw_t *draw = request_state (request, sizeof (s_draw_t) + partitions * sizeof (uint64_t));
    options_t options = { .given = OPT_partition, .partition = 0 };
    grid_request_t record = { .op = OP_SIZE, .map = request_map (request), .options = &options };
    if (!draw)
        return;
    draw->partitions = partitions;
    while (options.partition < partitions && request_send (request, &record, s_draw_sized, options.partition))
        options.partition++;
}

//  ------------------------------------------------------------------------------------------------
//  Commands for whole databases

static void
s_sized (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    uint64_t *sum = request_state (request, sizeof *sum);
    (void) mark;
    if (reply->status != ZGRID_OK) {
        request_fail_status (request, reply);
        return;
    }
    *sum += (uint64_t) reply->value.integer;
    if (request_pending (request) == 0)
        request_int (request, (int64_t) *sum);
}

bool
scan_send_size (redis_request_t *request, bytes_t map, option_set_t flags, redis_reply_fn *then,
                uint64_t mark)
{
    options_t options = { .given = flags };
    grid_request_t record = { .op = OP_SIZE, .map = map, .value = value_nil (), .options = &options };
    if (!cluster_adds_up (request))
        return request_send (request, &record, then, mark);
    options.given |= OPT_partition;
    for (uint32_t own = cluster_next_own (request, 0); own != UINT32_MAX;
         own = cluster_next_own (request, own + 1)) {
        options.partition = own;
        if (!request_send (request, &record, then, mark))
            return false;
    }
    return true;
}

void
cmd_dbsize (redis_request_t *request)
{
    if (request_state (request, sizeof (uint64_t))
        && scan_send_size (request, request_map (request), 0, s_sized, 0) && request_pending (request) == 0)
        request_int (request, 0);
}

//  ASYNC and SYNC are the same: memory is always freed in the background.
static bool
s_flush_options (redis_request_t *request)
{
    bool good = request_count (request) == 1
                || (request_count (request) == 2
                    && (word_is (request_arg (request, 1), "ASYNC")
                        || word_is (request_arg (request, 1), "SYNC")));
    if (!good)
        request_fail_syntax (request);
    return good;
}

typedef struct {
    uint32_t left;
} s_flush_t;

static void
s_flushed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_flush_t *flush = request_state (request, sizeof (s_flush_t));
    (void) mark;
    if (reply->status != ZGRID_OK)
        request_fail_status (request, reply);
    else if (--flush->left == 0)
        request_ok (request);
}

bool
scan_may_destroy (redis_request_t *request, bytes_t map)
{
    const map_settings_t *settings = request_view (request) ? view_map (request_view (request), map) : NULL;
    if (settings && settings->mirrored)
        return request_fail_for (request, REFUSAL_MIRRORED);
    return !settings || !settings->protected
           || request_fail_word (request, "NOPERM map '", map,
                                 "' is protected; an administrator can lift that with `zgrid map set NAME "
                                 "protected no`");
}

//  Empties the databases from `first` up to, not including, `end`, or none of them if one would refuse.
static void
s_flush (redis_request_t *request, uint32_t first, uint32_t end)
{
    s_flush_t *flush = request_state (request, sizeof (s_flush_t));
    if (!flush)
        return;
    for (uint32_t database = first; database < end; database++) {
        buf_t *name = request_scratch (request);
        if (request_map_of (request, database, name) && !scan_may_destroy (request, buf_bytes (name)))
            return;
    }
    flush->left = end - first;
    for (uint32_t database = first; database < end; database++) {
        buf_t *name = request_scratch (request);
        if (!request_map_of (request, database, name)) {
            request_fail (request, REDIS_OOM);
            return;
        }
        grid_request_t record = { .op = OP_DESTROY, .map = buf_bytes (name), .value = value_nil () };
        if (!request_send (request, &record, s_flushed, 0))
            return;
    }
}

void
cmd_flushdb (redis_request_t *request)
{
    uint32_t database = request_database (request);
    if (s_flush_options (request))
        s_flush (request, database, database + 1);
}

void
cmd_flushall (redis_request_t *request)
{
    if (s_flush_options (request))
        s_flush (request, 0, request_config (request)->databases);
}
