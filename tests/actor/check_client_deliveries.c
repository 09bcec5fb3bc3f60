//  check_client_deliveries: renewed jobs, dead letters, and the timeouts of taking a job or a lock.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <sys/wait.h>

#include "client/renewer.h"
#include "one_client.h"
#include "one_node.h"

#define S_QUEUE zgrid_str ("q")
#define S_HOUR 3600000

TEST_CASE ("deliveries", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static zgrid_delivery_t *
s_take (zgrid_client_t *client, zgrid_bytes_t queue, uint32_t lease_ms, uint32_t max_attempts)
{
    zgrid_delivery_options_t options = ZGRID_DELIVERY_OPTIONS_INIT;
    options.lease_ms = lease_ms;
    options.max_attempts = max_attempts;
    zgrid_delivery_t *delivery;
    ck_assert_int_eq (zgrid_delivery_take (&delivery, client, "m", queue, &options), ZGRID_OK);
    ck_assert_str_eq (zgrid_delivery_job (delivery)->value.data, "job");
    return delivery;
}

static zgrid_delivery_t *
s_push_and_take (zgrid_client_t *client, uint32_t lease_ms, uint32_t max_attempts)
{
    zgrid_bytes_t value = zgrid_str ("job");
    ck_assert_int_eq (zgrid_push (client, "m", S_QUEUE, &value, 1, NULL), ZGRID_OK);
    return s_take (client, S_QUEUE, lease_ms, max_attempts);
}

static const char *
s_receipt (const zgrid_delivery_t *delivery)
{
    return zgrid_delivery_job (delivery)->receipt;
}

//  Makes the thread renew a long lease now, and waits until it has handled the reply.
static void
s_renew_now (zgrid_delivery_t *delivery)
{
    pthread_mutex_lock (&delivery->renewer->mutex);
    delivery->lease.due_at = 0;
    renewer_wake (delivery->renewer);
    while (delivery->lease.due_at == 0)
        renewer_sleep (delivery->renewer, wait_clock () + 5);
    pthread_mutex_unlock (&delivery->renewer->mutex);
}

//  A slow machine can miss a renewal, so the lease grows until one has been outlasted.
TEST_LOOP (a_job_outlasts_its_lease, 0, 2)
{
    int status = ZGRID_NOTFOUND;
    for (uint32_t lease_ms = 300; status != ZGRID_OK; lease_ms *= 2) {
        zgrid_delivery_t *delivery = s_push_and_take (one_node_clients[_i], lease_ms, 0);
        if (zgrid_delivery_wait (delivery, 2 * (int) lease_ms) == ZGRID_OK)
            status = zgrid_ack (one_node_clients[_i], "m", S_QUEUE, s_receipt (delivery));
        zgrid_delivery_destroy (&delivery);
    }
}

TEST_LOOP (a_lease_that_the_server_has_ended_is_lost, 0, 2)
{
    zgrid_delivery_t *delivery = s_push_and_take (one_node_clients[_i], S_HOUR, 0);
    struct pollfd item = { zgrid_delivery_fd (delivery), POLLIN, 0 };
    ck_assert_int_eq (zgrid_extend (one_node_clients[_i], "m", S_QUEUE, s_receipt (delivery), S_HOUR),
                      ZGRID_OK);
    ck_assert_int_eq (poll (&item, 1, 0), 0);
    ck_assert_int_eq (zgrid_release (one_node_clients[1 - _i], "m", S_QUEUE, s_receipt (delivery)), ZGRID_OK);
    s_renew_now (delivery);
    ck_assert_int_eq (poll (&item, 1, -1), 1);
    ck_assert_int_eq (zgrid_delivery_status (delivery), ZGRID_NOTFOUND);
    zgrid_delivery_destroy (&delivery);
}

TEST (a_lease_that_runs_out_unconfirmed_is_lost)
{
    zgrid_delivery_t *delivery = s_push_and_take (one_node_clients[1], 500, 0);
    zgrid_client_destroy (&one_node_clients[0]);
    zgrid_node_destroy (&one_node);
    ck_assert_int_ne (zgrid_delivery_wait (delivery, -1), ZGRID_OK);
    zgrid_delivery_destroy (&delivery);
}

TEST_LOOP (a_renewal_that_crosses_the_commit_is_not_a_loss, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_delivery_t *delivery = s_push_and_take (client, S_HOUR, 0);
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    zgrid_transaction_ack (transaction, "m", S_QUEUE, s_receipt (delivery));
    zgrid_transaction_require (transaction, "m", zgrid_str ("missing"), 5);
    ck_assert_int_eq (zgrid_transaction_commit (transaction, 0), ZGRID_MISMATCH);
    s_renew_now (delivery);
    zgrid_transaction_ack (transaction, "m", S_QUEUE, s_receipt (delivery));
    zgrid_transaction_put_int (transaction, "m", "done", 1);
    zgrid_future_t *commit = zgrid_transaction_commit_future (transaction, 0);
    zgrid_transaction_destroy (&transaction);
    while (zgrid_client_exists (one_node_clients[1 - _i], "m", zgrid_str ("done")) != ZGRID_OK)
        zgrid_client_flush (client);
    s_renew_now (delivery);
    ck_assert (zgrid_future_wait (commit, 0));
    ck_assert_int_eq (zgrid_delivery_wait (delivery, -1), ZGRID_OK);
    zgrid_future_destroy (&commit);
    zgrid_delivery_destroy (&delivery);
}

TEST_LOOP (destroying_a_delivery_or_its_client_releases_the_job, 0, 2)
{
    zgrid_delivery_t *delivery = s_push_and_take (one_node_clients[_i], S_HOUR, 0);
    zgrid_delivery_destroy (&delivery);
    delivery = s_take (one_node_clients[_i], S_QUEUE, S_HOUR, 0);
    ck_assert_uint_eq (zgrid_delivery_attempts (delivery), 2);
    zgrid_client_destroy (&one_node_clients[_i]);
    ck_assert_int_eq (zgrid_delivery_status (delivery), ZGRID_UNAVAILABLE);
    zgrid_delivery_destroy (&delivery);
    zgrid_job_t job;
    ck_assert_int_eq (zgrid_take (one_node_clients[1 - _i], "m", S_QUEUE, 0, 0, &job), ZGRID_OK);
}

TEST (a_forked_child_leaves_the_job_to_its_parent)
{
    zgrid_delivery_t *delivery = s_push_and_take (one_node_clients[1], S_HOUR, 0);
    pid_t child = fork ();
    int status = zgrid_delivery_status (delivery);
    if (child == 0) {
        zgrid_delivery_destroy (&delivery);
        _exit (status != ZGRID_UNAVAILABLE);
    }
    ck_assert (waitpid (child, &status, 0) == child && status == 0);
    ck_assert_int_eq (zgrid_ack (one_node_clients[1], "m", S_QUEUE, s_receipt (delivery)), ZGRID_OK);
    zgrid_delivery_destroy (&delivery);
}

TEST_LOOP (dead_letters_keep_their_reason_and_can_be_requeued, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    char reason[1030], name[16];
    (void) snprintf (reason, sizeof reason, "%01023d\xc3\xa9",
                     7); // The limit falls within the last character
    for (int at = 0; at < 4; at++) {
        zgrid_delivery_t *delivery = s_push_and_take (client, S_HOUR, 1);
        const char *receipt = s_receipt (delivery);
        ck_assert_str_eq (zgrid_delivery_reason (delivery), "");
        ck_assert_int_eq (zgrid_release_failed (client, "m", S_QUEUE, receipt, 0, "\xff"), ZGRID_MALFORMED);
        ck_assert_int_eq (zgrid_release_failed (client, "m", S_QUEUE, receipt, 0, reason), ZGRID_OK);
        ck_assert_int_eq (zgrid_delivery_wait (delivery, -1), ZGRID_OK);
        zgrid_delivery_destroy (&delivery);
    }
    zgrid_delivery_t *dead = s_take (client, zgrid_queue_dead (S_QUEUE, name, sizeof name), S_HOUR, 0);
    reason[1023] = 0;
    ck_assert_str_eq (zgrid_delivery_reason (dead), reason);
    uint64_t moved;
    ck_assert (zgrid_queue_requeue_dead (client, "m", S_QUEUE, 1, &moved) == ZGRID_OK && moved == 1);
    ck_assert (zgrid_queue_requeue_dead (client, "m", S_QUEUE, 0, &moved) == ZGRID_OK && moved == 2);
    ck_assert (zgrid_queue_requeue_dead (client, "m", S_QUEUE, 0, &moved) == ZGRID_OK && moved == 0);
    zgrid_delivery_destroy (&dead);
}

TEST (a_lock_that_timed_out_does_not_stay_held)
{
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = S_HOUR;
    options.timeout_ms = 50;
    zgrid_lock_t *holder, *late;
    ck_assert_int_eq (zgrid_lock_acquire (&holder, one_node_clients[0], "m", S_QUEUE, NULL), ZGRID_OK);
    ck_assert_int_eq (zgrid_lock_acquire (&late, one_node_clients[1], "m", S_QUEUE, &options), ZGRID_TIMEOUT);
    zgrid_lock_destroy (&holder);
    ck_assert_int_eq (zgrid_lock_acquire (&holder, one_node_clients[0], "m", S_QUEUE, NULL), ZGRID_OK);
    zgrid_lock_destroy (&holder);
}

TEST_CASE ("frozen", .setup = one_setup, .teardown = one_teardown, .timeout = TEST_TIMEOUT);

TEST (a_timeout_bounds_the_whole_call)
{
    zgrid_lock_options_t campaign = ZGRID_LOCK_OPTIONS_INIT;
    zgrid_delivery_options_t take = ZGRID_DELIVERY_OPTIONS_INIT;
    campaign.timeout_ms = take.timeout_ms = 100;
    (void) zgrid_client_set_timeout (one_client, S_HOUR);
    one_set (FAKE_DROP, 1000000);
    zgrid_lock_t *lock;
    zgrid_delivery_t *delivery;
    ck_assert_int_eq (zgrid_election_campaign (&lock, one_client, NULL, "shop", &campaign), ZGRID_TIMEOUT);
    ck_assert (reply_is_transient (zgrid_delivery_take (&delivery, one_client, "m", S_QUEUE, &take)));
    ck_assert (!lock && !delivery);
    one_set (FAKE_DROP, 0);
}
