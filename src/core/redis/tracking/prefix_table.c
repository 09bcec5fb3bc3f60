//  prefix_table: see prefix_table.h.
//  SPDX-License-Identifier: MPL-2.0
#include "prefix_table.h"

#include <sys/queue.h>

#include "base/mem.h"

typedef struct {
    hash_link_t link;
    LIST_HEAD (, prefix_entry) entries;
    size_t size;
    uint8_t data[];
} s_prefix_t;

struct prefix_entry {
    LIST_ENTRY (prefix_entry) list;
    s_prefix_t *prefix;
    void *owner;
};

void
prefix_table_clear (prefix_table_t *self)
{
    hash_table_clear (&self->prefixes, NULL);
    mem_free (self->lengths);
    *self = (prefix_table_t) { .secret = self->secret };
}

static s_prefix_t *
s_find (const prefix_table_t *self, bytes_t bytes)
{
    hash_link_t *link = hash_table_find (&self->prefixes, hash_key (self->secret, bytes));
    for (; link; link = hash_table_next (link)) {
        s_prefix_t *prefix = (s_prefix_t *) link;
        if (bytes_equal (bytes_of (prefix->data, prefix->size), bytes))
            return prefix;
    }
    return NULL;
}

//  Returns the index of this size in `lengths`, or the index at which it belongs.
static uint32_t
s_length_index (const prefix_table_t *self, size_t size)
{
    uint32_t index = 0;
    while (index < self->lengths_count && self->lengths[index].size < size)
        index++;
    return index;
}

static s_prefix_t *
s_insert (prefix_table_t *self, bytes_t bytes)
{
    if (!hash_table_reserve (&self->prefixes)
        || !mem_reserve (&self->lengths, &self->lengths_room, self->lengths_count, sizeof *self->lengths))
        return NULL;
    s_prefix_t *prefix = mem_alloc_zero (1, sizeof (s_prefix_t) + bytes.size);
    if (!prefix)
        return NULL;
    prefix->link.hash = hash_key (self->secret, bytes);
    prefix->size = bytes.size;
    if (bytes.size)
        memcpy (prefix->data, bytes.data, bytes.size);
    hash_table_add (&self->prefixes, &prefix->link);
    uint32_t index = s_length_index (self, bytes.size);
    prefix_length_t *length = &self->lengths[index];
    if (index == self->lengths_count || length->size != bytes.size) {
        memmove (length + 1, length, (self->lengths_count++ - index) * sizeof *length);
        *length = (prefix_length_t) { .size = bytes.size };
    }
    length->prefixes++;
    return prefix;
}

prefix_entry_t *
prefix_table_add (prefix_table_t *self, bytes_t prefix, void *owner)
{
    prefix_entry_t *entry = mem_alloc_zero (1, sizeof (prefix_entry_t));
    if (!entry)
        return NULL;
    entry->owner = owner;
    entry->prefix = s_find (self, prefix);
    if (!entry->prefix && !(entry->prefix = s_insert (self, prefix))) {
        mem_free (entry);
        return NULL;
    }
    LIST_INSERT_HEAD (&entry->prefix->entries, entry, list);
    return entry;
}

void
prefix_table_remove (prefix_table_t *self, prefix_entry_t *entry)
{
    s_prefix_t *prefix = entry->prefix;
    LIST_REMOVE (entry, list);
    mem_free (entry);
    if (!LIST_EMPTY (&prefix->entries))
        return;
    uint32_t index = s_length_index (self, prefix->size);
    prefix_length_t *length = &self->lengths[index];
    if (--length->prefixes == 0)
        memmove (length, length + 1, (--self->lengths_count - index) * sizeof *length);
    hash_table_remove (&self->prefixes, &prefix->link);
    mem_free (prefix);
}

bytes_t
prefix_entry_bytes (const prefix_entry_t *entry)
{
    return bytes_of (entry->prefix->data, entry->prefix->size);
}

void
prefix_table_match (const prefix_table_t *self, bytes_t key, void (*found) (void *arg, void *owner),
                    void *arg)
{
    for (uint32_t index = 0; index < self->lengths_count && self->lengths[index].size <= key.size; index++) {
        const s_prefix_t *prefix = s_find (self, bytes_of (key.data, self->lengths[index].size));
        const prefix_entry_t *entry;
        if (prefix)
            LIST_FOREACH (entry, &prefix->entries, list)
                found (arg, entry->owner);
    }
}
