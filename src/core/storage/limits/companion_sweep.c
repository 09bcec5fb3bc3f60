//  companion_sweep: see companion_sweep.h.
//  SPDX-License-Identifier: MPL-2.0
#include "companion_sweep.h"

#include <stdlib.h>

#include "data/tree/garbage.h"
#include "storage/companions/companions.h"
#include "storage/companions/job_lease.h"
#include "removal.h"

#define S_NODES_PER_STEP 32  // Takes about as long as a request, so that no client notices
#define S_BACKLOG_PER_STEP 4 // A tick takes one more step for this many waiting collections

static const entry_t *
s_find (storage_t *storage, const companion_item_t *due, const map_t **map_p)
{
    const map_t *map = *map_p = map_numbered (storage, due->map);
    store_t *store = map && is_companion (map_name (map)) ? map_store (map, due->local) : NULL;
    bytes_t key = bytes_of (due->key, due->key_size);
    return store ? store_find (store, hash_key (&storage->secret, key), key).entry : NULL;
}

//  Takes the last item from a list. Returns its entry, or NULL if there is nothing to do for it now.
static const entry_t *
s_pop (storage_t *storage, buf_t *list, companion_item_t *due, const map_t **map_p)
{
    list->size -= sizeof *due;
    memcpy (due, list->data + list->size, sizeof *due);
    const partition_t *part = &storage->partitions[due->local];
    if (!replica_serves (storage, part) || replica_full (storage, part) || storage->cluster.restoring)
        return NULL;
    return s_find (storage, due, map_p);
}

bool
companion_free_garbage (storage_t *storage, uint64_t now)
{
    tree_draft_t *draft = &storage->companions->cleanup;
    const map_t *map;
    companion_item_t due;
    const entry_t *entry = storage->companions->due.garbage.size
                               ? s_pop (storage, &storage->companions->due.garbage, &due, &map)
                               : NULL;
    //  A TAKE may have renewed a placeholder since the sweep found it.
    if (!entry || (lease_is_placeholder_key (entry_key (entry)) && !entry_expired (entry, now)))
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
companion_collect (storage_t *storage, uint64_t now)
{
    size_t waiting = storage->companions->due.garbage.size / sizeof (companion_item_t);
    for (size_t steps = 1 + waiting / S_BACKLOG_PER_STEP; steps; steps--)
        companion_free_garbage (storage, now);
    return storage->companions->due.garbage.size != 0;
}

void
companion_sort_leases (storage_t *storage)
{
    companion_item_t *leases = (void *) storage->companions->due.leases.data;
    size_t count = storage->companions->due.leases.size / sizeof *leases;
    if (count < 2)
        return;
    for (size_t at = 0; at < count; at++) {
        const map_t *map;
        const entry_t *lease = leases[at].key_size == LEASE_KEY_SIZE ? s_find (storage, &leases[at], &map)
                                                                     : NULL;
        leases[at].order = lease ? ~lease_version (storage, lease) : 0; // The list is read from its end
    }
    qsort (leases, count, sizeof *leases, bytes_compare8);
}

const entry_t *
companion_next_lease (storage_t *storage, uint64_t now, bytes_t *map_p)
{
    const map_t *map;
    companion_item_t due;
    const entry_t *lease = s_pop (storage, &storage->companions->due.leases, &due, &map);
    if (!lease || !entry_expired (lease, now))
        return NULL;
    *map_p = companion_owner (map_name (map));
    return lease;
}
