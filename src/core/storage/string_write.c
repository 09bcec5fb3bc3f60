//  string_write: see string_write.h.
//  SPDX-License-Identifier: MPL-2.0
#include "string_write.h"

#include "base/string_patch.h"
#include "replication/replica.h"

//  Replicas of earlier releases can record only whole values for watchers. If those of a transaction do not
//  fit into its log entry, the history gets a gap instead, because a watch must not make a write fail.
static bool
s_is_wanted_by_watch (op_context_t *call, size_t size)
{
    if (storage_level (call->storage) >= FEATURE_STRING_EDITS
        || !replica_history (call->storage, call->partition, call->request->map))
        return false;
    if (call->grouped && (!call->logs_values || call->group_bytes + size > call->storage->config.value_max))
        return false;
    call->has_logged_value = true;
    return true;
}

//  A running backup applies patches within the chunks of its snapshot, which must not grow without a limit.
//  So it gets the whole value whenever the size reaches a power of two.
static bool
s_is_wanted_by_backup (const op_context_t *call, size_t size)
{
    size_t before = entry_value (call->place.entry).size;
    return call->partition->tail && (size ^ before) > before;
}

static bool
s_store_whole (op_context_t *call, bytes_t patch, uint64_t deadline, uint64_t *version_p)
{
    bytes_t none = bytes_of (NULL, 0), old = call->place.entry ? entry_value (call->place.entry) : none;
    buf_t value = BUF_INIT;
    buf_add (&value, old.data, old.size);
    bool is_stored = (string_patch_apply_to_buffer (patch, &value) || call_refuse_no_memory (call))
                     && call_store (call, buf_bytes (&value), none, deadline, false, version_p);
    buf_clear (&value);
    return is_stored;
}

bool
call_patch_string (op_context_t *call, bytes_t patch, uint64_t deadline, uint64_t *version_p)
{
    const storage_t *storage = call->storage;
    const entry_t *entry = call->place.entry;
    size_t size = string_patch_size (patch);
    if (size > storage->config.value_max)
        return call_too_big (call, "value", size, "limits.value_max", storage->config.value_max);
    if (!entry || size <= patch.size || storage_level (storage) < FEATURE_STRING_PATCHES
        || replica_snapshot_needs_value (storage, call->partition, entry_version (entry))
        || s_is_wanted_by_backup (call, size) || s_is_wanted_by_watch (call, size))
        return s_store_whole (call, patch, deadline, version_p);
    //  A write set keeps every copy of the string until it ends, so copies count against its limit.
    bool counts_copy = !call->decided && !store_patch_fits (entry, size, deadline);
    return call_count_change (call, "all values together", counts_copy ? size : patch.size, 0)
           && (call->grouped || call_make_room (call, size))
           && call_put (call, &(call_value_t) { patch, .is_string_patch = true }, deadline, version_p);
}
