//  limit_usage: see limit_usage.h.
//  SPDX-License-Identifier: MPL-2.0
#include "limit_usage.h"

#include "storage/ap/ap.h"
#include "storage/commit/intents.h"
#include "limits_impl.h"

#define S_INTENT_BYTES_EXEMPT (UINT64_C (256) << 20)

static bool
s_has_policy (const storage_t *storage)
{
    bool has_policy = storage->limits->eviction.policy != MAP_POLICY_NONE;
    for (uint32_t at = 0; at < storage->limits->evictors_count; at++)
        has_policy = has_policy || storage->limits->evictors[at]->policy != MAP_POLICY_NONE;
    return has_policy;
}

room_t
limit_usage (const storage_t *storage, const eviction_t *scope)
{
    const pool_t *pool = &storage->pool;
    if (scope->map)
        return (room_t) { scope->all.entries, scope->all.used_bytes };
    room_t usage = { pool->entries, pool->used_bytes + pool->index_bytes };
    //  A restore makes many hash tables grow at once, and each exists twice until its entries have moved.
    //  That brief peak would evict from the backup of a full cache, although the result fits.
    if (storage->cluster.restoring && s_has_policy (storage))
        usage.bytes -= pool->index_bytes / 2;
    //  An intent counts only for what it will store. Otherwise a transaction that removes data could not run
    //  when memory is full, or would evict other keys.
    if (storage->intents) {
        usage.entries += intents_promised (storage).entries - storage->intents->tally.entries;
        usage.bytes += intents_promised (storage).bytes
                       - sooner (pool->transient_bytes, S_INTENT_BYTES_EXEMPT);
    }
    if (storage->ap) {
        pool = ap_pool (storage->ap);
        usage.entries += pool->entries;
        usage.bytes += pool->used_bytes + pool->index_bytes;
    }
    return usage;
}

room_t
limit_excess (const eviction_t *scope, room_t usage)
{
    int64_t entries = account_left (&scope->entries.account, usage.entries);
    int64_t bytes = account_left (&scope->bytes.account, usage.bytes);
    return (room_t) { .entries = entries < 0 ? (uint64_t) -entries : 0,
                      .bytes = bytes < 0 ? (uint64_t) -bytes : 0 };
}
