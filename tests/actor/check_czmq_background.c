//  check_czmq_background: actors outlast a wrong users file and new keys, and log the reasons.
//  SPDX-License-Identifier: MPL-2.0
#include <sodium.h>
#include <sys/inotify.h>

#include "base/text/text.h"
#include "host/security/key_pair.h"
#include "host/security/secret_file.h"
#include "one_node.h"

#define EXPECT one_node_expect_message
#define S_TEMPLATE "/tmp/zgrid-background-XXXXXX"

static char s_directory[sizeof S_TEMPLATE];
static client_key_t s_key = { .user = "app", .server_count = 1 };
static public_key_t s_user_key;
static int s_stderr, s_first_directory;

static void
s_write (const char *file, buf_t *text)
{
    buf_t why = BUF_INIT;
    (void) unlink (file);
    ck_assert (secret_file_create (file, buf_bytes (text), &why));
    buf_clear (text);
}

static void
s_permit (const char *map)
{
    char digits[2 * KEYS_SIZE + 1];
    buf_t text = BUF_INIT;
    text_printf (&text, "app key=%s read,write:%s subscribe:*\n",
                 sodium_bin2hex (digits, sizeof digits, s_user_key.bytes, KEYS_SIZE), map);
    s_write ("users", &text);
    if (one_node)
        ck_assert_int_eq (zgrid_node_reload_keys (one_node), ZGRID_OK);
}

static void
s_write_key_file (void)
{
    buf_t text = BUF_INIT;
    keys_write_client (&s_key, &text);
    s_write ("app.key", &text);
}

static void
s_start_with_new_server_key (const char *endpoint)
{
    cluster_keys_t keys = { .server_count = 1, .member_count = 1 };
    public_key_t unused;
    buf_t text = BUF_INIT;
    key_pair_new (&keys.server[0], &s_key.server[0]);
    key_pair_new (&keys.member[0], &unused);
    keys_write_cluster (&keys, &text);
    s_write ("cluster.key", &text);
    one_node_start (endpoint, "node.keys", s_directory);
    ck_assert_int_eq (zgrid_node_client (one_node, &one_node_clients[0]), ZGRID_OK);
    (void) snprintf (s_key.endpoints, sizeof s_key.endpoints, "%s", zgrid_node_endpoint (one_node));
    s_write_key_file ();
}

static void
s_setup (void)
{
    zsys_handler_set (NULL);
    memcpy (s_directory, S_TEMPLATE, sizeof s_directory);
    s_first_directory = open (".", O_RDONLY);
    ck_assert (key_pair_start () && mkdtemp (s_directory) && chdir (s_directory) == 0);
    key_pair_new (&s_key.secret, &s_user_key);
    s_permit ("m");
    s_start_with_new_server_key ("tcp://127.0.0.1:0");
}

static void
s_teardown (void)
{
    one_node_teardown ();
    ck_assert (fchdir (s_first_directory) == 0 && close (s_first_directory) == 0);
    zdir_t *directory = zdir_new (s_directory, NULL);
    zdir_remove (directory, true);
    zdir_destroy (&directory);
}

TEST_CASE ("czmq_background", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

static zgrid_client_t *
s_connect (void)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.key = "app.key";
    options.timeout_ms = ONE_NODE_WAIT_MS;
    zgrid_client_t *client;
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_OK);
    return client;
}

static void
s_capture_log (void)
{
    int file = open ("log", O_WRONLY | O_CREAT | O_APPEND, 0600);
    s_stderr = dup (STDERR_FILENO);
    ck_assert (dup2 (file, STDERR_FILENO) >= 0 && close (file) == 0);
}

static void
s_restore_log (void)
{
    ck_assert (dup2 (s_stderr, STDERR_FILENO) >= 0 && close (s_stderr) == 0);
}

static int
s_count_denials (const char *work)
{
    char line[1024];
    int count = 0;
    FILE *log = fopen ("log", "r");
    while (fgets (line, sizeof line, log))
        count += strstr (line, work) && strstr (line, "(DENIED; retrying)");
    (void) fclose (log);
    return count;
}

static void
s_await_denial (const char *work)
{
    struct inotify_event event;
    int changes = inotify_init ();
    ck_assert_int_ge (inotify_add_watch (changes, "log", IN_MODIFY), 0);
    while (!s_count_denials (work))
        ck_assert_int_gt (read (changes, &event, sizeof event), 0);
    close (changes);
}

static void
s_push_job (zactor_t *worker)
{
    zgrid_bytes_t job = zgrid_str ("work");
    ck_assert_int_eq (zgrid_push (one_node_clients[0], "m", zgrid_str ("jobs"), &job, 1, NULL), ZGRID_OK);
    EXPECT (worker, "JOB|*|work|1");
}

TEST (a_denial_is_a_state_and_its_reason_is_logged_once)
{
    zgrid_observer_t *handle;
    zgrid_worker_options_t options = ZGRID_WORKER_OPTIONS_INIT;
    options.max_jobs = 2;
    s_capture_log ();
    ck_assert_int_eq (zgrid_observer_new (&handle, s_connect (), "m", "boss"), ZGRID_OK);
    zactor_t *observer = zgrid_czmq_observer_actor (handle);
    zactor_t *me = zgrid_czmq_presence_actor (s_connect (), "m", "me", "here", 3000);
    zactor_t *table = zgrid_czmq_table_actor (s_connect (), "m", "config/");
    zactor_t *worker = zgrid_czmq_worker_actor (s_connect (), "m", zgrid_str ("jobs"), &options);
    EXPECT (me, "UP");
    EXPECT (table, "SYNCED");
    EXPECT (observer, "LEADER|0|");
    zstr_send (observer, "STATE");
    EXPECT (observer, "STATE|connected");
    s_push_job (worker);

    s_permit ("typo");
    EXPECT (me, "DOWN");
    EXPECT (table, "STALE");
    EXPECT (observer, "STATE|disconnected");
    s_await_denial ("worker");
    s_permit ("m");
    EXPECT (me, "UP");
    EXPECT (table, "SYNCED");
    EXPECT (observer, "STATE|connected");
    s_push_job (worker);
    zactor_destroy (&worker);
    zactor_destroy (&table);
    zactor_destroy (&me);
    zactor_destroy (&observer);
    s_restore_log ();
    ck_assert_int_eq (s_count_denials ("in map m"), 4);
}

TEST (quiet_actors_report_a_first_denial_only_as_a_state)
{
    zgrid_client_t *owner = s_connect (), *follower = s_connect ();
    zgrid_client_set_quiet (owner, true);
    zgrid_client_set_quiet (follower, true);
    s_capture_log ();
    zactor_t *me = zgrid_czmq_presence_actor (owner, "other", "me", "here", 0);
    zactor_t *table = zgrid_czmq_table_actor (follower, "other", "config/");
    EXPECT (me, "DOWN");
    EXPECT (table, "STALE");
    s_permit ("other");
    EXPECT (me, "UP");
    EXPECT (table, "SYNCED");
    zactor_destroy (&table);
    zactor_destroy (&me);
    s_restore_log ();
    ck_assert_int_eq (s_count_denials (""), 0);
}

TEST (actors_reread_a_relative_key_file_and_renew_at_once)
{
    zgrid_topic_options_t options = ZGRID_TOPIC_OPTIONS_INIT;
    options.key = "app.key";
    options.timeout_ms = ONE_NODE_WAIT_MS;
    zgrid_topic_t *topic;
    ck_assert_int_eq (zgrid_topic_new (&topic, &options), ZGRID_OK);
    zactor_t *me = zgrid_czmq_presence_actor (s_connect (), "m", "me", "here", 3600000);
    EXPECT (me, "UP");
    one_node_teardown ();
    s_start_with_new_server_key (s_key.endpoints);
    ck_assert_int_eq (fchdir (s_first_directory), 0);
    EXPECT (me, "DOWN");
    EXPECT (me, "UP");
    ck_assert_int_eq (zgrid_topic_subscribe (topic, zgrid_str ("news")), ZGRID_OK);
    zgrid_topic_destroy (&topic);
    zactor_destroy (&me);
}

TEST (a_table_continues_after_its_user_gets_a_new_key)
{
    zactor_t *table = zgrid_czmq_table_actor (s_connect (), "m", NULL);
    EXPECT (table, "SYNCED");
    key_pair_new (&s_key.secret, &s_user_key);
    s_permit ("m");
    EXPECT (table, "STALE");
    s_write_key_file ();
    EXPECT (table, "SYNCED");
    zactor_destroy (&table);
}

//  Returns a client whose connection works, but which cannot open another because the socket file is gone.
static zgrid_client_t *
s_connect_for_the_last_time (void)
{
    one_node_teardown ();
    s_start_with_new_server_key ("ipc://socket");
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.key = "app.key";
    options.timeout_ms = ONE_NODE_WAIT_MS;
    options.indirect = true;
    zgrid_client_t *client;
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_OK);
    ck_assert_int_eq (unlink ("socket"), 0);
    return client;
}

TEST (a_worker_renews_its_job_without_new_connections)
{
    zgrid_worker_options_t options = ZGRID_WORKER_OPTIONS_INIT;
    options.renew = true;
    options.lease_ms = 3000;
    zgrid_client_t *client = s_connect_for_the_last_time ();
    zactor_t *worker = zgrid_czmq_worker_actor (client, "m", zgrid_str ("jobs"), &options);
    s_push_job (worker);
    zpoller_t *poller = zpoller_new (worker, NULL);
    ck_assert_msg (!zpoller_wait (poller, (int) options.lease_ms + 500), "the job was lost");
    zpoller_destroy (&poller);
    zactor_destroy (&worker);
}

TEST (a_large_value_is_kept_without_new_connections)
{
    char value[20000] = "";
    memset (value, 'x', sizeof value - 1);
    zactor_t *me = zgrid_czmq_presence_actor (s_connect_for_the_last_time (), "m", "me", value, 0);
    EXPECT (me, "UP");
    zactor_destroy (&me);
}
