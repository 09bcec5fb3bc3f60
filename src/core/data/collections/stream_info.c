//  stream_info: XINFO and XPENDING, which describe a stream and its consumer groups.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "consumer_group.h"

#define S_FULL_COUNT 10
#define S_SUMMARY 0 // In place of the count of XINFO STREAM FULL

//  Clients expect the names of a stream's fields as bin, but the keys of nested maps as str.
static collection_op_t *
s_field (collection_op_t *op, const char *name)
{
    wire_add_bytes (op->reply, bytes_str (name));
    return op;
}

static void
s_reply_optional (buf_t *out, const char *name, bool is_known, int64_t number)
{
    wire_add_text (out, name);
    if (is_known)
        wire_add_int (out, number);
    else
        wire_add_nil (out);
}

//  Reads and removes the first item of a range.
static bool
s_next (consumer_group_t *group, group_item_kind_t kind, ranks_t *ranks, group_item_t *item)
{
    if (ranks->count == 0 || !op_reply_fits (group->op))
        return false;
    ranks->count--;
    return group_items_read (&group->items, kind, ranks->first++, item)
           || pages_fail (group->op->pages, PAGES_DAMAGED);
}

//  ------------------------------------------------------------------------------------------------
//  Pending entries

typedef struct {
    pending_walk_t walk;
    stream_id_t last;
    int64_t most, min_idle;
    bool is_for_xinfo; // It shows absolute times, and omits the consumer where that is known
} s_listing_t;

//  Moves past the entries after `recent` that are not idle enough either, without a search for each.
static void
s_skip_recent (consumer_group_t *group, s_listing_t *listing, const group_item_t *recent)
{
    uint32_t rank = group_items_rank (&group->items, recent);
    group_item_t next;
    while (group_items_read (&group->items, ITEM_PENDING, ++rank, &next) && next.group == recent->group
           && group_idle (group, &next) < listing->min_idle && stream_is_before (next.id, listing->last)
           && stream_is_before (recent->id, next.id))
        listing->walk.from = next.id;
}

static void
s_list_pending (consumer_group_t *group, s_listing_t listing)
{
    collection_op_t *op = group->op;
    bool has_name = !listing.is_for_xinfo || !listing.walk.consumer;
    size_t begin = op_begin_array (op);
    uint32_t count = 0;
    group_item_t pending;
    while (op_reply_fits (op) && count < listing.most && group_next_pending (group, &listing.walk, &pending)
           && !stream_is_before (listing.last, pending.id)) {
        if (group_idle (group, &pending) < listing.min_idle) {
            if (!listing.walk.consumer)
                s_skip_recent (group, &listing, &pending);
            continue;
        }
        wire_add_array (op->reply, has_name ? 4 : 3);
        stream_reply_id (op, pending.id);
        if (has_name) {
            bytes_t name;
            (void) group_consumer_name (group, pending.consumer, &name);
            wire_add_bytes (op->reply, name);
        }
        wire_add_int (op->reply,
                      listing.is_for_xinfo ? (int64_t) pending.time : group_idle (group, &pending));
        wire_add_int (op->reply, (int64_t) pending.deliveries);
        count++;
    }
    op_end_array (op, begin, count);
}

//  This goes by consumers, because the group's own list may end with stale items.
static void
s_reply_pending_bounds (consumer_group_t *group, ranks_t owned)
{
    stream_id_t lowest = STREAM_ID_MAX, highest = STREAM_ID_MIN;
    uint32_t end = owned.first + owned.count;
    group_item_t first, last;
    for (uint32_t rank = owned.first;
         rank < end && group_items_read (&group->items, ITEM_OWNED, rank, &first);) {
        uint32_t count = group_range (group, ITEM_OWNED, first.consumer).count;
        rank += count;
        if (count == 0 || !group_items_read (&group->items, ITEM_OWNED, rank - 1, &last))
            break;
        lowest = stream_is_before (first.id, lowest) ? first.id : lowest;
        highest = stream_is_before (highest, last.id) ? last.id : highest;
    }
    stream_reply_id (group->op, lowest);
    stream_reply_id (group->op, highest);
}

static void
s_summarize_pending (consumer_group_t *group)
{
    buf_t *out = group->op->reply;
    ranks_t owned = group_range (group, ITEM_OWNED, 0), consumers = group_range (group, ITEM_CONSUMER, 0);
    uint32_t owners = 0;
    wire_add_array (out, 4);
    wire_add_uint (out, owned.count);
    if (owned.count == 0) {
        for (int field = 0; field < 3; field++)
            wire_add_nil (out);
        return;
    }
    s_reply_pending_bounds (group, owned);
    size_t begin = op_begin_array (group->op);
    for (group_item_t consumer; s_next (group, ITEM_CONSUMER, &consumers, &consumer);) {
        uint32_t count = group_range (group, ITEM_OWNED, consumer.consumer).count;
        char digits[16];
        if (count == 0)
            continue;
        snprintf (digits, sizeof digits, "%u", count);
        wire_add_array (out, 2);
        wire_add_bytes (out, consumer.name);
        wire_add_bytes (out, bytes_str (digits));
        owners++;
    }
    op_end_array (group->op, begin, owners);
}

//  `at` is the index of the start of the range, which follows the option IDLE if that is given.
static bool
s_read_listing (collection_op_t *op, uint32_t at, s_listing_t *listing)
{
    if (op->count < 4 || op->count > 7)
        return op_reject (op, COLLECTION_SYNTAX);
    return (at == 1 || op_int (op, 2, &listing->min_idle))
           && (at + 3 <= op->count || op_reject (op, COLLECTION_SYNTAX))
           && op_int (op, at + 2, &listing->most)
           && stream_read_bound (op, op->args[at], false, &listing->walk.from)
           && stream_read_bound (op, op->args[at + 1], true, &listing->last);
}

void
stream_pending (collection_op_t *op)
{
    uint32_t at = op->count > 1 && word_is (op->args[1], "IDLE") ? 3 : 1;
    s_listing_t listing = { .min_idle = 0 };
    consumer_group_t group;
    if ((op->count > 1 && !s_read_listing (op, at, &listing)) || !group_open_stream (&group, op)
        || !group_select (&group, op->args[0], GROUP_OR_KEY_MISSING))
        return;
    if (at + 3 < op->count) {
        listing.walk.consumer = group_find_consumer (&group, op->args[at + 3]);
        listing.walk.is_done = listing.walk.consumer == 0;
    }
    if (op->count == 1)
        s_summarize_pending (&group);
    else
        s_list_pending (&group, listing);
}

//  ------------------------------------------------------------------------------------------------
//  XINFO. `most` is the count of FULL, or S_SUMMARY.

static void
s_describe_pending (consumer_group_t *group, uint64_t consumer, int64_t most)
{
    buf_t *out = group->op->reply;
    wire_add_named_uint (out, most == S_SUMMARY ? "pending" : "pel-count",
                         group_range (group, ITEM_OWNED, consumer).count);
    if (most == S_SUMMARY)
        return;
    wire_add_text (out, "pending");
    s_list_pending (
        group, (s_listing_t) {
                   .walk.consumer = consumer, .last = STREAM_ID_MAX, .most = most, .is_for_xinfo = true });
}

static void
s_describe_activity (consumer_group_t *group, const group_item_t *consumer, bool is_relative)
{
    int64_t time = group_active_time (group, consumer);
    if (is_relative && time >= 0)
        time = group_idle (group, &(group_item_t) { .time = (uint64_t) time });
    wire_add_text (group->op->reply, is_relative ? "inactive" : "active-time");
    wire_add_int (group->op->reply, time);
}

static void
s_describe_consumers (consumer_group_t *group, int64_t most)
{
    buf_t *out = group->op->reply;
    ranks_t ranks = group_range (group, ITEM_CONSUMER, 0);
    wire_add_array (out, ranks.count);
    for (group_item_t consumer; s_next (group, ITEM_CONSUMER, &ranks, &consumer);) {
        wire_add_map (out, most == S_SUMMARY ? 4 : 5);
        wire_add_text (out, "name");
        wire_add_bytes (out, consumer.name);
        if (most != S_SUMMARY) {
            wire_add_named_uint (out, "seen-time", consumer.time);
            s_describe_activity (group, &consumer, false);
        }
        s_describe_pending (group, consumer.consumer, most);
        if (most == S_SUMMARY) {
            wire_add_named_uint (out, "idle", (uint64_t) group_idle (group, &consumer));
            s_describe_activity (group, &consumer, true);
        }
    }
}

static void
s_describe_groups (consumer_group_t *group, int64_t most)
{
    buf_t *out = group->op->reply;
    ranks_t ranks = group_range (group, ITEM_GROUP, 0);
    wire_add_array (out, ranks.count);
    for (group_item_t *state = &group->state; s_next (group, ITEM_GROUP, &ranks, state);) {
        int64_t lag;
        bool has_lag = group_lag (group, &lag);
        wire_add_map (out, most == S_SUMMARY ? 6 : 7);
        wire_add_text (out, "name");
        wire_add_bytes (out, state->name);
        if (most == S_SUMMARY) {
            wire_add_named_uint (out, "consumers", group_range (group, ITEM_CONSUMER, 0).count);
            s_describe_pending (group, 0, most);
        }
        wire_add_text (out, "last-delivered-id");
        stream_reply_id (group->op, state->id);
        s_reply_optional (out, "entries-read", state->entries_read != ENTRIES_READ_UNKNOWN,
                          (int64_t) state->entries_read);
        s_reply_optional (out, "lag", has_lag, lag);
        if (most != S_SUMMARY) {
            s_describe_pending (group, 0, most);
            wire_add_text (out, "consumers");
            s_describe_consumers (group, most);
        }
    }
}

static void
s_reply_entry_at (collection_op_t *op, uint32_t rank)
{
    tree_cursor_t cursor;
    stream_entry_t entry;
    if (rank < op_length (op) && stream_read_entry (op, rank, &cursor, &entry))
        stream_reply_entry (op, &entry);
    else
        wire_add_nil (op->reply);
}

static void
s_describe_stream (consumer_group_t *group, int64_t most)
{
    collection_op_t *op = group->op;
    wire_add_array (op->reply, most == S_SUMMARY ? 20 : 18);
    wire_add_uint (s_field (op, "length")->reply, op_length (op));
    wire_add_uint (s_field (op, "radix-tree-keys")->reply, 0);
    wire_add_uint (s_field (op, "radix-tree-nodes")->reply, 0);
    stream_reply_id (s_field (op, "last-generated-id"), stream_head_id (op, STREAM_LAST_ID));
    stream_reply_id (s_field (op, "max-deleted-entry-id"), stream_head_id (op, STREAM_DELETED_ID));
    wire_add_uint (s_field (op, "entries-added")->reply, stream_entries_added (op));
    stream_reply_id (s_field (op, "recorded-first-entry-id"), stream_first_id (op));
    if (most == S_SUMMARY) {
        wire_add_uint (s_field (op, "groups")->reply, group_range (group, ITEM_GROUP, 0).count);
        s_reply_entry_at (s_field (op, "first-entry"), 0);
        s_reply_entry_at (s_field (op, "last-entry"), op_length (op) - 1);
    } else {
        stream_reply_entries (s_field (op, "entries"), 0, op_length (op), most, false);
        s_field (op, "groups");
        s_describe_groups (group, most);
    }
}

static bool
s_asks_for_full (const collection_op_t *op)
{
    return (op->count == 2 || (op->count == 4 && word_is (op->args[2], "COUNT")))
           && word_is (op->args[0], "STREAM") && word_is (op->args[1], "FULL");
}

void
stream_info (collection_op_t *op)
{
    consumer_group_t group;
    int64_t most = S_FULL_COUNT;
    if (!group_open_stream (&group, op))
        return;
    if (!op->stored.exists)
        op_mismatch (op, "no such key");
    else if (op->count == 1 && word_is (op->args[0], "STREAM"))
        s_describe_stream (&group, S_SUMMARY);
    else if (op->count == 1 && word_is (op->args[0], "GROUPS"))
        s_describe_groups (&group, S_SUMMARY);
    else if (op->count == 2 && word_is (op->args[0], "CONSUMERS")) {
        if (group_select (&group, op->args[1], GROUP_MISSING))
            s_describe_consumers (&group, S_SUMMARY);
    } else if (!s_asks_for_full (op))
        group_fail (op, REFUSAL_NONE,
                    "unknown subcommand or wrong number of arguments for '$w'. Try XINFO HELP.", op->args[0]);
    else if (op->count == 2 || op_int (op, 3, &most))
        s_describe_stream (&group, most < 0 ? S_FULL_COUNT : most == 0 ? INT64_MAX : most);
    op_reply_fits (op);
}
