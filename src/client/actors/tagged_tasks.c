//  tagged_tasks: see tagged_tasks.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tagged_tasks.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "base/hash.h"
#include "client/renewer.h"

#define S_TASKS_MAX 65536u

typedef struct {
    const char *name;
    task_start_fn *start; // NULL for a command to a running task
    bool needs_renewer;
} task_command_t;

static const task_command_t s_commands[] = {
    { "PRESENCE", presence_task_start, true },
    { "OWN", presence_task_own, true },
    { "ELECT", lock_task_start, true },
    { "FOLLOW", table_task_start, false },
    { "OBSERVE", observer_task_start, false },
    { .name = "STOP" },
    { .name = "SYNC" },
    { .name = "SET" },
    { .name = "ROWS" },
    { .name = "LOAD" },
    { .name = "CLEAR" },
    { .name = "LIMIT" },
    { .name = "COMMITS" },
    { .name = "AGAIN" },
};

void
tagged_tasks_init (tagged_tasks_t *self, zgrid_client_t *client, zsock_t *pipe)
{
    *self = (tagged_tasks_t) { .client = client, .pipe = pipe, .descriptor = -1 };
}

static actor_task_t *
s_find (const tagged_tasks_t *self, zframe_t *tag)
{
    hash_link_t *link = hash_table_find (&self->by_tag, hash_bytes (czmq_bytes (tag)));
    while (link && !bytes_equal (czmq_bytes (((actor_task_t *) link)->tag), czmq_bytes (tag)))
        link = hash_table_next (link);
    return (actor_task_t *) link;
}

static void
s_remove (tagged_tasks_t *self, actor_task_t *task)
{
    zframe_t *tag = task->tag;
    hash_table_remove (&self->by_tag, &task->link);
    LIST_REMOVE (task, place);
    task->type->destroy (task);
    zframe_destroy (&tag);
}

static void
s_advance (tagged_tasks_t *self, actor_task_t *task)
{
    if (!task->has_ended)
        (void) actor_task_advance (task);
    if (!task->has_ended)
        return;
    ACTOR_TASK_SEND (task, "s", "STOPPED");
    s_remove (self, task);
}

static void
s_advance_all (tagged_tasks_t *self, struct task_list *list)
{
    for (actor_task_t *task = LIST_FIRST (list), *next; task; task = next) {
        next = LIST_NEXT (task, place);
        s_advance (self, task);
    }
}

void
tagged_tasks_advance (tagged_tasks_t *self)
{
    eventfd_t ignored;
    if (self->descriptor >= 0 && eventfd_read (self->descriptor, &ignored) == 0)
        s_advance_all (self, &self->renewed);
    s_advance_all (self, &self->others);
}

//  Makes the renewer's announcements wake the actor. Returns false if out of resources.
static bool
s_watch_renewer (tagged_tasks_t *self)
{
    if (self->descriptor >= 0)
        return true;
    renewer_t *renewer = renewer_of (self->client);
    int descriptor = renewer ? renewer_fd (renewer) : -1;
    struct epoll_event event = { .events = EPOLLIN };
    if (descriptor >= 0 && epoll_ctl (zgrid_client_fd (self->client), EPOLL_CTL_ADD, descriptor, &event) == 0)
        self->descriptor = descriptor;
    return self->descriptor >= 0;
}

static int
s_create (tagged_tasks_t *self, const task_command_t *command, task_request_t *request, actor_task_t **task_p)
{
    if (self->by_tag.count >= S_TASKS_MAX) {
        request->error = "an actor can have at most 65,536 tasks";
        return ZGRID_BUSY;
    }
    if (!hash_table_reserve (&self->by_tag) || (command->needs_renewer && !s_watch_renewer (self))) {
        request->error = "out of memory, threads or file descriptors";
        return ZGRID_NOMEM;
    }
    zframe_t *map_frame = zmsg_pop (request->rest);
    char *map = task_request_text (request, map_frame);
    request->map = map;
    request->key = zmsg_pop (request->rest);
    if (!request->key)
        request->error = "a task needs these frames: command, tag, map, and a key, prefix or name";
    int status = request->error ? ZGRID_MALFORMED : command->start (request, task_p);
    zframe_destroy (&request->key);
    zframe_destroy (&map_frame);
    zstr_free (&map);
    return status;
}

static void
s_send_error (const tagged_tasks_t *self, zframe_t *tag, int status, const char *why)
{
    actor_task_send_error (&(actor_task_t) { .pipe = self->pipe, .tag = tag }, status, why);
}

static void
s_start (tagged_tasks_t *self, const task_command_t *command, zframe_t *tag, zmsg_t *message)
{
    task_request_t request = { .client = self->client, .rest = message };
    actor_task_t *task = NULL;
    int status = s_create (self, command, &request, &task);
    if (status != ZGRID_OK) {
        s_send_error (self, tag, status, request.error ? request.error : zgrid_client_error (self->client));
        czmq_actor_send (self->pipe, "fs", tag, "STOPPED");
        return;
    }
    task->pipe = self->pipe;
    task->tag = zframe_dup (tag);
    task->link.hash = hash_bytes (czmq_bytes (tag));
    hash_table_add (&self->by_tag, &task->link);
    LIST_INSERT_HEAD (task->type->is_renewed ? &self->renewed : &self->others, task, place);
    s_advance (self, task);
}

static void
s_stop (actor_task_t *task)
{
    if (!task->type->stop)
        task->has_ended = true;
    else if (!task->is_stopping)
        task->type->stop (task);
    task->is_stopping = true;
}

static void
s_execute (tagged_tasks_t *self, const task_command_t *command, zframe_t *name, zframe_t *tag,
           zmsg_t *message)
{
    actor_task_t *task = s_find (self, tag);
    bool stops = zframe_streq (name, "STOP");
    if (command->start && task)
        s_send_error (self, tag, ZGRID_MALFORMED, "the tag is in use; send STOP and wait for STOPPED first");
    else if (command->start)
        s_start (self, command, tag, message);
    else if (!task || (task->is_stopping && !stops))
        s_send_error (self, tag, ZGRID_NOTFOUND, "no running task has this tag");
    else {
        if (stops) {
            actor_task_cancel_syncs (task);
            s_stop (task);
        } else
            actor_task_execute (task, name, message);
        s_advance (self, task);
    }
}

bool
tagged_tasks_execute (tagged_tasks_t *self, zframe_t *command, zframe_t *tag, zmsg_t *message)
{
    const task_command_t *found = NULL;
    bytes_t name = czmq_bytes (command);
    for (size_t at = 0; !found && at < sizeof s_commands / sizeof s_commands[0]; at++)
        if (bytes_is (name, s_commands[at].name))
            found = &s_commands[at];
    if (!found)
        return false;
    zframe_t *empty = tag ? NULL : zframe_new_empty (); // As in a request, a missing tag counts as empty
    s_execute (self, found, command, tag ? tag : empty, message);
    zframe_destroy (&empty);
    return true;
}

void
tagged_tasks_mute (tagged_tasks_t *self)
{
    actor_task_t *task;
    self->pipe = NULL;
    LIST_FOREACH (task, &self->renewed, place)
        task->pipe = NULL;
    LIST_FOREACH (task, &self->others, place)
        task->pipe = NULL;
}

void
tagged_tasks_clear (tagged_tasks_t *self)
{
    //  All are stopped before the first is destroyed, so that they wait for the servers together.
    actor_task_t *task;
    LIST_FOREACH (task, &self->renewed, place)
        s_stop (task);
    size_t place = 0;
    for (hash_link_t *link = hash_table_each (&self->by_tag, &place, NULL), *next; link; link = next) {
        next = hash_table_each (&self->by_tag, &place, link);
        s_remove (self, (actor_task_t *) link);
    }
    hash_table_clear (&self->by_tag, NULL);
}
