//  new_options: sends the options of later releases to a server of release 0.3. Usage: new_options ENDPOINT
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

static bool s_failed;
static const char *s_release; // What the errors must name

static void
s_expect (const char *call, const char *status, const char *error)
{
    if (!streq (status, "BADOP") || !strstr (error, s_release)) {
        printf ("%s: expected an error that names %s, but got %s: %s\n", call, s_release, status, error);
        s_failed = true;
    }
}

static void
s_expect_status (zgrid_client_t *client, const char *call, int status)
{
    s_expect (call, zgrid_status_name (status), zgrid_client_error (client));
}

static int
s_fenced_write (zgrid_transaction_t *transaction, void *arg)
{
    (void) arg;
    zgrid_transaction_fence (transaction, 1);
    return zgrid_transaction_put_int (transaction, "m", "k", 1);
}

static void
s_check_client (zgrid_client_t *client)
{
    zgrid_bytes_t queue = zgrid_str ("q");
    zgrid_queue_stats_t stats;
    zgrid_job_t job;
    s_expect_status (client, "delay", zgrid_push_delayed (client, "m", queue, &queue, 1, 1000, NULL));
    s_expect_status (client, "attempts", zgrid_take_counted (client, "m", queue, 0, 0, 2, &job, NULL));
    s_expect_status (client, "stats", zgrid_queue_stats (client, "m", queue, &stats));
    s_expect_status (client, "fence", zgrid_client_transact (client, s_fenced_write, NULL, 0));
}

static void
s_check_release_5 (zgrid_client_t *client)
{
    zgrid_bytes_t key = zgrid_str ("k"), words[] = { zgrid_str ("SADD"), key };
    zgrid_reply_t reply;
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    zgrid_transaction_put (transaction, "m", key, key, NULL);
    zgrid_transaction_require_lock (transaction, (zgrid_fence_t) { "m", key, 1 });
    s_expect_status (client, "lock", zgrid_transaction_commit (transaction, 0));
    zgrid_transaction_add (transaction, "m", key, 1, NULL);
    s_expect_status (client, "add", zgrid_transaction_commit (transaction, 0));
    zgrid_transaction_command (transaction, "m", key, words, 2, NULL, NULL);
    s_expect_status (client, "command", zgrid_transaction_commit (transaction, 0));
    zgrid_transaction_command (transaction, "m", key, words, 2, NULL, &reply);
    s_expect_status (client, "preview", zgrid_transaction_commit (transaction, 0));
    zgrid_transaction_destroy (&transaction);
    s_expect_status (client, "requeue", zgrid_queue_requeue_dead (client, "m", key, 0, NULL));
    s_expect_status (client, "reason", zgrid_release_failed (client, "m", key, "0000000000000001", 0, "why"));
}

static void
s_check_actor (zactor_t *actor)
{
    zstr_sendx (actor, "PUSH", "actor delay", "m", "q", "job", "delay", "1000", NULL);
    zstr_sendx (actor, "JOB", "actor attempts", "m", "q", "", "attempts", "2", NULL);
    zstr_sendx (actor, "JOBS", "actor stats", "m", "q", NULL);
    zstr_sendx (actor, "TRANSACT", "actor fence", "fence", "1", "PUT", "m", "k", "v", NULL);
    zstr_sendx (actor, "TRANSACT", "actor push", "PUSH", "m", "q", "job", NULL);
    zstr_sendx (actor, "COMMAND", "actor TTL", "m", "set", "ex", "600", "SADD", "a", NULL);
    for (int reply = 0; reply < 6; reply++) {
        char *tag, *status, *error;
        if (zsock_recv (actor, "sssss", &tag, &status, NULL, NULL, &error) != 0)
            abort ();
        s_expect (tag, status, error);
        zstr_free (&tag), zstr_free (&status), zstr_free (&error);
    }
    zactor_destroy (&actor);
}

int
main (int argc, char **argv)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    zgrid_client_t *client;
    options.endpoints = argv[1];
    options.timeout_ms = 30000;
    if (argc != 2 || zgrid_client_new (&client, &options) != ZGRID_OK)
        return 2;
    s_release = "release 0.5";
    s_check_release_5 (client);
    s_release = "release 0.4";
    s_check_client (client);
    s_check_actor (zgrid_czmq_client_actor (client));
    return s_failed;
}
