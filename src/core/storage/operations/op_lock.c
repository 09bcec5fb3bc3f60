//  op_lock: LOCK, TRYLOCK, UNLOCK, LEASE, REVOKE, HELD, and the option fence (doc/dev/replication.md 10).
//  SPDX-License-Identifier: MPL-2.0
#include "storage/limits/metadata_memory.h"
#include "storage/limits/storage_limits.h"
#include "storage/commit/fence_expiry.h"
#include "storage/commit/replica_lock.h"
#include "storage/limits/election_reserve.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/intents.h"
#include "storage/requests/parking.h"
#include "storage/requests/lapse_log.h"
#include "data/locks/keep_record.h"
#include "storage/maps/kept_count.h"
#include "operations.h"

#define S_PINNED_RETRY_MS 10

static void
s_too_big (op_context_t *call, const char *why)
{
    call->storage->stats->toobig++;
    call_refuse (call, ZGRID_TOOBIG, why);
}

static bool
s_busy (op_context_t *call, const char *why)
{
    call->storage->stats->busy++;
    return call_refuse (call, ZGRID_BUSY, why);
}

//  ------------------------------------------------------------------------------------------------
//  Arguments

static bool
s_lease (op_context_t *call, uint64_t *lease)
{
    const options_t *options = &call->options;
    *lease = LOCK_LEASE;
    if (options->given & (OPT_exat | OPT_pxat)) {
        call_malformed (call, "a lease must be given with ex or px");
        return false;
    }
    if (!(options->given & (OPT_ex | OPT_px)))
        return true;
    uint64_t unit = options->given & OPT_ex ? 1000 : 1;
    if (options->time == 0) {
        call_malformed (call, "the lease must be longer than 0");
        return false;
    }
    if (options->time > LOCK_LEASE_MAX / unit) {
        s_too_big (call, "the lease is longer than an hour");
        return false;
    }
    *lease = options->time * unit;
    return true;
}

static bool
s_wait (op_context_t *call, uint64_t *wait)
{
    const options_t *options = &call->options;
    *wait = 0;
    if (call->request->op == OP_TRYLOCK)
        return true;
    if (options->given & OPT_wait) {
        *wait = options->wait;
        if (*wait <= LOCK_WAIT_MAX)
            return true;
        s_too_big (call, "the wait is longer than a minute");
        return false;
    }
    *wait = options->given & OPT_deadline ? options->deadline
            : call->batch->deadline       ? call->batch->deadline
                                          : LOCK_WAIT;
    *wait = *wait < LOCK_WAIT_MAX ? *wait : LOCK_WAIT_MAX;
    return true;
}

static bool
s_token (op_context_t *call, uint64_t *token)
{
    int64_t number;
    if (!call_number (call->request->value, &number) || number <= 0) {
        call_malformed (call, "the value is not a lock token");
        return false;
    }
    *token = (uint64_t) number;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  State

//  Makes the reply wait for the commit of the lock's state.
static void
s_saw (op_context_t *call, const lock_t *lock)
{
    uint64_t released = call->partition->locks.released;
    call->saw = lock && lock->seq > released ? lock->seq : released;
}

//  Brings the lock up to date: expired leases and their consequences come first, in log entries of their own.
//  False: they could not be written, and replied.
static bool
s_find (op_context_t *call, lock_t **lock)
{
    storage_t *self = call->storage;
    partition_t *part = call->partition;
    bytes_t map = call->request->map, key = call->request->key;
    uint64_t now = call->moment.now;
    bool done = true;
    *lock = locks_find (&part->locks, map, key);
    if (*lock && (*lock)->token && (*lock)->lease.at <= now) {
        done = replica_lock_expire (self, part, *lock, now);
        *lock = locks_find (&part->locks, map, key);
    }
    if (done && *lock && !(*lock)->token) {
        done = replica_lock_serve (self, part, *lock, now);
        *lock = locks_find (&part->locks, map, key);
    }
    call->before = part->sequence;
    s_saw (call, *lock);
    return done || s_busy (call, "the partition's replicas are lagging");
}

//  Checks that the lock table may take another lock or fence. Returns false after replying.
static bool
s_admit_name (op_context_t *call, metadata_kind_t kind, bytes_t map, bytes_t key)
{
    storage_t *self = call->storage;
    if (metadata_admit_name (self, limits_bytes_left (self), kind, lock_bytes (map, key), call->moment.now)
        || election_reserve_admit (call))
        return true;
    storage_alarm_full (self, lock_bytes (map, key), call->moment.now);
    self->stats->nomem++;
    return call_refuse (call, ZGRID_NOMEM,
                        "reached memory.limit or memory.process, which include locks and fences");
}

bool
call_admit_lock_name (op_context_t *call, bytes_t map, bytes_t key)
{
    return s_admit_name (call, METADATA_LOCK, map, key);
}

//  A change made by the record.
static bool
s_change (op_context_t *call, lock_change_t *change)
{
    change->map = call->request->map;
    change->key = call->request->key;
    if (call->has_session && (change->kind == LOCK_WAITS || change->kind == LOCK_GRANTED)) {
        change->has_request = true;
        change->request.id = call->request_key.id;
        memcpy (change->request.session, call->request_key.session, SESSION_SIZE);
    }
    return call_change_lock (call, change);
}

//  ------------------------------------------------------------------------------------------------
//  Operations

static void
s_grant (op_context_t *call, uint64_t lease)
{
    storage_t *self = call->storage;
    uint64_t token = replica_lock_token (self, call->partition, call->moment.now);
    if (!token) {
        call_refuse (call, ZGRID_OVERFLOW, "the partition has run out of lock tokens");
        return;
    }
    origin_room_t room;
    lock_change_t change = { .kind = LOCK_GRANTED, .token = token, .left = lease, .lease = lease };
    change.holder = holders_identify (call, &room);
    if (!s_change (call, &change))
        return;
    self->stats->lock_grants++;
    call->status = ZGRID_OK;
    lock_reply (call->out, call->request->id, token, lease);
}

//  A detached waiter is not granted the lock, but keeps its place for a while if its client may return.
static void
s_detach_waiter (storage_t *storage, wait_line_t *line, parked_t *parked, unsigned reason, uint64_t now)
{
    waiter_t **waiter = (void *) parked->state;
    (void) line;
    if (reason == ZGRID_OK)
        return;
    (void) waiter_detach (&parked->part->locks, *waiter, reason == ZGRID_DENIED ? now : now + LOCK_REATTACH);
    replica_lock_wake (storage, parked->part);
}

//  Topics are shared with other kinds of waits. Resuming a request here would free it while its waiter still
//  points to it.
static void
s_ignore_signal (storage_t *, wait_line_t *, uint64_t)
{
}

//  A lock's queue and its timeouts are replicated (ADR 15), so storage/commit/replica_lock.c ends the wait.
static parked_t *
s_park (op_context_t *call)
{
    static const wait_rules_t rules = { WAIT_LOCK, .serve = s_ignore_signal, .on_leave = s_detach_waiter };
    static const wait_for_t wait = { &rules, UINT64_MAX, PARKED_FOREVER, sizeof (waiter_t *) };
    if (!call_can_wait (call, WAIT_LOCK) || parking_is_full (call->storage, WAIT_LOCK)) {
        call_refuse_wait (call);
        return NULL;
    }
    parked_t *parked = call_wait (call, &wait);
    if (!parked)
        call_refuse_no_memory (call);
    return parked;
}

//  A repeated request replaces the earlier one as the receiver of the grant.
static void
s_attach (op_context_t *call, waiter_t *waiter, parked_t *parked)
{
    waiter_t **state = (void *) parked->state;
    *state = waiter;
    parking_remove (call->storage, waiter_attach (&call->partition->locks, waiter, parked), call->moment.now);
    replica_lock_wake (call->storage, call->partition);
}

static void
s_queue (op_context_t *call, lock_t *lock, uint64_t lease, uint64_t wait)
{
    locks_t *locks = &call->partition->locks;
    alarms_check_limit (&call->storage->alarms, lock->waiters, LOCK_WAITERS_MAX,
                        "requests waiting for one lock; spread the work over several locks",
                        call->moment.now);
    if (lock->waiters >= LOCK_WAITERS_MAX || locks->waiters >= LOCKS_WAITERS_MAX) {
        s_busy (call, "too many requests are waiting for locks in this partition");
        return;
    }
    parked_t *parked = s_park (call);
    if (!parked)
        return;
    origin_room_t room;
    lock_change_t change = { .kind = LOCK_WAITS, .left = wait, .lease = lease };
    change.holder = holders_identify (call, &room);
    if (s_change (call, &change))
        s_attach (call, TAILQ_LAST (&lock->queue, waiters), parked);
    else
        call_cancel_wait (call, parked);
}

//  The waiter that an earlier sending of this request has created; NULL: none.
static waiter_t *
s_queued (op_context_t *call)
{
    const lock_t *lock = locks_find (&call->partition->locks, call->request->map, call->request->key);
    if (!lock || !call->has_session || LEFT_OUT (lock_again))
        return NULL;
    lock_request_t request = { .id = call->request_key.id };
    memcpy (request.session, call->request_key.session, SESSION_SIZE);
    return lock_waiter (&call->partition->locks, lock, &request);
}

//  True if the request is already in the queue. It keeps its place, and may shorten its wait, which is how a
//  client cancels it.
static bool
s_again (op_context_t *call)
{
    waiter_t *waiter = s_queued (call);
    if (!waiter)
        return false;
    parked_t *parked = s_park (call);
    if (!parked)
        return true;
    if ((call->options.given & OPT_wait) && call->moment.now + call->options.wait < waiter->ends)
        waiter->ends = call->moment.now + call->options.wait;
    s_attach (call, waiter, parked);
    call->lock_moves = true;
    return true;
}

//  A router reports that the request's client has disconnected.
static void
s_detach (op_context_t *call)
{
    waiter_t *waiter = s_queued (call);
    //  The client may already have moved to another connection. This reply makes it send its request again.
    if (waiter && waiter->parked)
        parking_refuse (call->storage, waiter->parked, ZGRID_TRYAGAIN, NULL, call->moment.now);
    call->has_session = false; // The client may still come back, so this reply is not the recorded result
    call_refuse (call, ZGRID_LOCKED, NULL);
}

void
op_lock (op_context_t *call)
{
    lock_t *lock;
    uint64_t lease, wait;
    if (call->options.given & OPT_detach) {
        s_detach (call);
        return;
    }
    if (!s_lease (call, &lease) || !s_wait (call, &wait) || s_again (call) || !s_find (call, &lock))
        return;
    if (!lock && !call_admit_lock_name (call, call->request->map, call->request->key))
        return;
    bool is_free = !lock || (!lock->token && !lock->waiters);
    if (is_free && !intents_pin (call->storage, call->partition, call->request->map, call->request->key))
        s_grant (call, lease);
    else if (wait == 0) {
        call->storage->stats->lock_refused++;
        call_refuse (call, ZGRID_LOCKED, NULL);
    } else if (is_free) // It has no queue to wait in
        call_again (call, S_PINNED_RETRY_MS);
    else
        s_queue (call, lock, lease, wait);
}

//  Finds the lock, if it is held under the value's token. NULL: replied.
static lock_t *
s_held (op_context_t *call)
{
    uint64_t token;
    lock_t *lock;
    if (!s_token (call, &token) || !s_find (call, &lock))
        return NULL;
    if (lock && lock->token == token)
        return lock;
    call_refuse (call, ZGRID_NOSUCHLOCK, NULL);
    return NULL;
}

void
op_unlock (op_context_t *call)
{
    lock_t *lock = s_held (call);
    if (!lock)
        return;
    lock_change_t change = { .kind = LOCK_FREED, .token = lock->token };
    replica_lock_keep_token (call->storage, call->partition, lock, call->moment.now);
    call->before = call->partition->sequence;
    holding_t holding;
    bool was_revoked = holder_load (lock->holder).is_revoked;
    if (was_revoked)
        holding_describe (&holding, call->storage, call->partition, lock);
    if (!s_change (call, &change))
        return;
    if (was_revoked)
        lapse_log_add (call->storage, &holding, LAPSE_REVOKED, call->moment.now);
    call->lock_moves = true;
    call_answer (call, ZGRID_OK, value_nil (), change.token);
}

void
op_lease (op_context_t *call)
{
    uint64_t lease;
    if (!s_lease (call, &lease))
        return;
    lock_t *lock = s_held (call);
    if (!lock)
        return;
    if (holder_load (lock->holder).is_revoked) {
        call_refuse (call, ZGRID_NOSUCHLOCK, "an administrator has revoked the lock");
        return;
    }
    origin_room_t room;
    lock_change_t change = { .kind = LOCK_LEASED, .token = lock->token, .left = lease };
    change.holder = holders_renew (call, lock, &room);
    if (!s_change (call, &change))
        return;
    meta_t meta = { .given = META_ttl, .ttl = (int64_t) lease };
    call->status = ZGRID_OK;
    wire_reply (call->out, call->request->id, ZGRID_OK, value_nil (), change.token, &meta);
}

//  The holder relies on its lease, so the lock must not pass to anybody else before that has ended.
void
op_revoke (op_context_t *call)
{
    lock_t *lock;
    if (!s_find (call, &lock))
        return;
    if (!lock || !lock->token) {
        call_refuse (call, ZGRID_NOSUCHLOCK, "nobody holds this lock; see `zgrid locks`");
        return;
    }
    lock_change_t change = { .kind = LOCK_LEASED,
                             .token = lock->token,
                             .left = lock->lease.at - call->moment.now,
                             .holder = holder_load (lock->holder) };
    bool was_revoked = change.holder.is_revoked;
    change.holder.is_revoked = true;
    buf_t tree = BUF_INIT;
    wire_add_map (&tree, 3);
    wire_add_text (&tree, "user");
    wire_add_str (&tree, origin_user (change.holder.origin));
    wire_add_text (&tree, "address");
    wire_add_str (&tree, origin_address (change.holder.origin));
    wire_add_named_uint (&tree, "expires_ms", change.left);
    if (tree.failed)
        call_refuse_no_memory (call);
    else if (was_revoked || s_change (call, &change)) {
        call->storage->stats->lock_revoked += !was_revoked;
        call_answer (call, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, 0);
    }
    buf_clear (&tree);
}

void
lock_operation (op_context_t *call, op_fn *handler)
{
    call->lock_moves = call->parked = false;
    handler (call);
    call_finish (call);
    //  Consequences have a log entry of their own
    lock_t *lock = call->lock_moves
                       ? locks_find (&call->partition->locks, call->request->map, call->request->key)
                       : NULL;
    if (lock)
        replica_lock_serve (call->storage, call->partition, lock, call->moment.now);
}

//  ------------------------------------------------------------------------------------------------
//  Fences

static bool
s_is_kept_with (op_context_t *call, uint64_t token)
{
    const lock_t *record = keep_record_find (&call->partition->locks, call->request->map, call->request->key);
    call->saw = call->partition->sequence; // The record, or its removal, may be uncommitted
    return record && record->token == token && kept_find_entry (call->storage, call->partition, record);
}

bool
call_check_holder (op_context_t *call)
{
    uint64_t token;
    lock_t *lock;
    if (!s_token (call, &token) || !s_find (call, &lock))
        return false;
    if ((lock && lock->token == token) || s_is_kept_with (call, token))
        return true;
    call->storage->stats->lock_fenced++;
    return call_refuse (call, ZGRID_FENCED,
                        "the lock or kept entry is no longer held with this token; acquire it again");
}

//  An EXEC has checked its HELD records before it began.
void
op_held (op_context_t *call)
{
    if (call->grouped || call_check_holder (call))
        call_answer (call, ZGRID_OK, value_nil (), 0);
}

//  Reads raise the floor as writes do. Otherwise a former holder could still write between the present
//  holder's read and its write. COPY changes the destination, which op_copy checks.
bool
call_fence (op_context_t *call)
{
    return call->request->op == OP_COPY || call_fence_key (call, call->request->map, call->request->key);
}

bool
call_fence_key (op_context_t *call, bytes_t map, bytes_t key)
{
    partition_t *part = call->partition;
    locks_t *locks = &part->locks;
    uint64_t fence = call->options.fence;
    lock_t *lock = locks_find (locks, map, key);
    uint64_t floor = lock ? lock->fence : 0;
    if (lock && fence == floor) // The entry may come and go between two checks of the floor
        lock->fence_idle = false;
    //  The reply must wait until the state that it depends on is committed
    if (lock && lock->fence_seq > call->saw)
        call->saw = lock->fence_seq;
    bool passed_on = lock && fence < lock->token; // The lock of the same name has a later holder
    if (passed_on && lock->seq > call->saw)
        call->saw = lock->seq;
    bool is_expiring = lock && lock->fence_ends; // The replicas must learn that it is in use again
    if ((fence == floor && !passed_on && !is_expiring) || (fence < floor && LEFT_OUT (lock_fence)))
        return true;
    if (fence < floor || passed_on) {
        call->storage->stats->lock_fenced++;
        return call_refuse (call, ZGRID_FENCED, NULL);
    }
    //  A fence outlives a lock of the same name, so it needs room even if that lock is held.
    if (!floor
        && !s_admit_name (call,
                          map_find_entry (call->storage, part, map, key) ? METADATA_FENCE_OF_ENTRY
                                                                         : METADATA_FENCE_OF_MISSING_KEY,
                          map, key))
        return false;
    //  An own log entry: a fence that was seen stays, even if the write fails
    lock_change_t change = fence_change (part, map, key, fence, call->moment.now);
    if (!replica_lock_log (call->storage, part, &change, call->moment.now))
        return s_busy (call, "the partition's replicas are lagging, or memory is low");
    call->before = call->saw = part->sequence;
    return true;
}
