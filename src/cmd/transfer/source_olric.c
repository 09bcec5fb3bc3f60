//  source_olric: reads an Olric cluster. The routing table names the owners of each partition, and each
//  member's statistics name its DMaps. Keys are scanned partition by partition at their owners.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "host/clocks.h"
#include "cmd/transfer/copy/source_format.h"
#include "redis/protocol/resp_error.h"
#include "source.h"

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

static uint64_t
s_number (const json_t *object, const char *name)
{
    double number = json_number_value (json_object_get (object, name));
    return number > 0 && number < 1e18 ? (uint64_t) number : 0;
}

//  Adds the part of a DMap that is in one partition. Olric counts and lists a key once for each table that
//  has a version of it, and does not say how many keys have a TTL. A zgrid member also counts the kept
//  entries that its scans leave out, so with `skips_kept` the count is only an upper bound.
static bool
s_add_fragment (source_t *self, const char *name, const json_t *stats, bool skips_kept)
{
    uint64_t keys = s_number (stats, "length"), tables = s_number (stats, "num_tables");
    uint64_t allocated = s_number (json_object_get (stats, "slab_info"), "allocated");
    source_keyspace_t keyspace = {
        .census = { .keys = keys, .with_ttl = keys, .maybe_expired = skips_kept ? keys : 0 },
        .table_size = tables > 1 ? allocated / tables : 0
    };
    if (*self->address.path && strcmp (name, self->address.path) != 0)
        return true;
    if ((size_t) snprintf (keyspace.name, sizeof keyspace.name, "%s", name) >= sizeof keyspace.name)
        return copy_fail (
            self->config.error, ZGRID_TOOBIG,
            "the source has a DMap whose name is longer than 255 bytes; import the others one by one");
    return source_add_keyspace (self, &keyspace);
}

//  The source may be a zgrid member, which speaks Olric's protocol too. Olric rejects this command.
static bool
s_skip_kept (resp_client_t *client, bool *skips_kept)
{
    resp_token_t token;
    resp_client_command (client, "CLIENT", "SKIP-KEPT", "ON");
    if (!resp_client_next (client, &token))
        return false;
    *skips_kept = token.type == TOKEN_STRING;
    return !*skips_kept || source_redis_stop_touching (client);
}

static bool
s_count_keys (source_t *self, resp_client_t *client)
{
    resp_token_t token;
    bool skips_kept;
    if (!s_skip_kept (client, &skips_kept))
        return false;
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
            good = good && s_add_fragment (self, name, dmap, skips_kept);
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
        self->keyspaces[at].census = (source_census_t) { .keys = 0 };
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
    if (token.type == TOKEN_ERROR && resp_error_of (token.text) == RESP_ERROR_KEYNOTFOUND)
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

static uint64_t
s_checksum (const source_page_t *page)
{
    uint64_t checksum = hash_bytes (bytes_str (page->cursor));
    for (uint32_t at = 0; at < page->keys.count; at++)
        checksum = hash_seeded (checksum, copy_batch_get (&page->keys, at).key);
    return checksum;
}

//  Moves the cursor back if Olric may have skipped a table. Returns true if it did so.
static bool
s_correct_cursor (source_page_t *page, uint64_t sent, uint64_t table_size)
{
    uint64_t returned;
    if (!copy_number_parse (bytes_str (page->cursor), &returned))
        return false;
    uint64_t next = source_olric_next_cursor (sent, returned, table_size);
    snprintf (page->cursor, sizeof page->cursor, "%" PRIu64, next);
    return next != returned;
}

static bool
s_scan_partition (source_t *self, const source_keyspace_t *keyspace, s_owner_t owner, source_page_t *page,
                  const source_sink_t *sink)
{
    resp_client_t *client = self->nodes[owner.node].client;
    char partition[16];
    uint64_t last_checksum = 0;
    bool may_repeat = false;
    snprintf (partition, sizeof partition, "%u", owner.partition);
    do {
        uint64_t bytes = 0, sent = strtoull (page->cursor, NULL, 10);
        resp_client_command (client, "DM.SCAN", partition, keyspace->name, page->cursor, "COUNT",
                             page->count);
        if (!source_read_page (self, client, "DM.SCAN", page))
            return false;
        uint64_t checksum = s_checksum (page);
        if (may_repeat && checksum == last_checksum) { // Counting it twice could hide missing keys
            self->listed -= page->keys.count;
            copy_batch_reset (&page->keys);
        }
        last_checksum = checksum;
        may_repeat = s_correct_cursor (page, sent, keyspace->table_size);
        if (!s_read_at (client, keyspace->name, &page->keys, sink, &bytes) || !sink->page (sink->arg)
            || !source_keep_alive (self, NULL))
            return false;
        if (!may_repeat) // A repeated page can be recognized only if it has the same size
            source_resize_page (page, page->keys.count, bytes);
    } while (!page->last);
    return true;
}

static bool
s_scan (source_t *self, const source_keyspace_t *keyspace, const source_sink_t *sink)
{
    source_page_t page = SOURCE_PAGE_INIT;
    bytes_t owners = buf_bytes (&self->partition_owners);
    bool good = true;
    for (s_owner_t owner; good && bytes_take (&owners, &owner, sizeof owner);)
        good = s_scan_partition (self, keyspace, owner, &page, sink);
    copy_batch_clear (&page.keys);
    return good;
}

const source_ops_t source_olric = { s_inspect, s_scan, s_read };
