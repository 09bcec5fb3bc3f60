//  service_worker: the C worker of check_client_service.py. Usage: service_worker URL
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <zgrid.h>

#define S_MAP "default"
#define S_QUEUE zgrid_str ("results")
#define S_PAUSE_MS 100

typedef struct {
    zgrid_fence_t fence;
    const char *receipt;
    char player[64], points[24];
} game_result_t;

static int
s_record (zgrid_transaction_t *transaction, void *arg)
{
    const game_result_t *result = arg;
    zgrid_bytes_t words[] = { zgrid_str ("ZINCRBY"), zgrid_str (result->points), zgrid_str (result->player) };
    zgrid_transaction_command (transaction, "game", zgrid_str ("scores"), words, 3, NULL, NULL);
    zgrid_transaction_add (transaction, "game", zgrid_str ("played"), 1, NULL);
    zgrid_transaction_ack (transaction, S_MAP, S_QUEUE, result->receipt);
    return zgrid_transaction_require_lock (transaction, result->fence);
}

static int
s_work (zgrid_client_t *client, zgrid_fence_t fence, const zgrid_job_t *job)
{
    game_result_t result = { .fence = fence, .receipt = job->receipt };
    char ms[8];
    if (sscanf (job->value.data, "{ \"player\": \"%63[^\"]\", \"points\": %23[-0-9], \"ms\": %7[0-9]",
                result.player, result.points, ms)
        != 3)
        return zgrid_release_failed (client, S_MAP, S_QUEUE, job->receipt, 0, "the job is not a game result");
    (void) poll (NULL, 0, (int) strtol (ms, NULL, 10));
    return zgrid_client_transact (client, s_record, &result, 0);
}

static void
s_lead (zgrid_client_t *client, zgrid_lock_t *leader)
{
    zgrid_delivery_options_t options = ZGRID_DELIVERY_OPTIONS_INIT;
    options.lease_ms = 1000;
    options.wait_ms = 1000;
    options.max_attempts = 50;
    printf ("leading\n");
    (void) fflush (stdout);
    for (int status = ZGRID_OK; status != ZGRID_FENCED && zgrid_lock_status (leader) == ZGRID_OK;) {
        zgrid_delivery_t *delivery;
        status = zgrid_delivery_take (&delivery, client, S_MAP, S_QUEUE, &options);
        if (status == ZGRID_OK)
            status = s_work (client, zgrid_lock_fence (leader), zgrid_delivery_job (delivery));
        zgrid_delivery_destroy (&delivery);
        if (status != ZGRID_OK && status != ZGRID_NOTFOUND) {
            (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
            (void) poll (NULL, 0, S_PAUSE_MS);
        }
    }
}

int
main (int argc, char **argv)
{
    if (argc != 2)
        return EXIT_FAILURE;
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argv[1];
    zgrid_lock_options_t election = ZGRID_LOCK_OPTIONS_INIT;
    election.lease_ms = 2000;
    zgrid_client_t *client;
    while (zgrid_client_new (&client, &options) != ZGRID_OK)
        (void) poll (NULL, 0, S_PAUSE_MS);
    for (;;) {
        zgrid_lock_t *leader;
        if (zgrid_election_campaign (&leader, client, NULL, "shop", &election) == ZGRID_OK)
            s_lead (client, leader);
        zgrid_lock_destroy (&leader);
        (void) poll (NULL, 0, S_PAUSE_MS);
    }
}
