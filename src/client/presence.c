//  presence: the program's side of kept entries and owned tables. The renewer's thread sends all their
//  requests.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/mem.h"
#include "presence_impl.h"
#include "renewer.h"

#define S_PRESENCES_MAX 65536u

struct zgrid_presence {
    heap_timer_t timer; // Must be first: a timer in the renewer's heap is a presence
    renewer_t *renewer;
    presence_steps_t steps;
    uint64_t announced; // The last revision of which the program was notified
    descriptor_t event;
    bool is_destroyed; // The program has left it to the thread to free it
};

static void
s_free (zgrid_presence_t *self)
{
    presence_steps_clear (&self->steps);
    descriptor_close (&self->event);
    mem_free (self);
}

static void
s_announce (zgrid_presence_t *self)
{
    if (self->announced == self->steps.revision)
        return;
    self->announced = self->steps.revision;
    if (self->event.number >= 0)
        (void) eventfd_write (self->event.number, 1);
    renewer_announce (self->renewer);
}

//  Returns true while the thread still runs it.
static bool
s_is_running (const zgrid_presence_t *self)
{
    return self->timer.place != 0;
}

//  Makes the thread look at it in its next turn. The caller holds the mutex.
static void
s_make_due (zgrid_presence_t *self)
{
    if (s_is_running (self))
        timer_heap_set (&self->renewer->presences, &self->timer, 0);
}

static void
s_on_reply (zgrid_future_t *future, void *arg)
{
    zgrid_presence_t *self = arg;
    (void) future;
    pthread_mutex_lock (&self->renewer->mutex);
    s_make_due (self);
    pthread_mutex_unlock (&self->renewer->mutex);
}

//  A finished future would call back at once and deadlock. It has already made the presence due.
static void
s_await_reply (zgrid_presence_t *self, zgrid_future_t *future)
{
    if (future && !zgrid_future_done (future))
        zgrid_future_then (future, s_on_reply, self);
}

static void
s_advance (zgrid_presence_t *self, uint64_t now)
{
    renewer_t *renewer = self->renewer;
    if (renewer->stopping)
        presence_steps_close (&self->steps);
    uint64_t due = presence_steps_advance (&self->steps, renewer->client, now);
    s_announce (self);
    if (self->steps.is_finished) {
        bool is_watched = self->event.number >= 0 || renewer->event.number >= 0;
        if (self->steps.work.has_succeeded && !self->steps.close_by && !is_watched)
            background_report (&self->steps.work);
        timer_heap_unset (&renewer->presences, &self->timer);
        if (self->is_destroyed)
            s_free (self);
        renewer_announce (renewer);
        return;
    }
    s_await_reply (self, self->steps.write.future);
    s_await_reply (self, self->steps.renewal.future);
    timer_heap_set (&renewer->presences, &self->timer, MAX (due, now + 1));
}

static uint64_t
s_advance_due (renewer_t *renewer)
{
    const timer_heap_t *heap = &renewer->presences;
    uint64_t now = background_clock ();
    //  Each timer only moves among those that the loop has already visited.
    if (learn_reconnect (renewer->client))
        for (uint32_t at = 0; at < heap->count; at++) {
            zgrid_presence_t *self = (zgrid_presence_t *) heap->timers[at];
            presence_steps_renew_now (&self->steps);
            s_make_due (self);
        }
    while (heap->count && heap->timers[0]->at <= now)
        s_advance ((zgrid_presence_t *) heap->timers[0], now);
    return heap->count ? heap->timers[0]->at : TIME_NEVER;
}

//  Takes the mutex. Returns false in a forked child, where the entry still belongs to the parent.
static bool
s_enter (zgrid_presence_t *self)
{
    if (self->renewer->forks != descriptor_forks ())
        return false;
    pthread_mutex_lock (&self->renewer->mutex);
    //  After the process was paused, the program may run before the renewer's thread does.
    presence_steps_check (&self->steps, background_clock ());
    s_announce (self);
    return true;
}

static int
s_leave (zgrid_presence_t *self, int result)
{
    pthread_mutex_unlock (&self->renewer->mutex);
    return result;
}

presence_steps_t *
presence_enter (zgrid_presence_t *self)
{
    return s_enter (self) ? &self->steps : NULL;
}

void
presence_leave (zgrid_presence_t *self, bool has_work)
{
    if (has_work) {
        s_make_due (self);
        renewer_wake (self->renewer);
    }
    pthread_mutex_unlock (&self->renewer->mutex);
}

//  Hands a presence to the thread. Returns ZGRID_OK, ZGRID_NOMEM, or ZGRID_BUSY if it has too many.
static int
s_submit (zgrid_presence_t *self)
{
    renewer_t *renewer = self->renewer;
    pthread_mutex_lock (&renewer->mutex);
    timer_heap_t *heap = &renewer->presences;
    int status = heap->count >= S_PRESENCES_MAX               ? ZGRID_BUSY
                 : timer_heap_reserve (heap, heap->count + 1) ? ZGRID_OK
                                                              : ZGRID_NOMEM;
    if (status == ZGRID_OK) {
        timer_heap_set (heap, &self->timer, 0);
        renewer->advance_presences = s_advance_due;
        renewer->references++;
        renewer_wake (renewer);
    }
    pthread_mutex_unlock (&renewer->mutex);
    return status;
}

int
presence_new (zgrid_presence_t **self_p, zgrid_client_t *client, const presence_spec_t *spec)
{
    bytes_t name = bytes_str (spec->map);
    const char *op = spec->has_rows ? "OWN" : "KEEP";
    *self_p = NULL;
    if (!client_claim (client) || client->closing)
        return client_fail (client, ZGRID_UNAVAILABLE, op, name, "the client is being destroyed");
    zgrid_presence_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return client_fail (client, ZGRID_NOMEM, op, name, NULL);
    self->event = DESCRIPTOR_CLOSED;
    int status = presence_steps_init (&self->steps, client, spec);
    if (status != ZGRID_OK)
        (void) client_fail (client, status, op, name, self->steps.work.why);
    else if (!(self->renewer = renewer_of (client)))
        status = client_fail (client, ZGRID_NOMEM, op, name, "out of memory, threads or file descriptors");
    else if ((status = s_submit (self)) != ZGRID_OK)
        (void) client_fail (client, status, op, name,
                            status == ZGRID_BUSY ? "a client can keep at most 65,536 entries" : NULL);
    if (status == ZGRID_OK)
        *self_p = self;
    else
        s_free (self);
    return status;
}

int
zgrid_presence_new (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    zgrid_bytes_t value, uint32_t ttl_ms)
{
    presence_spec_t spec = { .map = map, .keys = &key, .key_count = 1, .value = value, .ttl_ms = ttl_ms };
    return presence_new (self_p, client, &spec);
}

int
zgrid_presence_new_if_free (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map,
                            zgrid_bytes_t key, zgrid_bytes_t value, uint32_t ttl_ms)
{
    return zgrid_presence_claim (self_p, client, map, &key, 1, value, ttl_ms);
}

int
zgrid_presence_claim (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map,
                      const zgrid_bytes_t *keys, size_t count, zgrid_bytes_t value, uint32_t ttl_ms)
{
    presence_spec_t spec = { map, keys, count, value, ttl_ms, .if_free = true };
    return presence_new (self_p, client, &spec);
}

void
zgrid_presence_destroy (zgrid_presence_t **self_p)
{
    zgrid_presence_t *self = *self_p;
    *self_p = NULL;
    if (!self || !s_enter (self))
        return;
    renewer_t *renewer = self->renewer;
    table_rows_t rows = { .bytes = 0 }; // Freeing many rows must not hold up the renewals of others
    if (self->steps.rows)
        rows = kept_rows_detach_all (self->steps.rows);
    presence_steps_close (&self->steps);
    s_make_due (self);
    renewer_wake (renewer);
    for (uint64_t until = wait_clock () + PRESENCE_CLOSE_MS; s_is_running (self) && wait_clock () < until;)
        renewer_sleep (renewer, until);
    self->is_destroyed = true;
    if (!s_is_running (self))
        s_free (self);
    renewer_unlock_and_release (renewer);
    table_rows_clear (&rows);
}

int
zgrid_presence_state (zgrid_presence_t *self)
{
    eventfd_t ignored;
    if (!s_enter (self))
        return ZGRID_PRESENCE_CLOSED;
    if (self->event.number >= 0)
        (void) eventfd_read (self->event.number, &ignored);
    return s_leave (self, (int) self->steps.state);
}

int
zgrid_presence_wait (zgrid_presence_t *self, int timeout_ms)
{
    uint64_t until = wait_deadline (timeout_ms);
    if (!s_enter (self))
        return ZGRID_UNAVAILABLE;
    uint64_t change = self->steps.last_change;
    while (presence_steps_status (&self->steps, change) == ZGRID_TIMEOUT
           && !renewer_is_over (self->renewer, until)) {
        renewer_sleep (self->renewer, until);
        presence_steps_check (&self->steps, background_clock ());
    }
    return s_leave (self, presence_steps_status (&self->steps, change));
}

int
zgrid_presence_set (zgrid_presence_t *self, zgrid_bytes_t value)
{
    if (!s_enter (self))
        return ZGRID_UNAVAILABLE;
    int status = presence_steps_set (&self->steps, value);
    presence_leave (self, true);
    return status;
}

int
zgrid_presence_error (zgrid_presence_t *self, char *why, size_t size)
{
    if (s_enter (self))
        return s_leave (self, presence_steps_error (&self->steps, why, size));
    (void) snprintf (why, size, "the entry belongs to the parent process");
    return ZGRID_UNAVAILABLE;
}

int
zgrid_presence_fd (zgrid_presence_t *self)
{
    if (!s_enter (self))
        return -1;
    if (self->event.number < 0 && descriptor_open_event (&self->event) && self->announced)
        (void) eventfd_write (self->event.number, 1);
    return s_leave (self, self->event.number);
}

zgrid_fence_t
zgrid_presence_fence (zgrid_presence_t *self)
{
    bool has_entered = s_enter (self);
    zgrid_fence_t fence = { self->steps.map, presence_steps_key (&self->steps), self->steps.token };
    if (has_entered)
        presence_leave (self, false);
    return fence;
}

zgrid_bytes_t
zgrid_presence_key (zgrid_presence_t *self)
{
    return zgrid_presence_fence (self).key;
}

uint64_t
zgrid_presence_token (zgrid_presence_t *self)
{
    return zgrid_presence_fence (self).token;
}
