//  replica: one copy of a partition: primary, in-sync backup or learner (doc/dev/replication.md 5 to 9, after
//  PacificA: Lin et al., 2008). Internal to this directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_H_INCLUDED
#define REPLICA_H_INCLUDED

#include "base/fault_rules.h"
#include "storage/feeds/log_tail.h"
#include "storage/feeds/replica_history.h"
#include "data/journal_files/journal_block.h"
#include "storage/commit/replicated_log.h"
#include "recovery_state.h"
#include "replication.h"
#include "replication_impl.h"

#define REPLICA_PARTS 16                 // Parts of one entry in flight
#define REPLICA_CHUNKS 8                 // Snapshot chunks in flight
#define REPLICA_SEALED 1000    // Milliseconds until a handover that has not been requested is given up
#define REPLICA_AHEAD 60000    // Milliseconds for which a returned member keeps copies that others do without
#define REPLICA_IDLE 1000      // Milliseconds between messages to an idle copy
#define REPLICA_FULL_DISK 2000     // Milliseconds until a primary whose disk is full gives its role away
#define REPLICA_SLOW_DISK 10000    // Milliseconds that a copy which answers may need for its disk
#define REPLICA_PAUSED 30000 // Milliseconds without a chunk until a learner gives up if its disk needs room

static inline bool
replica_precedes_restore (const storage_t *self, uint64_t position)
{
    return position < replica_range_start (self, self->cluster.view->restored);
}

//  See numbering_is_jump.
static inline bool
replica_is_jump (const storage_t *self, uint64_t position, uint64_t other)
{
    return numbering_is_jump (&self->cluster.view->numbering, position, other);
}

//  The replica's log as it is now.
static inline log_history_t
replica_log_history (const storage_t *self, const partition_t *part)
{
    return (log_history_t) { .source = LOG_OF_REPLICA,
                             .last = part->sequence,
                             .commit = part->commit,
                             .tenure = replica_log_tenure (part, self->config.member),
                             .jump = part->jumps[0] };
}

//  The log of a replica that has described it in a message.
static inline log_history_t
replica_reported_history (const log_end_msg_t *end)
{
    return (log_history_t) { .source = LOG_OF_REPLICA,
                             .last = end->last,
                             .commit = end->commit,
                             .tenure = end->tenure,
                             .checksum = end->checksum };
}

static inline log_order_t
replica_compare_ends (const storage_t *self, const log_end_msg_t *one, const log_end_msg_t *other)
{
    const log_history_t first = replica_reported_history (one), second = replica_reported_history (other);
    return log_history_compare (&first, &second, self->cluster.view);
}

//  How long a SUSPECT backup may be silent before its primary asks to remove it.
static inline uint64_t
replica_suspect_silence (const storage_t *self)
{
    return self->config.silence / 4;
}

//  replica.c --------------------------------------------------
//  Durability 16: drops a copy that has left the set, once it is not needed.
void
replica_tick_leftover (storage_t *self, partition_t *part, uint64_t now);
//  Updates the guard for local readers.
void
replica_share (storage_t *self, partition_t *part);
//  Tells the node's routers how far the log is committed (data/partition/log_positions.h).
void
replica_share_position (const storage_t *self, const partition_t *part);
//  The only function that changes the state of a migration.
void
replica_move (storage_t *self, partition_t *part, migration_state_t state, uint64_t now);
//  Sends a request to the coordinator, with a limited rate.
void
replica_request (storage_t *self, partition_t *part, peer_type_t what, node_id_t node, uint64_t now);
//  The same without a limit on the rate.
void
replica_send_request (storage_t *self, const partition_t *part, peer_type_t what, node_id_t node);

//  replication.c --------------------------------------------------
//  Frees everything of a partition except its entries.
void
replica_clear (storage_t *self, partition_t *part);

//  replica_view.c: applies the partition's row of the current view.
void
replica_apply_row (storage_t *self, partition_t *part, const part_t *row, uint64_t now);

//  outbox.c: messages --------------------------------------------------
//  Adds a replication message to the outbox for a storage actor, with the partition's number and epoch filled
//  in. False: out of memory.
bool
replica_post (storage_t *self, const partition_t *part, node_id_t node, uint32_t actor,
              peer_message_t *message);
//  Posts a message to the partition's primary.
bool
replica_reply (storage_t *self, const partition_t *part, peer_message_t *message);
//  Tells the primary that this backup cannot store entries, which is evidence enough for its removal.
void
replica_decline (storage_t *self, const partition_t *part, unsigned status);
//  The outbox for a storage actor, to which messages can be appended. NULL: out of memory.
buf_t *
replica_out_plain (storage_t *self, node_id_t node, uint32_t actor);

//  link_monitor.c: probes links that are in doubt, and relays around those that fail ---------------
//  The outbox for a storage actor; it is made if needed, which may move the others. NULL if out of memory.
outbox_t *
link_monitor_outbox (storage_t *self, node_id_t node, uint32_t actor);
//  Starts to probe the link to that storage actor, unless it has just been seen to work. Returns true if
//  the link is merely busy: a recent probe had to wait behind data that was moving.
bool
link_monitor_doubt (storage_t *self, node_id_t node, uint32_t actor);
//  True once that storage actor's machine has received all that was queued for it at the first call, or if
//  messages take a detour. The caller keeps `mark` between calls, and zeroes it to start again.
bool
link_monitor_has_drained (storage_t *self, node_id_t node, uint32_t actor, uint64_t *mark);
//  Sends the body of the outbox with that index, directly or through a third member, and empties it.
void
link_monitor_send (storage_t *self, uint32_t index);
//  Handles PROBE, PROBE_ACK or RELAY. *relayed is set to a body that was relayed to this storage actor.
//  False: the message is malformed.
bool
link_monitor_receive (storage_t *self, node_id_t from, const peer_message_t *message, bytes_t *relayed);
//  Probes links and reports those that fail. paused: this process has not run for a while.
void
link_monitor_tick (storage_t *self, bool paused);
//  Forgets the failures of links to members that have restarted or returned since that view, and of all
//  links if this member has. Accepts NULL.
void
link_monitor_follow_view (storage_t *self, const view_t *before);

//  commit_waits.c: measures how long commits wait for each member ----------------------------------
//  paused: as for link_monitor_tick. Returns true if it is watching an entry on its way to the disk.
bool
commit_waits_tick (storage_t *self, bool paused);
//  True if this replica cannot commit or acknowledge an entry until the journal has stored it.
bool
commit_waits_for_journal (const storage_t *self, const partition_t *part);
//  Reports commits that stand still, and the member that causes it.
void
commit_stalls_tick (storage_t *self, uint64_t now);

//  primary.c --------------------------------------------------
void
replica_send (storage_t *self, partition_t *part, uint64_t now);
//  Returns true if something is in progress.
bool
replica_tick (storage_t *self, partition_t *part, uint64_t now);
//  Asks the coordinator to remove a backup that is silent or makes no progress (replication 5, rule 7).
//  Meanwhile it probes the link, which gives the coordinator the evidence that it needs.
void
replica_check_backup (storage_t *self, partition_t *part, const copy_t *copy, uint64_t now);
void
replica_new_epoch_ack (storage_t *self, partition_t *part, copy_t *copy, uint64_t last, uint64_t now);
void
replica_ack (storage_t *self, partition_t *part, copy_t *copy, const repl_ack_msg_t *ack, uint64_t now);
void
replica_on_decline (copy_t *copy, const decline_msg_t *decline, uint64_t now);

//  backup.c --------------------------------------------------
//  These handle NEW_EPOCH, REPL and REPL_PART from the primary of the present epoch.
void
replica_new_epoch (storage_t *self, partition_t *part, const new_epoch_msg_t *message, uint64_t now);
void
replica_entries (storage_t *self, partition_t *part, const repl_msg_t *message);
void
replica_part (storage_t *self, partition_t *part, const repl_part_msg_t *message);
void
replica_send_ack (storage_t *self, partition_t *part);

//  apply_committed.c --------------------------------------------------
//  Applies entries up to `upto` to the tables. False: out of memory; the rest stays in the log.
bool
replica_apply (storage_t *self, partition_t *part, uint64_t upto, uint64_t now);

//  Applies the entries of several partitions up to their primaries' commit positions, at the end of a turn.
void
replica_apply_committed (storage_t *self, const uint32_t *locals, uint32_t count, uint64_t now);

//  log_times.c --------------------------------------------------
//  For entries that were read from the disk, before they are used: their TTLs count from now.
void
replica_age (partition_t *part, uint64_t now);
//  For committed entries that a returned member needs, from that one on: TTLs and leases count from now.
void
replica_renew_times (storage_t *self, partition_t *part, uint64_t from, uint64_t now);

//  apply.c --------------------------------------------------
//  Prefetches the index slot that a log entry will use when it is applied. store NULL: none.
typedef struct {
    store_t *store;
    uint64_t hash;
    index_hint_t hint;
} replica_prefetch_t;
void
replica_prefetch (storage_t *self, const partition_t *part, uint64_t seq, replica_prefetch_t *ahead);
//  The same for an entry that is not in the log yet. False: nothing to prefetch.
bool
replica_prefetch_entry (storage_t *self, const partition_t *part, const log_entry_t *entry,
                        replica_prefetch_t *ahead);
bool
replica_apply_entry (storage_t *self, partition_t *part, bytes_t entry, uint64_t seq, uint64_t now);

//  replica_migration.c: migration (migration.h) --------------------------------------------------
//  Ends a migration as a newer epoch's row requires.
void
replica_move_over (storage_t *self, partition_t *part, const part_t *row, uint64_t now);
//  Makes a primary with backups stop serving and leave the in-sync set. It abandons its learner, which must
//  not have asked to join.
void
replica_yield (storage_t *self, partition_t *part, uint64_t now);
//  Starts a migration to the target.
void
replica_move_begin (storage_t *self, partition_t *part, migration_state_t state, node_id_t target,
                    uint64_t now);
//  True if something is in progress.
bool
replica_handover_tick (storage_t *self, partition_t *part, uint64_t now);

//  replica_journal.c --------------------------------------------------
//  Empties the replica in memory. Its log continues after entry `start`.
void
replica_drop_data (storage_t *self, partition_t *part, uint64_t start);
//  Lets the journal forget that the replica on its disk may be incomplete or damaged.
void
replica_note_settled (storage_t *self, const partition_t *part);
//  Calls replica_drop_data. In a cluster, the journal then discards what it has of the replica, too.
void
replica_begin (storage_t *self, partition_t *part, uint64_t start, journal_begins_t how);
//  In clusters: entries behind `last` are void.
void
replica_void (storage_t *self, partition_t *part, uint64_t last);
//  Returns the bytes of lock changes that a learner has queued until the snapshot's locks arrive.
size_t
replica_lock_backlog (const partition_t *part);

//  The last entry that a copy may acknowledge.
uint64_t
replica_kept (const storage_t *self, const partition_t *part);

//  replica_restore.c: raises an alarm while a damaged copy is among those in sync.
void
replica_report_damage (storage_t *self, uint64_t now);

//  snapshot_sender.c: sends the snapshot --------------------------------------------------
//  Snapshots do not contain the IDs that order messages (replication 24), so a primary logs them once more
//  when it begins one, for a learner or for its disk. If it cannot write, only their order is lost.
void
replica_log_publications (storage_t *self, partition_t *part, uint64_t now);
void
replica_snapshot_tick (storage_t *self, partition_t *part, uint64_t now);
void
replica_snapshot_begun (storage_t *self, partition_t *part, node_id_t from, const snap_begin_ack_msg_t *ack,
                        uint64_t now);
void
replica_snapshot_gap (storage_t *self, partition_t *part, node_id_t from, const snap_probe_msg_t *gap,
                      uint64_t now);
void
replica_snapshot_ack (storage_t *self, partition_t *part, node_id_t from, const snap_ack_msg_t *ack,
                      uint64_t now);
//  The learner is still checking its old data (contents_check.h). is_ending: it is about to finish.
void
replica_snapshot_postpone (storage_t *self, partition_t *part, bool is_ending, uint64_t now);
//  Sends chunks as far as credit and pace allow.
void
replica_snapshot_send (storage_t *self, partition_t *part, uint64_t now);
//  This process was suspended: the learner's silence in that time means nothing.
void
replica_snapshot_woke (partition_t *part, uint64_t now);
void
replica_snapshot_end (partition_t *part);
uint64_t
replica_snapshot_id (const partition_t *part); // 0: none
uint64_t
replica_snapshot_chunks (const partition_t *part); // How many have been sent

//  learner.c: receives the snapshot --------------------------------------------------
void
replica_learn_begin (storage_t *self, partition_t *part, const snap_begin_msg_t *begin, uint64_t now);
void
replica_learn_chunk (storage_t *self, partition_t *part, const snap_chunk_msg_t *chunk, uint64_t now);
void
replica_learn_probe (storage_t *self, partition_t *part, const snap_probe_msg_t *probe, uint64_t now);
void
replica_learn_end (storage_t *self, partition_t *part);
//  Applies a piece of a snapshot that was read from the disk. False: malformed, or out of memory.
bool
replica_learn_stored (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries, uint64_t now);
bool
replica_learn_complete (const partition_t *part);
//  Pieces from the disk follow, with versions up to `base`. False: out of memory.
bool
replica_learn_expect (partition_t *part, uint64_t base);
//  The disk has to keep the log from the snapshot's beginning on. If no chunk has come for long, because
//  migrations are paused, tells the primary to give the copy up.
void
replica_learn_stop (storage_t *self, partition_t *part, uint64_t now);
//  Everything up to that batch is on disk.
void
replica_learn_synced (storage_t *self, partition_t *part, uint64_t batch);
uint64_t
replica_learn_id (const partition_t *part); // 0: none
//  True if a chunk contained an entry newer than this log entry.
bool
replica_learn_newer (const partition_t *part, uint64_t seq);
//  True if a learner's entry, which may be NULL, was written after the snapshot began.
bool
replica_learn_is_recent (const partition_t *part, const entry_t *entry);
//  Records a removal, so that an older entry in a later chunk does not undo it. False: out of memory.
bool
replica_learn_removed (storage_t *self, partition_t *part, struct map *map, uint64_t hash, bytes_t key,
                       uint64_t seq);
bool
replica_learn_destroyed (storage_t *self, partition_t *part, struct map *map, uint64_t seq);

//  Applies a change of a lock, or stores it until the locks have arrived. False: out of memory.
bool
replica_learn_lock (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq,
                    uint64_t now);

//  replica_ap.c: maps in ap mode --------------------------------------------------
//  Creates their state when the first is declared. False: out of memory.
bool
replica_ap_prepare (storage_t *self, const view_t *view);
//  Keeps `zgrid safe` waiting while this member may have the only copy of AP writes.
void
replica_ap_review_alarm (storage_t *self);
//  After storage_join: what was read back gets its connections.
void
replica_ap_join (storage_t *self);
bool
replica_ap_restore (storage_t *self, const journal_record_t *record, uint64_t now);
//  Everything up to that batch is on disk.
void
replica_ap_synced (storage_t *self, uint64_t batch);
//  Whether the last changes are on disk will not become known.
void
replica_ap_lost (storage_t *self);
//  As storage_cut and storage_cut_next.
bool
replica_ap_cut (storage_t *self, uint32_t place);
bool
replica_ap_cut_next (storage_t *self, buf_t *out);

//  log_range.c: keeps each primary's log within the range of its epoch (cluster/view/numbering.h), and
//  reports how close the node is to the limits on epochs, log numbers and starts.
//  Asks for higher epochs where logs are running out of numbers, and updates the gauges and alarms. Call it
//  about twice a second.
void
log_range_tick (storage_t *self, uint64_t now);

#endif
