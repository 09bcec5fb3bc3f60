//  check_survey: members are asked for a sign of life; what they answer is so after the question.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "lib/grid.h"
#include "lib/test.h"

static grid_t s_grid;
static unsigned s_asker;
static uint64_t s_survey;

static void
s_setup (void)
{
    grid_init (&s_grid, 5);
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static bool
s_over (grid_t *grid)
{
    return cluster_surveyed (grid->nodes[s_asker].cluster, s_survey);
}

//  Asks, and returns the milliseconds until it is over.
static uint64_t
s_ask (unsigned asker)
{
    grid_node_t *node = &s_grid.nodes[asker];
    s_asker = asker;
    s_survey = cluster_survey (node->cluster, s_grid.now);
    node->next = s_grid.now; // As an actor does after each call
    return grid_until (&s_grid, 2000, s_over);
}

static bool
s_answers (unsigned node)
{
    return cluster_answers (s_grid.nodes[s_asker].cluster, s_survey, grid_id (&s_grid, node));
}

TEST_CASE ("survey", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (all_who_live_answer_at_once)
{
    grid_begin (&s_grid, 5);
    for (unsigned asker = 0; asker < 5; asker++) {
        ck_assert_uint_le (s_ask (asker), 2 * GRID_DELAY_MAX + 2);
        for (unsigned node = 0; node < 5; node++)
            ck_assert (s_answers (node));
    }
}

TEST (a_member_that_misses_the_first_ping_is_asked_again)
{
    unsigned asker = grid_begin (&s_grid, 3), other = (asker + 1) % 3;
    s_grid.nodes[other].cut = true;
    s_asker = asker;
    s_survey = cluster_survey (s_grid.nodes[asker].cluster, s_grid.now);
    s_grid.nodes[asker].next = s_grid.now;
    grid_run (&s_grid, 2 * GRID_DELAY_MAX);
    s_grid.nodes[other].cut = false;
    grid_until (&s_grid, 2000, s_over);
    ck_assert (s_answers (other));
}

TEST (who_has_just_died_does_not_answer_though_the_view_says_up)
{
    unsigned coordinator = grid_begin (&s_grid, 3);
    unsigned victim = (coordinator + 1) % 3, other = (coordinator + 2) % 3;
    s_ask (other);
    ck_assert (s_answers (victim));

    grid_kill (&s_grid, victim);
    uint64_t took = s_ask (other);

    ck_assert_uint_le (took, s_grid.config.timing.lease / 2 + 1);
    ck_assert (!s_answers (victim) && s_answers (coordinator));
    ck_assert_int_eq (
        view_member (cluster_view (s_grid.nodes[other].cluster), grid_id (&s_grid, victim))->status,
        MEMBER_UP);
}

TEST (one_that_is_asked_during_a_survey_waits_for_the_next)
{
    grid_begin (&s_grid, 3);
    cluster_t *cluster = s_grid.nodes[0].cluster;
    uint64_t first = cluster_survey (cluster, s_grid.now), second = cluster_survey (cluster, s_grid.now);
    s_grid.nodes[0].next = s_grid.now;
    ck_assert_uint_eq (second, first + 1);
    ck_assert_uint_eq (cluster_survey (cluster, s_grid.now), second);
    s_asker = 0;
    s_survey = second;
    grid_until (&s_grid, 100, s_over);
    ck_assert (cluster_surveyed (cluster, first) && s_answers (1) && s_answers (2));
}

TEST (reports_come_with_the_signs_of_life)
{
    grid_begin (&s_grid, 3);
    s_ask (
        0); // From now on it knows that they have reports, and waits for them: here messages overtake others
    grid_run (&s_grid, 2 * GRID_DELAY_MAX);
    cluster_set_report (s_grid.nodes[1].cluster, bytes_str ("full"));
    s_ask (0);
    ck_assert (bytes_equal (cluster_report (s_grid.nodes[0].cluster, s_survey, grid_id (&s_grid, 1)),
                            bytes_str ("full")));
    ck_assert_uint_eq (cluster_report (s_grid.nodes[0].cluster, s_survey, grid_id (&s_grid, 2)).size, 0);
    cluster_set_report (s_grid.nodes[1].cluster, bytes_of (NULL, 0));
    s_ask (0);
    ck_assert_uint_eq (cluster_report (s_grid.nodes[0].cluster, s_survey, grid_id (&s_grid, 1)).size, 0);
}

static unsigned s_deaf;

static bool
s_does_not_hear (const grid_t *grid, unsigned from, unsigned to)
{
    (void) grid;
    return from == s_asker && to == s_deaf;
}

TEST (who_has_missed_some_surveys_is_still_asked_for_its_report)
{
    unsigned coordinator = grid_begin (&s_grid, 3);
    unsigned asker = (coordinator + 1) % 3, missing = (coordinator + 2) % 3;
    cluster_set_report (s_grid.nodes[missing].cluster, bytes_str ("full"));
    s_ask (asker);
    grid_run (&s_grid, 2 * GRID_DELAY_MAX);
    s_asker = asker;
    s_deaf = missing;
    s_grid.cut = s_does_not_hear;
    for (unsigned round = 0; round < 3; round++)
        s_ask (asker);
    ck_assert (!s_answers (missing));
    s_grid.cut = NULL;
    grid_until (&s_grid, 12000, grid_healthy);
    s_ask (asker);
    ck_assert (
        bytes_equal (cluster_report (s_grid.nodes[asker].cluster, s_survey, grid_id (&s_grid, missing)),
                     bytes_str ("full")));
}

TEST (a_node_that_is_alone_knows_at_once_and_that_it_was_meant_to_be)
{
    grid_begin (&s_grid, 1);
    ck_assert_uint_le (s_ask (0), 1);
    ck_assert (s_answers (0));
    grid_start (&s_grid, true);
    grid_until (&s_grid, 12000, grid_healthy);
    ck_assert (!cluster_is_solitary (s_grid.nodes[0].cluster));
}
