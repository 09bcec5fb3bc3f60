//  router_stats: STATS combines the statistics of this node's storage actors (fan_in.h) and routers.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include <sys/param.h>

#include "actors/runtime/process_info.h"
#include "redis/connection/command_stats.h"
#include "monitoring/statistics/stats.h"
#include "monitoring/statistics/visibility.h"
#include "router/member_request.h"

#define S_TIMEOUT_MS 5000
#define S_CHECK_MS 100     // Interval of the checks for that timeout
#define S_FIRST_ROUTER 256 // In the column `actor` of the table `slow`

typedef struct {
    stats_t counters;
    stats_table_t *table; // NULL: the counters are wanted
    slow_log_viewer_t viewer;
    uint64_t now;
    bool failed;
} s_totals_t;

static bool
s_add_operations (const router_t *router, stats_table_t *table)
{
    for (unsigned op = 1; op < OP_LIMIT; op++) {
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = { 0 };
        if (router->here_ops[op] == 0)
            continue;
        cells[CELL_operations_op].bytes = bytes_str (op_info (op)->name);
        cells[CELL_operations_records].number = router->here_ops[op];
        if (!stats_table_add (table, cells))
            return false;
    }
    return true;
}

static void
s_add_counters (const router_t *router, stats_t *total)
{
    const forward_stats_t *forward = forward_stats (router->forward);
    stats_add (total, &router->counters);
    total->busy += forward->busy;
    total->moved += forward->moved;
    total->forward_records += forward_count (router->forward);
    total->forward_bytes += forward->bytes;
    total->forward_resent += forward->resent;
    total->forward_timeouts += forward->timeouts;
    total->forward_maybes += forward->maybes;
    total->forward_late += forward->late;
    total->forward_broken += forward->broken;
    total->watchers += forward->watchers;
    total->watch_changes += forward->changes;
    total->watch_expired += forward->expired_cursors;
}

static void
s_add_router (void *arg, router_t *router)
{
    s_totals_t *totals = arg;
    if (!totals->table)
        s_add_counters (router, &totals->counters);
    else if (stats_table_which (totals->table) == TABLE_clients)
        totals->failed |= !client_socket_report (router->clients, totals->table,
                                                 MAX (totals->now, router->now));
    else
        totals->failed |= !s_add_operations (router, totals->table);
}

//  A watch_monitor_client_fn.
static void
s_describe_watcher (void *arg, bytes_t route, cell_t *cells)
{
    router_t *router = arg;
    const client_stat_t *client = client_socket_find (router->clients, route);
    cells[CELL_watchers_member].bytes = bytes_str (router->info.name);
    cells[CELL_watchers_address].bytes = bytes_str (client ? client->address : "");
    cells[CELL_watchers_user].bytes = bytes_str (client ? client->user : "");
}

static void
s_add_watchers (void *arg, router_t *router)
{
    s_totals_t *totals = arg;
    totals->failed |= !watch_monitor_report (router->forward, s_describe_watcher, router, totals->table,
                                             MAX (totals->now, router->now));
}

static void
s_add_requests (void *arg, router_t *router)
{
    s_totals_t *totals = arg;
    uint32_t actor = S_FIRST_ROUTER + router->index;
    if (stats_table_which (totals->table) == TABLE_slow)
        totals->failed |= !slow_log_report (router->slow, actor, totals->viewer, totals->table);
    if (router->gateway)
        totals->failed |= !command_stats_report (gateway_host_gateway (router->gateway), actor,
                                                 totals->viewer, totals->table);
}

//  Adds what routers and gateways know about clients and their requests. That happens when the request
//  arrives, because its user decides which arguments are shown. Rows are missing if memory runs out.
static void
s_add_own_rows (router_t *self, slow_log_viewer_t viewer, stats_table_t *table)
{
    stats_table_id_t which = table ? stats_table_which (table) : STATS_TABLE_NONE;
    if (which != TABLE_slow && which != TABLE_commands && which != TABLE_clients)
        return;
    s_totals_t totals = { .table = table, .viewer = viewer };
    router_visit (self, s_add_requests, &totals, false);
    if (totals.failed)
        stats_table_more (table);
}

//  A fan_in_stats_fn.
static void
s_encode (void *arg, const stats_t *sum, const stats_t *parts, stats_table_t *table, buf_t *out)
{
    router_t *self = arg;
    s_totals_t totals = { .counters = *sum, .table = table, .now = self->now };
    bool clients = table && stats_table_which (table) == TABLE_clients;
    if (!table || clients || stats_table_which (table) == TABLE_operations)
        router_visit (self, s_add_router, &totals, false);
    else if (stats_table_which (table) == TABLE_watchers)
        router_visit (self, s_add_watchers, &totals, false);
    if (totals.failed || (clients && !conn_table_report (self->connections, table, self->now)))
        out->failed = true;
    else if (table)
        node_info_table (&self->info, table, self->now, out);
    else
        node_info_stats (&self->info, &totals.counters, parts, self->actors, self->now, out);
}

uint64_t
router_finish_stats (router_t *self)
{
    for (ticket_t *ticket; (ticket = fan_in_next (self->fan_in, self->now));) {
        buf_t reply = BUF_INIT;
        self->counters.gathered++;
        uint64_t number = fan_in_finish (self->fan_in, ticket, s_encode, self, &reply);
        forward_give (self->forward, number, buf_bytes (&reply), self->now);
        buf_clear (&reply);
    }
    return fan_in_count (self->fan_in) ? S_CHECK_MS : UINT64_MAX;
}

static void
s_describe_process (router_t *self, group_t *group, uint64_t id)
{
    buf_t tree = BUF_INIT;
    process_info_add (&self->info, client_socket_certificate (self->clients), self->now, &tree);
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
    if (tree.failed)
        wire_reply_error (forward_replies (group), id, ZGRID_NOMEM, "out of memory");
    else
        wire_reply (forward_replies (group), id, ZGRID_OK, value, 0, NULL);
    forward_answered (group, 1);
    buf_clear (&tree);
}

//  Storage actors leave out the rows that the client may not see, so the request has to name its user.
static void
s_encode_for_viewer (router_t *self, const client_msg_t *arrival, const request_t *request, buf_t *body)
{
    bool is_named;
    const user_t *user = router_acting_user (self, arrival, request, &is_named);
    const char *name = user && user != &user_member ? user->name : "";
    member_request_encode (request, request->id, bytes_str (name), true, body);
}

static void
s_ask_storages (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request,
                const stats_request_t *report)
{
    router_send_forwarded (self); // The figures should include the client's earlier requests
    uint64_t number = forward_outside (self->forward, group, request, ROUTER_BEACON_MS, false, self->now);
    if (number == 0)
        return;
    buf_t body = BUF_INIT;
    wire_begin (&body);
    if (visibility_restricts (report->which))
        s_encode_for_viewer (self, arrival, request, &body);
    else
        buf_add (&body, request->raw.data, request->raw.size);
    ticket_t *ticket = body.failed ? NULL
                                   : fan_in_open (self->fan_in, number, report->which, report->most,
                                                  self->now + S_TIMEOUT_MS);
    if (ticket) {
        bool is_named;
        const user_t *user = router_acting_user (self, arrival, request, &is_named);
        bool is_proxy = (report->is_relayed && !is_named)
                        || proxy_route_connection (arrival->route).size != CONN_ID_SIZE;
        if (user && fan_in_table (ticket))
            visibility_restrict (fan_in_table (ticket), user);
        s_add_own_rows (self, (slow_log_viewer_t) { user, is_proxy }, fan_in_table (ticket));
        for (uint32_t actor = 0; actor < self->actors; actor++) // One whose queue is full is reported missing
            router_send_to_storage (self, actor, REQUESTER_STATS, number, buf_bytes (&body));
    } else
        router_give_busy (self, number, "too many pending requests that involve all storage actors");
    buf_clear (&body);
    self->maintenance_due = true;
}

void
router_request_stats (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request)
{
    stats_request_t report;
    const char *why;
    if (!stats_request_decode (request, &report, &why)) {
        self->counters.malformed++;
        router_refuse_in_group (self, group, request->id, ZGRID_MALFORMED, why);
    } else if (report.kind == STATS_REQUEST_PROCESS)
        s_describe_process (self, group, request->id);
    else if (!self->serving) // The storage actors answer nothing before their first view
        router_too_early (self, group, request->id);
    else
        s_ask_storages (self, group, arrival, request, &report);
}
