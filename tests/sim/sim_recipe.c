//  sim_recipe: see sim_recipe.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_recipe.h"

#include <assert.h>
#include <string.h>

#include "sim_chance.h"

static const struct {
    const char *name;
    double weight;
    const char *needs, *excludes, *purpose;
} s_ingredients[] = {
#define INGREDIENT(name, weight, needs, excludes, purpose) { #name, weight, needs, excludes, purpose },
#include "sim_ingredient.def"
#undef INGREDIENT
};

_Static_assert(INGREDIENTS <= 64, "ingredients_t has one bit for each");

const char *
ingredient_name (ingredient_t ingredient)
{
    return s_ingredients[ingredient].name;
}

const char *
ingredient_purpose (ingredient_t ingredient)
{
    return s_ingredients[ingredient].purpose;
}

bool
ingredients_parse (const char *text, ingredients_t *set)
{
    while (*(text += strspn (text, " ,"))) {
        size_t size = strcspn (text, " ,");
        unsigned at = 0;
        while (at < INGREDIENTS && !bytes_equal (bytes_of (text, size), bytes_str (s_ingredients[at].name)))
            at++;
        if (at == INGREDIENTS)
            return false;
        *set |= UINT64_C (1) << at;
        text += size;
    }
    return true;
}

void
ingredients_print (ingredients_t set, const char *prefix, buf_t *out)
{
    for (unsigned at = 0; at < INGREDIENTS; at++)
        if (set >> at & 1) {
            buf_add_text (out, prefix);
            buf_add_text (out, s_ingredients[at].name);
        }
}

static ingredients_t
s_add_needed (ingredients_t set)
{
    for (ingredients_t before = 0; before != set;) {
        before = set;
        for (unsigned at = 0; at < INGREDIENTS; at++) {
            bool is_valid = !(set >> at & 1) || ingredients_parse (s_ingredients[at].needs, &set);
            assert (is_valid);
        }
    }
    return set;
}

static bool
s_has_conflict (ingredients_t set)
{
    ingredients_t excluded = 0;
    for (unsigned at = 0; at < INGREDIENTS; at++) {
        bool is_valid = !(set >> at & 1) || ingredients_parse (s_ingredients[at].excludes, &excluded);
        assert (is_valid);
    }
    return set & excluded;
}

const char *
recipe_check (const recipe_t *self)
{
    if (self->is_fixed && (self->with || self->without))
        return "--with and --without cannot be combined with --basic or with options that name an ingredient";
    ingredients_t wanted = s_add_needed (self->fixed | self->with);
    if (wanted & self->without)
        return "--without names an ingredient that --with names or needs";
    return s_has_conflict (wanted) ? "these ingredients exclude each other; see sim_ingredient.def" : NULL;
}

//  A schedule with few ingredients is quick, and lets one workload reach its rare states. One with many finds
//  faults in how they meet. So the seed first chooses how crowded the schedule is.
static double
s_density (uint64_t seed)
{
    static const double densities[] = { 0.04, 0.08, 0.08, 0.2 };
    return densities[choose_below (seed, "density", sizeof densities / sizeof *densities)];
}

//  Each ingredient draws a number, and those with a low one are added in that order unless they conflict. So
//  no ingredient always wins a conflict, and a new one changes only the schedules that have it.
ingredients_t
recipe_choose (const recipe_t *self, uint64_t seed)
{
    if (self->is_fixed)
        return s_add_needed (self->fixed);
    double draws[INGREDIENTS], density = s_density (seed);
    for (unsigned at = 0; at < INGREDIENTS; at++) {
        double weight = s_ingredients[at].weight;
        draws[at] = weight > 0 ? choose_below (seed, s_ingredients[at].name, 1000000) / 1e6 / weight : 1;
    }
    for (ingredients_t set = s_add_needed (self->with);;) {
        unsigned next = 0;
        for (unsigned at = 1; at < INGREDIENTS; at++)
            next = draws[at] < draws[next] ? at : next;
        if (draws[next] >= density)
            return set;
        draws[next] = 1;
        ingredients_t larger = s_add_needed (set | UINT64_C (1) << next);
        if (!(larger & self->without) && !s_has_conflict (larger))
            set = larger;
    }
}
