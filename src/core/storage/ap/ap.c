//  ap: creation, views, housekeeping and statistics of the AP maps; see ap.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_ping.h"
#include "ap_stranded.h"

#define S_STALL_MS 400   // Routers and clients ask another replica after 500 ms of silence
#define S_WATCH_MS 200   // An idle actor wakes this often, so that it can tell a stall from having no work
#define S_BACKLOG_MS 100 // For reading the requests that arrived during a stall
#define S_BYTES_PER_MS 32768 // The rest of a large one is expected to arrive at this rate
#define S_BUCKETS 4096       // Buckets scanned in one sweep
#define S_RESTAMPED 256      // Buckets per tick for the access clock
#define S_FREED 2048         // Steps of lazy_free.h per tick
#define S_TRIM 1024          // Pages returned per tick, for each heap

ap_t *
ap_new (const ap_config_t *config, const uint8_t seed[HASH_SEED_SIZE], node_id_t self_id,
        const ap_port_t *port)
{
    ap_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->config = *config;
    self->config.grace = config->grace ? config->grace : 3600000;
    self->config.round = config->round ? config->round : 10000;
    self->config.ahead = config->ahead ? config->ahead : 500;
    self->port = *port;
    self->id = self_id;
    self->local_partitions = (config->partitions - config->index + config->actors - 1) / config->actors;
    hash_secret (&self->secret, seed);
    self->pool.secret = &self->secret;
    self->pool.expire = record_expire;
    self->pool.expire_arg = self;
    self->regex.port = config->regex;
    self->pool.heap = slab_new ();
    self->pool.tables = slab_new ();
    self->pool.reclaim = reclaim_new (NULL); // Only the actor reads it
    self->ages.store_at = ap_store_at;
    self->ages.owner = self;
    self->vacant = mem_alloc_zero (1, sizeof (ap_map_t) + self->local_partitions * sizeof (share_t *));
    self->pings = mem_alloc_zero (self->local_partitions + 1, sizeof *self->pings);
    if (!self->vacant || !self->pings || !self->pool.heap || !self->pool.tables || !self->pool.reclaim)
        ap_destroy (&self);
    return self;
}

void
ap_destroy (ap_t **self_p)
{
    ap_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t number = 0; number < self->maps_count; number++)
        ap_remove_map (self, number);
    mem_free (self->vacant);
    mem_free (self->pings);
    mem_free (self->maps);
    reclaim_destroy (&self->pool.reclaim);
    lazy_finish (&self->pool.lazy);
    slab_destroy (&self->pool.heap);
    slab_destroy (&self->pool.tables);
    buf_clear (&self->scratch);
    ap_writers_clear (&self->writers);
    scan_regex_clear (&self->regex);
    buf_clear (&self->entries);
    mem_free (self);
    *self_p = NULL;
}

void
ap_clock (ap_t *self, timestamps_t moment)
{
    self->wall_offset = moment.wall - moment.now;
    self->clock_known = true;
}

//  A data directory that was unused for about the grace period may hold entries whose tombstones have expired
//  everywhere else. Such a share is kept if the first view lists this member as an in-sync replica, because
//  then no other replica continued without it. Otherwise it is dropped as soon as another replica is known to
//  be alive, as a learner's primary is.
static void
s_review_stale_shares (ap_t *self, bool first, uint64_t now)
{
    bool old = false;
    if (first && self->again_at)
        self->again_at = ap_wall (self, now) + ap_patience (self);
    for (uint32_t number = 0; self->has_old && number < self->maps_count; number++)
        for (uint32_t local = 0; local < self->local_partitions; local++) {
            share_t *share = self->maps[number]->shares[local];
            if (!share || !share->old)
                continue;
            int listed = ap_listed (self, local);
            if (first && listed == 2)
                share->old = false;
            else if (listed)
                ap_hand_over_share (self, self->maps[number], local);
            else
                old = true;
        }
    self->has_old = old;
}

//  A reverted map leaves tombstones behind, and entries whose deletion has not reached this replica yet.
//  Nothing would ever repair those, because members ignore AP messages about a CP map.
static void
s_drop_reverted_maps (ap_t *self)
{
    for (uint32_t number = 0; number < self->maps_count; number++) {
        ap_map_t *map = self->maps[number];
        const map_settings_t *settings = view_map (self->view, map->name);
        if (!*settings->name || settings->mode == MAP_AP)
            continue;
        for (uint32_t local = 0; local < self->local_partitions; local++)
            if (map->shares[local])
                ap_hand_over_share (self, map, local);
    }
}

//  Changes whenever pushes may have been lost because a member was away, or did not know a map yet.
static uint64_t
s_view_checksum (const view_t *view)
{
    uint64_t sum = 1;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        sum = hash_mix (hash_mix (sum + member->id) + member->generation) + member->status;
    for (uint32_t at = 0; at < view->maps_count; at++)
        sum = hash_mix (sum) + view->maps[at].mode;
    return sum;
}

void
ap_set_view (ap_t *self, const view_t *view, uint64_t now)
{
    bool first = self->view == NULL;
    self->view = view;
    if (view->agreed.ap_grace)
        self->config.grace = view->agreed.ap_grace;
    if (self->has_old || first)
        s_review_stale_shares (self, first, now);
    s_drop_reverted_maps (self);
    const uint64_t checksum = s_view_checksum (view);
    ap_review_stranded (self, checksum != self->view_checksum, now);
    //  A rebuild takes a few views for each partition, and comparing all shares after each would flood the
    //  links.
    ap_request_round (self, checksum != self->view_checksum, now);
    self->view_checksum = checksum;
    self->leaving = true;
}

//  ------------------------------------------------------------------------------------------------
//  Housekeeping

//  Expires entries in some shares, and continues resizing their tables. True if there is more to resize.
static bool
s_sweep (ap_t *self, uint64_t now)
{
    uint64_t all = (uint64_t) self->maps_count * self->local_partitions;
    uint32_t buckets = S_BUCKETS;
    bool moving = false;
    for (uint64_t step = 0; step < all && buckets; step++) {
        uint64_t at = self->sweep_at % all;
        share_t *share = self->maps[at / self->local_partitions]->shares[at % self->local_partitions];
        self->sweep_at = at + 1;
        if (!share)
            continue;
        uint32_t looked = 0;
        store_sweep (share->store, now, buckets, S_BUCKETS, &looked);
        moving |= index_step (&share->store->index, 64);
        buckets -= looked < buckets ? looked : buckets;
        if (share->store->sweep_place)
            self->sweep_at = at; // This share is not finished
        else if (step >= AP_SHARES_PER_TICK)
            break;
    }
    return moving;
}

//  Returns false if stalls do not matter, because no other member could have taken a write.
static bool
s_watch_for_stalls (ap_t *self, uint64_t now)
{
    bool matters = false;
    for (uint32_t at = 0; self->view->members_count > 1 && at < self->view->maps_count && !matters; at++)
        matters = self->view->maps[at].mode == MAP_AP;
    if (self->ran_at && now >= self->ran_at + S_STALL_MS)
        self->resumed_at = now;
    self->ran_at = matters ? now : 0;
    return matters;
}

bool
ap_may_be_stale (ap_t *self, size_t size, uint64_t now)
{
    if (self->ran_at && now >= self->ran_at + S_STALL_MS)
        self->ran_at = self->resumed_at = now;
    return self->resumed_at && now < self->resumed_at + S_BACKLOG_MS + size / S_BYTES_PER_MS;
}

uint64_t
ap_tick (ap_t *self, uint64_t now)
{
    if (!self->view)
        return UINT64_MAX;
    uint64_t limit = s_watch_for_stalls (self, now) ? S_WATCH_MS : UINT64_MAX;
    if (!self->clock_known)
        return limit;
    access_clock_time (&self->ages, now);
    bool restamping = access_clock_sweep (&self->ages, S_RESTAMPED);
    bool moving = s_sweep (self, now);
    ap_review_maps (self, now);
    reclaim_tick (self->pool.reclaim);
    bool burying = ap_write_tombstones (self, now);
    bool freeing = lazy_work (&self->pool.lazy, S_FREED);
    bool trimmed = slab_trim (self->pool.heap, S_TRIM) + slab_trim (self->pool.tables, S_TRIM) > 0;
    ap_tick_pings (self, now);
    uint64_t wait = ap_sync_tick (self, now);
    if ((moving || restamping || trimmed || self->pool.expiring) && wait > AP_TICK)
        wait = AP_TICK;
    if (freeing || burying)
        wait = 1;
    return self->maps_count && wait < limit ? wait : limit;
}

const pool_t *
ap_pool (const ap_t *self)
{
    return &self->pool;
}

uint64_t
ap_partition_bytes (const ap_t *self, uint32_t local)
{
    uint64_t bytes = 0;
    for (uint32_t at = 0; at < self->maps_count; at++)
        if (self->maps[at]->shares[local])
            bytes += self->maps[at]->shares[local]->store->used_bytes;
    return bytes;
}

ap_stats_t
ap_stats (ap_t *self)
{
    ap_stats_t stats = self->stats;
    stats.entries = self->live;
    stats.tombstones = self->pool.entries - stats.entries;
    stats.bytes = self->pool.used_bytes + self->pool.index_bytes;
    for (unsigned job = 0; job < AP_JOBS_MAX; job++)
        stats.repairs += self->jobs[job].to != 0;
    return stats;
}

uint64_t
ap_digest (ap_t *self, uint32_t partition)
{
    uint64_t digest = 0;
    uint32_t local = partition / self->config.actors;
    for (uint32_t index = 0; index < self->maps_count; index++) {
        const share_t *share = self->maps[index]->shares[local];
        for (unsigned bucket = 0; share && bucket < AP_BUCKETS; bucket++)
            digest ^= share->digests[bucket] + self->maps[index]->hash * (share->digests[bucket] != 0);
    }
    return digest;
}
