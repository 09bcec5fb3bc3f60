//  queue_tracker: see queue_tracker.h.
//  SPDX-License-Identifier: MPL-2.0
#include "queue_tracker.h"

#include "base/mem.h"
#include "storage/companions/draft.h"
#include "storage/companions/job_lease.h"
#include "protocol/queue_keys.h"
#include "op_wait.h"
#include "queues_impl.h"

const size_t queues_state_size = sizeof (struct queues);
const size_t partition_queues_size = sizeof (struct partition_queues);

#define S_WAITERS_MAX 16384 // That one report counts
#define S_MARGIN_SHARE 8    // A newcomer must be larger by this share, or equals would displace each other

typedef struct {
    bytes_t map, key;
    uint64_t hash; // Of both
    uint32_t local;
} s_name_t;

//  An item of store_t.counters, under the hash of the queue's key.
typedef struct {
    hash_link_t link;
    uint64_t jobs;
} s_lease_count_t;

//  The same in the store of the map itself, for a queue that has a schedule.
typedef struct {
    hash_link_t link;
    size_t size;
    uint8_t key[]; // Of the queue
} s_scheduled_t;

//  ------------------------------------------------------------------------------------------------
//  The tracked queues

static s_name_t
s_name (const storage_t *storage, bytes_t map, bytes_t key, uint32_t local)
{
    uint64_t hash = hash_key (&storage->secret, key) ^ hash_mix (hash_key (&storage->secret, map));
    return (s_name_t) { map, key, hash, local };
}

static tracked_queue_t *
s_find (const queue_tracker_t *self, const s_name_t *name)
{
    return (tracked_queue_t *) hash_table_find (&self->by_name, name->hash);
}

void
queue_tracker_forget (queue_tracker_t *self, tracked_queue_t *queue)
{
    hash_table_remove (&self->by_name, &queue->link);
    timer_heap_unset (&self->by_size[queue->size.kind], &queue->size);
    TAILQ_REMOVE (&self->by_refresh, queue, by_refresh);
    mem_free (queue->groups);
    mem_free (queue);
}

static bool
s_make_room (queue_tracker_t *self, tracked_class_t kind, uint64_t size)
{
    timer_heap_t *heap = &self->by_size[kind];
    if (heap->count < QUEUE_TRACKER_ROOM)
        return timer_heap_reserve (heap, heap->count + 1);
    heap_timer_t *smallest = heap->timers[0];
    if (size <= smallest->at + smallest->at / S_MARGIN_SHARE)
        return false;
    uint8_t *queue = (uint8_t *) smallest - offsetof (tracked_queue_t, size);
    queue_tracker_forget (self, (tracked_queue_t *) (void *) queue);
    return true;
}

static tracked_queue_t *
s_add (queue_tracker_t *self, const s_name_t *name, tracked_class_t kind, uint64_t size)
{
    if (name->key.size > QUEUE_TRACKER_KEY_MAX || !s_make_room (self, kind, size)
        || !hash_table_reserve (&self->by_name))
        return NULL;
    tracked_queue_t *queue = mem_alloc_zero (1, sizeof *queue + name->map.size + name->key.size);
    if (!queue)
        return NULL;
    uint8_t *map = (uint8_t *) (queue + 1), *key = map + name->map.size;
    queue->map = bytes_of (memcpy (map, name->map.data, name->map.size), name->map.size);
    queue->key = bytes_of (name->key.size ? memcpy (key, name->key.data, name->key.size) : key,
                           name->key.size);
    queue->link.hash = name->hash;
    queue->local = name->local;
    hash_table_add (&self->by_name, &queue->link);
    timer_heap_set (&self->by_size[kind], &queue->size, size);
    queue->size.kind = kind;
    TAILQ_INSERT_HEAD (&self->by_refresh, queue, by_refresh);
    return queue;
}

static inline tracked_queue_t *
s_promote (queue_tracker_t *self, tracked_queue_t *queue, tracked_class_t kind, uint64_t size)
{
    size = size > queue->size.at ? size : queue->size.at;
    if (kind > queue->size.kind && s_make_room (self, kind, size)) {
        timer_heap_unset (&self->by_size[queue->size.kind], &queue->size);
        queue->size.kind = kind;
    }
    if (size > queue->size.at || !queue->size.place)
        timer_heap_set (&self->by_size[queue->size.kind], &queue->size, size);
    return queue;
}

//  Finds or adds a queue that has at least this size. Returns NULL if it is too small to be tracked.
static tracked_queue_t *
s_track (queue_tracker_t *self, const s_name_t *name, tracked_class_t kind, uint64_t size)
{
    tracked_queue_t *queue = s_find (self, name);
    return queue ? s_promote (self, queue, kind, size) : s_add (self, name, kind, size);
}

//  ------------------------------------------------------------------------------------------------
//  Changes of lists and streams

//  Returns the queue that a schedule or a dead-letter queue belongs to, or else the key itself.
static bytes_t
s_owner (queue_tracker_t *self, bytes_t key)
{
    static const char *const suffixes[] = { QUEUE_SCHEDULE, QUEUE_DEAD };
    for (size_t at = 0; at < sizeof suffixes / sizeof *suffixes; at++) {
        bytes_t owner = queue_key_without (key, suffixes[at]);
        if (owner.size < key.size && queue_key_with (owner, suffixes[at], &self->key)
            && bytes_equal (buf_bytes (&self->key), key))
            return owner;
    }
    return key;
}

static void
s_note_list (storage_t *storage, const s_name_t *name, bool is_native, uint64_t length)
{
    queue_tracker_t *self = storage->queues->tracker;
    bytes_t owner = is_native ? s_owner (self, name->key) : name->key;
    tracked_queue_t *queue = s_find (self, name);
    if (queue)
        *(length > queue->length ? &queue->flow.added : &queue->flow.removed) += length > queue->length
                                                                                     ? length - queue->length
                                                                                     : queue->length - length;
    if (length && owner.size < name->key.size) {
        s_name_t owner_name = s_name (storage, name->map, owner, name->local);
        tracked_queue_t *found = s_track (self, &owner_name, TRACKED_WORK, length);
        if (found)
            found->is_native = true;
        queue = s_find (self, name); // It may have been displaced
    } else if (length) {
        tracked_class_t kind = is_native ? TRACKED_WORK : TRACKED_PLAIN;
        queue = queue ? s_promote (self, queue, kind, length) : s_add (self, name, kind, length);
    }
    if (!queue)
        return;
    queue->length = length;
    queue->is_native |= is_native;
}

static void
s_note_schedule (storage_t *storage, store_t *store, bytes_t queue, bool exists)
{
    storage->queues->tracker->has_seen_schedules = true;
    uint64_t hash = hash_key (&storage->secret, queue);
    s_scheduled_t *item = (s_scheduled_t *) hash_table_find (&store->counters, hash);
    if (item && !exists) {
        hash_table_remove (&store->counters, &item->link);
        mem_free (item);
    } else if (!item && exists && hash_table_reserve (&store->counters)
               && (item = mem_alloc (sizeof *item + queue.size))) {
        *item = (s_scheduled_t) { .link.hash = hash, .size = queue.size };
        memcpy (item->key, queue.data, queue.size);
        hash_table_add (&store->counters, &item->link);
    }
}

void
queue_tracker_each_scheduled (const store_t *store, void (*visit) (void *arg, bytes_t queue), void *arg)
{
    size_t place = 0;
    for (hash_link_t *link = nullptr; (link = hash_table_each (&store->counters, &place, link));)
        visit (arg, bytes_of (((s_scheduled_t *) link)->key, ((s_scheduled_t *) link)->size));
}

static void
s_note_head (void *arg, store_t *store, uint64_t hash, const entry_t *entry, bool exists)
{
    storage_t *storage = arg;
    const map_t *map = store->map;
    bytes_t key, head;
    entry_parts (entry, &key, &head);
    collection_type_t type = head_type (head);
    if (type != COLLECTION_LIST
        && !(exists && type == COLLECTION_STREAM && head.data[HEAD_FLAGS] & HEAD_GROUPS))
        return;
    s_name_t name = { map_name (map), key, hash ^ hash_mix (map->hash), store->partition };
    if (type == COLLECTION_LIST && queue_key_of_schedule (key).size < key.size)
        s_note_schedule (storage, store, queue_key_of_schedule (key), exists);
    if (type == COLLECTION_LIST)
        s_note_list (storage, &name, head_is_queue (head), exists ? collection_count (head) : 0);
    else if (!s_find (storage->queues->tracker, &name))
        (void) s_add (storage->queues->tracker, &name, TRACKED_WORK, collection_count (head) + UINT64_C (1));
}

void
queue_tracker_note_entry (storage_t *storage, store_t *store, uint64_t hash, const entry_t *entry)
{
    if (entry_is_collection (entry))
        s_note_head (storage, store, hash, entry, true);
}

//  ------------------------------------------------------------------------------------------------
//  Leases and waiting workers

//  Returns the new count. Without memory it stays too low until the queue's leases have ended.
static uint64_t
s_change_lease_count (hash_table_t *counters, uint64_t hash, uint64_t jobs, bool adds)
{
    s_lease_count_t *count = (s_lease_count_t *) hash_table_find (counters, hash);
    if (!count) {
        if (!adds || !hash_table_reserve (counters) || !(count = mem_alloc (sizeof *count)))
            return 0;
        *count = (s_lease_count_t) { .link.hash = hash };
        hash_table_add (counters, &count->link);
    }
    count->jobs = adds ? count->jobs + jobs : count->jobs - sooner (jobs, count->jobs);
    if (count->jobs)
        return count->jobs;
    hash_table_remove (counters, &count->link);
    mem_free (count);
    return 0;
}

static void
s_note_hidden (void *arg, store_t *store, const entry_t *entry, bool exists)
{
    storage_t *storage = arg;
    job_lease_t lease;
    if (entry_key (entry).size != LEASE_KEY_SIZE || !lease_decode (entry_value (entry), &lease))
        return;
    uint64_t hash = hash_key (&storage->secret, lease.queue);
    uint64_t leased = s_change_lease_count (&store->counters, hash, lease_count (lease), exists);
    if (!exists || lease_has_score (lease.command))
        return;
    storage->queues->tracker->has_seen_leases |= lease.is_queue;
    bytes_t map = companion_owner (map_name (store->map));
    s_name_t name = { map, lease.queue, hash ^ hash_mix (hash_key (&storage->secret, map)),
                      store->partition };
    tracked_queue_t *queue = s_track (storage->queues->tracker, &name, TRACKED_WORK, leased);
    if (queue) {
        queue->has_had_workers = true;
        queue->is_native |= lease.is_queue;
    }
}

uint64_t
queue_tracker_leased (storage_t *storage, const tracked_queue_t *queue)
{
    const store_t *store = companion_store (storage, &storage->partitions[queue->local], queue->map);
    const hash_link_t *count = store ? hash_table_find (&store->counters,
                                                        hash_key (&storage->secret, queue->key))
                                     : NULL;
    return count ? ((const s_lease_count_t *) count)->jobs : 0;
}

bool
queue_tracker_may_have_leases (const storage_t *storage, const store_t *companion, uint64_t hash)
{
    return companion && companion->expiring
           && (!storage->queues->tracker || hash_table_find (&companion->counters, hash));
}

//  A client that waits for a new version reads a stream, or a key that is no queue at all.
static void
s_count_waiter (storage_t *storage, const parked_t *parked)
{
    const key_waiter_t *waiter = (const void *) parked->state;
    queue_tracker_t *self = storage->queues->tracker;
    s_name_t name = s_name (storage, parked->map, parked->key,
                            (uint32_t) (parked->part - storage->partitions));
    tracked_queue_t *queue = s_find (self, &name);
    if (waiter->pops_list)
        queue = s_track (self, &name, TRACKED_WORK, queue ? queue->counts.blocked + 1 : 1);
    if (!queue)
        return;
    queue->counts.blocked += waiter->clients;
    queue->has_had_workers |= waiter->pops_list;
    queue->is_native |= waiter->takes;
}

void
queue_tracker_count_waiters (storage_t *storage)
{
    tracked_queue_t *queue;
    TAILQ_FOREACH (queue, &storage->queues->tracker->by_refresh, by_refresh)
        queue->counts.blocked = 0;
    uint32_t left = parking_has_key_waits (storage) ? S_WAITERS_MAX : 0;
    for (uint32_t local = 0; left && local < storage->local_partitions; local++) {
        const parked_t *parked = parking_first (storage, &storage->partitions[local]);
        for (; parked && left; parked = TAILQ_NEXT (parked, in_partition), left--)
            if (parked->op == OP_WAIT && parked->kind != WAIT_TRANSACTION && !parked->is_answered)
                s_count_waiter (storage, parked);
    }
}

//  ------------------------------------------------------------------------------------------------

bool
queue_tracker_open (storage_t *storage)
{
    static const store_observer_t observer = { s_note_head, s_note_hidden };
    storage->queues->tracker = mem_alloc_zero (1, sizeof *storage->queues->tracker);
    if (!storage->queues->tracker)
        return false;
    TAILQ_INIT (&storage->queues->tracker->by_refresh);
    storage->pool.observer = &observer;
    storage->pool.observer_arg = storage;
    return true;
}

void
queue_tracker_close (storage_t *storage)
{
    queue_tracker_t *self = storage->queues->tracker;
    if (!self)
        return;
    for (tracked_queue_t *queue = TAILQ_FIRST (&self->by_refresh), *next; queue; queue = next) {
        next = TAILQ_NEXT (queue, by_refresh);
        queue_tracker_forget (self, queue);
    }
    hash_table_clear (&self->by_name, NULL);
    for (unsigned kind = 0; kind < TRACKED_CLASSES; kind++)
        mem_free (self->by_size[kind].timers);
    buf_clear (&self->key);
    mem_free (self);
    storage->queues->tracker = NULL;
    storage->pool.observer = NULL;
}

uint32_t
queue_tracker_count (const struct storage *storage)
{
    return storage->queues->tracker ? storage->queues->tracker->by_name.count : 0;
}
