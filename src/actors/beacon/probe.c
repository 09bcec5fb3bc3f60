//  probe: see probe.h.
//  SPDX-License-Identifier: MPL-2.0
#include "probe.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define S_WAIT_MS 500 // Timeout
#define S_LOOK_MS 5

typedef enum { S_PENDING, S_REFUSED, S_NOT_REFUSED } s_outcome_t;

void
probes_begin (probes_t *self, node_id_t node, const char *host, uint16_t port, uint64_t now)
{
    endpoint_t endpoint;
    if (self->count == PROBES_MAX || port == 0 || endpoint_read_host (bytes_str (host), &endpoint))
        return;
    for (uint32_t at = 0; at < self->count; at++)
        if (self->list[at].node == node)
            return;
    endpoint.port = port;
    address_probe_t *probe = &self->list[self->count];
    *probe = (address_probe_t) { .node = node, .fd = -1, .until = now + S_WAIT_MS };
    if (resolver_lookup (&endpoint, RESOLVER_RETRY_MS, &probe->host))
        self->count++;
}

//  Starts connecting to the next address. Returns 0 or an errno value.
static int
s_connect (address_probe_t *probe)
{
    const resolver_address_t *address = &probe->host.addresses[probe->tried++];
    probe->fd = socket (address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return probe->fd >= 0 && connect (probe->fd, &address->any, resolver_address_size (address)) == 0 ? 0
                                                                                                      : errno;
}

//  Returns the state of a connection that has been started, as 0 or an errno value.
static int
s_connect_result (int fd)
{
    struct pollfd ready = { .fd = fd, .events = POLLOUT };
    if (poll (&ready, 1, 0) <= 0)
        return EINPROGRESS;
    int code = 0;
    socklen_t size = sizeof code;
    getsockopt (fd, SOL_SOCKET, SO_ERROR, &code, &size);
    return code;
}

static s_outcome_t
s_advance (address_probe_t *probe)
{
    while (probe->fd >= 0 || probe->tried < probe->host.count) {
        int code = probe->fd >= 0 ? s_connect_result (probe->fd) : s_connect (probe);
        if (code == EINPROGRESS)
            return S_PENDING;
        //  An address that is unusable from here, such as IPv6 without a route, says nothing either way.
        bool unusable = code == ENETUNREACH || code == EADDRNOTAVAIL || code == EAFNOSUPPORT;
        if (code != ECONNREFUSED && !unusable)
            return S_NOT_REFUSED;
        probe->refused = probe->refused || !unusable;
        if (probe->fd >= 0)
            close (probe->fd);
        probe->fd = -1;
    }
    return probe->refused ? S_REFUSED : S_NOT_REFUSED;
}

uint64_t
probes_turn (probes_t *self, probe_refused_fn *refused, void *arg, uint64_t now)
{
    for (uint32_t at = 0; at < self->count;) {
        address_probe_t *probe = &self->list[at];
        node_id_t node = probe->node;
        s_outcome_t outcome = s_advance (probe);
        if (outcome == S_PENDING && now < probe->until) {
            at++;
            continue;
        }
        if (probe->fd >= 0)
            close (probe->fd);
        *probe = self->list[--self->count];
        if (outcome == S_REFUSED)
            refused (arg, node, now);
    }
    return self->count ? S_LOOK_MS : UINT64_MAX;
}

void
probes_end (probes_t *self)
{
    for (uint32_t at = 0; at < self->count; at++)
        if (self->list[at].fd >= 0)
            close (self->list[at].fd);
    self->count = 0;
}
