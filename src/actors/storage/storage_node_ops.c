//  storage_node_ops: answers the requests that concern the node instead of a key, such as HELLO and STATS.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_actor_impl.h"
#include "cluster/health/alarm.h"
#include "router/member_request.h"
#include "storage/holder_report.h"
#include "storage/limits/footprint.h"

#include "actors/redis/lua_machine.h"
#include "actors/runtime/process_info.h"
#include "host/resolver.h"
#include "monitoring/statistics/stats.h"
#include "monitoring/statistics/visibility.h"

static void
s_hello (storage_actor_t *self, const request_t *request, buf_t *out)
{
    uint8_t random[SESSION_RANDOM], session[SESSION_SIZE];
    bool given = node_info_random (random) && storage_session (self->storage, random, session);
    const client_msg_t *from = self->arrival;
    bool is_proxied = from && proxy_route_has_hops (from->route);
    node_info_hello (&self->info, request, given ? session : NULL, from ? from->user : NULL, NULL, 0,
                     is_proxied, out);
    if (from && !is_proxied && (node_info_wants (request) & OPT_views))
        push_add (self->push, from->route, from->envelope, from->envelope_count, self->info.view_version);
}

static bool
s_add_usage (storage_actor_t *self, stats_table_t *table)
{
    const stats_t *stats = storage_stats (self->storage);
    const memory_limits_t *limits = &self->applied_limits;
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
        [CELL_usage_member] = { .bytes = bytes_str (self->info.name) },
        [CELL_usage_memory_bytes] = { .number = stats->used_bytes + stats->index_bytes + stats->lock_bytes
                                                + stats->fence_bytes + stats->session_bytes },
        [CELL_usage_memory_limit] = { .number = limits->bytes },
        [CELL_usage_process_bytes] = { .number = self->index == 0 ? process_info_resident () : 0 },
        [CELL_usage_process_limit] = { .number = limits->process },
        [CELL_usage_entries] = { .number = stats->entries },
        [CELL_usage_entries_limit] = { .number = limits->entries },
        [CELL_usage_evicts] = { .number = stats->evicting },
        [CELL_usage_cgroup_limit] = { .number = limits->container }
    };
    if (self->journal) {
        const journal_status_t *disk = self->journal_status;
        cells[CELL_usage_disk_bytes].number = disk->disk_bytes;
        cells[CELL_usage_disk_free_bytes].number = disk->free_bytes;
        cells[CELL_usage_files_bytes].number = disk->log_bytes + disk->snapshot_bytes;
    }
    return stats_table_add (table, cells);
}

//  Returns the user who will see the reply, or NULL if this node does not know it.
static const user_t *
s_find_viewer (storage_actor_t *self, const request_t *request)
{
    if (self->arrival)
        return self->arrival->user ? self->arrival->user : &user_member;
    bytes_t name = member_request_user (request);
    if (name.size == 0)
        return &user_member;
    (void) client_socket_users_version (self->clients); // Applies a reload that the router has seen already
    return client_socket_find_user (self->clients, name);
}

static void
s_report (storage_actor_t *self, const request_t *request, const stats_request_t *report, buf_t *out)
{
    buf_t tree = BUF_INIT;
    stats_table_t *table = stats_table_new (report->which, report->most);
    if (table)
        visibility_restrict (table, report->viewer);
    bool filled = table && storage_report (self->storage, table, report, self->moment)
                  && (report->which != TABLE_clients
                      || client_socket_report (self->clients, table, self->now))
                  && (report->which != TABLE_usage || s_add_usage (self, table))
                  && (report->which != TABLE_storage
                      || journal_link_report (self->journal, self->journal_status, self->storage, self->now,
                                              table));
    if (filled)
        node_info_table (&self->info, table, self->now, &tree);
    if (filled && !tree.failed)
        wire_reply (out, request->id, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) },
                    0, NULL);
    else
        wire_reply_error (out, request->id, ZGRID_NOMEM, "out of memory");
    buf_clear (&tree);
    stats_table_destroy (&table);
}

//  Adds the counters that are kept outside the storage.
static void
s_update_counters (storage_actor_t *self)
{
    const peer_links_stats_t *links = cluster_link_links (self->cluster_link);
    self->counters->peer_sent = links->sent;
    self->counters->peer_dropped = links->dropped;
    self->counters->push_clients = push_count (self->push);
    self->counters->compiled_scripts = lua_compiled_scripts ();
    self->counters->host_names = resolver_count ();
    actor_t *actor = self->directory->storages[self->index];
    self->counters->borrow_wait = actor ? actor_borrow_wait_ns (actor) : 0;
    if (self->moves) {
#define COUNT(name) self->counters->move_##name = self->moves->name;
        REBALANCER_COUNTS (COUNT)
#undef COUNT
    }
    if (self->pubsub) {
#define COUNT(name) self->counters->pubsub_##name = self->pubsub->name;
        PUBSUB_COUNTS (COUNT)
#undef COUNT
    }
    if (self->gateway) {
#define STAT(name, kind, unit, purpose)                                                                      \
    self->counters->gateway_##name = 0;                                                                      \
    for (size_t at = 0; at < NODE_ROUTERS_MAX; at++)                                                         \
        self->counters->gateway_##name += self->gateway[at].name;
#include "redis/node/gateway_stat.def"
#undef STAT
    }
    if (self->http) {
#define STAT(name, kind, unit, purpose) self->counters->http_##name = self->http->name;
#include "monitoring/http/http_stat.def"
#undef STAT
    }
    if (self->journal_status && self->index == 0) {
#define COUNT(name) self->counters->journal_##name = self->journal_status->name;
        JOURNAL_COUNTS (COUNT)
#undef COUNT
    }
}

void
storage_actor_node_operation (void *arg, const request_t *request, buf_t *out)
{
    storage_actor_t *self = arg;
    switch (request->op) {
        case OP_HELLO:
            s_hello (self, request, out);
            return;
        case OP_CLUSTER:
        case OP_ADMIN:
        case OP_PUBLISH:
        case OP_RELEASE:
        case OP_CHANNELS:
        case OP_NUMSUB:
        case OP_NUMPAT:
        case OP_TRANSACT:
            self->counters->badop++;
            wire_reply_error (out, request->id, ZGRID_BADOP,
                              "a storage actor cannot serve this request; send it to node.client");
            return;
        case OP_STATS:
            break;
        default:
            node_info_reply (&self->info, request, out);
            return;
    }
    stats_request_t report;
    const char *why;
    bool is_valid = stats_request_decode (request, &report, &why);
    if (!is_valid || report.kind == STATS_REQUEST_PROCESS) {
        self->counters->malformed++;
        wire_reply_error (out, request->id, ZGRID_MALFORMED,
                          is_valid ? "a storage actor cannot serve this request; send it to node.client"
                                   : why);
        return;
    }
    if (report.kind == STATS_REQUEST_TABLE) {
        if (visibility_restricts (report.which))
            report.viewer = s_find_viewer (self, request);
        s_report (self, request, &report, out);
        return;
    }
    s_update_counters (self);
    holder_report_counts (self->storage, self->now);
    footprint_measure (self->storage, self->now); // For evictable_bytes
    buf_t tree = BUF_INIT;
    node_info_stats (&self->info, storage_stats (self->storage), NULL, 0, self->now, &tree);
    wire_reply (out, request->id, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, 0,
                NULL);
    buf_clear (&tree);
}

void
storage_actor_check_limits (storage_actor_t *self)
{
    alarms_t *alarms = storage_alarms (self->storage);
    uint32_t most = push_count (self->push);
    for (size_t at = 0; self->index == 0 && at < NODE_ROUTERS_MAX; at++) {
        uint32_t count = self->directory->routers[at].push_clients;
        most = count > most ? count : most;
    }
    alarms_check_limit (alarms, most, PUSH_MAX, "connections that receive pushes; open fewer clients",
                        self->now);
    alarms_check_limit (alarms, self->counters->tracked_clients, INVALIDATION_CLIENTS_MAX,
                        "near cache connections; enable the cache in fewer clients", self->now);
}
