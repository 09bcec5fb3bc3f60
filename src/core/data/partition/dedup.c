//  dedup: see dedup.h.
//  SPDX-License-Identifier: MPL-2.0
#include "dedup.h"

#include "base/fault_rules.h"
#include "base/hash.h"
#include "base/mem.h"
#include "protocol/status.h"
#include "protocol/wire.h"
#include "session_table.h"

static bytes_t
s_result (const session_request_t *done)
{
    return bytes_of (done->size > SESSION_RESULT_INLINE ? done->result.block : done->result.bytes,
                     done->size);
}

//  Returns the index of the first table of this era or a later one.
static uint32_t
s_table_index (const dedup_t *self, uint32_t era)
{
    uint32_t low = 0, high = self->tables_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (self->tables[middle]->era < era)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static session_table_t *
s_find_table (const dedup_t *self, uint32_t era)
{
    uint32_t at = s_table_index (self, era);
    return at < self->tables_count && self->tables[at]->era == era ? self->tables[at] : NULL;
}

static session_table_t *
s_make_table (dedup_t *self, uint32_t era)
{
    session_table_t *table = s_find_table (self, era);
    if (table)
        return table;
    if (!mem_reserve (&self->tables, &self->tables_room, self->tables_count, sizeof (session_table_t *))
        || !(table = session_table_new (era)))
        return NULL;
    uint32_t at = s_table_index (self, era);
    memmove (self->tables + at + 1, self->tables + at,
             (self->tables_count - at) * sizeof (session_table_t *));
    self->tables[at] = table;
    self->tables_count++;
    self->bytes += table->bytes;
    return table;
}

static void
s_drop_oldest_tables (dedup_t *self, uint32_t count)
{
    for (uint32_t at = 0; at < count; at++) {
        self->count -= self->tables[at]->by_id.count;
        self->bytes -= self->tables[at]->bytes;
        session_table_discard (self->tables[at], self->lazy);
    }
    self->tables_count -= count;
    self->recent = NULL;
    if (count)
        memmove (self->tables, self->tables + count, self->tables_count * sizeof (session_table_t *));
}

void
dedup_clear (dedup_t *self)
{
    s_drop_oldest_tables (self, self->tables_count);
    mem_free (self->tables);
    self->tables = NULL;
    self->tables_room = self->floor = 0;
}

static inline bool
s_is_recent (const dedup_t *self, const uint8_t *id)
{
    return self->recent && memcmp (self->recent->id, id + SESSION_ERA_SIZE, sizeof self->recent->id) == 0
           && self->recent_table->era == dedup_era (id);
}

static const session_t *
s_find (const dedup_t *self, const uint8_t *id)
{
    if (s_is_recent (self, id))
        return self->recent;
    const session_table_t *table = s_find_table (self, dedup_era (id));
    return table ? session_table_find (table, id) : NULL;
}

bool
dedup_is_open (const dedup_t *self, const uint8_t session[SESSION_SIZE])
{
    const session_t *found = s_find (self, session);
    return found && found->ack != SESSION_ENDED;
}

//  Index of the first request with an id of at least `id`.
static uint32_t
s_search (const session_t *session, uint64_t id)
{
    uint32_t low = session->first, high = session->first + session->count;
    if (high > low && session->done[high - 1].id < id) // Ids usually grow
        return high;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (session->done[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

request_verdict_t
dedup_find (const dedup_t *self, const request_key_t *request, request_done_t *done)
{
    done->has_room = false;
    done->stored = 0;
    if (dedup_era (request->session) < self->floor)
        return REQUEST_EXPIRED;
    const session_t *session = s_find (self, request->session);
    if (!session)
        return REQUEST_NEW;
    if (session->ack == SESSION_ENDED)
        return LEFT_OUT (session_ended) ? REQUEST_NEW : REQUEST_EXPIRED;
    uint32_t at = s_search (session, request->id);
    if (at < session->first + session->count && session->done[at].id == request->id) {
        done->seq = session->done[at].seq;
        done->result = s_result (&session->done[at]);
        return REQUEST_KNOWN;
    }
    if (request->id < session->ack)
        return REQUEST_STALE;
    done->has_room = session->first + session->count < session_capacity (session->order);
    done->stored = session->results;
    if (session->count < SESSION_WINDOW)
        return REQUEST_NEW;
    uint32_t acknowledged = s_search (session, request->ack) - session->first;
    return session->count - acknowledged >= SESSION_WINDOW ? REQUEST_FULL : REQUEST_NEW;
}

dedup_backlog_t
dedup_backlog (const dedup_t *self, const request_key_t *request)
{
    const session_t *session = s_find (self, request->session);
    if (!session)
        return (dedup_backlog_t) { 0, false };
    uint32_t unacknowledged = s_search (session, request->ack);
    dedup_backlog_t backlog = { session->results, s_search (session, request->id) > unacknowledged };
    for (uint32_t at = session->first; at < unacknowledged; at++)
        backlog.bytes -= session->done[at].size;
    return backlog;
}

//  Makes room for more requests. Returns the session, which may have moved, or NULL if out of memory.
static session_t *
s_make_room (session_table_t *table, session_t *session, uint32_t more)
{
    uint32_t capacity = session_capacity (session->order);
    if (session->first + session->count + more <= capacity)
        return session;
    if (session->first <= capacity / 2 || session->count + more > capacity) {
        unsigned order = session->order + 1u;
        while (session_capacity (order) < session->count + more)
            order++;
        return session_table_resize (table, session, order);
    }
    memmove (session->done, session->done + session->first, session->count * sizeof (session_request_t));
    session->first = 0;
    return session;
}

//  Frees a result, unless it is stored inline.
static inline void
s_free_result (session_table_t *table, session_t *session, const session_request_t *done)
{
    session->results -= done->size;
    if (done->size > SESSION_RESULT_INLINE) {
        table->bytes -= done->size;
        table->result_bytes -= done->size;
        mem_free (done->result.block);
    }
}

static inline void
s_count_result (session_table_t *table, session_t *session, const session_request_t *done)
{
    session->results += done->size;
    if (done->size > SESSION_RESULT_INLINE) {
        table->bytes += done->size;
        table->result_bytes += done->size;
    }
}

static void
s_acknowledge (session_table_t *table, session_t *session, uint64_t ack)
{
    if (ack <= session->ack)
        return;
    session->ack = ack;
    while (session->count && (session->done[session->first].id < ack || ack == SESSION_ENDED)) {
        s_free_result (table, session, &session->done[session->first]);
        session->first++;
        session->count--;
    }
    if (session->count == 0)
        session->first = 0;
}

//  Inline results cost no memory, and a retry would take a dropped MISMATCH for a success.
static bool
s_is_within_limits (size_t others, size_t size)
{
    return size <= SESSION_RESULT_INLINE
           || (size <= SESSION_RESULT_MAX && others + size <= SESSION_RESULTS_MAX);
}

bool
dedup_has_room (const dedup_t *self, const request_key_t *request, size_t size)
{
    const session_t *session = s_find (self, request->session);
    return s_is_within_limits (session ? session->results : 0, size);
}

bool
dedup_spare_grow (dedup_spare_t *self, size_t size)
{
    uint8_t *block = mem_alloc (size);
    if (!block)
        return false;
    mem_free (self->block);
    *self = (dedup_spare_t) { block, size };
    return true;
}

void
dedup_spare_clear (dedup_spare_t *self)
{
    mem_free (self->block);
    *self = (dedup_spare_t) { NULL, 0 };
}

//  Returns NULL if out of memory. `spare` may be NULL.
static uint8_t *
s_allocate_result (size_t size, dedup_spare_t *spare)
{
    uint8_t *block = mem_alloc (size);
    if (!block && spare && spare->size >= size) {
        block = spare->block;
        *spare = (dedup_spare_t) { NULL, 0 };
    }
    return block;
}

//  Copies a result into `done`. Returns false if out of memory.
static bool
s_keep_result (session_request_t *done, bytes_t result, dedup_spare_t *spare)
{
    uint8_t *to = done->result.bytes;
    if (result.size > SESSION_RESULT_INLINE
        && !(to = done->result.block = s_allocate_result (result.size, spare)))
        return false;
    if (result.size)
        memcpy (to, result.data, result.size);
    done->size = (uint32_t) result.size;
    return true;
}

typedef enum { S_RESERVE, S_ACKNOWLEDGE, S_RECORD, S_RECORD_WHOLE } s_action_t;

typedef struct {
    uint64_t seq;
    bytes_t result;
    dedup_spare_t *spare; // With one, the request is recorded even if there is no memory for its result
} s_outcome_t;

//  Returns the session, which may have moved, or NULL if out of memory.
static session_t *
s_update_session (session_table_t *table, session_t *session, s_action_t action, const request_key_t *request,
                  s_outcome_t done)
{
    if (session->ack == SESSION_ENDED)
        return session;
    if (action == S_RESERVE)
        return s_make_room (table, session, 1);
    s_acknowledge (table, session, request->ack);
    if (session->ack == SESSION_ENDED) {
        session_t *smaller = session_table_resize (table, session, 0);
        return smaller ? smaller : session;
    }
    if (action == S_ACKNOWLEDGE || request->id < session->ack)
        return session;
    uint32_t at = s_search (session, request->id) - session->first;
    if (at < session->count && session->done[session->first + at].id == request->id)
        return session;
    if (!(session = s_make_room (table, session, 1)))
        return NULL;
    session_request_t added = { .id = request->id, .seq = done.seq };
    bool fits = s_is_within_limits (session->results, done.result.size)
                || (action == S_RECORD_WHOLE && session->results + done.result.size <= SESSION_TOTAL_MAX);
    if (fits && !s_keep_result (&added, done.result, done.spare) && !done.spare)
        return NULL;
    session_request_t *place = &session->done[session->first + at];
    if (at < session->count)
        memmove (place + 1, place, (session->count - at) * sizeof *place);
    *place = added;
    session->count++;
    s_count_result (table, session, &added);
    return session;
}

//  Every change of a session goes through here, which creates it if necessary and keeps the totals.
static bool
s_update (dedup_t *self, s_action_t action, const request_key_t *request, s_outcome_t done)
{
    uint32_t era = dedup_era (request->session);
    if (era < self->floor)
        return true;
    bool is_recent = s_is_recent (self, request->session);
    session_table_t *table = is_recent ? self->recent_table : s_make_table (self, era);
    if (!table)
        return false;
    size_t other_bytes = self->bytes - table->bytes;
    session_t *session = is_recent ? self->recent : session_table_find (table, request->session);
    if (!session && (session = session_table_add (table, request->session)))
        self->count++;
    self->recent = session ? s_update_session (table, session, action, request, done) : NULL;
    self->recent_table = table;
    self->bytes = other_bytes + table->bytes;
    return self->recent != NULL;
}

bool
dedup_reserve (dedup_t *self, const request_key_t *request)
{
    return s_update (self, S_RESERVE, request, (s_outcome_t) { 0 });
}

bool
dedup_reserve_many (dedup_t *self, const request_key_t *request, uint32_t count)
{
    if (!dedup_reserve (self, request))
        return false;
    if (!dedup_is_open (self, request->session))
        return true;
    session_table_t *table = s_find_table (self, dedup_era (request->session));
    size_t other_bytes = self->bytes - table->bytes;
    self->recent = s_make_room (table, session_table_find (table, request->session), count);
    self->recent_table = table;
    self->bytes = other_bytes + table->bytes;
    return self->recent != NULL;
}

_Static_assert(sizeof (request_key_t) == SESSION_SIZE + 16, "the log holds this structure as it is");

bool
dedup_record_commit (dedup_t *self, bytes_t outcome, uint64_t seq)
{
    request_key_t request;
    uint8_t room[128]; // The encoder asks for more room than this reply takes
    buf_t result = { .data = room, .room = sizeof room };
    memcpy (&request, outcome.data, sizeof request);
    wire_reply (&result, request.id, ZGRID_OK, value_int (ZGRID_OK), 0, NULL);
    return dedup_record (self, &request, seq, buf_bytes (&result));
}

bool
dedup_record (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result)
{
    return s_update (self, S_RECORD, request, (s_outcome_t) { .seq = seq, .result = result });
}

bool
dedup_record_whole (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result)
{
    return s_update (self, S_RECORD_WHOLE, request, (s_outcome_t) { .seq = seq, .result = result });
}

bool
dedup_record_with_spare (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result,
                         bool whole, dedup_spare_t *spare)
{
    bool is_recorded = s_update (self, whole ? S_RECORD_WHOLE : S_RECORD, request,
                                 (s_outcome_t) { seq, result, spare });
    if (spare->size
        > SESSION_RESULT_MAX) // Few results are this large, so the memory is not kept for the next
        dedup_spare_clear (spare);
    return is_recorded;
}

bytes_t
dedup_status_only (uint64_t id, unsigned status, uint8_t room[SESSION_RESULT_INLINE])
{
    buf_t result = { .data = room, .room = SESSION_RESULT_INLINE };
    wire_reply (&result, id, status, value_nil (), 0, &(meta_t) { .given = META_dropped });
    return buf_bytes (&result);
}

//  What stands in for a result that is not kept.
static bytes_t
s_substitute (const session_request_t *done, uint8_t room[SESSION_RESULT_INLINE])
{
    mp_reader_t reader = mp_of (s_result (done));
    reply_t reply;
    bool has_failed = wire_next_reply (&reader, &reply) == WIRE_RECORD && reply.status != ZGRID_OK;
    return has_failed ? dedup_status_only (done->id, reply.status, room) : bytes_of (NULL, 0);
}

//  Where a request is stored. `done` is NULL if it is not known.
typedef struct {
    session_table_t *table;
    session_t *session;
    session_request_t *done;
} s_place_t;

static s_place_t
s_locate (const dedup_t *self, const uint8_t session[SESSION_SIZE], uint64_t id)
{
    s_place_t place = { .table = s_find_table (self, dedup_era (session)) };
    if (!place.table || !(place.session = session_table_find (place.table, session)))
        return place;
    uint32_t at = s_search (place.session, id);
    if (at < place.session->first + place.session->count && place.session->done[at].id == id)
        place.done = &place.session->done[at];
    return place;
}

void
dedup_drop_result (dedup_t *self, const uint8_t session[SESSION_SIZE], uint64_t id)
{
    const s_place_t place = s_locate (self, session, id);
    if (!place.done || place.done->size <= SESSION_RESULT_INLINE)
        return;
    uint8_t room[SESSION_RESULT_INLINE];
    bytes_t substitute = s_substitute (place.done, room);
    s_free_result (place.table, place.session, place.done);
    self->bytes -= place.done->size;
    (void) s_keep_result (place.done, substitute, NULL); // It is stored inline
    s_count_result (place.table, place.session, place.done);
}

void
dedup_mark_old_value (dedup_t *self, const request_key_t *request)
{
    session_request_t *done = s_locate (self, request->session, request->id).done;
    if (done)
        done->is_old_value = true;
}

size_t
dedup_result_bytes (const dedup_t *self)
{
    size_t sum = 0;
    for (uint32_t at = 0; at < self->tables_count; at++)
        sum += self->tables[at]->result_bytes;
    return sum;
}

bool
dedup_has_older (const dedup_t *self, uint32_t era)
{
    return s_table_index (self, era) > 0;
}

void
dedup_raise_floor (dedup_t *self, uint32_t era)
{
    if (era <= self->floor)
        return;
    self->floor = era;
    s_drop_oldest_tables (self, s_table_index (self, era));
}

//  ------------------------------------------------------------------------------------------------
//  Format for other copies: floor u32, then for each session: session 16, ack u64, count u32, (id u64, seq
//  u64, size u32, result)…

typedef struct {
    uint32_t era;
    buf_t *out, *omitted;
} s_encoder_t;

static void
s_encode_request (uint64_t id, uint64_t seq, bytes_t result, buf_t *out)
{
    uint32_t size = (uint32_t) result.size;
    buf_add (out, &id, sizeof id);
    buf_add (out, &seq, sizeof seq);
    buf_add (out, &size, sizeof size);
    buf_add (out, result.data, size);
}

//  Returns false if the request is cut off.
static bool
s_decode_request (bytes_t *encoded, uint64_t *id, s_outcome_t *done)
{
    uint32_t size;
    if (!bytes_take (encoded, id, sizeof *id) || !bytes_take (encoded, &done->seq, sizeof done->seq)
        || !bytes_take (encoded, &size, sizeof size) || size > encoded->size)
        return false;
    done->result = bytes_of (encoded->data, size);
    *encoded = bytes_after (*encoded, size);
    return true;
}

static void
s_encode (void *arg, linear_link_t *link)
{
    const s_encoder_t *encoder = arg;
    const session_t *session = (const session_t *) link;
    uint32_t era = encoder->era;
    request_key_t request = { .session = { (uint8_t) (era >> 24), (uint8_t) (era >> 16), (uint8_t) (era >> 8),
                                           (uint8_t) era } };
    if (session->ack == SESSION_ENDED && LEFT_OUT (ended_sessions_move))
        return;
    memcpy (request.session + SESSION_ERA_SIZE, session->id, sizeof session->id);
    buf_add (encoder->out, request.session, SESSION_SIZE);
    buf_add (encoder->out, &session->ack, sizeof session->ack);
    buf_add (encoder->out, &session->count, sizeof session->count);
    size_t results = 0;
    for (uint32_t at = 0; at < session->count; at++) {
        const session_request_t *done = &session->done[session->first + at];
        bool fits = s_is_within_limits (results, done->size);
        results += fits ? done->size : 0;
        uint8_t room[SESSION_RESULT_INLINE];
        bytes_t result = fits               ? s_result (done)
                         : encoder->omitted ? bytes_of (NULL, 0)
                                            : s_substitute (done, room);
        s_encode_request (done->id, done->seq, result, encoder->out);
        request.id = done->id;
        if (!fits && encoder->omitted)
            buf_add (encoder->omitted, &request, sizeof request);
    }
}

//  A position has the era in its upper half, and the position in that era's table in its lower half.
uint64_t
dedup_encode (const dedup_t *self, uint64_t from, uint64_t to, size_t most, buf_t *out, buf_t *omitted)
{
    buf_add (out, &self->floor, sizeof self->floor);
    size_t begin = out->size;
    for (uint32_t at = s_table_index (self, (uint32_t) (from >> 32)); at < self->tables_count; at++) {
        const session_table_t *table = self->tables[at];
        uint64_t start = (uint64_t) table->era << 32;
        for (uint64_t position = from > start ? from - start : 0; position < LINEAR_TABLE_END;) {
            if ((to && start + position >= to) || out->size - begin >= most)
                return start + position;
            position = linear_table_visit (&table->by_id, position, LINEAR_TABLE_END, s_encode,
                                           &(s_encoder_t) { table->era, out, omitted });
        }
    }
    return 0;
}

bool
dedup_merge (dedup_t *self, bytes_t encoded)
{
    uint32_t floor;
    if (!bytes_take (&encoded, &floor, sizeof floor))
        return false;
    dedup_raise_floor (self, floor);
    while (encoded.size) {
        request_key_t request;
        uint64_t ack;
        uint32_t count;
        if (!bytes_take (&encoded, request.session, SESSION_SIZE) || !bytes_take (&encoded, &ack, sizeof ack)
            || !bytes_take (&encoded, &count, sizeof count))
            return false;
        request.ack = ack;
        if (!s_update (self, S_ACKNOWLEDGE, &request, (s_outcome_t) { 0 }))
            return false;
        while (count--) {
            s_outcome_t done = { 0 };
            if (!s_decode_request (&encoded, &request.id, &done)
                || !s_update (self, S_RECORD_WHOLE, &request, done))
                return false;
        }
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Format of the results that were left out: (session 16, id u64, seq u64, size u32, result)…

#define S_OLD_VALUE (UINT64_C (1) << 63) // Added to seq, which has only 63 bits

size_t
dedup_encode_results (const dedup_t *self, const request_key_t *requests, size_t count, size_t most,
                      buf_t *out)
{
    size_t begin = out->size, at = 0;
    for (; at < count && !out->failed; at++) {
        const session_request_t *done = s_locate (self, requests[at].session, requests[at].id).done;
        if (!done)
            continue;
        if (out->size > begin && out->size - begin + done->size > most)
            break;
        buf_add (out, requests[at].session, SESSION_SIZE);
        s_encode_request (done->id, done->seq | (done->is_old_value ? S_OLD_VALUE : 0), s_result (done), out);
    }
    return at;
}

static bool
s_decode_result (bytes_t *encoded, request_key_t *request, s_outcome_t *done)
{
    return bytes_take (encoded, request->session, SESSION_SIZE)
           && s_decode_request (encoded, &request->id, done);
}

bool
dedup_results_are_sound (bytes_t encoded)
{
    request_key_t request;
    s_outcome_t done;
    while (encoded.size)
        if (!s_decode_result (&encoded, &request, &done))
            return false;
    return true;
}

//  Returns false if out of memory.
static bool
s_add_result (dedup_t *self, request_key_t *request, s_outcome_t done, dedup_added_fn *added, void *arg)
{
    const s_place_t place = s_locate (self, request->session, request->id);
    session_request_t *known = place.done;
    if (!known || known->seq != (done.seq & ~S_OLD_VALUE) || known->size
        || place.session->results + done.result.size > SESSION_TOTAL_MAX)
        return true;
    if (!s_keep_result (known, done.result, NULL))
        return false;
    s_count_result (place.table, place.session, known);
    self->bytes += known->size > SESSION_RESULT_INLINE ? known->size : 0;
    known->is_old_value = done.seq & S_OLD_VALUE;
    request->ack = place.session->ack;
    if (added)
        added (arg, request, known->size, known->is_old_value);
    return true;
}

bool
dedup_merge_results (dedup_t *self, bytes_t encoded, dedup_added_fn *added, void *arg)
{
    request_key_t request;
    s_outcome_t done;
    while (s_decode_result (&encoded, &request, &done))
        if (!s_add_result (self, &request, done, added, arg))
            return false;
    return true;
}

//  ------------------------------------------------------------------------------------------------

static uint64_t
s_digest (uint32_t era, const session_t *session)
{
    //  A session without requests (reserved only) does not count as content
    if (session->count == 0 && session->ack == 0)
        return 0;
    uint64_t sum = hash_mix (bytes_load8 (session->id) + era)
                   ^ hash_mix (bytes_load8 (session->id + sizeof session->id - 8) ^ hash_mix (session->ack));
    for (uint32_t at = 0; at < session->count; at++) {
        const session_request_t *done = &session->done[session->first + at];
        sum += hash_mix (done->id * 3 + hash_mix (done->seq));
    }
    return hash_mix (sum);
}

uint64_t
dedup_digest (const dedup_t *self)
{
    uint64_t sum = self->floor;
    for (uint32_t at = 0; at < self->tables_count; at++) {
        const session_table_t *table = self->tables[at];
        for (uint32_t bucket = 0; bucket < table->by_id.used; bucket++)
            for (const linear_link_t *link = table->by_id.buckets[bucket]; link; link = link->next)
                sum += s_digest (table->era, (const session_t *) link);
    }
    return sum;
}
