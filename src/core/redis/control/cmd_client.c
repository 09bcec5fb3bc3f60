//  cmd_client: CLIENT: names, lists, closes and pauses connections.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>

#include "redis/connection/client_info.h"
#include "redis/commands/commands.h"
#include "redis/blocking/blocking.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/gateway/gateway.h"
#include "redis/connection/request_impl.h"
#include "redis/tracking/tracking.h"
#include "base/text/args.h"

#define S_IDS_MAX 1000 // Ids accepted by CLIENT LIST ID

void
cmd_client_id (redis_request_t *request)
{
    request_int (request, (int64_t) request_connection (request)->id);
}

void
cmd_client_getname (redis_request_t *request)
{
    const client_info_t *info = &request_connection (request)->info;
    if (info->name.size)
        resp_write_bulk (request_writer (request), buf_bytes (&info->name));
    else
        resp_write_nil (request_writer (request));
    request_done (request);
}

void
cmd_client_setname (redis_request_t *request)
{
    const char *why = client_info_name (&request_connection (request)->info, request_arg (request, 2));
    if (why)
        request_fail (request, why);
    else
        request_ok (request);
}

//  LIB-NAME and LIB-VER are of Redis 7.2, but current clients send them to any server
void
cmd_client_setinfo (redis_request_t *request)
{
    bytes_t word = request_arg (request, 2);
    client_info_t *info = &request_connection (request)->info;
    const char *why = NULL;
    if (word_is (word, "LIB-NAME"))
        why = client_info_library (info, request_arg (request, 3), "lib-name");
    else if (word_is (word, "LIB-VER"))
        why = client_info_library (info, request_arg (request, 3), "lib-ver");
    else {
        request_fail_word (request, "ERR Unrecognized option '", word, "'");
        return;
    }
    if (why)
        request_fail (request, why);
    else
        request_ok (request);
}

static const char *
s_user (const redis_connection_t *connection)
{
    return connection->user ? connection->user->name : "default";
}

//  Writes the letters in the same order as Redis.
static void
s_flags (const redis_connection_t *connection, char *flags)
{
    const tracker_t *tracker = connection->tracker;
    char *end = flags;
    if (redis_connection_is_subscribed (connection))
        *end++ = 'P';
    if (connection->multi.open || connection->multi.transaction)
        *end++ = 'x';
    if (connection->blocked)
        *end++ = 'b';
    if (tracker)
        *end++ = 't';
    if (tracker && tracker_is_broken (tracker))
        *end++ = 'R';
    if (tracker && tracker_options (tracker)->mode == TRACKER_BCAST)
        *end++ = 'B';
    if (connection->readonly)
        *end++ = 'r';
    if (end == flags)
        *end++ = 'N';
    *end = 0;
}

static uint64_t
s_seconds_since (uint64_t then, uint64_t now)
{
    return now > then ? (now - then) / 1000 : 0;
}

static void
s_line (const redis_request_t *request, const redis_connection_t *connection, buf_t *out)
{
    const subscriber_t *subscriber = connection->subscriber;
    const command_t *command = connection->last_command;
    bool in_multi = connection->multi.open || connection->multi.transaction;
    uint64_t now = (uint64_t) request_moment (request).wall;
    char name[COMMAND_NAME_SIZE];
    client_line_t line = { .id = connection->id,
                           .address = connection->address,
                           .local = connection->local,
                           .age = s_seconds_since (connection->began, now),
                           .idle = s_seconds_since (connection->last_command_at, now),
                           .redirect = tracker_redirect_id (connection->tracker),
                           .database = connection->database,
                           .queued = in_multi ? (int64_t) connection->multi.count : -1,
                           .input = connection->input.size - connection->read,
                           .input_free = connection->input.room - connection->input.size,
                           .output = connection->output.size - connection->written,
                           .memory = connection->counted,
                           .command = command ? command_lower_name (command, name) : "",
                           .user = s_user (connection),
                           .protocol = connection->protocol };
    s_flags (connection, line.flags);
    if (subscriber) {
        line.channels = subscriber_count (subscriber, SUBSCRIPTION_CHANNEL);
        line.patterns = subscriber_count (subscriber, SUBSCRIPTION_PATTERN);
        line.shards = subscriber_count (subscriber, SUBSCRIPTION_SHARD);
    }
    client_info_line (&connection->info, &line, out);
}

void
cmd_client_info (redis_request_t *request)
{
    buf_t *out = request_scratch (request);
    s_line (request, request_connection (request), out);
    request_text (request);
}

//  ------------------------------------------------------------------------------------------------
//  LIST and KILL

typedef enum { KIND_ANY, KIND_NORMAL, KIND_MASTER, KIND_REPLICA, KIND_PUBSUB } s_kind_t;

static bool
s_kind (redis_request_t *request, bytes_t word, s_kind_t *kind)
{
    *kind = word_is (word, "NORMAL")                               ? KIND_NORMAL
            : word_is (word, "MASTER")                             ? KIND_MASTER
            : word_is (word, "REPLICA") || word_is (word, "SLAVE") ? KIND_REPLICA
            : word_is (word, "PUBSUB")                             ? KIND_PUBSUB
                                                                   : KIND_ANY;
    if (*kind != KIND_ANY)
        return true;
    request_fail_word (request, "ERR Unknown client type '", word, "'");
    return false;
}

static bool
s_is_kind (const redis_connection_t *connection, s_kind_t kind)
{
    return kind == KIND_ANY
           || kind == (redis_connection_is_subscribed (connection) ? KIND_PUBSUB : KIND_NORMAL);
}

typedef struct {
    uint64_t order; // The client's id, or its position among the requested ids
    size_t offset, size;
} s_row_t;

//  Collects the lines of CLIENT LIST from all gateways.
typedef struct {
    const redis_request_t *request;
    s_kind_t kind;
    bool by_id;
    buf_t text, rows;
} s_list_t;

static void
s_add_row (s_list_t *list, const redis_connection_t *connection, uint64_t order)
{
    size_t offset = list->text.size;
    s_line (list->request, connection, &list->text);
    buf_add (&list->rows, &(s_row_t) { order, offset, list->text.size - offset }, sizeof (s_row_t));
}

static void
s_list_clients (void *arg, gateway_t *gateway)
{
    s_list_t *list = arg;
    const redis_connection_t *connection;
    int64_t id;
    if (list->by_id) {
        for (uint32_t at = 3; at < request_count (list->request); at++)
            if (word_int (request_arg (list->request, at), &id)
                && (connection = gateway_connection (gateway, (uint64_t) id)))
                s_add_row (list, connection, at);
        return;
    }
    GATEWAY_EACH_CONNECTION (connection, gateway)
        if (s_is_kind (connection, list->kind))
            s_add_row (list, connection, connection->id);
}

static int
s_compare_rows (const void *one, const void *other)
{
    const s_row_t *left = one, *right = other;
    return (left->order > right->order) - (left->order < right->order);
}

//  Returns false if an error was sent.
static bool
s_read_filter (redis_request_t *request, s_list_t *list)
{
    uint32_t count = request_count (request);
    int64_t id;
    list->by_id = count > 3 && word_is (request_arg (request, 2), "ID");
    if (count == 4 && word_is (request_arg (request, 2), "TYPE"))
        return s_kind (request, request_arg (request, 3), &list->kind);
    if (count != 2 && !list->by_id)
        return request_fail_syntax (request);
    if (count > 3 + S_IDS_MAX)
        return request_fail (request, "ERR too many client IDs");
    for (uint32_t at = 3; at < count; at++)
        if (!word_int (request_arg (request, at), &id))
            return request_fail (request, "ERR Invalid client ID");
    return true;
}

void
cmd_client_list (redis_request_t *request)
{
    s_list_t list = { .request = request };
    if (!s_read_filter (request, &list))
        return;
    gateway_visit (request_gateway (request), s_list_clients, &list);
    buf_t *out = request_scratch (request);
    s_row_t *rows = (s_row_t *) (void *) list.rows.data;
    size_t count = list.rows.size / sizeof *rows;
    out->failed = list.text.failed || list.rows.failed;
    if (count)
        qsort (rows, count, sizeof *rows, s_compare_rows);
    for (size_t at = 0; at < count && !out->failed; at++)
        buf_add (out, list.text.data + rows[at].offset, rows[at].size);
    buf_clear (&list.text);
    buf_clear (&list.rows);
    request_text (request);
}

typedef struct {
    bytes_t address, local, user;
    int64_t id;  // 0: any
    int64_t age; // Younger connections are spared; in seconds
    uint64_t now;
    s_kind_t kind;
    bool skip_me;
    const redis_connection_t *caller;
    int64_t killed;
} s_kill_t;

//  One option and its value. False: an error was sent.
static bool
s_kill_option (redis_request_t *request, bytes_t name, bytes_t value, s_kill_t *kill)
{
    if (word_is (name, "ID")) {
        if (word_int (value, &kill->id) && kill->id > 0)
            return true;
        request_fail (request, "ERR client-id should be greater than 0");
    } else if (word_is (name, "MAXAGE")) {
        if (!word_int (value, &kill->age))
            return request_fail (request, "ERR maxage is not an integer or out of range");
        return kill->age > 0 || request_fail (request, "ERR maxage should be greater than 0");
    } else if (word_is (name, "TYPE"))
        return s_kind (request, value, &kill->kind);
    else if (word_is (name, "ADDR")) {
        kill->address = value;
        return true;
    } else if (word_is (name, "LADDR")) {
        kill->local = value;
        return true;
    } else if (word_is (name, "USER")) {
        const users_t *users = gateway_users (request_gateway (request));
        kill->user = value;
        if (bytes_equal (value, bytes_str ("default")) || (users && users_find (users, value)))
            return true;
        request_fail_word (request, "ERR No such user '", value, "'");
    } else if (word_is (name, "SKIPME") && (word_is (value, "YES") || word_is (value, "NO"))) {
        kill->skip_me = word_is (value, "YES");
        return true;
    } else
        request_fail_syntax (request);
    return false;
}

//  If the caller closes its own connection, it still gets the reply.
static void
s_kill (void *arg, gateway_t *gateway)
{
    s_kill_t *kill = arg;
    redis_connection_t *connection;
    GATEWAY_EACH_CONNECTION (connection, gateway) {
        if (connection->state >= CONNECTION_CLOSING || (kill->id && (int64_t) connection->id != kill->id)
            || (kill->address.data && !bytes_equal (kill->address, bytes_str (connection->address)))
            || (kill->local.data && !bytes_equal (kill->local, bytes_str (connection->local)))
            || (kill->user.data && !bytes_equal (kill->user, bytes_str (s_user (connection))))
            || s_seconds_since (connection->began, kill->now) < (uint64_t) kill->age
            || !s_is_kind (connection, kill->kind) || (kill->skip_me && connection == kill->caller))
            continue;
        redis_connection_close (connection,
                                connection == kill->caller ? CONNECTION_CLOSING : CONNECTION_DEAD);
        kill->killed++;
    }
}

void
cmd_client_kill (redis_request_t *request)
{
    uint32_t count = request_count (request);
    s_kill_t kill = { .now = (uint64_t) request_moment (request).wall,
                      .skip_me = true,
                      .caller = request_connection (request) };
    if (count == 3) { // The old form: an address; it may match the caller itself
        kill.address = request_arg (request, 2);
        kill.skip_me = false;
        gateway_visit (request_gateway (request), s_kill, &kill);
        if (kill.killed)
            request_ok (request);
        else
            request_fail (request, "ERR No such client");
        return;
    }
    for (uint32_t at = 2; at < count; at += 2) {
        if (at + 1 == count) {
            request_fail_syntax (request);
            return;
        }
        if (!s_kill_option (request, request_arg (request, at), request_arg (request, at + 1), &kill))
            return;
    }
    gateway_visit (request_gateway (request), s_kill, &kill);
    request_int (request, kill.killed);
}

//  ------------------------------------------------------------------------------------------------
//  REPLY

void
cmd_client_reply (redis_request_t *request)
{
    redis_connection_t *connection = request_connection (request);
    bytes_t word = request_arg (request, 2);
    if (word_is (word, "ON")) {
        connection->mute = request->mute = false;
        request_ok (request);
    } else if (word_is (word, "OFF")) {
        connection->mute = true;
        request_done (request);
    } else if (word_is (word, "SKIP")) {
        connection->skip = true; // Applies to the next command; this one has no reply either
        request_done (request);
    } else
        request_fail_syntax (request);
}

//  ------------------------------------------------------------------------------------------------
//  PAUSE

//  No argument ends the pause.
static void
s_pause (void *arg, gateway_t *gateway)
{
    const pause_t *wanted = arg;
    if (wanted)
        gateway_pause (gateway, *wanted);
    else
        gateway_unpause (gateway);
}

void
cmd_client_pause (redis_request_t *request)
{
    int64_t wait;
    uint64_t now = request_moment (request).now;
    bytes_t kind = request_count (request) > 3 ? request_arg (request, 3) : bytes_str ("ALL");
    if (request_count (request) > 4)
        request_fail_sub (request, "CLIENT");
    else if (!word_is (kind, "ALL") && !word_is (kind, "WRITE"))
        request_fail (request, "ERR CLIENT PAUSE mode must be WRITE or ALL");
    else if (!word_int (request_arg (request, 2), &wait))
        request_fail (request, "ERR timeout is not an integer or out of range");
    else if (wait < 0)
        request_fail (request, "ERR timeout is negative");
    else {
        uint64_t most = UINT64_MAX - now;
        pause_t pause = { now + ((uint64_t) wait < most ? (uint64_t) wait : most), word_is (kind, "ALL") };
        gateway_visit (request_gateway (request), s_pause, &pause);
        request_ok (request);
    }
}

void
cmd_client_unpause (redis_request_t *request)
{
    gateway_visit (request_gateway (request), s_pause, NULL);
    request_ok (request);
}

//  ------------------------------------------------------------------------------------------------
//  Commands without an equivalent here

static void
s_on_off (redis_request_t *request)
{
    if (word_is (request_arg (request, 2), "ON") || word_is (request_arg (request, 2), "OFF"))
        request_ok (request);
    else
        request_fail_syntax (request);
}

//  Connections are closed only when they exceed their own limits, never to free memory
void
cmd_client_no_evict (redis_request_t *request)
{
    s_on_off (request);
}

void
cmd_client_no_touch (redis_request_t *request)
{
    if (word_is (request_arg (request, 2), "ON"))
        request_connection (request)->peeks = true;
    else if (word_is (request_arg (request, 2), "OFF"))
        request_connection (request)->peeks = false;
    s_on_off (request);
}

void
cmd_client_skip_kept (redis_request_t *request)
{
    if (word_is (request_arg (request, 2), "ON"))
        request_connection (request)->skips_kept = true;
    else if (word_is (request_arg (request, 2), "OFF"))
        request_connection (request)->skips_kept = false;
    s_on_off (request);
}

typedef struct {
    uint64_t id;
    bool fails, done;
} s_unblock_t;

static void
s_unblock (void *arg, gateway_t *gateway)
{
    s_unblock_t *unblock = arg;
    redis_connection_t *connection = gateway_connection (gateway, unblock->id);
    if (connection)
        unblock->done = blocking_interrupt (
            connection, unblock->fails ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : NULL);
}

void
cmd_client_unblock (redis_request_t *request)
{
    int64_t id;
    if (request_count (request) > 4)
        request_fail_sub (request, "CLIENT");
    else if (request_count (request) == 4 && !word_is (request_arg (request, 3), "TIMEOUT")
             && !word_is (request_arg (request, 3), "ERROR"))
        request_fail (request, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    else if (!word_int (request_arg (request, 2), &id))
        request_fail_integer (request);
    else {
        s_unblock_t unblock = { (uint64_t) id,
                                request_count (request) == 4 && word_is (request_arg (request, 3), "ERROR"),
                                false };
        gateway_visit (request_gateway (request), s_unblock, &unblock);
        request_int (request, unblock.done);
    }
}

void
cmd_client_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "GETNAME",
        "    Return the name of this connection.",
        "ID",
        "    Return the ID of this connection.",
        "INFO",
        "    Return the state of this connection.",
        "KILL <ip:port>",
        "    Close the connection from this address.",
        "KILL <option> <value> [<option> <value> [...]]",
        "    Close connections by ADDR, LADDR, ID, TYPE, USER; SKIPME.",
        "LIST [TYPE <type> | ID <id> [<id> ...]]",
        "    Return the state of connections.",
        "PAUSE <timeout> [WRITE|ALL]",
        "    Pause commands for <timeout> milliseconds.",
        "REPLY (ON|OFF|SKIP)",
        "    Turn replies on or off, or skip the next one.",
        "SETINFO (LIB-NAME|LIB-VER) <text>",
        "    Set the name or version of the client library.",
        "SETNAME <name>",
        "    Set the name of this connection.",
        "NO-EVICT (ON|OFF)",
        "    No effect.",
        "NO-TOUCH (ON|OFF)",
        "    No effect.",
        "SKIP-KEPT (ON|OFF)",
        "    Leave kept entries out of scans and counts.",
        "UNPAUSE",
        "    Resume paused commands.",
        "UNBLOCK <id> [TIMEOUT|ERROR]",
        "    Always returns 0, because no command blocks.",
        "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]] [OPTIN] [OPTOUT] [NOLOOP]",
        "    Send invalidations for keys that this connection has read.",
        "CACHING (YES|NO)",
        "    Turn tracking on or off for the next command.",
        "GETREDIR",
        "    Return the ID of the connection that receives invalidations.",
        "TRACKINGINFO",
        "    Return the tracking state.",
    };
    request_help (request, "CLIENT", lines, sizeof lines / sizeof lines[0]);
}
