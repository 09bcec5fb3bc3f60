//  czmq_jobs: the elected leader stores orders and queues their emails in fenced transactions, and workers
//  record each email exactly once. Start any number of copies: czmq_jobs [ENDPOINT]. Ctrl-C stops one.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

static int
s_on_election (zloop_t *loop, zsock_t *candidate, void *client)
{
    char *event = NULL, *token = NULL;
    bool elected = zstr_recvx (candidate, &event, &token, NULL) == 2 && streq (event, "HELD");
    //  The condition skips an order that an earlier leader has placed.
    for (char order[] = "1"; elected && order[0] <= '3'; order[0]++)
        zstr_sendx (client, "TRANSACT", order, "HELD", "elections", "shop", token, // While leading,
                    "IF", "orders", order, "0",                                    // if it is new,
                    "PUT", "orders", order, "placed", "PUSH", "jobs", "emails", order, NULL); // do both
    zstr_free (&event), zstr_free (&token);
    return elected ? 0 : -1;
}

static int
s_on_reply (zloop_t *loop, zsock_t *client, void *unused)
{
    char *order = NULL, *status = NULL;
    if (zstr_recvx (client, &order, &status, NULL) == 2)
        printf ("order %s: %s\n", order, status);
    zstr_free (&order), zstr_free (&status);
    return fflush (stdout);
}

static int
s_on_job (zloop_t *loop, zsock_t *worker, void *unused)
{
    char *event = NULL, *receipt = NULL, *text = NULL; // The text is the job, a status or an error message
    if (zstr_recvx (worker, &event, &receipt, &text, NULL) < 3)
        return -1;
    if (streq (event, "JOB"))
        zstr_sendx (worker, "ACK", receipt, "PUT", "orders", text, "mailed", NULL);
    else
        printf ("%s: %s\n", event, text);
    if (streq (event, "ACK") && strneq (text, "OK"))
        zstr_sendx (worker, "RELEASE", receipt, "30000", text, NULL); // Try again in 30 s
    zstr_free (&event), zstr_free (&receipt), zstr_free (&text);
    return fflush (stdout);
}

int
main (int argc, char *argv[])
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argc > 1 ? argv[1] : "tcp://127.0.0.1:3320";
    options.key = getenv ("ZGRID_KEY");
    zgrid_client_t *producer = NULL, *consumer = NULL;
    zgrid_lock_t *lock = NULL;
    if (zgrid_czmq_client_new (&consumer, &options, NULL) || zgrid_czmq_client_new (&producer, &options, NULL)
        || zgrid_election_start (&lock, producer, NULL, "shop", NULL))
        fprintf (stderr, "cannot start: %s\n", zgrid_client_error (producer));
    zgrid_worker_options_t limits = ZGRID_WORKER_OPTIONS_INIT;
    limits.max_attempts = 5;
    limits.renew = true;
    zactor_t *worker = zgrid_czmq_worker_actor (consumer, "jobs", zgrid_str ("emails"), &limits);
    zactor_t *candidate = zgrid_czmq_lock_actor (lock), *client = zgrid_czmq_client_actor (producer);
    zloop_t *loop = zloop_new ();
    if (worker && candidate && client) {
        zloop_reader (loop, (zsock_t *) candidate, s_on_election, client);
        zloop_reader (loop, (zsock_t *) client, s_on_reply, NULL);
        zloop_reader (loop, (zsock_t *) worker, s_on_job, NULL);
        zloop_start (loop);
    }
    zloop_destroy (&loop);
    zactor_destroy (&worker); // Releases the jobs that are unfinished
    zactor_destroy (&client); // Finishes the transactions, and then resigns
    zactor_destroy (&candidate);
    return zsys_interrupted ? EXIT_SUCCESS : EXIT_FAILURE;
}
