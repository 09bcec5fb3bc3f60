//  sim_config: see sim_config.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_config.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim.h"

#define S_VALUES_MAX 8

typedef enum { TYPE_UINT, TYPE_BOOL, TYPE_TEXT, TYPE_CHOICE } type_t;

typedef struct {
    uint32_t count;
    uint64_t list[S_VALUES_MAX]; // The first is the usual one
} values_t;

static const struct {
    const char *name;
    type_t type;
    const char *usual, *choices;
    uint64_t min, max;
} s_settings[] = {
#define SETTING(section, name, scope, type, usual, min, max, unit, purpose)                                  \
    { #section "." #name, TYPE_##type, usual, unit, min, max },
#include "setting.def"
#undef SETTING
};

static const values_t s_listed[CONFIGS] = {
#define VALUES(section, name, ...)                                                                           \
    [CONFIG_##section##_##                                                                                   \
        name] = { sizeof ((uint64_t[]) { __VA_ARGS__ }) / sizeof (uint64_t), { __VA_ARGS__ } },
#define EXCLUDE(reason, names)
#include "sim_config.def"
#undef VALUES
#undef EXCLUDE
};

static const char s_excluded[] = " "
#define VALUES(...)
#define EXCLUDE(reason, names) names " "
#include "sim_config.def"
#undef VALUES
#undef EXCLUDE
    ;

static values_t
s_values (config_t setting)
{
    if (s_listed[setting].count)
        return s_listed[setting];
    const char *usual = s_settings[setting].usual;
    if (s_settings[setting].type == TYPE_UINT)
        return (
            values_t) { 3, { strtoull (usual, NULL, 10), s_settings[setting].min, s_settings[setting].max } };
    if (s_settings[setting].type == TYPE_BOOL)
        return (values_t) { 2, { strcmp (usual, "true") == 0, strcmp (usual, "true") != 0 } };
    assert (s_settings[setting].type == TYPE_CHOICE); // A text needs VALUES that stand for texts
    values_t values = { .count = 1 };
    for (const char *space = s_settings[setting].choices; (space = strchr (space + 1, ' '));) {
        assert (values.count < S_VALUES_MAX);
        values.list[values.count] = values.count;
        values.count++;
    }
    return values;
}

static uint64_t
s_choose (sim_t *sim, config_t setting, uint32_t slot)
{
    static const double shares[] = { 0.1, 0.3, 0.6 };
    const values_t values = s_values (setting);
    double share = shares[choose_below (sim->seed, "share of settings", sizeof shares / sizeof *shares)];
    chance_t chance = chance_named (sim->seed, s_settings[setting].name);
    if (!sim->plan.is_random || !chance_of (&chance, share))
        return values.list[0];
    uint64_t value = values.list[1 + chance_below (&chance, values.count - 1)];
    if (chance_of (&chance, 0.5) && slot != SIM_NOBODY)
        value = values.list[hash_mix (chance_next (&chance) + slot) % values.count];
    if (!sim->totals.variations[setting]++)
        TRACE (sim, "%s is %" PRIu64 "%s", s_settings[setting].name, value,
               slot == SIM_NOBODY ? "" : ", perhaps not on all members");
    return value;
}

uint64_t
config_value (sim_t *sim, config_t setting)
{
    return s_choose (sim, setting, SIM_NOBODY);
}

uint64_t
config_value_at (sim_t *sim, config_t setting, uint32_t slot)
{
    return s_choose (sim, setting, slot);
}

bool
config_is_covered (const uint64_t variations[CONFIGS])
{
    bool is_covered = true;
    size_t excluded_size = 1;
    for (unsigned at = 0; at < CONFIGS; at++) {
        char word[80];
        (void) snprintf (word, sizeof word, " %s ", s_settings[at].name);
        if (strstr (s_excluded, word))
            excluded_size += strlen (word) - 1;
        else if (!variations[at]) {
            printf ("no schedule varied %s: read it with config_value, or exclude it in sim_config.def\n",
                    s_settings[at].name);
            is_covered = false;
        }
    }
    if (excluded_size != strlen (s_excluded))
        printf ("sim_config.def excludes a setting twice, or one that does not exist\n");
    return is_covered && excluded_size == strlen (s_excluded);
}
