//  sim_main: the simulator's command line.
//  SPDX-License-Identifier: MPL-2.0
#include <ctype.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base/fault_rules.h"
#include "base/invariant.h"
#include "sim_search.h"

#define S_FIRST_INGREDIENT 256 // What getopt_long returns for the first of them

#ifdef MUTANTS
int mutant_rule;

#    define S_TEXT(word) #    word

static void
s_disable_if (const char *wanted, const char *name, int number)
{
    if (strcmp (wanted, name) == 0)
        mutant_rule = number;
}
#endif

static const char s_usage[] =
    "Runs simulated clusters. Each seed chooses its own workloads, faults and settings.\n"
    "  --first SEED        The first seed (default: 1)\n"
    "  --count N           How many seeds to run (default: 1)\n"
    "  --seconds N         Run for this long instead, from a random seed unless --first is given\n"
    "  --jobs N            How many processes to use (default: 1)\n"
    "  --stop N            Stop after this many failures (default: 8)\n"
    "  --trace             Show what happens in the first seed. Twice adds commits, three times messages\n"
    "  --totals            Print how often each kind of event happened\n"
    "  --need              Fail unless each setting was varied. Twice: and each kind of event happened\n"
    "  --scenarios         Run the scripted scenarios instead\n"
    "  --scale             Check how the number of messages grows with the cluster instead\n"
    "  --mutant RULE       In sim-mutants: disable a rule of fault_rule.def, and succeed if a seed fails.\n"
    "                      With --scenarios, run the scenario that is named after the rule\n"
    "These options narrow the search:\n"
    "  --copies N          Use this replication factor, from 1 to 3\n"
    "  --with NAME,...     Always have these ingredients\n"
    "  --without NAME,...  Never have them\n"
    "  --basic             Have no ingredients, or only those that are named like this:\n";

typedef struct {
    search_t search;
    bool has_first, has_count, wants_help, runs_scenarios, runs_scale;
} command_line_t;

static void
s_print_usage (void)
{
    printf ("%s", s_usage);
    for (ingredient_t at = 0; at < INGREDIENTS; at++)
        printf ("  --%-17s %s\n", ingredient_name (at), ingredient_purpose (at));
}

static bool
s_parse_number (const char *text, uint64_t least, uint64_t most, uint64_t *number)
{
    char *end;
    *number = strtoull (text, &end, 10);
    return isdigit ((unsigned char) *text) && !*end && *number >= least && *number <= most;
}

static bool
s_set (command_line_t *self, int option)
{
    search_t *search = &self->search;
    uint64_t number = 0;
    bool is_valid = true;
    switch (option) {
        case 'f':
            self->has_first = true;
            return s_parse_number (optarg, 0, UINT64_MAX, &search->first);
        case 'n':
            self->has_count = true;
            return s_parse_number (optarg, 1, UINT64_MAX, &search->count);
        case 'T':
            return s_parse_number (optarg, 1, UINT32_MAX, &search->seconds);
        case 'x':
            return s_parse_number (optarg, 1, UINT64_MAX, &search->failures_max);
        case 'w':
            return ingredients_parse (optarg, &search->recipe.with);
        case 'W':
            return ingredients_parse (optarg, &search->recipe.without);
        case 'j':
            is_valid = s_parse_number (optarg, 1, UINT32_MAX, &number);
            search->jobs = number < SEARCH_JOBS_MAX ? (uint32_t) number : SEARCH_JOBS_MAX;
            return is_valid;
        case 'c':
            is_valid = s_parse_number (optarg, 1, 3, &number);
            search->recipe.copies = (uint32_t) number;
            return is_valid;
        case 'm':
            search->mutant = optarg;
            return true;
        default:
            break;
    }
    search->trace += option == 't';
    search->prints_totals |= option == 'o';
    search->coverage += option == 'N';
    self->wants_help |= option == 'h';
    self->runs_scenarios |= option == 'C';
    self->runs_scale |= option == 'S';
    search->recipe.is_fixed |= option == 'b' || option >= S_FIRST_INGREDIENT;
    if (option >= S_FIRST_INGREDIENT)
        search->recipe.fixed |= UINT64_C (1) << (option - S_FIRST_INGREDIENT);
    return true;
}

//  Returns false after printing what is wrong.
static bool
s_parse (command_line_t *self, int argc, char **argv)
{
    static const struct option fixed[] = {
        { "first", 1, NULL, 'f' },  { "count", 1, NULL, 'n' },   { "seconds", 1, NULL, 'T' },
        { "jobs", 1, NULL, 'j' },   { "stop", 1, NULL, 'x' },    { "trace", 0, NULL, 't' },
        { "totals", 0, NULL, 'o' }, { "need", 0, NULL, 'N' },    { "scenarios", 0, NULL, 'C' },
        { "scale", 0, NULL, 'S' },  { "mutant", 1, NULL, 'm' },  { "copies", 1, NULL, 'c' },
        { "with", 1, NULL, 'w' },   { "without", 1, NULL, 'W' }, { "basic", 0, NULL, 'b' },
        { "help", 0, NULL, 'h' },
    };
    struct option all[INGREDIENTS + sizeof fixed / sizeof *fixed + 1] = { { NULL, 0, NULL, 0 } };
    for (ingredient_t at = 0; at < INGREDIENTS; at++)
        all[at] = (struct option) { ingredient_name (at), 0, NULL, S_FIRST_INGREDIENT + (int) at };
    memcpy (all + INGREDIENTS, fixed, sizeof fixed);
    for (int option, index; (option = getopt_long (argc, argv, "", all, &index)) != -1;) {
        if (option == '?') // getopt_long has printed the reason
            return false;
        if (!s_set (self, option)) {
            (void) fprintf (stderr, "%s: invalid value for --%s: %s\n", argv[0], all[index].name, optarg);
            return false;
        }
    }
    if (self->search.seconds && !self->has_count)
        self->search.count = UINT64_MAX;
    const char *why = optind < argc ? "it takes only options" : recipe_check (&self->search.recipe);
    if (why)
        (void) fprintf (stderr, "%s: %s\n", argv[0], why);
    return !why;
}

static bool
s_disable_rule (const char *name)
{
#ifdef MUTANTS
#    define RULE(rule, number, section, purpose) s_disable_if (name, S_TEXT (rule), number);
#    include "base/fault_rule.def"
#    undef RULE
    if (mutant_rule)
        return true;
#endif
    printf ("this program cannot disable a rule named %s\n", name);
    return false;
}

//  Returns true if the missing rule is noticed. A scenario may also notice it by failing an assertion, which
//  check_mutants.sh sees in the exit status.
static bool
s_catch_mutant (command_line_t *self)
{
    char why[300] = "";
    if (self->runs_scenarios) {
        bool has_failed = scenario_run (self->search.mutant, why, sizeof why) && why[0];
        puts (why);
        return has_failed;
    }
    self->search.failures_max = 1;
    return search_run (&self->search).failures > 0;
}

int
main (int argc, char **argv)
{
    command_line_t command = {
        .search = { .program = argv[0], .first = 1, .count = 1, .jobs = 1, .failures_max = 8 }
    };
    search_t *search = &command.search;
    invariant_checks_are_costly = true;
    if (!s_parse (&command, argc, argv)) {
        (void) fprintf (stderr, "Run %s --help for the options and ingredients.\n", argv[0]);
        return 2;
    }
    if (command.wants_help) {
        s_print_usage ();
        return 0;
    }
    if (search->seconds && !command.has_first) {
        if (getentropy (&search->first, sizeof search->first) != 0)
            return 2;
        search->first %= UINT64_C (1000000000000000); // Shorter numbers are easier to copy
    }
    if (search->mutant)
        return !s_disable_rule (search->mutant) ? 2 : s_catch_mutant (&command) ? 0 : 1;
    if (command.runs_scenarios)
        return scenarios_run () && moves_run () ? 0 : 1;
    if (command.runs_scale)
        return scale_run () ? 0 : 1;
    search_result_t result = search_run (search);
    return !result.failures && result.is_thorough ? 0 : 1;
}
