//  stop_signals: how the tool reacts to SIGTERM, SIGINT, SIGQUIT and SIGHUP while it runs no program.
//  A signal that was ignored at the tool's start stays ignored.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_STOP_SIGNALS_H_INCLUDED
#define ZGRID_STOP_SIGNALS_H_INCLUDED

#include <stdbool.h>

//  True for the signals that ask a program to stop. SIGHUP is not one, because it often asks for a reload.
bool
stop_signals_is_request (int number);

bool
stop_signals_is_ignored (int number);

//  Makes the signals end the tool even as a container's first process, for which the kernel would drop them.
void
stop_signals_init (void);

//  From now on, a signal leaves the tool one second to give up its lock or entry, and then ends it.
void
stop_signals_defer (void);

//  Returns the signal that has been deferred, or 0.
int
stop_signals_deferred (void);

//  Makes stop_signals_finish end the tool with this signal.
void
stop_signals_raise_at_exit (int number);

//  Dies of the deferred signal, if there is one.
void
stop_signals_finish (void);

//  Removes the handlers, in a forked child that is about to run a program.
void
stop_signals_reset (void);

//  Dies of a signal, even a blocked or ignored one. Process 1 cannot, and exits with 128 plus its number.
_Noreturn void
stop_signals_die (int number);

#endif
