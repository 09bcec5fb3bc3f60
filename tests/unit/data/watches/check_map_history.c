//  check_map_history: positions, the shared memory limit, and the transfer in snapshots.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/test.h"
#include "data/watches/history_chunk.h"

#define S_SMALL (HISTORY_RECORD_OVERHEAD + 1 + 35) // A change of s_add with 35 bytes: 100

static histories_t s_all, s_copy;
static uint8_t s_value[100000];

static void
s_setup (void)
{
    ck_assert (histories_init (&s_all, 4, 100 * S_SMALL) && histories_init (&s_copy, 4, 100 * S_SMALL));
}

static void
s_teardown (void)
{
    histories_clear (&s_all);
    histories_clear (&s_copy);
}

static map_history_t *
s_start (const char *map, uint32_t local)
{
    map_history_t *history = histories_open (&s_all, bytes_str (map), local, 0);
    histories_restart (&s_all, history, (history_position_t) { 1, 0 });
    return history;
}

//  Adds a change for each log entry in a range. Its time is its number.
static void
s_add (histories_t *all, map_history_t *history, uint64_t first, uint64_t last, size_t size)
{
    for (uint64_t seq = first; seq <= last; seq++)
        histories_append (
            all, history, seq,
            &(history_change_t) { HISTORY_PUT, bytes_str ("k"), bytes_of (s_value, size), 0, seq, 0 });
}

static bool
s_knows (const map_history_t *history, uint64_t seq, uint32_t index)
{
    uint32_t next;
    return history_seek (history, (history_position_t) { seq, index }, &next);
}

TEST_CASE ("history", .setup = s_setup, .teardown = s_teardown);

TEST (only_positions_of_recorded_changes_are_valid)
{
    map_history_t *history = s_start ("m", 0);
    s_add (&s_all, history, 5, 5, 1);
    s_add (&s_all, history, 5, 5, 1);
    s_add (&s_all, history, 9, 9, 1);
    ck_assert (s_knows (history, 1, 0) && s_knows (history, 5, 1) && s_knows (history, 5, 2));
    ck_assert (!s_knows (history, 0, 0) && !s_knows (history, 5, 3) && !s_knows (history, 7, 1));
    ck_assert (s_knows (history, 9, 1) && !s_knows (history, 10, 1));
    ck_assert_uint_eq (history_count_upto (history, 8), 2);
}

TEST (a_hot_partition_displaces_older_changes_of_the_others)
{
    map_history_t *cold = s_start ("m", 0), *hot = s_start ("m", 1);
    s_add (&s_all, cold, 2, 51, 35);
    s_add (&s_all, hot, 100, 299, 35);
    ck_assert_uint_eq (hot->count, 100);
    ck_assert (cold->count == 0 && s_knows (cold, 51, 1) && !s_knows (cold, 50, 1));
    ck_assert_uint_eq (s_all.dropped, 150);
}

TEST (a_busy_map_leaves_a_quiet_one_alone)
{
    map_history_t *quiet = s_start ("quiet", 0), *busy = s_start ("busy", 0);
    s_add (&s_all, quiet, 2, 21, 35);
    s_add (&s_all, busy, 100, 5000, 35);
    ck_assert (quiet->count == 20 && s_knows (quiet, 1, 0));
    ck_assert_uint_eq (busy->count, 80);
}

TEST (a_change_above_the_limit_stays_until_later_ones_fill_the_limit)
{
    map_history_t *history = s_start ("m", 0);
    s_add (&s_all, history, 2, 2, sizeof s_value);
    s_add (&s_all, history, 3, 101, 35);
    ck_assert (s_knows (history, 1, 0));
    s_add (&s_all, history, 102, 102, 35);
    ck_assert (!s_knows (history, 1, 0) && s_all.bytes == s_all.limit);
}

TEST (a_change_that_cannot_be_stored_expires_earlier_positions)
{
    map_history_t *history = s_start ("m", 0);
    s_add (&s_all, history, 2, 3, 1);
    mem_fail_at (1);
    s_add (&s_all, history, 4, 4, 1);
    mem_fail_at (0);
    ck_assert (!s_knows (history, 3, 1) && s_knows (history, 4, 1) && s_all.bytes == 0);
}

//  The learner has already got entry 41 through the log, and every chunk arrives twice.
TEST_LOOP (chunks_are_added_in_front_of_the_log, 0, 2)
{
    map_history_t *history = s_start ("m", 2);
    s_start ("empty", 2);
    s_add (&s_all, history, 2, 41, 35);
    map_history_t *copy = histories_open (&s_copy, bytes_str ("m"), 2, 0);
    s_add (&s_copy, copy, 41, 41, 35);
    history_chunk_place_t place = { 0 };
    buf_t chunk = BUF_INIT;
    do {
        buf_reset (&chunk);
        history_chunk_write (&s_all, 2, 40, &place, _i ? 1 : 100000, 50, &chunk);
        for (int round = 0; round < 2; round++)
            ck_assert_int_eq (history_chunk_read (&s_copy, 2, buf_bytes (&chunk), 1050), HISTORY_CHUNK_READ);
    } while (chunk.size);
    buf_clear (&chunk);
    ck_assert (copy->count == 40 && s_knows (copy, 1, 0));
    for (uint32_t at = 0; at < 39; at++)
        ck_assert (history_record (copy, at)->seq == at + 2 && history_record (copy, at)->time == 1002 + at);
    ck_assert (s_knows (histories_find (&s_copy, bytes_str ("empty"), 2), 1, 0));
}

TEST (a_truncated_chunk_is_rejected)
{
    s_add (&s_all, s_start ("m", 0), 2, 4, 5);
    buf_t chunk = BUF_INIT;
    history_chunk_write (&s_all, 0, 4, &(history_chunk_place_t) { 0 }, 1000, 50, &chunk);
    for (size_t size = 1; size < chunk.size; size++)
        ck_assert_int_eq (history_chunk_read (&s_copy, 0, bytes_of (chunk.data, size), 50),
                          HISTORY_CHUNK_MALFORMED);
    buf_clear (&chunk);
}

TEST (trimming_in_batches_spares_the_recent_changes_of_a_cold_partition)
{
    s_all.limit = 10000 * S_SMALL;
    map_history_t *cold = s_start ("m", 0), *hot = s_start ("m", 1);
    s_add (&s_all, cold, 2, 2, 35);
    s_add (&s_all, cold, 30000, 30000, 35);
    s_add (&s_all, hot, 10, 30000, 35);
    ck_assert (cold->count == 1 && s_knows (cold, 2, 1));
    ck_assert (s_all.records > 9950 && s_all.records <= 10000 && s_all.dropped == 29993 - s_all.records);
    for (uint64_t seq = hot->floor.seq; seq <= 30000; seq++)
        ck_assert_uint_eq (history_count_upto (hot, seq), seq - hot->floor.seq);
}

TEST (the_changes_of_a_removed_partition_count_until_their_memory_is_freed)
{
    s_all.limit = 10000 * S_SMALL;
    map_history_t *stays = s_start ("m", 0), *leaves = s_start ("m", 1);
    for (uint64_t seq = 2; seq < 10002; seq++)
        s_add (&s_all, seq % 10 ? leaves : stays, seq, seq, 35);
    histories_remove (&s_all, leaves);
    ck_assert (s_all.records == 1000 && s_all.bytes > 9000 * S_SMALL);
    s_add (&s_all, stays, 20000, 31000, 35);
    ck_assert (s_all.records > 9950 && s_all.bytes == s_all.records * S_SMALL);
    histories_remove (&s_all, stays);
    ck_assert_uint_eq (s_all.bytes, 0);
}
