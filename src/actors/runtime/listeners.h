//  listeners: the listening sockets of a server, over TCP and ipc, in its epoll. They accept connections as
//  long as there are descriptors, and refuse the others instead of letting them wait.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LISTENERS_H_INCLUDED
#define LISTENERS_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LISTENERS_MAX 4

typedef struct {
    //  Set by the owner before listeners_open
    int epoll;
    uint64_t mark;                   // Of the first listener's events; the others have the next numbers
    bool members;                    // Connections may use the descriptors that clients leave (files.h)
    bool (*add) (void *arg, int fd); // Takes a connection. False: no memory, and it is closed
    void *arg;

    int fds[LISTENERS_MAX];
    size_t count;
    int spare;             // A reserved descriptor, used to refuse a client when there are no others
    uint64_t accept_again; // Until then they are not polled; 0: they are
} listeners_t;

//  False: no descriptor. To be closed either way.
bool
    listeners_open (listeners_t *self);
void
    listeners_close (listeners_t *self);

//  Listens at one more endpoint. Returns it with the real address and port, which the caller frees; NULL:
//  failed, see why.
char *
    listeners_add (listeners_t *self, const char *endpoint, const char **why);

//  To be called for an event with that mark.
void
    listeners_accept (listeners_t *self, uint64_t mark, uint64_t now);

//  Returns the milliseconds until the next call; UINT64_MAX: none is needed.
uint64_t
    listeners_turn (listeners_t *self, uint64_t now);

#endif
