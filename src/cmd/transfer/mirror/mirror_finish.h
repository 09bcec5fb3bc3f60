//  mirror_finish: makes a mirror's target take over, for `zgrid mirror --finish` and `zgrid promote`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_FINISH_H_INCLUDED
#define ZGRID_MIRROR_FINISH_H_INCLUDED

#include "cmd/zgrid/command_line/tool.h"
#include "cmd/transfer/target.h"

//  Watches the source for a second. Sets *waits_for to a map that has changes after the target's saved
//  cursor, or to NULL if the target has everything. It does not matter which mirror saves the cursors.
//  A map that accepts other writers never counts as complete. Fails if a count shows that the target lacks
//  keys.
bool
mirror_find_incomplete (zgrid_client_t *source, copy_target_t *target, const char *const *maps, size_t count,
                        const char **waits_for);

typedef enum {
    MIRROR_VERIFIED, // mirror_find_incomplete has found nothing
    MIRROR_WHOLE,    // The target may lack the last transactions, but an incomplete copy is an error
    MIRROR_AS_IT_IS
} mirror_demand_t;

//  Stops all mirrors of the maps permanently, completes their last writes, returns leased jobs to their
//  queues, opens the maps to other writers, and prints the result. Sets *lacks_data after a warning.
bool
mirror_take_over (const tool_t *tool, copy_target_t *target, const char *const *maps, size_t count,
                  mirror_demand_t demand, bool *lacks_data);

//  Reports a failed switch-over and returns its exit status. That is never EXIT_PARTLY, which would mean that
//  the target has taken over.
int
mirror_report_failure (const tool_t *tool, const copy_error_t *error);

#endif
