//  command_order: decides when each command of a connection may start (doc/consistency.md).
//
//  Commands in the same *lane* may overlap, because the layers below keep their order. A lane is normally a
//  key. Where the order is *total*, it is a partition, or a whole standalone node. Across lanes, a command
//  waits for the replies to earlier ones as its kind requires. It either *stalls* in the input buffer, or is
//  *held* with a copy of its arguments, so that later commands can pass it.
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

//  A request's place in the order. It is all zero for one that nothing waits for.
typedef struct {
    uint64_t lane;           // 0 if it uses several lanes, or unknown ones
    uint32_t series; // Consecutive deletes share this number
    uint16_t only_partition; // For a script that can touch just one partition, its number plus 1
    uint8_t kind;            // An order_kind_t, until the request is done
    bool is_total : 1;       // The layers below must keep its order relative to other keys
    bool is_atomic : 1;      // Its keys must be used in one step
    bool is_held : 1;
    bool is_chained : 1;   // A script that was prepared early, and starts when it is the oldest command
    bool runs_in_place : 1; // A script that will be sent to its primary
    bool is_cancelled : 1; // An earlier command has failed, so it must not start any more
    bool is_refused : 1;   // That was a refusal, not a timeout
    bool has_short_reply : 1;
    bool has_sent_read : 1;
} order_place_t;

//  The state of a connection, which starts as all zero.
typedef struct {
    uint32_t kinds;                // A bit for each kind that has unfinished requests
    uint32_t counts[ORDER_KINDS];  // The number of those requests
    uint64_t lanes[ORDER_KINDS];   // The lane that all of them share, or 0
    uint32_t series[ORDER_KINDS]; // The series of the oldest
    uint32_t held;                 // Requests
    uint32_t short_replies;        // Unfinished requests that have has_short_reply
    uint32_t sent_reads;           // The same for has_sent_read
    bool has_changed;              // A request has finished since the held ones were last examined
    uint64_t held_bytes;           // Their arguments
    uint64_t *held_keys;           // A Bloom filter, which exists only while requests are held
    uint64_t read_slots;           // A bit for each slot of the sent reads, modulo 64
    uint64_t received, cancel_end; // Offsets in the input stream. Commands before cancel_end are cancelled
    uint64_t refusal_end;          // Those before this offset are, if they announce data
    uint32_t refused_kinds;        // A bit for the kind of each refused command before them
    char *refusal;                 // Their error
    //  The last decision, if it did not depend on the arguments. It lasts until the connection stops running.
    const command_t *cached_command;
    uint32_t cached_count;
    order_place_t cached_place;
} command_order_t;

typedef enum { ORDER_START, ORDER_HOLD, ORDER_STALL, ORDER_CANCEL } order_verdict_t;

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
//  The same after ORDER_HOLD and request_keep.
void
order_hold (redis_request_t *request, const order_place_t *place);
//  Passes on the held commands that no longer have to wait, or that were cancelled.
void
order_release (redis_connection_t *connection, command_fn *resume);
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
    self->short_replies -= place->has_short_reply;
    self->sent_reads -= place->has_sent_read;
    self->has_changed = true;
    place->kind = ORDER_NONE;
}

//  Called before a request fails with TIMEOUT or MAYBE, or ends its connection. Cancels the later commands
//  that have been received but have not started.
void
order_note_timeout (redis_request_t *request);
//  Called before a request fails with CLUSTERDOWN, NOREPLICAS or MISCONF. Cancels only those of the same
//  commands that wait for it and may announce its data (announcing.h).
void
order_note_refusal (redis_request_t *request, const char *error);
//  Called when the gateway has a new view, which may show that some writes will be refused.
void
order_note_view (gateway_t *gateway);
//  Returns the error for a command that was cancelled at this place.
const char *
order_cancellation_error (const redis_connection_t *connection, const order_place_t *place);

//  True if all of the connection's commands must take effect in the order in which they were sent.
bool
order_is_total (const redis_connection_t *connection);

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
