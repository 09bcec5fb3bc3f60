//  wrong_clock: a library that tests preload to shift the wall clock of a process, and no other clock. The
//  file that WRONG_CLOCK names holds the shift in seconds, and can change at any time (wrong_clock.py).
//  SPDX-License-Identifier: MPL-2.0
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*s_real) (clockid_t, struct timespec *);
static const volatile int64_t *s_shift;

__attribute__ ((constructor)) static void
s_open (void)
{
    const char *path = getenv ("WRONG_CLOCK");
    int file = path ? open (path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0)
        abort ();
    s_shift = mmap (NULL, sizeof *s_shift, PROT_READ, MAP_SHARED, file, 0);
    s_real = dlsym (RTLD_NEXT, "clock_gettime");
    if (s_shift == MAP_FAILED || !s_real)
        abort ();
    close (file);
}

__attribute__ ((visibility ("default"))) int
clock_gettime (clockid_t clock, struct timespec *now)
{
    if (!s_real) // Another library's constructor has run first
        s_open ();
    int result = s_real (clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        now->tv_sec += *s_shift;
    return result;
}
