//  ticket_wait: keeps a blocked client's ticket at the primary of one key (queues/tickets.h), by renewing a
//  WAIT until the ticket is called. After a failover the same WAIT creates the ticket again.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TICKET_WAIT_H_INCLUDED
#define TICKET_WAIT_H_INCLUDED

#include "collection/collection.h"
#include "redis_request.h"

typedef struct ticket_wait ticket_wait_t;

//  What a blocked client waits for.
typedef struct {
    collection_type_t type;
    uint32_t count;
    bool moves; // It needs a second key
} ticket_demand_t;

//  Called once, when the ticket has been called or the WAIT has failed.
typedef void (ticket_wait_fn) (void *arg, bool is_called);

//  Returns NULL if out of memory.
ticket_wait_t *
ticket_wait_new (const redis_request_t *request, bytes_t key, ticket_demand_t demand, ticket_wait_fn *then,
                 void *arg);
//  Returns the number of a called ticket, for a pop that will remove it at the primary.
uint64_t
ticket_wait_use (ticket_wait_t *self);
//  Gives up the ticket unless it has been used. Accepts NULL.
void
ticket_wait_destroy (ticket_wait_t **self_p);

#endif
