//  tcp_listen: see tcp_listen.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tcp_listen.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "host/context.h"
#include "host/files.h"
#include "host/resolver.h"

//  Closes the socket without changing errno, and returns -1.
static int
s_fail (int fd)
{
    int error = errno;
    close (fd);
    errno = error;
    return -1;
}

int
tcp_bind (const struct sockaddr *address, socklen_t size)
{
    int on = 1;
    int fd = socket (address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    setsockopt (fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    return bind (fd, address, size) == 0 ? fd : s_fail (fd);
}

static int
s_bind (const struct sockaddr *address, socklen_t size, int backlog)
{
    int fd = tcp_bind (address, size);
    return fd < 0 || listen (fd, backlog) == 0 ? fd : s_fail (fd);
}

//  At the first address of a network interface, IPv4 before IPv6.
static int
s_bind_interface (const char *name, uint16_t port, int backlog)
{
    struct ifaddrs *all = NULL;
    int fd = -1, families[] = { AF_INET, AF_INET6 };
    if (getifaddrs (&all) != 0)
        return -1;
    errno = ENODEV;
    for (size_t family = 0; family < 2 && fd < 0; family++)
        for (const struct ifaddrs *at = all; at && fd < 0; at = at->ifa_next) {
            if (!at->ifa_addr || at->ifa_addr->sa_family != families[family]
                || strcmp (at->ifa_name, name) != 0)
                continue;
            struct sockaddr_in6 address = { 0 };
            socklen_t size = families[family] == AF_INET ? sizeof (struct sockaddr_in) : sizeof address;
            memcpy (&address, at->ifa_addr, size);
            address.sin6_port = htons (port); // At the same offset in both structs
            fd = s_bind ((const struct sockaddr *) &address, size, backlog);
        }
    freeifaddrs (all);
    return fd;
}

static int
s_bind_host (const endpoint_t *endpoint, int backlog, const char **why)
{
    resolver_answer_t answer;
    if (!resolver_wait (endpoint, RESOLVER_BIND_MS, &answer)) {
        *why = resolver_error (&answer);
        return -1;
    }
    int fd = -1;
    for (uint32_t at = 0; at < answer.count && fd < 0; at++)
        fd = s_bind (&answer.addresses[at].any, resolver_address_size (&answer.addresses[at]), backlog);
    return fd;
}

int
tcp_listen (const char *endpoint, int backlog, const char **why)
{
    endpoint_t read;
    *why = endpoint_read (bytes_str (endpoint), &read);
    if (!*why && read.kind == ENDPOINT_INSIDE)
        *why = "the endpoint must start with tcp://";
    if (*why)
        return -1;
    bool interface = read.kind == ENDPOINT_NAME && if_nametoindex (read.host) != 0;
    int fd = interface ? s_bind_interface (read.host, read.port, backlog) : s_bind_host (&read, backlog, why);
    if (fd < 0 && !*why)
        *why = errno == EADDRNOTAVAIL || errno == ENODEV ? "not an address of this machine"
                                                         : strerror (errno);
    if (fd >= 0)
        context_serve (files_port (fd));
    return fd;
}

void
tcp_name (int fd, bool peer, char name[TCP_NAME_MAX])
{
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    char host[64] = "?", port[8] = "0";
    address.ss_family = AF_INET;
    if ((peer ? getpeername : getsockname) (fd, (struct sockaddr *) &address, &size) == 0
        && address.ss_family == AF_UNIX)
        snprintf (host, sizeof host, "localhost");
    else
        getnameinfo ((struct sockaddr *) &address, size, host, sizeof host, port, sizeof port,
                     NI_NUMERICHOST | NI_NUMERICSERV);
    snprintf (name, TCP_NAME_MAX, address.ss_family == AF_INET6 ? "[%s]:%s" : "%s:%s", host, port);
}

void
tcp_limit_unsent (int fd, int bytes)
{
    setsockopt (fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void
tcp_reset_on_close (int fd)
{
    const struct linger at_once = { .l_onoff = 1, .l_linger = 0 };
    setsockopt (fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

bool
tcp_is_stuck (int fd)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    return getsockopt (fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0
           && (info.tcpi_retransmits || info.tcpi_backoff || info.tcpi_probes);
}

size_t
tcp_unacknowledged (int fd)
{
    int bytes = 0;
    return ioctl (fd, TIOCOUTQ, &bytes) == 0 && bytes > 0 ? (size_t) bytes : 0;
}
