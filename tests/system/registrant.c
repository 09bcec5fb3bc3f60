//  registrant: the C client's part in the tests of background work. registrants.py has its commands.
//  In addition, "grow BYTES" gives the entry a value of that size.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <zgrid.h>

static zgrid_client_t *s_client;
static zgrid_presence_t *s_presence;
static zgrid_table_t *s_table;
static zgrid_observer_t *s_observer;
static zgrid_lock_t *s_lock;
static zgrid_delivery_t *s_delivery;
static char s_table_key[64], s_leader[64];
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

static int
s_start (const char *kind, const char *map, const char *key, uint32_t lease_ms)
{
    if (strcmp (kind, "entry") == 0)
        return zgrid_presence_new (&s_presence, s_client, map, zgrid_str (key), zgrid_str ("here"), lease_ms);
    if (strcmp (kind, "observer") == 0)
        return zgrid_observer_new (&s_observer, s_client, map, key);
    if (strcmp (kind, "table") == 0) {
        zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
        options.prefix = zgrid_str (key);
        (void) snprintf (s_table_key, sizeof s_table_key, "%s", key);
        return zgrid_table_new (&s_table, s_client, map, &options);
    }
    if (strcmp (kind, "lock") == 0) {
        zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
        options.lease_ms = lease_ms;
        return zgrid_lock_acquire (&s_lock, s_client, map, zgrid_str (key), &options);
    }
    zgrid_delivery_options_t options = ZGRID_DELIVERY_OPTIONS_INIT;
    options.lease_ms = lease_ms;
    return zgrid_delivery_take (&s_delivery, s_client, map, zgrid_str (key), &options);
}

static void
s_show (const char *kind)
{
    char text[320];
    const char *why = text;
    zgrid_bytes_t value = zgrid_str ("-");
    bool is_up;
    int status;
    if (strcmp (kind, "entry") == 0) {
        is_up = zgrid_presence_state (s_presence) == ZGRID_PRESENCE_UP;
        status = zgrid_presence_error (s_presence, text, sizeof text);
    } else if (strcmp (kind, "table") == 0) {
        is_up = !zgrid_table_stale (s_table);
        status = zgrid_table_stale_reason (s_table, text, sizeof text);
        (void) zgrid_table_get (s_table, zgrid_str (s_table_key), &value);
    } else if (strcmp (kind, "observer") == 0) {
        status = zgrid_observer_stale_reason (s_observer, text, sizeof text);
        is_up = status == ZGRID_OK && *s_leader;
        value = *s_leader ? zgrid_str (s_leader) : value;
    } else {
        bool is_lock = strcmp (kind, "lock") == 0;
        status = is_lock ? zgrid_lock_status (s_lock) : zgrid_delivery_status (s_delivery);
        why = is_lock ? zgrid_lock_error (s_lock) : zgrid_delivery_error (s_delivery);
        is_up = status == ZGRID_OK;
    }
    printf ("%s %d %s %s", is_up ? "up" : "down", status, (const char *) value.data, why);
}

//  A blocking bulk call would keep this thread from answering, so the writes are futures.
static int
s_upload (const char *map, const char *prefix, unsigned count, size_t size)
{
    char key[80], *value = calloc (1, size);
    if (!value)
        return ZGRID_NOMEM;
    for (unsigned number = 0; number < count; number++) {
        (void) snprintf (key, sizeof key, "%s%u", prefix, number);
        zgrid_future_t *future = zgrid_client_put_future (s_client, map, zgrid_str (key),
                                                          (zgrid_bytes_t) { value, size }, NULL);
        zgrid_future_destroy (&future);
    }
    free (value);
    return ZGRID_OK;
}

static int
s_grow_entry (size_t size)
{
    char *value = calloc (1, size);
    int status = zgrid_presence_set (s_presence, (zgrid_bytes_t) { value, size });
    free (value);
    return status;
}

static void
s_report (void)
{
    char why[320];
    printf ("%s %d %s %d %u", zgrid_presence_state (s_presence) == ZGRID_PRESENCE_UP ? "up" : "down",
            zgrid_presence_error (s_presence, why, sizeof why),
            zgrid_table_stale (s_table) ? "stale" : "synced", zgrid_table_error (s_table, why, sizeof why),
            s_changes);
    zgrid_table_each (s_table, s_print_entry, NULL);
}

static unsigned
s_number (const char *digits)
{
    return (unsigned) strtoul (digits, NULL, 10);
}

static bool
s_execute (const char *line)
{
    char kind[16], map[64], key[64];
    char number[10], size[10];
    if (sscanf (line, "open %63s %63s", map, key) == 2 && !s_open (map, key))
        return false;
    if (sscanf (line, "start %15s %63s %63s %9s", kind, map, key, number) == 4)
        printf ("%d", s_start (kind, map, key, s_number (number)));
    else if (sscanf (line, "wait entry %9s", number) == 1)
        printf ("%d", zgrid_presence_wait (s_presence, (int) s_number (number)));
    else if (sscanf (line, "wait table %9s", number) == 1)
        printf ("%d", zgrid_table_wait_synced (s_table, (int) s_number (number)));
    else if (sscanf (line, "upload %63s %63s %9s %9s", map, key, number, size) == 4)
        printf ("%d", s_upload (map, key, s_number (number), s_number (size)));
    else if (sscanf (line, "grow %9s", size) == 1)
        printf ("%d", s_grow_entry (s_number (size)));
    else if (sscanf (line, "show %15s", kind) == 1)
        s_show (kind);
    else
        s_report ();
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
    (void) setvbuf (stdin, NULL, _IONBF, 0); // Otherwise a second line could hide from poll
    char line[256];
    struct pollfd items[] = { { 0, POLLIN, 0 }, { zgrid_client_fd (s_client), POLLIN, 0 } };
    do {
        (void) zgrid_client_process (s_client);
        for (zgrid_leader_t leader; s_observer && zgrid_observer_next (s_observer, &leader, 0) == ZGRID_OK;)
            (void) snprintf (s_leader, sizeof s_leader, "%.*s", (int) leader.identity.size,
                             (const char *) leader.identity.data);
        (void) poll (items, 2, zgrid_client_timeout (s_client));
    } while (!items[0].revents || (fgets (line, sizeof line, stdin) && s_execute (line)));
    zgrid_presence_destroy (&s_presence);
    zgrid_table_destroy (&s_table);
    zgrid_observer_destroy (&s_observer);
    zgrid_lock_destroy (&s_lock);
    zgrid_delivery_destroy (&s_delivery);
    zgrid_client_destroy (&s_client);
    return 0;
}
