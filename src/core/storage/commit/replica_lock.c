//  replica_lock: lock changes that no request triggers: grants to waiters, expired leases and waits, and
//  removal of unneeded floors (replication 10). Each is a log entry made by the primary; the copies apply it.
//  SPDX-License-Identifier: MPL-2.0
#include "replica_lock.h"

#include "storage/feeds/log_tail.h"
#include "monitoring/statistics/stats.h"
#include "intents.h"
#include "storage/requests/lapse_log.h"
#include "storage/requests/parking.h"
#include "fence_expiry.h"
#include "held_replies.h"
#include "min_sync.h"
#include "replicated_log.h"
#include "transactions_impl.h"

#define S_AGAIN 20      // Milliseconds until a retry, if nothing can be changed now
#define S_PER_TURN 1024 // Expirations per partition and turn, so that others are not delayed

//  ------------------------------------------------------------------------------------------------
//  Replies

void
lock_reply (buf_t *out, uint64_t id, uint64_t token, uint64_t lease)
{
    meta_t meta = { .given = META_ttl, .ttl = (int64_t) lease };
    wire_reply (out, id, ZGRID_OK, value_int ((int64_t) token), token, &meta);
}

static void
s_reply (buf_t *out, const lock_change_t *change, uint64_t id)
{
    if (change->kind == LOCK_GRANTED)
        lock_reply (out, id, change->token, change->left);
    else
        wire_reply_error (out, id, ZGRID_LOCKED, NULL);
}

//  Delays the reply until the last log entry, which contains the grant, is committed.
static void
s_hold (storage_t *self, partition_t *part, const parked_t *parked, const buf_t *body)
{
    reply_dep_t mark = { .offset = WIRE_SIGNATURE_SIZE,
                         .end = (uint32_t) body->size,
                         .partition = (uint32_t) (part - self->partitions),
                         .kind = REPLY_DEP_SESSION,
                         .id = parked->id,
                         .seq = part->sequence };
    const bool waits = true;
    pending_reply_t *reply = pending_replies_new (&self->replies.pending, parked->tag, parked->before,
                                                  parked->before_count, body, &mark, 1, &waits, 1,
                                                  self->cluster.now);
    if (!reply) { // The client will retry
        self->stats->dropped++;
        return;
    }
    self->stats->held++;
    if (waits_reserve (&part->waits, 1))
        waits_add (&part->waits, mark.seq, reply, 0);
    else if (pending_replies_settle (reply, 0, PENDING_REPLIES_REPLACE))
        replica_release (self, reply);
    if (part->primary.others_count == 0) // No acknowledgement will come
        replica_advance (self, part, self->cluster.now);
}

//  Sends the reply to a waiting request and frees it.
static void
s_answer (storage_t *self, partition_t *part, parked_t *parked, const lock_change_t *change)
{
    buf_t body = BUF_INIT;
    if (!parked)
        return;
    wire_begin (&body);
    s_reply (&body, change, parked->id);
    if (body.failed || !self->cluster.waits || LEFT_OUT (lock_committed))
        parking_send (self, parked, &body);
    else
        s_hold (self, part, parked, &body);
    buf_clear (&body);
    parking_remove (self, parked, self->cluster.now);
}

//  ------------------------------------------------------------------------------------------------
//  Changes

static bool
s_answers_waiter (const lock_change_t *change)
{
    return change->has_request && change->number
           && (change->kind == LOCK_GRANTED || (change->kind == LOCK_LEFT && change->over));
}

//  Encodes the waiter's reply. That can fail, so it must precede the change, which cannot be undone.
static bool
s_prepare_reply (storage_t *self, const lock_change_t *change)
{
    if (!s_answers_waiter (change))
        return true;
    buf_t *result = &self->transactions->lock_result;
    buf_reset (result);
    s_reply (result, change, change->request.id);
    return !result->failed;
}

//  Records that reply in the waiter's session, so that a retry of its request does not wait again.
static bool
s_record (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq)
{
    if (!s_answers_waiter (change))
        return true;
    request_key_t request = { .id = change->request.id };
    memcpy (request.session, change->request.session, SESSION_SIZE);
    return dedup_record_with_spare (&part->sessions, &request, seq,
                                    buf_bytes (&self->transactions->lock_result), false, &self->spare_result);
}

bool
replica_lock_change (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq,
                     uint64_t now)
{
    if (change->has_request && !dedup_spare_reserve (&self->spare_result, SESSION_RESULT_MAX))
        return false;
    if (!s_prepare_reply (self, change))
        return false;
    //  The tail comes first, because the change may free the lock that holds its names.
    if (part->tail && !keep_record_is_name (change->map))
        log_tail_add_lock (self, part, change, seq, now);
    if (locks_apply (&part->locks, change, seq, now) && s_record (self, part, change, seq))
        return true;
    log_tail_end (self, part);
    return false;
}

void
replica_lock_wake (storage_t *self, const partition_t *part)
{
    uint64_t next = locks_next (&part->locks);
    if (next < self->transactions->locks_at)
        self->transactions->locks_at = next;
}

bool
replica_lock_log (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t now)
{
    //  Do first what can fail: after that everything must succeed
    request_key_t request = { .id = change->request.id };
    memcpy (request.session, change->request.session, SESSION_SIZE);
    if (change->has_request && change->number && !dedup_reserve (&part->sessions, &request))
        return false;
    if (primary_logs_writes (&part->primary)) {
        size_t room = log_entry_size (change->map, change->key.size, LOCK_VALUE_MAX);
        if (replica_full (self, part) || self->logs.halt || !oplog_open (&part->log, room))
            return false;
        buf_t *out = oplog_bytes (&part->log);
        size_t begin = log_entry_begin (out);
        log_entry_lock (out, change);
        log_entry_end (out, begin);
    }
    if (!replica_lock_change (self, part, change, part->sequence + 1, now)) {
        if (primary_logs_writes (&part->primary))
            oplog_cancel (&part->log);
        return false;
    }
    part->sequence++;
    if (primary_logs_writes (&part->primary)) {
        oplog_close (&part->log);
        replica_touch (self, part);
    }
    replica_lock_wake (self, part);
    return true;
}

//  Ends a wait, with or without a grant.
static bool
s_end_wait (storage_t *self, partition_t *part, waiter_t *waiter, lock_change_t *change, uint64_t now)
{
    parked_t *parked = waiter->parked;
    change->map = lock_map (waiter->lock);
    change->key = lock_key (waiter->lock);
    change->number = waiter->number;
    change->has_request = waiter->has_request;
    change->request = waiter->request;
    waiter->parked = NULL;
    if (!replica_lock_log (self, part, change, now)) {
        waiter->parked = parked;
        return false;
    }
    s_answer (self, part, parked, change);
    return true;
}

static bool
s_leave (storage_t *self, partition_t *part, waiter_t *waiter, bool over, uint64_t now)
{
    lock_change_t change = { .kind = LOCK_LEFT, .over = over };
    if (!s_end_wait (self, part, waiter, &change, now))
        return false;
    ++*(over ? &self->stats->lock_refused : &self->stats->lock_lost);
    return true;
}

uint64_t
replica_lock_token (const storage_t *self, const partition_t *part, uint64_t now)
{
    uint64_t base = self->cluster.view ? replica_range_start (self, part->epoch)
                                       : part->epoch << LOCK_COUNT_BITS;
    return locks_token (&part->locks, base, now + self->wall_offset);
}

static bool
s_grant (storage_t *self, partition_t *part, waiter_t *waiter, uint64_t now)
{
    uint64_t token = replica_lock_token (self, part, now);
    if (!token) // Tokens are exhausted: no more grants
        return s_leave (self, part, waiter, true, now);
    lock_change_t change = {
        .kind = LOCK_GRANTED, .token = token, .left = waiter->lease, .lease = waiter->lease
    };
    change.holder.origin = holder_load (waiter->holder).origin;
    change.holder.acquired = change.holder.renewed = now + self->wall_offset;
    if (!s_end_wait (self, part, waiter, &change, now))
        return false;
    self->stats->lock_grants++;
    return true;
}

bool
replica_lock_serve (storage_t *self, partition_t *part, lock_t *lock, uint64_t now)
{
    //  The lock may be freed with its last waiter
    while (!lock->token && !TAILQ_EMPTY (&lock->queue)) {
        waiter_t *waiter = LEFT_OUT (lock_order) ? TAILQ_LAST (&lock->queue, waiters)
                                                 : TAILQ_FIRST (&lock->queue);
        bool last = lock->waiters == 1, over = waiter->ends <= now;
        if (!over && !waiter->attached) { // The client may reconnect; otherwise it loses its place
            locks_postpone (&part->locks, &lock->lease, UINT64_MAX);
            return true;
        }
        bool may_grant = min_sync_is_met (self, part, lock_map (lock))
                         && !intents_pin (self, part, lock_map (lock), lock_key (lock));
        if (!over && !may_grant) { // The waiter keeps its place
            locks_postpone (&part->locks, &lock->lease, now + S_AGAIN);
            replica_lock_wake (self, part);
            return true;
        }
        bool done = over ? s_leave (self, part, waiter, true, now) : s_grant (self, part, waiter, now);
        if (!done) {
            locks_postpone (&part->locks, &lock->lease, now + S_AGAIN);
            replica_lock_wake (self, part);
            return false;
        }
        if (!over || last)
            break;
    }
    return true;
}

void
replica_lock_keep_token (storage_t *self, partition_t *part, const lock_t *lock, uint64_t now)
{
    if (lock->fence >= lock->token
        || !(lock->fence || map_find_entry (self, part, lock_map (lock), lock_key (lock))))
        return;
    lock_change_t change = fence_change (part, lock_map (lock), lock_key (lock), lock->token, now);
    (void) replica_lock_log (self, part, &change, now); // If the log is full, the release fails as well
}

//  Frees a lock that its holder has not released.
static bool
s_take_away (storage_t *self, partition_t *part, const lock_t *lock, lapse_cause_t cause, uint64_t now)
{
    const lock_change_t change = { .kind = LOCK_FREED,
                                   .map = lock_map (lock),
                                   .key = lock_key (lock),
                                   .token = lock->token,
                                   .over = cause != LAPSE_FLUSHED };
    holding_t holding;
    holding_describe (&holding, self, part, lock);
    if (!replica_lock_log (self, part, &change, now))
        return false;
    lapse_log_add (self, &holding, cause, now);
    return true;
}

bool
replica_lock_expire (storage_t *self, partition_t *part, lock_t *lock, uint64_t now)
{
    replica_lock_keep_token (self, part, lock, now);
    lapse_cause_t cause = holder_load (lock->holder).is_revoked ? LAPSE_REVOKED : LAPSE_NOT_RENEWED;
    if (!s_take_away (self, part, lock, cause, now))
        return false;
    self->stats->lock_expired++;
    return true;
}

typedef struct {
    storage_t *storage;
    partition_t *part;
    bytes_t map;
    uint64_t now;
    bool done;
} s_freeing_t;

static void
s_free_held (void *arg, lock_t *lock)
{
    s_freeing_t *freeing = arg;
    if (!freeing->done || !lock->token || !bytes_equal (lock_map (lock), freeing->map))
        return;
    freeing->done = s_take_away (freeing->storage, freeing->part, lock, LAPSE_FLUSHED, freeing->now);
}

bool
replica_lock_free_map (storage_t *self, partition_t *part, bytes_t map, uint64_t now)
{
    s_freeing_t freeing = { self, part, map, now, true };
    if (part->locks.held)
        locks_visit (&part->locks, s_free_held, &freeing);
    return freeing.done;
}

//  ------------------------------------------------------------------------------------------------
//  Timers

static bool
s_end_floor (storage_t *self, partition_t *part, lock_t *lock, uint64_t now)
{
    bool has_entry = map_find_entry (self, part, lock_map (lock), lock_key (lock));
    lock_change_t change;
    return !fence_expiry_check (part, lock, has_entry, now, &change)
           || replica_lock_log (self, part, &change, now);
}

static bool
s_log_clock (storage_t *self, partition_t *part, uint64_t now)
{
    lock_change_t change = fence_change (part, bytes_str (""), bytes_str (""), 0, now);
    return replica_lock_log (self, part, &change, now);
}

static bool
s_end (storage_t *self, partition_t *part, heap_timer_t *timer, uint64_t now)
{
    if (timer->kind == LOCK_TIMER_WAITER) {
        waiter_t *waiter = lock_timer_waiter (timer);
        if (LEFT_OUT (lock_lost) && waiter->ends > now) {
            locks_postpone (&part->locks, timer, waiter->ends);
            return true;
        }
        return s_leave (self, part, waiter, waiter->ends <= now, now);
    }
    lock_t *lock = lock_timer_lock (timer);
    if (timer->kind == LOCK_TIMER_FLOOR)
        return s_end_floor (self, part, lock, now);
    return lock->token ? replica_lock_expire (self, part, lock, now)
                       : replica_lock_serve (self, part, lock, now);
}

//  Expirations on a copy that uses its own clock.
static void
s_end_alone (partition_t *part, uint64_t now)
{
    heap_timer_t *timer;
    while ((timer = locks_due (&part->locks, now))) {
        lock_t *lock = timer->kind == LOCK_TIMER_LEASE ? lock_timer_lock (timer) : NULL;
        locks_postpone (&part->locks, timer, UINT64_MAX);
        if (lock && lock->token) {
            lock_change_t change = {
                .kind = LOCK_FREED, .map = lock_map (lock), .key = lock_key (lock), .token = lock->token
            };
            locks_apply (&part->locks, &change, part->sequence, now);
        }
    }
}

uint64_t
replica_lock_tick (storage_t *self, uint64_t now)
{
    if (now < self->transactions->locks_at)
        return self->transactions->locks_at - now;
    uint64_t next = UINT64_MAX;
    self->cluster.now = now;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        uint64_t before = part->sequence, first;
        heap_timer_t *timer = NULL;
        bool able = replica_serves (self, part);
        if (LEFT_OUT (lock_clock) && part->role == ROLE_BACKUP)
            s_end_alone (part, now);
        for (unsigned count = 0; able && count < S_PER_TURN && (timer = locks_due (&part->locks, now));
             count++)
            able = s_end (self, part, timer, now);
        if (able && fence_clock_due (self, part) <= now)
            able = s_log_clock (self, part, now);
        if (part->sequence != before)
            replica_advance (self, part, now);
        first = sooner (locks_next (&part->locks), fence_clock_due (self, part));
        if (first <= now) // Incomplete, or not possible now; other copies have nothing to do
            first = part->role != ROLE_PRIMARY ? UINT64_MAX : able ? now + 1 : now + S_AGAIN;
        else if (part->role != ROLE_PRIMARY && !LEFT_OUT (lock_clock))
            first = UINT64_MAX;
        next = first < next ? first : next;
    }
    self->transactions->locks_at = next;
    return next == UINT64_MAX ? next : next - now;
}

void
lock_replay (op_context_t *call, uint64_t seq)
{
    const lock_t *lock = locks_find (&call->partition->locks, call->request->map, call->request->key);
    call->saw = call->partition->sequence; // An uncommitted write may have released or renewed the lock
    if (lock && lock->token && lock->seq == seq) {
        uint64_t now = call->moment.now;
        lock_reply (call->out, call->request->id, lock->token,
                    lock->lease.at > now ? lock->lease.at - now : 0);
    } else // The lock is no longer held, whatever the result was
        call_refuse (call, ZGRID_LOCKED, NULL);
}

void
replica_lock_check_timers (storage_t *self)
{
    self->transactions->locks_at = 0;
}

void
replica_lock_close (storage_t *self)
{
    buf_clear (&self->transactions->lock_result);
}
