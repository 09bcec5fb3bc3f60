//  sim_pubsub: the pubsub actor of a process, around the production pubsub_t. Its connections to other
//  members keep their order, as TCP does, and break when the network is cut. With the ingredient
//  `subscribers`, they also break at random, and full queues drop messages.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_PUBSUB_H_INCLUDED
#define SIM_PUBSUB_H_INCLUDED

#include "router/pubsub/audience.h"
#include "sim.h"

typedef struct sim_pubsub sim_pubsub_t;

//  Only gateways and the probes of health checks need it.
static inline bool
sim_pubsub_is_planned (const plan_t *plan)
{
    return plan->gateways || plan->ingredients & WITH (checks);
}

sim_pubsub_t *
sim_pubsub_new (process_t *process, audience_t *audience);
//  Closes its connections, after the final report if the process ends in order. Call it before the routers
//  are destroyed.
void
sim_pubsub_stop (sim_pubsub_t *self);
void
sim_pubsub_destroy (sim_pubsub_t **self_p);

void
sim_pubsub_set_view (sim_pubsub_t *self, const view_t *view);

//  Queues requests of a router. The replies go to gateways_receive_published.
void
sim_pubsub_request (sim_pubsub_t *self, uint32_t router, bytes_t body);

//  Queues a change to the subscriptions of a gateway.
void
sim_pubsub_follow (sim_pubsub_t *self, uint32_t router, bytes_t topic, bool on);

//  Publishes a probe, to which all processes subscribe if the schedule has the ingredient `checks`.
void
sim_pubsub_publish_probe (sim_pubsub_t *self);

//  Returns when the last probe of that process was delivered here, or 0 if none was.
uint64_t
sim_pubsub_probe_arrival (const sim_pubsub_t *self, const process_t *publisher);

#endif
