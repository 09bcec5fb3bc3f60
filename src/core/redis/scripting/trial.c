//  trial: see trial.h.
//  SPDX-License-Identifier: MPL-2.0
#include "trial.h"

#include "evaluation.h"
#include "redis/connection/acl.h"
#include "redis/connection/multi.h"
#include "redis/connection/connection_impl.h"

void
trial_run (redis_request_t *exec, queued_t *first, const queued_t *end, transaction_outcome_fn *then)
{
    multi_t *multi = &request_connection (exec)->multi;
    uint32_t database = request_database (exec);
    evaluation_t *evaluation = evaluation_new (exec, then);
    if (!evaluation)
        return;
    multi->evaluation = evaluation;
    for (queued_t *queued = first; queued != end; queued = queued->next) {
        if (multi_selects (queued, request_config (exec)->databases, &database))
            evaluation_select (evaluation, database);
        if (!queued->sandboxed)
            continue;
        if (multi_is_flush (queued->command)) // The sandbox has no audit log
            acl_audit (queued->request);
        //  The handler of a script adds it to the evaluation, or fails. SCRIPT commands take effect here, so
        //  that the scripts after them see the result.
        if (queued->command->group == COMMAND_GROUP_SCRIPTING)
            transaction_begin_command (queued);
        else
            evaluation_add_command (evaluation, queued->request);
        if (!request_is_done (queued->request))
            queued->answer = evaluation_answer;
    }
    for (uint32_t at = 0; at < multi->watched_count; at++) {
        const watched_t *watched = &multi->watched[at];
        evaluation_watch (evaluation, watched->database, buf_bytes (&watched->key), watched->version);
    }
    evaluation_start (evaluation);
}
