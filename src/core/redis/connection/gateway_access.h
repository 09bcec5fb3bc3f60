//  gateway_access: what handlers and modules may do with a gateway's private state. Plain reads and writes
//  of keys call none of these functions, so they need not be inline like those of gateway_context.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_ACCESS_H_INCLUDED
#define GATEWAY_ACCESS_H_INCLUDED

#include "base/lazy_free.h"
#include "command_stats.h"
#include "redis/node/gateway_context.h"
#include "redis/node/info_counters.h"
#include "redis/protocol/script_text.h"
#include "redis_request.h"

//  ------------------------------------------------------------------------------------------------
//  Connections

//  Finds a connection by its ID. Returns NULL if there is none.
redis_connection_t *
gateway_connection (const gateway_t *self, uint64_t id);
//  Returns the oldest connection, or NULL. GATEWAY_EACH_CONNECTION (connection_impl.h) visits them all.
redis_connection_t *
gateway_first_connection (const gateway_t *self);

//  ------------------------------------------------------------------------------------------------
//  Requests that continue later

//  Continues a request before the turn ends, after those that are deferred already.
void
gateway_defer (gateway_t *self, deferred_t *deferred);
//  The same, but ahead of them.
void
gateway_defer_first (gateway_t *self, deferred_t *deferred);
//  Continues a request after a few milliseconds. It is for those that wait for another thread.
void
gateway_postpone (gateway_t *self, deferred_t *deferred);
//  Continues the oldest postponed request, if there is one, before the turn ends.
void
gateway_wake_postponed (gateway_t *self);

//  ------------------------------------------------------------------------------------------------
//  Objects that all connections share

//  The subscriptions of all connections except those to the Sentinel port.
subscriptions_t *
gateway_subscriptions (const gateway_t *self);
//  The script cache.
script_texts_t *
gateway_texts (gateway_t *self);
//  The calls and times of each command, and the slow log.
command_stats_t *
gateway_command_stats (gateway_t *self);
//  A buffer for encoding one QUERY or UPDATE.
buf_t *
gateway_words (gateway_t *self);
//  The queues in which optimistic commands on the same keys take turns.
hash_table_t *
gateway_key_queues (gateway_t *self);
//  Memory that is freed a little in each turn.
lazy_queue_t *
gateway_garbage (gateway_t *self);

//  ------------------------------------------------------------------------------------------------
//  Batches and sandboxes

//  Makes gateway_may_span return false for that many milliseconds.
void
gateway_suspend_spanning (gateway_t *self, uint64_t duration);
//  Returns a new seed for the random numbers of a batch's scripts.
uint32_t
gateway_next_batch_seed (gateway_t *self);
//  Sets the format of a sandbox's gateway, which has no view.
void
gateway_prepare_sandbox (gateway_t *self, view_format_t format);
//  Sets the time and the format of an executor's gateway, which takes no turns.
void
gateway_prepare_executor (gateway_t *self, timestamps_t moment, view_format_t format);

//  ------------------------------------------------------------------------------------------------
//  INFO and CONFIG

//  Counts an error reply, in total and by its first word.
void
gateway_count_error (gateway_t *self, const char *text);
//  The error replies so far, by their first word.
const info_errors_t *
gateway_error_codes (const gateway_t *self);
//  The older of the two samples (gateway_sample), from which INFO computes rates.
const info_sample_t *
gateway_older_sample (const gateway_t *self);
//  True if INFO may look for keys in unused databases again.
bool
gateway_is_probe_due (const gateway_t *self);
//  Makes the next such look due after that many milliseconds.
void
gateway_schedule_probe (gateway_t *self, uint64_t delay);
//  Returns the value that CONFIG SET has stored for the setting at that position, or NULL.
const char *
gateway_tuned_value (const gateway_t *self, size_t place);
//  Stores a copy of such a value. `count` is the number of settings. Returns false if out of memory.
bool
gateway_tune (gateway_t *self, size_t place, uint32_t count, bytes_t value);

#endif
