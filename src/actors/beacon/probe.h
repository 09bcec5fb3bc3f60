//  probe: tests whether an address accepts TCP connections. A host refuses them as soon as the process has
//  ended, whereas a firewall usually gives no answer.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PROBE_H_INCLUDED
#define PROBE_H_INCLUDED

#include "cluster/view/view.h"
#include "host/dialer.h"

#define PROBES_MAX 64 // Maximum number at a time

typedef struct {
    node_id_t node;
    uint16_t port;
    dialer_sweep_t sweep;
    bool refused; // One of the addresses has refused the connection
    uint64_t began, until;
} address_probe_t;

typedef struct {
    uint32_t count;
    address_probe_t list[PROBES_MAX];
} probes_t;

typedef enum {
    PROBE_ACCEPTED,
    PROBE_REFUSED,
    PROBE_UNANSWERED, // It has timed out, or the host is unreachable
    PROBE_UNTRIED     // This process lacks file descriptors or memory
} probe_outcome_t;

//  Called once for each probe, when it has ended.
typedef void (probe_outcome_fn) (void *arg, node_id_t node, uint16_t port, probe_outcome_t outcome,
                                 uint64_t now);

//  Starts a probe without blocking, unless one is running for this node and port. A host name counts as
//  refusing only if all of its reachable addresses do. Returns false if no outcome will follow, because there
//  is no room or the resolver knows no address for the host.
bool
    probes_begin (probes_t *self, node_id_t node, const char *host, uint16_t port, uint64_t timeout,
                  uint64_t now);

//  Checks the results. Returns the milliseconds until the next call; UINT64_MAX: no probe is running.
uint64_t
    probes_turn (probes_t *self, probe_outcome_fn *report, void *arg, uint64_t now);

void
    probes_end (probes_t *self);

#endif
