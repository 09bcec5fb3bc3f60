//  reservation: locks the keys of an optimistic transaction and reads them, so that its next attempt cannot
//  conflict. In each partition it stores an intent that has keys but no records (data/partition/intent.h).
//  The EXEC that commits the transaction removes that intent in the same step.
//
//  Reservations only ensure progress. The commit still checks the version of every key, so a reservation
//  may be lost or ended by a resolver at any time.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESERVATION_H_INCLUDED
#define RESERVATION_H_INCLUDED

#include "redis/connection/exec_value.h"
#include "read_set.h"

typedef struct reservation reservation_t;

//  Receives the reply to the GET of the key at that position in the read set.
typedef void (reservation_read_fn) (redis_request_t *request, const reply_t *reply, uint32_t position);

//  Returns NULL if out of memory. The keys must live until the reservation is released.
reservation_t *
    reservation_new (redis_request_t *request, const read_set_t *keys, reservation_read_fn *read);
//  Unlocks the keys in the background, and frees the reservation. Accepts NULL.
void
    reservation_release (reservation_t **self_p);

//  Locks the `reserved` keys, reads the unknown, and then calls `then`, possibly before it returns. The first
//  call waits for other transactions, in partition order. Later calls would risk a deadlock, so they fail
//  with LOCKED instead. With `yields`, it also fails with LOCKED if a key is claimed (storage/gate/claims.h).
void
    reservation_acquire (reservation_t *self, bool yields, redis_reply_fn *then);

//  Adds the records that let `changes` take over the locks.
void
    reservation_hand_over (reservation_t *self, exec_value_t *changes);
//  Notes that those changes were committed, which has ended the locks that they took over.
void
    reservation_committed (reservation_t *self);

#endif
