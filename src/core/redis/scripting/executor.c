//  executor: see executor.h. Commands run through their usual handlers, on a private gateway whose port
//  executes each operation at once.
//  SPDX-License-Identifier: MPL-2.0
#include "executor.h"

#include <zgrid_error.h>

#include "base/text/glob.h"
#include "base/mem.h"
#include "router/pubsub/audience.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/gateway/gateway.h"
#include "redis/connection/request_impl.h"
#include "redis/protocol/resp_error.h"
#include "storage/operations/script_clock.h"

#define S_KEEP (256U << 10)   // Buffer size that is kept between runs
#define S_STREAM_ARGS_MAX 128 // XREADGROUP nests a callback for each stream, which takes stack space

struct executor {
    in_place_t *in_place;
    gateway_t *gateway;
    redis_connection_t *connection;
    const interpreter_port_t *interpreter; // May be NULL
    void *machine;                         // Created for the first script
    buf_t script_reply, subscribers;
    //  Of the current run
    const executor_job_t *job;
    buf_t *messages;
    size_t output_bytes;    // Of messages, and of the replies of scripts
    uint64_t stored_before; // By the steps before the current script
    uint64_t time;          // Of the current script, in microseconds; 0 until it calls TIME
    uint32_t steps;
    bool has_published;
    bool is_read_only; // The current script
    bool is_declined;  // Stops the interpreter after a callback that cannot fail
};

bool
executor_decline (executor_t *self)
{
    self->is_declined = true;
    return in_place_give_up (self->in_place, IN_PLACE_DECLINED);
}

//  ------------------------------------------------------------------------------------------------
//  The gateway's port

static bool
s_may_publish (const executor_t *self, bytes_t channel)
{
    mp_reader_t reader = mp_of (self->job->channels);
    uint64_t steps = 0;
    if (channel.size && channel.data[0] == REDIS_SHARD_PREFIX)
        channel = bytes_after (channel, 1);
    for (bytes_t pattern; steps < SCRIPT_SHORT_WORK && !mp_at_end (&reader) && mp_bytes (&reader, &pattern);)
        if (bytes_is (pattern, "*") || glob_match (pattern, channel, &steps))
            return true;
    return false;
}

//  Answers PUBLISH, and the NUMSUB of SPUBLISH. The gateway that sent the RUN publishes after the commit.
static bool
s_publish (executor_t *self, const grid_request_t *record, reply_t *reply)
{
    const request_t request = {
        .id = 1, .op = record->op, .key = record->key, .has_key = record->has_key, .value = record->value
    };
    self->output_bytes += record->value.bytes.size;
    if (self->output_bytes > SCRIPT_SHORT_BYTES
        || (record->op == OP_PUBLISH && !s_may_publish (self, record->key)))
        return executor_decline (self);
    buf_reset (&self->subscribers);
    if (audience_answer (gateway_config (self->gateway)->audience, &request, &self->subscribers)) {
        wire_request (self->messages, 1, OP_PUBLISH, record->map, &record->key, &record->value, NULL);
        self->has_published = true;
    }
    mp_reader_t reader = mp_of (buf_bytes (&self->subscribers));
    return (!self->messages->failed && wire_next_reply (&reader, reply) == WIRE_RECORD)
           || executor_decline (self);
}

static bool
s_call (void *arg, const grid_request_t *record, reply_t *reply)
{
    executor_t *self = arg;
    if (record->op == OP_PUBLISH || record->op == OP_NUMSUB)
        return s_publish (self, record, reply);
    return in_place_operation (self->in_place, record->op, record->key, &record->value, record->options,
                               reply);
}

static bool
s_call_collection (void *arg, unsigned command, bytes_t key, const bytes_t *args, uint32_t count,
                   reply_t *reply)
{
    const executor_t *self = arg;
    return in_place_collection (self->in_place, &collection_commands[command], key, args, count, reply);
}

static bool
s_spend (void *arg, int64_t work)
{
    return in_place_spend (((executor_t *) arg)->in_place, work);
}

static uint64_t
s_time (void *arg)
{
    executor_t *self = arg;
    if (!self->time)
        self->time = script_clock_take (gateway_config (self->gateway)->script_clock,
                                        *gateway_moment (self->gateway), 1);
    return self->time;
}

//  ------------------------------------------------------------------------------------------------
//  Commands

//  The sandbox reports the errors of unknown or forbidden commands. Any client can send a RUN, and only its
//  map has been checked against the user's permissions, so commands that could leave that map are declined.
static const command_t *
s_find (const executor_t *self, const bytes_t *args, uint32_t count)
{
    const command_t *command = rehearsal_find_for_scripts (args, count);
    uint32_t forbidden = COMMAND_LISTS_KEYS | (self->is_read_only ? COMMAND_WRITE : 0);
    if (!command || !command_has_arity (command, count) || command->flags & forbidden)
        return NULL;
    bool reads_streams = command->group == COMMAND_GROUP_STREAM && command->flags & COMMAND_MOVABLEKEYS;
    return reads_streams && count > S_STREAM_ARGS_MAX ? NULL : command;
}

//  A command that fails halfway, or for lack of memory, must not be committed. Nor may one that exceeds a
//  size limit, unless its script catches the error, which the sandbox finds out.
static bool
s_spoils_run (const executor_t *self, const redis_request_t *request, bytes_t reply, uint32_t changes_before)
{
    return reply.data[0] == '-'
           && (in_place_changes (self->in_place) != changes_before
               || resp_error_of_reply (reply) == RESP_ERROR_OOM || request_exceeds_value_max (request));
}

static bool
s_execute (executor_t *self, const bytes_t *args, uint32_t count, buf_t *out)
{
    const command_t *command = s_find (self, args, count);
    redis_request_t *request = command ? request_new_inner (self->connection, command, args, count) : NULL;
    if (!request)
        return executor_decline (self);
    uint32_t changes = in_place_changes (self->in_place);
    size_t start = out->size;
    const buf_t own = request->reply;
    request->reply = *out; // The handler appends straight to the caller's buffer
    request_begin (request);
    gateway_config (self->gateway)->execute (request);
    request_release (request);
    *out = request->reply;
    request->reply = own;
    bool is_answered = request_is_done (request) && !out->failed && out->size > start;
    bool is_usable = is_answered
                     && !s_spoils_run (self, request, bytes_after (buf_bytes (out), start), changes);
    request_leave (request);
    if (!is_usable)
        return executor_decline (self);
    return in_place_is_running (self->in_place);
}

static void
s_begin_step (executor_t *self, unsigned protocol, bool is_read_only, buf_t *messages)
{
    self->connection->protocol = protocol;
    self->is_read_only = is_read_only;
    self->messages = messages;
    self->steps++;
    self->time = 0;
    in_place_next_command (self->in_place);
}

static bool
s_end_step (executor_t *self)
{
    return in_place_is_running (self->in_place)
           && (!self->has_published || in_place_sequence (self->in_place, self->messages));
}

in_place_t *
executor_in_place (const executor_t *self)
{
    return self->in_place;
}

bool
executor_check_version (executor_t *self, bytes_t key, uint64_t version)
{
    return in_place_has_version (self->in_place, key, version) || executor_decline (self);
}

bool
executor_command (executor_t *self, const bytes_t *args, uint32_t count, buf_t *reply, buf_t *messages)
{
    s_begin_step (self, self->job->protocol, false, messages);
    return s_execute (self, args, count, reply) && s_end_step (self);
}

//  ------------------------------------------------------------------------------------------------
//  Scripts

//  The interpreter expects a zero after the reply.
static bool
s_call_from_script (void *arg, const bytes_t *args, uint32_t count, bytes_t *reply)
{
    executor_t *self = arg;
    buf_reset (&self->script_reply);
    if (!s_execute (self, args, count, &self->script_reply) || !buf_reserve (&self->script_reply, 1))
        return executor_decline (self);
    self->script_reply.data[self->script_reply.size] = 0;
    *reply = buf_bytes (&self->script_reply);
    return true;
}

//  Only the gateway knows the user.
static const char *
s_permits (void *arg, const bytes_t *args, uint32_t count, bool *allowed)
{
    (void) args;
    (void) count;
    *allowed = executor_decline (arg);
    return NULL;
}

static void
s_speak (void *arg, unsigned protocol)
{
    ((executor_t *) arg)->connection->protocol = protocol;
}

static void
s_log (void *arg, unsigned level, bytes_t text)
{
    const executor_t *self = arg;
    rehearsal_log_add (self->job->log, level, text);
}

//  The first edit of a large string copies it. If that counted as the script's time, the copy would be rolled
//  back, and every waiting script would make another.
static uint64_t
s_stored_bytes (void *arg)
{
    const executor_t *self = arg;
    return in_place_stored_bytes (self->in_place) - self->stored_before;
}

bool
executor_script (executor_t *self, const script_step_t *step, buf_t *reply, buf_t *messages)
{
    const gateway_config_t *config = gateway_config (self->gateway);
    if (!self->machine && self->interpreter)
        self->machine = self->interpreter->create (sooner (config->script_bytes, SCRIPT_SHORT_BYTES));
    if (!self->machine || !self->interpreter)
        return executor_decline (self);
    //  A reply above limits.value_max may hold stored data, so it must get far enough to be declined.
    uint64_t reply_max = config->value_max + SCRIPT_SHORT_BYTES;
    const script_run_t run = { .text = step->text,
                               .id = step->id,
                               .keys = step->args + 3,
                               .keys_count = step->keys_count,
                               .argv = step->args + 3 + step->keys_count,
                               .argv_count = step->count - 3 - step->keys_count,
                               .protocol = self->job->protocol,
                               .seed = self->job->seed + self->steps,
                               .steps = sooner (config->script_steps, SCRIPT_SHORT_STEPS),
                               .reply_max = reply->size + reply_max,
                               .arg = self,
                               .call = s_call_from_script,
                               .permits = s_permits,
                               .lacks = &self->is_declined,
                               .speak = s_speak,
                               .log = s_log,
                               .stored_bytes = s_stored_bytes };
    size_t start = reply->size;
    self->stored_before = in_place_stored_bytes (self->in_place);
    s_begin_step (self, 2, step->reads, messages);
    script_end_t end = self->interpreter->run (self->machine, &run, reply);
    if (end == SCRIPT_LONG || end == SCRIPT_LARGE)
        return in_place_give_up (self->in_place, IN_PLACE_IS_LONG);
    self->output_bytes += reply->size - start;
    if (end != SCRIPT_ENDED || reply->failed || self->output_bytes > SCRIPT_SHORT_BYTES)
        return executor_decline (self);
    return s_end_step (self);
}

//  ------------------------------------------------------------------------------------------------
//  Runs

static value_t
s_attempt (void *arg)
{
    executor_t *self = arg;
    self->is_declined = self->has_published = false;
    self->output_bytes = self->steps = 0;
    gateway_counters (self->gateway)->hits = gateway_counters (self->gateway)->misses = 0;
    if (self->job->log) {
        self->job->log->count = 0;
        buf_reset (&self->job->log->lines);
    }
    return self->job->body (self->job->arg);
}

in_place_outcome_t
executor_run (executor_t *self, op_context_t *call, const executor_job_t *job)
{
    buf_t *map = &self->connection->map;
    buf_reset (map);
    buf_add (map, call->request->map.data, call->request->map.size);
    if (map->failed)
        return IN_PLACE_DECLINED;
    self->job = job;
    gateway_prepare_executor (self->gateway, call->moment, storage_format (call->storage));
    const in_place_job_t run = { .body = s_attempt,
                                 .arg = self,
                                 .work = SCRIPT_SHORT_WORK,
                                 .bytes_max = SCRIPT_SHORT_BYTES,
                                 .one_slot = job->one_slot,
                                 .is_pipeline = job->is_pipeline };
    in_place_outcome_t outcome = in_place_run (self->in_place, call, &run);
    buf_trim (&self->script_reply, S_KEEP);
    buf_trim (gateway_words (self->gateway), S_KEEP);
    return outcome;
}

void
executor_lookups (const executor_t *self, uint64_t *hits_p, uint64_t *misses_p)
{
    *hits_p = gateway_counters (self->gateway)->hits;
    *misses_p = gateway_counters (self->gateway)->misses;
}

executor_t *
executor_new (const gateway_config_t *config, const storage_t *storage)
{
    executor_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    const gateway_port_t port = {
        .arg = self, .call = s_call, .call_collection = s_call_collection, .spend = s_spend, .time = s_time
    };
    gateway_config_t own = *config;
    own.partitions = 1;
    own.map = "";
    own.redirect = REDIRECT_NEVER;
    own.sentinel_mode = own.single_mode = false;
    own.interpreter = NULL;
    memcpy (own.seed, storage->secret.bytes, sizeof own.seed);
    self->interpreter = config->interpreter;
    self->in_place = in_place_new (storage);
    self->gateway = gateway_new (&own, &port);
    if (self->gateway)
        self->connection = redis_connection_new (self->gateway, "script:0", "script:0", self);
    if (!self->in_place || !self->connection)
        executor_destroy (&self);
    return self;
}

void
executor_destroy (executor_t **self_p)
{
    executor_t *self = *self_p;
    if (!self)
        return;
    if (self->interpreter)
        self->interpreter->destroy (&self->machine);
    redis_connection_destroy (&self->connection);
    gateway_destroy (&self->gateway);
    in_place_destroy (&self->in_place);
    buf_clear (&self->script_reply);
    buf_clear (&self->subscribers);
    mem_free (self);
    *self_p = NULL;
}
