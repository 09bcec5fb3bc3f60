//  dispatch: creates connections, and executes the commands in their input.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DISPATCH_H_INCLUDED
#define DISPATCH_H_INCLUDED

#include "redis/connection/redis_connection.h"

//  address, local: "host:port" for CLIENT LIST, copied. owner: returned by redis_connection_owner. NULL if
//  out of memory.
redis_connection_t *
redis_connection_new (gateway_t *gateway, const char *address, const char *local, void *owner);
//  It is not encrypted. With users, those of other machines are refused then: a password or secret must not
//  travel in plaintext.
void
redis_connection_bare (redis_connection_t *self);
//  Pending replies from the grid are dropped. Accepts NULL.
void
redis_connection_destroy (redis_connection_t **self_p);

//  Processes `size` bytes read into the buffer of redis_connection_room. The size may be 0.
void
redis_connection_read (redis_connection_t *self, size_t size);
//  Executes buffered commands as far as possible.
void
redis_connection_run (redis_connection_t *self);

#endif
