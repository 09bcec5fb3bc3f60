//  fault_rules: disables one rule of the protocol at run time, only in builds with -DMUTANTS. If the
//  simulator then reports a violated invariant, the rule is necessary and tested.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FAULT_RULES_H_INCLUDED
#define FAULT_RULES_H_INCLUDED

#include <stdbool.h>

typedef enum {
    RULE_NONE = 0,
#define RULE(name, number, section, purpose) RULE_##name = number,
#include "fault_rule.def"
#undef RULE
} rule_t;

//  This fails to compile if two rules have the same number, which would disable them together.
enum {
#define RULE(name, number, section, purpose) RULE_NUMBER_##number,
#include "fault_rule.def"
#undef RULE
};

//  LEFT_OUT (name): true while that rule is disabled; constantly false in normal builds. HOLDS (name,
//  condition): the condition, or true while the rule is disabled.
#ifdef MUTANTS
extern int mutant_rule; // rule_t; set it before starting anything
#    define LEFT_OUT(name) (mutant_rule == RULE_##name)
#else
#    define LEFT_OUT(name) false
#endif
#define HOLDS(name, condition) (LEFT_OUT (name) || (condition))

#endif
