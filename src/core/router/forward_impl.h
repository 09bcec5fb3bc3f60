//  forward_impl: shared by forward*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FORWARD_IMPL_H_INCLUDED
#define FORWARD_IMPL_H_INCLUDED

#include <assert.h>
#include <sys/queue.h>

#include "base/hash_table.h"
#include "base/timer_heap.h"
#include "forward.h"
#include "history_sweep.h"
#include "data/locks/lock.h"
#include "data/entries/slab.h"
#include "data/partition/dedup.h"
#include "protocol/refusal.h"
#include "protocol/status.h"
#include "protocol/wire_impl.h"

static inline uint64_t
table_hash (uint64_t one, uint64_t other)
{
    uint64_t hash = (one ^ other * UINT64_C (0x9e3779b97f4a7c15)) * UINT64_C (0xd6e8feb86659fd93);
    return hash ^ hash >> 32;
}

#define TRANSFER_MOST_MS 120000 // How long after its wait a watch may still be waiting for a transfer

typedef struct forward_record forward_record_t;
typedef TAILQ_HEAD (forward_records, forward_record) forward_records_t;
typedef struct forward_batch forward_batch_t;

//  An unanswered write under one of the router's own sessions.
typedef struct session_write {
    TAILQ_ENTRY (session_write) place;
    uint64_t id;
} session_write_t;

//  ------------------------------------------------------------------------------------------------
//  Clients

//  A window limits the records that a client has in flight. The steps of transactions have their own, because
//  requests that wait for them may fill the other.
typedef enum { WINDOW_REQUESTS, WINDOW_STEPS, WINDOW_NONE } client_window_t;

typedef struct {
    hash_link_t link;
    uint32_t groups;
    uint64_t records[WINDOW_NONE], bytes[WINDOW_NONE]; // In flight, by window
    uint64_t waiting;                                  // Blocking records
    uint64_t ordered;                                  // Records that later ones must not overtake
    size_t route_size;
    uint8_t route[];
} forward_client_t;

struct group {
    forward_client_t *client;
    uint64_t number;
    TAILQ_ENTRY (group) place; // Among those with replies to send, while listed
    uint64_t since;            // When it was listed
    uint32_t pending;          // Records without a reply
    bool listed, closed;
    bool is_urgent; // Its replies must not wait for the end of the turn
    bool whole;    // All replies in one message
    bool singly;   // Each reply in a separate message
    bool step;     // It holds one record of forward_step
    bool repeatable; // That step needs no session
    uint64_t tag;  // Of that step
    forward_size_fn *size_done; // Set if that step comes from forward_ask_size
    void *size_arg;
    uint64_t said; // Records in `replies`
    buf_t replies;
    //  Set by WITH
    bool with_session;
    uint8_t session[SESSION_SIZE];
    uint64_t ack, deadline, sent; // 0: not set
    size_t envelope_count;
    size_t envelope_sizes[WIRE_ENVELOPE_MAX];
    uint8_t envelope[];
};

typedef struct scan_fill scan_fill_t;

//  SIZE and DESTROY over all partitions.
typedef struct {
    //  Set if the records fill a page of SCAN instead, with the function for one that ends without a reply.
    scan_fill_t *scan;
    void (*note_failure) (scan_fill_t *, uint32_t partition, unsigned status, refusal_t reason,
                          const char *text);
    group_t *group;
    uint64_t id;
    uint32_t pending;
    uint32_t stride, partitions; // The record for partition p also stands for p + stride, and so on
    uint32_t missed_count;
    buf_t missed;  // Partitions, encoded
    buf_t ignored; // meta.ignored
    uint64_t total;
    unsigned status;          // The first error that is not temporary
    refusal_t reason;         // Its reason
    char why[WIRE_ERROR_MAX]; // Its text
} fanout_t;

//  Records of one client for one partition, in order of arrival. Those before `waiting` are active.
typedef struct {
    hash_link_t link;
    forward_client_t *client;
    uint32_t connection; // Within a client that stands for many (forward_open)
    uint32_t partition;
    uint32_t active;
    bool has_retried; // One of its records has been held or sent twice
    bool has_held; // Some records may be RECORD_HELD
    forward_records_t records;
    forward_record_t *waiting; // The first that must not be executed yet; NULL: none
} partition_queue_t;

#define ORDER_ACTIVE_MAX 64

//  Identifies the requests of one connection for one partition, whether they are in a queue or in batches.
typedef struct {
    forward_client_t *client;
    uint32_t connection, partition;
    uint64_t hash;
} lane_t;

static inline uint32_t
lane_connection (const forward_client_t *client, uint64_t client_id)
{
    return client->route_size ? 0 : (uint32_t) (client_id >> 32);
}

static inline lane_t
lane_of (forward_client_t *client, uint64_t client_id, uint32_t partition)
{
    uint32_t connection = lane_connection (client, client_id);
    return (lane_t) { client, connection, partition,
                      table_hash ((uintptr_t) client, (uint64_t) connection << 32 | (partition + 1)) };
}

//  ------------------------------------------------------------------------------------------------
//  Records

//  A record's kind never changes. It selects the policy by which the record is scheduled.
typedef enum {
    RECORD_ORDINARY,
    RECORD_BLOCKING,          // A LOCK, WAIT or relayed POLL whose reply may come much later
    RECORD_INTERNAL,          // A step of a transaction, or a watcher's POLL. Its sender keeps the order
    RECORD_INTERNAL_BLOCKING, // The same, with a reply that may come much later
    RECORD_PASS_THROUGH,      // On a standalone node (see forward.h)
    RECORD_DELEGATED          // It is never sent, and gets its reply through forward_give
} record_kind_t;

typedef struct {
    bool is_queued;  // It waits for its client's earlier records for the same partition
    bool is_ordered; // While it is in flight, its client's later records cannot pass through
    bool is_retried; // It is sent again after a refusal, a timeout or a change of primary
    bool is_urgent;  // Others may be waiting for it, so its retries do not slow down under load
    bool blocks;     // It travels in a separate message, and later records do not wait for its reply
    uint8_t window;  // client_window_t
} record_policy_t;

static const record_policy_t record_policies[] = {
    //                             queued ordered retried urgent blocks window
    [RECORD_ORDINARY]          = { true,  true,   true,   false, false, WINDOW_REQUESTS },
    [RECORD_BLOCKING]          = { true,  false,  true,   false, true,  WINDOW_NONE },
    [RECORD_INTERNAL]          = { false, true,   true,   true,  false, WINDOW_STEPS },
    [RECORD_INTERNAL_BLOCKING] = { false, false,  true,   true,  true,  WINDOW_NONE },
    [RECORD_PASS_THROUGH]      = { false, false,  false,  false, false, WINDOW_NONE },
    [RECORD_DELEGATED]         = { false, false,  false,  false, false, WINDOW_REQUESTS },
};

typedef enum {
    RECORD_WAITING,     // For earlier records in its queue, or for forward_give
    RECORD_DUE,         // To be sent this turn
    RECORD_SENT,
    RECORD_HELD,        // Its run was interrupted, so it waits until an earlier record has ended
    RECORD_DELAYED,     // To be sent at `wake`
    RECORD_DISCONNECTED // To be sent at `wake`, or as soon as there is a connection to `sent_to`
} record_state_t;

//  The network may duplicate a refusal, so only the first one after each attempt counts.
typedef enum { ATTEMPT_NONE, ATTEMPT_SENT, ATTEMPT_REFUSED } record_attempt_t;

//  Why a blocking record is being withdrawn from the primary's queue.
typedef enum {
    WITHDRAWAL_NONE,
    WITHDRAWAL_DETACHED, // Its client has disconnected, and may come back with its session
    WITHDRAWAL_DENIED    // Its user has lost the permission
} record_withdrawal_t;

typedef enum {
    SERVED_BY_PRIMARY,
    SERVED_BY_BACKUP, // A stale read prefers the local replica or a backup
    SERVED_BY_ANY     // A request on an AP map falls back to any replica
} record_served_by_t;

typedef enum {
    PATH_ANY,
    PATH_DIRECT, // Another router has relayed it, so it takes no further detour
    PATH_LOCAL   // It has the option `fwd`, so it must not leave this node
} record_path_t;

typedef enum { SESSION_OWNER_NONE, SESSION_OWNER_CLIENT, SESSION_OWNER_ROUTER } record_session_owner_t;

//  Receives the outcome of a record that the router has sent for itself. It must not add or end records.
typedef void (record_done_fn) (forward_t *self, void *owner, unsigned status, bytes_t value, refusal_t reason,
                               const char *why, uint64_t now);

//  Says that such a record has passed its deadline, but stays in flight because of a transfer.
typedef void (record_late_fn) (void *owner, uint64_t now);

struct forward_record {
    hash_link_t link; // By mark and wire id
    TAILQ_ENTRY (forward_record) in_order, in_due;
    hash_link_t in_locks; // While it is a waiting LOCK that its client can resend
    session_write_t in_own; // While it is a write under the partition's own session
    partition_queue_t *order;
    group_t *group;       // NULL for a request of this router,
    record_done_fn *done; // which has these two instead
    void *owner;
    record_late_fn *late; // May be NULL
    fanout_t *sum; // The sum that it is a part of, or NULL
    uint64_t client_id;
    uint64_t serial; // Its order of arrival
    uint64_t mark, wire_id; // 0 until it is sent for the first time
    uint64_t arrived;       // When its client's request arrived; 0: it is not timed
    uint64_t deadline;
    heap_timer_t wake;       // Time of the next check
    uint64_t margin;         // record_until
    uint64_t wait_until;     // A blocking record may wait at the primary until then
    uint64_t skip_until;     // by_cursor: until then empty pages are skipped
    uint64_t epoch;          // Of the partition, when it was sent
    uint64_t refused_since;  // First UNAVAILABLE in a row; 0: none
    uint64_t ack;            // From the client, with its session
    uint64_t after;          // The write that the client has named as its predecessor; 0: none
    uint64_t delayed_since;  // When its client sent a write to an AP map that has arrived late, or 0
    uint64_t cursor;         // SCAN through all partitions
    uint64_t stride;         // split_cursor
    node_id_t sent_to, hint; // hint: from MOVED; 0: as in the view
    node_id_t detour;        // The member through whose router it was last sent, or 0
    uint32_t sent_actor, hint_actor;
    uint32_t partition;
    uint32_t unknown; // Sendings without a reply
    uint32_t key;     // Hash of the key; 0: the record concerns all keys of the partition
    uint16_t op;
    struct {
        uint16_t count;
        bool has_values, has_versions, is_filtered, of_leases;
    } scan; // The options of a SCAN through all partitions

    //  These follow from the request.
    uint8_t kind;           // record_kind_t
    record_policy_t policy; // A copy of the kind's row, which saves a lookup at each use
    uint8_t served_by;      // record_served_by_t
    uint8_t path;           // record_path_t
    bool write;
    bool returns_old;  // Its result is the key's old value
    bool slow;         // Its execution may take long
    bool is_large;     // It has at least ZMTP_SLICED_MIN bytes, and does not pass through
    bool by_partition; // The option partition is added. Otherwise a sum or scan asks a whole storage actor
    bool by_cursor;    // The option cursor is added

    //  These change while it is in flight.
    uint8_t state;         // record_state_t
    uint8_t last_attempt;  // record_attempt_t
    uint8_t withdrawal;    // record_withdrawal_t
    uint8_t session_owner; // record_session_owner_t
    uint32_t first_message, last_message; // Those in which it was sent with its current ID, or 0
    uint8_t tries;         // Consecutive refusals and missing replies
    uint8_t hops;          // Consecutive MOVED
    bool follows;          // It was released without waiting for an earlier write of its key
    bool is_pipelined;     // The rules of forward_connection.c apply
    bool is_behind;        // It waits for earlier records of its connection, so its deadline is suspended
    bool keeps_deadline;   // An earlier record has failed, so its deadline is not suspended any more
    bool was_held;
    bool is_resendable;    // It is in forward_t.locks
    bool awaits_window;    // It is large, and was delayed for earlier large records
    bool parks;            // Its primary has offered to keep it until a locked key is free
    bool again;            // It was refused, or has no reply, so later records wait for it

    uint8_t session[SESSION_SIZE];
    uint16_t last_status; // Of the last refusal
    uint16_t last_reason; // Its refusal_t
    char *why;            // Its text; NULL: none
    uint8_t elements;     // After the id: op, map, key, value
    uint8_t origin_size;  // The part of pairs_size that the router has added
    uint16_t slab_size;   // 0: it is not from the slab allocator
    uint32_t pair_count;
    size_t elements_size, pairs_size;
    uint8_t data[]; // The elements and the pairs of the options. Delegated: meta.ignored, of pairs_size
};

static inline void
record_set_kind (forward_record_t *record, record_kind_t kind)
{
    record->kind = (uint8_t) kind;
    record->policy = record_policies[kind];
}

//  A storage actor of a member.
typedef struct target {
    node_id_t node;
    uint32_t actor;
    uint64_t silent_until; // Until then it is avoided, because it did not reply
    bool has_detour;       // Its last records went through another member
    forward_batch_t *batch; // The one that takes further requests, or NULL
    forward_records_t due; // During s_flush
    struct target *next;   // The next one with due records
} target_t;

#define TARGET_NONE UINT32_MAX          // No member can serve the partition
#define TARGET_PENDING (UINT32_MAX - 1) // A failover is in progress

//  The router's own session for writes to a partition.
typedef struct {
    bool has_session;
    uint32_t era; // Of the session
    uint8_t session[SESSION_SIZE];
    TAILQ_HEAD (, session_write) writes; // Those without a reply, by ID
    uint64_t delivered; // Bytes of the results that have arrived since its last write (forward_release.c)
} router_session_t;

typedef struct {
    uint32_t target;
    //  Blocking records use the second session, because they would hold back the ack of the others.
    router_session_t own[2];
} owned_t;

//  The state of forward_batch.c.
typedef struct {
    hash_table_t lanes; // All items
    TAILQ_HEAD (, forward_batch) unsent, spare;
    forward_batch_t **sent; // By their IDs, and therefore by age
    forward_batch_t *last_answered;
    uint32_t count, sent_count, spare_count;
} forward_batches_t;

//  How many partitions the next page of a scan can probably hold, judging by its previous page.
typedef struct {
    uint64_t scan;    // A hash of the map, the options and the cursor
    uint32_t entries; // The average for a partition
    uint32_t partitions;
} scan_forecast_t;

//  The state of forward_scan.c.
typedef struct {
    uint32_t value_reads;      // Parallel reads of unknown size whose replies are awaited or kept
    uint64_t serial_until[16]; // By the hash of a map: until then, its values are read partition by partition
    scan_forecast_t forecasts[64];
} forward_scans_t;

//  The state of forward_watch.c and watch_feed.c.
typedef struct watcher watcher_t;
typedef struct {
    timer_heap_t timers;    // Of all watchers
    hash_table_t by_cursor; // Those without a request,
    TAILQ_HEAD (, watcher) idle; // and the same, the oldest first
    hash_table_t waiting;     // Those with the option `commits` whose request waits, by its cursor
    uint64_t clock;           // Orders the arrivals of changes and the starts of rounds (watch_round.h)
    hash_table_t feeds;       // By map, filter and options
    timer_heap_t feed_timers; // Of the feeds that are running
    uint64_t booked_until_us; // The end of the time that the feeds have booked for their replies
    uint64_t bytes;
    bool is_isolated; // See forward_set_isolated
    uint32_t polls;  // In flight; they have a separate limit, so that they cannot displace requests
    uint16_t *spans; // Scratch space: two for each partition
    buf_t scratch, text, reply_cursor, reply_rest;
    history_sweep_t sweep;
} watchers_t;

//  The state of watch_monitor.c.
typedef struct {
    hash_table_t by_identity;
    TAILQ_HEAD (, monitored_watch) by_turn;    // The next one to be measured is first
    TAILQ_HEAD (, monitored_watch) by_release; // Those without a watcher, the oldest first
    uint32_t released;
    uint64_t bytes, last_number, round_at;
} watch_monitor_t;

struct forward {
    forward_config_t config;
    forward_port_t port;
    forward_stats_t stats;
    view_t *view;
    bool alone; // This node is the only member
    uint64_t wall; // The cluster's time, or 0 if it is not known
    target_t *targets;
    uint32_t targets_count;
    uint32_t silences; // Number of targets with silent_until
    owned_t *owned;    // By partition
    hash_table_t clients, orders, sent, locks;
    slab_t *slab; // For records and their queues: malloc is slow when thousands of them come and go
    timer_heap_t wakes;
    forward_records_t due;
    TAILQ_HEAD (, group) replying;
    TAILQ_HEAD (, group) answered_steps;
    uint64_t steps_mark;  // Shared by the steps under clients' sessions in this flush; 0: none so far
    uint64_t last_serial; // Of a record or an item of a batch
    uint64_t last_number; // Last number of a group, mark or own id
    uint64_t release_at;  // When release_wake has work to do; 0: never
    uint32_t count, waiting, large_count;
    forward_scans_t scans;
    forward_batches_t batches;
    watchers_t watchers;
    watch_monitor_t monitor;
    buf_t body, step;
    buf_t large; // Pointers to the gateway's large records, in order of arrival
    buf_t prepared; // Memory for the body of a large record. Its size is the part that has been touched
    hash_secret_t secret;
};

#define EXECUTE_BYTES_MAX 65536 // Larger bodies are not given to forward_port_t.execute
#define POLLS_MAX 262144
#define WHY_MAX 160 // Bytes of a refusal's text that are stored
#define RETRY_FIRST_MS 5
#define RETRY_MOST_MS 200
#define RETRIES_PER_MS 32 // A pause grows by a millisecond for this many records in flight
#define SILENT_MS 5000
#define DEADLINE_MOST_MS 600000
#define SKIP_MOST_MS 200
#define MARGIN_MOST_MS 100
#define WAIT_SLACK_MS 5000 // How much longer than the lock's wait its reply is expected

//  True if the router's limits allow one more record with this much data.
static inline bool
forward_has_room (const forward_t *self, uint64_t size)
{
    return self->count < self->config.records_max
           && (self->stats.bytes == 0
               || self->stats.bytes + sizeof (forward_record_t) + size <= self->config.bytes_max);
}

//  The same for a window of its client.
static inline bool
window_has_room (const forward_t *self, const forward_client_t *client, client_window_t window, uint64_t size)
{
    return client->records[window] < self->config.window_records
           && (client->bytes[window] == 0 || client->bytes[window] + size <= self->config.window_bytes);
}

static inline bool
status_is_refusal (unsigned status)
{
    return status == ZGRID_MOVED || status == ZGRID_TRYAGAIN || status == ZGRID_BUSY
           || status == ZGRID_UNAVAILABLE;
}

//  True if a reply with this status goes to the client as it is.
static inline bool
status_is_final (unsigned status)
{
    return !status_is_refusal (status) && status != ZGRID_TIMEOUT && status != ZGRID_MAYBE
           && status != ZGRID_SESSION_EXPIRED && status != ZGRID_STALE_REQUEST;
}

//  Records whether a storage actor has replied, so that others can be preferred.
static inline void
target_note_silence (forward_t *self, target_t *target, bool silent, uint64_t now)
{
    self->silences += (uint32_t) silent - (target->silent_until != 0);
    target->silent_until = silent ? now + SILENT_MS : 0;
}

//  forward_batch.c: adds a request to the batch of its storage actor. Returns false if it must become a
//  record instead.
bool
batches_add (forward_t *self, group_t *group, const request_t *request, const options_t *options,
             uint64_t now);
//  Sends the new batches. Those that cannot be sent become due records.
void
batches_send (forward_t *self, uint64_t now);
//  Returns true if the reply has ended an item. Otherwise it belongs to a record, which may be a new one.
bool
batches_answer (forward_t *self, const reply_t *reply, bytes_t raw, uint64_t now);
//  Splits the batches that are late. Returns the milliseconds until the next one is, or UINT64_MAX.
uint64_t
batches_wake (forward_t *self, uint64_t now);
//  Turns the items that a record must follow in this partition into records. It must be called before
//  record_place and record_aim. Returns false if some remain for lack of memory.
bool
batches_make_way (forward_t *self, const forward_record_t *record, uint32_t partition);
void
batches_split_all (forward_t *self);
void
batches_clear (forward_t *self);

//  forward_release.c: notes a result above SESSION_RESULT_SMALL that has arrived under an own session.
void
release_note_result (forward_t *self, router_session_t *own, size_t size, uint64_t now);
//  Acknowledges such results, if no write has done so. To be called while release_at is set.
void
release_wake (forward_t *self, uint64_t now);

//  forward_attempt.c: creates or renews one of the router's own sessions if necessary. False: not possible.
bool
session_prepare (forward_t *self, router_session_t *own);
//  Gives a record the ID under which it is sent and answered.
void
record_set_id (forward_t *self, forward_record_t *record, uint64_t id);
//  Notes that a record was sent in the message with that body_number.
void
record_note_sent (forward_t *self, forward_record_t *record, const target_t *target, uint32_t message,
                  uint64_t now);
//  Returns the time until which a transfer explains that a record has no reply. It may be in the past.
uint64_t
record_transfer_until (const forward_t *self, const forward_record_t *record);
//  Starts self->body. is_mixed: its requests may come from several clients. has_reads: some of them are
//  reads that go straight to the target.
void
body_begin (forward_t *self, const target_t *target, bool is_mixed, bool has_reads);
//  Sends or executes self->body, through the member `detour` unless that is 0. False: nothing was sent.
bool
body_send (forward_t *self, const target_t *target, node_id_t detour, uint64_t mark, bool is_slow);
//  Identifies the last message that was sent. It is never 0.
static inline uint32_t
body_number (const forward_t *self)
{
    return (uint32_t) self->stats.bodies | 1U << 31;
}

#define FORWARD_REQUEST_HEAD 20 // The most that forward_encode_request adds to the elements and options

//  Appends a client's request under a new ID. `pair_count` includes the options that the caller appends
//  next. `out` must have room for the request.
static inline void
forward_encode_request (buf_t *out, uint64_t id, bytes_t elements, unsigned element_count, bytes_t pairs,
                        uint32_t pair_count)
{
    uint8_t *at = out->data + out->size;
    *at++ = (uint8_t) (0x90 | (pair_count ? 6 : element_count + 1));
    at = wire_poke_body (wire_poke_uint (at, id), elements);
    for (; pair_count && element_count < 4; element_count++)
        *at++ = 0xc0;
    if (pair_count > 0xffff)
        at = wire_poke_big (at, 0xdf, pair_count, 4);
    else if (pair_count > 15)
        at = wire_poke_big (at, 0xde, pair_count, 2);
    else if (pair_count)
        *at++ = (uint8_t) (0x80 | pair_count);
    out->size = (size_t) (wire_poke_body (at, pairs) - out->data);
}

//  Counts a client's request in flight, or takes it out again if `one` is UINT64_MAX. `counts_bytes` is false
//  for a large request that has a separate window.
static inline void
forward_count_request (forward_t *self, group_t *group, record_policy_t policy, uint64_t one, uint64_t size,
               bool counts_bytes)
{
    forward_client_t *client = group->client;
    group->pending += (uint32_t) one;
    self->count += (uint32_t) one;
    self->stats.bytes += counts_bytes ? one * (sizeof (forward_record_t) + size) : 0;
    if (policy.blocks) { // A request that waits for a lock would fill the window for long
        self->waiting += (uint32_t) one;
        client->waiting += one;
    } else if (policy.window != WINDOW_NONE) {
        client->records[policy.window] += one;
        client->bytes[policy.window] += counts_bytes ? one * size : 0;
    }
    if (policy.is_ordered)
        client->ordered += one;
}

//  forward_group.c: checks whether the group has replies to send; frees it if it is complete.
void
group_settle (forward_t *self, group_t *group, uint64_t now);
void
group_destroy (forward_t *self, group_t *group);
void
group_reply_raw (forward_t *self, group_t *group, uint64_t id, bytes_t record, bool spare);
void
group_reply_error (group_t *group, uint64_t id, unsigned status, const char *text);
void
group_reply_refusal (group_t *group, uint64_t id, unsigned status, refusal_t reason, const char *text);
void
groups_turn (forward_t *self, uint64_t now);
//  reply: NULL if the partition is missing. The last one completes the sum.
void
sum_answer (fanout_t *sum, uint32_t partition, const reply_t *reply);

//  forward_scan.c: called with the reply to a SCAN through all partitions. Returns true if other records add
//  the following partitions to its page, and reply in its place.
bool
scan_extend (forward_t *self, const forward_record_t *record, const reply_t *reply, uint64_t now);
//  Called before such a SCAN is placed. Returns true if it continues a dense map, and other records read its
//  partition and the following ones in its place.
bool
scan_continue_dense (forward_t *self, const forward_record_t *record, uint64_t now);
//  Takes the reply to one of those records.
void
scan_answer (forward_t *self, const forward_record_t *record, const reply_t *reply, uint64_t now);

//  forward_record.c: allocates a copy of a record's fields, with room for its data. NULL without memory.
forward_record_t *
record_copy (forward_t *self, const forward_record_t *model, size_t data_size);
//  Frees a record that is not in the table. Accepts NULL.
void
record_free (forward_t *self, forward_record_t *record);
//  Finds the elements between the ID and the options, and returns their number. Without `with_value`, the
//  value is left out.
uint8_t
record_find_elements (const request_t *request, bool with_value, bytes_t *elements);
//  Creates a record, not yet in the table. NULL without memory.
forward_record_t *
record_new (forward_t *self, group_t *group, const request_t *request, const options_t *options,
            const bytes_t *attachments, size_t attachment_count, uint64_t now);
//  The milliseconds within which a request must be answered, not counting its wait.
uint64_t
record_timeout (const forward_t *self, const group_t *group, const options_t *options);
//  Creates a POLL and adds it to the table. NULL: no room.
typedef struct {
    bytes_t map, value;
    uint32_t partition, count;
    uint64_t wait, timeout;
    bool slow;
    record_done_fn *done;
    record_late_fn *late; // NULL: the poll ends at its deadline even during a transfer
    void *owner;
} poll_request_t;
forward_record_t *
record_send_poll (forward_t *self, const poll_request_t *request, uint64_t now);
//  Sends a request of this router, whose data is in self->body. Returns NULL if there is no room for it.
forward_record_t *
record_send_own (forward_t *self, const forward_record_t *model, record_kind_t kind);
//  Sets its deadline, and the other times that follow from the options. Returns true if the request blocks.
bool
record_set_times (const forward_t *self, const group_t *group, const options_t *options, uint64_t now,
                  forward_record_t *record);
//  Takes its session from the options, or else from the group's WITH.
void
record_set_session (const group_t *group, const options_t *options, forward_record_t *record);
//  Adds it to the table, after others of its queue. False: no room.
bool
record_place (forward_t *self, forward_record_t *record);
//  Adds a record that replaces an item of a batch, so it neither needs room nor waits. The caller makes it
//  due or sent. Returns false if out of memory.
bool
record_adopt (forward_t *self, forward_record_t *record);
//  Removes an answered record, and its group if that is complete.
void
record_end (forward_t *self, forward_record_t *record, uint64_t now);
//  True if a request must be reported as slow. The gateway reports its own commands.
static inline bool
forward_is_slow (const forward_t *self, const forward_client_t *client, uint64_t arrived, uint64_t now)
{
    return self->config.slow && now >= arrived + self->config.slow && client->route_size;
}
void
forward_report_slow (const forward_t *self, const forward_client_t *client, unsigned op, bytes_t elements,
                     unsigned status, uint64_t took);
//  Reports a record that is about to end if it was slow.
void
record_check_slow (const forward_t *self, const forward_record_t *record, unsigned status, uint64_t now);
//  Replies to a record without its owner, and removes it.
void
record_fail (forward_t *self, forward_record_t *record, unsigned status, const char *text, uint64_t now);
//  The same with the reason that a primary has given.
void
record_refuse (forward_t *self, forward_record_t *record, unsigned status, refusal_t reason, const char *text,
               uint64_t now);
//  Returns the unanswered write that precedes a record in its run, or NULL.
const forward_record_t *
record_predecessor (const forward_record_t *record);
//  Holds a record that has a predecessor, until an earlier record of its queue has ended.
void
record_hold (forward_t *self, forward_record_t *record);
//  Continues an answered read with another partition. False without memory.
bool
record_aim (forward_t *self, forward_record_t *record, uint32_t partition);
void
record_due (forward_t *self, forward_record_t *record);
//  Puts the due records back into their order of arrival, after a walk through the timers has made them due.
//  Waiters for a lock would otherwise get their places in the order of the heap.
void
records_sort_due (forward_t *self);
void
record_delay (forward_t *self, forward_record_t *record, uint64_t until);
//  The deadline. For a write that was certainly not executed it is slightly earlier, so that the reply
//  reaches the client before its own deadline.
static inline uint64_t
record_until (const forward_record_t *record)
{
    return record->deadline - (record->write && record->unknown == 0 ? record->margin : 0);
}
//  A write that is still parked at its deadline would end as MAYBE, so the last attempts do not park.
static inline bool
record_may_park (const forward_record_t *record, uint64_t now)
{
    return record->parks && now + UINT64_C (4) * WIRE_PARK_MS < record->deadline;
}
//  Only a primary can cancel a long WAIT, so one that has failed to get there must expire soon.
static inline void
record_shorten_wait (forward_record_t *record, uint64_t now)
{
    if (record->op == OP_WAIT && record->wait_until > now + WIRE_WAIT_MAX) {
        record->wait_until = now + WIRE_WAIT_MAX;
        record->deadline = record->wait_until + WAIT_SLACK_MS;
    }
}
//  The record of a timer in the heap; place 0: the earliest.
static inline forward_record_t *
record_at (const forward_t *self, uint32_t place)
{
    uint8_t *timer = (uint8_t *) self->wakes.timers[place];
    return (forward_record_t *) (void *) (timer - offsetof (forward_record_t, wake));
}
//  Sets the next check, at the deadline at the latest.
void
record_wake (forward_t *self, forward_record_t *record, uint64_t at);
//  Ends the wait of a client's LOCK that has no session. False: there is none with that id.
bool
record_abandon (forward_t *self, const forward_client_t *client, uint64_t id, uint64_t now);
//  If a new record repeats a waiting LOCK of its client, sends that one again and returns true. Its reply
//  then answers both. Otherwise each resend would stay until the wait ends, and they would fill the window.
bool
record_merge_resend (forward_t *self, const forward_record_t *resend);
//  The part of forward_abandon_waits that concerns locks.
void
records_abandon_waits (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now);
void
own_remove (forward_t *self, forward_record_t *record);

//  forward_large.c: adds a large record to the window of large records, or removes it. Returns false if it
//  counts in the usual windows instead.
bool
large_count (forward_t *self, forward_record_t *record, bool in);
//  Returns the time until which a due record must wait for earlier large records or for the memory of its
//  body, or 0 if it can be sent.
uint64_t
large_delay (forward_t *self, forward_record_t *record, uint64_t now);
//  Makes the memory that large_delay has prepared the next body.
void
large_use_prepared (forward_t *self);

//  forward_connection.c: starts the record's time limit again.
void
record_renew_deadline (forward_t *self, forward_record_t *record, uint64_t now);
//  Called with the reply to a read. Returns false if it may have overtaken an earlier read, and is repeated.
bool
record_accept_read (forward_t *self, forward_record_t *read);

//  forward_answer.c: no member can serve its partition now: waits, or ends it. hopeless: waiting is useless.
void
record_unavailable (forward_t *self, forward_record_t *record, bool hopeless, uint64_t now);
//  A record that must not be forwarded belongs to another member.
void
record_moved (forward_t *self, forward_record_t *record, uint32_t target, uint64_t now);
//  Resends or ends the records whose time has come.
void
forward_wake (forward_t *self, uint64_t now);

//  forward_watch.c: accepts a CHANGES.
void
forward_watch_request (forward_t *self, group_t *group, const request_t *request, const options_t *options,
                       uint64_t now);
//  Answers the CHANGES requests that are ready, and creates the polls that the others need.
void
forward_watch_turn (forward_t *self, uint64_t now);
//  Ends the watchers whose clients have disconnected, or all if `is_connected` is NULL.
void
forward_watch_end (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now);
//  The part of forward_check_permissions that concerns watchers.
void
forward_watch_check (forward_t *self, permission_fn *may, void *arg, uint64_t now);
void
forward_watch_clear (forward_t *self);

//  forward.c: calls target_note_silence for the storage actor to which a record was sent.
void
forward_note_silence (forward_t *self, const forward_record_t *record, bool silent, uint64_t now);
//  Finds the target of a storage actor. False: there is none.
bool
forward_find_target (const forward_t *self, node_id_t node, uint32_t actor, uint32_t *target);

#endif
