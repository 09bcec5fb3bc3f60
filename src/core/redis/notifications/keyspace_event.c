//  keyspace_event: see keyspace_event.h.
//  SPDX-License-Identifier: MPL-2.0
#include "keyspace_event.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/view/map_settings_text.h"
#include "data/collections/collection.h"

#define S_SPACE KEYSPACE_EVENT_PREFIX "space@"
#define S_EVENT KEYSPACE_EVENT_PREFIX "event@"
#define S_END "__:"
#define S_DIGITS 9
#define S_REMOVED_WHEN_EMPTY (KEYSPACE_LIST | KEYSPACE_SET | KEYSPACE_HASH | KEYSPACE_ZSET)

//  ------------------------------------------------------------------------------------------------
//  Translation

static const uint32_t s_classes[] = {
    [COLLECTION_NONE] = KEYSPACE_GENERIC, [COLLECTION_HASH] = KEYSPACE_HASH,
    [COLLECTION_LIST] = KEYSPACE_LIST,    [COLLECTION_SET] = KEYSPACE_SET,
    [COLLECTION_ZSET] = KEYSPACE_ZSET,    [COLLECTION_STREAM] = KEYSPACE_STREAM,
    [COLLECTION_STRING] = KEYSPACE_STRING
};

//  The first row with the event and its operation, or with none.
static void
s_event (bytes_t name, bytes_t by, keyspace_event_t *change)
{
    static const struct {
        const char *name, *by, *event;
        uint32_t class;
    } rows[] = { { "put", "INCR", "incrby", KEYSPACE_STRING },
                 { "put", "DECR", "incrby", KEYSPACE_STRING },
                 { "put", "INCRBYFLOAT", "incrbyfloat", KEYSPACE_STRING },
                 { "put", "APPEND", "append", KEYSPACE_STRING },
                 { "put", "SETRANGE", "setrange", KEYSPACE_STRING },
                 { "put", "EXPIRE", "expire", KEYSPACE_GENERIC },
                 { "put", "PEXPIRE", "expire", KEYSPACE_GENERIC },
                 { "put", "EXPIREAT", "expire", KEYSPACE_GENERIC },
                 { "put", "PEXPIREAT", "expire", KEYSPACE_GENERIC },
                 { "put", "PERSIST", "persist", KEYSPACE_GENERIC },
                 { "put", "RENAME", "rename_to", KEYSPACE_GENERIC },
                 { "put", "COPY", "copy_to", KEYSPACE_GENERIC },
                 { "put", "SUNIONSTORE", "sunionstore", KEYSPACE_SET },
                 { "put", "SINTERSTORE", "sinterstore", KEYSPACE_SET },
                 { "put", "SDIFFSTORE", "sdiffstore", KEYSPACE_SET },
                 { "put", "SORT", "sortstore", KEYSPACE_LIST },
                 { "put", "ZUNIONSTORE", "zunionstore", KEYSPACE_ZSET },
                 { "put", "ZINTERSTORE", "zinterstore", KEYSPACE_ZSET },
                 { "put", "ZDIFFSTORE", "zdiffstore", KEYSPACE_ZSET },
                 { "put", "ZRANGESTORE", "zrangestore", KEYSPACE_ZSET },
                 { "put", NULL, "set", KEYSPACE_STRING },
                 { "delete", "RENAME", "rename_from", KEYSPACE_GENERIC },
                 { "delete", NULL, "del", KEYSPACE_GENERIC },
                 { "expire", NULL, "expired", KEYSPACE_EXPIRED },
                 { "evict", NULL, "evicted", KEYSPACE_EVICTED } };
    bool is_delete = bytes_is (name, "delete");
    const collection_command_t *command = is_delete || bytes_is (name, "put") ? collection_find (by) : NULL;
    if (command && is_delete && !(command->access & ACCESS_REMOVES)) // Its TTL has deleted the key
        command = NULL;
    change->second = command && is_delete ? "del" : NULL; // The command has removed the last element
    change->event = command ? command->event : NULL;
    change->class = command && *command->event ? s_classes[command->type] : 0;
    for (size_t at = 0; at < sizeof rows / sizeof rows[0] && !change->event; at++)
        if (bytes_equal (name, bytes_str (rows[at].name))
            && (!rows[at].by || bytes_equal (by, bytes_str (rows[at].by)))) {
            change->event = rows[at].event;
            change->class = rows[at].class;
        }
}

bool
keyspace_event_translate (const key_event_t *event, keyspace_event_t *change)
{
    s_event (event->name, event->cause, change);
    if (!event->has_key || !change->event)
        return false;
    change->key = event->key;
    if (event->sets_ttl && strcmp (change->event, "set") == 0)
        change->second = "expire";
    //  An intermediate step invalidates clients' caches, but subscribers are not notified of it.
    if (bytes_is (event->cause, "STEP"))
        change->class = 0;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Classes

bool
keyspace_classes_read (bytes_t text, uint32_t *classes)
{
    *classes = 0;
    for (size_t at = 0; at < text.size; at++) {
        const char *found = text.data[at] ? strchr (KEYSPACE_CLASSES, text.data[at]) : NULL;
        if (!found && text.data[at] != 'A')
            return false;
        *classes |= found ? 1u << (found - KEYSPACE_CLASSES) : KEYSPACE_ALL;
    }
    return true;
}

const char *
keyspace_classes_write (uint32_t classes, char text[KEYSPACE_TEXT_MAX])
{
    size_t size = 0;
    if ((classes & KEYSPACE_ALL) == KEYSPACE_ALL) {
        text[size++] = 'A';
        classes &= ~(KEYSPACE_ALL | KEYSPACE_NEW);
    }
    for (unsigned at = 0; KEYSPACE_CLASSES[at]; at++)
        if (classes >> at & 1)
            text[size++] = KEYSPACE_CLASSES[at];
    text[size] = 0;
    return text;
}

unsigned
keyspace_classes_events (uint32_t classes)
{
    if (!(classes & (KEYSPACE_KEYSPACE | KEYSPACE_KEYEVENT)))
        return 0;
    return (classes & (KEYSPACE_GENERIC | KEYSPACE_STRING | KEYSPACE_COLLECTIONS) ? MAP_EVENT_PUT : 0)
           | (classes & (KEYSPACE_GENERIC | S_REMOVED_WHEN_EMPTY) ? MAP_EVENT_DELETE : 0)
           | (classes & KEYSPACE_EXPIRED ? MAP_EVENT_EXPIRE : 0)
           | (classes & KEYSPACE_EVICTED ? MAP_EVENT_EVICT : 0);
}

uint32_t
keyspace_classes_of (unsigned events)
{
    uint32_t classes = (events & MAP_EVENT_PUT ? KEYSPACE_STRING : 0)
                       | (events & MAP_EVENT_DELETE ? KEYSPACE_GENERIC : 0)
                       | (events & MAP_EVENT_EXPIRE ? KEYSPACE_EXPIRED : 0)
                       | (events & MAP_EVENT_EVICT ? KEYSPACE_EVICTED : 0);
    classes = events == MAP_EVENT_ALL ? KEYSPACE_ALL : classes;
    return classes ? classes | KEYSPACE_KEYSPACE | KEYSPACE_KEYEVENT : 0;
}

value_t
keyspace_event_order (bytes_t map, unsigned events, uint16_t classes, buf_t *tree)
{
    char text[MAP_WORD_MAX];
    buf_reset (tree);
    wire_add_array (tree, classes ? 6 : 4);
    wire_add_text (tree, "map");
    wire_add_bytes (tree, map);
    wire_add_named_text (tree, "events", map_setting_print (MAP_SETTING_events, events, text));
    snprintf (text, sizeof text, "%u", (unsigned) classes);
    if (classes)
        wire_add_named_text (tree, MAP_CLASSES_NAME, text);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) };
}

//  ------------------------------------------------------------------------------------------------
//  Channels

static bool
s_number (bytes_t *at, uint32_t *number)
{
    size_t digits = 0;
    *number = 0;
    while (digits < at->size && digits < S_DIGITS && at->data[digits] >= '0' && at->data[digits] <= '9')
        *number = *number * 10 + at->data[digits++] - '0';
    *at = bytes_of (at->data + digits, at->size - digits);
    return digits > 0;
}

bool
keyspace_event_wanted (bytes_t name, bool pattern, uint32_t *database)
{
    bytes_t rest = name;
    if ((bytes_strip_prefix (&rest, S_SPACE) || bytes_strip_prefix (&rest, S_EVENT))
        && s_number (&rest, database) && bytes_strip_prefix (&rest, S_END))
        return true;
    *database = KEYSPACE_EVENT_ALL;
    return pattern && bytes_strip_prefix (&name, KEYSPACE_EVENT_PREFIX);
}

bytes_t
keyspace_event_write (const keyspace_event_t *change, keyspace_event_channel_t which, uint32_t database,
                      buf_t *out)
{
    char text[KEYSPACE_EVENT_ROOM];
    bytes_t event = bytes_str (change->event);
    bytes_t name = which == KEYSPACE_EVENT_SPACE ? change->key : event;
    int size = snprintf (text, sizeof text, "%s%" PRIu32 S_END,
                         which == KEYSPACE_EVENT_SPACE ? S_SPACE : S_EVENT, database);
    buf_reset (out);
    buf_add (out, text, (size_t) size);
    buf_add (out, name.data, name.size);
    return which == KEYSPACE_EVENT_SPACE ? event : change->key;
}
