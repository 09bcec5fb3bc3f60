//  password_queue: see password_queue.h. A rank is worked out whenever it is needed, so that one wrong
//  password sends back all others that wait from its address.
//  SPDX-License-Identifier: MPL-2.0
#include "password_queue.h"

#include <assert.h>

enum { S_NO_FAILURE, S_ADDRESS_FAILED, S_CONNECTION_FAILED };

static bool
s_has_failed (const password_failure_t *failures, uint64_t hash, uint64_t now)
{
    const password_failure_t *failure = &failures[hash % PASSWORD_QUEUE_FAILURES];
    return failure->hash == hash && now < failure->until;
}

static void
s_remember (password_failure_t *failures, uint64_t hash, uint64_t now)
{
    failures[hash % PASSWORD_QUEUE_FAILURES] = (password_failure_t) { hash, now + PASSWORD_QUEUE_MEMORY_MS };
}

static unsigned
s_rank (const password_queue_t *self, password_source_t source, uint64_t now)
{
    return s_has_failed (self->connections, source.connection, now) ? S_CONNECTION_FAILED
           : s_has_failed (self->addresses, source.address, now)    ? S_ADDRESS_FAILED
                                                                    : S_NO_FAILURE;
}

uint32_t
password_queue_add (password_queue_t *self, password_source_t source, uint64_t now)
{
    unsigned rank = s_rank (self, source, now), of_rank = 0, of_address = 0;
    uint32_t free = PASSWORD_QUEUE_NONE;
    for (uint32_t at = 0; at < PASSWORD_QUEUE_PLACES; at++) {
        if (!self->places[at].number)
            free = at;
        else if (s_rank (self, self->places[at].source, now) == rank) {
            of_rank++;
            of_address += self->places[at].source.address == source.address;
        }
    }
    if (free == PASSWORD_QUEUE_NONE || of_rank >= PASSWORD_QUEUE_OF_RANK
        || of_address >= PASSWORD_QUEUE_OF_ADDRESS)
        return PASSWORD_QUEUE_NONE;
    self->places[free].source = source;
    self->places[free].number = ++self->last_number;
    return free;
}

uint32_t
password_queue_begin (password_queue_t *self, uint64_t now)
{
    uint32_t oldest[PASSWORD_QUEUE_RANKS] = { PASSWORD_QUEUE_NONE, PASSWORD_QUEUE_NONE, PASSWORD_QUEUE_NONE };
    if (self->checking)
        return PASSWORD_QUEUE_NONE;
    for (uint32_t at = 0; at < PASSWORD_QUEUE_PLACES; at++) {
        if (!self->places[at].number)
            continue;
        uint32_t *first = &oldest[s_rank (self, self->places[at].source, now)];
        if (*first == PASSWORD_QUEUE_NONE || self->places[at].number < self->places[*first].number)
            *first = at;
    }
    //  A user who has mistyped must not wait for ever behind a guesser who connects anew for each guess
    bool overdue = self->passed >= PASSWORD_QUEUE_PASSED
                   && oldest[S_CONNECTION_FAILED] != PASSWORD_QUEUE_NONE;
    if (oldest[S_NO_FAILURE] != PASSWORD_QUEUE_NONE)
        self->checked = oldest[S_NO_FAILURE];
    else if (oldest[S_ADDRESS_FAILED] != PASSWORD_QUEUE_NONE && !overdue) {
        self->checked = oldest[S_ADDRESS_FAILED];
        self->passed += oldest[S_CONNECTION_FAILED] != PASSWORD_QUEUE_NONE;
    } else {
        self->checked = oldest[S_CONNECTION_FAILED];
        self->passed = 0;
    }
    self->checking = self->checked != PASSWORD_QUEUE_NONE;
    return self->checked;
}

uint32_t
password_queue_end (password_queue_t *self, bool good, uint64_t now)
{
    assert (self->checking);
    if (!good) {
        s_remember (self->addresses, self->places[self->checked].source.address, now);
        s_remember (self->connections, self->places[self->checked].source.connection, now);
    }
    self->places[self->checked].number = 0;
    self->checking = false;
    return self->checked;
}
