//  router_series: a client that pipelines sends many messages with one record each. Those that were read
//  together are executed as one body: they share the turn lock and the clocks, and their cache misses
//  overlap. Each record is still answered by a message of its own.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#define S_RECORD_MAX 1024 // Bytes; larger ones gain nothing

//  True if the message may be part of a series: one small record on a key, and nothing else.
static bool
s_is_single (const client_msg_t *arrival)
{
    mp_reader_t reader = arrival->records;
    request_t request;
    return !arrival->busy && !arrival->envelope_count && !arrival->attachment_count
           && arrival->body.size <= S_RECORD_MAX && wire_next_request (&reader, &request) == WIRE_RECORD
           && mp_at_end (&reader) && !request.faulty && op_info (request.op)->routing == ROUTING_KEY;
}

//  The next record of a body, as a body of its own in self->single. Empty: the end, or out of memory.
static bytes_t
s_next_body (router_t *self, mp_reader_t *records)
{
    bytes_t record;
    buf_reset (&self->single);
    if (mp_at_end (records) || !mp_raw (records, &record))
        return bytes_of (NULL, 0);
    wire_begin (&self->single);
    buf_add (&self->single, record.data, record.size);
    return self->single.failed ? bytes_of (NULL, 0) : buf_bytes (&self->single);
}

//  What cannot be executed here goes the way of any message, one after the other.
static void
s_execute (router_t *self, client_msg_t *message)
{
    mp_reader_t records;
    buf_t *left = &self->series_left;
    buf_reset (&self->here);
    buf_reset (left);
    uint64_t count = self->run (self->near, message->route, buf_bytes (&self->series), bytes_of (NULL, 0),
                                &self->here, left);
    client_socket_records (self->clients, count);
    if (count && wire_open (buf_bytes (&self->here), &records))
        for (bytes_t reply; (reply = s_next_body (self, &records)).size;)
            client_socket_reply (self->clients, message->route, NULL, 0, &reply, 1, 1, self->now);
    if (!wire_open (buf_bytes (count ? left : &self->series), &records))
        return;
    while ((message->body = s_next_body (self, &records)).size) {
        wire_open (message->body, &message->records);
        router_divide (self, message);
    }
}

void
router_series (router_t *self, client_msg_t *arrival)
{
    uint8_t route[CONN_ID_SIZE]; // The frames of these messages are gone when they are executed
    buf_reset (&self->series);
    buf_reset (&self->single);
    if (self->series_max < 2 || !client_socket_has_more (self->clients) || !s_is_single (arrival)
        || router_outstanding (self) || forward_holds (self->forward, arrival->route)
        || !buf_reserve (&self->series, (size_t) self->series_max * S_RECORD_MAX)
        || !buf_reserve (&self->single, S_RECORD_MAX)) {
        router_divide (self, arrival);
        return;
    }
    memcpy (route, arrival->route.data, sizeof route);
    client_msg_t message = { .route = bytes_of (route, sizeof route), .user = arrival->user };
    client_socket_step_t step;
    uint32_t count = 0;
    wire_begin (&self->series);
    do {
        buf_add (&self->series, arrival->body.data + WIRE_SIGNATURE_SIZE,
                 arrival->body.size - WIRE_SIGNATURE_SIZE);
        bool more = ++count < self->series_max && client_socket_has_more (self->clients);
        step = more ? client_socket_receive (self->clients, true, arrival, self->now) : CLIENT_SOCKET_EMPTY;
    } while (step == CLIENT_SOCKET_TAKEN && s_is_single (arrival));
    s_execute (self, &message);
    if (step == CLIENT_SOCKET_TAKEN)
        router_divide (self, arrival);
}
