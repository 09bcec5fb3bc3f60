//  check_visibility: statistics name keys only to viewers who may read their map.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"

#include "monitoring/statistics/visibility.h"
#include "protocol/wire.h"

#define S_SECRET "session:secret"

TEST_CASE ("visibility", .timeout = TEST_TIMEOUT);

static const user_rule_t s_rules[] = { { .rights = RIGHT_MONITOR },
                                       { RIGHT_READ, { (const uint8_t *) "open", 4 } },
                                       { RIGHT_LOCK, { (const uint8_t *) "jobs", 4 } } };
static const user_t s_monitor = { .rules = s_rules, .rules_count = 1 };
static const user_t s_reader = { .rules = s_rules, .rules_count = 3 };

//  Every text that an application can choose is `text`.
static void
s_add (stats_table_t *table, const char *map, const char *text, uint64_t number)
{
    stats_table_info_t info = stats_table_info (stats_table_which (table));
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = {};
    for (unsigned at = 0; at < info.columns_count; at++) {
        if (!visibility_is_public (&info.columns[at]))
            cells[at].bytes = bytes_str (strcmp (info.columns[at].name, "map") == 0 ? map : text);
        else if (info.columns[at].kind >= CELL_NUMBER)
            cells[at].number = number;
    }
    ck_assert (stats_table_add (table, cells));
}

static void
s_encode (stats_table_t *table, buf_t *out)
{
    wire_add_map (out, STATS_TABLE_PAIRS + 1);
    wire_add_named_text (out, "name", "member-one");
    stats_table_encode (table, out);
}

static bool
s_contains (const buf_t *text, const char *word)
{
    return memmem (text->data, text->size, word, strlen (word));
}

TEST (no_table_shows_the_keys_of_a_map_that_the_viewer_may_not_read)
{
    const user_t *const viewers[] = { nullptr, &s_monitor, &s_reader, &user_member };
    unsigned restricted = 0;
    for (stats_table_id_t which = 0; which < STATS_TABLES; which++) {
        if (!visibility_restricts (which))
            continue;
        restricted++;
        buf_t reply = BUF_INIT;
        stats_table_t *table = stats_table_new (which, 0);
        s_add (table, "closed", S_SECRET, 1);
        s_add (table, "open", "catalog", 2);
        s_encode (table, &reply);
        for (size_t at = 0; at < sizeof viewers / sizeof *viewers; at++) {
            buf_t shown = BUF_INIT;
            ck_assert (visibility_filter_reply (viewers[at], which, buf_bytes (&reply), &shown));
            ck_assert_int_eq (s_contains (&shown, S_SECRET), viewers[at] == &user_member);
            ck_assert (s_contains (&shown, "member-one"));
            if (which != TABLE_slow) // Its two rows have the same ID here
                ck_assert_int_eq (s_contains (&shown, "catalog"), at >= 2);
            buf_clear (&shown);
        }
        stats_table_destroy (&table);
        buf_clear (&reply);
    }
    ck_assert_uint_eq (restricted, 8);
}

TEST (hidden_queues_keep_their_own_numbers_when_tables_are_merged)
{
    buf_t reply = BUF_INIT;
    stats_table_t *member = stats_table_new (TABLE_queues, 0), *sum = stats_table_new (TABLE_queues, 0);
    visibility_restrict (member, &s_monitor);
    s_add (member, "closed", "first", 7);
    s_add (member, "closed", "second", 3);
    s_encode (member, &reply);
    ck_assert (stats_table_merge (sum, buf_bytes (&reply)));
    ck_assert_uint_eq (stats_table_settle (sum), 2);
    ck_assert (stats_table_row_is_hidden (TABLE_queues, stats_table_row (sum, 1)));
    ck_assert_uint_eq (stats_table_row (sum, 0)[CELL_queues_ready].number, 7);
    ck_assert_uint_eq (stats_table_row (sum, 1)[CELL_queues_ready].number, 3);
    stats_table_destroy (&member);
    stats_table_destroy (&sum);
    buf_clear (&reply);
}

TEST (hidden_keys_do_not_displace_visible_ones)
{
    stats_table_t *table = stats_table_new (TABLE_hot, 1);
    visibility_restrict (table, &s_reader);
    s_add (table, "closed", S_SECRET, 1000);
    s_add (table, "open", "catalog", 1);
    ck_assert_uint_eq (stats_table_settle (table), 1);
    ck_assert (bytes_is (stats_table_row (table, 0)[CELL_hot_key].bytes, "catalog"));
    stats_table_destroy (&table);
}

TEST (the_lock_permission_reveals_only_locks)
{
    ck_assert (visibility_of_map (&s_reader, bytes_str ("jobs"), true));
    ck_assert (!visibility_of_map (&s_reader, bytes_str ("jobs"), false));
    ck_assert (!visibility_of_map (&s_reader, bytes_str ("other"), true));
    ck_assert (!visibility_of_map (nullptr, bytes_str ("jobs"), true));
}

TEST (requests_without_a_map_need_admin)
{
    const user_rule_t all = { RIGHT_READ, bytes_str ("*") };
    ck_assert (!visibility_of_map (&(user_t) { .rules = &all, .rules_count = 1 }, bytes_str (""), false));
    ck_assert (visibility_of_map (&user_member, bytes_str (""), false));
}

TEST (a_malformed_reply_is_not_passed_on)
{
    buf_t shown = BUF_INIT;
    ck_assert (!visibility_filter_reply (&s_monitor, TABLE_hot, bytes_str (S_SECRET), &shown));
    ck_assert_uint_eq (shown.size, 0);
    buf_clear (&shown);
}
