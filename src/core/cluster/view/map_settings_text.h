//  map_settings_text: a map's settings (map_setting.def) as text, for operators. On the wire they are plain
//  numbers and words; `zgrid map` reads units as well.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_SETTINGS_TEXT_H_INCLUDED
#define MAP_SETTINGS_TEXT_H_INCLUDED

#include "view.h"

typedef enum {
    MAP_KIND_MODE, MAP_KIND_COUNT, MAP_KIND_TIME, MAP_KIND_SIZE, MAP_KIND_POLICY, MAP_KIND_EVENTS,
    MAP_KIND_FLAG
} map_kind_t;

//  The switch of CLIENT TRACKING, which gateways turn on with the words "tracking" "on".
#define MAP_TRACKING_NAME "tracking"
//  Gateways set notify-keyspace-events with "classes" NUMBER. That follows "events", which clears them.
#define MAP_CLASSES_NAME "classes"

enum {
#define MAP_SETTINGS_FOR_OPERATORS
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose) MAP_SETTING_##name,
#include "map_setting.def"
#undef MAP_SETTING
#undef MAP_SETTINGS_FOR_OPERATORS
    MAP_SETTINGS
};

typedef struct {
    const char *name;
    uint8_t level; // The cluster needs at least this level; 0: every level has it
    map_kind_t kind;
    uint64_t least, most, usual;
    const char *purpose;
} map_setting_t;

//  By number, below MAP_SETTINGS.
extern const map_setting_t map_settings_list[MAP_SETTINGS];

uint64_t
    map_settings_get (const map_settings_t *self, unsigned number);
void
    map_settings_put (map_settings_t *self, unsigned number, uint64_t value);

//  The name of a setting that is not at its default and that clusters of that level do not have; NULL: none.
const char *
    map_settings_later (const map_settings_t *self, unsigned level);

//  Compares the settings, but not the names.
bool
    map_settings_equal (const map_settings_t *self, const map_settings_t *other);
//  True if every setting except perhaps `events` has its default.
bool
map_settings_has_only_events (const map_settings_t *self);

//  The error message for an unknown setting, with the valid names. Returns `why`.
#define MAP_SENTENCE_MAX 200
const char *
    map_settings_unknown (bytes_t word, char why[MAP_SENTENCE_MAX]);

//  The number of the setting with that name; MAP_SETTINGS: there is none.
unsigned
    map_settings_find (bytes_t name);

//  True if the setting is read and printed as a word.
static inline bool
map_setting_is_word (unsigned number)
{
    map_kind_t kind = map_settings_list[number].kind;
    return kind == MAP_KIND_MODE || kind == MAP_KIND_POLICY || kind == MAP_KIND_EVENTS
           || kind == MAP_KIND_FLAG;
}

//  Reads the wire form. False: wrong type, or out of range.
bool
    map_setting_read (unsigned number, bytes_t word, uint64_t *value);

//  The same, with the units of quantity.h.
bool
    map_setting_read_units (unsigned number, bytes_t word, uint64_t *value);

//  The wire form of a value. Returns `text`.
#define MAP_WORD_MAX 32 // At least QUANTITY_TEXT_MAX
const char *
    map_setting_print (unsigned number, uint64_t value, char text[MAP_WORD_MAX]);

//  The same with the largest unit that divides it; "-" for a limit or time of 0.
const char *
    map_setting_print_units (unsigned number, uint64_t value, char text[MAP_WORD_MAX]);

//  The type of a setting: "cp or ap", "milliseconds".
const char *
    map_setting_range (unsigned number);

//  One sentence: "ttl takes milliseconds, 0 to 3162240000000". Returns `text`.
const char *
    map_setting_explain (unsigned number, char text[MAP_SENTENCE_MAX]);

//  Changes settings, given as pairs of name and value. Returns ZGRID_OK; or MALFORMED, or MISMATCH (the mode
//  of a declared map; a setting that ap maps do not have), with a sentence that names the word: some settings
//  may have changed then. `copies`: of the cluster, the upper limit of min_sync.
unsigned
    map_settings_change (map_settings_t *self, uint8_t copies, const bytes_t *words, size_t count,
                         char why[MAP_SENTENCE_MAX]);

//  Resets all settings except the mode, the protection, `mirrored`, and the min_sync of a protected CP map.
void
    map_settings_reset (map_settings_t *self);

#endif
