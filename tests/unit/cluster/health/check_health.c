//  check_health: what is found fault with, in words, and whether a member may be stopped.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/health/health.h"
#include "lib/test.h"

#define S_PARTS 4

static view_t *s_view;
static node_id_t s_silent; // Does not answer; 0: all do
static bool s_orderly;     // The last s_look found that an orderly stop is safe
static unsigned s_found[FINDING_LIMIT];
static finding_t s_last[FINDING_LIMIT];

static bool
s_answers (const void *arg, node_id_t node)
{
    (void) arg;
    return node != s_silent;
}

static void
s_note (void *arg, const finding_t *finding)
{
    (void) arg;
    s_found[finding->kind]++;
    s_last[finding->kind] = *finding;
    static char zone[sizeof s_view->members->zone]; // The finding points into a view that is freed
    if (finding->kind == FINDING_ZONE_FLOOR)
        s_last[finding->kind].map = memcpy (zone, finding->map, sizeof zone);
}

//  Members n1… of ids 1…, all of them voters; each partition has copies on `copies` of them.
static void
s_begin (uint32_t members, uint8_t copies)
{
    s_view = view_new (S_PARTS);
    s_silent = 0;
    s_view->copies = copies;
    s_view->voters_max = 3;
    for (node_id_t id = 1; id <= members; id++) {
        member_t member = { .id = id };
        snprintf (member.name, sizeof member.name, "n%u", (unsigned) id);
        ck_assert_ptr_nonnull (view_add_member (s_view, &member));
        s_view->voters[s_view->voters_count++] = id;
    }
    for (uint32_t at = 0; at < S_PARTS; at++) {
        part_t *part = &s_view->parts[at];
        part->reps_count = copies < members ? copies : (uint8_t) members;
        for (uint32_t rep = 0; rep < part->reps_count; rep++)
            part->reps[rep] = (at + rep) % members + 1;
        part->primary = part->reps[0];
    }
}

//  Looks with a lease, or without; true if one member may be stopped.
static bool
s_look (bool leased, bool solitary)
{
    view_t *seen = health_observe (s_view, s_answers, NULL);
    ck_assert_ptr_nonnull (seen);
    health_t health = { .view = seen, .coordinator = 1, .leased = leased, .solitary = solitary };
    memset (s_found, 0, sizeof s_found);
    health_find (&health, s_note, NULL);
    bool safe = health_is_safe (&health, HEALTH_STOP_ANY);
    s_orderly = health_is_safe (&health, HEALTH_STOP_ORDERLY);
    health.gone = true; // Then it can tell nothing else
    ck_assert (!health_is_safe (&health, HEALTH_STOP_ORDERLY));
    view_destroy (&seen);
    return safe;
}

static unsigned
s_count (finding_level_t level)
{
    unsigned count = 0;
    for (unsigned kind = 0; kind < FINDING_LIMIT; kind++)
        if (kind != FINDING_NO_FLOOR) // Most of these clusters have two replicas
            count += finding_info ((finding_kind_t) kind)->level == level ? s_found[kind] : 0;
    return count;
}

static void
s_end (void)
{
    view_destroy (&s_view);
}

TEST_CASE ("health", .timeout = TEST_TIMEOUT);

TEST (it_is_safe_while_all_answer_and_there_is_a_majority)
{
    s_begin (3, 2);
    ck_assert (s_look (true, false));
    ck_assert_uint_eq (s_count (FINDING_FAULT) + s_count (FINDING_HINT) + s_count (FINDING_QUIET), 0);

    ck_assert (!s_look (false, false));
    ck_assert_uint_eq (s_found[FINDING_NO_LEASE], 1);

    s_silent = 3; // The view still says that it is up
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_SILENT_VOTER].node, 3);
    ck_assert_uint_eq (s_last[FINDING_SHORT].number, 2);
    ck_assert_uint_eq (s_last[FINDING_ONE_COPY].number, 2);
    s_end ();
}

TEST (the_only_copy_is_not_safe_though_all_is_healthy)
{
    s_begin (1, 2);
    ck_assert (!s_look (true, true));
    ck_assert_uint_eq (s_last[FINDING_ONE_COPY].number, S_PARTS);
    ck_assert_uint_eq (s_count (FINDING_FAULT), 0);
    ck_assert_uint_eq (s_found[FINDING_ALONE], 1);

    ck_assert (!s_look (true, false)); // There were others: their copies are missing
    ck_assert_uint_eq (s_last[FINDING_FEW_MEMBERS].number, 2);
    ck_assert_uint_eq (s_last[FINDING_FEW_MEMBERS].limit, 1);
    s_end ();

    s_begin (3, 1);
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_count (FINDING_FAULT), 0);
    ck_assert_uint_eq (s_found[FINDING_NO_FLOOR], 1);
    s_end ();
}

TEST (a_name_that_came_back_holds_nothing_of_the_process_that_died)
{
    s_begin (2, 1);
    member_t again = { .id = 9, .name = "n2" };
    ck_assert_ptr_nonnull (view_add_member (s_view, &again));
    s_silent = 2;
    view_t *seen = health_observe (s_view, s_answers, NULL);
    ck_assert_str_eq (view_member (seen, 9)->name, "n2");
    ck_assert_str_eq (view_member (seen, 2)->name, "n2#0000000000000002");
    view_destroy (&seen);
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_LOST].number, 2);
    s_end ();
}

TEST (who_may_bring_lost_copies_back_is_named)
{
    s_begin (2, 1);
    s_silent = 2;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_found[FINDING_AWAITED] + s_found[FINDING_UNAVAILABLE], 0);
    ck_assert_uint_eq (s_last[FINDING_LOST].number, 2);
    view_member (s_view, 2)->generation = UINT64_C (1) << MEMBER_STARTS_SHIFT; // It has a folder
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_found[FINDING_AWAITED], 1);
    ck_assert_uint_eq (s_found[FINDING_LOST], 0);
    ck_assert_uint_eq (s_last[FINDING_UNAVAILABLE].number, 2);
    s_end ();
}

TEST (a_partition_without_a_serving_primary_is_unavailable)
{
    s_begin (3, 2);
    view_member (s_view, 1)->unleased = true;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_NO_PRIMARY].number, 2);
    ck_assert_uint_eq (health_count_unavailable (s_view), 2);
    ck_assert_uint_eq (s_found[FINDING_LOST] + s_found[FINDING_UNAVAILABLE], 0);
    s_end ();
}

TEST (a_failover_that_needs_a_slow_disk_is_not_called_automatic)
{
    s_begin (3, 3);
    view_member (s_view, 2)->status = MEMBER_SUSPECT;
    view_member (s_view, 2)->quarantined = LINK_SLOW_DISK;
    s_look (true, false);
    ck_assert_uint_eq (s_found[FINDING_SLOW_QUORUM], 0);
    s_silent = 3;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_SLOW_QUORUM].node, 2);
    ck_assert_uint_eq (s_found[FINDING_NO_PRIMARY], 0);
    s_end ();
}

TEST (a_replica_that_may_not_serve_does_not_count)
{
    s_begin (3, 2);
    s_view->parts[0].unusable = 1; // On n1, and the other replica is on n2
    s_silent = 2;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_UNAVAILABLE].number, 1);
    ck_assert_uint_eq (s_found[FINDING_AWAITED], 1);

    s_view->parts[0].unusable = 3;
    s_silent = 0;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_UNUSABLE].number, 1);
    ck_assert_uint_eq (s_found[FINDING_AWAITED], 0);
    s_end ();
}

TEST (every_awaited_member_is_named_once)
{
    s_begin (3, 1);
    for (node_id_t id = 1; id <= 2; id++) {
        view_member (s_view, id)->generation = UINT64_C (1) << MEMBER_STARTS_SHIFT;
        view_member (s_view, id)->status = MEMBER_SUSPECT;
    }
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_UNAVAILABLE].number, 3);
    ck_assert_uint_eq (s_found[FINDING_AWAITED], 2);
    s_end ();
}

static void
s_find (const health_t *health)
{
    memset (s_found, 0, sizeof s_found);
    health_find (health, s_note, NULL);
}

TEST (a_member_without_a_quorum_does_not_advise_giving_up_data_on_disk)
{
    s_begin (3, 2);
    for (node_id_t id = 2; id <= 3; id++) {
        view_member (s_view, id)->generation = UINT64_C (1) << MEMBER_STARTS_SHIFT;
        view_member (s_view, id)->status = MEMBER_SUSPECT;
    }
    s_find (&(health_t) { .view = s_view });
    ck_assert (s_found[FINDING_NO_COORDINATOR] && s_found[FINDING_UNAVAILABLE]);
    ck_assert_uint_eq (s_found[FINDING_SILENT_VOTER], 2);
    ck_assert_uint_eq (s_found[FINDING_AWAITED], 0);
    s_end ();
}

TEST (a_member_without_a_quorum_does_not_advise_giving_up_data_in_memory)
{
    s_begin (3, 2);
    view_member (s_view, 2)->status = view_member (s_view, 3)->status = MEMBER_SUSPECT;
    s_find (&(health_t) { .view = s_view });
    ck_assert (s_found[FINDING_UNDECIDED] && !s_found[FINDING_LOST]);
    s_end ();
}

TEST (nothing_is_to_be_given_up_while_a_suspect_member_is_running)
{
    s_begin (3, 2);
    view_member (s_view, 2)->status = view_member (s_view, 3)->status = MEMBER_SUSPECT;
    view_member (s_view, 2)->heard = true;
    s_find (&(health_t) { .view = s_view });
    ck_assert (s_found[FINDING_ELECTING] && !s_found[FINDING_NO_COORDINATOR]);
    s_find (&(health_t) { .view = s_view, .coordinator = 1 });
    ck_assert (s_found[FINDING_NO_PRIMARY] && !s_found[FINDING_LOST]);
    s_end ();
}

TEST (a_partition_whose_standby_can_take_over_is_not_lost)
{
    s_begin (3, 1);
    s_view->parts[1].standby = 3;
    s_view->parts[1].electable = true;
    s_silent = 2;
    s_look (true, false);
    ck_assert (s_found[FINDING_NO_PRIMARY] && !s_found[FINDING_LOST]);
    s_end ();
}

TEST (the_firewall_is_not_blamed_for_a_member_that_is_down)
{
    s_begin (3, 2);
    const finding_t alarm = { .kind = FINDING_LINK, .node = 1, .map = "n3" };
    const health_t health = { .view = s_view, .coordinator = 1, .alarms = &alarm, .alarms_count = 1 };
    s_find (&health);
    ck_assert_uint_eq (s_found[FINDING_LINK], 1);
    view_member (s_view, 3)->status = MEMBER_SUSPECT;
    s_find (&health);
    ck_assert_uint_eq (s_found[FINDING_LINK], 0);
    view_member (s_view, 3)->quarantined = LINK_REPLICATION;
    s_find (&health);
    ck_assert_uint_eq (s_found[FINDING_LINK], 1);
    s_end ();
}

TEST (a_followed_map_with_an_idle_timeout_is_reported_once)
{
    s_begin (3, 2);
    const finding_t alarms[] = { { .kind = FINDING_FOLLOWED_IDLE, .node = 1, .map = "config" },
                                 { .kind = FINDING_FOLLOWED_IDLE, .node = 2, .map = "flags" },
                                 { .kind = FINDING_FOLLOWED_IDLE, .node = 3, .map = "config" } };
    s_find (&(health_t) { .view = s_view, .coordinator = 1, .alarms = alarms, .alarms_count = 3 });
    ck_assert_uint_eq (s_found[FINDING_FOLLOWED_IDLE], 2);
    s_end ();
}

TEST (a_member_that_is_not_ready_says_why)
{
    s_begin (3, 2);
    const health_t health = { .view = s_view, .node = 2, .coordinator = 1 };
    s_find (&health);
    ck_assert_ptr_nonnull (strstr (s_last[FINDING_NO_LEASE].map, "cut off"));
    view_member (s_view, 2)->status = MEMBER_LEAVING;
    s_find (&health);
    ck_assert_str_eq (s_last[FINDING_NO_LEASE].map, "is leaving the cluster");
    view_member (s_view, 2)->status = MEMBER_SUSPECT;
    view_member (s_view, 2)->quarantined = LINK_SLOW_DISK;
    s_find (&health);
    ck_assert_str_eq (s_last[FINDING_NO_LEASE].map, "is quarantined");
    s_end ();
}

TEST (what_is_only_in_memory_is_told_where_others_have_folders)
{
    const uint64_t folder = UINT64_C (1) << MEMBER_STARTS_SHIFT;
    s_begin (3, 1);
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_found[FINDING_VOTERS_IN_MEMORY] + s_found[FINDING_IN_MEMORY], 0);
    view_member (s_view, 1)->generation = folder;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_VOTERS_IN_MEMORY].number, 2);
    ck_assert_uint_eq (s_last[FINDING_VOTERS_IN_MEMORY].limit, 3);
    ck_assert_uint_eq (s_last[FINDING_IN_MEMORY].number,
                       2); // Of four, this member has the first and the last
    view_member (s_view, 2)->generation = folder;
    ck_assert (!s_look (true, false));
    ck_assert_uint_eq (s_found[FINDING_VOTERS_IN_MEMORY], 0);
    ck_assert_uint_eq (s_last[FINDING_IN_MEMORY].number, 1);
    s_end ();
}

TEST (a_long_name_is_cut_between_characters)
{
    s_begin (1, 1);
    member_t again = { .id = 9 };
    for (unsigned at = 0; at < VIEW_NAME_MAX; at += 2)
        memcpy (again.name + at, "\xc3\xa4", 2);
    memcpy (s_view->members[0].name, again.name, sizeof again.name);
    ck_assert_ptr_nonnull (view_add_member (s_view, &again));
    s_silent = 1;
    view_t *seen = health_observe (s_view, s_answers, NULL);
    const char *name = view_member (seen, 1)->name;
    ck_assert_uint_eq (strlen (name), 46 + 17);
    ck_assert_str_eq (name + 46, "#0000000000000001");
    view_destroy (&seen);
    s_end ();
}

TEST (maps_that_refuse_writes_are_named)
{
    buf_t text = BUF_INIT;
    s_begin (3, 2);
    map_settings_t map = { .name = "orders", .min_sync = 2 };
    ck_assert (view_set_map (s_view, &map));
    s_look (true, false);
    ck_assert_uint_eq (s_found[FINDING_MIN_SYNC], 0);
    s_view->parts[3].reps_count = 1;
    s_look (true, false);
    finding_t finding = s_last[FINDING_MIN_SYNC];
    finding.map = s_view->maps[0].name; // That of the view which was looked at is gone
    finding_describe (&finding, s_view, &text);
    buf_add (&text, "", 1);
    ck_assert_str_eq (
        (char *) text.data,
        "1 partitions reject writes to map orders because they have fewer replicas than its min_sync of 2");
    buf_clear (&text);
    s_end ();
}

static bool
s_says (finding_kind_t kind, const char *words)
{
    buf_t text = BUF_INIT;
    s_look (true, false);
    finding_describe (&s_last[kind], s_view, &text);
    buf_add (&text, "", 1);
    bool says = s_found[kind] && strstr ((char *) text.data, words);
    buf_clear (&text);
    return says;
}

TEST (a_floor_of_one_is_reported_with_the_next_step)
{
    s_begin (3, 2);
    ck_assert (s_says (FINDING_NO_FLOOR, "run `zgrid set copies 3`"));
    s_view->copies = 5;
    ck_assert (s_says (FINDING_NO_FLOOR, "run `zgrid set copies 5`"));
    s_view->floor_wanted = 1;
    ck_assert (s_says (FINDING_NO_FLOOR, "run `zgrid set min_sync 2`"));
    s_view->level = VIEW_LEVEL_OLDEST;
    ck_assert (s_says (FINDING_NO_FLOOR, "after `zgrid upgrade finish`"));
    s_end ();
}

TEST (two_members_are_healthy_unless_a_third_has_failed)
{
    s_begin (2, 3);
    s_view->floor_wanted = VIEW_FLOOR;
    ck_assert (s_says (FINDING_NO_FLOOR, "add members"));
    ck_assert_uint_eq (s_count (FINDING_FAULT), 0);
    s_view->floor = VIEW_FLOOR;
    ck_assert (s_says (FINDING_AT_FLOOR, "no member can be spared"));
    ck_assert (!s_orderly);
    ck_assert_uint_eq (s_found[FINDING_FEW_MEMBERS], 1);
    s_view->parts[0].reps_count = 1;
    ck_assert (s_says (FINDING_MIN_SYNC, "1 partitions reject writes because"));
    s_end ();
}

TEST (a_single_voter_allows_only_an_orderly_stop)
{
    s_begin (2, 2);
    s_view->voters_count = 1;
    ck_assert (!s_look (true, false));
    ck_assert (s_orderly);
    ck_assert_uint_eq (s_last[FINDING_SINGLE_VOTER].node, 1);
    ck_assert_uint_eq (s_count (FINDING_FAULT), 0);
    s_silent = 2;
    s_look (true, false);
    ck_assert (!s_orderly);
    s_end ();
}

TEST (a_zone_without_which_the_floor_cannot_be_met_gets_a_hint)
{
    s_begin (4, 3);
    s_view->floor = VIEW_FLOOR;
    s_view->voters[0] = s_view->members[3].id;
    s_view->voters[1] = s_view->members[1].id;
    s_view->voters[2] = s_view->members[2].id;
    for (uint32_t at = 0; at < 4; at++)
        s_view->members[at].zone[0] = "aabc"[at];
    s_look (true, false);
    ck_assert_uint_eq (s_found[FINDING_ZONE_FLOOR], 0);

    s_view->members[3].witness = true;
    ck_assert (s_says (FINDING_ZONE_FLOOR, "outside zone a"));
    s_end ();
}

TEST (a_zone_that_the_cluster_depends_on_gets_a_hint)
{
    s_begin (3, 2);
    for (uint32_t at = 0; at < 3; at++)
        s_view->members[at].zone[0] = 'a';
    ck_assert (s_look (true, false));
    ck_assert_uint_eq (s_count (FINDING_HINT), 0);

    s_view->members[2].zone[0] = 'b';
    ck_assert (s_look (true, false));
    ck_assert_uint_eq (s_last[FINDING_ZONE_QUORUM].number, 2);
    ck_assert_uint_eq (s_last[FINDING_ZONE_REPLICAS].number, 2);
    ck_assert_uint_eq (s_count (FINDING_HINT), 2);
    ck_assert_uint_eq (s_count (FINDING_FAULT), 0);

    s_view->members[1].zone[0] = 'c';
    ck_assert (s_look (true, false));
    ck_assert_uint_eq (s_count (FINDING_HINT), 0);
    s_end ();
}
