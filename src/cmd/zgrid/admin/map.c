//  map: the settings of maps: create, set, reset, revert, show, list.
//  SPDX-License-Identifier: MPL-2.0
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "cluster/view/map_change.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/queries/durability.h"
#include "map_impact.h"
#include "cmd/zgrid/command_line/text_table.h"

static struct {
    bool yes, all;
    const char *mode, *min_sync;
} s_options;

//  ------------------------------------------------------------------------------------------------
//  Showing

static json_t *
s_map_json (json_t *map)
{
    json_t *object = json_pack ("{s:s}", "name", cluster_text (map, "name"));
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        char text[MAP_WORD_MAX];
        uint64_t value = map_setting_value (map, number);
        json_object_set_new (object, map_settings_list[number].name,
                             map_setting_is_word (number)
                                 ? json_string (map_setting_print (number, value, text))
                                 : json_integer ((json_int_t) value));
    }
    static const char *const s_more[] = { "declared", "entries", "bytes" };
    for (size_t at = 0; at < sizeof s_more / sizeof *s_more; at++)
        if (json_object_get (map, s_more[at]))
            json_object_set (object, s_more[at], json_object_get (map, s_more[at]));
    return object;
}

//  Scripts read the list by the position of its columns, so only a terminal gets those after `events`.
static bool
s_has_column (unsigned number)
{
    return number <= MAP_SETTING_events || terminal_is_attached (stdout);
}

static void
s_print_list (json_t *list)
{
    text_table_t table = { 0 };
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        const char *name = map_settings_list[number].name;
        bool is_set = false;
        JSON_EACH (map, list)
            is_set |= map_setting_value (map, number) != map_settings_list[number].usual;
        if (s_has_column (number))
            text_table_add (&table, "%s%s:%zu", is_set ? "" : "~", name,
                            strlen (name) < 8 ? 8 : strlen (name));
    }
    text_table_add (&table, "!>entries:10\t!>bytes:10\t!name\n");
    JSON_EACH (map, list) {
        char text[MAP_WORD_MAX];
        for (unsigned number = 0; number < MAP_SETTINGS; number++)
            if (s_has_column (number))
                text_table_add (&table, "%s",
                                map_setting_print_units (number, map_setting_value (map, number), text));
        text_table_add (&table, json_object_get (map, "entries") ? "%lld" : "?",
                        cluster_number (map, "entries"));
        text_table_add (&table, json_object_get (map, "bytes") ? "%lld" : "?", cluster_number (map, "bytes"));
        text_table_add (&table, "%s\n", cluster_text (map, "name"));
    }
    text_table_print (&table, stdout);
}

static void
s_print_one (json_t *map)
{
    char text[MAP_WORD_MAX];
    text_table_t table = { 0 };
    text_table_add (&table, ":11\t\n");
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        text_table_add (&table, "%s\t%s\n", map_settings_list[number].name,
                        map_setting_print_units (number, map_setting_value (map, number), text));
    text_table_print (&table, stdout);
}

//  The declaration of a map in the cluster's reply, or an empty one. The caller owns it.
static json_t *
s_declared (json_t *tree, const char *name)
{
    JSON_EACH (map, json_object_get (tree, "maps"))
        if (strcmp (cluster_text (map, "name"), name) == 0)
            return json_incref (map);
    return json_pack ("{s:s}", "name", name);
}

//  name NULL: all maps.
static int
s_show (tool_t *self, const char *name)
{
    int code = EXIT_DONE;
    json_t *tree = cluster_read_current (self, &code), *map;
    if (!tree)
        return code;
    bool complete = true;
    json_t *list = name ? json_pack ("[o]", s_declared (tree, name)) : map_list (self, tree, &complete);
    json_decref (tree);
    if (!complete)
        tool_warn (self, "a member did not answer, so sizes are unknown and maps may be missing");
    size_t index;
    for (index = json_array_size (list); !name && !s_options.all && index-- > 0;)
        if (map_is_internal (zgrid_str (cluster_text (json_array_get (list, index), "name"))))
            json_array_remove (list, index);
    if (self->json) {
        json_t *answer = json_array ();
        json_array_foreach (list, index, map) json_array_append_new (answer, s_map_json (map));
        code = tool_print_json (answer);
    } else if (name)
        s_print_one (json_array_get (list, 0));
    else
        s_print_list (list);
    json_decref (list);
    return code == EXIT_DONE && !complete ? EXIT_PARTLY : code;
}

//  ------------------------------------------------------------------------------------------------
//  Changing

//  Returns `text`.
static const char *
s_small (const char *word, char text[MAP_SENTENCE_MAX])
{
    snprintf (text, MAP_SENTENCE_MAX, "%s", word);
    for (char *at = text; *at; at++)
        *at = (char) tolower ((unsigned char) *at);
    return text;
}

//  Prints the values that a setting accepts, and their format.
static int
s_refuse (tool_t *self, unsigned number, const char *word)
{
    char sentence[MAP_SENTENCE_MAX];
    map_kind_t kind = map_settings_list[number].kind;
    return tool_complain (self, "%s%s, not %s", map_setting_explain (number, sentence),
                          kind == MAP_KIND_TIME   ? " (30s, 500ms)"
                          : kind == MAP_KIND_SIZE ? " (4G, 4GiB, 4294967296)"
                                                  : "",
                          *word ? word : "an empty string");
}

static int
s_unknown (tool_t *self, const char *word)
{
    char names[MAP_SENTENCE_MAX] = "";
    for (unsigned number = 0; number < MAP_SETTINGS; number++)
        snprintf (names + strlen (names), sizeof names - strlen (names), "%s%s", number ? ", " : "",
                  map_settings_list[number].name);
    return tool_complain (self, "unknown map setting %s; expected one of %s", word, names);
}

//  Works out the settings that a request will lead to. Returns false if the cluster is going to refuse it.
//  Without the reply to CLUSTER, the map is taken to have the default settings.
static bool
s_predict (json_t *cluster, const char *const *words, size_t count, map_settings_t *before,
           map_settings_t *after)
{
    bytes_t pairs[2 * MAP_SETTINGS];
    char why[MAP_SENTENCE_MAX];
    json_t *map = s_declared (cluster, words[1]);
    *before = map_settings_of (map);
    if (json_object_get (map, "mode"))
        snprintf (before->name, sizeof before->name, "%s", words[1]);
    json_decref (map);
    for (size_t at = 2; at < count; at++)
        pairs[at - 2] = bytes_str (words[at]);
    *after = *before;
    json_int_t copies = cluster ? cluster_number (cluster, "copies") : VIEW_COPIES_MAX;
    return map_settings_change (after, (uint8_t) copies, pairs, count - 2, why) == ZGRID_OK
           && map_change_is_allowed (before, after, why);
}

//  Rejects a change that makes a setting ineffective, or sets one that is.
static bool
s_check_effect (const tool_t *self, const char *map, const map_settings_t *before,
                const map_settings_t *after)
{
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        char text[MAP_SENTENCE_MAX];
        if (map_setting_has_no_effect (after, number)
            && (before->mode != after->mode
                || map_settings_get (before, number) != map_settings_get (after, number)))
            return tool_reject (self,
                                "%s has no effect on an AP map, so map %s was not changed; use a CP map, or "
                                "keep that setting at its default",
                                map_setting_describe (after, number, text), map);
    }
    return true;
}

//  Sends "map" NAME and pairs of words, unless the settings look like a mistake.
static int
s_apply (tool_t *self, const char *const *words, size_t count)
{
    int status;
    map_settings_t before, after;
    json_auto_t *cluster = cluster_fetch_current (self->client, self->map, &status);
    bool is_valid = s_predict (cluster, words, count, &before, &after);
    if (is_valid && !s_check_effect (self, words[1], &before, &after))
        return EXIT_USAGE;
    //  A map with entries cannot change its mode.
    if (is_valid && before.mode == after.mode
        && map_impact_announce (self, cluster, words[1], &before, &after) && !s_options.yes)
        return tool_complain (self,
                              "map %s was not changed, because most of its entries could be deleted; rerun "
                              "with --yes to confirm",
                              words[1]);
    int code = cluster_carry_out (self, words, count);
    if (!is_valid || code != EXIT_DONE)
        return code;
    durability_warn_weakened (self, words[1], &before, &after);
    if (after.min_sync > before.min_sync)
        durability_warn_min_sync (self, cluster, words[1], &after);
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        char text[MAP_SENTENCE_MAX];
        if (map_setting_has_no_effect (&after, number))
            tool_warn (self, "%s has no effect, because %s is an AP map; use a CP map if you need it",
                       map_setting_describe (&after, number, text), words[1]);
    }
    return code;
}

//  A small size without a unit was probably meant as megabytes or gigabytes.
static bool
s_check_unit (const tool_t *self, unsigned number, const char *word, uint64_t value)
{
    constexpr uint64_t plausible_bytes = 1 << 20;
    map_kind_t kind = map_settings_list[number].kind;
    if (kind == MAP_KIND_SIZE && value && value < plausible_bytes && !strpbrk (word, "BKMGTbkmgt"))
        return tool_reject (self, "the size %s has no unit; add B, K, M or G, as in %sM", word, word);
    return kind != MAP_KIND_TIME || tool_check_time_unit (self, word);
}

//  Sends "map" NAME and pairs of words, whose values may have units. Ignores case.
static int
s_set (tool_t *self, const char *name, const char *const *pairs, int count)
{
    const char *words[2 + 2 * MAP_SETTINGS] = { "map", name };
    char texts[MAP_SETTINGS][MAP_WORD_MAX], small[MAP_SENTENCE_MAX];
    if (count % 2 || count > 2 * MAP_SETTINGS)
        return tool_complain (self, "map set requires SETTING VALUE pairs");
    for (int at = 0; at < count; at += 2) {
        unsigned number = map_settings_find (bytes_str (s_small (pairs[at], small)));
        uint64_t value;
        if (number == MAP_SETTINGS)
            return s_unknown (self, pairs[at]);
        const char *word = map_setting_is_word (number) ? s_small (pairs[at + 1], small) : pairs[at + 1];
        if (!map_setting_read_units (number, bytes_str (word), &value))
            return s_refuse (self, number, pairs[at + 1]);
        if (!s_check_unit (self, number, word, value))
            return EXIT_USAGE;
        words[2 + at] = map_settings_list[number].name;
        words[3 + at] = map_setting_print (number, value, texts[at / 2]);
    }
    return s_apply (self, words, 2 + (size_t) count);
}

static int
s_reset (tool_t *self, const char *name)
{
    int status;
    json_auto_t *cluster = cluster_fetch_current (self->client, self->map, &status);
    json_auto_t *map = s_declared (cluster, name);
    map_settings_t before = map_settings_of (map), after = before;
    map_settings_reset (&after);
    int code = cluster_carry_out (self, (const char *[]) { "map", name, "reset" }, 3);
    if (code != EXIT_DONE)
        return code;
    durability_warn_weakened (self, name, &before, &after);
    if (after.min_sync == 1)
        return code;
    char text[MAP_WORD_MAX];
    tool_warn (self, "map %s keeps min_sync %s, because it is protected; use `zgrid map set` to change that",
               name, map_setting_print (MAP_SETTING_min_sync, after.min_sync, text));
    return code;
}

COMMAND (map, HELP_ADMIN + 3, 1, -1,
         "create MAP [--mode cp|ap] [--min-sync N] | map set MAP SETTING VALUE... [--yes] | map reset MAP |"
         " map revert MAP | map list [--all] | map show MAP",
         "Create, list and configure maps",
         .examples = "map create cache --mode ap\nmap set sessions ttl 30m",
         OPTIONS (FLAG ("yes", s_options.yes, "Confirm settings that delete most entries"),
                  FLAG ("all", s_options.all, "Include internal maps"),
                  STRING ("mode", "cp|ap", s_options.mode,
                          "Prefer consistency (cp) or availability (ap) in a network partition"),
                  STRING ("min-sync", "N", s_options.min_sync,
                          "Reject writes while fewer than N replicas are in sync")))
{
    const char *verb = tool->operands[0], *name = tool->operand_count > 1 ? tool->operands[1] : NULL;
    bool create = strcmp (verb, "create") == 0, one = tool->operand_count == 2;
    if (!create && (s_options.mode || s_options.min_sync))
        return tool_complain (tool, "--mode and --min-sync are only valid with map create");
    if (s_options.all && strcmp (verb, "list") != 0)
        return tool_complain (tool, "--all is only valid with map list");
    if (s_options.yes && strcmp (verb, "set") != 0)
        return tool_complain (tool, "--yes is only valid with map set");
    if (create && one) {
        //  The mode is always sent, so that asking for a CP map fails if the map is AP. It never changes.
        const char *pairs[] = { "mode", s_options.mode ? s_options.mode : "cp", "min_sync",
                                s_options.min_sync };
        return s_set (tool, name, pairs, s_options.min_sync ? 4 : 2);
    }
    if (strcmp (verb, "set") == 0 && tool->operand_count > 3)
        return s_set (tool, name, tool->operands + 2, tool->operand_count - 2);
    if (strcmp (verb, "reset") == 0 && one)
        return s_reset (tool, name);
    if (strcmp (verb, "revert") == 0 && one)
        return cluster_carry_out (tool, (const char *[]) { "map", name, verb }, 3);
    if (strcmp (verb, "show") == 0 && one)
        return s_show (tool, name);
    if (strcmp (verb, "list") == 0 && !name)
        return s_show (tool, NULL);
    return tool_complain (tool,
                          "usage: zgrid map create NAME [--mode cp|ap] [--min-sync N] | "
                          "set NAME SETTING VALUE... [--yes] | reset NAME | revert NAME | show NAME | list");
}
