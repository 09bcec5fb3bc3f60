//  queue_report: counts the jobs of the tracked queues (queue_tracker.h), and fills the table `queues`.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "data/collections/consumer_group.h"
#include "data/collections/job_list.h"
#include "storage/companions/companions.h"
#include "storage/limits/storage_maps.h"
#include "protocol/queue_keys.h"
#include "queue_tracker.h"
#include "queues_impl.h"

#define S_TICK_MS 200
#define S_QUEUES_PER_TICK 64
#define S_GROUPS_PER_STEP 64 // Read by one tick or report, apart from the rest of the last stream's groups
#define S_GROUPS_MAX 32      // Of one stream
#define S_GROUP_NAME_MAX 128
#define S_PLAIN_ROWS 10    // Lists without workers that a storage actor reports
#define S_FORGET_MS 600000 // An empty queue is listed for this long after its last job

typedef struct tracked_group {
    uint64_t number, entries_read;
    stream_id_t delivered;
    queue_counts_t counts;
    queue_flow_t flow;
    size_t name_size;
    uint8_t name[S_GROUP_NAME_MAX];
} tracked_group_t;

typedef struct {
    storage_t *storage;
    uint64_t now;
    uint32_t groups_read;
} s_refresh_t;

//  Returns the head of a collection of that type in the queue's partition, or NULL.
static entry_t *
s_find_head (const s_refresh_t *self, const tracked_queue_t *queue, bytes_t key, collection_type_t type)
{
    entry_t *entry = map_find_entry (self->storage, &self->storage->partitions[queue->local], queue->map,
                                     key);
    return entry && entry_is_collection (entry) && head_type (entry_value (entry)) == type
                   && !entry_expired (entry, self->now)
               ? entry
               : NULL;
}

static uint64_t
s_length (const entry_t *head)
{
    return head ? collection_count (entry_value (head)) : 0;
}

static collection_op_t
s_begin_reading (const s_refresh_t *self, const tracked_queue_t *queue, entry_t *head,
                 const collection_command_t *command)
{
    storage_t *storage = self->storage;
    draft_begin (&storage->companions->cleanup, storage, &storage->partitions[queue->local], queue->map, 0);
    buf_reset (&storage->queues->tracker->key);
    return (
        collection_op_t) { .command = command,
                           .pages = &storage->companions->cleanup.pages,
                           .key = entry_key (head),
                           .stored = { .exists = true, .is_collection = true, .value = draft_view (head) },
                           .wall = self->now + storage->wall_offset,
                           .reply = &storage->queues->tracker->key };
}

//  ------------------------------------------------------------------------------------------------
//  Lists

static entry_t *
s_find_related (const s_refresh_t *self, const tracked_queue_t *queue, const char *suffix)
{
    buf_t *key = &self->storage->queues->tracker->key;
    return queue_key_with (queue->key, suffix, key) && !key->failed
               ? s_find_head (self, queue, buf_bytes (key), COLLECTION_LIST)
               : NULL;
}

static uint64_t
s_count_due (const s_refresh_t *self, const tracked_queue_t *queue, entry_t *schedule)
{
    collection_op_t op = s_begin_reading (self, queue, schedule, &job_commands[JOB_COUNT_DUE]);
    uint64_t count = 0;
    op.command->function (&op);
    pages_close (op.pages);
    mp_reader_t reply = mp_of (buf_bytes (op.reply));
    return !mp_at_end (&reply) && mp_uint (&reply, &count) ? count : 0;
}

static void
s_refresh_list (const s_refresh_t *self, tracked_queue_t *queue)
{
    entry_t *schedule = s_find_related (self, queue, QUEUE_SCHEDULE);
    uint64_t due = schedule ? s_count_due (self, queue, schedule) : 0;
    queue->length = s_length (s_find_head (self, queue, queue->key, COLLECTION_LIST));
    queue->counts.ready = queue->length + due;
    queue->counts.delayed = s_length (schedule) - due;
    queue->counts.dead = s_length (s_find_related (self, queue, QUEUE_DEAD));
    queue->counts.leased = queue_tracker_leased (self->storage, queue);
}

//  ------------------------------------------------------------------------------------------------
//  Consumer groups

//  The group's own count is unknown after some deletions, and the ranks miss entries that are gone.
static uint64_t
s_count_deliveries (consumer_group_t *group, const tracked_group_t *before, uint32_t rank)
{
    const group_item_t *state = &group->state;
    if (!stream_is_before (before->delivered, state->id))
        return 0;
    if (state->entries_read != ENTRIES_READ_UNKNOWN && state->entries_read > before->entries_read)
        return state->entries_read - before->entries_read;
    uint32_t passed = rank - stream_rank_after (group->op, before->delivered);
    return passed ? passed : 1;
}

static void
s_read_group (consumer_group_t *group, const tracked_queue_t *stream, uint64_t now, tracked_group_t *tracked)
{
    const group_item_t *state = &group->state;
    uint32_t rank = stream_rank_after (group->op, state->id);
    uint64_t added = stream_entries_added (group->op);
    *tracked = (tracked_group_t) { .number = state->group, .delivered = state->id };
    for (uint32_t at = 0; at < stream->group_count; at++)
        if (stream->groups[at].number == state->group && stream->groups[at].flow.added <= added)
            *tracked = stream->groups[at];
    if (!tracked->flow.latest.at) // What happened before now does not belong in the rate
        tracked->flow.older.added = tracked->flow.newer.added = added;
    else
        tracked->flow.removed += s_count_deliveries (group, tracked, rank);
    tracked->flow.added = added;
    tracked->delivered = state->id;
    tracked->entries_read = state->entries_read;
    tracked->name_size = sooner (state->name.size, S_GROUP_NAME_MAX);
    if (tracked->name_size)
        memcpy (tracked->name, state->name.data, tracked->name_size);
    tracked->counts = (queue_counts_t) { .ready = op_length (group->op) - rank,
                                         .leased = group_range (group, ITEM_OWNED, 0).count,
                                         .consumers = group_range (group, ITEM_CONSUMER, 0).count };
    (void) queue_flow_sample (&tracked->flow, tracked->counts.ready, now);
}

static void
s_refresh_groups (s_refresh_t *self, tracked_queue_t *stream, entry_t *head)
{
    collection_op_t op = s_begin_reading (self, stream, head, &collection_commands[COLLECTION_XINFO]);
    consumer_group_t group;
    ranks_t ranks = group_open_stream (&group, &op) ? group_range (&group, ITEM_GROUP, 0)
                                                    : (ranks_t) { 0, 0 };
    uint32_t most = (uint32_t) sooner (ranks.count, S_GROUPS_MAX), count = 0;
    tracked_group_t *groups = most ? mem_alloc (most * sizeof *groups) : NULL;
    stream->counts = (queue_counts_t) { .blocked = stream->counts.blocked };
    for (; groups && count < most
           && group_items_read (&group.items, ITEM_GROUP, ranks.first + count, &group.state);
         count++) {
        s_read_group (&group, stream, self->now, &groups[count]);
        stream->counts.ready += groups[count].counts.ready;
        stream->counts.leased += groups[count].counts.leased;
    }
    pages_close (op.pages);
    mem_free (stream->groups);
    stream->groups = groups;
    stream->group_count = count;
    self->groups_read += count;
}

//  ------------------------------------------------------------------------------------------------
//  Refreshing

//  Moves the queue to the end of by_refresh, or forgets it. A stream beyond the budget stays as it is.
static void
s_refresh (s_refresh_t *self, tracked_queue_t *queue)
{
    queue_tracker_t *tracker = self->storage->queues->tracker;
    entry_t *stream = s_find_head (self, queue, queue->key, COLLECTION_STREAM);
    const queue_counts_t *counts = &queue->counts;
    if (stream && self->groups_read >= S_GROUPS_PER_STEP)
        return;
    queue->is_stream = stream != NULL;
    if (stream)
        s_refresh_groups (self, queue, stream);
    else
        s_refresh_list (self, queue);
    uint64_t size = counts->ready + counts->leased + counts->delayed + counts->dead + counts->blocked
                    + (stream ? queue->group_count : 0);
    if (queue_flow_sample (&queue->flow, counts->ready, self->now) || size || !queue->active_at)
        queue->active_at = self->now;
    bool may_have_workers = queue->size.kind == TRACKED_WORK || queue_flow_has_moved (&queue->flow);
    if (!size && (!may_have_workers || self->now >= queue->active_at + S_FORGET_MS)) {
        queue_tracker_forget (tracker, queue);
        return;
    }
    timer_heap_set (&tracker->by_size[queue->size.kind], &queue->size, size);
    TAILQ_REMOVE (&tracker->by_refresh, queue, by_refresh);
    TAILQ_INSERT_TAIL (&tracker->by_refresh, queue, by_refresh);
}

static void
s_refresh_oldest (storage_t *storage, uint32_t most, uint64_t now)
{
    s_refresh_t refresh = { storage, now, 0 };
    tracked_queue_t *queue = TAILQ_FIRST (&storage->queues->tracker->by_refresh), *next;
    for (uint64_t left = sooner (most, storage->queues->tracker->by_name.count); queue && left;
         left--, queue = next) {
        next = TAILQ_NEXT (queue, by_refresh);
        s_refresh (&refresh, queue);
    }
}

void
queue_report_tick (storage_t *storage, uint64_t now)
{
    if (!storage->queues->tracker || now < storage->queues->tracker->refresh_at)
        return;
    storage->queues->tracker->refresh_at = now + S_TICK_MS;
    s_refresh_oldest (storage, S_QUEUES_PER_TICK, now);
}

void
queue_report_reset_rates (storage_t *storage, uint32_t local)
{
    tracked_queue_t *queue;
    if (!storage->queues->tracker)
        return;
    TAILQ_FOREACH (queue, &storage->queues->tracker->by_refresh, by_refresh) {
        if (queue->local != local)
            continue;
        queue_flow_reset (&queue->flow);
        for (uint32_t at = 0; at < queue->group_count; at++)
            queue_flow_reset (&queue->groups[at].flow);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Rows

//  `group` is NULL for a list. Those who wait for a stream do not say for which group.
static bool
s_add_row (stats_table_t *table, const tracked_queue_t *queue, const tracked_group_t *group)
{
    const queue_counts_t *counts = group ? &group->counts : &queue->counts;
    const queue_flow_t *flow = group ? &group->flow : &queue->flow;
    bool holds_jobs = group || queue->is_native || queue->has_had_workers;
    const cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
        [CELL_queues_map] = { .bytes = queue->map },
        [CELL_queues_key] = { .bytes = queue->key },
        [CELL_queues_group] = { .bytes = group ? bytes_of (group->name, group->name_size) : bytes_str ("") },
        [CELL_queues_type] = { .bytes = bytes_str (group              ? "group"
                                                   : queue->is_native ? "queue"
                                                                      : "list") },
        [CELL_queues_state] = { .bytes = bytes_str (queue_flow_state (flow, counts, holds_jobs)) },
        [CELL_queues_ready] = { .number = counts->ready },
        [CELL_queues_leased] = { .number = counts->leased },
        [CELL_queues_delayed] = { .number = counts->delayed },
        [CELL_queues_dead] = { .number = counts->dead },
        [CELL_queues_blocked] = { .number = group && counts->ready ? 0 : queue->counts.blocked },
        [CELL_queues_consumers] = { .number = counts->consumers },
        [CELL_queues_added] = { .number = flow->added },
        [CELL_queues_removed] = { .number = flow->removed },
        [CELL_queues_added_per_min] = { .number = queue_flow_added_per_minute (flow) },
        [CELL_queues_removed_per_min] = { .number = queue_flow_removed_per_minute (flow) },
        [CELL_queues_stalled_ms] = { .number = queue_flow_stalled_ms (flow) }
    };
    return stats_table_add (table, cells);
}

//  Inserts a list among the longest ones, which are in descending order and may end with NULL.
static void
s_rank (const tracked_queue_t *longest[S_PLAIN_ROWS], const tracked_queue_t *list)
{
    for (size_t at = 0; list && at < S_PLAIN_ROWS; at++)
        if (!longest[at] || list->length > longest[at]->length) {
            const tracked_queue_t *shorter = longest[at];
            longest[at] = list;
            list = shorter;
        }
}

//  Only primaries report, so that each queue has one row in the cluster.
bool
queue_report (storage_t *storage, stats_table_t *table, uint64_t now)
{
    const tracked_queue_t *longest[S_PLAIN_ROWS] = { NULL }, *queue;
    bool is_added = true;
    if (!storage->queues->tracker)
        return true;
    queue_tracker_count_waiters (storage);
    s_refresh_oldest (storage, UINT32_MAX, now);
    TAILQ_FOREACH (queue, &storage->queues->tracker->by_refresh, by_refresh) {
        const queue_counts_t *counts = &queue->counts;
        if (storage->partitions[queue->local].role != ROLE_PRIMARY)
            continue;
        if (queue->is_stream)
            for (uint32_t at = 0; at < queue->group_count; at++)
                is_added = is_added && s_add_row (table, queue, &queue->groups[at]);
        else if (queue->is_native
                 || (queue->has_had_workers && (counts->ready || counts->leased || counts->blocked)))
            is_added = is_added && s_add_row (table, queue, NULL);
        else if (queue->length)
            s_rank (longest, queue);
    }
    for (size_t at = 0; at < S_PLAIN_ROWS && longest[at]; at++)
        is_added = is_added && s_add_row (table, longest[at], NULL);
    if (storage->queues->tracker->by_size[TRACKED_WORK].count == QUEUE_TRACKER_ROOM)
        stats_table_more (table);
    return is_added;
}
