//  batch_sender: see batch_sender.h.
//  SPDX-License-Identifier: MPL-2.0
#include "batch_sender.h"

#include <zgrid_error.h>

#include "base/fault_rules.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/request_impl.h"
#include "script_log.h"
#include "storage/operations/in_place.h"

uint32_t
batch_sender_rights (const redis_connection_t *connection)
{
    const gateway_t *gateway = connection->gateway;
    bytes_t map = buf_bytes (&connection->map);
    if (!gateway_view (gateway) || view_map (gateway_view (gateway), map)->mode != MAP_CP)
        return 0;
    if (!gateway_users (gateway) || users_may (connection->user, RIGHT_BOTH, map))
        return RIGHT_BOTH;
    return users_may (connection->user, RIGHT_READ, map) ? RIGHT_READ : 0;
}

void
batch_sender_add_text (buf_t *texts, bytes_t text)
{
    mp_reader_t reader = mp_of (buf_bytes (texts));
    for (bytes_t earlier; !mp_at_end (&reader) && mp_bytes (&reader, &earlier);)
        if (bytes_equal (earlier, text))
            return;
    wire_add_bytes (texts, text);
}

void
batch_sender_clear (batch_sender_t *self, const gateway_t *gateway)
{
    publisher_close (&self->publisher, gateway);
    buf_clear (&self->kept_result);
}

//  ------------------------------------------------------------------------------------------------
//  Outcomes

//  Later publications must not wait for this one while its commands take another route.
static void
s_finish (redis_request_t *request, const reply_t *outcome)
{
    publisher_close (&request->sender->publisher, request->gateway);
    request->sender->ops->finish (request, outcome);
}

static void
s_decline (redis_request_t *request, int64_t reason)
{
    s_finish (request, &(reply_t) { .status = ZGRID_MISMATCH, .value = value_int (reason) });
}

//  The commit stands, whatever has become of its messages.
static void
s_published (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) reply;
    (void) mark;
    s_finish (request, &(reply_t) { .status = ZGRID_OK });
}

//  Returns false if there is nothing to wait for.
static bool
s_publish (redis_request_t *request, bytes_t messages)
{
    (void) publisher_add (&request->sender->publisher, request, messages);
    return publisher_send (&request->sender->publisher, request, s_published);
}

//  Subscribers get the messages even if the client has disconnected.
static void
s_orphan_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    batch_result_t result;
    (void) mark;
    request->on_orphan_reply = NULL;
    if (reply->status == ZGRID_OK && batch_decode_result (reply->value, &result))
        (void) s_publish (request, result.messages);
}

//  Returns false if the result is unusable. It is copied if it has to wait for its messages.
static bool
s_take_result (batch_sender_t *self, value_t value)
{
    if (!batch_decode_result (value, &self->result) || self->result.count == 0)
        return false;
    if (self->result.messages.size == 0)
        return true;
    buf_add (&self->kept_result, value.bytes.data, value.bytes.size);
    value.bytes = buf_bytes (&self->kept_result);
    return !self->kept_result.failed && batch_decode_result (value, &self->result);
}

static void
s_executed (redis_request_t *request, const reply_t *reply)
{
    const batch_result_t *result = &request->sender->result;
    gateway_t *gateway = request->gateway;
    if (!s_take_result (request->sender, reply->value)) {
        s_finish (request, &(reply_t) { .status = ZGRID_MAYBE });
        return;
    }
    gateway_counters (gateway)->hits += result->hits;
    gateway_counters (gateway)->misses += result->misses;
    if (result->log_count)
        script_log_write (gateway, result->log_count, result->log);
    if (result->messages.size == 0 || !s_publish (request, result->messages))
        s_finish (request, reply);
}

static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    batch_sender_t *self = request->sender;
    int64_t reason = reply->status == ZGRID_MISMATCH && reply->value.kind == VALUE_INT ? reply->value.integer
                                                                                       : IN_PLACE_DECLINED;
    (void) mark;
    request->on_orphan_reply = NULL;
    if (reply->status == ZGRID_OK)
        s_executed (request, reply);
    else if (reply->status == ZGRID_NOTFOUND && !self->has_sent_texts) {
        self->has_sent_texts = true;
        batch_sender_start (self, request);
    } else if (reason == IN_PLACE_WRITES && !self->writes) {
        self->writes = true;
        batch_sender_start (self, request);
    } else if (reply->status == ZGRID_MISMATCH || reply->status == ZGRID_NOTFOUND
               || (reply->status == ZGRID_MAYBE && LEFT_OUT (batch_once)))
        s_decline (request, reason);
    else
        s_finish (request, reply);
}

//  ------------------------------------------------------------------------------------------------
//  Sending

//  The primary does not know the user.
static void
s_list_channels (const redis_connection_t *connection, buf_t *out)
{
    const user_t *user = connection->user;
    if (!gateway_users (connection->gateway) || users_may_all (user, RIGHT_PUBLISH, bytes_str ("*"))) {
        wire_add_text (out, "*");
        return;
    }
    for (const user_rule_t *rule = user->rules; rule < user->rules + user->rules_count; rule++)
        if (rule->rights & RIGHT_PUBLISH)
            wire_add_bytes (out, rule->pattern.size ? rule->pattern : bytes_str ("*"));
}

//  Returns false if the commands do not fit into a request.
static bool
s_encode (const batch_sender_t *self, redis_request_t *request, grid_request_t *run)
{
    gateway_t *gateway = request->gateway;
    buf_t texts = BUF_INIT, *channels = request_words (request), *encoded = request_scratch (request);
    batch_request_t batch = { .protocol = request->connection->protocol,
                              .seed = gateway_next_batch_seed (gateway) };
    run->key = self->ops->describe (request, &batch, self->has_sent_texts ? &texts : NULL);
    buf_reset (channels);
    if (self->publishes)
        s_list_channels (request->connection, channels);
    batch.texts = buf_bytes (&texts);
    batch.channels = buf_bytes (channels);
    run->value = batch_encode_request (&batch, encoded);
    bool fits = !texts.failed && !channels->failed && !encoded->failed
                && encoded->size <= gateway_config (gateway)->value_max;
    buf_clear (&texts);
    return fits;
}

//  A user who may only read can send it too, because the primary enforces the option `read`.
void
batch_sender_start (batch_sender_t *self, redis_request_t *request)
{
    uint32_t needed = self->writes ? RIGHT_BOTH : RIGHT_READ;
    options_t options = { .given = self->writes ? 0 : OPT_read, .read = bytes_str ("lease") };
    grid_request_t run = { .op = OP_RUN, .map = request_map (request), .has_key = true, .options = &options };
    request->sender = self;
    if (request->connection->state == CONNECTION_DEAD // Its input may be gone
        || needed & ~batch_sender_rights (request->connection) || !s_encode (self, request, &run)) {
        s_decline (request, IN_PLACE_DECLINED);
        return;
    }
    if (self->publishes)
        publisher_open (&self->publisher, request, &options);
    if (request_send_as_server (request, &run, s_replied, 0) && self->publishes)
        request->on_orphan_reply = s_orphan_replied;
}
