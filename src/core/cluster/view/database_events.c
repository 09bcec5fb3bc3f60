//  database_events: see database_events.h.
//  SPDX-License-Identifier: MPL-2.0
#include "database_events.h"

#include <stdio.h>

#include "base/text/args.h"
#include "map_settings_text.h"
#include "protocol/feature.h"

#define S_WORDS 5
#define S_NAME_ROOM (VIEW_MAP_MAX + sizeof ":4294967295")

//  Returns the present settings of a database, or NULL if its name is too long for a map.
static const map_settings_t *
s_find (const database_events_t *self, const view_t *view, uint32_t database, char name[S_NAME_ROOM])
{
    int size = snprintf (name, S_NAME_ROOM, "%.*s", (int) self->name.size, (const char *) self->name.data);
    if (database && size <= VIEW_MAP_MAX)
        size += snprintf (name + size, S_NAME_ROOM - (size_t) size, ":%u", (unsigned) database);
    return size <= VIEW_MAP_MAX ? view_map (view, bytes_str (name)) : NULL;
}

//  A map that has nothing to filter and nothing to report needs no declaration.
uint16_t
database_events_classes (const database_events_t *self, const view_t *view, unsigned events)
{
    bool is_needed = events || self->classes != DATABASE_CLASSES_SET;
    return is_needed && view->level >= FEATURE_KEYSPACE_CLASSES ? self->classes : 0;
}

bool
database_events_change (const database_events_t *self, const view_t *view, uint32_t database,
                        map_settings_t *map)
{
    char name[S_NAME_ROOM];
    const map_settings_t *present = s_find (self, view, database, name);
    if (!present)
        return false;
    *map = *present;
    unsigned events = map->events == self->before ? self->after : map->events | self->after;
    uint16_t classes = database_events_classes (self, view, events);
    if ((events == map->events && classes == map->classes) || map->mode == MAP_AP
        || (!*map->name && view->maps_count >= DATABASE_EVENTS_MAPS_MAX))
        return false;
    memcpy (map->name, name, strlen (name) + 1);
    map->events = (uint8_t) events;
    map->classes = classes;
    return true;
}

bool
database_events_fit (const database_events_t *self, const view_t *view)
{
    char name[S_NAME_ROOM];
    uint32_t undeclared = 0;
    for (uint32_t database = 0; self->after && database < self->count; database++) {
        const map_settings_t *map = s_find (self, view, database, name);
        undeclared += map && !*map->name;
    }
    return undeclared == 0 || view->maps_count + undeclared <= DATABASE_EVENTS_MAPS_MAX;
}

value_t
database_events_write (const database_events_t *self, buf_t *tree)
{
    char text[MAP_WORD_MAX];
    buf_reset (tree);
    wire_add_array (tree, S_WORDS + (self->classes != 0));
    wire_add_text (tree, "events");
    wire_add_bytes (tree, self->name);
    snprintf (text, sizeof text, "%u", (unsigned) self->count);
    wire_add_text (tree, text);
    wire_add_text (tree, map_setting_print (MAP_SETTING_events, self->before, text));
    wire_add_text (tree, map_setting_print (MAP_SETTING_events, self->after, text));
    snprintf (text, sizeof text, "%u", (unsigned) self->classes);
    if (self->classes)
        wire_add_text (tree, text);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) };
}

bool
database_events_read (database_events_t *self, const bytes_t *words, size_t count)
{
    int64_t databases;
    uint64_t before, after, classes = 0;
    if (count == S_WORDS + 1 && word_uint (words[S_WORDS], &classes) && classes <= UINT16_MAX)
        count--;
    if (count != S_WORDS || !bytes_is (words[0], "events") || words[1].size == 0
        || words[1].size > VIEW_MAP_MAX || memchr (words[1].data, 0, words[1].size)
        || !word_int (words[2], &databases) || databases < 1 || databases > VIEW_MAPS_MAX
        || !map_setting_read (MAP_SETTING_events, words[3], &before)
        || !map_setting_read (MAP_SETTING_events, words[4], &after))
        return false;
    *self = (database_events_t) { words[1], (uint32_t) databases, (unsigned) before, (unsigned) after,
                                  (uint16_t) classes };
    return true;
}
