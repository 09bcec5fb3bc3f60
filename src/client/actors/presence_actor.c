//  presence_actor: the CZMQ actor for a kept entry. zgrid_czmq.h describes the frames. It has its own thread
//  and client, so it needs no renewer.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_czmq.h>

#include "base/mem.h"
#include "host/threads.h"
#include "client/presence_steps.h"
#include "client/side_client.h"

#define S_SLEEP_MAX_MS 1000 // poll does not count the time during which the machine is suspended

typedef struct {
    zgrid_client_t *client;
    presence_steps_t steps;
    zgrid_presence_state_t reported_state;
    bool has_reported_state;
    uint64_t reported_errors;
} presence_actor_t;

static void
s_destroy (presence_actor_t *self)
{
    presence_steps_clear (&self->steps);
    (void) zgrid_client_set_timeout (self->client, 1); // UNKEEP has already had its time
    zgrid_client_destroy (&self->client);
    mem_free (self);
}

//  Returns the milliseconds until the next turn.
static int
s_turn (presence_actor_t *self)
{
    side_client_process_both (self->client);
    if (learn_reconnect (self->client))
        presence_steps_renew_now (&self->steps);
    uint64_t now = background_clock (), due = presence_steps_advance (&self->steps, self->client, now);
    int wait_ms = due > now ? (int) MIN (due - now, S_SLEEP_MAX_MS) : 0;
    int client_ms = side_client_timeout_of_both (self->client);
    return client_ms >= 0 ? MIN (wait_ms, client_ms) : wait_ms;
}

static void
s_report (presence_actor_t *self, zsock_t *pipe)
{
    static const char *const names[] = { "DOWN", "UP", "REPLACED" };
    const presence_steps_t *steps = &self->steps;
    //  A program may be waiting for the first message, so it is told if the entry cannot come up.
    bool is_news = steps->state != self->reported_state
                   || (!self->has_reported_state && background_is_blocked (&steps->work));
    if (is_news && steps->state != ZGRID_PRESENCE_CLOSED)
        czmq_actor_send (pipe, "s", names[steps->state]);
    if (steps->state == ZGRID_PRESENCE_CLOSED && self->reported_state == ZGRID_PRESENCE_UP)
        czmq_actor_send (pipe, "s", names[ZGRID_PRESENCE_DOWN]);
    int error = steps->is_finished ? steps->work.error : steps->value_error;
    if (steps->error_count != self->reported_errors && error && error != ZGRID_REPLACED)
        czmq_actor_send (pipe, "sss", "ERROR", zgrid_status_name (error),
                         steps->is_finished ? steps->work.why : steps->value_why);
    self->has_reported_state = self->has_reported_state || is_news;
    self->reported_state = steps->state;
    self->reported_errors = steps->error_count;
}

//  Returns false for $TERM.
static bool
s_execute (presence_actor_t *self, zsock_t *pipe, zmsg_t *message)
{
    zframe_t *command = zmsg_first (message), *value = zmsg_next (message);
    if (zframe_streq (command, "$TERM"))
        return false;
    int status = !zframe_streq (command, "SET") ? ZGRID_BADOP
                 : zmsg_size (message) != 2
                     ? ZGRID_MALFORMED
                     : presence_steps_set (&self->steps,
                                           (zgrid_bytes_t) { zframe_data (value), zframe_size (value) });
    if (status != ZGRID_OK)
        czmq_actor_send (pipe, "sss", "ERROR", zgrid_status_name (status),
                         status == ZGRID_BADOP || status == ZGRID_MALFORMED ? "expected SET and a value"
                                                                            : zgrid_status_text (status));
    return true;
}

static void
s_run (zsock_t *pipe, void *arg)
{
    presence_actor_t *self = arg;
    threads_set_name ("presence");
    czmq_actor_begin (pipe);
    zsock_signal (pipe, 0);
    for (bool running = true; running;) {
        int wait_ms = s_turn (self);
        s_report (self, pipe);
        running = czmq_actor_wait (pipe, zgrid_client_fd (self->client), wait_ms);
        zmsg_t *message = running ? czmq_actor_receive (pipe) : NULL;
        if (message)
            running = s_execute (self, pipe, message);
        zmsg_destroy (&message);
    }
    czmq_actor_stopping ();
    presence_steps_close (&self->steps);
    for (int wait_ms = s_turn (self); !self->steps.is_finished; wait_ms = s_turn (self))
        (void) czmq_actor_wait (NULL, zgrid_client_fd (self->client), wait_ms);
    s_destroy (self);
    czmq_actor_end ();
}

zactor_t *
zgrid_czmq_presence_actor (zgrid_client_t *client, const char *map, const char *key, const char *value,
                           uint32_t ttl_ms)
{
    presence_actor_t *self = client && zgrid_client_fd (client) >= 0 ? mem_alloc_zero (1, sizeof *self)
                                                                     : NULL;
    if (!self) {
        zgrid_client_destroy (&client);
        return NULL;
    }
    self->client = client;
    //  The actor reports an invalid argument as its first message.
    (void) presence_steps_init (&self->steps, client, key && value ? map : NULL, zgrid_str (key),
                                zgrid_str (value), ttl_ms);
    zactor_t *actor = czmq_actor_new (s_run, self);
    if (!actor)
        s_destroy (self);
    return actor;
}
