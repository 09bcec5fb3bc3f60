//  async_task: see async_task.h.
//  SPDX-License-Identifier: MPL-2.0
#include "async_task.h"

#include "threads.h"

static void *
s_run (void *arg)
{
    async_task_t *self = arg;
    threads_set_name ("task");
    self->run (self->arg);
    self->ended = true;
    return NULL;
}

bool
async_task_begin (async_task_t *self, void (*run) (void *arg), void *arg)
{
    if (self->running || !threads_allow (1))
        return false;
    self->run = run;
    self->arg = arg;
    self->ended = false;
    self->running = threads_start (&self->thread, s_run, self) == 0;
    return self->running;
}

bool
async_task_end (async_task_t *self)
{
    if (!self->running || !self->ended)
        return false;
    async_task_join (self);
    return true;
}

void
async_task_join (async_task_t *self)
{
    if (self->running)
        pthread_join (self->thread, NULL);
    self->running = false;
}
