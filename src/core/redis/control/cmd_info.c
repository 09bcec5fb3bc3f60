//  cmd_info: INFO. Asks the grid for this node's statistics and for the size of each database.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_version.h>

#include "redis/topology/cluster_redirect.h"
#include "redis/commands/commands.h"
#include "cmd_config.h"
#include "cmd_replication.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/topology/sentinel.h"
#include "redis/gateway/gateway.h"
#include "redis/connection/request_impl.h"
#include "redis/tracking/tracking.h"
#include "redis/protocol/script_text.h"
#include "monitoring/http/tree.h"
#include "info.h"
#include "base/text/args.h"
#include "base/text/endpoint.h"
#include "redis/transactions/read_set.h"
#include "redis/notifications/subscriptions_impl.h"

#define S_STATS 1001 // Marks; smaller ones are databases
#define S_PROCESS 1000
#define S_DISK 1002
#define S_PROBE_MS 1000
#define S_COMPARED_MAX 1024 // Subscribed names of one gateway that are compared with those of the others
#define S_RATE_MS 1000000   // The gateways' rates are scaled to this period, so that they can be added

typedef struct {
    uint32_t sections;
    bool counting_expires; // The second round of requests has begun
    info_facts_t facts;
} s_info_t;

static bool
s_wants (const s_info_t *info, unsigned first, unsigned second, unsigned third)
{
    return info->sections & (1u << first | 1u << second | 1u << third);
}

static uint64_t
s_memory_limit (const gateway_t *gateway)
{
    const gateway_port_t *port = gateway_port (gateway);
    int64_t limit;
    const char *text = port->setting ? port->setting (port->arg, "memory.limit") : "";
    return word_int (bytes_str (text), &limit) && limit > 0 ? (uint64_t) limit : 0;
}

//  Those that wait for the end of CLIENT PAUSE, for an element or for a lock.
static uint64_t
s_blocked (const gateway_t *gateway)
{
    uint64_t blocked = 0;
    const redis_connection_t *connection;
    GATEWAY_EACH_CONNECTION (connection, gateway)
        blocked += connection->state == CONNECTION_PAUSED || connection->blocked
                   || (connection->first && connection->first->command
                       && connection->first->command->flags & COMMAND_WAITS_FOR_LOCK);
    return blocked;
}

//  Adds up the gateways of the node.
typedef struct {
    info_gateway_t *about;
    uint64_t now;
    read_set_t seen; // Subscribed names by their kind, and scripts, which several gateways may have in common
} s_totals_t;

static bool
s_is_new (s_totals_t *totals, uint32_t kind, bytes_t name)
{
    uint32_t before = totals->seen.count;
    return !read_set_add (&totals->seen, kind, name) || totals->seen.count > before;
}

static void
s_add_names (s_totals_t *totals, gateway_t *gateway)
{
    const hash_table_t *names = &gateway_subscriptions (gateway)->names;
    size_t place = 0;
    for (uint32_t kind = 0; kind < SUBSCRIPTION_KINDS; kind++)
        totals->about->names[kind] +=
            subscriptions_stats (gateway_subscriptions (gateway))->kinds[kind].names;
    for (const hash_link_t *link = NULL;
         names->count <= S_COMPARED_MAX && (link = hash_table_each (names, &place, link));) {
        const subscribed_name_t *entry = (const subscribed_name_t *) link;
        if (entry->count && !s_is_new (totals, entry->kind, subscriptions_name (entry)))
            totals->about->names[entry->kind]--;
    }
    const script_texts_t *texts = gateway_texts (gateway);
    for (size_t at = 0; texts->bytes && at < SCRIPT_GROUPS * SCRIPT_PLACES; at++) {
        const script_text_t *text = &texts->texts[at / SCRIPT_PLACES][at % SCRIPT_PLACES];
        if (text->data && s_is_new (totals, SUBSCRIPTION_KINDS, bytes_str (text->id)))
            totals->about->scripts++;
    }
}

static void
s_add_gateway (void *arg, gateway_t *gateway)
{
    s_totals_t *totals = arg;
    info_gateway_t *about = totals->about;
    gateway_add_stats (gateway, &about->stats);
    about->blocked += s_blocked (gateway);
    about->script_bytes += gateway_texts (gateway)->bytes;
    s_add_names (totals, gateway);
    tracking_stats_t tracking = tracking_stats (gateway);
    about->tracking_clients += tracking.clients;
    about->tracking_keys += tracking.keys;
    about->tracking_items += tracking.items;
    about->tracking_prefixes += tracking.prefixes;
    const info_errors_t *errors = gateway_error_codes (gateway);
    for (size_t at = 0; at < INFO_ERROR_CODES_MAX && errors->codes[at].count; at++)
        info_count_errors (&about->error_codes, errors->codes[at].name, errors->codes[at].count);
    gateway_sample (gateway, totals->now); // An idle gateway has taken no recent sample
    const info_sample_t *before = gateway_older_sample (gateway);
    const gateway_stats_t *stats = gateway_counters (gateway);
    double scale = totals->now > before->at ? (double) S_RATE_MS / (double) (totals->now - before->at) : 0;
    about->recent.commands += (uint64_t) (scale * (double) (stats->commands - before->commands));
    about->recent.bytes_in += (uint64_t) (scale * (double) (stats->bytes_in - before->bytes_in));
    about->recent.bytes_out += (uint64_t) (scale * (double) (stats->bytes_out - before->bytes_out));
}

static void
s_fill (const redis_request_t *request, info_gateway_t *about)
{
    gateway_t *gateway = request_gateway (request);
    const gateway_config_t *config = gateway_config (gateway);
    char room[CONFIG_ROOM];
    *about = (info_gateway_t) { .version = ZGRID_VERSION, .run_id = config->run_id, .port = config->port };
    about->redis_version = gateway_version (gateway);
    about->mode = cluster_mode_name (request_connection (request));
    about->slots = config->redirect != REDIRECT_NEVER; // redis-py expects it even with a single node
    about->waiting = gateway_waiting (gateway);
    about->wall = (int64_t) request_moment (request).wall;
    about->started = config->started;
    about->uptime = request_moment (request).now
                    - sooner (config->started_boot, request_moment (request).now);
    about->memory_limit = s_memory_limit (gateway);
    about->connections_max = config->connections_max;
    about->persists = strcmp (gateway_setting (gateway, "appendonly", room), "yes") == 0;
    about->policy = gateway_setting (gateway, "maxmemory-policy", room); // A constant, not in `room`
    about->recent.at = S_RATE_MS;
    s_totals_t totals = { about, gateway_now (gateway), { .index.secret = gateway_secret (gateway) } };
    gateway_visit (gateway, s_add_gateway, &totals);
    read_set_clear (&totals.seen);
}

//  In sentinel mode, the run ID and the port must be those that SENTINEL reports.
static void
s_identify (const redis_request_t *request, info_gateway_t *about, char run_id[SLOTS_ID_SIZE + 1])
{
    const gateway_t *gateway = request_gateway (request);
    const gateway_config_t *config = gateway_config (gateway);
    const redis_connection_t *connection = request_connection (request);
    if (!config->sentinel_mode)
        return;
    about->run_id = run_id;
    if (connection->is_sentinel) {
        slots_id (config->node, run_id);
        about->port = endpoint_port (connection->local);
    } else
        sentinel_run_id (gateway, config->node, run_id);
}

static void
s_answer (redis_request_t *request, const s_info_t *info)
{
    buf_t *out = request_scratch (request);
    info_gateway_t about;
    s_fill (request, &about);
    command_stats_t sum = { 0 };
    if (s_wants (info, INFO_commandstats, INFO_latencystats, INFO_latencystats))
        out->failed = !command_stats_sum (request_gateway (request), &sum) || out->failed;
    about.commands = sum.commands;
    buf_t role = BUF_INIT, sentinel = BUF_INIT;
    replication_describe_role (request, &role);
    if (info->sections & 1u << INFO_sentinel)
        replication_describe_sentinel (request, &sentinel);
    about.role_lines = buf_bytes (&role);
    about.sentinel_lines = buf_bytes (&sentinel);
    char run_id[SLOTS_ID_SIZE + 1];
    s_identify (request, &about, run_id);
    info_write (&info->facts, &about, info->sections, out);
    out->failed = out->failed || role.failed || sentinel.failed;
    buf_clear (&role);
    buf_clear (&sentinel);
    command_stats_clear (&sum);
    request_text (request);
}

static bool
s_has_disk_fault (bytes_t table)
{
    uint32_t count;
    mp_reader_t rows = tree_array (table, "rows", &count);
    bytes_t row, state = count && mp_raw (&rows, &row) ? tree_text (row, "state") : bytes_str ("ok");
    return !bytes_equal (state, bytes_str ("ok")) && !bytes_equal (state, bytes_str ("memory"));
}

static bool
s_request_sizes (redis_request_t *request, uint64_t databases, option_set_t flags);

//  Counts the keys with a TTL in the databases that have keys. Returns false if an error was sent.
static bool
s_request_expires (redis_request_t *request, s_info_t *info)
{
    gateway_t *gateway = request_gateway (request);
    uint64_t nonempty = 0;
    info->counting_expires = true;
    for (uint32_t at = 0; at < INFO_DATABASES_MAX; at++)
        nonempty |= (uint64_t) (info->facts.databases[at] > 0) << at;
    gateway_group (gateway)->nonempty |= nonempty;
    return s_request_sizes (request, nonempty, OPT_withttl);
}

//  Missing values are reported as 0 or omitted: INFO must also work on an unhealthy node.
static void
s_reply (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_info_t *info = request_state (request, sizeof *info);
    if (!info)
        return;
    bool tree = reply->status == ZGRID_OK && reply->value.kind == VALUE_TREE;
    if (mark == S_DISK && tree)
        info->facts.disk_fault = s_has_disk_fault (reply->value.bytes);
    else if (mark >= S_PROCESS && tree)
        info_read (&info->facts, reply->value.bytes);
    else if (mark < INFO_DATABASES_MAX && reply->status == ZGRID_OK && reply->value.kind == VALUE_INT) {
        (info->counting_expires ? info->facts.expires
                                : info->facts.databases)[mark] += (uint64_t) reply->value.integer;
        info->facts.databases_known |= UINT64_C (1) << mark;
    }
    if (request_pending (request) == 0 && !info->counting_expires && !s_request_expires (request, info))
        return;
    if (request_pending (request) == 0)
        s_answer (request, info);
}

//  AP maps cannot count their keys with a TTL.
static bool
s_request_sizes (redis_request_t *request, uint64_t databases, option_set_t flags)
{
    const gateway_t *gateway = request_gateway (request);
    buf_t name = BUF_INIT;
    bool good = true;
    for (uint32_t at = 0; good && at < INFO_DATABASES_MAX && at < gateway_config (gateway)->databases; at++) {
        if (!(databases >> at & 1) || !acl_may_read (gateway, request_connection (request)->user, at))
            continue;
        good = gateway_map (gateway, at, &name);
        if (!good)
            request_fail (request, "ERR out of memory");
        else if (!flags || !gateway_view (gateway)
                 || view_map (gateway_view (gateway), buf_bytes (&name))->mode != MAP_AP)
            good = scan_send_size (request, buf_bytes (&name), flags, s_reply, at);
    }
    buf_clear (&name);
    return good;
}

//  Counting a database asks every partition, and some clients send a plain INFO whenever they connect. So
//  that looks for keys in unused databases only once per second.
static uint64_t
s_databases (gateway_t *gateway, bool thorough)
{
    if (!thorough && !gateway_is_probe_due (gateway))
        return gateway_group (gateway)->used | gateway_group (gateway)->nonempty;
    gateway_schedule_probe (gateway, S_PROBE_MS);
    return UINT64_MAX;
}

static bool
s_send (redis_request_t *request, const s_info_t *info)
{
    grid_request_t record = { .op = OP_STATS, .map = request_map (request), .value = value_nil () };
    if (s_wants (info, INFO_memory, INFO_stats, INFO_memory) && !request_connection (request)->is_sentinel
        && !request_send_as_server (request, &record, s_reply, S_STATS))
        return false;
    record.value = value_bytes (bytes_str ("process"));
    if (s_wants (info, INFO_server, INFO_memory, INFO_cpu)
        && !request_send_as_server (request, &record, s_reply, S_PROCESS))
        return false;
    record.value = value_bytes (bytes_str ("storage"));
    if (info->sections & 1u << INFO_persistence
        && !request_send_as_server (request, &record, s_reply, S_DISK))
        return false;
    //  Counting keys needs the other members.
    return !(info->sections & 1u << INFO_keyspace) || gateway_is_isolated (request_gateway (request))
           || s_request_sizes (request, s_databases (request_gateway (request), request_count (request) > 1),
                               0);
}

//  Libraries read the version, the memory policy and the role when they connect, so those need no permission.
static uint32_t
s_visible_sections (const redis_connection_t *connection)
{
    const uint32_t statistics = 1u << INFO_stats | 1u << INFO_cpu | 1u << INFO_commandstats
                                | 1u << INFO_errorstats | 1u << INFO_latencystats;
    const uint32_t of_sentinel = 1u << INFO_server | 1u << INFO_clients | 1u << INFO_stats | 1u << INFO_cpu
                                 | 1u << INFO_sentinel;
    bool may_monitor = connection->authenticated
                       && (!gateway_users (connection->gateway)
                           || users_may_some (connection->user, RIGHT_MONITOR));
    return (connection->is_sentinel ? of_sentinel : ~(1u << INFO_sentinel))
           & (may_monitor ? UINT32_MAX : ~statistics);
}

void
cmd_info (redis_request_t *request)
{
    s_info_t *info = request_state (request, sizeof *info);
    if (!info)
        return;
    if (request_count (request) == 1)
        info->sections = info_section (bytes_str ("default"));
    for (uint32_t at = 1; at < request_count (request); at++)
        info->sections |= info_section (request_arg (request, at));
    info->sections &= s_visible_sections (request_connection (request));
    if (!request_in_multi (request) && !gateway_waiting (request_gateway (request))
        && !s_send (request, info))
        return;
    if (request_pending (request) == 0)
        s_answer (request, info);
}
