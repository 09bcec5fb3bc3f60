//  background: see background.h.
//  SPDX-License-Identifier: MPL-2.0
#include "background.h"

#include <stdatomic.h>
#include <sys/param.h>
#include <sys/random.h>

#include "base/hash.h"
#include "host/files.h"

#define S_PAUSE_MS 1000u
#define S_DOUBLINGS_MAX 2u
#define S_START_MS 5000u // Work may take this long to start before that counts as an outage
#define S_STATUSES 64u
#define S_LOG_PERIOD_MS 10000u
#define S_LOG_LINES 50u // For each status in one period, because thousands of entries can fail together
#define S_NOT_RENEWED "could not renew the lease in time"
#define S_NO_REPLY "the cluster has not answered in time"

uint64_t
background_random_id (void)
{
    uint64_t number;
    //  Early in the boot there may be no random numbers yet. The ID only has to be unique, not secret.
    if (getrandom (&number, sizeof number, GRND_NONBLOCK) != (ssize_t) sizeof number) {
        struct timespec now;
        (void) clock_gettime (CLOCK_REALTIME, &now);
        const uint64_t seed[] = { (uint64_t) now.tv_sec, (uint64_t) now.tv_nsec, (uint64_t) getpid (),
                                  (uintptr_t) &number };
        number = hash_bytes (bytes_of (seed, sizeof seed));
    }
    return number % ((UINT64_C (1) << 53) - 1) + 1;
}

failure_class_t
background_classify (int status)
{
    if (reply_is_transient (status) || status == ZGRID_SESSION_EXPIRED || status == ZGRID_CURSOR_EXPIRED)
        return FAILURE_OUTAGE;
    if (status == ZGRID_NOMEM || status == ZGRID_CLUSTER_MISMATCH)
        return FAILURE_OBSTACLE;
    if (status == ZGRID_REPLACED || status == ZGRID_EXISTS || status == ZGRID_MALFORMED)
        return FAILURE_FINAL;
    return FAILURE_REJECTION;
}

void
background_init (background_t *self, const zgrid_client_t *client, const char *kind, const char *map,
                 bytes_t key)
{
    *self = (background_t) { .is_quiet = client->is_quiet, .started_at = background_clock () };
    (void) snprintf (self->name, sizeof self->name, "%.16s \"%.*s\" in map %.40s", kind,
                     (int) MIN (key.size, 56), key.size ? (const char *) key.data : "", map ? map : "");
}

//  The write never waits, because an unread pipe must not delay renewals.
static void
s_log (const background_t *self, unsigned index)
{
    static _Atomic uint64_t s_periods[S_STATUSES];
    static _Atomic unsigned s_lines[S_STATUSES];
    uint64_t period = background_clock () / S_LOG_PERIOD_MS;
    if (atomic_exchange (&s_periods[index], period) != period)
        s_lines[index] = 0;
    unsigned count = ++s_lines[index];
    if (count > S_LOG_LINES)
        return;
    char line[sizeof self->name + sizeof self->why + 128];
    int size = snprintf (line, sizeof line, "zgrid: %s: %s (%.24s%s)%s\n", self->name, self->why,
                         zgrid_status_name (self->error), background_has_ended (self) ? "" : "; retrying",
                         count == S_LOG_LINES ? "; omitting similar messages for up to 10 s" : "");
    for (int at = 0; at < size - 1; at++)
        if (iscntrl ((unsigned char) line[at]))
            line[at] = '?';
    (void) files_write (STDERR_FILENO, line, (size_t) size, 0);
}

void
background_report (background_t *self)
{
    //  One outage has several statuses, depending on how far each request got.
    unsigned index = self->failure == FAILURE_OUTAGE ? 0 : (unsigned) self->error % S_STATUSES;
    uint64_t bit = UINT64_C (1) << index;
    if (!self->is_quiet && !(self->reported[self->failure] & bit))
        s_log (self, index);
    self->reported[self->failure] |= bit;
}

static void
s_record (background_t *self, failure_class_t failure, int status, const char *why)
{
    if (background_has_ended (self))
        return;
    self->failure = failure;
    self->error = status;
    (void) snprintf (self->why, sizeof self->why, "%.*s", (int) sizeof self->why - 1,
                     why ? why : status_text (status));
    if (failure == FAILURE_OBSTACLE || failure == FAILURE_REJECTION)
        background_report (self);
}

//  A request only times out while there is no connection, so the connections have the real reason. Returns
//  false if the client is connected.
static bool
s_record_connection (background_t *self, const zgrid_client_t *client)
{
    const connection_t *router = client->connections[0];
    char why[MAX (CLUSTER_MISMATCH_SIZE, BACKGROUND_WHY_SIZE)];
    if (!router->stream || stream_is_open (router->stream))
        return false;
    const char *denial = NULL, *detail = stream_lookup_error (router->stream);
    for (size_t at = 0; at < client->connection_count && !denial; at++)
        denial = connection_denial (client->connections[at]);
    if (stream_shortage (router->stream))
        s_record (self, FAILURE_OBSTACLE, ZGRID_UNAVAILABLE, stream_shortage (router->stream));
    else if (denial) // Like zgrid_client_new, a first wait returns a failed handshake as a denial
        s_record (self, self->has_succeeded ? FAILURE_OBSTACLE : FAILURE_REJECTION, ZGRID_DENIED, denial);
    else if (connection_rejected (router)) {
        cluster_identity_explain (&client->cluster, connection_rejected (router), router->endpoint, why);
        s_record (self, FAILURE_OBSTACLE, ZGRID_CLUSTER_MISMATCH, why);
    } else {
        detail = detail ? detail : stream_fault (router->stream);
        (void) snprintf (why, sizeof why, "cannot connect to %.128s%s%.160s", router->endpoint,
                         detail ? ": " : "", detail ? detail : "");
        s_record (self, FAILURE_OUTAGE, ZGRID_TIMEOUT, why);
    }
    return true;
}

void
background_succeed (background_t *self)
{
    if (background_has_ended (self))
        return;
    self->has_succeeded = true;
    self->error = ZGRID_OK;
    self->failure = FAILURE_OUTAGE;
    self->why[0] = 0;
    self->doublings = 0;
    self->down_since = 0;
    memset (self->reported, 0, sizeof self->reported);
}

uint32_t
background_retry (background_t *self, const zgrid_client_t *client, int status, const char *why,
                  uint32_t lease_ms)
{
    failure_class_t failure = MIN (background_classify (status), FAILURE_REJECTION);
    if (failure == FAILURE_OUTAGE) {
        bool is_silent = status == ZGRID_TIMEOUT || status == ZGRID_MAYBE;
        if (!s_record_connection (self, client))
            s_record (self, failure, is_silent ? ZGRID_TIMEOUT : status,
                      is_silent && !why ? S_NO_REPLY : why);
        return lease_ms ? MIN (lease_ms / 20 + 1, CLIENT_REPEAT_MS) : CLIENT_REPEAT_MS;
    }
    s_record (self, failure, status, why);
    uint32_t pause = S_PAUSE_MS;
    if (failure == FAILURE_REJECTION) {
        const uint64_t seed[] = { (uintptr_t) self, background_clock () };
        pause <<= self->doublings;
        pause += (uint32_t) (hash_bytes (bytes_of (seed, sizeof seed)) % (pause / 5));
        self->doublings += self->doublings < S_DOUBLINGS_MAX;
    }
    return lease_ms ? MIN (pause, MAX (lease_ms / 10, 1)) : pause;
}

void
background_note_pending (background_t *self, const zgrid_client_t *client)
{
    if (!s_record_connection (self, client) && !self->error)
        s_record (self, FAILURE_OUTAGE, ZGRID_TIMEOUT, S_NO_REPLY);
}

static bool
s_is_starting (const background_t *self)
{
    return !self->has_succeeded && background_clock () < self->started_at + S_START_MS;
}

void
background_check (background_t *self, const zgrid_client_t *client, bool is_down)
{
    if (!is_down || background_has_ended (self)) {
        self->down_since = 0;
        return;
    }
    uint64_t now = background_clock ();
    if (!self->down_since)
        self->down_since = now;
    //  Another member may still admit a new client, and a program that was paused may catch up at once.
    bool has_lasted = now >= self->down_since + BACKGROUND_CHECK_MS;
    if (has_lasted || self->has_succeeded)
        background_note_pending (self, client);
    if (has_lasted && !s_is_starting (self))
        background_report (self);
}

void
background_end (background_t *self, int status, const char *why)
{
    s_record (self, FAILURE_FINAL, status, why);
}

void
background_lose_lease (background_t *self)
{
    char why[BACKGROUND_WHY_SIZE] = S_NOT_RENEWED;
    if (background_is_blocked (self))
        (void) snprintf (why, sizeof why, S_NOT_RENEWED ": %.24s: %.250s", zgrid_status_name (self->error),
                         self->why);
    else if (self->error)
        (void) snprintf (why, sizeof why, S_NOT_RENEWED ": %.280s", self->why);
    background_end (self, ZGRID_TIMEOUT, why);
}

int
background_wait_status (const background_t *self)
{
    bool is_rejected = self->failure == FAILURE_REJECTION && !self->has_succeeded;
    return is_rejected || background_has_ended (self) ? self->error : ZGRID_OK;
}

int
background_reason (const background_t *self, bool is_down, char *why, size_t size)
{
    bool has_reason = background_is_blocked (self) || (is_down && !s_is_starting (self));
    if (size)
        (void) snprintf (why, size, "%s", !has_reason ? "" : self->error ? self->why : S_NO_REPLY);
    return !has_reason ? ZGRID_OK : self->error ? self->error : ZGRID_TIMEOUT;
}
