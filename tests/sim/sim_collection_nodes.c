//  sim_collection_nodes: looks for missing and leaked nodes in the stored trees of collections.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "data/tree/tree.h"
#include "storage/companions/draft.h"
#include "storage/replication/replica.h"
#include "sim.h"
#include "sim_collection_model.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"

typedef struct {
    sim_t *sim;
    pages_t *pages;
    uint64_t nodes;
} s_walk_t;

//  `height` is 0 for a leaf.
static void
s_count_below (s_walk_t *walk, bytes_t node, unsigned height)
{
    pages_t *pages = walk->pages;
    const uint8_t *item = node.data, *end = node.data + node.size;
    page_view_t child;
    for (; height && item < end && pages_read (pages, pages_load6 (item), &child);
         item += tree_link_size (pages)) {
        walk->nodes++;
        walk->sim->totals.inner_nodes += height > 1;
        s_count_below (walk, bytes_of (child.data, child.size), height - 1);
    }
    for (size_t size; !height && (size = tree_item_size (pages->width, item, end)); item += size)
        if (item[tree_key_size (pages->width, item)] == TREE_BLOB
            && pages_read (pages, pages_load6 (item + size - PAGES_NUMBER_SIZE), &child)) {
            walk->nodes++;
            walk->sim->totals.blobs++;
        }
}

//  Returns the number of nodes that the key refers to.
static uint64_t
s_count_nodes (sim_t *sim, storage_t *storage, partition_t *part, bytes_t key)
{
    const map_t *map = map_find (storage, bytes_str (MODEL_MAP));
    const store_t *store = map ? map_store (map, (uint32_t) (part - storage->partitions)) : NULL;
    entry_t *entry = store ? store_find (store, storage_hash (storage, key), key).entry : NULL;
    if (!entry)
        return 0;
    tree_draft_t draft = { .store = NULL };
    s_walk_t walk = { sim, &draft.pages, 0 };
    page_view_t head = draft_view (entry);
    draft_begin (&draft, storage, part, bytes_str (MODEL_MAP), 0);
    if (pages_open (walk.pages, key, &head, COLLECTION_NONE))
        s_count_below (&walk, bytes_after (entry_value (entry), walk.pages->root), head.data[HEAD_HEIGHT]);
    if (walk.pages->status != PAGES_OK || !entry_is_collection (entry))
        sim_fail (sim, "collections: %.*s is damaged", (int) key.size, (const char *) key.data);
    pages_clear (walk.pages);
    return walk.nodes;
}

uint64_t
collection_check_nodes (sim_t *sim, uint32_t partition)
{
    const view_t *view = check_newest (sim);
    const process_t *owner = view ? process_of (sim, view->parts[partition].primary) : NULL;
    if (!owner || !owner->alive || !owner->actors_count || sim->check.cut[partition])
        return 0;
    storage_t *storage = owner->actors[partition % owner->actors_count].storage;
    partition_t *part = replica_find (storage, partition);
    if (part->role != ROLE_PRIMARY || storage->cluster.restoring)
        return 0;
    const store_t *companion = companion_store (storage, part, bytes_str (MODEL_MAP));
    uint64_t unused = companion ? store_entries (companion) : 0;
    for (uint32_t key = 0; key < MODEL_KEYS; key++)
        unused -= s_count_nodes (sim, storage, part, model_key_name (key));
    return unused;
}

void
collection_check_actor (const actor_t *actor)
{
    sim_t *sim = actor->process->sim;
    if (actor->storage->stats->damaged && !memchr (sim->check.cut, true, sizeof sim->check.cut))
        sim_fail (sim, "collections: n%" PRIu32 " reports damage", actor->process->slot);
}
