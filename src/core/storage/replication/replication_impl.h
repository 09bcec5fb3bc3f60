//  replication_impl: the private state of this directory, for a storage actor and for each partition.
//  What the layers below need to know about the cluster is in storage/maps/cluster_facts.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICATION_IMPL_H_INCLUDED
#define REPLICATION_IMPL_H_INCLUDED

#include "base/stall_timer.h"
#include "cluster/health/wait_window.h"
#include "cluster/health/link_traffic.h"
#include "data/partition/partition.h"
#include "storage/commit/log_progress.h"
#include "storage/maps/storage_types.h"

//  The state of the link to another storage actor, while it is in doubt (link_monitor.c).
typedef struct {
    uint64_t failing_since; // Probes have had no timely answer since then; 0: it is not being probed
    uint64_t needed_at;     // The last time when the link mattered
    uint64_t working_at;    // The last timely answer
    uint64_t probed_at, measured_at, reported_at;
    uint64_t excused;       // Milliseconds by which moving data has postponed `failing_since`
    uint64_t moved_at;      // When it last did so
    uint64_t starved;       // Milliseconds granted for congestion since the link's own data last kept up
    link_traffic_t traffic; // At `measured_at`, except that `queued` is where the first probe ends
    bool relays;            // Messages pass through a third member
} link_t;

//  How long commits wait for a backup or for the disk (commit_waits.c).
typedef struct {
    uint64_t since; // When it began to watch entry `seq` of partition `local`; 0: it watches none
    uint64_t epoch, seq;
    uint32_t local;
    wait_window_t window;
} wait_meter_t;

typedef struct {
    wait_meter_t disk;
    wait_window_t round_trips; // Of probes, while this member is quarantined for being slow
    uint64_t sample_at, report_at;
    uint64_t probe_at; // When the running test of the disk began, or when the next one may
    bool probing;
    bool slow_disk; // The alarm stands
    stall_timer_t journal_stall;
    uint64_t stalls_at; // When commit_stalls_tick takes its next sample
} commit_waits_t;

//  Outgoing messages for one storage actor of one member.
typedef struct {
    node_id_t node;
    uint32_t actor;
    buf_t body;
    link_t link;
    wait_meter_t meter;
} outbox_t;

struct replication {
    bool joined; // storage_join was called
    //  Messages
    outbox_t *outboxes;
    uint32_t outbox_count, outbox_room;
    buf_t link_message;     // Scratch buffer for probes and relayed bodies
    uint64_t late_messages; // Numbers the clients' messages that were settled without a read lease
    link_traffic_fn *measure_link; // NULL: traffic is not measured
    link_congestion_t *congestion; // Shared by the member's storage actors; may be NULL
    //  Timers
    uint64_t replicated_at, replicate_at; // Times of the last and the next storage_replicate
    uint64_t commits_noted_at;            // When commit indexes were last written without entries
    uint64_t idle_at;                     // When a message to an idle follower was last due
    commit_waits_t commit_waits;
    //  Adding and comparing replicas
    uint64_t snapshots;        // Counter for snapshot IDs
    uint32_t stream_first;     // The partition that may send first when the channel accepts more
    bool was_suspected; // The view lists this member as SUSPECT, or shows that it has been since the last one
    bool has_diverged;         // A replica may be waiting to be saved (diverged.h)
    struct verifier *verifier; // NULL until there are replicas to compare
    //  Loading the data directory
    timestamps_t returned; // The arguments of storage_return
    uint64_t left;
    double growth; // By how much the tables are expected to grow; see storage_restore_progress
    //  The disk
    uint64_t halted_at;         // When the log's halt began
    buf_t settled;              // See storage_settled
    struct partition *cut_part; // The partition whose snapshot is being written
    uint64_t cut_upto;          // The last log entry that this snapshot may have seen
    uint32_t cut_ap;            // Journal position of the AP maps whose snapshot is being written; 0: none
    buf_t ap_held;              // Confirmations that wait until such a batch is on disk
};

//  ------------------------------------------------------------------------------------------------
//  Each partition

typedef struct sender sender_t;
typedef struct receiver receiver_t;

//  What a primary needs to replicate its log and to migrate the partition.
typedef struct replica_leading {
    sender_t *sender; // Sends the snapshot to the learner; NULL until there is a lease and enough memory
    uint64_t snapshot_after;    // No snapshot begins before this time, because the learner is not ready
    uint64_t move_at;           // When the state of its migration last changed
    uint64_t confirmed_message; // The last of `late_messages` for which it has appended a log entry
    uint64_t requested_at;      // When it last sent a request to the coordinator
    stall_timer_t commit_stall; // For how long the oldest uncommitted entry has waited
} replica_leading_t;

//  What a backup or a learner needs to follow the primary's log.
typedef struct replica_following {
    uint64_t epoch;       // In which it last synchronized with the primary
    uint64_t acked_at;    // When it last sent an acknowledgement
    bool ack_due;         // More of its log is on disk than the primary knows
    bool has_gap;         // The primary's last message began beyond the data received so far
    receiver_t *receiver; // Learner: receives the snapshot
    buf_t partial;        // A large entry that is arriving in parts
    uint64_t partial_seq, partial_size;
    uint64_t partial_at; // When its first part arrived
    uint64_t digest_at;  // Backup: the log entry after which it owes a digest (verifier.h); 0: none
} replica_following_t;

//  True if a backup has accepted NEW_EPOCH from the primary of the present epoch.
static inline bool
replica_follows_epoch (const partition_t *part)
{
    return part->following->epoch == part->epoch;
}

//  The tenure in which the replica's log last grew, or 0 if that is unknown.
static inline uint64_t
replica_log_tenure (const partition_t *part, bool on_disk)
{
    if (on_disk)
        return part->journal->tenure;
    return part->tenure > part->follower.tenure ? part->tenure : part->follower.tenure;
}

//  The snapshot has begun, and the learner receives the log.
static inline bool
primary_feeds_learner (const replica_primary_t *self)
{
    return self->move.state >= MOVE_SNAPSHOT && self->move.state <= MOVE_JOINT;
}

//  The backup or the learner on that member; NULL if there is none.
static inline copy_t *
primary_find_copy (const partition_t *part, node_id_t id)
{
    replica_copies_t *copies = part->copies;
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (copies->others[at].id == id)
            return &copies->others[at];
    return id && copies->learner.id == id ? &copies->learner : NULL;
}

#endif
