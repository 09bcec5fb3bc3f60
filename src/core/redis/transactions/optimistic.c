//  optimistic: see optimistic.h.
//  SPDX-License-Identifier: MPL-2.0
#include "optimistic.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "optimistic_memory.h"
#include "transaction.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/request_impl.h"
#include "redis/tracking/tracking.h"
#include "protocol/slot.h"

#define S_CONFLICTS_MAX 1000
//  After a conflict, this many of the queued commands lock their keys at once. The next one tries without
//  locks again, which lets the plain commands that have been waiting catch up.
#define S_LOCKED_TURNS 8
#define S_SLICED_ATTEMPTS 4 // Attempts for which progress renews the deadline
#define S_FOLLOWERS_MAX 31
#define S_READS_IN_FLIGHT 1024
//  A reservation is one intent in each partition. Beyond this many keys, it covers only those that were
//  declared or have been seen to change.
#define S_RESERVED_KEYS 4096

//  Exists while a command with this queue number is running.
typedef struct optimistic_queue {
    hash_link_t link; // Its hash is the queue number
    bool stuck;       // The last command timed out or found its partition unavailable
    uint32_t locked_turns;
    TAILQ_HEAD (, deferred) waiting;
} s_queue_t;

static optimistic_t *
s_of (const redis_request_t *request)
{
    return request->memory;
}

void
optimistic_renew_deadline (optimistic_t *self)
{
    const gateway_t *gateway = self->request->gateway;
    self->deadline = gateway_now (gateway) + gateway_config (gateway)->deadline;
}

static bool
s_is_late (const optimistic_t *self)
{
    return gateway_now (self->request->gateway) >= self->deadline;
}

//  ------------------------------------------------------------------------------------------------
//  Followers. Their requests count as pending, like those in the queue, which keeps them alive.

static void
s_begin (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = s_of (request);
    (void) reply;
    (void) mark;
    if (request->order.is_cancelled) {
        request_fail (request, order_cancellation_error (request->connection, &request->order));
        return;
    }
    if (request->connection->first != request) { // Its leader has let it go
        optimistic_chain (self);
        return;
    }
    self->has_begun = true;
    command_stats_restart (request);
    optimistic_renew_deadline (self);
    self->ops->begin (self);
}

void
optimistic_confine (optimistic_t *self)
{
    uint32_t only = 0;
    for (uint32_t at = 0; at < self->keys.count; at++) {
        uint32_t partition = slot_partition (slot_of_key (buf_bytes (&self->keys.keys[at].name)),
                                             self->changes.partitions);
        if (only && only != partition + 1)
            return;
        only = partition + 1;
    }
    self->request->order.only_partition = (uint16_t) only;
}

void
optimistic_chain (optimistic_t *self)
{
    self->has_begun = order_chain (self->request);
    self->queued_at = gateway_now (self->request->gateway);
    self->waiting = (deferred_t) { .request = self->request, .then = s_begin };
    optimistic_renew_deadline (self);
    if (self->has_begun)
        self->ops->begin (self);
    else
        request_continue_when_first (self->request, &self->waiting);
}

static bool
s_join (optimistic_t *self, optimistic_t *other)
{
    if (self->followers_count == 0)
        self->own_keys = self->keys.count;
    bool joins = self->ops->join && !self->runs_alone && !gateway_is_full (self->request->gateway)
                 && self->followers_count < S_FOLLOWERS_MAX && other->request->connection
                 && other->ops == self->ops && !other->runs_alone && other->failure == ZGRID_OK
                 && self->ops->join (self, other);
    self->followers_count += joins;
    if (joins)
        self->queued_ms += gateway_now (self->request->gateway) - other->queued_at;
    return joins;
}

static void
s_take_chain_after (optimistic_t *self, const redis_request_t *request)
{
    //  This one may have overtaken earlier commands, for which those behind it are still waiting.
    if (!request->connection || request->connection->first != request)
        return;
    for (redis_request_t *next = request->next;
         next && next->on_first && !next->order.is_cancelled && s_join (self, s_of (next));
         next = next->next) {
        TAILQ_INSERT_TAIL (&self->followers, next->on_first, list);
        next->on_first = NULL;
        next->pending++;
    }
}

static void
s_gather_followers (optimistic_t *self)
{
    s_take_chain_after (self, self->request);
    for (deferred_t *next;
         (next = TAILQ_FIRST (&self->queue->waiting)) && s_join (self, s_of (next->request));) {
        TAILQ_REMOVE (&self->queue->waiting, next, list);
        TAILQ_INSERT_TAIL (&self->followers, next, list);
        s_take_chain_after (self, next->request);
    }
}

//  Returns NULL if none is left.
static optimistic_t *
s_separate_last (optimistic_t *self)
{
    deferred_t *last = TAILQ_LAST (&self->followers, optimistic_followers);
    if (!last)
        return NULL;
    TAILQ_REMOVE (&self->followers, last, list);
    self->followers_count--;
    self->ops->separate (self, s_of (last->request));
    return s_of (last->request);
}

//  Nothing has been done for the followers, so they return to their chains or to the front of the queue.
static void
s_dismiss_followers (optimistic_t *self)
{
    for (optimistic_t *follower; (follower = s_separate_last (self));) {
        follower->runs_alone = self->runs_alone;
        if (follower->has_begun)
            TAILQ_INSERT_HEAD (&self->queue->waiting, &follower->waiting, list);
        else
            gateway_defer_first (self->request->gateway, &follower->waiting);
    }
}

static void
s_finish_follower (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = s_of (request);
    (void) reply;
    (void) mark;
    self->ops->finish (self, &(reply_t) { .status = self->failure });
}

//  The commit has been decided, or may have been. If a record has failed then, it is unknown whose it was.
static void
s_share_outcome (optimistic_t *self, reply_t *outcome)
{
    for (optimistic_t *follower; (follower = s_separate_last (self));) {
        if (outcome->status != ZGRID_OK)
            *outcome = (reply_t) { .status = ZGRID_MAYBE };
        follower->failure = outcome->status;
        follower->waiting.then = s_finish_follower;
        gateway_defer_first (self->request->gateway, &follower->waiting);
    }
}

bool
optimistic_retry_alone (optimistic_t *self)
{
    if (TAILQ_EMPTY (&self->followers))
        return false;
    self->runs_alone = true;
    self->failure = ZGRID_OK;
    buf_reset (&self->failure_meta);
    s_dismiss_followers (self);
    reservation_release (&self->reservation);
    for (uint32_t at = 0; at < self->keys.count; at++) {
        read_key_t *key = &self->keys.keys[at];
        key->declared = key->used = at < self->own_keys;
        key->known = key->reserved = false;
        node_cache_destroy (&key->nodes);
    }
    read_set_prune (&self->keys);
    optimistic_read (self, 0);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Ending

static void
s_pass_turn (optimistic_t *self)
{
    gateway_t *gateway = self->request->gateway;
    s_queue_t *queue = self->queue;
    s_dismiss_followers (self);
    if (!queue)
        return;
    self->queue = NULL;
    deferred_t *next = TAILQ_FIRST (&queue->waiting);
    if (next) {
        s_of (next->request)->queue = queue;
        TAILQ_REMOVE (&queue->waiting, next, list);
        gateway_defer (gateway, next);
    } else {
        hash_table_remove (gateway_key_queues (gateway), &queue->link);
        mem_free (queue);
    }
}

void
optimistic_end (optimistic_t *self)
{
    reservation_release (&self->reservation);
    optimistic_release_memory (self);
    publisher_close (&self->publisher, self->request->gateway);
    s_pass_turn (self);
}

//  May free `self`.
static void
s_finish (optimistic_t *self, const reply_t *outcome)
{
    if (optimistic_retry_alone (self))
        return;
    if (self->queue)
        self->queue->stuck = outcome->status == ZGRID_TIMEOUT || outcome->status == ZGRID_MAYBE
                             || outcome->status == ZGRID_UNAVAILABLE;
    optimistic_end (self);
    self->ops->finish (self, outcome);
}

static void
s_finish_with (optimistic_t *self, unsigned status)
{
    s_finish (self, &(reply_t) { .status = status });
}

static void
s_forget (redis_request_t *request)
{
    optimistic_t *self = s_of (request);
    optimistic_end (self);
    if (self->ops->clear)
        self->ops->clear (self);
    read_set_discard (&self->keys, gateway_garbage (request->gateway));
    exec_value_clear (&self->changes);
    buf_clear (&self->failure_meta);
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static void
s_note_failure (optimistic_t *self, unsigned status, bytes_t meta)
{
    if (self->failure != ZGRID_OK)
        return;
    self->failure = status;
    buf_add (&self->failure_meta, meta.data, meta.size);
}

//  The value exceeds the limit of its read. If it can never fit, it is not fetched at all.
static void
s_note_size (optimistic_t *self, read_key_t *key, uint64_t size)
{
    key->expected_size = (uint32_t) sooner (size, UINT32_MAX);
    self->reads_again = true;
    self->bytes += size;
    if (self->bytes > self->bytes_max)
        s_note_failure (self, ZGRID_TOOBIG, bytes_of (NULL, 0));
}

//  An AP map reports only the remaining time.
static uint64_t
s_expiry_of (const gateway_t *gateway, const meta_t *meta)
{
    if (!(meta->given & META_ttl) || meta->ttl < 0)
        return 0;
    return meta->given & META_at ? meta->at : gateway_moment (gateway)->wall + (uint64_t) meta->ttl;
}

//  A reservation_read_fn.
static void
s_store_key (redis_request_t *request, const reply_t *reply, uint32_t position)
{
    static const bytes_t none = { NULL, 0 };
    optimistic_t *self = s_of (request);
    read_key_t *key = &self->keys.keys[position];
    bool found = reply->status == ZGRID_OK;
    char digits[24];
    bytes_t value = found ? request_value (&reply->value, digits) : none;
    if (reply->status == ZGRID_OVERFLOW && reply->value.kind == VALUE_INT) {
        s_note_size (self, key, (uint64_t) reply->value.integer);
        return;
    }
    meta_t meta;
    if (!meta_decode (reply->meta, &meta))
        meta.given = 0;
    uint64_t expires_at = s_expiry_of (request->gateway, &meta);
    key->is_integer = reply->value.kind == VALUE_INT;
    bool is_tree = reply->value.kind == VALUE_TREE;
    uint64_t version = found ? reply->version : 0;
    self->bytes += is_tree ? reply->value.bytes.size : value.size;
    //  A collection that changes between two rounds of fetching nodes might never hold still without a lock.
    if (node_cache_wanted (key->nodes) && key->version != reply->version && self->conflicts == 0)
        self->conflicts = 1;
    if (node_cache_bytes (key->nodes) > self->renewed_at_bytes * 2) {
        self->renewed_at_bytes = node_cache_bytes (key->nodes);
        optimistic_renew_deadline (self);
    }
    if (!found && reply->status != ZGRID_NOTFOUND)
        s_note_failure (self, reply->status, reply->meta);
    else if (key->watched && key->watched_version != reply->version)
        s_note_failure (self, ZGRID_MISMATCH, none);
    else if (self->bytes > self->bytes_max)
        s_note_failure (self, ZGRID_TOOBIG, none);
    else if (is_tree ? !read_key_store_nodes (key, reply->value.bytes, version, expires_at)
                     : !read_key_store (key, value, version, expires_at))
        s_note_failure (self, ZGRID_NOMEM, none);
    key->read_at_us = meta.given & META_clock ? meta.clock : 0;
    self->reads_again = self->reads_again || !key->known;
}

static void
s_compute (optimistic_t *self)
{
    exec_value_clear (&self->changes);
    self->users_changes = gateway_users_changes (self->request->gateway);
    if (self->failure == ZGRID_OK && !optimistic_claim_results (self, 0))
        return;
    if (self->failure == ZGRID_OK && self->reads_again)
        optimistic_read (self, 0);
    else if (self->failure == ZGRID_OK)
        self->ops->compute (self);
    else
        s_finish (self, &(reply_t) { .status = self->failure, .meta = buf_bytes (&self->failure_meta) });
}

static void
s_read_unlocked (optimistic_t *self);

static void
s_count_read (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = s_of (request);
    (void) reply;
    (void) mark;
    if (--self->reading)
        return;
    if (self->next_read == self->keys.count || self->failure != ZGRID_OK) {
        s_compute (self);
        return;
    }
    if (self->conflicts < S_SLICED_ATTEMPTS)
        optimistic_renew_deadline (self);
    s_read_unlocked (self);
}

static void
s_key_read (redis_request_t *request, const reply_t *reply, uint64_t position)
{
    s_store_key (request, reply, (uint32_t) position);
    s_count_read (request, reply, 0);
}

bool
optimistic_read_local (const optimistic_t *self, uint32_t database, bytes_t name, size_t size_max,
                       buf_t *value, gateway_found_t *found)
{
    const redis_request_t *request = self->request;
    gateway_t *gateway = request->gateway;
    const gateway_port_t *port = gateway_port (gateway);
    grid_request_t get = { .op = OP_GET, .map = request_map (request), .key = name };
    //  A local read always restarts the idle timer.
    if (!port->read || self->keys.peeks || request->connection->writes
        || database != request->connection->database
        || (gateway_users (gateway) && acl_check_record (request->connection->user, &get) != ACL_ALLOWED))
        return false;
    port->read (port->arg, get.map, &name, 1, size_max, value, found);
    if (found->status == ZGRID_NOTFOUND)
        *found = (gateway_found_t) { .status = ZGRID_NOTFOUND, .ttl = -1 };
    else if (found->status != ZGRID_OK)
        return false;
    gateway_counters (gateway)->local++;
    return true;
}

uint64_t
optimistic_expiry_of (const optimistic_t *self, const gateway_found_t *found)
{
    const timestamps_t *moment = gateway_moment (self->request->gateway);
    return found->deadline ? moment->wall + (found->deadline - moment->now) : 0;
}

//  Reads one value at a time, because a batch of local reads could copy any amount. Returns false if the
//  primary has to be asked.
static bool
s_read_locally (optimistic_t *self, read_key_t *key, uint64_t limit)
{
    gateway_found_t found;
    buf_t copy = BUF_INIT;
    bool is_read = optimistic_read_local (self, key->database, buf_bytes (&key->name),
                                          limit ? limit : SIZE_MAX, &copy, &found);
    if (is_read && key->watched && key->watched_version != found.version)
        optimistic_fail_later (self, ZGRID_MISMATCH);
    else if (is_read && self->bytes + found.size > self->bytes_max)
        s_note_size (self, key, found.size);
    else if (is_read) {
        self->bytes += found.size;
        key->is_integer = false;
        if (!read_key_store (key, buf_bytes (&copy), found.version, optimistic_expiry_of (self, &found)))
            optimistic_fail_later (self, ZGRID_NOMEM);
    }
    buf_clear (&copy);
    return is_read;
}

static void
s_read_key (redis_request_t *request, const read_key_t *key, uint32_t position)
{
    //  Only the primary knows the version of a missing key
    bool absent = read_key_watches_absence (key);
    options_t options = { .given = OPT_withttl | OPT_nodes | (absent ? OPT_watch : 0) };
    value_t wanted = node_cache_request (key->nodes, gateway_words (request->gateway));
    buf_t *map = request_scratch (request);
    options.count = read_set_limit (&s_of (request)->keys, key);
    options.given |= (options.count ? OPT_count : 0) | read_set_peek_option (&s_of (request)->keys, key);
    if (!gateway_words (request->gateway)->failed && gateway_map (request->gateway, key->database, map)) {
        grid_request_t get = { OP_GET, buf_bytes (map), buf_bytes (&key->name), true, wanted, &options };
        request_send (request, &get, s_key_read, position);
    } else
        s_key_read (request, &(reply_t) { .status = ZGRID_NOMEM }, position);
}

static void
s_read_unlocked (optimistic_t *self)
{
    redis_request_t *request = self->request;
    uint32_t end = self->next_read, reads = 0;
    for (; end < self->keys.count && reads < S_READS_IN_FLIGHT; end++)
        reads += !self->keys.keys[end].known && !self->keys.keys[end].reserved;
    if (self->failure == ZGRID_OK && !optimistic_claim_reads (self, self->next_read, end, false))
        return;
    //  The loop counts as one more read, which keeps the request alive even if it fails meanwhile
    self->reading = 1;
    request->pending++;
    while (self->next_read < end && self->failure == ZGRID_OK && !request_is_done (request)) {
        read_key_t *key = &self->keys.keys[self->next_read++];
        //  Reads from local memory never yield, so a large command goes through the router. Nor do they
        //  find leased jobs: if the first attempt has missed some, its commit meets a conflict.
        bool may_be_local = self->next_read <= S_READS_IN_FLIGHT && !read_key_watches_absence (key)
                            && !node_cache_wanted (key->nodes) && !key->has_copied_leases;
        if (key->known || key->reserved
            || (may_be_local && s_read_locally (self, key, read_set_limit (&self->keys, key))))
            continue;
        self->reading++;
        s_read_key (request, key, self->next_read - 1);
    }
    //  Continuing later keeps rounds of local reads from nesting.
    self->waiting = (deferred_t) { .request = request, .then = s_count_read };
    if (self->reading == 1 && reads && gateway_port (request->gateway)->read)
        gateway_defer (request->gateway, &self->waiting);
    else
        request_reply (request, s_count_read, &(reply_t) { .status = ZGRID_OK }, 0);
}

static void
s_retry (optimistic_t *self, bool has_met_claim);

static void
s_reserved (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = s_of (request);
    (void) mark;
    //  A full memory or disk has no room for the locks, but may still allow what the command does
    self->cannot_reserve = reply->status != ZGRID_OK && reply->status != ZGRID_LOCKED;
    if (reply->status == ZGRID_OK)
        s_read_unlocked (self);
    else
        s_retry (self, refusal_is (reply, REFUSAL_CLAIMED));
}

//  Reservations are sent with the gateway's own permissions, so the user's are checked here. Unlocked reads
//  report the denial.
static bool
s_may_reserve (const optimistic_t *self)
{
    redis_request_t *request = self->request;
    buf_t *map = request_scratch (request);
    for (uint32_t at = 0; gateway_users (request->gateway) && at < self->keys.count; at++) {
        if (at && self->keys.keys[at].database == self->keys.keys[at - 1].database)
            continue; // Permissions apply to whole maps
        if (!gateway_map (request->gateway, self->keys.keys[at].database, map))
            return false;
        grid_request_t get = { .op = OP_GET,
                               .map = buf_bytes (map),
                               .key = buf_bytes (&self->keys.keys[at].name) };
        if (acl_check_record (request->connection->user, &get) != ACL_ALLOWED)
            return false;
    }
    return true;
}

static bool
s_is_lockable (const read_key_t *key, uint32_t position)
{
    return position < S_RESERVED_KEYS || key->declared || key->contended;
}

//  The keys in the middle of a huge set are a backlog, which rarely changes and takes seconds to read. The
//  commit checks their versions anyway, so they are read again only after a second conflict.
static void
s_forget_values (optimistic_t *self)
{
    for (uint32_t at = 0; at < self->keys.count; at++)
        if (self->conflicts > 1 || s_is_lockable (&self->keys.keys[at], at)
            || at + S_RESERVED_KEYS >= self->keys.count)
            self->keys.keys[at].known = false;
}

void
optimistic_unlock (optimistic_t *self)
{
    if (self->reservation)
        s_forget_values (self);
    reservation_release (&self->reservation);
}

//  Without this, a series of commands with locks would starve a native transaction that has claimed the keys.
//  The commit that follows may wait for half of the deadline, so a command yields only in its first quarter.
static bool
s_yields_to_claims (const optimistic_t *self)
{
    const gateway_t *gateway = self->request->gateway;
    return self->conflicts < S_CONFLICTS_MAX / 2
           && gateway_now (gateway) + gateway_config (gateway)->deadline * 3 / 4 < self->deadline;
}

static void
s_read (optimistic_t *self)
{
    if (!self->conflicts || self->cannot_reserve || self->has_met_claim || !s_may_reserve (self))
        optimistic_unlock (self);
    else if (!self->reservation
             && (self->reservation = reservation_new (self->request, &self->keys, s_store_key)))
        s_forget_values (self);
    self->bytes = self->keys.paused.bytes;
    self->next_read = 0;
    self->reads_again = false;
    for (uint32_t at = 0; at < self->keys.count; at++) {
        read_key_t *key = &self->keys.keys[at];
        key->reserved = self->reservation && s_is_lockable (key, at);
        self->bytes += (key->known ? key->value.size : 0) + node_cache_bytes (key->nodes);
    }
    if (!self->reservation)
        s_read_unlocked (self);
    else if (optimistic_claim_reads (self, 0, self->keys.count, true))
        reservation_acquire (self->reservation, s_yields_to_claims (self), s_reserved);
}

void
optimistic_read (optimistic_t *self, uint32_t progress)
{
    if (progress > 2 * self->progress) {
        self->progress = progress;
        optimistic_renew_deadline (self);
    }
    if (s_is_late (self))
        s_finish_with (self, ZGRID_TIMEOUT);
    else
        s_read (self);
}

static void
s_after_memory_wait (optimistic_t *self, bool is_claimed)
{
    self->renewed_at_bytes = 0;
    optimistic_renew_deadline (self);
    if (is_claimed)
        s_read (self);
    else
        s_finish_with (self, ZGRID_TIMEOUT);
}

//  ------------------------------------------------------------------------------------------------
//  Taking turns

//  Commands that are queued for an unreachable partition time out together, not one after the other.
static void
s_take_turn (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = s_of (request);
    (void) reply;
    (void) mark;
    if (!self->queue->stuck)
        optimistic_renew_deadline (self);
    if (self->queue->locked_turns && self->conflicts == 0) {
        self->queue->locked_turns--;
        self->conflicts = 1;
    }
    self->queued_ms = gateway_now (request->gateway) - self->queued_at;
    s_gather_followers (self);
    optimistic_read (self, 0);
}

uint64_t
optimistic_queue_of (const optimistic_t *self, bytes_t name)
{
    return hash_key (gateway_secret (self->request->gateway), name) | UINT64_C (1) << 63;
}

void
optimistic_start (optimistic_t *self, uint64_t number)
{
    hash_table_t *queues = gateway_key_queues (self->request->gateway);
    s_queue_t *queue = (s_queue_t *) hash_table_find (queues, number);
    self->queued_at = gateway_now (self->request->gateway);
    if (queue) {
        self->waiting = (deferred_t) { .request = self->request, .then = s_take_turn };
        TAILQ_INSERT_TAIL (&queue->waiting, &self->waiting, list);
        self->request->pending++;
        //  The command at the front may be waiting for that memory.
        read_set_free_values (&self->keys);
        optimistic_release_memory (self);
        return;
    }
    //  Without memory for a queue, the command runs out of turn
    if (number != OPTIMISTIC_NO_QUEUE && hash_table_reserve (queues)
        && (self->queue = mem_alloc_zero (1, sizeof (s_queue_t)))) {
        self->queue->link.hash = number;
        TAILQ_INIT (&self->queue->waiting);
        hash_table_add (queues, &self->queue->link);
    }
    if (!self->queue || !self->ops->join) {
        s_read (self);
        return;
    }
    //  Starting at the end of the gateway's turn lets the commands that have arrived with this one join it.
    self->waiting = (deferred_t) { .request = self->request, .then = s_take_turn };
    gateway_defer (self->request->gateway, &self->waiting);
    self->request->pending++;
}

//  ------------------------------------------------------------------------------------------------
//  Committing

static void
s_retry (optimistic_t *self, bool has_met_claim)
{
    self->has_met_claim = has_met_claim;
    reservation_release (&self->reservation);
    if (self->conflicts == 0 && self->queue)
        self->queue->locked_turns = S_LOCKED_TURNS;
    if (self->conflicts++ == 0) // However long the first attempt took, one with locks follows
        optimistic_renew_deadline (self);
    if (self->conflicts == S_CONFLICTS_MAX || s_is_late (self)) {
        s_finish_with (self, ZGRID_TIMEOUT);
        return;
    }
    s_forget_values (self);
    if (self->ops->conflict)
        self->ops->conflict (self);
    if (self->queue || self->keys.count == 0)
        s_read (self);
    else
        optimistic_start (self, optimistic_queue_of (self, buf_bytes (&self->keys.keys[0].name)));
}

//  The followers need the outcome even if their leader's client has gone.
static void
s_finish_all (optimistic_t *self, reply_t outcome)
{
    self->request->on_orphan_reply = NULL;
    s_share_outcome (self, &outcome);
    if (self->request->connection && !request_is_done (self->request))
        s_finish (self, &outcome);
}

//  The commit stands, whatever has become of its messages.
static void
s_published (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) reply;
    (void) mark;
    s_finish_all (s_of (request), (reply_t) { .status = ZGRID_OK });
}

static void
s_publish_and_finish (optimistic_t *self, reply_t outcome)
{
    if (outcome.status == ZGRID_OK && self->ops->collect_messages)
        self->ops->collect_messages (self);
    if (outcome.status == ZGRID_OK && publisher_send (&self->publisher, self->request, s_published))
        self->request->on_orphan_reply = s_published;
    else
        s_finish_all (self, outcome);
}

void
optimistic_sequence (optimistic_t *self, const user_t *user)
{
    buf_t map = BUF_INIT;
    uint32_t left = self->publisher.id.serial && user ? PUBLICATION_KEYS_MAX : 0;
    for (uint32_t at = 0; left && at < self->keys.count; at++) {
        const read_key_t *key = &self->keys.keys[at];
        if (!gateway_map (self->request->gateway, key->database, &map))
            self->changes.records.failed = true;
        else if ((key->used || key->watched) && users_may (user, RIGHT_WRITE, buf_bytes (&map))) {
            exec_value_sequence (&self->changes, buf_bytes (&map), buf_bytes (&key->name),
                                 publication_id_bytes (&self->publisher.id));
            left--;
        }
    }
    buf_clear (&map);
}

//  Handles the reply to a commit that was not refused.
static void
s_conclude (optimistic_t *self, const reply_t *reply)
{
    const redis_connection_t *connection = self->request->connection;
    mp_reader_t replies, records = mp_of (buf_bytes (&self->changes.records));
    request_t record;
    reply_t outcome = { .status = ZGRID_OK };
    if (self->reservation && reply->status == ZGRID_OK)
        reservation_committed (self->reservation);
    uint32_t count = self->changes.slices ? 0 : self->changes.records_count; // The commit has checked slices
    if (self->changes.slices ? reply->status != ZGRID_OK : !exec_value_open (reply, count, &replies))
        outcome.status = ZGRID_MAYBE;
    else if (self->changes.slices && reply->value.kind == VALUE_BYTES)
        publication_add_predecessors (&self->publisher.messages, reply->value.bytes);
    for (uint32_t at = 0; at < count && outcome.status == ZGRID_OK; at++) {
        exec_value_next (&replies, &outcome);
        if (outcome.status == ZGRID_NOTFOUND) // A collection is copied by removing its destination first
            outcome.status = ZGRID_OK;
        if (outcome.id == COMMIT_SEQUENCE_ID && outcome.value.kind == VALUE_BYTES)
            publication_add_predecessors (&self->publisher.messages, outcome.value.bytes);
        else if (connection && connection->tracker && wire_next_request (&records, &record) == WIRE_RECORD)
            tracker_note_write (connection->tracker, record.key, outcome.version);
    }
    s_publish_and_finish (self, outcome);
}

static bool
s_is_refusal (const reply_t *reply)
{
    return reply->status != ZGRID_OK && reply->status != ZGRID_MAYBE;
}

static void
s_committed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    optimistic_t *self = s_of (request);
    (void) mark;
    request->on_orphan_reply = NULL;
    if (self->changes.is_sliced && self->conflicts < S_SLICED_ATTEMPTS)
        optimistic_renew_deadline (self);
    if (reply->status == ZGRID_MISMATCH || reply->status == ZGRID_LOCKED) {
        //  A flush waits for all locks in its database, which it can do only without holding any itself.
        s_retry (self, reply->status == ZGRID_LOCKED && self->changes.has_flush);
        return;
    }
    if (s_is_refusal (reply))
        s_finish (self, reply);
    else
        s_conclude (self, reply);
}

static void
s_committed_orphan (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (!s_is_refusal (reply))
        s_conclude (s_of (request), reply);
}

//  Returns false if the command has only read one key, which needs no validation.
static bool
s_add_conditions (optimistic_t *self)
{
    exec_value_t *changes = &self->changes;
    buf_t map = BUF_INIT;
    uint32_t database = UINT32_MAX;
    for (uint32_t at = 0; at < self->keys.count; at++) {
        const read_key_t *key = &self->keys.keys[at];
        if (!key->used && !key->watched)
            continue;
        if (key->database != database && !gateway_map (self->request->gateway, key->database, &map))
            changes->conditions.failed = true;
        database = key->database;
        exec_value_condition (changes, buf_bytes (&map), buf_bytes (&key->name),
                              key->watched ? key->watched_version : key->version);
        uint64_t leases = read_key_lease_condition (key);
        if (leases)
            exec_value_condition (changes, buf_bytes (&map), buf_bytes (&key->name), leases);
    }
    buf_clear (&map);
    bool needs_commit = changes->records_count || changes->conditions_count > 1;
    if (needs_commit && self->reservation)
        reservation_hand_over (self->reservation, changes);
    return needs_commit;
}

void
optimistic_slice (optimistic_t *self, const user_t *user)
{
    exec_value_t *changes = &self->changes;
    buf_t encoded = BUF_INIT;
    self->verdict = ACL_ALLOWED;
    read_set_forget_nodes (&self->keys);
    if (!s_add_conditions (self)
        || !exec_value_slice (changes, gateway_config (self->request->gateway)->value_max))
        return;
    for (uint32_t at = 0; at < changes->slices->count && self->verdict == ACL_ALLOWED; at++) {
        const commit_part_t *slice = &changes->slices->items[at];
        const exec_value_t lists = { .conditions = slice->conditions,
                                     .conditions_count = slice->conditions_count,
                                     .records = slice->records,
                                     .records_count = slice->records_count };
        buf_reset (&encoded);
        if (exec_value_write (&lists, &encoded))
            self->verdict = acl_check_record (
                user, &(grid_request_t) { OP_EXEC,
                                          .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&encoded) } });
        else
            changes->records.failed = true;
    }
    buf_clear (&encoded);
}

void
optimistic_commit (optimistic_t *self)
{
    redis_request_t *request = self->request;
    exec_value_t *changes = &self->changes;
    if (changes->is_sliced ? !changes->slices && !changes->records.failed : !s_add_conditions (self))
        s_publish_and_finish (self, (reply_t) { .status = ZGRID_OK });
    else if (changes->slices && self->users_changes != gateway_users_changes (request->gateway))
        s_retry (self, false);
    else if (changes->slices && self->verdict != ACL_ALLOWED)
        request_refuse (request, self->verdict);
    else {
        if (changes->spread && self->queued_ms && gateway_group (request->gateway)->queued_ms)
            *gateway_group (request->gateway)->queued_ms += self->queued_ms;
        self->queued_ms = 0;
        if (changes->takeovers_count == 0)
            reservation_release (&self->reservation);
        request->on_orphan_reply = s_committed_orphan;
        transaction_send (request, changes, s_committed, 0);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Creation

void *
optimistic_new (redis_request_t *request, const optimistic_ops_t *ops, size_t size)
{
    gateway_t *gateway = request->gateway;
    if (request->forget)
        request->forget (request);
    request->forget = NULL;
    mem_free (request->memory);
    request->memory = NULL;
    optimistic_t *self = request_keep (request) ? request_state (request, size) : NULL;
    if (!self)
        return NULL;
    request->forget = s_forget;
    self->request = request;
    self->ops = ops;
    self->memory_wait.then = s_after_memory_wait;
    self->has_begun = true;
    TAILQ_INIT (&self->followers);
    self->keys.index.secret = gateway_secret (gateway);
    self->changes.partitions = gateway_config (gateway)->partitions;
    self->bytes_max = gateway_config (gateway)->memory_max;
    optimistic_renew_deadline (self);
    return self;
}

read_key_t *
optimistic_declare (optimistic_t *self, uint32_t database, bytes_t name)
{
    read_key_t *key = read_set_add (&self->keys, database, name);
    if (key)
        key->declared = key->used = true;
    else
        optimistic_fail_later (self, ZGRID_NOMEM);
    return key;
}

void
optimistic_fail_later (optimistic_t *self, unsigned status)
{
    s_note_failure (self, status, bytes_of (NULL, 0));
}
