//  keyspace_event: Redis keyspace notifications ("Redis keyspace notifications": channels __keyspace@0__:KEY
//  and __keyevent@0__:EVENT), made from the events that maps with the setting `events` publish (key_event.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEYSPACE_EVENT_H_INCLUDED
#define KEYSPACE_EVENT_H_INCLUDED

#include "base/buf.h"
#include "storage/feeds/key_event.h"
#include "protocol/wire.h"

#define KEYSPACE_EVENT_PREFIX "__key"
#define KEYSPACE_EVENT_ALL UINT32_MAX // Databases
#define KEYSPACE_EVENT_ROOM 40        // Length of a channel's name without the key

//  The classes of notify-keyspace-events, as bits.
#define KEYSPACE_CLASSES "g$lshzxetdnKEm" // In the order in which Redis prints them
enum {
    KEYSPACE_GENERIC = 1u << 0, // g: del, expire, persist, rename_from, rename_to, copy_to
    KEYSPACE_STRING = 1u << 1,  // $: set, append, setrange, incrby, incrbyfloat
    KEYSPACE_LIST = 1u << 2,    // l
    KEYSPACE_SET = 1u << 3,     // s
    KEYSPACE_HASH = 1u << 4,    // h
    KEYSPACE_ZSET = 1u << 5,    // z
    KEYSPACE_STREAM = 1u << 8,  // t
    KEYSPACE_COLLECTIONS = KEYSPACE_LIST | KEYSPACE_SET | KEYSPACE_HASH | KEYSPACE_ZSET | KEYSPACE_STREAM,
    KEYSPACE_EXPIRED = 1u << 6,    // x
    KEYSPACE_EVICTED = 1u << 7,    // e
    KEYSPACE_ALL = (1u << 10) - 1, // A
    KEYSPACE_NEW = 1u << 10,
    KEYSPACE_KEYSPACE = 1u << 11, // K: channels __keyspace@0__:KEY
    KEYSPACE_KEYEVENT = 1u << 12, // E: channels __keyevent@0__:EVENT
};
#define KEYSPACE_TEXT_MAX 16

//  Reads the value of notify-keyspace-events. False: it has an unknown letter.
bool
keyspace_classes_read (bytes_t text, uint32_t *classes);
//  Writes it as Redis does. Returns `text`.
const char *
keyspace_classes_write (uint32_t classes, char text[KEYSPACE_TEXT_MAX]);

//  The events that a map must publish for them: MAP_EVENT_… of cluster/view/view.h; and back.
unsigned
keyspace_classes_events (uint32_t classes);
uint32_t
keyspace_classes_of (unsigned events);

//  The value of the ADMIN that has a map publish these events: it points into `tree`. `classes` is
//  the map setting of that name.
value_t
keyspace_event_order (bytes_t map, unsigned events, uint16_t classes, buf_t *tree);

typedef struct {
    const char *event; // Redis's name: "set", "del", "expired", "evicted"…
    bytes_t key;       // Borrowed from the key_event_t
    uint32_t class;
    const char *second; // An event of the generic class that follows, such as "expire"; may be NULL
} keyspace_event_t;

//  Returns false if the event is of an unknown type, or does not concern a single key.
bool
keyspace_event_translate (const key_event_t *event, keyspace_event_t *change);

//  True if a channel, or one that a pattern matches, can carry notifications, and of which database. Only
//  patterns that begin with KEYSPACE_EVENT_PREFIX are considered.
bool
keyspace_event_wanted (bytes_t name, bool pattern, uint32_t *database);

//  Each change is published on two channels.
typedef enum { KEYSPACE_EVENT_SPACE, KEYSPACE_EVENT_EVENT, KEYSPACE_EVENT_CHANNELS } keyspace_event_channel_t;
//  Writes the channel's name into `out`, replacing its content; returns the message.
bytes_t
keyspace_event_write (const keyspace_event_t *change, keyspace_event_channel_t which, uint32_t database,
                      buf_t *out);

#endif
