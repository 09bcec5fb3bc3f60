//  map_settings_text: see map_settings_text.h.
//  SPDX-License-Identifier: MPL-2.0
#include "map_settings_text.h"

#include <stdio.h>

#include "base/text/args.h"
#include "base/text/quantity.h"
#include "protocol/status.h"

#define MAP_SETTINGS_FOR_OPERATORS

const map_setting_t map_settings_list[MAP_SETTINGS] = {
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose)                                    \
    { #name, level, MAP_KIND_##kind, least, most, usual, purpose },
#include "map_setting.def"
#undef MAP_SETTING
};

static const char *const s_modes[] = { "cp", "ap" };
static const char *const s_policies[] = { "node", "none", "lru", "s3fifo", "volatile-lru" };
static const char *const s_flags[] = { "no", "yes", "false", "true", "off", "on" }; // Odd means yes
static const char *const s_events[] = { "put", "delete", "expire", "evict" };       // By bit
#define COUNT_OF(list) (sizeof (list) / sizeof (list)[0])

uint64_t
map_settings_get (const map_settings_t *self, unsigned number)
{
    switch (number) {
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose)                                    \
    case MAP_SETTING_##name:                                                                                 \
        return self->name;
#include "map_setting.def"
#undef MAP_SETTING
        default:
            return 0;
    }
}

void
map_settings_put (map_settings_t *self, unsigned number, uint64_t value)
{
    switch (number) {
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose)                                    \
    case MAP_SETTING_##name:                                                                                 \
        self->name = (type) value;                                                                           \
        break;
#include "map_setting.def"
#undef MAP_SETTING
        default:
            break;
    }
}

const char *
map_settings_later (const map_settings_t *self, unsigned level)
{
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        if (map_settings_list[number].level > level
            && map_settings_get (self, number) != map_settings_list[number].usual)
            return map_settings_list[number].name;
    return NULL;
}

bool
map_settings_equal (const map_settings_t *self, const map_settings_t *other)
{
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        if (map_settings_get (self, number) != map_settings_get (other, number))
            return false;
    return true;
}

unsigned
map_settings_find (bytes_t name)
{
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        if (bytes_equal (name, bytes_str (map_settings_list[number].name)))
            return number;
    return MAP_SETTINGS;
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static bool
s_among (const char *const *list, size_t count, bytes_t word, uint64_t *value)
{
    for (size_t at = 0; at < count; at++)
        if (bytes_is (word, list[at])) {
            *value = at;
            return true;
        }
    return false;
}

//  "put,expire": each at most once.
static bool
s_read_events (bytes_t word, uint64_t *value)
{
    *value = 0;
    if (bytes_is (word, "none"))
        return true;
    if (bytes_is (word, "all")) {
        *value = MAP_EVENT_ALL;
        return true;
    }
    for (;;) {
        const uint8_t *comma = word.size ? memchr (word.data, ',', word.size) : NULL;
        size_t size = comma ? (size_t) (comma - word.data) : word.size;
        uint64_t bit;
        if (!s_among (s_events, COUNT_OF (s_events), bytes_of (word.data, size), &bit)
            || (*value & UINT64_C (1) << bit))
            return false;
        *value |= UINT64_C (1) << bit;
        if (!comma)
            return true;
        word = bytes_of (comma + 1, word.size - size - 1);
    }
}

static quantity_kind_t
s_kind (unsigned number)
{
    map_kind_t kind = map_settings_list[number].kind;
    return kind == MAP_KIND_TIME ? QUANTITY_MS : kind == MAP_KIND_SIZE ? QUANTITY_BYTES : QUANTITY_COUNT;
}

//  As sent on the wire.
static bool
s_is_plain (bytes_t word)
{
    for (size_t at = 0; at < word.size; at++)
        if (word.data[at] < '0' || word.data[at] > '9')
            return false;
    return true;
}

static bool
s_read (unsigned number, bytes_t word, bool units, uint64_t *value)
{
    const map_setting_t *setting = &map_settings_list[number];
    bool good;
    if (setting->kind == MAP_KIND_MODE)
        good = s_among (s_modes, COUNT_OF (s_modes), word, value);
    else if (setting->kind == MAP_KIND_POLICY)
        good = s_among (s_policies, COUNT_OF (s_policies), word, value);
    else if (setting->kind == MAP_KIND_EVENTS)
        good = s_read_events (word, value);
    else if (setting->kind == MAP_KIND_FLAG) {
        good = s_among (s_flags, COUNT_OF (s_flags), word, value);
        *value = good && *value % 2;
    } else
        good = (units || s_is_plain (word)) && quantity_read (word, s_kind (number), value) == QUANTITY_OK;
    return good && *value >= setting->least && *value <= setting->most;
}

bool
map_setting_read (unsigned number, bytes_t word, uint64_t *value)
{
    return s_read (number, word, false, value);
}

bool
map_setting_read_units (unsigned number, bytes_t word, uint64_t *value)
{
    return s_read (number, word, true, value);
}

//  ------------------------------------------------------------------------------------------------
//  Printing

const char *
map_setting_print (unsigned number, uint64_t value, char text[MAP_WORD_MAX])
{
    map_kind_t kind = map_settings_list[number].kind;
    if (kind == MAP_KIND_MODE)
        snprintf (text, MAP_WORD_MAX, "%s", value < COUNT_OF (s_modes) ? s_modes[value] : "?");
    else if (kind == MAP_KIND_POLICY)
        snprintf (text, MAP_WORD_MAX, "%s", value < COUNT_OF (s_policies) ? s_policies[value] : "?");
    else if (kind == MAP_KIND_FLAG)
        snprintf (text, MAP_WORD_MAX, "%s", s_flags[value != 0]);
    else if (kind != MAP_KIND_EVENTS)
        snprintf (text, MAP_WORD_MAX, "%llu", (unsigned long long) value);
    else if (value == 0 || value == MAP_EVENT_ALL)
        snprintf (text, MAP_WORD_MAX, "%s", value ? "all" : "none");
    else {
        size_t used = 0;
        for (unsigned bit = 0; bit < COUNT_OF (s_events) && used < MAP_WORD_MAX; bit++)
            if (value & UINT64_C (1) << bit)
                used += (size_t) snprintf (text + used, MAP_WORD_MAX - used, "%s%s", used ? "," : "",
                                           s_events[bit]);
    }
    return text;
}

const char *
map_setting_print_units (unsigned number, uint64_t value, char text[MAP_WORD_MAX])
{
    if (map_setting_is_word (number))
        return map_setting_print (number, value, text);
    if (value == 0)
        snprintf (text, MAP_WORD_MAX, "-");
    else
        quantity_print (value, s_kind (number), text);
    return text;
}

const char *
map_setting_range (unsigned number)
{
    static const char *const s_ranges[] = {
        [MAP_KIND_MODE] = "cp or ap",
        [MAP_KIND_COUNT] = "a number",
        [MAP_KIND_TIME] = "milliseconds",
        [MAP_KIND_SIZE] = "bytes",
        [MAP_KIND_POLICY] = "node, none, lru, s3fifo or volatile-lru",
        [MAP_KIND_EVENTS] = "all, none, or a comma-separated list of put, delete, expire and evict",
        [MAP_KIND_FLAG] = "yes or no"
    };
    return s_ranges[map_settings_list[number].kind];
}

const char *
map_setting_explain (unsigned number, char text[MAP_SENTENCE_MAX])
{
    const map_setting_t *setting = &map_settings_list[number];
    const char *range = map_setting_range (number);
    if (map_setting_is_word (number))
        snprintf (text, MAP_SENTENCE_MAX, "%s must be %s", setting->name, range);
    else
        snprintf (text, MAP_SENTENCE_MAX, "%s must be %s from %llu to %llu", setting->name, range,
                  (unsigned long long) setting->least, (unsigned long long) setting->most);
    return text;
}

//  ------------------------------------------------------------------------------------------------
//  Changing

//  Includes the word in the message if it is printable.
const char *
map_settings_unknown (bytes_t word, char why[MAP_SENTENCE_MAX])
{
    bool plain = word.size > 0 && word.size <= 40;
    for (size_t at = 0; at < word.size && plain; at++)
        plain = word.data[at] > ' ' && word.data[at] < 0x7f;
    int size = plain ? snprintf (why, MAP_SENTENCE_MAX, "unknown map setting %.*s; expected one of",
                                 (int) word.size, (const char *) word.data)
                     : snprintf (why, MAP_SENTENCE_MAX, "unknown map setting; expected one of");
    size_t used = (size_t) size;
    for (unsigned number = 0; number < MAP_SETTINGS && used < MAP_SENTENCE_MAX; number++)
        used += (size_t) snprintf (why + used, MAP_SENTENCE_MAX - used, "%s %s", number ? "," : "",
                                   map_settings_list[number].name);
    return why;
}

bool
map_settings_has_only_events (const map_settings_t *self)
{
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        if (number != MAP_SETTING_events
            && map_settings_get (self, number) != map_settings_list[number].usual)
            return false;
    return !self->tracking && !self->mirrored;
}

unsigned
map_settings_change (map_settings_t *self, uint8_t copies, const bytes_t *words, size_t count,
                     char why[MAP_SENTENCE_MAX])
{
    bool declared = *self->name != 0;
    uint8_t mode = self->mode;
    uint64_t copies_wanted = 0;
    for (size_t at = 0; at < count; at += 2) {
        unsigned number = map_settings_find (words[at]);
        uint64_t value;
        if (at + 1 < count && bytes_is (words[at], MAP_TRACKING_NAME) && bytes_is (words[at + 1], "on")) {
            self->tracking = 1;
            continue;
        }
        if (at + 1 < count && bytes_is (words[at], MAP_CLASSES_NAME) && word_uint (words[at + 1], &value)
            && value <= UINT16_MAX) {
            self->classes = (uint16_t) value;
            continue;
        }
        if (number == MAP_SETTINGS) {
            map_settings_unknown (words[at], why);
            return ZGRID_MALFORMED;
        }
        if (at + 1 >= count || !map_setting_read (number, words[at + 1], &value)) {
            map_setting_explain (number, why);
            return ZGRID_MALFORMED;
        }
        map_settings_put (self, number, value);
        if (number == MAP_SETTING_events)
            self->classes = 0;
        if (number == MAP_SETTING_min_sync)
            copies_wanted = value;
    }
    if (copies_wanted > copies) {
        snprintf (why, MAP_SENTENCE_MAX, "min_sync must be between 1 and the replication factor, which is %u",
                  copies);
        return ZGRID_MALFORMED;
    }
    if (declared && self->mode != mode) {
        snprintf (why, MAP_SENTENCE_MAX, "cannot change the mode of an existing map; %s",
                  mode == MAP_AP ? "see `zgrid map revert`"
                                 : "use another name, or run `zgrid map reset` first");
        return ZGRID_MISMATCH;
    }
    static const uint8_t s_cp_only[] = { MAP_SETTING_idle, MAP_SETTING_max_entries, MAP_SETTING_max_bytes };
    for (size_t at = 0; self->mode == MAP_AP && at < sizeof s_cp_only; at++)
        if (map_settings_get (self, s_cp_only[at])) {
            snprintf (why, MAP_SENTENCE_MAX, "cannot set %s: AP maps do not support it",
                      map_settings_list[s_cp_only[at]].name);
            return ZGRID_MISMATCH;
        }
    return ZGRID_OK;
}

void
map_settings_reset (map_settings_t *self)
{
    self->tracking = 0; // A gateway that still needs it turns it on again
    self->classes = 0;
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        if (number != MAP_SETTING_mode && number != MAP_SETTING_protected
            && !(number == MAP_SETTING_min_sync && self->protected && self->mode == MAP_CP))
            map_settings_put (self, number, map_settings_list[number].usual);
}
