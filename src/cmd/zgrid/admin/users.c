//  users: who one is (whoami), and reloading every member's configuration, keys and users (reload).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/zgrid/queries/all_stats.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/text_table.h"

#define S_RELOAD_TIMEOUT_MS 10000
#define S_REPLACED 3 // Seconds

COMMAND (whoami, HELP_SECURITY + 1, 0, 0, "", "Show your user name and permissions")
{
    zgrid_entry_t entry;
    int status = zgrid_client_call (tool->client, "HELLO", tool->map, NULL, NULL, NULL, &entry);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    json_auto_t *tree = entry.has_value ? tree_to_json (entry.value) : NULL;
    if (!json_is_object (tree))
        return tool_report (tool, ZGRID_WRONGTYPE, "invalid reply to HELLO: expected a map");
    const char *user = json_string_value (json_object_get (tree, "user"));
    const char *rights = json_string_value (json_object_get (tree, "rights"));
    const char *name = cluster_text (tree, "name");
    int code = EXIT_DONE;
    if (tool->json)
        code = tool_print_json (
            json_pack ("{s:s?, s:s, s:s?}", "user", user, "member", name, "rights", rights));
    else if (user)
        terminal_printf (stdout, "%s on %s, permissions: %s\n", user, name,
                         rights && *rights ? rights : "nothing");
    else
        terminal_printf (stdout, "anonymous on %s: authentication is off, so every client has full access\n",
                         name);
    return code;
}

//  Lets one member read its folder anew. Returns its digest, which the caller frees; NULL: refused, and
//  reported.
static char *
s_reload (const tool_t *self, const char *name, member_link_t link)
{
    zgrid_entry_t entry;
    int status = member_link_order (link, self->map, (const char *[]) { "reload" }, 1, &entry);
    if (status == ZGRID_OK && entry.has_value)
        return strndup ((const char *) entry.value.data, entry.value.size);
    char text[512];
    snprintf (text, sizeof text, "%s: %s", name, zgrid_client_error (link.client));
    tool_fail (self, status, text);
    return NULL;
}

//  Lets all members read their folders once. Adds their digests, the last one of each. Returns whether all
//  have answered that are there: one that was started with the new key is let in by the second step. same:
//  whether the digests are equal; settled: whether no further reload is needed.
static bool
s_reload_all (const tool_t *self, const all_stats_t *all, json_t *members, bool *same, bool *settled)
{
    char *first = NULL;
    bool whole = all->silent == all->away;
    *same = *settled = true;
    for (size_t at = 0; at < all_stats_count (all); at++) {
        char *digest = s_reload (self, all_stats_name (all, at), all_stats_link (all, at));
        whole = whole && digest;
        if (!digest)
            continue;
        size_t size = strcspn (digest, "+");
        *settled = *settled && !digest[size];
        digest[size] = 0;
        json_object_set_new (members, all_stats_name (all, at), json_string (digest));
        *same = *same && (!first || strcmp (first, digest) == 0);
        if (first)
            free (digest);
        else
            first = digest;
    }
    free (first);
    return whole;
}

static void
s_print_changes (const char *member, json_t *settings)
{
    static const struct {
        const char *word, *text;
    } outcomes[] = { { "restart", "needs a restart" },
                     { "overridden", "not applied, because a flag or an environment variable overrides it" },
                     { "bootstrap", "not applied, because it only affects a new cluster" } };
    const char *name;
    json_t *outcome;
    text_table_t table = { 0 };
    text_table_add (&table, ":16\t\n");
    json_object_foreach (settings, name, outcome)
    {
        const char *text = json_is_string (outcome) ? json_string_value (outcome) : "?";
        for (size_t at = 0; at < sizeof outcomes / sizeof outcomes[0]; at++)
            if (strcmp (text, outcomes[at].word) == 0)
                text = outcomes[at].text;
        text_table_add (&table, "%s\t%s: %s\n", member, name, text);
    }
    text_table_print (&table, stdout);
}

//  Makes one member reread its configuration file, and adds what changed to `changes`. Sets *keys unless the
//  member is known to run without authentication. Returns false after reporting a failure.
static bool
s_reload_config (const tool_t *self, const char *name, member_link_t link, json_t *changes, bool *keys)
{
    zgrid_entry_t entry;
    int status = member_link_order (link, self->map, (const char *[]) { "reload", "config" }, 2, &entry);
    json_auto_t *tree = status == ZGRID_OK && entry.has_value ? tree_to_json (entry.value) : NULL;
    const char *error = tree ? json_string_value (json_object_get (tree, "error"))
                             : zgrid_client_error (link.client);
    bool good = tree && (!error || !*error);
    if (!tree || cluster_number (tree, "keys"))
        *keys = true;
    if (!good)
        tool_complain (self, "%s keeps its current settings: %s", name, error);
    else
        json_object_set (changes, name, json_object_get (tree, "settings"));
    const char *warning = json_string_value (json_object_get (tree, "warning"));
    if (warning && *warning)
        tool_warn (self, "on %s, %s", name, warning);
    const char *log_error = json_string_value (json_object_get (tree, "log_error"));
    if (log_error && *log_error) {
        tool_complain (self, "%s keeps writing to its old log file: %s", name, log_error);
        good = false;
    }
    if (!self->json)
        s_print_changes (name, json_object_get (tree, "settings"));
    return good;
}

COMMAND (reload, HELP_SECURITY + 2, 0, 0, "", "Make every member reload its configuration, keys and users")
{
    all_stats_t all;
    int code = EXIT_DONE;
    if (!all_stats_begin (&all, tool, NULL, &code))
        return code;
    //  A busy member can take longer to read its files than the second that it gets to report statistics.
    for (size_t at = 0; at < all_stats_count (&all) && !tool->timeout_ms; at++)
        all.clients.ships[at].link.timeout_ms = S_RELOAD_TIMEOUT_MS;
    json_t *changes = json_object ();
    bool configured = true, keys = false;
    for (size_t at = 0; at < all_stats_count (&all); at++)
        configured &= s_reload_config (tool, all_stats_name (&all, at), all_stats_link (&all, at), changes,
                                       &keys);
    const char *name;
    json_t *members = json_object (), *digest;
    bool same = true, settled = true, whole = !keys || s_reload_all (tool, &all, members, &same, &settled);
    //  A new key of members (keys rotate) takes three steps, and each of them all members. Connections are
    //  replaced between the last two
    for (int step = 2; step <= 3 && whole && same && !settled; step++) {
        if (step == 3)
            sleep (S_REPLACED);
        whole = s_reload_all (tool, &all, members, &same, &settled);
    }
    all_stats_end (&all);
    whole = whole && all.silent == 0;
    if (tool->json)
        tool_print_json (
            json_pack ("{s:b, s:O, s:O}", "same", same && whole, "members", members, "settings", changes));
    else {
        text_table_t table = { 0 };
        text_table_add (&table, ":16\t\n");
        json_object_foreach (members, name, digest)
            text_table_add (&table, "%s\t%s\n", name, json_string_value (digest));
        text_table_print (&table, stdout);
    }
    json_decref (members);
    json_decref (changes);
    if (!same)
        tool_complain (tool,
                       "the members have different keys or users; copy the key directory to every member");
    else if (!settled)
        tool_complain (tool, "the old member key is still accepted; run zgrid reload again");
    return configured && same && whole && settled ? EXIT_DONE : EXIT_NO;
}
