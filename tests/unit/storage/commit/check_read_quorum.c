//  check_read_quorum: a primary answers reads once a majority of the voters has confirmed them.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "protocol/feature.h"

static constexpr unsigned S_WAITS = UINT32_MAX;

static copies_t s_copies;

//  Publishes the view, which all voters have accepted.
static void
s_publish (void)
{
    for (int at = 0; at < s_copies.count; at++)
        atomic_store (&s_copies.lease[at].standing, view_standing (s_copies.view));
    copies_publish (&s_copies, -1);
}

static void
s_open (read_rule_t reads, int replicas, uint8_t level)
{
    storage_config_t config = rig_config (1, 1);
    config.reads = reads;
    copies_open_settled (&s_copies, 3, replicas, &config);
    s_copies.view->level = level;
    s_copies.view->voters_max = s_copies.view->voters_count = 3;
    for (node_id_t id = 1; id <= 3; id++)
        s_copies.view->voters[id - 1] = id;
    s_publish ();
    copies_pump (&s_copies);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
}

static unsigned
s_status (uint64_t id)
{
    const copies_reply_t *reply = copies_reply (&s_copies, id);
    return reply ? reply->status : S_WAITS;
}

static unsigned
s_get (uint64_t id)
{
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_GET, .id = id, .key = "key" });
    return s_status (id);
}

TEST_CASE ("read_quorum", .teardown = s_tear_down);

TEST (one_other_voter_is_enough_and_nothing_is_logged)
{
    s_open (READS_DEFAULT, 3, FEATURE_READ_QUORUM);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 1, .key = "key", .value = "v" });
    copies_pump (&s_copies);
    s_copies.cut[0][1] = true;
    ck_assert_uint_eq (s_get (2), S_WAITS);
    copies_pump (&s_copies);
    ck_assert_uint_eq (s_status (2), ZGRID_OK);

    s_copies.cut[0][1] = false;
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 3, .key = "key", .value = "v" });
    copies_pump (&s_copies);
    ck_assert_uint_eq (copies_reply (&s_copies, 3)->version, copies_reply (&s_copies, 1)->version + 1);
}

TEST (only_the_quickest_voter_is_asked_until_it_is_late)
{
    s_open (READS_DEFAULT, 3, FEATURE_READ_QUORUM);
    s_get (1);
    copies_pump (&s_copies);
    s_get (2);
    ck_assert_uint_eq (s_copies.message_count, 1);
    s_copies.cut[0][s_copies.messages[0].to] = true;
    copies_lose (&s_copies);
    copies_run (&s_copies, 20);
    ck_assert_uint_eq (s_status (2), ZGRID_NOTFOUND);
}

TEST (a_read_of_an_uncommitted_write_needs_both_the_commit_and_the_voters)
{
    s_open (READS_DEFAULT, 2, FEATURE_READ_QUORUM);
    atomic_store (&s_copies.lease[1].standing, 0);
    s_copies.cut[0][2] = true;
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 1, .key = "key", .value = "v" });
    s_get (2);
    copies_run (&s_copies, 50);
    ck_assert (s_status (1) == ZGRID_OK && s_status (2) == S_WAITS);
    s_copies.cut[0][2] = false;
    copies_run (&s_copies, 200);
    ck_assert_uint_eq (s_status (2), ZGRID_OK);
}

TEST (a_write_that_loses_its_last_backup_waits_for_the_voters)
{
    s_open (READS_DEFAULT, 2, FEATURE_READ_QUORUM);
    s_copies.cut[0][1] = s_copies.cut[0][2] = true;
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 1, .key = "key", .value = "v" });
    part_remove (copies_part (&s_copies), 2);
    copies_part (&s_copies)->epoch++;
    s_publish ();
    copies_run (&s_copies, 50);
    ck_assert_uint_eq (s_status (1), S_WAITS);
    s_copies.cut[0][2] = false;
    copies_run (&s_copies, 200);
    ck_assert_uint_eq (s_status (1), ZGRID_OK);
}

TEST_LOOP (a_member_that_may_have_been_replaced_withdraws_its_reads, 0, 3)
{
    s_open (READS_DEFAULT, 3, FEATURE_READ_QUORUM);
    ck_assert_uint_eq (s_get (1), S_WAITS);
    copies_lose (&s_copies);
    if (_i == 0)
        view_member (s_copies.view, 1)->status = MEMBER_SUSPECT;
    else if (_i == 1) // It has missed the view of its suspicion
        lease_set (&s_copies.lease[0], s_copies.now + 1000, ++view_member (s_copies.view, 1)->generation);
    else
        lease_set (&s_copies.lease[0], s_copies.now, 1);
    s_publish ();
    s_copies.cut[0][1] = s_copies.cut[0][2] = _i == 2;
    copies_run (&s_copies, 20);
    ck_assert_uint_eq (s_status (1), ZGRID_TRYAGAIN);
}

TEST (a_change_of_another_member_only_delays_a_read)
{
    s_open (READS_DEFAULT, 2, FEATURE_READ_QUORUM);
    s_get (1);
    view_member (s_copies.view, 3)->status = MEMBER_SUSPECT;
    s_publish ();
    copies_run (&s_copies, 10);
    ck_assert_uint_eq (s_status (1), ZGRID_NOTFOUND);
}

TEST_LOOP (a_heartbeat_is_requested_if_the_vote_of_a_witness_is_needed, 0, 2)
{
    s_open (READS_DEFAULT, 2, FEATURE_READ_QUORUM);
    view_member (s_copies.view, 2)->status = _i ? MEMBER_SUSPECT : MEMBER_UP;
    view_member (s_copies.view, 3)->witness = true;
    view_member (s_copies.view, 3)->actors = 0;
    s_publish ();
    s_copies.cut[0][1] = true;
    s_get (1);
    copies_run (&s_copies, 15);
    unsigned requests = s_copies.asked[PEER_HB];
    ck_assert_uint_gt (requests, 0);
    copies_run (&s_copies, 15);
    ck_assert_uint_gt (s_copies.asked[PEER_HB], requests);
    ck_assert_uint_eq (s_status (1), S_WAITS);
    lease_set_renewed_from (&s_copies.lease[0], s_copies.now, 1);
    copies_run (&s_copies, 5);
    ck_assert_uint_eq (s_status (1), ZGRID_NOTFOUND);
}

TEST (a_lone_replica_asks_too)
{
    s_open (READS_DEFAULT, 1, FEATURE_READ_QUORUM);
    ck_assert_uint_eq (s_get (1), S_WAITS);
    copies_pump (&s_copies);
    ck_assert_uint_eq (s_status (1), ZGRID_NOTFOUND);
}

TEST_LOOP (the_setting_and_the_level_decide_whether_it_waits, 0, 3)
{
    static const struct {
        read_rule_t reads;
        uint8_t level;
        unsigned status;
    } cases[] = { { READS_LEASED, FEATURE_READ_QUORUM, ZGRID_NOTFOUND },
                  { READS_DEFAULT, FEATURE_READ_QUORUM - 1, ZGRID_NOTFOUND },
                  { READS_CONFIRMED, FEATURE_READ_QUORUM - 1, S_WAITS } };
    s_open (cases[_i].reads, 3, cases[_i].level);
    ck_assert_uint_eq (s_get (1), cases[_i].status);
    ck_assert_uint_eq (s_copies.message_count, 0); // The previous release would not know the question
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_GET, .id = 2, .key = "key", .read = "confirm" });
    ck_assert_uint_eq (s_status (2), S_WAITS);
}
