//  recent_changes: the changes that a shared poll has read lately, from which each of its watchers takes
//  those that match its filter (router/watch_feed.h).
//
//  Changes are numbered in the order of their arrival. A watcher's position is such a number, so it needs no
//  separate cursor: the cursor at any number can be derived from the one after the newest change.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RECENT_CHANGES_H_INCLUDED
#define RECENT_CHANGES_H_INCLUDED

#include "watch_cursor.h"

typedef struct {
    watch_item_t item;
    uint64_t received_at;
    uint64_t arrival; // The same by the router's clock (watch_round.h)
} watch_change_t;

typedef struct {
    watch_change_t change;
    watch_span_t before; // Its partition's span before the change
    bool is_delivered;   // At least one watcher has taken it
    uint8_t data[];      // The key and the value
} recent_change_t;

typedef struct {
    watch_cursor_t *head; // After the newest change. Its owner may advance it past changes of other keys
    history_position_t *floors; // For each span, the position after which no change is missing
    recent_change_t **ring;
    uint32_t capacity;   // A power of two
    uint64_t first, end; // The number of the oldest change, and that of the next one
    size_t bytes;
} recent_changes_t;

//  `head` remains the caller's. Returns false if out of memory.
bool
recent_changes_init (recent_changes_t *self, watch_cursor_t *head);
void
recent_changes_clear (recent_changes_t *self);

//  Copies the change, and advances the head past it. Returns false if out of memory.
bool
recent_changes_add (recent_changes_t *self, const watch_change_t *change);
void
recent_changes_drop_oldest (recent_changes_t *self);

static inline recent_change_t *
recent_changes_at (const recent_changes_t *self, uint64_t number)
{
    return self->ring[number & (self->capacity - 1)];
}

static inline size_t
recent_change_size (const recent_change_t *self)
{
    return sizeof *self + self->change.item.key.size + self->change.item.value.size;
}

//  Returns the number of the first change from `from` on that matches the filter, or `end`. If there is a
//  cursor, changes that it has passed do not count.
uint64_t
recent_changes_find (const recent_changes_t *self, uint64_t from, const watch_filter_t *filter,
                     const watch_cursor_t *cursor);

//  Returns a new cursor with that filter, just before change `number`. NULL if out of memory.
watch_cursor_t *
recent_changes_cursor (const recent_changes_t *self, uint64_t number, const watch_filter_t *filter);

//  Advances each span of the cursor to the head, unless it is further.
void
recent_changes_catch_up (const recent_changes_t *self, watch_cursor_t *cursor);

#endif
