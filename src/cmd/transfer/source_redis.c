//  source_redis: finds the primaries and the databases of a Redis source.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/source_format.h"
#include "source.h"

#define NO_OWNER UINT16_MAX

//  Reads one element of the reply: the first slot, the last slot, the primary, and the replicas.
static bool
s_read_slot_range (source_t *self, resp_client_t *client)
{
    static const char command[] = "CLUSTER SLOTS";
    resp_token_t range, first, last, primary, token;
    char host[ENDPOINT_HOST_MAX + 2];
    uint32_t owner;
    if (!resp_client_expect (client, TOKEN_ARRAY, command, &range)
        || !resp_client_expect (client, TOKEN_INTEGER, command, &first)
        || !resp_client_expect (client, TOKEN_INTEGER, command, &last)
        || !resp_client_expect (client, TOKEN_ARRAY, command, &primary) || !resp_client_next (client, &token))
        return false;
    snprintf (host, sizeof host, "%.*s", (int) token.text.size, (const char *) token.text.data);
    if (!resp_client_expect (client, TOKEN_INTEGER, command, &token)
        || !source_add_node (self, bytes_str (host), token.number, &owner))
        return false;
    if (first.number < 0 || last.number >= SLOT_COUNT)
        return resp_client_reject (client, command, &last);
    for (int64_t slot = first.number; slot <= last.number; slot++)
        self->slot_owners[slot] = (uint16_t) owner;
    self->nodes[owner].primary = true;
    return resp_client_skip (client, primary.number - 2) && resp_client_skip (client, range.number - 3);
}

static bool
s_find_primaries (source_t *self)
{
    resp_client_t *client = self->nodes[0].client;
    resp_token_t token;
    self->nodes[0].primary = !self->cluster;
    if (!self->cluster)
        return true;
    memset (self->slot_owners, 0xff, sizeof self->slot_owners);
    resp_client_command (client, "CLUSTER", "SLOTS");
    if (!resp_client_expect (client, TOKEN_ARRAY, "CLUSTER SLOTS", &token))
        return false;
    for (int64_t left = token.number; left > 0; left--)
        if (!s_read_slot_range (self, client))
            return false;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
        if (self->slot_owners[slot] == NO_OWNER)
            return copy_fail (
                self->config.error, ZGRID_UNAVAILABLE,
                "no node of the source cluster serves slot %u; check it with `redis-cli --cluster "
                "check`",
                slot);
    return source_set_layout (self, hash_bytes (bytes_of (self->slot_owners, sizeof self->slot_owners)));
}

//  Every primary is asked, because all but one may redirect the command without looking at the format level.
static bool
s_probe_export (source_t *self)
{
    self->exports_leases = self->is_zgrid;
    for (uint32_t at = 0; self->exports_leases && at < self->node_count; at++) {
        resp_client_t *client = self->nodes[at].client;
        resp_token_t token;
        resp_client_command (client, "ZGRID.EXPORT", "-", "NOW", "JOBS");
        if (!resp_client_next (client, &token)
            || (token.type == TOKEN_ARRAY && !resp_client_skip (client, token.number)))
            return false;
        self->exports_leases = token.type != TOKEN_ERROR
                               || !bytes_strip_prefix (&token.text, "ERR unknown command");
    }
    return true;
}

static bool
s_identify (source_t *self)
{
    resp_client_t *client = self->nodes[0].client;
    bytes_t info;
    if (!source_redis_info (client, NULL, &info))
        return false;
    if (source_info_field (info, "redis_version").size == 0)
        return copy_fail (self->config.error, ZGRID_WRONGTYPE,
                          "%s is not a Redis server: its INFO has no redis_version; check the URL",
                          resp_client_name (client));
    if (source_info_field (info, "sentinel_masters").size)
        return copy_fail (self->config.error, ZGRID_WRONGTYPE,
                          "%s is a Sentinel, which holds no data; use the address of its primary",
                          resp_client_name (client));
    self->cluster = bytes_is (source_info_field (info, "cluster_enabled"), "1");
    self->is_zgrid = source_info_field (info, "zgrid_version").size > 0;
    const char *database = *self->address.path ? self->address.path : "0";
    if (self->cluster && !self->is_zgrid && strcmp (database, "0") != 0)
        return copy_fail (self->config.error, ZGRID_MALFORMED,
                          "a Redis Cluster has only database 0; remove the number from the URL");
    return source_redis_select (&self->nodes[0], database) && source_add_database (self, database);
}

//  Kept entries belong to their owners, so they must not be copied as permanent ones.
static bool
s_skip_kept (source_t *self, source_node_t *node)
{
    resp_token_t token;
    resp_client_command (node->client, "CLIENT", "SKIP-KEPT", "ON");
    return resp_client_next (node->client, &token)
           && (token.type == TOKEN_STRING
               || copy_fail (self->config.error, ZGRID_BADOP,
                             "the source is a zgrid server that rejects CLIENT SKIP-KEPT, so it is too old; "
                             "upgrade it, or copy its data with the zgrid tool of that release"));
}

bool
source_redis_stop_touching (resp_client_t *client)
{
    resp_token_t ignored;
    resp_client_command (client, "CLIENT", "NO-TOUCH", "ON");
    return resp_client_next (client, &ignored);
}

static bool
s_count_keys (source_t *self, source_node_t *node, bool *counts_writes)
{
    bytes_t info;
    if (self->is_zgrid && !s_skip_kept (self, node))
        return false;
    if (!source_redis_stop_touching (node->client))
        return false;
    //  After this command, a zgrid member scans and counts only its own keys, whichever port it is on.
    if (self->is_zgrid && self->cluster) {
        resp_token_t token;
        resp_client_command (node->client, "READWRITE");
        if (!resp_client_expect (node->client, TOKEN_STRING, "READWRITE", &token))
            return false;
    }
    if (!source_redis_info (node->client, NULL, &info) || !source_watch_role (self, node, info))
        return false;
    bool keeps_expired = self->is_zgrid || source_keeps_expired_keys (info);
    //  Every write raises the first field, and only a save lowers it
    const bytes_t fields[] = { source_info_field (info, "rdb_changes_since_last_save"), bytes_str (" "),
                               source_info_field (info, "rdb_last_save_time"), bytes_str (" "),
                               source_info_field (info, "rdb_saves") };
    *counts_writes &= fields[0].size > 0;
    self->revision = hash_sum (self->revision, fields, sizeof fields / sizeof *fields);
    for (source_database_t database; source_info_next_database (&info, &database);) {
        source_keyspace_t keyspace = { .census = { database.keys, database.keys_with_ttl,
                                                   keeps_expired ? database.keys_with_ttl : 0,
                                                   database.hashes_with_field_ttls } };
        snprintf (keyspace.name, sizeof keyspace.name, "%u", database.number);
        if (!source_add_keyspace (self, &keyspace))
            return false;
    }
    return true;
}

static bool
s_inspect (source_t *self)
{
    bool is_first = self->keyspace_count == 0;
    if ((is_first && !s_identify (self)) || !s_find_primaries (self) || (is_first && !s_probe_export (self)))
        return false;
    bool counts_writes = !self->is_zgrid;
    self->revision = 0;
    for (uint32_t at = 0; at < self->keyspace_count; at++)
        self->keyspaces[at].census = (source_census_t) { .keys = 0 };
    for (uint32_t at = 0; at < self->node_count; at++)
        if (self->nodes[at].primary && !s_count_keys (self, &self->nodes[at], &counts_writes))
            return false;
    if (!counts_writes)
        self->revision = 0;
    return true;
}

//  CONFIG GET would need another permission, and managed services often disable it.
bool
source_redis_has_database (source_t *self, const char *database, bool *exists)
{
    source_node_t *node = &self->nodes[0];
    resp_token_t token;
    resp_client_command (node->client, "SELECT", database);
    if (!resp_client_next (node->client, &token))
        return false;
    *exists = token.type == TOKEN_STRING;
    if (*exists)
        snprintf (node->selected, sizeof node->selected, "%s", database);
    return *exists || token.type == TOKEN_ERROR || resp_client_reject (node->client, "SELECT", &token);
}

//  A user needs no permissions for the maps of unused databases.
static bool
s_has_leases (source_t *self, source_node_t *node, const char *database, bool *found)
{
    if (!source_redis_select (node, database))
        return false;
    source_page_t page = SOURCE_PAGE_INIT;
    resp_token_t token;
    resp_client_command (node->client, "DBSIZE");
    bool good = resp_client_next (node->client, &token);
    page.last = good && token.type == TOKEN_ERROR && bytes_strip_prefix (&token.text, "NOPERM");
    while (good && !page.last && !page.keys.count)
        good = source_redis_scan_leases (self, node, &page);
    *found = page.keys.count > 0;
    copy_batch_clear (&page.keys);
    return good;
}

bool
source_redis_add_leased_databases (source_t *self)
{
    bool exists = self->exports_leases && !*self->address.path;
    for (unsigned number = 1; exists && number < SOURCE_DATABASES_MAX; number++) {
        char name[16];
        bool found = false;
        snprintf (name, sizeof name, "%u", number);
        if (!source_redis_has_database (self, name, &exists))
            return false;
        for (uint32_t at = 0; exists && !found && at < self->node_count; at++)
            if (self->nodes[at].primary && !s_has_leases (self, &self->nodes[at], name, &found))
                return false;
        if (found && !source_add_database (self, name))
            return false;
    }
    return true;
}

const source_ops_t source_redis = { s_inspect, source_redis_scan, source_redis_read };
