//  check_zactors: zgrid_node_start_actors, which zgridd uses, creates every actor with zactor_new. It fails
//  cleanly where zactor_new would abort or hang. The actors of zgrid_czmq.h let the program exit.
//  SPDX-License-Identifier: MPL-2.0
#include <dlfcn.h>
#include <grp.h>
#include <zgrid_czmq.h>

#include "host.h"

static unsigned s_created;
static rlim_t s_limit;
static char s_directory[] = "/tmp/zgrid-zactors-XXXXXX";

//  Replaces CZMQ's function in this program, in order to count its calls.
zactor_t *
zactor_new (zactor_fn task, void *args)
{
    zactor_t *(*real) (zactor_fn, void *);
    *(void **) &real = dlsym (RTLD_NEXT, "zactor_new");
    s_created++;
    return real (task, args);
}

//  A member with a data directory, so that it has a beacon, a rebalancer and a journal.
static zgrid_node_t *
s_member (void)
{
    const char *settings[][2] = { { "storage.actors", "2" },   { "node.client", HOST_TCP },
                                  { "node.peer", HOST_TCP },   { "storage.path", s_directory },
                                  { "log.file", "/dev/null" }, { "cluster.partitions", "4" } };
    zgrid_node_t *node = zgrid_node_new ();
    for (size_t at = 0; node && at < sizeof settings / sizeof settings[0]; at++)
        if (zgrid_node_set (node, settings[at][0], settings[at][1]) != ZGRID_OK)
            zgrid_node_destroy (&node);
    return node;
}

//  Returns 0 if the node has served a write, 2 if it has refused to start and given a reason.
static int
s_serve (int (*start) (zgrid_node_t *))
{
    zgrid_client_t *client;
    zgrid_node_t *node = s_member ();
    HOLDS (node);
    int status = start (node);
    HOLDS (status == ZGRID_OK || *zgrid_node_error (node));
    if (status == ZGRID_OK && zgrid_node_client (node, &client) == ZGRID_OK) {
        HOLDS (host_put (client) == ZGRID_OK);
        zgrid_client_destroy (&client);
    }
    zgrid_node_destroy (&node);
    return status == ZGRID_OK ? 0 : 2;
}

//  Runs the function in a new process, with a new data directory.
static int
s_process (int (*function) (void))
{
    memcpy (strrchr (s_directory, '-'), "-XXXXXX", sizeof "-XXXXXX");
    ck_assert_ptr_nonnull (mkdtemp (s_directory));
    int result = host_process (function);
    zdir_t *directory = zdir_new (s_directory, NULL);
    zdir_remove (directory, true);
    zdir_destroy (&directory);
    return result;
}

static int
s_starts_zactors (void)
{
    HOLDS (s_serve (zgrid_node_start_actors) == 0);
    HOLDS (s_created >= 6); // Router, two storage actors, beacon, rebalancer and journal
    return 0;
}

static int
s_starts_plain_threads (void)
{
    HOLDS (s_serve (zgrid_node_start) == 0 && s_created == 0);
    return 0;
}

START_TEST (only_the_czmq_start_uses_zactor_new)
{
    ck_assert_int_eq (s_process (s_starts_zactors), 0);
    ck_assert_int_eq (s_process (s_starts_plain_threads), 0);
}
END_TEST

//  Leaves one actor of each kind running, and one node that is still waiting for its cluster.
static int
s_forgets_its_actors (void)
{
    static zactor_t *volatile s_actors[4]; // Keeps them reachable for the leak checker
    zsys_set_logstream (NULL);
    zactor_t *node = s_actors[0] = zactor_new (zgrid_node_actor, NULL);
    zactor_t *waiting = s_actors[1] = zactor_new (zgrid_node_actor, NULL);
    zstr_sendx (waiting, "SET", "node.peer", HOST_TCP, NULL);
    zstr_sendx (waiting, "SET", "cluster.expect", "3", NULL);
    zstr_sendx (waiting, "SET", "log.file", "/dev/null", NULL);
    zstr_send (waiting, "START");
    zstr_send (node, "START");
    HOLDS (zsock_wait (node) == 0);
    s_actors[2] = zgrid_czmq_client_actor (zgrid_czmq_node_client (node));
    s_actors[3] = zgrid_czmq_topic_actor (zgrid_czmq_node_topic (node));
    HOLDS (s_actors[2] && s_actors[3]);
    exit (0);
}

START_TEST (a_program_can_exit_without_destroying_its_actors)
{
    ck_assert_int_eq (s_process (s_forgets_its_actors), 0);
}
END_TEST

static int
s_leaves_its_pipes_full (void)
{
    static zactor_t *volatile s_actors[4];
    zsys_set_logstream (NULL);
    zactor_t *node = s_actors[0] = zactor_new (zgrid_node_actor, NULL);
    zstr_send (node, "START");
    HOLDS (zsock_wait (node) == 0);
    zgrid_client_t *client = zgrid_czmq_node_client (node);
    for (int number = 0; number < 5000; number++) {
        char key[16];
        (void) snprintf (key, sizeof key, "%d", number);
        HOLDS (zgrid_client_put_str (client, "m", key, "v") == ZGRID_OK);
    }
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.snapshot = true;
    s_actors[1] = zgrid_czmq_watch_actor (zgrid_watch_start (client, "m", &options));
    s_actors[2] = zgrid_czmq_topic_actor (zgrid_czmq_node_topic (node));
    s_actors[3] = zgrid_czmq_table_actor (zgrid_czmq_node_client (node), "m", NULL);
    for (int number = 0; number < 25000; number++) {
        zstr_send (s_actors[1], number % 10 ? "NOTHING" : "CURSOR");
        zstr_send (s_actors[2], "NOTHING"); // It answers each with an error
    }
    //  A table sends its whole snapshot before it looks at anything else.
    char *first = zstr_recv (s_actors[3]);
    zstr_free (&first);
    exit (0);
}

START_TEST (a_program_can_exit_without_reading_its_actors)
{
    ck_assert_int_eq (s_process (s_leaves_its_pipes_full), 0);
}
END_TEST

static int
s_runs_out_of_sockets (void)
{
    zactor_t *actors[9];
    zsys_set_max_sockets (16);
    zgrid_node_t *node = host_node (HOST_TCP);
    HOLDS (node);
    for (int at = 0; at < 9; at++) {
        zgrid_client_t *client;
        HOLDS (host_client (zgrid_node_endpoint (node), &client) == ZGRID_OK);
        actors[at] = zgrid_czmq_client_actor (client);
        HOLDS ((actors[at] != NULL) == (at < 8));
    }
    HOLDS (s_serve (zgrid_node_start_actors) == 2);
    for (int at = 0; at < 9; at++)
        zactor_destroy (&actors[at]);
    zgrid_node_destroy (&node);
    return 0;
}

START_TEST (too_few_sockets_are_an_error)
{
    ck_assert_int_eq (s_process (s_runs_out_of_sockets), 0);
}
END_TEST

static int
s_has_few_files (void)
{
    host_allow_files (s_limit);
    return s_serve (zgrid_node_start_actors);
}

static int
s_has_few_threads (void)
{
    const struct rlimit limit = { s_limit, s_limit };
    const uid_t user = 54322; // The limit does not apply to root
    HOLDS (chown (s_directory, user, user) == 0 && setgroups (0, NULL) == 0
           && setresuid (user, user, user) == 0);
    HOLDS (setrlimit (RLIMIT_NPROC, &limit) == 0);
    return s_serve (zgrid_node_start_actors);
}

//  Raises the limit until the node starts. Every attempt before that must be refused cleanly.
static void
s_raise_limit (int (*function) (void), rlim_t first, rlim_t last)
{
    int result = 2;
    for (s_limit = first; result == 2 && s_limit < last; s_limit++)
        result = s_process (function);
    ck_assert_msg (result == 0, "limit %d: result %d", (int) s_limit - 1, result);
    ck_assert_uint_gt (s_limit, first + 1);
}

START_TEST (too_few_files_or_threads_are_an_error)
{
    s_raise_limit (s_has_few_files, 100, 300);
    if (getuid () == 0)
        s_raise_limit (s_has_few_threads, 2, 40);
}
END_TEST

Suite *
test_suite (void)
{
    Suite *suite = suite_create ("zactors");
    TCase *all = tcase_create ("start");
    tcase_set_timeout (all, TEST_TIMEOUT);
    tcase_add_test (all, only_the_czmq_start_uses_zactor_new);
    tcase_add_test (all, a_program_can_exit_without_destroying_its_actors);
    tcase_add_test (all, a_program_can_exit_without_reading_its_actors);
    tcase_add_test (all, too_few_sockets_are_an_error);
    tcase_add_test (all, too_few_files_or_threads_are_an_error);
    suite_add_tcase (suite, all);
    return suite;
}
