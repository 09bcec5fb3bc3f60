//  backpressure: limits the replies queued for clients that do not read them.
//
//  Nothing is stored for clients that keep up. When a reply cannot be sent, the client gets a queue, limited
//  by its window. While the queue is full, its requests are refused; beyond twice the window they are
//  discarded. A client that reads nothing for mute_after milliseconds is muted: its queue is dropped, and its
//  requests are discarded for mute_for milliseconds. The queues of all clients together are limited too.
//  Everything is counted.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BACKPRESSURE_H_INCLUDED
#define BACKPRESSURE_H_INCLUDED

#include <stdatomic.h>

#include "base/buf.h"
#include "storage/storage.h"

typedef struct backpressure backpressure_t;

//  The queues of all clients of a process.
typedef struct {
    _Atomic uint64_t bytes;
    _Atomic uint64_t most; // Above it, clients with queued replies are refused and lose further replies
    //  Large requests are still read up to this total while memory.process has set `most` to 0, so that they
    //  can be refused with a reason, or remove data. Otherwise it is 0.
    _Atomic uint64_t most_for_input;
} waiting_t;

//  A connection that is about to read more of a large frame.
typedef struct {
    uint64_t held; // Its part of waiting_t.bytes
    uint64_t wanted;
    bool is_member;
} waiting_input_t;

//  True if the connection may continue although that would exceed `most`.
bool
waiting_admits_input (const waiting_t *self, waiting_input_t input);

typedef struct {
    waiting_t *waiting; // NULL: no common limit
    uint64_t window_records;
    uint64_t window_bytes;
    uint64_t mute_after; // Milliseconds
    uint64_t mute_for;   // Milliseconds
    uint32_t routes_max; // Maximum number of queues
} backpressure_config_t;

//  counters: for queued, dropped, discarded and muted; not owned. NULL if out of memory.
backpressure_t *
    backpressure_new (const backpressure_config_t *config, stats_t *counters);
void
    backpressure_destroy (backpressure_t **self_p);

typedef enum {
    BACKPRESSURE_ACCEPT, // Execute the records
    BACKPRESSURE_BUSY,   // Reply to each record with BUSY
    BACKPRESSURE_DISCARD // Ignore it; already counted
} backpressure_verdict_t;

//  Decides about a message received from `route` (its routing id).
backpressure_verdict_t
    backpressure_arrival (backpressure_t *self, bytes_t route, uint64_t now);

//  True if the client has queued replies, so that a new one must be queued too.
bool
    backpressure_is_slow (const backpressure_t *self, bytes_t route);

//  Queues a reply that could not be sent (a copy of its frames, without the routing id), or counts it as
//  dropped if there is no room. records: their number in the reply.
void
    backpressure_keep (backpressure_t *self, bytes_t route, const bytes_t *frames, size_t count,
                       uint64_t records, uint64_t now);

//  Tries to send queued messages: calls send (arg, route, frames, count) for each, in order, client by
//  client. send returns BACKPRESSURE_SENT, BACKPRESSURE_FULL (this client accepts no more) or
//  BACKPRESSURE_GONE (it is disconnected).
typedef enum { BACKPRESSURE_SENT, BACKPRESSURE_FULL, BACKPRESSURE_GONE } backpressure_sent_t;
typedef backpressure_sent_t (backpressure_send_fn) (void *arg, bytes_t route, const bytes_t *frames,
                                                    size_t count);
void
    backpressure_retry (backpressure_t *self, backpressure_send_fn *send, void *arg, uint64_t now);

//  Bytes queued for one client, and whether it is muted.
uint64_t
    backpressure_state (const backpressure_t *self, bytes_t route, uint64_t now, bool *muted);

//  Number of messages queued for all clients.
uint64_t
    backpressure_waiting (const backpressure_t *self);

//  Milliseconds until backpressure_retry should be called again; UINT64_MAX: nothing is queued.
uint64_t
    backpressure_next (const backpressure_t *self);

#endif
