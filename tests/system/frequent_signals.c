//  frequent_signals: a library for LD_PRELOAD that interrupts a program every 10 ms, as a profiler would.
//  SPDX-License-Identifier: MPL-2.0
#include <signal.h>
#include <stdlib.h>
#include <time.h>

static void
s_ignore (int number)
{
    (void) number;
}

//  SA_RESTART protects the program's standard input, but never applies to poll, in which libzmq waits.
__attribute__ ((constructor)) static void
s_start (void)
{
    struct sigaction action = { .sa_handler = s_ignore, .sa_flags = SA_RESTART };
    struct sigevent event = { .sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGURG };
    struct itimerspec times = { { 0, 10000000 }, { 0, 10000000 } };
    timer_t timer;
    if (sigaction (SIGURG, &action, NULL) || timer_create (CLOCK_MONOTONIC, &event, &timer)
        || timer_settime (timer, 0, &times, NULL))
        abort ();
}
