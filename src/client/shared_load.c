//  shared_load: see shared_load.h.
//  SPDX-License-Identifier: MPL-2.0
#include "shared_load.h"

#include <pthread.h>

#include "base/mem.h"

struct shared_load {
    LIST_ENTRY (shared_load) place;
    buf_t name;
    pthread_cond_t changed;
    size_t references;
    unsigned forks;
    bool finished;
    int failure;
};

//  Each load occupies a thread, which limits the length of the list.
static LIST_HEAD (, shared_load) s_loads;
static pthread_mutex_t s_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t s_once = PTHREAD_ONCE_INIT;

//  A child has none of the threads that were loading or holding the mutex.
static void
s_reset_in_child (void)
{
    pthread_mutex_init (&s_mutex, NULL);
    LIST_INIT (&s_loads);
}

static void
s_watch_forks (void)
{
    (void) pthread_atfork (NULL, NULL, s_reset_in_child);
}

//  Takes over the name.
static shared_load_t *
s_add (buf_t *name)
{
    shared_load_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    pthread_condattr_t monotonic;
    pthread_condattr_init (&monotonic);
    pthread_condattr_setclock (&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init (&self->changed, &monotonic);
    pthread_condattr_destroy (&monotonic);
    self->forks = descriptor_forks ();
    self->name = *name;
    *name = (buf_t) BUF_INIT;
    LIST_INSERT_HEAD (&s_loads, self, place);
    return self;
}

shared_load_t *
shared_load_join (const zgrid_client_t *client, bytes_t map, bytes_t key, bool *is_first)
{
    buf_t name = BUF_INIT;
    wire_add_bytes (&name, client->cluster.size ? bytes_of (client->cluster.data, client->cluster.size)
                                                : bytes_str (client->connections[0]->endpoint));
    wire_add_bytes (&name, map);
    wire_add_bytes (&name, key);
    pthread_once (&s_once, s_watch_forks);
    pthread_mutex_lock (&s_mutex);
    shared_load_t *self = LIST_FIRST (&s_loads);
    while (self && !bytes_equal (buf_bytes (&self->name), buf_bytes (&name)))
        self = LIST_NEXT (self, place);
    *is_first = !self;
    if (!self && !name.failed)
        self = s_add (&name);
    if (self)
        self->references++;
    pthread_mutex_unlock (&s_mutex);
    buf_clear (&name);
    return self;
}

void
shared_load_finish (shared_load_t *self, int failure)
{
    if (self->forks != descriptor_forks ())
        return;
    pthread_mutex_lock (&s_mutex);
    LIST_REMOVE (self, place);
    self->finished = true;
    self->failure = failure;
    pthread_cond_broadcast (&self->changed);
    pthread_mutex_unlock (&s_mutex);
}

bool
shared_load_wait (shared_load_t *self, uint64_t until, int *failure)
{
    struct timespec time = { (time_t) (until / 1000), (long) (until % 1000) * 1000000 };
    pthread_mutex_lock (&s_mutex);
    while (!self->finished && wait_clock () < until)
        (void) pthread_cond_timedwait (&self->changed, &s_mutex, &time);
    bool finished = self->finished;
    *failure = self->failure;
    pthread_mutex_unlock (&s_mutex);
    return finished;
}

void
shared_load_leave (shared_load_t *self)
{
    pthread_mutex_lock (&s_mutex);
    bool last = --self->references == 0;
    pthread_mutex_unlock (&s_mutex);
    if (!last)
        return;
    pthread_cond_destroy (&self->changed);
    buf_clear (&self->name);
    mem_free (self);
}
