//  redis_batch: see redis_batch.h. One muted request stands for all commands. However it ends,
//  redis_batch_finish turns its outcome into their replies.
//  SPDX-License-Identifier: MPL-2.0
#include "redis_batch.h"

#include <zgrid_error.h>

#include "base/fault_rules.h"
#include "base/mem.h"
#include "batch_impl.h"
#include "redis/transactions/publisher.h"
#include "redis/scripting/trial.h"
#include "storage/in_place.h"

#define S_NO_SPANNING_MS 10000

static redis_batch_t *
s_of (const redis_request_t *request)
{
    return request->connection->batching.current;
}

static bytes_t
s_commands (const redis_request_t *request)
{
    const redis_batch_t *self = s_of (request);
    return bytes_of (batch_input (request->connection).data, self->items[self->plan.count - 1].end);
}

//  ------------------------------------------------------------------------------------------------
//  Running at the primary

static void
s_published (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) reply;
    (void) mark;
    request_done (request);
}

//  Returns false if there is nothing to wait for.
static bool
s_publish (redis_request_t *request, bytes_t messages)
{
    (void) publisher_add (request->memory, request, messages);
    return publisher_send (request->memory, request, s_published);
}

//  Subscribers get the messages even if the client has disconnected.
static void
s_orphan_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    batch_result_t result;
    (void) mark;
    request->on_orphan_reply = NULL;
    if (reply->status == ZGRID_OK && batch_decode_result (reply->value, &result))
        (void) s_publish (request, result.messages);
}

static void
s_close_publisher (redis_request_t *request)
{
    publisher_close (request->memory, request->gateway);
}

//  Returns false if the request has failed.
static bool
s_open_publisher (redis_request_t *request, options_t *options)
{
    publisher_t *publisher = request_state (request, sizeof *publisher);
    if (!publisher)
        return false;
    request->forget = s_close_publisher;
    request->on_orphan_reply = s_orphan_replied;
    publisher_open (publisher, request, options);
    return true;
}

//  Returns false if the result is unusable. It is copied if it has to wait for its messages.
static bool
s_take_result (redis_request_t *request, value_t value)
{
    redis_batch_t *self = s_of (request);
    batch_result_t result;
    if (!batch_decode_result (value, &result) || result.count == 0 || result.count > self->plan.count)
        return false;
    if (result.messages.size) {
        buf_add (&request->kept, value.bytes.data, value.bytes.size);
        value.bytes = buf_bytes (&request->kept);
        if (request->kept.failed || !batch_decode_result (value, &result))
            return false;
    }
    self->result = result;
    return true;
}

static void
s_send (redis_request_t *request);

static void
s_declined (redis_request_t *request, const reply_t *reply)
{
    redis_batch_t *self = s_of (request);
    gateway_t *gateway = request->gateway;
    int64_t reason = reply->status == ZGRID_MISMATCH && reply->value.kind == VALUE_INT ? reply->value.integer
                                                                                       : IN_PLACE_DECLINED;
    if (reply->status == ZGRID_NOTFOUND && !self->has_sent_texts) {
        self->has_sent_texts = true;
        s_send (request);
    } else if (reason == IN_PLACE_WRITES && !self->plan.writes) {
        self->plan.writes = true;
        s_send (request);
    } else {
        self->is_replanned = reason == IN_PLACE_SPANS && self->plan.spans;
        if (self->is_replanned)
            gateway->no_spanning_until = gateway->moment.now + S_NO_SPANNING_MS;
        request_done (request);
    }
}

static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    request->on_orphan_reply = NULL;
    if (reply->status == ZGRID_TIMEOUT || (reply->status == ZGRID_MAYBE && !LEFT_OUT (batch_once)))
        request_fail_status (request, reply);
    else if (reply->status != ZGRID_OK)
        s_declined (request, reply);
    else if (!s_take_result (request, reply->value))
        request_fail_status (request, &(reply_t) { .status = ZGRID_MAYBE });
    else if (!s_of (request)->plan.publishes || !s_publish (request, s_of (request)->result.messages))
        request_done (request);
}

static void
s_collect_texts (const redis_request_t *request, buf_t *out)
{
    const uint8_t *seen[BATCH_SCRIPTS_MAX];
    uint32_t count = 0;
    batch_command_t command;
    script_step_t step;
    for (bytes_t input = s_commands (request);
         count < BATCH_SCRIPTS_MAX && batch_next_command (&input, &command);) {
        if (command.kind != BATCH_SCRIPT
            || batch_find_script (&command, &request->gateway->texts, &step) != ZGRID_OK)
            continue;
        bool is_sent = step.source.data == command.args[1].data;
        for (uint32_t at = 0; at < count; at++)
            is_sent = is_sent || seen[at] == step.source.data;
        if (!is_sent)
            wire_add_bytes (out, step.source);
        seen[count++] = step.source.data;
    }
}

static uint32_t
s_next_seed (gateway_t *gateway)
{
    if (!gateway->batch_seed && gateway->port.random)
        gateway->port.random (gateway->port.arg, (uint8_t *) &gateway->batch_seed,
                              sizeof gateway->batch_seed);
    return ++gateway->batch_seed * 2654435761U;
}

static void
s_send (redis_request_t *request)
{
    const redis_batch_t *self = s_of (request);
    gateway_t *gateway = request->gateway;
    buf_t texts = BUF_INIT, *encoded = request_scratch (request);
    if (request->connection->state == CONNECTION_DEAD) { // Its input may be gone
        request_done (request);
        return;
    }
    options_t options = { .given = self->plan.writes ? 0 : OPT_read, .read = bytes_str ("lease") };
    if (self->plan.publishes && !s_open_publisher (request, &options))
        return;
    if (self->has_sent_texts)
        s_collect_texts (request, &texts);
    const batch_request_t batch = { .protocol = request->connection->protocol,
                                    .seed = s_next_seed (gateway),
                                    .flags = self->plan.flags,
                                    .commands = s_commands (request),
                                    .texts = buf_bytes (&texts) };
    const grid_request_t run = { .op = OP_RUN,
                                 .map = request_map (request),
                                 .key = bytes_of (batch.commands.data + self->plan.key_offset,
                                                  self->plan.key_size),
                                 .has_key = true,
                                 .value = batch_encode_request (&batch, encoded),
                                 .options = &options };
    bool fits = !texts.failed && !encoded->failed && encoded->size <= gateway->config.value_max;
    buf_clear (&texts);
    if (fits)
        request_send (request, &run, s_replied, 0);
    else
        request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  Merged transactions

static void
s_run_merged (redis_request_t *request)
{
    multi_t *multi = &request->connection->multi;
    const multi_limits_t limits = transaction_limits (request->gateway, true);
    const batch_item_t *item = s_of (request)->items;
    const command_t *culprit;
    batch_command_t command;
    bool fits = true;
    multi->orders_messages = publisher_is_ordered (request->gateway);
    for (bytes_t input = s_commands (request); fits && batch_next_command (&input, &command); item++)
        fits = !item->is_queued || !multi_queue (multi, item->command, command.args, command.count, &limits);
    if (fits && !multi_plan (multi, &culprit))
        transaction_run (request, trial_run);
    else {
        multi_clear (multi);
        request_done (request);
    }
}

bool
redis_batch_start (redis_connection_t *connection)
{
    static const bytes_t name = { (const uint8_t *) "EXEC", sizeof "EXEC" - 1 };
    redis_batch_t *self = batch_plan (connection);
    redis_request_t *request = self ? request_new (connection, &name, 1) : NULL;
    if (!request) {
        mem_free (self);
        return false;
    }
    self->began = command_stats_now (connection->gateway);
    connection->batching.current = self;
    connection->batching.on_done = redis_batch_finish;
    connection->last_command = request->command = self->items[self->plan.count - 1].command;
    connection->last_command_at = connection->gateway->moment.wall;
    request->mute = true;
    request_begin (request);
    order_make_barrier (request);
    if (self->plan.is_merged)
        s_run_merged (request);
    else
        s_send (request);
    request_release (request);
    return true;
}
