//  check_forward_connection: the order and the deadlines of a Redis connection's records.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/net.h"
#include "protocol/status.h"

#define S_ID(number) (WIRE_ID_GATEWAY | UINT64_C (1) << 32 | WIRE_ID_IN_ORDER | (number))

static void
s_set_up (void)
{
    net_begin (&(forward_config_t) { .gateway_deadline = 1000 });
}

//  Consecutive records use different keys of one partition.
static void
s_ask (uint64_t number, op_t op)
{
    buf_t body = BUF_INIT;
    bytes_t key = number % 2 ? owners_key (4) : owners_other_key (4);
    value_t value = value_int ((int64_t) number);
    wire_begin (&body);
    wire_request (&body, S_ID (number), op, bytes_str ("map"), &key, op == OP_PUT ? &value : NULL, NULL);
    owners_say (net, "", false, &body);
    buf_clear (&body);
    owners_run (net);
}

TEST_CASE ("connection", .setup = s_set_up, .teardown = net_tear_down);

TEST_LOOP (nothing_overtakes_a_lost_read_of_another_key, 0, 2)
{
    net->lose_requests = 1;
    s_ask (1, OP_GET);
    s_ask (2, _i ? OP_PUT : OP_GET);
    net->numbers[4] = 7;
    owners_pass (net, 600);
    net_answered ("", S_ID (1), ZGRID_OK, 7);
    net_answered ("", S_ID (2), ZGRID_OK, _i ? 2 : 7);
    net_all_gone ();
}

TEST (time_behind_earlier_records_does_not_count)
{
    net->refuse = ZGRID_TRYAGAIN;
    net->refuse_count = 1;
    net->refuse_retry = 800;
    s_ask (1, OP_GET);
    s_ask (2, OP_PUT);
    net->no_sessions = true; // This delays only the write
    owners_pass (net, 1200);
    net->no_sessions = false;
    owners_pass (net, 300);
    net_answered ("", S_ID (2), ZGRID_OK, 2);
}

TEST (a_timeout_at_the_gateways_deadline_cancels_the_records_that_waited)
{
    net->lose_requests = UINT32_MAX;
    s_ask (1, OP_GET);
    owners_pass (net, 990);
    s_ask (2, OP_PUT);
    net->lose_requests = 0;
    owners_pass (net, 15);
    net_answered ("", S_ID (1), ZGRID_TIMEOUT, 0);
    net_answered ("", S_ID (2), ZGRID_TIMEOUT, 0);
    ck_assert_uint_eq (net->run_count, 0);
    net_all_gone ();
}

TEST_LOOP (a_refusal_cancels_the_push_that_waited_and_a_deletion_only_if_the_partition_is_down, 0, 3)
{
    static const refusal_t reasons[] = { REFUSAL_NONE, REFUSAL_MIN_SYNC, REFUSAL_DISK };
    static const uint8_t push[] = { 0x92, 0xa5, 'R', 'P', 'U', 'S', 'H', 0xa1, 'x' };
    const value_t value = { .kind = VALUE_TREE, .bytes = bytes_of (push, sizeof push) };
    const bytes_t key = owners_other_key (4);
    buf_t body = BUF_INIT;
    net->refuse = ZGRID_UNAVAILABLE;
    net->refuse_count = UINT32_MAX;
    net->refuse_reason = reasons[_i];
    s_ask (1, OP_PUT);
    owners_pass (net, 500);
    wire_begin (&body);
    wire_request (&body, S_ID (2), OP_UPDATE, bytes_str ("map"), &key, &value, NULL);
    owners_say (net, "", false, &body);
    buf_clear (&body);
    s_ask (3, OP_DEL);
    for (unsigned ms = 0; ms < 1000 && !owners_answer (net, "", S_ID (1)); ms++)
        owners_pass (net, 1);
    net->refuse_count = 0;
    owners_pass (net, 500);
    net_answered ("", S_ID (1), ZGRID_UNAVAILABLE, 0);
    net_answered ("", S_ID (2), ZGRID_UNAVAILABLE, 0);
    net_answered ("", S_ID (3), _i ? ZGRID_OK : ZGRID_UNAVAILABLE, 0);
    ck_assert_uint_eq (net->run_count, _i != 0);
    net_all_gone ();
}

//  The gateway would send it again, but by then the connection's next message may have been published.
TEST (a_full_window_does_not_refuse_a_message)
{
    net_tear_down ();
    net_begin (&(forward_config_t) { .gateway_deadline = 1000, .window_records = 2 });
    group_t *group = forward_open (net->forward, bytes_str (""), NULL, 0);
    for (uint64_t number = 1; number <= 4; number++) {
        const request_t request = { .id = S_ID (number), .op = number < 4 ? OP_PUBLISH : OP_NUMSUB };
        bool is_accepted = forward_outside (net->forward, group, &request, 1000, number < 4, net->now);
        ck_assert (is_accepted == (number < 4));
    }
    forward_close (net->forward, group, net->now);
}
