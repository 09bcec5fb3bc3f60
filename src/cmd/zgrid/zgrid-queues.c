//  zgrid-queues: prints the tables `queues` and `watchers` for people.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <string.h>

#include "base/printable.h"
#include "base/text.h"
#include "base/utf8.h"
#include "stats/queue_flow.h"
#include "zgrid-activity.h"

//  Returns "-" for an empty name.
static json_t *
s_name (bytes_t name, const char *suffix)
{
    buf_t text = BUF_INIT;
    for (size_t at = 0, size; at < name.size; at += size) {
        size = utf8_sequence (name.data + at, name.size - at);
        if (printable (name.data + at, size))
            buf_add (&text, name.data + at, size);
        else {
            text_printf (&text, "<%02x>", name.data[at]);
            size = 1;
        }
    }
    buf_add_text (&text, name.size ? suffix : "-");
    json_t *cell = text.failed ? json_string ("?") : json_stringn ((const char *) text.data, text.size);
    buf_clear (&text);
    return cell;
}

//  Columns that have only "-" are not printed.
static json_t *
s_count (uint64_t number, bool shows_zero)
{
    return number || shows_zero ? json_sprintf ("%" PRIu64, number) : json_string ("-");
}

static json_t *
s_rate (uint64_t per_minute)
{
    return json_sprintf ("%.*f", per_minute && per_minute < 600, (double) per_minute / 60);
}

static json_t *
s_time (uint64_t ms)
{
    char text[ACTIVITY_TIME_SIZE];
    return json_string (ms ? activity_duration ((double) ms * 1e6, text) : "0");
}

static json_t *
s_queue_state (const cell_t *cells)
{
    char text[ACTIVITY_TIME_SIZE];
    bytes_t state = cells[CELL_queues_state].bytes;
    uint64_t seconds = cells[CELL_queues_stalled_ms].number / 1000;
    if (seconds < QUEUE_FLOW_WINDOW_MS / 1000)
        return s_name (state, "");
    char suffix[2 * ACTIVITY_TIME_SIZE];
    snprintf (suffix, sizeof suffix, " for %s", activity_duration ((double) seconds * 1e9, text));
    return s_name (state, suffix);
}

static json_t *
s_queue_line (const cell_t *cells)
{
    return json_pack (
        "[oooooooooooo]", s_name (cells[CELL_queues_map].bytes, ""),
        s_name (cells[CELL_queues_key].bytes, ""), s_name (cells[CELL_queues_group].bytes, ""),
        s_name (cells[CELL_queues_type].bytes, ""), s_count (cells[CELL_queues_ready].number, true),
        s_count (cells[CELL_queues_leased].number, true), s_count (cells[CELL_queues_delayed].number, false),
        s_count (cells[CELL_queues_dead].number, false), s_count (cells[CELL_queues_blocked].number, true),
        s_rate (cells[CELL_queues_added_per_min].number), s_rate (cells[CELL_queues_removed_per_min].number),
        s_queue_state (cells));
}

static json_t *
s_watcher_line (const cell_t *cells)
{
    uint64_t expiry = cells[CELL_watchers_expiry_percent].number;
    bool is_prefix = bytes_is (cells[CELL_watchers_scope].bytes, "prefix");
    return json_pack (
        "[ooooooooooo]", s_name (cells[CELL_watchers_member].bytes, ""),
        s_name (cells[CELL_watchers_client].bytes, ""), s_name (cells[CELL_watchers_address].bytes, ""),
        s_name (cells[CELL_watchers_user].bytes, ""), s_name (cells[CELL_watchers_map].bytes, ""),
        s_name (cells[CELL_watchers_key].bytes, is_prefix ? "*" : ""),
        s_time (cells[CELL_watchers_lag_ms].number), s_count (cells[CELL_watchers_changes].number, true),
        expiry < 100 ? json_sprintf ("%" PRIu64 "%%", expiry) : json_string ("expired"),
        s_time (cells[CELL_watchers_idle_ms].number), s_name (cells[CELL_watchers_state].bytes, ""));
}

void
activity_print_backlogs (FILE *out, stats_table_t *table)
{
    bool is_queues = stats_table_which (table) == TABLE_queues;
    uint32_t rows = stats_table_settle (table);
    if (rows == 0) {
        fputs (is_queues ? "no queues, lists or consumer groups were found\n" : "no watchers were found\n",
               out);
        return;
    }
    json_t *lines = is_queues ? json_pack ("[[ssssssssssss]]", "MAP", "KEY", "GROUP", "TYPE", "READY",
                                           "LEASED", "DELAYED", "DEAD", "BLOCKED", "IN/S", "OUT/S", "STATE")
                              : json_pack ("[[sssssssssss]]", "MEMBER", "CLIENT", "ADDRESS", "USER", "MAP",
                                           "KEY", "LAG", "CHANGES", "HISTORY", "IDLE", "STATE");
    for (uint32_t row = 0; row < rows; row++)
        json_array_append_new (lines,
                               (is_queues ? s_queue_line : s_watcher_line) (stats_table_row (table, row)));
    activity_print_lines (out, lines);
    json_decref (lines);
    if (stats_table_has_more (table))
        fputs ("and more\n", out);
}
