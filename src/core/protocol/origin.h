//  origin: names the client that sent a request, as its user, a space and its address (ADR 118). The user is
//  empty without authentication, and an empty origin means that the client is unknown.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ORIGIN_H_INCLUDED
#define ORIGIN_H_INCLUDED

#include "base/bytes.h"

#define ORIGIN_MAX 128

typedef struct {
    uint8_t bytes[ORIGIN_MAX];
} origin_room_t;

//  Returns the origin of the request that is being handled. `claimed` is its option `origin`, which may be
//  empty, and which counts only if the sender is a member.
typedef bytes_t (origin_fn) (const void *arg, bytes_t claimed, origin_room_t *room);

//  The result points into `room`, and is truncated to fit.
bytes_t
origin_make (bytes_t user, bytes_t address, origin_room_t *room);

bytes_t
origin_user (bytes_t origin);
bytes_t
origin_address (bytes_t origin);

//  True if it is printable ASCII of an allowed size, and not empty.
bool
origin_is_valid (bytes_t origin);

#endif
