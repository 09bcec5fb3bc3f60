//  storage_state: the state of a storage actor. The functions on it are declared by subject in other headers.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_STATE_H_INCLUDED
#define STORAGE_STATE_H_INCLUDED

#include "log/barrier.h"
#include "partition/read_guard.h"
#include "replication_state.h"
#include "store/memory_release.h"
#include "watch/parked_polls.h"
#include "alarm.h"
#include "companion/companion_due.h"
#include "collection/effects.h"
#include "companion/draft.h"
#include "companion/past_versions.h"
#include "limits/eviction.h"
#include "limits/footprint.h"
#include "limits/metadata_memory.h"
#include "queues/key_waiters.h"
#include "limits/map_review.h"
#include "storage/table_limits.h"
#include "queues/tickets.h"
#include "last_publications.h"
#include "transactions/claims.h"
#include "missing_keys.h"
#include "scan_filter.h"
#include "partition/lock_index.h"
#include "transactions/write_set.h"
#include "waiting/intent_waiters.h"

//  A cursor over all stores, map by map, partition by partition.
typedef struct {
    uint32_t map, partition; // The next one
    bool wrapped;            // The last step ended a round
} store_cursor_t;

struct storage {
    storage_config_t config;
    epochs_t *epochs; // For local readers; may be NULL
    hash_secret_t secret;
    pool_t pool;
    memory_release_t release;
    _Atomic (struct directory *) directory;
    uint32_t local_partitions;
    struct partition *partitions; // By local partition
    map_t *last_map;              // Map of the previous record: most records name the same map
    map_t *intents;               // WIRE_INTENT_MAP; NULL: there is none
    map_t *retired;               // Maps that have given up their names: freed in the next turn
    uint32_t spare_at;            // Number of the next map to be checked for emptiness
    map_t *vacant;                // Stands in for removed maps, so that the others keep their numbers
    map_review_t review;
    _Atomic uint64_t maps_gone; // Number of names given up: results found earlier may be invalid
    buf_t related_key;          // Of a schedule or a dead-letter queue (job_schedule.h)
    room_t promised;            // The sum over the partitions' lock indexes
    last_publications_t publications;
    missing_keys_t missing_keys;
    missing_keys_t loads; // load_ticket.h
    uint64_t load_serial;
    stats_t stats;
    //  Limits
    uint64_t random;
    access_clock_t ages;
    eviction_t eviction;   // The node's
    eviction_t **evictors; // Of the maps
    uint32_t evictors_count, evictors_room;
    uint32_t primaries;       // Partitions whose primary is here,
    uint32_t node_primaries;  // and in all actors of the node
    portion_t entries, bytes; // Of the node's limits
    uint32_t follow;          // Next map whose portions are adjusted
    bool maps_declared;       // In the last view
    bool limits_due;          // Out of memory: call limits_refresh again
    uint8_t fit;              // This member's member_fit_t; FIT_ENOUGH where no verdict will come
    bool cannot_evict;        // A limit of the node needed an eviction, and none was possible here
    footprint_t footprint;
    metadata_memory_t metadata;
    //  For local readers
    _Atomic uint32_t clock;      // The stamp for an access,
    _Atomic uint64_t clock_tick; // and the boot clock at that time, in its ticks
    _Atomic bool ap_declared;    // There is a map in ap mode, whose entries only the actor reads
    read_guard_t *words;         // By local partition
    const lease_t *lease;        // NULL: there is no view, so no other member can be the owner
    replication_t cluster;
    alarms_t alarms;
    table_limits_t table_limits;
    uint64_t alarm_bytes;     // Size of the last write that memory.limit refused
    uint64_t alarm_map_bytes; // And of the last one that a map's limit refused
    //  Feed of committed changes
    change_feed_t *feed;          // NULL: none
    bool feed_all;                // Of all maps, not only of those with events
    bool feeding;                 // Any changes at all
    bool feed_only_tracking;      // Nothing but CLIENT TRACKING needs the feed
    const _Atomic uint64_t *feed_topics; // See storage_feed_topics
    op_stats_t *op_stats;         // NULL: no statistics beside stats
    store_tally_t *tallies;       // By local partition
    struct queue_tracker *queues; // NULL without op_stats
    //  Housekeeping
    store_cursor_t look;    // Searches for large entries
    uint64_t look_position; // In the present store
    store_cursor_t sweep, compact;
    struct {
        uint64_t shortest;       // Shortest idle time of all maps in milliseconds; 0: none has one
        uint32_t map, partition; // Position of the sweep for idle entries
        uint64_t place;          // In its store (index_each)
    } idle;
    uint32_t expired_ticks;          // Consecutive ticks that left expired entries behind
    bool moving, moving_seen;        // Tables are being resized: in the last round; in this one so far
    uint64_t compact_position;       // In the present store
    size_t compact_moved;            // Entries moved in this round
    size_t rest_used, rest_reserved; // At the last round of compaction that moved nothing; else 0
    buf_t scratch;
    scan_regex_t regex;
    struct archive *archive; // capture/archive.h; NULL: no backup is being made
    uint32_t tail_count;     // capture/log_tail.h
    uint64_t tail_bytes;
    barrier_t barrier;
    struct {
        uint64_t id, until;
    } follower; // The backup that reads the partitions' changes, and when another one may take over
    write_set_t write_set;
    uint64_t working_bytes; // What it has reported with budgets_add_working
    bool grants_grace;      // See limits_report_intents
    intent_waiters_t intent_waiters;
    claims_t claims;
    uint64_t intent_monitor_at; // When intent_monitor.c looks at the intents again
    //  Watches
    histories_t histories;
    parked_polls_t polls;
    struct {
        uint64_t appended; // histories.appended at the last refresh, or when the present delay began
        uint64_t due;      // When that delay ends; 0: there is none
    } refresh;             // Of the cursors of parked polls (op_poll.c)
    uint64_t replay_lag;   // While a member reads its disk: how long ago the present record was written
    //  Collections
    tree_draft_t draft;   // Of the current command
    tree_draft_t cleanup; // Frees nodes, which an eviction may have to do while a command's draft is open
    uint64_t drafts;      // How many have been begun
    buf_t arguments, result;
    past_versions_t past_versions;
    //  For watch_notes.h
    effects_t effects;
    change_t note;
    buf_t note_text;
    companion_due_t due;
    uint64_t seen_lease_end; // Of the member's lease at the last job_grace_tick; 0: no entry was expiring
    key_waiters_t waiters;
    tickets_t tickets;
    storage_sandbox_t sandbox;
    void *scripts; // The state of config.scripts
    //  Locks
    uint64_t locks_at;    // No lock timer ends earlier
    buf_t lock_result;    // Result for a waiter's session
    uint64_t wall_offset; // The wall clock minus the boot clock, modulo 2^64
};

//  The cluster's format level; the newest one before the first view.
static inline unsigned
storage_level (const storage_t *self)
{
    return self->cluster.view ? self->cluster.view->level : VIEW_LEVEL;
}

//  call.c: adds a use of a key to the statistics of hot keys.
void
storage_sample_key (storage_t *self, bytes_t map, bytes_t key, bool writes, uint64_t now);

//  op_poll.c: answers the parked polls that are due. Returns the milliseconds until the next one times out.
uint64_t
polls_answer (storage_t *self, uint64_t now);

#endif
