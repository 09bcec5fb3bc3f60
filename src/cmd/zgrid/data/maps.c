//  maps: commands on a whole map, except load and dump.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "cmd/transfer/mirror/mirror_flaws.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/removal.h"

#define TRIES 3 // Of one step of an iteration

static struct {
    bool values, yes;
    const char *regex;
} s_options;

//  A page of a scan has neither the elements nor the type of a collection. The type takes the value's place.
static int
s_print_pair (const tool_t *self, zgrid_bytes_t key, zgrid_bytes_t value, bool is_collection)
{
    if (is_collection) {
        zgrid_entry_t entry;
        int status = zgrid_client_call (self->client, "EXISTS", self->map, &key, NULL, NULL, &entry);
        if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
            return tool_fail_client (self, status);
        if (!entry.has_value) // It has been deleted or replaced since the scan
            return EXIT_DONE;
        value = entry.value;
    }
    if (self->json) {
        json_t *object = json_object ();
        if (object && json_set_bytes (object, "key", key)
            && (!s_options.values || json_set_bytes (object, is_collection ? "type" : "value", value)))
            return tool_print_json (object);
        json_decref (object);
        return EXIT_REFUSED;
    }
    tool_print_escaped (key);
    if (is_collection)
        printf ("\t(%.*s)", (int) value.size, (const char *) value.data);
    else if (s_options.values) {
        putchar ('\t');
        tool_print_escaped (value);
    }
    return putchar ('\n') == EOF ? EXIT_PARTLY : EXIT_DONE;
}

COMMAND (scan, HELP_MAPS + 1, 0, 1, "[MATCH] [--regex REGEX] [--values]", "List the keys in a map",
         .uses_map = true, .examples = "scan 'user:*' --values",
         OPTIONS (FLAG ("values", s_options.values, "Print values as well as keys"),
                  STRING ("regex", "REGEX", s_options.regex,
                          "Print only keys that match this regular expression")))
{
    const char *match = tool->operand_count ? tool->operands[0] : NULL;
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    options.match = match;
    options.regex = s_options.regex;
    options.with_values = s_options.values;
    zgrid_iterator_t *iterator = zgrid_iterator_open (tool->client, tool->map, &options);
    if (!iterator)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    uint64_t count = 0;
    int status = ZGRID_OK, code = EXIT_DONE, tries = 0;
    while (status != ZGRID_NOTFOUND && code == EXIT_DONE) {
        zgrid_bytes_t key, value;
        status = zgrid_iterator_next (iterator, &key, &value);
        if (status == ZGRID_OK) {
            code = s_print_pair (tool, key, value,
                                 s_options.values && zgrid_iterator_is_collection (iterator));
            count++;
            tries = 0;
        } else if (status != ZGRID_NOTFOUND && ++tries == TRIES) {
            code = tool_fail_client (tool, status);
            code = count ? EXIT_PARTLY : code;
        }
    }
    zgrid_iterator_destroy (&iterator);
    return code;
}

//  Prints the number of entries in a map, or in a part of it.
static int
s_print_count (tool_t *self, const char *name, uint64_t count, int status)
{
    if (status == ZGRID_OK || status == ZGRID_PARTIAL)
        tool_finish_integer (self, ZGRID_OK, name, (int64_t) count);
    return status == ZGRID_OK ? EXIT_DONE : tool_fail_client (self, status);
}

COMMAND (size, HELP_MAPS + 2, 0, 0, "", "Print the number of entries in a map", .uses_map = true,
         .examples = "--map users size")
{
    uint64_t count = 0;
    int status = zgrid_client_size (tool->client, tool->map, &count);
    return s_print_count (tool, "size", count, status);
}

//  A protected map gets no warning, because the server is about to refuse.
static void
s_announce_destruction (const tool_t *self)
{
    bool is_protected;
    uint64_t count = 0;
    if (removal_check_protection (self->client, self->map, &is_protected) != ZGRID_OK || is_protected)
        return;
    int status = zgrid_client_size (self->client, self->map, &count);
    if (status != ZGRID_OK && status != ZGRID_MALFORMED)
        removal_announce (self, "destroy will delete all entries of map %s", self->map);
    else if (count)
        removal_announce (self, "destroy will delete all %" PRIu64 " entries of map %s", count, self->map);
}

static bool
s_check_confirmed (tool_t *tool)
{
    return s_options.yes
           || tool_reject (tool, "this deletes every entry in map %s; rerun with --yes to confirm",
                           tool->map);
}

//  The loss is recorded first, so that `zgrid promote` finds it even if this command is interrupted.
static int
s_destroy_mirrored (tool_t *tool)
{
    uint64_t count = 0;
    int recorded = mirror_flaws_set_destroyed (tool->client, tool->map, true);
    if (recorded != ZGRID_OK && recorded != ZGRID_EXISTS)
        return tool_fail_client (tool, recorded);
    zgrid_client_act_as_mirror (tool->client, true);
    int status = zgrid_client_destroy_map (tool->client, tool->map, &count);
    zgrid_client_act_as_mirror (tool->client, false);
    int code = s_print_count (tool, "removed", count, status);
    if (status == ZGRID_DENIED && recorded == ZGRID_OK) // Nothing was deleted
        (void) mirror_flaws_set_destroyed (tool->client, tool->map, false);
    return code;
}

COMMAND (destroy, HELP_MAPS + 3, 0, 0, "--yes", "Delete every entry in a map", .uses_map = true,
         .prepare = s_check_confirmed, .examples = "--map cache destroy --yes",
         OPTIONS (FLAG ("yes", s_options.yes, "Confirm the deletion")))
{
    uint64_t count = 0;
    s_announce_destruction (tool);
    if (removal_is_mirrored (tool->client, tool->map))
        return s_destroy_mirrored (tool);
    int status = zgrid_client_destroy_map (tool->client, tool->map, &count);
    return s_print_count (tool, "removed", count, status);
}
