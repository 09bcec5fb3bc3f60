//  read_set: see read_set.h.
//  SPDX-License-Identifier: MPL-2.0
#include "read_set.h"

#include "base/mem.h"
#include "data/tree/pages.h"
#include "storage/queues/leased_jobs.h"

#define S_TINY_VALUE 128
#define S_FREED_AT_ONCE 16384

read_key_t *
read_set_find (const read_set_t *self, uint32_t database, bytes_t name)
{
    uint32_t position = key_index_find (&self->index, database, name);
    return position == KEY_INDEX_NONE ? NULL : &self->keys[position];
}

static void
s_forget_leased (read_key_t *key)
{
    if (key->leased)
        buf_clear (key->leased);
    mem_free (key->leased);
    key->leased = nullptr;
}

static void
s_clear_key (read_key_t *key)
{
    buf_clear (&key->name);
    buf_clear (&key->value);
    node_cache_destroy (&key->nodes);
    s_forget_leased (key);
}

//  A buffer normally starts with 256 bytes, which is too much for a million short keys.
static void
s_copy_exactly (buf_t *buffer, bytes_t bytes)
{
    buf_reset (buffer);
    if (bytes.size > buffer->room) {
        buf_clear (buffer);
        buffer->data = mem_alloc (bytes.size);
        buffer->room = buffer->data ? bytes.size : 0;
        buffer->failed = !buffer->data;
    }
    buf_add (buffer, bytes.data, bytes.size);
}

read_key_t *
read_set_add (read_set_t *self, uint32_t database, bytes_t name)
{
    read_key_t *found = read_set_find (self, database, name), key = { .database = database };
    if (found)
        return found;
    s_copy_exactly (&key.name, name);
    if (key.name.failed || !mem_reserve (&self->keys, &self->capacity, self->count, sizeof key)
        || !key_index_add (&self->index, database, buf_bytes (&key.name), self->count)) {
        s_clear_key (&key);
        return NULL;
    }
    self->keys[self->count] = key;
    return &self->keys[self->count++];
}

void
read_set_prune (read_set_t *self)
{
    uint32_t kept = 0;
    while (kept < self->count && (self->keys[kept].declared || self->keys[kept].used))
        kept++;
    if (kept == self->count)
        return;
    kept = 0;
    key_index_reset (&self->index);
    for (uint32_t at = 0; at < self->count; at++) {
        read_key_t *key = &self->keys[at];
        if (key->declared || key->used || key->reserved) {
            (void) key_index_add (&self->index, key->database, buf_bytes (&key->name), kept);
            self->keys[kept++] = *key;
        } else
            s_clear_key (key);
    }
    self->count = kept;
}

static void
s_drop_paused (read_set_t *self)
{
    if (self->paused.state)
        self->paused.destroy (self->paused.state);
    self->paused = (paused_command_t) { 0 };
}

uint64_t
read_set_last_valid (const read_set_t *self, uint64_t wall)
{
    for (uint32_t at = 0; at < self->count; at++)
        if (self->keys[at].known && self->keys[at].expires_at)
            wall = sooner (wall, self->keys[at].expires_at - 1);
    return wall;
}

oversize_t
read_set_oversize (const read_set_t *self, uint64_t value_max)
{
    oversize_t found = { 0 };
    for (uint32_t at = 0; at < self->count; at++) {
        const read_key_t *key = &self->keys[at];
        uint64_t size = key->is_collection ? node_cache_largest (key->nodes) : key->value.size;
        if (size <= value_max)
            continue;
        found.largest = size > found.largest ? size : found.largest;
        found.bytes += key->value.size + node_cache_bytes (key->nodes);
    }
    return found;
}

void
read_set_pause (read_set_t *self, paused_command_t command)
{
    s_drop_paused (self);
    self->paused = command;
    self->pauses++;
    for (uint32_t at = 0; at < self->count; at++)
        self->keys[at].paused_version = self->keys[at].version;
}

void *
read_set_resume (read_set_t *self)
{
    for (uint32_t at = 0; self->paused.state && at < self->count; at++)
        if (self->keys[at].paused_version != self->keys[at].version)
            s_drop_paused (self);
    void *state = self->paused.state;
    self->paused = (paused_command_t) { 0 };
    return state;
}

void
read_set_forget_nodes (read_set_t *self)
{
    s_drop_paused (self);
    for (uint32_t at = 0; at < self->count; at++)
        if (node_cache_wanted (self->keys[at].nodes)) {
            node_cache_forget (self->keys[at].nodes);
            self->keys[at].known = false;
        }
}

void
read_set_free_values (read_set_t *self)
{
    read_set_forget_nodes (self);
    for (uint32_t at = 0; at < self->count; at++) {
        read_key_t *key = &self->keys[at];
        if (key->value.room <= S_TINY_VALUE && !key->nodes)
            continue;
        if (key->expected_size < key->value.size)
            key->expected_size = (uint32_t) key->value.size;
        node_cache_forget (key->nodes);
        buf_discard (&key->value);
        key->known = false;
    }
}

uint64_t
read_set_limit (const read_set_t *self, const read_key_t *key)
{
    //  The margin lets a value be read while others keep appending to it.
    return self->default_limit ? (uint64_t) self->default_limit + key->expected_size + key->expected_size / 8
                               : 0;
}

bool
read_set_touch_accessed (read_set_t *self)
{
    bool any = false;
    for (uint32_t at = 0; self->peeks && at < self->count; at++) {
        read_key_t *key = &self->keys[at];
        if (key->access == KEY_ACCESSED && key->version && !key->must_touch) {
            key->must_touch = any = true;
            key->known = false;
        }
    }
    return any;
}

void
read_set_clear (read_set_t *self)
{
    s_drop_paused (self);
    for (uint32_t at = 0; at < self->count; at++)
        s_clear_key (&self->keys[at]);
    key_index_clear (&self->index);
    mem_free (self->keys);
    *self = (read_set_t) { .index = self->index };
}

typedef struct {
    lazy_t lazy; // Must be first
    read_set_t set;
} discarded_t;

static bool
s_free_some (lazy_t *item, uint32_t *steps)
{
    read_set_t *set = &((discarded_t *) item)->set;
    uint32_t end = set->count;
    for (; *steps && set->count; lazy_spend (steps, 1))
        s_clear_key (&set->keys[--set->count]);
    mem_release (set->keys + set->count, (end - set->count) * sizeof *set->keys);
    if (set->count)
        return false;
    read_set_clear (set);
    mem_free (item);
    return true;
}

void
read_set_discard (read_set_t *self, lazy_queue_t *garbage)
{
    discarded_t *discarded = self->count > S_FREED_AT_ONCE ? mem_alloc (sizeof *discarded) : NULL;
    if (!discarded) {
        read_set_clear (self);
        return;
    }
    discarded->set = *self;
    *self = (read_set_t) { .index.secret = self->index.secret };
    lazy_add (garbage, &discarded->lazy, s_free_some);
}

bool
read_key_store (read_key_t *key, bytes_t value, uint64_t version, uint64_t expires_at)
{
    buf_reset (&key->value);
    if (version)
        s_copy_exactly (&key->value, value);
    key->known = !key->value.failed;
    key->contended = key->contended || (key->was_read && key->version != version);
    key->has_new_version = key->has_new_version || key->version != version;
    key->read_at_us = 0;
    key->was_read = true;
    key->version = version;
    key->expires_at = expires_at;
    key->is_collection = false;
    s_forget_leased (key);
    return key->known;
}

//  The leased jobs of a queue come first, under the number 0, which no node has. False: out of memory.
static bool
s_store_leased (read_key_t *key, mp_reader_t *nodes)
{
    mp_reader_t rest = *nodes;
    uint64_t number;
    bytes_t jobs;
    if (mp_at_end (&rest) || !mp_uint (&rest, &number) || number || !mp_bytes (&rest, &jobs))
        return true;
    *nodes = rest;
    key->leased = mem_alloc_zero (1, sizeof *key->leased);
    if (key->leased)
        s_copy_exactly (key->leased, jobs);
    return key->known = key->leased && !key->leased->failed;
}

//  A collection without leased jobs needs no condition, because taking a job changes its version.
uint64_t
read_key_lease_condition (const read_key_t *key)
{
    if (!key->has_copied_leases || (key->leased ? key->leased->size == 0 : key->is_collection))
        return 0;
    return leased_jobs_condition_of (key->leased ? buf_bytes (key->leased) : bytes_str (""));
}

//  A key that holds no collection has nil for a head, followed by its leased jobs and its value.
static bool
s_store_without_head (read_key_t *key, mp_reader_t leased, uint64_t version, uint64_t expires_at)
{
    mp_reader_t rest = leased;
    bytes_t value;
    return mp_skip (&rest) && mp_skip (&rest) && mp_bytes (&rest, &value)
           && read_key_store (key, value, version, expires_at) && s_store_leased (key, &leased);
}

bool
read_key_store_nodes (read_key_t *key, bytes_t result, uint64_t version, uint64_t expires_at)
{
    mp_reader_t reader = mp_of (result);
    bytes_t head;
    uint32_t count;
    if (!mp_array (&reader, &count))
        return false;
    mp_reader_t elements = reader;
    if (!mp_bytes (&reader, &head))
        return mp_skip (&elements) && s_store_without_head (key, elements, version, expires_at);
    if (!read_key_store (key, head, version, expires_at))
        return false;
    key->is_collection = true;
    if (!s_store_leased (key, &reader))
        return false;
    if (!head_may_have_nodes (head))
        return true;
    if (!key->nodes)
        key->nodes = node_cache_new ();
    node_cache_state_t state = key->nodes ? node_cache_store (key->nodes, head, reader, version)
                                          : NODES_NO_MEMORY;
    key->known = state == NODES_COMPLETE;
    return state != NODES_NO_MEMORY;
}
