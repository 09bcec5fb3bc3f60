//  map_limits: see map_limits.h.
//  SPDX-License-Identifier: MPL-2.0
#include "map_limits.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "protocol/companion_name.h"
#include "data/partition/intent.h"
#include "limits_impl.h"

static void
s_set_notes (storage_t *self, map_t *map, uint8_t notes)
{
    if (!(map->notes & STORE_NOTES_TIME) && !LEFT_OUT (idle_untimed))
        map->timed_since = self->ages.now;
    map->notes = notes;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        store_t *store = map_store (map, local);
        if (store)
            atomic_store_explicit (&store->notes, notes, memory_order_relaxed);
    }
}

//  The bytes of a companion count toward the limits of its map. It has no entries that could be evicted.
static void
s_move_tallies (storage_t *self, map_t *map, eviction_t *to)
{
    companion_name_t name;
    map_t *companion = map_find (self, companion_name (map_name (map), &name));
    usage_move (&map->tally, &to->all);
    if (companion)
        usage_move (&companion->tally, &to->all);
}

static bool
s_make_evictor (storage_t *self, map_t *map)
{
    if (!mem_reserve (&self->limits->evictors, &self->limits->evictors_room, self->limits->evictors_count,
                      sizeof (eviction_t *)))
        return false;
    map->eviction = mem_alloc (sizeof (eviction_t));
    if (!map->eviction)
        return false;
    //  If the shared budgets cannot be allocated, the actor keeps to its own share.
    budget_pair_t *budgets = self->config.budgets ? budgets_join (self->config.budgets, map_name (map))
                                                  : NULL;
    eviction_open (map->eviction, map, budgets, &self->pool.index_bytes);
    self->limits->evictors[self->limits->evictors_count++] = map->eviction;
    return true;
}

void
limits_end_map (storage_t *self, map_t *map)
{
    eviction_t *eviction = map->eviction;
    if (!eviction)
        return;
    s_move_tallies (self, map, &self->limits->eviction);
    uint32_t at = 0;
    while (self->limits->evictors[at] != eviction)
        at++;
    self->limits->evictors[at] = self->limits->evictors[--self->limits->evictors_count];
    eviction_close (eviction);
    if (eviction->budgets)
        budgets_leave (self->config.budgets, eviction->budgets);
    mem_free (eviction);
    map->eviction = NULL;
}

//  The share of this many partitions in a limit for the whole map, rounded up.
static uint64_t
s_share (const storage_t *self, uint64_t limit, uint64_t own)
{
    uint64_t all = self->config.partitions;
    return limit / all * own + (limit % all * own + all - 1) / all;
}

//  A removed limit stays in the budget, or an actor that has not heard of that yet would evict everything.
static void
s_set_limit (const storage_t *self, const eviction_t *eviction, account_t *account, uint64_t limit)
{
    uint64_t share = s_share (self, limit, self->limits->primaries);
    uint64_t total = eviction->budgets ? s_share (self, limit, self->limits->node_primaries) : share;
    if (total)
        budget_set (account->budget, total);
    account_set_share (account, share);
}

bool
limits_apply (storage_t *self, map_t *map, const map_settings_t *settings)
{
    if (is_companion (map_name (map))) {
        const map_t *owner = map_find (self, companion_owner (map_name (map)));
        usage_move (&map->tally,
                    &(owner && owner->eviction ? owner->eviction : &self->limits->eviction)->all);
        return true;
    }
    bool kept = settings->mirrored || bytes_equal (map_name (map), intent_map ()); // Never evicted
    bool own = kept || settings->max_entries || settings->max_bytes || settings->policy != MAP_POLICY_NODE;
    map_policy_t chosen = settings->policy == MAP_POLICY_NODE ? (map_policy_t) self->limits->eviction.policy
                                                              : (map_policy_t) settings->policy;
    map_policy_t policy = kept ? MAP_POLICY_NONE : chosen;
    //  A full cache is normal, so its limits would stall the mirror. The source's limits bound its size.
    bool is_unlimited = settings->mirrored && chosen != MAP_POLICY_NONE && chosen != MAP_POLICY_NODE;
    if (own && !map->eviction && !s_make_evictor (self, map))
        return false;
    if (!own)
        limits_end_map (self, map);
    eviction_t *eviction = own ? map->eviction : &self->limits->eviction;
    s_move_tallies (self, map, eviction);
    if (own) {
        eviction_set_policy (eviction, policy);
        s_set_limit (self, eviction, &eviction->entries.account, is_unlimited ? 0 : settings->max_entries);
        s_set_limit (self, eviction, &eviction->bytes.account, is_unlimited ? 0 : settings->max_bytes);
    }
    //  Reads of a mirrored map are not timed, so idle timeouts begin when it is promoted.
    uint8_t notes = settings->mirrored            ? STORE_NOTES_HIT
                    : policy != MAP_POLICY_S3FIFO ? STORE_NOTES_TIME
                    : settings->idle              ? STORE_NOTES_TIME | STORE_NOTES_HIT
                                                  : STORE_NOTES_HIT;
    if (notes != map->notes)
        s_set_notes (self, map, notes);
    return true;
}
