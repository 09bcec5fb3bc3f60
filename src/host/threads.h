//  threads: the library's threads in a process that has its own. They block all signals, which belong to the
//  host.
//  SPDX-License-Identifier: MPL-2.0
#ifndef THREADS_H_INCLUDED
#define THREADS_H_INCLUDED

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>

//  The default stack size follows `ulimit -s` and can be too small: deeply nested Lua calls take megabytes.
//  Pages that a thread never touches use no memory.
#define THREADS_STACK ((size_t) 8 << 20)

//  Starts a thread with all signals blocked and a stack of at least THREADS_STACK bytes. Returns 0 or an
//  errno.
int
threads_start (pthread_t *thread, void *(*run) (void *arg), void *arg);

//  Names the calling thread for `top -H` and debuggers. The name gets the prefix "zg-", and is cut off after
//  12 characters.
void
threads_set_name (const char *format, ...) __attribute__ ((format (printf, 1, 2)));

//  Gives the same stack to threads that other libraries start. This affects the whole process, so only
//  programs may call it.
void
threads_raise_default_stack (void);

//  Blocks all signals in this thread until threads_unmask, because threads started meanwhile inherit the
//  mask.
void
threads_mask (sigset_t *before);
void
threads_unmask (const sigset_t *before);

//  True if the process can start `count` more threads now, with address space for them. False: see errno.
bool
threads_allow (size_t count);
//  The same without the address space that they will allocate, for a caller that has checked that already.
bool
threads_probe (size_t count);

//  True if the system has a memory barrier for all threads of this process (membarrier, Linux 4.14).
bool
threads_have_barrier (void);
void
threads_barrier (void);

#endif
