//  check_returning: members whose folders survive their processes come back as the same members, and vote
//  for what they have promised.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/cluster_impl.h"
#include "cluster/membership/late_members.h"
#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

static void
s_setup (void)
{
    grid_init (&s_grid, 17);
    s_grid.disks = true;
}

static void
s_teardown (void)
{
    grid_clear (&s_grid);
}

static const member_t *
s_member (unsigned node)
{
    return view_member (grid_view (&s_grid), grid_id (&s_grid, node));
}

TEST_CASE ("returning", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (all_members_return_in_any_order)
{
    static const unsigned orders[][3] = { { 0, 1, 2 }, { 2, 0, 1 }, { 1, 2, 0 } };
    grid_begin (&s_grid, 3);
    uint64_t cluster = grid_view (&s_grid)->cluster;
    for (unsigned round = 0; round < 3; round++) {
        uint64_t epochs[8];
        for (uint32_t partition = 0; partition < 8; partition++)
            epochs[partition] = grid_view (&s_grid)->parts[partition].epoch;
        for (unsigned node = 0; node < 3; node++)
            grid_kill (&s_grid, node);
        grid_run (&s_grid, 500);
        for (unsigned at = 0; at < 3; at++) {
            grid_return (&s_grid, orders[round][at]);
            grid_run (&s_grid, at == 0 ? 3000 : 100);
            //  One of three decides nothing
            ck_assert (at != 0 || grid_coordinator (&s_grid) == GRID_MAX);
        }
        grid_until (&s_grid, 20000, grid_healthy);
        ck_assert_uint_eq (grid_view (&s_grid)->cluster, cluster);
        for (unsigned node = 0; node < 3; node++)
            ck_assert_uint_eq (member_starts (s_member (node)), round + 2);
        //  Nothing from an earlier life counts
        for (uint32_t partition = 0; partition < 8; partition++)
            ck_assert_uint_gt (grid_view (&s_grid)->parts[partition].epoch, epochs[partition]);
    }
}

TEST (a_coordinator_whose_disk_hangs_makes_way)
{
    unsigned sick = grid_begin (&s_grid, 3);
    const char *text;
    s_grid.nodes[sick].broken = true;
    grid_admin (&s_grid, sick, "map m ttl 1000", &text); // It cannot commit this
    grid_run (&s_grid, 3000);
    ck_assert_uint_ne (grid_coordinator (&s_grid), GRID_MAX);
    ck_assert_uint_ne (grid_coordinator (&s_grid), sick);
    ck_assert_uint_eq (grid_admin (&s_grid, sick, "map m ttl 2000", &text), ZGRID_OK);
    ck_assert (grid_leased (&s_grid, sick));
    s_grid.nodes[sick].broken = false;
    grid_until (&s_grid, 5000, grid_healthy);
}

TEST (one_returns_before_it_is_missed)
{
    unsigned coordinator = grid_begin (&s_grid, 3), other = (coordinator + 1) % 3;
    grid_kill (&s_grid, other);
    grid_run (&s_grid, 50);
    grid_return (&s_grid, other);
    //  What others know of its earlier life says nothing
    ck_assert_ptr_null (cluster_view (s_grid.nodes[other].cluster));
    uint64_t took = grid_until (&s_grid, 2000, grid_healthy);
    ck_assert_uint_lt (took, 450); // Without having been a suspect
    ck_assert_uint_eq (member_starts (s_member (other)), 2);
    ck_assert_uint_eq (s_grid.nodes[other].vote.listed, 2); // A folder that was copied is the member's now
}

TEST (a_new_member_with_a_data_directory_joins_without_warnings)
{
    grid_begin (&s_grid, 3);
    for (unsigned added = 0; added < 3; added++) {
        unsigned node = grid_start (&s_grid, true);
        grid_until (&s_grid, 15000, grid_healthy);
        ck_assert_uint_eq (cluster_stats (s_grid.nodes[node].cluster)->refused, 0);
    }
}

TEST (who_was_forgotten_is_taken_in_again)
{
    unsigned coordinator = grid_begin (&s_grid, 4), other = (coordinator + 1) % 4;
    grid_kill (&s_grid, other);
    grid_run (&s_grid, 40000);
    ck_assert_ptr_null (s_member (other));
    grid_return (&s_grid, other);
    grid_until (&s_grid, 10000, grid_healthy);
    ck_assert_uint_eq (member_starts (s_member (other)), 2);
}

static bool
s_has_all_copies (grid_t *self)
{
    const view_t *view = grid_view (self);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].reps_count != view_copies (view))
            return false;
    return true;
}

//  Unless it stays away for too long.
TEST (missing_copies_wait_for_their_member)
{
    s_grid.config.return_wait = 10000;
    unsigned coordinator = grid_begin (&s_grid, 4), other = (coordinator + 1) % 4;
    grid_until (&s_grid, 20000, grid_healthy);
    grid_kill (&s_grid, other);
    grid_run (&s_grid, 8000);
    ck_assert (!s_has_all_copies (&s_grid));
    const cluster_t *cluster = s_grid.nodes[coordinator].cluster;
    char names[32];
    uint64_t left;
    ck_assert_uint_eq (cluster_deferred_rebuilds (cluster, REBUILD_WAIT_DISK, names, sizeof names, &left),
                       view_health (grid_view (&s_grid)).under_replicated);
    ck_assert_str_eq (names, s_member (other)->name);
    ck_assert (left > 2000 && left < 3000);
    grid_return (&s_grid, other);
    ck_assert_uint_lt (grid_until (&s_grid, 5000, s_has_all_copies), 3000);
    grid_until (&s_grid, 20000, grid_healthy);
    ck_assert_uint_eq (cluster_deferred_rebuilds (cluster, REBUILD_WAIT_DISK, names, sizeof names, &left), 0);
    grid_kill (&s_grid, other);
    grid_run (&s_grid, 9000);
    ck_assert (!s_has_all_copies (&s_grid));
    grid_until (&s_grid, 20000, s_has_all_copies);
}

static bool
s_all_are_up (grid_t *self)
{
    return view_health (grid_view (self)).suspects == 0;
}

static unsigned s_deaf;

static bool
s_receives_nothing (const grid_t *grid, unsigned from, unsigned to)
{
    (void) grid;
    (void) from;
    return to == s_deaf;
}

//  Returns a member that has been away until the others did without its copies. It is just being listed, and
//  their connections to it are not there yet.
static unsigned
s_return_late (void)
{
    s_grid.config.return_wait = 10000;
    s_grid.config.partitions = 96; // More than come back at once
    unsigned coordinator = grid_begin (&s_grid, 3), other = (coordinator + 1) % 3;
    grid_until (&s_grid, 20000, grid_healthy);
    grid_kill (&s_grid, other);
    grid_run (&s_grid, 8000);
    s_deaf = other;
    s_grid.cut = s_receives_nothing;
    grid_return (&s_grid, other);
    for (unsigned ms = 0; ms < 5000 && member_starts (s_member (other)) == 1; ms++)
        grid_run (&s_grid, 1);
    ck_assert_uint_eq (member_starts (s_member (other)), 2);
    return other;
}

//  It sends heartbeats only once it knows the view that lists it.
TEST (the_silence_of_an_earlier_start_does_not_count)
{
    s_return_late ();
    for (unsigned ms = 0; ms < 300; ms++) {
        ck_assert (s_all_are_up (&s_grid));
        grid_run (&s_grid, 1);
    }
}

TEST (copies_wait_again_for_a_member_that_ends_again)
{
    unsigned other = s_return_late ();
    grid_kill (&s_grid, other);
    uint32_t missing = view_health (grid_view (&s_grid)).copies_missing;
    grid_run (&s_grid, 5000);
    ck_assert_uint_gt (missing, 0);
    ck_assert_uint_ge (view_health (grid_view (&s_grid)).copies_missing, missing);
}

//  What it has promised and written since is missing there.
TEST (an_older_copy_of_a_folder_is_refused)
{
    unsigned coordinator = grid_begin (&s_grid, 3), other = (coordinator + 1) % 3;
    for (unsigned starts = 2; starts < 4; starts++) {
        grid_kill (&s_grid, other);
        grid_return (&s_grid, other);
        grid_until (&s_grid, 5000, grid_healthy);
    }
    grid_kill (&s_grid, other);
    s_grid.nodes[other].member.generation -= UINT64_C (2) << MEMBER_STARTS_SHIFT;
    s_grid.nodes[other].member.beacon_port += 100; // On another machine
    grid_return (&s_grid, other);
    grid_run (&s_grid, 2000);
    ck_assert_int_eq (cluster_state (s_grid.nodes[other].cluster), CLUSTER_REFUSED);
    ck_assert_ptr_nonnull (strstr (cluster_why (s_grid.nodes[other].cluster), "an older copy"));
}

#define S_RESTART_WAIT 20000

static unsigned
s_begin_with_one_voter (void)
{
    s_grid.config.restart_wait = S_RESTART_WAIT;
    unsigned voter = grid_begin (&s_grid, 2);
    ck_assert_uint_eq (grid_view (&s_grid)->voters_count, 1);
    return voter;
}

//  Restarts the only voter that often, kills it, and rolls its disk back.
static void
s_roll_back_voter (unsigned voter, unsigned starts)
{
    grid_node_t *node = &s_grid.nodes[voter];
    cluster_vote_t old_vote = node->vote;
    view_t *old_view = view_copy (node->kept);
    for (unsigned restart = 0; restart < starts; restart++) {
        grid_kill (&s_grid, voter);
        grid_return (&s_grid, voter);
        grid_run (&s_grid, 2000);
        ck_assert (grid_leased (&s_grid, voter)); // The other member has answered, so there was no wait
    }
    grid_kill (&s_grid, voter);
    view_destroy (&node->kept);
    node->vote = old_vote;
    node->vote.view = node->kept = old_view;
    node->member.generation -= (uint64_t) starts << MEMBER_STARTS_SHIFT;
}

TEST (an_only_voter_that_has_missed_one_start_continues_from_the_newest_view)
{
    unsigned voter = s_begin_with_one_voter ();
    s_roll_back_voter (voter, 1);
    grid_return (&s_grid, voter);
    grid_run (&s_grid, 3000);
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, voter, "map m ttl 1000", &text), ZGRID_OK);
}

TEST (an_only_voter_with_an_old_disk_is_refused_by_a_member_that_has_restarted_too)
{
    unsigned voter = s_begin_with_one_voter ();
    s_roll_back_voter (voter, 2);
    grid_kill (&s_grid, 1 - voter);
    grid_return (&s_grid, 1 - voter);
    grid_return (&s_grid, voter);
    grid_run (&s_grid, 3000);
    ck_assert_int_eq (cluster_state (s_grid.nodes[voter].cluster), CLUSTER_REFUSED);
}

//  grid_run fails if one version is committed with two contents.
TEST (an_only_voter_with_an_old_disk_commits_nothing_while_it_is_cut_off)
{
    unsigned voter = s_begin_with_one_voter ();
    grid_node_t *node = &s_grid.nodes[voter];
    s_roll_back_voter (voter, 2);
    node->cut = true;
    grid_return (&s_grid, voter);
    grid_run (&s_grid, S_RESTART_WAIT - 9500);
    char text[CLUSTER_TEXT_MAX];
    cluster_missing (node->cluster, text, sizeof text);
    ck_assert_ptr_nonnull (strstr (text, "continues alone in 10 s"));
    ck_assert_uint_eq (grid_coordinator (&s_grid), GRID_MAX);
    node->cut = false;
    grid_run (&s_grid, 2000);
    ck_assert_int_eq (cluster_state (node->cluster), CLUSTER_REFUSED);
}

TEST (an_only_voter_waits_once_for_a_member_that_stays_away)
{
    unsigned voter = s_begin_with_one_voter ();
    grid_kill (&s_grid, 1 - voter);
    grid_kill (&s_grid, voter);
    grid_return (&s_grid, voter);
    grid_run (&s_grid, S_RESTART_WAIT - 100);
    ck_assert (!grid_leased (&s_grid, voter));
    grid_run (&s_grid, 2000);
    ck_assert (grid_leased (&s_grid, voter));
    ck_assert (!late_members_delay (s_grid.nodes[voter].cluster, 0));
}

//  The other machine comes back with its data directory, or with an empty one.
TEST_LOOP (an_only_voter_stops_waiting_when_the_other_machine_starts, 0, 2)
{
    unsigned voter = s_begin_with_one_voter ();
    grid_kill (&s_grid, 1 - voter);
    grid_kill (&s_grid, voter);
    grid_return (&s_grid, voter);
    grid_run (&s_grid, 3000);
    if (_i == 0)
        grid_return (&s_grid, 1 - voter);
    else
        grid_restart (&s_grid, 1 - voter, true);
    grid_run (&s_grid, 2000);
    ck_assert (grid_leased (&s_grid, voter));
}

//  The copy has forgotten that it voted for a failover. Together with the old primary, which has not heard of
//  that failover either, it would be a quorum.
TEST (an_unverified_copy_renews_no_lease)
{
    unsigned coordinator = grid_begin (&s_grid, 3), copied = (coordinator + 1) % 3;
    unsigned deposed = (coordinator + 2) % 3;
    grid_node_t *node = &s_grid.nodes[copied];
    cluster_vote_t old_vote = node->vote;
    view_t *old_view = view_copy (node->kept);
    s_grid.nodes[deposed].cut = true;
    grid_run (&s_grid, 2000);
    ck_assert_uint_eq (s_member (deposed)->status, MEMBER_SUSPECT);

    grid_kill (&s_grid, copied);
    view_destroy (&node->kept);
    node->vote = old_vote;
    node->vote.view = node->kept = old_view;
    node->vote.adopted = true;
    s_grid.nodes[coordinator].cut = true;
    grid_run (&s_grid, 10);
    s_grid.nodes[deposed].cut = false;
    grid_return (&s_grid, copied);
    for (unsigned ms = 0; ms < 3000; ms++) {
        grid_run (&s_grid, 1);
        ck_assert (!grid_leased (&s_grid, deposed));
    }
}

TEST_LOOP (moved_directories_regain_their_leases, 1, 4)
{
    grid_begin (&s_grid, 3);
    for (unsigned node = 0; node < (unsigned) _i; node++) {
        grid_kill (&s_grid, node);
        s_grid.nodes[node].vote.adopted = true;
        grid_return (&s_grid, node);
    }
    grid_until (&s_grid, 20000, grid_healthy);
    grid_run (&s_grid, 500);
    for (unsigned node = 0; node < 3; node++)
        ck_assert (grid_leased (&s_grid, node));
}

static unsigned
s_start_copy (unsigned original)
{
    unsigned copy = s_grid.count++;
    grid_node_t *at = &s_grid.nodes[copy];
    *at = s_grid.nodes[original];
    at->cluster = NULL;
    at->vote.view = at->kept = view_copy (at->kept);
    at->member.beacon_port += 100;
    grid_return (&s_grid, copy);
    return copy;
}

//  Somebody has adopted a copy of a folder whose original is in use.
TEST (a_copy_does_not_take_the_place_of_a_member_that_lives)
{
    unsigned coordinator = grid_begin (&s_grid, 3);
    for (unsigned node = 0; node < 2; node++) {
        grid_run (&s_grid, 1000);
        unsigned original = (coordinator + node) % 3, copy = s_start_copy (original);
        grid_node_t *at = &s_grid.nodes[copy];
        grid_run (&s_grid, 5000);
        ck_assert_int_eq (cluster_state (at->cluster), CLUSTER_REFUSED);
        ck_assert_ptr_nonnull (strstr (cluster_why (at->cluster), "a copy of a running member's"));
        ck_assert_int_eq (cluster_state (s_grid.nodes[original].cluster), CLUSTER_MEMBER);
        ck_assert (grid_leased (&s_grid, original));
        grid_kill (&s_grid, copy);
        grid_kill (&s_grid, original);
        grid_return (&s_grid, original);
        grid_run (&s_grid, 5000);
        ck_assert (grid_leased (&s_grid, original));
    }
}

TEST (a_rejected_copy_does_not_block_the_next_start)
{
    unsigned original = (grid_begin (&s_grid, 3) + 1) % 3;
    grid_run (&s_grid, 1000);
    unsigned copy = s_start_copy (original);
    for (int step = 0; cluster_state (s_grid.nodes[copy].cluster) != CLUSTER_REFUSED; step++) {
        ck_assert_int_lt (step, 500);
        grid_run (&s_grid, 10);
    }
    grid_kill (&s_grid, copy);
    grid_kill (&s_grid, original);
    grid_run (&s_grid, 1000);
    grid_return (&s_grid, original);
    grid_run (&s_grid, 5000);
    ck_assert (grid_leased (&s_grid, original));
}

//  The heartbeat is a late one from the previous process, or one from the new process that overtakes a MEET.
TEST_LOOP (a_member_is_not_mistaken_for_a_copy_of_itself, 0, 2)
{
    //  Without a quorum, the view stays as it is, and the returning member keeps sending MEET.
    s_grid.config.voters_max = 5;
    grid_begin (&s_grid, 5);
    uint64_t generation = (member_starts (s_member (1)) + (uint64_t) _i) << MEMBER_STARTS_SHIFT;
    uint64_t killed_at = s_grid.now;
    for (unsigned node = 1; node < 5; node++)
        grid_kill (&s_grid, node);
    grid_return (&s_grid, 1);
    grid_run (&s_grid, 2000);
    ck_assert (heartbeat_on_hb (
        s_grid.nodes[0].cluster, grid_id (&s_grid, 1),
        PEER_MESSAGE (HB, .generation = generation, .echo = _i ? s_grid.now - 500 : killed_at)));
    grid_run (&s_grid, 5000);
    ck_assert_int_ne (cluster_state (s_grid.nodes[1].cluster), CLUSTER_REFUSED);
}

TEST (a_folder_of_another_cluster_is_told)
{
    char text[512];
    grid_begin (&s_grid, 3);
    unsigned other = grid_start (&s_grid, false);
    for (unsigned node = 0; node < 3; node++)
        grid_kill (&s_grid, node);
    grid_return (&s_grid, 0);
    cluster_add_seed (s_grid.nodes[0].cluster, "tcp://10.0.0.3:7000");
    grid_run (&s_grid, 5000);
    ck_assert_int_eq (cluster_state (s_grid.nodes[other].cluster), CLUSTER_MEMBER);
    cluster_missing (s_grid.nodes[0].cluster, text, sizeof text);
    ck_assert_ptr_nonnull (strstr (text, "1 of 3 voters are back"));
    ck_assert_msg (strstr (text, "another cluster answers at tcp://10.0.0.3:7000") != NULL, "%s", text);
}

static bool
s_has_coordinator (grid_t *self)
{
    return grid_coordinator (self) != GRID_MAX;
}

TEST (a_vote_that_is_not_on_disk_is_not_given)
{
    unsigned coordinator = grid_begin (&s_grid, 3), other = (coordinator + 1) % 3;
    s_grid.nodes[other].broken = true;
    grid_kill (&s_grid, coordinator);
    grid_run (&s_grid, 5000);
    ck_assert (!s_has_coordinator (&s_grid));
    s_grid.nodes[other].broken = false;
    grid_until (&s_grid, 5000, s_has_coordinator);
}

//  ------------------------------------------------------------------------------------------------
//  Members that do not sync always

static const part_t *
s_part (void)
{
    return &grid_view (&s_grid)->parts[0];
}

static unsigned
s_node (node_id_t id)
{
    unsigned node = 0;
    while (grid_id (&s_grid, node) != id)
        node++;
    return node;
}

static void
s_return (unsigned node, uint64_t sound_to)
{
    static uint64_t all[3][GRID_PARTITIONS_MAX];
    for (unsigned partition = 0; partition < GRID_PARTITIONS_MAX; partition++)
        all[node][partition] = sound_to;
    s_grid.config.sound_to = all[node];
    grid_return (&s_grid, node);
    s_grid.config.sound_to = NULL;
}

static unsigned
s_recovered (void)
{
    unsigned count = 0;
    for (unsigned node = 0; node < 3; node++)
        count += s_grid.nodes[node].events[EVENT_PARTITION_RECOVERED];
    return count;
}

TEST (a_copy_in_doubt_gives_way_to_one_that_lives)
{
    grid_begin (&s_grid, 3);
    unsigned primary = s_node (s_part ()->primary);
    grid_kill (&s_grid, primary);
    grid_run (&s_grid, 50);
    s_return (primary, 1000);
    for (uint64_t epoch = s_part ()->epoch; s_part ()->epoch <= epoch + 1;)
        grid_run (&s_grid, 1);
    ck_assert_uint_ne (s_part ()->primary, grid_id (&s_grid, primary));
    grid_until (&s_grid, 10000, grid_healthy);
    ck_assert (!cluster_doubts (s_grid.nodes[primary].cluster));
    ck_assert_uint_eq (s_recovered (), 0);
}

//  Ends all members, and brings back one copy of the first partition, and the member without one.
static unsigned
s_return_without_one (void)
{
    grid_begin (&s_grid, 3);
    unsigned first = s_node (s_part ()->reps[0]), last = s_node (s_part ()->reps[1]);
    for (unsigned node = 0; node < 3; node++)
        grid_kill (&s_grid, node);
    s_return (first, 1000);
    s_return (3 - first - last, 5000);
    grid_run (&s_grid, 5000);
    ck_assert_uint_eq (s_part ()->reps_count, 2); // It waits
    return last;
}

static bool
s_is_decided (grid_t *grid)
{
    return grid_view (grid)->parts[0].reps_count == 1;
}

TEST (of_copies_in_doubt_the_last_one_that_was_synced_counts)
{
    unsigned last = s_return_without_one ();
    s_return (last, 3000);
    grid_until (&s_grid, 5000, s_is_decided);
    ck_assert_uint_eq (s_part ()->primary, grid_id (&s_grid, last));
    ck_assert_uint_gt (s_recovered (), 0);
    grid_until (&s_grid, 10000, grid_healthy);
}

TEST (a_copy_that_is_whole_is_enough)
{
    unsigned last = s_return_without_one ();
    s_return (last, 0);
    grid_until (&s_grid, 5000, s_is_decided);
    ck_assert_uint_eq (s_part ()->primary, grid_id (&s_grid, last));
    grid_until (&s_grid, 10000, grid_healthy);
}

TEST (an_operator_goes_on_with_a_copy_in_doubt)
{
    unsigned last = s_return_without_one (),
             first = s_node (s_part ()->reps[s_part ()->reps[0] == grid_id (&s_grid, last)]);
    const char *text;
    ck_assert_int_eq (grid_admin (&s_grid, first, "recover 0 accept-data-loss", &text), ZGRID_OK);
    grid_until (&s_grid, 5000, s_is_decided);
    ck_assert_uint_eq (s_part ()->primary, grid_id (&s_grid, first));
}
