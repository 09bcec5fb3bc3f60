//  intents: keys that a transaction over several partitions uses, between the preparation of its part here
//  and its end (commit/intent.h): no other EXEC uses them, and those with a condition are not changed at all.
//  SPDX-License-Identifier: MPL-2.0
#include "commit/intent.h"
#include "storage_impl.h"

#define S_RETRY_MS 2   // A transaction takes about a millisecond
#define S_FILTER 16384 // Bits

//  What somebody wants to use.
typedef struct {
    const op_context_t *call;
    const bytes_t *keys;
    uint32_t count;
    bool writes; // A single write: only conditions matter
    bool taken;
    uint64_t filter[S_FILTER / 64]; // Hashes of the keys, if there are many
} s_wish_t;

static uint32_t
s_bit (const s_wish_t *wish, bytes_t key)
{
    return (uint32_t) hash_key (&wish->call->storage->secret, key) % S_FILTER;
}

static bool
s_wants (const s_wish_t *wish, bytes_t key)
{
    if (wish->count > 1) {
        uint32_t bit = s_bit (wish, key);
        if (!(wish->filter[bit / 64] >> bit % 64 & 1))
            return false;
    }
    for (uint32_t at = 0; at < wish->count; at++)
        if (bytes_equal (wish->keys[at], key))
            return true;
    return false;
}

static void
s_look_at (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_wish_t *wish = arg;
    intent_t intent;
    bytes_t map, keys[2];
    request_t record;
    (void) slot;
    (void) hash;
    //  Who names the intent is its own transaction
    if (wish->taken || !intent_read (entry_value (entry), &intent) || intent.state != INTENT_PREPARED
        || s_wants (wish, entry_key (entry)))
        return;
    mp_reader_t reader = mp_of (intent.conditions.bytes);
    while (!wish->taken && intent_next_condition (&reader, &map, &keys[0]))
        wish->taken = s_wants (wish, keys[0]);
    reader = mp_of (intent.records.bytes);
    while (!wish->writes && !wish->taken && wire_next_request (&reader, &record) == WIRE_RECORD)
        for (uint32_t at = intent_keys_of (&record, keys); at--;)
            wish->taken = wish->taken || s_wants (wish, keys[at]);
}

//  The partition's intents; NULL: none.
static store_t *
s_store (const op_context_t *call)
{
    const map_t *map = call->storage->intents;
    store_t *store = map ? map_store (map, (uint32_t) (call->partition - call->storage->partitions)) : NULL;
    return store && store_entries (store) ? store : NULL;
}

static bool
s_is_taken (s_wish_t *wish, store_t *store)
{
    for (uint64_t at = 0; !wish->taken && at < INDEX_END;)
        at = index_visit (&store->index, at, s_look_at, wish);
    return wish->taken;
}

bool
intents_any (const op_context_t *call)
{
    return s_store (call) != NULL;
}

bool
intents_allow (const op_context_t *call, const bytes_t *keys, uint32_t count)
{
    store_t *store = s_store (call);
    s_wish_t wish = { .call = call, .keys = keys, .count = count };
    for (uint32_t at = 0; store && at < count; at++) {
        uint32_t bit = s_bit (&wish, keys[at]);
        wish.filter[bit / 64] |= UINT64_C (1) << bit % 64;
    }
    return !store || LEFT_OUT (intent_keys) || !s_is_taken (&wish, store);
}

bool
intents_admit (op_context_t *call, bytes_t key)
{
    store_t *store = s_store (call);
    s_wish_t wish = { .call = call, .keys = &key, .count = 1, .writes = true };
    return !store || LEFT_OUT (intent_keys) || !s_is_taken (&wish, store) || call_again (call, S_RETRY_MS);
}

bool
intents_refuse (op_context_t *call, bool patient)
{
    if (patient)
        return call_again (call, S_RETRY_MS);
    call_refuse (call, ZGRID_LOCKED, "another transaction uses these keys");
    return false;
}
