//  storage: the state of a storage actor: the entries of all maps in its partitions, and the operations of
//  the protocol on them. Deterministic: it depends only on its state, the records and the time passed in.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_H_INCLUDED
#define STORAGE_H_INCLUDED

#include "stats/op_stats.h"
#include "cluster/lease.h"
#include "cluster/peer.h"
#include "capture/change_feed.h"
#include "store/reclaim.h"
#include "stats/stats_request.h"
#include "store/store.h"
#include "wire/wire.h"

typedef struct storage storage_t;

//  Statistics of one storage actor; the fields are those of stat.def.
typedef struct {
#define STAT(name, kind, unit, purpose) uint64_t name;
#include "stats/stat.def"
#undef STAT
} stats_t;

//  Adds all fields.
void
stats_add (stats_t *sum, const stats_t *more);

//  Writes STATS_FIELDS pairs of name and number, as MessagePack.
enum {
#define STAT(name, kind, unit, purpose) STATS_INDEX_##name,
#include "stats/stat.def"
#undef STAT
    STATS_FIELDS
};
void
stats_encode (const stats_t *stats, buf_t *out);

//  Reads a map of such pairs and ignores other names. False: malformed.
bool
stats_decode (bytes_t encoded, stats_t *stats);

//  Statistics of one map, with the same names.
typedef struct {
    uint64_t get_hits, get_misses, puts, del_hits, del_misses, expired, evicted;
} map_counts_t;

//  Whether changes go to the journal, and whether replies wait until they are on disk.
typedef enum { DURABLE_NOT, DURABLE_LATER, DURABLE_ALWAYS } durable_t;

//  Executes RUN. Scripts belong to the Redis gateway, so it provides these functions
//  (redis/primary_script.h).
struct op_context;
typedef struct {
    void (*run) (struct op_context *call, const void *arg, void **state_p); // NULL: RUN is declined
    void (*end) (void **state_p);
    const void *arg; // Must live as long as the storage
} storage_scripts_t;

typedef struct {
    uint32_t index;      // Number of this storage actor: it has the partitions p with p % actors == index
    uint32_t actors;     // Number of storage actors
    uint32_t partitions; // Of the cluster
    uint32_t maps_max;
    uint64_t key_max;
    uint64_t value_max;
    uint64_t memory_limit;   // Bytes for this actor, 0: none
    uint64_t entries_limit;  // Entries for this actor, 0: none
    struct budgets *budgets; // budget.h: limits shared by the actors, of which the two above are the shares;
                             // NULL: not shared
    map_policy_t policy;     // Eviction at a limit: MAP_POLICY_NONE (or NODE: the same), LRU, S3FIFO
    uint64_t batch_max;      // Most records in one body
    uint64_t log_records;    // Most uncommitted entries in one partition's log; 0: 8,192
    uint64_t log_bytes;      // Their bytes; 0: 4 MiB
    uint64_t resend;         // Milliseconds until unacknowledged entries are sent again; 0: 40
    uint64_t silence;        // Milliseconds without progress after which a backup is removed; 0: 1,000
    uint64_t slow_wait;      // As in cluster_config_t; 0: waits for commits are not measured
    bool confirms_reads; // The other replicas confirm every read, so that none relies on the lease
    uint64_t move_bytes;     // Bytes of one migration batch; 0: 256 KiB, which is also the maximum
    uint64_t history_bytes;  // For the changes of watched maps; 0: 64 MiB
    uint64_t ap_grace;       // Milliseconds that ap maps keep tombstones; 0: an hour
    uint64_t ap_round;       // Milliseconds between two comparisons of ap copies; 0: 10,000
    uint64_t verify_interval; // Milliseconds between two comparisons of a partition's replicas; 0: 12 hours
    uint64_t verify_step;     // Entries that one step of a comparison reads; 0: 2,048
    uint8_t durable;         // durable_t
    bool member;             // Of a cluster: other members' partitions are kept on disk as well
    bool returns;            // And what is read back was kept by this member, not by a node alone
    //  And may lack the last of what it had acknowledged: as in cluster_config_t. Must live until
    //  storage_restored
    const uint64_t *sound_to;
    _Atomic uint64_t *node_barrier; // The latest barrier's ID, shared by the node's actors; may be NULL
    const struct regex_port *regex; // scan_filter.h; NULL: SCAN knows no regular expressions. Lives as long
    uint8_t seed[HASH_SEED_SIZE];   // Until a view has the cluster's
    //  Statistics beside stat.def (op_stats.h); NULL: none. Copied
    const op_stats_config_t *op_stats;
    storage_scripts_t scripts;
} storage_config_t;

//  epochs: NULL if there are no local readers. NULL without memory. The caller owns it.
storage_t *
storage_new (const storage_config_t *config, epochs_t *epochs);

//  There must be no local reader. Accepts NULL.
void
storage_destroy (storage_t **self_p);

//  The time of a turn.
typedef struct {
    uint64_t now;  // Milliseconds of the boot clock
    uint64_t wall; // Milliseconds since 1970
} timestamps_t;

//  Lets a RUN use the other storage actors of its node (in_place.h).
typedef struct {
    //  Returns the actor's storage and the time by its clock, or NULL if the actor is busy.
    struct storage *(*borrow) (void *arg, uint32_t index, bool may_wait, timestamps_t *moment_p);
    void (*give_back) (void *arg, uint32_t index);
} storage_lender_t;

//  Updates both clocks: maps in ap mode and lock tokens need the wall clock outside of requests as well.
void
storage_clocks (storage_t *self, timestamps_t moment);

//  The ID of a standalone node's latest barrier (log/barrier.h), or 0. storage_batch follows it by
//  itself.
uint64_t
storage_node_barrier (const storage_t *self);
void
storage_follow_barrier (storage_t *self, uint64_t id);

//  ------------------------------------------------------------------------------------------------
//  Records (execute.c), and what their replies wait for (replication/primary.c)

//  Answers operations of the node: HELLO, ROUTES, STATS. Adds one reply.
typedef void (storage_node_fn) (void *arg, const request_t *request, buf_t *out);

//  Called when a GET with the option `track` has read a key, at the owner. hash: storage_hash of the key.
typedef void (storage_track_fn) (void *arg, bytes_t map, bytes_t key, uint64_t hash, uint32_t partition);

//  One body being executed. Attachments live as long as the body.
typedef struct {
    mp_reader_t reader;
    //  Instead of a body: records that are already decoded. `options` belong to the only one, or are NULL
    const request_t *requests;
    size_t request_count;
    const options_t *options;
    const bytes_t *attachments;
    size_t attachment_count;
    buf_t *attached;        // Values that replies carry as attachments, one after the other
    size_t *attached_sizes; // Their sizes; room for attached_room
    size_t attached_room, attached_count;
    timestamps_t moment;
    size_t body_size; // For byte offsets in error messages
    uint64_t records; // Executed so far
    storage_node_fn *node;
    storage_track_fn *track; // NULL: clients cannot be notified of changes
    const storage_lender_t *lender; // May be NULL
    void *node_arg;          // For these three
    bytes_t session;         // Set by WITH for the following records; empty: none
    uint64_t ack;
    uint64_t deadline; // Milliseconds after arrival; 0: as in each record
    bool split; // The records come from several clients, so no reply waits for another one (option `split`)
    //  The destination of delayed replies (LOCK), as with storage_hold; such a record adds nothing to `out`,
    //  its reply is a separate message. before NULL: delayed replies are impossible, and records that would
    //  have to wait are refused.
    unsigned tag;
    const bytes_t *before;
    size_t before_count;
    uint32_t delayed_connection; // The upper half of the last in-order ID that has to be sent again, or 0
    uint64_t parked; // Number of records with delayed replies
    bool is_resumed; // It holds one record from intent_waiters.h
    struct in_place *spanning; // If not NULL, an EXEC is given to in_place_exec
    //  Called before each request that audit_covers. NULL: nobody is told
    void (*audit) (void *audit_arg, const request_t *request);
    void *audit_arg;
} request_batch_t;

//  Executes records of the batch and appends their replies to `out` (the caller calls wire_begin), until the
//  body ends or `out` has reply_max bytes. True: records are left; call it again with another buffer, or
//  storage_refuse.
bool
storage_batch (storage_t *self, request_batch_t *batch, buf_t *out, size_t reply_max);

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

//  True if a record concerns an entry of more than SLAB_SMALL_MAX bytes, which may take long to copy, or
//  if its reply has to wait for the journal. Looks nothing up while neither is possible.
bool
storage_is_slow (storage_t *self, mp_reader_t records);
//  The same for one record.
bool
storage_is_slow_for (storage_t *self, const request_t *request);


//  True if a reply waits until the journal has written what it was given: records must not be gathered.
bool
storage_awaits_journal (const storage_t *self);

//  True if other members have to be notified (storage_flush).
bool
storage_has_unsent (const storage_t *self);

//  Stores a reply that must wait, until storage_port_t.release. before: frames to be returned with it
//  (routing id, envelope…); tag likewise. Everything is copied. False without memory: the records were
//  executed, but their replies are lost.
bool
storage_hold (storage_t *self, request_batch_t *batch, unsigned tag, const bytes_t *before,
              size_t before_count, const buf_t *out, uint64_t now);

//  Detaches the lock waiters whose connection has closed (waiter_detach). is_connected receives the first
//  frame of request_batch_t.before.
typedef bool (storage_connected_fn) (void *arg, bytes_t route);
void
storage_detach_waiters (storage_t *self, storage_connected_fn *is_connected, void *arg, uint64_t now);

//  Executes a record on the storage's own behalf, and discards the reply. It must not be called within a
//  batch.
void
storage_execute_own (storage_t *self, const request_t *request, const options_t *options, uint64_t now);

//  The storage of a script's sandbox holds copies of heads, which a PUT with the option `nodes` stores. It
//  reads their nodes through this function. The value must stay valid until the script ends.
typedef enum { NODE_FOUND, NODE_ABSENT, NODE_UNKNOWN } node_answer_t;
typedef struct {
    node_answer_t (*read_node) (void *arg, bytes_t map, bytes_t key, bytes_t *value); // NULL: no sandbox
    void *arg;
    //  Reports what a change would add to the log entry of an EXEC, and the limit for the sum. Returns
    //  false to refuse it for lack of memory. May be NULL.
    bool (*count_change) (void *arg, bytes_t key, uint64_t bytes, uint64_t limit);
    int64_t *budget;       // See pages_source_t
    uint64_t reply_slack;  // By how much the reply to a QUERY may exceed limits.value_max
    const uint32_t *level; // The cluster's format level. May be NULL
} storage_sandbox_t;
void
storage_set_sandbox (storage_t *self, storage_sandbox_t sandbox);
//  Removes the nodes that a script has written to a sandbox.
//  With `all`, its keys are dropped too.
void
storage_drop_copies (storage_t *self, bool all);

//  Answers the parked POLL and WAIT requests that have changes, or whose wait is over. Call it at the end of
//  a turn. Returns the milliseconds until the next call; UINT64_MAX: after the next event.
uint64_t
storage_answer_polls (storage_t *self, uint64_t now);
//  True if that has to be called because of a change.
bool
storage_has_due_polls (const storage_t *self);

//  Answers all remaining records with a status, without executing them.
void
storage_refuse (storage_t *self, request_batch_t *batch, buf_t *out, unsigned status, const char *text);

//  ------------------------------------------------------------------------------------------------
//  Replication: a storage in a cluster (state/replication_state.c, replica_view.c, replica_migration.c).
//  Without a view it owns all its partitions alone.

//  Functions that a storage calls; they must not call it.
struct migration_info;
typedef struct {
    void *arg;
    //  Sends a body (peer.h, plane DATA) to storage actor `actor` of a member. It may get lost.
    void (*send) (void *arg, node_id_t to, uint32_t actor, bytes_t body);
    //  The same for a migration batch (PEER_SNAP_CHUNK), through the rate-limited channel. Takes over the
    //  buffer's content. It may get lost too.
    void (*stream) (void *arg, node_id_t to, uint32_t actor, buf_t *body);
    //  Bytes that the channel accepts now; any number above 0 allows one batch. After 0, storage_stream is
    //  called when that changes.
    size_t (*stream_room) (void *arg);
    //  A migration from this member has changed its state (migration.h). The pointer is valid during the
    //  call.
    void (*moved) (void *arg, const struct migration_info *move);
    //  Asks the beacon for PEER_RECONF, PEER_JOIN, PEER_HANDOVER or PEER_DROP_LEARNER (cluster_request).
    //  Repeated until the epoch changes.
    void (*ask) (void *arg, peer_type_t what, const request_msg_t *request);
    //  The buffer for records to the journal (journal/journal_block.h), to which those of this batch are
    //  added. When they are on disk, storage_synced is called. Only with config.durable.
    buf_t *(*journal) (void *arg, uint64_t batch);
    //  A reply given to storage_hold may be sent. The frames are valid during the call. The tag includes
    //  STORAGE_PARTIAL if some of its records follow later.
    void (*release) (void *arg, unsigned tag, const bytes_t *before, size_t before_count,
                     const bytes_t *frames, size_t count, uint64_t records);
} storage_port_t;
#define STORAGE_PARTIAL 0x100u

//  True while a write is complete once this storage has executed it: there is no other member, and replies do
//  not wait for the disk.
bool
storage_is_alone (const storage_t *self);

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

//  The same, but entries that nobody waits for are gathered for a moment: the journal then gets one record
//  for several of a partition. Returns the time of the next call; UINT64_MAX: nothing is left.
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

//  Why changes are refused. From HALT_FULL on it is a disk fault, and from HALT_FAILED on it is permanent.
typedef enum {
    HALT_NONE,
    HALT_BEHIND,    // The journal has too much to write
    HALT_FULL,      // Removals are still accepted: they use the reserve
    HALT_EXHAUSTED, // The disk is full, and the reserve is used up
    HALT_HUNG,      // See journal/disk_watch.h
    HALT_STUCK,     // One of the journal's threads is stuck outside the file system
    HALT_FAILED,
    HALT_MISSING // The data directory, or a file in it, was deleted
} halt_t;
void
storage_halt (storage_t *self, halt_t halt, uint64_t now);

//  Bytes of the entries in memory, which is about what snapshots of them need.
uint64_t
storage_live_bytes (storage_t *self);
//  Bytes that edits of watched strings have copied since the start. Replaying their log copies them again.
uint64_t
storage_expanded_bytes (const storage_t *self);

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

//  Called before the first record is read back, for maps in ap mode: the present time, and when the folder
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
//  Optional: so many bytes of the folder have been read, by which the final size of tables is estimated.
void
storage_restore_progress (storage_t *self, uint64_t done, uint64_t total);
//  After the last one. False: a copy is not what it was.
bool
storage_restored (storage_t *self);
//  After that, on a standalone node: an operator has accepted that some data could not be read.
void
storage_accept_loss (storage_t *self);

//  ------------------------------------------------------------------------------------------------

//  Creates a session (replication 8): 16 bytes, of which the last ten must be unpredictable. random: from the
//  system's generator, used once. False: there is no view yet.
#define SESSION_SIZE 16
#define SESSION_RANDOM 10
bool
storage_session (const storage_t *self, const uint8_t random[SESSION_RANDOM], uint8_t session[SESSION_SIZE]);

//  Called with each log entry that a primary commits, in order: for the simulator. NULL: none.
typedef void (storage_commit_fn) (void *arg, uint32_t partition, uint64_t epoch, uint64_t seq, bytes_t entry);

//  Writes committed changes to a feed (change_feed.h), in order: those of maps with events, and with `all`
//  those of all maps, for clients that track keys. The feed lives until the storage is destroyed or another
//  one (NULL: none) replaces it. Maps in ap mode write nothing.
void
storage_feed (storage_t *self, change_feed_t *feed);
void
storage_feed_all (storage_t *self, bool all);

//  While *topics is 0, nobody subscribes to changes, so none are reported for CLIENT TRACKING. Another thread
//  must raise it before it confirms a subscription. NULL: there are always subscribers.
void
storage_feed_topics (storage_t *self, const _Atomic uint64_t *topics);

//  ------------------------------------------------------------------------------------------------
//  Housekeeping (storage_housekeeping.c)

//  Frees what readers no longer use. To be called once a turn, after its records.
void
storage_turn (storage_t *self, uint64_t now);

//  Expiry, resizing, compaction and trimming, with bounded work. Returns the milliseconds until the next
//  call; UINT64_MAX: after the next change.
uint64_t
storage_tick (storage_t *self, uint64_t now);

//  Updates and returns all gauges and counters.
const stats_t *
storage_stats (storage_t *self);

//  Adds this actor's report for cluster_set_sizes (cluster/sizes.h).
void
storage_encode_sizes (storage_t *self, uint64_t now, buf_t *out);

//  Conditions that block writes and copies here (alarm.h).
struct alarms;
struct alarms *
storage_alarms (storage_t *self);

//  For the actor's own counters (messages, bytes…).
stats_t *
storage_counters (storage_t *self);

//  NULL: there is none.
op_stats_t *
storage_census (storage_t *self);
//  Corrects the list of large entries, so that removed or shrunken ones do not keep others out.
void
storage_review_large_entries (storage_t *self, uint64_t now);

//  Adds this storage's rows to a table; the rows about clients come from the actor. Bounded work. False
//  without memory.
bool
storage_report (storage_t *self, stats_table_t *table, const stats_request_t *report, timestamps_t moment);

//  Announces that local readers may come, or that all have gone.
void
storage_set_readers (storage_t *self, bool readers);

typedef struct map map_t;

//  True if this storage actor holds CP entries of the map, in any role.
bool
storage_has_entries (storage_t *self, bytes_t map);

//  The hash of a key in this cluster's tables.
uint64_t
storage_hash (const storage_t *self, bytes_t key);

#endif
