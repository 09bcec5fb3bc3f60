//  check_session_table: very many sessions stay small, and are copied and dropped in bounded steps.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/test.h"
#include "data/partition/session_table.h"

static request_key_t
s_key (uint8_t era, uint32_t client)
{
    request_key_t key = { .session = { [3] = era }, .id = 1, .ack = 1 };
    memcpy (key.session + 8, &client, sizeof client);
    return key;
}

static void
s_write (dedup_t *sessions, request_key_t key)
{
    if (!dedup_reserve (sessions, &key) || !dedup_record (sessions, &key, 7, bytes_str ("result")))
        ck_abort_msg ("out of memory");
}

static void
s_expect (const dedup_t *sessions, request_key_t key, request_verdict_t verdict)
{
    request_done_t done;
    if (dedup_find (sessions, &key, &done) != verdict)
        ck_abort_msg ("expected verdict %d", verdict);
}

TEST_CASE ("session_table", .timeout = 4 * TEST_TIMEOUT);

TEST (a_million_sessions_are_copied_while_more_arrive)
{
    enum { CLIENTS = 1000000, PIECE = 65536 };
    lazy_queue_t lazy = { NULL, NULL };
    dedup_t primary = { .lazy = &lazy }, learner = { 0 };
    buf_t piece = BUF_INIT;
    uint32_t client = 0;
    for (; client < CLIENTS; client++)
        s_write (&primary, s_key (client < CLIENTS / 2 ? 1 : 2, client));
    ck_assert_uint_lt (primary.bytes, CLIENTS * 100);
    uint64_t position = 0;
    do {
        buf_reset (&piece);
        uint64_t next = dedup_encode (&primary, position, 0, PIECE, &piece, NULL);
        for (unsigned count = 0; count < 50; count++, client++) { // The table doubles on the way
            s_write (&primary, s_key (2, client));
            s_write (&learner, s_key (2, client));
        }
        if (client % 200 == 0) { // The piece was lost
            buf_reset (&piece);
            dedup_encode (&primary, position, next, SIZE_MAX, &piece, NULL);
        }
        ck_assert (piece.size < PIECE + 2000 && dedup_merge (&learner, buf_bytes (&piece)));
        position = next;
    } while (position);
    ck_assert_uint_eq (learner.count, client);
    ck_assert_uint_eq (dedup_digest (&learner), dedup_digest (&primary));

    dedup_raise_floor (&primary, 3);
    ck_assert (primary.count == 0 && primary.bytes == 0);
    unsigned rounds = 0;
    while (lazy_work (&lazy, 1000))
        rounds++;
    ck_assert_uint_ge (rounds, CLIENTS / 1000);
    dedup_clear (&primary);
    dedup_clear (&learner);
    buf_clear (&piece);
}

TEST (ended_sessions_shrink_and_stay_ended_in_a_copy)
{
    enum { CLIENTS = 30000 };
    dedup_t primary = { 0 }, learner = { 0 };
    static const uint8_t large[1000];
    buf_t all = BUF_INIT;
    for (uint32_t client = 0; client < CLIENTS; client++) {
        request_key_t key = s_key (1, client);
        for (; key.id <= 1 + client % 3; key.id++)
            dedup_record (&primary, &key, key.id, bytes_of (large, sizeof large));
        key.ack = SESSION_ENDED;
        dedup_record (&primary, &key, key.id, bytes_of (NULL, 0));
    }
    ck_assert_uint_lt (primary.bytes, CLIENTS * 52);
    dedup_encode (&primary, 0, 0, SIZE_MAX, &all, NULL);
    ck_assert (dedup_merge (&learner, buf_bytes (&all)));
    for (uint32_t client = 0; client < CLIENTS; client++) {
        s_write (&learner, s_key (1, client)); // An older log entry may follow the snapshot
        s_expect (&learner, s_key (1, client), REQUEST_EXPIRED);
    }
    dedup_clear (&primary);
    dedup_clear (&learner);
    buf_clear (&all);
}

TEST_LOOP (a_failed_allocation_loses_no_session, 1, 60)
{
    dedup_t sessions = { 0 };
    bool is_recorded[200];
    mem_fail_at ((uint64_t) _i);
    for (uint32_t client = 0; client < 200; client++) {
        request_key_t key = s_key (1, client);
        is_recorded[client] = dedup_record (&sessions, &key, 1, bytes_str ("result"));
    }
    mem_fail_at (0);
    for (uint32_t client = 0; client < 200; client++)
        s_expect (&sessions, s_key (1, client), is_recorded[client] ? REQUEST_KNOWN : REQUEST_NEW);
    dedup_clear (&sessions);
    ck_assert_uint_eq (sessions.bytes, 0);
}
