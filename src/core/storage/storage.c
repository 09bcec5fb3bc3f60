//  storage: creates, verifies and destroys the state of a storage actor; see storage.h.
//  SPDX-License-Identifier: MPL-2.0
#include "storage.h"

#include <stdalign.h>
#include <stdlib.h>

#include "base/mem.h"
#include "storage/queues/consumer_attempts.h"
#include "storage/writes/command_buffers.h"
#include "storage/feeds/archive.h"
#include "storage/feeds/poll_wait.h"
#include "storage/companions/companions.h"
#include "storage/ap/ap.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/limits/removal.h"
#include "storage/queues/job_grace.h"
#include "storage/queues/job_schedule.h"
#include "storage/queues/queue_tracker.h"
#include "monitoring/statistics/stats.h"
#include "storage/gate/claims.h"
#include "storage/commit/write_set.h"
#include "housekeeping_impl.h"
#include "data/entries/slab_prepare.h"

//  The sweep has found an expired entry.
static bool
s_expire (void *arg, store_t *store, lookup_t *place, uint64_t now)
{
    if (!store->hidden)
        return replica_remove (arg, store, place, REMOVAL_EXPIRED, now);
    if (!job_grace_holds (arg, store, place->entry, now))
        companion_note_due (arg, store, entry_key (place->entry));
    return false;
}

//  Returns the next `size` bytes of a block, or NULL while the block is only being measured.
static void *
s_carve (uint8_t *block, size_t *used, size_t size)
{
    void *piece = block ? block + *used : NULL;
    *used += (size + alignof (max_align_t) - 1) & ~(alignof (max_align_t) - 1);
    return piece;
}

//  The layers' states share one allocation with the storage, so none of them can ever be missing. Returns
//  its size.
static size_t
s_lay_out (storage_t *self, uint8_t *block)
{
    size_t used = 0;
    (void) s_carve (block, &used, sizeof *self);
    self->stats = s_carve (block, &used, sizeof *self->stats);
    self->capture = s_carve (block, &used, capture_state_size);
    self->transactions = s_carve (block, &used, transactions_state_size);
    self->claims = s_carve (block, &used, claims_state_size);
    self->write_set = s_carve (block, &used, sizeof *self->write_set);
    self->companions = s_carve (block, &used, sizeof *self->companions);
    self->limits = s_carve (block, &used, limits_state_size);
    self->commands = s_carve (block, &used, sizeof *self->commands);
    self->queues = s_carve (block, &used, queues_state_size);
    self->replication = s_carve (block, &used, replication_state_size);
    self->housekeeping = s_carve (block, &used, sizeof *self->housekeeping);
    return used;
}

//  Places the layers' states of one partition at `block`, and returns their size.
static size_t
s_lay_out_partition (partition_t *part, uint8_t *block)
{
    size_t used = 0;
    part->capture = s_carve (block, &used, partition_capture_size);
    part->transactions = s_carve (block, &used, partition_transactions_size);
    part->memory = s_carve (block, &used, partition_memory_size);
    part->queues = s_carve (block, &used, partition_queues_size);
    part->journal = s_carve (block, &used, replica_journal_size);
    part->copies = s_carve (block, &used, replica_copies_size);
    part->leading = s_carve (block, &used, replica_leading_size);
    part->following = s_carve (block, &used, replica_following_size);
    part->recovery = s_carve (block, &used, replica_recovery_size);
    return used;
}

//  Allocates an array of partitions, followed by their states. Returns NULL if memory runs out.
static partition_t *
s_new_partitions (uint32_t count)
{
    size_t used = 0;
    (void) s_carve (NULL, &used, count * sizeof (partition_t));
    partition_t *parts = mem_alloc_zero (1, used + count * s_lay_out_partition (&(partition_t) { 0 }, NULL));
    for (uint32_t at = 0; parts && at < count; at++)
        used += s_lay_out_partition (&parts[at], (uint8_t *) parts + used);
    return parts;
}

//  The memory of owned tables is counted exactly, so the estimate for the rest leaves out their rows.
static size_t
s_evictable_node_elements (bytes_t head)
{
    return head_is_owned (head) ? 0 : head_node_elements (head);
}

storage_t *
storage_new (const storage_config_t *config, epochs_t *epochs)
{
    storage_t *self = mem_alloc_zero (1, s_lay_out (&(storage_t) { 0 }, NULL));
    if (!self)
        return NULL;
    (void) s_lay_out (self, (uint8_t *) self);
    self->config = *config;
    self->config.log_records = config->log_records ? config->log_records : 8192;
    self->config.log_bytes = config->log_bytes ? config->log_bytes : 4u << 20;
    self->config.move_bytes = config->move_bytes && config->move_bytes < REPLICA_MESSAGE_MAX
                                  ? config->move_bytes
                                  : REPLICA_MESSAGE_MAX;
    self->config.resend = config->resend ? config->resend : 40;
    self->config.silence = config->silence ? config->silence : 1000;
    self->config.policy = config->policy == MAP_POLICY_NODE ? MAP_POLICY_NONE : config->policy;
    self->regex.port = config->regex;
    self->cluster.alone = true;
    self->pool.expire = s_expire;
    self->pool.expire_arg = self;
    self->pool.queue_bytes = head_queue_bytes;
    self->pool.node_elements = s_evictable_node_elements;
    self->pool.is_table_node = pages_key_is_owned;
    self->ages.store_at = map_store_at;
    self->ages.owner = self;
    self->epochs = epochs;
    self->random = 0x9e3779b97f4a7c15 ^ config->index;
    self->local_partitions = (config->partitions - config->index + config->actors - 1) / config->actors;
    hash_secret (&self->secret, config->seed);
    self->pool.secret = &self->secret;
    self->pool.heap = slab_new ();
    self->pool.tables = slab_new ();
    self->pool.reclaim = reclaim_new (epochs);
    self->partitions = s_new_partitions (self->local_partitions + 1); // replica_ap.c uses the last one
    self->words = mem_alloc_zero (self->local_partitions + 1, sizeof (read_guard_t));
    self->logs.dirty = mem_alloc (self->local_partitions * sizeof (uint32_t));
    self->tallies = self->pool.tallies = mem_alloc_zero (self->local_partitions + 1, sizeof (store_tally_t));
    self->op_stats = config->op_stats ? op_stats_new (config->op_stats) : NULL;
    bool has_histories = histories_init (&self->histories, self->local_partitions,
                                         config->history_bytes ? config->history_bytes
                                                               : HISTORY_BYTES_DEFAULT);
    if (!has_histories || !parking_open (self, storage_execute_parked) || !self->pool.heap
        || !self->pool.tables || !self->pool.reclaim || !self->partitions || !self->words || !self->logs.dirty
        || !self->tallies || (config->op_stats && !self->op_stats)
        || (config->tracks_queues && !queue_tracker_open (self))) {
        storage_destroy (&self);
        return NULL;
    }
    limits_open (self);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        part->id = local * config->actors + config->index;
        part->role = ROLE_PRIMARY; // Until it joins a cluster
        part->state = (replica_condition_t) { REPLICA_NORMAL, REPLICA_VERIFIED };
        part->locks.lazy = &self->pool.lazy;
        part->locks.secret = &self->secret;
        part->sessions.lazy = &self->pool.lazy;
        part->shared = &self->words[local];
        read_guard_serve (part->shared, 0, SHARED_COMMIT_ALL, 0);
    }
    return self;
}

static void
s_clear_collections (storage_t *self)
{
    if (self->scripts)
        self->config.scripts.end (&self->scripts);
    pages_clear (&self->companions->draft.pages);
    pages_clear (&self->companions->cleanup.pages);
    buf_clear (&self->commands->arguments);
    buf_clear (&self->commands->effects.commands);
    buf_clear (&self->commands->note_text);
    past_versions_clear (&self->companions->past_versions);
    job_schedule_close (self);
    buf_clear (&self->commands->result);
    buf_clear (&self->companions->due.leases);
    buf_clear (&self->companions->due.garbage);
    write_set_clear (self);
    dedup_spare_clear (&self->spare_result);
    large_results_clear (&self->large_results);
    claims_clear (self);
}

void
storage_set_sandbox (storage_t *self, storage_sandbox_t sandbox)
{
    self->sandbox = sandbox;
}

void
storage_drop_copies (storage_t *self, bool all)
{
    map_t *map;
    for (uint32_t number = 0; (all || self->tallies[0].hidden) && (map = map_numbered (self, number));
         number++)
        if (all || is_companion (map_name (map)))
            map_drop_store (map, 0);
    lazy_finish (&self->pool.lazy);
    slab_drop_spares (self->pool.heap);
}

void
storage_destroy (storage_t **self_p)
{
    storage_t *self = *self_p;
    if (!self)
        return;
    if (self->pool.reclaim)
        reclaim_set_readers (self->pool.reclaim, false);
    queue_tracker_close (self);
    hash_sweep_close (self);
    replication_close (self);
    s_clear_collections (self);
    archive_end (self);
    parking_close (self);
    poll_wait_close (self);
    buf_clear (&self->commands->late_reply);
    histories_clear (&self->histories);
    limits_close (self);
    map_free_all (self);
    reclaim_destroy (&self->pool.reclaim);
    lazy_finish (&self->pool.lazy);
    slab_destroy (&self->pool.heap);
    slab_destroy (&self->pool.tables);
    buf_clear (&self->scratch);
    scan_regex_clear (&self->regex);
    last_publications_clear (&self->publications);
    missing_keys_clear (&self->missing_keys);
    missing_keys_clear (&self->loads);
    mem_free (self->partitions);
    mem_free (self->words);
    mem_free (self->tallies);
    mem_free (self->lapses);
    consumer_attempts_clear (self);
    op_stats_destroy (&self->op_stats);
    mem_free (self);
    *self_p = NULL;
}

void
storage_clocks (storage_t *self, timestamps_t moment)
{
    self->wall_offset = moment.wall - moment.now;
    if (self->ap)
        ap_clock (self->ap, moment);
}

void
storage_set_readers (storage_t *self, bool readers)
{
    reclaim_set_readers (self->pool.reclaim, readers);
}

bool
storage_is_alone (const storage_t *self)
{
    return !self->cluster.waits;
}

bool
storage_prepare_entry (storage_t *self, size_t size, size_t upto)
{
    return slab_prepare (self->pool.heap, size, upto, !self->cluster.alone || self->config.member);
}
