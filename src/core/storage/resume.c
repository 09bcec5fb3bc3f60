//  resume: executes the requests that have waited (storage/requests/parking.h).
//  SPDX-License-Identifier: MPL-2.0
#include "storage/writes/command_buffers.h"
#include "storage/feeds/poll_wait.h"
#include "storage/commit/read_quorum.h"
#include "storage/commit/replicated_log.h"
#include "monitoring/statistics/stats.h"
#include "storage.h"

#define S_KEEP (256U << 10) // Buffer size that is kept between replies

//  The request is admitted again, because this member may no longer be the primary. Checking the lease with a
//  time from before the lookup is safe here, since the request had already arrived by then.
void
storage_execute_parked (storage_t *self, parked_t *parked, uint64_t now)
{
    request_batch_t batch = { .reader = mp_of (parked->record),
                              .moment = { now, now + self->wall_offset },
                              .session = parked->session,
                              .ack = parked->ack,
                              .tag = parked->tag,
                              .before = parked->before,
                              .before_count = parked->before_count,
                              .resumed = parked };
    buf_t *out = &self->commands->late_reply;
    buf_reset (out);
    wire_begin (out);
    if (!parked->record.size) { // Its sender has to send it again
        const meta_t meta = { .given = META_retry | META_park };
        wire_reply (out, parked->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
        parking_send (self, parked, out);
        return;
    }
    (void) storage_batch (self, &batch, out, SIZE_MAX);
    self->stats->records--; // It was counted when it arrived
    if (batch.parked)
        return;
    if (!LEFT_OUT (parked_commit) && storage_settle (self, &batch, out, now) == STORAGE_WAIT)
        self->stats->dropped += !storage_hold (self, &batch, batch.tag, batch.before, batch.before_count, out,
                                               now);
    else
        parking_send (self, parked, out);
    buf_trim (out, S_KEEP);
}

uint64_t
storage_resume (storage_t *self, uint64_t now)
{
    if (parking_is_empty (self))
        return read_quorum_must_ask (self) ? 0 : UINT64_MAX;
    uint64_t refresh = self->waiting[WAIT_CHANGES] ? poll_wait_refresh (self, now) : UINT64_MAX;
    uint64_t next = sooner (refresh, parking_turn (self, replica_lease (self, now), now));
    return read_quorum_must_ask (self) ? 0 : next;
}
