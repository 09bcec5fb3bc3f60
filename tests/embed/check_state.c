//  check_state: the process is as if the library had not been there.
//  SPDX-License-Identifier: MPL-2.0
#include <dirent.h>
#include <limits.h>
#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "host.h"

static void
s_on_signal (int number)
{
    (void) number;
}

typedef struct {
    struct sigaction actions[32];
    sigset_t mask;
    mode_t umask;
    char folder[PATH_MAX], locale[256], name[16];
    struct rlimit files;
    uint64_t environment;
    int threads, descriptors;
} s_state_t;

static int
s_count (const char *folder)
{
    int count = 0;
    DIR *opened = opendir (folder);
    while (opened && readdir (opened))
        count++;
    if (opened)
        closedir (opened);
    return count;
}

static void
s_look (s_state_t *state)
{
    extern char **environ;
    memset (state, 0, sizeof *state);
    for (int number = 1; number < 32; number++)
        sigaction (number, NULL, &state->actions[number]);
    pthread_sigmask (SIG_BLOCK, NULL, &state->mask);
    umask (state->umask = umask (0));
    if (!getcwd (state->folder, sizeof state->folder))
        abort ();
    snprintf (state->locale, sizeof state->locale, "%s", setlocale (LC_ALL, NULL));
    pthread_getname_np (pthread_self (), state->name, sizeof state->name);
    getrlimit (RLIMIT_NOFILE, &state->files);
    for (char **at = environ; *at; at++)
        for (const char *letter = *at; *letter; letter++)
            state->environment = state->environment * 31 + (unsigned char) *letter;
    state->threads = s_count ("/proc/self/task");
    state->descriptors = s_count ("/proc/self/fd");
}

//  With a way in for Redis clients, which wants many descriptors, and a subscriber.
static int
s_leaves_no_trace (void)
{
    s_state_t before, after;
    struct sigaction action = { .sa_handler = s_on_signal };
    sigaction (SIGTERM, &action, NULL);
    host_allow_files (600);
    s_look (&before);
    zgrid_client_t *client;
    zgrid_topic_t *topic;
    zgrid_node_t *node = zgrid_node_new ();
    HOLDS (zgrid_node_set (node, "node.client", "tcp://127.0.0.1:*") == ZGRID_OK);
    HOLDS (zgrid_node_set (node, "gateway.endpoint", "tcp://127.0.0.1:*") == ZGRID_OK);
    HOLDS (zgrid_node_start (node) == ZGRID_OK);
    HOLDS (host_client (zgrid_node_endpoint (node), &client) == ZGRID_OK);
    HOLDS (host_topic (zgrid_node_endpoint (node), &topic) == ZGRID_OK);
    zgrid_topic_destroy (&topic);
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&node);
    s_look (&after);
    for (int number = 1; number < 32; number++)
        HOLDS (before.actions[number].sa_handler == after.actions[number].sa_handler);
    HOLDS (memcmp (&before.mask, &after.mask, sizeof before.mask) == 0);
    HOLDS (before.umask == after.umask && strcmp (before.folder, after.folder) == 0);
    HOLDS (strcmp (before.locale, after.locale) == 0 && strcmp (before.name, after.name) == 0);
    HOLDS (before.files.rlim_cur == after.files.rlim_cur);
    HOLDS (before.environment == after.environment);
    HOLDS (before.threads == after.threads);
    HOLDS (before.descriptors == after.descriptors);
    return 0;
}

START_TEST (the_process_is_as_before)
{
    ck_assert_int_eq (host_process (s_leaves_no_trace), 0);
}
END_TEST

//  What the program itself executes has none of our descriptors.
static int
s_executes (void)
{
    static const char command[] =
        "for f in /proc/self/fd/*; do readlink $f; done | grep -c -e socket: -e eventfd -e eventpoll";
    char none[16] = "", count[16] = "";
    FILE *before = popen (command, "r");
    HOLDS (before && fgets (none, sizeof none, before));
    pclose (before);
    zgrid_client_t *client;
    zgrid_node_t *node = host_member ("first", NULL);
    HOLDS (node && host_client (zgrid_node_endpoint (node), &client) == ZGRID_OK);
    HOLDS (zgrid_client_fd (client) >= 0);
    FILE *after = popen (command, "r");
    HOLDS (after && fgets (count, sizeof count, after));
    pclose (after);
    HOLDS (strcmp (none, count) == 0);
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&node);
    return 0;
}

START_TEST (programs_that_it_executes_inherit_nothing)
{
    ck_assert_int_eq (host_process (s_executes), 0);
}
END_TEST

static void
s_on_abort (int number)
{
    _exit (number);
}

static int
s_destroys_the_node_first (void)
{
    zgrid_client_t *client;
    zgrid_node_t *node = host_node (HOST_TCP);
    HOLDS (node && zgrid_node_client (node, &client) == ZGRID_OK && signal (SIGABRT, s_on_abort) != SIG_ERR);
    zgrid_node_destroy (&node);
    zgrid_client_destroy (&client);
    return 0;
}

START_TEST (destroying_a_node_before_its_clients_aborts)
{
    ck_assert_int_eq (host_process (s_destroys_the_node_first), SIGABRT);
}
END_TEST

Suite *
test_suite (void)
{
    Suite *suite = suite_create ("state");
    TCase *all = tcase_create ("state");
    tcase_set_timeout (all, TEST_TIMEOUT);
    tcase_add_test (all, the_process_is_as_before);
    tcase_add_test (all, programs_that_it_executes_inherit_nothing);
    tcase_add_test (all, destroying_a_node_before_its_clients_aborts);
    suite_add_tcase (suite, all);
    return suite;
}
