//  script_runner: see script_runner.h.
//  SPDX-License-Identifier: MPL-2.0
#include "script_runner.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "redis/protocol/resp_error.h"
#include "redis/protocol/resp_writer.h"
#include "protocol/security/users.h"

//  The scripts of one transaction share the instructions of this many scripts, so that it cannot occupy the
//  thread for hours. Each still gets S_STEPS_LEAST.
#define S_SHARED_BUDGETS 16
#define S_STEPS_LEAST 20000

struct script_runner {
    const interpreter_port_t *interpreter;
    void *machine;
    rehearsal_t *rehearsal;
    uint64_t steps, memory;
};

void
script_job_discard_results (script_job_t *self)
{
    for (uint32_t at = 0; at < self->count; at++) {
        buf_clear (&self->steps[at].reply);
        buf_clear (&self->steps[at].messages);
    }
}

void
script_job_clear (script_job_t *self)
{
    script_job_discard_results (self);
    mem_free (self->steps);
    buf_clear (&self->error);
    buf_clear (&self->log.lines);
    buf_clear (&self->missing);
    mem_free (self->own_user);
}

bool
script_job_has_messages (const script_job_t *self)
{
    for (uint32_t at = 0; at < self->count; at++)
        if (self->steps[at].messages.size)
            return true;
    return false;
}

bool
script_job_keep_user (script_job_t *self)
{
    if (!self->sandbox.user)
        return true;
    user_t *copy = users_copy_rights (self->sandbox.user);
    if (!copy)
        return false;
    mem_free (self->own_user);
    self->sandbox.user = self->own_user = copy;
    return true;
}

script_runner_t *
script_runner_new (const gateway_config_t *config, uint64_t steps, uint64_t bytes)
{
    script_runner_t *self = mem_alloc_zero (1, sizeof (script_runner_t));
    if (!self)
        return NULL;
    self->interpreter = config->interpreter;
    self->steps = steps;
    self->memory = config->script_bytes;
    self->machine = self->interpreter ? self->interpreter->create (bytes) : NULL;
    self->rehearsal = rehearsal_new (config);
    if ((self->interpreter && !self->machine) || !self->rehearsal)
        script_runner_destroy (&self);
    return self;
}

void
script_runner_destroy (script_runner_t **self_p)
{
    script_runner_t *self = *self_p;
    if (!self)
        return;
    if (self->interpreter)
        self->interpreter->destroy (&self->machine);
    rehearsal_destroy (&self->rehearsal);
    mem_free (self);
    *self_p = NULL;
}

bool
script_runner_compile (script_runner_t *self, bytes_t text, const char *id, buf_t *why)
{
    return self->interpreter->compile (self->machine, text, id, why);
}

static bool
s_call (void *arg, const bytes_t *args, uint32_t count, bytes_t *reply)
{
    return rehearsal_call (arg, args, count, reply);
}

static const char *
s_permits (void *arg, const bytes_t *args, uint32_t count, bool *allowed)
{
    return rehearsal_permits (arg, args, count, allowed);
}

static void
s_speak (void *arg, unsigned protocol)
{
    rehearsal_speak (arg, protocol);
}

static void
s_log (void *arg, unsigned level, bytes_t text)
{
    rehearsal_log (arg, level, text);
}

static uint64_t
s_steps_of_each (const script_runner_t *self, const script_job_t *job)
{
    uint64_t share = self->steps * S_SHARED_BUDGETS / job->scripts;
    share = share > S_STEPS_LEAST ? share : S_STEPS_LEAST;
    return share < self->steps ? share : self->steps;
}

static script_end_t
s_run_script (script_runner_t *self, const script_job_t *job, script_step_t *step)
{
    script_run_t run = { .text = step->text,
                         .id = step->id,
                         .keys = step->args + 3,
                         .keys_count = step->keys_count,
                         .argv = step->args + 3 + step->keys_count,
                         .argv_count = step->count - 3 - step->keys_count,
                         .protocol = job->protocol,
                         .seed = job->seed + (uint32_t) (step - job->steps),
                         .steps = s_steps_of_each (self, job),
                         .reply_max = rehearsal_reply_max (self->rehearsal),
                         .may_relay = !job->reads_long_replies,
                         .arg = self->rehearsal,
                         .call = s_call,
                         .permits = s_permits,
                         .lacks = rehearsal_lacks_enough (self->rehearsal),
                         .speak = s_speak,
                         .log = s_log,
                         .allowance = job->allowance.until ? &job->allowance : NULL };
    return self->interpreter->run (self->machine, &run, &step->reply);
}

static script_end_t
s_run_command (script_runner_t *self, const script_job_t *job, script_step_t *step)
{
    bytes_t reply;
    rehearsal_speak (self->rehearsal, job->protocol);
    if (!rehearsal_call (self->rehearsal, step->args, step->count, &reply)
        || resp_error_of_reply (reply) == RESP_ERROR_OOM)
        return SCRIPT_LEFT;
    buf_add (&step->reply, reply.data, reply.size);
    return SCRIPT_ENDED;
}

//  A script may catch the error of a command that is too large. If it ends with that error, the fault is not
//  its own, so its earlier changes are discarded.
static bool
s_has_failed_at_limit (const script_runner_t *self, const script_step_t *step)
{
    return step->is_script && rehearsal_is_limit_error (self->rehearsal, buf_bytes (&step->reply));
}

//  Returns false if the job cannot continue.
static bool
s_run_step (script_runner_t *self, script_job_t *job, script_step_t *step)
{
    rehearsal_caller_t caller = { step->database,
                                  step->is_script,
                                  step->reads,
                                  &step->messages,
                                  .is_last = !step->is_script && step == job->steps + job->count - 1,
                                  .is_first = step == job->steps,
                                  .is_separate = !job->is_transaction,
                                  .default_ttl = step->default_ttl };
    buf_reset (&step->reply);
    buf_reset (&step->messages);
    if (!rehearsal_enter (self->rehearsal, &caller))
        job->end = SCRIPT_LEFT;
    else
        job->end = step->is_script ? s_run_script (self, job, step) : s_run_command (self, job, step);
    if (rehearsal_fault (self->rehearsal))
        resp_write_error ((resp_writer_t) { &job->error, job->protocol }, rehearsal_fault (self->rehearsal));
    else if (job->end == SCRIPT_LONG || job->end == SCRIPT_LARGE || s_has_failed_at_limit (self, step))
        buf_add (&job->error, step->reply.data, step->reply.size);
    if (step->reply.failed || step->messages.failed || job->error.failed)
        job->status = ZGRID_NOMEM;
    return job->end == SCRIPT_ENDED && job->status == ZGRID_OK && job->error.size == 0;
}

static void
s_run_job (script_runner_t *self, script_job_t *job)
{
    uint64_t reply_bytes = 0;
    exec_value_reset (job->sandbox.changes);
    job->sandbox.log = &job->log;
    job->sandbox.memory = job->allowance.memory_max ? job->allowance.memory_max : self->memory;
    job->log.count = 0;
    buf_reset (&job->log.lines);
    buf_reset (&job->missing);
    buf_reset (&job->error);
    for (uint32_t at = 0; at < job->sandbox.keys->count; at++) {
        read_key_t *key = &job->sandbox.keys->keys[at];
        key->used = key->has_copied_leases = key->has_ended_leases = false;
        key->has_deleted_schedule = key->has_changed_ttl = false;
        key->access = KEY_NOT_ACCESSED;
    }
    job->end = SCRIPT_ENDED;
    job->status = ZGRID_OK;
    rehearsal_begin (self->rehearsal, &job->sandbox);
    for (uint32_t at = 0; at < job->count && s_run_step (self, job, &job->steps[at]); at++) {
        reply_bytes += job->steps[at].reply.size;
        if (job->count > 1 && reply_bytes > rehearsal_reply_max (self->rehearsal)) {
            job->status = ZGRID_TOOBIG;
            break;
        }
    }
    job->reads_long_replies = job->reads_long_replies || job->end == SCRIPT_AGAIN;
    if (rehearsal_lacks (self->rehearsal)) {
        job->end = SCRIPT_LEFT;
        rehearsal_list_missing (self->rehearsal, &job->missing);
    }
    if (rehearsal_is_exhausted (self->rehearsal))
        job->end = SCRIPT_LONG;
    if (job->end == SCRIPT_ENDED && read_set_touch_accessed (job->sandbox.keys))
        job->end = SCRIPT_LEFT;
    rehearsal_end (self->rehearsal);
}

void
script_runner_run (script_runner_t *self, script_job_t *job)
{
    s_run_job (self, job);
    if (job->end == SCRIPT_AGAIN)
        s_run_job (self, job);
    if (job->digest)
        job->digest (job->sandbox.arg);
}
