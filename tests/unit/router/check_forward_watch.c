//  check_forward_watch: CHANGES from the router to the store, on a standalone node with and without a disk.
//  SPDX-License-Identifier: MPL-2.0
#include "router/watch_monitor.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"
#include "lib/watch_rig.h"

static void
s_open (const char *key, option_set_t flags)
{
    ck_assert_int_eq (s_ask_in ("m", key, NULL, (options_t) { .given = flags }), ZGRID_OK);
}

static int
s_next (uint64_t wait, uint64_t count)
{
    return s_ask_in ("m", NULL, s_got.cursor,
                     (options_t) { .given = OPT_wait | OPT_count, .wait = wait, .count = count });
}

static void
s_expect (const char *changes)
{
    ck_assert_int_eq (s_next (0, 100), ZGRID_OK);
    ck_assert_str_eq (s_got.changes, changes);
}

static void
s_put (const char *key, const char *value)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, key, value, "").status, ZGRID_OK);
}

static void
s_put_many (const char *prefix, unsigned count)
{
    char key[32];
    for (unsigned at = 0; at < count; at++) {
        snprintf (key, sizeof key, "%s%u", prefix, at);
        s_put (key, "v");
    }
}

//  Writes two keys in one log entry.
static void
s_put_both (const char *first, const char *second, const char *text)
{
    const bytes_t keys[] = { bytes_str (first), bytes_str (second) };
    value_t value = value_bytes (bytes_str (text));
    buf_t records = BUF_INIT, body = BUF_INIT;
    wire_add_array (&records, 2);
    wire_add_array (&records, 0);
    wire_add_array (&records, 2);
    for (unsigned at = 0; at < 2; at++)
        wire_request (&records, at + 1, OP_PUT, bytes_str ("m"), &keys[at], &value, NULL);
    value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&records) };
    wire_begin (&body);
    wire_request (&body, 1, OP_EXEC, bytes_str ("m"), &keys[0], &value, NULL);
    s_execute (0, buf_bytes (&body));
    buf_reset (&s_replies);
    buf_clear (&records);
    buf_clear (&body);
}

TEST_CASE ("watch", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (elements_are_reported_only_on_request)
{
    char cursor[sizeof s_got.cursor];
    s_open (NULL, OPT_elements);
    memcpy (cursor, s_got.cursor, sizeof cursor);
    rig_command (&s_rig, "SADD k a b");
    rig_command (&s_rig, "SPOP k");
    s_expect ("collection k=set collection k=set");
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor, (options_t) { .given = OPT_elements }), ZGRID_OK);
    ck_assert_str_eq (s_got.changes, "elements k elements k");
}

TEST (every_kind_of_change_is_delivered)
{
    s_put ("k", "old");
    s_open ("k", 0);
    s_put ("k2", "other");
    rig_do (&s_rig, OP_APPEND, "k", "er", "");
    rig_do (&s_rig, OP_PEXPIRE, "k", "50", "");
    s_expect ("put k=older put k=older");
    ck_assert_int_eq (s_got.ttl, 50);
    s_run (6000);
    s_put ("k", "1");
    rig_do (&s_rig, OP_DEL, "k", NULL, "");
    rig_do (&s_rig, OP_DEL, "k", NULL, "");
    s_put ("k", "2");
    rig_do (&s_rig, OP_DESTROY, NULL, NULL, "");
    s_expect ("expire k put k=1 delete k put k=2 delete k");
    ck_assert_int_eq (s_got.ttl, -1);
}

TEST (evictions_are_delivered)
{
    s_stop ();
    s_config.entries_limit = 1;
    s_config.policy = MAP_POLICY_LRU;
    s_start (bytes_of (NULL, 0), false);
    s_put ("k", "1");
    s_open ("k", 0);
    s_put_many ("other", 5);
    s_expect ("evict k");
}

TEST (a_waiting_request_wakes_only_for_its_prefix_and_is_not_resent)
{
    s_open ("eu:", OPT_prefix);
    ck_assert_int_eq (s_next (60000, 10), -1);
    uint64_t sent = forward_stats (s_forward)->sent;
    s_put_many ("us:", 1000); // Several times the limit of the history
    s_put ("eu", "too short");
    s_run (3000);
    sent++; // The cursor is refreshed once
    ck_assert (s_got.count == 0 && forward_stats (s_forward)->sent == sent
               && rig_stats (&s_rig).watch_polls == 1);
    s_put ("eu:1", "x");
    s_run (0);
    ck_assert_str_eq (s_got.changes, "put eu:1=x");
    s_expect ("");
}

TEST (a_slow_reply_is_fetched_once_and_the_watch_is_not_called_current_meanwhile)
{
    s_open ("k", 0);
    ck_assert_int_eq (s_next (2500, 10), -1);
    unsigned polls = s_polls;
    s_transfer_until = s_rig.moment.now + 20000;
    s_put ("k", "large");
    s_run (19000);
    ck_assert (s_got.count == 0 && s_polls == polls);
    s_run (1000);
    ck_assert_str_eq (s_got.changes, "put k=large");
}

TEST (checkpoints_bring_a_fresh_cursor_when_other_keys_fill_the_history)
{
    const options_t options = { .given = OPT_wait | OPT_checkpoints, .wait = 60000 };
    s_open ("eu:", OPT_prefix);
    ck_assert_int_eq (s_ask_in ("m", NULL, s_got.cursor, options), -1);
    s_run (10000);
    ck_assert_uint_eq (s_got.count, 0);
    s_put_many ("us:", 1000);
    s_run (200);
    ck_assert (s_got.count == 1 && s_got.status == ZGRID_OK && !s_got.changes[0]);
    s_run (10000); // The router forgets the watcher
    s_expect ("");
}

TEST (the_end_of_a_wait_brings_a_fresh_cursor)
{
    s_open ("eu:", OPT_prefix);
    ck_assert_int_eq (s_next (5000, 10), -1);
    s_put_many ("us:", 1000);
    s_run (5000);
    ck_assert (s_got.count == 1 && s_got.status == ZGRID_OK && !s_got.more);
    s_run (10000); // The router forgets the watcher
    ck_assert (forward_stats (s_forward)->watchers == 0 && rig_stats (&s_rig).watch_polls == 0);
    s_expect ("");
}

TEST (a_mark_resumes_inside_a_log_entry)
{
    s_put ("{t}a", "1");
    s_open (NULL, 0);
    rig_do (&s_rig, OP_RENAME, "{t}a", "{t}b", "");
    s_expect ("put {t}b=1 delete {t}a");
    ck_assert_int_eq (s_ask_in ("m", NULL, s_got.after_first, (options_t) { 0 }), ZGRID_OK);
    ck_assert_str_eq (s_got.changes, "delete {t}a");
}

TEST (a_snapshot_resumes_after_any_entry_and_omits_changed_keys)
{
    bool seen[200] = { false };
    unsigned count = 0;
    s_put_many ("k", 200);
    s_open (NULL, OPT_snapshot);
    s_put ("k7", "new");
    for (s_next (0, 5); s_got.changes[0] && !strstr (s_got.changes, "new"); count++) {
        size_t key = strtoul (s_got.changes + strlen ("put k"), NULL, 10);
        ck_assert (key != 7 && !seen[key]);
        seen[key] = true;
        ck_assert_int_eq (
            s_ask_in ("m", NULL, s_got.after_first, (options_t) { .given = OPT_count, .count = 5 }),
            ZGRID_OK);
    }
    ck_assert_uint_eq (count, 199);
}

TEST (a_snapshot_is_incomplete_without_the_keys_that_changed_during_it)
{
    s_put ("{t}a", "old");
    s_put ("{t}b", "old");
    s_open (NULL, OPT_snapshot);
    s_put_both ("{t}a", "{t}b", "new");
    unsigned count = 0;
    while (s_got.snapshot) {
        ck_assert_int_eq (s_next (5000, 1), ZGRID_OK);
        count += strstr (s_got.changes, "=new") != NULL;
    }
    ck_assert_uint_eq (count, 2);
}

//  A program that blocks for the next change while the snapshot is incomplete would hang otherwise.
TEST_LOOP (changes_of_other_keys_do_not_extend_a_snapshot, 0, 2)
{
    s_put ("{t}a", "v");
    s_open ("{t}a", OPT_snapshot | (_i ? OPT_prefix : 0));
    s_put ("{t}b", "v");
    s_expect ("put {t}a=v");
    ck_assert (!s_got.snapshot);
}

//  There are too many changes to search. In the second case, the router forgets the watcher between requests.
TEST_LOOP (changes_of_other_keys_do_not_delay_the_end_of_a_snapshot, 0, 2)
{
    s_stop ();
    s_config.history_bytes = 1 << 20;
    s_start (bytes_of (NULL, 0), false);
    s_open ("{t}a", OPT_snapshot);
    s_put_many ("{t}b", 2000);
    ck_assert (s_next (5000, 10) == ZGRID_OK && s_got.snapshot);
    while (s_got.snapshot) {
        s_run (_i ? 6000 : 0);
        ck_assert_int_eq (s_next (5000, 10), ZGRID_OK);
    }
    ck_assert (!s_got.more && !s_got.changes[0]);
}

TEST_LOOP (the_end_of_a_snapshot_does_not_hide_a_later_write, 2, 8)
{
    char first[16];
    s_put_many ("k", (unsigned) _i);
    s_open (NULL, OPT_snapshot);
    s_next (0, 1);
    ck_assert_int_eq (sscanf (s_got.changes, "put %15[^=]", first), 1);
    s_put (first, "new");
    while (!strstr (s_got.changes, "=new")) {
        ck_assert_int_eq (s_next (0, 1), ZGRID_OK);
        ck_assert (s_got.changes[0] || s_got.more);
    }
}

TEST (the_snapshot_of_a_missing_key_ends_at_once)
{
    s_open ("k", OPT_snapshot);
    ck_assert (s_got.snapshot);
    ck_assert_int_eq (s_next (5000, 10), ZGRID_OK);
    ck_assert (!s_got.snapshot && !s_got.more && !s_got.changes[0]);
}

TEST_LOOP (a_gap_in_the_history_expires_the_cursor, 0, 2)
{
    if (_i)
        s_put_many ("k", 1000);
    s_open (NULL, 0);
    if (_i) {
        ck_assert_int_eq (s_next (5000, 10), -1);
        rig_do (&s_rig, OP_DESTROY, NULL, NULL, "");
        s_run (0);
    } else {
        s_put_many ("k", 1000);
        s_next (5000, 10);
    }
    ck_assert_uint_eq (s_got.status, ZGRID_CURSOR_EXPIRED);
}

TEST (bad_requests_name_their_cause)
{
    char cursor[sizeof s_got.cursor];
    s_open ("a", OPT_prefix);
    memcpy (cursor, s_got.cursor, sizeof cursor);
    const options_t none = { 0 };
    ck_assert_int_eq (s_ask_in ("m", "a", cursor, (options_t) { .given = OPT_prefix }), ZGRID_OK);
    ck_assert_int_eq (s_ask_in ("m", "a", cursor, none), ZGRID_MALFORMED);
    ck_assert_int_eq (s_ask_in ("n", NULL, cursor, none), ZGRID_MALFORMED);
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor + 1, none), ZGRID_MALFORMED);
    ck_assert_int_eq (s_ask_in ("", NULL, NULL, none), ZGRID_MALFORMED);
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor, (options_t) { .given = OPT_count }), ZGRID_MALFORMED);
    ck_assert_uint_eq (rig_do (&s_rig, OP_POLL, NULL, "garbage", "partition=0 count=1").status,
                       ZGRID_MALFORMED);
    s_view->cluster++;
    s_publish_view ();
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor, none), ZGRID_CLUSTER_MISMATCH);
}

TEST (at_the_limit_only_an_unused_map_gives_way)
{
    const options_t none = { 0 };
    const char *const maps[] = { "a", "b", "c", "m" };
    for (size_t at = 0; at < 4; at++)
        ck_assert_int_eq (s_ask_in (maps[at], NULL, NULL, none), ZGRID_OK);
    char cursor[sizeof s_got.cursor];
    memcpy (cursor, s_got.cursor, sizeof cursor);
    ck_assert_int_eq (s_ask_in ("e", NULL, NULL, none), ZGRID_TOOBIG);
    rig_pass (&s_rig, 600000);
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor, none), ZGRID_OK);
    for (size_t at = 0; at < 4; at++)
        ck_assert_int_eq (s_ask_in ((char[]) { (char) ('e' + at), 0 }, NULL, NULL, none),
                          at < 3 ? ZGRID_OK : ZGRID_TOOBIG);
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor, none), ZGRID_OK);
}

static bool
s_is_never_connected (void *arg, bytes_t route)
{
    (void) arg, (void) route;
    return false;
}

TEST_LOOP (a_wait_ends_with_its_connection_or_the_node, 0, 2)
{
    s_open (NULL, 0);
    ck_assert_int_eq (s_next (60000, 10), -1);
    if (_i)
        forward_dismiss (s_forward, s_rig.moment.now);
    else
        forward_abandon_waits (s_forward, s_is_never_connected, NULL, s_rig.moment.now);
    ck_assert (s_got.status == ZGRID_UNAVAILABLE && forward_count (s_forward) == 0);
    s_run (4000);
    ck_assert (forward_stats (s_forward)->watchers == 0 && rig_stats (&s_rig).watch_polls == 0);
}

//  ------------------------------------------------------------------------------------------------
//  Restarts

static void
s_restart (size_t lost_from, bool accepts_loss)
{
    s_run (0);
    s_stop ();
    s_journal.size = lost_from < s_journal.size ? lost_from : s_journal.size;
    s_config.durable = DURABLE_LATER;
    s_start (buf_bytes (&s_journal), accepts_loss);
}

//  Replaces the log by snapshots, but keeps its records from an offset on.
static void
s_checkpoint (size_t kept_from)
{
    buf_t disk = BUF_INIT;
    s_run (0);
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++) {
        ck_assert (storage_cut (s_rig.storage[0], partition));
        while (storage_cut_next (s_rig.storage[0], &disk, s_rig.moment.now))
            continue;
    }
    buf_add (&disk, s_journal.data + kept_from, s_journal.size - kept_from);
    buf_clear (&s_journal);
    s_journal = disk;
}

TEST_LOOP (a_cursor_survives_restarts, 0, 3)
{
    s_restart (0, false);
    s_open ("k", 0);
    s_run (0);
    size_t opened = s_journal.size;
    s_put ("k", "1");
    s_run (0);
    if (_i) // In the last case, the snapshot and the log both have the first change
        s_checkpoint (_i == 1 ? s_journal.size : opened);
    s_put ("k", "2");
    s_restart (SIZE_MAX, false);
    s_put ("k", "3");
    s_restart (SIZE_MAX, false);
    s_expect ("put k=1 put k=2 put k=3");
}

TEST_LOOP (a_cursor_expires_if_a_write_that_it_has_seen_is_lost, 0, 2)
{
    s_restart (0, false);
    s_put ("a", "old");
    s_put ("b", "old");
    s_open (NULL, _i ? OPT_snapshot : 0);
    size_t synced = s_journal.size;
    s_put ("a", "lost"); // The snapshot omits this key
    s_expect (_i ? "put b=old" : "put a=lost");
    s_restart (synced, false);
    s_put ("a", "later");
    ck_assert_int_eq (s_next (0, 10), ZGRID_CURSOR_EXPIRED);
}

TEST (an_accepted_loss_expires_all_cursors_for_good)
{
    s_restart (0, false);
    s_open (NULL, 0);
    s_restart (SIZE_MAX, true);
    ck_assert_int_eq (s_next (0, 10), ZGRID_CURSOR_EXPIRED);
    s_restart (SIZE_MAX, false);
    ck_assert_int_eq (s_next (0, 10), ZGRID_CURSOR_EXPIRED);
}

TEST (a_restore_wakes_and_expires_a_waiting_watcher)
{
    s_open (NULL, 0);
    ck_assert_int_eq (s_next (60000, 10), -1);
    s_view->restored = 5;
    for (uint32_t partition = 0; partition < S_PARTITIONS; partition++)
        s_view->parts[partition].epoch = 5;
    s_publish_view ();
    s_run (0);
    ck_assert_uint_eq (s_got.status, ZGRID_CURSOR_EXPIRED);
}

//  ------------------------------------------------------------------------------------------------
//  What a watch costs

//  Lets time pass in one step, and then runs the housekeeping.
static void
s_skip_time (uint64_t milliseconds)
{
    s_rig.moment.now += milliseconds;
    storage_tick (s_rig.storage[0], s_rig.moment.now);
    s_run (20);
}

TEST_LOOP (watchers_get_whole_values_although_only_edits_are_logged, 0, 2)
{
    char value[501] = { 0 }, expected[sizeof s_got.changes];
    s_restart (0, false);
    s_put ("k", memset (value, 'a', 500));
    s_open ("k", 0);
    size_t before = s_journal.size;
    RIG_EXPECT (&s_rig, "0", "SETBIT k 6 1");
    ck_assert_uint_eq (rig_do (&s_rig, OP_PEXPIRE, "k", "90000", "").status, ZGRID_OK);
    RIG_EXPECT (&s_rig, "0", "SETBIT k 5 1");
    s_run (0);
    ck_assert_uint_lt (s_journal.size - before, 300);
    if (_i)
        s_restart (SIZE_MAX, false);
    snprintf (expected, sizeof expected, "put k=c%s put k=c%s put k=g%s", value + 1, value + 1, value + 1);
    s_expect (expected);
    ck_assert_int_gt (s_got.ttl, 80000);
}

TEST (a_history_ends_once_it_has_outrun_its_cursors)
{
    char cursor[sizeof s_got.cursor];
    s_restart (0, false);
    s_open (NULL, 0);
    memcpy (cursor, s_got.cursor, sizeof cursor);
    for (int round = 0; round < 2; round++) {
        s_put_many ("k", 2000);
        s_skip_time (10000);
    }
    ck_assert (rig_stats (&s_rig).histories == 0 && rig_stats (&s_rig).history_bytes == 0);
    s_restart (SIZE_MAX, false);
    ck_assert_uint_eq (rig_stats (&s_rig).histories, 0);
    s_open (NULL, 0);
    ck_assert_int_eq (s_ask_in ("m", NULL, cursor, (options_t) { 0 }), ZGRID_CURSOR_EXPIRED);
}

TEST (a_finding_comes_before_the_limit_of_watched_maps)
{
    s_config.maps_max = 10;
    s_restart (0, false);
    const alarm_t *alarm = &s_rig.storage[0]->alarms.list[FINDING_NEAR_LIMIT - ALARM_FIRST];
    for (char map[] = "1"; map[0] <= '8'; map[0]++) {
        ck_assert_uint_eq (alarm->count, 0);
        ck_assert_int_eq (s_ask_in (map, NULL, NULL, (options_t) { 0 }), ZGRID_OK);
        s_skip_time (10000);
    }
    ck_assert (alarm->number == 8 && alarm->limit == 10);
    ck_assert_ptr_nonnull (strstr (alarm->map, "watched maps"));
}

TEST (a_parked_poll_keeps_a_history_that_has_outrun_its_cursor)
{
    s_open ("quiet", OPT_prefix);
    ck_assert_int_eq (s_next (60000, 10), -1);
    s_put_many ("k", 1000);
    storage_tick (s_rig.storage[0], s_rig.moment.now += 3000);
    s_skip_time (1001);
    s_put ("quiet", "1");
    s_run (20);
    ck_assert_str_eq (s_got.changes, "put quiet=1");
}

TEST (an_idle_cursor_of_a_small_map_stays_valid_for_a_year)
{
    s_config.history_bytes = 1000; // So little that the sweep looks for abandoned maps
    s_restart (0, false);
    s_open (NULL, 0);
    s_put ("k", "1");
    for (int month = 0; month < 12; month++) {
        s_restart (SIZE_MAX, false);
        s_run (0);
        s_skip_time (5 * HISTORY_ABANDONED_MS);
    }
    s_expect ("put k=1");
}

TEST (the_cursor_of_an_emptied_map_stays_valid_while_all_histories_fit_into_the_limit)
{
    s_config.history_bytes = S_PARTITIONS * sizeof (map_history_t);
    s_restart (0, false);
    s_put ("k", "1");
    s_open (NULL, 0);
    rig_do (&s_rig, OP_DEL, "k", NULL, "");
    for (int week = 0; week < 53; week++)
        s_skip_time (HISTORY_ABANDONED_MS);
    s_expect ("delete k");
}

TEST_LOOP (among_too_many_the_history_of_an_empty_map_ends_a_week_after_its_last_use, 0, 2)
{
    s_config.history_bytes = 1000;
    s_restart (0, false);
    const uint64_t most_of_a_week = HISTORY_ABANDONED_MS / 7 * 6;
    s_put ("k", "1");
    s_open (NULL, 0);
    s_skip_time (most_of_a_week);
    rig_do (&s_rig, _i ? OP_DESTROY : OP_DEL, _i ? NULL : "k", NULL, "");
    s_skip_time (most_of_a_week);
    s_expect ("delete k");
    s_skip_time (most_of_a_week);
    ck_assert_uint_eq (rig_stats (&s_rig).histories, S_PARTITIONS);
    s_skip_time (most_of_a_week);
    ck_assert_uint_eq (rig_stats (&s_rig).histories, 0);
    ck_assert_int_eq (s_next (0, 10), ZGRID_CURSOR_EXPIRED);
}

//  ------------------------------------------------------------------------------------------------
//  Lost permissions and lost quorums

//  A permission_fn that rejects the map named by `arg`.
static bool
s_may (void *arg, bytes_t route, uint32_t rights, bytes_t name, denial_t *denial)
{
    (void) route, (void) rights;
    *denial = (denial_t) { .status = ZGRID_DENIED, .text = "no longer" };
    return !bytes_is (name, arg);
}

TEST_LOOP (a_waiting_watch_ends_with_its_permission_at_the_router_and_at_the_storage, 0, 2)
{
    char other[] = "other", watched[] = "m";
    s_open (NULL, 0);
    ck_assert_int_eq (s_next (60000, 100), -1);
    for (int round = 0; round < 2; round++) {
        ck_assert_uint_eq (s_got.count, 0);
        if (_i)
            parking_check_permissions (s_rig.storage[0], s_may, round ? watched : other, s_rig.moment.now);
        else
            forward_check_permissions (s_forward, s_may, round ? watched : other, s_rig.moment.now);
        s_run (100);
    }
    ck_assert_uint_eq (s_got.status, ZGRID_DENIED);
}

TEST (an_isolated_member_soon_fails_a_watch_that_cannot_reach_its_primaries)
{
    s_open (NULL, 0);
    ck_assert_int_eq (s_next (60000, 100), -1);
    forward_set_isolated (s_forward, true, s_rig.moment.now);
    s_run (2000);
    s_put ("a", "1");
    s_run (50);
    ck_assert_str_eq (s_got.changes, "put a=1");
    forward_set_isolated (s_forward, false, s_rig.moment.now);
    ck_assert_int_eq (s_next (60000, 100), -1);
    s_rig.storage[0]->cluster.alone = false;
    lease_set (&s_lease, 0, 0);
    forward_set_isolated (s_forward, true, s_rig.moment.now);
    s_run (600);
    ck_assert_uint_eq (s_got.status, ZGRID_UNAVAILABLE);
}

//  ------------------------------------------------------------------------------------------------
//  Lag

static struct {
    unsigned rows;
    char state[20];
    uint64_t lag_ms, changes, expiry;
} s_lag;

static bool
s_is_connected (void *arg, bytes_t route)
{
    (void) route;
    return *(const bool *) arg;
}

static void
s_describe_nobody (void *arg, bytes_t route, cell_t *cells)
{
    (void) arg, (void) route, (void) cells;
}

//  Lets time pass, runs a round of measurements, and reads the table's first row. Returns its state.
static const char *
s_measure (uint64_t milliseconds, bool is_connected)
{
    s_run (milliseconds);
    watch_monitor_turn (s_forward, s_is_connected, &is_connected, s_rig.moment.now);
    s_run (0);
    stats_table_t *table = stats_table_new (TABLE_watchers, 0);
    ck_assert (watch_monitor_report (s_forward, s_describe_nobody, NULL, table, s_rig.moment.now));
    memset (&s_lag, 0, sizeof s_lag);
    s_lag.rows = stats_table_settle (table);
    if (s_lag.rows) {
        const cell_t *cells = stats_table_row (table, 0);
        memcpy (s_lag.state, cells[CELL_watchers_state].bytes.data, cells[CELL_watchers_state].bytes.size);
        s_lag.lag_ms = cells[CELL_watchers_lag_ms].number;
        s_lag.changes = cells[CELL_watchers_changes].number;
        s_lag.expiry = cells[CELL_watchers_expiry_percent].number;
    }
    stats_table_destroy (&table);
    return s_lag.state;
}

TEST_CASE ("lag", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (a_slow_reader_is_behind_until_it_catches_up)
{
    s_open (NULL, 0);
    s_put_many ("k", 30);
    ck_assert_str_eq (s_measure (8000, true), "current");
    ck_assert_int_eq (s_next (0, 1), ZGRID_OK);
    ck_assert_str_eq (s_measure (12000, true), "behind");
    ck_assert (s_lag.rows == 1 && s_lag.lag_ms == 20000 && s_lag.changes == 30);
    ck_assert (s_lag.expiry >= 18 && s_lag.expiry <= 22); // 30 changes of 68 bytes
    ck_assert_int_eq (s_next (0, 100), ZGRID_OK);
    ck_assert_int_eq (s_next (5000, 100), -1);
    ck_assert_str_eq (s_measure (1000, true), "current");
    ck_assert (s_lag.rows == 1 && s_lag.lag_ms == 0 && s_lag.expiry == 0);
}

TEST (a_reader_is_in_its_snapshot_until_it_has_the_keys_that_changed_during_it)
{
    s_put_many ("k", 30);
    s_open (NULL, OPT_snapshot);
    s_put_many ("k", 30);
    while (!s_got.changes[0])
        ck_assert_int_eq (s_next (0, 1), ZGRID_OK);
    ck_assert_str_eq (s_measure (8000, true), "snapshot");
    while (s_got.snapshot)
        ck_assert_int_eq (s_next (0, 100), ZGRID_OK);
    ck_assert_int_eq (s_next (5000, 100), -1);
    ck_assert_str_eq (s_measure (1000, true), "current");
}

TEST (changes_of_other_keys_are_no_lag_but_bring_expiry_closer)
{
    s_open ("mine", OPT_prefix);
    s_put_many ("other", 100);
    ck_assert_str_eq (s_measure (1000, true), "behind");
    ck_assert (s_lag.lag_ms == 0 && s_lag.changes == 0 && s_lag.expiry > 60 && s_lag.expiry < 80);
    s_put_many ("other", 100);
    (void) s_measure (1000, true);
    ck_assert_uint_eq (s_lag.expiry, 100);
}

TEST (a_hung_watcher_falls_behind_once_its_map_changes)
{
    s_open (NULL, OPT_checkpoints);
    ck_assert_str_eq (s_measure (20000, true), "silent");
    s_put ("a", "1");
    ck_assert_str_eq (s_measure (20000, true), "behind");
    ck_assert_uint_eq (s_lag.lag_ms, 20000);
    s_put_many ("k", 200);
    ck_assert_str_eq (s_measure (1000, true), "behind");
    ck_assert (s_lag.lag_ms == 21000 && s_lag.expiry == 100);
    ck_assert_str_eq (s_measure (1000, true), "behind");
    ck_assert_uint_eq (s_lag.lag_ms, 22000);
    ck_assert_str_eq (s_measure (1000, false), "");
}

TEST_LOOP (a_hung_watcher_is_forgotten_in_the_end, 0, 2)
{
    s_open (NULL, _i ? OPT_checkpoints : 0);
    s_put ("a", "1");
    ck_assert_str_eq (s_measure (20000, true), "behind");
    rig_pass (&s_rig, (_i ? WATCH_MONITOR_SILENT_MS : WATCH_MONITOR_UNCLOSED_MS) - 30000);
    ck_assert_str_eq (s_measure (1000, true), "behind");
    ck_assert_str_eq (s_measure (10000, true), "");
}

TEST_LOOP (a_silent_watch_of_one_key_is_behind_only_if_its_client_could_have_closed_it, 0, 2)
{
    s_open ("a", _i ? OPT_checkpoints : 0);
    s_put ("a", "1");
    ck_assert_str_eq (s_measure (20000, true), _i ? "behind" : "silent");
}

TEST (a_watch_that_fails_to_open_is_not_listed)
{
    s_open (NULL, 0);
    ck_assert_str_eq (s_measure (20000, false), "");
    s_put_many ("k", 200);
    ck_assert_int_eq (s_next (0, 1), ZGRID_CURSOR_EXPIRED);
    ck_assert_str_eq (s_measure (20000, true), "");
}

//  It is closed while a request waits, just after a reply, or much later.
TEST_LOOP (a_closed_watch_is_not_listed, 0, 3)
{
    s_open (NULL, OPT_checkpoints);
    if (_i == 0)
        ck_assert_int_eq (s_next (5000, 100), -1);
    ck_assert_str_ne (s_measure (_i == 2 ? 20000 : 1000, true), "");
    ck_assert_int_eq (s_ask_in ("m", NULL, s_got.cursor, (options_t) { .given = OPT_release }), ZGRID_OK);
    s_put ("a", "1");
    ck_assert_str_eq (s_measure (1000, true), "");
    ck_assert_str_eq (s_measure (20000, true), "");
    ck_assert_int_eq (s_ask_in ("m", NULL, NULL, (options_t) { .given = OPT_release }), ZGRID_MALFORMED);
}

TEST (a_watch_that_is_opened_again_leaves_no_silent_one)
{
    s_open (NULL, 0);
    s_run (100);
    s_open (NULL, 0);
    (void) s_measure (20000, true);
    ck_assert_uint_eq (s_lag.rows, 1);
}
