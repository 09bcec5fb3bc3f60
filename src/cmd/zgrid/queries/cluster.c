//  cluster: see cluster.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/view/map_settings_text.h"
#include "cmd/zgrid/terminal/progress.h"
#include "protocol/slot.h"

#define TRIES 3 // A member can restart again between two requests

static json_t *
s_request (zgrid_client_t *client, const char *map, const char *part, int *status)
{
    zgrid_entry_t entry;
    zgrid_bytes_t value = zgrid_str (part ? part : "");
    *status = zgrid_client_call (client, "CLUSTER", map, NULL, part ? &value : NULL, NULL, &entry);
    json_t *tree = *status == ZGRID_OK && entry.has_value ? tree_to_json (entry.value) : NULL;
    if (json_is_object (tree) || *status != ZGRID_OK)
        return tree;
    json_decref (tree);
    *status = ZGRID_WRONGTYPE;
    return NULL;
}

//  True if the reply has the fields that a member sends once it knows its cluster.
static bool
s_describes_cluster (json_t *tree, const char *part)
{
    json_int_t partitions = cluster_number (tree, "partitions");
    bool brief = part && strcmp (part, "moves") == 0;
    return partitions >= 1 && partitions <= (json_int_t) SLOT_COUNT && json_is_object (cluster_health (tree))
           && json_array_size (json_object_get (tree, "members")) > 0
           && (brief
               || (json_is_array (json_object_get (tree, "table"))
                   && json_is_array (json_object_get (tree, "maps"))));
}

json_t *
cluster_fetch (zgrid_client_t *client, const char *map, const char *part, int *status)
{
    for (unsigned tries = 0; tries < TRIES; tries++) {
        json_t *tree = s_request (client, map, part, status);
        if (!tree || s_describes_cluster (tree, part))
            return tree;
        json_decref (tree);
        //  A starting member refuses HELLO. The client retries it until its timeout, and records the reason.
        *status = zgrid_client_call (client, "HELLO", map, NULL, NULL, NULL, NULL);
        if (*status != ZGRID_OK)
            return NULL;
    }
    *status = ZGRID_WRONGTYPE;
    return NULL;
}

static bool
s_has_left (json_t *tree)
{
    return strcmp (cluster_text (tree, "state"), "LEFT") == 0;
}

json_t *
cluster_fetch_current (zgrid_client_t *client, const char *map, int *status)
{
    json_auto_t *tree = cluster_fetch (client, map, NULL, status);
    if (!tree || !s_has_left (tree))
        return json_incref (tree);
    *status = ZGRID_UNAVAILABLE;
    JSON_EACH (member, json_object_get (tree, "members")) {
        char address[VIEW_NAME_MAX + 2];
        snprintf (address, sizeof address, "@%s", cluster_text (member, "name"));
        json_auto_t *current = s_request (client, map, address, status);
        if (current && s_describes_cluster (current, NULL) && !s_has_left (current))
            return json_incref (current);
        if (current)
            *status = ZGRID_UNAVAILABLE;
    }
    return NULL;
}

static int
s_fail (const tool_t *self, int status)
{
    if (status == ZGRID_WRONGTYPE)
        return tool_report (self, status, "invalid reply to CLUSTER: it does not describe a cluster");
    return tool_fail_client (self, status);
}

json_t *
cluster_read (tool_t *self, int *code)
{
    int status;
    json_t *tree = cluster_fetch (self->client, self->map, NULL, &status);
    if (!tree)
        *code = s_fail (self, status);
    return tree;
}

json_t *
cluster_read_current (tool_t *self, int *code)
{
    int status;
    json_t *tree = cluster_fetch_current (self->client, self->map, &status);
    if (!tree)
        *code = s_fail (self, status);
    return tree;
}

json_t *
cluster_read_findings (tool_t *self, int *code)
{
    int status;
    json_t *tree = s_request (self->client, self->map, NULL, &status);
    if (status == ZGRID_TIMEOUT)
        *code = tool_report (
            self, status,
            "the server accepted the connection but does not answer health checks, so its "
            "beacon thread may be stuck; see its log, and ask another member if there is one");
    else if (!tree)
        *code = s_fail (self, status);
    return tree;
}

json_t *
cluster_health (json_t *tree)
{
    return json_object_get (tree, "health");
}

bool
cluster_has_finding (json_t *tree, const char *name)
{
    JSON_EACH (finding, json_object_get (tree, "findings"))
        if (strcmp (cluster_text (finding, "name"), name) == 0)
            return true;
    return false;
}

json_int_t
cluster_number (json_t *map, const char *name)
{
    return json_integer_value (json_object_get (map, name));
}

bool
cluster_flag (json_t *map, const char *name)
{
    return json_is_true (json_object_get (map, name));
}

bool
cluster_member_responds (json_t *member)
{
    return strcmp (cluster_text (member, "status"), "SUSPECT") != 0 || cluster_flag (member, "slow");
}

const char *
cluster_text (json_t *map, const char *name)
{
    const char *text = json_string_value (json_object_get (map, name));
    return text && *text ? text : "-";
}

const char *
cluster_text_at (json_t *array, size_t index)
{
    const char *text = json_string_value (json_array_get (array, index));
    return text && *text ? text : "-";
}

uint64_t
map_setting_value (json_t *map, unsigned number)
{
    json_t *value = json_object_get (map, map_settings_list[number].name);
    uint64_t read = map_settings_list[number].usual;
    if (json_is_integer (value))
        read = (uint64_t) json_integer_value (value);
    else if (json_is_string (value))
        map_setting_read (number, bytes_str (json_string_value (value)), &read);
    return read;
}

map_settings_t
map_settings_of (json_t *map)
{
    map_settings_t settings = { .name = "" };
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        map_settings_put (&settings, number, map_setting_value (map, number));
    return settings;
}

partition_key_t *
cluster_partition_keys (uint32_t partitions)
{
    partition_key_t *keys = calloc (partitions, sizeof *keys);
    uint32_t found = 0;
    for (unsigned number = 0; keys && found < partitions; number++) {
        partition_key_t key;
        int size = snprintf (key, sizeof key, "%u", number);
        uint32_t partition = slot_partition (slot_of_key (bytes_of (key, (size_t) size)), partitions);
        if (keys[partition][0])
            continue;
        memcpy (keys[partition], key, sizeof key);
        found++;
    }
    return keys;
}

bool
cluster_has_old_hashes (json_t *tree)
{
    const view_t view = { .level = (uint8_t) cluster_number (tree, "level"),
                          .hash_sweep = (uint64_t) cluster_number (tree, "converting") };
    return view_format (&view).has_old_hashes;
}

void
cluster_await_conversion (tool_t *self)
{
    constexpr double quiet_seconds = 2;
    constexpr double wait_seconds = 60;
    double began = progress_now ();
    for (bool is_announced = false;; nanosleep (&(struct timespec) { .tv_nsec = 50000000 }, nullptr)) {
        int status;
        json_auto_t *tree = cluster_fetch_current (self->client, self->map, &status);
        double waited = progress_now () - began;
        if (!tree || !cluster_number (tree, "converting"))
            return;
        if (waited >= wait_seconds) {
            tool_warn (self,
                       "the conversion continues in the background; `zgrid upgrade` shows when it is done");
            return;
        }
        if (!is_announced && waited >= quiet_seconds) {
            terminal_printf (stderr, "zgrid: waiting for the members to convert data in an old format\n");
            is_announced = true;
        }
    }
}
