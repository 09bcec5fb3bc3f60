//  check_consumer_attempts: the empty reads of many consumers are recorded with few writes.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "data/collections/collection.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/queues/consumer_attempts.h"

static rig_t s_rig;

static void
s_teardown (void)
{
    rig_close (&s_rig);
}

//  The word # stands for the consumer with this number.
static answer_t
s_command (op_t op, const char *line, unsigned consumer)
{
    char name[16];
    snprintf (name, sizeof name, "c%u", consumer);
    uint32_t count = 1;
    for (const char *at = line; *at; at++)
        count += *at == ' ';
    buf_t words = BUF_INIT;
    wire_add_array (&words, count);
    for (bytes_t rest = bytes_str (line); count--;) {
        bytes_t word = bytes_cut (&rest, ' ');
        wire_add_bytes (&words, bytes_is (word, "#") ? bytes_str (name) : word);
    }
    rig_request_t request = rig_words (op, "stream", NULL, "");
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    answer_t answer = rig_ask (&s_rig, &request);
    buf_clear (&words);
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    return answer;
}

//  Reads as a gateway does, and returns the number of consumers that had to write.
static unsigned
s_poll (unsigned consumers)
{
    unsigned writes = 0;
    for (unsigned at = 0; at < consumers; at++)
        if (s_command (OP_QUERY, "XREADY g > #", at).value.integer == XREADY_ATTEMPT) {
            (void) s_command (OP_UPDATE, "XREADGROUP g # > 0", at);
            writes++;
        }
    return writes;
}

static void
s_begin (unsigned consumers)
{
    rig_open (&s_rig, 1, 1);
    storage_clocks (s_rig.storage[0], s_rig.moment);
    (void) s_command (OP_UPDATE, "XGROUP_CREATE g 0 MKSTREAM", 0);
    ck_assert_uint_eq (s_poll (consumers), consumers);
    rig_pass (&s_rig, 5000);
}

TEST_CASE ("attempts", .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (a_round_takes_two_writes)
{
    s_begin (300);
    uint64_t before = s_rig.storage[0]->partitions[0].sequence;
    ck_assert_uint_eq (s_poll (300) + s_poll (300), 1);
    rig_pass (&s_rig, 1300);
    ck_assert_uint_eq (s_rig.storage[0]->partitions[0].sequence, before + 2);
    for (unsigned at = 1; at < 300; at++)
        ck_assert_int_eq (s_command (OP_QUERY, "XREADY g > #", at).value.integer, XREADY_NOTHING);
}

TEST (a_deleted_consumer_does_not_return)
{
    s_begin (3);
    ck_assert_uint_eq (s_poll (3), 1);
    (void) s_command (OP_UPDATE, "XGROUP_DELCONSUMER g #", 2);
    rig_pass (&s_rig, 1300);
    ck_assert_int_eq (s_command (OP_UPDATE, "XGROUP_CREATECONSUMER g #", 2).value.integer, 1);
}

TEST (readers_write_for_themselves_once_a_round_is_full)
{
    s_begin (1000);
    ck_assert_uint_gt (s_poll (1000), 1);
    rig_pass (&s_rig, 300);
    ck_assert_uint_eq (s_poll (1000), 0);
}
