//  batch_impl: a gateway's state for one batch (redis_batch.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef BATCH_IMPL_H_INCLUDED
#define BATCH_IMPL_H_INCLUDED

#include "redis/scripting/batch_format.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/request_impl.h"

typedef struct {
    const command_t *command;
    uint32_t end; // Offset in the batch
    uint8_t kind; // A batch_kind_t
    bool is_queued, has_failed;
} batch_item_t;

typedef struct {
    uint32_t count;
    uint32_t key_offset, key_size; // The first key, which routes the RUN
    uint32_t slot, partition;      // Those of that key
    uint32_t flags;                // For batch_request_t
    uint32_t scripts, transactions;
    uint32_t rounds; // When merging: the round trips that its commands would take one by one
    bool is_merged;
    bool needs_sandbox; // When merging: records alone cannot express it
    bool spans; // Its declared keys are in several partitions
    bool reads, writes;
    bool publishes; // It has a PUBLISH, or a script that could call one
    bool has_waits; // Sent one by one, some of its commands would wait for the replies to others
} batch_plan_t;

typedef struct redis_batch {
    batch_plan_t plan;
    uint64_t began; // Nanoseconds
    bool is_replanned;     // Its commands may form another batch at once
    bool was_executed;
    batch_result_t result; // Its count is 0 until the RUN has succeeded
    batch_item_t items[];
} redis_batch_t;

//  Returns the connection's unprocessed input, which begins with the batch.
static inline bytes_t
batch_input (const redis_connection_t *connection)
{
    return bytes_after (buf_bytes (&connection->input), connection->read);
}

//  Returns the offset of that input in the connection's stream.
static inline uint64_t
batch_offset (const redis_connection_t *connection)
{
    return connection->order.received - batch_input (connection).size;
}

//  batch_plan.c: chooses the commands. Returns NULL if no batch is worthwhile. The caller frees the result.
redis_batch_t *
batch_plan (redis_connection_t *connection);

//  batch_reply.c: answers and counts the commands that have an outcome, and frees the batch.
void
redis_batch_finish (redis_request_t *request);

#endif
