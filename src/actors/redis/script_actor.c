//  script_actor: see script_actor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "script_actor.h"

#include "actors/runtime/answerer.h"
#include "base/mem.h"
#include "host/clocks.h"

typedef struct {
    answerer_t answerer;
    gateway_config_t config;
    script_runner_t *runner; // NULL: not needed so far
} s_scripts_t;

static void
s_destroy (void **self_p)
{
    s_scripts_t *self = *self_p;
    if (!self)
        return;
    answerer_close (&self->answerer);
    script_runner_destroy (&self->runner);
    mem_free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    const script_actor_args_t *given = args;
    s_scripts_t *self = mem_alloc_zero (1, sizeof (s_scripts_t));
    (void) why;
    if (!self)
        return NULL;
    self->config = given->config;
    if (!answerer_open (&self->answerer, given->endpoint))
        s_destroy ((void **) &self);
    return self;
}

//  Without memory the job keeps its result, which says that the script takes too much.
static void
s_run (s_scripts_t *self, script_job_t *job)
{
    const gateway_config_t *config = &self->config;
    if (!self->runner)
        self->runner = script_runner_new (config, config->script_steps, config->script_bytes);
    job->allowance.renews_steps = config->script_steps_grow;
    job->allowance.memory_max = config->script_bytes_grow ? config->transaction_bytes : 0;
    job->allowance.until = job->time_left ? clocks_ns (CLOCK_MONOTONIC) + job->time_left * 1000000
                                          : UINT64_MAX;
    if (self->runner)
        script_runner_run (self->runner, job);
    //  A sandbox keeps its memory for the next run, which is only worthwhile after a small one.
    if (job->sandbox.changes->is_sliced || job->sandbox.changes->records.size > SCRIPT_SHORT_BYTES)
        script_runner_destroy (&self->runner);
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    s_scripts_t *self = arg;
    script_actor_msg_t message;
    (void) which;
    (void) moment;
    const multipart_t *question = &self->answerer.frames;
    if (!multipart_receive (&self->answerer.frames, self->answerer.socket))
        return false;
    if (question->count == 2 && question->frames[1].size == sizeof message) {
        memcpy (&message, question->frames[1].data, sizeof message);
        s_run (self, message.job);
        multipart_send (self->answerer.socket, question->frames[0], &question->frames[1], 1, NULL);
    }
    return true;
}

const actor_spec_t script_actor_spec = {
    .name = "scripts",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = answerer_sockets,
    .receive = s_receive,
};
