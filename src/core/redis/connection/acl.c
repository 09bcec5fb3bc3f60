//  acl: see acl.h. Its texts are Redis's, because clients search for them.
//  SPDX-License-Identifier: MPL-2.0
#include "acl.h"

#include <stdio.h>

#include "connection_impl.h"
#include "monitoring/statistics/visibility.h"
#include "redis/node/gateway_context.h"
#include "redis/notifications/keyspace_event.h"
#include "request_impl.h"
#include "redis/node/sentinel_names.h"

#define S_OVER_MAP (RIGHT_READ | RIGHT_WRITE | RIGHT_LOCK)

bool
acl_may_read (const gateway_t *gateway, const user_t *user, uint32_t database)
{
    if (!gateway_users (gateway))
        return true;
    buf_t map = BUF_INIT;
    bool may = gateway_map (gateway, database, &map) && users_may (user, RIGHT_READ, buf_bytes (&map));
    buf_clear (&map);
    return may;
}

//  Keyspace notifications need permission to read the database's map.
static bool
s_may_receive (const gateway_t *gateway, const user_t *user, subscription_kind_t kind, bytes_t name)
{
    uint32_t database;
    denial_t denial;
    bool pattern = kind == SUBSCRIPTION_PATTERN;
    if (kind == SUBSCRIPTION_SHARD)
        return users_may (user, RIGHT_SUBSCRIBE, name);
    if (keyspace_event_wanted (name, pattern, &database))
        return database == KEYSPACE_EVENT_ALL ? users_may_all (user, RIGHT_READ, bytes_str ("*"))
                                              : acl_may_read (gateway, user, database);
    if (pattern && !redis_pattern_is_internal (name))
        return users_may_all (user, RIGHT_SUBSCRIBE, name);
    return permission_subscribe (user, name, pattern, &denial);
}

//  RESP2 clients need a channel for their invalidations, which tracking.c checks separately.
static bool
s_may_subscribe (const gateway_t *gateway, const user_t *user, subscription_kind_t kind, bytes_t name)
{
    bool invalidations = kind == SUBSCRIPTION_CHANNEL && bytes_equal (name, bytes_str (TRACKING_CHANNEL));
    return (invalidations && users_may_some (user, RIGHT_READ)) || sentinel_is_event_name (kind, name)
           || s_may_receive (gateway, user, kind, name);
}

bool
acl_may_receive (const redis_connection_t *connection, const received_message_t *message)
{
    subscription_kind_t kind = message->kind == SUBSCRIPTION_SHARD ? SUBSCRIPTION_SHARD
                                                                   : SUBSCRIPTION_CHANNEL;
    if (message->is_announcement)
        return true;
    //  A forged event would make Sentinel clients send their passwords to any address.
    if (!connection->authenticated
        || (!gateway_config (connection->gateway)->sentinel_mode
            && bytes_is (message->channel, SENTINEL_SWITCH_CHANNEL)))
        return false;
    return !gateway_users (connection->gateway)
           || s_may_receive (connection->gateway, connection->user, kind, message->channel);
}

static bool
s_may_keep (void *owner, subscription_kind_t kind, bytes_t name)
{
    const redis_connection_t *connection = owner;
    return s_may_subscribe (connection->gateway, connection->user, kind, name);
}

bool
acl_may_keep_subscriptions (const redis_connection_t *connection)
{
    return !gateway_users (connection->gateway) || connection->is_sentinel
           || subscriber_every (connection->subscriber, s_may_keep);
}

//  Some channels need `read` or `monitor` instead of `subscribe`, so the channels decide.
static acl_verdict_t
s_check_subscribe (const gateway_t *gateway, const user_t *user, const command_t *command,
                   const bytes_t *args, uint32_t count, uint32_t *which)
{
    subscription_kind_t kind = command->id == COMMAND_ID_PSUBSCRIBE   ? SUBSCRIPTION_PATTERN
                               : command->id == COMMAND_ID_SSUBSCRIBE ? SUBSCRIPTION_SHARD
                                                                      : SUBSCRIPTION_CHANNEL;
    for (*which = 1; *which < count; ++*which)
        if (!s_may_subscribe (gateway, user, kind, args[*which]))
            return users_may_some (user, RIGHT_SUBSCRIBE) ? ACL_CHANNEL : ACL_COMMAND;
    return ACL_ALLOWED;
}

//  These commands return the numbers of subscribers of the channels that they name.
static bool
s_may_count (const gateway_t *gateway, const user_t *user, const command_t *command, const bytes_t *args,
             uint32_t count, uint32_t *which)
{
    bool publishes = command->rights & RIGHT_PUBLISH;
    if (!publishes && command->id != COMMAND_ID_NUMSUB)
        return true;
    for (*which = publishes ? 1 : 2; *which < (publishes ? 2 : count); ++*which)
        if (!visibility_of_channel (user, gateway_config (gateway)->map, args[*which]))
            return false;
    return true;
}

//  FLUSHALL empties all databases or none.
static bool
s_may_flush (const gateway_t *gateway, const user_t *user)
{
    buf_t map = BUF_INIT;
    bool may = true;
    for (uint32_t database = 0; may && database < gateway_config (gateway)->databases; database++)
        may = gateway_map (gateway, database, &map) && users_may (user, RIGHT_WRITE, buf_bytes (&map));
    buf_clear (&map);
    return may;
}

acl_verdict_t
acl_check (const gateway_t *gateway, const user_t *user, const command_t *command, const bytes_t *args,
           uint32_t count, bytes_t map, uint32_t *which)
{
    uint32_t rights = command->rights;
    if (!user)
        return ACL_COMMAND;
    if (rights == RIGHT_SUBSCRIBE)
        return s_check_subscribe (gateway, user, command, args, count, which);
    for (uint32_t right = 1; right <= rights; right <<= 1)
        if (rights & right && !users_may_some (user, right))
            return ACL_COMMAND;
    if (rights & S_OVER_MAP) {
        uint32_t named = command->map_position;
        *which = command->first ? (uint32_t) command->first : named ? named : count - 1;
        return users_may (user, rights, named ? args[named] : map)
                       && (!(command->flags & COMMAND_ALL_DATABASES) || s_may_flush (gateway, user))
                   ? ACL_ALLOWED
                   : ACL_KEY;
    }
    if (!s_may_count (gateway, user, command, args, count, which))
        return ACL_CHANNEL;
    *which = 1;
    return rights & RIGHT_PUBLISH && !users_may (user, rights, args[1]) ? ACL_CHANNEL : ACL_ALLOWED;
}

acl_verdict_t
acl_check_record (const user_t *user, const grid_request_t *record)
{
    static const options_t none = { .given = 0 };
    denial_t denial;
    request_t asked = { .op = record->op, .map = record->map, .key = record->key, .value = record->value };
    if (record->op == OP_PUBLISH && asked.key.size && asked.key.data[0] == REDIS_SHARD_PREFIX)
        asked.key = bytes_of (asked.key.data + 1, asked.key.size - 1);
    if (permission_check_options (user, &asked, record->options ? record->options : &none, &denial))
        return ACL_ALLOWED;
    return denial.right & S_OVER_MAP ? ACL_KEY : denial.right == RIGHT_PUBLISH ? ACL_CHANNEL : ACL_COMMAND;
}

void
acl_explain (acl_verdict_t verdict, const command_t *command, char text[ACL_TEXT_MAX])
{
    char name[COMMAND_NAME_SIZE];
    if (verdict == ACL_COMMAND)
        snprintf (text, ACL_TEXT_MAX, "NOPERM this user has no permissions to run the '%s' command",
                  command_lower_name (command, name));
    else
        snprintf (text, ACL_TEXT_MAX,
                  "NOPERM this user has no permissions to access one of the %s used as arguments",
                  verdict == ACL_KEY ? "keys" : "channels");
}

const user_t *
acl_find (const gateway_t *gateway, bytes_t name)
{
    static const user_rule_t all = { .rights = RIGHT_ADMIN };
    static const user_t only = { .name = "default", .nopass = true, .rules = &all, .rules_count = 1 };
    if (gateway_users (gateway))
        return users_find (gateway_users (gateway), name);
    return bytes_equal (name, bytes_str (only.name)) ? &only : NULL;
}

void
acl_audit (const redis_request_t *request)
{
    const gateway_port_t *port = gateway_port (request->gateway);
    const redis_connection_t *connection = request->connection;
    if (!port->audit || !connection)
        return;
    //  With node.keys_optional, clients that have not logged in act as user_member
    const user_t *user = gateway_users (request->gateway) && connection->user != &user_member
                             ? connection->user
                             : NULL;
    port->audit (port->arg, user ? user->name : NULL, request->args, request->count, connection->address);
}
