//  poll_wait: what a parked POLL waits for. Its topic is its map and filter, so a change costs one lookup
//  for each prefix length in use, however many polls there are.
//  SPDX-License-Identifier: MPL-2.0
#ifndef POLL_WAIT_H_INCLUDED
#define POLL_WAIT_H_INCLUDED

#include "storage/requests/parking.h"
#include "data/watches/watch_poll.h"

//  Parks the call for its option `wait`, or replies BUSY.
void
poll_wait_begin (op_context_t *call, const watch_poll_t *request);
//  The spans of a resumed poll, which have skipped the changes of other keys.
const watch_span_t *
poll_wait_spans (const parked_t *parked);

//  Call these before the change becomes visible. The second wakes the polls whose wait ends by that time.
void
poll_wait_wake_key (storage_t *self, bytes_t map, bytes_t key);
void
poll_wait_wake (storage_t *self, uint64_t until);

//  Wakes the polls before changes of other keys push their clients' cursors out of the history. Returns the
//  milliseconds until the next call.
uint64_t
poll_wait_refresh (storage_t *self, uint64_t now);
void
poll_wait_close (storage_t *self);

#endif
