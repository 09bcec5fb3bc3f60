//  table_actor: the CZMQ actor for a followed table. zgrid_czmq.h describes the frames. It blocks while its
//  pipe is full, so a slow reader only makes the table lag.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "base/mem.h"
#include "client/watch_impl.h"
#include "reporting_actor.h"

typedef struct {
    zgrid_client_t *client;
    zgrid_table_t *table; // NULL if it could not be created
    int status;           // Of its creation
    bool has_reported_state;
    zsock_t *pipe;
} table_actor_t;

static void
s_destroy (table_actor_t *self)
{
    zgrid_table_destroy (&self->table);
    (void) zgrid_client_set_timeout (self->client, 1); // No reply matters any more
    zgrid_client_destroy (&self->client);
    mem_free (self);
}

static void
s_send_error (const table_actor_t *self, int status, const char *why)
{
    czmq_actor_send (self->pipe, "sss", "ERROR", zgrid_status_name (status), why);
}

static void
s_on_change (void *arg, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    table_actor_t *self = arg;
    char why[320];
    if (event == ZGRID_TABLE_SET || event == ZGRID_TABLE_SKIPPED)
        czmq_actor_send (self->pipe, "sbb", event == ZGRID_TABLE_SET ? "SET" : "SKIPPED", key.data, key.size,
                         value.data, value.size);
    else if (event == ZGRID_TABLE_DEL)
        czmq_actor_send (self->pipe, "sb", "DEL", key.data, key.size);
    else if (event == ZGRID_TABLE_FAILED)
        s_send_error (self, zgrid_table_error (self->table, why, sizeof why), why);
    else {
        czmq_actor_send (self->pipe, "s", event == ZGRID_TABLE_SYNCED ? "SYNCED" : "STALE");
        self->has_reported_state = true;
    }
}

static bool
s_parse_limit (zframe_t *frame, uint64_t *limit)
{
    bytes_t text = czmq_bytes (frame);
    *limit = 0;
    for (size_t at = 0; at < text.size; at++) {
        if (!isdigit (text.data[at]))
            return false;
        *limit = *limit * 10 + (uint64_t) (text.data[at] - '0');
    }
    return text.size > 0 && text.size < 20; // Nineteen digits cannot overflow
}

//  Returns false for $TERM.
static bool
s_execute (table_actor_t *self, zmsg_t *message)
{
    uint64_t entries, bytes;
    zframe_t *command = zmsg_first (message);
    if (zframe_streq (command, "$TERM"))
        return false;
    bool is_limit = zframe_streq (command, "LIMIT");
    if (!is_limit || !s_parse_limit (zmsg_next (message), &entries)
        || !s_parse_limit (zmsg_next (message), &bytes))
        s_send_error (self, is_limit ? ZGRID_MALFORMED : ZGRID_BADOP,
                      "expected LIMIT, a number of entries and a number of bytes");
    else if (self->table)
        table_set_limits (self->table, entries, bytes);
    return true;
}

static void
s_run (zsock_t *pipe, void *arg)
{
    table_actor_t *self = arg;
    self->pipe = pipe;
    reporting_actor_begin (pipe, "table");
    if (!self->table)
        s_send_error (self, self->status, zgrid_client_error (self->client));
    for (bool running = true; running;) {
        (void) zgrid_client_process (self->client);
        //  A program may be waiting for the first message, so it is told if the table cannot load.
        if (self->table && !self->has_reported_state && table_is_blocked (self->table))
            s_on_change (self, ZGRID_TABLE_STALE, zgrid_str (""), zgrid_str (""));
        int descriptor = zgrid_client_fd (self->client);
        running = czmq_actor_wait (pipe, descriptor, zgrid_client_timeout (self->client));
        zmsg_t *message = running ? czmq_actor_receive (pipe) : NULL;
        if (message)
            running = s_execute (self, message);
        zmsg_destroy (&message);
    }
    czmq_actor_stopping ();
    s_destroy (self);
    reporting_actor_end (pipe);
}

zactor_t *
zgrid_czmq_table_actor (zgrid_client_t *client, const char *map, const char *prefix)
{
    table_actor_t *self = client && zgrid_client_fd (client) >= 0 ? mem_alloc_zero (1, sizeof *self) : NULL;
    if (!self) {
        zgrid_client_destroy (&client);
        return NULL;
    }
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.prefix = zgrid_str (prefix);
    options.on_change = s_on_change;
    options.arg = self;
    self->client = client;
    self->status = zgrid_table_new (&self->table, client, map, &options);
    zactor_t *actor = czmq_actor_new (s_run, self);
    if (!actor)
        s_destroy (self);
    return actor;
}
