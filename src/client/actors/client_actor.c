//  client_actor: runs a client in a CZMQ actor. Each message on the pipe becomes a future, and each result
//  becomes a message. zgrid_czmq.h describes the frames.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "actor_request.h"
#include "base/mem.h"
#include "host/threads.h"
#include "reporting_actor.h"
#include "tagged_tasks.h"

#define S_TURN_REQUESTS 256 // Requests that are read before the actor looks for replies again

typedef struct {
    zsock_t *pipe; // NULL after $TERM
    zgrid_client_t *client;
    LIST_HEAD (, actor_request) requests;
    zframe_t *state_tag; // The tag for changes of the connection state, or NULL
    tagged_tasks_t tasks;
} client_actor_t;

typedef struct actor_request {
    LIST_ENTRY (actor_request) place;
    client_actor_t *actor;
    zgrid_future_t *future;
    zframe_t *tag;
    actor_form_t form;
} actor_request_t;

static void
s_forget (actor_request_t *request)
{
    LIST_REMOVE (request, place);
    zgrid_future_destroy (&request->future);
    zframe_destroy (&request->tag);
    mem_free (request);
}

static void
s_complete (zgrid_future_t *future, void *arg)
{
    actor_request_t *request = arg;
    if (request->actor->pipe)
        actor_reply_send (request->actor->pipe, request->tag, request->form, *zgrid_future_entry (future),
                          future_is_encoded (future));
    s_forget (request);
}

static void
s_on_state (void *arg, int state)
{
    const client_actor_t *self = arg;
    if (self->pipe)
        actor_reply_send (self->pipe, self->state_tag, (actor_form_t) { OP_NONE, FRAMES_PLAIN },
                          (zgrid_entry_t) { .value = zgrid_str (zgrid_state_name (state)) }, false);
}

static void
s_handle_request (client_actor_t *self, zmsg_t *message)
{
    zframe_t *name = zmsg_pop (message), *tag = zmsg_pop (message);
    if (zframe_streq (name, "STATE")) {
        zframe_destroy (&name);
        zframe_destroy (&self->state_tag);
        self->state_tag = tag;
        zgrid_client_on_state (self->client, s_on_state, self);
        s_on_state (self, (int) self->client->state);
        return;
    }
    if (tagged_tasks_execute (&self->tasks, name, tag, message)) {
        zframe_destroy (&name);
        zframe_destroy (&tag);
        return;
    }
    actor_form_t form = { OP_NONE, FRAMES_PLAIN };
    zgrid_entry_t failure = entry_of (ZGRID_NOMEM);
    actor_request_t *request = mem_alloc (sizeof *request);
    zgrid_future_t *future = request ? actor_request_start (self->client, name, message, &form, &failure)
                                     : NULL;
    zframe_destroy (&name);
    if (future) {
        *request = (actor_request_t) { .actor = self, .future = future, .tag = tag, .form = form };
        LIST_INSERT_HEAD (&self->requests, request, place);
        zgrid_future_then (future, s_complete, request);
        return;
    }
    actor_reply_send (self->pipe, tag, form, failure, false);
    zframe_destroy (&tag);
    mem_free (request);
}

//  Cancels the requests that are useless without their replies. The client gives back what they are granted.
static void
s_stop (client_actor_t *self)
{
    self->pipe = NULL;
    tagged_tasks_mute (&self->tasks);
    czmq_actor_stopping ();
    for (actor_request_t *request = LIST_FIRST (&self->requests), *next; request; request = next) {
        next = LIST_NEXT (request, place);
        if (request->form.op == OP_LOCK || op_has_trait (request->form.op, TRAIT_WAITS)
            || request->form.op == OP_TAKE)
            s_forget (request);
    }
}

static void
s_run (zsock_t *pipe, void *client)
{
    client_actor_t self = { .pipe = pipe, .client = client };
    tagged_tasks_init (&self.tasks, client, pipe);
    threads_set_name ("client");
    czmq_actor_begin (pipe);
    zsock_signal (pipe, 0);
    //  After an interrupt, zgrid_client_destroy finishes the requests, but within the client's timeout.
    while (self.pipe || (!LIST_EMPTY (&self.requests) && !czmq_interrupted ())) {
        tagged_tasks_advance (&self.tasks);
        int timeout_ms = zgrid_client_timeout (client);
        if (!self.pipe && (timeout_ms < 0 || timeout_ms > CZMQ_INTERRUPT_MS))
            timeout_ms = CZMQ_INTERRUPT_MS;
        if (!czmq_actor_wait (self.pipe, zgrid_client_fd (client), timeout_ms))
            s_stop (&self);
        zmsg_t *message;
        for (int count = 0; self.pipe && count < S_TURN_REQUESTS && (message = czmq_actor_receive (pipe));
             count++) {
            if (zframe_streq (zmsg_first (message), "$TERM"))
                s_stop (&self);
            else
                s_handle_request (&self, message);
            zmsg_destroy (&message);
        }
        zgrid_client_process (client);
    }
    bool has_had_tasks = self.tasks.by_tag.room > 0;
    //  The requests have finished first, because they may be fenced by an entry or a leadership.
    tagged_tasks_clear (&self.tasks);
    zgrid_client_destroy (&self.client);
    zframe_destroy (&self.state_tag);
    if (has_had_tasks) // A follower may have filled the pipe
        reporting_actor_end (pipe);
    else
        czmq_actor_end ();
}

zactor_t *
zgrid_czmq_client_actor (zgrid_client_t *client)
{
    zactor_t *self = client && zgrid_client_fd (client) >= 0 ? czmq_actor_new (s_run, client) : NULL;
    if (!self)
        zgrid_client_destroy (&client);
    return self;
}
