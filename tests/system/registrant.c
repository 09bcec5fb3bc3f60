//  registrant: the C client's part in the tests of background work. registrants.py has its commands.
//  In addition, "grow BYTES" gives the entry a value of that size.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <zgrid.h>

#define S_WAIT_MS 60000 // For a load or a claim
#define S_TOTALS_MAX 16

static zgrid_client_t *s_client;
static zgrid_presence_t *s_presence, *s_owned, *s_claim;
static zgrid_table_t *s_table, *s_followed;
static zgrid_observer_t *s_observer;
static zgrid_lock_t *s_lock;
static zgrid_delivery_t *s_delivery;
static char s_table_key[64], s_leader[64];
static unsigned s_changes;
static size_t s_commits, s_committed_changes, s_total_count;
static long s_totals[S_TOTALS_MAX];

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
        return zgrid_observer_start (&s_observer, s_client, map, key);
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
    if (strcmp (kind, "entry") == 0 || strcmp (kind, "owned") == 0) {
        zgrid_presence_t *presence = strcmp (kind, "owned") == 0 ? s_owned : s_presence;
        is_up = zgrid_presence_state (presence) == ZGRID_PRESENCE_UP;
        status = zgrid_presence_error (presence, text, sizeof text);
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

//  ------------------------------------------------------------------------------------------------
//  Owned tables, rows and claims

//  Returns the next word of the line that strtok is reading.
static const char *
s_word (void)
{
    const char *word = strtok (NULL, " \n");
    return word ? word : "";
}

static void
s_own (void)
{
    zgrid_own_options_t options = ZGRID_OWN_OPTIONS_INIT;
    const char *map = s_word (), *key = s_word ();
    options.ttl_ms = s_number (s_word ());
    options.if_free = s_number (s_word ()) != 0;
    zgrid_presence_destroy (&s_owned);
    printf ("%d", zgrid_presence_own (&s_owned, s_client, map, zgrid_str (key), &options));
}

static void
s_print_stored (int status, int timeout_ms)
{
    printf ("%d", status == ZGRID_OK ? zgrid_presence_wait (s_owned, timeout_ms) : status);
}

static void
s_update (void)
{
    zgrid_row_t rows[64];
    size_t count = 0;
    for (const char *word; count < sizeof rows / sizeof rows[0] && *(word = s_word ()); count++) {
        const char *sign = strchr (word, '=');
        rows[count] = sign ? (zgrid_row_t) { { word, (size_t) (sign - word) }, zgrid_str (sign + 1), false }
                           : (zgrid_row_t) { .field = zgrid_str (word + 1), .remove = true };
    }
    uint32_t timeout_ms = zgrid_client_set_timeout (s_client, 0); // The only way to read the URL's timeout
    (void) zgrid_client_set_timeout (s_client, timeout_ms);
    s_print_stored (zgrid_presence_update (s_owned, rows, count), (int) timeout_ms);
}

static void
s_load (void)
{
    size_t count = s_number (s_word ()), size = s_number (s_word ());
    zgrid_row_t *rows = calloc (count + 1, sizeof *rows);
    char (*fields)[24] = calloc (count + 1, sizeof *fields), *value = malloc (size + 1);
    if (!rows || !fields || !value)
        abort ();
    memset (value, 'x', size);
    for (size_t at = 0; at < count; at++) {
        (void) snprintf (fields[at], sizeof fields[at], "row%zu", at);
        rows[at] = (zgrid_row_t) { zgrid_str (fields[at]), { value, size }, false };
    }
    s_print_stored (zgrid_presence_load (s_owned, rows, count), S_WAIT_MS);
    free (value);
    free (fields);
    free (rows);
}

static void
s_disown (void)
{
    zgrid_presence_destroy (&s_owned);
    printf ("0");
}

typedef struct {
    long total;
    bool has_accounts;
} bank_t;

static void
s_add_account (void *arg, int event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    bank_t *bank = arg;
    if (event == ZGRID_TABLE_SET && strstr (key.data, "account")) {
        bank->total += strtol (value.data, NULL, 10);
        bank->has_accounts = true;
    }
}

static void
s_count_commit (void *arg, const zgrid_table_change_t *changes, size_t count)
{
    bank_t bank = { 0, false };
    size_t known = 0;
    (void) arg;
    (void) changes;
    s_commits++;
    s_committed_changes += count;
    zgrid_table_each (s_followed, s_add_account, &bank);
    while (known < s_total_count && s_totals[known] != bank.total)
        known++;
    if (bank.has_accounts && known == s_total_count && known < S_TOTALS_MAX)
        s_totals[s_total_count++] = bank.total;
}

static void
s_follow (void)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    const char *map = s_word ();
    options.prefix = zgrid_str (s_word ());
    options.rows = true;
    options.on_commit = s_count_commit;
    zgrid_table_destroy (&s_followed);
    printf ("%d", zgrid_table_new (&s_followed, s_client, map, &options));
}

static void
s_sync (void)
{
    printf ("%d", zgrid_table_sync (s_followed, (int) s_number (s_word ())));
}

static void
s_print_value (void)
{
    zgrid_bytes_t value = zgrid_str ("-");
    (void) zgrid_table_get (s_followed, zgrid_str (s_word ()), &value);
    printf ("%s", (const char *) value.data);
}

static void
s_print_rows (void)
{
    zgrid_table_hash_t hash;
    if (zgrid_table_hash (s_followed, zgrid_str (s_word ()), &hash))
        printf ("%zu %d", hash.count, hash.loading);
    else
        printf ("-");
}

static void
s_print_row (void)
{
    zgrid_bytes_t key = zgrid_str (s_word ()), value = zgrid_str ("-");
    (void) zgrid_table_row (s_followed, key, zgrid_str (s_word ()), &value);
    printf ("%s", (const char *) value.data);
}

static void
s_print_counts (void)
{
    printf ("%zu %zu", s_commits, s_committed_changes);
    for (size_t at = 0; at < s_total_count; at++)
        printf (" %ld", s_totals[at]);
}

static void
s_claim_name (void)
{
    zgrid_bytes_t names[64];
    size_t count = 0;
    const char *map = s_word ();
    uint32_t ttl_ms = s_number (s_word ());
    for (const char *word; count < sizeof names / sizeof names[0] && *(word = s_word ());)
        names[count++] = zgrid_str (word);
    zgrid_presence_destroy (&s_claim);
    int status = zgrid_presence_claim (&s_claim, s_client, map, names, count, zgrid_str ("here"), ttl_ms);
    if (status == ZGRID_OK && (status = zgrid_presence_wait (s_claim, S_WAIT_MS)) == ZGRID_OK)
        printf ("0 %s %" PRIu64, (const char *) zgrid_presence_key (s_claim).data,
                zgrid_presence_token (s_claim));
    else
        printf ("%d - 0", status);
}

static void
s_write_fenced (void)
{
    const char *map = s_word (), *key = s_word ();
    zgrid_transaction_t *transaction = zgrid_transaction_new (s_client);
    if (!transaction)
        abort ();
    (void) zgrid_transaction_require_lock (transaction, zgrid_presence_fence (s_claim));
    (void) zgrid_transaction_put (transaction, map, zgrid_str (key), zgrid_str (s_word ()), NULL);
    printf ("%d", zgrid_transaction_commit (transaction, 0));
    zgrid_transaction_destroy (&transaction);
}

//  Returns false, and leaves the line unchanged, if it has none of these commands.
static bool
s_execute_table_command (char *line)
{
    static const struct {
        const char *name;
        void (*run) (void);
    } commands[] = { { "own", s_own },           { "update", s_update },
                     { "load", s_load },         { "disown", s_disown },
                     { "follow", s_follow },     { "sync", s_sync },
                     { "value", s_print_value }, { "rows", s_print_rows },
                     { "row", s_print_row },     { "counts", s_print_counts },
                     { "claim", s_claim_name },  { "fenced", s_write_fenced } };
    size_t size = strcspn (line, " \n");
    for (size_t at = 0; at < sizeof commands / sizeof commands[0]; at++)
        if (strlen (commands[at].name) == size && memcmp (commands[at].name, line, size) == 0) {
            (void) strtok (line, " \n");
            commands[at].run ();
            return true;
        }
    return false;
}

//  ------------------------------------------------------------------------------------------------

static bool
s_execute (char *line)
{
    char kind[16], map[64], key[64];
    char number[10], size[10];
    if (sscanf (line, "open %63s %63s", map, key) == 2 && !s_open (map, key))
        return false;
    if (sscanf (line, "start %15s %63s %63s %9s", kind, map, key, number) == 4)
        printf ("%d", s_start (kind, map, key, s_number (number)));
    else if (sscanf (line, "wait entry %9s", number) == 1)
        printf ("%d", zgrid_presence_wait (s_presence, (int) s_number (number)));
    else if (sscanf (line, "wait owned %9s", number) == 1)
        printf ("%d", zgrid_presence_wait (s_owned, (int) s_number (number)));
    else if (sscanf (line, "wait table %9s", number) == 1)
        printf ("%d", zgrid_table_wait_synced (s_table, (int) s_number (number)));
    else if (sscanf (line, "upload %63s %63s %9s %9s", map, key, number, size) == 4)
        printf ("%d", s_upload (map, key, s_number (number), s_number (size)));
    else if (sscanf (line, "grow %9s", size) == 1)
        printf ("%d", s_grow_entry (s_number (size)));
    else if (sscanf (line, "show %15s", kind) == 1)
        s_show (kind);
    else if (!s_execute_table_command (line))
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
    char line[1024];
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
    zgrid_presence_destroy (&s_owned);
    zgrid_presence_destroy (&s_claim);
    zgrid_table_destroy (&s_followed);
    zgrid_observer_destroy (&s_observer);
    zgrid_lock_destroy (&s_lock);
    zgrid_delivery_destroy (&s_delivery);
    zgrid_client_destroy (&s_client);
    return 0;
}
