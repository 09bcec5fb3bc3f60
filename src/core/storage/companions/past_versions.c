//  past_versions: see past_versions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "past_versions.h"

#include "base/hash.h"
#include "base/mem.h"

typedef struct {
    hash_link_t link; // hash_mix of its number, which is a bijection
    size_t size;
    uint8_t data[];
} past_node_t;

struct past_version {
    past_address_t address;
    bytes_t head;
    uint64_t read_at, bytes;
    hash_table_t nodes;
    uint8_t data[]; // The map, the key and the head
};

static past_version_t *
s_remove (past_versions_t *self, uint32_t at)
{
    past_version_t *past = self->items[at];
    for (self->count--; at < self->count; at++)
        self->items[at] = self->items[at + 1];
    return past;
}

static void
s_drop (past_versions_t *self, uint32_t at)
{
    past_version_t *past = s_remove (self, at);
    self->bytes -= past->bytes;
    hash_table_clear (&past->nodes, mem_free);
    mem_free (past);
}

const past_version_t *
past_versions_find (past_versions_t *self, const past_address_t *address, uint64_t now)
{
    for (uint32_t at = 0; at < self->count; at++) {
        const past_address_t *kept = &self->items[at]->address;
        if (kept->version == address->version && bytes_equal (kept->key, address->key)
            && bytes_equal (kept->map, address->map)) {
            past_version_t *past = s_remove (self, at);
            past->read_at = now;
            return self->items[self->count++] = past;
        }
    }
    return NULL;
}

static bytes_t
s_copy (uint8_t **to, bytes_t bytes)
{
    if (bytes.size)
        memcpy (*to, bytes.data, bytes.size);
    *to += bytes.size;
    return bytes_of (*to - bytes.size, bytes.size);
}

bool
past_versions_keep (past_versions_t *self, const past_address_t *address, bytes_t head, uint64_t now)
{
    if (past_versions_find (self, address, now))
        return true;
    size_t size = sizeof (past_version_t) + address->map.size + address->key.size + head.size;
    past_version_t *past = mem_alloc (size);
    if (!past)
        return false;
    if (self->count == PAST_VERSIONS_MAX)
        s_drop (self, 0);
    *past = (past_version_t) { *address, .read_at = now, .bytes = size };
    uint8_t *room = past->data;
    past->address.map = s_copy (&room, address->map);
    past->address.key = s_copy (&room, address->key);
    past->head = s_copy (&room, head);
    self->bytes += size;
    self->items[self->count++] = past;
    return true;
}

//  Without memory for the copy, the version expires when a reader gets to this node.
static void
s_save (past_versions_t *self, past_version_t *past, uint64_t number, bytes_t value)
{
    if (hash_table_find (&past->nodes, hash_mix (number)) || !hash_table_reserve (&past->nodes))
        return;
    past_node_t *node = mem_alloc (sizeof *node + value.size);
    if (!node)
        return;
    *node = (past_node_t) { .link.hash = hash_mix (number), .size = value.size };
    memcpy (node->data, value.data, value.size);
    hash_table_add (&past->nodes, &node->link);
    past->bytes += sizeof *node + value.size;
    self->bytes += sizeof *node + value.size;
}

void
past_versions_save_node (past_versions_t *self, uint32_t partition, bytes_t key, bytes_t value,
                         uint64_t version)
{
    const uint8_t *id = key.data + PAGES_TAG_SIZE;
    for (uint32_t at = 0; at < self->count; at++) {
        past_version_t *past = self->items[at];
        if (past->address.partition == partition && version <= past->address.version
            && head_may_have_nodes (past->head) && memcmp (past->head.data + HEAD_ID, id, PAGES_ID_SIZE) == 0)
            s_save (self, past, pages_load6 (id + PAGES_ID_SIZE), value);
    }
    while (self->count && self->bytes > self->limit)
        s_drop (self, 0);
}

void
past_versions_expire (past_versions_t *self, uint64_t now)
{
    while (self->count && now >= self->items[0]->read_at + PAST_VERSIONS_IDLE_MS)
        s_drop (self, 0);
}

void
past_versions_clear (past_versions_t *self)
{
    while (self->count)
        s_drop (self, self->count - 1);
}

page_view_t
past_version_head (const past_version_t *self)
{
    //  `stored` only has to show that the head is not new.
    return (page_view_t) { 0, self->head.data, self->head.size, self->address.version,
                           (void *) (uintptr_t) self };
}

bool
past_version_read (const past_version_t *self, page_view_t *view)
{
    const past_node_t *node = (const past_node_t *) hash_table_find (&self->nodes, hash_mix (view->number));
    if (node)
        *view = (page_view_t) { .number = view->number, .data = node->data, .size = node->size };
    return node || (view->data && view->version <= self->address.version);
}
