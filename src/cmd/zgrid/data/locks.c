//  locks: commands for locks and elections, and running a program while a lock is held.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"
#include "stop_signals.h"
#include "supervisor.h"

#define LEASE_MAX_MS 3600000
#define QUEUED_MS 200 // A request that takes longer is probably waiting for the holder
#define RETRY_MS 1000
#define ELECTION_MAP "elections" // The default of all clients
#define TOKEN_VARIABLE "ZGRID_TOKEN="

static struct {
    bool watch;
    const char *identity;
    uint64_t lease_ms, wait_ms, count;
} s_options;

#define S_LEASE                                                                                              \
    LIFETIME ("lease", s_options.lease_ms, 3600000, "How long the lock is held unless it is renewed")

extern char **environ;

//  False: invalid, and reported.
static bool
s_token (const tool_t *self, const char *text, uint64_t *token)
{
    int64_t number;
    bool good = tool_integer (text, 1, INT64_MAX, &number);
    if (!good)
        tool_complain (self, "invalid token: %s", text);
    *token = good ? (uint64_t) number : 0;
    return good;
}

COMMAND (trylock, HELP_LOCKS + 2, 1, 1, "KEY [--lease TIME]",
         "Acquire a lock if it is free, and print its fencing token", .uses_map = true,
         .examples = "trylock nightly --lease 30s", OPTIONS (S_LEASE))
{
    uint64_t token;
    int status = zgrid_client_trylock (tool->client, tool->map, zgrid_str (tool->operands[0]),
                                       s_options.lease_ms, &token);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    if (tool->json)
        return tool_print_json (json_pack ("{s:I}", "token", (json_int_t) token));
    printf ("%" PRIu64 "\n", token);
    return EXIT_DONE;
}

COMMAND (unlock, HELP_LOCKS + 3, 2, 2, "KEY TOKEN", "Release a lock", .uses_map = true,
         .examples = "unlock nightly $token")
{
    uint64_t token;
    if (!s_token (tool, tool->operands[1], &token))
        return EXIT_USAGE;
    int status = zgrid_client_unlock (tool->client, tool->map, zgrid_str (tool->operands[0]), token);
    return tool_finish (tool, status);
}

COMMAND (lease, HELP_LOCKS + 4, 3, 3, "KEY TOKEN TIME", "Renew the lease on a lock", .uses_map = true,
         .examples = "lease nightly $token 30s")
{
    uint64_t token;
    uint64_t lease_ms;
    if (!s_token (tool, tool->operands[1], &token))
        return EXIT_USAGE;
    if (!tool_time (tool->operands[2], 1, LEASE_MAX_MS, &lease_ms))
        return tool_complain (tool, "invalid lease, expected 1 to %d ms (such as 30s or 500ms): %s",
                              LEASE_MAX_MS, tool->operands[2]);
    if (!tool_check_time_unit (tool, tool->operands[2]))
        return EXIT_USAGE;
    int status = zgrid_client_lease (tool->client, tool->map, zgrid_str (tool->operands[0]), token,
                                     (uint32_t) lease_ms);
    return tool_finish (tool, status);
}

//  ----------------------------------------------------------------------------------------------
//  Running a program

typedef struct {
    const tool_t *tool;
    zgrid_lock_t *lock;
    bool is_lost;
} s_holder_t;

static void
s_check_lease (void *arg, supervisor_lease_t *lease)
{
    s_holder_t *self = arg;
    int status = zgrid_lock_status (self->lock);
    if (status != ZGRID_OK && !self->is_lost) {
        char text[600];
        snprintf (text, sizeof text, "%s; terminating the command", zgrid_lock_error (self->lock));
        tool_report (self->tool, status, text);
        self->is_lost = true;
    }
    lease->is_lost = self->is_lost;
    lease->left_ms = zgrid_lock_remaining (self->lock);
    lease->fds[0] = self->is_lost ? -1 : zgrid_lock_fd (self->lock);
}

//  Runs the program with the token in its environment, and returns its exit code. The environment is copied,
//  because setenv is not safe while the library's threads run.
static int
s_run (s_holder_t *self)
{
    char variable[48];
    size_t count = 0;
    while (environ[count])
        count++;
    char **environment = calloc (count + 2, sizeof *environment);
    if (!environment)
        return tool_fail (self->tool, ZGRID_NOMEM, NULL);
    snprintf (variable, sizeof variable, TOKEN_VARIABLE "%" PRIu64, zgrid_lock_token (self->lock));
    environment[0] = variable;
    for (size_t from = 0, to = 1; from < count; from++)
        if (strncmp (environ[from], TOKEN_VARIABLE, strlen (TOKEN_VARIABLE)) != 0)
            environment[to++] = environ[from];
    //  The arguments belong to this process, and are not modified
    const supervisor_job_t job = { .words = (char **) (uintptr_t) (self->tool->operands + 1),
                                   .environment = environment,
                                   .check_lease = s_check_lease,
                                   .arg = self };
    int code = supervisor_run (self->tool, &job);
    free (environment);
    return code;
}

//  Runs the program, and then releases and destroys the lock.
static int
s_run_with (const tool_t *self, zgrid_lock_t *lock)
{
    s_holder_t holder = { .tool = self, .lock = lock };
    int code = s_run (&holder);
    int status = zgrid_lock_release (lock);
    zgrid_lock_destroy (&lock);
    if (code || status == ZGRID_OK)
        return code;
    return holder.is_lost ? EXIT_NO : tool_fail (self, status, "could not release the lock");
}

//  ----------------------------------------------------------------------------------------------
//  Waiting for the lock

typedef struct {
    const tool_t *tool;
    const char *map;
    bool is_election;
    zgrid_lock_t *lock;
    bool was_permitted; // The servers have let this user wait, so a later denial may be an operator's slip
    bool has_reported;
    char why[800];
} s_waiter_t;

//  A waiting request gets no reply, so this asks with a renewal for a token that no lock has.
static bool
s_is_permitted (const s_waiter_t *self)
{
    zgrid_client_t *client = self->tool->client;
    uint32_t timeout_ms = zgrid_client_set_timeout (client, RETRY_MS); // It must not prolong --wait by much
    int status = zgrid_client_lease (client, self->map, zgrid_str (self->tool->operands[0]), INT64_MAX,
                                     RETRY_MS);
    (void) zgrid_client_set_timeout (client, timeout_ms);
    return status == ZGRID_NOSUCHLOCK;
}

//  Returns the lock's status, which is ZGRID_TRYAGAIN if a signal has ended the wait.
static int
s_acquire (s_waiter_t *self, int wait_ms)
{
    zgrid_client_t *client = self->tool->client;
    const char *name = self->tool->operands[0];
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = s_options.lease_ms;
    options.identity = s_options.identity;
    options.wait_ms = wait_ms;
    int status = self->is_election
                     ? zgrid_election_start (&self->lock, client, self->map, name, &options)
                     : zgrid_lock_start (&self->lock, client, self->map, zgrid_str (name), &options);
    if (status != ZGRID_OK) {
        snprintf (self->why, sizeof self->why, "%s", zgrid_client_error (client));
        return status;
    }
    struct pollfd item = { zgrid_lock_fd (self->lock), POLLIN, 0 };
    bool is_queued = false;
    while ((status = zgrid_lock_status (self->lock)) == ZGRID_TRYAGAIN && !stop_signals_deferred ())
        if (poll (&item, 1, is_queued ? RETRY_MS : QUEUED_MS) == 0 && !is_queued && s_is_permitted (self)) {
            is_queued = self->was_permitted = true;
            self->has_reported = false;
        }
    snprintf (self->why, sizeof self->why, "LOCK %s: %s", self->map, zgrid_lock_error (self->lock));
    return status;
}

static int
s_acquire_and_run (const tool_t *tool, const char *map, bool is_election)
{
    s_waiter_t self = { .tool = tool, .map = map, .is_election = is_election };
    double until = progress_now () + (double) s_options.wait_ms / 1000;
    zgrid_client_set_quiet (tool->client, tool->json); // The library's log lines are not JSON
    stop_signals_defer ();
    while (!stop_signals_deferred ()) {
        double left_ms = (until - progress_now ()) * 1000;
        int status = s_acquire (&self, s_options.wait_ms ? (int) MAX (left_ms, 1) : -1);
        if (status == ZGRID_OK && !stop_signals_deferred ())
            return s_run_with (tool, self.lock);
        zgrid_lock_destroy (&self.lock);
        if (stop_signals_deferred ())
            break;
        if (status == ZGRID_LOCKED && is_election)
            return tool_report (tool, status, "another candidate is still the leader; see zgrid leader");
        left_ms = s_options.wait_ms ? (until - progress_now ()) * 1000 : RETRY_MS;
        if (!self.was_permitted || tool_exit_code (status) != EXIT_REFUSED || left_ms <= 0)
            return tool_fail (tool, status, self.why);
        if (!self.has_reported)
            tool_warn (tool, "%s; retrying", self.why);
        self.has_reported = true;
        poll (NULL, 0, (int) MIN (left_ms, RETRY_MS) + 1);
    }
    return EXIT_NO; // The tool dies of the signal instead
}

COMMAND (lock, HELP_LOCKS + 1, 2, -1, "KEY [--lease TIME] [--wait TIME] -- PROGRAM...",
         "Run a program while holding a lock", .uses_map = true,
         .examples = "lock nightly --wait 1m -- ./report.sh", OPTIONS (S_LEASE, WAIT (s_options.wait_ms)))
{
    return s_acquire_and_run (tool, tool->map, false);
}

//  ----------------------------------------------------------------------------------------------
//  Elections

//  Only an explicit --map applies, so that candidates with different contexts join the same election.
static const char *
s_election_map (const tool_t *self)
{
    return self->map_explicit ? self->map : ELECTION_MAP;
}

COMMAND (elect, HELP_ELECTIONS + 1, 2, -1,
         "NAME [--identity TEXT] [--lease TIME] [--wait TIME] -- PROGRAM...",
         "Run a program while being the leader of an election", .uses_map = true,
         .examples = "elect scheduler -- ./scheduler",
         OPTIONS (S_LEASE,
                  STRING ("identity", "TEXT", s_options.identity,
                          "How this candidate appears to observers (default: host:pid)"),
                  WAIT (s_options.wait_ms)))
{
    return s_acquire_and_run (tool, s_election_map (tool), true);
}

static int
s_print_leader (const tool_t *self, const zgrid_leader_t *leader)
{
    if (self->json) {
        json_t *object = json_pack ("{s:o}", "token",
                                    leader->token ? json_integer ((json_int_t) leader->token) : json_null ());
        if (object && leader->token && !json_set_bytes (object, "identity", leader->identity)) {
            json_decref (object);
            object = NULL;
        }
        return tool_print_json (object);
    }
    if (leader->token) {
        printf ("%" PRIu64 " ", leader->token);
        tool_print_escaped (leader->identity);
    }
    puts (leader->token ? "" : "(no leader)");
    return EXIT_DONE;
}

static int
s_follow_leader (const tool_t *self, zgrid_observer_t *observer)
{
    double until = progress_now () + (double) s_options.wait_ms / 1000;
    for (uint64_t count = 0; !s_options.count || count < s_options.count; count++) {
        double left_ms = (until - progress_now ()) * 1000;
        zgrid_leader_t leader;
        int status = zgrid_observer_next (observer, &leader,
                                          !s_options.wait_ms ? -1
                                          : left_ms > 0      ? (int) left_ms
                                                             : 0);
        if (status == ZGRID_TIMEOUT)
            return s_options.count ? EXIT_UNREACHABLE : EXIT_DONE;
        if (status != ZGRID_OK)
            return tool_fail_client (self, status);
        if (s_print_leader (self, &leader) != EXIT_DONE || fflush (stdout) != 0)
            return EXIT_PARTLY;
    }
    return EXIT_DONE;
}

COMMAND (leader, HELP_ELECTIONS + 2, 1, 1, "NAME [--watch [--count N] [--wait TIME]]",
         "Show or follow the leader of an election", .uses_map = true, .examples = "leader scheduler --watch",
         OPTIONS (WAIT (s_options.wait_ms), COUNT (s_options.count, "Stop after N updates"),
                  FLAG ("watch", s_options.watch, "Keep showing changes until interrupted")))
{
    if (!s_options.watch && (s_options.count || s_options.wait_ms))
        return tool_complain (tool, "--count and --wait require --watch");
    zgrid_observer_t *observer = NULL;
    zgrid_leader_t leader = { .token = 0 };
    int status = s_options.watch
                     ? zgrid_observer_new (&observer, tool->client, s_election_map (tool), tool->operands[0])
                     : zgrid_election_leader (tool->client, s_election_map (tool), tool->operands[0],
                                              &leader);
    if (status == ZGRID_NOTFOUND)
        return tool_report (tool, status, "the election has no leader");
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    int code = s_options.watch ? s_follow_leader (tool, observer) : s_print_leader (tool, &leader);
    zgrid_observer_destroy (&observer);
    return code;
}
