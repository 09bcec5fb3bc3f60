//  check_sizing: the default numbers of threads fit the cores and the file limit.
//  SPDX-License-Identifier: MPL-2.0
#include "base/sizing.h"
#include "lib/test.h"

static void
s_expect (sizing_t sizing, uint32_t actors, uint32_t routers)
{
    sizing.partitions = sizing.partitions ? sizing.partitions : 271;
    sizing.files = sizing.files ? sizing.files : 1 << 20;
    thread_counts_t counts = sizing_choose (&sizing);
    ck_assert_msg (counts.actors == actors && counts.routers == routers, "%u cores: %u actors and %u routers",
                   sizing.cores, counts.actors, counts.routers);
}

TEST (small_machines_get_an_actor_for_each_core)
{
    s_expect ((sizing_t) { .cores = 1, .peers = 2, .files = 1024 }, 1, 1);
    s_expect ((sizing_t) { .cores = 2, .peers = 2, .files = 1024 }, 2, 1);
    s_expect ((sizing_t) { .cores = 4, .peers = 2, .files = 1024 }, 4, 3);
    s_expect ((sizing_t) { .cores = 4, .peers = 2, .partitions = 1 }, 1, 1);
}

TEST (only_members_limit_their_connections)
{
    s_expect ((sizing_t) { .cores = 16, .peers = 2 }, 8, 8);
    s_expect ((sizing_t) { .cores = 64, .peers = 2 }, 16, 16);
    s_expect ((sizing_t) { .cores = 256, .peers = 2 }, 64, 16);
    s_expect ((sizing_t) { .cores = 64 }, 64, 16);
}

TEST (configured_numbers_are_kept)
{
    s_expect ((sizing_t) { .configured = { 32, 9 }, .cores = 2, .peers = 2, .files = 256 }, 32, 9);
    s_expect ((sizing_t) { .configured.actors = 4, .cores = 2, .peers = 2 }, 4, 4);
    s_expect ((sizing_t) { .configured.actors = 64, .cores = 64, .peers = 2 }, 64, 4);
    s_expect ((sizing_t) { .configured.routers = 16, .cores = 16, .peers = 2 }, 4, 16);
}

TEST (half_of_the_descriptors_stay_free)
{
    for (uint32_t cores = 1; cores <= 256; cores++)
        for (uint32_t peers = 0; peers < 20; peers++) {
            sizing_t sizing = { .cores = cores, .partitions = 271, .files = 1024, .peers = peers };
            ck_assert_uint_le (sizing_files (sizing_choose (&sizing), peers), 512);
        }
}
