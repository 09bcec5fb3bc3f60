//  dispatch: parses a connection's input and calls the handler of each command. Checks the number of
//  arguments and the connection's state: authentication, subscriptions, transactions, pauses.
//  SPDX-License-Identifier: MPL-2.0
#include "dispatch.h"

#include <stdio.h>

#include "redis/topology/cluster_redirect.h"
#include "redis/connection/acl.h"
#include "redis/connection/client_info.h"
#include "redis/connection/connection_impl.h"
#include "redis/blocking/delivery.h"
#include "redis/connection/gateway_impl.h"
#include "redis/tracking/tracking.h"
#include "redis/connection/multi.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/upstream.h"
#include "redis/connection/waves.h"
#include "redis/connection/isolation.h"
#include "redis/topology/sentinel.h"
#include "redis/transactions/transaction.h"
#include "base/text/endpoint.h"
#include "base/mem.h"
#include "router/pubsub/backlog.h"
#include "router/pubsub/subscribers.h"

#define S_SHOWN 128       // Bytes of an argument quoted in an error
#define S_KEEP_ROOM 65536 // An empty buffer larger than this is freed
#define S_SHRINK_MAX 4096 // Up to this size, input is copied to a smaller buffer

static const command_t s_none = { .name = "", .state = COMMAND_ABSENT };

static int
s_shown (bytes_t word)
{
    return (int) (word.size < S_SHOWN ? word.size : S_SHOWN);
}

//  The text must match Redis's exactly: clients parse it.
static void
s_unknown (redis_request_t *request)
{
    buf_t *text = request_scratch (request);
    char part[S_SHOWN + 64]; // Room for the words around a name
    bytes_t name = request_arg (request, 0);
    size_t begin, room;
    int size = snprintf (part, sizeof part,
                         "ERR unknown command '%.*s', with args beginning with: ", s_shown (name),
                         (const char *) name.data);
    buf_add (text, part, (size_t) size);
    begin = text->size;
    for (uint32_t arg = 1; arg < request_count (request) && (room = text->size - begin) < S_SHOWN; arg++) {
        bytes_t word = request_arg (request, arg);
        room = S_SHOWN - room;
        size = snprintf (part, sizeof part, "'%.*s' ", (int) (word.size < room ? word.size : room),
                         (const char *) word.data);
        buf_add (text, part, (size_t) size);
    }
    buf_add (text, "", 1);
    request_fail (request, text->failed ? "ERR unknown command" : (const char *) text->data);
}

static bool
s_is_for_collections (const command_t *command)
{
    switch (command->group) {
        case COMMAND_GROUP_GEO:
        case COMMAND_GROUP_HASH:
        case COMMAND_GROUP_LIST:
        case COMMAND_GROUP_SET:
        case COMMAND_GROUP_SORTED_SET:
        case COMMAND_GROUP_STREAM:
            return true;
        default:
            return false;
    }
}

//  It starts like the error for an unknown command, because clients look for that before they try an older
//  one.
static void
s_unsupported (redis_request_t *request, const command_t *command)
{
    char text[160];
    snprintf (text, sizeof text, "ERR unknown command '%s': zgrid does not support this Redis command",
              command->name);
    request_fail (request, text);
}

//  An unknown subcommand of a container.
static void
s_unknown_sub (redis_request_t *request, const command_t *command)
{
    char text[S_SHOWN + 64];
    bytes_t word = request_arg (request, 1);
    snprintf (text, sizeof text, "ERR unknown subcommand '%.*s'. Try %s HELP.", s_shown (word),
              (const char *) word.data, command->name);
    request_fail (request, text);
}

//  While subscribed, only subscription commands: in RESP2 other replies could not be told from messages.
static void
s_fail_subscribed (redis_request_t *request)
{
    static const char allowed[] =
        "only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
    char text[256], name[COMMAND_NAME_SIZE];
    snprintf (text, sizeof text, "ERR Can't execute '%s': %s",
              command_lower_name (request_command (request), name), allowed);
    request_fail (request, text);
}

static bool
s_writes (const command_t *command)
{
    return command->flags & (COMMAND_WRITE | COMMAND_MAY_WRITE);
}

static bool
s_is_exec (const command_t *command)
{
    return command->id == COMMAND_ID_EXEC;
}

//  True if a pause delays the command; for EXEC, if it delays one of the queued commands.
static bool
s_is_paused (const pause_t *self, const command_t *command, const multi_t *multi)
{
    if (!self->until)
        return false;
    if (self->all || s_writes (command))
        return true;
    for (const queued_t *queued = s_is_exec (command) ? multi->first : NULL; queued; queued = queued->next)
        if (s_writes (queued->command))
            return true;
    return false;
}

//  Commands that will be refused anyway are not delayed by CLIENT PAUSE.
static bool
s_must_pause (const redis_connection_t *self, const command_t *command, uint32_t count)
{
    return command && command_has_handler (command) && command_has_arity (command, count)
           && (self->authenticated || command->flags & COMMAND_NO_AUTH)
           && s_is_paused (&self->gateway->context.pause, command, &self->multi);
}

//  Returns false if the command would add to a subscription backlog that is too large for this client.
//  Unsubscribing never waits: it frees memory, and is limited by what was subscribed.
static bool
s_admit_subscriptions (redis_connection_t *self, const command_t *command, uint32_t count)
{
    gateway_t *gateway = self->gateway;
    bool subscribes = command->flags & COMMAND_PUBSUB ? command->rights & RIGHT_SUBSCRIBE
                                                      : command->id == COMMAND_ID_CLIENT_TRACKING;
    if (!subscribes || !gateway->context.port.backlog)
        return true;
    if (gateway->context.moment.now >= self->churn_until) {
        self->churn_until = gateway->context.moment.now + SUBSCRIBERS_CHURN_MS;
        self->churn = 0;
    }
    uint64_t churn = self->churn + count - 1, limit = backlog_limit (churn);
    if (gateway->context.port.backlog (gateway->context.port.arg) <= limit) {
        self->churn = churn;
        return true;
    }
    gateway->context.stats.subscribers_paused++;
    gateway->resume_backlog = limit > gateway->resume_backlog ? limit : gateway->resume_backlog;
    return false;
}

static bool
s_has_subs (const command_t *command)
{
    const command_t *next = command + 1;
    return next < commands + commands_count && strncmp (next->name, command->name, command->size) == 0
           && next->name[command->size] == '|';
}

//  Queues a command between MULTI and EXEC.
static void
s_queue (redis_request_t *request)
{
    redis_connection_t *connection = request_connection (request);
    multi_limits_t limits = transaction_limits (request_gateway (request), cluster_spans (request));
    const char *why = multi_queue (&connection->multi, request_command (request), request->args,
                                   request_count (request), &limits);
    if (why) {
        request_gateway (request)->context.stats.transactions_refused++;
        connection->multi.broken = true;
        request_fail (request, why);
        return;
    }
    resp_write_status (request_writer (request), "QUEUED");
    request_done (request);
}

//  EXEC with arguments aborts the transaction.
static void
s_fail_exec (redis_request_t *request)
{
    multi_clear (&request_connection (request)->multi);
    request_fail (request,
                  "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command");
}

//  A command that stores nothing may name a value from before limits.value_max was lowered. So may a script,
//  whose own commands are checked.
static bool
s_may_name_oversize (const redis_request_t *request)
{
    return multi_has_keys (request->command) && !(request->command->flags & COMMAND_DENYOOM);
}

//  Checked after reading the whole command, so that the connection stays open and the client gets the reason.
static bool
s_has_long (const redis_request_t *request)
{
    uint64_t most = request->gateway->context.config.value_max;
    for (uint32_t arg = 0; arg < request->count; arg++)
        if (request->args[arg].size > most)
            return !s_may_name_oversize (request);
    return false;
}

//  False: the user may not do that, and an error was sent.
static bool
s_is_allowed (redis_request_t *request)
{
    uint32_t which;
    if (!request->gateway->context.users || !request->command->rights || sentinel_allows_anonymous (request)
        || (request->connection->is_sentinel && request->command->rights == RIGHT_SUBSCRIBE))
        return true;
    acl_verdict_t verdict = acl_check (request->gateway, request->connection->user, request->command,
                                       request->args, request->count, request_map (request), &which);
    if (verdict != ACL_ALLOWED)
        request_refuse (request, verdict);
    return verdict == ACL_ALLOWED;
}

//  Some commands that Redis allows while it loads would need the storage actors or other members.
//  MULTI must succeed, or else the commands after it would run one by one once the member is ready.
static bool
s_needs_cluster (const command_t *command)
{
    return !(command->flags & COMMAND_LOADING) || command->flags & (COMMAND_PUBSUB | COMMAND_NEEDS_CLUSTER);
}

//  Clients recognize LOADING, and retry.
static void
s_fail_waiting (redis_request_t *request)
{
    char text[1024];
    multi_t *multi = &request_connection (request)->multi;
    bool aborts = multi->open && s_is_exec (request->command);
    snprintf (text, sizeof text, "%sLOADING %s", aborts ? "EXECABORT Transaction discarded because of: " : "",
              request_gateway (request)->context.waiting);
    if (aborts)
        multi_clear (multi);
    //  The client would cache the results of later reads, and never get an invalidation for them.
    if (request->command->id == COMMAND_ID_CLIENT_TRACKING)
        request_fail_and_close (request, text);
    else
        request_fail (request, text);
}

//  In sentinel and single mode, each port has only the commands of its counterpart in Redis. Returns false
//  after sending an error.
static bool
s_check_port (redis_request_t *request, const command_t *command)
{
    if (!sentinel_offers (request->connection, command))
        s_unknown (request);
    else if (command->group == COMMAND_GROUP_CLUSTER)
        request_fail (request, "ERR This instance has cluster support disabled");
    else
        return true;
    return false;
}

//  Checks whether the connection may run it. `inner`: command, subcommand or NULL. False: an error was sent.
static bool
s_may (redis_request_t *request, const command_t *command, const command_t *inner)
{
    const redis_connection_t *connection = request_connection (request);
    uint32_t count = request_count (request);
    if (gateway_hides_cluster (request->gateway) && command && !s_check_port (request, command))
        return false;
    if (inner && inner->state == COMMAND_ABSENT && s_is_for_collections (inner))
        s_unsupported (request, inner);
    else if (!command || command->state == COMMAND_ABSENT)
        s_unknown (request);
    else if (inner != command && count == 1)
        request_fail_arity (request);
    else if (!inner || !command_has_handler (inner))
        s_unknown_sub (request, command);
    else if (!command_has_arity (inner, count) && s_is_exec (inner))
        s_fail_exec (request);
    else if (!command_has_arity (inner, count))
        request_fail_arity (request);
    else if (!connection->authenticated && !(inner->flags & COMMAND_NO_AUTH)
             && !sentinel_allows_anonymous (request))
        request_fail (request, "NOAUTH Authentication required.");
    else if (request->gateway->context.waiting && s_needs_cluster (inner))
        s_fail_waiting (request);
    else if (connection->multi.open && inner->flags & COMMAND_NO_MULTI)
        request_fail (request, "ERR Command not allowed inside a transaction");
    else if (connection->protocol == 2 && !(inner->flags & COMMAND_SUBSCRIBED)
             && redis_connection_is_subscribed (connection))
        s_fail_subscribed (request);
    else if (s_has_long (request))
        request_fail_long (request);
    else
        return s_is_allowed (request) && (!request->gateway->context.isolated || isolation_check (request))
               && cluster_check (request);
    return false;
}

//  A transaction must not commit without one of its commands, or without the guard of its WATCH.
static void
s_note_refusal (redis_connection_t *self, const command_t *command, const bytes_t *args, uint32_t count)
{
    self->multi.broken = self->multi.open;
    if (!self->multi.open && count > 1 && command && command->id == COMMAND_ID_WATCH)
        multi_note_failed_watch (&self->multi, args[1]);
    tracker_refused (self);
    command_stats_reject (self->gateway, command);
}

static void
s_cancel (redis_request_t *request, const order_place_t *place)
{
    if (s_is_exec (request->command))
        multi_clear (&request->connection->multi);
    request_fail (request, order_cancellation_error (request->connection, place));
}

//  The command may be waiting only for queued reads, which can be answered right now.
static order_verdict_t
s_decide (redis_connection_t *self, const command_t *command, const bytes_t *args, uint32_t count,
          order_place_t *place)
{
    order_verdict_t verdict;
    if (order_decide_as_before (&self->order, command, args, count, place))
        return ORDER_START;
    while ((verdict = order_decide (self, command, args, count, place)) != ORDER_START
           && self->gateway->reads_count)
        request_flush_reads (self->gateway);
    return verdict;
}

//  Starts a command. Returns RUNNING, or BEHIND or PAUSED if it must wait.
static redis_connection_state_t
s_execute (redis_connection_t *self, const bytes_t *args, uint32_t count)
{
    const command_t *command = command_find (args[0]), *inner = command;
    //  COMMAND is both a command and a container
    if (command && (command->state == COMMAND_CONTAINER || (count > 1 && s_has_subs (command))))
        inner = count > 1 ? command_find_sub (command, args[1]) : NULL;
    bool queues = self->multi.open && !(inner && inner->flags & COMMAND_IN_MULTI);
    if (s_must_pause (self, inner, count))
        return CONNECTION_PAUSED;
    order_place_t place;
    order_verdict_t verdict = queues ? ORDER_START : s_decide (self, inner, args, count, &place);
    if (verdict == ORDER_STALL)
        return CONNECTION_BEHIND;
    if (inner && !s_admit_subscriptions (self, inner, count))
        return CONNECTION_PAUSED;
    redis_request_t *request = request_new (self, args, count);
    if (!request) {
        redis_connection_close (self, CONNECTION_DEAD);
        return CONNECTION_RUNNING;
    }
    self->gateway->context.stats.commands++;
    self->commands++;
    request->command = inner ? inner : command ? command : &s_none;
    self->last_command = request->command;
    self->last_command_at = self->gateway->context.moment.wall;
    request_begin (request);
    if (!s_may (request, command, inner))
        s_note_refusal (self, inner, args, count);
    else if (verdict == ORDER_CANCEL) {
        s_cancel (request, &place);
        s_note_refusal (self, inner, args, count);
    } else {
        if (self->tracker)
            tracker_begin (request, queues);
        if (queues)
            s_queue (request);
        else if (!request_is_done (request)) {
            order_start (request, &place);
            command_stats_execute (request);
        }
    }
    request_release (request);
    return CONNECTION_RUNNING;
}

//  ------------------------------------------------------------------------------------------------
//  Input

//  Closes the connection after malformed input; earlier commands are still answered.
static void
s_end (redis_connection_t *self, resp_step_t step)
{
    gateway_stats_t *stats = &self->gateway->context.stats;
    if (step == RESP_BAD) {
        redis_request_t *request = request_new (self, NULL, 0);
        stats->protocol_errors++;
        if (request) {
            resp_write_error_bytes (request_writer (request), resp_error (self->resp));
            stats->errors++;
            request_done (request);
        }
        redis_connection_close (self, CONNECTION_REFUSED);
        return;
    }
    stats->hostile += step == RESP_HOSTILE;
    redis_connection_close (self, CONNECTION_DEAD);
}

//  Executes buffered commands. Returns IDLE, or BEHIND or PAUSED if a command must wait.
static redis_connection_state_t
s_execute_all (redis_connection_t *self)
{
    size_t used = 0;
    uint32_t count;
    while (self->state < CONNECTION_CLOSING && self->read < self->input.size) {
        if (self->batching.current || redis_connection_is_logging_in (self)
            || redis_connection_is_full (self))
            return CONNECTION_BEHIND;
        bytes_t rest = bytes_of (self->input.data + self->read, self->input.size - self->read);
        resp_step_t step = resp_next (self->resp, rest, &used);
        if (step == RESP_MORE)
            return CONNECTION_IDLE;
        if (step != RESP_COMMAND) {
            s_end (self, step);
            return CONNECTION_IDLE;
        }
        const gateway_config_t *config = &self->gateway->context.config;
        if (!self->first && used < rest.size && config->start_batch && config->start_batch (self))
            continue;
        const bytes_t *args = resp_args (self->resp, &count);
        redis_connection_state_t state = count ? s_execute (self, args, count) : CONNECTION_RUNNING;
        if (state != CONNECTION_RUNNING)
            return state; // The command is parsed again when it can start
        if (count && (args[0].data < rest.data || args[0].data >= rest.data + rest.size))
            request_flush_reads (self->gateway); // The next inline command overwrites the arguments
        self->read += used;
    }
    return CONNECTION_IDLE;
}

//  The input buffer is shared: moves its unprocessed rest into a new buffer.
static void
s_unshare (redis_connection_t *self)
{
    buf_t rest = BUF_INIT;
    buf_add (&rest, self->input.data + self->read, self->input.size - self->read);
    shared_buffer_take (self->shared_input, &self->input);
    shared_buffer_release (&self->shared_input);
    self->input = rest;
    self->read = 0;
    if (!rest.failed)
        return;
    redis_connection_close (self, CONNECTION_DEAD);
}

//  Removes processed input from the buffer. Who has not authenticated keeps none: all of them share a limit.
static void
s_tidy (redis_connection_t *self)
{
    if (self->shared_input)
        s_unshare (self);
    if (self->read == self->input.size) {
        if (self->input.room > S_KEEP_ROOM || !self->authenticated)
            buf_clear (&self->input);
        buf_reset (&self->input);
        self->read = 0;
    } else if (self->read > self->input.size / 2) {
        memmove (self->input.data, self->input.data + self->read, self->input.size - self->read);
        self->input.size -= self->read;
        self->read = 0;
    }
}

void
redis_connection_run (redis_connection_t *self)
{
    self->order.cached_count = 0;
    if (self->state == CONNECTION_PAUSED)
        return;
    redis_connection_set_state (self, CONNECTION_RUNNING);
    command_stats_tick (&self->gateway->command_stats);
    redis_connection_state_t next = s_execute_all (self);
    request_flush_reads (self->gateway); // Their keys point into the input
    s_tidy (self);
    bool ends = self->finished && next == CONNECTION_IDLE;
    if (next == CONNECTION_BEHIND && !self->first) {
        next = CONNECTION_IDLE;
        //  One that waits for output or the grid is resumed when that ends
        if (!redis_connection_is_full (self))
            redis_connection_resume (self);
    }
    redis_connection_set_state (self, next);
    if (ends)
        redis_connection_close (self, CONNECTION_CLOSING);
    if (self->state >= CONNECTION_CLOSING)
        delivery_settle (self);
    redis_connection_count (self);
}

//  Unauthenticated clients share a memory limit. They must therefore not keep a whole read buffer after an
//  empty read, or for a few unprocessed bytes such as the commands that they have pipelined after AUTH.
static void
s_shrink_input (redis_connection_t *self)
{
    if (self->input.size > S_SHRINK_MAX)
        return;
    buf_t small = BUF_INIT;
    buf_add (&small, self->input.data, self->input.size);
    if (small.failed)
        return;
    buf_clear (&self->input);
    self->input = small;
    redis_connection_count (self);
}

void
redis_connection_read (redis_connection_t *self, size_t size)
{
    self->input.size += size;
    self->order.received += size;
    self->gateway->context.stats.bytes_in += size;
    if (size) {
        if (!TAILQ_EMPTY (&self->deliveries))
            delivery_settle (self);
        redis_connection_run (self);
    }
    if (!self->authenticated)
        s_shrink_input (self);
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

redis_connection_t *
redis_connection_new (gateway_t *gateway, const char *address, const char *local, void *owner)
{
    redis_connection_t *self = hash_table_reserve (&gateway->by_id)
                                   ? mem_alloc_zero (1, sizeof (redis_connection_t))
                                   : NULL;
    if (!self)
        return NULL;
    self->gateway = gateway;
    self->owner = owner;
    self->id = self->link.hash = ++gateway->context.group->last_id;
    hash_table_add (&gateway->by_id, &self->link);
    self->began = self->last_command_at = gateway->context.moment.wall;
    self->protocol = 2;
    self->requests_max = (int32_t) gateway->context.config.requests_max;
    TAILQ_INIT (&self->deliveries);
    self->expected = GATEWAY_OUTPUT_PAUSE; // A slow start
    TAILQ_INSERT_TAIL (&gateway->connections, self, list);
    gateway->context.stats.connections++;
    gateway->context.stats.accepted++;
    self->is_sentinel = gateway->context.config.sentinel_mode
                        && endpoint_port (local) != gateway->context.config.server_port;
    redis_connection_forget_user (self);
    self->address = mem_text (address);
    self->local = mem_text (local);
    self->resp = resp_new (&self->limits);
    if (!self->address || !self->local || !self->resp || !redis_connection_select (self, 0))
        redis_connection_destroy (&self);
    else
        redis_connection_forget_cluster (self);
    return self;
}

void
redis_connection_bare (redis_connection_t *self)
{
    const users_t *users = self->gateway->context.users;
    if (!users || users_guest (users) || self->gateway->context.config.accepts_plaintext
        || endpoint_is_near (self->address))
        return;
    resp_write_error ((resp_writer_t) { &self->output, 2 },
                      "DENIED remote clients must use TLS: connect with redis-cli --tls or rediss://, or set "
                      "gateway.plaintext on the server");
    redis_connection_close (self, CONNECTION_REFUSED);
}

void
redis_connection_destroy (redis_connection_t **self_p)
{
    redis_connection_t *self = *self_p;
    if (!self)
        return;
    gateway_t *gateway = self->gateway;
    upstream_note_disconnect (gateway->parts.upstream, self);
    request_orphan_all (self);
    order_clear (&self->order);
    waves_close (&self->waves);
    mem_free (self->batching.current);
    delivery_close (self);
    multi_clear (&self->multi);
    if (self->is_ready)
        LIST_REMOVE (self, ready);
    if (self->is_resuming)
        LIST_REMOVE (self, resuming);
    TAILQ_REMOVE (&gateway->connections, self, list);
    hash_table_remove (&gateway->by_id, &self->link);
    gateway->context.stats.connections--;
    gateway->context.stats.buffered -= self->counted;
    if (gateway->context.port.hold)
        gateway->context.port.hold (gateway->context.port.arg, &self->guest, 0);
    resp_destroy (&self->resp);
    buf_clear (&self->input);
    buf_clear (&self->output);
    buf_clear (&self->pushes);
    buf_clear (&self->map);
    subscriber_destroy (&self->subscriber);
    tracker_destroy (&self->tracker);
    redirect_close (&self->redirect);
    client_info_clear (&self->info);
    mem_free (self->address);
    mem_free (self->local);
    mem_free (self);
    *self_p = NULL;
}
