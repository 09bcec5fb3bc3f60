//  supervisor_process: see supervisor_process.h.
//  SPDX-License-Identifier: MPL-2.0
#include "supervisor_process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "host/clocks.h"
#include "descendants.h"
#include "signal_delivery.h"
#include "stop_signals.h"
#include "subprocess.h"

#define S_ORPHAN_SEARCH_MS 250 // A subreaper is not notified when it inherits a process

typedef struct {
    int channel, signals;
    pid_t program; // 0 once it has been reaped
    pid_t tool_group;
    uint64_t deadline;
    uint64_t grace_until; // 0 until the remaining processes are to be ended
    uint64_t search_at;
    bool is_waiting_in_vain; // All of them ignore SIGTERM, so the deadline is no longer extended
    uint64_t signalled_at[NSIG];
    signal_delivery_t delivery;
} s_supervisor_t;

void
supervisor_process_send (int channel, supervisor_message_kind_t kind, int value, uint64_t time)
{
    supervisor_message_t message = { kind, value, time };
    (void) send (channel, &message, sizeof message,
                 MSG_NOSIGNAL | (kind == SUPERVISOR_DEADLINE ? MSG_DONTWAIT : 0));
}

//  Runs in the program's process, and returns an errno. The program gets SIGTERM if the supervisor is killed.
static int
s_execute (const supervisor_program_t *program, int channel, pid_t supervisor)
{
    supervisor_message_t start;
    if (prctl (PR_SET_PDEATHSIG, SIGTERM) != 0)
        return errno;
    if (subprocess_receive (channel, &start, sizeof start, -1) <= 0 || getppid () != supervisor)
        return ECANCELED;
    if (start.value)
        stop_signals_die (start.value);
    stop_signals_reset ();
    sigprocmask (SIG_SETMASK, &program->mask, NULL);
    execvpe (program->words[0], program->words, program->environment);
    return errno;
}

//  Returns 0 or an errno.
static int
s_start_program (s_supervisor_t *self, const supervisor_program_t *program)
{
    int failure[2], error = 0;
    pid_t supervisor = getpid ();
    if (prctl (PR_SET_CHILD_SUBREAPER, 1) != 0 || pipe2 (failure, O_CLOEXEC) != 0)
        return errno;
    self->program = fork ();
    if (self->program < 0)
        return errno;
    if (self->program == 0) {
        error = s_execute (program, self->channel, supervisor);
        _exit (write (failure[1], &error, sizeof error) < 0 ? 126 : 127);
    }
    //  In its own session, it survives a SIGKILL for the whole process group, and job control ignores it.
    setsid ();
    supervisor_process_send (self->channel, SUPERVISOR_FORKED, 0, 0);
    close (failure[1]);
    if (read (failure[0], &error, sizeof error) > 0) // A successful exec closes the pipe instead
        waitpid (self->program, NULL, 0);
    close (failure[0]);
    return error;
}

static void
s_read_signals (s_supervisor_t *self)
{
    struct signalfd_siginfo info;
    int status;
    while (read (self->signals, &info, sizeof info) > 0)
        self->signalled_at[info.ssi_signo] = clocks_ms (CLOCK_BOOTTIME);
    for (pid_t reaped; (reaped = waitpid (-1, &status, WNOHANG)) > 0; self->search_at = 0)
        if (reaped == self->program) {
            self->program = 0;
            supervisor_process_send (self->channel, SUPERVISOR_EXITED, status, 0);
        }
}

//  This process has left the tool's group, so a broadcast that it has received too was for the whole unit.
static void
s_forward (s_supervisor_t *self, int number, uint64_t broadcast_at)
{
    s_read_signals (self);
    bool to_unit = self->signalled_at[number] + SUPERVISOR_POLL_MS > broadcast_at;
    self->signalled_at[number] = 0;
    signal_delivery_forward (&self->delivery, self->program, number,
                             (signal_broadcast_t) { broadcast_at, to_unit, self->tool_group },
                             self->deadline);
}

//  Returns false if the supervisor is to exit now.
static bool
s_read_messages (s_supervisor_t *self, uint64_t now)
{
    supervisor_message_t message;
    int received;
    while ((received = subprocess_receive (self->channel, &message, sizeof message, 0)) > 0) {
        if (message.kind == SUPERVISOR_LEAVE)
            return false;
        if (message.kind == SUPERVISOR_DEADLINE)
            self->deadline = self->is_waiting_in_vain ? MIN (self->deadline, message.time) : message.time;
        else if (message.kind == SUPERVISOR_SIGNAL)
            s_forward (self, message.value, message.time);
        else if (message.kind == SUPERVISOR_LOST)
            signal_delivery_terminate_all (&self->delivery, self->program);
        else if (message.kind == SUPERVISOR_CLEAN_UP)
            self->grace_until = now + SUPERVISOR_GRACE_MS;
    }
    if (received < 0) {
        signal_delivery_terminate_all (&self->delivery, self->program);
        descendants_await (MIN (self->deadline, now + SUPERVISOR_GRACE_MS));
    }
    return received == 0;
}

static void
s_serve (s_supervisor_t *self)
{
    while (true) {
        uint64_t now = clocks_ms (CLOCK_BOOTTIME), wake_at = now + SUPERVISOR_POLL_MS;
        s_read_signals (self);
        if (!s_read_messages (self, now) || (self->grace_until && !descendants_exist ()))
            return;
        uint64_t kill_at = self->grace_until ? MIN (self->deadline, self->grace_until) : self->deadline;
        if (now >= kill_at && !self->program) {
            descendants_await (kill_at);
            return;
        }
        //  The loop continues, because the tool needs the program's status.
        if (now >= kill_at && !descendants_signal (SIGKILL))
            kill (self->program, SIGKILL);
        if (self->grace_until && now >= self->search_at) {
            self->is_waiting_in_vain = !signal_delivery_terminate_orphans (&self->delivery);
            self->search_at = now + S_ORPHAN_SEARCH_MS;
        }
        if (now < kill_at)
            wake_at = MIN (kill_at, self->grace_until ? self->search_at : wake_at);
        now = clocks_ms (CLOCK_BOOTTIME); // Reading /proc takes time
        struct pollfd items[] = { { self->channel, POLLIN, 0 }, { self->signals, POLLIN, 0 } };
        poll (items, 2, wake_at > now ? (int) (wake_at - now) : 0);
    }
}

void
supervisor_process_run (int channel, const void *arg)
{
    const supervisor_program_t *program = arg;
    s_supervisor_t self = { .channel = channel, .tool_group = getpgrp (), .deadline = program->deadline };
    int error = s_start_program (&self, program);
    if (error)
        supervisor_process_send (channel, SUPERVISOR_FAILED, error, 0);
    else {
        sigset_t all;
        sigfillset (&all);
        self.channel = subprocess_close_other_files (channel);
        self.signals = signalfd (-1, &all, SFD_NONBLOCK);
        s_serve (&self);
    }
    supervisor_process_send (self.channel, SUPERVISOR_DONE, 0, 0);
}
