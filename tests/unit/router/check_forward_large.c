//  check_forward_large: what may pass a large record, and when it is sent.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "base/prefault.h"
#include "lib/net.h"
#include "protocol/status.h"

#define S_LARGE (3U << 20) // Two of these do not fit into the window
#define S_ID(connection, number) (WIRE_ID_GATEWAY | (uint64_t) (connection) << 32 | (number))

//  Sends a gateway's PUT with a value of that size.
static void
s_put_large (uint64_t id, uint32_t partition, size_t size)
{
    buf_t body = BUF_INIT;
    uint8_t *zeros = mem_alloc_zero (1, size);
    const bytes_t key = owners_key (partition);
    const value_t value = value_bytes (bytes_of (zeros, size));
    wire_begin (&body);
    wire_request (&body, id, OP_PUT, bytes_str ("map"), &key, &value, NULL);
    owners_say (net, "", false, &body);
    buf_clear (&body);
    mem_free (zeros);
    owners_run (net);
}

static void
s_put_small (uint64_t id, uint32_t partition)
{
    owners_ask (net, "", id, OP_PUT, partition, 7, NULL);
    owners_run (net);
}

static bool
s_is_stored (uint64_t id)
{
    const answer_t *answer = owners_answer (net, "", id);
    return answer && answer->status == ZGRID_OK;
}

TEST_CASE ("large records", .setup = net_set_up, .teardown = net_tear_down);

TEST (only_other_connections_pass_a_large_write_in_its_partition)
{
    net->lose_requests = 1;
    s_put_large (S_ID (1, 1), 4, S_LARGE);
    s_put_small (S_ID (1, 2), 4);
    s_put_small (S_ID (2, 3), 4);
    ck_assert (!s_is_stored (S_ID (1, 2)) && s_is_stored (S_ID (2, 3)));
    ck_assert_uint_eq (net->bodies, 2);
    owners_pass (net, 1000);
    ck_assert (s_is_stored (S_ID (1, 1)) && s_is_stored (S_ID (1, 2)));
    ck_assert_int_eq (net->runs[2].value, 7);
    ck_assert_uint_eq (net->passable_bodies, 2);
    net_all_gone ();
}

TEST (a_large_write_waits_for_the_earlier_write_of_its_key)
{
    net->lose_requests = 1;
    s_put_small (S_ID (1, 1), 4);
    s_put_large (S_ID (1, 2), 4, S_LARGE);
    ck_assert_uint_eq (net->large_bodies, 0);
    owners_pass (net, 600);
    ck_assert (s_is_stored (S_ID (1, 2)));
    ck_assert_int_eq (net->runs[0].value, 7);
}

TEST (large_writes_take_turns_and_their_wait_does_not_count_toward_the_deadline)
{
    net->dead[1] = true;
    s_put_large (S_ID (1, 1), 1, S_LARGE);
    s_put_large (S_ID (2, 2), 5, S_LARGE);
    s_put_large (S_ID (3, 3), 2, S_LARGE);
    s_put_small (S_ID (4, 4), 2);
    ck_assert (net->large_bodies == 1 && s_is_stored (S_ID (4, 4)));
    owners_pass (net, 6000);
    ck_assert (s_is_stored (S_ID (2, 2)) && s_is_stored (S_ID (3, 3)));
    ck_assert_uint_eq (net->runs[1].partition, 5);
    net_all_gone ();
}

TEST (only_the_first_attempt_of_a_large_write_to_an_ap_map_can_be_passed)
{
    net->ap = true;
    owners_publish (net);
    net->lose_requests = 1;
    s_put_large (S_ID (1, 1), 4, S_LARGE);
    ck_assert (net->large_bodies == 1 && net->passable_bodies == 1);
    owners_pass (net, 1000);
    ck_assert (s_is_stored (S_ID (1, 1)));
    ck_assert (net->large_bodies == 2 && net->passable_bodies == 1);
}

TEST (a_retry_of_a_large_write_to_an_ap_map_never_passes_slices)
{
    net->ap = true;
    owners_publish (net);
    net->lose_requests = 1;
    net->is_slicing = true;
    s_put_large (S_ID (1, 1), 4, S_LARGE);
    owners_pass (net, 4500);
    ck_assert_uint_eq (net->large_bodies, 1);
    net->is_slicing = false;
    owners_pass (net, 300);
    ck_assert (s_is_stored (S_ID (1, 1)));
}

TEST (the_memory_for_a_body_is_prepared_over_several_turns)
{
    s_put_large (S_ID (1, 1), 4, PREFAULT_MIN);
    s_put_small (S_ID (2, 2), 4);
    ck_assert (net->large_bodies == 0 && s_is_stored (S_ID (2, 2)));
    owners_pass (net, PREFAULT_MIN / PREFAULT_STEP + 1);
    ck_assert (s_is_stored (S_ID (1, 1)));
    net_all_gone ();
}

TEST_LOOP (a_request_is_sent_again_only_when_a_transfer_has_stopped, 0, 2)
{
    net->lose_requests = 1;
    net->progress_until = net->now + 3000;
    s_put_large (S_ID (1, 1), 4, _i ? S_LARGE : 1);
    owners_pass (net, 3499);
    ck_assert_uint_eq (forward_stats (net->forward)->resent, 0);
    owners_pass (net, 2);
    ck_assert (s_is_stored (S_ID (1, 1)));
}

TEST (a_transfer_does_not_extend_the_deadline_of_a_write)
{
    net->lose_requests = 1;
    net->progress_until = UINT64_MAX;
    s_put_large (S_ID (1, 1), 4, S_LARGE);
    owners_pass (net, 5001);
    ck_assert_uint_eq (owners_answer (net, "", S_ID (1, 1))->status, ZGRID_MAYBE);
    ck_assert_uint_eq (net->large_bodies, 1);
}
