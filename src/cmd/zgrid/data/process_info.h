//  process_info: reads what /proc shows about another process.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_PROCESS_INFO_H_INCLUDED
#define ZGRID_PROCESS_INFO_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define SIGNAL_BIT(number) (UINT64_C (1) << ((number) - 1))

typedef struct {
    pid_t id, parent, group;
    uint64_t started_at; // In milliseconds of CLOCK_BOOTTIME, rounded down to a clock tick
    uint64_t ignored;    // The SIGNAL_BIT of each standard signal that it ignores
    uint64_t caught;     // Likewise for those that it has a handler for
    bool is_suspended;
} process_info_t;

//  False if /proc is missing, or belongs to another PID namespace, whose IDs would address other processes.
bool
process_info_is_available (void);

//  Returns false if the process is gone.
bool
process_info_read (process_info_t *self, pid_t id);

//  Returns the SIGNAL_BIT of each signal that the process has been sent and has not taken yet.
uint64_t
process_info_pending_signals (pid_t id);

//  True if the process is in the caller's control group, or in one below it.
bool
process_info_is_in_own_unit (pid_t id);

//  True if `parent` is a shell that runs `child` in the foreground, and so runs no trap until it has exited.
//  `is_newest` says that the shell has no younger child.
bool
process_info_is_foreground_command (const process_info_t *child, const process_info_t *parent,
                                    bool is_newest);

//  True if `parent` is a bash with a handler for SIGTERM, and `child` may be running in the background even
//  if it counts as a foreground command. Such a shell does not notice when its child is suspended.
bool
process_info_may_get_trap_signal (const process_info_t *child, const process_info_t *parent);

#endif
