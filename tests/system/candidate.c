//  candidate: campaigns in the election "scheduler" until it is killed. As the leader it reads and writes one
//  key with its fencing token. It deliberately keeps writing after it has lost, until the servers refuse.
//  SPDX-License-Identifier: MPL-2.0
//
//      candidate ENDPOINT KEY-FILE IDENTITY LEASE-MS
//
//  Each line of output is an event, the token, and when it began and ended on the monotonic clock.
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <zgrid.h>

#define PAUSE_MS 20

static double
s_now (void)
{
    struct timespec now;
    clock_gettime (CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec + (double) now.tv_nsec / 1e9;
}

static void
s_report (const char *event, uint64_t token, double began)
{
    printf ("%s %" PRIu64 " %f %f\n", event, token, began, s_now ());
}

static void
s_lead (zgrid_client_t *client, zgrid_lock_t *lock)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    uint64_t token = options.fence = zgrid_lock_token (lock);
    char value[24];
    (void) snprintf (value, sizeof value, "%" PRIu64, token);
    s_report ("elected", token, s_now ());
    bool lost = false, fenced = false;
    for (int round = 0; !lost || !fenced; round++) {
        double began = s_now ();
        int status = round % 2 ? zgrid_client_put (client, "jobs", zgrid_str ("owner"), zgrid_str (value),
                                                   &options, NULL)
                               : zgrid_client_get (client, "jobs", zgrid_str ("owner"), &options, NULL);
        if (status == ZGRID_OK || status == ZGRID_NOTFOUND)
            s_report (round % 2 ? "wrote" : "read", token, began);
        if (status == ZGRID_FENCED && round % 2) {
            s_report ("fenced", token, began);
            fenced = true;
        }
        if (!lost && zgrid_lock_status (lock) != ZGRID_OK) {
            s_report ("lost", token, s_now ());
            lost = true;
        }
        (void) poll (&(struct pollfd) { lost ? -1 : zgrid_lock_fd (lock), POLLIN, 0 }, 1, PAUSE_MS);
    }
}

int
main (int argc, char **argv)
{
    if (argc != 5)
        return EXIT_FAILURE;
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argv[1];
    options.key = argv[2];
    options.indirect = true; // All traffic must pass the test's proxy
    options.timeout_ms = 60000;
    zgrid_lock_options_t campaign = ZGRID_LOCK_OPTIONS_INIT;
    campaign.identity = argv[3];
    campaign.lease_ms = (uint32_t) strtoul (argv[4], NULL, 10);
    (void) setvbuf (stdout, NULL, _IOLBF, BUFSIZ);
    zgrid_client_t *client;
    zgrid_lock_t *lock;
    if (zgrid_client_new (&client, &options) == ZGRID_OK) {
        (void) zgrid_client_set_timeout (client, campaign.lease_ms / 2);
        s_report ("ready", 0, s_now ());
        while (zgrid_election_campaign (&lock, client, NULL, "scheduler", &campaign) == ZGRID_OK) {
            s_lead (client, lock);
            zgrid_lock_destroy (&lock);
        }
    }
    (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
    zgrid_client_destroy (&client);
    return EXIT_FAILURE;
}
