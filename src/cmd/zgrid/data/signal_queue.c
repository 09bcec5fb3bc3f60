//  signal_queue: see signal_queue.h.
//  SPDX-License-Identifier: MPL-2.0
#include "signal_queue.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "process_info.h"

//  Job control belongs to the shell, and faults to this process.
#define S_NOT_FORWARDED                                                                                      \
    (SIGNAL_BIT (SIGTSTP) | SIGNAL_BIT (SIGTTIN) | SIGNAL_BIT (SIGTTOU) | SIGNAL_BIT (SIGCONT)               \
     | SIGNAL_BIT (SIGSEGV) | SIGNAL_BIT (SIGBUS) | SIGNAL_BIT (SIGFPE) | SIGNAL_BIT (SIGILL)                \
     | SIGNAL_BIT (SIGSYS) | SIGNAL_BIT (SIGTRAP) | SIGNAL_BIT (SIGABRT))
#define S_SIGNAL_MAX 64
#define S_DECOY_START_MS 5000

int
signal_queue_open (signal_queue_t *self, sigset_t *previous)
{
    sigset_t forwarded;
    sigfillset (&forwarded);
    for (int number = 1; number <= S_SIGNAL_MAX; number++)
        if (S_NOT_FORWARDED & SIGNAL_BIT (number))
            sigdelset (&forwarded, number);
    *self = (signal_queue_t) { .fd = signalfd (-1, &forwarded, SFD_NONBLOCK | SFD_CLOEXEC) };
    return self->fd < 0 ? errno : pthread_sigmask (SIG_BLOCK, &forwarded, previous);
}

void
signal_queue_close (signal_queue_t *self)
{
    subprocess_stop (&self->decoy_parent);
    if (self->fd >= 0)
        close (self->fd);
}

//  The decoy inherits the blocked signals, and reads from the channel, on which the tool sends nothing.
static void
s_run_decoy (int channel, const void *arg)
{
    char name[] = "cat", *words[] = { name, NULL }, unused;
    pid_t decoy;
    (void) arg;
    channel = subprocess_close_other_files (channel);
    if (open ("/dev/null", O_WRONLY) != STDOUT_FILENO
        || posix_spawn (&decoy, "/bin/cat", NULL, NULL, words, words + 1) != 0)
        return;
    (void) send (channel, &decoy, sizeof decoy, MSG_NOSIGNAL);
    while (subprocess_receive (channel, &unused, sizeof unused, -1) >= 0)
        continue;
    kill (decoy, SIGKILL);
    waitpid (decoy, NULL, 0);
}

void
signal_queue_start_decoy (signal_queue_t *self)
{
    self->decoy = self->decoy_parent.id = 0;
    if (process_info_is_available ()
        && subprocess_start (&self->decoy_parent, "zg-signals", s_run_decoy, NULL) == 0)
        (void) subprocess_receive (self->decoy_parent.channel, &self->decoy, sizeof self->decoy,
                                   S_DECOY_START_MS);
}

//  A pending signal cannot be cleared from outside, so the decoy is replaced. That is not worth it for
//  SIGWINCH, which comes in bursts and is harmless to repeat.
static uint64_t
s_take_decoy_signals (signal_queue_t *self)
{
    pid_t decoy = self->decoy;
    if (!decoy || !(process_info_pending_signals (decoy) & ~(S_NOT_FORWARDED | SIGNAL_BIT (SIGWINCH))))
        return 0;
    subprocess_t parent = self->decoy_parent;
    signal_queue_start_decoy (self);
    uint64_t pending = process_info_pending_signals (decoy); // More may have arrived meanwhile
    subprocess_stop (&parent);
    return pending;
}

void
signal_queue_update (signal_queue_t *self, uint64_t now)
{
    uint64_t pending = s_take_decoy_signals (self);
    for (int number = 1; number <= S_SIGNAL_MAX; number++)
        if (pending & SIGNAL_BIT (number))
            self->decoy_signalled_at[number] = now;
    struct signalfd_siginfo info;
    while (self->count < SIGNAL_QUEUE_MAX && read (self->fd, &info, sizeof info) == sizeof info) {
        int number = (int) info.ssi_signo;
        //  The tool causes a SIGPIPE itself if nobody reads its messages.
        if (number == SIGCHLD || number > S_SIGNAL_MAX || (pid_t) info.ssi_pid == getpid ())
            continue;
        //  The terminal signals the whole process group, but reports a hangup only to the session leader.
        bool from_terminal = info.ssi_code == SI_KERNEL && !(number == SIGHUP && getsid (0) == getpid ());
        self->items[self->count++] = (queued_signal_t) { number, now, from_terminal ? now : 0 };
        self->received |= SIGNAL_BIT (number);
    }
    for (queued_signal_t *item = self->items; item < self->items + self->count; item++)
        if (!item->broadcast_at
            && self->decoy_signalled_at[item->number] + SIGNAL_QUEUE_DELAY_MS > item->received_at)
            item->broadcast_at = self->decoy_signalled_at[item->number];
}

queued_signal_t
signal_queue_pop (signal_queue_t *self)
{
    queued_signal_t first = self->items[0];
    size_t kept = 0;
    //  timeout(1) signals its child and then its group, which is one request.
    for (size_t at = 1; at < self->count; at++)
        if (!first.broadcast_at || self->items[at].number != first.number
            || self->items[at].broadcast_at != first.broadcast_at)
            self->items[kept++] = self->items[at];
    self->count = kept;
    return first;
}
