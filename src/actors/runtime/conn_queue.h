//  conn_queue: passes open connections from the router's zmtp_server to the server of another thread, which
//  polls the queue's own descriptor.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONN_QUEUE_H_INCLUDED
#define CONN_QUEUE_H_INCLUDED

#include "host/tls.h"
#include "wire/zmtp.h"

typedef struct {
    int fd;
    tls_t *tls; // NULL: not encrypted by TLS
    zmtp_t peer; // All zero if it speaks another protocol
    buf_t in; // Received, but not looked at
} moved_conn_t;

//  Closes and frees it.
void
    moved_conn_close (moved_conn_t *self);

typedef struct {
    int in, out; // -1: there is none
} conn_queue_t;

#define CONN_QUEUE_NONE { -1, -1 }

//  False: no descriptors.
bool
    conn_queue_open (conn_queue_t *self);

//  Closes the queue, and the connections in it.
void
    conn_queue_close (conn_queue_t *self);

//  False: the queue is full, and the caller keeps the connection.
bool
    conn_queue_put (const conn_queue_t *self, const moved_conn_t *conn);

//  Takes a connection without blocking; the caller then owns it. False: there is none.
bool
    conn_queue_take (const conn_queue_t *self, moved_conn_t *conn);

#endif
