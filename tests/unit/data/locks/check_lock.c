//  lock: the table of locks against a simple model, as bytes, without memory; parked replies.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/dice.h"
#include "lib/inspect.h"
#include "lib/test.h"
#include "data/locks/lock.h"
#include "base/mem.h"

#define BASE(epoch) ((uint64_t) (epoch) << LOCK_COUNT_BITS)

#define NAMES 12
#define QUEUE 40

//  ------------------------------------------------------------------------------------------------
//  The model: arrays, and no cleverness

typedef struct {
    uint64_t number, lease, ends, id;
} m_waiter_t;

typedef struct {
    uint64_t token, ends, fence;
    m_waiter_t queue[QUEUE];
    unsigned count;
} m_lock_t;

typedef struct {
    m_lock_t locks[NAMES];
    uint64_t grants, seq, now;
    locks_t table;
    hash_secret_t secret;
    dice_t dice;
} m_t;

static void
s_open (m_t *self, uint64_t seed)
{
    *self = (m_t) { .now = 1000 };
    uint8_t bytes[HASH_SEED_SIZE] = { 1 };
    hash_secret (&self->secret, bytes);
    self->table.secret = &self->secret;
    self->dice.seed = seed;
}

static void
s_name (lock_change_t *change, unsigned name)
{
    static char keys[NAMES][16];
    snprintf (keys[name], sizeof keys[name], "k%u", name / 2);
    change->map = bytes_str (name % 2 ? "m" : "");
    change->key = bytes_str (name / 2 ? keys[name] : "");
}

static lock_t *
s_find (m_t *self, unsigned name)
{
    lock_change_t change;
    s_name (&change, name);
    return locks_find (&self->table, change.map, change.key);
}

static void
s_forget (m_lock_t *lock, unsigned at)
{
    memmove (&lock->queue[at], &lock->queue[at + 1], (lock->count - at - 1) * sizeof lock->queue[0]);
    lock->count--;
}

//  One change that fits, or one that does not (and changes nothing).
static bool
s_step (m_t *self)
{
    unsigned name = (unsigned) dice_roll (&self->dice, NAMES);
    m_lock_t *lock = &self->locks[name];
    lock_change_t change = { .kind = (lock_kind_t) dice_roll (&self->dice, LOCK_KINDS),
                             .left = 1 + dice_roll (&self->dice, 500) };
    s_name (&change, name);
    unsigned at = lock->count ? (unsigned) dice_roll (&self->dice, lock->count) : 0;
    uint64_t seq = self->seq + 1;
    bool wrong = dice_roll (&self->dice, 8) == 0;
    switch (change.kind) {
        case LOCK_WAITS:
            if (lock->count == QUEUE)
                return true;
            change.lease = 77;
            change.has_request = true;
            change.request.id = seq;
            break;
        case LOCK_GRANTED:
            if (lock->token)
                return true;
            change.token = locks_token (&self->table, BASE (3), 0);
            ck_assert_uint_eq (change.token, LOCK_CLOCK_BASE + self->grants);
            change.number = lock->count ? lock->queue[at].number : 0;
            break;
        case LOCK_LEFT:
            change.number = wrong || !lock->count ? 999999 : lock->queue[at].number;
            break;
        case LOCK_FENCE:
            change.token = dice_roll (&self->dice, 3) ? dice_roll (&self->dice, 100) : 0;
            break;
        default:
            change.token = wrong ? 12345 : lock->token;
            break;
    }
    if (!locks_apply (&self->table, &change, seq, self->now))
        return false;
    self->seq = seq;
    bool fits = change.token && change.token == lock->token;
    if (change.kind == LOCK_WAITS)
        lock->queue[lock->count++] = (m_waiter_t) { seq, 77, self->now + change.left, seq };
    else if (change.kind == LOCK_GRANTED) {
        if (change.number)
            s_forget (lock, at);
        lock->token = change.token;
        lock->ends = self->now + change.left;
        self->grants++;
    } else if (change.kind == LOCK_LEFT && change.number != 999999)
        s_forget (lock, at);
    else if (change.kind == LOCK_FENCE)
        lock->fence = change.token;
    else if (change.kind == LOCK_FREED && fits)
        lock->token = 0;
    else if (change.kind == LOCK_LEASED && fits)
        lock->ends = self->now + change.left;
    return true;
}

static void
s_compare (m_t *self)
{
    locks_verify (&self->table);
    for (unsigned name = 0; name < NAMES; name++) {
        const m_lock_t *model = &self->locks[name];
        const lock_t *lock = s_find (self, name);
        ck_assert_int_eq (lock != NULL, model->token || model->count || model->fence);
        if (!lock)
            continue;
        ck_assert_uint_eq (lock->token, model->token);
        ck_assert_uint_eq (lock->fence, model->fence);
        ck_assert_uint_eq (lock->waiters, model->count);
        if (lock->token)
            ck_assert_uint_eq (lock->lease.at, model->ends);
        const waiter_t *waiter = TAILQ_FIRST (&lock->queue);
        for (unsigned at = 0; at < model->count; at++, waiter = TAILQ_NEXT (waiter, place)) {
            ck_assert_uint_eq (waiter->number, model->queue[at].number);
            ck_assert_uint_eq (waiter->ends, model->queue[at].ends);
            lock_request_t request = { .id = model->queue[at].id };
            ck_assert_ptr_eq (lock_waiter (&self->table, lock, &request), waiter);
        }
    }
}

TEST_CASE ("table of locks", .timeout = TEST_TIMEOUT);

TEST (the_table_does_what_a_simple_model_does)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        m_t m;
        s_open (&m, seed);
        for (int step = 0; step < 2000; step++) {
            ck_assert (s_step (&m));
            m.now += dice_roll (&m.dice, 3);
            if (step % 16 == 0)
                s_compare (&m);
        }
        locks_clear (&m.table);
        ck_assert_uint_eq (m.table.bytes, 0);
    }
}

//  The steps that finding every item of a table takes.
static unsigned
s_search_steps (const hash_table_t *table)
{
    unsigned steps = 0;
    for (uint32_t bucket = 0; bucket < table->room; bucket++) {
        unsigned depth = 0;
        for (const hash_link_t *link = table->buckets[bucket]; link; link = link->next)
            steps += ++depth;
    }
    return steps;
}

TEST (a_waiter_is_found_without_searching_the_queue)
{
    m_t m;
    s_open (&m, 1);
    lock_change_t change = { .kind = LOCK_WAITS, .left = 100, .has_request = true };
    s_name (&change, 0);
    for (uint64_t number = 1; number <= LOCK_WAITERS_MAX; number++) {
        change.request = (lock_request_t) { .session = { (uint8_t) (number % 64) }, .id = number / 64 };
        ck_assert (locks_apply (&m.table, &change, number, m.now));
    }
    ck_assert_uint_le (s_search_steps (&m.table.by_request), 2 * LOCK_WAITERS_MAX);
    ck_assert_uint_le (s_search_steps (&m.table.by_number), 2 * LOCK_WAITERS_MAX);

    //  With the queue cut after its first waiter, a search could not reach the others.
    lock_t *lock = s_find (&m, 0);
    waiter_t *first = TAILQ_FIRST (&lock->queue), *second = TAILQ_NEXT (first, place);
    TAILQ_NEXT (first, place) = NULL;
    change.kind = LOCK_LEFT;
    for (change.number = LOCK_WAITERS_MAX; change.number > 2; change.number--) {
        lock_request_t request = { .session = { (uint8_t) (change.number % 64) }, .id = change.number / 64 };
        const waiter_t *waiter = lock_waiter (&m.table, lock, &request);
        ck_assert (waiter && waiter->number == change.number);
        ck_assert (locks_apply (&m.table, &change, LOCK_WAITERS_MAX + 1, m.now));
        ck_assert_ptr_null (lock_waiter (&m.table, lock, &request));
    }
    TAILQ_NEXT (first, place) = second;
    ck_assert_uint_eq (lock->waiters, 2);
    locks_clear (&m.table);
}

TEST (without_memory_a_change_is_not_made)
{
    for (uint64_t fail = 1; fail <= 3; fail++) {
        m_t m;
        s_open (&m, fail);
        unsigned failures = 0;
        for (int step = 0; step < 2000; step++) {
            mem_fail_at (dice_roll (&m.dice, 2) ? fail : 0);
            failures += !s_step (&m);
            mem_fail_at (0);
            s_compare (&m);
        }
        ck_assert_uint_gt (failures, 0);
        locks_clear (&m.table);
    }
}

TEST (deadlines_come_in_their_order)
{
    m_t m;
    s_open (&m, 4);
    for (int step = 0; step < 3000; step++)
        s_step (&m);
    uint64_t last = 0;
    unsigned count = 0;
    for (heap_timer_t *timer; (timer = locks_due (&m.table, UINT64_MAX - 1)); count++) {
        ck_assert_uint_ge (timer->at, last);
        ck_assert_uint_eq (timer->at, locks_next (&m.table));
        last = timer->at;
        ck_assert_ptr_null (locks_due (&m.table, last - 1));
        locks_postpone (&m.table, timer, UINT64_MAX);
    }
    ck_assert_uint_gt (count, NAMES);
    ck_assert_uint_eq (locks_next (&m.table), UINT64_MAX);
    locks_clear (&m.table);
}

TEST (another_copy_is_told_everything)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        m_t m, copy;
        s_open (&m, seed);
        for (int step = 0; step < 300; step++)
            s_step (&m);
        buf_t out = BUF_INIT;
        locks_encode (&m.table, m.seq, LOCKS_FOR_REPLICA, m.now, &out);
        copy = m;
        copy.table = (locks_t) { .secret = &copy.secret };
        copy.now += 5000;
        for (unsigned name = 0; name < NAMES; name++) { // What is left is counted from when it is heard
            m_lock_t *lock = &copy.locks[name];
            lock->ends = (lock->ends > m.now ? lock->ends - m.now : 0) + copy.now;
            for (unsigned at = 0; at < lock->count; at++) {
                uint64_t ends = lock->queue[at].ends;
                lock->queue[at].ends = (ends > m.now ? ends - m.now : 0) + copy.now;
            }
        }
        ck_assert_int_eq (locks_decode (&copy.table, buf_bytes (&out), copy.now), LOCKS_DECODED);
        s_compare (&copy);
        ck_assert_uint_eq (locks_digest (&m.table), locks_digest (&copy.table));
        //  Entries that the snapshot has seen are passed over, later ones are not
        lock_change_t change = { .kind = LOCK_FENCE, .token = 4711 };
        s_name (&change, 3);
        locks_apply (&copy.table, &change, m.seq, copy.now);
        ck_assert_uint_eq (locks_digest (&m.table), locks_digest (&copy.table));
        locks_apply (&copy.table, &change, m.seq + 1, copy.now);
        ck_assert_uint_ne (locks_digest (&m.table), locks_digest (&copy.table));
        //  Cut short, or with a byte too many, it is none; without memory it is not taken
        for (size_t size = 0; size < out.size; size++)
            ck_assert_int_eq (locks_decode (&copy.table, bytes_of (out.data, size), 1), LOCKS_MALFORMED);
        buf_add (&out, "", 1);
        ck_assert_int_eq (locks_decode (&copy.table, buf_bytes (&out), 1), LOCKS_MALFORMED);
        out.size--;
        mem_fail_at (3);
        ck_assert_int_eq (locks_decode (&copy.table, buf_bytes (&out), 1), LOCKS_NO_MEMORY);
        mem_fail_at (0);
        ck_assert_uint_eq (copy.table.names.count, 0);
        locks_clear (&m.table);
        locks_clear (&copy.table);
        buf_clear (&out);
    }
}

TEST (no_bytes_break_it)
{
    m_t m;
    s_open (&m, 9);
    for (int step = 0; step < 200; step++)
        s_step (&m);
    buf_t out = BUF_INIT;
    locks_encode (&m.table, 1, LOCKS_FOR_REPLICA, m.now, &out);
    for (int times = 0; times < 20000; times++) {
        size_t at = dice_roll (&m.dice, out.size);
        uint8_t byte = out.data[at];
        out.data[at] = (uint8_t) dice_roll (&m.dice, 256);
        locks_decode (&m.table, buf_bytes (&out), 1);
        locks_verify (&m.table);
        out.data[at] = byte;
    }
    locks_clear (&m.table);
    buf_clear (&out);
}

TEST (tokens_are_used_up_at_their_end)
{
    locks_t table = { .last = 7 };
    ck_assert_uint_eq (locks_token (&table, BASE (2), UINT64_MAX), UINT64_C (2) << LOCK_COUNT_BITS | 8);
    ck_assert_uint_eq (locks_token (&table, BASE (LOCK_EPOCH_MAX), 0) >> 63, 0);
    ck_assert_uint_ne (locks_token (&table, BASE (LOCK_EPOCH_MAX), 0), 0);
    ck_assert_uint_eq (locks_token (&table, BASE (LOCK_EPOCH_MAX + 1), 0), 0);
    table.last = INT64_MAX - 1;
    ck_assert_uint_ne (locks_token (&table, BASE (1), 0), 0);
    table.last++;
    ck_assert_uint_eq (locks_token (&table, BASE (1), 0), 0);
}

TEST (tokens_follow_the_clock_and_never_go_back)
{
    const uint64_t wall = UINT64_C (1800000000000), first = LOCK_CLOCK_BASE + wall * 1000;
    locks_t table = { .last = 0 };
    ck_assert_uint_eq (locks_token (&table, BASE (1), wall), first);
    ck_assert_uint_lt (first, UINT64_C (1) << 53);
    table.last = first;
    ck_assert_uint_eq (locks_token (&table, BASE (1), wall), first + 1);
    ck_assert_uint_eq (locks_token (&table, BASE (2), wall - 86400000), first + 1);
    ck_assert_uint_eq (locks_token (&table, BASE (2), wall + 1), first + 1000);
    ck_assert_uint_eq (locks_token (&table, BASE (2), UINT64_MAX), first + 1);
    table.last = 7; // Only a count, from an epoch whose tokens are ahead of the clock
    ck_assert_uint_eq (locks_token (&table, BASE (9000), wall), UINT64_C (9000) << LOCK_COUNT_BITS | 8);
    table.last = INT64_MAX;
    ck_assert_uint_eq (locks_token (&table, BASE (1), wall), 0);
}

TEST_LOOP (a_last_token_without_the_clock_is_encoded_as_its_count, 0, 4)
{
    locks_t table = { .last = (_i % 2 ? LOCK_CLOCK_BASE : BASE (3)) + 5 }, copy = { .last = 0 };
    buf_t out = BUF_INIT;
    locks_encode (&table, 1, _i / 2 ? LOCKS_FOR_BACKUP : LOCKS_FOR_REPLICA, 0, &out);
    ck_assert_int_eq (locks_decode (&copy, buf_bytes (&out), 0), LOCKS_DECODED);
    ck_assert_uint_eq (copy.last, _i % 2 ? table.last : 5);
    ck_assert_uint_eq (locks_digest (&copy), locks_digest (&table));
    locks_clear (&copy);
    buf_clear (&out);
}

TEST (a_backup_has_no_holders_clock_or_allowance)
{
    buf_t backup[2] = { BUF_INIT, BUF_INIT }, replica[2] = { BUF_INIT, BUF_INIT };
    for (int has_extras = 0; has_extras < 2; has_extras++) {
        m_t m;
        s_open (&m, 1);
        lock_change_t grant = { .kind = LOCK_GRANTED, .token = LOCK_CLOCK_BASE, .left = 100 };
        lock_change_t fence = { .kind = LOCK_FENCE, .token = 5 };
        s_name (&grant, 3);
        s_name (&fence, 3);
        if (has_extras) {
            grant.holder = (holder_t) { .origin = bytes_str ("ann ::1"), .acquired = 1 };
            fence.timed = fence.over = true;
            fence.lease = 4096;
        }
        ck_assert (locks_apply (&m.table, &grant, 1, m.now) && locks_apply (&m.table, &fence, 2, m.now));
        locks_encode (&m.table, 2, LOCKS_FOR_BACKUP, m.now, &backup[has_extras]);
        locks_encode (&m.table, 2, LOCKS_FOR_REPLICA, m.now, &replica[has_extras]);
        locks_clear (&m.table);
    }
    ck_assert (bytes_equal (buf_bytes (&backup[0]), buf_bytes (&replica[0])));
    ck_assert (bytes_equal (buf_bytes (&backup[1]), buf_bytes (&backup[0])));
    ck_assert_uint_gt (replica[1].size, replica[0].size);
    for (int at = 0; at < 2; at++) {
        buf_clear (&backup[at]);
        buf_clear (&replica[at]);
    }
}

TEST (a_change_is_what_it_was_after_the_log)
{
    uint8_t value[LOCK_VALUE_MAX];
    lock_change_t change = { .token = 5, .number = 6, .lease = 7, .over = true, .has_request = true };
    memset (change.request.session, 9, LOCK_SESSION_SIZE);
    change.request.id = 8;
    lock_change_t other = { .kind = LOCK_LEFT };
    size_t size = lock_change_encode (&change, value);
    ck_assert (lock_change_decode (bytes_of (value, size), &other));
    ck_assert_uint_eq (other.token, 5);
    ck_assert_uint_eq (other.number, 6);
    ck_assert_uint_eq (other.lease, 7);
    ck_assert (other.over && other.has_request);
    ck_assert_int_eq (memcmp (&other.request, &change.request, sizeof other.request), 0);
    for (size_t less = 0; less < size; less++)
        ck_assert_int_eq (lock_change_decode (bytes_of (value, less), &other), less == 32);
    change.has_request = false;
    size = lock_change_encode (&change, value);
    ck_assert (lock_change_decode (bytes_of (value, size), &other));
    ck_assert (!other.has_request);
}
