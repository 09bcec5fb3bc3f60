//  watch_actor: CZMQ actors that report what happens to a watch, an observer or a renewing lock. zgrid_czmq.h
//  describes the frames. An actor blocks while its pipe is full, so a slow reader only makes the watch lag.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "client/watch_impl.h"
#include "host/threads.h"
#include "reporting_actor.h"

#define S_TURN_MESSAGES 256 // Messages that are forwarded before the actor looks for $TERM again
#define S_PIPE_MESSAGES 1000
#define S_DRAIN_MS 10000

typedef struct {
    zgrid_watch_t *watch; // Either this or the observer is NULL
    zgrid_observer_t *observer;
    bool in_snapshot;
    bool reports_state; // Only on request, because programs of earlier releases do not expect the message
    int reported_state;
} actor_source_t;

//  Forwards one message, and returns as zgrid_watch_next does.
typedef int (forward_fn) (zsock_t *pipe, actor_source_t *source);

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
    bool is_failing = source->watch ? watch_is_failing (source->watch)
                                          || watch_client (source->watch)->state != ZGRID_STATE_CONNECTED
                                    : zgrid_observer_stale_reason (source->observer, NULL, 0) != ZGRID_OK;
    int state = is_failing ? ZGRID_STATE_DISCONNECTED : ZGRID_STATE_CONNECTED;
    if (source->reports_state && state != source->reported_state)
        czmq_actor_send (pipe, "ss", "STATE", zgrid_state_name (state));
    source->reported_state = state;
}

//  Returns false when the actor must end. Ignores commands, except for CURSOR and STATE for a source.
static bool
s_wait (zsock_t *pipe, actor_source_t *source, int descriptor, int timeout_ms)
{
    if (!czmq_actor_wait (pipe, descriptor, timeout_ms))
        return false;
    zmsg_t *message = czmq_actor_receive (pipe);
    bool terminated = message && zframe_streq (zmsg_first (message), "$TERM");
    if (source && source->watch && message && zframe_streq (zmsg_first (message), "CURSOR"))
        czmq_actor_send (pipe, "ss", "CURSOR", zgrid_watch_cursor (source->watch));
    if (source && message && zframe_streq (zmsg_first (message), "STATE")) {
        if (source->watch)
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

static void
s_follow (zsock_t *pipe, zgrid_client_t *client, actor_source_t *source, forward_fn *forward)
{
    reporting_actor_begin (pipe, source->watch ? "watch" : "observer");
    for (bool running = true; running;) {
        int status = ZGRID_OK;
        for (int count = 0; count < S_TURN_MESSAGES && status == ZGRID_OK; count++)
            status = forward (pipe, source);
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

//  ------------------------------------------------------------------------------------------------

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
s_run_watch (zsock_t *pipe, void *watch)
{
    actor_source_t source = { .watch = watch, .in_snapshot = zgrid_watch_in_snapshot (watch) };
    zgrid_client_t *client = watch_client (watch);
    s_follow (pipe, client, &source, s_forward_change);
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

//  ------------------------------------------------------------------------------------------------

static int
s_forward_leader (zsock_t *pipe, actor_source_t *source)
{
    zgrid_leader_t leader;
    int status = zgrid_observer_next (source->observer, &leader, 0);
    if (status == ZGRID_OK)
        czmq_actor_send (pipe, "s8b", "LEADER", leader.token, leader.identity.data, leader.identity.size);
    else
        s_report_state (pipe, source);
    return status;
}

static void
s_run_observer (zsock_t *pipe, void *arg)
{
    zgrid_observer_t *observer = arg;
    zgrid_client_t *client = observer_client (observer);
    s_follow (pipe, client, &(actor_source_t) { .observer = observer }, s_forward_leader);
    zgrid_observer_destroy (&observer);
    zgrid_client_destroy (&client);
    reporting_actor_end (pipe);
}

zactor_t *
zgrid_czmq_observer_actor (zgrid_observer_t *observer)
{
    zgrid_client_t *client = observer ? observer_client (observer) : NULL;
    zactor_t *self = client && zgrid_client_fd (client) >= 0 ? czmq_actor_new (s_run_observer, observer)
                                                             : NULL;
    if (!self) {
        zgrid_observer_destroy (&observer);
        zgrid_client_destroy (&client);
    }
    return self;
}

//  ------------------------------------------------------------------------------------------------

static void
s_run_lock (zsock_t *pipe, void *arg)
{
    zgrid_lock_t *lock = arg;
    int reported = ZGRID_TRYAGAIN, descriptor = zgrid_lock_fd (lock);
    reporting_actor_begin (pipe, "lock");
    do {
        int status = zgrid_lock_status (lock);
        if (status != reported && status == ZGRID_OK)
            czmq_actor_send (pipe, "s8", "HELD", zgrid_lock_token (lock));
        else if (status != reported) {
            czmq_actor_send (pipe, "sss", "LOST", zgrid_status_name (status), zgrid_lock_error (lock));
            descriptor = -1; // It stays readable from now on
        }
        reported = status;
    } while (s_wait (pipe, NULL, descriptor, -1));
    czmq_actor_stopping ();
    (void) lock_release_until (lock, TIME_NEVER, false);
    zgrid_lock_destroy (&lock);
    reporting_actor_end (pipe);
}

zactor_t *
zgrid_czmq_lock_actor (zgrid_lock_t *lock)
{
    zactor_t *self = lock && zgrid_lock_fd (lock) >= 0 ? czmq_actor_new (s_run_lock, lock) : NULL;
    if (!self)
        zgrid_lock_destroy (&lock);
    return self;
}
