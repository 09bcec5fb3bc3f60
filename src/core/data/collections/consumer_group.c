//  consumer_group: see consumer_group.h.
//  SPDX-License-Identifier: MPL-2.0
#include "consumer_group.h"

#include "base/text/utf8.h"

#define S_REMOVED_AT_ONCE 16 // Scattered items, or runs of stale ones, that one command removes
#define S_ATTEMPT_MS 1000
#define S_QUOTED_MAX 128

//  An error must be one line of valid UTF-8.
static void
s_quote (buf_t *out, bytes_t word)
{
    word.size = word.size < S_QUOTED_MAX ? word.size : S_QUOTED_MAX;
    bool is_text = utf8_is_valid (word);
    for (const uint8_t *at = word.data; word.size--; at++)
        buf_add (out, *at >= ' ' && (is_text || *at <= '~') ? (const char *) at : " ", 1);
}

//  A command that fails has no reply, so that buffer can hold the text.
bool
group_fail (collection_op_t *op, refusal_t reason, const char *error, bytes_t word)
{
    if (!op_is_sound (op))
        return false;
    buf_reset (op->reply);
    for (; *error; error++)
        if (*error == '$')
            s_quote (op->reply, *++error == 'k' ? op->key : word);
        else
            buf_add (op->reply, error, 1);
    buf_add (op->reply, "", 1);
    op->status = reason ? refusal_status (reason) : ZGRID_MALFORMED;
    op->refusal = reason;
    op->error = (const char *) op->reply->data;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  The group

bool
group_open_stream (consumer_group_t *self, collection_op_t *op)
{
    if (op->status != ZGRID_OK || !op_open (op))
        return false;
    self->op = op;
    self->is_changed = false;
    self->state = (group_item_t) { .kind = ITEM_GROUP };
    self->now = (op->pinned.wall ? op->pinned.wall : op->wall) & INT64_MAX;
    group_items_begin (&self->items, op);
    return true;
}

bool
group_select (consumer_group_t *self, bytes_t name, const char *error)
{
    self->state = (group_item_t) { .kind = ITEM_GROUP, .name = name };
    return group_items_find (&self->items, &self->state)
           || (error && group_fail (self->op, REFUSAL_NO_GROUP, error, name));
}

bool
group_create (consumer_group_t *self)
{
    self->state.group = group_items_new_number (&self->items);
    self->is_changed = true;
    return self->state.group != 0;
}

void
group_delete (consumer_group_t *self)
{
    for (group_item_kind_t kind = ITEM_CONSUMER; kind < ITEM_KINDS; kind++)
        group_items_remove_range (&self->items, group_range (self, kind, 0));
    group_items_remove (&self->items, &self->state);
}

static group_item_t
s_key (const consumer_group_t *self, group_item_kind_t kind, uint64_t consumer, stream_id_t id)
{
    return (group_item_t) { .kind = kind, .group = self->state.group, .consumer = consumer, .id = id };
}

//  Removes the stale items before the next pending entry, however many there are.
static void
s_sweep (consumer_group_t *self)
{
    pending_walk_t walk = { .from = self->state.swept };
    group_item_t from = s_key (self, ITEM_PENDING, 0, walk.from), to;
    uint32_t first = group_items_rank (&self->items, &from);
    if (!group_next_pending (self, &walk, &to))
        to = (group_item_t) { .kind = ITEM_PENDING, .group = self->state.group + 1 };
    uint32_t end = group_items_rank (&self->items, &to), count = end > first ? end - first : 0;
    group_items_remove_range (&self->items, (ranks_t) { first, count });
    self->state.stale -= count;
    self->state.swept = walk.from;
    self->is_changed = true;
}

void
group_close (consumer_group_t *self)
{
    const pages_t *pages = self->op->pages;
    bool sweeps = pages->changed && !pages->source.is_rehearsal;
    for (unsigned step = 0; sweeps && self->state.stale && step < S_REMOVED_AT_ONCE; step++)
        s_sweep (self);
    if (self->is_changed)
        group_items_put (&self->items, &self->state);
}

//  ------------------------------------------------------------------------------------------------
//  Progress

//  True if XDEL may have left a gap at or after that ID.
static bool
s_has_gap (const collection_op_t *op, stream_id_t id)
{
    stream_id_t deleted = stream_head_id (op, STREAM_DELETED_ID);
    return op_length (op) && stream_is_before (STREAM_ID_MIN, deleted) && !stream_is_before (deleted, id);
}

//  Counts the entries that were ever added up to that ID. Redis knows this only at the ends of a stream.
static uint64_t
s_added_until (const collection_op_t *op, stream_id_t id, stream_id_t first)
{
    stream_id_t last = stream_head_id (op, STREAM_LAST_ID);
    uint64_t added = stream_entries_added (op);
    if (stream_is_before (last, id))
        return ENTRIES_READ_UNKNOWN;
    if (op_length (op) == 0 || !stream_is_before (id, last))
        return added;
    bool precedes_gap = stream_is_before (STREAM_ID_MIN, id)
                        && stream_is_before (id, stream_head_id (op, STREAM_DELETED_ID));
    if (stream_is_before (first, id) || s_has_gap (op, first) || precedes_gap)
        return ENTRIES_READ_UNKNOWN;
    return added - op_length (op) + !stream_is_before (id, first);
}

static bool
s_has_exact_count (const consumer_group_t *self)
{
    return self->state.entries_read != ENTRIES_READ_UNKNOWN && !s_has_gap (self->op, self->state.id);
}

//  A group that is behind the first entry may have lost entries to trimming. As in Valkey, its count then
//  starts again from the stream's, because those entries would otherwise count as lag forever.
void
group_advance (consumer_group_t *self, stream_id_t id, stream_id_t first)
{
    bool is_next = s_has_exact_count (self) && !stream_is_before (self->state.id, first);
    self->state.id = id;
    self->state.entries_read = is_next ? self->state.entries_read + 1 : s_added_until (self->op, id, first);
    self->is_changed = true;
}

bool
group_lag (consumer_group_t *self, int64_t *lag_p)
{
    stream_id_t first = stream_first_id (self->op);
    uint64_t added = stream_entries_added (self->op);
    uint64_t read = s_has_exact_count (self) ? self->state.entries_read
                                             : s_added_until (self->op, self->state.id, first);
    *lag_p = added ? (int64_t) (added - read) : 0;
    return added == 0 || read != ENTRIES_READ_UNKNOWN;
}

//  ------------------------------------------------------------------------------------------------
//  Consumers

static bool
s_find_consumer (consumer_group_t *self, bytes_t name, group_item_t *item)
{
    *item = (group_item_t) { .kind = ITEM_CONSUMER, .group = self->state.group, .name = name };
    return group_items_find (&self->items, item);
}

uint64_t
group_find_consumer (consumer_group_t *self, bytes_t name)
{
    group_item_t item;
    return s_find_consumer (self, name, &item) ? item.consumer : 0;
}

static bool
s_find_active_time (consumer_group_t *self, uint64_t consumer, group_item_t *item)
{
    *item = s_key (self, ITEM_NAME, consumer | UINT64_C (1) << 63, STREAM_ID_MIN);
    return group_items_find (&self->items, item);
}

int64_t
group_active_time (consumer_group_t *self, const group_item_t *consumer)
{
    group_item_t item;
    bool is_stored = s_find_active_time (self, consumer->consumer, &item)
                     && item.name.size == sizeof (int64_t);
    return (int64_t) (is_stored ? bytes_load8 (item.name.data) : consumer->time);
}

static void
s_forget_active_time (consumer_group_t *self, uint64_t consumer)
{
    group_item_t item;
    if (s_find_active_time (self, consumer, &item))
        group_items_remove (&self->items, &item);
}

static void
s_preserve_active_time (consumer_group_t *self, uint64_t consumer, int64_t time)
{
    group_item_t item;
    if (s_find_active_time (self, consumer, &item))
        return;
    item.name = bytes_of (&time, sizeof time);
    group_items_put (&self->items, &item);
}

bool
group_attempt_is_due (consumer_group_t *self, bytes_t name)
{
    group_item_t item;
    return !self->op->is_read_only
           && (!s_find_consumer (self, name, &item) || group_idle (self, &item) >= S_ATTEMPT_MS);
}

uint64_t
group_touch_consumer (consumer_group_t *self, bytes_t name, uint64_t time, bool is_active)
{
    group_item_t item;
    bool is_new = !s_find_consumer (self, name, &item);
    item.consumer = is_new ? ++self->state.consumer : item.consumer;
    if (is_active)
        s_forget_active_time (self, item.consumer);
    else
        s_preserve_active_time (self, item.consumer, is_new ? -1 : (int64_t) item.time);
    item.time = time;
    group_items_put (&self->items, &item);
    if (is_new) {
        item.kind = ITEM_NAME;
        group_items_put (&self->items, &item);
        self->is_changed = self->op->created_consumer = true;
    }
    return item.consumer;
}

uint32_t
group_delete_consumer (consumer_group_t *self, bytes_t name)
{
    group_item_t item, pending;
    if (!s_find_consumer (self, name, &item))
        return 0;
    pending_walk_t walk = { .consumer = item.consumer };
    uint32_t count = group_range (self, ITEM_OWNED, item.consumer).count;
    while (count <= S_REMOVED_AT_ONCE && group_next_pending (self, &walk, &pending))
        group_remove_pending (self, &pending);
    if (count > S_REMOVED_AT_ONCE && group_next_pending (self, &walk, &pending)) {
        if (!self->state.stale || stream_is_before (pending.id, self->state.swept))
            self->state.swept = pending.id;
        self->state.stale += count;
        self->is_changed = true;
        group_items_remove_range (&self->items, group_range (self, ITEM_OWNED, item.consumer));
    }
    group_items_remove (&self->items, &item);
    item.kind = ITEM_NAME;
    group_items_remove (&self->items, &item);
    s_forget_active_time (self, item.consumer);
    return count;
}

bool
group_consumer_name (consumer_group_t *self, uint64_t consumer, bytes_t *name)
{
    group_item_t item = s_key (self, ITEM_NAME, consumer, STREAM_ID_MIN);
    bool exists = group_items_find (&self->items, &item);
    *name = item.name;
    return exists;
}

//  ------------------------------------------------------------------------------------------------
//  Pending entries

static bool
s_is_stale (consumer_group_t *self, const group_item_t *pending)
{
    bytes_t name;
    return self->state.stale && !group_consumer_name (self, pending->consumer, &name);
}

bool
group_find_pending (consumer_group_t *self, stream_id_t id, group_item_t *pending)
{
    *pending = s_key (self, ITEM_PENDING, 0, id);
    return group_items_find (&self->items, pending) && !s_is_stale (self, pending);
}

void
group_put_pending (consumer_group_t *self, const group_item_t *pending)
{
    group_item_t old, owned = s_key (self, ITEM_OWNED, pending->consumer, pending->id);
    bool was_pending = group_find_pending (self, pending->id, &old);
    group_items_put (&self->items, pending);
    if (old.consumer == pending->consumer)
        return;
    old.kind = ITEM_OWNED;
    if (was_pending)
        group_items_remove (&self->items, &old);
    else if (old.consumer) {
        self->state.stale--;
        self->is_changed = true;
    }
    group_items_put (&self->items, &owned);
}

void
group_remove_pending (consumer_group_t *self, const group_item_t *pending)
{
    group_item_t owned = s_key (self, ITEM_OWNED, pending->consumer, pending->id);
    group_items_remove (&self->items, pending);
    group_items_remove (&self->items, &owned);
}

static bool
s_read_in_group (consumer_group_t *self, group_item_kind_t kind, uint32_t rank, group_item_t *item)
{
    return group_items_read (&self->items, kind, rank, item) && item->group == self->state.group;
}

//  Finds the first ID from `from` on that is pending for the consumer.
static bool
s_next_owned (consumer_group_t *self, uint64_t consumer, stream_id_t from, stream_id_t *id)
{
    group_item_t item = s_key (self, ITEM_OWNED, consumer, from);
    bool exists = s_read_in_group (self, ITEM_OWNED, group_items_rank (&self->items, &item), &item)
                  && item.consumer == consumer;
    *id = item.id;
    return exists;
}

//  There are two ways past stale items: skipping them, and finding each consumer's next ID. Taking a step of
//  each in turn keeps the cost low unless there are both many stale items and many consumers.
static bool
s_next_of_any (consumer_group_t *self, stream_id_t from, group_item_t *pending)
{
    group_item_t key = s_key (self, ITEM_PENDING, 0, from), consumer = s_key (self, ITEM_CONSUMER, 0, from);
    uint32_t first = group_items_rank (&self->items, &key), first_consumer = 0;
    stream_id_t lowest = STREAM_ID_MAX, id;
    for (uint32_t step = 0; s_read_in_group (self, ITEM_PENDING, first + step, pending); step++) {
        if (!s_is_stale (self, pending))
            return true;
        if (step == 0)
            first_consumer = group_items_rank (&self->items, &consumer);
        if (!s_read_in_group (self, ITEM_CONSUMER, first_consumer + step, &consumer))
            return group_find_pending (self, lowest, pending);
        if (s_next_owned (self, consumer.consumer, from, &id) && stream_is_before (id, lowest))
            lowest = id;
    }
    return false;
}

bool
group_next_pending (consumer_group_t *self, pending_walk_t *walk, group_item_t *pending)
{
    stream_id_t id;
    if (walk->is_done || !op_is_sound (self->op))
        return false;
    bool exists = walk->consumer ? s_next_owned (self, walk->consumer, walk->from, &id)
                                       && group_find_pending (self, id, pending)
                                 : s_next_of_any (self, walk->from, pending);
    if (!exists)
        return false;
    if (stream_is_before (pending->id, walk->from))
        return pages_fail (self->op->pages, PAGES_DAMAGED);
    walk->from = pending->id;
    walk->is_done = !stream_increment (&walk->from);
    return true;
}
