//  probe: see probe.h.
//  SPDX-License-Identifier: MPL-2.0
#include "probe.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "base/text/endpoint.h"
#include "clocks.h"
#include "dialer.h"
#include "local_socket.h"

#define SERVERS_MAX 16
#define PATIENCE_MS 600 // Then the client reports the error
#define SILENCE_MS 150  // Silence of an open connection until Redis is tried

//  The first ten bytes of ZMTP (RFC 23): both sides send them at once
static const char s_signature[10] = { (char) 0xff, [9] = 0x7f };
static const char s_ping[] = "\r\nPING\r\n";
static const char s_blanks[] = " \t\r\n";

typedef struct {
    const char *endpoint;
    int size; // Length of its text
    endpoint_t parsed;
    dialer_sweep_t sweep;
    bool resolving; // Its host name has no address yet
    bool connected, asked;
    bool failed;
} server_t;

typedef struct {
    server_t servers[SERVERS_MAX];
    size_t count;
    bool good; // A server was found, or the endpoint cannot be tested
    const char *wanted;
    char *why;
    size_t room;
} look_t;

static int64_t
s_now_ms (void)
{
    return (int64_t) clocks_ms (CLOCK_MONOTONIC);
}

static void __attribute__ ((format (printf, 3, 4)))
s_fail (look_t *self, server_t *server, const char *format, ...)
{
    size_t used = strlen (self->why);
    if (used < self->room)
        used += (size_t) snprintf (self->why + used, self->room - used, "%s%.*s%s", used ? "; " : "",
                                   server->size, server->endpoint, server->size ? ": " : "");
    va_list arguments;
    va_start (arguments, format);
    if (used < self->room)
        vsnprintf (self->why + used, self->room - used, format, arguments);
    va_end (arguments);
    server->failed = true;
    dialer_sweep_close (&server->sweep);
}

//  Splits "tcp://HOST:PORT"; HOST of IPv6 without brackets. False: another form.
static bool
s_split (const server_t *server, char *host, size_t host_room, char *port, size_t port_room)
{
    const char *begin = server->endpoint + 6, *end = server->endpoint + server->size, *colon = end;
    while (colon > begin && *--colon != ':')
        ;
    if (colon <= begin || colon + 1 == end || strspn (colon + 1, "0123456789") != (size_t) (end - colon - 1))
        return false;
    snprintf (port, port_room, "%.*s", (int) (end - colon - 1), colon + 1);
    bool brackets = *begin == '[' && colon[-1] == ']';
    snprintf (host, host_room, "%.*s", (int) (colon - begin) - 2 * brackets, begin + brackets);
    return *host != 0;
}

//  Tries the host's next address; the last one's error becomes the result.
static void
s_connect (look_t *self, server_t *server, int error)
{
    while (dialer_sweep_has_next (&server->sweep)) {
        if (dialer_sweep_next (&server->sweep))
            return;
        error = errno;
    }
    s_fail (self, server, "%s", strerror (error));
}

//  "ipc://PATH": a socket on this machine.
static void
s_look_inside (look_t *self, server_t *server)
{
    struct sockaddr_un address;
    socklen_t room;
    if (!local_socket_address (bytes_of (server->endpoint, (size_t) server->size), &address, &room)) {
        s_fail (self, server, "the path is too long");
        return;
    }
    server->sweep.fd = dialer_socket (AF_UNIX);
    if (dialer_connect (server->sweep.fd, (struct sockaddr *) &address, room) || errno == EAGAIN)
        self->good = true;
    else
        s_fail (self, server, "%s", strerror (errno));
}

//  Suggests the endpoint with tcp:// and other missing parts.
static void
s_complete (look_t *self, server_t *server)
{
    const char *text = server->endpoint;
    size_t size = (size_t) server->size;
    const char *colon = memchr (text, ':', size);
    bool number = strspn (text, "0123456789") >= size;
    bool bare = colon && *text != '[' && memchr (colon + 1, ':', size - (size_t) (colon + 1 - text));
    s_fail (self, server, "an endpoint must start with tcp://; try tcp://%s%.*s%s",
            number                   ? "127.0.0.1:"
            : bare                   ? "["
            : colon && text == colon ? "127.0.0.1"
                                     : "",
            server->size, text,
            number  ? ""
            : bare  ? "]:3320"
            : colon ? ""
                    : ":3320");
}

//  True if a server can have such an endpoint; otherwise reports the error.
static bool
s_is_formed (look_t *self, server_t *server)
{
    endpoint_t endpoint;
    bytes_t text = bytes_of (server->endpoint, (size_t) server->size);
    char host[256], port[8];
    if (server->size == 0)
        s_fail (self, server, "the host is missing; expected an endpoint such as tcp://127.0.0.1:3320");
    else if (!memchr (text.data, '/', text.size))
        s_complete (self, server);
    else if (strncmp (server->endpoint, "inproc://", 9) == 0)
        s_fail (self, server, "inproc endpoints can only be reached from within the same process");
    else if (strncmp (server->endpoint, "ipc://", 6) == 0 && server->size > 6)
        return true;
    else if (strncmp (server->endpoint, "tcp://", 6) == 0
             && !s_split (server, host, sizeof host, port, sizeof port))
        s_fail (self, server, "invalid address: expected tcp://HOST:PORT");
    else {
        const char *fault = endpoint_read (text, &endpoint);
        if (!fault && endpoint.port == 0)
            fault = "has an invalid port";
        if (!fault && endpoint.kind == ENDPOINT_ALL)
            fault = "is a wildcard address; use a specific address";
        if (fault)
            s_fail (self, server, "it %s", fault);
    }
    return !server->failed;
}

//  Starts connecting as soon as the host has an address.
static void
s_resolve (look_t *self, server_t *server)
{
    bool found = dialer_sweep_begin (&server->sweep, &server->parsed);
    server->resolving = !found && server->sweep.answer.pending && !server->sweep.answer.error;
    if (found)
        s_connect (self, server, 0);
    else if (!server->resolving)
        s_fail (self, server, "no such host: %s", resolver_error (&server->sweep.answer));
}

//  Starts connecting. False: not an endpoint.
static bool
s_begin (look_t *self, server_t *server)
{
    if (!s_is_formed (self, server))
        return false;
    if (strncmp (server->endpoint, "ipc://", 6) == 0) {
        s_look_inside (self, server);
        return true;
    }
    endpoint_read (bytes_of (server->endpoint, (size_t) server->size), &server->parsed);
    s_resolve (self, server);
    return true;
}

//  Handles an event of the connection.
static void
s_serve (look_t *self, server_t *server)
{
    if (!server->connected) {
        int error = dialer_outcome (server->sweep.fd);
        if (error)
            s_connect (self, server, error);
        else if (send (server->sweep.fd, s_signature, sizeof s_signature, MSG_NOSIGNAL) == sizeof s_signature)
            server->connected = true;
        return;
    }
    char first = 0;
    ssize_t size = recv (server->sweep.fd, &first, 1, 0);
    if (size == 1 && first == s_signature[0])
        self->good = true;
    else if (size == 1 && (first == '+' || first == '-'))
        s_fail (self, server, "this port speaks only the Redis protocol; %s", self->wanted);
    else if (size == 1)
        s_fail (self, server, "the service on this port is not a zgrid server");
    else if (size == 0 || (errno != EAGAIN && errno != EINTR))
        s_fail (self, server, "the server closed the connection; check the port and the server's log");
}

static void
s_look (look_t *self)
{
    int64_t began = s_now_ms (), spent = 0;
    while (!self->good && spent < PATIENCE_MS) {
        struct pollfd items[SERVERS_MAX];
        server_t *asked[SERVERS_MAX];
        nfds_t count = 0;
        bool resolving = false;
        for (size_t at = 0; at < self->count; at++) {
            server_t *server = &self->servers[at];
            if (server->resolving)
                s_resolve (self, server);
            resolving = resolving || server->resolving;
            if (server->sweep.fd < 0)
                continue;
            if (server->connected && !server->asked && spent >= SILENCE_MS)
                server->asked = send (server->sweep.fd, s_ping, sizeof s_ping - 1, MSG_NOSIGNAL) > 0;
            asked[count] = server;
            items[count++] = (struct pollfd) { server->sweep.fd, server->connected ? POLLIN : POLLOUT, 0 };
        }
        if (count == 0 && !resolving)
            return;
        int ready = poll (items, count, resolving ? 1 : SILENCE_MS / 4);
        for (nfds_t at = 0; ready > 0 && at < count; at++)
            if (items[at].revents)
                s_serve (self, asked[at]);
        spent = s_now_ms () - began;
    }
    self->good = true;
}

probe_t
probe_servers (const char *endpoints, const char *wanted, char *why, size_t room)
{
    look_t self = { .wanted = wanted, .why = why, .room = room };
    bool formed = true;
    *why = 0;
    for (const char *at = endpoints; self.count < SERVERS_MAX; at++) {
        size_t size = strcspn (at, ","), before = strspn (at, s_blanks), end = size;
        while (end > before && strchr (s_blanks, at[end - 1]))
            end--;
        bool last = !at[size];
        at += size;
        if (end > before || !last || self.count == 0) { // A trailing comma is allowed
            self.servers[self.count] = (server_t) { .endpoint = at - size + before,
                                                    .size = (int) (end - before),
                                                    .sweep.fd = -1 };
            formed &= s_begin (&self, &self.servers[self.count++]);
        }
        if (last)
            break;
    }
    if (formed)
        s_look (&self);
    for (size_t at = 0; at < self.count; at++)
        dialer_sweep_close (&self.servers[at].sweep);
    return !formed ? PROBE_MALFORMED : self.good ? PROBE_GOOD : PROBE_NOBODY;
}
