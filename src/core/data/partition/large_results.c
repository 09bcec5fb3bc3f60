//  large_results: see large_results.h.
//  SPDX-License-Identifier: MPL-2.0
#include "large_results.h"

#include <sys/queue.h>

#include "base/hash.h"
#include "base/mem.h"

typedef struct s_result {
    TAILQ_ENTRY (s_result) place;
    dedup_t *sessions;
    uint64_t id;
    size_t size;
    uint64_t shed_at;
} s_result_t;

typedef struct {
    linear_link_t link;
    uint8_t id[SESSION_SIZE];
    uint64_t bytes;
    uint64_t ack;                    // The highest one so far
    TAILQ_HEAD (, s_result) results; // In the order in which they were added. Never empty
} s_session_t;

static uint64_t
s_hash (const uint8_t id[SESSION_SIZE])
{
    return hash_mix (bytes_load8 (id + SESSION_SIZE - 8));
}

static uint64_t
s_hash_of (const linear_link_t *link)
{
    return s_hash (((const s_session_t *) link)->id);
}

static s_session_t *
s_find (const large_results_t *self, const uint8_t id[SESSION_SIZE])
{
    linear_link_t *link = linear_table_find (&self->by_session, s_hash (id));
    while (link && memcmp (((s_session_t *) link)->id, id, SESSION_SIZE) != 0)
        link = link->next;
    return (s_session_t *) link;
}

//  Returns NULL if out of memory.
static s_session_t *
s_find_or_add (large_results_t *self, const uint8_t id[SESSION_SIZE])
{
    s_session_t *session = s_find (self, id);
    if (session)
        return session;
    if (!linear_table_reserve (&self->by_session, s_hash_of)
        || !(session = mem_alloc_zero (1, sizeof *session)))
        return NULL;
    memcpy (session->id, id, SESSION_SIZE);
    TAILQ_INIT (&session->results);
    linear_table_add (&self->by_session, &session->link);
    return session;
}

bool
large_results_is_acknowledged (const large_results_t *self, const request_key_t *request)
{
    const s_session_t *session = s_find (self, request->session);
    return session && request->id < session->ack;
}

void
large_results_add (large_results_t *self, dedup_t *sessions, const request_key_t *request, size_t size,
                   uint64_t shed_at)
{
    if (request->ack == 0 || dedup_era (request->session) < self->floor
        || dedup_has_room (sessions, request, size))
        return;
    s_result_t *result = mem_alloc (sizeof *result);
    s_session_t *session = result ? s_find_or_add (self, request->session) : NULL;
    if (!session) {
        mem_free (result);
        return;
    }
    *result = (s_result_t) { .sessions = sessions, .id = request->id, .size = size, .shed_at = shed_at };
    TAILQ_INSERT_TAIL (&session->results, result, place);
    session->bytes += size;
    if (shed_at)
        dedup_mark_old_value (sessions, request);
    self->sheddable += shed_at ? size : 0;
    if (request->ack > session->ack)
        session->ack = request->ack;
}

//  The session is freed together with its last result.
static void
s_forget (large_results_t *self, s_session_t *session, s_result_t *result)
{
    TAILQ_REMOVE (&session->results, result, place);
    session->bytes -= result->size;
    self->sheddable -= result->shed_at ? result->size : 0;
    mem_free (result);
    if (!TAILQ_EMPTY (&session->results))
        return;
    linear_table_remove (&self->by_session, &session->link);
    mem_free (session);
}

void
large_results_acknowledge (large_results_t *self, const request_key_t *request)
{
    //  BYE ends a session in one partition, and says nothing about the others.
    s_session_t *session = request->ack == SESSION_ENDED ? NULL : s_find (self, request->session);
    if (!session)
        return;
    if (request->ack > session->ack)
        session->ack = request->ack;
    for (s_result_t *result = TAILQ_FIRST (&session->results), *next; result && result->id < session->ack;
         result = next) {
        next = TAILQ_NEXT (result, place);
        dedup_drop_result (result->sessions, session->id, result->id);
        s_forget (self, session, result);
    }
}

dedup_backlog_t
large_results_backlog (const large_results_t *self, const request_key_t *request)
{
    const s_session_t *session = s_find (self, request->session);
    if (!session)
        return (dedup_backlog_t) { 0, false };
    return (dedup_backlog_t) { session->bytes, TAILQ_FIRST (&session->results)->id < request->id };
}

typedef struct {
    large_results_t *self;
    uint64_t now; // 0: nothing is shed
} s_sweep_t;

static void
s_sweep_session (void *arg, linear_link_t *link)
{
    const s_sweep_t *sweep = arg;
    s_session_t *session = (s_session_t *) link;
    bool is_old = sweep->self->floor == UINT32_MAX || dedup_era (session->id) < sweep->self->floor;
    for (s_result_t *result = TAILQ_FIRST (&session->results), *next; result; result = next) {
        next = TAILQ_NEXT (result, place);
        bool is_due = result->shed_at && result->shed_at <= sweep->now;
        if (is_due)
            dedup_drop_result (result->sessions, session->id, result->id);
        if (is_due || is_old)
            s_forget (sweep->self, session, result);
    }
}

void
large_results_shed (large_results_t *self, uint64_t now)
{
    for (uint64_t position = 0; position < LINEAR_TABLE_END && !large_results_is_empty (self);)
        position = linear_table_visit (&self->by_session, position, LINEAR_TABLE_END, s_sweep_session,
                                       &(s_sweep_t) { self, now });
}

void
large_results_raise_floor (large_results_t *self, uint32_t era)
{
    if (era <= self->floor)
        return;
    self->floor = era;
    large_results_shed (self, 0);
}

void
large_results_clear (large_results_t *self)
{
    large_results_raise_floor (self, UINT32_MAX);
    linear_table_clear (&self->by_session);
    self->floor = 0;
}
