//  lock_reader: a table that is read and decoded in pieces, while it changes, arrives as it was.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/inspect.h"
#include "lib/test.h"
#include "data/locks/lock_reader.h"

#define NAMES 2000

static hash_secret_t s_secret;
static locks_t s_table;
static lazy_queue_t s_lazy;
static uint64_t s_seq;

typedef struct {
    lock_reader_t reader;
    locks_decoder_t decoder;
    locks_t copy;
    uint64_t digest;
} transfer_t;

static bool
s_apply (locks_t *table, lock_kind_t kind, uint64_t name, uint64_t token, uint64_t seq)
{
    lock_change_t change = {
        .kind = kind, .map = bytes_str ("m"), .key = bytes_of (&name, sizeof name), .token = token, .left = 9
    };
    return locks_apply (table, &change, seq, 1);
}

static void
s_change_some (unsigned count)
{
    static const lock_kind_t kinds[] = { LOCK_FENCE, LOCK_FENCE, LOCK_GRANTED, LOCK_FREED, LOCK_WAITS };
    while (count--) {
        uint64_t random = hash_mix (++s_seq), kind = random % 5;
        s_apply (&s_table, kinds[kind], (random >> 8) % NAMES, kind ? 1 + (random >> 63) : 0, s_seq);
    }
}

static void
s_setup (void)
{
    hash_secret (&s_secret, (const uint8_t[HASH_SEED_SIZE]) { 1 });
    s_table = (locks_t) { .secret = &s_secret, .lazy = &s_lazy };
    s_change_some (2 * NAMES);
}

static void
s_teardown (void)
{
    locks_clear (&s_table);
    lazy_finish (&s_lazy);
}

static void
s_begin (transfer_t *self)
{
    *self = (transfer_t) { .copy.secret = &s_secret, .digest = locks_digest (&s_table) };
    ck_assert (lock_reader_open (&self->reader, &s_table, s_seq, LOCKS_FOR_REPLICA, 1));
}

static bool
s_step (transfer_t *self, size_t most)
{
    buf_t piece = BUF_INIT;
    if (!lock_reader_is_open (&self->reader))
        return false;
    lock_reader_read (&self->reader, most, &piece);
    ck_assert_uint_le (piece.size, most);
    bool is_last = !lock_reader_is_open (&self->reader);
    ck_assert_int_eq (locks_decode_piece (&self->copy, &self->decoder, buf_bytes (&piece), is_last, 1),
                      LOCKS_DECODED);
    buf_clear (&piece);
    return true;
}

static void
s_finish (transfer_t *self)
{
    while (s_step (self, 1000))
        continue;
    locks_verify (&self->copy);
    ck_assert_uint_eq (locks_digest (&self->copy), self->digest);
    locks_clear (&self->copy);
}

TEST_CASE ("lock reader", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (each_reader_gets_the_table_as_it_was_when_it_began)
{
    transfer_t first, second;
    s_begin (&first);
    s_change_some (300);
    s_begin (&second);
    while (s_step (&first, 17) && s_step (&second, 400))
        s_change_some (3);
    s_finish (&first);
    s_finish (&second);
}

TEST (a_reader_outlives_the_contents_of_its_table)
{
    transfer_t transfer;
    s_begin (&transfer);
    s_step (&transfer, 500);
    locks_clear (&s_table);
    lazy_finish (&s_lazy);
    s_change_some (100);
    s_finish (&transfer);
    ck_assert (lazy_work (&s_lazy, 100)); // They are freed in steps
}

TEST (running_out_of_memory_loses_nothing)
{
    transfer_t transfer;
    buf_t piece = BUF_INIT;
    s_begin (&transfer);
    mem_fail_at (1);
    s_change_some (NAMES);
    lock_reader_read (&transfer.reader, 100000, &piece);
    mem_fail_at (0);
    ck_assert (piece.failed && piece.size == 0);
    s_finish (&transfer);
}

TEST (fences_from_the_log_are_merged_with_the_snapshot)
{
    transfer_t transfer;
    const uint64_t raised = NAMES, removed = NAMES + 1, base = s_seq;
    s_apply (&s_table, LOCK_FENCE, raised, 5, ++s_seq);
    s_apply (&s_table, LOCK_FENCE, removed, 5, ++s_seq);
    s_apply (&s_table, LOCK_FENCE, removed, 0, ++s_seq);
    s_begin (&transfer);
    s_apply (&s_table, LOCK_FENCE, raised, 0, ++s_seq);
    s_apply (&s_table, LOCK_FENCE, raised, 6, ++s_seq);

    //  A learner sets fences immediately, and removes them once it has the table.
    s_apply (&transfer.copy, LOCK_FENCE, removed, 5, base + 2);
    s_apply (&transfer.copy, LOCK_FENCE, raised, 6, base + 5);
    while (s_step (&transfer, 1000))
        continue;
    s_apply (&transfer.copy, LOCK_FENCE, removed, 0, base + 3);
    s_apply (&transfer.copy, LOCK_FENCE, raised, 0, base + 4);
    transfer.digest = locks_digest (&s_table);
    s_finish (&transfer);
}
