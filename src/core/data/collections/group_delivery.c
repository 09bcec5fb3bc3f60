//  group_delivery: the commands that deliver, acknowledge and claim the entries of a consumer group.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "consumer_group.h"
#include "effects.h"

#define S_BATCH_MAX (4u << 20)
//  What a pending entry counts toward that limit. A changed one may be the only change in its node, and it
//  takes about 20 microseconds, during which the storage actor serves no other key.
#define S_CHANGED_BYTES 1024
#define S_SKIPPED_BYTES 64
#define S_AUTOCLAIM_COUNT 100
#define S_AUTOCLAIM_COUNT_MAX (INT64_MAX / 16)
#define S_AUTOCLAIM_BATCH 1000  // Entries are claimed all over the tree, which makes each one expensive
#define S_AUTOCLAIM_ATTEMPTS 10 // Pending entries that are examined for each one that is wanted

//  The entries that one command gives to the consumer in its second argument.
typedef struct {
    consumer_group_t group;
    uint64_t consumer; // 0 until it is needed, because most commands that deliver nothing write nothing
    uint64_t bytes;
    uint32_t count;
} s_batch_t;

static bool
s_open (s_batch_t *self, collection_op_t *op, const char *error)
{
    self->consumer = self->bytes = self->count = 0;
    return group_open_stream (&self->group, op) && group_select (&self->group, op->args[0], error);
}

//  What these commands do depends on the clock, so they describe their effects for watches.
static effects_t *
s_begin_restore (const s_batch_t *self, const char *kind, uint32_t arguments)
{
    const collection_op_t *op = self->group.op;
    effects_begin (op->effects, "XRESTORE", 2 + arguments);
    effects_add (op->effects, bytes_str (kind));
    effects_add (op->effects, op->args[0]);
    return op->effects;
}

static void
s_describe_id (effects_t *effects, stream_id_t id)
{
    char text[2 * sizeof "18446744073709551615"];
    if (effects)
        effects_add (effects, bytes_of (text, (size_t) snprintf (text, sizeof text, "%" PRIu64 "-%" PRIu64,
                                                                 id.time, id.sequence)));
}

//  The first call records that the consumer was seen.
static uint64_t
s_consumer (s_batch_t *self, bool is_active)
{
    bytes_t name = self->group.op->args[1];
    if (self->consumer)
        return self->consumer;
    effects_t *effects = s_begin_restore (self, "consumer", 2);
    effects_add (effects, name);
    effects_add_number (effects, 0);
    return self->consumer = group_touch_consumer (&self->group, name, self->group.now, is_active);
}

static void
s_close (s_batch_t *self)
{
    collection_op_t *op = self->group.op;
    if (!self->consumer && group_attempt_is_due (&self->group, op->args[1])) {
        op->is_mere_attempt = !op->pages->changed && !self->group.is_changed;
        s_consumer (self, false);
    }
    effects_t *effects = s_begin_restore (self, "group", 2);
    s_describe_id (effects, self->group.state.id);
    effects_add_number (effects, (int64_t) self->group.state.entries_read);
    group_close (&self->group);
}

//  Drops a pending entry that has been deleted from the stream.
static void
s_drop (s_batch_t *self, const group_item_t *pending)
{
    const collection_op_t *op = self->group.op;
    effects_begin (op->effects, "XACK", 2);
    effects_add (op->effects, op->args[0]);
    s_describe_id (op->effects, pending->id);
    group_remove_pending (&self->group, pending);
}

//  The changes and the reply must fit into one log entry. A worker could never get past an error, so a large
//  batch ends early instead.
static bool
s_reserve (s_batch_t *self, size_t bytes)
{
    const collection_op_t *op = self->group.op;
    uint64_t limit = (op->pinned.wall ? op->pinned.value_max : op->value_max) / 4;
    bool is_first = self->bytes == 0;
    self->bytes += bytes;
    return is_first || self->bytes <= (limit < S_BATCH_MAX ? limit : S_BATCH_MAX);
}

static void
s_assign (s_batch_t *self, stream_id_t id, uint64_t time, uint64_t deliveries)
{
    const group_item_t pending = { .kind = ITEM_PENDING,
                                   .group = self->group.state.group,
                                   .consumer = s_consumer (self, true),
                                   .id = id,
                                   .time = time,
                                   .deliveries = deliveries };
    group_put_pending (&self->group, &pending);
}

static void
s_reassign (s_batch_t *self, stream_id_t id, uint64_t time, uint64_t deliveries)
{
    s_assign (self, id, time, deliveries);
    effects_t *effects = s_begin_restore (self, "pending", 4);
    effects_add (effects, self->group.op->args[1]);
    s_describe_id (effects, id);
    effects_add_number (effects, (int64_t) deliveries);
    effects_add_number (effects, (int64_t) (self->group.now - time));
}

//  One command describes all first deliveries, because a batch may have more than fit into an EXEC.
static void
s_describe_deliveries (const s_batch_t *self, uint32_t first)
{
    static const char *const options[] = { "FORCE", "JUSTID", "RETRYCOUNT", "1" };
    collection_op_t *op = self->group.op;
    tree_cursor_t cursor;
    stream_entry_t entry;
    effects_begin (op->effects, "XCLAIM", 3 + self->count + sizeof options / sizeof *options);
    effects_add (op->effects, op->args[0]);
    effects_add (op->effects, op->args[1]);
    effects_add_number (op->effects, 0);
    for (uint32_t at = 0; at < self->count && stream_read_entry (op, first + at, &cursor, &entry); at++)
        s_describe_id (op->effects, entry.id);
    for (size_t at = 0; at < sizeof options / sizeof *options; at++)
        effects_add (op->effects, bytes_str (options[at]));
}

//  ------------------------------------------------------------------------------------------------
//  XREADGROUP and XACK

static bool
s_open_for_reading (s_batch_t *self, collection_op_t *op, bytes_t word, stream_id_t *after)
{
    if (!s_open (self, op, GROUP_OR_KEY_MISSING " in XREADGROUP with GROUP option"))
        return false;
    *after = self->group.state.id;
    return bytes_is (word, ">") || stream_parse_id (op, word, 0, true, after);
}

//  XREADY group id [consumer]. Replies what XREADGROUP would do, so that idle readers need not write.
void
stream_is_ready (collection_op_t *op)
{
    s_batch_t batch;
    stream_id_t after;
    if (op->count > 3)
        op_reject (op, COLLECTION_SYNTAX);
    else if (s_open_for_reading (&batch, op, op->args[1], &after)) {
        bool has_result = !bytes_is (op->args[1], ">") || stream_rank_after (op, after) < op_length (op);
        bool records = !has_result && op->count == 3 && group_attempt_is_due (&batch.group, op->args[2]);
        op->is_mere_attempt = records && group_find_consumer (&batch.group, op->args[2]);
        wire_add_uint (op->reply, has_result ? XREADY_RESULT : records ? XREADY_ATTEMPT : XREADY_NOTHING);
    }
}

static void
s_read_new (s_batch_t *self, int64_t most, bool needs_ack)
{
    collection_op_t *op = self->group.op;
    stream_id_t first = stream_first_id (op);
    tree_cursor_t cursor;
    stream_entry_t entry;
    uint32_t start = stream_rank_after (op, self->group.state.id);
    for (uint32_t rank = start; rank < op_length (op) && self->count < most; rank++) {
        if (!stream_read_entry (op, rank, &cursor, &entry)
            || !s_reserve (self, S_CHANGED_BYTES + entry.fields.size) || !stream_reply_entry (op, &entry))
            break;
        self->count++;
        s_consumer (self, needs_ack);
        group_advance (&self->group, entry.id, first);
        if (needs_ack)
            s_assign (self, entry.id, self->group.now, 1);
    }
    if (op->effects && needs_ack && self->count)
        s_describe_deliveries (self, start);
}

static void
s_read_history (s_batch_t *self, stream_id_t after, int64_t most)
{
    collection_op_t *op = self->group.op;
    pending_walk_t walk = { .consumer = s_consumer (self, false), .from = after };
    group_item_t pending;
    walk.is_done = !stream_increment (&walk.from);
    for (; self->count < most && group_next_pending (&self->group, &walk, &pending); self->count++) {
        stream_entry_t entry;
        bool exists = stream_find_entry (op, pending.id, &entry);
        if (!s_reserve (self, S_CHANGED_BYTES + (exists ? entry.fields.size : 0)))
            return;
        if (exists) {
            stream_reply_entry (op, &entry);
            s_reassign (self, pending.id, self->group.now, pending.deliveries + 1);
        } else {
            wire_add_array (op->reply, 2);
            stream_reply_id (op, pending.id);
            wire_add_nil (op->reply);
        }
    }
}

//  XREADGROUP group consumer id count [NOACK]
void
stream_read_group (collection_op_t *op)
{
    s_batch_t batch;
    stream_id_t after;
    int64_t most;
    if (op->count > 5 || (op->count == 5 && !word_is (op->args[4], "NOACK")))
        op_reject (op, COLLECTION_SYNTAX);
    if (!op_int (op, 3, &most) || !s_open_for_reading (&batch, op, op->args[2], &after))
        return;
    size_t begin = op_begin_array (op);
    most = most > 0 ? most : INT64_MAX;
    if (bytes_is (op->args[2], ">"))
        s_read_new (&batch, most, op->count == 4);
    else
        s_read_history (&batch, after, most);
    op_end_array (op, begin, batch.count);
    s_close (&batch);
}

void
stream_acknowledge (collection_op_t *op)
{
    consumer_group_t group;
    group_item_t pending;
    stream_id_t id;
    uint32_t count = 0;
    if (group_open_stream (&group, op) && group_select (&group, op->args[0], NULL)) {
        for (uint32_t at = 1; at < op->count && stream_parse_id (op, op->args[at], 0, true, &id); at++)
            if (group_find_pending (&group, id, &pending)) {
                group_remove_pending (&group, &pending);
                count++;
            }
        group_close (&group);
    }
    wire_add_uint (op->reply, count);
}

//  ------------------------------------------------------------------------------------------------
//  XCLAIM

typedef struct {
    int64_t min_idle;
    int64_t time, deliveries; // Negative if not given
    bool force, just_id;
} s_claim_t;

static bool
s_read_number (collection_op_t *op, uint32_t index, const char *error, int64_t *number_p)
{
    return word_int (op->args[index], number_p) || op_reject (op, error);
}

static void
s_claim (s_batch_t *self, const s_claim_t *claim, const stream_entry_t *entry, uint64_t deliveries)
{
    uint64_t now = self->group.now;
    if (claim->just_id)
        stream_reply_id (self->group.op, entry->id);
    else
        stream_reply_entry (self->group.op, entry);
    s_reassign (self, entry->id, (uint64_t) claim->time < now ? (uint64_t) claim->time : now,
                claim->deliveries >= 0 ? (uint64_t) claim->deliveries : deliveries + !claim->just_id);
    self->count++;
}

static bool
s_read_claim_options (consumer_group_t *group, uint32_t at, s_claim_t *claim)
{
    collection_op_t *op = group->op;
    stream_id_t last = STREAM_ID_MIN;
    for (int64_t idle = 0; at < op->count && op->status == ZGRID_OK; at++) {
        bytes_t option = op->args[at];
        bool has_value = at + 1 < op->count;
        if (word_is (option, "FORCE"))
            claim->force = true;
        else if (word_is (option, "JUSTID"))
            claim->just_id = true;
        else if (has_value && word_is (option, "IDLE")) {
            s_read_number (op, ++at, "Invalid IDLE option argument for XCLAIM", &idle);
            claim->time = idle < 0 ? -1 : (int64_t) group->now - idle;
        } else if (has_value && word_is (option, "TIME"))
            s_read_number (op, ++at, "Invalid TIME option argument for XCLAIM", &claim->time);
        else if (has_value && word_is (option, "RETRYCOUNT"))
            s_read_number (op, ++at, "Invalid RETRYCOUNT option argument for XCLAIM", &claim->deliveries);
        else if (has_value && word_is (option, "LASTID"))
            stream_parse_id (op, op->args[++at], 0, true, &last);
        else
            group_fail (op, REFUSAL_NONE, "Unrecognized XCLAIM option '$w'", option);
    }
    if (stream_is_before (group->state.id, last)) {
        group->state.id = last;
        group->is_changed = true;
    }
    return op->status == ZGRID_OK;
}

//  Returns false if the batch is full. The entry then stays with its consumer, as if it were not idle.
static bool
s_claim_by_id (s_batch_t *self, const s_claim_t *claim, stream_id_t id)
{
    group_item_t pending;
    stream_entry_t entry;
    bool is_pending = group_find_pending (&self->group, id, &pending);
    if (!stream_find_entry (self->group.op, id, &entry)) {
        if (is_pending)
            s_drop (self, &pending);
    } else if (is_pending ? group_idle (&self->group, &pending) >= claim->min_idle : claim->force) {
        if (!claim->just_id && !s_reserve (self, entry.fields.size))
            return false;
        s_claim (self, claim, &entry, is_pending ? pending.deliveries : 1);
    }
    return op_reply_fits (self->group.op);
}

void
stream_claim (collection_op_t *op)
{
    s_claim_t claim = { .time = -1, .deliveries = -1 };
    s_batch_t batch;
    stream_id_t id;
    uint32_t end = 3;
    while (end < op->count && stream_word_id (op->args[end], 0, &id))
        end++;
    if (!s_open (&batch, op, GROUP_OR_KEY_MISSING)
        || !s_read_number (op, 2, "Invalid min-idle-time argument for XCLAIM", &claim.min_idle)
        || !s_read_claim_options (&batch.group, end, &claim))
        return;
    size_t begin = op_begin_array (op);
    for (uint32_t at = 3; at < end && stream_word_id (op->args[at], 0, &id); at++)
        if (!s_claim_by_id (&batch, &claim, id))
            break;
    op_end_array (op, begin, batch.count);
    s_close (&batch);
}

//  ------------------------------------------------------------------------------------------------
//  XAUTOCLAIM

static bool
s_read_autoclaim_options (collection_op_t *op, s_claim_t *claim, int64_t *most_p)
{
    for (uint32_t at = 4; at < op->count; at++)
        if (word_is (op->args[at], "JUSTID"))
            claim->just_id = true;
        else if (at + 1 == op->count || !word_is (op->args[at], "COUNT"))
            return op_reject (op, COLLECTION_SYNTAX);
        else if (!word_int (op->args[++at], most_p) || *most_p < 1 || *most_p > S_AUTOCLAIM_COUNT_MAX)
            return op_reject (op, "COUNT must be > 0");
    return true;
}

//  Lists the IDs that are to be claimed, and those whose entries have been deleted. Returns the cursor.
static stream_id_t
s_choose (s_batch_t *self, const s_claim_t *claim, stream_id_t from, int64_t most, buf_t *idle,
          buf_t *deleted)
{
    pending_walk_t walk = { .from = from };
    group_item_t pending;
    for (int64_t attempts = most * S_AUTOCLAIM_ATTEMPTS; group_next_pending (&self->group, &walk, &pending);
         attempts--) {
        stream_entry_t entry;
        if (most == 0 || attempts == 0)
            return pending.id;
        bool exists = stream_find_entry (self->group.op, pending.id, &entry);
        bool is_skipped = exists && group_idle (&self->group, &pending) < claim->min_idle;
        size_t fields = exists && !claim->just_id ? entry.fields.size : 0;
        //  Some libraries ignore the cursor, so skipped entries must not use up the room of the first claim.
        if ((!is_skipped || self->bytes)
            && !s_reserve (self, is_skipped ? S_SKIPPED_BYTES : S_CHANGED_BYTES + fields))
            return pending.id;
        if (!is_skipped) {
            buf_add (exists ? idle : deleted, &pending.id, sizeof pending.id);
            most--;
        }
    }
    return STREAM_ID_MIN;
}

static void
s_take_chosen (s_batch_t *self, const s_claim_t *claim, buf_t *chosen)
{
    collection_op_t *op = self->group.op;
    bytes_t ids = buf_bytes (chosen);
    group_item_t pending;
    stream_entry_t entry;
    if (chosen->failed)
        pages_fail (op->pages, PAGES_NO_MEMORY);
    wire_add_array (op->reply, (uint32_t) (ids.size / sizeof (stream_id_t)));
    for (stream_id_t id; bytes_take (&ids, &id, sizeof id);)
        if (!group_find_pending (&self->group, id, &pending))
            pages_fail (op->pages, PAGES_DAMAGED);
        else if (stream_find_entry (op, id, &entry))
            s_claim (self, claim, &entry, pending.deliveries);
        else {
            stream_reply_id (op, id);
            s_drop (self, &pending);
        }
    buf_clear (chosen);
}

void
stream_autoclaim (collection_op_t *op)
{
    s_claim_t claim = { .time = -1, .deliveries = -1 };
    buf_t idle = BUF_INIT, deleted = BUF_INIT;
    int64_t most = S_AUTOCLAIM_COUNT;
    s_batch_t batch;
    stream_id_t from;
    if (!s_read_number (op, 2, "Invalid min-idle-time argument for XAUTOCLAIM", &claim.min_idle)
        || !stream_read_bound (op, op->args[3], false, &from) || !s_read_autoclaim_options (op, &claim, &most)
        || !s_open (&batch, op, GROUP_OR_KEY_MISSING))
        return;
    most = most < S_AUTOCLAIM_BATCH ? most : S_AUTOCLAIM_BATCH;
    wire_add_array (op->reply, 3);
    stream_reply_id (op, s_choose (&batch, &claim, from, most, &idle, &deleted));
    s_take_chosen (&batch, &claim, &idle);
    s_take_chosen (&batch, &claim, &deleted);
    s_close (&batch);
}
