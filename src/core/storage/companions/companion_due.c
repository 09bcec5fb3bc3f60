//  companion_due: see companions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/maps/map.h"
#include "companions.h"

#define S_LEASES_MAX 4096
#define S_GARBAGE_MAX 64

void
companion_note_due (storage_t *storage, const store_t *store, bytes_t key)
{
    bool is_garbage = key.size == PAGES_KEY_SIZE;
    buf_t *list = is_garbage ? &storage->companions->due.garbage : &storage->companions->due.leases;
    companion_item_t due = { .map = ((const map_t *) store->map)->number,
                             .local = store->partition,
                             .key_size = (uint8_t) key.size };
    if (key.size > sizeof due.key || list->size / sizeof due >= (is_garbage ? S_GARBAGE_MAX : S_LEASES_MAX)
        || storage->sandbox.read_node
        || (!storage->cluster.alone && storage->partitions[store->partition].role != ROLE_PRIMARY))
        return;
    memcpy (due.key, key.data, key.size);
    for (size_t at = 0; is_garbage && at < list->size; at += sizeof due)
        if (memcmp (list->data + at, &due, sizeof due) == 0)
            return;
    buf_add (list, &due, sizeof due);
    list->failed = false;
}
