//  zgrid-watch: prints an entry, and again each time it changes; without a key, what happens to a map's keys.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <string.h>
#include <time.h>

#include "zgrid-cluster.h"
#include "zgrid-progress.h"

#define LOOK_MS 200
#define SHOWN_MAX 1000 // Bytes of a value; more with --json

//  What was printed last.
typedef struct {
    bool any, there;
    uint64_t version;
} s_seen_t;

static void
s_print_text (zgrid_bytes_t value, bool there)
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
    if (there)
        tool_print_escaped (value);
    if (size > SHOWN_MAX)
        printf ("... (%zu bytes)", size);
    puts (there ? "" : "(no entry)");
}

static void
s_print_json (const tool_t *self, const zgrid_entry_t *entry, bool there)
{
    json_t *object = json_object ();
    bool good = object && json_set_bytes (object, "key", zgrid_str (self->operands[0]))
                && (!there || json_set_bytes (object, "value", entry->value))
                && json_object_set_new (object, "version",
                                        there ? json_integer ((json_int_t) entry->version) : json_null ())
                       == 0;
    if (good)
        tool_print_json (object);
    else
        json_decref (object);
}

//  Reads the entry, from the near cache as long as the owner has not said that it changed. True: it is
//  another one, and printed.
static bool
s_look (const tool_t *self, s_seen_t *seen, int *status)
{
    zgrid_entry_t entry;
    *status = zgrid_client_get (self->client, self->map, zgrid_str (self->operands[0]), NULL, &entry);
    bool there = *status == ZGRID_OK;
    if (!there && *status != ZGRID_NOTFOUND)
        return false;
    if (seen->any && seen->there == there && (!there || seen->version == entry.version))
        return false;
    *seen = (s_seen_t) { true, there, entry.version };
    if (self->json)
        s_print_json (self, &entry, there);
    else
        s_print_text (entry.value, there);
    fflush (stdout);
    return true;
}

static int
s_watch_key (tool_t *self)
{
    zgrid_near_cache_t near = ZGRID_NEAR_CACHE_INIT;
    double until = progress_now () + (double) self->wait_ms / 1000;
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
        if (self->count && count >= self->count)
            return EXIT_DONE;
        if (self->wait_ms && progress_now () >= until)
            return self->count ? EXIT_UNREACHABLE : EXIT_DONE;
        int soon = zgrid_client_timeout (self->client);
        struct pollfd ready = { .fd = zgrid_client_fd (self->client), .events = POLLIN };
        poll (&ready, 1, soon >= 0 && soon < LOOK_MS ? soon : LOOK_MS);
        zgrid_client_process (self->client);
    }
    return EXIT_PARTLY;
}

//  False: none, and reported.
static bool
s_has_events (tool_t *self, int *code)
{
    json_t *tree = cluster_read (self, code);
    const char *events = "none";
    if (!tree)
        return false;
    json_t *maps = json_object_get (tree, "maps");
    for (size_t at = 0; at < json_array_size (maps); at++)
        if (strcmp (cluster_text (json_array_get (maps, at), "name"), self->map) == 0)
            events = cluster_text (json_array_get (maps, at), "events");
    bool has = strcmp (events, "none") != 0;
    json_decref (tree);
    if (!has) {
        char text[700];
        snprintf (text, sizeof text,
                  "map %s does not publish events; enable them with: zgrid map set %s events all", self->map,
                  self->map);
        *code = tool_report (self, ZGRID_MISMATCH, text);
    }
    return has;
}

int
command_watch (tool_t *self)
{
    int code = EXIT_DONE;
    if (self->operand_count)
        return s_watch_key (self);
    if (!s_has_events (self, &code))
        return code;
    self->map_named = true;
    return command_events (self);
}
