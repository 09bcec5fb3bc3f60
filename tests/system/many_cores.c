//  many_cores: a preloaded library that makes a process see as many cores as TEST_CORES says.
//  SPDX-License-Identifier: MPL-2.0
#include <dlfcn.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define S_EXPORT __attribute__ ((visibility ("default")))

S_EXPORT int
sched_getaffinity (pid_t pid, size_t size, cpu_set_t *set)
{
    (void) pid;
    const char *text = getenv ("TEST_CORES");
    size_t cores = text ? strtoul (text, NULL, 10) : 1;
    CPU_ZERO_S (size, set);
    for (size_t core = 0; core < cores; core++)
        CPU_SET_S (core, size, set);
    return 0;
}

//  In a container, the server would otherwise size itself by the cgroup's CPU quota.
S_EXPORT FILE *
fopen (const char *path, const char *mode)
{
    if (strstr (path, "/cpu.max") || strstr (path, "/cpu.cfs_quota_us")) {
        errno = ENOENT;
        return NULL;
    }
    FILE *(*next) (const char *, const char *);
    *(void **) &next = dlsym (RTLD_NEXT, "fopen");
    return next (path, mode);
}
