//  reservation: see reservation.h.
//  SPDX-License-Identifier: MPL-2.0
#include "reservation.h"

#include <stdlib.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "redis/connection/commits.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/gateway_parts.h"
#include "redis/connection/request_impl.h"
#include "protocol/slot.h"

typedef enum { S_FREE = 0, S_LOCKED, S_HANDED_OVER } s_state_t;

struct reservation {
    redis_request_t inner; // Receives the replies, which may arrive after the client's request has ended
    redis_request_t *request;
    gateway_t *gateway;
    commits_claim_t claim;
    const read_set_t *keys;
    reservation_read_fn *read;
    redis_reply_fn *then;
    uint64_t *order;     // For each key its partition, and in the lower half its position; sorted
    uint32_t count;      // Of `order`
    uint32_t first, end; // The range of `order` that is being locked
    uint32_t home;       // The first partition that was locked, plus 1
    uint32_t releasing;  // Unanswered requests that unlock a partition
    bool extends;        // Not the first call of reservation_acquire
    bool yields;         // It respects claims
    bool in_doubt;       // An intent may be left for the resolver
    uint8_t states[];    // An s_state_t for each partition
};

reservation_t *
reservation_new (redis_request_t *request, const read_set_t *keys, reservation_read_fn *read)
{
    gateway_t *gateway = request->gateway;
    reservation_t *self = mem_alloc_zero (1, sizeof (reservation_t) + gateway_config (gateway)->partitions);
    if (!self || !commits_claim (gateway_parts (gateway)->commits, &self->claim)) {
        mem_free (self);
        return NULL;
    }
    self->claim.partitions = self->states;
    self->inner.system = true;
    self->inner.memory = self;
    self->request = request;
    self->gateway = gateway;
    self->keys = keys;
    self->read = read;
    return self;
}

static bytes_t
s_intent_key (const reservation_t *self, uint32_t partition, char key[INTENT_KEY_MAX])
{
    intent_key (key, self->claim.tags[partition], &self->claim.name);
    return bytes_str (key);
}

//  Sends an EXEC that stores the intent, or removes it if `intent` is NULL, and then executes the reads.
static bool
s_send (reservation_t *self, uint32_t partition, const buf_t *intent, const intent_list_t *reads,
        redis_reply_fn *then)
{
    static const intent_under_t unconditional = { .version = 0 };
    static const options_t report_claims = { .given = OPT_ticket, .ticket = 0 };
    char text[INTENT_KEY_MAX];
    bytes_t key = s_intent_key (self, partition, text);
    value_t stored = intent ? value_bytes (buf_bytes (intent)) : value_nil ();
    buf_t first = BUF_INIT, value = BUF_INIT;
    wire_request (&first, 1, intent ? OP_PUT : OP_DEL, intent_map (), &key, intent ? &stored : NULL, NULL);
    intent_exec (&value, &unconditional, NULL, &first, reads);
    commit_ask_t ask = { .op = OP_EXEC,
                         .key = key,
                         .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&value) },
                         .options = intent && self->yields ? &report_claims : NULL };
    bool sent = !value.failed
                && commits_ask (gateway_parts (self->gateway)->commits, &self->inner, &ask, then,
                                gateway_now (self->gateway));
    buf_clear (&first);
    buf_clear (&value);
    return sent;
}

//  ------------------------------------------------------------------------------------------------
//  Locking

static uint32_t
s_partition_at (const reservation_t *self, uint32_t at)
{
    return (uint32_t) (self->order[at] >> 32);
}

static const read_key_t *
s_key_at (const reservation_t *self, uint32_t at)
{
    return &self->keys->keys[(uint32_t) self->order[at]];
}

//  May release the reservation.
static void
s_finish (reservation_t *self, const reply_t *outcome)
{
    mem_free (self->order);
    self->order = NULL;
    self->extends = true;
    request_reply (self->request, self->then, outcome, 0);
}

static void
s_lock_next (reservation_t *self);

static void
s_locked (redis_request_t *inner, const reply_t *reply, uint64_t mark)
{
    reservation_t *self = inner->memory;
    reply_t one = *reply;
    mp_reader_t reader;
    (void) mark;
    if (exec_value_open (reply, 1, &reader))
        exec_value_next (&reader, &one);
    else if (reply->status == ZGRID_OK) // It was executed, but the values are lost: start over
        one = (reply_t) { .status = ZGRID_LOCKED };
    if (one.status == ZGRID_MAYBE) { // The client's changes have not been sent yet
        self->in_doubt = true;
        one = (reply_t) { .status = ZGRID_TIMEOUT };
    }
    if (one.status != ZGRID_OK || !self->request->connection) {
        s_finish (self, &one);
        return;
    }
    for (uint32_t at = self->first; at < self->end; at++)
        if (!s_key_at (self, at)->known) {
            exec_value_next (&reader, &one);
            self->read (self->request, &one, (uint32_t) self->order[at]);
        }
    s_lock_next (self);
}

//  Locks the current range. The intent replaces an earlier one, so it also lists the keys that are known.
static bool
s_lock_range (reservation_t *self)
{
    uint32_t partition = s_partition_at (self, self->first);
    exec_value_t lists = { .partitions = gateway_config (self->gateway)->partitions };
    buf_t map = BUF_INIT, parts = BUF_INIT, encoded = BUF_INIT;
    char home[INTENT_KEY_MAX];
    bool complete = true;
    for (uint32_t at = self->first; at < self->end; at++) {
        const read_key_t *key = s_key_at (self, at);
        options_t options = { .given = OPT_withttl | OPT_far | OPT_nodes
                                       | (read_key_watches_absence (key) ? OPT_watch : 0) };
        options.count = read_set_limit (self->keys, key);
        options.given |= (options.count ? OPT_count : 0) | read_set_peek_option (self->keys, key);
        value_t wanted = node_cache_request (key->nodes, gateway_words (self->gateway));
        complete = gateway_map (self->gateway, key->database, &map) && !gateway_words (self->gateway)->failed
                   && complete;
        grid_request_t get = { OP_GET, buf_bytes (&map), buf_bytes (&key->name), true, wanted, &options };
        exec_value_condition (&lists, get.map, get.key, 0);
        if (!key->known)
            exec_value_record (&lists, &get);
        commits_claim_key (gateway_parts (self->gateway)->commits, &self->claim, get.key);
    }
    self->home = self->home ? self->home : partition + 1;
    wire_add_bytes (&parts, s_intent_key (self, self->home - 1, home));
    intent_t intent = { .state = INTENT_PREPARED,
                        .patient = !self->extends,
                        .parts = { 1, buf_bytes (&parts) },
                        .conditions = { lists.conditions_count, buf_bytes (&lists.conditions) } };
    intent_list_t reads = { lists.records_count, buf_bytes (&lists.records) };
    intent_write (&encoded, &intent);
    bool sent = complete && !lists.conditions.failed && !lists.records.failed && !parts.failed
                && !encoded.failed && s_send (self, partition, &encoded, &reads, s_locked);
    if (sent)
        self->states[partition] = S_LOCKED;
    exec_value_clear (&lists);
    buf_clear (&map);
    buf_clear (&parts);
    buf_clear (&encoded);
    return sent;
}

//  Continues with the next partition that has an unknown key.
static void
s_lock_next (reservation_t *self)
{
    bool unknown = false;
    while (!unknown && self->end < self->count) {
        uint32_t partition = s_partition_at (self, self->end);
        self->first = self->end;
        for (; self->end < self->count && s_partition_at (self, self->end) == partition; self->end++)
            unknown = unknown || !s_key_at (self, self->end)->known;
    }
    if (!unknown || !s_lock_range (self))
        s_finish (self, &(reply_t) { .status = unknown ? ZGRID_NOMEM : ZGRID_OK });
}

void
reservation_acquire (reservation_t *self, bool yields, redis_reply_fn *then)
{
    self->yields = yields;
    self->then = then;
    self->request->pending++;
    self->end = self->count = 0;
    self->order = mem_alloc ((self->keys->count + 1) * sizeof *self->order);
    if (!self->order) {
        s_finish (self, &(reply_t) { .status = ZGRID_NOMEM });
        return;
    }
    for (uint32_t at = 0; at < self->keys->count; at++) {
        if (!self->keys->keys[at].reserved)
            continue;
        uint32_t slot = slot_of_key (buf_bytes (&self->keys->keys[at].name));
        self->order[self->count++] =
            (uint64_t) slot_partition (slot, gateway_config (self->gateway)->partitions) << 32 | at;
    }
    qsort (self->order, self->count, sizeof *self->order, bytes_compare8);
    s_lock_next (self);
}

//  ------------------------------------------------------------------------------------------------
//  Unlocking

void
reservation_hand_over (reservation_t *self, exec_value_t *changes)
{
    char text[INTENT_KEY_MAX];
    for (uint32_t partition = 0; partition < gateway_config (self->gateway)->partitions; partition++)
        if (self->states[partition] != S_FREE && (changes->spread || changes->partition == partition + 1)) {
            exec_value_take_over (changes, s_intent_key (self, partition, text));
            self->states[partition] = S_HANDED_OVER;
        }
}

void
reservation_committed (reservation_t *self)
{
    for (uint32_t partition = 0; partition < gateway_config (self->gateway)->partitions; partition++)
        if (self->states[partition] == S_HANDED_OVER)
            self->states[partition] = S_FREE;
}

static void
s_free_if_unlocked (reservation_t *self)
{
    if (self->releasing)
        return;
    char key[INTENT_KEY_MAX];
    for (uint32_t partition = 0; self->in_doubt && partition < gateway_config (self->gateway)->partitions;
         partition++)
        if (self->states[partition] != S_FREE)
            commits_abandon (gateway_parts (self->gateway)->commits, s_intent_key (self, partition, key));
    commits_end_claim (&self->claim);
    mem_free (self);
}

static void
s_unlocked (redis_request_t *inner, const reply_t *reply, uint64_t mark)
{
    reservation_t *self = inner->memory;
    (void) mark;
    self->in_doubt = self->in_doubt || reply->status != ZGRID_OK;
    self->releasing--;
    s_free_if_unlocked (self);
}

void
reservation_release (reservation_t **self_p)
{
    reservation_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    for (uint32_t partition = 0; partition < gateway_config (self->gateway)->partitions; partition++) {
        if (self->states[partition] == S_FREE)
            continue;
        if (s_send (self, partition, NULL, NULL, s_unlocked))
            self->releasing++;
        else
            self->in_doubt = true;
    }
    s_free_if_unlocked (self);
}
