//  journal_crew: see journal_crew.h.
//
//  There are a few loads, each a buffer and a list of records for every storage. One is filled while the
//  threads empty the others.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_crew.h"

#include <pthread.h>

#include "base/mem.h"
#include "host/threads.h"

#define S_LOADS 4
#define S_AHEAD 12 // Records for which memory is fetched in advance

typedef struct {
    journal_record_t record;
    restore_clock_t clock;
} s_item_t;

typedef struct {
    journal_crew_t *crew;
    storage_t *storage;
    buf_t items[S_LOADS]; // s_item_t
    uint64_t done;        // Loads
    pthread_t thread;
    bool started, failed;
} s_hand_t;

struct journal_crew {
    pthread_mutex_t gate;
    pthread_cond_t given_more, done_more;
    buf_t buffers[S_LOADS];
    uint64_t read[S_LOADS]; // Bytes of the folder up to the end of each load,
    uint64_t total;         // and of all of it
    uint64_t given;         // Loads; the next one is being filled
    bool ends;
    uint32_t count;
    s_hand_t hands[];
};

//  Empties a load.
static void
s_work (s_hand_t *hand, unsigned load)
{
    const s_item_t *items = (const s_item_t *) (const void *) hand->items[load].data;
    size_t count = hand->items[load].size / sizeof *items;
    storage_restore_progress (hand->storage, hand->crew->read[load], hand->crew->total);
    for (size_t at = 0; at < count; at++) {
        if (at + S_AHEAD < count)
            storage_restore_ahead (hand->storage, &items[at + S_AHEAD].record);
        if (!storage_restore (hand->storage, &items[at].record, &items[at].clock))
            hand->failed = true;
    }
    hand->failed = hand->failed || hand->items[load].failed;
    buf_reset (&hand->items[load]);
}

static void *
s_run (void *arg)
{
    s_hand_t *hand = arg;
    threads_set_name ("disk-io");
    journal_crew_t *crew = hand->crew;
    pthread_mutex_lock (&crew->gate);
    while (hand->done < crew->given || !crew->ends) {
        if (hand->done == crew->given) {
            pthread_cond_wait (&crew->given_more, &crew->gate);
            continue;
        }
        pthread_mutex_unlock (&crew->gate);
        s_work (hand, hand->done % S_LOADS);
        pthread_mutex_lock (&crew->gate);
        hand->done++;
        pthread_cond_signal (&crew->done_more);
    }
    pthread_mutex_unlock (&crew->gate);
    return NULL;
}

journal_crew_t *
journal_crew_new (storage_t *const *storages, uint32_t actors, uint64_t total)
{
    journal_crew_t *self = mem_alloc_zero (1, sizeof *self + actors * sizeof self->hands[0]);
    if (!self)
        return NULL;
    pthread_mutex_init (&self->gate, NULL);
    pthread_cond_init (&self->given_more, NULL);
    pthread_cond_init (&self->done_more, NULL);
    self->count = actors;
    self->total = total;
    for (uint32_t at = 0; at < actors; at++) {
        s_hand_t *hand = &self->hands[at];
        *hand = (s_hand_t) { .crew = self, .storage = storages[at] };
        hand->started = threads_start (&hand->thread, s_run, hand) == 0;
    }
    return self;
}

//  Waits until the threads have emptied so many loads.
static void
s_await (journal_crew_t *self, uint64_t loads)
{
    pthread_mutex_lock (&self->gate);
    for (uint32_t at = 0; at < self->count; at++)
        while (self->hands[at].done < loads)
            pthread_cond_wait (&self->done_more, &self->gate);
    pthread_mutex_unlock (&self->gate);
}

void
journal_crew_destroy (journal_crew_t **self_p)
{
    journal_crew_t *self = *self_p;
    if (!self)
        return;
    pthread_mutex_lock (&self->gate);
    self->ends = true;
    pthread_cond_broadcast (&self->given_more);
    pthread_mutex_unlock (&self->gate);
    for (uint32_t at = 0; at < self->count; at++) {
        s_hand_t *hand = &self->hands[at];
        if (hand->started)
            pthread_join (hand->thread, NULL);
        for (unsigned load = 0; load < S_LOADS; load++)
            buf_clear (&hand->items[load]);
    }
    for (unsigned load = 0; load < S_LOADS; load++)
        buf_clear (&self->buffers[load]);
    pthread_cond_destroy (&self->done_more);
    pthread_cond_destroy (&self->given_more);
    pthread_mutex_destroy (&self->gate);
    mem_free (self);
    *self_p = NULL;
}

buf_t *
journal_crew_buffer (journal_crew_t *self)
{
    return &self->buffers[self->given % S_LOADS];
}

void
journal_crew_add (journal_crew_t *self, uint32_t actor, const journal_record_t *record,
                  const restore_clock_t *clock)
{
    s_item_t item = { *record, *clock };
    buf_add (&self->hands[actor].items[self->given % S_LOADS], &item, sizeof item);
}

void
journal_crew_go (journal_crew_t *self, uint64_t read)
{
    self->read[self->given % S_LOADS] = read;
    for (uint32_t at = 0; at < self->count; at++)
        if (!self->hands[at].started)
            s_work (&self->hands[at], self->given % S_LOADS);
    pthread_mutex_lock (&self->gate);
    self->given++;
    for (uint32_t at = 0; at < self->count; at++)
        if (!self->hands[at].started)
            self->hands[at].done = self->given;
    pthread_cond_broadcast (&self->given_more);
    pthread_mutex_unlock (&self->gate);
    if (self->given >= S_LOADS)
        s_await (self, self->given - S_LOADS + 1);
    buf_reset (journal_crew_buffer (self));
}

void
journal_crew_empty (journal_crew_t *self)
{
    s_await (self, self->given);
    for (unsigned load = 0; load < S_LOADS; load++)
        buf_clear (&self->buffers[load]);
}

bool
journal_crew_done (journal_crew_t *self)
{
    bool failed = false;
    s_await (self, self->given);
    for (uint32_t at = 0; at < self->count; at++)
        failed = failed || self->hands[at].failed;
    return !failed;
}
