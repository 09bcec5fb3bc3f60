//  planted_bug: makes a test-only zgridd disable one rule of fault_rule.def, so that tests can show that
//  ./check-promise notices. The environment variable PLANTED_BUG names the bug.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/fault_rules.h"

int mutant_rule;

//  local.mk must list the source files that apply these rules.
static const struct {
    const char *name;
    rule_t rule;
} s_bugs[] = {
    { "stale-reads", RULE_lease },          { "uncommitted-reads", RULE_read_committed },
    { "lost-writes", RULE_commit_all },     { "repeated-writes", RULE_dedupe },
    { "two-lock-holders", RULE_lock_left },
};

__attribute__ ((constructor)) static void
s_plant_bug (void)
{
    const char *name = getenv ("PLANTED_BUG");
    for (size_t index = 0; name && index < sizeof s_bugs / sizeof s_bugs[0]; index++)
        if (strcmp (name, s_bugs[index].name) == 0) {
            mutant_rule = (int) s_bugs[index].rule;
            return;
        }
    fprintf (stderr, "this zgridd is for tests only; set PLANTED_BUG to a bug in planted_bug.c\n");
    exit (EXIT_FAILURE);
}
