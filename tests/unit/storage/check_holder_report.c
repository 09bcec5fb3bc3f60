//  check_holder_report: the holders of locks and kept entries, their encodings, revocations and lapses.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/rig.h"
#include "lib/test.h"
#include "protocol/security/users.h"
#include "storage/holder_report.h"
#include "storage/requests/lapse_log.h"

#define S_ANN "ann 10.0.0.1"

static rig_t s_rig;
static stats_table_t *s_table;

static void
s_setup (void)
{
    rig_open (&s_rig, 1, 1);
}

static void
s_teardown (void)
{
    stats_table_destroy (&s_table);
    rig_close (&s_rig);
}

static answer_t
s_ask (op_t op, const char *key, int64_t token, const char *options)
{
    rig_request_t request = rig_words (op, key, op == OP_KEEP ? "here" : NULL, options);
    request.value = token ? value_int (token) : request.value;
    request.options.given |= OPT_origin;
    request.options.origin = bytes_str (S_ANN);
    return rig_ask (&s_rig, &request);
}

static int64_t
s_take (op_t op, const char *key)
{
    answer_t answer = s_ask (op, key, 0, "px=10000");
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    return answer.value.integer;
}

//  Reads the first page, or the one after s_table, and returns the number of its rows.
static uint32_t
s_read (stats_table_id_t which, uint32_t most)
{
    stats_table_t *page = stats_table_new (which, most);
    const stats_request_t request = { .which = which,
                                      .most = most,
                                      .after = s_table ? stats_table_cursor (s_table) : bytes_of (NULL, 0),
                                      .viewer = &user_member };
    ck_assert (storage_report (s_rig.storage[0], page, &request, s_rig.moment));
    stats_table_destroy (&s_table);
    s_table = page;
    return stats_table_settle (page);
}

static const cell_t *
s_only_row (stats_table_id_t which)
{
    ck_assert_uint_eq (s_read (which, 0), 1);
    return stats_table_row (s_table, 0);
}

TEST_CASE ("holders", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_row_has_the_holder_its_age_and_its_last_renewal, 0, 2)
{
    int64_t token = s_take (_i ? OP_KEEP : OP_TRYLOCK, "a");
    rig_pass (&s_rig, 5000);
    ck_assert_uint_eq (s_ask (_i ? OP_RENEW : OP_LEASE, "a", token, _i ? "" : "px=10000").status, ZGRID_OK);
    rig_pass (&s_rig, 2000);
    const cell_t *row = s_only_row (_i ? TABLE_kept : TABLE_locks);
    ck_assert (bytes_is (row[CELL_locks_user].bytes, "ann"));
    ck_assert (bytes_is (row[CELL_locks_address].bytes, "10.0.0.1"));
    ck_assert_uint_eq (row[CELL_locks_age_s].number, 7);
    ck_assert_uint_eq (row[CELL_locks_idle_s].number, 2);
    ck_assert_uint_eq (row[CELL_locks_expires_s].number, 8);
}

TEST_LOOP (an_unknown_holder_is_named_by_its_next_renewal, 0, 2)
{
    int64_t token = s_take (_i ? OP_KEEP : OP_TRYLOCK, "a");
    partition_t *part = &s_rig.storage[0]->partitions[0];
    buf_t encoded = BUF_INIT;
    locks_encode (&part->locks, part->sequence, LOCKS_FOR_BACKUP, s_rig.moment.now, &encoded);
    ck_assert_int_eq (locks_decode (&part->locks, buf_bytes (&encoded), s_rig.moment.now), LOCKS_DECODED);
    buf_clear (&encoded);
    ck_assert_uint_eq (s_only_row (_i ? TABLE_kept : TABLE_locks)[CELL_locks_user].bytes.size, 0);
    ck_assert_uint_eq (s_ask (_i ? OP_RENEW : OP_LEASE, "a", token, "").status, ZGRID_OK);
    const cell_t *row = s_only_row (_i ? TABLE_kept : TABLE_locks);
    ck_assert (bytes_is (row[CELL_locks_user].bytes, "ann"));
    ck_assert_uint_eq (row[CELL_locks_acquired_at].number, 0);
}

TEST (holders_and_waiters_survive_a_snapshot_that_is_cut_anywhere)
{
    s_take (OP_TRYLOCK, "a");
    s_take (OP_KEEP, "a");
    ck_assert_uint_eq (s_ask (OP_REVOKE, "a", 0, "").status, ZGRID_OK);
    locks_t *locks = &s_rig.storage[0]->partitions[0].locks, copy = { .secret = locks->secret };
    lock_change_t wait = { LOCK_WAITS, bytes_str ("m"), bytes_str ("a"), .left = 100, .lease = 100 };
    ck_assert (locks_apply (locks, &wait, UINT64_MAX - 2, s_rig.moment.now));
    wait.holder.origin = bytes_str ("bob ::1");
    ck_assert (locks_apply (locks, &wait, UINT64_MAX - 1, s_rig.moment.now));
    buf_t encoded = BUF_INIT;
    locks_decoder_t decoder = { .left = 0 };
    locks_encode (locks, 1, LOCKS_FOR_REPLICA, s_rig.moment.now, &encoded);
    for (size_t at = 0; at < encoded.size; at++)
        ck_assert_int_eq (
            locks_decode_piece (&copy, &decoder, bytes_of (encoded.data + at, 1), at + 1 == encoded.size, 1),
            LOCKS_DECODED);
    ck_assert_uint_eq (copy.bytes, locks->bytes);
    locks_clear (&copy);
    ck_assert_int_eq (locks_decode (locks, buf_bytes (&encoded), s_rig.moment.now), LOCKS_DECODED);
    buf_clear (&encoded);
    const cell_t *row = s_only_row (TABLE_locks);
    ck_assert (bytes_is (row[CELL_locks_state].bytes, "revoked"));
    ck_assert (bytes_is (row[CELL_locks_waiting].bytes, "unknown, bob@::1"));
    ck_assert (bytes_is (s_only_row (TABLE_kept)[CELL_kept_user].bytes, "ann"));
}

TEST (a_revoked_lock_cannot_be_renewed_and_is_free_when_its_lease_ends)
{
    ck_assert_uint_eq (s_ask (OP_REVOKE, "a", 0, "").status, ZGRID_NOSUCHLOCK);
    int64_t token = s_take (OP_TRYLOCK, "a");
    for (int round = 0; round < 3; round++) {
        ck_assert_uint_eq (s_ask (OP_REVOKE, "a", 0, "").status, ZGRID_OK);
        ck_assert_uint_eq (s_ask (OP_LEASE, "a", token, "").status, ZGRID_NOSUCHLOCK);
        rig_pass (&s_rig, 3333);
        ck_assert_uint_eq (s_ask (OP_TRYLOCK, "a", 0, "").status, ZGRID_LOCKED);
    }
    rig_pass (&s_rig, 1);
    ck_assert_uint_eq (s_ask (OP_LEASE, "a", s_take (OP_TRYLOCK, "a"), "").status, ZGRID_OK);
    ck_assert (bytes_is (s_only_row (TABLE_lapses)[CELL_lapses_cause].bytes, "revoked"));
    ck_assert_uint_eq (rig_stats (&s_rig).lock_revoked, 1);
}

TEST_LOOP (each_lapse_is_listed_once_with_its_cause, 0, 6)
{
    static const char *const causes[] = { "not renewed", "overwritten", "deleted",
                                          "flushed",     "new owner",   NULL };
    int64_t token = s_take (OP_KEEP, "a");
    if (_i == 1 || _i == 2)
        rig_do (&s_rig, _i == 1 ? OP_PUT : OP_DEL, "a", _i == 1 ? "other" : NULL, "");
    else if (_i == 3)
        rig_do (&s_rig, OP_DESTROY, NULL, NULL, "");
    else if (_i > 3)
        s_ask (OP_UNKEEP, "a", _i == 4 ? s_take (OP_KEEP, "a") : token, "");
    ck_assert_uint_eq (s_read (TABLE_kept, 0), _i == 0);
    holder_report_counts (s_rig.storage[0], s_rig.moment.now);
    ck_assert_uint_eq (rig_stats (&s_rig).kept_entries, _i == 0);
    s_ask (OP_RENEW, "a", token, "");
    rig_pass (&s_rig, 12000);
    if (causes[_i])
        ck_assert (bytes_is (s_only_row (TABLE_lapses)[CELL_lapses_cause].bytes, causes[_i]));
    else
        ck_assert_uint_eq (s_read (TABLE_lapses, 0), 0);
    ck_assert_uint_eq (s_rig.storage[0]->partitions[0].locks.bytes, 0);
}

TEST (many_entries_are_listed_in_pages_and_their_lapses_at_a_limited_rate)
{
    enum { ENTRIES = 500 };
    for (int number = 0; number < ENTRIES; number++) {
        char key[16];
        snprintf (key, sizeof key, "%d", number);
        s_take (OP_KEEP, key);
    }
    uint64_t total = 0;
    do {
        uint32_t rows = s_read (TABLE_kept, 10);
        ck_assert_uint_lt (rows, 30);
        total += rows;
    } while (stats_table_cursor (s_table).size);
    ck_assert_uint_eq (total, ENTRIES);
    rig_pass (&s_rig, 12000);
    ck_assert_uint_eq (s_read (TABLE_lapses, 0), LAPSE_LOG_BURST);
    for (uint32_t row = 0; row < LAPSE_LOG_BURST; row++)
        total -= 1 + stats_table_row (s_table, row)[CELL_lapses_omitted].number;
    ck_assert_uint_eq (total, 0);
    ck_assert_uint_eq (rig_stats (&s_rig).kept_lapsed, ENTRIES);
}
