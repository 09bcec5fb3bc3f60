//  fan_in: merges the replies of a node's storage actors to STATS. A ticket represents one request. It is
//  complete when every storage actor has replied, or at its deadline.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FAN_IN_H_INCLUDED
#define FAN_IN_H_INCLUDED

#include "base/buf.h"
#include "storage/storage.h"

typedef struct fan_in fan_in_t;
typedef struct ticket ticket_t;

//  tickets_max: maximum number of open tickets. NULL without memory.
fan_in_t *
fan_in_new (uint32_t tickets_max, uint32_t actors, uint32_t partitions);
void
fan_in_destroy (fan_in_t **self_p);

//  Opens a ticket with a unique ID, for a table or for the counters (STATS_TABLE_NONE). Returns NULL if too
//  many are open, or without memory.
ticket_t *
fan_in_open (fan_in_t *self, uint64_t id, stats_table_id_t which, uint32_t most, uint64_t deadline);

//  The table of a ticket, to which the router may add its rows. NULL: it is for the counters.
stats_table_t *
fan_in_table (ticket_t *ticket);

//  Adds the reply body of a storage actor. Replies for unknown tickets are ignored.
void
fan_in_receive (fan_in_t *self, uint64_t id, uint32_t actor, bytes_t body);

//  A ticket that is complete, or NULL.
ticket_t *
fan_in_next (fan_in_t *self, uint64_t now);

//  Appends the ticket's reply to `out`, closes the ticket and returns its ID. The reply is PARTIAL, with the
//  missing partitions, if a storage actor has not replied. `encode` writes its value: the table if that is
//  not NULL, otherwise the counters.
typedef void (fan_in_stats_fn) (void *arg, const stats_t *sum, const stats_t *parts, stats_table_t *table,
                                buf_t *out);
uint64_t
fan_in_finish (fan_in_t *self, ticket_t *ticket, fan_in_stats_fn *encode, void *arg, buf_t *out);

uint32_t
fan_in_count (const fan_in_t *self);

#endif
