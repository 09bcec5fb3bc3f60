//  zgridd: the server program. It reads settings, starts a node, prints a line to stdout when it is ready,
//  and waits for signals. All signals are blocked before the node creates its threads, and handled here one
//  after the other; during the start another thread handles them.
//  SPDX-License-Identifier: MPL-2.0
#include <getopt.h>
#include <grp.h>
#include <pthread.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>
#include <zgrid_czmq.h>
#include <zgrid_version.h>

#ifdef __GLIBC__
#    include <malloc.h>
#endif

#include "host/journald.h"
#include "host/threads.h"
#include "cmd/zgrid/command_line/near.h"
#include "data_dir.h"
#include "notify.h"

//  A daemon's default endpoint; an embedded node has none
#define CLIENT_STANDARD "tcp://127.0.0.1:3320"
#define CLIENT_SENTINEL "tcp://127.0.0.1:26379"
#define FLAGS_MAX 256
#define PATH_NOT_CHOSEN "(default)" // The value of storage.path until the client address is known

#define KEPT_MAX (32 << 20) // Unused memory that malloc keeps at the end of an arena
#define KEPT_MIN (256 << 10)
#define KEPT_SHARE 128          // An arena keeps at most this fraction of memory.process
#define TRIMMED_MIN (64u << 20) // Less free memory between blocks is not worth a search

enum { EXIT_DONE = 0, EXIT_FAILED = 1, EXIT_USAGE = 2 };

typedef struct {
    const char *file;             // -c, or NULL
    const char *flags[FLAGS_MAX]; // "section.name=value", in the order given
    const char *names[FLAGS_MAX]; // NULL, or the setting's name: then the flag has only the value
    int flag_count;
    bool check, print, sentinel;
    char default_dir[DATA_DIR_MAX]; // Empty unless the node uses it
} start_plan_t;

static const char s_help[] =
    "usage: zgridd [-c FILE] [OPTION...]\n"
    "Run a zgrid key-value server, standalone or as a cluster member. It accepts Redis clients and\n"
    "native (ZeroMQ) clients on the same port.\n"
    "\n"
    "General:\n"
    "  -c, --config FILE     Read settings from FILE; see zgrid.conf(5)\n"
    "  --set SECTION.NAME=VALUE\n"
    "                        Change any setting. Options override the environment\n"
    "                        (ZGRID_SECTION_NAME), which overrides the file\n"
    "  --name NAME           Name of this node\n"
    "  --client ENDPOINT     Listen address for clients (default: " CLIENT_STANDARD ")\n"
    "  --sentinel NAME       Replace Redis with Sentinel, as the master NAME. By default this uses the\n"
    "                        ports 26379 and 6379, and a new cluster has one partition\n"
    "  --insecure            Allow non-loopback addresses without authentication or encryption\n"
    "  --check-config        Validate the configuration and exit (0: valid, 2: invalid)\n"
    "  --print-config        Print all settings as a configuration file and exit\n"
    "  -V, --version         Show the version\n"
    "  -h, --help            Show this help\n"
    "\n"
    "Persistence:\n"
    "  --data-dir DIR        Store data in DIR. The default is ./zgrid-HOST-PORT, named after the\n"
    "                        client address; with port 0, data is kept only in memory\n"
    "  --in-memory           Write no files. The data is lost when the server stops\n"
    "  --adopt               Start from a copied directory whose original will never be used again\n"
    "  --new-member          Join the cluster that a copied directory came from, as a new member\n"
    "  --accept-data-loss    Start despite corrupt files, discarding what cannot be read\n"
    "\n"
    "Cluster:\n"
    "  --peer ENDPOINT       Listen address for other members (default: run standalone)\n"
    "  --seeds ENDPOINT,...  Peer addresses of members to join. Without --seeds or --expect,\n"
    "                        the node bootstraps a one-member cluster\n"
    "  --expect N            Bootstrap a cluster once N new nodes have found each other. With\n"
    "                        persistence, every seed must be among them; see also zgrid init\n"
    "  --bootstrap           Bootstrap a one-member cluster if no seed responds. Use it only once\n"
    "  --discover INTERFACE  Find seeds by UDP broadcast on this network interface\n"
    "  --zone ZONE           Failure domain; replicas are placed in different zones\n"
    "  --weight WEIGHT       Relative share of the data, 1 to 1000 (default: 100)\n"
    "  --witness             Vote in the quorum, but store no data\n"
    "  --profile PROFILE     Failure detection time: lan (1 s, default), fast (0.3 s) or wan (5 s)\n"
    "\n"
    "When the server is ready, it prints one line to stdout:\n"
    "ready client=ENDPOINT name=NAME pid=PID peer=ENDPOINT node=ID [redis=ENDPOINT] [http=ENDPOINT]\n"
    "      [data=DIR]\n"
    "\n"
    "SIGTERM or SIGINT stops the server. A cluster member without a data directory first moves its data\n"
    "to other members; a second signal then exits immediately. One with a data directory keeps its data,\n"
    "and hands over its work for up to 90 seconds; a second signal ends that wait.\n"
    "SIGHUP reopens the log file and reloads keys, users and the configuration file.\n"
    "Memory limits and the log level change at once; other settings need a restart.\n"
    "\n"
    "Exit status: 0 stopped by a signal, 1 failed to start or rejected by the cluster, 2 invalid usage\n"
    "or configuration.\n";

static int
s_usage (const char *text, const char *what)
{
    if (text)
        fprintf (stderr, "zgridd: %s%s\n", text, what);
    fprintf (stderr, "Try zgridd --help\n");
    return EXIT_USAGE;
}

static bool
s_add_flag (start_plan_t *plan, const char *name, const char *value)
{
    if (plan->flag_count == FLAGS_MAX)
        return false;
    plan->names[plan->flag_count] = name;
    plan->flags[plan->flag_count++] = value;
    return true;
}

enum { CHECK = 256, PRINT, SHOW_VERSION, HELP, SET, SENTINEL, SHORT };

//  Flags for single settings; SHORT + index is their value for getopt.
static const struct {
    const char *flag, *setting;
    const char *value; // NULL: it has a value
} s_shorts[] = {
    { "name", "node.name", NULL },
    { "client", "node.client", NULL },
    { "peer", "node.peer", NULL },
    { "seeds", "cluster.seeds", NULL },
    { "expect", "cluster.expect", NULL },
    { "zone", "node.zone", NULL },
    { "weight", "node.weight", NULL },
    { "profile", "cluster.profile", NULL },
    { "discover", "discover.interface", NULL },
    { "insecure", "node.insecure", "true" },
    { "bootstrap", "cluster.bootstrap", "true" },
    { "witness", "node.witness", "true" },
    { "data-dir", "storage.path", NULL },
    { "adopt", "storage.adopt", "true" },
    { "new-member", "storage.new_folder", "true" },
    { "accept-data-loss", "storage.accept_loss", "true" },
    { "in-memory", "storage.path", "" },
};
#define SHORTS (sizeof s_shorts / sizeof s_shorts[0])

static void
s_options (struct option *options)
{
    static const struct option longs[] = {
        { "config", required_argument, NULL, 'c' },
        { "set", required_argument, NULL, SET },
        { "sentinel", required_argument, NULL, SENTINEL },
        { "check-config", no_argument, NULL, CHECK },
        { "print-config", no_argument, NULL, PRINT },
        { "version", no_argument, NULL, SHOW_VERSION },
        { "help", no_argument, NULL, HELP },
        { NULL, 0, NULL, 0 },
    };
    for (size_t at = 0; at < SHORTS; at++)
        options[at] = (struct option) { s_shorts[at].flag,
                                        s_shorts[at].value ? no_argument : required_argument, NULL,
                                        SHORT + (int) at };
    memcpy (options + SHORTS, longs, sizeof longs);
}

//  The last flag would win, which could silently turn persistence off.
static bool
s_has_storage_conflict (const start_plan_t *plan)
{
    bool in_memory = false, on_disk = false;
    for (int at = 0; at < plan->flag_count; at++)
        if (plan->names[at] && strcmp (plan->names[at], "storage.path") == 0)
            *(*plan->flags[at] ? &on_disk : &in_memory) = true;
    return in_memory && on_disk;
}

//  -1: continue; else: the exit code.
static int
s_parse (start_plan_t *plan, int argc, char **argv)
{
    struct option options[SHORTS + 8];
    s_options (options);
    int option;
    bool room = true;
    while (room && (option = getopt_long (argc, argv, "c:hV", options, NULL)) != -1) {
        if (option >= SHORT) {
            size_t at = (size_t) (option - SHORT);
            room = s_add_flag (plan, s_shorts[at].setting, s_shorts[at].value ? s_shorts[at].value : optarg);
            continue;
        }
        switch (option) {
            case 'c':
                if (plan->file)
                    return s_usage ("only one configuration file is allowed: ", optarg);
                plan->file = optarg;
                break;
            case SET:
                if (!strchr (optarg, '='))
                    return s_usage ("--set requires SECTION.NAME=VALUE, not ", optarg);
                room = s_add_flag (plan, NULL, optarg);
                break;
            case SENTINEL:
                if (!*optarg || *optarg == '-')
                    return s_usage ("--sentinel requires the name of the master, such as mymaster", "");
                plan->sentinel = true;
                room = s_add_flag (plan, "gateway.mode", "sentinel")
                       && s_add_flag (plan, "gateway.sentinel_names", optarg);
                break;
            case CHECK:
                plan->check = true;
                break;
            case PRINT:
                plan->print = true;
                break;
            case 'V':
            case SHOW_VERSION:
                puts ("zgridd " ZGRID_VERSION);
                return EXIT_DONE;
            case 'h':
            case HELP:
                fputs (s_help, stdout);
                return EXIT_DONE;
            default:
                return s_usage (NULL, NULL);
        }
    }
    if (!room)
        return s_usage ("too many options", "");
    if (s_has_storage_conflict (plan))
        return s_usage ("--in-memory and --data-dir cannot be used together", "");
    if (optind < argc && near_has_dash (argv[optind]))
        fprintf (stderr, "zgridd: %s: %s\n", argv[optind], NEAR_DASH);
    return optind < argc ? s_usage ("unexpected argument: ", argv[optind]) : -1;
}

static int
s_set (zgrid_node_t *node, const char *name, const char *flag)
{
    if (name)
        return zgrid_node_set (node, name, flag);
    const char *equals = strchr (flag, '=');
    char *own = strndup (flag, (size_t) (equals - flag));
    int status = own ? zgrid_node_set (node, own, equals + 1) : ZGRID_NOMEM;
    free (own);
    return status;
}

//  An empty ZGRID_STORAGE_PATH turns off the default directory without overriding the configuration file,
//  which is what the systemd unit and the container need.
static int
s_choose_data_dir (zgrid_node_t *node, start_plan_t *plan)
{
    if (strcmp (zgrid_node_setting (node, "storage.path"), PATH_NOT_CHOSEN) != 0)
        return ZGRID_OK;
    if (!getenv ("ZGRID_STORAGE_PATH"))
        data_dir_name (zgrid_node_setting (node, "node.client"), zgrid_node_setting (node, "node.peer"),
                       plan->default_dir);
    return zgrid_node_set (node, "storage.path", plan->default_dir);
}

//  Applies defaults, file, environment and flags in this order. Prints errors.
static int
s_settings (zgrid_node_t *node, start_plan_t *plan)
{
    int status = zgrid_node_set (node, "node.client", plan->sentinel ? CLIENT_SENTINEL : CLIENT_STANDARD);
    if (status == ZGRID_OK)
        status = zgrid_node_set (node, "log.level", "info");
    if (status == ZGRID_OK)
        status = zgrid_node_set (node, "storage.path", PATH_NOT_CHOSEN);
    if (status == ZGRID_OK && plan->file) {
        status = zgrid_node_load (node, plan->file);
        if (status != ZGRID_OK) {
            //  Each line begins with file and line, as editors expect
            fprintf (stderr, "%s\n", zgrid_node_error (node));
            return EXIT_USAGE;
        }
    }
    if (status == ZGRID_OK)
        status = zgrid_node_environment (node);
    for (int at = 0; at < plan->flag_count && status == ZGRID_OK; at++)
        status = s_set (node, plan->names[at], plan->flags[at]);
    if (status == ZGRID_OK)
        status = s_choose_data_dir (node, plan);
    if (status == ZGRID_OK)
        status = zgrid_node_check (node);
    //  The start reports these with status 1, after which systemd tries again. That helps if a file or the
    //  network is late, but an insecure address stays wrong until the configuration is edited.
    bool refused = status == ZGRID_UNAVAILABLE || (status == ZGRID_DENIED && !notify_is_supervised ());
    if (status == ZGRID_OK || (refused && !plan->check))
        return EXIT_DONE;
    fprintf (stderr, "zgridd: %s\n", zgrid_node_error (node));
    return EXIT_USAGE;
}

//  The unit of systemd runs the program as the user zgrid, if there is one: what he cannot read is told, too.
static void
s_become_service (void)
{
    const struct passwd *user = geteuid () == 0 ? getpwnam ("zgrid") : NULL;
    if (user
        && (initgroups (user->pw_name, user->pw_gid) != 0 || setgid (user->pw_gid) != 0
            || setuid (user->pw_uid) != 0))
        perror ("zgridd: cannot switch to user zgrid to check the configuration");
}

static int
s_print (zgrid_node_t *node)
{
    char *text = zgrid_node_print_settings (node);
    bool good = text && fputs (text, stdout) >= 0 && fflush (stdout) == 0;
    free (text);
    if (!good)
        perror ("zgridd: cannot print the configuration");
    return good ? EXIT_DONE : EXIT_FAILED;
}

static void
s_at_once (int number)
{
    static const char text[] = "zgridd: received a second signal, exiting immediately\n";
    if (write (STDERR_FILENO, text, sizeof text - 1) < 0)
        _exit (EXIT_FAILED); // stderr is closed
    _exit (EXIT_FAILED);
}

static void
s_signals_of_interest (sigset_t *set)
{
    sigemptyset (set);
    sigaddset (set, SIGTERM);
    sigaddset (set, SIGINT);
    sigaddset (set, SIGHUP);
}

//  After this call a signal ends the process at once.
static void
s_let_second_signal_kill (void)
{
    struct sigaction action = { .sa_handler = s_at_once };
    sigemptyset (&action.sa_mask);
    sigaction (SIGTERM, &action, NULL);
    sigaction (SIGINT, &action, NULL);
    sigset_t set;
    sigemptyset (&set);
    sigaddset (&set, SIGTERM);
    sigaddset (&set, SIGINT);
    pthread_sigmask (SIG_UNBLOCK, &set, NULL);
}

//  Returns malloc's unused memory between blocks to the system when it was not needed for some seconds,
//  mainly after messages waited for slow clients. Called twice a second.
static void
s_give_back_memory (void)
{
#if defined(__GLIBC__) && (__GLIBC__ > 2 || __GLIBC_MINOR__ >= 33)
    static unsigned turns;
    static size_t before, given; // Free memory at the last check, and when it was last returned
    if (++turns % 8)
        return;
    size_t now = mallinfo2 ().fordblks, least = now < before ? now : before;
    before = now;
    given = given < now ? given : now;
    if (least < given + TRIMMED_MIN)
        return;
    malloc_trim (KEPT_MAX);
    given = now;
#endif
}

//  It will hold keys: no core dump, and no debugger of another process of the same user.
static void
s_hide_memory (void)
{
    const struct rlimit none = { 0, 0 };
    setrlimit (RLIMIT_CORE, &none);
    prctl (PR_SET_DUMPABLE, 0);
}

//  The steps are independent, so a broken configuration file cannot keep a user from being removed. The node
//  logs the results of the last two itself.
static void
s_reload (zgrid_node_t *node)
{
    if (zgrid_node_reopen_log (node) != ZGRID_OK)
        fprintf (stderr, "zgridd: %s\n", zgrid_node_error (node));
    (void) !zgrid_node_reload_config (node);
    (void) !zgrid_node_reload_keys (node);
}

//  Logs who sent a signal. Those from a terminal come from the kernel, and have no sender.
static void
s_audit_signal (zgrid_node_t *node, const siginfo_t *signal)
{
    char user[64] = "(kernel)", sender[32] = "terminal";
    if (signal->si_code <= 0) {
        const struct passwd *account = getpwuid (signal->si_uid);
        if (account)
            snprintf (user, sizeof user, "%s", account->pw_name);
        else
            snprintf (user, sizeof user, "uid %lu", (unsigned long) signal->si_uid);
        snprintf (sender, sizeof sender, "pid %ld", (long) signal->si_pid);
    }
    int number = signal->si_signo;
    zgrid_node_audit (node, user, sender,
                      number == SIGHUP   ? "reload (SIGHUP)"
                      : number == SIGINT ? "stop (SIGINT)"
                                         : "stop (SIGTERM)");
}

//  Waits for a signal that ends the process, or until the node is no longer a member.
static int
s_wait (zgrid_node_t *node, const sigset_t *set)
{
    const struct timespec look = { .tv_nsec = 500000000 };
    int told = ZGRID_OK;
    notify ("READY=1\nSTATUS=Serving");
    for (;;) {
        siginfo_t received;
        int number = sigtimedwait (set, &received, &look);
        if (number > 0)
            s_audit_signal (node, &received);
        s_give_back_memory ();
        if (number == SIGTERM || number == SIGINT)
            return EXIT_DONE;
        if (number == SIGHUP)
            s_reload (node);
        int state = zgrid_node_state (node);
        if (state != told)
            notify (state == ZGRID_OK ? "STATUS=Serving" : "STATUS=Not serving: no quorum");
        told = state;
        if (state == ZGRID_CLUSTER_MISMATCH) {
            fprintf (stderr, "zgridd: %s\n", zgrid_node_error (node));
            return EXIT_FAILED;
        }
    }
}

//  Handles signals while the node waits for a cluster, or hands over its work.
typedef struct {
    zgrid_node_t *node;
    pthread_t thread;
    bool stopped; // Read after the thread has ended
} watch_t;

static void
s_signals_of_watch (sigset_t *set)
{
    sigemptyset (set);
    sigaddset (set, SIGTERM);
    sigaddset (set, SIGINT);
    sigaddset (set, SIGUSR1); // Sent by s_end_watch to end the thread
}

static void *
s_watch (void *arg)
{
    watch_t *self = arg;
    sigset_t set;
    int number = 0;
    s_signals_of_watch (&set);
    while (sigwait (&set, &number) || number != SIGUSR1) {
        self->stopped = true;
        zgrid_node_interrupt (self->node);
    }
    return NULL;
}

static bool
s_begin_watch (watch_t *self)
{
    sigset_t set;
    s_signals_of_watch (&set);
    pthread_sigmask (SIG_BLOCK, &set, NULL);
    return threads_start (&self->thread, s_watch, self) == 0;
}

static void
s_end_watch (watch_t *self)
{
    pthread_kill (self->thread, SIGUSR1);
    pthread_join (self->thread, NULL);
}

//  A second signal ends only the wait, so that the data directory is still closed cleanly.
static void
s_hand_over (zgrid_node_t *node)
{
    watch_t watch = { .node = node };
    if (!*zgrid_node_setting (node, "storage.path") || !*zgrid_node_peer (node) || !s_begin_watch (&watch))
        return;
    zgrid_node_hand_over (node);
    s_end_watch (&watch);
}

//  Large messages are frequent, and mapping new memory costs more than copying them, so malloc keeps it. But
//  each thread has its own arena, and together they must not fill a small memory.process.
static void
s_keep_memory (zgrid_node_t *node)
{
#ifdef __GLIBC__
    uint64_t share = strtoull (zgrid_node_setting (node, "memory.process"), NULL, 10) / KEPT_SHARE;
    int kept = share == 0 || share > KEPT_MAX ? KEPT_MAX : share < KEPT_MIN ? KEPT_MIN : (int) share;
    mallopt (M_MMAP_THRESHOLD, kept);
    mallopt (M_TRIM_THRESHOLD, kept);
#else
    (void) node;
#endif
}

//  The user never asked for the default directory, and may not know how to choose another.
static void
s_print_start_error (const char *error, const start_plan_t *plan)
{
    fprintf (stderr, "zgridd: %s\n", error);
    if (*plan->default_dir && strstr (error, plan->default_dir))
        fprintf (stderr,
                 "zgridd: %s is the default data directory; choose another with --data-dir DIR, or pass "
                 "--in-memory to store nothing on disk\n",
                 plan->default_dir);
}

//  -1: the node serves; else the exit code.
static int
s_start (zgrid_node_t *node, const start_plan_t *plan)
{
    watch_t watch = { .node = node };
    if (!s_begin_watch (&watch)) {
        fprintf (stderr, "zgridd: cannot create the signal handling thread\n");
        return EXIT_FAILED;
    }
    if (*zgrid_node_setting (node, "node.keys"))
        s_hide_memory ();
    s_keep_memory (node);
    int status = zgrid_node_start_actors (node);
    s_end_watch (&watch);
    if (watch.stopped) { // The process may be ended before the node serves
        s_let_second_signal_kill ();
        return EXIT_DONE;
    }
    if (status != ZGRID_OK)
        s_print_start_error (zgrid_node_error (node), plan);
    return status == ZGRID_OK ? -1 : EXIT_FAILED;
}

static int
s_serve (zgrid_node_t **node_p, const start_plan_t *plan)
{
    zgrid_node_t *node = *node_p;
    sigset_t set;
    s_signals_of_interest (&set);
    pthread_sigmask (SIG_BLOCK, &set, NULL);
    signal (SIGPIPE, SIG_IGN);
    notify ("STATUS=Joining the cluster");
    int code = s_start (node, plan);
    if (code >= 0)
        return code;
    const char *endpoint = zgrid_node_endpoint (node), *peer = zgrid_node_peer (node);
    const char *name = zgrid_node_setting (node, "node.name");
    const char *redis = zgrid_node_redis (node);
    if (strcmp (redis, zgrid_node_endpoint (node)) == 0)
        redis = ""; // The same port
    const char *http = zgrid_node_http (node);
    if (journald_is_connected (STDOUT_FILENO))
        fputs (JOURNALD_INFO, stdout); // The unit logs lines without a priority as errors.
    printf ("ready client=%s name=%s pid=%ld peer=%s node=%s%s%s%s%s", *endpoint ? endpoint : "none",
            name ? name : "", (long) getpid (), *peer ? peer : "none", zgrid_node_id (node),
            *redis ? " redis=" : "", redis, *http ? " http=" : "", http);
    data_dir_print (zgrid_node_setting (node, "storage.path"));
    putchar ('\n');
    fflush (stdout);
    code = s_wait (node, &set);
    notify_stopping ();
    s_hand_over (node);
    s_let_second_signal_kill ();
    zgrid_node_destroy (node_p);
    notify_stopped ();
    return code;
}

//  Each connection is an open file, and the default soft limit is for programs that cannot use more.
static void
s_raise_files (void)
{
    struct rlimit limit;
    if (getrlimit (RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        setrlimit (RLIMIT_NOFILE, &limit);
    }
}

int
main (int argc, char **argv)
{
    static start_plan_t plan;
    s_raise_files ();
    threads_raise_default_stack ();
    zsys_handler_set (NULL); // zgridd handles signals itself
    int code = s_parse (&plan, argc, argv);
    if (code >= 0)
        return code;
    zgrid_node_t *node = zgrid_node_new ();
    if (!node) {
        fprintf (stderr, "zgridd: out of memory\n");
        return EXIT_FAILED;
    }
    if (plan.check)
        s_become_service ();
    code = s_settings (node, &plan);
    if (code == EXIT_DONE && plan.print)
        code = s_print (node);
    else if (code == EXIT_DONE && plan.check)
        fprintf (stderr, "zgridd: the configuration is valid\n");
    else if (code == EXIT_DONE)
        code = s_serve (&node, &plan);
    zgrid_node_destroy (&node);
    return code;
}
