//  registrant: the C client's part in check_client_registry.py, which describes its commands.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <stdio.h>

#include <zgrid.h>

static zgrid_client_t *s_client;
static zgrid_presence_t *s_presence;
static zgrid_table_t *s_table;
static unsigned s_changes;

static void
s_count_change (void *arg, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    (void) arg;
    (void) key;
    (void) value;
    s_changes += event == ZGRID_TABLE_SET || event == ZGRID_TABLE_DEL;
}

static void
s_print_entry (void *arg, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    (void) arg;
    (void) event;
    printf (" %.*s=%.*s", (int) key.size, (const char *) key.data, (int) value.size,
            (const char *) value.data);
}

static bool
s_open (const char *map, const char *key)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    options.prefix = zgrid_str ("config/");
    options.on_change = s_count_change;
    options.max_entries = 100;
    zgrid_presence_destroy (&s_presence);
    zgrid_table_destroy (&s_table);
    s_changes = 0;
    return zgrid_presence_new (&s_presence, s_client, map, zgrid_str (key), zgrid_str ("here"), 3000)
               == ZGRID_OK
           && zgrid_table_new (&s_table, s_client, map, &options) == ZGRID_OK;
}

static bool
s_execute (const char *line)
{
    char map[64], key[64], why[320];
    if (sscanf (line, "open %63s %63s", map, key) == 2 && !s_open (map, key))
        return false;
    printf ("%s %d %s %d %u", zgrid_presence_state (s_presence) == ZGRID_PRESENCE_UP ? "up" : "down",
            zgrid_presence_error (s_presence, why, sizeof why),
            zgrid_table_stale (s_table) ? "stale" : "synced", zgrid_table_error (s_table, why, sizeof why),
            s_changes);
    zgrid_table_each (s_table, s_print_entry, NULL);
    return puts ("") != EOF && fflush (stdout) == 0;
}

int
main (int count, char **arguments)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = count == 2 ? arguments[1] : "";
    options.lazy = true;
    if (zgrid_client_new (&s_client, &options) != ZGRID_OK) {
        puts (zgrid_client_error (NULL));
        return 1;
    }
    //  The test waits for each answer, so no second line can hide in the buffer of stdin.
    char line[256];
    struct pollfd items[] = { { 0, POLLIN, 0 }, { zgrid_client_fd (s_client), POLLIN, 0 } };
    do {
        (void) zgrid_client_process (s_client);
        (void) poll (items, 2, zgrid_client_timeout (s_client));
    } while (!items[0].revents || (fgets (line, sizeof line, stdin) && s_execute (line)));
    zgrid_presence_destroy (&s_presence);
    zgrid_table_destroy (&s_table);
    zgrid_client_destroy (&s_client);
    return 0;
}
