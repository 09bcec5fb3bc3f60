//  check_script_text: texts of scripts by their digest, and what their first line may say.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/test.h"
#include "redis/protocol/script_text.h"
#include "redis/protocol/confinement.h"

static script_texts_t s_texts;

static void
s_tear_down (void)
{
    script_texts_clear (&s_texts);
}

TEST_CASE ("all", .teardown = s_tear_down);

TEST (a_text_is_found_by_its_digest)
{
    char id[SCRIPT_ID_SIZE + 1], small[SCRIPT_ID_SIZE + 1];
    bytes_t text;
    script_id (bytes_str ("abc"), id);
    ck_assert_str_eq (id, "a9993e364706816aba3e25717850c26c9cd0d89d");
    ck_assert (!script_texts_find (&s_texts, bytes_str (id), &text, small));
    script_texts_add (&s_texts, bytes_str ("abc"), id);
    script_texts_add (&s_texts, bytes_str ("abc"), id);
    ck_assert_uint_eq (s_texts.bytes, 3);
    ck_assert (
        script_texts_find (&s_texts, bytes_str ("A9993E364706816ABA3E25717850C26C9CD0D89D"), &text, small));
    ck_assert (bytes_equal (text, bytes_str ("abc")));
    ck_assert_str_eq (small, id);
    ck_assert (
        !script_texts_find (&s_texts, bytes_str ("a9993e364706816aba3e25717850c26c9cd0d89g"), &text, small));
    ck_assert (!script_texts_find (&s_texts, bytes_str ("abc"), &text, small));
}

//  As redis-py 4 has them.
TEST (some_are_known_before_they_are_sent)
{
    static const char *const ids[] = { "c3f8721cbb97f72bc19e972846bd7aaf91901658",
                                       "a4e8783852e6b949f9ef3a97212805108459a890",
                                       "1cac51482acf5858da00f6d685d68f886cd6b6b2" };
    for (size_t at = 0; at < sizeof ids / sizeof ids[0]; at++) {
        char id[SCRIPT_ID_SIZE + 1];
        bytes_t text;
        ck_assert (script_texts_find (&s_texts, bytes_str (ids[at]), &text, id));
        script_id (text, id);
        ck_assert_str_eq (id, ids[at]);
    }
}

TEST (there_is_room_for_many_and_not_for_all)
{
    char id[SCRIPT_ID_SIZE + 1], small[SCRIPT_ID_SIZE + 1], text[32];
    unsigned found = 0;
    bytes_t whole;
    for (unsigned pass = 0; pass < 2; pass++)
        for (unsigned at = 0; at < 500; at++) {
            snprintf (text, sizeof text, "return %u", at);
            script_id (bytes_str (text), id);
            if (pass)
                found += script_texts_find (&s_texts, bytes_str (id), &whole, small);
            else
                script_texts_add (&s_texts, bytes_str (text), id);
        }
    ck_assert_uint_ge (found, 495);
    size_t size = SCRIPT_TEXTS_BYTES / 2 + 1;
    char *large = calloc (1, size + 1);
    for (char letter = 'a'; letter < 'd'; letter++) {
        large[0] = letter;
        script_id (bytes_of (large, size), id);
        script_texts_add (&s_texts, bytes_of (large, size), id);
        ck_assert (script_texts_find (&s_texts, bytes_str (id), &whole, small));
        ck_assert_uint_le (s_texts.bytes, SCRIPT_TEXTS_BYTES);
    }
    free (large);
}

TEST (the_first_line_may_have_flags)
{
    static const struct {
        const char *text, *body, *why;
        bool reads;
    } rows[] = {
        { "return 1", "return 1", "", false },
        { "", "", "", false },
        { "#!lua\nreturn 1", "\nreturn 1", "", false },
        { "#!lua flags=no-writes\nreturn 1", "\nreturn 1", "", true },
        { "#!lua flags=allow-oom,no-writes,allow-stale\n", "\n", "", true },
        { "#!lua", NULL, "ERR Invalid script shebang", false },
        { "#!perl\n", NULL, "ERR Unexpected engine in script shebang: #!perl", false },
        { "#!lua flags=x\n", NULL, "ERR Unexpected flag in script shebang: x", false },
        { "#!lua name=x\n", NULL, "ERR Unknown lua shebang option: name=x", false },
    };
    for (size_t at = 0; at < sizeof rows / sizeof rows[0]; at++) {
        buf_t why = BUF_INIT;
        bytes_t body;
        bool reads, good = script_body (bytes_str (rows[at].text), &body, &reads, &why);
        ck_assert_int_eq (good, rows[at].body != NULL);
        ck_assert (bytes_equal (buf_bytes (&why), bytes_str (rows[at].why)));
        ck_assert (!good || (bytes_equal (body, bytes_str (rows[at].body)) && reads == rows[at].reads));
        buf_clear (&why);
    }
}

TEST (scripts_that_name_only_their_keys_are_confined)
{
    static const char *const texts[] = {
        "return 1", "if redis.call('INCR', KEYS[1]) == 1 then redis.pcall(\"expire\",KEYS[2], ARGV[1]) end",
        "local key = KEYS[1]\r\nlocal now = redis.call('TIME')[1] return redis.call('ZADD', key, now, 1)"
    };
    for (size_t at = 0; at < sizeof texts / sizeof *texts; at++)
        ck_assert_msg (script_is_confined (bytes_str (texts[at])), "%s", texts[at]);
}

TEST (scripts_that_could_reach_other_keys_are_not_confined)
{
    static const char *const texts[] = { "redis.call('GET', ARGV[1])",
                                         "redis.call('GET', KEYS[1] .. ':meta')",
                                         "redis.call('DEL', KEYS[1], 'other')",
                                         "redis.call('RENAME', KEYS[1], 'other')",
                                         "redis.call('PUBLISH', KEYS[1], 1)",
                                         "redis.call('SPUBLISH', KEYS[1], 1)",
                                         "redis.call('DBSIZE')",
                                         "redis.call(ARGV[1], KEYS[1])",
                                         "local call = redis.call",
                                         "server.call('GET', 'other')",
                                         "_G[ARGV[1]].call('GET', 'other')",
                                         "loadstring(ARGV[1])()",
                                         "KEYS[1] = 'other' redis.call('GET', KEYS[1])",
                                         "local key = KEYS[1] .. 'x' redis.call('GET', key)",
                                         "local key = KEYS[1]; key = 'x' redis.call('GET', key)",
                                         "local key = 'x' -- local key = KEYS[1]\nredis.call('GET', key)",
                                         "redis.call('" };
    for (size_t at = 0; at < sizeof texts / sizeof *texts; at++)
        ck_assert_msg (!script_is_confined (bytes_str (texts[at])), "%s", texts[at]);
}
