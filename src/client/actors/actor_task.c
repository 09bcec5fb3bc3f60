//  actor_task: see actor_task.h.
//  SPDX-License-Identifier: MPL-2.0
#include "actor_task.h"

#include "actor_request.h"
#include "client/side_client.h"
#include "host/threads.h"
#include "reporting_actor.h"

void
actor_task_send_error (const actor_task_t *self, int status, const char *why)
{
    ACTOR_TASK_SEND (self, "sss", "ERROR", zgrid_status_name (status),
                     why ? why : zgrid_status_text (status));
}

void
actor_task_execute (actor_task_t *self, zframe_t *command, zmsg_t *message)
{
    if (self->type->begin_sync && zframe_streq (command, "SYNC"))
        self->later_syncs++;
    else
        self->type->execute (self, command, message);
}

//  Later commands wait for the running ones, so that a steady stream of them cannot postpone every answer.
static void
s_answer_syncs (actor_task_t *self)
{
    while (self->running_syncs || self->later_syncs) {
        char why[BACKGROUND_WHY_SIZE];
        if (!self->running_syncs) {
            self->running_syncs = self->later_syncs;
            self->later_syncs = 0;
            self->sync_number = self->type->begin_sync (self);
        }
        int status = self->type->sync_status (self, self->sync_number, why, sizeof why);
        if (status == ZGRID_TIMEOUT)
            return;
        for (; self->running_syncs; self->running_syncs--)
            ACTOR_TASK_SEND (self, "sss", "SYNC", zgrid_status_name (status), status ? why : "");
    }
}

void
actor_task_cancel_syncs (actor_task_t *self)
{
    self->running_syncs += self->later_syncs;
    self->later_syncs = 0;
    for (; self->running_syncs; self->running_syncs--)
        ACTOR_TASK_SEND (self, "sss", "SYNC", zgrid_status_name (ZGRID_UNAVAILABLE), "the task was stopped");
}

int
actor_task_advance (actor_task_t *self)
{
    int wait_ms = self->type->advance (self);
    s_answer_syncs (self);
    return wait_ms;
}

//  ------------------------------------------------------------------------------------------------
//  An actor for one task

static void
s_destroy (actor_task_t *self)
{
    zgrid_client_t *client = self->client;
    self->pipe = NULL;
    self->type->destroy (self);
    zgrid_client_destroy (&client);
}

//  Does what is due, and waits for more. Returns false if the program is exiting.
static bool
s_turn (actor_task_t *self)
{
    if (self->client)
        side_client_process_both (self->client);
    int wait_ms = actor_task_advance (self);
    int client_ms = self->client ? side_client_timeout_of_both (self->client) : -1;
    if (client_ms >= 0 && (wait_ms < 0 || client_ms < wait_ms))
        wait_ms = client_ms;
    return czmq_actor_wait (self->pipe, self->client ? zgrid_client_fd (self->client) : self->descriptor,
                            wait_ms);
}

static void
s_run (zsock_t *pipe, void *arg)
{
    actor_task_t *self = arg;
    bool must_not_block = self->type->must_not_block;
    self->pipe = pipe;
    if (must_not_block) {
        threads_set_name ("%s", self->type->name);
        czmq_actor_begin (pipe);
        zsock_signal (pipe, 0);
    } else
        reporting_actor_begin (pipe, self->type->name);
    for (bool running = true; running && s_turn (self);) {
        zmsg_t *message = czmq_actor_receive (pipe);
        zframe_t *command = message ? zmsg_pop (message) : NULL;
        running = !command || !zframe_streq (command, "$TERM");
        if (command && running)
            actor_task_execute (self, command, message);
        zframe_destroy (&command);
        zmsg_destroy (&message);
    }
    czmq_actor_stopping ();
    s_destroy (self);
    if (must_not_block)
        czmq_actor_end ();
    else
        reporting_actor_end (pipe);
}

zactor_t *
actor_task_spawn (actor_task_t *self)
{
    int descriptor = self->client ? zgrid_client_fd (self->client) : self->descriptor;
    zactor_t *actor = descriptor >= 0 ? czmq_actor_new (s_run, self) : NULL;
    if (!actor)
        s_destroy (self);
    return actor;
}

//  ------------------------------------------------------------------------------------------------
//  Arguments

static void
s_drop_frame (task_request_t *self)
{
    zframe_t *frame = zmsg_pop (self->rest);
    zframe_destroy (&frame);
}

bool
task_request_flag (task_request_t *self, const char *name)
{
    zframe_t *frame = zmsg_first (self->rest);
    bool is_given = frame && zframe_streq (frame, name);
    if (is_given)
        s_drop_frame (self);
    return is_given;
}

bool
task_request_number (task_request_t *self, const char *name, uint64_t max, uint64_t *number)
{
    if (!task_request_flag (self, name))
        return false;
    if (!actor_request_number (zmsg_first (self->rest), number) || *number > max)
        self->error = "the value of a numeric option is missing, too large or not a decimal integer";
    s_drop_frame (self);
    return true;
}

bool
task_request_ttl (task_request_t *self, uint32_t *ttl_ms)
{
    uint64_t number = 0;
    if (task_request_number (self, "ex", UINT32_MAX / 1000, &number))
        number *= 1000;
    else if (!task_request_number (self, "px", UINT32_MAX, &number))
        return false;
    *ttl_ms = (uint32_t) number;
    return true;
}

int
task_request_finish (task_request_t *self, const char *error)
{
    if (!self->error && zmsg_size (self->rest))
        self->error = error;
    return self->error ? ZGRID_MALFORMED : ZGRID_OK;
}

char *
task_request_text (task_request_t *self, zframe_t *frame)
{
    if (frame && !memchr (czmq_bytes (frame).data, 0, zframe_size (frame)))
        return zframe_strdup (frame);
    self->error = frame ? "a map name, an election or an identity contains a zero byte"
                        : "the request has too few frames; zgrid_czmq.h lists them";
    return NULL;
}
