//  conn_queue: see conn_queue.h. Each lane is a pipe: such small writes are atomic, and the system
//  limits their number.
//  SPDX-License-Identifier: MPL-2.0
#include "conn_queue.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

_Static_assert(sizeof (moved_conn_t) <= PIPE_BUF, "larger writes are not atomic");

void
moved_conn_close (moved_conn_t *self)
{
    tls_destroy (&self->tls);
    close (self->fd);
    buf_clear (&self->in);
    curve_destroy (&self->peer.curve);
}

bool
conn_queue_open (conn_queue_t *self, uint32_t lanes)
{
    while (self->lanes < lanes && pipe2 (self->pipes[self->lanes], O_CLOEXEC | O_NONBLOCK) == 0)
        self->lanes++;
    return self->lanes == lanes;
}

void
conn_queue_close (conn_queue_t *self)
{
    moved_conn_t conn;
    while (self->lanes) {
        uint32_t lane = --self->lanes;
        while (conn_queue_take (self, lane, &conn))
            moved_conn_close (&conn);
        close (self->pipes[lane][0]);
        close (self->pipes[lane][1]);
    }
}

bool
conn_queue_put (conn_queue_t *self, const moved_conn_t *conn)
{
    moved_conn_t item;
    memset (&item, 0, sizeof item); // Its gaps, too
    item.fd = conn->fd;
    item.tls = conn->tls;
    item.peer = conn->peer;
    item.in = conn->in;
    return self->lanes
           && write (self->pipes[self->next++ % self->lanes][1], &item, sizeof item) == sizeof item;
}

bool
conn_queue_take (const conn_queue_t *self, uint32_t lane, moved_conn_t *conn)
{
    return read (self->pipes[lane][0], conn, sizeof *conn) == sizeof *conn;
}
