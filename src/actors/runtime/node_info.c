//  node_info: see node_info.h.
//  SPDX-License-Identifier: MPL-2.0
#include "node_info.h"

#include <sys/random.h>
#include "monitoring/statistics/stats.h"

void
node_info_stats (const node_info_t *info, const stats_t *sum, const stats_t *parts, uint32_t part_count,
                 uint64_t now, buf_t *out)
{
    wire_add_map (out, STATS_FIELDS + 3 + (part_count ? 1 : 0));
    wire_add_named_text (out, "name", info->name);
    wire_add_named_text (out, "version", info->version);
    wire_add_named_uint (out, "uptime_ms", now - info->started);
    stats_encode (sum, out);
    if (!part_count)
        return;
    wire_add_text (out, "storage");
    wire_add_array (out, part_count);
    for (uint32_t at = 0; at < part_count; at++) {
        wire_add_map (out, STATS_FIELDS);
        stats_encode (&parts[at], out);
    }
}

void
node_info_table (const node_info_t *info, stats_table_t *table, uint64_t now, buf_t *out)
{
    bytes_t cursor = stats_table_cursor (table);
    wire_add_map (out, STATS_TABLE_PAIRS + 4 + (cursor.size > 0));
    wire_add_named_text (out, "name", info->name);
    wire_add_named_text (out, "version", info->version);
    wire_add_named_uint (out, "uptime_ms", now - info->started);
    wire_add_named_text (out, "table", stats_table_info (stats_table_which (table)).word);
    stats_table_encode (table, out);
    if (cursor.size) {
        wire_add_text (out, "cursor");
        wire_add_bytes (out, cursor);
    }
}

static bytes_t
s_find_cluster (bytes_t pairs)
{
    mp_reader_t reader = mp_of (pairs);
    for (bytes_t name, value; mp_bytes (&reader, &name) && mp_raw (&reader, &value);) {
        mp_reader_t encoded = mp_of (value);
        if (bytes_is (name, "cluster") && mp_bytes (&encoded, &value))
            return value;
    }
    return bytes_of (NULL, 0);
}

bool
node_info_set_view (node_info_t *self, buf_t *copies, const node_msg_t *message, const view_t *view)
{
    buf_t fresh = BUF_INIT;
    buf_add (&fresh, message->hello.data, message->hello.size);
    buf_add (&fresh, message->routes.data, message->routes.size);
    if (fresh.failed) {
        buf_clear (&fresh);
        return false;
    }
    buf_clear (copies);
    *copies = fresh;
    self->hello = bytes_of (fresh.data, message->hello.size);
    self->routes = bytes_of (fresh.data + message->hello.size, message->routes.size);
    self->cluster = s_find_cluster (self->hello);
    self->pairs = message->hello_pairs;
    self->view_version = view->version;
    self->era = view->era;
    return true;
}

bool
node_info_random (uint8_t random[SESSION_RANDOM])
{
    return getrandom (random, SESSION_RANDOM, 0) == SESSION_RANDOM;
}

static bool
s_is_protected (const view_t *, const map_settings_t *map)
{
    return map->protected;
}

static bool
s_is_mirrored (const view_t *, const map_settings_t *map)
{
    return map->mirrored;
}

static unsigned
s_policy (const view_t *view, const map_settings_t *map)
{
    return map->policy == MAP_POLICY_NODE ? view->agreed.policy : map->policy;
}

//  The limits of such a map are suspended, so it may evict when it is promoted.
static bool
s_is_limited_mirror (const view_t *view, const map_settings_t *map)
{
    return map->mirrored && (map->max_entries || map->max_bytes) && s_policy (view, map) != MAP_POLICY_NONE;
}

//  Adds a field to `fields` that lists the matching maps that the user may write. Returns false, and adds
//  nothing, if there are none.
static bool
s_list_maps (const view_t *view, const user_t *user, const char *field,
             bool (*matches) (const view_t *, const map_settings_t *), buf_t *fields)
{
    buf_t names = BUF_INIT;
    uint32_t count = 0;
    for (uint32_t at = 0; view && at < view->maps_count; at++) {
        const map_settings_t *map = &view->maps[at];
        if (matches (view, map) && (!user || users_may (user, RIGHT_WRITE, bytes_str (map->name)))) {
            wire_add_text (&names, map->name);
            count++;
        }
    }
    if (count) {
        wire_add_text (fields, field);
        wire_add_array (fields, count);
        buf_add (fields, names.data, names.size);
    }
    fields->failed |= names.failed;
    buf_clear (&names);
    return count > 0;
}

//  Tells a writer whether its map can evict, because the settings need the monitor permission. Returns false
//  if it adds no field.
static bool
s_add_evicts (const view_t *view, const user_t *user, bytes_t name, buf_t *fields)
{
    if (!view || name.size == 0 || (user && !users_may (user, RIGHT_WRITE, name)))
        return false;
    const map_settings_t *map = view_map (view, name);
    wire_add_named_uint (fields, "evicts", map->mode != MAP_AP && s_policy (view, map) != MAP_POLICY_NONE);
    return true;
}

//  Only AP maps need the time at which a request was sent, so other clusters' clients are spared the work.
static bool
s_wants_send_times (const view_t *view)
{
    for (uint32_t at = 0; view && at < view->maps_count; at++)
        if (view->maps[at].mode == MAP_AP)
            return true;
    return false;
}

void
node_info_hello (const node_info_t *info, const request_t *request, const uint8_t *session,
                 const user_t *user, const view_t *view, uint64_t wall, bool is_proxied, buf_t *out)
{
    buf_t tree = BUF_INIT, rights = BUF_INIT, names = BUF_INIT;
    uint32_t lists = s_list_maps (view, user, "protected", s_is_protected, &names);
    lists += s_list_maps (view, user, "mirrored", s_is_mirrored, &names);
    lists += s_list_maps (view, user, "mirrored_with_limits", s_is_limited_mirror, &names);
    bool has_evicts = s_add_evicts (view, user, request->map, &names);
    bool has_clock = s_wants_send_times (view);
    wire_add_map (&tree, info->pairs + 1 + (session ? 1 : 0) + (user ? 2 : 0) + info->is_isolated + is_proxied
                             + lists + has_evicts + has_clock);
    buf_add (&tree, info->hello.data, info->hello.size);
    wire_add_named_uint (&tree, "era", info->era);
    if (has_clock)
        wire_add_named_uint (&tree, "clock", wall);
    if (info->is_isolated)
        wire_add_named_uint (&tree, "isolated", 1);
    if (is_proxied)
        wire_add_named_uint (&tree, "proxied", 1);
    if (session) {
        wire_add_text (&tree, "session");
        wire_add_bytes (&tree, bytes_of (session, SESSION_SIZE));
    }
    if (user) {
        users_describe (user, &rights);
        buf_add (&rights, "", 1);
        wire_add_named_text (&tree, "user", user->name);
        wire_add_named_text (&tree, "rights", rights.failed ? "" : (const char *) rights.data);
        buf_clear (&rights);
    }
    buf_add (&tree, names.data, names.size);
    if (tree.failed || names.failed)
        wire_reply_error (out, request->id, ZGRID_NOMEM, "out of memory");
    else
        wire_reply (out, request->id, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) },
                    0, NULL);
    buf_clear (&names);
    buf_clear (&tree);
}

void
node_info_reply (const node_info_t *info, const request_t *request, buf_t *out)
{
    value_t value = { .kind = VALUE_TREE };
    switch (request->op) {
        case OP_HELLO:
            node_info_hello (info, request, NULL, NULL, NULL, 0, false, out);
            return;
        case OP_ROUTES:
            value.bytes = info->routes;
            break;
        default: // PING
            value = request->value;
            if (value.kind == VALUE_ATTACHED)
                value = value_nil ();
            break;
    }
    wire_reply (out, request->id, ZGRID_OK, value, 0, NULL);
}

option_set_t
node_info_wants (const request_t *request)
{
    options_t options;
    const char *why;
    if (request->op != OP_HELLO || !options_decode (request->options, &options, &why))
        return 0;
    return options.given & (OPT_views | OPT_events);
}
