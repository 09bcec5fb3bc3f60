//  check_voters: the choice of voters by zone, on its own and as the coordinator applies it.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/placement/voters.h"
#include "lib/grid.h"
#include "lib/test.h"

static grid_t s_grid;

//  One member for each letter, with ids from 1. The letter is its zone; a hyphen means no zone.
static view_t *
s_view (const char *zones)
{
    view_t *view = view_new (1);
    ck_assert_ptr_nonnull (view);
    view->voters_max = 5;
    for (size_t at = 0; zones[at]; at++) {
        member_t member = { .id = at + 1 };
        if (zones[at] != '-')
            member.zone[0] = zones[at];
        ck_assert_ptr_nonnull (view_add_member (view, &member));
    }
    return view;
}

static unsigned
s_wanted (const char *zones)
{
    view_t *view = s_view (zones);
    unsigned wanted = voters_wanted (view);
    view_destroy (&view);
    return wanted;
}

TEST_CASE ("voters", .timeout = TEST_TIMEOUT);

TEST (three_voters_are_preferred_if_five_would_depend_on_one_zone)
{
    ck_assert_uint_eq (s_wanted ("ab"), 1);
    ck_assert_uint_eq (s_wanted ("aaab"), 3);
    ck_assert_uint_eq (s_wanted ("------"), 5);
    ck_assert_uint_eq (s_wanted ("aaabbb"), 5);
    ck_assert_uint_eq (s_wanted ("aaabbc"), 5);
    ck_assert_uint_eq (s_wanted ("aaabcd"), 5);
    ck_assert_uint_eq (s_wanted ("aaaabc"), 3);
    ck_assert_uint_eq (s_wanted ("aaa--"), 3);
}

TEST (votes_move_one_at_a_time_and_the_first_voter_stays)
{
    view_t *view = s_view ("aaaaabbc");
    voters_t set = { { 1, 2, 3, 4, 5 }, 5 };
    unsigned moves = 0;
    ck_assert_ptr_eq (voters_majority_zone (&set, view), view_member (view, 5));
    while (voters_spread (&set, view, NULL, NULL))
        ck_assert_uint_le (++moves, 3);
    ck_assert_uint_eq (moves, 3);
    ck_assert_uint_eq (set.ids[0], 1);
    ck_assert_ptr_null (voters_majority_zone (&set, view));
    voters_trim (&set, view, 3);
    ck_assert_uint_eq (set.ids[0], 1);
    ck_assert_ptr_null (voters_majority_zone (&set, view));
    view_destroy (&view);
}

TEST (an_unreachable_member_gets_no_vote)
{
    view_t *view = s_view ("aabc");
    voters_t set = { { 1, 2, 3 }, 3 };
    view_member (view, 4)->status = MEMBER_SUSPECT;
    ck_assert (!voters_spread (&set, view, NULL, NULL));
    view_member (view, 4)->status = MEMBER_UP;
    ck_assert (voters_spread (&set, view, NULL, NULL));
    ck_assert_uint_eq (set.ids[1], 4);
    view_destroy (&view);
}

//  Members join one by one in the given zones; w is a witness at a site of its own.
static void
s_grow (const char *zones, uint8_t voters_max)
{
    grid_init (&s_grid, 48);
    s_grid.config.voters_max = voters_max;
    for (size_t at = 0; zones[at]; at++) {
        s_grid.config.self.zone[0] = zones[at];
        s_grid.config.self.witness = zones[at] == 'w';
        grid_start (&s_grid, at > 0);
        grid_run (&s_grid, 4000);
    }
    grid_run (&s_grid, 20000);
}

static const struct {
    const char *zones;
    uint8_t voters_max, voters;
} s_layouts[] = { { "aaabbbccc", 5, 5 }, { "aaabbbccc", 3, 3 }, { "aaabbbw", 5, 5 },
                  { "aabbw", 3, 3 },     { "aaaaabc", 5, 3 },   { "aaaaabcc", 5, 5 } };

TEST_LOOP (the_cluster_keeps_its_quorum_without_any_one_zone, 0, sizeof s_layouts / sizeof *s_layouts)
{
    const char *zones = s_layouts[_i].zones;
    for (const char *lost = "abcw"; *lost; lost++) {
        if (!strchr (zones, *lost))
            continue;
        s_grow (zones, s_layouts[_i].voters_max);
        ck_assert_uint_eq (grid_view (&s_grid)->voters_count, s_layouts[_i].voters);
        uint64_t settled = grid_view (&s_grid)->cfg;
        grid_run (&s_grid, 5000);
        ck_assert_uint_eq (grid_view (&s_grid)->cfg, settled);
        for (unsigned node = 0; zones[node]; node++)
            if (zones[node] == *lost)
                grid_kill (&s_grid, node);
        grid_run (&s_grid, 8000);
        for (unsigned node = 0; zones[node]; node++)
            ck_assert_msg (zones[node] == *lost || grid_leased (&s_grid, node), "%s without zone %c", zones,
                           *lost);
        grid_clear (&s_grid);
    }
}
