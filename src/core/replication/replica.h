//  replica: one copy of a partition: primary, in-sync backup or learner (doc/dev/replication.md 5 to 9, after
//  PacificA: Lin et al., 2008). Internal to core/storage and core/replication.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_H_INCLUDED
#define REPLICA_H_INCLUDED

#include "base/fault_rules.h"
#include "journal/journal_block.h"
#include "state/storage_state.h"
#include "partition/log_entry.h"
#include "capture/log_tail.h"
#include "partition/partition.h"
#include "capture/replica_history.h"
#include "cluster/feature.h"

#define REPLICA_MESSAGE_MAX (256u << 10) // Bytes of entries in one message; larger entries are sent in parts
#define REPLICA_PARTS 16                 // Parts of one entry in flight
#define REPLICA_CHUNKS 8                 // Snapshot chunks in flight
#define REPLICA_CHUNK_MAX (4u << 20)     // Bytes of one chunk; only sessions exceed REPLICA_MESSAGE_MAX
#define REPLICA_SEALED 1000    // Milliseconds until a handover that has not been requested is given up
#define REPLICA_AHEAD 60000    // Milliseconds for which a returned member keeps copies that others do without
#define REPLICA_IDLE 1000      // Milliseconds between messages to an idle copy
#define REPLICA_LATE 20        // Milliseconds until a reply is sent without its uncommitted records
#define REPLICA_GATHER_MS 2    // Entries wait so long for the journal, if no reply waits for them,
#define REPLICA_GATHER_BYTES 32768 // or until a partition has so many
#define REPLICA_FULL_DISK 2000     // Milliseconds until a primary whose disk is full gives its role away
#define REPLICA_SLOW_DISK 10000    // Milliseconds that a copy which answers may need for its disk
#define REPLICA_PAUSED 30000 // Milliseconds without a chunk until a learner gives up if its disk needs room
#define REPLICA_GIVE_UP 5000 // Milliseconds until the outcome of uncommitted records is reported as unknown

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

//  Sends the ready records of the replies that are split (request_batch_t.split).
void
replica_send_ready_replies (storage_t *self);

//  Sends late replies without their uncommitted records, and gives up those that are very late.
void
replica_late (storage_t *self, uint64_t now);

//  How long a SUSPECT backup may be silent before its primary asks to remove it.
static inline uint64_t
replica_suspect_silence (const storage_t *self)
{
    return self->cluster.view->level >= FEATURE_READ_LEASE ? self->config.silence / 4 : self->config.silence;
}

//  replica.c --------------------------------------------------
//  True if the member is alone, or has a lease of the current generation at that time.
bool
replica_lease (const storage_t *self, uint64_t now);
//  The same for the shorter read lease.
bool
replica_read_lease (const storage_t *self, uint64_t now);
//  True if no other member can have replaced this primary, so that its reads need no confirmation.
bool
replica_reads_locally (const storage_t *self, const partition_t *part, uint64_t now);
//  Appends a log entry without changes. Returns false if memory runs out.
bool
replica_append_empty (storage_t *self, partition_t *part);
//  True if it is the primary, not sealed, and has a lease. Only then may it change data.
bool
replica_serves (const storage_t *self, const partition_t *part);
//  Durability 16: drops a copy that has left the set, once it is not needed.
void
replica_tick_leftover (storage_t *self, partition_t *part, uint64_t now);
//  Commits entries that all in-sync copies have, and releases the replies that waited for them.
void
replica_advance (storage_t *self, partition_t *part, uint64_t now);
//  Releases the replies that waited for what is committed.
void
replica_answer (storage_t *self, partition_t *part);
//  True if the log has reached its limit.
bool
replica_full (const storage_t *self, const partition_t *part);
//  Fails all waiting replies of the partition: their outcome will not become known here.
void
replica_abandon (storage_t *self, partition_t *part);
void
replica_release (storage_t *self, pending_reply_t *reply);
//  Updates the guard for local readers.
void
replica_share (storage_t *self, partition_t *part);
//  Schedules the partition for sending at the end of the turn.
void
replica_touch (storage_t *self, partition_t *part);
//  The only function that changes the state of a migration.
void
replica_move (storage_t *self, partition_t *part, migration_state_t state, uint64_t now);
//  Starts or ends the history of a map with a log entry; an empty name ends all. False: out of memory.
bool
replica_log_watch (storage_t *self, partition_t *part, bytes_t map, bool starts, uint64_t now);
//  Sends a request to the coordinator, with a limited rate.
void
replica_request (storage_t *self, partition_t *part, peer_type_t what, node_id_t node, uint64_t now);
//  The same without a limit on the rate.
void
replica_send_request (storage_t *self, const partition_t *part, peer_type_t what, node_id_t node);
//  Removes an entry without a request, and counts the reason. False: it must stay for now.
bool
replica_remove (storage_t *self, store_t *store, lookup_t *place, removal_t reason, uint64_t now);
//  Writes the nodes of a draft in a separate log entry. False: out of memory.
bool
replica_write_draft (storage_t *self, tree_draft_t *draft, uint64_t now);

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
//  Starts to probe the link to that storage actor, unless it has just been seen to work.
void
link_monitor_doubt (storage_t *self, node_id_t node, uint32_t actor);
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

//  commit_waits.c: measures how long commits wait for each member ----------------------------------
//  paused: as for link_monitor_tick. Returns true if it is watching an entry on its way to the disk.
bool
commit_waits_tick (storage_t *self, bool paused);
//  True if this replica cannot commit or acknowledge an entry until the journal has stored it.
bool
commit_waits_for_journal (const storage_t *self, const partition_t *part);

//  commit_stalls.c: reports commits that stand still, and the member that causes it ----------------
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

//  backup.c --------------------------------------------------
void
replica_new_epoch (storage_t *self, partition_t *part, const new_epoch_msg_t *message, uint64_t now);
void
replica_entries (storage_t *self, partition_t *part, const repl_msg_t *message);
void
replica_part (storage_t *self, partition_t *part, const repl_part_msg_t *message);
void
replica_send_ack (storage_t *self, partition_t *part);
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
//  Stores a backup's entries (snapshot_chunk.h) with their versions, unless newer ones are there; on every
//  copy. passed: milliseconds since the moment to which their TTLs refer. False: out of memory; some are
//  missing.
bool
replica_restore (storage_t *self, partition_t *part, bytes_t chunk, uint64_t passed, uint64_t now);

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
//  Gives the partitions' new log entries to the journal.
void
replica_write (storage_t *self, const uint32_t *locals, uint32_t count);
//  Tells the disk of a commit that no later entry has told it of.
void
replica_write_commit (storage_t *self, partition_t *part);
//  Empties the replica in memory. Its log continues after entry `start`.
void
replica_drop_data (storage_t *self, partition_t *part, uint64_t start);
//  Calls replica_drop_data. In a cluster, the journal then discards what it has of the replica, too.
void
replica_begin (storage_t *self, partition_t *part, uint64_t start, journal_begins_t how);
//  In clusters: entries behind `last` are void.
void
replica_void (storage_t *self, partition_t *part, uint64_t last);
//  Returns the bytes of lock changes that a learner has queued until the snapshot's locks arrive.
#define REPLICA_LOCK_BACKLOG_MAX (16u << 20)
size_t
replica_lock_backlog (const partition_t *part);

//  Gives a piece that a learner has taken to the journal. Returns its batch; 0: out of memory.
uint64_t
replica_write_piece (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries);
//  The last entry that a copy may acknowledge.
uint64_t
replica_kept (const storage_t *self, const partition_t *part);
//  A partition whose last entry reaches the disk after all others of this storage; NULL: all are there.
partition_t *
replica_unsynced (storage_t *self);

//  replica_intents.c: for DURABLE_LATER only --------------------------------------------------
struct op_context;
//  Call after an entry was appended to the partition's log.
void
replica_note_sync_point (partition_t *part);
//  The last entry that a member may acknowledge or commit before its next sync; UINT64_MAX: any.
static inline uint64_t
replica_sync_limit (const storage_config_t *config, const replica_journal_t *journal)
{
    if (!config->member || journal->sync_last <= journal->synced)
        return UINT64_MAX;
    return journal->synced >= journal->sync_first ? journal->synced : journal->sync_first - 1;
}
//  Call before a record is executed. False: its reply would have to wait and cannot, and TRYAGAIN was sent.
bool
replica_admit_step (struct op_context *call);
//  Call after a record was executed, if replication_t.orders_steps is set. True: the reply must wait for
//  replication_t.step_batch.
bool
replica_order_step (struct op_context *call);

//  replica_restore.c: raises an alarm while a damaged copy is among those in sync.
void
replica_report_damage (storage_t *self, uint64_t now);

//  snapshot_sender.c: sends the snapshot --------------------------------------------------
//  True if a running snapshot may omit an entry of this version once it changes. A newer entry has already
//  been logged whole since the snapshot began.
bool
replica_snapshot_needs_value (const storage_t *self, const partition_t *part, uint64_t version);
void
replica_snapshot_tick (storage_t *self, partition_t *part, uint64_t now);
void
replica_snapshot_begun (storage_t *self, partition_t *part, node_id_t from, const snap_begin_ack_msg_t *ack,
                        uint64_t now);
void
replica_snapshot_ack (storage_t *self, partition_t *part, node_id_t from, const snap_ack_msg_t *ack,
                      uint64_t now);
//  Sends chunks as far as credit and pace allow.
void
replica_snapshot_send (storage_t *self, partition_t *part, uint64_t now);
//  This process was suspended: the learner's silence in that time means nothing.
void
replica_snapshot_woke (replica_primary_t *primary, uint64_t now);
void
replica_snapshot_end (replica_primary_t *primary);
uint64_t
replica_snapshot_id (const replica_primary_t *primary); // 0: none
uint64_t
replica_snapshot_chunks (const replica_primary_t *primary); // How many have been sent

//  learner.c: receives the snapshot --------------------------------------------------
void
replica_learn_begin (storage_t *self, partition_t *part, const snap_begin_msg_t *begin, uint64_t now);
void
replica_learn_chunk (storage_t *self, partition_t *part, const snap_chunk_msg_t *chunk, uint64_t now);
void
replica_learn_end (storage_t *self, partition_t *part);
//  Applies a piece of a snapshot that was read from the disk. False: malformed, or out of memory.
bool
replica_learn_stored (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries, uint64_t now);
bool
replica_learn_complete (const replica_follower_t *follower);
//  Pieces from the disk follow, with versions up to `base`. False: out of memory.
bool
replica_learn_expect (replica_follower_t *follower, uint64_t base);
//  The disk has to keep the log from the snapshot's beginning on. If no chunk has come for long, because
//  migrations are paused, tells the primary to give the copy up.
void
replica_learn_stop (storage_t *self, partition_t *part, uint64_t now);
//  Everything up to that batch is on disk.
void
replica_learn_synced (storage_t *self, partition_t *part, uint64_t batch);
uint64_t
replica_learn_id (const replica_follower_t *follower); // 0: none
//  True if a chunk contained an entry newer than this log entry.
bool
replica_learn_newer (const replica_follower_t *follower, uint64_t seq);
//  True if a learner's entry, which may be NULL, was written after the snapshot began.
bool
replica_learn_is_recent (const replica_follower_t *follower, const entry_t *entry);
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

//  replica_lock.c: locks --------------------------------------------------
//  Writes the reply to a LOCK that was granted.
void
lock_reply (buf_t *out, uint64_t id, uint64_t token, uint64_t lease);
//  Applies a lock change of entry `seq`, including its effect on a session; runs on every copy. False: out of
//  memory; retry later.
bool
replica_lock_change (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq,
                     uint64_t now);
//  For the primary only, like the following: makes a lock change in its own log entry. False: not possible
//  now.
bool
replica_lock_log (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t now);
//  Call it before a held lock is freed. If an entry has the lock's name, the token becomes that entry's
//  floor, so that earlier holders stay fenced out after the lock itself is forgotten.
void
replica_lock_keep_token (storage_t *self, partition_t *part, const lock_t *lock, uint64_t now);
//  Detaches a waiter whose client has disconnected from a router (waiter_detach).
void
replica_lock_detach (storage_t *self, partition_t *part, waiter_t *waiter, uint64_t now);
//  Ends an expired lease. False: not possible now.
bool
replica_lock_expire (storage_t *self, partition_t *part, lock_t *lock, uint64_t now);
//  Frees all held locks of a map; waiters are served next. False: not possible now, some are left.
bool
replica_lock_free_map (storage_t *self, partition_t *part, bytes_t map, uint64_t now);
//  True if an entry has the name of this lock or fence.
bool
replica_lock_has_entry (storage_t *self, const partition_t *part, bytes_t name, bytes_t key);
//  The partition's next fencing token; 0 if tokens are exhausted.
uint64_t
replica_lock_token (const storage_t *self, const partition_t *part, uint64_t now);
//  Grants a free lock to the first waiter, and removes waiters whose time is over. False: not possible now,
//  retried later. The lock may be freed by this call.
bool
replica_lock_serve (storage_t *self, partition_t *part, lock_t *lock, uint64_t now);
//  Updates the storage's next timer from the partition's deadlines.
void
replica_lock_wake (storage_t *self, const partition_t *part);
//  Redirects all waiters of the partition to its new owner.
void
replica_lock_abandon (storage_t *self, partition_t *part);
//  Processes expired leases and waits. Returns the milliseconds until the next one; UINT64_MAX: none.
uint64_t
replica_lock_tick (storage_t *self, uint64_t now);

//  replica_feed.c: reports committed changes (change_feed.h) ----------------------------------------
//  Call these only if storage_t.feeding. Reports a change; sets its partition and number.
void
replica_feed (storage_t *self, const partition_t *part, change_feed_change_t change);
//  Reports all changes of a log entry.
void
replica_feed_entry (storage_t *self, const partition_t *part, uint64_t seq, bytes_t entry);
//  Reports that another member now owns the partition.
void
replica_feed_gone (storage_t *self, const partition_t *part);
//  Checks in a new view whether any member needs the changes.
void
replica_feed_view (storage_t *self);

//  True if anybody waits for reports of changes. Ask only after readers can see the change, or a client could
//  subscribe and cache the old value in between.
bool
replica_feed_is_wanted (const storage_t *self);

#endif
