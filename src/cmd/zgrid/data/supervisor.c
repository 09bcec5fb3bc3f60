//  supervisor: see supervisor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "supervisor.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "host/clocks.h"
#include "descendants.h"
#include "signal_queue.h"
#include "stop_signals.h"
#include "supervisor_process.h"

#define EXIT_NOT_RUN 126 // The exit code of env and nice
#define EXIT_NOT_FOUND 127
#define EXIT_SIGNAL 128 // Plus the signal's number

#define MARGIN_MAX_MS 100   // Killing takes time, so it starts up to this long before the lease ends
#define WITHDRAW_MAX_MS 900 // This leaves time to deliver the signal within a second
#define QUEUE_POLL_MS 20

typedef struct {
    const tool_t *tool;
    const supervisor_job_t *job;
    subprocess_t supervisor;
    signal_queue_t signals;
    supervisor_lease_t lease;
    uint32_t margin_ms;
    uint64_t started_at, deadline;
    supervisor_message_t outcome; // SUPERVISOR_EXITED or SUPERVISOR_FAILED
    uint64_t ended_at;            // When that arrived, or 0
    bool has_sent_loss, is_cleaning_up, is_done;
} s_run_t;

static uint64_t
s_now (void)
{
    return clocks_ms (CLOCK_BOOTTIME); // The clock by which the library measures leases
}

static void
s_send (const s_run_t *self, supervisor_message_kind_t kind, int value, uint64_t time)
{
    supervisor_process_send (self->supervisor.channel, kind, value, time);
}

//  Returns as subprocess_receive does.
static int
s_receive (s_run_t *self, int timeout_ms)
{
    supervisor_message_t message;
    int received = subprocess_receive (self->supervisor.channel, &message, sizeof message, timeout_ms);
    if (received > 0 && (message.kind == SUPERVISOR_EXITED || message.kind == SUPERVISOR_FAILED)) {
        self->outcome = message;
        self->ended_at = s_now ();
    }
    self->is_done |= received > 0 && message.kind == SUPERVISOR_DONE;
    return received;
}

static void
s_check_lease (s_run_t *self)
{
    uint64_t now = s_now ();
    self->lease = (supervisor_lease_t) { .fds = { -1, -1 }, .check_ms = SUPERVISOR_POLL_MS };
    self->lease.running_ms = self->started_at ? now - self->started_at : 0;
    self->job->check_lease (self->job->arg, &self->lease);
    uint32_t left_ms = self->lease.left_ms;
    if (!self->margin_ms)
        self->margin_ms = MIN (left_ms / 50, MARGIN_MAX_MS) + 1;
    self->deadline = now + left_ms - MIN (left_ms, self->margin_ms);
    self->lease.check_ms = MIN (self->lease.check_ms, (int) MAX (left_ms / 8, 5));
}

//  Returns a stop request that the tool has received, or 0. A script's background commands ignore SIGINT,
//  because Ctrl-C is not meant for them.
static int
s_stop_request (const s_run_t *self)
{
    for (int number = 1; number <= SIGTERM; number++)
        if (self->signals.received & SIGNAL_BIT (number) && stop_signals_is_request (number)
            && !stop_signals_is_ignored (number))
            return number;
    return stop_signals_deferred ();
}

//  Returns 0 or an errno.
static int
s_start (s_run_t *self)
{
    supervisor_program_t program = { .words = self->job->words, .environment = self->job->environment };
    signal (SIGCHLD, SIG_DFL); // If our parent left it ignored, we would never learn that the program ended
    int error = signal_queue_open (&self->signals, &program.mask);
    if (error)
        return error;
    s_check_lease (self);
    program.deadline = self->deadline;
    error = subprocess_start (&self->supervisor, "zg-supervisor", supervisor_process_run, &program);
    if (error)
        return error;
    (void) s_receive (self, -1);
    signal_queue_start_decoy (&self->signals);
    signal_queue_update (&self->signals, s_now ());
    s_check_lease (self);
    s_send (self, SUPERVISOR_START, self->lease.is_lost ? SIGTERM : s_stop_request (self), 0);
    s_send (self, SUPERVISOR_DEADLINE, 0, self->deadline);
    self->started_at = s_now ();
    return 0;
}

//  `now` is the time of the queue's last update. A lost lease leaves no time to wait.
static void
s_forward_signals (s_run_t *self, uint64_t now, bool is_withdrawing)
{
    uint64_t delay_ms = self->lease.is_lost ? 0 : is_withdrawing ? WITHDRAW_MAX_MS : SIGNAL_QUEUE_DELAY_MS;
    while (self->signals.count && now >= self->signals.items[0].received_at + delay_ms) {
        queued_signal_t item = signal_queue_pop (&self->signals);
        s_send (self, SUPERVISOR_SIGNAL, item.number, item.broadcast_at);
    }
}

static bool
s_is_ordinary_exit (const s_run_t *self)
{
    //  Under nohup, a hangup is not meant to end anything.
    uint64_t interruptions = SIGNAL_BIT (SIGTERM) | SIGNAL_BIT (SIGINT) | SIGNAL_BIT (SIGQUIT)
                             | (stop_signals_is_ignored (SIGHUP) ? 0 : SIGNAL_BIT (SIGHUP));
    return self->outcome.kind == SUPERVISOR_EXITED && WIFEXITED (self->outcome.value)
           && !(self->signals.received & interruptions) && !self->lease.is_lost;
}

//  Returns once the supervisor has finished or died.
static void
s_serve (s_run_t *self)
{
    const supervisor_job_t *job = self->job;
    //  Signals are read after the outcome, so that a Ctrl-C that has ended the program is not missed.
    while (s_receive (self, 0) >= 0 && !self->is_done) {
        uint64_t now = s_now ();
        signal_queue_update (&self->signals, now);
        while (waitpid (-1, NULL, WNOHANG) > 0) // As process 1, the tool inherits the container's orphans
            continue;
        bool is_withdrawing = job->withdraw && (self->ended_at || s_stop_request (self))
                              && !job->withdraw (job->arg);
        s_check_lease (self);
        s_send (self, SUPERVISOR_DEADLINE, 0, self->deadline);
        s_forward_signals (self, now, is_withdrawing);
        if (self->lease.is_lost && !self->has_sent_loss)
            s_send (self, SUPERVISOR_LOST, 0, 0);
        self->has_sent_loss = self->lease.is_lost;
        //  The supervisor must first learn of a broadcast, or its cleanup would repeat the signal.
        bool is_queued = self->signals.count > 0;
        if (self->ended_at && !self->is_cleaning_up
            && (!is_queued || now >= self->ended_at + WITHDRAW_MAX_MS)) {
            s_send (self, s_is_ordinary_exit (self) ? SUPERVISOR_LEAVE : SUPERVISOR_CLEAN_UP, 0, 0);
            self->is_cleaning_up = true;
        }
        struct pollfd items[] = { { self->supervisor.channel, POLLIN, 0 },
                                  { self->signals.count < SIGNAL_QUEUE_MAX ? self->signals.fd : -1, POLLIN,
                                    0 },
                                  { self->lease.fds[0], POLLIN, 0 },
                                  { self->lease.fds[1], POLLIN, 0 } };
        poll (items, 4, is_queued ? MIN (self->lease.check_ms, QUEUE_POLL_MS) : self->lease.check_ms);
    }
}

//  `adopts` is true if every process below the tool belongs to the program.
static void
s_replace_killed_supervisor (s_run_t *self, bool adopts)
{
    tool_complain (self->tool, "the process that supervises %s was killed; %s", self->job->words[0],
                   adopts ? "terminating the command" : "some of its processes may still be running");
    if (self->job->withdraw)
        (void) self->job->withdraw (self->job->arg);
    if (adopts) {
        (void) descendants_signal (SIGTERM);
        descendants_await (MIN (self->deadline, s_now () + SUPERVISOR_GRACE_MS));
    }
}

static int
s_exit_code (const s_run_t *self)
{
    int value = self->outcome.value;
    if (self->outcome.kind == SUPERVISOR_FAILED) {
        tool_complain (self->tool, "%s: %s", self->job->words[0], strerror (value));
        return value == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN;
    }
    if (WIFEXITED (value))
        return WEXITSTATUS (value);
    //  A shell continues its script after Ctrl-C unless the command has died of that signal.
    if (WTERMSIG (value) == SIGINT && self->signals.received & SIGNAL_BIT (SIGINT))
        stop_signals_raise_at_exit (SIGINT);
    return EXIT_SIGNAL + WTERMSIG (value);
}

int
supervisor_run (const tool_t *tool, const supervisor_job_t *job)
{
    s_run_t self = { .tool = tool, .job = job, .outcome = { SUPERVISOR_EXITED, SIGKILL, 0 } };
    //  If the supervisor is killed, the tool inherits its processes and ends them. It cannot do that if a
    //  shell has left it other children through exec, because it could not tell them apart.
    bool adopts = !descendants_exist () && prctl (PR_SET_CHILD_SUBREAPER, 1) == 0;
    int error = s_start (&self);
    if (error)
        self.outcome = (supervisor_message_t) { SUPERVISOR_FAILED, error, 0 };
    else
        s_serve (&self);
    subprocess_stop (&self.supervisor);
    signal_queue_close (&self.signals);
    if (!error && !self.is_done)
        s_replace_killed_supervisor (&self, adopts);
    return s_exit_code (&self);
}
