//  lock_actor: the task that reports on a renewing lock or a candidate in an election. zgrid_czmq.h describes
//  the frames.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "actor_task.h"
#include "base/mem.h"

typedef struct {
    actor_task_t task;
    zgrid_lock_t *lock;
    int reported; // The last status that the program was told
} lock_task_t;

static void
s_send_loss (lock_task_t *self, int status, const char *why)
{
    ACTOR_TASK_SEND (&self->task, "sss", "LOST", zgrid_status_name (status), why);
    self->task.descriptor = -1; // It stays readable from now on
}

static bool
s_has_reported_loss (const lock_task_t *self)
{
    return self->reported != ZGRID_OK && self->reported != ZGRID_TRYAGAIN;
}

static int
s_advance (actor_task_t *task)
{
    lock_task_t *self = (lock_task_t *) task;
    task->has_ended = task->is_stopping && lock_has_finished (self->lock);
    if (task->is_stopping || s_has_reported_loss (self))
        return -1;
    int status = zgrid_lock_status (self->lock);
    if (status != self->reported && status == ZGRID_OK)
        ACTOR_TASK_SEND (task, "s8", "HELD", zgrid_lock_token (self->lock));
    else if (status != self->reported)
        s_send_loss (self, status, zgrid_lock_error (self->lock));
    self->reported = status;
    return -1;
}

static void
s_stand_again (lock_task_t *self)
{
    int status = lock_restart (&self->lock);
    if (status != ZGRID_OK)
        s_send_loss (self, status,
                     status == ZGRID_UNAVAILABLE ? "the client was destroyed" : zgrid_status_text (status));
    else if (!self->task.tag && (self->task.descriptor = zgrid_lock_fd (self->lock)) < 0) {
        (void) lock_release_until (self->lock, 0, false);
        s_send_loss (self, ZGRID_NOMEM, "this process is out of file descriptors");
    } else
        self->reported = ZGRID_TRYAGAIN;
}

static void
s_execute (actor_task_t *task, zframe_t *command, zmsg_t *message)
{
    lock_task_t *self = (lock_task_t *) task;
    bool is_again = zframe_streq (command, "AGAIN");
    (void) message;
    if (is_again && s_has_reported_loss (self))
        s_stand_again (self);
    else if (!is_again && task->tag)
        actor_task_send_error (task, ZGRID_BADOP, "a candidate takes only AGAIN and STOP");
}

static void
s_stop (actor_task_t *task)
{
    (void) lock_release_until (((lock_task_t *) task)->lock, 0, false);
}

static void
s_destroy (actor_task_t *task)
{
    lock_task_t *self = (lock_task_t *) task;
    (void) lock_release_until (self->lock, TIME_NEVER, false);
    zgrid_lock_destroy (&self->lock);
    mem_free (self);
}

static const actor_task_type_t s_type = { .name = "lock",
                                          .is_renewed = true,
                                          .advance = s_advance,
                                          .execute = s_execute,
                                          .stop = s_stop,
                                          .destroy = s_destroy };

//  Destroys the lock, and returns NULL, if out of memory.
static lock_task_t *
s_new (zgrid_lock_t *lock)
{
    lock_task_t *self = mem_alloc (sizeof *self);
    if (self)
        *self = (lock_task_t) { { .type = &s_type, .descriptor = -1 }, lock, ZGRID_TRYAGAIN };
    else
        zgrid_lock_destroy (&lock);
    return self;
}

zactor_t *
zgrid_czmq_lock_actor (zgrid_lock_t *lock)
{
    lock_task_t *self = lock ? s_new (lock) : NULL;
    if (!self)
        return NULL;
    self->task.descriptor = zgrid_lock_fd (lock);
    return actor_task_spawn (&self->task);
}

int
lock_task_start (task_request_t *request, actor_task_t **task_p)
{
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    zgrid_lock_t *lock = NULL;
    zframe_t *frame = zmsg_pop (request->rest);
    char *name = task_request_text (request, request->key);
    char *identity = czmq_bytes (frame).size ? task_request_text (request, frame) : NULL;
    options.identity = identity;
    (void) task_request_ttl (request, &options.lease_ms);
    int status = task_request_finish (request, "unknown option; ELECT takes an identity, and then ex or px");
    if (status == ZGRID_OK)
        status = zgrid_election_start (&lock, request->client, *request->map ? request->map : NULL, name,
                                       &options);
    zstr_free (&identity);
    zstr_free (&name);
    zframe_destroy (&frame);
    if (status != ZGRID_OK)
        return status;
    lock_task_t *self = s_new (lock);
    if (!self) {
        request->error = zgrid_status_text (ZGRID_NOMEM);
        return ZGRID_NOMEM;
    }
    *task_p = &self->task;
    return ZGRID_OK;
}
