//  mirror_old_hashes: until a cluster's upgrade is complete, some of its strings count as hashes
//  (data/old_formats/old_hash.h). Watches report them as strings; see mirror_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/zgrid/queries/cluster.h"
#include "data/old_formats/old_hash.h"
#include "mirror_impl.h"

//  Asking after a change has arrived is safe. If the source has converted its hashes in between, the watch
//  reports that conversion next.
static bool
s_ask_source (mirror_map_t *map, bool *has_old_hashes)
{
    zgrid_entry_t reply;
    int status = zgrid_client_call (map->session->source, "HELLO", "default", nullptr, nullptr, nullptr,
                                    &reply);
    if (!mirror_map_check_source (map, status))
        return false;
    json_auto_t *hello = tree_to_json (reply.value);
    *has_old_hashes = cluster_has_old_hashes (hello);
    return hello || copy_out_of_memory (&map->session->error);
}

//  The target's conversion ends automatically, so the mirror retries in that case.
static bool
s_check_target (mirror_map_t *map)
{
    copy_target_t *target = &map->session->target;
    json_auto_t *hello = mirror_state_hello (target);
    if (!hello || !cluster_has_old_hashes (hello))
        return hello;
    if (cluster_number (hello, "converting"))
        return copy_fail (
            target->error, ZGRID_BUSY,
            "map %s has a string that the target would mistake for a hash until it has converted "
            "its data; see `zgrid upgrade` there",
            map->name);
    return copy_fail (
        target->error, ZGRID_WRONGTYPE,
        "map %s has a string that the target would mistake for a hash; run `zgrid upgrade finish` "
        "there, and then run this command again",
        map->name);
}

bool
mirror_convert_old_hash (mirror_map_t *map, mirror_old_hashes_t *state, copy_entry_t *entry)
{
    if (!entry->present || entry->type != COPY_STRING || !old_hash_matches (entry->value))
        return true;
    if (!state->has_asked
        && (!s_ask_source (map, &state->source_has_them)
            || (!state->source_has_them && !s_check_target (map))))
        return false;
    state->has_asked = true;
    if (!state->source_has_them)
        return true;
    buf_reset (&state->elements);
    old_hash_to_elements (entry->value, &state->elements);
    entry->type = COPY_HASH;
    entry->value = buf_bytes (&state->elements);
    return !state->elements.failed || copy_out_of_memory (&map->session->error);
}
