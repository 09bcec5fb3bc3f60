//  celery_results: see celery_results.h.
//  SPDX-License-Identifier: MPL-2.0
#include "celery_results.h"

#include "redis/connection/gateway_impl.h"

//  Celery's option global_keyprefix puts arbitrary text in front of this.
#define S_MARKER "celery-task-meta-"

static bool
s_may_read (const redis_request_t *request, const grid_request_t *record)
{
    const user_t *user = request->connection->user;
    return !request->gateway->users || (user && acl_check_record (user, record) == ACL_ALLOWED);
}

static void
s_on_read (redis_request_t *request, const reply_t *reply, uint64_t channel_index)
{
    if (reply->status == ZGRID_OK && reply->value.kind == VALUE_BYTES) {
        resp_writer_t writer = request_writer (request);
        resp_write_push (writer, 3);
        resp_write_text (writer, "message");
        resp_write_bulk (writer, request_arg (request, (uint32_t) channel_index));
        resp_write_bulk (writer, reply->value.bytes);
    }
    if (request_pending (request) == 0)
        request_done (request);
}

void
celery_results_deliver (redis_request_t *request)
{
    for (uint32_t index = 1; index < request_count (request); index++) {
        bytes_t channel = request_arg (request, index);
        grid_request_t get = { .op = OP_GET, .map = request_map (request), .key = channel, .has_key = true };
        if (!memmem (channel.data, channel.size, S_MARKER, strlen (S_MARKER)) || !s_may_read (request, &get))
            continue;
        if (!request_send_as_server (request, &get, s_on_read, index))
            return;
    }
    if (request_pending (request) == 0)
        request_done (request);
}
