//  fence_expiry: the last hour of a fence, and a partition's allowance, are the same on every replica.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/commit/fence_expiry.h"
#include "storage/maps/storage_state.h"

static copies_t s_copies;
static uint64_t s_id;
static int s_primary;

static void
s_setup (void)
{
    storage_config_t config = rig_config (1, 1);
    config.memory_limit = 1 << 20;
    s_primary = 0;
    copies_open_settled (&s_copies, 2, 2, &config);
}

static void
s_teardown (void)
{
    copies_close (&s_copies);
}

static locks_t *
s_locks (int member)
{
    return &s_copies.storage[member]->partitions[0].locks;
}

static void
s_ask (op_t op, uint64_t fence)
{
    copies_ask_t ask = {
        .op = op, .id = ++s_id, .key = "k", .value = op == OP_PUT ? "v" : NULL, .fence = fence, .session = 1
    };
    copies_ask (&s_copies, s_primary, &ask);
    copies_run (&s_copies, 100);
    ck_assert_ptr_nonnull (copies_reply (&s_copies, s_id));
}

//  Returns true if the fence still exists afterwards.
static bool
s_run (unsigned minutes)
{
    while (minutes--) {
        s_copies.now += 60000;
        for (int member = 0; member < s_copies.count; member++)
            lease_set (&s_copies.lease[member], s_copies.now + 60000, 1);
        copies_run (&s_copies, 100);
    }
    return s_locks (s_primary)->floors > 0;
}

static void
s_swap_roles (void)
{
    s_primary = !s_primary;
    copies_part (&s_copies)->epoch++;
    copies_part (&s_copies)->primary = (node_id_t) s_primary + 1;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
}

//  Replaces a table with its own snapshot, which arrives byte by byte.
static void
s_reload (int member)
{
    buf_t snapshot = BUF_INIT;
    locks_decoder_t decoder = { .left = 0 };
    locks_encode (s_locks (member), s_copies.storage[member]->partitions[0].sequence, LOCKS_FOR_REPLICA,
                  s_copies.now, &snapshot);
    locks_clear (s_locks (member));
    for (size_t at = 0; at < snapshot.size; at++)
        ck_assert_int_eq (locks_decode_piece (s_locks (member), &decoder, bytes_of (snapshot.data + at, 1),
                                              at + 1 == snapshot.size, s_copies.now),
                          LOCKS_DECODED);
    buf_clear (&snapshot);
}

TEST_CASE ("fence expiry", .setup = s_setup, .teardown = s_teardown, .timeout = 60);

TEST (snapshots_and_new_primaries_keep_the_remaining_time)
{
    s_ask (OP_DEL, 5);
    for (unsigned round = 0; round < 6; round++) {
        ck_assert (s_run (10));
        s_reload (!s_primary);
        s_swap_roles ();
    }
    ck_assert (!s_run (2));
    ck_assert_uint_eq (s_locks (0)->allowance + s_locks (1)->allowance, 0);
    ck_assert_uint_eq (fence_clock_due (s_copies.storage[0], s_copies.storage[0]->partitions), UINT64_MAX);
}

TEST_LOOP (the_next_primary_knows_that_the_key_was_used_again, 0, 2)
{
    s_ask (OP_DEL, 5);
    s_run (50);
    s_ask (_i ? OP_GET : OP_PUT, _i ? 5 : 0);
    s_ask (OP_DEL, 0);
    s_swap_roles ();
    ck_assert (s_run (60));
    ck_assert (!s_run (2));
}

TEST (the_allowance_is_replicated_and_outlives_the_fences)
{
    s_ask (OP_DEL, 5);
    ck_assert (locks_inherit (s_locks (0), s_locks (0)->bytes));
    s_locks (0)->must_log_allowance = true;
    uint64_t allowance = s_locks (0)->allowance;
    copies_publish (&s_copies, -1); // A new view makes the primary review its timers
    copies_run (&s_copies, 100);
    ck_assert_uint_eq (s_locks (1)->allowance, allowance);
    ck_assert (!s_run (62));
    s_reload (1);
    ck_assert_uint_eq (s_locks (1)->allowance, allowance);
}
