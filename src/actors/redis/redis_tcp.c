//  redis_tcp: see redis_tcp.h.
//  SPDX-License-Identifier: MPL-2.0
#include "redis_tcp.h"

#include "redis/gateway/gateway.h"

static void *
s_open (void *service, const char *address, const char *local, bool sealed, void *owner)
{
    redis_connection_t *self = redis_connection_new (service, address, local, owner);
    if (self && !sealed)
        redis_connection_bare (self);
    return self;
}

static void
s_close (void *connection)
{
    redis_connection_t *self = connection;
    redis_connection_destroy (&self);
}

static uint8_t *
s_room (void *connection, size_t *room)
{
    return redis_connection_room (connection, room);
}

static void
s_read (void *connection, size_t size)
{
    redis_connection_read (connection, size);
}

static uint64_t
s_requests (const void *connection)
{
    return redis_connection_commands (connection);
}

static void
s_finish (void *connection)
{
    redis_connection_finish (connection);
}

static bool
s_wants (const void *connection)
{
    return redis_connection_wants (connection);
}

static bytes_t
s_output (const void *connection)
{
    return redis_connection_output (connection);
}

static void
s_wrote (void *connection, size_t size)
{
    redis_connection_wrote (connection, size);
}

static tcp_end_t
s_end (const void *connection)
{
    redis_connection_end_t end = redis_connection_end (connection);
    return end == REDIS_CONNECTION_DEAD ? TCP_DEAD : end == REDIS_CONNECTION_LAST ? TCP_LAST : TCP_OPEN;
}

static bool
s_refused (const void *connection)
{
    return redis_connection_refused (connection);
}

static bool
s_has_room (const void *service)
{
    return gateway_has_room (service);
}

static void *
s_ready (void *service)
{
    const redis_connection_t *connection = gateway_ready (service);
    return connection ? redis_connection_owner (connection) : NULL;
}

static bytes_t
s_refuse (void *service)
{
    gateway_stats (service)->rejected++;
    return bytes_str ("-ERR max number of clients reached\r\n");
}

static void
s_count_slow (void *service)
{
    gateway_stats (service)->slow++;
}

const tcp_protocol_t redis_tcp = { .door = "redis",
                                   .has_pools = true,
                                   .open = s_open,
                                   .close = s_close,
                                   .room = s_room,
                                   .read = s_read,
                                   .requests = s_requests,
                                   .finish = s_finish,
                                   .wants = s_wants,
                                   .output = s_output,
                                   .wrote = s_wrote,
                                   .end = s_end,
                                   .refused = s_refused,
                                   .has_room = s_has_room,
                                   .ready = s_ready,
                                   .refuse = s_refuse,
                                   .count_slow = s_count_slow };
