//  threads: see threads.h.
//  SPDX-License-Identifier: MPL-2.0
#include "threads.h"

#include <errno.h>
#include <linux/membarrier.h>
#include <poll.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define S_PROBES_MAX 96
#define S_ROOM ((size_t) 64 << 20) // Address space for memory that the threads share
//  The C library reserves so much address space for a thread that allocates, and for several per core
#define S_ARENA ((size_t) 64 << 20)
#define S_ARENAS 8
#define S_GONE_MS 100
#define S_NAME_PREFIX "zg-"
#define S_NAME_SIZE 16 // The limit of Linux, including the final zero

void
threads_mask (sigset_t *before)
{
    sigset_t all;
    sigfillset (&all);
    pthread_sigmask (SIG_SETMASK, &all, before);
}

void
threads_unmask (const sigset_t *before)
{
    pthread_sigmask (SIG_SETMASK, before, NULL);
}

//  The default attributes, with a stack of at least THREADS_STACK bytes. Returns 0 or an errno.
static int
s_attributes (pthread_attr_t *attributes)
{
    size_t size = 0;
    int error = pthread_getattr_default_np (attributes);
    if (!error && (pthread_attr_getstacksize (attributes, &size) || size < THREADS_STACK))
        (void) pthread_attr_setstacksize (attributes, THREADS_STACK); // It fails only for tiny sizes
    return error;
}

int
threads_start (pthread_t *thread, void *(*run) (void *arg), void *arg)
{
    pthread_attr_t attributes;
    sigset_t before;
    int error = s_attributes (&attributes);
    if (error)
        return error;
    threads_mask (&before);
    error = pthread_create (thread, &attributes, run, arg);
    threads_unmask (&before);
    pthread_attr_destroy (&attributes);
    return error;
}

void
threads_set_name (const char *format, ...)
{
    char name[S_NAME_SIZE] = S_NAME_PREFIX;
    const size_t prefix = sizeof S_NAME_PREFIX - 1;
    va_list args;
    va_start (args, format);
    vsnprintf (name + prefix, sizeof name - prefix, format, args);
    va_end (args);
    (void) pthread_setname_np (pthread_self (), name);
}

void
threads_raise_default_stack (void)
{
    pthread_attr_t attributes;
    if (s_attributes (&attributes))
        return;
    (void) pthread_setattr_default_np (&attributes);
    pthread_attr_destroy (&attributes);
}

//  Waits until the others have started: they must fit together.
static void *
s_stay (void *arg)
{
    pthread_mutex_t *gate = arg;
    pthread_mutex_lock (gate);
    pthread_mutex_unlock (gate);
    return (void *) (intptr_t) syscall (SYS_gettid);
}

//  The system counts a thread for a moment after it was joined.
static void
s_await_end (pthread_t probe)
{
    void *number;
    pthread_join (probe, &number);
    int left = S_GONE_MS;
    while (left-- && syscall (SYS_tgkill, getpid (), (int) (intptr_t) number, 0) == 0)
        poll (NULL, 0, 1);
}

//  address_space: bytes that must be free beside the stacks, or 0.
static bool
s_probe (size_t count, size_t address_space)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    pthread_t probes[S_PROBES_MAX];
    size_t started = 0;
    int error = 0;
    pthread_mutex_lock (&gate);
    while (!error && started < count && started < S_PROBES_MAX) {
        error = threads_start (&probes[started], s_stay, &gate);
        started += !error;
    }
    //  Does not allocate: memory of a failed attempt would not be returned
    if (!error && address_space) {
        void *room = mmap (NULL, address_space, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (room == MAP_FAILED)
            error = ENOMEM;
        else
            munmap (room, address_space);
    }
    pthread_mutex_unlock (&gate);
    while (started)
        s_await_end (probes[--started]);
    pthread_mutex_destroy (&gate);
    errno = error;
    return !error;
}

bool
threads_allow (size_t count)
{
    size_t arenas = S_ARENAS * (size_t) sysconf (_SC_NPROCESSORS_ONLN);
    return s_probe (count, S_ROOM + S_ARENA * (count < arenas ? count : arenas));
}

bool
threads_probe (size_t count)
{
    return s_probe (count, 0);
}

bool
threads_have_barrier (void)
{
    return syscall (SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
}

//  Cannot fail after the registration.
void
threads_barrier (void)
{
    syscall (SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0);
}
