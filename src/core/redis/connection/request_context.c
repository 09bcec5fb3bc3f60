//  request_context: see the end of redis_request.h.
//  SPDX-License-Identifier: MPL-2.0
#include "connection_impl.h"
#include "gateway_impl.h"
#include "request_impl.h"
#include "data/collections/unswept_hash.h"

const bytes_t *
request_args (const redis_request_t *request)
{
    return request->args;
}

const gateway_config_t *
request_config (const redis_request_t *request)
{
    return &request->gateway->context.config;
}

const view_t *
request_view (const redis_request_t *request)
{
    return request->gateway->context.view;
}

uint32_t
request_database (const redis_request_t *request)
{
    return request->connection->database;
}

bool
request_map_of (const redis_request_t *request, uint32_t database, buf_t *name)
{
    return gateway_map (request->gateway, database, name);
}

bool
request_is_unswept_hash (const redis_request_t *request, bytes_t value)
{
    return gateway_format (request->gateway).has_old_hashes && unswept_hash_matches (value);
}

bool
request_is_atomic (const redis_request_t *request)
{
    return request->order.is_atomic;
}

bool
request_may_send_more (redis_request_t *request)
{
    if (request->next)
        return false;
    order_make_barrier (request);
    return true;
}

bool
request_is_isolated (const redis_request_t *request)
{
    return request->gateway->context.isolated;
}

gateway_group_t *
request_group (const redis_request_t *request)
{
    return request->gateway->context.group;
}

uint64_t
request_random (const redis_request_t *request)
{
    const gateway_port_t *port = &request->gateway->context.port;
    uint64_t number = 0;
    port->random (port->arg, (uint8_t *) &number, sizeof number);
    return number;
}

const hash_secret_t *
request_secret (const redis_request_t *request)
{
    return &request->gateway->context.secret;
}

buf_t *
request_words (const redis_request_t *request)
{
    return &request->gateway->words;
}

bool
request_in_sandbox (const redis_request_t *request)
{
    return request->gateway->context.port.call != NULL;
}

bool
request_is_in_place (const redis_request_t *request)
{
    return request->gateway->context.port.call_collection != NULL;
}

bool
request_call_collection (const redis_request_t *request, unsigned command, bytes_t key, const bytes_t *args,
                         uint32_t count, reply_t *reply)
{
    return request->gateway->context.port.call_collection (request->gateway->context.port.arg, command, key,
                                                           args, count, reply);
}

bool
request_call (const redis_request_t *request, const grid_request_t *record, reply_t *reply)
{
    return request->gateway->context.port.call (request->gateway->context.port.arg, record, reply);
}

bool
request_load_key (const redis_request_t *request, bytes_t key)
{
    return request_is_in_place (request)
           || request->gateway->context.port.load_key (request->gateway->context.port.arg, key);
}

bool
request_spend (redis_request_t *request, int64_t work)
{
    return request->gateway->context.port.spend (request->gateway->context.port.arg, work)
           || request_fail (request, "ERR the command has used up its work budget");
}

bool
request_record_only (const redis_request_t *request, const grid_request_t *record, uint64_t cost)
{
    return !request_is_in_place (request)
           && request->gateway->context.port.record_only (request->gateway->context.port.arg, record, cost);
}

void
request_release_copies (const redis_request_t *request, const bytes_t *key)
{
    if (!request_is_in_place (request))
        request->gateway->context.port.release_copies (request->gateway->context.port.arg, key);
}

bool
request_will_run_again (const redis_request_t *request)
{
    return !request_is_in_place (request)
           && request->gateway->context.port.will_run_again (request->gateway->context.port.arg);
}

struct read_set *
request_own_keys (const redis_request_t *request)
{
    return request_is_in_place (request)
               ? NULL
               : request->gateway->context.port.own_keys (request->gateway->context.port.arg);
}

uint64_t
request_default_ttl (const redis_request_t *request, uint32_t database)
{
    return gateway_default_ttl (request->gateway, database);
}

const buf_t *
request_leased_jobs (const redis_request_t *request, bytes_t queue)
{
    const gateway_port_t *port = &request->gateway->context.port;
    return request_is_in_place (request) ? nullptr : port->leased_jobs (port->arg, queue);
}
