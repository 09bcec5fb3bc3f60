//  sim_search: runs a range of seeds in several processes, and reports those that fail.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_SEARCH_H_INCLUDED
#define SIM_SEARCH_H_INCLUDED

#include "sim.h"

#define SEARCH_JOBS_MAX 64

typedef struct {
    const char *program; // For the command that repeats a failure
    const char *mutant;  // The rule that is disabled, or NULL
    recipe_t recipe;
    uint64_t first, count;
    uint64_t seconds;      // The search ends after this time; 0: only after `count` seeds
    uint64_t failures_max; // Or after this many failures
    uint32_t jobs;
    unsigned trace;      // Not 0: only the first seed runs, in this process
    unsigned coverage; // With 1, each setting must be varied. With 2, each kind of event must also happen
    bool prints_totals;
} search_t;

typedef struct {
    uint64_t failures;
    bool is_thorough; // Schedules passed, few lost their last replica, and the required coverage was reached
} search_result_t;

search_result_t
    search_run (const search_t *self);

#endif
