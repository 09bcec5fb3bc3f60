//  replication: connects a storage to its cluster and its disk. Without a view, a storage owns all its
//  partitions alone.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICATION_H_INCLUDED
#define REPLICATION_H_INCLUDED

#include "data/partition/dedup.h"
#include "storage/maps/storage_types.h"

//  Replies that must wait: a write is acknowledged when every in-sync copy has it, a read when what it saw is
//  committed (doc/dev/replication.md 5 and 6). To be called after storage_batch has returned false and the
//  clock was read again (now): tells whether the body in `out` may be sent. It may rewrite it: reads after
//  the end of the lease are answered TRYAGAIN. STORAGE_WAIT: send nothing yet, call storage_hold.
typedef enum { STORAGE_SEND, STORAGE_WAIT } storage_verdict_t;
storage_verdict_t
storage_settle (storage_t *self, request_batch_t *batch, buf_t *out, uint64_t now);

//  The same for a thread that cannot wait (storage_answers). False: the body has to be sent instead.
bool
storage_settle_call (storage_t *self, request_batch_t *batch, buf_t *out, uint64_t now);

//  True if this primary would answer a read without asking its backups. For the simulator's invariants.
bool
storage_reads_locally (storage_t *self, uint32_t partition, uint64_t now);

//  True if other members have to be notified (storage_flush).
bool
storage_has_unsent (const storage_t *self);
//  Stores a reply that must wait, until storage_port_t.release. before: frames to be returned with it
//  (routing id, envelope…); tag likewise. Everything is copied. False without memory: the records were
//  executed, but their replies are lost.
bool
storage_hold (storage_t *self, request_batch_t *batch, unsigned tag, const bytes_t *before,
              size_t before_count, const buf_t *out, uint64_t now);

//  True if a thread that cannot wait for a commit may execute these records: they only read, and only
//  partitions without uncommitted entries.
bool
storage_answers (storage_t *self, mp_reader_t records, uint64_t now);

//  Memory of the replies that wait for a commit.
uint64_t
storage_held_bytes (const storage_t *self);

//  To be called before the first view. self_id: this node. lease: written by the beacon; must outlive the
//  storage. port is copied.
void
storage_join (storage_t *self, node_id_t self_id, const lease_t *lease, const storage_port_t *port);

//  Applies a view; older ones are ignored. The first one sets the hash seed, so nothing may have been stored
//  before. Copies the view. False without memory: nothing has changed, call it again.
bool
storage_set_view (storage_t *self, const view_t *view, uint64_t now);

//  PEER_HANDOVER_PLEASE from the coordinator: seals the partition and hands it over.
void
storage_hand_over (storage_t *self, uint32_t partition, uint64_t epoch, node_id_t node);

//  PEER_OFFER_PLEASE from the coordinator: answers with PEER_OFFER what it has of a lost partition.
void
storage_offer (storage_t *self, uint32_t partition, uint64_t epoch);

//  A body from another member's storage actor. Malformed ones are counted and change nothing. Returns the
//  error, or NULL.
const char *
storage_peer (storage_t *self, bytes_t body, uint64_t now);

//  The migration channel accepts more: waiting migrations continue.
void
storage_stream (storage_t *self, uint64_t now);

//  Writes the migrations from this storage to other members, at most `room`, into `moves`. Returns their
//  total number.
size_t
storage_moves (storage_t *self, struct migration_info *moves, size_t room);

//  Sends the messages for other members. To be called at the end of a turn, after storage_settle of all its
//  bodies.
void
storage_flush (storage_t *self, uint64_t now);

//  The same as storage_flush, but entries that nobody waits for are gathered for a moment: the journal then
//  gets one record for several of a partition. Returns the time of the next call, or UINT64_MAX.
uint64_t
storage_flush_soon (storage_t *self, uint64_t now);

//  Resends, sends requests to the coordinator, and drops what has waited too long. Returns the milliseconds
//  until the next call; UINT64_MAX: after the next event.
uint64_t
storage_replicate (storage_t *self, uint64_t now);

//  When storage_replicate has to be called next.
uint64_t
storage_replicates_at (const storage_t *self);

//  ------------------------------------------------------------------------------------------------
//  The disk (replica_journal.c), if config.durable

//  This batch, and all before it, are on disk: replies that waited for them are released.
void
storage_synced (storage_t *self, uint64_t batch, uint64_t now);

//  True if the caller must now write and sync something, and then call storage_end_disk_probe. This is how a
//  member that is quarantined for being slow learns that its disk has recovered.
bool
storage_begin_disk_probe (storage_t *self, uint64_t now);
void
storage_end_disk_probe (storage_t *self, uint64_t now);

//  Partitions, as uint32_t, of which it has become known which copy counts (storage_config_t.sound_to). To be
//  taken out, and told to the journal behind what it was given before.
buf_t *
storage_settled (storage_t *self);

//  Before a member stops: tells the journal what is committed, so that its copies return without a gap.
void
storage_write_commits (storage_t *self);

//  True if the journal has everything.
bool
storage_is_kept (storage_t *self);

void
storage_halt (storage_t *self, halt_t halt, uint64_t now);

//  Bytes of the entries in memory, which is about what snapshots of them need.
uint64_t
storage_live_bytes (storage_t *self);

//  In clusters: the number of partitions of which a copy is on disk, and how many of these are not in sync.
uint32_t
storage_stored (const storage_t *self, uint32_t *returning);

//  Begins a snapshot of a partition, right after storage_flush: what is logged later belongs behind it.
//  partition: its place in the journal (JOURNAL_PLACES). False: not possible now. A previous one is ended.
bool
storage_cut (storage_t *self, uint32_t partition);
//  Adds its next records, maybe none for now. False: it has ended; the last record is JOURNAL_WHOLE, or it
//  was given up, and there is none.
bool
storage_cut_next (storage_t *self, buf_t *out, uint64_t now);
void
storage_cut_end (storage_t *self);

//  Called before the first record is read back, for maps in ap mode: the present time, and when the directory
//  was last written, in milliseconds of the wall clock.
void
storage_return (storage_t *self, timestamps_t moment, uint64_t left);
//  Reads back a record, before storage_join: first a partition's snapshot, then the log behind it. False:
//  malformed, or out of memory.
struct journal_record;
typedef struct {
    uint64_t now;  // Of the boot clock
    uint64_t then; // When the record was written, on the same clock; may be negative
} restore_clock_t;
bool
storage_restore (storage_t *self, const struct journal_record *record, const restore_clock_t *clock);
//  Prefetches what that will read. Called some records in advance, on the same thread.
void
storage_restore_ahead (storage_t *self, const struct journal_record *record);
//  Optionally reports how many bytes have been loaded, so that the final size of tables can be estimated.
void
storage_restore_progress (storage_t *self, uint64_t done, uint64_t total);
//  After the last one. False: a copy is not what it was.
bool
storage_restored (storage_t *self);
//  After that, on a standalone node: an operator has accepted that some data could not be read.
void
storage_accept_loss (storage_t *self);

//  Creates a session (replication 8): 16 bytes, of which the last ten must be unpredictable. random: from the
//  system's generator, used once. False: there is no view yet.
bool
storage_session (const storage_t *self, const uint8_t random[SESSION_RANDOM], uint8_t session[SESSION_SIZE]);

//  Frees everything that replication holds, but no entries.
void
replication_close (storage_t *self);

//  Asks other members to evict if this one is short of memory. Returns true if it is due again soon.
bool
replication_ask_for_room (storage_t *self, uint64_t now);

//  The most bytes of lock changes that one learner has queued until its snapshot's locks arrive.
#define REPLICA_LOCK_BACKLOG_MAX (16u << 20)
uint64_t
replication_lock_backlog (const storage_t *storage);

struct partition;
//  Stores a backup's entries (snapshot_chunk.h) with their versions, unless newer ones are there; on every
//  copy. passed: milliseconds since the moment to which their TTLs refer. False: out of memory; some are
//  missing.
bool
replica_restore (storage_t *self, struct partition *part, bytes_t chunk, uint64_t passed, uint64_t now);

//  Checks that the operation is possible while a backup is restored. False: replied.
bool
call_may_restore (struct op_context *call);

#endif
