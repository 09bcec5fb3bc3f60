//  actor: the workloads of ../registry/followers for the CZMQ client actor, with the same options and output.
//  An actor only sends messages, so the program keeps each follower's rows in a zhashx.
//  SPDX-License-Identifier: MPL-2.0
#include <err.h>
#include <malloc.h>
#include <zgrid_czmq.h>

#define S_PREFIX "row/"
#define S_VALUE_SIZE 100
#define S_PATIENCE_SECONDS 300
#define S_BULK_WINDOW 10000 // Writes in flight while rows are stored

typedef struct {
    zactor_t *actor;
    zhashx_t *rows;
    int replies; // Messages without rows, such as SYNCED and the replies to writes
} client_t;

typedef struct {
    char key[24], value[S_VALUE_SIZE + 1];
} row_t;

static char **s_words;
static const char *s_map;
static int s_count;

static const char *
s_option (const char *name, const char *fallback)
{
    size_t size = strlen (name);
    for (char **word = s_words; *word; word++)
        if (strncmp (*word + 1, name, size) == 0 && (*word)[size + 1] == '=')
            return *word + size + 2;
    return fallback;
}

static int
s_number (const char *name, const char *fallback)
{
    return (int) strtol (s_option (name, fallback), NULL, 10);
}

static double
s_seconds (clockid_t clock)
{
    struct timespec now;
    clock_gettime (clock, &now);
    return (double) now.tv_sec + (double) now.tv_nsec / 1e9;
}

static double
s_now (void)
{
    return s_seconds (CLOCK_MONOTONIC);
}

static double
s_memory (void)
{
    struct mallinfo2 heap = mallinfo2 ();
    return (double) (heap.uordblks + heap.hblkhd);
}

static void *
s_array (int count, size_t size)
{
    void *array = count > 0 ? calloc ((size_t) count, size) : NULL;
    if (!array)
        errx (1, "cannot allocate %d items", count);
    return array;
}

static int
s_compare (const void *one, const void *other)
{
    return (*(const double *) one > *(const double *) other)
           - (*(const double *) one < *(const double *) other);
}

static double
s_median (double *samples, int count)
{
    qsort (samples, (size_t) count, sizeof *samples, s_compare);
    return samples[count / 2];
}

static row_t
s_row (int number)
{
    row_t row;
    (void) snprintf (row.key, sizeof row.key, S_PREFIX "%012d", number);
    (void) snprintf (row.value, sizeof row.value, "%0*d", S_VALUE_SIZE, number);
    return row;
}

static zhashx_t *
s_new_rows (void)
{
    zhashx_t *rows = zhashx_new ();
    zhashx_set_destructor (rows, (zhashx_destructor_fn *) zstr_free);
    return rows;
}

static void
s_verify (zhashx_t *found)
{
    for (int number = 0; number < s_count; number++) {
        row_t row = s_row (number);
        const char *value = zhashx_lookup (found, row.key);
        if (!value || strneq (value, row.value) || zhashx_size (found) != (size_t) s_count)
            errx (1, "a reader's %zu rows differ from the %d that it should have", zhashx_size (found),
                  s_count);
    }
}

static client_t
s_connect (int number)
{
    const char *servers = s_option ("servers", ""), *address = servers;
    while (number--)
        address = strchr (address, ',') ? strchr (address, ',') + 1 : servers;
    char url[128];
    (void) snprintf (url, sizeof url, "tcp://%.*s", (int) strcspn (address, ","), address);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = url;
    options.timeout_ms = S_PATIENCE_SECONDS * 1000;
    zgrid_client_t *client;
    zactor_t *actor = zgrid_czmq_client_new (&client, &options, NULL) ? NULL
                                                                      : zgrid_czmq_client_actor (client);
    if (!actor)
        errx (1, "cannot connect to %s", url);
    return (client_t) { actor, s_new_rows (), 0 };
}

static void
s_close (client_t *self)
{
    zactor_destroy (&self->actor);
    zhashx_destroy (&self->rows);
}

//  Takes the remaining frames of a message as pairs of a key and a value.
static void
s_store_pairs (client_t *self)
{
    while (zsock_rcvmore (self->actor)) {
        char *key = zstr_recv (self->actor);
        zhashx_update (self->rows, key, zstr_recv (self->actor));
        zstr_free (&key);
    }
}

static void
s_skip (client_t *self, int frames)
{
    while (frames-- && zsock_rcvmore (self->actor))
        (void) zmq_recv (zsock_resolve (self->actor), NULL, 0, 0);
}

//  Its pages have the same size as the Go client's.
static void
s_scan (client_t *self, const char *cursor)
{
    zstr_sendx (self->actor, "SCAN", "scan", s_map, cursor, "count", "1000", "withvalues", NULL);
}

//  Handles one message.
static void
s_receive (client_t *self)
{
    char *tag = zstr_recv (self->actor), *event = zstr_recv (self->actor);
    if (!event)
        errx (1, "interrupted");
    bool is_scan = streq (tag, "scan") && streq (event, "OK");
    if (is_scan || streq (event, "SET") || streq (event, "ROW")) {
        char *cursor = is_scan ? zstr_recv (self->actor) : NULL;
        s_skip (self, is_scan ? 2 : streq (event, "ROW"));
        s_store_pairs (self);
        if (cursor && streq (cursor, "0"))
            self->replies++;
        else if (cursor)
            s_scan (self, cursor);
        zstr_free (&cursor);
    } else if (streq (event, "OK") || streq (event, "NOTFOUND") || streq (event, "SYNCED")
               || streq (event, "UP") || streq (event, "STOPPED") || streq (event, "DEL"))
        self->replies++;
    else if (strneq (event, "HASH") && strneq (event, "STALE"))
        errx (1, "the request \"%s\" has failed: %s", tag, event);
    s_skip (self, INT_MAX);
    zstr_free (&tag);
    zstr_free (&event);
}

static void
s_await_reply (client_t *self)
{
    while (!self->replies)
        s_receive (self);
    self->replies--;
}

static void
s_await_size (client_t *self, int size)
{
    while (zhashx_size (self->rows) != (size_t) size)
        s_receive (self);
}

static client_t
s_connect_used (int number)
{
    client_t self = s_connect (number);
    zstr_sendx (self.actor, "GET", "ping", s_map, S_PREFIX, NULL);
    s_await_reply (&self);
    return self;
}

static client_t
s_follow (client_t self)
{
    zstr_sendx (self.actor, "FOLLOW", "table", s_map, S_PREFIX, "max_entries", s_option ("rows", "10"),
                streq (s_option ("workload", ""), "owned") ? "rows" : NULL, NULL);
    s_await_reply (&self);
    return self;
}

static void
s_put (client_t *self, int number)
{
    row_t row = s_row (number);
    zstr_sendx (self->actor, "PUT", "put", s_map, row.key, row.value, NULL);
}

static void
s_put_all (client_t *self, int window)
{
    for (int sent = 0, done = 0; done < s_count; done++) {
        while (sent < s_count && sent - done < window)
            s_put (self, sent++);
        s_await_reply (self);
    }
}

static void
s_small (void)
{
    int repeats = s_number ("repeats", "1");
    double *listing = s_array (repeats, sizeof *listing), *following = s_array (repeats, sizeof *following);
    client_t reader = s_connect (0);
    s_put_all (&reader, S_BULK_WINDOW);
    for (int at = 0; at < repeats; at++) {
        zhashx_purge (reader.rows);
        double began = s_now ();
        s_scan (&reader, "0");
        s_await_reply (&reader);
        listing[at] = s_now () - began;
        s_verify (reader.rows);
    }
    for (int at = 0; at < repeats; at++) {
        double began = s_now ();
        client_t newcomer = s_follow (s_connect (at));
        following[at] = s_now () - began;
        s_verify (newcomer.rows);
        s_close (&newcomer);
    }
    printf ("{\"list\": %g, \"follow\": %g}\n", s_median (listing, repeats), s_median (following, repeats));
    free (listing);
    free (following);
    s_close (&reader);
}

//  Runs the workload "delay" or "changes". A follower's changes wait in its pipe until it is their turn.
static void
s_crowd (bool is_delay)
{
    int followers = s_number ("followers", "1");
    client_t *crowd = s_array (followers, sizeof *crowd);
    for (int at = 0; at < followers; at++)
        crowd[at] = s_follow (s_connect (at + 1));
    client_t writer = s_connect_used (0);
    int rounds = is_delay ? s_count : 1;
    double *samples = s_array (rounds, sizeof *samples);
    for (int round = 0; round < rounds; round++) {
        zclock_sleep (s_number ("pause", "0"));
        double began = s_now ();
        if (is_delay)
            s_put (&writer, round);
        else
            s_put_all (&writer, s_number ("tasks", "1"));
        for (int at = 0; at < followers; at++)
            s_await_size (&crowd[at], is_delay ? round + 1 : s_count);
        samples[round] = s_now () - began;
        if (is_delay)
            s_await_reply (&writer);
    }
    for (int at = 0; at < followers; at++) {
        s_verify (crowd[at].rows);
        s_close (&crowd[at]);
    }
    double seconds = s_median (samples, rounds);
    printf ("{\"%s\": %g}\n", is_delay ? "delay" : "rate", is_delay ? seconds : s_count / seconds);
    free (samples);
    free (crowd);
    s_close (&writer);
}

static void
s_bulk (void)
{
    client_t writer = s_connect_used (0), reader = s_connect_used (1);
    double began = s_now ();
    s_put_all (&writer, S_BULK_WINDOW);
    double stored = s_now ();
    reader = s_follow (reader);
    double synced = s_now ();
    s_verify (reader.rows);
    printf ("{\"store\": %g, \"follow\": %g}\n", stored - began, synced - stored);
    s_close (&writer);
    s_close (&reader);
}

static void
s_snapshot (void)
{
    for (int round = s_number ("warmups", "0"); round > 0; round--) {
        client_t earlier = s_follow (s_connect (1));
        s_close (&earlier);
    }
    client_t reader = s_connect_used (1);
    double before = s_memory (), began = s_seconds (CLOCK_PROCESS_CPUTIME_ID);
    reader = s_follow (reader);
    double cpu = s_seconds (CLOCK_PROCESS_CPUTIME_ID) - began, with_table = s_memory ();
    s_verify (reader.rows);
    zhashx_destroy (&reader.rows);
    printf ("{\"cpu\": %g, \"memory\": %g, \"map\": %g}\n", cpu / s_count, (with_table - before) / s_count,
            (with_table - s_memory ()) / s_count);
    s_close (&reader);
}

static void
s_owned (void)
{
    client_t owner = s_connect_used (0), follower = s_follow (s_connect (1));
    zmsg_t *load = zmsg_new ();
    zmsg_addstr (load, "LOAD");
    zmsg_addstr (load, "owner");
    for (int number = 0; number < s_count; number++) {
        row_t row = s_row (number);
        zmsg_addstr (load, "SET");
        zmsg_addstr (load, row.key);
        zmsg_addstr (load, row.value);
    }
    double began = s_now ();
    zstr_sendx (owner.actor, "OWN", "owner", s_map, S_PREFIX "owner", "ex", "10", NULL);
    s_await_reply (&owner);
    zmsg_send (&load, owner.actor);
    s_await_size (&follower, s_count);
    double owning = s_now () - began;
    s_verify (follower.rows);
    began = s_now ();
    zstr_sendx (owner.actor, "STOP", "owner", NULL);
    s_await_reply (&owner);
    s_await_reply (&follower); // Its DEL. As in the other languages, the rows are freed later
    printf ("{\"own\": %g, \"release\": %g}\n", owning, s_now () - began);
    s_close (&owner);
    s_close (&follower);
}

int
main (int argc, char **argv)
{
    s_words = argv + (argc > 0);
    s_map = s_option ("map", "rows");
    s_count = s_number ("rows", "10");
    alarm (S_PATIENCE_SECONDS);
    const char *workload = s_option ("workload", "");
    if (streq (workload, "small"))
        s_small ();
    else if (streq (workload, "delay") || streq (workload, "changes"))
        s_crowd (streq (workload, "delay"));
    else if (streq (workload, "bulk"))
        s_bulk ();
    else if (streq (workload, "snapshot"))
        s_snapshot ();
    else if (streq (workload, "owned"))
        s_owned ();
    else
        errx (1, "unknown workload \"%s\"", workload);
    return 0;
}
