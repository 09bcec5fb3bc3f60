//  metadata_memory: see metadata_memory.h.
//  SPDX-License-Identifier: MPL-2.0
#include "metadata_memory.h"

#include "limits_impl.h"

#define S_INTERVAL_MS 10
#define S_REPAYMENT 2 // A write evicts twice its size, so that a node above its limit returns to it
#define S_LAG 16      // Measurements of evictable bytes may be behind by this fraction of the limit
#define S_NOTABLE 10  // Below this fraction of the limit, the metadata is not why a node is full
#define S_RESULTS_MIN (32U << 20) // The bounds of metadata_uncounted_results
#define S_RESULTS_MAX (256U << 20)

static account_t *
s_account (const storage_t *storage)
{
    return &limits_node (storage)->bytes.account;
}

metadata_bytes_t
metadata_measure (const storage_t *storage)
{
    metadata_bytes_t sum = { .locks = 0 };
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        if (replica_state_is_leftover (part->state))
            continue;
        sum.locks += part->locks.bytes - part->locks.fence_bytes;
        sum.fences += part->locks.fence_bytes;
        sum.sessions += part->sessions.bytes;
        sum.results += dedup_result_bytes (&part->sessions);
        sum.allowance += part->locks.allowance;
    }
    return sum;
}

//  A restore must be able to store whatever the backup's source held.
static bool
s_counts (const storage_t *storage)
{
    return s_account (storage)->share && !storage->cluster.restoring;
}

static uint64_t
s_configured_limit (const storage_t *storage)
{
    return s_account (storage)->share * (storage->config.budgets ? storage->config.actors : 1);
}

uint64_t
metadata_uncounted_results (const storage_t *storage)
{
    uint64_t half = s_account (storage)->share / 2;
    if (half == 0) // There is no limit
        return UINT64_MAX;
    return half < S_RESULTS_MIN ? S_RESULTS_MIN : sooner (half, S_RESULTS_MAX);
}

static void
s_publish (storage_t *storage)
{
    metadata_memory_t *self = &storage->limits->metadata;
    uint64_t bytes = self->bytes.locks + self->bytes.fences + self->bytes.sessions;
    bytes -= sooner (self->bytes.results, metadata_uncounted_results (storage));
    //  During a restore, every actor has to see the whole excess (s_is_inheriting).
    bytes -= sooner (bytes, METADATA_UNCOUNTED + (storage->cluster.restoring ? 0 : self->bytes.allowance));
    if (bytes != self->published)
        atomic_fetch_add (&s_account (storage)->budget->metadata, bytes - self->published);
    self->published = bytes;
}

//  Returns 0 if the node does not evict.
static uint64_t
s_cache_share (const storage_t *storage, unsigned percent)
{
    bool evicts = s_counts (storage) && storage->limits->eviction.policy != MAP_POLICY_NONE;
    return evicts ? s_configured_limit (storage) / 100 * percent : 0;
}

bool
metadata_crowds_out_cache (const storage_t *storage, unsigned percent)
{
    uint64_t share = s_cache_share (storage, percent);
    return share && metadata_node_bytes (storage) >= share;
}

void
metadata_check_limit (storage_t *storage, int64_t left, uint64_t now)
{
    uint64_t bytes = metadata_node_bytes (storage);
    if (!s_counts (storage) || bytes < s_configured_limit (storage) / S_NOTABLE)
        return;
    //  Without eviction, the metadata may take whatever the entries leave.
    uint64_t room = s_cache_share (storage, METADATA_NAMES_PERCENT);
    if (room == 0)
        room = left > (int64_t) bytes ? (uint64_t) left : bytes;
    alarms_check_limit (&storage->alarms, bytes, room,
                        "bytes for locks, fences and sessions; raise memory.limit", now);
}

//  A backup does not record allowances. If its metadata does not fit, its source is assumed to have had them.
static bool
s_is_inheriting (const storage_t *storage, int64_t left)
{
    uint64_t bytes = storage->cluster.restoring ? metadata_node_bytes (storage) : 0;
    return bytes && (int64_t) bytes > left;
}

static bool
s_inherit (partition_t *part)
{
    bool has_grown = locks_inherit (&part->locks, part->locks.bytes + part->sessions.bytes);
    part->locks.must_log_allowance |= has_grown;
    return has_grown;
}

bool
metadata_grant_allowances (storage_t *storage)
{
    bool has_granted = false;
    for (uint32_t local = 0; storage->config.memory_limit && local < storage->local_partitions; local++)
        if (storage->partitions[local].locks.allowance == 0)
            has_granted |= s_inherit (&storage->partitions[local]);
    return has_granted;
}

void
metadata_follow (storage_t *storage, int64_t left, uint64_t now)
{
    metadata_memory_t *self = &storage->limits->metadata;
    self->due_at = now + S_INTERVAL_MS;
    self->bytes = s_account (storage)->share ? metadata_measure (storage) : (metadata_bytes_t) { .locks = 0 };
    s_publish (storage);
    if (s_account (storage)->share && s_is_inheriting (storage, left))
        for (uint32_t local = 0; local < storage->local_partitions; local++)
            (void) s_inherit (&storage->partitions[local]);
}

uint64_t
metadata_node_bytes (const storage_t *storage)
{
    return atomic_load_explicit (&s_account (storage)->budget->metadata, memory_order_relaxed);
}

uint64_t
metadata_excess (const storage_t *storage, int64_t left, uint64_t more)
{
    uint64_t metadata = metadata_node_bytes (storage);
    if (metadata == 0 || !s_counts (storage))
        return 0;
    //  If memory.process has lowered the limit, that already accounts for the metadata.
    uint64_t configured = s_configured_limit (storage);
    metadata -= sooner (metadata, configured - sooner (configured, account_limit (s_account (storage))));
    int64_t excess = (int64_t) (metadata + more) - left;
    return excess > 0 ? (uint64_t) excess : 0;
}

//  Lowers the room for entries to this much below their present size.
static void
s_charge (storage_t *storage, int64_t left, uint64_t bytes)
{
    _Atomic uint64_t *charged = &s_account (storage)->budget->metadata_charged;
    uint64_t before = atomic_load (charged), most = metadata_excess (storage, 0, 0);
    while (before < most
           && !atomic_compare_exchange_weak (
               charged, &before, sooner ((left > (int64_t) before ? (uint64_t) left : before) + bytes, most)))
        continue;
}

bool
metadata_admit_write (storage_t *storage, int64_t left, uint64_t bytes, uint64_t now)
{
    uint64_t excess = bytes ? metadata_excess (storage, left, bytes) : 0;
    if (excess == 0)
        return true;
    footprint_measure (storage, now);
    uint64_t lag = eviction_is_active (&storage->limits->eviction)
                       ? account_limit (s_account (storage)) / S_LAG
                       : 0;
    if (excess > footprint_node_evictable (storage) + lag)
        return false;
    s_charge (storage, left, S_REPAYMENT * bytes);
    return true;
}

//  A full node must still grant a lock, and let its holder delete entries. The entries bound the
//  number of fences that they can have.
bool
metadata_admit_name (storage_t *storage, int64_t left, metadata_kind_t kind, uint64_t bytes, uint64_t now)
{
    if (!s_counts (storage))
        return true;
    uint64_t *used = kind == METADATA_LOCK ? &storage->limits->metadata.bytes.locks
                                           : &storage->limits->metadata.bytes.fences;
    uint64_t reserve = kind == METADATA_LOCK ? METADATA_LOCK_RESERVE : METADATA_FENCE_RESERVE;
    bool fits = !metadata_crowds_out_cache (storage, METADATA_NAMES_PERCENT)
                && metadata_admit_write (storage, left, bytes, now);
    if (!fits && kind != METADATA_FENCE_OF_ENTRY && *used + bytes > reserve)
        return false;
    *used += bytes;
    s_publish (storage);
    return true;
}

uint64_t
metadata_charged (storage_t *storage)
{
    _Atomic uint64_t *charged = &s_account (storage)->budget->metadata_charged;
    uint64_t bytes = atomic_load_explicit (charged, memory_order_relaxed);
    uint64_t most = bytes ? metadata_excess (storage, 0, 0) : 0;
    if (bytes > most)
        atomic_store (charged, most);
    return sooner (bytes, most);
}

bool
metadata_is_counted (const struct storage *storage)
{
    return storage->limits->metadata.published != 0;
}
