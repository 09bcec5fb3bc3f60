//  node_cache: see node_cache.h.
//  SPDX-License-Identifier: MPL-2.0
#include "node_cache.h"

#include "base/hash_table.h"
#include "base/mem.h"
#include "collection/collection.h"
#include "base/timer_heap.h"

#define S_DOUBLINGS 12
#define S_MISSES 16 // A run may lack this many nodes beyond twice those that it has wanted before
#define S_PAGE 512  // Nodes in one request by number
#define S_COMMAND_BYTES (128U << 10) // Longer commands take the primary more than a few milliseconds

typedef struct {
    hash_link_t link; // hash_mix of the number, which is a bijection
    size_t size;
    uint8_t data[];
} cached_node_t;

typedef struct {
    hash_link_t link;
    uint32_t position; // In the order in which nodes were wanted
} wanted_node_t;

struct node_cache {
    hash_table_t nodes, wanted;
    uint64_t version, bytes;
    buf_t commands; // Triples of a node number, a radius and a command
    buf_t listed;   // Numbers (u64) of the nodes that remain to be fetched
    uint32_t wanted_count;
    uint32_t fetched_count; // How many of the wanted nodes have been asked for
    uint32_t rounds;        // Reads that have asked for more
    bool wants_all;
};

node_cache_t *
node_cache_new (void)
{
    return mem_alloc_zero (1, sizeof (node_cache_t));
}

void
node_cache_destroy (node_cache_t **self_p)
{
    node_cache_t *self = *self_p;
    if (!self)
        return;
    hash_table_clear (&self->nodes, mem_free);
    hash_table_clear (&self->wanted, mem_free);
    buf_clear (&self->commands);
    buf_clear (&self->listed);
    mem_free (self);
    *self_p = NULL;
}

node_answer_t
node_cache_find (const node_cache_t *self, uint64_t number, bytes_t *value)
{
    const cached_node_t *node = (const cached_node_t *) hash_table_find (&self->nodes, hash_mix (number));
    if (node) {
        *value = bytes_of (node->data, node->size);
        return NODE_FOUND;
    }
    const wanted_node_t *wanted = (const wanted_node_t *) hash_table_find (&self->wanted, hash_mix (number));
    return wanted && wanted->position < self->fetched_count ? NODE_ABSENT : NODE_UNKNOWN;
}

//  Adds a link for a number that the table lacks. Returns NULL if out of memory.
static void *
s_add (hash_table_t *table, uint64_t number, size_t size)
{
    hash_link_t *link = hash_table_reserve (table) ? mem_alloc (size) : NULL;
    if (link) {
        link->hash = hash_mix (number);
        hash_table_add (table, link);
    }
    return link;
}

//  Looking up a tenth of the members reads nearly every node, and takes much longer than walking through
//  them. That does not hold for a hash, whose values may be nodes of their own.
static bool
s_is_cheaper_whole (bytes_t head, size_t command_bytes)
{
    bool is_set = head_type (head) == COLLECTION_SET || head_type (head) == COLLECTION_ZSET;
    return is_set && command_bytes > S_COMMAND_BYTES && command_bytes > collection_count (head);
}

//  The nodes of a list or stream are numbered roughly in their order. Doubling the radius in each round keeps
//  the cost of a script that works through a queue linear.
bool
node_cache_want (node_cache_t *self, bytes_t head, uint64_t number, bytes_t command)
{
    if (!hash_table_find (&self->wanted, hash_mix (number))) {
        wanted_node_t *wanted = s_add (&self->wanted, number, sizeof *wanted);
        if (wanted)
            wanted->position = self->wanted_count;
        self->commands.failed = self->commands.failed || !wanted;
    }
    self->wants_all = self->wants_all || !command.size
                      || s_is_cheaper_whole (head, self->commands.size + command.size);
    if (!self->wants_all) {
        bool is_in_order = head_type (head) == COLLECTION_LIST || head_type (head) == COLLECTION_STREAM;
        wire_add_uint (&self->commands, number);
        wire_add_uint (&self->commands, is_in_order ? (1U << sooner (self->rounds, S_DOUBLINGS)) - 1 : 0);
        buf_add (&self->commands, command.data, command.size);
    }
    return ++self->wanted_count >= 2 * self->fetched_count + S_MISSES;
}

uint32_t
node_cache_wanted (const node_cache_t *self)
{
    return self ? self->wanted_count : 0;
}

uint64_t
node_cache_bytes (const node_cache_t *self)
{
    return self ? self->bytes : 0;
}

static size_t
s_page_bytes (const node_cache_t *self)
{
    return sooner (self->listed.size, S_PAGE * sizeof (uint64_t));
}

value_t
node_cache_request (const node_cache_t *self, buf_t *room)
{
    buf_reset (room);
    if (node_cache_wanted (self) == 0)
        return value_nil ();
    if (self->listed.size) {
        wire_add_array (room, (uint32_t) (3 * s_page_bytes (self) / sizeof (uint64_t)));
        for (size_t at = self->listed.size - s_page_bytes (self); at < self->listed.size;
             at += sizeof (uint64_t)) {
            wire_add_uint (room, bytes_load8 (self->listed.data + at));
            wire_add_uint (room, 0);
            wire_add_nil (room);
        }
    } else if (self->wants_all) {
        wire_add_array (room, 3);
        wire_add_uint (room, 0);
        wire_add_uint (room, 0);
        wire_add_array (room, 1);
        wire_add_text (room, "PACK");
    } else {
        wire_add_array (room, 3 * self->wanted_count);
        buf_add (room, self->commands.data, self->commands.size);
    }
    room->failed = room->failed || self->commands.failed;
    return room->failed ? value_nil () : (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (room) };
}

static bool
s_store_node (node_cache_t *self, uint64_t number, const mp_token_t *value)
{
    if (hash_table_find (&self->nodes, hash_mix (number)))
        return true;
    if (value->kind != MP_BYTES) {
        buf_add (&self->listed, &number, sizeof number);
        return !self->listed.failed;
    }
    cached_node_t *node = s_add (&self->nodes, number, sizeof *node + value->bytes.size);
    if (!node)
        return false;
    node->size = value->bytes.size;
    memcpy (node->data, value->bytes.data, node->size);
    self->bytes += sizeof *node + node->size;
    return true;
}

node_cache_state_t
node_cache_store (node_cache_t *self, mp_reader_t nodes, uint64_t version)
{
    bool was_page = self->listed.size != 0;
    self->listed.size -= s_page_bytes (self);
    if (version != self->version) {
        hash_table_clear (&self->nodes, mem_free);
        buf_clear (&self->listed);
        self->bytes = 0;
        self->version = version;
        if (was_page) // The commands may read other nodes now
            return NODES_INCOMPLETE;
    }
    uint64_t number;
    for (mp_token_t value; !mp_at_end (&nodes) && mp_uint (&nodes, &number) && mp_next (&nodes, &value);)
        if (!s_store_node (self, number, &value))
            return NODES_NO_MEMORY;
    self->rounds += self->fetched_count != self->wanted_count;
    self->fetched_count = self->wanted_count;
    return self->listed.size ? NODES_INCOMPLETE : NODES_COMPLETE;
}
