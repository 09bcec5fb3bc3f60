//  import_audit: finds what an application has in Redis and will not find in zgrid, although all keys
//  are copied. Commands that need additional permissions are optional.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "base/text/text.h"
#include "cmd/transfer/copy/source_format.h"
#include "cmd/zgrid/queries/cluster.h"
#include "import.h"

#define PREVIEW_WARNINGS_MAX 20
#define NAME_MAX_BYTES 64

typedef struct {
    import_t *import;
    bool is_preview;
    uint64_t warnings;
    const char *map; // The one that is being examined, or ""
} s_audit_t;

static void
s_report (s_audit_t *self, bytes_t name, const char *reason)
{
    import_t *import = self->import;
    if (!self->is_preview) {
        import->incompatible++;
        import_list (import, "incompatible", self->map, name, reason);
        return;
    }
    if (self->warnings++ >= PREVIEW_WARNINGS_MAX)
        return;
    buf_t quoted = BUF_INIT;
    if (name.size) {
        text_quote (&quoted, name);
        text_printf (&quoted, ": ");
    }
    progress_end (&import->progress);
    tool_warn (import->tool, "%.*s%s%s", (int) quoted.size, quoted.size ? (const char *) quoted.data : "",
               reason,
               self->warnings == PREVIEW_WARNINGS_MAX ? " (further problems are listed at the end)" : "");
    buf_clear (&quoted);
}

//  ------------------------------------------------------------------------------------------------
//  Databases

static void
s_on_field_ttl (void *arg, bytes_t key)
{
    s_report (arg, key,
              "zgrid has no TTLs for hash fields, so these fields will not expire; use separate keys");
}

static bool
s_count_target_databases (import_t *import, uint64_t *count)
{
    zgrid_client_t *client = import->target.client;
    zgrid_entry_t reply;
    int status = zgrid_client_call (client, "HELLO", "default", NULL, NULL, NULL, &reply);
    if (status != ZGRID_OK)
        return copy_fail (&import->error, status, "the target: %s", zgrid_client_error (client));
    json_auto_t *hello = tree_to_json (reply.value);
    if (!hello)
        return copy_out_of_memory (&import->error);
    *count = (uint64_t) cluster_number (hello, "gateway_databases");
    return true;
}

//  A map that --map has named is not meant to be reached with SELECT.
static void
s_check_database_number (s_audit_t *self, const source_keyspace_t *keyspace, uint64_t databases)
{
    char name[TARGET_MAP_MAX + URL_WORD_MAX], reason[256];
    uint64_t number = strtoull (keyspace->name, NULL, 10);
    snprintf (name, sizeof name, "%s:%s", self->import->target.gateway_map, keyspace->name);
    if (!keyspace->census.keys || strcmp (name, self->map) != 0 || number < databases)
        return;
    snprintf (reason, sizeof reason,
              "Redis clients cannot select database %" PRIu64 "%s; set gateway.databases to at least %" PRIu64
              " on every member",
              number, databases ? "" : " by default, and this target does not report its setting",
              number + 1);
    s_report (self, bytes_str (""), reason);
}

static void
s_on_lease (void *arg, bytes_t key, const char *reason)
{
    s_report (arg, key, reason);
}

static bool
s_audit_databases (s_audit_t *self)
{
    import_t *import = self->import;
    uint64_t databases = 0;
    if (!s_count_target_databases (import, &databases))
        return false;
    for (uint32_t at = 0; at < import->map_count; at++) {
        const source_keyspace_t *keyspace = &import->source->keyspaces[at];
        self->map = import->maps[at].name;
        s_check_database_number (self, keyspace, databases);
        if (!source_find_field_ttls (import->source, keyspace, s_on_field_ttl, self))
            return false;
    }
    self->map = "";
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Servers

//  A library is an array that starts with "library_name" and its name.
static bool
s_audit_functions (s_audit_t *self, resp_client_t *client)
{
    static const char command[] = "FUNCTION LIST";
    static const char reason[] = "zgrid has no functions, so FCALL will fail; call them as scripts with EVAL";
    resp_token_t list, library, name;
    bytes_t info;
    if (!source_redis_info (client, "memory", &info))
        return false;
    if (source_info_number (info, "number_of_libraries") == 0)
        return true;
    resp_client_command (client, "FUNCTION", "LIST");
    if (!resp_client_next (client, &list))
        return false;
    if (list.type != TOKEN_ARRAY) {
        s_report (self, bytes_str (""), reason);
        return true;
    }
    for (int64_t left = list.number; left > 0; left--) {
        if (!resp_client_expect (client, TOKEN_ARRAY, command, &library) || !resp_client_skip (client, 1)
            || !resp_client_expect (client, TOKEN_STRING, command, &name))
            return false;
        s_report (self, name.text, reason);
        if (!resp_client_skip (client, library.number - 2))
            return false;
    }
    return true;
}

//  Redis 8 loads several modules by default, so only their use matters. Their keys are listed as skipped, but
//  an index is not a key.
static bool
s_audit_indexes (s_audit_t *self, resp_client_t *client)
{
    bytes_t info;
    if (!source_redis_info (client, "modules", &info))
        return false;
    if (source_info_number (info, "search_number_of_indexes"))
        s_report (self, bytes_str (""), "zgrid has no search indexes, so FT.SEARCH will fail");
    return true;
}

//  Keys that have moved to a node without slots are neither scanned nor counted.
static bool
s_audit_migrations (s_audit_t *self, resp_client_t *client)
{
    resp_token_t token;
    resp_client_command (client, "CLUSTER", "NODES");
    if (!resp_client_next (client, &token))
        return false;
    return token.type != TOKEN_STRING || !memmem (token.text.data, token.text.size, "->-", 3)
           || copy_fail (
               &self->import->error, ZGRID_UNAVAILABLE,
               "%s is migrating a slot, so keys may have been missed; finish the resharding, for example "
               "with `redis-cli --cluster fix`",
               resp_client_name (client));
}

static bool
s_is_redis (const source_t *source)
{
    return !source->address.olric && !source->is_zgrid;
}

bool
import_audit (import_t *import, bool is_preview)
{
    s_audit_t self = { .import = import, .is_preview = is_preview, .map = "" };
    source_t *source = import->source;
    if (source->address.olric)
        return true;
    if (!s_audit_databases (&self))
        return false;
    if (source->is_zgrid)
        return import_audit_leases (import, s_on_lease, &self);
    for (uint32_t at = 0; source->cluster && at < source->node_count; at++)
        if (source->nodes[at].primary && !s_audit_migrations (&self, source->nodes[at].client))
            return false;
    //  All nodes of a cluster have the same functions and indexes.
    resp_client_t *client = source->nodes[0].client;
    return s_audit_functions (&self, client) && s_audit_indexes (&self, client);
}

//  ------------------------------------------------------------------------------------------------
//  Commands and settings

//  Adds to `calls`, which maps the names of the commands that zgrid lacks to their numbers of calls.
static bool
s_count_calls (import_t *import, resp_client_t *client, json_t *calls)
{
    bytes_t info, name;
    if (!source_redis_info (client, "commandstats", &info))
        return false;
    for (uint64_t count; source_info_next_command (&info, &name, &count);) {
        char text[NAME_MAX_BYTES];
        if (source_command_support (name) == SOURCE_COMMAND_WORKS)
            continue;
        snprintf (text, sizeof text, "%.*s", (int) name.size, (const char *) name.data);
        count += (uint64_t) json_integer_value (json_object_get (calls, text));
        if (json_object_set_new_nocheck (calls, text, json_integer ((json_int_t) (count & INT64_MAX))) != 0)
            return copy_out_of_memory (&import->error);
    }
    return true;
}

static void
s_report_commands (s_audit_t *self, json_t *calls)
{
    buf_t administrative = BUF_INIT;
    const char *name;
    json_t *count;
    json_object_foreach (calls, name, count)
    {
        char reason[96];
        snprintf (reason, sizeof reason,
                  "zgrid lacks this command, which the source has executed %lld time%s",
                  (long long) json_integer_value (count), json_integer_value (count) == 1 ? "" : "s");
        if (source_command_support (bytes_str (name)) == SOURCE_COMMAND_LACKING)
            s_report (self, bytes_str (name), reason);
        else
            text_printf (&administrative, "%s%s", administrative.size ? ", " : "", name);
    }
    if (administrative.size)
        tool_warn (self->import->tool,
                   "zgrid lacks these administrative commands, which the source has executed: %.*s",
                   (int) administrative.size, (const char *) administrative.data);
    buf_clear (&administrative);
}

static bool
s_audit_commands (s_audit_t *self)
{
    import_t *import = self->import;
    source_t *source = import->source;
    json_t *calls = json_object ();
    bool good = calls || copy_out_of_memory (&import->error);
    for (uint32_t at = 0; good && at < source->node_count; at++)
        if (source->nodes[at].primary)
            good = s_count_calls (import, source->nodes[at].client, calls);
    if (good)
        s_report_commands (self, calls);
    json_decref (calls);
    return good;
}

static bool
s_audit_eviction (s_audit_t *self, resp_client_t *client)
{
    bytes_t info;
    if (!source_redis_info (client, "memory", &info))
        return false;
    bytes_t policy = source_info_field (info, "maxmemory_policy"), rest = policy;
    if (source_info_number (info, "maxmemory") && bytes_strip_prefix (&rest, "volatile-")
        && !bytes_is (rest, "lru"))
        s_report (self, policy,
                  "zgrid lacks this policy; use volatile-lru, which also spares keys without a TTL");
    return true;
}

static bool
s_audit_notifications (s_audit_t *self, resp_client_t *client)
{
    resp_token_t reply, value = { .type = TOKEN_NIL };
    resp_client_command (client, "CONFIG", "GET", "notify-keyspace-events");
    if (!resp_client_next (client, &reply))
        return false;
    for (int64_t left = reply.type == TOKEN_ARRAY ? reply.number : 0; left > 0; left--)
        if (!resp_client_expect (client, TOKEN_STRING, "CONFIG GET", &value))
            return false;
    if (value.text.size)
        tool_warn (
            self->import->tool,
            "settings are not copied; to keep keyspace notifications, run `CONFIG SET notify-keyspace-events "
            "%.*s` on the target",
            (int) value.text.size, (const char *) value.text.data);
    return true;
}

bool
import_audit_usage (import_t *import)
{
    s_audit_t self = { .import = import, .map = "" };
    resp_client_t *client = import->source->nodes[0].client;
    if (!s_is_redis (import->source) || import->source->rdb)
        return true;
    progress_end (&import->progress);
    return s_audit_commands (&self) && s_audit_eviction (&self, client)
           && s_audit_notifications (&self, client);
}
