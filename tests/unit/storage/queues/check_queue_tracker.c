//  check_queue_tracker: the table `queues`: its counts, states and warnings, and which queues it keeps.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "lib/command_rig.h"
#include "lib/test.h"
#include "monitoring/statistics/warnings.h"
#include "storage/queues/queue_tracker.h"

static rig_t s_rig;
static stats_table_t *s_table;

static uint64_t
s_clock (void)
{
    return 1;
}

static void
s_set_up (void)
{
    op_stats_config_t op_stats = { .clock = s_clock, .sampling = 1000 };
    storage_config_t config = rig_config (1, 4);
    config.op_stats = &op_stats;
    config.tracks_queues = true;
    config.value_max = 1U << 20; // Enough for a lease of several jobs
    ck_assert (rig_open_with (&s_rig, &config, NULL));
    storage_clocks (s_rig.storage[0], s_rig.moment);
}

static void
s_tear_down (void)
{
    stats_table_destroy (&s_table);
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

static uint32_t
s_report (void)
{
    stats_table_destroy (&s_table);
    s_table = stats_table_new (TABLE_queues, 0);
    ck_assert (queue_report (s_rig.storage[0], s_table, s_rig.moment.now));
    return stats_table_settle (s_table);
}

//  Finds the row of a list or a consumer group. Returns NULL if there is none.
static const cell_t *
s_row (const char *name)
{
    for (uint32_t row = s_report (); row-- > 0;) {
        const cell_t *cells = stats_table_row (s_table, row);
        if (bytes_is (cells[CELL_queues_key].bytes, name) || bytes_is (cells[CELL_queues_group].bytes, name))
            return cells;
    }
    return NULL;
}

//  The type, the state, and the numbers of ready, leased, delayed and dead jobs.
static const char *
s_describe (const char *name)
{
    static char text[100];
    const cell_t *cells = s_row (name);
    ck_assert_msg (cells != NULL, "%s is not listed", name);
    bytes_t type = cells[CELL_queues_type].bytes, state = cells[CELL_queues_state].bytes;
    snprintf (text, sizeof text, "%.*s, %.*s, %u %u %u %u", (int) type.size, type.data, (int) state.size,
              state.data, (unsigned) cells[CELL_queues_ready].number,
              (unsigned) cells[CELL_queues_leased].number, (unsigned) cells[CELL_queues_delayed].number,
              (unsigned) cells[CELL_queues_dead].number);
    return text;
}

static void
s_push (const char *key, uint64_t delay)
{
    char line[100];
    snprintf (line, sizeof line, "RPUSH %s a b c", key);
    rig_request_t push = rig_command_request (line);
    push.options.given |= OPT_queue | (delay ? OPT_delay : 0);
    push.options.delay = delay;
    ck_assert_uint_eq (rig_ask (&s_rig, &push).status, ZGRID_OK);
}

static void
s_take (const char *key, const char *options)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_TAKE, key, NULL, options).status, ZGRID_OK);
}

TEST_CASE ("queues", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (the_state_follows_the_workers)
{
    s_push ("q", 0);
    ck_assert_str_eq (s_describe ("q"), "queue, no workers, 3 0 0 0");
    s_take ("q", "px=100000");
    ck_assert_str_eq (s_describe ("q"), "queue, moving, 2 1 0 0");
    ck_assert_uint_gt (s_row ("q")[CELL_queues_removed_per_min].number, 0);
    rig_pass (&s_rig, 30000);
    ck_assert_str_eq (s_describe ("q"), "queue, busy, 2 1 0 0");
    ck_assert_uint_eq (s_row ("q")[CELL_queues_removed_per_min].number, 0);
    rig_pass (&s_rig, 31000);
    ck_assert_str_eq (s_describe ("q"), "queue, stalled, 2 1 0 0");
    rig_pass (&s_rig, 45000);
    ck_assert_str_eq (s_describe ("q"), "queue, no workers, 3 0 0 0");
}

TEST (a_list_whose_workers_do_not_block_is_busy_between_their_pops)
{
    rig_command (&s_rig, "RPUSH wait a b c");
    rig_command (&s_rig, "RPOP wait");
    ck_assert_str_eq (s_describe ("wait"), "list, moving, 2 0 0 0");
    rig_pass (&s_rig, 30000);
    ck_assert_str_eq (s_describe ("wait"), "list, busy, 2 0 0 0");
    rig_pass (&s_rig, 31000);
    ck_assert_str_eq (s_describe ("wait"), "list, not consumed, 2 0 0 0");
}

TEST (a_list_that_was_emptied_keeps_its_rates)
{
    rig_command (&s_rig, "RPUSH wait a");
    rig_command (&s_rig, "RPOP wait");
    ck_assert_uint_eq (s_report (), 0);
    rig_command (&s_rig, "RPUSH wait b");
    ck_assert_str_eq (s_describe ("wait"), "list, moving, 1 0 0 0");
    ck_assert_uint_gt (s_row ("wait")[CELL_queues_removed_per_min].number, 0);
}

TEST (a_queue_is_listed_while_all_its_jobs_are_leased)
{
    s_push ("q", 0);
    s_take ("q", "px=1000");
    rig_request_t batch = rig_words (OP_TAKE, "q", NULL, "px=1000");
    batch.options.given |= OPT_plain | OPT_count;
    batch.options.count = 2;
    ck_assert_uint_eq (rig_ask (&s_rig, &batch).status, ZGRID_OK);
    ck_assert_str_eq (s_describe ("q"), "queue, moving, 0 3 0 0");
}

TEST (delayed_and_dead_jobs_count_for_their_queue)
{
    s_push ("q", 0);
    s_push ("q", 20000);
    s_take ("q", "px=100 attempts=1");
    rig_pass (&s_rig, 15000);
    ck_assert_str_eq (s_describe ("q"), "queue, no workers, 2 0 3 1");
    ck_assert_uint_eq (s_report (), 1);
    rig_pass (&s_rig, 6000);
    ck_assert_str_eq (s_describe ("q"), "queue, no workers, 5 0 0 1");
    s_push ("mail:dead", 0); // Without a hash tag, this is an ordinary name
    ck_assert_str_eq (s_describe ("mail:dead"), "queue, no workers, 3 0 0 0");
}

TEST (each_consumer_group_has_a_row)
{
    for (int entry = 1; entry <= 5; entry++)
        rig_command (&s_rig, "XADD s %d-1 field value", entry);
    ck_assert_uint_eq (s_report (), 0);
    rig_command (&s_rig, "XGROUP_CREATE s first 0");
    rig_command (&s_rig, "XGROUP_CREATE s second 4-1");
    ck_assert_str_eq (s_describe ("first"), "group, no workers, 5 0 0 0");
    ck_assert_str_eq (s_describe ("second"), "group, no workers, 1 0 0 0");
    rig_command (&s_rig, "XGROUP_DESTROY s second");
    ck_assert_uint_eq (s_report (), 1);
    rig_do (&s_rig, OP_DEL, "s", NULL, "");
    ck_assert_uint_eq (s_report (), 0);
}

TEST (many_lists_displace_neither_a_queue_nor_a_longer_list)
{
    s_push ("q", 0);
    for (int list = 0; list < 4 * QUEUE_TRACKER_ROOM; list++)
        rig_command (&s_rig, "RPUSH list%d a b c d", list);
    for (int element = 0; element < 10; element++)
        rig_command (&s_rig, "RPUSH long a");
    ck_assert_uint_eq (s_report (), 11);
    ck_assert_str_eq (s_describe ("long"), "list, not consumed, 10 0 0 0");
    ck_assert_str_eq (s_describe ("q"), "queue, no workers, 3 0 0 0");
}

TEST (a_displaced_queue_comes_back_when_there_is_room)
{
    char key[20];
    for (int queue = 0; queue <= QUEUE_TRACKER_ROOM; queue++) {
        snprintf (key, sizeof key, "q%d", queue);
        s_push (key, 0);
    }
    ck_assert (!s_row (key) && stats_table_has_more (s_table));
    rig_do (&s_rig, OP_DEL, "q0", NULL, "");
    rig_pass (&s_rig, 20000);
    ck_assert_str_eq (s_describe (key), "queue, no workers, 3 0 0 0");
}

TEST (a_warning_names_the_queue_only_if_it_may)
{
    buf_t text = BUF_INIT;
    s_push ("q", 0);
    ck_assert_int_eq (warning_write (TABLE_queues, s_row ("q"), false, &text), WARNING_POSSIBLE);
    ck_assert (bytes_is (buf_bytes (&text), "a queue has 3 ready jobs and no workers; see `zgrid queues`"));
    rig_pass (&s_rig, QUEUE_FLOW_WINDOW_MS);
    buf_reset (&text);
    ck_assert_int_eq (warning_write (TABLE_queues, s_row ("q"), true, &text), WARNING_CERTAIN);
    ck_assert (bytes_is (buf_bytes (&text),
                         "queue \"q\" in map \"m\" has 3 ready jobs and no workers; see `zgrid queues`"));
    buf_clear (&text);
}

TEST (a_member_that_evicts_may_be_full)
{
    buf_t text = BUF_INIT;
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = { [CELL_usage_memory_bytes] = { .number = 95 },
                                              [CELL_usage_memory_limit] = { .number = 100 },
                                              [CELL_usage_disk_bytes] = { .number = 1000 },
                                              [CELL_usage_disk_free_bytes] = { .number = 200 } };
    ck_assert_int_eq (warning_write (TABLE_usage, cells, true, &text), WARNING_CERTAIN);
    cells[CELL_usage_evicts].number = 1;
    ck_assert_int_eq (warning_write (TABLE_usage, cells, true, &text), WARNING_NONE);
    cells[CELL_usage_files_bytes].number = 300;
    ck_assert_int_eq (warning_write (TABLE_usage, cells, true, &text), WARNING_CERTAIN);
    buf_clear (&text);
}
