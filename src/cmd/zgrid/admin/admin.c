//  admin: changes by operators: set, recover, disconnect (map: map.c). Each sends one ADMIN
//  record, an array of words, for the cluster's coordinator, or for the member's router.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/zgrid/queries/all_stats.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/durability.h"
#include "cmd/zgrid/command_line/removal.h"
#include "cmd/zgrid/command_line/commands.h"

#define RECOVER_WARNING "recover will discard any entries that only the lost replicas had"

static struct {
    bool all, refound, accept_data_loss;
    const char *node;
} s_options;

int
cluster_order (tool_t *self, const char *const *words, size_t count, zgrid_entry_t *entry)
{
    return member_link_order (member_link_of (self->client), self->map, words, count, entry);
}

int
cluster_refused (const tool_t *self, int status, const zgrid_entry_t *entry)
{
    //  For any other operation, TIMEOUT means that the request was not executed.
    if (status == ZGRID_TIMEOUT || status == ZGRID_MAYBE)
        return tool_report (self, status,
                            "no coordinator answered in time; the request may still take effect, so run "
                            "`zgrid status` before you repeat it");
    //  The generic texts of these statuses are about keys and requests, and would obscure the server's reason
    bool generic = status == ZGRID_NOTFOUND || status == ZGRID_EXISTS || status == ZGRID_MISMATCH
                   || status == ZGRID_MALFORMED;
    if (generic && entry->error && *entry->error)
        return tool_report (self, status, entry->error);
    return tool_fail (self, status, entry->error ? entry->error : zgrid_client_error (self->client));
}

static int
s_carry_out (const tool_t *self, member_link_t link, const char *const *words, size_t count)
{
    zgrid_entry_t entry;
    int status = member_link_order (link, self->map, words, count, &entry);
    if (status != ZGRID_OK) {
        tool_t asker = *self;
        asker.client = link.client;
        return cluster_refused (&asker, status, &entry);
    }
    if (self->json) {
        json_t *object = json_pack ("{s:s}", "status", "OK");
        if (!object || !json_set_bytes (object, "text", entry.value)) {
            json_decref (object);
            return tool_fail (self, ZGRID_NOMEM, NULL);
        }
        return tool_print_json (object);
    }
    tool_print_escaped (entry.value);
    if (entry.value.size)
        putchar ('\n');
    return EXIT_DONE;
}

int
cluster_carry_out (tool_t *self, const char *const *words, size_t count)
{
    return s_carry_out (self, member_link_of (self->client), words, count);
}

//  Redis users try `set KEY VALUE` first, so this takes precedence over other errors.
static bool
s_check_setting (const tool_t *tool)
{
    if (!tool->operand_count
        || options_index ("copies|replicas|min_sync|name|on_lost|voters", tool->operands[0]) >= 0)
        return true;
    return tool_reject (
        tool,
        "set changes cluster settings (copies, min_sync, name, on_lost or voters), not %s; to store a "
        "value, use: zgrid put KEY VALUE",
        tool->operands[0]);
}

COMMAND (set, HELP_ADMIN + 2, 2, 2,
         "copies N | set min_sync 1|2 | set name NAME | set on_lost refuse|wipe | set voters 1|3|5",
         "Change a cluster setting (to store a value, use put)", .check_operands = s_check_setting,
         .examples = "set copies 3")
{
    const char *name = tool->operands[0], *value = tool->operands[1];
    int64_t number = 0;
    if (strcmp (name, "replicas") == 0)
        name = "copies";
    if (strcmp (name, "copies") == 0 || strcmp (name, "voters") == 0) {
        if (!tool_integer (value, 1, 1000, &number))
            return tool_complain (tool, "%s must be %s, not %s", name, *name == 'c' ? "1 to 7" : "1, 3 or 5",
                                  value);
    } else if (strcmp (name, "min_sync") == 0) {
        if (!tool_integer (value, 1, VIEW_FLOOR, &number))
            return tool_complain (tool, "min_sync must be 1 or 2, not %s; for more, use `zgrid map set`",
                                  value);
    } else if (strcmp (name, "on_lost") == 0) {
        if (strcmp (value, "refuse") && strcmp (value, "wipe"))
            return tool_complain (tool, "on_lost must be refuse or wipe, not %s", value);
    }
    int status;
    json_auto_t *before = cluster_fetch_current (tool->client, tool->map, &status);
    int code = cluster_carry_out (tool, (const char *[]) { "set", name, value }, 3);
    if (code == EXIT_DONE && strcmp (name, "copies") == 0)
        durability_warn_copies (tool, before, number);
    if (code == EXIT_DONE && strcmp (name, "min_sync") == 0)
        durability_warn_floor (tool, before, number);
    if (code == EXIT_DONE && strcmp (name, "on_lost") == 0 && strcmp (value, "wipe") == 0
        && strcmp (cluster_text (before, "on_lost"), "refuse") == 0)
        tool_warn (tool, "a partition that loses all its replicas will now restart empty, in every map");
    if (code == EXIT_DONE && strcmp (name, "name") == 0)
        fputs ("hint: set the same cluster.name on every member before its next restart\n", stderr);
    return code;
}

//  The number of partitions without a usable replica, or -1 after an error that has set *code.
static json_int_t
s_count_lost (tool_t *self, int *code)
{
    json_auto_t *tree = cluster_read (self, code);
    if (!tree)
        return -1;
    json_t *lost = json_object_get (cluster_health (tree), "lost");
    json_int_t count = json_is_integer (lost) ? json_integer_value (lost) : -1;
    if (count < 0)
        *code = tool_report (self, ZGRID_UNAVAILABLE,
                             "this server has not joined a cluster yet; see `zgrid check`");
    return count;
}

//  The coordinator works on one request for a few seconds at most, so it is repeated while it makes progress.
static int
s_recover_all (tool_t *self)
{
    int code = EXIT_DONE;
    json_int_t total = s_count_lost (self, &code), left = total;
    while (left > 0) {
        zgrid_entry_t entry;
        json_int_t before = left;
        int status = cluster_order (self, (const char *[]) { "recover", "all", "accept-data-loss" }, 3,
                                    &entry);
        if (status != ZGRID_OK)
            return cluster_refused (self, status, &entry);
        left = s_count_lost (self, &code);
        if (left >= before)
            return tool_report (self, ZGRID_TRYAGAIN,
                                "some partitions are still unavailable; see `zgrid check`, and try again");
    }
    if (left < 0)
        return code;
    if (self->json)
        return tool_print_json (json_pack ("{s:s, s:I}", "status", "OK", "recovered", total));
    printf ("recovered %lld partition%s\n", (long long) total, total == 1 ? "" : "s");
    return EXIT_DONE;
}

static int
s_check_recover (const tool_t *tool)
{
    if (s_options.refound + s_options.all + (tool->operand_count == 1) != 1)
        return tool_complain (tool, "recover requires one of a partition number, --all and --force-quorum");
    if (!s_options.accept_data_loss)
        return tool_complain (
            tool,
            "this permanently discards the lost replicas' data; rerun with --accept-data-loss to confirm");
    return EXIT_DONE;
}

static int
s_force_quorum (tool_t *tool)
{
    return cluster_carry_out (tool, (const char *[]) { "refound", "accept-data-loss" }, 2);
}

//  A restarted member refuses HELLO until it has a quorum, so only a lazy client can send it the request.
static int
s_recover_while_starting (tool_t *tool, const char *reason)
{
    bool awaits_quorum;
    const char *server = zgrid_client_starting_server (&awaits_quorum);
    if (!s_options.refound || !awaits_quorum)
        return tool_report (tool, ZGRID_TIMEOUT, reason);
    int code = s_check_recover (tool);
    if (code != EXIT_DONE)
        return code;
    char endpoint[256];
    snprintf (endpoint, sizeof endpoint, "%s", server);
    zgrid_client_options_t options = tool->client_options;
    if (options.cluster && *options.cluster)
        return tool_report (tool, ZGRID_TIMEOUT,
                            "a member that is waiting for a quorum cannot confirm its cluster's name; check "
                            "its address, and repeat the command without the name in the URL");
    if (!options.endpoints || options.endpoints == tool->endpoint) // A URL also has the credentials
        options.endpoints = endpoint;
    options.lazy = true;
    int status = zgrid_client_new (&tool->client, &options);
    if (status != ZGRID_OK)
        return tool_fail (tool, status, NULL);
    tool_warn (tool, "in the cluster at %s, " RECOVER_WARNING, endpoint);
    code = s_force_quorum (tool);
    zgrid_client_destroy (&tool->client);
    return code;
}

COMMAND (recover, HELP_ADMIN + 9, 0, 1,
         "PARTITION --accept-data-loss | recover --all --accept-data-loss | recover --force-quorum "
         "--accept-data-loss",
         "Recover from lost partitions or a lost quorum", .examples = "recover 7 --accept-data-loss",
         .while_starting = s_recover_while_starting,
         OPTIONS (FLAG ("all", s_options.all, "Recover all lost partitions"),
                  FLAG ("force-quorum", s_options.refound,
                        "Force a new quorum with this server as the only voter"),
                  FLAG ("accept-data-loss", s_options.accept_data_loss,
                        "Confirm that the lost replicas' data is discarded permanently")))
{
    int code = s_check_recover (tool);
    if (code != EXIT_DONE)
        return code;
    removal_announce (tool, RECOVER_WARNING);
    if (s_options.refound)
        return s_force_quorum (tool);
    if (s_options.all)
        return s_recover_all (tool);
    int64_t number;
    if (!tool_integer (tool->operands[0], 0, 16383, &number))
        return tool_complain (tool, "invalid partition number: %s", tool->operands[0]);
    return cluster_carry_out (tool, (const char *[]) { "recover", tool->operands[0], "accept-data-loss" }, 3);
}

//  Connections belong to one member.
COMMAND (disconnect, HELP_MONITORING + 12, 1, 1, "CLIENT [--node MEMBER]",
         "Close a connection listed by `zgrid clients`", .examples = "disconnect $id --node n1",
         OPTIONS (STRING ("node", "MEMBER", s_options.node, "The member that has the connection")))
{
    const char *const words[] = { "disconnect", tool->operands[0] };
    all_stats_t members;
    int code = EXIT_NO;
    if (!s_options.node)
        return cluster_carry_out (tool, words, 2);
    if (all_stats_begin (&members, tool, s_options.node, &code))
        code = s_carry_out (tool, all_stats_link (&members, 0), words, 2);
    all_stats_end (&members);
    return code;
}
