//  primary_script: see primary_script.h.
//  SPDX-License-Identifier: MPL-2.0
#include "primary_script.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "executor.h"
#include "batch_primary.h"

#define S_KEEP (256u << 10)

typedef struct {
    executor_t *executor;
    script_texts_t texts;
    batch_primary_t batch;
    script_job_t job;
    uint32_t steps_used; // Steps whose buffers have to be freed in the end
    buf_t args, answer;
    bool one_slot, uses_cache; // Of the current job
} s_primary_t;

//  ------------------------------------------------------------------------------------------------
//  Reading a request in the older form

//  Returns OK, NOTFOUND if the text is needed, or MALFORMED.
static unsigned
s_read_script (s_primary_t *self, mp_reader_t *reader, script_step_t *step)
{
    bytes_t text;
    uint32_t count;
    mp_reader_t inner = *reader;
    bool has_text = mp_array (&inner, &count) && count == 1, reads;
    *reader = has_text ? inner : *reader;
    if (!mp_bytes (reader, &text))
        return ZGRID_MALFORMED;
    if (!step->is_script)
        return ZGRID_OK;
    if (has_text)
        script_id (text, step->id);
    else if (!script_texts_find (&self->texts, text, &text, step->id))
        return ZGRID_NOTFOUND;
    //  The text stays in the request, because storing one may evict those of earlier steps.
    self->uses_cache = self->uses_cache || !has_text;
    if (!self->uses_cache)
        script_texts_add (&self->texts, text, step->id);
    self->job.scripts++;
    buf_reset (&self->answer);
    bool valid = script_body (text, &step->text, &reads, &self->answer);
    step->reads = step->reads || reads;
    return valid ? ZGRID_OK : ZGRID_MALFORMED;
}

static unsigned
s_read_step (s_primary_t *self, mp_reader_t *reader, script_step_t *step)
{
    uint64_t keys, reads;
    if (!mp_uint (reader, &keys) || !mp_uint (reader, &reads))
        return ZGRID_MALFORMED;
    step->is_script = keys != 0;
    step->reads = reads != 0;
    unsigned status = s_read_script (self, reader, step);
    if (status != ZGRID_OK)
        return status;
    if (!mp_array (reader, &step->count) || step->count == 0 || keys > UINT32_MAX
        || (keys && keys + 2 > step->count))
        return ZGRID_MALFORMED;
    step->keys_count = keys ? (uint32_t) keys - 1 : 0;
    for (uint32_t at = 0; at < step->count; at++) {
        bytes_t arg;
        if (!mp_bytes (reader, &arg))
            return ZGRID_MALFORMED;
        buf_add (&self->args, &arg, sizeof arg);
    }
    return self->args.failed ? ZGRID_NOMEM : ZGRID_OK;
}

static unsigned
s_read_job (s_primary_t *self, value_t value)
{
    script_job_t *job = &self->job;
    mp_reader_t reader = mp_of (value.bytes);
    uint64_t protocol, seed, one_slot;
    uint32_t count;
    if (value.kind != VALUE_TREE || !mp_array (&reader, &count) || count % 4 != 3
        || count / 4 > SCRIPT_SHORT_COMMANDS || !mp_uint (&reader, &protocol) || !mp_uint (&reader, &seed)
        || !mp_uint (&reader, &one_slot))
        return ZGRID_MALFORMED;
    job->protocol = protocol == 3 ? 3 : 2;
    job->seed = (uint32_t) seed;
    job->scripts = 0;
    self->uses_cache = false;
    self->one_slot = one_slot;
    buf_reset (&self->args);
    for (job->count = 0; job->count < count / 4; job->count++) {
        if (job->count == self->steps_used) {
            if (!mem_reserve (&job->steps, &job->capacity, job->count, sizeof *job->steps))
                return ZGRID_NOMEM;
            job->steps[self->steps_used++] = (script_step_t) { .count = 0 };
        }
        unsigned status = s_read_step (self, &reader, &job->steps[job->count]);
        if (status != ZGRID_OK)
            return status;
    }
    const bytes_t *args = (const bytes_t *) (void *) self->args.data;
    for (uint32_t at = 0; at < job->count; args += job->steps[at++].count)
        job->steps[at].args = args;
    return ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  Running

static value_t
s_run_steps (void *arg)
{
    s_primary_t *self = arg;
    const script_job_t *job = &self->job;
    buf_t *answer = &self->answer;
    for (script_step_t *step = job->steps; step < job->steps + job->count; step++) {
        buf_reset (&step->reply);
        buf_reset (&step->messages);
        if (step->is_script
                ? !executor_script (self->executor, step, &step->reply, &step->messages)
                : !executor_command (self->executor, step->args, step->count, &step->reply, &step->messages))
            return value_nil ();
    }
    buf_reset (answer);
    wire_add_array (answer, 2 + 2 * job->count);
    wire_add_uint (answer, job->log.count);
    wire_add_bytes (answer, buf_bytes (&job->log.lines));
    for (uint32_t at = 0; at < job->count; at++) {
        wire_add_bytes (answer, buf_bytes (&job->steps[at].reply));
        wire_add_bytes (answer, buf_bytes (&job->steps[at].messages));
    }
    if (answer->failed)
        executor_decline (self->executor);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (answer) };
}

static void
s_execute (s_primary_t *self, op_context_t *call)
{
    static const uint8_t all_channels[] = { 0xa1, '*' }; // That gateway checks the permission afterward
    const executor_job_t job = { .body = s_run_steps,
                                 .arg = self,
                                 .protocol = self->job.protocol,
                                 .seed = self->job.seed,
                                 .one_slot = self->one_slot,
                                 .channels = bytes_of (all_channels, sizeof all_channels),
                                 .log = &self->job.log };
    in_place_outcome_t outcome = executor_run (self->executor, call, &job);
    if (outcome != IN_PLACE_DONE && outcome != IN_PLACE_REFUSED)
        call_answer (call, ZGRID_MISMATCH, value_int (outcome), 0);
}

static void
s_end (void **state_p)
{
    s_primary_t *self = *state_p;
    executor_destroy (&self->executor);
    script_texts_clear (&self->texts);
    batch_primary_clear (&self->batch);
    self->job.count = self->steps_used;
    script_job_clear (&self->job);
    buf_clear (&self->args);
    buf_clear (&self->answer);
    mem_free (self);
    *state_p = NULL;
}

static s_primary_t *
s_new (const gateway_config_t *config, const storage_t *storage)
{
    s_primary_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->executor = executor_new (config, storage);
    if (self->executor)
        return self;
    mem_free (self);
    return NULL;
}

static void
s_run (op_context_t *call, const void *config, void **state_p)
{
    s_primary_t *self = *state_p = *state_p ? *state_p : s_new (config, call->storage);
    if (self && batch_primary_run (&self->batch, self->executor, &self->texts, call))
        return;
    unsigned status = self ? s_read_job (self, call->request->value) : ZGRID_NOMEM;
    if (status == ZGRID_NOMEM)
        call_refuse_no_memory (call);
    else if (status == ZGRID_MALFORMED)
        call_malformed (call, "RUN is internal; send scripts with the Redis protocol");
    else if (status != ZGRID_OK)
        call_answer (call, status, value_nil (), 0);
    else
        s_execute (self, call);
    for (uint32_t at = 0; self && at < self->job.count; at++) {
        buf_trim (&self->job.steps[at].reply, S_KEEP / (at + 1));
        buf_trim (&self->job.steps[at].messages, S_KEEP / (at + 1));
    }
    if (self) {
        buf_trim (&self->args, S_KEEP);
        buf_trim (&self->answer, S_KEEP);
    }
}

storage_scripts_t
primary_script_functions (const gateway_config_t *config)
{
    return (storage_scripts_t) { s_run, s_end, config, config->script_clock };
}
