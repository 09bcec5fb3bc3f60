//  supervisor_process: the process between the tool and the program, which supervisor.h describes. If the
//  tool dies, it ends all of the program's processes. Times are in milliseconds of CLOCK_BOOTTIME.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SUPERVISOR_PROCESS_H_INCLUDED
#define ZGRID_SUPERVISOR_PROCESS_H_INCLUDED

#include <signal.h>
#include <stdint.h>

#define SUPERVISOR_GRACE_MS 10000 // The longest time until SIGKILL once the program or the tool is gone
#define SUPERVISOR_POLL_MS 1000   // poll does not count the time for which the machine is suspended

typedef enum {
    //  From the tool
    SUPERVISOR_START,    // Answers FORKED: run the program, or die of the signal in `value` if that is not 0
    SUPERVISOR_SIGNAL,   // Forward the signal in `value`; `time` is that of its broadcast, or 0
    SUPERVISOR_DEADLINE, // `time` is when to kill all processes
    SUPERVISOR_LOST,     // Terminate all processes
    SUPERVISOR_LEAVE,    // Answers EXITED or FAILED: exit, and leave the remaining processes running
    SUPERVISOR_CLEAN_UP, // Answers them too: end the remaining processes, and then exit
    //  To the tool
    SUPERVISOR_FORKED, // The program's process exists
    SUPERVISOR_FAILED, // The program could not be started, with the errno in `value`
    SUPERVISOR_EXITED, // The program has ended, with the wait status in `value`
    SUPERVISOR_DONE    // This process is about to exit, and has not been killed
} supervisor_message_kind_t;

typedef struct {
    supervisor_message_kind_t kind;
    int value;
    uint64_t time;
} supervisor_message_t;

typedef struct {
    char *const *words, *const *environment;
    sigset_t mask; // The signals that are blocked in the program
    uint64_t deadline;
} supervisor_program_t;

//  A deadline is dropped if the channel is full, because the next one replaces it.
void
supervisor_process_send (int channel, supervisor_message_kind_t kind, int value, uint64_t time);

//  The function for subprocess_start. `arg` is a supervisor_program_t.
void
supervisor_process_run (int channel, const void *arg);

#endif
