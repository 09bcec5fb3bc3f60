//  cmd_connection: PING, ECHO, HELLO, AUTH, SELECT, RESET, QUIT. For CLIENT see cmd_client.c.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/topology/cluster_redirect.h"
#include "redis/commands/commands.h"
#include "redis/connection/client_info.h"
#include "redis/connection/connection_impl.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/request_impl.h"
#include "redis/tracking/tracking.h"
#include "redis/connection/multi.h"
#include "proof.h"
#include "redis/topology/sentinel.h"
#include "base/text/args.h"

void
cmd_ping (redis_request_t *request)
{
    resp_writer_t writer = request_writer (request);
    uint32_t count = request_count (request);
    bytes_t echo = count == 2 ? request_arg (request, 1) : bytes_str ("");
    if (count > 2) {
        request_fail_arity (request);
        return;
    }
    if (redis_connection_is_subscribed (request_connection (request)) && writer.protocol == 2) {
        resp_write_array (writer, 2); // While subscribed, a reply must look like a message
        resp_write_text (writer, "pong");
        resp_write_bulk (writer, echo);
    } else if (count == 2)
        resp_write_bulk (writer, echo);
    else
        resp_write_status (writer, "PONG");
    request_done (request);
}

void
cmd_echo (redis_request_t *request)
{
    resp_write_bulk (request_writer (request), request_arg (request, 1));
    request_done (request);
}

//  True if any password is accepted for this name, as in Redis without requirepass. That applies to "default"
//  if there are no users, or if guests may do everything.
static bool
s_needs_no_password (const gateway_t *gateway, bytes_t name)
{
    return bytes_is (name, "default")
           && (!gateway_users (gateway) || users_default (gateway_users (gateway)) == &user_member);
}

static void
s_log_in (redis_connection_t *connection, const user_t *user)
{
    if (!gateway_users (connection->gateway))
        return;
    redis_connection_set_user (connection, user);
    tracking_user_changed (connection);
}

//  Calls `then` with the user, or with NULL if the name or password is wrong.
static void
s_check_login (redis_request_t *request, bytes_t name, bytes_t password, proof_fn *then)
{
    const gateway_t *gateway = request_gateway (request);
    if (s_needs_no_password (gateway, name))
        then (request, &user_member);
    else if (gateway_users (gateway))
        proof_check (request, name, password, then);
    else
        then (request, nullptr);
}

static const char s_wrong[] = "WRONGPASS invalid username-password pair or user is disabled.";

//  Is an proof_fn. A wrong password leaves the connection as it was.
static void
s_auth_proven (redis_request_t *request, const user_t *user)
{
    if (!user) {
        request_fail (request, s_wrong);
        return;
    }
    s_log_in (request_connection (request), user);
    request_ok (request);
}

void
cmd_auth (redis_request_t *request)
{
    const gateway_t *gateway = request_gateway (request);
    uint32_t count = request_count (request);
    if (count > 3) {
        request_fail_syntax (request);
        return;
    }
    bytes_t name = count == 2 ? bytes_str ("default") : request_arg (request, 1);
    if (count == 2 && (!gateway_users (gateway) || users_default (gateway_users (gateway)))) {
        request_fail (request,
                      "ERR AUTH <password> called without any password configured for the default user. Are "
                      "you sure your configuration is correct?");
        return;
    }
    s_check_login (request, name, request_arg (request, count - 1), s_auth_proven);
}

//  ------------------------------------------------------------------------------------------------
//  HELLO

typedef struct {
    int64_t protocol; // 0: unchanged
    bool has_user, has_name;
    bytes_t user, password, name;
} s_hello_t;

//  False: an error was sent.
static bool
s_read_hello (redis_request_t *request, s_hello_t *hello)
{
    uint32_t count = request_count (request);
    if (count > 1 && (!word_int (request_arg (request, 1), &hello->protocol)))
        return request_fail (request, "ERR Protocol version is not an integer or out of range");
    if (count > 1 && (hello->protocol < 2 || hello->protocol > 3))
        return request_fail (request, "NOPROTO unsupported protocol version");
    for (uint32_t at = 2; at < count; at++) {
        bytes_t word = request_arg (request, at);
        if (word_is (word, "AUTH") && at + 2 < count) {
            hello->has_user = true;
            hello->user = request_arg (request, ++at);
            hello->password = request_arg (request, ++at);
        } else if (word_is (word, "SETNAME") && at + 1 < count) {
            const char *why = client_info_check (hello->name = request_arg (request, ++at));
            hello->has_name = true;
            if (why)
                return request_fail (request, why);
        } else
            return request_fail_word (request, "ERR Syntax error in HELLO option '", word, "'");
    }
    return true;
}

static void
s_write_hello (redis_request_t *request)
{
    resp_writer_t writer = request_writer (request);
    const redis_connection_t *connection = request_connection (request);
    sentinel_role_t role = sentinel_role (request);
    resp_write_map (writer, role == SENTINEL_ROLE_SENTINEL ? 6 : 7);
    resp_write_text (writer, "server");
    resp_write_text (writer, "redis");
    resp_write_text (writer, "version");
    resp_write_text (writer, gateway_version (request_gateway (request)));
    resp_write_text (writer, "proto");
    resp_write_int (writer, connection->protocol);
    resp_write_text (writer, "id");
    resp_write_int (writer, (int64_t) connection->id);
    resp_write_text (writer, "mode");
    resp_write_text (writer, cluster_mode_name (connection));
    if (role != SENTINEL_ROLE_SENTINEL) {
        resp_write_text (writer, "role");
        resp_write_text (writer, role == SENTINEL_ROLE_MASTER ? "master" : "replica");
    }
    resp_write_text (writer, "modules");
    resp_write_array (writer, 0);
    request_done (request);
}

static void
s_greet (redis_request_t *request, const s_hello_t *hello)
{
    redis_connection_t *connection = request_connection (request);
    if (!connection->authenticated && !sentinel_allows_anonymous (request)) {
        request_fail (
            request, "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
                     "AUTH <user> <pass> option can be used to authenticate the client and select the RESP "
                     "protocol version at the same time");
        return;
    }
    const char *why = hello->has_name ? client_info_name (&connection->info, hello->name) : NULL;
    if (why) {
        request_fail (request, why);
        return;
    }
    if (hello->protocol)
        connection->protocol = (unsigned) hello->protocol;
    s_write_hello (request);
}

//  Is an proof_fn.
static void
s_hello_proven (redis_request_t *request, const user_t *user)
{
    s_hello_t hello = { 0 };
    if (!user) {
        request_fail (request, s_wrong);
        return;
    }
    s_log_in (request_connection (request), user);
    if (s_read_hello (request, &hello))
        s_greet (request, &hello);
}

void
cmd_hello (redis_request_t *request)
{
    s_hello_t hello = { 0 };
    if (!s_read_hello (request, &hello) || !sentinel_check_handshake (request))
        return;
    if (hello.has_user)
        s_check_login (request, hello.user, hello.password, s_hello_proven);
    else
        s_greet (request, &hello);
}

//  ------------------------------------------------------------------------------------------------
//  SELECT, RESET, QUIT

void
cmd_select (redis_request_t *request)
{
    int64_t database;
    if (!word_int (request_arg (request, 1), &database))
        request_fail_integer (request);
    else if (database < INT32_MIN || database > INT32_MAX)
        request_fail (request, "ERR value is out of range, value must between -2147483648 and 2147483647");
    else if (database < 0 || database >= gateway_config (request_gateway (request))->databases)
        request_fail (request, "ERR DB index is out of range");
    else if (!redis_connection_select (request_connection (request), (uint32_t) database))
        request_fail (request, "ERR out of memory");
    else
        tracking_reply_to_select (request);
}

//  Resets the connection to its initial state.
void
cmd_reset (redis_request_t *request)
{
    redis_connection_t *connection = request_connection (request);
    if (!redis_connection_select (connection, 0)) {
        request_fail (request, "ERR out of memory");
        return;
    }
    subscriber_destroy (&connection->subscriber);
    tracker_destroy (&connection->tracker);
    multi_clear (&connection->multi);
    client_info_clear (&connection->info);
    connection->protocol = 2;
    connection->skips_kept = connection->peeks = false;
    connection->mute = connection->skip = request->mute = false;
    redis_connection_forget_cluster (connection);
    redis_connection_forget_user (connection);
    tracking_user_changed (connection);
    resp_write_status (request_writer (request), "RESET");
    request_done (request);
}

//  Later commands are not executed.
void
cmd_quit (redis_request_t *request)
{
    redis_connection_t *connection = request_connection (request);
    request_ok (request);
    redis_connection_close (connection, CONNECTION_CLOSING);
}
