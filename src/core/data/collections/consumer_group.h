//  consumer_group: one group of a stream, with its consumers and pending entries.
//
//  A pending entry has two items (group_items.h): PENDING in the group's order, and OWNED in its consumer's.
//  A consumer's PENDING items are scattered, so deleting one that has many leaves them behind. These stale
//  items are invisible, and each later change of the group removes some.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONSUMER_GROUP_H_INCLUDED
#define CONSUMER_GROUP_H_INCLUDED

#include "group_items.h"

//  Errors for group_fail.
#define GROUP_MISSING "NOGROUP No such consumer group '$w' for key name '$k'"
#define GROUP_OR_KEY_MISSING "NOGROUP No such key '$k' or consumer group '$w'"

typedef struct {
    collection_op_t *op;
    group_items_t items;
    group_item_t state;
    bool is_changed; // group_close has to store `state`
    uint64_t now;
} consumer_group_t;

//  Fails with an error in which $k stands for the key, and $w for the word. Without a reason, the status
//  is MALFORMED.
bool
group_fail (collection_op_t *op, refusal_t reason, const char *error, bytes_t word);

//  Opens the stream, without choosing a group.
bool
group_open_stream (consumer_group_t *self, collection_op_t *op);
//  Returns false if the group does not exist, and then also fails with the error unless that is NULL.
bool
group_select (consumer_group_t *self, bytes_t name, const char *error);
//  Creates the group that group_select has not found.
bool
group_create (consumer_group_t *self);
void
group_delete (consumer_group_t *self);
//  Ends a command that may have changed the group.
void
group_close (consumer_group_t *self);

static inline ranks_t
group_range (consumer_group_t *self, group_item_kind_t kind, uint64_t consumer)
{
    return group_items_range (&self->items, kind, self->state.group, consumer);
}

//  The clock of a new primary may be behind that of the previous one.
static inline int64_t
group_idle (const consumer_group_t *self, const group_item_t *item)
{
    return self->now > item->time ? (int64_t) (self->now - item->time) : 0;
}

//  Records that the next entry has been delivered. `first` is the result of stream_first_id.
void
group_advance (consumer_group_t *self, stream_id_t id, stream_id_t first);
//  Computes the number of undelivered entries. Returns false if deletions have made it unknown.
bool
group_lag (consumer_group_t *self, int64_t *lag_p);

//  Returns the consumer's number, or 0 if it does not exist.
uint64_t
group_find_consumer (consumer_group_t *self, bytes_t name);
//  Records when a consumer was seen, and whether it got a pending entry then. Returns its number, and creates
//  it if necessary.
uint64_t
group_touch_consumer (consumer_group_t *self, bytes_t name, uint64_t time, bool is_active);
//  Returns when the consumer last got a pending entry, or -1 if it never did.
int64_t
group_active_time (consumer_group_t *self, const group_item_t *consumer);
//  True if an attempt that delivers nothing should be recorded. That is a write, so it happens at most once a
//  second for each consumer.
bool
group_attempt_is_due (consumer_group_t *self, bytes_t name);
//  Returns the number of entries that were pending for it.
uint32_t
group_delete_consumer (consumer_group_t *self, bytes_t name);
//  Returns false if the consumer has been deleted.
bool
group_consumer_name (consumer_group_t *self, uint64_t consumer, bytes_t *name);

//  Returns false if the entry is not pending. `pending` can then be completed for group_put_pending.
bool
group_find_pending (consumer_group_t *self, stream_id_t id, group_item_t *pending);
//  Makes an entry pending for `pending->consumer`, taking it from any other consumer.
void
group_put_pending (consumer_group_t *self, const group_item_t *pending);
void
group_remove_pending (consumer_group_t *self, const group_item_t *pending);

//  Visits pending entries in the order of their IDs. The group may change between steps.
typedef struct {
    uint64_t consumer; // 0 for all consumers
    stream_id_t from;
    bool is_done;
} pending_walk_t;

bool
group_next_pending (consumer_group_t *self, pending_walk_t *walk, group_item_t *pending);

#endif
