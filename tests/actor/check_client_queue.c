//  check_client_queue: job queues and collections in the C client, against a real node.
//  SPDX-License-Identifier: MPL-2.0
#include "client/client_impl.h"
#include "one_node.h"

TEST_CASE ("queue", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

TEST (every_form_of_call_sends_an_array_and_refuses_a_broken_one)
{
    zgrid_client_t *client = one_node_clients[1];
    zgrid_bytes_t array = zgrid_str ("\x91\xa1x"), broken = zgrid_str ("\x92\xa1x"), key = zgrid_str ("q");
    zgrid_pipeline_t *pipeline = zgrid_pipeline_new (client);
    zgrid_pipeline_call (pipeline, "NUMSUB", NULL, NULL, &array, NULL);
    zgrid_pipeline_call (pipeline, "UPDATE", "m", &key, &broken, NULL);
    ck_assert_int_eq (zgrid_pipeline_execute (pipeline, 0), ZGRID_PARTIAL);
    ck_assert_int_eq (zgrid_pipeline_entry (pipeline, 0)->status, ZGRID_OK);
    ck_assert_int_eq (zgrid_pipeline_entry (pipeline, 1)->status, ZGRID_MALFORMED);
    zgrid_pipeline_destroy (&pipeline);

    zgrid_future_t *future = zgrid_client_call_future (client, "NUMSUB", NULL, NULL, &array, NULL);
    ck_assert (zgrid_future_wait (future, 0));
    ck_assert_int_eq (zgrid_future_entry (future)->status, ZGRID_OK);
    zgrid_future_destroy (&future);
    future = zgrid_client_call_future (client, "QUERY", "m", &key, &broken, NULL);
    ck_assert_int_eq (zgrid_future_entry (future)->status, ZGRID_MALFORMED);
    zgrid_future_destroy (&future);
    ck_assert_int_eq (
        zgrid_client_call (client, "QUERY", "m", &key, &(zgrid_bytes_t) { NULL, 1 }, NULL, NULL),
        ZGRID_MALFORMED);
}
