//  watch: prints a key's value whenever it changes, or the changes to a prefix or a map.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/text/text_lines.h"
#include "host/clocks.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"

#define CURSOR_FILE_MAX (4u << 20) // Far more than the longest cursor
#define LOOK_MS 200
#define FIRST_LOOK_MS 5 // While it is not known yet whether the key exists
#define SHOWN_MAX 1000  // Bytes of a value; more with --json

static struct {
    bool values, snapshot;
    const char *prefix, *cursor, *cursor_file;
    uint64_t wait_ms, count;
} s_options;

//  What was printed last.
typedef struct {
    bool any, there;
    uint64_t version;
} s_seen_t;

static void
s_print_text (zgrid_bytes_t value, bool there, bool is_type)
{
    char when[40] = "";
    struct timespec now;
    struct tm parts;
    clock_gettime (CLOCK_REALTIME, &now);
    if (gmtime_r (&now.tv_sec, &parts))
        strftime (when, sizeof when, "%Y-%m-%dT%H:%M:%S", &parts);
    printf ("%s.%03dZ  ", when, (int) (now.tv_nsec / 1000000));
    size_t size = value.size;
    value.size = size < SHOWN_MAX ? size : SHOWN_MAX;
    if (is_type)
        printf ("(%.*s)", (int) value.size, (const char *) value.data);
    else if (there)
        tool_print_escaped (value);
    if (size > SHOWN_MAX)
        printf ("... (%zu bytes)", size);
    puts (there ? "" : "(no entry)");
}

static void
s_print_json (const tool_t *self, const zgrid_entry_t *entry, bool there, bool is_type)
{
    json_t *object = json_object ();
    bool good = object && json_set_bytes (object, "key", zgrid_str (self->operands[0]))
                && (!there || json_set_bytes (object, is_type ? "type" : "value", entry->value))
                && json_object_set_new (object, "version",
                                        there ? json_integer ((json_int_t) entry->version) : json_null ())
                       == 0;
    if (good)
        tool_print_json (object);
    else
        json_decref (object);
}

//  Prints the key's state unless it is the one that was printed last. Returns true if it printed. For a
//  collection, the value is the name of its type.
static bool
s_print_state (const tool_t *self, s_seen_t *seen, const zgrid_entry_t *entry, bool is_type)
{
    bool there = entry->status == ZGRID_OK;
    if (seen->any && seen->there == there && (!there || seen->version == entry->version))
        return false;
    *seen = (s_seen_t) { true, there, entry->version };
    if (self->json)
        s_print_json (self, entry, there, is_type);
    else
        s_print_text (entry->value, there, is_type);
    fflush (stdout);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  AP maps have no watches. A key is then polled through the near cache, and a map is
//  followed through its published events.

static bool
s_look (const tool_t *self, s_seen_t *seen, int *status)
{
    zgrid_entry_t entry;
    *status = zgrid_client_get (self->client, self->map, zgrid_str (self->operands[0]), NULL, &entry);
    return (*status == ZGRID_OK || *status == ZGRID_NOTFOUND) && s_print_state (self, seen, &entry, false);
}

static int
s_watch_key (tool_t *self)
{
    zgrid_near_cache_t near = ZGRID_NEAR_CACHE_INIT;
    double until = progress_now () + (double) s_options.wait_ms / 1000;
    s_seen_t seen = { 0 };
    uint64_t count = 0;
    bool silent = false;
    int status = zgrid_client_near_cache (self->client, &near);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    while (!ferror (stdout)) {
        count += s_look (self, &seen, &status);
        bool failed = status != ZGRID_OK && status != ZGRID_NOTFOUND;
        if (failed && (!seen.any || tool_exit_code (status) != EXIT_UNREACHABLE))
            return tool_fail_client (self, status);
        if (failed != silent)
            fputs (failed ? "zgrid: the key's primary is not responding\n"
                          : "zgrid: the key's primary is responding again\n",
                   stderr);
        silent = failed;
        if (s_options.count && count >= s_options.count)
            return EXIT_DONE;
        if (s_options.wait_ms && progress_now () >= until)
            return s_options.count ? EXIT_UNREACHABLE : EXIT_DONE;
        int soon = zgrid_client_timeout (self->client);
        struct pollfd ready = { .fd = zgrid_client_fd (self->client), .events = POLLIN };
        poll (&ready, 1, soon >= 0 && soon < LOOK_MS ? soon : LOOK_MS);
        zgrid_client_process (self->client);
    }
    return EXIT_PARTLY;
}

//  Takes over the cluster's state, which may be NULL.
static bool
s_publishes_events (const tool_t *self, json_t *tree)
{
    const char *events = "none";
    json_t *maps = json_object_get (tree, "maps");
    for (size_t at = 0; at < json_array_size (maps); at++)
        if (strcmp (cluster_text (json_array_get (maps, at), "name"), self->map) == 0)
            events = cluster_text (json_array_get (maps, at), "events");
    bool publishes = strcmp (events, "none") != 0;
    json_decref (tree);
    return publishes;
}

static int
s_fall_back (tool_t *self)
{
    if (self->operand_count)
        return s_watch_key (self);
    int code = EXIT_DONE;
    json_t *tree = cluster_read_current (self, &code);
    if (!tree)
        return code;
    if (s_publishes_events (self, tree))
        return tool_follow_key_events (self, s_options.count, s_options.wait_ms);
    char text[700];
    snprintf (text, sizeof text,
              "map %s does not publish events; enable them with: zgrid map set %s events all", self->map,
              self->map);
    return tool_report (self, ZGRID_MISMATCH, text);
}

//  ------------------------------------------------------------------------------------------------
//  The cursor file

static volatile sig_atomic_t s_stop_signal;

static void
s_on_signal (int number)
{
    s_stop_signal = number;
}

//  Sets *cursor to the file's first word, or to NULL if the file is missing or blank. The caller frees it.
static bool
s_load_cursor (const char *path, char **cursor)
{
    FILE *file = fopen (path, "re");
    *cursor = NULL;
    if (!file)
        return errno == ENOENT;
    uint8_t *content = malloc (CURSOR_FILE_MAX);
    size_t size = content ? fread (content, 1, CURSOR_FILE_MAX, file) : 0;
    bool good = content && !ferror (file);
    fclose (file);
    text_lines_t lines;
    bytes_t line, word = { .size = 0 };
    if (text_lines_open (&lines, bytes_of (content, size)) && good) {
        errno = EILSEQ;
        good = false;
    }
    while (good && word.size == 0 && text_lines_next (&lines, &line))
        word = text_lines_word (&line);
    if (word.size)
        good = (*cursor = strndup ((const char *) word.data, word.size)) != NULL;
    good = good && !lines.text.failed;
    text_lines_close (&lines);
    free (content);
    return good;
}

//  Replaces the file atomically, so that a crash leaves either the old or the new cursor.
static bool
s_store_cursor (const char *path, const char *cursor)
{
    char *temporary;
    if (asprintf (&temporary, "%s.new", path) < 0)
        return false;
    FILE *file = fopen (temporary, "we");
    bool good = file && fprintf (file, "%s\n", cursor) > 0 && fflush (file) == 0
                && fdatasync (fileno (file)) == 0;
    good = file && fclose (file) == 0 && good && rename (temporary, path) == 0;
    free (temporary);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Watches

typedef struct {
    tool_t *tool;
    zgrid_watch_options_t options;
    zgrid_watch_t *watch;
    bool plain;         // No option asks for more than the fallback can do, so a gap is not an error
    bool state_unknown; // The snapshot of a single key has not shown yet whether it exists
    s_seen_t seen;
    uint64_t printed;
    char *saved; // The cursor in the file, or NULL
    double save_at;
} s_watcher_t;

//  Uses the fields of a map's published events, as far as a watch knows them.
static bool
s_print_event (const tool_t *self, const zgrid_change_t *change)
{
    static const char *const reasons[] = { [ZGRID_CHANGE_DELETE] = "deleted",
                                           [ZGRID_CHANGE_EXPIRE] = "expired",
                                           [ZGRID_CHANGE_EVICT] = "evicted",
                                           [ZGRID_CHANGE_COLLECTION] = NULL };
    bool is_collection = change->kind == ZGRID_CHANGE_COLLECTION;
    bool with_value = s_options.values && change->kind == ZGRID_CHANGE_PUT;
    json_t *event = json_pack ("{s:s}", "event", zgrid_change_kind_name (change->kind));
    bool good = event && json_set_bytes (event, "map", zgrid_str (self->map))
                && json_set_bytes (event, "key", change->key)
                && json_object_update_new (event, json_pack ("{s:s*, s:I, s:I, s:s*}", "reason",
                                                             reasons[change->kind], "version",
                                                             (json_int_t) change->version, "at",
                                                             (json_int_t) clocks_ms (CLOCK_REALTIME), "node",
                                                             self->json ? NULL : "-"))
                       == 0
                && (!is_collection || json_set_bytes (event, "type", change->value))
                && (!s_options.values || (!with_value && !is_collection) || change->ttl_ms < 0
                    || json_object_set_new (event, "ttl_ms", json_integer (change->ttl_ms)) == 0)
                && (!with_value || json_set_bytes (event, "value", change->value));
    if (good)
        tool_print_event (self, event);
    json_decref (event);
    fflush (stdout);
    return good;
}

static bool
s_print_change (s_watcher_t *self, const zgrid_change_t *change)
{
    self->state_unknown = false;
    if (!self->tool->operand_count) {
        self->printed++;
        return s_print_event (self->tool, change);
    }
    bool is_collection = change->kind == ZGRID_CHANGE_COLLECTION;
    zgrid_entry_t entry = { .status = change->kind == ZGRID_CHANGE_PUT || is_collection ? ZGRID_OK
                                                                                        : ZGRID_NOTFOUND,
                            .value = change->value,
                            .version = change->version };
    self->printed += s_print_state (self->tool, &self->seen, &entry, is_collection);
    return true;
}

//  Returns false after reporting an error.
static bool
s_save_cursor (s_watcher_t *self)
{
    const char *path = s_options.cursor_file, *cursor = zgrid_watch_cursor (self->watch);
    self->save_at = progress_now () + LOOK_MS / 1000.0;
    if (!path || (self->saved && strcmp (self->saved, cursor) == 0))
        return true;
    free (self->saved);
    self->saved = strdup (cursor);
    return s_store_cursor (path, cursor)
           || tool_reject (self->tool, "cannot save the cursor in %s: %s", path, strerror (errno));
}

static int
s_reopen (s_watcher_t *self)
{
    fputs ("zgrid: some events were lost at this point\n", stderr);
    zgrid_watch_destroy (&self->watch);
    self->watch = zgrid_watch_start (self->tool->client, self->tool->map, &self->options);
    self->state_unknown = self->tool->operand_count > 0;
    return self->watch ? ZGRID_OK : ZGRID_NOMEM;
}

//  Waits briefly for a change and prints it. Returns ZGRID_OK also if there was none.
static int
s_receive (s_watcher_t *self)
{
    zgrid_change_t change;
    int status = zgrid_watch_next (self->watch, &change, self->state_unknown ? FIRST_LOOK_MS : LOOK_MS);
    if (status == ZGRID_TIMEOUT) {
        if (!self->state_unknown || zgrid_watch_behind (self->watch))
            return ZGRID_OK;
        change = (zgrid_change_t) { .kind = ZGRID_CHANGE_DELETE };
    } else if (status != ZGRID_OK)
        return zgrid_cursor_expired (status) && self->plain ? s_reopen (self) : status;
    return s_print_change (self, &change) ? ZGRID_OK : ZGRID_NOMEM;
}

static int
s_fail (const tool_t *self, int status)
{
    int code = tool_fail_client (self, status);
    if (s_options.cursor_file && zgrid_cursor_expired (status))
        tool_warn (self, "to start over, delete %s and use --snapshot", s_options.cursor_file);
    return code;
}

static void
s_on_state (void *arg, int state)
{
    (void) arg;
    if (state != ZGRID_STATE_CLOSED)
        fputs (state == ZGRID_STATE_CONNECTED ? "zgrid: reconnected to a member\n"
                                              : "zgrid: no member is responding; waiting to reconnect\n",
               stderr);
}

static int
s_follow (s_watcher_t *self)
{
    const tool_t *tool = self->tool;
    double until = progress_now () + (double) s_options.wait_ms / 1000;
    int code = EXIT_DONE;
    zgrid_client_on_state (tool->client, s_on_state, NULL);
    while (!s_stop_signal && (!s_options.count || self->printed < s_options.count)) {
        if (progress_now () >= self->save_at && !s_save_cursor (self))
            return EXIT_PARTLY;
        if (s_options.wait_ms && progress_now () >= until) {
            code = s_options.count ? EXIT_UNREACHABLE : EXIT_DONE;
            break;
        }
        int status = s_receive (self);
        //  The cursor is now past a change that nobody has seen, so it must not be saved
        if (ferror (stdout))
            return EXIT_PARTLY;
        if (status != ZGRID_OK)
            return s_fail (tool, status);
    }
    return s_save_cursor (self) ? code : EXIT_PARTLY;
}

static int
s_watch (s_watcher_t *self)
{
    tool_t *tool = self->tool;
    self->options.key = zgrid_str (tool->operand_count ? tool->operands[0] : NULL);
    self->options.prefix = zgrid_str (s_options.prefix);
    self->options.cursor = s_options.cursor ? s_options.cursor : self->saved;
    self->options.snapshot = s_options.snapshot || tool->operand_count;
    self->state_unknown = tool->operand_count && !self->options.cursor;
    self->plain = !s_options.prefix && !s_options.snapshot && !s_options.cursor && !s_options.cursor_file
                  && (!s_options.values || tool->operand_count);
    //  Scripts rely on the fields and the filter of published events, which a watch does not have. A user who
    //  may not read the cluster's state gets a watch.
    int status = ZGRID_OK;
    if (self->plain && !tool->operand_count
        && s_publishes_events (tool, cluster_fetch_current (tool->client, tool->map, &status)))
        return tool_follow_key_events (tool, s_options.count, s_options.wait_ms);
    if (tool_exit_code (status) == EXIT_UNREACHABLE)
        return tool_fail_client (tool, status);
    status = zgrid_watch_new (&self->watch, tool->client, tool->map, &self->options);
    if (self->plain && status == ZGRID_NOT_IN_AP_MODE)
        return s_fall_back (tool);
    if (status != ZGRID_OK)
        return s_fail (tool, status);
    //  Saving the cursor before exiting means that the next run repeats nothing
    struct sigaction action = { .sa_handler = s_on_signal, .sa_flags = (int) SA_RESETHAND };
    if (s_options.cursor_file) {
        sigaction (SIGINT, &action, NULL);
        sigaction (SIGTERM, &action, NULL);
    }
    return s_follow (self);
}

COMMAND (watch, HELP_STATE + 6, 0, 1,
         "[KEY | --prefix TEXT] [--snapshot] [--values] [--cursor CURSOR | --cursor-file FILE] [--count N] "
         "[--wait TIME]",
         "Follow the changes to a key, a prefix or a map", .uses_map = true,
         .examples = "watch --prefix config/ --snapshot --values",
         OPTIONS (WAIT (s_options.wait_ms), FLAG ("values", s_options.values, "Print values as well as keys"),
                  STRING ("prefix", "TEXT", s_options.prefix, "Only the keys that start with this text"),
                  FLAG ("snapshot", s_options.snapshot, "Print the existing entries before the changes"),
                  STRING ("cursor", "CURSOR", s_options.cursor, "Resume a watch from this cursor"),
                  STRING ("cursor-file", "FILE", s_options.cursor_file,
                          "Resume from the cursor in this file, and keep it up to date"),
                  COUNT (s_options.count, "Stop after N changes")))
{
    s_watcher_t watcher = { .tool = tool, .options = ZGRID_WATCH_OPTIONS_INIT };
    int code;
    if (tool->operand_count && s_options.prefix)
        code = tool_complain (tool, "a key and --prefix cannot be used together");
    else if (s_options.cursor && s_options.cursor_file)
        code = tool_complain (tool, "--cursor and --cursor-file cannot be used together");
    else if (s_options.cursor_file && !s_load_cursor (s_options.cursor_file, &watcher.saved))
        code = tool_complain (tool, "cannot read the cursor in %s: %s", s_options.cursor_file,
                              strerror (errno));
    else
        code = s_watch (&watcher);
    zgrid_watch_destroy (&watcher.watch);
    free (watcher.saved);
    if (s_stop_signal)
        raise (s_stop_signal);
    return code;
}
