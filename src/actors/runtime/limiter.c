//  limiter: see limiter.h.
//  SPDX-License-Identifier: MPL-2.0
#include "limiter.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "host/context.h"
#include "host/files.h"
#include "base/mem.h"

#define S_LOOK_MS 100   // Interval of checks without refusals
#define S_AMPLE_MS 1000 // The same while half of the descriptors are free
#define S_AGAIN_MS 10   // The same after one
#define S_SAY_MS 10000  // Interval of log lines
#define S_HELD 8        // Descriptors that are freed if there are no others

typedef struct {
    log_fn_t logger;
    int idle, hand;    // Descriptors: one unused, and one for a connection while it is closed
    int held[S_HELD];  // In the reserve: connections accepted after they were freed get these numbers. -1:
                       // none
    int given[S_HELD]; // Their numbers when freed; 0: none
    uint64_t told;     // Value of files_refused in the last log line
    uint64_t say;
} s_limiter_t;

static void
s_release (s_limiter_t *self)
{
    for (size_t at = 0; at < S_HELD; at++)
        if (self->held[at] >= 0) {
            self->given[at] = self->held[at];
            close (self->held[at]);
            self->held[at] = -1;
        }
}

static void
s_hold (s_limiter_t *self)
{
    int first = files_reserve_begin ();
    for (size_t at = 0; at < S_HELD; at++)
        if (self->held[at] < 0)
            self->held[at] = fcntl (self->idle, F_DUPFD_CLOEXEC, first);
}

static void
s_destroy (void **self_p)
{
    s_limiter_t *self = *self_p;
    s_release (self);
    if (self->hand >= 0)
        close (self->hand);
    if (self->idle >= 0)
        close (self->idle);
    mem_free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    s_limiter_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self) {
        buf_add_text (why, "out of memory");
        return NULL;
    }
    self->logger = *(const log_fn_t *) args;
    for (size_t at = 0; at < S_HELD; at++)
        self->held[at] = -1;
    self->idle = eventfd (0, EFD_CLOEXEC);
    self->hand = fcntl (self->idle, F_DUPFD_CLOEXEC, 0);
    if (self->hand < 0) {
        buf_add_text (why, "out of file descriptors");
        s_destroy ((void **) &self);
    }
    return self;
}

//  True for an established incoming connection.
static bool
s_came_in (int fd)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    char byte;
    uint16_t port = files_port (fd);
    return port && context_serves (port) && getpeername (fd, (struct sockaddr *) &address, &size) == 0
           && recv (fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) != 0;
}

//  The descriptor may be reused at any moment, so the connection is duplicated onto a reserved descriptor,
//  and checked again.
static bool
s_refuse (s_limiter_t *self, int fd)
{
    if (!s_came_in (fd))
        return false;
    bool refused = dup3 (fd, self->hand, O_CLOEXEC) == self->hand && s_came_in (self->hand)
                   && shutdown (self->hand, SHUT_RDWR) == 0;
    dup3 (self->idle, self->hand, O_CLOEXEC);
    return refused;
}

static void
s_log (s_limiter_t *self, uint64_t now)
{
    char count[24], limit[24];
    uint64_t refused = files_refused ();
    if (refused == self->told || now < self->say)
        return;
    snprintf (count, sizeof count, "%" PRIu64, refused - self->told);
    snprintf (limit, sizeof limit, "%d", files_limit ());
    const char *const pairs[] = { "count", count, "files_max", limit, NULL };
    self->logger.line (self->logger.arg, LOG_FN_WARNING, "rejected clients: out of file descriptors", pairs);
    self->told = refused;
    self->say = now + S_SAY_MS;
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    s_limiter_t *self = arg;
    uint64_t refused = 0;
    int next = fcntl (self->idle, F_DUPFD_CLOEXEC, 0); // The next descriptor to be assigned
    if (next >= 0) {
        close (next);
        s_hold (self);
    } else {
        //  A pending connection keeps libzmq busy, even a member's: accept it and close it
        s_release (self);
        for (size_t at = 0; at < S_HELD; at++)
            refused += self->given[at] && s_refuse (self, self->given[at]);
    }
    files_count_refused (refused);
    s_log (self, moment->now);
    if (refused || self->held[0] < 0)
        return S_AGAIN_MS;
    return next < files_reserve_begin () / 2 ? S_AMPLE_MS : S_LOOK_MS;
}

const actor_spec_t limiter_spec = {
    .name = "limiter",
    .create = s_create,
    .destroy = s_destroy,
    .turn = s_turn,
};
