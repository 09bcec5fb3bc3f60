//  storage_requests: executes the messages of clients and of the router, and sends the replies.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_actor_impl.h"

#include "actors/base/inflight_bytes.h"
#include "actors/base/inner_msg.h"
#include "data/partition/pending_replies.h"
#include "monitoring/statistics/stats.h"
#include "protocol/zmtp/zmtp_slices.h"

#define S_HELD_MAX (256u << 20)    // Bytes of replies that wait for a commit; above it, requests are refused
#define S_DELIVER_MAX 4096         // More reply bytes than this are left to the router's own thread
#define S_COLLECT_MAX (256u << 10) // More reply bytes than this are sent before the round ends

//  A lookup is only valid if the lease still held after it, so the clock must be read again (replication 6).
//  An endless lease needs no check.
static void
s_read_clock (storage_actor_t *self)
{
    if (!lease_is_endless (self->lease))
        self->now = actor_boot ();
}

uint64_t
storage_actor_wall (const storage_actor_t *self, const timestamps_t *moment)
{
    return cluster_time_apply (self->time, *moment).wall + (self->now - moment->now);
}

//  Delays the reply. Its last frame keeps the arrival time of the request, for the latency statistics.
static bool
s_hold (storage_actor_t *self, request_batch_t *batch, const reply_route_t *back, const buf_t *body)
{
    bytes_t before[PENDING_REPLIES_FRAMES_MAX];
    uint8_t packed[OP_STATS_PACKED_MAX];
    size_t count = back->before_count;
    bool timed = self->op_stats && count < PENDING_REPLIES_FRAMES_MAX;
    batch->split = batch->split && count == 1; // A message with an envelope gets exactly one reply
    memcpy (before, back->before, count * sizeof (bytes_t));
    if (timed)
        before[count++] = bytes_of (packed, op_stats_pack (self->op_stats, packed));
    return storage_hold (self->storage, batch, back->way | (timed ? REPLY_TIMED : 0), before, count, body,
                         self->now);
}

execute_outcome_t
storage_actor_execute (storage_actor_t *self, const client_msg_t *arrival, const timestamps_t *moment,
                       const reply_route_t *back, storage_output_t *output)
{
    uint64_t now = storage_actor_now (self);
    size_t sizes[STORAGE_ATTACHED_MAX];
    buf_t *out = &output->body;
    buf_reset (out);
    buf_reset (&output->attached);
    wire_begin (out);
    request_batch_t batch = { .reader = arrival->records,
                              .requests = arrival->requests,
                              .request_count = arrival->request_count,
                              .split = back->split,
                              .options = arrival->options,
                              .attachments = arrival->attachments,
                              .attachment_count = arrival->attachment_count,
                              .attached = &output->attached,
                              .attached_sizes = sizes,
                              .attached_room = back->attach ? STORAGE_ATTACHED_MAX : 0,
                              .moment = { now, moment->wall + (now - moment->now) },
                              .body_size = arrival->body.size,
                              .node = storage_actor_node_operation,
                              .track = self->arrival ? storage_actor_track : NULL,
                              .audit = self->arrival ? client_socket_audit : NULL,
                              .audit_arg = self->clients,
                              .origin = client_msg_origin,
                              .origin_arg = arrival,
                              .node_arg = self,
                              .tag = back->way,
                              .before = back->late ? back->before : NULL,
                              .before_count = back->before_count,
                              .lender = self->lender,
                              .spanning = arrival->spanning };
    storage_verdict_t verdict = STORAGE_SEND;
    self->moment = batch.moment;
    if (arrival->busy)
        storage_refuse (self->storage, &batch, out, ZGRID_BUSY,
                        "too many unread replies; read them before sending more requests");
    else if (back->before_count && storage_held_bytes (self->storage) > S_HELD_MAX) {
        storage_refuse (self->storage, &batch, out, ZGRID_BUSY,
                        "too many replies are waiting for the disk or for replicas");
    } else {
        if (storage_batch (self->storage, &batch, out, self->reply_max) && !back->stops)
            storage_refuse (self->storage, &batch, out, ZGRID_BUSY, "the replies exceed limits.window_bytes");
        s_read_clock (self);
        if (back->before_count)
            verdict = storage_settle (self->storage, &batch, out, self->now);
        else if (!storage_settle_call (self->storage, &batch, out, self->now))
            return EXECUTE_LOST;
    }
    output->records = back->stops ? arrival->request_count - batch.request_count : batch.records;
    if (batch.parked && back->way == REPLY_TO_CLIENT) // Each delayed reply is sent separately
        client_socket_flight (self->clients, back->before[0], (int64_t) batch.parked);
    if (verdict == STORAGE_WAIT && s_hold (self, &batch, back, out))
        return EXECUTE_HELD;
    if (self->op_stats)
        op_stats_answer (self->op_stats);
    if (verdict == STORAGE_WAIT || out->failed) { // The client finds out by its deadline
        self->counters->dropped++;
        buf_clear (out);
        return EXECUTE_LOST;
    }
    output->frames[0] = buf_bytes (out);
    const uint8_t *at = output->attached.data;
    for (size_t i = 0; i < batch.attached_count; i++) {
        output->frames[i + 1] = bytes_of (at, sizes[i]);
        at += sizes[i];
    }
    output->count = batch.attached_count + 1;
    return EXECUTE_ANSWERED;
}

//  Finds the replies from the first large one to the last, and counts them. The result is empty if no single
//  reply is large.
static bytes_t
s_find_large_replies (bytes_t body, uint64_t *count)
{
    mp_reader_t reader;
    bytes_t reply, span = bytes_of (NULL, 0);
    uint64_t seen = 0;
    for (bool is_open = wire_open (body, &reader);
         is_open && !mp_at_end (&reader) && mp_raw (&reader, &reply);) {
        bool is_large = reply.size >= ZMTP_SLICED_MIN;
        if (is_large && !span.data)
            span.data = reply.data;
        seen += span.data != NULL;
        if (is_large) {
            span.size = (size_t) (reader.at - span.data);
            *count = seen;
        }
    }
    return span;
}

//  Sends a large body to another member's router in slices, and may take its buffer over. Without an
//  envelope, the small replies in it may be for other clients, so they go ahead in a separate message.
//  Returns false if nothing was sent.
static bool
s_reply_in_slices (storage_actor_t *self, const bytes_t *before, size_t before_count, buf_t *body,
                   uint64_t records)
{
    bytes_t large = buf_bytes (body);
    uint64_t count = records;
    if (before_count == 1) {
        bytes_t span = s_find_large_replies (large, &count);
        if (span.size == 0)
            return false;
        size_t start = (size_t) (span.data - body->data), end = start + span.size;
        buf_t small = BUF_INIT;
        buf_add (&small, body->data, start);
        buf_add (&small, body->data + end, body->size - end);
        bytes_t frame = buf_bytes (&small);
        bool is_split = !small.failed;
        if (is_split && small.size > WIRE_SIGNATURE_SIZE)
            client_socket_reply (self->clients, before[0], NULL, 0, &frame, 1,
                                 records - sooner (count, records), self->now);
        buf_clear (&small);
        if (!is_split)
            return false;
        start -= WIRE_SIGNATURE_SIZE;
        memmove (body->data + start, body->data, WIRE_SIGNATURE_SIZE);
        large = bytes_of (body->data + start, end - start);
    }
    client_socket_reply_large (self->clients, before[0], before + 1, before_count - 1, large, body, count,
                               self->now);
    return true;
}

static inline bool
s_needs_slices (const storage_actor_t *self, bytes_t route, const bytes_t *frames, size_t count)
{
    return frames[0].size >= ZMTP_SLICED_MIN && count == 1
           && client_socket_uses_slices (self->clients, route);
}

bool
storage_actor_receive_client (storage_actor_t *self, bool plain, const timestamps_t *moment)
{
    client_msg_t arrival;
    client_socket_step_t step = client_socket_receive (self->clients, plain, &arrival, moment->now);
    if (step == CLIENT_SOCKET_TAKEN) {
        bytes_t before[1 + WIRE_ENVELOPE_MAX] = { arrival.route };
        for (size_t at = 0; at < arrival.envelope_count; at++)
            before[at + 1] = arrival.envelope[at];
        reply_route_t back = { .way = REPLY_TO_CLIENT,
                               .attach = true,
                               .late = true,
                               .before = before,
                               .before_count = arrival.envelope_count + 1 };
        storage_output_t *output = &self->output;
        self->arrival = &arrival;
        if (self->op_stats) {
            op_stats_begin (self->op_stats, arrival.route);
            self->op_stats->sender = arrival.sender;
        }
        execute_outcome_t outcome = storage_actor_execute (self, &arrival, moment, &back, output);
        client_socket_records (self->clients, output->records);
        if (outcome == EXECUTE_HELD)
            client_socket_flight (self->clients, arrival.route, 1);
        //  WITH alone has no reply
        if (outcome == EXECUTE_ANSWERED && output->body.size > WIRE_SIGNATURE_SIZE
            && !(s_needs_slices (self, arrival.route, output->frames, output->count)
                 && s_reply_in_slices (self, before, back.before_count, &output->body, output->records)))
            client_socket_reply (self->clients, arrival.route, arrival.envelope, arrival.envelope_count,
                                 output->frames, output->count, output->records, moment->now);
        self->arrival = NULL;
        storage_output_trim (output, STORAGE_OUTPUT_KEEP);
    }
    return step != CLIENT_SOCKET_EMPTY;
}

static void
s_collect_reply (storage_actor_t *self, const storage_reply_t *reply)
{
    uint32_t router = reply->before[0].data[0];
    storage_reply_encode (reply, &self->replies[router]);
    self->replies_due |= 1u << router;
}

//  A few replies are delivered on this thread if the router is idle, because that is faster than waking it.
//  A router's thread must not run a second router, which could then wait for the first in router_visit.
void
storage_actor_send_replies (storage_actor_t *self)
{
    for (uint32_t router = 0; self->replies_due; router++) {
        if (!(self->replies_due >> router & 1))
            continue;
        self->replies_due &= ~(1u << router);
        buf_t *replies = &self->replies[router];
        bytes_t id = STORAGE_MSG_ID (router);
        zmq_msg_t frame;
        bool delivered = self->deliver && !self->holds_router && replies->size <= S_DELIVER_MAX
                         && !replies->failed
                         && self->deliver (self->directory->routers[router].actor, buf_bytes (replies));
        if (!delivered
            && !(inflight_bytes_message (replies, &frame)
                 && inner_msg_send (self->routers, &id, bytes_of (NULL, 0), &frame)))
            self->counters->dropped++;
        buf_reset (replies);
    }
}

static inline void
s_execute_for_router (storage_actor_t *self, const bytes_t *requester, bytes_t body,
                      const timestamps_t *moment)
{
    client_msg_t arrival = { .body = body };
    reply_route_t back = { .way = REPLY_TO_ROUTER, .late = true, .before = requester, .before_count = 1 };
    storage_output_t *output = &self->output;
    if (self->op_stats) {
        op_stats_begin (self->op_stats, bytes_of (NULL, 0));
        self->op_stats->is_forwarded = true;
    }
    if (wire_open (arrival.body, &arrival.records)
        && storage_actor_execute (self, &arrival, moment, &back, output) == EXECUTE_ANSWERED)
        s_collect_reply (self,
                         &(storage_reply_t) { requester, 1, output->frames[0], output->records, false });
}

void
storage_actor_expect (void *arg, size_t size, size_t arrived)
{
    storage_actor_t *self = arg;
    storage_prepare_entry (self->storage, size, arrived);
    self->idle = false; // A tick frees the memory if the message never comes
}

void
storage_actor_drop_large (storage_actor_t *self)
{
    if (!self->large.is_waiting)
        return;
    zmq_msg_close (&self->large.requester);
    zmq_msg_close (&self->large.body);
    self->large.is_waiting = false;
}

static bytes_t
s_frame_bytes (zmq_msg_t *frame)
{
    return bytes_of (zmq_msg_data (frame), zmq_msg_size (frame));
}

static void
s_execute_large (storage_actor_t *self)
{
    const timestamps_t moment = { self->now, self->wall };
    const bytes_t requester = s_frame_bytes (&self->large.requester);
    storage_clocks (self->storage, moment);
    s_execute_for_router (self, &requester, s_frame_bytes (&self->large.body), &moment);
    storage_output_trim (&self->output, STORAGE_OUTPUT_KEEP);
    storage_actor_read_feed (self);
    storage_actor_drop_large (self);
    self->idle = false;
}

void
storage_actor_continue_large (storage_actor_t *self)
{
    size_t size = zmq_msg_size (&self->large.body);
    if (storage_prepare_entry (self->storage, size, size))
        s_execute_large (self);
}

static void
s_dequeue (const storage_actor_t *self, uint32_t index)
{
    directory_router_t *router = &self->directory->routers[index];
    if (--router->queued[self->index] == 0 && atomic_exchange (&router->awaits_execution, false)
        && !(self->replies_due >> index & 1)) // Replies wake it too
        actor_wake (router->actor);
}

//  Only one large request can wait, so an earlier one is executed now.
static void
s_postpone_large (storage_actor_t *self, multipart_t *in)
{
    s_dequeue (self, in->frames[2].data[0]);
    if (self->large.is_waiting)
        s_execute_large (self);
    zmq_msg_init (&self->large.requester);
    zmq_msg_init (&self->large.body);
    zmq_msg_move (&self->large.requester, &in->messages[2]);
    zmq_msg_move (&self->large.body, &in->messages[3]);
    self->large.is_waiting = true;
}

static inline bool
s_is_requester (bytes_t frame)
{
    return frame.size && frame.data[0] < NODE_ROUTERS_MAX;
}

//  Handles a message of one of this node's routers (storage_msg.h).
bool
storage_actor_receive_router (storage_actor_t *self, const timestamps_t *moment)
{
    multipart_t *in = &self->router_frames;
    if (!multipart_receive (in, self->routers))
        return false;
    const bytes_t *requester = &in->frames[1];
    if (in->count != 3 || !s_is_requester (*requester)) {
        if (in->count == 4 && s_is_requester (in->frames[2]))
            s_postpone_large (self, in);
        else
            self->counters->foreign++;
        return true;
    }
    if (self->large.is_waiting && in->frames[2].size >= ZMTP_SLICED_MIN) // It may be a retry of that request
        s_execute_large (self);
    s_execute_for_router (self, requester, in->frames[2], moment);
    s_dequeue (self, requester->data[0]);
    storage_output_trim (&self->output, STORAGE_OUTPUT_KEEP);
    if (self->replies[requester->data[0]].size > S_COLLECT_MAX)
        storage_actor_send_replies (self);
    return true;
}

void
storage_actor_release (void *arg, unsigned tag, const bytes_t *before, size_t before_count,
                       const bytes_t *frames, size_t count, uint64_t records)
{
    storage_actor_t *self = arg;
    bool partial = tag & STORAGE_PARTIAL;
    before_count -= (tag & REPLY_TIMED) != 0;
    if (tag & REPLY_TIMED && !partial)
        op_stats_answer_later (self->op_stats, before[before_count]);
    if (tag & REPLY_TO_ROUTER) {
        s_collect_reply (self, &(storage_reply_t) { before, before_count, frames[0], records, partial });
        return;
    }
    client_socket_flight (self->clients, before[0], partial ? 0 : -1);
    if (s_needs_slices (self, before[0], frames, count)) {
        buf_t copy = BUF_INIT;
        buf_add (&copy, frames[0].data, frames[0].size);
        bool is_sent = !copy.failed && s_reply_in_slices (self, before, before_count, &copy, records);
        buf_clear (&copy);
        if (is_sent)
            return;
    }
    client_socket_reply (self->clients, before[0], before + 1, before_count - 1, frames, count, records,
                         self->now);
}
