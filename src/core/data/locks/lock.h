//  lock: the locks of one partition (doc/dev/replication.md 10): their holders, queues of waiters, and
//  fencing floors, the smallest token that a write of a key may carry. All copies have the same state,
//  because only log entries change it (lock_change.h); a copy reads the clock only to start timers. Knows
//  nothing of sessions and replies.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOCK_H_INCLUDED
#define LOCK_H_INCLUDED

#include <sys/queue.h>

#include "base/buf.h"
#include "base/hash.h"
#include "base/hash_table.h"
#include "base/lazy_free.h"
#include "base/linear_table.h"
#include "base/timer_heap.h"
#include "cluster/view/numbering.h"
#include "lock_change.h"

//  Limits; beyond them LOCK returns BUSY.
#define LOCK_WAITERS_MAX 4096   // Of one lock
#define LOCKS_WAITERS_MAX 65536 // Of one partition
//  Milliseconds
#define LOCK_LEASE 30000 // Default for the options ex and px
#define LOCK_LEASE_MAX 3600000
#define LOCK_WAIT 5000 // Default for the options wait and deadline
#define LOCK_WAIT_MAX 60000
//  After a failover or a lost connection: time for waiters to resend before they lose their place
#define LOCK_REATTACH 2000
#define LOCK_FLOOR 3600000 // Minimum time that a floor is kept after its entry was removed
#define LOCK_FLOOR_STEP 60000 // Until the first check of a floor, and between two records of the clock
//  Tokens are positive as signed numbers. A token lies beyond the start of its epoch's range, and is at least
//  LOCK_CLOCK_BASE plus the wall clock in microseconds, so that it exceeds the tokens of earlier clusters
//  (ADR 48). Until the year 2112 that stays below 2^53, and so fits a JavaScript number. A stored token can
//  also be epoch << LOCK_COUNT_BITS | count, without the clock.
#define LOCK_CLOCK_BASE (UINT64_C (1) << 52)
#define LOCK_COUNT_BITS 40
#define LOCK_COUNT_MAX ((UINT64_C (1) << LOCK_COUNT_BITS) - 1)

//  Timers are in a heap, so that waiting ones cost nothing. `at`: milliseconds of the boot clock.
typedef enum { LOCK_TIMER_LEASE, LOCK_TIMER_FLOOR, LOCK_TIMER_WAITER } lock_timer_kind_t;

typedef struct waiter {
    heap_timer_t timer; // Must be first. End of the wait, or of the time to reconnect
    struct lock *lock;
    TAILQ_ENTRY (waiter) place;
    LIST_ENTRY (waiter) in_table;
    hash_link_t by_number, by_request; // by_request is used only with has_request
    uint64_t number; // Sequence number of its log entry: identifies it on every copy
    uint64_t lease;  // Requested lease in milliseconds
    uint64_t ends;   // End of the wait
    bool has_request;
    lock_request_t request;
    bool attached; // A client of this member waits for the reply
    void *parked;  // That reply, owned by the caller; or NULL
    stored_holder_t *holder;
} waiter_t;

typedef struct lock {
    linear_link_t link;
    uint64_t hash;
    heap_timer_t lease, floor; // lease: while held, its end; otherwise when to process the queue again
    uint64_t token;            // 0: free
    uint64_t seq;              // Log entry that granted it or changed its lease
    uint64_t fence;            // Fencing floor; 0: none
    union {
        uint64_t fence_seq;
        uint64_t instance; // Of a keep record, which has no fence: its owner's option `instance`, or 0
    };
    uint64_t fence_ends; // When the floor expires on the table's clock, or 0 if it is in use
    uint64_t generation; // The table's generation when the lock was created or preserved (lock_reader.h)
    TAILQ_HEAD (waiters, waiter) queue;
    stored_holder_t *holder;
    uint32_t ttl; // Only of a keep record (keep_record.h)
    uint16_t waiters;
    bool fence_idle : 1; // Its entry did not exist at the last check, and the fence was not used since
    bool had_grace : 1;  // A keep record has got KEEP_STALL_GRACE_MS since its last renewal
    uint8_t map_size;
    uint32_t key_size;
    uint32_t reserved; // Bytes taken from this member's reserve for elections; not replicated
    uint8_t name[]; // Map and key
} lock_t;

//  Counts the milliseconds that a partition has been running, across restarts and changes of its primary. It
//  can lose time but never gains any, and it does not depend on wall clocks.
typedef struct {
    uint64_t value; // As of the last timed change
    uint64_t seq;   // The log entry of that change, or 0 if there was none
    uint64_t at;    // When this replica applied it, on the boot clock
} locks_clock_t;

typedef struct {
    lazy_t garbage; // Must be first. Used once the table is retired
    const hash_secret_t *secret; // Set it first
    lazy_queue_t *lazy; // Frees a cleared table in small steps; may be NULL
    linear_table_t names;          // Of lock_t
    uint32_t held, waiters, floors;
    timer_heap_t timers;
    timer_heap_t lapses;   // The timers of all keep records, which do not count as `held`
    uint64_t served_since; // Since when their owners could renew them here, apart from short stalls; or 0
    uint64_t stalled_since; // When the present stall began, or 0
    uint64_t last;     // The last token granted in this partition, or only its count (locks_encode)
    uint64_t released; // Log entry that last freed a lock
    uint64_t snapshot; // Last log entry included in a snapshot; earlier changes are skipped
    size_t bytes;      // Total memory
    size_t fence_bytes; // The part of it for names with a floor
    size_t reserved; // The sum of lock_t.reserved
    uint32_t expiring; // Floors that have fence_ends
    locks_clock_t clock;
    uint64_t allowance; // Bytes of the partition's metadata that do not count toward memory.limit
    bool must_log_allowance; // A restart would lose the allowance
    LIST_HEAD (, waiter) all_waiters;
    hash_table_t by_number, by_request; // Find a waiter without searching its queue
    struct lock_reader *readers;
    uint64_t generation; // Counts the readers that were ever opened
    bool is_retired; // These are the former contents of a cleared table
} locks_t;

//  The table also holds keep records (keep_record.h), whose map begins with a byte that UTF-8 never has.
#define KEEP_RECORD_MARK 0xfe
static inline bool
keep_record_is_name (bytes_t map)
{
    return map.size && map.data[0] == KEEP_RECORD_MARK;
}

//  The memory for one name, including its bucket, its timer and the allocator's overhead.
static inline size_t
lock_bytes (bytes_t map, bytes_t key)
{
    return sizeof (lock_t) + 40 + map.size + key.size;
}

static inline uint64_t
locks_time (const locks_t *self, uint64_t now)
{
    return self->clock.value + (self->clock.seq && now > self->clock.at ? now - self->clock.at : 0);
}

//  Raises the allowance to cover this much metadata from a time when it did not count toward memory.limit.
//  Returns true if the allowance has grown.
bool
locks_inherit (locks_t *self, uint64_t bytes);

//  Empties the table, but keeps `secret` and `lazy`. No reply may be parked.
void
locks_clear (locks_t *self);

static inline bytes_t
lock_map (const lock_t *lock)
{
    return bytes_of (lock->name, lock->map_size);
}
static inline bytes_t
lock_key (const lock_t *lock)
{
    return bytes_of (lock->name + lock->map_size, lock->key_size);
}

//  NULL: neither held nor waited for, and no floor.
lock_t *
locks_find (const locks_t *self, bytes_t map, bytes_t key);

//  The waiter with that request; NULL: none.
waiter_t *
lock_waiter (const locks_t *self, const lock_t *lock, const lock_request_t *request);

//  Applies the change in log entry `seq`. Durations start now. Changes that do not match the state (wrong
//  token, unknown waiter) have no effect. False: out of memory, nothing changed.
bool
locks_apply (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now);

//  Replaces the holder of a lock or waiter. Returns false if out of memory, and then changes nothing.
bool
locks_set_holder (locks_t *self, stored_holder_t **stored_p, const holder_t *holder);

//  The next token; 0 if tokens are exhausted. `base` is the start of the epoch's range
//  (cluster/view/numbering.h), and `wall` is the cluster's time in milliseconds since 1970.
uint64_t
locks_token (const locks_t *self, uint64_t base, uint64_t wall);

//  ------------------------------------------------------------------------------------------------
//  For the primary

//  After a failover: waiters must repeat their request by `until`; those without a session lose their place.
void
locks_take_over (locks_t *self, uint64_t until);

//  Attaches the reply to be sent when the wait ends. Returns the one attached before.
void *
waiter_attach (locks_t *self, waiter_t *waiter, void *parked);

//  The waiter's client is gone. It is not granted the lock, and loses its place unless it repeats its request
//  by `until`. Returns the reply that was attached.
void *
waiter_detach (locks_t *self, waiter_t *waiter, uint64_t until);

//  The earliest timer; UINT64_MAX: none.
uint64_t
locks_next (const locks_t *self);

//  The earliest expired timer; NULL: none. The caller must apply a change that ends it, or postpone it.
heap_timer_t *
locks_due (const locks_t *self, uint64_t now);
static inline waiter_t *
lock_timer_waiter (heap_timer_t *timer)
{
    return (waiter_t *) (void *) timer;
}
lock_t *
lock_timer_lock (heap_timer_t *timer);

//  Postpones a timer, or sets one for a free lock with waiters.
void
locks_postpone (locks_t *self, heap_timer_t *timer, uint64_t at);

//  Calls `visit` for each lock, in no particular order.
typedef void (lock_visit_fn) (void *arg, lock_t *lock);
void
locks_visit (const locks_t *self, lock_visit_fn *visit, void *arg);
//  The same for the locks in a range of positions (linear_table.h).
void
locks_visit_range (const locks_t *self, uint64_t from, uint64_t to, lock_visit_fn *visit, void *arg);
//  The same for the locks that have waiters. The callback must not add or remove any.
void
locks_visit_contended (const locks_t *self, lock_visit_fn *visit, void *arg);

//  ------------------------------------------------------------------------------------------------
//  Transfer to other copies (lock_code.c)

//  A backup omits the holders, the fences' expiry times, and the table's clock and allowance.
typedef enum { LOCKS_FOR_REPLICA, LOCKS_FOR_BACKUP } locks_format_t;

//  Appends all locks as of log entry `seq`; times are encoded as the remainder at `now`. If the last token is
//  below LOCK_CLOCK_BASE, only its count is written.
void
locks_encode (const locks_t *self, uint64_t seq, locks_format_t format, uint64_t now, buf_t *out);
//  Replaces all locks; if it fails, none are left.
typedef enum { LOCKS_DECODED, LOCKS_NO_MEMORY, LOCKS_MALFORMED } locks_decode_result_t;
locks_decode_result_t
locks_decode (locks_t *self, bytes_t encoded, uint64_t now);

//  Decodes a table that arrives in pieces, which may be cut anywhere. Start with a zeroed decoder, and free
//  `rest` when you are done.
typedef struct {
    buf_t rest; // The beginning of an incomplete lock
    uint32_t left; // Locks still to come
    bool has_head, timed;
    locks_decode_result_t result; // A failure is final, because part of the piece may have been stored
} locks_decoder_t;

//  The table may already contain fences from the log. The newer fence of each name is kept.
locks_decode_result_t
locks_decode_piece (locks_t *self, locks_decoder_t *decoder, bytes_t piece, bool is_last, uint64_t now);

#endif
