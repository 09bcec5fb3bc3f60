//  zgrid-source-olric: reads an Olric cluster. The routing table names the owners of each partition, and each
//  member's statistics name its DMaps. Keys are scanned partition by partition at their owners.
//  SPDX-License-Identifier: MPL-2.0
#include <jansson.h>

#include "host/clocks.h"
#include "cmd/transfer/copy/source_format.h"
#include "zgrid-source.h"

typedef struct {
    uint32_t partition, node;
} s_owner_t;

//  Reads one element of the routing table: the partition, its owners, and its backups. A partition has
//  several owners while it migrates.
static bool
s_read_route (source_t *self, resp_client_t *client)
{
    static const char command[] = "CLUSTER.ROUTINGTABLE";
    resp_token_t route, partition, owners, token;
    if (!resp_client_expect (client, TOKEN_ARRAY, command, &route) || !resp_client_next (client, &partition))
        return false;
    //  A member that relays the coordinator's reply turns the number into a string
    s_owner_t owner = { .partition = (uint32_t) partition.number };
    for (size_t at = 0; at < partition.text.size; at++)
        owner.partition = owner.partition * 10 + (uint32_t) (partition.text.data[at] - '0');
    if (!resp_client_expect (client, TOKEN_ARRAY, command, &owners))
        return false;
    if (owners.number == 0)
        return copy_fail (self->config.error, ZGRID_UNAVAILABLE,
                          "partition %u of the source has no owner; try again when the cluster is stable",
                          owner.partition);
    for (int64_t left = owners.number; left > 0; left--) {
        char address[ENDPOINT_HOST_MAX + 8];
        if (!resp_client_expect (client, TOKEN_STRING, command, &token))
            return false;
        snprintf (address, sizeof address, "%.*s", (int) token.text.size, (const char *) token.text.data);
        const char *colon = strrchr (address, ':');
        if (!source_add_node (self, bytes_of (address, colon ? (size_t) (colon - address) : 0),
                              endpoint_port (address), &owner.node))
            return false;
        self->nodes[owner.node].primary = true;
        buf_add (&self->partition_owners, &owner, sizeof owner);
    }
    return resp_client_skip (client, route.number - 2);
}

static bool
s_count_keys (source_t *self, resp_client_t *client)
{
    resp_token_t token;
    resp_client_command (client, "STATS");
    if (!resp_client_expect (client, TOKEN_STRING, "STATS", &token))
        return false;
    //  Member IDs do not fit into a signed integer
    json_t *stats = json_loadb ((const char *) token.text.data, token.text.size, JSON_DECODE_INT_AS_REAL,
                                NULL);
    json_t *partitions = json_object_get (stats, "partitions"), *partition, *dmap;
    const char *id, *name;
    bool good = json_is_object (partitions) || resp_client_reject (client, "STATS", &token);
    json_object_foreach (partitions, id, partition)
    {
        json_object_foreach (json_object_get (partition, "dmaps"), name, dmap)
        {
            double keys = json_number_value (json_object_get (dmap, "length"));
            good = good && source_add_keyspace (self, name, keys > 0 && keys < 1e18 ? (uint64_t) keys : 0);
        }
    }
    json_decref (stats);
    return good;
}

static bool
s_inspect (source_t *self)
{
    resp_client_t *client = self->nodes[0].client;
    resp_token_t token;
    buf_reset (&self->partition_owners);
    resp_client_command (client, "CLUSTER.ROUTINGTABLE");
    if (!resp_client_expect (client, TOKEN_ARRAY, "CLUSTER.ROUTINGTABLE", &token))
        return false;
    for (int64_t left = token.number; left > 0; left--)
        if (!s_read_route (self, client))
            return false;
    if (self->partition_owners.failed)
        return copy_out_of_memory (self->config.error);
    for (uint32_t at = 0; at < self->keyspace_count; at++)
        self->keyspaces[at].keys = 0;
    for (uint32_t at = 0; at < self->node_count; at++)
        if (self->nodes[at].primary && !s_count_keys (self, self->nodes[at].client))
            return false;
    if (*self->address.path && self->keyspace_count == 0)
        return copy_fail (
            self->config.error, ZGRID_NOTFOUND,
            "the source has no DMap named %s; check the URL, or omit the name to copy all DMaps",
            self->address.path);
    return source_set_layout (self, hash_bytes (buf_bytes (&self->partition_owners)));
}

static bool
s_receive_entry (resp_client_t *client, bytes_t key, const source_sink_t *sink, uint64_t *bytes)
{
    resp_token_t token;
    copy_entry_t entry = { .key = key };
    uint64_t unix_ms;
    if (!resp_client_next (client, &token))
        return false;
    bytes_t text = token.text;
    if (token.type == TOKEN_ERROR && bytes_strip_prefix (&text, "KEYNOTFOUND"))
        return sink->entry (sink->arg, &entry, NULL);
    if (token.type != TOKEN_STRING || !source_olric_entry (token.text, &entry.value, &unix_ms))
        return resp_client_reject (client, "DM.GET", &token);
    //  Olric reports absolute expiry times, and has no command that reads its clock
    uint64_t now = clocks_ms (CLOCK_REALTIME), left = unix_ms > now ? unix_ms - now : 0;
    entry.present = true;
    entry.expires_at = unix_ms ? copy_expiry ((int64_t) (left & INT64_MAX), clocks_ms (CLOCK_MONOTONIC)) : 0;
    *bytes += token.text.size;
    return sink->entry (sink->arg, &entry, NULL);
}

static bool
s_read_at (resp_client_t *client, const char *dmap, const copy_batch_t *keys, const source_sink_t *sink,
           uint64_t *bytes)
{
    resp_writer_t writer = resp_client_writer (client);
    for (uint32_t at = 0; at < keys->count; at++) {
        resp_write_array (writer, 4);
        resp_write_text (writer, "DM.GET");
        resp_write_text (writer, dmap);
        resp_write_bulk (writer, copy_batch_get (keys, at).key);
        resp_write_text (writer, "RW");
    }
    for (uint32_t at = 0; at < keys->count; at++)
        if (!s_receive_entry (client, copy_batch_get (keys, at).key, sink, bytes))
            return false;
    return true;
}

//  Any member forwards a read to the key's owner.
static bool
s_read (source_t *self, const source_keyspace_t *keyspace, const copy_batch_t *keys,
        const source_sink_t *sink)
{
    uint64_t bytes = 0;
    return s_read_at (self->nodes[0].client, keyspace->name, keys, sink, &bytes);
}

static bool
s_scan (source_t *self, const source_keyspace_t *keyspace, const source_sink_t *sink)
{
    source_page_t page = SOURCE_PAGE_INIT;
    bytes_t owners = buf_bytes (&self->partition_owners);
    bool good = true;
    for (s_owner_t owner; good && bytes_take (&owners, &owner, sizeof owner);) {
        resp_client_t *client = self->nodes[owner.node].client;
        char partition[16];
        snprintf (partition, sizeof partition, "%u", owner.partition);
        do {
            uint64_t bytes = 0;
            resp_client_command (client, "DM.SCAN", partition, keyspace->name, page.cursor, "COUNT",
                                 page.count);
            good = source_read_page (self, client, "DM.SCAN", &page)
                   && s_read_at (client, keyspace->name, &page.keys, sink, &bytes) && sink->page (sink->arg)
                   && source_keep_alive (self, NULL);
            source_resize_page (&page, page.keys.count, bytes);
        } while (good && !page.last);
    }
    copy_batch_clear (&page.keys);
    return good;
}

const source_ops_t source_olric = { s_inspect, s_scan, s_read };
