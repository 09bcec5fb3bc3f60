//  lock: see lock.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lock_impl.h"

#include <assert.h>

#include "base/mem.h"
#include "base/fault_rules.h"
#include "lock_reader.h"

//  A clock beyond the year 2112 is wrong. It is ignored, because tokens could never come back from there.
#define S_WALL_MAX (LOCK_CLOCK_BASE / 1000)
#define S_NAMES_MAX (1U << 29) // Keeps the number of timers within 32 bits. That many take over 80 GB
//  Inherited fences have no stored expiry time, so each restart prolongs them. That can double their number.
#define S_ALLOWANCE_FACTOR 2
#define S_INHERITED_MAX (36U << 20) // Tables that did not count toward memory.limit had this limit instead
#define S_FREED_AT_ONCE 1024        // Larger tables are freed in steps
#define S_BUCKETS_KEPT 64           // Larger tables of waiters are freed with their last waiter

//  ------------------------------------------------------------------------------------------------
//  Hash table

static uint64_t
s_hash (const locks_t *self, bytes_t map, bytes_t key)
{
    return hash_key (self->secret, key) * 31 + hash_key (self->secret, map);
}

static uint64_t
s_hash_of (const linear_link_t *link)
{
    return ((const lock_t *) link)->hash;
}

static lock_t *
s_search (const locks_t *self, uint64_t hash, bytes_t map, bytes_t key)
{
    for (linear_link_t *link = linear_table_find (&self->names, hash); link; link = link->next) {
        lock_t *lock = (lock_t *) link;
        if (lock->hash == hash && bytes_equal (lock_map (lock), map) && bytes_equal (lock_key (lock), key))
            return lock;
    }
    return NULL;
}

lock_t *
locks_find (const locks_t *self, bytes_t map, bytes_t key)
{
    return self->names.count ? s_search (self, s_hash (self, map, key), map, key) : NULL;
}

//  Reserves space for one more lock or waiter. False: out of memory.
static bool
s_reserve (locks_t *self, uint32_t locks, uint32_t waiters)
{
    return (locks == 0 || (self->names.count < S_NAMES_MAX && linear_table_reserve (&self->names, s_hash_of)))
           && timer_heap_reserve (&self->timers, 2 * (self->names.count + locks) + self->waiters + waiters);
}

static size_t
s_size (const lock_t *lock)
{
    return lock_bytes (lock_map (lock), lock_key (lock));
}

lock_t *
lock_make (locks_t *self, bytes_t map, bytes_t key)
{
    uint64_t hash = s_hash (self, map, key);
    lock_t *lock = s_search (self, hash, map, key);
    if (lock)
        return lock;
    if (!s_reserve (self, 1, 0))
        return NULL;
    lock = mem_alloc (sizeof (lock_t) + map.size + key.size);
    if (!lock)
        return NULL;
    *lock = (lock_t) { .lease = { .kind = LOCK_TIMER_LEASE },
                       .floor = { .kind = LOCK_TIMER_FLOOR },
                       .hash = hash,
                       .generation = self->generation,
                       .map_size = (uint8_t) map.size,
                       .key_size = (uint32_t) key.size };
    TAILQ_INIT (&lock->queue);
    if (map.size)
        memcpy (lock->name, map.data, map.size);
    if (key.size)
        memcpy (lock->name + map.size, key.data, key.size);
    linear_table_add (&self->names, &lock->link);
    self->bytes += s_size (lock);
    return lock;
}

static void
s_clear_holder (locks_t *self, stored_holder_t **stored_p)
{
    self->bytes -= holder_bytes (*stored_p);
    mem_free (*stored_p);
    *stored_p = NULL;
}

bool
locks_set_holder (locks_t *self, stored_holder_t **stored_p, const holder_t *holder)
{
    stored_holder_t *stored = *stored_p;
    if (stored && holder_is_known (holder) && bytes_equal (holder_load (stored).origin, holder->origin)) {
        //  A renewal allocates nothing, so it succeeds even if memory has run out.
        stored->acquired = holder->acquired;
        stored->renewed = holder->renewed;
        stored->is_revoked = holder->is_revoked;
        stored->has_lapsed = false;
        return true;
    }
    if (!holder_store (holder, &stored))
        return false;
    s_clear_holder (self, stored_p);
    self->bytes += holder_bytes (stored);
    *stored_p = stored;
    return true;
}

//  Frees a lock if it is neither held nor waited for, and has no floor.
static void
lock_drop (locks_t *self, lock_t *lock)
{
    if (lock->token || !TAILQ_EMPTY (&lock->queue) || lock->fence)
        return;
    linear_table_remove (&self->names, &lock->link);
    timer_heap_unset (&self->timers, &lock->lease);
    timer_heap_unset (&self->timers, &lock->floor);
    self->bytes -= s_size (lock);
    self->reserved -= lock->reserved;
    s_clear_holder (self, &lock->holder);
    mem_free (lock);
    timer_heap_trim (&self->timers, 2 * self->names.count + self->waiters);
}

typedef struct {
    lock_visit_fn *visit;
    void *arg;
} s_visitor_t;

static void
s_visit (void *arg, linear_link_t *link)
{
    const s_visitor_t *visitor = arg;
    visitor->visit (visitor->arg, (lock_t *) link);
}

void
locks_visit_range (const locks_t *self, uint64_t from, uint64_t to, lock_visit_fn *visit, void *arg)
{
    s_visitor_t visitor = { visit, arg };
    while (from < to)
        from = linear_table_visit (&self->names, from, to, s_visit, &visitor);
}

void
locks_visit (const locks_t *self, lock_visit_fn *visit, void *arg)
{
    locks_visit_range (self, 0, LINEAR_TABLE_END, visit, arg);
}

void
locks_visit_contended (const locks_t *self, lock_visit_fn *visit, void *arg)
{
    const waiter_t *waiter;
    LIST_FOREACH (waiter, &self->all_waiters, in_table)
        if (waiter == TAILQ_FIRST (&waiter->lock->queue))
            visit (arg, waiter->lock);
}

static void
s_free (lock_t *lock)
{
    for (waiter_t *waiter = TAILQ_FIRST (&lock->queue), *next; waiter; waiter = next) {
        next = TAILQ_NEXT (waiter, place);
        mem_free (waiter->holder);
        mem_free (waiter);
    }
    mem_free (lock->holder);
    mem_free (lock);
}

static void
s_free_waiter_tables (locks_t *self)
{
    hash_table_clear (&self->by_number, NULL);
    hash_table_clear (&self->by_request, NULL);
}

//  Returns true once everything is freed.
static bool
s_free_contents (locks_t *self, uint32_t *steps)
{
    for (; self->names.used && *steps; lazy_spend (steps, 2))
        for (linear_link_t *link = self->names.buckets[--self->names.used], *next; link; link = next) {
            next = link->next;
            s_free ((lock_t *) link);
        }
    if (self->names.used)
        return false;
    linear_table_clear (&self->names);
    s_free_waiter_tables (self);
    mem_free (self->timers.timers);
    mem_free (self->lapses.timers);
    return true;
}

static bool
s_free_some (lazy_t *item, uint32_t *steps)
{
    if (!s_free_contents ((locks_t *) item, steps))
        return false;
    mem_free (item);
    return true;
}

void
locks_free_retired (locks_t *self)
{
    if (self->lazy)
        lazy_add (self->lazy, &self->garbage, s_free_some);
    else
        s_free_some (&self->garbage, &(uint32_t) { UINT32_MAX });
}

void
locks_clear (locks_t *self)
{
    locks_t *retired = !self->readers && self->names.count > S_FREED_AT_ONCE ? mem_alloc (sizeof *self)
                                                                             : NULL;
    if (retired) {
        *retired = *self;
        locks_free_retired (retired);
    } else if (self->readers)
        self->readers->take_over (self);
    else
        s_free_contents (self, &(uint32_t) { UINT32_MAX });
    *self = (locks_t) { .secret = self->secret, .lazy = self->lazy };
}

lock_t *
lock_timer_lock (heap_timer_t *timer)
{
    size_t offset = timer->kind == LOCK_TIMER_FLOOR ? offsetof (lock_t, floor) : offsetof (lock_t, lease);
    return (lock_t *) (void *) ((uint8_t *) timer - offset);
}

uint64_t
locks_next (const locks_t *self)
{
    return self->timers.count ? self->timers.timers[0]->at : UINT64_MAX;
}

heap_timer_t *
locks_due (const locks_t *self, uint64_t now)
{
    return locks_next (self) <= now ? self->timers.timers[0] : NULL;
}

void
locks_postpone (locks_t *self, heap_timer_t *timer, uint64_t at)
{
    if (at == UINT64_MAX)
        timer_heap_unset (&self->timers, timer);
    else
        timer_heap_set (&self->timers, timer, at);
}

//  ------------------------------------------------------------------------------------------------
//  Queues

static uint64_t
s_number_hash (const lock_t *lock, uint64_t number)
{
    return hash_mix (lock->hash + number);
}

static uint64_t
s_request_hash (const locks_t *self, const lock_t *lock, const lock_request_t *request)
{
    uint64_t session = hash_key (self->secret, bytes_of (request->session, LOCK_SESSION_SIZE));
    return hash_mix ((session ^ lock->hash) + request->id);
}

waiter_t *
lock_add_waiter (locks_t *self, lock_t *lock, uint64_t number, const lock_request_t *request)
{
    if (!s_reserve (self, 0, 1) || !hash_table_reserve (&self->by_number)
        || !hash_table_reserve (&self->by_request))
        return NULL;
    waiter_t *waiter = mem_alloc_zero (1, sizeof (waiter_t));
    if (!waiter)
        return NULL;
    waiter->timer.kind = LOCK_TIMER_WAITER;
    waiter->lock = lock;
    waiter->number = number;
    waiter->by_number.hash = s_number_hash (lock, number);
    hash_table_add (&self->by_number, &waiter->by_number);
    if (request) {
        waiter->has_request = true;
        waiter->request = *request;
        waiter->by_request.hash = s_request_hash (self, lock, request);
        hash_table_add (&self->by_request, &waiter->by_request);
    }
    TAILQ_INSERT_TAIL (&lock->queue, waiter, place);
    LIST_INSERT_HEAD (&self->all_waiters, waiter, in_table);
    lock->waiters++;
    self->waiters++;
    self->bytes += sizeof (waiter_t);
    return waiter;
}

static void
s_remove_waiter (locks_t *self, waiter_t *waiter)
{
    lock_t *lock = waiter->lock;
    assert (!waiter->parked);
    TAILQ_REMOVE (&lock->queue, waiter, place);
    LIST_REMOVE (waiter, in_table);
    hash_table_remove (&self->by_number, &waiter->by_number);
    if (waiter->has_request)
        hash_table_remove (&self->by_request, &waiter->by_request);
    timer_heap_unset (&self->timers, &waiter->timer);
    lock->waiters--;
    self->waiters--;
    self->bytes -= sizeof (waiter_t);
    s_clear_holder (self, &waiter->holder);
    mem_free (waiter);
    if (self->waiters == 0 && self->by_number.room > S_BUCKETS_KEPT)
        s_free_waiter_tables (self);
}

static waiter_t *
s_numbered (const locks_t *self, const lock_t *lock, uint64_t number)
{
    hash_link_t *link = hash_table_find (&self->by_number, s_number_hash (lock, number));
    for (; link; link = hash_table_next (link)) {
        waiter_t *waiter = (waiter_t *) (void *) ((uint8_t *) link - offsetof (waiter_t, by_number));
        if (waiter->lock == lock && waiter->number == number)
            return waiter;
    }
    return NULL;
}

waiter_t *
lock_waiter (const locks_t *self, const lock_t *lock, const lock_request_t *request)
{
    hash_link_t *link = lock->waiters
                            ? hash_table_find (&self->by_request, s_request_hash (self, lock, request))
                            : NULL;
    for (; link; link = hash_table_next (link)) {
        waiter_t *waiter = (waiter_t *) (void *) ((uint8_t *) link - offsetof (waiter_t, by_request));
        if (waiter->lock == lock && waiter->request.id == request->id
            && memcmp (waiter->request.session, request->session, LOCK_SESSION_SIZE) == 0)
            return waiter;
    }
    return NULL;
}

void *
waiter_attach (locks_t *self, waiter_t *waiter, void *parked)
{
    void *before = waiter->parked;
    waiter->attached = true;
    waiter->parked = parked;
    timer_heap_set (&self->timers, &waiter->timer, waiter->ends);
    return before;
}

void *
waiter_detach (locks_t *self, waiter_t *waiter, uint64_t until)
{
    void *parked = waiter->parked;
    waiter->attached = false;
    waiter->parked = NULL;
    if (!waiter->has_request) // Without a session the request cannot be recognized again
        until = 0;
    timer_heap_set (&self->timers, &waiter->timer, until < waiter->ends ? until : waiter->ends);
    return parked;
}

typedef struct {
    locks_t *locks;
    uint64_t until;
} s_take_over_t;

static void
s_take_over (void *arg, lock_t *lock)
{
    s_take_over_t *over = arg;
    if (lock->token && LEFT_OUT (lock_left))
        timer_heap_set (&over->locks->timers, &lock->lease, 0);
    waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place) {
        uint64_t until = waiter->has_request ? over->until : 0;
        waiter->attached = false;
        timer_heap_set (&over->locks->timers, &waiter->timer, until < waiter->ends ? until : waiter->ends);
    }
}

void
locks_take_over (locks_t *self, uint64_t until)
{
    s_take_over_t over = { self, until };
    (LEFT_OUT (lock_left) ? locks_visit : locks_visit_contended) (self, s_take_over, &over);
}

//  ------------------------------------------------------------------------------------------------
//  Changes

static uint64_t
s_larger (uint64_t first, uint64_t second)
{
    return first > second ? first : second;
}

uint64_t
locks_token (const locks_t *self, uint64_t base, uint64_t wall)
{
    if (LEFT_OUT (lock_token))
        return self->held + 1;
    if (base > INT64_MAX)
        return 0;
    uint64_t count = self->last & LOCK_COUNT_MAX;
    //  If only a count is known, its token may have been granted in this epoch
    uint64_t last = s_larger (self->last, self->last == count ? base + count : base);
    uint64_t clock = wall < S_WALL_MAX ? LOCK_CLOCK_BASE + wall * 1000 : 0;
    return last < INT64_MAX ? s_larger (last + 1, clock) : 0;
}

//  For a free lock with waiters: due immediately, so that it is granted at once.
static void
s_set_lease (locks_t *self, lock_t *lock, uint64_t now)
{
    if (lock->token == 0 && lock->waiters)
        timer_heap_set (&self->timers, &lock->lease, now);
    else if (lock->token == 0)
        timer_heap_unset (&self->timers, &lock->lease);
}

static bool
s_wait (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    lock_t *lock = lock_make (self, change->map, change->key);
    if (!lock)
        return false;
    if (lock->waiters && TAILQ_LAST (&lock->queue, waiters)->number >= seq) // Already applied
        return true;
    waiter_t *waiter = lock_add_waiter (self, lock, seq, change->has_request ? &change->request : NULL);
    if (!waiter || !locks_set_holder (self, &waiter->holder, &change->holder)) {
        if (waiter)
            s_remove_waiter (self, waiter);
        lock_drop (self, lock);
        return false;
    }
    waiter->lease = change->lease;
    waiter->ends = now + change->left;
    timer_heap_set (&self->timers, &waiter->timer, waiter->ends);
    s_set_lease (self, lock, now);
    return true;
}

//  Finds or creates the lock, and gives it the change's holder. Returns NULL if out of memory.
static lock_t *
s_make_with_holder (locks_t *self, const lock_change_t *change)
{
    lock_t *lock = lock_make (self, change->map, change->key);
    if (!lock || locks_set_holder (self, &lock->holder, &change->holder))
        return lock;
    lock_drop (self, lock);
    return NULL;
}

static bool
s_grant (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    lock_t *lock = s_make_with_holder (self, change);
    if (!lock)
        return false;
    waiter_t *waiter = change->number ? s_numbered (self, lock, change->number) : NULL;
    if (waiter)
        s_remove_waiter (self, waiter);
    self->held += lock->token == 0;
    lock->token = change->token;
    lock->seq = seq;
    self->last = change->token;
    timer_heap_set (&self->timers, &lock->lease, now + change->left);
    return true;
}

static void
s_free_lock (locks_t *self, lock_t *lock, uint64_t seq, uint64_t now)
{
    lock->token = 0;
    lock->seq = self->released = seq;
    self->held--;
    s_clear_holder (self, &lock->holder);
    s_set_lease (self, lock, now);
    lock_drop (self, lock);
}

static void
s_leave (locks_t *self, lock_t *lock, const lock_change_t *change, uint64_t now)
{
    waiter_t *waiter = s_numbered (self, lock, change->number);
    if (!waiter)
        return;
    s_remove_waiter (self, waiter);
    s_set_lease (self, lock, now);
    lock_drop (self, lock);
}

bool
locks_inherit (locks_t *self, uint64_t bytes)
{
    uint64_t before = self->allowance;
    self->allowance = s_larger (before, S_ALLOWANCE_FACTOR * sooner (bytes, S_INHERITED_MAX));
    return self->allowance > before;
}

void
locks_set_clock (locks_t *self, locks_clock_t clock, uint64_t allowance)
{
    if (clock.seq >= self->clock.seq) // A learner applies new fences before its snapshot
        self->clock = clock;
    if (allowance >= self->allowance) {
        self->allowance = allowance;
        self->must_log_allowance = false;
    }
}

//  The first check comes soon, because the change may be an old one from a disk or a snapshot.
void
lock_set_fence (locks_t *self, lock_t *lock, uint64_t fence, uint64_t ends, uint64_t seq, uint64_t now)
{
    self->expiring += (ends != 0) - (lock->fence_ends != 0);
    self->floors += (fence != 0) - (lock->fence != 0);
    self->fence_bytes += fence ? s_size (lock) : 0;
    self->fence_bytes -= lock->fence ? s_size (lock) : 0;
    lock->fence = fence;
    lock->fence_seq = seq;
    lock->fence_ends = ends;
    lock->fence_idle = ends != 0;
    locks_postpone (self, &lock->floor, fence ? now + LOCK_FLOOR_STEP : UINT64_MAX);
}

static bool
s_fence (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    if (change->token) {
        lock_t *lock = lock_make (self, change->map, change->key);
        if (!lock)
            return false;
        uint64_t ends = change->timed && change->over ? change->number + LOCK_FLOOR : 0;
        lock_set_fence (self, lock, change->token, ends, seq, now);
    }
    if (change->timed)
        locks_set_clock (self, (locks_clock_t) { change->number, seq, now }, change->lease);
    else
        locks_inherit (self, self->bytes);
    return true;
}

static bool
s_remove_fence (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    lock_t *lock = locks_find (self, change->map, change->key);
    if (lock && lock->fence_seq < seq) {
        lock_set_fence (self, lock, 0, 0, seq, now);
        lock_drop (self, lock);
    }
    return true;
}

bool
lock_store_keep_record (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    lock_t *record = timer_heap_reserve (&self->lapses, self->lapses.count + 1)
                         ? s_make_with_holder (self, change)
                         : NULL;
    if (!record)
        return false;
    record->token = change->token;
    record->seq = seq;
    record->ttl = (uint32_t) change->lease;
    record->instance = change->number;
    record->had_grace = false;
    timer_heap_set (&self->lapses, &record->lease, now + change->lease);
    return true;
}

static bool
s_change_keep_record (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    if (change->kind == LOCK_GRANTED) {
        if (!lock_store_keep_record (self, change, seq, now))
            return false;
        //  An owner that restores its entry keeps its old token, which must not lower the next one.
        self->last = change->token > self->last ? change->token : self->last;
        return true;
    }
    lock_t *record = locks_find (self, change->map, change->key);
    if (!record || change->kind != LOCK_FREED || record->token != change->token)
        return true;
    timer_heap_unset (&self->lapses, &record->lease);
    timer_heap_trim (&self->lapses, self->lapses.count);
    record->token = 0;
    self->released = seq; // Otherwise a former replica that still has the record would seem to have diverged
    lock_drop (self, record);
    return true;
}

bool
locks_apply (locks_t *self, const lock_change_t *change, uint64_t seq, uint64_t now)
{
    //  A learner stores fences before its snapshot arrives, so the snapshot cannot stand in for a removal.
    bool removes_fence = change->kind == LOCK_FENCE && change->token == 0 && !change->timed;
    if (seq <= self->snapshot && !removes_fence)
        return true;
    lock_t *changing = self->readers ? locks_find (self, change->map, change->key) : NULL;
    if (changing && !self->readers->preserve (self, changing))
        return false;
    if (keep_record_is_name (change->map))
        return s_change_keep_record (self, change, seq, now);
    switch (change->kind) {
        case LOCK_WAITS:
            return s_wait (self, change, seq, now);
        case LOCK_GRANTED:
            return s_grant (self, change, seq, now);
        case LOCK_FENCE:
            return removes_fence ? s_remove_fence (self, change, seq, now) : s_fence (self, change, seq, now);
        default:
            break;
    }
    lock_t *lock = locks_find (self, change->map, change->key);
    if (!lock)
        return true;
    if (change->kind == LOCK_LEFT)
        s_leave (self, lock, change, now);
    else if (change->token == 0 || lock->token != change->token)
        return true;
    else if (change->kind == LOCK_FREED)
        s_free_lock (self, lock, seq, now);
    else if (!locks_set_holder (self, &lock->holder, &change->holder))
        return false;
    else {
        lock->seq = seq;
        timer_heap_set (&self->timers, &lock->lease, now + change->left);
    }
    return true;
}
