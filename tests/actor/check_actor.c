//  check_actor: no message lies unread because its signal was taken; one that has to wait costs nothing.
//  SPDX-License-Identifier: MPL-2.0
#include "actors/runtime/actor.h"

#include <linux/sched.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/syscall.h>

#include "actors/base/multipart.h"
#include "host/context.h"
#include "lib/test.h"

#define S_PATIENCE 20000

//  An actor that reads two sockets. To what comes from the first it answers through the second, once
//  something lies there.
typedef struct {
    void *sockets[2];
    multipart_t frames;
} s_two_t;

static const char *const s_endpoints[] = { "inproc://check-actor-first", "inproc://check-actor-second" };
static atomic_bool s_at_it, s_lies_there, s_refuses;
static atomic_uint s_turns;
static atomic_int s_thread; // The ID of the actor's thread

static void
s_destroy (void **self_p)
{
    s_two_t *self = *self_p;
    multipart_close (&self->frames);
    for (size_t at = 0; at < 2; at++)
        sock_close_bound (&self->sockets[at]); // The next test binds the same names
    free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    (void) args;
    (void) why;
    s_two_t *self = calloc (1, sizeof *self);
    ck_assert_ptr_nonnull (self);
    s_thread = (int) syscall (SYS_gettid);
    for (size_t at = 0; at < 2; at++) {
        self->sockets[at] = sock_new (ZMQ_PAIR);
        ck_assert_int_eq (sock_bind (self->sockets[at], s_endpoints[at]), 0);
    }
    return self;
}

static size_t
s_sockets (void *arg, void **sockets)
{
    s_two_t *self = arg;
    memcpy (sockets, self->sockets, sizeof self->sockets);
    return 2;
}

//  Sends back what comes from the second socket, after a letter.
static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    s_two_t *self = arg;
    void *second = self->sockets[1];
    (void) moment;
    multipart_close (&self->frames);
    if (!multipart_receive (&self->frames, self->sockets[which]))
        return false;
    atomic_store (&s_at_it, which == 0);
    while (which == 0 && !atomic_load (&s_lies_there))
        sched_yield ();
    const char *letter = which ? "b" : "a";
    char text[32];
    bytes_t received = self->frames.frames[0];
    snprintf (text, sizeof text, "%s%.*s", letter, (int) received.size, (const char *) received.data);
    multipart_send (second, bytes_str (text), NULL, 0, NULL);
    return true;
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    (void) arg;
    (void) moment;
    s_turns++;
    return UINT64_MAX;
}

//  Nothing from the first socket, as long as that is refused.
static bool
s_wants (void *arg, size_t which)
{
    (void) arg;
    return which || !atomic_load (&s_refuses);
}

static bool
s_drained (void *arg, const timestamps_t *moment)
{
    (void) arg;
    (void) moment;
    return true;
}

static const actor_spec_t s_spec = { .name = "two",
                                     .create = s_create,
                                     .destroy = s_destroy,
                                     .sockets = s_sockets,
                                     .wants = s_wants,
                                     .receive = s_receive,
                                     .turn = s_turn,
                                     .drained = s_drained };

static void
s_hears (zsock_t *socket, const char *text)
{
    char *heard = zstr_recv (socket);
    ck_assert_msg (heard != NULL, "%s does not come", text);
    ck_assert_str_eq (heard, text);
    zstr_free (&heard);
}

TEST_CASE ("actor", .timeout = TEST_TIMEOUT);

//  To send through a socket lets it look at what is new: the descriptor is silent about it afterwards.
TEST (what_lies_in_a_socket_that_was_sent_through_is_read)
{
    buf_t why = BUF_INIT;
    actor_t *actor = actor_new (&s_spec, NULL, &why);
    zsock_t *first = zsock_new_pair (s_endpoints[0]), *second = zsock_new_pair (s_endpoints[1]);
    ck_assert (actor && first && second);
    zsock_set_rcvtimeo (second, S_PATIENCE);
    for (unsigned turn = 0; turn < 20; turn++) {
        atomic_store (&s_lies_there, false);
        zstr_send (first, "1");
        while (!atomic_load (&s_at_it))
            sched_yield ();
        zstr_send (second, "2");
        atomic_store (&s_lies_there, true);
        s_hears (second, "a1");
        s_hears (second, "b2");
    }
    actor_destroy (&actor, 1000);
    zsock_destroy (&first);
    zsock_destroy (&second);
}

//  What lies in a socket whose messages have to wait must not wake the actor again and again.
//  A time that a user gives is converted with it, and compared later.
TEST (both_clocks_keep_their_difference)
{
    timestamps_t first = actor_moment ();
    for (int count = 0; count < 100000; count++) {
        timestamps_t moment = actor_moment ();
        ck_assert_uint_eq (moment.wall - moment.now, first.wall - first.now);
    }
}

TEST (a_message_that_has_to_wait_costs_no_turns)
{
    buf_t why = BUF_INIT;
    atomic_store (&s_refuses, true);
    atomic_store (&s_lies_there, true);
    actor_t *actor = actor_new (&s_spec, NULL, &why);
    zsock_t *first = zsock_new_pair (s_endpoints[0]), *second = zsock_new_pair (s_endpoints[1]);
    ck_assert (actor && first && second);
    zsock_set_rcvtimeo (second, S_PATIENCE);
    for (int count = 0; count < 100; count++)
        zstr_send (first, "waits");
    zstr_send (second, "2");
    s_hears (second, "b2");

    unsigned before = atomic_load (&s_turns);
    zsock_set_rcvtimeo (second, 200);
    ck_assert_ptr_null (zstr_recv (second)); // Nothing happens
    zsock_set_rcvtimeo (second, S_PATIENCE);

    ck_assert_uint_le (atomic_load (&s_turns) - before, 10);
    atomic_store (&s_refuses, false);
    zstr_send (second, "3"); // Which makes it look again
    s_hears (second, "awaits");
    actor_destroy (&actor, 1000);
    zsock_destroy (&first);
    zsock_destroy (&second);
}

TEST (an_actor_is_scheduled_in_batches_only_while_it_is_loaded)
{
    buf_t why = BUF_INIT;
    int original = sched_getscheduler (0), loaded = original == SCHED_OTHER ? SCHED_BATCH : original;
    actor_t *actor = actor_new (&s_spec, NULL, &why);
    zsock_t *first = zsock_new_pair (s_endpoints[0]), *second = zsock_new_pair (s_endpoints[1]);
    ck_assert (actor && first && second);
    zsock_set_rcvtimeo (second, S_PATIENCE);
    do {
        //  The actor is held until the messages are queued, because it might otherwise keep up with them
        atomic_store (&s_lies_there, false);
        zstr_send (first, "1");
        while (!atomic_load (&s_at_it))
            sched_yield ();
        for (int count = 0; count < 500; count++)
            zstr_send (second, "2");
        atomic_store (&s_lies_there, true);
        s_hears (second, "a1");
        for (int count = 0; count < 500; count++)
            s_hears (second, "b2");
    } while (sched_getscheduler (s_thread) != loaded);

    //  Nothing is sent now: on one core, even a single request at a time can look like a backlog
    for (int64_t deadline = zclock_mono () + S_PATIENCE; sched_getscheduler (s_thread) != original;) {
        ck_assert_msg (zclock_mono () < deadline, "the idle actor still uses SCHED_BATCH");
        zmq_poll (NULL, 0, 1);
    }
    actor_destroy (&actor, 1000);
    zsock_destroy (&first);
    zsock_destroy (&second);
}
