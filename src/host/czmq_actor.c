//  czmq_actor: see czmq_actor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "czmq_actor.h"

#include <stdatomic.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include "files.h"
#include "threads.h"

#define S_FILES 8              // Both ends of a pipe, and CZMQ's context if this is its first socket
#define S_MESSAGES_MAX 1048576 // Unread messages in each direction of a pipe
#define S_REAP_MS 5000         // Time for libzmq to free a closed socket
#define S_EXIT_MS 5000         // Time for a busy actor to notice that the program is exiting

static _Atomic int s_running, s_stopping; // Numbers of actors
static _Atomic pid_t s_process;
static _Atomic bool s_exiting;
static _Atomic int s_exit_fd = -1; // Becomes readable when the program exits
static pthread_mutex_t s_first_actor = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t s_creating = PTHREAD_MUTEX_INITIALIZER;
static pthread_key_t s_thread_end;
static _Atomic bool s_has_thread_end;
static _Thread_local bool s_has_dropped; // A thread that is still reading must not see a gap

//  Returns true if CZMQ's context has room for both ends of a pipe, which only opening two sockets can show.
//  libzmq frees their slots on another thread, and closes their descriptors after that. Those are always
//  writable, so the slots are free again once the epoll set has no more events.
static bool
s_probe_sockets (void)
{
    int watched = epoll_create1 (EPOLL_CLOEXEC);
    if (watched < 0)
        return false;
    void *context = zsys_init ();
    void *sockets[] = { zmq_socket (context, ZMQ_PAIR), zmq_socket (context, ZMQ_PAIR) };
    bool has_room = sockets[0] && sockets[1];
    struct epoll_event event = { .events = EPOLLOUT };
    for (size_t at = 0; at < 2; at++)
        if (sockets[at]) {
            has_room = epoll_ctl (watched, EPOLL_CTL_ADD, zsock_fd (sockets[at]), &event) == 0 && has_room;
            zmq_close (sockets[at]);
        }
    const struct timespec pause = { 0, 50000 };
    for (int64_t until = zclock_mono () + S_REAP_MS;
         epoll_wait (watched, &event, 1, 0) > 0 && zclock_mono () < until;)
        (void) nanosleep (&pause, NULL);
    close (watched);
    return has_room;
}

//  zactor_new aborts without descriptors or sockets and hangs without a thread, so all are checked first.
zactor_t *
czmq_actor_new (zactor_fn *run, void *args)
{
    sigset_t before;
    if (files_free (S_FILES) < S_FILES) {
        errno = EMFILE;
        return NULL;
    }
    if (!threads_probe (1))
        return NULL;
    threads_mask (&before);           // The new thread inherits the mask, and signals belong to the host
    pthread_mutex_lock (&s_creating); // Another thread's probe could take the last sockets
    zactor_t *self = s_probe_sockets () ? zactor_new (run, args) : NULL;
    pthread_mutex_unlock (&s_creating);
    threads_unmask (&before);
    if (!self)
        errno = EMFILE;
    return self;
}

static void
s_on_thread_end (void *unused)
{
    (void) unused;
    s_running--;
}

//  CZMQ's own exit handler runs after this one and closes all pipes, which aborts the program if an actor is
//  still using one. That includes an actor that is stopping, because zactor_destroy can return early.
static void
s_end_actors_at_exit (void)
{
    if (s_process != getpid ())
        return;
    s_has_thread_end = pthread_key_create (&s_thread_end, s_on_thread_end) == 0;
    s_exiting = true;
    (void) eventfd_write (s_exit_fd, 1);
    int64_t until = zclock_mono () + S_EXIT_MS;
    while (s_running && (s_stopping || zclock_mono () < until)) {
        if (s_stopping)
            until = zclock_mono () + S_EXIT_MS;
        zclock_sleep (1);
    }
}

void
czmq_actor_begin (zsock_t *pipe)
{
    sigset_t before;
    threads_mask (&before);
    pthread_mutex_lock (&s_first_actor);
    if (s_process == 0)
        (void) atexit (s_end_actors_at_exit);
    if (atomic_exchange (&s_process, getpid ()) != getpid ()) // A child must not wake its parent's actors
        s_exit_fd = eventfd (0, EFD_CLOEXEC);
    pthread_mutex_unlock (&s_first_actor);
    s_running++;
    (void) zsock_events (pipe); // Attaches the connection; until then it would ignore new limits
    //  zactor_destroy drops $TERM if the pipe is full. libzmq can count half of the limit after it was read
    zsock_set_sndhwm (pipe, 2 * S_MESSAGES_MAX);
    zsock_set_rcvhwm (pipe, 2 * S_MESSAGES_MAX);
    zsock_set_sndtimeo (pipe, 0); // A blocked send would not notice that the program exits
}

void
czmq_actor_stopping (void)
{
    s_stopping++;
}

void
czmq_actor_end (void)
{
    //  CZMQ still uses the pipe after the actor has returned, so an exit waits for the end of the thread.
    if (!s_has_thread_end || pthread_setspecific (s_thread_end, &s_thread_end) != 0)
        s_running--;
    s_stopping--;
}

bool
czmq_actor_is_exiting (void)
{
    return s_exiting;
}

bool
czmq_actor_await_room (zsock_t *pipe, int timeout_ms)
{
    zmq_pollitem_t items[] = { { zsock_resolve (pipe), -1, ZMQ_POLLOUT, 0 },
                               { NULL, s_exit_fd, ZMQ_POLLIN, 0 } };
    int count;
    do
        count = zmq_poll (items, 2, timeout_ms);
    while (count < 0 && errno == EINTR);
    return count > 0 && (items[0].revents & ZMQ_POLLOUT);
}

void
czmq_actor_send (zsock_t *pipe, const char *picture, ...)
{
    while (!s_has_dropped) {
        va_list arguments;
        va_start (arguments, picture);
        int result = zsock_vsend (pipe, picture, arguments);
        va_end (arguments);
        if (result == 0)
            return;
        s_has_dropped = !czmq_actor_await_room (pipe, -1);
    }
}

void
czmq_actor_send_frames (zsock_t *pipe, const bytes_t *frames, size_t count)
{
    void *socket = zsock_resolve (pipe);
    for (size_t at = 0; at < count && !s_has_dropped;)
        if (zmq_send (socket, frames[at].data, frames[at].size, at + 1 < count ? ZMQ_SNDMORE : 0) >= 0)
            at++;
        else
            s_has_dropped = !czmq_actor_await_room (pipe, -1);
}

zmsg_t *
czmq_actor_receive (void *pipe)
{
    return zsock_events (pipe) & ZMQ_POLLIN ? zmsg_recv (pipe) : NULL;
}

bool
czmq_actor_wait (void *pipe, int descriptor, int timeout_ms)
{
    zmq_pollitem_t items[] = { { NULL, descriptor, ZMQ_POLLIN, 0 },
                               { NULL, pipe ? s_exit_fd : -1, ZMQ_POLLIN, 0 },
                               { pipe ? zsock_resolve (pipe) : NULL, -1, ZMQ_POLLIN, 0 } };
    if (zmq_poll (items, 3, timeout_ms) < 0 && errno == ETERM)
        return false;
    return !pipe || !s_exiting || (zsock_events (pipe) & ZMQ_POLLIN);
}
