//  read_set: see read_set.h.
//  SPDX-License-Identifier: MPL-2.0
#include "read_set.h"

#include <stdlib.h>

#include "base/mem.h"
#include "collection/pages.h"

#define S_DOUBLINGS 12

read_key_t *
read_set_find (const read_set_t *self, uint32_t database, bytes_t name)
{
    uint32_t position = key_index_find (&self->index, database, name);
    return position == KEY_INDEX_NONE ? NULL : &self->keys[position];
}

static void
s_clear_key (read_key_t *key)
{
    buf_clear (&key->name);
    buf_clear (&key->value);
    buf_clear (&key->nodes);
    buf_clear (&key->node_places);
    buf_clear (&key->wanted);
}

read_key_t *
read_set_add (read_set_t *self, uint32_t database, bytes_t name)
{
    read_key_t *found = read_set_find (self, database, name), key = { .database = database };
    if (found)
        return found;
    buf_add (&key.name, name.data, name.size);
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
        if (key->declared || key->used) {
            (void) key_index_add (&self->index, key->database, buf_bytes (&key->name), kept);
            self->keys[kept++] = *key;
        } else
            s_clear_key (key);
    }
    self->count = kept;
}

void
read_set_clear (read_set_t *self)
{
    for (uint32_t at = 0; at < self->count; at++)
        s_clear_key (&self->keys[at]);
    key_index_clear (&self->index);
    mem_free (self->keys);
    *self = (read_set_t) { .index = self->index };
}

bool
read_key_store (read_key_t *key, bytes_t value, uint64_t version, int64_t ttl)
{
    buf_reset (&key->value);
    if (version)
        buf_add (&key->value, value.data, value.size);
    key->known = !key->value.failed;
    key->version = version;
    key->ttl = ttl;
    key->is_collection = false;
    return key->known;
}

//  ------------------------------------------------------------------------------------------------
//  The nodes of collections

typedef struct {
    uint64_t number; // Must be first
    bytes_t value;
} s_node_t;

bool
read_key_store_nodes (read_key_t *key, bytes_t result, uint64_t version, int64_t ttl)
{
    bytes_t head;
    uint32_t count;
    buf_reset (&key->nodes);
    buf_reset (&key->node_places);
    buf_add (&key->nodes, result.data, result.size);
    mp_reader_t reader = mp_of (buf_bytes (&key->nodes));
    if (key->nodes.failed || !mp_array (&reader, &count) || !mp_bytes (&reader, &head)
        || !read_key_store (key, head, version, ttl))
        return false;
    for (s_node_t node;
         !mp_at_end (&reader) && mp_uint (&reader, &node.number) && mp_bytes (&reader, &node.value);)
        buf_add (&key->node_places, &node, sizeof node);
    if (key->node_places.size)
        qsort (key->node_places.data, key->node_places.size / sizeof (s_node_t), sizeof (s_node_t),
               bytes_compare8);
    key->is_collection = true;
    key->rounds += key->fetched_count != key->wanted_count;
    key->fetched_count = key->wanted_count;
    return key->known = !key->node_places.failed;
}

node_answer_t
read_key_find_node (const read_key_t *key, uint64_t number, bytes_t *value)
{
    const s_node_t *nodes = (const s_node_t *) (void *) key->node_places.data;
    for (size_t low = 0, high = key->node_places.size / sizeof *nodes; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (nodes[middle].number == number) {
            *value = nodes[middle].value;
            return NODE_FOUND;
        }
        *(nodes[middle].number < number ? &low : &high) = nodes[middle].number < number ? middle + 1 : middle;
    }
    mp_reader_t wanted = mp_of (buf_bytes (&key->wanted));
    uint64_t asked;
    for (uint32_t at = 0;
         at < key->fetched_count && mp_uint (&wanted, &asked) && mp_skip (&wanted) && mp_skip (&wanted); at++)
        if (asked == number)
            return NODE_ABSENT;
    return NODE_UNKNOWN;
}

//  The nodes of a list or stream are numbered roughly in their order. Doubling the radius in each round keeps
//  the cost of a script that works through a queue linear.
void
read_key_want_node (read_key_t *key, uint64_t number, bytes_t command)
{
    collection_type_t type = head_type (buf_bytes (&key->value));
    bool is_in_order = type == COLLECTION_LIST || type == COLLECTION_STREAM;
    wire_add_uint (&key->wanted, number);
    wire_add_uint (&key->wanted,
                   is_in_order ? (1u << (key->rounds < S_DOUBLINGS ? key->rounds : S_DOUBLINGS)) - 1 : 0);
    buf_add (&key->wanted, command.data, command.size);
    key->wanted_count++;
    key->known = false;
}

value_t
read_key_wanted (const read_key_t *key, buf_t *room)
{
    buf_reset (room);
    if (key->wanted_count == 0)
        return value_nil ();
    wire_add_array (room, 3 * key->wanted_count);
    buf_add (room, key->wanted.data, key->wanted.size);
    room->failed = room->failed || key->wanted.failed;
    return room->failed ? value_nil () : (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (room) };
}
