//  batch_reply: turns the outcome of a batch into the replies and statistics of its commands.
//  SPDX-License-Identifier: MPL-2.0
#include "batch_impl.h"

#include <sys/param.h>

#include "base/fault_rules.h"
#include "base/mem.h"
#include "redis/protocol/resp_error.h"
#include "redis/transactions/transaction.h"

#define S_COMMANDS_MIN 16 // The limit of a connection never falls below this
#define S_BACKOFF_MAX 6   // After repeated declines, only about one in 64 batches is tried

//  ------------------------------------------------------------------------------------------------
//  Statistics

static void
s_count_error (gateway_t *gateway, batch_item_t *item, bytes_t error)
{
    char text[BATCH_ERROR_PREFIX + 1] = "";
    memcpy (text, error.data, sooner (error.size, BATCH_ERROR_PREFIX));
    gateway_count_error (gateway, text);
    item->has_failed = true;
}

//  The slow log describes a command from its request, and an EXEC from the connection's queue.
static void
s_count_slow (const redis_batch_t *self, redis_connection_t *connection, uint32_t count)
{
    const multi_limits_t limits = transaction_limits (connection->gateway, true);
    bytes_t input = batch_input (connection);
    BATCH_COMMAND (command);
    for (const batch_item_t *item = self->items;
         item < self->items + count && batch_next_command (&input, &command); item++) {
        if (item->is_queued)
            (void) multi_queue (&connection->multi, item->command, command.args, command.count, &limits);
        if (item->is_queued || item->kind == BATCH_MULTI)
            continue;
        redis_request_t request = {
            .gateway = connection->gateway,
            .connection = connection,
            .command = item->command,
            .args = command.args,
            .count = command.count,
            .state = REQUEST_ANSWERED,
            .timing = { .is_timed = true, .has_failed = item->has_failed, .began = self->began }
        };
        if (item->kind == BATCH_EXEC) {
            command_stats_describe_exec (&request);
            multi_clear (&connection->multi);
        }
        command_stats_finish (&request);
    }
    multi_clear (&connection->multi);
}

//  As in any pipeline, a command's time includes its wait for the others.
static void
s_count_commands (const redis_batch_t *self, redis_connection_t *connection, uint32_t count)
{
    gateway_t *gateway = connection->gateway;
    command_stats_t *stats = gateway_command_stats (gateway);
    command_stats_tick (stats);
    uint64_t took = command_stats_now (gateway) - self->began;
    bool is_slow = took >= stats->threshold && stats->commands;
    gateway_counters (gateway)->commands += count;
    connection->commands += count;
    for (const batch_item_t *item = self->items; item < self->items + count; item++)
        if (item->kind == BATCH_MULTI)
            command_stats_add (stats, item->command, false, 0);
        else if (item->is_queued ? self->was_executed : !is_slow)
            command_stats_add (stats, item->command, item->has_failed,
                               item->is_queued ? COMMAND_UNTIMED : took);
    if (is_slow)
        s_count_slow (self, connection, count);
}

//  ------------------------------------------------------------------------------------------------
//  Replies. These functions return the number of commands that they have answered.

static uint32_t
s_answer_from_primary (redis_batch_t *self, redis_connection_t *connection)
{
    const batch_result_t *result = &self->result;
    gateway_stats_t *stats = gateway_counters (connection->gateway);
    mp_reader_t errors = mp_of (result->errors);
    uint64_t position;
    bytes_t error;
    buf_add (&connection->output, result->replies.data, result->replies.size);
    while (!mp_at_end (&errors) && mp_uint (&errors, &position) && mp_bytes (&errors, &error)
           && position < result->count)
        s_count_error (connection->gateway, &self->items[position], error);
    for (uint32_t at = 0; at < result->count; at++) {
        stats->transactions += self->items[at].kind == BATCH_EXEC;
        stats->scripts += self->items[at].kind == BATCH_SCRIPT;
        stats->scripts_at_primary += self->items[at].kind == BATCH_SCRIPT;
    }
    return (uint32_t) result->count;
}

//  Returns false for a command whose reply depends on the outcome.
static bool
s_acknowledge (const batch_item_t *item, buf_t *out)
{
    if (!item->is_queued && item->kind != BATCH_MULTI)
        return false;
    buf_add_text (out, item->is_queued ? "+QUEUED\r\n" : "+OK\r\n");
    return true;
}

//  Divides the array that the merged transaction has returned. That one has already been counted, and so have
//  the errors of its commands.
static uint32_t
s_answer_merged (redis_batch_t *self, redis_connection_t *connection, bytes_t replies)
{
    buf_t *out = &connection->output;
    gateway_stats_t *stats = gateway_counters (connection->gateway);
    uint32_t queued = 0;
    while (replies.size && !bytes_strip_prefix (&replies, "\r\n"))
        replies = bytes_after (replies, 1);
    for (batch_item_t *item = self->items; item < self->items + self->plan.count; item++) {
        queued += item->is_queued;
        if (s_acknowledge (item, out))
            continue;
        bool is_exec = item->kind == BATCH_EXEC;
        if (is_exec)
            resp_write_array ((resp_writer_t) { out, connection->protocol }, queued);
        for (batch_item_t *answered = item - queued; answered < item + !is_exec; answered++) {
            bytes_t reply = batch_next_reply (&replies);
            answered->has_failed = bytes_has_prefix (reply, "-");
            buf_add (out, reply.data, reply.size);
        }
        queued = 0;
    }
    stats->transactions = stats->transactions - 1 + self->plan.transactions;
    return self->plan.count;
}

//  The request has counted the error once, which stands for the last command.
static uint32_t
s_fail_all (redis_batch_t *self, redis_connection_t *connection, bytes_t error)
{
    batch_item_t *last = &self->items[self->plan.count - 1];
    for (batch_item_t *item = self->items; item <= last; item++) {
        if (s_acknowledge (item, &connection->output))
            continue;
        buf_add (&connection->output, error.data, error.size);
        if (item != last)
            s_count_error (connection->gateway, item, bytes_after (error, 1));
    }
    last->has_failed = true;
    return self->plan.count;
}

//  Any error but MAYBE means that nothing was executed, and may concern just one of the commands. The timeout
//  of a RUN concerns them all, because they use one partition.
static bool
s_runs_again (const redis_batch_t *self, resp_error_t error)
{
    if (self->plan.is_merged)
        return error == RESP_ERROR_MAYBE ? LEFT_OUT (merged_once) : !LEFT_OUT (merged_retry);
    return error != RESP_ERROR_MAYBE && error != RESP_ERROR_TIMEOUT;
}

static uint32_t
s_answer (redis_batch_t *self, redis_request_t *request)
{
    redis_connection_t *connection = request->connection;
    bytes_t reply = buf_bytes (&request->reply);
    self->was_executed = self->result.count || (reply.size && !request->timing.has_failed);
    if (self->result.count)
        return s_answer_from_primary (self, connection);
    if (reply.size == 0)
        return 0;
    if (self->was_executed)
        return s_answer_merged (self, connection, reply);
    if (s_runs_again (self, resp_error_of_reply (reply)) && connection->state < CONNECTION_CLOSING) {
        gateway_counters (connection->gateway)->errors--;
        return 0;
    }
    if (!LEFT_OUT (merged_cancels))
        order_note_timeout (request);
    return s_fail_all (self, connection, reply);
}

//  A batch that is cut short or declined wastes work at the primary, so the connection adapts.
static void
s_adapt (const redis_batch_t *self, redis_connection_t *connection, uint32_t answered)
{
    batching_t *state = &connection->batching;
    if (answered == 0) {
        uint64_t size = self->items[self->plan.count - 1].end;
        state->resume_at = batch_offset (connection) + (size << state->declines);
        state->declines += state->declines < S_BACKOFF_MAX;
    } else if (answered < self->plan.count)
        state->commands_max = (uint16_t) (answered > S_COMMANDS_MIN ? answered - answered / 4
                                                                    : S_COMMANDS_MIN);
    else {
        state->declines = 0;
        if (state->commands_max)
            state->commands_max = (uint16_t) sooner (state->commands_max * 17U / 16 + 1, BATCH_COMMANDS_MAX);
    }
}

void
redis_batch_finish (redis_request_t *request)
{
    redis_connection_t *connection = request->connection;
    redis_batch_t *self = connection->batching.current;
    connection->batching.current = NULL;
    if (request->reply.failed) // The outcome is lost, so the commands must not run again
        redis_connection_close (connection, CONNECTION_DEAD);
    if (connection->state != CONNECTION_DEAD && !self->is_replanned) {
        uint32_t answered = s_answer (self, request);
        s_adapt (self, connection, answered);
        if (answered) {
            s_count_commands (self, connection, answered);
            connection->read += self->items[answered - 1].end;
            connection->expected = MAX ((self->result.replies.size + request->reply.size) / answered,
                                        GATEWAY_REPLY_LEAST);
        }
    }
    mem_free (self);
}
