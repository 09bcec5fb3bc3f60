//  Tests of forward_scan: pages of a SCAN that come from several partitions.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/net.h"
#include "protocol/status.h"

TEST_CASE ("pages", .setup = net_set_up, .teardown = net_tear_down);

static uint64_t
s_start (uint32_t partition)
{
    return ((uint64_t) partition + 1) << 33;
}

static const answer_t *
s_scan (uint64_t id, uint64_t cursor, uint64_t count, uint64_t milliseconds)
{
    options_t options = { .given = OPT_cursor | OPT_count, .cursor = cursor, .count = count };
    owners_ask (net, "ann", id, OP_SCAN, 0, 0, &options);
    owners_pass (net, milliseconds);
    return owners_answer (net, "ann", id);
}

static void
s_fill_all (void)
{
    for (uint32_t partition = 0; partition < OWNERS_PARTITIONS; partition++)
        net->numbers[partition] = 1;
}

TEST (a_sparse_map_fits_into_one_page)
{
    net->numbers[2] = net->numbers[3] = net->numbers[7] = 1;
    const answer_t *answer = s_scan (1, 0, 100, 0);
    ck_assert_uint_eq (answer->count, 3);
    ck_assert_uint_eq (answer->cursor, 0);
    //  The first partition is read, the others report their sizes, and three of them are read.
    ck_assert_uint_eq (net->records, OWNERS_PARTITIONS + 3);
    net_all_gone ();
}

TEST (sizes_are_requested_at_the_same_time)
{
    options_t options = { .given = OPT_cursor };
    net->dead[1] = net->dead[2] = true;
    owners_ask (net, "ann", 1, OP_SCAN, 0, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (net->run_count, 2); // Partitions 3 and 6 did not wait for 1 and 2.
}

TEST (a_page_does_not_exceed_its_count)
{
    s_fill_all ();
    net->numbers[0] = 0;
    const answer_t *answer = s_scan (1, 0, 5, 0);
    ck_assert_uint_eq (answer->count, 5);
    ck_assert_uint_eq (answer->cursor, s_start (6));
    answer = s_scan (2, answer->cursor, 5, 0);
    ck_assert_uint_eq (answer->count, 1);
    net_all_gone ();
}

TEST (a_dense_map_is_not_asked_for_sizes)
{
    s_fill_all ();
    const answer_t *answer = s_scan (1, 0, 2, 0);
    ck_assert_uint_eq (answer->count, 1);
    ck_assert_uint_eq (answer->cursor, s_start (1));
    ck_assert_uint_eq (net->records, 1);
}

TEST (a_page_ends_in_the_first_partition_with_unread_keys)
{
    s_fill_all ();
    net->pages[3] = 1;
    const answer_t *answer = s_scan (1, 0, 100, 0);
    ck_assert_uint_eq (answer->count, 3);
    ck_assert_uint_eq (answer->cursor, s_start (3) | 1);
    uint32_t keys = answer->count;
    for (uint64_t id = 2; answer->cursor; id++) {
        answer = s_scan (id, answer->cursor, 100, 0);
        keys += answer->count;
    }
    ck_assert_uint_eq (keys, OWNERS_PARTITIONS);
    net_all_gone ();
}

TEST (a_page_ends_before_an_error_which_the_next_page_reports)
{
    s_fill_all ();
    net->refuse = ZGRID_TOOBIG;
    net->refuse_count = 2;
    net->refuse_partition = 4;
    const answer_t *answer = s_scan (1, 0, 100, 0);
    ck_assert_uint_eq (answer->status, ZGRID_OK);
    ck_assert_uint_eq (answer->count, 4);
    ck_assert_uint_eq (answer->cursor, s_start (4));
    ck_assert_uint_eq (s_scan (2, answer->cursor, 100, 0)->status, ZGRID_TOOBIG);
    net_all_gone ();
}

TEST (a_silent_member_ends_the_page_before_the_deadline)
{
    s_fill_all ();
    net->dead[2] = true;
    const answer_t *answer = s_scan (1, 0, 100, 3000);
    ck_assert_ptr_nonnull (answer);
    ck_assert_uint_eq (answer->status, ZGRID_OK);
    ck_assert_uint_eq (answer->count, 1);
    ck_assert_uint_eq (answer->cursor, s_start (1));
    net_all_gone ();
}

TEST (a_map_whose_large_values_were_wasted_is_read_partition_by_partition)
{
    options_t options = { .given = OPT_withvalues };
    s_fill_all ();
    for (uint32_t partition = 1; partition < OWNERS_PARTITIONS; partition++)
        net->value_sizes[partition] = 600000;
    owners_ask (net, "ann", 1, OP_SCAN, 0, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (owners_answer (net, "ann", 1)->cursor, s_start (2));
    uint32_t records = net->records;
    owners_ask (net, "ann", 2, OP_SCAN, 0, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (owners_answer (net, "ann", 2)->cursor, s_start (1));
    ck_assert_uint_eq (net->records, records + 1);
    net_all_gone ();
}

TEST (concurrent_scans_share_a_limit_for_reads_with_values)
{
    enum { SCANS = 30 };
    options_t options = { .given = OPT_withvalues };
    s_fill_all ();
    for (uint64_t id = 1; id <= SCANS; id++)
        owners_ask (net, "ann", id, OP_SCAN, 0, 0, &options);
    owners_run (net);
    uint32_t reads = 0;
    for (uint64_t id = 1; id <= SCANS; id++)
        reads += owners_answer (net, "ann", id)->count / 2 - 1;
    //  Without the limit there would be 210. An early scan frees its share of the 64 for others.
    ck_assert_uint_ge (reads, 64);
    ck_assert_uint_lt (reads, 128);
    owners_ask (net, "ann", SCANS + 1, OP_SCAN, 0, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (owners_answer (net, "ann", SCANS + 1)->cursor, 0);
    net_all_gone ();
}

TEST (versions_do_not_count_as_keys)
{
    options_t options = { .given = OPT_withvalues | OPT_withversions | OPT_count, .count = 20 };
    s_fill_all ();
    owners_ask (net, "ann", 1, OP_SCAN, 0, 0, &options);
    owners_run (net);
    ck_assert_uint_eq (owners_answer (net, "ann", 1)->count, 3 * OWNERS_PARTITIONS);
    options.count = 9;
    owners_ask (net, "ann", 2, OP_SCAN, 0, 0, &options);
    owners_run (net);
    ck_assert_uint_gt (owners_answer (net, "ann", 2)->count, 3 * 4);
}

//  Reads the first page of a map with ten keys in each partition. The second should have partitions 1 to 3.
static void
s_begin_dense_scan (void)
{
    net->is_dense = true;
    for (uint32_t partition = 0; partition < OWNERS_PARTITIONS; partition++)
        net->numbers[partition] = 10;
    ck_assert_uint_eq (s_scan (1, 0, 35, 0)->cursor, s_start (1));
}

TEST (later_pages_of_a_dense_map_are_read_without_asking_for_sizes)
{
    s_begin_dense_scan ();
    ck_assert_uint_eq (s_scan (2, s_start (1), 35, 0)->cursor, s_start (4));
    ck_assert_uint_eq (s_scan (3, s_start (4), 35, 0)->cursor, s_start (7));
    ck_assert_uint_eq (owners_answer (net, "ann", 3)->count, 30);
    ck_assert_uint_eq (s_scan (4, s_start (7), 35, 0)->cursor, 0);
    ck_assert_uint_eq (net->records, OWNERS_PARTITIONS);
    net_all_gone ();
}

TEST (a_wrong_forecast_neither_overfills_a_page_nor_skips_keys)
{
    s_begin_dense_scan ();
    net->numbers[3] = 30;
    ck_assert_uint_eq (s_scan (2, s_start (1), 35, 0)->cursor, s_start (3));
    ck_assert_uint_eq (owners_answer (net, "ann", 2)->count, 20);
    net->pages[4] = 1;
    ck_assert_uint_eq (s_scan (3, s_start (3), 35, 0)->cursor, s_start (4) | 1);
    ck_assert_uint_eq (owners_answer (net, "ann", 3)->count, 30);
    net_all_gone ();
}

TEST (an_error_at_the_cursor_of_a_dense_map_reaches_the_client)
{
    s_begin_dense_scan ();
    net->refuse = ZGRID_TOOBIG;
    net->refuse_count = 1;
    net->refuse_partition = 1;
    ck_assert_uint_eq (s_scan (2, s_start (1), 35, 0)->status, ZGRID_TOOBIG);
    ck_assert_uint_eq (net->records, 4);
    net_all_gone ();
}

TEST (the_partition_at_the_cursor_of_a_dense_map_has_the_whole_deadline)
{
    s_begin_dense_scan ();
    net->dead[1] = true;
    ck_assert_ptr_null (s_scan (2, s_start (1), 35, 4000));
    owners_pass (net, 2000);
    ck_assert_uint_ne (owners_answer (net, "ann", 2)->status, ZGRID_OK);
    net_all_gone ();
}
