//  database_events: one change to the events of all Redis databases, which are the maps NAME, NAME:1 and so
//  on. A gateway asks for it with the ADMIN words "events" NAME COUNT BEFORE AFTER [CLASSES].
//  SPDX-License-Identifier: MPL-2.0
#ifndef DATABASE_EVENTS_H_INCLUDED
#define DATABASE_EVENTS_H_INCLUDED

#include "protocol/wire.h"
#include "view.h"

//  No more databases are declared once the view has this many maps, so that operators still have room.
#define DATABASE_EVENTS_MAPS_MAX (VIEW_MAPS_MAX - 64)

typedef struct {
    bytes_t name;
    uint32_t count;
    //  A map that publishes exactly `before` changes to `after`. Any other one was configured separately, so
    //  it keeps its events and gains those of `after`.
    unsigned before, after;
    uint16_t classes; // For the map setting of that name; 0 leaves out the word
} database_events_t;

//  Part of every `classes` that a gateway sets, so that an empty notify-keyspace-events differs from none.
constexpr uint16_t DATABASE_CLASSES_SET = 1U << 15;

//  The `classes` of a map that publishes these events after the change.
uint16_t
database_events_classes (const database_events_t *self, const view_t *view, unsigned events);

//  Sets *map to the settings that a database has after the change. Returns false if they stay as they are.
bool
database_events_change (const database_events_t *self, const view_t *view, uint32_t database,
                        map_settings_t *map);

//  False if DATABASE_EVENTS_MAPS_MAX will leave some databases without their events.
bool
database_events_fit (const database_events_t *self, const view_t *view);

//  Returns the value of the ADMIN request, which is stored in `tree`.
value_t
database_events_write (const database_events_t *self, buf_t *tree);

//  Returns false if the words are not such a request.
bool
database_events_read (database_events_t *self, const bytes_t *words, size_t count);

#endif
