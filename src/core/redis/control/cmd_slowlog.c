//  cmd_slowlog: SLOWLOG. It lists the slow commands of the node's gateways together with the slow requests of
//  native clients, which come from the table `slow` (STATS).
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>
#include <sys/param.h>

#include "base/text/args.h"
#include "base/mem.h"
#include "cmd_config.h"
#include "redis/commands/commands.h"
#include "monitoring/http/tree.h"
#include "monitoring/statistics/visibility.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"

//  The entries of the whole node.
typedef struct {
    slow_log_t *copies[GATEWAY_GROUP_MAX + 1]; // They own the bytes that the entries point to
    uint32_t copies_count;
    slow_log_record_t *entries;
    uint32_t count, room;
    bool failed;
} s_entries_t;

static void
s_clear (s_entries_t *self)
{
    while (self->copies_count)
        slow_log_destroy (&self->copies[--self->copies_count]);
    mem_free (self->entries);
}

//  Returns NULL if out of memory.
static slow_log_t *
s_new_copy (s_entries_t *self)
{
    slow_log_t *copy = self->copies[self->copies_count++] = slow_log_new ();
    self->failed = self->failed || !copy;
    return copy;
}

static void
s_copy_gateway (void *arg, gateway_t *gateway)
{
    const slow_log_t *log = gateway_command_stats (gateway)->slow;
    slow_log_t *copy = s_new_copy (arg);
    for (uint32_t at = 0; copy && at < slow_log_count (log); at++) {
        slow_log_record_t record = slow_log_at (log, at);
        if (record.number > gateway_group (gateway)->last_slow_reset)
            slow_log_add (copy, &record);
    }
}

//  Storage actors and routers keep their entries, and log by stats.slow. So CONFIG SET and SLOWLOG RESET can
//  only filter those.
static void
s_copy_native (s_entries_t *self, const redis_request_t *request, bytes_t table)
{
    uint32_t count;
    mp_reader_t rows = tree_array (table, "rows", &count);
    slow_log_t *copy = s_new_copy (self);
    buf_t words = BUF_INIT;
    for (bytes_t row; copy && count-- && mp_raw (&rows, &row);) {
        slow_log_record_t record = { .number = tree_number (row, "number"),
                                     .at = tree_number (row, "at"),
                                     .took = tree_number (row, "took_ns"),
                                     .map = tree_text (row, "map"),
                                     .address = tree_text (row, "address") };
        if (bytes_equal (tree_text (row, "protocol"), bytes_str ("redis"))
            || record.took < gateway_command_stats (request_gateway (request))->threshold
            || record.at <= request_group (request)->slow_since)
            continue;
        const bytes_t names[] = { tree_text (row, "op"), tree_text (row, "map"), tree_text (row, "key") };
        buf_reset (&words);
        for (size_t at = 0; at < sizeof names / sizeof *names; at++)
            slow_log_add_word (&words, names[at], names[at].size, false);
        record.words = buf_bytes (&words);
        slow_log_add (copy, &record);
    }
    buf_clear (&words);
}

static int
s_newest_first (const void *one_p, const void *other_p)
{
    const slow_log_record_t *one = one_p, *other = other_p;
    if (one->at != other->at)
        return one->at < other->at ? 1 : -1;
    return one->number < other->number ? 1 : one->number > other->number ? -1 : 0;
}

//  Returns false after replying with an error. Without the table there are still the gateways' entries,
//  because the command must also work on an unhealthy node.
static bool
s_collect (s_entries_t *self, redis_request_t *request, const reply_t *reply)
{
    char room[CONFIG_ROOM];
    gateway_t *gateway = request_gateway (request);
    gateway_visit (gateway, s_copy_gateway, self);
    if (reply->status == ZGRID_OK && reply->value.kind == VALUE_TREE)
        s_copy_native (self, request, reply->value.bytes);
    for (uint32_t copy = 0; copy < self->copies_count; copy++)
        for (uint32_t at = 0; !self->failed && at < slow_log_count (self->copies[copy]); at++) {
            self->failed = !mem_reserve (&self->entries, &self->room, self->count, sizeof *self->entries);
            if (!self->failed)
                self->entries[self->count++] = slow_log_at (self->copies[copy], at);
        }
    if (self->failed)
        return request_fail (request, "ERR out of memory");
    if (self->count)
        qsort (self->entries, self->count, sizeof *self->entries, s_newest_first);
    uint64_t limit = (uint64_t) strtoll (gateway_setting (gateway, "slowlog-max-len", room), NULL, 10);
    self->count = (uint32_t) MIN (self->count, MIN (limit, SLOW_LOG_ROOM));
    return true;
}

//  Monitoring tools fetch the entries above the highest ID that they have seen. The IDs follow from the time,
//  so that they increase across the logs of all threads.
static void
s_write_entry (redis_request_t *request, const slow_log_record_t *entry)
{
    resp_writer_t writer = request_writer (request);
    const user_t *user = gateway_users (request_gateway (request)) ? request_connection (request)->user
                                                                   : NULL;
    bool is_visible = !user || visibility_of_map (user, entry->map, false);
    bytes_t words = entry->words, word;
    uint32_t count = 0;
    while (slow_log_next_word (&words, true, &word))
        count++;
    count = is_visible ? count : MIN (count, 2);
    resp_write_array (writer, 6);
    resp_write_int (writer, (int64_t) (entry->at * 1000 + entry->number % 1000));
    resp_write_int (writer, (int64_t) (entry->at / 1000));
    resp_write_int (writer, (int64_t) (entry->took / 1000));
    resp_write_array (writer, count);
    words = entry->words;
    for (uint32_t at = 0; at < count && slow_log_next_word (&words, true, &word); at++)
        resp_write_bulk (writer, is_visible || at == 0 ? word : bytes_str (STATS_TABLE_HIDDEN));
    resp_write_bulk (writer, is_visible ? entry->address : bytes_str (""));
    resp_write_bulk (writer, is_visible ? entry->name : bytes_str (""));
}

static void
s_reply_entries (redis_request_t *request, const reply_t *reply, uint64_t limit)
{
    s_entries_t log = { .count = 0 };
    if (s_collect (&log, request, reply)) {
        resp_write_array (request_writer (request), MIN (log.count, limit));
        for (uint32_t at = 0; at < MIN (log.count, limit); at++)
            s_write_entry (request, &log.entries[at]);
        request_done (request);
    }
    s_clear (&log);
}

static void
s_reply_length (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_entries_t log = { .count = 0 };
    (void) mark;
    if (s_collect (&log, request, reply))
        request_int (request, log.count);
    s_clear (&log);
}

static void
s_request_table (redis_request_t *request, redis_reply_fn *then, uint64_t mark)
{
    grid_request_t record = { .op = OP_STATS, .value = value_bytes (bytes_str ("slow")) };
    request_send (request, &record, then, mark);
}

void
cmd_slowlog_get (redis_request_t *request)
{
    int64_t count = 10;
    if (request_count (request) > 3)
        request_fail_sub (request, "SLOWLOG");
    else if (request_count (request) == 3 && (!word_int (request_arg (request, 2), &count) || count < -1))
        request_fail (request, "ERR count should be greater than or equal to -1");
    else
        s_request_table (request, s_reply_entries, MIN ((uint64_t) count, SLOW_LOG_ROOM));
}

void
cmd_slowlog_len (redis_request_t *request)
{
    s_request_table (request, s_reply_length, 0);
}

//  The entries are only hidden, so that `zgrid slow` still has them.
void
cmd_slowlog_reset (redis_request_t *request)
{
    gateway_group_t *group = request_group (request);
    group->slow_since = (uint64_t) request_moment (request).wall;
    group->last_slow_reset = group->last_slow;
    request_ok (request);
}

void
cmd_slowlog_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "GET [<count>]", "    Return this member's slow commands, newest first (default count: 10).",
        "LEN",           "    Return the number of entries in the slow log.",
        "RESET",         "    Clear the slow log."
    };
    request_help (request, "SLOWLOG", lines, sizeof lines / sizeof lines[0]);
}
