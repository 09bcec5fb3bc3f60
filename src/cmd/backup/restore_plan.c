//  restore_plan: compares a backup with the cluster before anything is copied, and reports the outcome.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <string.h>

#include "base/msgpack_reader.h"
#include "cluster/view/map_settings_text.h"
#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "data/backup_files/snapshot_chunk.h"
#include "storage/companions/draft.h"
#include "data/entries/entry.h"
#include "cmd/zgrid/queries/all_stats.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/durability.h"
#include "protocol/feature.h"
#include "restore.h"

//  The entries that will be restored. The memory is a lower bound, so a backup that fits is never refused.
typedef struct {
    const restore_plan_t *plan;
    bytes_t map; // Empty for all maps
    uint64_t now;
    bool found; // The backup mentions the map, even if all its entries have expired
    bool has_collections;
    uint64_t entries, memory;
    size_t largest_key, largest_value;
} s_contents_t;

//  The limits and counters of the members that can hold data. UINT64_MAX means no known limit.
typedef struct {
    uint64_t bytes, entries, key_max, value_max;
    uint64_t used_bytes, used_entries;
    bool evicts, evicts_volatile;
} s_capacity_t;

//  ------------------------------------------------------------------------------------------------
//  The backup

static json_t *
s_hidden_count (const restore_plan_t *plan, bytes_t map)
{
    bytes_t owner = companion_owner (map);
    char name[VIEW_MAP_MAX + 1];
    snprintf (name, sizeof name, "%.*s", (int) owner.size, (const char *) owner.data);
    return json_object_get (plan->hidden, name);
}

bool
restore_is_hidden (const restore_plan_t *plan, bytes_t map, bool from_ap_file)
{
    return !from_ap_file && json_object_size (plan->hidden) && s_hidden_count (plan, map);
}

static bool
s_measure (void *arg, const archive_part_t *part, archive_what_t what, bytes_t chunk)
{
    s_contents_t *self = arg;
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_item_t item;
    while (what == ARCHIVE_ENTRIES
           && (item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        if (item != SNAPSHOT_CHUNK_IS_ENTRY || bytes_equal (map.name, intent_map ())
            || (self->map.size && !bytes_equal (companion_owner (map.name), self->map)))
            continue;
        self->found = true;
        if (restore_is_hidden (self->plan, map.name, part->row.partition == ARCHIVE_AP)) {
            json_t *count = s_hidden_count (self->plan, map.name);
            json_integer_set (count, json_integer_value (count) + !is_companion (map.name));
            continue;
        }
        bool is_hidden = is_companion (map.name), of_collection = is_hidden || entry.is_collection;
        self->has_collections = self->has_collections || of_collection;
        //  The job in an expired lease returns to its queue.
        if (entry.left && part->moment + entry.left <= self->now && !is_hidden)
            continue;
        self->entries += !is_hidden;
        self->memory += entry_size_for (entry.key.size, entry.value.size);
        if (entry.key.size > self->largest_key)
            self->largest_key = entry.key.size;
        size_t slack = of_collection ? DRAFT_LOG_SLACK : 0;
        if (entry.value.size > self->largest_value + slack)
            self->largest_value = entry.value.size - slack;
    }
    return true;
}

//  Converts a request of the form "map" NAME SETTING VALUE... to the form that the reply to CLUSTER has.
static json_t *
s_settings_of_order (bytes_t order)
{
    json_t *words = tree_to_json ((zgrid_bytes_t) { order.data, order.size }), *settings = json_object ();
    json_object_set (settings, "name", json_array_get (words, 1));
    for (size_t at = 2; at + 1 < json_array_size (words); at += 2)
        json_object_set (settings, json_string_value (json_array_get (words, at)),
                         json_array_get (words, at + 1));
    json_decref (words);
    return settings;
}

static uint64_t
s_setting (json_t *settings, const char *name)
{
    return map_setting_value (settings, map_settings_find (bytes_str (name)));
}

static bool
s_is_named (json_t *settings, const char *map)
{
    return bytes_equal (bytes_str (json_string_value (json_object_get (settings, "name"))), bytes_str (map));
}

static bool
s_evicts (json_t *settings)
{
    return map_policy_evicts_all (s_setting (settings, "policy"));
}

//  CLIENT TRACKING declares its map without giving it any settings.
static bool
s_is_only_tracked (json_t *map)
{
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        if (map_setting_value (map, number) != map_settings_list[number].usual)
            return false;
    return json_object_get (map, MAP_TRACKING_NAME) != NULL;
}

//  A map that an operator has already declared keeps its settings, and no declared map can change its mode.
static void
s_choose_settings (const tool_t *tool, restore_plan_t *plan, json_t *saved, bytes_t order, uint64_t entries)
{
    JSON_EACH (map, json_object_get (plan->cluster, "maps"))
        if (s_is_named (map, tool->map) && !(s_is_only_tracked (map) && s_setting (saved, "mode") == MAP_CP))
            plan->settings = json_incref (map);
    if (!plan->settings && saved && entries == 0) {
        plan->settings = json_incref (saved);
        plan->order = order;
    }
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        char text[MAP_WORD_MAX];
        uint64_t value = map_setting_value (saved, number);
        if (value != map_setting_value (plan->settings, number))
            tool_warn (tool, "map %s keeps its current %s, which was %s in the backup", tool->map,
                       map_settings_list[number].name, map_setting_print (number, value, text));
    }
}

//  True if the map that --map names stays a CP map, whatever its mode is in the backup.
static bool
s_stays_cp (const tool_t *tool, const restore_plan_t *plan, uint64_t entries)
{
    JSON_EACH (map, json_object_get (plan->cluster, "maps"))
        if (s_is_named (map, tool->map))
            return s_setting (map, "mode") == MAP_CP;
    return entries > 0;
}

//  Lists the backup's AP maps in plan->hidden, unless one is being restored into a CP map.
static void
s_find_ap_maps (const tool_t *tool, restore_plan_t *plan, uint64_t entries)
{
    mp_reader_t reader = mp_of (buf_bytes (&plan->manifest->orders));
    bytes_t order;
    plan->hidden = json_object ();
    if (tool->map_explicit && s_stays_cp (tool, plan, entries))
        return;
    for (uint32_t at = 0; at < plan->manifest->orders_count && mp_raw (&reader, &order); at++) {
        json_t *map = s_settings_of_order (order);
        if (s_setting (map, "mode") == MAP_AP)
            json_object_set_new (plan->hidden, cluster_text (map, "name"), json_integer (0));
        json_decref (map);
    }
}

static void
s_warn_about_hidden (const tool_t *tool, restore_plan_t *plan)
{
    const char *map;
    json_t *count;
    json_object_foreach (plan->hidden, map, count)
    {
        plan->omits_hidden |= json_integer_value (count) > 0;
        if (json_integer_value (count))
            tool_warn (tool,
                       "%lld entries of map %s were hidden when it was declared AP, and are left out; to get "
                       "them back, run `zgrid map revert %s` and then `zgrid restore %s --map %s --merge`",
                       (long long) json_integer_value (count), map, map, plan->directory, map);
    }
}

//  Restoring a whole cluster replaces the settings of the maps that have already been declared in it.
static bool
s_check_weakening (const tool_t *tool, const restore_plan_t *plan)
{
    mp_reader_t reader = mp_of (buf_bytes (&plan->manifest->orders));
    bytes_t order;
    bool weakens = false;
    for (uint32_t at = 0; at < plan->manifest->orders_count && mp_raw (&reader, &order); at++) {
        json_auto_t *saved = s_settings_of_order (order);
        JSON_EACH (declared, json_object_get (plan->cluster, "maps"))
            if (s_is_named (saved, cluster_text (declared, "name"))) {
                map_settings_t before = map_settings_of (declared), after = map_settings_of (saved);
                after.protected |= before.protected; // Such a map makes the restore fail instead
                weakens |= durability_warn_weakened (tool, cluster_text (declared, "name"), &before, &after);
            }
    }
    return !weakens || plan->is_confirmed
           || tool_reject (tool,
                           "the saved map settings protect data less than the current ones; rerun with "
                           "--yes to confirm them, or restore each map with --map. Nothing was restored");
}

//  Reads the map settings in the backup. `entries` is the current size of the map that --map names. Returns
//  true if any map will evict entries.
static bool
s_read_settings (const tool_t *tool, restore_plan_t *plan, s_contents_t *contents, uint64_t entries)
{
    mp_reader_t reader = mp_of (buf_bytes (&plan->manifest->orders));
    json_t *maps = json_copy (json_object_get (plan->cluster, "maps")), *saved = NULL;
    bytes_t order, saved_order = { NULL, 0 };
    for (uint32_t at = 0; at < plan->manifest->orders_count && mp_raw (&reader, &order); at++) {
        json_t *map = s_settings_of_order (order);
        if (tool->map_explicit && s_is_named (map, tool->map)) {
            json_decref (saved);
            saved = json_incref (map);
            saved_order = order;
            contents->found = true;
        }
        if (!tool->map_explicit || map == saved)
            json_array_append (maps, map);
        json_decref (map);
    }
    if (tool->map_explicit && contents->found)
        s_choose_settings (tool, plan, saved, saved_order, entries);
    bool evicts = false;
    JSON_EACH (map, maps) {
        evicts = evicts || s_evicts (map);
        plan->evicts_volatile |= s_setting (map, "policy") == MAP_POLICY_VOLATILE_LRU;
        plan->idles = plan->idles || s_setting (map, "idle");
    }
    json_decref (saved);
    json_decref (maps);
    return evicts;
}

//  ------------------------------------------------------------------------------------------------
//  The cluster

static json_t *
s_hello (zgrid_client_t *client)
{
    return member_link_fetch (member_link_of (client), "HELLO", NULL);
}

//  A limit of 0 means none. That is also assumed of members that do not answer.
static void
s_add_limit (uint64_t *sum, json_int_t limit)
{
    *sum = limit <= 0 || *sum > UINT64_MAX - (uint64_t) limit ? UINT64_MAX : *sum + (uint64_t) limit;
}

static void
s_raise_limit (uint64_t *most, json_int_t limit)
{
    if (limit <= 0 || (uint64_t) limit > *most)
        *most = limit <= 0 ? UINT64_MAX : (uint64_t) limit;
}

//  HELLO is not relayed, so the connected member's size limits stand in for those of a member behind it.
static void
s_add_member (s_capacity_t *self, member_link_t link)
{
    json_t *stats = member_link_fetch (link, "STATS", NULL), *hello = s_hello (link.client);
    s_add_limit (&self->bytes, cluster_number (stats, "capacity_bytes"));
    s_add_limit (&self->entries, cluster_number (stats, "capacity_entries"));
    s_raise_limit (&self->key_max, cluster_number (hello, "key_max"));
    s_raise_limit (&self->value_max, cluster_number (hello, "value_max"));
    self->used_bytes += (uint64_t) cluster_number (stats, "used_bytes");
    self->used_entries += (uint64_t) cluster_number (stats, "entries");
    self->evicts = self->evicts || cluster_number (stats, "evicting");
    self->evicts_volatile |= cluster_number (stats, "evicting_volatile") != 0;
    json_decref (stats);
    json_decref (hello);
}

static s_capacity_t
s_capacity (const tool_t *tool, json_t *cluster)
{
    s_capacity_t capacity = { .evicts = false };
    member_clients_t clients = { .tool = tool };
    json_t *members = json_object_get (cluster, "members");
    if (json_array_size (members) <= 1) {
        s_add_member (&capacity, member_link_of (tool->client));
        return capacity;
    }
    member_clients_follow (&clients, cluster);
    JSON_EACH (member, members)
        if (!cluster_flag (member, "witness"))
            s_add_member (&capacity, member_clients_find (&clients, cluster_text (member, "name")));
    member_clients_end (&clients);
    return capacity;
}

//  Restoring a whole cluster needs `admin`, which the user should hear before being told to empty it.
static int
s_check_permission (const tool_t *tool)
{
    json_auto_t *hello = s_hello (tool->client);
    const char *rights = json_string_value (json_object_get (hello, "rights"));
    bool allowed = !rights;
    //  The text has the form "read,write:PATTERN admin"
    for (const char *at = rights; at && *at && !allowed; at += strspn (at, " ,")) {
        size_t size = strcspn (at, " ,:");
        allowed = bytes_equal (bytes_of (at, size), bytes_str ("admin"));
        at += at[size] == ':' ? strcspn (at, " ") : size;
    }
    return allowed
               ? EXIT_DONE
               : tool_fail (tool, ZGRID_DENIED,
                            "this user may not administer the cluster; use a key with the admin permission");
}

static uint64_t
s_count_entries (const tool_t *tool, json_t *cluster)
{
    json_t *maps = map_list (tool, cluster, NULL);
    uint64_t sum = 0;
    JSON_EACH (map, maps) {
        const char *name = cluster_text (map, "name");
        uint64_t entries = 0;
        if (!bytes_equal (bytes_str (name), intent_map ())
            && zgrid_client_size (tool->client, name, &entries) == ZGRID_OK)
            sum += entries;
    }
    json_decref (maps);
    return sum;
}

//  Call this only if the cluster has no other entries.
static void
s_warn_about_kept (const tool_t *tool, json_t *cluster)
{
    zgrid_client_skip_kept (tool->client, false);
    uint64_t kept = s_count_entries (tool, cluster);
    zgrid_client_skip_kept (tool->client, true);
    if (kept)
        tool_warn (tool,
                   "the restore removes %" PRIu64 " kept entries; their owners put them back, unless the "
                   "backup has a value for the key",
                   kept);
}

//  Counts entries without locking clients out, which a cluster that is in use would notice.
static bool
s_is_cluster_empty (const tool_t *tool, json_t *cluster)
{
    uint64_t sum = s_count_entries (tool, cluster);
    if (sum == 0)
        s_warn_about_kept (tool, cluster);
    else
        tool_complain (tool,
                       "the cluster holds %" PRIu64
                       " entries; restore requires an empty cluster, or --map to restore one map. If an "
                       "interrupted run of this command stored these entries, the restore is complete",
                       sum);
    return sum == 0;
}

//  With --map, sets *entries to the size of that map. Returns an exit code.
static int
s_check_empty (const tool_t *tool, const restore_plan_t *plan, uint64_t *entries)
{
    bool restoring = cluster_has_finding (plan->cluster, "restoring");
    if (!tool->map_explicit)
        return restoring || s_is_cluster_empty (tool, plan->cluster) ? EXIT_DONE : EXIT_REFUSED;
    if (restoring) {
        tool_complain (
            tool,
            "the whole cluster is being restored; finish that, or cancel it with zgrid restore --abort");
        return EXIT_REFUSED;
    }
    int status = zgrid_client_size (tool->client, tool->map, entries);
    if (status != ZGRID_OK)
        return tool_fail (tool, status, zgrid_client_error (tool->client));
    if (*entries == 0 || plan->merge)
        return EXIT_DONE;
    tool_complain (tool,
                   "map %s holds %" PRIu64
                   " entries; add --merge to restore only the missing keys, as after an interruption, or "
                   "first empty the map with: zgrid --map %s destroy --yes",
                   tool->map, *entries, tool->map);
    return EXIT_REFUSED;
}

static bool
s_check_size (const tool_t *tool, const char *what, size_t size, uint64_t limit)
{
    if (size > limit)
        tool_complain (tool,
                       "the backup has a %s of %zu bytes, but limits.%s_max is %" PRIu64
                       "; raise it on every member. "
                       "Nothing was restored",
                       what, size, what, limit);
    return size <= limit;
}

//  Exceeding a limit is an error unless entries are evicted, and the user has allowed that.
static bool
s_check_limit (const tool_t *tool, const restore_plan_t *plan, const char *limit, const char *unit,
               uint64_t needed, uint64_t room, bool evicts)
{
    if (needed <= room)
        return true;
    char text[200];
    snprintf (text, sizeof text, "the backup needs room for at least %" PRIu64 " %s, but %s leaves %" PRIu64,
              needed, unit, limit, room);
    if (evicts && plan->allows_eviction)
        tool_warn (tool, "%s, so entries will be evicted", text);
    else if (evicts)
        tool_complain (tool,
                       "%s; raise the limit, or add --allow-eviction to keep what fits. Nothing was restored",
                       text);
    else
        tool_complain (tool,
                       "%s; raise the limit, or set the eviction policy lru or s3fifo and add "
                       "--allow-eviction. Nothing was restored",
                       text);
    return evicts && plan->allows_eviction;
}

static uint64_t
s_left (uint64_t limit, uint64_t used)
{
    return limit > used ? limit - used : 0;
}

static bool
s_check_room (const tool_t *tool, const restore_plan_t *plan, const s_contents_t *contents,
              s_capacity_t capacity)
{
    json_int_t copies = cluster_number (plan->cluster, "copies_now");
    uint64_t replicas = copies > 1 ? (uint64_t) copies : 1;
    //  Entries that are already there may be those of the backup, unless the map is known to be empty
    if (!tool->map_explicit || plan->merge)
        capacity.used_bytes = capacity.used_entries = 0;
    uint64_t max_entries = s_setting (plan->settings, "max_entries"),
             max_bytes = s_setting (plan->settings, "max_bytes");
    bool map_evicts = s_evicts (plan->settings)
                      || (s_setting (plan->settings, "policy") == MAP_POLICY_NODE && capacity.evicts);
    return s_check_size (tool, "key", contents->largest_key, capacity.key_max)
           && s_check_size (tool, "value", contents->largest_value, capacity.value_max)
           && s_check_limit (tool, plan, "memory.limit or memory.process", "bytes including replicas",
                             contents->memory * replicas, s_left (capacity.bytes, capacity.used_bytes),
                             capacity.evicts)
           && s_check_limit (tool, plan, "memory.entries", "entries including replicas",
                             contents->entries * replicas, s_left (capacity.entries, capacity.used_entries),
                             capacity.evicts)
           && (!max_entries
               || s_check_limit (tool, plan, "the map's max_entries", "entries", contents->entries,
                                 max_entries, map_evicts))
           && (!max_bytes
               || s_check_limit (tool, plan, "the map's max_bytes", "bytes", contents->memory, max_bytes,
                                 map_evicts));
}

static bool
s_allows_collections (const tool_t *tool, const restore_plan_t *plan)
{
    return strcmp (cluster_text (plan->settings, "mode"), "ap") != 0
           || tool_reject (tool,
                           "map %s has collections in the backup, but is now an AP map, which cannot hold "
                           "them; restore it into a cluster where it is a CP map. Nothing was restored",
                           tool->map);
}

static bool
s_allows_min_sync (const tool_t *tool, const restore_plan_t *plan)
{
    mp_reader_t reader = mp_of (buf_bytes (&plan->manifest->orders));
    uint64_t needed = 0, copies = (uint64_t) cluster_number (plan->cluster, "copies");
    bytes_t order;
    for (uint32_t at = 0; at < plan->manifest->orders_count && mp_raw (&reader, &order); at++) {
        json_t *map = s_settings_of_order (order);
        needed = s_setting (map, "min_sync") > needed ? s_setting (map, "min_sync") : needed;
        json_decref (map);
    }
    return needed <= copies
           || tool_reject (tool,
                           "a map in the backup has min_sync %" PRIu64
                           ", but the replication factor is %" PRIu64 "; run `zgrid set copies %" PRIu64
                           "`, and rerun this command. Nothing was restored",
                           needed, copies, needed);
}

int
restore_check (tool_t *tool, restore_plan_t *plan)
{
    int code = tool->map_explicit ? EXIT_DONE : s_check_permission (tool);
    uint64_t entries = 0;
    plan->cluster = code == EXIT_DONE ? cluster_read_current (tool, &code) : NULL;
    archive_follow_clock (plan->cluster);
    if (plan->cluster)
        code = s_check_empty (tool, plan, &entries);
    if (code != EXIT_DONE)
        return code;
    if (!tool->map_explicit && !s_allows_min_sync (tool, plan))
        return EXIT_REFUSED;
    if (!plan->manifest->has_old_hashes && cluster_number (plan->cluster, "level") < FEATURE_HASH_SWEEP) {
        tool_complain (tool, "the backup needs a newer format level; upgrade all members and run "
                             "`zgrid upgrade finish`. Nothing was restored");
        return EXIT_REFUSED;
    }
    if (!tool->map_explicit && !s_check_weakening (tool, plan))
        return EXIT_USAGE;
    s_find_ap_maps (tool, plan, entries);
    s_contents_t contents = { .plan = plan,
                              .map = bytes_str (tool->map_explicit ? tool->map : NULL),
                              .now = archive_now (),
                              .found = plan->manifest->map.size > 0 };
    if (!archive_check (tool, plan->directory, plan->manifest, s_measure, &contents))
        return EXIT_USAGE;
    s_warn_about_hidden (tool, plan);
    bool evicts = s_read_settings (tool, plan, &contents, entries);
    if (tool->map_explicit && !contents.found) {
        tool_complain (tool, "%s does not contain a map named %s; check the name", plan->directory,
                       tool->map);
        return EXIT_NO;
    }
    if (contents.has_collections && !s_allows_collections (tool, plan))
        return EXIT_REFUSED;
    s_capacity_t capacity = s_capacity (tool, plan->cluster);
    plan->value_max = capacity.value_max;
    capacity.evicts = capacity.evicts || evicts;
    if (!tool->map_explicit)
        plan->evictions = evictions_begin_cluster (tool, capacity.evicts || plan->evicts_volatile
                                                             || capacity.evicts_volatile);
    return s_check_room (tool, plan, &contents, capacity) ? EXIT_DONE : EXIT_REFUSED;
}

void
restore_plan_clear (restore_plan_t *plan)
{
    json_decref (plan->cluster);
    json_decref (plan->settings);
    json_decref (plan->hidden);
}

//  ------------------------------------------------------------------------------------------------
//  The outcome

const char *
restore_remedy (int status)
{
    switch (status) {
        case ZGRID_NOMEM:
            return "raise the limit that was reached or set an eviction policy, and";
        case ZGRID_TOOBIG:
            return "raise the limit that was exceeded on every member, and";
        case ZGRID_DENIED:
            return "use the key of a user with that permission, and";
        default:
            return "fix what `zgrid check` reports, and";
    }
}

#define S_USABLE                                                                                             \
    "the rest is restored and clients can use it. For a cache that may lose entries, --allow-eviction "      \
    "makes that a success. If you need every entry, raise the memory limits, "

//  The same command would be refused now, because its target is no longer empty.
static const char *
s_eviction_advice (const tool_t *tool)
{
    return tool->map_explicit ? S_USABLE "and rerun this command with --merge"
                              : S_USABLE
               "destroy the maps that `zgrid map list` shows, and rerun this command";
}

int
restore_sum_up (const tool_t *tool, const restore_plan_t *plan, uint64_t entries, uint64_t kept,
                double seconds)
{
    json_t *summary = tool->json
                          ? json_pack ("{s:I, s:f}", "entries", (json_int_t) entries, "seconds", seconds)
                          : NULL;
    archive_warn_about_transactions (plan->manifest, summary);
    int code = evictions_report (&plan->evictions, tool, plan->allows_eviction, s_eviction_advice (tool))
                       && !plan->omits_hidden
                   ? EXIT_DONE
                   : EXIT_PARTLY;
    if (tool->json) {
        if (plan->evictions.count)
            json_object_set_new (summary, "evicted", json_integer ((json_int_t) plan->evictions.count));
        if (tool->map_explicit)
            json_object_update_new (summary,
                                    json_pack ("{s:s, s:I}", "map", tool->map, "kept", (json_int_t) kept));
        int printed = tool_print_json (summary);
        return printed == EXIT_DONE ? code : printed;
    }
    terminal_printf (stderr, "zgrid: restored %" PRIu64 " entries%s%s in %.2f s", entries,
                     tool->map_explicit ? " of map " : "", tool->map_explicit ? tool->map : "", seconds);
    if (plan->evictions.count)
        fprintf (stderr, "; %" PRIu64 " entries were evicted meanwhile", plan->evictions.count);
    if (kept)
        fprintf (stderr, "; %" PRIu64 " keys already existed and were not changed", kept);
    fputc ('\n', stderr);
    return code;
}
