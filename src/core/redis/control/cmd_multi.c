//  cmd_multi: transactions: MULTI, EXEC, DISCARD, WATCH, UNWATCH.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <zgrid_error.h>

#include "redis/transactions/publisher.h"
#include "redis/transactions/transaction.h"
#include "redis/topology/cluster_redirect.h"
#include "redis/commands/commands.h"
#include "redis/connection/connection_impl.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/multi.h"
#include "redis/scripting/trial.h"

void
cmd_multi (redis_request_t *request)
{
    multi_t *multi = &request_connection (request)->multi;
    if (multi->open) {
        request_fail (request, "ERR MULTI calls can not be nested");
        return;
    }
    multi->open = true;
    request_ok (request);
}

void
cmd_discard (redis_request_t *request)
{
    multi_t *multi = &request_connection (request)->multi;
    if (!multi->open) {
        request_fail (request, "ERR DISCARD without MULTI");
        return;
    }
    multi_clear (multi);
    request_ok (request);
}

static bool
s_has_default_ttl (const redis_request_t *request, const multi_t *multi)
{
    const gateway_t *gateway = request_gateway (request);
    uint32_t database = request_database (request);
    if (gateway_default_ttl (gateway, database))
        return true;
    for (const queued_t *queued = multi->first; queued; queued = queued->next)
        if (multi_selects (queued, gateway_config (gateway)->databases, &database)
            && gateway_default_ttl (gateway, database))
            return true;
    return false;
}

void
cmd_exec (redis_request_t *request)
{
    multi_t *multi = &request_connection (request)->multi;
    const command_t *culprit;
    const char *fault;
    char text[256];
    uint32_t level = gateway_format (request_gateway (request)).level;
    multi->orders_messages = publisher_is_ordered (request_gateway (request));
    multi->has_default_ttl = s_has_default_ttl (request, multi);
    if (!multi->open)
        request_fail (request, "ERR EXEC without MULTI");
    else if (multi->broken) {
        multi_clear (multi);
        request_fail (request, "EXECABORT Transaction discarded because of previous errors.");
    } else if (multi->unguarded) {
        multi_clear (multi);
        request_fail (request, "EXECABORT Transaction discarded because of: WATCH had failed");
    } else if ((fault = multi_plan (multi, request_config (request)->partitions, level, &culprit))) {
        multi_clear (multi);
        snprintf (text, sizeof text, "EXECABORT Transaction discarded because of: %s %s", culprit->name,
                  fault);
        request_fail (request, text);
    } else
        transaction_run (request, trial_run);
}

//  ------------------------------------------------------------------------------------------------
//  WATCH

//  mark: index of the watched key.
static void
s_version_read (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    multi_t *multi = &request_connection (request)->multi;
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        multi_note_failed_watch (multi, buf_bytes (&multi->watched[mark].key));
        multi_unwatch_unknown (multi);
        request_fail_status (request, reply);
        return;
    }
    multi->watched[mark].known = true;
    multi->watched[mark].version = reply->version;
    if (request_pending (request) == 0)
        request_ok (request);
}

void
cmd_watch (redis_request_t *request)
{
    redis_connection_t *connection = request_connection (request);
    multi_t *multi = &connection->multi;
    if (multi->open) {
        request_fail (request, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    uint32_t before = multi->watched_count, count = request_count (request) - 1;
    multi_limits_t limits = transaction_limits (request_gateway (request), cluster_spans (request));
    const char *why = multi_watch (multi, connection->database, request_args (request) + 1, count, &limits);
    if (why) {
        gateway_counters (request_gateway (request))->transactions_refused++;
        multi_note_failed_watch (multi, request_arg (request, 1));
        request_fail (request, why);
        return;
    }
    options_t options = { .given = OPT_watch };
    for (uint32_t at = before; at < multi->watched_count; at++) {
        grid_request_t record = { .op = OP_EXISTS,
                                  .map = request_map (request),
                                  .key = buf_bytes (&multi->watched[at].key),
                                  .has_key = true,
                                  .options = &options };
        if (!request_send (request, &record, s_version_read, at)) {
            multi_note_failed_watch (multi, record.key);
            multi_unwatch_unknown (multi);
            return;
        }
    }
    if (before == multi->watched_count)
        request_ok (request);
}

void
cmd_unwatch (redis_request_t *request)
{
    //  Within EXEC the watches are already gone
    if (!request_in_multi (request))
        multi_unwatch (&request_connection (request)->multi);
    request_ok (request);
}
