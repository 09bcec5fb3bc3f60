//  callgrind_hooks: a library that harness/instructions.py preloads into a server that runs under callgrind.
//
//  Each byte on standard input, which is a socket, writes a profile and is then echoed. The first one also
//  starts counting, and dilates time. At the speed of callgrind, heartbeats would otherwise dominate the
//  counts, and short scripts would exceed their time slices.
//  SPDX-License-Identifier: MPL-2.0
#ifndef _GNU_SOURCE
#    define _GNU_SOURCE
#endif
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#define S_DILATION 256
#define S_CPU_DILATION 8192 // Translating code for its first execution also counts as CPU time
#define S_SECOND INT64_C (1000000000)

static atomic_bool s_is_dilated;
static int64_t s_origins[CLOCK_BOOTTIME + 1];

static int64_t
s_true_time (clockid_t clock)
{
    struct timespec time = { 0, 0 };
    syscall (SYS_clock_gettime, clock, &time);
    return time.tv_sec * S_SECOND + time.tv_nsec;
}

static struct timespec
s_timespec (int64_t nanoseconds)
{
    return (struct timespec) { nanoseconds / S_SECOND, nanoseconds % S_SECOND };
}

static int
s_dilate (int timeout)
{
    return s_is_dilated && timeout > 0 && timeout < INT_MAX / S_DILATION ? timeout * S_DILATION : timeout;
}

int
clock_gettime (clockid_t clock, struct timespec *time)
{
    int64_t reading = s_true_time (clock);
    if (clock == CLOCK_THREAD_CPUTIME_ID)
        reading /= S_CPU_DILATION;
    else if (s_is_dilated && clock >= 0 && clock <= CLOCK_BOOTTIME)
        reading = s_origins[clock] + (reading - s_origins[clock]) / S_DILATION;
    *time = s_timespec (reading);
    return 0;
}

int
epoll_wait (int epoll, struct epoll_event *events, int count, int timeout)
{
    return epoll_pwait (epoll, events, count, s_dilate (timeout), NULL);
}

int
poll (struct pollfd *items, nfds_t count, int timeout)
{
    struct timespec wait = s_timespec (s_dilate (timeout) * (S_SECOND / 1000));
    return ppoll (items, count, timeout < 0 ? NULL : &wait, NULL);
}

//  A deadline in dilated time has long passed for the kernel.
int
pthread_mutex_timedlock (pthread_mutex_t *mutex, const struct timespec *deadline)
{
    struct timespec later = s_timespec (s_true_time (CLOCK_REALTIME) + S_SECOND);
    return pthread_mutex_clocklock (mutex, CLOCK_REALTIME, s_is_dilated ? &later : deadline);
}

static void *
s_write_profiles (void *arg)
{
    char request;
    (void) arg;
    while (read (STDIN_FILENO, &request, 1) == 1) {
        for (clockid_t clock = 0; !s_is_dilated && clock <= CLOCK_BOOTTIME; clock++)
            s_origins[clock] = s_true_time (clock);
        s_is_dilated = true;
        CALLGRIND_START_INSTRUMENTATION;
        CALLGRIND_DUMP_STATS;
        if (write (STDIN_FILENO, &request, 1) != 1)
            break;
    }
    _exit (1); // The harness is gone
}

__attribute__ ((constructor)) static void
s_start (void)
{
    pthread_t thread;
    if (RUNNING_ON_VALGRIND)
        pthread_create (&thread, NULL, s_write_profiles, NULL);
}
