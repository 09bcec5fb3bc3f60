//  check_map_admin: operators change settings of maps; the cluster agrees on them.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "lib/grid.h"
#include "lib/test.h"
#include "protocol/status.h"

static grid_t s_grid;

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

static const map_settings_t *
s_settings (const char *name)
{
    return view_map (grid_view (&s_grid), bytes_str (name));
}

TEST_CASE ("map_admin", .setup = s_setup, .teardown = s_teardown, .timeout = 60);

TEST (settings_of_maps_are_agreed_on_and_taken_back)
{
    unsigned node = (grid_begin (&s_grid, 3) + 1) % 3;
    const char *text;

    ck_assert_uint_eq (grid_admin (&s_grid, node,
                                   "map m min_sync 2 ttl 60000 idle 5000 max_entries 1000 max_bytes 1048576"
                                   " policy s3fifo events put,evict",
                                   &text),
                       ZGRID_OK);
    const map_settings_t *map = s_settings ("m");
    ck_assert (map->ttl == 60000 && map->idle == 5000 && map->max_entries == 1000 && map->max_bytes == 1048576
               && map->policy == MAP_POLICY_S3FIFO && map->events == 9);
    //  All of a request, or nothing of it
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m ttl 1 idle soon", &text), ZGRID_MALFORMED);
    ck_assert_ptr_nonnull (strstr (text, "idle"));
    ck_assert_uint_eq (s_settings ("m")->ttl, 60000);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m ttl 0", &text), ZGRID_OK);
    ck_assert (s_settings ("m")->ttl == 0 && s_settings ("m")->idle == 5000);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m", &text), ZGRID_MALFORMED);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m ttl", &text), ZGRID_MALFORMED);
    //  A cp map need not be declared for the usual settings; an ap map stays one
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m reset", &text), ZGRID_OK);
    ck_assert (s_settings ("m")->idle == 0 && grid_view (&s_grid)->maps_count == 0);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m reset", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map a mode ap ttl 5", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map a max_bytes 5", &text), ZGRID_MISMATCH);
    ck_assert_ptr_nonnull (strstr (text, "max_bytes"));
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map a reset", &text), ZGRID_OK);
    ck_assert (s_settings ("a")->ttl == 0 && s_settings ("a")->mode == MAP_AP);
}

TEST (only_the_end_of_a_mirror_makes_its_map_writable)
{
    grid_begin (&s_grid, 3);
    const char *text;

    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m mirrored on", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m ttl 5", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m reset", &text), ZGRID_OK);
    ck_assert (s_settings ("m")->mirrored && s_settings ("m")->ttl == 0);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m mirrored off", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_view (&s_grid)->maps_count, 0);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map zgrid.mirror mirrored on", &text), ZGRID_MALFORMED);
}

TEST (a_delayed_mirror_cannot_undo_a_promotion)
{
    grid_begin (&s_grid, 3);
    const char *text;
    char order[64];

    snprintf (order, sizeof order, "map m mirrored on %" PRIu64, grid_view (&s_grid)->version);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m mirrored off", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, order, &text), ZGRID_MISMATCH);
    snprintf (order, sizeof order, "map m mirrored on %" PRIu64, grid_view (&s_grid)->version);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, order, &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, order, &text), ZGRID_OK);
    ck_assert (s_settings ("m")->mirrored);
}

TEST (a_reset_keeps_the_min_sync_of_a_protected_map)
{
    grid_begin (&s_grid, 3);
    const char *text;

    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m min_sync 2 ttl 5 protected yes", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m reset", &text), ZGRID_OK);
    ck_assert (s_settings ("m")->min_sync == 2 && s_settings ("m")->ttl == 0);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m protected no", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m reset", &text), ZGRID_OK);
    ck_assert_uint_eq (s_settings ("m")->min_sync, 1);
}

TEST (an_ap_map_is_reverted_only_on_request)
{
    grid_begin (&s_grid, 1);
    const char *text;

    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map a revert", &text), ZGRID_MISMATCH);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map a mode ap ttl 5", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map a mode cp", &text), ZGRID_MISMATCH);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map a revert", &text), ZGRID_OK);
    ck_assert (s_settings ("a")->ttl == 5 && s_settings ("a")->mode == MAP_CP);
}

TEST (maps_with_settings_of_their_own_are_limited)
{
    grid_begin (&s_grid, 1);
    const char *text;
    char words[64];

    for (unsigned map = 0; map < VIEW_MAPS_MAX; map++) {
        snprintf (words, sizeof words, "map m%u ttl 5", map);
        ck_assert_uint_eq (grid_admin (&s_grid, 0, words, &text), ZGRID_OK);
    }
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map more ttl 5", &text), ZGRID_TOOBIG);
    ck_assert_uint_gt (strlen (text), 0);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m7 ttl 6", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map m8 reset", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, 0, "map more ttl 5", &text), ZGRID_OK);
}

TEST (the_events_of_all_databases_change_at_once)
{
    unsigned node = (grid_begin (&s_grid, 3) + 1) % 3;
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db:1 events evict", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db:2 mode ap", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 4 none put", &text), ZGRID_OK);
    ck_assert (s_settings ("db")->events == MAP_EVENT_PUT && s_settings ("db:3")->events == MAP_EVENT_PUT);
    ck_assert (s_settings ("db:2")->events == 0 && !*s_settings ("db:4")->name);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 4 put none", &text), ZGRID_OK);
    ck_assert (!*s_settings ("db")->name && !*s_settings ("db:3")->name);
    ck_assert_uint_eq (s_settings ("db:1")->events, MAP_EVENT_PUT | MAP_EVENT_EVICT);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 0 none put", &text), ZGRID_MALFORMED);
}

TEST (the_events_of_many_databases_leave_room_for_other_maps)
{
    unsigned node = grid_begin (&s_grid, 3);
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 1024 none all", &text), ZGRID_OK);
    ck_assert_uint_eq (s_settings ("db:900")->events, MAP_EVENT_ALL);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map m ttl 1000", &text), ZGRID_OK);
}

TEST (events_alone_do_not_fix_the_mode_of_a_database)
{
    unsigned node = grid_begin (&s_grid, 3);
    const char *text;
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 4 none all", &text), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db:1 mode ap", &text), ZGRID_OK);
    ck_assert (s_settings ("db:1")->mode == MAP_AP && s_settings ("db:1")->events == 0);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db:2 ttl 1000", &text), ZGRID_OK);
    ck_assert_uint_eq (s_settings ("db:2")->events, MAP_EVENT_ALL);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db:2 mode ap", &text), ZGRID_MISMATCH);
}

TEST (classes_last_until_an_operator_sets_the_events)
{
    unsigned node = grid_begin (&s_grid, 3);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 3 none put 34818", nullptr), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 3 put put 36866", nullptr), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db ttl 1000", nullptr), ZGRID_OK);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "map db:1 events all", nullptr), ZGRID_OK);
    ck_assert (s_settings ("db")->classes == 36866 && s_settings ("db:1")->classes == 0);
    ck_assert_uint_eq (grid_admin (&s_grid, node, "events db 3 put none 32768", nullptr), ZGRID_OK);
    ck_assert (s_settings ("db")->classes == 0 && s_settings ("db:1")->classes == 32768);
    ck_assert_str_eq (s_settings ("db:2")->name, "");
}

//  One member lags behind, and then either catches up or dies.
TEST_LOOP (a_barrier_waits_for_every_serving_member, 0, 2)
{
    unsigned node = grid_begin (&s_grid, 3), late = (node + 1) % 3, status;
    const char *text;
    cluster_t *cluster = s_grid.nodes[node].cluster;
    uint64_t version = cluster_view (cluster)->version;
    for (unsigned at = 0; at < 3; at++)
        cluster_set_applied (s_grid.nodes[at].cluster, version - (at == late));
    bytes_t word = bytes_str ("barrier");
    uint64_t number = cluster_admin (cluster, &word, 1, s_grid.now);
    grid_run (&s_grid, 500);
    ck_assert (!cluster_answer (cluster, number, &status, &text, s_grid.now));
    if (_i)
        grid_kill (&s_grid, late);
    else
        cluster_set_applied (s_grid.nodes[late].cluster, version);
    grid_run (&s_grid, _i ? 3000 : 20);
    ck_assert (cluster_answer (cluster, number, &status, &text, s_grid.now));
    ck_assert_uint_eq (status, ZGRID_OK);
}
