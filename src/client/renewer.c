//  renewer: see renewer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "renewer.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/mem.h"
#include "host/threads.h"
#include "side_client.h"

#define S_SLEEP_MAX_MS 1000 // poll does not count the time during which the machine is suspended

//  Returns when the next delivery needs attention.
static uint64_t
s_advance_deliveries (renewer_t *self)
{
    uint64_t next = TIME_NEVER;
    for (zgrid_delivery_t *delivery = LIST_FIRST (&self->deliveries), *following; delivery;
         delivery = following) {
        following = LIST_NEXT (delivery, place);
        uint64_t due = delivery_steps_advance (delivery, self->client);
        next = MIN (next, due);
        if (!delivery->retired)
            continue;
        LIST_REMOVE (delivery, place);
        self->delivery_count--;
        if (delivery->destroyed)
            delivery_steps_free (delivery);
        pthread_cond_broadcast (&self->changed);
    }
    return next;
}

//  Advances everything, and returns the milliseconds until something needs attention, or -1.
static int
s_advance (renewer_t *self)
{
    uint64_t next = s_advance_deliveries (self);
    uint64_t presence_due = self->presences.count ? self->advance_presences (self) : TIME_NEVER;
    next = MIN (next, presence_due);
    for (zgrid_lock_t *lock = LIST_FIRST (&self->locks), *following; lock; lock = following) {
        following = LIST_NEXT (lock, place);
        int status = lock->status;
        uint64_t due = lock_steps_advance (lock, self->client);
        if (lock->status != status)
            renewer_announce (self);
        next = due < next ? due : next;
        if (lock->step != LOCK_STEP_FINISHED)
            continue;
        LIST_REMOVE (lock, place);
        self->lock_count--;
        if (lock->destroyed)
            lock_steps_free (lock);
        renewer_announce (self);
    }
    if (next == TIME_NEVER)
        return -1;
    uint64_t now = background_clock (), left = next > now ? next - now : 0;
    return left < S_SLEEP_MAX_MS ? (int) left : S_SLEEP_MAX_MS;
}

static void *
s_run (void *arg)
{
    renewer_t *self = arg;
    threads_set_name ("renewer");
    for (;;) {
        eventfd_t ignored;
        (void) eventfd_read (self->wake.number, &ignored);
        side_client_process_both (self->client);
        pthread_mutex_lock (&self->mutex);
        int wait_ms = s_advance (self);
        bool done = self->stopping && self->lock_count == 0 && self->delivery_count == 0
                    && self->presences.count == 0;
        pthread_mutex_unlock (&self->mutex);
        if (done)
            return NULL;
        int client_ms = side_client_timeout_of_both (self->client);
        if (client_ms >= 0 && (wait_ms < 0 || client_ms < wait_ms))
            wait_ms = client_ms;
        struct pollfd items[] = { { self->wake.number, POLLIN, 0 },
                                  { zgrid_client_fd (self->client), POLLIN, 0 } };
        (void) poll (items, 2, wait_ms);
    }
}

static void
s_free (renewer_t *self)
{
    pthread_cond_destroy (&self->changed);
    pthread_mutex_destroy (&self->mutex);
    descriptor_close (&self->event);
    mem_free (self->presences.timers);
    mem_free (self);
}

void
renewer_wake (renewer_t *self)
{
    if (!self->stopping)
        (void) eventfd_write (self->wake.number, 1);
}

int
renewer_fd (renewer_t *self)
{
    pthread_mutex_lock (&self->mutex);
    if (self->event.number < 0)
        (void) descriptor_open_event (&self->event);
    int number = self->event.number;
    pthread_mutex_unlock (&self->mutex);
    return number;
}

void
renewer_announce (renewer_t *self)
{
    if (self->event.number >= 0)
        (void) eventfd_write (self->event.number, 1);
    pthread_cond_broadcast (&self->changed);
}

bool
renewer_is_over (const renewer_t *self, uint64_t until)
{
    return wait_clock () >= until || (self->interruptible && czmq_interrupted ());
}

void
renewer_sleep (renewer_t *self, uint64_t until)
{
    uint64_t end = MIN (until, wait_clock () + (self->interruptible ? CZMQ_INTERRUPT_MS : 1000));
    struct timespec time = { (time_t) (end / 1000), (long) (end % 1000) * 1000000 };
    (void) pthread_cond_timedwait (&self->changed, &self->mutex, &time);
}

void
renewer_unlock_and_release (renewer_t *self)
{
    bool last = --self->references == 0;
    pthread_mutex_unlock (&self->mutex);
    if (last)
        s_free (self);
}

//  Releases all locks and jobs, and ends the thread. A forked child has no such thread and may find the mutex
//  locked forever, so it leaves the parent's renewer alone.
static void
s_stop (renewer_t *self)
{
    if (self->forks != descriptor_forks ())
        return;
    zgrid_lock_t *lock;
    pthread_mutex_lock (&self->mutex);
    LIST_FOREACH (lock, &self->locks, place) {
        lock_steps_check_lease (lock);
        lock->unwanted = true;
        lock_steps_end (lock, ZGRID_UNAVAILABLE, "the client was destroyed");
    }
    zgrid_delivery_t *delivery;
    LIST_FOREACH (delivery, &self->deliveries, place)
        delivery->unwanted = true;
    //  No timer moves in this loop, because those above it in the heap are already due.
    for (uint32_t at = 0; at < self->presences.count; at++)
        timer_heap_set (&self->presences, self->presences.timers[at], 0);
    renewer_wake (self);
    self->stopping = true;
    pthread_mutex_unlock (&self->mutex);
    pthread_join (self->thread, NULL);
    zgrid_client_destroy (&self->client);
    descriptor_close (&self->wake);
    pthread_mutex_lock (&self->mutex);
    renewer_unlock_and_release (self);
}

renewer_t *
renewer_of (zgrid_client_t *client)
{
    if (client->renewer && client->renewer->forks == descriptor_forks ())
        return client->renewer;
    renewer_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    pthread_condattr_t monotonic;
    pthread_condattr_init (&monotonic);
    pthread_condattr_setclock (&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init (&self->changed, &monotonic);
    pthread_condattr_destroy (&monotonic);
    pthread_mutex_init (&self->mutex, NULL);
    self->references = 1;
    self->forks = descriptor_forks ();
    self->interruptible = client->interruptible;
    self->wake = self->event = DESCRIPTOR_CLOSED;
    self->client = client_clone (client);
    if (!self->client || zgrid_client_fd (self->client) < 0 || !descriptor_open_event (&self->wake)
        || threads_start (&self->thread, s_run, self) != 0) {
        zgrid_client_destroy (&self->client);
        descriptor_close (&self->wake);
        s_free (self);
        return NULL;
    }
    client->renewer = self;
    client->stop_renewer = s_stop;
    return self;
}
