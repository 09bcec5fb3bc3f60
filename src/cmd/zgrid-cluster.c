//  zgrid-cluster: see zgrid-cluster.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-cluster.h"

#include <stdio.h>
#include <string.h>

json_t *
cluster_fetch (zgrid_client_t *client, const char *map, const char *part, int *status)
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

json_t *
cluster_read (tool_t *self, int *code)
{
    int status;
    json_t *tree = cluster_fetch (self->client, self->map, NULL, &status);
    if (!tree)
        *code = tool_fail (self, status,
                           status == ZGRID_WRONGTYPE ? "invalid reply to CLUSTER: expected a map"
                                                     : zgrid_client_error (self->client));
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
    size_t index;
    json_t *finding;
    json_array_foreach (json_object_get (tree, "findings"), index, finding)
    {
        if (strcmp (cluster_text (finding, "name"), name) == 0)
            return true;
    }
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

const char *
cluster_text (json_t *map, const char *name)
{
    const char *text = json_string_value (json_object_get (map, name));
    return text && *text ? text : "-";
}

void
cluster_write_column (FILE *out, const char *text, size_t width)
{
    tool_write_escaped (out, zgrid_str (text));
    fprintf (out, "%*s  ", (int) (strlen (text) < width ? width - strlen (text) : 0), "");
}
