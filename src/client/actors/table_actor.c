//  table_actor: the task that follows a table. zgrid_czmq.h describes the frames. It blocks while its pipe is
//  full, so a slow reader only makes the table lag.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "actor_request.h"
#include "actor_task.h"
#include "base/mem.h"
#include "client/watch_impl.h"

typedef struct {
    actor_task_t task;
    zgrid_table_t *table; // NULL if it could not be created
    int status;           // Of its creation
    bool marks_commits, has_reported_state;
} table_task_t;

static void
s_send_change (const actor_task_t *task, const zgrid_table_change_t *change)
{
    static const char *const names[] = {
        [ZGRID_TABLE_SET] = "SET",   [ZGRID_TABLE_DEL] = "DEL",     [ZGRID_TABLE_SKIPPED] = "SKIPPED",
        [ZGRID_TABLE_HASH] = "HASH", [ZGRID_TABLE_ROW_SET] = "ROW", [ZGRID_TABLE_ROW_DEL] = "DELROW"
    };
    bytes_t frames[5];
    size_t count = 0;
    if (task->tag)
        frames[count++] = czmq_bytes (task->tag);
    frames[count++] = bytes_str (names[change->event]);
    frames[count++] = request_bytes (change->key);
    if (change->event == ZGRID_TABLE_ROW_SET || change->event == ZGRID_TABLE_ROW_DEL)
        frames[count++] = request_bytes (change->field);
    if (change->event == ZGRID_TABLE_HASH) {
        frames[count++] = bytes_str (change->owned ? "1" : "0");
        frames[count++] = bytes_str (change->loading ? "1" : "0");
    } else if (change->event != ZGRID_TABLE_DEL && change->event != ZGRID_TABLE_ROW_DEL)
        frames[count++] = request_bytes (change->value);
    if (task->pipe)
        czmq_actor_send_frames (task->pipe, frames, count);
}

static void
s_on_commit (void *arg, const zgrid_table_change_t *changes, size_t count)
{
    const table_task_t *self = arg;
    for (size_t at = 0; at < count; at++)
        s_send_change (&self->task, &changes[at]);
    if (self->marks_commits)
        ACTOR_TASK_SEND (&self->task, "s", "COMMIT");
}

static void
s_send_state (table_task_t *self, bool is_synced)
{
    ACTOR_TASK_SEND (&self->task, "s", is_synced ? "SYNCED" : "STALE");
    self->has_reported_state = true;
}

static void
s_on_event (void *arg, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    table_task_t *self = arg;
    char why[BACKGROUND_WHY_SIZE];
    (void) key;
    (void) value;
    if (event == ZGRID_TABLE_SYNCED || event == ZGRID_TABLE_STALE)
        s_send_state (self, event == ZGRID_TABLE_SYNCED);
    else if (event == ZGRID_TABLE_FAILED) {
        self->status = zgrid_table_error (self->table, why, sizeof why);
        actor_task_send_error (&self->task, self->status, why);
    }
}

static int
s_advance (actor_task_t *task)
{
    table_task_t *self = (table_task_t *) task;
    if (!self->table && !task->has_ended)
        actor_task_send_error (task, self->status, zgrid_client_error (task->client));
    //  A program may be waiting for the first message, so it is told if the table cannot load.
    if (self->table && !self->has_reported_state && table_is_blocked (self->table))
        s_send_state (self, false);
    task->has_ended = self->status != ZGRID_OK;
    return -1;
}

static void
s_execute (actor_task_t *task, zframe_t *command, zmsg_t *message)
{
    table_task_t *self = (table_task_t *) task;
    uint64_t entries, bytes;
    bool is_limit = zframe_streq (command, "LIMIT");
    if (zframe_streq (command, "COMMITS")) {
        self->marks_commits = true;
        s_on_commit (self, NULL, 0);
    } else if (!is_limit || !actor_request_number (zmsg_first (message), &entries)
               || !actor_request_number (zmsg_next (message), &bytes))
        actor_task_send_error (
            task, is_limit ? ZGRID_MALFORMED : ZGRID_BADOP,
            "expected SYNC, COMMITS, or LIMIT with a number of entries and a number of bytes");
    else if (self->table)
        table_set_limits (self->table, entries, bytes);
}

static uint64_t
s_begin_sync (actor_task_t *task)
{
    table_task_t *self = (table_task_t *) task;
    return self->table ? table_begin_sync (self->table) : 0;
}

static int
s_sync_status (actor_task_t *task, uint64_t number, char *why, size_t size)
{
    const table_task_t *self = (table_task_t *) task;
    if (!self->table) {
        (void) snprintf (why, size, "%s", zgrid_client_error (task->client));
        return self->status;
    }
    (void) zgrid_table_error (self->table, why, size);
    return table_sync_status (self->table, number);
}

static void
s_destroy (actor_task_t *task)
{
    table_task_t *self = (table_task_t *) task;
    zgrid_table_destroy (&self->table);
    if (!task->tag)
        (void) zgrid_client_set_timeout (task->client, 1); // No reply matters any more
    mem_free (self);
}

static const actor_task_type_t s_type = { .name = "table",
                                          .advance = s_advance,
                                          .execute = s_execute,
                                          .destroy = s_destroy,
                                          .begin_sync = s_begin_sync,
                                          .sync_status = s_sync_status };

//  Returns NULL if out of memory. The task reports any other error as its first message.
static table_task_t *
s_new (zgrid_client_t *client, const char *map, zgrid_table_options_t *options)
{
    table_task_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->task = (actor_task_t) { .type = &s_type, .client = client };
    options->on_change = s_on_event;
    options->on_commit = s_on_commit;
    options->arg = self;
    self->status = zgrid_table_new (&self->table, client, map, options);
    return self;
}

zactor_t *
zgrid_czmq_table_actor (zgrid_client_t *client, const char *map, const char *prefix)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.prefix = zgrid_str (prefix);
    table_task_t *self = client ? s_new (client, map, &options) : NULL;
    if (self)
        return actor_task_spawn (&self->task);
    zgrid_client_destroy (&client);
    return NULL;
}

int
table_task_start (task_request_t *request, actor_task_t **task_p)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    bool marks_commits = false;
    options.prefix = actor_frame_bytes (request->key);
    for (bool has_option = true; has_option;)
        if (task_request_flag (request, "rows"))
            options.rows = true;
        else if (task_request_flag (request, "commits"))
            marks_commits = true;
        else
            has_option = task_request_number (request, "max_entries", UINT64_MAX, &options.max_entries)
                         || task_request_number (request, "max_bytes", UINT64_MAX, &options.max_bytes);
    if (task_request_finish (request,
                             "unknown option; FOLLOW takes rows, commits, max_entries and max_bytes"))
        return ZGRID_MALFORMED;
    table_task_t *self = s_new (request->client, request->map, &options);
    if (!self) {
        request->error = zgrid_status_text (ZGRID_NOMEM);
        return ZGRID_NOMEM;
    }
    self->marks_commits = marks_commits;
    *task_p = &self->task;
    return ZGRID_OK;
}
