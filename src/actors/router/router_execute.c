//  router_execute: executes a client's message without keeping a copy of it. That is possible while records
//  pass through (forward.h), because they are never sent a second time. Each record is decoded once and added
//  to the batch of its storage actor. Whatever cannot be executed this way is dispatched instead.
//
//  A client that pipelines sends many messages with one record each. Those that were read together form a
//  *series*: they are executed or forwarded like one message, but each gets a separate reply.
//
//  Many clients with one request in flight form a *crowd*. Their records share a batch too, so that they
//  share the storage actor's lock and the readings of the clock, and so that their cache misses overlap.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include "data/partition/intent.h"
#include "protocol/op_options.h"
#include "protocol/slot.h"

#define S_SERIES_MAX 64   // Messages in a series or a crowd
#define S_PAUSE_MS 100    // No crowd is gathered for this long after a storage actor has declined one
#define S_SINGLE_MAX 1024 // Bytes of each; larger ones gain nothing
#define S_EXEC_MAX 65536  // Larger transactions take long, and are left to the storage actor's thread
#define S_JOIN_MAX 65536  // Larger replies of a storage actor are not joined with those of the others
#define S_ROUTE_MAX 255   // ZeroMQ's limit for a routing ID

//  ------------------------------------------------------------------------------------------------
//  Filling the batches

//  True for a record on one key that takes little time and does not wait for a lock.
static bool
s_is_quick (const request_t *request)
{
    options_t options;
    const char *why;
    if (request->faulty || !request->has_key || op_info (request->op)->routing != ROUTING_KEY
        || op_has_trait (request->op, TRAIT_ARCHIVE | TRAIT_WAITS | TRAIT_AUDITED))
        return false;
    //  It may be parked, or change its connection. Searching is cheaper than decoding, and a false match
    //  only takes the longer way.
    if (request->options.size
        && (memmem (request->options.data, request->options.size, "yield", strlen ("yield"))
            || memmem (request->options.data, request->options.size, "announce", strlen ("announce"))))
        return false;
    if (op_has_trait (request->op, TRAIT_RECORDS))
        return request->value.bytes.size <= S_EXEC_MAX;
    return request->op != OP_LOCK
           || (options_decode (request->options, &options, &why) && options.given & OPT_wait
               && options.wait == 0);
}

static bool
s_is_valid_with (const request_t *request)
{
    options_t options;
    const char *why;
    return request->op == OP_WITH && !request->faulty && op_options_decode (request, &options, &why)
           && forward_check_session (&options, &why) && !(options.given & OPT_announce);
}

static inline uint32_t
s_actor_of (const router_t *self, const request_t *request)
{
    return slot_partition (slot_of_key (request->key), self->partitions) % self->actors;
}

//  Adds a record to its batch, after the WITH records that precede it. False without memory.
static bool
s_add (router_t *self, const request_t *request)
{
    uint32_t actor = s_actor_of (self, request);
    router_batch_t *batch = &self->batches[actor];
    if (!(self->batched >> actor & 1)) {
        self->batched |= UINT64_C (1) << actor;
        buf_reset (&batch->requests);
        batch->with_size = batch->scripts = 0;
    }
    if (batch->with_size < self->with.size)
        buf_add (&batch->requests, self->with.data + batch->with_size, self->with.size - batch->with_size);
    batch->with_size = self->with.size;
    batch->scripts += request->op == OP_RUN;
    buf_add (&batch->requests, request, sizeof *request);
    return !batch->requests.failed;
}

//  Empties the batches. Returns false if this client's records must be dispatched.
static bool
s_begin (router_t *self, const client_msg_t *message)
{
    self->batched = 0;
    buf_reset (&self->with);
    if (message->busy || !self->directory->storages[0]
        || !forward_passes_through (self->forward, message->route))
        return false;
    if (forward_has_due (self->forward)) // The client's earlier records may be among them
        router_send_forwarded (self);
    return !forward_has_due (self->forward);
}

static bool
s_add_message (router_t *self, const client_msg_t *message)
{
    mp_reader_t reader = message->records;
    request_t request;
    wire_step_t step;
    for (uint64_t count = 0; (step = wire_next_request (&reader, &request)) == WIRE_RECORD; count++) {
        if (s_is_valid_with (&request))
            buf_add (&self->with, &request, sizeof request);
        else if (!s_is_quick (&request) || !s_add (self, &request))
            return false;
        if (count >= self->batch_max)
            return false;
    }
    //  A client that sends an envelope expects one reply, which several storage actors cannot promise
    bool several = self->batched & (self->batched - 1);
    return step == WIRE_END && self->batched && !self->with.failed && !(message->envelope_count && several);
}

//  Copies a message with one small record to self->series, because its own frames will soon be gone. Returns
//  false if it is any other message.
static inline bool
s_copy_single (router_t *self, const client_msg_t *message, request_t *request)
{
    options_t options;
    const char *why;
    if (message->busy || message->envelope_count || message->attachment_count
        || message->body.size > S_SINGLE_MAX || proxy_route_has_hops (message->route))
        return false;
    size_t start = self->series.size;
    buf_add (&self->series, message->records.at, (size_t) (message->records.end - message->records.at));
    mp_reader_t reader = mp_of (bytes_of (self->series.data + start, self->series.size - start));
    return wire_next_request (&reader, request) == WIRE_RECORD && mp_at_end (&reader) && s_is_quick (request)
           && !(request->op == OP_GET && request->options.size
                && options_decode (request->options, &options, &why) && options.given & OPT_attach);
}

//  Forwarded replies wait briefly for the others of their series, so reads and writes are then kept apart.
static bool
s_add_single (router_t *self, const client_msg_t *message, bool executes, bool *writes)
{
    request_t request;
    size_t start = self->series.size;
    bool added = s_copy_single (self, message, &request)
                 && (executes ? s_add (self, &request)
                              : start == WIRE_SIGNATURE_SIZE || op_info (request.op)->writes == *writes);
    if (added)
        *writes = op_info (request.op)->writes;
    else
        self->series.size = start;
    return added;
}

//  ------------------------------------------------------------------------------------------------
//  Executing the batches

static void
s_dispatch_body (router_t *self, const client_msg_t *sender, const buf_t *body, bool series)
{
    client_msg_t message = *sender;
    message.body = buf_bytes (body);
    if (body->failed)
        self->counters.dropped++;
    else if (body->size > WIRE_SIGNATURE_SIZE && wire_open (message.body, &message.records))
        router_dispatch (self, &message, series);
}

//  Dispatches the records of a busy storage actor.
static void
s_dispatch_rest (router_t *self, const client_msg_t *message, const client_msg_t *batch, bool series)
{
    buf_reset (&self->unexecuted);
    wire_begin (&self->unexecuted);
    for (size_t index = 0; index < batch->request_count; index++)
        buf_add (&self->unexecuted, batch->requests[index].raw.data, batch->requests[index].raw.size);
    s_dispatch_body (self, message, &self->unexecuted, series);
    buf_trim (&self->unexecuted, ROUTER_KEEP);
}

//  Sends the reply in self->output, or joins it with those of other storage actors. Returns the number of
//  joined records.
static uint64_t
s_answer (router_t *self, const client_msg_t *message, bool series)
{
    const storage_output_t *output = &self->output;
    bool is_only = !self->batched && self->joined.size == WIRE_SIGNATURE_SIZE;
    if (series)
        router_reply_singly (self, message->route, output->frames[0]);
    else if (is_only || output->count > 1 || output->body.size > S_JOIN_MAX)
        router_reply (self, message->route, message->envelope, message->envelope_count, output->frames,
                      output->count, output->records);
    else {
        buf_add (&self->joined, output->body.data + WIRE_SIGNATURE_SIZE,
                 output->body.size - WIRE_SIGNATURE_SIZE);
        return output->records;
    }
    return 0;
}

//  Returns the number of joined records.
static uint64_t
s_execute_batch (router_t *self, uint32_t actor, const client_msg_t *message, const reply_route_t *back)
{
    buf_t *requests = &self->batches[actor].requests;
    client_msg_t batch = { .sender = message->sender,
                           .route = message->route,
                           .socket = message->socket,
                           .requests = (const request_t *) (void *) requests->data,
                           .request_count = requests->size / sizeof (request_t),
                           .attachments = message->attachments,
                           .attachment_count = message->attachment_count };
    uint64_t joined = 0;
    while (batch.request_count) {
        execute_outcome_t outcome = self->batches[actor].scripts >= FORWARD_MANY_SCRIPTS
                                        ? EXECUTE_BUSY
                                        : router_execute_at (self, actor, message->route, &batch, back);
        if (outcome == EXECUTE_BUSY) {
            s_dispatch_rest (self, message, &batch, back->stops);
            break;
        }
        size_t done = back->stops ? self->output.records : batch.request_count;
        batch.requests += done;
        batch.request_count -= done;
        if (message->route.size)
            client_socket_records (self->clients, done);
        if (outcome == EXECUTE_ANSWERED)
            joined += s_answer (self, message, back->stops);
        else if (outcome == EXECUTE_HELD) {
            self->held++;
            client_socket_flight (self->clients, message->route, 1);
        }
    }
    buf_trim (requests, ROUTER_KEEP);
    return joined;
}

static void
s_execute (router_t *self, const client_msg_t *message, bool series)
{
    uint8_t requester[2 + S_ROUTE_MAX];
    bytes_t before[1 + WIRE_ENVELOPE_MAX];
    requester[0] = (uint8_t) self->index;
    requester[1] = series ? REQUESTER_SERIES : REQUESTER_CLIENT;
    if (message->route.size)
        memcpy (requester + 2, message->route.data, message->route.size);
    before[0] = bytes_of (requester, 2 + message->route.size);
    for (size_t index = 0; index < message->envelope_count; index++)
        before[1 + index] = message->envelope[index];
    const reply_route_t back = { .way = REPLY_TO_ROUTER,
                                 .attach = !series,
                                 .split = series || message->route.size == 0,
                                 .stops = series,
                                 .before = before,
                                 .before_count = 1 + message->envelope_count };
    uint64_t joined = 0;
    buf_reset (&self->joined);
    wire_begin (&self->joined);
    while (self->batched) {
        uint32_t actor = (uint32_t) __builtin_ctzll (self->batched);
        self->batched &= self->batched - 1;
        joined += s_execute_batch (self, actor, message, &back);
    }
    bytes_t body = buf_bytes (&self->joined);
    if (joined && self->joined.failed)
        self->counters.dropped++;
    else if (joined)
        router_reply (self, message->route, message->envelope, message->envelope_count, &body, 1, joined);
}

void
router_handle (router_t *self, const client_msg_t *message)
{
    if (s_begin (self, message) && s_add_message (self, message))
        s_execute (self, message, false);
    else
        router_dispatch (self, message, false);
}

static void
s_handle_series (router_t *self, client_msg_t *message)
{
    uint8_t route[CONN_ID_SIZE];
    memcpy (route, message->route.data, sizeof route);
    const client_msg_t series = { .route = bytes_of (route, sizeof route),
                                  .sender = message->sender,
                                  .socket = message->socket,
                                  .user = message->user };
    client_socket_step_t step = CLIENT_SOCKET_TAKEN;
    bool executes = s_begin (self, message), writes = false;
    wire_begin (&self->series);
    for (uint32_t count = 1; step == CLIENT_SOCKET_TAKEN && s_add_single (self, message, executes, &writes);
         count++) {
        bool more = count < S_SERIES_MAX && count < self->batch_max && client_socket_has_more (self->clients);
        step = more ? client_socket_receive (self->clients, true, message, self->now) : CLIENT_SOCKET_EMPTY;
    }
    if (executes)
        s_execute (self, &series, true);
    else
        s_dispatch_body (self, &series, &self->series, true);
    if (step == CLIENT_SOCKET_TAKEN)
        router_handle (self, message);
}

//  ------------------------------------------------------------------------------------------------
//  Crowds

typedef struct {
    const client_stat_t *sender;
    bytes_t body; // In router_t.series
    request_t request;
    uint32_t actor;
    bool is_executed;
    uint8_t route[CONN_ID_SIZE];
} s_crowd_message_t;

_Static_assert(S_SERIES_MAX < CLIENT_STATS_RECENT, "a crowd must not outlive its rows of statistics");

//  False for records that need to know their client, may wait for the journal, or affect later records.
static bool
s_may_join_crowd (const request_t *request)
{
    return !op_has_trait (request->op, TRAIT_ORIGIN) && request->op != OP_EXEC && request->op != OP_RUN
           && !wire_id_is_in_order (request->id) && !bytes_equal (request->map, intent_map ());
}

static bool
s_gather (router_t *self, const client_msg_t *message, s_crowd_message_t *gathered)
{
    size_t start = self->series.size;
    if (!client_socket_is_consumed (self->clients) || !forward_passes_through (self->forward, message->route))
        return false;
    buf_add (&self->series, WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE);
    if (!s_copy_single (self, message, &gathered->request) || !s_may_join_crowd (&gathered->request))
        return false;
    memcpy (gathered->route, message->route.data, sizeof gathered->route);
    gathered->sender = message->sender;
    gathered->body = bytes_of (self->series.data + start, self->series.size - start);
    gathered->actor = s_actor_of (self, &gathered->request);
    gathered->is_executed = false;
    return true;
}

//  Sends each record in self->output to its client. The signature overwrites the end of the previous record,
//  which has been sent by then, so that a large value needs no further copy.
static void
s_answer_crowd (router_t *self, const op_stats_client_t *clients, size_t count)
{
    buf_t *body = &self->output.body;
    mp_reader_t reader = mp_of (bytes_after (buf_bytes (body), WIRE_SIGNATURE_SIZE));
    bytes_t record;
    for (size_t index = 0; index < count && mp_raw (&reader, &record); index++) {
        uint8_t *start = body->data + (record.data - body->data) - WIRE_SIGNATURE_SIZE;
        memmove (start, body->data, WIRE_SIGNATURE_SIZE);
        const bytes_t frame = bytes_of (start, WIRE_SIGNATURE_SIZE + record.size);
        client_socket_select (self->clients, clients[index].sender);
        client_socket_reply (self->clients, clients[index].route, NULL, 0, &frame, 1, 1, self->now);
    }
}

//  Executes the records of one storage actor, unless it declines.
static void
s_execute_crowd (router_t *self, uint32_t actor, s_crowd_message_t *crowd, size_t crowd_size)
{
    s_crowd_message_t *messages[S_SERIES_MAX];
    request_t requests[S_SERIES_MAX];
    op_stats_client_t clients[S_SERIES_MAX];
    size_t count = 0;
    for (s_crowd_message_t *message = crowd; message < crowd + crowd_size; message++)
        if (message->actor == actor) {
            messages[count] = message;
            requests[count] = message->request;
            clients[count++] = (op_stats_client_t) { bytes_of (message->route, CONN_ID_SIZE),
                                                     message->sender };
        }
    const uint8_t requester[] = { (uint8_t) self->index, REQUESTER_SERIES };
    const bytes_t before = bytes_of (requester, sizeof requester);
    for (size_t done = 0; done < count;) {
        const client_msg_t batch = { .requests = requests + done, .request_count = count - done };
        const reply_route_t back = { .way = REPLY_TO_ROUTER,
                                     .stops = true,
                                     .before = &before,
                                     .before_count = 1,
                                     .clients = clients + done };
        execute_outcome_t outcome = router_execute_at (self, actor, clients[done].route, &batch, &back);
        assert (outcome != EXECUTE_HELD);
        if (outcome == EXECUTE_BUSY) {
            self->gather_at = self->now + S_PAUSE_MS;
            return;
        }
        if (outcome == EXECUTE_ANSWERED)
            s_answer_crowd (self, back.clients, self->output.records);
        for (size_t end = done + self->output.records; done < end && done < count; done++) {
            messages[done]->is_executed = true;
            client_socket_select (self->clients, clients[done].sender);
            client_socket_records (self->clients, 1);
        }
    }
}

static void
s_handle_singly (router_t *self, const s_crowd_message_t *gathered)
{
    client_msg_t message = { .route = bytes_of (gathered->route, sizeof gathered->route),
                             .sender = gathered->sender,
                             .socket = self->clients,
                             .body = gathered->body };
    wire_open (message.body, &message.records);
    client_socket_select (self->clients, message.sender);
    router_handle (self, &message);
}

//  Returns true if it leaves a message that could not join the crowd.
static bool
s_handle_crowd (router_t *self, client_msg_t *message)
{
    s_crowd_message_t crowd[S_SERIES_MAX];
    client_socket_step_t step = CLIENT_SOCKET_TAKEN;
    uint64_t actors = 0;
    size_t count = 0, most = sooner (S_SERIES_MAX, self->batch_max);
    while (step == CLIENT_SOCKET_TAKEN && s_gather (self, message, &crowd[count])) {
        actors |= UINT64_C (1) << crowd[count++].actor;
        step = count < most ? client_socket_receive (self->clients, true, message, self->now)
                            : CLIENT_SOCKET_EMPTY;
    }
    if (count == 0) // If most messages are unsuitable, it is a waste to examine each of them
        self->gather_at = self->now + 1;
    for (; actors; actors &= actors - 1)
        s_execute_crowd (self, (uint32_t) __builtin_ctzll (actors), crowd, count);
    for (size_t index = 0; index < count; index++)
        if (!crowd[index].is_executed)
            s_handle_singly (self, &crowd[index]);
    if (step == CLIENT_SOCKET_TAKEN)
        client_socket_select (self->clients, message->sender);
    return step == CLIENT_SOCKET_TAKEN;
}

//  The records point into self->series, so it must not move while it is filled.
static bool
s_reset_series (router_t *self)
{
    buf_reset (&self->series);
    return buf_reserve (&self->series, S_SERIES_MAX * S_SINGLE_MAX);
}

void
router_handle_plain (router_t *self, client_msg_t *message)
{
    if (self->now >= self->gather_at && poll_source_is_ready (client_socket_source (self->clients))
        && s_begin (self, message) && s_reset_series (self) && !s_handle_crowd (self, message))
        return;
    if (client_socket_has_more (self->clients) && !proxy_route_has_hops (message->route)
        && s_reset_series (self))
        s_handle_series (self, message);
    else
        router_handle (self, message);
}
