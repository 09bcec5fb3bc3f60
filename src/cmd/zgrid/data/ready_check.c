//  ready_check: see ready_check.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ready_check.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "host/clocks.h"
#include "descendants.h"

#define S_FIRST_PAUSE_MS 100 // The pause grows from here, so that a quick service is listed quickly
#define S_PAUSE_MS 1000
#define S_TIMEOUT_MS 5000
#define S_QUIET_MS 5000 // Failures are expected while the service starts
#define S_NOT_FOUND 127

static _Noreturn void
s_execute (const char *command)
{
    sigset_t none;
    sigemptyset (&none);
    sigprocmask (SIG_SETMASK, &none, NULL);
    setpgid (0, 0);
    dup2 (STDOUT_FILENO, STDIN_FILENO);
    execl ("/bin/sh", "sh", "-c", command, (char *) NULL);
    _exit (S_NOT_FOUND);
}

//  Returns the exit status as a shell would, or a negated errno.
static int
s_check_once (const char *command, int channel, int children)
{
    pid_t shell = fork ();
    if (shell < 0)
        return -errno;
    if (shell == 0)
        s_execute (command);
    setpgid (shell, shell);
    int result = -ETIMEDOUT, status;
    uint64_t now = clocks_ms (CLOCK_MONOTONIC), until = now + S_TIMEOUT_MS;
    struct pollfd items[] = { { channel, POLLIN, 0 }, { children, POLLIN, 0 } };
    for (; result < 0 && now < until && !items[0].revents; now = clocks_ms (CLOCK_MONOTONIC)) {
        struct signalfd_siginfo info;
        poll (items, 2, (int) (until - now));
        if (read (children, &info, sizeof info) > 0 && waitpid (shell, &status, WNOHANG) == shell)
            result = WIFEXITED (status) ? WEXITSTATUS (status) : 128 + WTERMSIG (status);
    }
    if (descendants_exist ())
        kill (-shell, SIGKILL); // This works even without /proc
    return result;
}

static void
s_run_checks (int channel, const void *command)
{
    setsid (); // A signal for the program's group must not make a check fail
    prctl (PR_SET_CHILD_SUBREAPER, 1);
    channel = subprocess_close_other_files (channel);
    if (open ("/dev/null", O_RDWR) != STDOUT_FILENO || dup2 (STDOUT_FILENO, STDERR_FILENO) < 0)
        return;
    sigset_t only;
    sigemptyset (&only);
    sigaddset (&only, SIGCHLD);
    int children = signalfd (-1, &only, SFD_NONBLOCK | SFD_CLOEXEC), result;
    for (int pause_ms = S_FIRST_PAUSE_MS;
         subprocess_receive (channel, &result, sizeof result, pause_ms) >= 0;) {
        result = s_check_once (command, channel, children);
        (void) send (channel, &result, sizeof result, MSG_NOSIGNAL);
        descendants_await (0);
        pause_ms = result == 0 ? S_PAUSE_MS : MIN (pause_ms + S_FIRST_PAUSE_MS, S_PAUSE_MS);
    }
}

static void
s_report (const ready_check_t *self, int result)
{
    static const char consequence[] = "the service is not listed until it passes";
    if (result == 0)
        tool_warn (self->tool, "the --ready check passes now");
    else if (result == -ETIMEDOUT)
        tool_warn (self->tool, "the --ready check took more than %d s; %s", S_TIMEOUT_MS / 1000, consequence);
    else if (result < 0)
        tool_warn (self->tool, "cannot run the --ready check: %s; %s", strerror (-result), consequence);
    else
        tool_warn (self->tool, "the --ready check failed with status %d%s; %s", result,
                   result == S_NOT_FOUND ? " (command not found)" : "", consequence);
}

static void
s_handle_result (ready_check_t *self, int result, uint64_t now)
{
    self->is_ready = result == 0;
    if (result <= 0 || result == S_NOT_FOUND)
        self->quiet_until = now;
    if (now >= self->quiet_until && self->is_ready == self->has_reported_failure) {
        s_report (self, result);
        self->has_reported_failure = !self->is_ready;
    }
}

bool
ready_check_update (ready_check_t *self)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    if (!self->quiet_until)
        self->quiet_until = now + S_QUIET_MS;
    if (!self->runner.id && now >= self->restart_at) {
        self->restart_at = now + S_PAUSE_MS;
        int error = subprocess_start (&self->runner, "zg-ready", s_run_checks, self->command);
        if (error)
            s_handle_result (self, -error, now);
    }
    int result, received;
    while (self->runner.id
           && (received = subprocess_receive (self->runner.channel, &result, sizeof result, 0))) {
        s_handle_result (self, received > 0 ? result : -ECANCELED, now);
        if (received < 0)
            ready_check_stop (self);
    }
    return self->is_ready;
}

void
ready_check_cancel (const ready_check_t *self)
{
    if (self->runner.id)
        shutdown (self->runner.channel, SHUT_RDWR);
}

void
ready_check_stop (ready_check_t *self)
{
    subprocess_stop (&self->runner);
}
