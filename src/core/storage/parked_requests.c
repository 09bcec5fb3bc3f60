//  parked_requests: see parked_requests.h.
//  SPDX-License-Identifier: MPL-2.0
#include "parked_requests.h"

#include "log/replica_lock.h"
#include "state/map.h"
#include "stats/stats.h"

typedef struct {
    storage_t *storage;
    permission_fn *may;
    void *arg;
    uint64_t now;
    partition_t *part; // Whose locks are being checked
} s_check_t;

//  Returns true if the request has lost its permission and was answered.
static bool
s_deny (const s_check_t *self, const lock_waiter_t *envelope, op_t op, bytes_t map)
{
    const storage_port_t *port = &self->storage->cluster.port;
    bytes_t before[LOCK_WAITERS_FRAMES_MAX];
    size_t count = lock_waiters_before (envelope, before);
    denial_t denial;
    if (count == 0 || self->may (self->arg, before[0], op_info (op)->rights, map, &denial))
        return false;
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_reply_error (&body, lock_waiters_id (envelope), denial.status, denial.text);
    bytes_t frame = buf_bytes (&body);
    if (body.failed)
        self->storage->stats->dropped++;
    else
        port->release (port->arg, lock_waiters_tag (envelope), before, count, &frame, 1, 1);
    buf_clear (&body);
    return true;
}

//  A detached waiter is never granted the lock, and its timer takes it out of the replicated queue.
static void
s_check_lock (void *arg, lock_t *lock)
{
    const s_check_t *self = arg;
    waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place) {
        if (!waiter->parked || !s_deny (self, waiter->parked, OP_LOCK, lock_map (lock)))
            continue;
        lock_waiter_t *envelope = waiter_detach (&self->part->locks, waiter, self->now);
        lock_waiters_destroy (&self->storage->cluster.parked, &envelope);
    }
}

//  Waking every poll is harmless, because one without changes is answered early and then sent again.
static void
s_check_polls (const s_check_t *self)
{
    parked_polls_t *polls = &self->storage->polls;
    for (parked_poll_t *poll; (poll = parked_polls_first (polls));)
        parked_polls_wake (polls, poll);
    for (parked_poll_t *poll = TAILQ_FIRST (&polls->due), *next; poll; poll = next) {
        next = TAILQ_NEXT (poll, link);
        if (s_deny (self, poll->envelope, OP_POLL, poll->map))
            parked_polls_remove (polls, poll);
    }
}

static bool
s_deny_wait (void *arg, const lock_waiter_t *envelope, bytes_t map)
{
    return s_deny (arg, envelope, OP_WAIT, map);
}

void
parked_requests_check (storage_t *storage, permission_fn *may, void *arg, uint64_t now)
{
    s_check_t check = { storage, may, arg, now, NULL };
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        check.part = &storage->partitions[local];
        if (!check.part->locks.waiters)
            continue;
        locks_visit_contended (&check.part->locks, s_check_lock, &check);
        replica_lock_wake (storage, check.part);
    }
    s_check_polls (&check);
    key_waiters_drop (storage, s_deny_wait, &check);
}
