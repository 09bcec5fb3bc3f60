//  tagged_tasks: the tasks of one client actor, each of which has a tag.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TAGGED_TASKS_H_INCLUDED
#define TAGGED_TASKS_H_INCLUDED

#include "actor_task.h"

typedef struct {
    zgrid_client_t *client;
    zsock_t *pipe; // NULL once the actor is stopping
    hash_table_t by_tag;
    LIST_HEAD (task_list, actor_task) renewed, others; // See is_renewed
    int descriptor; // The renewer's, which is then part of the client's descriptor, or -1
} tagged_tasks_t;

void
tagged_tasks_init (tagged_tasks_t *self, zgrid_client_t *client, zsock_t *pipe);

//  Returns false, and does nothing, if the command is not one for tasks. `tag` may be NULL.
bool
tagged_tasks_execute (tagged_tasks_t *self, zframe_t *command, zframe_t *tag, zmsg_t *message);

//  Sends the messages that are due. Call this after zgrid_client_process.
void
tagged_tasks_advance (tagged_tasks_t *self);

//  Makes the tasks send no more messages.
void
tagged_tasks_mute (tagged_tasks_t *self);

//  Ends all tasks, and waits for that.
void
tagged_tasks_clear (tagged_tasks_t *self);

#endif
