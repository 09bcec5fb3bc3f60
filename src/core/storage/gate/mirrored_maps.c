//  mirrored_maps: see mirrored_maps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirrored_maps.h"

#include "protocol/slot.h"
#include "storage/maps/map.h"

static constexpr uint64_t S_VIEW_RETRY_MS = 20;

//  The records of EXEC and RUN are checked one by one. An ACK can only end a lease from before the mirror,
//  which would expire anyway.
static bool
s_changes_entries (unsigned op)
{
    return !op_has_trait (op, TRAIT_LOCK | TRAIT_GUARD | TRAIT_STEP | TRAIT_ARCHIVE | TRAIT_RECORDS)
           && op != OP_RUN && op != OP_BYE && op != OP_ACK && op != OP_UNKEEP;
}

static bool
s_would_replace_mirrored_entry (op_context_t *call, const request_t *request)
{
    storage_t *storage = call->storage;
    uint32_t partition = slot_partition (slot_of_key (request->key), storage->config.partitions);
    if (partition % storage->config.actors != storage->config.index)
        return false;
    const partition_t *part = &storage->partitions[partition / storage->config.actors];
    if (!storage->cluster.alone && part->role != ROLE_PRIMARY)
        return false; // The primary decides
    const entry_t *entry = map_find_entry (storage, part, request->map, request->key);
    return entry && !entry_expired (entry, call->moment.now) && !entry_is_owned_table (entry)
           && !entry_is_kept (part, request->map, entry);
}

bool
mirrored_maps_check (op_context_t *call, const request_t *request, bool is_from_mirror)
{
    if (!s_changes_entries (request->op))
        return true;
    bool is_mirrored = map_is_mirrored (call->storage, request->map);
    //  Either the view that marks the map is still on its way, or the mirror has missed the promotion.
    if (is_from_mirror)
        return is_mirrored || bytes_is (request->map, WIRE_MIRROR_MAP) || call_again (call, S_VIEW_RETRY_MS);
    if (call->options.given & OPT_into)
        is_mirrored = map_is_mirrored (call->storage, call->options.into)
                      || (is_mirrored && request->op != OP_COPY);
    if (!is_mirrored
        || ((request->op == OP_KEEP || request->op == OP_OWN)
            && !s_would_replace_mirrored_entry (call, request)))
        return true;
    call_refuse_for (call, REFUSAL_MIRRORED);
    return false;
}
