//  dedup: see dedup.h.
//  SPDX-License-Identifier: MPL-2.0
#include "dedup.h"

#include <stddef.h>

#include "base/mem.h"
#include "base/hash.h"

#define S_ROOM 4

typedef struct {
    uint64_t id;
    uint64_t seq;
    uint32_t size; // Of the result; 0: not stored
    union {
        uint8_t bytes[SESSION_RESULT_INLINE];
        uint8_t *block;
    } result;
} s_done_t;

struct session {
    lazy_t lazy; // To free it in the background. Must be first
    hash_link_t link;
    uint8_t id[SESSION_SIZE];
    uint64_t ack;
    uint32_t first, count, room; // done[first … first + count - 1], sorted by id
    size_t results;              // Bytes of all results
    size_t blocks;               // Bytes of those allocated separately
    s_done_t *done;
};

typedef struct session session_t;

static uint32_t
s_era (const uint8_t *id)
{
    return (uint32_t) id[0] << 24 | (uint32_t) id[1] << 16 | (uint32_t) id[2] << 8 | id[3];
}

static uint64_t
s_hash (const uint8_t *id)
{
    uint64_t halves[2];
    memcpy (halves, id, sizeof halves);
    return hash_mix (halves[0] ^ hash_mix (halves[1]));
}

static bytes_t
s_result (const s_done_t *done)
{
    return bytes_of (done->size > SESSION_RESULT_INLINE ? done->result.block : done->result.bytes,
                     done->size);
}

static void
s_free_result (dedup_t *self, session_t *session, s_done_t *done)
{
    session->results -= done->size;
    if (done->size > SESSION_RESULT_INLINE) {
        self->bytes -= done->size;
        session->blocks -= done->size;
        mem_free (done->result.block);
    }
    done->size = 0;
}

//  lazy_free.h
static bool
s_free_some (lazy_t *item, uint32_t *steps)
{
    session_t *session = (session_t *) item;
    for (; session->count && *steps; session->count--, lazy_spend (steps, 1)) {
        s_done_t *done = &session->done[session->first + session->count - 1];
        if (done->size > SESSION_RESULT_INLINE)
            mem_free (done->result.block);
    }
    if (session->count)
        return false;
    mem_free (session->done);
    mem_free (session);
    return true;
}

static void
s_forget (dedup_t *self, session_t *session)
{
    self->bytes -= sizeof (session_t) + session->room * sizeof (s_done_t) + session->blocks;
    lazy_queue_t now = { NULL, NULL };
    lazy_add (self->lazy ? self->lazy : &now, &session->lazy, s_free_some);
    lazy_finish (&now);
}

static session_t *
s_of (const hash_link_t *link)
{
    return link ? (session_t *) ((uintptr_t) link - offsetof (session_t, link)) : NULL;
}

//  A table to be freed with all its sessions.
typedef struct {
    lazy_t lazy;
    lazy_queue_t *queue;
    hash_table_t sessions;
} s_table_t;

static bool
s_free_table (lazy_t *item, uint32_t *steps)
{
    s_table_t *self = (s_table_t *) item;
    hash_table_t *sessions = &self->sessions;
    for (; sessions->room && *steps; lazy_spend (steps, 1)) {
        hash_link_t *link = sessions->buckets[--sessions->room];
        for (hash_link_t *next; link; link = next) {
            next = link->next;
            lazy_add (self->queue, &s_of (link)->lazy, s_free_some);
        }
    }
    if (sessions->room)
        return false;
    mem_free (sessions->buckets);
    mem_free (self);
    return true;
}

void
dedup_clear (dedup_t *self)
{
    lazy_queue_t *lazy = self->lazy;
    s_table_t *table = lazy && self->sessions.room ? mem_alloc (sizeof (s_table_t)) : NULL;
    if (table) {
        *table = (s_table_t) { .queue = lazy, .sessions = self->sessions };
        lazy_add (lazy, &table->lazy, s_free_table);
    } else {
        size_t place = 0;
        for (hash_link_t *link = hash_table_each (&self->sessions, &place, NULL), *next; link; link = next) {
            next = hash_table_each (&self->sessions, &place, link);
            s_forget (self, s_of (link));
        }
        hash_table_clear (&self->sessions, NULL);
    }
    *self = (dedup_t) { .lazy = lazy };
}

static session_t *
s_find (const dedup_t *self, const uint8_t *id)
{
    const hash_link_t *link = hash_table_find (&self->sessions, s_hash (id));
    while (link && memcmp (s_of (link)->id, id, SESSION_SIZE) != 0)
        link = hash_table_next (link);
    return s_of (link);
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
    if (s_era (request->session) < self->floor)
        return REQUEST_EXPIRED;
    session_t *session = s_find (self, request->session);
    if (!session)
        return self->sessions.count >= DEDUP_MAX ? REQUEST_CROWDED : REQUEST_NEW;
    uint32_t at = s_search (session, request->id);
    if (at < session->first + session->count && session->done[at].id == request->id) {
        done->seq = session->done[at].seq;
        done->result = s_result (&session->done[at]);
        return REQUEST_KNOWN;
    }
    if (request->id < session->ack)
        return REQUEST_STALE;
    if (session->count < SESSION_WINDOW)
        return REQUEST_NEW;
    uint32_t acknowledged = s_search (session, request->ack) - session->first;
    return session->count - acknowledged >= SESSION_WINDOW ? REQUEST_FULL : REQUEST_NEW;
}

static session_t *
s_make (dedup_t *self, const uint8_t *id)
{
    session_t *session = s_find (self, id);
    if (session)
        return session;
    uint32_t room = self->sessions.room;
    session = hash_table_reserve (&self->sessions) ? mem_alloc_zero (1, sizeof (session_t)) : NULL;
    self->shuffles += self->sessions.room != room;
    if (!session)
        return NULL;
    memcpy (session->id, id, SESSION_SIZE);
    session->link.hash = s_hash (id);
    hash_table_add (&self->sessions, &session->link);
    self->bytes += sizeof (session_t);
    return session;
}

static bool
s_grow_done (dedup_t *self, session_t *session)
{
    if (session->first + session->count < session->room)
        return true;
    if (session->first > session->room / 2) {
        memmove (session->done, session->done + session->first, session->count * sizeof (s_done_t));
        session->first = 0;
        return true;
    }
    uint32_t room = session->room ? session->room * 2 : S_ROOM;
    s_done_t *done = mem_resize (session->done, room * sizeof (s_done_t));
    if (!done)
        return false;
    self->bytes += (room - session->room) * sizeof (s_done_t);
    session->done = done;
    session->room = room;
    return true;
}

bool
dedup_reserve (dedup_t *self, const request_key_t *request)
{
    session_t *session = s_make (self, request->session);
    return session && s_grow_done (self, session);
}

static void
s_acknowledge (dedup_t *self, session_t *session, uint64_t ack)
{
    if (ack <= session->ack)
        return;
    session->ack = ack;
    while (session->count && session->done[session->first].id < ack) {
        s_free_result (self, session, &session->done[session->first]);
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

static void
s_keep_result (dedup_t *self, session_t *session, s_done_t *done, bytes_t result, bool whole)
{
    done->size = 0;
    if (!s_is_within_limits (session->results, result.size)
        && !(whole && session->results + result.size <= SESSION_WHOLE_MAX))
        return;
    uint8_t *to = done->result.bytes;
    if (result.size > SESSION_RESULT_INLINE) {
        to = mem_alloc (result.size);
        if (!to)
            return;
        done->result.block = to;
        self->bytes += result.size;
        session->blocks += result.size;
    }
    if (result.size)
        memcpy (to, result.data, result.size);
    done->size = (uint32_t) result.size;
    session->results += result.size;
}

static bool
s_record (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result, bool whole)
{
    if (s_era (request->session) < self->floor)
        return true;
    session_t *session = s_make (self, request->session);
    if (!session || !s_grow_done (self, session))
        return false;
    s_acknowledge (self, session, request->ack);
    if (request->id < session->ack)
        return true;
    uint32_t at = s_search (session, request->id), end = session->first + session->count;
    if (at < end && session->done[at].id == request->id)
        return true;
    memmove (session->done + at + 1, session->done + at, (end - at) * sizeof (s_done_t));
    session->done[at].id = request->id;
    session->done[at].seq = seq;
    session->count++;
    s_keep_result (self, session, &session->done[at], result, whole);
    return true;
}

bool
dedup_record (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result)
{
    return s_record (self, request, seq, result, false);
}

bool
dedup_record_whole (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result)
{
    return s_record (self, request, seq, result, true);
}

void
dedup_raise_floor (dedup_t *self, uint32_t era)
{
    if (era <= self->floor)
        return;
    self->floor = era;
    size_t place = 0;
    for (hash_link_t *link = hash_table_each (&self->sessions, &place, NULL), *next; link; link = next) {
        next = hash_table_each (&self->sessions, &place, link);
        if (s_era (s_of (link)->id) < era) {
            hash_table_remove (&self->sessions, link);
            s_forget (self, s_of (link));
        }
    }
}

//  ------------------------------------------------------------------------------------------------
//  Format for other copies: floor u32, then for each session: session 16, ack u64, count u32, (id u64, seq
//  u64, size u32, result)…

static void
s_encode (const session_t *session, buf_t *out)
{
    buf_add (out, session->id, SESSION_SIZE);
    buf_add (out, &session->ack, sizeof session->ack);
    buf_add (out, &session->count, sizeof session->count);
    size_t results = 0;
    for (uint32_t at = 0; at < session->count; at++) {
        const s_done_t *done = &session->done[session->first + at];
        uint32_t size = s_is_within_limits (results, done->size) ? done->size : 0;
        results += size;
        buf_add (out, &done->id, sizeof done->id);
        buf_add (out, &done->seq, sizeof done->seq);
        buf_add (out, &size, sizeof size);
        buf_add (out, s_result (done).data, size);
    }
}

uint32_t
dedup_encode (const dedup_t *self, uint32_t from, uint32_t to, size_t most, buf_t *out)
{
    const hash_table_t *sessions = &self->sessions;
    size_t begin = out->size;
    uint32_t end = to && to < sessions->room ? to : sessions->room;
    buf_add (out, &self->floor, sizeof self->floor);
    for (uint32_t place = from; place < end; place++) {
        if (sessions->buckets[place] && out->size - begin >= most)
            return place;
        for (const hash_link_t *link = sessions->buckets[place]; link; link = link->next)
            s_encode (s_of (link), out);
    }
    return end < sessions->room ? end : 0;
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
        if (s_era (request.session) >= self->floor) {
            session_t *session = s_make (self, request.session);
            if (!session)
                return false;
            s_acknowledge (self, session, ack);
        }
        while (count--) {
            uint64_t seq;
            uint32_t size;
            if (!bytes_take (&encoded, &request.id, 8) || !bytes_take (&encoded, &seq, 8)
                || !bytes_take (&encoded, &size, 4) || size > encoded.size)
                return false;
            if (!dedup_record (self, &request, seq, bytes_of (encoded.data, size)))
                return false;
            encoded = bytes_of (encoded.data + size, encoded.size - size);
        }
    }
    return true;
}

uint64_t
dedup_digest (const dedup_t *self)
{
    uint64_t sum = self->floor;
    size_t place = 0;
    const hash_link_t *link = NULL;
    while ((link = hash_table_each (&self->sessions, &place, link)) != NULL) {
        const session_t *session = s_of (link);
        //  A session without requests (reserved only) does not count as content
        if (session->count == 0 && session->ack == 0)
            continue;
        uint64_t own = s_hash (session->id) ^ hash_mix (session->ack);
        for (uint32_t at = 0; at < session->count; at++) {
            const s_done_t *done = &session->done[session->first + at];
            own += hash_mix (done->id * 3 + hash_mix (done->seq));
        }
        sum += hash_mix (own);
    }
    return sum;
}
