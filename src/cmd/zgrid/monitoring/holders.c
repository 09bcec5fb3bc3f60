//  holders: shows who holds locks and kept entries, and takes a lock away: locks, kept, lapses and revoke.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "activity.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/text_table.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/cluster_rows.h"

//  ----------------------------------------------------------------------------------------------
//  Selecting rows. The first columns of the table `locks` are also those of `kept` and `lapses`.

static int
s_compare (uint64_t one, uint64_t other)
{
    return (one > other) - (one < other);
}

static int
s_by_name (const void *one_p, const void *other_p)
{
    const cell_t *one = *(const cell_t *const *) one_p, *other = *(const cell_t *const *) other_p;
    int order = bytes_compare (one[CELL_locks_map].bytes, other[CELL_locks_map].bytes);
    order = order ? order : bytes_compare (one[CELL_locks_key].bytes, other[CELL_locks_key].bytes);
    return order ? order : s_compare (one[CELL_locks_tag].number, other[CELL_locks_tag].number);
}

static int
s_newest_first (const void *one_p, const void *other_p)
{
    const cell_t *one = *(const cell_t *const *) one_p, *other = *(const cell_t *const *) other_p;
    int order = s_compare (other[CELL_lapses_at].number, one[CELL_lapses_at].number);
    order = order ? order : s_by_name (one_p, other_p);
    return order ? order : s_compare (other[CELL_lapses_number].number, one[CELL_lapses_number].number);
}

static bool
s_is_selected (const tool_t *tool, const cell_t *cells)
{
    bytes_t key = cells[CELL_locks_key].bytes,
            prefix = bytes_str (tool->operand_count ? tool->operands[0] : "");
    size_t size = prefix.size < key.size ? prefix.size : key.size; // The key may be truncated
    return (!tool->map_explicit || bytes_is (cells[CELL_locks_map].bytes, tool->map))
           && prefix.size <= cells[CELL_locks_key_size].number
           && bytes_equal (bytes_of (key.data, size), bytes_of (prefix.data, size));
}

//  Sorts the rows, and removes duplicates and those that were not asked for.
static void
s_select (const tool_t *tool, cluster_rows_t *list, bool is_history)
{
    uint32_t count = 0;
    if (list->count)
        qsort (list->rows, list->count, sizeof (const cell_t *), is_history ? s_newest_first : s_by_name);
    for (uint32_t at = 0; at < list->count; at++)
        if (s_is_selected (tool, list->rows[at])
            && (is_history || count == 0 || s_by_name (&list->rows[count - 1], &list->rows[at]) != 0))
            list->rows[count++] = list->rows[at];
    list->count = count;
}

//  ----------------------------------------------------------------------------------------------
//  Printing

static void
s_add_text (text_table_t *table, bytes_t text)
{
    text = text.size ? text : bytes_str ("-");
    text_table_add_bytes (table, text.data, text.size);
}

static void
s_add_seconds (text_table_t *table, bool is_known, uint64_t seconds)
{
    char text[ACTIVITY_TIME_SIZE];
    if (is_known && seconds < 60)
        text_table_add (table, "%" PRIu64 "s", seconds);
    else
        text_table_add (table, "%s", is_known ? activity_duration ((double) seconds * 1e9, text) : "-");
}

static void
s_add_holding (text_table_t *table, const cell_t *cells)
{
    buf_t key = BUF_INIT;
    buf_add (&key, cells[CELL_locks_key].bytes.data, cells[CELL_locks_key].bytes.size);
    buf_add_text (&key, key.size < cells[CELL_locks_key_size].number ? "..." : "");
    s_add_text (table, cells[CELL_locks_map].bytes);
    s_add_text (table, buf_bytes (&key));
    s_add_text (table, cells[CELL_locks_user].bytes);
    s_add_text (table, cells[CELL_locks_address].bytes);
    s_add_seconds (table, cells[CELL_locks_acquired_at].number != 0, cells[CELL_locks_age_s].number);
    s_add_seconds (table, cells[CELL_locks_renewed_at].number != 0, cells[CELL_locks_idle_s].number);
    buf_clear (&key);
}

static void
s_add_lock (text_table_t *table, const cell_t *cells)
{
    s_add_holding (table, cells);
    s_add_seconds (table, !bytes_is (cells[CELL_locks_state].bytes, "free"),
                   cells[CELL_locks_expires_s].number);
    s_add_text (table, cells[CELL_locks_state].bytes);
    text_table_add (table, "%" PRIu64, cells[CELL_locks_waiters].number);
    s_add_text (table, cells[CELL_locks_waiting].bytes);
}

static void
s_add_kept (text_table_t *table, const cell_t *cells)
{
    uint64_t ttl = cells[CELL_kept_ttl_ms].number;
    s_add_holding (table, cells);
    s_add_seconds (table, true, cells[CELL_kept_expires_s].number);
    if (ttl % 1000)
        text_table_add (table, "%" PRIu64 "ms", ttl);
    else
        s_add_seconds (table, true, ttl / 1000);
    if (bytes_is (cells[CELL_kept_type].bytes, "value"))
        text_table_add (table, "-");
    else
        text_table_add (table, "%" PRIu64 "%s", cells[CELL_kept_rows].number,
                        bytes_is (cells[CELL_kept_type].bytes, "loading") ? " (loading)" : "");
}

static void
s_add_lapse (text_table_t *table, const cell_t *cells)
{
    char text[ACTIVITY_TIME_SIZE];
    struct tm parts;
    time_t at = (time_t) cells[CELL_lapses_at].number;
    bool is_valid = gmtime_r (&at, &parts) && strftime (text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    text_table_add (table, "%s", is_valid ? text : "-");
    s_add_text (table, cells[CELL_lapses_type].bytes);
    s_add_holding (table, cells);
    s_add_text (table, cells[CELL_lapses_cause].bytes);
}

#define S_HOLDING_TITLES "MAP\t!KEY\t!USER\t!ADDRESS\t>AGE\t>RENEWED"

static void
s_print_text (const cluster_rows_t *list, stats_table_id_t which)
{
    text_table_t table = { 0 };
    if (list->count == 0) {
        printf ("no %s were found\n", which == TABLE_kept ? "kept entries" : stats_table_info (which).word);
        return;
    }
    text_table_add (&table, which == TABLE_locks  ? S_HOLDING_TITLES "\t~>EXPIRES\t!STATE\t!>WAITERS\t~NEXT\n"
                            : which == TABLE_kept ? S_HOLDING_TITLES "\t~>EXPIRES\t>TTL\t>ROWS\n"
                                                  : "!TIME\t~TYPE\t" S_HOLDING_TITLES "\t!CAUSE\n");
    for (uint32_t at = 0; at < list->count; at++) {
        (which == TABLE_locks  ? s_add_lock
         : which == TABLE_kept ? s_add_kept
                               : s_add_lapse) (&table, list->rows[at]);
        text_table_end_row (&table);
    }
    text_table_print (&table, stdout);
}

static int
s_print_json (const cluster_rows_t *list, stats_table_id_t which, bool is_incomplete)
{
    stats_table_info_t info = stats_table_info (which);
    json_auto_t *rows = json_array ();
    for (uint32_t at = 0; at < list->count; at++)
        if (json_array_append_new (rows, activity_json_row (&info, list->rows[at], NULL)) != 0)
            return tool_print_json (NULL);
    return tool_print_json (json_pack ("{s:s, s:O, s:O, s:b}", "table", info.word, "nodes", list->members,
                                       "rows", rows, "more", is_incomplete));
}

static int
s_list (tool_t *tool, stats_table_id_t which)
{
    cluster_rows_t list;
    int code = cluster_rows_read (&list, tool, which), printed = EXIT_DONE;
    uint64_t omitted = 0;
    for (uint32_t at = 0; which == TABLE_lapses && at < list.count; at++)
        omitted += list.rows[at][CELL_lapses_omitted].number;
    s_select (tool, &list, which == TABLE_lapses);
    if (json_array_size (list.members) && tool->json)
        printed = s_print_json (&list, which, code != EXIT_DONE || omitted);
    else if (json_array_size (list.members))
        s_print_text (&list, which);
    fflush (stdout);
    if (omitted)
        tool_warn (tool, "%" PRIu64 " more lapses were not recorded, because too many happened at once",
                   omitted);
    cluster_rows_clear (&list);
    return code == EXIT_DONE ? printed : code;
}

//  ----------------------------------------------------------------------------------------------
//  Commands

#define S_SCOPE "The list covers all maps that you have access to, unless --map names one."

COMMAND (locks, HELP_LOCKS + 10, 0, 1, "[PREFIX]", "List locks with their holders and waiters",
         .uses_map = true, .selects_map = true,
         .details = "RENEWED is the time since the last renewal, and NEXT names the first waiters. " S_SCOPE,
         .examples = "locks\nlocks nightly --map jobs")
{
    return s_list (tool, TABLE_locks);
}

COMMAND (
    kept, HELP_LOCKS + 11, 0, 1, "[PREFIX]", "List kept entries with their owners", .uses_map = true,
    .selects_map = true,
    .details = "RENEWED is the time since the last renewal, and ROWS is the size of an owned table. " S_SCOPE,
    .examples = "kept worker/ --map services")
{
    return s_list (tool, TABLE_kept);
}

COMMAND (lapses, HELP_LOCKS + 12, 0, 1, "[PREFIX]", "List recently lost locks and kept entries, and why",
         .uses_map = true, .selects_map = true,
         .details = "AGE and RENEWED are measured at the time of the lapse. " S_SCOPE,
         .examples = "lapses worker/")
{
    return s_list (tool, TABLE_lapses);
}

COMMAND (
    revoke, HELP_LOCKS + 13, 1, 1, "KEY", "Release a lock by force when its current lease ends",
    .uses_map = true,
    .details = "The holder can no longer renew the lock. This needs the admin permission, and is logged.",
    .examples = "revoke nightly")
{
    zgrid_entry_t entry = { 0 };
    zgrid_bytes_t key = zgrid_str (tool->operands[0]);
    int status = zgrid_client_call (tool->client, "REVOKE", tool->map, &key, NULL, NULL, &entry);
    if (status == ZGRID_NOSUCHLOCK)
        return tool_report (tool, status, "nobody holds this lock; check its key and map with zgrid locks");
    json_auto_t *holder = status == ZGRID_OK && entry.has_value ? tree_to_json (entry.value) : NULL;
    if (!holder) // The reply to a retry can lack its value
        return tool_finish (tool, status);
    if (tool->json)
        return tool_print_json (json_incref (holder));
    const char *user = json_string_value (json_object_get (holder, "user"));
    const char *address = json_string_value (json_object_get (holder, "address"));
    terminal_printf (stdout, "revoked the lock of %s%s%s; it will be free in %lld s\n", user ? user : "",
                     user && *user ? "@" : "", address && *address ? address : "an unknown client",
                     (long long) (cluster_number (holder, "expires_ms") + 999) / 1000);
    return EXIT_DONE;
}
