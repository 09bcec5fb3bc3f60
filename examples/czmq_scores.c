//  czmq_scores: the elected leader adds each game result to a leaderboard exactly once, in a zloop. Start any
//  number of copies with `czmq_scores [URL]`, and push jobs such as {"player": "ann", "points": 7, "ms": 0}
//  to the queue "results" in the map "default". `ms` simulates slow work. Ctrl-C stops a copy.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

typedef struct {
    zgrid_client_t *client; // Until the worker owns it
    zactor_t *worker;
    char token[24];
    char receipt[32], player[64], points[24]; // The job in progress
} term_t;

static int
s_on_work_done (zloop_t *loop, int timer, void *arg)
{
    term_t *term = arg;
    //  One transaction removes the job, scores it and counts it, but only while this process is the leader.
    return zstr_sendx (term->worker, "ACK", term->receipt, "COMMAND", "game", "scores", "3", "ZINCRBY",
                       term->points, term->player, "INCR", "game", "played", "1", "HELD", "elections", "shop",
                       term->token, NULL);
}

static void
s_start_job (zloop_t *loop, term_t *term, const char *receipt, const char *json)
{
    char ms[8];
    (void) snprintf (term->receipt, sizeof term->receipt, "%s", receipt);
    //  A real service would use a JSON library here.
    if (sscanf (json, "{ \"player\": \"%63[^\"]\", \"points\": %23[-0-9], \"ms\": %7[0-9]", term->player,
                term->points, ms)
        == 3)
        zloop_timer (loop, strtoul (ms, NULL, 10), 1, s_on_work_done, term);
    else
        zstr_sendx (term->worker, "RELEASE", receipt, "0", "the job is not a game result", NULL);
}

//  "LOST" needs no handling here, because the job's ACK fails if another worker may have got it.
static int
s_on_worker (zloop_t *loop, zsock_t *worker, void *term)
{
    char *event = NULL, *receipt = NULL, *text = NULL, *error = NULL; // The text is the job or a status
    if (zstr_recvx (worker, &event, &receipt, &text, &error, NULL) < 3)
        return -1;
    bool failed = streq (event, "ACK") && strneq (text, "OK") && strneq (text, "NOTFOUND");
    bool ends_term = streq (event, "ERROR") || (failed && streq (text, "FENCED"));
    if (ends_term)
        fprintf (stderr, "stepping down: %s\n", text);
    else if (failed)
        zstr_sendx (worker, "RELEASE", receipt, "100", error, NULL);
    else if (streq (event, "JOB"))
        s_start_job (loop, term, receipt, text);
    zstr_free (&event), zstr_free (&receipt), zstr_free (&text), zstr_free (&error);
    return ends_term ? -1 : 0;
}

static int
s_on_election (zloop_t *loop, zsock_t *candidate, void *arg)
{
    term_t *term = arg;
    char *event = NULL, *token = NULL;
    bool elected = zstr_recvx (candidate, &event, &token, NULL) == 2 && streq (event, "HELD");
    if (elected)
        (void) snprintf (term->token, sizeof term->token, "%s", token);
    zstr_free (&event), zstr_free (&token);
    if (!elected)
        return -1;
    printf ("leading\n");
    (void) fflush (stdout);
    zgrid_worker_options_t options = ZGRID_WORKER_OPTIONS_INIT;
    options.lease_ms = 1000;
    options.max_attempts = 50;
    options.renew = true;
    term->worker = zgrid_czmq_worker_actor (term->client, "default", zgrid_str ("results"), &options);
    term->client = NULL;
    return term->worker ? zloop_reader (loop, (zsock_t *) term->worker, s_on_worker, term) : -1;
}

//  Campaigns, and works until the leadership ends. Returns the status of starting the campaign.
static int
s_serve_term (zgrid_client_t *elector, const zgrid_client_options_t *options)
{
    zgrid_lock_options_t election = ZGRID_LOCK_OPTIONS_INIT;
    election.lease_ms = 2000;
    term_t term = { .client = NULL };
    zgrid_lock_t *lock = NULL;
    int status = zgrid_czmq_client_new (&term.client, options, NULL);
    if (status == ZGRID_OK)
        status = zgrid_election_start (&lock, elector, NULL, "shop", &election);
    zactor_t *candidate = zgrid_czmq_lock_actor (lock);
    zloop_t *loop = zloop_new ();
    if (candidate && zloop_reader (loop, (zsock_t *) candidate, s_on_election, &term) == 0)
        zloop_start (loop);
    zloop_destroy (&loop);
    zactor_destroy (&term.worker); // Releases the job in progress, and resigns
    zactor_destroy (&candidate);
    zgrid_client_destroy (&term.client);
    return status;
}

int
main (int argc, char *argv[])
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argc > 1 ? argv[1] : "tcp://127.0.0.1:3320";
    options.key = getenv ("ZGRID_KEY");
    zgrid_client_t *elector = NULL; // It outlives the terms, so the program stays with its cluster
    int status = ZGRID_OK;
    for (; !zsys_interrupted && status != ZGRID_MALFORMED && status != ZGRID_DENIED; zclock_sleep (100)) {
        status = elector ? s_serve_term (elector, &options)
                         : zgrid_czmq_client_new (&elector, &options, NULL);
        if (status != ZGRID_OK)
            fprintf (stderr, "cannot campaign: %s\n", zgrid_status_text (status));
    }
    zgrid_client_destroy (&elector);
    return zsys_interrupted ? EXIT_SUCCESS : EXIT_FAILURE;
}
