//  check_drain: members that leave, one or several: what an operator asks is done, refused as a whole, or can
//  be taken back, whatever happens to members and coordinator meanwhile.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;
static unsigned s_victim;

static void
s_setup (void)
{
    grid_init (&s_grid, 11);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static unsigned
s_ask (unsigned node, const char *format, unsigned member, const char **text)
{
    char words[64];
    snprintf (words, sizeof words, format, member);
    return grid_admin (&s_grid, node, words, text);
}

static member_status_t
s_status (unsigned node)
{
    const member_t *member = view_member (grid_view (&s_grid), grid_id (&s_grid, node));
    ck_assert_ptr_nonnull (member);
    return (member_status_t) member->status;
}

static unsigned
s_held (unsigned node)
{
    const view_t *view = grid_view (&s_grid);
    unsigned held = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        held += part_has (&view->parts[partition], grid_id (&s_grid, node));
    return held;
}

static bool
s_gone (grid_t *grid)
{
    return !view_member (grid_view (grid), grid_id (grid, s_victim));
}

static bool
s_suspected (grid_t *grid)
{
    const member_t *member = view_member (grid_view (grid), grid_id (grid, s_victim));
    return member && member->status == MEMBER_SUSPECT;
}

static bool
s_another_coordinates (grid_t *grid)
{
    unsigned node = grid_coordinator (grid);
    return node != GRID_MAX && node != s_victim;
}

TEST_CASE ("drain", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (a_drain_is_taken_back)
{
    unsigned coordinator = grid_begin (&s_grid, 3);
    s_victim = (coordinator + 1) % 3;
    s_grid.idle_storage = true; // It cannot go on
    ck_assert_uint_eq (s_ask (0, "drain n%u", s_victim, NULL), ZGRID_OK);
    ck_assert_uint_eq (s_ask (1, "drain n%u", s_victim, NULL), ZGRID_OK); // Twice is once
    grid_run (&s_grid, 2000);
    ck_assert_int_eq (s_status (s_victim), MEMBER_LEAVING);

    ck_assert_uint_eq (s_ask (2, "drain n%u cancel", s_victim, NULL), ZGRID_OK);
    ck_assert_uint_eq (s_ask (2, "drain n%u cancel", s_victim, NULL), ZGRID_OK);
    s_grid.idle_storage = false;
    grid_until (&s_grid, 10000, grid_healthy);
    grid_run (&s_grid, 10000);

    ck_assert_int_eq (s_status (s_victim), MEMBER_UP);
    ck_assert_uint_gt (s_held (s_victim), 0);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "drain nobody cancel", NULL), ZGRID_NOTFOUND);
}

TEST (who_has_left_refuses_requests_at_once)
{
    unsigned coordinator = grid_begin (&s_grid, 3), victim = (coordinator + 1) % 3;
    char words[24];
    const char *text;
    snprintf (words, sizeof words, "drain n%u", victim);
    ck_assert_uint_eq (grid_admin (&s_grid, coordinator, words, NULL), ZGRID_OK);
    for (unsigned tries = 0; tries < 30 && cluster_state (s_grid.nodes[victim].cluster) != CLUSTER_LEFT;
         tries++)
        grid_run (&s_grid, 1000);
    uint64_t before = s_grid.now;
    ck_assert_uint_eq (grid_admin (&s_grid, victim, "rebalance", &text), ZGRID_UNAVAILABLE);
    ck_assert_ptr_nonnull (strstr (text, "has left"));
    ck_assert_uint_le (s_grid.now - before, 10);
}

TEST (nobody_is_drained_where_nobody_can_take_over)
{
    const char *text;
    unsigned coordinator = grid_begin (&s_grid, 3);
    s_grid.idle_storage = true;
    ck_assert_uint_eq (s_ask (0, "drain n%u", (coordinator + 1) % 3, NULL), ZGRID_OK);
    ck_assert_uint_eq (s_ask (0, "drain n%u", (coordinator + 2) % 3, NULL), ZGRID_OK);
    ck_assert_uint_eq (s_ask (0, "drain n%u", coordinator, &text), ZGRID_UNAVAILABLE);
    ck_assert_uint_gt (strlen (text), 0);
    ck_assert_int_eq (s_status (coordinator), MEMBER_UP);
    s_grid.idle_storage = false;
}

TEST (a_member_that_falls_silent_while_it_is_drained_leaves_when_it_is_back)
{
    unsigned coordinator = grid_begin (&s_grid, 4);
    s_victim = (coordinator + 1) % 4;
    s_grid.idle_storage = true;
    ck_assert_uint_eq (s_ask (coordinator, "drain n%u", s_victim, NULL), ZGRID_OK);
    grid_run (&s_grid, 500);
    s_grid.nodes[s_victim].cut = true;
    grid_until (&s_grid, 3000, s_suspected);
    s_grid.nodes[s_victim].cut = false;
    s_grid.idle_storage = false;

    grid_until (&s_grid, 20000, s_gone);
    grid_run (&s_grid, 1000);
    ck_assert_int_eq (cluster_state (s_grid.nodes[s_victim].cluster), CLUSTER_LEFT);
}

//  The member has no replicas and no vote any more, although the view may still list it.
static bool
s_may_be_stopped (grid_t *grid)
{
    return s_held (s_victim) == 0 && !view_is_voter (grid_view (grid), grid_id (grid, s_victim));
}

TEST_LOOP (a_drained_member_stays_while_it_asks_to, 0, 2)
{
    s_victim = (grid_begin (&s_grid, 4) + (unsigned) _i) % 4;
    ck_assert_uint_eq (s_ask (0, "drain n%u", s_victim, NULL), ZGRID_OK);
    grid_until (&s_grid, 20000, s_may_be_stopped);
    for (unsigned step = 0; step < 50; step++) {
        cluster_request (s_grid.nodes[s_victim].cluster, PEER_LINGER, 0, 0, 0, s_grid.now);
        grid_run (&s_grid, 100);
    }
    ck_assert_int_eq (s_status (s_victim), MEMBER_LEAVING);
    grid_until (&s_grid, 1000, s_gone);
}

//  A drained coordinator cannot remove itself, and its successor is elected only after it has gone silent.
TEST_LOOP (a_drained_coordinator_that_is_stopped_immediately_is_removed, 0, 4)
{
    s_grid.disks = _i % 2;
    unsigned members = _i < 2 ? 4 : 5;
    s_victim = grid_begin (&s_grid, members);
    ck_assert_uint_eq (s_ask ((s_victim + 1) % members, "drain n%u", s_victim, NULL), ZGRID_OK);
    grid_until (&s_grid, 20000, s_may_be_stopped);
    grid_kill (&s_grid, s_victim);

    grid_until (&s_grid, 3000, s_gone);
    grid_until (&s_grid, 3000, grid_healthy);
}

//  What leaves still holds most of the data: those that stay must not be the only ones that can decide.
TEST (two_of_three_may_leave_while_the_third_dies)
{
    s_victim = grid_begin (&s_grid, 3);
    unsigned one = (s_victim + 1) % 3, two = (s_victim + 2) % 3;
    s_grid.idle_storage = true;
    cluster_leave (s_grid.nodes[one].cluster, s_grid.now);
    cluster_leave (s_grid.nodes[two].cluster, s_grid.now);
    grid_run (&s_grid, 1000);
    ck_assert_int_eq (s_status (one), MEMBER_LEAVING);
    ck_assert_int_eq (s_status (two), MEMBER_LEAVING);

    grid_kill (&s_grid, s_victim);
    grid_until (&s_grid, 6000, s_another_coordinates);
    s_grid.idle_storage = false;
    grid_until (&s_grid, 6000, s_suspected);
    grid_run (&s_grid, 3000);
    const view_t *view = grid_view (&s_grid);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].reps_count > 1)
            ck_assert_uint_ne (view->parts[partition].primary, grid_id (&s_grid, s_victim));
    ck_assert_int_eq (s_status (one), MEMBER_LEAVING);
}

TEST (who_was_told_to_stop_is_not_taken_back)
{
    const char *text;
    unsigned coordinator = grid_begin (&s_grid, 3), leaver = (coordinator + 1) % 3;
    s_grid.idle_storage = true;
    cluster_leave (s_grid.nodes[leaver].cluster, s_grid.now);
    grid_run (&s_grid, 1000);
    ck_assert_uint_eq (s_ask (coordinator, "drain n%u cancel", leaver, &text), ZGRID_MISMATCH);
    ck_assert_ptr_nonnull (strstr (text, "shutting down"));
    ck_assert_int_eq (s_status (leaver), MEMBER_LEAVING);
    s_grid.idle_storage = false;
}

TEST (a_name_that_two_members_have_is_refused_with_their_ids)
{
    static const char *const s_requests[] = { "drain twin", "drain twin cancel", "handover 0 twin",
                                              "learner 0 twin" };
    snprintf (s_grid.config.self.name, sizeof s_grid.config.self.name, "twin");
    unsigned coordinator = grid_begin (&s_grid, 3);
    uint64_t version = grid_view (&s_grid)->version;
    for (unsigned at = 0; at < 4; at++) {
        const char *text;
        ck_assert_uint_eq (grid_admin (&s_grid, coordinator, s_requests[at], &text), ZGRID_MISMATCH);
        for (unsigned node = 0; node < 3; node++) {
            char id[17];
            snprintf (id, sizeof id, "%016llx", (unsigned long long) grid_id (&s_grid, node));
            ck_assert_ptr_nonnull (strstr (text, id));
        }
    }
    ck_assert_uint_eq (grid_view (&s_grid)->version, version);
    char words[64];
    snprintf (words, sizeof words, "drain %016llx", (unsigned long long) grid_id (&s_grid, 1));
    ck_assert_uint_eq (grid_admin (&s_grid, coordinator, words, NULL), ZGRID_OK);
    s_victim = 1;
    grid_until (&s_grid, 10000, s_gone);
}

TEST (a_handover_is_answered_when_it_is_made_or_refused)
{
    unsigned coordinator = grid_begin (&s_grid, 3), backup = 0;
    const part_t part = grid_view (&s_grid)->parts[0];
    while (!part_has (&part, grid_id (&s_grid, backup)) || part.primary == grid_id (&s_grid, backup))
        backup++;
    const char *text;
    s_grid.idle_storage = true;
    ck_assert_uint_eq (s_ask (coordinator, "handover 0 n%u", backup, &text), ZGRID_TRYAGAIN);
    ck_assert_uint_gt (strlen (text), 0);
    s_grid.idle_storage = false;
    ck_assert_uint_eq (s_ask (coordinator, "handover 0 n%u", backup, NULL), ZGRID_OK);
    ck_assert_uint_eq (grid_view (&s_grid)->parts[0].primary, grid_id (&s_grid, backup));
}

TEST (no_cluster_is_founded_anew_beside_a_majority)
{
    unsigned coordinator = grid_begin (&s_grid, 3);
    uint64_t version = grid_view (&s_grid)->version;
    for (unsigned node = 0; node < 3; node++)
        ck_assert_uint_eq (grid_admin (&s_grid, node, "refound accept-data-loss", NULL), ZGRID_MISMATCH);
    ck_assert_uint_eq (grid_coordinator (&s_grid), coordinator);
    ck_assert_uint_eq (grid_view (&s_grid)->version, version);
}

TEST (many_requests_in_a_row_are_all_answered)
{
    unsigned node = (grid_begin (&s_grid, 3) + 1) % 3;
    for (unsigned at = 0; at < 100; at++)
        ck_assert_uint_eq (s_ask (node, "set copies %u", 1 + at % 2, NULL), ZGRID_OK);
}
