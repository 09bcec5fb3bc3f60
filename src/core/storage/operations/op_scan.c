//  op_scan: operations on a map's partitions: SCAN, SIZE, DESTROY.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/writes/load_ticket.h"
#include "storage/feeds/archive.h"
#include "storage/feeds/replica_feed.h"
#include "storage/feeds/replica_history.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/min_sync.h"
#include "storage/commit/replica_lock.h"
#include "storage/commit/write_set.h"
#include "storage/maps/kept_count.h"
#include "storage/requests/lapse_log.h"
#include "storage/companions/job_lease.h"
#include "storage/queues/queue_tracker.h"
#include "protocol/queue_keys.h"
#include "operations.h"
#include "scan_page.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/intents.h"
#include "storage/requests/parking.h"

//  The source of a page's entries.
typedef struct {
    const op_context_t *call;
    const partition_t *partition;
} s_share_t;

static bool
s_read (void *arg, const entry_t *entry, bytes_t *key, bytes_t *value)
{
    const s_share_t *share = arg;
    const op_context_t *call = share->call;
    entry_parts (entry, key, value);
    if (call->options.given & OPT_skipkept && entry_is_kept (share->partition, call->request->map, entry))
        return false;
    return !entry_expired (entry, call->moment.now)
           && (call->stale
               || !entry_is_idle (call->storage, call->map, share->partition, entry, call->moment.now));
}

static bool
s_read_lease (void *arg, const entry_t *entry, bytes_t *key, bytes_t *value)
{
    const s_share_t *share = arg;
    job_lease_t lease;
    if (entry_key (entry).size != LEASE_KEY_SIZE || !lease_decode (entry_value (entry), &lease))
        return false;
    *key = lease.queue;
    *value = bytes_str ("");
    return !lease_job_has_expired (&lease, share->call->moment.wall);
}

//  Reads the options of a page. False: invalid, and replied.
static bool
s_begin_page (op_context_t *call, scan_page_t *page)
{
    char text[SCAN_WHY_MAX];
    const char *why = NULL;
    storage_t *self = call->storage;
    unsigned status = scan_page_begin (page, &call->options, &self->regex, &self->scratch, text, &why);
    page->storage = self;
    if (status == ZGRID_OK)
        return true;
    if (status == ZGRID_NOMEM)
        return call_refuse_no_memory (call);
    ++*(status == ZGRID_MALFORMED ? &self->stats->malformed : &self->stats->badop);
    return call_refuse (call, status, why);
}

static void
s_reply_page (op_context_t *call, const scan_page_t *page, uint64_t cursor)
{
    if (page->filter.gave_up) {
        call->storage->stats->toobig++;
        call_refuse (call, ZGRID_TOOBIG, SCAN_GAVE_UP);
        return;
    }
    if (page->out->failed) {
        call_refuse_no_memory (call);
        return;
    }
    meta_t meta = { .given = META_cursor, .cursor = cursor };
    call->status = ZGRID_OK;
    wire_reply_array (call->out, call->request->id, page->items, buf_bytes (page->out), &meta);
}

static index_t *
s_find (void *arg, uint32_t partition)
{
    s_share_t *share = arg;
    const storage_t *self = share->call->storage;
    uint32_t local = partition / self->config.actors;
    store_t *store = share->call->map ? map_store (share->call->map, local) : NULL;
    share->partition = &self->partitions[local];
    return store ? &store->index : NULL;
}

static index_t *
s_find_leases (void *arg, uint32_t partition)
{
    const op_context_t *call = ((s_share_t *) arg)->call;
    storage_t *self = call->storage;
    store_t *store = companion_store (self, &self->partitions[partition / self->config.actors],
                                      call->request->map);
    return store && store->expiring ? &store->index : nullptr;
}

typedef struct {
    s_share_t *share;
    const store_t *store; // Of the map, or NULL
    uint64_t position;
    buf_t *hidden;
} s_search_t;

static void
s_collect_hidden (void *arg, bytes_t queue)
{
    const s_search_t *search = arg;
    bytes_t key, value;
    uint64_t hash = hash_key (&search->share->call->storage->secret, queue);
    const scan_hidden_t hidden = { index_position (hash), queue };
    if (hidden.position < search->position)
        return;
    const entry_t *entry = search->store ? store_find (search->store, hash, queue).entry : nullptr;
    if (!entry || !s_read (search->share, entry, &key, &value))
        buf_add (search->hidden, &hidden, sizeof hidden);
}

static void
s_collect_leased (void *arg, slot_t *slot, entry_t *lease)
{
    const s_search_t *search = arg;
    bytes_t queue, value;
    (void) slot;
    if (s_read_lease (search->share, lease, &queue, &value))
        s_collect_hidden (arg, queue);
}

static void
s_find_hidden (void *arg, uint64_t position, buf_t *hidden)
{
    s_share_t *share = arg;
    storage_t *self = share->call->storage;
    bytes_t map = share->call->request->map;
    store_t *leases = companion_store (self, share->partition, map);
    s_search_t search = { share, map_find_store (self, share->partition, map), position, hidden };
    if (leases && leases->expiring)
        store_each_expiring (leases, s_collect_leased, &search);
    if (search.store)
        queue_tracker_each_scheduled (search.store, s_collect_hidden, &search);
}

static void
s_scan (op_context_t *call)
{
    const storage_config_t *config = &call->storage->config;
    bool of_leases = call->options.given & OPT_type && bytes_is (call->options.type, QUEUE_SCAN_TYPE);
    bool of_all = call->options.given & OPT_type && bytes_is (call->options.type, QUEUE_SCAN_ALL);
    scan_span_t span = { config->index, config->actors, config->partitions,
                         of_leases ? s_find_leases : s_find, of_all ? s_find_hidden : nullptr };
    if (of_leases)
        call->options.given &= ~OPT_type;
    s_share_t share = { .call = call };
    scan_page_t page;
    uint64_t cursor;
    if (!s_begin_page (call, &page))
        return;
    page.read = of_leases ? s_read_lease : s_read;
    page.arg = &share;
    if (scan_page_walk (&page, &span, &cursor))
        s_reply_page (call, &page, cursor);
    else
        call_malformed (call, "invalid cursor");
    scan_page_end (&page);
}

//  Before the entries: who has waited for a lock gets it afterwards. False: replied.
static bool
s_free_locks (op_context_t *call, partition_t *part)
{
    if (replica_lock_free_map (call->storage, part, call->request->map, call->moment.now)) {
        call->before = part->sequence;
        return true;
    }
    call->storage->stats->busy++;
    return call_refuse (call, ZGRID_BUSY, "the partition's replicas are lagging, or memory is low");
}

//  A companion can outlive its map, because it holds leases and garbage.
static bool
s_make_store (op_context_t *call, store_t **store_p)
{
    call->map = map_find_or_copy (call->storage, call->request->map);
    *store_p = call->map ? map_make_store (call->storage, call->map,
                                           (uint32_t) (call->partition - call->storage->partitions))
                         : NULL;
    return *store_p || call_refuse_no_memory (call);
}

//  Lists the records of the map's kept entries. Those of owners that a write has already dismissed must stay.
//  Returns the room that their removal needs in the log.
static size_t
s_list_owners (op_context_t *call, buf_t *records)
{
    const timer_heap_t *lapses = &call->partition->locks.lapses;
    size_t room = 0;
    for (uint32_t at = 0; at < lapses->count; at++) {
        const lock_t *record = lock_timer_lock (lapses->timers[at]);
        if (bytes_equal (bytes_after (lock_map (record), 1), call->request->map)
            && kept_find_entry (call->storage, call->partition, record)) {
            buf_add (records, &record, sizeof (const lock_t *));
            room += LOG_ENTRY_CHANGE_HEAD + record->map_size + record->key_size + LOCK_VALUE_WITHOUT_HOLDER;
        }
    }
    return room;
}

//  Removes the records in the open log entry. Their owners then see a lapse, and put their entries back.
static void
s_forget_owners (op_context_t *call, const buf_t *records, uint64_t version)
{
    partition_t *part = call->partition;
    for (size_t at = 0; at < records->size; at += sizeof (const lock_t *)) {
        const lock_t *record;
        memcpy (&record, records->data + at, sizeof (const lock_t *));
        const lock_change_t change = {
            .kind = LOCK_FREED, .map = lock_map (record), .key = lock_key (record), .token = record->token
        };
        lapse_log_add_record (call->storage, part, record, LAPSE_FLUSHED, call->moment.now);
        buf_t *log = call->open ? oplog_bytes (&part->log) : NULL;
        size_t before = log ? log->size : 0;
        if (log)
            log_entry_lock (log, &change);
        //  If there is no memory to preserve the record for a running snapshot, it stays on all replicas.
        if (!replica_lock_change (call->storage, part, &change, version, call->moment.now) && log)
            log->size = before;
    }
}

void
call_forget_owners (op_context_t *call, const flushed_owners_t *owners)
{
    size_t room = owners->room + LOG_ENTRY_SESSION_HEAD + call->result_room;
    if (owners->room && (!call->open || oplog_extend (&call->partition->log, room)))
        s_forget_owners (call, &owners->records, call->group_version);
}

//  Adds the companion to the open log entry of a DESTROY, which has room for it.
static void
s_destroy_nodes (op_context_t *call, const store_t *nodes)
{
    partition_t *part = call->partition;
    const change_t change = { .kind = CHANGE_DESTROY, .map = map_name (nodes->map) };
    if (call->open)
        log_entry_change (oplog_bytes (&part->log), change.kind, change.map, change.key, change.value,
                          change.value, 0);
    write_set_record_change (call->storage, part, &change, call_next_version (call), call->moment.now);
    write_set_drop_store (call->storage, nodes->map, nodes->partition);
}

//  Opens the log entry of a DESTROY, and removes what goes with the map. Returns false after replying.
static bool
s_begin_destroy (op_context_t *call, bytes_t keys, const store_t *nodes, flushed_owners_t *owners)
{
    size_t room = s_list_owners (call, &owners->records);
    owners->room += room;
    room += nodes ? LOG_ENTRY_CHANGE_HEAD + map_name (nodes->map).size : 0;
    if (owners->records.failed || !write_set_reserve_drops (call->storage, 2))
        return call_refuse_no_memory (call);
    if (!call_open (call, CHANGE_DESTROY, keys, bytes_of (NULL, 0), 0) || !call_extend (call, room))
        return false;
    if (nodes)
        s_destroy_nodes (call, nodes);
    if (!call->grouped)
        s_forget_owners (call, &owners->records, call_next_version (call));
    return true;
}

//  DESTROY detaches the store as a whole, atomically for the partition. False: no memory for the log entry,
//  and replied.
static bool
s_destroy_partition (op_context_t *call, flushed_owners_t *owners, uint64_t *removed)
{
    storage_t *storage = call->storage;
    partition_t *part = call->partition;
    uint32_t local = (uint32_t) (part - storage->partitions);
    store_t *store = call->map ? map_store (call->map, local) : NULL;
    load_ticket_revoke_map (call);
    store_t *nodes = companion_store (storage, part, call->request->map);
    if (!store && !(nodes && store_entries (nodes)))
        return true;
    if (!store && !s_make_store (call, &store))
        return false;
    buf_t keys = BUF_INIT;
    if (replica_history (storage, part, call->request->map))
        replica_list_keys (storage, store, &keys);
    if (call->grouped && !call_can_log_result (call, keys.size + storage->config.value_max))
        buf_clear (&keys); // The other records need the room
    if (!s_begin_destroy (call, buf_bytes (&keys), nodes, owners)) {
        buf_clear (&keys);
        return false;
    }
    *removed += store_entries (store);
    if (storage->archive)
        archive_give_up (storage, local);
    part->removed = part->sequence = call_next_version (call);
    if (call->grouped)
        call->group_version = part->sequence;
    read_guard_remove (part->shared, part->removed);
    if (call->watched || part->tail)
        call_record_change (call, buf_bytes (&keys), 0);
    buf_clear (&keys);
    if (storage->feeding && !primary_logs_writes (&part->primary))
        write_set_feed (storage, part,
                        &(change_feed_change_t) { .kind = CHANGE_FEED_DESTROY,
                                                  .version = part->sequence,
                                                  .map = map_name (call->map) });
    write_set_drop_store (storage, call->map, local);
    parking_signal_map (storage, part, call->request->map);
    if (call->map == storage->intents)
        intents_publish (storage, part);
    return true;
}

void
call_destroy_in_group (op_context_t *call, flushed_owners_t *owners)
{
    uint64_t removed = 0;
    call->type = COLLECTION_NONE;
    if (s_destroy_partition (call, owners, &removed))
        call_answer (call, ZGRID_OK, value_int ((int64_t) removed), 0);
}

static bool
s_destroy_alone (op_context_t *call, uint64_t *removed)
{
    flushed_owners_t owners = { 0 };
    bool is_done = (!(call->options.given & OPT_locks) || s_free_locks (call, call->partition))
                   && s_destroy_partition (call, &owners, removed);
    buf_clear (&owners.records);
    return is_done;
}

//  Executes one partition's part. The replies of SCAN and SIZE wait until everything they saw is committed.
static bool
s_one_partition (op_context_t *call, uint32_t local, uint64_t *sum)
{
    call->partition = &call->storage->partitions[local];
    if (call->request->op == OP_DESTROY)
        return s_destroy_alone (call, sum);
    store_t *store = call->map ? map_store (call->map, local) : NULL;
    if (store)
        *sum += call->options.given & OPT_withttl ? store->expiring : store_entries (store);
    if (store && (call->options.given & (OPT_skipkept | OPT_withttl)) == OPT_skipkept)
        *sum -= kept_count (call->storage, call->partition, &call->request->map);
    //  A queue whose jobs are all leased has entries only in the map's companion.
    store = call->options.given & OPT_nodes
                ? companion_store (call->storage, call->partition, call->request->map)
                : NULL;
    if (store)
        *sum += store_entries (store) - (call->options.given & OPT_skipkept ? store->table_nodes : 0);
    return true;
}

static void
s_operate (op_context_t *call)
{
    storage_t *self = call->storage;
    const options_t *options = &call->options;
    if (call->request->op == OP_SCAN) {
        s_scan (call);
        return;
    }
    uint64_t sum = 0;
    bool done = true;
    if (options->given & OPT_partition)
        done = s_one_partition (call, (uint32_t) (options->partition / self->config.actors), &sum);
    else
        for (uint32_t local = 0; local < self->local_partitions; local++) {
            done = done && s_one_partition (call, local, &sum);
            call_close (call); // Each partition has a log of its own
        }
    if (done)
        call_answer (call, ZGRID_OK, value_int ((int64_t) sum), 0);
}

//  Returns false after replying or parking the call.
static bool
s_pass_intents (op_context_t *call, uint32_t first, uint32_t count)
{
    if (call->request->op == OP_DESTROY)
        return intents_admit_destroy (call, first, count);
    for (uint32_t local = first; local < first + count; local++)
        if (intents_hide_acknowledged (call, &call->storage->partitions[local])) {
            call->partition = &call->storage->partitions[local];
            intents_await_acknowledged (call);
            return false;
        }
    return true;
}

void
op_partition (op_context_t *call)
{
    storage_t *self = call->storage;
    const options_t *options = &call->options;
    if (!(options->given & OPT_partition)) {
        if (!self->cluster.alone) {
            call_malformed (call, "the partition option is required in a cluster");
            return;
        }
        if (call->request->op == OP_DESTROY
            && !min_sync_is_met (self, self->partitions, call->request->map)) {
            call_refuse_min_sync (call, call->request->map);
            return;
        }
        if (!s_pass_intents (call, 0, self->local_partitions))
            return;
        s_operate (call);
        call_finish_all (call);
        return;
    }
    if (options->partition >= self->config.partitions) {
        call_malformed (call, "no such partition");
        return;
    }
    if (options->partition % self->config.actors != self->config.index) {
        call_moved (call, (uint32_t) options->partition);
        return;
    }
    uint32_t local = (uint32_t) (options->partition / self->config.actors);
    call->partition = &self->partitions[local];
    if (!call_admit (call) || !s_pass_intents (call, local, 1))
        return;
    call->saw = call->before = call->partition->sequence;
    s_operate (call);
    call_finish (call);
}
