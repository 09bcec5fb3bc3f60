//  limiter: an actor that reserves the highest descriptors of the process (files_reserved) for connections
//  between members: clients' connections that get one are closed. libzmq accepts connections as long as there
//  are descriptors, and uses a whole core when there are none.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LIMITER_H_INCLUDED
#define LIMITER_H_INCLUDED

#include "actor.h"
#include "log_fn.h"

#define LIMITER_PORTS_MAX 80

typedef struct {
    const uint16_t *ports; // TCP ports for clients
    size_t ports_count;    // At most LIMITER_PORTS_MAX
    bool alone;            // No other member can connect
    log_fn_t logger;
} limiter_args_t;

extern const actor_spec_t limiter_spec;

#endif
