//  subscriber_inner: creates a subscriber of an embedded node. For src/node only.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SUBSCRIBER_INNER_H_INCLUDED
#define SUBSCRIBER_INNER_H_INCLUDED

#include <zgrid_topic.h>

#include "host/context.h"

//  Connects to the inproc endpoint of a node in this process, in its context. `hwm` is that endpoint's
//  ZMQ_SNDHWM. Returns ZGRID_OK or ZGRID_NOMEM; *self_p is NULL unless ZGRID_OK.
int
    topic_new_inner (zgrid_topic_t **self_p, const char *endpoint, int hwm, context_t *context);

//  Makes blocking calls end when zsys_interrupted is set.
void
    topic_obey_interrupts (zgrid_topic_t *self);

#endif
