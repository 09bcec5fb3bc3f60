//  subprocess: see subprocess.h.
//  SPDX-License-Identifier: MPL-2.0
#include "subprocess.h"

#include <errno.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "host/threads.h"

int
subprocess_start (subprocess_t *self, const char *name, void (*run) (int channel, const void *arg),
                  const void *arg)
{
    int ends[2];
    sigset_t before;
    if (socketpair (AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return errno;
    threads_mask (&before);
    pid_t id = fork ();
    if (id == 0) {
        prctl (PR_SET_NAME, name);
        close (ends[0]);
        run (ends[1], arg);
        _exit (0);
    }
    int error = id < 0 ? errno : 0;
    threads_unmask (&before);
    close (ends[1]);
    if (id < 0)
        close (ends[0]);
    else
        *self = (subprocess_t) { id, ends[0] };
    return error;
}

void
subprocess_stop (subprocess_t *self)
{
    if (!self->id)
        return;
    shutdown (self->channel, SHUT_RDWR); // A newer subprocess may still have a copy of the descriptor
    close (self->channel);
    if (waitpid (self->id, NULL, WNOHANG) == 0) {
        kill (self->id, SIGCONT);
        waitpid (self->id, NULL, 0);
    }
    self->id = 0;
}

int
subprocess_receive (int channel, void *message, size_t size, int timeout_ms)
{
    if (timeout_ms)
        poll (&(struct pollfd) { channel, POLLIN, 0 }, 1, timeout_ms);
    ssize_t received = recv (channel, message, size, MSG_DONTWAIT);
    //  A peer that exits with unread messages causes this error once, ahead of the messages that it has sent.
    if (received < 0 && errno == ECONNRESET)
        received = recv (channel, message, size, MSG_DONTWAIT);
    return received == (ssize_t) size ? 1 : received < 0 && errno == EAGAIN ? 0 : -1;
}

int
subprocess_close_other_files (int channel)
{
    dup2 (channel, 0);
#ifdef SYS_close_range
    if (syscall (SYS_close_range, 1, ~0U, 0) == 0)
        return 0;
#endif
    for (long file = MIN (sysconf (_SC_OPEN_MAX), 65536) - 1; file > 0; file--)
        close ((int) file);
    return 0;
}
