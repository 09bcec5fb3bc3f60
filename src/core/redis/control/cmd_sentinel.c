//  cmd_sentinel: SENTINEL, which describes the cluster to clients that are configured for Redis Sentinel.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "base/text/args.h"
#include "cmd_sentinel_failover.h"
#include "redis/commands/commands.h"
#include "redis/connection/connection_impl.h"
#include "redis/node/gateway_context.h"
#include "redis/topology/sentinel.h"

#define S_COUNT(list) (sizeof (list) / sizeof *(list))
#define S_NO_MASTER "NOQUORUM This member cannot name a master at the moment; ask another member"

//  Sentinel sends numbers as strings, even in RESP3.
static void
s_write_digits (resp_writer_t writer, uint64_t number)
{
    char text[24];
    snprintf (text, sizeof text, "%" PRIu64, number);
    resp_write_text (writer, text);
}

static void
s_write_number (resp_writer_t writer, const char *field, uint64_t number)
{
    resp_write_text (writer, field);
    s_write_digits (writer, number);
}

static void
s_write_text (resp_writer_t writer, const char *field, const char *text)
{
    resp_write_text (writer, field);
    resp_write_text (writer, text);
}

//  These fields describe how a Sentinel watches a server. They mean nothing here, but clients may parse them.
static void
s_write_zeros (resp_writer_t writer, const char *const *fields, size_t count)
{
    for (size_t at = 0; at < count; at++)
        s_write_number (writer, fields[at], 0);
}

//  A broken connection shows before the member is suspected, so that clients do not dial a dead process.
static void
s_write_flags (redis_request_t *request, const sentinel_server_t *server, const char *kind)
{
    const gateway_port_t *port = gateway_port (request_gateway (request));
    bool is_disconnected = server->is_down
                           || (port->is_disconnected && port->is_disconnected (port->arg, server->node));
    const char *down = !server->is_down ? "" : strcmp (kind, "master") == 0 ? "s_down,o_down," : "s_down,";
    char flags[48];
    snprintf (flags, sizeof flags, "%s%s%s", down, kind, is_disconnected ? ",disconnected" : "");
    s_write_text (request_writer (request), "flags", flags);
}

//  Begins the description of a server. The caller adds `more` fields. All fields are in Valkey's order,
//  because Predis reads them by position.
static void
s_write_server (redis_request_t *request, bytes_t name, const sentinel_server_t *server, const char *kind,
                unsigned more)
{
    static const char *const unused[] = { "link-pending-commands", "link-refcount", "last-ping-sent",
                                          "last-ok-ping-reply", "last-ping-reply" };
    resp_writer_t writer = request_writer (request);
    const view_t *view = request_view (request);
    char id[SLOTS_ID_SIZE + 1];
    if (strcmp (kind, "sentinel") == 0)
        slots_id (server->node, id);
    else
        sentinel_run_id (request_gateway (request), server->node, id);
    //  rueidis ignores the flags, and looks for the first of these instead.
    static const char *const down_times[] = { "s-down-time", "o-down-time" };
    size_t down_count = !server->is_down ? 0 : strcmp (kind, "master") == 0 ? 2 : 1;
    resp_write_map (writer, 6 + S_COUNT (unused) + down_count + more);
    resp_write_text (writer, "name");
    resp_write_bulk (writer, name);
    s_write_text (writer, "ip", server->place.host);
    s_write_number (writer, "port", server->place.port);
    s_write_text (writer, "runid", id);
    s_write_flags (request, server, kind);
    s_write_zeros (writer, unused, S_COUNT (unused));
    s_write_zeros (writer, down_times, down_count);
    s_write_number (writer, "down-after-milliseconds", view ? view->agreed.detection : 0);
}

static void
s_write_role (resp_writer_t writer, const char *role)
{
    s_write_number (writer, "info-refresh", 0);
    s_write_text (writer, "role-reported", role);
    s_write_number (writer, "role-reported-time", 0);
}

static void
s_write_master (redis_request_t *request, const sentinel_master_t *master, bytes_t name)
{
    static const char *const unused[] = { "failover-timeout", "parallel-syncs" };
    resp_writer_t writer = request_writer (request);
    const gateway_t *gateway = request_gateway (request);
    s_write_server (request, name, &master->server, "master", 7 + S_COUNT (unused));
    s_write_role (writer, "master");
    s_write_number (writer, "config-epoch", master->epoch);
    s_write_number (writer, "num-slaves", sentinel_count (gateway, master, SENTINEL_REPLICAS, true));
    s_write_number (writer, "num-other-sentinels",
                    sentinel_count (gateway, master, SENTINEL_SENTINELS, true));
    s_write_number (writer, "quorum",
                    gateway_view (gateway) ? gateway_view (gateway)->voters_count / 2U + 1 : 1);
    s_write_zeros (writer, unused, S_COUNT (unused));
}

static void
s_write_replica (redis_request_t *request, const sentinel_server_t *master, const sentinel_server_t *replica)
{
    resp_writer_t writer = request_writer (request);
    char name[CLUSTER_ADDRESS_MAX];
    snprintf (name, sizeof name, "%s:%u", replica->place.host, replica->place.port);
    s_write_server (request, bytes_str (name), replica, "slave", 10);
    s_write_role (writer, "slave");
    s_write_number (writer, "master-link-down-time", 0);
    s_write_text (writer, "master-link-status", master->is_down || replica->is_down ? "err" : "ok");
    s_write_text (writer, "master-host", master->place.host);
    s_write_number (writer, "master-port", master->place.port);
    s_write_number (writer, "slave-priority", 100);
    s_write_number (writer, "slave-repl-offset", 0);
    s_write_number (writer, "replica-announced", 1);
}

static void
s_write_sentinel (redis_request_t *request, const sentinel_server_t *sentinel)
{
    char name[CLUSTER_ADDRESS_MAX];
    if (request_config (request)->sentinel_mode)
        slots_id (sentinel->node, name);
    else
        snprintf (name, sizeof name, "%s:%u", sentinel->place.host, sentinel->place.port);
    s_write_server (request, bytes_str (name), sentinel, "sentinel", 3);
    s_write_number (request_writer (request), "last-hello-message", 0);
    s_write_text (request_writer (request), "voted-leader", "?");
    s_write_number (request_writer (request), "voted-leader-epoch", 0);
}

//  Returns false, after sending an error, if there is no master.
static bool
s_need_master (redis_request_t *request, sentinel_master_t *master)
{
    return sentinel_find_master (request, master) || request_fail (request, S_NO_MASTER);
}

static void
s_list (redis_request_t *request, sentinel_list_t list)
{
    const gateway_t *gateway = request_gateway (request);
    sentinel_master_t master;
    sentinel_server_t server;
    if (!s_need_master (request, &master))
        return;
    resp_write_array (request_writer (request), sentinel_count (gateway, &master, list, true));
    for (uint32_t position = 0; sentinel_next (gateway, &master, list, &position, &server);)
        if (list == SENTINEL_REPLICAS)
            s_write_replica (request, &master.server, &server);
        else
            s_write_sentinel (request, &server);
    request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  Subcommands

static bool
s_names_master (const redis_request_t *request)
{
    return bytes_is (request_arg (request, 2), sentinel_master_name (request_gateway (request)));
}

static void
s_address (redis_request_t *request)
{
    resp_writer_t writer = request_writer (request);
    sentinel_master_t master;
    if (s_names_master (request) && sentinel_find_master (request, &master)) {
        resp_write_array (writer, 2);
        resp_write_text (writer, master.server.place.host);
        s_write_digits (writer, master.server.place.port);
    } else
        resp_write_nil_array (writer);
    request_done (request);
}

static void
s_master (redis_request_t *request)
{
    sentinel_master_t master;
    if (!s_need_master (request, &master))
        return;
    s_write_master (request, &master, request_arg (request, 2));
    request_done (request);
}

//  Older releases of redis-py try the next Sentinel after an empty list, but not after an error.
static void
s_masters (redis_request_t *request)
{
    sentinel_master_t master;
    bool has_master = sentinel_find_master (request, &master);
    resp_write_array (request_writer (request), has_master);
    if (has_master)
        s_write_master (request, &master, bytes_str (sentinel_master_name (request_gateway (request))));
    request_done (request);
}

static void
s_replicas (redis_request_t *request)
{
    s_list (request, SENTINEL_REPLICAS);
}

static void
s_sentinels (redis_request_t *request)
{
    s_list (request, SENTINEL_SENTINELS);
}

static void
s_check_quorum (redis_request_t *request)
{
    sentinel_master_t master;
    const gateway_t *gateway = request_gateway (request);
    char text[96] = "OK";
    if (!s_need_master (request, &master))
        return;
    if (gateway_config (gateway)->sentinel_mode)
        snprintf (text, sizeof text,
                  "OK %u usable Sentinels. Quorum and failover authorization can be reached",
                  1 + sentinel_count (gateway, &master, SENTINEL_SENTINELS, false));
    resp_write_status (request_writer (request), text);
    request_done (request);
}

static void
s_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "CKQUORUM <name>",
        "    Check that this member has a quorum and can name a master.",
        "FAILOVER <name>",
        "    Hand the master's role to an in-sync replica.",
        "GET-MASTER-ADDR-BY-NAME <name>",
        "    Return the host and port of the member that clients should use.",
        "MASTER <name>",
        "    Describe that member.",
        "MASTERS",
        "    The same, as a list with one element.",
        "MYID",
        "    Return this member's ID.",
        "REPLICAS <name>",
        "    List its replicas.",
        "SENTINELS <name>",
        "    List the members other than this one."
    };
    request_help (request, "SENTINEL", lines, S_COUNT (lines));
}

static void
s_refuse (redis_request_t *request, bytes_t word)
{
    static const char *const administrative[] = {
        "CONFIG",          "DEBUG",  "FLUSHCONFIG", "INFO-CACHE", "IS-MASTER-DOWN-BY-ADDR", "MONITOR",
        "PENDING-SCRIPTS", "REMOVE", "RESET",       "SET",        "SIMULATE-FAILURE"
    };
    for (size_t at = 0; at < S_COUNT (administrative); at++)
        if (word_is (word, administrative[at])) {
            request_fail_word (
                request, "ERR SENTINEL ", word,
                " is not supported: failover is built in; manage the cluster with the `zgrid` command");
            return;
        }
    request_fail_word (request, "ERR unknown subcommand '", word, "'. Try SENTINEL HELP.");
}

void
cmd_sentinel (redis_request_t *request)
{
    static const struct {
        const char *word;
        bool has_name;
        command_fn *run;
    } table[] = { { "GET-MASTER-ADDR-BY-NAME", true, s_address },
                  { "GET-PRIMARY-ADDR-BY-NAME", true, s_address },
                  { "MASTER", true, s_master },
                  { "PRIMARY", true, s_master },
                  { "MASTERS", false, s_masters },
                  { "PRIMARIES", false, s_masters },
                  { "REPLICAS", true, s_replicas },
                  { "SLAVES", true, s_replicas },
                  { "SENTINELS", true, s_sentinels },
                  { "CKQUORUM", true, s_check_quorum },
                  { "FAILOVER", true, cmd_sentinel_failover },
                  { "MYID", false, cmd_cluster_myid },
                  { "HELP", false, s_help } };
    size_t at = 0;
    while (at < S_COUNT (table) && !word_is (request_arg (request, 1), table[at].word))
        at++;
    sentinel_master_t master;
    if (request_config (request)->sentinel_mode && !sentinel_find_master (request, &master)) {
        //  Predis tries the next Sentinel after a broken connection, but not after an error.
        redis_connection_close (request_connection (request), CONNECTION_DEAD);
        request_done (request);
    } else if (at == S_COUNT (table))
        s_refuse (request, request_arg (request, 1));
    else if (request_count (request) != 2U + table[at].has_name)
        request_fail_arity (request);
    else {
        request_connection (request)->uses_sentinel = true;
        gateway_group (request_gateway (request))->has_sentinel_clients = true;
        if (!table[at].has_name || table[at].run == s_address || s_names_master (request))
            table[at].run (request);
        else
            request_fail (request, "ERR No such master with that name");
    }
}
