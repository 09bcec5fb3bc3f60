//  command_order: decides when each command of a connection may start (doc/consistency.md).
//
//  Commands in the same *lane* may overlap, because the layers below keep their order. In a cluster, a lane
//  is a partition. A command in another lane *stalls* in the input buffer until the earlier ones are
//  answered, and can then share a commit with those behind it (batching/redis_batch.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMAND_ORDER_H_INCLUDED
#define COMMAND_ORDER_H_INCLUDED

#include "redis_request.h"

#define ORDER_CANCELLED "TIMEOUT The command was not executed because an earlier one timed out; retry it"
#define ORDER_LARGE_WRITE 2048 // A smaller write always does its own evictions
#define ORDER_EXTENTS 1024

//  The length that a string has reached through a recent SETRANGE, SETBIT or BITFIELD.
typedef struct {
    uint64_t hash, length, until;
} order_extent_t;

typedef enum {
    ORDER_NONE,    // It uses no data
    ORDER_PLAIN,   // Waits as its scope requires
    ORDER_MESSAGE, // Waits for all other kinds
    ORDER_BARRIER, // Waits for everything, and everything waits for it
    ORDER_KINDS
} order_kind_t;

//  Which of a connection's commands keep their order.
typedef enum {
    ORDER_PER_KEY,  // With gateway.order=per-key, and in AP maps
    ORDER_PER_SLOT, // For cluster clients, which divide a pipeline among the members anyway
    ORDER_TOTAL
} order_scope_t;

//  A request's place in the order. It is all zero for one that nothing waits for.
typedef struct {
    uint32_t lane;           // 0 if it uses several lanes, or unknown ones
    uint16_t only_partition; // For a script that can touch just one partition, its number plus 1
    uint8_t kind;            // An order_kind_t, until the request is done
    uint8_t scope;           // The order_scope_t that the layers below must keep
    bool is_atomic : 1;      // Its keys must be used in one step
    bool is_chained : 1;     // A script that was prepared early, and starts when it is the oldest command
    bool runs_in_place : 1;  // A script that will be sent to its primary
    bool is_cancelled : 1;   // An earlier command has failed, so it must not start any more
    bool is_refused : 1;     // That was a refusal, not a timeout
    bool has_sent_read : 1;
} order_place_t;

//  The state of a connection, which starts as all zero.
typedef struct {
    uint32_t kinds;                // A bit for each kind that has unfinished requests
    uint32_t counts[ORDER_KINDS];  // The number of those requests
    uint32_t lane;                 // The lane that all unfinished plain requests share, or 0
    uint32_t sent_reads;           // Unfinished requests that have has_sent_read
    uint64_t read_slots;           // A bit for each slot of the sent reads, modulo 64
    uint64_t received, cancel_end; // Offsets in the input stream. Commands before cancel_end are cancelled
    uint64_t refusal_end;          // Those before this offset are, if they may add data
    char *refusal;                 // Their error
    //  The last decision, if it did not depend on the arguments. It lasts until the connection stops running.
    const command_t *cached_command;
    uint32_t cached_count;
    order_place_t cached_place;
} command_order_t;

typedef enum { ORDER_START, ORDER_STALL, ORDER_CANCEL } order_verdict_t;

//  Decides about the connection's next command, which is NULL if it is unknown, and fills in its place.
order_verdict_t
order_decide (redis_connection_t *connection, const command_t *command, const bytes_t *args, uint32_t count,
             order_place_t *place);
//  A shortcut for pipelines that repeat a plain command. Returns true if the verdict is ORDER_START.
static inline bool
order_decide_as_before (const command_order_t *self, const command_t *command, const bytes_t *args,
                        uint32_t count, order_place_t *place)
{
    *place = self->cached_place;
    return count == self->cached_count && command == self->cached_command && self->kinds == 1U << ORDER_PLAIN
           && args[count - 1].size < ORDER_LARGE_WRITE;
}

//  Registers the request for an admitted command, just before its handler is called.
void
order_start (redis_request_t *request, const order_place_t *place);
//  Frees the memory of a connection that is being destroyed.
void
order_clear (command_order_t *self);

//  Called when a request's reply is complete.
static inline void
order_finish (command_order_t *self, order_place_t *place)
{
    if (place->kind == ORDER_NONE)
        return;
    if (--self->counts[place->kind] == 0)
        self->kinds &= ~(1U << place->kind);
    self->sent_reads -= place->has_sent_read;
    place->kind = ORDER_NONE;
}

//  Called before a request fails with TIMEOUT or MAYBE, or ends its connection. Cancels the later commands
//  that have been received but have not started.
void
order_note_timeout (redis_request_t *request);
//  Called before a request fails with CLUSTERDOWN, NOREPLICAS or MISCONF. Cancels only those of the same
//  commands that wait for it and may add data, so that clients can still read, delete and release locks.
void
order_note_refusal (redis_request_t *request, const char *error);
//  Called when the gateway has a new view.
void
order_note_view (gateway_t *gateway);
//  Returns the error for a command that was cancelled at this place.
const char *
order_cancellation_error (const redis_connection_t *connection, const order_place_t *place);

//  Returns the scope of the connection's commands on its selected database.
order_scope_t
order_scope (const redis_connection_t *connection);
//  True if its commands on several keys, such as MSET, are transactions.
bool
order_is_atomic (const redis_connection_t *connection);

//  True if the view shows that a request for this partition would be delayed or refused.
bool
order_expects_fault (const redis_connection_t *connection, uint32_t partition, bool writes);

//  Makes all later commands wait for a request that has started, because it may be delayed.
void
order_make_barrier (redis_request_t *request);

//  A batch is a run of commands that travels as one request. It must be made a barrier.
bool
order_may_start_batch (const redis_connection_t *connection);

//  Lets the next script be prepared while this one is unfinished. Returns true if this one may overtake the
//  earlier ones. Otherwise it must wait until it is the oldest command.
bool
order_chain (redis_request_t *script);

//  A read from this node's memory must not overtake one that was sent through the router.
void
order_note_sent_read (redis_request_t *request, bytes_t key);
//  Returns the last argument of order_may_read_locally. Call it before reading.
uint64_t
order_unreadable_actors (const gateway_t *gateway);
bool
order_may_read_locally (const redis_connection_t *connection, bytes_t key, uint64_t unreadable_actors);

#endif
