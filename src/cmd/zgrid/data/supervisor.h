//  supervisor: runs a program under a lease, such as that of a lock, and makes sure that none of the
//  program's processes outlives the lease unless the program has exited on its own.
//
//  A supervising process sits between the tool and the program. It is a subreaper, so daemons remain its
//  descendants, and it knows when the lease ends, so it can act while the tool is stopped or after it was
//  killed. The program stays in the tool's process group, and therefore keeps the terminal and job control.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SUPERVISOR_H_INCLUDED
#define ZGRID_SUPERVISOR_H_INCLUDED

#include "cmd/zgrid/command_line/tool.h"

typedef struct {
    uint64_t running_ms; // How long ago the program was started. The callback sets the other fields
    bool is_lost;
    uint32_t left_ms; // Until all processes must be gone
    int fds[2];       // The lease is checked again when one of these is readable. Unused ones are -1
    int check_ms;     // It is also checked after this time, which the callback may shorten
} supervisor_lease_t;

typedef struct {
    char *const *words;       // The program and its arguments, followed by NULL
    char *const *environment; // Likewise
    //  Neither callback may block.
    void (*check_lease) (void *arg, supervisor_lease_t *lease);
    //  Optional. Called repeatedly once the program is to stop or has ended. A stop request is held back
    //  until this returns true, but for at most a second.
    bool (*withdraw) (void *arg);
    void *arg;
} supervisor_job_t;

//  Runs the program, forwards signals to it, and returns its exit code as a shell would. The caller may then
//  give up the lease. Signals stay blocked, so that they cannot interrupt that.
int
supervisor_run (const tool_t *tool, const supervisor_job_t *job);

#endif
