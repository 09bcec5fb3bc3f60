//  ready_check: runs the command of `zgrid keep --ready` again and again, in a subprocess.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_READY_CHECK_H_INCLUDED
#define ZGRID_READY_CHECK_H_INCLUDED

#include "cmd/zgrid/command_line/tool.h"
#include "subprocess.h"

typedef struct {
    const tool_t *tool;
    const char *command;
    subprocess_t runner; // Its channel is readable when there is a new result
    uint64_t quiet_until;
    uint64_t restart_at;
    bool is_ready, has_reported_failure;
} ready_check_t;

//  Starts the checks if they are not running, reports changes, and returns true if the last one has passed.
bool
ready_check_update (ready_check_t *self);

//  Ends the checks, including one that is running, without waiting for it.
void
ready_check_cancel (const ready_check_t *self);

//  The same, but waits.
void
ready_check_stop (ready_check_t *self);

#endif
