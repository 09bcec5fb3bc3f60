//  check_resp_error: only the first words of a Redis error give its reason.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "redis/protocol/resp_error.h"

TEST_CASE ("resp_error", .timeout = TEST_TIMEOUT);

TEST (a_code_is_a_whole_word_at_the_start)
{
    static const struct {
        const char *reply;
        resp_error_t error;
    } cases[] = {
        { "-OOM command not allowed\r\n", RESP_ERROR_OOM },
        { "-BUSY\r\n", RESP_ERROR_BUSY },
        { "-ERR no such key", RESP_ERROR_NO_SUCH_KEY },
        { "-ERR unknown command 'DUMP'\r\n", RESP_ERROR_UNKNOWN_COMMAND },
        { "-BUSYGROUP Consumer Group name already exists\r\n", RESP_ERROR_OTHER },
        { "-ERR the key is called OOM\r\n", RESP_ERROR_OTHER },
        { "+OOM is only a status here\r\n", RESP_ERROR_OTHER },
        { "-", RESP_ERROR_OTHER },
        { "", RESP_ERROR_OTHER },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++)
        ck_assert_msg (resp_error_of_reply (bytes_str (cases[at].reply)) == cases[at].error, "%s",
                       cases[at].reply);
}
