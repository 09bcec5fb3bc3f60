//  swept_partitions: the coordinator's part in the sweep for old hashes (storage/hash_sweep.c). It ends the
//  sweep once every partition's current primary has reported. An earlier primary's report does not count,
//  because its successor may still be converting, and would mistake a new string for an old hash.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "cluster/cluster_impl.h"

struct swept_partition {
    uint64_t id, epoch; // Of the sweep, and of the primary that has reported
};

static bool
s_is_complete (const coordinator_t *coord, const view_t *view)
{
    for (uint32_t partition = 0; coord->swept && partition < view->partitions; partition++) {
        const struct swept_partition *swept = &coord->swept[partition];
        if (swept->id != view->hash_sweep || swept->epoch != view->parts[partition].epoch)
            return false;
    }
    return coord->swept != nullptr;
}

bool
swept_partitions_on_report (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const request_msg_t *report = &message->request;
    coordinator_t *coord = &self->coord;
    if (report->partition >= self->config.partitions)
        return false;
    if (!consensus_coordinates (self))
        return true;
    const view_t *view = self->known->view;
    const part_t *part = &view->parts[report->partition];
    if (!view->hash_sweep || report->node != view->hash_sweep || report->epoch != part->epoch
        || from != part->primary)
        return true;
    if (!coord->swept && !(coord->swept = mem_alloc_zero (view->partitions, sizeof *coord->swept)))
        return true; // The primary repeats its report
    struct swept_partition *swept = &coord->swept[report->partition];
    bool is_news = swept->id != report->node || swept->epoch != report->epoch;
    *swept = (struct swept_partition) { report->node, report->epoch };
    if (is_news && s_is_complete (coord, view))
        coordinator_wake (self);
    return true;
}

void
swept_partitions_decide (draft_t *draft)
{
    if (draft->view->hash_sweep && s_is_complete (&draft->cluster->coord, draft->view)) {
        draft->view->hash_sweep = 0;
        draft->changed = true;
    }
}
