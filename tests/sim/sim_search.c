//  sim_search: see sim_search.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_search.h"

#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/fault_rules.h"

#define S_SCHEDULE_SECONDS 120 // Of CPU time, after which a schedule counts as hanging
#define S_PROGRESS_SECONDS 60

//  The parent and its workers share this memory.
typedef struct {
    _Atomic uint64_t begun, passed, failed, outside;
    struct {
        uint64_t seed; // The one that it is running
        totals_t totals;
    } workers[SEARCH_JOBS_MAX];
} shared_t;

static shared_t *s_shared;
static double s_began;

static double
s_now (void)
{
    struct timespec time;
    clock_gettime (CLOCK_MONOTONIC, &time);
    return (double) time.tv_sec + (double) time.tv_nsec / 1e9;
}

//  The ingredients are named, so that the options still repeat the schedule after others have been added.
static void
s_add_options (const search_t *self, ingredients_t with, buf_t *out)
{
    const recipe_t *recipe = &self->recipe;
    if (recipe->copies) {
        const char copies[] = { (char) ('0' + recipe->copies), 0 };
        buf_add_text (out, " --copies ");
        buf_add_text (out, copies);
    }
    if (!with)
        buf_add_text (out, " --basic");
    ingredients_print (with, " --", out);
    if (self->mutant) {
        buf_add_text (out, " --mutant ");
        buf_add_text (out, self->mutant);
    }
}

static void
s_fail (const search_t *self, uint64_t seed, const char *why)
{
    buf_t ingredients = BUF_INIT, options = BUF_INIT;
    const ingredients_t with = recipe_choose (&self->recipe, seed);
    ingredients_print (with, " ", &ingredients);
    s_add_options (self, with, &options);
    buf_add (&ingredients, "", 1);
    buf_add (&options, "", 1);
    assert (!ingredients.failed && !options.failed);
    atomic_fetch_add (&s_shared->failed, 1);
    printf ("seed %" PRIu64 " [%s ]: %s\n    %s --first %" PRIu64 "%s --trace\n", seed,
            (const char *) ingredients.data, why, self->program, seed, (const char *) options.data);
    (void) fflush (stdout);
    buf_clear (&ingredients);
    buf_clear (&options);
}

//  Losing the last replica is no excuse for a mutant if the same seed keeps it with all rules enabled.
static bool
s_mutant_is_to_blame (const search_t *self, uint64_t seed)
{
#ifdef MUTANTS
    char why[SIM_WHY_MAX];
    totals_t totals = { .operations = 0 };
    int rule = mutant_rule;
    mutant_rule = 0;
    bool passes = rule && sim_run (seed, &self->recipe, 0, &totals, why) == VERDICT_RIGHT;
    mutant_rule = rule;
    return passes;
#else
    (void) self;
    (void) seed;
    return false;
#endif
}

static void
s_run_seed (const search_t *self, uint32_t worker, uint64_t seed)
{
    char why[SIM_WHY_MAX];
    s_shared->workers[worker].seed = seed;
    verdict_t verdict = sim_run (seed, &self->recipe, self->trace, &s_shared->workers[worker].totals, why);
    if (verdict == VERDICT_RIGHT)
        atomic_fetch_add (&s_shared->passed, 1);
    else if (verdict == VERDICT_OUTSIDE && !s_mutant_is_to_blame (self, seed))
        atomic_fetch_add (&s_shared->outside, 1);
    else
        s_fail (self, seed, why);
}

static void
s_work (const search_t *self, uint32_t worker)
{
    double reported_at = s_now ();
    while (s_shared->failed < self->failures_max
           && (!self->seconds || s_now () < s_began + (double) self->seconds)) {
        uint64_t number = atomic_fetch_add (&s_shared->begun, 1);
        if (number >= self->count)
            return;
        if (worker == 0 && s_now () > reported_at + S_PROGRESS_SECONDS) {
            reported_at = s_now ();
            printf ("%" PRIu64 " schedules after %.0f s\n", number, reported_at - s_began);
            (void) fflush (stdout);
        }
        setitimer (ITIMER_PROF, &(struct itimerval) { .it_value.tv_sec = S_SCHEDULE_SECONDS }, NULL);
        s_run_seed (self, worker, self->first + number);
    }
}

static pid_t
s_start_worker (const search_t *self, uint32_t worker)
{
    (void) fflush (NULL);
    pid_t child = fork ();
    assert (child >= 0);
    if (child == 0) {
        s_work (self, worker);
        _exit (0);
    }
    return child;
}

//  Schedules run in child processes, so that a failed assertion ends only one of them.
static void
s_run_workers (const search_t *self)
{
    pid_t children[SEARCH_JOBS_MAX];
    for (uint32_t worker = 0; worker < self->jobs; worker++)
        children[worker] = s_start_worker (self, worker);
    for (uint32_t running = self->jobs; running;) {
        int status;
        pid_t child = wait (&status);
        uint32_t worker = 0;
        while (worker < self->jobs && children[worker] != child)
            worker++;
        assert (worker < self->jobs);
        if (WIFEXITED (status) && WEXITSTATUS (status) == 0) {
            running--;
            continue;
        }
        s_fail (self, s_shared->workers[worker].seed,
                WIFEXITED (status)             ? "a sanitizer has ended the process"
                : WTERMSIG (status) == SIGPROF ? "the schedule does not end"
                                               : strsignal (WTERMSIG (status)));
        children[worker] = s_start_worker (self, worker);
    }
}

static void
s_print_totals (const totals_t *sum)
{
#define TOTAL(name) printf (" " #name " %" PRIu64, sum->name);
    SIM_TOTALS
#undef TOTAL
    printf ("\n states of migrations (entered, aborted, struck):");
    for (migration_state_t state = MIGRATION_NONE + 1; state < MIGRATION_STATES; state++)
        printf (" %s %" PRIu64 " %" PRIu64 " %" PRIu64 ",", migration_state_name (state), sum->entered[state],
                sum->ended[state], sum->struck[state]);
    printf ("\n");
}

static bool
s_has_happened (const char *name, uint64_t count)
{
    if (!count)
        printf ("no schedule had any %s\n", name);
    return count;
}

//  What has never happened has not been tested.
static bool
s_has_all_events (const totals_t *sum)
{
    bool is_covered = true;
#define TOTAL(name) is_covered &= s_has_happened (#name, sum->name);
    SIM_TOTALS
#undef TOTAL
    for (migration_state_t state = MIGRATION_NONE + 1; state < MIGRATION_STATES; state++) {
        bool is_final = state == MOVE_DONE || state == MOVE_ABORTED;
        if (!sum->entered[state] || (!is_final && (!sum->ended[state] || !sum->struck[state]))) {
            printf ("no migration was aborted, or none was struck, in the state %s\n",
                    migration_state_name (state));
            is_covered = false;
        }
    }
    return is_covered;
}

static double
s_cpu_seconds (void)
{
    struct rusage usage;
    getrusage (RUSAGE_CHILDREN, &usage);
    return (double) (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec)
           + (double) (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

search_result_t
search_run (const search_t *self)
{
    s_shared = mmap (NULL, sizeof *s_shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert (s_shared != MAP_FAILED);
    s_began = s_now ();
    if (self->trace)
        s_run_seed (self, 0, self->first);
    else
        s_run_workers (self);
    totals_t sum = { .operations = 0 };
    for (uint32_t worker = 0; worker < self->jobs; worker++)
        totals_add (&sum, &s_shared->workers[worker].totals);
    uint64_t passed = s_shared->passed, failed = s_shared->failed, outside = s_shared->outside;
    munmap (s_shared, sizeof *s_shared);
    printf ("%" PRIu64 " schedules from seed %" PRIu64 ": %" PRIu64 " passed, %" PRIu64 " failed, %" PRIu64
            " could not be judged; %.1f s, %.1f s of CPU time\n",
            passed + failed + outside, self->first, passed, failed, outside, s_now () - s_began,
            s_cpu_seconds ());
    if (self->prints_totals)
        s_print_totals (&sum);
    //  The faults are chosen to leave a replica, which fails about once in a thousand schedules, and a few
    //  histories are too tangled to check. If that happened more often, the excuse could hide a fault.
    bool rarely_outside = outside * 500 <= passed + 2500;
    bool is_covered = (self->coverage < 1 || config_is_covered (sum.variations))
                      && (self->coverage < 2 || s_has_all_events (&sum));
    return (search_result_t) { failed, passed && rarely_outside && is_covered };
}
