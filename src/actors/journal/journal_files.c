//  journal_files: see journal_files.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_files.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/threads.h"

typedef struct {
    int file;      // To be synced; -1: `name` is to be deleted
    uint64_t size; // Of that file
    char name[JOURNAL_NAME];
} s_task_t;

struct journal_files {
    const folder_t *folder;
    pthread_mutex_t gate;
    pthread_cond_t changed;
    pthread_t thread;
    bool started, ends;
    uint64_t given, done; // Tasks
    int error;            // Of the first sync that has failed
    s_task_t tasks[JOURNAL_FILES_TASKS];
};

//  Does the next task. The mutex is released meanwhile.
static void
s_work (journal_files_t *self)
{
    const s_task_t *task = &self->tasks[self->done % JOURNAL_FILES_TASKS];
    int error = self->error;
    pthread_mutex_unlock (&self->gate);
    if (self->started) // Otherwise this is the journal's thread, which is watched already
        folder_work_begin (self->folder, DISK_WORK_FILES);
    if (task->file < 0)
        (void) folder_remove (self->folder, task->name); // If it stays, the next start finds it again
    else if (!error
             && !(folder_write_back (task->file, 0, task->size) && folder_sync_file (task->file, false)
                  && folder_sync (self->folder)))
        error = errno;
    if (self->started)
        folder_work_end ();
    pthread_mutex_lock (&self->gate);
    self->error = error;
    self->done++;
    if (self->folder->tasks)
        stall_counter_advance (&self->folder->tasks[DISK_WORK_FILES], self->done < self->given);
    pthread_cond_signal (&self->changed);
}

static void *
s_run (void *arg)
{
    journal_files_t *self = arg;
    threads_set_name ("disk-files");
    pthread_mutex_lock (&self->gate);
    while (self->done < self->given || !self->ends)
        if (self->done < self->given)
            s_work (self);
        else
            pthread_cond_wait (&self->changed, &self->gate);
    pthread_mutex_unlock (&self->gate);
    return NULL;
}

journal_files_t *
journal_files_new (const folder_t *folder)
{
    journal_files_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->folder = folder;
    pthread_mutex_init (&self->gate, NULL);
    pthread_cond_init (&self->changed, NULL);
    self->started = threads_start (&self->thread, s_run, self) == 0;
    return self;
}

void
journal_files_destroy (journal_files_t **self_p)
{
    journal_files_t *self = *self_p;
    if (!self)
        return;
    pthread_mutex_lock (&self->gate);
    self->ends = true;
    pthread_cond_signal (&self->changed);
    pthread_mutex_unlock (&self->gate);
    if (self->started)
        pthread_join (self->thread, NULL);
    pthread_cond_destroy (&self->changed);
    pthread_mutex_destroy (&self->gate);
    mem_free (self);
    *self_p = NULL;
}

//  Waits until a task is done. The mutex is held.
static void
s_await_task (journal_files_t *self)
{
    folder_work_pause ();
    pthread_cond_wait (&self->changed, &self->gate);
    folder_work_resume ();
}

static void
s_give (journal_files_t *self, int file, uint64_t size, const char *name)
{
    pthread_mutex_lock (&self->gate);
    while (self->given - self->done == JOURNAL_FILES_TASKS)
        s_await_task (self);
    s_task_t *task = &self->tasks[self->given++ % JOURNAL_FILES_TASKS];
    task->file = file;
    task->size = size;
    snprintf (task->name, sizeof task->name, "%s", name);
    if (self->folder->tasks)
        stall_counter_expect (&self->folder->tasks[DISK_WORK_FILES]);
    if (!self->started)
        s_work (self);
    pthread_cond_signal (&self->changed);
    pthread_mutex_unlock (&self->gate);
}

void
journal_files_remove (journal_files_t *self, const char *name)
{
    s_give (self, -1, 0, name);
}

void
journal_files_sync (journal_files_t *self, int file, uint64_t size)
{
    s_give (self, file, size, "");
}

bool
journal_files_is_idle (journal_files_t *self)
{
    pthread_mutex_lock (&self->gate);
    bool idle = self->done == self->given;
    pthread_mutex_unlock (&self->gate);
    return idle;
}

bool
journal_files_wait (journal_files_t *self)
{
    pthread_mutex_lock (&self->gate);
    while (self->done < self->given)
        s_await_task (self);
    int error = self->error;
    pthread_mutex_unlock (&self->gate);
    if (error)
        errno = error;
    return !error;
}
