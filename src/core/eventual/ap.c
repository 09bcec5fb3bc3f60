//  ap: creation, maps, housekeeping, synchronisation. See ap.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_impl.h"

#include <assert.h>

#define S_TICK 20            // Milliseconds, while there is work
#define S_SHARES_PER_TICK 64 // Shares swept per tick
#define S_BUCKETS 4096       // Buckets scanned in one sweep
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
    if (!self->pool.heap || !self->pool.tables || !self->pool.reclaim)
        ap_destroy (&self);
    return self;
}

void
ap_destroy (ap_t **self_p)
{
    ap_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t index = 0; index < self->maps_count; index++) {
        for (uint32_t local = 0; local < self->local_partitions; local++)
            ap_drop_share (self, self->maps[index], local);
        mem_free (self->maps[index]);
    }
    mem_free (self->maps);
    reclaim_destroy (&self->pool.reclaim);
    lazy_finish (&self->pool.lazy);
    slab_destroy (&self->pool.heap);
    slab_destroy (&self->pool.tables);
    buf_clear (&self->message);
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

//  Drops a share that others have, here and on the disk.
static void
s_give_up (ap_t *self, ap_map_t *map, uint32_t local)
{
    (void) record_disk_note (self, map->shares[local], JOURNAL_AP_GONE, 0, true);
    ap_drop_share (self, map, local);
    self->stats.handed_over++;
}

//  What a folder has that was not used for about the grace period may have been removed since, and nobody
//  remembers that. It counts if the first view has this member among the copies in sync: then no others went
//  on without it. Else it is dropped as soon as one of them is known to live; a learner's primary does.
static void
s_judge_old (ap_t *self, bool first, uint64_t now)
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
                s_give_up (self, self->maps[number], local);
            else
                old = true;
        }
    self->has_old = old;
}

void
ap_set_view (ap_t *self, const view_t *view, uint64_t now)
{
    bool first = self->view == NULL;
    self->view = view;
    if (self->has_old || first)
        s_judge_old (self, first, now);
    self->round_again = self->in_round;
    self->round_at = now;
    self->leaving = true;
}

//  ------------------------------------------------------------------------------------------------
//  Maps

//  True if the map has no entries, not even tombstones, and none is being sent.
static bool
s_is_empty (const ap_t *self, const ap_map_t *map)
{
    for (uint32_t local = 0; local < self->local_partitions; local++)
        if (map->shares[local] && store_entries (map->shares[local]->store))
            return false;
    for (unsigned job = 0; job < AP_JOBS_MAX; job++)
        if (self->jobs[job].to && self->jobs[job].map == map->number)
            return false;
    return true;
}

//  Removes an empty map to make room for another one. Returns its number, or maps_count if there is none.
static uint32_t
s_free_place (ap_t *self)
{
    uint32_t number = 0;
    while (number < self->maps_count && !s_is_empty (self, self->maps[number]))
        number++;
    if (number == self->maps_count)
        return number;
    for (uint32_t local = 0; local < self->local_partitions; local++)
        ap_drop_share (self, self->maps[number], local);
    return number;
}

static ap_map_t *
s_make_map (ap_t *self, bytes_t name, uint64_t hash)
{
    uint32_t number = self->maps_count >= self->config.maps_max ? s_free_place (self) : self->maps_count;
    if (number >= self->config.maps_max)
        return NULL;
    if (number == self->maps_count) {
        ap_map_t **maps = mem_resize (self->maps, (self->maps_count + 1) * sizeof *maps);
        if (!maps)
            return NULL;
        self->maps = maps;
    }
    size_t shares = self->local_partitions * sizeof (share_t *);
    ap_map_t *map = mem_alloc_zero (1, sizeof *map + shares + name.size);
    if (!map)
        return NULL;
    uint8_t *copy = (uint8_t *) map + sizeof *map + shares;
    memcpy (copy, name.data, name.size);
    map->hash = hash;
    map->name = bytes_of (copy, name.size);
    map->number = number;
    if (number == self->maps_count)
        self->maps_count++;
    else
        mem_free (self->maps[number]);
    self->maps[number] = map;
    return map;
}

ap_map_t *
ap_map (ap_t *self, bytes_t name, bool make)
{
    uint64_t hash = hash_key (&self->secret, name);
    for (uint32_t step = 0; step < self->maps_count; step++) {
        uint32_t at = (self->last_map + step) % self->maps_count;
        if (self->maps[at]->hash == hash && bytes_equal (self->maps[at]->name, name)) {
            self->last_map = at;
            return self->maps[at];
        }
    }
    return make ? s_make_map (self, name, hash) : NULL;
}

share_t *
ap_share (ap_t *self, ap_map_t *map, uint32_t local, bool make)
{
    if (map->shares[local] || !make)
        return map->shares[local];
    share_t *share = mem_alloc_zero (1, sizeof *share);
    store_t *store = store_new (&self->pool);
    if (!share || !store) {
        mem_free (share);
        store_destroy (&store);
        return NULL;
    }
    store->map = map;
    store->partition = local;
    share->store = store;
    map->shares[local] = share;
    return share;
}

void
ap_drop_share (ap_t *self, ap_map_t *map, uint32_t local)
{
    share_t *share = map->shares[local];
    if (!share)
        return;
    map->shares[local] = NULL;
    self->live -= share->live - share->hidden;
    if (share->destroyed)
        ap_forget_destroyed (self, share);
    store_destroy (&share->store);
    mem_free (share);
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
        else if (step >= S_SHARES_PER_TICK)
            break;
    }
    return moving;
}

uint64_t
ap_tick (ap_t *self, uint64_t now)
{
    if (!self->clock_known || !self->view)
        return UINT64_MAX;
    bool moving = s_sweep (self, now);
    reclaim_tick (self->pool.reclaim);
    bool burying = ap_write_tombstones (self, now);
    bool freeing = lazy_work (&self->pool.lazy, S_FREED);
    bool trimmed = slab_trim (self->pool.heap, S_TRIM) + slab_trim (self->pool.tables, S_TRIM) > 0;
    uint64_t wait = ap_sync_tick (self, now);
    if ((moving || trimmed || self->pool.expiring) && wait > S_TICK)
        wait = S_TICK;
    if (freeing || burying)
        wait = 1;
    return self->maps_count ? wait : UINT64_MAX;
}

const pool_t *
ap_pool (const ap_t *self)
{
    return &self->pool;
}

ap_stats_t
ap_stats (ap_t *self)
{
    ap_stats_t stats = self->stats;
    stats.entries = self->live;
    stats.tombstones = self->pool.entries - stats.entries;
    stats.bytes = self->pool.used_bytes + self->pool.index_bytes;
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

typedef struct {
    const share_t *share;
    uint64_t live, hidden;
    uint64_t digests[AP_BUCKETS];
} s_count_t;

static void
s_count_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_count_t *count = arg;
    ap_record_t record;
    (void) slot;
    bool sound = record_of (entry, &record);
    assert (sound);
    (void) sound;
    count->live += !(record.flags & (AP_DEAD | AP_OVER));
    count->hidden += record_hidden (count->share, &record);
    count->digests[ap_bucket (hash)] ^= record_digest (hash, &record);
}

void
ap_verify (ap_t *self)
{
    uint64_t entries = 0, live = 0;
    size_t used = 0;
    for (uint32_t index = 0; index < self->maps_count; index++)
        for (uint32_t local = 0; local < self->local_partitions; local++) {
            share_t *share = self->maps[index]->shares[local];
            s_count_t count = { .share = share };
            if (!share)
                continue;
            store_verify (share->store);
            for (uint64_t at = 0; at < INDEX_END;)
                at = index_visit (&share->store->index, at, s_count_one, &count);
            assert (count.live == share->live && count.hidden == share->hidden);
            live += count.live - count.hidden;
            assert (memcmp (count.digests, share->digests, sizeof count.digests) == 0);
            entries += store_entries (share->store);
            used += share->store->used_bytes;
        }
    assert (entries == self->pool.entries && used == self->pool.used_bytes && live == self->live);
    (void) entries;
    (void) used;
    (void) live;
}

//  ------------------------------------------------------------------------------------------------
//  Replication of ap maps. Writes are pushed immediately. In regular rounds, and after each change of the
//  view, replicas compare digests; a replica that finds a difference pulls the affected buckets, and receives
//  them as pushes that it acknowledges one by one. Each replica fetches only what it lacks itself.

#define S_LEAVE_STEPS 4096 // Slots searched for shares to be dropped
#define S_TOMBSTONES 1024  // Tombstones per tick of one millisecond
#define S_LEAVE_TICK 100

//  Starts a message in self->message; the caller appends the fields.
static void
s_begin (ap_t *self, peer_type_t type, uint32_t fields)
{
    buf_reset (&self->message);
    wire_add_array (&self->message, 1 + fields);
    wire_add_uint (&self->message, type);
}

static void
s_send (ap_t *self, uint32_t local, node_id_t to)
{
    const member_t *member = view_member (self->view, to);
    if (member && member->actors && member->status != MEMBER_SUSPECT && !self->message.failed)
        self->port.send (self->port.arg, to, ap_partition (self, local) % member->actors,
                         buf_bytes (&self->message));
}

static void
s_begin_push (ap_t *self, const ap_map_t *map, uint64_t number)
{
    s_begin (self, PEER_AP_PUSH, 3);
    wire_add_uint (&self->message, number);
    wire_add_bytes (&self->message, map->name);
    wire_add_bytes (&self->message, buf_bytes (&self->entries));
}

//  All other replicas of the partition, including learners. Returns their number.
static unsigned
s_others (const ap_t *self, uint32_t local, node_id_t *ids)
{
    const part_t *row = ap_row (self, local);
    unsigned count = 0;
    for (unsigned rep = 0; rep < row->reps_count; rep++)
        if (row->reps[rep] != self->id)
            ids[count++] = row->reps[rep];
    if (row->learner && row->learner != self->id)
        ids[count++] = row->learner;
    return count;
}

void
ap_push (ap_t *self, const ap_map_t *map, uint32_t local)
{
    node_id_t ids[VIEW_REPS_MAX + 1];
    unsigned count = s_others (self, local, ids);
    if (self->entries.size && !self->entries.failed && count) {
        s_begin_push (self, map, 0);
        for (unsigned index = 0; index < count; index++)
            s_send (self, local, ids[index]);
    }
    buf_reset (&self->entries); // If out of memory a later round repairs it
    if (self->entries.room > 8 * AP_PUSH_MAX)
        buf_clear (&self->entries);
    if (self->message.room > 8 * AP_PUSH_MAX)
        buf_clear (&self->message);
}

static void
s_send_digests (ap_t *self, const ap_map_t *map, uint32_t local, node_id_t to)
{
    const share_t *share = map->shares[local];
    s_begin (self, PEER_AP_DIGEST, 4);
    wire_add_bytes (&self->message, map->name);
    wire_add_uint (&self->message, ap_partition (self, local));
    wire_add_uint (&self->message, ap_row (self, local)->epoch);
    wire_add_bytes (&self->message, bytes_of (share->digests, sizeof share->digests));
    s_send (self, local, to);
}

//  ------------------------------------------------------------------------------------------------
//  Repair: pushes whole buckets

//  Notes that this replica has all data of a share to be dropped.
static void
s_done (share_t *share, uint64_t epoch, node_id_t id)
{
    if (epoch != share->leave_epoch || share->done_count == VIEW_REPS_MAX)
        return;
    for (unsigned index = 0; index < share->done_count; index++)
        if (share->done[index] == id)
            return;
    share->done[share->done_count++] = id;
}

static share_t *
s_job_share (const ap_t *self, const job_t *job)
{
    const part_t *row = ap_row (self, job->local);
    return part_role (row, job->to) == ROLE_NONE ? NULL : self->maps[job->map]->shares[job->local];
}

typedef struct {
    ap_t *ap;
    uint64_t mask, wall;
    const job_t *alone; // Send each entry as a message of its own
} s_fill_t;

static void
s_fill_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_fill_t *fill = arg;
    ap_t *self = fill->ap;
    ap_record_t record;
    (void) slot;
    if (!(fill->mask >> ap_bucket (hash) & 1) || !record_of (entry, &record))
        return;
    if (!(record.flags & (AP_DEAD | AP_OVER)) && !record_alive (&record, fill->wall)) {
        record.flags |= AP_OVER;
        record.value = bytes_of (NULL, 0);
    }
    record_encode (&self->entries, entry_key (entry), &record);
    self->stats.repaired++;
    if (fill->alone && !self->entries.failed) {
        s_begin_push (self, self->maps[fill->alone->map], 0);
        s_send (self, fill->alone->local, fill->alone->to);
        buf_reset (&self->entries);
    }
}

//  Fills self->entries from the job's position on. Returns the position after them.
static uint64_t
s_fill (ap_t *self, job_t *job, share_t *share, uint64_t now)
{
    s_fill_t fill = { self, job->mask, ap_wall (self, now), NULL };
    uint64_t position = job->position;
    const unsigned shift = 32 - AP_BUCKET_BITS;
    buf_reset (&self->entries);
    while (position < INDEX_END && self->entries.size < AP_PUSH_MAX && !self->entries.failed) {
        if (!(job->mask >> (position >> shift) & 1)) {
            position = ((position >> shift) + 1) << shift;
            continue;
        }
        size_t before = self->entries.size;
        uint64_t next = index_visit (&share->store->index, position, s_fill_one, &fill);
        if (self->entries.size > 8 * AP_PUSH_MAX) { // Large values: send the earlier entries first
            self->entries.size = before;
            if (before)
                return position;
            fill.alone = job;
            job->unproven = true;
            next = index_visit (&share->store->index, position, s_fill_one, &fill);
            fill.alone = NULL;
        }
        position = next;
    }
    return position;
}

//  Sends the next entries, or ends the job.
static void
s_continue_job (ap_t *self, job_t *job, uint64_t now)
{
    share_t *share = s_job_share (self, job);
    if (!share) {
        job->to = 0;
        return;
    }
    job->next = s_fill (self, job, share, now);
    job->sent_at = now;
    job->tries++;
    job->number = ++self->number;
    if (self->entries.failed) { // Retry later
        buf_reset (&self->entries);
        return;
    }
    if (self->entries.size == 0) {
        if (!job->unproven)
            s_done (share, job->epoch, job->to);
        job->to = 0;
        return;
    }
    s_begin_push (self, self->maps[job->map], job->number);
    s_send (self, job->local, job->to);
    buf_reset (&self->entries);
}

static void
s_start (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local, uint64_t epoch, uint64_t mask,
         uint64_t now)
{
    job_t *spare = NULL;
    for (unsigned index = 0; index < AP_JOBS_MAX; index++) {
        job_t *job = &self->jobs[index];
        if (job->to == to && job->map == map->number && job->local == local)
            return; // Already being repaired; the next round finds what remains
        if (job->to == 0)
            spare = job;
    }
    if (!spare)
        return;
    *spare = (job_t) { .to = to, .map = map->number, .local = local, .epoch = epoch, .mask = mask };
    s_continue_job (self, spare, now);
}

static bool
s_tick_jobs (ap_t *self, uint64_t now)
{
    bool busy = false;
    for (unsigned index = 0; index < AP_JOBS_MAX; index++) {
        job_t *job = &self->jobs[index];
        if (job->to == 0)
            continue;
        if (job->sent_at + AP_JOB_WAIT <= now) {
            if (job->tries >= AP_JOB_TRIES)
                job->to = 0; // The next round starts it again
            else
                s_continue_job (self, job, now);
        }
        busy |= job->to != 0;
    }
    return busy;
}

//  ------------------------------------------------------------------------------------------------
//  Rounds, and dropping shares

static void
s_round_step (ap_t *self, uint64_t now)
{
    uint64_t all = (uint64_t) self->maps_count * self->local_partitions;
    unsigned shares = S_SHARES_PER_TICK, steps = S_LEAVE_STEPS;
    for (; self->round_share < all && shares && steps; self->round_share++, steps--) {
        ap_map_t *map = self->maps[self->round_share / self->local_partitions];
        uint32_t local = (uint32_t) (self->round_share % self->local_partitions);
        if (!map->shares[local] || ap_listed (self, local) != 2)
            continue;
        node_id_t ids[VIEW_REPS_MAX + 1];
        unsigned count = s_others (self, local, ids);
        for (unsigned index = 0; index < count; index++)
            s_send_digests (self, map, local, ids[index]);
        shares--;
    }
    if (self->round_share < all)
        return;
    self->round_share = 0;
    self->in_round = false;
    self->round_at = self->round_again ? now : now + self->config.round;
    self->round_again = false;
}

//  For a share of a partition that this member no longer has: asks the current replicas what they lack, and
//  drops the share when they lack nothing.
static void
s_leave (ap_t *self, ap_map_t *map, uint32_t local, uint64_t now)
{
    share_t *share = map->shares[local];
    const part_t *row = ap_row (self, local);
    if (share->leave_epoch != row->epoch) {
        share->leave_epoch = row->epoch;
        share->done_count = 0;
        share->leave_request_at = now;
    }
    bool ask = share->leave_request_at <= now;
    unsigned done = 0;
    for (unsigned rep = 0; rep < row->reps_count; rep++) {
        bool has = false;
        for (unsigned index = 0; index < share->done_count; index++)
            has |= share->done[index] == row->reps[rep];
        done += has;
        if (!has && ask)
            s_send_digests (self, map, local, row->reps[rep]);
    }
    if (ask)
        share->leave_request_at = now + AP_LEAVE_ASK;
    if (row->reps_count && done == row->reps_count) {
        s_give_up (self, map, local);
    }
}

static void
s_leave_step (ap_t *self, uint64_t now)
{
    uint64_t all = (uint64_t) self->maps_count * self->local_partitions;
    for (unsigned steps = S_LEAVE_STEPS; steps && self->leave_share < all; steps--, self->leave_share++) {
        ap_map_t *map = self->maps[self->leave_share / self->local_partitions];
        uint32_t local = (uint32_t) (self->leave_share % self->local_partitions);
        if (!map->shares[local] || ap_listed (self, local))
            continue;
        self->leave_found = true;
        s_leave (self, map, local, now);
    }
    if (self->leave_share < all)
        return;
    self->leave_share = 0;
    self->leaving = self->leave_found;
    self->leave_found = false;
}

uint64_t
ap_sync_tick (ap_t *self, uint64_t now)
{
    bool busy = s_tick_jobs (self, now);
    if (self->leaving)
        s_leave_step (self, now);
    if (!self->in_round && self->round_at <= now)
        self->in_round = true;
    if (self->in_round)
        s_round_step (self, now);
    if (busy || self->in_round)
        return S_TICK;
    uint64_t wait = self->round_at > now ? self->round_at - now : S_TICK;
    return self->leaving && wait > S_LEAVE_TICK ? S_LEAVE_TICK : wait;
}

//  ------------------------------------------------------------------------------------------------
//  Messages

bool
ap_handles (peer_type_t type)
{
    return type == PEER_AP_PUSH || type == PEER_AP_ACK || type == PEER_AP_DIGEST || type == PEER_AP_PULL;
}

static bool
s_is_ap (const ap_t *self, bytes_t name)
{
    return name.size > 0 && name.size <= VIEW_MAP_MAX && view_map (self->view, name)->mode == MAP_AP;
}

//  Sends self->entries back to the replica that pushed, and empties it.
static void
s_answer (ap_t *self, node_id_t to, const ap_map_t *map, uint32_t local)
{
    if (self->entries.size && !self->entries.failed) {
        s_begin_push (self, map, 0);
        s_send (self, local, to);
    }
    buf_reset (&self->entries);
    if (self->entries.room > 8 * AP_PUSH_MAX)
        buf_clear (&self->entries);
}

//  Processes one entry of a push. False if it was refused or is older. The sender then gets the newer entry:
//  it counts its lost write, and can push again or drop it.
static bool
s_merge_entry (ap_t *self, node_id_t from, bytes_t name, bytes_t key, ap_record_t *record, uint64_t now)
{
    uint32_t partition = slot_partition (slot_of_key (key), self->config.partitions);
    uint32_t local = partition / self->config.actors;
    uint64_t hash = hash_key (&self->secret, key);
    if (partition % self->config.actors != self->config.index || record->value.size > self->config.value_max)
        return false;
    bool listed = ap_listed (self, local);
    ap_map_t *map = ap_map (self, name, listed);
    share_t *share = map ? ap_share (self, map, local, listed) : NULL;
    if (share && !listed && part_role (ap_row (self, local), from) != ROLE_NONE)
        record_yield (self, share, key, hash, record, now);
    if (!share || !listed)
        return false;
    merge_t merged = record_merge (self, share, key, hash, record, now);
    if (merged == MERGE_LOSES) {
        record_encode (&self->entries, key, record);
        if (self->entries.size > AP_PUSH_MAX)
            s_answer (self, from, map, local);
    }
    return merged == MERGE_KNOWN;
}

static bool
s_pushed (ap_t *self, node_id_t from, mp_reader_t *reader, uint64_t now)
{
    uint64_t number;
    bytes_t name, entries, key;
    ap_record_t record;
    if (!mp_uint (reader, &number) || !mp_bytes (reader, &name) || !mp_bytes (reader, &entries))
        return false;
    if (!s_is_ap (self, name))
        return true; // The view that explains it is on its way
    bool all = true;
    uint32_t partition = 0;
    buf_reset (&self->entries);
    for (mp_reader_t at = mp_of (entries); !mp_at_end (&at);) {
        if (!record_decode (&at, &key, &record))
            return false;
        all &= s_merge_entry (self, from, name, key, &record, now);
        partition = slot_partition (slot_of_key (key), self->config.partitions);
    }
    if (self->entries.size) // The map exists
        s_answer (self, from, ap_map (self, name, false), partition / self->config.actors);
    if (number && all && partition % self->config.actors == self->config.index) {
        s_begin (self, PEER_AP_ACK, 1);
        wire_add_uint (&self->message, number);
        s_send (self, partition / self->config.actors, from);
    }
    return true;
}

static bool
s_acked (ap_t *self, node_id_t from, mp_reader_t *reader, uint64_t now)
{
    uint64_t number;
    if (!mp_uint (reader, &number))
        return false;
    for (unsigned index = 0; number && index < AP_JOBS_MAX; index++) {
        job_t *job = &self->jobs[index];
        if (job->to != from || job->number != number)
            continue;
        job->position = job->next;
        job->tries = 0;
        s_continue_job (self, job, now);
        break;
    }
    return true;
}

//  Reads the fields that AP_DIGEST and AP_PULL share. False: malformed.
static bool
s_place (ap_t *self, mp_reader_t *reader, bytes_t *name, uint64_t *partition, uint64_t *epoch)
{
    return mp_bytes (reader, name) && mp_uint (reader, partition) && mp_uint (reader, epoch)
           && *partition < self->config.partitions && *partition % self->config.actors == self->config.index;
}

static bool
s_digested (ap_t *self, node_id_t from, mp_reader_t *reader)
{
    bytes_t name, digests;
    uint64_t partition, epoch;
    if (!s_place (self, reader, &name, &partition, &epoch) || !mp_bytes (reader, &digests)
        || digests.size != AP_DIGESTS_SIZE)
        return false;
    uint32_t local = (uint32_t) partition / self->config.actors;
    if (!s_is_ap (self, name) || !ap_listed (self, local))
        return true;
    ap_map_t *map = ap_map (self, name, false);
    const share_t *share = map ? map->shares[local] : NULL;
    uint64_t mask = 0;
    for (unsigned bucket = 0; bucket < AP_BUCKETS; bucket++)
        if (bytes_load8 (digests.data + 8 * bucket) != (share ? share->digests[bucket] : 0))
            mask |= UINT64_C (1) << bucket;
    //  A member that is dropping the share needs a reply even if there is no difference
    if (mask == 0 && part_role (ap_row (self, local), from) != ROLE_NONE)
        return true;
    s_begin (self, PEER_AP_PULL, 4);
    wire_add_bytes (&self->message, name);
    wire_add_uint (&self->message, partition);
    wire_add_uint (&self->message, epoch);
    wire_add_uint (&self->message, mask);
    s_send (self, local, from);
    return true;
}

static bool
s_pulled (ap_t *self, node_id_t from, mp_reader_t *reader, uint64_t now)
{
    bytes_t name;
    uint64_t partition, epoch, mask;
    if (!s_place (self, reader, &name, &partition, &epoch) || !mp_uint (reader, &mask))
        return false;
    uint32_t local = (uint32_t) partition / self->config.actors;
    ap_map_t *map = s_is_ap (self, name) ? ap_map (self, name, false) : NULL;
    share_t *share = map ? map->shares[local] : NULL;
    if (!share || part_role (ap_row (self, local), from) == ROLE_NONE)
        return true;
    if (share->old)
        s_give_up (self, map, local); // Another copy lives
    else if (mask)
        s_start (self, from, map, local, epoch, mask, now);
    else
        s_done (share, epoch, from);
    return true;
}

bool
ap_peer (ap_t *self, node_id_t from, peer_type_t type, mp_reader_t *reader, uint32_t count, uint64_t now)
{
    static const uint8_t s_fields[PEER_LIMIT] = {
        [PEER_AP_PUSH] = 3, [PEER_AP_ACK] = 1, [PEER_AP_DIGEST] = 4, [PEER_AP_PULL] = 4
    };
    bool ready = self->clock_known && self->view && view_member (self->view, from) && from != self->id;
    mp_reader_t fields = *reader;
    bool whole = ap_handles (type) && count >= s_fields[type]; // Later releases may append fields
    for (uint32_t field = 0; whole && field < count; field++)
        whole = mp_skip (reader);
    if (!whole || !ready) {
        self->stats.refused++;
        return whole;
    }
    bool sound = type == PEER_AP_PUSH     ? s_pushed (self, from, &fields, now)
                 : type == PEER_AP_ACK    ? s_acked (self, from, &fields, now)
                 : type == PEER_AP_DIGEST ? s_digested (self, from, &fields)
                                          : s_pulled (self, from, &fields, now);
    self->stats.refused += !sound;
    return sound;
}

//  ------------------------------------------------------------------------------------------------
//  Entries of destroyed maps become tombstones, piece by piece

typedef struct {
    ap_t *ap;
    share_t *share;
    uint64_t now;
    uint32_t steps;
    bool stuck; // Out of memory, or the disk takes no changes
} s_tombstones_t;

static void
s_write_tombstone (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_tombstones_t *bury = arg;
    ap_t *self = bury->ap;
    ap_record_t present;
    if (!record_of (entry, &present) || !record_hidden (bury->share, &present))
        return;
    lookup_t place = { entry_key (entry), hash, slot, entry };
    ap_record_t dead = record_bury (self, &present, bury->share->destroyed);
    if (bury->stuck || !record_put (self, bury->share, &place, &dead, bury->now)) {
        bury->stuck = true; // It stays hidden; a later tick retries
        return;
    }
    record_encode (&self->entries, entry_key (place.entry), &dead);
    lazy_spend (&bury->steps, 1);
    if (self->entries.size > AP_PUSH_MAX)
        ap_push (self, bury->share->store->map, bury->share->store->partition);
}

void
ap_forget_destroyed (ap_t *self, share_t *share)
{
    for (share_t **link = &self->destroyed; *link; link = &(*link)->next_destroyed)
        if (*link == share) {
            *link = share->next_destroyed;
            break;
        }
    share->destroyed = 0;
}

bool
ap_write_tombstones (ap_t *self, uint64_t now)
{
    if (!self->destroyed || self->tombstones_at == now)
        return self->destroyed != NULL;
    self->tombstones_at = now;
    s_tombstones_t bury = { .ap = self, .now = now, .steps = S_TOMBSTONES };
    buf_reset (&self->entries);
    while (self->destroyed && bury.steps && !bury.stuck) {
        share_t *share = bury.share = self->destroyed;
        while (share->hidden && bury.steps && !bury.stuck) {
            share->tombstone_at = index_visit (&share->store->index, share->tombstone_at, s_write_tombstone,
                                               &bury);
            if (share->tombstone_at >= INDEX_END)
                share->tombstone_at = 0; // Entries received meanwhile may be older too
            lazy_spend (&bury.steps, 1);
        }
        ap_push (self, share->store->map, share->store->partition);
        if (share->hidden == 0)
            ap_forget_destroyed (self, share);
    }
    return self->destroyed != NULL && !bury.stuck;
}
