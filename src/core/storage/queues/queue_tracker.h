//  queue_tracker: remembers a storage actor's largest queues, lists and streams with consumer groups, so that
//  reporting them needs no scan (ADR 79). The stores tell it about every change, on replicas too, so it is
//  complete after a restart or a failover.
//  SPDX-License-Identifier: MPL-2.0
#ifndef QUEUE_TRACKER_H_INCLUDED
#define QUEUE_TRACKER_H_INCLUDED

#include <sys/queue.h>

#include "base/timer_heap.h"
#include "monitoring/statistics/queue_flow.h"
#include "monitoring/statistics/stats_table.h"
#include "data/entries/store.h"

#define QUEUE_TRACKER_ROOM 256 // For each class
#define QUEUE_TRACKER_KEY_MAX 256

struct storage;

//  Lists that hold no jobs have a separate class, so that they cannot displace queues.
typedef enum { TRACKED_PLAIN, TRACKED_WORK, TRACKED_CLASSES } tracked_class_t;

typedef struct tracked_queue {
    hash_link_t link;
    heap_timer_t size; // `at` is its size, and `kind` its class
    TAILQ_ENTRY (tracked_queue) by_refresh;
    uint32_t local; // The partition's index in the storage actor
    bool is_native, is_stream, has_had_workers;
    uint64_t length; // Of its list
    uint64_t active_at;
    queue_counts_t counts;
    queue_flow_t flow;
    struct tracked_group *groups;
    uint32_t group_count;
    bytes_t map, key;
} tracked_queue_t;

typedef struct queue_tracker {
    hash_table_t by_name;
    timer_heap_t by_size[TRACKED_CLASSES];
    TAILQ_HEAD (, tracked_queue) by_refresh; // The one that was refreshed longest ago is first
    uint64_t refresh_at;
    buf_t key; // Scratch space
    bool has_seen_leases, has_seen_schedules; // Of native queues, since the actor started
} queue_tracker_t;

//  Creates storage->queues->tracker, and attaches it to the stores. Returns false if out of memory.
bool
queue_tracker_open (struct storage *storage);
void
queue_tracker_close (struct storage *storage);

//  Notes an entry that a background scan has found. This brings back queues that larger ones had displaced.
void
queue_tracker_note_entry (struct storage *storage, store_t *store, uint64_t hash, const entry_t *entry);
//  Sets `blocked` in the counts of all queues, and adds the empty queues that workers are waiting for.
void
queue_tracker_count_waiters (struct storage *storage);
uint64_t
queue_tracker_leased (struct storage *storage, const tracked_queue_t *queue);
//  False if the companion holds no lease for the queue with this hash.
bool
queue_tracker_may_have_leases (const struct storage *storage, const store_t *companion, uint64_t hash);
//  Visits the queues that have delayed jobs in a map's store, and possibly some that no longer have any.
void
queue_tracker_each_scheduled (const store_t *store, void (*visit) (void *arg, bytes_t queue), void *arg);
void
queue_tracker_forget (queue_tracker_t *self, tracked_queue_t *queue);

//  queue_report.c: refreshes the counts and rates of a few queues.
void
queue_report_tick (struct storage *storage, uint64_t now);
//  Call it when a partition has been loaded or promoted, because replaying a log or receiving a copy changes
//  its lists just as clients do.
void
queue_report_reset_rates (struct storage *storage, uint32_t local);
//  Adds the rows of the table `queues`. Returns false if out of memory.
bool
queue_report (struct storage *storage, stats_table_t *table, uint64_t now);

uint32_t
queue_tracker_count (const struct storage *storage);

#endif
