//  observer_actor: the task that reports the leader of an election. zgrid_czmq.h describes the frames.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "actor_task.h"
#include "base/mem.h"
#include "client/watch_impl.h"

#define S_UNREPORTED (-1)

typedef struct {
    actor_task_t task;
    zgrid_observer_t *observer;
    bool has_begun, has_failed;
    bool reports_state; // An observer's own actor sends these messages only on request
    int reported_state;
} observer_task_t;

static void
s_forward (zgrid_observer_t *observer, void *arg)
{
    observer_task_t *self = arg;
    zgrid_leader_t leader;
    int status = ZGRID_OK;
    while (!self->has_failed && (status = zgrid_observer_next (observer, &leader, 0)) == ZGRID_OK)
        ACTOR_TASK_SEND (&self->task, "s8b", "LEADER", leader.token, leader.identity.data,
                         leader.identity.size);
    if (self->has_failed || !observer_has_failed (observer, status))
        return;
    self->has_failed = true;
    actor_task_send_error (&self->task, status, zgrid_client_error (self->task.client));
}

static void
s_report_state (observer_task_t *self)
{
    //  An observer that is only starting is not reported as disconnected, unless the program has asked.
    bool is_failing = zgrid_observer_stale_reason (self->observer, NULL, 0) != ZGRID_OK
                      || (!observer_has_started (self->observer)
                          && self->reported_state != ZGRID_STATE_CONNECTED);
    int state = is_failing ? ZGRID_STATE_DISCONNECTED : ZGRID_STATE_CONNECTED;
    if (self->reports_state && state != self->reported_state)
        ACTOR_TASK_SEND (&self->task, "ss", "STATE", zgrid_state_name (state));
    self->reported_state = state;
}

static int
s_advance (actor_task_t *task)
{
    observer_task_t *self = (observer_task_t *) task;
    if (!self->has_begun) {
        self->has_begun = true;
        s_forward (self->observer, self);
        zgrid_observer_on_ready (self->observer, s_forward, self);
    }
    task->has_ended = self->has_failed;
    if (!self->has_failed) {
        observer_check (self->observer);
        s_report_state (self);
    }
    return -1;
}

static void
s_execute (actor_task_t *task, zframe_t *command, zmsg_t *message)
{
    observer_task_t *self = (observer_task_t *) task;
    (void) message;
    if (task->tag)
        actor_task_send_error (task, ZGRID_BADOP, "an observer takes only STOP");
    else if (zframe_streq (command, "STATE")) {
        self->reports_state = true;
        self->reported_state = S_UNREPORTED;
        s_report_state (self);
    }
}

static void
s_destroy (actor_task_t *task)
{
    observer_task_t *self = (observer_task_t *) task;
    zgrid_observer_destroy (&self->observer);
    mem_free (self);
}

static const actor_task_type_t s_type = {
    .name = "observer", .advance = s_advance, .execute = s_execute, .destroy = s_destroy
};

//  Destroys the observer, and returns NULL, if out of memory.
static observer_task_t *
s_new (zgrid_observer_t *observer)
{
    observer_task_t *self = mem_alloc_zero (1, sizeof *self);
    if (self) {
        self->task = (actor_task_t) { .type = &s_type, .client = observer_client (observer) };
        self->observer = observer;
        self->reported_state = ZGRID_STATE_CONNECTED;
    } else
        zgrid_observer_destroy (&observer);
    return self;
}

zactor_t *
zgrid_czmq_observer_actor (zgrid_observer_t *observer)
{
    zgrid_client_t *client = observer ? observer_client (observer) : NULL;
    observer_task_t *self = observer ? s_new (observer) : NULL;
    if (self)
        return actor_task_spawn (&self->task);
    zgrid_client_destroy (&client);
    return NULL;
}

int
observer_task_start (task_request_t *request, actor_task_t **task_p)
{
    zgrid_observer_t *observer = NULL;
    char *name = task_request_text (request, request->key);
    int status = task_request_finish (request, "OBSERVE takes no options");
    if (status == ZGRID_OK)
        status = zgrid_observer_start (&observer, request->client, *request->map ? request->map : NULL, name);
    zstr_free (&name);
    if (status != ZGRID_OK)
        return status;
    observer_task_t *self = s_new (observer);
    if (!self) {
        request->error = zgrid_status_text (ZGRID_NOMEM);
        return ZGRID_NOMEM;
    }
    self->reports_state = true;
    *task_p = &self->task;
    return ZGRID_OK;
}
