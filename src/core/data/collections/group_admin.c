//  group_admin: the subcommands of XGROUP, and XRESTORE, with which tools copy consumer groups.
//  SPDX-License-Identifier: MPL-2.0
#include "consumer_group.h"
#include "effects.h"

static bool
s_open (consumer_group_t *group, collection_op_t *op, bool may_create)
{
    return group_open_stream (group, op)
           && (op->stored.exists || may_create
               || op_mismatch (
                   op, "The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                       "want to use the MKSTREAM option to create an empty stream automatically."));
}

static bool
s_fail_usage (collection_op_t *op)
{
    return group_fail (op, REFUSAL_NONE,
                       "unknown subcommand or wrong number of arguments for '$w'. Try XGROUP HELP.",
                       bytes_str (op->command->name + strlen ("XGROUP_")));
}

static bool
s_read_entries_read (collection_op_t *op, uint32_t index, int64_t *read_p)
{
    return op_int (op, index, read_p)
           && (*read_p >= -1 || op_reject (op, "value for ENTRIESREAD must be positive or -1"));
}

//  MKSTREAM is an error if may_create_p is NULL.
static bool
s_read_options (collection_op_t *op, int64_t *read_p, bool *may_create_p)
{
    for (uint32_t at = 2; at < op->count && op->status == ZGRID_OK; at++)
        if (may_create_p && word_is (op->args[at], "MKSTREAM"))
            *may_create_p = true;
        else if (at + 1 < op->count && word_is (op->args[at], "ENTRIESREAD"))
            s_read_entries_read (op, ++at, read_p);
        else
            return s_fail_usage (op);
    return op->status == ZGRID_OK;
}

static bool
s_set_position (consumer_group_t *group, bytes_t id, bool strict, int64_t read)
{
    group->state.id = stream_head_id (group->op, STREAM_LAST_ID);
    group->state.entries_read = (uint64_t) read;
    group->is_changed = true;
    return bytes_is (id, "$") || stream_parse_id (group->op, id, 0, strict, &group->state.id);
}

static void
s_finish (consumer_group_t *group)
{
    group_close (group);
    wire_add_text (group->op->reply, "OK");
}

void
stream_create_group (collection_op_t *op)
{
    consumer_group_t group;
    bool may_create = false;
    int64_t read = -1;
    if (!s_read_options (op, &read, &may_create) || !s_open (&group, op, may_create)
        || (op->count > 5 && !s_fail_usage (op)))
        return;
    bool exists = group_select (&group, op->args[0], NULL);
    if (s_set_position (&group, op->args[1], true, read)
        && (!exists || op_refuse (op, REFUSAL_GROUP_EXISTS, NULL)) && group_create (&group))
        s_finish (&group);
}

void
stream_set_group_id (collection_op_t *op)
{
    consumer_group_t group;
    int64_t read = -1;
    if (s_read_options (op, &read, NULL) && s_open (&group, op, false)
        && group_select (&group, op->args[0], GROUP_MISSING) && (op->count <= 4 || s_fail_usage (op))
        && s_set_position (&group, op->args[1], false, read))
        s_finish (&group);
}

void
stream_destroy_group (collection_op_t *op)
{
    consumer_group_t group;
    bool exists = s_open (&group, op, false) && group_select (&group, op->args[0], NULL);
    if (exists)
        group_delete (&group);
    wire_add_uint (op->reply, exists);
}

void
stream_create_consumer (collection_op_t *op)
{
    consumer_group_t group;
    if (!s_open (&group, op, false) || !group_select (&group, op->args[0], GROUP_MISSING))
        return;
    if (!group_find_consumer (&group, op->args[1]))
        group_touch_consumer (&group, op->args[1], group.now, false);
    group_close (&group);
    wire_add_uint (op->reply, op->created_consumer);
}

void
stream_delete_consumer (collection_op_t *op)
{
    consumer_group_t group;
    if (!s_open (&group, op, false) || !group_select (&group, op->args[0], GROUP_MISSING))
        return;
    wire_add_uint (op->reply, group_delete_consumer (&group, op->args[1]));
    group_close (&group);
}

//  ------------------------------------------------------------------------------------------------
//  XRESTORE. Unlike XCLAIM, it can restore a pending entry that has been deleted from the stream.

//  counters entries-added max-deleted-id
static bool
s_restore_counters (collection_op_t *op)
{
    stream_id_t deleted;
    int64_t added;
    if (!op_count (op, 1, COLLECTION_NOT_POSITIVE, &added)
        || !stream_parse_id (op, op->args[2], 0, true, &deleted))
        return false;
    added = added > op_length (op) ? added : op_length (op);
    return pages_set (op->pages, STREAM_ADDED, &added, sizeof added)
           && pages_set (op->pages, STREAM_DELETED_ID, &deleted, sizeof deleted);
}

//  group name last-id entries-read
static bool
s_restore_group (consumer_group_t *group)
{
    collection_op_t *op = group->op;
    int64_t read;
    return s_read_entries_read (op, 3, &read)
           && (group_select (group, op->args[1], NULL) || group_create (group))
           && s_set_position (group, op->args[2], true, read);
}

//  Selects the group, and converts the idle time in the last argument.
static bool
s_select_with_time (consumer_group_t *group, uint64_t *time_p)
{
    collection_op_t *op = group->op;
    int64_t idle;
    if (!op_count (op, op->count - 1, COLLECTION_NOT_POSITIVE, &idle))
        return false;
    *time_p = (uint64_t) idle < group->now ? group->now - (uint64_t) idle : 0;
    return group_select (group, op->args[1], GROUP_MISSING);
}

//  consumer group name idle
static bool
s_restore_consumer (consumer_group_t *group)
{
    uint64_t time;
    return s_select_with_time (group, &time) && group_touch_consumer (group, group->op->args[2], time, true);
}

//  seen group consumer... Watchers get one change in the form above for each consumer.
static bool
s_record_attempts (consumer_group_t *group)
{
    collection_op_t *op = group->op;
    if (!group_select (group, op->args[1], GROUP_MISSING))
        return false;
    op->is_mere_attempt = true;
    for (uint32_t at = 2; at < op->count; at++) {
        if (!group_find_consumer (group, op->args[at]))
            continue;
        group_touch_consumer (group, op->args[at], group->now, false);
        effects_begin (op->effects, "XRESTORE", 4);
        effects_add (op->effects, bytes_str ("consumer"));
        effects_add (op->effects, op->args[1]);
        effects_add (op->effects, op->args[at]);
        effects_add_number (op->effects, 0);
    }
    return true;
}

//  pending group consumer id deliveries idle
static bool
s_restore_pending (consumer_group_t *group)
{
    collection_op_t *op = group->op;
    group_item_t pending = { .kind = ITEM_PENDING };
    int64_t deliveries;
    if (!stream_parse_id (op, op->args[3], 0, true, &pending.id) || !op_int (op, 4, &deliveries)
        || !s_select_with_time (group, &pending.time))
        return false;
    pending.group = group->state.group;
    pending.deliveries = (uint64_t) deliveries;
    pending.consumer = group_find_consumer (group, op->args[2]);
    if (!pending.consumer)
        pending.consumer = group_touch_consumer (group, op->args[2], pending.time, true);
    group_put_pending (group, &pending);
    return true;
}

void
stream_restore (collection_op_t *op)
{
    consumer_group_t group;
    bytes_t kind = op->args[0];
    if (!group_open_stream (&group, op))
        return;
    bool is_restored = bytes_is (kind, "counters") && op->count == 3   ? s_restore_counters (op)
                       : bytes_is (kind, "group") && op->count == 4    ? s_restore_group (&group)
                       : bytes_is (kind, "consumer") && op->count == 4 ? s_restore_consumer (&group)
                       : bytes_is (kind, "pending") && op->count == 6  ? s_restore_pending (&group)
                       : bytes_is (kind, "seen")                       ? s_record_attempts (&group)
                                                                       : op_reject (op, COLLECTION_SYNTAX);
    if (is_restored)
        s_finish (&group);
}
