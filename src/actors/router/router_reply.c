//  router_reply: sends replies to clients, and writes the refusals of the router itself.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"
#include "protocol/refusal.h"

void
router_reply (router_t *self, bytes_t route, const bytes_t *envelope, size_t envelope_count,
              const bytes_t *frames, size_t count, uint64_t records)
{
    if (route.size)
        client_socket_reply (self->clients, route, envelope, envelope_count, frames, count, records,
                             self->now);
    else
        gateway_host_reply (self->gateway, frames[0]);
}

void
router_reply_singly (router_t *self, bytes_t route, bytes_t body)
{
    mp_reader_t records;
    bytes_t record;
    if (!wire_open (body, &records))
        return;
    while (!mp_at_end (&records) && mp_raw (&records, &record)) {
        buf_reset (&self->single);
        wire_begin (&self->single);
        buf_add (&self->single, record.data, record.size);
        bytes_t frame = buf_bytes (&self->single);
        if (self->single.failed)
            self->counters.dropped++;
        else
            router_reply (self, route, NULL, 0, &frame, 1, 1);
    }
    buf_trim (&self->single, ROUTER_KEEP);
}

void
router_refuse (router_t *self, buf_t *out, uint64_t id, unsigned status, const char *text)
{
    if (status == ZGRID_BUSY)
        self->counters.busy++;
    wire_reply_error (out, id, status, text);
}

void
router_give_busy (router_t *self, uint64_t number, const char *text)
{
    buf_t reply = BUF_INIT;
    router_refuse (self, &reply, number, ZGRID_BUSY, text);
    forward_give (self->forward, number, buf_bytes (&reply), self->now);
    buf_clear (&reply);
}

void
router_too_early (const router_t *self, group_t *group, uint64_t id)
{
    char text[WAIT_TEXT_MAX] = "this member is waiting for a cluster";
    bool awaits_quorum = self->waiting && wait_reason_text (self->waiting, text) == FINDING_WAITING_QUORUM;
    meta_t meta = refusal_meta (ZGRID_TRYAGAIN, awaits_quorum ? REFUSAL_AWAITS_QUORUM : REFUSAL_STARTING,
                                text);
    meta.given |= META_retry;
    meta.retry = 100;
    wire_reply (forward_replies (group), id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
    forward_answered (group, 1);
}
