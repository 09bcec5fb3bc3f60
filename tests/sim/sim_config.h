//  sim_config: the values of a schedule's settings. Each schedule varies a random subset of them, and leaves
//  the others at their usual values. sim_config.def says which values there are.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_CONFIG_H_INCLUDED
#define SIM_CONFIG_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

typedef enum {
#define SETTING(section, name, ...) CONFIG_##section##_##name,
#include "setting.def"
#undef SETTING
    CONFIGS
} config_t;

struct sim;

//  The value that all members have. A choice is returned as its position in the setting's list of choices.
//  Scenarios get the usual value.
uint64_t
    config_value (struct sim *sim, config_t setting);

//  The value for one machine. In some schedules, the machines have different values.
uint64_t
    config_value_at (struct sim *sim, config_t setting, uint32_t slot);

//  Prints the settings that should take part, but were never varied. Returns true if there is none, and if
//  sim_config.def names only settings that exist.
bool
    config_is_covered (const uint64_t variations[CONFIGS]);

#endif
