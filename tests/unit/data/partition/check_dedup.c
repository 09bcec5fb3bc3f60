//  session, log, effect: random operations against plain models, and bytes from strangers.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/test.h"
#include "data/partition/log_entry.h"
#include "data/partition/oplog.h"
#include "base/mem.h"

//  0 … sides - 1, the same in every run (SplitMix64).
static uint64_t
s_roll (uint64_t *state, uint64_t sides)
{
    uint64_t z = *state += 0x9e3779b97f4a7c15;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return (z ^ (z >> 31)) % sides;
}

static request_key_t
s_key (unsigned era, unsigned number, uint64_t id, uint64_t ack)
{
    request_key_t key = { .id = id, .ack = ack };
    memset (key.session, 0, sizeof key.session);
    key.session[3] = (uint8_t) era;
    key.session[15] = (uint8_t) number;
    return key;
}

TEST_CASE ("records", .timeout = TEST_TIMEOUT);

TEST (a_request_is_known_until_its_answer_is_acknowledged)
{
    dedup_t sessions = { .floor = 0 };
    request_done_t done;
    request_key_t key = s_key (5, 1, 10, 0);
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_NEW);
    ck_assert (dedup_reserve (&sessions, &key));
    ck_assert (dedup_record (&sessions, &key, 100, bytes_str ("result")));
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_KNOWN);
    ck_assert_uint_eq (done.seq, 100);
    ck_assert (bytes_equal (done.result, bytes_str ("result")));
    //  Out of order, with a long result
    char text[3000];
    memset (text, 'x', sizeof text);
    request_key_t early = s_key (5, 1, 7, 0);
    ck_assert (dedup_record (&sessions, &early, 101, bytes_of (text, sizeof text)));
    ck_assert_int_eq (dedup_find (&sessions, &early, &done), REQUEST_KNOWN);
    ck_assert_uint_eq (done.result.size, sizeof text);
    //  Ids below the acknowledged one are forgotten, whether they were seen or not
    request_key_t late = s_key (5, 1, 12, 10);
    ck_assert (dedup_record (&sessions, &late, 102, bytes_of (NULL, 0)));
    ck_assert_int_eq (dedup_find (&sessions, &early, &done), REQUEST_STALE);
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_KNOWN);
    request_key_t unseen = s_key (5, 1, 8, 0);
    ck_assert_int_eq (dedup_find (&sessions, &unseen, &done), REQUEST_STALE);
    //  Eras
    dedup_raise_floor (&sessions, 6);
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_EXPIRED);
    ck_assert_uint_eq (sessions.count, 0);
    key = s_key (6, 1, 10, 0);
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_NEW);
    dedup_clear (&sessions);
    ck_assert_uint_eq (sessions.bytes, 0);
}

TEST (what_is_acknowledged_makes_room_for_the_request_that_says_so)
{
    dedup_t sessions = { .floor = 0 };
    request_done_t done;
    request_key_t key;
    for (uint64_t id = 1; id <= SESSION_WINDOW; id++) {
        key = s_key (1, 1, id, 0);
        if (dedup_find (&sessions, &key, &done) != REQUEST_NEW)
            ck_abort_msg ("%u are not remembered", SESSION_WINDOW);
        if (!dedup_record (&sessions, &key, id, bytes_of (NULL, 0)))
            ck_abort_msg ("no memory");
    }
    key = s_key (1, 1, SESSION_WINDOW + 1, 1); // Nothing is below 1
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_FULL);
    key.ack = 2;
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_NEW);
    ck_assert (dedup_reserve (&sessions, &key));
    ck_assert (dedup_record (&sessions, &key, key.id, bytes_of (NULL, 0)));
    key = s_key (1, 1, key.id + 1, 2); // That was room for one
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_FULL);
    key.ack = key.id;
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_NEW);
    dedup_clear (&sessions);
}

TEST (a_result_that_is_too_large_is_not_kept)
{
    dedup_t sessions = { .floor = 0 };
    request_done_t done;
    static uint8_t text[SESSION_RESULT_MAX + 1];
    request_key_t key = s_key (1, 1, 1, 0);
    ck_assert (dedup_record (&sessions, &key, 1, bytes_of (text, sizeof text)));
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_KNOWN);
    ck_assert_uint_eq (done.result.size, 0);
    uint64_t kept = 0;
    for (uint64_t id = 2; id < 40; id++) {
        key = s_key (1, 1, id, 0);
        ck_assert (dedup_record (&sessions, &key, id, bytes_of (text, SESSION_RESULT_MAX)));
        ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_KNOWN);
        kept += done.result.size;
    }
    ck_assert_uint_eq (kept, SESSION_RESULTS_MAX);
    //  A bare status is kept even then, because a retry would take a dropped result for OK.
    key = s_key (1, 1, 40, 0);
    ck_assert (dedup_record (&sessions, &key, 40, bytes_of (text, 22)));
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_KNOWN);
    ck_assert_uint_eq (done.result.size, 22);
    dedup_clear (&sessions);
}

TEST (the_backlog_of_a_request_leaves_out_what_it_acknowledges)
{
    static const uint8_t bytes[SESSION_RESULTS_MAX];
    dedup_t sessions = { .floor = 0 };
    for (uint64_t id = 2; id <= 6; id += 2) {
        request_key_t key = s_key (1, 1, id, 0);
        ck_assert (dedup_record_whole (&sessions, &key, id, bytes_of (bytes, sizeof bytes)));
    }
    const struct {
        uint64_t id, ack, results;
        bool has_earlier;
    } cases[] = {
        { 7, 0, 3, true }, { 7, 3, 2, true }, { 7, 7, 0, false }, { 3, 3, 2, false }, { 1, 0, 3, false }
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        request_key_t key = s_key (1, 1, cases[at].id, cases[at].ack);
        dedup_backlog_t backlog = dedup_backlog (&sessions, &key);
        ck_assert_uint_eq (backlog.bytes, cases[at].results * sizeof bytes);
        ck_assert (backlog.has_earlier == cases[at].has_earlier);
    }
    dedup_clear (&sessions);
}

//  After a hole in a log, the end of a large element can arrive where the beginning of a result should be.
TEST (omitted_results_only_complete_their_own_requests)
{
    static uint8_t element[SESSION_RESULT_MAX + 1];
    dedup_t one = { .floor = 0 }, other = { .floor = 0 };
    buf_t sessions = BUF_INIT, omitted = BUF_INIT, results = BUF_INIT;
    request_key_t key = s_key (1, 1, 1, 0);
    request_done_t done;
    memset (element, 'x', sizeof element / 2);
    ck_assert (dedup_record_whole (&one, &key, 7, bytes_of (element, sizeof element)));
    dedup_encode (&one, 0, 0, SIZE_MAX, &sessions, &omitted);
    ck_assert_uint_eq (omitted.size, sizeof key);
    ck_assert_uint_eq (dedup_encode_results (&one, (request_key_t *) omitted.data, 1, 1, &results), 1);
    ck_assert (dedup_merge (&other, buf_bytes (&sessions)));
    size_t bytes = other.bytes;
    for (size_t lost = 1; lost < results.size; lost += lost < 100 ? 1 : 97)
        ck_assert (dedup_merge_results (&other, bytes_after (buf_bytes (&results), lost), NULL, NULL));
    ck_assert (other.bytes == bytes && dedup_digest (&other) == dedup_digest (&one));
    ck_assert (!dedup_results_are_sound (bytes_of (results.data, results.size - 1)));
    for (int round = 0; round < 2; round++) {
        ck_assert (dedup_merge_results (&other, buf_bytes (&results), NULL, NULL));
        ck_assert_uint_eq (other.bytes, bytes + sizeof element);
    }
    ck_assert_int_eq (dedup_find (&other, &key, &done), REQUEST_KNOWN);
    ck_assert (bytes_equal (done.result, bytes_of (element, sizeof element)));
    buf_clear (&sessions);
    buf_clear (&omitted);
    buf_clear (&results);
    dedup_clear (&one);
    dedup_clear (&other);
}

TEST (copies_that_merge_in_any_order_are_equal)
{
    uint64_t dice = 7;
    dedup_t one = { .floor = 0 }, other = { .floor = 0 };
    uint64_t next[200] = { 0 }, seq = 0;
    buf_t encoded = BUF_INIT;
    for (int step = 0; step < 20000; step++) {
        unsigned number = (unsigned) s_roll (&dice, 200);
        uint64_t id = ++next[number];
        request_key_t key = s_key (3 + number % 3, number, id, id > 20 ? id - s_roll (&dice, 20) : 0);
        char result[64];
        int size = snprintf (result, sizeof result, "%0*u", (int) s_roll (&dice, 60) + 1, number);
        ck_assert (dedup_record (&one, &key, ++seq, bytes_of (result, (size_t) size)));
        if (step >= 10000) // The other has the log from here on, and merges what came before while it goes on
            ck_assert (dedup_record (&other, &key, seq, bytes_of (result, (size_t) size)));
        if (step == 15000) {
            uint64_t from = 0;
            do {
                buf_reset (&encoded);
                from = dedup_encode (&one, from, 0, 2000, &encoded, NULL);
                ck_assert (dedup_merge (&other, buf_bytes (&encoded)));
            } while (from);
            ck_assert_uint_eq (dedup_digest (&one), dedup_digest (&other));
        }
        if (step == 17000) {
            dedup_raise_floor (&one, 4);
            dedup_raise_floor (&other, 4);
        }
    }
    ck_assert_uint_eq (dedup_digest (&one), dedup_digest (&other));
    request_key_t key = s_key (5, 2, next[2], 0);
    request_done_t done;
    ck_assert_int_eq (dedup_find (&other, &key, &done), REQUEST_KNOWN);
    //  Truncated bytes are refused, and leave no leak
    buf_reset (&encoded);
    dedup_encode (&one, 0, 0, 4000, &encoded, NULL);
    for (size_t size = 0; size < encoded.size; size++) {
        dedup_t third = { .floor = 0 };
        uint8_t *copy = malloc (size + 1);
        memcpy (copy, encoded.data, size);
        dedup_merge (&third, bytes_of (copy, size));
        free (copy);
        dedup_clear (&third);
    }
    buf_clear (&encoded);
    dedup_clear (&one);
    dedup_clear (&other);
}

//  ------------------------------------------------------------------------------------------------

static void
s_effect (buf_t *out, const char *key, const char *value, const request_key_t *request, const char *result)
{
    size_t begin = log_entry_begin (out);
    log_entry_change (out, CHANGE_PUT, bytes_str ("map"), bytes_str (key), bytes_str (value), bytes_str ("!"),
                      9);
    log_entry_change (out, CHANGE_REMOVE, bytes_str ("map"), bytes_str ("gone"), bytes_of (NULL, 0),
                      bytes_of (NULL, 0), 0);
    if (request)
        log_entry_session (out, begin, request, bytes_str (result));
    log_entry_end (out, begin);
}

TEST (an_entry_reads_as_it_was_written)
{
    buf_t out = BUF_INIT;
    request_key_t request = s_key (1, 2, 3, 2);
    s_effect (&out, "key", "value", &request, "result");
    size_t first = out.size;
    s_effect (&out, "other", "", NULL, NULL);
    log_entry_t effect;
    change_t change;
    ck_assert (log_entry_open (buf_bytes (&out), &effect));
    ck_assert_uint_eq (effect.entry.size, first);
    ck_assert (effect.has_session && effect.request.id == 3 && effect.request.ack == 2);
    ck_assert (bytes_equal (effect.result, bytes_str ("result")));
    ck_assert (log_entry_next (&effect, &change) && change.kind == CHANGE_PUT && change.left == 9);
    ck_assert (bytes_equal (change.map, bytes_str ("map"))
               && bytes_equal (change.value, bytes_str ("value!")));
    ck_assert (log_entry_next (&effect, &change) && change.kind == CHANGE_REMOVE);
    ck_assert (bytes_equal (change.key, bytes_str ("gone")));
    ck_assert (!log_entry_next (&effect, &change));
    ck_assert (log_entry_open (bytes_of (out.data + first, out.size - first), &effect)
               && !effect.has_session);
    //  Every truncation is refused; every changed byte is read within its bounds
    for (size_t size = 0; size < first; size++)
        ck_assert (!log_entry_open (bytes_of (out.data, size), &effect));
    for (size_t at = 0; at < first; at++)
        for (unsigned bit = 0; bit < 8; bit++) {
            uint8_t *copy = malloc (first);
            memcpy (copy, out.data, first);
            copy[at] ^= (uint8_t) (1u << bit);
            if (log_entry_open (bytes_of (copy, first), &effect))
                while (log_entry_next (&effect, &change))
                    ck_assert (change.value.size <= first);
            free (copy);
        }
    buf_clear (&out);
}

TEST (a_removal_says_why)
{
    for (unsigned reason = REMOVAL_DELETED; reason <= REMOVAL_EVICTED + 1; reason++) {
        buf_t out = BUF_INIT;
        size_t begin = log_entry_begin (&out);
        log_entry_remove (&out, bytes_str ("map"), bytes_str ("gone"), (removal_t) reason);
        log_entry_end (&out, begin);
        log_entry_t effect;
        change_t change;
        if (reason > REMOVAL_EVICTED) { // Nobody can have written that
            ck_assert (!log_entry_open (buf_bytes (&out), &effect));
            buf_clear (&out);
            break;
        }
        ck_assert (log_entry_open (buf_bytes (&out), &effect) && log_entry_next (&effect, &change));
        ck_assert (change.kind == CHANGE_REMOVE && change.reason == reason);
        ck_assert (bytes_equal (change.key, bytes_str ("gone")) && change.value.size == 0);
        buf_clear (&out);
        s_effect (&out, "key", "value", NULL, NULL);
        ck_assert (log_entry_open (buf_bytes (&out), &effect));
        ck_assert (log_entry_next (&effect, &change) && log_entry_next (&effect, &change));
        ck_assert (change.kind == CHANGE_REMOVE && change.reason == REMOVAL_DELETED);
        out.data[LOG_ENTRY_HEAD + 2] = (uint8_t) reason; // In a put, this byte is the type of a collection
        ck_assert (log_entry_open (buf_bytes (&out), &effect) && log_entry_next (&effect, &change));
        ck_assert (change.type == reason && change.reason == REMOVAL_DELETED);
        out.data[LOG_ENTRY_HEAD + 2] = 100;
        ck_assert (!log_entry_open (buf_bytes (&out), &effect));
        buf_clear (&out);
    }
}

TEST (a_log_is_a_queue_that_can_be_cut_at_both_ends)
{
    uint64_t dice = 11;
    oplog_t log = { .base = 0 };
    oplog_reset (&log, 1000);
    uint64_t base = 1000, last = 1000;
    for (int step = 0; step < 50000; step++) {
        unsigned what = (unsigned) s_roll (&dice, 10);
        if (what < 6) {
            //  Its own number again and again, so that each entry can be told
            uint64_t words[40];
            unsigned count = 1 + (unsigned) s_roll (&dice, 40);
            for (unsigned at = 0; at < count; at++)
                words[at] = last + 1;
            if (s_roll (&dice, 8) == 0) { // Begun, then forgotten
                ck_assert (oplog_open (&log, sizeof words));
                buf_add (oplog_bytes (&log), words, 8);
                oplog_cancel (&log);
            }
            ck_assert (oplog_append (&log, bytes_of (words, count * 8)));
            last++;
        } else if (what == 6 && last > base) {
            base += s_roll (&dice, last - base + 1);
            oplog_drop (&log, base);
        } else if (what == 7 && last > base && s_roll (&dice, 10) == 0) {
            last = base + s_roll (&dice, last - base + 1);
            oplog_truncate (&log, last);
        }
        ck_assert_uint_eq (oplog_last (&log), last);
        if (last == base)
            continue;
        uint64_t seq = base + 1 + s_roll (&dice, last - base), word;
        memcpy (&word, oplog_entry (&log, seq).data, 8);
        ck_assert_uint_eq (word, seq);
        bytes_t slice;
        uint32_t count = oplog_slice (&log, seq, 1000, &slice);
        ck_assert (count >= 1 && seq + count - 1 <= last);
        memcpy (&word, slice.data + slice.size - 8, 8);
        ck_assert_uint_eq (word, seq + count - 1);
    }
    oplog_clear (&log);
}

TEST (without_memory_nothing_changes)
{
    oplog_t log = { .base = 0 };
    ck_assert (oplog_append (&log, bytes_str ("first")));
    mem_fail_at (1);
    static uint8_t large[100000];
    ck_assert (!oplog_append (&log, bytes_of (large, sizeof large)));
    dedup_t sessions = { .floor = 0 };
    request_key_t key = s_key (1, 1, 1, 0);
    ck_assert (!dedup_reserve (&sessions, &key));
    mem_fail_at (0);
    ck_assert_uint_eq (oplog_last (&log), 1);
    ck_assert (bytes_equal (oplog_entry (&log, 1), bytes_str ("first")));
    ck_assert (oplog_append (&log, bytes_of (large, sizeof large)));
    ck_assert (dedup_reserve (&sessions, &key));
    dedup_spare_t spare = { NULL, 0 };
    request_done_t done;
    ck_assert (dedup_spare_reserve (&spare, 1000));
    mem_fail_at (1);
    ck_assert (!dedup_record (&sessions, &key, 5, bytes_of (large, 1000)));
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_NEW);
    mem_fail_at (1);
    ck_assert (dedup_record_with_spare (&sessions, &key, 5, bytes_of (large, 1000), false, &spare));
    mem_fail_at (0);
    ck_assert_int_eq (dedup_find (&sessions, &key, &done), REQUEST_KNOWN);
    ck_assert_uint_eq (done.result.size, 1000);
    ck_assert_ptr_null (spare.block);
    oplog_clear (&log);
    dedup_clear (&sessions);
}

//  Sessions of an old era, and those of a copy that goes, are gone at once; their memory follows in pieces.
TEST (what_is_forgotten_is_freed_in_pieces)
{
    enum { SESSIONS = 200, REQUESTS = 20 };
    lazy_queue_t lazy = { NULL, NULL };
    dedup_t sessions = { .lazy = &lazy };
    request_done_t done;
    uint8_t text[100] = { 0 };
    for (unsigned clear = 0; clear < 2; clear++) {
        for (uint32_t at = 0; at < SESSIONS * REQUESTS; at++) {
            request_key_t key = s_key (5 + clear, at / REQUESTS, at + 1, 0);
            ck_assert (dedup_record (&sessions, &key, at + 1, bytes_of (text, at % 2 ? sizeof text : 3)));
        }
        if (clear)
            dedup_clear (&sessions);
        else
            dedup_raise_floor (&sessions, 6);
        ck_assert_uint_eq (sessions.count, 0);
        request_key_t known = s_key (5 + clear, 1, REQUESTS + 1, 0);
        ck_assert_int_ne (dedup_find (&sessions, &known, &done), REQUEST_KNOWN);
        unsigned pieces = 1;
        while (lazy_work (&lazy, 100))
            pieces++;
        ck_assert_uint_ge (pieces, SESSIONS * REQUESTS / 110);
    }
    ck_assert_uint_eq (sessions.bytes, 0);
    ck_assert_ptr_eq (sessions.lazy, &lazy);
}

static bytes_t
s_lease_entry (buf_t *out, lock_kind_t kind, uint64_t token, uint64_t left)
{
    const lock_change_t change = {
        .kind = kind, .map = bytes_str ("map"), .key = bytes_str ("lock"), .token = token, .left = left
    };
    buf_reset (out);
    size_t begin = log_entry_begin (out);
    log_entry_lock (out, &change);
    log_entry_end (out, begin);
    return buf_bytes (out);
}

//  Otherwise a backup would truncate committed entries when a replica that caught up late takes over.
TEST_LOOP (entries_agree_although_a_lease_has_aged, 0, 2)
{
    lock_kind_t kind = _i ? LOCK_LEASED : LOCK_GRANTED;
    buf_t one = BUF_INIT, other = BUF_INIT;
    bytes_t original = s_lease_entry (&one, kind, 7, 1500);
    ck_assert (log_entry_agrees (original, s_lease_entry (&other, kind, 7, 1400)));
    ck_assert (!log_entry_agrees (original, s_lease_entry (&other, kind, 8, 1500)));
    buf_clear (&one);
    buf_clear (&other);
}
