//  check_commit_gate: what a gate holds back, when it lets go, and how its cursors resume.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "data/watches/commit_gate.h"
#include "lib/test.h"
#include "protocol/status.h"

#define S_PARTITIONS 3
#define S_START 100

static hash_secret_t s_secret;
static watch_cursor_t *s_cursor;
static commit_gate_t *s_gate;
static uint64_t s_clock;

static void
s_setup (void)
{
    hash_secret (&s_secret, (const uint8_t[HASH_SEED_SIZE]) { 1 });
    s_cursor = watch_cursor_new (1, 2, &(watch_filter_t) { .scope = WATCH_PREFIX }, 0, S_PARTITIONS);
    for (uint32_t at = 0; at < S_PARTITIONS; at++)
        s_cursor->spans[at].seq = S_START;
    s_gate = commit_gate_new (&s_secret, s_cursor, &(watch_resume_t) { .flags = WATCH_RESUME_COMMITS },
                              ++s_clock);
}

static void
s_teardown (void)
{
    commit_gate_destroy (&s_gate);
    mem_free (s_cursor);
}

TEST_CASE ("gate", .setup = s_setup, .teardown = s_teardown);

//  The next log entry of a partition changes one key.
static void
s_add_with (uint32_t partition, const char *key, uint64_t transaction, uint8_t flags)
{
    buf_t items = BUF_INIT;
    watch_span_t *span = &s_cursor->spans[partition];
    watch_part_t part = { .before = *span,
                          .seq = span->seq + 1,
                          .transaction = transaction,
                          .arrival = ++s_clock,
                          .count = 1,
                          .flags = flags };
    watch_span_advance (span, (history_position_t) { part.seq, 1 });
    watch_item_write (&items, &(watch_item_t) { .span = *span, .kind = HISTORY_PUT, .key = bytes_str (key) });
    part.items = buf_bytes (&items);
    ck_assert (commit_gate_add (s_gate, &part) && commit_gate_settle (s_gate, NULL));
    buf_clear (&items);
}

static void
s_add (uint32_t partition, const char *key, uint64_t transaction)
{
    s_add_with (partition, key, transaction, 0);
}

static void
s_end_round (uint64_t began, uint64_t unfinished)
{
    watch_round_result_t round = { .began = began };
    if (unfinished)
        buf_add (&round.unfinished, &unfinished, sizeof unfinished);
    ck_assert (commit_gate_settle (s_gate, &round));
    buf_clear (&round.unfinished);
}

static void
s_round (uint64_t unfinished)
{
    s_end_round (++s_clock, unfinished);
}

//  The keys of the ready parts, with "|" where a commit ends.
static void
s_expect (const char *expected)
{
    char text[200] = "";
    watch_item_t item;
    for (const watch_part_t *part; (part = commit_gate_peek (s_gate)); commit_gate_pop (s_gate)) {
        for (bytes_t rest = part->items; watch_item_next (&rest, &item);)
            strncat (text, (const char *) item.key.data, item.key.size);
        strncat (text, part->ends ? "|" : " ", 2);
    }
    ck_assert_str_eq (text, expected);
}

//  Continues as another router would, from the text of the cursor.
static void
s_resume (void)
{
    buf_t text = BUF_INIT;
    watch_resume_t resume;
    commit_gate_rewind (s_gate, s_cursor, &resume);
    watch_cursor_encode_resume (s_cursor, &s_cursor->filter, &resume, &text);
    buf_clear (&resume.overtaken);
    s_teardown ();
    ck_assert_uint_eq (watch_cursor_decode_resume (buf_bytes (&text), &s_cursor, &resume), ZGRID_OK);
    s_gate = commit_gate_new (&s_secret, s_cursor, &resume, ++s_clock);
    buf_clear (&text);
}

TEST (a_transaction_waits_for_a_later_round_that_does_not_list_it)
{
    uint64_t earlier = ++s_clock;
    s_add (0, "a", 7);
    s_end_round (earlier, 0);
    ck_assert_uint_eq (commit_gate_wanted_round (s_gate), s_clock);
    s_round (7);
    s_add (1, "b", 7);
    s_expect ("");
    s_round (0);
    s_expect ("a b|");
    ck_assert_uint_eq (commit_gate_wanted_round (s_gate), 0);
}

TEST (only_the_same_keys_and_tags_wait_behind_it)
{
    s_add (0, "{t}a", 7);
    s_add (0, "other", 0);
    s_add (0, "{t}b", 0);
    s_add (0, "{t}a", 9);
    s_add (1, "c", 9);
    s_add (1, "c", 0);
    s_add (1, "d", 11);
    s_add (2, "e", 11);
    s_round (7);
    s_expect ("other|d e|");
    ck_assert (!commit_gate_is_overdue (s_gate, COMMIT_GATE_OVERDUE_MS));
    ck_assert (commit_gate_is_overdue (s_gate, COMMIT_GATE_OVERDUE_MS + 1));
    s_round (0);
    s_expect ("{t}a|{t}b|{t}a c|c|");
}

TEST (transactions_in_opposite_orders_do_not_wait_for_each_other)
{
    s_add (0, "{s}a", 7);
    s_add (0, "{s}b", 9);
    s_add (1, "{t}b", 9);
    s_add (1, "{t}a", 7);
    s_round (0);
    s_expect ("{s}a {t}a|{s}b {t}b|");
}

TEST (a_cursor_resumes_with_the_held_changes_and_without_the_others)
{
    s_add (0, "a", 7);
    s_add (0, "b", 0);
    s_add (0, "a", 0);
    s_add (0, "c", 0);
    s_expect ("b|c|");
    s_resume ();
    ck_assert_uint_eq (s_cursor->spans[0].seq, S_START);
    ck_assert_uint_eq (s_cursor->spans[0].seen, S_START + 4);
    s_add (0, "a", 7);
    s_resume (); // In the middle of reading them again
    s_add (0, "a", 7);
    s_add (0, "b", 0);
    s_add (0, "a", 0);
    s_add (0, "c", 0);
    s_add (0, "d", 0);
    s_add (1, "e", 7);
    s_round (0);
    s_expect ("d|a e|a|");
}

TEST (a_snapshot_ends_after_the_transactions_that_were_under_way_but_not_later_ones)
{
    s_add_with (0, "old", 0, WATCH_IS_LIVE);
    s_round (7);
    s_add (1, "b", 7);
    s_expect ("old ");
    uint64_t began = ++s_clock;
    s_add (2, "c", 9);
    s_end_round (began, 0);
    s_expect ("b ");
    began = ++s_clock;
    s_end_round (began, 11);
    s_add (0, "later", 11);
    s_expect ("c |");
    ck_assert (!commit_gate_state (s_gate).is_open);
}

TEST (a_full_gate_passes_its_changes_on_in_an_open_commit)
{
    for (unsigned at = 0; at <= COMMIT_GATE_PARTS_MAX; at++) {
        ck_assert (!commit_gate_peek (s_gate));
        s_add (0, "a", at ? 0 : 7);
    }
    for (; commit_gate_peek (s_gate); commit_gate_pop (s_gate))
        ck_assert (!commit_gate_peek (s_gate)->ends);
    s_resume ();
    s_round (7);
    s_add (1, "b", 7);
    s_round (0);
    s_expect ("b |");
}

TEST (a_gate_holds_less_when_memory_is_short)
{
    s_add (0, "a", 7);
    commit_gate_shrink (s_gate, COMMIT_GATE_BYTES_MAX);
    s_expect ("");
    commit_gate_shrink (s_gate, 1);
    s_expect ("a ");
    s_add (1, "b", 7);
    s_round (0);
    s_expect ("b |");
}

TEST (a_sync_waits_for_held_changes)
{
    s_add (0, "a", 7);
    commit_gate_sync (s_gate, ++s_clock);
    uint64_t began = ++s_clock;
    s_add (1, "b", 9);
    s_end_round (began, 0);
    s_expect ("a|");
    ck_assert (!commit_gate_state (s_gate).is_synced);
    s_round (0);
    s_add (2, "later", 11);
    ck_assert (!commit_gate_state (s_gate).is_synced);
    s_expect ("b|");
    ck_assert (commit_gate_state (s_gate).is_synced);
}
