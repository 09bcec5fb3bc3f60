//  tcp_listen: listening TCP sockets for endpoints in ZeroMQ's form, and addresses of connections as text.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TCP_LISTEN_H_INCLUDED
#define TCP_LISTEN_H_INCLUDED

#include <sys/socket.h>

#include "base/text/endpoint.h"

#define TCP_NAME_MAX (ENDPOINT_HOST_MAX + 16)

//  Binds and listens at tcp://HOST:PORT; the socket is non-blocking. HOST may be the name of a network
//  interface. -1: failed, see `why`.
int
    tcp_listen (const char *endpoint, int backlog, const char **why);

//  Binds a non-blocking socket without listening, so the port refuses connections. Returns -1 and sets errno
//  on failure.
int
    tcp_bind (const struct sockaddr *address, socklen_t size);

//  "address:port" of either end of a connection, or of a listener.
void
    tcp_name (int fd, bool peer, char name[TCP_NAME_MAX]);

//  Makes a connection accept no more output while this many bytes wait in the kernel for the network. The
//  socket's buffer would otherwise put megabytes of a large message ahead of each small one.
void
tcp_limit_unsent (int fd, int bytes);

//  Makes `close` discard the connection's undelivered data. The kernel would otherwise keep sending it.
void
tcp_reset_on_close (int fd);

//  True while the kernel retransmits after a timeout, or waits for the other end to accept more data.
bool
tcp_is_stuck (int fd);

//  Bytes that the kernel has accepted and the other end has not acknowledged; 0 if that is unknown.
size_t
tcp_unacknowledged (int fd);

#endif
