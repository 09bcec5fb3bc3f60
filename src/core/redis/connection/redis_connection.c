//  redis_connection: see redis_connection.h.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "redis/node/sentinel_names.h"
#include "upstream.h"

#define S_READ_SIZE 16384 // Minimum space for a read
#define S_KEEP_ROOM 65536 // An empty buffer larger than this is freed
#define S_ROOM_FACTOR 4   // Space reserved for a large argument, as a multiple of what has arrived of it

static void
s_set_limits (redis_connection_t *self)
{
    self->limits = self->gateway->context.config.limits;
    if (self->authenticated)
        return;
    self->limits.args_max = redis_connection_admits_anonymous (self) ? 1 + SENTINEL_SUBSCRIPTIONS_MAX
                                                                     : RESP_NOAUTH_ARGS_MAX;
    self->limits.bulk_max = RESP_NOAUTH_BULK_MAX;
}

void *
redis_connection_owner (const redis_connection_t *self)
{
    return self->owner;
}

uint64_t
redis_connection_commands (const redis_connection_t *self)
{
    return self->commands;
}

unsigned
redis_connection_protocol (const redis_connection_t *self)
{
    return self->protocol;
}

void
redis_connection_authenticate (redis_connection_t *self, bool authenticated)
{
    self->authenticated = authenticated;
    s_set_limits (self);
}

void
redis_connection_set_user (redis_connection_t *self, const user_t *user)
{
    self->user = user;
    redis_connection_authenticate (self, user != NULL);
}

void
redis_connection_forget_user (redis_connection_t *self)
{
    if (self->gateway->context.users)
        redis_connection_set_user (self, users_default (self->gateway->context.users));
    else
        redis_connection_authenticate (self, true);
}

void
redis_connection_forget_cluster (redis_connection_t *self)
{
    const gateway_config_t *config = &self->gateway->context.config;
    const char *port = strrchr (self->local, ':');
    uint32_t theirs = config->redirect == REDIRECT_ENDPOINT ? config->port : config->cluster_port;
    self->clustered = self->adds_up = theirs && port && strtoul (port + 1, NULL, 10) == theirs;
    self->readonly = false;
}

bool
redis_connection_is_subscribed (const redis_connection_t *self)
{
    return subscriber_is_active (self->subscriber);
}

subscriber_t *
redis_connection_subscriber (redis_connection_t *self, bool make)
{
    if (!self->subscriber && make)
        self->subscriber = subscriber_new (
            self->is_sentinel ? self->gateway->sentinel_subscriptions : self->gateway->subscriptions, self);
    return self->subscriber;
}

bool
redis_connection_select (redis_connection_t *self, uint32_t database)
{
    if (database >= self->gateway->context.config.databases
        || !gateway_map (self->gateway, database, &self->map))
        return false;
    self->database = database;
    if (database < 64 && !(self->gateway->context.group->used >> database & 1))
        self->gateway->context.group->used |= UINT64_C (1) << database;
    return true;
}

void
redis_connection_count (redis_connection_t *self)
{
    uint64_t bytes = self->input.room + self->output.room + self->pushes.room + self->multi.bytes;
    self->gateway->context.stats.buffered += bytes - self->counted;
    self->counted = bytes;
    const gateway_port_t *port = &self->gateway->context.port;
    if (!port->hold || port->hold (port->arg, &self->guest, self->authenticated ? 0 : bytes)
        || self->state >= CONNECTION_CLOSING)
        return;
    resp_write_error ((resp_writer_t) { &self->output, 2 },
                      "ERR too many unauthenticated clients: limits.guest_bytes is reached");
    redis_connection_close (self, CONNECTION_REFUSED);
}

//  ------------------------------------------------------------------------------------------------
//  Output

//  client-output-buffer-limit of Redis: close the connection immediately above the hard limit, or after a
//  time above the soft limit.
static void
s_check_limits (redis_connection_t *self, uint64_t waiting)
{
    const gateway_config_t *config = &self->gateway->context.config;
    bool subscribed = redis_connection_is_subscribed (self);
    uint64_t hard = subscribed ? config->pubsub_hard : config->output_hard;
    uint64_t soft = subscribed ? config->pubsub_soft : config->output_soft;
    uint64_t time = subscribed ? config->pubsub_soft_ms : config->output_soft_ms;
    uint64_t now = self->gateway->context.moment.now;
    if (!soft || waiting <= soft)
        self->soft_since = 0;
    else if (!self->soft_since)
        self->soft_since = now ? now : 1;
    bool slow = (hard && waiting > hard)
                || (self->soft_since && now - self->soft_since >= time && now > self->soft_since);
    if (!slow || self->state == CONNECTION_DEAD)
        return;
    self->gateway->context.stats.slow++;
    redis_connection_set_state (self, CONNECTION_DEAD);
}

void
redis_connection_touch (redis_connection_t *self)
{
    gateway_t *gateway = self->gateway;
    if (self->output.failed || self->pushes.failed)
        redis_connection_set_state (self, CONNECTION_DEAD); // The client could not parse an incomplete reply
    s_check_limits (self, self->output.size - self->written + self->pushes.size);
    redis_connection_count (self);
    if (self->is_ready || (self->output.size == self->written && self->state < CONNECTION_CLOSING))
        return;
    self->is_ready = true;
    LIST_INSERT_HEAD (&gateway->ready, self, ready);
}

void
redis_connection_push (redis_connection_t *self, bytes_t message)
{
    if (self->state == CONNECTION_DEAD)
        return;
    //  Never within a reply
    buf_t *out = self->first && self->replying ? &self->pushes : &self->output;
    buf_add (out, message.data, message.size);
    redis_connection_touch (self);
}

bytes_t
redis_connection_output (const redis_connection_t *self)
{
    return bytes_of (self->output.data + self->written, self->output.size - self->written);
}

void
redis_connection_wrote (redis_connection_t *self, size_t size)
{
    self->written += size;
    self->sent += size;
    self->gateway->context.stats.bytes_out += size;
    if (self->written == self->output.size) {
        if (self->output.room > S_KEEP_ROOM || !self->authenticated)
            buf_clear (&self->output);
        buf_reset (&self->output);
        self->written = 0;
    } else if (self->written > GATEWAY_OUTPUT_PAUSE && self->written > self->output.size / 2) {
        memmove (self->output.data, self->output.data + self->written, self->output.size - self->written);
        self->output.size -= self->written;
        self->written = 0;
    }
    s_check_limits (self, self->output.size - self->written);
    redis_connection_count (self);
    if (self->read < self->input.size)
        redis_connection_resume (self);
}

redis_connection_end_t
redis_connection_end (const redis_connection_t *self)
{
    if (self->state == CONNECTION_DEAD)
        return REDIS_CONNECTION_DEAD;
    //  Only an open socket can tell whether a popped element has arrived.
    bool is_busy = self->first || !TAILQ_EMPTY (&self->deliveries);
    return self->state < CONNECTION_CLOSING || is_busy ? REDIS_CONNECTION_OPEN : REDIS_CONNECTION_LAST;
}

bool
redis_connection_refused (const redis_connection_t *self)
{
    return self->state == CONNECTION_REFUSED;
}

void
redis_connection_set_state (redis_connection_t *self, redis_connection_state_t state)
{
    if (self->state < CONNECTION_CLOSING || state > self->state)
        self->state = state;
}

void
redis_connection_close (redis_connection_t *self, redis_connection_state_t state)
{
    redis_connection_set_state (self, state);
    redis_connection_touch (self);
}

//  ------------------------------------------------------------------------------------------------
//  Input

uint8_t *
redis_connection_room (redis_connection_t *self, size_t *room)
{
    size_t want = S_READ_SIZE, wanted = resp_wanted (self->resp);
    size_t have = self->input.size - self->read;
    //  Reserve by what has arrived, not by the announced size
    if (wanted > want)
        want = wanted < S_ROOM_FACTOR * have + want ? wanted : S_ROOM_FACTOR * have + want;
    *room = buf_reserve (&self->input, want) ? self->input.room - self->input.size : 0;
    redis_connection_count (self);
    return self->input.data + self->input.size;
}

void
redis_connection_finish (redis_connection_t *self)
{
    self->finished = true;
    upstream_note_disconnect (self->gateway->parts.upstream, self);
    if (self->blocked)
        self->blocked_hooks->on_finish (self);
    redis_connection_resume (self);
}

bool
redis_connection_is_cluster_client (const redis_connection_t *self)
{
    gateway_redirect_t redirect = gateway_config (self->gateway)->redirect;
    return (redirect == REDIRECT_ALWAYS || (redirect != REDIRECT_NEVER && self->clustered))
           && !gateway_is_standalone (self->gateway);
}

//  True: too many pending requests to the grid to start another; connections resume later.
static bool
s_is_gateway_full (gateway_t *self)
{
    bool full = upstream_count (self->parts.upstream) > GATEWAY_WINDOWS * self->context.config.window_records;
    self->stalled = self->stalled || full;
    return full;
}

//  Also while a refused command is to be repeated. Replies in flight count too, because they will arrive
//  whether or not the client reads. Their size is estimated from earlier replies.
bool
redis_connection_is_full (const redis_connection_t *self)
{
    uint64_t waiting = self->output.size - self->written;
    return (int32_t) self->requests >= self->requests_max || waiting > GATEWAY_OUTPUT_PAUSE || self->again
           || self->requests * self->expected > GATEWAY_OUTPUT_PAUSE || s_is_gateway_full (self->gateway);
}

bool
redis_connection_wants (const redis_connection_t *self)
{
    if (self->state >= CONNECTION_CLOSING)
        return false;
    //  Reading ahead would use up the memory that all unauthenticated clients share.
    if (redis_connection_is_logging_in (self) && self->read < self->input.size)
        return false;
    return self->input.size - self->read < self->gateway->context.config.input_max
           || !(self->state == CONNECTION_BEHIND || self->state == CONNECTION_PAUSED
                || redis_connection_is_full (self));
}

void
redis_connection_resume (redis_connection_t *self)
{
    gateway_t *gateway = self->gateway;
    if (self->is_resuming || self->state >= CONNECTION_CLOSING)
        return;
    self->is_resuming = true;
    LIST_INSERT_HEAD (&gateway->resuming, self, resuming);
}

shared_buffer_t *
redis_connection_share_input (redis_connection_t *self, bytes_t bytes)
{
    const buf_t *input = &self->input;
    //  Only within redis_connection_run, and only if the value makes up most of the buffer kept alive
    bool there = self->state == CONNECTION_RUNNING && input->size && bytes.data >= input->data
                 && bytes.data < input->data + input->size;
    if (!there || bytes.size < input->room / 4)
        return NULL;
    if (!self->shared_input)
        self->shared_input = shared_buffer_new (input);
    return self->shared_input;
}

bool
redis_connection_admits_anonymous (const redis_connection_t *connection)
{
    const gateway_config_t *config = &connection->gateway->context.config;
    return config->sentinel_anonymous && (connection->is_sentinel || !config->sentinel_mode);
}
