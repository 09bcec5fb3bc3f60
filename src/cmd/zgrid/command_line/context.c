//  context: see context.h.
//  SPDX-License-Identifier: MPL-2.0
#include "context.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/text_input.h"
#include "base/text/text_lines.h"
#include "base/text/url.h"
#include "host/security/secret_file.h"
#include "host/sync_name.h"
#include "commands.h"
#include "server.h"

bool
context_path (char path[PATH_ROOM], const char *end)
{
    const char *config = getenv ("XDG_CONFIG_HOME"), *home = getenv ("HOME");
    bool own = config && *config == '/';
    int size = own ? snprintf (path, PATH_ROOM, "%s/zgrid%s", config, end)
                   : snprintf (path, PATH_ROOM, "%s/.config/zgrid%s", home ? home : "", end);
    return size < PATH_ROOM && (own || (home && *home == '/'));
}

//  Reads the file as editors save it. NULL, and why.
static json_t *
s_load (const char *path, json_error_t *error)
{
    buf_t file = BUF_INIT;
    text_lines_t lines;
    char block[4096];
    FILE *stream = fopen (path, "r");
    snprintf (error->text, sizeof error->text, "%s", stream ? "" : strerror (errno));
    if (!stream)
        return NULL;
    for (size_t size; (size = fread (block, 1, sizeof block, stream)) > 0;)
        buf_add (&file, block, size);
    fclose (stream);
    const char *wrong = text_lines_open (&lines, buf_bytes (&file));
    bytes_t text = text_input_unmark (buf_bytes (&lines.text));
    json_t *found = wrong ? NULL : json_loadb ((const char *) text.data, text.size, 0, error);
    if (wrong)
        snprintf (error->text, sizeof error->text, "%s", wrong);
    text_lines_close (&lines);
    buf_clear (&file);
    return found;
}

json_t *
context_read (const tool_t *self)
{
    char path[PATH_ROOM];
    json_error_t error;
    if (!context_path (path, "/contexts.json") || access (path, F_OK) != 0)
        return json_pack ("{s:{}}", "contexts");
    json_t *found = s_load (path, &error);
    if (json_is_object (json_object_get (found, "contexts")))
        return found;
    tool_complain (self, "%s: %s", path, found ? "invalid file: the contexts field is missing" : error.text);
    json_decref (found);
    return NULL;
}

bool
context_make_folder (void)
{
    char path[PATH_ROOM];
    return context_path (path, "") && sync_name_make_parents (path)
           && (mkdir (path, 0700) == 0 || errno == EEXIST);
}

//  Replaces the file in one step. Returns the exit code.
static int
s_write (const tool_t *self, json_t *contexts)
{
    char path[PATH_ROOM], other[PATH_ROOM];
    if (!context_path (path, "/contexts.json") || !context_path (other, "/contexts.json.new"))
        return tool_complain (self, "cannot locate the contexts file: set XDG_CONFIG_HOME or HOME");
    if (context_make_folder () && json_dump_file (contexts, other, JSON_INDENT (2)) == 0
        && chmod (other, 0600) == 0 && rename (other, path) == 0)
        return EXIT_DONE;
    tool_complain (self, "%s: %s", path, strerror (errno));
    return EXIT_PARTLY;
}

//  Whose key file names the servers: the one that `zgrid keys new` has written.
static const char *
s_standard_key (void)
{
    static char path[PATH_ROOM];
    return context_path (path, "/default.key") && access (path, F_OK) == 0 ? path : NULL;
}

bool
context_read_key (buf_t *why, const char *path, client_key_t *key)
{
    buf_t text = BUF_INIT;
    bool good = secret_file_read (path, KEYS_FILE_MAX, &text, why)
                && keys_read_client (key, path, buf_bytes (&text), why);
    secret_file_forget (&text);
    return good;
}

bool
context_apply (tool_t *self, const char *name)
{
    static json_t *s_found; // Its texts are used until the process ends
    const char *server = getenv ("ZGRID_SERVER"), *key = getenv ("ZGRID_KEY");
    if (!name && (self->endpoint || (server && *server)))
        return true;
    const char *error = name ? nullptr : server_check_environment (self->key != nullptr);
    if (error)
        return tool_reject (self, "%s", error);
    s_found = context_read (self);
    if (!s_found)
        return false;
    const char *meant = name ? name : json_string_value (json_object_get (s_found, "current"));
    json_t *context = meant ? json_object_get (json_object_get (s_found, "contexts"), meant) : NULL;
    if (!context && name)
        return tool_reject (self, "no context named %s; see zgrid context list", name);
    self->context = context ? meant : NULL;
    if (!self->endpoint)
        self->endpoint = json_string_value (json_object_get (context, "server"));
    if (!self->map)
        self->map = json_string_value (json_object_get (context, "map"));
    if (!self->key && !(key && *key))
        self->key = context ? json_string_value (json_object_get (context, "key")) : s_standard_key ();
    return true;
}

static int
s_list (const tool_t *self, json_t *all)
{
    const char *current = json_string_value (json_object_get (all, "current")), *name;
    json_t *context;
    if (self->json)
        return tool_print_json (json_incref (all));
    json_object_foreach (json_object_get (all, "contexts"), name, context)
    {
        const char *map = json_string_value (json_object_get (context, "map"));
        const char *server = json_string_value (json_object_get (context, "server"));
        const char *key = json_string_value (json_object_get (context, "key"));
        printf ("%c ", current && strcmp (current, name) == 0 ? '*' : ' ');
        tool_print_escaped (zgrid_str (name));
        printf ("  ");
        tool_print_escaped (zgrid_str (server ? server : "-"));
        if (map) {
            printf ("  --map ");
            tool_print_escaped (zgrid_str (map));
        }
        if (key) {
            printf ("  --key ");
            tool_print_escaped (zgrid_str (key));
        }
        putchar ('\n');
    }
    return EXIT_DONE;
}

//  Adding a context again for the same cluster keeps the fields that the command does not name. For another
//  cluster it fails, because everything that uses the name would go there.
static bool
s_carry_over (const tool_t *self, const char *name, json_t *previous, json_t *added)
{
    const char *identity = self->endpoint ? "server" : "key";
    if (!json_equal (json_object_get (previous, identity), json_object_get (added, identity)))
        return tool_reject (self,
                            "context %s already exists with another %s; choose another name, or first run "
                            "zgrid context remove %s",
                            name, identity, name);
    json_object_update_missing (added, previous);
    return true;
}

//  Changes the contexts. Returns the exit code; -1: they are to be written.
static int
s_change (const tool_t *self, json_t *all, const char *word, const char *name)
{
    json_t *contexts = json_object_get (all, "contexts"), *current = json_object_get (all, "current");
    bool known = json_object_get (contexts, name) != NULL;
    if (strcmp (word, "add") == 0) {
        if (!self->endpoint && !self->key)
            return tool_complain (
                self, "usage: zgrid --server ENDPOINT | --key FILE [--map NAME] context add NAME");
        const char *invalid;
        if (self->endpoint && !server_of (self->endpoint, &invalid))
            return tool_complain (self, "%s", invalid);
        if (self->endpoint && strchr (self->endpoint, '@') && url_is_intended (self->endpoint))
            return tool_complain (self, "a context does not store secrets; use --key FILE instead");
        char *key = self->key ? realpath (self->key, NULL) : NULL;
        if (self->key && !key)
            return tool_complain (self, "%s: %s", self->key, strerror (errno));
        json_t *added = json_pack ("{s:s*, s:s*}", "server", self->endpoint, "key", key);
        free (key);
        if (self->map_named)
            json_object_set_new (added, "map", json_string (self->map));
        if (known && !s_carry_over (self, name, json_object_get (contexts, name), added)) {
            json_decref (added);
            return EXIT_USAGE;
        }
        bool good = json_object_set_new (contexts, name, added) == 0;
        //  The first one is used from then on
        if (good && !known && !current && json_object_size (contexts) == 1)
            good = json_object_set_new (all, "current", json_string (name)) == 0;
        return good ? -1 : tool_complain (self, "the name is not valid UTF-8: %s", name);
    }
    if (strcmp (word, "use") == 0 && strcmp (name, "none") == 0) {
        json_object_del (all, "current");
        return -1;
    }
    if (strcmp (word, "use") != 0 && strcmp (word, "remove") != 0)
        return tool_complain (self, "no such command: context %s; expected add, use, remove or list", word);
    if (!known) {
        char text[300];
        snprintf (text, sizeof text, "no context named %s", name);
        return tool_report (self, ZGRID_NOTFOUND, text);
    }
    if (strcmp (word, "use") == 0)
        return json_object_set_new (all, "current", json_string (name)) ? EXIT_PARTLY : -1;
    json_object_del (contexts, name);
    if (json_is_string (current) && strcmp (json_string_value (current), name) == 0)
        json_object_del (all, "current");
    return -1;
}

static const char *
s_effective_options (const tool_t *tool)
{
    return tool->operand_count && strcmp (tool->operands[0], "add") == 0 ? "json|server|key|map" : "json";
}

COMMAND (context, HELP_OTHER + 1, 0, 2,
         "[list] | --server ENDPOINT [--map MAP] context add NAME | context use CONTEXT | context remove "
         "CONTEXT",
         "Save and switch between named clusters", .is_local = true, .effective_options = s_effective_options,
         .details = "To tie a context to one cluster, give its servers as a URL with ?cluster=NAME. "
                    "Commands then fail unless the servers have that cluster.name.",
         .examples = "-s 'zgrid://10.0.0.1/?cluster=prod' context add prod\ncontext use prod")
{
    const char *word = tool->operand_count ? tool->operands[0] : "list";
    bool list = strcmp (word, "list") == 0;
    if (list ? tool->operand_count > 1 : tool->operand_count != 2)
        return tool_complain (tool, "usage: zgrid context list | add NAME | use NAME | remove NAME");
    json_t *all = context_read (tool);
    if (!all)
        return EXIT_USAGE;
    int code = list ? s_list (tool, all) : s_change (tool, all, word, tool->operands[1]);
    if (code < 0)
        code = s_write (tool, all);
    json_decref (all);
    return code;
}
