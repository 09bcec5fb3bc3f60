//  check_resp_writer: replies, word for word, for clients of RESP2 and RESP3.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/protocol/resp_writer.h"

#include <math.h>

#include "lib/test.h"
#include "base/mem.h"

static buf_t s_out;

static void
s_tear_down (void)
{
    buf_clear (&s_out);
}

static void
s_all (unsigned protocol)
{
    resp_writer_t say = { &s_out, protocol };
    buf_reset (&s_out);
    resp_write_status (say, "O\r\nK");
    resp_write_error (say, "ERR a\nb");
    resp_write_error_bytes (say, bytes_of ("E\0F", 3));
    resp_write_errorf (say, "ERR %s %d", "x", 7);
    resp_write_int (say, INT64_MIN);
    resp_write_int (say, INT64_MAX);
    resp_write_int (say, 0);
    resp_write_int (say, -10);
    resp_write_bulk (say, bytes_of ("a\r\n\0", 4));
    resp_write_text (say, "");
    resp_write_nil (say);
    resp_write_nil_array (say);
    resp_write_bool (say, true);
    resp_write_bool (say, false);
    resp_write_double (say, 3.5);
    resp_write_double (say, 0.1);
    resp_write_double (say, 1e300);
    resp_write_double (say, INFINITY);
    resp_write_double (say, -INFINITY);
    resp_write_verbatim (say, "txt", bytes_str ("hello"));
    resp_write_array (say, 12);
    resp_write_map (say, 3);
    resp_write_set (say, 4);
    resp_write_push (say, 2);
}

#define LINES_START                                                                                          \
    "+O  K\r\n-ERR a b\r\n-E\0F\r\n-ERR x 7\r\n"                                                             \
    ":-9223372036854775808\r\n:9223372036854775807\r\n:0\r\n:-10\r\n"                                        \
    "$4\r\na\r\n\0\r\n$0\r\n\r\n"

TEST_CASE ("say", .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (replies_are_words_of_the_protocol)
{
    static const char two[] = LINES_START
        "$-1\r\n*-1\r\n:1\r\n:0\r\n$3\r\n3.5\r\n"
        "$19\r\n0.10000000000000001\r\n$23\r\n1.0000000000000001e+300\r\n"
        "$3\r\ninf\r\n$4\r\n-inf\r\n$5\r\nhello\r\n*12\r\n*6\r\n*4\r\n*2\r\n";
    s_all (2);
    ck_assert (bytes_equal (buf_bytes (&s_out), bytes_of (two, sizeof two - 1)));
    static const char three[] = LINES_START "_\r\n_\r\n#t\r\n#f\r\n,3.5\r\n,0.10000000000000001\r\n"
                                            ",1.0000000000000001e+300\r\n,inf\r\n,-inf\r\n=9\r\ntxt:hello\r\n"
                                            "*12\r\n%3\r\n~4\r\n>2\r\n";
    s_all (3);
    ck_assert (bytes_equal (buf_bytes (&s_out), bytes_of (three, sizeof three - 1)));
}

TEST (long_errors_are_cut_and_long_bulks_are_not)
{
    static char text[5000];
    memset (text, 'x', sizeof text - 1);
    resp_writer_t say = { &s_out, 2 };
    buf_reset (&s_out);
    resp_write_errorf (say, "%s", text);
    ck_assert_uint_eq (s_out.size, 1 + 1023 + 2);
    buf_reset (&s_out);
    resp_write_text (say, text);
    ck_assert_uint_eq (s_out.size, 7 + 4999 + 2);
    ck_assert_int_eq (memcmp (s_out.data, "$4999\r\n", 7), 0);
}

TEST (without_memory_the_buffer_says_so)
{
    for (int what = 0; what < 4; what++) {
        buf_clear (&s_out);
        resp_writer_t say = { &s_out, 3 };
        mem_fail_at (1);
        if (what == 0)
            resp_write_status (say, "OK");
        else if (what == 1)
            resp_write_bulk (say, bytes_str ("x"));
        else if (what == 2)
            resp_write_verbatim (say, "txt", bytes_str ("x"));
        else
            resp_write_int (say, 5);
        mem_fail_at (0);
        ck_assert (s_out.failed);
        ck_assert_uint_eq (s_out.size, 0);
    }
}
