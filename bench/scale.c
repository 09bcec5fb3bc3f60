//  scale: takes a large simulated cluster (tests/sim/sim_large.h) through bootstrap, growth and failures, and
//  prints one line of JSON for each phase, with its virtual time and the work of the busiest voter.
//
//      bench-scale MEMBERS [PARTITIONS [SEED]]
//
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/cluster_impl.h"
#include "sim/sim_large.h"

#define S_TIMEOUT_MS 120000
#define S_IDLE_MS 3000

//  ------------------------------------------------------------------------------------------------
//  A thousand members that each decode and store every view would need gigabytes, and many seconds for each
//  change. Views are immutable, so members that do not vote share the last result if their input is the same.
//  Voters, whose work is measured, always decode for themselves. The linker redirects the calls (--wrap).

edition_t *
real_edition_of (cluster_t *self, bytes_t bytes, const char **why) __asm__("__real_edition_of");
edition_t *
shared_edition_of (cluster_t *self, bytes_t bytes, const char **why) __asm__("__wrap_edition_of");
edition_t *
real_deltas_edition (cluster_t *self, const deltas_t *deltas,
                     uint64_t version) __asm__("__real_deltas_edition");
edition_t *
shared_deltas_edition (cluster_t *self, const deltas_t *deltas,
                       uint64_t version) __asm__("__wrap_deltas_edition");

static edition_t *s_shared;
static uint64_t s_shared_base; // The digest of the view to which deltas were applied; 0: it arrived whole

static edition_t *
s_share (edition_t *edition, uint64_t base)
{
    edition_drop (&s_shared);
    s_shared = edition_hold (edition);
    s_shared_base = base;
    return edition;
}

edition_t *
shared_edition_of (cluster_t *self, bytes_t bytes, const char **why)
{
    if (cluster_accepted (self))
        return real_edition_of (self, bytes, why);
    if (s_shared && bytes_equal (buf_bytes (&s_shared->bytes), bytes))
        return edition_hold (s_shared);
    return s_share (real_edition_of (self, bytes, why), 0);
}

edition_t *
shared_deltas_edition (cluster_t *self, const deltas_t *deltas, uint64_t version)
{
    if (cluster_accepted (self) || !self->known)
        return real_deltas_edition (self, deltas, version);
    if (s_shared && s_shared->digest == deltas->digest && s_shared_base == self->known->digest)
        return edition_hold (s_shared);
    return s_share (real_deltas_edition (self, deltas, version), self->known->digest);
}

//  ------------------------------------------------------------------------------------------------
//  Phases

//  Runs until the goal is reached, or idles if it is LARGE_NEVER, and prints what that took.
static void
s_phase (large_t *large, const char *name, large_goal_t goal)
{
    uint64_t began = large_now (large), version = large_view (large) ? large_view (large)->version : 0;
    if (!large_run (large, goal, goal == LARGE_NEVER ? S_IDLE_MS : S_TIMEOUT_MS) && goal != LARGE_NEVER) {
        fprintf (stderr, "bench-scale: the phase '%s' did not end in %d virtual seconds\n", name,
                 S_TIMEOUT_MS / 1000);
        exit (1);
    }
    large_load_t voter = large_load (large, true), other = large_load (large, false);
    printf ("{\"phase\": \"%s\", \"seconds\": %.2f, \"views\": %" PRIu64 ", \"messages\": %" PRIu64
            ", \"bytes\": %" PRIu64 ", \"cpu_ms\": %.1f, \"longest_ms\": %.1f, \"other_messages\": %" PRIu64
            "}\n",
            name, (double) (large_now (large) - began) / 1e3, large_view (large)->version - version,
            voter.messages, voter.bytes, (double) voter.cpu_ns / 1e6, (double) voter.longest_ns / 1e6,
            other.messages);
    fflush (stdout);
    large_reset_load (large);
}

static void
s_fail (large_t *large, uint32_t members)
{
    uint32_t coordinator = large_coordinator (large);
    //  All failures are in one zone, so that a majority of the voters survives.
    uint32_t zone = coordinator % LARGE_ZONES, member = zone;
    while (cluster_accepted (large_member (large, member))) // A zone has at most two voters
        member += LARGE_ZONES;
    large_kill (large, member);
    s_phase (large, "member failover", LARGE_SERVING);
    s_phase (large, "member repair", LARGE_REPLICATED);
    large_kill (large, coordinator);
    s_phase (large, "coordinator failover", LARGE_SERVING);
    s_phase (large, "coordinator repair", LARGE_REPLICATED);
    for (member = zone; member < members; member += LARGE_ZONES)
        large_kill (large, member);
    s_phase (large, "zone failover", LARGE_SERVING);
    s_phase (large, "zone repair", LARGE_REPLICATED);
    s_phase (large, "zone rebalance", LARGE_SETTLED);
}

int
main (int argc, char **argv)
{
    unsigned long members = argc > 1 ? strtoul (argv[1], NULL, 10) : 0;
    unsigned long partitions = argc > 2 ? strtoul (argv[2], NULL, 10) : VIEW_PARTITIONS_MAX;
    if (argc > 4 || members < 16 || members > VIEW_MEMBERS_MAX || partitions < members
        || partitions > VIEW_PARTITIONS_MAX) {
        fprintf (stderr, "usage: bench-scale MEMBERS [PARTITIONS [SEED]], with 16 to 1024 members and\n"
                         "at least as many partitions, up to 16384\n");
        return 2;
    }
    large_t *large = large_new ((uint32_t) partitions, argc > 3 ? strtoull (argv[3], NULL, 10) : 1);
    //  The members start within half a second, so that their timers do not fire together. The time of the
    //  bootstrap counts from the last start.
    uint32_t founders = (uint32_t) members - 1;
    for (uint32_t step = 0, started = 0; step < 50; step++) {
        for (; started < founders * (step + 1) / 50; started++)
            large_start (large, founders);
        large_run (large, LARGE_NEVER, 10);
    }
    s_phase (large, "bootstrap", LARGE_SETTLED);
    large_run (large, LARGE_NEVER, 500); // New members still introduce themselves to each other
    large_reset_load (large);
    s_phase (large, "idle", LARGE_NEVER);
    large_start (large, 0);
    s_phase (large, "join", LARGE_SETTLED);
    s_fail (large, (uint32_t) members);
    large_destroy (&large);
    edition_drop (&s_shared);
    return 0;
}
