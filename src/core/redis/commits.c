//  commits: see commits.h.
//  SPDX-License-Identifier: MPL-2.0
#include "commits.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <zgrid_error.h>

#include "base/hash.h"
#include "base/mem.h"
#include "commit/resolver.h"
#include "gateway_impl.h"

#define S_KEYS 65536 // Counters of used keys, by hash

//  A transaction. Its first member receives the replies of the cluster; no client has sent it.
typedef struct run run_t;
struct run {
    redis_request_t inner;
    commits_t *commits;
    TAILQ_ENTRY (run) list;
    commit_t *commit;       // NULL: it waits until others have let go of its keys
    redis_request_t *outer; // NULL: it was answered
    redis_reply_fn *then;
    uint64_t mark, began;
    uint64_t serial;           // Of its commit
    buf_t told;                // The reply, if it was executed directly
    buf_t conditions, records; // Until it begins
    uint32_t conditions_count, records_count;
    uint32_t ahead; // How many of its keys others use that came earlier, counted for each of them
    uint32_t count;
    uint16_t keys[]; // Hashes without duplicates
};

struct commits {
    const gateway_config_t *config;
    const gateway_port_t *functions;
    upstream_t *upstream;
    upstream_reply_fn *reply;
    redis_request_t asker; // Receives the replies for the resolver
    resolver_t *resolver;
    const view_t *view;
    uint64_t members; // Sum of hashes of the members that are up, and of their numbers of starts
    commit_port_t port;
    uint32_t *tags;          // NULL before the first transaction
    uint16_t *used;          // The same: by hash, transactions with such a key
    uint64_t serial;         // Modulo GATEWAY_GROUP_MAX it is the index of the gateway
    TAILQ_HEAD (, run) runs; // In the order in which they came
    TAILQ_HEAD (, run) told; // Executed directly, not answered yet
    LIST_HEAD (, commits_claim) claims;
    uint64_t now;
    buf_t outcome, value;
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
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark);

static bool
s_request (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    run_t *run = arg;
    return s_send (run->commits, &run->inner, ask, s_replied, mark);
}

static void
s_resolved (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    commits_t *self = request->memory;
    resolver_reply (self->resolver, reply, (uint32_t) mark, self->now);
}

static bool
s_request_for_resolver (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    commits_t *self = arg;
    return s_send (self, &self->asker, ask, s_resolved, mark);
}

static bool
s_is_gone (void *arg, const intent_name_t *name)
{
    const commits_t *self = arg;
    const run_t *run;
    if (name->owner != self->config->node) {
        const member_t *member = self->view ? view_member (self->view, name->owner) : NULL;
        return !member || member->status == MEMBER_SUSPECT;
    }
    //  A member with a data directory keeps its id when it restarts
    if (name->start != self->port.start)
        return true;
    //  Another gateway of this node wakes its own resolver if it abandons an intent
    if (name->serial / COMMIT_ATTEMPTS % GATEWAY_GROUP_MAX != self->functions->index)
        return false;
    TAILQ_FOREACH (run, &self->runs, list)
        if (run->commit && run->serial == name->serial / COMMIT_ATTEMPTS)
            return false;
    for (const commits_claim_t *claim = LIST_FIRST (&self->claims); claim; claim = LIST_NEXT (claim, list))
        if (claim->name.serial == name->serial)
            return false;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

static void
s_free (run_t *run)
{
    commit_destroy (&run->commit);
    buf_clear (&run->told);
    buf_clear (&run->conditions);
    buf_clear (&run->records);
    mem_free (run);
}

static void
s_answer (run_t *run, const reply_t *reply)
{
    redis_request_t *outer = run->outer;
    run->outer = NULL;
    run->commits->reply (outer, run->then, reply, run->mark | GATEWAY_MARK_WRITES);
}

//  On a standalone node, the other gateways have to know which keys may be locked.
static bool
s_shares_locks (const commits_t *self)
{
    return self->functions->visit && (!self->view || self->view->members_count < 2);
}

//  The mark stays for one deadline, because a refusal may still be on its way when the lock ends.
static void
s_announce_lock (const commits_t *self, uint16_t hash)
{
    gateway_group_t *group = self->functions->group;
    if (!s_shares_locks (self))
        return;
    group->locked_until[hash] = (uint16_t) ((self->now + self->config->deadline) / 1000 + 1);
    if (!group->has_locked)
        group->has_locked = true;
}

static bool
s_is_announced (const commits_t *self, uint16_t hash)
{
    uint16_t until = self->functions->group->locked_until[hash];
    return until && (uint16_t) (until - self->now / 1000) <= self->config->deadline / 1000 + 3;
}

static void
s_begin (run_t *run)
{
    commits_t *self = run->commits;
    for (uint32_t at = 0; at < run->count; at++)
        s_announce_lock (self, run->keys[at]);
    commit_port_t port = self->port;
    intent_list_t conditions = { run->conditions_count, buf_bytes (&run->conditions) },
                  records = { run->records_count, buf_bytes (&run->records) };
    port.arg = run;
    run->serial = self->serial += GATEWAY_GROUP_MAX;
    run->commit = commit_new (&port, run->serial, &conditions, &records, self->now,
                              run->began + self->config->deadline);
    buf_clear (&run->conditions);
    buf_clear (&run->records);
}

static int
s_compare (const void *one, const void *other)
{
    return *(const uint16_t *) one - *(const uint16_t *) other;
}

static bool
s_uses (const run_t *run, uint16_t key)
{
    return bsearch (&key, run->keys, run->count, sizeof key, s_compare) != NULL;
}

//  It needs its keys no longer. True if others have waited for them.
static bool
s_release (run_t *run)
{
    commits_t *self = run->commits;
    uint32_t shared = 0;
    for (uint32_t at = 0; at < run->count; at++)
        shared += --self->used[run->keys[at]] > 0;
    for (run_t *other = TAILQ_NEXT (run, list); other && shared; other = TAILQ_NEXT (other, list))
        for (uint32_t at = 0; !other->commit && at < run->count; at++)
            other->ahead -= s_uses (other, run->keys[at]);
    run->count = 0;
    return shared > 0;
}

static void
s_go_on (run_t *run);

//  Begins those that wait for nobody any more. One that fails at once may change the list.
static void
s_begin_others (commits_t *self)
{
    run_t *run;
    do {
        TAILQ_FOREACH (run, &self->runs, list)
            if (!run->commit && !run->ahead && run->outer)
                break;
        if (run) {
            s_begin (run);
            s_go_on (run);
        }
    } while (run);
}

//  Answers it, and frees it when nothing is left to be done.
static void
s_go_on (run_t *run)
{
    static const reply_t no_memory = { .status = ZGRID_NOMEM };
    commits_t *self = run->commits;
    commit_t *commit = run->commit;
    bool awaited = false;
    if (run->outer && (!commit || commit_is_answered (commit))) {
        reply_t outcome = commit ? commit_outcome (commit, &self->outcome) : no_memory;
        if (self->outcome.failed) // It was executed, but the replies are lost
            outcome = (reply_t) { .status = ZGRID_MAYBE };
        s_answer (run, &outcome);
        buf_trim (&self->outcome, GATEWAY_OUTPUT_PAUSE);
        awaited = s_release (run);
    }
    if (!commit || commit_is_over (commit)) {
        if (commit && commit_is_troubled (commit))
            resolver_wake (self->resolver, self->now);
        TAILQ_REMOVE (&self->runs, run, list);
        s_free (run);
    }
    if (awaited)
        s_begin_others (self);
}

static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    run_t *run = (run_t *) (void *) request; // Its first member
    commit_reply (run->commit, reply, (uint32_t) mark, run->commits->now);
    s_go_on (run);
}

static bool
s_prepare (commits_t *self)
{
    self->tags = self->tags ? self->tags : intent_tags (self->config->partitions);
    self->used = self->used ? self->used : mem_alloc_zero (S_KEYS, sizeof *self->used);
    self->port.tags = self->tags;
    return self->tags && self->used;
}

//  The hashes of all keys.
static void
s_take_keys (run_t *run)
{
    mp_reader_t reader = mp_of (buf_bytes (&run->conditions));
    bytes_t map, keys[2];
    request_t record;
    uint32_t count = 0, kept = 0;
    while (intent_next_condition (&reader, &map, &keys[0]))
        run->keys[count++] = (uint16_t) hash_bytes (keys[0]);
    reader = mp_of (buf_bytes (&run->records));
    while (wire_next_request (&reader, &record) == WIRE_RECORD)
        for (uint32_t at = intent_keys_of (&record, keys); at--;)
            run->keys[count++] = (uint16_t) hash_bytes (keys[at]);
    qsort (run->keys, count, sizeof run->keys[0], s_compare);
    for (uint32_t at = 0; at < count; at++)
        if (kept == 0 || run->keys[kept - 1] != run->keys[at])
            run->keys[kept++] = run->keys[at];
    run->count = kept;
}

//  On a node alone it may need no steps. False: nothing was done.
static bool
s_execute (commits_t *self, run_t *run, const exec_value_t *value)
{
    buf_reset (&self->value);
    return self->functions->exec && TAILQ_EMPTY (&self->runs) && !value->takeovers_count
           && value->records_count <= EXEC_RECORDS_SMALL && exec_value_write (value, &self->value)
           && self->functions->exec (self->functions->arg, buf_bytes (&self->value), &run->told);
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
    bool any = !TAILQ_EMPTY (&self->told);
    while (!TAILQ_EMPTY (&self->told)) {
        run_t *run = TAILQ_FIRST (&self->told);
        mp_reader_t reader;
        reply_t reply = { .status = ZGRID_MAYBE };
        TAILQ_REMOVE (&self->told, run, list);
        if (!run->told.failed && wire_open (buf_bytes (&run->told), &reader))
            (void) wire_next_reply (&reader, &reply);
        s_answer (run, &reply);
        s_free (run);
    }
    return any;
}

//  One partition needs no intent. The EXEC is still addressed to the map of intents, where it may be large,
//  and where the router does not queue it behind requests that are waiting for its reservation.
static bool
s_send_whole (commits_t *self, redis_request_t *request, const exec_value_t *value, redis_reply_fn *then,
              uint64_t mark)
{
    char key[INTENT_KEY_MAX];
    buf_t encoded = BUF_INIT;
    exec_value_t whole = *value;
    whole.records_count += value->takeovers_count;
    (void) exec_value_write (&whole, &encoded);
    buf_add (&encoded, value->takeovers.data, value->takeovers.size);
    intent_key (key, self->tags[value->partition - 1], &(intent_name_t) { .owner = self->port.owner });
    commit_ask_t ask = {
        OP_EXEC, bytes_str (key), { .kind = VALUE_TREE, .bytes = buf_bytes (&encoded) }, NULL
    };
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
    if (!s_prepare (self))
        return false;
    if (!value->spread)
        return s_send_whole (self, request, value, then, mark);
    uint32_t most = value->conditions_count + 2 * value->records_count + value->takeovers_count;
    run_t *run = mem_alloc_zero (1, sizeof (run_t) + most * sizeof run->keys[0]);
    if (!run)
        return false;
    run->inner.system = true;
    run->commits = self;
    run->then = then;
    run->mark = mark;
    run->began = now;
    if (s_execute (self, run, value)) {
        run->outer = request;
        s_await (request);
        TAILQ_INSERT_HEAD (&self->told, run, list);
        return true;
    }
    run->conditions_count = value->conditions_count;
    run->records_count = value->records_count + value->takeovers_count;
    buf_add (&run->conditions, value->conditions.data, value->conditions.size);
    buf_add (&run->records, value->records.data, value->records.size);
    buf_add (&run->records, value->takeovers.data, value->takeovers.size);
    if (run->conditions.failed || run->records.failed) {
        s_free (run);
        return false;
    }
    s_take_keys (run);
    for (uint32_t at = 0; at < run->count; at++)
        run->ahead += self->used[run->keys[at]]++;
    if (value->takeovers_count) // The earlier transactions may be waiting for its locks
        run->ahead = 0;
    TAILQ_INSERT_TAIL (&self->runs, run, list);
    if (run->ahead == 0)
        s_begin (run);
    if (run->ahead == 0 && (!run->commit || commit_is_answered (run->commit))) { // Nothing could be sent
        s_release (run);
        TAILQ_REMOVE (&self->runs, run, list);
        s_free (run);
        return false;
    }
    run->outer = request;
    s_await (request);
    return true;
}

bool
commits_claim (commits_t *self, commits_claim_t *claim)
{
    if (!s_prepare (self))
        return false;
    claim->name = (intent_name_t) { .owner = self->port.owner,
                                    .start = self->port.start,
                                    .serial = (self->serial += GATEWAY_GROUP_MAX) * COMMIT_ATTEMPTS,
                                    .reserves = true };
    claim->tags = self->tags;
    LIST_INSERT_HEAD (&self->claims, claim, list);
    return true;
}

void
commits_end_claim (commits_t *self, commits_claim_t *claim, bool in_doubt)
{
    LIST_REMOVE (claim, list);
    if (in_doubt)
        resolver_wake (self->resolver, self->now);
}

void
commits_claim_key (commits_t *self, commits_claim_t *claim, bytes_t key)
{
    claim->keys |= UINT64_C (1) << hash_bytes (key) % 64;
    s_announce_lock (self, (uint16_t) hash_bytes (key));
}

bool
commits_ask (commits_t *self, redis_request_t *receiver, const commit_ask_t *ask, redis_reply_fn *then,
             uint64_t now)
{
    self->now = now;
    return s_send (self, receiver, ask, then, 0);
}

bool
commits_lock_keys (const commits_t *self, const command_t *command, const bytes_t *args, uint32_t count)
{
    command_keys_t keys;
    //  The keys of abandoned intents are unknown. In a cluster the router keeps a key's requests in order.
    bool unknown = self->view && self->view->members_count < 2 && resolver_is_busy (self->resolver);
    uint64_t reserved = 0;
    if (!self->view || self->view->members_count < 2)
        for (const commits_claim_t *claim = LIST_FIRST (&self->claims); claim;
             claim = LIST_NEXT (claim, list))
            reserved |= claim->keys;
    bool shared = s_shares_locks (self) && self->functions->group->has_locked;
    if (TAILQ_EMPTY (&self->runs) && !unknown && !reserved && !shared)
        return false;
    command_keys (command, count, count > 2 ? args[2] : bytes_of (NULL, 0), &keys);
    for (uint32_t at = 0; at < keys.count; at++) {
        uint16_t hash = (uint16_t) hash_bytes (args[keys.first + at * keys.step]);
        if (unknown || reserved >> hash % 64 & 1 || (self->used && self->used[hash])
            || (shared && s_is_announced (self, hash)))
            return true;
    }
    return false;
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
    uint64_t start, unset = 0;
    memcpy (&start, config->seed, sizeof start);
    if (!atomic_compare_exchange_strong (&functions->group->start, &unset, start))
        start = unset; // The first gateway of the node has chosen it
    self->serial = functions->index;
    TAILQ_INIT (&self->runs);
    TAILQ_INIT (&self->told);
    self->config = config;
    self->functions = functions;
    self->upstream = upstream;
    self->reply = reply;
    self->asker.system = true;
    self->asker.memory = self;
    self->port = (commit_port_t) {
        .ask = s_request, .partitions = config->partitions, .owner = config->node, .start = start >> 32
    };
    self->resolver = resolver_new (s_request_for_resolver, s_is_gone, self);
    if (!self->resolver)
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
    resolver_destroy (&self->resolver);
    while (!TAILQ_EMPTY (&self->runs)) {
        run_t *run = TAILQ_FIRST (&self->runs);
        TAILQ_REMOVE (&self->runs, run, list);
        s_free (run);
    }
    mem_free (self->tags);
    mem_free (self->used);
    buf_clear (&self->outcome);
    buf_clear (&self->value);
    mem_free (self);
    *self_p = NULL;
}

void
commits_set_view (commits_t *self, const view_t *view, uint64_t now)
{
    uint64_t members = 0;
    for (uint32_t at = 0; view && at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        if (member->status != MEMBER_SUSPECT)
            members += hash_mix (member->id + member_starts (member));
    }
    self->view = view;
    self->now = now;
    //  In a cluster one resolver of each member is enough. On a standalone node see commits_lock_keys.
    if (members != self->members && (self->functions->index == 0 || !view || view->members_count < 2))
        resolver_wake (self->resolver, now);
    self->members = members;
}

uint64_t
commits_turn (commits_t *self, uint64_t now)
{
    self->now = now;
    uint64_t next = resolver_turn (self->resolver, now);
    return s_deliver (self) ? 0 : next;
}
