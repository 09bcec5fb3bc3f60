//  subscriber_actor: runs a subscriber in a CZMQ actor. zgrid_czmq.h describes the frames.
//
//  The actor blocks while its pipe is full, so messages are dropped only by the server, which numbers them.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "host/threads.h"
#include "client/subscriber_impl.h"

#define S_TURN_MESSAGES 256 // Messages that are forwarded before the actor looks for commands again
#define S_DRAIN_MS 10000
//  The host can subscribe and unsubscribe as much as it is allowed to before it reads a reply
#define S_PIPE_MESSAGES (2 * TOPIC_SUBSCRIPTIONS_MAX)

static const struct {
    const char *name;
    int (*execute) (zgrid_topic_t *self, zgrid_bytes_t name);
} s_commands[] = { { "SUBSCRIBE", zgrid_topic_subscribe },
                   { "UNSUBSCRIBE", zgrid_topic_unsubscribe },
                   { "PSUBSCRIBE", zgrid_topic_subscribe_pattern },
                   { "PUNSUBSCRIBE", zgrid_topic_unsubscribe_pattern } };

static void
s_execute (zsock_t *pipe, zgrid_topic_t *topic, zmsg_t *message)
{
    bytes_t command = czmq_bytes (zmsg_first (message)), name = czmq_bytes (zmsg_next (message));
    int status = ZGRID_BADOP;
    const char *why = "expected SUBSCRIBE, UNSUBSCRIBE, PSUBSCRIBE or PUNSUBSCRIBE";
    for (size_t at = 0; at < sizeof s_commands / sizeof s_commands[0]; at++)
        if (bytes_equal (command, bytes_str (s_commands[at].name))) {
            status = s_commands[at].execute (topic, (zgrid_bytes_t) { name.data, name.size });
            why = status == ZGRID_OK ? "" : zgrid_topic_error (topic);
        }
    czmq_actor_send (pipe, "bbss", command.data, command.size, name.data, name.size,
                     zgrid_status_name (status), why);
}

//  Returns false if no message is waiting.
static bool
s_forward (zsock_t *pipe, zgrid_topic_t *topic)
{
    zgrid_message_t got;
    if (zgrid_topic_receive (topic, &got, 0) != ZGRID_OK)
        return false;
    czmq_actor_send (pipe, "sbbb8i", "MESSAGE", got.channel.data, got.channel.size, got.message.data,
                     got.message.size, got.pattern.data, got.pattern.size, got.lost, (int) got.gap);
    return true;
}

static void
s_run (zsock_t *pipe, void *arg)
{
    zgrid_topic_t *topic = arg;
    topic->is_actor = true;
    threads_set_name ("subscriber");
    czmq_actor_begin (pipe);
    zsock_set_sndhwm (pipe, S_PIPE_MESSAGES);
    zsock_signal (pipe, 0);
    for (bool terminated = false; !terminated;) {
        int count = 0;
        while (count < S_TURN_MESSAGES && s_forward (pipe, topic))
            count++;
        int timeout_ms = count < S_TURN_MESSAGES ? zgrid_topic_timeout (topic) : 0;
        if (!czmq_actor_wait (pipe, zgrid_topic_fd (topic), timeout_ms))
            break;
        zmsg_t *message = czmq_actor_receive (pipe);
        terminated = message && zframe_streq (zmsg_first (message), "$TERM");
        if (message && !terminated)
            s_execute (pipe, topic, message);
        zmsg_destroy (&message);
    }
    czmq_actor_stopping ();
    zgrid_topic_destroy (&topic);
    //  CZMQ sends the final signal without blocking, so wait until zactor_destroy has made space for it
    (void) czmq_actor_await_room (pipe, S_DRAIN_MS);
    czmq_actor_end ();
}

zactor_t *
zgrid_czmq_topic_actor (zgrid_topic_t *topic)
{
    zactor_t *self = topic && zgrid_topic_fd (topic) >= 0 ? czmq_actor_new (s_run, topic) : NULL;
    if (!self)
        zgrid_topic_destroy (&topic);
    return self;
}
