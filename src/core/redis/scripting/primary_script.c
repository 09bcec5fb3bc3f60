//  primary_script: see primary_script.h.
//  SPDX-License-Identifier: MPL-2.0
#include "primary_script.h"

#include "base/mem.h"
#include "executor.h"
#include "batch_primary.h"

typedef struct {
    executor_t *executor;
    script_texts_t texts;
    batch_primary_t batch;
} s_primary_t;

static void
s_end (void **state_p)
{
    s_primary_t *self = *state_p;
    executor_destroy (&self->executor);
    script_texts_clear (&self->texts);
    batch_primary_clear (&self->batch);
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
    if (!self)
        call_refuse_no_memory (call);
    else if (!batch_primary_run (&self->batch, self->executor, &self->texts, call))
        call_malformed (call, "RUN is internal; send scripts with the Redis protocol");
}

storage_scripts_t
primary_script_functions (const gateway_config_t *config)
{
    return (storage_scripts_t) { s_run, s_end, config, config->script_clock };
}
