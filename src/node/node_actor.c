//  node_actor: a whole node behind the pipe of one CZMQ actor. zgrid_czmq.h lists the commands.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "base/text/text.h"
#include "base/tsan_annotate.h"
#include "client/subscriber_inner.h"
#include "host/czmq_actor.h"
#include "host/threads.h"
#include "node_impl.h"

#define S_BACKLOG_MAX 100000 // Commands that can wait behind a START; one more cancels it
#define S_ERROR_MAX 8192

typedef struct {
    zsock_t *pipe;
    zgrid_node_t *node;
    zlist_t *backlog; // Commands that arrived during START
    bool terminated;
    bool bad_config;                   // The zconfig_t was rejected, so every START fails
    bool errors_reported;              // A START has reported the following, so a new setting clears them
    int settings_status;               // The result of the next START if a setting has failed; else ZGRID_OK
    char settings_errors[S_ERROR_MAX]; // One line for each such failure
    char error[S_ERROR_MAX];           // The reply to ERROR
} node_actor_t;

//  Records the reason for a failure. Returns the status.
static int
s_result (node_actor_t *self, int status, const char *why)
{
    if (status == ZGRID_OK)
        return status;
    if (!why)
        why = *zgrid_node_error (self->node) ? zgrid_node_error (self->node) : zgrid_status_text (status);
    (void) snprintf (self->error, sizeof self->error, "%s", why);
    return status;
}

//  Does the same for a command without a reply, whose failure is reported by the next START.
static void
s_settings_result (node_actor_t *self, int status, const char *why)
{
    if (self->errors_reported) {
        self->errors_reported = false;
        self->settings_status = ZGRID_OK;
        *self->settings_errors = 0;
    }
    if (s_result (self, status, why) == ZGRID_OK || self->node->running)
        return;
    size_t used = strlen (self->settings_errors);
    if (snprintf (self->settings_errors + used, S_ERROR_MAX - used, "%s%s", used ? "\n" : "", self->error)
        < 0)
        self->settings_errors[used] = 0;
    self->settings_status = status;
}

//  Accepts the paths of zconfig too. A map's name lies between the first and the last slash.
static void
s_set (node_actor_t *self, char *name, const char *value)
{
    size_t section = strcspn (name, "./");
    if (name[section] == '/')
        name[section] = *strrchr (name, '/') = '.';
    s_settings_result (self, zgrid_node_set (self->node, name, value), NULL);
}

//  Called repeatedly while the node waits for its cluster.
static void
s_watch_pipe (void *arg)
{
    node_actor_t *self = arg;
    zmsg_t *command;
    while (!self->terminated && zlist_size (self->backlog) <= S_BACKLOG_MAX
           && (command = czmq_actor_receive (self->pipe))) {
        self->terminated = zframe_streq (zmsg_first (command), "$TERM");
        zlist_append (self->backlog, command);
    }
    if (self->terminated || zlist_size (self->backlog) > S_BACKLOG_MAX || czmq_interrupted ()
        || !czmq_actor_wait (self->pipe, -1, 0))
        zgrid_node_interrupt (self->node);
}

//  With zgrid_node_start_actors, CZMQ would close the pipes of the running node when the program exits.
static void
s_start (node_actor_t *self)
{
    int status = self->settings_status ? s_result (self, self->settings_status, self->settings_errors)
                                       : s_result (self, zgrid_node_start (self->node), NULL);
    self->errors_reported = !self->bad_config;
    s_watch_pipe (self);
    atomic_store (&self->node->interrupted, false); // The next START must not be cancelled
    if (!self->terminated) // zactor_destroy would take the signal for the actor's end
        zsock_signal (self->pipe, (byte) status);
}

static int
s_reload (zgrid_node_t *node)
{
    int status = zgrid_node_reopen_log (node);
    if (status == ZGRID_OK)
        status = zgrid_node_reload_config (node);
    return status == ZGRID_OK ? zgrid_node_reload_keys (node) : status;
}

static const char *
s_get (node_actor_t *self, const char *name)
{
    const char *value = name ? zgrid_node_setting (self->node, name) : NULL;
    if (!value)
        s_result (self, ZGRID_MALFORMED, "GET needs the name of an existing setting");
    return value ? value : "";
}

static void
s_send_handle (node_actor_t *self, bool subscriber)
{
    zgrid_client_t *client = NULL;
    zgrid_topic_t *topic = NULL;
    s_result (self,
              subscriber ? zgrid_node_topic (self->node, &topic) : zgrid_node_client (self->node, &client),
              NULL);
    if (client)
        client_obey_interrupts (client);
    if (topic)
        topic_obey_interrupts (topic);
    void *handle = client ? (void *) client : (void *) topic;
    if (handle)
        tsan_publish (handle);
    zsock_send (self->pipe, "sp", "$HANDLE", handle);
}

//  `first` and `second` are the arguments, or NULL if they are missing.
static void
s_execute (node_actor_t *self, const char *command, char *first, const char *second)
{
    zgrid_node_t *node = self->node;
    if (streq (command, "$TERM"))
        self->terminated = true;
    else if (streq (command, "SET") && second)
        s_set (self, first, second);
    else if (streq (command, "LOAD") && first)
        s_settings_result (self, zgrid_node_load (node, first), NULL);
    else if (streq (command, "SET") || streq (command, "LOAD"))
        s_settings_result (self, ZGRID_MALFORMED,
                           *command == 'S' ? "SET needs a name and a value" : "LOAD needs a file name");
    else if (streq (command, "VERBOSE"))
        s_result (self, zgrid_node_set (node, "log.level", "info"), NULL);
    else if (streq (command, "START"))
        s_start (self);
    else if (streq (command, "STATE"))
        zsock_signal (self->pipe, (byte) s_result (self, zgrid_node_state (node), NULL));
    else if (streq (command, "RELOAD"))
        zsock_signal (self->pipe, (byte) s_result (self, s_reload (node), NULL));
    else if (streq (command, "ERROR"))
        zstr_send (self->pipe, self->error);
    else if (streq (command, "ENDPOINT"))
        zstr_send (self->pipe, zgrid_node_endpoint (node));
    else if (streq (command, "PEER"))
        zstr_send (self->pipe, zgrid_node_peer (node));
    else if (streq (command, "GET"))
        zstr_send (self->pipe, s_get (self, first));
    else if (streq (command, "$CLIENT") || streq (command, "$TOPIC"))
        s_send_handle (self, streq (command, "$TOPIC"));
    else {
        (void) snprintf (self->error, sizeof self->error, "unknown command \"%.60s\"; see zgrid_czmq(3)",
                         command);
        zsock_signal (self->pipe, ZGRID_BADOP);
    }
}

static void
s_serve (node_actor_t *self)
{
    while (!self->terminated && (zlist_size (self->backlog) || czmq_actor_wait (self->pipe, -1, -1))) {
        zmsg_t *message = zlist_size (self->backlog) ? zlist_pop (self->backlog)
                                                     : czmq_actor_receive (self->pipe);
        if (!message)
            continue;
        char *command = zmsg_popstr (message), *first = zmsg_popstr (message),
             *second = zmsg_popstr (message);
        s_execute (self, command ? command : "", first, second);
        zstr_free (&command);
        zstr_free (&first);
        zstr_free (&second);
        zmsg_destroy (&message);
    }
}

void
zgrid_node_actor (zsock_t *pipe, void *config)
{
    threads_set_name ("node");
    czmq_actor_begin (pipe);
    node_actor_t self = { .pipe = pipe, .node = zgrid_node_new (), .backlog = zlist_new () };
    if (self.node) {
        self.node->while_waiting = s_watch_pipe;
        self.node->while_waiting_arg = &self;
        s_settings_result (&self, zgrid_node_configure (self.node, config), NULL);
        self.bad_config = self.settings_status != ZGRID_OK;
    }
    zsock_signal (pipe, 0);
    if (self.node) // Without memory, the actor's final signal is the only reply
        s_serve (&self);
    czmq_actor_stopping ();
    //  Without $TERM the program is exiting, and may still have clients that use the node's memory
    if (self.node && (self.terminated || !self.node->running)) {
        tsan_acquire (self.node->reload); // See local_close
        zgrid_node_destroy (&self.node);
    }
    for (zmsg_t *unused; (unused = zlist_pop (self.backlog));)
        zmsg_destroy (&unused);
    zlist_destroy (&self.backlog);
    czmq_actor_end ();
}

static void *
s_request_handle (zactor_t *node, const char *command)
{
    if (!node || czmq_interrupted () || zstr_send (node, command) != 0)
        return NULL;
    while (!czmq_interrupted () && czmq_actor_wait (node, -1, CZMQ_INTERRUPT_MS)) {
        zmsg_t *reply = czmq_actor_receive (node);
        bool found = reply && zmsg_size (reply) == 2 && zframe_streq (zmsg_first (reply), "$HANDLE");
        void *handle = NULL;
        if (found)
            memcpy ((void *) &handle, zframe_data (zmsg_next (reply)), sizeof handle);
        zmsg_destroy (&reply);
        if (handle)
            tsan_acquire (handle);
        if (found)
            return handle;
    }
    return NULL;
}

zgrid_client_t *
zgrid_czmq_node_client (zactor_t *node)
{
    return s_request_handle (node, "$CLIENT");
}

zgrid_topic_t *
zgrid_czmq_node_topic (zactor_t *node)
{
    return s_request_handle (node, "$TOPIC");
}
