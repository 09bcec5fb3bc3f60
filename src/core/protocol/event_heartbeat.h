//  event_heartbeat: lets a subscriber prove that it has received every key event of a map. Message numbers
//  reveal a loss only when a later message arrives, which may be never. So a member also publishes its
//  position in the map's events at a fixed interval, on the channel "zgrid.alive." plus the map's name, while
//  that channel has subscribers. A heartbeat follows the events that it counts through the same queues.
//
//  The message is the MessagePack array [stream, number].
//  SPDX-License-Identifier: MPL-2.0
#ifndef EVENT_HEARTBEAT_H_INCLUDED
#define EVENT_HEARTBEAT_H_INCLUDED

#include "base/buf.h"
#include "base/hash_table.h"

#define EVENT_HEARTBEAT_CHANNEL "zgrid.alive."
#define EVENT_HEARTBEAT_TRACKING_CHANNEL "zgrid.beats." // The same for KEY_EVENT_TRACKING_CHANNEL
#define EVENT_HEARTBEAT_MS 250
#define EVENT_HEARTBEAT_SOURCES_MAX 65536 // Pairs of member and map that a monitor remembers

typedef struct {
    uint64_t stream; // Changes whenever the member may have dropped events without numbering them
    uint64_t number; // The message number of the member's last event of this map
} event_heartbeat_t;

void
    event_heartbeat_encode (event_heartbeat_t heartbeat, buf_t *out);

//  Returns false if the message is malformed.
bool
    event_heartbeat_decode (bytes_t message, event_heartbeat_t *heartbeat);

//  Returns true if the channel is the prefix followed by the name of a map, and sets *map to that name.
bool
    event_heartbeat_map_of (bytes_t channel, const char *prefix, bytes_t *map);

//  The receiving side. A zeroed monitor is empty.
typedef struct {
    hash_table_t sources;
} event_heartbeat_monitor_t;

//  One member's events of one map. The caller chooses the number of the map.
typedef struct {
    uint64_t member;
    uint32_t map;
} event_heartbeat_source_t;

typedef enum {
    EVENT_HEARTBEAT_COMPLETE, // No event was lost since the previous heartbeat
    EVENT_HEARTBEAT_FIRST,    // Nothing is known about earlier events
    EVENT_HEARTBEAT_LOST      // Events may have been lost
} event_heartbeat_result_t;

//  Forgets all sources, and frees the memory.
void
    event_heartbeat_monitor_clear (event_heartbeat_monitor_t *self);

//  Records a heartbeat.
event_heartbeat_result_t
    event_heartbeat_monitor_receive (event_heartbeat_monitor_t *self, event_heartbeat_source_t source,
                                     event_heartbeat_t heartbeat, uint64_t now);

//  Records the message number of an event. Returns false if an earlier event is missing.
bool
    event_heartbeat_monitor_count (event_heartbeat_monitor_t *self, event_heartbeat_source_t source,
                                   uint64_t number);

//  Sets *heard_at to the time of the source's last heartbeat. Returns false if there was none.
bool
    event_heartbeat_monitor_heard (const event_heartbeat_monitor_t *self, event_heartbeat_source_t source,
                                   uint64_t *heard_at);

#endif
