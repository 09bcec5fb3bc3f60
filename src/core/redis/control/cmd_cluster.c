//  cmd_cluster: CLUSTER SLOTS, SHARDS, NODES etc.: describes the cluster to Redis Cluster clients.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>

#include "protocol/slot.h"
#include "redis/topology/cluster_redirect.h"
#include "redis/commands/commands.h"
#include "redis/node/gateway_context.h"
#include "redis/topology/slots.h"
#include "base/msgpack_reader.h"
#include "base/text/args.h"

//  All ranges of slots, in order.
typedef struct {
    slots_t *runs;
    uint32_t count;
} s_runs_t;

//  Clients give a node one role: what is the master of some slots must not be called a replica of others.
//  Joins ranges that are the same then. nodes: room for as many as there are ranges.
static void
s_settle_roles (s_runs_t *all, node_id_t *nodes)
{
    uint32_t count = all->count, kept = 0;
    for (uint32_t at = 0; at < count; at++)
        nodes[at] = all->runs[at].master;
    qsort (nodes, count, sizeof *nodes, bytes_compare8);
    for (uint32_t at = 0; at < count; at++) {
        slots_t run = all->runs[at], *last = kept ? &all->runs[kept - 1] : NULL;
        uint32_t replicas = 0;
        for (uint32_t replica = 0; replica < run.count; replica++)
            if (!bsearch (&run.replicas[replica], nodes, count, sizeof *nodes, bytes_compare8))
                run.replicas[replicas++] = run.replicas[replica];
        run.count = replicas;
        if (last && slots_same (last, &run))
            last->last = run.last;
        else
            all->runs[kept++] = run;
    }
    all->count = kept;
}

//  Any member can answer reads for a sole master, because it forwards them.
static bool
s_follows_sole_master (const redis_request_t *request, const member_t *member)
{
    node_id_t master = gateway_sole_master (request_gateway (request));
    return master && member->id != master && member->gateway_port && !member->witness
           && member->status != MEMBER_SUSPECT;
}

//  The only range of a standalone node or a sole master. From its replicas, clients learn whom else to ask.
static slots_t
s_all_slots (const redis_request_t *request)
{
    const view_t *view = request_view (request);
    node_id_t master = gateway_sole_master (request_gateway (request));
    slots_t run = { .last = SLOT_COUNT - 1, .master = master ? master : request_config (request)->node };
    for (uint32_t at = 0; master && at < view->members_count && run.count < VIEW_REPS_MAX; at++)
        if (s_follows_sole_master (request, &view->members[at]))
            run.replicas[run.count++] = view->members[at].id;
    return run;
}

//  False: out of memory; an error was sent.
static bool
s_collect (redis_request_t *request, s_runs_t *all)
{
    const view_t *view = gateway_sole_master (request_gateway (request)) ? nullptr : request_view (request);
    slots_t run = s_all_slots (request);
    uint32_t partition = 0, count = view ? 0 : 1;
    while (view && slots_next (view, request_config (request)->node, &partition, &run))
        count++;
    *all = (s_runs_t) { mem_alloc_zero (count + 1, sizeof *all->runs), 0 };
    node_id_t *nodes = all->runs ? mem_alloc_zero (count + 1, sizeof *nodes) : NULL;
    if (!nodes) {
        mem_free (all->runs);
        return request_fail (request, "ERR out of memory");
    }
    if (!view)
        all->runs[all->count++] = run;
    for (partition = 0; view && slots_next (view, request_config (request)->node, &partition, &run);)
        all->runs[all->count++] = run;
    s_settle_roles (all, nodes);
    mem_free (nodes);
    return true;
}

static int
s_compare (const void *one, const void *other)
{
    const slots_t *a = one, *b = other;
    if (a->master != b->master)
        return a->master < b->master ? -1 : 1;
    return a->first < b->first ? -1 : 1;
}

//  Groups the ranges by master.
static void
s_sort (s_runs_t *all)
{
    qsort (all->runs, all->count, sizeof *all->runs, s_compare);
}

//  ------------------------------------------------------------------------------------------------
//  SLOTS

static void
s_write_node (redis_request_t *request, node_id_t node)
{
    resp_writer_t writer = request_writer (request);
    char id[SLOTS_ID_SIZE + 1];
    cluster_place_t place;
    cluster_place (request, request_view (request) ? view_member (request_view (request), node) : NULL,
                   &place);
    slots_id (node, id);
    resp_write_array (writer, 4);
    resp_write_text (writer, place.host);
    resp_write_int (writer, place.port);
    resp_write_text (writer, id);
    resp_write_map (writer, 0);
}

void
cmd_cluster_slots (redis_request_t *request)
{
    s_runs_t all;
    cluster_mark_client (request);
    cluster_note_probe (request_gateway (request));
    if (!s_collect (request, &all))
        return;
    resp_write_array (request_writer (request), all.count);
    for (uint32_t at = 0; at < all.count; at++) {
        const slots_t *run = &all.runs[at];
        resp_write_array (request_writer (request), 3 + run->count);
        resp_write_int (request_writer (request), run->first);
        resp_write_int (request_writer (request), run->last);
        s_write_node (request, run->master);
        for (uint32_t replica = 0; replica < run->count; replica++)
            s_write_node (request, run->replicas[replica]);
    }
    mem_free (all.runs);
    request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  SHARDS

static void
s_write_shard_node (redis_request_t *request, node_id_t node, bool replica)
{
    const member_t *member = request_view (request) ? view_member (request_view (request), node) : NULL;
    resp_writer_t writer = request_writer (request);
    char id[SLOTS_ID_SIZE + 1];
    cluster_place_t place;
    cluster_place (request, member, &place);
    slots_id (node, id);
    resp_write_map (writer, 7);
    resp_write_text (writer, "id");
    resp_write_text (writer, id);
    resp_write_text (writer, "port");
    resp_write_int (writer, place.port);
    resp_write_text (writer, "ip");
    resp_write_text (writer, place.host);
    resp_write_text (writer, "endpoint");
    resp_write_text (writer, place.host);
    resp_write_text (writer, "role");
    resp_write_text (writer, replica ? "replica" : "master");
    resp_write_text (writer, "replication-offset");
    resp_write_int (writer, 0);
    resp_write_text (writer, "health");
    resp_write_text (writer, member && member->status == MEMBER_SUSPECT ? "failed" : "online");
}

//  The end of the ranges of one master, which begin at `first`.
static uint32_t
s_end (const s_runs_t *all, uint32_t first)
{
    uint32_t end = first;
    while (end < all->count && all->runs[end].master == all->runs[first].master)
        end++;
    return end;
}

//  A shard is a member with the slots it is the primary of; its replicas are these slots' backups.
static void
s_write_shard (redis_request_t *request, const slots_t *runs, uint32_t count, node_id_t *nodes)
{
    resp_writer_t writer = request_writer (request);
    uint32_t replicas = 0;
    for (uint32_t at = 0; at < count; at++)
        for (uint32_t replica = 0; replica < runs[at].count; replica++)
            if (!node_is_among (nodes, replicas, runs[at].replicas[replica]))
                nodes[replicas++] = runs[at].replicas[replica];
    resp_write_map (writer, 2);
    resp_write_text (writer, "slots");
    resp_write_array (writer, (uint64_t) count * 2);
    for (uint32_t at = 0; at < count; at++) {
        resp_write_int (writer, runs[at].first);
        resp_write_int (writer, runs[at].last);
    }
    resp_write_text (writer, "nodes");
    resp_write_array (writer, 1 + replicas);
    s_write_shard_node (request, runs[0].master, false);
    for (uint32_t at = 0; at < replicas; at++)
        s_write_shard_node (request, nodes[at], true);
}

void
cmd_cluster_shards (redis_request_t *request)
{
    s_runs_t all;
    cluster_mark_client (request);
    cluster_note_probe (request_gateway (request));
    node_id_t *nodes = request_state (request, VIEW_MEMBERS_MAX * sizeof *nodes);
    if (!nodes || !s_collect (request, &all))
        return;
    s_sort (&all);
    uint32_t shards = 0;
    for (uint32_t first = 0; first < all.count; first = s_end (&all, first))
        shards++;
    resp_write_array (request_writer (request), shards);
    for (uint32_t first = 0, end; first < all.count; first = end) {
        end = s_end (&all, first);
        s_write_shard (request, &all.runs[first], end - first, nodes);
    }
    mem_free (all.runs);
    request_done (request);
}

//  ------------------------------------------------------------------------------------------------
//  NODES

//  id host:port@port flags master ping pong epoch link slot…
static void
s_add_node (redis_request_t *request, buf_t *out, const member_t *member)
{
    node_id_t node = member ? member->id : request_config (request)->node;
    bool suspect = member && member->status == MEMBER_SUSPECT;
    char id[SLOTS_ID_SIZE + 1], master[SLOTS_ID_SIZE + 1] = "-", text[VIEW_HOST_MAX + 240];
    cluster_place_t place;
    cluster_place (request, member, &place);
    slots_id (node, id);
    node_id_t sole_master = gateway_sole_master (request_gateway (request));
    bool is_replica = sole_master && node != sole_master;
    if (is_replica)
        slots_id (sole_master, master);
    snprintf (text, sizeof text, "%s %s:%u@%u %s%s%s %s 0 0 %llu %s", id, place.host, place.port,
              member ? member->beacon_port : 0, node == request_config (request)->node ? "myself," : "",
              is_replica ? "slave" : "master", suspect ? ",fail?" : "", master,
              (unsigned long long) (member ? member_returns (member) : 0),
              suspect ? "disconnected" : "connected");
    buf_add_text (out, text);
}

//  The first range of a master among sorted ones, or where it would be.
static uint32_t
s_first_run (const s_runs_t *all, node_id_t node)
{
    uint32_t at = 0, end = all->count;
    while (at < end) {
        uint32_t middle = at + (end - at) / 2;
        if (all->runs[middle].master < node)
            at = middle + 1;
        else
            end = middle;
    }
    return at;
}

//  A member that has failed and was replaced is left out. As long as it is listed, Lettuce keeps commands
//  for it until they time out, and asks it for its keys.
static bool
s_is_shown (const redis_request_t *request, const s_runs_t *all, const member_t *member)
{
    uint32_t at = s_first_run (all, member->id);
    bool has_slots = at < all->count && all->runs[at].master == member->id;
    return member->id == request_config (request)->node
           || (member->gateway_port && (has_slots || member->status != MEMBER_SUSPECT));
}

static void
s_add_runs (buf_t *out, const s_runs_t *all, node_id_t node)
{
    char text[32];
    for (uint32_t at = s_first_run (all, node); at < all->count && all->runs[at].master == node; at++) {
        const slots_t *run = &all->runs[at];
        snprintf (text, sizeof text, run->first == run->last ? " %u" : " %u-%u", run->first, run->last);
        buf_add_text (out, text);
    }
    buf_add_text (out, "\n");
}

//  Each member is listed as master of the slots it is the primary of. A line holds one role only, so the
//  copies that a member holds of other members' slots are not listed.
void
cmd_cluster_nodes (redis_request_t *request)
{
    const view_t *view = request_view (request);
    buf_t *out = request_scratch (request);
    s_runs_t all;
    cluster_mark_client (request);
    cluster_note_probe (request_gateway (request));
    if (!s_collect (request, &all))
        return;
    s_sort (&all);
    for (uint32_t at = 0; at < (view ? view->members_count : 1); at++) {
        const member_t *member = view ? &view->members[at] : NULL;
        if (member && !s_is_shown (request, &all, member))
            continue;
        s_add_node (request, out, member);
        s_add_runs (out, &all, member ? member->id : request_config (request)->node);
    }
    mem_free (all.runs);
    request_text (request);
}

//  ------------------------------------------------------------------------------------------------
//  INFO, MYID, KEYSLOT, REPLICAS…

void
cmd_cluster_info (redis_request_t *request)
{
    const view_t *view = request_view (request);
    uint32_t assigned = 0, suspect = 0, known = view ? view->members_count : 1, size = view ? 0 : 1;
    for (uint32_t partition = 0; view && partition < view->partitions; partition++) {
        uint32_t slots = slots_first (partition + 1, view->partitions)
                         - slots_first (partition, view->partitions);
        const member_t *member = view_member (view, view->parts[partition].primary);
        assigned += member ? slots : 0;
        suspect += member && member->status == MEMBER_SUSPECT ? slots : 0;
    }
    for (uint32_t at = 0; view && at < view->members_count; at++)
        size += view->members[at].actors > 0;
    if (gateway_sole_master (request_gateway (request)))
        size = 1;
    if (!view)
        assigned = SLOT_COUNT;
    cluster_note_probe (request_gateway (request));
    bool is_ok = assigned == SLOT_COUNT && !request_is_isolated (request);
    char text[600];
    unsigned long long epoch = view ? view->version : 0;
    int length = snprintf (text, sizeof text,
                           "cluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
                           "cluster_slots_pfail:%u\r\ncluster_slots_fail:%u\r\ncluster_known_nodes:%u\r\n"
                           "cluster_size:%u\r\ncluster_current_epoch:%llu\r\ncluster_my_epoch:%llu\r\n"
                           "cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n"
                           "total_cluster_links_buffer_limit_exceeded:0\r\n",
                           is_ok ? "ok" : "fail", assigned, assigned - suspect, suspect,
                           SLOT_COUNT - assigned, known, size, epoch, epoch);
    resp_write_verbatim (request_writer (request), "txt", bytes_of (text, (size_t) length));
    request_done (request);
}

void
cmd_cluster_myid (redis_request_t *request)
{
    char id[SLOTS_ID_SIZE + 1];
    slots_id (request_config (request)->node, id);
    resp_write_text (request_writer (request), id);
    request_done (request);
}

void
cmd_cluster_keyslot (redis_request_t *request)
{
    request_int (request, slot_of_key (request_arg (request, 2)));
}

//  Finds the member by the id in the arguments. False: there is none; an error was sent.
static bool
s_is_node (redis_request_t *request, const member_t **member)
{
    char id[SLOTS_ID_SIZE + 1];
    bytes_t word = request_arg (request, 2);
    slots_id (request_config (request)->node, id);
    *member = slots_member (request_view (request), word);
    if (*member || bytes_equal (word, bytes_str (id)))
        return true;
    request_fail_word (request, "ERR Unknown node ", word, "");
    return false;
}

//  The backups of the member's slots, in the format of NODES.
void
cmd_cluster_replicas (redis_request_t *request)
{
    const view_t *view = request_view (request);
    const member_t *master;
    if (!s_is_node (request, &master))
        return;
    node_id_t node = master ? master->id : request_config (request)->node;
    uint8_t *is = request_state (request, VIEW_MEMBERS_MAX);
    if (!is)
        return;
    uint32_t count = 0;
    node_id_t sole_master = gateway_sole_master (request_gateway (request));
    for (uint32_t at = 0; sole_master && node == sole_master && at < view->members_count; at++)
        count += is[at] = s_follows_sole_master (request, &view->members[at]);
    for (uint32_t partition = 0; view && !sole_master && partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        for (unsigned rep = 0; part->primary == node && rep < part->reps_count; rep++) {
            const member_t *member = view_member (view, part->reps[rep]);
            if (!member || member->id == node || !member->gateway_port || is[member - view->members])
                continue;
            is[member - view->members] = 1;
            count++;
        }
    }
    resp_write_array (request_writer (request), count);
    char own[SLOTS_ID_SIZE + 1];
    slots_id (node, own);
    for (uint32_t at = 0; count && at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        char id[SLOTS_ID_SIZE + 1], text[VIEW_HOST_MAX + 240];
        bool suspect = member->status == MEMBER_SUSPECT;
        cluster_place_t place;
        if (!is[at])
            continue;
        cluster_place (request, member, &place);
        slots_id (member->id, id);
        snprintf (text, sizeof text, "%s %s:%u@%u slave%s %s 0 0 %llu %s", id, place.host, place.port,
                  member->beacon_port, suspect ? ",fail?" : "", own,
                  (unsigned long long) member_returns (member), suspect ? "disconnected" : "connected");
        resp_write_text (request_writer (request), text);
    }
    request_done (request);
}

void
cmd_cluster_count_failure_reports (redis_request_t *request)
{
    const member_t *member;
    if (!s_is_node (request, &member))
        return;
    request_int (request, member && member->status == MEMBER_SUSPECT);
}

//  Always empty: ZeroMQ does not expose its connections between members.
void
cmd_cluster_links (redis_request_t *request)
{
    resp_write_array (request_writer (request), 0);
    request_done (request);
}

void
cmd_cluster_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "COUNTKEYSINSLOT <slot>",
        "    Count the keys of a slot.",
        "GETKEYSINSLOT <slot> <count>",
        "    Return keys of a slot.",
        "INFO",
        "    Return the state of the cluster.",
        "KEYSLOT <key>",
        "    Return the slot of a key.",
        "LINKS",
        "    Always empty.",
        "MYID",
        "    Return the id of this member.",
        "NODES",
        "    Return a line for each member, with its slots.",
        "REPLICAS <node-id>",
        "    List the members that hold replicas of a member's data.",
        "SHARDS",
        "    List the members and their slots.",
        "SLOTS",
        "    List the slots and their members.",
    };
    request_help (request, "CLUSTER", lines, sizeof lines / sizeof lines[0]);
}

//  ------------------------------------------------------------------------------------------------
//  CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT scan the slot's partition and select the keys of the slot.

#define S_PAGE 1000                     // Entries scanned per page
#define S_BYTES_MAX (16u * 1024 * 1024) // Of the keys in one reply

//  Progress of the scan. The request's scratch buffer holds the keys, each after its size.
typedef struct {
    uint32_t slot;
    bool keys;      // Return the keys, not only their number
    uint64_t limit; // Maximum number of keys
    uint64_t found;
    char map[WIRE_MAP_NAME_MAX];
    size_t map_size;
} s_search_t;

static void
s_reply (redis_request_t *request, const reply_t *reply, uint64_t mark);

static void
s_send (redis_request_t *request, s_search_t *search, uint64_t cursor)
{
    const view_t *view = request_view (request);
    options_t options = { .given = OPT_cursor | OPT_count, .cursor = cursor, .count = S_PAGE };
    if (view) {
        options.given |= OPT_partition;
        options.partition = slot_partition (search->slot, view->partitions);
    }
    grid_request_t record = { .op = OP_SCAN,
                              .map = bytes_of (search->map, search->map_size),
                              .value = value_nil (),
                              .options = &options };
    request_send (request, &record, s_reply, 0);
}

static void
s_add_key (buf_t *out, s_search_t *search, bytes_t key)
{
    if (slot_of_key (key) != search->slot || search->found == search->limit)
        return;
    uint32_t size = (uint32_t) key.size;
    if (search->keys && out->size + sizeof size + key.size > S_BYTES_MAX) {
        search->limit = search->found;
        return;
    }
    search->found++;
    if (search->keys) {
        buf_add (out, &size, sizeof size);
        buf_add (out, key.data, key.size);
    }
}

static void
s_answer (redis_request_t *request, const s_search_t *search)
{
    const buf_t *keys = request_scratch (request);
    if (!search->keys)
        resp_write_int (request_writer (request), (int64_t) search->found);
    else {
        resp_write_array (request_writer (request), search->found);
        for (size_t at = 0; at < keys->size;) {
            uint32_t size = bytes_load4 (keys->data + at);
            resp_write_bulk (request_writer (request), bytes_of (keys->data + at + sizeof size, size));
            at += sizeof size + size;
        }
    }
    request_done (request);
}

static void
s_reply (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    s_search_t *search = request_state (request, sizeof *search);
    buf_t *out = request_scratch (request);
    meta_t meta;
    uint32_t count;
    if (!search)
        return;
    mp_reader_t reader = mp_of (reply->value.bytes);
    if (reply->status != ZGRID_OK || !meta_decode (reply->meta, &meta) || reply->value.kind != VALUE_TREE
        || !mp_array (&reader, &count)) {
        request_fail_status (request, reply);
        return;
    }
    for (bytes_t key; count && mp_bytes (&reader, &key); count--)
        s_add_key (out, search, key);
    if (out->failed)
        request_fail (request, "ERR out of memory");
    else if (meta.given & META_cursor && meta.cursor && search->found < search->limit)
        s_send (request, search, meta.cursor);
    else
        s_answer (request, search);
}

static void
s_begin (redis_request_t *request, uint32_t slot, bool keys, uint64_t limit)
{
    s_search_t *search = request_state (request, sizeof *search);
    if (!search)
        return;
    bytes_t map = request_map (request);
    *search = (s_search_t) { .slot = slot, .keys = keys, .limit = limit, .map_size = map.size };
    memcpy (search->map, map.data, map.size);
    if (limit)
        s_send (request, search, 0);
    else
        s_answer (request, search);
}

void
cmd_cluster_countkeysinslot (redis_request_t *request)
{
    int64_t slot;
    if (!word_int (request_arg (request, 2), &slot))
        request_fail_integer (request);
    else if (slot < 0 || slot >= SLOT_COUNT)
        request_fail (request, "ERR Invalid slot");
    else
        s_begin (request, (uint32_t) slot, false, UINT64_MAX);
}

void
cmd_cluster_getkeysinslot (redis_request_t *request)
{
    int64_t slot, limit;
    if (!word_int (request_arg (request, 2), &slot) || !word_int (request_arg (request, 3), &limit))
        request_fail_integer (request);
    else if (slot < 0 || slot >= SLOT_COUNT || limit < 0)
        request_fail (request, "ERR Invalid slot or number of keys");
    else
        s_begin (request, (uint32_t) slot, true, (uint64_t) limit);
}
