//  check_borrow: threads of clients execute small requests themselves, and nobody can tell but by the time.
//  SPDX-License-Identifier: MPL-2.0
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zgrid.h>

#include "base/msgpack_reader.h"
#include "lib/test.h"

#define S_TIMES (TEST_SANITIZED ? 400 : 2000)

static zgrid_node_t *s_node, *s_other;

static void
s_start (const char *borrow)
{
    s_node = zgrid_node_new ();
    ck_assert_int_eq (zgrid_node_set (s_node, "node.client", "tcp://127.0.0.1:*"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_node, "gateway.endpoint", "tcp://127.0.0.1:*"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_node, "storage.actors", "2"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_node, "storage.borrow", borrow), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_node, "node.peer", "tcp://127.0.0.1:*"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_node, "log.level", "error"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_start (s_node), ZGRID_OK);
}

//  Another member, which gets half of the partitions, and copies of the rest.
static void
s_start_other (void)
{
    s_other = zgrid_node_new ();
    ck_assert_int_eq (zgrid_node_set (s_other, "node.peer", "tcp://127.0.0.1:*"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_other, "cluster.seeds", zgrid_node_peer (s_node)), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_set (s_other, "log.level", "error"), ZGRID_OK);
    ck_assert_int_eq (zgrid_node_start (s_other), ZGRID_OK);
}

static zgrid_client_t *
s_embedded (void)
{
    zgrid_client_t *client;
    ck_assert_int_eq (zgrid_node_client (s_node, &client), ZGRID_OK);
    return client;
}

static zgrid_client_t *
s_remote (void)
{
    zgrid_client_t *client;
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.indirect = true;
    options.endpoints = zgrid_node_endpoint (s_node);
    ck_assert_int_eq (zgrid_client_new (&client, &options), ZGRID_OK);
    return client;
}

static int
s_redis (void)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    to.sin_port = htons ((uint16_t) atoi (strrchr (zgrid_node_redis (s_node), ':') + 1));
    int fd = socket (AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq (connect (fd, (struct sockaddr *) &to, sizeof to), 0);
    return fd;
}

//  The number in the reply to a command.
static long
s_ask_redis (int fd, const char *command)
{
    char reply[64] = "";
    assert (send (fd, command, strlen (command), 0) == (ssize_t) strlen (command));
    for (size_t size = 0; !strchr (reply, '\n'); size += (size_t) recv (fd, reply + size, 1, 0))
        assert (size < sizeof reply - 1);
    return atol (reply + 1);
}

//  A number of STATS.
static uint64_t
s_stat_at (zgrid_client_t *client, const char *name)
{
    zgrid_entry_t entry;
    ck_assert_int_eq (zgrid_client_call (client, "STATS", "", NULL, NULL, NULL, &entry), ZGRID_OK);
    const char *found = memmem (entry.value.data, entry.value.size, name, strlen (name));
    ck_assert_ptr_nonnull (found);
    size_t skip = (size_t) (found - (const char *) entry.value.data) + strlen (name);
    mp_reader_t reader = mp_of (bytes_of (found + strlen (name), entry.value.size - skip));
    mp_token_t token;
    ck_assert (mp_next (&reader, &token) && token.kind == MP_INT);
    return (uint64_t) token.integer;
}

static uint64_t
s_stat (const char *name)
{
    zgrid_client_t *client = s_remote ();
    uint64_t number = s_stat_at (client, name);
    zgrid_client_destroy (&client);
    return number;
}

TEST_CASE ("borrow", .timeout = TEST_TIMEOUT);

TEST (a_write_at_a_time_needs_no_message)
{
    s_start ("yes");
    zgrid_client_t *client = s_embedded ();
    int redis = s_redis ();
    zgrid_entry_t entry;
    uint64_t version = 0;
    for (int at = 0; at < 100; at++) {
        ck_assert_int_eq (
            zgrid_client_put (client, "default", zgrid_str ("k"), zgrid_str ("v"), NULL, &entry), ZGRID_OK);
        ck_assert_uint_gt (entry.version, version);
        version = entry.version;
        ck_assert_int_eq (s_ask_redis (redis, "INCR r\r\n"), at + 1);
    }
    //  The actor may have been at work now and then
    ck_assert_uint_gt (s_stat ("borrowed"), 150);
    close (redis);
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_node);
}

TEST (nobody_borrows_where_it_is_forbidden)
{
    s_start ("no");
    zgrid_client_t *client = s_embedded ();
    for (int at = 0; at < 10; at++)
        ck_assert_int_eq (zgrid_client_put_int (client, "m", "k", at), ZGRID_OK);
    ck_assert_uint_eq (s_stat ("borrowed"), 0);
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_node);
}

//  An entry ends though its actor slept when a borrower stored it.
TEST (what_a_borrower_stored_expires)
{
    s_start ("yes");
    zgrid_client_t *client = s_embedded ();
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_ms = 50;
    ck_assert_int_eq (zgrid_client_put (client, "m", zgrid_str ("k"), zgrid_str ("v"), &options, NULL),
                      ZGRID_OK);
    ck_assert_uint_eq (s_stat ("expiring"), 1);
    while (s_stat ("expired") == 0)
        poll (NULL, 0, 20);
    ck_assert_uint_eq (s_stat ("entries"), 0);
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_node);
}

//  An embedded client leaves large values to the actor.
TEST (the_host_does_not_borrow_for_large_entries)
{
    enum { SIZE = 100000 };
    static char s_large[SIZE];
    static const char *const s_ops[] = { "GET", "APPEND", "EXISTS" };
    s_start ("yes");
    zgrid_client_t *client = s_embedded ();
    zgrid_bytes_t key = zgrid_str ("large"), value = zgrid_str ("x");
    zgrid_entry_t entry;
    uint64_t before = s_stat ("borrowed");
    ck_assert_int_eq (zgrid_client_put (client, "m", key, (zgrid_bytes_t) { s_large, SIZE }, NULL, NULL),
                      ZGRID_OK);
    for (size_t op = 0; op < 3; op++)
        ck_assert_int_eq (
            zgrid_client_call (client, s_ops[op], "m", &key, op == 1 ? &value : NULL, NULL, &entry),
            ZGRID_OK);
    ck_assert_int_eq (zgrid_client_call (client, "GETDEL", "m", &key, NULL, NULL, &entry), ZGRID_OK);
    ck_assert_uint_eq (entry.value.size, SIZE + 1);
    ck_assert_uint_eq (s_stat ("borrowed"), before);
    //  Small ones are executed at once again
    for (int tries = 0; s_stat ("borrowed") == before; tries++) {
        ck_assert_int_lt (tries, 10000);
        ck_assert_int_eq (zgrid_client_put (client, "m", key, value, NULL, NULL), ZGRID_OK);
    }
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_node);
}

//  Their key stands for a partition, of which they read or write any number of entries.
TEST (nobody_borrows_for_backups)
{
    static const uint64_t s_archive = 1;
    s_start ("yes");
    zgrid_client_t *clients[] = { s_remote (), s_embedded () };
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_bytes_t key = zgrid_str ("k"), piece = zgrid_str ("0");
    zgrid_entry_t entry;
    options.if_version = &s_archive;
    ck_assert_int_eq (zgrid_client_put (clients[0], "m", key, key, NULL, NULL), ZGRID_OK);
    uint64_t before = s_stat ("borrowed");
    for (size_t at = 0; at < 2; at++) {
        ck_assert_int_eq (zgrid_client_call (clients[at], "BACKUP", "m", &key, &piece, &options, &entry),
                          ZGRID_OK);
        zgrid_client_destroy (&clients[at]);
    }
    ck_assert_uint_eq (s_stat ("borrowed"), before);
    zgrid_node_destroy (&s_node);
}

typedef struct {
    const char *op, *key, *value;
    void (*set) (zgrid_options_t *options);
} s_call_t;

static void
s_absent (zgrid_options_t *options)
{
    options->if_absent = true;
}

static void
s_old (zgrid_options_t *options)
{
    options->want_old = true;
    options->ttl_ms = 60000;
}

static void
s_wrong (zgrid_options_t *options)
{
    static const zgrid_bytes_t other = { "x", 1 };
    options->if_equal = &other;
}

static void
s_both (zgrid_options_t *options)
{
    options->if_absent = options->if_present = true;
}

//  What an embedding program's thread executes itself has the results of a request over TCP.
TEST (a_call_is_executed_like_a_request)
{
    static const s_call_t s_calls[] = {
        { "PUT", "k", "v", NULL },           { "PUT", "k", "w", s_absent }, { "PUT", "k", "w", s_old },
        { "GET", "k", NULL, s_wrong },       { "PUT", "k", "x", s_wrong },  { "TTL", "k", NULL, NULL },
        { "INCR", "k", "1", NULL },          { "INCR", "n", "5", NULL },    { "APPEND", "n", "0", NULL },
        { "INCRBYFLOAT", "n", "0.5", NULL }, { "PUT", "k", "", s_both },    { "PUT", "", "", NULL },
        { "GET", "", NULL, NULL },           { "DEL", "k", NULL, NULL },    { "DEL", "k", NULL, NULL },
        { "EXISTS", "k", NULL, NULL },       { "GETDEL", "n", NULL, NULL }, { "GET", "n", NULL, NULL },
        { "PEXPIRE", "none", NULL, s_old },  { "IDLE", "k", NULL, NULL },
    };
    s_start ("yes");
    zgrid_client_t *clients[] = { s_embedded (), s_remote () };
    for (size_t at = 0; at < sizeof s_calls / sizeof s_calls[0]; at++) {
        const s_call_t *call = &s_calls[at];
        zgrid_entry_t entries[2];
        for (size_t way = 0; way < 2; way++) {
            zgrid_options_t options = ZGRID_OPTIONS_INIT;
            zgrid_bytes_t key = zgrid_str (call->key), value = zgrid_str (call->value);
            if (call->set)
                call->set (&options);
            int status = zgrid_client_call (clients[way], call->op, way ? "remote" : "embedded", &key,
                                            call->value ? &value : NULL, &options, &entries[way]);
            ck_assert_int_eq (status, entries[way].status);
        }
        ck_assert_msg (entries[0].status == entries[1].status, "%s: %d and %d", call->op, entries[0].status,
                       entries[1].status);
        ck_assert_int_eq (entries[0].has_value, entries[1].has_value);
        //  Of a time to live, some milliseconds may be over
        ck_assert_int_le (llabs (entries[0].integer - entries[1].integer),
                          strcmp (call->op, "TTL") ? 0 : 5000);
        ck_assert_int_eq (entries[0].ttl_ms < 0, entries[1].ttl_ms < 0);
        ck_assert_uint_eq (entries[0].value.size, entries[1].value.size);
        if (entries[0].value.size)
            ck_assert_mem_eq (entries[0].value.data, entries[1].value.data, entries[0].value.size);
        ck_assert_pstr_eq (entries[0].error, entries[1].error);
    }
    zgrid_client_destroy (&clients[0]);
    zgrid_client_destroy (&clients[1]);
    zgrid_node_destroy (&s_node);
}

//  A result may be an argument of the next call, and what was called before it is executed before it.
TEST (a_call_takes_the_result_of_the_one_before)
{
    s_start ("yes");
    zgrid_client_t *client = s_embedded ();
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t entry;
    options.want_old = true;
    ck_assert_int_eq (zgrid_client_put_str (client, "m", "k", "first"), ZGRID_OK);
    for (int at = 0; at < 100; at++) {
        zgrid_future_t *future = zgrid_client_put_future (client, "m", zgrid_str ("k"), zgrid_str ("second"),
                                                          NULL);
        ck_assert_int_eq (
            zgrid_client_put (client, "m", zgrid_str ("k"), zgrid_str ("third"), &options, &entry), ZGRID_OK);
        ck_assert_mem_eq (entry.value.data, "second", entry.value.size);
        ck_assert_int_eq (zgrid_client_put (client, "m", entry.value, entry.value, &options, &entry),
                          ZGRID_OK);
        ck_assert_int_eq (zgrid_client_get (client, "m", zgrid_str ("second"), NULL, &entry), ZGRID_OK);
        ck_assert_mem_eq (entry.value.data, "second", entry.value.size);
        zgrid_future_destroy (&future);
    }
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_node);
}

//  Requests of one client for one key keep their order, whichever way each of them takes.
TEST (order_is_kept)
{
    s_start ("yes");
    zgrid_client_t *client = s_embedded ();
    zgrid_entry_t entry;
    char value[1000] = { 0 };
    for (size_t round = 0; round < 300; round++) {
        zgrid_future_t *futures[8];
        for (size_t at = 0; at < 8; at++) {
            value[0] = (char) ('a' + at);
            //  Some are too many for one batch, and go by message
            size_t size = at == 3 ? sizeof value : 1;
            futures[at] = zgrid_client_put_future (client, "m", zgrid_str (round % 2 ? "k" : "other"),
                                                   (zgrid_bytes_t) { value, size }, NULL);
            ck_assert_ptr_nonnull (futures[at]);
            if (at % 3 == round % 3)
                zgrid_client_flush (client);
        }
        for (size_t at = 0; at < 8; at++) {
            ck_assert (zgrid_future_wait (futures[at], 0));
            zgrid_future_destroy (&futures[at]);
        }
        ck_assert_int_eq (zgrid_client_get (client, "m", zgrid_str (round % 2 ? "k" : "other"), NULL, &entry),
                          ZGRID_OK);
        ck_assert_int_eq (*(const char *) entry.value.data, 'h');
    }
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_node);
}

TEST (members_answer_at_once_what_needs_no_other)
{
    s_start ("yes");
    s_start_other ();
    zgrid_client_t *client = s_remote ();
    zgrid_entry_t entry;
    char key[16], value[16];
    uint64_t before = s_stat ("borrowed");
    //  Writes need the copies; reads of this member's partitions need nobody
    for (int at = 0; at < 200 || (at < 20000 && s_stat ("borrowed") < before + 50); at++) {
        snprintf (key, sizeof key, "key-%d", at % 100);
        snprintf (value, sizeof value, "%d", at);
        ck_assert_int_eq (zgrid_client_put (client, "m", zgrid_str (key), zgrid_str (value), NULL, NULL),
                          ZGRID_OK);
        ck_assert_int_eq (zgrid_client_get (client, "m", zgrid_str (key), NULL, &entry), ZGRID_OK);
        ck_assert_uint_eq (entry.value.size, strlen (value));
        ck_assert_mem_eq (entry.value.data, value, strlen (value));
    }
    ck_assert_uint_ge (s_stat ("borrowed"), before + 50);
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_other);
    zgrid_node_destroy (&s_node);
}

//  Reads a missing key in one of the ways that an embedded client has.
static void
s_read_missing (zgrid_client_t *client, int number, int way)
{
    char text[16];
    snprintf (text, sizeof text, "key-%d", number);
    const zgrid_bytes_t keys[] = { zgrid_str (text), zgrid_str (text) };
    zgrid_entry_t entries[2];
    if (way == 0)
        (void) zgrid_client_get (client, "m", keys[0], nullptr, entries);
    else if (way == 1)
        ck_assert_int_eq (zgrid_client_mget (client, "m", keys, 2, entries), ZGRID_OK);
    else
        (void) zgrid_client_call (client, "TTL", "m", keys, nullptr, nullptr, entries);
    ck_assert_int_eq (entries[0].status, ZGRID_NOTFOUND);
}

TEST_LOOP (an_embedded_member_asks_the_voters_but_a_standalone_node_does_not, 0, 3)
{
    s_start ("yes");
    zgrid_client_t *client = s_embedded ();
    s_read_missing (client, 0, _i);
    ck_assert_uint_eq (s_stat_at (client, "read_questions"), 0);
    zgrid_client_destroy (&client);
    s_start_other (); // It has no vote
    ck_assert_int_eq (zgrid_node_client (s_other, &client), ZGRID_OK);
    //  It forwards its reads until it has become the primary of some partitions.
    for (int number = 0; s_stat_at (client, "read_questions") < 20; number++) {
        uint64_t before = s_stat_at (client, "read_questions") + s_stat_at (client, "forwarded");
        s_read_missing (client, number, _i);
        ck_assert_uint_gt (s_stat_at (client, "read_questions") + s_stat_at (client, "forwarded"), before);
        poll (nullptr, 0, 20);
    }
    zgrid_client_destroy (&client);
    zgrid_node_destroy (&s_other);
    zgrid_node_destroy (&s_node);
}

static void *
s_count (void *arg)
{
    zgrid_client_t *client = arg;
    for (int at = 0; at < S_TIMES; at++)
        assert (zgrid_client_incr (client, "default", zgrid_str (at % 2 ? "a" : "b"), 1, NULL, NULL)
                == ZGRID_OK);
    return NULL;
}

static void *
s_count_by_redis (void *arg)
{
    for (int at = 0; at < S_TIMES; at++)
        assert (s_ask_redis (*(int *) arg, at % 2 ? "INCR a\r\n" : "INCR b\r\n") > 0);
    return NULL;
}

//  Messages for both storage actors, of which one or both may be at work. Each counter grows by one a
//  message, in their order.
static void *
s_count_in_batches (void *arg)
{
    enum { KEYS = 16, MESSAGES = S_TIMES / 10 };
    zgrid_pipeline_t *batch = zgrid_pipeline_new (arg);
    for (int at = 1; at <= MESSAGES; at++) {
        for (unsigned key = 0; key < KEYS; key++)
            zgrid_pipeline_incr (batch, "default", zgrid_str ((const char[]) { (char) ('A' + key), 0 }), 1,
                                 NULL);
        assert (zgrid_pipeline_execute (batch, 0) == ZGRID_OK);
        for (size_t key = 0; key < KEYS; key++)
            assert (zgrid_pipeline_entry (batch, key)->integer == at);
        zgrid_pipeline_reset (batch);
    }
    zgrid_pipeline_destroy (&batch);
    return NULL;
}

//  _i: with another member, which comes meanwhile.
TEST_LOOP (all_ways_in_at_once_lose_nothing, 0, 2)
{
    enum { CLIENTS = 3, ALL = CLIENTS + 2 };
    pthread_t threads[ALL], batches;
    zgrid_client_t *clients[CLIENTS];
    int redis[2];
    s_start ("yes");
    for (size_t at = 0; at < CLIENTS; at++) {
        clients[at] = at ? s_embedded () : s_remote ();
        ck_assert_int_eq (pthread_create (&threads[at], NULL, s_count, clients[at]), 0);
    }
    for (size_t at = 0; at < 2; at++) {
        redis[at] = s_redis ();
        ck_assert_int_eq (pthread_create (&threads[CLIENTS + at], NULL, s_count_by_redis, &redis[at]), 0);
    }
    zgrid_client_t *batching = s_remote ();
    ck_assert_int_eq (pthread_create (&batches, NULL, s_count_in_batches, batching), 0);
    if (_i)
        s_start_other ();
    for (size_t at = 0; at < ALL; at++)
        pthread_join (threads[at], NULL);
    pthread_join (batches, NULL);
    zgrid_client_destroy (&batching);
    ck_assert_int_eq (s_ask_redis (redis[0], "INCR a\r\n"), ALL * S_TIMES / 2 + 1);
    ck_assert_int_eq (s_ask_redis (redis[1], "INCR b\r\n"), ALL * S_TIMES / 2 + 1);
    for (size_t at = 0; at < 2; at++)
        close (redis[at]);
    for (size_t at = 0; at < CLIENTS; at++)
        zgrid_client_destroy (&clients[at]);
    zgrid_node_destroy (&s_other);
    zgrid_node_destroy (&s_node);
}
