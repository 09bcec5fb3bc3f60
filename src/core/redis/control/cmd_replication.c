//  cmd_replication: see cmd_replication.h. All offsets are 0, because a replica never answers with old data.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd_replication.h"

#include <stdio.h>

#include "base/text/args.h"
#include "base/text/text.h"
#include "cmd_config.h"
#include "redis/commands/commands.h"
#include "redis/node/gateway_context.h"
#include "redis/topology/sentinel.h"

//  A replica that knows no master yet reports the address that Redis does.
static sentinel_server_t
s_master_of (const redis_request_t *request, bool *is_linked)
{
    const gateway_t *gateway = request_gateway (request);
    sentinel_master_t master;
    *is_linked = sentinel_find_master (request, &master) && !master.server.is_down
                 && !gateway_lacks_lease (gateway);
    if (!master.server.place.port || master.server.node == gateway_config (gateway)->node)
        return (sentinel_server_t) { .place = { "?", 0 } };
    return master.server;
}

//  Iterates over the replicas that a master reports as connected.
static bool
s_next_replica (const gateway_t *gateway, uint32_t *position, sentinel_server_t *replica)
{
    sentinel_master_t master = sentinel_choose_master (gateway, gateway_view (gateway));
    while (gateway_config (gateway)->sentinel_mode
           && sentinel_next (gateway, &master, SENTINEL_REPLICAS, position, replica))
        if (!replica->is_down)
            return true;
    return false;
}

static uint32_t
s_count_replicas (const gateway_t *gateway)
{
    sentinel_master_t master = sentinel_choose_master (gateway, gateway_view (gateway));
    return gateway_config (gateway)->sentinel_mode
               ? sentinel_count (gateway, &master, SENTINEL_REPLICAS, false)
               : 0;
}

//  ------------------------------------------------------------------------------------------------
//  INFO

static void
s_describe_master (const gateway_t *gateway, buf_t *out)
{
    sentinel_server_t replica;
    text_printf (out, "role:master\r\nconnected_slaves:%u\r\n", s_count_replicas (gateway));
    for (uint32_t position = 0, number = 0; s_next_replica (gateway, &position, &replica); number++)
        text_printf (out, "slave%u:ip=%s,port=%u,state=online,offset=0,lag=0\r\n", number, replica.place.host,
                     replica.place.port);
}

static void
s_describe_replica (const redis_request_t *request, buf_t *out)
{
    bool is_linked;
    sentinel_server_t master = s_master_of (request, &is_linked);
    text_printf (out, "role:slave\r\nmaster_host:%s\r\nmaster_port:%u\r\n", master.place.host,
                 master.place.port);
    text_printf (out, "master_link_status:%s\r\nmaster_last_io_seconds_ago:%d\r\n", is_linked ? "up" : "down",
                 is_linked ? 0 : -1);
    buf_add_text (out,
                  "master_sync_in_progress:0\r\nslave_read_repl_offset:0\r\nslave_repl_offset:0\r\n"
                  "slave_priority:100\r\nslave_read_only:0\r\nreplica_announced:1\r\nconnected_slaves:0\r\n");
}

void
replication_describe_role (const redis_request_t *request, buf_t *out)
{
    const gateway_t *gateway = request_gateway (request);
    char id[SLOTS_ID_SIZE + 1];
    if (sentinel_role (request) == SENTINEL_ROLE_REPLICA)
        s_describe_replica (request, out);
    else
        s_describe_master (gateway, out);
    slots_id (gateway_view (gateway) ? gateway_view (gateway)->cluster : 0, id);
    text_printf (out, "master_failover_state:no-failover\r\nmaster_replid:%s\r\n",
                 gateway_config (gateway)->sentinel_mode ? id : gateway_config (gateway)->run_id);
}

void
replication_describe_sentinel (const redis_request_t *request, buf_t *out)
{
    const gateway_t *gateway = request_gateway (request);
    sentinel_master_t master;
    bool has_master = sentinel_find_master (request, &master);
    text_printf (out, "sentinel_masters:%d\r\n", has_master);
    buf_add_text (out, "sentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\nsentinel_running_scripts:0\r\n"
                       "sentinel_scripts_queue_length:0\r\nsentinel_simulate_failure_flags:0\r\n");
    if (has_master)
        text_printf (out, "master0:name=%s,status=%s,address=%s:%u,slaves=%u,sentinels=%u\r\n",
                     sentinel_master_name (gateway), master.server.is_down ? "odown" : "ok",
                     master.server.place.host, master.server.place.port,
                     sentinel_count (gateway, &master, SENTINEL_REPLICAS, true),
                     sentinel_count (gateway, &master, SENTINEL_SENTINELS, true) + 1);
}

//  ------------------------------------------------------------------------------------------------
//  ROLE

static void
s_write_master (resp_writer_t writer, const gateway_t *gateway)
{
    sentinel_server_t replica;
    resp_write_array (writer, 3);
    resp_write_text (writer, "master");
    resp_write_int (writer, 0);
    resp_write_array (writer, s_count_replicas (gateway));
    for (uint32_t position = 0; s_next_replica (gateway, &position, &replica);) {
        char port[8];
        snprintf (port, sizeof port, "%u", replica.place.port);
        resp_write_array (writer, 3);
        resp_write_text (writer, replica.place.host);
        resp_write_text (writer, port);
        resp_write_text (writer, "0");
    }
}

static void
s_write_replica (resp_writer_t writer, const redis_request_t *request)
{
    bool is_linked;
    sentinel_server_t master = s_master_of (request, &is_linked);
    resp_write_array (writer, 5);
    resp_write_text (writer, "slave");
    resp_write_text (writer, master.place.host);
    resp_write_int (writer, master.place.port);
    resp_write_text (writer, is_linked ? "connected" : "connect");
    resp_write_int (writer, is_linked ? 0 : -1);
}

void
cmd_role (redis_request_t *request)
{
    resp_writer_t writer = request_writer (request);
    switch (sentinel_role (request)) {
        case SENTINEL_ROLE_MASTER:
            s_write_master (writer, request_gateway (request));
            break;
        case SENTINEL_ROLE_REPLICA:
            s_write_replica (writer, request);
            break;
        case SENTINEL_ROLE_SENTINEL:
            resp_write_array (writer, 2);
            resp_write_text (writer, "sentinel");
            resp_write_array (writer, 1);
            resp_write_text (writer, sentinel_master_name (request_gateway (request)));
            break;
    }
    request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  WAIT and WAITAOF. An acknowledged write is already on all in-sync replicas, so neither has to wait.

static bool
s_uses_ap_map (const redis_request_t *request)
{
    const view_t *view = request_view (request);
    return view && view_map (view, request_map (request))->mode == MAP_AP;
}

//  The number of replicas, apart from the primary, that are known to hold every acknowledged write. The
//  connection may have written to any partition, so the one with the fewest in-sync replicas decides.
static int64_t
s_replicas_in_sync (const redis_request_t *request)
{
    const view_t *view = request_view (request);
    if (!view || s_uses_ap_map (request))
        return 0; // AP maps acknowledge a write before it is replicated
    unsigned fewest = VIEW_REPS_MAX;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].reps_count < fewest)
            fewest = view->parts[partition].reps_count;
    return fewest ? fewest - 1 : 0;
}

//  Returns false after sending an error.
static bool
s_check_timeout (redis_request_t *request, bytes_t word)
{
    int64_t timeout;
    if (!word_int (word, &timeout))
        return request_fail (request, "ERR timeout is not an integer or out of range");
    return timeout >= 0 || request_fail (request, "ERR timeout is negative");
}

void
cmd_wait (redis_request_t *request)
{
    int64_t number;
    if (!word_int (request_arg (request, 1), &number))
        request_fail_integer (request);
    else if (s_check_timeout (request, request_arg (request, 2)))
        request_int (request, s_replicas_in_sync (request));
}

//  In a cluster, the view says how each member syncs.
static bool
s_syncs_every_write (const gateway_t *gateway)
{
    const view_t *view = gateway_view (gateway);
    char room[CONFIG_ROOM];
    if (gateway_is_standalone (gateway))
        return strcmp (gateway_setting (gateway, "appendfsync", room), "always") == 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        if (!view->members[at].witness && !view->members[at].syncs)
            return false;
    return true;
}

void
cmd_waitaof (redis_request_t *request)
{
    const gateway_t *gateway = request_gateway (request);
    char room[CONFIG_ROOM];
    int64_t local, replicas;
    bool persists = strcmp (gateway_setting (gateway, "appendonly", room), "yes") == 0;
    bool is_synced = persists && s_syncs_every_write (gateway);
    if (!word_int (request_arg (request, 1), &local))
        request_fail_integer (request);
    else if (local < 0 || local > 1)
        request_fail (request, "ERR value is out of range, value must between 0 and 1");
    else if (!word_int (request_arg (request, 2), &replicas) || replicas < 0)
        request_fail (request, "ERR value is out of range, must be positive");
    else if (!s_check_timeout (request, request_arg (request, 3)))
        return;
    else if (local && !persists)
        request_fail (request, "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
    else if ((local || replicas) && persists && !is_synced)
        request_fail (request, "ERR WAITAOF requires storage.sync=always on every member");
    else {
        resp_write_array (request_writer (request), 2);
        resp_write_int (request_writer (request), is_synced);
        resp_write_int (request_writer (request), is_synced ? s_replicas_in_sync (request) : 0);
        request_done (request);
    }
}
