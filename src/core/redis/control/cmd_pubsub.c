//  cmd_pubsub: SUBSCRIBE and its variants, PUBLISH, SPUBLISH, PUBSUB.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/connection/request_impl.h"

#include "redis/commands/commands.h"
#include "base/text/glob.h"
#include "redis/blocking/celery_results.h"

//  ------------------------------------------------------------------------------------------------
//  Subscribing

//  Confirms one subscription or its end. name NULL: the connection has none of that kind.
static void
s_confirm (redis_request_t *request, subscription_kind_t kind, bool on, const bytes_t *name)
{
    static const char *const words[SUBSCRIPTION_KINDS][2] = { { "unsubscribe", "subscribe" },
                                                              { "punsubscribe", "psubscribe" },
                                                              { "sunsubscribe", "ssubscribe" } };
    const subscriber_t *subscriber = redis_connection_subscriber (request_connection (request), false);
    resp_writer_t writer = { request_scratch (request),
                             redis_connection_protocol (request_connection (request)) };
    resp_write_push (writer, 3);
    resp_write_text (writer, words[kind][on]);
    if (name)
        resp_write_bulk (writer, *name);
    else
        resp_write_nil (writer);
    //  Shard channels are counted separately, as in Redis
    resp_write_int (writer, kind == SUBSCRIPTION_SHARD
                                ? subscriber_count (subscriber, SUBSCRIPTION_SHARD)
                                : (int64_t) subscriber_count (subscriber, SUBSCRIPTION_CHANNEL)
                                      + subscriber_count (subscriber, SUBSCRIPTION_PATTERN));
}

//  Completes the request when all members know the subscription, or now if there is nothing to wait for.
static void
s_end (redis_request_t *request)
{
    subscriber_t *subscriber = redis_connection_subscriber (request_connection (request), false);
    if (request_scratch (request)->failed) {
        request_fail (request, REDIS_OOM);
        return;
    }
    request->mute = false; // As in Redis, CLIENT REPLY OFF does not apply to confirmations
    if (request_in_multi (request) || !subscriber || !subscriber_wait (subscriber, request)) {
        buf_add (request_writer (request).out, request_scratch (request)->data,
                 request_scratch (request)->size);
        request_done (request);
    }
}

static void
s_refuse (redis_request_t *request, subscriber_result_t result)
{
    if (result == SUBSCRIBER_INVALID)
        request_fail (request,
                      "ERR a channel name must be 1 to 4,096 bytes long (4,095 for a shard channel), "
                      "contain no NUL bytes, and not start with byte 1");
    else if (result == SUBSCRIBER_EXCESS)
        request_fail (request, "ERR too many subscriptions");
    else
        request_fail (request, REDIS_OOM);
}

static void
s_subscribe (redis_request_t *request, subscription_kind_t kind)
{
    subscriber_t *subscriber = redis_connection_subscriber (request_connection (request), true);
    uint32_t had = subscriber_count (subscriber, kind);
    subscriber_result_t result = subscriber ? SUBSCRIBER_OK : SUBSCRIBER_NOMEM;
    buf_reset (request_scratch (request));
    for (uint32_t at = 1; at < request_count (request) && result == SUBSCRIBER_OK; at++) {
        bytes_t name = request_arg (request, at);
        result = subscriber_add (subscriber, kind, name);
        if (result == SUBSCRIBER_OK)
            s_confirm (request, kind, true, &name);
    }
    if (result == SUBSCRIBER_OK) {
        s_end (request);
        return;
    }
    if (subscriber)
        subscriber_trim (subscriber, kind, had); // All or nothing
    s_refuse (request, result);
}

static void
s_unsubscribe (redis_request_t *request, subscription_kind_t kind)
{
    subscriber_t *subscriber = redis_connection_subscriber (request_connection (request), false);
    bool all = request_count (request) == 1;
    buf_reset (request_scratch (request));
    if (all && !subscriber_count (subscriber, kind))
        s_confirm (request, kind, false, NULL);
    while (all && subscriber_count (subscriber, kind)) {
        uint8_t copy[TOPIC_NAME_MAX];
        bytes_t name = subscriber_first (subscriber, kind);
        memcpy (copy, name.data, name.size);
        name.data = copy;
        subscriber_remove (subscriber, kind, name);
        s_confirm (request, kind, false, &name);
    }
    for (uint32_t at = 1; at < request_count (request); at++) {
        bytes_t name = request_arg (request, at);
        if (subscriber)
            subscriber_remove (subscriber, kind, name);
        s_confirm (request, kind, false, &name);
    }
    s_end (request);
}

void
cmd_subscribe (redis_request_t *request)
{
    request->on_confirmed = celery_results_subscribed;
    if (request_keep (request))
        s_subscribe (request, SUBSCRIPTION_CHANNEL);
}

void
cmd_psubscribe (redis_request_t *request)
{
    s_subscribe (request, SUBSCRIPTION_PATTERN);
}

void
cmd_ssubscribe (redis_request_t *request)
{
    s_subscribe (request, SUBSCRIPTION_SHARD);
}

void
cmd_unsubscribe (redis_request_t *request)
{
    s_unsubscribe (request, SUBSCRIPTION_CHANNEL);
}

void
cmd_punsubscribe (redis_request_t *request)
{
    s_unsubscribe (request, SUBSCRIPTION_PATTERN);
}

void
cmd_sunsubscribe (redis_request_t *request)
{
    s_unsubscribe (request, SUBSCRIPTION_SHARD);
}

//  ------------------------------------------------------------------------------------------------
//  Publishing

void
cmd_publish (redis_request_t *request)
{
    grid_request_t record = { .op = OP_PUBLISH,
                              .key = request_arg (request, 1),
                              .has_key = true,
                              .value = value_bytes (request_arg (request, 2)) };
    if (!subscriptions_name_valid (SUBSCRIPTION_CHANNEL, record.key))
        s_refuse (request, SUBSCRIBER_INVALID);
    else
        request_send (request, &record, request_reply_int, 0);
}

typedef struct {
    int64_t count;
    unsigned replies;
    bool failed;
} s_shard_t;

enum { S_COUNTED, S_SENT };

//  PUBLISH would also count patterns, which do not match shard channels: so count the subscribers first.
static void
s_shard_published (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_shard_t *state = request_state (request, sizeof (s_shard_t));
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count;
    bytes_t name;
    uint64_t number;
    state->replies++;
    if (state->failed)
        return;
    if (reply->status != ZGRID_OK) {
        state->failed = true;
        request_fail_status (request, reply);
        return;
    }
    if (mark == S_COUNTED && reply->value.kind == VALUE_TREE && mp_array (&reader, &count) && count == 2
        && mp_bytes (&reader, &name) && mp_uint (&reader, &number))
        state->count = (int64_t) number;
    if (state->replies < 2)
        return;
    request_int (request, state->count);
}

void
cmd_spublish (redis_request_t *request)
{
    bytes_t name = request_arg (request, 1);
    if (!subscriptions_name_valid (SUBSCRIPTION_SHARD, name)) {
        s_refuse (request, SUBSCRIBER_INVALID);
        return;
    }
    uint8_t channel[TOPIC_NAME_MAX];
    channel[0] = REDIS_SHARD_PREFIX;
    memcpy (channel + 1, name.data, name.size);
    buf_t *tree = request_scratch (request);
    buf_reset (tree);
    wire_add_array (tree, 1);
    wire_add_bytes (tree, bytes_of (channel, name.size + 1));
    grid_request_t count = { .op = OP_NUMSUB, .value = { .kind = VALUE_TREE, .bytes = buf_bytes (tree) } };
    grid_request_t send = { .op = OP_PUBLISH,
                            .key = bytes_of (channel, name.size + 1),
                            .has_key = true,
                            .value = value_bytes (request_arg (request, 2)) };
    if (tree->failed)
        s_refuse (request, SUBSCRIBER_NOMEM);
    else if (request_state (request, sizeof (s_shard_t))
             && request_send (request, &count, s_shard_published, S_COUNTED))
        request_send (request, &send, s_shard_published, S_SENT);
}

//  ------------------------------------------------------------------------------------------------
//  PUBSUB: subscriptions in the whole cluster.

//  True for the internal name of a shard channel.
static bool
s_is_shard (bytes_t channel)
{
    return channel.size && channel.data[0] == REDIS_SHARD_PREFIX;
}

static bytes_t
s_name (bytes_t channel)
{
    return s_is_shard (channel) ? bytes_of (channel.data + 1, channel.size - 1) : channel;
}

static bool
s_is_listed (const redis_request_t *request, bytes_t channel, bool shard)
{
    bytes_t pattern = request_count (request) > 2 ? request_arg (request, 2) : bytes_str ("*");
    return shard ? s_is_shard (channel) : redis_pattern_may_match (pattern, channel);
}

//  mark: whether shard channels were requested.
static void
s_channels (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count = 0, found = 0;
    bytes_t name;
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_TREE || !mp_array (&reader, &count)) {
        request_fail_status (request, reply);
        return;
    }
    mp_reader_t again = reader;
    for (uint32_t at = 0; at < count && mp_bytes (&reader, &name); at++)
        found += s_is_listed (request, name, mark != 0);
    resp_write_array (request_writer (request), found);
    for (uint32_t at = 0; at < count && mp_bytes (&again, &name); at++)
        if (s_is_listed (request, name, mark != 0))
            resp_write_bulk (request_writer (request), s_name (name));
    request_done (request);
}

static void
s_request_channels (redis_request_t *request, bool shard)
{
    bytes_t glob = request_count (request) > 2 ? request_arg (request, 2) : bytes_str ("*");
    if (request_count (request) > 3) {
        request_fail_sub (request, "PUBSUB");
        return;
    }
    buf_t *pattern = request_scratch (request);
    buf_reset (pattern);
    if (shard)
        buf_add (pattern, (uint8_t[1]) { REDIS_SHARD_PREFIX }, 1);
    buf_add (pattern, glob.data, glob.size);
    grid_request_t record = { .op = OP_CHANNELS, .value = value_bytes (buf_bytes (pattern)) };
    if (pattern->failed)
        request_fail (request, REDIS_OOM);
    else if (pattern->size > GLOB_PATTERN_MAX)
        request_fail (request, "ERR a pattern cannot be longer than 511 bytes");
    else if (request_keep (request))
        request_send (request, &record, s_channels, shard);
}

void
cmd_pubsub_channels (redis_request_t *request)
{
    s_request_channels (request, false);
}

void
cmd_pubsub_shardchannels (redis_request_t *request)
{
    s_request_channels (request, true);
}

//  Names that are not valid were not sent to the grid.
static void
s_numbers (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    subscription_kind_t kind = mark ? SUBSCRIPTION_SHARD : SUBSCRIPTION_CHANNEL;
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count = 0;
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_TREE || !mp_array (&reader, &count)) {
        request_fail_status (request, reply);
        return;
    }
    resp_writer_t writer = request_writer (request);
    resp_write_array (writer, ((uint64_t) request_count (request) - 2) * 2);
    for (uint32_t at = 2; at < request_count (request); at++) {
        bytes_t name = request_arg (request, at), same;
        uint64_t number = 0;
        if (subscriptions_name_valid (kind, name)
            && (!mp_bytes (&reader, &same) || !mp_uint (&reader, &number)))
            number = 0;
        resp_write_bulk (writer, name);
        resp_write_int (writer, (int64_t) number);
    }
    request_done (request);
}

static void
s_request_numbers (redis_request_t *request, subscription_kind_t kind)
{
    buf_t *tree = request_scratch (request), name = BUF_INIT;
    uint32_t count = 0;
    if (!request_keep (request))
        return;
    buf_reset (tree);
    for (uint32_t at = 2; at < request_count (request); at++)
        count += subscriptions_name_valid (kind, request_arg (request, at));
    wire_add_array (tree, count);
    for (uint32_t at = 2; at < request_count (request); at++) {
        if (!subscriptions_name_valid (kind, request_arg (request, at)))
            continue;
        buf_reset (&name);
        if (kind == SUBSCRIPTION_SHARD)
            buf_add (&name, (uint8_t[1]) { REDIS_SHARD_PREFIX }, 1);
        buf_add (&name, request_arg (request, at).data, request_arg (request, at).size);
        tree->failed = tree->failed || name.failed;
        wire_add_bytes (tree, buf_bytes (&name));
    }
    buf_clear (&name);
    grid_request_t record = { .op = OP_NUMSUB, .value = { .kind = VALUE_TREE, .bytes = buf_bytes (tree) } };
    if (tree->failed)
        request_fail (request, REDIS_OOM);
    else
        request_send (request, &record, s_numbers, kind == SUBSCRIPTION_SHARD);
}

void
cmd_pubsub_numsub (redis_request_t *request)
{
    s_request_numbers (request, SUBSCRIPTION_CHANNEL);
}

void
cmd_pubsub_shardnumsub (redis_request_t *request)
{
    s_request_numbers (request, SUBSCRIPTION_SHARD);
}

void
cmd_pubsub_numpat (redis_request_t *request)
{
    grid_request_t record = { .op = OP_NUMPAT };
    request_send (request, &record, request_reply_int, 0);
}

void
cmd_pubsub_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "CHANNELS [<pattern>]",
        "    List the channels with subscribers anywhere in the cluster, optionally matching a pattern.",
        "NUMPAT",
        "    Return the number of distinct subscribed patterns.",
        "NUMSUB [<channel> ...]",
        "    Return the number of subscribers of each channel, excluding pattern subscribers.",
        "SHARDCHANNELS [<pattern>]",
        "    Like CHANNELS, for shard channels.",
        "SHARDNUMSUB [<shardchannel> ...]",
        "    Like NUMSUB, for shard channels.",
    };
    request_help (request, "PUBSUB", lines, sizeof lines / sizeof lines[0]);
}
