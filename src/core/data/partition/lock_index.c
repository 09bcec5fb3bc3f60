//  lock_index: see lock_index.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lock_index.h"

#include "base/mem.h"
#include "intent.h"
#include "protocol/queue_keys.h"
#include "read_guard.h"

typedef struct indexed_intent indexed_intent_t;

//  The hash is that of a key, or the complement of that of a map.
typedef struct {
    hash_link_t link;
    const indexed_intent_t *intent;
    bool writes;
} key_lock_t;

struct indexed_intent {
    hash_link_t link; // The hash covers the intent's key and version
    uint64_t holder, summary;
    promise_t promise;
    uint64_t prepared_at;
    bool by_parts;
    open_intent_t open; // The key follows the locks. It is empty if the intent needs no resolver
    bool exists;        // The current update has found it in the store
    uint32_t count;
    key_lock_t locks[];
};

typedef struct {
    lock_index_t *index;
    const hash_secret_t *secret;
    indexed_intent_t *adding;
    bytes_t last_map;
} update_t;

void
lock_index_clear (lock_index_t *self)
{
    hash_table_clear (&self->locks, NULL);
    hash_table_clear (&self->intents, mem_free);
    *self = (lock_index_t) { 0 };
}

uint64_t
lock_index_holder (bytes_t intent_key)
{
    return intent_key.size ? hash_bytes (intent_key_without_slice (intent_key)) : 0;
}

static key_lock_t *
s_add_lock (const update_t *update, uint64_t hash)
{
    hash_table_t *locks = &update->index->locks;
    for (hash_link_t *link = hash_table_find (locks, hash); link; link = hash_table_next (link))
        if (((const key_lock_t *) link)->intent == update->adding)
            return (key_lock_t *) link;
    key_lock_t *lock = &update->adding->locks[update->adding->count++];
    *lock = (key_lock_t) { .link.hash = hash, .intent = update->adding };
    (void) hash_table_reserve (locks); // Only the first call can fail, and s_add_intent has made it
    hash_table_add (locks, &lock->link);
    return lock;
}

uint64_t
lock_index_hash (const hash_secret_t *secret, bytes_t key)
{
    return hash_key (secret, queue_key_of_schedule (key));
}

uint64_t
lock_index_pin (const hash_secret_t *secret, bytes_t map, bytes_t key)
{
    return hash_key (secret, key) ^ hash_mix (hash_key (secret, map));
}

static void
s_add_key (update_t *update, bytes_t map, bytes_t key, bool writes)
{
    update->adding->summary |= read_guard_bit (hash_key (update->secret, key));
    s_add_lock (update, lock_index_hash (update->secret, key))->writes |= writes;
    if (!bytes_equal (map, update->last_map))
        s_add_lock (update, ~hash_key (update->secret, map));
    update->last_map = map;
}

static void
s_add_record (update_t *update, const request_t *record)
{
    bytes_t keys[2];
    options_t options;
    const char *why = NULL;
    if (record->op == OP_HELD)
        s_add_lock (update, lock_index_pin (update->secret, record->map, record->key));
    else
        s_add_key (update, record->map, record->key, op_info (record->op)->writes);
    if (intent_keys_of (record, keys) < 2)
        return;
    bool has_other_map = options_decode (record->options, &options, &why) && (options.given & OPT_into);
    s_add_key (update, has_other_map ? options.into : record->map, keys[1], true);
}

//  Returns NULL if out of memory.
static indexed_intent_t *
s_add_intent (update_t *update, entry_t *entry, uint64_t hash)
{
    lock_index_t *self = update->index;
    intent_t intent;
    bool is_open = intent_read (entry_value (entry), &intent) && intent.state != INTENT_ABORTED;
    bytes_t name = bytes_of (entry_key (entry).data, is_open ? entry_key (entry).size : 0);
    if (!is_open || intent.state != INTENT_PREPARED)
        intent = (intent_t) { 0 };
    size_t keys = intent.conditions.count + (size_t) 2 * intent.records.count;
    if (!hash_table_reserve (&self->intents) || !hash_table_reserve (&self->locks))
        return NULL;
    update->adding = mem_alloc (sizeof (indexed_intent_t) + 2 * keys * sizeof (key_lock_t) + name.size);
    if (!update->adding)
        return NULL;
    *update->adding = (indexed_intent_t) { .link.hash = hash,
                                           .promise = self->next_promise,
                                           .prepared_at = self->next_prepared_at,
                                           .by_parts = intent.by_parts,
                                           .holder = lock_index_holder (entry_key (entry)) };
    name.data = memcpy (update->adding->locks + 2 * keys, name.data, name.size);
    update->adding->open = (open_intent_t) { .key = name,
                                             .version = entry_version (entry),
                                             .locks_keys = keys > 0 };
    hash_table_add (&self->intents, &update->adding->link);
    update->last_map = bytes_of (NULL, 0);

    mp_reader_t reader = mp_of (intent.conditions.bytes);
    for (bytes_t map, key; intent_next_condition (&reader, &map, &key);)
        s_add_key (update, map, key, false);
    reader = mp_of (intent.records.bytes);
    for (request_t record; wire_next_request (&reader, &record) == WIRE_RECORD;)
        s_add_record (update, &record);
    return update->adding;
}

static uint64_t
s_hash_intent (const hash_secret_t *secret, const entry_t *entry)
{
    return hash_key (secret, entry_key (entry)) ^ hash_mix (entry_version (entry));
}

static void
s_visit (void *arg, slot_t *slot, entry_t *entry, uint64_t slot_hash)
{
    update_t *update = arg;
    (void) slot;
    (void) slot_hash;
    uint64_t hash = s_hash_intent (update->secret, entry);
    indexed_intent_t *intent = (indexed_intent_t *) hash_table_find (&update->index->intents, hash);
    if (!intent)
        intent = s_add_intent (update, entry, hash);
    if (intent)
        intent->exists = true;
    else
        update->index->is_incomplete = true;
}

static void
s_add_promise (promise_t *sum, const indexed_intent_t *intent)
{
    sum->entries += intent->promise.entries;
    sum->bytes += intent->promise.bytes;
    sum->deferred_bytes += intent->promise.deferred_bytes;
}

static void
s_remove_intent (lock_index_t *self, indexed_intent_t *intent)
{
    for (uint32_t at = 0; at < intent->count; at++)
        hash_table_remove (&self->locks, &intent->locks[at].link);
    hash_table_remove (&self->intents, &intent->link);
    mem_free (intent);
}

void
lock_index_update (lock_index_t *self, store_t *intents, const hash_secret_t *secret)
{
    update_t update = { .index = self, .secret = secret };
    if (!intents) {
        lock_index_clear (self);
        return;
    }
    self->is_incomplete = false;
    for (uint64_t cursor = 0; cursor < INDEX_END;)
        cursor = index_visit (&intents->index, cursor, s_visit, &update);

    self->summary = self->is_incomplete ? READ_GUARD_ALL_KEYS : 0;
    self->promised = self->next_promise = (promise_t) { 0 };
    self->next_prepared_at = 0;
    size_t place = 0;
    for (hash_link_t *link = hash_table_each (&self->intents, &place, NULL); link;) {
        indexed_intent_t *intent = (indexed_intent_t *) link;
        link = hash_table_each (&self->intents, &place, link);
        if (intent->exists) {
            intent->exists = false;
            self->summary |= intent->summary;
            s_add_promise (&self->promised, intent);
        } else
            s_remove_intent (self, intent);
    }
    if (self->locks.count == 0)
        hash_table_clear (&self->locks, NULL);
}

void
lock_index_visit (const lock_index_t *self, void (*visit) (void *arg, open_intent_t *intent), void *arg)
{
    size_t place = 0;
    for (hash_link_t *link = NULL; (link = hash_table_each (&self->intents, &place, link));)
        if (((indexed_intent_t *) link)->open.key.size)
            visit (arg, &((indexed_intent_t *) link)->open);
}

bool
lock_index_conflicts (const lock_index_t *self, uint64_t key_hash, const uint64_t own[2])
{
    for (hash_link_t *link = hash_table_find (&self->locks, key_hash); link; link = hash_table_next (link)) {
        uint64_t holder = ((const key_lock_t *) link)->intent->holder;
        if (holder != own[0] && holder != own[1])
            return true;
    }
    return self->is_incomplete;
}

bool
lock_index_may_have_changed (const lock_index_t *self, uint64_t key_hash)
{
    for (hash_link_t *link = hash_table_find (&self->locks, key_hash); link; link = hash_table_next (link)) {
        const key_lock_t *lock = (const key_lock_t *) link;
        if (lock->writes && lock->intent->by_parts)
            return true;
    }
    return self->is_incomplete;
}

bool
lock_index_has_map (const lock_index_t *self, uint64_t map_hash)
{
    return self->is_incomplete || hash_table_find (&self->locks, ~map_hash);
}

bool
lock_index_may_be_acknowledged (const lock_index_t *self, uint64_t map_hash, uint64_t time)
{
    for (hash_link_t *link = hash_table_find (&self->locks, ~map_hash); link; link = hash_table_next (link)) {
        const indexed_intent_t *intent = ((const key_lock_t *) link)->intent;
        if (intent->by_parts && intent->prepared_at <= time)
            return true;
    }
    return self->is_incomplete;
}

uint64_t
lock_index_prepared_at (const lock_index_t *self, const hash_secret_t *secret, const entry_t *intent)
{
    const hash_link_t *link = hash_table_find (&self->intents, s_hash_intent (secret, intent));
    return link ? ((const indexed_intent_t *) link)->prepared_at : 0;
}

void
lock_index_add_promises (const lock_index_t *self, uint64_t map_hash, promise_t *sum)
{
    for (hash_link_t *link = hash_table_find (&self->locks, ~map_hash); link; link = hash_table_next (link))
        s_add_promise (sum, ((const key_lock_t *) link)->intent);
}
