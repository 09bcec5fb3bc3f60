//  sim_main: runs schedules.
//    sim --first SEED --count N --copies C --jobs J   many; prints what happened in all of them
//    sim --first SEED --count 1 --copies C --trace    one, with what happens in it; twice: and what is
//                               committed; three times: and what members say to each other
//    sim --seeds FILE           the schedules of FILE: lines of COPIES SEED, perhaps ap, locks or exec;
//                               # begins a remark
//    sim --scale                messages of each member, by the size of the cluster
//    sim --scenarios            what is put together by hand
//    sim --seconds N            goes on with seeds that nobody has tried, for so long
//    sim --faultless            nothing goes wrong, so a health check may find nothing
//    sim --lasting              the usual faults are followed by some that last for over 30 seconds
//    sim --ap                   in each schedule a map in ap mode is used as well
//    sim --locks                and locks
//    sim --exec                 and keys that are changed together
//    sim --commits              and keys of several partitions that are changed together
//    sim --pipelines            and a client that pipelines requests for one key
//    sim --kept                 and owners of kept entries
//    sim --owned                and owners of tables, whose requests may arrive late
//    sim --gateway              and Redis clients, which use the real gateway
//    sim --joined               and gateways that join waiting transactions into one commit
//    sim --transact             and clients that send each TRANSACT to several members
//    sim --shared               the same, with increments and fences in shared commits
//    sim --levels               and members are of two releases, until the format level is raised
//    sim --calls                and routers execute requests themselves where they can
//    sim --disks                and members keep their data on disks, and may all end at once
//    sim --mishaps              and disks are lost, damaged and copied
//    sim --rollbacks            or they are shortened or restored from snapshots
//    sim --wraps                disks, with logs that keep running out of numbers
//    sim --clocks               disks, and one machine whose wall clock is wrong
//    sim --backup               and backups are made; the last one is restored into another cluster
//    sim --partial              instead of the usual faults: one member is sick in some way, and then dies
//    sim --slow                 the same with slow disks and CPUs, for which members are quarantined
//    sim --settings             with members that ask for different leases
//    sim --limits               with members whose size limits change at each start, and large values
//    sim --allocations          with large values, and allocations that fail
//    sim --full                 with a cache that keeps the members at their memory limits
//    sim --zones                and members are in zones, which the voters must follow
//    sim --watches              and watchers rebuild a map
//    sim --followers            and followers of a bank must see only whole transactions
//    sim --replays              the same with disks
//    sim --collections          and clients use collections and queues
//    sim --need                 fails if no failover, join… happened in any of them
//    sim --stop N               stops at the Nth schedule that is wrong (8 without it)
//  With the rules of fault_rule.def compiled in as mutants (sim-mutants):
//    --mutant NAME              leaves the rule out; the first schedule that shows it is the result
//    --mutants FILE             lines of NAME COPIES SEED COUNT, perhaps locks or exec: one of so many
//                               schedules must be wrong; NAME scenario: the scenario; --list names all rules
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/invariant.h"
#include "base/fault_rules.h"
#include "sim.h"

#define S_JOBS_MAX 16
#define S_ENOUGH 800 // Schedules in which everything should have happened
#define S_ALARM 120  // Seconds that one schedule may take

#ifdef MUTANTS
int mutant_rule;
#endif

typedef struct {
    uint64_t first, count, seconds, stop;
    uint32_t copies, jobs;
    unsigned trace, sides;
    bool need, quiet, scale, list, scenarios;
    const char *seeds, *mutant, *mutants;
} s_options_t;

//  What parent and children share.
typedef struct {
    _Atomic uint64_t next; // Schedules begun
    _Atomic uint64_t right, wrong, outside;
    uint64_t least_wrong; // Seed + 1
    struct {
        uint64_t seed; // What it is at
        totals_t totals;
    } workers[S_JOBS_MAX];
} s_shared_t;

static s_shared_t *s_shared;

//  The options that add something to each schedule. seeds.txt and mutants.txt use the same words.
static const struct {
    const char *name;
    unsigned sides;
} s_kinds[] = {
    { "faultless", SIDE_FAULTLESS },
    { "lasting", SIDE_LASTING },
    { "ap", SIDE_AP },
    { "locks", SIDE_LOCKS },
    { "exec", SIDE_EXEC },
    { "levels", SIDE_LEVELS },
    { "calls", SIDE_CALLS },
    { "commits", SIDE_COMMITS },
    { "shared", SIDE_TRANSACT | SIDE_SHARED },
    { "transact", SIDE_TRANSACT },
    { "joined", SIDE_JOINED },
    { "pipelines", SIDE_PIPELINES },
    { "kept", SIDE_KEPT },
    { "owned", SIDE_OWNED },
    { "gateway", SIDE_GATEWAY },
    { "disks", SIDE_DISKS },
    { "mishaps", SIDE_MISHAPS },
    { "rollbacks", SIDE_DISKS | SIDE_ROLLBACKS },
    { "wraps", SIDE_DISKS | SIDE_WRAPS },
    { "clocks", SIDE_DISKS | SIDE_CLOCKS },
    { "backup", SIDE_BACKUP },
    { "partial", SIDE_PARTIAL },
    { "full", SIDE_FULL },
    { "settings", SIDE_SETTINGS },
    { "limits", SIDE_LIMITS },
    { "allocations", SIDE_ALLOCATIONS },
    { "watches", SIDE_WATCHES },
    { "followers", SIDE_FOLLOWERS },
    { "replays", SIDE_WATCHES | SIDE_DISKS },
    { "collections", SIDE_COLLECTIONS },
    { "zones", SIDE_ZONES },
    { "slow", SIDE_PARTIAL | SIDE_SLOW },
    { "outage", SIDE_COMMITS | SIDE_DISKS },
    { "starved", SIDE_ALLOCATIONS | SIDE_DISKS },
    { "restores", SIDE_COLLECTIONS | SIDE_BACKUP },
};
#define S_KINDS (sizeof s_kinds / sizeof s_kinds[0])
#define S_FIRST_KIND 256 // What getopt_long returns for the first of them

static void
s_report (const s_options_t *options, uint64_t seed, const char *why)
{
    if (options->quiet)
        return;
    buf_t kinds = BUF_INIT;
    for (size_t at = 0; at < S_KINDS; at++)
        if ((options->sides & s_kinds[at].sides) == s_kinds[at].sides) {
            buf_add_text (&kinds, " --");
            buf_add_text (&kinds, s_kinds[at].name);
        }
    buf_add (&kinds, "", 1);
    assert (!kinds.failed);
    fprintf (stderr, "seed %" PRIu64 " copies %" PRIu32 "%s: %s\n", seed, options->copies,
             (const char *) kinds.data, why);
    buf_clear (&kinds);
}

static double
s_now (void)
{
    struct timespec time;
    clock_gettime (CLOCK_MONOTONIC, &time);
    return (double) time.tv_sec + (double) time.tv_nsec / 1e9;
}

static void
s_count_wrong (uint64_t seed)
{
    atomic_fetch_add (&s_shared->wrong, 1);
    if (!s_shared->least_wrong || seed + 1 < s_shared->least_wrong)
        s_shared->least_wrong = seed + 1;
}

#ifdef MUTANTS
static bool
s_rule_left_out (void)
{
    return mutant_rule != 0;
}

//  A partition that is lost without the rule, and not with it.
static bool
s_is_right_with_all_rules (const s_options_t *options, uint64_t seed)
{
    char why[400];
    totals_t totals = { .operations = 0 };
    int rule = mutant_rule;
    mutant_rule = 0;
    verdict_t verdict = sim_run (seed, options->copies, options->sides, 0, &totals, why);
    mutant_rule = rule;
    return verdict == VERDICT_RIGHT;
}
#else
static bool
s_rule_left_out (void)
{
    return false;
}

static bool
s_is_right_with_all_rules (const s_options_t *options, uint64_t seed)
{
    (void) options;
    (void) seed;
    return true;
}
#endif

static void
s_one (const s_options_t *options, uint32_t worker, uint64_t seed)
{
    char why[400];
    s_shared->workers[worker].seed = seed;
    verdict_t verdict = sim_run (seed, options->copies, options->sides, options->trace,
                                 &s_shared->workers[worker].totals, why);
    if (s_rule_left_out () && verdict == VERDICT_OUTSIDE)
        verdict = s_is_right_with_all_rules (options, seed) ? VERDICT_WRONG : VERDICT_OUTSIDE;
    switch (verdict) {
        case VERDICT_RIGHT:
            atomic_fetch_add (&s_shared->right, 1);
            break;
        case VERDICT_OUTSIDE:
            atomic_fetch_add (&s_shared->outside, 1);
            s_report (options, seed, "outside of the promise: the last copy in sync died");
            break;
        case VERDICT_WRONG:
            s_count_wrong (seed);
            s_report (options, seed, why);
    }
}

static bool
s_goes_on (const s_options_t *options, double end)
{
    return atomic_load (&s_shared->wrong) < options->stop && (!options->seconds || s_now () < end);
}

static void
s_work (const s_options_t *options, uint32_t worker, double end)
{
    while (s_goes_on (options, end)) {
        uint64_t number = atomic_fetch_add (&s_shared->next, 1);
        if (number >= options->count)
            break;
        alarm (S_ALARM);
        s_one (options, worker, options->first + number);
    }
    _exit (0);
}

static pid_t
s_fork (const s_options_t *options, uint32_t worker, double end)
{
    fflush (NULL);
    pid_t child = fork ();
    assert (child >= 0);
    if (child == 0) {
        if (options->quiet && !freopen ("/dev/null", "w", stderr))
            _exit (1);
        s_work (options, worker, end);
    }
    return child;
}

//  Runs them all in children, so that one that aborts is but one of them.
static void
s_run_jobs (const s_options_t *options)
{
    pid_t children[S_JOBS_MAX];
    uint32_t living = options->jobs;
    double end = s_now () + (double) options->seconds;
    for (uint32_t worker = 0; worker < living; worker++)
        children[worker] = s_fork (options, worker, end);
    while (living) {
        int status;
        pid_t child = wait (&status);
        uint32_t worker = 0;
        while (worker < options->jobs && children[worker] != child)
            worker++;
        assert (worker < options->jobs);
        living--;
        if (WIFEXITED (status) && WEXITSTATUS (status) == 0)
            continue;
        char why[100];
        snprintf (why, sizeof why, "ended by signal %d%s", WIFSIGNALED (status) ? WTERMSIG (status) : 0,
                  WIFSIGNALED (status) && WTERMSIG (status) == SIGALRM ? " (no end)" : "");
        s_count_wrong (s_shared->workers[worker].seed);
        s_report (options, s_shared->workers[worker].seed, why);
        children[worker] = s_fork (options, worker, end);
        living++;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Reports

static totals_t
s_sum (const s_options_t *options)
{
    totals_t sum = { .operations = 0 };
    for (uint32_t worker = 0; worker < options->jobs; worker++)
        totals_add (&sum, &s_shared->workers[worker].totals);
    return sum;
}

static void
s_print (const s_options_t *options, const totals_t *sum, double seconds)
{
    uint64_t done = s_shared->right + s_shared->wrong + s_shared->outside;
    printf ("%" PRIu64 " schedules, copies %" PRIu32 ", from seed %" PRIu64 ": %" PRIu64 " right, %" PRIu64
            " wrong, %" PRIu64 " outside of the promise; %.1f s, %.0f a second\n",
            done, options->copies, options->first, s_shared->right, s_shared->wrong, s_shared->outside,
            seconds, (double) done / seconds);
#define TOTAL(name) printf (" " #name " %" PRIu64, sum->name);
    SIM_TOTALS
#undef TOTAL
    printf ("\n steps of moves, of them ended without success, struck:");
    for (migration_state_t state = MIGRATION_NONE + 1; state < MIGRATION_STATES; state++)
        printf (" %s %" PRIu64 " %" PRIu64 " %" PRIu64 ",", migration_state_name (state), sum->entered[state],
                sum->ended[state], sum->struck[state]);
    printf ("\n");
}

//  Moves came into every state, ended in each of them, and were struck there.
static bool
s_moves_missing (const totals_t *sum)
{
    bool missing = false;
    for (migration_state_t state = MIGRATION_NONE + 1; state < MIGRATION_STATES; state++) {
        bool over = state == MOVE_DONE || state == MOVE_ABORTED;
        if (!sum->entered[state] || (!over && (!sum->ended[state] || !sum->struck[state]))) {
            printf ("too few moves were %s: %" PRIu64 ", %" PRIu64 " ended, %" PRIu64 " struck\n",
                    migration_state_name (state), sum->entered[state], sum->ended[state], sum->struck[state]);
            missing = true;
        }
    }
    return missing;
}

#define S_NEED(name)                                                                                         \
    if (sum->name == 0) {                                                                                    \
        printf ("no " #name " in any schedule\n");                                                           \
        missing = true;                                                                                      \
    }

static bool
s_locks_missing (const totals_t *sum)
{
    bool missing = false;
    S_NEED (locks_granted)
    S_NEED (locks_passed)
    S_NEED (locks_expired)
    S_NEED (locks_refused)
    S_NEED (locks_lost)
    S_NEED (locks_fenced)
    return missing;
}

static bool
s_collections_missing (const s_options_t *options, const totals_t *sum)
{
    bool missing = false;
    S_NEED (collection_retries)
    S_NEED (collections_expired)
    S_NEED (leases_ended)
    S_NEED (garbage_steps)
    S_NEED (inner_nodes)
    S_NEED (blobs)
    if (options->sides & SIDE_BACKUP)
        S_NEED (restored_nodes)
    return missing;
}

static bool
s_disks_missing (const s_options_t *options, const totals_t *sum)
{
    bool missing = false;
    if (options->sides & SIDE_DISKS) {
        S_NEED (restarts)
        S_NEED (ranges_equal)
        S_NEED (ranges_replaced)
        S_NEED (blackouts)
        S_NEED (full_disks) S_NEED (snapshots) S_NEED (torn) S_NEED (recovered) S_NEED (cut_off)
    }
    if (options->sides == SIDE_MISHAPS) {
        S_NEED (lost_disks)
        S_NEED (renewed_disks)
        S_NEED (damages) S_NEED (moved_disks) S_NEED (outdated_disks) S_NEED (accepted_losses)
    }
    if (options->sides & SIDE_BACKUP) {
        S_NEED (saved_partitions) S_NEED (restored_entries) S_NEED (barriers)
    }
    if ((options->sides & SIDE_BACKUP) && (options->sides & SIDE_LOCKS))
        S_NEED (restored_locks)
    if ((options->sides & SIDE_BACKUP) && (options->sides & SIDE_AP))
        S_NEED (restored_ap)
    return missing;
}

static bool
s_owners_missing (const s_options_t *options, const totals_t *sum)
{
    bool missing = false;
    if (options->sides & SIDE_KEPT) {
        S_NEED (kept_renewals) S_NEED (kept_lapses) S_NEED (kept_replaced)
    }
    if (options->sides & SIDE_OWNED) {
        S_NEED (owned_commits) S_NEED (owned_reloads) S_NEED (fenced_writes)
    }
    return missing;
}

//  Nothing that has not happened has been tested.
static bool
s_missing (const s_options_t *options, const totals_t *sum)
{
    bool missing = false;
    S_NEED (failovers)
    S_NEED (joins)
    S_NEED (handovers)
    S_NEED (voter_swaps)
    S_NEED (deduplicated)
    S_NEED (deltas_applied)
    if (options->sides & SIDE_AP) {
        S_NEED (ap_writes)
        S_NEED (ap_reads)
        S_NEED (ap_merged)
    }
    if (options->sides & SIDE_TRANSACT)
        S_NEED (transacts_repeated)
    if (options->sides & SIDE_JOINED)
        S_NEED (commits_joined)
    if (options->sides & SIDE_WATCHES) {
        S_NEED (watch_changes)
        S_NEED (watch_resumed)
    }
    if (options->sides & SIDE_FOLLOWERS) {
        S_NEED (followed_commits) S_NEED (followed_syncs) S_NEED (watch_expired)
    }
    if (options->sides & SIDE_ALLOCATIONS)
        S_NEED (failed_allocations)
    if (options->sides & SIDE_EXEC)
        S_NEED (execs)
    if (options->sides & SIDE_COMMITS) {
        S_NEED (commits)
        S_NEED (commits_changed)
        S_NEED (commits_resolved)
        S_NEED (commits_mixed)
        S_NEED (parked_reads)
        S_NEED (parked_writes)
        S_NEED (parked_execs)
    }
    if (options->sides & SIDE_GATEWAY) {
        S_NEED (redis_runs) S_NEED (redis_timeouts) S_NEED (redis_messages)
    }
    if (options->sides & SIDE_PIPELINES) {
        S_NEED (pipelined)
    }
    if (options->sides & SIDE_PARTIAL) {
        S_NEED (quarantines) S_NEED (bad_links) S_NEED (slow_members) S_NEED (hung_disks)
    }
    if (options->sides & SIDE_FULL)
        S_NEED (evictions)
    if (options->sides & SIDE_SLOW)
        S_NEED (slow_disks)
    if (options->sides & SIDE_LEVELS)
        S_NEED (upgrades)
    if (options->sides & SIDE_CALLS) {
        S_NEED (called)
        S_NEED (called_late)
    }
    missing = s_owners_missing (options, sum) || missing;
    missing = s_disks_missing (options, sum) || missing;
    if (options->sides & SIDE_LOCKS)
        missing = s_locks_missing (sum) || missing;
    if (options->sides & SIDE_COLLECTIONS)
        missing = s_collections_missing (options, sum) || missing;
#undef S_NEED
    if (s_shared->right >= S_ENOUGH)
        missing = s_moves_missing (sum) || missing;
    return missing;
}

static bool
s_run (const s_options_t *options)
{
    double begin = s_now ();
    memset (s_shared, 0, sizeof *s_shared);
    if (options->trace)
        s_one (options, 0, options->first);
    else
        s_run_jobs (options);
    totals_t sum = s_sum (options);
    if (!options->quiet)
        s_print (options, &sum, s_now () - begin);
    fflush (stdout);
    bool rare = s_shared->outside * 500 <= s_shared->right + 2500; // About one in a thousand
    return !s_shared->wrong && rare && s_shared->right && !(options->need && s_missing (options, &sum));
}

//  ------------------------------------------------------------------------------------------------
//  Lists

static FILE *
s_open (const char *name)
{
    FILE *file = fopen (name, "r");
    if (!file) {
        perror (name);
        exit (1);
    }
    return file;
}

//  A line of seeds.txt has room for only one word, so "collections" includes disks in the lists.
static unsigned
s_sides (const char *word)
{
    for (size_t at = 0; at < S_KINDS; at++)
        if (strcmp (word, s_kinds[at].name) == 0)
            return s_kinds[at].sides | (s_kinds[at].sides == SIDE_COLLECTIONS ? SIDE_DISKS : 0);
    return 0;
}

static bool
s_run_seeds (s_options_t options, const char *name)
{
    FILE *file = s_open (name);
    char line[400];
    uint64_t seeds = 0, wrong = 0;
    options.count = 1;
    options.jobs = 1;
    options.quiet = false;
    while (fgets (line, sizeof line, file)) {
        char word[16] = "";
        if (sscanf (line, "%" SCNu32 " %" SCNu64 " %15[a-z]", &options.copies, &options.first, word) >= 2) {
            options.sides = s_sides (word);
            seeds++;
            memset (s_shared, 0, sizeof *s_shared);
            s_run_jobs (&options);
            wrong += s_shared->wrong;
        }
    }
    fclose (file);
    printf ("%" PRIu64 " seeds that once were wrong: %" PRIu64 " are\n", seeds, wrong);
    return wrong == 0;
}

#ifdef MUTANTS
static const struct {
    const char *name;
    int number;
} s_rules[] = {
#    define RULE(name, number, section, purpose) { #    name, number },
#    include "base/fault_rule.def"
#    undef RULE
};
#    define S_RULES (sizeof s_rules / sizeof s_rules[0])

static bool
s_choose (const char *name)
{
    for (size_t at = 0; at < S_RULES; at++)
        if (strcmp (name, s_rules[at].name) == 0) {
            mutant_rule = s_rules[at].number;
            return true;
        }
    fprintf (stderr, "no rule is called %s\n", name);
    return false;
}

//  How often leaving the rule out is noticed.
static bool
s_run_mutant (s_options_t options, const char *name)
{
    if (!s_choose (name))
        return false;
    double begin = s_now ();
    options.quiet = true;
    s_run (&options);
    uint64_t done = s_shared->right + s_shared->wrong + s_shared->outside;
    if (s_shared->wrong)
        printf ("%s %" PRIu32 " %" PRIu64 " # %" PRIu64 " of %" PRIu64 ", %.0f s\n", name, options.copies,
                s_shared->least_wrong - 1, s_shared->wrong, done, s_now () - begin);
    else
        printf ("# %s %" PRIu32 ": 0 of %" PRIu64 ", %.0f s\n", name, options.copies, done, s_now () - begin);
    fflush (stdout);
    return s_shared->wrong > 0;
}

//  The scenario runs in a child, because the mutant may trip an assertion. That counts as catching it.
static bool
s_scenario_catches (const char *rule)
{
    fflush (NULL);
    pid_t child = fork ();
    assert (child >= 0);
    if (child == 0) {
        char why[300] = "";
        if (!freopen ("/dev/null", "w", stderr))
            _exit (1);
        _exit (scenario_run (rule, why, sizeof why) && why[0] ? 0 : 1);
    }
    int status;
    if (waitpid (child, &status, 0) != child)
        return false;
    return WIFSIGNALED (status) ? WTERMSIG (status) == SIGABRT : WEXITSTATUS (status) == 0;
}

//  Each line's mutant must be caught; every rule must have a line, be it a remark "# NAME: why not".
static bool
s_run_mutants (s_options_t options, const char *name)
{
    FILE *file = s_open (name);
    char line[400], rule[64];
    bool known[S_RULES] = { false };
    uint64_t caught = 0, missed = 0, excused = 0;
    options.stop = 1;
    options.quiet = true;
    while (fgets (line, sizeof line, file)) {
        bool excuse = sscanf (line, "# redundant: %63[a-z_]", rule) == 1;
        char word[16], sides[80] = "";
        bool scene = sscanf (line, "%63[a-z_] %15[a-z]", rule, word) == 2 && strcmp (word, "scenario") == 0;
        options.count = 1;
        if (!excuse && !scene
            && sscanf (line, "%63[a-z_] %" SCNu32 " %" SCNu64 " %" SCNu64 " %79[a-z ]", rule, &options.copies,
                       &options.first, &options.count, sides)
                   < 3)
            continue;
        options.sides = 0;
        for (char *side = strtok (sides, " "); side; side = strtok (NULL, " "))
            options.sides |= s_sides (side);
        if (!s_choose (rule))
            return false;
        for (size_t at = 0; at < S_RULES; at++)
            known[at] = known[at] || strcmp (rule, s_rules[at].name) == 0;
        excused += excuse;
        if (excuse)
            continue;
        if (scene) {
            bool seen = s_scenario_catches (rule);
            caught += seen;
            missed += !seen;
            if (!seen)
                printf ("%s is not missed any more by its scenario\n", rule);
            continue;
        }
        memset (s_shared, 0, sizeof *s_shared);
        s_run_jobs (&options);
        caught += s_shared->wrong != 0;
        missed += s_shared->wrong == 0;
        if (!s_shared->wrong)
            printf ("%s is not missed any more: copies %" PRIu32 " seed %" PRIu64 "\n", rule, options.copies,
                    options.first);
    }
    fclose (file);
    for (size_t at = 0; at < S_RULES; at++)
        if (!known[at]) {
            printf ("%s: nothing shows that it is needed\n", s_rules[at].name);
            missed++;
        }
    printf ("%" PRIu64 " mutants caught, %" PRIu64 " not, %" PRIu64 " redundant\n", caught, missed, excused);
    return missed == 0 && caught > 0;
}
#endif

//  The rest of the options. False: no such thing.
static bool
s_set (s_options_t *options, int option)
{
    switch (option) {
        case 't':
            options->trace++;
            return true;
        case 's':
            options->seeds = optarg;
            return true;
        case 'm':
        case 'M':
            *(option == 'm' ? &options->mutant : &options->mutants) = optarg;
            return true;
        case 'S':
            options->scale = true;
            return true;
        case 'C':
            options->scenarios = true;
            return true;
        case 'N':
        case 'l':
            *(option == 'N' ? &options->need : &options->list) = true;
            return true;
        default:
            return false;
    }
}

static bool
s_parse (s_options_t *options, int argc, char **argv)
{
    static const struct option s_long[] = {
        { "first", 1, NULL, 'f' },   { "count", 1, NULL, 'n' },     { "copies", 1, NULL, 'c' },
        { "jobs", 1, NULL, 'j' },    { "trace", 0, NULL, 't' },     { "seeds", 1, NULL, 's' },
        { "scale", 0, NULL, 'S' },   { "seconds", 1, NULL, 'T' },   { "need", 0, NULL, 'N' },
        { "stop", 1, NULL, 'x' },    { "scenarios", 0, NULL, 'C' }, { "mutant", 1, NULL, 'm' },
        { "mutants", 1, NULL, 'M' }, { "list", 0, NULL, 'l' },
    };
    struct option all[S_KINDS + sizeof s_long / sizeof s_long[0] + 1] = { { NULL, 0, NULL, 0 } };
    for (size_t at = 0; at < S_KINDS; at++)
        all[at] = (struct option) { s_kinds[at].name, 0, NULL, S_FIRST_KIND + (int) at };
    memcpy (all + S_KINDS, s_long, sizeof s_long);
    for (int option; (option = getopt_long (argc, argv, "", all, NULL)) != -1;) {
        uint64_t number = optarg ? strtoull (optarg, NULL, 10) : 0;
        if (option == 'f')
            options->first = number;
        else if (option == 'n')
            options->count = number;
        else if (option == 'c')
            options->copies = (uint32_t) number;
        else if (option == 'j')
            options->jobs = (uint32_t) number;
        else if (option == 'x')
            options->stop = number;
        else if (option >= S_FIRST_KIND)
            options->sides |= s_kinds[option - S_FIRST_KIND].sides;
        else if (option == 'T') {
            options->seconds = number;
            options->count = UINT64_MAX;
        } else if (!s_set (options, option))
            return false;
    }
    return options->jobs >= 1 && options->jobs <= S_JOBS_MAX && options->copies >= 1 && options->copies <= 3;
}

int
main (int argc, char **argv)
{
    s_options_t options = { .first = 1, .count = 100, .copies = 2, .jobs = 1, .stop = 8 };
    invariant_checks_are_costly = true;
    if (!s_parse (&options, argc, argv))
        return 2;
    s_shared = mmap (NULL, sizeof *s_shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert (s_shared != MAP_FAILED);
    bool good = true;
#ifdef MUTANTS
    for (size_t at = 0; options.list && at < S_RULES; at++)
        printf ("%s\n", s_rules[at].name);
    if (options.mutant)
        return s_run_mutant (options, options.mutant) ? 0 : 1;
    if (options.mutants)
        return s_run_mutants (options, options.mutants) ? 0 : 1;
#else
    if (options.mutant || options.mutants)
        return 2;
#endif
    if (options.scenarios)
        good = scenarios_run () && moves_run ();
    else if (options.scale)
        good = scale_run ();
    else if (options.seeds)
        good = s_run_seeds (options, options.seeds);
    else if (!options.list)
        good = s_run (&options);
    return good ? 0 : 1;
}
