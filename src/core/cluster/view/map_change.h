//  map_change: what a change to a map's settings does to its entries, and whether its protection allows that.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_CHANGE_H_INCLUDED
#define MAP_CHANGE_H_INCLUDED

#include "map_settings_text.h"

//  The error for a request that would empty or replace a protected map.
#define MAP_PROTECTED_ERROR                                                                                  \
    "the map is protected; an administrator can lift that with `zgrid map set NAME protected no`"

//  True if the change to this setting can make the map lose entries that it would otherwise keep.
bool
map_change_is_stricter (const map_settings_t *before, const map_settings_t *after, unsigned number);

//  Returns false, with the reason, if the map remains protected and a setting becomes stricter.
bool
map_change_is_allowed (const map_settings_t *before, const map_settings_t *after, char why[MAP_SENTENCE_MAX]);

//  Carries over what a configuration file cannot lift: the protection, and the state `mirrored`.
static inline void
map_change_keep_safeguards (const map_settings_t *before, map_settings_t *after)
{
    after->protected |= before->protected;
    after->mirrored = before->mirrored;
}

//  If the change to this setting weakens the map's safeguards, returns the consequence as a clause.
//  Otherwise returns NULL.
const char *
map_change_weakening (const map_settings_t *before, const map_settings_t *after, unsigned number);

//  Estimates by how many entries a map exceeds its max_entries or max_bytes, whichever `number` selects.
//  `entry_bytes` is the memory that an average entry takes.
uint64_t
map_change_excess (const map_settings_t *settings, unsigned number, uint64_t entries, uint64_t entry_bytes);

//  True if the setting differs from its default, but the map's mode ignores it.
bool
map_setting_has_no_effect (const map_settings_t *settings, unsigned number);

//  Spells out a setting for a person, as in "idle 3.6 seconds". Returns `text`.
const char *
map_setting_describe (const map_settings_t *settings, unsigned number, char text[MAP_SENTENCE_MAX]);

#endif
