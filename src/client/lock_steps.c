//  lock_steps: see lock_steps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lock_steps.h"

#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/mem.h"
#include "data/locks/lock.h"

#define S_LOST_RELEASE_MS                                                                                    \
    500u // A lost lock expires anyway, so releasing it must not delay the program's exit

static uint64_t
s_renew_at (const zgrid_lock_t *self)
{
    return self->renewed_at + self->lease_ms / 3;
}

static uint64_t
s_lost_at (const zgrid_lock_t *self)
{
    return self->renewed_at + self->lease_ms - self->lease_ms / 10;
}

static bool
s_has_ended (const zgrid_lock_t *self)
{
    return self->status != ZGRID_OK && self->status != ZGRID_TRYAGAIN;
}

static void
s_set_status (zgrid_lock_t *self, int status)
{
    self->status = status;
    self->was_held = self->was_held || status == ZGRID_OK;
    if (self->event.number >= 0)
        (void) eventfd_write (self->event.number, 1);
    pthread_cond_broadcast (self->changed);
}

void
lock_steps_end (zgrid_lock_t *self, int status, const char *why)
{
    if (s_has_ended (self))
        return;
    self->lost = self->was_held && !self->unwanted;
    background_end (&self->work, status, why);
    if (self->lost)
        background_report (&self->work);
    s_set_status (self, status == ZGRID_TRYAGAIN ? ZGRID_TIMEOUT : status);
}

void
lock_steps_check_lease (zgrid_lock_t *self)
{
    //  A holder that watches the descriptor gets the reason with the loss, so it needs no log.
    if (self->was_held && self->event.number >= 0)
        self->work.is_quiet = true;
    if (self->status == ZGRID_OK && background_clock () >= s_lost_at (self)) {
        background_lose_lease (&self->work);
        lock_steps_end (self, ZGRID_TIMEOUT, NULL);
    }
    if (self->status == ZGRID_TRYAGAIN && background_clock () >= self->give_up_at)
        lock_steps_end (self, ZGRID_TIMEOUT, "could not acquire the lock before the timeout");
}

void
lock_steps_free (zgrid_lock_t *self)
{
    descriptor_close (&self->event);
    buf_clear (&self->key);
    mem_free (self->identity);
    mem_free (self->map);
    mem_free (self);
}

static void
s_schedule (zgrid_lock_t *self, lock_step_t step, uint64_t due_at)
{
    self->step = step;
    self->due_at = due_at;
}

//  ------------------------------------------------------------------------------------------------
//  Replies

//  Tries again if there is time left. A grant that only has to be confirmed gets one more timeout.
static void
s_retry_acquiring (zgrid_lock_t *self, const zgrid_entry_t *reply, uint64_t now)
{
    int status = reply->status;
    bool taken = status == ZGRID_LOCKED || status == ZGRID_NOSUCHLOCK;
    if (taken)
        self->token = 0;
    bool late = now >= self->wait_until && now - self->wait_until >= (self->token ? self->timeout_ms : 0);
    if (late || (!taken && !reply_is_transient (status)))
        lock_steps_end (self, status, reply->error);
    else
        s_schedule (self, self->token ? LOCK_STEP_RENEW : LOCK_STEP_ACQUIRE,
                    status == ZGRID_LOCKED ? now : now + CLIENT_REPEAT_MS);
}

static void
s_reply_while_acquiring (zgrid_lock_t *self, const zgrid_entry_t *reply, uint64_t now)
{
    if (reply->status != ZGRID_OK) {
        s_retry_acquiring (self, reply, now);
        return;
    }
    if (self->step == LOCK_STEP_ACQUIRE)
        self->token = (uint64_t) reply->integer;
    if (self->step != LOCK_STEP_ANNOUNCE)
        self->renewed_at = self->sent_at;
    //  A LOCK that waited was granted at an unknown time, so the lease is counted from a LEASE instead
    if (self->step == LOCK_STEP_ACQUIRE && now >= s_renew_at (self))
        s_schedule (self, LOCK_STEP_RENEW, now);
    else if (now >= s_lost_at (self)) {
        zgrid_entry_t slow = { .status = ZGRID_TIMEOUT, .error = "replies take too long for this lease" };
        s_retry_acquiring (self, &slow, now);
    } else if (self->identity && self->step != LOCK_STEP_ANNOUNCE)
        s_schedule (self, LOCK_STEP_ANNOUNCE, now);
    else {
        s_schedule (self, LOCK_STEP_RENEW, s_renew_at (self));
        background_succeed (&self->work);
        s_set_status (self, ZGRID_OK);
    }
}

static void
s_reply_while_held (zgrid_lock_t *self, const zgrid_client_t *client, const zgrid_entry_t *reply,
                    uint64_t now)
{
    int status = reply->status;
    bool is_renewal = self->step == LOCK_STEP_RENEW;
    if (is_renewal && status == ZGRID_OK)
        self->renewed_at = self->sent_at;
    if (status == ZGRID_NOSUCHLOCK || status == ZGRID_FENCED)
        lock_steps_end (self, status,
                        is_renewal && reply->error ? reply->error : "lost the lock to another client");
    else if (self->step == LOCK_STEP_EXTEND && status == ZGRID_NOTFOUND)
        s_schedule (self, LOCK_STEP_ANNOUNCE, now);
    else if (status != ZGRID_OK) {
        uint32_t pause_ms = background_retry (&self->work, client, status, reply->error, self->lease_ms);
        s_schedule (self, LOCK_STEP_RENEW,
                    is_renewal ? now + pause_ms : MIN (now + pause_ms, s_renew_at (self)));
    } else if (is_renewal && self->identity)
        s_schedule (self, LOCK_STEP_EXTEND, now);
    else {
        background_succeed (&self->work);
        s_schedule (self, LOCK_STEP_RENEW, s_renew_at (self));
    }
}

static void
s_handle_reply (zgrid_lock_t *self, const zgrid_client_t *client, const zgrid_entry_t *reply, uint64_t now)
{
    if (self->step == LOCK_STEP_WITHDRAW)
        s_schedule (self, LOCK_STEP_UNLOCK, now);
    else if (self->step == LOCK_STEP_UNLOCK) {
        self->release_status = reply->status;
        s_schedule (self, LOCK_STEP_FINISHED, TIME_NEVER);
    } else if (self->status == ZGRID_TRYAGAIN)
        s_reply_while_acquiring (self, reply, now);
    else if (self->status == ZGRID_OK)
        s_reply_while_held (self, client, reply, now);
    else if (self->step == LOCK_STEP_ACQUIRE && reply->status == ZGRID_OK)
        self->token = (uint64_t) reply->integer; // Granted just as the program gave up
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static uint32_t
s_timeout (zgrid_lock_t *self, uint64_t now)
{
    uint64_t until = now + self->timeout_ms;
    if (self->step >= LOCK_STEP_WITHDRAW) {
        if (!self->release_until)
            self->release_until = self->lost ? MIN (until, now + S_LOST_RELEASE_MS) : until;
        until = self->release_until;
    } else if (self->status == ZGRID_OK)
        //  Updating the leader's entry must not hold up the next renewal
        until = MIN (until, self->step == LOCK_STEP_RENEW ? s_lost_at (self) : now + self->lease_ms / 3);
    return until > now ? (uint32_t) (until - now) : 1;
}

static zgrid_future_t *
s_announce (const zgrid_lock_t *self, zgrid_client_t *client, zgrid_bytes_t key, zgrid_options_t *options)
{
    char text[24 + LOCK_STEPS_IDENTITY_MAX];
    (void) snprintf (text, sizeof text, "%" PRIu64 " %s", self->token, self->identity);
    options->ttl_ms = self->lease_ms;
    return zgrid_client_put_future (client, self->map, key, zgrid_str (text), options);
}

static zgrid_future_t *
s_send (zgrid_lock_t *self, zgrid_client_t *client, uint64_t now)
{
    bytes_t name = buf_bytes (&self->key);
    zgrid_bytes_t key = { name.data, name.size };
    value_t lease = value_int (self->lease_ms);
    uint64_t wait = self->wait_until > now ? MIN (self->wait_until - now, LOCK_WAIT_MAX) : 0;
    zgrid_options_t fenced = ZGRID_OPTIONS_INIT;
    fenced.fence = self->token;
    (void) zgrid_client_set_timeout (client, s_timeout (self, now));
    switch (self->step) {
        case LOCK_STEP_ACQUIRE:
            return zgrid_client_lock_future (client, self->map, key, self->lease_ms, (uint32_t) wait);
        case LOCK_STEP_RENEW:
            return zgrid_client_lease_future (client, self->map, key, self->token, self->lease_ms);
        case LOCK_STEP_ANNOUNCE:
            return s_announce (self, client, key, &fenced);
        case LOCK_STEP_EXTEND:
            return future_make (client, (record_t) { OP_PEXPIRE, bytes_str (self->map), &name, &lease, NULL },
                                &fenced);
        case LOCK_STEP_WITHDRAW:
            return zgrid_client_del_future (client, self->map, key, &fenced);
        default:
            return zgrid_client_unlock_future (client, self->map, key, self->token);
    }
}

//  The program was promised the rest of the lease to stop its work, so a lost lock is not released earlier
//  unless the program says so.
static void
s_schedule_release (zgrid_lock_t *self)
{
    if (self->step < LOCK_STEP_WITHDRAW) {
        zgrid_future_destroy (&self->request); // This also cancels a waiting LOCK
        self->step = !self->token     ? LOCK_STEP_FINISHED
                     : self->identity ? LOCK_STEP_WITHDRAW
                                      : LOCK_STEP_UNLOCK;
    }
    bool in_grace = self->lost && !self->unwanted && self->status == ZGRID_TIMEOUT;
    self->due_at = in_grace ? self->renewed_at + self->lease_ms : 0;
}

uint64_t
lock_steps_advance (zgrid_lock_t *self, zgrid_client_t *client)
{
    lock_steps_check_lease (self);
    uint64_t now = background_clock ();
    if (self->request && zgrid_future_done (self->request)) {
        s_handle_reply (self, client, zgrid_future_entry (self->request), now);
        zgrid_future_destroy (&self->request);
    }
    if (self->status == ZGRID_TRYAGAIN)
        background_check (&self->work, client, client->state == ZGRID_STATE_DISCONNECTED);
    else if (self->request)
        background_note_pending (&self->work, client);
    if (s_has_ended (self))
        s_schedule_release (self);
    if (self->step == LOCK_STEP_FINISHED)
        return TIME_NEVER;
    if (!self->request && now >= self->due_at) {
        self->sent_at = now;
        self->request = s_send (self, client, now);
        if (!self->request) {
            zgrid_entry_t no_memory = entry_of (ZGRID_NOMEM);
            s_handle_reply (self, client, &no_memory, now);
            return now;
        }
    }
    uint64_t next = !self->request ? self->due_at : zgrid_future_done (self->request) ? now : TIME_NEVER;
    if (self->status == ZGRID_TRYAGAIN)
        return MIN (next, self->give_up_at);
    return self->status == ZGRID_OK ? MIN (next, s_lost_at (self)) : next;
}
