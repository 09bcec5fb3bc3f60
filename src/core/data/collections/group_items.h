//  group_items: stores consumer groups in their stream's tree, after the entries (ADR 76). All these items
//  have the highest sort key, so they are found by a binary search over their ranks.
//
//      payload = kind u8, numbers (stream.h), name
//
//      Kind       Ordered by            Also holds
//      GROUP      name                  group, consumer, id, entries_read, stale, swept
//      CONSUMER   group, name           consumer, time
//      NAME       group, consumer       name
//      PENDING    group, id             consumer, time, deliveries
//      OWNED      group, consumer, id
//
//  A consumer that was seen after its last delivery has a second NAME item. Its number has bit 63 set, and
//  its name is the time of that delivery (u64).
//  SPDX-License-Identifier: MPL-2.0
#ifndef GROUP_ITEMS_H_INCLUDED
#define GROUP_ITEMS_H_INCLUDED

#include "stream.h"

//  These numbers are stored.
typedef enum { ITEM_GROUP, ITEM_CONSUMER, ITEM_NAME, ITEM_PENDING, ITEM_OWNED, ITEM_KINDS } group_item_kind_t;

#define ENTRIES_READ_UNKNOWN UINT64_MAX

typedef struct {
    group_item_kind_t kind;
    uint64_t group;
    uint64_t consumer; // In a group, the highest number that any of its consumers has had
    stream_id_t id;    // In a group, the last one that was delivered
    uint64_t time;     // Unix time in milliseconds of the last delivery, or when the consumer was last seen
    uint64_t deliveries;
    uint64_t entries_read;
    uint64_t stale;    // The number of PENDING items whose consumers have been deleted
    stream_id_t swept; // No stale item has a smaller ID
    bytes_t name;      // After group_items_read, it is valid until the tree changes
} group_item_t;

//  Commands mostly visit the items of each kind in order, so a search starts where the last one ended.
typedef struct {
    tree_cursor_t cursor;
    uint32_t rank;
    bool has_rank, has_cursor;
} item_position_t;

typedef struct {
    pages_t *pages;
    uint32_t first; // The rank of the first item, which is the number of entries
    item_position_t positions[ITEM_KINDS];
} group_items_t;

//  The stream must be open, and its entries must not change afterward.
void
group_items_begin (group_items_t *self, collection_op_t *op);

//  Returns the rank of the first item that does not come before `key`.
uint32_t
group_items_rank (group_items_t *self, const group_item_t *key);
//  Returns the ranks of all groups, or of one group's items of another kind. For NAME and OWNED, a consumer
//  other than 0 narrows the range.
ranks_t
group_items_range (group_items_t *self, group_item_kind_t kind, uint64_t group, uint64_t consumer);
//  Returns false unless an item of that kind has the rank.
bool
group_items_read (group_items_t *self, group_item_kind_t kind, uint32_t rank, group_item_t *item);
//  Completes an item, given the fields that it is ordered by. Returns false if it does not exist.
bool
group_items_find (group_items_t *self, group_item_t *item);

//  Adds or replaces an item. Its name must not point into the tree.
bool
group_items_put (group_items_t *self, const group_item_t *item);
//  The item must exist.
bool
group_items_remove (group_items_t *self, const group_item_t *key);
bool
group_items_remove_range (group_items_t *self, ranks_t ranks);
//  Returns the number for a new group, or 0 after a failure.
uint64_t
group_items_new_number (group_items_t *self);

#endif
