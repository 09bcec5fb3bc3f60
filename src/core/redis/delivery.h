//  delivery: hands an element from a queue to a blocked client (ADR 57). The element is taken with a lease,
//  so it returns to the queue if this member dies before the client has it. The lease is acknowledged when
//  the reply has been written and the client sends another command or disconnects, or else after half the
//  lease.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DELIVERY_H_INCLUDED
#define DELIVERY_H_INCLUDED

#include <sys/queue.h>

#include "collection/collection.h"
#include "redis_request.h"

typedef TAILQ_HEAD (, delivery) deliveries_t;

//  Makes one attempt of a blocked pop (blocking.h) on a key. `pop` is LPOP, RPOP, ZPOPMIN or ZPOPMAX.
void
delivery_take (redis_request_t *request, collection_command_id_t pop, bytes_t key);
//  Writes the reply of a blocking pop, given the result of the plain one.
void
delivery_write (resp_writer_t writer, bytes_t key, mp_reader_t result, bool has_score);

//  Acknowledges what the connection has been sent. If it is closing, the rest returns to its queues.
void
delivery_settle (redis_connection_t *connection, bool is_closing);
//  Returns the milliseconds until the next call.
uint64_t
delivery_turn (gateway_t *gateway);

#endif
