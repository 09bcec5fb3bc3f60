//  check_evaluation: scripts that read and change keys while others do, with an interpreter whose programs
//  are commands: "GET a;SET b 1" executes two, and its result is the reply to the last.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <zgrid_error.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "monitoring/http/tree.h"
#include "protocol/slot.h"
#include "redis/connection/multi.h"
#include "redis/scripting/script_runner.h"
#include "redis/transactions/optimistic.h"
#include "storage/companions/job_lease.h"

static redis_rig_t s_rig;
static unsigned s_runs;
static unsigned s_rival_writes_max, s_rival_writes; // See s_rival

//  ------------------------------------------------------------------------------------------------
//  The interpreter

static void *
s_create (uint64_t memory)
{
    (void) memory;
    return &s_rig;
}

static void
s_destroy (void **machine_p)
{
    *machine_p = NULL;
}

static bool
s_compile (void *machine, bytes_t text, const char *id, buf_t *why)
{
    (void) machine;
    (void) id;
    if (text.size && *text.data != '!')
        return true;
    buf_add (why, "ERR no program", 14);
    return false;
}

//  Sends a native request straight to the storage. The reply is valid until the next one.
static reply_t
s_ask (op_t op, bytes_t key, value_t value, options_t options)
{
    static uint8_t kept[512];
    buf_t body = BUF_INIT, out = BUF_INIT;
    request_batch_t batch = { .moment = s_rig.moment };
    mp_reader_t reader;
    reply_t reply;
    wire_begin (&body);
    wire_begin (&out);
    wire_request (&body, 1, op, bytes_str ("default"), &key, &value, &options);
    ck_assert (wire_open (buf_bytes (&body), &batch.reader)
               && !storage_batch (s_rig.storage, &batch, &out, SIZE_MAX) && out.size <= sizeof kept);
    memcpy (kept, out.data, out.size);
    ck_assert (wire_open (bytes_of (kept, out.size), &reader)
               && wire_next_reply (&reader, &reply) == WIRE_RECORD);
    buf_clear (&body);
    buf_clear (&out);
    return reply;
}

static char s_receipt[LEASE_RECEIPT_DIGITS];
static options_t s_ack_options;
static unsigned s_acks;

//  "WORKER queue": a worker ends its lease while the script runs.
static void
s_worker (bytes_t queue)
{
    value_t receipt = value_bytes (bytes_of (s_receipt, sizeof s_receipt));
    s_acks += s_ask (OP_ACK, queue, receipt, s_ack_options).status == ZGRID_OK;
}

static void
s_push_job (bytes_t queue, const char *job, uint64_t delay)
{
    buf_t words = BUF_INIT;
    wire_add_array (&words, 2);
    wire_add_text (&words, "RPUSH");
    wire_add_text (&words, job);
    const value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    const options_t options = { .given = OPT_queue | (delay ? OPT_delay : 0), .delay = delay };
    ck_assert_uint_eq (s_ask (OP_UPDATE, queue, value, options).status, ZGRID_OK);
    buf_clear (&words);
}

//  "SWAP queue": the first time, the worker also takes another job.
static void
s_swap_lease (bytes_t queue)
{
    if (s_acks)
        return;
    s_worker (queue);
    s_push_job (queue, "other", 0);
    ck_assert_uint_eq (s_ask (OP_TAKE, queue, value_nil (), (options_t) { 0 }).status, ZGRID_OK);
}

//  "RIVAL key": a client of another member increments the key while the script runs, unless it is locked.
static void
s_rival (bytes_t key)
{
    if (s_rival_writes < s_rival_writes_max)
        s_rival_writes += s_ask (OP_INCR, key, value_int (1), (options_t) { 0 }).status == ZGRID_OK;
}

//  "DERIVE": sets 600 keys whose names change with each write of the rival.
static bool
s_derive (const script_run_t *run, bytes_t *last)
{
    char name[32];
    bool good = true;
    for (unsigned at = 0; good && at < 600; at++) {
        snprintf (name, sizeof name, "job:%u:%u", s_rival_writes, at);
        good = run->call (run->arg, (bytes_t[]) { bytes_str ("SET"), bytes_str (name), bytes_str ("1") }, 3,
                          last);
    }
    return good;
}

static script_end_t
s_run (void *machine, const script_run_t *run, buf_t *reply)
{
    const uint8_t *at = run->text.data, *end = at + run->text.size;
    bytes_t last = bytes_str ("$-1\r\n");
    (void) machine;
    s_runs++;
    for (uint64_t steps = 0; at < end; steps++) {
        bytes_t args[8];
        uint32_t count = 0;
        if (steps == run->steps) {
            buf_add (reply, "-ERR long\r\n", 11);
            return SCRIPT_LONG;
        }
        for (bool more = true; more; at++) {
            const uint8_t *word = at;
            while (at < end && *at != ' ' && *at != ';')
                at++;
            args[count++] = bytes_of (word, (size_t) (at - word));
            more = at < end && *at == ' ';
        }
        if (bytes_equal (args[0], bytes_str ("LOG")))
            run->log (run->arg, (unsigned) (*args[1].data - '0'), args[2]);
        else if (bytes_equal (args[0], bytes_str ("RIVAL")))
            s_rival (args[1]);
        else if (bytes_equal (args[0], bytes_str ("WORKER")))
            s_worker (args[1]);
        else if (bytes_equal (args[0], bytes_str ("SWAP")))
            s_swap_lease (args[1]);
        else if (bytes_equal (args[0], bytes_str ("TICK")))
            s_rig.moment.now += 600;
        else if (bytes_equal (args[0], bytes_str ("DERIVE")) ? !s_derive (run, &last)
                                                             : !run->call (run->arg, args, count, &last))
            return SCRIPT_LEFT;
    }
    buf_add (reply, last.data, last.size);
    return SCRIPT_ENDED;
}

static const interpreter_port_t s_interpreter = { s_create, s_destroy, s_compile, s_run, NULL };

//  ------------------------------------------------------------------------------------------------

static gateway_config_t
s_config (void)
{
    gateway_config_t config = redis_rig_config ();
    config.interpreter = &s_interpreter;
    config.script_steps = 100000;
    config.script_bytes = 1u << 20;
    return config;
}

static void
s_set_up (void)
{
    gateway_config_t config = s_config ();
    s_rig.threads = true;
    s_rival_writes_max = UINT32_MAX;
    s_rival_writes = s_runs = s_acks = 0;
    config.node = 1;
    redis_rig_open (&s_rig, &config);
    s_rig.local = false;
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        redis_rig_warm (&s_rig, talk);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

//  EVAL with the keys, separated by spaces.
static void
s_eval (unsigned talk, const char *text, const char *keys)
{
    buf_t request = BUF_INIT;
    char head[64];
    unsigned count = *keys ? 1 : 0;
    for (const char *at = keys; *at; at++)
        count += *at == ' ';
    int size = snprintf (head, sizeof head, "*%u\r\n$4\r\nEVAL\r\n$%zu\r\n", 3 + count, strlen (text));
    buf_add (&request, head, (size_t) size);
    buf_add (&request, text, strlen (text));
    buf_add (&request, head, (size_t) snprintf (head, sizeof head, "\r\n$1\r\n%u\r\n", count));
    for (const char *at = keys; *at;) {
        size_t length = strcspn (at, " ");
        buf_add (&request, head,
                 (size_t) snprintf (head, sizeof head, "$%zu\r\n%.*s\r\n", length, (int) length, at));
        at += length + (at[length] == ' ');
    }
    redis_rig_send (&s_rig, talk, buf_bytes (&request));
    buf_clear (&request);
}

static const char *
s_said (unsigned talk)
{
    buf_add (&s_rig.said[talk], "", 1);
    buf_reset (&s_rig.said[talk]);
    return (const char *) s_rig.said[talk].data;
}

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (changes_are_one_record)
{
    redis_rig_words (&s_rig, "SET {k}a 5", "+OK");
    s_rig.records = 0;
    s_eval (0, "INCR {k}a;INCR {k}a;SET {k}b new;DEL {k}none;GET {k}a", "{k}a {k}b {k}none");
    ck_assert_str_eq (s_said (0), "$1\r\n7\r\n");
    ck_assert_uint_eq (s_rig.records, 4); // Three reads, and the changes
    redis_rig_words (&s_rig, "MGET {k}a {k}b", "*2\r\n$1\r\n7\r\n$3\r\nnew");
}

TEST (a_read_of_one_key_needs_no_second_request)
{
    s_rig.records = 0;
    s_eval (0, "GET a", "a");
    ck_assert_str_eq (s_said (0), "$-1\r\n");
    ck_assert_uint_eq (s_rig.records, 1);
    s_eval (0, "GET {a}1;GET {a}2", "{a}1 {a}2"); // Of one moment
    ck_assert_str_eq (s_said (0), "$-1\r\n");
    ck_assert_uint_eq (s_rig.records, 1 + 3);
}

static void
s_fill_queue (const char *queue, unsigned ready, unsigned leased, unsigned delayed)
{
    for (unsigned count = 0; count < ready + leased + delayed; count++)
        s_push_job (bytes_str (queue), "job", count < delayed ? 60000 : 0);
    while (leased--) {
        mp_reader_t taken = mp_of (
            s_ask (OP_TAKE, bytes_str (queue), value_nil (), (options_t) { 0 }).value.bytes);
        uint32_t count;
        bytes_t receipt;
        ck_assert (mp_array (&taken, &count) && mp_bytes (&taken, &receipt));
        memcpy (s_receipt, receipt.data, sizeof s_receipt);
    }
}

//  Returns the numbers of ready, leased and delayed jobs.
static const char *
s_jobs (const char *queue)
{
    static char text[64];
    bytes_t tree = s_ask (OP_JOBS, bytes_str (queue), value_nil (), (options_t) { 0 }).value.bytes;
    snprintf (text, sizeof text, "%u %u %u", (unsigned) tree_number (tree, "ready"),
              (unsigned) tree_number (tree, "leased"), (unsigned) tree_number (tree, "delayed"));
    return text;
}

//  Returns a key in the partition of "q". The rig has no router for commits across partitions.
static const char *
s_neighbor (bool shares_slot)
{
    static char name[16];
    uint32_t slot = slot_of_key (bytes_str ("q")), partitions = s_rig.config.partitions;
    for (unsigned number = 0; !shares_slot; number++) {
        snprintf (name, sizeof name, "n%u", number);
        uint32_t other = slot_of_key (bytes_str (name));
        if (other != slot && slot_partition (other, partitions) == slot_partition (slot, partitions))
            return name;
    }
    return "{q}n";
}

//  Runs a script in which each @ stands for `other`. All keys are declared, so the first run has its data.
static const char *
s_eval_on_queues (const char *pattern, const char *other)
{
    char text[256], keys[128], *end = text;
    for (; *pattern; pattern++)
        end += *pattern == '@' ? sprintf (end, "%s", other) : sprintf (end, "%c", *pattern);
    snprintf (keys, sizeof keys,
              other[0] == '{' ? "%s q {q}.zgrid-delayed %s:zgrid-delayed"
                              : "%s q {q}.zgrid-delayed {%s}.zgrid-delayed",
              other, other);
    s_eval (0, text, keys);
    return s_said (0);
}

TEST_LOOP (a_lease_that_ends_during_a_move_is_not_copied, 0, 8)
{
    const char *other = s_neighbor (_i & 1);
    bool copies = _i & 2, delays = _i & 4;
    s_fill_queue ("q", 1, 2, 0);
    s_ack_options = (options_t) { .given = delays ? OPT_release | OPT_delay : 0, .delay = 60000 };
    ck_assert_str_eq (s_eval_on_queues (copies ? "COPY q @;WORKER q" : "RENAMENX q @;WORKER q", other),
                      ":1\r\n");
    ck_assert_uint_eq (s_acks, 1);
    ck_assert_str_eq (s_jobs (other), delays ? "2 0 1" : "2 0 0");
    ck_assert_str_eq (s_jobs ("q"), !copies ? "0 0 0" : delays ? "1 1 1" : "1 1 0");
}

//  The queue has no key, and so no version, and it has one leased job both before and after the swap.
TEST (a_refilled_queue_moves_the_jobs_that_are_leased_at_the_commit)
{
    const char *other = s_neighbor (false);
    s_fill_queue ("q", 0, 1, 0);
    s_ack_options = (options_t) { 0 };
    ck_assert_str_eq (s_eval_on_queues ("SWAP q;RPUSH q new;RENAME q @;LINDEX @ 0", other),
                      "$5\r\nother\r\n");
    ck_assert_str_eq (s_jobs (other), "2 0 0");
    ck_assert_str_eq (s_jobs ("q"), "0 0 0");
}

TEST_LOOP (a_script_moves_each_job_once, 0, 12)
{
    static const char *const cases[][2] = {
        { "RENAME q @;RENAME @ q;RENAME q @", "3 0 1" },
        { "COPY q @;RENAME q @", "3 0 1" },
        { "COPY q @;RENAME @ q;RENAME q @", "3 0 1" },
        { "COPY q @;DEL q;RENAMENX @ q;RENAME q @", "3 0 1" },
        { "COPY q @;DEL q {q}none;RENAMENX @ q;RENAME q @", "3 0 1" },
        { "COPY q @;EXPIRE q 0;RENAMENX @ q;RENAME q @", "3 0 1" },
    };
    const char *other = s_neighbor (_i % 2);
    s_fill_queue ("q", 1, 2, 1);
    ck_assert_str_eq (s_eval_on_queues (cases[_i / 2][0], other), "+OK\r\n");
    ck_assert_str_eq (s_jobs (other), cases[_i / 2][1]);
    ck_assert_str_eq (s_jobs ("q"), "0 0 0");
}

static void
s_run_in_place (void)
{
    gateway_config_t config = s_config ();
    redis_rig_close (&s_rig);
    s_rig.runs_at_primary = true;
    redis_rig_open (&s_rig, &config);
    redis_rig_set_view (&s_rig, 1, 3);
    redis_rig_pass (&s_rig, 1);
}

static uint64_t
s_scripts_in_place (void)
{
    return gateway_stats (s_rig.gateway)->scripts_at_primary;
}

TEST (a_script_within_a_partition_is_one_request_to_its_primary)
{
    s_run_in_place ();
    for (unsigned round = 0; round < 2; round++) {
        s_rig.records = 0;
        s_eval (0, "RPUSH {k}a x;SET {k}undeclared 1;LPOP {k}a", "{k}a");
        ck_assert_str_eq (s_said (0), "$1\r\nx\r\n");
        ck_assert_uint_eq (s_rig.records, round ? 1 : 2); // The primary asks for the text once
    }
    //  The primary declines a script that needs another partition, and has changed nothing by then.
    s_eval (0, "INCR {k}n;INCR elsewhere;INCR {k}n", "{k}n");
    ck_assert_str_eq (s_said (0), ":2\r\n");
    redis_rig_words (&s_rig, "GET elsewhere", "$1\r\n1");
}

TEST (a_script_in_place_logs_and_counts_its_lookups)
{
    s_run_in_place ();
    s_eval (0, "LOG 3 warning;GET n;INCR n;GET n", "n");
    ck_assert_uint_eq (s_scripts_in_place (), 1);
    ck_assert (bytes_is (buf_bytes (&s_rig.logged), "3 warning\n"));
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->hits, 1);
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->misses, 1);
}

//  The watched key exists or not, and is changed or not.
TEST_LOOP (watched_keys_are_checked_in_place, 0, 4)
{
    bool is_changed = _i & 1;
    s_run_in_place ();
    if (_i & 2)
        redis_rig_words (&s_rig, "SET {n}guard 1", "+OK");
    redis_rig_says (&s_rig, "WATCH {n}guard\r\nMULTI\r\nINCR n\r\nEVAL \"INCR n\" 1 n\r\n",
                    "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n");
    if (is_changed)
        redis_rig_send (&s_rig, 1, bytes_str ("SET {n}guard 2\r\n"));
    redis_rig_words (&s_rig, "EXEC", is_changed ? "*-1" : "*2\r\n:1\r\n:2");
    redis_rig_words (&s_rig, "EXISTS n", is_changed ? ":0" : ":1");
    ck_assert_uint_eq (s_scripts_in_place (), !is_changed);
}

TEST (a_user_who_only_reads_runs_in_place_and_cannot_write)
{
    users_t *users = NULL;
    s_run_in_place ();
    redis_rig_words (&s_rig, "SET n 5", "+OK");
    redis_rig_set_users (&s_rig, &users, "default nopass read:*\n");
    redis_rig_words (&s_rig, "PING", "+PONG");
    redis_rig_says (&s_rig, "EVAL_RO \"GET n\" 1 n\r\n", "$1\r\n5\r\n");
    ck_assert_uint_eq (s_scripts_in_place (), 1);
    s_eval (0, "INCR n", "n");
    ck_assert (*s_said (0) == '-');
    redis_rig_words (&s_rig, "GET n", "$1\r\n5");
    gateway_set_users (s_rig.gateway, NULL);
    users_destroy (&users);
}

TEST (the_primary_leaves_a_forbidden_message_to_the_sandbox)
{
    users_t *users = NULL;
    s_run_in_place ();
    redis_rig_set_users (&s_rig, &users, "default nopass read,write:* publish:news.*\n");
    s_eval (0, "PUBLISH news.1 x;INCR n", "n");
    ck_assert_str_eq (s_said (0), ":1\r\n");
    ck_assert_uint_eq (s_scripts_in_place (), 1);
    s_eval (0, "INCR n;PUBLISH other x", "n");
    ck_assert (strstr (s_said (0), "channel"));
    ck_assert_uint_eq (s_scripts_in_place (), 1);
    gateway_set_users (s_rig.gateway, NULL);
    users_destroy (&users);
}

TEST (a_script_in_place_may_have_thousands_of_arguments)
{
    buf_t line = BUF_INIT;
    s_run_in_place ();
    buf_add_text (&line, "EVAL \"INCR n\" 1 n");
    for (unsigned at = 0; at < 5000; at++)
        buf_add_text (&line, " x");
    buf_add (&line, "\r\n", 3);
    redis_rig_says (&s_rig, (const char *) line.data, ":1\r\n");
    ck_assert_uint_eq (s_scripts_in_place (), 1);
    buf_clear (&line);
}

TEST (a_script_begins_again_if_a_key_has_changed)
{
    redis_rig_words (&s_rig, "SET n 5", "+OK");
    s_rig.hold = OP_EXEC; // Refused once; meanwhile another client writes
    s_eval (0, "INCR n", "n");
    ck_assert_str_eq (s_said (0), "");
    redis_rig_send (&s_rig, 1, bytes_str ("SET n 10\r\n"));
    s_rig.hold = OP_NONE;
    redis_rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_said (0), ":11\r\n");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->scripts_again, 1);
}

//  The rival would spoil every attempt. The keys are in one partition or several, and declared or not.
TEST_LOOP (the_second_attempt_locks_out_other_writers, 0, 6)
{
    static const struct {
        const char *text, *keys, *reply;
    } rows[] = { { "RIVAL n;INCRBY n 10", "n", ":11\r\n" },
                 { "RIVAL n;SET a 1;SET b 1;INCRBY n 10", "a b n unused", ":11\r\n" },
                 { "RIVAL n;GET {n}a;GET n", "{n}a n unused", "$1\r\n1\r\n" },
                 { "RIVAL n;GET a;GET n", "a n", "$1\r\n1\r\n" },
                 { "RIVAL n;INCRBY n 10", "", ":12\r\n" },
                 { "RIVAL n;INCR n;KEYS n", "n", "*1\r\n$1\r\nn\r\n" } };
    s_eval (0, rows[_i].text, rows[_i].keys);
    ck_assert_str_eq (s_said (0), rows[_i].reply);
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->scripts_again, 1);
    redis_rig_words (&s_rig, "MSET n 1 {n}a 1 a 1 b 1 unused 1", "+OK"); // No lock is left
    ck_assert (gateway_is_idle (s_rig.gateway));
}

//  The claimed key is the only one, or is in the first or the second of two partitions.
TEST_LOOP (the_second_attempt_leaves_a_claimed_key_to_its_claimant, 0, 3)
{
    static const struct {
        const char *text, *keys;
    } rows[] = { { "RIVAL n;INCR n", "n" },
                 { "RIVAL n;INCR a;INCR n", "a n" },
                 { "RIVAL n;INCR b;INCR n", "b n" } };
    redis_rig_set_view (&s_rig, 1, 1);
    s_rival_writes_max = 1;
    s_rig.hold = OP_EXEC;
    s_eval (0, rows[_i].text, rows[_i].keys);
    redis_rig_claim (&s_rig, "n");
    s_rig.hold = OP_NONE;
    for (unsigned step = 0; step < 190; step++)
        redis_rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_said (0), "");
    redis_rig_send (&s_rig, 1, bytes_str ("GET n\r\nGET a\r\nGET b\r\n")); // It holds no locks meanwhile
    ck_assert_str_eq (s_said (1), "$1\r\n1\r\n$-1\r\n$-1\r\n");
    for (unsigned step = 0; step < 30; step++)
        redis_rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_said (0), ":2\r\n");
}

TEST (scripts_queued_behind_a_conflict_lock_at_once)
{
    s_rig.hold = OP_EXEC;
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        s_eval (talk, "RIVAL n;INCR n", "n");
    s_rig.hold = OP_NONE;
    redis_rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_said (REDIS_RIG_TALKS - 1), ":5\r\n");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->scripts_again, 1);
}

TEST (locks_are_extended_to_keys_that_depend_on_a_locked_one)
{
    s_rival_writes_max = 2;
    s_eval (0, "INCR n;DERIVE;RIVAL n", "n");
    ck_assert_str_eq (s_said (0), "+OK\r\n");
    redis_rig_words (&s_rig, "DBSIZE", ":601");
    redis_rig_words (&s_rig, "FLUSHDB", "+OK");
}

//  Limits a script to 1,024 keys or changes.
static void
s_limit_keys (void)
{
    gateway_config_t config = s_config ();
    config.transaction_bytes = 1024 * OPTIMISTIC_KEY_BYTES;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
}

TEST (keys_of_earlier_attempts_do_not_count)
{
    s_limit_keys ();
    s_rival_writes_max = 1;
    s_eval (0, "INCR n;DERIVE;RIVAL n", "n");
    ck_assert_str_eq (s_said (0), "+OK\r\n");
    ck_assert_uint_eq (s_rival_writes, 1);
    redis_rig_words (&s_rig, "DBSIZE", ":601");
}

TEST (a_key_may_expire_while_it_is_locked)
{
    redis_rig_words (&s_rig, "SET n 0 PX 1000", "+OK");
    s_eval (0, "RIVAL n;TICK;INCR n", "n");
    ck_assert_str_eq (s_said (0), ":2\r\n");
    redis_rig_words (&s_rig, "GET n", "$-1");
}

//  A script of this many commands.
static void
s_eval_long (unsigned talk, unsigned steps)
{
    buf_t text = BUF_INIT;
    for (unsigned at = 0; at < steps; at++)
        buf_add (&text, at ? ";GET n" : "INCR n", 6);
    buf_add (&text, "", 1);
    s_eval (talk, (const char *) text.data, "n");
    buf_clear (&text);
}

TEST (locks_end_with_their_connection)
{
    gateway_config_t config = s_config ();
    script_runner_t *runner = script_runner_new (&config, config.script_steps, config.script_bytes);
    s_eval_long (1, 30000);
    s_rival (bytes_str ("n"));
    for (unsigned attempt = 0; attempt < 2; attempt++) {
        script_runner_run (runner, s_rig.job);
        gateway_evaluated (s_rig.gateway, s_rig.question);
        redis_rig_turn (&s_rig);
        s_rival (bytes_str ("n"));
        ck_assert_uint_eq (s_rival_writes, 1 + attempt);
        redis_connection_destroy (&s_rig.talks[1]);
    }
    redis_rig_words (&s_rig, "GET n", "$1\r\n2");
    script_runner_destroy (&runner);
}

TEST (a_reservation_is_renewed_while_its_script_runs)
{
    gateway_config_t config = s_config ();
    script_runner_t *runner = script_runner_new (&config, config.script_steps, config.script_bytes);
    s_eval_long (0, 30000);
    s_rival (bytes_str ("n"));
    for (unsigned attempt = 0; attempt < 2; attempt++) { // The conflict makes it reserve the key
        script_runner_run (runner, s_rig.job);
        gateway_evaluated (s_rig.gateway, s_rig.question);
        redis_rig_turn (&s_rig);
        uint64_t before = s_rig.records;
        for (unsigned step = 0; step < 90; step++)
            redis_rig_pass (&s_rig, 100);
        ck_assert_uint_eq (s_rig.records - before, attempt == 0 ? 4 : 0);
    }
    ck_assert_str_eq (s_said (0), "$1\r\n2\r\n");
    script_runner_destroy (&runner);
}

TEST (scripts_keep_their_place_in_a_transaction)
{
    redis_rig_says (&s_rig, "MULTI\r\nSET a 5\r\n", "+OK\r\n+QUEUED\r\n");
    s_eval (0, "INCR a;PUBLISH channel text;INCR undeclared;GET a", "a");
    redis_rig_says (&s_rig, "EXPIRE undeclared 100\r\nEVAL !wrong 0\r\nSELECT 1\r\nEVAL \"INCR a\" 1 a\r\n",
                    "+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n");
    redis_rig_words (&s_rig, "EXEC", "*6\r\n+OK\r\n$1\r\n6\r\n:1\r\n-ERR no program\r\n+OK\r\n:1");
    redis_rig_says (&s_rig, "GET a\r\nSELECT 0\r\nTTL undeclared\r\n", "$1\r\n1\r\n+OK\r\n:100\r\n");
}

TEST (the_script_cache_changes_in_order_too)
{
    char id[SCRIPT_ID_SIZE + 1], request[256], reply[256];
    script_id (bytes_str ("PING"), id);
    snprintf (request, sizeof request,
              "MULTI\r\nGET a\r\nSCRIPT LOAD PING\r\nEVALSHA %s 0\r\nSCRIPT FLUSH\r\nEVALSHA %s 0\r\n", id,
              id);
    redis_rig_send (&s_rig, 0, bytes_str (request));
    (void) s_said (0);
    snprintf (reply, sizeof reply,
              "*5\r\n$-1\r\n$40\r\n%s\r\n+PONG\r\n+OK\r\n-NOSCRIPT No matching script. Please use EVAL.", id);
    redis_rig_words (&s_rig, "EXEC", reply);
}

TEST (scripts_list_keys_with_their_own_changes)
{
    redis_rig_words (&s_rig, "MSET a1 1 a2 1 b1 1", "+OK");
    s_eval (0, "KEYS b*", "");
    ck_assert_str_eq (s_said (0), "*1\r\n$2\r\nb1\r\n");
    s_eval (0, "DEL a1;SET a2 2;SET a3 1;SET b2 1;KEYS a*", "");
    ck_assert_str_eq (s_said (0), "*2\r\n$2\r\na2\r\n$2\r\na3\r\n");
    s_eval (0, "DEL a2;SCAN 0 MATCH a* COUNT 100", "");
    ck_assert_str_eq (s_said (0), "*2\r\n$1\r\n0\r\n*1\r\n$2\r\na3\r\n");
    s_eval (0, "SET c 1;DBSIZE", "");
    ck_assert_str_eq (s_said (0), ":4\r\n");
}

//  Sends a command with `count` fields on the hash h. Their names repeat after `distinct` of them.
static const char *
s_many_fields (const char *command, unsigned count, unsigned distinct)
{
    buf_t request = BUF_INIT;
    char text[64];
    bool sets = strcmp (command, "HSET") == 0;
    buf_add (&request, text,
             (size_t) snprintf (text, sizeof text, "*%u\r\n$4\r\n%s\r\n$1\r\nh\r\n", 2 + count * (1 + sets),
                                command));
    for (unsigned at = 0; at < count; at++) {
        buf_add (&request, text, (size_t) snprintf (text, sizeof text, "$6\r\n%06u\r\n", at % distinct));
        buf_add (&request, text, (size_t) snprintf (text, sizeof text, "$6\r\n%06u\r\n", at) * sets);
    }
    redis_rig_send (&s_rig, 0, buf_bytes (&request));
    buf_clear (&request);
    return s_said (0);
}

TEST (commands_on_hashes_take_many_fields)
{
    ck_assert_str_eq (s_many_fields ("HSET", 100000, 2000), ":2000\r\n");
    redis_rig_words (&s_rig, "HGET h 000007", "$6\r\n098007");
    ck_assert_str_eq (s_many_fields ("HDEL", 100000, 50000), ":2000\r\n");
    redis_rig_words (&s_rig, "EXISTS h", ":0");
}

TEST (scripts_with_a_key_take_turns)
{
    s_rig.hold = OP_EXEC;
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        s_eval (talk, "INCR n", "n");
    redis_connection_destroy (&s_rig.talks[1]); // Waits, and leaves
    s_rig.hold = OP_NONE;
    redis_rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_said (0), ":1\r\n");
    ck_assert_str_eq (s_said (2), ":2\r\n");
    ck_assert_str_eq (s_said (3), ":3\r\n");
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->scripts_again, 0);
}

//  The one whose turn it is leaves without an answer.
TEST (a_turn_ends_with_its_connection)
{
    s_rig.hold = OP_EXEC;
    s_eval (0, "INCR n", "n");
    s_eval (1, "INCR n", "n");
    redis_connection_destroy (&s_rig.talks[0]);
    s_rig.hold = OP_NONE;
    redis_rig_pass (&s_rig, 10);
    ck_assert_str_eq (s_said (1), ":2\r\n");
}

TEST (keys_may_be_missing_in_the_list)
{
    redis_rig_words (&s_rig, "SET {k}a x", "+OK");
    s_eval (0, "APPEND {k}a y;GET {k}a", "");
    ck_assert_str_eq (s_said (0), "$2\r\nxy\r\n");
    s_eval (0, "GET {k}a;INCR other", "");
    ck_assert_str_eq (s_said (0), ":1\r\n");
}

TEST (keys_of_this_node_are_read_at_once)
{
    redis_rig_words (&s_rig, "MSET a 1 c 3", "+OK");
    s_rig.local = true;
    s_runs = 0;
    s_eval (0, "GET b;APPEND a x;PEXPIRE a 9000;INCR c;GET a", "b");
    ck_assert_str_eq (s_said (0), "$2\r\n1x\r\n");
    ck_assert_uint_eq (s_runs, 1);
    redis_rig_words (&s_rig, "MGET a b c", "*3\r\n$2\r\n1x\r\n$-1\r\n$1\r\n4");
    s_rig.local = false;
    s_eval (0, "MGET a b c", "");
    ck_assert_str_eq (s_said (0), "*3\r\n$2\r\n1x\r\n$-1\r\n$1\r\n4\r\n");
    s_eval (0, "GET {k}1;SET {k}2 x;GET {k}3;SET {k}4 y", ""); // All are missed together
    ck_assert_str_eq (s_said (0), "+OK\r\n");
    ck_assert_uint_eq (s_runs, 5);
    s_eval (0, "GET {k}2;GET {k}5;GET {k}4", ""); // Nothing is left of the first attempt
    ck_assert_str_eq (s_said (0), "$1\r\ny\r\n");
}

//  Not one after the other, each for as long as a request may take.
TEST (those_in_line_wait_for_the_cluster_together)
{
    s_rig.hold = OP_GET;
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        s_eval (talk, "INCR n", "n");
    for (unsigned passed = 0; passed < 6000; passed += 100)
        redis_rig_pass (&s_rig, 100);
    for (unsigned talk = 0; talk < REDIS_RIG_TALKS; talk++)
        ck_assert_str_eq (s_said (talk), "-TIMEOUT The command was not executed in time\r\n");
    s_rig.hold = OP_NONE;
    s_eval (0, "INCR n", "n");
    ck_assert_str_eq (s_said (0), ":1\r\n");
}

//  As one transaction over several partitions.
TEST (keys_may_be_in_several_slots)
{
    s_eval (0, "SET a 1;SET b 2;INCR c;INCR c", "a b c");
    ck_assert_str_eq (s_said (0), ":2\r\n");
    redis_rig_words (&s_rig, "MGET a b c", "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n2");
    s_eval (0, "GET a;GET b", "a b");
    ck_assert_str_eq (s_said (0), "$1\r\n2\r\n");
    s_eval (0, "MSETNX a 1 new 2", "a new");
    ck_assert_str_eq (s_said (0), ":0\r\n");
    s_eval (0, "MSETNX x 1 new 2;GET new", "x new");
    ck_assert_str_eq (s_said (0), "$1\r\n2\r\n");
    redis_rig_words (&s_rig, "MGET x new", "*2\r\n$1\r\n1\r\n$1\r\n2");
    s_eval (0, "SET a 5 PX 9000;RENAME a b;COPY b c REPLACE;MGET a b c", "a b c");
    ck_assert_str_eq (s_said (0), "*3\r\n$-1\r\n$1\r\n5\r\n$1\r\n5\r\n");
    redis_rig_words (&s_rig, "MGET a b c", "*3\r\n$-1\r\n$1\r\n5\r\n$1\r\n5");
    redis_rig_words (&s_rig, "PTTL b", ":9000");
}

TEST (only_commands_of_keys_are_possible)
{
    static const struct {
        const char *command, *reply;
    } rows[] = { { "NOTHING", "-ERR Unknown Redis command called from script: 'NOTHING'\r\n" },
                 { "geoadd a b", "-ERR Unknown Redis command called from script: 'geoadd'\r\n" },
                 { "OBJECT no a", "-ERR Unknown Redis command called from script: 'OBJECT no'\r\n" },
                 { "GET", "-ERR Wrong number of args calling Redis command from script\r\n" },
                 { "MULTI", "-ERR This Redis command is not allowed from script\r\n" },
                 { "FLUSHALL", "-ERR This Redis command is not allowed from script\r\n" },
                 { "DM.LOCK m k 1", "-ERR This Redis command is not allowed from script\r\n" },
                 { "COPY a a DB 1", "-ERR This Redis command is not allowed from script\r\n" },
                 { "PING", "+PONG\r\n" },
                 { "SPUBLISH channel text", ":0\r\n" },
                 { "PUBLISH channel text", ":0\r\n" } };
    for (size_t at = 0; at < sizeof rows / sizeof rows[0]; at++) {
        s_eval (0, rows[at].command, "a");
        ck_assert_str_eq (s_said (0), rows[at].reply);
    }
    redis_rig_words (&s_rig, "EVAL !wrong 0", "-ERR no program");
}

//  When it has ended, and not for each time that it has begun; as many as a log can take.
TEST (lines_go_to_the_log)
{
    s_rig.hold = OP_EXEC;
    s_eval (0, "LOG 1 verbose;LOG 2 notice;INCR n;LOG 3 warning", "n");
    ck_assert_uint_eq (s_rig.logged.size, 0);
    s_rig.hold = OP_NONE;
    redis_rig_pass (&s_rig, 10);
    buf_add (&s_rig.logged, "", 1);
    ck_assert_str_eq ((const char *) s_rig.logged.data, "2 notice\n3 warning\n");
    for (unsigned round = 0; round < 110; round++)
        s_eval (0, "LOG 2 again;GET n", "n");
    ck_assert_uint_ge (gateway_stats (s_rig.gateway)->scripts_unlogged, 10);
}

//  As clients and as scripts.
TEST (hashes_are_read_and_changed)
{
    static const redis_line_t lines[] = {
        { "HGET h a", "$-1" },
        { "HSET h a 1 b two", ":2" },
        { "HSET h a 5 c 3", ":1" },
        { "HINCRBY h a 2", ":7" },
        { "HINCRBY h new -1", ":-1" },
        { "HINCRBY h b 1", "-ERR hash value is not an integer" },
        { "HINCRBY h b x", "-ERR value is not an integer or out of range" },
        { "HGET h b", "$3\r\ntwo" },
        { "HEXISTS h a", ":1" },
        { "HEXISTS h x", ":0" },
        { "GET h", "-WRONGTYPE Operation against a key holding the wrong kind of value" },
        { "PEXPIRE h 5000", ":1" },
        { "HDEL h a b x", ":2" },
        { "PTTL h", ":5000" },
        { "HDEL h c new", ":2" },
        { "EXISTS h", ":0" },
        { "HDEL h c", ":0" },
        { "SET s text", "+OK" },
        { "HGET s a", "-WRONGTYPE Operation against a key holding the wrong kind of value" },
        { "HSET s a 1", "-WRONGTYPE Operation against a key holding the wrong kind of value" },
        { "HSET h a", "-ERR wrong number of arguments for 'hset' command" },
    };
    REDIS_PLAY (&s_rig, lines);
    s_eval (0, "HINCRBY h me 1;HINCRBY h me 1;PEXPIRE h 9000;HGET h me", "h");
    ck_assert_str_eq (s_said (0), "$1\r\n2\r\n");
    redis_rig_words (&s_rig, "HGET h me", "$1\r\n2");
}

TEST (hashes_keep_their_place_in_a_pipeline)
{
    static const char request[] = "HSET h f 1\r\nPEXPIRE h 5000\r\nHINCRBY h f 2\r\nHGET h f\r\nHDEL h f\r\n"
                                  "EXISTS h\r\n";
    redis_rig_warm (&s_rig, 0);
    redis_rig_says (&s_rig, request, ":1\r\n:1\r\n:3\r\n$1\r\n3\r\n:1\r\n:0\r\n");
    s_rig.local = true;
    redis_rig_says (&s_rig, request, ":1\r\n:1\r\n:3\r\n$1\r\n3\r\n:1\r\n:0\r\n");
}

TEST (too_many_changes_are_none)
{
    buf_t text = BUF_INIT;
    s_limit_keys ();
    for (unsigned at = 0; at < 1025; at++)
        buf_add (&text, "INCR n;", 7);
    buf_add (&text, "PUBLISH c m;PING", 17);
    s_eval (0, (const char *) text.data, "n");
    ck_assert_str_eq (s_said (0), "-" MULTI_TOO_LARGE "\r\n");
    redis_rig_words (&s_rig, "GET n", "$-1");
    buf_clear (&text);
}

TEST (long_scripts_run_elsewhere)
{
    gateway_config_t config = s_config ();
    script_runner_t *runner = script_runner_new (&config, config.script_steps, config.script_bytes);
    s_eval_long (0, 30000);
    ck_assert_ptr_nonnull (s_rig.job);
    ck_assert (!gateway_is_idle (s_rig.gateway));
    redis_rig_send (&s_rig, 1, bytes_str ("SET other 1\r\n")); // Goes on meanwhile
    ck_assert_str_eq (s_said (1), "+OK\r\n");
    script_runner_run (runner, s_rig.job);
    gateway_evaluated (s_rig.gateway, s_rig.question);
    redis_rig_turn (&s_rig);
    ck_assert_str_eq (s_said (0), "$1\r\n1\r\n");
    s_eval_long (0, 200000); // Too long there as well
    script_runner_run (runner, s_rig.job);
    gateway_evaluated (s_rig.gateway, s_rig.question);
    redis_rig_turn (&s_rig);
    ck_assert_str_eq (s_said (0), "-ERR long\r\n");
    redis_rig_words (&s_rig, "GET n", "$1\r\n1");
    s_eval_long (0, 30000);
    redis_connection_destroy (&s_rig.talks[0]); // Its memory is kept until the other thread is done
    script_runner_run (runner, s_rig.job);
    gateway_evaluated (s_rig.gateway, s_rig.question);
    s_eval_long (1, 30000); // This one never comes back
    script_runner_destroy (&runner);
}

static void
s_run_elsewhere (script_runner_t *runner, const char *reply)
{
    script_runner_run (runner, s_rig.job);
    gateway_evaluated (s_rig.gateway, s_rig.question);
    redis_rig_turn (&s_rig);
    ck_assert_str_eq (s_said (0), reply);
}

TEST (a_script_that_was_stopped_is_not_tried_here_again)
{
    gateway_config_t config = s_config ();
    script_runner_t *strict = script_runner_new (&config, 25000, config.script_bytes);
    script_runner_t *runner = script_runner_new (&config, config.script_steps, config.script_bytes);
    s_eval_long (0, 30000);
    s_run_elsewhere (strict, "-ERR long\r\n");
    s_eval (0, "PING", ""); // Others are
    ck_assert_str_eq (s_said (0), "+PONG\r\n");
    s_runs = 0;
    s_eval_long (0, 30000);
    ck_assert_uint_eq (s_runs, 0);
    s_run_elsewhere (runner, "$1\r\n1\r\n");
    s_runs = 0;
    s_eval_long (0, 30000); // It has ended well
    ck_assert_uint_eq (s_runs, 1);
    s_run_elsewhere (strict, "-ERR long\r\n");
    s_eval_long (0, 30000); // The other thread has no memory
    gateway_evaluated (s_rig.gateway, s_rig.question);
    redis_rig_turn (&s_rig);
    ck_assert_str_eq (s_said (0), "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
    script_runner_destroy (&runner);
    script_runner_destroy (&strict);
}

TEST (a_script_that_found_no_room_is_not_tried_here_again)
{
    buf_t text = BUF_INIT;
    for (unsigned at = 0; at < 30000; at++)
        buf_add (&text, "PING;", 5);
    buf_add (&text, "PING", 5);
    for (unsigned away = 0; away < 16; away++) {
        s_eval (1, (const char *) text.data, "");
        redis_connection_destroy (&s_rig.talks[1]);
        s_rig.talks[1] = redis_connection_new (s_rig.gateway, "127.0.0.1:50000", "127.0.0.1:6380", &s_rig);
    }
    s_runs = 0;
    for (unsigned time = 0; time < 3; time++) {
        s_eval (0, (const char *) text.data, "");
        ck_assert_ptr_nonnull (strstr (s_said (0), "-BUSY"));
    }
    ck_assert_uint_eq (s_runs, 1);
    buf_clear (&text);
}
