//  commits: see commits.h.
//  SPDX-License-Identifier: MPL-2.0
#include "commits.h"

#include <zgrid_error.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "connection_impl.h"
#include "protocol/feature.h"
#include "redis/node/gateway_context.h"
#include "request_impl.h"
#include "route.h"
#include "upstream.h"

_Static_assert(GATEWAY_GROUP_MAX <= COMMITTER_GATEWAYS_MAX, "each gateway has a committer");

//  An argument of a few bytes can put whole nodes into the log, so joined records stay this many times below
//  limits.value_max.
#define S_JOIN_MARGIN 1024
#define S_RENEW_MS (INTENT_PATIENCE_MS / 3)

//  A command that waits for the outcome of its transaction.
typedef struct caller {
    SLIST_ENTRY (caller) list;
    redis_request_t *request;
    redis_reply_fn *then;
    uint64_t mark;
    buf_t reply;         // If it was executed directly
    uint32_t brief_puts; // Its records, if the outcome will have no replies to them
} caller_t;

struct commits {
    const gateway_config_t *config;
    const gateway_port_t *functions;
    upstream_t *upstream;
    upstream_reply_fn *reply;
    redis_request_t asker; // Receives the replies for the committer
    committer_t *committer;
    const view_t *view;
    bool is_standalone;
    SLIST_HEAD (, caller) executed; // Executed directly, not answered yet
    LIST_HEAD (, commits_claim) claims;
    uint64_t now;
    buf_t value;
};

//  ------------------------------------------------------------------------------------------------
//  Requests

static bool
s_send (commits_t *self, redis_request_t *receiver, const commit_ask_t *ask, redis_reply_fn *then,
        uint64_t mark)
{
    grid_request_t record = {
        ask->op, intent_map (), ask->key, ask->key.size != 0, ask->value, ask->options
    };
    if (!self->upstream)
        return false;
    //  In a cluster, requests that wait for a transaction's keys stay in the router and can fill the window.
    //  The steps that unlock those keys must not queue behind them.
    if (self->view && self->view->members_count > 1)
        return upstream_add_priority (self->upstream, receiver, &record, then, mark, self->now);
    return upstream_add (self->upstream, receiver, &record, NULL, then, mark, self->now);
}

static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t tag)
{
    commits_t *self = request->memory;
    committer_reply (self->committer, tag, reply, self->now);
}

static bool
s_ask (void *arg, const commit_ask_t *ask, uint64_t tag)
{
    commits_t *self = arg;
    return s_send (self, &self->asker, ask, s_replied, tag);
}

static bool
s_is_claimed (void *arg, const intent_name_t *name)
{
    const commits_t *self = arg;
    for (const commits_claim_t *claim = LIST_FIRST (&self->claims); claim; claim = LIST_NEXT (claim, list))
        if (claim->name.serial == name->serial)
            return true;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

static reply_t
s_replies_to_puts (caller_t *caller)
{
    buf_reset (&caller->reply);
    wire_add_array (&caller->reply, caller->brief_puts);
    for (uint32_t at = 1; at <= caller->brief_puts; at++)
        wire_reply (&caller->reply, at, ZGRID_OK, value_nil (), 0, NULL);
    return (reply_t) { .status = caller->reply.failed ? ZGRID_MAYBE : ZGRID_OK,
                       .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&caller->reply) } };
}

static void
s_answer (void *arg, committer_caller_t waiting, const reply_t *outcome)
{
    const commits_t *self = arg;
    caller_t *caller = waiting.pointer;
    reply_t completed;
    if (caller->brief_puts && outcome->status == ZGRID_OK) {
        completed = s_replies_to_puts (caller);
        outcome = &completed;
    }
    self->reply (caller->request, caller->then, outcome, caller->mark | GATEWAY_MARK_WRITES);
    buf_clear (&caller->reply);
    mem_free (caller);
}

static reply_t
s_executed_reply (const caller_t *caller)
{
    mp_reader_t reader;
    reply_t reply = { .status = ZGRID_MAYBE };
    if (!caller->reply.failed && wire_open (buf_bytes (&caller->reply), &reader))
        (void) wire_next_reply (&reader, &reply);
    return reply;
}

//  This may make a busy storage actor wake the router later, so commits in one partition do not call it.
static unsigned
s_node_obstacles (const commits_t *self)
{
    const gateway_port_t *port = self->functions;
    if (!port->exec)
        return OBSTACLE_NO_BORROWING;
    //  With one router, the actors' queues are all that orders the pipelines of other connections.
    bool has_queued_requests = self->config->routers < 2 && port->busy_actors
                               && port->busy_actors (port->arg);
    return has_queued_requests || !committer_is_idle (self->committer) ? OBSTACLE_WOULD_OVERTAKE : 0;
}

//  Returns false if the node has declined, in which case nothing was done.
static bool
s_execute (commits_t *self, caller_t *caller, const exec_value_t *value)
{
    buf_reset (&self->value);
    bool is_executed = exec_value_write (value, &self->value)
                       && self->functions->exec (self->functions->arg, buf_bytes (&self->value),
                                                 &caller->reply);
    if (!is_executed || !value->takes_job || s_executed_reply (caller).status != ZGRID_NOMEM)
        return is_executed;
    buf_reset (&caller->reply); // Nothing has changed, and the committer may use the workers' reserve
    return false;
}

static bool
s_submit (commits_t *self, caller_t *caller, const exec_value_t *value)
{
    committer_job_t job = {
        .request = { .conditions = { value->conditions_count, buf_bytes (&value->conditions) },
                     .records = { value->records_count, buf_bytes (&value->records) },
                     .parts = value->slices,
                     .options = (value->takes_job ? OPT_acks : 0) | (value->has_oversize ? OPT_oversize : 0),
                     .defers = value->records_count <= EXEC_RECORDS_SMALL,
                     .until = self->now + self->config->deadline },
        .caller.pointer = caller,
        .needs_versions = caller->request->connection->tracker != nullptr,
        .queues = !value->takeovers_count // The earlier transactions may be waiting for its locks
    };
    //  Joined writes share a version, by which a tracking client would mistake the others for its own.
    if (job.queues && !caller->request->connection->tracker && !gateway_is_full (caller->request->gateway))
        job.join_bytes = self->config->value_max / S_JOIN_MARGIN;
    //  The primaries need not try records whose replies are known, as those of an MSET are.
    job.request.brief = value->plain_puts == value->records_count && !value->conditions_count
                        && !value->slices && job.queues && !caller->request->connection->tracker && self->view
                        && self->view->level >= FEATURE_ATOMIC_COMMANDS;
    caller->brief_puts = job.request.brief ? value->plain_puts : 0;
    buf_t joined = BUF_INIT;
    if (value->takeovers_count && !value->slices) {
        buf_add (&joined, value->records.data, value->records.size);
        buf_add (&joined, value->takeovers.data, value->takeovers.size);
        job.request.records = (intent_list_t) { value->records_count + value->takeovers_count,
                                                buf_bytes (&joined) };
    }
    bool accepted = !joined.failed && committer_submit (self->committer, &job, self->now);
    buf_clear (&joined);
    return accepted;
}

static void
s_await (redis_request_t *request)
{
    request->pending++;
    request->writes++;
    request->connection->writes++;
}

//  True: there were replies.
static bool
s_deliver (commits_t *self)
{
    bool any = !SLIST_EMPTY (&self->executed);
    while (!SLIST_EMPTY (&self->executed)) {
        caller_t *caller = SLIST_FIRST (&self->executed);
        reply_t reply = s_executed_reply (caller);
        SLIST_REMOVE_HEAD (&self->executed, list);
        s_answer (self, (committer_caller_t) { .pointer = caller }, &reply);
    }
    return any;
}

//  One partition needs no intent. The EXEC is still addressed to the map of intents, where it may be large,
//  and where the router does not queue it behind requests that are waiting for its reservation.
static bool
s_send_whole (commits_t *self, redis_request_t *request, const exec_value_t *value, redis_reply_fn *then,
              uint64_t mark)
{
    const options_t options = { .given = (value->has_oversize ? OPT_oversize : 0)
                                         | (value->is_whole ? OPT_whole : 0) };
    char key[INTENT_KEY_MAX];
    buf_t encoded = BUF_INIT;
    exec_value_t whole = *value;
    whole.records_count += value->takeovers_count;
    (void) exec_value_write (&whole, &encoded);
    buf_add (&encoded, value->takeovers.data, value->takeovers.size);
    intent_key (key, committer_tags (self->committer)[value->partition - 1],
                &(intent_name_t) { .owner = self->config->node });
    commit_ask_t ask = { .op = OP_EXEC,
                         .key = bytes_str (key),
                         .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&encoded) },
                         .options = options.given ? &options : NULL };
    bool sent = !encoded.failed && s_send (self, request, &ask, then, mark | GATEWAY_MARK_WRITES);
    buf_clear (&encoded);
    if (sent)
        s_await (request);
    return sent;
}

bool
commits_send (commits_t *self, redis_request_t *request, const exec_value_t *value, redis_reply_fn *then,
              uint64_t mark, uint64_t now)
{
    self->now = now;
    if (!committer_tags (self->committer))
        return false;
    unsigned obstacles = exec_value_obstacles (value);
    route_t route = route_choose (ROUTE_LARGE_EXEC, obstacles);
    if (route == ROUTE_LARGE_EXEC)
        return s_send_whole (self, request, value, then, mark);
    caller_t *caller = mem_alloc (sizeof (caller_t));
    if (!caller)
        return false;
    *caller = (caller_t) { .request = request, .then = then, .mark = mark };
    obstacles |= s_node_obstacles (self);
    route = route_choose (route, obstacles);
    if (route == ROUTE_DIRECT && !s_execute (self, caller, value))
        route = route_after (route, obstacles);
    if (route == ROUTE_DIRECT)
        SLIST_INSERT_HEAD (&self->executed, caller, list);
    else if (!s_submit (self, caller, value)) {
        buf_clear (&caller->reply);
        mem_free (caller);
        return false;
    }
    s_await (request);
    return true;
}

bool
commits_claim (commits_t *self, commits_claim_t *claim)
{
    claim->tags = committer_tags (self->committer);
    if (!claim->tags)
        return false;
    claim->name = committer_name_reservation (self->committer);
    claim->renew_at = 0;
    LIST_INSERT_HEAD (&self->claims, claim, list);
    return true;
}

void
commits_end_claim (commits_claim_t *claim)
{
    LIST_REMOVE (claim, list);
}

void
commits_abandon (commits_t *self, bytes_t intent_key)
{
    committer_resolve (self->committer, intent_key, true);
}

void
commits_claim_key (commits_t *self, commits_claim_t *claim, bytes_t key)
{
    claim->keys |= UINT64_C (1) << hash_bytes (key) % 64;
    committer_announce (self->committer, committer_hash (key), self->now);
}

bool
commits_ask (commits_t *self, redis_request_t *receiver, const commit_ask_t *ask, redis_reply_fn *then,
             uint64_t now)
{
    self->now = now;
    return s_send (self, receiver, ask, then, 0);
}

bool
commits_may_lock_any (const commits_t *self)
{
    return !LIST_EMPTY (&self->claims) || committer_may_lock_any (self->committer)
           || (self->is_standalone && committer_is_resolving (self->committer));
}

bool
commits_may_lock (const commits_t *self, uint16_t key_hash)
{
    for (const commits_claim_t *claim = LIST_FIRST (&self->claims); claim; claim = LIST_NEXT (claim, list))
        if (claim->keys >> key_hash % 64 & 1)
            return true;
    //  The keys of abandoned intents are unknown.
    return (self->is_standalone && committer_is_resolving (self->committer))
           || committer_may_lock (self->committer, key_hash, self->now);
}

//  ------------------------------------------------------------------------------------------------
//  Life

commits_t *
commits_new (const gateway_config_t *config, const gateway_port_t *functions, upstream_t *upstream,
             upstream_reply_fn *reply)
{
    commits_t *self = mem_alloc_zero (1, sizeof (commits_t));
    if (!self)
        return NULL;
    self->config = config;
    self->functions = functions;
    self->upstream = upstream;
    self->reply = reply;
    self->asker.system = true;
    self->asker.memory = self;
    committer_config_t wanted = { .node = config->node,
                                  .partitions = config->partitions,
                                  .index = functions->index,
                                  .start = &functions->group->start,
                                  .queued_ms = functions->group->queued_ms,
                                  .positions = functions->group->positions,
                                  .locks = functions->visit ? &functions->group->locks : NULL,
                                  .locks_linger = config->deadline };
    memcpy (&wanted.random, config->seed, sizeof wanted.random);
    self->committer = committer_new (
        &wanted,
        &(committer_port_t) { .arg = self, .ask = s_ask, .answer = s_answer, .is_claimed = s_is_claimed });
    if (!self->committer)
        commits_destroy (&self);
    return self;
}

void
commits_end (commits_t *self)
{
    if (!self)
        return;
    s_deliver (self);
    self->upstream = NULL;
}

void
commits_destroy (commits_t **self_p)
{
    commits_t *self = *self_p;
    if (!self)
        return;
    committer_destroy (&self->committer);
    buf_clear (&self->value);
    mem_free (self);
    *self_p = NULL;
}

void
commits_set_view (commits_t *self, const view_t *view, uint64_t now)
{
    self->view = view;
    self->now = now;
    committer_set_view (self->committer, view);
    //  On a standalone node, commits_may_lock has to know whether an earlier process has left keys locked.
    bool is_standalone = view && view->members_count == 1;
    if (is_standalone && !self->is_standalone)
        committer_scan (self->committer, now);
    self->is_standalone = is_standalone;
}

static void
s_ignore_reply (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
}

//  A long script shows no other progress, and a primary ends a reservation that nobody touches. Returns the
//  milliseconds until the next renewal.
static uint64_t
s_renew_reservations (commits_t *self, uint64_t now)
{
    uint64_t next = UINT64_MAX;
    char key[INTENT_KEY_MAX];
    for (commits_claim_t *claim = LIST_FIRST (&self->claims); claim; claim = LIST_NEXT (claim, list)) {
        bool is_due = claim->renew_at && now >= claim->renew_at;
        for (uint32_t partition = 0; is_due && partition < self->config->partitions; partition++) {
            if (!claim->partitions[partition])
                continue;
            intent_key (key, claim->tags[partition], &claim->name);
            commit_ask_t ask = { .op = OP_TOUCH, .key = bytes_str (key) };
            (void) s_send (self, &self->asker, &ask, s_ignore_reply, 0); // The next renewal makes up for it
        }
        if (is_due || !claim->renew_at)
            claim->renew_at = now + S_RENEW_MS;
        next = sooner (next, claim->renew_at - now);
    }
    return next;
}

uint64_t
commits_turn (commits_t *self, uint64_t now)
{
    self->now = now;
    uint64_t next = committer_turn (self->committer, now);
    next = sooner (next, s_renew_reservations (self, now));
    return s_deliver (self) ? 0 : next;
}
