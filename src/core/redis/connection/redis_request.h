//  redis_request: one command in progress, as seen by command handlers (cmd_*.c). A handler replies at once,
//  or sends requests to the grid and replies when these are answered. Each command gets exactly one reply,
//  written through request_writer, and then request_done.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REDIS_REQUEST_H_INCLUDED
#define REDIS_REQUEST_H_INCLUDED

#include <sys/queue.h>
#include <zgrid_error.h>

#include "redis/protocol/command.h"
#include "redis/protocol/resp_writer.h"
#include "redis_connection.h"
#include "protocol/refusal.h"

//  The arguments; args[0] is the command's name. Valid until the handler returns, or after request_keep until
//  the request is done.
uint32_t
request_count (const redis_request_t *request);
bytes_t
request_arg (const redis_request_t *request, uint32_t index);
//  False: out of memory; an error was sent and the request is done.
bool
request_keep (redis_request_t *request);

const command_t *
request_command (const redis_request_t *request);
redis_connection_t *
request_connection (const redis_request_t *request);
gateway_t *
request_gateway (const redis_request_t *request);
//  The map of the connection's selected database.
bytes_t
request_map (const redis_request_t *request);
//  The options that the connection's modes, such as CLIENT NO-TOUCH, add to a record. request_send adds them
//  itself, but not to the records inside a transaction.
option_set_t
request_default_options (const redis_request_t *request, op_t op);
timestamps_t
request_moment (const redis_request_t *request);

//  Writer for the reply.
resp_writer_t
request_writer (redis_request_t *request);
//  The reply is complete.
void
request_done (redis_request_t *request);
//  These reply and complete the request: OK, an integer, and the text in request_scratch.
void
request_ok (redis_request_t *request);
void
request_int (redis_request_t *request, int64_t number);
void
request_text (redis_request_t *request);
//  Sends an error and completes the request. The following ones send common errors.
//  They return false, so that a parser can fail and return in one statement.
bool
request_fail (redis_request_t *request, const char *text);
bool
request_fail_syntax (redis_request_t *request); // ERR syntax error
bool
request_fail_integer (redis_request_t *request); // ERR value is not an integer or out of range
void
//  ERR string exceeds maximum allowed size, with the setting that limits it
request_fail_long (redis_request_t *request);
//  Fails with the Redis error for a reason whose text does not vary. Returns false.
bool
request_fail_for (redis_request_t *request, refusal_t reason);
//  Like request_fail, for an error that has a reason.
bool
request_fail_with (redis_request_t *request, refusal_t reason, const char *text);
//  True if the command has failed because of limits.value_max.
bool
request_exceeds_value_max (const redis_request_t *request);
void
request_fail_arity (redis_request_t *request); // ERR wrong number of arguments for 'get' command
#define REDIS_CLUSTERDOWN "CLUSTERDOWN Hash slot not served"
//  Fails with CLUSTERDOWN, NOREPLICAS or MISCONF, which also stops the later commands that may add data.
//  Returns false.
bool
request_fail_unavailable (redis_request_t *request, const char *error);
//  Maps the grid's status to a Redis error (WRONGTYPE, OOM, CLUSTERDOWN…), by one table.
void
request_fail_status (redis_request_t *request, const reply_t *reply);
//  For a command that will fail, but has to wait for more replies first. If this reply is a timeout, it
//  cancels the later commands at once and returns true.
bool
request_cancel_after_timeout (redis_request_t *request, const reply_t *reply);
//  True if an operation on strings has found a collection. The reply's value is then its type.
static inline bool
reply_found_collection (const reply_t *reply)
{
    return reply->status == ZGRID_WRONGTYPE && reply->value.kind == VALUE_BYTES;
}
//  Counts the reply to a read as a hit or a miss, for INFO.
void
request_count_lookup (redis_request_t *request, const reply_t *reply);
//  A redis_reply_fn: answers with the grid's integer, or its error.
void
request_reply_int (redis_request_t *request, const reply_t *reply, uint64_t mark);

//  Replies with a heading for the command, the given lines, and the lines about HELP itself.
void
request_help (redis_request_t *request, const char *command, const char *const *lines, size_t count);
//  Replies with an error that quotes an argument, truncated if it is long.
bool
request_fail_word (redis_request_t *request, const char *before, bytes_t word, const char *behind);
//  Replies with the error for a wrong number of arguments of a subcommand.
void
request_fail_sub (redis_request_t *request, const char *command);

//  ------------------------------------------------------------------------------------------------
//  Requests to the grid

typedef struct grid_request {
    op_t op;
    bytes_t map, key;
    bool has_key;
    value_t value;
    const options_t *options; // NULL: none
} grid_request_t;

//  Called with the reply; mark is the one given to request_send. BUSY and TRYAGAIN are retried and never
//  arrive here. A command within EXEC must not call request_send from here (request_in_multi).
typedef void (redis_reply_fn) (redis_request_t *request, const reply_t *reply, uint64_t mark);

//  A request that continues before the gateway's turn ends. It counts as pending until then.
typedef struct deferred {
    TAILQ_ENTRY (deferred) list;
    redis_request_t *request;
    redis_reply_fn *then;
} deferred_t;

//  Sends a request; `then` is called once. False: out of memory; an error was sent and the request is done.
bool
request_send (redis_request_t *request, const grid_request_t *record, redis_reply_fn *then, uint64_t mark);

//  The same without checking the user's permissions, for a request that the server needs for its own
//  purposes.
bool
request_send_as_server (redis_request_t *request, const grid_request_t *record, redis_reply_fn *then,
                        uint64_t mark);

//  The same as request_send for an operation on the key args[1] in the selected database.
static inline void
request_send_key (redis_request_t *request, op_t op, value_t value, const options_t *options,
                  redis_reply_fn *then)
{
    grid_request_t record = { op, request_map (request), request_arg (request, 1), true, value, options };
    request_send (request, &record, then, 0);
}

//  Reads an entry, directly from memory if possible and if this connection has no write in flight, otherwise
//  through the grid. `then` is called once with a reply of GET, before this returns or later.
bool
request_read (redis_request_t *request, bytes_t key, redis_reply_fn *then, uint64_t mark);

//  Reads keys from this node's memory as they were at one moment, and calls `then` with the index of each.
//  Returns false, having done nothing, if that is not possible now.
bool
request_read_snapshot (redis_request_t *request, const bytes_t *keys, uint32_t count, redis_reply_fn *then);

//  True: answered; write and send nothing more for it.
bool
request_is_done (const redis_request_t *request);

//  Number of requests to the grid without a reply.
uint32_t
request_pending (const redis_request_t *request);

//  Makes the request count for this many more commands toward gateway.pipeline, until it has been answered.
void
request_set_weight (redis_request_t *request, uint32_t weight);

//  True for a command within EXEC; its first requests are then executed atomically with the others'.
bool
request_in_multi (const redis_request_t *request);

//  A value as Redis has it: integers are texts, written into `room`. Nil: empty.
bytes_t
request_value (const value_t *value, char room[24]);

//  Zeroed memory owned by the request; later calls return the same. NULL: out of memory; an error was sent
//  and the request is done.
void *
request_state (redis_request_t *request, size_t size);
//  A buffer owned by the request.
buf_t *
request_scratch (redis_request_t *request);

//  ------------------------------------------------------------------------------------------------
//  What a handler may know about its connection and gateway (request_context.c)

//  All arguments, which are valid for as long as those of request_arg.
const bytes_t *
request_args (const redis_request_t *request);
const gateway_config_t *
request_config (const redis_request_t *request);
//  Returns NULL in a sandbox, and until the node has a view.
const view_t *
request_view (const redis_request_t *request);
//  The number of the connection's selected database.
uint32_t
request_database (const redis_request_t *request);
//  Writes the name of a database's map into `name`. Returns false if out of memory.
bool
request_map_of (const redis_request_t *request, uint32_t database, buf_t *name);
//  Returns the default TTL of a database's map, or 0 if it has none.
uint64_t
request_default_ttl (const redis_request_t *request, uint32_t database);
//  True if this string still counts as a hash (data/collections/unswept_hash.h).
bool
request_is_unswept_hash (const redis_request_t *request, bytes_t value);

//  Adds the option that makes a record's events name this cause (log_entry.h).
static inline options_t
request_with_cause (options_t options, unsigned cause)
{
    options.given |= OPT_cause;
    options.cause = cause;
    return options;
}

//  True if a command that normally sends a record for each key must use all its keys in one step.
bool
request_is_atomic (const redis_request_t *request);
//  True if no later command of the connection has started, so that further records keep their place in the
//  order. Later commands then wait for this one.
bool
request_may_send_more (redis_request_t *request);
//  True while the member has no quorum (isolation.h).
bool
request_is_isolated (const redis_request_t *request);
//  The state that all gateways of the node share.
gateway_group_t *
request_group (const redis_request_t *request);
//  Returns 64 random bits.
uint64_t
request_random (const redis_request_t *request);
//  The seed for hash tables whose keys a client chooses.
const hash_secret_t *
request_secret (const redis_request_t *request);
//  A buffer for encoding one QUERY or UPDATE. All requests share it, and it outlives them.
buf_t *
request_words (const redis_request_t *request);
#define REQUEST_WORDS_KEEP (1u << 20) // Its size between commands
//  True if the command runs on copies of its keys (scripting/rehearsal.h).
bool
request_in_sandbox (const redis_request_t *request);
//  True if the command runs at the primary itself (scripting/executor.h). That counts as a sandbox without
//  copies, in which request_send calls its callback before it returns.
bool
request_is_in_place (const redis_request_t *request);
//  Only there: like request_call, for a collection_command_id_t that does not work on strings.
bool
request_call_collection (const redis_request_t *request, unsigned command, bytes_t key, const bytes_t *args,
                         uint32_t count, reply_t *reply);
//  Executes a record immediately, which only a sandbox can do. Returns false if out of memory.
bool
request_call (const redis_request_t *request, const grid_request_t *record, reply_t *reply);
//  Copies a key that is not among the command's arguments into the sandbox. If it has to be fetched first, it
//  appears to be missing, and the command is repeated later. Returns false if the command must give up.
bool
request_load_key (const redis_request_t *request, bytes_t key);
//  Counts work against the sandbox's budget (pages_source_t). If that is used up, it ends the request and
//  returns false, and the command is repeated on the thread for long scripts.
bool
request_spend (redis_request_t *request, int64_t work);
//  See the members of gateway_port_t that have these names.
bool
request_record_only (const redis_request_t *request, const grid_request_t *record, uint64_t cost);
void
request_release_copies (const redis_request_t *request, const bytes_t *key);
bool
request_will_run_again (const redis_request_t *request);
struct read_set *
request_own_keys (const redis_request_t *request);
const buf_t *
request_leased_jobs (const redis_request_t *request, bytes_t queue);

#endif
