//  sim_recipe: which ingredients of sim_ingredient.def a schedule has.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_RECIPE_H_INCLUDED
#define SIM_RECIPE_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

typedef enum {
#define INGREDIENT(name, weight, needs, excludes, purpose) INGREDIENT_##name,
#include "sim_ingredient.def"
#undef INGREDIENT
    INGREDIENTS
} ingredient_t;

//  A set of ingredients, with one bit for each.
typedef uint64_t ingredients_t;
#define WITH(name) (UINT64_C (1) << INGREDIENT_##name)

//  How the command line narrows the search. If all of it is zero, the seed chooses everything.
typedef struct {
    bool is_fixed; // Schedules have exactly `fixed` and what those need
    ingredients_t fixed;
    ingredients_t with, without; // Otherwise, those that are always or never chosen
    uint32_t copies;
} recipe_t;

ingredients_t
    recipe_choose (const recipe_t *self, uint64_t seed);

//  Returns why no schedule can follow this recipe, or NULL.
const char *
    recipe_check (const recipe_t *self);

const char *
    ingredient_name (ingredient_t ingredient);
const char *
    ingredient_purpose (ingredient_t ingredient);

//  Adds the names in `text`, which are separated by spaces or commas, to a set. Returns false if one is
//  unknown.
bool
    ingredients_parse (const char *text, ingredients_t *set);

//  Appends `prefix` and the name for each ingredient of the set.
void
    ingredients_print (ingredients_t set, const char *prefix, buf_t *out);

#endif
