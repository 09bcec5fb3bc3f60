//  forward_release: tells primaries that large results under the router's own sessions have been delivered.
//
//  Such a session belongs to one partition, and normally acknowledges its results with its next write. That
//  may take until the session expires, and all replicas would keep a removed value in memory meanwhile.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

#define S_DELAY_MS 10 // A busy session sends its next write sooner, which saves the extra log entry

void
release_note_result (forward_t *self, router_session_t *own, size_t size, uint64_t now)
{
    own->delivered += size;
    if (own->delivered > SESSION_RESULT_MAX && !self->release_at)
        self->release_at = now + S_DELAY_MS;
}

//  A failure only leaves the results to the session's next write or its expiry.
static void
s_ignore_outcome (forward_t *self, void *owner, unsigned status, bytes_t value, refusal_t reason,
                  const char *why, uint64_t now)
{
    (void) self, (void) owner, (void) status, (void) value, (void) reason, (void) why, (void) now;
}

//  The request is harmless to repeat, so it is sent like a read and takes no place in the session.
static void
s_send (forward_t *self, uint32_t partition, const router_session_t *own, uint64_t now)
{
    static const uint8_t nils[3] = { 0xc0, 0xc0, 0xc0 };
    const session_write_t *oldest = TAILQ_FIRST (&own->writes);
    buf_t *data = &self->body;
    buf_reset (data);
    wire_add_text (data, op_info (OP_BYE)->name);
    buf_add (data, nils, sizeof nils);
    size_t elements_size = data->size;
    wire_add_text (data, "session");
    wire_add_bytes (data, bytes_of (own->session, SESSION_SIZE));
    wire_add_named_uint (data, "ack", oldest ? oldest->id : self->last_number + 1);
    wire_add_named_uint (data, "release", 1);
    const forward_record_t model = { .done = s_ignore_outcome,
                                     .deadline = now + self->config.deadline,
                                     .partition = partition,
                                     .op = OP_BYE,
                                     .by_partition = true,
                                     .elements = 4,
                                     .pair_count = 3,
                                     .elements_size = elements_size,
                                     .pairs_size = data->size - elements_size };
    (void) record_send_own (self, &model, RECORD_INTERNAL);
}

void
release_wake (forward_t *self, uint64_t now)
{
    if (now < self->release_at)
        return;
    self->release_at = 0;
    for (uint32_t partition = 0; partition < self->view->partitions; partition++)
        for (unsigned at = 0; at < 2; at++) {
            router_session_t *own = &self->owned[partition].own[at];
            if (own->delivered > SESSION_RESULT_MAX) {
                own->delivered = 0;
                s_send (self, partition, own, now);
            }
        }
}
