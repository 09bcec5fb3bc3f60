//  request_impl: the state and life cycle of a request, for the code that runs commands. Most handlers need
//  only redis_request.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REQUEST_IMPL_H_INCLUDED
#define REQUEST_IMPL_H_INCLUDED

#include "base/prefetch.h"
#include "command_stats.h"
#include "command_order.h"
#include "redis_request.h"

#define GATEWAY_MARK_WRITES (UINT64_C (1) << 63) // In a mark: the record writes

//  A handler may complete the reply before it returns, or later, when the grid has answered:
//
//      NEW --> RUNNING --> WAITING ---> DONE
//                 |                      ^
//                 +-----> ANSWERED ------+
typedef enum {
    REQUEST_UNSTARTED, // Its handler was not called
    REQUEST_RUNNING,   // Its handler is running
    REQUEST_WAITING,   // The handler has returned, the reply is not complete
    REQUEST_ANSWERED,  // The reply is complete, the handler is still running
    REQUEST_DONE       // Both have ended
} redis_request_state_t;

//  One command. The reply of the oldest command of a connection goes directly into the output buffer.
struct request {
    redis_request_t *next; // The next command of the connection; or the next spare
    gateway_t *gateway;
    redis_connection_t *connection; // NULL: the connection is closed
    const command_t *command;
    const bytes_t *args;
    uint32_t count;
    uint32_t pending; // Requests to the grid without a reply
    uint32_t writes;  // Those of them that write
    int32_t weight;   // See request_set_weight
    redis_request_state_t state;
    bool in_multi;           // A command within EXEC
    bool mute;               // CLIENT REPLY OFF or SKIP: the reply is discarded
    bool system;      // Of the gateway itself: it has no connection, and its replies are passed on always
    uint8_t refusal;  // The refusal_t of its error; valid only with timing.has_failed
    uint32_t lane;    // With `system`: the router keeps the order only within a lane, like a connection
    order_place_t order;
    uint64_t tracked; // See tracker_begin; 0: nothing has to be done afterwards
    buf_t reply;      // What was written before it became the oldest command
    buf_t scratch;
    buf_t kept; // Copy of the arguments, after request_keep
    bytes_t *kept_args;
    struct deferred *on_first;                 // Continues it once it is the oldest command; may be NULL
    void *memory;                              // See request_state
    struct batch_sender *sender;               // Valid while its commands are at their primary
    void (*forget) (redis_request_t *request); // Called when the request ends; NULL: nothing to do
    command_fn *on_confirmed;                  // Completes it after subscriber_wait; NULL: request_done
    redis_reply_fn *on_orphan_reply;           // Gets replies once its connection has closed; may be NULL
    command_timing_t timing;
};

//  With deep pipelines, the requests in flight do not fit into the processor's cache. This loads the first
//  `size` bytes of one. It accepts NULL.
PREFETCH_INLINE void
request_prefetch (const redis_request_t *request, size_t size)
{
    for (size_t at = 0; request && at < size; at += 64)
        __builtin_prefetch ((const uint8_t *) request + at, 1);
    if (request)
        __builtin_prefetch ((const uint8_t *) request + size - 1, 1);
}

//  Loads the beginning of a request's reply, which is a separate allocation. It accepts NULL.
PREFETCH_INLINE void
request_prefetch_reply (const redis_request_t *request)
{
    if (!request)
        return;
    __builtin_prefetch (request->reply.data, 1);
    __builtin_prefetch ((const void *) ((uintptr_t) request->reply.data + 64), 1);
}

redis_request_t *
request_new (redis_connection_t *connection, const bytes_t *args, uint32_t count);
//  A command within EXEC: it is not in the connection's list, and its output stays in `reply`. args must live
//  as long as the request.
redis_request_t *
request_new_inner (redis_connection_t *connection, const command_t *command, const bytes_t *args,
                   uint32_t count);
//  Releases the request on behalf of its connection, or of EXEC.
void
request_leave (redis_request_t *request);
//  To be called before and after its handler runs. The latter may free the request.
void
request_begin (redis_request_t *request);
void
request_release (redis_request_t *request);
//  Runs `deferred` at the end of the turn in which the request becomes the oldest of its connection.
void
request_continue_when_first (redis_request_t *request, struct deferred *deferred);
//  Detaches all requests from a connection that is being closed.
void
request_orphan_all (redis_connection_t *connection);
void
request_free_spares (gateway_t *gateway);
//  Executes the queued reads.
void
request_flush_reads (gateway_t *gateway);
//  Sends an error and then closes the connection, without executing any later command.
void
request_fail_and_close (redis_request_t *request, const char *text);
//  Is an upstream_reply_fn.
void
request_reply (redis_request_t *request, redis_reply_fn *then, const reply_t *reply, uint64_t mark);

#endif
