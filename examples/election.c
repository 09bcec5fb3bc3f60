//  election: waits to become the leader, schedules three jobs while it leads, and resigns.
//  SPDX-License-Identifier: MPL-2.0
//
//      election ENDPOINT
#include <stdio.h>
#include <stdlib.h>
#include <zgrid.h>

static int
s_lead (zgrid_client_t *client, zgrid_lock_t *leader)
{
    static const char *const jobs[] = { "backup", "report", "cleanup" };
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    int status = transaction ? ZGRID_OK : ZGRID_NOMEM;
    //  The lease renews itself. zgrid_lock_wait paces the loop, and returns early if the leadership is lost
    for (int at = 0; at < 3 && status == ZGRID_OK && zgrid_lock_wait (leader, 10) == ZGRID_OK; at++) {
        zgrid_transaction_require_lock (transaction, zgrid_lock_fence (leader));
        zgrid_transaction_put (transaction, "jobs", zgrid_str ("next"), zgrid_str (jobs[at]), NULL);
        status = zgrid_transaction_commit (transaction, 0);
        printf ("%s: %s\n", jobs[at], zgrid_status_name (status));
    }
    zgrid_transaction_destroy (&transaction);
    return status;
}

int
main (int argc, char **argv)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argc > 1 ? argv[1] : NULL;
    options.key = getenv ("ZGRID_KEY");
    zgrid_client_t *client;
    if (zgrid_client_new (&client, &options) != ZGRID_OK) {
        (void) fprintf (stderr, "cannot connect: %s\n", zgrid_client_error (NULL));
        return EXIT_FAILURE;
    }
    zgrid_lock_t *leader;
    int status = zgrid_election_campaign (&leader, client, NULL, "scheduler", NULL);
    if (status == ZGRID_OK)
        status = s_lead (client, leader);
    zgrid_lock_destroy (&leader);
    if (status != ZGRID_OK)
        (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
    zgrid_client_destroy (&client);
    return status == ZGRID_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
