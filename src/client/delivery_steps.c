//  delivery_steps: see delivery_steps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "delivery_steps.h"

#include <sys/eventfd.h>
#include <sys/param.h>

#include "base/mem.h"

void
delivery_steps_signal (const zgrid_delivery_t *self)
{
    if (self->lease.status != ZGRID_OK && self->event.number >= 0)
        (void) eventfd_write (self->event.number, 1);
}

//  The job returns when its lease ends anyway, so the release is not tried for longer than that.
static zgrid_future_t *
s_release (const zgrid_delivery_t *self, zgrid_client_t *client)
{
    value_t receipt = value_bytes (bytes_str (self->lease.job.receipt));
    options_t options = { .given = OPT_release };
    record_t record = { OP_ACK, bytes_str (self->map), &self->key, &receipt, NULL };
    return future_start (client, record, &options, MIN (self->timeout_ms, self->lease.lease_ms), ZGRID_OK);
}

uint64_t
delivery_steps_advance (zgrid_delivery_t *self, zgrid_client_t *client)
{
    //  A release must not overtake a commit that the program started before it destroyed the delivery.
    if (self->unwanted && job_renewal_is_held (&self->lease) && !self->lease.settling) {
        self->lease.status = ZGRID_UNAVAILABLE;
        background_end (&self->lease.work, ZGRID_UNAVAILABLE, "the client was destroyed");
        self->release = s_release (self, client);
    }
    uint64_t next = job_renewal_advance (&self->lease, client, self->map, self->key);
    if (self->release && zgrid_future_done (self->release))
        zgrid_future_destroy (&self->release);
    if (self->lease.status != ZGRID_OK && !self->unwanted && self->event.number < 0)
        background_report (&self->lease.work);
    delivery_steps_signal (self);
    self->retired = !job_renewal_is_held (&self->lease) && !self->release;
    return next;
}

void
delivery_steps_free (zgrid_delivery_t *self)
{
    descriptor_close (&self->event);
    kept_clear (&self->copies);
    mem_free (self);
}
