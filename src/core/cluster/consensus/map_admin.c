//  map_admin: see map_admin.h.
//  SPDX-License-Identifier: MPL-2.0
#include "map_admin.h"

#include <stdio.h>

#include "base/text/args.h"
#include "protocol/feature.h"
#include "protocol/status.h"
#include "cluster/view/map_change.h"

static unsigned
s_refuse (char why[MAP_SENTENCE_MAX], unsigned status, const char *text)
{
    snprintf (why, MAP_SENTENCE_MAX, "%s", text);
    return status;
}

bool
map_admin_is_request (const bytes_t *words, size_t count)
{
    return count >= 3 && bytes_is (words[0], "map")
           && (count > 3 || bytes_is (words[2], "reset") || bytes_is (words[2], "revert"));
}

//  The router has already found the AP map empty (router/mode_guard.h).
static unsigned
s_revert (const view_t *view, map_settings_t *map, char why[MAP_SENTENCE_MAX])
{
    if (map->mode != MAP_AP)
        return s_refuse (why, ZGRID_MISMATCH, "only an AP map can be reverted, and this is a CP map");
    for (uint32_t at = 0; at < view->members_count; at++)
        if (member_is_missing (&view->members[at]))
            return s_refuse (why, ZGRID_MISMATCH,
                             "a member is unreachable and may still accept writes to this map; try again "
                             "when `zgrid members` shows no SUSPECT member");
    map->mode = MAP_CP;
    return ZGRID_OK;
}

//  CONFIG SET gives events to all databases, even unused ones. That must not fix their mode, so such a map
//  counts as undeclared.
static unsigned
s_change (const view_t *view, map_settings_t *map, const bytes_t *words, size_t count,
          char why[MAP_SENTENCE_MAX])
{
    uint8_t events = map->events;
    if ((events || map->classes) && map_settings_has_only_events (map))
        *map->name = 0;
    unsigned status = map_settings_change (map, view->copies, words, count, why);
    if (!*map->name && map->mode == MAP_AP && map->events == events)
        map->events = 0;
    if (map->mode == MAP_AP || view->level < FEATURE_KEYSPACE_CLASSES)
        map->classes = 0;
    return status;
}

static unsigned
s_store (view_t *view, const map_settings_t *map, bool is_declared, char why[MAP_SENTENCE_MAX])
{
    const char *later = map_settings_later (map, view->level);
    if (later) {
        snprintf (why, MAP_SENTENCE_MAX, "%s needs a newer format level; see `zgrid upgrade`", later);
        return ZGRID_MISMATCH;
    }
    if (!is_declared && view->maps_count >= VIEW_MAPS_MAX)
        return s_refuse (why, ZGRID_TOOBIG,
                         "at most 1,024 maps can have their own settings; reset one first");
    return view_set_map (view, map) ? ZGRID_OK : s_refuse (why, ZGRID_NOMEM, "out of memory");
}

//  A mirror names the last view that it has seen, and "off" always makes a new view. A delayed "on" therefore
//  cannot undo a promotion.
static unsigned
s_set_mirrored (view_t *view, const bytes_t *words, size_t count, bool *changed, char why[MAP_SENTENCE_MAX])
{
    bytes_t name = words[1];
    map_settings_t map = *view_map (view, name);
    bool is_declared = *map.name != 0, is_on = bytes_is (words[3], "on"), has_epoch = count == 5;
    uint64_t epoch = 0;
    if ((!is_on && !bytes_is (words[3], "off")) || (has_epoch && !(is_on && word_uint (words[4], &epoch)))
        || bytes_is (name, WIRE_MIRROR_MAP) || bytes_is (name, WIRE_INTENT_MAP))
        return s_refuse (why, ZGRID_MALFORMED,
                         "expected map NAME mirrored on [EPOCH] or off, with an application's map");
    if (view->level < FEATURE_MIRRORED_MAPS)
        return s_refuse (why, ZGRID_MISMATCH, "mirrored needs a newer format level; see `zgrid upgrade`");
    if (map.mirrored == is_on) {
        *changed |= !is_on;
        return ZGRID_OK;
    }
    if (has_epoch && (epoch != view->version || *changed))
        return s_refuse (why, ZGRID_MISMATCH, "the cluster's view has changed since that epoch");
    map.mirrored = is_on;
    memcpy (map.name, name.data, name.size);
    map.name[name.size] = 0;
    unsigned status = ZGRID_OK;
    if (!map.events && !map.classes && map_settings_has_only_events (&map))
        view_remove_map (view, name);
    else
        status = s_store (view, &map, is_declared, why);
    *changed |= status == ZGRID_OK;
    return status;
}

unsigned
map_admin_apply (view_t *view, const bytes_t *words, size_t count, bool *changed, char why[MAP_SENTENCE_MAX])
{
    bytes_t name = words[1];
    if (name.size == 0 || name.size > VIEW_MAP_MAX || memchr (name.data, 0, name.size))
        return s_refuse (why, ZGRID_MALFORMED,
                         "a map name must be 1 to 255 bytes long and contain no zero byte");
    if ((count == 4 || count == 5) && bytes_is (words[2], "mirrored"))
        return s_set_mirrored (view, words, count, changed, why);
    const map_settings_t before = *view_map (view, name);
    map_settings_t map = before;
    bool is_declared = *before.name != 0, resets = count == 3 && bytes_is (words[2], "reset");
    unsigned status = ZGRID_OK;
    if (resets)
        map_settings_reset (&map);
    else if (count == 3)
        status = s_revert (view, &map, why);
    else
        status = s_change (view, &map, words + 2, count - 2, why);
    if (status != ZGRID_OK)
        return status;
    if (!map_change_is_allowed (&before, &map, why))
        return ZGRID_DENIED;
    //  A map with nothing but default settings needs no declaration.
    if (resets && map.mode == MAP_CP && !map.protected && !map.mirrored) {
        if (is_declared)
            view_remove_map (view, name);
        *changed |= is_declared;
        return ZGRID_OK;
    }
    memcpy (map.name, name.data, name.size);
    map.name[name.size] = 0;
    status = s_store (view, &map, is_declared, why);
    *changed |= status == ZGRID_OK;
    return status;
}

unsigned
map_admin_set_events (view_t *view, const database_events_t *events, bool *changed,
                      char why[MAP_SENTENCE_MAX])
{
    map_settings_t map;
    for (uint32_t database = 0; database < events->count; database++) {
        if (!database_events_change (events, view, database, &map))
            continue;
        if (!map.events && !map.classes && map_settings_has_only_events (&map))
            view_remove_map (view, bytes_str (map.name));
        else if (!view_set_map (view, &map))
            return s_refuse (why, ZGRID_NOMEM, "out of memory");
        *changed = true;
    }
    return ZGRID_OK;
}

bool
map_admin_has_protected (const view_t *view)
{
    for (uint32_t at = 0; at < view->maps_count; at++)
        if (view->maps[at].protected)
            return true;
    return false;
}

void
map_admin_lift_protection (view_t *view)
{
    for (uint32_t at = 0; at < view->maps_count; at++)
        view->maps[at].protected = 0;
}
