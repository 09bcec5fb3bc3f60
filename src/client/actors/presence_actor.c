//  presence_actor: the task that keeps an entry or owns a table. zgrid_czmq.h describes the frames. In its
//  own actor, it has a thread and a client to itself, so it runs the state machine and needs no renewer.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "actor_rows.h"
#include "actor_task.h"
#include "base/mem.h"
#include "client/presence_impl.h"
#include "client/side_client.h"

#define S_SLEEP_MAX_MS 1000 // poll does not count the time during which the machine is suspended

//  What the messages are about. It is a copy, because a full pipe must not keep the renewer's mutex locked.
typedef struct {
    zgrid_presence_state_t state;
    uint64_t token, error_count;
    zgrid_bytes_t key;
    bool is_blocked, is_finished;
    int error;
} presence_view_t;

typedef struct {
    actor_task_t task;
    zgrid_presence_t *presence; // Under a tag
    presence_steps_t *steps;    // In its own actor
    bool has_rows;
    presence_view_t reported;
    bool has_reported_state;
} presence_task_t;

static presence_steps_t *
s_enter (presence_task_t *self)
{
    return self->presence ? presence_enter (self->presence) : self->steps;
}

static void
s_leave (presence_task_t *self, bool has_work)
{
    if (self->presence)
        presence_leave (self->presence, has_work);
}

//  Sets `why` only for an error that has not been reported.
static presence_view_t
s_look (presence_task_t *self, char *why, size_t size)
{
    const presence_steps_t *steps = s_enter (self);
    presence_view_t view = { .state = steps->state,
                             .token = steps->token,
                             .error_count = steps->error_count,
                             .key = presence_steps_key (steps),
                             .is_blocked = background_is_blocked (&steps->work),
                             .is_finished = steps->is_finished };
    if (view.error_count != self->reported.error_count) {
        view.error = steps->is_finished ? steps->work.error : steps->value_error;
        (void) snprintf (why, size, "%s", steps->is_finished ? steps->work.why : steps->value_why);
    }
    s_leave (self, false);
    return view;
}

static void
s_report_state (presence_task_t *self, const presence_view_t *view)
{
    static const char *const names[] = { "DOWN", "UP", "REPLACED" };
    const actor_task_t *task = &self->task;
    bool has_token = task->tag && view->state == ZGRID_PRESENCE_UP;
    //  A program may be waiting for the first message, so it is told if the entry cannot come up.
    bool is_news = view->state != self->reported.state || (!self->has_reported_state && view->is_blocked)
                   || (has_token && view->token != self->reported.token);
    if (is_news && has_token)
        ACTOR_TASK_SEND (task, "sb8", "UP", view->key.data, view->key.size, view->token);
    else if (is_news && view->state != ZGRID_PRESENCE_CLOSED)
        ACTOR_TASK_SEND (task, "s", names[view->state]);
    else if (is_news && self->reported.state == ZGRID_PRESENCE_UP)
        ACTOR_TASK_SEND (task, "s", names[ZGRID_PRESENCE_DOWN]);
    self->has_reported_state = self->has_reported_state || is_news;
}

//  Runs the state machine in the task's own actor, and returns the milliseconds until the next turn.
static int
s_run_steps (presence_task_t *self)
{
    if (learn_reconnect (self->task.client))
        presence_steps_renew_now (self->steps);
    uint64_t now = background_clock (), due = presence_steps_advance (self->steps, self->task.client, now);
    return due > now ? (int) MIN (due - now, S_SLEEP_MAX_MS) : 0;
}

static int
s_advance (actor_task_t *task)
{
    presence_task_t *self = (presence_task_t *) task;
    char why[BACKGROUND_WHY_SIZE];
    int wait_ms = self->steps ? s_run_steps (self) : -1;
    presence_view_t view = s_look (self, why, sizeof why);
    if (!task->is_stopping)
        s_report_state (self, &view);
    if (!task->is_stopping && view.error && view.error != ZGRID_REPLACED)
        actor_task_send_error (task, view.error, why);
    self->reported = view;
    task->has_ended = view.is_finished;
    return wait_ms;
}

static int
s_set (presence_task_t *self, zframe_t *command, zmsg_t *message, const char **why)
{
    if (!zframe_streq (command, "SET") || zmsg_size (message) != 1) {
        *why = "expected SET and a value";
        return zframe_streq (command, "SET") ? ZGRID_MALFORMED : ZGRID_BADOP;
    }
    int status = presence_steps_set (s_enter (self), actor_frame_bytes (zmsg_first (message)));
    s_leave (self, true);
    return status;
}

static void
s_execute (actor_task_t *task, zframe_t *command, zmsg_t *message)
{
    presence_task_t *self = (presence_task_t *) task;
    const char *why = NULL;
    int status = self->has_rows ? actor_rows_execute (self->presence, command, message, &why)
                                : s_set (self, command, message, &why);
    if (status != ZGRID_OK)
        actor_task_send_error (task, status, why);
}

static uint64_t
s_begin_sync (actor_task_t *task)
{
    presence_task_t *self = (presence_task_t *) task;
    uint64_t change = s_enter (self)->last_change;
    s_leave (self, false);
    return change;
}

static int
s_sync_status (actor_task_t *task, uint64_t change, char *why, size_t size)
{
    presence_task_t *self = (presence_task_t *) task;
    const presence_steps_t *steps = s_enter (self);
    int status = presence_steps_status (steps, change);
    (void) presence_steps_error (steps, why, size);
    s_leave (self, false);
    return status;
}

static void
s_stop (actor_task_t *task)
{
    presence_task_t *self = (presence_task_t *) task;
    presence_steps_close (s_enter (self));
    s_leave (self, true);
}

static void
s_remove_entry (presence_task_t *self)
{
    zgrid_client_t *client = self->task.client;
    presence_steps_close (self->steps);
    for (int wait_ms = s_run_steps (self); !self->steps->is_finished; wait_ms = s_run_steps (self)) {
        int client_ms = side_client_timeout_of_both (client);
        (void) czmq_actor_wait (NULL, zgrid_client_fd (client),
                                client_ms >= 0 ? MIN (wait_ms, client_ms) : wait_ms);
        side_client_process_both (client);
    }
    (void) zgrid_client_set_timeout (client, 1); // UNKEEP has already had its time
}

static void
s_destroy (actor_task_t *task)
{
    presence_task_t *self = (presence_task_t *) task;
    if (self->steps) {
        s_remove_entry (self);
        presence_steps_clear (self->steps);
    }
    zgrid_presence_destroy (&self->presence);
    mem_free (self->steps);
    mem_free (self);
}

static const actor_task_type_t s_type = { .name = "presence",
                                          .is_renewed = true,
                                          .must_not_block = true,
                                          .advance = s_advance,
                                          .execute = s_execute,
                                          .stop = s_stop,
                                          .destroy = s_destroy,
                                          .begin_sync = s_begin_sync,
                                          .sync_status = s_sync_status };

zactor_t *
zgrid_czmq_presence_actor (zgrid_client_t *client, const char *map, const char *key, const char *value,
                           uint32_t ttl_ms)
{
    presence_task_t *self = client ? mem_alloc_zero (1, sizeof *self) : NULL;
    if (!self || !(self->steps = mem_alloc_zero (1, sizeof *self->steps))) {
        mem_free (self);
        zgrid_client_destroy (&client);
        return NULL;
    }
    self->task = (actor_task_t) { .type = &s_type, .client = client };
    zgrid_bytes_t name = zgrid_str (key);
    presence_spec_t spec = { key && value ? map : NULL, &name, 1, zgrid_str (value), .ttl_ms = ttl_ms };
    (void) presence_steps_init (self->steps, client,
                                &spec); // The actor reports an error as its first message
    return actor_task_spawn (&self->task);
}

//  ------------------------------------------------------------------------------------------------
//  Under a tag

static int
s_start (task_request_t *request, const presence_spec_t *spec, actor_task_t **task_p)
{
    presence_task_t *self = spec->keys ? mem_alloc_zero (1, sizeof *self) : NULL;
    if (!self) {
        request->error = zgrid_status_text (ZGRID_NOMEM);
        return ZGRID_NOMEM;
    }
    self->task = (actor_task_t) { .type = &s_type, .client = request->client };
    self->has_rows = spec->has_rows;
    int status = presence_new (&self->presence, request->client, spec);
    if (status == ZGRID_OK)
        *task_p = &self->task;
    else
        mem_free (self);
    return status;
}

int
presence_task_start (task_request_t *request, actor_task_t **task_p)
{
    zframe_t *value = zmsg_pop (request->rest);
    presence_spec_t spec = { .map = request->map, .value = actor_frame_bytes (value) };
    (void) task_request_ttl (request, &spec.ttl_ms);
    spec.if_free = task_request_flag (request, "if_free");
    if (!value || (!spec.if_free && zmsg_size (request->rest)))
        request->error = "expected a value, then optionally ex or px, and then if_free with more keys";
    zgrid_bytes_t *keys = mem_alloc_zero (1 + zmsg_size (request->rest), sizeof *keys);
    for (zframe_t *key = request->key; keys && key;
         key = spec.key_count == 1 ? zmsg_first (request->rest) : zmsg_next (request->rest))
        keys[spec.key_count++] = actor_frame_bytes (key);
    spec.keys = keys;
    int status = request->error ? ZGRID_MALFORMED : s_start (request, &spec, task_p);
    mem_free (keys);
    zframe_destroy (&value);
    return status;
}

int
presence_task_own (task_request_t *request, actor_task_t **task_p)
{
    zgrid_bytes_t key = actor_frame_bytes (request->key);
    presence_spec_t spec = { .map = request->map, .keys = &key, .key_count = 1, .has_rows = true };
    spec.if_free = task_request_flag (request, "if_free");
    (void) task_request_ttl (request, &spec.ttl_ms);
    spec.if_free = spec.if_free || task_request_flag (request, "if_free");
    int status = task_request_finish (request, "unknown option; OWN takes ex or px, and if_free");
    return status == ZGRID_OK ? s_start (request, &spec, task_p) : status;
}
