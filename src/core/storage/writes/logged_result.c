//  logged_result: see logged_result.h.
//  SPDX-License-Identifier: MPL-2.0
#include "logged_result.h"

#include "data/partition/intent.h"
#include "data/partition/log_entry.h"
#include "data/partition/result_template.h"
#include "protocol/status.h"
#include "storage/feeds/snapshot_reader.h"

#define S_VALUE_MIN 1024 // Smaller values are not worth a lookup on each replica

typedef struct {
    buf_t encoded;
    bytes_t rest; // The part of the result that is not encoded yet
} s_template_t;

//  Replaces the value in a reply with a reference to the request's key.
static void
s_refer (s_template_t *self, const request_t *request, const reply_t *reply)
{
    bytes_t value = reply->value.bytes;
    size_t before = (size_t) (value.data - self->rest.data);
    result_template_add_bytes (&self->encoded, bytes_of (self->rest.data, before));
    result_template_add_value (&self->encoded, request->map, request->key, value);
    self->rest = bytes_after (self->rest, before + value.size);
}

static bool
s_shows_large_value (const request_t *request, const reply_t *reply)
{
    return reply->value.kind == VALUE_BYTES && reply->value.bytes.size >= S_VALUE_MIN
           && (op_has_trait (request->op, TRAIT_SHOWS) || request->op == OP_PUT);
}

bool
logged_result_may_overwrite (unsigned op)
{
    return op_info (op)->writes && !op_has_trait (op, TRAIT_EXPIRES) && op != OP_PERSIST;
}

//  True if one of the first `count` records may have given this record's key a value that no replica has.
static bool
s_follows_write (mp_reader_t records, uint32_t count, const request_t *record)
{
    request_t earlier;
    while (count-- && wire_next_request (&records, &earlier) == WIRE_RECORD)
        if (op_has_trait (earlier.op, TRAIT_COPIES)
            || (logged_result_may_overwrite (earlier.op) && bytes_equal (earlier.key, record->key)))
            return true;
    return false;
}

static void
s_refer_in_records (s_template_t *self, const intent_list_t *list, mp_reader_t *replies)
{
    mp_reader_t records = mp_of (list->bytes);
    request_t record;
    reply_t inner;
    for (uint32_t at = 0; wire_next_request (&records, &record) == WIRE_RECORD
                          && wire_next_reply (replies, &inner) == WIRE_RECORD;
         at++)
        if (s_shows_large_value (&record, &inner) && !s_follows_write (mp_of (list->bytes), at, &record))
            s_refer (self, &record, &inner);
}

//  The replies to a preparation may be followed by those of a trial of its intent.
static void
s_refer_in_exec (s_template_t *self, const request_t *exec, const reply_t *reply)
{
    mp_reader_t reader = mp_of (exec->value.bytes), replies = mp_of (reply->value.bytes);
    intent_list_t records;
    uint32_t count;
    if (!mp_array (&reader, &count) || !mp_skip (&reader) || !intent_read_list (&reader, &records)
        || !mp_array (&replies, &count))
        return;
    s_refer_in_records (self, &records, &replies);
    request_t first;
    intent_t intent;
    reader = mp_of (records.bytes);
    if (wire_next_request (&reader, &first) == WIRE_RECORD && intent_of_preparation (&first, &intent))
        s_refer_in_records (self, &intent.records, &replies);
}

//  A snapshot leaves out the entries that change while it runs, but its sessions come later and bring their
//  results along. Once they have been read, the log can still overtake the last entries on their way.
static bool
s_learner_may_miss (const partition_t *part)
{
    const snapshot_reader_t *reader = part->primary.snapshot;
    return reader
           && (reader->stage == SNAPSHOT_READER_AT_SESSIONS || reader->stage == SNAPSHOT_READER_AT_LAST);
}

//  A template without references still tells the replicas that the result holds no popped element.
static void
s_encode (const op_context_t *call, s_template_t *self)
{
    mp_reader_t reader = mp_of (self->rest);
    reply_t reply;
    result_template_begin (&self->encoded);
    //  On a full disk, a few old values would use up the reserve that all deletions depend on.
    bool may_refer = !s_learner_may_miss (call->partition) || call->storage->logs.halt == HALT_FULL;
    if (may_refer && wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        if (call->request->op == OP_EXEC && reply.value.kind == VALUE_TREE)
            s_refer_in_exec (self, call->request, &reply);
        else if (s_shows_large_value (call->request, &reply))
            s_refer (self, call->request, &reply);
    }
    result_template_add_bytes (&self->encoded, self->rest);
}

void
logged_result_add (op_context_t *call, bytes_t result)
{
    oplog_t *log = &call->partition->log;
    s_template_t logged = { BUF_INIT, result };
    uint8_t room[SESSION_RESULT_INLINE];
    //  A failed condition or a transaction that has overwritten nothing leaves the values to be read again.
    if (call->status != ZGRID_OK)
        result = dedup_status_only (call->request->id, call->status, room);
    else if (call->request->op == OP_EXEC && !call->has_overwritten)
        result = bytes_of (NULL, 0);
    else {
        s_encode (call, &logged);
        size_t size = logged.encoded.size;
        if (!logged.encoded.failed && size <= result.size + LOGGED_RESULT_OVERHEAD
            && oplog_extend (log, LOG_ENTRY_SESSION_HEAD + size))
            result = buf_bytes (&logged.encoded);
    }
    log_entry_session (oplog_bytes (log), call->entry_at, &call->request_key, result);
    buf_clear (&logged.encoded);
}
