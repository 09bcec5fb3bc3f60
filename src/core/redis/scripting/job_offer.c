//  job_offer: see job_offer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "job_offer.h"

#include <zgrid_error.h>

#include "redis/topology/cluster_redirect.h"
#include "redis/connection/connection_impl.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/route.h"
#include "redis/protocol/confinement.h"
#include "redis/tracking/tracking.h"
#include "storage/operations/in_place.h"
#include "protocol/slot.h"

#define S_BYTES_MAX (SCRIPT_SHORT_BYTES / 4)

bool
job_offer_may_write (const script_job_t *job)
{
    for (const script_step_t *step = job->steps; step < job->steps + job->count; step++)
        if (step->is_script ? !step->reads : command_writes (step->request->command, step->args, step->count))
            return true;
    return false;
}

static bool
s_seems_read_only (const script_job_t *job)
{
    for (const script_step_t *step = job->steps; step < job->steps + job->count; step++)
        if (step->is_script ? !step->reads && !script_seems_read_only (step->text)
                            : step->request->command->flags & (COMMAND_WRITE | COMMAND_MAY_WRITE))
            return false;
    return true;
}

static uint32_t
s_partition (const gateway_t *gateway, const read_key_t *key)
{
    return slot_partition (slot_of_key (buf_bytes (&key->name)), gateway_config (gateway)->partitions);
}

unsigned
job_offer_obstacles (const redis_request_t *request, const script_job_t *job)
{
    const redis_connection_t *connection = request->connection;
    const gateway_t *gateway = request->gateway;
    const read_set_t *keys = job->sandbox.keys;
    if (keys->count == 0 || job->count == 0)
        return OBSTACLE_NO_KEYS;
    if (!batch_sender_rights (connection))
        return OBSTACLE_NO_RUN;
    if (connection->tracker && tracker_options (connection->tracker)->noloop)
        return OBSTACLE_NOLOOP;
    bool takes_any_key = gateway_config (gateway)->partitions == 1 || keys->count == 1
                         || (gateway_is_standalone (gateway) && gateway_may_span (gateway));
    uint32_t partition = takes_any_key ? 0 : s_partition (gateway, keys->keys);
    for (const read_key_t *key = keys->keys; key < keys->keys + keys->count; key++) {
        if (key->database != connection->database)
            return OBSTACLE_SEVERAL_DATABASES;
        if (!takes_any_key && s_partition (gateway, key) != partition)
            return OBSTACLE_OUT_OF_REACH;
    }
    for (const script_step_t *step = job->steps; step < job->steps + job->count; step++) {
        if (step->database != connection->database)
            return OBSTACLE_SEVERAL_DATABASES;
        if (multi_is_flush (step->request->command))
            return OBSTACLE_FLUSHES;
    }
    return 0;
}

//  A script is named by its ID, so that its text travels only if the primary asks for it.
static void
s_encode_step (const script_step_t *step, buf_t *out)
{
    const resp_writer_t writer = { out, 2 };
    resp_write_array (writer, step->count);
    if (step->is_script) {
        resp_write_text (writer, step->reads ? "EVALSHA_RO" : "EVALSHA");
        resp_write_bulk (writer, bytes_of (step->id, SCRIPT_ID_SIZE));
    }
    for (uint32_t at = step->is_script ? 2 : 0; at < step->count; at++)
        if (out->size + step->args[at].size > S_BYTES_MAX)
            out->failed = true;
        else
            resp_write_bulk (writer, step->args[at]);
}

static bytes_t
s_describe (redis_request_t *request, batch_request_t *batch, buf_t *texts)
{
    const job_offer_t *self = (job_offer_t *) request->sender;
    const script_job_t *job = self->job;
    batch->commands = bytes_of (self->encoded.data, self->commands_size);
    batch->watched = bytes_after (buf_bytes (&self->encoded), self->commands_size);
    batch->flags = BATCH_WHOLE | (cluster_spans (request) ? 0U : BATCH_ONE_SLOT);
    for (const script_step_t *step = job->steps; texts && step < job->steps + job->count; step++)
        if (step->is_script)
            batch_sender_add_text (texts, step->source);
    return buf_bytes (&job->sandbox.keys->keys[0].name);
}

static bool
s_share_replies (const job_offer_t *self)
{
    script_job_t *job = self->job;
    bytes_t replies = self->sender.result.replies;
    bool is_complete = self->sender.result.count == job->count;
    for (uint32_t at = 0; is_complete && at < job->count; at++) {
        bytes_t reply = at + 1 < job->count ? batch_next_reply (&replies) : replies;
        buf_reset (&job->steps[at].reply); // It may have run before, together with another script
        buf_add (&job->steps[at].reply, reply.data, reply.size);
        is_complete = !job->steps[at].reply.failed;
    }
    return is_complete;
}

static void
s_finish (redis_request_t *request, const reply_t *outcome)
{
    job_offer_t *self = (job_offer_t *) request->sender;
    buf_clear (&self->encoded);
    if (outcome->status == ZGRID_OK && !s_share_replies (self)) {
        self->then (request, &(reply_t) { .status = ZGRID_MAYBE });
        return;
    }
    if (outcome->status == ZGRID_OK)
        gateway_counters (request->gateway)->scripts_at_primary += self->job->scripts;
    self->then (request, outcome);
}

void
job_offer_start (job_offer_t *self, redis_request_t *request, script_job_t *job, job_offer_fn *then)
{
    static const batch_sender_ops_t ops = { s_describe, s_finish };
    const read_set_t *keys = job->sandbox.keys;
    self->sender.ops = &ops;
    self->sender.writes = !s_seems_read_only (job);
    self->sender.publishes = job->scripts || request->command->id == COMMAND_ID_EXEC;
    self->job = job;
    self->then = then;
    for (uint32_t at = 0; at < job->count; at++)
        s_encode_step (&job->steps[at], &self->encoded);
    self->commands_size = self->encoded.size;
    for (const read_key_t *key = keys->keys; key < keys->keys + keys->count; key++)
        if (key->watched) {
            wire_add_bytes (&self->encoded, buf_bytes (&key->name));
            wire_add_uint (&self->encoded, key->watched_version);
        }
    if (!self->encoded.failed) {
        batch_sender_start (&self->sender, request);
        return;
    }
    buf_clear (&self->encoded);
    then (request, &(reply_t) { .status = ZGRID_MISMATCH, .value = value_int (IN_PLACE_DECLINED) });
}

void
job_offer_clear (job_offer_t *self, const gateway_t *gateway)
{
    batch_sender_clear (&self->sender, gateway);
    buf_clear (&self->encoded);
}
