//  check_memory_plan: a model of a cluster follows the plan. It never evicts what would fit, never touches
//  protected data, and always converges, whatever the order of ticks and however late requests arrive.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "lib/dice.h"
#include "lib/test.h"
#include "storage/limits/memory_plan.h"

#define MEMBERS 3
#define ACTORS_MAX 8
#define PARTITIONS_MAX 120

typedef struct {
    uint64_t entries;   // Evictable
    uint64_t protected; // Only in the plan's input
    uint64_t keep;      // The lowest request that its primary has not carried out yet
} s_partition_t;

static struct {
    dice_t dice;
    unsigned partitions, actors, copies;
    uint64_t entry_size; // 1 stands for a limit on entries
    uint64_t limits[MEMBERS];
    unsigned stalled; // A member that does nothing, or MEMBERS
    s_partition_t parts[PARTITIONS_MAX];
} s_model;

static unsigned
s_roll (unsigned sides)
{
    return dice_roll (&s_model.dice, sides);
}

static bool
s_is_primary (unsigned member, unsigned partition)
{
    return partition % MEMBERS == member;
}

static bool
s_holds (unsigned member, unsigned partition)
{
    unsigned backup = (partition + 1 + partition / MEMBERS % 2) % MEMBERS;
    return s_is_primary (member, partition) || s_model.copies == 3
           || (s_model.copies == 2 && member == backup);
}

//  The report of one actor, or of all if `actor` is ACTORS_MAX.
static budget_report_t
s_report (unsigned member, unsigned actor)
{
    budget_report_t report = { .reporters = 1 };
    for (unsigned at = 0; at < s_model.partitions; at++) {
        if (!s_holds (member, at) || (actor != ACTORS_MAX && at % s_model.actors != actor))
            continue;
        uint64_t size = s_model.parts[at].entries * s_model.entry_size;
        report.reducible += size;
        report.fixed += s_model.parts[at].protected * s_model.entry_size;
        *(s_is_primary (member, at) ? &report.primaries : &report.backups) += size;
        ++*(s_is_primary (member, at) ? &report.primary_count : &report.backup_count);
    }
    return report;
}

static uint64_t
s_used (unsigned member)
{
    budget_report_t report = s_report (member, ACTORS_MAX);
    return report.reducible + report.fixed;
}

static uint64_t
s_whole_entries (uint64_t size)
{
    return (size + s_model.entry_size - 1) / s_model.entry_size;
}

//  The policy does not know about partitions, so it picks entries at random here.
static void
s_evict_by_policy (unsigned member, unsigned actor, uint64_t entries)
{
    uint64_t all = s_report (member, actor).primaries / s_model.entry_size;
    for (entries = MIN (entries, all); entries > 0; entries--, all--) {
        uint64_t pick = ((uint64_t) s_roll (65536) << 16 | s_roll (65536)) % all;
        unsigned at = actor;
        for (; !s_is_primary (member, at) || pick >= s_model.parts[at].entries; at += s_model.actors)
            pick -= s_is_primary (member, at) ? s_model.parts[at].entries : 0;
        s_model.parts[at].entries--;
    }
}

static void
s_request (unsigned member, unsigned actor, bool of_primaries, uint64_t cut)
{
    plan_replica_t replicas[PARTITIONS_MAX];
    size_t count = 0;
    for (unsigned at = actor; cut && at < s_model.partitions; at += s_model.actors) {
        uint64_t entries = s_model.parts[at].entries;
        if (s_holds (member, at) && s_is_primary (member, at) == of_primaries && entries)
            replicas[count++] = (plan_replica_t) { at, entries * s_model.entry_size, entries, 0 };
    }
    memory_plan_divide (cut, replicas, count, s_roll (1000) / 1000.0);
    for (size_t at = 0; at < count; at++) {
        assert (replicas[at].cut <= replicas[at].weight);
        s_partition_t *part = &s_model.parts[replicas[at].local];
        if (replicas[at].cut)
            part->keep = MIN (part->keep, part->entries - s_whole_entries (replicas[at].cut));
    }
}

static void
s_carry_out_requests (unsigned member, unsigned actor)
{
    for (unsigned at = actor; at < s_model.partitions; at += s_model.actors)
        if (s_is_primary (member, at)) {
            s_model.parts[at].entries = MIN (s_model.parts[at].entries, s_model.parts[at].keep);
            s_model.parts[at].keep = UINT64_MAX;
        }
}

static void
s_tick (unsigned member, unsigned actor)
{
    uint64_t limit = s_model.limits[member];
    plan_input_t input = { .limit = limit,
                           .small = limit / PLAN_SMALL,
                           .node = s_report (member, ACTORS_MAX),
                           .own = s_report (member, actor) };
    int64_t excess = (int64_t) (input.node.reducible + input.node.fixed - limit);
    input.excess = excess + (s_roll (4) ? 0 : (int64_t) limit); // Other actors may have reserved too much
    memory_plan_t plan = memory_plan (&input);
    assert (excess > 0 || (plan.primaries == 0 && plan.backups == 0));
    assert (plan.primaries <= input.own.primaries && plan.backups <= input.own.backups);
    if (plan.is_by_replica)
        s_request (member, actor, true, plan.primaries);
    else
        s_evict_by_policy (member, actor, s_whole_entries (plan.primaries));
    s_request (member, actor, false, plan.backups);
    s_carry_out_requests (member, actor);
}

//  A write to a full member replaces one of its actor's entries.
static void
s_write (void)
{
    unsigned at = s_roll (s_model.partitions), member = at % MEMBERS;
    if (s_used (member) + s_model.entry_size > s_model.limits[member])
        s_evict_by_policy (member, at % s_model.actors, 1);
    s_model.parts[at].entries++;
}

static void
s_step (void)
{
    unsigned member = s_roll (MEMBERS);
    if (member != s_model.stalled)
        s_tick (member, s_roll (s_model.actors));
}

static bool
s_has_settled (void)
{
    for (unsigned member = 0; member < MEMBERS; member++) {
        budget_report_t report = s_report (member, ACTORS_MAX);
        if (report.reducible && report.reducible + report.fixed > s_model.limits[member])
            return false;
    }
    for (unsigned at = 0; at < s_model.partitions; at++)
        if (s_model.parts[at].keep != UINT64_MAX)
            return false;
    return true;
}

static void
s_converge (unsigned writes)
{
    for (unsigned steps = 0; steps < writes || !s_has_settled (); steps++) {
        assert (steps < 20000);
        if (steps < writes)
            s_write ();
        s_step ();
    }
}

//  Fills a cache evenly, with this many entries in each partition. Returns what each member then uses.
static uint64_t
s_open (uint64_t entries)
{
    s_model.partitions = 6 * (4 + s_roll (PARTITIONS_MAX / 6 - 3));
    s_model.actors = 1 + s_roll (ACTORS_MAX);
    s_model.copies = 1 + s_roll (3);
    s_model.entry_size = s_roll (2) ? 1 : 64 + s_roll (1000);
    s_model.stalled = MEMBERS;
    for (unsigned at = 0; at < s_model.partitions; at++)
        s_model.parts[at] = (s_partition_t) { .entries = entries, .keep = UINT64_MAX };
    for (unsigned member = 0; member < MEMBERS; member++)
        s_model.limits[member] = s_used (0);
    return s_used (0);
}

static void
s_expect_nearly_full (unsigned round)
{
    for (unsigned member = 0; member < MEMBERS; member++) {
        double fullness = (double) s_used (member) / (double) s_model.limits[member];
        if (fullness < 0.85 || fullness > 1)
            ck_abort_msg ("round %u: member %u is at %.2f, with %u copies of %u partitions and %u actors",
                          round, member, fullness, s_model.copies, s_model.partitions, s_model.actors);
    }
}

static void
s_setup (void)
{
    s_model.dice = (dice_t) { .seed = dice_seed (122) };
}

TEST_CASE ("memory plan", .setup = s_setup, .timeout = TEST_TIMEOUT);

TEST (any_sizes_converge_and_nothing_is_evicted_once_they_fit)
{
    for (unsigned round = 0; round < dice_rounds (150); round++) {
        s_open (0);
        for (unsigned at = 0; at < s_model.partitions; at++) {
            s_model.parts[at].entries = s_roll (20) ? s_roll (1 + s_roll (60)) : s_roll (2000);
            s_model.parts[at].protected = s_roll (4) ? 0 : s_roll (60);
        }
        for (unsigned member = 0; member < MEMBERS; member++)
            s_model.limits[member] = 1 + s_used (member) * (5 + s_roll (120)) / 100;
        s_converge (0);
        uint64_t used = s_used (0) + s_used (1) + s_used (2);
        for (unsigned steps = 0; steps < 50; steps++)
            s_step ();
        ck_assert_uint_eq (s_used (0) + s_used (1) + s_used (2), used);
    }
}

//  The members get the limit one after another, or all at once.
TEST_LOOP (every_member_ends_near_a_lower_limit, 0, 4)
{
    bool is_rolling = _i % 2, has_writes = _i / 2;
    for (unsigned round = 0; round < dice_rounds (60); round++) {
        uint64_t limit = s_open (200) * (10 + s_roll (90)) / 100;
        for (unsigned member = 0; member < MEMBERS; member++) {
            s_model.limits[member] = limit;
            if (is_rolling || member == MEMBERS - 1)
                s_converge (has_writes ? 300 : 0);
        }
        s_expect_nearly_full (round);
    }
}

TEST (nobody_evicts_in_place_of_a_stalled_member)
{
    for (unsigned round = 0; round < dice_rounds (40); round++) {
        uint64_t limit = s_open (200) / 10;
        s_model.stalled = s_roll (MEMBERS);
        for (unsigned member = 0; member < MEMBERS; member++)
            s_model.limits[member] = limit;
        for (unsigned steps = 0; steps < 1500; steps++)
            s_step ();
        s_model.stalled = MEMBERS;
        s_converge (0);
        s_expect_nearly_full (round);
    }
}

//  One actor with 100 primaries and 100 backups, which hold ten units each.
static plan_input_t
s_input (uint64_t limit)
{
    budget_report_t report = { .reducible = 2000,
                               .primaries = 1000,
                               .primary_count = 100,
                               .backups = 1000,
                               .backup_count = 100,
                               .reporters = 1 };
    return (plan_input_t) { .limit = limit,
                            .excess = 2000 - (int64_t) limit,
                            .small = limit / PLAN_SMALL,
                            .node = report,
                            .own = report };
}

TEST (the_primaries_take_a_small_excess_alone)
{
    plan_input_t input = s_input (1990);
    memory_plan_t plan = memory_plan (&input);
    ck_assert (plan.primaries == 10 && plan.backups == 0 && !plan.is_by_replica);
}

TEST (the_primaries_make_up_for_backups_that_are_overdue)
{
    plan_input_t input = s_input (1200);
    ck_assert_uint_lt (memory_plan (&input).primaries, 450);
    input.is_overdue = true;
    ck_assert_uint_ge (memory_plan (&input).primaries, 800);
}

TEST (nothing_is_evicted_until_all_actors_have_the_same_policies)
{
    plan_input_t input = s_input (1200);
    input.own.settings = 2;
    input.node.settings = 2 + 1;
    input.node.reporters = 2;
    input.node.fixed = 2000; // The other actor still takes all of its entries for protected
    memory_plan_t plan = memory_plan (&input);
    ck_assert (plan.primaries == 0 && plan.backups == 0);
}

TEST (a_large_value_does_not_make_its_replica_an_outlier)
{
    ck_assert_uint_eq (memory_plan_weight (150000, 1000, 100), 150000);
    ck_assert_uint_eq (memory_plan_weight (5000000, 1000, 100), 200000);
}
