//  actor_task: background work that reports on a CZMQ pipe and takes commands from it. A task runs either in
//  a dedicated actor, or under a tag in the client actor. zgrid_czmq.h describes the frames.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ACTOR_TASK_H_INCLUDED
#define ACTOR_TASK_H_INCLUDED

#include "base/hash_table.h"
#include "client/background.h"

typedef struct actor_task actor_task_t;

typedef struct {
    const char *name;    // For a dedicated actor's thread
    bool is_renewed;     // Under a tag, the renewer's thread does its work and announces each change
    bool must_not_block; // In its own actor, it sends renewals, which a full pipe would delay

    //  Sends the messages that are due. In its own actor, returns the time until the next call, or -1.
    int (*advance) (actor_task_t *self);

    //  `message` has the frames after the command and the tag.
    void (*execute) (actor_task_t *self, zframe_t *command, zmsg_t *message);

    //  Begins to end the task without blocking. A later `advance` sets has_ended. If NULL, it ends at once.
    void (*stop) (actor_task_t *self);

    //  Frees the task, and waits until it has given back what it holds.
    void (*destroy) (actor_task_t *self);

    //  For SYNC. The first returns a number for the second, which returns ZGRID_TIMEOUT while it is not done.
    uint64_t (*begin_sync) (actor_task_t *self);
    int (*sync_status) (actor_task_t *self, uint64_t number, char *why, size_t size);
} actor_task_type_t;

//  The first member of each kind of task.
struct actor_task {
    hash_link_t link; // Must be first. This and `place` belong to tagged_tasks
    LIST_ENTRY (actor_task) place;
    const actor_task_type_t *type;
    zgrid_client_t *client; // Its own actor owns this. Only a lock has none
    int descriptor;         // Its own actor waits for this, unless it is -1 or there is a client
    zsock_t *pipe;          // NULL while nobody reads its messages
    zframe_t *tag;          // NULL in its own actor
    bool is_stopping, has_ended;
    uint64_t sync_number;
    uint64_t running_syncs, later_syncs; // SYNC commands that this number covers, and the later ones
};

//  Like czmq_actor_send, with the task's tag if it has one. The picture must be a literal.
#define ACTOR_TASK_SEND(task, picture, ...)                                                                  \
    (!(task)->pipe ? (void) 0                                                                                \
     : (task)->tag ? czmq_actor_send ((task)->pipe, "f" picture, (task)->tag, __VA_ARGS__)                   \
                   : czmq_actor_send ((task)->pipe, picture, __VA_ARGS__))

//  `why` may be NULL.
void
actor_task_send_error (const actor_task_t *self, int status, const char *why);

//  Executes a command, including SYNC if the task supports that.
void
actor_task_execute (actor_task_t *self, zframe_t *command, zmsg_t *message);

//  Advances the task, and answers the SYNC commands that are done. Returns as the type's `advance` does.
int
actor_task_advance (actor_task_t *self);

//  Answers every open SYNC with UNAVAILABLE.
void
actor_task_cancel_syncs (actor_task_t *self);

//  Runs a task in a dedicated actor, which owns the task and its client even after a failure.
zactor_t *
actor_task_spawn (actor_task_t *self);

//  The arguments of a request that starts a task.
typedef struct {
    zgrid_client_t *client;
    const char *map;
    zframe_t *key;
    zmsg_t *rest;      // The frames after the key
    const char *error; // The reason for a failure, or NULL if zgrid_client_error has it
} task_request_t;

//  Returns ZGRID_OK and a task without a pipe or a tag, or else an error.
typedef int (task_start_fn) (task_request_t *request, actor_task_t **task_p);

task_start_fn presence_task_start, presence_task_own, table_task_start, lock_task_start, observer_task_start;

//  Removes the first frame of `rest` if it is this word.
bool
task_request_flag (task_request_t *self, const char *name);

//  The same for an option with a number. It sets `error` if that is missing or too large.
bool
task_request_number (task_request_t *self, const char *name, uint64_t max, uint64_t *number);

//  The same for the options "ex" and "px".
bool
task_request_ttl (task_request_t *self, uint32_t *ttl_ms);

//  Returns ZGRID_MALFORMED if there is an error, or with this one if frames are left. Otherwise ZGRID_OK.
int
task_request_finish (task_request_t *self, const char *error);

//  Returns a frame as text, which the caller frees with zstr_free, or NULL after setting `error`.
char *
task_request_text (task_request_t *self, zframe_t *frame);

static inline zgrid_bytes_t
actor_frame_bytes (zframe_t *frame)
{
    bytes_t bytes = czmq_bytes (frame);
    return (zgrid_bytes_t) { bytes.data, bytes.size };
}

#endif
