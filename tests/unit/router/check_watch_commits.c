//  check_watch_commits: CHANGES with the options `commits` and `rows`, from the router to the store.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "data/partition/intent.h"
#include "lib/watch_rig.h"
#include "protocol/slot.h"

#define S_WAIT 60000

static option_set_t s_flags;
static buf_t s_text; // What the replies since the last check have said, with "|" where a commit ends
static uint64_t s_rows, s_step, s_token;

static void
s_setup_commits (void)
{
    s_setup ();
    s_stop ();
    s_config.history_bytes = 1u << 20;
    s_start (bytes_of (NULL, 0), false);
    s_flags = OPT_commits;
    s_client = 0;
    s_rows = s_step = s_token = 0;
}

static void
s_teardown_commits (void)
{
    s_teardown ();
    buf_clear (&s_text);
}

TEST_CASE ("commits", .setup = s_setup_commits, .teardown = s_teardown_commits, .timeout = TEST_TIMEOUT);

static void
s_say (const char *before, bytes_t text)
{
    buf_add_text (&s_text, before);
    buf_add (&s_text, text.data, text.size);
}

//  For example "h:reset:a=1:b", where b is removed. More than four rows are only counted.
static void
s_describe_rows (mp_reader_t *reader)
{
    uint32_t count;
    bytes_t name;
    mp_token_t token = { .integer = 0 };
    ck_assert (mp_map (reader, &count) && count == 4);
    while (mp_bytes (reader, &name) && mp_next (reader, &token) && token.kind == MP_BOOL)
        if (token.integer)
            s_say (":", name);
    s_rows += (uint64_t) token.integer / 2;
    for (int64_t left = token.integer, is_short = left <= 8; left; left -= 2) {
        ck_assert (mp_bytes (reader, &name) && mp_next (reader, &token));
        if (is_short)
            s_say (":", name);
        if (is_short && token.kind == MP_BYTES)
            s_say ("=", token.bytes);
    }
}

static void
s_describe_change (mp_reader_t *reader)
{
    uint32_t fields;
    bytes_t kind, key, value, mark;
    ck_assert (mp_array (reader, &fields) && mp_bytes (reader, &kind) && mp_bytes (reader, &key));
    s_say (bytes_is (kind, "delete") ? " -" : " ", key);
    if (bytes_is (kind, "rows"))
        s_describe_rows (reader);
    else if (bytes_is (kind, "put") || bytes_is (kind, "collection")) {
        ck_assert (mp_bytes (reader, &value));
        s_say ("=", value);
    } else
        ck_assert (mp_skip (reader));
    ck_assert (mp_skip (reader) && mp_skip (reader) && mp_bytes (reader, &mark));
}

static void
s_describe_reply (void)
{
    mp_reader_t changes = mp_of (buf_bytes (&s_last_value)), ends;
    uint32_t count, ends_count = 0, at = 0;
    ck_assert (mp_array (&changes, &count) && mp_skip (&changes));
    ends = changes;
    ck_assert (mp_array (&changes, &count) && mp_skip (&ends));
    ends.at = memmem (ends.at, (size_t) (ends.end - ends.at), "\244ends", 5);
    ck_assert (!ends.at || (mp_skip (&ends) && mp_array (&ends, &ends_count)));
    for (uint64_t end; ends_count-- && mp_uint (&ends, &end); buf_add_text (&s_text, "|"))
        for (; at < end; at++)
            s_describe_change (&changes);
    for (; at < count; at++)
        s_describe_change (&changes);
}

static int
s_ask (uint64_t wait, uint64_t count)
{
    const options_t options = { .given = s_flags | OPT_wait | OPT_count, .wait = wait, .count = count };
    int status = s_ask_in ("m", NULL, s_got.cursor, options);
    if (status == ZGRID_OK)
        s_describe_reply ();
    return status;
}

static void
s_open (const char *prefix, option_set_t flags)
{
    ck_assert_int_eq (s_ask_in ("m", prefix, NULL, (options_t) { .given = s_flags | OPT_prefix | flags }),
                      ZGRID_OK);
}

static void
s_check_text (const char *expected)
{
    buf_add (&s_text, "", 1);
    ck_assert_str_eq ((const char *) s_text.data + (s_text.data[0] == ' '), expected);
    buf_reset (&s_text);
}

//  Another router has no watcher for the cursor.
static void
s_forget_watchers (void)
{
    s_run (6000);
}

static void
s_sync (uint64_t count, bool changes_routers)
{
    do {
        if (changes_routers)
            s_forget_watchers ();
        ck_assert_int_eq (s_ask (0, count), ZGRID_OK);
    } while (s_got.more);
}

static void
s_expect (const char *expected)
{
    s_sync (100, false);
    s_check_text (expected);
}

static void
s_put (const char *key, const char *value)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, key, value, "").status, ZGRID_OK);
}

//  Prepares or executes the part of a transaction that stores a key, as a committer would.
static void
s_step_part (const char *key, const char *value, bool executes)
{
    char name[INTENT_KEY_MAX];
    uint32_t *tags = intent_tags (S_PARTITIONS);
    const bytes_t written = bytes_str (key);
    intent_key (name, tags[slot_partition (slot_of_key (written), S_PARTITIONS)],
                &(intent_name_t) { .owner = 1 });
    const bytes_t intent_key = bytes_str (name);
    buf_t record = BUF_INIT, intent = BUF_INIT, first = BUF_INIT, exec = BUF_INIT;
    value_t stored = value_bytes (bytes_str (value));
    wire_request (&record, 2, OP_PUT, bytes_str ("m"), &written, &stored, NULL);
    const intent_list_t records = { 1, buf_bytes (&record) };
    intent_write (&intent, &(intent_t) { .records = records });
    stored = value_bytes (buf_bytes (&intent));
    wire_request (&first, 1, executes ? OP_DEL : OP_PUT, intent_map (), &intent_key,
                  executes ? NULL : &stored, NULL);
    intent_exec (&exec, &(intent_under_t) { .version = 0 }, NULL, &first, executes ? &records : NULL);
    const rig_request_t request = { .op = OP_EXEC,
                                    .map = intent_map (),
                                    .key = intent_key,
                                    .has_key = true,
                                    .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&exec) } };
    ck_assert_uint_eq (rig_ask (&s_rig, &request).status, ZGRID_OK);
    buf_t *const buffers[] = { &record, &intent, &first, &exec };
    for (size_t at = 0; at < 4; at++)
        buf_clear (buffers[at]);
    mem_free (tags);
}

//  The keys "p{a}" and "p{b}" are in different partitions. Only the first is written yet.
static void
s_commit_half (void)
{
    s_step_part ("p{a}", "1", false);
    s_step_part ("p{b}", "1", false);
    s_step_part ("p{a}", "1", true);
}

TEST_LOOP (a_stuck_transaction_holds_back_its_keys_and_confirms_nothing, 0, 2)
{
    s_open ("p", 0);
    s_commit_half ();
    s_put ("p{a}", "2");
    s_put ("pfree", "3");
    ck_assert_int_eq (s_ask (S_WAIT, 100), ZGRID_OK);
    s_check_text ("pfree=3|");
    s_run (1500);
    s_put ("pfree", "4");
    ck_assert_int_eq (s_ask (S_WAIT, 100), ZGRID_OK);
    ck_assert (s_got.more);
    s_check_text ("pfree=4|");
    ck_assert_int_eq (s_ask (_i ? 0 : 500, 100), -1);
    s_run (6000);
    ck_assert_uint_eq (s_got.status, ZGRID_TIMEOUT);
    s_step_part ("p{b}", "1", true);
    s_sync (100, false);
    buf_add (&s_text, "", 1);
    ck_assert (strstr ((const char *) s_text.data, "=1| p{a}=2|")
               && s_text.size == sizeof " p{a}=1 p{b}=1| p{a}=2|");
}

TEST (a_transaction_outside_the_prefix_delays_nothing)
{
    s_commit_half ();
    s_put ("q", "1");
    s_open ("q", OPT_snapshot);
    s_expect ("q=1|");
    s_client = 1;
    s_open ("p{a}", OPT_snapshot);
    s_expect ("p{a}=1|");
}

TEST (a_snapshot_waits_for_the_rest_of_a_transaction)
{
    s_commit_half ();
    s_open ("p", OPT_snapshot);
    ck_assert_int_eq (s_ask (S_WAIT, 100), -1);
    s_run (300);
    s_describe_reply ();
    ck_assert (s_got.snapshot && s_got.more);
    s_step_part ("p{b}", "1", true);
    s_run (100);
    s_expect ("p{a}=1 p{b}=1|");
    ck_assert (!s_got.snapshot);
}

//  The first cursor must precede the entries that were read ahead, because another router does not have them.
TEST_LOOP (a_small_snapshot_is_read_while_the_watch_opens, 0, 2)
{
    s_open ("p", 0); // Starting the history takes further polls
    s_put ("pa", "1");
    s_polls = 0;
    s_open ("p", OPT_snapshot);
    ck_assert_str_eq (s_got.changes, "");
    if (_i)
        s_forget_watchers ();
    ck_assert_int_eq (s_ask (0, 100), ZGRID_OK);
    s_check_text ("pa=1|");
    ck_assert (!s_got.snapshot && !s_got.more && s_got.reachable);
    ck_assert_uint_eq (s_polls, _i ? 3 : 2);
}

TEST (a_crowd_shares_its_rounds)
{
    for (s_client = 0; s_client < S_CLIENTS; s_client++) {
        s_open ("p", 0);
        ck_assert_int_eq (s_ask (S_WAIT, 100), -1);
    }
    s_run (5000);
    s_polls = 0;
    s_commit_half ();
    s_run (20);
    s_step_part ("p{b}", "1", true);
    s_run (100);
    for (s_client = 0; s_client < S_CLIENTS; s_client++)
        ck_assert_str_eq (s_got.changes, "put p{a}=1 put p{b}=1");
    ck_assert_uint_lt (s_polls, S_CLIENTS);
    //  Each gate has held the transaction, so only the next commit's reply is the same for all.
    ck_assert_uint_eq (forward_stats (s_forward)->copied_replies, 0);
    for (s_client = 0; s_client < S_CLIENTS; s_client++)
        ck_assert_int_eq (s_ask (S_WAIT, 100), -1);
    s_put ("p", "2");
    s_run (100);
    ck_assert_uint_eq (forward_stats (s_forward)->copied_replies, S_CLIENTS - 1);
    s_describe_reply ();
    s_check_text ("p=2|");
}

TEST (a_sync_ends_the_request_that_it_replaces)
{
    s_open ("p", 0);
    s_all[1] = s_all[0];
    ck_assert_int_eq (s_ask (S_WAIT, 100), -1);
    s_client = 1;
    s_expect ("");
    s_run (5);
    ck_assert_uint_eq (s_all[0].count, 1);
}

TEST (a_watch_can_switch_to_whole_commits_but_not_back)
{
    s_flags = 0;
    s_open ("p", 0);
    s_commit_half ();
    s_expect ("p{a}=1");
    s_flags = OPT_commits;
    s_put ("pfree", "2");
    ck_assert_int_eq (s_ask (S_WAIT, 1), ZGRID_OK);
    s_step_part ("p{b}", "1", true);
    s_run (100);
    s_expect ("pfree=2 p{b}=1|");
    s_flags = 0;
    ck_assert_int_eq (s_ask (0, 1), ZGRID_MALFORMED);
    s_flags = OPT_rows;
    ck_assert_int_eq (s_ask (0, 1), ZGRID_MALFORMED);
}

//  ------------------------------------------------------------------------------------------------
//  Rows

TEST (commands_arrive_as_rows)
{
    s_flags = OPT_rows;
    rig_command (&s_rig, "HSET {t}h a 1");
    s_open (NULL, OPT_snapshot);
    s_expect ("{t}h:reset:a=1|");
    static const char *const commands[] = { "HSET {t}h b 2 c 3",       "HSETNX {t}h b 9", "HINCRBY {t}h b -7",
                                            "HINCRBYFLOAT {t}h c 0.5", "HDEL {t}h a x",   "RPUSH {t}l a" };
    for (size_t at = 0; at < sizeof commands / sizeof commands[0]; at++)
        rig_command (&s_rig, "%s", commands[at]);
    s_expect ("{t}h:b=2:c=3| {t}h:b=-5| {t}h:c=3.5| {t}h:a:x| {t}l=list|");
    ck_assert_uint_eq (rig_do (&s_rig, OP_COPY, "{t}h", "{t}g", "").status, ZGRID_OK);
    s_expect ("{t}g:reset:b=-5:c=3.5|");
    rig_command (&s_rig, "HDEL {t}g b c");
    rig_command (&s_rig, "HSET {t}g d 4");
    s_expect ("-{t}g| {t}g:reset:d=4|");
}

static size_t
s_count_in_text (const char *word)
{
    size_t count = 0;
    for (size_t at = 0; at + strlen (word) <= s_text.size; at++)
        count += memcmp (s_text.data + at, word, strlen (word)) == 0;
    return count;
}

TEST_LOOP (a_large_hash_arrives_in_pieces_of_one_commit, 0, 4)
{
    bool is_renamed = _i & 1;
    s_flags = OPT_rows;
    for (unsigned at = 0; at < 3500; at++)
        rig_command (&s_rig, "HSET {t}h f%u v", at);
    s_open (is_renamed ? "{t}g" : "{t}h", is_renamed ? 0 : OPT_snapshot);
    if (is_renamed)
        ck_assert_uint_eq (rig_do (&s_rig, OP_RENAME, "{t}h", "{t}g", "").status, ZGRID_OK);
    s_sync (1, _i & 2);
    ck_assert_uint_eq (s_rows, 3500);
    ck_assert_uint_eq (s_count_in_text (":reset"), 1);
    ck_assert_uint_eq (s_count_in_text ("{t}"), 4);
    ck_assert (s_count_in_text ("|") == 1 && s_text.data[s_text.size - 1] == '|');
}

//  A commit stays open during a reread, so rereads that kept overlapping would never let it end.
TEST (partitions_take_turns_to_reread_large_hashes)
{
    s_flags = OPT_rows;
    for (unsigned at = 0; at < 2 * 2500; at++)
        rig_command (&s_rig, "HSET h{%c} f%u v", "ab"[at % 2], at);
    s_open ("g", 0);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENAME, "h{a}", "g{a}", "").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENAME, "h{b}", "g{b}", "").status, ZGRID_OK);
    s_sync (1, false);
    ck_assert_uint_eq (s_count_in_text ("g{a}:reset g{a} g{a}"), 1);
    ck_assert_uint_eq (s_count_in_text ("g{b}:reset g{b} g{b}"), 1);
}

//  Writes rows of 100 bytes to the table "w".
static void
s_own (unsigned first, unsigned count, option_set_t flags)
{
    char field[16], value[100] = "";
    buf_t rows = BUF_INIT;
    wire_add_array (&rows, 2 * count);
    for (unsigned at = first; at < first + count; at++) {
        wire_add_bytes (&rows, bytes_of (field, (size_t) snprintf (field, sizeof field, "%u", at)));
        wire_add_bytes (&rows, bytes_of (value, sizeof value));
    }
    const rig_request_t request = { .op = OP_OWN,
                                    .map = bytes_str ("m"),
                                    .key = bytes_str ("w"),
                                    .has_key = true,
                                    .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&rows) },
                                    .options = { .given = flags | OPT_px | OPT_instance | OPT_step
                                                          | (s_token ? OPT_owner : OPT_reset),
                                                 .px = 3600000,
                                                 .instance = 1,
                                                 .step = ++s_step,
                                                 .owner = s_token } };
    answer_t answer = rig_ask (&s_rig, &request);
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    s_token = (uint64_t) answer.value.integer;
    buf_clear (&rows);
}

TEST (loads_take_no_room_in_the_history_and_only_the_last_is_read)
{
    enum { PIECES = 20, ROWS = 1000 };
    s_flags = OPT_rows;
    s_open ("w", 0);
    s_own (0, 0, 0);
    s_expect ("w:reset:owned|");
    for (unsigned piece = 0; piece < 3 * PIECES; piece++)
        s_own (piece % PIECES * ROWS, ROWS, piece % PIECES == PIECES - 1 ? 0 : OPT_loading);
    s_sync (100, false);
    ck_assert_uint_eq (s_rows, (uint64_t) PIECES * ROWS);
    ck_assert_uint_eq (s_count_in_text ("w:owned:loading|"), 3 * PIECES - 1);
    ck_assert_uint_eq (s_count_in_text ("w:owned|"), 1);
    buf_reset (&s_text);
    ck_assert_uint_eq (rig_do (&s_rig, OP_DEL, "w", NULL, "").status, ZGRID_OK);
    s_expect ("-w|");
}

TEST (a_table_that_changes_before_it_is_read_stays_loading_until_the_changes_have_arrived)
{
    s_flags = OPT_rows;
    s_open ("w", 0);
    s_own (0, 50, OPT_loading);
    s_own (50, 50, 0);
    s_own (0, 10, 0);
    s_own (0, 10, 0);
    s_expect ("w:reset:owned:loading| w:reset:owned:loading| w:owned:loading| w:owned|");
}

TEST_LOOP (a_table_stays_loading_between_a_skipped_load_and_the_one_that_is_read, 0, 2)
{
    s_flags = OPT_rows;
    s_open ("w", 0);
    for (unsigned load = 0; load < 2; load++) {
        s_own (0, 50, OPT_loading);
        s_own (50, 50, 0);
        s_own (0, 10, 0);
    }
    s_sync (1, _i);
    ck_assert_uint_eq (s_count_in_text (":loading|"), 5);
    ck_assert_uint_eq (s_count_in_text ("w:owned|"), 1);
}

TEST_LOOP (other_watches_see_a_table_as_a_collection_or_not_at_all, 0, 2)
{
    s_flags = OPT_elements | (_i ? OPT_skipkept : 0);
    s_open ("w", 0);
    s_own (0, 1, OPT_loading);
    s_own (1, 1, 0);
    s_expect (_i ? "-w -w" : "w=hash w=hash");
    s_open ("w", OPT_snapshot);
    s_expect (_i ? "" : "w=hash");
}
