//  journal_actor: puts the log entries of all storage actors on disk, many with one sync.
//
//  On its pipe, it takes only the commands of all actors (actor.h).
//
//  On its inproc ROUTER (journal_msg.h), it takes these messages from the storage actors:
//    HERE        Identifies the sender
//    BATCH       Records for the write-ahead log
//    LAZY        The same, but they may wait a few milliseconds to share the sync of a later batch
//    HURRY       Ends that wait
//    BEGUN       A snapshot of a partition has begun, and includes all earlier batches
//    PIECE       The next records of that snapshot, its end, or its cancellation
//    SETTLED     Partitions for which it is now known which replica counts after a restart (storage_settled)
//    PROBE       Test the disk by syncing an empty block
//  It sends them:
//    DONE        The batches up to a number are written, and synced if replies wait for that. If the storage
//                actor is idle, the journal borrows it instead of sending this
//    CUT         Begin a snapshot of a partition
//    MORE        Send the next piece of the snapshot
//    HALT        The reason why the disk cannot take writes, or that it can again
//    PROBE       The test of the disk has finished
//
//  It has no network socket.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_ACTOR_H_INCLUDED
#define JOURNAL_ACTOR_H_INCLUDED

#include "actors/runtime/actor_directory.h"
#include "actors/base/log_fn.h"
#include "journal_queue.h"
#include "journal_writer.h"

#define JOURNAL_ACTORS_MAX 64

//  When the log is synced (storage.sync).
typedef enum { JOURNAL_ALWAYS, JOURNAL_SECOND, JOURNAL_NO } journal_sync_t;

//  Written by the journal, read by others.
typedef struct {
#define JOURNAL_COUNTS(COUNT) COUNT (bytes) COUNT (syncs) COUNT (snapshots) COUNT (halts)
#define COUNT(name) _Atomic uint64_t name;
    JOURNAL_COUNTS (COUNT)
#undef COUNT
    _Atomic bool failed; // Nothing more will be written
    _Atomic bool whole;  // It has ended, and everything that it was given is on disk
    _Atomic int halt;    // halt_t
#define FIELD(name) _Atomic uint64_t name; // See journal_report_t
    JOURNAL_REPORT (FIELD)
#undef FIELD
    _Atomic uint64_t free_bytes; // On disk, some seconds ago
    _Atomic uint64_t disk_bytes;                     // That and the space in use
    _Atomic uint64_t work[DISK_WORK_KINDS]; // See disk_watch.h
    _Atomic uint64_t live_bytes[JOURNAL_ACTORS_MAX]; // Written by each storage actor: storage_live_bytes
    _Atomic uint64_t expanded_bytes[JOURNAL_ACTORS_MAX]; // Likewise: storage_expanded_bytes
    //  Written by the first storage actor, which watches these counters
    _Atomic uint64_t pending_ms; // For how long the oldest pending call has made no progress
    _Atomic bool hung;
    _Atomic uint64_t tasks[DISK_WORK_KINDS]; // Progress counters of the helper threads (base/stall_timer.h)
    _Atomic uint32_t stuck; // One bit for each of the journal's threads that is stuck, set by the watchdog
    //  Set before the actors start
    log_fn_t logger;
    const char *path, *sync; // Settings; NULL: nothing is kept on disk
    journal_queue_t *queue;  // NULL unless the node is standalone and storage.sync is always
    _Atomic uint32_t format;
} journal_status_t;

typedef struct {
    journal_state_at_start_t *start; // Taken over
    bytes_t sound_to;                // As in cluster_config_t; empty: the disk has everything. Copied
    journal_sync_t sync;
    uint64_t log_bytes; // storage.log_bytes
    uint32_t actors;    // Number of storage actors
    const char *inproc; // For them (journal_msg.h)
    journal_status_t *status;
    actor_directory_t *directory;
    //  Tells a storage actor of finished batches without a message. Returns false if the actor is busy
    bool (*confirm) (actor_t *storage, const journal_msg_t *done);
} journal_actor_args_t;

extern const actor_spec_t journal_actor_spec;

#endif
