//  contention: see contention.h.
//  SPDX-License-Identifier: MPL-2.0
#include "contention.h"

#include <zgrid_error.h>

#include "base/hash.h"
#include "data/collections/string_commands.h"

#define S_RECORDS_SEARCHED 32
#define S_NEW_STRING_MAX (128U << 10) // A SETBIT that creates its string logs all of it

static bool
s_has_bounded_effect (const request_t *record)
{
    options_t options;
    const char *why;
    if (!options_decode (record->options, &options, &why) || options.given & OPT_get)
        return false;
    if (record->op != OP_UPDATE)
        return record->op == OP_PUT || record->op == OP_DEL || record->op == OP_INCR || record->op == OP_DECR;
    const collection_command_t *command = collection_command_of (record->value);
    if (!command)
        return false;
    if (command->type == COLLECTION_STRING && string_command_size_after (record->value, 0) > S_NEW_STRING_MAX)
        return false;
    collection_command_id_t id = (collection_command_id_t) (command - collection_commands);
    return command->access & ACCESS_ADDS || id == COLLECTION_HDEL || id == COLLECTION_SREM
           || id == COLLECTION_ZREM;
}

bool
contention_may_join (const commit_request_t *request, bool is_tried)
{
    mp_reader_t reader = mp_of (request->records.bytes);
    bool may_join = !request->has_session && !request->slice_bytes && !request->parts;
    for (request_t record; may_join && wire_next_request (&reader, &record) == WIRE_RECORD;)
        may_join = is_tried ? op_has_trait (record.op, TRAIT_ENTRY) : s_has_bounded_effect (&record);
    return may_join;
}

static uint64_t
s_hash (const intent_condition_t *condition)
{
    return hash_seeded (hash_seeded (condition->version, condition->map), condition->key);
}

static bool
s_is_overwritten (const commit_request_t *request, const intent_condition_t *condition)
{
    mp_reader_t reader = mp_of (request->records.bytes);
    request_t record;
    for (unsigned at = 0; at < S_RECORDS_SEARCHED && wire_next_request (&reader, &record) == WIRE_RECORD;
         at++)
        if (record.op == OP_PUT && bytes_equal (record.key, condition->key)
            && bytes_equal (record.map, condition->map))
            return true;
    return false;
}

//  A version never returns, except 0. Only a brief transaction's OK proves that its records have succeeded.
contention_t
contention_of (const commit_request_t *request)
{
    contention_t self = { 0 };
    mp_reader_t reader = mp_of (request->conditions.bytes);
    intent_condition_t condition;
    uint32_t versioned = 0;
    for (unsigned at = 0; at < CONTENTION_CONDITIONS && intent_read_condition (&reader, &condition); at++) {
        versioned += condition.version != 0;
        if (request->brief && condition.version && s_is_overwritten (request, &condition))
            self.overwritten[at] = s_hash (&condition);
    }
    if (versioned && versioned == request->conditions.count)
        self.all = hash_bytes (request->conditions.bytes);
    return self;
}

bool
contention_is_stale (const contention_t *ended, unsigned status, const commit_request_t *waiting)
{
    if (waiting->conditions.count > CONTENTION_CONDITIONS)
        return false;
    if (status == ZGRID_MISMATCH)
        return ended->all && ended->all == hash_bytes (waiting->conditions.bytes);
    mp_reader_t reader = mp_of (waiting->conditions.bytes);
    for (intent_condition_t condition; status == ZGRID_OK && intent_read_condition (&reader, &condition);)
        for (unsigned at = 0; at < CONTENTION_CONDITIONS; at++)
            if (ended->overwritten[at] && ended->overwritten[at] == s_hash (&condition))
                return true;
    return false;
}

void
contention_remember (contention_losers_t *self, const contention_t *ended, unsigned status,
                     const commit_request_t *request)
{
    mp_reader_t reader = mp_of (request->conditions.bytes);
    intent_condition_t condition;
    for (unsigned at = 0; at < CONTENTION_CONDITIONS && intent_read_condition (&reader, &condition); at++) {
        uint64_t hash = s_hash (&condition);
        self->doubtful[hash % CONTENTION_LOSERS] = status == ZGRID_MISMATCH ? hash : 0;
        if (status == ZGRID_OK && ended->overwritten[at])
            self->stale[hash % CONTENTION_LOSERS] = hash;
    }
}

bool
contention_recall (const contention_losers_t *self, commit_request_t *request)
{
    mp_reader_t reader = mp_of (request->conditions.bytes);
    intent_condition_t condition;
    for (unsigned at = 0; at < CONTENTION_CONDITIONS && intent_read_condition (&reader, &condition); at++) {
        uint64_t hash = s_hash (&condition);
        //  Without a session a stale transaction sends nothing, and it must not end while it is submitted.
        if (self->stale[hash % CONTENTION_LOSERS] == hash && request->has_session)
            request->is_stale = true;
        else if (self->doubtful[hash % CONTENTION_LOSERS] == hash)
            request->mode = COMMIT_SCREEN;
    }
    return request->is_stale || request->mode == COMMIT_SCREEN;
}
