//  wrong_clock: a library that tests preload to set the wall clock of a process wrong, or to move all of its
//  clocks forward. The file that WRONG_CLOCK names holds both shifts, and can change at any time
//  (wrong_clock.py).
//  SPDX-License-Identifier: MPL-2.0
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define S_EXPORT __attribute__ ((visibility ("default")))

typedef struct {
    int64_t wall_error; // Seconds added to the wall clock only
    int64_t skipped;    // Seconds added to all clocks except those that measure CPU time
} shifts_t;

static const volatile shifts_t *s_shifts;
static int (*s_gettime) (clockid_t, struct timespec *);
static int (*s_timedwait) (pthread_cond_t *, pthread_mutex_t *, const struct timespec *);

//  Every wrapper calls this, because another library's constructor may run before ours.
__attribute__ ((constructor)) static void
s_open (void)
{
    if (s_shifts)
        return;
    const char *path = getenv ("WRONG_CLOCK");
    int file = path ? open (path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0)
        abort ();
    s_shifts = mmap (NULL, sizeof *s_shifts, PROT_READ, MAP_SHARED, file, 0);
    s_gettime = dlsym (RTLD_NEXT, "clock_gettime");
#ifdef __GLIBC__
    //  Before glibc 2.36, dlsym returns an obsolete version of this function.
    s_timedwait = dlvsym (RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
#endif
    if (!s_timedwait)
        s_timedwait = dlsym (RTLD_NEXT, "pthread_cond_timedwait");
    if (s_shifts == MAP_FAILED || !s_gettime)
        abort ();
    close (file);
}

static int64_t
s_shift (clockid_t clock)
{
    s_open ();
    if (clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID)
        return 0;
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)
        return s_shifts->skipped + s_shifts->wall_error;
    return s_shifts->skipped;
}

S_EXPORT int
clock_gettime (clockid_t clock, struct timespec *now)
{
    int64_t shift = s_shift (clock);
    int result = s_gettime (clock, now);
    if (result == 0)
        now->tv_sec += shift;
    return result;
}

//  The kernel compares the deadline with the true time. All of zgrid's deadlines use the monotonic clock.
S_EXPORT int
pthread_cond_timedwait (pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline)
{
    struct timespec end = *deadline;
    end.tv_sec -= s_shift (CLOCK_MONOTONIC);
    return s_timedwait (condition, mutex, &end);
}
