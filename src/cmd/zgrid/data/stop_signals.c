//  stop_signals: see stop_signals.h.
//  SPDX-License-Identifier: MPL-2.0
#include "stop_signals.h"

#include <signal.h>
#include <unistd.h>

static volatile sig_atomic_t s_deferred;

bool
stop_signals_is_request (int number)
{
    return number == SIGTERM || number == SIGINT || number == SIGQUIT;
}

bool
stop_signals_is_ignored (int number)
{
    struct sigaction action;
    return sigaction (number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static void
s_handle (int number, void (*handler) (int))
{
    sigaction (number, &(struct sigaction) { .sa_handler = handler, .sa_flags = SA_RESTART }, NULL);
}

static void
s_handle_all (void (*handler) (int))
{
    static const int numbers[] = { SIGTERM, SIGINT, SIGQUIT, SIGHUP };
    for (size_t at = 0; at < sizeof numbers / sizeof numbers[0]; at++)
        if (!stop_signals_is_ignored (numbers[at]))
            s_handle (numbers[at], handler);
}

void
stop_signals_die (int number)
{
    sigset_t only;
    sigemptyset (&only);
    sigaddset (&only, number);
    s_handle (number, SIG_DFL);
    pthread_sigmask (SIG_UNBLOCK, &only, NULL);
    raise (number);
    _exit (128 + number);
}

void
stop_signals_init (void)
{
    if (getpid () == 1)
        s_handle_all (stop_signals_die);
}

static void
s_on_alarm (int number)
{
    (void) number;
    stop_signals_finish ();
}

static void
s_defer (int number)
{
    if (s_deferred)
        return;
    s_deferred = number;
    s_handle (SIGALRM, s_on_alarm);
    alarm (1);
}

void
stop_signals_defer (void)
{
    s_handle_all (s_defer);
}

int
stop_signals_deferred (void)
{
    return s_deferred;
}

void
stop_signals_raise_at_exit (int number)
{
    s_deferred = number;
}

void
stop_signals_finish (void)
{
    if (s_deferred)
        stop_signals_die (s_deferred);
}

void
stop_signals_reset (void)
{
    s_handle_all (SIG_DFL);
}
