//  zgrid-locks: commands on locks, and running a program while a lock is held.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "../host/clocks.h"
#include "zgrid-tool.h"

#define LEASE_STANDARD_MS 30000
#define LEASE_MAX_MS 3600000
#define RENEWALS 3 // Per lease
#define MARGIN_MAX_MS 2000
#define LOOK_MS 20       // Polling interval while a reply is due
#define EXIT_NOT_RUN 126 // The exit code of env and nice
#define EXIT_NOT_FOUND 127
#define EXIT_SIGNAL 128 // Plus the signal's number

extern char **environ;

static int
s_print_done (const tool_t *self)
{
    return self->json ? tool_print_json (json_pack ("{s:s}", "status", "OK")) : EXIT_DONE;
}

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

int
command_trylock (tool_t *self)
{
    uint64_t token;
    int status = zgrid_client_trylock (self->client, self->map, zgrid_str (self->operands[0]), self->lease_ms,
                                       &token);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    if (self->json)
        return tool_print_json (json_pack ("{s:I}", "token", (json_int_t) token));
    printf ("%" PRIu64 "\n", token);
    return EXIT_DONE;
}

int
command_unlock (tool_t *self)
{
    uint64_t token;
    if (!s_token (self, self->operands[1], &token))
        return EXIT_USAGE;
    int status = zgrid_client_unlock (self->client, self->map, zgrid_str (self->operands[0]), token);
    return status == ZGRID_OK ? s_print_done (self) : tool_fail_client (self, status);
}

int
command_lease (tool_t *self)
{
    uint64_t token;
    uint64_t lease_ms;
    if (!s_token (self, self->operands[1], &token))
        return EXIT_USAGE;
    if (!tool_time (self->operands[2], 1, LEASE_MAX_MS, &lease_ms))
        return tool_complain (self, "invalid lease, expected 1 to %d ms (such as 30s, 500ms or 500): %s",
                              LEASE_MAX_MS, self->operands[2]);
    int status = zgrid_client_lease (self->client, self->map, zgrid_str (self->operands[0]), token,
                                     (uint32_t) lease_ms);
    return status == ZGRID_OK ? s_print_done (self) : tool_fail_client (self, status);
}

//  ----------------------------------------------------------------------------------------------
//  Running a program

typedef struct {
    tool_t *tool;
    zgrid_bytes_t key;
    uint64_t token;
    uint32_t lease_ms;
    int64_t renew_at, ends_at; // The lease, as far as known here
    zgrid_future_t *renewal;   // Requested at asked_at; NULL: none
    int64_t asked_at;
    bool lost;
    pid_t child;
} s_hold_t;

static int64_t
s_now (void)
{
    return (int64_t) clocks_ms (CLOCK_BOOTTIME);
}

static void
s_note_lease (s_hold_t *self, int64_t asked_at)
{
    self->ends_at = asked_at + self->lease_ms;
    self->renew_at = asked_at + self->lease_ms / RENEWALS;
}

//  The lock is lost, or will expire soon: the program must end. It has the rest of the lease to do so, and is
//  then killed.
static void
s_lose (s_hold_t *self, int status)
{
    self->lost = true;
    tool_report (self->tool, status,
                 status == ZGRID_NOSUCHLOCK ? "lost the lock to another client; terminating the command"
                                            : "could not renew the lease in time; terminating the command");
    kill (self->child, SIGTERM);
}

//  How long before the end of the lease the program is told to end.
static int64_t
s_margin (const s_hold_t *self)
{
    return self->lease_ms / 10 < MARGIN_MAX_MS ? self->lease_ms / 10 : MARGIN_MAX_MS;
}

//  Requests a renewal and handles the reply, without blocking.
static void
s_renew (s_hold_t *self)
{
    const tool_t *tool = self->tool;
    if (!self->renewal && s_now () >= self->renew_at) {
        self->asked_at = s_now ();
        self->renewal = zgrid_client_lease_future (tool->client, tool->map, self->key, self->token,
                                                   self->lease_ms);
        zgrid_client_flush (tool->client);
    }
    zgrid_client_process (tool->client);
    if (!self->renewal || !zgrid_future_done (self->renewal))
        return;
    int status = zgrid_future_entry (self->renewal)->status;
    zgrid_future_destroy (&self->renewal);
    if (status == ZGRID_OK)
        s_note_lease (self, self->asked_at);
    else if (status == ZGRID_NOSUCHLOCK)
        s_lose (self, status);
    else
        self->renew_at = s_now () + self->lease_ms / 20;
}

//  Starts the program with the original signal handling. Returns 0 or an errno.
static int
s_spawn (s_hold_t *self, const sigset_t *mask)
{
    char token[32];
    snprintf (token, sizeof token, "%" PRIu64, self->token);
    if (setenv ("ZGRID_TOKEN", token, 1) != 0)
        return errno;
    posix_spawnattr_t attributes;
    posix_spawnattr_init (&attributes);
    posix_spawnattr_setsigmask (&attributes, mask);
    posix_spawnattr_setflags (&attributes, POSIX_SPAWN_SETSIGMASK);
    //  The arguments belong to this process, and are not modified
    char **words = (char **) (uintptr_t) (self->tool->operands + 1);
    int error = posix_spawnp (&self->child, words[0], NULL, &attributes, words, environ);
    posix_spawnattr_destroy (&attributes);
    return error;
}

//  Waits for the program's end, and renews the lease. Forwards signals to the program. Returns its exit code.
static int
s_attend (s_hold_t *self, const sigset_t *waited)
{
    int result;
    bool killed = false;
    while (waitpid (self->child, &result, WNOHANG) == 0) {
        int64_t now = s_now (), next = self->lost ? self->ends_at : self->ends_at - s_margin (self);
        if (!self->lost && self->renew_at < next)
            next = self->renewal ? now + LOOK_MS : self->renew_at;
        int64_t left = killed || next < now ? LOOK_MS : next - now;
        struct timespec pause = { left / 1000, left % 1000 * 1000000 };
        siginfo_t info;
        int number = sigtimedwait (waited, &info, &pause);
        //  The program gets the terminal's signals as well
        if (number > 0 && number != SIGCHLD && info.si_code != SI_KERNEL)
            kill (self->child, number);
        if (!self->lost)
            s_renew (self);
        if (!self->lost && s_now () >= self->ends_at - s_margin (self))
            s_lose (self, ZGRID_TIMEOUT);
        if (self->lost && !killed && s_now () >= self->ends_at)
            killed = kill (self->child, SIGKILL) == 0;
    }
    zgrid_future_destroy (&self->renewal);
    return WIFEXITED (result) ? WEXITSTATUS (result) : EXIT_SIGNAL + WTERMSIG (result);
}

static int
s_run (s_hold_t *self)
{
    //  Job control belongs to the shell, and faults to this process
    static const int kept[] = { SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT, SIGSEGV, SIGBUS,
                                SIGFPE,  SIGILL,  SIGSYS,  SIGTRAP, SIGABRT };
    sigset_t waited, before;
    sigfillset (&waited);
    for (size_t at = 0; at < sizeof kept / sizeof kept[0]; at++)
        sigdelset (&waited, kept[at]);
    sigprocmask (SIG_BLOCK, &waited, &before);
    int error = s_spawn (self, &before);
    if (error) {
        tool_complain (self->tool, "%s: %s", self->tool->operands[1], strerror (error));
        return error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN;
    }
    return s_attend (self, &waited);
}

int
command_lock (tool_t *self)
{
    s_hold_t hold = { .tool = self, .key = zgrid_str (self->operands[0]), .lease_ms = self->lease_ms };
    if (!hold.lease_ms)
        hold.lease_ms = LEASE_STANDARD_MS;
    uint32_t wait_ms = self->wait_ms ? (uint32_t) self->wait_ms : UINT32_MAX;
    int status = zgrid_client_lock (self->client, self->map, hold.key, hold.lease_ms, wait_ms, &hold.token);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    //  The lock may have been granted long before the reply arrived, so the lease is renewed at once
    hold.ends_at = s_now () + hold.lease_ms;
    hold.renew_at = s_now ();
    int code = s_run (&hold);
    if (hold.lost)
        return code ? code : EXIT_NO;
    status = zgrid_client_unlock (self->client, self->map, hold.key, hold.token);
    return code || status == ZGRID_OK ? code : tool_fail_client (self, status);
}
