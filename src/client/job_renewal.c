//  job_renewal: see job_renewal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "job_renewal.h"

#include <sys/param.h>

job_renewal_t
job_renewal_begin (const zgrid_client_t *client, const char *map, bytes_t key, zgrid_job_t job,
                   uint32_t lease_ms, uint64_t asked_at)
{
    job_renewal_t self = { .job = job, .lease_ms = (uint32_t) queue_lease_options (lease_ms, 0).px };
    uint64_t now = background_clock (), took = wait_clock () - asked_at, interval = self.lease_ms / 3;
    //  A slow TAKE was granted at an unknown time, so its lease is confirmed at once instead of given up.
    uint64_t began_at = now - MIN (took, interval);
    self.due_at = began_at + interval;
    self.ends_at = began_at + self.lease_ms;
    background_init (&self.work, client, "job from", map, key);
    background_succeed (&self.work);
    return self;
}

static void
s_lose (job_renewal_t *self, int status)
{
    if (!job_renewal_is_held (self) || self->settling)
        return;
    self->status = self->in_doubt ? ZGRID_MAYBE : status;
    if (self->status == ZGRID_TIMEOUT)
        background_lose_lease (&self->work);
    else
        background_end (&self->work, self->status, QUEUE_LEASE_ENDED);
}

void
job_renewal_check (job_renewal_t *self)
{
    if (background_clock () >= self->ends_at)
        s_lose (self, ZGRID_TIMEOUT);
}

void
job_renewal_settle (job_renewal_t *self, int status)
{
    self->settling -= self->settling > 0;
    self->finished = self->finished || status == ZGRID_OK;
    self->in_doubt = self->in_doubt || status == ZGRID_MAYBE;
    //  A transaction does not say which of its jobs has lost its lease, so a renewal has to find out.
    if (status == ZGRID_NOTFOUND)
        self->due_at = 0;
}

static void
s_handle_reply (job_renewal_t *self, const zgrid_client_t *client, zgrid_entry_t reply, uint64_t now)
{
    int status = reply.status;
    if (status == ZGRID_OK) {
        background_succeed (&self->work);
        self->ends_at = self->sent_at + self->lease_ms;
        self->due_at = self->sent_at + self->lease_ms / 3;
        return;
    }
    if (status == ZGRID_NOTFOUND) {
        s_lose (self, status);
        status = ZGRID_TRYAGAIN; // If the job is still held, its own acknowledgment may explain the reply
    }
    self->due_at = now + background_retry (&self->work, client, status, reply.error, self->lease_ms);
}

//  A renewal must not wait behind the client's transactions on the queue.
static zgrid_future_t *
s_renew (const job_renewal_t *self, zgrid_client_t *client, const char *map, bytes_t key)
{
    value_t receipt = value_bytes (bytes_str (self->job.receipt));
    options_t options = queue_lease_options (self->lease_ms, 0);
    record_t record = { OP_ACK, bytes_str (map), &key, &receipt, &options };
    return future_start_as (client, record, ORDER_NONE, MIN (self->lease_ms, CLIENT_TIMEOUT_MS), ZGRID_OK);
}

uint64_t
job_renewal_advance (job_renewal_t *self, zgrid_client_t *client, const char *map, bytes_t key)
{
    uint64_t now = background_clock ();
    if (self->request && zgrid_future_done (self->request)) {
        s_handle_reply (self, client, *zgrid_future_entry (self->request), now);
        zgrid_future_destroy (&self->request);
    }
    if (self->request)
        background_note_pending (&self->work, client);
    job_renewal_check (self);
    if (!job_renewal_is_held (self)) {
        zgrid_future_destroy (&self->request);
        return TIME_NEVER;
    }
    if (!self->request && now >= self->due_at) {
        self->sent_at = now;
        self->request = s_renew (self, client, map, key);
        if (!self->request)
            s_handle_reply (self, client, entry_of (ZGRID_NOMEM), now);
    }
    uint64_t next = !self->request ? self->due_at : zgrid_future_done (self->request) ? now : TIME_NEVER;
    return self->settling ? next : MIN (next, self->ends_at);
}
