//  cmd_sentinel: SENTINEL, which describes the cluster to clients that are configured for Redis Sentinel.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "base/args.h"
#include "redis/commands/commands.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/sentinel.h"
#include "redis/connection/slots.h"

#define S_COUNT(list) (sizeof (list) / sizeof *(list))
#define S_NO_MASTER "NOQUORUM This member cannot name a master at the moment; ask another member"

typedef enum { S_REPLICAS, S_SENTINELS } s_list_t;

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

//  Begins the description of a server. The caller adds `more` fields.
static void
s_write_server (resp_writer_t writer, bytes_t name, node_id_t node, const cluster_place_t *place,
                unsigned more)
{
    char id[SLOTS_ID_SIZE + 1];
    slots_id (node, id);
    resp_write_map (writer, 4 + more);
    resp_write_text (writer, "name");
    resp_write_bulk (writer, name);
    s_write_text (writer, "ip", place->host);
    s_write_number (writer, "port", place->port);
    s_write_text (writer, "runid", id);
}

//  As in Sentinel, one that is down stays listed, because clients may require a minimum number of them.
static bool
s_is_listed (const redis_request_t *request, const sentinel_master_t *master, s_list_t list,
             const member_t *member)
{
    const gateway_t *gateway = request_gateway (request);
    if (list == S_SENTINELS)
        return member->id != request_config (request)->node && cluster_plain_place (gateway, member).port;
    return member->id != master->node && !member->witness && sentinel_is_ready (gateway, member);
}

static uint32_t
s_count (const redis_request_t *request, const sentinel_master_t *master, s_list_t list)
{
    const view_t *view = request_view (request);
    uint32_t count = 0;
    for (uint32_t at = 0; view && at < view->members_count; at++)
        count += s_is_listed (request, master, list, &view->members[at]);
    return count;
}

static void
s_write_master (redis_request_t *request, const sentinel_master_t *master, bytes_t name)
{
    resp_writer_t writer = request_writer (request);
    const view_t *view = request_view (request);
    s_write_server (writer, name, master->node, &master->place, 6);
    s_write_text (writer, "flags", "master");
    s_write_text (writer, "role-reported", "master");
    s_write_number (writer, "config-epoch", master->epoch);
    s_write_number (writer, "num-slaves", s_count (request, master, S_REPLICAS));
    s_write_number (writer, "num-other-sentinels", s_count (request, master, S_SENTINELS));
    s_write_number (writer, "quorum", view ? view->voters_count / 2U + 1 : 1);
}

static void
s_write_member (redis_request_t *request, const sentinel_master_t *master, s_list_t list,
                const member_t *member)
{
    resp_writer_t writer = request_writer (request);
    cluster_place_t place = cluster_plain_place (request_gateway (request), member);
    char name[CLUSTER_ADDRESS_MAX];
    snprintf (name, sizeof name, "%s:%u", place.host, place.port);
    s_write_server (writer, bytes_str (name), member->id, &place, list == S_SENTINELS ? 1 : 5);
    if (list == S_SENTINELS) {
        s_write_text (writer, "flags",
                      member->status == MEMBER_SUSPECT ? "s_down,sentinel,disconnected" : "sentinel");
        return;
    }
    s_write_text (writer, "flags", "slave");
    s_write_text (writer, "role-reported", "slave");
    s_write_text (writer, "master-link-status", "ok");
    s_write_text (writer, "master-host", master->place.host);
    s_write_number (writer, "master-port", master->place.port);
}

//  Returns false, after sending an error, if there is no master.
static bool
s_need_master (redis_request_t *request, sentinel_master_t *master)
{
    return sentinel_find_master (request, master) || request_fail (request, S_NO_MASTER);
}

static void
s_list (redis_request_t *request, s_list_t list)
{
    const view_t *view = request_view (request);
    sentinel_master_t master;
    if (!s_need_master (request, &master))
        return;
    resp_write_array (request_writer (request), s_count (request, &master, list));
    for (uint32_t at = 0; view && at < view->members_count; at++)
        if (s_is_listed (request, &master, list, &view->members[at]))
            s_write_member (request, &master, list, &view->members[at]);
    request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  Subcommands

static void
s_address (redis_request_t *request)
{
    resp_writer_t writer = request_writer (request);
    sentinel_master_t master;
    if (sentinel_find_master (request, &master)) {
        resp_write_array (writer, 2);
        resp_write_text (writer, master.place.host);
        s_write_digits (writer, master.place.port);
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
    const char *names = sentinel_find_master (request, &master)
                            ? sentinel_listed_names (request_gateway (request))
                            : "";
    uint32_t count = 0;
    bytes_t name;
    for (const char *rest = names; sentinel_names_next (&rest, &name);)
        count++;
    resp_write_array (request_writer (request), count);
    while (sentinel_names_next (&names, &name))
        s_write_master (request, &master, name);
    request_done (request);
}

static void
s_replicas (redis_request_t *request)
{
    s_list (request, S_REPLICAS);
}

static void
s_sentinels (redis_request_t *request)
{
    s_list (request, S_SENTINELS);
}

static void
s_check_quorum (redis_request_t *request)
{
    sentinel_master_t master;
    if (s_need_master (request, &master))
        request_ok (request);
}

static void
s_my_id (redis_request_t *request)
{
    char id[SLOTS_ID_SIZE + 1];
    slots_id (request_config (request)->node, id);
    resp_write_text (request_writer (request), id);
    request_done (request);
}

static void
s_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "CKQUORUM <name>",
        "    Check that this member has a quorum and can name a master.",
        "GET-MASTER-ADDR-BY-NAME <name>",
        "    Return the host and port of the member that clients should use.",
        "MASTER <name>",
        "    Describe that member.",
        "MASTERS",
        "    Describe it once for each name in gateway.sentinel_names.",
        "MYID",
        "    Return this member's ID.",
        "REPLICAS <name>",
        "    List the ready members other than the master.",
        "SENTINELS <name>",
        "    List the members other than this one."
    };
    request_help (request, "SENTINEL", lines, S_COUNT (lines));
}

static void
s_refuse (redis_request_t *request, bytes_t word)
{
    static const char *const administrative[] = {
        "CONFIG",  "DEBUG",           "FAILOVER", "FLUSHCONFIG", "INFO-CACHE", "IS-MASTER-DOWN-BY-ADDR",
        "MONITOR", "PENDING-SCRIPTS", "REMOVE",   "RESET",       "SET",        "SIMULATE-FAILURE"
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
                  { "MASTER", true, s_master },
                  { "MASTERS", false, s_masters },
                  { "REPLICAS", true, s_replicas },
                  { "SLAVES", true, s_replicas },
                  { "SENTINELS", true, s_sentinels },
                  { "CKQUORUM", true, s_check_quorum },
                  { "MYID", false, s_my_id },
                  { "HELP", false, s_help } };
    size_t at = 0;
    while (at < S_COUNT (table) && !word_is (request_arg (request, 1), table[at].word))
        at++;
    if (at == S_COUNT (table))
        s_refuse (request, request_arg (request, 1));
    else if (request_count (request) != 2U + table[at].has_name)
        request_fail_arity (request);
    else {
        request_connection (request)->uses_sentinel = true;
        sentinel_note_name (request_gateway (request),
                            table[at].has_name ? request_arg (request, 2) : bytes_str (""));
        table[at].run (request);
    }
}
