//  room_verdict: the answer to a request for memory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ROOM_VERDICT_H_INCLUDED
#define ROOM_VERDICT_H_INCLUDED

typedef enum {
    ROOM_READY,
    ROOM_LATER, // Eviction is making room, so the data should be offered again
    ROOM_MAP_FULL,
    ROOM_NODE_FULL,
    ROOM_NO_MEMORY // An allocation has failed
} room_verdict_t;

//  The text that clients get for a refusal.
static inline const char *
room_verdict_text (room_verdict_t verdict)
{
    static const char *const s_texts[] = {
        [ROOM_LATER] = "still evicting entries to make up for earlier writes",
        [ROOM_MAP_FULL] = "the map has reached its max_entries or max_bytes limit",
        [ROOM_NODE_FULL] = "reached memory.limit, memory.process or memory.entries",
        [ROOM_NO_MEMORY] = "out of memory"
    };
    return s_texts[verdict];
}

#endif
