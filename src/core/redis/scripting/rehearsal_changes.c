//  rehearsal_changes: turns the records that have changed the copies into those that change the real keys.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "data/collections/collection.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/far_expiry.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/request_impl.h"
#include "rehearsal_impl.h"
#include "storage/operations/operations.h"
#include "data/partition/log_entry.h"
#include "protocol/queue_keys.h"
#include "protocol/slot.h"

//  Adds the changes that give a key the collection that its copy has.
static bool
s_repeat_collection (rehearsal_t *self, grid_request_t record, int64_t ttl, option_set_t keeps_jobs)
{
    exec_value_t *changes = self->script->changes;
    options_t options = request_with_cause (far_expiry_keep_ttl (ttl), LOG_CAUSE_STEP);
    options_t step = request_with_cause ((options_t) { .given = keeps_jobs }, LOG_CAUSE_STEP);
    const grid_request_t removal = { OP_DEL, record.map, record.key, true, value_nil (), &step }, expiry = {
        OP_PEXPIRE, record.map, record.key, true, value_int ((int64_t) options.time), &options
    };
    buf_t words = BUF_INIT;
    reply_t reply;
    wire_add_array (&words, 1);
    wire_add_text (&words, "PACK");
    record.op = OP_QUERY;
    record.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    bool packed = !words.failed && rehearsal_execute_one (self, &record, &self->moved, &reply);
    buf_reset (&words);
    wire_add_array (&words, 2);
    wire_add_text (&words, "UNPACK");
    wire_add_bytes (&words, packed ? reply.value.bytes : bytes_of (NULL, 0));
    record.op = OP_UPDATE;
    record.value.bytes = buf_bytes (&words);
    options.given = (options.given & (OPT_far | OPT_cause)) | keeps_jobs;
    exec_value_record (changes, &removal);
    exec_value_record (changes, &record);
    if (ttl > 0)
        exec_value_record (changes, &expiry);
    if (packed && reply.status != ZGRID_OK)
        self->fault = REHEARSAL_TOO_LARGE;
    packed = packed && !words.failed;
    buf_clear (&words);
    return packed;
}

//  Between slots, RENAME and COPY are no record: the other key gets what its copy has.
static void
s_repeat_move (rehearsal_t *self, const request_t *request)
{
    options_t asked = { .given = OPT_withttl | OPT_far | OPT_nodes }, given = { 0 };
    const char *why;
    bool elsewhere = options_decode (request->options, &given, &why) && given.given & OPT_into;
    grid_request_t record = {
        OP_GET, elsewhere ? given.into : request->map, request->value.bytes, true, value_nil (), &asked
    };
    options_t named = request_with_cause ((options_t) { 0 }, request->op);
    options_t moved = request_with_cause ((options_t) { .given = OPT_whole }, request->op);
    const grid_request_t removal = { OP_DEL, request->map, request->key, true, value_nil (), &moved };
    exec_value_t *changes = self->script->changes;
    reply_t reply;
    meta_t meta;
    if (!rehearsal_execute_one (self, &record, &self->moved, &reply)
        || (reply.status != ZGRID_OK && !self->node_misses)) {
        changes->records.failed = true;
        return;
    }
    int64_t ttl = meta_decode (reply.meta, &meta) && meta.given & META_ttl ? meta.ttl : -1;
    options_t options = request_with_cause (far_expiry_keep_ttl (ttl), request->op);
    option_set_t keeps_jobs = given.given & OPT_nx ? OPT_whole : 0;
    options.given |= keeps_jobs;
    record.options = &named;
    if (reply.value.kind != VALUE_TREE)
        exec_value_record (changes, &(grid_request_t) { OP_PUT, record.map, record.key, true, reply.value,
                                                        options.given ? &options : NULL });
    else if (!s_repeat_collection (self, record, ttl, keeps_jobs))
        changes->records.failed = true;
    options_t step = request_with_cause ((options_t) { .given = keeps_jobs }, LOG_CAUSE_STEP);
    if (ttl == -1) // Those records give it the map's default TTL, which is right only for TTL_PENDING
        exec_value_record (
            changes, &(grid_request_t) { OP_PERSIST, record.map, record.key, true, value_nil (), &step });
    if (request->op == OP_RENAME)
        exec_value_record (changes, &removal);
}

//  Commands that depend on chance or on the clock are repeated in a form that gives the same result.
static void
s_repeat_update (rehearsal_t *self, const request_t *request, const reply_t *reply)
{
    buf_t *pinned = &self->moved;
    buf_reset (pinned);
    const collection_inputs_t inputs = { self->script->moment.wall,
                                         gateway_config (self->gateway)->value_max };
    if (!collection_pin (request->value, reply->value, inputs, pinned)) {
        exec_value_repeat (self->script->changes, request);
        return;
    }
    options_t named = { 0 };
    if (collection_command_of (request->value) == &collection_commands[COLLECTION_SPOP])
        named = request_with_cause (named, LOG_CAUSE_COLLECTION + COLLECTION_SPOP);
    const grid_request_t record = {
        OP_UPDATE, request->map, request->key, true, { .kind = VALUE_TREE, .bytes = buf_bytes (pinned) },
        &named
    };
    exec_value_record (self->script->changes, &record);
    self->script->changes->records.failed |= pinned->failed;
}

//  An EXPIRE is repeated without its condition. The condition held for the copy, but might not for the real
//  key, which can have its map's default TTL. Returns false if the record is not a conditional EXPIRE.
static bool
s_repeat_expire (rehearsal_t *self, const request_t *request)
{
    const option_set_t conditions = OPT_nx | OPT_xx | OPT_gt | OPT_lt;
    op_t op = request->op;
    options_t options;
    const char *why;
    if (!op_has_trait (op, TRAIT_EXPIRES) || !options_decode (request->options, &options, &why)
        || !(options.given & conditions))
        return false;
    options.given &= ~conditions;
    const grid_request_t record = { op, request->map, request->key, true, request->value, &options };
    exec_value_record (self->script->changes, &record);
    return true;
}

static bool
s_expires_at_once (const rehearsal_t *self, const request_t *request)
{
    uint64_t wall = self->script->moment.wall;
    uint64_t now = request->op == OP_PEXPIREAT ? wall : request->op == OP_EXPIREAT ? wall / 1000 : 0;
    return op_has_trait (request->op, TRAIT_EXPIRES) && request->value.kind == VALUE_INT
           && request->value.integer <= (int64_t) now;
}

static option_set_t
s_options_of (const request_t *request)
{
    options_t options;
    const char *why;
    return options_decode (request->options, &options, &why) ? options.given : 0;
}

//  The database of the key that a record writes. Only COPY can write to another one than the caller's.
static uint32_t
s_database_of (const rehearsal_t *self, const request_t *request, option_set_t given)
{
    bool is_foreign = given & OPT_into || !bytes_equal (request->map, buf_bytes (&self->connection->map));
    return is_foreign ? self->destination : self->caller.database;
}

//  A later RENAME or COPY in this run must not bring back the jobs that this record deletes at the primary.
static void
s_note_deleted_jobs (const rehearsal_t *self, const request_t *request)
{
    bool is_move = op_has_trait (request->op, TRAIT_COPIES);
    if (!is_move && request->op != OP_DEL && request->op != OP_PUT && !s_expires_at_once (self, request))
        return;
    option_set_t given = s_options_of (request);
    if (is_move ? given & OPT_nx : given & OPT_whole || (request->op == OP_PUT && given & OPT_nx))
        return;
    uint32_t database = s_database_of (self, request, given);
    bytes_t name = is_move ? request->value.bytes : request->key, owner = queue_key_of_schedule (name);
    read_key_t *key = read_set_find (self->script->keys, database, name);
    if (key) {
        key->has_ended_leases = true;
        key->has_deleted_schedule |= !(given & OPT_plain);
    }
    //  The copy of a schedule is up to date again once it has been replaced.
    if (owner.size < name.size && (key = read_set_find (self->script->keys, database, owner)))
        key->has_deleted_schedule = key->has_changed_ttl = false;
}

//  The steps of a RENAME or COPY are left out, because their schedule arrives with its own TTL.
static void
s_note_changed_ttl (const rehearsal_t *self, const request_t *request)
{
    if ((request->op != OP_PERSIST && !op_has_trait (request->op, TRAIT_EXPIRES))
        || s_options_of (request) & OPT_cause)
        return;
    read_key_t *key = read_set_find (self->script->keys, self->caller.database, request->key);
    if (key)
        key->has_changed_ttl = true;
}

//  Adds a record to the changes, or those within EXEC, whose conditions held.
static void
s_repeat (rehearsal_t *self, const request_t *request)
{
    mp_reader_t reader = mp_of (request->value.bytes);
    request_t record;
    uint32_t parts;
    if (s_repeat_expire (self, request))
        return;
    if (op_has_trait (request->op, TRAIT_COPIES)
        && slot_of_key (request->key) != slot_of_key (request->value.bytes))
        s_repeat_move (self, request);
    else if (request->op != OP_EXEC)
        exec_value_repeat (self->script->changes, request);
    else if (mp_array (&reader, &parts) && mp_skip (&reader) && mp_array (&reader, &parts))
        while (parts-- && wire_next_request (&reader, &record) == WIRE_RECORD) {
            s_note_deleted_jobs (self, &record);
            exec_value_repeat (self->script->changes, &record);
        }
}

//  Deleting a missing key changes no copy, but has to reach the primary. There it revokes the key's load
//  ticket, and DEL also removes the leased and delayed jobs of a queue that has no ready ones.
static bool
s_deletes_missing_key (const rehearsal_t *self, const request_t *request, const reply_t *reply)
{
    return reply->status == ZGRID_NOTFOUND
           && (request->op == OP_DEL || request->op == OP_GETDEL || s_expires_at_once (self, request));
}

void
rehearsal_flush_removal (rehearsal_t *self)
{
    if (self->removal.size == 0)
        return;
    mp_reader_t reader = mp_of (buf_bytes (&self->removal));
    request_t removal;
    if (wire_next_request (&reader, &removal) == WIRE_RECORD)
        exec_value_repeat (self->script->changes, &removal);
    buf_reset (&self->removal);
}

//  Returns true if the record is such a DEL.
static bool
s_hold_removal (rehearsal_t *self, const request_t *request, const reply_t *reply)
{
    if (request->op != OP_DEL || reply->status != ZGRID_NOTFOUND || !(s_options_of (request) & OPT_cause))
        return false;
    rehearsal_flush_removal (self);
    buf_add (&self->removal, request->raw.data, request->raw.size);
    self->script->changes->records.failed |= self->removal.failed;
    return true;
}

static void
s_raise_access (const rehearsal_t *self, uint32_t database, bytes_t name, key_access_t access)
{
    read_key_t *key = read_set_find (self->script->keys, database, name);
    if (key && key->access < access)
        key->access = access;
}

//  Notes the keys whose idle timers this record would have restarted at their primary.
static void
s_note_access (const rehearsal_t *self, const request_t *request, const reply_t *reply)
{
    op_t op = request->op;
    uint32_t database = self->caller.database;
    options_t options;
    const char *why;
    if (!options_decode (request->options, &options, &why))
        return;
    bool is_read = (op == OP_GET || op == OP_TOUCH || op == OP_QUERY) && !(options.given & OPT_peek);
    bool is_repeated = op_info (op)->writes && reply->status == ZGRID_OK && op != OP_COPY
                       && (op != OP_UPDATE || reply->version);
    if (is_repeated && op_has_trait (op, TRAIT_ENTRY))
        s_raise_access (self, database, request->key, KEY_WRITTEN);
    else if (is_read ? reply->status == ZGRID_OK : write_counts_as_access (op, options.given))
        s_raise_access (self, database, request->key, KEY_ACCESSED);
    if (op_has_trait (op, TRAIT_COPIES) && reply->status == ZGRID_EXISTS)
        s_raise_access (self, options.given & OPT_into ? self->destination : database, request->value.bytes,
                        KEY_ACCESSED);
}

bool
rehearsal_note (rehearsal_t *self, bytes_t body)
{
    mp_reader_t requests, replies;
    request_t request;
    reply_t reply;
    if (!wire_open (body, &requests) || !wire_open (buf_bytes (&self->replies), &replies))
        return false;
    while (wire_next_request (&requests, &request) == WIRE_RECORD) {
        const uint8_t *start = replies.at;
        if (wire_next_reply (&replies, &reply) != WIRE_RECORD)
            return false;
        const op_info_t *info = op_info (request.op);
        if (self->script->keys->peeks)
            s_note_access (self, &request, &reply);
        self->was_too_big = self->was_too_big || reply.status == ZGRID_TOOBIG;
        if (request.op == OP_DESTROY && reply.status == ZGRID_OK)
            exec_value_flush (self->script->changes, request.map);
        if (!info->writes || info->routing != ROUTING_KEY
            || (reply.status != ZGRID_OK && !s_deletes_missing_key (self, &request, &reply)))
            continue;
        if (reply.status == ZGRID_OK || request.op == OP_DEL) // EXPIRE finds no queue without ready jobs
            s_note_deleted_jobs (self, &request);
        if (reply.status == ZGRID_OK)
            s_note_changed_ttl (self, &request);
        if (s_hold_removal (self, &request, &reply))
            continue;
        rehearsal_flush_removal (self);
        if (request.op != OP_UPDATE)
            s_repeat (self, &request);
        else if (reply.version)
            s_repeat_update (self, &request, &reply);
        else // It has changed nothing
            continue;
        //  SPOP is repeated as SREM, whose reply does not list the members.
        bool is_spop = request.op == OP_UPDATE
                       && collection_command_of (request.value) == &collection_commands[COLLECTION_SPOP];
        size_t reply_bytes = (size_t) (replies.at - start) - (is_spop ? reply.value.bytes.size : 0);
        commit_size_add_reply (self->commit_size, request.key, reply_bytes);
        exec_value_set_cost (self->script->changes, self->cost + reply_bytes);
        self->cost = 0;
    }
    return !self->script->changes->records.failed;
}
