//  context: see context.h.
//  SPDX-License-Identifier: MPL-2.0
#include "context.h"

#include <czmq.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

#include "files.h"
#include "base/mem.h"
#include "threads.h"

#define S_CLIENT_IO_THREADS 1
#define S_SOCKETS_MIN 1023 // libzmq's default
#define S_SOCKETS_MAX 65535
//  Descriptors of a context with its first socket
#define S_FILES(io_threads) (2 * ((size_t) (io_threads) + 1) + 2)

#define S_PLACES_MAX 400 // Enough for a node with 64 storage actors

struct context {
    void *zmq;
    bool foreign; // CZMQ's: not destroyed here
    unsigned life;
    _Atomic unsigned holders;
    context_t *next;
    uint64_t places[S_PLACES_MAX]; // Where its sockets listen: files_place
    size_t places_count;
    const curve_config_t *listens; // Keys of its sockets; NULL: none
    _Atomic (const curve_config_t *) connects;
    struct relay *relay;
    context_waiter_t *waiters; // Protected by s_mutex
};

static pthread_once_t s_once = PTHREAD_ONCE_INIT;
static pthread_mutex_t s_mutex = PTHREAD_MUTEX_INITIALIZER; // Protects s_shared, s_all and places
static context_t *s_all;                                    // All contexts that exist
static context_t *s_shared;                                 // For clients and subscribers; NULL: not in use
_Atomic unsigned context_lives;
static _Thread_local context_t *s_here;

//  ------------------------------------------------------------------------------------------------
//  Forks

static void
s_before_fork (void)
{
    pthread_mutex_lock (&s_mutex);
}

static void
s_after_fork (void)
{
    pthread_mutex_unlock (&s_mutex);
}

static void
s_in_child (void)
{
    context_lives++;
    for (; s_all; s_all = s_all->next)
        files_close_places (s_all->places, s_all->places_count);
    s_shared = NULL;
    s_here = NULL;
    pthread_mutex_unlock (&s_mutex);
}

static void
s_prepare (void)
{
    pthread_atfork (s_before_fork, s_after_fork, s_in_child);
}

//  ------------------------------------------------------------------------------------------------
//  CZMQ's

//  It installs handlers for SIGINT and SIGTERM, which belong to the host.
void *
context_czmq (void)
{
    struct sigaction interrupt, terminate;
    sigaction (SIGINT, NULL, &interrupt);
    sigaction (SIGTERM, NULL, &terminate);
    void *zmq = zsys_init ();
    sigaction (SIGINT, &interrupt, NULL);
    sigaction (SIGTERM, &terminate, NULL);
    return zmq;
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

//  libzmq starts its threads with the first socket, and aborts the process if that fails.
static bool
s_start (context_t *self, int io_threads)
{
    if (!files_allow (S_FILES (io_threads)) || !threads_allow ((size_t) io_threads + 1))
        return false;
    struct rlimit limit;
    rlim_t most = getrlimit (RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : S_SOCKETS_MIN;
    most = most < S_SOCKETS_MIN ? S_SOCKETS_MIN : most > S_SOCKETS_MAX ? S_SOCKETS_MAX : most;
    self->zmq = zmq_ctx_new ();
    if (!self->zmq)
        return false;
    zmq_ctx_set (self->zmq, ZMQ_IO_THREADS, io_threads);
    zmq_ctx_set (self->zmq, ZMQ_MAX_SOCKETS, (int) most); // Each needs a descriptor
    sigset_t before;
    threads_mask (&before);
    void *first = zmq_socket (self->zmq, ZMQ_PAIR);
    threads_unmask (&before);
    sock_close (&first);
    return true;
}

//  The caller holds the mutex.
static context_t *
s_new (int io_threads)
{
    files_guard_streams ();
    context_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self) {
        errno = ENOMEM;
        return NULL;
    }
    self->holders = 1;
    self->life = context_lives;
    if (s_start (self, io_threads)) {
        self->next = s_all;
        s_all = self;
        return self;
    }
    int error = errno;
    mem_free (self);
    errno = error;
    return NULL;
}

context_t *
context_new (int io_threads)
{
    pthread_once (&s_once, s_prepare);
    pthread_mutex_lock (&s_mutex);
    context_t *self = s_new (io_threads);
    pthread_mutex_unlock (&s_mutex);
    return self;
}

context_t *
context_shared (void)
{
    pthread_once (&s_once, s_prepare);
    pthread_mutex_lock (&s_mutex);
    if (s_shared)
        context_hold (s_shared);
    else
        s_shared = s_new (S_CLIENT_IO_THREADS);
    context_t *shared = s_shared;
    pthread_mutex_unlock (&s_mutex);
    return shared;
}

static void
s_forget (const context_t *self)
{
    context_t **at = &s_all;
    pthread_mutex_lock (&s_mutex);
    while (*at && *at != self)
        at = &(*at)->next;
    if (*at)
        *at = self->next;
    pthread_mutex_unlock (&s_mutex);
}

void
context_serve (uint64_t place)
{
    context_t *self = context_here ();
    pthread_mutex_lock (&s_mutex);
    size_t at = 0;
    while (at < self->places_count && self->places[at] != place) // A port can be reopened many times
        at++;
    if (at == self->places_count && at < S_PLACES_MAX)
        self->places[self->places_count++] = place;
    pthread_mutex_unlock (&s_mutex);
}

bool
context_serves (uint16_t port)
{
    const context_t *self = context_here ();
    bool found = false;
    pthread_mutex_lock (&s_mutex);
    for (size_t at = 0; !found && at < self->places_count; at++)
        found = self->places[at] == port;
    pthread_mutex_unlock (&s_mutex);
    return found;
}

void
context_add_waiter (context_t *self, context_waiter_t *waiter)
{
    if (!self)
        return;
    pthread_mutex_lock (&s_mutex);
    waiter->next = self->waiters;
    self->waiters = waiter;
    pthread_mutex_unlock (&s_mutex);
}

void
context_remove_waiter (context_t *self, const context_waiter_t *waiter)
{
    if (!self)
        return;
    pthread_mutex_lock (&s_mutex);
    context_waiter_t **link = &self->waiters;
    while (*link && *link != waiter)
        link = &(*link)->next;
    if (*link)
        *link = waiter->next;
    pthread_mutex_unlock (&s_mutex);
}

void
context_wake_all (context_t *self)
{
    pthread_mutex_lock (&s_mutex);
    for (const context_waiter_t *waiter = self->waiters; waiter; waiter = waiter->next)
        eventfd_write (waiter->fd, 1);
    pthread_mutex_unlock (&s_mutex);
}

context_t *
context_hold (context_t *self)
{
    self->holders++;
    return self;
}

void
context_release (context_t **self_p)
{
    context_t *self = *self_p;
    *self_p = NULL;
    if (!self || self->foreign || self->life != context_lives)
        return;
    pthread_mutex_lock (&s_mutex);
    bool last = --self->holders == 0;
    if (last && self == s_shared)
        s_shared = NULL;
    pthread_mutex_unlock (&s_mutex);
    //  When a context ends, libzmq creates a socket for each inproc name that was connected but never bound,
    //  and aborts the process if that fails: then the context is kept
    if (!last || !files_free (1))
        return;
    while (zmq_ctx_term (self->zmq) != 0 && errno == EINTR)
        ;
    s_forget (self);
    mem_free (self);
}

int
context_io_threads (const context_t *self)
{
    return zmq_ctx_get (self->zmq, ZMQ_IO_THREADS);
}

void
context_set_keys (context_t *self, const curve_config_t *listens, const curve_config_t *connects)
{
    self->listens = listens;
    atomic_store (&self->connects, connects);
}

void
context_present (context_t *self, const curve_config_t *connects)
{
    atomic_store (&self->connects, connects);
}

void
context_set_relay (context_t *self, struct relay *relay)
{
    self->relay = relay;
}

struct relay *
context_relay (void)
{
    return s_here ? s_here->relay : NULL;
}

context_t *
context_enter (context_t *self)
{
    context_t *before = s_here;
    s_here = self;
    return before;
}

context_t *
context_here (void)
{
    static context_t czmq = { .foreign = true };
    if (s_here)
        return s_here;
    void *zmq = context_czmq ();
    pthread_mutex_lock (&s_mutex);
    if (czmq.zmq != zmq) // Actors read it without the mutex
        czmq.zmq = zmq;
    pthread_mutex_unlock (&s_mutex);
    return &czmq;
}

//  ------------------------------------------------------------------------------------------------
//  Sockets

void *
context_socket (context_t *self, int type)
{
    int linger = 0;
    void *socket = zmq_socket (self->zmq, type);
    if (socket)
        zmq_setsockopt (socket, ZMQ_LINGER, &linger, sizeof linger);
    return socket;
}

void *
sock_new (int type)
{
    return context_socket (context_here (), type);
}

void
sock_close (void **socket_p)
{
    if (*socket_p)
        zmq_close (*socket_p);
    *socket_p = NULL;
}

int
sock_bind (void *socket, const char *endpoint)
{
    int code;
    do
        code = zmq_bind (socket, endpoint);
    while (code != 0 && errno == EINTR);
    return code;
}

int
sock_connect (void *socket, const char *endpoint)
{
    int code;
    do
        code = zmq_connect (socket, endpoint);
    while (code != 0 && errno == EINTR);
    return code;
}

void
sock_set (void *socket, int option, int value)
{
    zmq_setsockopt (socket, option, &value, sizeof value);
}

static void *
s_new_inproc (int type, const char *inproc, int sndhwm, int rcvhwm, bool binds)
{
    void *socket = sock_new (type);
    if (!socket)
        return NULL;
    sock_set (socket, ZMQ_SNDHWM, sndhwm);
    sock_set (socket, ZMQ_RCVHWM, rcvhwm);
    if (type == ZMQ_ROUTER)
        sock_set (socket, ZMQ_ROUTER_MANDATORY, 1);
    if ((binds ? sock_bind (socket, inproc) : sock_connect (socket, inproc)) != 0)
        sock_close (&socket);
    return socket;
}

void *
sock_new_connected (int type, const char *inproc, int sndhwm, int rcvhwm)
{
    return s_new_inproc (type, inproc, sndhwm, rcvhwm, false);
}

void *
sock_new_bound (int type, const char *inproc, int sndhwm, int rcvhwm)
{
    return s_new_inproc (type, inproc, sndhwm, rcvhwm, true);
}

void
sock_close_bound (void **socket_p)
{
    char name[256];
    size_t size = sizeof name;
    if (*socket_p && zmq_getsockopt (*socket_p, ZMQ_LAST_ENDPOINT, name, &size) == 0)
        zmq_unbind (*socket_p, name);
    sock_close (socket_p);
}

const curve_config_t *
context_listens_with (void)
{
    const context_t *context = context_here ();
    return context ? context->listens : NULL;
}

const curve_config_t *
context_keys (const context_t *self)
{
    return atomic_load_explicit (&self->connects, memory_order_acquire);
}

const curve_config_t *
context_connects_with (void)
{
    return context_keys (context_here ());
}

int
sock_seal_client (void *socket, const curve_config_t *keys)
{
    return zmq_setsockopt (socket, ZMQ_CURVE_SERVERKEY, keys->server_key, CURVE_KEY) == 0
                   && zmq_setsockopt (socket, ZMQ_CURVE_PUBLICKEY, keys->public_key, CURVE_KEY) == 0
                   && zmq_setsockopt (socket, ZMQ_CURVE_SECRETKEY, keys->secret_key, CURVE_KEY) == 0
               ? 0
               : -1;
}

int
sock_bare (void *socket)
{
    return zmq_setsockopt (socket, ZMQ_PLAIN_USERNAME, NULL, 0); // The mechanism NULL
}

int
sock_seal (void *socket, const char *endpoint, const char *domain)
{
    const context_t *context = s_here;
    int yes = 1;
    if (!context || !context->listens || strncmp (endpoint, "inproc:", 7) == 0)
        return 0;
    if (!domain)
        return sock_seal_client (socket, atomic_load (&context->connects));
    return zmq_setsockopt (socket, ZMQ_ZAP_DOMAIN, domain, strlen (domain)) == 0
                   && zmq_setsockopt (socket, ZMQ_CURVE_SECRETKEY, context->listens->secret_key, CURVE_KEY)
                          == 0
                   && zmq_setsockopt (socket, ZMQ_CURVE_SERVER, &yes, sizeof yes) == 0
               ? 0
               : -1;
}

bool
sock_receive (void *socket, zmq_msg_t *frame)
{
    int size;
    do
        size = zmq_msg_recv (frame, socket, ZMQ_DONTWAIT);
    while (size == -1 && errno == EINTR);
    return size != -1;
}
