//  watch_actor: the CZMQ actor for a watch. zgrid_czmq.h describes the frames. It blocks while its pipe is
//  full, so a slow reader only makes the watch lag.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "client/watch_impl.h"
#include "host/threads.h"
#include "reporting_actor.h"

#define S_TURN_MESSAGES 256 // Messages that are forwarded before the actor looks for $TERM again
#define S_PIPE_MESSAGES 1000
#define S_DRAIN_MS 10000

typedef struct {
    zgrid_watch_t *watch;
    bool in_snapshot;
    bool reports_state; // The program has asked for these messages
    int reported_state;
} actor_source_t;

void
reporting_actor_begin (zsock_t *pipe, const char *name)
{
    threads_set_name ("%s", name);
    czmq_actor_begin (pipe);
    zsock_set_sndhwm (pipe, S_PIPE_MESSAGES);
    zsock_signal (pipe, 0);
}

static void
s_report_state (zsock_t *pipe, actor_source_t *source)
{
    bool is_failing = watch_is_failing (source->watch)
                      || watch_client (source->watch)->state != ZGRID_STATE_CONNECTED;
    int state = is_failing ? ZGRID_STATE_DISCONNECTED : ZGRID_STATE_CONNECTED;
    if (source->reports_state && state != source->reported_state)
        czmq_actor_send (pipe, "ss", "STATE", zgrid_state_name (state));
    source->reported_state = state;
}

//  Returns false when the actor must end. Ignores commands, except for CURSOR and STATE.
static bool
s_wait (zsock_t *pipe, actor_source_t *source, int descriptor, int timeout_ms)
{
    if (!czmq_actor_wait (pipe, descriptor, timeout_ms))
        return false;
    zmsg_t *message = czmq_actor_receive (pipe);
    bool terminated = message && zframe_streq (zmsg_first (message), "$TERM");
    if (message && zframe_streq (zmsg_first (message), "CURSOR"))
        czmq_actor_send (pipe, "ss", "CURSOR", zgrid_watch_cursor (source->watch));
    if (message && zframe_streq (zmsg_first (message), "STATE")) {
        watch_shorten_heartbeat (source->watch);
        source->reports_state = true;
        source->reported_state = -1;
        s_report_state (pipe, source);
    }
    zmsg_destroy (&message);
    return !terminated;
}

void
reporting_actor_end (zsock_t *pipe)
{
    //  CZMQ sends the final signal without blocking, so wait until zactor_destroy has made space for it
    (void) czmq_actor_await_room (pipe, S_DRAIN_MS);
    czmq_actor_end ();
}

//  Forwards one message, and returns as zgrid_watch_next does.
static int
s_forward_change (zsock_t *pipe, actor_source_t *source)
{
    zgrid_change_t change;
    int status = zgrid_watch_next (source->watch, &change, 0);
    const char *cursor = zgrid_watch_cursor (source->watch);
    s_report_state (pipe, source);
    if (status == ZGRID_OK) {
        char ttl[24];
        (void) snprintf (ttl, sizeof ttl, "%" PRId64, change.ttl_ms);
        czmq_actor_send (pipe, "ssbb8ss", "CHANGE", zgrid_change_kind_name (change.kind), change.key.data,
                         change.key.size, change.value.data, change.value.size, change.version, ttl, cursor);
    }
    if (source->in_snapshot && !zgrid_watch_in_snapshot (source->watch))
        czmq_actor_send (pipe, "ss", "SYNCED", cursor);
    source->in_snapshot = zgrid_watch_in_snapshot (source->watch);
    return status;
}

static void
s_follow (zsock_t *pipe, zgrid_client_t *client, actor_source_t *source)
{
    reporting_actor_begin (pipe, "watch");
    for (bool running = true; running;) {
        int status = ZGRID_OK;
        for (int count = 0; count < S_TURN_MESSAGES && status == ZGRID_OK; count++)
            status = s_forward_change (pipe, source);
        if (status == ZGRID_OK || status == ZGRID_TIMEOUT) {
            int descriptor = zgrid_client_fd (client);
            running = s_wait (pipe, source, descriptor,
                              status == ZGRID_OK ? 0 : zgrid_client_timeout (client));
            continue;
        }
        czmq_actor_send (pipe, "sss", "ERROR", zgrid_status_name (status), zgrid_client_error (client));
        while (running)
            running = s_wait (pipe, source, -1, -1);
    }
    czmq_actor_stopping ();
}

static void
s_run_watch (zsock_t *pipe, void *watch)
{
    actor_source_t source = { .watch = watch, .in_snapshot = zgrid_watch_in_snapshot (watch) };
    zgrid_client_t *client = watch_client (watch);
    s_follow (pipe, client, &source);
    zgrid_watch_destroy (&source.watch);
    zgrid_client_destroy (&client);
    reporting_actor_end (pipe);
}

zactor_t *
zgrid_czmq_watch_actor (zgrid_watch_t *watch)
{
    zgrid_client_t *client = watch ? watch_client (watch) : NULL;
    zactor_t *self = client && zgrid_client_fd (client) >= 0 ? czmq_actor_new (s_run_watch, watch) : NULL;
    if (!self) {
        zgrid_watch_destroy (&watch);
        zgrid_client_destroy (&client);
    }
    return self;
}
