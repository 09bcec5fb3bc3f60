//  link_traffic: byte counts of the connections to another storage actor. A probe waits behind the data on a
//  slow link, so the link monitor needs them to tell such a link from one that has failed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LINK_TRAFFIC_H_INCLUDED
#define LINK_TRAFFIC_H_INCLUDED

#include <stdatomic.h>

#include "cluster/view/view.h"

//  The counts start again with each new connection.
typedef struct {
    uint64_t queued;    // Bytes that were given to the connection to that storage actor
    uint64_t delivered; // Those of them that the other machine has acknowledged
    uint64_t received;  // Bytes that have arrived from that member, including parts of messages
} link_traffic_t;

typedef link_traffic_t (link_traffic_fn) (void *arg, node_id_t node, uint32_t actor);

//  A member's connections share its network link. If that is slow, TCP starves some of them for seconds while
//  others advance, so its storage actors tell each other when they see a slow transfer.
typedef struct {
    _Atomic uint64_t until; // Until then, such a transfer explains that another connection stands still
} link_congestion_t;

//  The function gets the `arg` of the storage's port, and is called only for links that have a problem.
//  `congestion` must outlive the storage. Either may be NULL.
struct storage;
void
storage_measure_links (struct storage *self, link_traffic_fn *measure, link_congestion_t *congestion);

#endif
