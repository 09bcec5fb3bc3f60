//  cmd_export: ZGRID.EXPORT, which gives `zgrid import` the two native reads that Redis has no commands for:
//  a collection as of a version, and the elements that are leased from it.
//
//      ZGRID.EXPORT key version|NOW JOBS
//      ZGRID.EXPORT key version|NOW command [argument ...]
//
//  These send JOBS or QUERY, with the version as the option asof. The reply is an array of the native status,
//  version and value. A value that is neither an integer nor a string is encoded in MessagePack.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "base/text/args.h"
#include "protocol/feature.h"
#include "commands.h"

static constexpr uint32_t S_COMMAND = 3; // Its position among the arguments

static void
s_reply (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    unsigned status = reply->status;
    if (status != ZGRID_OK && status != ZGRID_WRONGTYPE && status != ZGRID_TOOBIG
        && status != ZGRID_CURSOR_EXPIRED && status != ZGRID_NOT_IN_AP_MODE) {
        request_fail_status (request, reply);
        return;
    }
    resp_writer_t writer = request_writer (request);
    resp_write_array (writer, 3);
    resp_write_int (writer, status);
    resp_write_int (writer, (int64_t) reply->version);
    if (status == ZGRID_OK && (reply->value.kind == VALUE_TREE || reply->value.kind == VALUE_BYTES))
        resp_write_bulk (writer, reply->value.bytes);
    else
        resp_write_int (writer,
                        status == ZGRID_OK && reply->value.kind == VALUE_INT ? reply->value.integer : 0);
    request_done (request);
}

static void
s_query (redis_request_t *request, const options_t *options)
{
    buf_t *words = request_scratch (request);
    buf_reset (words);
    wire_add_array (words, request_count (request) - S_COMMAND);
    for (uint32_t at = S_COMMAND; at < request_count (request); at++)
        wire_add_bytes (words, request_arg (request, at));
    if (words->failed)
        request_fail (request, REDIS_OOM);
    else
        request_send_key (request, OP_QUERY, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (words) },
                          options, s_reply);
}

void
cmd_export (redis_request_t *request)
{
    const view_t *view = request_view (request);
    bool is_now = word_is (request_arg (request, 2), "NOW");
    int64_t version = 0;
    if (view && view->level < FEATURE_LEASE_EXPORT) {
        request_fail (request,
                      "ERR unknown command until the upgrade is complete; run `zgrid upgrade finish`");
        return;
    }
    if (!is_now && !word_int (request_arg (request, 2), &version)) {
        request_fail_integer (request);
        return;
    }
    const options_t options = { .given = is_now ? 0 : OPT_asof, .asof = (uint64_t) version };
    if (!word_is (request_arg (request, S_COMMAND), "JOBS"))
        s_query (request, &options);
    else if (request_count (request) > S_COMMAND + 1)
        request_fail_syntax (request);
    else
        request_send_key (request, OP_JOBS, value_nil (), &options, s_reply);
}
