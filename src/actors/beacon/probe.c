//  probe: see probe.h.
//  SPDX-License-Identifier: MPL-2.0
#include "probe.h"

#include <errno.h>
#include <poll.h>
#include <sys/param.h>

#define S_LOOK_MS 5
#define S_YOUNG_MS 500 // Older probes are unlikely to get an answer, so they are checked less often
#define S_LOOK_OLD_MS 250

bool
probes_begin (probes_t *self, node_id_t node, const char *host, uint16_t port, uint64_t timeout, uint64_t now)
{
    endpoint_t endpoint;
    for (uint32_t at = 0; at < self->count; at++)
        if (self->list[at].node == node && self->list[at].port == port)
            return true;
    if (self->count == PROBES_MAX || port == 0 || endpoint_read_host (bytes_str (host), &endpoint))
        return false;
    endpoint.port = port;
    address_probe_t *probe = &self->list[self->count];
    *probe = (address_probe_t) { .node = node, .port = port, .began = now, .until = now + timeout };
    if (!dialer_sweep_begin (&probe->sweep, &endpoint))
        return false;
    self->count++;
    return true;
}

//  Checks the current attempt, or starts the next one. Returns 0 or an errno value, such as EINPROGRESS.
static int
s_step (dialer_sweep_t *sweep)
{
    if (sweep->fd < 0)
        return dialer_sweep_next (sweep) ? EINPROGRESS : errno;
    struct pollfd ready = { .fd = sweep->fd, .events = POLLOUT };
    return poll (&ready, 1, 0) > 0 ? dialer_outcome (sweep->fd) : EINPROGRESS;
}

//  Returns false while an attempt is under way.
static bool
s_advance (address_probe_t *probe, probe_outcome_t *outcome)
{
    *outcome = PROBE_UNANSWERED;
    while (probe->sweep.fd >= 0 || dialer_sweep_has_next (&probe->sweep)) {
        int code = s_step (&probe->sweep);
        if (code == EINPROGRESS)
            return false;
        if (code == 0)
            *outcome = PROBE_ACCEPTED;
        else if (code == EMFILE || code == ENFILE || code == ENOBUFS || code == ENOMEM)
            *outcome = PROBE_UNTRIED;
        //  An address that is unusable from here, such as IPv6 without a route, says nothing either way.
        bool unusable = code == ENETUNREACH || code == EADDRNOTAVAIL || code == EAFNOSUPPORT;
        if (code != ECONNREFUSED && !unusable)
            return true;
        probe->refused = probe->refused || !unusable;
        dialer_sweep_close (&probe->sweep);
    }
    if (probe->refused)
        *outcome = PROBE_REFUSED;
    return true;
}

uint64_t
probes_turn (probes_t *self, probe_outcome_fn *report, void *arg, uint64_t now)
{
    uint64_t next = UINT64_MAX;
    for (uint32_t at = 0; at < self->count;) {
        address_probe_t *probe = &self->list[at];
        node_id_t node = probe->node;
        uint16_t port = probe->port;
        probe_outcome_t outcome;
        if (!s_advance (probe, &outcome) && now < probe->until) {
            uint64_t interval = now - probe->began < S_YOUNG_MS ? S_LOOK_MS : S_LOOK_OLD_MS;
            next = MIN (next, MIN (interval, probe->until - now));
            at++;
            continue;
        }
        dialer_sweep_close (&probe->sweep);
        *probe = self->list[--self->count];
        report (arg, node, port, outcome, now);
    }
    return next;
}

void
probes_end (probes_t *self)
{
    for (uint32_t at = 0; at < self->count; at++)
        dialer_sweep_close (&self->list[at].sweep);
    self->count = 0;
}
