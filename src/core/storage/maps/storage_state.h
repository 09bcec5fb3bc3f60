//  storage_state: the state that the layers of a storage actor share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_STATE_H_INCLUDED
#define STORAGE_STATE_H_INCLUDED

#include "data/partition/large_results.h"
#include "data/partition/partition.h"
#include "data/entries/access_clock.h"
#include "data/watches/map_history.h"
#include "cluster/health/alarm.h"
#include "cluster_facts.h"
#include "commit_state.h"
#include "last_publications.h"
#include "missing_keys.h"
#include "scan_filter.h"

//  What a parked request waits for (storage/requests/parking.h).
typedef enum {
    WAIT_KEY,         // A change of its key
    WAIT_TICKET,      // Its turn among the clients that are blocked on a key
    WAIT_LOCK,        // A lock
    WAIT_TRANSACTION, // The end of a transaction that has locked or claimed its key
    WAIT_CHANGES,     // A change that a watch has to report
    WAIT_KINDS
} wait_kind_t;

struct storage {
    storage_config_t config;
    cluster_facts_t cluster;
    logs_t logs;
    replies_t replies;
    uint64_t wall_offset; // The wall clock minus the boot clock, modulo 2^64
    uint64_t random;
    //  Data
    hash_secret_t secret;
    pool_t pool;
    uint64_t largest_accepted; // See accepted_sizes.h
    _Atomic (struct directory *) directory;
    uint32_t local_partitions;
    struct partition *partitions; // By local partition
    map_t *last_map;              // Map of the previous record: most records name the same map
    map_t *intents;               // WIRE_INTENT_MAP; NULL: there is none
    struct ap *ap;                // NULL until an AP map is declared or loaded
    access_clock_t ages;
    histories_t histories;
    last_publications_t publications;
    missing_keys_t missing_keys;
    missing_keys_t loads; // load_ticket.h
    uint64_t load_serial;
    //  For local readers
    epochs_t *epochs; // For local readers; may be NULL
    _Atomic uint64_t maps_gone; // Number of names given up: results found earlier may be invalid
    _Atomic uint32_t clock;      // The stamp for an access,
    _Atomic uint64_t clock_tick; // and the boot clock at that time, in its ticks
    _Atomic bool ap_declared;    // There is a map in ap mode, whose entries only the actor reads
    _Atomic bool confirms_reads; // Reads wait for the voters, so other threads must ask the actor
    read_guard_t *words;         // By local partition
    const lease_t *lease;        // NULL: there is no view, so no other member can be the owner
    //  Statistics
    stats_t *stats;
    op_stats_t *op_stats;         // NULL: no statistics beside stats
    store_tally_t *tallies;       // By local partition
    alarms_t alarms;
    struct lapse_log *lapses; // NULL until the first lapse
    struct consumer_attempts *attempts; // NULL between two rounds
    //  For handlers
    buf_t scratch;
    scan_regex_t regex;
    storage_sandbox_t sandbox;
    void *scripts; // The state of config.scripts
    //  These let a request skip the features that are not in use.
    uint32_t waiting[WAIT_KINDS]; // How many are in a line
    bool feeding; // storage/feeds/replica_feed.h
    bool has_claims; // storage/gate/claims.h
    struct archive *archive; // storage/feeds/archive.h; NULL: no backup is being made
    struct {
        uint64_t id, until;
    } archive_follower; // The backup that reads the partitions' changes, and when another one may take over
    dedup_spare_t spare_result; // Shared by the sessions of all partitions
    large_results_t large_results;
    //  Each layer defines its state itself, so adding a field there concerns no other layer.
    struct parking *parking;
    struct capture *capture;
    struct transactions *transactions;
    struct claims *claims;
    struct write_set *write_set;
    struct companions *companions;
    struct limits *limits;
    struct command_buffers *commands;
    struct queues *queues;
    struct replication *replication;
    struct housekeeping *housekeeping;
};

//  The sizes of the private states, which storage_new allocates and fills with zeros.
extern const size_t capture_state_size, transactions_state_size, claims_state_size, limits_state_size,
    queues_state_size,
    replication_state_size;
//  The same for the private states of each partition.
extern const size_t partition_capture_size, partition_transactions_size, partition_memory_size,
    partition_queues_size, replica_copies_size, replica_journal_size, replica_leading_size,
    replica_following_size, replica_recovery_size;

//  The cluster's format, which a sandbox gets from its gateway. Before the first view, the newest one.
static inline view_format_t
storage_format (const storage_t *self)
{
    if (self->sandbox.format)
        return *self->sandbox.format;
    return self->cluster.view ? view_format (self->cluster.view) : (view_format_t) { .level = VIEW_LEVEL };
}

//  The replica of the partition with that number; NULL if another storage actor has it, or there is none.
static inline partition_t *
replica_find (storage_t *self, uint64_t partition)
{
    bool own = partition < self->config.partitions && partition % self->config.actors == self->config.index;
    return own ? &self->partitions[partition / self->config.actors] : NULL;
}

//  The position to which a log jumps in that epoch.
static inline uint64_t
replica_range_start (const storage_t *self, uint64_t epoch)
{
    return numbering_start (&self->cluster.view->numbering, epoch);
}

//  The last log entry that a primary may show to watchers.
static inline uint64_t
replica_visible (const storage_t *self, const partition_t *part)
{
    return self->cluster.waits ? part->commit : part->sequence;
}

#endif
