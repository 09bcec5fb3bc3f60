//  in_place_ops: the operations of a run (in_place.h). A collection that has been changed stays open, so that
//  its nodes are copied and logged once for the whole run.
//  SPDX-License-Identifier: MPL-2.0
#include "protocol/queue_keys.h"
#include "storage/limits/storage_maps.h"
#include "storage/gate/tickets.h"
#include "storage/writes/entry_ttl.h"
#include "storage/gate/gate.h"
#include "storage/gate/mirrored_maps.h"
#include "storage/commit/write_set.h"
#include "protocol/wire_impl.h"
#include "in_place_impl.h"
#include "operations.h"

#define S_OPERATIONS_MAX 4096
#define S_DRAFT_BYTES (256U << 10) // A draft that has grown beyond this is stored

bool
in_place_spend (in_place_t *self, int64_t work)
{
    return (self->work -= work) >= 0 || in_place_give_up (self, IN_PLACE_IS_LONG);
}

uint32_t
in_place_changes (const in_place_t *self)
{
    return self->changes;
}

uint64_t
in_place_stored_bytes (const in_place_t *self)
{
    uint64_t bytes = 0;
    for (uint32_t at = 0; at < self->joined_count; at++)
        bytes += self->joined[at]->call->group_bytes + self->joined[at]->call->group_copies;
    return bytes;
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static buf_t *
s_reply_buffer (in_place_t *self)
{
    return &self->replies[self->operations % 2];
}

static bool
s_begin_operation (in_place_t *self)
{
    if (++self->operations > S_OPERATIONS_MAX)
        return in_place_give_up (self, IN_PLACE_DECLINED);
    buf_reset (s_reply_buffer (self));
    return self->outcome == IN_PLACE_DONE;
}

//  Decodes what a handler has written. An error that the command itself did not cause ends the run. What is
//  too large here may still be possible in a sandbox, which can commit in slices.
static bool
s_read_reply (in_place_t *self, reply_t *reply)
{
    mp_reader_t reader = mp_of (buf_bytes (s_reply_buffer (self)));
    if (s_reply_buffer (self)->failed || wire_next_reply (&reader, reply) != WIRE_RECORD)
        return in_place_refuse_no_memory (self);
    switch (reply->status) {
        case ZGRID_NOMEM:
        case ZGRID_BUSY:
        case ZGRID_UNAVAILABLE:
            return in_place_refuse_like (self, reply);
        case ZGRID_TOOBIG:
        case ZGRID_TRYAGAIN:
            return in_place_give_up (self, self->work < 0 ? IN_PLACE_IS_LONG : IN_PLACE_DECLINED);
        default:
            return true;
    }
}

//  Ends the run after a change that no command is waiting for has been refused.
static bool
s_fail (in_place_t *self)
{
    reply_t reply;
    return s_read_reply (self, &reply) && in_place_give_up (self, IN_PLACE_DECLINED);
}

static bool
s_count_bytes (in_place_t *self, size_t bytes)
{
    return (self->bytes += bytes) <= self->job->bytes_max || in_place_give_up (self, IN_PLACE_DECLINED);
}

//  ------------------------------------------------------------------------------------------------
//  Keys

static in_place_actor_t *
s_actor (const in_place_t *self, const op_context_t *call)
{
    return &self->actors[call->storage->config.index];
}

static op_context_t *
s_look_up (in_place_t *self, op_t op, bytes_t key)
{
    op_context_t *call = in_place_enter (self, key);
    if (!call)
        return NULL;
    uint64_t hash = hash_key (&call->storage->secret, key);
    self->request.op = op;
    self->request.key = key;
    call->place = call->store ? store_find (call->store, hash, key) : (lookup_t) { key, hash, NULL, NULL };
    call->options.given = 0;
    call->out = s_reply_buffer (self);
    return call;
}

static bool
s_expire (void *arg, op_context_t *call, removal_t reason)
{
    in_place_t *self = arg;
    in_place_actor_t *actor = s_actor (self, call);
    in_place_prepare_write (self, call);
    call->storage->write_set->reason = reason;
    bool is_removed = call_remove (call, NULL);
    call->storage->write_set->reason = REMOVAL_DELETED;
    ++*(reason == REMOVAL_IDLE ? &actor->idled : &actor->expired);
    return is_removed || s_fail (self);
}

void
in_place_next_command (in_place_t *self)
{
    if (self->job->is_pipeline)
        self->awaited_count = 0;
}

static bool
s_is_awaited (const op_context_t *call)
{
    return call->storage->waiting[WAIT_TICKET] && tickets_have_line (call);
}

//  Blocked clients come first for the elements that were there before a script or transaction, but not for
//  those that it adds and removes again. So a run remembers the awaited keys that it has found empty.
static bool
s_was_empty (const in_place_t *self, const op_context_t *call)
{
    for (uint32_t at = 0; at < self->awaited_count; at++)
        if (self->awaited[at] == call->place.hash)
            return true;
    return false;
}

static bool
s_note_empty (in_place_t *self, const op_context_t *call)
{
    if (self->awaited_count == IN_PLACE_AWAITED_KEYS)
        return in_place_give_up (self, IN_PLACE_DECLINED);
    self->awaited[self->awaited_count++] = call->place.hash;
    return true;
}

//  A run can be parked only at its own partition. A pipeline may itself have supplied the blocked clients, so
//  its commands are executed one by one instead.
static bool
s_pass_gate (in_place_t *self, op_context_t *call, const collection_command_t *command, option_set_t options)
{
    bool was_empty = s_was_empty (self, call);
    const gate_access_t access = { .exempt = was_empty || options & OPT_ticket ? KEY_AWAITED : 0,
                                   .command = command,
                                   .expire = s_expire,
                                   .arg = self };
    gate_verdict_t verdict = gate_admit (call, &access);
    if (verdict.action == GATE_REFUSE) // s_expire has ended the run
        return false;
    if (verdict.action == GATE_WAIT)
        return call->partition == self->home && !(verdict.obstacle == KEY_AWAITED && self->job->is_pipeline)
                   ? in_place_refuse (self, ZGRID_TRYAGAIN, "")
                   : in_place_give_up (self, IN_PLACE_DECLINED);
    return was_empty || call->place.entry || !op_info (self->request.op)->writes || !s_is_awaited (call)
           || s_note_empty (self, call);
}

static void
s_count_use (const in_place_t *self, storage_t *storage, partition_t *part, bytes_t key, bool writes)
{
    ++*(writes ? &part->writes : &part->reads);
    if (storage->op_stats && op_stats_sample (storage->op_stats, 1))
        storage_sample_key (storage, self->request.map, key, writes, storage->cluster.now);
}

//  Does for the key at the call's place what the storage does before it executes a single request.
static bool
s_admit (in_place_t *self, op_context_t *call, bool writes, const collection_command_t *command,
         option_set_t options)
{
    bytes_t key = self->request.key;
    if (key.size > call->storage->config.key_max || !s_count_bytes (self, key.size))
        return in_place_give_up (self, IN_PLACE_DECLINED);
    if (writes && map_is_mirrored (call->storage, self->request.map)) // The slower route explains the refusal
        return in_place_give_up (self, IN_PLACE_DECLINED);
    if (writes && self->only_reads)
        return in_place_give_up (self, IN_PLACE_WRITES);
    if (!gate_is_open (call) && !s_pass_gate (self, call, command, options))
        return false;
    uint64_t saw = call->place.entry ? entry_version (call->place.entry) : call->partition->removed;
    self->saw = saw > self->saw ? saw : self->saw;
    if (self->publication.size && call->place.hash != self->last_key_hash) {
        self->last_key_hash = call->place.hash;
        buf_add (&self->unsequenced_keys, &key.size, sizeof key.size);
        buf_add (&self->unsequenced_keys, key.data, key.size);
    }
    s_count_use (self, call->storage, call->partition, key, writes);
    if (writes)
        in_place_prepare_write (self, call);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Open drafts

//  Returns open_count if the key has none.
static uint32_t
s_find_draft (const in_place_t *self, bytes_t key)
{
    uint32_t at = 0;
    while (at < self->open_count && !bytes_equal (self->drafts[at]->op.key, key))
        at++;
    return at;
}

static bool
s_close_draft (in_place_t *self, uint32_t position)
{
    open_draft_t *open = self->drafts[position];
    self->drafts[position] = self->drafts[--self->open_count];
    self->drafts[self->open_count] = open;
    op_context_t *call = self->outcome == IN_PLACE_DONE ? s_look_up (self, OP_UPDATE, open->op.key) : NULL;
    open->op.command = open->writer;
    open->op.changed = true;
    bool is_stored = call && (call_store_draft (call, &open->op) || s_fail (self));
    pages_close (&open->draft.pages);
    return is_stored;
}

void
in_place_close_drafts (in_place_t *self)
{
    self->operations++;
    buf_reset (s_reply_buffer (self));
    while (self->open_count)
        (void) s_close_draft (self, self->open_count - 1);
}

static bool
s_may_stay_open (const collection_op_t *op)
{
    return !op->emptied && !op->has_garbage && op->pages->memory <= S_DRAFT_BYTES;
}

//  Events, watches and blocked clients need to see each command, and WATCH has to notice a new key. A small
//  hash is so cheap to store that looking it up a second time would not pay.
static bool
s_should_keep_open (const op_context_t *call, const collection_op_t *op)
{
    return s_may_stay_open (op) && op->stored.is_collection && op->key.size <= IN_PLACE_DRAFT_KEY
           && !call->storage->feeding && !op->effects && !s_is_awaited (call)
           && (op->pages->first || op->command->type != COLLECTION_HASH)
           && queue_key_of_schedule (op->key).size == op->key.size; // Writes to its queue change it too
}

//  Turns the spare draft into an open one. The least recently used one may have to become the new spare.
static bool
s_keep_open (in_place_t *self, op_context_t *call)
{
    open_draft_t *open = self->drafts[self->open_count++];
    if (open->op.key.size)
        memcpy (open->key, open->op.key.data, open->op.key.size);
    open->op.key.data = open->draft.pages.key.data = open->key;
    open->writer = open->op.command;
    open->call = call;
    open->used_at = self->operations;
    if (self->open_count <= IN_PLACE_DRAFTS)
        return true;
    uint32_t oldest = 0;
    for (uint32_t at = 1; at < self->open_count; at++)
        oldest = self->drafts[at]->used_at < self->drafts[oldest]->used_at ? at : oldest;
    return s_close_draft (self, oldest);
}

//  ------------------------------------------------------------------------------------------------
//  Commands on collections

//  Callers only ask whether a version is 0, which means that the key is missing or has not changed.
static bool
s_take_result (in_place_t *self, const op_context_t *call, const collection_op_t *op, reply_t *reply)
{
    bytes_t result = buf_bytes (op->reply);
    mp_reader_t reader = mp_of (result), array = reader;
    uint32_t count;
    *reply = (reply_t) { .status = ZGRID_OK,
                         .value = { .kind = VALUE_TREE, .bytes = result },
                         .version = op->command->access == ACCESS_READS ? op->stored.exists : op->changed };
    if (!mp_array (&array, &count)) { // Decoding an array would walk through all its elements
        reply->value = value_nil ();
        (void) wire_value (&reader, &reply->value);
    }
    self->changes += op->changed;
    self->has_taken_job |= op->changed
                           && (collection_takes_job (op->command)
                               || collection_keeps_job (op->command, op->key));
    s_actor (self, call)->adds |= op->changed && op->command->access & ACCESS_ADDS;
    return s_count_bytes (self, result.size);
}

//  A command that fails halfway has spoiled the draft, which also holds the changes of earlier commands.
static bool
s_continue_draft (in_place_t *self, uint32_t position, reply_t *reply)
{
    open_draft_t *open = self->drafts[position];
    collection_op_t *op = &open->op;
    open->used_at = self->operations;
    open->call->out = s_reply_buffer (self);
    open->call->options.given = 0;
    s_count_use (self, open->draft.storage, open->draft.part, op->key, op->command->access != ACCESS_READS);
    if (!call_continue_draft (open->call, op))
        return op->pages->changed || op->pages->status != PAGES_OK ? s_fail (self)
                                                                   : s_read_reply (self, reply);
    if (op->changed)
        open->writer = op->command;
    return s_take_result (self, open->call, op, reply)
           && (s_may_stay_open (op) || s_close_draft (self, position));
}

static bool
s_begin_draft (in_place_t *self, bytes_t key, reply_t *reply)
{
    open_draft_t *spare = self->drafts[self->open_count];
    collection_op_t *op = &spare->op;
    bool writes = op->command->access != ACCESS_READS, is_running;
    op_context_t *call = s_look_up (self, writes ? OP_UPDATE : OP_QUERY, key);
    if (!call || !s_admit (self, call, writes, op->command, 0))
        return false;
    if (!call_begin_draft (call, op, &spare->draft))
        is_running = s_read_reply (self, reply);
    else if (!s_take_result (self, call, op, reply))
        is_running = false;
    else if (op->changed && s_should_keep_open (call, op))
        return s_keep_open (self, call);
    else
        is_running = !op->changed || call_store_draft (call, op) || s_fail (self);
    pages_close (&spare->draft.pages);
    return is_running;
}

bool
in_place_collection (in_place_t *self, const collection_command_t *command, bytes_t key, const bytes_t *args,
                     uint32_t count, reply_t *reply)
{
    if (!s_begin_operation (self))
        return false;
    uint32_t position = s_find_draft (self, key);
    if (position < self->open_count && pages_type (&self->drafts[position]->draft.pages) != command->type) {
        if (!s_close_draft (self, position))
            return false;
        position = self->open_count;
    }
    collection_op_t *op = &self->drafts[position]->op;
    op->command = command;
    op->args = args;
    op->count = count;
    op->reply = &self->results[self->operations % 2];
    return position < self->open_count ? s_continue_draft (self, position, reply)
                                       : s_begin_draft (self, key, reply);
}

//  ------------------------------------------------------------------------------------------------
//  Other operations

bool
in_place_sequence (in_place_t *self, buf_t *messages)
{
    bytes_t keys = buf_bytes (&self->unsequenced_keys);
    if (self->unsequenced_keys.failed)
        return in_place_give_up (self, IN_PLACE_DECLINED);
    if (keys.size && self->only_reads)
        return in_place_give_up (self, IN_PLACE_WRITES);
    for (size_t size; bytes_take (&keys, &size, sizeof size); keys = bytes_after (keys, size)) {
        op_context_t *call = s_begin_operation (self)
                                 ? s_look_up (self, OP_SEQUENCE, bytes_of (keys.data, size))
                                 : NULL;
        reply_t reply = { .status = ZGRID_NOMEM };
        if (!call)
            return false;
        in_place_prepare_write (self, call);
        self->request.value = value_bytes (self->publication);
        op_sequence (call);
        if (!s_read_reply (self, &reply) || reply.status != ZGRID_OK)
            return in_place_give_up (self, IN_PLACE_DECLINED);
        publication_add_predecessors (messages, reply.value.bytes);
    }
    buf_reset (&self->unsequenced_keys);
    return !messages->failed || in_place_give_up (self, IN_PLACE_DECLINED);
}

static bool
s_adds (op_t op, const value_t *value)
{
    if (op == OP_UPDATE)
        return !collection_may_lose_elements (op, *value);
    return op_has_trait (op, TRAIT_STORES | TRAIT_COPIES);
}

//  True if the operation may meet a pending TTL (entry_ttl.h). Only a sandbox can tell that from an explicit
//  TTL of the same length.
static bool
s_reveals_default_ttl (const op_context_t *call, op_t op, option_set_t options)
{
    const entry_t *entry = call->place.entry;
    bool is_conditional = op_has_trait (op, TRAIT_EXPIRES) && options & (OPT_nx | OPT_xx | OPT_gt | OPT_lt);
    return (is_conditional || op == OP_TTL || op == OP_PERSIST) && entry
           && entry_version (entry) == call->group_version && entry_deadline (entry)
           && entry_deadline (entry) == call_usual_deadline (call);
}

static op_context_t *
s_prepare (in_place_t *self, op_t op, bytes_t key, const value_t *value, option_set_t options)
{
    uint32_t position = s_find_draft (self, key);
    bool writes = op_info (op)->writes;
    if (position < self->open_count && !s_close_draft (self, position))
        return NULL;
    op_context_t *call = s_look_up (self, op, key);
    self->request.value = *value;
    return call && s_admit (self, call, writes, NULL, options) ? call : NULL;
}

//  RENAME and COPY find their destination themselves, and need it in the partition of the source.
static op_context_t *
s_prepare_both (in_place_t *self, op_t op, bytes_t key, const value_t *value)
{
    op_context_t *call = s_prepare (self, op, value->bytes, value, 0);
    if (!call)
        return NULL;
    const partition_t *destination = call->partition;
    call = s_prepare (self, op, key, value, 0);
    return !call || call->partition == destination || in_place_give_up (self, IN_PLACE_SPANS) ? call : NULL;
}

bool
in_place_operation (in_place_t *self, op_t op, bytes_t key, const value_t *value, const options_t *options,
                    reply_t *reply)
{
    option_set_t given = options ? options->given : 0;
    if (!s_begin_operation (self) || !op_has_trait (op, TRAIT_ENTRY) || given & OPT_into)
        return in_place_give_up (self, IN_PLACE_DECLINED);
    op_context_t *call = op_has_trait (op, TRAIT_COPIES) ? s_prepare_both (self, op, key, value)
                                                         : s_prepare (self, op, key, value, given);
    if (!call)
        return false;
    if (s_reveals_default_ttl (call, op, given))
        return in_place_give_up (self, IN_PLACE_DECLINED);
    if (given)
        call->options = *options;
    call->decoded = reply;
    call_dispatch (call, call->handlers[op]);
    call->decoded = NULL;
    if ((call->out->size || call->out->failed) && !s_read_reply (self, reply))
        return false;
    if (reply->status == ZGRID_OK && reply->version && op_info (op)->writes) {
        self->changes++;
        s_actor (self, call)->adds |= s_adds (op, value);
    }
    bool has_bytes = reply->value.kind == VALUE_BYTES || reply->value.kind == VALUE_TREE;
    return !has_bytes || s_count_bytes (self, reply->value.bytes.size);
}
