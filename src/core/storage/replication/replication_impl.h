//  replication_impl: the private state of this directory, which all partitions of a storage actor share.
//  What the layers below need to know about the cluster is in storage/maps/cluster_facts.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICATION_IMPL_H_INCLUDED
#define REPLICATION_IMPL_H_INCLUDED

#include "base/stall_timer.h"
#include "cluster/health/wait_window.h"
#include "cluster/health/link_traffic.h"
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
    struct replica_recovery *recoveries; // One for each partition (recovery_state.h)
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

#endif
