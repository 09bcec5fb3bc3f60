//  string_write: see string_write.h.
//  SPDX-License-Identifier: MPL-2.0
#include "string_write.h"

#include "base/string_patch.h"
#include "storage/feeds/snapshot_reader.h"
#include "data/collections/unswept_hash.h"
#include "storage/limits/request_limits.h"

#define S_PATCHED_MIN 1024 // Shorter strings are cheap to store whole, which lets local readers use them
#define S_KEEP (1U << 20)  // Buffer size that is kept between writes

//  A running backup applies patches within the chunks of its snapshot, which must not grow without a limit.
//  So it gets the whole value whenever the size reaches a power of two.
static bool
s_is_wanted_by_backup (const op_context_t *call, size_t size)
{
    size_t before = entry_value (call->place.entry).size;
    return call->partition->tail && (size ^ before) > before;
}

//  An edit must not turn a string into an unswept hash, which could no longer be read as a string. Returns
//  false after replying.
static bool
s_stays_string (op_context_t *call, bytes_t patch)
{
    if (!storage_format (call->storage).has_old_hashes)
        return true;
    bytes_t old = call->place.entry ? entry_value (call->place.entry) : bytes_str ("");
    bool is_out_of_memory;
    if (unswept_hash_results_from (old, patch, &is_out_of_memory))
        return call_malformed (call, UNSWEPT_HASH_REFUSAL);
    return !is_out_of_memory || call_refuse_no_memory (call);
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

static bool
s_make_room (op_context_t *call, size_t size, uint64_t deadline)
{
    size_t bytes = entry_size_for (call->place.key.size, size);
    size_t padding = store_patch_pads (call->place.entry, size, deadline) ? entry_padded_size (bytes) - bytes
                                                                          : 0;
    return call_make_room (call, size + padding);
}

bool
call_patch_string (op_context_t *call, bytes_t patch, uint64_t deadline, uint64_t *version_p)
{
    const storage_t *storage = call->storage;
    const entry_t *entry = call->place.entry;
    size_t size = string_patch_size (patch);
    if (!request_limits_allow_value (call, size))
        return call_exceeds_value_max (call, "value", size);
    if (!s_stays_string (call, patch))
        return false;
    if (!entry || size <= patch.size
        || replica_snapshot_needs_value (storage, call->partition, entry_version (entry))
        || s_is_wanted_by_backup (call, size))
        return s_store_whole (call, patch, deadline, version_p);
    //  A write set keeps every copy of the string until it ends, so copies count against its limit.
    bool counts_copy = !call->decided && !store_patch_fits (entry, size, deadline);
    if (!counts_copy && !entry_has_flag (entry, ENTRY_MUTABLE))
        call->group_copies += size;
    return call_count_change (call, "all values together", counts_copy ? size : patch.size, 0)
           && (call->grouped || s_make_room (call, size, deadline))
           && call_put (call, &(call_value_t) { patch, .is_string_patch = true }, deadline, version_p);
}

//  A sandbox must count the most that its commit can log, and the primary may still store whole values.
static bool
s_should_patch_range (const op_context_t *call, size_t size)
{
    return size >= S_PATCHED_MIN && call->place.entry && !call->storage->sandbox.read_node
           && !call->store->hidden && !call->store->transient;
}

bool
call_write_range (op_context_t *call, size_t offset, bytes_t bytes, uint64_t deadline, uint64_t *version_p)
{
    const entry_t *entry = call->place.entry;
    bytes_t old = entry ? entry_value (entry) : bytes_of (NULL, 0);
    size_t end = offset + bytes.size, size = end > old.size ? end : old.size;
    bool patches = s_should_patch_range (call, size);
    bytes_t start = offset ? old : bytes;
    bool may_become_hash = storage_format (call->storage).has_old_hashes && start.size
                           && start.data[0] == UNSWEPT_HASH_FIRST_BYTE;
    if (!patches && offset <= old.size && end == size && !may_become_hash)
        return call_store (call, bytes_of (old.data, offset), bytes, deadline, false, version_p);
    buf_t *patch = &call->storage->scratch;
    buf_reset (patch);
    string_patch_begin (patch, entry ? entry_version (entry) : 0, size);
    string_patch_add (patch, offset, bytes);
    bool is_stored = patch->failed ? call_refuse_no_memory (call)
                     : patches     ? call_patch_string (call, buf_bytes (patch), deadline, version_p)
                                   : s_stays_string (call, buf_bytes (patch))
                                     && s_store_whole (call, buf_bytes (patch), deadline, version_p);
    buf_reset (patch);
    buf_trim (patch, S_KEEP);
    return is_stored;
}
