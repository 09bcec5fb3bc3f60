//  replacement: replaces a key by a whole collection, in a sandbox. A large collection is written in pieces
//  (collection/packed.h), so that none of the resulting records occupies a primary for long.
//
//  The functions return false after they have sent an error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLACEMENT_H_INCLUDED
#define REPLACEMENT_H_INCLUDED

#include "redis/connection/redis_request.h"

//  Stores a set, or a sorted set if `scores` is not NULL, under the command's first key. The members are as
//  in packer_t, and the cause as in log_entry.h.
bool
replacement_store (redis_request_t *request, unsigned cause, const bytes_t *members, const double *scores,
                   uint32_t count);

//  Executes the record of a COPY or RENAME.
bool
replacement_move (redis_request_t *request, const grid_request_t *record, reply_t *reply);

#endif
