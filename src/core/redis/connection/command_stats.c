//  command_stats: see command_stats.h.
//  SPDX-License-Identifier: MPL-2.0
#include "command_stats.h"

#include <sys/param.h>

#include "base/mem.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "request_impl.h"
#include "slow_command.h"
#include "monitoring/statistics/stats_request.h"

#define S_QUIET_NS 1000000000u // Between two entries for the same simple command
#define S_TRACING_NS 1000000u  // With a threshold below this, the user wants to see every command
#define S_SIMPLE_BYTES 65536u  // A larger command can be slow because of its size

void
command_stats_reset (command_stats_t *self)
{
    for (uint32_t at = 0; self->commands && at < commands_count; at++) {
        mem_free (self->commands[at].times);
        self->commands[at] = (command_stat_t) { 0 };
    }
}

void
command_stats_clear (command_stats_t *self)
{
    command_stats_reset (self);
    mem_free (self->commands);
    self->commands = NULL;
    slow_log_destroy (&self->slow);
    buf_clear (&self->words);
}

//  Returns false if out of memory.
static bool
s_allocate (command_stats_t *self)
{
    return self->commands || (self->commands = mem_alloc_zero (commands_count, sizeof (command_stat_t)));
}

//  Returns NULL if out of memory.
static histogram_t *
s_histogram (command_stat_t *stat)
{
    if (!stat->times
        && (stat->times = mem_alloc (sizeof (histogram_t) + STATS_TABLE_ROOM * sizeof (uint64_t))))
        histogram_init (stat->times, STATS_TABLE_BITS, STATS_TABLE_TOP,
                        (uint64_t *) (void *) (stat->times + 1));
    return stat->times;
}

static void
s_flush (command_stat_t *stat)
{
    if (stat->repeats && s_histogram (stat))
        histogram_add_many (stat->times, stat->took, stat->repeats);
    stat->repeats = 0;
}

static uint64_t
s_now (gateway_t *gateway)
{
    command_stats_t *self = &gateway->command_stats;
    if (!self->now)
        self->now = gateway->context.config.clock ? gateway->context.config.clock ()
                                                  : gateway->context.moment.now * 1000000;
    return self->now;
}

//  ------------------------------------------------------------------------------------------------
//  Timing

//  The parser returns the arguments in order and within one buffer, so one copy covers them.
static void
s_keep_excerpt (redis_request_t *request)
{
    command_timing_t *timing = &request->timing;
    const bytes_t *args = request->args, *last = &args[request->count - 1];
    uint32_t count = MIN (request->count, COMMAND_EXCERPT_WORDS);
    for (uint32_t at = 0; at < count; at++)
        timing->words[at] = (command_word_t) { (uint32_t) (args[at].data - args[0].data),
                                               (uint32_t) args[at].size };
    timing->request_size = (uint32_t) (last->data + last->size - args[0].data);
    memcpy (timing->words + count, args[0].data, MIN (timing->request_size, COMMAND_EXCERPT_BYTES));
}

void
command_stats_execute (redis_request_t *request)
{
    gateway_t *gateway = request->gateway;
    request->timing.is_timed = s_allocate (&gateway->command_stats);
    request->timing.began = s_now (gateway);
    request->timing.request_size = 0;
    gateway->context.config.execute (request);
    if (request->state == REQUEST_RUNNING && !request->kept_args)
        s_keep_excerpt (request);
}

void
command_stats_reject (gateway_t *gateway, const command_t *command)
{
    if (command && command_has_handler (command) && s_allocate (&gateway->command_stats))
        gateway->command_stats.commands[command - commands].rejected++;
}

void
command_stats_restart (redis_request_t *request)
{
    if (request->timing.is_timed)
        request->timing.began = s_now (request->gateway);
}

static uint64_t
s_elapsed (redis_request_t *request)
{
    uint32_t flags = request->command->flags;
    if (flags & COMMAND_ALONE || (request->state == REQUEST_ANSWERED && !(flags & COMMAND_FAST)))
        command_stats_tick (&request->gateway->command_stats);
    if (!request->timing.began || flags & COMMAND_WAITS_FOR_LOCK)
        return 0;
    return s_now (request->gateway) - request->timing.began;
}

void
command_stats_describe_exec (redis_request_t *request)
{
    command_stats_t *self = &request->gateway->command_stats;
    self->described = NULL;
    if (!request->timing.is_timed || s_elapsed (request) < self->threshold)
        return;
    slow_command_describe_exec (request, &self->words);
    self->described = request;
}

//  A simple command is slow only because it has waited for something else, such as a script or a disk. That
//  delays many of them, and they must not push the cause out of the log.
static bool
s_is_repetition (const redis_request_t *request, command_stat_t *stat)
{
    const command_stats_t *self = &request->gateway->command_stats;
    bool is_simple = (request->command->flags & COMMAND_FAST || request->command->id == COMMAND_ID_SET)
                     && request->timing.request_size <= S_SIMPLE_BYTES;
    if (!is_simple || self->threshold < S_TRACING_NS)
        return false;
    if (self->now < stat->quiet_until)
        return true;
    stat->quiet_until = self->now + S_QUIET_NS;
    return false;
}

//  Inlining this would slow down every command.
__attribute__ ((noinline)) static void
s_log (redis_request_t *request, command_stat_t *stat, uint64_t took)
{
    command_stats_t *self = &request->gateway->command_stats;
    //  AUTH and HELLO contain passwords, and checking those is slow on purpose.
    if (request->command->flags & COMMAND_NO_AUTH)
        return;
    stat->slow++;
    if (s_is_repetition (request, stat) || (!self->slow && !(self->slow = slow_log_new ())))
        return;
    if (self->described != request)
        buf_reset (&self->words);
    self->described = NULL;
    slow_command_log (request, took, &self->words, self->slow);
}

uint64_t
command_stats_now (gateway_t *gateway)
{
    (void) s_allocate (&gateway->command_stats);
    return s_now (gateway);
}

static inline void
s_count (command_stat_t *stat, bool has_failed, uint64_t took)
{
    stat->calls++;
    stat->failed += has_failed;
    if (took == COMMAND_UNTIMED)
        return;
    if (took != stat->took) {
        s_flush (stat);
        stat->took = took;
    }
    stat->repeats++;
}

void
command_stats_add (command_stats_t *self, const command_t *command, bool has_failed, uint64_t took)
{
    if (self->commands)
        s_count (&self->commands[command - commands], has_failed, took);
}

void
command_stats_finish (redis_request_t *request)
{
    command_stats_t *self = &request->gateway->command_stats;
    //  A batch counts its commands itself.
    if (!request->timing.is_timed
        && !(request->in_multi && self->commands && !request->connection->batching.current))
        return;
    command_stat_t *stat = &self->commands[request->command - commands];
    uint64_t took = request->timing.is_timed ? s_elapsed (request) : COMMAND_UNTIMED;
    request->timing.is_timed = false;
    s_count (stat, request->timing.has_failed, took);
    if (took >= self->threshold && took != COMMAND_UNTIMED)
        s_log (request, stat, took);
}

//  ------------------------------------------------------------------------------------------------
//  Reports

static void
s_add_gateway (void *arg, gateway_t *gateway)
{
    command_stats_t *sum = arg;
    for (uint32_t at = 0; gateway->command_stats.commands && at < commands_count; at++) {
        command_stat_t *from = &gateway->command_stats.commands[at], *to = &sum->commands[at];
        s_flush (from);
        to->calls += from->calls;
        to->failed += from->failed;
        to->rejected += from->rejected;
        if (from->times && s_histogram (to))
            histogram_merge (to->times, from->times);
    }
}

bool
command_stats_sum (gateway_t *gateway, command_stats_t *sum)
{
    if (!s_allocate (sum))
        return false;
    gateway_visit (gateway, s_add_gateway, sum);
    return true;
}

static bool
s_report_commands (command_stats_t *self, stats_table_t *table)
{
    for (uint32_t at = 0; self->commands && at < commands_count; at++) {
        command_stat_t *stat = &self->commands[at];
        s_flush (stat);
        const cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_commands_command] = { .bytes = bytes_str (commands[at].name) },
            [CELL_commands_calls] = { .number = stat->calls },
            [CELL_commands_failed] = { .number = stat->failed },
            [CELL_commands_rejected] = { .number = stat->rejected },
            [CELL_commands_slow] = { .number = stat->slow },
            [CELL_commands_time_ns] = { .number = stat->times ? (uint64_t) stat->times->sum : 0 }
        };
        if ((stat->calls || stat->rejected) && !stats_table_add (table, cells))
            return false;
    }
    return true;
}

//  The network layer has a row with the counters of each connection, which these rows are merged with.
static bool
s_report_clients (const gateway_t *gateway, stats_table_t *table)
{
    const redis_connection_t *connection;
    TAILQ_FOREACH (connection, &gateway->connections, list) {
        char id[2 * SLOW_LOG_CLIENT_MAX + 1];
        slow_log_record_t sender = slow_command_sender (connection);
        const char *port = strrchr (connection->address, ':');
        size_t host_size = port ? (size_t) (port - connection->address) : 0;
        const command_t *last = connection->last_command;
        const cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_clients_client] = { .bytes = bytes_str (stats_request_hex (sender.client, id, sizeof id)) },
            [CELL_clients_door] = { .bytes = bytes_str ("redis") },
            [CELL_clients_address] = { .bytes = host_size ? bytes_of (connection->address, host_size)
                                                          : bytes_str ("local") },
            [CELL_clients_in_flight] = { .number = connection->requests },
            [CELL_clients_user] = { .bytes = sender.user },
            [CELL_clients_name] = { .bytes = bytes_of (sender.name.data,
                                                       MIN (sender.name.size, SLOW_LOG_TEXT_MAX)) },
            [CELL_clients_command] = { .bytes = bytes_str (last ? last->name : "") }
        };
        if (!stats_table_add (table, cells))
            return false;
    }
    return true;
}

bool
command_stats_report (gateway_t *gateway, uint32_t actor, slow_log_viewer_t viewer, stats_table_t *table)
{
    switch (stats_table_which (table)) {
        case TABLE_commands:
            return s_report_commands (&gateway->command_stats, table);
        case TABLE_slow:
            return slow_log_report (gateway->command_stats.slow, actor, viewer, table);
        case TABLE_clients:
            return s_report_clients (gateway, table);
        default:
            return true;
    }
}
