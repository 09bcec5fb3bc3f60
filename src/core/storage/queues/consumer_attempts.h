//  consumer_attempts: gathers the empty reads of stream consumers, so that one write records many of them. A
//  write for each would keep a stream with many idle consumers changing, and no WATCH on it could succeed.
//
//  In each round of up to a second, a group's first attempt is written immediately, and the rest at the end.
//  A failover loses the round's attempts.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONSUMER_ATTEMPTS_H_INCLUDED
#define CONSUMER_ATTEMPTS_H_INCLUDED

#include "storage/maps/storage_state.h"

//  Returns true if the attempt will be recorded at the end of the round, and false if the reader has to
//  record it. `request` names the stream.
bool
consumer_attempts_defer (storage_t *storage, const request_t *request, bytes_t group, bytes_t consumer,
                         uint64_t now);

typedef void (own_request_fn) (storage_t *storage, const request_t *request, const options_t *options,
                               uint64_t now);

//  Ends the round if that is due, and passes its writes to `execute`.
void
consumer_attempts_tick (storage_t *storage, own_request_fn *execute, uint64_t now);

//  Discards the round.
void
consumer_attempts_clear (storage_t *storage);

#endif
