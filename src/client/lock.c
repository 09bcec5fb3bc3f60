//  lock: the program's side of renewing locks and elections. The renewer's thread sends all their requests.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/mem.h"
#include "renewer.h"

#define S_LOCK_LEASE_MS 30000u
#define S_ELECTION_LEASE_MS 10000u
#define S_LOCKS_MAX 4096u
#define S_RESTART_PAUSE_MS 1000u

//  Takes the mutex. Returns false in a forked child, where the lock still belongs to the parent.
static bool
s_enter (zgrid_lock_t *self)
{
    if (self->renewer->forks != descriptor_forks ())
        return false;
    pthread_mutex_lock (&self->renewer->mutex);
    //  After the process was paused, the program may run before the renewer's thread does
    lock_steps_check_lease (self);
    return true;
}

static void
s_leave (zgrid_lock_t *self)
{
    pthread_mutex_unlock (&self->renewer->mutex);
}

//  Waits while the lock has this status, and returns its status to the program.
static int
s_wait_while (zgrid_lock_t *self, int status, uint64_t until)
{
    while (self->status == status && !renewer_is_over (self->renewer, until)) {
        renewer_sleep (self->renewer, until);
        lock_steps_check_lease (self);
    }
    eventfd_t ignored;
    if (self->status == ZGRID_OK && self->seen_status != ZGRID_OK && self->event.number >= 0)
        (void) eventfd_read (self->event.number, &ignored);
    self->seen_status = self->status;
    return self->status;
}

int
zgrid_lock_wait (zgrid_lock_t *self, int timeout_ms)
{
    if (!s_enter (self))
        return ZGRID_UNAVAILABLE;
    //  A grant that the program has not seen yet is reported at once
    int status = s_wait_while (self, self->seen_status == ZGRID_TRYAGAIN ? ZGRID_TRYAGAIN : ZGRID_OK,
                               wait_deadline (timeout_ms));
    s_leave (self);
    return status;
}

int
zgrid_lock_status (zgrid_lock_t *self)
{
    return zgrid_lock_wait (self, 0);
}

int
zgrid_lock_fd (zgrid_lock_t *self)
{
    if (!s_enter (self))
        return -1;
    bool is_final = self->status != ZGRID_OK && self->status != ZGRID_TRYAGAIN;
    if (self->event.number < 0 && descriptor_open_event (&self->event)
        && (is_final || self->status != self->seen_status))
        (void) eventfd_write (self->event.number, 1);
    int number = self->event.number;
    s_leave (self);
    return number;
}

uint64_t
zgrid_lock_token (zgrid_lock_t *self)
{
    bool entered = s_enter (self);
    uint64_t token = self->was_held ? self->token : 0;
    if (entered)
        s_leave (self);
    return token;
}

zgrid_fence_t
zgrid_lock_fence (zgrid_lock_t *self)
{
    return (zgrid_fence_t) { self->map, { self->key.data, self->key.size }, zgrid_lock_token (self) };
}

uint32_t
zgrid_lock_remaining (zgrid_lock_t *self)
{
    if (!s_enter (self))
        return 0;
    uint64_t now = background_clock (), end = self->was_held ? self->renewed_at + self->lease_ms : 0;
    s_leave (self);
    return end > now ? (uint32_t) (end - now) : 0;
}

const char *
zgrid_lock_error (zgrid_lock_t *self)
{
    if (!s_enter (self))
        return "the lock belongs to the parent process";
    //  A final reason never changes, so it can be read without the mutex.
    const char *error = background_has_ended (&self->work) ? self->work.why : "";
    s_leave (self);
    return error;
}

static void
s_give_up (zgrid_lock_t *self)
{
    self->unwanted = true;
    lock_steps_end (self, ZGRID_NOSUCHLOCK, "the lock was released");
    if (self->step != LOCK_STEP_FINISHED)
        renewer_wake (self->renewer);
}

int
lock_release_until (zgrid_lock_t *self, uint64_t until, bool interruptible)
{
    if (!s_enter (self))
        return ZGRID_UNAVAILABLE;
    int status = self->status;
    s_give_up (self);
    if (status == ZGRID_OK || status == ZGRID_TRYAGAIN) {
        while (self->step != LOCK_STEP_FINISHED
               && !(interruptible ? renewer_is_over (self->renewer, until) : wait_clock () >= until))
            renewer_sleep (self->renewer, until);
        status = self->step == LOCK_STEP_FINISHED ? self->release_status : ZGRID_MAYBE;
    }
    s_leave (self);
    return status;
}

//  The thread's requests have deadlines, so this wait needs none.
int
zgrid_lock_release (zgrid_lock_t *self)
{
    return lock_release_until (self, TIME_NEVER, true);
}

void
zgrid_lock_destroy (zgrid_lock_t **self_p)
{
    zgrid_lock_t *self = *self_p;
    *self_p = NULL;
    if (!self || !s_enter (self))
        return;
    renewer_t *renewer = self->renewer;
    s_give_up (self);
    self->destroyed = true;
    if (self->step == LOCK_STEP_FINISHED)
        lock_steps_free (self);
    renewer_unlock_and_release (renewer);
}

//  ------------------------------------------------------------------------------------------------
//  Acquiring

static char *
s_default_identity (void)
{
    char host[256] = "", text[300];
    (void) gethostname (host, sizeof host - 1);
    (void) snprintf (text, sizeof text, "%s:%ld", host, (long) getpid ());
    return mem_text (text);
}

static zgrid_lock_t *
s_new (const char *map, zgrid_bytes_t key, const zgrid_lock_options_t *options, bool election)
{
    zgrid_lock_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->event = DESCRIPTOR_CLOSED;
    self->status = self->seen_status = ZGRID_TRYAGAIN;
    self->map = mem_text (map);
    buf_add (&self->key, key.data, key.size);
    if (election)
        self->identity = options->identity ? mem_text (options->identity) : s_default_identity ();
    self->lease_ms = options->lease_ms ? options->lease_ms : election ? S_ELECTION_LEASE_MS : S_LOCK_LEASE_MS;
    self->wait_until = options->wait_ms < 0 ? TIME_NEVER : background_clock () + (uint64_t) options->wait_ms;
    self->give_up_at = options->timeout_ms ? background_clock () + options->timeout_ms : TIME_NEVER;
    if (self->map && !self->key.failed && (self->identity || !election))
        return self;
    lock_steps_free (self);
    return NULL;
}

//  Hands a lock to the thread. Returns ZGRID_OK, ZGRID_BUSY if it has too many, or ZGRID_UNAVAILABLE.
static int
s_submit (zgrid_lock_t *self, renewer_t *renewer)
{
    pthread_mutex_lock (&renewer->mutex);
    int status = renewer->stopping                   ? ZGRID_UNAVAILABLE
                 : renewer->lock_count < S_LOCKS_MAX ? ZGRID_OK
                                                     : ZGRID_BUSY;
    if (status == ZGRID_OK) {
        self->renewer = renewer;
        self->changed = &renewer->changed;
        LIST_INSERT_HEAD (&renewer->locks, self, place);
        renewer->lock_count++;
        renewer->references++;
        renewer_wake (renewer);
    }
    pthread_mutex_unlock (&renewer->mutex);
    return status;
}

static int
s_start (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
         const zgrid_lock_options_t *given, bool election)
{
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    bytes_t name = bytes_str (map);
    *self_p = NULL;
    if (given)
        memcpy (&options, given, MIN (given->size, sizeof options));
    if (!map || (key.size && !key.data) || (given && given->size < sizeof given->size))
        return client_fail (client, ZGRID_MALFORMED, "LOCK", name, "the map, key or options are not set");
    if (election && options.identity && strlen (options.identity) > LOCK_STEPS_IDENTITY_MAX)
        return client_fail (client, ZGRID_TOOBIG, "LOCK", name, "an identity can have at most 1,024 bytes");
    if (!client_claim (client) || client->closing)
        return client_fail (client, ZGRID_UNAVAILABLE, "LOCK", name, "the client is being destroyed");
    renewer_t *renewer = renewer_of (client);
    zgrid_lock_t *self = renewer ? s_new (map, key, &options, election) : NULL;
    if (!self)
        return client_fail (client, ZGRID_NOMEM, "LOCK", name, "out of memory, threads or file descriptors");
    self->timeout_ms = client->timeout_ms;
    self->is_quiet = client->is_quiet;
    background_init (&self->work, client, election ? "election" : "lock", map, request_bytes (key));
    if (s_submit (self, renewer) != ZGRID_OK) {
        lock_steps_free (self);
        return client_fail (client, ZGRID_BUSY, "LOCK", name,
                            "a client can have at most 4,096 renewing locks");
    }
    *self_p = self;
    return ZGRID_OK;
}

int
lock_restart (zgrid_lock_t **self_p)
{
    zgrid_lock_t *old = *self_p;
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = old->lease_ms;
    options.identity = old->identity;
    zgrid_lock_t *self = s_new (old->map, zgrid_lock_fence (old).key, &options, old->identity != NULL);
    if (!self)
        return ZGRID_NOMEM;
    if (!s_enter (old)) {
        lock_steps_free (self);
        return ZGRID_UNAVAILABLE;
    }
    self->timeout_ms = old->timeout_ms;
    self->work = (background_t) { .is_quiet = old->is_quiet, .started_at = background_clock () };
    self->is_quiet = old->is_quiet;
    memcpy (self->work.name, old->work.name, sizeof self->work.name);
    //  A program that always tries again must not spin on a rejection.
    self->due_at = old->was_held ? 0 : background_clock () + S_RESTART_PAUSE_MS;
    s_leave (old);
    int status = s_submit (self, old->renewer);
    if (status != ZGRID_OK) {
        lock_steps_free (self);
        return status;
    }
    zgrid_lock_destroy (self_p);
    *self_p = self;
    return ZGRID_OK;
}

bool
lock_has_finished (zgrid_lock_t *self)
{
    if (!s_enter (self))
        return true;
    bool has_finished = self->step == LOCK_STEP_FINISHED;
    s_leave (self);
    return has_finished;
}

//  Like other blocking calls, this lets the client's futures make progress.
static int
s_await_grant (zgrid_lock_t **self_p, zgrid_client_t *client, uint64_t until)
{
    int status = ZGRID_TRYAGAIN;
    while (status == ZGRID_TRYAGAIN && !wait_is_over (client, until)) {
        if (!LIST_EMPTY (&client->open))
            (void) zgrid_client_process (client);
        bool is_idle = LIST_EMPTY (&client->open) && until == TIME_NEVER;
        status = zgrid_lock_wait (*self_p, is_idle ? -1 : (int) CLIENT_BACKOFF_MS);
    }
    if (status == ZGRID_OK)
        return status;
    const char *why = status == ZGRID_TRYAGAIN ? NULL : zgrid_lock_error (*self_p);
    status = client_fail (client, why ? status : ZGRID_TIMEOUT, "LOCK", bytes_str ((*self_p)->map), why);
    zgrid_lock_destroy (self_p);
    return status;
}

static int
s_acquire (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
           const zgrid_lock_options_t *options, bool election)
{
    *self_p = NULL;
    if (client->inside)
        return client_fail (client, ZGRID_MALFORMED, "LOCK", bytes_str (map), "cannot block in a callback");
    int status = s_start (self_p, client, map, key, options, election);
    return *self_p ? s_await_grant (self_p, client, TIME_NEVER) : status;
}

int
lock_acquire_until (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    const zgrid_lock_options_t *options, uint64_t until)
{
    int status = s_start (self_p, client, map, key, options, false);
    return *self_p ? s_await_grant (self_p, client, until) : status;
}

int
zgrid_lock_start (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                  const zgrid_lock_options_t *options)
{
    return s_start (self_p, client, map, key, options, false);
}

int
zgrid_lock_acquire (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    const zgrid_lock_options_t *options)
{
    return s_acquire (self_p, client, map, key, options, false);
}

int
zgrid_election_start (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, const char *name,
                      const zgrid_lock_options_t *options)
{
    return s_start (self_p, client, map ? map : ELECTION_MAP, zgrid_str (name), options, true);
}

int
zgrid_election_campaign (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, const char *name,
                         const zgrid_lock_options_t *options)
{
    return s_acquire (self_p, client, map ? map : ELECTION_MAP, zgrid_str (name), options, true);
}
