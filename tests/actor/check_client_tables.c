//  check_client_tables: owned tables, claims, and followers of rows and whole commits, against a real node.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>

#include "one_node.h"

#define LONG_TTL_MS 3600000
#define MANY (ZGRID_UPDATE_ROWS_MAX + 1)

static char s_log[1024]; // The changes of each commit, such as "+key.field=value;"
static char s_endpoint[256];
static char s_fields[MANY][8];
static zgrid_row_t s_rows[MANY];

static void
s_setup (void)
{
    one_node_setup ();
    s_log[0] = 0;
    for (unsigned at = 0; at < MANY; at++) {
        (void) snprintf (s_fields[at], sizeof s_fields[at], "%u", at);
        s_rows[at] = (zgrid_row_t) { zgrid_str (s_fields[at]), zgrid_str (s_fields[at]), false };
    }
}

TEST_CASE ("tables", .setup = s_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static void
s_record (void *arg, const zgrid_table_change_t *changes, size_t count)
{
    static const char *const signs[] = {
        [ZGRID_TABLE_SET] = "+",  [ZGRID_TABLE_DEL] = "-",     [ZGRID_TABLE_SKIPPED] = "?",
        [ZGRID_TABLE_HASH] = "#", [ZGRID_TABLE_ROW_SET] = "+", [ZGRID_TABLE_ROW_DEL] = "-"
    };
    (void) arg;
    for (size_t at = 0; at < count; at++) {
        const zgrid_table_change_t *change = &changes[at];
        size_t used = strlen (s_log);
        (void) snprintf (s_log + used, sizeof s_log - used, "%s%s%s%s%s%s%s", signs[change->event],
                         (const char *) change->key.data, change->field.size ? "." : "",
                         (const char *) change->field.data, change->value.size ? "=" : "",
                         (const char *) change->value.data, at + 1 == count ? ";" : " ");
    }
}

static zgrid_table_t *
s_follow (zgrid_client_t *client, bool rows)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.rows = rows;
    options.on_commit = s_record;
    zgrid_table_t *table;
    ck_assert_int_eq (zgrid_table_new (&table, client, "m", &options), ZGRID_OK);
    ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_OK);
    return table;
}

static void
s_expect_commits (zgrid_table_t *table, const char *expected)
{
    ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_OK);
    ck_assert_str_eq (s_log, expected);
    s_log[0] = 0;
}

static zgrid_presence_t *
s_own (zgrid_client_t *client, uint32_t ttl_ms)
{
    zgrid_own_options_t options = ZGRID_OWN_OPTIONS_INIT;
    options.ttl_ms = ttl_ms;
    zgrid_presence_t *owned;
    ck_assert_int_eq (zgrid_presence_own (&owned, client, "m", zgrid_str ("w"), &options), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (owned, -1), ZGRID_OK);
    return owned;
}

static void
s_store (zgrid_presence_t *owned, int status)
{
    ck_assert_int_eq (status, ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (owned, -1), ZGRID_OK);
}

static int64_t
s_stored_rows (void)
{
    zgrid_bytes_t word = zgrid_str ("HLEN");
    zgrid_reply_t reply;
    ck_assert_int_eq (
        zgrid_client_command (one_node_clients[1], "m", zgrid_str ("w"), &word, 1, NULL, &reply), ZGRID_OK);
    return reply.integer;
}

static void
s_restart_node (const char *setting, const char *value)
{
    (void) snprintf (s_endpoint, sizeof s_endpoint, "%s", zgrid_node_endpoint (one_node));
    one_node_teardown ();
    one_node_start (s_endpoint, setting, value);
    one_node_clients[1] = one_node_connect ();
}

static void
s_count_row (void *count, zgrid_bytes_t field, zgrid_bytes_t value)
{
    *(size_t *) count += strcmp (field.data, value.data) == 0;
}

TEST_LOOP (an_owner_reads_its_rows_locally_and_checks_the_limits, 0, 2)
{
    char value[4];
    size_t size = 3, count = 0;
    zgrid_presence_t *owned = s_own (one_node_clients[_i], LONG_TTL_MS);
    ck_assert_int_eq (zgrid_presence_update (owned, s_rows, MANY), ZGRID_TOOBIG);
    ck_assert_int_eq (zgrid_presence_update (owned, NULL, 1), ZGRID_MALFORMED);
    ck_assert_int_eq (zgrid_presence_set (owned, zgrid_str ("value")), ZGRID_WRONGTYPE);
    ck_assert_uint_eq (zgrid_presence_size (owned), 0);
    s_store (owned, zgrid_presence_load (owned, s_rows, MANY));
    ck_assert_int_eq (s_stored_rows (), MANY);
    s_rows[7].remove = true;
    s_store (owned, zgrid_presence_update (owned, s_rows, ZGRID_UPDATE_ROWS_MAX));
    ck_assert_int_eq (s_stored_rows (), MANY - 1);
    ck_assert_int_eq (zgrid_presence_row (owned, zgrid_str ("7"), value, &size), ZGRID_NOTFOUND);
    ck_assert_int_eq (zgrid_presence_row (owned, zgrid_str ("1234"), value, &size), ZGRID_TOOBIG);
    ck_assert_int_eq (zgrid_presence_row (owned, zgrid_str ("1234"), value, &size), ZGRID_OK);
    one_node_expect_bytes ((zgrid_bytes_t) { value, size }, "1234");
    ck_assert_int_eq (zgrid_presence_each (owned, s_count_row, &count), ZGRID_OK);
    ck_assert (count == MANY - 1 && zgrid_presence_size (owned) == count);
    s_store (owned, zgrid_presence_clear (owned));
    ck_assert_int_eq (s_stored_rows (), 0);
    ck_assert_int_eq (zgrid_client_exists (one_node_clients[1], "m", zgrid_str ("w")), ZGRID_OK);
    zgrid_presence_destroy (&owned);
    ck_assert_int_eq (zgrid_client_exists (one_node_clients[1], "m", zgrid_str ("w")), ZGRID_NOTFOUND);
}

TEST (a_dismissed_owner_cannot_write)
{
    zgrid_presence_t *owned = s_own (one_node_clients[0], LONG_TTL_MS);
    ck_assert_int_eq (zgrid_client_del (one_node_clients[1], "m", zgrid_str ("w"), NULL, NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_update (owned, s_rows, 1), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (owned, -1), ZGRID_REPLACED);
    ck_assert_int_eq (zgrid_presence_load (owned, s_rows, MANY), ZGRID_REPLACED);
    ck_assert_int_eq (s_stored_rows (), 0);
    zgrid_presence_destroy (&owned);
}

TEST (an_owner_puts_its_rows_back_after_a_restart)
{
    zgrid_client_t *client = one_node_connect ();
    zgrid_presence_t *owned = s_own (client, 3000);
    s_store (owned, zgrid_presence_load (owned, s_rows, 2500));
    s_restart_node (NULL, NULL);
    s_store (owned, zgrid_presence_update (owned, s_rows + 2500, 1));
    ck_assert_int_eq (s_stored_rows (), 2501);
    zgrid_presence_destroy (&owned);
    zgrid_client_destroy (&client);
}

TEST (a_low_limit_splits_an_update_and_drops_only_a_row_that_cannot_fit)
{
    static const char large[100000];
    s_restart_node ("limits.value_max", "65536");
    zgrid_presence_t *owned = s_own (one_node_clients[1], LONG_TTL_MS);
    for (size_t at = 0; at < 20; at++)
        s_rows[at].value = (zgrid_bytes_t) { large, at == 19 ? sizeof large : 10000 };
    ck_assert_int_eq (zgrid_presence_update (owned, s_rows, 20), ZGRID_OK);
    ck_assert_int_eq (zgrid_presence_wait (owned, -1), ZGRID_TOOBIG);
    s_store (owned, zgrid_presence_update (owned, s_rows + 20, 1));
    ck_assert (s_stored_rows () == 20 && zgrid_presence_size (owned) == 20);
    zgrid_presence_destroy (&owned);
}

TEST (an_owner_of_a_full_node_stays_up_and_can_free_memory)
{
    static const char large[10000];
    s_restart_node ("memory.limit", "33554432");
    zgrid_client_set_quiet (one_node_clients[1], true);
    zgrid_presence_t *owned = s_own (one_node_clients[1], LONG_TTL_MS);
    struct pollfd item = { zgrid_presence_fd (owned), POLLIN, 0 };
    for (size_t at = 0; at < MANY; at++)
        s_rows[at].value = (zgrid_bytes_t) { large, sizeof large };
    ck_assert_int_eq (zgrid_presence_load (owned, s_rows, 5000), ZGRID_OK);
    while (zgrid_presence_state (owned) == ZGRID_PRESENCE_UP && !zgrid_presence_error (owned, NULL, 0))
        (void) poll (&item, 1, -1);
    ck_assert_int_eq (zgrid_presence_state (owned), ZGRID_PRESENCE_UP);
    for (size_t at = 0; at < MANY; at++)
        s_rows[at].remove = true;
    s_store (owned, zgrid_presence_update (owned, s_rows + 1, 4999));
    ck_assert_int_eq (s_stored_rows (), 1);
    zgrid_presence_destroy (&owned);
}

static int
s_write_fenced (zgrid_transaction_t *transaction, void *claim)
{
    (void) zgrid_transaction_require_lock (transaction, zgrid_presence_fence (claim));
    return zgrid_transaction_put_int (transaction, "m", "result", 1);
}

TEST (claims_take_the_first_free_key_and_fence_transactions)
{
    zgrid_client_t *client = one_node_clients[1];
    zgrid_bytes_t keys[] = { zgrid_str ("0"), zgrid_str ("1") };
    zgrid_presence_t *claims[3];
    for (int at = 0; at < 3; at++) {
        ck_assert_int_eq (zgrid_presence_claim (&claims[at], client, "m", keys, 2, keys[0], LONG_TTL_MS),
                          ZGRID_OK);
        ck_assert_int_eq (zgrid_presence_wait (claims[at], -1), at < 2 ? ZGRID_OK : ZGRID_EXISTS);
    }
    one_node_expect_bytes (zgrid_presence_key (claims[0]), "0");
    one_node_expect_bytes (zgrid_presence_key (claims[1]), "1");
    ck_assert (zgrid_presence_token (claims[1]) && !zgrid_presence_token (claims[2]));
    ck_assert_int_eq (zgrid_presence_clear (claims[0]), ZGRID_WRONGTYPE);
    ck_assert_int_eq (zgrid_client_del (client, "m", keys[0], NULL, NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_transact (client, s_write_fenced, claims[0], 0), ZGRID_FENCED);
    ck_assert_int_eq (zgrid_client_transact (client, s_write_fenced, claims[1], 0), ZGRID_OK);
    for (int at = 0; at < 3; at++)
        zgrid_presence_destroy (&claims[at]);
    ck_assert_int_eq (zgrid_presence_claim (claims, client, "m", keys, 0, keys[0], 0), ZGRID_MALFORMED);
}

TEST_LOOP (a_table_has_an_earlier_write_after_sync, 0, 2)
{
    zgrid_table_t *table = s_follow (one_node_clients[_i], false);
    for (unsigned at = 0; at < 50; at++) {
        zgrid_bytes_t value;
        ck_assert_int_eq (
            zgrid_client_put_str (one_node_clients[1 - _i], "m", s_fields[at % 7], s_fields[at]), ZGRID_OK);
        ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_OK);
        ck_assert (zgrid_table_get (table, zgrid_str (s_fields[at % 7]), &value));
        one_node_expect_bytes (value, s_fields[at]);
    }
    zgrid_table_destroy (&table);
}

TEST (options_beyond_the_size_of_the_struct_are_ignored)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.size = offsetof (zgrid_table_options_t, on_commit);
    options.on_commit = s_record;
    zgrid_table_t *table;
    ck_assert_int_eq (zgrid_client_put_str (one_node_clients[1], "m", "a", "1"), ZGRID_OK);
    ck_assert_int_eq (zgrid_table_new (&table, one_node_clients[1], "m", &options), ZGRID_OK);
    s_expect_commits (table, "");
    ck_assert_uint_eq (zgrid_table_size (table), 1);
    zgrid_table_destroy (&table);
}

static int
s_write_all (zgrid_transaction_t *transaction, void *round)
{
    for (int at = 0; at < 8; at++)
        (void) zgrid_transaction_put_int (transaction, "m", s_fields[at], *(int *) round);
    return ZGRID_OK;
}

static void
s_expect_all_equal (void *table_p, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    for (int at = 0; event == ZGRID_TABLE_SET && at < 8; at++) {
        ck_assert (zgrid_table_get (*(zgrid_table_t **) table_p, zgrid_str (s_fields[at]), &key));
        one_node_expect_bytes (key, value.data);
    }
}

TEST (a_callback_never_sees_part_of_a_transaction)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    zgrid_table_t *table;
    zgrid_bytes_t value;
    options.on_change = s_expect_all_equal;
    options.arg = &table;
    ck_assert_int_eq (zgrid_table_new (&table, one_node_clients[1], "m", &options), ZGRID_OK);
    ck_assert_int_eq (zgrid_table_wait_synced (table, -1), ZGRID_OK);
    for (int round = 0; round < 100; round++)
        ck_assert_int_eq (zgrid_client_transact (one_node_clients[1], s_write_all, &round, 0), ZGRID_OK);
    ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_OK);
    ck_assert (zgrid_table_get (table, zgrid_str ("7"), &value));
    one_node_expect_bytes (value, "99");
    zgrid_table_destroy (&table);
}

static void
s_count_event (void *count, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    if (event == ZGRID_TABLE_ROW_SET)
        s_count_row (count, key, value);
}

TEST_LOOP (a_follower_sees_rows_and_loses_an_owner_in_one_change, 0, 2)
{
    zgrid_table_hash_t hash;
    zgrid_bytes_t key = zgrid_str ("w"), value;
    size_t count = 0;
    zgrid_table_t *table = s_follow (one_node_clients[_i], true);
    zgrid_presence_t *owned = s_own (one_node_clients[1], LONG_TTL_MS);
    s_expect_commits (table, "#w;");
    s_store (owned, zgrid_presence_update (owned, s_rows, 1));
    s_expect_commits (table, "+w.0=0;");
    s_store (owned, zgrid_presence_clear (owned));
    s_expect_commits (table, "-w.0;");
    s_store (owned, zgrid_presence_load (owned, s_rows, 2500));
    ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_OK);
    ck_assert (zgrid_table_hash (table, key, &hash) && hash.count == 2500 && hash.owned && !hash.loading);
    ck_assert (zgrid_table_row (table, key, zgrid_str ("2499"), &value));
    one_node_expect_bytes (value, "2499");
    zgrid_table_each_row (table, key, s_count_event, &count);
    ck_assert (count == 2500 && zgrid_table_size (table) == 1 && !zgrid_table_get (table, key, NULL));
    s_log[0] = 0;
    zgrid_presence_destroy (&owned);
    s_expect_commits (table, "-w;");
    zgrid_table_destroy (&table);
}

TEST (rows_count_only_toward_the_limit_of_bytes)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.rows = true;
    options.max_entries = 1;
    options.max_bytes = 100;
    zgrid_table_t *table;
    zgrid_table_hash_t hash;
    zgrid_presence_t *owned = s_own (one_node_clients[1], LONG_TTL_MS);
    s_store (owned, zgrid_presence_update (owned, s_rows, 10));
    ck_assert_int_eq (zgrid_table_new (&table, one_node_clients[1], "m", &options), ZGRID_OK);
    ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_OK);
    s_store (owned, zgrid_presence_update (owned, s_rows + 10, 24));
    ck_assert_int_eq (zgrid_table_sync (table, -1), ZGRID_TOOBIG);
    ck_assert (zgrid_table_hash (table, zgrid_str ("w"), &hash) && hash.count == 10);
    zgrid_table_destroy (&table);
    zgrid_presence_destroy (&owned);
}
