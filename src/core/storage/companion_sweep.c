//  companion_sweep: see companion_sweep.h.
//  SPDX-License-Identifier: MPL-2.0
#include "companion_sweep.h"

#include "collection/garbage.h"
#include "replication/replica.h"
#include "op_collection.h"

#define S_LEASES_MAX 4096
#define S_GARBAGE_MAX 64
#define S_LEASES_PER_TICK 64
#define S_NODES_PER_STEP 32  // Takes about as long as a request, so that no client notices
#define S_BACKLOG_PER_STEP 4 // A tick takes one more step for this many waiting collections

typedef struct {
    uint32_t map, local;
    uint8_t key[PAGES_KEY_SIZE];
    uint8_t key_size;
    uint8_t padding[2];
} s_due_t;

void
companion_note_due (storage_t *storage, const store_t *store, bytes_t key)
{
    bool is_garbage = key.size == PAGES_KEY_SIZE;
    buf_t *list = is_garbage ? &storage->due.garbage : &storage->due.leases;
    s_due_t due = { ((const map_t *) store->map)->number, store->partition, .key_size = (uint8_t) key.size };
    if (key.size > sizeof due.key || list->size / sizeof due >= (is_garbage ? S_GARBAGE_MAX : S_LEASES_MAX)
        || storage->sandbox.read_node || !replica_serves (storage, &storage->partitions[store->partition]))
        return;
    memcpy (due.key, key.data, key.size);
    for (size_t at = 0; is_garbage && at < list->size; at += sizeof due)
        if (memcmp (list->data + at, &due, sizeof due) == 0)
            return;
    buf_add (list, &due, sizeof due);
    list->failed = false;
}

//  Takes the last item from a list. Returns its entry, or NULL if there is nothing to do for it now.
static const entry_t *
s_pop (storage_t *storage, buf_t *list, s_due_t *due, const map_t **map_p)
{
    list->size -= sizeof *due;
    memcpy (due, list->data + list->size, sizeof *due);
    const map_t *map = *map_p = map_numbered (storage, due->map);
    const partition_t *part = &storage->partitions[due->local];
    store_t *store = map && is_companion (map_name (map)) ? map_store (map, due->local) : NULL;
    bytes_t key = bytes_of (due->key, due->key_size);
    if (!store || !replica_serves (storage, part) || replica_full (storage, part)
        || storage->cluster.restoring)
        return NULL;
    return store_find (store, hash_key (&storage->secret, key), key).entry;
}

bool
companion_free_garbage (storage_t *storage, uint64_t now)
{
    draft_t *draft = &storage->cleanup;
    const map_t *map;
    s_due_t due;
    if (storage->due.garbage.size == 0 || !s_pop (storage, &storage->due.garbage, &due, &map))
        return false;
    partition_t *part = &storage->partitions[due.local];
    bytes_t key = bytes_of (due.key, due.key_size);
    uint64_t version = part->sequence + 1;
    draft_begin (draft, storage, part, companion_owner (map_name (map)), version);
    if (!garbage_continue (&draft->pages, key, S_NODES_PER_STEP)
        || !replica_write_draft (storage, draft, now))
        return false;
    if (store_find (draft->store, hash_key (&storage->secret, key), key).entry)
        companion_note_due (storage, draft->store, key);
    return true;
}

bool
companion_work (storage_t *storage, uint64_t now)
{
    companion_due_t *lists = &storage->due;
    for (unsigned count = 0; count < S_LEASES_PER_TICK && lists->leases.size; count++) {
        const map_t *map;
        s_due_t due;
        const entry_t *lease = s_pop (storage, &lists->leases, &due, &map);
        if (lease && entry_expired (lease, now))
            lease_end (storage, companion_owner (map_name (map)), lease, now);
    }
    for (size_t steps = 1 + lists->garbage.size / sizeof (s_due_t) / S_BACKLOG_PER_STEP; steps; steps--)
        companion_free_garbage (storage, now);
    return lists->leases.size || lists->garbage.size;
}
