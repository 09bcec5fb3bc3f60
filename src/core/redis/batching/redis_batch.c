//  redis_batch: see redis_batch.h. One muted request stands for all commands. However it ends,
//  redis_batch_finish turns its outcome into their replies.
//  SPDX-License-Identifier: MPL-2.0
#include "redis_batch.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "batch_impl.h"
#include "redis/scripting/batch_sender.h"
#include "redis/scripting/trial.h"
#include "redis/tracking/tracking.h"
#include "storage/operations/in_place.h"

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

static bytes_t
s_describe (redis_request_t *request, batch_request_t *batch, buf_t *texts)
{
    const batch_plan_t *plan = &s_of (request)->plan;
    BATCH_COMMAND (command);
    script_step_t step;
    batch->commands = s_commands (request);
    batch->flags = plan->flags;
    for (bytes_t input = batch->commands; texts && batch_next_command (&input, &command);)
        if (command.kind == BATCH_SCRIPT
            && batch_find_script (&command, gateway_texts (request->gateway), &step) == ZGRID_OK
            && step.source.data != command.args[1].data)
            batch_sender_add_text (texts, step.source);
    return bytes_of (batch->commands.data + plan->key_offset, plan->key_size);
}

//  Any other error means that nothing was done, so the commands then run one by one.
static void
s_finish (redis_request_t *request, const reply_t *outcome)
{
    redis_batch_t *self = s_of (request);
    gateway_t *gateway = request->gateway;
    if (outcome->status == ZGRID_OK && request->sender->result.count > self->plan.count)
        request_fail_status (request, &(reply_t) { .status = ZGRID_MAYBE });
    else if (outcome->status == ZGRID_TIMEOUT || outcome->status == ZGRID_MAYBE)
        request_fail_status (request, outcome);
    else {
        if (outcome->status == ZGRID_OK)
            self->result = request->sender->result;
        self->is_replanned = outcome->status == ZGRID_MISMATCH && outcome->value.integer == IN_PLACE_SPANS
                             && self->plan.spans;
        if (self->is_replanned)
            gateway_suspend_spanning (gateway, S_NO_SPANNING_MS);
        request_done (request);
    }
}

static void
s_forget (redis_request_t *request)
{
    batch_sender_clear (request->memory, request->gateway);
}

static void
s_send (redis_request_t *request)
{
    static const batch_sender_ops_t ops = { s_describe, s_finish };
    batch_sender_t *sender = request_state (request, sizeof *sender);
    if (!sender)
        return;
    request->forget = s_forget;
    sender->ops = &ops;
    sender->writes = s_of (request)->plan.writes;
    sender->publishes = s_of (request)->plan.publishes;
    batch_sender_start (sender, request);
}

//  ------------------------------------------------------------------------------------------------
//  Merging

//  Returns false if the transaction has no room for it.
static bool
s_queue (redis_connection_t *connection, const command_t *command, const batch_command_t *parsed)
{
    const multi_limits_t limits = transaction_limits (connection->gateway, true);
    if (connection->tracker)
        tracker_begin (
            &(redis_request_t) {
                .connection = connection, .command = command, .args = parsed->args, .count = parsed->count },
            true);
    return !multi_queue (&connection->multi, command, parsed->args, parsed->count, &limits);
}

static void
s_run_merged (redis_request_t *request)
{
    multi_t *multi = &request->connection->multi;
    const batch_item_t *item = s_of (request)->items;
    const command_t *culprit;
    BATCH_COMMAND (command);
    bool fits = true;
    multi->orders_messages = publisher_is_ordered (request->gateway);
    for (bytes_t input = s_commands (request); fits && batch_next_command (&input, &command); item++)
        fits = item->kind == BATCH_MULTI || item->kind == BATCH_EXEC
               || s_queue (request->connection, item->command, &command);
    request->command = command_find (request_arg (request, 0));
    if (request->connection->tracker)
        tracker_begin (request, false);
    if (fits
        && !multi_plan (multi, gateway_config (request->gateway)->partitions,
                        gateway_format (request->gateway).level, &culprit))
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
    connection->last_command_at = gateway_moment (connection->gateway)->wall;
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
