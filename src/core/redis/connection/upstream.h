//  upstream: requests of the gateway to the grid. Batches records, sends them within a window, and keeps each
//  batch until all of its records are answered, so that records refused without execution can be retried.
//  SPDX-License-Identifier: MPL-2.0
#ifndef UPSTREAM_H_INCLUDED
#define UPSTREAM_H_INCLUDED

#include "protocol/wire.h"
#include "redis_request.h"
#include "redis/node/gateway_config.h"
#include "waves.h"

#define UPSTREAM_MAX (1u << 21)    // In flight or queued, of all connections
#define UPSTREAM_BODY_RECORDS 1024 // Maximum per batch
#define UPSTREAM_BODY_BYTES 65536  // Approximate size of a batch with more than one record
#define UPSTREAM_LINGER_MS 3000    // How long after its deadline an unanswered record counts as lost
#define UPSTREAM_SHARED_MIN 65536  // Values from this size on are shared with the router, not copied
#define UPSTREAM_AGAIN_MS 5        // Delay of a retry, unless the refusal contains one

typedef struct upstream upstream_t;

//  config and stats must live as long. NULL if out of memory. The caller owns it.
upstream_t *
upstream_new (const gateway_config_t *config, gateway_stats_t *stats);
//  Accepts NULL.
void
upstream_destroy (upstream_t **self_p);

//  Adds a record on behalf of a request. owner: keeps the value alive; NULL: the value is copied. False: out
//  of memory, or too many records.
bool
upstream_add (upstream_t *self, redis_request_t *request, const grid_request_t *record,
              shared_buffer_t *owner, redis_reply_fn *then, uint64_t mark, uint64_t now);

//  Like upstream_add, but the record overtakes ordinary ones and counts against a separate window.
bool
upstream_add_priority (upstream_t *self, redis_request_t *request, const grid_request_t *record,
                       redis_reply_fn *then, uint64_t mark, uint64_t now);

//  The next batch that fits into the window; it counts as sent. False: none.
bool
upstream_body (upstream_t *self, gateway_body_t *body);

//  True if a batch of ordinary records is waiting for upstream_body.
bool
upstream_has_unsent (const upstream_t *self);

//  On a standalone node, upstream_add may defer a record until its wave is due.
waves_t *
upstream_waves (upstream_t *self);
//  True if such a record would travel directly behind an earlier one of its connection.
bool
upstream_would_follow (const upstream_t *self, uint32_t slot);
//  Adds such a record to the next batch. Returns false if out of memory.
bool
upstream_send_deferred (upstream_t *self, uint32_t slot, uint64_t now);

//  Receives each reply whose request still exists; it may call upstream_add.
typedef void (upstream_reply_fn) (redis_request_t *request, redis_reply_fn *then, const reply_t *reply,
                                  uint64_t mark);

//  Processes replies of the grid; records refused temporarily are retried without calling reply.
void
upstream_receive (upstream_t *self, bytes_t body, upstream_reply_fn *reply, uint64_t now);

//  Notes that some commands have been cancelled.
void
upstream_note_cancellation (upstream_t *self);

//  Takes the unsent records of cancelled commands out of their batches. Call upstream_fail_cancelled next.
void
upstream_withdraw_cancelled (upstream_t *self);

//  Fails the records that have been withdrawn, or that upstream_send_deferred has found to be cancelled.
//  Returns true if there were any.
bool
upstream_fail_cancelled (upstream_t *self, upstream_reply_fn *reply);

//  Retries what is due, and fails records that are lost. Returns the milliseconds until it must be called
//  again; UINT64_MAX: not before the next event.
uint64_t
upstream_turn (upstream_t *self, upstream_reply_fn *reply, uint64_t now);

//  The client has closed this connection. The next turn ends its lock waits.
void
upstream_note_disconnect (upstream_t *self, const redis_connection_t *connection);

//  The users have been reloaded. The next turn ends the lock waits that are no longer permitted.
void
upstream_note_new_users (upstream_t *self);

//  Fails all records as lost. Destroy it afterwards.
void
upstream_end (upstream_t *self, upstream_reply_fn *reply);

//  Number of records without a reply.
uint32_t
upstream_count (const upstream_t *self);

//  Bytes of all batches.
uint64_t
upstream_bytes (const upstream_t *self);

#endif
